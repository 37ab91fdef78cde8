//! Which control plane an object belongs to. Two control planes may use the same labels, and each removes only its own
//! objects.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_documents::pointer::optional_string_at;
use gateway_install::configuration::ConfigFile;
use gateway_install::{CONFIG_MAP, CONTROL_PLANE_ANNOTATION, INSTANCE, InstallKind, MANAGED_BY, MANAGER, NAME};
use gateway_plugin_input::exit::Failure;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::installation::live;
use crate::installation::objects::{
    CONTROL_PLANE_SELECTOR, KINDS, Key, annotation, config_text, is_from_helm_chart, key_of, label,
};
use crate::installation::settings::PreviousInstall;

/// Everything that carries our label, of the kinds an installation has.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn managed_by_plugin(cluster: &Cluster) -> Result<Vec<(InstallKind, Value)>, Failure> {
    managed_by(cluster, MANAGER).await
}

/// The hooks and NetworkPolicies of the agent's Helm chart, which `helm uninstall` leaves behind.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn helm_hooks(cluster: &Cluster) -> Result<Vec<(InstallKind, Value)>, Failure> {
    let mut found = managed_by(cluster, "Helm").await?;
    found.retain(|(kind, value)| {
        is_from_helm_chart(value)
            && (*kind == InstallKind::NetworkPolicy || annotation(value, "helm.sh/hook").is_some())
    });
    Ok(found)
}

async fn managed_by(cluster: &Cluster, tool: &str) -> Result<Vec<(InstallKind, Value)>, Failure> {
    let selector = format!("{MANAGED_BY}={tool}");
    let mut found = Vec::new();
    for &kind in KINDS {
        // Few installations have these kinds, so the user needs no permission to list them.
        let is_optional = matches!(
            kind,
            InstallKind::PodMonitor | InstallKind::NetworkPolicy | InstallKind::HorizontalPodAutoscaler
        );
        match live::list(cluster, kind, &selector).await {
            Ok(objects) => found.extend(objects.into_iter().map(|object| (kind, object))),
            Err(failure) if is_optional && failure.is_forbidden() => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(found)
}

/// The Deployments of Envoy Gateway control planes, ours included, in every namespace.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn control_planes(cluster: &Cluster) -> Result<Vec<Value>, Failure> {
    let mut found = live::list(cluster, InstallKind::Deployment, CONTROL_PLANE_SELECTOR).await?;
    found.retain(|deployment| optional_string_at(deployment, "/metadata/name") == Some(NAME));
    Ok(found)
}

/// The instance labels of the installation in `namespace`: from its existing objects, or derived from the namespace if
/// it has none.
pub fn instances(marked: &[(InstallKind, Value)], namespace: &str) -> BTreeSet<String> {
    let mut instances = BTreeSet::new();
    for (kind, object) in marked {
        if control_plane_namespace(*kind, object) == Some(namespace)
            && let Some(instance) = instance(object)
        {
            instances.insert(instance.to_owned());
        }
    }
    if instances.is_empty() {
        instances.insert(PreviousInstall::default().instance_in(namespace));
    }
    instances
}

/// The objects among `marked`, which all carry our label, that belong to the control plane in `namespace`.
///
/// A role belongs to the installation whose bindings refer to it. A role without a binding is left over from an
/// incomplete installation, which its instance label identifies.
pub fn belonging_to(marked: &[(InstallKind, Value)], namespace: &str) -> Vec<Key> {
    let instances = instances(marked, namespace);
    let mut keys = Vec::new();
    for (kind, object) in marked {
        let belongs = match kind {
            InstallKind::Role | InstallKind::ClusterRole => {
                let users = namespaces_bound_to_role(marked, *kind, object);
                if users.is_empty() {
                    instance(object).is_some_and(|instance| instances.contains(instance))
                } else {
                    users.iter().all(|user| *user == Some(namespace))
                }
            }
            _ => control_plane_namespace(*kind, object) == Some(namespace),
        };
        if belongs {
            keys.push(key_of(*kind, object));
        }
    }
    keys
}

/// For each binding among `marked` that refers to `role`, the namespace of the control plane that it is for.
fn namespaces_bound_to_role<'m>(
    marked: &'m [(InstallKind, Value)],
    role_kind: InstallKind,
    role: &Value,
) -> Vec<Option<&'m str>> {
    marked
        .iter()
        .filter(|(_, binding)| binds_role(binding, role_kind, role))
        .map(|(kind, binding)| control_plane_namespace(*kind, binding))
        .collect()
}

