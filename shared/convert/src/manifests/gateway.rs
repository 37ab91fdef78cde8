//! The Gateway and its listeners. A host with a certificate has a listener in a ListenerSet of its Ingress, so that the
//! Secret stays in its namespace.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, without_empty};
use crate::annotations::remaining::is_of_cert_manager;
use crate::controller::NginxController;
use crate::ingress::Ingress;
use crate::nginx::servers::{Server, Servers, Source, wildcards_above};
use crate::options::Options;
use crate::summary::Summary;

pub(super) const HTTP: &str = "http";
const HTTPS: &str = "https";
const MAX_LISTENERS: usize = 64;

/// The most hostnames that a route can have.
pub(super) const MAX_HOSTNAMES: usize = 16;

/// The Secret that is referenced if a default certificate is needed and none was named.
const DEFAULT_CERTIFICATE: &str = "default-certificate";

/// What a Gateway takes over from its controller and from the user.
pub(crate) struct GatewaySettings<'a> {
    pub(crate) class: &'a str,
    /// `envoyService` of its EnvoyProxy; `None` if it needs none.
    pub(crate) envoy_service: Option<&'a Value>,
    pub(crate) controller: &'a NginxController,
    pub(crate) options: &'a Options,
}

#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) key: ObjectKey,
    /// Whether it has a listener with the default certificate.
    has_default_listener: bool,
    /// The listener of each host that has its own.
    pub(super) listeners: BTreeMap<String, SetListener>,
    /// For each host that answers on port 443, the host whose listener serves it. The empty name stands for the default
    /// listener.
    serving_listeners: BTreeMap<String, String>,
    /// The wildcards, and the empty name, that cover a host with a listener of its own.
    covering_hosts: BTreeSet<String>,
}

/// A listener in a ListenerSet.
#[derive(Debug)]
pub(super) struct SetListener {
    pub(super) set: ObjectKey,
    pub(super) name: String,
    /// The Ingress that the ListenerSet comes from.
    pub(super) source: ObjectKey,
}

impl Gateway {
    /// Whether `host` answers on port 443.
    pub(crate) fn serves_tls(&self, host: &str) -> bool {
        self.serving_listeners.contains_key(host)
    }

    pub(crate) fn has_own_listener(&self, host: &str) -> bool {
        self.listeners.contains_key(host)
    }

    /// Whether the routes of `host` match a Host that belongs to another listener.
    pub(super) fn covers_other_listener(&self, host: &str) -> bool {
        self.covering_hosts.contains(host)
    }

    /// The parentRef of a route in `namespace` to the HTTP listener.
    pub(super) fn http_parent(&self, namespace: &str) -> Value {
        parent(None, &self.key, HTTP, namespace)
    }

    /// The parentRef of a route in `namespace` to the listener with the default certificate.
    pub(super) fn default_tls_parent(&self, namespace: &str) -> Option<Value> {
        self.has_default_listener
            .then(|| parent(None, &self.key, HTTPS, namespace))
    }

    /// The parentRefs of a route in `namespace` to the TLS listeners that serve `hosts`.
    pub(super) fn tls_parents(&self, hosts: &[&str], namespace: &str) -> Vec<Value> {
        let mut parents = Vec::new();
        for owner in hosts.iter().filter_map(|host| self.serving_listeners.get(*host)) {
            let reference = match self.listeners.get(owner) {
                Some(SetListener { set, name, source: _ }) => parent(Some("ListenerSet"), set, name, namespace),
                None => parent(None, &self.key, HTTPS, namespace),
            };
            if !parents.contains(&reference) {
                parents.push(reference);
            }
        }
        parents
    }

    /// Records which listener serves `host`. Gateway API gives it to the most specific one.
    fn assign_listener(&mut self, host: &str, servers: &Servers<'_>) {
        let mut wider: Vec<&str> = wildcards_above(host, servers)
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        if self.has_own_listener(host) {
            self.serving_listeners.insert(host.to_owned(), host.to_owned());
            wider.push("");
            self.covering_hosts.extend(wider.into_iter().map(str::to_owned));
        } else if let Some(wildcard) = wider.into_iter().find(|name| self.has_own_listener(name)) {
            self.serving_listeners.insert(host.to_owned(), wildcard.to_owned());
        } else if self.has_default_listener {
            self.serving_listeners.insert(host.to_owned(), String::new());
        }
    }
}

/// A host that needs its own listener on port 443.
struct HostListener<'s, 'a> {
    host: &'s str,
    server: &'s Server<'a>,
    /// The Ingress whose ListenerSet gets the listener.
    source: Source<'a>,
    /// The Secret of the certificate; `None` to pass TLS through.
    secret: Option<&'s ObjectKey>,
}

