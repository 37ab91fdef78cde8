//! Clusters and workstations that differ from the plain case: IP families, HTTP proxies, credential plugins.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use crate::cluster::{
    CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, echo, gateway, home_request, route, wait_for_200,
};

/// A namespace like that of [`Cluster::deploy_serving_route`], whose Gateways have an EnvoyProxy with `spec`.
async fn with_settings(cluster: &Cluster, namespace: &str, gateways: &[&str], spec: &Value) -> anyhow::Result<()> {
    cluster.create_namespace(namespace).await?;
    let metadata = json!({"name": "own", "namespace": namespace});
    let proxy = json!({"apiVersion": "gateway.envoyproxy.io/v1alpha1", "kind": "EnvoyProxy", "metadata": metadata, "spec": spec});
    let reference = "\n  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: own}}";
    let mut documents = vec![
        class(CLASS),
        proxy.to_string(),
        echo(namespace),
        route(namespace, "home", "a"),
    ];
    documents.extend(gateways.iter().map(|name| gateway(namespace, name) + reference));
    cluster
        .kubectl
        .apply(&documents.iter().map(String::as_str).collect::<Vec<_>>())
        .await?;
    cluster.echo_ready(namespace).await
}

/// A Gateway has an address that serves in each family of the node, and `explain` reaches its proxy.
pub(crate) async fn every_ip_family_of_the_node_is_served(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "families";
    let nodes = cluster.kubectl.list(&["nodes"]).await?;
    let addresses = nodes[0]["status"]["addresses"].as_array().into_iter().flatten();
    let families = addresses.filter(|address| address["type"] == "InternalIP").count();
    let spec = if families == 2 {
        json!({"ipFamily": "DualStack"})
    } else {
        json!({})
    };
    with_settings(&cluster, namespace, &["edge"], &spec).await?;
    cluster.address(namespace, "edge").await?;
    let status = cluster.kubectl.get(&["gateway", "edge", "-n", namespace]).await?;
    let addresses = status["status"]["addresses"].as_array().context("no addresses")?;
    ensure!(
        addresses.len() == families,
        "{families} families, and the addresses {addresses:?}"
    );
    for address in addresses {
        let ip: IpAddr = address["value"].as_str().unwrap_or_default().parse()?;
        wait_for_200(SocketAddr::new(ip, 80), &home_request(namespace)).await?;
        println!("  served at {ip}");
    }
    let url = format!("http://{namespace}.example.com/");
    for words in [
        &["wait", "httproute/home", "-n", namespace][..],
        &["trace", &url, "--gateway", "families/edge", "--live"],
    ] {
        cluster.kubectl.run(&[&["gateway"], words].concat()).await?;
    }
    cluster.delete_namespace(namespace).await
}

/// An HTTP proxy that counts its tunnels.
async fn http_proxy() -> anyhow::Result<(String, Arc<AtomicUsize>)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let tunnels = Arc::new(AtomicUsize::new(0));
    let url = format!("http://{}", listener.local_addr()?);
    let counted = Arc::clone(&tunnels);
    let tunnel = async |mut client: TcpStream| {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(client.read_u8().await?);
        }
        let mut server = TcpStream::connect(String::from_utf8(head)?.split(' ').nth(1).context("no target")?).await?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        anyhow::Ok(tokio::io::copy_bidirectional(&mut client, &mut server).await?)
    };
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::SeqCst);
            tokio::spawn(tunnel(client));
        }
    });
    Ok((url, tunnels))
}

