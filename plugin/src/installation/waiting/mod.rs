//! Waits for applied objects to become ready: CRDs, certificates, the agent.

use std::cell::Cell;
use std::future::Future;
use std::time::Duration;

use gateway_shared::install::values::{DEFAULT_IMAGE, RELEASED_IMAGE};
use gateway_shared::install::{InstallKind, InstallObject, NAME};
use gateway_shared::reports::shell::ShellCommand;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, LogParams};
use serde_json::Value;
use tokio::time::Instant;

use super::live;
use crate::cluster::Cluster;
use crate::exit::{Exit, Failure};
use crate::installation::objects::CONTROL_PLANE_SELECTOR;
use crate::installation::waiting::progress::StepProgress;
use crate::installation::waiting::rollout::RolloutProgress;
use crate::render::printer::Printer;

pub mod progress;
pub mod rollout;

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The result of one poll.
enum PollState {
    Done(String),
    NotYet(String),
}

/// Polls until done or until `deadline`. On timeout, the last progress message is the reason.
async fn until<F, L>(
    deadline: Instant,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
    mut look: L,
) -> Result<Result<String, String>, Failure>
where
    L: FnMut() -> F,
    F: Future<Output = Result<PollState, Failure>>,
{
    loop {
        match look().await? {
            PollState::Done(message) => return Ok(Ok(message)),
            PollState::NotYet(message) if Instant::now() >= deadline => return Ok(Err(message)),
            PollState::NotYet(message) => step.update(&message, printer),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waits until the API server serves the CRDs.
///
/// # Errors
/// On timeout, or when the API server can't be queried.
pub async fn established(
    cluster: &Cluster,
    names: &[String],
    deadline: Instant,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    for name in names {
        let kind = InstallKind::CustomResourceDefinition;
        let outcome = until(deadline, step, printer, || async {
            let found = live::get(cluster, kind, None, name).await?;
            let conditions = found
                .as_ref()
                .and_then(|value| value.pointer("/status/conditions")?.as_array());
            let is =
                |condition: &Value, key: &str, text: &str| condition.get(key).and_then(Value::as_str) == Some(text);
            let established = conditions
                .into_iter()
                .flatten()
                .any(|condition| is(condition, "type", "Established") && is(condition, "status", "True"));
            Ok(if established {
                PollState::Done(String::new())
            } else {
                PollState::NotYet(format!("{name} isn't established yet"))
            })
        });
        outcome
            .await?
            .map_err(|why| Failure::new(Exit::TimedOut, format!("timed out waiting for the CRDs: {why}")))?;
    }
    Ok(())
}

/// Waits until the Job has made the certificates.
///
/// # Errors
/// When it failed, with the last line of its log, or takes too long.
pub async fn certificates(
    cluster: &Cluster,
    job: &InstallObject,
    deadline: Instant,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let namespace = job.namespace.as_deref().unwrap_or_default();
    let selector = format!("job-name={}", job.name);
    let outcome = until(deadline, step, printer, || async {
        let found = live::none_if_not_found(live::get_typed::<Job>(&cluster.client, namespace, &job.name));
        let Some(found) = cluster.request("get the certificates Job", found).await? else {
            return Ok(PollState::Done("the Job was deleted".to_owned()));
        };
        let status = found.status.unwrap_or_default();
        if status.succeeded.unwrap_or_default() > 0 {
            return Ok(PollState::Done("created".to_owned()));
        }
        let failed = status
            .conditions
            .iter()
            .flatten()
            .find(|condition| condition.type_ == "Failed" && condition.status == "True");
        let pods = pods(cluster, namespace, &selector).await?;
        if let Some(condition) = failed {
            let line = last_log_line(cluster, namespace, &pods).await;
            let why = line.or_else(|| condition.message.clone()).unwrap_or_default();
            return Err(
                Failure::new(Exit::Problem, format!("the certificate Job {} failed: {why}", job.name)).hint(format!(
                    "check its log: {}",
                    ShellCommand::new("kubectl logs")
                        .object("Job", &job.name)
                        .namespace(namespace)
                )),
            );
        }
        Ok(PollState::NotYet(
            rollout::unready_reason(&pods).unwrap_or_else(|| "the Job has started".to_owned()),
        ))
    });
    let Err(why) = outcome.await? else { return Ok(()) };
    let pods = pods(cluster, namespace, &selector).await.unwrap_or_default();
    let failure = timed_out(format!("timed out waiting for the certificates: {why}"), &pods);
    Err(failure.hint(format!(
        "for details: {}",
        ShellCommand::new("kubectl describe")
            .object("Job", &job.name)
            .namespace(namespace)
    )))
}

/// Waits until every agent pod is updated and ready.
///
/// # Errors
/// On timeout, with the reason and the last log line of a crashed container.
pub async fn agent(
    cluster: &Cluster,
    namespace: &str,
    deadline: Instant,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
) -> Result<String, Failure> {
    let was_ready = Cell::new(false);
    let outcome = until(deadline, step, printer, || async {
        let deployment = live::get_typed::<Deployment>(&cluster.client, namespace, NAME);
        let deployment = cluster.request("get the agent's Deployment", deployment).await?;
        let pods = newest(pods(cluster, namespace, CONTROL_PLANE_SELECTOR).await?);
        let progress = rollout::progress(&deployment, &pods);
        Ok(confirmed(progress, &was_ready, Instant::now() >= deadline))
    });
    let why = match outcome.await? {
        Ok(message) => return Ok(message),
        Err(why) => why,
    };
    let pods = newest(pods(cluster, namespace, CONTROL_PLANE_SELECTOR).await?);
    let mut failure = timed_out(format!("timed out waiting for the agent: {why}"), &pods);
    if let Some(line) = last_log_line(cluster, namespace, &pods).await {
        failure = failure.hint(format!("last log line: {line}"));
    }
    Err(failure
        .hint(format!(
            "for details: {}",
            ShellCommand::new("kubectl describe pods")
                .namespace(namespace)
                .words("-l control-plane=envoy-gateway")
        ))
        .hint("fix the cause, then run the same command again to resume"))
}

/// A rollout is done when two polls in a row find it ready: a new pod can be reported ready, and then for a moment as
/// not ready. The last poll before the timeout needs no second one.
fn confirmed(progress: RolloutProgress, was_ready: &Cell<bool>, is_last_poll: bool) -> PollState {
    let is_repeated = was_ready.replace(matches!(progress, RolloutProgress::Ready(_)));
    match progress {
        RolloutProgress::Ready(message) if is_repeated || is_last_poll => PollState::Done(message),
        RolloutProgress::Ready(message) | RolloutProgress::Waiting(message) => PollState::NotYet(message),
    }
}

/// The failure of a wait for `pods`. If they can't pull an unreleased default image, the hints say how to build one.
fn timed_out(message: String, pods: &[Pod]) -> Failure {
    let failure = Failure::new(Exit::TimedOut, message);
    if RELEASED_IMAGE.is_some() || !rollout::cannot_pull(pods, DEFAULT_IMAGE) {
        return failure;
    }
    failure
        .hint("the default image is not published; build your own in a clone of the repository:")
        .hint("  1. build it: make image AGENT_IMAGE=IMAGE")
        .hint("  2. load it (kind load docker-image IMAGE) or push it (docker push IMAGE)")
        .hint("  3. use it: kubectl gateway install --image IMAGE (or upgrade --image IMAGE)")
}

async fn pods(cluster: &Cluster, namespace: &str, labels: &str) -> Result<Vec<Pod>, Failure> {
    cluster
        .request("list pods", live::list_typed(&cluster.client, namespace, labels))
        .await
}

/// The pods that aren't terminating, newest first, so that the latest revision leads.
fn newest(mut pods: Vec<Pod>) -> Vec<Pod> {
    pods.retain(|pod| pod.metadata.deletion_timestamp.is_none());
    pods.sort_by_key(|pod| std::cmp::Reverse(pod.metadata.creation_timestamp.as_ref().map(|time| time.0)));
    pods
}

/// The last line of the log of a container that ended or isn't ready.
async fn last_log_line(cluster: &Cluster, namespace: &str, pods: &[Pod]) -> Option<String> {
    let rollout::CrashedContainer {
        pod,
        container,
        previous,
    } = rollout::crashed(pods)?;
    let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
    let params = LogParams {
        container: Some(container),
        previous,
        tail_lines: Some(1),
        ..LogParams::default()
    };
    let text = cluster.request("read a log", api.logs(&pod, &params)).await.ok()?;
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The hints after a timeout, for a pod with `image` that waits for `reason`.
    fn hints(image: &str, reason: &str) -> String {
        let container = json!({
            "name": "envoy-gateway", "image": image, "imageID": "", "ready": false, "restartCount": 0,
            "state": { "waiting": { "reason": reason } },
        });
        let pod = json!({ "metadata": { "name": "p" }, "status": { "containerStatuses": [container] } });
        let pod: Pod = serde_json::from_value(pod).unwrap();
        match timed_out("timed out".to_owned(), &[pod]) {
            Failure::Message { hints, .. } => hints.join("\n"),
            Failure::BrokenPipe => String::new(),
        }
    }

    #[test]
    fn a_default_image_that_cannot_be_pulled_gets_build_instructions() {
        for reason in ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull"] {
            let text = hints(DEFAULT_IMAGE, reason);
            for part in [
                "is not published",
                "make image AGENT_IMAGE=",
                "kind load",
                "docker push",
                "install --image",
            ] {
                assert!(text.contains(part), "{reason}: no `{part}` in: {text}");
            }
        }
    }

    /// Whether the rollout is done after each poll, given whether that poll found it ready.
    fn done_after(polls: &[bool], is_last_poll: bool) -> Vec<bool> {
        let was_ready = Cell::new(false);
        let mut results = Vec::new();
        for is_ready in polls {
            let progress = if *is_ready {
                RolloutProgress::Ready
            } else {
                RolloutProgress::Waiting
            };
            let state = confirmed(progress(String::new()), &was_ready, is_last_poll);
            results.push(matches!(state, PollState::Done(_)));
        }
        results
    }

    #[test]
    fn rollout_that_is_ready_for_only_one_poll_is_not_done() {
        assert_eq!(
            done_after(&[true, false, true, true], false),
            [false, false, false, true]
        );
    }

    #[test]
    fn rollout_that_is_ready_at_the_timeout_is_done() {
        assert_eq!(done_after(&[false, true], true), [false, true]);
    }

    #[test]
    fn other_images_and_other_failures_get_no_build_instructions() {
        assert_eq!(hints("r.example/a:1", "ImagePullBackOff"), "");
        assert_eq!(hints(DEFAULT_IMAGE, "CrashLoopBackOff"), "");
    }
}
