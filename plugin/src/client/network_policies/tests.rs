//! Tests from the objects of a fake API server to the findings.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::NO_CONNECTION;
use gateway_findings::report::{Layer, Severity};
use serde_json::{Value, json};

use super::objects::reported;
use super::*;
use crate::installation::fake_cluster::{response, with_handler};

const CLIENTS: &str = "EGX-6112 spec.ingress";
const INGRESS: &str = "EGX-6113 spec.ingress";
const EGRESS: &str = "EGX-6113 spec.egress";

/// A cluster with proxies in `system`, and the Gateway `edge` with Routes to the Service `web` in `shop`.
#[derive(Clone)]
struct Scene {
    /// The objects, each with the plural of its kind.
    objects: Vec<(&'static str, Value)>,
    routes: usize,
    /// Whether the user may only read the namespace `shop`.
    is_developer: bool,
}

fn yaml(text: &str) -> Value {
    serde_yaml::from_str(text).unwrap()
}

fn object(namespace: &str, name: &str, labels: &str, spec: &str) -> Value {
    let metadata = json!({"namespace": namespace, "name": name, "labels": yaml(labels)});
    json!({"metadata": metadata, "spec": yaml(spec)})
}

fn scene(routes: usize) -> Scene {
    let of_proxy = "{app.kubernetes.io/component: proxy, app.kubernetes.io/name: envoy, \
                    app.kubernetes.io/managed-by: envoy-gateway, gateway.envoyproxy.io/owning-gateway-name: edge, \
                    gateway.envoyproxy.io/owning-gateway-namespace: shop}";
    let mut proxy = object("system", "envoy", of_proxy, "{nodeName: a}");
    proxy["status"] = yaml("{podIPs: [{ip: 10.1.0.5}]}");
    let containers = "{nodeName: b, containers: [{ports: [{name: http, containerPort: 3000}]}]}";
    let mut web = object("shop", "web", "{app: web}", containers);
    web["status"] = yaml("{podIPs: [{ip: 10.2.0.7}]}");

    let listeners = "{listeners: [{name: http, port: 80, protocol: HTTP}, {name: dns, port: 53, protocol: UDP}]}";
    let service = "{selector: {app: web}, ports: [{port: 80, targetPort: http}]}";
    let mut objects = vec![
        ("pods", proxy),
        ("pods", web),
        (
            "services",
            object("system", "envoy", of_proxy, "{ports: [{port: 80, targetPort: 10080}]}"),
        ),
        ("services", object("shop", "web", "{}", service)),
        ("gateways", object("shop", "edge", "{}", listeners)),
        (
            "namespaces",
            object("", "system", "{kubernetes.io/metadata.name: system, tier: edge}", "{}"),
        ),
        (
            "namespaces",
            object("", "shop", "{kubernetes.io/metadata.name: shop}", "{}"),
        ),
    ];
    for index in 0..routes {
        let spec = "{parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}";
        objects.push(("httproutes", object("shop", &format!("route-{index}"), "{}", spec)));
    }
    Scene {
        objects,
        routes,
        is_developer: false,
    }
}

impl Scene {
    fn with_policy(mut self, namespace: &str, spec: &str) -> Self {
        let name = format!("policy-{}", self.objects.len());
        self.objects
            .push(("networkpolicies", object(namespace, &name, "{}", spec)));
        self
    }

    /// The status and the body of the response to a GET of `path`.
    fn respond(&self, path: &str, only_proxies: bool) -> (u16, Value) {
        let failure = |code: u16| {
            (
                code,
                json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code}),
            )
        };
        let parts: Vec<&str> = path.split("/v1/").last().unwrap().split('/').collect();
        let (namespace, plural, name) = match parts.as_slice() {
            ["namespaces", namespace, plural, name @ ..] => (Some(*namespace), *plural, name.first()),
            [plural, name @ ..] => (None, *plural, name.first()),
            [] => panic!("{path}"),
        };
        if self.is_developer && namespace != Some("shop") {
            return failure(403);
        }

