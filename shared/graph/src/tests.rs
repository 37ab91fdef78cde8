//! The graphs of manifests.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_fixtures::{translate, with_class};
use gateway_reports::facts::sources::Sources;
use gateway_reports::filter::Filter;
use gateway_reports::status::ObjectState;
use gateway_resources::decode;
use gateway_translate::decision::RouteKind;

use super::drawing::{Healthy, explanation, simplified};
use super::picture::{file, inline};
use super::*;

const GATEWAY: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.96.0.1, ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.0.0.1], conditions: {ready: true}}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: browsers, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  cors: {allowOrigins: ['https://www.example.com']}
";

fn route(name: &str, rules: &str) -> String {
    format!(
        "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{parentRefs: [{{name: edge, namespace: infra}}], rules: [{rules}]}}\n"
    )
}

fn rule_to(path: &str, backend: &str) -> String {
    format!(
        "{{matches: [{{path: {{type: PathPrefix, value: '{path}'}}}}], backendRefs: [{{name: {backend}, port: 80}}]}}"
    )
}

fn graph_of(routes: &[String], filter: &Filter, readable: ReadableObjects, limit: usize) -> Graph {
    let outcome = translate(decode::manifests("f", &(with_class(GATEWAY) + &routes.concat())));
    let sources = Sources::default();
    let context = ExplainContext::new(&outcome, &sources, None);
    graph(&context, &Selection::new(&context, filter, readable), limit)
}

fn full_graph(routes: &[String]) -> Graph {
    graph_of(routes, &Filter::default(), ReadableObjects::Everything, usize::MAX)
}

fn states(graph: &Graph) -> Vec<String> {
    graph
        .nodes
        .iter()
        .map(|node| format!("{} {}", node.id, node.state.name()))
        .collect()
}

#[test]
fn each_rule_and_backend_has_its_own_state() {
    let graph = full_graph(&[route(
        "checkout",
        &format!("{}, {}", rule_to("/cart", "cart"), rule_to("/pay", "payment")),
    )]);
    let want = [
        "GatewayClass/eg valid",
        "Gateway/infra/edge valid",
        "Gateway/infra/edge/listener/http valid",
        "HTTPRoute/shop/checkout broken",
        "HTTPRoute/shop/checkout/rule/1 broken",
        "HTTPRoute/shop/checkout/rule/0 valid",
        "Service/shop/payment:80 broken",
        "Service/shop/cart:80 valid",
        "SecurityPolicy/shop/browsers valid",
    ];
    assert_eq!(states(&graph), want);
    let edges: Vec<String> = graph
        .edges
        .iter()
        .map(|edge| format!("{} > {}", edge.from, edge.to))
        .collect();
    assert!(
        edges.contains(&"HTTPRoute/shop/checkout > SecurityPolicy/shop/browsers".to_owned()),
        "{edges:?}"
    );
    assert!(
        edges.contains(&"HTTPRoute/shop/checkout/rule/0 > Service/shop/cart:80".to_owned()),
        "{edges:?}"
    );
    let rule = graph.nodes.iter().find(|node| node.id.ends_with("/rule/1")).unwrap();
    assert_eq!(
        (rule.name.as_str(), rule.detail.as_str()),
        ("rule 1", "PathPrefix /pay")
    );
}

#[test]
fn unattached_route_is_linked_to_its_gateway_and_has_no_rule_nodes() {
    let lost = route("lost", &rule_to("/", "cart")).replace("name: edge,", "name: edge, sectionName: https,");
    let graph = full_graph(&[lost]);
    let edge = |from: &str, to: &str| Edge {
        from: from.to_owned(),
        to: to.to_owned(),
    };
    assert!(
        graph.edges.contains(&edge("Gateway/infra/edge", "HTTPRoute/shop/lost")),
        "{:?}",
        graph.edges
    );
    assert!(
        !graph.nodes.iter().any(|node| node.tier == Tier::Rule),
        "{:?}",
        states(&graph)
    );
}

