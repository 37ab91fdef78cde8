//! The rate limit service: deployed when it is configured, and removed when it no longer is.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_tests::client::get;
use gateway_tests::wait;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request, route, wait_for_200};

/// What selects the objects of the service.
const LABELS: &str = "app.kubernetes.io/component=ratelimit";

const NAMESPACE: &str = "limits";

/// Where its counts are.
const REDIS: &str = "apiVersion: v1
kind: Service
metadata: {name: redis, namespace: limits}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: limits}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: redis
        image: docker.io/library/redis:7
        command: [/usr/local/bin/redis-server, --save, '', --bind, 0.0.0.0, --protected-mode, 'no']
        ports: [{containerPort: 6379}]";

pub(crate) async fn rate_limit_service_is_deployed_enforces_limit_and_is_removed(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = NAMESPACE;
    let address = cluster.deploy_serving_route(namespace).await?;
    wait_for_200(address, &home_request(namespace)).await?;
    cluster.kubectl.apply(&[REDIS, &limited_route("limited")]).await?;
    let request = get(&format!("limited.{namespace}.example.com/"));
    wait::within(
        WAIT_TIMEOUT,
        "a closed route while no rate limit service runs",
        async || {
            let answer = request.send_to(address).await?;
            ensure!(answer.status == 500, "{}", answer.status);
            Ok(())
        },
    )
    .await?;

    // Redis also counts a request whose answer comes after the timeout, 20 ms by default, and which therefore gets 500.
    let counting =
        "rateLimit: {backend: {type: Redis, redis: {url: 'redis.limits:6379'}}, failClosed: true, timeout: 5s}";
    cluster.configure(counting).await?;
    // A changed ConfigMap reaches a pod after a minute or more.
    wait::within(WAIT_TIMEOUT * 2, "requests that are counted", async || {
        let answer = request.send_to(address).await?;
        ensure!(answer.status == 200, "{}", answer.status);
        Ok(())
    })
    .await?;
    let mut answers = Vec::new();
    for _ in 0..3 {
        answers.push(request.send_to(address).await?.status);
    }
    ensure!(answers == [200, 200, 429], "{answers:?}");

    // Changing the configuration has reset the number of replicas.
    cluster.scale_agents(2).await?;
    new_route_is_limited_from_its_first_request(&cluster, address).await?;
    // This comes last, because the stopped pod loses its readiness.
    if let Some(processes) = &cluster.processes {
        signal_service(&cluster, processes, "SIGSTOP").await?;
        let waited = every_replica_waits_for_the_stopped_service(&cluster).await;
        signal_service(&cluster, processes, "SIGCONT").await?;
        waited?;
    }

    cluster.configure("").await?;
    wait::within(WAIT_TIMEOUT * 2, "the service to be gone", async || {
        for kind in ["deployments", "services", "configmaps", "serviceaccounts"] {
            let left = cluster.kubectl.list(&[kind, "-n", CONTROL_PLANE, "-l", LABELS]).await?;
            ensure!(left.is_empty(), "{} {kind}", left.len());
        }
        Ok(())
    })
    .await?;
    wait_for_200(address, &home_request(namespace)).await?;
    cluster.delete_namespace(namespace).await
}

/// A limit of three requests, and then its Route. The service counts in windows of the calendar, so the unit is `Year`.
fn limited_route(name: &str) -> String {
    let route = route(NAMESPACE, name, "a").replace(&format!("[{NAMESPACE}."), &format!("[{name}.{NAMESPACE}."));
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {{name: {name}, namespace: {NAMESPACE}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]
  rateLimit: {{global: {{rules: [{{limit: {{requests: 3, unit: Year}}}}]}}}}
---
{route}"
    )
}

/// Sends `signal` to the container of the service.
async fn signal_service(cluster: &Cluster, processes: &Path, signal: &str) -> anyhow::Result<()> {
    let pods = cluster
        .kubectl
        .list(&["pods", "-n", CONTROL_PLANE, "-l", LABELS])
        .await?;
    let id = pods
        .first()
        .and_then(|pod| pod.pointer("/status/containerStatuses/0/containerID")?.as_str())
        .context("the rate limit service has no container")?;
    let mut ctr = tokio::process::Command::new("ctr");
    ctr.arg("-a")
        .arg(processes.join("containerd.sock"))
        .args(["-n", "k8s.io", "tasks", "kill", "-s", signal]);
    let status = ctr.arg(id.trim_start_matches("containerd://")).status().await?;
    ensure!(status.success(), "ctr can't send {signal} to the rate limit service");
    Ok(())
}

/// How often each agent replica has waited for the service in vain.
async fn timeouts(cluster: &Cluster) -> anyhow::Result<Vec<usize>> {
    let mut counts = Vec::new();
    for pod in cluster.agents().await? {
        let log = cluster.kubectl.run(&["logs", &pod, "-n", CONTROL_PLANE]).await?;
        counts.push(log.matches("did not acknowledge new rules").count());
    }
    Ok(counts)
}

/// The service is connected to only one of the replicas.
async fn every_replica_waits_for_the_stopped_service(cluster: &Cluster) -> anyhow::Result<()> {
    let before = timeouts(cluster).await?;
    cluster.kubectl.apply(&[&limited_route("delayed")]).await?;
    wait::within(WAIT_TIMEOUT, "the end of each replica's wait", async || {
        let after = timeouts(cluster).await?;
        let all_waited = before.iter().zip(&after).all(|(before, after)| after > before);
        ensure!(all_waited, "timeouts before: {before:?}, after: {after:?}");
        Ok(())
    })
    .await
}

async fn new_route_is_limited_from_its_first_request(cluster: &Cluster, address: SocketAddr) -> anyhow::Result<()> {
    let before = timeouts(cluster).await?;
    let request = get(&format!("new.{NAMESPACE}.example.com/"));
    let send = async {
        let mut statuses = Vec::new();
        while statuses.len() < 4 {
            let status = request.send_to(address).await?.status;
            if status != 404 || !statuses.is_empty() {
                statuses.push(status);
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        anyhow::Ok(statuses)
    };
    let manifests = limited_route("new");
    let documents = [manifests.as_str()];
    let (applied, statuses) = tokio::join!(
        cluster.kubectl.apply(&documents),
        tokio::time::timeout(WAIT_TIMEOUT, send)
    );
    applied?;
    let statuses = statuses.context("the new Route is not served")??;
    ensure!(statuses == [200, 200, 200, 429], "{statuses:?}");
    ensure!(
        timeouts(cluster).await? == before,
        "a replica missed the service's acknowledgement"
    );
    Ok(())
}
