//! Requests for the external data that translation needs: OIDC discovery and Wasm modules.

use std::fmt;
use std::sync::Arc;

/// An OpenID Connect issuer, and the CAs to trust when querying it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Issuer {
    /// Its URL.
    pub url: Arc<str>,
    /// The CA certificates (PEM) to validate its certificate with; empty for the system trust store.
    pub authorities: Arc<str>,
}

impl Issuer {
    /// Whether this request supersedes `before`, whose result stays in use until this one has a result.
    pub fn replaces(&self, before: &Self) -> bool {
        self.url == before.url
    }
}

/// The location of a Wasm module, and the extension that uses it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ModuleSource {
    /// The extension that runs it, by its name in the IR.
    pub extension: Arc<str>,
    /// Its URL; that of an image begins with [`OCI_SCHEME`] and ends with a tag or digest.
    pub url: Arc<str>,
    /// The required SHA-256 of the module or its image, in lowercase hexadecimal; `None` accepts any.
    pub sha256: Option<Arc<str>>,
    /// CA certificates (PEM) that are trusted in addition to the system trust store.
    pub authorities: Arc<str>,
    /// The registry credentials; `None` for anonymous access.
    pub login: Option<RegistryCredentials>,
    /// Changing this value forces the module to be fetched again.
    pub revision: Option<Arc<str>>,
}

impl ModuleSource {
    /// Whether this request supersedes `before`, whose result stays in use until this one has a result.
    pub fn replaces(&self, before: &Self) -> bool {
        self.extension == before.extension
    }
}

/// Registry credentials from a Secret (`.dockerconfigjson`). They are never printed.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RegistryCredentials(pub Arc<[u8]>);

impl fmt::Debug for RegistryCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

/// The prefix of image URLs.
pub const OCI_SCHEME: &str = "oci://";

/// The URL of an image, with `latest` where it has neither tag nor digest.
pub fn image_url(written: &str) -> String {
    let name = written.strip_prefix(OCI_SCHEME).unwrap_or(written);
    let has_digest = name.contains('@');
    // A colon before the last slash, or without a slash, is that of the registry's port.
    let has_tag = name.rsplit_once('/').is_some_and(|(_, last)| last.contains(':'));
    let latest = if has_digest || has_tag { "" } else { ":latest" };
    format!("{OCI_SCHEME}{name}{latest}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_url_without_tag_or_digest_gets_the_latest_tag() {
        for (written, url) in [
            ("example.com/a:v1", "oci://example.com/a:v1"),
            ("oci://example.com:8080/a", "oci://example.com:8080/a:latest"),
            ("example.com/a@sha256:00", "oci://example.com/a@sha256:00"),
            ("a", "oci://a:latest"),
        ] {
            assert_eq!(image_url(written), url);
        }
    }
}
