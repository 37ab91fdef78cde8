//! The policies that give a whole Gateway the defaults of ingress-nginx, and those that ask for client certificates.

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Value, json};

use super::gateway::Gateway;
use super::headers::CLIENT_ADDRESS;
use super::listeners::{HTTP, WrittenListener};
use super::objects::{Kind, Objects, suffixed, without_empty};
use super::route_policies::default_authorization;
use crate::annotations::client_certificates::CHAIN_HEADER;
use crate::controller::NginxController;
use crate::nginx::servers::{Server, Servers};
use crate::summary::Summary;
use crate::syntax::duration;

/// nginx has no limit on parallel requests, and Envoy's default is 1,024.
const MAX_PARALLEL: u32 = 65_536;

/// The protocols that a client may upgrade to. nginx passes any on, and Envoy only those that it is given: here those of
/// browsers, `kubectl exec`, Tailscale and Docker.
const UPGRADES: [&str; 5] = ["websocket", "spdy/3.1", "tailscale-control-protocol", "derp", "tcp"];

const HSTS: &str = "Strict-Transport-Security";

/// The names of the headers that nginx drops. A backend may take `X.User` for `X-User`.
const INVALID_HEADER: &str = ".*[^a-z0-9_:-].*";

/// Differences that no setting causes or removes.
const SMALL_DIFFERENCES: [&str; 5] = [
    "the redirect to HTTPS keeps a final slash",
    "a TRACE request gets 403, an unreachable backend 503, and an unusual request may get another 4xx",
    "the proxy's own responses have Strict-Transport-Security too, and authentication comes before a 503",
    "backends get the Host without a final dot, and no X-Forwarded-Client-Cert or x-envoy-* header of a client",
    "a listener presents its certificate even if that lacks the name",
];

const DEFAULTS: &str = "The defaults of ingress-nginx";

pub(super) fn write(
    gateway: &Gateway,
    servers: &Servers<'_>,
    controller: &NginxController,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let client = ClientSettings {
        controller,
        has_paths: servers.values().any(has_several_paths),
    };

    // nginx matches the decoded path. If a host has several, an escaped slash must not select another one than there.
    let difference = if client.has_paths {
        "rules and backends get the normalized path, with / for %2F and %5C, and /a for /../a; path.escapedSlashesAction: KeepUnchanged keeps %2F, \
         but then a request can bypass the rule for a path"
    } else {
        "backends get the path with merged slashes and without dot segments, also /a for /../a"
    };
    summary.controller.approximated("request path", difference);
    let upgrades = format!(
        "an Upgrade to another protocol than {} gets 403, and h2c is ignored; add it to httpUpgrade",
        UPGRADES.join(", ")
    );
    summary.controller.approximated("Upgrade", &upgrades);
    for difference in SMALL_DIFFERENCES {
        summary.controller.approximated("small differences", difference);
    }

    write_defaults(gateway, &client, objects);
    write_client_validation(gateway, servers, &client, objects);
    write_passthrough_policies(gateway, servers, objects);
}

fn has_several_paths(server: &Server<'_>) -> bool {
    let has_narrow_path = server.locations.iter().any(|location| location.path != "/");
    has_narrow_path || server.locations.len() > 1 || !server.snippet_locations().is_empty()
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
        client.spec(whole_gateway.clone(), !gateway.is_plain_http, None),
    );
    if !gateway.is_plain_http {
        add(
            Kind::ClientTrafficPolicy,
            &suffixed(key, HTTP),
            client.spec(http_listener, false, None),
        );
    }
    add(
        Kind::BackendTrafficPolicy,
        key,
        backend_spec(&whole_gateway, client.controller),
    );
    add(
        Kind::SecurityPolicy,
        key,
        json!({"targetRefs": [whole_gateway], "authorization": default_authorization()}),
    );
}

