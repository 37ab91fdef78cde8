//! OpenID Connect authentication.

use gateway_api::config::SecretKey;
use gateway_api::diagnostic::{Diagnostic, Remedy};
use gateway_api::duration::Duration;
use gateway_api::envoy_proxy::envoy_version::EnvoyFeature;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::names::OIDC_HMAC_SECRET;
use gateway_api::raw_object::RawObject;
use gateway_api::security_policy::SecurityPolicySpec;
use gateway_api::security_policy::jwt::Jwt;
use gateway_api::security_policy::oidc::{
    Oidc as Spec, OidcCookieNames, OidcPostLogoutRedirect, OidcProvider as ProviderSpec,
};
use gateway_ir::destination::RouteDestination;
use gateway_ir::security::oidc::{Oidc, OidcProvider};
use gateway_ir::serialization::bytes::PrivateBytes;
use gateway_ir::values::SubstitutionFormat;
use gateway_resources::externals::OidcEndpoints;
use gateway_resources::fetch_requests::Issuer;
use ring::hmac;

use super::{PolicyInput, check_header, check_written_header, external_service, invalid, name};
use crate::policies::cluster_settings;

/// The key of the Secret with the client's secret.
const CLIENT_SECRET: &str = "client-secret";
/// The key of the Secret with the client's id.
const CLIENT_ID: &str = "client-id";
/// The key of the Secret whose content signs cookies.
const HMAC_KEY: &str = "hmac-secret";

/// The default redirect URL.
const REDIRECT_URL: &str = "%REQ(x-forwarded-proto)%://%REQ(:authority)%/oauth2/callback";
const LOGOUT_PATH: &str = "/logout";

