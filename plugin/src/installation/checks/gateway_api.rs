//! Checks the Gateway API CRDs: whether they exist, are too old or too new, and who manages them.

use std::collections::BTreeSet;

use gateway_shared::api::kinds::{GATEWAY_API, ObjectKind};

use super::{InstallCheck, InstallPlan};
use crate::args::installation::install::Channel;
use crate::installation::facts::{ClusterState, InstalledCrd, SAFE_UPGRADES};
use crate::installation::gateway_api::{GatewayApiCrds, OLDEST_COMPLETE_VERSION};
use crate::installation::version::version;

/// The required kinds, by plural name. The others are optional.
const NEEDED: &[&str] = &["gatewayclasses", "gateways"];

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(definitions) = &facts.definitions else {
        return vec![InstallCheck::unknown(
            "whether Gateway API is installed",
            "you may not list CRDs",
        )];
    };
    let installed_crds: Vec<(&str, &InstalledCrd)> = definitions
        .iter()
        .filter_map(|(name, definition)| Some((name.strip_suffix(&format!(".{GATEWAY_API}"))?, definition)))
        .collect();
    let applied = plan.bundle.should_apply(!installed_crds.is_empty());
    if applied && facts.safe_upgrades && plan.bundle.channel() == Some(Channel::Experimental) {
        return vec![InstallCheck::failed(
            format!(
                "{} is rejected by the admission policy {SAFE_UPGRADES}",
                plan.bundle.description()
            ),
            format!(
                "use the standard channel: --gateway-api-crds={}; or, to switch channels permanently, delete the \
                 policy: kubectl delete validatingadmissionpolicies,validatingadmissionpolicybindings {SAFE_UPGRADES}",
                GatewayApiCrds::release_url(Channel::Standard)
            ),
        )];
    }
    match (installed_crds.is_empty(), applied) {
        (true, true) => {
            vec![InstallCheck::passed(format!(
                "Gateway API is not installed yet: {} will be installed",
                plan.bundle.description()
            ))]
        }
        (true, false) => vec![InstallCheck::failed(
            "Gateway API is not installed, and --gateway-api-crds=none skips it",
            "remove the flag, or install the Gateway API CRDs first",
        )],
        (false, false) => vec![check_kept(&installed_crds)],
        (false, true) => check_replaced(&installed_crds, plan.bundle),
    }
}

/// Checks installed CRDs that will be kept.
fn check_kept(installed_crds: &[(&str, &InstalledCrd)]) -> InstallCheck {
    let description = describe_installed(installed_crds);
    let has = |plural: &str| installed_crds.iter().any(|(name, _)| *name == plural);
    if let Some(missing) = NEEDED.iter().find(|plural| !has(plural)) {
        return InstallCheck::failed(
            format!("{description}, but without {missing}.{GATEWAY_API}"),
            format!(
                "install all its CRDs: --gateway-api-crds={}",
                GatewayApiCrds::release_url(channel(installed_crds))
            ),
        );
    }
    let read = ObjectKind::ALL
        .iter()
        .map(|kind| kind.names())
        .filter(|names| names.group == GATEWAY_API);
    let missing: Vec<&str> = read
        .filter(|names| !has(names.plural))
        .map(|names| names.kind)
        .collect();
    let oldest = installed_crds
        .iter()
        .filter_map(|(_, definition)| version(definition.bundle_version.as_deref()?))
        .min();
    let upgrade = format!(
        "it will be kept; to upgrade it: --gateway-api-crds={}",
        GatewayApiCrds::release_url(channel(installed_crds))
    );
    match (oldest, missing.as_slice()) {
        (None, _) => InstallCheck::warning(
            format!("{description}, but its version is unknown"),
            "its CRDs have no valid version annotation and will be kept",
        ),
        (Some(oldest), []) if Some(oldest) >= version(OLDEST_COMPLETE_VERSION) => InstallCheck::passed(description),
        (Some(_), []) => InstallCheck::warning(format!("{description}, older than {OLDEST_COMPLETE_VERSION}"), upgrade),
        (Some(_), missing) => InstallCheck::warning(format!("{description}, without {}", missing.join(", ")), upgrade),
    }
}

/// Checks installed CRDs that the user asked to replace.
fn check_replaced(installed_crds: &[(&str, &InstalledCrd)], bundle: &GatewayApiCrds) -> Vec<InstallCheck> {
    let description = describe_installed(installed_crds);
    let mut checks = Vec::new();
    let newest = installed_crds
        .iter()
        .filter_map(|(_, definition)| version(definition.bundle_version.as_deref()?))
        .max();
    if newest > bundle.version() && bundle.version().is_some() {
        checks.push(InstallCheck::failed(
            format!("{description}, newer than {}", bundle.description()),
            "CRDs can't be downgraded: remove --gateway-api-crds to keep the installed ones",
        ));
    }
    for object in bundle.definitions() {
        let Some(definition) = installed_crds
            .iter()
            .find(|(name, _)| object.name == format!("{name}.{GATEWAY_API}"))
        else {
            continue;
        };
        let lost = super::crds::lost_versions(definition.1, object);
        if !lost.is_empty() {
            checks.push(InstallCheck::failed(
                format!(
                    "objects of {} are stored as {}, which {} no longer supports",
                    object.name,
                    lost.join(", "),
                    bundle.description()
                ),
                "first migrate them to a newer version and remove the old one from status.storedVersions",
            ));
        }
    }
    if checks.is_empty() {
        checks.push(InstallCheck::passed(format!(
            "{description} and will be replaced by {}",
            bundle.description()
        )));
    }
    checks
}

/// The channel that is installed.
fn channel(installed_crds: &[(&str, &InstalledCrd)]) -> Channel {
    let is = |channel| {
        installed_crds
            .iter()
            .any(|(_, definition)| definition.channel.as_deref() == Some(channel))
    };
    if is("standard") && !is("experimental") {
        Channel::Standard
    } else {
        Channel::default()
    }
}

/// `Gateway API 1.6.1 experimental is installed`.
fn describe_installed(installed_crds: &[(&str, &InstalledCrd)]) -> String {
    let every = |of: fn(&InstalledCrd) -> Option<&String>| {
        let all: BTreeSet<&str> = installed_crds
            .iter()
            .filter_map(|(_, definition)| of(definition))
            .map(String::as_str)
            .collect();
        all.into_iter()
            .map(|text| text.trim_start_matches('v'))
            .collect::<Vec<_>>()
            .join(" and ")
    };
    let description = format!(
        "Gateway API {} {}",
        every(|d| d.bundle_version.as_ref()),
        every(|d| d.channel.as_ref())
    );
    format!(
        "{} is installed",
        description.split_whitespace().collect::<Vec<_>>().join(" ")
    )
}
