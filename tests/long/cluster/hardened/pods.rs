//! The pull Secret of pods, and the user that their processes have.

use std::os::unix::fs::MetadataExt as _;

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};

use crate::cluster::Cluster;

/// The Secret with the registry's password, named as in the README.
pub(super) const PULL_SECRET: &str = "registry-login";

/// The cluster's random range of user IDs starts here or above.
const LOWEST_ASSIGNED_USER: u32 = 1_000_000_000;

/// Creates the namespace, with [`PULL_SECRET`] in it.
pub(super) async fn create_pull_secret(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let (registry, _) = cluster.image.split_once('/').context("the image has no registry")?;
    let logins = json!({"auths": {registry: {"username": "shop", "password": "hush"}}});
    let secret = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": PULL_SECRET, "namespace": namespace},
        "type": "kubernetes.io/dockerconfigjson",
        "stringData": {".dockerconfigjson": logins.to_string()},
    });
    cluster.create_namespace(namespace).await?;
    cluster.kubectl.apply(&[&secret.to_string()]).await
}

/// Each container of the pod has a process that belongs to an assigned user.
pub(super) fn ensure_assigned_user(cluster: &Cluster, pod: &Value) -> anyhow::Result<()> {
    let tasks = cluster
        .local_processes()?
        .join("containerd/io.containerd.runtime.v2.task/k8s.io");
    for container in pod["status"]["containerStatuses"].as_array().context("no containers")? {
        let id = container["containerID"].as_str().context("no container ID")?;
        let pid = std::fs::read_to_string(tasks.join(id.trim_start_matches("containerd://")).join("init.pid"))?;
        let user = std::fs::metadata(format!("/proc/{pid}"))?.uid();
        ensure!(user >= LOWEST_ASSIGNED_USER, "{} runs as {user}", container["name"]);
    }
    Ok(())
}
