//! The same mistakes in front of a running agent and its Envoy: one of each for all cases, edited in turn.

use std::cell::OnceCell;
use std::time::{Duration, Instant};

use gateway_shared::reports::report::Finding;
use gateway_tests::catalogue_backends::CatalogueBackends;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, free_port};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::mistakes::{MistakeCase, Repair, worst};
use kubectl_gateway::exit::Exit;
use tokio::net::UdpSocket;
use tokio::runtime::Runtime;

use crate::dashboard::start_dashboard;
use crate::mistakes::commands::{self, explain, plugin};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// How long an edit may take until the answer to it is right.
const PATIENCE: Duration = Duration::from_secs(15);

/// How many requests are sent before a query about traffic.
const REQUESTS: usize = 6;

/// An agent, its Envoy and the backends.
pub(crate) struct LiveAgent<'a> {
    host: StandaloneAgent,
    runtime: Runtime,
    _backends: CatalogueBackends,
    /// The CA of the cases' certificates.
    authority: &'a TestCa,
    /// What the ports and addresses of the cases are here.
    substitutions: Vec<(String, String)>,
    /// How many manifests were written.
    written: usize,
    /// The port and path of the dashboard, which is opened on first use.
    dashboard: OnceCell<(u16, String)>,
}

impl<'a> LiveAgent<'a> {
    /// Starts everything.
    pub(crate) fn start(authority: &'a TestCa) -> Self {
        let program = envoy::binary();
        let runtime = Runtime::new().expect("a runtime");
        let backends = runtime.block_on(CatalogueBackends::start(authority));
        let listeners = [8080, 8443, 9000, 9001].map(|port| (port, free_port()));
        let ports = listeners.iter().chain(&backends.ports).map(|(port, here)| (port.to_string(), here.to_string()));
        let substitutions = ports.chain([("10.1.0.4".to_owned(), "127.0.0.1".to_owned())]).collect();
        let host = StandaloneAgent::start(AGENT, &program, &[]);
        Self { host, runtime, _backends: backends, authority, substitutions, written: 0, dashboard: OnceCell::new() }
    }

    /// What is wrong with the agent's answer to `case`, or with what its fix does.
    pub(crate) fn check(&mut self, case: &MistakeCase) -> Result<(), String> {
        self.break_and_fix(case).map_err(|why| format!("{why}\nthe agent's last words:\n{}", self.log_tail()))
    }

    fn break_and_fix(&mut self, case: &MistakeCase) -> Result<(), String> {
        let case = case.clone().live().with_replacements(&self.substitutions);
        self.write_and_wait(&case.good)?;
        if case.needs_traffic() {
            self.settle(&case.good)?;
        }
        self.wait_until_request_succeeds(&case).map_err(|why| format!("live, before the mistake is made, {why}"))?;
        self.write(&case.broken);
        let api = self.host.api();
        let agent = ["--agent", api.as_str()];
        if case.needs_traffic() {
            self.check_traffic_verdict(&case, &agent)
        } else {
            retry_until_ok(|| case.check_report(&explain(&case, &agent, "")?.1))
        }
        .map_err(|why| format!("live, {why}"))?;
        match case.head.repair {
            Repair::ByHand => self.write(&case.good),
            Repair::AsPrinted => commands::apply_fix(&case, &agent)?,
        }
        self.wait_until_request_succeeds(&case).map_err(|why| format!("live, after the fix, {why}"))?;
        retry_until_ok(|| {
            self.send(&case, if case.needs_traffic() { REQUESTS } else { 0 });
            match explain(&case, &agent, "")? {
                (Exit::Success, report) if worst(&report).is_none() => {
                    // The Gateway can have a warning about requests that matched no Route before the fix.
                    commands::ensure_no_problems(&commands::status_rows(&agent, "")?).inspect_err(|_| {
                        self.send(&case, REQUESTS);
                    })
                }
                // The test's client never logs in, so enough of its requests cause this warning.
                (Exit::Success, report) if worst(&report).is_some_and(|(_, it)| is_missing_login(it)) => Ok(()),
                (exit, report) => {
                    // Only successes end a warning about the requests that failed before the fix.
                    let is_of_traffic = worst(&report).is_some_and(|(_, it)| it.code.starts_with("EGX-5"));
                    self.send(&case, if exit == Exit::Success && is_of_traffic { REQUESTS } else { 0 });
                    Err(format!("explain ends with {exit:?}: {:#?}", worst(&report)))
                }
            }
        })
        .and_then(|()| if case.needs_traffic() { self.commands_agree(&case, &agent, Exit::Success) } else { Ok(()) })
        .map_err(|why| format!("live, after the fix, {why}"))
    }

