//! Compares the claims of a request's JWT with the providers of a route. The signature isn't verified.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{JwtProvider, JwtRequirement};
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::words::list;
use serde_json::Value;

use super::credentials::meets_jwt_requirement;
use super::effect::{FilterEffect, Refusal};
use crate::request::Request;

/// The clock skew that Envoy allows, in seconds.
const CLOCK_SKEW_SECONDS: i64 = 60;

/// What the filter does with a token that only Envoy can verify.
pub(super) const REQUIRED: &str = "requires a JWT, and returns 401 if it is invalid";

/// Why a provider rejects a token.
struct TokenRejection {
    status: u32,
    cause: String,
    fix: &'static str,
    /// Whether the token is from another issuer than the provider's.
    is_foreign: bool,
}

impl TokenRejection {
    const fn new(status: u32, cause: String, fix: &'static str) -> Self {
        Self {
            status,
            cause,
            fix,
            is_foreign: false,
        }
    }
}

/// What the JWT filter does with `request`; `None` if it needs no token and has none.
pub(super) fn effect(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> Option<FilterEffect> {
    let details = describe_locations(required, providers);
    match meets_jwt_requirement(required, providers, request) {
        Some(true) => None,
        Some(false) => Some(effect_without_token(request, details)),
        None => Some(FilterEffect {
            details,
            ..effect_with_token(required, providers, request, now)
        }),
    }
}

/// The effect on a request that has no token where a provider reads it. `details` says where that is.
fn effect_without_token(request: &Request, mut details: Vec<String>) -> FilterEffect {
    let Some(place) = misplaced_token(request) else {
        return FilterEffect {
            details,
            ..FilterEffect::local_reply(401, "requires a JWT, and the request has none")
        };
    };

    for line in &mut details {
        line.push_str(&format!(", and ignores {place}"));
    }
    let hint = "send the token where the policy reads it, or change or remove `extractFrom` of its JWT provider";
    FilterEffect {
        details,
        hint: Some(hint.to_owned()),
        ..FilterEffect::local_reply(401, format!("requires a JWT, and doesn't read {place}"))
    }
}

/// The effect on a request that has a token.
fn effect_with_token(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> FilterEffect {
    let Some(rejection) = rejection_by_all(required, providers, request, now) else {
        return FilterEffect::unsure(REQUIRED);
    };
    FilterEffect {
        refusal: Some(Refusal {
            cause: rejection.cause,
            fix: rejection.fix.to_owned(),
        }),
        ..FilterEffect::local_reply(rejection.status, "rejects the token")
    }
}

/// A line that says where the required providers look for a token; none if a request may pass without them.
fn describe_locations(required: &JwtRequirement, providers: &HashMap<String, JwtProvider>) -> Vec<String> {
    let mut places = Vec::new();
    for provider in alternatives(required, providers).unwrap_or_default() {
        for place in locations(provider) {
            if !places.contains(&place) {
                places.push(place);
            }
        }
    }
    if places.is_empty() {
        return Vec::new();
    }
    vec![format!("reads the token from {}", list(&places, "or"))]
}

/// Where `provider` looks for a token.
fn locations(provider: &JwtProvider) -> Vec<String> {
    let mut places = Vec::new();
    for header in &provider.from_headers {
        let name = &header.name;
        places.push(match header.value_prefix.as_str() {
            "" => format!("the header {name}"),
            // To accept "Bearer" in any case, a provider lists each spelling of its last four letters.
            prefix if prefix.eq_ignore_ascii_case("arer ") => format!("the header {name} after \"Bearer \""),
            prefix => format!("the header {name} after {prefix:?}"),
        });
    }
    for name in &provider.from_params {
        places.push(format!("the query parameter {name}"));
    }
    for name in &provider.from_cookies {
        places.push(format!("the cookie {name}"));
    }

    if places.is_empty() {
        places.push("the header Authorization after \"Bearer \"".to_owned());
        places.push("the query parameter access_token".to_owned());
    }
    places
}

/// Where `request` has what looks like a token.
fn misplaced_token(request: &Request) -> Option<String> {
    for (name, value) in &request.headers {
        if name != "cookie" && looks_like_token(value) {
            let name = if name == "authorization" { "Authorization" } else { name };
            return Some(format!("the header {name}"));
        }
    }
    if let Some(cookies) = request.header("cookie")
        && let Some(name) = name_of_token(&cookies)
    {
        return Some(format!("the cookie {name}"));
    }
    let (_, query) = request.path.split_once('?')?;
    let name = name_of_token(query)?;
    Some(format!("the query parameter {name}"))
}

fn looks_like_token(value: &str) -> bool {
    // A JWT begins with `{"` in Base64.
    value.contains("eyJ") || value.to_ascii_lowercase().starts_with("bearer ")
}

/// The name of the first cookie or query parameter in `pairs` whose value looks like a token.
fn name_of_token(pairs: &str) -> Option<&str> {
    let mut pairs = pairs.split([';', '&']).filter_map(|pair| pair.trim().split_once('='));
    let (name, _) = pairs.find(|(_, value)| looks_like_token(value))?;
    Some(name)
}

/// The claims of the token that `provider` reads from `request`.
fn claims(provider: &JwtProvider, request: &Request) -> Option<Value> {
    let token = read_token(provider, request)?;
    let payload = token.split('.').nth(1)?.trim_end_matches('=');
    let json = URL_SAFE_NO_PAD.decode(payload).ok()?;
    serde_json::from_slice(&json).ok().filter(Value::is_object)
}

/// The first token in the locations that `provider` reads.
fn read_token(provider: &JwtProvider, request: &Request) -> Option<String> {
    let JwtProvider {
        from_headers,
        from_params,
        from_cookies,
        ..
    } = provider;
    if from_headers.is_empty() && from_params.is_empty() && from_cookies.is_empty() {
        let bearer = header_after(request, "authorization", "Bearer ");
        return bearer.or_else(|| request.query("access_token").map(str::to_owned));
    }

    for header in from_headers {
        if let Some(token) = header_after(request, &header.name, &header.value_prefix) {
            return Some(token);
        }
    }
    if let Some(token) = from_params.iter().find_map(|name| request.query(name)) {
        return Some(token.to_owned());
    }
    from_cookies.iter().find_map(|name| request.cookie(name))
}

/// What follows `prefix` in the header `name`.
fn header_after(request: &Request, name: &str, prefix: &str) -> Option<String> {
    let value = request.header(name)?;
    let (_, rest) = value.split_once(prefix)?;
    Some(rest.to_owned())
}

/// A claim that is a string or a list of strings.
pub(super) fn strings(claim: Option<&Value>) -> Vec<&str> {
    match claim {
        Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect(),
        Some(Value::String(text)) => vec![text.as_str()],
        _ => Vec::new(),
    }
}

/// An audience as Envoy compares it.
fn normalize_audience(audience: &str) -> &str {
    let rest = ["http://", "https://"]
        .iter()
        .find_map(|scheme| audience.strip_prefix(scheme))
        .unwrap_or(audience);
    rest.strip_suffix('/').unwrap_or(rest)
}

/// Why `provider` rejects a token with these claims, in the order of Envoy's checks.
fn rejection(provider: &JwtProvider, claims: &Value, now: Option<i64>) -> Option<TokenRejection> {
    if let Some(rejection) = wrong_issuer(provider, claims) {
        return Some(rejection);
    }
    if let Some(now) = now
        && let Some(rejection) = wrong_time(claims, now)
    {
        return Some(rejection);
    }
    wrong_audience(provider, claims)
}

fn wrong_issuer(provider: &JwtProvider, claims: &Value) -> Option<TokenRejection> {
    let issuer = claims.get("iss")?.as_str()?;
    if provider.issuer.is_empty() || issuer == provider.issuer {
        return None;
    }
    Some(TokenRejection {
        status: 401,
        cause: format!(
            "the token's issuer is {issuer}, and the provider's `issuer` is {}",
            provider.issuer
        ),
        fix: "correct `issuer`, or send a token from that issuer",
        is_foreign: true,
    })
}

fn wrong_time(claims: &Value, now: i64) -> Option<TokenRejection> {
    if let Some(expiry) = time_claim(claims, "exp")
        && now - CLOCK_SKEW_SECONDS > expiry.unix_seconds()
    {
        let cause = format!("the token expired at {expiry}");
        return Some(TokenRejection::new(401, cause, "get a new token"));
    }
    if let Some(start) = time_claim(claims, "nbf")
        && now + CLOCK_SKEW_SECONDS < start.unix_seconds()
    {
        let cause = format!("the token isn't valid before {start}");
        return Some(TokenRejection::new(401, cause, "check the issuer's clock"));
    }
    None
}

fn time_claim(claims: &Value, name: &str) -> Option<Timestamp> {
    let seconds = claims.get(name)?.as_i64()?;
    if seconds <= 0 {
        return None;
    }
    Timestamp::from_unix_seconds(seconds)
}

fn wrong_audience(provider: &JwtProvider, claims: &Value) -> Option<TokenRejection> {
    let audiences = strings(claims.get("aud"));
    let is_allowed = |audience: &str| {
        let audience = normalize_audience(audience);
        provider
            .audiences
            .iter()
            .any(|allowed| normalize_audience(allowed) == audience)
    };
    if provider.audiences.is_empty() || audiences.iter().copied().any(is_allowed) {
        return None;
    }

    let actual = if audiences.is_empty() {
        "has no audience".to_owned()
    } else {
        format!("is for {}", list(&audiences, "and"))
    };
    let allowed = list(&provider.audiences, "and");
    let cause = format!("the token {actual}, and the provider's `audiences` are {allowed}");
    let fix = "add the token's audience to `audiences`, or request a token for one of them";
    Some(TokenRejection::new(403, cause, fix))
}

/// The providers of which one has to accept a token; `None` if a request may pass otherwise.
fn alternatives<'p>(
    required: &JwtRequirement,
    providers: &'p HashMap<String, JwtProvider>,
) -> Option<Vec<&'p JwtProvider>> {
    match required.requires_type.as_ref()? {
        RequiresType::ProviderName(name) => Some(vec![providers.get(name)?]),
        RequiresType::RequiresAny(any) => {
            let mut found = Vec::new();
            for requirement in &any.requirements {
                found.extend(alternatives(requirement, providers)?);
            }
            Some(found)
        }
        _ => None,
    }
}

