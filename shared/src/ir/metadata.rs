//! Which Kubernetes object something was made from.

use crate::ir::form::map_entry::MapEntry;
use serde::Deserialize;
use serde::Serialize;

/// The object something was made from, for Envoy's metadata and for explanations.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResourceMetadata {
    /// Its kind.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// Its name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Its namespace.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Its annotations meant for Envoy.
    pub annotations: Vec<MapEntry>,
    /// The name of the rule, listener or port within the object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub section_name: String,
    /// Policies that were applied to it.
    pub policies: Vec<PolicyMetadata>,
}

/// A reference to an applied policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PolicyMetadata {
    /// Its kind.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// Its name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Its namespace.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}
