//! `wait`: waits until the current generation of each object reaches a given stage.

mod progress;

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::reports::report::{Finding, LayerName, Report, Severity};
use serde::Deserialize as _;
use serde_yaml::Value;

use self::progress::{WaitProgress, WaitTarget, progress_of};
use crate::args::connection::ConnectionFlags;
use crate::args::output::{FailOn, Format};
use crate::args::selection::targets;
use crate::args::wait::{Goal, Wait};
use crate::client::{AgentLocation, Freshness, QueryClient, RunningAgent};
use crate::cluster::{self, Cluster};
use crate::commands::explain::{print, questions};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::{Reader, SourceFile};
use crate::installation::waiting::progress::StepProgress;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// How often the agent is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long an error has to persist before it counts, since the objects of one change arrive one after the other.
const ERROR_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// How long an agent that can't check its freshness is given to translate objects that have no generation.
const TRANSLATION_DELAY: Duration = Duration::from_millis(250);

/// Waits for the objects.
///
/// # Errors
/// When an argument is invalid, an object doesn't exist, or the agent doesn't respond.
pub fn run(args: &Wait, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Wait {
        object,
        namespace,
        filename,
        goal,
        timeout,
        fail_on,
        agent,
        output,
    } = args;
    let client = QueryClient::new(agent)?;
    let namespace = namespace.namespace.as_deref().unwrap_or_else(|| client.namespace());
    let questions = if filename.is_empty() {
        questions(targets(object).map_err(Failure::usage)?, namespace, false)?
    } else {
        objects_in_files(&reader.all(filename)?, namespace)?
    };
    let target = |question: ExplainQuery| {
        let is_incidental = !filename.is_empty() && matches!(question.kind, ExplainKind::Used(_));
        WaitTarget {
            question,
            generation: None,
            is_incidental,
        }
    };
    let mut targets: Vec<WaitTarget> = questions.into_iter().map(target).collect();
    match client.location() {
        _ if targets.is_empty() => {}
        AgentLocation::Cluster { .. } => {
            targets = cluster::block_on(with_current_generations(&agent.connection, targets, printer))?
        }
        AgentLocation::Bundle(name) => {
            return Err(Failure::usage(format!(
                "{name} is a support bundle, so there is nothing to wait for"
            )));
        }
        AgentLocation::Address(_) | AgentLocation::Local => {}
    }
    if targets.is_empty() {
        printer.note("the files contain no Gateway, Route or policy: there is nothing to wait for");
        return Ok(Exit::Success);
    }
    let query = WaitQuery {
        agent: client.agent()?,
        targets: &targets,
        goal: *goal,
        fail_on: *fail_on,
    };
    let started = Instant::now();
    let mut wrong_since: Option<Instant> = None;
    let mut latest = query.poll(true)?;
    if latest.freshness == Freshness::Unchecked {
        std::thread::sleep(TRANSLATION_DELAY);
        latest = query.poll(true)?;
    }
    let mut running = StepProgress::start(goal_name(*goal));
    let mut before = Vec::new();
    loop {
        let PollResult { reports, progress, .. } = &latest;
        if latest.is_done() {
            let after = started.elapsed().as_secs_f32();
            let warnings = warnings(&targets, reports, *goal);
            let mark = if warnings.is_empty() { Mark::Yes } else { Mark::Warning };
            running.end(
                mark,
                &format!("{0} of {0}, after {after:.1} s", progress.len()),
                printer,
            );
            warnings.iter().for_each(|warning| printer.warning(warning));
            // For the table formats, the lines above are enough.
            if !matches!(output, Format::Table | Format::Wide) {
                print(reports, *output, printer)?;
            }
            return Ok(Exit::Success);
        }
        let wrong = progress.contains(&WaitProgress::Failed);
        wrong_since = if wrong {
            wrong_since.or_else(|| Some(Instant::now()))
        } else {
            None
        };
        let given_up = wrong_since.is_some_and(|since| since.elapsed() >= ERROR_GRACE_PERIOD);
        let late = !timeout.is_zero() && started.elapsed() >= *timeout;
        if *progress != before && !given_up {
            running.update(&progress_line(progress, reports), printer);
            before.clone_from(progress);
        }
        if given_up || late {
            let how = match &latest.freshness {
                _ if given_up => "failed: fix the problems below".to_owned(),
                Freshness::Behind(why) => format!("timed out after {timeout:?}: {why}"),
                Freshness::Current | Freshness::Unchecked => format!("timed out after {timeout:?}"),
            };
            running.end(Mark::No, &how, printer);
            let missing = progress
                .iter()
                .zip(reports)
                .filter(|(standing, _)| **standing != WaitProgress::Reached);
            let mut missing: Vec<Report> = missing.map(|(_, report)| report.clone()).collect();
            client.add_pod_causes(&agent.connection, &mut missing);
            print(&missing, *output, printer)?;
            return Ok(if given_up { Exit::Problem } else { Exit::TimedOut });
        }
        std::thread::sleep(POLL_INTERVAL);
        // An agent that is being replaced responds again shortly.
        match query.poll_again(&latest) {
            Ok(answer) => latest = answer,
            Err(failure) => running.update(&failure.to_string(), printer),
        }
    }
}

