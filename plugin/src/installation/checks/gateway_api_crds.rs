//! Checks the Gateway API CRDs: whether they exist, are too old or too new, and who manages them.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::{GATEWAY_API, ObjectKind};

use super::{InstallCheck, InstallPlan, managers};
use crate::args::installation::install::Channel;
use crate::installation::facts::crd_owner::{CrdOwner, SAFE_UPGRADES};
use crate::installation::facts::{ClusterState, InstalledCrd};
use crate::installation::gateway_api::{GatewayApiCrds, OLDEST_COMPLETE_VERSION};
use crate::installation::version::{Version, version};

/// The required kinds, by plural name. The others are optional.
const NEEDED: &[&str] = &["gatewayclasses", "gateways"];

/// The installed Gateway API CRDs, by plural name.
type CrdsByPlural<'f> = BTreeMap<&'f str, &'f InstalledCrd>;

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(definitions) = &facts.definitions else {
        return vec![InstallCheck::unknown(
            "whether Gateway API is installed",
            "you may not list CRDs",
        )];
    };
    let installed: CrdsByPlural<'_> = definitions
        .iter()
        .filter_map(|(name, crd)| Some((plural_name(name)?, crd)))
        .collect();
    let is_installed = !installed.is_empty();
    let bundle = plan.bundle;

    if !bundle.should_apply(is_installed) {
        if is_installed {
            let url = GatewayApiCrds::release_url(channel(&installed));
            let apply = if managers::is_health_check_for_other_manager(facts, plan) {
                GatewayApiCrds::apply_command(channel(&installed))
            } else {
                format!("--gateway-api-crds={url}")
            };
            let mut checks = vec![check_kept(&installed, &apply, facts.gateway_api_owner)];
            checks.extend(check_blocked_owner(&installed, facts));
            return checks;
        }
        return vec![InstallCheck::failed(
            "Gateway API is not installed, and --gateway-api-crds=none skips it",
            "remove the flag, or install the Gateway API CRDs first",
        )];
    }
    let is_rejected = facts.safe_upgrades && bundle.channel() == Some(Channel::Experimental);
    if let Some(owner) = facts.gateway_api_owner {
        let text = format!("{}, and can refuse or revert their replacement", owner.statement());
        let fix = "remove --gateway-api-crds to keep the installed ones";
        let mut checks = check_replaced(&installed, bundle);
        checks.push(if is_rejected {
            InstallCheck::failed(text, fix)
        } else {
            InstallCheck::warning(text, fix)
        });
        return checks;
    }
    if is_rejected {
        return vec![rejected_by_safe_upgrades(bundle)];
    }
    if is_installed {
        return check_replaced(&installed, bundle);
    }
    let text = format!(
        "Gateway API is not installed yet: {} will be installed",
        bundle.description()
    );
    vec![InstallCheck::passed(text)]
}

/// `gateways` for `gateways.gateway.networking.k8s.io`; `None` for a CRD of another group.
fn plural_name(crd_name: &str) -> Option<&str> {
    crd_name.strip_suffix(GATEWAY_API)?.strip_suffix('.')
}

fn rejected_by_safe_upgrades(bundle: &GatewayApiCrds) -> InstallCheck {
    InstallCheck::failed(
        format!(
            "{} is rejected by the admission policy {SAFE_UPGRADES}",
            bundle.description()
        ),
        format!(
            "use the standard channel: --gateway-api-crds={}; or, to switch channels permanently, delete the \
             policy: kubectl delete validatingadmissionpolicies,validatingadmissionpolicybindings {SAFE_UPGRADES}",
            GatewayApiCrds::release_url(Channel::Standard)
        ),
    )
}

/// Warns if the Gateway API's admission policy, which rejects releases before 1.5, blocks the platform's updates.
fn check_blocked_owner(installed: &CrdsByPlural<'_>, facts: &ClusterState) -> Option<InstallCheck> {
    let owner = facts.gateway_api_owner?;
    if !facts.safe_upgrades || *versions(installed).first()? >= Version(1, 5, 0, false) {
        return None;
    }
    Some(InstallCheck::warning(
        format!(
            "{}, but the admission policy {SAFE_UPGRADES} rejects updates of their version",
            owner.statement()
        ),
        format!("kubectl delete validatingadmissionpolicies,validatingadmissionpolicybindings {SAFE_UPGRADES}"),
    ))
}

