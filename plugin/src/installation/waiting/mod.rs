//! Waits for applied objects to become ready: CRDs, certificates, the agent.

use std::cell::Cell;
use std::future::Future;
use std::time::Duration;

use gateway_findings::shell::ShellCommand;
use gateway_install::values::{DEFAULT_IMAGE, RELEASED_IMAGE};
use gateway_install::{InstallKind, InstallObject, NAME};
use gateway_plugin_input::exit::{Exit, Failure};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::{Job, JobCondition};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, LogParams};
use tokio::time::Instant;

use super::live;
use crate::cluster::Cluster;
use crate::installation::objects::{CONTROL_PLANE_SELECTOR, is_condition_true};
use crate::installation::waiting::progress::StepProgress;
use crate::installation::waiting::rollout::RolloutProgress;
use crate::render::printer::Printer;

pub mod progress;
pub(crate) mod proxies;
pub mod rollout;

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The result of one poll, with a progress message.
enum PollState {
    Done(String),
    NotYet(String),
}

/// Polls until done or until `deadline`, and returns the result of the last poll.
async fn poll_until<F, P>(
    deadline: Instant,
    step: &mut StepProgress,
    printer: &mut Printer<'_>,
    mut poll: P,
) -> Result<PollState, Failure>
where
    P: FnMut() -> F,
    F: Future<Output = Result<PollState, Failure>>,
{
    loop {
        match poll().await? {
            PollState::NotYet(message) if Instant::now() < deadline => step.update(&message, printer),
            last => return Ok(last),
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
        let last_poll = poll_until(deadline, step, printer, || poll_crd(cluster, name)).await?;
        if let PollState::NotYet(why) = last_poll {
            return Err(Failure::new(
                Exit::TimedOut,
                format!("timed out waiting for the CRDs: {why}"),
            ));
        }
    }
    Ok(())
}

async fn poll_crd(cluster: &Cluster, name: &str) -> Result<PollState, Failure> {
    let crd = live::get(cluster, InstallKind::CustomResourceDefinition, None, name).await?;
    if crd.is_some_and(|crd| is_condition_true(&crd, "Established")) {
        Ok(PollState::Done(String::new()))
    } else {
        Ok(PollState::NotYet(format!("{name} isn't established yet")))
    }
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
    let name = job.name.as_str();
    let last_poll = poll_until(deadline, step, printer, || poll_job(cluster, namespace, name)).await?;
    let PollState::NotYet(why) = last_poll else {
        return Ok(());
    };

    // The pods only add hints to the timeout, which is the failure to report.
    let pods = job_pods(cluster, namespace, name).await.unwrap_or_default();
    let describe = ShellCommand::new("kubectl describe")
        .object("Job", name)
        .namespace(namespace);
    let failure = timed_out(format!("timed out waiting for the certificates: {why}"), &pods);
    Err(failure.hint(format!("for details: {describe}")))
}

async fn poll_job(cluster: &Cluster, namespace: &str, name: &str) -> Result<PollState, Failure> {
    let request = live::none_if_not_found(live::get_typed::<Job>(&cluster.client, namespace, name));
    let Some(job) = cluster.request("get the certificates Job", request).await? else {
        return Ok(PollState::Done("the Job was deleted".to_owned()));
    };
    let status = job.status.unwrap_or_default();
    if status.succeeded.unwrap_or(0) > 0 {
        return Ok(PollState::Done("created".to_owned()));
    }

    let pods = job_pods(cluster, namespace, name).await?;
    let is_failure = |condition: &&JobCondition| condition.type_ == "Failed" && condition.status == "True";
    if let Some(condition) = status.conditions.iter().flatten().find(is_failure) {
        let log_line = last_log_line(cluster, namespace, &pods).await;
        let why = log_line.or_else(|| condition.message.clone()).unwrap_or_default();
        let logs = ShellCommand::new("kubectl logs")
            .object("Job", name)
            .namespace(namespace);
        let failure = Failure::new(Exit::Problem, format!("the certificate Job {name} failed: {why}"));
        return Err(failure.hint(format!("check its log: {logs}")));
    }

    let progress = rollout::unready_reason(&pods).unwrap_or_else(|| "the Job has started".to_owned());
    Ok(PollState::NotYet(progress))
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
    let poll = || async {
        let progress = agent_progress(cluster, namespace).await?;
        Ok(confirmed(progress, &was_ready, Instant::now() >= deadline))
    };
    match poll_until(deadline, step, printer, poll).await? {
        PollState::Done(message) => Ok(message),
        PollState::NotYet(why) => {
            let pods = agent_pods(cluster, namespace).await?;
            Err(agent_timed_out(cluster, namespace, &pods, &why).await)
        }
    }
}

async fn agent_progress(cluster: &Cluster, namespace: &str) -> Result<RolloutProgress, Failure> {
    let request = live::get_typed::<Deployment>(&cluster.client, namespace, NAME);
    let deployment = cluster.request("get the agent's Deployment", request).await?;
    let pods = agent_pods(cluster, namespace).await?;
    Ok(rollout::progress(&deployment, &pods))
}

/// The failure for an agent that isn't ready in time, with the last log line of one of its `pods`.
async fn agent_timed_out(cluster: &Cluster, namespace: &str, pods: &[Pod], why: &str) -> Failure {
    let mut failure = timed_out(format!("timed out waiting for the agent: {why}"), pods);
    if let Some(line) = last_log_line(cluster, namespace, pods).await {
        failure = failure.hint(format!("last log line: {line}"));
    }
    let describe = ShellCommand::new("kubectl describe pods")
        .namespace(namespace)
        .words("-l control-plane=envoy-gateway");
    failure
        .hint(format!("for details: {describe}"))
        .hint("fix the cause, then run the same command again to resume")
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
    let mut images = pods
        .iter()
        .filter_map(|pod| pod.spec.as_ref()?.containers.first()?.image.as_deref());
    if images.any(|image| image != DEFAULT_IMAGE && rollout::cannot_pull(pods, image)) {
        return failure
            .hint("if the registry needs credentials, create a pull Secret and pass it: --image-pull-secret NAME");
    }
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

async fn job_pods(cluster: &Cluster, namespace: &str, job_name: &str) -> Result<Vec<Pod>, Failure> {
    pods(cluster, namespace, &format!("job-name={job_name}")).await
}

/// The agent's pods that aren't terminating, newest first, so that the latest revision leads.
async fn agent_pods(cluster: &Cluster, namespace: &str) -> Result<Vec<Pod>, Failure> {
    let mut pods = pods(cluster, namespace, CONTROL_PLANE_SELECTOR).await?;
    pods.retain(|pod| pod.metadata.deletion_timestamp.is_none());
    pods.sort_by_key(|pod| std::cmp::Reverse(pod.metadata.creation_timestamp.as_ref().map(|time| time.0)));
    Ok(pods)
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

    // The line only adds to a failure, whose hint names a command that shows more.
    let log = cluster.request("read a log", api.logs(&pod, &params)).await.ok()?;
    match log.trim() {
        "" => None,
        line => Some(line.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    /// The hints after a timeout, for a pod with `image` that waits for `reason`.
    fn hints(image: &str, reason: &str) -> String {
        let container = json!({
            "name": "envoy-gateway", "image": image, "imageID": "", "ready": false, "restartCount": 0,
            "state": { "waiting": { "reason": reason } },
        });
        let pod = json!({ "metadata": { "name": "p" }, "status": { "containerStatuses": [container] } });
        let pod: Pod = reading::read(&pod).unwrap();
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
