//! Tests from the objects of a fake API server to the finding.

use gateway_findings::catalogue::{FindingType, SERVICE_UNAVAILABLE};
use gateway_findings::report::ReportedObject;
use serde_json::json;

use super::*;
use crate::installation::fake_cluster::{response, with_handler};

const OF_RULE: &str = "spec.rules[0].backendRefs[0].name";

/// The objects in namespace `shop`. A list that is `None` is forbidden.
struct Scene {
    reference: Value,
    target_port: Value,
    pods: Option<Vec<Value>>,
    deployments: Option<Vec<Value>>,
}

fn scene(pods: Vec<Value>) -> Scene {
    let reference = json!({"name": "web", "port": 80});
    Scene {
        reference,
        target_port: json!(3000),
        pods: Some(pods),
        deployments: Some(Vec::new()),
    }
}

fn pod(name: &str, status: Value) -> Value {
    let probe = json!({"httpGet": {"path": "/up", "port": 8081}});
    let app = json!({"name": "app", "image": "web:1", "ports": [{"containerPort": 3000}], "readinessProbe": probe});
    let spec = json!({"containers": [app], "initContainers": [{"name": "migrate"}]});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec, "status": status})
}

fn container(name: &str, state: Value, last: Value) -> Value {
    let restarts = if last.is_null() { 0 } else { 3 };
    json!({"name": name, "image": "", "imageID": "", "ready": false, "restartCount": restarts, "state": state,
           "lastState": {"terminated": last}})
}

fn app(state: Value, last: Value) -> Value {
    json!({"podIP": "10.0.0.1", "containerStatuses": [container("app", state, last)]})
}

fn waiting(reason: &str) -> Value {
    json!({"waiting": {"reason": reason}})
}

async fn diagnosed(scene: Scene, definition: FindingType, path: &str) -> Finding {
    let Scene {
        reference,
        target_port,
        pods,
        deployments,
    } = scene;
    let cluster = with_handler(move |request| {
        let object = |kind: &str, spec: Value| json!({"apiVersion": "v1", "kind": kind, "metadata": {}, "spec": spec});
        let list = |items: &Vec<Value>| json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items});
        let found = match request.uri().path().split("/namespaces/shop/").last().unwrap() {
            "httproutes/home" => Some(object("HTTPRoute", json!({"rules": [{"backendRefs": [reference]}]}))),
            "backends/web" => Some(object(
                "Backend",
                json!({"kubernetesService": {"name": "web", "port": 80}}),
            )),
            "services/web" => {
                let ports = json!([{"port": 81}, {"port": 80, "targetPort": target_port}]);
                Some(object("Service", json!({"selector": {"app": "web"}, "ports": ports})))
            }
            "pods" => pods.as_ref().map(list),
            "deployments" => deployments.as_ref().map(list),
            "statefulsets" => Some(list(&Vec::new())),
            other => panic!("{other}"),
        };
        let forbidden = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "code": 403});
        found.map_or_else(
            || response(403, forbidden.to_string()),
            |found| response(200, found.to_string()),
        )
    });
    let route = ReportedObject {
        kind: "HTTPRoute".to_owned(),
        namespace: "shop".to_owned(),
        name: "home".to_owned(),
        generation: None,
        origin: None,
    };
    let mut finding = definition.finding(route, "none is ready").at(path).fix("check");
    Diagnoses::read(&cluster, &[field(&finding).unwrap()])
        .await
        .add_to(&mut finding);
    finding
}

async fn of_rule(scene: Scene) -> Finding {
    diagnosed(scene, NO_READY_ENDPOINTS, OF_RULE).await
}

