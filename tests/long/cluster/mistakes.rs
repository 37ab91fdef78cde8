//! The mistakes of the catalogue that are marked `cluster`. Their backends run in this program.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, ensure};
use gateway_findings::report::Report;
use gateway_tests::catalogue_backends::CatalogueBackends;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::loopback;
use gateway_tests::mistakes::{self, MistakeCase, Repair, worst};
use gateway_tests::{ports, wait};
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::{Cluster, WAIT_TIMEOUT};
use crate::suite::Case;

/// The kinds that cases and their fixes create or change.
const KINDS: &str = "httproutes,services,backendtlspolicies,backendtrafficpolicies,securitypolicies";

/// The names of the cases. Every test process lists them, so this parses no YAML.
pub(crate) fn marked_cases() -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for name in mistakes::names() {
        if mistakes::header(&name).cluster {
            names.push(name);
        }
    }
    ensure!(names.len() >= 10, "only {} cases are marked", names.len());
    names.sort();
    Ok(names)
}

/// The cases share their namespaces and their Gateway, so that only one proxy starts. The last case removes them.
pub(crate) async fn mistake_is_diagnosed_and_fixed(cluster: Arc<Cluster>, case: Case) -> anyhow::Result<()> {
    let Case { name, is_last } = case;
    let authority = TestCa::new();
    let own = cluster.own_address().await?;
    let behind = CatalogueBackends::start(&authority).await;
    // The history of a Route outlasts its deletion, and would bring the failures of earlier cases into the verdict.
    let route = name.replace('/', "-");
    // Other tests use the catalogue's namespaces.
    let names = [
        ("checkout", route.as_str()),
        ("shop,", "mistakes,"),
        ("shop}", "mistakes}"),
        ("infra", "mistakes-edge"),
        ("8080", "80"),
        ("10.1.0.4", &own.to_string()),
    ];
    let mut places: Vec<(String, String)> = names.map(|(from, to)| (from.to_owned(), to.to_owned())).into();
    // An EndpointSlice of an earlier case may remain, so each backend has the same port in every case.
    for (index, (port, here)) in (0..).zip(&behind.ports) {
        let there = if *port == 3999 {
            ports::CLOSED
        } else {
            ports::server(index)
        };
        if there != ports::CLOSED {
            forward(TcpListener::bind((own, there)).await?, *here);
        }
        places.push((port.to_string(), there.to_string()));
    }
    cluster.create_namespace("mistakes").await?;
    cluster.create_namespace("mistakes-edge").await?;
    let mut case = mistakes::named(&name, &authority).with_replacements(&places);
    let answer = &mut case.head.answer;
    answer.object = answer.object.replace("shop/", "mistakes/").replace("checkout", &route);
    answer.says = answer.says.replace("shop/", "mistakes/").replace("checkout", &route);
    let tested = break_diagnose_and_fix(&cluster, &case, &route).await;
    if is_last {
        cluster
            .kubectl
            .run(&["delete", KINDS, "--all", "-n", "mistakes"])
            .await?;
        cluster.delete_namespace("mistakes").await?;
        cluster.delete_namespace("mistakes-edge").await?;
    }
    tested
}

/// Forwards the connections of `listener` to `port` on loopback.
fn forward(listener: TcpListener, port: u16) {
    tokio::spawn(async move {
        while let Ok((mut from, _)) = listener.accept().await {
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut from, &mut TcpStream::connect(loopback(port)).await?).await
            });
        }
    });
}

/// Applies `manifests`. The cluster assigns the Services' addresses, and a selector would replace their endpoints.
async fn apply(cluster: &Cluster, manifests: &str) -> anyhow::Result<()> {
    let lines = manifests
        .lines()
        .filter(|line| !line.starts_with("  clusterIP:") && !line.starts_with("  selector:"));
    cluster.kubectl.apply(&[&lines.collect::<Vec<_>>().join("\n")]).await
}

/// How many of six requests succeed.
async fn send(case: &MistakeCase, address: SocketAddr) -> usize {
    let mut succeeded = 0;
    for _ in 0..6 {
        succeeded += usize::from(
            case.request_for("shop.example.com/cart")
                .send_to(address)
                .await
                .is_ok_and(|response| response.status < 400),
        );
    }
    succeeded
}

const EXPLAIN: [&str; 5] = ["gateway", "explain", "-n", "mistakes", "httproute"];

async fn explain(cluster: &Cluster, route: &str) -> anyhow::Result<Report> {
    let printed = cluster
        .kubectl
        .output(&[&EXPLAIN[..], &[route, "-o", "json"]].concat())
        .await?;
    serde_json::from_str(&printed.out).with_context(|| printed.err)
}

async fn serves(cluster: &Cluster, case: &MistakeCase, route: &str, address: SocketAddr) -> anyhow::Result<()> {
    wait::within(WAIT_TIMEOUT, "a Route that serves", async || {
        ensure!(send(case, address).await == 6, "requests fail");
        let report = explain(cluster, route).await?;
        ensure!(worst(&report).is_none(), "{:#?}", worst(&report));
        Ok(())
    })
    .await
}

async fn break_diagnose_and_fix(cluster: &Cluster, case: &MistakeCase, route: &str) -> anyhow::Result<()> {
    cluster
        .kubectl
        .run(&["delete", KINDS, "--all", "-n", "mistakes"])
        .await?;
    apply(cluster, &case.good).await?;
    let address = cluster.address("mistakes-edge", "edge").await?;
    serves(cluster, case, route, address)
        .await
        .context("before the mistake")?;
    apply(cluster, &case.broken).await?;
    let is_warning = case.head.answer.severity == "warning";
    wait::within(WAIT_TIMEOUT, "the mistake's effect", async || {
        let succeeded = send(case, address).await;
        ensure!(is_warning || succeeded == 0, "requests succeed");
        if is_warning {
            case.check_report(&explain(cluster, route).await?)
                .map_err(|why| anyhow!(why))
        } else {
            Ok(())
        }
    })
    .await?;
    case.check_report(&explain(cluster, route).await?)
        .map_err(|why| anyhow!(why))?;
    match case.head.repair {
        Repair::ByHand => apply(cluster, &case.good).await?,
        Repair::AsPrinted => {
            let printed = cluster
                .kubectl
                .output(&[&EXPLAIN[..], &[route, "--fix=apply", "--yes"]].concat())
                .await?;
            ensure!(
                printed.code == 0 && (printed.err.contains("changed /") || printed.err.contains("created ")),
                "{}",
                printed.err
            );
        }
    }
    serves(cluster, case, route, address).await.context("after the fix")
}
