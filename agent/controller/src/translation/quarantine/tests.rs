//! What each fleet is served with a quarantine, and how its entries end.

use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::route::http::HttpRoute;
use gateway_pipeline as pipeline;
use gateway_resources::decode;
use tokio::sync::watch;

use super::accepted_patches::AcceptedPatches;
use super::*;

const EDGE: &str = "shop/edge";
const STAGING: &str = "shop/staging";

const MANIFESTS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: staging, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec:
  parentRefs: [{name: edge}, {name: staging}]
  rules:
  - matches: [{path: {value: /a}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]
  - matches: [{path: {value: /b}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]
";

fn resources(manifests: &str) -> Resources {
    let decoded = decode::manifests("test", manifests);
    decoded.objects.into_iter().map(|found| found.object).collect()
}

/// An empty quarantine, and the sender of what other replicas store.
fn quarantine() -> (Quarantine, watch::Sender<Arc<[QuarantinedObject]>>) {
    let (stored, known) = watch::channel(Arc::default());
    let store = QuarantineChannels {
        known,
        held: watch::Sender::default(),
        accepted_patches: AcceptedPatches::default(),
    };
    (Quarantine::new(store, Ledger::new(), SharedCache::default()), stored)
}

/// The entry that closes `path` of the Route in the fleet `ir_key`.
fn route_entry(ir_key: &str, path: &str) -> QuarantinedObject {
    let key = ObjectKey::new("shop", "cart");
    QuarantinedObject {
        ir_key: ir_key.into(),
        kind: ObjectKind::HttpRoute,
        spec: spec_of(&resources(MANIFESTS).get("HTTPRoute", &key).unwrap()),
        key,
        last_acked: None,
        refusal: AdmissionError {
            path: path.to_owned(),
            message: "no".to_owned(),
        },
    }
}

fn blame(ir_key: &str, path: &str) -> QuarantineChange {
    QuarantineChange {
        accepted: Vec::new(),
        culprits: vec![route_entry(ir_key, path)],
    }
}

/// For each route that the fleet `ir_key` serves: its prefix, and whether it responds with 500.
fn served(quarantine: &mut Quarantine, ir_key: &str, manifests: &str) -> Vec<(String, bool)> {
    let mut resources = resources(manifests);
    let loaded = LoadedObjects {
        resources: Arc::new(resources.clone()),
        complete: true,
        ..LoadedObjects::default()
    };
    quarantine.apply(&loaded, &mut resources);
    let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
    assert_eq!(
        outcome.snapshots[ir_key]
            .table
            .of(gateway_xds::table::ResourceType::Listener)
            .iter()
            .count(),
        2
    );

    let route = |route: &Arc<HttpRoute>| {
        let prefix = route.path_match.as_ref().and_then(|path| path.prefix.clone());
        (prefix.unwrap_or_default(), route.direct_response.is_some())
    };
    outcome.translation.xds[ir_key].http[0]
        .routes
        .iter()
        .map(route)
        .collect()
}

fn closed(a: bool, b: bool) -> [(String, bool); 2] {
    [("/a".to_owned(), a), ("/b".to_owned(), b)]
}

#[test]
fn quarantined_rule_returns_500_until_its_route_changes() {
    let (mut quarantine, _stored) = quarantine();
    quarantine.follow(blame(EDGE, "spec.rules[1].filters[0]"));
    for _ in 0..2 {
        assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(false, true));
    }
    let edited = MANIFESTS.replace("https", "http");
    assert_eq!(served(&mut quarantine, EDGE, &edited), closed(false, false));
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(false, false));

    quarantine.follow(blame(EDGE, "spec.rules[0].matches[0].path.value"));
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), [("/b".to_owned(), false)]);
    quarantine.follow(blame(EDGE, "spec"));
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), []);
}

#[test]
fn route_of_two_gateways_is_closed_and_released_for_each_fleet_alone() {
    let (mut quarantine, _stored) = quarantine();
    quarantine.follow(blame(STAGING, "spec.rules[1]"));
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(false, false));
    assert_eq!(served(&mut quarantine, STAGING, MANIFESTS), closed(false, true));

    quarantine.follow(blame(EDGE, "spec.rules[0]"));
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(true, false));
    assert_eq!(served(&mut quarantine, STAGING, MANIFESTS), closed(false, true));

    quarantine.follow(QuarantineChange {
        accepted: vec![route_entry(STAGING, "").id()],
        culprits: Vec::new(),
    });
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(true, false));
    assert_eq!(served(&mut quarantine, STAGING, MANIFESTS), closed(false, false));
}

#[test]
fn entry_that_another_replica_adds_and_removes_is_followed() {
    let (mut quarantine, stored) = quarantine();
    stored.send_replace([route_entry(EDGE, "spec.rules[1]")].into());
    assert!(quarantine.follow_store());
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(false, true));

    stored.send_replace(Arc::default());
    assert!(quarantine.follow_store());
    assert_eq!(served(&mut quarantine, EDGE, MANIFESTS), closed(false, false));
}
