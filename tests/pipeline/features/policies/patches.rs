//! EnvoyPatchPolicy: a failed patch is reported, blocks no other policy, and applies once its resource exists.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

/// A policy with one operation on the cluster of `route`.
fn patch(name: &str, route: &str, operation: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: {name}, namespace: infra}}
spec:
  type: JSONPatch
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
    name: httproute/shop/{route}/rule/0
    operation: {{{operation}}}"
    )
}

#[test]
fn patch_policies_fail_separately_and_apply_once_their_resource_exists() {
    let rules = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";
    let mut pipeline = Pipeline::new(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &http_route("now", rules),
        &patch(
            "missing",
            "now",
            "op: replace, path: /outlier_detection/interval, value: 1s",
        ),
        &patch(
            "both",
            "now",
            "op: add, jsonPath: '$.circuit_breakers.thresholds[*]', path: /max_requests, value: 7",
        ),
        &patch("early", "later", "op: add, path: /alt_stat_name, value: patched"),
    ]);
    let programmed =
        |reason: &str| format!("ancestors: [{{conditions: [{{}}, {{type: Programmed, reason: {reason}}}]}}]");
    for (name, reason) in [
        ("missing", "Invalid"),
        ("both", "Programmed"),
        ("early", "ResourceNotFound"),
    ] {
        pipeline.expect_status("EnvoyPatchPolicy", &format!("infra/{name}"), &programmed(reason));
    }
    let proxy = pipeline.proxy("infra/edge");
    proxy.expect_cluster(
        "httproute/shop/now/rule/0",
        "circuitBreakers: {thresholds: [{maxRequests: 7}]}",
    );
    pipeline.write("later.yaml", &[&http_route("later", rules)]);
    pipeline.expect_status("EnvoyPatchPolicy", "infra/early", &programmed("Programmed"));
    pipeline
        .proxy("infra/edge")
        .expect_cluster("httproute/shop/later/rule/0", "altStatName: patched");
}

#[test]
fn patch_policy_with_an_unsupported_target_kind_is_invalid() {
    for kind in ["MyGateway", "HTTPRoute"] {
        let policy = patch("odd", "now", "op: add, path: /alt_stat_name, value: patched");
        let pipeline = Pipeline::new(&[GATEWAY, &policy.replace("kind: Gateway,", &format!("kind: {kind},"))]);
        let invalid = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
        pipeline.expect_status("EnvoyPatchPolicy", "infra/odd", invalid);
    }
}