    /// If every request fails, the first query has to be right, and no command may show the Route as serving.
    fn check_traffic_verdict(&self, case: &MistakeCase, agent: &[&str]) -> Result<(), String> {
        let judged = || case.check_report(&explain(case, agent, "")?.1);
        if case.head.answer.severity == "warning" {
            retry_until_ok(|| {
                self.send(case, REQUESTS);
                judged()
            })?;
            return if case.head.answer.code == "EGX-5118" { self.denials_are_counted(case, agent) } else { Ok(()) };
        }
        // Envoy's workers switch to a new configuration one by one. Mixed results take a longer run to outweigh.
        let mut requests = REQUESTS;
        retry_until_ok(|| match self.send(case, requests) {
            0 => Ok(()),
            _ => {
                requests = 4 * REQUESTS;
                Err("requests succeed".to_owned())
            }
        })?;
        judged()?;
        self.commands_agree(case, agent, Exit::Problem)
    }

    /// Whether every command that judges the Route ends with `expected`, and the dashboard shows the same verdict.
    fn commands_agree(&self, case: &MistakeCase, agent: &[&str], expected: Exit) -> Result<(), String> {
        exits_agree(case, agent, expected)?;
        let (port, path) = self.dashboard.get_or_init(|| start_dashboard(&self.host.api()));
        let ask = get(&format!("127.0.0.1{path}object?kind=HTTPRoute&namespace=shop&name=checkout"));
        let page = self.runtime.block_on(ask.send(*port)).map_err(|error| format!("the dashboard: {error:#}"))?;
        let is_broken = page.body.contains("not serving correctly");
        if page.status == 200 && is_broken == (expected != Exit::Success) {
            return Ok(());
        }
        Err(format!("the commands end with {expected:?}, but the dashboard responds {}:\n{}", page.status, page.body))
    }

    /// `stats` shows the requests that a policy denies as the Route's.
    fn denials_are_counted(&self, case: &MistakeCase, agent: &[&str]) -> Result<(), String> {
        let args = [&["stats", "httproute/checkout", "-n", "shop", "-o", "json"], agent].concat();
        let (_, out, err) = std::thread::scope(|scope| {
            let stats = scope.spawn(|| plugin(&args, ""));
            while !stats.is_finished() {
                self.send(case, 1);
                std::thread::sleep(Duration::from_millis(100));
            }
            stats.join().expect("the plugin doesn't panic")
        });
        let traffic: serde_json::Value = serde_json::from_str(&out).map_err(|_| format!("{out}{err}"))?;
        let refused = traffic.pointer("/routes/0/clientErrors").and_then(serde_json::Value::as_f64);
        if refused.is_some_and(|it| it > 0.0) { Ok(()) } else { Err(format!("stats counts no denial: {out}")) }
    }

    /// Sends the case's request `times` times, and returns how many succeeded.
    fn send(&self, case: &MistakeCase, times: usize) -> usize {
        (0..times).filter(|_| self.runtime.block_on(send_request(case, self.authority)).is_ok()).count()
    }

    /// The end of the agent's log.
    fn log_tail(&self) -> String {
        let log = self.host.log();
        // Requests fill it, one a line.
        let lines: Vec<&str> = log.lines().filter(|line| !line.contains("\"response_code\"")).collect();
        lines.get(lines.len().saturating_sub(20)..).unwrap_or_default().join("\n")
    }

