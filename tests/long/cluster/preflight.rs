//! What `install` and `upgrade` find out beforehand, and what they do to proxies and to other pods.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT};

/// Runs the plugin with `values`, and checks its exit code and that it prints each of `texts`.
async fn expect(cluster: &Cluster, command: &str, values: &str, code: i32, texts: &[&str]) -> anyhow::Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, values)?;
    let path = file.path().to_string_lossy();
    let mut words = vec!["gateway"];
    words.extend(command.split(' '));
    if !values.is_empty() {
        words.extend(["--values", &path]);
    }
    let printed = cluster.kubectl.output(&words).await?;
    let both = format!("{}{}", printed.out, printed.err);
    println!("$ {command}\n{both}");
    let output = Vec::from_iter(both.split_whitespace()).join(" ");
    ensure!(printed.code == code, "exit code {}", printed.code);
    for text in texts {
        ensure!(output.contains(text), "no `{text}` in the output");
    }
    Ok(())
}

/// Makes `expression` the only admission rule of the test, for `resource` outside the shared installation.
async fn set_rule(cluster: &Cluster, resource: &str, expression: &str, message: &str) -> anyhow::Result<()> {
    let policy = format!(
        r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{name: preflight}}
spec:
  matchConstraints:
    resourceRules: [{{apiGroups: ["*"], apiVersions: [v1], operations: [CREATE], resources: [{resource}, limitranges]}}]
    namespaceSelector: {{matchExpressions: [{{key: kubernetes.io/metadata.name, operator: NotIn, values: [{CONTROL_PLANE}]}}]}}
  validations: [{{expression: "object.kind != 'LimitRange' && {expression}", message: "{message}"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{name: preflight}}
spec: {{policyName: preflight, validationActions: [Deny]}}
"#
    );
    cluster.kubectl.apply(&[&policy]).await?;
    wait::within(WAIT_TIMEOUT, "the rule to be enforced", async || {
        let probe = "apiVersion: v1\nkind: LimitRange\nmetadata: {name: probe, namespace: default}";
        let printed = cluster
            .kubectl
            .output_with_stdin(&["create", "--dry-run=server", "-f", "-"], probe)
            .await?;
        ensure!(printed.err.contains(message), "{}", printed.err);
        Ok(())
    })
    .await
}

pub(crate) async fn admission_rule_stops_install_and_names_the_value(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let result = refuse_second_installation(&cluster).await;
    let kinds = "validatingadmissionpolicies,validatingadmissionpolicybindings";
    cluster.kubectl.run(&["delete", kinds, "preflight"]).await?;
    result?;
    cluster.delete_namespace("refused").await
}

async fn refuse_second_installation(cluster: &Cluster) -> anyhow::Result<()> {
    let install = "install -n refused --yes --timeout 5s";
    let dry_run = "install -n refused --dry-run";
    let values = "crds: {enabled: false}\nconfig: {envoyGateway: {gateway: {controllerName: example.com/second}}}\n";

    let no_broad_group = "object.subjects.all(subject, subject.name != 'system:authenticated')";
    set_rule(cluster, "rolebindings", no_broad_group, "too broad").await?;
    expect(cluster, install, values, 1, &["too broad", "`queryGroups`"]).await?;
    expect(
        cluster,
        dry_run,
        &format!("{values}queryGroups: [team]"),
        0,
        &["the API server admits"],
    )
    .await?;

    let no_user = "object.spec.containers.all(each, !has(each.securityContext.runAsUser))";
    set_rule(cluster, "pods", no_user, "runAsUser is assigned").await?;
    expect(
        cluster,
        install,
        values,
        1,
        &["`fixedUser: false`", "the pod of a proxy"],
    )
    .await?;
    expect(
        cluster,
        &format!("{dry_run} --ignore-dry-run-errors"),
        values,
        0,
        &["runAsUser is assigned"],
    )
    .await?;

    set_rule(
        cluster,
        "deployments",
        "request.namespace != 'default'",
        "not in default",
    )
    .await?;
    expect(cluster, dry_run, values, 0, &["may refuse Deployment"]).await?;
    let names = cluster
        .kubectl
        .run(&["get", "namespaces,clusterroles", "-o", "name"])
        .await?;
    ensure!(!names.contains("refused"), "something was created:\n{names}");

    set_rule(cluster, "services", "request.namespace != 'refused'", "only there").await?;
    expect(cluster, install, values, 1, &["only namespace refused was created"]).await?;

    let deny = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: deny, namespace: refused}\n\
                spec: {podSelector: {}, policyTypes: [Ingress, Egress]}";
    cluster.kubectl.apply(&[deny]).await?;
    expect(
        cluster,
        "check --pre --control-plane-namespace refused",
        "",
        1,
        &["only there", "`networkPolicy.enabled: true`"],
    )
    .await
}