#[tokio::test]
async fn unready_pod_is_named_with_its_problem_and_a_command() {
    let none = Value::Null;
    let oom = json!({"exitCode": 137, "reason": "OOMKilled"});
    let migrating = json!({
        "initContainerStatuses": [container("migrate", waiting("CrashLoopBackOff"), json!({"exitCode": 2}))],
        "containerStatuses": [container("app", waiting("PodInitializing"), Value::Null)],
    });
    let condition = |name: &str| json!([{"type": name, "status": "False"}]);
    let logs = "kubectl logs web-1 -n shop -c ";
    let describe = "kubectl describe pod web-1 -n shop";
    for (status, words, command) in [
        (
            app(json!({"running": {}}), none.clone()),
            "probe (container app, GET /up on port 8081), so none is",
            describe,
        ),
        (
            app(waiting("CrashLoopBackOff"), json!({"exitCode": 1})),
            "crash loop (container app exited with code 1",
            logs,
        ),
        (
            app(json!({"terminated": oom}), oom.clone()),
            "crash loop (container app ran out of memory",
            logs,
        ),
        (
            app(json!({"running": {}}), oom),
            "ran out of memory: OOMKilled before",
            describe,
        ),
        (migrating, "crash loop (container migrate exited with code 2", logs),
        (
            app(waiting("ImagePullBackOff"), none.clone()),
            "can't pull the image web:1",
            describe,
        ),
        (
            app(waiting("CreateContainerConfigError"), none.clone()),
            "(CreateContainerConfigError)",
            describe,
        ),
        (
            app(waiting("ContainerCreating"), none),
            "hasn't started its container app",
            describe,
        ),
        (
            json!({"conditions": condition("PodScheduled")}),
            "scheduled, so Service shop/web has no endpoints",
            describe,
        ),
        (
            json!({"conditions": condition("Ready"), "containerStatuses": []}),
            "a readiness gate",
            describe,
        ),
        (
            json!({"phase": "Failed", "reason": "Evicted"}),
            "has ended (Evicted)",
            describe,
        ),
    ] {
        let Finding { cause, fix, path, .. } = of_rule(scene(vec![pod("web-1", status)])).await;
        assert!(
            cause.starts_with("pod web-1 ") && cause.contains(words),
            "{words}: {cause}"
        );
        assert!(
            fix[0].text.contains(command) && path.as_deref() == Some(OF_RULE),
            "{words}: {fix:?}"
        );
    }
}

#[tokio::test]
async fn crashing_pod_is_the_cause_before_a_starting_one() {
    let states = [("a", "ContainerCreating"), ("b", "CrashLoopBackOff")];
    let pods = states.map(|(name, reason)| pod(name, app(waiting(reason), Value::Null)));
    let found = of_rule(scene(pods.into())).await;
    assert!(
        found.cause.starts_with("pod b ") && found.evidence[0].text.starts_with("pod a "),
        "{found:?}"
    );
}

#[tokio::test]
async fn selector_without_pods_is_told_apart_from_a_workload_without_pods() {
    let deployment = |label: &str, replicas: u8, conditions: Value| {
        let spec = json!({"replicas": replicas, "template": {"metadata": {"labels": {"app": label, "more": "x"}}}});
        let found = json!({"metadata": {"name": label}, "spec": spec, "status": {"conditions": conditions}});
        Scene {
            deployments: Some(vec![found]),
            ..scene(Vec::new())
        }
    };
    let found = of_rule(deployment("other", 0, json!([]))).await;
    assert_eq!(found.cause, "the selector `app=web` of Service shop/web matches no pod");
    assert_eq!(
        (found.object.kind.as_str(), found.path.as_deref()),
        ("Service", Some("spec.selector"))
    );
    let found = of_rule(deployment("web", 0, json!([]))).await;
    assert!(
        found.cause.ends_with("is scaled to zero") && found.fix[0].text.contains("deployment/web"),
        "{found:?}"
    );
    let found = of_rule(deployment(
        "web",
        1,
        json!([{"type": "ReplicaFailure", "message": "exceeded quota"}]),
    ))
    .await;
    assert!(
        found.cause.ends_with("can't create pods") && found.evidence[0].text == "exceeded quota",
        "{found:?}"
    );
}

