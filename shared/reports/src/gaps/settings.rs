//! The settings outside a problem's own object that can make it untrue. They follow from its code and its field.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{self};
use gateway_findings::columns::ProblemBasis;
use gateway_findings::problem::Problem;
use gateway_findings::report::Severity;
use gateway_resources::Resources;
use gateway_resources::reference_finder::{Reference, ReferenceMatching};
use gateway_translate::secrets::SDS_SECRET_TYPE;
use serde_json::Value;

use crate::facts::{ExplainContext, items_at, value_at};

/// Whether `problem` may be the effect of a default in the control plane's configuration: of the controller name, or
/// of a feature that is disabled.
pub(super) fn depends_on_configuration(context: &ExplainContext<'_>, problem: &Problem) -> bool {
    if problem.code == catalogue::FOREIGN_CLASS {
        return true;
    }
    // Each line is a disabled feature whose fault has no `Remedy::SwitchOn`.
    let config = &context.outcome.config;
    (config.rate_limit_service.is_none()
        && is_invalid_field(problem, ObjectKind::BackendTrafficPolicy, "spec.rateLimit.global"))
        || (!config.backend_enabled && needs_backend_api(context, problem))
        || (!config.sds_secret_ref_enabled
            && problem.columns().rests_on(ProblemBasis::Secret)
            && has_sds_secret(context))
}

/// Whether `problem` says that a policy of `kind` is invalid at a path that begins with `field`.
fn is_invalid_field(problem: &Problem, kind: ObjectKind, field: &str) -> bool {
    problem.code == catalogue::POLICY_UNFIT && is_below(problem, kind, field)
}

/// Whether `problem` may be the effect of a Gateway's EnvoyProxy, which also limits what a policy may set.
pub(super) fn depends_on_envoy_proxy(context: &ExplainContext<'_>, problem: &Problem) -> bool {
    if is_about_envoy_proxy(problem) || is_about_geolocation(context, problem) {
        return true;
    }

    let is_invalid_extension = |field| is_invalid_field(problem, ObjectKind::EnvoyExtensionPolicy, field);
    if is_invalid_extension("spec.wasm") {
        let path = problem.path.as_deref().unwrap_or_default();
        return path.ends_with("].name") || path.ends_with("].code");
    }
    if is_invalid_extension("spec.lua") {
        // The EnvoyProxy decides how a script is validated, and not whether its ConfigMap exists.
        let config_maps = context.outcome.resources.config_maps();
        let keys = references(context, problem, ObjectKind::ConfigMap);
        return keys.iter().all(|key| config_maps.get(key).is_some());
    }
    is_invalid_extension("spec.dynamicModule")
}

/// Whether `problem` is about authorization by geolocation, which needs a ClientTrafficPolicy and GeoIP databases.
fn is_about_geolocation(context: &ExplainContext<'_>, problem: &Problem) -> bool {
    if !is_below(problem, ObjectKind::SecurityPolicy, "spec.authorization") {
        return false;
    }
    let authorizations = field_values(context, problem);
    let mut rules = authorizations
        .iter()
        .flat_map(|authorization| items_at(&authorization.value, "rules"));
    rules.any(|rule| rule.pointer("/principal/clientIPGeoLocations").is_some())
}

/// Whether `problem` is on an object of `kind`, at a path that begins with `field`.
fn is_below(problem: &Problem, kind: ObjectKind, field: &str) -> bool {
    problem.object.kind == kind.names().kind && problem.path.as_deref().unwrap_or_default().starts_with(field)
}