/// The parentRef to `listener` of the object `key`, from a route in the namespace `from`.
fn parent(kind: Option<&str>, key: &ObjectKey, listener: &str, from: &str) -> Value {
    let namespace = (*key.namespace != *from).then_some(&*key.namespace);
    without_empty(json!({"kind": kind, "name": &*key.name, "namespace": namespace, "sectionName": listener}))
}

pub(super) fn write(
    settings: &GatewaySettings<'_>,
    servers: &Servers<'_>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let default_certificate = default_certificate(servers, settings.controller, settings.options, summary);
    let mut gateway = Gateway {
        key: write_gateway(settings, default_certificate.as_ref(), objects),
        has_default_listener: default_certificate.is_some(),
        listeners: BTreeMap::new(),
        serving_listeners: BTreeMap::new(),
        covering_hosts: BTreeSet::new(),
    };

    let mut by_ingress: BTreeMap<&ObjectKey, Vec<HostListener<'_, '_>>> = BTreeMap::new();
    for (host, server) in servers {
        if let Some(listener) = host_listener(host, server, servers, default_certificate.as_ref()) {
            let source = listener.source;
            by_ingress.entry(&source.ingress.key).or_default().push(listener);
        }
    }
    for listeners in by_ingress.values() {
        for listeners in listeners.chunks(MAX_LISTENERS) {
            write_listener_set(&mut gateway, listeners, objects);
        }
    }

    for host in servers.keys() {
        gateway.assign_listener(host, servers);
    }

    // A client with a certificate has to send the server name to nginx too.
    let loses_clients = |host: &String| {
        servers
            .get(host)
            .is_some_and(|server| server.required_certificates().is_none())
    };
    if gateway.has_default_listener && gateway.listeners.keys().any(loses_clients) {
        let closest = "a host with a listener of its own needs its name as the SNI, while nginx serves it with any SNI or none; \
                       if a load balancer connects without, move its certificate and its routes to the listener https";
        summary.controller.not_converted("default certificate", closest);
    }
    if servers.contains_key("") {
        let difference = "a name with several labels in place of the * gets 404, and not the rules without a host";
        for (_, server) in servers
            .iter()
            .filter(|(host, server)| host.starts_with('*') && !server.is_alias)
        {
            for source in &server.sources {
                summary
                    .notes_for(&source.ingress.key)
                    .approximated("spec.rules[].host", difference);
            }
        }
    }
    if !gateway.listeners.is_empty() {
        let difference = "a request gets 404 or 421 on a connection with the SNI of another host";
        summary.controller.approximated("SNI", difference);
        summary
            .prerequisites
            .push("ListenerSets need the CRDs of Gateway API 1.5 or newer".to_owned());
    }
    gateway
}

/// Adds the Gateway, and a GatewayClass unless the options name one. Returns the Gateway's key.
fn write_gateway(
    settings: &GatewaySettings<'_>,
    default_certificate: Option<&ObjectKey>,
    objects: &mut Objects,
) -> ObjectKey {
    let GatewaySettings {
        class,
        envoy_service,
        controller: _,
        options,
    } = *settings;
    let wanted = ObjectKey::new(&options.gateway_namespace, &gateway_name(class));
    let class_name = match &options.gateway_class {
        Some(name) => name.clone(),
        None => {
            let spec = json!({"controllerName": Config::default().controller_name});
            objects.add(Kind::GatewayClass, &ObjectKey::cluster("ingress"), None, spec)
        }
    };

    let from_all = json!({"namespaces": {"from": "All"}});
    let mut listeners = vec![json!({"name": HTTP, "protocol": "HTTP", "port": 80, "allowedRoutes": from_all})];
    if let Some(secret) = default_certificate {
        let tls = json!({"certificateRefs": [objects.refer(Kind::Gateway, &wanted, None, "Secret", secret)]});
        listeners.push(json!({"name": HTTPS, "protocol": "HTTPS", "port": 443, "tls": tls, "allowedRoutes": from_all}));
    }

    let infrastructure =
        envoy_service.map(|service| json!({"parametersRef": write_envoy_proxy(&wanted, service, objects)}));
    let spec = without_empty(json!({
        "gatewayClassName": class_name,
        "infrastructure": infrastructure,
        "allowedListeners": from_all,
        "listeners": listeners,
    }));
    let name = objects.add(Kind::Gateway, &wanted, None, spec);
    objects.add_comment(
        Kind::Gateway,
        &wanted.namespace,
        &name,
        format!("For the Ingress class {class}"),
    );
    ObjectKey::new(&wanted.namespace, &name)
}

