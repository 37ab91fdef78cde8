//! Reads the external data out of the IR of a replica of an earlier release, which shares it in no other way.

use std::collections::{BTreeMap, BTreeSet};

use gateway_resources::externals::OidcEndpoints;
use gateway_resources::fetch_requests::{ModuleSource, OCI_SCHEME};
use serde::Deserialize;
use serde_json::Value;

use crate::externals::store::CachedModule;

#[derive(Deserialize)]
struct IrDocument {
    #[serde(rename = "xdsIR")]
    fleets: BTreeMap<String, IrFleet>,
}

#[derive(Deserialize)]
struct IrFleet {
    #[serde(default)]
    http: Vec<IrListener>,
}

#[derive(Deserialize)]
struct IrListener {
    #[serde(default)]
    routes: Vec<IrRoute>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct IrRoute {
    security: IrSecurity,
    envoy_extensions: IrExtensions,
}

#[derive(Default, Deserialize)]
struct IrSecurity {
    oidc: Option<IrOidc>,
}

#[derive(Deserialize)]
struct IrOidc {
    name: String,
    provider: OidcEndpoints,
}

#[derive(Default, Deserialize)]
struct IrExtensions {
    #[serde(default)]
    wasms: Vec<IrWasm>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct IrWasm {
    name: String,
    http_wasm_code: Option<IrCode>,
}

#[derive(Deserialize)]
struct IrCode {
    sha256: String,
    #[serde(rename = "originalDownloadingURL")]
    url: String,
}

/// The external data that a replica serves.
#[derive(Default)]
pub(super) struct ServedData {
    /// The endpoints of each SecurityPolicy, by its name in the IR.
    endpoints: BTreeMap<String, OidcEndpoints>,
    /// The code of each extension, by its name in the IR.
    code: BTreeMap<String, IrCode>,
}

impl ServedData {
    /// Reads a replica's IR.
    pub(super) fn read(json: &[u8]) -> serde_json::Result<Self> {
        let mut data = Self::default();
        let IrDocument { fleets } = serde_json::from_slice(json)?;
        let listeners = fleets.into_values().flat_map(|fleet| fleet.http);
        for route in listeners.flat_map(|listener| listener.routes) {
            if let Some(IrOidc { name, provider }) = route.security.oidc {
                data.endpoints.insert(name, provider);
            }
            for IrWasm { name, http_wasm_code } in route.envoy_extensions.wasms {
                data.code.extend(http_wasm_code.map(|code| (name, code)));
            }
        }
        Ok(data)
    }

    /// The module that is served for `source`.
    pub(super) fn module(&self, source: &ModuleSource) -> Option<CachedModule> {
        let IrCode { sha256, url } = self.code.get(&*source.extension)?;
        // The checksum in a policy with an image is that of the image, which the IR doesn't have.
        let required = if url.starts_with(OCI_SCHEME) {
            None
        } else {
            source.sha256.as_deref()
        };
        let is_same = **url == *source.url && required.is_none_or(|required| required == sha256);
        is_same.then(|| CachedModule {
            sha256: sha256.clone(),
            image_sha256: None,
        })
    }

    /// The discovered endpoints of the issuer at `url`, given the `namespace/name` and the spec of all SecurityPolicies.
    ///
    /// The IR doesn't tell discovered endpoints from configured ones, and one policy's endpoint must never reach another
    /// policy. So only the policies that don't configure an endpoint are asked for it, and they must agree. An endpoint
    /// that stays unknown is empty, which closes a policy that needs it.
    pub(super) fn endpoints<'p>(
        &self,
        url: &str,
        policies: impl Iterator<Item = (String, &'p Value)>,
    ) -> Option<OidcEndpoints> {
        let mut authorization = BTreeSet::new();
        let mut token = BTreeSet::new();
        let mut end_session = BTreeSet::new();
        for (key, spec) in policies {
            let Some(served) = self.endpoints.get(&format!("securitypolicy/{key}")) else {
                continue;
            };
            let field = |name: &str| spec.pointer(&format!("/oidc/provider/{name}")).and_then(Value::as_str);
            let lacks = |name: &str| field(name).is_none_or(str::is_empty);
            let uses_discovery = lacks("authorizationEndpoint") || lacks("tokenEndpoint");
            // A merged policy may have endpoints from its parent.
            if field("issuer") != Some(url) || !uses_discovery || spec.get("mergeType").is_some() {
                continue;
            }
            if lacks("authorizationEndpoint") {
                authorization.insert(served.authorization_endpoint.clone());
            }
            if lacks("tokenEndpoint") {
                token.insert(served.token_endpoint.clone());
            }
            if lacks("endSessionEndpoint") {
                end_session.insert(served.end_session_endpoint.clone());
            }
        }

        let most_values = authorization.len().max(token.len()).max(end_session.len());
        (most_values == 1).then(|| OidcEndpoints {
            authorization_endpoint: authorization.pop_first().unwrap_or_default(),
            token_endpoint: token.pop_first().unwrap_or_default(),
            end_session_endpoint: end_session.pop_first().flatten(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn served(routes: &[Value]) -> ServedData {
        let ir = json!({"xdsIR": {"infra/edge": {"http": [{"routes": routes}]}}});
        ServedData::read(ir.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn endpoint_that_a_policy_configures_is_never_taken_as_discovered() {
        let route = |policy: &str, token: &str| {
            let provider = json!({"authorizationEndpoint": "auth", "tokenEndpoint": token});
            json!({"security": {"oidc": {"name": format!("securitypolicy/{policy}"), "provider": provider}}})
        };
        let data = served(&[route("a/own", "own"), route("b/plain", "discovered")]);
        let plain = json!({"oidc": {"provider": {"issuer": "i"}}});
        let own = json!({"oidc": {"provider": {"issuer": "i", "tokenEndpoint": "own"}}});
        let merged = json!({"mergeType": "JSONMerge", "oidc": {"provider": {"issuer": "i"}}});
        let token = |policies: &[(&str, &Value)]| {
            let policies = policies.iter().map(|(key, spec)| ((*key).to_owned(), *spec));
            data.endpoints("i", policies).map(|endpoints| endpoints.token_endpoint)
        };
        assert_eq!(token(&[("a/own", &own), ("b/plain", &plain)]).unwrap(), "discovered");
        assert_eq!(token(&[("a/own", &own)]).unwrap(), "");
        assert_eq!(token(&[("a/own", &merged)]), None);
        assert_eq!(token(&[("a/own", &plain), ("b/plain", &plain)]), None);
    }

    #[test]
    fn served_module_is_taken_only_for_the_same_extension_url_and_checksum() {
        let code = json!({"sha256": "00", "originalDownloadingURL": "http://a"});
        let data = served(&[json!({"envoyExtensions": {"wasms": [{"name": "p", "httpWasmCode": code}]}})]);
        let is_found = |extension: &str, url: &str, sha256: &str| {
            let source = ModuleSource {
                extension: extension.into(),
                url: url.into(),
                sha256: Some(sha256.into()),
                authorities: "".into(),
                login: None,
                revision: None,
            };
            data.module(&source).is_some()
        };
        assert!(is_found("p", "http://a", "00"));
        assert!(!is_found("q", "http://a", "00"));
        assert!(!is_found("p", "http://b", "00"));
        assert!(!is_found("p", "http://a", "01"));
    }
}
