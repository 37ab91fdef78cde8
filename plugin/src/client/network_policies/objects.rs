//! The fields of the cluster's objects that decide whether a NetworkPolicy blocks a Gateway's traffic.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::names::SUPPRESS;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_findings::suppression::lists;
use serde::Deserialize;

/// A Gateway, a ListenerSet or a Route.
pub(in crate::client) type SubjectId = (ExplainKind, ObjectKey);

/// Objects by namespace. A namespace that wasn't read has no entry.
pub(super) type ByNamespace<S> = BTreeMap<String, Vec<ClusterObject<S>>>;

/// What the plugin has read of a cluster.
#[derive(Debug, Default)]
pub(super) struct NetworkObjects {
    /// The namespace of the control plane.
    pub(super) control_plane: String,
    pub(super) policies: ByNamespace<PolicySpec>,
    pub(super) routes: BTreeMap<SubjectId, ClusterObject<RouteSpec>>,
    /// The Gateways and ListenerSets.
    pub(super) parents: BTreeMap<SubjectId, ClusterObject<ParentSpec>>,
    pub(super) backends: BTreeMap<ObjectKey, ClusterObject<BackendSpec>>,
    pub(super) services: BTreeMap<ObjectKey, ClusterObject<ServiceSpec>>,
    pub(super) pods: ByNamespace<PodSpec>,
    pub(super) proxy_pods: ByNamespace<PodSpec>,
    pub(super) proxy_services: ByNamespace<ServiceSpec>,
    /// The labels of the namespaces.
    pub(super) namespaces: BTreeMap<String, BTreeMap<String, String>>,
}

impl NetworkObjects {
    /// The Gateway that `parent` is, or that it adds listeners to.
    pub(super) fn gateway_of(&self, parent: &SubjectId) -> Option<ObjectKey> {
        let (kind, key) = parent;
        if *kind == ExplainKind::Gateway {
            return Some(key.clone());
        }
        let reference = self.parents.get(parent)?.spec.parent_ref.as_ref()?;
        let (_, gateway) = parent_id(reference, &key.namespace)?;
        Some(gateway)
    }

    /// The Service and its port that `reference` leads to, directly or through a Backend.
    pub(super) fn service_of(&self, reference: &BackendReference, namespace: &str) -> Option<(ObjectKey, i32)> {
        let key = reference.key(namespace);
        match reference.kind() {
            "Service" => Some((key, reference.port?)),
            "Backend" => {
                let service = self.backends.get(&key)?.spec.kubernetes_service.as_ref()?;
                Some((service.key(&key.namespace), service.port?))
            }
            _ => None,
        }
    }
}

/// The Gateway or ListenerSet that `reference`, in an object of `namespace`, names.
pub(super) fn parent_id(reference: &ParentReference, namespace: &str) -> Option<SubjectId> {
    let kind = match reference.kind.as_deref() {
        None | Some("Gateway") => ExplainKind::Gateway,
        Some("ListenerSet") => ExplainKind::ListenerSet,
        Some(_) => return None,
    };
    let namespace = reference.namespace.as_deref().unwrap_or(namespace);
    Some((kind, ObjectKey::new(namespace, &reference.name)))
}

