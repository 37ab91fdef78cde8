//! The listeners of single hosts. Each is in a ListenerSet of its Ingress, so that the Secret stays in its namespace. If
//! the CRDs have no ListenerSets, it is in the Gateway.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, without_empty};
use crate::annotations::remaining::is_of_cert_manager;
use crate::ingress::Ingress;
use crate::nginx::servers::{Server, Servers, Source, wildcards_above};
use crate::summary::Summary;

pub(super) const HTTP: &str = "http";
pub(super) const HTTPS: &str = "https";
pub(super) const MAX_LISTENERS: usize = 64;

/// Where the listener of a host is.
#[derive(Debug)]
pub(super) struct WrittenListener {
    /// A ListenerSet or the Gateway.
    pub(super) kind: Kind,
    pub(super) parent: ObjectKey,
    pub(super) name: String,
    /// The Ingress that a ListenerSet comes from.
    pub(super) source: Option<ObjectKey>,
}

/// A host that needs its own listener on port 443.
pub(super) struct HostListener<'s, 'a> {
    host: &'s str,
    server: &'s Server<'a>,
    /// The Ingress whose ListenerSet gets the listener.
    source: Source<'a>,
    /// The Secret of the certificate; `None` to pass TLS through.
    secret: Option<&'s ObjectKey>,
}

/// The listener of `host`; `None` if it needs none of its own.
pub(super) fn host_listener<'s, 'a>(
    host: &'s str,
    server: &'s Server<'a>,
    servers: &Servers<'_>,
    default_certificate: Option<&'s ObjectKey>,
) -> Option<HostListener<'s, 'a>> {
    if host.is_empty() {
        return None;
    }
    let is_below_wildcard = wildcards_above(host, servers)
        .iter()
        .any(|(_, above)| has_special_listener(above, default_certificate));
    let needs_listener =
        server.required_certificates().is_some() || (default_certificate.is_some() && is_below_wildcard);
    let (source, secret) = if let Some((source, _)) = server.passthrough() {
        (source, None)
    } else if let Some((source, secret)) = &server.certificate
        && (needs_listener || Some(secret) != default_certificate)
    {
        (*source, Some(secret))
    } else if needs_listener {
        // Only a listener of its own can ask for certificates, or keep its connections from that of a wildcard.
        (*server.sources.first()?, default_certificate)
    } else {
        return None;
    };
    Some(HostListener {
        host,
        server,
        source,
        secret,
    })
}

/// Whether the listener with the default certificate can't serve `server`.
fn has_special_listener(server: &Server<'_>, default_certificate: Option<&ObjectKey>) -> bool {
    let has_other_certificate = server
        .certificate
        .as_ref()
        .is_some_and(|(_, secret)| Some(secret) != default_certificate);
    has_other_certificate || server.required_certificates().is_some() || server.passthrough().is_some()
}

