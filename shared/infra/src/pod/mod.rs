//! The pods of a fleet.

pub(super) mod arguments;
pub(super) mod container;
pub(super) mod envoy_container;
pub(super) mod pull_secrets;
pub(super) mod shutdown_container;
pub(super) mod tuning;
pub(super) mod volumes;

use std::collections::BTreeMap;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesContainerSpec, KubernetesPodSpec};
use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::bootstrap::options::STATS_PORT;
use crate::fleet::{FleetSpec, non_empty_map};

/// The termination grace period beyond the drain time, in seconds.
const GRACE_SECONDS: i64 = 300;
/// The default drain time, in seconds.
pub(super) const DRAIN_SECONDS: i64 = 60;

/// The pod settings of a fleet's Deployment or DaemonSet.
pub(super) struct PodSettings<'a> {
    /// The settings of the pods.
    pub(super) pod: &'a KubernetesPodSpec,
    /// The settings of the Envoy container.
    pub(super) container: &'a KubernetesContainerSpec,
    /// The init containers.
    pub(super) init_containers: &'a [Container],
}

/// The template of the fleet's pods.
///
/// # Errors
/// When the bootstrap configuration can't be made.
pub(super) fn template(
    fleet: &FleetSpec<'_>,
    configured: &PodSettings<'_>,
) -> Result<PodTemplateSpec, Vec<Diagnostic>> {
    let PodSettings {
        pod,
        container,
        init_containers,
    } = *configured;

    // The selector labels take precedence.
    let mut labels = fleet.pod_labels(&pod.labels);
    labels.extend(fleet.selector_labels());
    let metadata = ObjectMeta {
        labels: Some(labels),
        annotations: non_empty_map(pod_annotations(fleet, &pod.annotations)),
        ..ObjectMeta::default()
    };

    let security_context = container::hardened(
        fleet.settings,
        container.security_context.as_ref(),
        pod.security_context.as_ref(),
    );
    let mut volumes = volumes::volumes(fleet, &pod.volumes);
    if let Some(volume) = shutdown_container::volume(fleet, &security_context) {
        volumes.push(volume);
    }

    let spec = PodSpec {
        containers: vec![
            envoy_container::container(fleet, container, security_context.clone())?,
            shutdown_container::container(fleet, security_context),
        ],
        init_containers: non_empty_vec(init_containers),
        service_account_name: Some(fleet.service_account_name()),
        termination_grace_period_seconds: Some(grace_seconds(fleet)),
        volumes: Some(volumes),
        ..base_pod_spec(pod)
    };
    Ok(PodTemplateSpec {
        metadata: Some(metadata),
        spec: Some(spec),
    })
}

/// A pod spec with the settings in `configured`, except volumes, and the defaults of all our pods.
pub(super) fn base_pod_spec(configured: &KubernetesPodSpec) -> PodSpec {
    let KubernetesPodSpec {
        annotations: _,
        labels: _,
        security_context,
        affinity,
        tolerations,
        volumes: _,
        image_pull_secrets,
        node_selector,
        topology_spread_constraints,
        priority_class_name,
    } = configured;
    PodSpec {
        automount_service_account_token: Some(false),
        dns_policy: Some("ClusterFirst".to_owned()),
        restart_policy: Some("Always".to_owned()),
        scheduler_name: Some("default-scheduler".to_owned()),
        security_context: security_context.clone(),
        affinity: affinity.clone(),
        tolerations: non_empty_vec(tolerations),
        image_pull_secrets: non_empty_vec(image_pull_secrets),
        node_selector: non_empty_map(node_selector.clone()),
        topology_spread_constraints: non_empty_vec(topology_spread_constraints),
        priority_class_name: priority_class_name.clone(),
        ..PodSpec::default()
    }
}

pub(super) fn non_empty_vec<T: Clone>(items: &[T]) -> Option<Vec<T>> {
    (!items.is_empty()).then(|| items.to_vec())
}

fn pod_annotations(fleet: &FleetSpec<'_>, configured: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut annotations = BTreeMap::new();
    if fleet.serves_prometheus() {
        annotations.insert("prometheus.io/path".to_owned(), "/stats/prometheus".to_owned());
        annotations.insert("prometheus.io/scrape".to_owned(), "true".to_owned());
        annotations.insert("prometheus.io/port".to_owned(), STATS_PORT.to_string());
    }
    annotations.extend(fleet.metadata.annotations.clone());
    annotations.extend(configured.clone());
    annotations
}

/// The termination grace period: the drain time plus five minutes.
fn grace_seconds(fleet: &FleetSpec<'_>) -> i64 {
    let drain = fleet.spec.shutdown.as_ref().and_then(|shutdown| shutdown.drain_timeout);
    drain
        .map_or(DRAIN_SECONDS, |drain| drain.as_secs())
        .saturating_add(GRACE_SECONDS)
}
