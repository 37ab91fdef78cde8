//! `explain --fix`: prints or applies the first fix for each object.

pub(super) mod live;
mod objects;

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::fix::{Action, Fix, Patch, edit};
use gateway_shared::reports::report::{Report, Verdict};
use gateway_shared::reports::words::list;
use serde_json::Value;

use self::live::LiveCheck;
use crate::args::connection::ConnectionFlags;
use crate::args::output::{DocumentFormat, Format};
use crate::args::source::AgentFlags;
use crate::client::QueryClient;
use crate::exit::{CommandResult, Exit, Failure};
use crate::fix_check::{CheckResult, FixRefusal, PlannedFix, print_reachable};
use crate::input::SourceFile;
use crate::installation::prompt;
use crate::render::printer::Printer;

/// Prints the fixes as a script, with their descriptions as comments. `kubectl patch` can't reach the objects of a
/// standalone agent, so for those the script runs `--fix=apply`, with the flags in `in_files` that select that agent.
/// A fix that `check` finds harmful is left out.
///
/// # Errors
/// When the output can't be written.
pub(super) fn print(
    reports: &[Report],
    format: Format,
    in_files: Option<&AgentFlags>,
    mut check: impl FnMut(&PlannedFix<'_>) -> CheckResult,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let mut fixes = Vec::new();
    for planned in self::fixes(reports, printer) {
        let mut fix = planned.fix.clone();
        if matches!(fix.action, Some(Action::Patch(_) | Action::Create(_))) {
            match check(&planned) {
                Ok(reachable) => print_reachable(&reachable, printer),
                Err(FixRefusal::Unchecked(why)) => printer.note(&format!("the fix isn't checked, because {why}")),
                Err(FixRefusal::Harmful(why)) => {
                    printer.note(&format!(
                        "no command is printed, because {why}. The fix was: {}",
                        fix.text
                    ));
                    continue;
                }
            }
        }
        if let (Some(flags), Some(Action::Patch(_) | Action::Create(_)), Some(object)) =
            (in_files, &fix.action, planned.objects.first())
        {
            let again = flags
                .agent
                .iter()
                .fold(object.explain_command(), |it, agent| it.option("--agent", agent));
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

/// The first fix of each report, each once. For a report that has none, prints what the user can do.
pub(super) fn fixes<'r>(reports: &'r [Report], printer: &mut Printer<'_>) -> Vec<PlannedFix<'r>> {
    let mut fixes: Vec<PlannedFix<'r>> = Vec::new();
    for report in reports {
        match report.fix() {
            Some(fix) => match fixes.iter_mut().find(|planned| planned.fix.action == fix.action) {
                Some(planned) => planned.objects.push(report.object.clone()),
                None => fixes.push(PlannedFix {
                    fix,
                    objects: vec![report.object.clone()],
                }),
            },
            None if report.has_findings() => {
                printer.note(&format!(
                    "{}: no automatic fix is available; run without --fix to see the findings",
                    report.object
                ));
                let findings = report.layers.iter().flat_map(|layer| &layer.findings);
                if let Some(worst) = findings.min_by_key(|finding| finding.severity) {
                    for fix in &worst.fix {
                        printer.note(&format!("  by hand: {}", fix.text));
                    }
                }
            }
            None if report.source.is_some() && report.verdict == Verdict::Unknown => {
                printer.note(&format!(
                    "{}: its state is unknown; run without --fix to see why",
                    report.object
                ));
            }
            None => printer.note(&format!("{}: nothing needs to be fixed", report.object)),
        }
    }
    fixes
}

/// The exit code: a problem if something is broken and has no fix.
pub(super) fn exit_for_unfixed(reports: &[Report]) -> Exit {
    let is_left = |report: &Report| report.fix().is_none() && report.first_broken().is_some();
    if reports.iter().any(is_left) {
        Exit::Problem
    } else {
        Exit::Success
    }
}

/// Applies the fixes to the files of a standalone agent, leaving the rest of each file alone.
///
/// # Errors
/// When a file can't be changed or written. Earlier files stay changed.
pub(super) fn apply_to_files(
    reports: &[Report],
    client: &QueryClient<'_>,
    mut files: Vec<SourceFile>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut exit = exit_for_unfixed(reports);
    let mut check = LiveCheck::new(client);
    for planned in fixes(reports, printer) {
        let fix = planned.fix;
        let changed = match &fix.action {
            Some(Action::Patch(patch)) => patch_file(&files, patch)?,
            Some(Action::Create(manifest)) => {
                let origin = planned
                    .objects
                    .first()
                    .and_then(|it| it.origin.as_deref()?.rsplit_once(':'));
                let index = files
                    .iter()
                    .position(|file| origin.is_some_and(|(name, _)| name == file.name))
                    .unwrap_or(0);
                let text = files
                    .get(index)
                    .map(|file| edit::with_object(&file.text, manifest).map(|text| (index, text)));
                text.transpose().map_err(|why| manual_fix_error(fix, &why))?
            }
            Some(Action::Command(_)) | None => None,
        };
        let Some((index, text)) = changed else {
            printer.note(&format!(
                "the fix doesn't apply to these files, so make it by hand: {}",
                fix.text
            ));
            exit = Exit::Problem;
            continue;
        };
        let Some(file) = files.get_mut(index) else { continue };
        let checked = match check.in_file(&planned, file, &text) {
            Ok(checked) => checked,
            Err(refusal) => {
                refusal.print(fix, printer);
                exit = Exit::Problem;
                continue;
            }
        };
        if let Some(path) = &file.path {
            std::fs::write(path, &text)
                .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", file.name)))?;
        }
        printer.note(&format!("{}: {}", file.name, fix.text));
        print_reachable(&checked.reachable, printer);
        check.record(checked);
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
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    yes: bool,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut exit = exit_for_unfixed(reports);
    let mut check = LiveCheck::new(client);
    for planned in fixes(reports, printer) {
        let fix = planned.fix;
        printer.note(&fix.text);
        let Some(action @ (Action::Patch(_) | Action::Create(_))) = &fix.action else {
            printer.note("this fix can't be applied automatically: run it yourself");
            exit = Exit::Problem;
            continue;
        };
        let checked = match check.in_cluster(&planned, connection) {
            Ok(checked) => checked,
            Err(refusal) => {
                refusal.print(fix, printer);
                exit = Exit::Problem;
                continue;
            }
        };
        print_reachable(&checked.reachable, printer);
        if !prompt::confirm("Apply this fix?", yes, false)? {
            exit = Exit::Problem;
            continue;
        }
        objects::write(connection, action, checked.generation)?;
        check.record(checked);
        printer.note(&match action {
            Action::Patch(patch) => {
                let fields = list(
                    patch.operations.iter().filter_map(|operation| operation.path.as_ref()),
                    "and",
                );
                format!(
                    "changed {fields} of {} {}",
                    patch.kind,
                    ObjectKey::new(&patch.namespace, &patch.name)
                )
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
