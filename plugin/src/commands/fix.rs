//! `explain --fix`: prints or applies the first fix for each object.

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::fix::{Action, Fix, Patch, edit};
use gateway_shared::reports::report::{Report, Verdict};
use gateway_shared::reports::words::list;
use kube::api::{DynamicObject, GroupVersionKind, Patch as KubePatch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::args::connection::ConnectionFlags;
use crate::args::output::{DocumentFormat, Format};
use crate::args::source::AgentFlags;
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::SourceFile;
use crate::installation::prompt;
use crate::render::printer::Printer;

/// Prints the fixes as a script, with their descriptions as comments. `kubectl patch` can't reach the objects of a
/// standalone agent, so for those the script runs `--fix=apply`, with the flags in `in_files` that select that agent.
///
/// # Errors
/// When the output can't be written.
pub(super) fn print(
    reports: &[Report],
    format: Format,
    in_files: Option<&AgentFlags>,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let mut fixes = Vec::new();
    for (report, fix) in self::fixes(reports, printer) {
        let mut fix = fix.clone();
        if let (Some(flags), Some(Action::Patch(_) | Action::Create(_))) = (in_files, &fix.action) {
            let again =
                flags.agent.iter().fold(report.object.explain_command(), |it, agent| it.option("--agent", agent));
            fix.action = Some(Action::Command(again.words("--fix=apply").into()));
        }
        fixes.push(fix);
    }
    match format {
        _ if fixes.is_empty() => Ok(()),
        Format::Json => printer.documents(DocumentFormat::Json, &fixes),
        Format::Yaml => printer.documents(DocumentFormat::Yaml, &fixes),
        Format::Table | Format::Wide | Format::Name => {
            let script = |fix: &Fix| Some(format_line!("# {}", fix.text) + &fix.script()? + "\n");
            printer.data(&fixes.iter().filter_map(script).collect::<String>())
        }
    }
}

/// The first fix of each report. Prints a note for a report that has none.
pub(super) fn fixes<'r>(reports: &'r [Report], printer: &mut Printer<'_>) -> Vec<(&'r Report, &'r Fix)> {
    let mut fixes = Vec::new();
    for report in reports {
        match report.fix() {
            Some(fix) => fixes.push((report, fix)),
            None if report.has_findings() => {
                printer.note(&format!(
                    "{}: no automatic fix is available; run without --fix to see the findings",
                    report.object
                ));
            }
            None if report.source.is_some() && report.verdict == Verdict::Unknown => {
                printer.note(&format!("{}: its state is unknown; run without --fix to see why", report.object));
            }
            None => printer.note(&format!("{}: nothing needs to be fixed", report.object)),
        }
    }
    fixes
}

/// The exit code: a problem if something is broken and has no fix.
pub(super) fn exit_for_unfixed(reports: &[Report]) -> Exit {
    let is_left = |report: &Report| report.fix().is_none() && report.first_broken().is_some();
    if reports.iter().any(is_left) { Exit::Problem } else { Exit::Success }
}

/// Applies the fixes to the files of a standalone agent, leaving the rest of each file alone.
///
/// # Errors
/// When a file can't be changed or written. Earlier files stay changed.
pub(super) fn apply_to_files(
    reports: &[Report],
    mut files: Vec<SourceFile>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut exit = exit_for_unfixed(reports);
    for (report, fix) in fixes(reports, printer) {
        let changed = match &fix.action {
            Some(Action::Patch(patch)) => patch_file(&files, patch)?,
            Some(Action::Create(manifest)) => {
                let origin = report.object.origin.as_deref().and_then(|origin| origin.rsplit_once(':'));
                let index =
                    files.iter().position(|file| origin.is_some_and(|(name, _)| name == file.name)).unwrap_or(0);
                let text =
                    files.get(index).map(|file| edit::with_object(&file.text, manifest).map(|text| (index, text)));
                text.transpose().map_err(|why| manual_fix_error(fix, &why))?
            }
            Some(Action::Command(_)) | None => None,
        };
        let Some((index, text)) = changed else {
            printer.note(&format!("the fix doesn't apply to these files, so make it by hand: {}", fix.text));
            exit = Exit::Problem;
            continue;
        };
        let Some(file) = files.get_mut(index) else { continue };
        if let Some(path) = &file.path {
            std::fs::write(path, &text)
                .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", file.name)))?;
        }
        printer.note(&format!("{}: {}", file.name, fix.text));
        file.text = text;
    }
    Ok(exit)
}

