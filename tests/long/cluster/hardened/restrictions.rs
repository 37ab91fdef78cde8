//! Each restriction of the hardened cluster refuses what it should, and permits the rest.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::{Value, json};

use super::pods::{PULL_SECRET, create_pull_secret, ensure_assigned_user};
use crate::cluster::{Cluster, ECHO_IMAGE, WAIT_TIMEOUT, home_request, wait_for_200};

const NAMESPACE: &str = "default";

fn pod(name: &str, image: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": image}]},
    })
}

/// Creates the pod, and returns it once its status contains `wanted`.
async fn run_until(cluster: &Cluster, pod: &Value, wanted: &str) -> anyhow::Result<Value> {
    cluster.kubectl.apply(&[&pod.to_string()]).await?;
    let name = pod["metadata"]["name"].as_str().context("no name")?;
    wait::within(WAIT_TIMEOUT, wanted, async || {
        let stored = cluster.kubectl.get(&["pod", name, "-n", NAMESPACE]).await?;
        ensure!(stored["status"].to_string().contains(wanted), "{}", stored["status"]);
        Ok(stored)
    })
    .await
}

/// The kubectl command fails, with `reason` in its error.
async fn ensure_fails(cluster: &Cluster, command: &str, stdin: &str, reason: &str) -> anyhow::Result<()> {
    let words: Vec<&str> = command.split(' ').collect();
    let printed = cluster.kubectl.output_with_stdin(&words, stdin).await?;
    ensure!(
        printed.code != 0 && printed.err.contains(reason),
        "{command}: {printed:?}"
    );
    Ok(())
}

pub(super) async fn pod_without_pull_secret_cannot_use_a_pulled_image(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    create_pull_secret(&cluster, NAMESPACE).await?;
    let mut with_secret = pod("with-secret", &cluster.image);
    with_secret["spec"]["imagePullSecrets"] = json!([{"name": PULL_SECRET}]);
    with_secret["spec"]["containers"][0]["args"] = json!(["--version"]);
    run_until(&cluster, &with_secret, "Succeeded").await?;
    run_until(&cluster, &pod("without-secret", &cluster.image), "401 Unauthorized")
        .await
        .map(drop)
}

pub(super) async fn api_server_reaches_pods_only_on_open_ports(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    for (port, is_open) in [(10250, true), (9443, false), (19010, false)] {
        let name = format!("port-{port}");
        let mut server = pod(&name, ECHO_IMAGE);
        server["spec"]["containers"][0]["env"] = json!([{"name": "HTTP_PORT", "value": port.to_string()}]);
        let running = run_until(&cluster, &server, "Running").await?;
        let address = running["status"]["podIP"].as_str().context("no address")?.parse()?;
        wait_for_200(SocketAddr::new(address, port), &home_request(NAMESPACE)).await?;

        let path = format!("/api/v1/namespaces/{NAMESPACE}/pods/{name}:{port}/proxy/");
        if is_open {
            cluster.kubectl.run(&["get", "--raw", &path]).await?;
        } else {
            let words = ["get", "--raw", &path];
            let result = tokio::time::timeout(Duration::from_secs(4), cluster.kubectl.output(&words)).await;
            ensure!(result.is_err(), "packets to port {port} are not dropped: {result:?}");
        }
    }
    Ok(())
}

pub(super) async fn pod_gets_an_assigned_user_and_cannot_choose_another(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let running = run_until(&cluster, &pod("assigned", ECHO_IMAGE), "Running").await?;
    ensure_assigned_user(&cluster, &running)?;
    for (parent, field) in [
        ("/spec", "runAsUser"),
        ("/spec", "fsGroup"),
        ("/spec/containers/0", "runAsUser"),
    ] {
        let mut fixed = pod("fixed", ECHO_IMAGE);
        fixed.pointer_mut(parent).context(parent)?["securityContext"] = json!({field: 65532});
        ensure_fails(&cluster, "create -f -", &fixed.to_string(), &format!("{field} must be")).await?;
    }
    Ok(())
}

pub(super) async fn binding_to_all_authenticated_users_is_refused(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    for kind in ["rolebinding", "clusterrolebinding"] {
        let command = format!("create {kind} everyone --clusterrole=view --group=system:authenticated");
        ensure_fails(&cluster, &command, "", "system:authenticated are disabled").await?;
    }
    Ok(())
}

pub(super) async fn older_gateway_api_crds_cannot_be_changed(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let name = "httproutes.gateway.networking.k8s.io";
    let mut crd = cluster.kubectl.get(&["crd", name]).await?;
    let annotations = crd["metadata"]["annotations"].take();
    ensure!(
        annotations["gateway.networking.k8s.io/bundle-version"] == "v1.2.1",
        "{annotations}"
    );

    let reason = "the platform manages the CRDs";
    ensure_fails(&cluster, &format!("annotate crd {name} changed=yes"), "", reason).await?;
    ensure_fails(&cluster, &format!("delete crd {name}"), "", reason).await?;
    crd["metadata"] = json!({"name": "newroutes.gateway.networking.k8s.io", "annotations": annotations});
    crd["spec"]["names"] = json!({"kind": "NewRoute", "plural": "newroutes"});
    ensure_fails(&cluster, "create -f -", &crd.to_string(), reason).await
}
