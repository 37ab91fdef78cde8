//! A running Envoy Gateway is replaced and given back, and no request notices.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::client::get;
use gateway_tests::load::Load;
use serde_json::{Value, json};

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, PATIENCE, class, eventually, home, route, version_served};
use crate::install::indented;
use crate::outage::none_failed;

/// The ConfigMap with the authority of the agent's certificate.
const AUTHORITY: &str = "envoy-gateway-ca";

/// The layout is that of Envoy Gateway's chart: its names, labels and owner. What runs in it is our program, since what
/// matters to the plugin is whose objects they are, and to proxies that somebody answers.
pub(crate) async fn a_layout_of_envoy_gateway(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let said = kubectl.say(&["gateway", "uninstall", "--yes"]).await?;
    ensure!(said.code == 0, "uninstall exited with {}: {}{}", said.code, said.out, said.err);
    eventually("nobody who controls", PATIENCE, async || {
        ensure!(cluster.agents().await?.is_empty(), "agents still run");
        Ok(())
    })
    .await?;
    lay_out(&cluster).await?;
    // Envoy Gateway's own certgen doesn't make it.
    kubectl.run(&["delete", "configmap", AUTHORITY, "-n", CONTROL_PLANE, "--ignore-not-found"]).await?;
    cluster.agents_ready().await?;

    let namespace = "taken";
    kubectl.apply(&[&class(CLASS)]).await?;
    let address = cluster.serving(namespace).await?;
    let before = cluster.of_gateway("deployment", namespace, "edge").await?;
    let secret = kubectl.get(&["secret", "envoy", "-n", CONTROL_PLANE]).await?;
    let load = Load::on(2, address, &home(namespace));
    let guarded = get(&format!("guarded.{namespace}.example.com/"));
    kubectl.apply(&[&guard(namespace)]).await?;
    eventually("a guard", PATIENCE, async || {
        let answer = guarded.at(address).await?;
        ensure!(answer.status == 401, "{}: {}", answer.status, answer.body);
        Ok(())
    })
    .await?;
    let intruder = Load::on(1, address, &guarded);

    let refused = kubectl.say(&["gateway", "install", "--yes", "--image", &cluster.image]).await?;
    ensure!(refused.code != 0, "install went over an Envoy Gateway without being told to");
    // What would be closed is told before anything is touched.
    accepted_by_envoy_gateway(&cluster, namespace).await?;
    let told = kubectl.say(&["gateway", "install", "--take-over", "--yes", "--image", &cluster.image]).await?;
    let words = format!("BackendTrafficPolicy {namespace}/limit would fail closed");
    let text = told.err.split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(told.code != 0 && text.contains(&words), "nobody was told what would be closed: {}", told.err);
    kubectl.run(&["scale", "deployment", "envoy-gateway", "-n", CONTROL_PLANE, "--replicas=1"]).await?;
    cluster.agents_ready().await?;
    let said = cluster.install(&["--take-over", "--accept-differences"]).await?;
    print!("{}", indented(&[said.out, said.err].concat()));
    kubectl.run(&["delete", "backendtrafficpolicy", "limit", "-n", namespace]).await?;
    kubectl.apply(&[&route(namespace, "home", "ours")]).await?;
    version_served(address, namespace, "ours", PATIENCE).await?;
    eventually("a status of what was taken over", PATIENCE, async || {
        let said = kubectl.say(&["gateway", "status", "-n", namespace]).await?;
        ensure!(said.code == 0, "status exited with {}:\n{}{}", said.code, said.out, said.err);
        Ok(())
    })
    .await?;
    let owner = kubectl.get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE]).await?;
    ensure!(owner["metadata"]["labels"]["app.kubernetes.io/managed-by"] != "Helm", "it is still Helm's");
    let kept = kubectl.get(&["secret", "envoy", "-n", CONTROL_PLANE]).await?;
    ensure!(kept["data"] == secret["data"], "the certificates of proxies were replaced");
    let after = cluster.of_gateway("deployment", namespace, "edge").await?;
    ensure!(after["metadata"]["uid"] == before["metadata"]["uid"], "the fleet was made anew");

    let said = kubectl.say(&["gateway", "uninstall", "--restore", "--yes"]).await?;
    print!("{}", indented(&[said.out.as_str(), &said.err].concat()));
    ensure!(said.code == 0, "the way back exited with {}", said.code);
    cluster.agents_ready().await?;
    let owner = kubectl.get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE]).await?;
    ensure!(owner["metadata"]["labels"]["app.kubernetes.io/managed-by"] == "Helm", "{}", owner["metadata"]["labels"]);
    kubectl.apply(&[&route(namespace, "home", "theirs")]).await?;
    version_served(address, namespace, "theirs", PATIENCE).await?;
    none_failed(load, "taken over and given back").await?;
    all_refused(intruder).await?;

    // For the tests after this one the installation is ours again.
    cluster.install(&["--take-over"]).await?;
    kubectl.say(&["delete", "secret", "envoy-gateway-before-take-over", "-n", CONTROL_PLANE]).await?;
    cluster.forget(namespace).await
}

