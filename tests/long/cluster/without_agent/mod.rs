//! The plugin while no agent answers: it reads the objects with the user's permissions, and translates them itself.
//!
//! The first test stops the agent, and the last one starts it again.

pub(crate) mod catalogue;

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_findings::report::{Report, Verdict};
use gateway_tests::wait;

use crate::access::namespace_user;
use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, route};
use crate::kubectl::{Kubectl, KubectlOutput};

/// The namespace of a Route that keeps serving.
const SERVING_NAMESPACE: &str = "agentless";

pub(crate) async fn route_without_an_agent_is_serving_only_with_port_forward(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    cluster.deploy_serving_route(SERVING_NAMESPACE).await?;
    let explain = ["gateway", "explain", "httproute/home", "-n", SERVING_NAMESPACE];
    wait::within(WAIT_TIMEOUT, "a Route that serves", async || {
        cluster.kubectl.run(&explain).await
    })
    .await?;
    wait::within(WAIT_TIMEOUT, "its status", async || {
        let route = cluster
            .kubectl
            .get(&["httproute", "home", "-n", SERVING_NAMESPACE])
            .await?;
        route.pointer("/status/parents/0").map(drop).context("it has none")
    })
    .await?;
    scale_agent(&cluster, "--replicas=0").await?;
    wait::within(WAIT_TIMEOUT, "no agent", async || {
        let pods = cluster
            .kubectl
            .list(&["pods", "-n", CONTROL_PLANE, "-l", "control-plane=envoy-gateway"])
            .await?;
        ensure!(pods.is_empty(), "an agent still runs");
        Ok(())
    })
    .await?;
    catalogue::prepare(&cluster).await?;
    route_is_serving_only_with_port_forward_permission(&cluster).await
}

pub(crate) async fn agent_that_is_scaled_up_again_becomes_ready(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    scale_agent(&cluster, "--replicas=1").await?;
    catalogue::clean_up(&cluster).await?;
    cluster.delete_namespace(SERVING_NAMESPACE).await?;
    cluster.agents_ready().await?;
    Ok(())
}

async fn scale_agent(cluster: &Cluster, replicas: &str) -> anyhow::Result<()> {
    cluster
        .kubectl
        .run(&["scale", "deployment", "envoy-gateway", "-n", CONTROL_PLANE, replicas])
        .await?;
    Ok(())
}

async fn gateway(kubectl: &Kubectl, command: &str) -> anyhow::Result<KubectlOutput> {
    kubectl
        .output(&["gateway"].into_iter().chain(command.split(' ')).collect::<Vec<_>>())
        .await
}

fn report(printed: &KubectlOutput) -> anyhow::Result<Report> {
    serde_json::from_str(&printed.out).with_context(|| format!("exit code {}: {}", printed.code, printed.err))
}

fn verdicts(report: &Report) -> Vec<Verdict> {
    report.layers.iter().map(|layer| layer.verdict).collect()
}

