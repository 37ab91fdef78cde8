//! Checks for other control planes in our namespace, or with our controller name.

use gateway_shared::api::envoy_gateway::behavior::Behavior;
use gateway_shared::install::{InstallKind, MANAGER, NAME};
use serde_json::Value;

use super::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::{ClusterState, ControlPlane};
use crate::installation::objects::{has_api_port, is_from_helm_chart};
use crate::installation::version::{Version, version};

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let name = plan.options.config.file.controller_name();
    let Some(planes) = &facts.control_planes else {
        return vec![InstallCheck::warning(
            "you may not list Deployments in other namespaces",
            format!("make sure that no other controller uses the name {name}"),
        )];
    };
    let mut checks = Vec::new();
    let (here, elsewhere): (Vec<_>, Vec<_>) = planes
        .iter()
        .partition(|plane| plane.namespace == plan.options.namespace);
    checks.extend(
        here.first()
            .map(|plane| check_same_namespace(plane, managers::runs_chart(facts, plan), plan)),
    );
    if plan.take_over && here.is_empty() {
        checks.push(InstallCheck::failed(
            format!(
                "there is no Envoy Gateway to take over in namespace {}",
                plan.options.namespace
            ),
            match elsewhere.first() {
                Some(plane) => format!("one runs in namespace {}: use -n {}", plane.namespace, plane.namespace),
                None => "remove --take-over".to_owned(),
            },
        ));
    }
    let rival = elsewhere
        .iter()
        .find(|plane| plane.controller_name.as_deref().is_none_or(|answers| answers == name));
    match rival {
        Some(plane) => checks.push(InstallCheck::failed(
            format!(
                "{} in namespace {} also uses the controller name {name}",
                plane.image, plane.namespace
            ),
            format!(
                "replace it (-n {} --take-over), remove it, or set another gateway.controllerName in --config",
                plane.namespace
            ),
        )),
        None if here.is_empty() => checks.push(check_accepted_classes(facts, name)),
        None => checks.push(InstallCheck::passed(format!(
            "no other controller uses the name {name}"
        ))),
    }
    checks
}

/// The only result of a health check if Envoy Gateway runs instead of an agent.
pub(super) fn envoy_gateway_without_agent(facts: &ClusterState, plan: &InstallPlan<'_>) -> Option<InstallCheck> {
    let running = facts
        .running
        .as_ref()
        .filter(|running| running.agent_version.is_err())?;
    let existing = |kind| {
        facts
            .existing
            .get(&(kind, Some(plan.options.namespace.clone()), NAME.to_owned()))
    };
    // A tool may have replaced the agent's labels. After a rollback, the agent's CA is left over.
    let has_agent_objects = facts.ca_published && existing(InstallKind::Service).is_none_or(has_api_port);
    let is_theirs = |deployment: &&Value| !is_from_helm_chart(deployment) && !has_agent_objects;
    let plane = match existing(InstallKind::Deployment) {
        None if matches!(running.rollout, Ok(None)) => {
            let mut planes = facts.control_planes.iter().flatten();
            planes
                .find(|plane| image_name_and_tag(&plane.image).0 == "gateway")
                .cloned()
        }
        deployment => deployment.filter(is_theirs).map(ControlPlane::of),
    };
    let ControlPlane {
        namespace,
        version,
        image,
        ..
    } = plane.filter(|plane| !plane.is_ours())?;
    let version = version
        .as_deref()
        .or_else(|| image_name_and_tag(&image).1)
        .unwrap_or("(unknown version)");
    Some(InstallCheck::failed(
        format!("Envoy Gateway {version} runs in namespace {namespace}, and no agent is installed"),
        "to migrate, see docs/getting-started/migrating.md",
    ))
}

/// `gateway` and `v1.9.0` for `docker.io/envoyproxy/gateway:v1.9.0`.
fn image_name_and_tag(image: &str) -> (&str, Option<&str>) {
    let last = image
        .split('@')
        .next()
        .and_then(|name| name.rsplit('/').next())
        .unwrap_or_default();
    last.split_once(':')
        .map_or((last, None), |(name, tag)| (name, Some(tag)))
}

/// No control plane was found, but an accepted GatewayClass may point to one.
fn check_accepted_classes(facts: &ClusterState, name: &str) -> InstallCheck {
    let accepted = facts
        .classes
        .iter()
        .find(|class| class.controller_name == name && class.accepted);
    match accepted {
        Some(class) => InstallCheck::warning(
            format!(
                "GatewayClass {} was accepted by a controller named {name}, which was not found",
                class.name
            ),
            "it may have been removed or renamed: make sure it isn't running",
        ),
        None => InstallCheck::passed(format!("no other controller uses the name {name}")),
    }
}

/// Checks a control plane that already runs in our namespace. `is_of_chart`: the agent's Helm chart installed it.
fn check_same_namespace(plane: &ControlPlane, is_of_chart: bool, plan: &InstallPlan<'_>) -> InstallCheck {
    let ControlPlane {
        namespace,
        managed_by,
        version: version_label,
        image,
        selector,
        controller_name: _,
    } = plane;
    let label = version_label.as_deref().unwrap_or("(unknown version)");
    let found = version_label.as_deref().and_then(version);
    if plane.is_ours() || is_of_chart {
        return if found > version(&plan.options.version) {
            InstallCheck::failed(
                format!(
                    "the installed agent {label} is newer than the plugin ({})",
                    plan.options.version
                ),
                "use the kubectl-gateway of that version",
            )
        } else if found < version(&plan.options.version) && !plan.upgrade {
            InstallCheck::failed(format!("agent {label} is already installed"), "kubectl gateway upgrade")
        } else {
            InstallCheck::passed(format!(
                "agent {label} is already installed: only differences will be applied"
            ))
        };
    }
    let maker = managed_by.as_deref().unwrap_or("another tool");
    if !plan.take_over {
        return InstallCheck::failed(
            format!("Envoy Gateway {label} ({image}, installed by {maker}) runs in namespace {namespace}"),
            "replace it without downtime (--take-over), remove it first, or choose another namespace (-n)",
        );
    }
    let ours = ["control-plane", "app.kubernetes.io/name", "app.kubernetes.io/instance"];
    if let Some(other) = selector.keys().find(|key| !ours.contains(&key.as_str())) {
        return InstallCheck::failed(
            format!("the selector of the Envoy Gateway Deployment has a label that the agent doesn't set: {other}"),
            "selectors are immutable, so it can't be taken over; install in another namespace (-n) and migrate by \
             GatewayClass",
        );
    }
    let behavior = plan.options.config.file.behavior.unwrap_or(Behavior::DEFAULT);
    match found {
        Some(Version(1, 9 | 10, ..)) => InstallCheck::passed(format!(
            "Envoy Gateway {label} will be replaced by an agent with behavior {behavior}, and backed up for \
             `uninstall --restore`"
        )),
        Some(Version(major, minor, ..)) => InstallCheck::failed(
            format!("Envoy Gateway {label} is running, but only 1.9 and 1.10 can be taken over"),
            if (major, minor) < (1, 9) {
                "upgrade it to 1.9 or 1.10 first"
            } else {
                "use a newer kubectl-gateway"
            },
        ),
        None => InstallCheck::warning(
            format!("the version of {image} (installed by {maker}) is unknown"),
            format!(
                "it will be replaced by an agent with behavior {behavior}: set `behavior` in --config to change that"
            ),
        ),
    }
}

/// Whether an object is one we may change.
pub(super) fn may_change(managed_by: Option<&str>, take_over: bool) -> bool {
    managed_by == Some(MANAGER) || take_over
}
