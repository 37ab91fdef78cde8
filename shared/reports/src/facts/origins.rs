//! Where objects were read from, and the faults and warnings from reading them.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::KindAndKey;
use gateway_resources::decode::ManifestFinding as Remark;

use crate::direct::reading::ClusterRead;

/// Where objects were read from, and the faults and warnings from reading them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sources {
    /// By kind and key: `file:line` of the object. Empty where objects come from an API server.
    pub origins: BTreeMap<KindAndKey, String>,
    /// Objects kept at their previous version because their file broke or was emptied.
    pub kept: BTreeSet<KindAndKey>,
    /// What could not be read.
    pub faults: Vec<Remark>,
    /// Warnings about input that was read, but perhaps not as its author intended.
    pub warnings: Vec<Remark>,
    /// Set if the plugin read the objects from an API server, with its user's permissions.
    pub cluster: Option<ClusterRead>,
    /// What the files don't show.
    pub unknowns: Unknowns,
}

/// What files don't show about the cluster that they are applied to. Reasons are worded to follow `unknown, because`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unknowns {
    /// By object: the fields whose value or whose referenced object is unknown, each with the reason.
    pub fields: BTreeMap<KindAndKey, Vec<(String, String)>>,
    /// The texts that stand for variables without a value.
    pub placeholders: BTreeSet<String>,
    /// Why the cluster may have more Routes than the files.
    pub routes: Option<String>,
}

impl Sources {
    /// The faults that may have kept the object from being read: its own, or else those of documents whose object can't
    /// be identified.
    pub(crate) fn faults_of(&self, kind: &str, key: &ObjectKey) -> Vec<&Remark> {
        let is_about_object = |fault: &&Remark| fault.is_about(kind, key) || fault.is_unknown_kind_for(key);
        let own_faults: Vec<&Remark> = self.faults.iter().filter(is_about_object).collect();
        if !own_faults.is_empty() {
            return own_faults;
        }
        let is_nameless = |fault: &&Remark| fault.object.as_ref().is_none_or(|object| object == kind);
        self.faults.iter().filter(is_nameless).collect()
    }

    /// The object's first unknown field, at `within` or below, that has an obvious correction.
    pub(crate) fn unknown_field(&self, kind: &str, key: &ObjectKey, within: &str) -> Option<&Remark> {
        self.warnings.iter().find(|warning| {
            let has_correction = warning.instead.as_ref().is_some_and(|instead| !instead.value.is_null());
            let is_within = warning
                .field()
                .strip_prefix(within)
                .is_some_and(|rest| rest.starts_with('.'));
            has_correction && is_within && warning.is_about(kind, key)
        })
    }
}
