//! The rate limit service: deployed when it is configured, and removed when it no longer is.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::client::get;
use gateway_tests::wait;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request, route, wait_for_200};

/// What selects the objects of the service.
const LABELS: &str = "app.kubernetes.io/component=ratelimit";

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
    let namespace = "limits";
    let address = cluster.deploy_serving_route(namespace).await?;
    wait_for_200(address, &home_request(namespace)).await?;
    let limited =
        route(namespace, "limited", "a").replace(&format!("[{namespace}."), &format!("[limited.{namespace}."));
    let policy = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
         metadata: {{name: limited, namespace: {namespace}}}\nspec:\n  \
         targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: limited}}]\n  \
         rateLimit: {{global: {{rules: [{{limit: {{requests: 3, unit: Hour}}}}]}}}}\n"
    );
    cluster.kubectl.apply(&[REDIS, &limited, &policy]).await?;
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
