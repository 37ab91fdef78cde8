//! When `wait` exits with 0, the next request to any proxy sees the change.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::{Value, json};

use super::{TwoReplicas, check, gateway};
use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, echo, home_request, route, wait_for_200};

const NAMESPACE: &str = "every-proxy";
const HTTP: &str = "{name: http, protocol: HTTP, port: 80}";

/// How many connections are opened to reach both proxies. All go to the same one in 1 of 2,048 cases.
const CONNECTIONS: usize = 12;

pub(crate) async fn wait_returns_only_when_every_proxy_has_the_change(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    check_delivery(&cluster, Some(cluster.local_processes()?)).await
}

/// The steps that also work in an external cluster.
pub(crate) async fn wait_returns_only_when_every_proxy_of_running_replicas_has_the_change(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    check_delivery(&cluster, None).await
}

/// With the `processes` of the local cluster, one step freezes a replica.
async fn check_delivery(cluster: &Cluster, processes: Option<&Path>) -> anyhow::Result<()> {
    let objects = [echo(NAMESPACE), route(NAMESPACE, "home", "first"), keys("one")].join("\n---\n");
    TwoReplicas::run(cluster, NAMESPACE, (HTTP, &objects), async |scene| {
        cluster.echo_ready(NAMESPACE).await?;
        wait_for_200(scene.address, &home_request(NAMESPACE)).await?;
        // Its pod starts during the other steps.
        let settings = "envoyService: {loadBalancerClass: example.com/none, loadBalancerIP: 192.0.2.10}";
        cluster
            .kubectl
            .apply(&[&gateway(NAMESPACE, "pending", HTTP, settings)])
            .await?;
        let started = Instant::now();
        let step = |name: &str, result: anyhow::Result<()>| {
            println!("  {name}: {:.1} s", started.elapsed().as_secs_f32());
            result.context(name.to_owned())
        };
        step("changes", changes_are_served_at_once(scene).await)?;
        step("no address", a_missing_address_is_a_warning(scene).await)?;
        step(
            "a pod that isn't connected",
            a_ready_pod_that_is_not_connected_is_named(scene).await,
        )?;
        if let Some(processes) = processes {
            step(
                "a frozen replica",
                a_frozen_replica_is_waited_for(scene, processes).await,
            )?;
        }
        step("no agent", changes_without_an_agent_are_not_confirmed(scene).await)
    })
    .await
}

fn keys(key: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: keys, namespace: {NAMESPACE}}}\nstringData: {{client: {key}}}"
    )
}

/// A policy that requires an API key from `secret` on the HTTPRoute `target`.
fn policy(target: &str, secret: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: key, namespace: {NAMESPACE}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {target}}}]
  apiKeyAuth: {{credentialRefs: [{{name: {secret}}}], extractFrom: [{{headers: [x-api-key]}}]}}"
    )
}

/// Checks that all requests with `key` get `status`, and those that succeed the Route's `version`.
async fn all_get(scene: &TwoReplicas<'_>, key: &str, status: u16, version: &str) -> anyhow::Result<()> {
    for _ in 0..CONNECTIONS {
        let answer = home_request(NAMESPACE)
            .header("x-api-key", key)
            .send_to(scene.address)
            .await?;
        let found = answer.header("x-version").unwrap_or_default();
        ensure!(
            answer.status == status,
            "the key {key} got {}, not {status}",
            answer.status
        );
        ensure!(
            status != 200 || found == version,
            "version {found} is served, not {version}"
        );
    }
    Ok(())
}

async fn changes_are_served_at_once(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    // The second change returns to a version that the proxies have acknowledged before.
    for version in ["second", "first"] {
        scene
            .apply_and_wait(&route(NAMESPACE, "home", version), 0, "1 of 1")
            .await?;
        all_get(scene, "none", 200, version).await?;
    }
    scene
        .apply_and_wait(&policy("hone", "keys"), 1, "there is no HTTPRoute every-proxy/hone")
        .await?;
    scene.apply_and_wait(&policy("home", "kees"), 1, "EGX-2211").await?;
    scene.apply_and_wait(&policy("home", "keys"), 0, "1 of 1").await?;
    all_get(scene, "none", 401, "").await?;
    all_get(scene, "one", 200, "first").await?;
    scene.apply_and_wait(&keys("two"), 0, "1 of 1").await?;
    all_get(scene, "one", 401, "").await?;
    all_get(scene, "two", 200, "first").await
}

async fn a_missing_address_is_a_warning(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    scene
        .expect(0, "wait gateway/pending", "has no address (EGX-6102)")
        .await?;
    scene
        .expect(4, "wait gateway/pending --fail-on warning --timeout=1s", "EGX-6102")
        .await?;
    for command in ["status", "explain"] {
        scene
            .expect(0, &format!("{command} gateway/pending"), "EGX-6102")
            .await?;
        scene
            .expect(1, &format!("{command} gateway/pending --fail-on warning"), "EGX-6102")
            .await?;
    }
    scene
        .cluster
        .kubectl
        .run(&["delete", "gateway/pending", "-n", NAMESPACE])
        .await
        .map(drop)
}

