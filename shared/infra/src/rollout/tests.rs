//! Tests of the causes that are read from pods and workloads.

use gateway_api::status::rollout::{FailureReason, RolloutFailure, StuckRollout};
use gateway_documents::reading;
use k8s_openapi::api::core::v1::{Event, Pod};
use serde_json::{Value, json};

use super::{ContainerReason, Observation, PodState, UnfinishedWorkload, pod_failure, pod_readiness};
use crate::object::InfraKind;

/// When the pods of these tests were created: 1000 seconds after 1970.
const CREATED: &str = "1970-01-01T00:16:40Z";
const NOW: i64 = 1010;

fn pod(hash: &str, status: Value) -> Pod {
    let labels = json!({"pod-template-hash": hash, "controller-revision-hash": hash});
    let created = if hash == "old" { "1970-01-01T00:00:00Z" } else { CREATED };
    let metadata = json!({"name": hash, "uid": hash, "labels": labels, "creationTimestamp": created});
    let spec = json!({"containers": [{"name": "envoy", "resources": {"limits": {"memory": "9Mi"}}}]});
    reading::read(&json!({"metadata": metadata, "spec": spec, "status": status})).unwrap()
}

fn ready() -> Value {
    json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]})
}

fn creating() -> Value {
    json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "True"}]})
}

fn container(name: &str, state: Value, last: Value, restarts: i32) -> Value {
    let status = json!({"name": name, "image": "envoy:9", "imageID": "", "ready": false, "restartCount": restarts,
        "state": state, "lastState": last});
    let conditions = json!([{"type": "Ready", "status": "False", "lastTransitionTime": CREATED}]);
    let list = if name == "init" {
        "initContainerStatuses"
    } else {
        "containerStatuses"
    };
    json!({"phase": "Running", "conditions": conditions, list: [status]})
}

fn waiting(name: &str, reason: &str, message: &str) -> Value {
    container(
        name,
        json!({"waiting": {"reason": reason, "message": message}}),
        json!({}),
        0,
    )
}

fn exit(reason: &str) -> Value {
    json!({"terminated": {"reason": reason, "exitCode": 1, "finishedAt": CREATED}})
}

fn unschedulable(message: &str) -> Value {
    json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": message}]})
}

fn event(uid: &str, reason: &str, message: &str) -> Event {
    let event = json!({"metadata": {}, "involvedObject": {"uid": uid}, "reason": reason, "message": message});
    reading::read(&event).unwrap()
}

fn workload(kind: InfraKind, mut spec: Value, mut status: Value) -> Option<UnfinishedWorkload> {
    (spec["selector"], status["observedGeneration"]) = (json!({"matchLabels": {"a": "b"}}), json!(2));
    UnfinishedWorkload::read(kind, "edge", 2, &json!({"spec": spec, "status": status}))
}

fn deployment([updated, existing, available]: [i32; 3], conditions: Value) -> Option<UnfinishedWorkload> {
    let status = json!({"updatedReplicas": updated, "replicas": existing, "availableReplicas": available,
        "conditions": conditions});
    workload(InfraKind::Deployment, json!({"replicas": 2}), status)
}

fn observed<'a>(pods: &'a [Pod], events: &'a [Event]) -> Observation<'a> {
    Observation {
        pods: Ok(pods),
        events,
        seconds: 10,
        now: NOW,
    }
}

#[track_caller]
fn assert_failure(failure: Option<RolloutFailure>, reason: FailureReason, cause: &str, field: &str) {
    let failure = failure.unwrap();
    assert!(failure.reason == reason && failure.cause.contains(cause), "{failure:?}");
    assert!(failure.fields[0].ends_with(field), "{failure:?}");
}