        let mut items = Vec::new();
        for (kind, object) in &self.objects {
            let metadata = &object["metadata"];
            let is_selected = !only_proxies || metadata["labels"]["app.kubernetes.io/component"] == "proxy";
            if *kind == plural && is_selected && namespace.is_none_or(|namespace| metadata["namespace"] == namespace) {
                items.push(object);
            }
        }
        let Some(name) = name else {
            return (
                200,
                json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items}),
            );
        };
        match items.into_iter().find(|object| object["metadata"]["name"] == *name) {
            Some(object) => (200, object.clone()),
            None => failure(404),
        }
    }

    async fn check(self) -> Checked {
        let kind = ExplainKind::parse("HTTPRoute").unwrap();
        let route = |index: usize| (kind, ObjectKey::new("shop", &format!("route-{index}")));
        let subjects: BTreeSet<SubjectId> = (0..self.routes).map(route).collect();
        let requests = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&requests);
        let cluster = with_handler(move |request| {
            counter.fetch_add(1, Ordering::Relaxed);
            let only_proxies = request
                .uri()
                .query()
                .is_some_and(|query| query.contains("labelSelector"));
            let (code, body) = self.respond(request.uri().path(), only_proxies);
            response(code, body.to_string())
        });

        let (objects, unread) = reading::read_objects(&cluster, "system", &subjects).await;
        Checked {
            blocks: find_blocks(&objects, &subjects).remove(&route(0)).unwrap_or_default(),
            unread,
            requests: requests.load(Ordering::Relaxed),
        }
    }
}

struct Checked {
    /// The blocks of the first Route.
    blocks: Vec<TrafficBlock>,
    unread: Option<String>,
    requests: usize,
}

impl Checked {
    /// The code and the field of each finding.
    fn findings(&self) -> Vec<String> {
        let problems = self.blocks.iter().map(|block| &block.denial.problem);
        problems
            .map(|problem| format!("{} {}", problem.code.code(), problem.path.as_ref().unwrap()))
            .collect()
    }
}

/// Checks each policy spec in `namespace`, which causes the `finding` or none.
async fn assert_blocks(scene: &Scene, namespace: &str, finding: &str, cases: &[(&str, bool)]) {
    for (spec, blocks) in cases {
        let found = scene.clone().with_policy(namespace, spec).check().await.findings();
        let expected = if *blocks { vec![finding] } else { Vec::new() };
        assert_eq!(found, expected, "{spec}");
    }
}

#[tokio::test]
async fn clients_are_blocked_only_if_no_rule_admits_any_on_the_port_of_the_pod() {
    let cases = [
        ("{podSelector: {}}", true),
        ("{podSelector: {matchLabels: {app: other}}}", false),
        ("{ingress: [{}]}", false),
        ("{ingress: [{ports: [{port: 80}]}]}", true),
        ("{ingress: [{ports: [{port: 10080}]}]}", false),
        ("{ingress: [{ports: [{port: 10080, protocol: UDP}]}]}", true),
        ("{ingress: [{ports: [{protocol: TCP}]}]}", false),
        ("{ingress: [{ports: [{port: 10000, endPort: 10080}]}]}", false),
        ("{ingress: [{ports: [{port: 10000, endPort: 10079}]}]}", true),
        ("{ingress: [{ports: [{port: metrics}]}]}", true),
        ("{ingress: [{from: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}", false),
        ("{ingress: [{from: [{podSelector: {matchLabels: {app: cdn}}}]}]}", false),
    ];
    assert_blocks(&scene(1), "system", CLIENTS, &cases).await;
}

#[tokio::test]
async fn clients_of_a_load_balancer_are_blocked_if_only_pods_are_admitted() {
    let mut scene = scene(1);
    let (_, service) = scene.objects.iter_mut().find(|(kind, _)| *kind == "services").unwrap();
    service["spec"]["type"] = json!("LoadBalancer");
    let cases = [
        ("{ingress: [{ports: [{port: 80}]}, {from: [{podSelector: {}}]}]}", true),
        ("{ingress: [{from: [{namespaceSelector: {}}]}]}", true),
        ("{ingress: [{from: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}", false),
        ("{ingress: [{ports: [{port: 10080}]}]}", false),
    ];
    assert_blocks(&scene, "system", CLIENTS, &cases).await;
}