/// Whether `problem` reports a problem of an EnvoyProxy, or of the reference to one.
fn is_about_envoy_proxy(problem: &Problem) -> bool {
    if [catalogue::CLASS_NOT_ACCEPTED, catalogue::WEAK_OIDC_COOKIES].contains(&problem.code) {
        return true;
    }
    if problem.code == catalogue::GATEWAY_NOT_USABLE {
        return is_below(problem, ObjectKind::EnvoyProxy, "")
            || is_below(problem, ObjectKind::Gateway, "spec.infrastructure.parametersRef")
            || is_below(problem, ObjectKind::Gateway, "spec.gatewayClassName");
    }
    let is_on_whole_gateway = is_below(problem, ObjectKind::Gateway, "") && problem.path.is_none();
    is_on_whole_gateway && problem.columns().rests_on(ProblemBasis::EnvoyProxy)
}

/// Whether `problem` is about a Backend, or about a field that refers to one.
fn needs_backend_api(context: &ExplainContext<'_>, problem: &Problem) -> bool {
    let is_fault = problem.severity == Severity::Error || problem.code == catalogue::PROXY_SETTING_IGNORED;
    let is_missing_grant = problem.code == catalogue::REFERENCE_NOT_PERMITTED;
    if !is_fault || is_missing_grant {
        return false;
    }
    is_below(problem, ObjectKind::Backend, "") || !references(context, problem, ObjectKind::Backend).is_empty()
}

/// Whether a Secret refers to an SDS server. Only the Secrets that some object refers to are read.
fn has_sds_secret(context: &ExplainContext<'_>) -> bool {
    *context.indexes.has_sds_secret.once(|| {
        let mut secrets = context.outcome.resources.secrets().iter();
        secrets.any(|secret| secret.r#type.as_deref() == Some(SDS_SECRET_TYPE))
    })
}

/// The objects of `kind` that the field of `problem` refers to.
fn references(context: &ExplainContext<'_>, problem: &Problem, kind: ObjectKind) -> Vec<ObjectKey> {
    let mut keys = Vec::new();
    for FieldValue { namespace, path, value } in field_values(context, problem) {
        let references = Reference::all_in(&value, &path, ReferenceMatching::ByField).into_iter();
        keys.extend(
            references
                .filter(|found| found.kind == kind.names().kind)
                .map(|found| found.key(&namespace)),
        );
    }
    keys
}

/// The value of a field, with the namespace of its object.
pub(super) struct FieldValue {
    pub(super) namespace: String,
    pub(super) path: String,
    pub(super) value: Value,
}

/// The values that `problem` may be about: the problem's field, the same field of the policies that its policy may be
/// merged with, or the EnvoyProxies that its Gateway may use.
pub(super) fn field_values(context: &ExplainContext<'_>, problem: &Problem) -> Vec<FieldValue> {
    let resources = &context.outcome.resources;
    if is_about_envoy_proxy(problem) && !is_below(problem, ObjectKind::EnvoyProxy, "") {
        return field_of_every_object(resources, ObjectKind::EnvoyProxy.names().kind, "spec");
    }
    let Some(path) = problem.path.as_deref() else {
        return Vec::new();
    };

    let kind = problem.object.kind.as_str();
    let key = problem.object.object_key();
    if let Some(field) = field_of_object(resources, kind, &key, path) {
        return vec![field];
    }
    match resources.get(kind, &key) {
        Some(AnyObject::Raw(policy)) if policy.spec.get("mergeType").is_some() => {
            field_of_every_object(resources, kind, path)
        }
        _ => Vec::new(),
    }
}

/// The field at `path` of one object, or the object reference that encloses it.
pub(super) fn field_of_object(resources: &Resources, kind: &str, key: &ObjectKey, path: &str) -> Option<FieldValue> {
    let manifest = resources.get(kind, key)?.manifest().ok()?;
    let path = Reference::around(&manifest, path).map_or_else(|| path.to_owned(), |reference| reference.path);
    let value = value_at(&manifest, &path)?.clone();
    Some(FieldValue {
        namespace: key.namespace.to_string(),
        path,
        value,
    })
}

fn field_of_every_object(resources: &Resources, kind: &str, path: &str) -> Vec<FieldValue> {
    let keys = resources.keys(kind);
    keys.iter()
        .filter_map(|key| field_of_object(resources, kind, key, path))
        .collect()
}