#[test]
fn pod_status_gives_the_cause_and_the_field() {
    use FailureReason::{ContainerConfig, CrashLoop, ImagePull, OutOfMemory, Refused, Unschedulable};
    let backing_off = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let running = json!({"running": {}});
    let config = |message| waiting("envoy", "CreateContainerConfigError", message);
    let nodes = "0/3 nodes are available: 1 node(s) had untolerated taint";
    for (status, reason, cause, field) in [
        (
            waiting("envoy", "ErrImagePull", ""),
            ImagePull,
            "envoy:9 (ImagePullBackOff)",
            "Deployment.container.image",
        ),
        (
            waiting("envoy", "InvalidImageName", ""),
            ImagePull,
            "InvalidImageName",
            "container.image",
        ),
        (
            waiting("init", "ImagePullBackOff", ""),
            ImagePull,
            "envoy:9",
            "initContainers[name=init]",
        ),
        (
            waiting("shutdown-manager", "ImagePullBackOff", ""),
            ImagePull,
            "envoy:9",
            "containers[name=shutdown-manager]",
        ),
        (
            config("secret \"key\" not found"),
            ContainerConfig,
            "secret \"key\"",
            "container.env",
        ),
        (
            config("container has runAsNonRoot"),
            ContainerConfig,
            "runAsNonRoot",
            "container.securityContext",
        ),
        (
            container("envoy", backing_off.clone(), exit("OOMKilled"), 1),
            OutOfMemory,
            "limit is 9Mi",
            "resources",
        ),
        (
            container("envoy", running.clone(), exit("OOMKilled"), 1),
            OutOfMemory,
            "OOMKilled",
            "resources",
        ),
        (
            container("envoy", backing_off, exit("Error"), 1),
            CrashLoop,
            "code 1",
            "spec.extraArgs",
        ),
        (
            container("envoy", running, exit("Error"), 2),
            CrashLoop,
            "CrashLoopBackOff",
            "spec.extraArgs",
        ),
        (
            unschedulable(nodes),
            Unschedulable,
            "untolerated taint",
            "pod.tolerations",
        ),
        (
            unschedulable(&format!("{nodes}, 2 Insufficient cpu. preemption: 0/3")),
            Unschedulable,
            "cpu",
            "resources",
        ),
        (
            unschedulable("1 node(s) didn't match Pod's node affinity/selector."),
            Unschedulable,
            "match",
            "nodeSelector",
        ),
        (
            unschedulable("1 node(s) didn't match pod anti-affinity rules."),
            Unschedulable,
            "anti",
            "pod.affinity",
        ),
        (
            json!({"phase": "Failed", "reason": "SysctlForbidden"}),
            Refused,
            "SysctlForbidden",
            "securityContext",
        ),
    ] {
        assert_failure(pod_failure(&pod("new", status), &[], NOW), reason, cause, field);
    }
}

#[test]
fn starting_pod_is_reported_only_when_it_is_overdue() {
    let restarted_once = container("envoy", json!({"running": {"startedAt": CREATED}}), exit("Error"), 1);
    for (status, reason) in [
        (creating(), FailureReason::Other),
        (restarted_once, FailureReason::NotReady),
    ] {
        let pod = pod("new", status);
        assert_eq!(pod_failure(&pod, &[], NOW), None);
        assert_eq!(pod_failure(&pod, &[], NOW + 200).unwrap().reason, reason);
    }
    assert_eq!(pod_failure(&pod("new", ready()), &[], NOW + 200), None);
}

#[test]
fn mount_error_comes_from_the_events_of_the_waiting_pod() {
    let workload = deployment([1, 1, 0], json!([])).unwrap();
    let pods = [pod("new", creating())];
    assert_eq!(workload.needs_events("own", &observed(&pods, &[])), Some("new"));
    let failure = |message| workload.failure(&observed(&pods, &[event("new", "FailedMount", message)]));
    assert_failure(
        failure("for volume \"a\" : secret \"b\" not found"),
        FailureReason::Volume,
        "\"b\"",
        "pod.volumes[name=a]",
    );
    assert_failure(
        failure("for volume \"certs\" : secret not found"),
        FailureReason::Volume,
        "certs",
        "pod.volumes[name=certs]",
    );
    assert_eq!(failure("failed to sync secret cache"), None);
}

#[test]
fn refused_pod_gives_the_api_servers_message_and_the_field() {
    use FailureReason::{Quota, Refused};
    for (why, reason, field) in [
        (
            "exceeded quota: pods, requested: pods=1",
            Quota,
            "envoyDeployment.replicas",
        ),
        (
            "exceeded quota: q, requested: requests.cpu=1",
            Quota,
            "container.resources",
        ),
        (
            "failed quota: q: must specify limits.cpu for: envoy",
            Quota,
            "container.resources",
        ),
        (
            "maximum memory usage per Container is 1Mi",
            Quota,
            "container.resources",
        ),
        (
            "violates PodSecurity \"restricted:latest\": privileged (container \"envoy\" must not set it)",
            Refused,
            "container.securityContext",
        ),
        (
            "error looking up service account n/a",
            Refused,
            "kubernetes.envoyServiceAccount.name",
        ),
        (
            "no PriorityClass with name high was found",
            Refused,
            "pod.priorityClassName",
        ),
    ] {
        let message = format!("pods \"edge-x\" is forbidden: {why}");
        let workload = deployment(
            [0, 0, 0],
            json!([{"type": "ReplicaFailure", "status": "True", "message": message}]),
        );
        let cause = format!("Deployment edge can't create a pod: {why}");
        assert_failure(workload.unwrap().failure(&observed(&[], &[])), reason, &cause, field);
    }
}

