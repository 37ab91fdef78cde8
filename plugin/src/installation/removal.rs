//! Decides what `uninstall` removes and what it keeps, from what was found in the cluster.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_api::names::DISCOVERY_CONFIG_MAP;
use gateway_install::{AUTHORITY_CONFIG_MAP, InstallKind, REFUSED_CONFIG_MAP, SECRETS, is_data_plane_policy};

use super::backup;
use super::objects::{GATEWAY_API_EXPERIMENTAL, Key, LEASE};
use crate::render::text::object_count;

/// The finalizer that blocks deleting a GatewayClass while a Gateway uses it.
pub const FINALIZER: &str = "gateway-exists-finalizer.gateway.networking.k8s.io";

/// What was found.
#[derive(Clone, Debug, Default)]
pub struct InstalledObjects {
    /// The namespace of the control plane.
    pub namespace: String,
    /// Objects that carry our label and are of this installation, by [`KINDS`](super::objects::KINDS).
    pub ours: Vec<Key>,
    /// Objects of proxies.
    pub fleets: Vec<Key>,
    /// The GatewayClasses of this control plane: their names, and whether we created them.
    pub classes: Vec<(String, bool)>,
    /// The classes that carry our finalizer.
    pub with_finalizer: BTreeSet<String>,
    /// CRDs and their admission policies: their keys, and whether we created them.
    pub definitions: Vec<(Key, bool)>,
    /// The namespace carries our label.
    pub namespace_ours: bool,
    /// The Secrets and other objects that the agent and its Job created.
    pub generated: Vec<Key>,
    /// The namespaces of other control planes.
    pub neighbours: Vec<String>,
}

/// What to remove besides the agent.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemovalScope {
    /// Proxies.
    pub fleets: bool,
    /// CRDs, and every object of their kinds.
    pub crds: bool,
}

/// The removal plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removal {
    /// The objects to delete, in order; the agent first.
    pub agent: Vec<Key>,
    /// Then proxies.
    pub fleets: Vec<Key>,
    /// Then CRDs and GatewayClasses.
    pub definitions: Vec<Key>,
    /// The GatewayClasses to remove our finalizer from.
    pub released: Vec<String>,
    /// Then the namespace, if it holds no foreign objects.
    pub namespace: bool,
    /// Descriptions of what is kept.
    pub kept: Vec<String>,
}

impl Removal {
    /// Decides what is removed and what is kept.
    pub fn plan(found: &InstalledObjects, scope: RemovalScope) -> Self {
        let keeps_fleets = !found.fleets.is_empty() && !scope.fleets;
        // Without its CRDs, another control plane would take down all its proxies.
        let removes_crds = scope.crds && found.neighbours.is_empty();

        let mut removal = Self {
            agent: found.ours.clone(),
            ..Self::default()
        };
        if keeps_fleets {
            removal.keep_fleets(found);
        } else {
            removal.fleets.clone_from(&found.fleets);
            removal.agent.extend_from_slice(&found.generated);
        }

        for (name, made_by_us) in &found.classes {
            // Deleting the GatewayClass would garbage-collect its proxies.
            if removes_crds || (*made_by_us && !keeps_fleets) {
                removal
                    .definitions
                    .push((InstallKind::GatewayClass, None, name.clone()));
            } else {
                removal.kept.push(format!("GatewayClass {name}"));
            }
            if found.with_finalizer.contains(name) {
                removal.released.push(name.clone());
            }
        }

        if removes_crds {
            removal.remove_crds(found);
        } else {
            removal.keep_crds(found, scope);
        }

        removal.namespace = found.namespace_ours && !keeps_fleets;
        if !removal.namespace {
            removal.kept.push(format!("namespace {}", found.namespace));
        }
        removal
    }

    fn keep_fleets(&mut self, found: &InstalledObjects) {
        self.kept.push(format!(
            "{} of running proxies, which keep serving their last configuration without updates (--fleets removes \
             them)",
            object_count(found.fleets.len())
        ));
        self.kept.push("the certificates, which proxies use".to_owned());

        let is_needed = |(kind, _, name): &Key| *kind == InstallKind::NetworkPolicy && is_data_plane_policy(name);
        if self.agent.iter().any(is_needed) {
            self.agent.retain(|key| !is_needed(key));
            self.kept
                .push("the NetworkPolicies that admit their traffic".to_owned());
        }
    }

    /// Removes the CRDs that we installed, and keeps the others.
    fn remove_crds(&mut self, found: &InstalledObjects) {
        let mut foreign = 0;
        for (key, made_by_us) in &found.definitions {
            if *made_by_us {
                self.definitions.push(key.clone());
            } else {
                foreign += 1;
            }
        }
        if foreign > 0 {
            self.kept
                .push(format!("{} that this plugin didn't install", crd_count(foreign)));
        }
    }

    /// Says why the CRDs that we installed are kept.
    fn keep_crds(&mut self, found: &InstalledObjects, scope: RemovalScope) {
        let installed_by_us = found.definitions.iter().filter(|(_, made_by_us)| *made_by_us).count();
        if installed_by_us == 0 {
            return;
        }
        let crds = crd_count(installed_by_us);
        self.kept.push(if scope.crds {
            let namespaces = found.neighbours.join(" and the one in namespace ");
            format!("{crds}, which the control plane in namespace {namespaces} needs (uninstall it first)")
        } else {
            format!("{crds} and every object of their kinds (--crds removes them)")
        });
    }

