//! Outages of the agent and the API server, during which no request may fail.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use gateway_tests::load::Load;
use gateway_tests::wait;
use serde_json::Value;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request, route, wait_for_version};

/// How often the agent is killed.
const KILLS: usize = 20;

/// How long the API server is stopped. After 50 s Kubernetes may mark the node as lost, and remove its endpoints.
const OUTAGE: Duration = Duration::from_secs(35);

/// The Lease the leader holds.
const LEASE: &str = "5b9825d2.gateway.envoyproxy.io";

/// The agent is killed repeatedly under traffic. No request fails, and each new agent serves changes.
pub(crate) async fn killing_the_agent_repeatedly_fails_no_request(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "killed";
    let address = cluster.deploy_serving_route(namespace).await?;
    let load = Load::start_at(2, address, &home_request(namespace));
    for kill in 0..KILLS {
        for agent in cluster.agents().await? {
            kill_agent(&cluster, &agent).await?;
        }
        // Every other time, a route changes while no agent runs.
        if kill % 2 == 0 {
            cluster
                .kubectl
                .apply(&[&route(namespace, "home", &format!("v{kill}"))])
                .await?;
            wait_for_version(address, namespace, &format!("v{kill}"), WAIT_TIMEOUT).await?;
        } else {
            cluster.agents_ready().await?;
        }
    }
    none_failed(load, &format!("agent killed {KILLS} times")).await?;
    cluster.delete_namespace(namespace).await
}

/// Of two agents the leader is killed: the other one leads, writes statuses and serves.
pub(crate) async fn second_replica_takes_over_when_leader_is_killed(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "leader";
    let address = cluster.deploy_serving_route(namespace).await?;
    let load = Load::start_at(2, address, &home_request(namespace));
    cluster.change_settings(&["--replicas", "2"]).await?;
    cluster.agents_ready().await?;
    let before = wait::within(WAIT_TIMEOUT, "a leader among two", async || {
        let agents = cluster.agents().await?;
        ensure!(agents.len() == 2, "{} agents", agents.len());
        let leader = leader(&cluster).await?;
        agents
            .into_iter()
            .find(|agent| leader.starts_with(agent.as_str()))
            .with_context(|| format!("{leader} leads"))
    })
    .await?;
    cluster.kubectl.apply(&[&route(namespace, "home", "two")]).await?;
    wait_for_version(address, namespace, "two", WAIT_TIMEOUT).await?;
    // The proxy is connected to one of them, and the Service sends each question to either.
    for _ in 0..8 {
        wait::within(WAIT_TIMEOUT, "an answer for all proxies", async || {
            cluster
                .kubectl
                .run(&["gateway", "proxies", "edge", "-n", namespace])
                .await
        })
        .await?;
        cluster
            .kubectl
            .run(&["gateway", "explain", "httproute/home", "-n", namespace])
            .await?;
        let journey = cluster
            .kubectl
            .run(&["gateway", "trace", "httproute/home", "-n", namespace])
            .await?;
        ensure!(
            journey.contains("acknowledged"),
            "an agent doesn't know of the change: {journey}"
        );
    }
    kill_agent(&cluster, &before).await?;
    let killed = Instant::now();
    cluster.kubectl.apply(&[&route(namespace, "home", "after")]).await?;
    wait_for_version(address, namespace, "after", WAIT_TIMEOUT).await?;
    println!(
        "  a change was served {:.1} s after the leader was killed",
        killed.elapsed().as_secs_f32()
    );
    wait::within(WAIT_TIMEOUT, "a status after the leader was killed", async || {
        let route = cluster.kubectl.get(&["httproute", "home", "-n", namespace]).await?;
        let observed = route.pointer("/status/parents/0/conditions/0/observedGeneration");
        ensure!(observed == route.pointer("/metadata/generation"), "{}", route["status"]);
        Ok(())
    })
    .await?;
    println!(
        "  its status was written {:.1} s after it",
        killed.elapsed().as_secs_f32()
    );
    // The killed leader may still have written that status.
    wait::within(WAIT_TIMEOUT, "another leader", async || {
        let after = leader(&cluster).await?;
        ensure!(!after.starts_with(&before), "{after} still leads");
        Ok(())
    })
    .await?;
    println!("  another led {:.1} s after it", killed.elapsed().as_secs_f32());
    none_failed(load, "leader killed").await?;
    cluster.change_settings(&["--replicas", "1"]).await?;
    cluster.delete_namespace(namespace).await
}

/// The API server is stopped for a while. Traffic continues, and a later change is served.
pub(crate) async fn api_server_outage_fails_no_request(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let processes = cluster.local_processes()?;
    let namespace = "outage";
    let address = cluster.deploy_serving_route(namespace).await?;
    let pid = std::fs::read_to_string(processes.join("kube-apiserver.pid")).context("the API server's process")?;
    let pid = rustix::process::Pid::from_raw(pid.trim().parse()?).context("no process")?;
    let load = Load::start_at(2, address, &home_request(namespace));
    rustix::process::kill_process(pid, rustix::process::Signal::STOP)?;
    tokio::time::sleep(OUTAGE).await;
    rustix::process::kill_process(pid, rustix::process::Signal::CONT)?;
    wait::within(WAIT_TIMEOUT, "the API server again", async || {
        cluster.kubectl.apply(&[&route(namespace, "home", "after")]).await
    })
    .await?;
    let changed = Instant::now();
    wait_for_version(address, namespace, "after", WAIT_TIMEOUT).await?;
    println!(
        "  stopped for {OUTAGE:?}; caught up {:.1} s after a change",
        changed.elapsed().as_secs_f32()
    );
    none_failed(load, "API server stopped").await?;
    cluster.delete_namespace(namespace).await
}

/// Deletes the pod without a grace period, as when its node is lost.
async fn kill_agent(cluster: &Cluster, pod: &str) -> anyhow::Result<()> {
    let words = [
        "delete",
        "pod",
        pod,
        "-n",
        CONTROL_PLANE,
        "--grace-period=0",
        "--force",
        "--ignore-not-found",
    ];
    cluster.kubectl.run(&words).await.map(drop)
}

async fn leader(cluster: &Cluster) -> anyhow::Result<String> {
    let lease = cluster.kubectl.get(&["lease", LEASE, "-n", CONTROL_PLANE]).await?;
    let holder = lease.pointer("/spec/holderIdentity").and_then(Value::as_str);
    holder.map(str::to_owned).context("no replica holds the Lease")
}

/// Ends the load and says how it went.
pub(crate) async fn none_failed(load: Load, what: &str) -> anyhow::Result<()> {
    let tally = load.stop().await;
    println!("  {what}: {} of {} requests failed", tally.failed.len(), tally.total());
    ensure!(
        tally.failed.is_empty(),
        "{} of {} failed: {:?}",
        tally.failed.len(),
        tally.total(),
        tally.failed.first()
    );
    ensure!(tally.total() > 100, "only {} requests were sent", tally.total());
    Ok(())
}
