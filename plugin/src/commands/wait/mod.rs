//! `wait`: waits until the current generation of each object reaches a given stage.

mod condition;
mod observe;
mod progress;

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::{Finding, LayerName, Report, Severity};
use gateway_plugin_input::exit::{CommandResult, Exit, Failure, FailureCause};
use gateway_plugin_input::input::{Reader, SourceFile};
use kube::api::ApiResource;
use serde::Deserialize as _;
use serde_yaml::Value;

use self::progress::{WaitProgress, WaitTarget, fails_only_by_requests, progress_after_observation, progress_of};
use crate::args::connection::ConnectionFlags;
use crate::args::output::{FailOn, Format};
use crate::args::selection::ScopeFlags;
use crate::args::syntax::objects::{is_kind, parse};
use crate::args::wait::{Goal, Wait, WaitFor};
use crate::client::{AgentLocation, Freshness, QueryClient};
use crate::cluster::{self, Cluster};
use crate::commands::explain::{ExtendedReport, print, questions_for_matches};
use crate::commands::objects::{ObjectFinder, named_namespace, require_built_in_kind};
use crate::commands::status::search_completely;
use crate::installation::waiting::progress::StepProgress;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// How often the agent is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How often the cluster's objects are read in its place.
const CLUSTER_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How long an error has to persist before it counts, since the objects of one change arrive one after the other.
const ERROR_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// How long an agent that can't check its freshness is given to translate objects that have no generation.
const TRANSLATION_DELAY: Duration = Duration::from_millis(250);

/// How long an agent may be behind its files before objects are looked up.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(10);

/// Waits for the objects.
///
/// # Errors
/// When an argument is invalid, an object doesn't exist, or the agent doesn't respond.
pub fn run(args: &Wait, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let namespace = named_namespace(&args.object, &args.scope);
    let client = QueryClient::new(&args.agent)?.or_cluster_if_installed(&args.agent, namespace, printer)?;
    let targets = find_targets(args, &client, reader, printer)?;
    if targets.is_empty() {
        printer.note("the files contain no Gateway, Route or policy: there is nothing to wait for");
        return Ok(Exit::Success);
    }
    if args.timeout.is_zero() {
        printer.note("--timeout=0 waits without a limit, unlike in kubectl; to check only once, use --timeout=1ms");
    }
    let goal = match &args.goal {
        WaitFor::Stage(goal) => *goal,
        WaitFor::Condition(wanted) => return condition::run(args, wanted, &client, targets, printer),
    };
    let started = Instant::now();
    let query = WaitQuery {
        client: &client,
        deadline: if args.timeout.is_zero() {
            None
        } else {
            started.checked_add(args.timeout)
        },
        targets: &targets,
        goal,
        fail_on: args.fail_on,
        observes: args.observe.is_some(),
    };

    if client.direct().is_some() && (goal != Goal::Accepted || args.observe.is_some()) {
        return report_without_agent(args, &query, printer);
    }

    let mut latest = query.first_poll()?;
    let mut step = StepProgress::start(goal_name(goal));
    let ending = poll_until_end(&query, &mut latest, &mut step, printer);

    match ending {
        Ending::Reached => {
            report_success(&query, &latest, started.elapsed(), step, printer);
            if matches!(goal, Goal::Serving) {
                client.note_other_controllers(printer);
            }
            if let Some(period) = args.observe {
                let ended = WaitQuery {
                    deadline: Some(started),
                    ..query
                };
                return observe_traffic(args, &ended, period, started.elapsed(), printer);
            }
            // For the table formats, the lines on stderr are enough.
            if !matches!(args.output, Format::Table | Format::Wide) {
                print(&latest.reports, args.output, printer)?;
            }
            Ok(Exit::Success)
        }
        Ending::Failed => {
            step.end(Mark::No, "failed: fix the problems below", printer);
            explain_unfinished(args, &client, latest, printer)?;
            Ok(Exit::Problem)
        }
        Ending::TimedOut => {
            step.end(Mark::No, &timeout_message(args.timeout, &latest.freshness), printer);
            explain_unfinished(args, &client, latest, printer)?;
            Ok(Exit::TimedOut)
        }
    }
}

