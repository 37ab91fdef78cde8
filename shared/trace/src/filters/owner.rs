//! The policy behind each HTTP filter.

use gateway_api::raw_object::RawKind::{
    self, BackendTrafficPolicy, ClientTrafficPolicy, EnvoyExtensionPolicy, SecurityPolicy,
};
use gateway_findings::report::ReportedObject;
use gateway_reports::traffic::rule::ServedRule;

/// Each kind of filter with a policy field that adds it.
const FIELDS: &[(&str, RawKind, &str)] = &[
    ("admission_control", BackendTrafficPolicy, "admissionControl"),
    ("api_key_auth", SecurityPolicy, "apiKeyAuth"),
    ("bandwidth_limit", BackendTrafficPolicy, "bandwidthLimit"),
    ("basic_auth", SecurityPolicy, "basicAuth"),
    ("buffer", BackendTrafficPolicy, "requestBuffer"),
    ("compressor", BackendTrafficPolicy, "compressor"),
    ("compressor", BackendTrafficPolicy, "compression"),
    ("cors", SecurityPolicy, "cors"),
    ("csrf", SecurityPolicy, "csrf"),
    ("custom_response", BackendTrafficPolicy, "responseOverride"),
    ("dynamic_modules", EnvoyExtensionPolicy, "dynamicModule"),
    ("ext_authz", SecurityPolicy, "extAuth"),
    ("ext_proc", EnvoyExtensionPolicy, "extProc"),
    ("fault", BackendTrafficPolicy, "faultInjection"),
    ("header_mutation", ClientTrafficPolicy, "headers"),
    ("health_check", ClientTrafficPolicy, "healthCheck"),
    ("jwt_authn", SecurityPolicy, "jwt"),
    ("local_ratelimit", BackendTrafficPolicy, "rateLimit.local"),
    ("lua", EnvoyExtensionPolicy, "lua"),
    ("oauth2", SecurityPolicy, "oidc"),
    ("pre_auth_rbac", SecurityPolicy, "authorization"),
    ("ratelimit", BackendTrafficPolicy, "rateLimit.global"),
    ("rbac", SecurityPolicy, "authorization"),
    ("wasm", EnvoyExtensionPolicy, "wasm"),
];

/// The kind of the filter `name`: `compressor` for `envoy.filters.http.compressor.gzip`.
pub fn kind_of(name: &str) -> &str {
    let name = name.strip_prefix("envoy.filters.http.").unwrap_or(name);
    name.split(['/', '.']).next().unwrap_or_default()
}

/// The policy that adds the filter `name` to `rule`.
pub(super) fn policy(rule: &ServedRule<'_>, name: &str) -> Option<ReportedObject> {
    let kind = kind_of(name);
    // The Route's own CORS filter takes precedence over a policy.
    if kind == "cors" && rule.ir.cors.is_some() {
        return None;
    }
    for (filter_kind, policy_kind, field) in FIELDS {
        if *filter_kind == kind
            && let Some(setting) = rule.setting(*policy_kind, &format!("spec.{field}"))
        {
            return Some(setting.object);
        }
    }
    None
}
