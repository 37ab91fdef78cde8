//! JWT authentication: one filter holds the providers and requirements of all routes, and each route refers to its
//! requirement by name.

use std::collections::BTreeSet;

use gateway_api::names::hash;
use gateway_api::security_policy::jwt::{ClaimToHeader, JwtExtractor, JwtHeaderExtractor};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::jwt::{Jwt, JwtProvider, RemoteJwks};

use crate::cluster::external_service::ExternalService;
use crate::http_filters::kind::{self, HttpFilterKind};
use crate::http_filters::security::client_headers;
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::{encode, pack, put_field};
use crate::message::pb::core::data_source::Specifier;
use crate::message::pb::core::{DataSource, HttpUri};
use crate::message::pb::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::per_route_config::RequirementSpecifier;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::{
    JwksAsyncFetch, JwtAuthentication, JwtClaimToHeader, JwtHeader, JwtProvider as EnvoyProvider, JwtRequirement,
    JwtRequirementOrList, PerRouteConfig, RemoteJwks as EnvoyJwks, jwt_claim_to_header, jwt_provider,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::wkt::Empty;
use crate::message::values::duration;
use crate::problem::BuildError;

pub(in crate::http_filters) const NAME: &str = "envoy.filters.http.jwt_authn";
/// The length limit of generated names, which join any number of user-supplied provider names.
const MAX_NAME_LENGTH: usize = 256;
/// The header of a token, and the text before it, if a provider has no `extractFrom`.
pub(super) const AUTHORIZATION: &str = "Authorization";
pub(super) const BEARER: &str = "Bearer ";
/// Envoy searches for a token's prefix case-sensitively, anywhere in the value. These 16 endings therefore find all 64
/// spellings of [`BEARER`], with fewer searches for each request. Shorter ones would occur in other credentials.
const BEARER_ENDINGS: [&str; 16] = [
    "arer ", "areR ", "arEr ", "arER ", "aRer ", "aReR ", "aREr ", "aRER ", "Arer ", "AreR ", "ArEr ", "ArER ",
    "ARer ", "AReR ", "AREr ", "ARER ",
];

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    ..HttpFilterKind::new(NAME, chain)
};

/// Removes the claim headers that the JWT filter may leave as the client sent them.
pub(crate) const CLIENT_HEADERS: HttpFilterKind = HttpFilterKind {
    route: |route, source, _| {
        if let Some((name, _)) = unchecked_claim_headers(source) {
            kind::enable(route, name);
        }
    },
    effect: "removes the client's values of the headers in `claimToHeaders`",
    ..HttpFilterKind::new("envoy.filters.http.jwt_authn.client_headers", |_, chained| {
        let all: BTreeSet<_> = chained
            .routes
            .iter()
            .filter_map(|route| unchecked_claim_headers(route))
            .collect();
        Ok(all
            .iter()
            .map(|(name, headers)| client_headers::removal(name, headers))
            .collect())
    })
};

/// The claim headers that only later providers have, and the name of the filter that removes them. Envoy removes a
/// provider's headers when it tries that provider, and stops at the first that accepts the token.
fn unchecked_claim_headers(source: &HttpRoute) -> Option<(String, Vec<String>)> {
    let providers = &jwt_settings(source)?.providers;
    let (first, later) = providers.split_first()?;
    let with_tokens = || {
        providers
            .iter()
            .filter_map(|it| it.extract_from.as_ref())
            .flat_map(|from| &from.headers)
    };
    let is_unchecked = |header: &String| {
        client_headers::is_removable(header)
            && header != "authorization"
            && !with_tokens().any(|it| it.name.eq_ignore_ascii_case(header))
            && !first
                .claim_to_headers
                .iter()
                .any(|it| it.header.eq_ignore_ascii_case(header))
    };
    let headers = later
        .iter()
        .flat_map(|it| &it.claim_to_headers)
        .map(|it| it.header.to_ascii_lowercase());
    let headers = Vec::from_iter(headers.filter(is_unchecked).collect::<BTreeSet<_>>());
    (!headers.is_empty()).then(|| {
        (
            format!("{}/{}", CLIENT_HEADERS.name, hash(headers.join(",").as_bytes(), 8)),
            headers,
        )
    })
}

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    // The first listener adds the filter, with the providers of all listeners' routes.
    if !source
        .listeners
        .first()
        .is_some_and(|first| std::ptr::eq(first, chained))
    {
        return Ok(Vec::new());
    }
    let mut config = JwtAuthentication::default();
    let mut last = None;
    for tokens in source
        .listeners
        .iter()
        .flat_map(|chained| &chained.routes)
        .filter_map(|route| jwt_settings(route))
    {
        // Routes under one policy are adjacent and share its settings.
        if last.is_some_and(|last| std::ptr::eq(last, tokens)) {
            continue;
        }
        last = Some(tokens);
        // Routes whose provider config can't be built are closed.
        let Ok(Requirement {
            name,
            providers,
            requirement,
        }) = requirement(tokens)
        else {
            continue;
        };
        for (provider_name, provider) in providers {
            config
                .providers
                .entry(provider_name)
                .or_insert_with(|| with_bearer_in_any_case(provider));
        }
        config.requirement_map.insert(name, requirement);
    }
    Ok((!config.providers.is_empty())
        .then(|| kind::filter(NAME, &config))
        .into_iter()
        .collect())
}

