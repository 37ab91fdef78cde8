//! Whether a request carries credentials where a filter looks for them. Only the proxy can validate them, but without
//! any the result is certain.

use std::collections::HashMap;

use envoy_types::pb::envoy::extensions::filters::http::api_key_auth::v3::KeySource;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{JwtProvider, JwtRequirement};

use crate::trace::request::Request;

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
    let of_provider = |name: &str| match providers.get(name) {
        Some(provider) if !may_have_token(provider, request) => Some(false),
        _ => None,
    };
    match required.requires_type.as_ref() {
        Some(RequiresType::ProviderName(name)) => of_provider(name),
        Some(RequiresType::ProviderAndAudiences(both)) => of_provider(&both.provider_name),
        Some(RequiresType::RequiresAny(any)) => {
            let each = || {
                any.requirements
                    .iter()
                    .map(|it| meets_jwt_requirement(it, providers, request))
            };
            if each().any(|it| it == Some(true)) {
                Some(true)
            } else {
                each().collect::<Option<Vec<_>>>().map(|_| false)
            }
        }
        Some(RequiresType::RequiresAll(all)) => {
            let each = || {
                all.requirements
                    .iter()
                    .map(|it| meets_jwt_requirement(it, providers, request))
            };
            if each().any(|it| it == Some(false)) {
                Some(false)
            } else {
                each().collect::<Option<Vec<_>>>().map(|_| true)
            }
        }
        Some(RequiresType::AllowMissing(_)) if providers.values().any(|it| may_have_token(it, request)) => None,
        Some(
            RequiresType::AllowMissing(_)
            | RequiresType::AllowMissingOrFailed(_)
            | RequiresType::ExtractOnlyWithoutValidation(_),
        )
        | None => Some(true),
    }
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
    from_headers.iter().any(|it| has_header(request, &it.name))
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
