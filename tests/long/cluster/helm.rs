//! The Helm chart is installed, upgraded, handed to the plugin and back, and uninstalled, and no request fails.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::load::Load;
use gateway_tests::wait;
use serde_json::Value;

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request, route, wait_for_version};
use crate::crds::{HEADER_POLICY, POLICY_KINDS, delete_definitions};
use crate::outage::none_failed;

/// The release has the name of the plugin's installation, because the Deployment's selector includes it.
const RELEASE: &str = "eg";

/// Replaces the shared installation for a while, and then restores it with its values and configuration.
pub(crate) async fn helm_install_upgrade_handover_and_uninstall_fail_no_request(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    let values = file("shared.json");
    let config = file("shared.yaml");
    cluster.install(&[]).await?;
    export(&cluster, &values, &config).await?;
    let result = exercise(&cluster, &file("values.json"), &file("envoy-gateway.yaml")).await;
    if result.is_err() {
        cluster.print_diagnostics().await;
        helm(&["uninstall", RELEASE, "--ignore-not-found", "--wait"]).await?;
    }
    // This also adopts the hooks that Helm leaves behind.
    let restored = cluster.install(&["--values", &values, "--config", &config]).await;
    result.and(restored.map(drop))
}

async fn exercise(cluster: &Cluster, values: &str, config: &str) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let chart = gateway_tests::helm::chart().to_string_lossy().into_owned();
    let image = format!("image={}", cluster.image);
    kubectl.run(&["gateway", "uninstall", "--yes"]).await?;
    helm(&[
        "install",
        RELEASE,
        &chart,
        "--create-namespace",
        "--set",
        &image,
        "--wait",
    ])
    .await?;
    let namespace = "helm";
    let address = cluster.deploy_serving_route(namespace).await?;
    let load = Load::start_at(2, address, &home_request(namespace));
    let serves = async |version: &str, manager: &str| {
        cluster.agents_ready().await?;
        let deployment = deployment(cluster).await?;
        let labels = &deployment["metadata"]["labels"];
        ensure!(labels["app.kubernetes.io/managed-by"] == manager, "{version}: {labels}");
        kubectl.apply(&[&route(namespace, "home", version)]).await?;
        wait_for_version(address, namespace, version, WAIT_TIMEOUT).await?;
        anyhow::Ok(deployment)
    };
    let has_new_values = async |deployment: Value| {
        let pod = &deployment["spec"]["template"]["metadata"];
        ensure!(
            deployment["spec"]["replicas"] == 2 && pod["labels"]["team"] == "edge",
            "{}",
            deployment["spec"]
        );
        let config = kubectl
            .get(&["configmap", "envoy-gateway-config", "-n", CONTROL_PLANE])
            .await?;
        ensure!(
            config["data"].to_string().contains("enableBackend: true"),
            "{}",
            config["data"]
        );
        anyhow::Ok(())
    };

    let changed =
        "deployment.replicas=2,deployment.pod.labels.team=edge,config.envoyGateway.extensionApis.enableBackend=true";
    helm(&["upgrade", RELEASE, &chart, "--reuse-values", "--set", changed, "--wait"]).await?;
    has_new_values(serves("upgraded", "Helm").await?).await?;
    let webhook = format!("mutatingwebhookconfiguration/envoy-gateway-topology-injector.{CONTROL_PLANE}");
    let webhook = kubectl.get(&[&webhook]).await?;
    ensure!(
        webhook["webhooks"][0]["clientConfig"]["caBundle"].is_string(),
        "the webhook has no CA bundle"
    );
    wait::within(WAIT_TIMEOUT, "the plugin's check of the chart's objects", async || {
        let printed = kubectl.output(&["gateway", "check"]).await?;
        ensure!(
            printed.out.contains("has its RBAC permissions") && printed.out.contains("is the leader"),
            "{}",
            printed.out
        );
        Ok(())
    })
    .await?;
    let refused = kubectl.output(&["gateway", "uninstall", "--yes"]).await?;
    ensure!(
        refused.code == 1 && refused.err.contains("Helm"),
        "uninstall exited with {}: {}",
        refused.code,
        refused.err
    );

    // The commands of docs/operating/helm.md, to the plugin and back.
    let printed = kubectl
        .output(&["gateway", "upgrade", "--replace-crds", "--yes"])
        .await?;
    ensure!(
        printed.code == 0 && printed.err.contains("Helm (release eg)"),
        "upgrade exited with {}: {}",
        printed.code,
        printed.err
    );
    kubectl
        .run(&[
            "delete",
            "secret",
            "-n",
            CONTROL_PLANE,
            "-l",
            &format!("owner=helm,name={RELEASE}"),
        ])
        .await?;
    has_new_values(serves("plugin", "kubectl-gateway").await?).await?;
    export(cluster, values, config).await?;
    let config = format!("configFile={config}");
    let adopt = [
        "--take-ownership",
        "--server-side=false",
        "-f",
        values,
        "--set-file",
        &config,
        "--wait",
    ];
    helm(&[&["upgrade", "--install", RELEASE, &chart][..], &adopt].concat()).await?;
    has_new_values(serves("chart", "Helm").await?).await?;

    helm(&["uninstall", RELEASE, "--wait"]).await?;
    ensure!(deployment(cluster).await.is_err(), "helm uninstall left the Deployment");
    kubectl
        .run(&["get", "crd", "envoyproxies.gateway.envoyproxy.io"])
        .await?;
    kubectl.run(&["get", "httproute", "home", "-n", namespace]).await?;
    none_failed(load, "installed, upgraded, moved and uninstalled with Helm").await?;
    cluster.delete_namespace(namespace).await
}

