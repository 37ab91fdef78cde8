//! Why a backend's pod isn't ready, derived from its status.

use gateway_shared::reports::shell::ShellCommand;
use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod, PodStatus, Probe};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::installation::waiting::rollout::PULL_FAILURES;

/// The kinds of problems, the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProblemKind {
    Crash,
    CannotStart,
    Unschedulable,
    NotReady,
    Starting,
    Ended,
}

/// Why one pod isn't ready.
#[derive(Clone, Debug)]
pub(super) struct PodProblem {
    pub(super) kind: ProblemKind,
    /// A sentence that names the pod.
    pub(super) text: String,
    /// The message of the kubelet or the scheduler.
    pub(super) message: Option<String>,
    /// What to do, with a command.
    pub(super) fix: String,
}

pub(super) fn name(pod: &Pod) -> &str {
    pod.metadata.name.as_deref().unwrap_or_default()
}

pub(super) fn is_sidecar(init_container: &Container) -> bool {
    init_container.restart_policy.as_deref() == Some("Always")
}

fn is_terminal(pod: &Pod) -> bool {
    matches!(
        pod.status.as_ref().and_then(|status| status.phase.as_deref()),
        Some("Succeeded" | "Failed")
    )
}

/// Whether `pod` will never be ready again.
pub(super) fn has_ended(pod: &Pod) -> bool {
    is_terminal(pod) || pod.metadata.deletion_timestamp.is_some()
}

/// Whether EndpointSlices list `pod`, ready or not.
pub(super) fn has_endpoint(pod: &Pod) -> bool {
    !is_terminal(pod) && pod.status.as_ref().is_some_and(|status| status.pod_ip.is_some())
}

/// The problem of a pod in `namespace` that isn't ready.
pub(super) fn problem(pod: &Pod, namespace: &str) -> PodProblem {
    let name = name(pod);
    let status = pod.status.clone().unwrap_or_default();
    let describe = ShellCommand::new("kubectl describe pod")
        .argument(name)
        .namespace(namespace);
    let found = |kind, what: &str, message: Option<&String>| PodProblem {
        kind,
        text: format!("pod {name} {what}"),
        message: message.cloned(),
        fix: format!("read its Events: {describe}"),
    };
    if is_terminal(pod) {
        let why = status.reason.as_deref().or(status.phase.as_deref()).unwrap_or_default();
        return found(
            ProblemKind::Ended,
            &format!("has ended ({why})"),
            status.message.as_ref(),
        );
    }
    if has_ended(pod) {
        return found(ProblemKind::Ended, "is terminating", None);
    }
    let unmet = |wanted: &str| {
        status
            .conditions
            .iter()
            .flatten()
            .find(|it| it.type_ == wanted && it.status != "True")
    };
    if let Some(condition) = unmet("PodScheduled") {
        return found(
            ProblemKind::Unschedulable,
            "is pending and can't be scheduled",
            condition.message.as_ref(),
        );
    }
    let of_container = |(container, state): (&Container, &ContainerStatus)| {
        let logs = ShellCommand::new("kubectl logs")
            .argument(name)
            .namespace(namespace)
            .option("-c", &state.name);
        let (kind, what, message) = container_problem(container, state);
        let problem = found(kind, &what, message);
        match kind {
            // The log of a container that waits for its restart is that of the last run.
            ProblemKind::Crash => PodProblem {
                fix: format!("read its log: {logs}"),
                ..problem
            },
            _ => problem,
        }
    };
    let worst = unready_containers(pod, &status)
        .map(of_container)
        .min_by_key(|it| it.kind);
    worst.unwrap_or_else(
        || match unmet("Ready").filter(|_| status.container_statuses.is_some()) {
            Some(ready) => {
                let what = "isn't ready although its containers are (a readiness gate, or its node)";
                found(ProblemKind::NotReady, what, ready.message.as_ref())
            }
            None => found(ProblemKind::Starting, "is pending", None),
        },
    )
}