/// Prints what the cluster shows, for a goal that only the agent can confirm. That can prove an error, but no success.
fn report_without_agent(args: &Wait, query: &WaitQuery<'_>, printer: &mut Printer<'_>) -> CommandResult {
    // A proxy may lack a resource only because the change is on its way.
    let has_error = |result: &PollResult| {
        let mut pairs = result.reports.iter().zip(query.targets);
        let goal = if query.goal == Goal::Accepted {
            Goal::Accepted
        } else {
            Goal::Programmed
        };
        pairs.any(|(report, target)| progress_of(report, target, goal, query.fail_on) == WaitProgress::Failed)
    };
    let mut latest = query.poll(true)?;
    if has_error(&latest) || latest.freshness != Freshness::Current {
        std::thread::sleep(ERROR_GRACE_PERIOD);
        latest = query.poll(true)?;
    }
    print(&latest.reports, args.output, printer)?;
    if has_error(&latest) {
        return Ok(Exit::Problem);
    }
    Err(Failure::new(
        Exit::Undetermined,
        "only the agent can confirm that every proxy has the latest change",
    )
    .hint("wait for the status of the objects instead: --for=accepted, without --observe"))
}

/// Watches the traffic for `period` after a wait that took `waited`.
fn observe_traffic(
    args: &Wait,
    query: &WaitQuery<'_>,
    period: Duration,
    waited: Duration,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let (observations, mut exit) = observe::run(
        query.client,
        &args.agent.connection,
        query.targets,
        period,
        waited,
        printer,
    )?;

    // The reports name the cause, and show what has broken meanwhile.
    let mut latest = match query.poll(false) {
        Ok(latest) => latest,
        Err(failure) if exit == Exit::Problem => {
            printer.warning(&failure.to_string());
            return Ok(exit);
        }
        Err(failure) => return Err(failure),
    };
    if exit != Exit::Problem {
        // An update may be in flight at this moment.
        let started = Instant::now();
        while !latest.is_done() && started.elapsed() < ERROR_GRACE_PERIOD {
            std::thread::sleep(POLL_INTERVAL);
            latest = query.poll(false)?;
        }
        exit = exit.and(report_final_state(query, &latest, printer));
    }

    if let Some(format) = args.output.document() {
        let mut documents = Vec::new();
        for (report, observation) in latest.reports.iter().zip(&observations) {
            documents.push(ExtendedReport {
                report,
                timeline: None,
                observation: Some(observation),
            });
        }
        printer.documents(format, &documents)?;
    } else if args.output == Format::Name {
        print(&latest.reports, args.output, printer)?;
    } else if exit == Exit::Problem {
        latest.reports.retain(Report::has_findings);
        print(&latest.reports, args.output, printer)?;
    }
    Ok(exit)
}

/// Prints the targets that are broken or unknown after an observation, and returns the exit code for them.
fn report_final_state(query: &WaitQuery<'_>, latest: &PollResult, printer: &mut Printer<'_>) -> Exit {
    let mut exit = Exit::Success;
    for ((target, report), progress) in query.targets.iter().zip(&latest.reports).zip(&latest.progress) {
        let progress = progress_after_observation(target.layers(report, query.goal), progress);
        let obstacle = describe_obstacle(&progress, report).unwrap_or_default();
        match progress {
            WaitProgress::Reached => {}
            WaitProgress::Pending(..) => {
                printer.warning(&format!("undetermined after the observation: {obstacle}"));
                exit = exit.and(Exit::Undetermined);
            }
            WaitProgress::Failed => {
                printer.error(&format!("an object has broken during the observation: {obstacle}"), &[]);
                exit = exit.and(Exit::Problem);
            }
        }
    }
    exit
}

/// The objects that the arguments or the files name. In a cluster, each has its current generation.
fn find_targets(
    args: &Wait,
    client: &QueryClient<'_>,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<Vec<WaitTarget>, Failure> {
    let namespace = args.scope.namespace.as_deref().unwrap_or_else(|| client.namespace());
    let is_from_files = !args.filename.is_empty();
    let questions = if is_from_files {
        objects_in_files(&reader.read_all(&args.filename)?, namespace)?
    } else {
        objects_in_arguments(args, client, namespace)?
    };

    let mut targets = Vec::new();
    for question in questions {
        targets.push(WaitTarget {
            is_incidental: is_from_files && matches!(question.kind, ExplainKind::Used(_)),
            question,
            generation: None,
        });
    }
    if targets.is_empty() {
        return Ok(targets);
    }

    match client.location() {
        AgentLocation::Cluster { .. } => {
            let only = match targets.as_slice() {
                [only] => Some(only.question.clone()),
                _ => None,
            };
            let found = cluster::block_on(with_current_generations(&args.agent.connection, targets, printer));
            match (found, only) {
                (Err(failure), Some(question)) if failure.cause() == Some(&FailureCause::NotFound) => {
                    Err(ObjectFinder::live(client, &args.scope).with_other_namespaces(failure, &question))
                }
                (found, _) => found,
            }
        }
        AgentLocation::Bundle(name) => Err(Failure::usage(format!(
            "{name} is a support bundle, so there is nothing to wait for"
        ))),
        AgentLocation::Address(_) | AgentLocation::Local => Ok(targets),
    }
}