/// Adds the listeners of `hosts` to the `entries` of `gateway`. Returns them by host.
pub(super) fn write_to_gateway(
    gateway: &ObjectKey,
    hosts: &[HostListener<'_, '_>],
    entries: &mut Vec<Value>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> BTreeMap<String, WrittenListener> {
    let mut written = BTreeMap::new();
    let mut names = vec![HTTP.to_owned(), HTTPS.to_owned()];
    for (index, host) in hosts.iter().enumerate() {
        let name = listener_name(host.host, index, &names);
        names.push(name.clone());
        let place = WrittenListener {
            kind: Kind::Gateway,
            parent: gateway.clone(),
            name,
            source: None,
        };
        entries.push(listener(&place, host, objects));
        written.insert(host.host.to_owned(), place);

        let advice = "it isn't copied, because there is no ListenerSet; write the Certificate yourself";
        note_cert_manager(host.source.ingress, advice, summary);
    }
    written
}

/// Adds the ListenerSets for `hosts`. Returns their listeners by host.
pub(super) fn write_to_sets(
    gateway: &ObjectKey,
    hosts: Vec<HostListener<'_, '_>>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> BTreeMap<String, WrittenListener> {
    let mut by_ingress: BTreeMap<&ObjectKey, Vec<HostListener<'_, '_>>> = BTreeMap::new();
    for host in hosts {
        let ingress = host.source.ingress;
        let advice = "it is copied to the ListenerSet; cert-manager has to watch those before you delete the Ingress";
        note_cert_manager(ingress, advice, summary);
        by_ingress.entry(&ingress.key).or_default().push(host);
    }
    let mut written = BTreeMap::new();
    for of_set in by_ingress.values().flat_map(|hosts| hosts.chunks(MAX_LISTENERS)) {
        written.extend(write_set(gateway, of_set, objects));
    }
    written
}

/// Adds one ListenerSet for `hosts`, which all have the same source.
fn write_set(
    gateway: &ObjectKey,
    hosts: &[HostListener<'_, '_>],
    objects: &mut Objects,
) -> BTreeMap<String, WrittenListener> {
    let mut written = BTreeMap::new();
    let Some(first) = hosts.first() else { return written };
    let ingress = first.source.ingress;

    let mut entries = Vec::new();
    let mut names = Vec::new();
    for (index, host) in hosts.iter().enumerate() {
        let name = listener_name(host.host, index, &names);
        names.push(name.clone());
        let place = WrittenListener {
            kind: Kind::ListenerSet,
            parent: ingress.key.clone(),
            name,
            source: Some(ingress.key.clone()),
        };
        entries.push(listener(&place, host, objects));
        written.insert(host.host.to_owned(), place);
    }

    let parent = json!({"name": &*gateway.name, "namespace": &*gateway.namespace});
    let spec = json!({"parentRef": parent, "listeners": entries});
    let set_name = objects.add(Kind::ListenerSet, &ingress.key, Some(&ingress.key), spec);
    let set = ObjectKey::new(&ingress.key.namespace, &set_name);
    copy_cert_manager_annotations(ingress, &set, objects);
    set_parent(&mut written, &set);
    written
}

/// Records the final name of the object with `listeners`. It has a number if the wanted one was taken.
pub(super) fn set_parent(listeners: &mut BTreeMap<String, WrittenListener>, parent: &ObjectKey) {
    for listener in listeners.values_mut() {
        listener.parent = parent.clone();
    }
}

/// A listener is named after its host, or after its `index` if that name is too long or `taken`.
fn listener_name(host: &str, index: usize, taken: &[String]) -> String {
    let name = match host.strip_prefix("*.") {
        Some(domain) => format!("wildcard-{domain}"),
        None => host.to_owned(),
    };
    if name.len() > 253 || taken.contains(&name) {
        return format!("host-{index}");
    }
    name
}

/// The entry of `host` in the listeners of its parent.
fn listener(place: &WrittenListener, host: &HostListener<'_, '_>, objects: &mut Objects) -> Value {
    let WrittenListener {
        kind,
        parent,
        name,
        source,
    } = place;
    let (protocol, tls) = match host.secret {
        Some(secret) => {
            let reference = objects.refer(*kind, parent, source.as_ref(), "Secret", secret);
            ("HTTPS", json!({"certificateRefs": [reference]}))
        }
        None => ("TLS", json!({"mode": "Passthrough"})),
    };

    let sources = &host.server.sources;
    let has_other_namespaces = sources
        .iter()
        .any(|source| source.ingress.key.namespace != parent.namespace);
    // A wildcard's listener also has the routes of the hosts below it that have none of their own.
    let allowed_routes =
        (has_other_namespaces || host.host.starts_with('*')).then(|| json!({"namespaces": {"from": "All"}}));
    without_empty(json!({
        "name": name,
        "hostname": host.host,
        "protocol": protocol,
        "port": 443,
        "tls": tls,
        "allowedRoutes": allowed_routes,
    }))
}

fn copy_cert_manager_annotations(ingress: &Ingress, set: &ObjectKey, objects: &mut Objects) {
    let annotations: Map<String, Value> = ingress
        .annotations
        .iter()
        .filter(|(name, _)| is_of_cert_manager(name))
        .map(|(name, value)| (name.clone(), value.as_str().into()))
        .collect();
    if annotations.is_empty() {
        return;
    }
    objects.edit(Kind::ListenerSet, &set.namespace, &set.name, |manifest| {
        if let Some(Value::Object(metadata)) = manifest.object.get_mut("metadata") {
            metadata.insert("annotations".to_owned(), annotations.into());
        }
    });
}

fn note_cert_manager(ingress: &Ingress, advice: &str, summary: &mut Summary) {
    for name in ingress.annotations.keys().filter(|name| is_of_cert_manager(name)) {
        summary.notes_for(&ingress.key).approximated(name, advice);
    }
}
