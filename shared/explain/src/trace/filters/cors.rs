//! What Envoy's CORS filter does with a request, and what a browser makes of the response.

use envoy_types::pb::envoy::extensions::filters::http::cors::v3::CorsPolicy;

use crate::reports::findings::PREFLIGHT_REFUSED;
use crate::reports::words::list;
use crate::trace::request::Request;
use crate::trace::string_match::string_matches;

/// The methods and headers that browsers allow without a CORS header (Fetch, "CORS-safelisted").
const SAFE_METHODS: [&str; 3] = ["GET", "HEAD", "POST"];
const SAFE_HEADERS: [&str; 3] = ["accept", "accept-language", "content-language"];

/// The fix for a preflight request that is rejected.
pub(in crate::trace) const PREFLIGHT_FIX: &str = "add `cors` with this origin to the SecurityPolicy, so that Envoy responds to preflight requests before it authenticates";

/// The cause for a preflight request that gets `status`.
pub(in crate::trace) fn rejected_preflight(status: u32) -> String {
    let why = if status == 401 {
        ", because it never has credentials"
    } else {
        ""
    };
    format!(
        "the browser will refuse the request: its preflight request gets {status}{why} ({})",
        PREFLIGHT_REFUSED.code()
    )
}

/// The result for a request with an `Origin`.
pub(super) struct CorsResult {
    pub(super) description: String,
    /// Whether Envoy responds itself.
    pub(super) responds_directly: bool,
    /// Why the browser doesn't send the request that a preflight announces, and the fix.
    pub(super) refusal: Option<(String, String)>,
}

pub(super) fn evaluate(policy: &CorsPolicy, request: &Request) -> Option<CorsResult> {
    let origin = request.header("origin")?;
    let is_allowed = policy
        .allow_origin_string_match
        .iter()
        .any(|matcher| string_matches(matcher, &origin) == Some(true));
    let allows = if is_allowed { "allows" } else { "doesn't allow" };
    let method = request
        .header("access-control-request-method")
        .filter(|_| request.method == "OPTIONS");
    let passes_on = !is_allowed && policy.forward_not_matching_preflights.is_none_or(|it| it.value);
    let Some(method) = method.filter(|_| !passes_on) else {
        return Some(CorsResult {
            description: format!("{allows} the origin {origin} to read the response"),
            responds_directly: false,
            refusal: None,
        });
    };
    // Envoy replaces `*` with what the request asks for.
    let has = |allowed: &str, name: &str| {
        allowed
            .split(',')
            .map(str::trim)
            .any(|it| it == "*" || it.eq_ignore_ascii_case(name))
    };
    let mut missing = Vec::new();
    if !is_allowed {
        missing.push((format!("the origin {origin}"), "`allowOrigins`"));
    }
    if !SAFE_METHODS.contains(&method.as_str()) && !has(&policy.allow_methods, &method) {
        missing.push((format!("the method {method}"), "`allowMethods`"));
    }
    let headers = request
        .header("access-control-request-headers")
        .unwrap_or_default()
        .to_ascii_lowercase();
    let headers = headers
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty() && !SAFE_HEADERS.contains(name));
    missing.extend(
        headers
            .filter(|name| !has(&policy.allow_headers, name))
            .map(|name| (format!("the header {name}"), "`allowHeaders`")),
    );
    let refused = list(missing.iter().map(|(what, _)| what), "and");
    let refusal = (!missing.is_empty()).then(|| {
        let fix = list(missing.iter().map(|(what, field)| format!("{what} to {field}")), "and");
        (
            format!("the browser will refuse the request: CORS doesn't allow {refused}"),
            format!("add {fix}"),
        )
    });
    let result = if refusal.is_some() {
        format!("doesn't allow {refused}")
    } else {
        format!("allows {origin}")
    };
    Some(CorsResult {
        description: format!("responds to the preflight request directly: it {result}"),
        responds_directly: true,
        refusal,
    })
}
