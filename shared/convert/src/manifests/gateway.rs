//! The Gateway, its GatewayClass and EnvoyProxy, and which listener serves each host.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Value, json};

use super::listeners::{self, HTTP, HTTPS, MAX_LISTENERS, WrittenListener};
use super::objects::{Kind, Objects, without_empty};
use crate::controller::NginxController;
use crate::nginx::servers::{Servers, wildcards_above};
use crate::options::Options;
use crate::summary::{CRDS, Summary};

/// The most hostnames that a route can have.
pub(super) const MAX_HOSTNAMES: usize = 16;

/// The Secret that is referenced if a default certificate is needed and none was named.
const DEFAULT_CERTIFICATE: &str = "default-certificate";

/// The Service of a Gateway.
pub(crate) struct GatewayService {
    /// `envoyService` of its EnvoyProxy.
    pub(crate) settings: Value,
    pub(crate) https: HttpsTraffic,
}

/// What a load balancer sends for the clients of its port 443.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HttpsTraffic {
    /// Their own TLS connections.
    Unchanged,
    /// TLS connections of its own, which may have no server name.
    Reencrypted,
    /// Plain HTTP.
    Decrypted,
}

/// What a Gateway takes over from its controller and from the user.
pub(crate) struct GatewaySettings<'a> {
    pub(crate) class: &'a str,
    /// `None` if that of the controller is unknown.
    pub(crate) service: Option<&'a GatewayService>,
    /// The `controllerName` of the agent.
    pub(crate) controller_name: &'a str,
    pub(crate) controller: &'a NginxController,
    pub(crate) options: &'a Options,
}