/// It serves for users who may port-forward to its proxy, and is unknown for the others.
async fn route_is_serving_only_with_port_forward_permission(cluster: &Cluster) -> anyhow::Result<()> {
    let admin = &cluster.kubectl;
    let (user, _kubeconfig) = namespace_user(cluster, SERVING_NAMESPACE).await?;
    let explain = format!("explain httproute/home -n {SERVING_NAMESPACE} -o json");
    let printed = gateway(admin, &explain).await?;
    let answer = report(&printed)?;
    ensure!(
        printed.code == 0 && verdicts(&answer) == [Verdict::Yes; 5],
        "{answer:#?}"
    );
    ensure!(
        answer
            .source
            .is_some_and(|source| source.kind == "cluster" && source.why.contains("can't be reached")),
        "{}",
        printed.out
    );
    ensure!(
        printed.err.contains("can't be reached") && printed.err.contains("source: the cluster"),
        "{}",
        printed.err
    );

    let unconfirmed = [
        Verdict::Yes,
        Verdict::Yes,
        Verdict::Yes,
        Verdict::Unknown,
        Verdict::Unknown,
    ];
    let unknown_because = async |reason: &str| {
        let printed = gateway(&user, &explain).await?;
        let answer = report(&printed)?;
        ensure!(printed.code == 3 && verdicts(&answer) == unconfirmed, "{answer:#?}");
        ensure!(answer.layers[3].summary.contains(reason), "{answer:#?}");
        Ok(())
    };
    unknown_because("you may not list pods").await?;
    admin
        .run(&[
            "create",
            "role",
            SERVING_NAMESPACE,
            "-n",
            CONTROL_PLANE,
            "--verb=list",
            "--resource=pods",
        ])
        .await?;
    let role = format!("--role={SERVING_NAMESPACE}");
    let account = format!("--serviceaccount={SERVING_NAMESPACE}:developer");
    admin
        .run(&[
            "create",
            "rolebinding",
            SERVING_NAMESPACE,
            "-n",
            CONTROL_PLANE,
            &role,
            &account,
        ])
        .await?;
    let forbidden = wait::within(WAIT_TIMEOUT, "no port-forward", async || {
        unknown_because("pods/portforward").await
    })
    .await;
    admin
        .run(&["delete", "role,rolebinding", SERVING_NAMESPACE, "-n", CONTROL_PLANE])
        .await?;
    forbidden?;

    let trace = format!("trace http://{SERVING_NAMESPACE}.example.com/ --gateway {SERVING_NAMESPACE}/edge");
    for command in [
        &format!("status -n {SERVING_NAMESPACE}"),
        &format!("graph -n {SERVING_NAMESPACE}"),
        &trace,
    ] {
        let ours = gateway(admin, command).await?;
        let theirs = gateway(&user, command).await?;
        ensure!(
            ours.out.contains("home") && theirs.out.contains("home"),
            "{command}: {ours:#?} {theirs:#?}"
        );
        ensure!(theirs.code == 3, "{command} as a user: {theirs:#?}");
    }
    let traced = gateway(admin, &trace).await?;
    ensure!(traced.code == 0, "{traced:#?}");
    let status = gateway(admin, &format!("status httproute -n {SERVING_NAMESPACE}")).await?;
    // Without the agent, no request is known to have been served.
    ensure!(status.code == 0 && status.out.contains("1 ready"), "{status:#?}");
    let mistyped = route(SERVING_NAMESPACE, "home", "a").replace("name: echo", "name: ecko");
    let diff = admin
        .output_with_stdin(&["gateway", "diff", "-f", "-"], &mistyped)
        .await?;
    ensure!(diff.code == 1 && diff.out.contains("EGX-2201"), "{diff:#?}");
    let waited = gateway(
        admin,
        &format!("wait httproute/home -n {SERVING_NAMESPACE} --timeout=1s"),
    )
    .await?;
    ensure!(waited.code != 0, "wait needs no agent: {waited:#?}");
    let named = gateway(admin, &format!("{explain} --agent 127.0.0.1:1")).await?;
    ensure!(
        named.code == 3 && named.out.is_empty(),
        "--agent has a substitute: {named:#?}"
    );

    let folder = tempfile::tempdir()?;
    let bundle = folder.path().join("bundle.tar.gz").display().to_string();
    admin.run(&["gateway", "bundle", "-o", &bundle]).await?;
    let recorded = report(&gateway(admin, &format!("{explain} --from {bundle}")).await?)?;
    ensure!(recorded.verdict == Verdict::Yes, "{recorded:#?}");

    // The proxy has the Route under the same names, but no controller has seen this generation.
    admin.apply(&[&route(SERVING_NAMESPACE, "home", "b")]).await?;
    let edited = report(&gateway(admin, &explain).await?)?;
    ensure!(verdicts(&edited) == unconfirmed, "{edited:#?}");
    Ok(())
}
