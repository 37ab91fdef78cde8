//! Checks for other control planes in our namespace, or with our controller name.

use gateway_api::envoy_gateway::behavior::Behavior;
use gateway_install::{CONFIG_MAP, InstallKind, NAME};

use super::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::manager::AgentManager;
use crate::installation::facts::{ClusterState, ControlPlane};
use crate::installation::objects::{has_api_port, image_name_and_tag, is_from_helm_chart};
use crate::installation::version::{Version, build_order, share_release, version};

/// The labels in the selector of the agent's Deployment.
const SELECTOR_LABELS: [&str; 3] = ["control-plane", "app.kubernetes.io/name", "app.kubernetes.io/instance"];

const UNKNOWN_VERSION: &str = "(unknown version)";

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let name = plan.options.config.file.controller_name();
    let Some(planes) = &facts.control_planes else {
        return vec![InstallCheck::warning(
            "you may not list Deployments in other namespaces",
            format!("make sure that no other controller uses the name {name}"),
        )];
    };
    let (here, elsewhere): (Vec<&ControlPlane>, Vec<&ControlPlane>) = planes
        .iter()
        .partition(|plane| plane.namespace == plan.options.namespace);

    let mut checks = Vec::new();
    match here.first() {
        Some(plane) if plane.is_ours() || managers::runs_chart(facts, plan) => {
            checks.push(check_installed_agent(plane, facts, plan));
        }
        Some(plane) if plan.take_over => checks.push(check_take_over(plane, plan)),
        Some(plane) => checks.push(namespace_is_occupied(plane)),
        None if plan.take_over => checks.push(nothing_to_take_over(&plan.options.namespace, &elsewhere)),
        None => {}
    }

    let rival = elsewhere.iter().find(|plane| {
        plane
            .controller_name
            .as_deref()
            .is_none_or(|other_name| other_name == name)
    });
    checks.push(match rival {
        Some(plane) => controller_name_conflict(plane, name),
        None if here.is_empty() => check_accepted_classes(facts, name),
        None => InstallCheck::passed(format!("no other controller uses the name {name}")),
    });
    checks
}

fn nothing_to_take_over(namespace: &str, elsewhere: &[&ControlPlane]) -> InstallCheck {
    let fix = match elsewhere.first() {
        Some(plane) => format!("one runs in namespace {}: use -n {}", plane.namespace, plane.namespace),
        None => "remove --take-over".to_owned(),
    };
    InstallCheck::failed(
        format!("there is no Envoy Gateway to take over in namespace {namespace}"),
        fix,
    )
}

fn controller_name_conflict(rival: &ControlPlane, name: &str) -> InstallCheck {
    let ControlPlane { image, namespace, .. } = rival;
    let text = match rival.controller_name {
        Some(_) => format!("{image} in namespace {namespace} also uses the controller name {name}"),
        None => format!(
            "{image} in namespace {namespace} may also use the controller name {name} (its ConfigMap {CONFIG_MAP} \
             can't be read)"
        ),
    };
    InstallCheck::failed(
        text,
        format!(
            "replace it (-n {namespace} --take-over), remove it, or set another gateway.controllerName in --config"
        ),
    )
}

/// The only result of a health check if Envoy Gateway runs instead of an agent.
pub(super) fn envoy_gateway_without_agent(facts: &ClusterState, plan: &InstallPlan<'_>) -> Option<InstallCheck> {
    let running = facts.running.as_ref()?;
    if running.agent_version.is_ok() {
        return None;
    }

    let plane = match managers::deployment(facts, plan) {
        Some(deployment) if is_from_helm_chart(deployment) || has_agent_objects(facts, plan) => return None,
        Some(deployment) => ControlPlane::from_deployment(deployment),
        // The namespace is known to have no control plane, but another one may.
        None if matches!(running.rollout, Ok(None)) => find_envoy_gateway(facts)?.clone(),
        None => return None,
    };
    if plane.is_ours() {
        return None;
    }

    let (_, tag) = image_name_and_tag(&plane.image);
    let version = plane.version.as_deref().or(tag).unwrap_or(UNKNOWN_VERSION);
    Some(InstallCheck::failed(
        format!(
            "Envoy Gateway {version} runs in namespace {}, and no agent is installed",
            plane.namespace
        ),
        "to migrate, see docs/getting-started/migrating.md",
    ))
}

