//! Checks a fix against what is running, with the preview that `diff` uses. A fix that can't be checked is refused.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_findings::catalogue::CERTIFICATE_FOR_ANOTHER_NAME;
use gateway_findings::fix::{Action, Fix};
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;
use gateway_ir::merge;
use gateway_plugin_input::input::SourceFile;
use gateway_preview::report::{FindingState, Preview, PreviewFinding};
use gateway_resources::decode;
use serde_json::Value;

use super::objects;
use crate::args::connection::ConnectionFlags;
use crate::client::QueryClient;
use crate::fix_check::{FixRefusal, PlannedFix};
use crate::fix_review::review;

/// A fix that may be applied.
#[derive(Default)]
pub(in crate::commands) struct CheckedFix {
    /// The requests that it makes reachable.
    pub(in crate::commands) reachable: Vec<String>,
    /// The generation of the object that it patches in a cluster.
    pub(super) generation: Option<i64>,
    /// The objects as it leaves them.
    objects: Vec<AnyObject>,
    /// The objects that it is meant for.
    affected: Vec<ReportedObject>,
}

/// Checks the fixes of one command.
pub(in crate::commands) struct LiveCheck<'c, 'a> {
    client: &'c QueryClient<'a>,
    /// All fixes that were applied so far, combined. The agent may not have seen them yet.
    applied: CheckedFix,
}

impl<'c, 'a> LiveCheck<'c, 'a> {
    pub(in crate::commands) fn new(client: &'c QueryClient<'a>) -> Self {
        Self {
            client,
            applied: CheckedFix::default(),
        }
    }

    /// Makes `fix` a part of the later checks.
    pub(super) fn record(&mut self, fix: CheckedFix) {
        self.applied.reachable.extend(fix.reachable);
        self.applied.objects = fix.objects;
        self.applied.affected = fix.affected;
    }

    /// Checks the fix that gives `file` of a standalone agent the contents `text`.
    pub(super) fn in_file(
        &self,
        planned: &PlannedFix<'_>,
        file: &SourceFile,
        text: &str,
    ) -> Result<CheckedFix, FixRefusal> {
        self.preview(planned, changed_objects(file, text)?)
    }

    /// Checks a fix for an object in the cluster.
    pub(in crate::commands) fn in_cluster(
        &self,
        planned: &PlannedFix<'_>,
        connection: &ConnectionFlags,
    ) -> Result<CheckedFix, FixRefusal> {
        self.require_current_state()?;
        let manifest = fixed_manifest(planned.fix, connection)?;
        let kind = manifest.get("kind").and_then(Value::as_str).and_then(ObjectKind::named);
        let kind = kind.ok_or_else(|| unchecked("the kind of its object is unknown"))?;
        let object = decode::object(kind, &manifest).map_err(|fault| unchecked(fault.message))?;
        let generation = manifest.pointer("/metadata/generation").and_then(Value::as_i64);
        Ok(CheckedFix {
            generation,
            ..self.preview(planned, vec![object])?
        })
    }

    fn require_current_state(&self) -> Result<(), FixRefusal> {
        match self.client.bundle() {
            Some(_) => Err(unchecked("a support bundle doesn't have the current objects")),
            None => Ok(()),
        }
    }

    /// Previews the `changed` objects together with the earlier fixes, and refuses the fix if that opens or breaks
    /// something.
    fn preview(&self, planned: &PlannedFix<'_>, changed: Vec<AnyObject>) -> Result<CheckedFix, FixRefusal> {
        self.require_current_state()?;
        let objects = [self.applied.objects.clone(), changed].concat();
        let affected = [self.applied.affected.clone(), planned.affected_objects()].concat();

        let preview = self.client.preview(&objects).map_err(unchecked)?;
        require_complete(&preview)?;
        let Some(access_changes) = preview.access.as_deref() else {
            return Err(unchecked("the agent is older than the plugin"));
        };
        let mut reachable = review(access_changes, &affected).map_err(FixRefusal::Harmful)?;
        check_certificate(planned.fix, &preview)?;

        reachable.retain(|request| !self.applied.reachable.contains(request));
        Ok(CheckedFix {
            reachable,
            generation: None,
            objects,
            affected,
        })
    }
}