/// Adds a policy for each listener whose host requires client certificates.
fn write_client_validation(
    gateway: &Gateway,
    servers: &Servers<'_>,
    client: &ClientSettings<'_>,
    objects: &mut Objects,
) {
    for (host, listener) in &gateway.listeners {
        let WrittenListener {
            kind,
            parent,
            name: section_name,
            source,
        } = listener;
        let Some(certificates) = servers.get(host).and_then(Server::required_certificates) else {
            continue;
        };

        // The policy gets the same source as the ListenerSet, so that it is printed and applied before that.
        let secret = objects.refer(
            Kind::ClientTrafficPolicy,
            parent,
            source.as_ref(),
            "Secret",
            &certificates.secret,
        );
        let crl = certificates.has_crl.then(|| json!({"refs": [secret]}));
        let validation = without_empty(json!({"caCertificateRefs": [secret], "crl": crl}));
        let target = section(kind.reference(&parent.name), section_name);
        let spec = client.spec(target, true, Some(validation));
        let name = objects.add(Kind::ClientTrafficPolicy, &policy_key(listener), source.as_ref(), spec);

        let comment = format!("The client certificates of {host}. It replaces the Gateway's policy.");
        objects.add_comment(Kind::ClientTrafficPolicy, &parent.namespace, &name, comment);
    }
}

/// Adds a SecurityPolicy for each listener that passes TLS through.
fn write_passthrough_policies(gateway: &Gateway, servers: &Servers<'_>, objects: &mut Objects) {
    for (host, listener) in &gateway.listeners {
        let WrittenListener {
            kind,
            parent,
            name,
            source,
        } = listener;
        if servers.get(host).and_then(Server::passthrough).is_none() {
            continue;
        }
        let target = section(kind.reference(&parent.name), name);
        let spec = json!({"targetRefs": [target], "authorization": {"defaultAction": "Allow"}});
        let policy = objects.add(
            Kind::SecurityPolicy,
            &suffixed(&policy_key(listener), "passthrough"),
            source.as_ref(),
            spec,
        );
        let comment = "Replaces the Gateway's policy, whose rule for an HTTP method would refuse every connection";
        objects.add_comment(Kind::SecurityPolicy, &parent.namespace, &policy, comment.to_owned());
    }
}

/// The name for a policy of `listener`. That of the Gateway is taken by its defaults.
fn policy_key(listener: &WrittenListener) -> ObjectKey {
    match listener.kind {
        Kind::Gateway => suffixed(&listener.parent, &listener.name),
        _ => listener.parent.clone(),
    }
}

/// `reference`, narrowed to the listener `name`.
fn section(mut reference: Value, name: &str) -> Value {
    if let Some(fields) = reference.as_object_mut() {
        fields.insert("sectionName".to_owned(), name.into());
    }
    reference
}

fn backend_spec(target: &Value, controller: &NginxController) -> Value {
    let idle = duration(controller.read_seconds.max(controller.send_seconds));
    json!({
        "targetRefs": [target],
        "timeout": {
            "tcp": {"connectTimeout": duration(controller.connect_seconds.max(1))},
            "http": {"requestTimeout": "0s", "streamIdleTimeout": idle},
        },
        "retry": {"numRetries": 2, "retryOn": {"triggers": ["connect-failure", "refused-stream", "reset-before-request"]}},
        "loadBalancer": {"type": "RoundRobin"},
        "httpUpgrade": UPGRADES.map(|protocol| json!({"type": protocol})),
        "circuitBreaker": {"maxConnections": MAX_PARALLEL, "maxPendingRequests": MAX_PARALLEL, "maxParallelRequests": MAX_PARALLEL},
    })
}

struct ClientSettings<'a> {
    controller: &'a NginxController,
    has_paths: bool,
}

