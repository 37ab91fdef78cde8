//! The cluster state that matters to an installation: gathered here, evaluated in `checks`.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
use gateway_api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_documents::pointer::{items_at, optional_string_at};
use gateway_install::{
    AUTHORITY_CONFIG_MAP, AUTHORITY_KEY, CONFIG_MAP, InstallKind, InstallObject, InstallOptions, MANAGED_BY, MANAGER,
    REFUSED_CONFIG_MAP, SECRETS, VERSION,
};
use gateway_plugin_input::exit::Failure;
use k8s_openapi::api::core::v1::Secret;
use kube::api::Api;
use serde_json::Value;

use super::differences::Differences;
use super::live;
use super::live::{Lookup, MAX_CONCURRENT_REQUESTS, none_if_forbidden};
use super::objects::{Key, annotation, config_text, first_image, is_condition_true, key, label};
use super::platform::Platform;
use crate::cluster::Cluster;
use crate::installation::facts::crd_owner::{CrdOwner, SAFE_UPGRADES};
use crate::installation::facts::permissions::{
    RequiredPermission, denied, is_allowed, permission, permissions_to_apply, required_permissions,
};

pub mod authorities;
pub mod behavior;
pub mod crd_owner;
pub mod foreign_objects;
pub mod health;
pub mod manager;
pub mod ownership;
pub mod permissions;
pub mod terminations;

/// The gathered cluster state.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// The version of the API server, such as `v1.34.1`.
    pub kubernetes_version: String,
    /// The distribution that the cluster runs.
    pub platform: Platform,
    /// The required permissions that the user lacks.
    pub denied: Vec<RequiredPermission>,
    /// Whether the user may grant permissions they don't have themselves (`escalate`).
    pub may_escalate: bool,
    /// The Gateway API's CRDs and ours, by name; `None` when they may not be listed.
    pub definitions: Option<BTreeMap<String, InstalledCrd>>,
    /// The part of the platform that manages the Gateway API CRDs, if one does.
    pub gateway_api_owner: Option<CrdOwner>,
    /// The Envoy Gateway control planes, ours included, in all namespaces; `None` when they may not be listed.
    pub control_planes: Option<Vec<ControlPlane>>,
    /// The existing GatewayClasses.
    pub classes: Vec<InstalledClass>,
    /// Whether `classes` is empty because they may not be listed.
    pub are_classes_unlisted: bool,
    /// The live versions of the objects to be applied, for those that exist.
    pub existing: BTreeMap<Key, Value>,
    /// The objects to be applied that the user may not get.
    pub forbidden: BTreeSet<Key>,
    /// Which of the control plane's Secrets are known to exist.
    pub secrets: BTreeSet<String>,
    /// Whether the CA of the agent's certificate is published for clients to verify the agent.
    pub ca_published: bool,
    /// The namespaces in which no objects can be created.
    pub unusable_namespaces: BTreeMap<String, NamespaceProblem>,
    /// The objects of an earlier installation of this control plane that are no longer needed.
    pub stale: Vec<Key>,
    /// Why those objects are unknown, if they are. `stale` is then empty.
    pub why_stale_unknown: Option<String>,
    /// Whether the Gateway API's admission policy forbids its experimental CRDs.
    pub safe_upgrades: bool,
    /// The objects that would not be served as they are now.
    pub differences: Differences,
    /// The health of the installation. Only gathered when a running installation is checked.
    pub running: Option<health::InstallationHealth>,
}

/// Why no objects can be created in a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NamespaceProblem {
    /// It doesn't exist.
    Absent,
    /// It is being deleted.
    Terminating,
}

/// A CRD in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstalledCrd {
    /// Its release, from the Gateway API's `bundle-version` annotation.
    pub bundle_version: Option<String>,
    /// The release channel, likewise.
    pub channel: Option<String>,
    /// Its `managed-by` label.
    pub managed_by: Option<String>,
    /// The owner that its metadata names.
    pub owner: Option<CrdOwner>,
    /// Our version, if it is ours.
    pub version: Option<String>,
    /// The versions objects are stored in.
    pub stored_versions: Vec<String>,
}

