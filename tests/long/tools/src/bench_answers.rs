//! The latency of the plugin's queries: against a warm agent, with a real Envoy, and from files.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use gateway_plugin_input::exit::Exit;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::inspect_client::InspectClient;
use gateway_proto::v1::{
    ExplainRequest, GraphRequest, JourneyRequest, PreviewRequest, ProxiesRequest, ResourcesRequest, StatusRequest,
    Target, TraceRequest,
};
use gateway_tests::agent::{self, Agent};
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, median, millis, route, service};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use gateway_trace::request::Request;
use kubectl_gateway::render::style::Environment;

/// The number of routes.
const ROUTES: usize = 5_000;

/// How often each query runs; the median is printed.
const ROUNDS: usize = 11;

/// The same for questions that take a second each.
const ROUNDS_FROM_FILES: usize = 3;

/// Queries an agent with one proxy that has all routes.
pub(crate) fn run() -> anyhow::Result<()> {
    let size = ROUTES;
    let mut documents = BASE_OBJECTS.map(str::to_owned).to_vec();
    documents.extend((0..size).flat_map(|index| [route(index, "v"), service(index), endpoint_slice(index, 0)]));
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    tokio::runtime::Runtime::new()?.block_on(measure_queries(&documents, size))?;
    with_envoy(&documents, size)?;
    from_files(&documents, size)?;
    from_exec_to_exit()
}

