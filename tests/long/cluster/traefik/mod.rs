//! The plugin in a cluster with the real Traefik, whose responses show which Routes work.
//!
//! Traefik runs as a process on the node, behind a Service with the ports of its Helm chart.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{Connection, get};
use gateway_tests::wait;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, echo};

const FOLDER: &str = "tests/long/cluster/traefik";

/// Each healthy Route, with a URL that it takes.
const HEALTHY: [(&str, &str); 6] = [
    ("plain", "http://plain.traefik.test/"),
    ("redirect", "http://secure.traefik.test/"),
    ("secure", "https://secure.traefik.test/"),
    ("rewrite", "https://rewrite.traefik.test/old"),
    ("by-port", "http://by-port.traefik.test/"),
    ("team", "http://team.own.test/"),
];

/// Each Route with a mistake: a URL that it is meant for, the last status that a client gets, and the finding.
const MISTAKES: [(&str, &str, Option<u16>, &str); 17] = [
    ("service", "http://service.traefik.test/", Some(500), "EGX-2201"),
    (
        "service-port",
        "http://service-port.traefik.test/",
        Some(500),
        "EGX-2201",
    ),
    ("grant", "http://grant.traefik.test/", Some(500), "EGX-1301"),
    ("endpoints", "http://endpoints.traefik.test/", Some(503), "EGX-2203"),
    ("gateway", "http://gateway.traefik.test/", Some(404), "EGX-1103"),
    ("namespace", "http://namespace.traefik.test/", Some(404), "EGX-1103"),
    ("section", "http://section.traefik.test/", Some(404), "EGX-1201"),
    ("parent-port", "http://parent-port.traefik.test/", Some(404), "EGX-1202"),
    ("hostname", "http://hostname.other.test/", Some(404), "EGX-1203"),
    ("star", "http://star.traefik.test/api/cart", Some(404), "EGX-2213"),
    ("loop", "http://loop.traefik.test/", Some(301), "EGX-2214"),
    ("inner-port", "http://inner-port.traefik.test/", None, "EGX-2214"),
    ("mirror", "http://mirror.traefik.test/", Some(500), "EGX-2231"),
    ("same", "http://same.own.test/", Some(404), "EGX-1204"),
    ("eighty", "http://eighty.own.test/", Some(404), "EGX-6107"),
    ("nocert", "https://nocert.own.test/", None, "EGX-2101"),
    ("class", "http://class.own.test/", Some(404), "EGX-1105"),
];

/// The mistakes that only Traefik's status shows, after they are applied.
const NEED_A_STATUS: [&str; 1] = ["eighty"];

/// The mistakes that the files alone may not show.
const NEED_A_CLUSTER: [&str; 5] = ["eighty", "endpoints", "inner-port", "mirror", "class"];

/// Runs all commands beside the agent, and again after the agent and its classes are removed.
pub(crate) async fn commands_agree_with_the_responses_of_traefik(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    cluster.install(&[]).await?;
    let traefik = Traefik::start(&cluster).await?;
    cluster.deploy_serving_route("beside").await?;
    check_files(&cluster, &traefik).await?;
    check_cluster(&cluster, &traefik).await.context("beside the agent")?;
    let (_, graph) = plugin(&cluster, "graph -A").await?;
    for (id, state) in [
        ("HTTPRoute/beside/home", "serving"),
        ("HTTPRoute/store/service", "broken"),
    ] {
        ensure!(
            items(&graph["nodes"]).any(|node| node["id"] == id && node["state"] == state),
            "{id} isn't {state}: {graph}"
        );
    }

    kubectl
        .run(&["delete", "httproutes,gateways,gatewayclasses", "--all", "-A"])
        .await?;
    kubectl.run(&["gateway", "uninstall", "--yes"]).await?;
    kubectl
        .run(&[
            "delete",
            "configmap/envoy-gateway-config",
            "-n",
            CONTROL_PLANE,
            "--ignore-not-found",
        ])
        .await?;
    check_cluster(&cluster, &traefik).await.context("without an agent")?;
    let (code, analysis) = plugin(&cluster, "analyze").await?;
    ensure!(code == 1 && analysis["migration"].is_null(), "{code}: {analysis}");
    check_findings("analyze", &analysis, &[])?;

    kubectl.run(&["delete", "-f", FOLDER]).await?;
    for namespace in ["beside", "store", "traefik"] {
        cluster.delete_namespace(namespace).await?;
    }
    Ok(())
}

