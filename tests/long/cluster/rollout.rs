//! Proxies that don't start, and a rollout that doesn't finish.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, gateway};

const NAMESPACE: &str = "rollout";
const NO_IMAGE: &str = "127.0.0.1:1/envoy:distroless-v1.40.99";
const ACCOUNT: &str = "rollout-proxies";

/// A quota that forbids only the pods with a priority class of their own.
fn quota() -> [String; 2] {
    let priority = json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": NAMESPACE}, "value": 0});
    let scope = json!({"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In", "values": [NAMESPACE]}]});
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": NAMESPACE, "namespace": CONTROL_PLANE},
        "spec": {"hard": {"pods": "0"}, "scopeSelector": scope}});
    [priority.to_string(), quota.to_string()]
}

/// A Gateway and its EnvoyProxy, which has `spec` and the settings `kubernetes`.
fn fleet(name: &str, mut spec: Value, kubernetes: Value) -> String {
    spec["provider"] = json!({"type": "Kubernetes", "kubernetes": kubernetes});
    spec["provider"]["kubernetes"]["envoyService"] = json!({"type": "ClusterIP"});
    spec["shutdown"] = json!({"drainTimeout": "1s", "minDrainDuration": "0s"});
    let metadata = json!({"name": name, "namespace": NAMESPACE});
    let proxy = json!({"apiVersion": "gateway.envoyproxy.io/v1alpha1", "kind": "EnvoyProxy", "metadata": metadata, "spec": spec});
    let reference = format!("{{parametersRef: {{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: {name}}}}}");
    format!(
        "{proxy}\n---\n{}\n  infrastructure: {reference}",
        gateway(NAMESPACE, name)
    )
}

/// Waits until kubectl prints all of `expected`, and returns the output without line breaks.
async fn prints(cluster: &Cluster, words: &[&str], expected: &[&str]) -> anyhow::Result<String> {
    wait::within(WAIT_TIMEOUT, &format!("{expected:?} from {words:?}"), async || {
        let printed = cluster.kubectl.output(words).await?;
        let text = printed.out.split_whitespace().collect::<Vec<_>>().join(" ");
        ensure!(
            expected.iter().all(|part| text.contains(part)),
            "{}{}",
            printed.out,
            printed.err
        );
        Ok(text)
    })
    .await
}

