//! Shows the rollout of the proxies that an upgrade replaces.

use std::time::Duration;

use gateway_documents::pointer::string_at;
use gateway_infra::object::InfraKind;
use gateway_infra::rollout::{Observation, UnfinishedWorkload};
use gateway_install::{InstallKind, InstallObject};
use gateway_plugin_input::exit::{Exit, Failure};
use serde_json::Value;
use tokio::time::Instant;

use super::progress::StepProgress;
use super::{POLL_INTERVAL, pods};
use crate::cluster::Cluster;
use crate::installation::environment::proxies::{ReplacedWorkload, pod_template};
use crate::installation::live;
use crate::offline;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// How long the new agent may take to become the leader and change a workload.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The state of one workload's rollout.
enum WorkloadRollout {
    NotStarted,
    Running,
    /// New pods don't start, for this reason.
    Failing(String),
    Done,
}

/// Waits until the proxies of the `replaced` workloads are new and ready.
///
/// # Errors
/// When new proxies fail to start until the timeout. A rollout that is only slow is a warning.
pub(crate) async fn follow(
    cluster: &Cluster,
    replaced: &[ReplacedWorkload],
    timeout: Duration,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let mut pending = Vec::new();
    for ReplacedWorkload { before, fields: _ } in replaced {
        match why_not_awaited(before) {
            Some(why) => printer.warning(&format!("not waiting for {}: {why}", before.qualified_name())),
            None => pending.push(before),
        }
    }
    let total = pending.len();
    if total == 0 {
        return Ok(());
    }

    let started = Instant::now();
    let mut step = StepProgress::start("proxies");
    loop {
        let mut unfinished = Vec::new();
        let mut failure = None;
        let mut has_started = false;
        for workload in pending {
            match poll(cluster, workload, started.elapsed()).await? {
                WorkloadRollout::Done => continue,
                WorkloadRollout::NotStarted => {}
                WorkloadRollout::Running => has_started = true,
                WorkloadRollout::Failing(cause) => {
                    has_started = true;
                    failure = Some(cause);
                }
            }
            unfinished.push(workload);
        }
        pending = unfinished;

        let counts = format!("{} of {total} workloads rolled out", total - pending.len());
        let Some(next) = pending.first().map(|workload| workload.qualified_name()) else {
            step.end(Mark::Yes, &counts, printer);
            return Ok(());
        };
        let limit = if has_started {
            timeout
        } else {
            timeout.min(START_TIMEOUT)
        };
        let is_over = started.elapsed() >= limit;
        let message = match &failure {
            Some(cause) => format!("{counts}: {cause}"),
            None if has_started => format!("{counts}; waiting for {next}"),
            None => format!("{counts}; the agent hasn't changed {next} yet"),
        };
        if is_over {
            return give_up(step, &message, failure.is_some(), printer);
        }
        step.update(&message, printer);
        tokio::time::sleep(POLL_INTERVAL * 2).await;
    }
}

fn give_up(step: StepProgress, message: &str, is_failing: bool, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let hint = "follow the rollout: kubectl gateway status gateway -A";
    if is_failing {
        step.end(Mark::No, "failed", printer);
        return Err(Failure::new(
            Exit::TimedOut,
            format!("the agent is ready, but new proxies don't start: {message}"),
        )
        .hint(hint));
    }
    step.end(Mark::Warning, &format!("{message}; {hint}"), printer);
    Ok(())
}

/// Why the rollout of `workload` says nothing about the upgrade, if it doesn't.
fn why_not_awaited(workload: &InstallObject) -> Option<&'static str> {
    let content = &workload.content;
    let available = number_at(content, "/status/availableReplicas") + number_at(content, "/status/numberAvailable");
    if content.pointer("/spec/paused") == Some(&Value::Bool(true)) {
        Some("it is paused")
    } else if string_at(content, "/spec/updateStrategy/type") == "OnDelete" {
        Some("its pods are replaced when you delete them")
    } else if available == 0 {
        Some("it had no ready pod before the upgrade")
    } else {
        None
    }
}

/// The API server omits a number that is 0.
fn number_at(workload: &Value, pointer: &str) -> i64 {
    workload.pointer(pointer).and_then(Value::as_i64).unwrap_or(0)
}

async fn poll(cluster: &Cluster, before: &InstallObject, elapsed: Duration) -> Result<WorkloadRollout, Failure> {
    let namespace = before.namespace.as_deref().unwrap_or_default();
    let Some(current) = live::get(cluster, before.kind, Some(namespace), &before.name).await? else {
        // Its Gateway was deleted.
        return Ok(WorkloadRollout::Done);
    };
    if pod_template(&current) == pod_template(&before.content) {
        return Ok(WorkloadRollout::NotStarted);
    }

    let kind = if before.kind == InstallKind::DaemonSet {
        InfraKind::DaemonSet
    } else {
        InfraKind::Deployment
    };
    let generation = number_at(&current, "/metadata/generation");
    let Some(unfinished) = UnfinishedWorkload::read(kind, &before.name, generation, &current) else {
        let is_observed = number_at(&current, "/status/observedGeneration") >= generation;
        return Ok(if is_observed {
            WorkloadRollout::Done
        } else {
            WorkloadRollout::Running
        });
    };
    let listed = pods(cluster, namespace, unfinished.selector())
        .await
        .map_err(|failure| failure.short_reason());
    let observed = Observation {
        pods: listed.as_deref().map_err(String::as_str),
        events: &[],
        seconds: elapsed.as_secs().cast_signed(),
        now: offline::now().map_or(0, |now| now.unix_seconds()),
    };
    Ok(match unfinished.failure(&observed) {
        Some(failure) => WorkloadRollout::Failing(failure.cause),
        None => WorkloadRollout::Running,
    })
}
