//! External data that translation needs (OIDC discovery documents and Wasm modules), either fetched or read from a
//! file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_documents::reading::read;
use gateway_documents::yaml;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::fetch_requests::{Issuer, ModuleSource, image_url};
use super::lookup::{LookupKey, LookupKind};

/// The result of a fetch, or an error message.
pub type FetchResult<T> = Result<Arc<T>, Arc<str>>;

/// The external data that is available.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Externals {
    /// OIDC discovery results read from a file, by issuer URL. They are available from the start.
    pub oidc: BTreeMap<Arc<str>, FetchResult<OidcEndpoints>>,
    /// Wasm modules read from a file, by URL.
    pub wasm: BTreeMap<Arc<str>, FetchResult<WasmModule>>,
    /// OIDC discovery results that were fetched.
    pub issuers: BTreeMap<Arc<Issuer>, FetchResult<OidcEndpoints>>,
    /// Modules that were fetched.
    pub modules: BTreeMap<Arc<ModuleSource>, FetchResult<WasmModule>>,
}

/// The external data that a translation needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchRequests {
    /// Issuers whose endpoints it needs.
    pub issuers: BTreeSet<Arc<Issuer>>,
    /// Modules that proxies are to run.
    pub modules: BTreeSet<Arc<ModuleSource>>,
}

/// The endpoints of an OIDC issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OidcEndpoints {
    /// The endpoint where users log in.
    #[serde(alias = "authorization_endpoint")]
    pub authorization_endpoint: String,
    /// The endpoint that issues tokens.
    #[serde(alias = "token_endpoint")]
    pub token_endpoint: String,
    /// The endpoint where users log out.
    #[serde(default, alias = "end_session_endpoint")]
    pub end_session_endpoint: Option<String>,
}

/// An available Wasm module.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct WasmModule {
    /// The URL that proxies download it from; `None` if the agent serves it.
    #[serde(default)]
    pub url: Option<String>,
    /// Its SHA-256, in hexadecimal digits.
    pub sha256: String,
    /// The SHA-256 of its OCI image, if it came from one.
    #[serde(default)]
    pub image_sha256: Option<String>,
    /// Whether it was verified against the requested checksum when it was fetched.
    #[serde(skip)]
    pub is_checked: bool,
}

impl Externals {
    /// Reads external data from YAML or JSON. The keys `oidc` and `wasm` map each URL to its data, or to an `error`
    /// message.
    ///
    /// # Errors
    /// What can't be parsed, with its location.
    pub fn read(text: &str) -> Result<Self, String> {
        #[derive(Default, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        struct File {
            oidc: Map<String, Value>,
            wasm: Map<String, Value>,
        }

        let File { oidc, wasm } = match yaml::file::<Option<File>>(text) {
            Ok(file) => file.unwrap_or_default(),
            Err(yaml::Error::Limit(limit)) => return Err(limit.to_string()),
            Err(yaml::Error::Syntax(error)) => {
                return Err(format!(
                    "{error}; the file must map URLs to responses under `oidc` and `wasm`"
                ));
            }
        };
        Ok(Self {
            oidc: parse_results("oidc", oidc, str::to_owned)?,
            wasm: parse_results("wasm", wasm, module_url)?,
            ..Self::default()
        })
    }

    /// The discovery result for `issuer`. Until it is fetched, falls back to a successful result for a request that it
    /// replaces.
    pub fn issuer(&self, issuer: &Issuer) -> Option<&FetchResult<OidcEndpoints>> {
        if let Some(result) = self.issuers.get(issuer).or_else(|| self.oidc.get(&issuer.url)) {
            return Some(result);
        }
        let replaced = self.issuers.iter().filter(|(before, _)| issuer.replaces(before));
        replaced.map(|(_, result)| result).find(|result| result.is_ok())
    }

    /// The fetch result for a module. Until it is fetched, falls back to the module that it replaces.
    pub fn module(&self, source: &ModuleSource) -> Option<&FetchResult<WasmModule>> {
        if let Some(result) = self.modules.get(source).or_else(|| self.wasm.get(&source.url)) {
            return Some(result);
        }
        let replaced = self.modules.iter().filter(|(before, _)| source.replaces(before));
        replaced.map(|(_, result)| result).find(|result| result.is_ok())
    }

    /// The URLs in `requests` that have no result yet.
    pub fn missing_urls<'w>(&self, requests: &'w FetchRequests) -> BTreeSet<&'w str> {
        let mut urls = BTreeSet::new();
        for issuer in &requests.issuers {
            if self.issuer(issuer).is_none() {
                urls.insert(&*issuer.url);
            }
        }
        for source in &requests.modules {
            if self.module(source).is_none() {
                urls.insert(&*source.url);
            }
        }
        urls
    }

    /// Adds a successful placeholder result for everything in `requests` that has no result yet.
    #[must_use]
    pub fn with_placeholders_for(mut self, requests: &FetchRequests) -> Self {
        for issuer in &requests.issuers {
            if self.issuer(issuer).is_none() {
                let url = issuer.url.to_string();
                let endpoints = OidcEndpoints {
                    authorization_endpoint: url.clone(),
                    token_endpoint: url,
                    end_session_endpoint: None,
                };
                self.issuers.insert(Arc::clone(issuer), Ok(Arc::new(endpoints)));
            }
        }
        for source in &requests.modules {
            if self.module(source).is_none() {
                let sha256 = source.sha256.as_deref().map_or_else(|| "0".repeat(64), str::to_owned);
                let module = WasmModule {
                    sha256,
                    ..WasmModule::default()
                };
                self.modules.insert(Arc::clone(source), Ok(Arc::new(module)));
            }
        }
        self
    }

    /// The look-ups whose result differs between `self` and `newer`.
    pub(super) fn changed_lookups<'e>(&'e self, newer: &'e Self) -> impl Iterator<Item = LookupKey> + 'e {
        let issuers = self.issuers.keys().chain(newer.issuers.keys());
        let issuers = issuers
            .filter(|issuer| self.issuer(issuer) != newer.issuer(issuer))
            .map(LookupKey::issuer);
        let modules = self.modules.keys().chain(newer.modules.keys());
        let modules = modules
            .filter(|source| self.module(source) != newer.module(source))
            .map(LookupKey::module);
        issuers.chain(modules)
    }
}

