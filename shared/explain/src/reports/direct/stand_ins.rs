//! Placeholders for the Gateways, GatewayClasses and EnvoyProxies that couldn't be read. Without them no Route below
//! them would be translated, and the owner of a Route would not learn of a mistake in the Route itself.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::references::referenced_by_manifest;
use gateway_resources::{Resources, decode};
use gateway_translate::decision::RouteKind;
use serde_json::{Value, json};

use super::reading::ObjectId;

/// The class of placeholder Gateways. No real name has a space.
const CLASS: &str = "unknown class";

/// The first port for listeners whose port no Route names.
const FIRST_PORT: u64 = 61_000;

/// Adds a permissive object to `resources` for each one that `referrers` need and that `is_unread`. Returns them.
pub(super) fn add<'v>(
    resources: &mut Resources,
    referrers: impl Iterator<Item = &'v (ObjectKind, Value)>,
    is_unread: impl Fn(ObjectKind, &ObjectKey) -> bool,
    controller: &str,
) -> BTreeSet<ObjectId> {
    let class = || json!({"controllerName": controller});
    let mut specs: BTreeMap<ObjectId, Value> = BTreeMap::new();
    let mut gateways: BTreeMap<ObjectKey, BTreeMap<String, Value>> = BTreeMap::new();
    let is_needed = |kind: ObjectKind, key: &ObjectKey| {
        is_unread(kind, key) && resources.metadata(kind.names().kind, key).is_none()
    };
    for (kind, object) in referrers {
        if matches!(kind, ObjectKind::Gateway | ObjectKind::GatewayClass) {
            let proxies = referenced_by_manifest(*kind, object, ObjectKind::EnvoyProxy).into_iter();
            let proxies = proxies.map(|key| ((ObjectKind::EnvoyProxy, key), json!({})));
            let name = object.pointer("/spec/gatewayClassName").and_then(Value::as_str);
            let classes = name.map(|name| ((ObjectKind::GatewayClass, ObjectKey::cluster(name)), class()));
            specs.extend(proxies.chain(classes).filter(|((kind, key), _)| is_needed(*kind, key)));
        }
        for (key, parent) in gateways_of(object).filter(|(key, _)| is_needed(ObjectKind::Gateway, key)) {
            add_listener(gateways.entry(key).or_default(), RouteKind::of(*kind), parent);
        }
    }
    for (key, listeners) in gateways {
        let listeners: Vec<Value> = listeners.into_values().collect();
        let everywhere = json!({"namespaces": {"from": "All"}});
        let spec = json!({"gatewayClassName": CLASS, "listeners": listeners, "allowedListeners": everywhere});
        specs.insert((ObjectKind::Gateway, key), spec);
        specs.insert((ObjectKind::GatewayClass, ObjectKey::cluster(CLASS)), class());
    }
    for ((kind, ObjectKey { namespace, name }), spec) in &specs {
        let metadata = match &**namespace {
            "" => json!({"name": &**name}),
            namespace => json!({"name": &**name, "namespace": namespace}),
        };
        let object = decode::object(*kind, &json!({"metadata": metadata, "spec": spec}));
        object.into_iter().for_each(|object| resources.insert(object));
    }
    specs.into_keys().collect()
}

/// The Gateways that a Route or ListenerSet names as parents, each with the reference.
fn gateways_of(object: &Value) -> impl Iterator<Item = (ObjectKey, &Value)> {
    let own = object
        .pointer("/metadata/namespace")
        .and_then(Value::as_str)
        .unwrap_or("default");
    let several = object
        .pointer("/spec/parentRefs")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    several
        .chain(object.pointer("/spec/parentRef"))
        .filter_map(move |parent| {
            let text = |field: &str| parent.get(field).and_then(Value::as_str);
            let key = ObjectKey::new(text("namespace").unwrap_or(own), text("name")?);
            text("kind")
                .is_none_or(|kind| kind == "Gateway")
                .then_some((key, parent))
        })
}

/// Adds the listener that a Route of `kind` expects at `parent`, unless there is one of its name.
fn add_listener(listeners: &mut BTreeMap<String, Value>, kind: Option<RouteKind>, parent: &Value) {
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
    if let Some(fields) = listener.as_object_mut().filter(|_| kind == Some(RouteKind::Tls)) {
        fields.insert("tls".to_owned(), json!({"mode": "Passthrough"}));
    }
    listeners.entry(name).or_insert(listener);
}
