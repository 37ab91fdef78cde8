//! Tests of the diff for one fleet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_infra::object::InfraKind;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::desired::{DesiredState, RenderedObject};
use super::diff::{self, Action, ApplyReason, DiffInput, FleetActions, LastApplied, REPLACEMENT_TIMEOUT};
use super::kinds::{InfraObjectId, KINDS};
use super::live_objects::{LiveObject, LiveObjects};

const FLEET: &str = "n/g";

/// The inputs of the diff for one fleet.
struct World {
    wanted: DesiredState,
    store: LiveObjects,
    applied: BTreeMap<InfraObjectId, LastApplied>,
    claims: BTreeMap<InfraObjectId, Arc<str>>,
    complete: bool,
    now: Instant,
}

impl World {
    fn new(objects: Vec<RenderedObject>) -> Self {
        let claims = objects
            .iter()
            .map(|object| (object.id.clone(), Arc::from(FLEET)))
            .collect();
        Self {
            wanted: DesiredState::Objects(objects.into()),
            store: LiveObjects::default(),
            applied: BTreeMap::new(),
            claims,
            complete: true,
            now: Instant::now(),
        }
    }

    fn decide(&self) -> FleetActions {
        let Self {
            wanted,
            store,
            applied,
            claims,
            complete,
            now,
        } = self;
        let complete = *complete;
        let now = *now;
        diff::decide(&DiffInput {
            fleet: FLEET,
            wanted,
            store,
            applied,
            claims,
            complete,
            now,
        })
    }

    /// A description of each action.
    fn steps(&self) -> Vec<String> {
        self.decide().actions.iter().map(step).collect()
    }

    /// Applies the actions to the live objects.
    fn execute(&mut self) {
        for action in self.decide().actions {
            match action {
                Action::Apply(apply) => {
                    let uid = Box::from("uid");
                    let hash = apply.hash;
                    self.put_live(&apply.id, FLEET, Value::clone(&apply.content));
                    let rewritten = BTreeMap::new();
                    self.applied.insert(
                        apply.id,
                        LastApplied {
                            uid,
                            hash,
                            rewritten,
                            repairs: 0,
                            at: self.now,
                        },
                    );
                }
                Action::Delete { id, .. } => drop(self.store.remove(&id, None)),
                Action::Confirm { .. } => {}
            }
        }
    }

    /// Puts an object into the cluster.
    fn put_live(&mut self, id: &InfraObjectId, fleet: &str, mut content: Value) {
        let (namespace, name) = fleet.split_once('/').unwrap();
        let metadata = json!({
            "name": &*id.name, "namespace": &*id.namespace, "uid": "uid", "labels": {
                "gateway.envoyproxy.io/owning-gateway-namespace": namespace,
                "gateway.envoyproxy.io/owning-gateway-name": name,
            },
        });
        content["metadata"] = metadata;
        let (id, existing) = LiveObject::read(id.kind, serde_json::from_value(content).unwrap()).unwrap();
        self.store.set(id, existing);
    }
}

fn step(action: &Action) -> String {
    match action {
        Action::Delete { id, .. } => format!("delete {id}"),
        Action::Confirm { known } => format!("confirm, known: {known}"),
        Action::Apply(apply) => {
            let why = match &apply.why {
                ApplyReason::Missing | ApplyReason::MissingOrForeign => "make".to_owned(),
                ApplyReason::Changed => "change".to_owned(),
                ApplyReason::Drifted(fields) => {
                    format!("restore {} of", fields.keys().cloned().collect::<Vec<_>>().join(","))
                }
            };
            let anew = if apply.delete_first.is_some() { " anew" } else { "" };
            format!("{why} {}{anew}", apply.id)
        }
    }
}

fn id(kind: InfraKind, name: &str) -> InfraObjectId {
    InfraObjectId {
        kind,
        namespace: "n".into(),
        name: name.into(),
    }
}

fn object(kind: InfraKind, name: &str, content: Value) -> RenderedObject {
    let hash = xxh3_64(content.to_string().as_bytes());
    RenderedObject {
        id: id(kind, name),
        content: Arc::new(content),
        hash,
        may_exist: false,
    }
}

fn of_every_kind() -> Vec<RenderedObject> {
    KINDS.map(|kind| object(kind, "a", json!({"spec": {"x": 1}}))).into()
}

#[test]
fn new_fleet_is_created_in_kind_order_then_needs_no_action() {
    let mut world = World::new(of_every_kind());
    assert_eq!(
        world.steps(),
        [
            "make ServiceAccount n/a",
            "make ConfigMap n/a",
            "make Deployment n/a",
            "make DaemonSet n/a",
            "make Service n/a",
            "make HorizontalPodAutoscaler n/a",
            "make PodDisruptionBudget n/a",
        ]
    );
    world.execute();
    assert_eq!(world.decide(), FleetActions::default());
}

#[test]
fn new_leader_applies_every_object_once() {
    let mut world = World::new(of_every_kind());
    world.execute();
    world.applied.clear();
    assert_eq!(world.steps().len(), 7);
    assert!(world.steps().iter().all(|step| step.starts_with("change")));
    world.execute();
    assert!(world.steps().is_empty());
}