/// The namespace of the control plane that an object is for, if the object itself shows it.
fn control_plane_namespace(kind: InstallKind, object: &Value) -> Option<&str> {
    let object_namespace = optional_string_at(object, "/metadata/namespace");
    match kind {
        InstallKind::MutatingWebhookConfiguration => {
            optional_string_at(object, "/webhooks/0/clientConfig/service/namespace")
        }
        InstallKind::RoleBinding | InstallKind::ClusterRoleBinding => {
            optional_string_at(object, "/subjects/0/namespace").or(object_namespace)
        }
        InstallKind::NetworkPolicy => annotation(object, CONTROL_PLANE_ANNOTATION),
        InstallKind::Role | InstallKind::ClusterRole => None,
        _ => object_namespace,
    }
}

/// Whether `binding` refers to `role`.
fn binds_role(binding: &Value, role_kind: InstallKind, role: &Value) -> bool {
    let is_same = |binding_field: &str, role_field: &str| {
        let value = binding.pointer(binding_field);
        value.is_some() && value == role.pointer(role_field)
    };
    optional_string_at(binding, "/roleRef/kind") == Some(role_kind.kind())
        && is_same("/roleRef/name", "/metadata/name")
        && (role_kind == InstallKind::ClusterRole || is_same("/metadata/namespace", "/metadata/namespace"))
}

/// The instance an object is labelled with.
pub fn instance(object: &Value) -> Option<&str> {
    label(object, INSTANCE)
}

/// A control plane in another namespace.
#[derive(Clone, Debug)]
pub struct OtherControlPlane {
    /// Its namespace.
    pub namespace: String,
    /// Its configuration; `None` if that is missing or invalid.
    pub config: Option<Arc<EnvoyGateway>>,
}

impl OtherControlPlane {
    /// Whether proxies in the namespace `place` may belong to it.
    fn may_own_proxies_in(&self, place: &str) -> bool {
        let Some(config) = &self.config else {
            return true;
        };
        if self.namespace == place {
            return true;
        }
        let watched = config.watched_namespaces();
        config.gateway_namespace_mode() && (watched.is_empty() || watched.iter().any(|name| name == place))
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
    if place == namespace {
        return true;
    }

    // The namespaces in which it puts proxies beside their Gateways. An empty list means all.
    let watched = match config {
        Some(config) if config.gateway_namespace_mode() => Some(config.watched_namespaces()),
        Some(_) | None => None,
    };
    if watched.is_some_and(|watched| watched.iter().any(|name| name == place)) {
        return true;
    }

    let may_own_any = config.is_none() || neighbours.is_empty() || watched.is_some_and(<[String]>::is_empty);
    may_own_any && !neighbours.iter().any(|neighbour| neighbour.may_own_proxies_in(place))
}

/// The control planes in other namespaces.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn neighbours(cluster: &Cluster, namespace: &str) -> Result<Vec<OtherControlPlane>, Failure> {
    let mut neighbours = Vec::new();
    for deployment in control_planes(cluster).await? {
        let Some(other_namespace) = optional_string_at(&deployment, "/metadata/namespace") else {
            continue;
        };
        if other_namespace == namespace {
            continue;
        }
        let config_map = live::get(cluster, InstallKind::ConfigMap, Some(other_namespace), CONFIG_MAP).await?;
        neighbours.push(OtherControlPlane {
            namespace: other_namespace.to_owned(),
            config: config_map.as_ref().and_then(configuration),
        });
    }
    Ok(neighbours)
}

/// The configuration in a ConfigMap; `None` if it is missing or invalid, which leaves it unknown.
pub fn configuration(config_map: &Value) -> Option<Arc<EnvoyGateway>> {
    let config = ConfigFile::read("", config_text(config_map)?).ok()?;
    Some(config.file)
}

#[cfg(test)]
mod tests {
    use gateway_install::values::{NamespaceMode, Values};
    use gateway_install::{self as install, InstallOptions};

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
