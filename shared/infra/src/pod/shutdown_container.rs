//! The container that lets a proxy drain before it is stopped.

use gateway_api::duration::Duration;
use gateway_api::envoy_proxy::ShutdownConfig;
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, ExecAction, Lifecycle, LifecycleHandler, SecurityContext, Volume, VolumeMount,
};

use crate::fleet::FleetSpec;
use crate::pod::container::{environment, probe, requests};
use crate::pod::pull_secrets::repository;

/// The port the shutdown manager listens on.
pub(super) const PORT: u16 = 19002;
/// Responds once the proxy's connections are drained. The Envoy container's `preStop` hook waits for it.
pub(crate) const READY_PATH: &str = "/shutdown/ready";
/// The shutdown manager's health endpoint.
const HEALTH_PATH: &str = "/healthz";
/// Our own program, in our own image.
const PROGRAM: &str = "gateway-agent";
/// Added to the drain timeout to get the manager's `--ready-timeout`.
const READY_MARGIN_SECONDS: f64 = 10.0;

/// A volume for `/tmp`, if the manager needs one. Envoy Gateway's manager writes only there; ours also uses `/dev/shm`.
pub(super) fn volume(fleet: &FleetSpec<'_>, security_context: &SecurityContext) -> Option<Volume> {
    let is_read_only = security_context.read_only_root_filesystem == Some(true);
    if !is_read_only || !is_envoy_gateway_image(fleet.settings.shutdown_manager_image()) {
        return None;
    }
    Some(Volume {
        name: "shutdown-manager-tmp".to_owned(),
        empty_dir: Some(EmptyDirVolumeSource::default()),
        ..Volume::default()
    })
}

/// The container of the shutdown manager.
pub(crate) fn container(fleet: &FleetSpec<'_>, security_context: SecurityContext) -> Container {
    let image = fleet.settings.shutdown_manager_image();
    let configured = fleet.spec.shutdown.clone().unwrap_or_default();
    let Commands { mut manager, pre_stop } = commands(image, &configured);
    let arguments = manager.split_off(manager.len().min(1));
    let health = |period, failures| probe(HEALTH_PATH, PORT, period, failures);

    Container {
        name: "shutdown-manager".to_owned(),
        image: Some(image.to_owned()),
        image_pull_policy: Some("IfNotPresent".to_owned()),
        command: Some(manager),
        args: Some(arguments),
        env: Some(environment()),
        resources: Some(requests("10m", "32Mi")),
        termination_message_policy: Some("File".to_owned()),
        termination_message_path: Some("/dev/termination-log".to_owned()),
        startup_probe: Some(health(10, 30)),
        readiness_probe: Some(health(10, 3)),
        liveness_probe: Some(health(10, 3)),
        lifecycle: Some(Lifecycle {
            pre_stop: Some(LifecycleHandler {
                exec: Some(ExecAction {
                    command: Some(pre_stop),
                }),
                ..LifecycleHandler::default()
            }),
            ..Lifecycle::default()
        }),
        volume_mounts: volume(fleet, &security_context).map(|volume| {
            vec![VolumeMount {
                name: volume.name,
                mount_path: "/tmp".to_owned(),
                ..VolumeMount::default()
            }]
        }),
        security_context: Some(security_context),
        ..Container::default()
    }
}

/// The container's commands.
struct Commands {
    /// The main command.
    manager: Vec<String>,
    /// The `preStop` hook.
    pre_stop: Vec<String>,
}

/// The flags are Envoy Gateway's. With an Envoy Gateway image, so is the program: a migrated configuration may name
/// such an image, which doesn't contain our binary.
fn commands(image: &str, configured: &ShutdownConfig) -> Commands {
    let ShutdownConfig {
        health_check_failure_delay,
        drain_timeout,
        min_drain_duration,
    } = configured;
    let program = if is_envoy_gateway_image(image) {
        vec!["envoy-gateway".to_owned(), "envoy".to_owned()]
    } else {
        vec![PROGRAM.to_owned()]
    };

    let mut manager = program.clone();
    manager.push("shutdown-manager".to_owned());
    if let Some(timeout) = *drain_timeout {
        manager.push(format!(
            "--ready-timeout={:.0}s",
            seconds(timeout) + READY_MARGIN_SECONDS
        ));
    }

    let mut pre_stop = program;
    pre_stop.push("shutdown".to_owned());
    if let Some(delay) = health_check_failure_delay {
        pre_stop.push(format!("--health-check-failure-delay={delay}"));
    }
    if let Some(timeout) = *drain_timeout {
        pre_stop.push(format!("--drain-timeout={:.0}s", seconds(timeout)));
    }
    if let Some(duration) = *min_drain_duration {
        pre_stop.push(format!("--min-drain-duration={:.0}s", seconds(duration)));
    }
    Commands { manager, pre_stop }
}

/// Whether an image is Envoy Gateway's, in any registry.
fn is_envoy_gateway_image(image: &str) -> bool {
    let mut segments = repository(image).rsplit('/');
    matches!(segments.next(), Some("gateway" | "gateway-dev")) && segments.next() == Some("envoyproxy")
}

/// A duration in seconds.
pub(crate) fn seconds(duration: Duration) -> f64 {
    duration.as_nanos() as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shutdown_manager_runs_the_agent_binary_with_envoy_gateway_flags() {
        let configured = ShutdownConfig {
            health_check_failure_delay: Some(Duration::from_millis(1500)),
            drain_timeout: Some(Duration::from_secs(30)),
            min_drain_duration: Some(Duration::from_secs(15)),
        };
        let Commands { manager, pre_stop } = commands("example.com/gateway-agent:1", &configured);
        assert_eq!(manager, ["gateway-agent", "shutdown-manager", "--ready-timeout=40s"]);
        assert_eq!(
            pre_stop,
            [
                "gateway-agent",
                "shutdown",
                "--health-check-failure-delay=1.5s",
                "--drain-timeout=30s",
                "--min-drain-duration=15s"
            ]
        );
    }

    #[test]
    fn shutdown_manager_runs_envoy_gateway_binary_only_in_its_image() {
        for (image, theirs) in [
            ("docker.io/envoyproxy/gateway:v1.9.0", true),
            ("localhost:5000/envoyproxy/gateway-dev@sha256:00", true),
            ("envoyproxy/gateway", true),
            ("example.com/notenvoyproxy/gateway:v1", false),
            ("example.com/gateway-agent:v1.9.0", false),
        ] {
            let first = commands(image, &ShutdownConfig::default()).manager.first().cloned();
            assert_eq!(first.as_deref() == Some("envoy-gateway"), theirs, "{image}");
        }
    }
}
