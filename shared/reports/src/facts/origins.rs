//! Where objects were read from, and the faults and warnings from reading them.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::KindAndKey;
use gateway_findings::catalogue::FindingType;
use gateway_findings::problem::{EvidenceKind, state_doubt};
use gateway_findings::report::{Finding, ReportedObject, Severity};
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
    /// By object: the findings that rest on a partial result or an assumption.
    pub doubts: BTreeMap<KindAndKey, Vec<Doubt>>,
    /// The hostnames that depend on a variable without a value. A `*` stands for any text.
    pub hostnames: BTreeSet<String>,
    /// Why the cluster may have more Routes than the files.
    pub routes: Option<String>,
    /// The Routes that were made from the values of a chart, without the chart.
    pub approximate: BTreeMap<KindAndKey, ApproximateRoute>,
}

/// What is assumed of a Route that was made from the values of a chart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApproximateRoute {
    /// That it is approximate, worded to follow "because".
    pub reason: String,
    /// The fields that the values don't show.
    pub assumed_fields: Vec<String>,
    /// Whether its hostnames and matches can be compared with those of other Routes.
    pub has_known_matches: bool,
}

/// Some findings of an object rest on a partial result or an assumption. They are warnings that name the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The field whose findings are meant; empty for all.
    pub field: String,
    /// The types of findings that are meant; empty for all.
    pub types: &'static [FindingType],
    /// The reason, worded to follow "because".
    pub why: String,
}

/// Makes `finding` at most a warning that names the reason `why`, unless it has one.
pub fn weaken(finding: &mut Finding, why: &str) {
    if EvidenceKind::Uncertain.is_in(finding) || finding.severity == Severity::Info {
        return;
    }
    finding.severity = Severity::Warning;
    state_doubt(finding, why);
}

impl Unknowns {
    /// What is assumed of `object`, if it is an approximate Route.
    pub fn approximation_of(&self, object: &ReportedObject) -> Option<&ApproximateRoute> {
        self.approximate.get(&(object.kind.clone(), object.object_key()))
    }
    /// Notes that the findings of `types` at `field` of `object` are uncertain. An empty argument stands for all.
    pub fn add_doubt(&mut self, object: &KindAndKey, field: &str, types: &'static [FindingType], why: &str) {
        self.doubts.entry(object.clone()).or_default().push(Doubt {
            field: field.to_owned(),
            types,
            why: why.to_owned(),
        });
    }

    /// The doubts about the findings of `object`.
    pub fn doubts_of(&self, object: &ReportedObject) -> &[Doubt] {
        let id = (object.kind.clone(), object.object_key());
        self.doubts.get(&id).map(Vec::as_slice).unwrap_or_default()
    }

    /// Why a request that `route` fails to serve may succeed in the cluster.
    pub fn why_failure_is_uncertain(&self, route: &ReportedObject) -> Option<&str> {
        if let Some(doubt) = self.doubts_of(route).iter().find(|doubt| doubt.types.is_empty()) {
            return Some(&doubt.why);
        }
        let fields = self.fields.get(&(route.kind.clone(), route.object_key()))?;
        let (_, why) = fields.iter().find(|(field, _)| field.contains("Ref"))?;
        Some(why)
    }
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
}