impl ClientSettings<'_> {
    fn spec(&self, target: Value, is_secure: bool, validation: Option<Value>) -> Value {
        let controller = self.controller;
        let headers = json!({
            "requestID": "PreserveOrGenerate",
            "withUnderscoresAction": if controller.allows_underscores { "Allow" } else { "DropHeader" },
            "host": {"stripTrailingHostDot": true},
            "earlyRequestHeaders": self.request_headers(is_secure, validation.is_some()),
            "lateResponseHeaders": self.response_headers(is_secure),
            "disableRateLimitHeaders": true,
        });

        let protocols = (is_secure && !controller.uses_http2).then_some(["http/1.1"]);
        let tls = without_empty(json!({"clientValidation": validation, "alpnProtocols": protocols}));
        let client = &controller.client_address;
        let trusted: Vec<String> = client.trusted_proxies.iter().map(ToString::to_string).collect();
        let detection = (!trusted.is_empty()).then(|| json!({"xForwardedFor": {"trustedCIDRs": trusted}}));
        // A load balancer that terminates TLS names port 443 in the PROXY header.
        let schemes = (!is_secure).then(|| json!({"httpsDestinationPorts": [443]}));
        let proxy_protocol = without_empty(json!({"optional": false, "forwardProtoConfig": schemes}));
        without_empty(json!({
            "targetRefs": [target],
            "tls": (tls != json!({})).then_some(tls),
            "proxyProtocol": client.uses_proxy_protocol.then_some(proxy_protocol),
            "clientIPDetection": detection,
            "headers": without_empty(headers),
            "path": {"escapedSlashesAction": if self.has_paths { "UnescapeAndForward" } else { "KeepUnchanged" }},
            "http1": {"http10": {}, "ignoredUpgradeTypes": [{"type": "Prefix", "value": "TLS/"}]},
            "timeout": {"http": {"idleTimeout": duration(controller.keep_alive_seconds.max(1))}},
        }))
    }

    fn response_headers(&self, is_secure: bool) -> Option<Value> {
        let headers = &self.controller.headers;
        let hsts = if is_secure { headers.hsts.as_deref() } else { None };
        let mut set = Vec::from_iter(hsts.map(|value| (HSTS, value)));
        let mut remove = Vec::new();
        for (name, value) in &headers.response {
            if hsts.is_some() && name.eq_ignore_ascii_case(HSTS) {
                continue;
            }
            if value.is_empty() {
                remove.push(name);
            } else {
                set.push((name, value));
            }
        }
        (!set.is_empty() || !remove.is_empty())
            .then(|| without_empty(json!({"set": header_list(&set), "remove": remove})))
    }

    /// The changes before routing. Those that depend on a proxy in front are filters of the routes.
    fn request_headers(&self, is_secure: bool, has_certificates: bool) -> Value {
        let client = &self.controller.client_address;
        let reads_header = !client.trusted_proxies.is_empty();
        let scheme = if is_secure { "https" } else { "http" };
        let port = match (client.uses_proxy_protocol, is_secure) {
            (true, _) => "%DOWNSTREAM_LOCAL_PORT%",
            (false, true) => "443",
            (false, false) => "80",
        };

        let originals = [
            ("X-Original-Forwarded-For", "%REQ(X-FORWARDED-FOR)%"),
            ("X-Original-Forwarded-Host", "%REQ(X-FORWARDED-HOST)%"),
        ];
        let mut set = originals.to_vec();
        let mut if_absent = vec![("X-Forwarded-Host", "%REQ(:AUTHORITY)%"), ("X-Forwarded-Port", port)];
        if !client.trusts_forwarded_headers {
            set.append(&mut if_absent);
        }
        if !client.has_forwarded_scheme() {
            set.extend([("X-Forwarded-Scheme", scheme), ("X-Scheme", scheme)]);
            // Envoy keeps this header of every client once it reads X-Forwarded-For.
            if reads_header {
                set.push(("X-Forwarded-Proto", scheme));
            }
        }
        if has_certificates {
            set.push((CHAIN_HEADER, "%DOWNSTREAM_PEER_CHAIN_FINGERPRINTS_256%"));
        }

        // Behind a trusted proxy this is still the peer's address, and the routes replace it.
        set.push(("X-Real-IP", CLIENT_ADDRESS));
        let mut remove = vec!["Proxy"];
        if !reads_header {
            remove.push("X-Forwarded-For");
        }
        without_empty(json!({
            // Envoy doesn't set an empty value, so the client's own is removed first.
            "mutations": originals.map(|(name, _)| json!({"remove": name})),
            "set": header_list(&set),
            "addIfAbsent": header_list(&if_absent),
            "remove": remove,
            "removeOnMatch": [{"type": "RegularExpression", "value": INVALID_HEADER}],
        }))
    }
}

fn header_list(headers: &[(&str, &str)]) -> Vec<Value> {
    headers
        .iter()
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect()
}
