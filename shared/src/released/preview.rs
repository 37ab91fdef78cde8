//! The frozen `Preview`, and the functions that compare two translations.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::report::ReportSource;
use gateway_legacy::AddLinks as _;
use gateway_offline::revisions::{self, Revision};
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_preview::report::{
    self as current, AppliedObject, CheckedCluster, Coverage, FindingState, Migration, RequestChange, ResourceChange,
    StatusChange, Suppression, UncomparedFiles,
};
use gateway_preview::same_mistake;
use gateway_reports::direct::reading::ClusterRead;
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_resources::Resources;

use super::findings::Finding;
use super::frozen::{Frozen, frozen, json_of_current};
use gateway_preview::access::AccessChange;

json_of_current!(Preview, PreviewFinding);

frozen! {
    /// The effect that applying manifests would have.
    #[derive(Clone, Debug, PartialEq)]
    struct Preview of current::Preview {
        /// [`API_VERSION`].
        api_version: String,
        /// `Preview`.
        kind: String,
        /// The objects of the manifests.
        objects: Vec<AppliedObject>,
        /// The findings from before and after: new ones first, then by severity.
        findings: Vec<PreviewFinding> as frozen,
        /// The status conditions that would change, on any object.
        statuses: Vec<StatusChange>,
        /// The proxy resources that would change.
        resources: Vec<ResourceChange>,
        /// Requests that would get a different response. Test requests are derived from the matches of the affected Routes.
        requests: Vec<RequestChange>,
        /// How many test requests were skipped, because there are too many or the match is a regular expression.
        untried: usize,
        /// Assumptions about things that can't be known in advance, one sentence each.
        assumed: Vec<String>,
        /// What was omitted because the caller may not read it, one sentence each.
        hidden: Vec<String>,
        /// Set if no agent answered, and the plugin read the cluster itself.
        source: Option<ReportSource>,
        /// What replacing the running controller would change. Only `analyze` reports it, and only without an agent.
        migration: Option<Migration>,
        /// The clusters of the files, if they were checked without a running one.
        checked: Vec<CheckedCluster>,
        /// What is in the files but wasn't checked, and why, one sentence each.
        not_checked: Vec<String>,
        /// The files in directories that are no Kubernetes manifests, or can't be read.
        skipped: Vec<String>,
        /// How many of the Routes in the files were checked; absent if no files were read.
        coverage: Option<Coverage>,
        /// The files that differ from the other revision in a way that the preview doesn't show.
        not_compared: Vec<UncomparedFiles>,
        /// What changes for each match of a Route, for the check of a fix. An older agent omits it, and no command prints it.
        access: Option<Vec<AccessChange>>,
    }
}

impl Default for Preview {
    fn default() -> Self {
        Self::freeze(current::Preview::default())
    }
}

impl Preview {
    /// A preview in which nothing changes.
    pub fn new() -> Self {
        Self::freeze(current::Preview::new())
    }

    /// One preview for several clusters, from the name and the preview of each.
    pub fn of_clusters(previews: Vec<(&str, Self)>) -> Self {
        let thawed = previews
            .into_iter()
            .map(|(name, preview)| (name, preview.thaw().with_links()));
        Self::freeze(current::Preview::of_clusters(thawed.collect()))
    }

    /// Adds `findings` as new ones.
    pub fn add(&mut self, findings: Vec<Finding>) {
        let mut thawed = self.thaw().with_links();
        thawed.add(findings.thaw().with_links());
        *self = Self::freeze(thawed);
    }

    /// Takes the findings with these `codes` out of the result.
    pub fn suppress(&mut self, codes: &[String]) {
        let mut thawed = self.thaw();
        thawed.suppress(codes);
        *self = Self::freeze(thawed);
    }

    /// Whether its result can't be determined.
    pub fn is_undetermined(&self) -> bool {
        self.thaw().is_undetermined()
    }

    /// Whether the change makes something worse.
    pub fn is_worse(&self) -> bool {
        self.thaw().is_worse()
    }
}

frozen! {
    /// A finding, and whether it already existed.
    #[derive(Clone, Debug, PartialEq, Eq)]
    struct PreviewFinding of current::PreviewFinding {
        /// Whether the manifests introduce it, leave it or fix it.
        state: FindingState,
        /// How it was suppressed; absent if it wasn't.
        suppressed: Option<Suppression>,
        /// What is wrong.
        finding: Finding as frozen,
    }
}

/// `findings`, with those that have one mistake as their cause joined into one.
pub fn join(findings: Vec<PreviewFinding>) -> Vec<PreviewFinding> {
    let mut thawed = findings.thaw();
    for found in &mut thawed {
        found.finding.add_links();
    }
    Frozen::freeze(same_mistake::join(thawed))
}

/// What applying `objects` would change in `before`.
pub fn preview(before: &Resources, objects: &[AnyObject], config: &Config, nameable: &VisibleObjects) -> Preview {
    Frozen::freeze(gateway_preview::preview(before, objects, config, nameable))
}

/// Like [`preview`], starting from `cache`.
pub fn preview_with(
    cache: pipeline::Cache,
    before: &Resources,
    objects: &[AnyObject],
    config: &Config,
    nameable: &VisibleObjects,
) -> Preview {
    Frozen::freeze(gateway_preview::preview_with(cache, before, objects, config, nameable))
}

/// What applying `manifests` would change in a cluster without an agent, and why that may be wrong.
pub fn preview_in_cluster(
    outcome: &PipelineOutput,
    reading: &ClusterRead,
    manifests: &[AnyObject],
) -> (Preview, Vec<String>) {
    let (preview, doubts) = gateway_offline::cluster::preview::preview(outcome, reading, manifests);
    (Frozen::freeze(preview), doubts)
}

/// What differs between two revisions of the files of the cluster `name`.
pub fn compare(name: &str, before: &Revision, after: &Revision, now: Option<Timestamp>) -> Preview {
    Frozen::freeze(revisions::compare(name, before, after, now))
}

/// Like [`compare`], with the runtime flags of each revision.
pub fn compare_with_flags(
    name: &str,
    before: (&Revision, Option<Arc<RuntimeFlags>>),
    after: (&Revision, Option<Arc<RuntimeFlags>>),
    now: Option<Timestamp>,
) -> Preview {
    Frozen::freeze(revisions::compare_with_flags(name, before, after, now))
}