/// Translates the OIDC settings.
pub(super) fn oidc(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<Oidc, Diagnostic> {
    let Spec {
        provider,
        client_id,
        client_id_ref,
        client_secret,
        cookie_names,
        cookie_config,
        cookie_domain,
        scopes,
        resources,
        redirect_url,
        deny_redirect,
        logout_path,
        post_logout_redirect,
        forward_access_token,
        forward_id_token,
        default_token_ttl,
        refresh_token,
        default_refresh_token_ttl,
        csrf_token_ttl,
        code_verifier_ttl,
        disable_token_encryption,
        pass_through_auth_header,
    } = spec;
    let owner = input.source.owner("oidc");

    // The provider, and the client's credentials for it.
    let provider = self::provider(input, provider).map_err(|fault| fault.within("provider"))?;
    let client_id = resolve_client_id(input, client_id.as_deref(), client_id_ref.as_ref())?;
    let client_secret = input
        .secret(owner, client_secret, CLIENT_SECRET)
        .map_err(|fault| fault.within("clientSecret"))?;

    // Login and logout.
    let redirect_url = redirect_url.as_deref().unwrap_or(REDIRECT_URL);
    let redirect_path = redirect_path(redirect_url).map_err(|error| invalid(error).within("redirectURL"))?;
    SubstitutionFormat::new(redirect_url).map_err(|error| invalid(error).within("redirectURL"))?;
    if let Some(forwarding) = forward_id_token {
        check_written_header(&forwarding.header).map_err(|fault| fault.within("header").within("forwardIDToken"))?;
    }
    let post_logout_redirect = match post_logout_redirect {
        Some(spec) => logout_redirect(input, spec).map_err(|fault| fault.within("postLogoutRedirect"))?,
        None => None,
    };
    if code_verifier_ttl.is_some_and(|time| time < Duration::from_secs(1)) {
        return Err(invalid("must be at least 1s, or no login can complete").within("codeVerifierTTL"));
    }

    // Cookies.
    let cookie_suffix = policy_cookie_suffix(owner);
    if let Some(names) = cookie_names {
        check_cookie_names(names, &cookie_suffix).map_err(|fault| fault.within("cookieNames"))?;
    }
    let shared_key = shared_hmac_key(input, &client_secret)?;
    let hmac_secret = login_hmac_key(&shared_key, owner, &provider, &client_id);

    Ok(Oidc {
        name: name(owner),
        provider,
        client_id,
        client_secret: PrivateBytes::from(client_secret),
        hmac_secret: PrivateBytes::from(hmac_secret),
        scopes: with_openid_scope(scopes),
        resources: resources.clone(),
        redirect_url: redirect_url.to_owned(),
        redirect_path,
        logout_path: self::logout_path(logout_path.as_deref().unwrap_or(LOGOUT_PATH)).to_owned(),
        post_logout_redirect,
        forward_access_token: forward_access_token.unwrap_or_default(),
        forward_id_token_header: forward_id_token.as_ref().map(|forwarding| forwarding.header.clone()),
        default_token_ttl: *default_token_ttl,
        refresh_token: refresh_token.unwrap_or(true),
        default_refresh_token_ttl: *default_refresh_token_ttl,
        csrf_token_ttl: *csrf_token_ttl,
        code_verifier_ttl: *code_verifier_ttl,
        cookie_suffix,
        cookie_name_overrides: cookie_names.clone(),
        cookie_domain: cookie_domain.clone(),
        cookie_config: cookie_config.clone(),
        token_cookie_chunking: chunks_cookies(input),
        pass_through_auth_header: pass_through_auth_header.unwrap_or_default(),
        disable_token_encryption: disable_token_encryption.unwrap_or_default(),
        deny_redirect: deny_redirect.clone(),
    })
}

/// `clientID`, or else the value that `clientIDRef` refers to.
fn resolve_client_id(
    input: &PolicyInput<'_, '_, '_>,
    client_id: Option<&str>,
    reference: Option<&SecretObjectReference>,
) -> Result<String, Diagnostic> {
    if let Some(client_id) = client_id {
        return Ok(client_id.to_owned());
    }
    let Some(reference) = reference else {
        return Err(invalid("set clientID or clientIDRef"));
    };
    let owner = input.source.owner("oidc/clientIDRef");
    let client_id = input
        .secret(owner, reference, CLIENT_ID)
        .map_err(|fault| fault.within("clientIDRef"))?;
    Ok(String::from_utf8_lossy(&client_id).into_owned())
}

/// `scopes`, and `openid` if they lack it.
fn with_openid_scope(scopes: &[String]) -> Vec<String> {
    let mut scopes = scopes.to_vec();
    if !scopes.iter().any(|scope| scope == "openid") {
        scopes.push("openid".to_owned());
    }
    scopes
}

/// The key from which all keys that sign cookies are derived: the control plane's Secret, or else the configured one.
fn shared_hmac_key(input: &PolicyInput<'_, '_, '_>, client_secret: &[u8]) -> Result<Vec<u8>, Diagnostic> {
    let missing_secret = match input.control_plane_secret(OIDC_HMAC_SECRET, HMAC_KEY) {
        Ok(key) => return Ok(key),
        Err(fault) => fault,
    };
    let config = input.view.config();
    if let Some(SecretKey(key)) = &config.oidc_hmac_key {
        return Ok(key.to_vec());
    }
    // Offline, the key that the control plane will have is unknown. Any stand-in must be secret too.
    if config.input_lacks_control_plane {
        return Ok(client_secret.to_vec());
    }
    Err(missing_secret)
}

/// The key that signs the cookies of one namespace, provider and client. Envoy's session signature covers the domain
/// but not the provider, so with a shared key any login would be valid for every policy.
fn login_hmac_key(shared_key: &[u8], owner: &RawObject, provider: &OidcProvider, client_id: &str) -> Vec<u8> {
    let login = format!("{} {} {client_id}", owner.id.key.namespace, provider.token_endpoint);
    let key = hmac::Key::new(hmac::HMAC_SHA256, shared_key);
    hmac::sign(&key, login.as_bytes()).as_ref().to_vec()
}

/// The cookie suffix from a policy's uid. An object from a file has none, so its namespace and name are used.
fn policy_cookie_suffix(policy: &RawObject) -> String {
    match policy.metadata.uid.as_deref() {
        None | Some("") => cookie_suffix(&policy.id.key.to_string()),
        Some(uid) => cookie_suffix(uid),
    }
}

/// Whether large tokens are split across cookies. Every proxy of the fleet must be able to join them again.
fn chunks_cookies(input: &PolicyInput<'_, '_, '_>) -> bool {
    let conventions = input.conventions();
    let is_wanted = input
        .view
        .config()
        .oidc_token_cookie_chunking
        .unwrap_or(conventions.token_cookie_chunking);
    is_wanted && conventions.envoy.has(EnvoyFeature::CookieChunking)
}

/// Checks that the names are valid and differ. `accessToken` and `idToken` accept any text, and may be equal.
fn check_cookie_names(names: &OidcCookieNames, suffix: &str) -> Result<(), Diagnostic> {
    // A cookie name has the syntax of a header name.
    let check = |name: &str| check_header(name).map_err(|_| invalid(format!("{name:?} is not valid in a cookie name")));
    if let Some(suffix) = &names.suffix {
        check(suffix).map_err(|fault| fault.within("suffix"))?;
    }

    // The first two are `accessToken` and `idToken`.
    let resolved = names.resolved(suffix);
    for (index, (field, name)) in resolved.iter().enumerate().skip(2) {
        check(name).map_err(|fault| fault.within(*field))?;
        if let Some((other, _)) = resolved.iter().take(index).find(|(_, other)| other == name) {
            return Err(invalid(format!(
                "{other} and {field} both have the name {name:?}; give each its own name"
            )));
        }
    }
    Ok(())
}

/// The redirect after a logout with one field set; `None` for the default.
fn logout_redirect(
    input: &PolicyInput<'_, '_, '_>,
    spec: &OidcPostLogoutRedirect,
) -> Result<Option<OidcPostLogoutRedirect>, Diagnostic> {
    let OidcPostLogoutRedirect { uri, disabled } = spec;
    // A merged policy can have both fields. Its own takes precedence over its parent's.
    let own_spec = &input.source.policy.spec;
    let sets_disabled = own_spec.pointer("/oidc/postLogoutRedirect/disabled").is_some();
    let sets_uri = own_spec.pointer("/oidc/postLogoutRedirect/uri").is_some();
    if *disabled == Some(true) && (sets_disabled || !sets_uri) {
        return Ok(Some(OidcPostLogoutRedirect {
            uri: None,
            disabled: Some(true),
        }));
    }
    let Some(uri) = uri else { return Ok(None) };
    check_logout_uri(uri).map_err(|error| invalid(format!("{uri:?} {error}")).within("uri"))?;
    Ok(Some(OidcPostLogoutRedirect {
        uri: Some(uri.clone()),
        disabled: None,
    }))
}

/// The URI is sent to the browser, so its command operators may read only the request's headers.
fn check_logout_uri(uri: &str) -> Result<(), String> {
    let prefixes = ["http://", "https://", "%REQ("];
    if !prefixes.iter().any(|prefix| uri.starts_with(prefix)) {
        return Err("must start with http://, https:// or %REQ(header)%".to_owned());
    }
    SubstitutionFormat::new(uri)?;

    // Every second part is between two percent signs. An empty one is an escaped percent sign.
    for operator in uri.split('%').skip(1).step_by(2) {
        let reads_header = operator.starts_with("REQ(") && operator.ends_with(')');
        if !operator.is_empty() && !reads_header {
            return Err("may contain only the command operator %REQ(header)%; write %% for a percent sign".to_owned());
        }
    }
    Ok(())
}

fn provider(input: &PolicyInput<'_, '_, '_>, spec: &ProviderSpec) -> Result<OidcProvider, Diagnostic> {
    let ProviderSpec {
        backend_ref: _,
        backend_refs,
        backend_settings,
        issuer,
        // Read by `endpoints`.
        authorization_endpoint: _,
        token_endpoint,
        end_session_endpoint: _,
    } = spec;
    external_service::check_issuer(issuer).map_err(|error| invalid(error).within("issuer"))?;

    // Proxies connect to the token endpoint. Unless it is configured, the issuer's URL stands for it.
    let (server_url, server_field) = match token_endpoint {
        Some(url) => (url, "tokenEndpoint"),
        None => (issuer, "issuer"),
    };
    let app_protocol = external_service::protocol(server_url).map_err(|error| invalid(error).within(server_field))?;
    let owner = input.source.owner("oidc/provider/backendRefs");
    let destination = input.service(owner, app_protocol, backend_refs, "oidc/0")?;

    let OidcEndpoints {
        authorization_endpoint,
        token_endpoint,
        end_session_endpoint,
    } = endpoints(input, spec, destination.as_ref())?;
    // An invalid URL makes Envoy reject the whole shared listener.
    external_service::protocol(&authorization_endpoint)
        .map_err(|error| invalid(error).within("authorizationEndpoint"))?;
    external_service::protocol(&token_endpoint).map_err(|error| invalid(error).within("tokenEndpoint"))?;
    if destination.is_none() {
        external_service::check_destination(&token_endpoint, input.view.config())
            .map_err(|error| invalid(error).within(server_field))?;
    }

    cluster_settings::check_service_health_check(backend_settings.as_ref(), destination.as_ref())?;
    Ok(OidcProvider {
        destination: destination.map(Into::into),
        traffic: cluster_settings::backend_settings_features(backend_settings.as_ref())?,
        authorization_endpoint,
        token_endpoint,
        end_session_endpoint,
    })
}

/// A provider's endpoints. Configured ones take precedence over discovered ones; discovery runs only if a required one
/// is missing.
fn endpoints(
    input: &PolicyInput<'_, '_, '_>,
    spec: &ProviderSpec,
    service: Option<&RouteDestination>,
) -> Result<OidcEndpoints, Diagnostic> {
    let configured = |url: &Option<String>| url.clone().filter(|url| !url.is_empty());
    let end_session_endpoint = configured(&spec.end_session_endpoint);
    match (
        configured(&spec.authorization_endpoint),
        configured(&spec.token_endpoint),
    ) {
        (Some(authorization_endpoint), Some(token_endpoint)) => Ok(OidcEndpoints {
            authorization_endpoint,
            token_endpoint,
            end_session_endpoint,
        }),
        (authorization, token) => {
            let discovered = discover(input, &spec.issuer, service).map_err(|fault| fault.within("issuer"))?;
            Ok(OidcEndpoints {
                authorization_endpoint: authorization.unwrap_or_else(|| discovered.authorization_endpoint.clone()),
                token_endpoint: token.unwrap_or_else(|| discovered.token_endpoint.clone()),
                end_session_endpoint: end_session_endpoint.or_else(|| discovered.end_session_endpoint.clone()),
            })
        }
    }
}

/// The issuer's endpoints from OIDC discovery. If `service` has CA certificates, they are used for the issuer too.
fn discover<'v>(
    input: &PolicyInput<'_, 'v, '_>,
    issuer: &str,
    service: Option<&RouteDestination>,
) -> Result<&'v OidcEndpoints, Diagnostic> {
    let ca_pem = service.and_then(ca_certificates).unwrap_or_default();
    let request = Issuer {
        url: issuer.into(),
        authorities: String::from_utf8_lossy(ca_pem).into(),
    };
    match input.view.issuer(request) {
        Some(Ok(endpoints)) => Ok(endpoints),
        Some(Err(error)) => Err(invalid(format!("{issuer}: OIDC discovery failed: {error}"))),
        None => Err(invalid(format!(
            "OIDC discovery for {issuer} has not completed yet; set authorizationEndpoint and tokenEndpoint to skip it"
        ))
        .with_remedy(Remedy::Ask)),
    }
}

