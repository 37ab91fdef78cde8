//! Whether a request carries credentials where a filter looks for them. Only the proxy can validate them, but without
//! any the result is certain.

use std::collections::HashMap;

use envoy_types::pb::envoy::extensions::filters::http::api_key_auth::v3::KeySource;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{JwtProvider, JwtRequirement};

use crate::request::Request;

/// Whether the request has Basic credentials.
pub(super) fn has_basic_credentials(request: &Request) -> bool {
    request
        .values("authorization")
        .first()
        .is_some_and(|value| value.starts_with("Basic "))
}

/// Whether the request has a key in one of `places`.
pub(super) fn has_key(places: &[KeySource], request: &Request) -> bool {
    places.iter().any(|KeySource { header, query, cookie }| {
        has_header(request, header) || request.query(query).is_some() || request.cookie(cookie).is_some()
    })
}

/// Whether the request meets a JWT requirement; `None` if it has a token, whose signature only the proxy can verify.
pub(super) fn meets_jwt_requirement(
    required: &JwtRequirement,
    providers: &HashMap<String, JwtProvider>,
    request: &Request,
) -> Option<bool> {
    let Some(requires_type) = &required.requires_type else {
        return Some(true);
    };
    let meets = |requirement: &JwtRequirement| meets_jwt_requirement(requirement, providers, request);
    match requires_type {
        RequiresType::ProviderName(name) => satisfies_provider(providers.get(name)?, request),
        RequiresType::ProviderAndAudiences(both) => satisfies_provider(providers.get(&both.provider_name)?, request),
        RequiresType::RequiresAny(any) => combine(any.requirements.iter().map(meets), true),
        RequiresType::RequiresAll(all) => combine(all.requirements.iter().map(meets), false),
        RequiresType::AllowMissing(_) if providers.values().any(|provider| may_have_token(provider, request)) => None,
        RequiresType::AllowMissing(_)
        | RequiresType::AllowMissingOrFailed(_)
        | RequiresType::ExtractOnlyWithoutValidation(_) => Some(true),
    }
}

/// A request without a token can't satisfy `provider`. With a token, the result is unknown.
fn satisfies_provider(provider: &JwtProvider, request: &Request) -> Option<bool> {
    if may_have_token(provider, request) {
        None
    } else {
        Some(false)
    }
}

/// Combines results that may be unknown. One that equals `decisive` decides: `true` for "any", `false` for "all".
fn combine(results: impl Iterator<Item = Option<bool>>, decisive: bool) -> Option<bool> {
    let mut combined = Some(!decisive);
    for result in results {
        match result {
            Some(result) if result == decisive => return Some(decisive),
            Some(_) => {}
            None => combined = None,
        }
    }
    combined
}

/// Whether the request has a value in a location that `provider` reads tokens from.
fn may_have_token(provider: &JwtProvider, request: &Request) -> bool {
    let JwtProvider {
        from_headers,
        from_params,
        from_cookies,
        ..
    } = provider;
    if from_headers.is_empty() && from_params.is_empty() && from_cookies.is_empty() {
        return has_header(request, "authorization") || request.query("access_token").is_some();
    }
    from_headers.iter().any(|header| has_header(request, &header.name))
        || from_params.iter().any(|name| request.query(name).is_some())
        || from_cookies.iter().any(|name| request.cookie(name).is_some())
}

fn has_header(request: &Request, name: &str) -> bool {
    !name.is_empty() && request.header(name).is_some()
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::JwtRequirementOrList;

    use super::*;

    fn request(url: &str, headers: &[&str]) -> Request {
        let headers: Vec<String> = headers.iter().map(|&header| header.to_owned()).collect();
        Request::parse("GET", url, &headers, None).unwrap()
    }

    #[test]
    fn api_key_is_found_only_in_the_configured_header_query_or_cookie() {
        let place = |header: &str, query: &str, cookie: &str| KeySource {
            header: header.into(),
            query: query.into(),
            cookie: cookie.into(),
        };
        let places = [place("X-Key", "", ""), place("", "key", ""), place("", "", "key")];
        assert!(has_key(&places, &request("a/", &["x-key: 1"])));
        assert!(has_key(&places, &request("a/?b=2&key=1", &[])));
        assert!(has_key(&places, &request("a/", &["cookie: b=2; key=1"])));
        assert!(!has_key(&places, &request("a/?keys=1", &["key: 1"])));
    }

    #[test]
    fn jwt_requirement_is_decided_without_a_token_and_unknown_with_one() {
        let providers = [("a".to_owned(), JwtProvider::default())].into();
        let provider = JwtRequirement {
            requires_type: Some(RequiresType::ProviderName("a".into())),
        };
        let missing = JwtRequirement {
            requires_type: Some(RequiresType::AllowMissing(Default::default())),
        };
        let any = JwtRequirementOrList {
            requirements: vec![provider.clone(), missing],
        };
        let either = JwtRequirement {
            requires_type: Some(RequiresType::RequiresAny(any)),
        };
        let with = request("a/", &["authorization: Bearer x"]);
        let without = request("a/", &[]);
        let judged =
            |required: &JwtRequirement, request: &Request| meets_jwt_requirement(required, &providers, request);
        assert_eq!(
            (judged(&provider, &with), judged(&provider, &without)),
            (None, Some(false))
        );
        assert_eq!(judged(&either, &without), Some(true));
    }
}
