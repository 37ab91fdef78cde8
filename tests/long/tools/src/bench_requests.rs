//! What the request log costs: two proxies side by side, one with the log and one without.
//!
//! Both Envoys share one core and are loaded at the same time, so other work on the machine slows
//! them alike. A process's memory layout also changes its speed, so the measurement is repeated with new processes.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use gateway_tests::benchmark::{BASE_OBJECTS, route, service};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{get, loopback};
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{host_admin, ports, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::process::{Process, binary, last_lines, raise_file_limit};

const ROUTES: usize = 5_000;
const LISTENERS: u16 = 200;
const CONNECTIONS: usize = 16;
const ROUND: Duration = Duration::from_millis(500);
const IDLE: Duration = Duration::from_secs(10);
/// Light traffic is 60 requests a second, on enough connections to reach every worker.
const LIGHT_PAUSE: Duration = Duration::from_micros(16_667);
const LIGHT_CONNECTIONS: usize = 200;

/// The default access log is written, but the agent doesn't have to relay it.
const ENVOY_PROXY: &str = "envoyProxy:
  telemetry: {accessLog: {settings: [{sinks: [{type: File, file: {path: /dev/null}}]}]}}
";

/// Measures what the request log costs Envoy and the agent.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// How many pairs of proxies are started, one after the other.
    #[arg(long, default_value_t = 12)]
    pairs: usize,
    /// How many rounds of half a second each pair gets for each kind of traffic.
    #[arg(long, default_value_t = 4)]
    rounds: usize,
    /// The worker threads of each proxy.
    #[arg(long, default_value_t = 1)]
    workers: u16,
    /// Disable the log in both proxies, to show the error of the measurement.
    #[arg(long)]
    control: bool,
    /// Run only this part.
    #[arg(long)]
    only: Option<Part>,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Part {
    /// CPU for all kinds of traffic.
    Cpu,
    /// CPU for successful requests only.
    Successes,
    /// CPU and calls with 60 requests a second.
    Light,
    /// Memory with many routes.
    Routes,
    /// Memory and idle CPU with many listeners.
    Listeners,
}

#[derive(Clone, Copy)]
struct Traffic {
    name: &'static str,
    host: &'static str,
    status: &'static str,
    reconnects: bool,
}

const TRAFFIC: [Traffic; 4] = [
    Traffic {
        name: "successes",
        host: "r0",
        status: "200",
        reconnects: false,
    },
    Traffic {
        name: "500 from the backend",
        host: "r0",
        status: "500",
        reconnects: false,
    },
    Traffic {
        name: "404, no route",
        host: "none",
        status: "404",
        reconnects: false,
    },
    Traffic {
        name: "new connections",
        host: "r0",
        status: "200",
        reconnects: true,
    },
];

pub(crate) async fn run(args: &Args) -> anyhow::Result<()> {
    raise_file_limit()?;
    let backend = backend().await?;
    let wanted = |part| args.only.is_none_or(|only| only == part);
    if wanted(Part::Cpu) || wanted(Part::Successes) {
        cpu(args, backend).await?;
    }
    if wanted(Part::Light) {
        light_traffic(args, backend).await?;
    }
    if wanted(Part::Routes) {
        footprint(
            args,
            &format!("{ROUTES} routes, after a request to each"),
            backend,
            ROUTES,
            0,
        )
        .await?;
    }
    if wanted(Part::Listeners) {
        footprint(args, &format!("{LISTENERS} HTTPS listeners"), backend, 1, LISTENERS).await?;
    }
    Ok(())
}

/// One round at one proxy.
#[derive(Clone, Copy)]
struct Sample {
    per_second: f64,
    /// Envoy's CPU time for each request, in microseconds.
    envoy: f64,
    /// The agent's CPU, in percent of one core.
    agent: f64,
}

async fn cpu(args: &Args, backend: u16) -> anyhow::Result<()> {
    // By kind of traffic, pair and round: the samples with and without the log.
    let kinds = if args.only == Some(Part::Successes) {
        1
    } else {
        TRAFFIC.len()
    };
    let mut samples: Vec<Vec<Vec<[Sample; 2]>>> = vec![Vec::new(); kinds];
    for pair in 0..args.pairs {
        let start = |side: u16, is_on: bool| Proxy::start(args, side, is_on, backend, 1, 0);
        let is_swapped = pair % 2 == 1;
        let first = start(0, !is_swapped).await?;
        let second = start(1, is_swapped).await?;
        first.pin()?;
        second.pin()?;
        for (traffic, samples) in TRAFFIC.into_iter().zip(&mut samples) {
            // The first requests open connections and create statistics.
            tokio::try_join!(first.send(traffic, 3_000), second.send(traffic, 3_000))?;
            let mut rounds = Vec::new();
            for _ in 0..args.rounds {
                let (a, b) = tokio::try_join!(first.round(traffic), second.round(traffic))?;
                rounds.push(if is_swapped { [b, a] } else { [a, b] });
            }
            samples.push(rounds);
        }
    }
    println!(
        "\nThe request log at saturation: medians of {} pairs of proxies, {} rounds each",
        args.pairs, args.rounds
    );
    println!("traffic               requests/s  Envoy µs on, off  ratio  (range of pairs)  agent % on, off");
    for (traffic, pairs) in TRAFFIC.iter().zip(&samples) {
        let of = |value: fn(&[Sample; 2]) -> f64| spread(pairs.iter().flatten().map(value))[1];
        let ratio = |rounds: &Vec<[Sample; 2]>| spread(rounds.iter().map(|[on, off]| on.envoy / off.envoy))[1];
        let [low, ratio, high] = spread(pairs.iter().map(ratio));
        println!(
            "{:<21} {:>10.0} {:>10.1} {:>6.1} {ratio:>6.3}  ({low:.3} to {high:.3}) {:>11.1} {:>4.1}",
            traffic.name,
            of(|[on, _]| on.per_second),
            of(|[on, _]| on.envoy),
            of(|[_, off]| off.envoy),
            of(|[on, _]| on.agent),
            of(|[_, off]| off.agent),
        );
    }
    Ok(())
}

/// Prints the cost of light traffic, where a worker's batch has few entries.
async fn light_traffic(args: &Args, backend: u16) -> anyhow::Result<()> {
    let on = Proxy::start(args, 0, true, backend, 1, 0).await?;
    let off = Proxy::start(args, 1, false, backend, 1, 0).await?;
    let (with, without) = tokio::try_join!(on.light_traffic(), off.light_traffic())?;
    println!("\n{:<40} {:>8} {:>8}", "60 requests a second", "log on", "off");
    let rows = ["Envoy's CPU, % of a core", "agent's CPU, % of a core", "calls a second"];
    for ((row, with), without) in rows.iter().zip(with).zip(without) {
        println!("{row:<40} {with:>8.2} {without:>8.2}");
    }
    Ok(())
}

/// The lowest value, the median and the highest.
fn spread(values: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let at = |index: usize| values.get(index).copied().unwrap_or(f64::NAN);
    let last = values.len().saturating_sub(1);
    [at(0), at(last / 2).midpoint(at(last.div_ceil(2))), at(last)]
}

/// Prints memory and idle CPU.
async fn footprint(args: &Args, title: &str, backend: u16, routes: usize, listeners: u16) -> anyhow::Result<()> {
    let on = Proxy::start(args, 0, true, backend, routes, listeners).await?;
    let off = Proxy::start(args, 1, false, backend, routes, listeners).await?;
    let (with, without) = tokio::try_join!(on.footprint(routes), off.footprint(routes))?;
    println!("\n{title:<40} {:>8} {:>8}  ratio", "log on", "off");
    let rows = [
        "Envoy's heap, MiB",
        "Envoy's resident memory, MiB",
        "Envoy's idle CPU, % of a core",
        "agent's memory, MiB",
    ];
    for ((row, with), without) in rows.iter().zip(with).zip(without) {
        println!("{row:<40} {with:>8.2} {without:>8.2} {:>6.3}", with / without);
    }
    Ok(())
}

/// A standalone agent and its Envoy.
struct Proxy {
    host: StandaloneAgent,
    port: u16,
    agent: Process,
    envoy: Process,
    envoy_id: i32,
}

impl Proxy {
    /// `side` is 0 or 1. The two sides have different ports.
    async fn start(
        args: &Args,
        side: u16,
        has_log: bool,
        backend: u16,
        routes: usize,
        listeners: u16,
    ) -> anyhow::Result<Self> {
        let first_listener = side * (LISTENERS + 1);
        let port = ports::listener(first_listener);
        let flags = if has_log && !args.control {
            ""
        } else {
            "runtimeFlags: {disabled: [RequestLog]}\n"
        };
        let program = binary("gateway-agent")?;
        let settings = format!("{ENVOY_PROXY}  concurrency: {}\n{flags}", args.workers);
        let objects = objects(first_listener, backend, routes, listeners).join("\n---\n");
        let host = StandaloneAgent::start_without_field_search(
            &program.to_string_lossy(),
            &envoy::find()?,
            &settings,
            &[&objects],
        );
        let serves = async || match get("r0.example.com/200").send(port).await {
            Ok(response) if response.status == 200 => Ok(()),
            other => Err(other),
        };
        wait::within(Duration::from_mins(2), "a response", serves)
            .await
            .with_context(|| last_lines(&host.log()))?;
        let envoy_id = host_admin::process_id(&host.state()).await?;
        let agent = Process::from_id(host.agent_id().context("the agent has exited")?);
        Ok(Self {
            host,
            port,
            agent,
            envoy: Process::from_id(envoy_id.cast_unsigned()),
            envoy_id,
        })
    }

    /// Moves all of Envoy's threads to the first core that this process may use.
    fn pin(&self) -> anyhow::Result<()> {
        let status = std::fs::read_to_string("/proc/self/status")?;
        let cores = status
            .lines()
            .find_map(|line| line.strip_prefix("Cpus_allowed_list:"))
            .context("no cores")?;
        let core = cores.trim().split([',', '-']).next().unwrap_or("0");
        let mut taskset = Command::new("taskset");
        taskset
            .args(["--all-tasks", "--cpu-list", "--pid", core, &self.envoy_id.to_string()])
            .stdout(Stdio::null());
        ensure!(taskset.status().context("run taskset")?.success(), "taskset failed");
        Ok(())
    }

    async fn send(&self, traffic: Traffic, requests: usize) -> anyhow::Result<usize> {
        self.load(traffic, move |sent| sent * CONNECTIONS < requests).await
    }

    async fn round(&self, traffic: Traffic) -> anyhow::Result<Sample> {
        let envoy = self.envoy.exact_cpu()?;
        let agent = self.agent.exact_cpu()?;
        let started = Instant::now();
        let requests = self.load(traffic, move |_| started.elapsed() < ROUND).await? as f64;
        let seconds = started.elapsed().as_secs_f64();
        Ok(Sample {
            per_second: requests / seconds,
            envoy: (self.envoy.exact_cpu()? - envoy) * 1e6 / requests,
            agent: (self.agent.exact_cpu()? - agent) * 100.0 / seconds,
        })
    }

    /// Sends requests on each connection while `continues` holds for its count, and returns the total.
    async fn load(
        &self,
        traffic: Traffic,
        continues: impl Fn(usize) -> bool + Copy + Send + 'static,
    ) -> anyhow::Result<usize> {
        let mut clients = tokio::task::JoinSet::new();
        let address = loopback(self.port);
        for _ in 0..CONNECTIONS {
            clients.spawn(async move {
                let mut stream = TcpStream::connect(address).await?;
                let mut sent = 0;
                while continues(sent) {
                    if traffic.reconnects && sent > 0 {
                        stream = TcpStream::connect(address).await?;
                    }
                    exchange(&mut stream, traffic.host, traffic.status).await?;
                    sent += 1;
                }
                Ok(sent)
            });
        }
        clients.join_all().await.into_iter().sum()
    }

    /// Envoy's and the agent's CPU in percent of a core, and the log's calls a second.
    async fn light_traffic(&self) -> anyhow::Result<[f64; 3]> {
        let mut streams = Vec::new();
        for _ in 0..LIGHT_CONNECTIONS {
            streams.push(TcpStream::connect(loopback(self.port)).await?);
        }
        // Each worker first connects to the backend and to the agent.
        send_in_turn(&mut streams, 2).await?;

        let calls = self.log_calls().await;
        let envoy = self.envoy.exact_cpu()?;
        let agent = self.agent.exact_cpu()?;
        let started = Instant::now();
        send_in_turn(&mut streams, 6).await?;
        let seconds = started.elapsed().as_secs_f64();
        Ok([
            (self.envoy.exact_cpu()? - envoy) * 100.0 / seconds,
            (self.agent.exact_cpu()? - agent) * 100.0 / seconds,
            (self.log_calls().await - calls) / seconds,
        ])
    }

    /// A proxy without the log lacks this statistic.
    async fn log_calls(&self) -> f64 {
        let name = "cluster.gateway_agent_log.upstream_rq_total";
        host_admin::stat(&self.host.state(), name).await.unwrap_or_default() as f64
    }

    /// Envoy's heap, resident memory and idle CPU, and the agent's memory, after a request to each route.
    async fn footprint(&self, routes: usize) -> anyhow::Result<[f64; 4]> {
        let mut stream = TcpStream::connect(loopback(self.port)).await?;
        for index in 0..routes {
            exchange(&mut stream, &format!("r{index}"), "200").await?;
        }
        tokio::time::sleep(IDLE / 2).await;
        let before = self.envoy.exact_cpu()?;
        tokio::time::sleep(IDLE).await;
        let idle = (self.envoy.exact_cpu()? - before) * 100.0 / IDLE.as_secs_f64();
        let resident = self.envoy.resident()?;
        let heap = host_admin::stat(&self.host.state(), "server.memory_allocated").await? as f64 / f64::from(1 << 20);
        Ok([heap, resident, idle, self.agent.resident()?])
    }
}

/// A Gateway with HTTP on the port of `first_listener` and HTTPS on the next `listeners` ones, and `routes` routes to `backend`.
fn objects(first_listener: u16, backend: u16, routes: usize, listeners: u16) -> Vec<String> {
    let port = ports::listener(first_listener);
    let slice = |index| {
        format!(
            r#"{{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","metadata":{{"name":"s{index}-1","namespace":"bench","labels":{{"kubernetes.io/service-name":"s{index}"}}}},"addressType":"IPv4","ports":[{{"name":"http","port":{backend}}}],"endpoints":[{{"addresses":["127.0.0.1"]}}]}}"#
        )
    };
    // A Gateway has at most 64 listeners of its own.
    let set = |index: u16| {
        format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: {{name: l{index}, namespace: bench}}, \
             spec: {{parentRef: {{name: edge}}, listeners: [{{name: https, protocol: HTTPS, port: {}, \
             tls: {{certificateRefs: [{{name: tls}}]}}}}]}}}}",
            ports::listener(first_listener + 1 + index)
        )
    };
    let own = format!(r#""port":{port}}}],"allowedListeners":{{"namespaces":{{"from":"Same"}}}}"#);
    let mut objects = BASE_OBJECTS
        .map(|object| object.replace(r#""port":80}]"#, &own))
        .to_vec();
    objects.push(secret("bench", "tls", &TestCa::new().certificate("example.com")));
    objects.extend((0..listeners).map(set));
    objects.extend((0..routes).flat_map(|index| [route(index, "v"), service(index), slice(index)]));
    objects
}

/// Sends light traffic: `turns` requests on each of the `streams`.
async fn send_in_turn(streams: &mut [TcpStream], turns: usize) -> anyhow::Result<()> {
    let mut pace = tokio::time::interval(LIGHT_PAUSE);
    for _ in 0..turns {
        for stream in &mut *streams {
            pace.tick().await;
            exchange(stream, "r0", "200").await?;
        }
    }
    Ok(())
}

/// Reads up to the end of a message without a body. Returns whether there was one.
async fn read_head(stream: &mut TcpStream, head: &mut Vec<u8>) -> std::io::Result<bool> {
    head.clear();
    while !head.ends_with(b"\r\n\r\n") {
        if stream.read_buf(head).await? == 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Sends one request. The client and the backend parse almost nothing, so that Envoy is the bottleneck.
async fn exchange(stream: &mut TcpStream, host: &str, status: &str) -> anyhow::Result<()> {
    stream
        .write_all(format!("GET /{status} HTTP/1.1\r\nhost: {host}.example.com\r\n\r\n").as_bytes())
        .await?;
    let mut head = Vec::with_capacity(512);
    read_head(stream, &mut head).await?;
    ensure!(
        head.get(9..12) == Some(status.as_bytes()),
        "expected {status}: {}",
        String::from_utf8_lossy(&head)
    );
    Ok(())
}

/// Starts a backend that responds to `/500` with status 500 and otherwise with 200, and returns its port.
async fn backend() -> anyhow::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let serve = async |mut stream: TcpStream| {
        let mut head = Vec::with_capacity(512);
        while read_head(&mut stream, &mut head).await? {
            let status = if head.starts_with(b"GET /500") {
                "500 Internal Server Error"
            } else {
                "200 OK"
            };
            stream
                .write_all(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").as_bytes())
                .await?;
        }
        std::io::Result::Ok(())
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    Ok(port)
}