/// The CA certificates of the first backend of `service` that uses TLS.
fn ca_certificates(service: &RouteDestination) -> Option<&[u8]> {
    let upstream = service.settings.iter().find_map(|setting| setting.tls.as_ref())?;
    Some(upstream.tls.ca_certificate.as_ref()?.certificate.as_slice())
}

/// The path of a redirect URL as a browser requests it. Envoy matches it without the query and the fragment. `/` is
/// rejected: it can't be distinguished from the application's pages.
fn redirect_path(url: &str) -> Result<String, String> {
    let error = || format!("{url:?} must be a URL with a path, such as https://example.com/oauth2/callback");
    let (scheme, rest) = without_query(url).split_once("://").ok_or_else(error)?;
    let start = rest.find('/').filter(|start| *start > 0).ok_or_else(error)?;
    let path = rest.get(start..).filter(|path| *path != "/").ok_or_else(error)?;
    if !matches!(scheme, "http" | "https" | "%REQ(x-forwarded-proto)%") {
        return Err(error());
    }
    Ok(path.replace("%%", "%"))
}

/// A format string up to its query or fragment. A `?` in a command operator, as in `%REQ(a?b)%`, starts no query.
fn without_query(url: &str) -> &str {
    let mut is_in_operator = false;
    for (index, character) in url.char_indices() {
        match character {
            '%' => is_in_operator = !is_in_operator,
            '?' | '#' if !is_in_operator => return url.get(..index).unwrap_or(url),
            _ => {}
        }
    }
    url
}

