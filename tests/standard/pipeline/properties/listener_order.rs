//! The order of a Gateway's listeners and of the objects changes names, and no behavior.

use std::collections::BTreeMap;

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;
use gateway_pipeline_tests::proxy_config::ProxyConfig;
use gateway_xds::table::ResourceType;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

/// Name, protocol and port.
const LISTENERS: [(&str, &str, u16); 9] = [
    ("a", "HTTPS", 8443),
    ("b", "HTTPS", 8443),
    ("c", "HTTPS", 8443),
    ("d", "HTTP", 8080),
    ("e", "HTTP", 8080),
    ("f", "TLS", 8443),
    ("g", "TLS", 8443),
    ("h", "TCP", 9000),
    ("i", "UDP", 9000),
];
const CLIENT_POLICY_SPECS: &[&str] = &[
    "path: {}",
    "http3: {}, tls: {fingerprints: [JA4]}",
    "grpc: {enableWeb: false}, headers: {maxRequestHeaderLimit: 96Ki}",
    "tcpKeepalive: {probes: 3}, connection: {bufferLimit: 1Mi}",
    "tcpKeepalive: {probes: 5}, proxyProtocol: {optional: true}",
    "proxyProtocol: {}, tls: {fingerprints: [JA3]}",
    "http1: {preserveHeaderCase: true}, tls: {fingerprints: [JA4]}",
    "connection: {maxAcceptPerSocketEvent: 4}, timeout: {tcp: {connectionInspectionTimeout: 3s}}",
];
/// For the whole Gateway, and so for the listeners without TLS.
const GATEWAY_POLICY_SPECS: &[&str] = &[
    "path: {}",
    "http1: {http10: {useDefaultHost: true}}",
    "grpc: {enableWeb: false}",
];
const BACKEND_POLICY_SPECS: &[&str] = &[
    "retry: {}",
    "circuitBreaker: {maxConnections: 5}",
    "useClientProtocol: true, compressor: [{type: Gzip, gzip: {}}, {type: Brotli, brotli: {}}]",
    "loadBalancer: {type: Random}, compressor: [{type: Brotli, brotli: {}}, {type: Gzip, gzip: {}}]",
];