/// A running Traefik.
struct Traefik {
    _process: Child,
    /// The address of its Service.
    address: IpAddr,
    node: IpAddr,
    ca: TestCa,
    /// The manifests of the backend and the certificate.
    dependencies: String,
}

impl Traefik {
    async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        cluster.create_namespace("traefik").await?;
        cluster.create_namespace("store").await?;
        let node = cluster.own_address().await?;
        let ca = TestCa::new();
        let certificate = secret("traefik", "wild", &ca.certificate("*.traefik.test"));
        let dependencies = format!("{}\n---\n{certificate}", echo("store"));
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {"name": "traefik", "namespace": "traefik", "labels": {"kubernetes.io/service-name": "traefik"}},
            "addressType": "IPv4",
            "ports": [{"name": "web", "port": 8000}, {"name": "websecure", "port": 8443}],
            "endpoints": [{"addresses": [node], "conditions": {"ready": true}}],
        });
        cluster
            .kubectl
            .apply(&[&dependencies, &slice.to_string(), include_str!("platform.yaml")])
            .await?;

        let process = Command::new("traefik")
            .args([
                "--global.checkNewVersion=false",
                "--log.level=FATAL",
                "--entryPoints.web.address=:8000",
                "--entryPoints.websecure.address=:8443",
                "--providers.kubernetesGateway.statusAddress.service.name=traefik",
                "--providers.kubernetesGateway.statusAddress.service.namespace=traefik",
            ])
            .kill_on_drop(true)
            .spawn()
            .context("start traefik")?;
        cluster.echo_ready("store").await?;
        let address = cluster.address("traefik", "edge").await?.ip();
        Ok(Self {
            _process: process,
            address,
            node,
            ca,
            dependencies,
        })
    }

    /// The last status that a client gets for `url`, after a few redirects.
    async fn status_of(&self, url: &str) -> anyhow::Result<u16> {
        let mut next = url.to_owned();
        let mut status = 0;
        for _ in 0..5 {
            let (scheme, rest) = next.split_once("://").context("no scheme")?;
            let (authority, _) = rest.split_once('/').context("no path")?;
            let default_port = if scheme == "https" { "443" } else { "80" };
            let (host, port) = authority.split_once(':').unwrap_or((authority, default_port));
            let address = SocketAddr::new(self.address, port.parse()?);
            let mut connection = if scheme == "https" {
                Connection::open_tls(self.node, address, host, self.ca.client_config()).await?
            } else {
                Connection::open(address).await?
            };
            let response = connection.send(&get(rest)).await?;
            status = response.status;
            let Some(location) = response.header("location") else {
                break;
            };
            location.clone_into(&mut next);
        }
        Ok(status)
    }

    /// Waits until a client gets the status `expected` for `url`, or no response if that is `None`.
    async fn expect(&self, url: &str, expected: Option<u16>) -> anyhow::Result<()> {
        wait::within(WAIT_TIMEOUT, url, async || {
            let status = self.status_of(url).await;
            ensure!(status.as_ref().ok() == expected.as_ref(), "Traefik gives {status:?}");
            Ok(())
        })
        .await
    }
}