    /// Writes `manifests` and waits until the agent has read them. A Route without parents, with a new name each time,
    /// identifies the edit.
    fn write_and_wait(&mut self, manifests: &str) -> Result<(), String> {
        self.written += 1;
        let name = format!("edit-{}", self.written);
        let mark = format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: edits}}\nspec: {{}}\n"
        );
        self.host.write("objects.yaml", &[manifests, &mark]);
        let api = self.host.api();
        retry_until_ok(|| {
            let (_, out, err) = plugin(&["explain", "HTTPRoute", &name, "-n", "edits", "--agent", &api], "");
            if out.contains("EGX-1101") { Ok(()) } else { Err(format!("the agent doesn't read the file: {out}{err}")) }
        })
    }

    /// Waits until the objects of the previous case are gone from the proxy: they serve for a moment after they have left the file.
    fn settle(&mut self, manifests: &str) -> Result<(), String> {
        let (mark, api) = (format!("edit-{}", self.written), self.host.api());
        self.write_and_wait(manifests)?;
        retry_until_ok(|| {
            let (_, gone, _) = plugin(&["explain", "HTTPRoute", &mark, "-n", "edits", "--agent", &api], "");
            let (exit, out, err) = plugin(&["wait", "gateway/edge", "-n", "infra", "--for=acked", "--agent", &api], "");
            if gone.contains("EGX-9101") && exit == Exit::Success { Ok(()) } else { Err(format!("{gone}{out}{err}")) }
        })
    }

    fn write(&self, manifests: &str) {
        self.host.write("objects.yaml", &[manifests]);
    }

    /// Whether what should answer does.
    fn wait_until_request_succeeds(&self, case: &MistakeCase) -> Result<(), String> {
        let url = &case.head.request;
        retry_until_ok(|| {
            self.runtime.block_on(send_request(case, self.authority)).map_err(|why| format!("{url}: {why}"))
        })
    }
}

fn is_missing_login(finding: &Finding) -> bool {
    finding.code == "EGX-5118" && finding.path.as_deref() == Some("spec.oidc")
}

/// Whether every command that judges the Route ends with `expected`.
fn exits_agree(case: &MistakeCase, agent: &[&str], expected: Exit) -> Result<(), String> {
    let headers = case.headers().flat_map(|(name, value)| ["-H".to_owned(), format!("{name}: {value}")]);
    let headers: Vec<String> = headers.collect();
    let trace = [vec!["trace", &case.head.request], headers.iter().map(String::as_str).collect()].concat();
    let mut commands = vec![
        vec!["status", "httproute/checkout", "-n", "shop"],
        vec!["wait", "httproute/checkout", "-n", "shop", "--timeout", "1s"],
        vec!["check"],
        trace.clone(),
    ];
    // A live trace sends no body.
    commands.extend((case.head.body == 0).then(|| [trace, vec!["--live"]].concat()));
    for args in commands {
        let (exit, out, err) = plugin(&[&args, agent].concat(), "");
        let names_cause =
            expected == Exit::Success || args.first() != Some(&"trace") || out.contains(&case.head.answer.code);
        if (exit == Exit::Success) != (expected == Exit::Success) || !names_cause {
            return Err(format!("`{}` ends with {exit:?}:\n{out}{err}", args.join(" ")));
        }
    }
    Ok(())
}

/// Sends the case's request once.
async fn send_request(case: &MistakeCase, authority: &TestCa) -> Result<(), String> {
    let url = &case.head.request;
    let (scheme, rest) = url.split_once("://").ok_or("it has no scheme")?;
    let (place, path) = rest.split_once('/').ok_or("it has no path")?;
    let (host, port) = place.rsplit_once(':').ok_or("it has no port")?;
    let port: u16 = port.parse().map_err(|_| "its port is no number")?;
    let ask = case.request_for(&format!("{host}/{path}"));
    let answer = match scheme {
        "http" | "tcp" => ask.send(port).await,
        "https" => ask.over_tls(port, authority.client_config()).await,
        "udp" => return udp_round_trip(port).await.map_err(|error| error.to_string()),
        _ => return Err(format!("nobody knows how to ask {scheme}")),
    };
    match answer {
        Ok(answer) if answer.status < 400 => Ok(()),
        Ok(answer) => Err(format!("answers {} {}", answer.status, answer.body)),
        Err(error) => Err(format!("{error:#}")),
    }
}

/// Sends a datagram and waits a moment for the same back.
async fn udp_round_trip(port: u16) -> std::io::Result<()> {
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.connect(("127.0.0.1", port)).await?;
    socket.send(b"anybody there?").await?;
    tokio::time::timeout(Duration::from_millis(200), socket.recv(&mut [0; 64])).await??;
    Ok(())
}

/// Repeats `attempt` until it succeeds. After [`PATIENCE`], returns its last error.
fn retry_until_ok(mut attempt: impl FnMut() -> Result<(), String>) -> Result<(), String> {
    let start = Instant::now();
    loop {
        match attempt() {
            Ok(()) => return Ok(()),
            Err(why) if start.elapsed() > PATIENCE => return Err(why),
            Err(_) => std::thread::sleep(Duration::from_millis(10)),
        }
    }
}