#[test]
fn graph_of_one_route_has_its_ancestors_and_descendants_but_no_siblings() {
    let filter = Filter {
        namespace: Some("shop".to_owned()),
        objects: vec![(ExplainKind::Route(RouteKind::Http), Some("home".to_owned()))],
        ..Filter::default()
    };
    let routes = [
        route("home", &rule_to("/", "cart")),
        route("checkout", &rule_to("/cart", "cart")),
    ];
    let graph = graph_of(&routes, &filter, ReadableObjects::Everything, usize::MAX);
    let names: Vec<&str> = graph.nodes.iter().map(|node| node.name.as_str()).collect();
    assert_eq!(
        names,
        ["eg", "infra/edge", "http", "shop/home", "rule 0", "shop/cart:80"]
    );
}

#[test]
fn tier_over_the_limit_shows_the_worst_nodes_and_collapses_the_rest() {
    let mut routes: Vec<String> = (0..60)
        .map(|number| route(&format!("r{number:02}"), &rule_to(&format!("/{number}"), "cart")))
        .collect();
    routes.push(route("zzz", &rule_to("/", "gone")));
    let graph = graph_of(&routes, &Filter::default(), ReadableObjects::Everything, 10);
    let of_tier = |tier| graph.nodes.iter().filter(|node| node.tier == tier).collect::<Vec<_>>();
    let routes = of_tier(Tier::Route);
    assert_eq!(routes.len(), 11);
    // The policy is for a Route that isn't there.
    let first: Vec<&str> = routes.iter().take(2).map(|route| route.name.as_str()).collect();
    assert_eq!(
        first,
        ["shop/checkout", "shop/zzz"],
        "what is missing or broken comes first"
    );
    let more = routes[10];
    assert_eq!(
        (more.name.as_str(), more.why.as_str(), more.stands_for),
        ("52 more", "52 valid", Some(52))
    );
    assert_eq!(
        of_tier(Tier::Rule).len(),
        9,
        "only those of the Routes that are shown, of which one isn't there"
    );
    let picture = file(&graph);
    let height: usize = picture
        .split("height=\"")
        .nth(1)
        .unwrap()
        .split('"')
        .next()
        .unwrap()
        .parse()
        .unwrap();
    assert!(height < 700, "{height}");
}

#[test]
fn routes_over_the_limit_are_grouped_by_namespace_unless_they_have_a_problem() {
    let mut routes = vec![route("checkout", &rule_to("/", "gone"))];
    for number in 0..20 {
        let redirect = format!(
            "{{matches: [{{path: {{type: Exact, value: /{number}}}}}], \
             filters: [{{type: RequestRedirect, requestRedirect: {{hostname: example.org, scheme: https}}}}]}}"
        );
        routes.push(route(&format!("r{number}"), &redirect).replace("shop", &format!("team-{}", number % 5)));
    }
    let graph = graph_of(&routes, &Filter::default(), ReadableObjects::Everything, 3);
    let nodes = graph.nodes.iter().filter(|node| node.tier == Tier::Route);
    let boxes: Vec<_> = nodes
        .map(|node| (node.name.as_str(), node.stands_for, node.grouped_namespace.is_some()))
        .collect();
    assert_eq!(
        boxes,
        [
            ("shop/checkout", None, false),
            ("team-0", Some(4), true),
            ("team-1", Some(4), true),
            ("team-2", Some(4), true),
            ("8 more", Some(8), false)
        ]
    );
}

#[test]
fn caller_who_may_read_only_a_route_sees_its_gateway_by_name_only() {
    let own = (ExplainKind::Route(RouteKind::Http), ObjectKey::new("shop", "home"));
    let routes = [
        route("home", &rule_to("/", "cart")),
        route("checkout", &rule_to("/cart", "cart")),
    ];
    let graph = graph_of(
        &routes,
        &Filter::default(),
        ReadableObjects::Only([own].into()),
        usize::MAX,
    );
    let gateway = graph.nodes.iter().find(|node| node.tier == Tier::Gateway).unwrap();
    assert_eq!(
        (gateway.state, gateway.why.as_str()),
        (ObjectState::Unknown, "you may not read Gateway infra/edge")
    );
    let all = serde_json::to_string(&graph).unwrap();
    assert!(
        !all.contains("checkout") && !all.contains("browsers") && !all.contains("GatewayClass"),
        "{all}"
    );
}