/// Whether tokens in this location follow the Bearer scheme, whose name is case-insensitive (RFC 9110, section 11.1).
pub(super) fn is_bearer(header: &str, prefix: &str) -> bool {
    let has_scheme = header.eq_ignore_ascii_case(AUTHORIZATION) || header.eq_ignore_ascii_case("proxy-authorization");
    has_scheme && prefix.eq_ignore_ascii_case(BEARER)
}

/// Makes the provider read every spelling of the Bearer scheme. This doesn't change the provider's name.
fn with_bearer_in_any_case(mut provider: EnvoyProvider) -> EnvoyProvider {
    if provider.from_headers.is_empty() && provider.from_params.is_empty() && provider.from_cookies.is_empty() {
        // Envoy's default locations, which apply only if none is listed.
        provider.from_headers.push(JwtHeader {
            name: AUTHORIZATION.to_owned(),
            value_prefix: BEARER.to_owned(),
        });
        provider.from_params.push("access_token".to_owned());
    }
    for header in std::mem::take(&mut provider.from_headers) {
        if !is_bearer(&header.name, &header.value_prefix) {
            provider.from_headers.push(header);
            continue;
        }
        for ending in BEARER_ENDINGS {
            let spelled = JwtHeader {
                name: header.name.clone(),
                value_prefix: ending.to_owned(),
            };
            if !provider.from_headers.contains(&spelled) {
                provider.from_headers.push(spelled);
            }
        }
    }
    provider
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(Ok(Requirement { name, .. })) = jwt_settings(source).map(requirement) {
        let config = PerRouteConfig {
            requirement_specifier: Some(RequirementSpecifier::RequirementName(name)),
        };
        route.typed_per_filter_config.insert(NAME.to_owned(), pack(&config));
    }
}

/// Checks that the config of the route's providers can be built.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    jwt_settings(source).map_or(Ok(()), |tokens| requirement(tokens).map(drop))
}

/// The providers' remote JWKS servers.
pub(crate) fn services(source: &Jwt) -> impl Iterator<Item = ExternalService<'_>> {
    source
        .providers
        .iter()
        .filter_map(|provider| provider.remote_jwks.as_ref())
        .map(key_server)
}

fn jwt_settings(source: &HttpRoute) -> Option<&Jwt> {
    source.security.as_ref()?.jwt.as_deref()
}

fn key_server(source: &RemoteJwks) -> ExternalService<'_> {
    ExternalService {
        destination: source.destination.as_deref(),
        url: &source.uri,
        traffic: source.traffic.as_deref(),
    }
}

/// A route's JWT requirement, with the providers it refers to.
struct Requirement {
    name: String,
    providers: Vec<(String, EnvoyProvider)>,
    requirement: JwtRequirement,
}

fn requirement(source: &Jwt) -> Result<Requirement, BuildError> {
    let Jwt {
        requirement_name,
        allow_missing,
        allow_missing_or_failed,
        providers,
    } = source;
    let mut names: Vec<&str> = providers.iter().map(|provider| provider.name.as_str()).collect();
    if names.is_empty() {
        return Err(BuildError::new("security.jwt", "no JWT provider is set"));
    }
    let providers: Vec<(String, EnvoyProvider)> = providers
        .iter()
        .map(|source| provider(source).map(|made| (name_with_hash(&source.name, &bytes_to_hash(&made)), made)))
        .collect::<Result<_, _>>()?;
    let mut any: Vec<RequiresType> = providers
        .iter()
        .map(|(name, _)| RequiresType::ProviderName(name.clone()))
        .collect();
    // Allowing invalid tokens implies allowing missing ones.
    if *allow_missing_or_failed {
        any.push(RequiresType::AllowMissingOrFailed(Empty {}));
        names.push("missing-or-failed");
    } else if *allow_missing {
        any.push(RequiresType::AllowMissing(Empty {}));
        names.push("missing");
    }
    let mut any: Vec<JwtRequirement> = any
        .into_iter()
        .map(|requires| JwtRequirement {
            requires_type: Some(requires),
        })
        .collect();
    let requirement = match any.pop() {
        Some(only) if any.is_empty() => only,
        last => {
            any.extend(last);
            let list = JwtRequirementOrList { requirements: any };
            JwtRequirement {
                requires_type: Some(RequiresType::RequiresAny(list)),
            }
        }
    };
    let name = requirement_name
        .clone()
        .unwrap_or_else(|| name_with_hash(&names.join("-or-"), &encode(&requirement)));
    Ok(Requirement {
        name,
        providers,
        requirement,
    })
}

/// Appends a hash of `content`, so that only equal configs share a name.
fn name_with_hash(readable: &str, content: &[u8]) -> String {
    let hash = hash(content, 8);
    let longest = MAX_NAME_LENGTH.saturating_sub(hash.len() + 1);
    let end = (0..=longest.min(readable.len()))
        .rev()
        .find(|end| readable.is_char_boundary(*end))
        .unwrap_or(0);
    format!("{}_{hash}", readable.get(..end).unwrap_or_default())
}

