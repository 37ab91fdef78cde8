//! The effect of applying manifests, as data: what `-o json` prints, and what the tables render.

use std::collections::{BTreeMap, BTreeSet};

pub use gateway_api::names::SUPPRESS;
use gateway_findings::installation_check::MigrationDifference;
use gateway_findings::problem::EvidenceKind;
use gateway_findings::report::{API_VERSION, Fact, Finding, ReportSource, ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_trace::request::Request;

use crate::access::AccessChange;

/// The effect that applying manifests would have.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Preview {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `Preview`.
    pub kind: String,
    /// The objects of the manifests.
    pub objects: Vec<AppliedObject>,
    /// The findings from before and after: new ones first, then by severity.
    pub findings: Vec<PreviewFinding>,
    /// The status conditions that would change, on any object.
    pub statuses: Vec<StatusChange>,
    /// The proxy resources that would change.
    pub resources: Vec<ResourceChange>,
    /// Requests that would get a different response. Test requests are derived from the matches of the affected Routes.
    pub requests: Vec<RequestChange>,
    /// How many test requests were skipped, because there are too many or the match is a regular expression.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub untried: usize,
    /// Assumptions about things that can't be known in advance, one sentence each.
    pub assumed: Vec<String>,
    /// What was omitted because the caller may not read it, one sentence each.
    pub hidden: Vec<String>,
    /// Set if no agent answered, and the plugin read the cluster itself.
    pub source: Option<ReportSource>,
    /// What replacing the running controller would change. Only `analyze` reports it, and only without an agent.
    pub migration: Option<Migration>,
    /// The clusters of the files, if they were checked without a running one.
    pub checked: Vec<CheckedCluster>,
    /// What is in the files but wasn't checked, and why, one sentence each.
    pub not_checked: Vec<String>,
    /// The files in directories that are no Kubernetes manifests, or can't be read.
    pub skipped: Vec<String>,
    /// How many of the Routes in the files were checked; absent if no files were read.
    pub coverage: Option<Coverage>,
    /// The files that differ from the other revision in a way that the preview doesn't show.
    pub not_compared: Vec<UncomparedFiles>,
    /// What changes for each match of a Route, for the check of a fix. An older agent omits it, and no command prints it.
    #[cfg_attr(feature = "schemas", schemars(skip))]
    pub access: Option<Vec<AccessChange>>,
}

/// What was checked of one cluster in the files.
#[apply(output_struct!)]
pub struct CheckedCluster {
    /// Its name; absent if the files have only one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The number of Gateways.
    pub gateways: usize,
    /// The number of Routes.
    pub routes: usize,
    /// The number of Gateways that weren't checked, because their class seems meant for this controller and has another
    /// `controllerName`. Those of other controllers are among `gateways`.
    pub foreign_gateways: usize,
}

/// How many of the Routes in the files were checked. A Route that several clusters deploy counts once.
#[apply(output_struct!)]
pub struct Coverage {
    /// The number of Routes that were checked.
    pub checked_routes: usize,
    /// How many of those were made from the values of a chart that wasn't rendered.
    pub approximate_routes: usize,
    /// How many of them have no Gateway in the files, so that their attachment and hostnames weren't checked.
    pub routes_without_gateway: usize,
    /// The number of Routes in the files.
    pub total_routes: usize,
    /// Whether `totalRoutes` is exact. It is an estimate if any file or source wasn't read.
    pub is_exact: bool,
    /// Whether the files have Routes, or may have, and none was checked.
    pub is_undetermined: bool,
    /// The one step that would check the most.
    pub next_step: Option<String>,
    /// The files with Routes, policies or Gateways that weren't checked, by reason.
    pub unchecked: Vec<UncheckedFiles>,
}

impl Coverage {
    /// The coverage of a check that leaves out the approximate Routes.
    #[must_use]
    pub fn without_approximate_routes(mut self) -> Self {
        self.checked_routes = self.checked_routes.saturating_sub(self.approximate_routes);
        self.is_undetermined |= self.checked_routes == 0 && self.approximate_routes > 0;
        self.approximate_routes = 0;
        self
    }
}

/// The files that weren't checked for one reason.
#[apply(output_struct!)]
pub struct UncheckedFiles {
    /// The reason.
    pub reason: String,
    /// What would check them.
    pub step: Option<String>,
    /// An estimate of their unchecked Routes.
    pub routes: usize,
    /// Their names.
    pub files: Vec<String>,
}

/// The changed files that weren't compared for one reason.
#[apply(output_struct!)]
pub struct UncomparedFiles {
    /// The reason.
    pub reason: String,
    /// Whether they may have Routes or policies, so that the result is undetermined.
    pub may_have_routes: bool,
    /// Their names.
    pub files: Vec<String>,
}

/// The label of the evidence that names a cluster that has the finding.
pub const IN_CLUSTER: &str = EvidenceKind::InCluster.label();

