//! Users whose queries don't get to the agent: a port is closed, or a proxy in front of the API server authenticates them.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use gateway_tests::wait;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use crate::access::namespace_user;
use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, route};
use crate::developer::expect;
use crate::kubectl::Kubectl;

const FROM_CLUSTER: &str = "source: the cluster";

/// Points the Service's ports `tunnel` and `api` at these ports of the pods.
async fn set_target_ports(kubectl: &Kubectl, tunnel: u16, api: u16) -> anyhow::Result<()> {
    let ports = json!([{"port": 10250, "targetPort": tunnel}, {"port": 19010, "targetPort": api}]);
    let patch = json!({"spec": {"ports": ports}}).to_string();
    let manager = "--field-manager=kubectl-gateway";
    kubectl
        .run(&[
            "patch",
            "service/envoy-gateway",
            "-n",
            CONTROL_PLANE,
            manager,
            "-p",
            &patch,
        ])
        .await?;
    wait::within(WAIT_TIMEOUT, "the changed ports of the Service", async || {
        let selector = "--selector=kubernetes.io/service-name=envoy-gateway";
        let output = "--output=jsonpath={.items[*].ports[*].port}";
        let found = kubectl
            .run(&["get", "endpointslices", "-n", CONTROL_PLANE, selector, output])
            .await?;
        let has_both = found.contains(&tunnel.to_string()) && found.contains(&api.to_string());
        ensure!(has_both, "the endpoints have the ports {found}");
        Ok(())
    })
    .await
}

/// A developer needs one open port. Without any, an administrator still has a port-forward, and `check` fails.
pub(crate) async fn either_port_reaches_the_agent_and_check_fails_without_both(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = "blocked-ports";
    cluster.create_namespace(namespace).await?;
    let (developer, _kubeconfig) = namespace_user(&cluster, namespace).await?;
    let tested = with_closed_ports(&cluster.kubectl, &developer).await;
    set_target_ports(&cluster.kubectl, 10250, 19010).await?;
    cluster.delete_namespace(namespace).await?;
    tested
}

async fn with_closed_ports(admin: &Kubectl, developer: &Kubectl) -> anyhow::Result<()> {
    let require_agent = async |user: &Kubectl| {
        let printed = user.output(&["gateway", "status", "httproute"]).await?;
        ensure!(printed.code == 0 && !printed.err.contains(FROM_CLUSTER), "{printed:?}");
        anyhow::Ok(())
    };
    for (tunnel, api) in [(10250, 19011), (10251, 19010)] {
        set_target_ports(admin, tunnel, api).await?;
        require_agent(developer).await?;
    }

    set_target_ports(admin, 10251, 19011).await?;
    require_agent(admin).await?;
    for user in [admin, developer] {
        expect(
            user,
            "check",
            1,
            &["developers can't query the agent", "ports 10250 and 19010"],
        )
        .await?;
    }
    Ok(())
}

/// `kubectl proxy` authenticates a user who has no credentials for the cluster, or only a certificate of another CA.
pub(crate) async fn user_behind_an_authenticating_proxy_gets_answers_from_the_cluster(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = "proxied";
    cluster.deploy_serving_route(namespace).await?;
    let mut proxy = cluster.kubectl.start(&["proxy", "--port=0"])?;
    let mut lines = BufReader::new(proxy.stdout.take().context("no stdout")?).lines();
    let greeting = lines.next_line().await?.context("kubectl proxy ended")?;
    let address = greeting.rsplit(' ').next().context("no address")?;

    let foreign = rcgen::generate_simple_self_signed(["user".to_owned()])?;
    let certificate = json!({
        "client-certificate-data": BASE64_STANDARD.encode(foreign.cert.pem()),
        "client-key-data": BASE64_STANDARD.encode(foreign.signing_key.serialize_pem()),
    });
    let file = tempfile::NamedTempFile::new()?;
    let user = Kubectl::with_kubeconfig(file.path().to_owned());
    let notes = ["can't authenticate you", FROM_CLUSTER, "missing without the agent"];
    for credentials in [json!({}), certificate] {
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": namespace}}],
            "clusters": [{"name": "c", "cluster": {"server": format!("http://{address}")}}],
            "users": [{"name": "u", "user": credentials}],
        });
        std::fs::write(&file, kubeconfig.to_string())?;
        for (command, code) in [
            ("status httproute", 0),
            ("explain httproute/home", 0),
            ("trace http://proxied.example.com/ --gateway proxied/edge", 0),
            ("stats httproute/home --by path", 0),
            ("wait httproute/home --for=accepted", 0),
            ("wait httproute/home", 3),
        ] {
            expect(&user, command, code, &notes).await?;
        }
        expect(&user, "logs httproute/home", 0, &["httproute/proxied/home/"]).await?;
        expect(
            &user,
            "check",
            3,
            &["unknown proxy status", "reaches the agent's Service"],
        )
        .await?;
    }

    let refused = user.output(&["gateway", "proxies"]).await?;
    ensure!(refused.code == 3, "{refused:?}");
    let mut script = Vec::new();
    for line in refused.err.lines() {
        if let Some(start) = line.find("export ").or_else(|| line.find("kubectl create")) {
            script.push(line.split_at(start).1);
        }
    }
    // The second command lacks a permission, for which the cluster is no substitute.
    script.extend([
        "kubectl gateway wait httproute/home",
        "! kubectl gateway explain gateway/edge",
    ]);
    let followed = Command::new("sh")
        .args(["-ec", &script.join("\n")])
        .env("KUBECONFIG", file.path())
        .output()
        .await?;
    let stderr = String::from_utf8_lossy(&followed.stderr);
    ensure!(followed.status.success(), "the hint doesn't work: {stderr}");
    ensure!(
        stderr.contains("denied the request") && !stderr.contains(FROM_CLUSTER),
        "{stderr}"
    );

    let orphan = route(namespace, "orphan", "a").replace("name: edge", "name: absent");
    cluster.kubectl.apply(&[&orphan]).await?;
    for command in ["wait httproute/orphan", "wait httproute/orphan --for=accepted"] {
        let words: Vec<&str> = ["gateway"].into_iter().chain(command.split(' ')).collect();
        let printed = user.output(&words).await?;
        ensure!(printed.code == 1, "{printed:?}");
    }
    cluster.delete_namespace(namespace).await
}
