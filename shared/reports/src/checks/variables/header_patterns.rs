//! Lists of header names that stand for many headers: by a pattern such as `x-auth-*`, which Envoy compares exactly, or by
//! being empty.

use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_findings::catalogue::{AUTH_HEADERS_NOT_LISTED, LITERAL_HEADER_PATTERN};
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use serde_json::json;

use crate::facts::{items_at, list_items};
use crate::traffic::refusals::filter_setting;
use crate::traffic::rule::ServedRule;

/// The lists of a SecurityPolicy, each with what a pattern there fails to do.
const POLICY_LISTS: [(&str, &str); 2] = [
    ("spec.extAuth.http.headersToBackend", "passed on to the backend"),
    ("spec.extAuth.headersToExtAuth", "sent to the authorization service"),
];

/// The same for the filters of a rule.
const FILTER_LISTS: [(&str, &str); 5] = [
    ("externalAuth.http.allowedResponseHeaders", "passed on to the backend"),
    ("externalAuth.http.allowedHeaders", "sent to the authorization service"),
    ("externalAuth.grpc.allowedHeaders", "sent to the authorization service"),
    ("requestHeaderModifier.remove", "removed"),
    ("responseHeaderModifier.remove", "removed"),
];

/// The problems for the lists that apply to `rule`.
pub(crate) fn problems(rule: &ServedRule<'_>) -> Vec<Problem> {
    [patterns(rule), unlisted_auth_headers(rule)].concat()
}

/// A problem for each ExternalAuth filter of the rule or its backendRefs that copies all headers.
fn unlisted_auth_headers(rule: &ServedRule<'_>) -> Vec<Problem> {
    let flag = RuntimeFlags::EXTERNAL_AUTH_LISTED_HEADERS_ONLY;
    let mut services = rule.ir.all_external_auth().filter_map(|auth| auth.http.as_ref());
    if !services.any(|http| http.response_headers.is_empty()) || rule.context.outcome.resources.has_runtime_flag(flag) {
        return Vec::new();
    }
    let mut lists = Vec::from_iter(rule.field("filters"));
    let backend_count = rule
        .field("backendRefs")
        .map_or(0, |backends| list_items(&backends.value).len());
    for index in 0..backend_count {
        lists.extend(rule.field(&format!("backendRefs[{index}].filters")));
    }

    let mut problems = Vec::new();
    for filters in lists {
        for (index, filter) in list_items(&filters.value).iter().enumerate() {
            let Some(http) = filter.pointer("/externalAuth/http") else {
                continue;
            };
            if !items_at(http, "allowedResponseHeaders").is_empty() {
                continue;
            }
            let path = format!("{}[{index}].externalAuth.http.allowedResponseHeaders", filters.path);
            let cause = "allowedResponseHeaders is empty, so the backend gets nearly all headers of the authorization \
                         response, and the client's value of any that the service omits";
            let list_headers = ProposedFix::set(&filters.object, &path, json!(["x-user"])).by_hand();
            let problem = AUTH_HEADERS_NOT_LISTED
                .problem(filters.object.clone(), cause)
                .at(path)
                .fix(list_headers.with("with each header that the backend trusts in the place of x-user"))
                .fix(format!(
                    "if no backend needs such a header, enable the runtime flag {flag}, which copies none"
                ));
            problems.push(problem);
        }
    }
    problems
}

/// A problem for each pattern.
fn patterns(rule: &ServedRule<'_>) -> Vec<Problem> {
    if !has_pattern(rule) {
        return Vec::new();
    }
    let of_policy = POLICY_LISTS.map(|(field, effect)| (rule.setting(SecurityPolicy, field), effect));
    let of_filters = FILTER_LISTS.map(|(field, effect)| (filter_setting(rule, field), effect));

    let mut problems = Vec::new();
    for (setting, effect) in of_policy.into_iter().chain(of_filters) {
        let Some(setting) = setting else { continue };
        for (index, name) in setting.value.as_array().into_iter().flatten().enumerate() {
            if let Some(pattern) = name.as_str().filter(|name| name.contains('*')) {
                let cause =
                    format!("{pattern} is taken as an exact name, so the headers that it stands for aren't {effect}");
                let problem = LITERAL_HEADER_PATTERN.problem(setting.object.clone(), cause);
                let path = format!("{}[{index}]", setting.path);
                problems.push(problem.at(path).fix(LITERAL_HEADER_PATTERN.fix));
            }
        }
    }
    problems
}

/// Whether the manifests of `rule` are worth reading.
fn has_pattern(rule: &ServedRule<'_>) -> bool {
    let route = rule.ir;
    let mut names: Vec<&String> = Vec::new();
    names.extend(
        route
            .remove_request_headers
            .iter()
            .chain(&route.remove_response_headers),
    );
    if let Some(service) = route.security.as_ref().and_then(|security| security.ext_auth.as_ref()) {
        names.extend(&service.headers_to_ext_auth);
        names.extend(service.http.iter().flat_map(|http| &http.headers_to_backend));
    }
    for service in route.all_external_auth() {
        names.extend(&service.request_headers);
        names.extend(service.http.iter().flat_map(|http| &http.response_headers));
    }
    names.iter().any(|name| name.contains('*'))
}