#[test]
fn drifted_deployment_is_reverted_unless_the_server_normalized_it() {
    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        json!({"spec": {"image": "v1"}}),
    )]);
    world.execute();
    world.put_live(
        &id(InfraKind::Deployment, "a"),
        FLEET,
        json!({"spec": {"image": "v2", "more": true}}),
    );
    assert_eq!(world.steps(), ["restore spec.image of Deployment n/a"]);
    // A value that the API server normalized is not drift.
    let applied = world.applied.get_mut(&id(InfraKind::Deployment, "a")).unwrap();
    applied.rewritten = [("spec.image".to_owned(), r#""v2""#.to_owned())].into();
    assert!(world.steps().is_empty());
}

#[test]
fn externally_scaled_deployment_is_not_drift() {
    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        json!({"spec": {"replicas": 2, "image": "v1"}}),
    )]);
    world.execute();
    world.put_live(
        &id(InfraKind::Deployment, "a"),
        FLEET,
        json!({"spec": {"replicas": 12, "image": "v1"}}),
    );
    assert!(world.steps().is_empty());
    world.put_live(
        &id(InfraKind::Deployment, "a"),
        FLEET,
        json!({"spec": {"replicas": 12, "image": "v2"}}),
    );
    assert_eq!(world.steps(), ["restore spec.image of Deployment n/a"]);
}

#[test]
fn repeated_drift_backs_off_and_reports_a_conflict() {
    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        json!({"spec": {"image": "v1"}}),
    )]);
    world.execute();
    world.put_live(&id(InfraKind::Deployment, "a"), FLEET, json!({"spec": {"image": "v2"}}));
    let drifted = ApplyReason::Drifted(BTreeMap::new());
    let mut repairs = Vec::new();
    for _ in 0..6 {
        let applied = world.applied.get_mut(&id(InfraKind::Deployment, "a")).unwrap();
        applied.repairs = diff::repairs(Some(&applied.clone()), &drifted, world.now);
        applied.at = world.now;
        let decision = world.decide();
        assert!(decision.actions.is_empty());
        repairs.push(decision.requeue_at.unwrap().duration_since(world.now).as_millis());
        world.now += Duration::from_secs(30);
        assert_eq!(world.steps().len(), 1, "later it is put right all the same");
    }
    assert_eq!(repairs, [400, 800, 1600, 3200, 6400, 12800]);
    assert!(
        world
            .decide()
            .problem
            .unwrap()
            .contains("another client keeps changing spec.image of Deployment n/a")
    );
    let applied = world.applied.values().next().unwrap();
    assert_eq!(
        diff::repairs(Some(applied), &drifted, world.now + Duration::from_mins(5)),
        0,
        "long ago"
    );
}

#[test]
fn foreign_object_blocks_a_rename_and_the_old_object_stays() {
    let mut world = World::new(vec![object(InfraKind::Service, "old", json!({}))]);
    world.execute();
    world.wanted = DesiredState::Objects([object(InfraKind::Service, "new", json!({}))].into());
    world.claims.clear();
    world.put_live(&id(InfraKind::Service, "new"), "n/other", json!({}));
    let FleetActions { actions, problem, .. } = world.decide();
    assert!(actions.is_empty(), "the old Service stays: {actions:?}");
    assert!(
        problem
            .unwrap()
            .starts_with("Service n/new exists and belongs to n/other, so the agent does not modify it")
    );
}

#[test]
fn name_claimed_by_another_fleet_is_reported_and_not_applied() {
    let mut world = World::new(vec![object(InfraKind::Service, "edge", json!({}))]);
    world.claims = [(id(InfraKind::Service, "edge"), Arc::from("n/first"))].into();
    let FleetActions { actions, problem, .. } = world.decide();
    assert!(actions.is_empty());
    assert!(problem.unwrap().contains("belongs to the proxies of n/first"));
}

#[test]
fn rename_creates_the_new_object_before_deleting_the_old() {
    let mut world = World::new(vec![object(InfraKind::Service, "old", json!({}))]);
    world.execute();
    world.wanted = DesiredState::Objects([object(InfraKind::Service, "new", json!({}))].into());
    world.claims = [(id(InfraKind::Service, "new"), Arc::from(FLEET))].into();
    assert_eq!(world.steps(), ["make Service n/new", "delete Service n/old"]);
    world.complete = false;
    assert_eq!(
        world.steps(),
        ["make Service n/new"],
        "nothing goes before everything was read"
    );
    world.complete = true;
    world.claims.insert(id(InfraKind::Service, "old"), Arc::from("n/other"));
    assert_eq!(
        world.steps(),
        ["make Service n/new", "delete Service n/old"],
        "another fleet waits for the name"
    );
}

