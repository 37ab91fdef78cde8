//! Helpers for the external services that filters call.

use std::net::Ipv6Addr;

use gateway_api::backend::cluster_settings::EnvoyBackendRef;
use gateway_api::config::Config;
use gateway_api::gateway_api::references::BackendObjectReference;
use gateway_ir::destination::AppProtocol;
use gateway_ir::values::local_address;
use http::Uri;
use http::uri::Authority;

/// The protocol for the server at `url`.
pub(in crate::policies) fn protocol(url: &str) -> Result<AppProtocol, String> {
    let invalid = || format!("{url:?} is not a valid HTTP or HTTPS URL, such as https://example.com/keys");
    let uri: Uri = url.parse().map_err(|_| invalid())?;
    if !url.is_ascii() || !uri.authority().is_some_and(is_host_and_port) {
        return Err(invalid());
    }
    match uri.scheme_str() {
        Some("https") => Ok(AppProtocol::Https),
        Some("http") => Ok(AppProtocol::Http),
        _ => Err(invalid()),
    }
}

/// Whether an authority has a valid host, and a valid port or none.
fn is_host_and_port(authority: &Authority) -> bool {
    // `port()` is `None` for an invalid port too, so without a port the authority must end with the host.
    let has_valid_port = authority.port().is_some() || authority.as_str().ends_with(authority.host());
    is_host(authority.host()) && has_valid_port
}

/// Checks a URL that proxies connect to. In a pod, loopback has Envoy's admin interface.
pub(super) fn check_destination(url: &str, config: &Config) -> Result<(), String> {
    let uri: Option<Uri> = url.parse().ok();
    let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
    if config.mode().refuses_loopback() && local_address::is_loopback_host(host) {
        Err(format!(
            "{url:?} points to the proxy itself; use the address of the server"
        ))
    } else if local_address::is_metadata_host(host) {
        Err(format!(
            "{url:?} points to a cloud metadata service; use the address of the server"
        ))
    } else {
        Ok(())
    }
}

/// Checks an issuer URL, which has no credentials, query or fragment (OpenID Connect Discovery 1.0, section 3). With a
/// query, the path of the discovery document would be the author's choice.
pub(super) fn check_issuer(url: &str) -> Result<(), String> {
    let has_credentials = url.parse::<Uri>().is_ok_and(|uri| {
        uri.authority()
            .is_some_and(|authority| authority.as_str().contains('@'))
    });
    if has_credentials || url.contains(['?', '#']) {
        return Err(
            "must not have credentials, a query or a fragment; write it like https://login.example.com/realm"
                .to_owned(),
        );
    }
    Ok(())
}

/// Whether Envoy accepts this as the host of a URL; it is stricter than RFC 3986.
fn is_host(host: &str) -> bool {
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok();
    }
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-._".contains(character);
    (1..=254).contains(&host.len()) && host.chars().all(is_allowed)
}

/// Converts a single `backendRef` into an entry of `backendRefs`.
pub(super) fn to_envoy_backend_ref(reference: &BackendObjectReference) -> EnvoyBackendRef {
    let BackendObjectReference {
        group,
        kind,
        name,
        namespace,
        port,
    } = reference.clone();
    EnvoyBackendRef {
        group,
        kind,
        name,
        namespace,
        port,
        ..EnvoyBackendRef::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_url_host_must_be_a_dns_name_or_ip_address() {
        let passes = |host| protocol(&format!("https://{host}/auth")).is_ok();
        assert_eq!(["id.example.com", "10.0.0.1:8443", "[::1]"].map(passes), [true; 3]);
        assert_eq!(["*.example.com", "$(HOST)", "[a]", "a:b"].map(passes), [false; 4]);
    }
}
