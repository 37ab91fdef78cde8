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
    traffic.extend(timeout(annotations).map(|it| ("timeout".to_owned(), it)));
    traffic.extend(load_balancer(annotations).map(|it| ("loadBalancer".to_owned(), it)));
    let tls = matches!(protocol.as_str(), "HTTPS" | "GRPCS").then(|| tls(annotations, input));
    annotations.ignore(
        "proxy-ssl-",
        "it has no effect without TLS to the backend and proxy-ssl-secret",
    );
    Upstream { tls }
}

fn tls(annotations: &mut Annotations<'_>, input: &Input) -> Value {
    let unverified = json!({"insecureSkipVerify": true});
    let secret = annotations.secret("proxy-ssl-secret", Closure::Paths);
    let name = annotations.parsed("proxy-ssl-name", |text| {
        Some(text).filter(|it| is_hostname(it) && !it.starts_with('*'))
    });
    let sends_name = annotations.take("proxy-ssl-server-name") == Some("on");
    let verifies = secret.is_some() && annotations.take("proxy-ssl-verify") == Some("on");
    let reference = |secret: &ObjectKey| json!({"group": "", "kind": "Secret", "name": &*secret.name});
    let local = secret
        .as_ref()
        .filter(|secret| secret.namespace == annotations.ingress.key.namespace);
    let mut tls = match (verifies, local, name) {
        (true, Some(secret), Some(name)) => json!({"caCertificateRefs": [reference(secret)], "sni": name}),
        (true, _, _) => {
            let why = "verification needs proxy-ssl-name, and the Secret in the Ingress's namespace; set both";
            annotations.close("proxy-ssl-verify", why);
            unverified
        }
        (false, _, Some(name)) if sends_name => json!({"insecureSkipVerify": true, "sni": name}),
        (false, _, _) => unverified,
    };
    let has_certificate = |secret: &ObjectKey| input.secrets.get(secret).map(|data| data.contains_key("tls.crt"));
    match (secret.as_ref().map(has_certificate), local, tls.as_object_mut()) {
        (None | Some(Some(false)), _, _) => {}
        (Some(Some(true)), Some(secret), Some(tls)) => drop(tls.insert("clientCertificateRef".to_owned(), reference(secret))),
        _ => annotations.notes.not_converted(
            "proxy-ssl-secret",
            "the Secret isn't in the input or in this namespace; if it has a client certificate, set tls.clientCertificateRef of the Backend",
        ),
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

/// The timeouts that differ from the controller's.
fn timeout(annotations: &mut Annotations<'_>) -> Option<Value> {
    let controller = annotations.controller;
    let [connect, read, send] =
        ["connect", "read", "send"].map(|it| annotations.number(&format!("proxy-{it}-timeout")));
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
    if let Some(seconds) = connect.filter(|it| *it != controller.connect_seconds && *it > 0) {
        timeout.insert("tcp".to_owned(), json!({"connectTimeout": duration(seconds)}));
    }
    if idle != controller.read_seconds.max(controller.send_seconds) {
        timeout.insert("http".to_owned(), json!({"streamIdleTimeout": duration(idle)}));
    }
    (!timeout.is_empty()).then(|| timeout.into())
}

fn load_balancer(annotations: &mut Annotations<'_>) -> Option<Value> {
    let consistent = |hash: Value| json!({"type": "ConsistentHash", "consistentHash": hash});
    let by_cookie = annotations
        .parsed("affinity", |it| (it == "cookie").then_some(()))
        .map(|()| cookie_hash(annotations));
    annotations.ignore("session-cookie-", "it has no effect here");
    annotations.ignore("affinity-", "it has no effect here");
    let by_variable = annotations.take("upstream-hash-by").and_then(|text| {
        let hash = variable_hash(text);
        if hash.is_none() {
            annotations.notes.not_converted(
                "upstream-hash-by",
                "loadBalancer.consistentHash takes an address, headers, a cookie or parameters",
            );
        }
        hash
    });
    let by_load = annotations.take("load-balance").filter(|it| *it == "ewma").map(|_| {
        annotations
            .notes
            .approximated("load-balance", "Envoy prefers the endpoint with fewer open requests");
        json!({"type": "LeastRequest"})
    });
    by_cookie.or(by_variable).map(consistent).or(by_load)
}

fn cookie_hash(annotations: &mut Annotations<'_>) -> Value {
    annotations.notes.approximated(
        "affinity",
        "existing sessions can move to another pod once, at the switch",
    );
    if annotations.take("affinity-mode") == Some("persistent") {
        annotations.notes.approximated(
            "affinity-mode",
            "some sessions move when pods are added; sessionPersistence of an HTTPRoute keeps them",
        );
    }
    let name = annotations.parsed("session-cookie-name", |text| Some(text).filter(|it| is_header_name(it)));
    let max_age = annotations.number("session-cookie-max-age");
    let expires = annotations.number("session-cookie-expires");
    let mut attributes = Map::new();
    for (attribute, default) in [("Path", Some("/")), ("Domain", None), ("SameSite", None)] {
        let is_plain = |text: &&str| text.chars().all(|it| it.is_ascii_graphic() && it != ';');
        let name = format!("session-cookie-{}", attribute.to_ascii_lowercase());
        let value = annotations
            .parsed(&name, |text| Some(text).filter(is_plain))
            .or(default);
        attributes.extend(value.map(|value| (attribute.to_owned(), value.into())));
    }
    if annotations.flag("session-cookie-secure", false) || !annotations.ingress.tls.is_empty() {
        attributes.insert("Secure".to_owned(), "true".into());
    }
    // With a lifetime of 0, Envoy sets a session cookie.
    let ttl = duration(max_age.or(expires).unwrap_or(0));
    json!({"type": "Cookie", "cookie": {"name": name.unwrap_or("INGRESSCOOKIE"), "ttl": ttl, "attributes": attributes}})
}

fn variable_hash(text: &str) -> Option<Value> {
    let header = |name: &str| json!({"type": "Headers", "headers": [{"name": name}]});
    let variable = text.strip_prefix('$').filter(|it| is_header_name(it))?;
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