#[tokio::test]
async fn backend_is_blocked_unless_an_ingress_rule_admits_the_proxies() {
    let cases = [
        ("{podSelector: {}}", true),
        ("{policyTypes: [Egress]}", false),
        ("{egress: [{}]}", true),
        (
            "{podSelector: {matchExpressions: [{key: app, operator: NotIn, values: [web]}]}}",
            false,
        ),
        (
            "{podSelector: {matchExpressions: [{key: tier, operator: DoesNotExist}]}}",
            true,
        ),
        ("{ingress: [{from: [{podSelector: {}}]}]}", true),
        ("{ingress: [{from: [{namespaceSelector: {}}]}]}", false),
        (
            "{ingress: [{from: [{namespaceSelector: {matchLabels: {tier: edge}}}]}]}",
            false,
        ),
        (
            "{ingress: [{from: [{namespaceSelector: {matchExpressions: [{key: tier, operator: In, values: [db]}]}}]}]}",
            true,
        ),
        (
            "{ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: x}}}]}]}",
            true,
        ),
        (
            "{ingress: [{from: [{namespaceSelector: {}}, {podSelector: {matchLabels: {app: x}}}]}]}",
            false,
        ),
        ("{ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8}}]}]}", false),
        (
            "{ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.1.0.0/16]}}]}]}",
            true,
        ),
        ("{ingress: [{from: [{ipBlock: {cidr: '::/0'}}]}]}", true),
        ("{ingress: [{ports: [{port: 80}]}]}", true),
        ("{ingress: [{ports: [{port: 3000}]}]}", false),
        ("{ingress: [{ports: [{port: http}]}]}", false),
        (
            "{ingress: [{ports: [{port: 3000}], from: [{podSelector: {}}]}, {ports: [{port: 81}]}]}",
            true,
        ),
    ];
    assert_blocks(&scene(1), "shop", INGRESS, &cases).await;
}

#[tokio::test]
async fn backend_is_blocked_unless_an_egress_rule_of_the_proxies_admits_it() {
    let cases = [
        ("{policyTypes: [Egress]}", true),
        (
            "{policyTypes: [Ingress], ingress: [{}], egress: [{ports: [{port: 53}]}]}",
            false,
        ),
        ("{ingress: [{}], egress: [{ports: [{port: 53}]}]}", true),
        ("{policyTypes: [Egress], egress: [{to: [{podSelector: {}}]}]}", true),
        (
            "{policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}], ports: [{port: http}]}]}",
            false,
        ),
    ];
    assert_blocks(&scene(1), "system", EGRESS, &cases).await;
}

#[tokio::test]
async fn proxies_on_the_host_network_are_not_isolated_and_reach_pods_of_their_node() {
    let mut scene = scene(1);
    scene.objects[0].1["spec"]["hostNetwork"] = true.into();
    assert_blocks(
        &scene,
        "system",
        CLIENTS,
        &[("{policyTypes: [Ingress, Egress]}", false)],
    )
    .await;
    assert_blocks(&scene, "shop", INGRESS, &[("{}", true)]).await;
    scene.objects[0].1["spec"]["nodeName"] = "b".into();
    assert_blocks(&scene, "shop", INGRESS, &[("{}", false)]).await;
}

#[tokio::test]
async fn policies_that_the_fixes_show_end_all_blocks() {
    let deny = "{policyTypes: [Ingress, Egress]}";
    let mut scene = scene(1).with_policy("system", deny).with_policy("shop", deny);
    let checked = scene.clone().check().await;
    assert_eq!(checked.findings(), [CLIENTS, EGRESS, INGRESS]);

    for block in &checked.blocks {
        let problem = &block.denial.problem;
        let (_, spec) = problem.fix[0].text.split_once("`spec: ").unwrap();
        scene = scene.with_policy(&problem.object.namespace, spec.trim_end_matches('`'));
    }
    assert_eq!(scene.check().await.findings(), [""; 0]);
}

