//! The settings outside a finding's own object that can make it untrue. They follow from its code and its field.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, Severity};
use gateway_resources::Resources;
use gateway_resources::references::referenced_by_value;
use gateway_translate::secrets::SDS_SECRET_TYPE;
use serde_json::Value;

use crate::facts::{ExplainContext, items_at, reference_or_value_at};

/// The findings that a Secret which can't be used leads to.
const OF_UNUSABLE_SECRET: [FindingType; 7] = [
    catalogue::CLASS_NOT_ACCEPTED,
    catalogue::GATEWAY_NOT_USABLE,
    catalogue::NO_SUCH_CERTIFICATE,
    catalogue::LISTENER_NOT_READY,
    catalogue::BACKEND_INVALID,
    catalogue::FILTER_NOT_RESOLVED,
    catalogue::POLICY_UNFIT,
];

/// The findings about an EnvoyProxy. They are on the Gateway, without a path, if several EnvoyProxies are merged.
const OF_MERGED_ENVOY_PROXY: [FindingType; 6] = [
    catalogue::NO_EFFECT_YET,
    catalogue::PROXY_SETTING_IGNORED,
    catalogue::PROXY_FIELD_DEPRECATED,
    catalogue::EXTENSION_VALUE_OUTDATED,
    catalogue::PROXIES_NOT_AS_ASKED,
    catalogue::WEAK_OIDC_COOKIES,
];

/// Whether `finding` may be the effect of a default in the control plane's configuration: of the controller name, or
/// of a feature that is disabled.
pub(super) fn depends_on_configuration(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    use ObjectKind::{BackendTrafficPolicy, EnvoyExtensionPolicy, EnvoyPatchPolicy};

    if has_code(finding, &[catalogue::FOREIGN_CLASS]) {
        return true;
    }
    // Each line is a feature that is disabled, and the findings that this leads to.
    let config = &context.outcome.config;
    (!config.lua_enabled && is_invalid_field(finding, EnvoyExtensionPolicy, "spec.lua"))
        || (!config.extension_backends_enabled && is_invalid_field(finding, EnvoyExtensionPolicy, "spec.backends"))
        || (config.rate_limit_service.is_none()
            && is_invalid_field(finding, BackendTrafficPolicy, "spec.rateLimit.global"))
        || (!config.envoy_patch_policy_enabled && is_invalid_field(finding, EnvoyPatchPolicy, ""))
        || (!config.backend_enabled && needs_backend_api(context, finding))
        || (!config.sds_secret_ref_enabled && has_code(finding, &OF_UNUSABLE_SECRET) && has_sds_secret(context))
}

/// Whether `finding` says that a policy of `kind` is invalid at a path that begins with `field`.
fn is_invalid_field(finding: &Finding, kind: ObjectKind, field: &str) -> bool {
    has_code(finding, &[catalogue::POLICY_UNFIT]) && is_below(finding, kind, field)
}

/// Whether `finding` may be the effect of a Gateway's EnvoyProxy, which also limits what a policy may set.
pub(super) fn depends_on_envoy_proxy(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    if is_about_envoy_proxy(finding) || is_about_geolocation(context, finding) {
        return true;
    }

    let is_invalid_extension = |field| is_invalid_field(finding, ObjectKind::EnvoyExtensionPolicy, field);
    if is_invalid_extension("spec.wasm") {
        let path = finding.path.as_deref().unwrap_or_default();
        return path.ends_with("].name") || path.ends_with("].code");
    }
    if is_invalid_extension("spec.lua") {
        // The EnvoyProxy decides how a script is validated, and not whether its ConfigMap exists.
        let config_maps = context.outcome.resources.config_maps();
        let keys = references(context, finding, ObjectKind::ConfigMap);
        return keys.iter().all(|key| config_maps.get(key).is_some());
    }
    is_invalid_extension("spec.dynamicModule")
}

