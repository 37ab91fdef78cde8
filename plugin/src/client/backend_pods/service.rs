//! Why a port of a Service has no ready endpoint: its selector, its `targetPort`, its workload or its pods.

use std::collections::{BTreeMap, BTreeSet};

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reading::read;
use gateway_shared::reports::fix::Fix;
use gateway_shared::reports::report::{Fact, ReportedObject};
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::reports::words::list;
use k8s_openapi::api::core::v1::{self as core, ContainerPort, Pod, Service};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::api::{ApiResource, GroupVersionKind, ListParams};
use serde_json::Value;

use super::pod::{self, PodProblem};
use crate::cluster::Cluster;
use crate::exit::Failure;
use crate::installation::live;
use crate::tunnel::is_ready;

/// How many further pods are described; the others are counted.
const MAX_LISTED_PODS: usize = 2;

/// The kinds of workloads that have `spec.replicas`.
const WORKLOADS: [&str; 2] = ["Deployment", "StatefulSet"];

/// One port of a Service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ServicePort {
    pub(super) key: ObjectKey,
    pub(super) port: i64,
}

/// Why a [`ServicePort`] has no ready endpoint.
#[derive(Clone, Debug, Default)]
pub(super) struct Diagnosis {
    pub(super) cause: String,
    /// Whether the port may have endpoints that are not ready.
    pub(super) has_endpoints: bool,
    /// The Service and its field, if that has to change.
    pub(super) field: Option<(ReportedObject, String)>,
    pub(super) evidence: Vec<Fact>,
    pub(super) fixes: Vec<Fix>,
}

/// Reads the Service and its pods. `None` if they show no cause.
///
/// # Errors
/// When the Service or its pods can't be read.
pub(super) async fn diagnose(cluster: &Cluster, wanted: &ServicePort) -> Result<Option<Diagnosis>, Failure> {
    let ServicePort { key, port } = wanted;
    let found = live::object(cluster, ObjectKind::Service, key).await?;
    let Some(spec) = found.and_then(|found| read::<Service>(&found).ok()?.spec) else {
        return Ok(None);
    };
    let mut ports = spec.ports.iter().flatten().enumerate();
    let port = ports.find(|(_, it)| i64::from(it.port) == *port);
    // Kubernetes doesn't manage the endpoints of a Service without a selector.
    let (Some((index, port)), Some(selector)) = (port, spec.selector.filter(|it| !it.is_empty())) else {
        return Ok(None);
    };
    let labels = selector
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join(",");
    let what = format!("list pods in namespace {}", key.namespace);
    let pods: Vec<Pod> = cluster
        .request(&what, live::list_typed(&cluster.client, &key.namespace, &labels))
        .await?;
    let current: Vec<&Pod> = pods.iter().filter(|it| !pod::has_ended(it)).collect();
    if current.is_empty() {
        let workloads = of_workloads(cluster, key, &selector).await;
        return Ok(match workloads {
            Ok(Some(found)) => Some(Diagnosis {
                has_endpoints: pods.iter().any(pod::has_endpoint),
                ..found
            }),
            _ if !pods.is_empty() => of_pods(key, &pods.iter().collect::<Vec<_>>()),
            Ok(None) => Some(of_selector(key, &labels, None)),
            Err(failure) => Some(of_selector(key, &labels, Some(&failure))),
        });
    }
    let with_port: Vec<&Pod> = current
        .iter()
        .copied()
        .filter(|pod| has_target_port(pod, port))
        .collect();
    Ok(match &port.target_port {
        Some(IntOrString::String(name)) if with_port.is_empty() => {
            Some(of_target_port(key, (index, port), name, &current))
        }
        _ if with_port.iter().any(|pod| is_ready(pod)) => None,
        _ => of_pods(key, &with_port),
    })
}

fn subject(key: &ObjectKey) -> ReportedObject {
    let namespace = key.namespace.to_string();
    let name = key.name.to_string();
    ReportedObject {
        kind: "Service".to_owned(),
        namespace,
        name,
        generation: None,
        origin: None,
    }
}

/// The diagnosis for a selector that matches no pod. `unread` is why the workloads are unknown.
fn of_selector(key: &ObjectKey, labels: &str, unread: Option<&Failure>) -> Diagnosis {
    let pods = ShellCommand::new("kubectl get pods --show-labels").namespace(&key.namespace);
    let or_zero = unread.map(|failure| {
        Fact::new(
            "workloads",
            format!(
                "unknown whether one is scaled to zero, because {}",
                failure.short_reason()
            ),
        )
    });
    Diagnosis {
        cause: format!("the selector `{labels}` of Service {key} matches no pod"),
        has_endpoints: false,
        field: Some((subject(key), "spec.selector".to_owned())),
        evidence: or_zero.into_iter().collect(),
        fixes: vec![format!("correct the selector, or deploy the application; compare the labels: {pods}").into()],
    }
}

/// The diagnosis for the first workload whose pod template the selector matches, if there is one.
async fn of_workloads(
    cluster: &Cluster,
    service: &ObjectKey,
    selector: &BTreeMap<String, String>,
) -> Result<Option<Diagnosis>, Failure> {
    for kind in WORKLOADS {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("apps", "v1", kind));
        let what = format!("list {} in namespace {}", resource.plural, service.namespace);
        let api = cluster.objects(&resource, &service.namespace);
        let found = cluster.request(&what, api.list(&ListParams::default())).await?;
        let selected = found.items.iter().find(|workload| {
            let labels = workload.data.pointer("/spec/template/metadata/labels");
            selector
                .iter()
                .all(|(name, value)| labels.and_then(|it| it.get(name)?.as_str()) == Some(value))
        });
        if let Some(workload) = selected {
            let name = workload.metadata.name.as_deref().unwrap_or_default();
            return Ok(Some(of_workload(service, kind, name, &workload.data)));
        }
    }
    Ok(None)
}

