//! Endpoints that are served before their translation: they are those of that translation, or stay as they are.

use std::collections::BTreeSet;

use gateway_pipeline::PipelineOutput;
use gateway_pipeline::endpoints::{FollowedSlices, ServedTables, changed_owners};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::proxy_config::ProxyConfig;
use gateway_xds::table::ResourceType;
use proptest::prelude::*;
use proptest::sample::select;

const FLEET: &str = "infra/edge";
const CLUSTER: &str = "httproute/shop/web/rule/0";

const OLD_PODS: &str = "{addresses: [10.0.0.1], zone: a}, {addresses: [10.0.0.2], zone: b}";
const NEW_PODS: &str = "{addresses: [10.0.0.2], zone: b, conditions: {ready: false}}, {addresses: [10.0.0.3], zone: a},
  {addresses: [10.0.0.4], zone: b}";

const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";
const ON_ROUTE: &str = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}]";
const WEIGHTED_ZONES: &str =
    "loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 9}, {zone: c, weight: 0}]}}";

/// The Service and the ServiceImport `shop/cart`, which share a slice with these `pods`.
fn cart(pods: &str) -> String {
    format!(
        "
apiVersion: v1
kind: Service
metadata: {{name: cart, namespace: shop, annotations: {{gateway.envoyproxy.io/team: shop}}}}
spec:
  clusterIP: 10.96.0.10
  ports: [{{name: http, port: 80}}, {{name: udp, port: 80, protocol: UDP}}]
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceImport
metadata: {{name: cart, namespace: shop}}
spec: {{type: Headless, ports: [{{name: http, port: 80}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: cart
  namespace: shop
  labels: {{kubernetes.io/service-name: cart, multicluster.kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{{name: http, port: 8080}}, {{name: udp, port: 5353, protocol: UDP}}]
endpoints: [{pods}]
"
    )
}

/// `cart` with IPv6 as its primary family, and a slice with these `ipv6_pods`.
fn dual_stack_cart(pods: &str, ipv6_pods: &str) -> String {
    let cart = cart(pods).replace("clusterIP: 10.96.0.10", "ipFamilies: [IPv6, IPv4]");
    format!(
        "{cart}---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: cart-ipv6, namespace: shop, labels: {{kubernetes.io/service-name: cart}}}}
addressType: IPv6
ports: [{{name: http, port: 8080}}]
endpoints: [{ipv6_pods}]
"
    )
}

fn route(rule: &str) -> String {
    http_route("web", &format!("  rules: [{{{rule}}}]"))
}

fn object(kind: &str, namespace: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: it, namespace: {namespace}}}\nspec: {{{spec}}}"
    )
}

/// The Gateway and a route to `cart`, with a policy of this kind on that route.
fn with_policy(kind: &str, spec: &str) -> Vec<String> {
    let policy = object(kind, "shop", &format!("{ON_ROUTE}, {spec}"));
    vec![GATEWAY.to_owned(), route(TO_CART), policy]
}

/// The Gateway with an EnvoyProxy, and a route to `cart`.
fn with_proxy(spec: &str) -> Vec<String> {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: it}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:"));
    vec![gateway, route(TO_CART), object("EnvoyProxy", "infra", spec)]
}

fn with_rule(rule: &str) -> Vec<String> {
    vec![GATEWAY.to_owned(), route(rule)]
}

/// A rule with the filter `mirror`, whose backend `cart` has a policy.
fn with_policy_on_mirror(mirror: &str) -> Vec<String> {
    let mut documents = with_proxy("mergeBackends: {}");
    documents.retain(|document| *document != route(TO_CART));
    documents.push(route(&format!(
        "backendRefs: [{{name: stock, port: 80}}], filters: [{mirror}]"
    )));
    let spec = "targetRefs: [{group: '', kind: Service, name: cart}], mergeType: JSONMerge, tcpKeepalive: {}";
    documents.push(object("BackendTrafficPolicy", "shop", spec));
    documents
}

fn with_layer4_route(protocol: &str) -> Vec<String> {
    let route = route(TO_CART)
        .replace("kind: HTTPRoute", &format!("kind: {protocol}Route"))
        .replace("k8s.io/v1", "k8s.io/v1alpha2");
    vec![
        GATEWAY.replace("protocol: HTTP", &format!("protocol: {protocol}")),
        route,
    ]
}

fn translate(documents: &[String], cart: &str) -> PipelineOutput {
    let stock = service("shop", "stock", &[("10.0.1.1", 8080)]);
    let mut all: Vec<&str> = documents.iter().map(String::as_str).collect();
    all.extend([cart, stock.as_str()]);
    Pipeline::new(&all).output().clone()
}

/// The tables of `served` after they have followed the slices of `newer`.
fn follow(served: &PipelineOutput, newer: &PipelineOutput) -> ServedTables {
    let mut slices = FollowedSlices::new(&served.resources);
    for owner in changed_owners(&served.resources, &newer.resources) {
        slices.follow(&owner, &newer.resources, &served.config);
    }
    let mut tables = ServedTables::new(served, FLEET, None).expect("the Gateway has a fleet");
    tables.follow(&slices.owners_ahead(), &slices, &served.config);
    tables
}

/// Documents for each kind of cluster with the endpoints of `cart`.
fn cluster_kinds() -> Vec<Vec<String>> {
    let to_backend = "backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: it}, {name: stock, port: 80}]";
    let standby = "type: KubernetesService, kubernetesService: {name: cart, port: 80}, fallback: true,
  tls: {insecureSkipVerify: true}";
    let mirror = "{type: RequestMirror, requestMirror: {backendRef: {name: cart, port: 80}}}";
    let health_check = "healthCheck: {active: {type: HTTP, http: {path: /up}, overrides: {port: 9000}}}";
    vec![
        with_rule(TO_CART),
        with_rule("backendRefs: [{name: stock, port: 80, weight: 9}, {name: cart, port: 80, weight: 3}]"),
        with_rule("backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}]"),
        with_rule(
            "backendRefs: [{name: cart, port: 80}, {group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}]",
        ),
        with_rule(&format!("{TO_CART}, filters: [{mirror}]")),
        [with_rule(to_backend), vec![object("Backend", "shop", standby)]].concat(),
        with_layer4_route("TCP"),
        with_layer4_route("UDP"),
        with_policy("BackendTrafficPolicy", health_check),
        with_policy("BackendTrafficPolicy", WEIGHTED_ZONES),
        with_policy(
            "BackendTrafficPolicy",
            "loadBalancer: {type: RoundRobin, zoneAware: {preferLocal: {}}}",
        ),
        with_policy("SecurityPolicy", &format!("extAuth: {{grpc: {{{TO_CART}}}}}")),
        with_proxy("mergeBackends: {}"),
        with_policy_on_mirror(mirror),
        // With any bootstrap of the user's, proxies get the metadata.
        with_proxy("bootstrap: {type: Merge, value: 'stats_flush_interval: 7s'}"),
    ]
}

#[test]
fn followed_endpoints_equal_those_of_their_translation_in_every_kind_of_cluster() {
    for documents in cluster_kinds() {
        let served = translate(&documents, &cart(OLD_PODS));
        let newer = translate(&documents, &cart(NEW_PODS));
        let expected = &newer.snapshots[FLEET];
        assert!(
            !served.snapshots[FLEET].wire.has_versions_of(&expected.wire),
            "{documents:#?}"
        );

        let tables = follow(&served, &newer);
        assert!(tables.table().has_versions_of(&expected.table), "{documents:#?}");
        assert!(tables.wire().has_versions_of(&expected.wire), "{documents:#?}");
    }
}

/// Pods in any state, of which some have one address. Zones of unknown weight and the last pod have their own tests, so
/// both zones have a ready pod.
fn pods() -> impl Strategy<Value = String> {
    let conditions = select(
        &[
            "{}",
            "{ready: false}",
            "{ready: false, serving: true, terminating: true}",
            "{ready: false, serving: false, terminating: true}",
        ][..],
    );
    let pod = (3..8_u8, select(&["a", "b"][..]), conditions);
    prop::collection::vec(pod, 0..6).prop_flat_map(|pods| {
        let mut all = vec![OLD_PODS.to_owned()];
        for (host, zone, conditions) in pods {
            all.push(format!(
                "{{addresses: [10.0.0.{host}], zone: {zone}, conditions: {conditions}}}"
            ));
        }
        Just(all).prop_shuffle().prop_map(|all| all.join(", "))
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn followed_endpoints_equal_translated_ones_after_each_of_any_changes(
        documents in select(cluster_kinds()),
        first in pods(),
        later in prop::collection::vec(pods(), 1..=3),
    ) {
        let served = translate(&documents, &cart(&first));
        let mut slices = FollowedSlices::new(&served.resources);
        let mut tables = ServedTables::new(&served, FLEET, None).unwrap();
        let mut previous = served.resources.clone();
        for pods in later {
            let newer = translate(&documents, &cart(&pods));
            let owners = changed_owners(&previous, &newer.resources);
            for owner in &owners {
                prop_assert!(slices.follow(owner, &newer.resources, &served.config));
            }
            tables.follow(&owners, &slices, &served.config);
            prop_assert!(tables.table().has_versions_of(&newer.snapshots[FLEET].table));
            prop_assert!(tables.wire().has_versions_of(&newer.snapshots[FLEET].wire));
            previous = newer.resources;
        }
    }
}

#[test]
fn followed_endpoints_of_a_dual_stack_service_are_distinct_and_of_its_primary_family() {
    let documents = with_rule(TO_CART);
    let served = translate(&documents, &dual_stack_cart(OLD_PODS, "{addresses: ['fd00::1']}"));
    let pods = "{addresses: ['fd00::2'], conditions: {ready: false}}, {addresses: ['fd00:0::2']},
  {addresses: ['fd00::3'], conditions: {ready: true, serving: false, terminating: false}}";
    let newer = translate(&documents, &dual_stack_cart(NEW_PODS, pods));
    let tables = follow(&served, &newer);
    assert_eq!(
        ProxyConfig::served(tables.wire()).endpoints(CLUSTER),
        ["fd00:0::2:8080", "fd00::3:8080"]
    );
    assert!(tables.wire().has_versions_of(&newer.snapshots[FLEET].wire));
}

#[test]
fn backend_that_loses_its_last_endpoint_is_served_without_any() {
    let documents = with_rule("backendRefs: [{name: cart, port: 80}, {name: stock, port: 80}]");
    let tables = follow(
        &translate(&documents, &cart(OLD_PODS)),
        &translate(&documents, &cart("")),
    );
    assert_eq!(ProxyConfig::served(tables.wire()).endpoints(CLUSTER), ["10.0.1.1:8080"]);
}

#[test]
fn backend_that_gets_an_address_of_another_backend_waits_for_its_translation() {
    let documents = with_rule("backendRefs: [{name: cart, port: 80}, {name: stock, port: 80}]");
    let served = translate(&documents, &cart(OLD_PODS));
    for pods in [
        "{addresses: [10.0.1.1]}",
        "{addresses: [10.0.0.1]}, {addresses: [10.0.1.1]}",
    ] {
        let tables = follow(&served, &translate(&documents, &cart(pods)));
        assert!(tables.wire().has_versions_of(&served.snapshots[FLEET].wire), "{pods}");
    }
}

#[test]
fn zone_of_unknown_weight_gets_no_traffic_before_its_translation() {
    let documents = with_policy("BackendTrafficPolicy", WEIGHTED_ZONES);
    let moved = cart(&OLD_PODS.replace("zone: b", "zone: c"));
    let tables = follow(&translate(&documents, &cart(OLD_PODS)), &translate(&documents, &moved));
    assert_contains(
        ProxyConfig::served(tables.wire()).resource(ResourceType::Endpoints, &format!("{CLUSTER}/backend/0")),
        "endpoints: [{locality: {zone: a}, loadBalancingWeight: 9}, {locality: {zone: c}, loadBalancingWeight: null}]",
    );
}

#[test]
fn slices_that_need_other_clusters_or_routes_are_not_followed() {
    let documents = with_rule(TO_CART);
    let served = translate(&documents, &cart(OLD_PODS));
    let new = cart(NEW_PODS);
    let changes = [
        String::new(),
        new.replace(
            "kind: Service\nmetadata: {name: cart",
            "kind: Service\nmetadata: {name: till",
        ),
        new.replace("{name: http, port: 80}, ", "{name: http, port: 80, targetPort: 8443}, "),
        new.replace("{name: http, port: 8080}", "{name: web, port: 8080}"),
        cart("{addresses: [cart.example.com]}"),
        cart("{addresses: [cart.example.com]}").replace("IPv4", "FQDN"),
    ];
    for change in changes {
        let tables = follow(&served, &translate(&documents, &change));
        assert!(tables.wire().has_versions_of(&served.snapshots[FLEET].wire), "{change}");
    }
}

#[test]
fn endpoints_that_do_not_come_from_slices_alone_are_not_followed() {
    let patch = format!(
        "type: JSONPatch, targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}},
  jsonPatches: [{{type: type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment, name: {CLUSTER},
    operation: {{op: add, path: /endpoints/0/load_balancing_weight, value: 5}}}}]"
    );
    let patched = [with_rule(TO_CART), vec![object("EnvoyPatchPolicy", "infra", &patch)]].concat();
    for documents in [patched, with_proxy("routingType: Service")] {
        let served = translate(&documents, &cart(OLD_PODS));
        let tables = follow(&served, &translate(&documents, &cart(NEW_PODS)));
        assert!(
            tables.wire().has_versions_of(&served.snapshots[FLEET].wire),
            "{documents:#?}"
        );
    }
}

#[test]
fn endpoints_are_not_followed_if_an_extension_server_has_a_hook_for_them() {
    let documents = with_rule(TO_CART);
    let newer = translate(&documents, &cart(NEW_PODS));
    for (hook, is_followed) in [("Endpoints", false), ("VirtualHost", true)] {
        let config = format!(
            "extensionManager:
  hooks: {{xdsTranslator: {{post: [{hook}]}}}}
  service: {{ip: {{address: 127.0.0.1, port: 5005}}}}
"
        );
        let pipeline = Pipeline::with_config(&config, &[GATEWAY, &route(TO_CART), &cart(OLD_PODS)]);
        let served = pipeline.output();
        let is_unchanged = follow(served, &newer)
            .wire()
            .has_versions_of(&served.snapshots[FLEET].wire);
        assert_eq!(is_unchanged, !is_followed, "{hook}");
    }
}

#[test]
fn namespace_that_waits_for_a_download_keeps_the_endpoints_that_it_has_followed() {
    let documents = with_rule(TO_CART);
    let served = translate(&documents, &dual_stack_cart(OLD_PODS, "{addresses: ['fd00::1']}"));
    let newer = translate(&documents, &dual_stack_cart(NEW_PODS, "{addresses: ['fd00::2']}"));
    let mut earlier = FollowedSlices::new(&served.resources);
    for owner in changed_owners(&served.resources, &newer.resources) {
        assert!(earlier.follow(&owner, &newer.resources, &served.config));
    }

    // The latest objects have a change that can't be followed, and the namespace is translated without it.
    let mut slices = FollowedSlices::new(&translate(&documents, "").resources);
    slices.keep_namespaces(&BTreeSet::from(["shop".into()]), &earlier, &served.resources);
    let mut tables = ServedTables::new(&served, FLEET, None).unwrap();
    assert!(tables.follow(&slices.owners_ahead(), &slices, &served.config));
    assert!(tables.wire().has_versions_of(&newer.snapshots[FLEET].wire));
}
