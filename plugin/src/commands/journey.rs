//! `trace TYPE/NAME`: how an object's latest changes propagated, or how the next one does.

use std::time::Duration;

use gateway_shared::reports::question::ExplainKind;
use gateway_shared::trace::journey::{Journey, Propagation, Step};

use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::NamespaceFlag;
use crate::args::source::AgentFlags;
use crate::client::QueryClient;
use crate::exit::{CommandResult, Exit, Failure};
use crate::installation::waiting::progress::StepProgress;
use crate::render::journey::{change_timeline, journey as as_text};
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// How often the agent is polled while waiting for a change.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Prints the past changes or, with `follow`, the next one.
///
/// # Errors
/// When the agent doesn't respond.
pub(super) fn run(
    kind: ExplainKind,
    name: &str,
    namespace: &NamespaceFlag,
    follow: bool,
    agent: &AgentFlags,
    format: Format,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let client = QueryClient::new(agent)?;
    let namespace = namespace.namespace.as_deref().unwrap_or_else(|| client.namespace());
    let key = kind.key(namespace, name);
    let mut journey = client.agent()?.journey(kind, &key)?;
    if follow {
        let before = Baseline::new(&journey);
        let mut running = StepProgress::start(&format!("{} {key}", kind.kind()));
        loop {
            match journey.changes.first().filter(|change| before.is_older_than(change)) {
                Some(change) if change.arrived || change.rejected => break,
                Some(change) => running.update(&pending_step(change), printer),
                None => running.update("waiting for its next change", printer),
            }
            journey = loop {
                std::thread::sleep(POLL_INTERVAL);
                // An agent that is being replaced responds again shortly, with an empty change history.
                match client.agent()?.journey(kind, &key) {
                    Ok(newer) => break newer,
                    Err(failure) => running.update(&failure.to_string(), printer),
                }
            };
        }
        match journey.changes.first().filter(|change| change.rejected) {
            Some(change) => running.end(Mark::No, &pending_step(change), printer),
            None => running.end(Mark::Yes, "arrived", printer),
        }
        journey.changes.truncate(1);
    }
    print(&journey, follow, format, printer)?;
    let arrived = journey.changes.first().is_none_or(|change| change.arrived);
    Ok(if arrived { Exit::Success } else { Exit::Problem })
}

/// The state of an object when the wait for its next change began.
struct Baseline {
    generation: Option<i64>,
    removal: bool,
    /// When the agent saw the last change, or began to record changes.
    seen: u64,
}

impl Baseline {
    fn new(journey: &Journey) -> Self {
        let last = journey.changes.first();
        Self {
            generation: last.map_or(journey.object.generation, |change| change.generation),
            removal: last.is_some_and(|change| change.removal),
            seen: last.and_then(seen).unwrap_or(journey.since),
        }
    }

    /// Whether `change` is newer. Any of several agents may respond, each with its own timestamp for the same change,
    /// so only the generation is comparable between them.
    fn is_older_than(&self, change: &Propagation) -> bool {
        let is_same =
            change.generation.is_some() && change.generation == self.generation && change.removal == self.removal;
        !is_same && (change.generation > self.generation || seen(change) > Some(self.seen))
    }
}

/// When the agent saw the change.
fn seen(change: &Propagation) -> Option<u64> {
    change.steps.iter().find(|step| step.name == Step::SEEN)?.at
}

/// Describes the first step that a change hasn't completed.
fn pending_step(change: &Propagation) -> String {
    let next = change.steps.iter().find(|step| !step.done);
    next.map(|step| format!("{}: {}", step.name, step.note))
        .unwrap_or_default()
}

fn print(journey: &Journey, followed: bool, format: Format, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match format {
        Format::Table | Format::Wide if followed => {
            let text = journey
                .changes
                .iter()
                .map(|change| change_timeline(change, &style, format == Format::Wide));
            printer.data(&text.collect::<String>())
        }
        Format::Table | Format::Wide => printer.data(&as_text(journey, &style, format == Format::Wide)),
        Format::Json => printer.document(DocumentFormat::Json, journey),
        Format::Yaml => printer.document(DocumentFormat::Yaml, journey),
        Format::Name => {
            let name = format_line!("{}/{}", journey.object.kind.to_lowercase(), journey.object.name);
            printer.data(&name)
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::reports::report::ReportedObject;

    use super::*;

    fn change(generation: Option<i64>, removal: bool, seen: u64) -> Propagation {
        let step = Step {
            name: "seen".to_owned(),
            done: true,
            at: Some(seen),
            took: None,
            note: String::new(),
            slowest: false,
        };
        Propagation {
            generation,
            removal,
            steps: vec![step],
            proxies: Vec::new(),
            arrived: true,
            rejected: false,
        }
    }

    fn baseline_after(changes: Vec<Propagation>) -> Baseline {
        let object = ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: "home".to_owned(),
            generation: changes.first().map_or(Some(7), |change| change.generation),
            origin: None,
        };
        let api_version = "v".to_owned();
        let kind = "Journey".to_owned();
        Baseline::new(&Journey {
            api_version,
            kind,
            object,
            since: 500,
            changes,
        })
    }

    #[test]
    fn follow_ignores_same_generation_reported_by_another_replica() {
        for before in [
            baseline_after(vec![change(Some(7), false, 1000)]),
            baseline_after(Vec::new()),
        ] {
            assert!(!before.is_older_than(&change(Some(7), false, 1003)));
            assert!(
                !before.is_older_than(&change(Some(6), false, 400)),
                "it hasn't seen the last one yet"
            );
            assert!(before.is_older_than(&change(Some(8), false, 450)));
            assert!(before.is_older_than(&change(Some(7), true, 2000)));
            assert!(before.is_older_than(&change(Some(1), false, 3000)), "it was made anew");
        }
        let of_file = baseline_after(vec![change(None, false, 1000)]);
        assert!(
            !of_file.is_older_than(&change(None, false, 1000)) && of_file.is_older_than(&change(None, false, 1001))
        );
    }
}