/// `logoutPath` without its query and fragment, with which Envoy would never match it. A value such as `/?logout` is
/// kept, because every visit to the home page would end the session.
fn logout_path(written: &str) -> &str {
    match written.split_once(['?', '#']) {
        Some(("" | "/", _)) | None => written,
        Some((path, _)) => path,
    }
}

/// A suffix that keeps the cookies of different policies apart (FNV-1a, as in Envoy Gateway).
fn cookie_suffix(uid: &str) -> String {
    let hash = uid.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    format!("{hash:x}")
}

/// Validates `passThroughAuthHeader`: requests with a token may skip the login only if `jwt` verifies the token.
pub(super) fn check_pass_through(spec: &SecurityPolicySpec) -> Result<(), Diagnostic> {
    let Some(oidc) = &spec.oidc else { return Ok(()) };
    if oidc.pass_through_auth_header != Some(true) {
        return Ok(());
    }
    let fault = |message: &str| invalid(message).within("passThroughAuthHeader").within("oidc");

    let Some(jwt) = &spec.jwt else {
        return Err(fault(
            "requires jwt, which validates the tokens that bypass the OIDC login",
        ));
    };
    let headers = token_headers(jwt);
    if headers.is_empty() {
        return Err(fault("requires a jwt provider that extracts tokens from a header"));
    }
    if let Some(forwarding) = &oidc.forward_id_token
        && headers
            .iter()
            .any(|header| header.eq_ignore_ascii_case(&forwarding.header))
    {
        return Err(fault("can't be used when forwardIDToken sets a header that jwt reads"));
    }
    Ok(())
}

