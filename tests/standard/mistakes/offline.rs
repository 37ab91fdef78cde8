//! One mistake in files: nothing runs.

use gateway_findings::report::Report;
use gateway_plugin_input::exit::Exit;
use gateway_tests::mistakes::{MistakeCase, Repair, split_configuration, worst};

use crate::{commands, views};

/// The configuration of cases that have none of their own.
const CONFIGURATION: &str = "\
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
provider: {type: Kubernetes}
extensionApis: {enableBackend: true, enableLua: true, enableEnvoyPatchPolicy: true}
";

/// What is wrong with the answer to `case`, or with what its fix does.
pub(crate) fn check(case: &MistakeCase) -> Result<(), String> {
    ensure_healthy(case, &case.good).map_err(|why| format!("before the mistake is made, {why}"))?;
    let (exit, report) = explain(case, &case.broken)?;
    if case.head.portable || matches!(case.head.answer.layer.as_str(), "delivery" | "warming") {
        // Only a running agent or proxy knows.
        return if worst(&report).is_none() {
            Ok(())
        } else {
            Err(format!("files can't know it: {report:#?}"))
        };
    }
    case.check_report(&report).map_err(|why| format!("offline, {why}"))?;
    let named = worst(&report).and_then(|(_, finding)| finding.object.origin.as_deref()?.rsplit_once(':'));
    let line = named.and_then(|(_, line)| line.parse::<usize>().ok());
    let names_a_line = case.head.answer.field.is_some() || case.head.answer.line.is_some();
    if names_a_line && case.line().is_some_and(|expected| line != Some(expected)) {
        return Err(format!(
            "offline, line {line:?} is named, and expected is {:?}",
            case.line()
        ));
    }
    let ends = match (case.head.answer.severity.as_str(), case.head.answer.code.as_str()) {
        ("warning", _) => Exit::Success,
        (_, "EGX-9102") => Exit::BadInput,
        _ => Exit::Problem,
    };
    if exit != ends {
        return Err(format!("offline, explain ends with {exit:?}, and expected is {ends:?}"));
    }
    with_file_args(&case.broken, |files, stdin| {
        views::ensure_analyzed(case, &views::agreed(case, files, stdin)?, files, stdin)
    })?;
    ensure_healthy(case, &repaired(case)?).map_err(|why| format!("after the fix, {why}"))
}

/// The manifests of `case` after its mistake was repaired.
fn repaired(case: &MistakeCase) -> Result<String, String> {
    match case.head.repair {
        Repair::ByHand => Ok(case.good.clone()),
        Repair::AsPrinted => with_file_args(&case.broken, |files, stdin| commands::fix(case, files, stdin)),
    }
}

/// An error if any object in `manifests` is broken or has a warning.
fn ensure_healthy(case: &MistakeCase, manifests: &str) -> Result<(), String> {
    let (exit, report) = explain(case, manifests)?;
    if exit != Exit::Success {
        return Err(format!("explain ends with {exit:?}: {:#?}", worst(&report)));
    }
    commands::ensure_no_problems(&with_file_args(manifests, commands::status_rows)?)
}

fn explain(case: &MistakeCase, manifests: &str) -> Result<(Exit, Report), String> {
    with_file_args(manifests, |files, stdin| commands::explain(case, files, stdin))
}

/// Calls `run` with the flags and the stdin that pass `manifests` to the plugin.
fn with_file_args<T>(manifests: &str, run: impl FnOnce(&[&str], &str) -> Result<T, String>) -> Result<T, String> {
    let (configuration, objects) = split_configuration(manifests);
    let file = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
    std::fs::write(file.path(), configuration.unwrap_or(CONFIGURATION)).map_err(|error| error.to_string())?;
    run(&["-f", "-", "--config", &file.path().to_string_lossy()], &objects)
}