/// Whether the namespace has an agent's CA and Service, which show an agent even if a tool has replaced its labels. The
/// CA alone doesn't: it is left over after a rollback.
fn has_agent_objects(facts: &ClusterState, plan: &InstallPlan<'_>) -> bool {
    let service = facts.existing_in(&plan.options.namespace, InstallKind::Service, NAME);
    facts.ca_published && service.is_none_or(has_api_port)
}

/// The first control plane, in any namespace, that runs Envoy Gateway's image.
fn find_envoy_gateway(facts: &ClusterState) -> Option<&ControlPlane> {
    facts.control_planes.as_ref()?.iter().find(|plane| {
        let (image_name, _) = image_name_and_tag(&plane.image);
        image_name == "gateway"
    })
}

/// No control plane was found, but an accepted GatewayClass may point to one.
fn check_accepted_classes(facts: &ClusterState, name: &str) -> InstallCheck {
    if facts.are_classes_unlisted {
        return InstallCheck::warning(
            "you may not list GatewayClasses",
            format!("make sure that no other controller uses the name {name}"),
        );
    }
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

/// Compares the version of an agent that already runs in our namespace with the plugin's.
fn check_installed_agent(plane: &ControlPlane, facts: &ClusterState, plan: &InstallPlan<'_>) -> InstallCheck {
    let label = plane.version.as_deref().unwrap_or(UNKNOWN_VERSION);
    let installed = build_order(label);
    let wanted = build_order(&plan.options.version);
    if installed > wanted {
        InstallCheck::failed(
            format!(
                "the installed agent {label} is newer than the plugin ({})",
                plan.options.version
            ),
            "use the kubectl-gateway of that version",
        )
    } else if installed < wanted && !plan.upgrade && !share_release(label, &plan.options.version) {
        let fix = match managers::agent_manager(facts, plan) {
            AgentManager::Plugin => "kubectl gateway upgrade".to_owned(),
            other => other.upgrade(),
        };
        InstallCheck::failed(format!("agent {label} is already installed"), fix)
    } else {
        InstallCheck::passed(format!(
            "agent {label} is already installed: only differences will be applied"
        ))
    }
}

/// `Helm`.
fn installer(plane: &ControlPlane) -> &str {
    plane.managed_by.as_deref().unwrap_or("another tool")
}

/// The failure for an Envoy Gateway in our namespace, without `--take-over`.
fn namespace_is_occupied(plane: &ControlPlane) -> InstallCheck {
    let ControlPlane { image, namespace, .. } = plane;
    let label = plane.version.as_deref().unwrap_or(UNKNOWN_VERSION);
    let installer = installer(plane);
    InstallCheck::failed(
        format!("Envoy Gateway {label} ({image}, installed by {installer}) runs in namespace {namespace}"),
        "replace it without downtime (--take-over), remove it first, or choose another namespace (-n)",
    )
}

/// Whether the Envoy Gateway in our namespace can be taken over.
fn check_take_over(plane: &ControlPlane, plan: &InstallPlan<'_>) -> InstallCheck {
    if let Some(other) = plane
        .selector
        .keys()
        .find(|key| !SELECTOR_LABELS.contains(&key.as_str()))
    {
        return InstallCheck::failed(
            format!("the selector of the Envoy Gateway Deployment has a label that the agent doesn't set: {other}"),
            "selectors are immutable, so it can't be taken over; install in another namespace (-n) and migrate by \
             GatewayClass",
        );
    }

    let label = plane.version.as_deref().unwrap_or(UNKNOWN_VERSION);
    let behavior = plan.options.config.file.behavior.unwrap_or(Behavior::DEFAULT);
    match version(label) {
        Some(Version(1, 9 | 10, ..)) => InstallCheck::passed(format!(
            "Envoy Gateway {label} will be replaced by an agent with behavior {behavior}, and backed up for \
             `uninstall --restore`"
        )),
        Some(Version(major, minor, ..)) => {
            let fix = if (major, minor) < (1, 9) {
                "upgrade it to 1.9 or 1.10 first"
            } else {
                "use a newer kubectl-gateway"
            };
            InstallCheck::failed(
                format!("Envoy Gateway {label} is running, but only 1.9 and 1.10 can be taken over"),
                fix,
            )
        }
        None => InstallCheck::warning(
            format!(
                "the version of {} (installed by {}) is unknown",
                plane.image,
                installer(plane)
            ),
            format!(
                "it will be replaced by an agent with behavior {behavior}: set `behavior` in --config to change that"
            ),
        ),
    }
}
