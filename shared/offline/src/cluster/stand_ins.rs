//! Placeholders for the Gateways, GatewayClasses and EnvoyProxies that couldn't be read. Without them no Route below
//! them would be translated, and the owner of a Route would not learn of a mistake in the Route itself.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_reports::direct::reading::ObjectId;
use gateway_reports::facts::list_items;
use gateway_resources::references::referenced_by_manifest;
use gateway_resources::{Resources, decode};
use gateway_translate::decision::RouteKind;
use serde_json::{Value, json};

/// The class of placeholder Gateways. No real name has a space.
const CLASS: &str = "unknown class";

/// The first port for listeners whose port no Route names.
const FIRST_PORT: u64 = 61_000;

/// The listeners of one placeholder Gateway, by name.
type Listeners = BTreeMap<String, Value>;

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
    let mut gateways: BTreeMap<ObjectKey, Listeners> = BTreeMap::new();
    let others = other_controllers(referrers.clone(), controller);
    for (kind, object) in referrers {
        let other = others.get(&key_of(object)).copied();
        for ((named_kind, key), spec) in proxy_and_class_specs(*kind, object, other.unwrap_or(controller)) {
            // A Gateway without Routes doesn't show whose class it has, but another Gateway may.
            let is_known = other.is_none() && specs.contains_key(&(named_kind, key.clone()));
            if is_needed(named_kind, &key) && !is_known {
                specs.insert((named_kind, key), spec);
            }
        }
        for (key, parent) in gateways_of(object) {
            if is_needed(ObjectKind::Gateway, &key) {
                add_listener(gateways.entry(key).or_default(), RouteKind::of(*kind), parent);
            }
        }
    }

    for (key, listeners) in gateways {
        let other = others.get(&key).copied();
        let class = other.map_or_else(|| CLASS.to_owned(), |other| format!("{CLASS} of {other}"));
        specs.insert((ObjectKind::Gateway, key), gateway_spec(&class, listeners));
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
            if let Some(gateway) = entry
                .get("parentRef")
                .and_then(|parent| gateway_key(parent, &namespace))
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

/// Placeholder specs for the EnvoyProxy and the class that `object` names, if it is a Gateway or a GatewayClass.
fn proxy_and_class_specs(kind: ObjectKind, object: &Value, controller: &str) -> Vec<(ObjectId, Value)> {
    if !matches!(kind, ObjectKind::Gateway | ObjectKind::GatewayClass) {
        return Vec::new();
    }
    let mut specs = Vec::new();
    for key in referenced_by_manifest(kind, object, ObjectKind::EnvoyProxy) {
        specs.push(((ObjectKind::EnvoyProxy, key), json!({})));
    }
    if let Some(name) = object.pointer("/spec/gatewayClassName").and_then(Value::as_str) {
        specs.push((
            (ObjectKind::GatewayClass, ObjectKey::cluster(name)),
            class_spec(controller),
        ));
    }
    specs
}

/// Whether `name` is that of the class of a placeholder Gateway.
pub(crate) fn is_made_up_class(name: &str) -> bool {
    name.starts_with(CLASS)
}

fn class_spec(controller: &str) -> Value {
    json!({"controllerName": controller})
}

fn gateway_spec(class: &str, listeners: Listeners) -> Value {
    let listeners: Vec<Value> = listeners.into_values().collect();
    let everywhere = json!({"namespaces": {"from": "All"}});
    json!({"gatewayClassName": class, "listeners": listeners, "allowedListeners": everywhere})
}

/// The Gateways that a Route or ListenerSet names as parents, each with the reference.
fn gateways_of(object: &Value) -> impl Iterator<Item = (ObjectKey, &Value)> {
    let namespace = object
        .pointer("/metadata/namespace")
        .and_then(Value::as_str)
        .unwrap_or("default");
    let of_route = object.pointer("/spec/parentRefs").map(list_items).unwrap_or_default();
    let of_listener_set = object.pointer("/spec/parentRef");
    let parents = of_route.iter().chain(of_listener_set);
    parents.filter_map(move |parent| Some((gateway_key(parent, namespace)?, parent)))
}

/// The key of the Gateway that `parent` names; `None` if it names another kind.
fn gateway_key(parent: &Value, default_namespace: &str) -> Option<ObjectKey> {
    let string_field = |name: &str| parent.get(name).and_then(Value::as_str);
    if string_field("kind").is_some_and(|kind| kind != "Gateway") {
        return None;
    }
    let namespace = string_field("namespace").unwrap_or(default_namespace);
    Some(ObjectKey::new(namespace, string_field("name")?))
}

/// Adds the listener that a Route of `kind` expects at `parent`, unless there is one of its name.
fn add_listener(listeners: &mut Listeners, kind: Option<RouteKind>, parent: &Value) {
    let protocol = match kind {
        None | Some(RouteKind::Http | RouteKind::Grpc) => "HTTP",
        Some(RouteKind::Tls) => "TLS",
        Some(RouteKind::Tcp) => "TCP",
        Some(RouteKind::Udp) => "UDP",
    };
    let port = parent.get("port").and_then(Value::as_u64);
    let name = match (parent.get("sectionName").and_then(Value::as_str), port) {
        (Some(section), _) => section.to_owned(),
        (None, Some(port)) => format!("unknown-{port}"),
        (None, None) => format!("unknown-{}", protocol.to_lowercase()),
    };

    let port = port.unwrap_or(FIRST_PORT + listeners.len() as u64);
    let mut listener =
        json!({"name": name, "port": port, "protocol": protocol, "allowedRoutes": {"namespaces": {"from": "All"}}});
    if kind == Some(RouteKind::Tls)
        && let Some(fields) = listener.as_object_mut()
    {
        fields.insert("tls".to_owned(), json!({"mode": "Passthrough"}));
    }
    listeners.entry(name).or_insert(listener);
}
