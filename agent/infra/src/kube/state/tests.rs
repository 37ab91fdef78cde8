//! Tests of the reconciler's state machine: watch events and translations go in, actions come out.

use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_documents::reading;
use gateway_infra::object::InfraKind;
use gateway_infra::settings::InfraSettings;
use gateway_resources::Resources;
use gateway_translate::translate::{self, translate};
use serde_json::json;

use crate::kube::desired::RenderContext;
use crate::kube::diff::Action;
use crate::kube::execute::{CompletedStep, ReconcileResult};
use crate::kube::kinds::InfraObjectId;
use crate::kube::live_objects::LiveObject;
use crate::kube::state::ReconcilerState;
use crate::kube::watches::{WatchChange, WatchEvent, WatchId};

const NAMESPACE: &str = "envoy-gateway-system";

fn services() -> WatchId {
    WatchId {
        kind: Some(InfraKind::Service),
        namespace: Some(NAMESPACE.to_owned()),
    }
}

fn settings() -> InfraSettings {
    let file: EnvoyGateway = reading::read(&json!({})).unwrap();
    InfraSettings {
        file: Arc::new(file),
        controller_namespace: NAMESPACE.to_owned(),
        dns_domain: "cluster.local".to_owned(),
        ipv6_cluster: false,
        shutdown_manager_image: "example.com/agent".to_owned(),
        ca_certificate: None,
    }
}

/// A cluster in which every write succeeds.
struct World {
    state: ReconcilerState,
    config: Config,
    cache: translate::TranslationCache,
    now: Instant,
}

impl World {
    fn new() -> Self {
        let render_context = RenderContext {
            pull_secrets: Vec::new(),
            settings: settings(),
            gateway_namespace_mode: false,
        };
        Self {
            state: ReconcilerState::new(render_context, [services()]),
            config: Config::default(),
            cache: translate::TranslationCache::default(),
            now: Instant::now(),
        }
    }

    fn translated(&mut self, objects: Vec<AnyObject>, complete: bool) {
        let resources: Resources = objects.into_iter().collect();
        let translation = translate(&resources, &self.config, &mut self.cache);
        self.state.on_translation(&translation, complete);
    }

    fn next(&mut self) -> Vec<(Arc<str>, Vec<Action>)> {
        self.state.next(self.now, 8)
    }

    /// Executes actions until none is left, and returns a description of each.
    fn settle(&mut self) -> Vec<String> {
        let mut steps = Vec::new();
        loop {
            let tasks = self.next();
            if tasks.is_empty() {
                return steps;
            }
            for (fleet, actions) in tasks {
                let done = actions
                    .into_iter()
                    .filter_map(|action| simulate(action, &mut steps))
                    .collect();
                self.state.done(
                    ReconcileResult {
                        fleet,
                        done,
                        failure: None,
                    },
                    self.now,
                );
            }
        }
    }
}

fn simulate(action: Action, steps: &mut Vec<String>) -> Option<CompletedStep> {
    match action {
        Action::Confirm { known } => {
            steps.push(format!("confirm, known: {known}"));
            None
        }
        Action::Delete { id, uid } => {
            steps.push(format!("delete {:?}", id.kind));
            Some(CompletedStep::Deleted { id, uid })
        }
        Action::Apply(apply) => {
            steps.push(format!("apply {:?}", apply.id.kind));
            let mut content = serde_json::Value::clone(&apply.content);
            content["metadata"]["uid"] = json!("uid");
            let (id, existing) = LiveObject::read(apply.id.kind, reading::read(&content).unwrap()).unwrap();
            Some(CompletedStep::Applied {
                id,
                hash: apply.hash,
                why: apply.why,
                existing: Box::new(existing),
            })
        }
    }
}

fn class() -> AnyObject {
    let json = json!({"metadata": {"name": "eg", "uid": "class"}, "spec": {"controllerName": CONTROLLER_NAME}});
    reading::read::<GatewayClass>(&json).unwrap().into()
}

/// The class, with the EnvoyProxy `n/p` as its parameters.
fn class_with_parameters() -> AnyObject {
    let json = json!({"metadata": {"name": "eg", "uid": "class"}, "spec": {
        "controllerName": CONTROLLER_NAME,
        "parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "p", "namespace": "n"},
    }});
    reading::read::<GatewayClass>(&json).unwrap().into()
}