/// The query that is repeated.
struct WaitQuery<'a> {
    agent: &'a RunningAgent<'a>,
    targets: &'a [WaitTarget],
    goal: Goal,
    fail_on: FailOn,
}

/// The state of each target.
struct PollResult {
    reports: Vec<Report>,
    progress: Vec<WaitProgress>,
    freshness: Freshness,
}

impl PollResult {
    fn is_done(&self) -> bool {
        self.progress.iter().all(|standing| *standing == WaitProgress::Reached)
    }
}

impl WaitQuery<'_> {
    fn poll(&self, check_freshness: bool) -> Result<PollResult, Failure> {
        let questions: Vec<ExplainQuery> = self.targets.iter().map(|target| target.question.clone()).collect();
        let (reports, freshness) = self.agent.reports(&questions, check_freshness)?;
        let standing = |(report, target)| match &freshness {
            Freshness::Behind(why) => WaitProgress::Pending(LayerName::Attachment, why.clone()),
            Freshness::Current | Freshness::Unchecked => progress_of(report, target, self.goal, self.fail_on),
        };
        Ok(PollResult {
            progress: reports.iter().zip(self.targets).map(standing).collect(),
            reports,
            freshness,
        })
    }

    /// The answer after `last`. The freshness check reads every object, so it is skipped while the wait continues for
    /// another reason. Each query may reach another replica, so an answer that ends the wait has its own check.
    fn poll_again(&self, last: &PollResult) -> Result<PollResult, Failure> {
        let was_behind = matches!(last.freshness, Freshness::Behind(_));
        let answer = self.poll(was_behind)?;
        let may_end = answer.is_done() || answer.progress.contains(&WaitProgress::Failed);
        if may_end && !was_behind {
            self.poll(true)
        } else {
            Ok(answer)
        }
    }
}

/// The warnings of the layers that were waited for, each once.
fn warnings(targets: &[WaitTarget], reports: &[Report], goal: Goal) -> Vec<String> {
    let layers = targets
        .iter()
        .zip(reports)
        .flat_map(|(target, report)| target.layers(report, goal));
    let mut seen = BTreeSet::new();
    let findings = layers
        .flat_map(|layer| &layer.findings)
        .filter(|finding| finding.severity == Severity::Warning);
    let findings = findings.filter(|finding| seen.insert((&finding.code, &finding.cause)));
    findings
        .map(
            |Finding {
                 object, cause, code, ..
             }| format!("{object}: {cause} ({code})"),
        )
        .collect()
}

/// The word for an object that has reached `goal`.
const fn goal_name(goal: Goal) -> &'static str {
    match goal {
        Goal::Accepted => "accepted",
        Goal::Programmed => "programmed",
        Goal::Acked => "acknowledged",
        Goal::Serving => "serving",
    }
}

/// `2 of 3; HTTPRoute shop/checkout: delivery: …`.
fn progress_line(progress: &[WaitProgress], reports: &[Report]) -> String {
    let there = progress
        .iter()
        .filter(|standing| **standing == WaitProgress::Reached)
        .count();
    let waiting = progress
        .iter()
        .zip(reports)
        .find_map(|(standing, report)| match standing {
            WaitProgress::Reached => None,
            WaitProgress::Pending(layer, why) => Some(format!("{}: {}: {why}", report.object, layer.label())),
            WaitProgress::Failed => {
                let problems = report.layers.iter().flat_map(|layer| &layer.findings);
                let worst = || {
                    problems
                        .min_by_key(|finding| finding.severity)
                        .map(|finding| &finding.cause)
                };
                let why = report.first_broken().map(|layer| &layer.summary).or_else(worst)?;
                Some(format!("{}: {why}", report.object))
            }
        });
    format!("{there} of {}; {}", progress.len(), waiting.unwrap_or_default())
}

