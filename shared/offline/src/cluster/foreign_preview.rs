//! Previews manifests in a cluster that may have other controllers.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_findings::catalogue::{NOT_READ, PARENT_KIND_NOT_SERVED, has_code};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_pipeline::{Cache, PipelineOutput};
use gateway_preview::Translations;
use gateway_preview::report::{ChangeKind, Preview, PreviewFinding};
use gateway_reports::direct::reading::ClusterRead;
use gateway_reports::facts::ExplainContext;
use gateway_reports::filter::Filter;
use gateway_reports::status::{ObjectState, status};
use serde_json::Value;

use super::preview::{sources, with_unknowns};
use crate::other_controllers::{in_cluster, layers, owner_of};

/// A cluster whose objects are judged whichever controller serves them.
#[derive(Debug)]
pub struct JudgedCluster<'a> {
    /// Its translation.
    pub outcome: &'a PipelineOutput,
    /// What is known beside its objects.
    pub reading: &'a ClusterRead,
    /// Its objects, with their statuses.
    pub objects: &'a [(ObjectKind, Value)],
    /// The classes of other controllers whose errors aren't warnings.
    pub named_classes: &'a [String],
}

impl JudgedCluster<'_> {
    /// The preview of `manifests`, and the reasons why it is incomplete. If there is a preview `of_agent`, only the
    /// part about other controllers is added to that.
    pub fn preview(&self, manifests: &[AnyObject], of_agent: Option<Preview>) -> (Preview, Vec<String>) {
        let outcome = self.outcome;
        let translations = Translations::new(Cache::default(), &outcome.resources, manifests, &outcome.config);
        let sources = sources(self.reading, manifests);
        let context = |translated| ExplainContext::new(translated, &sources, None);
        let [old_others, new_others] = [&translations.current, &translations.proposed].map(|translated| {
            let mut others = in_cluster(&context(translated), self.objects, self.named_classes);
            if !manifests.is_empty() {
                // No status confirms an object that isn't applied yet, so both sides are judged as files are.
                others.statuses = None;
            }
            others
        });
        let current = context(&translations.current).with_other_controllers(&old_others);
        let proposed = context(&translations.proposed).with_other_controllers(&new_others);

        let (mut preview, mut unknown) = with_unknowns(
            translations.compare(&current, &proposed),
            outcome,
            self.reading,
            manifests,
        );
        if let Some(ours) = of_agent {
            let is_theirs = |object: &ReportedObject| {
                has_other_controller(&current, object) || has_other_controller(&proposed, object)
            };
            if !preview.objects.iter().any(|applied| is_theirs(&applied.object)) {
                unknown.clear();
                preview.hidden.clear();
            }
            preview.findings.retain(|entry| is_theirs(&entry.finding.object));
            preview.requests.retain(|change| is_theirs(&change.gateway));
            preview = join(ours, preview, &proposed);
        }
        if manifests.is_empty() && proposed.adopted().is_some() {
            unknown.extend(self.reading.unread.of_routing());
            unknown.extend(why_unconfirmed(&proposed));
        }
        unknown.extend(why_references_unread(&proposed, &preview));
        unknown.sort();
        unknown.dedup();
        preview.not_checked.extend_from_slice(&new_others.not_checked);
        (preview, unknown)
    }
}

/// Whether another controller serves `object`, wholly or at some parents.
fn has_other_controller(context: &ExplainContext<'_>, object: &ReportedObject) -> bool {
    ExplainKind::parse(&object.kind).is_some_and(|kind| layers(context, kind, &object.object_key()).is_some())
}

/// Whether only other controllers serve `object`.
pub fn is_left_to_others(context: &ExplainContext<'_>, object: &ReportedObject) -> bool {
    ObjectKind::named(&object.kind).is_some_and(|kind| owner_of(context, kind, &object.object_key()).is_some())
}

/// Why `status` shows an object of another controller as unknown.
fn why_unconfirmed(context: &ExplainContext<'_>) -> Option<String> {
    let mut rows = status(context, &Filter::default()).items.into_iter();
    let row = rows.find(|row| row.state == ObjectState::Unknown && is_left_to_others(context, &row.object))?;
    Some(format!("for {}, {}", row.object, row.why))
}

/// The agent's preview `ours`, with the findings and requests of `theirs`.
fn join(mut ours: Preview, mut theirs: Preview, proposed: &ExplainContext<'_>) -> Preview {
    ours.findings.retain(|PreviewFinding { finding, .. }| {
        !has_code(finding, &[PARENT_KIND_NOT_SERVED]) || !is_left_to_others(proposed, &finding.object)
    });
    // Both report on a Route that has a parent of each.
    theirs.findings.retain(|PreviewFinding { finding, .. }| {
        let mut known = ours.findings.iter().map(|entry| &entry.finding);
        !has_code(finding, &[NOT_READ])
            && !known.any(|own| own.code == finding.code && own.object == finding.object && own.path == finding.path)
    });
    ours.findings.extend(theirs.findings);
    ours.findings.sort_by_key(|entry| (entry.state, entry.finding.severity));
    ours.requests.extend(theirs.requests);
    ours.hidden.extend(theirs.hidden);
    ours.untried = ours.untried.max(theirs.untried);
    ours
}

/// Why the Services and Secrets are unknown that the changed objects of other controllers refer to. The adopted
/// translation has placeholders for them, so no finding says it.
fn why_references_unread(context: &ExplainContext<'_>, preview: &Preview) -> Vec<String> {
    let Some(adopted) = context.adopted() else {
        return Vec::new();
    };
    let mut changed = Vec::new();
    for applied in &preview.objects {
        if applied.change != ChangeKind::Unchanged
            && has_other_controller(context, &applied.object)
            && let Some(kind) = ObjectKind::named(&applied.object.kind)
        {
            changed.push((kind, applied.object.object_key()));
        }
    }

    let mut reasons = Vec::new();
    for kind in [ObjectKind::Service, ObjectKind::Secret] {
        for (key, usage) in adopted.usages(kind).iter() {
            if let Some(why) = context.why_unread(kind, key)
                && usage.users.iter().any(|user| changed.contains(user))
            {
                reasons.push(why);
            }
        }
    }
    reasons
}