fn parameters(name: &str, spec: serde_json::Value) -> AnyObject {
    let json = json!({"metadata": {"name": name, "namespace": "n"}, "spec": spec});
    reading::read::<EnvoyProxy>(&json).unwrap().into()
}

fn gateway(addresses: serde_json::Value) -> AnyObject {
    let json = json!({
        "metadata": {"name": "g", "namespace": "n", "uid": "gateway"},
        "spec": {
            "gatewayClassName": "eg",
            "addresses": addresses,
            "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}],
        },
    });
    reading::read::<Gateway>(&json).unwrap().into()
}

/// A Gateway with the EnvoyProxy `n/edge` of its own.
fn gateway_with_parameters(name: &str) -> AnyObject {
    let json = json!({
        "metadata": {"name": name, "namespace": "n", "uid": name},
        "spec": {
            "gatewayClassName": "eg",
            "infrastructure": {
                "parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "edge"},
            },
            "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}],
        },
    });
    reading::read::<Gateway>(&json).unwrap().into()
}

const APPLY_ALL: [&str; 4] = [
    "apply ServiceAccount",
    "apply ConfigMap",
    "apply Deployment",
    "apply Service",
];

#[test]
fn reconciler_waits_for_the_initial_list_of_every_watch() {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    assert!(world.settle().is_empty());
    world.state.on_watch_event(WatchEvent::Objects(
        services(),
        WatchChange::Failed("no right to".to_owned()),
    ));
    let news = world.state.changed_status().unwrap();
    assert_eq!(news["n/g"].problem.as_deref(), Some("no right to"));
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);
    let news = world.state.changed_status().unwrap();
    assert_eq!(news["n/g"].problem, None);
    assert!(news["n/g"].service.is_some() && news["n/g"].workload.is_some());
    assert_eq!(world.state.changed_status(), None);
}

fn running() -> World {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);
    world
}

#[test]
fn fleet_objects_have_the_gateway_class_as_owner() {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    let tasks = world.next();
    let Some(Action::Apply(apply)) = tasks[0].1.first() else {
        panic!("nothing to apply")
    };
    assert_eq!(apply.content["metadata"]["ownerReferences"][0]["uid"], "class");
}

#[test]
fn invalid_gateway_keeps_its_fleet() {
    let mut world = running();
    world.translated(
        vec![class(), gateway(json!([{"type": "NamedAddress", "value": "x"}]))],
        true,
    );
    assert!(world.settle().is_empty());
    world.translated(vec![class(), gateway(json!([]))], true);
    assert!(world.settle().is_empty(), "and goes on with it");
}

#[test]
fn fleet_of_deleted_gateway_is_confirmed_and_then_deleted() {
    let mut world = running();
    world.translated(vec![class()], true);
    let gone = world.settle();
    assert_eq!(
        gone,
        [
            "confirm, known: true",
            "delete Service",
            "delete Deployment",
            "delete ConfigMap",
            "delete ServiceAccount"
        ]
    );
    assert!(world.state.changed_status().unwrap().is_empty());
}

#[test]
fn orphaned_fleet_is_checked_only_once_the_input_is_complete() {
    let service = json!({"metadata": {"name": "s", "namespace": NAMESPACE, "labels": {
        "gateway.envoyproxy.io/owning-gateway-namespace": "n", "gateway.envoyproxy.io/owning-gateway-name": "old",
    }}});
    let found: (InfraObjectId, LiveObject) =
        LiveObject::read(InfraKind::Service, reading::read(&service).unwrap()).unwrap();
    let mut world = World::new();
    world.translated(vec![class()], false);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(vec![found])));
    assert!(world.settle().is_empty());
    world.translated(vec![class()], true);
    let tasks = world.next();
    assert!(matches!(
        tasks[0].1.as_slice(),
        [Action::Confirm { known: false }, Action::Delete { .. }]
    ));
    let fleet = Arc::clone(&tasks[0].0);
    world.state.done(
        ReconcileResult {
            fleet,
            done: vec![CompletedStep::NotOurs],
            failure: None,
        },
        world.now,
    );
    assert!(world.next().is_empty());
    world.now = world.state.wake_at().unwrap();
    assert_eq!(world.next().len(), 1, "later it is looked into again");
}

