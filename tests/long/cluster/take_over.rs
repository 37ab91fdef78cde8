//! A running Envoy Gateway is taken over and restored, and no request fails.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::client::get;
use gateway_tests::load::Load;
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, home_request, route, wait_for_version};
use crate::install::indented;
use crate::outage::none_failed;

/// The ConfigMap with the CA of the agent's certificate.
const CA_CONFIG_MAP: &str = "envoy-gateway-ca";

/// The objects have the names, labels and owner of Envoy Gateway's chart, but run our agent. The plugin only looks at
/// the owner of the objects, and the proxies only need an xDS server.
pub(crate) async fn take_over_and_restore_fail_no_request(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let printed = kubectl.output(&["gateway", "uninstall", "--yes"]).await?;
    ensure!(
        printed.code == 0,
        "uninstall exited with {}: {}{}",
        printed.code,
        printed.out,
        printed.err
    );
    wait_until_agents_have_ended(&cluster).await?;
    install_as_helm_release(&cluster).await?;
    // Envoy Gateway's own certgen doesn't make it.
    kubectl
        .run(&[
            "delete",
            "configmap",
            CA_CONFIG_MAP,
            "-n",
            CONTROL_PLANE,
            "--ignore-not-found",
        ])
        .await?;
    cluster.agents_ready().await?;

    let namespace = "taken";
    kubectl.apply(&[&class(CLASS)]).await?;
    let address = cluster.deploy_serving_route(namespace).await?;
    let before = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
    let secret = kubectl.get(&["secret", "envoy", "-n", CONTROL_PLANE]).await?;
    let load = Load::start_at(2, address, &home_request(namespace));
    let guarded = get(&format!("guarded.{namespace}.example.com/"));
    kubectl.apply(&[&api_key_route(namespace)]).await?;
    wait::within(WAIT_TIMEOUT, "a guard", async || {
        let answer = guarded.send_to(address).await?;
        ensure!(answer.status == 401, "{}: {}", answer.status, answer.body);
        Ok(())
    })
    .await?;
    let intruder = Load::start_at(1, address, &guarded);

    let refused = kubectl
        .output(&["gateway", "install", "--yes", "--image", &cluster.image])
        .await?;
    ensure!(
        refused.code != 0,
        "install went over an Envoy Gateway without being told to"
    );
    // Objects that would fail closed are reported before anything is changed.
    accepted_by_envoy_gateway(&cluster, namespace).await?;
    let blocked = kubectl
        .output(&["gateway", "install", "--take-over", "--yes", "--image", &cluster.image])
        .await?;
    let words = format!("BackendTrafficPolicy {namespace}/limit would fail closed");
    let text = blocked.err.split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(
        blocked.code != 0 && text.contains(&words),
        "the output doesn't say what would be closed: {}",
        blocked.err
    );
    kubectl
        .run(&[
            "scale",
            "deployment",
            "envoy-gateway",
            "-n",
            CONTROL_PLANE,
            "--replicas=1",
        ])
        .await?;
    cluster.agents_ready().await?;
    let printed = cluster.install(&["--take-over", "--accept-differences"]).await?;
    print!("{}", indented(&[printed.out, printed.err].concat()));
    kubectl
        .run(&["delete", "backendtrafficpolicy", "limit", "-n", namespace])
        .await?;
    kubectl.apply(&[&route(namespace, "home", "ours")]).await?;
    wait_for_version(address, namespace, "ours", WAIT_TIMEOUT).await?;
    wait::within(WAIT_TIMEOUT, "a status of what was taken over", async || {
        let printed = kubectl.output(&["gateway", "status", "-n", namespace]).await?;
        ensure!(
            printed.code == 0,
            "status exited with {}:\n{}{}",
            printed.code,
            printed.out,
            printed.err
        );
        Ok(())
    })
    .await?;
    let owner = kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        owner["metadata"]["labels"]["app.kubernetes.io/managed-by"] != "Helm",
        "it is still Helm's"
    );
    let kept = kubectl.get(&["secret", "envoy", "-n", CONTROL_PLANE]).await?;
    ensure!(
        kept["data"] == secret["data"],
        "the certificates of proxies were replaced"
    );
    let after = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
    ensure!(
        after["metadata"]["uid"] == before["metadata"]["uid"],
        "the fleet was made anew"
    );

    let printed = kubectl.output(&["gateway", "uninstall", "--restore", "--yes"]).await?;
    print!("{}", indented(&[printed.out.as_str(), &printed.err].concat()));
    ensure!(printed.code == 0, "the way back exited with {}", printed.code);
    cluster.agents_ready().await?;
    let owner = kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        owner["metadata"]["labels"]["app.kubernetes.io/managed-by"] == "Helm",
        "{}",
        owner["metadata"]["labels"]
    );
    kubectl.apply(&[&route(namespace, "home", "theirs")]).await?;
    wait_for_version(address, namespace, "theirs", WAIT_TIMEOUT).await?;
    none_failed(load, "taken over and given back").await?;
    all_refused(intruder).await?;

    // For the tests after this one the installation is ours again.
    cluster.install(&["--take-over"]).await?;
    kubectl
        .output(&[
            "delete",
            "secret",
            "envoy-gateway-before-take-over",
            "-n",
            CONTROL_PLANE,
        ])
        .await?;
    // Its policy may outlast its Secret, which would stop the upgrade of the next test.
    kubectl.run(&["delete", "namespace", namespace, "--timeout=3m"]).await?;
    Ok(())
}

