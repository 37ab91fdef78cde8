//! Checks a fix against what is running, with the preview that `diff` uses. A fix that can't be checked is refused.

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::merge;
use gateway_shared::preview::access::review::review;
use gateway_shared::preview::report::{FindingState, Preview};
use gateway_shared::reports::findings::CERTIFICATE_FOR_ANOTHER_NAME;
use gateway_shared::reports::fix::{Action, Fix};
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::words::list;
use gateway_shared::resources::decode;
use serde_json::Value;

use super::objects;
use crate::args::connection::ConnectionFlags;
use crate::client::QueryClient;
use crate::fix_check::{FixRefusal, PlannedFix};
use crate::input::SourceFile;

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
    own: Vec<ReportedObject>,
}

/// Checks the fixes of one command.
pub(in crate::commands) struct LiveCheck<'c, 'a> {
    client: &'c QueryClient<'a>,
    /// The fixes that were applied, as one. The agent may not have seen them yet.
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
        (self.applied.objects, self.applied.own) = (fix.objects, fix.own);
    }

    /// Checks the fix that gives `file` of a standalone agent the contents `text`.
    pub(super) fn in_file(
        &self,
        planned: &PlannedFix<'_>,
        file: &SourceFile,
        text: &str,
    ) -> Result<CheckedFix, FixRefusal> {
        let old = decode::applied(&file.name, &file.text).objects;
        let mut changed = Vec::new();
        for new in decode::applied(&file.name, text).objects {
            if !old.iter().any(|old| old.object == new.object) {
                changed.push(new.object);
            }
        }
        self.preview(planned, changed)
    }

    /// Checks a fix for an object in the cluster.
    pub(in crate::commands) fn in_cluster(
        &self,
        planned: &PlannedFix<'_>,
        connection: &ConnectionFlags,
    ) -> Result<CheckedFix, FixRefusal> {
        self.require_current_state()?;
        let manifest = match &planned.fix.action {
            Some(Action::Patch(patch)) => {
                let mut manifest = objects::read(connection, patch).map_err(unchecked)?;
                merge::patch::apply(&mut manifest, &patch.operations, "").map_err(|fault| unchecked(fault.message))?;
                manifest
            }
            Some(Action::Create(manifest)) => manifest.clone(),
            Some(Action::Command(_)) | None => return Err(unchecked("it changes no object")),
        };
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

    fn preview(&self, planned: &PlannedFix<'_>, changed: Vec<AnyObject>) -> Result<CheckedFix, FixRefusal> {
        self.require_current_state()?;
        let objects = [self.applied.objects.clone(), changed].concat();
        let own = [self.applied.own.clone(), planned.own()].concat();
        let preview = self.client.preview(&objects).map_err(unchecked)?;
        if let Some(source) = &preview.source {
            let gaps: Vec<&String> = source.unread.iter().map(|it| &it.what).chain(&source.unknown).collect();
            if !gaps.is_empty() {
                return Err(unchecked(format!("not everything can be read: {}", list(gaps, "and"))));
            }
        }
        let changes = preview
            .access
            .as_deref()
            .ok_or_else(|| unchecked("the agent is older than the plugin"))?;
        let mut reachable = review(changes, &own).map_err(FixRefusal::Harmful)?;
        check_certificate(planned.fix, &preview)?;
        reachable.retain(|request| !self.applied.reachable.contains(request));
        Ok(CheckedFix {
            reachable,
            generation: None,
            objects,
            own,
        })
    }
}

/// Refuses a fix that selects a certificate for other hostnames. The agent reads an unused Secret only for a preview.
fn check_certificate(fix: &Fix, preview: &Preview) -> Result<(), FixRefusal> {
    let Some(Action::Patch(patch)) = &fix.action else {
        return Ok(());
    };
    let mut paths = patch.operations.iter().filter_map(|it| it.path.as_deref());
    if !paths.any(|path| path.contains("/certificateRefs")) {
        return Ok(());
    }
    let mut new = preview.findings.iter().filter(|it| it.state == FindingState::New);
    match new.find(|it| it.finding.code == CERTIFICATE_FOR_ANOTHER_NAME.code()) {
        Some(mismatch) => Err(FixRefusal::Harmful(mismatch.finding.cause.clone())),
        None => Ok(()),
    }
}

fn unchecked(why: impl std::fmt::Display) -> FixRefusal {
    FixRefusal::Unchecked(format!("its effect can't be determined: {why}"))
}
