//! The order of a Gateway's listeners changes names, and no behavior.

#![expect(clippy::indexing_slicing, clippy::unwrap_used, reason = "a missing field fails the test")]

use std::collections::BTreeMap;

use gateway_shared::xds::table::ResourceType;
use gateway_tests::agent::proxy_config_for;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::proxy_config::ProxyConfig;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

/// Name, protocol and port.
const LISTENERS: [(&str, &str, u16); 5] =
    [("a", "HTTPS", 8443), ("b", "HTTPS", 8443), ("c", "HTTPS", 8443), ("d", "HTTP", 8080), ("e", "HTTP", 8080)];
const CLIENT_POLICY_SPECS: &[&str] = &[
    "path: {}",
    "tcpKeepalive: {probes: 3}, connection: {bufferLimit: 1Mi}",
    "tcpKeepalive: {probes: 5}, proxyProtocol: {optional: true}",
    "proxyProtocol: {}, tls: {fingerprints: [JA3]}",
    "http1: {preserveHeaderCase: true}, tls: {fingerprints: [JA4]}",
    "connection: {maxAcceptPerSocketEvent: 4}, timeout: {tcp: {connectionInspectionTimeout: 3s}}",
];
const BACKEND_POLICY_SPECS: &[&str] = &[
    "retry: {}",
    "circuitBreaker: {maxConnections: 5}",
    "useClientProtocol: true, compressor: [{type: Gzip, gzip: {}}, {type: Brotli, brotli: {}}]",
    "loadBalancer: {type: Random}, compressor: [{type: Brotli, brotli: {}}, {type: Gzip, gzip: {}}]",
];

fn without(value: &Value, fields: &[&str]) -> Value {
    let mut value = value.clone();
    value.as_object_mut().unwrap().retain(|field, _| !fields.contains(&field.as_str()));
    value
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// For each hostname, all settings that its requests meet, with references resolved and without names.
fn behavior(proxy: &ProxyConfig) -> BTreeMap<String, Value> {
    let mut found = BTreeMap::new();
    for listener in proxy.listeners().into_iter().map(|name| proxy.listener(name)) {
        let socket = without(listener, &["name", "filterChains", "defaultFilterChain"]);
        for chain in items(&listener["filterChains"]).chain(listener.get("defaultFilterChain")) {
            let manager = &items(&chain["filters"]).last().unwrap()["typedConfig"];
            let Some(routes) = manager["rds"]["routeConfigName"].as_str() else { continue };
            for host in items(&proxy.resource(ResourceType::Route, routes)["virtualHosts"]) {
                let route = &host["routes"][0];
                let cluster =
                    without(proxy.cluster(route["route"]["cluster"].as_str().unwrap()), &["name", "edsClusterConfig"]);
                let runs = |filter: &&Value| {
                    filter["disabled"] != true
                        || route["typedPerFilterConfig"].get(filter["name"].as_str().unwrap()).is_some()
                };
                let filters: Vec<_> =
                    items(&manager["httpFilters"]).filter(runs).map(|it| &it["typedConfig"]).collect();
                let all = json!([
                    socket,
                    without(manager, &["rds", "httpFilters"]),
                    filters,
                    without(&route["route"], &["cluster"]),
                    cluster
                ]);
                found.insert(host["domains"].to_string(), all);
            }
        }
    }
    found
}

async fn behavior_in_order(order: &[usize], settings: &[(&str, &str)], authority: &TestCa) -> BTreeMap<String, Value> {
    let mut documents = vec![service("shop", "cart", &[("10.0.0.1", 8080)])];
    documents.push(http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"));
    let mut listeners = String::new();
    for index in order {
        let ((name, protocol, port), (of_clients, of_backends)) = (LISTENERS[*index], settings[*index]);
        let policy = |kind: &str, spec: &str| {
            let target =
                format!("{{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: {name}}}");
            format!(
                "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: {kind}, metadata: {{name: {name}, namespace: infra}}, \
                 spec: {{targetRefs: [{target}], {spec}}}}}"
            )
        };
        documents.push(policy("BackendTrafficPolicy", of_backends));
        let mut tls = String::new();
        if protocol == "HTTPS" {
            tls = format!("tls: {{certificateRefs: [{{name: {name}}}]}}, ");
            documents.push(secret("infra", name, &authority.certificate(&format!("{name}.example.com"))));
            documents.push(policy("ClientTrafficPolicy", of_clients));
        }
        let rest = "allowedRoutes: {namespaces: {from: All}}";
        listeners += &format!(
            "  - {{name: {name}, hostname: {name}.example.com, protocol: {protocol}, port: {port}, {tls}{rest}}}\n"
        );
    }
    let usual = GATEWAY.lines().find(|line| line.contains("protocol: HTTP")).unwrap();
    documents.push(GATEWAY.replace(usual, &listeners));
    behavior(&proxy_config_for(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_order_of_listeners_changes_no_behavior(
        order in Just(vec![0, 1, 2, 3, 4]).prop_shuffle(),
        settings in prop::collection::vec((select(CLIENT_POLICY_SPECS), select(BACKEND_POLICY_SPECS)), LISTENERS.len()),
    ) {
        let (runtime, authority) = (tokio::runtime::Runtime::new().unwrap(), TestCa::new());
        let written = runtime.block_on(behavior_in_order(&[0, 1, 2, 3, 4], &settings, &authority));
        prop_assert_eq!(written.len(), LISTENERS.len());
        prop_assert_eq!(written, runtime.block_on(behavior_in_order(&order, &settings, &authority)));
    }
}
