//! ListenerSets: listeners that others add to a Gateway, on ports of their own and beside the Gateway's.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

/// The ListenerSet `shop/NAME` with these listeners, made at `2026-01-0DAY`.
fn listener_set(name: &str, day: u8, listeners: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: {name}, namespace: shop, creationTimestamp: '2026-01-0{day}T00:00:00Z'}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners: [{listeners}]"
    )
}

/// The HTTPRoute `shop/NAME` whose parent is that ListenerSet.
fn route(name: &str, set: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: shop}}
spec:
  parentRefs: [{{kind: ListenerSet, name: {set}}}]
  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"
    )
}

/// A Gateway that allows ListenerSets from the namespaces `from`.
fn gateway(from: &str) -> String {
    GATEWAY.replace(
        "  gatewayClassName: eg\n",
        &format!("  gatewayClassName: eg\n  allowedListeners: {{namespaces: {from}}}\n"),
    )
}

#[test]
fn older_listener_set_wins_a_hostname_and_port_conflict() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let listener = "{name: web, protocol: HTTP, port: 9000, hostname: shop.example.com}";
    let objects = |first: u8, second: u8| [listener_set("a", first, listener), listener_set("b", second, listener)];
    let [a, b] = objects(1, 2);
    let pipeline = Pipeline::new(&[
        &gateway("{from: All}"),
        &cart,
        &a,
        &b,
        &route("of-a", "a"),
        &route("of-b", "b"),
    ]);
    let conflict = "conditions: [{type: Accepted, status: 'False', reason: ListenersNotValid}, {type: Programmed, status: 'False'}]";
    let right = "conditions: [{type: Accepted, status: 'True', reason: Accepted}, {type: Programmed, status: 'True'}]";
    pipeline.expect_status("ListenerSet", "shop/a", right);
    pipeline.expect_status("ListenerSet", "shop/b", conflict);
    pipeline.expect_status("Gateway", "infra/edge", "attachedListenerSets: 1");
    assert_eq!(
        pipeline.proxy("infra/edge").domains(),
        ["infra/edge/shop/a/web: shop.example.com"]
    );

    // With the creation times swapped, the other one wins.
    let [a, b] = objects(2, 1);
    let swapped = Pipeline::new(&[&gateway("{from: All}"), &cart, &a, &b]);
    swapped.expect_status("ListenerSet", "shop/a", conflict);
    swapped.expect_status("ListenerSet", "shop/b", right);
}

#[test]
fn conflicted_listener_does_not_take_a_hostname_from_the_winner() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let loser = listener_set(
        "loser",
        1,
        "{name: web, protocol: TLS, port: 8080, hostname: shop.example.com, tls: {mode: Passthrough}}",
    );
    let route = http_route(
        "checkout",
        "  hostnames: [shop.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let pipeline = Pipeline::new(&[&gateway("{from: All}"), &cart, &loser, &route]);
    assert_eq!(
        pipeline.status("ListenerSet", "shop/loser")["conditions"][0]["status"],
        "False"
    );
    assert_eq!(
        pipeline.proxy("infra/edge").domains(),
        ["infra/edge/http: shop.example.com"]
    );
}

#[test]
fn listener_set_policies_override_gateway_policies() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let more = listener_set(
        "more",
        1,
        "{name: one, protocol: HTTP, port: 9000}, {name: two, protocol: HTTP, port: 9001}",
    );
    let policy = |name: &str, namespace: &str, target: &str, seconds: u8| {
        format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, {target}}}]
  timeout: {{http: {{requestReceivedTimeout: {seconds}s}}}}"
        )
    };
    let policies = [
        policy("whole", "infra", "kind: Gateway, name: edge", 1),
        policy("of-set", "shop", "kind: ListenerSet, name: more", 2),
        policy(
            "of-listener",
            "shop",
            "kind: ListenerSet, name: more, sectionName: two",
            3,
        ),
    ];
    let pipeline = Pipeline::new(&[
        &gateway("{from: All}"),
        &cart,
        &more,
        &policies[0],
        &policies[1],
        &policies[2],
    ]);
    let conditions = "conditions: [{type: Accepted, status: 'True'}, {type: Overridden, status: 'True'}]";
    let set = format!("ancestors: [{{ancestorRef: {{kind: ListenerSet, name: more, namespace: shop}}, {conditions}}}]");
    pipeline.expect_status("ClientTrafficPolicy", "shop/of-set", &set);
    let overridden = format!("ancestors: [{{{conditions}}}]");
    pipeline.expect_status("ClientTrafficPolicy", "infra/whole", &overridden);
    let xds = &pipeline.output().translation.xds["infra/edge"];
    let timeouts: Vec<(&str, i64)> = xds
        .http
        .iter()
        .map(|listener| {
            let timeout = listener
                .timeout
                .as_ref()
                .unwrap()
                .http
                .as_ref()
                .unwrap()
                .request_received_timeout;
            (listener.core.name.as_str(), timeout.unwrap().as_secs())
        })
        .collect();
    let wanted = [
        ("infra/edge/http", 1),
        ("infra/edge/shop/more/one", 2),
        ("infra/edge/shop/more/two", 3),
    ];
    assert_eq!(timeouts, wanted);
}

#[test]
fn gateway_without_allowed_listeners_rejects_listener_sets() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let more = listener_set("more", 1, "{name: own, protocol: HTTP, port: 9000}");
    let pipeline = Pipeline::new(&[GATEWAY, &cart, &more, &route("checkout", "more")]);
    let refused =
        "conditions: [{type: Accepted, status: 'False', reason: NotAllowed}, {type: Programmed, status: 'False'}]";
    pipeline.expect_status("ListenerSet", "shop/more", refused);
    let report = pipeline.explain("ListenerSet", "shop", "more");
    assert_eq!(report["layers"][0]["findings"][0]["code"], "EGX-1204");
}
