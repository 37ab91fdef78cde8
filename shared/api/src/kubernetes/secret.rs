//! The Secret kind of the core group. Its values never reach a log: `Debug` shows the keys only.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::ByteString;

use crate::kubernetes::metadata::{ObjectMeta, object};

/// Type of Secrets with a certificate and its key.
pub const TLS_SECRET_TYPE: &str = "kubernetes.io/tls";

/// Confidential bytes by key.
#[apply(serde_object!)]
#[derive(Clone, Default, PartialEq)]
pub struct Secret {
    /// Metadata.
    #[serde(default)]
    pub metadata: ObjectMeta,
    /// What the keys mean, such as `kubernetes.io/tls`.
    pub r#type: Option<String>,
    /// Values, base64-encoded in a manifest. Use [`Secret::value`], which also checks `stringData`.
    pub data: BTreeMap<String, ByteString>,
    /// Values written as text; they win over `data`.
    pub string_data: BTreeMap<String, String>,
    /// Whether the data is immutable.
    pub immutable: Option<bool>,
    /// Whether it comes from a redacted archive, where public keys replace private keys. Can't be set in a manifest.
    #[serde(skip)]
    pub redacted: bool,
}

object!(Secret);

impl Secret {
    /// The bytes of a key.
    pub fn value(&self, key: &str) -> Option<&[u8]> {
        match self.string_data.get(key) {
            Some(text) => Some(text.as_bytes()),
            None => self.data.get(key).map(|bytes| bytes.0.as_slice()),
        }
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret")
            .field("metadata", &self.metadata.name)
            .field("type", &self.r#type)
            .field(
                "keys",
                &self.data.keys().chain(self.string_data.keys()).collect::<Vec<_>>(),
            )
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn string_data_overrides_data_and_debug_hides_values() {
        let json = r#"{"metadata":{"name":"s"},"data":{"a":"YWE=","b":"YmI="},"stringData":{"b":"text"}}"#;
        let secret: Secret = serde_json::from_str(json).unwrap();
        assert_eq!(secret.value("a"), Some(b"aa".as_slice()));
        assert_eq!(secret.value("b"), Some(b"text".as_slice()));
        let shown = format!("{secret:?}");
        assert!(!shown.contains("text") && shown.contains("\"b\""), "{shown}");
    }
}
