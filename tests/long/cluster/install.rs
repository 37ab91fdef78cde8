//! Installation, the quickstart and uninstallation.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::wait;
use serde_json::Value;

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class};

/// `kubectl gateway install` shows what it does, and ends when the agent is ready.
pub(crate) async fn install_returns_when_the_agent_is_ready(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let dry = cluster.install(&["--dry-run"]).await?;
    ensure!(
        dry.out.contains("Deployment "),
        "a dry run lists no Deployment:\n{}",
        dry.out
    );
    let printed = cluster
        .kubectl
        .output(&["get", "deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        printed.code != 0,
        "a dry run has made a Deployment, or one existed before"
    );

    let printed = cluster.install(&[]).await?;
    print!("{}", indented(&[printed.out, printed.err].concat()));
    let deployment = cluster
        .kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        deployment["status"]["readyReplicas"] == 1,
        "installed, but not ready: {}",
        deployment["status"]
    );
    let pods = cluster
        .kubectl
        .list(&["pods", "-n", CONTROL_PLANE, "-l", "control-plane=envoy-gateway"])
        .await?;
    for pod in &pods {
        let context = &pod["spec"]["containers"][0]["securityContext"];
        ensure!(
            context["readOnlyRootFilesystem"] == true && context["runAsNonRoot"] == true,
            "{context}"
        );
    }
    Ok(())
}

/// The quick start: a class, a Gateway and a route, traffic, and what the plugin says of it.
pub(crate) async fn quickstart_route_serves_and_is_reported_healthy(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "quickstart";
    cluster.kubectl.apply(&[&class(CLASS)]).await?;
    cluster.deploy_serving_route(namespace).await?;
    let words = ["gateway", "explain", "httproute/home", "-n", namespace];
    wait::within(WAIT_TIMEOUT, "an explanation without a but", async || {
        let printed = cluster.kubectl.output(&words).await?;
        ensure!(
            printed.code == 0 && printed.out.contains("1 proxy serves"),
            "exit {}:\n{}{}",
            printed.code,
            printed.out,
            printed.err
        );
        println!("{}", indented(&printed.out));
        Ok(())
    })
    .await?;
    let printed = cluster.kubectl.output(&["gateway", "status", "-n", namespace]).await?;
    println!("{}", indented(&printed.out));
    ensure!(
        printed.code == 0,
        "status exited with {}:\n{}{}",
        printed.code,
        printed.out,
        printed.err
    );
    proxy_restarts_are_known(&cluster, namespace).await
}

/// The agent can list the proxies' pods. If it can't, the summary of a healthy traffic layer says so.
async fn proxy_restarts_are_known(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let words = ["gateway", "explain", "httproute/home", "-n", namespace, "-o", "json"];
    wait::within(WAIT_TIMEOUT, "the proxy's restarts to be known", async || {
        let printed = cluster.kubectl.output(&words).await?;
        let report: Value = serde_json::from_str(&printed.out)?;
        let traffic = &report["layers"][4];
        ensure!(traffic["name"] == "warming" && traffic["verdict"] == "yes", "{report}");
        ensure!(!printed.out.contains("restarts are unknown"), "{traffic}");
        Ok(())
    })
    .await
}

/// Installing what is installed changes nothing: no pod is replaced.
pub(crate) async fn repeated_install_replaces_no_pod(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let before = cluster.agents().await?;
    cluster.install(&[]).await?;
    let after = cluster.agents().await?;
    ensure!(before == after, "pods were {before:?} and are {after:?}");
    Ok(())
}

/// Waits until the namespaces that earlier tests have deleted have no Gateway and no HTTPRoute. Their Services may go
/// first, and `install` refuses a Route without its Service.
async fn wait_for_deleted_namespaces(cluster: &Cluster) -> anyhow::Result<()> {
    for namespace in cluster.kubectl.list(&["namespaces"]).await? {
        if namespace.pointer("/metadata/deletionTimestamp").is_some()
            && let Some(name) = namespace.pointer("/metadata/name").and_then(Value::as_str)
        {
            let limit = std::time::Duration::from_mins(2);
            wait::within(limit, &format!("the deletion of {name}"), async || {
                let left = cluster.kubectl.list(&["gateways,httproutes", "-n", name]).await?;
                ensure!(left.is_empty(), "{} objects are left", left.len());
                Ok(())
            })
            .await?;
        }
    }
    Ok(())
}

/// `uninstall` removes what was installed, and keeps CRDs and users' objects unless `--crds` is set.
pub(crate) async fn uninstall_keeps_what_the_user_owns(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    wait_for_deleted_namespaces(&cluster).await?;
    let printed = cluster.kubectl.output(&["gateway", "uninstall", "--yes"]).await?;
    print!("{}", indented(&[printed.out, printed.err].concat()));
    ensure!(printed.code == 0, "uninstall exited with {}", printed.code);
    for object in [
        "deployment/envoy-gateway",
        "service/envoy-gateway",
        "serviceaccount/envoy-gateway",
    ] {
        let printed = cluster.kubectl.output(&["get", object, "-n", CONTROL_PLANE]).await?;
        ensure!(printed.code != 0, "{object} is still there");
    }
    let roles = cluster
        .kubectl
        .run(&["get", "clusterroles,clusterrolebindings", "-o", "name"])
        .await?;
    ensure!(!roles.contains("envoy-gateway"), "roles are still there:\n{roles}");
    for kept in ["httproute/home", "gateway/edge"] {
        cluster.kubectl.run(&["get", kept, "-n", "quickstart"]).await?;
    }

    cluster.install(&[]).await?;
    let printed = cluster
        .kubectl
        .output(&["gateway", "uninstall", "--yes", "--crds"])
        .await?;
    ensure!(
        printed.code == 0,
        "uninstall --crds exited with {}: {}{}",
        printed.code,
        printed.out,
        printed.err
    );
    let definitions = cluster.kubectl.run(&["get", "crds", "-o", "name"]).await?;
    ensure!(
        !definitions.contains("gateway.envoyproxy.io"),
        "definitions are still there:\n{definitions}"
    );
    Ok(())
}

/// A program's output, indented to set it apart from the tests' own.
pub(crate) fn indented(text: &str) -> String {
    text.lines().map(|line| format!("  | {line}\n")).collect()
}