/// The plugin works through an HTTP proxy, runs a credential plugin once, and takes a token for the agent.
pub(crate) async fn plugin_works_with_http_proxy_exec_credentials_and_agent_token(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let folder = tempfile::tempdir()?;
    let usual: Value = serde_json::from_str(
        &kubectl
            .run(&["config", "view", "--raw", "--minify", "--flatten", "-o", "json"])
            .await?,
    )?;
    let status = async |kubeconfig: &Value, variables: &[(&str, &str)]| {
        let path = folder.path().join("kubeconfig");
        std::fs::write(&path, kubeconfig.to_string())?;
        let mut command = Command::new("kubectl-gateway");
        // The GatewayClass is left out: its state includes the Gateways of earlier tests, while those are being deleted.
        command
            .args(["status", "httproute", "-n", "quickstart", "--kubeconfig"])
            .arg(path)
            .env("NO_PROXY", "")
            .env("no_proxy", "");
        let output = command.envs(variables.iter().copied()).output().await?;
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        ensure!(
            !printed.contains("source: the cluster"),
            "the agent wasn't reached: {printed}"
        );
        anyhow::Ok((output.status.success(), printed))
    };

    let (proxy, tunnels) = http_proxy().await?;
    let mut with_proxy = usual.clone();
    with_proxy["clusters"][0]["cluster"]["proxy-url"] = json!(proxy);
    let server: hyper::Uri = usual["clusters"][0]["cluster"]["server"]
        .as_str()
        .context("no server")?
        .parse()?;
    let host = format!("{},", server.host().unwrap_or_default());
    let is_remote = server.host() != Some("127.0.0.1");
    for (kubeconfig, variables, is_proxied) in [
        (&with_proxy, &[("NO_PROXY", &*host)][..], true),
        (
            &usual,
            &[("HTTPS_PROXY", &*proxy), ("NO_PROXY", "127.0.0.1")],
            is_remote,
        ),
        (&usual, &[("HTTPS_PROXY", &*proxy), ("NO_PROXY", &*host)], false),
    ] {
        let (is_fine, printed) = status(kubeconfig, variables).await?;
        let tunnels = tunnels.swap(0, Ordering::SeqCst);
        ensure!(
            is_fine && (tunnels > 0) == is_proxied,
            "{variables:?}: {tunnels} tunnels; {printed}"
        );
    }

    kubectl
        .run(&[
            "create",
            "rolebinding",
            "reader",
            "-n",
            "quickstart",
            "--clusterrole=cluster-admin",
            "--serviceaccount=quickstart:default",
        ])
        .await?;
    let token = kubectl
        .run(&["create", "token", "default", "-n", "quickstart"])
        .await?
        .trim()
        .to_owned();
    let credential = json!({"status": {"token": token, "expirationTimestamp": "2999-01-01T00:00:00Z"}});
    let script = format!("echo run >>{}/runs; echo '{credential}'", folder.path().display());
    let mut with_plugin = usual.clone();
    with_plugin["users"][0]["user"] =
        json!({"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": ["-c", script]}});
    let (is_fine, printed) = status(&with_plugin, &[]).await?;
    let runs = std::fs::read_to_string(folder.path().join("runs"))?.lines().count();
    ensure!(
        is_fine && runs == 1,
        "the credential plugin ran {runs} times: {printed}"
    );

    // A token that the user has chosen for the agent has to be valid.
    let (is_fine, printed) = status(&usual, &[("KUBECTL_GATEWAY_AGENT_TOKEN", "of-a-proxy")]).await?;
    ensure!(!is_fine && printed.contains("--agent-token"), "{printed}");
    let (is_fine, printed) = status(&usual, &[("KUBECTL_GATEWAY_AGENT_TOKEN", &token)]).await?;
    ensure!(is_fine, "{printed}");
    kubectl
        .run(&["delete", "rolebinding", "reader", "-n", "quickstart"])
        .await?;

    Ok(())
}

/// Proxies run as a ServiceAccount that exists already, and a BackendTLSPolicy may name `kube-root-ca.crt`.
pub(crate) async fn existing_service_account_and_kube_root_ca_can_be_referenced(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let namespace = "own-objects";
    kubectl
        .run(&["create", "serviceaccount", "cloud-identity", "-n", CONTROL_PLANE])
        .await?;
    let account = async || {
        kubectl
            .get(&["serviceaccount", "cloud-identity", "-n", CONTROL_PLANE])
            .await
    };
    let before = account().await?;
    let provider = json!({"type": "Kubernetes", "kubernetes": {"envoyServiceAccount": {"name": "cloud-identity"}}});
    with_settings(&cluster, namespace, &["edge", "second"], &json!({"provider": provider})).await?;
    wait_for_200(cluster.address(namespace, "edge").await?, &home_request(namespace)).await?;
    cluster.address(namespace, "second").await?;
    let proxies = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
    ensure!(
        proxies["spec"]["template"]["spec"]["serviceAccountName"] == "cloud-identity",
        "{proxies}"
    );

    let policy = json!({
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "BackendTLSPolicy",
        "metadata": {"name": "echo", "namespace": namespace},
        "spec": {
            "targetRefs": [{"group": "", "kind": "Service", "name": "echo"}],
            "validation": {"hostname": "echo", "caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "kube-root-ca.crt"}]},
        },
    });
    kubectl.apply(&[&policy.to_string()]).await?;
    wait::within(WAIT_TIMEOUT, "an accepted policy", async || {
        let policy = kubectl.get(&["backendtlspolicy", "echo", "-n", namespace]).await?;
        let conditions = policy["status"]["ancestors"][0]["conditions"]
            .as_array()
            .context("no status")?;
        ensure!(
            conditions.iter().all(|condition| condition["status"] == "True"),
            "{conditions:?}"
        );
        Ok(())
    })
    .await?;

    kubectl.run(&["delete", "gateways", "--all", "-n", namespace]).await?;
    wait::within(WAIT_TIMEOUT, "the proxies to be gone", async || {
        ensure!(
            cluster.owned_by_gateway("deployment", namespace, "edge").await.is_err(),
            "they are still there"
        );
        Ok(())
    })
    .await?;
    ensure!(account().await? == before, "the ServiceAccount was changed");
    kubectl
        .run(&["delete", "serviceaccount", "cloud-identity", "-n", CONTROL_PLANE])
        .await?;
    cluster.delete_namespace(namespace).await
}