fn without(value: &Value, fields: &[&str]) -> Value {
    let mut value = value.clone();
    value
        .as_object_mut()
        .unwrap()
        .retain(|field, _| !fields.contains(&field.as_str()));
    value
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// For each protocol and hostname, all settings that its traffic meets, with references resolved and without names.
fn behavior(proxy: &ProxyConfig) -> BTreeMap<String, Value> {
    let mut found = BTreeMap::new();
    let cluster = |name: &Value| {
        without(
            proxy.cluster(name.as_str().unwrap()),
            &["name", "altStatName", "edsClusterConfig"],
        )
    };
    for listener in proxy.listeners().into_iter().map(|name| proxy.listener(name)) {
        let socket = without(listener, &["name", "filterChains", "defaultFilterChain"]);
        let address = &listener["address"];
        if listener
            .get("filterChains")
            .or_else(|| listener.get("defaultFilterChain"))
            .is_none()
        {
            found.insert(address.to_string(), socket.clone());
        }
        for chain in items(&listener["filterChains"]).chain(listener.get("defaultFilterChain")) {
            let manager = &items(&chain["filters"]).last().unwrap()["typedConfig"];
            if let Some(name) = manager.get("cluster") {
                found.insert(
                    format!("{address} {}", chain["filterChainMatch"]),
                    json!([socket, chain, cluster(name)]),
                );
            }
            let Some(routes) = manager["rds"]["routeConfigName"].as_str() else {
                continue;
            };
            for host in items(&proxy.resource(ResourceType::Route, routes)["virtualHosts"]) {
                let route = &host["routes"][0];
                let runs = |filter: &&Value| {
                    filter["disabled"] != true
                        || route["typedPerFilterConfig"]
                            .get(filter["name"].as_str().unwrap())
                            .is_some()
                };
                let filters: Vec<_> = items(&manager["httpFilters"])
                    .filter(runs)
                    .map(|filter| &filter["typedConfig"])
                    .collect();
                let all = json!([
                    socket,
                    chain["transportSocket"],
                    without(manager, &["rds", "httpFilters"]),
                    filters,
                    without(&route["route"], &["cluster"]),
                    route["responseHeadersToAdd"],
                    cluster(&route["route"]["cluster"])
                ]);
                found.insert(format!("{address} {}", host["domains"]), all);
            }
        }
    }
    found
}

/// A listener's ClientTrafficPolicy, its BackendTrafficPolicy, and whether its route is a GRPCRoute if it can be one.
type Settings = (&'static str, &'static str, bool);

/// `ranks` give the order of the objects.
fn behavior_in_order(
    order: &[usize],
    ranks: &[u8],
    (settings, of_gateway): (&[Settings], &str),
    authority: &TestCa,
) -> BTreeMap<String, Value> {
    let policy = |kind: &str, name: &str, section: &str, spec: &str| {
        format!(
            "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: {kind}, metadata: {{name: {name}, namespace: infra}}, \
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge{section}}}], {spec}}}}}"
        )
    };
    let route = |kind: &str, name: &str, sections: &[&str]| {
        let parents: Vec<Value> = sections
            .iter()
            .map(|section| json!({"name": "edge", "namespace": "infra", "sectionName": section}))
            .collect();
        let backend = if kind == "UDPRoute" { "dns" } else { "cart" };
        let mut spec = json!({"parentRefs": parents, "rules": [{"backendRefs": [{"name": backend, "port": 80}]}]});
        if kind == "TLSRoute" {
            spec["hostnames"] = json!([format!("{name}.example.com")]);
        }
        let metadata = json!({"name": name, "namespace": "shop"});
        json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "metadata": metadata, "spec": spec})
            .to_string()
    };
    let mut documents = vec![
        service("shop", "cart", &[("10.0.0.1", 8080)]),
        service("shop", "dns", &[("10.0.0.2", 8080)]).replace("TCP", "UDP"),
        policy("ClientTrafficPolicy", "all", "", of_gateway),
    ];
    let mut listeners = String::new();
    let mut by_kind = BTreeMap::<&str, Vec<&str>>::new();
    for index in order {
        let (name, protocol, port) = LISTENERS[*index];
        let (of_clients, of_backends, is_grpc) = settings[*index];
        let section = format!(", sectionName: {name}");
        let mut rest = "allowedRoutes: {namespaces: {from: All}}".to_owned();
        if protocol.starts_with("HTTP") {
            documents.push(policy("BackendTrafficPolicy", name, &section, of_backends));
            by_kind
                .entry(if is_grpc { "GRPCRoute" } else { "HTTPRoute" })
                .or_default()
                .push(name);
        } else {
            documents.push(route(&format!("{protocol}Route"), name, &[name]));
        }
        if matches!(protocol, "HTTPS" | "TLS") {
            let tls = if name == "f" {
                "mode: Passthrough".to_owned()
            } else {
                format!("mode: Terminate, certificateRefs: [{{name: {name}}}]")
            };
            rest = format!("tls: {{{tls}}}, {rest}");
            documents.push(secret(
                "infra",
                name,
                &authority.certificate(&format!("{name}.example.com")),
            ));
            documents.push(policy("ClientTrafficPolicy", name, &section, of_clients));
        }
        if !matches!(protocol, "TCP" | "UDP") {
            rest = format!("hostname: {name}.example.com, {rest}");
        }
        listeners += &format!("  - {{name: {name}, protocol: {protocol}, port: {port}, {rest}}}\n");
    }
    documents.extend(by_kind.iter().map(|(kind, sections)| route(kind, "checkout", sections)));
    let usual = GATEWAY.lines().find(|line| line.contains("protocol: HTTP")).unwrap();
    documents.push(GATEWAY.replace(usual, &listeners));
    let mut ranked: Vec<(&u8, &str)> = ranks.iter().cycle().zip(documents.iter().map(String::as_str)).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    behavior(&proxy_config_for(
        &ranked.into_iter().map(|(_, document)| document).collect::<Vec<_>>(),
    ))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_order_of_listeners_and_objects_changes_no_behavior(
        order in Just((0..LISTENERS.len()).collect::<Vec<_>>()).prop_shuffle(),
        ranks in prop::collection::vec(any::<u8>(), 32),
        settings in prop::collection::vec(
            (select(CLIENT_POLICY_SPECS), select(BACKEND_POLICY_SPECS), any::<bool>()),
            LISTENERS.len(),
        ),
        of_gateway in select(GATEWAY_POLICY_SPECS),
    ) {
        let authority = TestCa::new();
        let as_listed = (0..LISTENERS.len()).collect::<Vec<_>>();
        let settings = (settings.as_slice(), of_gateway);
        let written = behavior_in_order(&as_listed, &[0], settings, &authority);
        let over_quic = settings.0[..3].iter().filter(|(spec, ..)| spec.contains("http3")).count();
        prop_assert_eq!(written.len(), LISTENERS.len() + over_quic, "{:?}", written.keys());
        prop_assert_eq!(written, behavior_in_order(&order, &ranks, settings, &authority));
    }
}
