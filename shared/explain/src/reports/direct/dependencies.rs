//! The settings outside a finding's own object that can make it untrue. They follow from its code and its field.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::references::referenced_by_value;
use gateway_translate::secrets::SDS_SECRET_TYPE;
use serde_json::Value;

use crate::reports::facts::{ExplainContext, reference_at, value_at};
use crate::reports::findings::{self as catalogue, FindingType, has_code};
use crate::reports::report::{Finding, Severity};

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
    let config = &context.outcome.config;
    let is_invalid = has_code(finding, &[catalogue::POLICY_UNFIT]);
    let is_at = |kind, field| is_invalid && is_below(finding, kind, field);
    has_code(finding, &[catalogue::FOREIGN_CLASS])
        || (!config.lua_enabled && is_at(ObjectKind::EnvoyExtensionPolicy, "spec.lua"))
        || (!config.extension_backends_enabled && is_at(ObjectKind::EnvoyExtensionPolicy, "spec.backends"))
        || (config.rate_limit_service.is_none() && is_at(ObjectKind::BackendTrafficPolicy, "spec.rateLimit.global"))
        || (!config.envoy_patch_policy_enabled && is_at(ObjectKind::EnvoyPatchPolicy, ""))
        || (!config.backend_enabled && needs_backend_api(context, finding))
        || (!config.sds_secret_ref_enabled && has_code(finding, &OF_UNUSABLE_SECRET) && has_sds_secret(context))
}

/// Whether `finding` may be the effect of a Gateway's EnvoyProxy, which also limits what a policy may set.
pub(super) fn depends_on_envoy_proxy(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    let path = finding.path.as_deref().unwrap_or_default();
    let is_at = |field| {
        has_code(finding, &[catalogue::POLICY_UNFIT]) && is_below(finding, ObjectKind::EnvoyExtensionPolicy, field)
    };
    // The EnvoyProxy decides how a script is validated, and not whether its ConfigMap exists.
    let has_script = || {
        let mut maps = references(context, finding, ObjectKind::ConfigMap);
        maps.all(|key| context.outcome.resources.config_maps().get(&key).is_some())
    };
    is_about_envoy_proxy(finding)
        || is_about_geolocation(context, finding)
        || is_at("spec.dynamicModule")
        || (is_at("spec.wasm") && matches!(path.rsplit_once(']'), Some((_, ".name" | ".code"))))
        || (is_at("spec.lua") && has_script())
}

/// Whether `finding` is about authorization by geolocation, which needs a ClientTrafficPolicy and GeoIP databases.
fn is_about_geolocation(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    let has_locations = |authorization: &Value| {
        let mut rules = authorization
            .get("rules")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        rules.any(|rule| rule.pointer("/principal/clientIPGeoLocations").is_some())
    };
    is_below(finding, ObjectKind::SecurityPolicy, "spec.authorization")
        && fields(context, finding).iter().any(|(_, field)| has_locations(field))
}

/// Whether `finding` is on an object of `kind`, at a path that begins with `field`.
fn is_below(finding: &Finding, kind: ObjectKind, field: &str) -> bool {
    finding.object.kind == kind.names().kind && finding.path.as_deref().unwrap_or_default().starts_with(field)
}

/// Whether `finding` reports a problem of an EnvoyProxy, or of the reference to one.
fn is_about_envoy_proxy(finding: &Finding) -> bool {
    let is_of_gateway = |field| is_below(finding, ObjectKind::Gateway, field);
    has_code(finding, &[catalogue::CLASS_NOT_ACCEPTED, catalogue::WEAK_OIDC_COOKIES])
        || (has_code(finding, &[catalogue::GATEWAY_NOT_USABLE])
            && (is_below(finding, ObjectKind::EnvoyProxy, "")
                || is_of_gateway("spec.infrastructure.parametersRef")
                || is_of_gateway("spec.gatewayClassName")))
        || (is_of_gateway("") && finding.path.is_none() && has_code(finding, &OF_MERGED_ENVOY_PROXY))
}

/// Whether `finding` is about a Backend, or about a field that refers to one.
fn needs_backend_api(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    let is_fault = finding.severity == Severity::Error || has_code(finding, &[catalogue::PROXY_SETTING_IGNORED]);
    let is_missing_grant = has_code(finding, &[catalogue::REFERENCE_NOT_PERMITTED]);
    is_fault
        && !is_missing_grant
        && (is_below(finding, ObjectKind::Backend, "")
            || references(context, finding, ObjectKind::Backend).next().is_some())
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
fn references(
    context: &ExplainContext<'_>,
    finding: &Finding,
    kind: ObjectKind,
) -> impl Iterator<Item = ObjectKey> + use<> {
    let fields = fields(context, finding).into_iter();
    fields.flat_map(move |(namespace, field)| referenced_by_value(&field, &namespace, kind))
}

/// The values that `finding` may be about, each with the namespace of its object: the finding's field, the same field
/// of the policies that its policy may be merged with, or the EnvoyProxies that its Gateway may use.
fn fields(context: &ExplainContext<'_>, finding: &Finding) -> Vec<(String, Value)> {
    let resources = &context.outcome.resources;
    let at = |kind: &str, key: &ObjectKey, path: &str| {
        let manifest = resources.get(kind, key)?.manifest().ok()?;
        let field = reference_at(&manifest, path)
            .map(|(_, reference)| reference)
            .or_else(|| value_at(&manifest, path))?;
        Some((key.namespace.to_string(), field.clone()))
    };
    let of_all = |kind: &str, path: &str| {
        resources
            .keys(kind)
            .iter()
            .filter_map(|key| at(kind, key, path))
            .collect()
    };
    let kind = finding.object.kind.as_str();
    let key = finding.object.object_key();
    if is_about_envoy_proxy(finding) && !is_below(finding, ObjectKind::EnvoyProxy, "") {
        return of_all(ObjectKind::EnvoyProxy.names().kind, "spec");
    }
    let Some(path) = finding.path.as_deref() else {
        return Vec::new();
    };
    let is_merged =
        matches!(resources.get(kind, &key), Some(AnyObject::Raw(policy)) if policy.spec.get("mergeType").is_some());
    match at(kind, &key, path) {
        None if is_merged => of_all(kind, path),
        own => own.into_iter().collect(),
    }
}
