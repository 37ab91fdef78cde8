//! `wait --observe`: watches the traffic after the change, and reports how it compares with the traffic before.

use std::time::{Duration, Instant};

use gateway_findings::shell::ShellCommand;
use gateway_findings::words::{age, count};
use gateway_inspect::timeline::{DiscountedObservation, Observation, ObservedPeriod, ObservedResult, judge_discounted};
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_proto::v1::ObserveRequest;

use super::progress::WaitTarget;
use crate::args::connection::ConnectionFlags;
use crate::client::{QueryClient, RunningAgent, target};
use crate::commands::inspect::logs;
use crate::installation::waiting::progress::StepProgress;
use crate::render::journey::duration;
use crate::render::printer::Printer;
use crate::render::style::Mark;
use crate::render::time_with_seconds;

/// How often the agent is polled.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Watches the traffic of `targets` for `period`, or until the result is certain. The wait for them took `waited`.
/// Returns an observation for each, and the exit code.
pub(super) fn run(
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    targets: &[WaitTarget],
    period: Duration,
    waited: Duration,
    printer: &mut Printer<'_>,
) -> Result<(Vec<Observation>, Exit), Failure> {
    let agent = client.agent()?;
    let mut request = ObserveRequest {
        waited: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX),
        ..ObserveRequest::default()
    };
    for WaitTarget { question, .. } in targets {
        let key = &question.key;
        request
            .targets
            .push(target(question.kind, &key.namespace, Some(&key.name)));
    }

    // The observed period begins with the next interval of the history.
    let mut length = period;
    if let Some(DiscountedObservation { observation: first, .. }) = agent.observe(&mut request)?.first() {
        let began = first.began.unix_milliseconds();
        length += Duration::from_millis(first.after.from.unix_milliseconds().abs_diff(began));
    }

    let mut step = StepProgress::start("traffic");
    step.update(&format!("observing for {}", age(period.as_secs())), printer);
    let observations = match poll_until_end(agent, &mut request, length, &step) {
        Ok(observations) => {
            let mut judged = Vec::new();
            for (observed, target) in observations.into_iter().zip(&request.targets) {
                judged.push(judge_discounted(observed, || {
                    logs::requests_with_paths(client, connection, target).map_err(|failure| failure.short_reason())
                }));
            }
            judged
        }
        Err(failure) => {
            step.end(
                Mark::Unknown,
                "undetermined, because the agent doesn't respond",
                printer,
            );
            return Err(failure);
        }
    };

    let decisive = decisive(targets, &observations);
    let exit = decisive
        .iter()
        .map(|observation| exit_for(observation.result))
        .fold(Exit::Success, Exit::and);
    report(&decisive, exit, step, printer);
    Ok((observations, exit))
}

/// The observations after `length`, or the first that are final.
fn poll_until_end(
    agent: &RunningAgent<'_>,
    request: &mut ObserveRequest,
    length: Duration,
    step: &StepProgress,
) -> Result<Vec<DiscountedObservation>, Failure> {
    let started = Instant::now();
    loop {
        std::thread::sleep(POLL_INTERVAL.min(length.saturating_sub(started.elapsed())));
        let left = length.saturating_sub(started.elapsed());
        let answer = agent.observe(request);
        let is_final = answer.iter().flatten().any(|observed| observed.observation.is_final);
        if left.is_zero() || is_final {
            return answer;
        }

        // An agent that is being replaced responds again shortly.
        let state = match answer {
            Ok(observations) => {
                let busiest = observations
                    .iter()
                    .map(|observed| &observed.observation)
                    .max_by_key(|observation| observation.after.totals.requests);
                busiest
                    .map(|observation| describe(&observation.after))
                    .unwrap_or_default()
            }
            Err(failure) => failure.to_string(),
        };
        step.show(&format!("{} left; {state}", age(left.as_secs())));
    }
}

/// The observations that decide. A Service or Secret among the files needs no traffic of its own, if another object has
/// some.
fn decisive<'o>(targets: &[WaitTarget], observations: &'o [Observation]) -> Vec<&'o Observation> {
    let mut decisive = Vec::new();
    for (target, observation) in targets.iter().zip(observations) {
        if !target.is_incidental || observation.result != ObservedResult::TooLittleTraffic {
            decisive.push(observation);
        }
    }
    if decisive.is_empty() {
        decisive.extend(observations);
    }
    decisive
}

const fn exit_for(result: ObservedResult) -> Exit {
    match result {
        ObservedResult::NoWorse => Exit::Success,
        ObservedResult::Worse => Exit::Problem,
        ObservedResult::TooLittleTraffic | ObservedResult::Incomplete => Exit::Undetermined,
    }
}

/// Ends `step` with the result, and prints the numbers and reasons of each object.
fn report(observations: &[&Observation], exit: Exit, step: StepProgress, printer: &mut Printer<'_>) {
    let is_incomplete = observations
        .iter()
        .any(|observation| observation.result == ObservedResult::Incomplete);
    let is_compared = observations.iter().any(|observation| observation.before.is_some());
    let (mark, summary) = match exit {
        Exit::Success if is_compared => (Mark::Yes, "no worse than before"),
        Exit::Success => (Mark::Yes, "no problem, but nothing to compare with"),
        Exit::Problem if is_compared => (Mark::No, "worse than before"),
        Exit::Problem => (Mark::No, "has a problem"),
        _ if is_incomplete => (Mark::Unknown, "undetermined, because evidence is missing"),
        _ => (Mark::Unknown, "too little traffic to tell"),
    };
    step.end(mark, summary, printer);

    for observation in observations {
        for line in details(observation) {
            printer.note(&format!("    {line}"));
        }
    }
}

/// The lines about one object.
fn details(observation: &Observation) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(observation.object.as_ref().map(ToString::to_string));
    let mut add = |label: &str, text: &str| lines.push(format!("  {label:9}{text}"));

    let label = if observation.result == ObservedResult::Worse {
        "worse"
    } else {
        "unknown"
    };
    for reason in &observation.reasons {
        add(label, reason);
    }
    if let Some(change) = &observation.change {
        add("change", &format!("{}  {}", time_with_seconds(change.at), change.text));
    }
    if let Some(before) = &observation.before {
        add("before", &describe(before));
    }
    add("after", &describe(&observation.after));
    for note in &observation.notes {
        add("note", note);
    }
    if observation.result == ObservedResult::Worse
        && let Some(object) = &observation.object
    {
        let command = ShellCommand::explain(&object.kind, &object.namespace, &object.name);
        add("see", &format!("{command} --since 15m"));
    }
    lines
}

/// `600 requests in 2 min, 3 failed, median 12 ms, p99 40 ms`.
fn describe(period: &ObservedPeriod) -> String {
    let ObservedPeriod {
        from: _,
        seconds,
        totals,
    } = period;
    let about = if totals.estimated { "about " } else { "" };
    let requests = count(usize::try_from(totals.requests).unwrap_or(usize::MAX), "request");
    let mut text = format!("{about}{requests} in {}, {} failed", age(*seconds), totals.failures);
    if totals.unserved > 0 {
        text.push_str(&format!(", {} refused", totals.unserved));
    }
    if let Some(latency) = totals.latency {
        text.push_str(&format!(
            ", median {}, p99 {}",
            duration(latency.p50),
            duration(latency.p99)
        ));
    }
    text
}
