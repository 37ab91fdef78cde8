//! JWT authentication.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::envoy_version::EnvoyFeature;
use gateway_api::gateway_api::references::{LocalObjectReference, SecretObjectReference};
use gateway_api::security_policy::jwt::{
    ClaimToHeader, Jwt as Spec, JwtProvider as ProviderSpec, LocalJwks, LocalJwksType, RemoteJwks as RemoteSpec,
};
use gateway_ir::security::jwt::{Jwt, JwtProvider, RemoteJwks};
use gateway_ir::values::json_web_keys;

use super::{PolicyInput, check_header, check_written_header, external_service, invalid};
use crate::policies::cluster_settings;

/// The ConfigMap key that holds a JWKS.
const KEY: &str = "jwks";

/// Translates JWT authentication.
pub(super) fn jwt(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<Jwt, Diagnostic> {
    let Spec {
        optional,
        fail_open,
        providers,
    } = spec;
    if providers.is_empty() {
        return Err(invalid("at least one JWT provider is required").within("providers"));
    }
    let requirement_name = requirement_name(input);

    let mut translated: Vec<JwtProvider> = Vec::with_capacity(providers.len());
    for (index, spec) in providers.iter().enumerate() {
        let in_item = |fault: Diagnostic| fault.within_item("providers", index);
        check_name(&spec.name, &translated).map_err(|fault| in_item(fault.within("name")))?;
        translated.push(provider(input, index, spec).map_err(in_item)?);
    }

    Ok(Jwt {
        requirement_name,
        allow_missing: optional.unwrap_or_default(),
        allow_missing_or_failed: fail_open.unwrap_or_default(),
        providers: translated,
    })
}

/// The name of the JWT requirement, if the conventions name it after the policy and the one it is merged with.
fn requirement_name(input: &PolicyInput<'_, '_, '_>) -> Option<String> {
    if !input.conventions().jwt_requirements_by_policy {
        return None;
    }
    let policy = &input.source.policy.id.key;
    Some(match input.source.parent_policy {
        Some(parent_policy) => format!("{policy}+{}", parent_policy.id.key),
        None => policy.to_string(),
    })
}

/// Checks that a provider has a name, which no `earlier` provider has.
fn check_name(name: &str, earlier: &[JwtProvider]) -> Result<(), Diagnostic> {
    if name.is_empty() {
        return Err(invalid("a provider needs a name"));
    }
    if earlier.iter().any(|provider| provider.name == name) {
        return Err(invalid(format!("another provider has the name {name:?}")));
    }
    Ok(())
}

fn provider(input: &PolicyInput<'_, '_, '_>, index: usize, spec: &ProviderSpec) -> Result<JwtProvider, Diagnostic> {
    let ProviderSpec {
        name,
        issuer,
        audiences,
        remote_jwks,
        local_jwks,
        claim_to_headers,
        recompute_route,
        extract_from,
    } = spec;
    check_issuer(issuer.as_deref().unwrap_or_default()).map_err(|error| invalid(error).within("issuer"))?;
    for (index, claim) in claim_to_headers.iter().enumerate() {
        check_claim(input, claim).map_err(|fault| fault.within_item("claimToHeaders", index))?;
    }
    if let Some(extractor) = extract_from {
        for (index, header) in extractor.headers.iter().enumerate() {
            check_header(&header.name)
                .map_err(|fault| fault.within("name").within_item("headers", index).within("extractFrom"))?;
        }
    }

    let (remote_jwks, local_jwks) = match (remote_jwks, local_jwks) {
        (Some(spec), None) => {
            let keys = remote_keys(input, index, spec).map_err(|fault| fault.within("remoteJWKS"))?;
            (Some(keys), None)
        }
        (None, Some(spec)) => {
            let keys = local_keys(input, spec).map_err(|fault| fault.within("localJWKS"))?;
            (None, Some(keys))
        }
        _ => return Err(invalid("set remoteJWKS or localJWKS")),
    };
    Ok(JwtProvider {
        name: name.clone(),
        issuer: issuer.clone().unwrap_or_default(),
        audiences: audiences.clone(),
        remote_jwks,
        local_jwks,
        claim_to_headers: claim_to_headers.clone(),
        recompute_route: *recompute_route,
        extract_from: extract_from.clone(),
    })
}

fn check_claim(input: &PolicyInput<'_, '_, '_>, spec: &ClaimToHeader) -> Result<(), Diagnostic> {
    let ClaimToHeader {
        header,
        claim,
        claim_path,
    } = spec;
    check_written_header(header).map_err(|fault| fault.within("header"))?;
    if claim_path.is_empty() {
        if claim.as_deref().is_none_or(str::is_empty) {
            return Err(invalid("a claim name is required").within("claim"));
        }
        return Ok(());
    }

    if claim.is_some() {
        return Err(invalid("set claim or claimPath, not both").within("claimPath"));
    }
    if claim_path.iter().any(String::is_empty) {
        return Err(invalid("a key must not be empty").within("claimPath"));
    }
    let support = input.conventions().envoy.require(EnvoyFeature::ClaimPath);
    support.map_err(|message| invalid(message).within("claimPath"))
}

/// An issuer with a colon must be a URI, and one with an at sign an email address (RFC 7519, 4.1.1).
fn check_issuer(issuer: &str) -> Result<(), String> {
    if issuer.contains(':') {
        if !is_uri(issuer) {
            return Err(format!("{issuer:?} contains a colon, so it must be a URI"));
        }
    } else if issuer.contains('@') && !is_email_address(issuer) {
        return Err(format!("{issuer:?} contains an @, so it must be an email address"));
    }
    Ok(())
}

/// Whether `text` has a scheme or is an absolute path. Envoy only compares an issuer, so spaces are allowed.
fn is_uri(text: &str) -> bool {
    let Some((scheme, _)) = text.split_once(':') else {
        return false;
    };
    let is_scheme_character = |character: char| character.is_ascii_alphanumeric() || "+-.".contains(character);
    let has_scheme =
        scheme.starts_with(|first: char| first.is_ascii_alphabetic()) && scheme.chars().all(is_scheme_character);
    (has_scheme || text.starts_with('/')) && !text.contains(char::is_control)
}

fn is_email_address(text: &str) -> bool {
    text.split_once('@')
        .is_some_and(|(name, host)| !name.is_empty() && !host.is_empty() && !host.contains('@'))
}

/// Envoy's JWT filter rejects an underscore in the host.
fn check_jwks_host(uri: &str) -> Result<(), String> {
    let parsed = uri.parse::<http::Uri>();
    if parsed.is_ok_and(|parsed| parsed.host().is_some_and(|host| host.contains('_'))) {
        return Err(format!(
            "{uri:?} has an underscore in its host, which Envoy rejects; use another name for the server"
        ));
    }
    Ok(())
}

fn remote_keys(input: &PolicyInput<'_, '_, '_>, index: usize, spec: &RemoteSpec) -> Result<RemoteJwks, Diagnostic> {
    let RemoteSpec {
        backend_ref: _,
        backend_refs,
        backend_settings,
        uri,
        cache_duration,
        failed_refetch_duration,
    } = spec;
    let app_protocol = external_service::protocol(uri).map_err(|error| invalid(error).within("uri"))?;
    check_jwks_host(uri).map_err(|error| invalid(error).within("uri"))?;
    let owner = input.source.owner("jwt/providers");
    let destination = input.service(owner, app_protocol, backend_refs, &format!("jwt/{index}"))?;
    if destination.is_none() {
        external_service::check_destination(uri, input.view.config()).map_err(|error| invalid(error).within("uri"))?;
    }
    cluster_settings::check_service_health_check(backend_settings.as_ref(), destination.as_ref())?;
    Ok(RemoteJwks {
        destination: destination.map(Into::into),
        traffic: cluster_settings::backend_settings_features(backend_settings.as_ref())?,
        uri: uri.clone(),
        cache_duration: *cache_duration,
        failed_refetch_duration: *failed_refetch_duration,
    })
}

fn local_keys(input: &PolicyInput<'_, '_, '_>, spec: &LocalJwks) -> Result<String, Diagnostic> {
    let LocalJwks {
        r#type,
        inline,
        value_ref,
    } = spec;
    match r#type {
        None | Some(LocalJwksType::Inline) => inline_keys(inline.as_deref()).map_err(|fault| fault.within("inline")),
        Some(LocalJwksType::ValueRef) => {
            referenced_keys(input, value_ref.as_ref()).map_err(|fault| fault.within("valueRef"))
        }
    }
}