/// What replacing the running controller with the agent would change.
#[apply(output_struct!)]
pub struct Migration {
    /// The objects that would not be served as they are now.
    pub differences: Vec<MigrationDifference>,
    /// The objects whose traffic would differ on purpose, one sentence for each feature.
    pub behavior: Vec<String>,
    /// Why these lists may be incomplete.
    pub unknown: Option<String>,
}

const fn is_zero(number: &usize) -> bool {
    *number == 0
}

/// How an object or resource changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schemas", schemars(rename = "Change"))]
pub enum ChangeKind {
    /// It is new.
    Created,
    /// It is different.
    Changed,
    /// It is removed.
    Removed,
    /// It stays as it is.
    Unchanged,
}

/// One object of the manifests.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Applied"))]
pub struct AppliedObject {
    /// The object.
    pub object: ReportedObject,
    /// How it changes.
    pub change: ChangeKind,
    /// Its fields that differ.
    pub fields: Vec<FieldChange>,
}

/// One field that differs.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Field"))]
pub struct FieldChange {
    /// Its path.
    pub path: String,
    /// The old value; absent for a new field.
    pub before: Option<String>,
    /// The new value; absent for a removed field.
    pub after: Option<String>,
}

/// A finding, and whether it already existed.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Judged"))]
pub struct PreviewFinding {
    /// Whether the manifests introduce it, leave it or fix it.
    pub state: FindingState,
    /// How it was suppressed; absent if it wasn't.
    pub suppressed: Option<Suppression>,
    /// What is wrong.
    #[serde(flatten)]
    pub finding: Finding,
}

/// Whether a finding is there before and after.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum FindingState {
    /// Only after.
    New,
    /// Before and after.
    Unchanged,
    /// Only before.
    Fixed,
}

/// How a finding was suppressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum Suppression {
    /// By the caller, with a flag.
    Flag,
    /// The object's annotation [`SUPPRESS`].
    Annotation,
}

/// One status condition that would change.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StatusChange {
    /// The object.
    pub object: ReportedObject,
    /// The listener or parent that the condition is for: `listener https`, `infra/edge:https`; empty for the object as
    /// a whole.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub place: String,
    /// The condition's type.
    pub condition: String,
    /// Its current status and reason, `False (BackendNotFound)`; absent for a new condition.
    pub before: Option<String>,
    /// Its status and reason afterwards; absent for a removed condition.
    pub after: Option<String>,
    /// Its message afterwards.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// One resource of a fleet that would change.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ResourceChange {
    /// The fleet's IR key.
    pub fleet: String,
    /// Its type: `cluster`, `route configuration`.
    pub r#type: String,
    /// Its name.
    pub name: String,
    /// How it changes.
    pub change: ChangeKind,
    /// Its fields that differ, except those that hold secrets.
    pub fields: Vec<FieldChange>,
}

/// One request that would get a different response.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RequestChange {
    /// The request.
    pub request: Request,
    /// The Route whose match the request is derived from; absent if the caller may not get that Route, in which case
    /// the request is hidden too.
    pub made_from: Option<ReportedObject>,
    /// The Gateway it is sent to.
    pub gateway: ReportedObject,
    /// The cluster of that Gateway, if the files have several.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// Its outcome now.
    pub before: PreviewOutcome,
    /// Its outcome afterwards.
    pub after: PreviewOutcome,
    /// Whether it needs authentication or authorization now, and will reach a backend without.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub opens: bool,
    /// Why it may still succeed, if its failure rests on a partial result or an assumption.
    pub uncertain: Option<String>,
}

/// The outcome of a request.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Ending"))]
pub struct PreviewOutcome {
    /// The Route that matches it.
    pub route: Option<ReportedObject>,
    /// The rule of that Route, from 0.
    pub rule: Option<usize>,
    /// The response.
    pub answer: String,
    /// Whether the response is one that the Routes' authors intended.
    pub good: bool,
    /// The processing steps that occur in this outcome but not in the other.
    pub differs: Vec<String>,
}

/// Sorts new findings first, then by severity.
pub(crate) fn sort(findings: &mut [PreviewFinding]) {
    findings.sort_by(|a, b| {
        a.state
            .cmp(&b.state)
            .then(a.finding.severity.cmp(&b.finding.severity))
            .then_with(|| a.finding.object.cmp(&b.finding.object))
    });
}

impl Preview {
    /// An empty preview.
    pub fn new() -> Self {
        Self {
            api_version: API_VERSION.to_owned(),
            kind: "Preview".to_owned(),
            objects: Vec::new(),
            findings: Vec::new(),
            statuses: Vec::new(),
            resources: Vec::new(),
            requests: Vec::new(),
            untried: 0,
            assumed: Vec::new(),
            hidden: Vec::new(),
            source: None,
            migration: None,
            checked: Vec::new(),
            not_checked: Vec::new(),
            skipped: Vec::new(),
            coverage: None,
            not_compared: Vec::new(),
            access: None,
        }
    }