/// Checks installed CRDs that will be kept. `apply` is the flag or command that replaces them.
fn check_kept(installed: &CrdsByPlural<'_>, apply: &str, owner: Option<CrdOwner>) -> InstallCheck {
    let description = describe_installed(installed);
    if let Some(missing) = NEEDED.iter().find(|plural| !installed.contains_key(**plural)) {
        return InstallCheck::failed(
            format!("{description}, but without {missing}.{GATEWAY_API}"),
            match owner {
                Some(owner) => format!(
                    "{}; enable the Gateway API in the platform's settings",
                    owner.statement()
                ),
                None => format!("install all its CRDs: {apply}"),
            },
        );
    }

    let Some(oldest) = versions(installed).first().copied() else {
        return InstallCheck::warning(
            format!("{description}, but its version is unknown"),
            "its CRDs have no valid version annotation and will be kept",
        );
    };
    let upgrade = match owner {
        Some(owner) => owner.instead_of_upgrade(),
        None => format!("it will be kept; to upgrade it: {apply}"),
    };
    let missing = missing_kinds(installed);
    if !missing.is_empty() {
        InstallCheck::warning(format!("{description}, without {}", missing.join(", ")), upgrade)
    } else if Some(oldest) < version(OLDEST_COMPLETE_VERSION) {
        InstallCheck::warning(format!("{description}, older than {OLDEST_COMPLETE_VERSION}"), upgrade)
    } else {
        InstallCheck::passed(description)
    }
}

/// The Gateway API kinds that the agent reads and that have no CRD.
fn missing_kinds(installed: &CrdsByPlural<'_>) -> Vec<&'static str> {
    let mut missing = Vec::new();
    for kind in ObjectKind::ALL {
        let names = kind.names();
        if names.group == GATEWAY_API && !installed.contains_key(names.plural) {
            missing.push(names.kind);
        }
    }
    missing
}

/// Checks installed CRDs that the user asked to replace.
fn check_replaced(installed: &CrdsByPlural<'_>, bundle: &GatewayApiCrds) -> Vec<InstallCheck> {
    let description = describe_installed(installed);
    let replacement = bundle.description();

    let mut checks = Vec::new();
    if let Some(new_version) = bundle.version()
        && versions(installed).last().is_some_and(|newest| *newest > new_version)
    {
        checks.push(InstallCheck::failed(
            format!("{description}, newer than {replacement}"),
            "CRDs can't be downgraded: remove --gateway-api-crds to keep the installed ones",
        ));
    }

    for object in bundle.definitions() {
        let Some(crd) = plural_name(&object.name).and_then(|plural| installed.get(plural)) else {
            continue;
        };
        let lost = super::crds::lost_versions(crd, object);
        if !lost.is_empty() {
            checks.push(InstallCheck::failed(
                format!(
                    "objects of {} are stored as {}, which {replacement} no longer supports",
                    object.name,
                    lost.join(", ")
                ),
                "first migrate them to a newer version and remove the old one from status.storedVersions",
            ));
        }
    }

    if checks.is_empty() {
        checks.push(InstallCheck::passed(format!(
            "{description} and will be replaced by {replacement}"
        )));
    }
    checks
}

/// The valid versions of the CRDs, oldest first.
fn versions(installed: &CrdsByPlural<'_>) -> BTreeSet<Version> {
    installed
        .values()
        .filter_map(|crd| version(crd.bundle_version.as_deref()?))
        .collect()
}

/// The channel that is installed.
fn channel(installed: &CrdsByPlural<'_>) -> Channel {
    let has_channel = |name: &str| installed.values().any(|crd| crd.channel.as_deref() == Some(name));
    if has_channel("standard") && !has_channel("experimental") {
        Channel::Standard
    } else {
        Channel::default()
    }
}

/// `Gateway API 1.6.1 experimental is installed`.
fn describe_installed(installed: &CrdsByPlural<'_>) -> String {
    let mut versions = BTreeSet::new();
    let mut channels = BTreeSet::new();
    for crd in installed.values() {
        versions.extend(crd.bundle_version.as_deref());
        channels.extend(crd.channel.as_deref());
    }

    let versions: Vec<&str> = versions.iter().map(|version| version.trim_start_matches('v')).collect();
    let mut words = vec![
        "Gateway API".to_owned(),
        versions.join(" and "),
        Vec::from_iter(channels).join(" and "),
        "is installed".to_owned(),
    ];
    words.retain(|word| !word.is_empty());
    words.join(" ")
}
