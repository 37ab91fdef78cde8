//! Objects that change while a proxy is connected: it receives only what changed, in make-before-break order.

use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::xds_client::ReceivedResources;
use gateway_xds::table::ResourceType::{Cluster, Endpoints, Listener, Route};

const RULE: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

#[tokio::test]
async fn cluster_is_sent_before_a_new_route_and_removed_after_a_deleted_one() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let config = "envoyProxy: {shutdown: {drainTimeout: 1s, minDrainDuration: 0s}}\n";
    let agent = Agent::start_with_config(config, &[GATEWAY, &cart, &http_route("checkout", RULE)]).await;
    let mut client = agent.client("infra/edge");
    let routes = |received: &ReceivedResources| {
        received
            .of(Route)
            .map(|(_, value)| value.to_string())
            .collect::<String>()
    };
    let start = client
        .until("the first route", |received| {
            routes(received).contains("shop/checkout/")
        })
        .await;

    agent.write("second.yaml", &[&http_route("second", RULE)]);
    let with = client
        .until("the second route", |received| routes(received).contains("shop/second/"))
        .await;
    let came: Vec<_> = with
        .responses
        .iter()
        .skip(start.responses.len())
        .map(|response| response.kind)
        .collect();
    assert_eq!(came, [Cluster, Endpoints, Route]);

    agent.remove("second.yaml");
    let gone = |received: &ReceivedResources| {
        !routes(received).contains("shop/second/") && received.get(Cluster, "httproute/shop/second/rule/0").is_none()
    };
    let without = client.until("the second route is gone", gone).await;
    let went: Vec<_> = without
        .responses
        .iter()
        .skip(with.responses.len())
        .map(|response| response.kind)
        .collect();
    assert_eq!(went.first(), Some(&Route), "{went:?}");
    assert!(went.contains(&Cluster), "{went:?}");
}

#[tokio::test]
async fn route_label_change_sends_no_cluster_update() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let agent = Agent::start(&[GATEWAY, &cart, &http_route("checkout", RULE)]).await;
    let mut client = agent.client("infra/edge");
    let cluster = |name: &'static str| move |received: &ReceivedResources| received.get(Cluster, name).is_some();
    client
        .until("the first route", cluster("httproute/shop/checkout/rule/0"))
        .await;
    let labelled = http_route("checkout", RULE).replace("{name: checkout, ", "{name: checkout, labels: {a: b}, ");
    agent.write("objects.yaml", &[GATEWAY, &cart, &labelled]);
    // Once a later change arrives, the first one has been processed.
    agent.write("second.yaml", &[&http_route("second", RULE)]);
    let after = client
        .until("the second route", cluster("httproute/shop/second/rule/0"))
        .await;
    let sent: Vec<_> = after
        .responses
        .iter()
        .filter(|response| response.kind == Cluster)
        .collect();
    assert_eq!(sent.len(), 2, "{sent:?}");
    assert_eq!(sent.last().map(|response| response.updated.len()), Some(1), "{sent:?}");
}

/// A listener that changes drains its connections.
#[tokio::test]
async fn more_routes_with_the_same_filters_do_not_update_the_listener() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let sticky = "  rules: [{sessionPersistence: {sessionName: s}, retry: {attempts: 2}, backendRefs: [{name: cart, port: 80}]}]";
    let limited = |name: &str| {
        format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]
  rateLimit: {{type: Local, local: {{rules: [{{limit: {{requests: 5, unit: Minute}}}}]}}}}
"
        )
    };
    let first = [http_route("first", sticky), limited("first")];
    let agent = Agent::start(&[GATEWAY, &cart, &first[0], &first[1], &http_route("second", RULE)]).await;
    let mut client = agent.client("infra/edge");
    let has = |name: &'static str| {
        move |received: &ReceivedResources| received.of(Route).any(|(_, routes)| routes.to_string().contains(name))
    };
    let start = client.until("the first routes", has("shop/second/")).await;
    agent.write(
        "more.yaml",
        &[&http_route("third", sticky), &limited("third"), &limited("second")],
    );
    client.until("the third route", has("shop/third/")).await;
    // Listeners are sent before routes, so the next change shows that none was sent.
    agent.write("last.yaml", &[&http_route("last", RULE)]);
    let end = client.until("the last route", has("shop/last/")).await;
    let later: Vec<_> = end
        .responses
        .iter()
        .skip(start.responses.len())
        .map(|response| response.kind)
        .collect();
    assert!(!later.contains(&Listener), "{later:?}");
}

#[tokio::test]
async fn new_endpoint_sends_only_an_eds_update() {
    let agent = Agent::start(&[GATEWAY, &http_route("checkout", RULE)]).await;
    agent.write("cart.yaml", &[&service("shop", "cart", &[("10.0.0.1", 8080)])]);
    let mut client = agent.client("infra/edge");
    let text = |received: &ReceivedResources| {
        received
            .get(Endpoints, "httproute/shop/checkout/rule/0")
            .map(ToString::to_string)
            .unwrap_or_default()
    };
    let has_everything = |received: &ReceivedResources| {
        let served = agent.snapshots().get("infra/edge");
        text(received).contains("10.0.0.1") && served.is_some_and(|snapshot| received.equals(&snapshot.table))
    };
    let before = client.until("one endpoint, and the route to it", has_everything).await;
    agent.write(
        "cart.yaml",
        &[&service("shop", "cart", &[("10.0.0.1", 8080), ("10.0.0.9", 8080)])],
    );
    let after = client
        .until("two endpoints", |received| text(received).contains("10.0.0.9"))
        .await;
    let kinds: Vec<_> = after
        .responses
        .iter()
        .skip(before.responses.len())
        .map(|response| response.kind)
        .collect();
    assert_eq!(kinds, [Endpoints]);
}
