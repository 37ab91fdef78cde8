//! What becomes of the annotations and ports of the controller's Service.

use gateway_convert::conversion::Conversion;
use serde_json::{Map, Value, json};

use crate::installations::{app, controller, envoy_service, undecided, with_release};
use crate::{checked, ingress, objects_of};

const AWS: &str = "service.beta.kubernetes.io/aws-load-balancer-";

/// The conversion for a Service whose ports 80 and 443 have these targets.
fn behind(annotations: &Value, [http, https]: [&str; 2]) -> Conversion {
    let ports =
        json!([{"name": "http", "port": 80, "targetPort": http}, {"name": "https", "port": 443, "targetPort": https}]);
    let service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "front", "namespace": "edge", "annotations": annotations},
        "spec": {"type": "LoadBalancer", "selector": {"app": "edge"}, "ports": ports},
    });
    checked(&[app(), controller("v1.15.1", &[]), service])
}

fn aws(settings: &[(&str, &str)]) -> Value {
    Map::from_iter(
        settings
            .iter()
            .map(|(name, value)| (format!("{AWS}{name}"), json!(value))),
    )
    .into()
}

#[test]
fn annotation_is_copied_or_left_out_by_its_exact_name() {
    for (name, is_copied, needs_decision) in [
        (
            "service.beta.kubernetes.io/aws-load-balancer-connection-idle-timeout",
            true,
            false,
        ),
        (
            "service.beta.kubernetes.io/azure-load-balancer-tcp-idle-timeout",
            true,
            false,
        ),
        ("service.beta.kubernetes.io/do-loadbalancer-certificate-id", true, false),
        (
            "service.beta.kubernetes.io/linode-loadbalancer-firewall-id",
            true,
            false,
        ),
        ("service.beta.kubernetes.io/do-loadbalancer-hostname", false, true),
        ("service.beta.kubernetes.io/azure-pls-name", false, true),
        ("networking.gke.io/load-balancer-ip-addresses", false, true),
        ("external-dns.alpha.kubernetes.io/internal-hostname", false, true),
        ("metallb.io/ip-allocated-from-pool", false, false),
        ("example.com/firewall-id", true, true),
    ] {
        let conversion = behind(&json!({name: "1"}), ["http", "http"]);
        assert_eq!(
            envoy_service(&conversion)["annotations"][name] == "1",
            is_copied,
            "{name}"
        );
        assert_eq!(conversion.summary.needs_decision(), needs_decision, "{name}");
    }
}

#[test]
fn health_check_of_nginx_pods_becomes_that_of_envoy_and_one_of_nodes_needs_a_decision() {
    let of_pods = |port, path| {
        aws(&[
            ("nlb-target-type", "ip"),
            ("healthcheck-port", port),
            ("healthcheck-path", path),
        ])
    };
    let conversion = behind(&of_pods("10254", "/healthz"), ["http", "https"]);
    assert_eq!(envoy_service(&conversion)["annotations"], of_pods("19003", "/ready"));
    assert!(!conversion.summary.needs_decision());

    let of_nodes = behind(&aws(&[("healthcheck-port", "10254")]), ["http", "https"]);
    assert_eq!(envoy_service(&of_nodes).get("annotations"), None);
    assert_eq!(undecided(&of_nodes.summary.controller), ["Service"]);
}

#[test]
fn load_balancer_that_terminates_tls_gets_plain_http_on_port_443() {
    let with_ports = |ports| aws(&[("ssl-cert", "arn"), ("ssl-ports", ports)]);
    let values =
        json!({"controller": {"service": {"annotations": with_ports("https"), "targetPorts": {"https": "http"}}}});
    for conversion in [
        behind(&with_ports("https"), ["http", "http"]),
        with_release(&[app()], "ingress-nginx", values),
    ] {
        assert_eq!(envoy_service(&conversion)["annotations"], with_ports("443"));
        let listener = &objects_of(&conversion, "Gateway")[0]["spec"]["listeners"][1];
        assert!(listener["protocol"] == "HTTP" && listener["port"] == 443, "{listener}");
        for route in objects_of(&conversion, "HTTPRoute") {
            assert_eq!(route["spec"]["parentRefs"][0].get("sectionName"), None);
        }
        assert!(!conversion.summary.needs_decision());
    }
}

#[test]
fn load_balancer_that_would_lose_https_a_port_or_its_redirect_needs_a_decision() {
    for (ports, targets, subject) in [
        ("https", ["http", "https"], "default certificate"),
        ("https,5432", ["http", "http"], "Service"),
        ("https", ["tohttps", "http"], "Service"),
    ] {
        let conversion = behind(&aws(&[("ssl-cert", "arn"), ("ssl-ports", ports)]), targets);
        assert_eq!(
            undecided(&conversion.summary.controller),
            [subject],
            "{ports} {targets:?}"
        );
    }
}

#[test]
fn service_without_port_80_or_with_other_numbers_needs_a_decision() {
    for service in [json!({"enableHttp": false}), json!({"ports": {"https": 8443}})] {
        let conversion = with_release(&[app()], "ingress-nginx", json!({"controller": {"service": service}}));
        assert_eq!(undecided(&conversion.summary.controller), ["Service"], "{service}");
    }
}

#[test]
fn redirect_that_loops_behind_a_load_balancer_with_tls_needs_a_decision() {
    let redirected = ingress("app", "a.example.com/", &[("force-ssl-redirect", "true")]);
    let values = json!({"controller": {"service": {"targetPorts": {"https": "http"}}}});
    let conversion = with_release(&[redirected], "ingress-nginx", values);
    assert_eq!(
        undecided(&conversion.summary.ingresses["app/app"].notes),
        ["redirect to HTTPS"]
    );
}
