//! API key authentication.

use std::collections::BTreeSet;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::security_policy::{ApiKeyAuth as Spec, ExtractFrom as PlaceSpec};
use gateway_ir::security::api_key_auth::{ApiKeyAuth, ApiKeyCredential, ExtractFrom};
use gateway_ir::serialization::bytes::PrivateBytes;

use super::{PolicyInput, check_header, invalid};

/// Translates API key authentication: each Secret entry is a client ID and its key. The first entry for a client wins;
/// a key shared by two clients is an error.
pub(super) fn api_key_auth(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<ApiKeyAuth, Diagnostic> {
    let Spec {
        credential_refs,
        extract_from,
        forward_client_id_header,
        sanitize,
    } = spec;
    for (is_missing, field, what) in [
        (
            credential_refs.is_empty(),
            "credentialRefs",
            "is required: refer to a Secret with API keys",
        ),
        (
            extract_from.is_empty(),
            "extractFrom",
            "is required: set where requests carry the API key",
        ),
    ] {
        if is_missing {
            return Err(invalid(what.to_owned()).within(field));
        }
    }
    let owner = input.source.owner("apiKeyAuth/credentialRefs");
    let mut credentials: Vec<ApiKeyCredential> = Vec::new();
    let mut clients = BTreeSet::new();
    let mut keys = BTreeSet::new();
    for (index, reference) in credential_refs.iter().enumerate() {
        let fault = |fault: Diagnostic| fault.within_item("credentialRefs", index);
        for (client, key) in input.entries(owner, reference).map_err(fault)? {
            if !clients.insert(client.clone()) {
                continue;
            }
            if !keys.insert(key.clone()) {
                return Err(fault(invalid(format!(
                    "client {client} has the same API key as another client"
                ))));
            }
            credentials.push(ApiKeyCredential {
                client: client.into(),
                key: PrivateBytes::from(key),
            });
        }
    }
    if credentials.is_empty() {
        return Err(
            invalid("these Secrets contain no API key; add one for each client".to_owned()).within("credentialRefs"),
        );
    }
    if let Some(header) = forward_client_id_header {
        check_header(header).map_err(|fault| fault.within("forwardClientIDHeader"))?;
    }
    for (index, place) in extract_from.iter().enumerate() {
        let PlaceSpec {
            headers,
            params,
            cookies,
        } = place;
        let checked: Result<(), Diagnostic> = headers.iter().try_for_each(|header| check_header(header));
        checked.map_err(|fault| fault.within("headers").within_item("extractFrom", index))?;
        if [headers, params, cookies]
            .into_iter()
            .filter(|names| !names.is_empty())
            .count()
            > 1
        {
            let message = "set only one of headers, params and cookies".to_owned();
            return Err(invalid(message).within_item("extractFrom", index));
        }
    }
    let place = |PlaceSpec {
                     headers,
                     params,
                     cookies,
                 }: &PlaceSpec| ExtractFrom {
        headers: headers.clone(),
        params: params.clone(),
        cookies: cookies.clone(),
    };
    Ok(ApiKeyAuth {
        credentials,
        extract_from: extract_from.iter().map(place).collect(),
        forward_client_id_header: forward_client_id_header.clone(),
        sanitize: *sanitize,
    })
}