/// The objects that the arguments name, or that `--all`, `-A` and `-l` find.
fn objects_in_arguments(args: &Wait, client: &QueryClient<'_>, namespace: &str) -> Result<Vec<ExplainQuery>, Failure> {
    // A missing object must not be confused with its namesake: a backend, a class, or one in another namespace.
    let scope = ScopeFlags {
        namespace: Some(namespace.to_owned()),
        ..args.scope.clone()
    };
    let finder = ObjectFinder::live(client, &scope)
        .among(|kind| !matches!(kind, ExplainKind::GatewayClass | ExplainKind::Used(_)));
    let is_search = args.all || scope.all_namespaces || !scope.selector.is_empty();
    if is_search
        || parse(&args.object, &is_kind)?
            .iter()
            .any(|object| object.type_name.is_none())
    {
        let_agent_catch_up(client)?;
    }
    let questions = if is_search {
        let filter = finder.filter(&args.object)?;
        questions_for_matches(&search_completely(&filter, &scope, &**client)?, &filter, false)?
    } else {
        finder.questions(&args.object, false)?
    };
    for question in &questions {
        require_built_in_kind(question)?;
    }
    Ok(questions)
}

/// Gives the agent time to see what was applied a moment ago. Only a standalone agent can tell whether it has.
fn let_agent_catch_up(client: &QueryClient<'_>) -> Result<(), Failure> {
    if client.direct().is_some() {
        return Ok(());
    }
    let started = Instant::now();
    loop {
        std::thread::sleep(TRANSLATION_DELAY);
        match client.agent()?.reports(&[], true)? {
            (_, Freshness::Behind(_)) if started.elapsed() < CATCH_UP_LIMIT => {}
            (_, Freshness::Behind(why)) => {
                return Err(Failure::new(
                    Exit::Undetermined,
                    format!("can't list the objects: {why}"),
                ));
            }
            (_, Freshness::Current | Freshness::Unchecked) => return Ok(()),
        }
    }
}

/// Why the wait is over.
enum Ending {
    /// Every target has reached the goal.
    Reached,
    /// An error has lasted for [`ERROR_GRACE_PERIOD`].
    Failed,
    TimedOut,
}

/// Updates `latest` and shows its progress in `step` until the wait is over.
fn poll_until_end(
    query: &WaitQuery<'_>,
    latest: &mut PollResult,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
) -> Ending {
    let mut failing_since: Option<Instant> = None;
    let mut shown_progress = Vec::new();
    loop {
        if latest.is_done() {
            return Ending::Reached;
        }

        if latest.has_failure() {
            let since = *failing_since.get_or_insert_with(Instant::now);
            if since.elapsed() >= ERROR_GRACE_PERIOD {
                return Ending::Failed;
            }
        } else {
            failing_since = None;
        }

        if latest.progress != shown_progress {
            step.update(&progress_line(&latest.progress, &latest.reports), printer);
            shown_progress.clone_from(&latest.progress);
        }
        if query.is_overdue() {
            return Ending::TimedOut;
        }

        std::thread::sleep(match query.client.direct() {
            Some(_) => CLUSTER_POLL_INTERVAL,
            None => POLL_INTERVAL,
        });
        // An agent that is being replaced responds again shortly.
        match query.poll_again(latest) {
            Ok(result) => *latest = result,
            Err(failure) => step.update(&failure.to_string(), printer),
        }
    }
}

/// Ends `step` with the time that the wait took, and prints the warnings of the targets.
fn report_success(
    query: &WaitQuery<'_>,
    result: &PollResult,
    elapsed: Duration,
    step: StepProgress,
    printer: &mut Printer<'_>,
) {
    let warnings = warnings(query.targets, &result.reports, query.goal);
    let mark = if warnings.is_empty() { Mark::Yes } else { Mark::Warning };
    let count = result.progress.len();
    let seconds = elapsed.as_secs_f32();
    step.end(mark, &format!("{count} of {count}, after {seconds:.1} s"), printer);
    for warning in &warnings {
        printer.warning(warning);
    }
}

fn timeout_message(timeout: Duration, freshness: &Freshness) -> String {
    match freshness {
        Freshness::Behind(why) => format!("timed out after {timeout:?}: {why}"),
        Freshness::Current | Freshness::Unchecked => format!("timed out after {timeout:?}"),
    }
}