/// The JWKS in the policy itself. Its fault may suggest a corrected one.
fn inline_keys(keys: Option<&str>) -> Result<String, Diagnostic> {
    let Some(keys) = keys else {
        return Err(invalid("the JWKS is missing"));
    };
    check_jwks(keys).map_err(|error| invalid(error).with_suggestion(suggested_jwks(keys)))?;
    Ok(keys.to_owned())
}

/// The JWKS in the ConfigMap that `valueRef` names.
fn referenced_keys(
    input: &PolicyInput<'_, '_, '_>,
    value_ref: Option<&LocalObjectReference>,
) -> Result<String, Diagnostic> {
    let Some(value_ref) = value_ref else {
        return Err(invalid("the name of a ConfigMap is missing"));
    };
    let reference = SecretObjectReference {
        kind: Some("ConfigMap".to_owned()),
        name: value_ref.name.clone(),
        ..SecretObjectReference::default()
    };
    let owner = input.source.owner("jwt/providers");
    let bytes = input.secret_or_only(owner, &reference, KEY)?;

    let keys = String::from_utf8_lossy(&bytes).into_owned();
    check_jwks(&keys).map_err(invalid)?;
    Ok(keys)
}

/// Checks that Envoy can use a JWKS.
fn check_jwks(keys: &str) -> Result<(), String> {
    let set = check_keys(keys)?;
    json_web_keys::check(&set)?;
    json_web_keys::check_text(keys)
}

