//! Which control plane an object belongs to. Two control planes may use the same labels, and each removes only its own
//! objects.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_shared::api::envoy_gateway::EnvoyGateway;
use gateway_shared::install::configuration::ConfigFile;
use gateway_shared::install::{CONFIG_MAP, INSTANCE, InstallKind, MANAGED_BY, MANAGER, NAME};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::exit::Failure;
use crate::installation::live;
use crate::installation::objects::{CONTROL_PLANE_SELECTOR, KINDS, Key, is_from_helm_chart, key_of};
use crate::installation::settings::PreviousInstall;

/// Everything that carries our label, of the kinds an installation has.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn managed_by_plugin(cluster: &Cluster) -> Result<Vec<(InstallKind, Value)>, Failure> {
    managed_by(cluster, MANAGER).await
}

/// The hooks of the agent's Helm chart, which `helm uninstall` leaves behind.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn helm_hooks(cluster: &Cluster) -> Result<Vec<(InstallKind, Value)>, Failure> {
    let mut found = managed_by(cluster, "Helm").await?;
    found.retain(|(_, value)| {
        is_from_helm_chart(value) && value.pointer("/metadata/annotations/helm.sh~1hook").is_some()
    });
    Ok(found)
}

async fn managed_by(cluster: &Cluster, tool: &str) -> Result<Vec<(InstallKind, Value)>, Failure> {
    let mut found = Vec::new();
    for kind in KINDS {
        let mut all = live::list(cluster, *kind, &format!("{MANAGED_BY}={tool}")).await;
        // Few installations have these kinds, so the user needs no permission to list them.
        if [InstallKind::PodMonitor, InstallKind::HorizontalPodAutoscaler].contains(kind) {
            all = live::none_if_forbidden(all).map(Option::unwrap_or_default);
        }
        found.extend(all?.into_iter().map(|value| (*kind, value)));
    }
    Ok(found)
}

/// The Deployments of Envoy Gateway control planes, ours included, in every namespace.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn control_planes(cluster: &Cluster) -> Result<Vec<Value>, Failure> {
    let mut found = live::list(cluster, InstallKind::Deployment, CONTROL_PLANE_SELECTOR).await?;
    found.retain(|deployment| key_of(InstallKind::Deployment, deployment).2 == NAME);
    Ok(found)
}

/// The instance labels of the installation in `namespace`: from its existing objects, or derived from the namespace if
/// it has none.
pub fn instances(marked: &[(InstallKind, Value)], namespace: &str) -> BTreeSet<String> {
    let its = marked
        .iter()
        .filter(|(kind, value)| control_plane_namespace(*kind, value) == Some(namespace));
    let found: BTreeSet<String> = its
        .filter_map(|(_, value)| instance(value).map(str::to_owned))
        .collect();
    if found.is_empty() {
        BTreeSet::from([PreviousInstall::default().instance_in(namespace)])
    } else {
        found
    }
}

/// The objects among `marked`, which all carry our label, that belong to the control plane in `namespace`.
///
/// A role belongs to the installation whose bindings refer to it. A role without a binding is left over from an
/// incomplete installation, which its instance label identifies.
pub fn belonging_to(marked: &[(InstallKind, Value)], namespace: &str) -> Vec<Key> {
    let instances = instances(marked, namespace);
    let is_its = |(kind, value): &&(InstallKind, Value)| match kind {
        InstallKind::Role | InstallKind::ClusterRole => {
            let mut holders = marked
                .iter()
                .filter(|(_, binding)| binds_role(binding, *kind, value))
                .peekable();
            if holders.peek().is_none() {
                return instance(value).is_some_and(|instance| instances.contains(instance));
            }
            holders.all(|(kind, binding)| control_plane_namespace(*kind, binding) == Some(namespace))
        }
        _ => control_plane_namespace(*kind, value) == Some(namespace),
    };
    marked
        .iter()
        .filter(is_its)
        .map(|(kind, value)| key_of(*kind, value))
        .collect()
}

