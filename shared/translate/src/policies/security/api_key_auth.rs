//! API key authentication.

use std::collections::BTreeSet;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::security_policy::{ApiKeyAuth as Spec, ExtractFrom as LocationSpec};
use gateway_ir::security::api_key_auth::{ApiKeyAuth, ApiKeyCredential, ExtractFrom};
use gateway_ir::serialization::bytes::PrivateBytes;

use super::{PolicyInput, check_header, check_written_header, invalid};

/// Translates API key authentication.
pub(super) fn api_key_auth(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<ApiKeyAuth, Diagnostic> {
    let Spec {
        credential_refs,
        extract_from,
        forward_client_id_header,
        sanitize,
    } = spec;
    if credential_refs.is_empty() {
        return Err(invalid("is required: refer to a Secret with API keys").within("credentialRefs"));
    }
    if extract_from.is_empty() {
        return Err(invalid("is required: set where requests carry the API key").within("extractFrom"));
    }

    let credentials = credentials(input, credential_refs)?;
    if let Some(header) = forward_client_id_header {
        check_written_header(header).map_err(|fault| fault.within("forwardClientIDHeader"))?;
    }
    let mut locations = Vec::with_capacity(extract_from.len());
    for (index, spec) in extract_from.iter().enumerate() {
        locations.push(key_location(spec).map_err(|fault| fault.within_item("extractFrom", index))?);
    }

    Ok(ApiKeyAuth {
        credentials,
        extract_from: locations,
        forward_client_id_header: forward_client_id_header.clone(),
        sanitize: *sanitize,
    })
}

/// The API keys in the referenced Secrets: each entry is a client ID and its key. The first entry for a client wins; a
/// key shared by two clients is an error.
fn credentials(
    input: &PolicyInput<'_, '_, '_>,
    references: &[SecretObjectReference],
) -> Result<Vec<ApiKeyCredential>, Diagnostic> {
    let owner = input.source.owner("apiKeyAuth/credentialRefs");
    let mut credentials = Vec::new();
    let mut clients = BTreeSet::new();
    let mut keys = BTreeSet::new();
    for (index, reference) in references.iter().enumerate() {
        let in_item = |fault: Diagnostic| fault.within_item("credentialRefs", index);
        for (client, key) in input.entries(owner, reference).map_err(in_item)? {
            if !clients.insert(client.clone()) {
                continue;
            }
            if !keys.insert(key.clone()) {
                let message = format!("client {client} has the same API key as another client");
                return Err(in_item(invalid(message)));
            }
            credentials.push(ApiKeyCredential {
                client: client.into(),
                key: PrivateBytes::from(key),
            });
        }
    }

    if credentials.is_empty() {
        return Err(invalid("these Secrets contain no API key; add one for each client").within("credentialRefs"));
    }
    Ok(credentials)
}

/// Translates one entry of `extractFrom`.
fn key_location(spec: &LocationSpec) -> Result<ExtractFrom, Diagnostic> {
    let LocationSpec {
        headers,
        params,
        cookies,
    } = spec;
    for header in headers {
        check_header(header).map_err(|fault| fault.within("headers"))?;
    }
    let lists = [headers, params, cookies];
    if lists.iter().filter(|names| !names.is_empty()).count() > 1 {
        return Err(invalid("set only one of headers, params and cookies"));
    }
    Ok(ExtractFrom {
        headers: headers.clone(),
        params: params.clone(),
        cookies: cookies.clone(),
    })
}
