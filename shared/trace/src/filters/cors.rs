//! What Envoy's CORS filter does with a request, and what a browser makes of the response.

use envoy_types::pb::envoy::extensions::filters::http::cors::v3::CorsPolicy;
use gateway_findings::catalogue::PREFLIGHT_REFUSED;
use gateway_findings::words::list;
use gateway_ir::values::regular_expression::cache::ExpressionCache;

use super::effect::Refusal;
use crate::matching::string_match::string_matches;
use crate::request::Request;

/// The methods and headers that browsers allow without a CORS header (Fetch, "CORS-safelisted").
const SAFE_METHODS: [&str; 3] = ["GET", "HEAD", "POST"];
const SAFE_HEADERS: [&str; 3] = ["accept", "accept-language", "content-language"];

/// The fix for a preflight request that is rejected.
pub(crate) const PREFLIGHT_FIX: &str = "add `cors` with this origin to the SecurityPolicy, so that Envoy responds to preflight requests before it authenticates";

/// The cause for a preflight request that gets `status`.
pub(crate) fn rejected_preflight(status: u32) -> String {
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
    pub(super) refusal: Option<Refusal>,
}

/// Something that a preflight request asks for, and the policy doesn't allow.
struct NotAllowed {
    /// `the method PUT`.
    what: String,
    /// The policy field that would allow it.
    field: &'static str,
}

/// What the filter does with `request`; `None` if it has no `Origin`.
pub(super) fn evaluate(policy: &CorsPolicy, request: &Request, expressions: &ExpressionCache) -> Option<CorsResult> {
    let origin = request.header("origin")?;
    let allows_origin = policy
        .allow_origin_string_match
        .iter()
        .any(|matcher| string_matches(matcher, &origin, expressions) == Some(true));

    let forwards_preflight = !allows_origin
        && policy
            .forward_not_matching_preflights
            .is_none_or(|forward| forward.value);
    if !request.is_preflight() || forwards_preflight {
        let allows = if allows_origin { "allows" } else { "doesn't allow" };
        return Some(CorsResult {
            description: format!("{allows} the origin {origin} to read the response"),
            responds_directly: false,
            refusal: None,
        });
    }

    let mut not_allowed = Vec::new();
    if !allows_origin {
        not_allowed.push(NotAllowed {
            what: format!("the origin {origin}"),
            field: "`allowOrigins`",
        });
    }
    not_allowed.extend(refused_method_and_headers(policy, request));
    Some(preflight_result(&origin, &not_allowed))
}

/// The method and the headers that a preflight request announces, and `policy` doesn't allow.
fn refused_method_and_headers(policy: &CorsPolicy, request: &Request) -> Vec<NotAllowed> {
    let mut not_allowed = Vec::new();
    if let Some(method) = request.header("access-control-request-method")
        && !SAFE_METHODS.contains(&method.as_str())
        && !list_allows(&policy.allow_methods, &method)
    {
        not_allowed.push(NotAllowed {
            what: format!("the method {method}"),
            field: "`allowMethods`",
        });
    }

    let headers = request.header("access-control-request-headers").unwrap_or_default();
    for name in headers.to_ascii_lowercase().split(',').map(str::trim) {
        if !name.is_empty() && !SAFE_HEADERS.contains(&name) && !list_allows(&policy.allow_headers, name) {
            not_allowed.push(NotAllowed {
                what: format!("the header {name}"),
                field: "`allowHeaders`",
            });
        }
    }
    not_allowed
}

/// Whether the comma-separated list `allowed` has `name`. Envoy replaces `*` with what the request asks for.
fn list_allows(allowed: &str, name: &str) -> bool {
    allowed
        .split(',')
        .map(str::trim)
        .any(|entry| entry == "*" || entry.eq_ignore_ascii_case(name))
}

/// The result for a preflight request to which Envoy responds itself.
fn preflight_result(origin: &str, not_allowed: &[NotAllowed]) -> CorsResult {
    if not_allowed.is_empty() {
        return CorsResult {
            description: format!("responds to the preflight request directly: it allows {origin}"),
            responds_directly: true,
            refusal: None,
        };
    }

    let refused = list(not_allowed.iter().map(|item| &item.what), "and");
    let additions = not_allowed
        .iter()
        .map(|item| format!("{} to {}", item.what, item.field));
    CorsResult {
        description: format!("responds to the preflight request directly: it doesn't allow {refused}"),
        responds_directly: true,
        refusal: Some(Refusal {
            cause: format!("the browser will refuse the request: CORS doesn't allow {refused}"),
            fix: format!("add {}", list(additions, "and")),
        }),
    }
}