#[test]
fn failed_reconcile_is_reported_and_retried_after_backoff() {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    let (fleet, _) = world.next().remove(0);
    assert!(world.next().is_empty(), "one at a time for each fleet");
    world.state.done(
        ReconcileResult {
            fleet,
            done: Vec::new(),
            failure: Some("refused".to_owned().into()),
        },
        world.now,
    );
    assert_eq!(
        world.state.changed_status().unwrap()["n/g"].problem.as_deref(),
        Some("refused")
    );
    assert!(world.next().is_empty());
    assert_eq!(world.state.wake_at(), Some(world.now + Duration::from_millis(500)));
    world.now += Duration::from_millis(500);
    assert_eq!(world.settle(), APPLY_ALL);
    assert_eq!(world.state.changed_status().unwrap()["n/g"].problem, None);
}

#[test]
fn refused_deletion_is_no_failure_of_a_gateway_that_was_created_again() {
    for is_recreated_first in [false, true] {
        let mut world = running();
        world.translated(vec![class()], true);
        let (fleet, _) = world.next().remove(0);
        let refusal = ReconcileResult {
            fleet,
            done: Vec::new(),
            failure: Some("its owner still exists".to_owned().into()),
        };
        let recreated = vec![class(), gateway(json!([]))];
        if is_recreated_first {
            world.translated(recreated, true);
            world.state.done(refusal, world.now);
        } else {
            world.state.done(refusal, world.now);
            world.translated(recreated, true);
        }
        assert!(world.state.failures().is_empty(), "{is_recreated_first}");
        assert_eq!(world.state.problem("n/g"), None);
    }
}

#[test]
fn regaining_leadership_reapplies_all_objects() {
    let mut world = running();
    world.state.on_leadership();
    assert_eq!(world.settle(), APPLY_ALL);
}

const DELETE_ALL: [&str; 4] = [
    "delete Service",
    "delete Deployment",
    "delete ConfigMap",
    "delete ServiceAccount",
];

