//! What the annotations of a Service ask its cloud load balancer to do with connections.

use gateway_documents::pointer::items_at;
use serde_json::Value;

/// The annotations that make a load balancer begin each connection with a PROXY protocol header.
const PROXY_PROTOCOL: [&str; 10] = [
    "service.beta.kubernetes.io/aws-load-balancer-proxy-protocol",
    "service.beta.kubernetes.io/do-loadbalancer-enable-proxy-protocol",
    "service.beta.kubernetes.io/linode-loadbalancer-default-proxy-protocol",
    "service.beta.kubernetes.io/oci-load-balancer-connection-proxy-protocol-version",
    "service.beta.kubernetes.io/scw-loadbalancer-proxy-protocol-v1",
    "service.beta.kubernetes.io/scw-loadbalancer-proxy-protocol-v2",
    "service.beta.kubernetes.io/scw-loadbalancer-send-proxy-v2",
    "load-balancer.hetzner.cloud/uses-proxyprotocol",
    "loadbalancer.openstack.org/proxy-protocol",
    "oci-network-load-balancer.oraclecloud.com/is-ppv2-enabled",
];

/// Their values that enable it for all ports. Scaleway also takes a list of ports.
const ENABLED: [&str; 6] = ["*", "true", "v1", "v2", "1", "2"];

const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const AZURE_RANGES: &str = "service.beta.kubernetes.io/azure-allowed-ip-ranges";
const AZURE_TAGS: &str = "service.beta.kubernetes.io/azure-allowed-service-tags";

const AWS_PROXY_PORTS: &str = "service.beta.kubernetes.io/aws-load-balancer-proxy-protocol-per-target-group";
const AWS_ATTRIBUTES: &str = "service.beta.kubernetes.io/aws-load-balancer-target-group-attributes";
pub(super) const AWS_CERTIFICATE: &str = "service.beta.kubernetes.io/aws-load-balancer-ssl-cert";
const AWS_TLS_PORTS: &str = "service.beta.kubernetes.io/aws-load-balancer-ssl-ports";
const AWS_BACKEND_PROTOCOL: &str = "service.beta.kubernetes.io/aws-load-balancer-backend-protocol";

/// The annotation with which the load balancer of `service` sends a PROXY protocol header at the TCP port `number`.
pub(super) fn proxy_header(service: &Value, number: i64) -> Option<&'static str> {
    let has_port = |ports: &str| items(ports).any(|listed| listed.parse() == Ok(number));
    for name in PROXY_PROTOCOL {
        if annotation(service, name).is_some_and(|value| ENABLED.contains(&value) || has_port(value)) {
            return Some(name);
        }
    }

    // On AWS, the list of ports overrides the attributes of a port, and those override the attributes of all ports.
    if let Some(ports) = annotation(service, AWS_PROXY_PORTS) {
        return has_port(ports).then_some(AWS_PROXY_PORTS);
    }
    for name in [format!("{AWS_ATTRIBUTES}.{number}"), AWS_ATTRIBUTES.to_owned()] {
        let mut attributes = items(annotation(service, &name).unwrap_or_default());
        if let Some(value) = attributes.find_map(|attribute| attribute.strip_prefix("proxy_protocol_v2.enabled=")) {
            return (value == "true").then_some(AWS_ATTRIBUTES);
        }
    }
    None
}

/// The only clients that the load balancer of `service` admits; empty for all. The field overrides the annotations.
pub(super) fn source_ranges(service: &Value) -> Vec<String> {
    let of_field = items_at(service, "/spec/loadBalancerSourceRanges");
    if !of_field.is_empty() {
        return of_field.iter().filter_map(Value::as_str).map(str::to_owned).collect();
    }
    let mut ranges = Vec::new();
    for name in [SOURCE_RANGES, AZURE_RANGES, AZURE_TAGS] {
        ranges.extend(items(annotation(service, name).unwrap_or_default()).map(str::to_owned));
    }
    ranges
}