/// How findings name an object.
pub(super) fn reported(kind: &str, key: &ObjectKey) -> ReportedObject {
    ReportedObject {
        kind: kind.to_owned(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        generation: None,
        origin: None,
    }
}

/// An object with the spec `S`.
#[derive(Debug, Deserialize)]
pub(super) struct ClusterObject<S> {
    pub(super) metadata: ObjectMetadata,
    pub(super) spec: S,
    #[serde(default)]
    pub(super) status: PodStatus,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ObjectMetadata {
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    creation_timestamp: Option<Timestamp>,
    pub(super) deletion_timestamp: Option<Timestamp>,
    managed_fields: Vec<FieldManager>,
}

#[derive(Debug, Deserialize)]
struct FieldManager {
    time: Option<Timestamp>,
}

impl ObjectMetadata {
    pub(super) fn key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }

    /// When the object was last written, in Unix seconds.
    pub(super) fn last_write(&self) -> Option<i64> {
        let writes = self.managed_fields.iter().filter_map(|manager| manager.time.as_ref());
        writes
            .chain(&self.creation_timestamp)
            .map(Timestamp::unix_seconds)
            .max()
    }

    /// Whether its annotation acknowledges findings with `code`.
    pub(super) fn suppresses(&self, code: &str) -> bool {
        self.annotations.get(SUPPRESS).is_some_and(|codes| lists(codes, code))
    }
}

/// The status of a pod. It is empty for other kinds.
#[derive(Debug, Default, Deserialize)]
pub(super) struct PodStatus {
    #[serde(default, rename = "podIPs")]
    pub(super) pod_ips: Vec<PodAddress>,
}

#[derive(Debug, Deserialize)]
pub(super) struct PodAddress {
    pub(super) ip: IpAddr,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(in crate::client) enum Transport {
    #[default]
    Tcp,
    Udp,
    Sctp,
}

impl Transport {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(super) enum NumberOrName {
    Number(i32),
    Name(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) enum PolicyType {
    Ingress,
    Egress,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct PolicySpec {
    pub(super) pod_selector: LabelSelector,
    pub(super) policy_types: Vec<PolicyType>,
    pub(super) ingress: Vec<PolicyRule>,
    pub(super) egress: Vec<PolicyRule>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PolicyRule {
    #[serde(rename = "from", alias = "to")]
    pub(super) peers: Vec<PolicyPeer>,
    pub(super) ports: Vec<PolicyPort>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PolicyPeer {
    pub(super) pod_selector: Option<LabelSelector>,
    pub(super) namespace_selector: Option<LabelSelector>,
    pub(super) ip_block: Option<IpBlock>,
}

#[derive(Debug, Deserialize)]
pub(super) struct IpBlock {
    pub(super) cidr: String,
    #[serde(default)]
    pub(super) except: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PolicyPort {
    #[serde(default)]
    pub(super) protocol: Transport,
    pub(super) port: Option<NumberOrName>,
    pub(super) end_port: Option<i32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct PodSpec {
    pub(super) node_name: Option<String>,
    pub(super) host_network: bool,
    pub(super) containers: Vec<PodContainer>,
    pub(super) init_containers: Vec<PodContainer>,
}

#[derive(Debug, Deserialize)]
pub(super) struct PodContainer {
    #[serde(default)]
    pub(super) ports: Vec<DeclaredPort>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DeclaredPort {
    pub(super) name: Option<String>,
    pub(super) container_port: i32,
    #[serde(default)]
    pub(super) protocol: Transport,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ServiceSpec {
    pub(super) r#type: String,
    pub(super) selector: BTreeMap<String, String>,
    pub(super) ports: Vec<PortMapping>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PortMapping {
    pub(super) port: i32,
    #[serde(default)]
    pub(super) protocol: Transport,
    pub(super) target_port: Option<NumberOrName>,
}

/// The spec of a Gateway or a ListenerSet.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ParentSpec {
    pub(super) gateway_class_name: String,
    pub(super) parent_ref: Option<ParentReference>,
    pub(super) listeners: Vec<ParentListener>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ParentListener {
    pub(super) name: String,
    pub(super) port: i32,
    pub(super) protocol: String,
    pub(super) hostname: Option<String>,
    #[serde(default)]
    pub(super) allowed_routes: serde_json::Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RouteSpec {
    pub(super) parent_refs: Vec<ParentReference>,
    pub(super) hostnames: Vec<String>,
    pub(super) rules: Vec<RouteRule>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RouteRule {
    pub(super) backend_refs: Vec<BackendReference>,
}

#[derive(Debug, Deserialize)]
pub(super) struct BackendReference {
    kind: Option<String>,
    namespace: Option<String>,
    name: String,
    port: Option<i32>,
    pub(super) weight: Option<i32>,
}

impl BackendReference {
    pub(super) fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("Service")
    }

    /// The object that it names, if it is in an object of `namespace`.
    pub(super) fn key(&self, namespace: &str) -> ObjectKey {
        ObjectKey::new(self.namespace.as_deref().unwrap_or(namespace), &self.name)
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct BackendSpec {
    kubernetes_service: Option<BackendReference>,
    pub(super) endpoints: Vec<BackendEndpoint>,
}

#[derive(Debug, Deserialize)]
pub(super) struct BackendEndpoint {
    pub(super) ip: Option<HostAndPort>,
    pub(super) fqdn: Option<HostAndPort>,
}

#[derive(Debug, Deserialize)]
pub(super) struct HostAndPort {
    #[serde(rename = "address", alias = "hostname")]
    pub(super) host: String,
    pub(super) port: i32,
}
