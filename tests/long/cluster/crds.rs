//! The Gateway API CRDs are removed and installed while the agent runs.

use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use gateway_tests::wait;

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, condition, gateway, route};

/// An agent that starts without the CRDs becomes ready, and serves once they are installed.
pub(crate) async fn agent_starts_without_crds_and_serves_once_they_are_installed(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    delete_definitions(&cluster).await?;
    kubectl
        .run(&["rollout", "restart", "deployment/envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    cluster.agents_ready().await?;
    // An agent that exits without the CRDs would do so in this time.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let restarts = kubectl
        .run(&[
            "get",
            "pods",
            "-n",
            CONTROL_PLANE,
            "-l",
            "control-plane=envoy-gateway",
            "-o",
            "jsonpath={.items[*].status.containerStatuses[0].restartCount}",
        ])
        .await?;
    ensure!(
        restarts.split(' ').all(|count| count == "0"),
        "the agent was restarted: {restarts}"
    );

    cluster.apply_definitions().await?;
    wait::within(WAIT_TIMEOUT, "a GatewayClass", async || {
        kubectl.apply(&[&class(CLASS)]).await
    })
    .await?;
    cluster.deploy_serving_route("definitions").await?;
    cluster.delete_namespace("definitions").await?;
    // Deleting the CRDs deleted the quickstart's objects.
    cluster.deploy_serving_route("quickstart").await.map(drop)
}

/// The admission policy of the experimental channel, and the kinds of its objects.
pub(crate) const HEADER_POLICY: &str = "external-auth-headers.gateway.networking.k8s.io";
pub(crate) const POLICY_KINDS: &str = "validatingadmissionpolicies,validatingadmissionpolicybindings";

pub(crate) async fn delete_definitions(cluster: &Cluster) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let all = kubectl.run(&["get", "crds", "-o", "name"]).await?;
    let definitions: Vec<&str> = all.lines().filter(|name| name.contains("gateway.networking")).collect();
    ensure!(definitions.len() > 4, "only {definitions:?} are installed");
    let delete: Vec<&str> = ["delete"].into_iter().chain(definitions.iter().copied()).collect();
    kubectl.run(&delete).await?;
    kubectl
        .run(&["delete", POLICY_KINDS, HEADER_POLICY, "--ignore-not-found"])
        .await?;
    Ok(())
}

/// The API server accepts our statuses with the standard channel of each supported version, also one of a listener that
/// supports no kind. It accepts the output of `convert` too.
pub(crate) async fn statuses_are_accepted_by_every_supported_crd_version(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let namespace = "quickstart";
    let no_kinds = "{name: http, protocol: HTTP, port: 80}, {name: none, protocol: HTTP, port: 81, allowedRoutes: {kinds: [{kind: Other}]}}";
    let edge = gateway(namespace, "edge").replace("{name: http, protocol: HTTP, port: 80}", no_kinds);
    for version in ["1.2", "1.4", "1.6", "1.7"] {
        delete_definitions(&cluster).await?;
        let file = cluster
            .gateway_api_crds
            .replace(".yaml", &format!("-standard-{version}.yaml"));
        kubectl.run(&["apply", "--server-side", "-f", &file]).await?;
        let objects = [class(CLASS), edge.clone(), route(namespace, "home", "a")];
        wait::within(WAIT_TIMEOUT, "the objects", async || {
            kubectl.apply(&objects.each_ref().map(String::as_str)).await
        })
        .await?;
        wait::within(WAIT_TIMEOUT, &format!("statuses with {version}"), async || {
            let class = kubectl.get(&["gatewayclass", CLASS]).await?;
            let edge = kubectl.get(&["gateway", "edge", "-n", namespace]).await?;
            let home = kubectl.get(&["httproute", "home", "-n", namespace]).await?;
            ensure!(condition(&class, "Accepted") == "True", "{class}");
            // The standard channel has the field since 1.4.
            let features = class["status"]["supportedFeatures"].to_string();
            ensure!(version == "1.2" || features.contains("HTTPRouteRetryCodes"), "{class}");
            ensure!(
                edge["status"]["listeners"][1]["supportedKinds"] == serde_json::json!([]),
                "{edge}"
            );
            ensure!(
                home["status"]["parents"][0]["conditions"][0]["status"] == "True",
                "{home}"
            );
            Ok(())
        })
        .await?;
        crate::convert::check_output_fits_the_crds(&cluster, namespace).await?;
    }
    delete_definitions(&cluster).await?;
    cluster.apply_definitions().await?;
    wait::within(WAIT_TIMEOUT, "a GatewayClass", async || {
        kubectl.apply(&[&class(CLASS)]).await
    })
    .await?;
    wait::within(WAIT_TIMEOUT, "the quick start", async || {
        cluster.deploy_serving_route(namespace).await.map(drop)
    })
    .await
}