/// The namespace of the control plane that an object is for, if the object itself shows it.
fn control_plane_namespace(kind: InstallKind, value: &Value) -> Option<&str> {
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
    match kind {
        InstallKind::MutatingWebhookConfiguration => text("/webhooks/0/clientConfig/service/namespace"),
        InstallKind::RoleBinding | InstallKind::ClusterRoleBinding => {
            text("/subjects/0/namespace").or_else(|| text("/metadata/namespace"))
        }
        InstallKind::Role | InstallKind::ClusterRole => None,
        _ => text("/metadata/namespace"),
    }
}

/// Whether `binding` refers to the role `value`.
fn binds_role(binding: &Value, kind: InstallKind, value: &Value) -> bool {
    let same = |mine: &str, its: &str| {
        let name = binding.pointer(mine);
        name.is_some() && name == value.pointer(its)
    };
    binding.pointer("/roleRef/kind").and_then(Value::as_str) == Some(kind.kind())
        && same("/roleRef/name", "/metadata/name")
        && (kind == InstallKind::ClusterRole || same("/metadata/namespace", "/metadata/namespace"))
}

/// The instance an object is labelled with.
pub fn instance(value: &Value) -> Option<&str> {
    value.pointer("/metadata/labels")?.get(INSTANCE)?.as_str()
}

/// A control plane in another namespace.
#[derive(Clone, Debug)]
pub struct OtherControlPlane {
    /// Its namespace.
    pub namespace: String,
    /// Its configuration, if there is one.
    pub config: Option<Arc<EnvoyGateway>>,
}

impl OtherControlPlane {
    /// Whether proxies in the namespace `place` may belong to it.
    fn may_own_proxies_in(&self, place: &str) -> bool {
        let beside_gateways = |config: &Arc<EnvoyGateway>| {
            let watched = config.watched_namespaces();
            config.gateway_namespace_mode() && (watched.is_empty() || watched.iter().any(|name| name == place))
        };
        self.namespace == place || self.config.as_ref().is_none_or(beside_gateways)
    }

    /// Whether GatewayClasses with this controller name may belong to it.
    pub fn may_use_controller_name(&self, controller_name: &str) -> bool {
        self.config
            .as_ref()
            .is_none_or(|config| config.controller_name() == controller_name)
    }
}

/// Whether proxies in `place` belong to the control plane in `namespace`. Without its configuration it is unknown where
/// it put them, so it owns those that can't belong to any other.
pub fn owns_proxies_in(
    namespace: &str,
    config: Option<&EnvoyGateway>,
    neighbours: &[OtherControlPlane],
    place: &str,
) -> bool {
    let beside_gateways = config.filter(|config| config.gateway_namespace_mode());
    let watched = beside_gateways.map(EnvoyGateway::watched_namespaces);
    let anywhere = config.is_none() || neighbours.is_empty() || watched.is_some_and(<[String]>::is_empty);
    place == namespace
        || watched.is_some_and(|watched| watched.iter().any(|name| name == place))
        || anywhere && !neighbours.iter().any(|neighbour| neighbour.may_own_proxies_in(place))
}

/// The control planes in other namespaces.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn neighbours(cluster: &Cluster, namespace: &str) -> Result<Vec<OtherControlPlane>, Failure> {
    let mut neighbours = Vec::new();
    for deployment in control_planes(cluster).await? {
        let (_, place, _) = key_of(InstallKind::Deployment, &deployment);
        let Some(place) = place.filter(|place| place != namespace) else {
            continue;
        };
        let config = live::get(cluster, InstallKind::ConfigMap, Some(&place), CONFIG_MAP).await?;
        neighbours.push(OtherControlPlane {
            namespace: place,
            config: config.as_ref().and_then(configuration),
        });
    }
    Ok(neighbours)
}

/// The configuration in a ConfigMap, if it is valid.
pub fn configuration(config_map: &Value) -> Option<Arc<EnvoyGateway>> {
    let text = PreviousInstall::of(None, Some(config_map)).config?;
    ConfigFile::read("", &text).ok().map(|config| config.file)
}

#[cfg(test)]
mod tests {
    use gateway_shared::install::values::{NamespaceMode, Values};
    use gateway_shared::install::{self, InstallOptions};

    use super::*;