/// Adds the EnvoyProxy with the settings of the controller's Service, and returns the reference to it.
fn write_envoy_proxy(gateway: &ObjectKey, service: &Value, objects: &mut Objects) -> Value {
    let provider = json!({"type": "Kubernetes", "kubernetes": {"envoyService": service}});
    let name = objects.add(
        Kind::EnvoyProxy,
        gateway,
        None,
        json!({"mergeType": "StrategicMerge", "provider": provider}),
    );
    objects.add_comment(
        Kind::EnvoyProxy,
        &gateway.namespace,
        &name,
        "From the controller's Service".to_owned(),
    );
    Kind::EnvoyProxy.reference(&name)
}

/// `class` as a valid name of an object.
fn gateway_name(class: &str) -> String {
    let name = class
        .to_ascii_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    match name.trim_matches(['-', '.']) {
        "" => "nginx".to_owned(),
        name => name.to_owned(),
    }
}

/// The listener of `host`; `None` if it needs none of its own.
fn host_listener<'s, 'a>(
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

/// The Secret for the hosts without a certificate of their own; `None` if they don't answer on port 443.
fn default_certificate(
    servers: &Servers<'_>,
    controller: &NginxController,
    options: &Options,
    summary: &mut Summary,
) -> Option<ObjectKey> {
    if let Some(named) = options
        .default_certificate
        .as_ref()
        .or(controller.default_certificate.as_ref())
    {
        return Some(named.clone());
    }

    let placeholder = ObjectKey::new(&options.gateway_namespace, DEFAULT_CERTIFICATE);
    let mut is_needed = false;
    for server in servers.values() {
        if server.certificate.is_some() || server.passthrough().is_some() {
            continue;
        }
        // Behind a load balancer that terminates TLS, the redirect leads to that.
        let redirects = !controller.client_address.trusts_forwarded_headers
            && server
                .locations
                .iter()
                .any(|location| server.redirects_to_tls(location));
        if server.has_tls || redirects || server.required_certificates().is_some() {
            is_needed = true;
            let closest = format!(
                "a host needs the default certificate; pass --default-certificate, or create Secret {placeholder}"
            );
            for source in &server.sources {
                summary
                    .notes_for(&source.ingress.key)
                    .not_converted("spec.tls", &closest);
            }
        }
    }
    if !is_needed {
        let difference = "hosts without spec.tls don't answer on port 443, and a client without SNI or with an unknown one can't \
                          connect, unless you pass --default-certificate";
        summary.controller.approximated("default certificate", difference);
    }
    is_needed.then_some(placeholder)
}

/// Adds one ListenerSet for `hosts`, which all have the same source.
fn write_listener_set(gateway: &mut Gateway, hosts: &[HostListener<'_, '_>], objects: &mut Objects) {
    let Some(first) = hosts.first() else { return };
    let ingress = first.source.ingress;

    let mut listeners = Vec::new();
    let mut names = Vec::new();
    for (index, host) in hosts.iter().enumerate() {
        let name = listener_name(host.host, index, &names);
        listeners.push(listener(&name, host, objects));
        names.push(name);
    }

    let parent = json!({"name": &*gateway.key.name, "namespace": &*gateway.key.namespace});
    let spec = json!({"parentRef": parent, "listeners": listeners});
    let set_name = objects.add(Kind::ListenerSet, &ingress.key, Some(&ingress.key), spec);
    let set = ObjectKey::new(&ingress.key.namespace, &set_name);
    copy_cert_manager_annotations(ingress, &set, objects);

    for (host, name) in hosts.iter().zip(names) {
        let listener = SetListener {
            set: set.clone(),
            name,
            source: ingress.key.clone(),
        };
        gateway.listeners.insert(host.host.to_owned(), listener);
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

/// The entry of `host` in a ListenerSet.
fn listener(name: &str, host: &HostListener<'_, '_>, objects: &mut Objects) -> Value {
    let key = &host.source.ingress.key;
    let (protocol, tls) = match host.secret {
        Some(secret) => {
            let reference = objects.refer(Kind::ListenerSet, key, Some(key), "Secret", secret);
            ("HTTPS", json!({"certificateRefs": [reference]}))
        }
        None => ("TLS", json!({"mode": "Passthrough"})),
    };

    let sources = &host.server.sources;
    let has_other_namespaces = sources
        .iter()
        .any(|source| source.ingress.key.namespace != key.namespace);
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