#[test]
fn replaced_deployment_stays_until_daemon_set_is_available_or_timeout() {
    let kinds = [
        InfraKind::ConfigMap,
        InfraKind::Deployment,
        InfraKind::Service,
        InfraKind::HorizontalPodAutoscaler,
    ];
    let mut world = World::new(kinds.map(|kind| object(kind, "old", json!({}))).into());
    world.execute();
    world.wanted = DesiredState::Objects([object(InfraKind::DaemonSet, "a", json!({}))].into());
    world.claims.clear();
    assert!(
        world.steps().contains(&"delete Deployment n/old".to_owned()),
        "without an available pod, it isn't kept"
    );
    let serving = json!({"status": {"availableReplicas": 1}});
    world.put_live(&id(InfraKind::Deployment, "old"), FLEET, serving);
    let FleetActions {
        actions, requeue_at, ..
    } = world.decide();
    let steps = actions.iter().map(step).collect::<Vec<_>>();
    assert_eq!(
        steps,
        ["make DaemonSet n/a", "delete HorizontalPodAutoscaler n/old"],
        "what its pods need stays, too"
    );
    assert!(requeue_at.is_some());
    world.execute();
    assert!(world.steps().is_empty(), "it has no pod yet");
    let all = [
        "delete ConfigMap n/old",
        "delete Deployment n/old",
        "delete Service n/old",
    ];
    world.now += REPLACEMENT_TIMEOUT;
    assert_eq!(world.steps(), all, "but it isn't waited for forever");
    world.now -= REPLACEMENT_TIMEOUT;
    world.put_live(
        &id(InfraKind::DaemonSet, "a"),
        FLEET,
        json!({"status": {"numberAvailable": 1}}),
    );
    assert_eq!(world.steps(), all);
}

#[test]
fn unrenderable_fleet_keeps_its_objects() {
    let mut world = World::new(of_every_kind());
    world.execute();
    world.wanted = DesiredState::Keep(Some("why".to_owned()));
    world.claims.clear();
    assert_eq!(
        world.decide(),
        FleetActions {
            problem: Some("why".to_owned()),
            ..FleetActions::default()
        }
    );
}

#[test]
fn fleet_is_deleted_in_reverse_apply_order() {
    let mut world = World::new(of_every_kind());
    world.execute();
    let steps: Vec<String> = diff::tear_down(FLEET, &world.store).iter().map(step).collect();
    assert_eq!(
        steps,
        [
            "delete PodDisruptionBudget n/a",
            "delete HorizontalPodAutoscaler n/a",
            "delete Service n/a",
            "delete DaemonSet n/a",
            "delete Deployment n/a",
            "delete ConfigMap n/a",
            "delete ServiceAccount n/a",
        ]
    );
}

#[test]
fn live_selector_is_kept_if_it_matches_or_else_workload_is_recreated() {
    let workload = |selector: Value, labels: Value| json!({"spec": {"selector": {"matchLabels": selector}, "template": {"metadata": {"labels": labels}}}});
    let there = workload(json!({"a": "1", "b": "2"}), json!({"a": "1", "b": "2"}));
    let labels = json!({"a": "1", "b": "2", "c": "3"});
    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        workload(json!({"a": "1"}), labels),
    )]);
    world.put_live(&id(InfraKind::Deployment, "a"), FLEET, there.clone());
    let Some(Action::Apply(apply)) = world.decide().actions.pop() else {
        panic!("nothing to apply")
    };
    assert_eq!(
        apply.content.pointer("/spec/selector/matchLabels"),
        Some(&json!({"a": "1", "b": "2"}))
    );
    assert_eq!(apply.delete_first, None);

    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        workload(json!({"a": "1"}), json!({"a": "1"})),
    )]);
    world.put_live(&id(InfraKind::Deployment, "a"), FLEET, there);
    assert_eq!(world.steps(), ["change Deployment n/a anew"]);
}

#[test]
fn deployment_without_replicas_is_marked_for_handover() {
    let mut world = World::new(vec![object(
        InfraKind::Deployment,
        "a",
        json!({"spec": {"replicas": 5}}),
    )]);
    world.execute();
    world.wanted = DesiredState::Objects([object(InfraKind::Deployment, "a", json!({"spec": {}}))].into());
    let Some(Action::Apply(apply)) = world.decide().actions.pop() else {
        panic!("nothing to apply")
    };
    assert!(apply.leaves_replicas_open, "so the owner of spec.replicas is looked up");
    world.wanted = DesiredState::Objects([object(InfraKind::Deployment, "a", json!({"spec": {"replicas": 6}}))].into());
    let Some(Action::Apply(apply)) = world.decide().actions.pop() else {
        panic!("nothing to apply")
    };
    assert!(!apply.leaves_replicas_open);
}

#[test]
fn terminating_object_is_not_applied() {
    let mut world = World::new(vec![object(InfraKind::Service, "a", json!({}))]);
    let json = json!({"metadata": {"name": "a", "namespace": "n", "deletionTimestamp": "2026-01-01T00:00:00Z", "labels": {
        "gateway.envoyproxy.io/owning-gateway-namespace": "n", "gateway.envoyproxy.io/owning-gateway-name": "g",
    }}});
    let (id, existing) = LiveObject::read(InfraKind::Service, serde_json::from_value(json).unwrap()).unwrap();
    world.store.set(id, existing);
    assert!(world.steps().is_empty());
}
