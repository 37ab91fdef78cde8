//! Reads the addresses and features that other controllers publish in their statuses.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_reports::direct::reading::ObjectId;
use gateway_reports::facts::{items_at, value_at};
use gateway_reports::foreign::published::PublishedList;
use serde_json::Value;

use crate::cluster::translation::key_of;

/// The stored objects of a cluster that tell how its Gateways are reached. Files have none.
#[derive(Default)]
pub(super) struct Publications<'a> {
    /// The Gateways and GatewayClasses.
    objects: BTreeMap<ObjectId, &'a Value>,
    services_by_address: BTreeMap<String, Vec<String>>,
}

impl<'a> Publications<'a> {
    pub(super) fn new(objects: &'a [(ObjectKind, Value)]) -> Self {
        let mut found = Self::default();
        for (kind, object) in objects {
            if matches!(kind, ObjectKind::Gateway | ObjectKind::GatewayClass) {
                found.objects.insert((*kind, key_of(object)), object);
            } else if *kind == ObjectKind::Service {
                found.add_service(object);
            }
        }
        found
    }

    fn add_service(&mut self, service: &Value) {
        let key = key_of(service);
        let name = format!("{}.{}.svc.cluster.local", key.name, key.namespace);
        let mut addresses = vec![name.as_str()];
        for path in ["status.loadBalancer.ingress", "spec.externalIPs", "spec.clusterIPs"] {
            addresses.extend(strings(service, path, &["ip", "hostname"]));
        }
        for address in addresses {
            self.services_by_address
                .entry(address.to_owned())
                .or_default()
                .push(key.to_string());
        }
    }

    /// The annotations for the copy of a Gateway or GatewayClass.
    pub(super) fn annotations(&self, kind: ObjectKind, key: &ObjectKey) -> BTreeMap<&'static str, String> {
        let stored = self.objects.get(&(kind, key.clone())).copied().unwrap_or(&Value::Null);
        let addresses = strings(stored, "status.addresses", &["value"]);
        let mut services = BTreeSet::new();
        for address in &addresses {
            services.extend(
                self.services_by_address
                    .get(*address)
                    .into_iter()
                    .flatten()
                    .map(String::as_str),
            );
        }
        let lists = [
            (PublishedList::Addresses, addresses),
            (PublishedList::Services, Vec::from_iter(services)),
            (
                PublishedList::Features,
                strings(stored, "status.supportedFeatures", &["name"]),
            ),
        ];
        lists.map(|(list, items)| (list.annotation(), items.join(" "))).into()
    }
}

/// The items of the list at `path` that are strings, and the `fields` of the others.
fn strings<'v>(object: &'v Value, path: &str, fields: &[&str]) -> Vec<&'v str> {
    let mut found = Vec::new();
    for item in items_at(object, path) {
        found.extend(item.as_str());
        found.extend(fields.iter().filter_map(|field| value_at(item, field)?.as_str()));
    }
    found
}
