//! The Gateway and its listeners. A host with a certificate has a listener in a ListenerSet of its Ingress, so that the
//! Secret stays in its namespace.

use std::collections::BTreeMap;

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, without_empty};
use crate::annotations::remaining::is_of_cert_manager;
use crate::controller::Controller;
use crate::nginx::servers::{Server, Servers, Source, is_below_wildcard};
use crate::options::Options;
use crate::summary::Summary;

pub(super) const HTTP: &str = "http";
const HTTPS: &str = "https";
const MAX_LISTENERS: usize = 64;

/// The Secret that is referenced if a default certificate is needed and none was named.
const DEFAULT_CERTIFICATE: &str = "default-certificate";

#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) key: ObjectKey,
    /// Whether it has a listener with the default certificate.
    has_default_listener: bool,
    /// The ListenerSet and the listener of each host that has its own.
    pub(super) listeners: BTreeMap<String, (ObjectKey, String)>,
}

impl Gateway {
    /// Whether `host` answers on port 443.
    pub(crate) fn serves_tls(&self, host: &str) -> bool {
        self.has_default_listener || self.listeners.contains_key(host)
    }

    /// The parentRef of a route in `namespace` to the HTTP listener.
    pub(super) fn http_parent(&self, namespace: &str) -> Value {
        parent(None, &self.key, HTTP, namespace)
    }

    /// The parentRef of a route in `namespace` to the TLS listener of `host`.
    pub(super) fn tls_parent(&self, host: &str, namespace: &str) -> Option<Value> {
        match self.listeners.get(host) {
            Some((set, listener)) => Some(parent(Some("ListenerSet"), set, listener, namespace)),
            None => self
                .has_default_listener
                .then(|| parent(None, &self.key, HTTPS, namespace)),
        }
    }
}

fn parent(kind: Option<&str>, key: &ObjectKey, listener: &str, from: &str) -> Value {
    let namespace = Some(&*key.namespace).filter(|it| *it != from);
    without_empty(json!({"kind": kind, "name": &*key.name, "namespace": namespace, "sectionName": listener}))
}

