//! The connections to the backend: protocol, TLS, timeouts and load balancing.

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::reader::{Annotations, Closure};
use crate::input::Input;
use crate::nginx::url::is_hostname;
use crate::syntax::{duration, is_header_name};

#[derive(Debug, Default)]
pub(crate) struct Upstream {
    /// `tls` of a Backend.
    pub(crate) tls: Option<Value>,
}

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input, traffic: &mut Map<String, Value>) -> Upstream {
    const NAME: &str = "backend-protocol";
    let protocol = annotations.take(NAME).unwrap_or("HTTP").to_ascii_uppercase();
    match protocol.as_str() {
        "HTTP" | "HTTPS" => {}
        "GRPC" | "GRPCS" => {
            annotations.notes.approximated(
                NAME,
                "the backend gets HTTP/2 only from clients that use it, as gRPC clients do",
            );
            traffic.insert("useClientProtocol".to_owned(), true.into());
        }
        "AUTO_HTTP" => annotations
            .notes
            .approximated(NAME, "the backend always gets plain HTTP"),
        "FCGI" | "AJP" => annotations.notes.not_converted(
            NAME,
            "Envoy lacks this protocol; put an HTTP server in front of the backend",
        ),
        _ => annotations.notes.not_needed(NAME, "ingress-nginx ignores this value"),
    }

    if let Some(timeout) = timeout(annotations) {
        traffic.insert("timeout".to_owned(), timeout);
    }
    if let Some(load_balancer) = load_balancer(annotations) {
        traffic.insert("loadBalancer".to_owned(), load_balancer);
    }

    let tls = match protocol.as_str() {
        "HTTPS" | "GRPCS" => Some(tls(annotations, input)),
        _ => None,
    };
    // An invalid reference makes ingress-nginx refuse the requests, whatever the protocol.
    match annotations.reference("proxy-ssl-secret", Closure::Paths) {
        Some(secret) if input.secrets.contains_key(&secret) => annotations
            .notes
            .not_needed("proxy-ssl-secret", "the backend doesn't use TLS"),
        Some(_) => annotations.close(
            "proxy-ssl-secret",
            "ingress-nginx responds with 503 if its Secret is missing; add that to the input",
        ),
        None => {}
    }
    annotations.ignore(
        "proxy-ssl-",
        "it has no effect without TLS to the backend and proxy-ssl-secret",
    );
    Upstream { tls }
}

/// `tls` of a Backend.
fn tls(annotations: &mut Annotations<'_>, input: &Input) -> Value {
    let secret = annotations.reference("proxy-ssl-secret", Closure::Paths);
    let Some(secret) = secret else {
        return json!({"insecureSkipVerify": true});
    };
    let mut tls = server_verification(annotations, &secret);

    if let Some(certificate) = client_certificate(annotations, input, &secret)
        && let Some(fields) = tls.as_object_mut()
    {
        fields.insert("clientCertificateRef".to_owned(), certificate);
    }

    for name in ["proxy-ssl-ciphers", "proxy-ssl-protocols", "proxy-ssl-verify-depth"] {
        if annotations.take(name).is_some() {
            annotations
                .notes
                .approximated(name, "Envoy's default applies; see tls of the Backend");
        }
    }
    tls
}

/// The fields of `tls` that name and verify the backend. `secret` has the CA.
fn server_verification(annotations: &mut Annotations<'_>, secret: &ObjectKey) -> Value {
    let server_name = annotations.valid("proxy-ssl-name", |name| is_hostname(name) && !name.starts_with('*'));
    let sends_name = annotations.take("proxy-ssl-server-name") == Some("on");

    if annotations.take("proxy-ssl-verify") == Some("on") {
        if let Some(name) = server_name
            && secret.namespace == annotations.ingress.key.namespace
        {
            return json!({"caCertificateRefs": [secret_reference(secret)], "sni": name});
        }
        let why = "verification needs proxy-ssl-name, and the Secret in the Ingress's namespace; set both";
        annotations.close("proxy-ssl-verify", why);
        return json!({"insecureSkipVerify": true});
    }

    match server_name {
        Some(name) if sends_name => json!({"insecureSkipVerify": true, "sni": name}),
        _ => json!({"insecureSkipVerify": true}),
    }
}

/// The reference to `secret`, if it has a client certificate that a Backend can use.
fn client_certificate(annotations: &mut Annotations<'_>, input: &Input, secret: &ObjectKey) -> Option<Value> {
    let is_local = secret.namespace == annotations.ingress.key.namespace;
    match input.secrets.get(secret) {
        Some(data) if !data.contains_key("tls.crt") => None,
        Some(_) if is_local => Some(secret_reference(secret)),
        _ => {
            let closest = "the Secret isn't in the input or in this namespace; if it has a client certificate, set \
                           tls.clientCertificateRef of the Backend";
            annotations.notes.not_converted("proxy-ssl-secret", closest);
            None
        }
    }
}

fn secret_reference(secret: &ObjectKey) -> Value {
    json!({"group": "", "kind": "Secret", "name": &*secret.name})
}

