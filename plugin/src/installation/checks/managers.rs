//! Finds the control plane that runs now, and warns if a tool would revert a change to it.

use gateway_install::{CONFIG_MAP, InstallKind, NAME};
use serde_json::Value;

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::facts::manager::{AgentManager, ManagingTool};
use crate::installation::live::Lookup;
use crate::installation::objects::{is_from_helm_chart, is_ours};

/// Who manages the agent. If its Deployment was deleted, its other objects show that.
pub(super) fn agent_manager(facts: &ClusterState, plan: &InstallPlan<'_>) -> AgentManager {
    let namespace = &plan.options.namespace;
    let deployment = facts.lookup_in(namespace, InstallKind::Deployment, NAME);
    if deployment == Lookup::Absent {
        for (kind, name) in [(InstallKind::Service, NAME), (InstallKind::ConfigMap, CONFIG_MAP)] {
            if let Some(object) = facts.existing_in(namespace, kind, name)
                && (is_from_helm_chart(object) || is_ours(object))
            {
                return AgentManager::of(Lookup::Found(object));
            }
        }
    }
    AgentManager::of(deployment)
}

/// How to restore the missing objects of the installation, with the tool that manages it.
pub(super) fn reapply(facts: &ClusterState, plan: &InstallPlan<'_>) -> String {
    agent_manager(facts, plan).reapply()
}

/// Whether these are the health checks of an agent that the plugin doesn't manage, so that its flags are no advice.
pub(super) fn is_health_check_for_other_manager(facts: &ClusterState, plan: &InstallPlan<'_>) -> bool {
    facts.running.is_some() && agent_manager(facts, plan) != AgentManager::Plugin
}

/// The Deployment of the control plane that runs now.
pub(super) fn deployment<'a>(facts: &'a ClusterState, plan: &InstallPlan<'_>) -> Option<&'a Value> {
    facts.existing_in(&plan.options.namespace, InstallKind::Deployment, NAME)
}

/// Whether the agent's Helm chart installed the control plane that runs now.
pub(super) fn runs_chart(facts: &ClusterState, plan: &InstallPlan<'_>) -> bool {
    deployment(facts, plan).is_some_and(is_from_helm_chart)
}

/// Warns if another tool manages the control plane.
pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(tool) = deployment(facts, plan).and_then(ManagingTool::of) else {
        return Vec::new();
    };
    let instead = if runs_chart(facts, plan) {
        "change the values of the Helm chart instead, or remove the release from that tool"
    } else {
        "switch that tool to the agent's Helm chart instead"
    };
    vec![InstallCheck::warning(
        format!("{tool} manages Deployment {NAME}, and can revert these changes"),
        format!("{instead} (docs/operating/helm.md)"),
    )]
}
