//! A tenant's ClientTrafficPolicy changes only that tenant's filter chains, whichever fields it has.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::GATEWAY;
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::policies::{CLIENT_TRAFFIC_SPECS, referenced_objects};
use serde_json::{Value, json};

use crate::policy_fields::leaf_fields;

/// The policy's namespace. Its ListenerSet is the newest one.
const TENANT: &str = "lab";

/// The fields that Envoy has once for a port, and whether the tenant's Routes fail closed without them.
const OF_SOCKET: [(&str, &str, bool); 7] = [
    ("proxyProtocol: {}", "proxyProtocol", true),
    ("proxyProtocol: {optional: true}", "proxyProtocol", false),
    ("tcpKeepalive: {probes: 3}", "tcpKeepalive", false),
    ("connection: {bufferLimit: 32Ki}", "connection.bufferLimit", false),
    (
        "connection: {maxAcceptPerSocketEvent: 2}",
        "connection.maxAcceptPerSocketEvent",
        false,
    ),
    (
        "timeout: {tcp: {connectionInspectionTimeout: 3s}}",
        "timeout.tcp.connectionInspectionTimeout",
        false,
    ),
    ("tls: {fingerprints: [JA3]}", "tls.fingerprints", false),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Gateway,
    OldestListenerSet,
}

fn listener(protocol: &str, name: &str) -> String {
    let tls = if protocol == "HTTPS" {
        ", tls: {certificateRefs: [{name: site}]}"
    } else {
        ""
    };
    format!("{{name: web, protocol: {protocol}, port: 8443, hostname: {name}.example.com{tls}}}")
}

fn team(authority: &TestCa, name: &str, parent: &str) -> String {
    let secret = secret(name, "site", &authority.certificate(&format!("{name}.example.com")));
    format!(
        "{secret}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: web, namespace: {name}}}
spec:
  parentRefs: [{parent}]
  rules: [{{filters: [{{type: RequestRedirect, requestRedirect: {{hostname: example.org}}}}]}}]"
    )
}

/// The port 8443 with listeners of `shop` and the tenant, and of the Gateway if that is the `owner`.
fn shared_port(owner: Owner, protocol: &str) -> Pipeline {
    let authority = TestCa::new();
    let mut listeners = "  allowedListeners: {namespaces: {from: All}}\n  listeners:".to_owned();
    if owner == Owner::Gateway {
        listeners = format!("{listeners}\n  - {}", listener(protocol, "infra"));
    }
    let mut documents = vec![
        GATEWAY.replace("  listeners:", &listeners),
        team(&authority, "infra", "{name: edge}"),
        referenced_objects(&authority, &[]).replace("namespace: infra", &format!("namespace: {TENANT}")),
        format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {TENANT}}}}}"),
    ];
    for (day, name) in [(1, "shop"), (2, TENANT)] {
        documents.push(team(&authority, name, "{kind: ListenerSet, name: site}"));
        documents.push(format!(
            "apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: site, namespace: {name}, creationTimestamp: '2026-01-0{day}T00:00:00Z'}}
spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{}]}}",
            listener(protocol, name)
        ));
    }
    Pipeline::new(&documents.iter().map(String::as_str).collect::<Vec<_>>())
}

fn write_policy(pipeline: &mut Pipeline, mut spec: Value) {
    spec["targetRefs"] = json!([{"group": "gateway.networking.k8s.io", "kind": "ListenerSet", "name": "site"}]);
    let policy = json!({
        "apiVersion": "gateway.envoyproxy.io/v1alpha1",
        "kind": "ClientTrafficPolicy",
        "metadata": {"name": "clients", "namespace": TENANT},
        "spec": spec,
    });
    pipeline.write("policy.yaml", &[&policy.to_string()]);
}

/// All listeners without the tenant's filter chains, and the routes of `shop`. HTTP/3 gives the tenant a
/// listener that has no other chain.
fn outside_of_tenant(pipeline: &Pipeline) -> Vec<Value> {
    let proxy = pipeline.proxy("infra/edge");
    let own_host = json!([format!("{TENANT}.example.com")]);
    let mut others = Vec::new();
    for name in proxy.listeners() {
        let mut listener = proxy.listener(name).clone();
        if let Some(chains) = listener.get_mut("filterChains").and_then(Value::as_array_mut) {
            chains.retain(|chain| chain["filterChainMatch"]["serverNames"] != own_host);
            if chains.is_empty() {
                continue;
            }
        }
        others.push(listener);
    }
    others.push(json!({"shop.example.com": proxy.routes("shop.example.com")}));
    others
}

/// Each full policy, and each of their fields alone in the two levels of mappings above it.
fn specs() -> Vec<Value> {
    let mut specs = Vec::new();
    for text in CLIENT_TRAFFIC_SPECS.split("\n---\n") {
        let full: Value = serde_yaml::from_str(text).unwrap();
        let mut leaves = Vec::new();
        leaf_fields(&full, "", "", &mut leaves);
        for (pointer, _) in leaves {
            let mut steps = pointer.split('/').skip(1);
            let top = steps.next().unwrap();
            let spec = match steps.next() {
                Some(field) => json!({top: {field: full[top][field]}}),
                None => json!({top: full[top]}),
            };
            if !specs.contains(&spec) {
                specs.push(spec);
            }
        }
        specs.push(full);
    }
    specs
}

#[test]
fn no_field_of_a_tenant_policy_changes_anything_outside_its_filter_chains() {
    for owner in [Owner::Gateway, Owner::OldestListenerSet] {
        for protocol in ["HTTPS", "HTTP"] {
            let mut pipeline = shared_port(owner, protocol);
            let before = outside_of_tenant(&pipeline);
            assert!(json!(before).to_string().contains("example.org"));
            for spec in specs() {
                write_policy(&mut pipeline, spec.clone());
                assert!(
                    !pipeline.status("ClientTrafficPolicy", "lab/clients").is_null(),
                    "{spec}"
                );
                assert_eq!(outside_of_tenant(&pipeline), before, "{owner:?}, {protocol}: {spec}");
            }
        }
    }
}

#[test]
fn ignored_socket_setting_of_a_tenant_is_in_its_status_and_fails_closed_if_it_protects() {
    for owner in [Owner::Gateway, Owner::OldestListenerSet] {
        let mut pipeline = shared_port(owner, "HTTPS");
        for (spec, field, protects) in OF_SOCKET {
            write_policy(&mut pipeline, serde_yaml::from_str(spec).unwrap());
            let status = pipeline.status("ClientTrafficPolicy", "lab/clients").to_string();
            let effect = if protects { "can't be enforced" } else { "is ignored" };
            assert!(
                status
                    .to_lowercase()
                    .contains(&format!("{field} {effect}").to_lowercase()),
                "{owner:?}: {status}"
            );

            let proxy = pipeline.proxy("infra/edge");
            let is_closed = proxy.route("lab.example.com")["directResponse"]["status"] == 500;
            assert_eq!(is_closed, protects, "{owner:?}: {spec}");
        }
    }
}