/// The field that `failure` names in an EnvoyProxy that sets everything which was once blamed without a reason.
fn blamed(failure: &RolloutFailure) -> Option<&str> {
    let container = json!({"image": "a", "resources": {}, "securityContext": {}, "env": [], "volumeMounts": []});
    let pod = json!({"securityContext": {}, "affinity": {}, "volumes": [{"name": "own"}]});
    let patch = json!({"value": {"spec": {"template": {"spec": {"containers": [{"name": "own"}]}}}}});
    let deployment = json!({"replicas": 2, "container": container, "pod": pod, "patch": patch,
        "initContainers": [{"name": "own"}]});
    let provider = json!({"kubernetes": {"envoyDeployment": deployment}});
    failure.field_in(&json!({"spec": {"bootstrap": {}, "extraArgs": [], "provider": provider}}))
}

fn unready(reason: &str, message: &str, containers: Value) -> Value {
    let ready = json!({"type": "Ready", "status": "False", "reason": reason, "message": message,
        "lastTransitionTime": CREATED});
    json!({"phase": "Running", "conditions": [ready], "containerStatuses": containers})
}

fn initializing(name: &str) -> Value {
    let status = json!({"name": name, "image": "a", "imageID": "", "ready": false, "restartCount": 0,
        "state": {"running": {}}});
    json!({"phase": "Pending", "initContainerStatuses": [status]})
}

#[test]
fn pod_that_fails_for_a_reason_outside_the_envoy_proxy_is_quoted_without_a_field() {
    let ended = |reason, message| json!({"phase": "Failed", "reason": reason, "message": message});
    let sidecar = container("mesh", json!({"running": {}}), json!({}), 0)["containerStatuses"].clone();
    let killed = json!({"terminated": {"reason": "Error", "exitCode": 137}});
    for (status, quoted) in [
        (
            unready("ReadinessGatesNotReady", "gate \"lb\" is not True", json!([])),
            "gate \"lb\"",
        ),
        (unready("ContainersNotReady", "unready: [mesh]", sidecar), "[mesh]"),
        (ended("NodeShutdown", "the node is shutting down"), "shutting down"),
        (ended("Terminated", "imminent node shutdown"), "imminent"),
        (
            ended("Evicted", "The node had condition: [DiskPressure]"),
            "DiskPressure",
        ),
        (ended("OutOfpods", "no room"), "no room"),
        (json!({"phase": "Succeeded"}), "Succeeded"),
        (waiting("init", "ImagePullBackOff", ""), "ImagePullBackOff"),
        (waiting("mesh", "ImagePullBackOff", ""), "ImagePullBackOff"),
        (
            waiting("envoy", "CreateContainerError", "context deadline exceeded"),
            "deadline",
        ),
        (container("envoy", killed, json!({}), 3), "code 137"),
        (initializing("mesh"), "init container mesh"),
        (creating(), "hasn't started"),
        (
            unschedulable("1 node(s) didn't satisfy existing pods anti-affinity rules"),
            "existing pods",
        ),
    ] {
        let failure = pod_failure(&pod("new", status), &[], NOW + 200).unwrap();
        assert!(failure.cause.contains(quoted), "{failure:?}");
        assert_ne!(failure.reason, FailureReason::NotReady, "its advice is about xDS");
        assert_eq!(blamed(&failure), None, "{failure:?}");
    }
}

#[test]
fn container_or_volume_is_blamed_only_if_the_envoy_proxy_defines_it() {
    let mount = |name: &str| {
        [event(
            "new",
            "FailedMount",
            &format!("failed for volume \"{name}\" : absent"),
        )]
    };
    let field = |status, events: &[Event]| {
        let failure = pod_failure(&pod("new", status), events, NOW + 200).unwrap();
        let path = blamed(&failure)?;
        Some(path.replace("spec.provider.kubernetes.envoyDeployment.", ""))
    };
    assert_eq!(field(initializing("own"), &[]).unwrap(), "initContainers");
    assert_eq!(
        field(waiting("own", "ErrImagePull", ""), &[]).unwrap(),
        "patch.value.spec.template.spec.containers"
    );
    assert_eq!(field(creating(), &mount("own")).unwrap(), "pod.volumes");
    assert_eq!(field(creating(), &mount("injected")), None);
}

