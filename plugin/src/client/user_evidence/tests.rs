//! Tests that all views get the same causes from a fake API server.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::report::{Layer, Verdict};
use gateway_pipeline as pipeline;
use gateway_plugin_input::exit::Failure;
use gateway_proto::v1::{GraphRequest, StatusRequest};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::filter::Filter;
use gateway_reports::grouped_status::GroupedStatus;
use gateway_resources::decode;
use gateway_trace::request::Request;
use serde_json::{Value, json};

use super::*;
use crate::client::local;

const GATEWAY_API: &str = "gateway.networking.k8s.io/v1";

fn object(version: &str, kind: &str, name: &str, fields: &str) -> Value {
    let mut object: Value =
        serde_yaml::from_str(&format!("{{apiVersion: {version}, kind: {kind}, {fields}}}")).unwrap();
    object["metadata"] =
        json!({"name": name, "namespace": "shop", "labels": {"app": name, "kubernetes.io/service-name": name}});
    object
}

/// A Route with a rule for each of `services`.
fn route(name: &str, listener: &str, services: &[&str]) -> Value {
    let spec =
        format!("spec: {{parentRefs: [{{name: edge, sectionName: {listener}}}], hostnames: [{name}.example.com]}}");
    let mut route = object(GATEWAY_API, "HTTPRoute", name, &spec);
    let rule = |service| json!({"matches": [{"path": {"value": format!("/{service}")}}], "backendRefs": [{"name": service, "port": 80}]});
    route["spec"]["rules"] = services.iter().map(rule).collect();
    route
}

/// Routes to Services without pods, to an isolated Service and at a listener without its Secret, and `healthy` others.
fn objects(healthy: usize) -> Vec<Value> {
    let gateway = "spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}, \
                   {name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}]}";
    let certificate =
        "spec: {secretName: tls}, status: {conditions: [{type: Ready, status: 'False', message: no issuer}]}";
    let class = json!({"apiVersion": GATEWAY_API, "kind": "GatewayClass", "metadata": {"name": "eg"},
                       "spec": {"controllerName": Config::default().controller_name}});
    let mut objects = vec![
        class,
        object(GATEWAY_API, "Gateway", "edge", gateway),
        object("cert-manager.io/v1", "Certificate", "tls", certificate),
        object(
            "networking.k8s.io/v1",
            "NetworkPolicy",
            "deny",
            "spec: {podSelector: {matchLabels: {app: isolated}}}",
        ),
        route("empty", "http", &["first", "second"]),
        route("blocked", "http", &["web", "isolated"]),
        route("secure", "https", &["web"]),
    ];
    for name in ["first", "second", "web", "isolated"] {
        objects.push(object(
            "v1",
            "Service",
            name,
            &format!("spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}"),
        ));
    }
    for name in ["web", "isolated"] {
        let slice = "addressType: IPv4, ports: [{port: 80}], endpoints: [{addresses: [10.0.0.1]}]";
        objects.push(object("discovery.k8s.io/v1", "EndpointSlice", name, slice));
        objects.push(object(
            "v1",
            "Pod",
            name,
            "spec: {containers: []}, status: {podIPs: [{ip: 10.0.0.1}]}",
        ));
    }
    objects.extend((0..healthy).map(|index| route(&format!("healthy-{index}"), "http", &["web"])));
    objects
}

/// The status and the body of the response to a GET of `target`. The user may read only the namespace `shop` and the policies.
/// No label selector matches.
fn respond(objects: &[Value], target: &str) -> (u16, Value) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    if path.contains("/namespaces/system") {
        return (403, json!({"kind": "Status", "status": "Failure", "code": 403}));
    }
    if path == "/apis/cert-manager.io/v1" {
        return (200, json!({"groupVersion": "cert-manager.io/v1", "resources": []}));
    }
    let resource = path
        .rsplit("/v1/")
        .next()
        .unwrap()
        .trim_start_matches("namespaces/shop/");
    let (plural, name) = resource.split_once('/').unwrap_or((resource, ""));
    let singular = plural.replace("ies", "ys");
    let mut items = Vec::new();
    for object in objects {
        if object["kind"].as_str().unwrap().to_lowercase() + "s" == singular && !query.contains("labelSelector") {
            items.push(object);
        }
    }
    if name.is_empty() {
        return (
            200,
            json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items}),
        );
    }
    match items.into_iter().find(|object| object["metadata"]["name"] == name) {
        Some(object) => (200, object.clone()),
        None => (
            404,
            json!({"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}),
        ),
    }
}

/// Serves `objects` and counts the `requests`. Returns a kubeconfig for the server.
fn serve(objects: Vec<Value>, requests: Arc<AtomicUsize>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let Some(first) = head.first() else { continue };
            requests.fetch_add(1, Ordering::Relaxed);
            let (code, body) = respond(&objects, first.split(' ').nth(1).unwrap());
            stream
                .write_all(format!("HTTP/1.1 {code} \r\nconnection: close\r\n\r\n{body}").as_bytes())
                .unwrap();
        }
    });
    format!(
        "{{current-context: c, contexts: [{{name: c, context: {{cluster: c}}}}], \
         clusters: [{{name: c, cluster: {{server: 'http://{address}'}}}}]}}"
    )
}

/// An agent whose proxies serve everything that is valid.
struct FakeAgent<'c>(ExplainContext<'c>);

fn served(state: ObjectState) -> ObjectState {
    if state == ObjectState::Valid {
        ObjectState::Serving
    } else {
        state
    }
}