/// The Deployment of an Envoy Gateway control plane, ours or another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControlPlane {
    /// Its namespace.
    pub namespace: String,
    /// Its `managed-by` label: us, Helm or another tool.
    pub managed_by: Option<String>,
    /// Its version label.
    pub version: Option<String>,
    /// Its image.
    pub image: String,
    /// Its pod selector.
    pub selector: BTreeMap<String, String>,
    /// The controller name in its configuration; `None` if that can't be read.
    pub controller_name: Option<String>,
}

/// A GatewayClass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstalledClass {
    /// Its name.
    pub name: String,
    /// Its controller name.
    pub controller_name: String,
    /// Whether its `Accepted` condition is true.
    pub accepted: bool,
}

impl ClusterState {
    /// Gathers everything except `differences` and `running`.
    ///
    /// # Errors
    /// When the API server can't be queried. A forbidden read isn't an error, but is recorded.
    pub async fn gather(
        cluster: &Cluster,
        options: &InstallOptions,
        objects: &[InstallObject],
        take_over: bool,
        platform: Platform,
    ) -> Result<Self, Failure> {
        let kubernetes_version = cluster
            .request("get the version", cluster.client.apiserver_version())
            .await?
            .git_version;
        let (stale, why_stale_unknown) = match ownership::managed_by_plugin(cluster).await {
            Ok(marked) => (unneeded(&marked, &options.namespace, objects), None),
            // A role's owner can't be determined without the bindings, so one forbidden list leaves all unknown.
            Err(failure) if failure.is_forbidden() => (Vec::new(), Some(failure.short_reason())),
            Err(failure) => return Err(failure),
        };

        let mut required = required_permissions(objects, take_over);
        for (kind, namespace, _) in &stale {
            required.insert(permission("delete", *kind, namespace.as_deref()));
        }
        let denied = denied(cluster, &required).await?;
        let classes = none_if_forbidden(classes(cluster).await)?;
        let escalate = RequiredPermission {
            verb: "escalate",
            group: InstallKind::ClusterRole.group(),
            resource: "clusterroles",
            namespace: None,
        };

        let definitions = definitions(cluster).await?;
        let mut facts = Self {
            kubernetes_version,
            platform,
            denied,
            may_escalate: is_allowed(cluster, &escalate).await?,
            gateway_api_owner: gateway_api_owner(cluster, definitions.as_ref()).await?,
            definitions,
            control_planes: control_planes(cluster).await?,
            are_classes_unlisted: classes.is_none(),
            classes: classes.unwrap_or_default(),
            existing: BTreeMap::new(),
            forbidden: BTreeSet::new(),
            secrets: secrets(cluster, &options.namespace).await?,
            ca_published: is_ca_published(cluster, &options.namespace).await?,
            unusable_namespaces: unusable_namespaces(cluster, objects).await?,
            stale,
            why_stale_unknown,
            safe_upgrades: safe_upgrades(cluster).await?,
            differences: Differences::default(),
            running: None,
        };
        facts.read_objects(cluster, objects).await?;
        Ok(facts)
    }

    /// Adds each of `objects` to `existing` or to `forbidden`, unless it is absent.
    async fn read_objects(&mut self, cluster: &Cluster, objects: &[InstallObject]) -> Result<(), Failure> {
        for batch in objects.chunks(MAX_CONCURRENT_REQUESTS) {
            let requests = batch
                .iter()
                .map(|object| live::lookup(cluster, object.kind, object.namespace.as_deref(), &object.name));
            let lookups = futures::future::join_all(requests).await;
            for (object, lookup) in batch.iter().zip(lookups) {
                match lookup? {
                    Lookup::Found(manifest) => {
                        self.existing.insert(key(object), manifest);
                    }
                    Lookup::Forbidden => {
                        self.forbidden.insert(key(object));
                    }
                    Lookup::Absent => {}
                }
            }
        }
        Ok(())
    }

    /// The live version of an object that is to be applied.
    pub(super) fn lookup(&self, key: &Key) -> Lookup<&Value> {
        match self.existing.get(key) {
            Some(manifest) => Lookup::Found(manifest),
            None if self.forbidden.contains(key) => Lookup::Forbidden,
            None => Lookup::Absent,
        }
    }