/// Removes the Gateway API CRDs and the shared installation for a while, and then restores them.
pub(crate) async fn packaged_chart_creates_missing_crds_and_changes_no_installed_one(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    let values = file("shared.json");
    let config = file("shared.yaml");
    export(&cluster, &values, &config).await?;
    let mut package = tokio::process::Command::new(gateway_tests::helm::chart().join("../../hack/package-chart.sh"));
    package
        .arg(folder.path())
        .args([env!("CARGO_PKG_VERSION"), "registry.example.com/agent"]);
    let packaged = package
        .env("GATEWAY_API_CRDS", &cluster.gateway_api_crds)
        .output()
        .await?;
    ensure!(
        packaged.status.success(),
        "{}",
        String::from_utf8_lossy(&packaged.stderr)
    );

    let result = install_packaged(&cluster, String::from_utf8_lossy(&packaged.stdout).trim()).await;
    helm(&["uninstall", RELEASE, "--ignore-not-found", "--wait"]).await?;
    cluster.install(&["--values", &values, "--config", &config]).await?;
    result?;
    // Deleting the CRDs deleted the quickstart's objects.
    cluster.deploy_serving_route("quickstart").await.map(drop)
}

async fn install_packaged(cluster: &Cluster, chart: &str) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let values = format!("image={},gatewayClass={CLASS}", cluster.image);
    let release = async |verb| helm(&[verb, RELEASE, chart, "--create-namespace", "--set", &values]).await;
    let remove_all = async || {
        kubectl.run(&["gateway", "uninstall", "--yes"]).await?;
        delete_definitions(cluster).await
    };

    // Helm is the field manager, as if another chart had installed the CRDs. Then no conflict protects them.
    remove_all().await?;
    let standard = cluster.gateway_api_crds.replace(".yaml", "-standard-1.6.yaml");
    kubectl
        .run(&["apply", "--server-side", "--field-manager=helm", "-f", &standard])
        .await?;
    let before = gateway_api_definitions(cluster).await?;
    release("install").await?;
    helm(&["uninstall", RELEASE, "--wait"]).await?;
    let after = gateway_api_definitions(cluster).await?;
    ensure!(after == before, "the CRDs were {before:#?}, and are {after:#?}");

    remove_all().await?;
    release("install").await?;
    let created = gateway_api_definitions(cluster).await?;
    ensure!(
        created.len() > before.len() && created.iter().all(|crd| crd.contains("experimental")),
        "{created:#?}"
    );
    kubectl.run(&["get", POLICY_KINDS, HEADER_POLICY]).await?;
    release("upgrade").await?;
    helm(&["rollback", RELEASE, "--wait"]).await?;
    kubectl
        .run(&[
            "wait",
            "gatewayclass",
            CLASS,
            "--for=condition=Accepted",
            "--timeout=90s",
        ])
        .await?;
    helm(&["uninstall", RELEASE, "--wait"]).await?;
    let after = gateway_api_definitions(cluster).await?;
    ensure!(after == created, "the CRDs were {created:#?}, and are {after:#?}");
    Ok(())
}

/// The name, UID, generation and channel of each Gateway API CRD.
async fn gateway_api_definitions(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let columns = r"custom-columns=:.metadata.name,:.metadata.uid,:.metadata.generation,:.metadata.annotations.gateway\.networking\.k8s\.io/channel";
    let all = cluster.kubectl.run(&["get", "crds", "-o", columns]).await?;
    Ok(all
        .lines()
        .filter(|line| line.contains("gateway.networking"))
        .map(str::to_owned)
        .collect())
}

async fn deployment(cluster: &Cluster) -> anyhow::Result<Value> {
    cluster
        .kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await
}

/// Writes the installation's stored values and its configuration to files.
async fn export(cluster: &Cluster, values: &str, config: &str) -> anyhow::Result<()> {
    for (object, field, path) in [
        (
            "deployment/envoy-gateway",
            "jsonpath={.metadata.annotations.kubectl-gateway/values}",
            values,
        ),
        (
            "configmap/envoy-gateway-config",
            r"jsonpath={.data.envoy-gateway\.yaml}",
            config,
        ),
    ] {
        std::fs::write(
            path,
            cluster
                .kubectl
                .run(&["get", object, "-n", CONTROL_PLANE, "-o", field])
                .await?,
        )?;
    }
    Ok(())
}

/// Runs Helm in the control plane's namespace.
async fn helm(words: &[&str]) -> anyhow::Result<()> {
    let mut command = tokio::process::Command::from(gateway_tests::helm::command());
    let output = command
        .args(words)
        .args(["-n", CONTROL_PLANE, "--timeout=90s"])
        .output()
        .await
        .context("run helm")?;
    ensure!(
        output.status.success(),
        "helm {}: {}",
        words.join(" "),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}