impl Queries for FakeAgent<'_> {
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure> {
        let mut reports: Vec<Report> = questions
            .iter()
            .map(|question| gateway_reports::explain(question, &self.0))
            .collect();
        for layer in reports.iter_mut().flat_map(|report| &mut report.layers) {
            if layer.verdict == Verdict::Unknown {
                *layer = Layer::yes(layer.name, "");
            }
        }
        Ok(reports)
    }

    fn status(&self, _: StatusRequest) -> Result<GroupedStatus, Failure> {
        let mut list = status::status(&self.0, &Filter::default());
        for row in &mut list.items {
            row.state = served(row.state);
        }
        Ok(list.into())
    }

    fn graph(&self, _: GraphRequest) -> Result<Graph, Failure> {
        let mut graph = local::graph(&self.0, &Filter::default(), 0);
        for node in &mut graph.nodes {
            node.state = served(node.state);
        }
        Ok(graph)
    }

    fn trace(&self, request: &Request, gateway: Option<&ObjectKey>) -> Result<Trace, Failure> {
        local::trace(&self.0, request, gateway)
    }
}

/// The amended answers, and the number of API requests for them.
struct Views {
    rows: Vec<StatusRow>,
    graph: Graph,
    reports: Vec<Report>,
    traces: Vec<Trace>,
    requests: usize,
}

fn views(healthy: usize) -> Views {
    let objects = objects(healthy);
    let manifests: Vec<String> = objects
        .iter()
        .map(|object| serde_yaml::to_string(object).unwrap())
        .collect();
    let decoded = decode::manifests("f", &manifests.join("---\n")).objects;
    let resources = decoded.into_iter().map(|decoded| decoded.object).collect();
    let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
    let sources = Sources::default();
    let agent = FakeAgent(ExplainContext::new(&outcome, &sources, None));

    let requests = Arc::new(AtomicUsize::new(0));
    let kubeconfig = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&kubeconfig, serve(objects, Arc::clone(&requests))).unwrap();
    let connection = ConnectionFlags {
        kubeconfig: Some(kubeconfig.path().to_owned()),
        ..ConnectionFlags::default()
    };
    let evidence = || UserEvidence::new(&connection, "system", None);

    let mut grouped = agent.status(StatusRequest::default()).unwrap();
    evidence().add_to_rows(&agent, &mut grouped);
    let rows = grouped.list.items;
    let mut graph = agent.graph(GraphRequest::default()).unwrap();
    evidence().add_to_graph(&agent, &mut graph);
    let mut reports = explain_owners(&agent, summaries::of_rows(&rows).iter()).unwrap();
    evidence().add_to_reports(&mut reports);

    let mut urls = ["http://empty.example.com/second", "http://blocked.example.com/isolated"]
        .map(str::to_owned)
        .to_vec();
    urls.extend((0..healthy).map(|index| format!("http://healthy-{index}.example.com/web")));
    let traced: Vec<Request> = urls
        .iter()
        .map(|url| Request::parse("GET", url, &[], None).unwrap())
        .collect();
    let mut traces = agent.traces(&traced, None).unwrap();
    evidence().add_to_traces(&mut traces);
    Views {
        rows,
        graph,
        reports,
        traces,
        requests: requests.load(Ordering::Relaxed),
    }
}

#[test]
fn row_node_and_report_of_an_object_have_the_same_state_and_cause() {
    let views = views(0);
    for (name, cause) in [
        ("empty", "`app=first`"),
        ("blocked", "NetworkPolicy shop/deny denies"),
        ("secure", "cert-manager hasn't issued"),
        ("edge", "cert-manager hasn't issued"),
    ] {
        let row = views.rows.iter().find(|row| row.object.name == name).unwrap();
        assert!(row.why.contains(cause), "{row:?}");
        let report = views.reports.iter().find(|report| report.object == row.object).unwrap();
        let mut expected = status::row(row.object.clone(), row.parent.clone(), &report.layers, true);
        let node = views.graph.by_id()[format!("{}/shop/{name}", row.object.kind).as_str()];
        assert_eq!(
            (node.state, &node.code, &node.why),
            (expected.state, &expected.code, &expected.why)
        );

        // The graph has the second error on its own rule.
        if name == "empty" {
            let second = expected.cause_for(&report.first_broken().unwrap().findings[1]);
            assert_eq!(
                second.text,
                "the selector `app=second` of Service shop/second matches no pod"
            );
            expected.add_cause(second);
        }
        assert_eq!(*row, expected);
    }
}

#[test]
fn rule_listener_backend_and_trace_get_only_their_own_cause() {
    let views = views(0);
    let nodes = views.graph.by_id();
    for (id, state, cause) in [
        ("HTTPRoute/shop/empty/rule/1", ObjectState::Broken, "`app=second`"),
        ("Service/shop/second:80", ObjectState::Broken, "`app=second`"),
        ("HTTPRoute/shop/blocked/rule/0", ObjectState::Serving, ""),
        ("HTTPRoute/shop/blocked/rule/1", ObjectState::Warning, "shop/deny"),
        ("Service/shop/isolated:80", ObjectState::Warning, "shop/deny"),
        ("Gateway/shop/edge/listener/https", ObjectState::Broken, "no issuer"),
    ] {
        assert!(
            nodes[id].state == state && nodes[id].why.contains(cause),
            "{:?}",
            nodes[id]
        );
    }
    assert!(views.traces[0].cause.as_ref().unwrap().contains("`app=second`"));
    assert_eq!(views.traces[1].findings[0].code, "EGX-6113");
}

#[test]
fn number_of_requests_does_not_grow_with_healthy_routes() {
    assert_eq!(views(5).requests, views(100).requests);
}