/// The timeouts that differ from the controller's.
fn timeout(annotations: &mut Annotations<'_>) -> Option<Value> {
    let controller = annotations.controller;
    let connect = annotations.number("proxy-connect-timeout");
    let read = annotations.number("proxy-read-timeout");
    let send = annotations.number("proxy-send-timeout");

    let idle = read
        .unwrap_or(controller.read_seconds)
        .max(send.unwrap_or(controller.send_seconds));
    for (name, seconds) in [("proxy-read-timeout", read), ("proxy-send-timeout", send)] {
        if seconds.is_some_and(|seconds| seconds != idle) {
            annotations.notes.approximated(
                name,
                &format!("Envoy has one idle timeout for both directions: {idle} s"),
            );
        }
    }

    let mut timeout = Map::new();
    if let Some(seconds) = connect
        && seconds != controller.connect_seconds
        && seconds > 0
    {
        timeout.insert("tcp".to_owned(), json!({"connectTimeout": duration(seconds)}));
    }
    if idle != controller.read_seconds.max(controller.send_seconds) {
        timeout.insert("http".to_owned(), json!({"streamIdleTimeout": duration(idle)}));
    }
    (!timeout.is_empty()).then(|| timeout.into())
}

/// `loadBalancer` of a BackendTrafficPolicy. A cookie takes precedence over a variable, and both over the load.
fn load_balancer(annotations: &mut Annotations<'_>) -> Option<Value> {
    let by_cookie = hash_by_cookie(annotations);
    annotations.ignore("session-cookie-", "it has no effect here");
    annotations.ignore("affinity-", "it has no effect here");
    let by_variable = hash_by_variable(annotations);
    let is_by_load = annotations.take("load-balance") == Some("ewma");
    if is_by_load {
        annotations
            .notes
            .approximated("load-balance", "Envoy prefers the endpoint with fewer open requests");
    }

    match by_cookie.or(by_variable) {
        Some(hash) => Some(json!({"type": "ConsistentHash", "consistentHash": hash})),
        None if is_by_load => Some(json!({"type": "LeastRequest"})),
        None => None,
    }
}

/// `consistentHash` for `affinity: cookie`.
fn hash_by_cookie(annotations: &mut Annotations<'_>) -> Option<Value> {
    annotations.valid("affinity", |kind| kind == "cookie")?;
    annotations.notes.approximated(
        "affinity",
        "existing sessions can move to another pod once, at the switch; the cookie has the path / by default, and is Secure \
         if the Ingress has a certificate",
    );
    if annotations.flag("session-cookie-conditional-samesite-none", false) {
        let difference = "old browsers get SameSite=None too";
        annotations
            .notes
            .approximated("session-cookie-conditional-samesite-none", difference);
    }
    if annotations.take("affinity-mode") == Some("persistent") {
        annotations.notes.approximated(
            "affinity-mode",
            "some sessions move when pods are added; sessionPersistence of an HTTPRoute keeps them",
        );
    }

    let name = annotations
        .valid("session-cookie-name", is_header_name)
        .unwrap_or("INGRESSCOOKIE");
    let max_age = annotations.number("session-cookie-max-age");
    let expires = annotations.number("session-cookie-expires");
    // With a lifetime of 0, Envoy sets a session cookie.
    let ttl = duration(max_age.or(expires).unwrap_or(0));
    let attributes = cookie_attributes(annotations);
    Some(json!({"type": "Cookie", "cookie": {"name": name, "ttl": ttl, "attributes": attributes}}))
}

fn cookie_attributes(annotations: &mut Annotations<'_>) -> Map<String, Value> {
    let is_plain = |text: &str| text.chars().all(|c| c.is_ascii_graphic() && c != ';');
    let mut attributes = Map::new();
    for (attribute, default) in [("Path", Some("/")), ("Domain", None), ("SameSite", None)] {
        let name = format!("session-cookie-{}", attribute.to_ascii_lowercase());
        if let Some(value) = annotations.valid(&name, is_plain).or(default) {
            attributes.insert(attribute.to_owned(), value.into());
        }
    }
    if annotations.flag("session-cookie-secure", false) || !annotations.ingress.tls.is_empty() {
        attributes.insert("Secure".to_owned(), "true".into());
    }
    attributes
}

/// `consistentHash` for `upstream-hash-by`.
fn hash_by_variable(annotations: &mut Annotations<'_>) -> Option<Value> {
    let hash = variable_hash(annotations.take("upstream-hash-by")?);
    if hash.is_none() {
        annotations.notes.not_converted(
            "upstream-hash-by",
            "loadBalancer.consistentHash takes an address, headers, a cookie or parameters",
        );
    }
    hash
}

/// `consistentHash` for one nginx variable; `None` for any other text.
fn variable_hash(text: &str) -> Option<Value> {
    let header = |name: &str| json!({"type": "Headers", "headers": [{"name": name}]});
    let variable = text.strip_prefix('$').filter(|name| is_header_name(name))?;
    Some(match (variable, variable.split_once('_')) {
        ("remote_addr" | "binary_remote_addr", _) => json!({"type": "SourceIP"}),
        ("request_uri", _) => header(":path"),
        ("host" | "http_host", _) => header(":authority"),
        (_, Some(("http", name))) => header(&name.replace('_', "-")),
        (_, Some(("cookie", name))) => json!({"type": "Cookie", "cookie": {"name": name}}),
        (_, Some(("arg", name))) => json!({"type": "QueryParams", "queryParams": [{"name": name}]}),
        _ => return None,
    })
}
