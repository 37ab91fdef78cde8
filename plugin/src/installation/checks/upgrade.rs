//! Checks of what an installation would change about the control plane that runs now.

use gateway_api::envoy_proxy::profile::ProfileChoice;
use gateway_api::names::FLEET_MANAGED_BY;
use gateway_findings::shell::ShellCommand;
use gateway_install::{CONFIG_MAP, InstallKind, VALUES_ANNOTATION, VERSION};

use crate::installation::checks::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::behavior::BehaviorNotice;
use crate::installation::facts::{ClusterState, ownership};
use crate::installation::objects::{is_ours, label};
use crate::installation::settings::saved_values;
use crate::installation::version::share_release;

/// How many objects a notice of changed behavior names.
const MAX_NAMED_OBJECTS: usize = 3;

/// Warns if the values of the earlier installation are lost.
pub(super) fn values(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    if let Some(deployment) = managers::deployment(facts, plan)
        && let Err(error) = saved_values(deployment)
    {
        return vec![InstallCheck::warning(
            format!("the saved values in the Deployment's annotation {VALUES_ANNOTATION} can't be parsed ({error})"),
            "they are not kept: pass all values again, with flags or --values",
        )];
    }
    Vec::new()
}

/// Checks for an image override left over from another version.
pub(super) fn image(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let new_version = plan.options.version.as_str();
    if let Some(image) = plan.kept_image
        && let Some(deployment) = managers::deployment(facts, plan)
        && let Some(old_version) = label(deployment, VERSION)
        && old_version != new_version
    {
        let text = format!("image {image} was set for {old_version} and would keep running, labeled as {new_version}");
        let fix = format!("pass the image for {new_version}: --image");
        // The chart in a clone labels every build as the release that it follows.
        if share_release(old_version, new_version) {
            return vec![InstallCheck::warning(text, fix)];
        }
        return vec![InstallCheck::failed(text, fix)];
    }
    Vec::new()
}

/// Checks for a change of namespace mode, which can leave proxies where the agent may no longer manage them.
pub(super) fn mode(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let namespace = &plan.options.namespace;
    let Some(config_map) = facts.existing_in(namespace, InstallKind::ConfigMap, CONFIG_MAP) else {
        return Vec::new();
    };
    let Some(old_config) = ownership::configuration(config_map) else {
        return vec![InstallCheck::warning(
            format!("ConfigMap {CONFIG_MAP} has no valid configuration, so its namespace mode is unknown"),
            "if the mode changes, the proxies get new addresses: set the earlier one with --namespace-mode",
        )];
    };

    let were_beside_gateways = old_config.gateway_namespace_mode();
    let will_be_beside_gateways = plan.options.config.file.gateway_namespace_mode();
    if were_beside_gateways == will_be_beside_gateways {
        Vec::new()
    } else if will_be_beside_gateways {
        vec![InstallCheck::warning(
            "proxies move to the namespaces of their Gateways, where their Services get new addresses",
            "update DNS records and other clients to the addresses in each Gateway's status",
        )]
    } else {
        vec![abandoned_proxies(namespace)]
    }
}

/// The warning for proxies that stay beside their Gateways when new ones are created in `namespace`.
fn abandoned_proxies(namespace: &str) -> InstallCheck {
    let (label, value) = FLEET_MANAGED_BY;
    let delete =
        ShellCommand::new("kubectl delete deployments,daemonsets,services,configmaps,serviceaccounts,hpa,pdb -A")
            .selector(label, value)
            .joined("--field-selector metadata.namespace!=", namespace);
    InstallCheck::warning(
        format!(
            "the agent can no longer manage the proxies in the namespaces of their Gateways, so they keep running \
             unchanged; new proxies with new addresses are created in {namespace}"
        ),
        format!("once the new proxies serve traffic: {delete}"),
    )
}

/// Warns of a change of the proxy profile, which replaces the proxies.
pub(super) fn profile(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let config_map = facts.existing_in(&plan.options.namespace, InstallKind::ConfigMap, CONFIG_MAP);
    // The check of the namespace mode reports an invalid configuration.
    let Some(old_config) = config_map.and_then(ownership::configuration) else {
        return Vec::new();
    };
    let old_profile = old_config.profile().unwrap_or(ProfileChoice::Compatible);
    let new_profile = plan.options.config.file.profile().unwrap_or(ProfileChoice::Compatible);
    if old_profile == new_profile {
        return Vec::new();
    }
    let consequence = if old_profile.statistics() == new_profile.statistics() {
        "clusters are replaced"
    } else {
        "proxies are replaced"
    };
    let effect = if old_profile.clusters() == new_profile.clusters() {
        "their statistics change"
    } else if old_profile == ProfileChoice::Lean {
        "their statistics and cluster names change, and BackendTrafficPolicies on Services and Backends stop applying \
         without mergeBackends"
    } else {
        "their statistics and cluster names change, and BackendTrafficPolicies on Services and Backends start to apply"
    };
    vec![InstallCheck::warning(
        format!(
            "the proxy profile changes from {old_profile} to {new_profile}, so {consequence} unless their \
             EnvoyProxy chooses a profile"
        ),
        format!("{effect}: see docs/operating/lean-profile.md"),
    )]
}

/// Warns if the objects that an earlier installation no longer needs can't be found.
pub(super) fn stale_objects(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let is_installed = managers::deployment(facts, plan).is_some_and(is_ours);
    if is_installed && let Some(why) = &facts.why_stale_unknown {
        return vec![InstallCheck::warning(
            format!("obsolete objects, such as roles, won't be removed, because {why} in all namespaces"),
            "ask a cluster administrator to run the same command, or act as one: --context, --as",
        )];
    }
    Vec::new()
}

/// Before a take-over, names the objects whose traffic will differ on purpose.
pub(super) fn behavior(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    if !plan.take_over {
        return Vec::new();
    }
    facts.differences.notices.iter().map(behavior_warning).collect()
}

fn behavior_warning(BehaviorNotice { objects, change }: &BehaviorNotice) -> InstallCheck {
    let named: Vec<&str> = objects.iter().take(MAX_NAMED_OBJECTS).map(String::as_str).collect();
    let mut subject = named.join(", ");
    if objects.len() > MAX_NAMED_OBJECTS {
        subject += &format!(" and {} more", objects.len() - MAX_NAMED_OBJECTS);
    }
    InstallCheck::warning(format!("{subject} will behave differently"), *change)
}

/// Checks for objects that would fail closed or be partly ignored, and for proxies that would be downgraded. They block
/// the installation until the user accepts that.
pub(super) fn differences(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let failed_unless_accepted = |text: String, fix: &str| {
        if plan.accept_differences {
            InstallCheck::warning(text, "accepted by --accept-differences")
        } else {
            InstallCheck::failed(text, fix)
        }
    };

    let mut checks = Vec::new();
    for difference in &facts.differences.found {
        let effect = if difference.closes {
            "would fail closed"
        } else {
            "would be partly ignored"
        };
        let text = format!("{} {effect}: {}", difference.object, difference.words);
        checks.push(failed_unless_accepted(
            text,
            "to continue anyway, pass --accept-differences",
        ));
    }
    for difference in &facts.differences.downgrades {
        let text = format!("{}: {}", difference.object, difference.words);
        let fix = "change the Gateway's EnvoyProxy (container.image sets the image), or pass --accept-differences";
        checks.push(failed_unless_accepted(text, fix));
    }

    for why in &facts.differences.unparsed {
        checks.push(InstallCheck::unknown(
            "whether an object would be served differently",
            why,
        ));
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