/// Ends requests without the key; at no moment may one of them have passed.
pub(crate) async fn all_refused(intruder: Load) -> anyhow::Result<()> {
    let tally = intruder.stop().await;
    println!("  without the key: {} of {} requests refused", tally.failed.len(), tally.total());
    let other = tally.failed.iter().find(|why| !why.starts_with("401: "));
    ensure!(tally.answered.is_empty(), "requests passed without the key: {:?}", tally.answered);
    ensure!(other.is_none(), "not refused but {other:?}");
    ensure!(tally.total() > 100, "only {} requests were sent", tally.total());
    Ok(())
}

/// A route that wants an API key.
pub(crate) fn guard(namespace: &str) -> String {
    let route =
        route(namespace, "guarded", "guarded").replace(&format!("[{namespace}."), &format!("[guarded.{namespace}."));
    format!(
        "{route}\n---\napiVersion: v1\nkind: Secret\nmetadata: {{name: keys, namespace: {namespace}}}\nstringData: {{shop: sesame}}\n---\n\
         apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: keys, namespace: {namespace}}}\nspec:\n  \
         targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}}]\n  \
         apiKeyAuth: {{credentialRefs: [{{name: keys}}], extractFrom: [{{headers: [x-api-key]}}]}}\n"
    )
}

/// A policy whose status says what Envoy Gateway would of it. The agent that stands for it here would say something else,
/// so nobody looks meanwhile.
async fn accepted_by_envoy_gateway(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    kubectl.run(&["scale", "deployment", "envoy-gateway", "-n", CONTROL_PLANE, "--replicas=0"]).await?;
    eventually("nobody who controls", PATIENCE, async || {
        ensure!(cluster.agents().await?.is_empty(), "agents still run");
        Ok(())
    })
    .await?;
    kubectl.apply(&[&limit(namespace)]).await?;
    let accepted = json!({
        "type": "Accepted", "status": "True", "reason": "Accepted", "message": "Policy has been accepted.",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    });
    let gateway =
        json!({"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge", "namespace": namespace});
    let ancestor = json!({
        "ancestorRef": gateway, "conditions": [accepted],
        "controllerName": "gateway.envoyproxy.io/gatewayclass-controller",
    });
    let status = json!({"status": {"ancestors": [ancestor]}}).to_string();
    let policy = ["patch", "backendtrafficpolicy", "limit", "-n", namespace];
    kubectl.run(&[&policy[..], &["--subresource=status", "--type=merge", "-p", &status]].concat()).await?;
    Ok(())
}

/// A limit that nobody counts without a rate limit service, on a route with a guard.
fn limit(namespace: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
         metadata: {{name: limit, namespace: {namespace}}}\nspec:\n  \
         targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}}]\n  \
         rateLimit: {{type: Global, global: {{rules: [{{limit: {{requests: 5, unit: Hour}}}}]}}}}\n"
    )
}

/// Applies what an installation is made of as Helm would own it.
async fn lay_out(cluster: &Cluster) -> anyhow::Result<()> {
    let all = cluster.kubectl.run(&["gateway", "install", "-o", "json", "--image", &cluster.image]).await?;
    let list: Value = serde_json::from_str(&all).context("what is installed, as JSON")?;
    let mut items = list["items"].as_array().cloned().context("no items")?;
    items.retain(|item| item["kind"] != "CustomResourceDefinition");
    for item in &mut items {
        let metadata = &mut item["metadata"];
        if metadata["labels"].is_object() {
            metadata["labels"]["app.kubernetes.io/managed-by"] = json!("Helm");
            metadata["labels"]["app.kubernetes.io/version"] = json!("v1.9.0");
            metadata["labels"]["helm.sh/chart"] = json!("gateway-helm-v1.9.0");
        }
        if let Some(fields) = metadata.as_object_mut() {
            let owner = json!({ "meta.helm.sh/release-name": "eg", "meta.helm.sh/release-namespace": CONTROL_PLANE });
            fields.insert("annotations".to_owned(), owner);
        }
    }
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    cluster.kubectl.apply(&[&list.to_string()]).await
}