#[test]
fn merged_gateways_keep_their_fleet_while_the_parameters_of_the_class_are_missing() {
    let mut world = World::new();
    let merged = || parameters("p", json!({"mergeGateways": true}));
    world.translated(vec![class_with_parameters(), merged(), gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);

    world.translated(vec![class_with_parameters(), gateway(json!([]))], true);
    assert!(world.settle().is_empty(), "nobody knows whether they are still merged");
    let news = world.state.changed_status().unwrap();
    assert!(news["eg"].service.is_some());
    assert!(
        news["eg"]
            .problem
            .as_ref()
            .unwrap()
            .starts_with("its GatewayClass or Gateway is invalid")
    );
    world.state.on_leadership();
    assert!(world.settle().is_empty(), "nor does another leader");

    world.translated(vec![class_with_parameters(), merged(), gateway(json!([]))], true);
    assert_eq!(world.settle(), APPLY_ALL, "what is there is applied anew");
    assert_eq!(world.state.changed_status().unwrap()["eg"].problem, None);
}

#[test]
fn fleet_kept_for_invalid_class_is_deleted_once_the_class_is_valid() {
    let mut world = World::new();
    let merged = parameters("p", json!({"mergeGateways": true}));
    world.translated(vec![class_with_parameters(), merged, gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);
    world.translated(vec![class_with_parameters(), gateway(json!([]))], true);
    assert!(world.settle().is_empty());
    world.translated(vec![class_with_parameters()], true);
    assert!(world.settle().is_empty());
    world.translated(vec![class()], true);
    assert_eq!(world.settle(), DELETE_ALL);
    assert!(world.state.changed_status().unwrap().is_empty());
}

#[test]
fn a_fleet_keeps_its_objects_while_the_parameters_of_its_class_are_missing() {
    let mut world = World::new();
    let internal = json!({"provider": {"type": "Kubernetes", "kubernetes": {"envoyService": {"type": "ClusterIP"}}}});
    world.translated(
        vec![class_with_parameters(), parameters("p", internal), gateway(json!([]))],
        true,
    );
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);
    world.translated(vec![class_with_parameters(), gateway(json!([]))], true);
    assert!(
        world.settle().is_empty(),
        "not even the Service, which the defaults would make public"
    );
}

#[test]
fn a_name_passes_to_the_fleet_that_waits_for_it() {
    let fixed = json!({"provider": {"type": "Kubernetes", "kubernetes": {"envoyService": {"name": "edge"}}}});
    let edge = || parameters("edge", fixed.clone());
    let mut world = World::new();
    world.translated(vec![class(), edge(), gateway_with_parameters("a")], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    assert_eq!(world.settle(), APPLY_ALL);
    world.translated(
        vec![
            class(),
            edge(),
            gateway_with_parameters("a"),
            gateway_with_parameters("b"),
        ],
        true,
    );
    assert_eq!(world.settle(), APPLY_ALL[..3], "all of b but its Service, which a has");
    assert!(
        world.state.changed_status().unwrap()["n/b"]
            .problem
            .as_ref()
            .unwrap()
            .contains("belongs to the proxies of n/a")
    );

    world.translated(vec![class(), edge(), gateway_with_parameters("b")], true);
    let steps = world.settle();
    assert_eq!(steps[0], "confirm, known: true");
    assert_eq!(steps[1..5], DELETE_ALL);
    assert_eq!(steps[5..], ["apply Service"]);
    let news = world.state.changed_status().unwrap();
    assert!(news["n/b"].service.is_some() && news["n/b"].problem.is_none());
}

#[test]
fn fleet_applies_service_once_name_conflict_ends() {
    let service = json!({"metadata": {"name": "edge", "namespace": NAMESPACE, "labels": {
        "gateway.envoyproxy.io/owning-gateway-namespace": "n", "gateway.envoyproxy.io/owning-gateway-name": "a",
    }}});
    let (id, found): (InfraObjectId, LiveObject) =
        LiveObject::read(InfraKind::Service, reading::read(&service).unwrap()).unwrap();
    let fixed = json!({"provider": {"type": "Kubernetes", "kubernetes": {"envoyService": {"name": "edge"}}}});
    let mut world = World::new();
    world.translated(
        vec![class(), parameters("edge", fixed), gateway_with_parameters("b")],
        false,
    );
    world.state.on_watch_event(WatchEvent::Objects(
        services(),
        WatchChange::Listed(vec![(id.clone(), found)]),
    ));
    assert_eq!(world.settle(), APPLY_ALL[..3]);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Deleted(id)));
    assert_eq!(world.settle(), APPLY_ALL[3..]);
}

#[test]
fn name_conflict_is_won_by_live_owner_even_if_listed_late() {
    let fixed = json!({"provider": {"type": "Kubernetes", "kubernetes": {"envoyService": {"name": "edge"}}}});
    let service = json!({"metadata": {"name": "edge", "namespace": NAMESPACE, "labels": {
        "gateway.envoyproxy.io/owning-gateway-namespace": "n", "gateway.envoyproxy.io/owning-gateway-name": "b",
    }}});
    let found: (InfraObjectId, LiveObject) =
        LiveObject::read(InfraKind::Service, reading::read(&service).unwrap()).unwrap();
    let mut world = World::new();
    let objects = vec![
        class(),
        parameters("edge", fixed),
        gateway_with_parameters("a"),
        gateway_with_parameters("b"),
    ];
    world.translated(objects, true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(vec![found])));
    assert_eq!(world.settle(), [&APPLY_ALL[..3], &APPLY_ALL].concat());
    assert!(
        world.state.changed_status().unwrap()["n/a"]
            .problem
            .as_ref()
            .unwrap()
            .contains("belongs to the proxies of n/b")
    );
}

