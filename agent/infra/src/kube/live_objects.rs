//! The cache of fleets' live objects, reduced to the fields that are diffed or reported in status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::names::{
    FLEET_COMPONENT, FLEET_MANAGED_BY, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, label_value,
};
use gateway_api::status::live::{LiveAddress, LiveWorkload};
use gateway_documents::pointer::items_at;
use gateway_infra::object::InfraKind;
use gateway_infra::rollout::UnfinishedWorkload;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::DynamicObject;
use serde_json::{Map, Value, json};

use super::kinds::InfraObjectId;

/// The field manager for fleet objects. It is the same as Envoy Gateway's, so either can take over the other's objects.
pub(super) const FIELD_MANAGER: &str = gateway_infra::object::FIELD_MANAGER;

/// One live object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LiveObject {
    /// Its uid.
    pub(super) uid: Box<str>,
    /// Its `resourceVersion`; newer ones are greater.
    pub(super) version: u64,
    /// The IR key of the fleet its labels name.
    pub(super) fleet: Option<Arc<str>>,
    /// Whether it is being deleted.
    pub(super) deleting: bool,
    /// The fields to diff against the rendered object, as JSON text, which takes a tenth of the memory of a parsed
    /// value.
    document: Box<str>,
    /// The data that status needs from it.
    pub(super) facts: StatusFields,
    /// The generation and the progress of a workload that lacks available pods of its current template.
    pub(super) unfinished: Option<(i64, Arc<UnfinishedWorkload>)>,
}

/// The data that status needs from an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StatusFields {
    /// Nothing.
    Nothing,
    /// A Service's addresses.
    Service(ServiceFacts),
    /// A workload's pod counts.
    Workload(LiveWorkload),
}

/// A Service's addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ServiceFacts {
    /// Its type.
    pub(super) r#type: Box<str>,
    /// Its `spec.clusterIPs`.
    pub(super) cluster_ips: Vec<String>,
    /// Its `spec.externalIPs`.
    pub(super) external_ips: Vec<String>,
    /// Its `spec.ipFamilies`.
    pub(super) families: Vec<String>,
    /// Whether only nodes with a ready pod take its traffic.
    pub(super) local: bool,
    /// Its load balancer addresses, IPs before hostnames.
    pub(super) ingress: Vec<LiveAddress>,
}

/// The IR key of the fleet these labels name. The owning-Gateway labels take precedence, because the Gateway's author
/// could have added the owning-GatewayClass label.
pub(super) fn fleet_of(
    label: impl Fn(&str) -> Option<String>,
    annotation: impl Fn(&str) -> Option<String>,
) -> Option<Arc<str>> {
    // A name that is too long for its label is in an annotation with the same key.
    let full_name = |key: &str| {
        let value = label(key)?;
        match annotation(key) {
            Some(name) if label_value(&name) == value => Some(name),
            _ => Some(value),
        }
    };
    match (label(OWNING_GATEWAY_NAMESPACE), full_name(OWNING_GATEWAY_NAME)) {
        (Some(namespace), Some(name)) => Some(format!("{namespace}/{name}").into()),
        _ => full_name(OWNING_GATEWAY_CLASS).map(Into::into),
    }
}

/// The IR key of the fleet that the labels of a rendered object name.
pub(super) fn fleet_of_content(content: &Value) -> Option<Arc<str>> {
    let entry = |map: &str, name: &str| content.pointer(map)?.get(name)?.as_str().map(ToOwned::to_owned);
    fleet_of(
        |name| entry("/metadata/labels", name),
        |name| entry("/metadata/annotations", name),
    )
}

impl LiveObject {
    /// Reduces an object from the API server to the fields we need. `None` when it has no name.
    pub(super) fn read(kind: InfraKind, object: DynamicObject) -> Option<(InfraObjectId, Self)> {
        let DynamicObject {
            types: _,
            metadata,
            data,
        } = object;
        let id = InfraObjectId {
            kind,
            namespace: metadata.namespace.unwrap_or_default().into(),
            name: metadata.name.filter(|name| !name.is_empty())?.into(),
        };
        let labels = metadata.labels.unwrap_or_default();
        let mut annotations = metadata.annotations.unwrap_or_default();
        annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
        let compared_metadata = json!({
            "labels": labels,
            "annotations": annotations,
            "ownerReferences": metadata.owner_references.unwrap_or_default(),
        });

        let generation = metadata.generation.unwrap_or_default();
        let unfinished = UnfinishedWorkload::read(kind, &id.name, generation, &data);
        // Versions that aren't numbers all count as 0, so the last one to arrive is kept.
        let version = metadata.resource_version.and_then(|version| version.parse().ok());
        let existing = Self {
            uid: metadata.uid.unwrap_or_default().into(),
            version: version.unwrap_or_default(),
            fleet: fleet_of(|name| labels.get(name).cloned(), |name| annotations.get(name).cloned()),
            deleting: metadata.deletion_timestamp.is_some(),
            facts: status_fields(kind, &data),
            document: compared_document(data, compared_metadata),
            unfinished: unfinished.map(|progress| (generation, Arc::new(progress))),
        };
        Some((id, existing))
    }