/// Encodes the provider in the field order that Envoy Gateway hashes: `oneof` fields come last.
fn bytes_to_hash(provider: &EnvoyProvider) -> Vec<u8> {
    let mut rest = provider.clone();
    let keys = rest.jwks_source_specifier.take();
    let mut bytes = encode(&rest);
    match keys {
        Some(jwt_provider::JwksSourceSpecifier::RemoteJwks(mut remote)) => {
            let mut content = Vec::new();
            if let Some(mut uri) = remote.http_uri.take() {
                let http_upstream_type = uri.http_upstream_type.take();
                let mut place = encode(&uri);
                place.extend(encode(&HttpUri {
                    http_upstream_type,
                    ..HttpUri::default()
                }));
                put_field(&mut content, 1, &place);
            }
            content.extend(encode(&remote));
            put_field(&mut bytes, 3, &content);
        }
        Some(jwt_provider::JwksSourceSpecifier::LocalJwks(local)) => put_field(&mut bytes, 4, &encode(&local)),
        None => {}
    }
    bytes
}

fn provider(source: &JwtProvider) -> Result<EnvoyProvider, BuildError> {
    let JwtProvider {
        name,
        issuer,
        audiences,
        remote_jwks,
        local_jwks,
        claim_to_headers,
        recompute_route,
        extract_from,
    } = source;
    let keys = match (local_jwks, remote_jwks) {
        (Some(keys), _) => jwt_provider::JwksSourceSpecifier::LocalJwks(DataSource {
            specifier: Some(Specifier::InlineString(keys.clone())),
            ..DataSource::default()
        }),
        (None, Some(remote)) => jwt_provider::JwksSourceSpecifier::RemoteJwks(remote_keys(remote)?),
        (None, None) => return Err(BuildError::new("security.jwt", format!("issuer {name:?} has no keys"))),
    };
    let JwtExtractor {
        headers,
        cookies,
        params,
    } = extract_from.clone().unwrap_or_default();
    Ok(EnvoyProvider {
        issuer: issuer.clone(),
        audiences: audiences.clone(),
        // Authorization reads the claims from metadata under the provider's name, with scopes as lists.
        payload_in_metadata: name.clone(),
        normalize_payload_in_metadata: Some(jwt_provider::NormalizePayload {
            space_delimited_claims: vec!["scope".to_owned(), "scp".to_owned()],
        }),
        claim_to_headers: claim_to_headers
            .iter()
            .map(
                |ClaimToHeader {
                     header,
                     claim,
                     claim_path,
                 }| JwtClaimToHeader {
                    header_name: header.clone(),
                    claim_name: claim.clone().unwrap_or_default(),
                    claim_path: claim_path
                        .iter()
                        .cloned()
                        .map(|key| jwt_claim_to_header::PathSegment { key })
                        .collect(),
                },
            )
            .collect(),
        forward: true,
        clear_route_cache: recompute_route.unwrap_or_default(),
        from_headers: headers
            .into_iter()
            .map(|JwtHeaderExtractor { name, value_prefix }| JwtHeader {
                name,
                value_prefix: value_prefix.unwrap_or_default(),
            })
            .collect(),
        from_cookies: cookies,
        from_params: params,
        jwks_source_specifier: Some(keys),
        ..EnvoyProvider::default()
    })
}

fn remote_keys(source: &RemoteJwks) -> Result<EnvoyJwks, BuildError> {
    let server = key_server(source);
    Ok(EnvoyJwks {
        http_uri: Some(server.http_uri()?),
        // Envoy rejects a cache duration of zero.
        cache_duration: source.cache_duration.filter(|time| !time.is_zero()).map(duration),
        async_fetch: Some(JwksAsyncFetch {
            failed_refetch_duration: source.failed_refetch_duration.map(duration),
            ..JwksAsyncFetch::default()
        }),
        retry_policy: server.retry_policy()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> Jwt {
        let provider = JwtProvider {
            name: name.into(),
            local_jwks: Some("{}".into()),
            ..JwtProvider::default()
        };
        Jwt {
            providers: vec![provider],
            ..Jwt::default()
        }
    }

    #[test]
    fn jwt_requirement_name_depends_on_content_and_has_a_length_limit() {
        let name = |jwt: &Jwt| requirement(jwt).map(|made| made.name).unwrap_or_default();
        assert_eq!(name(&named("a")), name(&named("a")));
        assert_ne!(
            name(&named("a")),
            name(&Jwt {
                allow_missing: true,
                ..named("a")
            })
        );
        assert_eq!(name(&named(&"ä".repeat(300))).len(), 255);
    }

    #[test]
    fn jwt_without_a_provider_or_jwks_is_rejected() {
        let jwt = Jwt {
            providers: vec![JwtProvider::default()],
            ..Jwt::default()
        };
        assert!(requirement(&jwt).is_err() && requirement(&Jwt::default()).is_err());
    }
}
