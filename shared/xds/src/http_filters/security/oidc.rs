//! OpenID Connect login. The listener's filter does nothing by itself; the provider is configured per route.

use gateway_api::security_policy::oidc::{
    OidcCookieConfig, OidcCookieNames, OidcDenyRedirectHeader, OidcPostLogoutRedirect,
};
use gateway_api::string_match::StringMatchType;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::SecurityFeatures;
use gateway_ir::security::jwt::Jwt;
use gateway_ir::security::oidc::{Oidc, OidcProvider};
use gateway_ir::values::RegularExpression;

use crate::cluster::external_service::ExternalService;
use crate::http_filters::kind::{self, HttpFilterKind};
use crate::http_filters::security::jwt;
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::newer_fields::pack_with_token_cookie_chunking;
use crate::message::pb::extensions::filters::http::oauth2::v3::cookie_config::SameSite;
use crate::message::pb::extensions::filters::http::oauth2::v3::o_auth2_config::AuthType;
use crate::message::pb::extensions::filters::http::oauth2::v3::{
    CookieConfig, CookieConfigs, OAuth2, OAuth2Config, OAuth2Credentials, OAuth2PerRoute, OAuth2TokenForwarding,
    PostLogoutRedirectUri, o_auth2_credentials, post_logout_redirect_uri,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::matcher::{PathMatcher, StringMatcher, path_matcher};
use crate::message::pb::route::header_matcher::HeaderMatchSpecifier;
use crate::message::pb::route::{HeaderMatcher, Route};
use crate::message::string_match::{exact, regex};
use crate::message::values::{boolean, duration};
use crate::problem::BuildError;
use crate::tls::sds::secret_reference;
use crate::tls::secrets::{oidc_client_secret_name, oidc_hmac_secret_name};

const NAME: &str = "envoy.filters.http.oauth2";

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    effect: "redirects unauthenticated clients to the identity provider",
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let wanted = chained.routes.iter().any(|route| oidc_settings(route).is_some());
    Ok(wanted
        .then(|| kind::filter(NAME, &OAuth2::default()))
        .into_iter()
        .collect())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some((oidc, security)) = oidc_settings(source)
        && let Ok(config) = options(oidc, security)
    {
        let config = OAuth2PerRoute { config: Some(config) };
        let packed = if oidc.token_cookie_chunking {
            pack_with_token_cookie_chunking(&config)
        } else {
            pack(&config)
        };
        route.typed_per_filter_config.insert(NAME.to_owned(), packed);
    }
}

/// Checks that the route's OIDC config can be built.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    oidc_settings(source).map_or(Ok(()), |(oidc, security)| options(oidc, security).map(drop))
}

/// The server of the token endpoint.
pub(crate) fn service(source: &Oidc) -> ExternalService<'_> {
    let OidcProvider {
        destination,
        traffic,
        authorization_endpoint: _,
        token_endpoint,
        end_session_endpoint: _,
    } = &source.provider;
    ExternalService {
        destination: destination.as_deref(),
        url: token_endpoint,
        traffic: traffic.as_deref(),
    }
}

fn oidc_settings(source: &HttpRoute) -> Option<(&Oidc, &SecurityFeatures)> {
    let security = source.security.as_deref()?;
    Some((security.oidc.as_deref()?, security))
}

fn options(source: &Oidc, security: &SecurityFeatures) -> Result<OAuth2Config, BuildError> {
    let Oidc {
        name,
        provider,
        client_id,
        client_secret: _,
        hmac_secret: _,
        scopes,
        resources,
        redirect_url,
        redirect_path,
        logout_path,
        post_logout_redirect,
        forward_access_token,
        forward_id_token_header,
        default_token_ttl,
        refresh_token,
        default_refresh_token_ttl,
        csrf_token_ttl,
        code_verifier_ttl,
        cookie_suffix,
        cookie_name_overrides,
        cookie_domain,
        cookie_config,
        token_cookie_chunking: _,
        pass_through_auth_header,
        disable_token_encryption,
        deny_redirect,
    } = source;
    let server = service(source);
    // Envoy drops the Authorization header by default. If a token replaces it, the client's value must not be
    // preserved.
    let replaced = forward_id_token_header
        .as_ref()
        .is_some_and(|name| name.eq_ignore_ascii_case("authorization"));
    let names = cookie_names(cookie_suffix, cookie_name_overrides.as_ref());
    let cookie_configs = cookie_configs(cookie_config.as_ref(), redirect_path, &names);
    Ok(OAuth2Config {
        stat_prefix: name.clone(),
        token_endpoint: Some(server.http_uri()?),
        retry_policy: server.retry_policy()?,
        authorization_endpoint: provider.authorization_endpoint.clone(),
        end_session_endpoint: provider.end_session_endpoint.clone().unwrap_or_default(),
        post_logout_redirect_uri: post_logout_redirect.as_ref().map(after_logout),
        credentials: Some(OAuth2Credentials {
            client_id: client_id.clone(),
            token_secret: Some(secret_reference(&oidc_client_secret_name(source), None)),
            token_formation: Some(o_auth2_credentials::TokenFormation::HmacSecret(secret_reference(
                &oidc_hmac_secret_name(source),
                None,
            ))),
            cookie_names: Some(names),
            cookie_domain: cookie_domain.clone().unwrap_or_default(),
        }),
        redirect_uri: redirect_url.clone(),
        redirect_path_matcher: Some(path(redirect_path)),
        signout_path: Some(path(logout_path)),
        forward_bearer_token: *forward_access_token,
        forward_id_token: forward_id_token_header
            .as_ref()
            .map(|header| OAuth2TokenForwarding { header: header.clone() }),
        preserve_authorization_header: !forward_access_token && !replaced,
        pass_through_matcher: security
            .jwt
            .as_ref()
            .filter(|_| *pass_through_auth_header)
            .map(|jwt| token_header_matchers(jwt))
            .unwrap_or_default(),
        auth_scopes: scopes.clone(),
        resources: resources.clone(),
        // Every provider supports this method.
        auth_type: AuthType::BasicAuth.into(),
        use_refresh_token: Some(boolean(*refresh_token)),
        default_expires_in: default_token_ttl.map(duration),
        default_refresh_token_expires_in: default_refresh_token_ttl.map(duration),
        csrf_token_expires_in: csrf_token_ttl.map(duration),
        code_verifier_token_expires_in: code_verifier_ttl.map(duration),
        deny_redirect_matcher: deny_redirect
            .iter()
            .flat_map(|deny| &deny.headers)
            .map(header)
            .collect::<Result<_, _>>()?,
        cookie_configs: Some(cookie_configs),
        disable_token_encryption: *disable_token_encryption,
        ..OAuth2Config::default()
    })
}