    /// Like [`Self::lookup`], for an object in `namespace`.
    pub(super) fn lookup_in(&self, namespace: &str, kind: InstallKind, name: &str) -> Lookup<&Value> {
        self.lookup(&(kind, Some(namespace.to_owned()), name.to_owned()))
    }

    /// Gathers the facts for more objects that are to be applied.
    ///
    /// # Errors
    /// When the API server can't be queried.
    pub async fn gather_more(&mut self, cluster: &Cluster, objects: &[InstallObject]) -> Result<(), Failure> {
        self.read_objects(cluster, objects).await?;
        let mut more = denied(cluster, &permissions_to_apply(objects)).await?;
        more.retain(|permission| !self.denied.contains(permission));
        self.denied.extend(more);
        Ok(())
    }

    /// Whether any Gateway API CRD is installed.
    pub fn has_gateway_api(&self) -> bool {
        let mut names = self.definitions.iter().flatten().map(|(name, _)| name);
        names.any(|name| name.strip_suffix(GATEWAY_API).is_some_and(|rest| rest.ends_with('.')))
    }

    /// The live version of an object in `namespace` that is to be applied.
    pub(super) fn existing_in(&self, namespace: &str, kind: InstallKind, name: &str) -> Option<&Value> {
        self.existing.get(&(kind, Some(namespace.to_owned()), name.to_owned()))
    }
}

/// The Gateway API's CRDs and ours, by name; `None` when they may not be listed.
///
/// # Errors
/// When the API server can't be queried.
pub async fn definitions(cluster: &Cluster) -> Result<Option<BTreeMap<String, InstalledCrd>>, Failure> {
    let Some(crds) = none_if_forbidden(live::list(cluster, InstallKind::CustomResourceDefinition, "").await)? else {
        return Ok(None);
    };

    let mut by_name = BTreeMap::new();
    for crd in &crds {
        if let Some(GATEWAY_API | ENVOY_GATEWAY) = optional_string_at(crd, "/spec/group")
            && let Some(name) = optional_string_at(crd, "/metadata/name")
        {
            by_name.insert(name.to_owned(), InstalledCrd::from_manifest(crd));
        }
    }
    Ok(Some(by_name))
}

/// The part of the platform that manages the Gateway API CRDs among `definitions`, if one does.
///
/// # Errors
/// When the API server can't be queried.
pub async fn gateway_api_owner(
    cluster: &Cluster,
    definitions: Option<&BTreeMap<String, InstalledCrd>>,
) -> Result<Option<CrdOwner>, Failure> {
    // Every release has this CRD, and it is small.
    let name = format!("gatewayclasses.{GATEWAY_API}");
    match definitions.and_then(|definitions| definitions.get(&name)) {
        None => Ok(None),
        Some(crd) if crd.owner.is_some() => Ok(crd.owner),
        Some(_) => CrdOwner::from_admission(cluster, &name).await,
    }
}

impl InstalledCrd {
    /// Reads a CRD.
    pub fn from_manifest(crd: &Value) -> Self {
        let stored_versions = items_at(crd, "/status/storedVersions").iter().filter_map(Value::as_str);
        Self {
            bundle_version: annotation(crd, "gateway.networking.k8s.io/bundle-version").map(str::to_owned),
            channel: annotation(crd, "gateway.networking.k8s.io/channel").map(str::to_owned),
            managed_by: label(crd, MANAGED_BY).map(str::to_owned),
            owner: CrdOwner::from_metadata(crd),
            version: label(crd, VERSION).map(str::to_owned),
            stored_versions: stored_versions.map(str::to_owned).collect(),
        }
    }
}

async fn control_planes(cluster: &Cluster) -> Result<Option<Vec<ControlPlane>>, Failure> {
    let Some(deployments) = none_if_forbidden(ownership::control_planes(cluster).await)? else {
        return Ok(None);
    };

    let mut planes = Vec::new();
    for deployment in &deployments {
        let mut plane = ControlPlane::from_deployment(deployment);
        let answer = live::lookup(cluster, InstallKind::ConfigMap, Some(&plane.namespace), CONFIG_MAP).await?;
        // Otherwise the controller name stays unknown, which the preflight checks treat as a conflict.
        if let Lookup::Found(config_map) = answer {
            plane.controller_name = controller_name(&config_map);
        }
        planes.push(plane);
    }
    Ok(Some(planes))
}

