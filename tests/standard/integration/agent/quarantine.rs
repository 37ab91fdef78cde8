//! Objects that Envoy NACKs: the agent finds and quarantines them, and serves all others.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route};
use gateway_tests::wait;
use gateway_tests::xds_client::{ReceivedResources, XdsClient};
use gateway_xds::table::ResourceType::{Listener, Route};
use serde_json::Value;

/// A NACK message that names no object.
const NACK_MESSAGE: &str = "out of order";

/// Whether a resource contains `text`.
fn contains_text(resource: &Value, text: &str) -> bool {
    resource.to_string().contains(text)
}

/// Routes that set a header to these values, in one file.
fn routes(values: [&str; 8]) -> String {
    let route = |(number, value): (usize, &&str)| {
        let filter = format!(
            "{{type: ResponseHeaderModifier, responseHeaderModifier: {{set: [{{name: x-version, value: {value}}}]}}}}"
        );
        let redirect = "{type: RequestRedirect, requestRedirect: {scheme: https}}";
        let spec = format!("  hostnames: [r{number}.example.com]\n  rules: [{{filters: [{filter}, {redirect}]}}]");
        http_route(&format!("r{number}"), &spec)
    };
    values.iter().enumerate().map(route).collect::<Vec<_>>().join("---\n")
}

/// How often a header has this value in what a client has.
fn count(received: &ReceivedResources, value: &str) -> usize {
    received
        .of(Route)
        .map(|(_, routes)| routes.to_string().matches(&format!("\"value\":\"{value}\"")).count())
        .sum()
}

/// Waits until the agent has the ACKs for all that it sent. Only then does it know a good configuration.
pub(super) async fn expect_acknowledged(agent: &Agent) {
    wait::until("the ACKs", async || {
        let nodes = agent.ledger().read();
        let mut deliveries = nodes.iter().flat_map(|node| node.types.values());
        if nodes.is_empty() || deliveries.any(|delivery| delivery.is_unsettled) {
            Err(nodes)
        } else {
            Ok(())
        }
    })
    .await;
}

#[tokio::test]
async fn only_nacked_routes_are_quarantined_when_many_change_at_once() {
    let agent = Agent::start(&[GATEWAY]).await;
    agent.write("routes.yaml", &[&routes(["old"; 8])]);
    let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
        contains_text(resource, "\"odd\"").then_some(NACK_MESSAGE)
    });
    proxy.until("all routes", |received| count(received, "old") == 8).await;
    expect_acknowledged(&agent).await;
    let before = agent.status("HTTPRoute", "shop/r0");

    agent.write(
        "routes.yaml",
        &[&routes(["new", "new", "odd", "new", "new", "new", "odd", "new"])],
    );
    proxy
        .until("the new routes but for two", |received| count(received, "new") == 6)
        .await;
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False', reason: UnsupportedValue}, {}]}]";
    for route in ["shop/r2", "shop/r6"] {
        agent.expect_status("HTTPRoute", route, refused).await;
        let status = agent.status("HTTPRoute", route).to_string();
        assert!(status.contains("rejected by Envoy: out of order"), "{status}");
    }
    assert_eq!(agent.status("HTTPRoute", "shop/r0"), before);

    // A fixed route is served again, and a route that breaks again is quarantined again.
    agent.write(
        "routes.yaml",
        &[&routes(["new", "new", "new", "new", "new", "new", "odd", "new"])],
    );
    proxy.until("one more", |received| count(received, "new") == 7).await;
    agent.write(
        "routes.yaml",
        &[&routes(["last", "last", "odd", "last", "last", "last", "last", "last"])],
    );
    proxy
        .until("all but one", |received| count(received, "last") == 7)
        .await;
    agent.expect_status("HTTPRoute", "shop/r2", refused).await;
}

