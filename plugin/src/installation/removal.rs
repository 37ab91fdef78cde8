//! Decides what `uninstall` removes and what it keeps, from what was found in the cluster.

use std::collections::{BTreeMap, BTreeSet};

use gateway_shared::api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_shared::install::{AUTHORITY_CONFIG_MAP, InstallKind, REFUSED_CONFIG_MAP, SECRETS};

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
    pub fn of(found: &InstalledObjects, scope: RemovalScope) -> Self {
        let InstalledObjects {
            namespace,
            ours,
            fleets,
            classes,
            with_finalizer,
            definitions,
            namespace_ours,
            generated,
            neighbours,
        } = found;
        // Without its CRDs, another control plane would take down all its proxies.
        let crds = scope.crds && neighbours.is_empty();
        let mut removal = Self {
            agent: ours.clone(),
            ..Self::default()
        };
        let fleets_stay = !fleets.is_empty() && !scope.fleets;
        if fleets_stay {
            removal.kept.push(format!(
                "{} of running proxies, which keep serving their last configuration without updates (--fleets \
                 removes them)",
                object_count(fleets.len())
            ));
            removal.kept.push("the certificates, which proxies use".to_owned());
        } else {
            removal.fleets.clone_from(fleets);
            removal.agent.extend(generated.iter().cloned());
        }
        for (name, made_by_us) in classes {
            // Deleting the GatewayClass would garbage-collect its proxies.
            if *made_by_us && !fleets_stay || crds {
                removal
                    .definitions
                    .push((InstallKind::GatewayClass, None, name.clone()));
            } else {
                removal.kept.push(format!("GatewayClass {name}"));
            }
            if with_finalizer.contains(name) {
                removal.released.push(name.clone());
            }
        }
        let counted = |number: usize| format!("{number} CRD{}", if number == 1 { "" } else { "s" });
        let (by_us, by_others): (Vec<_>, Vec<_>) = definitions.iter().partition(|(_, made_by_us)| *made_by_us);
        if crds {
            removal.definitions.extend(by_us.iter().map(|(key, _)| key.clone()));
        } else if scope.crds && !by_us.is_empty() {
            removal.kept.push(format!(
                "{}, which the control plane in namespace {} needs (uninstall it first)",
                counted(by_us.len()),
                neighbours.join(" and the one in namespace ")
            ));
        } else if !by_us.is_empty() {
            removal.kept.push(format!(
                "{} and every object of their kinds (--crds removes them)",
                counted(by_us.len())
            ));
        }
        if crds && !by_others.is_empty() {
            removal
                .kept
                .push(format!("{} that this plugin didn't install", counted(by_others.len())));
        }
        removal.namespace = *namespace_ours && !fleets_stay;
        if !removal.namespace {
            removal.kept.push(format!("namespace {namespace}"));
        }
        removal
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
        let all = self.agent.iter().chain(&self.fleets).chain(&self.definitions);
        for (kind, ..) in all {
            *counts.entry(*kind).or_default() += 1;
        }
        if self.namespace {
            *counts.entry(InstallKind::Namespace).or_default() += 1;
        }
        gateway_shared::install::format_counts(counts.into_iter())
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
    let of = |kind, name: &str| (kind, Some(namespace.to_owned()), name.to_owned());
    let mut keys: Vec<Key> = SECRETS.iter().map(|name| of(InstallKind::Secret, name)).collect();
    keys.push(of(InstallKind::Secret, backup::NAME));
    keys.push(of(InstallKind::ConfigMap, AUTHORITY_CONFIG_MAP));
    keys.push(of(InstallKind::ConfigMap, REFUSED_CONFIG_MAP));
    keys.push(of(InstallKind::Lease, LEASE));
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
    fn default_uninstall_keeps_proxies_certificates_classes_and_crds() {
        let removal = Removal::of(&found(), RemovalScope::default());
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
        let removal = Removal::of(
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
        let removal = Removal::of(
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
        let removal = Removal::of(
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