/// Whole commands, with an agent that runs a real Envoy: what that takes to answer is in these times.
fn with_envoy(documents: &[&str], size: usize) -> anyhow::Result<()> {
    let envoy = envoy::find()?;
    let program = std::env::current_exe()?;
    let agent = program.with_file_name("gateway-agent");
    let manifests = documents
        .join("\n---\n")
        .replacen(r#""port":80"#, &format!(r#""port":{}"#, ports::HTTP), 1);
    let runtime = tokio::runtime::Runtime::new()?;
    let _within = runtime.enter();
    let host = StandaloneAgent::start(&agent.to_string_lossy(), &envoy, &[&manifests]);
    let timed = |words: &str| {
        let mut plugin = Command::new(program.with_file_name("kubectl-gateway"));
        let started = Instant::now();
        let output = plugin
            .args(words.split(' '))
            .args(["-n", "bench", "--agent", &host.api()])
            .output()?;
        ensure!(
            output.status.success(),
            "{words}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(started.elapsed())
    };
    wait::blocking(Duration::from_mins(2), "a route that serves", || {
        timed("explain httproute/r1")
    })?;
    println!("\n{size} routes in a real Envoy, from exec to exit");
    for words in [
        "explain httproute/r1",
        "status",
        "explain gateway/edge",
        "graph",
        "snapshot",
        "proxies",
        "log-level",
        "config listener",
        "config route",
        "config cluster",
        "config endpoint",
        "ir",
        "stats --for 1s",
    ] {
        print(
            words,
            &mut (0..ROUNDS_FROM_FILES)
                .map(|_| timed(words))
                .collect::<anyhow::Result<Vec<_>>>()?,
        )?;
    }
    Ok(())
}

/// Starts the plugin for its shortest answer, beside a program that does nothing at all.
fn from_exec_to_exit() -> anyhow::Result<()> {
    let plugin = std::env::current_exe()?.with_file_name("kubectl-gateway");
    ensure!(
        plugin.is_file(),
        "{} is missing: `make bench` builds it",
        plugin.display()
    );
    println!("\nfrom exec to exit");
    for (question, program) in [
        ("version --client", plugin.as_path()),
        ("/bin/true", Path::new("/bin/true")),
    ] {
        let mut times: Vec<Duration> = Vec::new();
        for _ in 0..ROUNDS {
            let started = Instant::now();
            let output = Command::new(program).args(["version", "--client"]).output()?;
            times.push(started.elapsed());
            ensure!(output.status.success(), "{question} fails");
        }
        print(question, &mut times)?;
    }
    Ok(())
}

/// Has the plugin read and translate the same from a file: following a request costs hardly more than that alone.
fn from_files(documents: &[&str], size: usize) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    agent::write(folder.path(), "objects.yaml", documents);
    let files = folder.path().display().to_string();
    let url = format!("http://r{}.example.com/", size / 2);
    println!("\n{size} routes, read from a file");
    for (question, words) in [
        ("translate", ["translate", "--to=infra"]),
        ("trace URL", ["trace", &url]),
    ] {
        let mut times: Vec<Duration> = Vec::new();
        for _ in 0..ROUNDS_FROM_FILES {
            let words = ["kubectl-gateway"]
                .into_iter()
                .chain(words)
                .chain(["-f", &files])
                .map(OsString::from)
                .collect();
            let mut out = Vec::new();
            let mut err = Vec::new();
            let started = Instant::now();
            let exit = kubectl_gateway::run(
                words,
                &Environment::default(),
                &mut std::io::empty(),
                &mut out,
                &mut err,
            );
            times.push(started.elapsed());
            ensure!(
                exit == Exit::Success,
                "{question} ends with {}: {}",
                exit.code(),
                String::from_utf8_lossy(&err)
            );
        }
        print(question, &mut times)?;
    }
    Ok(())
}

fn print(question: &str, times: &mut [Duration]) -> anyhow::Result<()> {
    let slowest = times.iter().max().copied().context("it was asked")?;
    println!(
        "{question:>20}  {:>7.1} ms  slowest {:>7.1} ms",
        millis(median(times)),
        millis(slowest)
    );
    Ok(())
}

async fn measure_queries(documents: &[&str], size: usize) -> anyhow::Result<()> {
    let agent = Agent::start(documents).await;
    // It stays connected, as an Envoy does.
    let mut proxy = agent.client("bench/edge");
    proxy
        .until("everything", |received| {
            agent
                .snapshots()
                .get("bench/edge")
                .is_some_and(|snapshot| received.equals(&snapshot.table))
        })
        .await;
    let client = AgentClient::new(agent::channel(&agent.api()).await?).max_decoding_message_size(256 << 20);
    let name = format!("r{}", size / 2);
    let target = || Target {
        kind: "HTTPRoute".to_owned(),
        namespace: "bench".to_owned(),
        name: Some(name.clone()),
    };
    let url = format!("http://{name}.example.com/");
    let request = Request::parse("GET", &url, &[], None).map_err(|why| anyhow!("{why}"))?;
    let request = serde_json::to_vec(&request)?;
    println!("\n{size} routes, asked of a warm agent");
    let mut inspect = InspectClient::new(agent::channel(&agent.api()).await?).max_decoding_message_size(256 << 20);
    let backend = || Target {
        kind: "Service".to_owned(),
        name: Some(format!("s{}", size / 2)),
        ..target()
    };
    let changed = vec![route(size / 2, "w").into_bytes()];
    let questions = [
        "explain, wait",
        "explain service",
        "status",
        "trace URL",
        "trace TYPE/NAME",
        "proxies",
        "graph",
        "snapshot",
        "diff, analyze",
    ];
    for question in questions {
        let mut times: Vec<Duration> = Vec::new();
        for _ in 0..ROUNDS {
            let mut client = client.clone();
            let started = Instant::now();
            match question {
                "explain, wait" => {
                    drop(
                        client
                            .explain(ExplainRequest {
                                targets: vec![target()],
                                ..Default::default()
                            })
                            .await?,
                    );
                }
                "status" => drop(client.status(StatusRequest::default()).await?),
                "trace URL" => {
                    drop(
                        client
                            .trace(TraceRequest {
                                request: request.clone(),
                                gateway: String::new(),
                            })
                            .await?,
                    );
                }
                "explain service" => {
                    drop(
                        client
                            .explain(ExplainRequest {
                                targets: vec![backend()],
                                ..Default::default()
                            })
                            .await?,
                    );
                }
                "proxies" => drop(client.proxies(ProxiesRequest::default()).await?),
                // As many as are drawn one by one.
                "graph" => drop(
                    client
                        .graph(GraphRequest {
                            limit: 30,
                            ..GraphRequest::default()
                        })
                        .await?,
                ),
                "snapshot" => drop(inspect.resources(ResourcesRequest::default()).await?),
                "diff, analyze" => drop(
                    client
                        .preview(PreviewRequest {
                            objects: changed.clone(),
                        })
                        .await?,
                ),
                _ => drop(client.journey(JourneyRequest { target: Some(target()) }).await?),
            }
            times.push(started.elapsed());
        }
        print(question, &mut times)?;
    }
    Ok(())
}
