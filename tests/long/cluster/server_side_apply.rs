//! The agent's status writes leave the field managers of an object as they are.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::cluster::{CLASS, Cluster, WAIT_TIMEOUT, class};

const NAMESPACE: &str = "server-side-apply";

/// The agent watches `v1`. The API server records the fields of each version separately.
const VERSIONS: [&str; 2] = ["v1", "v1beta1"];

/// What the first manifests have, and the second ones don't.
const REMOVED: [(&str, &str); 6] = [
    ("Gateway", "/metadata/labels"),
    ("Gateway", "/metadata/annotations"),
    ("Gateway", "/spec/listeners/1"),
    ("HTTPRoute", "/metadata/labels"),
    ("HTTPRoute", "/metadata/annotations"),
    ("HTTPRoute", "/spec/hostnames"),
];

/// A Gateway and an HTTPRoute in each API version, named after it.
fn manifests(has_extras: bool) -> Value {
    let mut items = Vec::new();
    for version in VERSIONS {
        let mut metadata = json!({"name": version, "namespace": NAMESPACE});
        let mut listeners = vec![json!({"name": "web", "port": 8080, "protocol": "HTTP"})];
        let mut route = json!({"parentRefs": [{"name": version}]});
        if has_extras {
            metadata["labels"] = json!({"extra": "yes"});
            metadata["annotations"] = json!({"extra": "yes"});
            listeners.push(json!({"name": "extra", "port": 8081, "protocol": "HTTP"}));
            route["hostnames"] = json!(["extra.example.com"]);
        }
        let gateway = json!({"gatewayClassName": CLASS, "listeners": listeners});
        let api_version = format!("gateway.networking.k8s.io/{version}");
        for (kind, spec) in [("Gateway", gateway), ("HTTPRoute", route)] {
            items.push(json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}));
        }
    }
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}

async fn apply(cluster: &Cluster, manifests: &Value) -> anyhow::Result<()> {
    let words = ["apply", "--server-side", "-f", "-"];
    let printed = cluster
        .kubectl
        .output_with_stdin(&words, &manifests.to_string())
        .await?;
    ensure!(printed.code == 0, "kubectl apply failed: {}", printed.err);
    Ok(())
}

async fn objects(cluster: &Cluster) -> anyhow::Result<Vec<Value>> {
    let objects = cluster.kubectl.list(&["gateways,httproutes", "-n", NAMESPACE]).await?;
    ensure!(objects.len() == 2 * VERSIONS.len(), "{objects:?}");
    Ok(objects)
}

/// A server-side apply removes the labels, annotations and fields that its manifest no longer has.
pub(crate) async fn apply_removes_fields_after_a_status_write(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    cluster.create_namespace(NAMESPACE).await?;
    cluster.kubectl.apply(&[&class(CLASS)]).await?;
    apply(&cluster, &manifests(true)).await?;
    wait::within(WAIT_TIMEOUT, "the agent's status in each object", async || {
        for object in objects(&cluster).await? {
            let status = &object["status"];
            ensure!(
                status["listeners"][1].is_object() || status["parents"][0].is_object(),
                "{object}"
            );
        }
        Ok(())
    })
    .await?;

    apply(&cluster, &manifests(false)).await?;
    let mut leftovers = Vec::new();
    for object in objects(&cluster).await? {
        for (kind, pointer) in REMOVED {
            if object["kind"] == kind && object.pointer(pointer).is_some() {
                leftovers.push(format!("{kind} {} {pointer}", object["metadata"]["name"]));
            }
        }
    }
    ensure!(leftovers.is_empty(), "still in the cluster: {leftovers:?}");
    cluster.delete_namespace(NAMESPACE).await
}