/// The containers that aren't ready, init containers first.
fn unready_containers<'p>(
    pod: &'p Pod,
    status: &'p PodStatus,
) -> impl Iterator<Item = (&'p Container, &'p ContainerStatus)> {
    let all = pod
        .spec
        .iter()
        .flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers));
    let with_status = all.filter_map(move |container| {
        let mut states = status
            .init_container_statuses
            .iter()
            .chain(&status.container_statuses)
            .flatten();
        Some((container, states.find(|state| state.name == container.name)?))
    });
    with_status.filter(|(_, state)| !state.ready)
}

/// The kind of problem, the words that follow the pod's name, and the kubelet's message.
fn container_problem<'s>(
    container: &Container,
    status: &'s ContainerStatus,
) -> (ProblemKind, String, Option<&'s String>) {
    let ContainerStatus {
        name,
        state,
        last_state,
        restart_count,
        started,
        ..
    } = status;
    let waiting = state.as_ref().and_then(|state| state.waiting.as_ref());
    let terminated = state.as_ref().and_then(|state| state.terminated.as_ref());
    let exit = terminated.or_else(|| last_state.as_ref()?.terminated.as_ref());
    let exited = match exit {
        Some(exit) if exit.reason.as_deref() == Some("OOMKilled") => "ran out of memory: OOMKilled".to_owned(),
        Some(exit) => format!("exited with code {}", exit.exit_code),
        None => "exited".to_owned(),
    };
    let reason = waiting.map(|waiting| waiting.reason.as_deref().unwrap_or("ContainerCreating"));
    let message = waiting.and_then(|waiting| waiting.message.as_ref());
    if terminated.is_some() || reason == Some("CrashLoopBackOff") {
        let is_loop = *restart_count > 0 || terminated.is_none();
        let what = if is_loop { "is in a crash loop" } else { "has crashed" };
        let text = format!("{what} (container {name} {exited}; restarts: {restart_count})");
        return (ProblemKind::Crash, text, exit.and_then(|exit| exit.message.as_ref()));
    }
    let (kind, text) = match (reason, &container.startup_probe, &container.readiness_probe) {
        (Some(reason), ..) if PULL_FAILURES.contains(&reason) => {
            let image = container.image.as_deref().unwrap_or_default();
            (
                ProblemKind::CannotStart,
                format!("can't pull the image {image} ({reason})"),
            )
        }
        (Some("ContainerCreating" | "PodInitializing"), ..) => (
            ProblemKind::Starting,
            format!("hasn't started its container {name} yet"),
        ),
        (Some(reason), ..) => (
            ProblemKind::CannotStart,
            format!("can't start its container {name} ({reason})"),
        ),
        (None, Some(probe), _) if *started != Some(true) => (
            ProblemKind::NotReady,
            format!("doesn't pass its startup probe (container {name}, {})", describe(probe)),
        ),
        (None, _, Some(probe)) => (
            ProblemKind::NotReady,
            format!(
                "doesn't pass its readiness probe (container {name}, {})",
                describe(probe)
            ),
        ),
        (None, _, None) => (ProblemKind::Starting, format!("waits for its container {name}")),
    };
    let is_restarted = reason.is_none() && *restart_count > 0;
    let before = if is_restarted {
        format!(", and the container {exited} before")
    } else {
        String::new()
    };
    (kind, format!("{text}{before}"), message)
}

/// `GET /healthz on port 8081`.
fn describe(probe: &Probe) -> String {
    let port = |port: &IntOrString| match port {
        IntOrString::Int(number) => number.to_string(),
        IntOrString::String(name) => name.clone(),
    };
    match (&probe.http_get, &probe.tcp_socket, &probe.grpc) {
        (Some(http), ..) => format!(
            "GET {} on port {}",
            http.path.as_deref().unwrap_or("/"),
            port(&http.port)
        ),
        (_, Some(tcp), _) => format!("TCP port {}", port(&tcp.port)),
        (.., Some(grpc)) => format!("gRPC on port {}", grpc.port),
        (None, None, None) => "a command".to_owned(),
    }
}