/// The index of the file that holds the object that `patch` changes, and its patched text. The last such file wins.
fn patch_file(files: &[SourceFile], patch: &Patch) -> Result<Option<(usize, String)>, Failure> {
    for (index, file) in files.iter().enumerate().rev() {
        let text = edit::patched(&file.text, patch).map_err(|why| {
            let message = format!("{}: {why}", file.name);
            Failure::new(Exit::BadInput, message).hint("print the change: --fix without `=apply`")
        })?;
        if let Some(text) = text {
            return Ok(Some((index, text)));
        }
    }
    Ok(None)
}

fn manual_fix_error(fix: &Fix, why: &str) -> Failure {
    Failure::new(Exit::BadInput, why).hint(format!("fix it by hand: {}", fix.text))
}

/// Applies the fixes in the cluster, asking for confirmation of each.
///
/// # Errors
/// When there is no terminal to confirm on, or the API server refuses.
pub(super) fn apply_to_cluster(
    reports: &[Report],
    connection: &ConnectionFlags,
    yes: bool,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut exit = exit_for_unfixed(reports);
    for (_, fix) in fixes(reports, printer) {
        printer.note(&fix.text);
        let Some(action @ (Action::Patch(_) | Action::Create(_))) = &fix.action else {
            printer.note("this fix can't be applied automatically: run it yourself");
            exit = Exit::Problem;
            continue;
        };
        if !prompt::confirm("Apply this fix?", yes, false)? {
            exit = Exit::Problem;
            continue;
        }
        cluster::block_on(async { run(&Cluster::connect(connection).await?, action).await })?;
        printer.note(&match action {
            Action::Patch(patch) => {
                let fields = list(patch.operations.iter().filter_map(|operation| operation.path.as_ref()), "and");
                format!("changed {fields} of {} {}", patch.kind, ObjectKey::new(&patch.namespace, &patch.name))
            }
            Action::Create(manifest) => {
                let text = |pointer: &str| manifest.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
                format!(
                    "created {} {}",
                    text("/kind"),
                    ObjectKey::new(text("/metadata/namespace"), text("/metadata/name"))
                )
            }
            Action::Command(command) => format!("ran {command}"),
        });
    }
    Ok(exit)
}

/// Applies `action` through the API server.
async fn run(cluster: &Cluster, action: &Action) -> Result<(), Failure> {
    let manifest = match action {
        Action::Patch(patch) => json!({
            "apiVersion": patch.api_version,
            "kind": patch.kind,
            "metadata": {"name": patch.name, "namespace": patch.namespace},
        }),
        Action::Create(manifest) => manifest.clone(),
        Action::Command(_) => return Ok(()),
    };
    let text = |pointer: &str| manifest.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let (group, version) = text("/apiVersion").rsplit_once('/').unwrap_or(("", text("/apiVersion")));
    let (kind, namespace, name) = (text("/kind"), text("/metadata/namespace"), text("/metadata/name"));
    let what = format!("{kind} {name}");
    let kind_of_object = GroupVersionKind::gvk(group, version, kind);
    let known = kube::discovery::pinned_kind(&cluster.client, &kind_of_object);
    let (resource, _) = cluster.request(&format!("discover the API for {kind}"), known).await?;
    let api = cluster.objects(&resource, namespace);
    let unreadable =
        |error: serde_json::Error| Failure::new(Exit::Undetermined, format!("the fix can't be read: {error}"));
    if let Action::Patch(patch) = action {
        let operations = serde_json::from_value(json!(patch.operations)).map_err(unreadable)?;
        let patch = KubePatch::Json::<()>(operations);
        cluster.request(&format!("change {what}"), api.patch(name, &PatchParams::default(), &patch)).await?;
    } else {
        let object: DynamicObject = serde_json::from_value(manifest.clone()).map_err(unreadable)?;
        cluster.request(&format!("create {what}"), api.create(&PostParams::default(), &object)).await?;
    }
    Ok(())
}