/// Why the request's token is rejected whatever its signature; `None` if it may pass.
fn rejection_by_all(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> Option<TokenRejection> {
    let mut rejections = Vec::new();
    for provider in alternatives(required, providers)? {
        let Some(claims) = claims(provider, request) else {
            continue;
        };
        // One provider that accepts the claims is enough for the token to pass.
        rejections.push(rejection(provider, &claims, now)?);
    }
    // The provider of the token's own issuer has the most useful reason.
    rejections.into_iter().min_by_key(|rejection| rejection.is_foreign)
}

/// The claims that each provider passes on to authorization, by the provider's name, provided that the signature is valid.
pub(super) fn accepted_claims(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> HashMap<String, Value> {
    let mut accepted = HashMap::new();
    for provider in alternatives(required, providers).unwrap_or_default() {
        if let Some(claims) = claims(provider, request)
            && rejection(provider, &claims, now).is_none()
        {
            accepted.insert(provider.payload_in_metadata.clone(), claims);
        }
    }
    accepted
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn jwt_with_a_wrong_issuer_expiry_or_audience_is_rejected() {
        let provider = JwtProvider {
            issuer: "a".into(),
            audiences: vec!["https://shop/".into()],
            ..JwtProvider::default()
        };
        let check = |claims: Value| {
            rejection(&provider, &claims, Some(10_000)).map(|rejection| (rejection.status, rejection.cause))
        };
        assert_eq!(check(json!({"iss": "a", "aud": ["x", "shop"], "exp": 9_950})), None);
        assert_eq!(
            check(json!({"iss": "b"})),
            Some((401, "the token's issuer is b, and the provider's `issuer` is a".into()))
        );
        assert_eq!(
            check(json!({"exp": 60})),
            Some((401, "the token expired at 1970-01-01T00:01:00Z".into()))
        );
        assert_eq!(check(json!({"aud": "bank"})).unwrap().0, 403);
    }
}