#[test]
fn pod_refused_by_a_webhook_or_for_an_injected_container_is_quoted_without_a_field() {
    for why in [
        "admission webhook \"images.example\" denied the request: container \"envoy\" has no signed image",
        "failed calling webhook \"volumes.example\": connection refused",
        "violates PodSecurity \"baseline:latest\": capabilities (container \"mesh\" must not include NET_ADMIN)",
        "failed quota: q: must specify limits.cpu for: mesh",
        "unable to create new content in namespace a because it is being terminated",
    ] {
        let conditions = json!([{"type": "ReplicaFailure", "status": "True", "message": why}]);
        let workload = deployment([0, 0, 0], conditions).unwrap();
        let failure = workload.failure(&observed(&[], &[])).unwrap();
        assert!(failure.cause.ends_with(why) && failure.fields.is_empty(), "{failure:?}");
    }
}

#[test]
fn refused_replica_set_is_reported_although_the_status_is_that_of_the_earlier_template() {
    let condition = json!({"type": "Progressing", "status": "False", "reason": "ReplicaSetCreateError",
        "message": "exceeded quota: q, requested: count/replicasets.apps=1"});
    let status = json!({"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "availableReplicas": 2,
        "conditions": [condition]});
    let object = json!({"spec": {"replicas": 2, "selector": {"matchLabels": {"a": "b"}}}, "status": status});
    let workload = UnfinishedWorkload::read(InfraKind::Deployment, "edge", 2, &object).unwrap();
    let pods = [pod("old", ready()), pod("old", ready())];
    let failure = workload.failure(&observed(&pods, &[])).unwrap();
    assert!(
        failure.cause.contains("can't create a ReplicaSet: exceeded quota"),
        "{failure:?}"
    );
    assert_eq!(failure.reason, FailureReason::Quota);
    assert_eq!(failure.stuck, Some(StuckRollout { current: 0, desired: 2 }));
    assert!(failure.fields.is_empty());
}

#[test]
fn rollout_is_stuck_only_if_a_pod_of_the_current_template_fails() {
    let broken = || waiting("envoy", "ErrImagePull", "");
    let pods = [pod("old", ready()), pod("old", ready()), pod("new", broken())];
    let failure = deployment([1, 3, 2], json!([]))
        .unwrap()
        .failure(&observed(&pods, &[]))
        .unwrap();
    assert_eq!(failure.stuck, Some(StuckRollout { current: 0, desired: 2 }));
    assert!(
        failure
            .to_string()
            .contains("0 of 2 proxies run the current template: pod new can't pull"),
        "{failure}"
    );

    let being_fixed = [pod("old", broken()), pod("old", broken()), pod("new", creating())];
    assert_eq!(
        deployment([1, 3, 0], json!([]))
            .unwrap()
            .failure(&observed(&being_fixed, &[])),
        None
    );
    let scaling_up = [pod("new", ready()), pod("new", broken())];
    assert_eq!(
        deployment([2, 2, 1], json!([]))
            .unwrap()
            .failure(&observed(&scaling_up, &[]))
            .unwrap()
            .stuck,
        None
    );
    assert_eq!(deployment([2, 2, 2], json!([])), None);
}