    /// The fields to diff against the rendered object.
    pub(super) fn document(&self) -> Value {
        // The text was written from a JSON value, so it parses.
        serde_json::from_str(&self.document).unwrap_or_default()
    }
}

/// An object's `data` without its status and with this `metadata`, as JSON text.
fn compared_document(data: Value, metadata: Value) -> Box<str> {
    let mut document = match data {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    document.shift_remove("status");
    document.insert("metadata".to_owned(), metadata);
    Value::Object(document).to_string().into()
}

/// Whether we created an object that the watch doesn't show: our labels were removed, or the watch hasn't caught up
/// yet. False for objects of other fleets and other controllers.
pub(super) fn is_owned_by_fleet(object: &DynamicObject, fleet: &str) -> bool {
    let metadata = &object.metadata;
    let label = |name: &str| metadata.labels.as_ref()?.get(name).cloned();
    let annotation = |name: &str| metadata.annotations.as_ref()?.get(name).cloned();
    let applied_by_us = metadata.managed_fields.iter().flatten().any(is_our_apply);

    let Some(owner) = fleet_of(label, annotation) else {
        return applied_by_us;
    };
    let is_managed_by_us = label(FLEET_MANAGED_BY.0).as_deref() == Some(FLEET_MANAGED_BY.1);
    *owner == *fleet && (is_managed_by_us || applied_by_us)
}

/// Whether our last apply of `object` set the field at `pointer`, a path in `managedFields` such as `/f:spec/f:type`.
pub(super) fn owns_field(object: &DynamicObject, pointer: &str) -> bool {
    let mut entries = object.metadata.managed_fields.iter().flatten();
    entries.any(|entry| {
        let fields = entry.fields_v1.as_ref();
        is_our_apply(entry) && fields.is_some_and(|fields| fields.0.pointer(pointer).is_some())
    })
}

/// Whether an entry of `managedFields` records a server-side apply by our field manager.
fn is_our_apply(entry: &ManagedFieldsEntry) -> bool {
    entry.manager.as_deref() == Some(FIELD_MANAGER) && entry.operation.as_deref() == Some("Apply")
}

/// Whether an object's labels say that Envoy Gateway manages it, and assign it to no fleet or other component.
pub(super) fn is_adoptable(object: &DynamicObject) -> bool {
    let label = |name: &str| object.metadata.labels.as_ref()?.get(name).cloned();
    label(FLEET_MANAGED_BY.0).as_deref() == Some(FLEET_MANAGED_BY.1)
        && label(FLEET_COMPONENT.0).is_none_or(|component| component == FLEET_COMPONENT.1)
        && fleet_of(label, |_| None).is_none()
}

fn status_fields(kind: InfraKind, data: &Value) -> StatusFields {
    let number = |pointer: &str| {
        let number = data.pointer(pointer).and_then(Value::as_i64);
        number.and_then(|number| i32::try_from(number).ok()).unwrap_or_default()
    };
    match kind {
        InfraKind::Deployment => StatusFields::Workload(LiveWorkload {
            desired: if data.pointer("/spec/replicas").is_some() {
                number("/spec/replicas")
            } else {
                1
            },
            existing: number("/status/replicas"),
            available: number("/status/availableReplicas"),
        }),
        InfraKind::DaemonSet => StatusFields::Workload(LiveWorkload {
            desired: number("/status/desiredNumberScheduled"),
            existing: number("/status/currentNumberScheduled"),
            available: number("/status/numberAvailable"),
        }),
        InfraKind::Service => StatusFields::Service(service_facts(data)),
        InfraKind::ServiceAccount
        | InfraKind::ConfigMap
        | InfraKind::HorizontalPodAutoscaler
        | InfraKind::PodDisruptionBudget => StatusFields::Nothing,
    }
}

fn service_facts(data: &Value) -> ServiceFacts {
    let string_at = |pointer: &str| data.pointer(pointer).and_then(Value::as_str);
    let mut cluster_ips = strings_at(data, "/spec/clusterIPs");
    cluster_ips.retain(|ip| !ip.is_empty() && ip != "None");
    ServiceFacts {
        r#type: string_at("/spec/type").unwrap_or("ClusterIP").into(),
        cluster_ips,
        external_ips: strings_at(data, "/spec/externalIPs"),
        families: strings_at(data, "/spec/ipFamilies"),
        local: string_at("/spec/externalTrafficPolicy") == Some("Local"),
        ingress: load_balancer_addresses(data),
    }
}

/// A Service's load balancer addresses, IPs before hostnames. The hostname of an entry with an IP is ignored.
fn load_balancer_addresses(service: &Value) -> Vec<LiveAddress> {
    let mut addresses = Vec::new();
    let mut hostnames = Vec::new();
    for entry in items_at(service, "/status/loadBalancer/ingress") {
        let non_empty = |field: &str| entry.get(field)?.as_str().filter(|value| !value.is_empty());
        if let Some(ip) = non_empty("ip") {
            addresses.push(LiveAddress::Ip(ip.to_owned()));
        } else if let Some(hostname) = non_empty("hostname") {
            hostnames.push(LiveAddress::Hostname(hostname.to_owned()));
        }
    }
    addresses.append(&mut hostnames);
    addresses
}

fn strings_at(data: &Value, pointer: &str) -> Vec<String> {
    let strings = items_at(data, pointer).iter().filter_map(Value::as_str);
    strings.map(ToOwned::to_owned).collect()
}

/// All objects of fleets.
#[derive(Debug, Default)]
pub(super) struct LiveObjects {
    objects: BTreeMap<InfraObjectId, LiveObject>,
    by_fleet: BTreeMap<Arc<str>, BTreeSet<InfraObjectId>>,
}

impl LiveObjects {
    /// One object.
    pub(super) fn get(&self, id: &InfraObjectId) -> Option<&LiveObject> {
        self.objects.get(id)
    }

    /// The fleet that the labels of the object `id` name.
    pub(super) fn owner(&self, id: &InfraObjectId) -> Option<&Arc<str>> {
        self.objects.get(id)?.fleet.as_ref()
    }

    /// The objects labelled as belonging to `fleet`, in apply order.
    pub(super) fn of_fleet(&self, fleet: &str) -> impl DoubleEndedIterator<Item = (&InfraObjectId, &LiveObject)> {
        self.by_fleet
            .get(fleet)
            .into_iter()
            .flatten()
            .filter_map(|id| self.objects.get(id).map(|existing| (id, existing)))
    }

    /// Every fleet that has an object.
    pub(super) fn fleets(&self) -> impl Iterator<Item = &Arc<str>> {
        self.by_fleet.keys()
    }

    /// Every object, with its identifier.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&InfraObjectId, &LiveObject)> {
        self.objects.iter()
    }

    /// Every object.
    pub(super) fn ids(&self) -> impl Iterator<Item = &InfraObjectId> {
        self.objects.keys()
    }

    /// Stores an object, unless a newer version is already cached. Returns the affected fleets.
    pub(super) fn set(&mut self, id: InfraObjectId, existing: LiveObject) -> Vec<Arc<str>> {
        if let Some(cached) = self.objects.get(&id)
            && cached.uid == existing.uid
            && cached.version > existing.version
        {
            return Vec::new();
        }
        let mut concerned = self.remove(&id, None);
        if let Some(fleet) = &existing.fleet {
            self.by_fleet.entry(Arc::clone(fleet)).or_default().insert(id.clone());
            concerned.push(Arc::clone(fleet));
        }
        self.objects.insert(id, existing);
        concerned
    }

    /// Removes an object; with `uid`, only if its uid matches. Returns the affected fleets.
    pub(super) fn remove(&mut self, id: &InfraObjectId, uid: Option<&str>) -> Vec<Arc<str>> {
        if let Some(uid) = uid
            && let Some(existing) = self.objects.get(id)
            && &*existing.uid != uid
        {
            return Vec::new();
        }
        let Some(fleet) = self.objects.remove(id).and_then(|removed| removed.fleet) else {
            return Vec::new();
        };

        if let Some(ids) = self.by_fleet.get_mut(&fleet) {
            ids.remove(id);
            if ids.is_empty() {
                self.by_fleet.remove(&fleet);
            }
        }
        vec![fleet]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(json: Value) -> DynamicObject {
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn live_service_keeps_its_fleet_and_addresses_only() {
        let (id, existing) = LiveObject::read(
            InfraKind::Service,
            object(json!({
                "metadata": {"name": "a", "namespace": "n", "uid": "u", "resourceVersion": "12", "labels": {
                    OWNING_GATEWAY_NAMESPACE: "n", OWNING_GATEWAY_NAME: "g", OWNING_GATEWAY_CLASS: "stolen",
                }, "managedFields": [{"manager": "x"}]},
                "spec": {"type": "LoadBalancer", "clusterIPs": ["None", "10.0.0.1"], "externalTrafficPolicy": "Local"},
                "status": {"loadBalancer": {"ingress": [
                    {"hostname": "lb.example"}, {"ip": "172.30.0.1", "hostname": "ignored"},
                ]}},
            })),
        )
        .unwrap();
        assert_eq!(id.to_string(), "Service n/a");
        assert_eq!((existing.version, existing.fleet.as_deref()), (12, Some("n/g")));
        assert!(!existing.document.contains("managedFields") && !existing.document.contains("loadBalancer\":{"));
        let StatusFields::Service(facts) = existing.facts else {
            panic!("not a Service")
        };
        assert_eq!(facts.cluster_ips, ["10.0.0.1"]);
        assert!(facts.local);
        assert_eq!(
            facts.ingress,
            [
                LiveAddress::Ip("172.30.0.1".to_owned()),
                LiveAddress::Hostname("lb.example".to_owned())
            ]
        );
    }

    #[test]
    fn an_older_version_never_replaces_a_newer_one() {
        let version = |version: &str, uid: &str| {
            let json = json!({"metadata": {"name": "a", "namespace": "n", "uid": uid, "resourceVersion": version,
                "labels": {OWNING_GATEWAY_CLASS: "eg"}}});
            LiveObject::read(InfraKind::ConfigMap, object(json)).unwrap()
        };
        let mut store = LiveObjects::default();
        let (id, newer) = version("9", "u");
        store.set(id.clone(), newer);
        let (_, older) = version("8", "u");
        assert!(store.set(id.clone(), older).is_empty());
        assert_eq!(store.get(&id).map(|stored| stored.version), Some(9));
        assert!(
            store.remove(&id, Some("another")).is_empty(),
            "that one is gone already, this one isn't"
        );
        let (_, made_again) = version("8", "v");
        store.set(id.clone(), made_again);
        assert_eq!(store.get(&id).map(|stored| stored.version), Some(8));
        assert_eq!(store.of_fleet("eg").count(), 1);
        assert_eq!(store.remove(&id, None).as_slice(), [Arc::from("eg")]);
        assert_eq!(store.fleets().count(), 0);
    }

    #[test]
    fn only_an_unassigned_object_managed_by_envoy_gateway_is_adoptable() {
        let adoptable = |labels: Value| is_adoptable(&object(json!({"metadata": {"name": "a", "labels": labels}})));
        let (managed_by, us) = FLEET_MANAGED_BY;
        assert!(adoptable(json!({managed_by: us})));
        assert!(!adoptable(json!({})) && !adoptable(json!({managed_by: "Helm"})));
        assert!(!adoptable(json!({managed_by: us, FLEET_COMPONENT.0: "ratelimit"})));
        assert!(!adoptable(json!({managed_by: us, OWNING_GATEWAY_CLASS: "other"})));
    }

    #[test]
    fn long_gateway_name_is_read_from_the_annotation_that_fits_the_label() {
        let name = "g".repeat(70);
        let fleet = |label: &str| {
            let labels = json!({OWNING_GATEWAY_NAMESPACE: "n", OWNING_GATEWAY_NAME: label});
            fleet_of_content(&json!({"metadata": {"labels": labels, "annotations": {OWNING_GATEWAY_NAME: name}}}))
        };
        assert_eq!(fleet(&label_value(&name)), Some(format!("n/{name}").into()));
        assert_eq!(fleet("other"), Some("n/other".into()));
    }

    #[test]
    fn ownership_is_decided_by_fleet_labels_or_field_manager() {
        let made = |labels: Value, manager: &str| {
            let fields = json!([{"manager": manager, "operation": "Apply"}]);
            let json = json!({"metadata": {"name": "a", "labels": labels, "managedFields": fields}});
            is_owned_by_fleet(&object(json), "n/g")
        };
        let owned =
            json!({OWNING_GATEWAY_NAMESPACE: "n", OWNING_GATEWAY_NAME: "g", FLEET_MANAGED_BY.0: FLEET_MANAGED_BY.1});
        let other =
            json!({OWNING_GATEWAY_NAMESPACE: "n", OWNING_GATEWAY_NAME: "h", FLEET_MANAGED_BY.0: FLEET_MANAGED_BY.1});
        assert!(made(owned, "anybody"));
        assert!(!made(other, "envoy-gateway"), "another fleet's");
        assert!(!made(json!({}), "kubectl"), "somebody else's");
        assert!(
            made(json!({}), "envoy-gateway"),
            "ours, and somebody took the labels off"
        );
    }
}