/// Whether `finding` is about authorization by geolocation, which needs a ClientTrafficPolicy and GeoIP databases.
fn is_about_geolocation(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    if !is_below(finding, ObjectKind::SecurityPolicy, "spec.authorization") {
        return false;
    }
    let authorizations = field_values(context, finding);
    let mut rules = authorizations
        .iter()
        .flat_map(|authorization| items_at(&authorization.value, "rules"));
    rules.any(|rule| rule.pointer("/principal/clientIPGeoLocations").is_some())
}

/// Whether `finding` is on an object of `kind`, at a path that begins with `field`.
fn is_below(finding: &Finding, kind: ObjectKind, field: &str) -> bool {
    finding.object.kind == kind.names().kind && finding.path.as_deref().unwrap_or_default().starts_with(field)
}

/// Whether `finding` reports a problem of an EnvoyProxy, or of the reference to one.
fn is_about_envoy_proxy(finding: &Finding) -> bool {
    if has_code(finding, &[catalogue::CLASS_NOT_ACCEPTED, catalogue::WEAK_OIDC_COOKIES]) {
        return true;
    }
    if has_code(finding, &[catalogue::GATEWAY_NOT_USABLE]) {
        return is_below(finding, ObjectKind::EnvoyProxy, "")
            || is_below(finding, ObjectKind::Gateway, "spec.infrastructure.parametersRef")
            || is_below(finding, ObjectKind::Gateway, "spec.gatewayClassName");
    }
    let is_on_whole_gateway = is_below(finding, ObjectKind::Gateway, "") && finding.path.is_none();
    is_on_whole_gateway && has_code(finding, &OF_MERGED_ENVOY_PROXY)
}

/// Whether `finding` is about a Backend, or about a field that refers to one.
fn needs_backend_api(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    let is_fault = finding.severity == Severity::Error || has_code(finding, &[catalogue::PROXY_SETTING_IGNORED]);
    let is_missing_grant = has_code(finding, &[catalogue::REFERENCE_NOT_PERMITTED]);
    if !is_fault || is_missing_grant {
        return false;
    }
    is_below(finding, ObjectKind::Backend, "") || !references(context, finding, ObjectKind::Backend).is_empty()
}

/// Whether a Secret refers to an SDS server. Only the Secrets that some object refers to are read.
fn has_sds_secret(context: &ExplainContext<'_>) -> bool {
    context
        .outcome
        .resources
        .secrets()
        .iter()
        .any(|secret| secret.r#type.as_deref() == Some(SDS_SECRET_TYPE))
}

/// The objects of `kind` that the field of `finding` refers to.
fn references(context: &ExplainContext<'_>, finding: &Finding, kind: ObjectKind) -> Vec<ObjectKey> {
    let mut keys = Vec::new();
    for FieldValue { namespace, value } in field_values(context, finding) {
        keys.extend(referenced_by_value(&value, &namespace, kind));
    }
    keys
}

/// The value of a field, with the namespace of its object.
struct FieldValue {
    namespace: String,
    value: Value,
}

/// The values that `finding` may be about: the finding's field, the same field of the policies that its policy may be
/// merged with, or the EnvoyProxies that its Gateway may use.
fn field_values(context: &ExplainContext<'_>, finding: &Finding) -> Vec<FieldValue> {
    let resources = &context.outcome.resources;
    if is_about_envoy_proxy(finding) && !is_below(finding, ObjectKind::EnvoyProxy, "") {
        return field_of_every_object(resources, ObjectKind::EnvoyProxy.names().kind, "spec");
    }
    let Some(path) = finding.path.as_deref() else {
        return Vec::new();
    };

    let kind = finding.object.kind.as_str();
    let key = finding.object.object_key();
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
fn field_of_object(resources: &Resources, kind: &str, key: &ObjectKey, path: &str) -> Option<FieldValue> {
    let manifest = resources.get(kind, key)?.manifest().ok()?;
    let value = reference_or_value_at(&manifest, path)?.clone();
    Some(FieldValue {
        namespace: key.namespace.to_string(),
        value,
    })
}

fn field_of_every_object(resources: &Resources, kind: &str, path: &str) -> Vec<FieldValue> {
    let keys = resources.keys(kind);
    keys.iter()
        .filter_map(|key| field_of_object(resources, kind, key, path))
        .collect()
}
