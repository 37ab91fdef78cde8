//! Objects that can't be decoded: each is logged once, and other objects are still served.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, route, wait_for_version};

/// Kinds that the agent reads, each with its CRD and API version.
const KINDS: &[(&str, &str, &str)] = &[
    (
        "GatewayClass",
        "gatewayclasses.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "Gateway",
        "gateways.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "HTTPRoute",
        "httproutes.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "TLSRoute",
        "tlsroutes.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "TCPRoute",
        "tcproutes.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "UDPRoute",
        "udproutes.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "ReferenceGrant",
        "referencegrants.gateway.networking.k8s.io",
        "gateway.networking.k8s.io/v1",
    ),
    (
        "EnvoyProxy",
        "envoyproxies.gateway.envoyproxy.io",
        "gateway.envoyproxy.io/v1alpha1",
    ),
    (
        "Backend",
        "backends.gateway.envoyproxy.io",
        "gateway.envoyproxy.io/v1alpha1",
    ),
    (
        "HTTPRouteFilter",
        "httproutefilters.gateway.envoyproxy.io",
        "gateway.envoyproxy.io/v1alpha1",
    ),
];

/// Removes the schemas from the CRDs so that the API server accepts anything, as it might with newer CRDs. Then creates
/// one malformed object of each kind.
pub(crate) async fn malformed_object_of_each_kind_is_logged_once_and_blocks_nothing(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = "malformed";
    let address = cluster.deploy_serving_route(namespace).await?;
    let mut before = Vec::new();
    for (_, definition, _) in KINDS {
        let found = cluster.kubectl.get(&["crd", definition]).await?;
        remove_schema(&cluster, definition, &found).await?;
        before.push(found);
    }
    let checked = malformed_objects(&cluster, namespace, address).await;
    let kinds: Vec<&str> = KINDS.iter().map(|(_, definition, _)| *definition).collect();
    cluster
        .kubectl
        .run(&[
            "delete",
            &kinds.join(","),
            "unreadable",
            "-n",
            namespace,
            "--ignore-not-found",
        ])
        .await?;
    for definition in &before {
        let spec = json!({ "spec": { "versions": definition["spec"]["versions"] } });
        let name = definition
            .pointer("/metadata/name")
            .and_then(Value::as_str)
            .context("no name")?;
        patch(&cluster, name, &spec).await?;
    }
    checked?;
    cluster.delete_namespace(namespace).await
}

async fn malformed_objects(cluster: &Cluster, namespace: &str, address: std::net::SocketAddr) -> anyhow::Result<()> {
    for (kind, _, version) in KINDS {
        let document = json!({
            "apiVersion": version,
            "kind": kind,
            "metadata": { "name": "unreadable", "namespace": namespace },
            "spec": "nothing an agent understands",
        });
        wait::within(WAIT_TIMEOUT, kind, async || {
            cluster.kubectl.apply(&[&document.to_string()]).await
        })
        .await?;
    }
    // A change to another object is still served.
    cluster.kubectl.apply(&[&route(namespace, "home", "beside")]).await?;
    wait_for_version(address, namespace, "beside", WAIT_TIMEOUT).await?;
    // Each is one finding, and the agent says so once.
    wait::within(WAIT_TIMEOUT, "a finding for each", async || {
        let log = cluster
            .kubectl
            .run(&["logs", "-n", CONTROL_PLANE, "deployment/envoy-gateway", "--tail=2000"])
            .await?;
        for (kind, _, _) in KINDS {
            let lines = log
                .lines()
                .filter(|line| line.contains("unreadable") && line.contains(&format!("{kind} ")))
                .count();
            ensure!(lines == 1, "{lines} lines of the log tell of the {kind}");
        }
        Ok(())
    })
    .await
}

/// Makes a CRD accept any content.
async fn remove_schema(cluster: &Cluster, name: &str, definition: &Value) -> anyhow::Result<()> {
    let mut versions = definition["spec"]["versions"].clone();
    for version in versions.as_array_mut().context("no versions")? {
        version["schema"] = json!({
            "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true }
        });
    }
    patch(cluster, name, &json!({ "spec": { "versions": versions } })).await
}

async fn patch(cluster: &Cluster, name: &str, patch: &Value) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("patch.json");
    std::fs::write(&file, patch.to_string())?;
    let file = file.to_string_lossy();
    cluster
        .kubectl
        .run(&["patch", "crd", name, "--type=merge", "--patch-file", &file])
        .await
        .map(drop)
}