/// The Deployment's count matches the streams, so only the pod's name shows that it is missing.
async fn a_ready_pod_that_is_not_connected_is_named(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    let kubectl = &scene.cluster.kubectl;
    let service = scene.cluster.owned_by_gateway("services", NAMESPACE, "edge").await?;
    let mut spec = kubectl.get(&["deployment/echo", "-n", NAMESPACE]).await?["spec"]["template"]["spec"].take();
    // It forwards nothing, but the Service lists it.
    spec["containers"][0]["ports"] = json!([{"containerPort": 10080}]);
    let metadata = json!({"name": "unconnected", "namespace": CONTROL_PLANE, "labels": service["spec"]["selector"]});
    kubectl
        .apply(&[&json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}).to_string()])
        .await?;
    let checked = async {
        let explain = async || {
            scene
                .expect(3, "explain securitypolicy/key", "unconnected is ready")
                .await
        };
        wait::within(WAIT_TIMEOUT, "a ready pod", explain).await?;
        for object in [
            "httproute/home",
            "gateway/edge",
            "secret/keys",
            "envoyproxy/edge",
            "gatewayclass/eg",
        ] {
            scene
                .expect(3, &format!("status {object}"), "only 2 of 3 proxies")
                .await?;
        }
        scene
            .expect(
                4,
                "wait securitypolicy/key --for=acked --timeout=1s",
                "only 2 of 3 proxies",
            )
            .await?;
        let printed = scene.run_plugin("check", "").await?;
        ensure!(printed.code != 0, "check passes: {}", printed.out);
        Ok(())
    };
    let checked = checked.await;
    kubectl.run(&["delete", "pod/unconnected", "-n", CONTROL_PLANE]).await?;
    checked?;
    scene.expect(0, "wait httproute/home", "1 of 1").await
}

async fn a_frozen_replica_is_waited_for(scene: &TwoReplicas<'_>, processes: &Path) -> anyhow::Result<()> {
    let proxies: Value = serde_json::from_str(&scene.run_plugin("proxies edge -o json", "").await?.out)?;
    let replica = proxies["items"][0]["agent"]
        .as_str()
        .context("the proxy has no agent")?;
    let pod = scene
        .cluster
        .kubectl
        .get(&["pod", replica, "-n", CONTROL_PLANE])
        .await?;
    let id = pod["status"]["containerStatuses"][0]["containerID"]
        .as_str()
        .context("the agent has no container")?;
    let signal = async |name: &str| {
        let mut ctr = tokio::process::Command::new("ctr");
        ctr.arg("-a")
            .arg(processes.join("containerd.sock"))
            .args(["-n", "k8s.io", "tasks", "kill", "-s", name]);
        let status = ctr.arg(id.trim_start_matches("containerd://")).status().await?;
        ensure!(status.success(), "ctr can't send {name} to {replica}");
        Ok(())
    };
    signal("SIGSTOP").await?;
    let checked = async {
        scene
            .cluster
            .kubectl
            .apply(&[&route(NAMESPACE, "home", "frozen")])
            .await?;
        // A query that reaches the frozen replica gets no answer, so several are sent at once.
        wait::within(WAIT_TIMEOUT, "an answer of the other replica", async || {
            let wait = "wait httproute/home --for=acked --timeout=1ms --request-timeout=5s";
            let all = <[_; 3]>::from(tokio::try_join!(
                scene.run_plugin(wait, ""),
                scene.run_plugin(wait, ""),
                scene.run_plugin(wait, "")
            )?);
            assert!(all.iter().all(|printed| printed.code != 0), "wait passes: {all:#?}");
            let named = format!("agent replica {replica} did not respond");
            ensure!(
                all.iter().any(|printed| check(printed, 4, wait, &named).is_ok()),
                "{all:#?}"
            );
            Ok(())
        })
        .await
    };
    let checked = checked.await;
    signal("SIGCONT").await?;
    checked?;
    scene.expect(0, "wait httproute/home", "1 of 1").await?;
    all_get(scene, "two", 200, "frozen").await
}

async fn changes_without_an_agent_are_not_confirmed(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    let kubectl = &scene.cluster.kubectl;
    scene
        .apply_and_wait(&route(NAMESPACE, "home", "last"), 0, "1 of 1")
        .await?;
    wait::within(WAIT_TIMEOUT, "a status for the Route's generation", async || {
        let route = kubectl.get(&["httproute/home", "-n", NAMESPACE]).await?;
        let observed = route.pointer("/status/parents/0/conditions/0/observedGeneration");
        ensure!(observed == route.pointer("/metadata/generation"), "{}", route["status"]);
        Ok(())
    })
    .await?;
    scene.cluster.scale_agents(0).await?;
    kubectl.apply(&[&keys("three")]).await?;
    for object in ["securitypolicy/key", "secret/keys", "httproute/home"] {
        scene
            .expect(
                3,
                &format!("explain {object}"),
                "may have an earlier version of Secret every-proxy/keys",
            )
            .await?;
    }
    kubectl
        .run(&["delete", "pod", "-l", "app=echo", "-n", NAMESPACE])
        .await?;
    let outdated = async || {
        scene
            .expect(1, "explain httproute/home", "out of date: the agent is stopped")
            .await
    };
    wait::within(WAIT_TIMEOUT, "a new endpoint", outdated).await?;

    // The proxies reconnect at different times.
    scene.cluster.scale_agents(2).await?;
    wait::within(WAIT_TIMEOUT, "an agent", async || {
        let printed = scene.run_plugin("wait securitypolicy/key --for=accepted", "").await?;
        let is_from_agent = !printed.err.contains("source: the cluster");
        ensure!(printed.code == 0 && is_from_agent, "{printed:#?}");
        Ok(())
    })
    .await?;
    scene.expect(0, "wait securitypolicy/key", "1 of 1").await?;
    all_get(scene, "two", 401, "").await?;
    all_get(scene, "three", 200, "last").await
}