    /// Whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        let Self {
            agent,
            fleets,
            definitions,
            released,
            namespace,
            kept: _,
        } = self;
        agent.is_empty() && fleets.is_empty() && definitions.is_empty() && released.is_empty() && !namespace
    }

    /// How many objects of each kind are removed.
    pub fn summary(&self) -> String {
        let mut counts: BTreeMap<InstallKind, usize> = BTreeMap::new();
        for (kind, ..) in self.agent.iter().chain(&self.fleets).chain(&self.definitions) {
            *counts.entry(*kind).or_default() += 1;
        }
        if self.namespace {
            *counts.entry(InstallKind::Namespace).or_default() += 1;
        }
        gateway_install::format_counts(counts.into_iter())
    }
}

/// `1 CRD`, `2 CRDs`.
fn crd_count(count: usize) -> String {
    match count {
        1 => "1 CRD".to_owned(),
        count => format!("{count} CRDs"),
    }
}

/// Whether `name` is that of a CRD that an installation creates, or of one of their admission policies.
pub fn is_definition(name: &str) -> bool {
    [GATEWAY_API, GATEWAY_API_EXPERIMENTAL, ENVOY_GATEWAY]
        .iter()
        .any(|group| name.strip_suffix(group).is_some_and(|rest| rest.ends_with('.')))
}

/// The objects that the agent and its Job create for their own use, beyond the installed ones.
pub fn generated_objects(namespace: &str) -> Vec<Key> {
    let key = |kind, name: &str| (kind, Some(namespace.to_owned()), name.to_owned());
    let mut keys: Vec<Key> = SECRETS.iter().map(|name| key(InstallKind::Secret, name)).collect();
    keys.push(key(InstallKind::Secret, backup::NAME));
    keys.push(key(InstallKind::ConfigMap, AUTHORITY_CONFIG_MAP));
    keys.push(key(InstallKind::ConfigMap, REFUSED_CONFIG_MAP));
    keys.push(key(InstallKind::ConfigMap, DISCOVERY_CONFIG_MAP));
    keys.push(key(InstallKind::Lease, LEASE));
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found() -> InstalledObjects {
        let key = |kind, name: &str| (kind, Some("gw".to_owned()), name.to_owned());
        InstalledObjects {
            namespace: "gw".to_owned(),
            ours: vec![key(InstallKind::Deployment, "envoy-gateway")],
            fleets: vec![key(InstallKind::Deployment, "envoy-infra-edge-1")],
            classes: vec![("eg".to_owned(), true), ("mine".to_owned(), false)],
            with_finalizer: BTreeSet::from(["eg".to_owned(), "mine".to_owned()]),
            definitions: vec![
                (
                    (
                        InstallKind::CustomResourceDefinition,
                        None,
                        "backends.gateway.envoyproxy.io".to_owned(),
                    ),
                    true,
                ),
                (
                    (
                        InstallKind::CustomResourceDefinition,
                        None,
                        "gateways.gateway.networking.k8s.io".to_owned(),
                    ),
                    false,
                ),
            ],
            namespace_ours: true,
            generated: vec![key(InstallKind::Secret, "envoy")],
            neighbours: Vec::new(),
        }
    }

    #[test]
    fn network_policy_of_proxies_is_removed_only_with_them() {
        let policy = |name: &str| (InstallKind::NetworkPolicy, Some("gw".to_owned()), name.to_owned());
        let installed = InstalledObjects {
            ours: vec![policy("eg-agent"), policy("eg-proxies")],
            ..found()
        };
        let removed = |fleets| Removal::plan(&installed, RemovalScope { fleets, crds: false }).agent;
        assert_eq!(removed(false), [policy("eg-agent")]);
        assert!(removed(true).contains(&policy("eg-proxies")));
    }

    #[test]
    fn default_uninstall_keeps_proxies_certificates_classes_and_crds() {
        let removal = Removal::plan(&found(), RemovalScope::default());
        assert_eq!(removal.summary(), "1 Deployment");
        assert!(!removal.namespace && removal.definitions.is_empty() && removal.fleets.is_empty());
        assert_eq!(removal.released, ["eg", "mine"]);
        let kept = removal.kept.join("; ");
        for words in [
            "1 object of running proxies",
            "the certificates",
            "GatewayClass eg",
            "GatewayClass mine",
            "1 CRD",
            "namespace gw",
        ] {
            assert!(kept.contains(words), "{words} in {kept}");
        }
    }

    #[test]
    fn fleets_and_crds_flags_remove_everything_the_plugin_created() {
        let removal = Removal::plan(
            &found(),
            RemovalScope {
                fleets: true,
                crds: false,
            },
        );
        assert!(removal.namespace && removal.fleets.len() == 1 && removal.agent.len() == 2);
        assert_eq!(
            removal.definitions,
            [(InstallKind::GatewayClass, None, "eg".to_owned())]
        );
        let removal = Removal::plan(
            &found(),
            RemovalScope {
                fleets: true,
                crds: true,
            },
        );
        assert_eq!(removal.definitions.len(), 3);
        assert!(
            removal
                .kept
                .join("; ")
                .contains("1 CRD that this plugin didn't install")
        );
        for name in ["backends.gateway.envoyproxy.io", "xmeshes.gateway.networking.x-k8s.io"] {
            assert!(is_definition(name), "{name}");
        }
        assert!(!is_definition("x.example.com"));
    }

    #[test]
    fn crds_are_kept_while_another_control_plane_exists() {
        let found = InstalledObjects {
            neighbours: vec!["gateways".to_owned()],
            ..found()
        };
        let removal = Removal::plan(
            &found,
            RemovalScope {
                fleets: true,
                crds: true,
            },
        );
        assert_eq!(
            removal.definitions,
            [(InstallKind::GatewayClass, None, "eg".to_owned())]
        );
        let kept = removal.kept.join("; ");
        assert!(
            kept.contains("which the control plane in namespace gateways needs"),
            "{kept}"
        );
    }
}