    /// What an installation of `instance` in `namespace` leaves in a cluster, of the kinds that are removed.
    fn installed(namespace: &str, instance: &str) -> Vec<(InstallKind, Value)> {
        let values = Values {
            watch_namespaces: Some(vec!["shop".to_owned()]),
            ..Values::default()
        };
        let options = InstallOptions {
            namespace: namespace.to_owned(),
            instance: instance.to_owned(),
            version: "v1.0.0".to_owned(),
            config: ConfigFile::default().with_own_keys(&values),
            values,
            autoscaled: false,
        };
        let objects = install::render(&options)
            .into_iter()
            .filter(|object| KINDS.contains(&object.kind));
        objects.map(|object| (object.kind, object.content)).collect()
    }

    fn keys(marked: &[(InstallKind, Value)]) -> Vec<Key> {
        marked.iter().map(|(kind, value)| key_of(*kind, value)).collect()
    }

    #[test]
    fn objects_belong_to_installation_by_namespace_and_role_bindings() {
        let here = installed("gateways", "eg");
        assert_eq!(belonging_to(&here, "gateways"), keys(&here));
        assert_eq!(
            belonging_to(&here, "envoy-gateway-system"),
            [],
            "of another control plane, though its label is the same"
        );
        let both: Vec<_> = here.iter().cloned().chain(installed("other", "other")).collect();
        assert_eq!(belonging_to(&both, "gateways"), keys(&here));
    }

    #[test]
    fn unbound_roles_belong_to_installation_by_instance_label() {
        let mut left = installed("gw", "foo");
        left.retain(|(kind, _)| {
            [InstallKind::ClusterRole, InstallKind::Role, InstallKind::ServiceAccount].contains(kind)
        });
        assert_eq!(belonging_to(&left, "gw"), keys(&left));
        let stranger = installed("other", "other")
            .into_iter()
            .find(|(kind, _)| *kind == InstallKind::ClusterRole);
        let stranger = [stranger.unwrap()];
        assert_eq!(belonging_to(&stranger, "gw"), []);
        assert_eq!(belonging_to(&stranger, "other"), keys(&stranger));
    }

    fn neighbour(namespace: &str, mode: NamespaceMode, watched: &[&str]) -> OtherControlPlane {
        let watch_namespaces = Some(watched.iter().map(|name| (*name).to_owned()).collect());
        let values = Values {
            namespace_mode: Some(mode),
            watch_namespaces,
            ..Values::default()
        };
        OtherControlPlane {
            namespace: namespace.to_owned(),
            config: Some(ConfigFile::default().with_own_keys(&values).file),
        }
    }

    #[test]
    fn proxies_belong_to_installation_unless_another_may_own_them() {
        let together = neighbour("gateways", NamespaceMode::ControllerNamespace, &[]);
        let beside = neighbour("gateways", NamespaceMode::GatewayNamespace, &["infra"]);
        let unknown = OtherControlPlane {
            namespace: "gateways".to_owned(),
            config: None,
        };
        let one = std::slice::from_ref;
        let whole = |neighbours: &[OtherControlPlane], place| owns_proxies_in("gw", None, neighbours, place);
        assert!(
            whole(&[], "shop"),
            "with its configuration gone, its proxies are looked for everywhere"
        );
        assert!(whole(one(&together), "shop") && !whole(one(&together), "gateways"));
        assert!(whole(one(&beside), "shop") && !whole(one(&beside), "infra"));
        assert!(!whole(one(&unknown), "shop") && whole(one(&unknown), "gw"));
        let known = |config: &OtherControlPlane, place| {
            owns_proxies_in(
                "gw",
                config.config.as_deref(),
                &[neighbour("x", NamespaceMode::GatewayNamespace, &[])],
                place,
            )
        };
        assert!(known(&beside, "infra") && !known(&beside, "shop") && !known(&together, "shop"));
        assert_eq!(
            configuration(&serde_json::json!({ "data": { "envoy-gateway.yaml": "kind: [" } })),
            None
        );
        assert!(together.may_use_controller_name("gateway.envoyproxy.io/gatewayclass-controller"));
        assert!(!together.may_use_controller_name("example.com/other"));
    }
}
