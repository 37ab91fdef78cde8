//! Answers in a cluster that runs Istio or Cilium, and has neither an agent nor Envoy Gateway's CRDs.

use gateway_findings::report::{Severity, Verdict};
use gateway_reports::status::ObjectState;
use serde_json::json;

use super::*;
use crate::installation::fake_cluster::{response, with_handler};

const ISTIO: &str = "istio.io/gateway-controller";
const CILIUM: &str = "io.cilium/gateway-controller";

/// The objects of a cluster by their plural, and the plurals that the user may not read.
#[derive(Clone)]
struct Objects {
    by_plural: BTreeMap<&'static str, Value>,
    forbidden: &'static [&'static str],
}

fn condition(about: &str, status: &str, reason: &str, message: &str) -> Value {
    json!({
        "type": about, "status": status, "reason": reason, "message": message,
        "observedGeneration": 2, "lastTransitionTime": "2026-01-01T00:00:00Z",
    })
}

fn passed(about: &str) -> Value {
    condition(about, "True", about, "No errors found")
}

impl Objects {
    /// The HTTPRoute `shop/cart` to `port` of its Service, which has port 80. `controller` wrote `resolved_refs` for it.
    fn new(controller: &str, port: u16, resolved_refs: Value) -> Self {
        let parent =
            json!({"group": "gateway.networking.k8s.io", "kind": "Gateway", "namespace": "infra", "name": "edge"});
        let class = json!({
            "metadata": {"name": "mesh", "generation": 2},
            "spec": {"controllerName": controller},
            "status": {"conditions": [passed("Accepted")]},
        });
        let gateway = json!({
            "metadata": {"namespace": "infra", "name": "edge", "generation": 2},
            "spec": {"gatewayClassName": "mesh", "listeners": [
                {"name": "web", "port": 80, "protocol": "HTTP", "allowedRoutes": {"namespaces": {"from": "All"}}},
            ]},
            "status": {
                "conditions": [passed("Accepted"), passed("Programmed")],
                "listeners": [{"name": "web", "attachedRoutes": 1, "conditions": [
                    passed("Accepted"), condition("Conflicted", "False", "NoConflicts", "No errors found"),
                    passed("Programmed"), passed("ResolvedRefs"),
                ]}],
            },
        });
        let route = json!({
            "metadata": {"namespace": "shop", "name": "cart", "generation": 2},
            "spec": {"parentRefs": [parent], "hostnames": ["shop.example.com"], "rules": [
                {"backendRefs": [{"group": "", "kind": "Service", "name": "cart", "port": port}]},
            ]},
            "status": {"parents": [
                {"parentRef": parent, "controllerName": controller, "conditions": [passed("Accepted"), resolved_refs]},
            ]},
        });
        let service = json!({
            "metadata": {"namespace": "shop", "name": "cart"},
            "spec": {"clusterIP": "10.96.0.7", "ports": [{"port": 80}]},
        });
        let slice = json!({
            "metadata": {"namespace": "shop", "name": "cart", "labels": {"kubernetes.io/service-name": "cart"}},
            "addressType": "IPv4", "ports": [{"port": 80, "protocol": "TCP"}],
            "endpoints": [{"addresses": ["10.1.0.4"], "conditions": {"ready": true}}],
        });
        let by_plural = BTreeMap::from([
            ("gatewayclasses", class),
            ("gateways", gateway),
            ("httproutes", route),
            ("services", service),
            ("endpointslices", slice),
        ]);
        Self {
            by_plural,
            forbidden: &[],
        }
    }

    fn with(mut self, plural: &str, pointer: &str, value: Value) -> Self {
        *self.by_plural.get_mut(plural).unwrap().pointer_mut(pointer).unwrap() = value;
        self
    }

    /// The API server's status code and body for `path`.
    fn answer(&self, path: &str) -> (u16, Value) {
        let failure = |code: u16| json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "code": code});
        if path.split('/').any(|step| self.forbidden.contains(&step)) {
            return (403, failure(403));
        }
        match self.by_plural.get(path.rsplit('/').next().unwrap()) {
            Some(object) => (
                200,
                json!({"kind": "List", "apiVersion": "v1", "metadata": {}, "items": [object]}),
            ),
            None => (404, failure(404)),
        }
    }

    /// The answers of a client that has read these objects, with `--gateway-class` for the classes `named`.
    async fn answers(self, named: &[String]) -> Answers {
        let cluster = with_handler(move |request| {
            let (code, body) = self.answer(request.uri().path());
            response(code, body.to_string())
        });
        let read = TranslatedCluster::read(&cluster, "envoy-gateway-system", ReadScope::default(), &[]).await;

        let flags = AgentFlags::default();
        let absence = AgentAbsence {
            failure: Failure::new(Exit::Undetermined, "no agent is installed"),
            is_installed: false,
        };
        let client = DirectClient::new(&flags, absence, BTreeSet::new());
        client.loaded.replace(Some(Rc::new(read.with_other_controllers(named))));

        let question = ExplainQuery {
            kind: ExplainKind::parse("httproute").unwrap(),
            key: ObjectKey::new("shop", "cart"),
            all: true,
        };
        let request = Request::parse("GET", "http://shop.example.com/", &[], None).unwrap();
        Answers {
            rows: client.status(StatusRequest::default()).unwrap().list.items,
            report: client.explain(&[question]).unwrap().remove(0),
            trace: client.trace(&request, None).unwrap(),
        }
    }
}