/// The exit code and the JSON of a command of the plugin.
async fn plugin(cluster: &Cluster, command: &str) -> anyhow::Result<(i32, Value)> {
    let line = format!("gateway {command} --gateway-class traefik -o json");
    let printed = cluster.kubectl.output(&Vec::from_iter(line.split(' '))).await?;
    let all = format!("{command}: {}{}", printed.out, printed.err);
    ensure!(!all.contains("envoy-gateway-config"), "{all}");
    Ok((printed.code, serde_json::from_str(&printed.out).context(all)?))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Checks that `preview` has the finding of each mistake, except perhaps the `excused` ones, and no other.
fn check_findings(command: &str, preview: &Value, excused: &[&str]) -> anyhow::Result<()> {
    let mut found = BTreeSet::new();
    for finding in items(&preview["findings"]) {
        let object = &finding["object"];
        if object["namespace"] == "store" || object["namespace"] == "traefik" {
            let mistake = MISTAKES
                .iter()
                .find(|(name, _, _, code)| object["name"] == *name && finding["code"] == *code);
            found.insert(
                mistake
                    .with_context(|| format!("{command} has a wrong finding: {finding}"))?
                    .0,
            );
        }
    }
    println!("{command} finds {} of {} mistakes", found.len(), MISTAKES.len());
    for (name, ..) in MISTAKES {
        ensure!(
            found.contains(name) || excused.contains(&name),
            "{command} misses {name}: {preview}"
        );
    }
    Ok(())
}

async fn check_files(cluster: &Cluster, traefik: &Traefik) -> anyhow::Result<()> {
    let file = tempfile::NamedTempFile::with_suffix(".yaml")?;
    std::fs::write(file.path(), &traefik.dependencies)?;
    let (_, analysis) = plugin(cluster, &format!("analyze -f {FOLDER} -f {}", file.path().display())).await?;
    check_findings("analyze of the files", &analysis, &NEED_A_CLUSTER)
}

/// Previews and applies the healthy Routes, and then the mistakes.
async fn check_cluster(cluster: &Cluster, traefik: &Traefik) -> anyhow::Result<()> {
    let (code, healthy) = plugin(
        cluster,
        &format!("diff -f {FOLDER}/platform.yaml -f {FOLDER}/healthy.yaml --fail-on warning"),
    )
    .await?;
    ensure!(
        code == 0 && items(&healthy["requests"]).count() >= HEALTHY.len(),
        "{code}: {healthy}"
    );
    cluster
        .kubectl
        .apply(&[include_str!("platform.yaml"), include_str!("healthy.yaml")])
        .await?;
    wait::within(WAIT_TIMEOUT, "the statuses of the healthy Routes", async || {
        let (exit, rows) = plugin(cluster, "status -n store --fail-on warning").await?;
        ensure!(exit == 0, "{exit}: {rows}");
        Ok(())
    })
    .await?;
    cluster.address("traefik", "edge").await?;

    for command in ["analyze --against cluster", "diff"] {
        let (exit, preview) = plugin(cluster, &format!("{command} -f {FOLDER}/mistakes.yaml")).await?;
        ensure!(exit == 1, "{command} exited with {exit}: {preview}");
        check_findings(command, &preview, &NEED_A_STATUS)?;
    }

    cluster.kubectl.apply(&[include_str!("mistakes.yaml")]).await?;
    for (name, url, status, finding) in MISTAKES {
        traefik.expect(url, status).await?;
        wait::within(WAIT_TIMEOUT, name, async || {
            check_mistake(cluster, name, url, finding).await
        })
        .await?;
    }
    for (name, url) in HEALTHY {
        traefik.expect(url, Some(200)).await?;
        let (exit, trace) = plugin(
            cluster,
            &format!("trace {url} --live --via-address --insecure --expect-route store/{name}"),
        )
        .await?;
        ensure!(
            exit == 0 && items(&trace["live"][0]["differences"]).count() == 0,
            "{url}: {exit}: {trace}"
        );
    }
    let (failure, trace) = plugin(cluster, "trace http://mirror.traefik.test/ --live --via-address").await?;
    ensure!(
        failure == 1 && trace["live"][0]["response"]["status"] == 500,
        "{failure}: {trace}"
    );
    Ok(())
}

/// Checks that all views show the finding `code` for the Route `name`.
async fn check_mistake(cluster: &Cluster, name: &str, url: &str, code: &str) -> anyhow::Result<()> {
    let route = format!("httproute/{name} -n store");
    let (_, status) = plugin(cluster, &format!("status {route}")).await?;
    let row = &status["items"][0];
    ensure!(row["code"] == code, "status: {row}");

    let (_, graph) = plugin(cluster, &format!("graph {route}")).await?;
    let node = items(&graph["nodes"]).find(|node| node["tier"] == "route");
    ensure!(
        node.is_some_and(|node| node["code"] == code && node["state"] == row["state"]),
        "graph: {graph}"
    );

    let (_, report) = plugin(cluster, &format!("explain {route}")).await?;
    let first = items(&report["layers"])
        .flat_map(|layer| items(&layer["findings"]))
        .next();
    ensure!(
        first.is_some_and(|finding| finding["code"] == code),
        "explain: {report}"
    );

    // A request that reaches no Route may only get the 404 predicted.
    let (exit, trace) = plugin(cluster, &format!("trace {url}")).await?;
    let is_explained = items(&trace["findings"]).any(|finding| finding["code"] == code);
    ensure!(
        exit != 0 && (is_explained || trace["answer"]["status"] == 404),
        "trace: {exit}: {trace}"
    );
    Ok(())
}