/// The objects that are new or different if `file` gets the contents `text`.
fn changed_objects(file: &SourceFile, text: &str) -> Result<Vec<AnyObject>, FixRefusal> {
    let before = decode::applied(&file.name, &file.text);
    let after = decode::applied(&file.name, text);
    let mut changed = Vec::new();
    for new in after.objects {
        if !before.objects.iter().any(|old| old.object == new.object) {
            changed.push(new.object);
        }
    }

    // The edit is then in an object that can't be decoded, and a preview without it would find nothing.
    if changed.is_empty()
        && let Some(error) = after.errors.first()
    {
        return Err(unchecked(error));
    }
    Ok(changed)
}

/// The manifest of the object in the cluster as `fix` would leave it.
fn fixed_manifest(fix: &Fix, connection: &ConnectionFlags) -> Result<Value, FixRefusal> {
    match &fix.action {
        Some(Action::Patch(patch)) => {
            let mut manifest = objects::read(connection, patch).map_err(unchecked)?;
            merge::patch::apply(&mut manifest, &patch.operations, "").map_err(|fault| unchecked(fault.message))?;
            Ok(manifest)
        }
        Some(Action::Create(manifest)) => Ok(manifest.clone()),
        Some(Action::Command(_)) | None => Err(unchecked("it changes no object")),
    }
}

/// Refuses a preview that was made without some of the cluster's objects.
fn require_complete(preview: &Preview) -> Result<(), FixRefusal> {
    let Some(source) = &preview.source else {
        return Ok(());
    };
    let unread = source.unread.iter().map(|item| &item.what);
    let gaps: Vec<&String> = unread.chain(&source.unknown).collect();
    if gaps.is_empty() {
        return Ok(());
    }
    Err(unchecked(format!("not everything can be read: {}", list(gaps, "and"))))
}

/// Refuses a fix that selects a certificate for other hostnames. The agent reads an unused Secret only for a preview.
fn check_certificate(fix: &Fix, preview: &Preview) -> Result<(), FixRefusal> {
    let Some(Action::Patch(patch)) = &fix.action else {
        return Ok(());
    };
    let mut paths = patch
        .operations
        .iter()
        .filter_map(|operation| operation.path.as_deref());
    if !paths.any(|path| path.contains("/certificateRefs")) {
        return Ok(());
    }

    for PreviewFinding { state, finding, .. } in &preview.findings {
        if *state == FindingState::New && finding.code == CERTIFICATE_FOR_ANOTHER_NAME.code() {
            return Err(FixRefusal::Harmful(finding.cause.clone()));
        }
    }
    Ok(())
}

fn unchecked(why: impl std::fmt::Display) -> FixRefusal {
    FixRefusal::Unchecked(format!("its effect can't be determined: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The changed objects if a fix corrects the parent of a Route with these `hostnames`.
    fn fix_parent(hostnames: &str) -> Result<Vec<AnyObject>, FixRefusal> {
        let route = |parent: &str| {
            format!(
                "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: shop}}\n\
                 spec: {{parentRefs: [{{name: {parent}}}], hostnames: {hostnames}}}\n"
            )
        };
        let file = SourceFile {
            name: "route.yaml".to_owned(),
            path: None,
            text: route("egde"),
        };
        changed_objects(&file, &route("edge"))
    }

    #[test]
    fn fix_for_an_object_that_cannot_be_decoded_is_unchecked() {
        assert!(matches!(fix_parent("[shop.example.com]"), Ok(changed) if changed.len() == 1));
        assert!(matches!(fix_parent("1"), Err(FixRefusal::Unchecked(why)) if why.contains("route.yaml")));
    }
}
