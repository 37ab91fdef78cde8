//! Maps the messages of Kubernetes to EnvoyProxy fields. Those messages have no structured form. An unknown
//! message has no field.

use gateway_api::status::rollout::{FailureReason, RolloutFailure};

use crate::object::InfraKind;

pub(super) const RESOURCES: &str = "container.resources";
pub(super) const SECURITY: [&str; 2] = ["container.securityContext", "pod.securityContext"];

/// The parts of a scheduler's message, with their fields. Taints are last: most clusters have some tainted nodes.
const SCHEDULING: [(&str, &[&str]); 8] = [
    ("Insufficient ", &[RESOURCES]),
    ("persistentvolumeclaim", &["pod.volumes"]),
    ("PersistentVolume", &["pod.volumes"]),
    ("match pod affinity rules", &["pod.affinity"]),
    ("match pod anti-affinity rules", &["pod.affinity"]),
    ("topology spread", &["pod.topologySpreadConstraints"]),
    ("node affinity/selector", &["pod.nodeSelector", "pod.affinity"]),
    ("taint", &["pod.tolerations"]),
];

/// The parts of the API server's message about a pod that it refuses, with their reasons and fields.
const REFUSALS: [(&str, FailureReason, &[&str]); 14] = [
    ("exceeded quota", FailureReason::Quota, &[]),
    ("failed quota", FailureReason::Quota, &[]),
    ("insufficient quota", FailureReason::Quota, &["pod.priorityClassName"]),
    ("usage per ", FailureReason::Quota, &[RESOURCES]),
    ("request ratio per ", FailureReason::Quota, &[RESOURCES]),
    ("containers[0].resources.", FailureReason::Refused, &[RESOURCES]),
    (
        "looking up service account",
        FailureReason::Refused,
        &["spec.provider.kubernetes.envoyServiceAccount.name"],
    ),
    ("no PriorityClass", FailureReason::Refused, &["pod.priorityClassName"]),
    // Pod Security names the containers that violate it, which may be injected ones.
    ("restricted volume types", FailureReason::Refused, &["pod.volumes"]),
    ("hostPath volumes", FailureReason::Refused, &["pod.volumes"]),
    ("container \"envoy\"", FailureReason::Refused, &SECURITY),
    ("\"envoy\", \"shutdown-manager\"", FailureReason::Refused, &SECURITY),
    ("pod must not set", FailureReason::Refused, &["pod.securityContext"]),
    ("security context constraint", FailureReason::Refused, &SECURITY),
];

/// The parts of a message which show that the cluster's own admission rules wrote it. Its words can mean anything.
const CUSTOM_ADMISSION: [&str; 3] = ["admission webhook", "failed calling webhook", "AdmissionPolicy"];

/// The paths of `fields` of a workload of `kind`, and then of the parts of its patch that can set the same. A path that
/// starts with `spec.` is complete.
pub(super) fn paths(kind: InfraKind, fields: &[&str]) -> Vec<String> {
    let workload = if kind == InfraKind::DaemonSet {
        "envoyDaemonSet"
    } else {
        "envoyDeployment"
    };
    let mut paths = Vec::new();
    let mut patched = Vec::new();
    for field in fields {
        if field.starts_with("spec.") {
            paths.push((*field).to_owned());
            continue;
        }
        paths.push(format!("spec.provider.kubernetes.{workload}.{field}"));
        if let Some(part) = path_in_workload(field) {
            patched.push(format!("spec.provider.kubernetes.{workload}.patch.value.{part}"));
        }
    }
    patched.dedup();
    paths.append(&mut patched);
    paths
}

/// The part of a Deployment or DaemonSet that `field` sets. `None` if `field` is itself a part of the patch.
fn path_in_workload(field: &str) -> Option<String> {
    match field.split_once('.') {
        Some(("patch", _)) => None,
        Some(("container", _)) => Some("spec.template.spec.containers[name=envoy]".to_owned()),
        Some(("pod", part)) => Some(format!("spec.template.spec.{part}")),
        _ if field == "replicas" => Some("spec.replicas".to_owned()),
        _ => Some(format!("spec.template.spec.{field}")),
    }
}

/// The field that defines a container other than Envoy's. No EnvoyProxy sets it for an injected container.
pub(super) fn for_other_container(name: &str, is_init: bool) -> String {
    if is_init {
        format!("initContainers[name={name}]")
    } else {
        format!("patch.value.spec.template.spec.containers[name={name}]")
    }
}

/// The field that defines the volume in a kubelet's `message`. No EnvoyProxy sets it for an injected volume.
pub(super) fn for_mount_message(message: &str) -> Option<String> {
    let (_, rest) = message.split_once("for volume \"")?;
    let (name, _) = rest.split_once('"')?;
    Some(format!("pod.volumes[name={name}]"))
}

/// The fields that make the kubelet refuse or stop a pod with this `reason` and `message`.
pub(super) fn for_ended_pod(reason: &str, message: &str) -> &'static [&'static str] {
    match reason {
        "Evicted" if message.contains("Container envoy ") => &[RESOURCES],
        "OutOfcpu" | "OutOfmemory" | "OutOfephemeral-storage" => &[RESOURCES],
        "SysctlForbidden" => &["pod.securityContext"],
        "AppArmor" => &SECURITY,
        "NodeAffinity" => &["pod.nodeSelector", "pod.affinity"],
        _ => &[],
    }
}

/// The fields that a kubelet's `message` about an Envoy container that it can't create is about.
pub(super) fn for_creation_message(message: &str) -> &'static [&'static str] {
    let has = |part: &str| message.contains(part);
    if has("runAs") || has("seccomp") || has("apparmor") {
        return &SECURITY;
    }
    if has("subPath") {
        return &["container.volumeMounts"];
    }
    let is_about_source = message.starts_with("secret \"") || message.starts_with("configmap \"");
    if is_about_source || has("couldn't find key") {
        return &["container.env"];
    }
    &[]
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
    let (reason, fields) = if CUSTOM_ADMISSION.iter().any(|part| message.contains(part)) {
        (FailureReason::Refused, [].as_slice())
    } else {
        classify_refusal(why)
    };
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

    // A quota can require resources of each container: "must specify limits.cpu for: envoy,shutdown-manager".
    if why.contains("must specify") {
        let names_envoy = why.split([' ', ',', ';']).any(|word| word == "envoy");
        return (reason, if names_envoy { &[RESOURCES] } else { &[] });
    }
    if ["cpu=", "memory=", "storage="]
        .iter()
        .any(|resource| why.contains(resource))
    {
        (reason, &[RESOURCES])
    } else if why.contains("pods=") {
        (reason, &["replicas"])
    } else {
        (reason, &[])
    }
}
