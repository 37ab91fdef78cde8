//! JWT authentication.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::envoy_version::EnvoyFeature;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::security_policy::jwt::{
    ClaimToHeader, Jwt as Spec, JwtProvider as ProviderSpec, LocalJwks, LocalJwksType, RemoteJwks as RemoteSpec,
};
use gateway_ir::security::jwt::{Jwt, JwtProvider, RemoteJwks};
use gateway_ir::values::json_web_keys;

use super::{PolicyInput, check_header, external_service, invalid};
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
        return Err(invalid("at least one JWT provider is required".to_owned()).within("providers"));
    }
    let translated = providers.iter().enumerate().map(|(index, provider)| {
        let twice = providers.iter().take(index).any(|other| other.name == provider.name);
        let translated = if provider.name.is_empty() {
            Err(invalid("a provider needs a name".to_owned()).within("name"))
        } else if twice {
            Err(invalid(format!("another provider has the name {:?}", provider.name)).within("name"))
        } else {
            self::provider(input, index, provider)
        };
        translated.map_err(|fault| fault.within_item("providers", index))
    });
    let policy = &input.source.policy.id.key;
    let above = input.source.parent_policy;
    let of_policy = || above.map_or_else(|| policy.to_string(), |above| format!("{policy}+{}", above.id.key));
    Ok(Jwt {
        requirement_name: input.conventions().jwt_requirements_by_policy.then(of_policy),
        allow_missing: optional.unwrap_or_default(),
        allow_missing_or_failed: fail_open.unwrap_or_default(),
        providers: translated.collect::<Result<_, _>>()?,
    })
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
    for (index, place) in extract_from.iter().flat_map(|places| &places.headers).enumerate() {
        let within = |fault: Diagnostic| fault.within("name").within_item("headers", index).within("extractFrom");
        check_header(&place.name).map_err(within)?;
    }
    let (remote_jwks, local_jwks) = match (remote_jwks, local_jwks) {
        (Some(remote), None) => (
            Some(remote_keys(input, index, remote).map_err(|fault| fault.within("remoteJWKS"))?),
            None,
        ),
        (None, Some(local)) => (
            None,
            Some(local_keys(input, local).map_err(|fault| fault.within("localJWKS"))?),
        ),
        _ => return Err(invalid("set remoteJWKS or localJWKS".to_owned())),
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
    check_header(header).map_err(|fault| fault.within("header"))?;
    let (checked, field) = match (claim.as_deref(), claim_path.as_slice()) {
        (None | Some(""), []) => (Err("a claim name is required".to_owned()), "claim"),
        (Some(_), []) => return Ok(()),
        (Some(_), _) => (Err("set claim or claimPath, not both".to_owned()), "claimPath"),
        (None, keys) if keys.iter().any(String::is_empty) => (Err("a key must not be empty".to_owned()), "claimPath"),
        (None, _) => (input.conventions().envoy.require(EnvoyFeature::ClaimPath), "claimPath"),
    };
    checked.map_err(|error| invalid(error).within(field))
}

/// An issuer with a colon must be a URI, and one with an at sign an email address (RFC 7519, 4.1.1).
fn check_issuer(issuer: &str) -> Result<(), String> {
    if let Some((scheme, rest)) = issuer.split_once(':') {
        let is_scheme = scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "+-.".contains(it));
        return if is_scheme && !rest.is_empty() && !rest.contains(|it: char| it.is_whitespace() || it.is_control()) {
            Ok(())
        } else {
            Err(format!("{issuer:?} contains a colon, so it must be a URI"))
        };
    }
    match issuer.split_once('@') {
        Some((name, host)) if name.is_empty() || host.is_empty() || host.contains('@') => {
            Err(format!("{issuer:?} contains an @, so it must be an email address"))
        }
        _ => Ok(()),
    }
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
    let (keys, field) = match r#type {
        None | Some(LocalJwksType::Inline) => (
            inline
                .clone()
                .ok_or_else(|| invalid("the JWKS is missing".to_owned()).within("inline"))?,
            "inline",
        ),
        Some(LocalJwksType::ValueRef) => {
            let missing = || invalid("the name of a ConfigMap is missing".to_owned()).within("valueRef");
            let reference = value_ref.as_ref().ok_or_else(missing)?;
            let reference = SecretObjectReference {
                kind: Some("ConfigMap".to_owned()),
                name: reference.name.clone(),
                ..SecretObjectReference::default()
            };
            let owner = input.source.owner("jwt/providers");
            let keys = input
                .secret_or_only(owner, &reference, KEY)
                .map_err(|fault| fault.within("valueRef"))?;
            (String::from_utf8_lossy(&keys).into_owned(), "valueRef")
        }
    };
    let suggestion = || suggested_jwks(&keys).filter(|_| field == "inline");
    let checked = check_keys(&keys)
        .and_then(|set| json_web_keys::check(&set))
        .and_then(|()| json_web_keys::check_text(&keys));
    checked.map_err(|error| invalid(error).with_suggestion(suggestion()).within(field))?;
    Ok(keys)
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
            "a@b.com",
            "https://[2001:db8::1]/x",
        ] {
            assert_eq!(check_issuer(good), Ok(()), "{good}");
        }
        for bad in ["://a", "a:", "@b.com", "a@", "ht tp://a"] {
            assert!(check_issuer(bad).is_err(), "{bad}");
        }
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
