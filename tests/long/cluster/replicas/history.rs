//! The history while the agent's and the proxies' pods come and go.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::Value;

use super::TwoReplicas;
use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, echo, home_request, route, wait_for_200};

const NAMESPACE: &str = "kept-history";
const LISTENERS: &str = "{name: http, protocol: HTTP, port: 80}";
const TIMELINE: &str = "explain httproute/home --since 30m";
const GATE: &str = "wait httproute/home --observe 40s";

pub(crate) async fn history_outlasts_agent_pods_and_has_the_outage_of_all_proxies(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let objects = [echo(NAMESPACE), route(NAMESPACE, "home", "one")].join("\n---\n");
    TwoReplicas::run(&cluster, NAMESPACE, (LISTENERS, &objects), async |scene| {
        cluster.echo_ready(NAMESPACE).await?;
        wait_for_200(scene.address, &home_request(NAMESPACE)).await?;
        scene.expect(0, "wait httproute/home", "").await?;
        agents_come_and_go(scene).await?;
        under_traffic(scene, proxies_go_and_return(scene)).await?;
        Ok(())
    })
    .await
}

async fn agents_come_and_go(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    let cluster = scene.cluster;
    let (since, before) = completeness_and_requests(scene).await?;
    let changes = async {
        for replicas in [3, 2] {
            cluster.scale_agents(replicas).await?;
        }
        for replicas in [2, 1] {
            cluster.scale_agents(replicas).await?;
            cluster
                .kubectl
                .run(&["rollout", "restart", "deployment/envoy-gateway", "-n", CONTROL_PLANE])
                .await?;
            cluster.scale_agents(replicas).await?;
        }
        Ok(())
    };
    let observed = async {
        tokio::try_join!(scene.expect(0, GATE, ""), changes)?;
        Ok(())
    };
    let sent = under_traffic(scene, observed).await?;

    let (still_since, after) = completeness_and_requests(scene).await?;
    let counted = after.saturating_sub(before);
    println!("{counted} of {sent} requests are counted");
    ensure!(
        still_since <= since,
        "the history was complete since {since}, and now since {still_since}"
    );
    ensure!(
        counted <= sent && counted * 100 >= sent * 98,
        "{counted} of {sent} requests are counted"
    );
    scene.expect(0, TIMELINE, "home was created").await
}

async fn proxies_go_and_return(scene: &TwoReplicas<'_>) -> anyhow::Result<()> {
    let kubectl = &scene.cluster.kubectl;
    let nodes = ["-l", "kubernetes.io/hostname"];
    let proxies = format!("gateway.envoyproxy.io/owning-gateway-namespace={NAMESPACE}");
    let outage = async {
        // The gate has to begin its observation first.
        send_for(scene, Duration::from_secs(10)).await;
        kubectl.run(&[&["cordon"], nodes.as_slice()].concat()).await?;
        let deleted = kubectl
            .run(&["delete", "pods", "-n", CONTROL_PLANE, "-l", &proxies])
            .await;
        kubectl.run(&[&["uncordon"], nodes.as_slice()].concat()).await?;
        deleted
    };
    let (gate, deleted) = tokio::join!(scene.expect(1, GATE, "no proxy was ready"), outage);
    deleted?;
    gate?;
    let shown = async || scene.expect(0, TIMELINE, "had none left").await;
    wait::within(WAIT_TIMEOUT, "the outage in the timeline", shown).await?;
    println!("{}", scene.run_plugin(TIMELINE, "").await?.out);
    Ok(())
}

/// Runs `steps` under traffic, and returns how many requests got a response.
async fn under_traffic(
    scene: &TwoReplicas<'_>,
    steps: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<u64> {
    let (done, running) = tokio::sync::watch::channel(false);
    let traffic = async {
        let mut responses = 0;
        while !*running.borrow() {
            responses += send_for(scene, Duration::from_secs(1)).await;
        }
        responses
    };
    let ending = async {
        let result = steps.await;
        done.send_replace(true);
        result
    };
    let (responses, result) = tokio::join!(traffic, ending);
    result.map(|()| responses)
}

/// Sends ten requests a second for `period`, and returns how many got a response.
async fn send_for(scene: &TwoReplicas<'_>, period: Duration) -> u64 {
    let mut ticks = tokio::time::interval(Duration::from_millis(100));
    let began = ticks.tick().await;
    let mut responses = 0;
    while began.elapsed() < period {
        responses += u64::from(home_request(NAMESPACE).send_to(scene.address).await.is_ok());
        ticks.tick().await;
    }
    responses
}

/// Since when the Route's timeline is complete, unless that is before its period, and how many requests it has.
async fn completeness_and_requests(scene: &TwoReplicas<'_>) -> anyhow::Result<(String, u64)> {
    let printed = scene.run_plugin(&format!("{TIMELINE} -o json"), "").await?;
    let report: Value = serde_json::from_str(&printed.out).context(printed.err)?;
    let time = |pointer| report.pointer(pointer).and_then(Value::as_str);
    let since = time("/timeline/completeSince").filter(|since| Some(*since) > time("/timeline/from"));
    let requests = report
        .pointer("/timeline/total/totals/requests")
        .and_then(Value::as_u64);
    Ok((since.unwrap_or_default().to_owned(), requests.context(printed.out)?))
}
