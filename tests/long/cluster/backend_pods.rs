//! Services without ready endpoints, each for another reason.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::client::get;
use gateway_tests::wait;

use crate::access::namespace_user;
use crate::cluster::{Cluster, WAIT_TIMEOUT, echo, route, wait_for_200};
use crate::kubectl::Kubectl;

const NAMESPACE: &str = "backend-pods";

/// The name of a backend, a change to the manifests of `echo`, and what `explain` prints for it.
const CASES: [(&str, (&str, &str), [&str; 2]); 7] = [
    (
        "selector",
        ("{selector: {app: selector}", "{selector: {app: wbe}"),
        ["`app=wbe`", "spec.selector of Service"],
    ),
    (
        "named",
        ("targetPort: 3000", "targetPort: web"),
        ["a port named \"web\"", "spec.ports[0].targetPort of Service"],
    ),
    (
        "unready",
        ("env:", "readinessProbe: {tcpSocket: {port: 1}}\n        env:"),
        ["readiness probe", "pod unready-"],
    ),
    (
        "crash",
        ("env: [", "env: [{name: HTTP_PORT, value: x}, "),
        ["exited with code", "kubectl logs crash-"],
    ),
    (
        "image",
        (":v1.5.1", ":missing\n        imagePullPolicy: Never"),
        ["can't pull the image", "pod image-"],
    ),
    (
        "pending",
        ("containers:", "nodeSelector: {pool: none}\n      containers:"),
        ["can't be scheduled", "pod pending-"],
    ),
    (
        "zero",
        ("  template:", "  replicas: 0\n  template:"),
        ["is scaled to zero", "kubectl scale deployment/zero"],
    ),
];

pub(crate) async fn cause_of_a_service_without_ready_endpoints_is_named(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let tested = diagnose_all(&cluster).await;
    cluster.delete_namespace(NAMESPACE).await?;
    tested
}

async fn diagnose_all(cluster: &Cluster) -> anyhow::Result<()> {
    let admin = &cluster.kubectl;
    let address = cluster.deploy_serving_route(NAMESPACE).await?;
    admin.apply(&[&route_to("second", "echo")]).await?;
    wait_for_200(address, &get("second.example.com/")).await?;
    prints(admin, "explain gateway/edge", 0, &[", 1 healthy endpoint"]).await?;

    for (name, (from, to), _) in CASES {
        let backend = echo(NAMESPACE)
            .replace(": echo", &format!(": {name}"))
            .replace(from, to);
        admin.apply(&[&backend, &route_to(name, name)]).await?;
    }
    for (name, _, texts) in CASES {
        prints(admin, &format!("explain httproute/{name}"), 1, &texts).await?;
    }
    let trace = |name: &str| format!("trace http://{name}.example.com/ --gateway {NAMESPACE}/edge");
    prints(admin, &trace("selector"), 1, &["503", "matches no pod"]).await?;
    prints(admin, "wait httproute/zero --timeout=3s", 4, &["is scaled to zero"]).await?;

    // Envoy is in panic mode, and sends requests to the pod that isn't ready.
    wait_for_200(address, &get("unready.example.com/")).await?;
    let live = format!("{} --live", trace("unready"));
    prints(admin, &live, 0, &["panic mode", "200 after", "readiness probe"]).await?;

    prints(admin, "explain httproute/named --fix=apply --yes", 0, &[]).await?;
    wait_for_200(address, &get("named.example.com/")).await?;

    let (user, _kubeconfig) = namespace_user(cluster, NAMESPACE).await?;
    prints(&user, "explain httproute/crash", 1, &["kubectl logs crash-"]).await?;
    let without_pods = r#"{"rules": [{"apiGroups": ["gateway.networking.k8s.io", ""], "verbs": ["get", "list"],
        "resources": ["gateways", "httproutes", "services"]}]}"#;
    admin
        .run(&[
            "patch",
            "role",
            "developer",
            "-n",
            NAMESPACE,
            "--type=merge",
            "-p",
            without_pods,
        ])
        .await?;
    prints(
        &user,
        "explain httproute/crash",
        1,
        &["EGX-2203", "you may not list pods in namespace"],
    )
    .await
}

/// The Route `name` from `NAME.example.com` to `service`.
fn route_to(name: &str, service: &str) -> String {
    let route = route(NAMESPACE, name, "a").replace(&format!("[{NAMESPACE}."), &format!("[{name}."));
    route.replace("name: echo", &format!("name: {service}"))
}

/// Waits until a command of the plugin exits with `code` and prints all `texts`.
async fn prints(kubectl: &Kubectl, command: &str, code: i32, texts: &[&str]) -> anyhow::Result<()> {
    let words: Vec<&str> = ["gateway"]
        .into_iter()
        .chain(command.split(' '))
        .chain(["-n", NAMESPACE])
        .collect();
    wait::within(WAIT_TIMEOUT, command, async || {
        let printed = kubectl.output(&words).await?;
        // Lines are wrapped, and the finding's code may be between two of them.
        let (codes, others): (Vec<&str>, Vec<&str>) = printed
            .out
            .split_whitespace()
            .partition(|word| word.starts_with("EGX-"));
        let all = [others, codes].concat().join(" ");
        let has_all = texts.iter().all(|text| all.contains(text));
        ensure!(
            printed.code == code && has_all,
            "exit code {}:\n{}{}",
            printed.code,
            printed.out,
            printed.err
        );
        Ok(())
    })
    .await
}