#[tokio::test]
async fn developer_gets_a_finding_only_if_nothing_unread_can_admit_the_proxies() {
    let mut scene = scene(1);
    scene.is_developer = true;
    let cases = [
        ("{}", true),
        ("{ingress: [{from: [{podSelector: {}}]}]}", true),
        (
            "{ingress: [{from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: x}}}]}]}",
            true,
        ),
        (
            "{ingress: [{from: [{namespaceSelector: {matchLabels: {tier: db}}}]}]}",
            false,
        ),
        ("{ingress: [{from: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}", false),
    ];
    assert_blocks(&scene, "shop", INGRESS, &cases).await;

    let checked = scene.with_policy("system", "{}").check().await;
    assert!(checked.blocks.is_empty());
    assert_eq!(
        checked.unread.unwrap(),
        "you may not list networkpolicies in namespace system"
    );
}

#[tokio::test]
async fn number_of_requests_is_one_without_policies_and_does_not_grow_with_the_routes() {
    assert_eq!(scene(200).check().await.requests, 1);
    let one = scene(1).with_policy("shop", "{}").check().await;
    let many = scene(200).with_policy("shop", "{}").check().await;
    assert_eq!(many.findings(), [INGRESS]);
    assert_eq!(many.requests, one.requests);
}

#[tokio::test]
async fn finding_on_failing_connections_names_the_policy_once() {
    let blocks = scene(1).with_policy("shop", "{}").check().await.blocks;
    let route = reported("HTTPRoute", &ObjectKey::new("shop", "route-0"));
    let symptom = NO_CONNECTION.finding(reported("Service", &ObjectKey::new("shop", "web")), "it is silent");
    let mut layer = Layer::no(LayerName::Warming, "it is silent", vec![symptom]);
    add_to_layer(&mut layer, &route, &blocks);
    add_to_layer(&mut layer, &route, &blocks);

    assert_eq!(
        layer.summary,
        "it is silent; NetworkPolicy shop/policy-8 denies the proxies of Gateway shop/edge access to Service shop/web, \
         on TCP port 3000"
    );
    assert_eq!(layer.findings.len(), 1);
    assert_eq!(layer.findings[0].fix.len(), 1);
}

#[tokio::test]
async fn one_success_contradicts_a_blocked_backend_but_not_blocked_clients() {
    let scene = scene(1).with_policy("system", "{}").with_policy("shop", "{}");
    let mut blocks = scene.check().await.blocks;
    let route = reported("HTTPRoute", &ObjectKey::new("shop", "route-0"));
    let report = |listener: &str, passed: u64| {
        let counts =
            json!({"listener": listener, "unit": "request", "total": passed, "passed": passed, "estimated": false});
        let mut layer = Layer::yes(LayerName::Warming, "");
        layer.stages.push(serde_json::from_value(counts).unwrap());
        Report::new(route.clone(), vec![layer], true)
    };
    assert!(!verdicts::has_passed(&blocks[0], &report("http", 1)));
    assert!(!verdicts::has_passed(&blocks[0], &report("https", 50)));
    assert!(verdicts::has_passed(&blocks[0], &report("http", 50)));
    assert!(!verdicts::has_passed(&blocks[1], &report("", 0)));
    assert!(verdicts::has_passed(&blocks[1], &report("", 1)));

    blocks[1].is_contradicted = true;
    let mut layer = Layer::yes(LayerName::Warming, "");
    add_to_layer(&mut layer, &route, &blocks);
    let severities: Vec<Severity> = layer.findings.iter().map(|finding| finding.severity).collect();
    assert_eq!(severities, [Severity::Warning, Severity::Info]);
}

#[tokio::test]
async fn annotation_on_the_gateway_acknowledges_the_finding_of_a_route() {
    let mut scene = scene(1).with_policy("system", "{}");
    scene.objects[4].1["metadata"]["annotations"] = json!({"explain.kubectl-gateway.io/suppress": "EGX-6112"});
    let checked = scene.check().await;
    assert_eq!(checked.blocks[0].denial.problem.acknowledged, Some(Severity::Warning));
}
