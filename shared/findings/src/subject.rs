//! How reports and findings identify an object.

use std::fmt;

use gateway_api::kubernetes::metadata::ObjectKey;

use crate::shell::ShellCommand;

/// An object's identity and source location.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Subject"))]
pub struct ReportedObject {
    /// The kind, as manifests write it.
    pub kind: String,
    /// The namespace; empty for a cluster-scoped object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The name.
    pub name: String,
    /// The generation the answer is about; absent where the object has none (a file) or isn't there.
    pub generation: Option<i64>,
    /// `file:line`, where the object was read from a file.
    pub origin: Option<String>,
}

impl ReportedObject {
    /// `namespace/name`, or the bare name of a cluster-scoped object.
    pub fn key(&self) -> String {
        if self.namespace.is_empty() {
            self.name.clone()
        } else {
            format!("{}/{}", self.namespace, self.name)
        }
    }

    /// Whether `other` is the same object, in any generation.
    #[doc(hidden)]
    pub fn is_same_object(&self, other: &Self) -> bool {
        self.kind == other.kind && self.namespace == other.namespace && self.name == other.name
    }

    /// The key under which it is stored.
    pub fn object_key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }

    /// `kind/name -n namespace`, as commands take it.
    #[deprecated]
    pub fn as_arguments(&self) -> String {
        ShellCommand::new("")
            .object(&self.kind, &self.name)
            .namespace(&self.namespace)
            .into()
    }

    /// The command that explains the object.
    pub fn explain_command(&self) -> ShellCommand {
        ShellCommand::explain(&self.kind, &self.namespace, &self.name)
    }
}

impl fmt::Display for ReportedObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.key())
    }
}