/// The items of a list with commas.
fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// The annotation with which the load balancer of `service` terminates TLS at a port, and forwards plaintext.
pub(super) fn tls_termination(service: &Value, port_name: &str, number: i64) -> Option<&'static str> {
    annotation(service, AWS_CERTIFICATE)?;
    if matches!(annotation(service, AWS_BACKEND_PROTOCOL), Some("ssl" | "https")) {
        return None;
    }
    let mut ports = items(annotation(service, AWS_TLS_PORTS).unwrap_or("*"));
    let is_listed = ports.any(|listed| listed == "*" || listed == port_name || listed.parse() == Ok(number));
    is_listed.then_some(AWS_CERTIFICATE)
}

/// The value of an annotation, if `service` has a load balancer.
fn annotation<'s>(service: &'s Value, name: &str) -> Option<&'s str> {
    if service.pointer("/spec/type")? != "LoadBalancer" {
        return None;
    }
    let value = service.pointer("/metadata/annotations")?.get(name)?.as_str()?;
    (!value.is_empty()).then_some(value)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn service(annotations: &Value) -> Value {
        json!({"metadata": {"annotations": annotations}, "spec": {"type": "LoadBalancer"}})
    }

    #[test]
    fn proxy_header_is_sent_only_by_a_load_balancer_with_an_enabling_value() {
        let [name, ..] = PROXY_PROTOCOL;
        let mut enabled = service(&json!({name: "*"}));
        assert_eq!(proxy_header(&enabled, 80), Some(name));
        assert_eq!(proxy_header(&service(&json!({name: "false"})), 80), None);
        enabled["spec"]["type"] = json!("ClusterIP");
        assert_eq!(proxy_header(&enabled, 80), None);
    }

    #[test]
    fn proxy_header_of_each_port_follows_the_annotation_with_precedence() {
        let [everywhere, ..] = PROXY_PROTOCOL;
        let enabled = "stickiness.enabled=true, proxy_protocol_v2.enabled=true";
        let of_443 = format!("{AWS_ATTRIBUTES}.443");
        let scaleway = "service.beta.kubernetes.io/scw-loadbalancer-proxy-protocol-v2";
        for (annotations, expected) in [
            (json!({AWS_ATTRIBUTES: enabled}), [true, true]),
            (json!({AWS_ATTRIBUTES: "stickiness.enabled=true"}), [false, false]),
            (
                json!({AWS_ATTRIBUTES: enabled, of_443: "proxy_protocol_v2.enabled=false"}),
                [true, false],
            ),
            (
                json!({AWS_ATTRIBUTES: enabled, AWS_PROXY_PORTS: "22, 443"}),
                [false, true],
            ),
            (json!({everywhere: "*", AWS_PROXY_PORTS: "80"}), [true, true]),
            (json!({scaleway: "80,8443"}), [true, false]),
        ] {
            let found = [80, 443].map(|port| proxy_header(&service(&annotations), port).is_some());
            assert_eq!(found, expected, "{annotations}");
        }
    }

    #[test]
    fn source_ranges_come_from_the_annotation_unless_the_field_has_some() {
        let mut limited = service(&json!({SOURCE_RANGES: "10.0.0.0/8, 192.0.2.0/24"}));
        assert_eq!(source_ranges(&limited), ["10.0.0.0/8", "192.0.2.0/24"]);
        limited["spec"]["loadBalancerSourceRanges"] = json!(["10.1.0.0/16"]);
        assert_eq!(source_ranges(&limited), ["10.1.0.0/16"]);
    }

    #[test]
    fn tls_is_terminated_at_the_listed_ports_unless_the_backend_protocol_has_tls() {
        for (annotations, is_terminated) in [
            (json!({AWS_CERTIFICATE: "arn"}), true),
            (json!({AWS_CERTIFICATE: "arn", AWS_TLS_PORTS: "8443, 443"}), true),
            (json!({AWS_CERTIFICATE: "arn", AWS_TLS_PORTS: "https-443"}), true),
            (json!({AWS_CERTIFICATE: "arn", AWS_TLS_PORTS: "8443"}), false),
            (json!({AWS_CERTIFICATE: "arn", AWS_BACKEND_PROTOCOL: "ssl"}), false),
            (json!({AWS_TLS_PORTS: "443"}), false),
        ] {
            let found = tls_termination(&service(&annotations), "https-443", 443);
            assert_eq!(found.is_some(), is_terminated, "{annotations}");
        }
    }
}