#[tokio::test]
async fn unknown_port_name_is_reported_at_the_target_port_also_through_a_backend() {
    for reference in [
        json!({"name": "web", "port": 80}),
        json!({"kind": "Backend", "name": "web"}),
    ] {
        let found = of_rule(Scene {
            reference,
            target_port: json!("http"),
            ..scene(vec![pod("a", json!({}))])
        })
        .await;
        assert_eq!(
            found.cause,
            "no pod that Service shop/web selects has a port named \"http\""
        );
        assert_eq!(
            found.fix[0],
            gateway_findings::fix::Fix::set(&found.object, "spec.ports[1].targetPort", 3000)
        );
    }
}

#[tokio::test]
async fn forbidden_list_is_named_in_the_finding() {
    let found = of_rule(Scene {
        pods: None,
        ..scene(Vec::new())
    })
    .await;
    assert!(
        found.cause.ends_with("because you may not list pods in namespace shop"),
        "{found:?}"
    );
    let found = of_rule(Scene {
        deployments: None,
        ..scene(Vec::new())
    })
    .await;
    assert!(
        found.evidence[0]
            .text
            .ends_with("you may not list deployments in namespace shop"),
        "{found:?}"
    );
}

#[tokio::test]
async fn finding_is_unchanged_if_a_pod_is_ready() {
    let ready = pod("a", json!({"conditions": [{"type": "Ready", "status": "True"}]}));
    let found = of_rule(scene(vec![ready])).await;
    assert_eq!((found.cause.as_str(), found.evidence.len()), ("none is ready", 0));
}

#[tokio::test]
async fn unavailable_service_keeps_its_cause_and_gets_the_pod_as_evidence() {
    let crashing = scene(vec![pod("a", app(waiting("CrashLoopBackOff"), Value::Null))]);
    let found = diagnosed(crashing, SERVICE_UNAVAILABLE, "spec.rules[0]").await;
    assert!(
        found.cause == "none is ready" && found.evidence[0].text.starts_with("pod a is in a crash"),
        "{found:?}"
    );
    assert_eq!(found.fix.len(), 2);
}

#[tokio::test]
async fn forbidden_workloads_are_named_beside_a_pod_that_has_ended() {
    let found = of_rule(Scene {
        deployments: None,
        ..scene(vec![pod("a", json!({"phase": "Succeeded"}))])
    })
    .await;
    assert!(found.cause.starts_with("pod a has ended"), "{found:?}");
    let why = "you may not list deployments in namespace shop";
    assert!(found.evidence[0].text.ends_with(why), "{found:?}");
}

#[tokio::test]
async fn service_that_cannot_be_parsed_is_named_in_the_finding() {
    let found = of_rule(Scene {
        target_port: json!(["http"]),
        ..scene(Vec::new())
    })
    .await;
    assert!(found.cause.contains("can't parse Service shop/web"), "{found:?}");
}

#[tokio::test]
async fn new_pod_is_starting_unless_it_has_failed() {
    let now = json!(crate::offline::now().unwrap());
    let running = || json!({"running": {}});
    for (status, created, is_starting) in [
        (app(running(), Value::Null), &now, true),
        (app(waiting("ContainerCreating"), Value::Null), &now, true),
        (app(running(), Value::Null), &json!("2020-01-01T00:00:00Z"), false),
        (app(running(), json!({"exitCode": 1})), &now, false),
        (app(waiting("ImagePullBackOff"), Value::Null), &now, false),
    ] {
        let mut web = pod("web-1", status);
        web["metadata"]["creationTimestamp"] = created.clone();
        let findings = [of_rule(scene(vec![web])).await];
        assert_eq!(starting::explains_errors(&findings), is_starting, "{findings:?}");
    }
}

#[tokio::test]
async fn diagnosis_without_a_new_object_overrides_the_age_of_the_service() {
    let mut finding = of_rule(scene(Vec::new())).await;
    starting::set_mark(&mut finding.evidence, Some("Service shop/web"));
    replace_cause(&mut finding, Diagnosis::default());
    assert!(!starting::explains_errors(&[finding]));
}