#[test]
fn svg_escapes_user_supplied_text() {
    let graph = full_graph(&[route("home", &rule_to("/<b>\"&", "cart"))]);
    for picture in [file(&graph), inline(&graph, &())] {
        assert!(
            picture.contains("PathPrefix /&lt;b&gt;&quot;&amp;") && !picture.contains("<b>"),
            "{picture}"
        );
    }
}

#[test]
fn route_with_a_second_parent_of_another_controller_is_valid() {
    let other = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {name: other}\n\
                 spec: {controllerName: example.com/other}\n\
                 ---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {name: old, namespace: shop}\n\
                 spec: {gatewayClassName: other, listeners: [{name: http, port: 80, protocol: HTTP}]}\n";
    let on_both = route("checkout", &rule_to("/", "cart")).replace("parentRefs: [", "parentRefs: [{name: old}, ");
    let states = states(&full_graph(&[other.to_owned(), on_both]));
    assert!(
        states.contains(&"HTTPRoute/shop/checkout valid".to_owned()),
        "{states:?}"
    );
}

/// A policy that closes the Route `admin`, because its Secret is missing.
const LOGIN: &str = "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: admin}]
  basicAuth: {users: {name: users}}
";

/// Five healthy Routes, and three that are broken in different ways.
fn shop() -> Graph {
    let mut routes = vec![
        route("admin", &rule_to("/admin", "cart")),
        route("wiki", &rule_to("/", "gone")),
        route("zoo", &rule_to("/zoo", "cart")).replace("name: edge,", "name: egde,"),
        LOGIN.to_owned(),
    ];
    for name in ["a", "b", "c", "checkout", "d"] {
        routes.push(route(name, &rule_to(&format!("/{name}"), "cart")));
    }
    full_graph(&routes)
}

#[test]
fn drawing_has_each_cause_once_on_the_object_to_blame() {
    let drawn = simplified(&shop(), Healthy::Folded);
    let mut blamed = Vec::new();
    for node in &drawn.nodes {
        if node.state == ObjectState::Broken && !node.why.is_empty() {
            blamed.push(node.id.as_str());
        }
    }
    assert_eq!(
        blamed,
        [
            "Gateway/infra/egde",
            "Service/shop/gone:80",
            "SecurityPolicy/shop/login"
        ]
    );
    assert_eq!(drawn.by_id()["Service/shop/cart:80"].state, ObjectState::Valid);
    assert!(!file(&drawn).contains('…'));
}

#[test]
fn drawing_folds_healthy_routes_after_the_broken_ones_and_has_no_lone_rule() {
    let names = |healthy: Healthy| {
        let mut nodes = simplified(&shop(), healthy).nodes;
        nodes.retain(|node| matches!(node.tier, Tier::Route | Tier::Rule));
        Vec::from_iter(nodes.into_iter().map(|node| node.name))
    };
    assert_eq!(
        names(Healthy::Folded),
        ["shop/admin (PathPrefix /admin)", "shop/wiki", "shop/zoo", "5 Routes"]
    );
    assert_eq!(names(Healthy::Unfolded).len(), 8);
}

#[test]
fn service_is_not_broken_by_a_reference_without_a_grant() {
    let foreign = route("guest", &rule_to("/guest", "cart"))
        .replace("namespace: shop", "namespace: guests")
        .replace("name: cart,", "name: cart, namespace: shop,");
    let graph = full_graph(&[foreign, route("checkout", &rule_to("/", "cart"))]);
    assert_eq!(graph.by_id()["Service/shop/cart:80"].state, ObjectState::Valid);
    let drawn = simplified(&graph, Healthy::Folded);
    let guest = drawn.by_id()["HTTPRoute/guests/guest"];
    assert!(explanation(guest).ends_with("(EGX-1301)"), "{guest:?}");
}
