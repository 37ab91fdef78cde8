//! What `explain` and `status` answer, read as a program would, and held against what a case expects.

use gateway_findings::report::Report;
use gateway_plugin_input::exit::Exit;
use gateway_reports::status::{ObjectState, StatusList, StatusRow};
use gateway_tests::mistakes::MistakeCase;
use gateway_tests::plugin::plugin;

/// The report for the object of `case`. The flags in `source` select the files or the agent.
pub(crate) fn explain(case: &MistakeCase, source: &[&str], stdin: &str) -> Result<(Exit, Report), String> {
    let (exit, out, err) = run_explain(&case.head.ask, &[source, &["-o", "json"]].concat(), stdin);
    let report = serde_json::from_str(&out).map_err(|error| format!("explain gives no report: {error}\n{out}{err}"))?;
    Ok((exit, report))
}

/// The manifests on `stdin` after `explain --fix=apply` for the object of `case`.
pub(crate) fn fix(case: &MistakeCase, source: &[&str], stdin: &str) -> Result<String, String> {
    match run_explain(&case.head.ask, &[source, &["--fix=apply"]].concat(), stdin) {
        (Exit::Success, fixed, _) if !fixed.is_empty() => Ok(fixed),
        (exit, _, err) => Err(format!("there is no fix that can be applied: {exit:?}, {err}")),
    }
}

/// Runs `explain --fix=apply` for the object of `case`, which changes the agent's files.
pub(crate) fn apply_fix(case: &MistakeCase, agent: &[&str]) -> Result<(), String> {
    match run_explain(&case.head.ask, &[agent, &["--fix=apply"]].concat(), "") {
        (Exit::Success, ..) => Ok(()),
        (exit, _, err) => Err(format!("live, there is no fix that can be applied: {exit:?}, {err}")),
    }
}

/// Runs `explain` for `object`, which is `KIND NAMESPACE/NAME`.
pub(crate) fn run_explain(object: &str, flags: &[&str], stdin: &str) -> (Exit, String, String) {
    let (kind, key) = object.split_once(' ').unwrap_or_default();
    let (namespace, name) = key.split_once('/').unwrap_or(("default", key));
    let object = format!("{kind}/{name}");
    plugin(&[&["explain", &object, "-n", namespace], flags].concat(), stdin)
}

/// How every object does.
pub(crate) fn status_rows(source: &[&str], stdin: &str) -> Result<Vec<StatusRow>, String> {
    let args = [&["status", "-A", "-o", "json"], source].concat();
    let (_, out, err) = plugin(&args, stdin);
    let list: StatusList =
        serde_json::from_str(&out).map_err(|error| format!("status gives no list: {error}\n{out}{err}"))?;
    Ok(list.items)
}

/// An error if any object is broken or has a warning.
pub(crate) fn ensure_no_problems(states: &[StatusRow]) -> Result<(), String> {
    match states
        .iter()
        .find(|row| matches!(row.state, ObjectState::Broken | ObjectState::Warning))
    {
        Some(StatusRow {
            object,
            parent,
            state,
            why,
            ..
        }) => Err(format!("{object} at {parent} is {state:?}: {why}")),
        None => Ok(()),
    }
}
