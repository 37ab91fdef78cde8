//! Runs `status`, `explain`, `wait`, `stats` and `check` against one agent, and compares their verdicts.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_findings::report::{Finding, Layer, LayerName, Report, ReportedObject, Severity, Verdict};
use gateway_plugin_input::exit::Exit;
use gateway_reports::status::{ObjectState, StatusList, StatusRow};
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::plugin::{self, plugin};
use serde_json::Value;

/// How long a verdict may take to follow the traffic. It is below the 30 s after which requests no longer count, so that
/// a wrong verdict can't pass by expiring.
pub(crate) const VERDICT_LIMIT: Duration = Duration::from_secs(20);

/// Reports by object, as `KIND/NAME`.
pub(crate) type Reports = BTreeMap<String, Report>;

/// A result that is wrong.
#[derive(Debug)]
struct Disagreement {
    /// The rule that it breaks.
    kind: &'static str,
    /// The object, as `KIND/NAME`; empty if the result is about all objects.
    object: String,
    /// What was seen.
    seen: String,
}

/// A standalone agent with its Envoys, and the plugin's commands for it.
pub(crate) struct Commands {
    pub(crate) host: StandaloneAgent,
}

impl Commands {
    /// Starts an agent on these manifests.
    pub(crate) fn start(documents: &[String]) -> Self {
        let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
        Self {
            host: StandaloneAgent::start(env!("CARGO_BIN_EXE_agent_under_test"), &envoy::binary(), &documents),
        }
    }

    /// Runs `command` for `objects`, and returns its exit code, stdout and stderr.
    pub(crate) fn run(&self, command: &str, objects: &[String]) -> (Exit, String, String) {
        let api = self.host.api();
        let mut args: Vec<&str> = command.split(' ').chain(objects.iter().map(String::as_str)).collect();
        if !objects.is_empty() {
            args.extend(["-n", "shop"]);
        }
        args.extend(["--agent", &api]);
        plugin(&args, "")
    }

    /// The JSON documents that `command` prints.
    fn json(&self, command: &str, objects: &[String]) -> anyhow::Result<(Exit, Vec<Value>)> {
        let (exit, out, err) = self.run(&format!("{command} -o json"), objects);
        let documents: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(&out).into_iter().collect();
        let documents = documents.ok().filter(|documents| !documents.is_empty());
        Ok((
            exit,
            documents.with_context(|| format!("`{command}` exits with {exit:?} and no JSON: {out}{err}"))?,
        ))
    }

    fn reports(&self, command: &str, objects: &[String]) -> anyhow::Result<(Exit, Reports)> {
        let (exit, documents) = self.json(command, objects)?;
        let mut reports = Reports::new();
        for document in documents {
            let items = document.get("items").unwrap_or(&document).as_array().cloned();
            for item in items.unwrap_or_else(|| vec![document]) {
                let report: Report = serde_json::from_value(item)?;
                reports.insert(name(&report.object), report);
            }
        }
        Ok((exit, reports))
    }

    /// The report of `explain` for each of `objects`.
    pub(crate) fn explain(&self, objects: &[String]) -> anyhow::Result<Reports> {
        let (exit, reports) = self.reports("explain", objects)?;
        ensure!(
            reports.len() == objects.len(),
            "`explain` has {} reports for {objects:?}",
            reports.len()
        );
        ensure!(
            exit == exit_for(reports.values().map(state)),
            "the exit code of `explain` is {exit:?}"
        );
        Ok(reports)
    }

    /// The text of `explain`, for the message of a failed test.
    pub(crate) fn explanation(&self, objects: &[String]) -> String {
        let (_, out, err) = self.run("explain", objects);
        out + &err
    }

    /// Waits until `objects` have reached `goal` with the last edit. The agent may still be starting.
    pub(crate) fn wait_for(&self, goal: &str, objects: &[String]) -> anyhow::Result<()> {
        let mut args = vec!["--for", goal, "-n", "shop"];
        args.extend(objects.iter().map(String::as_str));
        plugin::wait_for(&self.host, &args)
    }

    /// An error if another command differs from the `reports` of `explain`.
    pub(crate) fn ensure_agreement(&self, reports: &Reports) -> anyhow::Result<()> {
        let mut lines = Vec::new();
        for Disagreement { kind, object, seen } in self.disagreements(reports)? {
            lines.push(format!("{kind}: {object} {seen}"));
        }
        ensure!(lines.is_empty(), lines.join("\n"));
        Ok(())
    }

    /// Where the other commands differ from the `reports` of `explain`.
    fn disagreements(&self, reports: &Reports) -> anyhow::Result<Vec<Disagreement>> {
        let states: BTreeMap<String, ObjectState> = reports
            .iter()
            .map(|(name, report)| (name.clone(), state(report)))
            .collect();
        let (exit, list) = self.json("status -A", &[])?;
        let rows = serde_json::from_value::<StatusList>(list.into_iter().next().unwrap_or_default())?.items;
        let mut found = compare_status(exit, &rows, &states);
        found.extend(self.compare_check(&rows)?);
        found.extend(self.compare_wait(
            "wait --timeout=1ms",
            &[ObjectState::Serving, ObjectState::Warning],
            &states,
        )?);
        found.extend(self.compare_wait("wait --timeout=1ms --fail-on=warning", &[ObjectState::Serving], &states)?);
        let failed = |error| {
            vec![Disagreement {
                kind: "stats fails",
                object: String::new(),
                seen: format!("{error}"),
            }]
        };
        found.extend(self.compare_stats(reports).unwrap_or_else(failed));
        Ok(found)
    }

