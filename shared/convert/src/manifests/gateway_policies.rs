//! The policies that give a whole Gateway the defaults of ingress-nginx, and those that ask for client certificates.

use serde_json::{Value, json};

use super::gateway::{Gateway, HTTP};
use super::objects::{Kind, Objects, suffixed, without_empty};
use crate::controller::{ClientAddress, Controller};
use crate::nginx::servers::{Server, Servers};
use crate::summary::Summary;
use crate::syntax::duration;

/// nginx has no limit on parallel requests, and Envoy's default is 1,024.
const MAX_PARALLEL: u32 = 65_536;

/// The headers with which ingress-nginx describes a client certificate. A client must not be able to send them.
const CERTIFICATE_HEADERS: [&str; 4] = [
    "ssl-client-verify",
    "ssl-client-subject-dn",
    "ssl-client-issuer-dn",
    "ssl-client-cert",
];

const DEFAULTS: &str = "The defaults of ingress-nginx";

pub(super) fn write(
    gateway: &Gateway,
    servers: &Servers<'_>,
    controller: &Controller,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let client = ClientSettings {
        controller,
        has_paths: servers.values().any(has_several_paths),
        has_forward_auth: servers.values().any(has_forward_auth),
    };

    // nginx matches the decoded path. If a host has several, an escaped slash must not select another one than there.
    let difference = if client.has_paths {
        "backends get the normalized path, with / for %2F; path.escapedSlashesAction: KeepUnchanged keeps %2F, \
         but then a request can bypass the rule for a path"
    } else {
        "backends get the path with merged slashes and without dot segments"
    };
    summary.controller.approximated("request path", difference);

    write_defaults(gateway, &client, objects);
    write_client_validation(gateway, servers, &client, objects);
}

fn has_several_paths(server: &Server<'_>) -> bool {
    server.locations.len() > 1 || !server.snippet_locations().is_empty()
}

fn has_forward_auth(server: &Server<'_>) -> bool {
    server
        .sources
        .iter()
        .any(|source| source.settings.forward_auth.is_some())
}

/// Adds the policies of the whole Gateway, and the one of its HTTP listener.
fn write_defaults(gateway: &Gateway, client: &ClientSettings<'_>, objects: &mut Objects) {
    let key = &gateway.key;
    let whole_gateway = Kind::Gateway.reference(&key.name);
    let http_listener = section(whole_gateway.clone(), HTTP);

    let mut add = |kind, wanted: &_, spec| {
        let name = objects.add(kind, wanted, None, spec);
        objects.add_comment(kind, &key.namespace, &name, DEFAULTS.to_owned());
    };
    add(
        Kind::ClientTrafficPolicy,
        key,
        client.spec(whole_gateway.clone(), true, None),
    );
    add(
        Kind::ClientTrafficPolicy,
        &suffixed(key, HTTP),
        client.spec(http_listener, false, None),
    );
    add(
        Kind::BackendTrafficPolicy,
        key,
        backend_spec(&whole_gateway, client.controller),
    );
}

/// Adds a policy for each listener whose host requires client certificates.
fn write_client_validation(
    gateway: &Gateway,
    servers: &Servers<'_>,
    client: &ClientSettings<'_>,
    objects: &mut Objects,
) {
    for (host, (set, listener)) in &gateway.listeners {
        let Some((source, certificates)) = servers.get(host).and_then(Server::client_certificates) else {
            continue;
        };

        // The policy gets the same source as the ListenerSet, so that it is printed and applied before that.
        let secret = objects.refer(
            Kind::ClientTrafficPolicy,
            set,
            Some(set),
            "Secret",
            &certificates.secret,
        );
        let crl = certificates.has_crl.then(|| json!({"refs": [secret]}));
        let validation = without_empty(json!({"caCertificateRefs": [secret], "crl": crl}));
        let target = section(Kind::ListenerSet.reference(&set.name), listener);
        let spec = client.spec(target, true, Some(validation));
        let name = objects.add(Kind::ClientTrafficPolicy, set, Some(set), spec);

        let comment = format!(
            "The client certificates of Ingress {}. It replaces the Gateway's policy.",
            source.ingress.key
        );
        objects.add_comment(Kind::ClientTrafficPolicy, &set.namespace, &name, comment);
    }
}

/// `reference`, narrowed to the listener `name`.
fn section(mut reference: Value, name: &str) -> Value {
    if let Some(fields) = reference.as_object_mut() {
        fields.insert("sectionName".to_owned(), name.into());
    }
    reference
}

