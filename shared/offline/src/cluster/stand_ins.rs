//! Placeholders for the Gateways, GatewayClasses and EnvoyProxies that couldn't be read. Without them no Route below
//! them would be translated, and the owner of a Route would not learn of a mistake in the Route itself.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_reports::direct::reading::ObjectId;
use gateway_reports::facts::list_items;
use gateway_resources::reference_finder::{Reference, ReferenceMatching};
use gateway_resources::{Resources, decode};
use serde_json::{Value, json};

use super::stand_in_gateway::{self, GatewayReferrer, ListenerStyle};

/// The class of placeholder Gateways. No real name has a space.
const CLASS: &str = "unknown class";

/// Adds a permissive object to `resources` for each one that `referrers` need and that `is_unread`. Returns them.
pub(super) fn add<'v>(
    resources: &mut Resources,
    referrers: impl Iterator<Item = &'v (ObjectKind, Value)> + Clone,
    is_unread: impl Fn(ObjectKind, &ObjectKey) -> bool,
    controller: &str,
) -> BTreeSet<ObjectId> {
    let is_needed = |kind: ObjectKind, key: &ObjectKey| {
        is_unread(kind, key) && resources.metadata(kind.names().kind, key).is_none()
    };
    let specs = placeholder_specs(referrers, is_needed, controller);

    for ((kind, key), spec) in &specs {
        let metadata = match &*key.namespace {
            "" => json!({"name": &*key.name}),
            namespace => json!({"name": &*key.name, "namespace": namespace}),
        };
        if let Ok(object) = decode::object(*kind, &json!({"metadata": metadata, "spec": spec})) {
            resources.insert(object);
        }
    }
    specs.into_keys().collect()
}

/// The spec of a placeholder for each object that `referrers` name and that `is_needed`.
fn placeholder_specs<'v>(
    referrers: impl Iterator<Item = &'v (ObjectKind, Value)> + Clone,
    is_needed: impl Fn(ObjectKind, &ObjectKey) -> bool,
    controller: &str,
) -> BTreeMap<ObjectId, Value> {
    let mut specs: BTreeMap<ObjectId, Value> = BTreeMap::new();
    let mut gateways: BTreeMap<ObjectKey, Vec<GatewayReferrer<'v>>> = BTreeMap::new();
    let others = other_controllers(referrers.clone(), controller);
    for (kind, object) in referrers {
        let own_key = key_of(object);
        let other = others.get(&own_key).copied();
        for reference in Reference::all_of(*kind, object, ReferenceMatching::ByField) {
            let Some(named_kind) = ObjectKind::named(reference.kind) else {
                continue;
            };
            let key = reference.key(&own_key.namespace);
            if !is_needed(named_kind, &key) {
                continue;
            }
            match named_kind {
                ObjectKind::Gateway if reference.path.starts_with("spec.parentRef") => {
                    gateways.entry(key).or_default().push(GatewayReferrer {
                        kind: kind.names().kind,
                        reference: reference.value,
                    });
                }
                // A Gateway without Routes doesn't show whose class it has, but another Gateway may.
                ObjectKind::GatewayClass
                    if *kind == ObjectKind::Gateway
                        && (other.is_some() || !specs.contains_key(&(named_kind, key.clone()))) =>
                {
                    specs.insert((named_kind, key), class_spec(other.unwrap_or(controller)));
                }
                ObjectKind::EnvoyProxy if reference.group() == named_kind.names().group => {
                    specs.insert((named_kind, key), json!({}));
                }
                _ => {}
            }
        }
    }

    for (key, children) in gateways {
        let other = others.get(&key).copied();
        let class = other.map_or_else(|| CLASS.to_owned(), |other| format!("{CLASS} of {other}"));
        specs.insert(
            (ObjectKind::Gateway, key),
            stand_in_gateway::spec(&class, children, ListenerStyle::Unknown),
        );
        specs.insert(
            (ObjectKind::GatewayClass, ObjectKey::cluster(&class)),
            class_spec(other.unwrap_or(controller)),
        );
    }
    specs
}

/// The Gateways for which only other controllers than `ours` have written the statuses of Routes, each with one of those.
fn other_controllers<'v>(
    objects: impl Iterator<Item = &'v (ObjectKind, Value)>,
    ours: &str,
) -> BTreeMap<ObjectKey, &'v str> {
    let mut controllers = BTreeMap::new();
    for (_, object) in objects {
        let namespace = key_of(object).namespace;
        for entry in object.pointer("/status/parents").map(list_items).unwrap_or_default() {
            let parent = Reference::around(entry, "parentRef").filter(|parent| parent.kind == "Gateway");
            if let Some(gateway) = parent.map(|parent| parent.key(&namespace))
                && let Some(controller) = entry.get("controllerName").and_then(Value::as_str)
                && controllers.get(&gateway) != Some(&ours)
            {
                controllers.insert(gateway, controller);
            }
        }
    }
    // Without our configuration, another name of Envoy Gateway may be ours.
    controllers.retain(|_, controller| *controller != ours && !controller.contains("envoy"));
    controllers
}

/// The key of an object as the API server returns it.
pub fn key_of(object: &Value) -> ObjectKey {
    let string_at = |pointer| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    ObjectKey::new(string_at("/metadata/namespace"), string_at("/metadata/name"))
}

/// Whether `name` is that of the class of a placeholder Gateway.
pub(crate) fn is_made_up_class(name: &str) -> bool {
    name.starts_with(CLASS)
}

fn class_spec(controller: &str) -> Value {
    json!({"controllerName": controller})
}