    /// `wait` lists exactly the objects whose state isn't among those that `pass`.
    fn compare_wait(
        &self,
        command: &str,
        pass: &[ObjectState],
        states: &BTreeMap<String, ObjectState>,
    ) -> anyhow::Result<Vec<Disagreement>> {
        let (exit, listed) = self.reports(command, &states.keys().cloned().collect::<Vec<_>>())?;
        let differs = |(object, state): (&String, &ObjectState)| {
            let passed = exit == Exit::Success || !listed.contains_key(object);
            let seen = format!(
                "explain: {state:?}; `{command}` {} it",
                if passed { "passes" } else { "fails" }
            );
            let kind = "wait differs from explain";
            (passed != pass.contains(state)).then(|| Disagreement {
                kind,
                object: object.clone(),
                seen,
            })
        };
        Ok(states.iter().filter_map(differs).collect())
    }

    /// Each flow of `stats` has its object's state, and an object whose traffic fails has a flow.
    fn compare_stats(&self, reports: &Reports) -> anyhow::Result<Vec<Disagreement>> {
        let (_, traffic) = self.json("stats --for=1s", &[])?;
        let lists = traffic
            .iter()
            .flat_map(|document| ["gateways", "routes"].map(|list| document.get(list)?.as_array()));
        let flows: Vec<&Value> = lists.flatten().flatten().collect();
        let mut found = Vec::new();
        for (object, report) in reports.iter().filter(|(_, report)| has_flows(&report.object)) {
            let text =
                |flow: &Value, path: &str| flow.pointer(path).and_then(Value::as_str).unwrap_or("none").to_owned();
            let own = flows
                .iter()
                .filter(|flow| format!("{}/{}", text(flow, "/object/kind"), text(flow, "/object/name")) == *object);
            let shown: Vec<String> = own.map(|flow| text(flow, "/state")).collect();
            let expected = state(report);
            let is_about_traffic = |layer: &Layer| {
                layer.name == LayerName::Warming && (layer.verdict == Verdict::No || layer.has_warning())
            };
            let kind = if shown.iter().any(|shown| shown != expected.name()) {
                "stats differs from explain"
            } else if shown.is_empty() && report.layers.iter().any(is_about_traffic) {
                "stats omits an object whose traffic fails"
            } else {
                continue;
            };
            found.push(Disagreement {
                kind,
                object: object.clone(),
                seen: format!("explain: {expected:?}; stats: {shown:?}"),
            });
        }
        Ok(found)
    }

    /// `check` is as bad as the worst traffic of a Gateway or Route.
    fn compare_check(&self, rows: &[StatusRow]) -> anyhow::Result<Option<Disagreement>> {
        let (exit, documents) = self.json("check", &[])?;
        let checks = documents
            .iter()
            .filter_map(|document| document.get("checks")?.as_array())
            .flatten();
        let has = |state: &str| {
            checks
                .clone()
                .any(|check| check.get("state").is_some_and(|found| found == state))
        };
        let rows = rows.iter().filter(|row| has_flows(&row.object));
        let worst = rows
            .clone()
            .filter(|row| row.layer == Some(LayerName::Warming))
            .map(|row| row.state)
            .min();
        let agrees = match worst {
            Some(ObjectState::Broken) => exit == Exit::Problem && has("bad"),
            Some(ObjectState::Warning) => exit == Exit::Success && has("doubtful"),
            _ if rows.clone().all(|row| row.state == ObjectState::Serving) => exit == Exit::Success && !has("doubtful"),
            // `check` doesn't judge the configuration.
            _ => true,
        };
        let seen = format!("status: {worst:?}; check: {exit:?}, {}", Value::from(documents.clone()));
        Ok((!agrees).then(|| Disagreement {
            kind: "check differs from status",
            object: String::new(),
            seen,
        }))
    }
}

fn compare_status(exit: Exit, rows: &[StatusRow], states: &BTreeMap<String, ObjectState>) -> Vec<Disagreement> {
    let mut found = Vec::new();
    for (object, state) in states {
        let shown: Vec<ObjectState> = rows
            .iter()
            .filter(|row| name(&row.object) == *object)
            .map(|row| row.state)
            .collect();
        if shown != [*state] {
            let seen = format!("explain: {state:?}; status: {shown:?}");
            found.push(Disagreement {
                kind: "status differs from explain",
                object: object.clone(),
                seen,
            });
        }
    }
    if exit != exit_for(rows.iter().map(|row| row.state)) {
        let kind = "the exit code of status differs from its rows";
        found.push(Disagreement {
            kind,
            object: String::new(),
            seen: format!("{exit:?}"),
        });
    }
    found
}

fn has_flows(object: &ReportedObject) -> bool {
    object.kind == "Gateway" || object.kind.ends_with("Route")
}

fn exit_for(states: impl Iterator<Item = ObjectState>) -> Exit {
    let exit = |state| match state {
        ObjectState::Broken => Some(Exit::Problem),
        ObjectState::Unknown => Some(Exit::Undetermined),
        _ => None,
    };
    states.filter_map(exit).min().unwrap_or(Exit::Success)
}

/// `KIND/NAME`.
pub(crate) fn name(object: &ReportedObject) -> String {
    format!("{}/{}", object.kind, object.name)
}

/// The errors and warnings of `report`.
pub(crate) fn findings(report: &Report) -> impl Iterator<Item = &Finding> {
    report
        .layers
        .iter()
        .flat_map(|layer| &layer.findings)
        .filter(|finding| finding.severity != Severity::Info)
}

/// The state that a reader of `report` sees.
pub(crate) fn state(report: &Report) -> ObjectState {
    match report.verdict {
        Verdict::No => ObjectState::Broken,
        _ if report.layers.iter().any(Layer::has_warning) => ObjectState::Warning,
        Verdict::Yes => ObjectState::Serving,
        Verdict::Unknown | Verdict::NotReached => ObjectState::Unknown,
    }
}