/// The headers from which the providers of `jwt` extract tokens.
fn token_headers(jwt: &Jwt) -> Vec<&str> {
    let mut headers = Vec::new();
    for provider in &jwt.providers {
        match &provider.extract_from {
            Some(extractor) => headers.extend(extractor.headers.iter().map(|header| header.name.as_str())),
            None => headers.push("Authorization"),
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirect_path_is_extracted_from_valid_redirect_url() {
        for (url, path) in [
            ("https://a.com/x/callback", "/x/callback"),
            (REDIRECT_URL, "/oauth2/callback"),
            ("https://a.com/back?next=/a%%2Fb#top", "/back"),
            ("https://a.com/back#a?b", "/back"),
            ("https://%REQ(x-forwarded-host?:authority)%/a%%20b?c", "/a%20b"),
        ] {
            assert_eq!(redirect_path(url).as_deref(), Ok(path));
        }
        for bad in [
            "a.com/x",
            "https://a.com",
            "https://a.com/",
            "https:///x",
            "ftp://a.com/x",
            "https://a.com/?a",
            "https://a.com?a=/b",
        ] {
            assert!(redirect_path(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn post_logout_uri_allows_only_req_command_operators() {
        for good in ["https://a.com/", "%REQ(x-forwarded-proto)%://%REQ(:authority)%/a%%20b"] {
            assert_eq!(check_logout_uri(good), Ok(()), "{good}");
        }
        for bad in [
            "/bye",
            "ftp://a.com",
            "https://a.com/a%20b",
            "https://a.com/%PROTOCOL%",
            "%REQ(a",
        ] {
            assert!(check_logout_uri(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn cookie_suffix_is_fnv1a_hash_as_in_envoy_gateway() {
        assert_eq!(cookie_suffix(""), "811c9dc5");
        assert_eq!(cookie_suffix("a"), "e40c292c");
    }
}