    /// The previews of the clusters in one tree, each with its name, as one. What several have is listed once.
    pub fn of_clusters(previews: Vec<(&str, Self)>) -> Self {
        let mut merged = Self::new();
        merged.assumed = merged_lines(&previews, |preview| &preview.assumed);
        merged.not_checked = merged_lines(&previews, |preview| &preview.not_checked);

        let has_several_clusters = previews.len() > 1;
        let mut findings = MergedFindings::default();
        for (name, preview) in previews {
            let cluster = has_several_clusters.then_some(name);
            for finding in preview.findings {
                findings.add(finding, cluster);
            }
            add_missing(&mut merged.objects, preview.objects, |applied| applied.object.clone());
            add_missing(&mut merged.statuses, preview.statuses, |change| change.object.clone());
            add_missing(&mut merged.resources, preview.resources, |change| change.name.clone());
            merged.requests.extend(preview.requests);
            merged.checked.extend(preview.checked);
            merged.untried += preview.untried;
        }

        merged.findings = findings.in_order;
        sort(&mut merged.findings);
        merged
    }

    /// Adds findings on the manifests themselves.
    pub fn add(&mut self, findings: Vec<Finding>) {
        let judged = findings.into_iter().map(|finding| PreviewFinding {
            state: FindingState::New,
            suppressed: None,
            finding,
        });
        self.findings.extend(judged);
        sort(&mut self.findings);
    }

    /// Suppresses the findings with one of `codes`. They stay in the list.
    pub fn suppress(&mut self, codes: &[String]) {
        let is_meant = |finding: &Finding| codes.iter().any(|code| code.eq_ignore_ascii_case(&finding.code));
        for judged in self.findings.iter_mut().filter(|judged| is_meant(&judged.finding)) {
            judged.suppressed.get_or_insert(Suppression::Flag);
        }
    }

    /// Whether no Route of the files was checked, or a change that may be to a Route or policy wasn't compared.
    pub fn is_undetermined(&self) -> bool {
        self.coverage.as_ref().is_some_and(|coverage| coverage.is_undetermined)
            || self.not_compared.iter().any(|group| group.may_have_routes)
    }

    /// Whether the manifests introduce a problem: a new error, or a bad response in place of a good one.
    pub fn is_worse(&self) -> bool {
        let is_new = |judged: &PreviewFinding| {
            judged.state == FindingState::New
                && judged.suppressed.is_none()
                && judged.finding.severity == Severity::Error
        };
        self.findings.iter().any(is_new)
            || self
                .requests
                .iter()
                .any(|request| request.before.good && !request.after.good && request.uncertain.is_none())
    }
}

/// The findings of several clusters, each once.
#[derive(Default)]
struct MergedFindings {
    in_order: Vec<PreviewFinding>,
    /// The position of each in `in_order`.
    positions: BTreeMap<MergeKey, usize>,
}

/// What makes the findings of two clusters the same.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MergeKey {
    state: FindingState,
    code: String,
    object: ReportedObject,
    path: Option<String>,
    cause: String,
}

impl MergedFindings {
    /// Adds `found` unless it is there already, and names `cluster` in its evidence.
    fn add(&mut self, found: PreviewFinding, cluster: Option<&str>) {
        let key = MergeKey {
            state: found.state,
            code: found.finding.code.clone(),
            object: found.finding.object.clone(),
            path: found.finding.path.clone(),
            cause: found.finding.cause.clone(),
        };
        let end = self.in_order.len();
        let position = *self.positions.entry(key).or_insert(end);
        if position == end {
            self.in_order.push(found);
        }

        if let Some(cluster) = cluster
            && let Some(merged) = self.in_order.get_mut(position)
        {
            add_missing(
                &mut merged.finding.evidence,
                vec![Fact::new(IN_CLUSTER, cluster)],
                |fact| fact.text.clone(),
            );
        }
    }
}

/// Appends those of `more` that `items` doesn't have yet. Only items with the same `key` are compared.
fn add_missing<T: PartialEq, K: Ord>(items: &mut Vec<T>, mut more: Vec<T>, key: impl Fn(&T) -> K) {
    let mut known: BTreeMap<K, Vec<&T>> = BTreeMap::new();
    for item in items.iter() {
        known.entry(key(item)).or_default().push(item);
    }
    more.retain(|item| known.get(&key(item)).is_none_or(|similar| !similar.contains(&item)));
    items.extend(more);
}

/// The `lines` of all `previews`, each once. One that holds in some clusters only begins with their names.
fn merged_lines(previews: &[(&str, Preview)], lines: impl Fn(&Preview) -> &Vec<String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut merged = Vec::new();
    for line in previews.iter().flat_map(|(_, preview)| lines(preview)) {
        if !seen.insert(line) {
            continue;
        }
        let clusters: Vec<&str> = previews
            .iter()
            .filter(|(_, preview)| lines(preview).contains(line))
            .map(|(name, _)| *name)
            .collect();
        if clusters.len() == previews.len() {
            merged.push(line.clone());
        } else {
            merged.push(format!("in {}, {line}", list(clusters, "and")));
        }
    }
    merged
}

impl Default for Preview {
    fn default() -> Self {
        Self::new()
    }
}
