//! What the annotations of a Service ask its cloud load balancer to do with connections.

use serde_json::Value;

/// The annotations that make a load balancer begin each connection with a PROXY protocol header.
const PROXY_PROTOCOL: [&str; 7] = [
    "service.beta.kubernetes.io/aws-load-balancer-proxy-protocol",
    "service.beta.kubernetes.io/do-loadbalancer-enable-proxy-protocol",
    "service.beta.kubernetes.io/linode-loadbalancer-default-proxy-protocol",
    "service.beta.kubernetes.io/scw-loadbalancer-proxy-protocol-v1",
    "service.beta.kubernetes.io/scw-loadbalancer-proxy-protocol-v2",
    "load-balancer.hetzner.cloud/uses-proxyprotocol",
    "loadbalancer.openstack.org/proxy-protocol",
];

/// Their values that enable it for all ports.
const ENABLED: [&str; 4] = ["*", "true", "v1", "v2"];

const AWS_CERTIFICATE: &str = "service.beta.kubernetes.io/aws-load-balancer-ssl-cert";
const AWS_TLS_PORTS: &str = "service.beta.kubernetes.io/aws-load-balancer-ssl-ports";
const AWS_BACKEND_PROTOCOL: &str = "service.beta.kubernetes.io/aws-load-balancer-backend-protocol";

/// The annotation with which the load balancer of `service` sends a PROXY protocol header.
pub(super) fn proxy_header(service: &Value) -> Option<&'static str> {
    let is_enabled = |name: &&str| annotation(service, name).is_some_and(|value| ENABLED.contains(&value));
    PROXY_PROTOCOL.into_iter().find(is_enabled)
}

/// The annotation with which the load balancer of `service` terminates TLS at a port, and forwards plaintext.
pub(super) fn tls_termination(service: &Value, port_name: &str, number: i64) -> Option<&'static str> {
    annotation(service, AWS_CERTIFICATE)?;
    if matches!(annotation(service, AWS_BACKEND_PROTOCOL), Some("ssl" | "https")) {
        return None;
    }
    let mut ports = annotation(service, AWS_TLS_PORTS)
        .unwrap_or("*")
        .split(',')
        .map(str::trim);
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
        assert_eq!(proxy_header(&enabled), Some(name));
        assert_eq!(proxy_header(&service(&json!({name: "false"}))), None);
        enabled["spec"]["type"] = json!("ClusterIP");
        assert_eq!(proxy_header(&enabled), None);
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