pub(crate) async fn upgrade_announces_and_awaits_new_proxies_and_refuses_a_downgrade(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    expect(
        &cluster,
        "upgrade --dry-run --replicas 2",
        "",
        0,
        &["no proxy will be replaced"],
    )
    .await?;

    let pull_secrets = |list: &str| format!("deployment: {{envoyGateway: {{imagePullSecrets: {list}}}}}");
    let texts = [
        "because their pods change (spec.imagePullSecrets)",
        "workloads rolled out",
        "login is missing",
    ];
    expect(&cluster, "upgrade --yes", &pull_secrets("[{name: login}]"), 0, &texts).await?;
    let proxies = cluster.owned_by_gateway("deployment", "quickstart", "edge").await?;
    ensure!(proxies["spec"]["template"]["spec"]["imagePullSecrets"] == json!([{"name": "login"}]));
    ensure!(
        proxies["status"]["updatedReplicas"] == proxies["status"]["replicas"],
        "{}",
        proxies["status"]
    );
    expect(&cluster, "upgrade --yes", &pull_secrets("[]"), 0, &texts[..2]).await?;

    let label = async |change: &str| {
        let words = [
            "label",
            "--overwrite",
            "--field-manager=kubectl-gateway",
            "deployment/envoy-gateway",
            "-n",
            CONTROL_PLANE,
        ];
        cluster.kubectl.run(&[&words[..], &[change]].concat()).await
    };
    let next_patch = env!("CARGO_PKG_VERSION_PATCH").parse::<u32>()? + 1;
    let minor = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));
    label(&format!(
        "app.kubernetes.io/version=v{minor}.{next_patch}-dev.9999999999.g00000000"
    ))
    .await?;
    let refusal = expect(&cluster, "upgrade --yes", "", 1, &["is newer than the plugin"]).await;
    label("app.kubernetes.io/version-").await?;
    expect(&cluster, "upgrade --yes", "", 0, &["no proxy will be replaced"]).await?;
    refusal
}

/// How often the API server has called the topology webhook.
async fn webhook_calls(cluster: &Cluster) -> anyhow::Result<u64> {
    let mut calls = 0;
    for line in cluster.kubectl.run(&["get", "--raw", "/metrics"]).await?.lines() {
        if line.starts_with("apiserver_admission_webhook_admission_duration_seconds_count")
            && line.contains("topology.webhook")
        {
            calls += line.rsplit(' ').next().unwrap_or_default().parse::<u64>()?;
        }
    }
    Ok(calls)
}

/// Checks that, of all running pods in `namespace`, the API server sends only the bindings of proxies to the webhook.
pub(crate) async fn ensure_webhook_gets_only_proxies(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let mut pods = cluster.kubectl.list(&["pods", "-n", namespace]).await?;
    pods.retain(|pod| pod["metadata"]["deletionTimestamp"].is_null());
    let is_proxy = |pod: &Value| pod["metadata"]["labels"]["app.kubernetes.io/component"] == "proxy";
    ensure!(
        pods.iter().any(is_proxy) && !pods.iter().all(is_proxy),
        "both kinds of pods are needed"
    );
    for pod in &pods {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let target = json!({"name": pod["spec"]["nodeName"]});
        let binding = json!({"apiVersion": "v1", "kind": "Binding", "metadata": {"name": name}, "target": target});
        let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/binding?dryRun=All");
        let before = webhook_calls(cluster).await?;
        // Admission runs before the API server finds that the pod already has a node.
        let printed = cluster
            .kubectl
            .output_with_stdin(&["create", "--raw", &path, "-f", "-"], &binding.to_string())
            .await?;
        let was_called = webhook_calls(cluster).await? > before;
        ensure!(
            was_called == is_proxy(pod),
            "pod {name}: called is {was_called}: {}",
            printed.err
        );
    }
    Ok(())
}

pub(crate) async fn webhook_gets_no_other_pod_of_the_agents_namespace(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    ensure_webhook_gets_only_proxies(&cluster, CONTROL_PLANE).await
}
