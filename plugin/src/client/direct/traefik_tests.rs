//! Answers in a cluster with Traefik, whose listeners have other ports than clients use.

use gateway_findings::report::Finding;
use gateway_resources::decode;
use serde_json::json;

use super::*;
use crate::installation::fake_cluster::{response, with_handler};

const TRAEFIK: &str = "traefik.io/gateway-controller";

fn conditions(accepted: &str, reason: &str) -> Value {
    let condition = |about: &str, status: &str, why: &str| {
        json!({
            "type": about, "status": status, "reason": why, "message": "",
            "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z",
        })
    };
    json!([
        condition("Accepted", accepted, reason),
        condition("ResolvedRefs", "True", "ResolvedRefs")
    ])
}

/// The objects by their plural. A kind whose list is null may not be read.
fn objects() -> Value {
    let accepted = conditions("True", "Accepted");
    let all = json!({"namespaces": {"from": "All"}});
    let parent = json!({"name": "edge", "namespace": "traefik"});
    json!({
        "gatewayclasses": [{
            "metadata": {"name": "traefik", "generation": 1},
            "spec": {"controllerName": TRAEFIK},
            "status": {"conditions": accepted, "supportedFeatures": [
                {"name": "HTTPRouteSchemeRedirect"}, {"name": "HTTPRoutePortRedirect"},
            ]},
        }],
        "gateways": [{
            "metadata": {"name": "edge", "namespace": "traefik", "generation": 1},
            "spec": {"gatewayClassName": "traefik", "listeners": [
                {"name": "web", "port": 8000, "protocol": "HTTP", "allowedRoutes": all},
                {"name": "tls", "port": 8443, "protocol": "HTTPS", "allowedRoutes": all},
            ]},
            "status": {"conditions": accepted, "addresses": [{"value": "192.0.2.1"}], "listeners": [
                {"name": "web", "attachedRoutes": 1, "conditions": accepted},
                {"name": "tls", "attachedRoutes": 1, "conditions": accepted},
            ]},
        }],
        "httproutes": [{
            "metadata": {"name": "cart", "namespace": "shop", "generation": 1},
            "spec": {"parentRefs": [parent], "hostnames": ["shop.test"], "rules": [
                {"backendRefs": [{"name": "cart", "port": 80}]},
            ]},
            "status": {"parents": [{"parentRef": parent, "controllerName": TRAEFIK, "conditions": accepted}]},
        }],
        "services": [{
            "metadata": {"name": "traefik", "namespace": "traefik"},
            "spec": {"ports": [{"port": 80, "targetPort": 8000}, {"port": 443, "targetPort": 8443}]},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
        }, {
            "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"type": "ExternalName", "externalName": "cart.test"},
        }],
    })
}

async fn read(objects: &Value) -> TranslatedCluster {
    let stored = objects.clone();
    let cluster = with_handler(move |request| {
        let failure = |code: u16| {
            response(
                code,
                json!({"kind": "Status", "status": "Failure", "code": code}).to_string(),
            )
        };
        match request.uri().path().split('/').find_map(|step| stored.get(step)) {
            Some(Value::Null) => failure(403),
            Some(items) => response(
                200,
                json!({"kind": "List", "apiVersion": "v1", "metadata": {}, "items": items}).to_string(),
            ),
            None => failure(404),
        }
    });
    let loaded = TranslatedCluster::read(&cluster, "envoy-gateway-system", ReadScope::default(), &[]).await;
    loaded.with_other_controllers(&["traefik".to_owned()])
}

async fn trace(objects: &Value, url: &str) -> Trace {
    let request = Request::parse("GET", url, &[], None).unwrap();
    local::trace(&read(objects).await.context(None), &request, None).unwrap()
}

/// The first finding of `explain` for the Route.
async fn finding(objects: &Value) -> Option<Finding> {
    let question = ExplainQuery {
        kind: ExplainKind::parse("httproute").unwrap(),
        key: ObjectKey::new("shop", "cart"),
        all: true,
    };
    let report = explain(&question, &read(objects).await.context(None));
    report.layers.into_iter().flat_map(|layer| layer.findings).next()
}

/// The preview of the Route with the Service `backend`.
async fn preview_of(objects: &Value, backend: &str) -> (Preview, Vec<String>) {
    let mut route = objects["httproutes"][0].clone();
    route["spec"]["rules"][0]["backendRefs"][0]["name"] = backend.into();
    preview_with(objects, &[decode::object(ObjectKind::HttpRoute, &route).unwrap()]).await
}

async fn preview_with(objects: &Value, manifests: &[AnyObject]) -> (Preview, Vec<String>) {
    let loaded = read(objects).await;
    let cluster = JudgedCluster {
        outcome: &loaded.outcome,
        reading: loaded.sources.cluster.as_ref().unwrap(),
        objects: &loaded.stored.objects,
        named_classes: &["traefik".to_owned()],
    };
    cluster.preview(manifests, None)
}

fn with_filter(filter: &Value) -> Value {
    let mut objects = objects();
    objects["httproutes"][0]["spec"]["rules"] = json!([{"filters": [filter]}]);
    objects
}

