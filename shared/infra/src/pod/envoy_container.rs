//! The container of an Envoy.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_gateway::defaults::ENVOY_PROXY_IMAGE;
use gateway_api::envoy_proxy::kubernetes_infra::KubernetesContainerSpec;
use k8s_openapi::api::core::v1::{Container, ContainerPort, Lifecycle, LifecycleHandler, SecurityContext};

use crate::bootstrap::options::{READY_PATH, READY_PORT, STATS_PORT};
use crate::fleet::FleetSpec;
use crate::pod::container::{environment, http_get, image, port, probe, requests};
use crate::pod::shutdown_container::{PORT as SHUTDOWN_PORT, READY_PATH as SHUTDOWN_READY_PATH};
use crate::pod::{arguments, volumes};

/// The container of the fleet's Envoys.
///
/// # Errors
/// When the bootstrap configuration can't be made.
pub(crate) fn container(
    fleet: &FleetSpec<'_>,
    configured: &KubernetesContainerSpec,
    security_context: SecurityContext,
) -> Result<Container, Vec<Diagnostic>> {
    let KubernetesContainerSpec {
        env,
        resources,
        security_context: _,
        image: _,
        image_repository: _,
        volume_mounts,
    } = configured;
    let resources = resources.clone().unwrap_or_else(|| requests("100m", "512Mi"));
    let mut variables = environment();
    volumes::merge_by_name(&mut variables, env, |variable| &variable.name);
    let ready = |period, failures| probe(READY_PATH, READY_PORT, period, failures);
    let image = image(configured, ENVOY_PROXY_IMAGE);
    let arguments = arguments::arguments(fleet, &image, &resources)?;
    Ok(Container {
        name: "envoy".to_owned(),
        image: Some(image),
        image_pull_policy: Some("IfNotPresent".to_owned()),
        command: Some(vec!["envoy".to_owned()]),
        args: Some(arguments),
        env: Some(variables),
        resources: Some(resources),
        security_context: Some(security_context),
        ports: Some(ports(fleet)),
        volume_mounts: Some(volumes::mounts(fleet, volume_mounts)),
        termination_message_policy: Some("File".to_owned()),
        termination_message_path: Some("/dev/termination-log".to_owned()),
        startup_probe: Some(ready(10, 30)),
        readiness_probe: Some(ready(5, 1)),
        liveness_probe: Some(ready(10, 3)),
        // The shutdown manager responds once connections are drained, so Envoy isn't stopped earlier.
        lifecycle: Some(Lifecycle {
            pre_stop: Some(LifecycleHandler {
                http_get: Some(http_get(SHUTDOWN_READY_PATH, SHUTDOWN_PORT)),
                ..LifecycleHandler::default()
            }),
            ..Lifecycle::default()
        }),
        ..Container::default()
    })
}

fn ports(fleet: &FleetSpec<'_>) -> Vec<ContainerPort> {
    let mut ports = Vec::new();
    if fleet.serves_prometheus() {
        ports.push(port("metrics", STATS_PORT));
    }
    ports.push(port("readiness", READY_PORT));
    ports
}