/// Each proxy that doesn't start is explained with the cause from Kubernetes and the EnvoyProxy's field. A rollout to a
/// missing image is reported until it is reverted. An existing ServiceAccount of Envoy Gateway gets the proxies' labels.
pub(crate) async fn proxies_that_do_not_start_are_reported_with_their_cause(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let deployment = |settings: Value| json!({"envoyDeployment": settings});
    let limited = json!({"pod": {"priorityClassName": NAMESPACE}});
    let volumes = json!([{"name": "extra", "secret": {"secretName": "absent"}}]);
    let mounts = json!([{"name": "extra", "mountPath": "/extra"}]);
    let cases: [(&str, Value, Value, &[&str]); 6] = [
        (
            "image",
            json!({}),
            deployment(json!({"container": {"image": NO_IMAGE}})),
            &["ImagePullBackOff", NO_IMAGE, "container.image"],
        ),
        (
            "node",
            json!({}),
            deployment(json!({"pod": {"nodeSelector": {"pool": "none"}}})),
            &["Unschedulable", "pod.nodeSelector"],
        ),
        (
            "quota",
            json!({}),
            deployment(limited.clone()),
            &["Deployment", "exceeded quota: rollout"],
        ),
        (
            "daemons",
            json!({}),
            json!({"envoyDaemonSet": limited}),
            &["DaemonSet", "exceeded quota: rollout"],
        ),
        (
            "volume",
            json!({}),
            deployment(json!({"pod": {"volumes": volumes}, "container": {"volumeMounts": mounts}})),
            &["absent", "pod.volumes"],
        ),
        (
            "crash",
            json!({"extraArgs": ["--no-such-flag"]}),
            json!({}),
            &["CrashLoopBackOff", "spec.extraArgs", "--previous"],
        ),
    ];
    let serving = |settings| {
        fleet(
            "edge",
            json!({}),
            json!({"envoyServiceAccount": {"name": ACCOUNT}, "envoyDeployment": settings}),
        )
    };
    let labels = json!({"app.kubernetes.io/managed-by": "envoy-gateway"});
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": ACCOUNT, "namespace": CONTROL_PLANE, "labels": labels}});
    cluster.create_namespace(NAMESPACE).await?;
    let [priority, quota] = quota();
    kubectl
        .apply(&[
            &priority,
            &quota,
            &account.to_string(),
            &class(CLASS),
            &serving(json!({})),
        ])
        .await?;
    // A quota is enforced once it has a status.
    prints(
        &cluster,
        &[
            "get",
            "resourcequota",
            NAMESPACE,
            "-n",
            CONTROL_PLANE,
            "-o",
            "jsonpath={.status.used}",
        ],
        &["pods"],
    )
    .await?;
    let fleets = cases
        .each_ref()
        .map(|(name, spec, kubernetes, _)| fleet(name, spec.clone(), kubernetes.clone()));
    kubectl.apply(&fleets.each_ref().map(String::as_str)).await?;

    cluster.address(NAMESPACE, "edge").await?;
    let labelled = cluster.owned_by_gateway("serviceaccount", NAMESPACE, "edge").await?;
    ensure!(labelled["metadata"]["name"] == ACCOUNT, "{labelled}");
    kubectl
        .apply(&[&serving(json!({"container": {"image": NO_IMAGE}}))])
        .await?;

    for (name, _, _, expected) in cases {
        let text = prints(
            &cluster,
            &["gateway", "explain", &format!("gateway/{name}"), "-n", NAMESPACE],
            expected,
        )
        .await?;
        ensure!(!text.contains("xDS port"), "{text}");
    }
    let conditions = |name| {
        [
            "get",
            "gateway",
            name,
            "-n",
            NAMESPACE,
            "-o",
            "jsonpath={.status.conditions}",
        ]
    };
    prints(&cluster, &conditions("image"), &["ImagePullBackOff", "container.image"]).await?;
    kubectl
        .run(
            &[
                &["delete", "gateway", "-n", NAMESPACE][..],
                &["image", "node", "quota", "daemons", "volume", "crash"],
            ]
            .concat(),
        )
        .await?;

    let stuck = ["0 of 1 proxies run the current template", NO_IMAGE];
    for words in [
        &["gateway", "explain", "gateway/edge", "-n", NAMESPACE][..],
        &["gateway", "explain", "envoyproxy/edge", "-n", NAMESPACE],
        &["gateway", "proxies", "-n", NAMESPACE, "-o", "json"],
        &["gateway", "check"],
        &conditions("edge"),
        &[
            "get",
            "events",
            "-n",
            NAMESPACE,
            "--field-selector=reason=ProxyRolloutStuck,involvedObject.kind=EnvoyProxy",
        ],
    ] {
        prints(&cluster, words, &stuck).await?;
    }
    let series = r#"gateway_proxy_rollout_stuck{fleet="rollout/edge",reason="image_pull"} 1"#;
    let metrics = format!(
        "/api/v1/namespaces/{CONTROL_PLANE}/pods/{}:19001/proxy/metrics",
        cluster.agents().await?[0]
    );
    prints(&cluster, &["get", "--raw", &metrics], &[series]).await?;

    // The API server refuses this Deployment, so no new pod exists.
    let resources = json!({"requests": {"cpu": "2"}, "limits": {"cpu": "1"}});
    kubectl
        .apply(&[&serving(json!({"container": {"resources": resources}}))])
        .await?;
    let refused = ["can't be applied", "cpu limit", "envoyDeployment.container.resources"];
    prints(&cluster, &conditions("edge"), &refused).await?;

    kubectl.apply(&[&serving(json!({}))]).await?;
    wait::within(WAIT_TIMEOUT, "the rollout to be reported as finished", async || {
        let reported = [
            kubectl.run(&conditions("edge")).await?,
            kubectl.run(&["get", "--raw", &metrics]).await?,
        ]
        .concat();
        ensure!(
            !reported.contains("can't be applied") && !reported.contains("gateway_proxy_rollout_stuck{"),
            "it is still reported"
        );
        Ok(())
    })
    .await?;
    kubectl.run(&["delete", "gateway", "edge", "-n", NAMESPACE]).await?;
    kubectl
        .run(&["delete", "resourcequota", NAMESPACE, "-n", CONTROL_PLANE])
        .await?;
    kubectl.run(&["delete", "priorityclass", NAMESPACE]).await?;
    cluster.delete_namespace(NAMESPACE).await
}