/// Prints the reports of the targets that haven't reached the goal.
fn explain_unfinished(
    args: &Wait,
    client: &QueryClient<'_>,
    result: PollResult,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let mut unfinished = Vec::new();
    for (progress, report) in result.progress.iter().zip(result.reports) {
        if *progress != WaitProgress::Reached {
            unfinished.push(report);
        }
    }
    client.note_other_controllers(printer);
    print(&unfinished, args.output, printer)
}

/// The query that is repeated.
struct WaitQuery<'a> {
    client: &'a QueryClient<'a>,
    /// When the wait is over at the latest.
    deadline: Option<Instant>,
    targets: &'a [WaitTarget],
    goal: Goal,
    fail_on: FailOn,
    /// Whether an observation follows, which judges the requests.
    observes: bool,
}

/// The state of each target.
struct PollResult {
    reports: Vec<Report>,
    progress: Vec<WaitProgress>,
    freshness: Freshness,
}

impl PollResult {
    fn is_done(&self) -> bool {
        self.progress.iter().all(|progress| *progress == WaitProgress::Reached)
    }

    fn has_failure(&self) -> bool {
        self.progress.contains(&WaitProgress::Failed)
    }
}

impl WaitQuery<'_> {
    fn poll(&self, check_freshness: bool) -> Result<PollResult, Failure> {
        let questions: Vec<ExplainQuery> = self.targets.iter().map(|target| target.question.clone()).collect();
        let (reports, freshness) = self.client.poll(&questions, check_freshness, |reports, freshness| {
            let result = self.judge(reports.to_vec(), freshness.clone());
            result.is_done() || result.has_failure() || self.is_overdue()
        })?;
        Ok(self.judge(reports, freshness))
    }

    fn is_overdue(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    fn judge(&self, reports: Vec<Report>, freshness: Freshness) -> PollResult {
        let mut progress = Vec::new();
        for (report, target) in reports.iter().zip(self.targets) {
            progress.push(match &freshness {
                Freshness::Behind(why) => WaitProgress::Pending(LayerName::Attachment, why.clone()),
                Freshness::Current | Freshness::Unchecked => self.progress_of(report, target),
            });
        }
        PollResult {
            reports,
            progress,
            freshness,
        }
    }

    /// The progress of `target`. Requests that fail may have done so before the change, so an observation judges them.
    fn progress_of(&self, report: &Report, target: &WaitTarget) -> WaitProgress {
        let is_left_to_observation = self.observes && self.fail_on == FailOn::Error && fails_only_by_requests(report);
        let goal = match self.goal {
            Goal::Serving if is_left_to_observation => Goal::Acked,
            goal => goal,
        };
        progress_of(report, target, goal, self.fail_on)
    }

    /// The first answer. An agent that can't check its freshness is asked again after [`TRANSLATION_DELAY`].
    fn first_poll(&self) -> Result<PollResult, Failure> {
        let answer = self.poll(true)?;
        if answer.freshness != Freshness::Unchecked {
            return Ok(answer);
        }
        std::thread::sleep(TRANSLATION_DELAY);
        self.poll(true)
    }

    /// The answer after `last`. The freshness check reads every object, so it is skipped while the wait continues for
    /// another reason. Each query may reach another replica, so an answer that ends the wait has its own check.
    fn poll_again(&self, last: &PollResult) -> Result<PollResult, Failure> {
        let was_behind = matches!(last.freshness, Freshness::Behind(_));
        let answer = self.poll(was_behind)?;
        let may_end = answer.is_done() || answer.has_failure();
        if may_end && !was_behind {
            self.poll(true)
        } else {
            Ok(answer)
        }
    }
}

/// The warnings of the layers that were waited for, each once.
fn warnings(targets: &[WaitTarget], reports: &[Report], goal: Goal) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut warnings = Vec::new();
    for (target, report) in targets.iter().zip(reports) {
        for finding in target.layers(report, goal).iter().flat_map(|layer| &layer.findings) {
            let Finding {
                object, cause, code, ..
            } = finding;
            if finding.severity == Severity::Warning && seen.insert((code, cause)) {
                warnings.push(format!("{object}: {cause} ({code})"));
            }
        }
    }
    warnings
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
    let reached = progress
        .iter()
        .filter(|progress| **progress == WaitProgress::Reached)
        .count();
    let first_obstacle = progress
        .iter()
        .zip(reports)
        .find_map(|(progress, report)| describe_obstacle(progress, report));
    format!(
        "{reached} of {}; {}",
        progress.len(),
        first_obstacle.unwrap_or_default()
    )
}