impl ControlPlane {
    /// The control plane whose Deployment this is.
    pub fn from_deployment(deployment: &Value) -> Self {
        let mut selector = BTreeMap::new();
        if let Some(Value::Object(labels)) = deployment.pointer("/spec/selector/matchLabels") {
            for (name, value) in labels {
                if let Some(value) = value.as_str() {
                    selector.insert(name.clone(), value.to_owned());
                }
            }
        }
        Self {
            namespace: optional_string_at(deployment, "/metadata/namespace")
                .unwrap_or_default()
                .to_owned(),
            managed_by: label(deployment, MANAGED_BY).map(str::to_owned),
            version: label(deployment, VERSION).map(str::to_owned),
            image: first_image(deployment).unwrap_or_default().to_owned(),
            selector,
            controller_name: None,
        }
    }

    /// Whether we installed it.
    pub fn is_ours(&self) -> bool {
        self.managed_by.as_deref() == Some(MANAGER)
    }
}

/// The controller name in a control plane's ConfigMap; `None` if that has no valid YAML.
fn controller_name(config_map: &Value) -> Option<String> {
    let file: serde_yaml::Value = gateway_documents::yaml::embedded(config_text(config_map)?).ok()?;
    let configured = file
        .get("gateway")
        .and_then(|gateway| gateway.get("controllerName")?.as_str());
    Some(configured.unwrap_or(CONTROLLER_NAME).to_owned())
}

async fn classes(cluster: &Cluster) -> Result<Vec<InstalledClass>, Failure> {
    let found = live::list(cluster, InstallKind::GatewayClass, "").await?;
    Ok(found.iter().map(InstalledClass::from_manifest).collect())
}

impl InstalledClass {
    /// Reads a GatewayClass.
    pub fn from_manifest(class: &Value) -> Self {
        Self {
            name: optional_string_at(class, "/metadata/name")
                .unwrap_or_default()
                .to_owned(),
            controller_name: optional_string_at(class, "/spec/controllerName")
                .unwrap_or_default()
                .to_owned(),
            accepted: is_condition_true(class, "Accepted"),
        }
    }
}

/// The control plane's Secrets that exist. If the user may not get them, the permissions check fails.
async fn secrets(cluster: &Cluster, namespace: &str) -> Result<BTreeSet<String>, Failure> {
    let api: Api<Secret> = Api::namespaced(cluster.client.clone(), namespace);
    let mut found = BTreeSet::new();
    for name in SECRETS {
        let answer = cluster
            .request(&format!("get Secret {name}"), api.get_metadata_opt(name))
            .await;
        if let Lookup::Found(_) = Lookup::from_result(answer)? {
            found.insert(name.to_owned());
        }
    }
    Ok(found)
}

/// Whether the CA is known to be published. If the user may not get ConfigMaps, the permissions check fails.
async fn is_ca_published(cluster: &Cluster, namespace: &str) -> Result<bool, Failure> {
    let answer = live::lookup(cluster, InstallKind::ConfigMap, Some(namespace), AUTHORITY_CONFIG_MAP).await?;
    let Lookup::Found(config_map) = answer else {
        return Ok(false);
    };
    let certificate = config_map
        .get("data")
        .and_then(|data| data.get(AUTHORITY_KEY)?.as_str());
    Ok(certificate.is_some_and(|certificate| !certificate.is_empty()))
}

/// The namespaces of `objects` that are known to be missing or terminating.
async fn unusable_namespaces(
    cluster: &Cluster,
    objects: &[InstallObject],
) -> Result<BTreeMap<String, NamespaceProblem>, Failure> {
    let names: BTreeSet<&String> = objects.iter().filter_map(|object| object.namespace.as_ref()).collect();
    let mut unusable = BTreeMap::new();
    for name in names {
        let problem = match live::lookup(cluster, InstallKind::Namespace, None, name).await? {
            Lookup::Absent => NamespaceProblem::Absent,
            Lookup::Found(namespace) if optional_string_at(&namespace, "/status/phase") == Some("Terminating") => {
                NamespaceProblem::Terminating
            }
            // If a hidden one is unusable, the API server says so when the first object is created in it.
            Lookup::Found(_) | Lookup::Forbidden => continue,
        };
        unusable.insert(name.clone(), problem);
    }
    Ok(unusable)
}