/// Checks that the JWKS contains keys. With an unparsable JWKS, Envoy rejects every token without reporting why.
fn check_keys(keys: &str) -> Result<serde_json::Value, String> {
    let set: serde_json::Value =
        serde_json::from_str(keys).map_err(|error| format!("the keys aren't a JSON Web Key Set: {error}"))?;
    match set.get("keys").and_then(serde_json::Value::as_array) {
        Some(keys) if !keys.is_empty() => Ok(set),
        _ => Err("the JSON Web Key Set has no keys under \"keys\"".to_owned()),
    }
}

/// The JWKS to suggest when the user wrote a bare key or a list of keys.
fn suggested_jwks(keys: &str) -> Option<String> {
    let keys: serde_json::Value = serde_json::from_str(keys).ok()?;
    let keys = if keys.get("kty").is_some() {
        serde_json::json!([keys])
    } else {
        keys
    };
    let is_list = keys
        .as_array()
        .is_some_and(|keys| keys.iter().all(|key| key.get("kty").is_some()));
    let set = serde_json::json!({"keys": keys}).to_string();
    (is_list && check_keys(&set).is_ok()).then_some(set)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jwt_issuer_must_be_a_uri_email_address_or_plain_name() {
        for good in [
            "",
            "accounts",
            "https://a.com",
            "urn:x:y",
            "a:",
            "https://a.com/realms/My Realm",
            "a@b.com",
            "https://[2001:db8::1]/x",
        ] {
            assert_eq!(check_issuer(good), Ok(()), "{good}");
        }
        for bad in ["://a", "@b.com", "a@", "ht tp://a"] {
            assert!(check_issuer(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn jwks_url_with_an_underscore_is_rejected_only_if_that_is_in_the_host() {
        assert!(check_jwks_host("http://key_cloak:8080/certs").is_err());
        assert_eq!(check_jwks_host("http://keycloak/my_realm/certs"), Ok(()));
    }

    #[test]
    fn jwks_without_keys_is_rejected_and_bare_key_gets_a_suggestion() {
        assert!(check_keys(r#"{"keys":[{"kty":"oct"}]}"#).is_ok());
        for bad in ["", "[]", r#"{"keys":[]}"#, "{"] {
            assert!(check_keys(bad).is_err(), "{bad}");
            assert_eq!(suggested_jwks(bad), None, "{bad}");
        }
        assert_eq!(
            suggested_jwks(r#"{"kty":"oct"}"#).as_deref(),
            Some(r#"{"keys":[{"kty":"oct"}]}"#)
        );
    }
}
