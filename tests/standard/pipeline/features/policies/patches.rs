//! EnvoyPatchPolicy: a failed patch is reported, blocks no other policy, and applies once its resource exists.

use gateway_pipeline::PipelineOutput;
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_translate::status::object::{HeldFleets, Statuses};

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

const LISTENER: &str = "listener.v3.Listener";

/// The policy `infra/by-hand`, with one operation on the resource `name`.
fn patch_of(kind: &str, name: &str, operation: &str) -> String {
    patch("by-hand", "any", operation)
        .replace("cluster.v3.Cluster", kind)
        .replace("httproute/shop/any/rule/0", name)
}

#[test]
fn patch_can_add_a_filter_of_the_contrib_build_or_any_type_as_a_typed_struct() {
    for config in [
        "'@type': type.googleapis.com/envoy.extensions.filters.http.golang.v3alpha.Config, libraryId: a, \
         libraryPath: /a.so, pluginName: a, \
         pluginConfig: {'@type': type.googleapis.com/xds.type.v3.TypedStruct, value: {rules: [deny]}}",
        "'@type': type.googleapis.com/envoy.extensions.filters.http.language.v3alpha.Language, defaultLanguage: en, \
         supportedLanguages: [en]",
        "'@type': type.googleapis.com/udpa.type.v1.TypedStruct, typeUrl: a/example.Own, value: {a: b}",
    ] {
        let filter = format!("{{name: added, typedConfig: {{{config}}}}}");
        let path = "/default_filter_chain/filters/0/typed_config/http_filters/0";
        let policy = patch_of(
            LISTENER,
            "infra/edge/http",
            &format!("op: add, path: {path}, value: {filter}"),
        );
        let proxy = Pipeline::new(&[GATEWAY, &policy]).proxy("infra/edge");
        let filters = proxy
            .listener("infra/edge/http")
            .pointer("/defaultFilterChain/filters/0/typedConfig/httpFilters");
        let expected = serde_yaml::from_str(&filter).unwrap();
        assert!(
            filters.unwrap().as_array().unwrap().contains(&expected),
            "{filter}: {filters:?}"
        );
    }
}

/// A Gateway with the listeners `http` and `other`. The Routes `a` and `b` are on the first, and `c` is on the second.
fn two_listeners() -> Pipeline {
    let other = "  listeners:\n  - {name: other, protocol: HTTP, port: 8081, allowedRoutes: {namespaces: {from: All}}}";
    let route = |name: &str, listener: &str| {
        let spec = format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]");
        http_route(name, &spec).replace("name: edge,", &format!("name: edge, sectionName: {listener},"))
    };
    Pipeline::new(&[
        &GATEWAY.replace("  listeners:", other),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &route("a", "http"),
        &route("b", "http"),
        &route("c", "other"),
    ])
}

fn with_statuses<T>(output: &PipelineOutput, read: impl FnOnce(&Statuses<'_>) -> T) -> T {
    read(&Statuses {
        resources: &output.resources,
        config: &output.config,
        translation: &output.translation,
        live: None,
        held: &HeldFleets::new(),
        served: &output.xds_build_report(),
    })
}

/// The objects that report an unapplied patch in `broken`, and that the agent rewrites on the way from `good` and back.
fn statuses_that_report_it(good: &Statuses<'_>, broken: &Statuses<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for subject in broken.changed_since(good).intersection(&good.changed_since(broken)) {
        let status = broken.desired_status(subject).status.unwrap_or_default();
        if status.to_string().contains("PatchNotApplied") {
            names.push(subject.key.name.to_string());
        }
    }
    names
}

#[test]
fn unapplied_patch_is_reported_by_the_gateway_and_by_only_the_routes_that_it_was_for() {
    let fails = "op: add, path: /no_such_field, value: 1";
    let routes = "route.v3.RouteConfiguration";
    let cluster = "cluster.v3.Cluster";
    let applies = patch_of(LISTENER, "infra/edge/http", "op: add, path: /stat_prefix, value: a");
    let mut pipeline = two_listeners();
    let good = pipeline.output().clone();
    for (policy, expected) in [
        (patch_of(LISTENER, "infra/edge/http", fails), "edge a b"),
        (patch_of(LISTENER, "tcp-8081", fails), "edge c"),
        (patch_of(LISTENER, "infra/edge/misspelled", fails), "edge a b c"),
        (patch_of(routes, "infra/edge/other", fails), "edge c"),
        (
            patch_of(routes, "infra/edge/http", "op: add, path: /virtual_hosts/-, value: {}"),
            "edge",
        ),
        (patch_of(cluster, "httproute/shop/b/rule/0", fails), "edge b"),
        (patch_of(cluster, "httproute/shop/deleted/rule/0", fails), "edge"),
        (
            applies.replace("kind: Gateway, name: edge", "kind: GatewayClass, name: eg"),
            "edge a b",
        ),
        (applies, ""),
    ] {
        pipeline.write("patch.yaml", &[&policy]);
        let mut explained = Vec::new();
        for (kind, namespace, name) in [
            ("Gateway", "infra", "edge"),
            ("HTTPRoute", "shop", "a"),
            ("HTTPRoute", "shop", "b"),
            ("HTTPRoute", "shop", "c"),
        ] {
            if pipeline.explain(kind, namespace, name).to_string().contains("EGX-3104") {
                explained.push(name);
            }
        }
        assert_eq!(explained.join(" "), expected, "{policy}");

        let written = with_statuses(&good, |good| {
            with_statuses(pipeline.output(), |broken| statuses_that_report_it(good, broken))
        });
        assert_eq!(written.join(" "), expected, "{policy}");
    }
}