/// The objects among `marked` that belong to the control plane in `namespace`, and aren't among `objects`.
fn unneeded(marked: &[(InstallKind, Value)], namespace: &str, objects: &[InstallObject]) -> Vec<Key> {
    let mut wanted: BTreeSet<Key> = objects.iter().map(key).collect();
    // The agent creates it with our label, and the next agent needs it.
    wanted.insert((
        InstallKind::ConfigMap,
        Some(namespace.to_owned()),
        REFUSED_CONFIG_MAP.to_owned(),
    ));

    let mut installed = ownership::belonging_to(marked, namespace);
    installed.retain(|key| !wanted.contains(key));
    installed
}

/// Whether the Gateway API's admission policy is known to be in force. If it is hidden from the user, its own rejection names it.
async fn safe_upgrades(cluster: &Cluster) -> Result<bool, Failure> {
    let kind = InstallKind::ValidatingAdmissionPolicyBinding;
    let answer = live::lookup(cluster, kind, None, SAFE_UPGRADES).await?;
    Ok(matches!(answer, Lookup::Found(_)))
}

#[cfg(test)]
pub(super) mod tests {
    use gateway_install as install;
    use gateway_install::configuration::ConfigFile;
    use gateway_install::values::{NamespaceMode, Values};

    use super::*;
    use crate::installation::objects::KINDS;

    pub(super) fn options(mode: NamespaceMode, watched: &[&str]) -> InstallOptions {
        let values = Values {
            namespace_mode: Some(mode),
            watch_namespaces: Some(watched.iter().map(|name| (*name).to_owned()).collect()),
            replicas: Some(2),
            ..Values::default()
        };
        InstallOptions {
            namespace: "gw".to_owned(),
            instance: "gw".to_owned(),
            version: "v1.0.0".to_owned(),
            config: ConfigFile::default().with_own_keys(&values),
            values,
            autoscaled: false,
        }
    }

    #[test]
    fn quarantine_config_map_is_never_stale() {
        let map = |name| {
            (
                InstallKind::ConfigMap,
                serde_json::json!({"metadata": {"name": name, "namespace": "gw"}}),
            )
        };
        let stale = unneeded(&[map(REFUSED_CONFIG_MAP), map("other")], "gw", &[]);
        assert_eq!(
            stale,
            [(InstallKind::ConfigMap, Some("gw".to_owned()), "other".to_owned())]
        );
    }

    #[test]
    fn rbac_objects_become_stale_when_mode_or_watched_namespaces_change() {
        let marked = |options: &InstallOptions| {
            let objects = install::render(options);
            let of = |kind: &InstallKind| objects.iter().filter(|object| object.kind == *kind).collect::<Vec<_>>();
            let listed = KINDS
                .iter()
                .flat_map(of)
                .map(|object| (object.kind, object.content.clone()));
            listed.collect::<Vec<_>>()
        };
        let stale = |before: &InstallOptions, after: &InstallOptions| {
            let stale = unneeded(&marked(before), "gw", &install::render(after));
            stale
                .into_iter()
                .map(|(kind, at, name)| (kind, at.unwrap_or_default(), name))
                .collect::<Vec<_>>()
        };
        let named = |kind, at: &str, name: &str| (kind, at.to_owned(), format!("gw-gateway-helm-{name}"));
        let beside = options(NamespaceMode::GatewayNamespace, &[]);
        assert_eq!(stale(&beside, &beside), []);
        assert_eq!(
            stale(&beside, &options(NamespaceMode::ControllerNamespace, &[])),
            [
                named(InstallKind::ClusterRoleBinding, "", "cluster-infra-manager"),
                named(InstallKind::ClusterRole, "", "cluster-infra-manager"),
            ]
        );
        let watching = |place| options(NamespaceMode::ControllerNamespace, &[place]);
        assert_eq!(
            stale(&watching("shop"), &watching("infra")),
            [
                named(InstallKind::RoleBinding, "shop", "envoy-gateway-rolebinding"),
                named(InstallKind::Role, "shop", "envoy-gateway-role"),
            ]
        );
        let marked = marked(&beside);
        assert_eq!(unneeded(&marked, "other", &[]), []);
    }
}