/// The proxy is always some translations behind, and each NACK has new suspects.
#[tokio::test]
async fn only_nacked_routes_are_quarantined_while_other_routes_keep_changing() {
    let agent = Agent::start(&[GATEWAY]).await;
    agent.write("routes.yaml", &[&routes(["old"; 8])]);
    let refuses = |resource: &Value| contains_text(resource, "\"odd\"").then_some(NACK_MESSAGE);
    let mut proxy = XdsClient::slow(agent.xds(), "infra/edge", refuses, Duration::from_millis(250));
    proxy.until("all routes", |received| count(received, "old") == 8).await;
    expect_acknowledged(&agent).await;

    // One route changes all the time, and others are added.
    let burst = async {
        for number in 0..u32::MAX {
            let route = |name: &str| http_route(name, &format!("  hostnames: [{name}-{number}.example.com]"));
            agent.write("busy.yaml", &[&route("busy")]);
            agent.write(&format!("added{number}.yaml"), &[&route(&format!("added{number}"))]);
            if number == 10 {
                let values = ["new", "new", "odd", "new", "new", "new", "new", "new"];
                agent.write("routes.yaml", &[&routes(values)]);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let served = async {
        let refused = "parents: [{conditions: [{type: Accepted, status: 'False', reason: UnsupportedValue}, {}]}]";
        agent.expect_status("HTTPRoute", "shop/r2", refused).await;
        proxy
            .until("the other routes", |received| count(received, "new") == 7)
            .await;
    };
    tokio::select! {
        () = burst => unreachable!("the burst has no end"),
        () = served => {}
    }

    let resources = agent.translated().outcome.resources.clone();
    assert_eq!(resources.fleet_versions().count(), 1);
}

/// After a start, the agent doesn't know which configuration the proxies accepted before.
#[tokio::test]
async fn only_the_nacked_route_is_quarantined_before_a_first_ack() {
    let routes = |value| routes([value, value, "odd", value, value, value, value, value]);
    let agent = Agent::start(&[GATEWAY, &routes("first")]).await;
    let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
        contains_text(resource, "\"odd\"").then_some(NACK_MESSAGE)
    });
    for value in ["first", "second", "third"] {
        agent.write("objects.yaml", &[GATEWAY, &routes(value)]);
        proxy.until(value, |received| count(received, value) == 7).await;
    }
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False', reason: UnsupportedValue}, {}]}]";
    agent.expect_status("HTTPRoute", "shop/r2", refused).await;
    let accepted = "parents: [{conditions: [{type: Accepted, status: 'True'}, {}]}]";
    for route in ["shop/r0", "shop/r1", "shop/r3", "shop/r7"] {
        agent.expect_status("HTTPRoute", route, accepted).await;
    }
}

#[tokio::test]
async fn nacked_tcp_route_is_quarantined() {
    let gateway = GATEWAY.replace(
        "  - {name: http",
        "  - {name: db, protocol: TCP, port: 5432}\n  - {name: http",
    );
    let agent = Agent::start(&[&gateway]).await;
    let tcp = |name: &str, namespace: &str| {
        format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: TCPRoute\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
             spec: {{parentRefs: [{{name: edge, sectionName: db}}], rules: [{{backendRefs: [{{name: db, port: 80}}]}}]}}"
        )
    };
    let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
        contains_text(resource, "tcproute/infra/odd").then_some(NACK_MESSAGE)
    });
    let listener = |received: &ReceivedResources, port: &str| {
        received.of(Listener).any(|(_, listener)| contains_text(listener, port))
    };
    proxy
        .until("the listeners", |received| listener(received, "\"portValue\":5432"))
        .await;
    expect_acknowledged(&agent).await;

    agent.write("odd.yaml", &[&tcp("odd", "infra")]);
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False', reason: UnsupportedValue}, {}]}]";
    agent.expect_status("TCPRoute", "infra/odd", refused).await;
    let settled = |ledger: &gateway_agent_xds::ledger::Ledger| {
        let rejected: Vec<_> = ledger.read().into_iter().flat_map(|node| node.types).collect();
        rejected.into_iter().all(|(_, delivery)| delivery.rejected.is_none())
    };
    wait::until("nothing is refused", async || {
        settled(agent.ledger()).then_some(()).ok_or("still")
    })
    .await;
}

