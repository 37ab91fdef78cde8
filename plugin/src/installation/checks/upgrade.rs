//! Checks of what an installation would change about the control plane that runs now.

use crate::installation::checks::{InstallCheck, InstallPlan};
use crate::installation::facts::behavior::BehaviorNotice;
use crate::installation::facts::{ClusterState, ControlPlane};
use crate::installation::settings::PreviousInstall;
use gateway_shared::install::{CONFIG_MAP, InstallKind, NAME};
use gateway_shared::names::FLEET_MANAGED_BY;
use gateway_shared::reports::shell::ShellCommand;

/// Checks for an image override left over from another version.
pub(super) fn image(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let namespace = &plan.options.namespace;
    let there = facts
        .existing
        .get(&(InstallKind::Deployment, Some(namespace.clone()), NAME.to_owned()));
    let version = there.and_then(|there| ControlPlane::of(there).version);
    match (plan.kept_image, version) {
        (Some(image), Some(version)) if version != plan.options.version => vec![InstallCheck::failed(
            format!(
                "image {image} was set for {version} and would keep running, labeled as {}",
                plan.options.version
            ),
            format!("pass the image for {}: --image", plan.options.version),
        )],
        _ => Vec::new(),
    }
}

/// Checks for a change of namespace mode, which can leave proxies where the agent may no longer manage them.
pub(super) fn mode(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let namespace = &plan.options.namespace;
    let config = facts
        .existing
        .get(&(InstallKind::ConfigMap, Some(namespace.clone()), CONFIG_MAP.to_owned()));
    let before = PreviousInstall::of(None, config)
        .config_file()
        .file
        .gateway_namespace_mode();
    let after = plan.options.config.file.gateway_namespace_mode();
    let (label, value) = FLEET_MANAGED_BY;
    match (before, after) {
        (false, true) if config.is_some() => vec![InstallCheck::warning(
            "proxies move to the namespaces of their Gateways, where their Services get new addresses",
            "update DNS records and other clients to the addresses in each Gateway's status",
        )],
        (true, false) => vec![InstallCheck::warning(
            format!(
                "the agent can no longer manage the proxies in the namespaces of their Gateways, so they keep \
                 running unchanged; new proxies with new addresses are created in {namespace}"
            ),
            format!(
                "once the new proxies serve traffic: {}",
                ShellCommand::new(
                    "kubectl delete deployments,daemonsets,services,configmaps,serviceaccounts,hpa,pdb -A"
                )
                .selector(label, value)
                .joined("--field-selector metadata.namespace!=", namespace)
            ),
        )],
        (false, _) | (true, true) => Vec::new(),
    }
}

/// Before a take-over, names the objects whose traffic will differ on purpose.
pub(super) fn behavior(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    /// How many objects a check names.
    const NAMED: usize = 3;
    let check = |BehaviorNotice { objects, change }: &BehaviorNotice| {
        let named = objects.iter().take(NAMED).cloned().collect::<Vec<_>>().join(", ");
        let more = if objects.len() > NAMED {
            format!(" and {} more", objects.len() - NAMED)
        } else {
            String::new()
        };
        InstallCheck::warning(format!("{named}{more} will behave differently"), *change)
    };
    facts
        .differences
        .notices
        .iter()
        .filter(|_| plan.take_over)
        .map(check)
        .collect()
}

/// What to do about them.
const ACCEPT: &str = "to continue anyway, pass --accept-differences";

/// Checks for objects that would fail closed or be partly ignored, and for proxies that would be downgraded. They block
/// the installation until the user accepts that.
pub(super) fn differences(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let check = |text: String, fix: &str| match plan.accept_differences {
        true => InstallCheck::warning(text, "accepted by --accept-differences"),
        false => InstallCheck::failed(text, fix),
    };
    let mut checks = Vec::new();
    for difference in &facts.differences.found {
        let what = if difference.closes {
            "would fail closed"
        } else {
            "would be partly ignored"
        };
        checks.push(check(
            format!("{} {what}: {}", difference.object, difference.words),
            ACCEPT,
        ));
    }
    for difference in &facts.differences.downgrades {
        let fix = "change the Gateway's EnvoyProxy (container.image sets the image), or pass --accept-differences";
        checks.push(check(format!("{}: {}", difference.object, difference.words), fix));
    }
    let unlisted = &facts.differences.unlisted;
    if !unlisted.is_empty() {
        let why = format!("you may not list {}", unlisted.join(", "));
        checks.push(InstallCheck::unknown(
            "whether any object would be served differently",
            why,
        ));
    }
    checks
}