/// The URL of a module as translation asks for it. What isn't an HTTP URL is the name of an image.
fn module_url(written: &str) -> String {
    if written.starts_with("http") {
        written.to_owned()
    } else {
        image_url(written)
    }
}

/// Parses the results under `field` of a file.
fn parse_results<T: DeserializeOwned>(
    field: &str,
    entries: Map<String, Value>,
    normalize_url: impl Fn(&str) -> String,
) -> Result<BTreeMap<Arc<str>, FetchResult<T>>, String> {
    let mut results = BTreeMap::new();
    for (url, value) in entries {
        let result: FetchResult<T> = if let Some(Value::String(error)) = value.get("error") {
            Err(error.as_str().into())
        } else {
            let data: T = read(&value).map_err(|error| format!("{field}, {url}: {error}"))?;
            Ok(Arc::new(data))
        };
        results.insert(normalize_url(&url).into(), result);
    }
    Ok(results)
}

impl<'r> FromIterator<&'r LookupKey> for FetchRequests {
    /// Collects the look-ups for external data.
    fn from_iter<T: IntoIterator<Item = &'r LookupKey>>(lookups: T) -> Self {
        let mut requests = Self::default();
        for lookup in lookups {
            match &lookup.kind {
                LookupKind::Issuer(issuer) => {
                    requests.issuers.insert(Arc::clone(issuer));
                }
                LookupKind::Module(source) => {
                    requests.modules.insert(Arc::clone(source));
                }
                _ => {}
            }
        }
        requests
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn issuer(ca_certificates: &str) -> Arc<Issuer> {
        Arc::new(Issuer {
            url: "https://a.com".into(),
            authorities: ca_certificates.into(),
        })
    }

    #[test]
    fn discovery_result_applies_only_to_requests_with_the_same_cas() {
        let failed = |error: &str| Err(error.into());
        let mut fetched = Externals::read("oidc: {'https://a.com': {error: none}}").unwrap();
        assert_eq!(fetched.issuer(&issuer("own")), Some(&failed("none")));
        let before = fetched.clone();
        fetched.issuers.insert(issuer("own"), failed("late"));
        assert_eq!(
            (fetched.issuer(&issuer("own")), fetched.issuer(&issuer(""))),
            (Some(&failed("late")), Some(&failed("none")))
        );
        let changed: Vec<_> = before.changed_lookups(&fetched).collect();
        assert_eq!(changed, [LookupKey::issuer(&issuer("own"))]);
    }

    #[test]
    fn externals_file_is_parsed_and_errors_name_their_entry() {
        let externals = Externals::read("wasm: {'a.com/guard': {sha256: '00'}}").unwrap();
        assert_eq!(
            externals.wasm["oci://a.com/guard:latest"].as_ref().unwrap().sha256,
            "00"
        );
        assert_eq!(Externals::read("").unwrap(), Externals::default());
        for (text, wanted) in [
            (
                "wasm: {'https://a/b.wasm': {url: x}}",
                "wasm, https://a/b.wasm: missing field `sha256`",
            ),
            ("oidc: {'https://a': {tokenEndpoint: 1}}", "oidc, https://a: "),
            ("jwks: {}", "unknown field `jwks`"),
        ] {
            let error = Externals::read(text).unwrap_err();
            assert!(error.contains(wanted), "{error}");
        }
    }

    #[test]
    fn previous_wasm_module_is_used_until_the_new_fetch_has_a_result() {
        let source = |url: &str| {
            let extension = "p/wasm/0".into();
            let ca_certificates = "".into();
            Arc::new(ModuleSource {
                extension,
                url: url.into(),
                sha256: None,
                authorities: ca_certificates,
                login: None,
                revision: None,
            })
        };
        let old = Ok(Arc::new(WasmModule::default()));
        let mut externals = Externals {
            modules: [(source("a"), old.clone())].into(),
            ..Externals::default()
        };
        assert_eq!(externals.module(&source("b")), Some(&old));
        externals.modules.insert(source("b"), Err("down".into()));
        assert_eq!(externals.module(&source("b")), Some(&Err("down".into())));
        assert_eq!(externals.module(&source("c")), Some(&old));
    }

    #[test]
    fn unfetched_oidc_issuer_is_reported_missing() {
        let fetched = issuer("");
        let unfetched = issuer("own");
        let externals = Externals {
            issuers: [(Arc::clone(&fetched), Err("down".into()))].into(),
            ..Externals::default()
        };
        let wanted: FetchRequests = [&LookupKey::issuer(&fetched)].into_iter().collect();
        assert!(externals.missing_urls(&wanted).is_empty());
        let wanted: FetchRequests = [&LookupKey::issuer(&unfetched)].into_iter().collect();
        assert_eq!(
            externals.missing_urls(&wanted),
            ["https://a.com"].into(),
            "others trust others"
        );
    }
}