/// The objects in these files that can be waited for. Only their identity is read: the cluster has the rest.
fn objects_in_files(files: &[SourceFile], default: &str) -> Result<Vec<ExplainQuery>, Failure> {
    let mut questions = Vec::new();
    for SourceFile { name, text, path: _ } in files {
        let documents = gateway_shared::yaml::documents(text);
        for document in documents.map_err(|error| Failure::new(Exit::BadInput, format!("{name}: {error}")))? {
            let document = Value::deserialize(document)
                .map_err(|error| Failure::new(Exit::BadInput, format!("{name}: {error}")))?;
            let items = document.get("items").and_then(Value::as_sequence).cloned();
            for object in items.unwrap_or_else(|| vec![document]) {
                let text = |value: Option<&Value>| value.and_then(Value::as_str).map(str::to_owned);
                let metadata = object.get("metadata");
                let of = |field: &str| text(metadata.and_then(|metadata| metadata.get(field)));
                let group = text(object.get("apiVersion")).unwrap_or_default();
                let kind = text(object.get("kind")).and_then(|kind| ExplainKind::parse(&kind));
                let kind = kind.filter(|kind| group.split_once('/').unwrap_or_default().0 == kind.group());
                if let (Some(kind), Some(name)) = (kind, of("name")) {
                    let namespace = of("namespace").unwrap_or_else(|| default.to_owned());
                    questions.push(ExplainQuery {
                        kind,
                        key: kind.key(&namespace, &name),
                        all: false,
                    });
                }
            }
        }
    }
    Ok(questions)
}

/// The `targets` with the generation that each has now, without the incidental ones that can't be read.
async fn with_current_generations(
    connection: &ConnectionFlags,
    targets: Vec<WaitTarget>,
    printer: &mut Printer<'_>,
) -> Result<Vec<WaitTarget>, Failure> {
    let cluster = Cluster::connect(connection).await?;
    let mut found = Vec::with_capacity(targets.len());
    let mut resources = HashMap::new();
    for target in targets {
        let ExplainQuery { kind, key, all: _ } = &target.question;
        let read = async {
            let resource = match resources.entry(*kind) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => unknown.insert(cluster.resource(*kind).await?),
            };
            let objects = cluster.objects(resource, &key.namespace);
            cluster
                .request(&format!("get {} {key}", kind.plural()), objects.get_metadata(&key.name))
                .await
        };
        match read.await {
            Ok(object) => found.push(WaitTarget {
                generation: object.metadata.generation,
                ..target
            }),
            Err(failure) if target.is_incidental => {
                printer.warning(&format!("not waiting for {} {key}: {failure}", kind.kind()));
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::progress::tests::report;
    use super::*;
    use crate::installation::waiting::progress::line;
    use crate::render::snapshots::check_wide;

    #[test]
    fn progress_line_shows_count_and_first_pending_object() {
        let reports = [report(1, Vec::new()), report(1, Vec::new())];
        let coming = WaitProgress::Pending(LayerName::Delivery, "2 of 3 proxies have the latest".to_owned());
        let text = progress_line(&[WaitProgress::Reached, coming], &reports);
        assert_eq!(
            text,
            "1 of 2; HTTPRoute shop/checkout: delivery: 2 of 3 proxies have the latest"
        );
        check_wide("wait", |style| {
            line(&style.painted_sign(Mark::NotReached), goal_name(Goal::Serving), &text) + "\n"
        });
    }

    #[test]
    fn wait_targets_are_read_from_manifests_and_lists() {
        let text = "apiVersion: v1\nkind: Service\nmetadata: {name: a}\n---\napiVersion: gateway.networking.k8s.io/v1\n\
                    kind: HTTPRoute\nmetadata: {name: b}\n---\n---\nkind: List\nitems:\n- apiVersion: gateway.networking.k8s.io/v1\n  \
                    kind: Gateway\n  metadata: {name: c, namespace: infra}\n";
        let file = SourceFile {
            name: "f".to_owned(),
            path: None,
            text: text.to_owned(),
        };
        let found = objects_in_files(&[file], "shop").unwrap();
        let keys: Vec<String> = found
            .iter()
            .map(|it| format!("{} {}", it.kind.kind(), it.key))
            .collect();
        assert_eq!(keys, ["Service shop/a", "HTTPRoute shop/b", "Gateway infra/c"]);
    }
}