#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) key: ObjectKey,
    /// Whether its load balancer terminates TLS, so that all its listeners take plain HTTP.
    pub(super) is_plain_http: bool,
    /// Whether it has a listener with the default certificate.
    has_default_listener: bool,
    /// The listener of each host that has its own.
    pub(super) listeners: BTreeMap<String, WrittenListener>,
    /// For each host that answers on port 443, the host whose listener serves it. The empty name stands for the default
    /// listener.
    serving_listeners: BTreeMap<String, String>,
    /// The wildcards, and the empty name, that cover a host with a listener of its own.
    covering_hosts: BTreeSet<String>,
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

    /// The parentRef of a route in `namespace` to the HTTP listeners.
    pub(super) fn http_parent(&self, namespace: &str) -> Value {
        parent(
            Kind::Gateway,
            &self.key,
            (!self.is_plain_http).then_some(HTTP),
            namespace,
        )
    }

    /// The parentRef of a route in `namespace` to the listener with the default certificate.
    pub(super) fn default_tls_parent(&self, namespace: &str) -> Option<Value> {
        self.has_default_listener
            .then(|| parent(Kind::Gateway, &self.key, Some(HTTPS), namespace))
    }

    /// The parentRefs of a route in `namespace` to the TLS listeners that serve `hosts`.
    pub(super) fn tls_parents(&self, hosts: &[&str], namespace: &str) -> Vec<Value> {
        let mut parents = Vec::new();
        for owner in hosts.iter().filter_map(|host| self.serving_listeners.get(*host)) {
            let reference = match self.listeners.get(owner) {
                Some(listener) => parent(listener.kind, &listener.parent, Some(&listener.name), namespace),
                None => parent(Kind::Gateway, &self.key, Some(HTTPS), namespace),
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

/// The parentRef to `listener` of the object `key`, from a route in the namespace `from`.
fn parent(kind: Kind, key: &ObjectKey, listener: Option<&str>, from: &str) -> Value {
    let kind = (kind == Kind::ListenerSet).then_some("ListenerSet");
    let namespace = (*key.namespace != *from).then_some(&*key.namespace);
    without_empty(json!({"kind": kind, "name": &*key.name, "namespace": namespace, "sectionName": listener}))
}

pub(super) fn write(
    settings: &GatewaySettings<'_>,
    servers: &Servers<'_>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let https = settings
        .service
        .map_or(HttpsTraffic::Unchanged, |service| service.https);
    let wanted = ObjectKey::new(&settings.options.gateway_namespace, &gateway_name(settings.class));
    let mut gateway = if https == HttpsTraffic::Decrypted {
        let entries = [plain_listener(HTTP, 80), plain_listener("behind-tls", 443)];
        Gateway {
            is_plain_http: true,
            ..write_gateway(settings, &wanted, &entries, false, objects)
        }
    } else {
        write_with_tls(settings, &wanted, servers, objects, summary)
    };
    for host in servers.keys() {
        gateway.assign_listener(host, servers);
    }

    if https == HttpsTraffic::Reencrypted && !gateway.has_default_listener {
        let closest = "the load balancer terminates TLS and may connect to port 443 without SNI, so HTTPS is lost; pass \
                       --default-certificate";
        summary.controller.not_converted("default certificate", closest);
    }
    note_differences(&gateway, servers, summary);
    gateway
}

fn from_all_namespaces() -> Value {
    json!({"namespaces": {"from": "All"}})
}

fn plain_listener(name: &str, port: u16) -> Value {
    json!({"name": name, "protocol": "HTTP", "port": port, "allowedRoutes": from_all_namespaces()})
}

/// Adds a Gateway that terminates TLS, and the listeners of its hosts.
fn write_with_tls(
    settings: &GatewaySettings<'_>,
    wanted: &ObjectKey,
    servers: &Servers<'_>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let certificate = default_certificate(servers, settings.controller, settings.options, summary);
    let mut entries = vec![plain_listener(HTTP, 80)];
    if let Some(secret) = &certificate {
        let tls = json!({"certificateRefs": [objects.refer(Kind::Gateway, wanted, None, "Secret", secret)]});
        let routes = from_all_namespaces();
        entries.push(json!({"name": HTTPS, "protocol": "HTTPS", "port": 443, "tls": tls, "allowedRoutes": routes}));
    }
    let mut hosts = Vec::new();
    for (host, server) in servers {
        hosts.extend(listeners::host_listener(host, server, servers, certificate.as_ref()));
    }

    let needed = entries.len() + hosts.len();
    if needed > MAX_LISTENERS && !objects.crds.has_listener_sets {
        // Without its listener, a host would get another one, which may ask for no client certificate.
        let why = format!(
            "Gateway {wanted} needs {needed} listeners and can have {MAX_LISTENERS}, so the manifests have ListenerSets of \
             Gateway API 1.5; give more hosts the Secret of --default-certificate, or split the Ingress class"
        );
        summary.input.not_converted(CRDS, &why);
    }
    let uses_sets = needed > MAX_LISTENERS || (objects.crds.has_listener_sets && !hosts.is_empty());

    let mut gateway;
    if uses_sets {
        gateway = write_gateway(settings, wanted, &entries, uses_sets, objects);
        gateway.listeners = listeners::write_to_sets(&gateway.key, hosts, objects, summary);
    } else {
        let mut written = listeners::write_to_gateway(wanted, &hosts, &mut entries, objects, summary);
        gateway = write_gateway(settings, wanted, &entries, uses_sets, objects);
        listeners::set_parent(&mut written, &gateway.key);
        gateway.listeners = written;
    }
    gateway.has_default_listener = certificate.is_some();
    gateway
}

/// Notes where the listeners of `gateway` select another host than nginx.
fn note_differences(gateway: &Gateway, servers: &Servers<'_>, summary: &mut Summary) {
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
    }
}

/// Adds the Gateway with `listeners`, and a GatewayClass unless the options name one. The result has no host yet.
fn write_gateway(
    settings: &GatewaySettings<'_>,
    wanted: &ObjectKey,
    listeners: &[Value],
    uses_sets: bool,
    objects: &mut Objects,
) -> Gateway {
    let GatewaySettings {
        class,
        service,
        controller_name,
        controller: _,
        options,
    } = *settings;
    let class_name = match &options.gateway_class {
        Some(name) => name.clone(),
        None => {
            let spec = json!({"controllerName": controller_name});
            objects.add(Kind::GatewayClass, &ObjectKey::cluster("ingress"), None, spec)
        }
    };

    let infrastructure =
        service.map(|service| json!({"parametersRef": write_envoy_proxy(wanted, &service.settings, objects)}));
    let spec = without_empty(json!({
        "gatewayClassName": class_name,
        "infrastructure": infrastructure,
        "allowedListeners": uses_sets.then(from_all_namespaces),
        "listeners": listeners,
    }));
    let name = objects.add(Kind::Gateway, wanted, None, spec);
    objects.add_comment(
        Kind::Gateway,
        &wanted.namespace,
        &name,
        format!("For the Ingress class {class}"),
    );
    Gateway {
        key: ObjectKey::new(&wanted.namespace, &name),
        is_plain_http: false,
        has_default_listener: false,
        listeners: BTreeMap::new(),
        serving_listeners: BTreeMap::new(),
        covering_hosts: BTreeSet::new(),
    }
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