fn of_workload(service: &ObjectKey, kind: &str, name: &str, workload: &Value) -> Diagnosis {
    let command = |words| {
        ShellCommand::new(words)
            .object(kind, name)
            .namespace(&service.namespace)
    };
    let start = format!("{kind} {name}, which runs the pods of Service {service},");
    let conditions = workload
        .pointer("/status/conditions")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let mut failures = conditions.filter(|it| it.get("type").is_some_and(|it| it == "ReplicaFailure"));
    let failure = failures.find_map(|it| it.get("message")?.as_str());
    let (cause, fix) = if workload.pointer("/spec/replicas").is_some_and(|it| it == 0) {
        (
            format!("{start} is scaled to zero"),
            format!("scale it up: {}", command("kubectl scale").words("--replicas=1")),
        )
    } else {
        let what = if failure.is_some() {
            "can't create pods"
        } else {
            "has no running pod"
        };
        (
            format!("{start} {what}"),
            format!("read its conditions and Events: {}", command("kubectl describe")),
        )
    };
    let evidence = failure
        .map(|message| Fact::new("message", message))
        .into_iter()
        .collect();
    Diagnosis {
        cause,
        evidence,
        fixes: vec![fix.into()],
        ..Diagnosis::default()
    }
}

/// The ports of a pod's containers and sidecars that have the protocol of the Service's `port`.
fn container_ports<'p>(pod: &'p Pod, port: &'p core::ServicePort) -> impl Iterator<Item = &'p ContainerPort> {
    let containers = pod.spec.iter().flat_map(|spec| {
        let sidecars = spec.init_containers.iter().flatten().filter(|it| pod::is_sidecar(it));
        spec.containers.iter().chain(sidecars)
    });
    let protocol = port.protocol.as_deref().unwrap_or("TCP");
    containers
        .flat_map(|it| it.ports.iter().flatten())
        .filter(move |it| it.protocol.as_deref().unwrap_or("TCP") == protocol)
}

/// Whether `pod` has the target of `port`. A number doesn't have to be declared.
fn has_target_port(pod: &Pod, port: &core::ServicePort) -> bool {
    match &port.target_port {
        Some(IntOrString::String(name)) => container_ports(pod, port).any(|it| it.name.as_ref() == Some(name)),
        Some(IntOrString::Int(_)) | None => true,
    }
}

fn of_target_port(key: &ObjectKey, (index, port): (usize, &core::ServicePort), name: &str, pods: &[&Pod]) -> Diagnosis {
    let path = format!("spec.ports[{index}].targetPort");
    let declared = pods.iter().flat_map(|pod| container_ports(pod, port));
    let declared: BTreeSet<(i32, Option<&str>)> = declared.map(|it| (it.container_port, it.name.as_deref())).collect();
    let describe = |(number, name): &(i32, Option<&str>)| match name {
        Some(name) => format!("{number} (\"{name}\")"),
        None => format!("{number} (no name)"),
    };
    let protocol = port.protocol.as_deref().unwrap_or("TCP");
    let ports = if declared.is_empty() {
        "none".to_owned()
    } else {
        list(declared.iter().map(describe), "and")
    };
    let set = match declared.first().filter(|_| declared.len() == 1) {
        Some((_, Some(name))) => Fix::set(&subject(key), &path, *name),
        Some((number, None)) => Fix::set(&subject(key), &path, *number),
        None => format!("set `{path}` of Service {key} to the port that the application listens on").into(),
    };
    Diagnosis {
        cause: format!("no pod that Service {key} selects has a port named \"{name}\""),
        has_endpoints: false,
        field: Some((subject(key), path)),
        evidence: vec![
            Fact::new("pods", list(pods.iter().map(|it| pod::name(it)), "and")),
            Fact::new(format!("{protocol} ports"), ports),
        ],
        fixes: vec![
            set,
            format!("name the container's port \"{name}\" in the pod template").into(),
        ],
    }
}

/// The diagnosis for `pods`, none of which is ready. The pod with the most serious problem is the cause.
fn of_pods(key: &ObjectKey, pods: &[&Pod]) -> Option<Diagnosis> {
    let mut problems: Vec<PodProblem> = pods.iter().map(|it| pod::problem(it, &key.namespace)).collect();
    problems.sort_by_key(|it| it.kind);
    let (
        PodProblem {
            kind: _,
            text,
            message,
            fix,
        },
        others,
    ) = problems.split_first()?;
    let mut evidence: Vec<Fact> = message.iter().map(|message| Fact::new("message", message)).collect();
    evidence.extend(
        others
            .iter()
            .take(MAX_LISTED_PODS)
            .map(|other| Fact::new("also", &other.text)),
    );
    if let Some(more) = others.len().checked_sub(MAX_LISTED_PODS).filter(|more| *more > 0) {
        evidence.push(Fact::new("also", format!("{more} more that are not ready")));
    }
    let has_endpoints = pods.iter().any(|it| pod::has_endpoint(it));
    let cause = if has_endpoints {
        text.clone()
    } else {
        format!("{text}, so Service {key} has no endpoints")
    };
    Some(Diagnosis {
        cause,
        has_endpoints,
        field: None,
        evidence,
        fixes: vec![fix.clone().into()],
    })
}
