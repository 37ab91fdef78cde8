//! Version skew between this program, the agent, the Envoys and the CRDs.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_api::names::ENVOY_VERSION;
use gateway_findings::report::API_VERSION;
use gateway_reports::proxies::is_supported_envoy;
use serde::Serialize;

use crate::args::installation::install::Channel;
use crate::installation::facts::crd_owner::CrdOwner;
use crate::installation::facts::manager::AgentManager;
use crate::installation::gateway_api::{GatewayApiCrds, OLDEST_COMPLETE_VERSION};
use crate::installation::version::{OLDEST_KUBERNETES, Version, version};

/// A version incompatibility.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VersionSkew {
    /// Whether it still works, apart from features that the older version lacks.
    pub works: bool,
    /// What it is, and what to do.
    pub message: String,
    /// The first part of `message`: what it is.
    #[serde(skip)]
    pub cause: String,
    /// The second part: what to do.
    #[serde(skip)]
    pub fix: String,
}

impl VersionSkew {
    fn new(cause: &str, fix: &str) -> Self {
        Self {
            works: false,
            message: format!("{cause}: {fix}"),
            cause: cause.to_owned(),
            fix: fix.to_owned(),
        }
    }
}

/// The versions that were found. Unknown ones are absent.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ComponentVersions {
    /// The version of the agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The agent's API version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent_api: Option<String>,
    /// The versions of the connected Envoys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxies: Option<BTreeSet<String>>,
    /// The version of the API server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<String>,
    /// The versions of the Gateway API CRDs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub installed_gateway_api: Option<BTreeSet<String>>,
    /// The part of the platform that manages them.
    #[serde(skip)]
    pub gateway_api_owner: Option<CrdOwner>,
    /// The versions of our own CRDs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub definitions: Option<BTreeSet<String>>,
}

/// The incompatibilities with `client`, this program's version. Patch versions of one release are compatible.
pub fn problems(client: &str, found: &ComponentVersions, manager: &AgentManager) -> Vec<VersionSkew> {
    let ComponentVersions {
        agent,
        agent_api,
        proxies,
        kubernetes,
        installed_gateway_api,
        gateway_api_owner,
        definitions,
    } = found;

    let mut problems = Vec::new();
    if let Some(agent) = agent {
        problems.extend(agent_skew(agent, client, manager));
    }
    if let Some(api) = agent_api {
        problems.extend(api_skew(api));
    }
    for envoy in proxies.iter().flatten() {
        problems.extend(envoy_skew(envoy));
    }
    if let Some(kubernetes) = kubernetes {
        problems.extend(kubernetes_skew(kubernetes));
    }
    if let Some(versions) = installed_gateway_api {
        problems.extend(gateway_api_skews(versions, *gateway_api_owner, manager));
    }
    for crd_version in definitions.iter().flatten() {
        problems.extend(crd_skew(crd_version, client, manager));
    }
    problems
}

fn agent_skew(agent: &str, client: &str, manager: &AgentManager) -> Option<VersionSkew> {
    match release(agent).cmp(&release(client)) {
        Ordering::Less => Some(VersionSkew::new(
            "the agent is older than the plugin",
            &manager.upgrade(),
        )),
        Ordering::Equal => None,
        Ordering::Greater => Some(VersionSkew::new(
            "the agent is newer than the plugin",
            "use the kubectl-gateway of its version",
        )),
    }
}

fn api_skew(api: &str) -> Option<VersionSkew> {
    if api == API_VERSION {
        return None;
    }
    let cause = format!("the agent uses API {api}, but the plugin uses {API_VERSION}");
    Some(VersionSkew::new(&cause, "use the same version of both"))
}

fn envoy_skew(envoy: &str) -> Option<VersionSkew> {
    if is_supported_envoy(envoy) {
        return None;
    }
    let cause = format!("proxies run Envoy {envoy}, but their configuration is generated for {ENVOY_VERSION}");
    let fix = "set an image of that version in their EnvoyProxy, or use the default image";
    Some(VersionSkew::new(&cause, fix))
}

fn kubernetes_skew(kubernetes: &str) -> Option<VersionSkew> {
    if version(kubernetes)? >= OLDEST_KUBERNETES {
        return None;
    }
    let Version(major, minor, ..) = OLDEST_KUBERNETES;
    let cause = format!("Kubernetes {kubernetes} is too old");
    Some(VersionSkew::new(&cause, &format!("{major}.{minor} or newer is needed")))
}