/// What `status`, `explain` of the Route, and `trace` of its host give.
struct Answers {
    rows: Vec<StatusRow>,
    report: Report,
    trace: Trace,
}

impl Answers {
    /// The state and the code in the row of the object of `kind`.
    fn row(&self, kind: &str) -> (ObjectState, Option<&str>) {
        let row = self.rows.iter().find(|row| row.object.kind == kind).unwrap();
        (row.state, row.code.as_deref())
    }

    fn verdicts(&self) -> Vec<Verdict> {
        self.report.layers.iter().map(|layer| layer.verdict).collect()
    }
}

fn named() -> Vec<String> {
    vec!["mesh".to_owned()]
}

#[tokio::test]
async fn route_that_istio_accepts_has_unknown_traffic_and_a_predicted_backend() {
    use Verdict::{Unknown, Yes};
    let answers = Objects::new(ISTIO, 80, passed("ResolvedRefs")).answers(&named()).await;
    assert_eq!(answers.rows.len(), 3);
    for row in &answers.rows {
        assert_eq!(row.state.word(row.layer), "accepted", "{row:?}");
    }
    assert_eq!(answers.verdicts(), [Yes, Yes, Unknown, Unknown, Unknown]);
    assert!(answers.report.became.is_empty());
    assert!(answers.report.source.unwrap().unread.is_empty());

    let trace = answers.trace;
    assert_eq!(trace.controller.as_deref(), Some(ISTIO));
    assert_eq!(trace.answer.text, "the response of Service shop/cart:80");
    assert!(trace.unknown.is_some() && trace.fleet.is_empty(), "{trace:?}");
}

#[tokio::test]
async fn false_condition_of_cilium_is_explained_and_is_an_error_only_for_a_named_class() {
    let refused = condition("ResolvedRefs", "False", "BackendNotFound", "Service port not found");
    let objects = Objects::new(CILIUM, 81, refused);
    let answers = objects.clone().answers(&[]).await;
    assert_eq!(answers.row("HTTPRoute"), (ObjectState::Warning, Some("EGX-2201")));
    assert_eq!(answers.report.verdict, Verdict::No);
    assert!(answers.trace.unknown.is_some());

    let answers = objects.answers(&named()).await;
    assert_eq!(answers.row("HTTPRoute"), (ObjectState::Broken, Some("EGX-2201")));
    assert!(answers.trace.unknown.is_none() && !answers.trace.succeeds());
}

#[tokio::test]
async fn true_condition_is_overruled_by_no_more_than_a_warning() {
    let answers = Objects::new(ISTIO, 81, passed("ResolvedRefs")).answers(&named()).await;
    assert_eq!(answers.row("HTTPRoute"), (ObjectState::Warning, Some("EGX-2201")));
    let mut findings = answers.report.layers.iter().flat_map(|layer| &layer.findings);
    assert!(findings.all(|finding| finding.severity == Severity::Warning));
    assert!(answers.trace.unknown.is_some());
}

#[tokio::test]
async fn false_condition_without_a_cause_of_ours_is_reported_with_its_message() {
    let refused = condition("ResolvedRefs", "False", "InvalidFilter", "unsupported filter type");
    let unassigned = condition("Programmed", "False", "AddressNotAssigned", "Address not ready yet");
    let objects = Objects::new(ISTIO, 80, refused).with("gateways", "/status/conditions/1", unassigned);
    let answers = objects.answers(&named()).await;
    for (kind, message) in [
        ("HTTPRoute", "unsupported filter type"),
        ("Gateway", "Address not ready yet"),
    ] {
        assert_eq!(answers.row(kind), (ObjectState::Broken, Some("EGX-6107")));
        assert!(answers.rows.iter().any(|row| row.why.ends_with(message)));
    }
}

#[tokio::test]
async fn stale_status_or_one_of_a_third_controller_is_unknown() {
    let objects = Objects::new(CILIUM, 80, passed("ResolvedRefs"));
    for objects in [
        objects.clone().with("httproutes", "/metadata/generation", 3.into()),
        objects.clone().with("httproutes", "/status/parents", json!([])),
        objects.with("httproutes", "/status/parents/0/controllerName", ISTIO.into()),
    ] {
        let answers = objects.clone().answers(&[]).await;
        assert_eq!(answers.verdicts(), [Verdict::Unknown; 5]);
        assert_eq!(answers.row("HTTPRoute"), (ObjectState::Foreign, None));
        let answers = objects.answers(&named()).await;
        assert_eq!(answers.row("HTTPRoute"), (ObjectState::Unknown, None));
    }
}

#[tokio::test]
async fn user_who_may_not_read_gateways_learns_the_controller_from_the_route() {
    for forbidden in [&["gatewayclasses"][..], &["gatewayclasses", "gateways"]] {
        let refused = condition("ResolvedRefs", "False", "BackendNotFound", "Service port not found");
        let objects = Objects {
            forbidden,
            ..Objects::new(CILIUM, 81, refused)
        };
        let answers = objects.answers(&[]).await;
        assert_eq!(answers.row("HTTPRoute"), (ObjectState::Warning, Some("EGX-2201")));
        let attachment = answers.report.layers.first().unwrap();
        assert!(attachment.summary.contains(CILIUM), "{attachment:?}");
    }
}
