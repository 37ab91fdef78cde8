//! The stand-in for a Gateway that isn't in the files. It admits all that refers to it, so that the rest is checked.

use gateway_documents::pointer::string_at;
use serde_json::{Value, json};

use super::references::Reference;

/// The name of the stand-ins for its GatewayClass and for the Secret of its listeners.
pub const ASSUMED: &str = "assumed";

/// The first port for a listener whose usual one is taken.
const FIRST_SPARE_PORT: u64 = 8000;

/// One listener of a stand-in.
struct Listener {
    name: String,
    protocol: &'static str,
    port: u64,
}

/// The protocol of the listener that `reference` needs, and the usual port of that.
fn protocol_and_port(reference: &Reference) -> (&'static str, u64) {
    let (referrer_kind, _) = &reference.from;
    let section = string_at(&reference.value, "/sectionName");
    let is_named_secure = ["https", "secure", "ssl", "tls"]
        .iter()
        .any(|word| section.contains(word));
    match referrer_kind.as_str() {
        "TCPRoute" => ("TCP", FIRST_SPARE_PORT),
        "UDPRoute" => ("UDP", FIRST_SPARE_PORT),
        "TLSRoute" => ("TLS", 8443),
        _ if is_named_secure || matches!(written_port(reference), Some(443 | 8443)) => ("HTTPS", 443),
        _ => ("HTTP", 80),
    }
}

fn written_port(reference: &Reference) -> Option<u64> {
    reference.value.get("port")?.as_u64()
}

/// The first port from `usual` on that none of `listeners` has.
fn free_port(listeners: &[Listener], usual: u64) -> u64 {
    let mut ports = std::iter::once(usual).chain(FIRST_SPARE_PORT..=u64::from(u16::MAX));
    let free = ports.find(|port| listeners.iter().all(|listener| listener.port != *port));
    free.unwrap_or(usual)
}

/// A listener for each name, port and protocol that `references` need.
fn listeners(references: &[&Reference]) -> Vec<Listener> {
    // The references that say the most come first, and a Route decides about the protocol before a policy does.
    let mut references = references.to_vec();
    references.sort_by_key(|reference| {
        let (referrer_kind, _) = &reference.from;
        let lacks_section = reference.value.get("sectionName").is_none();
        (
            lacks_section,
            written_port(reference).is_none(),
            !referrer_kind.ends_with("Route"),
        )
    });

    let mut listeners: Vec<Listener> = Vec::new();
    for reference in references {
        let (protocol, usual_port) = protocol_and_port(reference);
        let section = string_at(&reference.value, "/sectionName");
        let is_served = listeners.iter().any(|listener| match written_port(reference) {
            _ if !section.is_empty() => listener.name == section,
            Some(port) => listener.port == port,
            None => listener.protocol == protocol,
        });
        if is_served {
            continue;
        }
        let port = written_port(reference).unwrap_or_else(|| free_port(&listeners, usual_port));
        let name = if section.is_empty() {
            format!("{}-{port}", protocol.to_lowercase())
        } else {
            section.to_owned()
        };
        listeners.push(Listener { name, protocol, port });
    }

    if listeners.iter().all(|listener| listener.protocol != "HTTPS") {
        let port = free_port(&listeners, 443);
        let name = format!("https-{port}");
        let protocol = "HTTPS";
        listeners.push(Listener { name, protocol, port });
    }
    listeners
}

/// The manifest of a Gateway that admits all of `references`, without name and namespace.
pub(super) fn manifest(references: &[&Reference]) -> Value {
    let everywhere = json!({"namespaces": {"from": "All"}});
    let mut manifests = Vec::new();
    for Listener { name, protocol, port } in listeners(references) {
        let tls = match protocol {
            "HTTPS" => json!({"certificateRefs": [{"name": ASSUMED}]}),
            "TLS" => json!({"mode": "Passthrough"}),
            _ => Value::Null,
        };
        manifests
            .push(json!({"name": name, "protocol": protocol, "port": port, "tls": tls, "allowedRoutes": everywhere}));
    }
    json!({"spec": {"gatewayClassName": ASSUMED, "allowedListeners": everywhere, "listeners": manifests}})
}