fn backend_spec(target: &Value, controller: &Controller) -> Value {
    let idle = duration(controller.read_seconds.max(controller.send_seconds));
    json!({
        "targetRefs": [target],
        "timeout": {
            "tcp": {"connectTimeout": duration(controller.connect_seconds.max(1))},
            "http": {"requestTimeout": "0s", "streamIdleTimeout": idle},
        },
        "retry": {"numRetries": 2, "retryOn": {"triggers": ["connect-failure", "refused-stream", "reset-before-request"]}},
        "loadBalancer": {"type": "RoundRobin"},
        "circuitBreaker": {"maxConnections": MAX_PARALLEL, "maxPendingRequests": MAX_PARALLEL, "maxParallelRequests": MAX_PARALLEL},
    })
}

struct ClientSettings<'a> {
    controller: &'a Controller,
    has_paths: bool,
    has_forward_auth: bool,
}

impl ClientSettings<'_> {
    fn spec(&self, target: Value, is_secure: bool, validation: Option<Value>) -> Value {
        let controller = self.controller;
        let response_headers = match &controller.hsts {
            Some(hsts) if is_secure => {
                Some(json!({"addIfAbsent": [{"name": "Strict-Transport-Security", "value": hsts}]}))
            }
            _ => None,
        };
        let headers = json!({
            "requestID": "PreserveOrGenerate",
            "withUnderscoresAction": if controller.allows_underscores { "Allow" } else { "DropHeader" },
            "host": {"stripTrailingHostDot": true},
            "earlyRequestHeaders": self.request_headers(is_secure, validation.is_some()),
            "lateResponseHeaders": response_headers,
        });

        let detection = match &controller.client_address {
            ClientAddress::ForwardedFor(trusted) => Some(json!({"xForwardedFor": {"trustedCIDRs": trusted}})),
            ClientAddress::Connection | ClientAddress::ProxyProtocol | ClientAddress::Unconverted => None,
        };
        without_empty(json!({
            "targetRefs": [target],
            "tls": validation.map(|validation| json!({"clientValidation": validation})),
            "proxyProtocol": (controller.client_address == ClientAddress::ProxyProtocol).then(|| json!({"optional": false})),
            "clientIPDetection": detection,
            "headers": without_empty(headers),
            "path": {"escapedSlashesAction": if self.has_paths { "UnescapeAndForward" } else { "KeepUnchanged" }},
            "http1": {"http10": {}},
            "timeout": {"http": {"idleTimeout": duration(controller.keep_alive_seconds.max(1))}},
        }))
    }

    fn request_headers(&self, is_secure: bool, has_certificates: bool) -> Value {
        let controller = self.controller;
        let (own_scheme, port) = if is_secure { ("https", "443") } else { ("http", "80") };
        // Behind a load balancer that terminates TLS, only its header tells the scheme.
        let scheme = if controller.trusts_forwarded_headers && !is_secure {
            "%REQ(X-FORWARDED-PROTO)%"
        } else {
            own_scheme
        };
        let url = format!("{scheme}://%REQ(:AUTHORITY)%%REQ(:PATH)%");

        let mut set = vec![
            ("X-Real-IP", "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"),
            ("X-Forwarded-Scheme", scheme),
            ("X-Scheme", scheme),
        ];
        let mut if_absent = vec![("X-Forwarded-Host", "%REQ(:AUTHORITY)%"), ("X-Forwarded-Port", port)];
        if !controller.trusts_forwarded_headers {
            set.append(&mut if_absent);
        }
        if self.has_forward_auth {
            set.extend([
                ("X-Original-URL", url.as_str()),
                ("X-Original-Method", "%REQ(:METHOD)%"),
                ("X-Forwarded-Method", "%REQ(:METHOD)%"),
                ("X-Forwarded-Uri", "%REQ(:PATH)%"),
                ("X-Auth-Request-Redirect", "%REQ(:PATH)%"),
            ]);
        }

        let mut remove = vec!["Proxy"];
        if !matches!(controller.client_address, ClientAddress::ForwardedFor(_)) {
            remove.push("X-Forwarded-For");
        }
        if has_certificates {
            remove.extend(CERTIFICATE_HEADERS);
        }

        without_empty(json!({"set": header_list(&set), "addIfAbsent": header_list(&if_absent), "remove": remove}))
    }
}

fn header_list(headers: &[(&str, &str)]) -> Vec<Value> {
    headers
        .iter()
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect()
}