fn cookie_names(suffix: &str, overrides: Option<&OidcCookieNames>) -> o_auth2_credentials::CookieNames {
    let [
        bearer_token,
        id_token,
        refresh_token,
        oauth_expires,
        oauth_hmac,
        oauth_nonce,
        code_verifier,
    ] = overrides
        .cloned()
        .unwrap_or_default()
        .resolved(suffix)
        .map(|(_, name)| name);
    o_auth2_credentials::CookieNames {
        bearer_token,
        oauth_hmac,
        oauth_expires,
        id_token,
        refresh_token,
        oauth_nonce,
        code_verifier,
    }
}

fn after_logout(OidcPostLogoutRedirect { uri, disabled: _ }: &OidcPostLogoutRedirect) -> PostLogoutRedirectUri {
    use post_logout_redirect_uri::Config;
    PostLogoutRedirectUri {
        config: Some(uri.clone().map_or(Config::Disabled(true), Config::Uri)),
    }
}

/// Only the callback reads the cookies of a login in progress. With another path, those of unfinished logins would pile
/// up in every request.
fn cookie_configs(
    source: Option<&OidcCookieConfig>,
    callback: &str,
    names: &o_auth2_credentials::CookieNames,
) -> CookieConfigs {
    let same_site = source
        .and_then(|source| source.same_site.as_deref())
        .map(|same_site| match same_site {
            "Strict" => SameSite::Strict,
            "Lax" => SameSite::Lax,
            "None" => SameSite::None,
            _ => SameSite::Disabled,
        });
    let config = same_site.map(|same_site| CookieConfig {
        same_site: same_site.into(),
        ..CookieConfig::default()
    });
    let is_plain = callback
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte));
    let of_login = |name: &str| {
        // Browsers accept a `__Host-` cookie only with the path `/`, which is Envoy's default.
        let path = if is_plain && !name.starts_with("__Host-") {
            callback.to_owned()
        } else {
            String::new()
        };
        Some(CookieConfig {
            path,
            ..config.clone().unwrap_or_default()
        })
    };
    CookieConfigs {
        bearer_token_cookie_config: config.clone(),
        oauth_hmac_cookie_config: config.clone(),
        oauth_expires_cookie_config: config.clone(),
        id_token_cookie_config: config.clone(),
        refresh_token_cookie_config: config.clone(),
        oauth_nonce_cookie_config: of_login(&names.oauth_nonce),
        code_verifier_cookie_config: of_login(&names.code_verifier),
    }
}

fn path(value: &str) -> PathMatcher {
    PathMatcher {
        rule: Some(path_matcher::Rule::Path(exact(value))),
    }
}

fn header(source: &OidcDenyRedirectHeader) -> Result<HeaderMatcher, BuildError> {
    let OidcDenyRedirectHeader { name, string_match } = source;
    let value = string_match.value.clone();
    let pattern = match string_match.r#type {
        Some(StringMatchType::Prefix) => MatchPattern::Prefix(value),
        Some(StringMatchType::Suffix) => MatchPattern::Suffix(value),
        Some(StringMatchType::RegularExpression) => {
            let pattern = RegularExpression::new(value)
                .map_err(|fault| BuildError::new("security.oidc", format!("denyRedirect, header {name}: {fault}")))?;
            MatchPattern::SafeRegex(regex(&pattern))
        }
        Some(StringMatchType::Exact) | None => MatchPattern::Exact(value),
    };
    Ok(matches(
        name,
        Some(StringMatcher {
            match_pattern: Some(pattern),
            ignore_case: false,
        }),
    ))
}

/// Matches requests with a token in a header that the JWT filter reads. These skip the login, so a request must not
/// match unless that filter finds its token.
fn token_header_matchers(source: &Jwt) -> Vec<HeaderMatcher> {
    let mut headers = Vec::new();
    for provider in &source.providers {
        let Some(places) = &provider.extract_from else {
            headers.push(token_header(jwt::AUTHORIZATION, Some(jwt::BEARER)));
            continue;
        };
        for header in &places.headers {
            headers.push(token_header(&header.name, header.value_prefix.as_deref()));
        }
    }
    headers
}

fn token_header(name: &str, prefix: Option<&str>) -> HeaderMatcher {
    let matcher = prefix.map(|prefix| StringMatcher {
        match_pattern: Some(MatchPattern::Prefix(prefix.to_owned())),
        ignore_case: jwt::is_bearer(name, prefix),
    });
    matches(name, matcher)
}

fn matches(name: &str, matcher: Option<StringMatcher>) -> HeaderMatcher {
    HeaderMatcher {
        name: name.to_owned(),
        header_match_specifier: matcher.map(HeaderMatchSpecifier::StringMatch),
        ..HeaderMatcher::default()
    }
}
