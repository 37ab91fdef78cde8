//! The policies that give a whole Gateway the defaults of ingress-nginx, and those that ask for client certificates.

use serde_json::{Value, json};

use super::gateway::{Gateway, HTTP};
use super::objects::{Kind, Objects, suffixed, without_empty};
use crate::controller::{ClientAddress, Controller};
use crate::nginx::servers::Servers;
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
    // nginx matches the decoded path. If a host has several, an escaped slash must not select another one than there.
    let has_paths = servers
        .values()
        .any(|it| it.locations.len() > 1 || it.snippet().is_some_and(|(_, it)| !it.locations.is_empty()));
    let difference = match has_paths {
        true => {
            "backends get the normalized path, with / for %2F; path.escapedSlashesAction: KeepUnchanged keeps %2F, \
                 but then a request can bypass the rule for a path"
        }
        false => "backends get the path with merged slashes and without dot segments",
    };
    summary.controller.approximated("request path", difference);
    let has_forward_auth = servers
        .values()
        .flat_map(|it| &it.sources)
        .any(|it| it.settings.forward_auth.is_some());
    let client = ClientSettings {
        controller,
        has_paths,
        has_forward_auth,
    };
    let key = &gateway.key;
    let whole = Kind::Gateway.reference(&gateway.key.name);
    let mut add = |kind, key: &_, spec| {
        let name = objects.add(kind, key, None, spec);
        objects.edit(kind, &gateway.key.namespace, &name, |it| {
            it.comments.push(DEFAULTS.to_owned())
        });
    };
    add(Kind::ClientTrafficPolicy, key, client.spec(whole.clone(), true, None));
    add(
        Kind::ClientTrafficPolicy,
        &suffixed(key, HTTP),
        client.spec(section(whole.clone(), HTTP), false, None),
    );
    add(Kind::BackendTrafficPolicy, key, backend_spec(&whole, controller));
    for (host, (set, listener)) in &gateway.listeners {
        let Some((source, certificates)) = servers.get(host).and_then(|it| it.client_certificates()) else {
            continue;
        };
        // It is the source of the ListenerSet, so that it is printed and applied before that.
        let secret = objects.refer(
            Kind::ClientTrafficPolicy,
            set,
            Some(set),
            "Secret",
            &certificates.secret,
        );
        let crl = certificates.has_crl.then(|| json!({"refs": [secret]}));
        let validation = without_empty(json!({"caCertificateRefs": [secret], "crl": crl}));
        let spec = client.spec(
            section(Kind::ListenerSet.reference(&set.name), listener),
            true,
            Some(validation),
        );
        let name = objects.add(Kind::ClientTrafficPolicy, set, Some(set), spec);
        let comment = format!(
            "The client certificates of Ingress {}. It replaces the Gateway's policy.",
            source.ingress.key
        );
        objects.edit(Kind::ClientTrafficPolicy, &set.namespace, &name, |it| {
            it.comments.push(comment)
        });
    }
}

fn section(mut reference: Value, name: &str) -> Value {
    reference
        .as_object_mut()
        .map(|fields| fields.insert("sectionName".to_owned(), name.into()));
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
        let hsts = controller.hsts.as_ref().filter(|_| is_secure);
        let headers = json!({
            "requestID": "PreserveOrGenerate",
            "withUnderscoresAction": if controller.allows_underscores { "Allow" } else { "DropHeader" },
            "host": {"stripTrailingHostDot": true},
            "earlyRequestHeaders": self.request_headers(is_secure, validation.is_some()),
            "lateResponseHeaders": hsts.map(|value| json!({"addIfAbsent": [{"name": "Strict-Transport-Security", "value": value}]})),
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
        remove.extend(
            (!matches!(controller.client_address, ClientAddress::ForwardedFor(_))).then_some("X-Forwarded-For"),
        );
        remove.extend(CERTIFICATE_HEADERS.into_iter().filter(|_| has_certificates));
        let pairs = |pairs: Vec<(&str, &str)>| {
            pairs
                .into_iter()
                .map(|(name, value)| json!({"name": name, "value": value}))
                .collect::<Vec<_>>()
        };
        without_empty(json!({"set": pairs(set), "addIfAbsent": pairs(if_absent), "remove": remove}))
    }
}