fn gateway_api_skews(versions: &BTreeSet<String>, owner: Option<CrdOwner>, manager: &AgentManager) -> Vec<VersionSkew> {
    let fix_with = |plugin_fix: &str| match (owner, manager) {
        (Some(owner), _) => owner.instead_of_upgrade(),
        (None, AgentManager::Plugin) => plugin_fix.to_owned(),
        _ => format!("run `{}`", GatewayApiCrds::apply_command(Channel::default())),
    };
    if versions.is_empty() {
        let fix = fix_with("run `kubectl gateway install`");
        return vec![VersionSkew::new("the Gateway API isn't installed", &fix)];
    }

    let mut skews = Vec::new();
    for installed in versions {
        if release(installed) < release(OLDEST_COMPLETE_VERSION) {
            let cause = format!("the Gateway API CRDs have version {installed}, so kinds and fields may be missing");
            let fix = fix_with("upgrade them with `kubectl gateway upgrade --gateway-api-crds=URL`");
            skews.push(VersionSkew {
                works: true,
                ..VersionSkew::new(&cause, &fix)
            });
        }
    }
    skews
}

fn crd_skew(installed: &str, client: &str, manager: &AgentManager) -> Option<VersionSkew> {
    if release(installed) >= release(client) {
        return None;
    }
    let cause = format!("the {ENVOY_GATEWAY} CRDs have version {installed}, older than the plugin");
    Some(VersionSkew::new(&cause, &manager.upgrade()))
}

/// The major and minor version: `1.9` for `1.9.3`.
fn release(text: &str) -> Option<(u64, u64)> {
    version(text).map(|Version(major, minor, ..)| (major, minor))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(versions: &[&str]) -> Option<BTreeSet<String>> {
        Some(versions.iter().map(|version| (*version).to_owned()).collect())
    }

    fn compatible_versions() -> ComponentVersions {
        ComponentVersions {
            agent: Some("1.4.2".to_owned()),
            agent_api: Some(API_VERSION.to_owned()),
            proxies: set(&[ENVOY_VERSION, "1.39.6"]),
            kubernetes: Some("1.34.1+k3s1".to_owned()),
            installed_gateway_api: set(&["1.6.1"]),
            gateway_api_owner: None,
            definitions: set(&["1.4.0"]),
        }
    }

    #[test]
    fn patch_versions_of_one_release_are_compatible() {
        assert_eq!(problems("1.4.0", &compatible_versions(), &AgentManager::Plugin), []);
        assert_eq!(
            problems("1.4.0", &ComponentVersions::default(), &AgentManager::Plugin),
            []
        );
    }

    #[test]
    fn each_incompatible_component_version_is_reported() {
        let lagging = ComponentVersions {
            proxies: set(&[ENVOY_VERSION, "1.37.2"]),
            kubernetes: Some("1.29.9".to_owned()),
            installed_gateway_api: set(&["1.4.0", "1.6.1"]),
            ..compatible_versions()
        };
        let skews = problems("1.5.0", &lagging, &AgentManager::Plugin);
        let begins = [
            "the agent is older than the plugin: run `kubectl gateway upgrade`",
            "proxies run Envoy 1.37.2, but their configuration is generated for",
            "Kubernetes 1.29.9 is too old: 1.30 or newer is needed",
            "the Gateway API CRDs have version 1.4.0, so kinds and fields may be missing",
            "the gateway.envoyproxy.io CRDs have version 1.4.0, older than the plugin",
        ];
        assert_eq!(skews.len(), begins.len(), "{skews:#?}");
        for (skew, begin) in skews.iter().zip(begins) {
            assert!(skew.message.starts_with(begin), "{skew:?}");
        }
        assert_eq!(skews.iter().filter(|problem| problem.works).count(), 1, "{skews:#?}");
        assert!(
            problems("1.3.9", &compatible_versions(), &AgentManager::Plugin)[0]
                .message
                .starts_with("the agent is newer than the plugin")
        );
        let without = ComponentVersions {
            installed_gateway_api: set(&[]),
            ..compatible_versions()
        };
        assert!(
            problems("1.4.0", &without, &AgentManager::Plugin)[0]
                .message
                .starts_with("the Gateway API isn't installed")
        );
    }
}