#[test]
fn non_leader_drops_state_of_deleted_fleets() {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    let service = json!({"metadata": {"name": "s", "namespace": NAMESPACE, "labels": {
        "gateway.envoyproxy.io/owning-gateway-namespace": "n", "gateway.envoyproxy.io/owning-gateway-name": "g",
    }}});
    let (id, found): (InfraObjectId, LiveObject) =
        LiveObject::read(InfraKind::Service, reading::read(&service).unwrap()).unwrap();
    world.state.on_watch_event(WatchEvent::Objects(
        services(),
        WatchChange::Listed(vec![(id.clone(), found)]),
    ));
    assert!(world.state.changed_status().unwrap().contains_key("n/g"));
    world.translated(vec![class()], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Deleted(id)));
    assert!(world.state.changed_status().unwrap().is_empty());
    assert_eq!(world.state.tracked_fleets(), 0);

    world.translated(vec![class(), gateway(json!([]))], true);
    assert!(world.state.changed_status().unwrap().contains_key("n/g"));
    world.translated(vec![class()], true);
    assert!(
        world.state.changed_status().unwrap().is_empty(),
        "nothing was ever made of it"
    );
    assert_eq!(world.state.tracked_fleets(), 0);
}

#[test]
fn failing_namespace_watch_does_not_block_other_namespaces() {
    let mut world = World::new();
    world.config.gateway_namespace_mode = true;
    let source = |namespace: &str| WatchId {
        kind: Some(InfraKind::Service),
        namespace: Some(namespace.to_owned()),
    };
    let settings = InfraSettings {
        ca_certificate: Some("pem".into()),
        ..settings()
    };
    let render_context = RenderContext {
        pull_secrets: Vec::new(),
        settings,
        gateway_namespace_mode: true,
    };
    world.state = ReconcilerState::new(render_context, [source("n"), source("gone")]);
    world.translated(vec![class(), gateway(json!([]))], true);
    world.state.on_watch_event(WatchEvent::Objects(
        source("gone"),
        WatchChange::Failed("no right to".to_owned()),
    ));
    assert!(world.settle().is_empty());
    world
        .state
        .on_watch_event(WatchEvent::Objects(source("n"), WatchChange::Listed(Vec::new())));
    assert!(world.settle().contains(&"apply Deployment".to_owned()));
    assert_eq!(world.state.changed_status().unwrap()["n/g"].problem, None);
}

#[test]
fn fleet_is_retried_after_its_task_panics() {
    let mut world = World::new();
    world.translated(vec![class(), gateway(json!([]))], true);
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    let (fleet, _) = world.next().remove(0);
    world.state.on_task_panic(fleet, "a panic", world.now);
    world.now = world.state.wake_at().unwrap();
    assert_eq!(world.settle(), APPLY_ALL);
}

fn with_account(gateways: &[&str]) -> Vec<AnyObject> {
    let spec = json!({"provider": {"type": "Kubernetes", "kubernetes": {"envoyServiceAccount": {"name": "own"}}}});
    let gateway = |name: &&str| {
        let listeners = json!([{"name": "http", "port": 80, "protocol": "HTTP"}]);
        let metadata = json!({"name": name, "namespace": "n", "uid": name});
        let json = json!({"metadata": metadata, "spec": {"gatewayClassName": "eg", "listeners": listeners}});
        reading::read::<Gateway>(&json).unwrap().into()
    };
    [class_with_parameters(), parameters("p", spec)]
        .into_iter()
        .chain(gateways.iter().map(gateway))
        .collect()
}

#[test]
fn a_named_service_account_is_shared_and_stays_until_its_last_fleet_goes() {
    let mut world = World::new();
    world
        .state
        .on_watch_event(WatchEvent::Objects(services(), WatchChange::Listed(Vec::new())));
    let count = |steps: &[String], words: &str| steps.iter().filter(|step| *step == words).count();
    world.translated(with_account(&["a", "b"]), true);
    let steps = world.settle();
    assert_eq!(
        (count(&steps, "apply ServiceAccount"), count(&steps, "apply Deployment")),
        (1, 2),
        "{steps:?}"
    );
    world.translated(with_account(&["b"]), true);
    let steps = world.settle();
    assert_eq!(
        (
            count(&steps, "delete ServiceAccount"),
            count(&steps, "delete Deployment")
        ),
        (0, 1),
        "{steps:?}"
    );
    world.translated(with_account(&[]), true);
    assert_eq!(count(&world.settle(), "delete ServiceAccount"), 1);
}
