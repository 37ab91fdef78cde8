//! Every view of one source has the state and the deciding problem that `explain` has.

use gateway_findings::report::Severity;
use gateway_graph::Graph;
use gateway_preview::report::Preview;
use gateway_reports::headline::Headline;
use gateway_reports::status::ObjectState;
use gateway_tests::mistakes::MistakeCase;
use gateway_tests::plugin::plugin;
use gateway_trace::report::Trace;
use serde::de::DeserializeOwned;

use crate::commands;

/// An object's state, and the code of the problem that decides it.
pub(crate) type Diagnosis = (ObjectState, Option<String>);

/// The diagnosis of the object of `case`, if `explain`, `status`, `graph` and `trace` agree on it.
pub(crate) fn agreed(case: &MistakeCase, source: &[&str], stdin: &str) -> Result<Diagnosis, String> {
    let (_, report) = commands::explain(case, source, stdin)?;
    let headline = Headline::of(&report);
    let problem = headline.finding.filter(|finding| finding.severity != Severity::Info);
    let diagnosis = (headline.state, problem.map(|finding| finding.code.clone()));
    let object = report.object.to_string();
    let ensure = |view: &str, shown: Option<Diagnosis>| {
        // No list has an object that doesn't exist, or that can't be parsed.
        let is_absent = matches!(diagnosis.1.as_deref(), Some("EGX-9101" | "EGX-9102"));
        if shown.as_ref().map_or(is_absent, |shown| *shown == diagnosis) {
            return Ok(());
        }
        Err(format!(
            "explain has {diagnosis:?} for {object}, and {view} has {shown:?}"
        ))
    };

    let rows = commands::status_rows(source, stdin)?;
    let row = rows.into_iter().find(|row| row.object.to_string() == object);
    ensure("status", row.map(|row| (row.state, row.code)))?;

    let graph: Graph = output(&["graph", "-A"], source, stdin)?;
    let node = graph
        .nodes
        .into_iter()
        .find(|node| format!("{} {}", node.detail, node.name) == object);
    ensure("graph", node.map(|node| (node.state, node.code)))?;

    let trace: Trace = output(&["trace", case.head.request.trim_end_matches('/')], source, stdin)?;
    let route = trace.winner().and_then(|winner| winner.object.as_ref());
    // The trace of a bundle is undetermined if it needs a redacted value, or an earlier version of an object.
    if trace.redacted.is_empty()
        && trace.unknown.is_none()
        && route.is_some_and(|route| route.to_string() == object)
        && let Some(error) = trace
            .findings
            .iter()
            .find(|finding| finding.severity == Severity::Error)
    {
        ensure("trace", Some((ObjectState::Broken, Some(error.code.clone()))))?;
    }
    Ok(diagnosis)
}

/// An error unless `analyze` of the files has the problem of `diagnosis`, or refuses their syntax before it.
pub(crate) fn ensure_analyzed(
    case: &MistakeCase,
    (state, code): &Diagnosis,
    files: &[&str],
    stdin: &str,
) -> Result<(), String> {
    let preview: Preview = output(&["analyze"], files, stdin)?;
    let findings: Vec<_> = preview
        .findings
        .iter()
        .map(|entry| (entry.finding.code.as_str(), entry.finding.severity))
        .collect();
    let severity = match state {
        ObjectState::Broken => Severity::Error,
        ObjectState::Warning => case.head.answer.analyze.unwrap_or(Severity::Warning),
        _ => return Ok(()),
    };
    let code = code.as_deref().unwrap_or_default();
    // Only a question can name an object that nothing refers to.
    if code == "EGX-9101" || findings.contains(&(code, severity)) || findings.contains(&("EGX-9102", Severity::Error)) {
        return Ok(());
    }
    Err(format!(
        "explain has {code} ({severity:?}), and analyze has {findings:?}"
    ))
}

fn output<T: DeserializeOwned>(command: &[&str], source: &[&str], stdin: &str) -> Result<T, String> {
    let (_, out, err) = plugin(&[command, source, &["-o", "json"]].concat(), stdin);
    serde_json::from_str(&out).map_err(|error| format!("{command:?} gives no document: {error}\n{out}{err}"))
}
