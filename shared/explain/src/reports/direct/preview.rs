//! Previews manifests on top of a cluster of which parts may be unread.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;

use super::reading::ClusterRead;
use crate::preview::preview_from;
use crate::preview::report::{ChangeKind, FindingState, Preview, PreviewFinding};
use crate::reports::facts::sources::Sources;
use crate::reports::facts::visibility::VisibleObjects;
use crate::reports::findings::{NOT_READ, has_code};
use crate::reports::report::ReportedObject;
use gateway_pipeline::{Cache, PipelineOutput};

/// The preview of `manifests`, and the reasons why it is incomplete. Without manifests, it has the findings of the
/// cluster's own objects as new ones.
pub fn preview(outcome: &PipelineOutput, reading: &ClusterRead, manifests: &[AnyObject]) -> (Preview, Vec<String>) {
    // Stored statuses say nothing about objects that aren't applied yet, and both sides must be judged alike.
    let statuses = if manifests.is_empty() {
        reading.statuses.clone()
    } else {
        BTreeMap::new()
    };
    let compared = ClusterRead {
        statuses,
        unread: reading.unread.clone(),
        stand_ins: reading.stand_ins.clone(),
    };
    let sources = Sources {
        cluster: Some(compared),
        ..Sources::default()
    };
    let PipelineOutput {
        resources,
        config,
        translation: _,
        snapshots: _,
    } = outcome;
    let mut preview = preview_from(
        Cache::default(),
        resources,
        manifests,
        config,
        &VisibleObjects::Everything,
        &sources,
    );
    preview
        .findings
        .retain(|it| it.state != FindingState::Fixed || !has_code(&it.finding, &[NOT_READ]));
    if manifests.is_empty() {
        preview
            .findings
            .iter_mut()
            .for_each(|judged| judged.state = FindingState::New);
    } else {
        preview
            .assumed
            .push("the running controller translates the manifests as the plugin does".to_owned());
    }
    let is_changed = |object: &ReportedObject| {
        let mut changed = preview
            .objects
            .iter()
            .filter(|applied| applied.change != ChangeKind::Unchanged);
        changed.any(|applied| (&applied.object.kind, applied.object.key()) == (&object.kind, object.key()))
    };
    let is_open = |it: &&PreviewFinding| {
        has_code(&it.finding, &[NOT_READ]) && (it.state == FindingState::New || is_changed(&it.finding.object))
    };
    let mut unknown: BTreeSet<String> = preview
        .findings
        .iter()
        .filter(is_open)
        .map(|it| it.finding.cause.clone())
        .collect();
    if !manifests.is_empty() {
        let gateways = reading
            .stand_ins
            .iter()
            .filter(|(kind, _)| *kind == ObjectKind::Gateway);
        unknown.extend(gateways.filter_map(|(kind, key)| reading.unread.object(*kind, key)));
        let new = manifests
            .iter()
            .filter(|it| resources.metadata(it.kind(), &it.key()).is_none());
        unknown.extend(new.filter_map(|object| reading.unread.object(object.row(), &object.key())));
    }
    if !manifests.is_empty() && !unknown.is_empty() {
        (preview.statuses, preview.requests, preview.resources) = (Vec::new(), Vec::new(), Vec::new());
        preview
            .hidden
            .push("changes to statuses, requests and Envoy resources: they depend on unread objects".to_owned());
    }
    (preview, unknown.into_iter().collect())
}