#[tokio::test]
async fn preview_finds_a_misspelled_service_without_a_configuration() {
    for (backend, is_worse) in [("cart", false), ("crat", true)] {
        let (previewed, unknown) = preview_of(&objects(), backend).await;
        assert!(unknown.is_empty(), "{unknown:?}");
        assert_eq!(previewed.is_worse(), is_worse, "{previewed:?}");
        assert_eq!(previewed.findings.len(), usize::from(is_worse));
    }
}

#[tokio::test]
async fn preview_of_an_unread_service_is_undetermined() {
    let mut objects = objects();
    objects["services"] = Value::Null;
    let (previewed, unknown) = preview_of(&objects, "crat").await;
    assert!(
        !previewed.is_worse() && unknown.concat().contains("services"),
        "{previewed:?}"
    );
}

#[tokio::test]
async fn port_of_the_url_is_mapped_by_the_service_or_assumed() {
    let mut objects = objects();
    let mapped = trace(&objects, "https://shop.test/").await;
    assert_eq!(mapped.listener, "tls");
    assert_eq!(mapped.addresses, ["192.0.2.1"]);
    assert!(mapped.succeeds() && mapped.changes[0].contains("traefik/traefik"));
    let internal = trace(&objects, "https://shop.test:8443/").await;
    assert!(internal.unknown.unwrap().contains("on port 443"));

    objects["services"][0]["status"] = json!({});
    let assumed = trace(&objects, "http://shop.test/").await;
    assert_eq!(assumed.listener, "web");
    assert!(assumed.unknown.unwrap().contains("assumed"));

    objects["gateways"][0]["spec"]["listeners"][0]["port"] = 80.into();
    assert!(trace(&objects, "https://shop.test/").await.gateway.is_none());
}

#[tokio::test]
async fn redirect_is_judged_by_the_ports_that_clients_use() {
    let mut objects = with_filter(&json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}));
    assert!(finding(&objects).await.unwrap().cause.contains("loops"));
    objects["httproutes"][0]["spec"]["parentRefs"][0]["sectionName"] = "web".into();
    assert_eq!(finding(&objects).await, None);
    objects["httproutes"][0]["spec"]["rules"][0]["filters"][0]["requestRedirect"]["port"] = 8443.into();
    assert!(finding(&objects).await.unwrap().cause.ends_with("on port 443"));
}

#[tokio::test]
async fn redirect_without_scheme_or_port_keeps_the_port_of_the_url() {
    let objects = with_filter(&json!({"type": "RequestRedirect", "requestRedirect": {"hostname": "new.test"}}));
    let answer = trace(&objects, "http://shop.test/a").await.answer;
    assert_eq!(answer.location.unwrap(), "http://new.test/a");
}

#[tokio::test]
async fn feature_that_the_class_does_not_list_is_reported() {
    let mirror = json!({"backendRef": {"name": "cart", "port": 80}});
    let objects = with_filter(&json!({"type": "RequestMirror", "requestMirror": mirror}));
    assert!(
        finding(&objects)
            .await
            .unwrap()
            .cause
            .contains("lacks HTTPRouteRequestMirror")
    );
}

#[tokio::test]
async fn refused_route_gets_the_cause_in_its_gateway() {
    let mut objects = objects();
    objects["httproutes"][0]["status"]["parents"][0]["conditions"] = conditions("False", "NotAllowedByListeners");
    for index in 0..2 {
        objects["gateways"][0]["status"]["listeners"][index]["conditions"] = conditions("False", "PortUnavailable");
    }
    assert!(finding(&objects).await.unwrap().cause.ends_with("PortUnavailable"));
    assert!(
        trace(&objects, "http://shop.test/")
            .await
            .cause
            .unwrap()
            .contains("PortUnavailable")
    );

    for index in 0..2 {
        objects["gateways"][0]["spec"]["listeners"][index]["allowedRoutes"] = json!({});
    }
    assert_eq!(finding(&objects).await.unwrap().code, "EGX-1204");
}

#[tokio::test]
async fn misspelled_class_gets_the_name_of_the_other_controllers_class() {
    let mut objects = objects();
    objects["gateways"][0]["spec"]["gatewayClassName"] = "treafik".into();
    let fixes = format!("{:?}", finding(&objects).await.unwrap().fix);
    assert!(
        fixes.contains("did you mean traefik") && !fixes.contains("envoyproxy"),
        "{fixes}"
    );
}

#[tokio::test]
async fn analysis_keeps_the_error_of_a_listener_whose_route_is_accepted() {
    let mut objects = objects();
    objects["gateways"][0]["spec"]["listeners"][1]["tls"] = json!({"certificateRefs": [{"name": "absent"}]});
    objects["gateways"][0]["status"]["listeners"][1]["conditions"] = conditions("False", "InvalidCertificateRef");
    let (analysis, _) = preview_with(&objects, &[]).await;
    assert!(analysis.is_worse() && analysis.findings.len() == 1, "{analysis:?}");
}