/// What keeps the object of `report` from the goal, if anything.
fn describe_obstacle(progress: &WaitProgress, report: &Report) -> Option<String> {
    let object = &report.object;
    match progress {
        WaitProgress::Reached => None,
        WaitProgress::Pending(layer, why) => Some(format!("{object}: {}: {why}", layer.label())),
        WaitProgress::Failed => {
            if let Some(layer) = report.first_broken() {
                return Some(format!("{object}: {}", layer.summary));
            }
            let findings = report.layers.iter().flat_map(|layer| &layer.findings);
            let worst = findings.min_by_key(|finding| finding.severity)?;
            Some(format!("{object}: {}", worst.cause))
        }
    }
}

/// The objects in these files that can be waited for. Only their identity is read: the cluster has the rest.
fn objects_in_files(files: &[SourceFile], default_namespace: &str) -> Result<Vec<ExplainQuery>, Failure> {
    let mut questions = Vec::new();
    for file in files {
        for manifest in manifests_in(file)? {
            questions.extend(question_for_manifest(&manifest, default_namespace));
        }
    }
    Ok(questions)
}

/// The documents of `file`, with each List replaced by its items.
fn manifests_in(file: &SourceFile) -> Result<Vec<Value>, Failure> {
    let invalid = |error: &dyn std::fmt::Display| Failure::new(Exit::BadInput, format!("{}: {error}", file.name));
    let mut manifests = Vec::new();
    for document in gateway_documents::yaml::documents(&file.text).map_err(|error| invalid(&error))? {
        let document = Value::deserialize(document).map_err(|error| invalid(&error))?;
        match document.get("items").and_then(Value::as_sequence) {
            Some(items) => manifests.extend_from_slice(items),
            None => manifests.push(document),
        }
    }
    Ok(manifests)
}

/// The question about the object of `manifest`. `None` if it has no name, or a kind that the agent doesn't report on.
fn question_for_manifest(manifest: &Value, default_namespace: &str) -> Option<ExplainQuery> {
    let kind = ExplainKind::parse(manifest.get("kind")?.as_str()?)?;
    let api_version = manifest.get("apiVersion").and_then(Value::as_str).unwrap_or_default();
    let (group, _version) = api_version.split_once('/').unwrap_or(("", api_version));
    if group != kind.group() {
        return None;
    }

    let metadata = manifest.get("metadata")?;
    let name = metadata.get("name")?.as_str()?;
    let namespace = metadata.get("namespace").and_then(Value::as_str);
    Some(ExplainQuery {
        kind,
        key: kind.key(namespace.unwrap_or(default_namespace), name),
        all: false,
    })
}

/// The `targets` with the generation that each has now, without the incidental ones that can't be read.
async fn with_current_generations(
    connection: &ConnectionFlags,
    targets: Vec<WaitTarget>,
    printer: &mut Printer<'_>,
) -> Result<Vec<WaitTarget>, Failure> {
    let cluster = Cluster::connect(connection).await?;
    let mut discovered = HashMap::new();
    let mut readable = Vec::with_capacity(targets.len());
    for target in targets {
        match read_generation(&cluster, &target.question, &mut discovered).await {
            Ok(generation) => readable.push(WaitTarget { generation, ..target }),
            Err(failure) if target.is_incidental => {
                let ExplainQuery { kind, key, all: _ } = &target.question;
                printer.warning(&format!("not waiting for {} {key}: {failure}", kind.kind()));
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(readable)
}

/// The generation of the object of `question`, if its kind has one. `discovered` caches the API of each kind.
async fn read_generation(
    cluster: &Cluster,
    question: &ExplainQuery,
    discovered: &mut HashMap<ExplainKind, ApiResource>,
) -> Result<Option<i64>, Failure> {
    let ExplainQuery { kind, key, all: _ } = question;
    let resource = match discovered.entry(*kind) {
        Entry::Occupied(known) => known.into_mut(),
        Entry::Vacant(unknown) => unknown.insert(cluster.resource(*kind).await?),
    };
    let api = cluster.objects(resource, &key.namespace);
    let what = format!("get {} {key}", kind.plural());
    let object = cluster.request(&what, api.get_metadata(&key.name)).await?;
    Ok(object.metadata.generation)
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
            .map(|question| format!("{} {}", question.kind.kind(), question.key))
            .collect();
        assert_eq!(keys, ["Service shop/a", "HTTPRoute shop/b", "Gateway infra/c"]);
    }
}