/// Ends requests without the key; at no moment may one of them have passed.
pub(crate) async fn all_refused(intruder: Load) -> anyhow::Result<()> {
    let tally = intruder.stop().await;
    println!(
        "  without the key: {} of {} requests refused",
        tally.failed.len(),
        tally.total()
    );
    let other = tally.failed.iter().find(|why| !why.starts_with("401: "));
    ensure!(
        tally.succeeded.is_empty(),
        "requests passed without the key: {:?}",
        tally.succeeded
    );
    ensure!(other.is_none(), "not refused but {other:?}");
    ensure!(tally.total() > 100, "only {} requests were sent", tally.total());
    Ok(())
}

/// A route that wants an API key.
pub(crate) fn api_key_route(namespace: &str) -> String {
    let route =
        route(namespace, "guarded", "guarded").replace(&format!("[{namespace}."), &format!("[guarded.{namespace}."));
    format!(
        "{route}\n---\napiVersion: v1\nkind: Secret\nmetadata: {{name: keys, namespace: {namespace}}}\nstringData: {{shop: sesame}}\n---\n\
         apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: keys, namespace: {namespace}}}\nspec:\n  \
         targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}}]\n  \
         apiKeyAuth: {{credentialRefs: [{{name: keys}}], extractFrom: [{{headers: [x-api-key]}}]}}\n"
    )
}

/// Creates a policy with the status that Envoy Gateway would give it. The agent is stopped, since it would overwrite
/// that.
async fn accepted_by_envoy_gateway(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    kubectl
        .run(&[
            "scale",
            "deployment",
            "envoy-gateway",
            "-n",
            CONTROL_PLANE,
            "--replicas=0",
        ])
        .await?;
    wait_until_agents_have_ended(cluster).await?;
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
    kubectl
        .run(&[&policy[..], &["--subresource=status", "--type=merge", "-p", &status]].concat())
        .await?;
    Ok(())
}

/// A global rate limit on the route with an API key. It fails closed, because there is no rate limit service.
fn limit(namespace: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
         metadata: {{name: limit, namespace: {namespace}}}\nspec:\n  \
         targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}}]\n  \
         rateLimit: {{type: Global, global: {{rules: [{{limit: {{requests: 5, unit: Hour}}}}]}}}}\n"
    )
}

/// Applies what an installation is made of as Helm would own it.
async fn install_as_helm_release(cluster: &Cluster) -> anyhow::Result<()> {
    let all = cluster
        .kubectl
        .run(&["gateway", "install", "-o", "json", "--image", &cluster.image])
        .await?;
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

/// A terminating agent still writes statuses while it waits for a successor.
async fn wait_until_agents_have_ended(cluster: &Cluster) -> anyhow::Result<()> {
    wait::within(WAIT_TIMEOUT, "no running agent", async || {
        let selection = ["pods", "-n", CONTROL_PLANE, "-l", "control-plane=envoy-gateway"];
        ensure!(cluster.kubectl.list(&selection).await?.is_empty(), "agents still run");
        Ok(())
    })
    .await
}
