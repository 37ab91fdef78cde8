//! Compares the claims of a request's JWT with the providers of a route. The signature isn't verified.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{JwtProvider, JwtRequirement};
use gateway_api::kubernetes::metadata::Timestamp;
use serde_json::Value;

use super::credentials::meets_jwt_requirement;
use super::effect::FilterEffect;
use crate::reports::words::list;
use crate::trace::request::Request;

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

/// What the JWT filter does with `request`; `None` if it needs no token and has none.
pub(super) fn effect(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> Option<FilterEffect> {
    let mut places = Vec::new();
    for place in alternatives(required, providers)
        .into_iter()
        .flatten()
        .flat_map(locations)
    {
        places.extend((!places.contains(&place)).then_some(place));
    }
    let places = list(&places, "or");
    let mut details = if places.is_empty() {
        Vec::new()
    } else {
        vec![format!("reads the token from {places}")]
    };
    let effect = match meets_jwt_requirement(required, providers, request) {
        Some(true) => return None,
        Some(false) => match misplaced_token(request) {
            Some(place) => {
                details
                    .iter_mut()
                    .for_each(|reads| reads.push_str(&format!(", and ignores {place}")));
                let hint =
                    "send the token where the policy reads it, or change or remove `extractFrom` of its JWT provider";
                FilterEffect {
                    hint: Some(hint.to_owned()),
                    ..FilterEffect::local_reply(401, format!("requires a JWT, and doesn't read {place}"))
                }
            }
            None => FilterEffect::local_reply(401, "requires a JWT, and the request has none"),
        },
        None => match rejected(required, providers, request, now) {
            Some(TokenRejection {
                status,
                cause,
                fix,
                is_foreign: _,
            }) => FilterEffect {
                refusal: Some((cause, fix.to_owned())),
                ..FilterEffect::local_reply(status, "rejects the token")
            },
            None => FilterEffect::unsure(REQUIRED),
        },
    };
    Some(FilterEffect { details, ..effect })
}

/// Where `provider` looks for a token.
fn locations(provider: &JwtProvider) -> Vec<String> {
    let JwtProvider {
        from_headers,
        from_params,
        from_cookies,
        ..
    } = provider;
    let headers = from_headers.iter().map(|it| match it.value_prefix.as_str() {
        "" => format!("the header {}", it.name),
        // A provider lists each spelling of the end of the scheme's name.
        prefix if prefix.eq_ignore_ascii_case("arer ") => format!("the header {} after \"Bearer \"", it.name),
        prefix => format!("the header {} after {prefix:?}", it.name),
    });
    let parameters = from_params.iter().map(|name| format!("the query parameter {name}"));
    let all: Vec<String> = headers
        .chain(parameters)
        .chain(from_cookies.iter().map(|it| format!("the cookie {it}")))
        .collect();
    if all.is_empty() {
        return vec![
            "the header Authorization after \"Bearer \"".to_owned(),
            "the query parameter access_token".to_owned(),
        ];
    }
    all
}

/// Where `request` has what looks like a token.
fn misplaced_token(request: &Request) -> Option<String> {
    // A JWT begins with `{"` in Base64.
    let is_token = |value: &str| value.contains("eyJ") || value.to_ascii_lowercase().starts_with("bearer ");
    let named = |pairs: &str| {
        let mut pairs = pairs.split([';', '&']).filter_map(|pair| pair.trim().split_once('='));
        pairs
            .find(|(_, value)| is_token(value))
            .map(|(name, _)| name.to_owned())
    };
    let header = request
        .headers
        .iter()
        .find(|(name, value)| name != "cookie" && is_token(value));
    let header = header.map(|(name, _)| {
        format!(
            "the header {}",
            if name == "authorization" { "Authorization" } else { name }
        )
    });
    header
        .or_else(|| Some(format!("the cookie {}", named(&request.header("cookie")?)?)))
        .or_else(|| {
            Some(format!(
                "the query parameter {}",
                named(request.path.split_once('?')?.1)?
            ))
        })
}

/// The claims of the token that `provider` reads from `request`.
fn claims(provider: &JwtProvider, request: &Request) -> Option<Value> {
    let JwtProvider {
        from_headers,
        from_params,
        from_cookies,
        ..
    } = provider;
    let after = |name: &str, prefix: &str| Some(request.header(name)?.split_once(prefix)?.1.to_owned());
    let token = if from_headers.is_empty() && from_params.is_empty() && from_cookies.is_empty() {
        after("authorization", "Bearer ").or_else(|| request.query("access_token").map(str::to_owned))
    } else {
        let in_headers = from_headers.iter().find_map(|it| after(&it.name, &it.value_prefix));
        let in_query = || {
            from_params
                .iter()
                .find_map(|name| request.query(name).map(str::to_owned))
        };
        in_headers
            .or_else(in_query)
            .or_else(|| from_cookies.iter().find_map(|name| request.cookie(name)))
    };
    let payload = URL_SAFE_NO_PAD
        .decode(token?.split('.').nth(1)?.trim_end_matches('='))
        .ok()?;
    serde_json::from_slice(&payload).ok().filter(Value::is_object)
}

/// A claim that is a string or a list of strings.
pub(super) fn strings(claim: Option<&Value>) -> Vec<&str> {
    match claim {
        Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
        claim => claim.and_then(Value::as_str).into_iter().collect(),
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

fn rejection(provider: &JwtProvider, claims: &Value, now: Option<i64>) -> Option<TokenRejection> {
    let rejected = |status, cause, fix| TokenRejection {
        status,
        cause,
        fix,
        is_foreign: false,
    };
    let issuer = claims.get("iss").and_then(Value::as_str);
    if let Some(issuer) = issuer.filter(|it| !provider.issuer.is_empty() && *it != provider.issuer) {
        let cause = format!(
            "the token's issuer is {issuer}, and the provider's `issuer` is {}",
            provider.issuer
        );
        return Some(TokenRejection {
            is_foreign: true,
            ..rejected(401, cause, "correct `issuer`, or send a token from that issuer")
        });
    }
    let time = |claim: &str| Timestamp::from_unix_seconds(claims.get(claim)?.as_i64().filter(|it| *it > 0)?);
    if let Some(expiry) = time("exp").filter(|it| now.is_some_and(|now| now - CLOCK_SKEW_SECONDS > it.unix_seconds())) {
        return Some(rejected(
            401,
            format!("the token expired at {expiry}"),
            "get a new token",
        ));
    }
    if let Some(start) = time("nbf").filter(|it| now.is_some_and(|now| now + CLOCK_SKEW_SECONDS < it.unix_seconds())) {
        return Some(rejected(
            401,
            format!("the token isn't valid before {start}"),
            "check the issuer's clock",
        ));
    }
    let audiences = strings(claims.get("aud"));
    let is_allowed = |audience: &&str| {
        provider
            .audiences
            .iter()
            .any(|it| normalize_audience(it) == normalize_audience(audience))
    };
    (!provider.audiences.is_empty() && !audiences.iter().any(is_allowed)).then(|| {
        let has = if audiences.is_empty() {
            "has no audience".to_owned()
        } else {
            format!("is for {}", list(&audiences, "and"))
        };
        let cause = format!(
            "the token {has}, and the provider's `audiences` are {}",
            list(&provider.audiences, "and")
        );
        rejected(
            403,
            cause,
            "add the token's audience to `audiences`, or request a token for one of them",
        )
    })
}

/// The providers of which one has to accept a token; `None` if a request may pass otherwise.
fn alternatives<'p>(
    required: &JwtRequirement,
    providers: &'p HashMap<String, JwtProvider>,
) -> Option<Vec<&'p JwtProvider>> {
    match required.requires_type.as_ref()? {
        RequiresType::ProviderName(name) => Some(vec![providers.get(name)?]),
        RequiresType::RequiresAny(any) => Some(
            any.requirements
                .iter()
                .map(|it| alternatives(it, providers))
                .collect::<Option<Vec<_>>>()?
                .concat(),
        ),
        _ => None,
    }
}

/// Why the request's token is rejected whatever its signature; `None` if it may pass.
fn rejected(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> Option<TokenRejection> {
    let with_token = alternatives(required, providers)?
        .into_iter()
        .filter_map(|it| Some((it, claims(it, request)?)));
    let all = with_token
        .map(|(provider, claims)| rejection(provider, &claims, now))
        .collect::<Option<Vec<_>>>()?;
    all.into_iter().min_by_key(|it| it.is_foreign)
}

/// The claims that each provider passes on to authorization, by the provider's name, provided that the signature is valid.
pub(super) fn accepted_claims(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
    now: Option<i64>,
) -> HashMap<String, Value> {
    let each = alternatives(required, providers)
        .into_iter()
        .flatten()
        .filter_map(|provider| {
            let claims = claims(provider, request).filter(|claims| rejection(provider, claims, now).is_none())?;
            Some((provider.payload_in_metadata.clone(), claims))
        });
    each.collect()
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
        let check = |claims: Value| rejection(&provider, &claims, Some(10_000)).map(|it| (it.status, it.cause));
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
