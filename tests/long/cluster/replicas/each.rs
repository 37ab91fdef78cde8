//! Runs the plugin against each agent replica, and compares the responses.
//!
//! The API server chooses a replica at random for each connection to the agent's Service. So each replica gets a
//! kubeconfig whose server is a relay to `kubectl proxy`, which replaces the Service in the path with the replica's pod.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Child;
use tokio::task::JoinSet;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT};
use crate::kubectl::Kubectl;

/// The plugin's connections to the two replicas.
pub(crate) struct EachReplica {
    /// The name of each replica's pod, and a kubectl that reaches only that one.
    replicas: Vec<(String, Kubectl)>,
    _proxy: Child,
    _relays: JoinSet<()>,
    _kubeconfigs: tempfile::TempDir,
}

/// What one replica reports about an object.
#[derive(Debug, PartialEq)]
pub(crate) struct Answer {
    /// The exit code of `explain --fail-on warning`.
    pub(crate) exit_code: i32,
    /// The findings of all layers.
    pub(crate) findings: Vec<Value>,
}

impl Answer {
    /// The first finding with `code`, as JSON text.
    pub(crate) fn finding(&self, code: &str) -> anyhow::Result<String> {
        let found = self.findings.iter().find(|finding| finding["code"] == code);
        Ok(found.with_context(|| format!("no {code} in {self:#?}"))?.to_string())
    }
}

impl EachReplica {
    /// Connects as an administrator, whose ServiceAccount is created in `namespace`.
    pub(crate) async fn connect(cluster: &Cluster, namespace: &str) -> anyhow::Result<Self> {
        let token = administrator_token(cluster, namespace).await?;
        // The plugin would fall back to a port-forward to either pod.
        let mut proxy = cluster
            .kubectl
            .start(&["proxy", "--port=0", "--reject-paths=/portforward"])?;
        let mut greeting = String::new();
        BufReader::new(proxy.stdout.as_mut().context("no stdout")?)
            .read_line(&mut greeting)
            .await?;
        let proxy_address: SocketAddr = greeting.split_whitespace().last().context("no address")?.parse()?;

        let kubeconfigs = tempfile::tempdir()?;
        let mut relays = JoinSet::new();
        let mut replicas = Vec::new();
        for pod in cluster.agents().await? {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let config = json!({
                "apiVersion": "v1", "kind": "Config", "current-context": "relay",
                "clusters": [{"name": "relay", "cluster": {"server": format!("http://{}", listener.local_addr()?)}}],
                "users": [{"name": "relay", "user": {"token": token}}],
                "contexts": [{"name": "relay", "context": {"cluster": "relay", "user": "relay", "namespace": namespace}}],
            });
            let file = kubeconfigs.path().join(&pod);
            std::fs::write(&file, config.to_string())?;
            relays.spawn(relay(listener, proxy_address, pod.clone()));
            replicas.push((pod, Kubectl::with_kubeconfig(file)));
        }
        ensure!(replicas.len() == 2, "there are {} replicas", replicas.len());

        Ok(Self {
            replicas,
            _proxy: proxy,
            _relays: relays,
            _kubeconfigs: kubeconfigs,
        })
    }

    /// Waits until both replicas give the same answer about `object`, and that passes `check`.
    pub(crate) async fn agree_on(
        &self,
        object: &str,
        check: impl Fn(&Answer) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        wait::within(WAIT_TIMEOUT, &format!("one answer about {object}"), async || {
            let mut answers = Vec::new();
            for (pod, kubectl) in &self.replicas {
                let answer = explain(kubectl, object).await.with_context(|| pod.clone())?;
                check(&answer).with_context(|| pod.clone())?;
                answers.push(answer);
            }
            ensure!(answers[0] == answers[1], "the replicas differ: {answers:#?}");
            Ok(())
        })
        .await
    }

    /// Waits until both replicas report nothing about `object`.
    pub(crate) async fn agree_that_it_serves(&self, object: &str) -> anyhow::Result<()> {
        self.agree_on(object, |answer| {
            ensure!(answer.exit_code == 0, "{answer:#?}");
            Ok(())
        })
        .await
    }

    /// Checks that the plugin's `command` exits with `code` and prints `text` at each replica, however lines are wrapped.
    pub(crate) async fn expect(&self, code: i32, command: &str, text: &str) -> anyhow::Result<()> {
        let words: Vec<&str> = ["gateway"].into_iter().chain(command.split(' ')).collect();
        for (pod, kubectl) in &self.replicas {
            super::check(&kubectl.output(&words).await?, code, command, text).with_context(|| pod.clone())?;
        }
        Ok(())
    }
}

async fn administrator_token(cluster: &Cluster, namespace: &str) -> anyhow::Result<String> {
    let owner = cluster.kubectl.get(&["namespace", namespace]).await?;
    let documents = format!(
        "apiVersion: v1
kind: ServiceAccount
metadata: {{name: administrator, namespace: {namespace}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {namespace}-administrator
  ownerReferences: [{{apiVersion: v1, kind: Namespace, name: {namespace}, uid: {}}}]
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}}
subjects: [{{kind: ServiceAccount, name: administrator, namespace: {namespace}}}]",
        owner["metadata"]["uid"]
    );
    cluster.kubectl.apply(&[&documents]).await?;
    let create = ["create", "token", "administrator", "-n", namespace];
    Ok(cluster.kubectl.run(&create).await?.trim().to_owned())
}

async fn explain(kubectl: &Kubectl, object: &str) -> anyhow::Result<Answer> {
    let words = ["gateway", "explain", object, "--fail-on", "warning", "-o", "json"];
    let printed = kubectl.output(&words).await?;
    ensure!(!printed.err.contains("source: the cluster"), "{}", printed.err);
    let report: Value = serde_json::from_str(&printed.out).with_context(|| printed.err.clone())?;

    let mut findings = Vec::new();
    for layer in report["layers"].as_array().with_context(|| report.to_string())? {
        findings.extend(layer["findings"].as_array().into_iter().flatten().cloned());
    }
    Ok(Answer {
        exit_code: printed.code,
        findings,
    })
}

/// Forwards each connection to `proxy`.
async fn relay(listener: TcpListener, proxy: SocketAddr, pod: String) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(forward(client, proxy, pod.clone()));
    }
}

/// Copies both ways. The plugin writes the head of a request at once, so a path is never split.
async fn forward(client: TcpStream, proxy: SocketAddr, pod: String) -> std::io::Result<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_proxy, mut to_proxy) = TcpStream::connect(proxy).await?.into_split();
    let namespace = format!("GET /api/v1/namespaces/{CONTROL_PLANE}");
    let of_service = format!("{namespace}/services/envoy-gateway:");
    let of_pod = format!("{namespace}/pods/{pod}:19010");

    let requests = async {
        let mut buffer = vec![0; 65_536];
        loop {
            let length = from_client.read(&mut buffer).await?;
            let mut bytes = &buffer[..length];
            if let Some(port_and_rest) = bytes.strip_prefix(of_service.as_bytes())
                && let Some(end_of_port) = port_and_rest.iter().position(|byte| *byte == b'/')
            {
                to_proxy.write_all(of_pod.as_bytes()).await?;
                bytes = &port_and_rest[end_of_port..];
            }
            if length == 0 {
                return Ok(());
            }
            to_proxy.write_all(bytes).await?;
        }
    };
    tokio::select! {
        ended = requests => ended,
        ended = tokio::io::copy(&mut from_proxy, &mut to_client) => ended.map(drop),
    }
}