pub(super) fn write(
    class: &str,
    servers: &Servers<'_>,
    controller: &Controller,
    options: &Options,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let name = class
        .to_ascii_lowercase()
        .replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
    let name = Some(name.trim_matches(['-', '.']))
        .filter(|it| !it.is_empty())
        .unwrap_or("nginx");
    let key = ObjectKey::new(&options.gateway_namespace, name);
    let default_certificate = default_certificate(servers, controller, options, summary);
    let class_name = options.gateway_class.clone().unwrap_or_else(|| {
        let spec = json!({"controllerName": Config::default().controller_name});
        objects.add(Kind::GatewayClass, &ObjectKey::cluster("ingress"), None, spec)
    });
    let from_all = json!({"namespaces": {"from": "All"}});
    let mut listeners = vec![json!({"name": HTTP, "protocol": "HTTP", "port": 80, "allowedRoutes": from_all})];
    if let Some(secret) = &default_certificate {
        let tls = json!({"certificateRefs": [objects.refer(Kind::Gateway, &key, None, "Secret", secret)]});
        listeners.push(json!({"name": HTTPS, "protocol": "HTTPS", "port": 443, "tls": tls, "allowedRoutes": from_all}));
    }
    let spec = json!({"gatewayClassName": class_name, "allowedListeners": from_all, "listeners": listeners});
    let key = ObjectKey::new(&key.namespace, &objects.add(Kind::Gateway, &key, None, spec));
    objects.edit(Kind::Gateway, &key.namespace, &key.name, |it| {
        it.comments.push(format!("For the Ingress class {class}"))
    });
    let mut gateway = Gateway {
        key,
        has_default_listener: default_certificate.is_some(),
        listeners: BTreeMap::new(),
    };
    let mut by_source: BTreeMap<&ObjectKey, (Source<'_>, Vec<_>)> = BTreeMap::new();
    for (host, server) in servers.iter().filter(|(host, _)| !host.is_empty()) {
        if host.starts_with('*') {
            let difference = "a wildcard covers any number of labels, not only one";
            server.sources.iter().for_each(|it| {
                summary
                    .of(&it.ingress.key)
                    .approximated("spec.rules[].host", difference)
            });
        }
        let terminated = || match (&server.certificate, server.client_certificates()) {
            (Some((source, secret)), _) => Some((*source, Some(secret))),
            (None, Some((source, _))) => Some((source, default_certificate.as_ref())),
            // Otherwise the wildcard's listener would take its connections.
            (None, None) if default_certificate.is_some() && is_below_wildcard(host, servers) => {
                Some((*server.sources.first()?, default_certificate.as_ref()))
            }
            (None, None) => None,
        };
        if let Some((source, secret)) = server
            .passthrough()
            .map(|(source, _)| (source, None))
            .or_else(terminated)
        {
            by_source
                .entry(&source.ingress.key)
                .or_insert((source, Vec::new()))
                .1
                .push((host.as_str(), server, secret));
        }
    }
    for (source, hosts) in by_source.into_values() {
        hosts
            .chunks(MAX_LISTENERS)
            .for_each(|hosts| write_listener_set(&mut gateway, source, hosts, objects));
    }
    if !gateway.listeners.is_empty() {
        summary
            .prerequisites
            .push("ListenerSets need the CRDs of Gateway API 1.5 or newer".to_owned());
    }
    gateway
}

/// The Secret for the hosts without a certificate of their own; `None` if they don't answer on port 443.
fn default_certificate(
    servers: &Servers<'_>,
    controller: &Controller,
    options: &Options,
    summary: &mut Summary,
) -> Option<ObjectKey> {
    if options.default_certificate.is_some() {
        return options.default_certificate.clone();
    }
    let placeholder = ObjectKey::new(&options.gateway_namespace, DEFAULT_CERTIFICATE);
    let mut is_needed = false;
    for (host, server) in servers
        .iter()
        .filter(|(_, it)| it.certificate.is_none() && it.passthrough().is_none())
    {
        // Behind a load balancer that terminates TLS, the redirect leads to that.
        let redirects =
            !controller.trusts_forwarded_headers && server.locations.iter().any(|it| server.redirects_to_tls(it));
        let host = if host.is_empty() { "a rule without a host" } else { host };
        if server.has_tls || redirects || server.client_certificates().is_some() {
            is_needed = true;
            let closest = format!(
                "{host} needs the default certificate; pass --default-certificate, or create Secret {placeholder}"
            );
            server
                .sources
                .iter()
                .for_each(|it| summary.of(&it.ingress.key).not_converted("spec.tls", &closest));
        } else {
            let difference = "hosts without spec.tls don't answer on port 443, unless you pass --default-certificate";
            summary.controller.approximated("default certificate", difference);
        }
    }
    is_needed.then_some(placeholder)
}

/// Adds the listeners for `hosts`. One without a Secret passes TLS through.
fn write_listener_set(
    gateway: &mut Gateway,
    source: Source<'_>,
    hosts: &[(&str, &Server<'_>, Option<&ObjectKey>)],
    objects: &mut Objects,
) {
    let ingress = source.ingress;
    let mut listeners = Vec::new();
    let mut names = Vec::new();
    for (index, (host, server, secret)) in hosts.iter().enumerate() {
        let name = match host.strip_prefix("*.") {
            Some(domain) => format!("wildcard-{domain}"),
            None => (*host).to_owned(),
        };
        let name = if name.len() > 253 || names.contains(&name) {
            format!("host-{index}")
        } else {
            name
        };
        let (protocol, tls) = match secret {
            Some(secret) => {
                let reference = objects.refer(Kind::ListenerSet, &ingress.key, Some(&ingress.key), "Secret", secret);
                ("HTTPS", json!({"certificateRefs": [reference]}))
            }
            None => ("TLS", json!({"mode": "Passthrough"})),
        };
        let is_shared = server
            .sources
            .iter()
            .any(|it| it.ingress.key.namespace != ingress.key.namespace);
        let allowed = is_shared.then(|| json!({"namespaces": {"from": "All"}}));
        let listener = json!({"name": name, "hostname": host, "protocol": protocol, "port": 443, "tls": tls, "allowedRoutes": allowed});
        listeners.push(without_empty(listener));
        names.push(name);
    }
    let parent = json!({"name": &*gateway.key.name, "namespace": &*gateway.key.namespace});
    let name = objects.add(
        Kind::ListenerSet,
        &ingress.key,
        Some(&ingress.key),
        json!({"parentRef": parent, "listeners": listeners}),
    );
    let of_cert_manager = ingress.annotations.iter().filter(|(name, _)| is_of_cert_manager(name));
    let annotations: Map<String, Value> = of_cert_manager
        .map(|(name, value)| (name.clone(), value.as_str().into()))
        .collect();
    objects.edit(Kind::ListenerSet, &ingress.key.namespace, &name, |manifest| {
        let metadata = manifest.object.get_mut("metadata").and_then(Value::as_object_mut);
        if let Some(metadata) = metadata.filter(|_| !annotations.is_empty()) {
            metadata.insert("annotations".to_owned(), annotations.into());
        }
    });
    let set = ObjectKey::new(&ingress.key.namespace, &name);
    gateway.listeners.extend(
        hosts
            .iter()
            .zip(names)
            .map(|((host, _, _), name)| ((*host).to_owned(), (set.clone(), name))),
    );
}