#[test]
fn paused_timed_out_or_unreadable_rollout_is_stuck() {
    let status = json!({"replicas": 2, "availableReplicas": 2});
    let paused = workload(InfraKind::Deployment, json!({"replicas": 2, "paused": true}), status).unwrap();
    let timed_out = deployment(
        [0, 2, 2],
        json!([{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded", "message": "late"}]),
    );
    let unreadable = |seconds| Observation {
        pods: Err("forbidden"),
        seconds,
        ..observed(&[], &[])
    };
    let rolling = deployment([1, 3, 2], json!([])).unwrap();
    assert_eq!(rolling.failure(&unreadable(10)), None);
    for (failure, cause) in [
        (paused.failure(&observed(&[], &[])), "is paused"),
        (
            timed_out.unwrap().failure(&observed(&[], &[])),
            "progress deadline: late",
        ),
        (rolling.failure(&unreadable(100)), "unknown: forbidden"),
    ] {
        let failure = failure.unwrap();
        assert!(failure.cause.contains(cause), "{failure:?}");
        assert_eq!(failure.stuck, Some(StuckRollout { current: 0, desired: 2 }));
    }
}

#[test]
fn unreadable_pods_are_reported_by_the_deployments_time_and_not_the_observers() {
    let conditions = json!([{"type": "Progressing", "status": "True", "lastUpdateTime": CREATED}]);
    let rolling = deployment([1, 3, 2], conditions).unwrap();
    let is_reported = |seconds, now| {
        let unreadable = Observation {
            pods: Err("forbidden"),
            events: &[],
            seconds,
            now,
        };
        rolling.failure(&unreadable).is_some()
    };
    assert!(is_reported(0, NOW + 100));
    assert!(!is_reported(100, NOW));
}

#[test]
fn daemon_set_reports_no_matching_node_a_refused_pod_and_a_failing_surge_pod() {
    let daemon_set = |status| workload(InfraKind::DaemonSet, json!({}), status).unwrap();
    let failure = daemon_set(json!({})).failure(&observed(&[], &[]));
    assert_failure(
        failure,
        FailureReason::Unschedulable,
        "no node matches",
        "envoyDaemonSet.pod.nodeSelector",
    );

    let refused = daemon_set(json!({"desiredNumberScheduled": 1}));
    assert_eq!(refused.needs_events("own", &observed(&[], &[])), Some("own"));
    let events = [event(
        "own",
        "FailedCreate",
        "Error creating: pods \"a\" is forbidden: exceeded quota: q, cpu=1",
    )];
    let failure = refused.failure(&observed(&[], &events));
    assert_failure(
        failure,
        FailureReason::Quota,
        "exceeded quota",
        "envoyDaemonSet.container.resources",
    );

    let surging = daemon_set(json!({"desiredNumberScheduled": 1, "currentNumberScheduled": 1, "numberAvailable": 1}));
    let pods = [pod("old", ready()), pod("new", waiting("envoy", "ErrImagePull", ""))];
    assert_eq!(
        surging.failure(&observed(&pods, &[])).unwrap().stuck,
        Some(StuckRollout { current: 0, desired: 1 })
    );
}

#[test]
fn pod_state_is_read_from_the_phase_the_conditions_and_the_containers() {
    let gated = json!({"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": []});
    let ended = PodState::Ended {
        phase: "Failed",
        reason: Some("Evicted"),
        message: None,
    };
    let unscheduled = PodState::Unscheduled {
        reason: None,
        message: Some("no node"),
    };
    for (status, state) in [
        (ready(), PodState::Ready),
        (creating(), PodState::Pending),
        (json!({"phase": "Failed", "reason": "Evicted"}), ended),
        (unschedulable("no node"), unscheduled),
        (waiting("init", "PodInitializing", ""), PodState::ContainersUnready),
        (gated, PodState::Gated { message: None }),
    ] {
        assert_eq!(pod_readiness(&pod("new", status)).state, state);
    }
}

#[test]
fn every_pull_error_of_the_kubelet_is_an_image_pull_reason() {
    for reason in [
        "ErrImagePull",
        "ImagePullBackOff",
        "InvalidImageName",
        "ErrImageNeverPull",
        "ImageInspectError",
        "RegistryUnavailable",
        "SignatureValidationFailed",
    ] {
        let pod = pod("new", waiting("envoy", reason, "why"));
        let expected = ContainerReason::ImagePull {
            reason,
            message: Some("why"),
        };
        assert_eq!(pod_readiness(&pod).unready_containers[0].reason, expected);
    }
}

#[test]
fn failed_pull_of_the_agents_image_names_the_pull_secret_or_its_absence() {
    let mut failing = pod("new", waiting("shutdown-manager", "ErrImagePull", ""));
    let cause = |pod: &Pod| pod_failure(pod, &[], NOW).unwrap().cause;
    assert!(cause(&failing).contains("it has no pull Secret"));

    failing.metadata.namespace = Some("shop".to_owned());
    failing.spec.as_mut().unwrap().image_pull_secrets = reading::read(&json!([{"name": "login"}])).unwrap();
    assert!(cause(&failing).ends_with("its pull Secret login must exist in namespace shop"));
}
