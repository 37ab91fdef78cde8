//! Maps the messages of Kubernetes to EnvoyProxy fields. Those messages have no structured form.

use gateway_api::status::rollout::{FailureReason, RolloutFailure};

use crate::object::InfraKind;

pub(super) const RESOURCES: &str = "container.resources";
pub(super) const SECURITY: [&str; 2] = ["container.securityContext", "pod.securityContext"];

/// The parts of a scheduler's message, with their fields. Taints are last: most clusters have some tainted nodes.
const SCHEDULING: [(&str, &[&str]); 7] = [
    ("Insufficient ", &[RESOURCES]),
    ("persistentvolumeclaim", &["pod.volumes"]),
    ("PersistentVolume", &["pod.volumes"]),
    ("affinity rules", &["pod.affinity"]),
    ("topology spread", &["pod.topologySpreadConstraints"]),
    ("node affinity/selector", &["pod.nodeSelector", "pod.affinity"]),
    ("taint", &["pod.tolerations"]),
];

/// The parts of the API server's message about a pod that it refuses, with their reasons and fields.
const REFUSALS: [(&str, FailureReason, &[&str]); 12] = [
    ("exceeded quota", FailureReason::Quota, &[]),
    ("failed quota", FailureReason::Quota, &[RESOURCES]),
    ("insufficient quota", FailureReason::Quota, &["pod.priorityClassName"]),
    ("usage per ", FailureReason::Quota, &[RESOURCES]),
    ("request ratio per ", FailureReason::Quota, &[RESOURCES]),
    (".resources.", FailureReason::Refused, &[RESOURCES]),
    (
        "looking up service account",
        FailureReason::Refused,
        &["spec.provider.kubernetes.envoyServiceAccount.name"],
    ),
    ("no PriorityClass", FailureReason::Refused, &["pod.priorityClassName"]),
    ("volume", FailureReason::Refused, &["pod.volumes"]),
    ("violates PodSecurity", FailureReason::Refused, &SECURITY),
    ("security context constraint", FailureReason::Refused, &SECURITY),
    (
        "image",
        FailureReason::Refused,
        &["container.image", "container.imageRepository"],
    ),
];

/// The paths of `fields` of a workload of `kind`, and of its patch, which can set anything. A path that starts with
/// `spec.` is complete.
pub(super) fn paths(kind: InfraKind, fields: &[&str]) -> Vec<String> {
    let workload = if kind == InfraKind::DaemonSet {
        "envoyDaemonSet"
    } else {
        "envoyDeployment"
    };
    let path = |field: &&str| {
        if field.starts_with("spec.") {
            (*field).to_owned()
        } else {
            format!("spec.provider.kubernetes.{workload}.{field}")
        }
    };
    fields.iter().chain(&["patch"]).map(path).collect()
}

/// The fields that a scheduler's `message` is about.
pub(super) fn for_scheduler_message(message: &str) -> Vec<&'static str> {
    let mut fields = Vec::new();
    for (part, fields_of_part) in SCHEDULING {
        if message.contains(part) {
            fields.extend_from_slice(fields_of_part);
        }
    }
    fields
}

/// The failure of a `workload` whose pods the API server refuses with `message`.
pub(super) fn refusal(kind: InfraKind, workload: &str, message: &str) -> RolloutFailure {
    let why = without_pod_name(message);
    let (reason, fields) = classify_refusal(why);
    let cause = format!("{workload} can't create a pod: {why}");
    RolloutFailure {
        fields: paths(kind, fields),
        ..RolloutFailure::new(reason, cause)
    }
}

/// `message` without its start, which has the pod's name and so differs in each attempt.
fn without_pod_name(message: &str) -> &str {
    for separator in ["is forbidden: ", "is invalid: "] {
        if let Some((_, why)) = message.split_once(separator) {
            return why;
        }
    }
    message
}

/// The reason and the fields for the API server's explanation `why`.
fn classify_refusal(why: &str) -> (FailureReason, &'static [&'static str]) {
    let Some((_, reason, fields)) = REFUSALS.into_iter().find(|(part, ..)| why.contains(part)) else {
        return (FailureReason::Refused, &[]);
    };
    if reason != FailureReason::Quota || !fields.is_empty() {
        return (reason, fields);
    }

    // An exceeded quota limits either resources or the number of pods.
    if ["cpu=", "memory=", "storage="]
        .iter()
        .any(|resource| why.contains(resource))
    {
        (reason, &[RESOURCES])
    } else {
        (reason, &["replicas"])
    }
}