#[tokio::test]
async fn nacked_envoy_proxy_change_keeps_its_previous_version() {
    let gateway = GATEWAY.replace(
        "gatewayClassName: eg",
        "gatewayClassName: eg\n  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: settings}}",
    );
    let settings = |path: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {{name: settings, namespace: infra}}\n\
             spec: {{telemetry: {{accessLog: {{settings: [{{sinks: [{{type: File, file: {{path: {path}}}}}]}}]}}}}}}"
        )
    };
    let agent = Agent::start(&[&gateway]).await;
    agent.write("settings.yaml", &[&settings("/dev/stdout")]);
    let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
        contains_text(resource, "/no/such").then_some(NACK_MESSAGE)
    });
    let logs = |received: &ReceivedResources| {
        received
            .of(Listener)
            .any(|(_, listener)| contains_text(listener, "/dev/stdout"))
    };
    proxy.until("the log", logs).await;
    expect_acknowledged(&agent).await;

    agent.write("settings.yaml", &[&settings("/no/such/folder/log")]);
    wait::until("the explanation", async || {
        let report = agent.explain("Gateway", "infra", "edge").await.to_string();
        let why = "still serving the previous version of EnvoyProxy infra/settings: rejected by Envoy: out of order";
        if report.contains(why) { Ok(()) } else { Err(report) }
    })
    .await;
    // Other changes to the listener still apply.
    agent.write("routes.yaml", &[&routes(["new"; 8])]);
    let after = proxy.until("the routes", |received| count(received, "new") == 8).await;
    assert!(logs(&after));
    let report = agent.explain("HTTPRoute", "shop", "r0").await;
    let snapshot = &report["layers"][2];
    assert_eq!(snapshot["verdict"], "yes", "{report}");
    assert_eq!(snapshot["findings"][0]["code"], "EGX-3101", "{report}");
    assert_eq!(snapshot["findings"][0]["severity"], "warning", "{report}");
}

#[tokio::test]
async fn repeated_search_that_explains_nothing_is_not_repeated_after_unrelated_changes() {
    static TRIALS_OF_NEW_ROUTES: AtomicUsize = AtomicUsize::new(0);
    let trials = || TRIALS_OF_NEW_ROUTES.load(Ordering::SeqCst);
    let routes = |value| routes([value, value, "odd", value, value, value, value, value]);

    let agent = Agent::start(&[GATEWAY]).await;
    agent.write("routes.yaml", &[&routes("old")]);
    // From the first trial of the new routes, it rejects all trials of routes, which alone have them inline.
    let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
        let is_trial = contains_text(resource, "\"routeConfig\"");
        if is_trial && contains_text(resource, "\"new\"") {
            TRIALS_OF_NEW_ROUTES.fetch_add(1, Ordering::SeqCst);
        }
        let rejects_trials = TRIALS_OF_NEW_ROUTES.load(Ordering::SeqCst) > 0;
        (contains_text(resource, "\"odd\"") || (is_trial && rejects_trials)).then_some(NACK_MESSAGE)
    });
    proxy
        .until("the quarantine", |received| count(received, "old") == 7)
        .await;
    agent.write("routes.yaml", &[&routes("new")]);
    wait::until("the repeated search", async || {
        if trials() > 0 { Ok(()) } else { Err("no trial") }
    })
    .await;

    for number in 0..4 {
        let name = format!("other{number}");
        let gateway = format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: {name}, namespace: infra}}\n\
             spec: {{gatewayClassName: eg, listeners: [{{name: http, protocol: HTTP, port: 80}}]}}"
        );
        agent.write("other.yaml", &[&gateway]);
        let status = "listeners: [{name: http}]";
        agent.expect_status("Gateway", &format!("infra/{name}"), status).await;
        // Longer than the shortest pause between two searches.
        tokio::time::sleep(Duration::from_millis(750)).await;
    }
    assert_eq!(trials(), 1);
    let resources = agent.translated().outcome.resources.clone();
    assert_eq!(resources.fleet_versions().count(), 1);
}
