//! One mistake in front of a running agent and its Envoy.

use std::cell::{Cell, OnceCell};
use std::time::{Duration, Instant};

use gateway_findings::report::Report;
use gateway_plugin_input::exit::Exit;
use gateway_tests::catalogue_backends::CatalogueBackends;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::mistakes::{MistakeCase, Repair, worst};
use gateway_tests::plugin::{self, plugin, start_dashboard};
use gateway_tests::wait::{self, WAIT_TIMEOUT};
use gateway_tests::{envoy, ports};
use tokio::net::UdpSocket;
use tokio::runtime::Runtime;

use crate::{commands, fix_cases, views};

pub(crate) const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The listener ports of the catalog, each with the port that replaces it.
const LISTENERS: [(u16, u16); 4] = [
    (8080, ports::HTTP),
    (8443, ports::HTTPS),
    (9000, ports::listener(0)),
    (9001, ports::listener(1)),
];

/// How many requests are sent before a query about traffic.
const REQUESTS: usize = 6;

/// The age at which failed requests are sent again. A verdict ignores those that are older than 30 s.
const STALE_AFTER: Duration = Duration::from_secs(10);

/// What is wrong with the agent's answer to `case`, or with what its fix does. `authority` signed its certificates.
pub(crate) fn check(case: MistakeCase, authority: TestCa) -> Result<(), String> {
    let live = LiveCase::start(case, authority);
    live.break_and_fix()
        .map_err(|why| format!("{why}\nthe end of the agent's log:\n{}", log_tail(&live.host)))
}

/// The address and the ports of the catalog, each with what replaces it on this host.
pub(crate) fn local_addresses(backends: &CatalogueBackends) -> Vec<(String, String)> {
    let mut replacements = vec![("10.1.0.4".to_owned(), "127.0.0.1".to_owned())];
    for (port, here) in LISTENERS.iter().chain(&backends.ports) {
        replacements.push((port.to_string(), here.to_string()));
    }
    replacements
}

/// A case with its agent, its Envoy and the backends.
pub(crate) struct LiveCase {
    pub(crate) case: MistakeCase,
    pub(crate) host: StandaloneAgent,
    /// The address of the agent's API.
    api: String,
    pub(crate) runtime: Runtime,
    _backends: CatalogueBackends,
    /// The CA of the case's certificates.
    pub(crate) authority: TestCa,
    /// When the last request ended.
    last_request: Cell<Instant>,
    /// The port and path of the dashboard, which is opened on first use.
    dashboard: OnceCell<(u16, String)>,
}

impl LiveCase {
    /// Starts everything, on the manifests without the mistake.
    fn start(case: MistakeCase, authority: TestCa) -> Self {
        Self::start_with(case, authority, |case, _, _| case)
    }

    /// Like [`Self::start`], with the case that `extend` makes of the one for this host.
    pub(crate) fn start_with(
        case: MistakeCase,
        authority: TestCa,
        extend: impl FnOnce(MistakeCase, &CatalogueBackends, &TestCa) -> MistakeCase,
    ) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let backends = runtime.block_on(CatalogueBackends::start(&authority));
        let replacements = local_addresses(&backends);
        let case = extend(case.live().with_replacements(&replacements), &backends, &authority);
        let host = StandaloneAgent::start(AGENT, &envoy::binary(), &[&case.good]);
        Self {
            case,
            api: host.api(),
            host,
            runtime,
            _backends: backends,
            authority,
            last_request: Cell::new(Instant::now()),
            dashboard: OnceCell::new(),
        }
    }

    fn break_and_fix(&self) -> Result<(), String> {
        self.wait_until_request_succeeds("serving")
            .map_err(|why| format!("live, before the mistake is made, {why}"))?;
        self.host.write("objects.yaml", &[&self.case.broken]);
        self.check_diagnosis().map_err(|why| format!("live, {why}"))?;
        match self.case.head.repair {
            Repair::ByHand => {
                fix_cases::ensure_no_untested_patch(&self.case, &self.explain()?.1)?;
                self.host.write("objects.yaml", &[&self.case.good]);
            }
            Repair::AsPrinted => commands::apply_fix(&self.case, &self.agent())?,
        }
        self.check_recovery()
            .map_err(|why| format!("live, after the fix, {why}"))
    }

    fn check_diagnosis(&self) -> Result<(), String> {
        if !self.case.needs_traffic() {
            poll("the finding", || self.case.check_report(&self.explain()?.1))?;
            return self.check_views();
        }
        self.wait_for_gateway("acked")?;
        if self.case.head.answer.severity != "warning" {
            return self.check_outage();
        }
        poll("the warning", || {
            self.send(REQUESTS);
            self.case.check_report(&self.explain()?.1)
        })?;
        if self.case.head.answer.code == "EGX-5118" {
            poll("denials in `stats`", || self.denials_are_counted())?;
        }
        Ok(())
    }

    /// All views agree, at the agent and in its support bundle.
    fn check_views(&self) -> Result<(), String> {
        // The state is unknown until the proxy has the edit.
        let of_agent = poll("one diagnosis", || {
            let diagnosis = views::agreed(&self.case, &self.agent(), "")?;
            if diagnosis.1.is_none() {
                return Err("no problem decides the state".to_owned());
            }
            // An edit of the bootstrap starts a second Envoy, which has yet to get the configuration.
            let envoys = self.host.envoy_directories().map_err(|error| error.to_string())?;
            if envoys.len() > 1 {
                return Err("one Envoy is replacing another".to_owned());
            }
            Ok(diagnosis)
        })?;
        let folder = tempfile::tempdir().expect("a folder");
        let bundle = folder.path().join("bundle.tar.gz").display().to_string();
        let objects = self.host.objects().display().to_string();
        let (_, _, err) = plugin(&["bundle", "-o", &bundle, "-f", &objects, "--agent", &self.api], "");
        match views::agreed(&self.case, &["--from", &bundle], "") {
            Ok(of_bundle) if of_bundle == of_agent => Ok(()),
            of_bundle => Err(format!(
                "the agent has {of_agent:?}, and its bundle {of_bundle:?}\n{err}"
            )),
        }
    }

    /// If every request fails, the first report that counts them is an error, and no command shows the Route as serving.
    fn check_outage(&self) -> Result<(), String> {
        let failed = self.send_until_all_fail()?;
        let report = poll("the finding", || {
            let (exit, report) = self.explain()?;
            let is_missed = exit == Exit::Success && failed_requests(&report) >= failed as u64;
            if !is_missed {
                // The proxy's log or a probe of the backend may be late.
                self.case.check_report(&report)?;
            }
            Ok(report)
        })?;
        self.case.check_report(&report)?;
        self.commands_agree(Exit::Problem)
    }

    /// The request succeeds, and no object has an error or a warning.
    fn check_recovery(&self) -> Result<(), String> {
        if !self.case.needs_traffic() {
            self.wait_until_request_succeeds("serving")?;
            return poll("no finding", || self.ensure_healthy());
        }
        // A verdict on failed requests lasts until others succeed.
        self.wait_until_request_succeeds("acked")?;
        poll("no finding", || {
            self.send(REQUESTS);
            self.ensure_healthy()
        })?;
        self.commands_agree(Exit::Success)
    }

    fn ensure_healthy(&self) -> Result<(), String> {
        let (exit, report) = self.explain()?;
        if exit != Exit::Success || worst(&report).is_some() {
            return Err(format!("explain ends with {exit:?}: {:#?}", worst(&report)));
        }
        commands::ensure_no_problems(&commands::status_rows(&self.agent(), "")?)
    }

    /// Whether every command that judges the Route ends with `expected`, and the dashboard shows the same verdict.
    fn commands_agree(&self, expected: Exit) -> Result<(), String> {
        let mut headers = Vec::new();
        for (name, value) in self.case.headers() {
            headers.extend(["-H".to_owned(), format!("{name}: {value}")]);
        }
        let mut trace = vec!["trace", &self.case.head.request];
        trace.extend(headers.iter().map(String::as_str));
        let mut commands = vec![
            vec!["status", "httproute/checkout", "-n", "shop"],
            vec!["wait", "httproute/checkout", "-n", "shop", "--timeout", "1ms"],
            vec!["check"],
            trace.clone(),
        ];
        // A live trace sends no body.
        if self.case.head.body == 0 {
            commands.push([trace, vec!["--live"]].concat());
        }
        for args in commands {
            self.keep_outage_recent(expected)?;
            self.command_agrees(&args, expected)?;
        }
        self.keep_outage_recent(expected)?;
        self.dashboard_agrees(expected)
    }

    fn command_agrees(&self, args: &[&str], expected: Exit) -> Result<(), String> {
        let (exit, out, err) = plugin(&[args, &self.agent()].concat(), "");
        let must_name_cause = expected != Exit::Success && args.first() == Some(&"trace");
        let lacks_cause = must_name_cause && !out.contains(&self.case.head.answer.code);
        if (exit == Exit::Success) != (expected == Exit::Success) || lacks_cause {
            return Err(format!("`{}` ends with {exit:?}:\n{out}{err}", args.join(" ")));
        }
        Ok(())
    }

    fn dashboard_agrees(&self, expected: Exit) -> Result<(), String> {
        let (port, path) = self.dashboard.get_or_init(|| start_dashboard(&self.api));
        let ask = get(&format!(
            "127.0.0.1{path}object?kind=HTTPRoute&namespace=shop&name=checkout"
        ));
        let page = self
            .runtime
            .block_on(ask.send(*port))
            .map_err(|error| format!("the dashboard: {error:#}"))?;
        let has_state = |state: &str| {
            page.body
                .contains(&format!(r#"<div class="answer"><p><span class="state {state}">"#))
        };
        let is_broken = has_state("broken") || has_state("starting");
        if page.status == 200 && is_broken == (expected != Exit::Success) {
            return Ok(());
        }
        Err(format!(
            "the commands end with {expected:?}, but the dashboard responds {}:\n{}",
            page.status, page.body
        ))
    }

    /// On a slow machine, the commands together take longer than a request is recent.
    fn keep_outage_recent(&self, expected: Exit) -> Result<(), String> {
        if expected == Exit::Problem && self.last_request.get().elapsed() > STALE_AFTER {
            self.send_until_all_fail()?;
        }
        Ok(())
    }

    /// `stats` shows the requests that a policy denies while it measures as the Route's.
    fn denials_are_counted(&self) -> Result<(), String> {
        let args = [
            "stats",
            "httproute/checkout",
            "-n",
            "shop",
            "-o",
            "json",
            "--agent",
            &self.api,
        ];
        let (_, out, err) = std::thread::scope(|scope| {
            let stats = scope.spawn(|| plugin(&args, ""));
            let finished = poll("the end of `stats`", || {
                self.send(1);
                if stats.is_finished() {
                    Ok(())
                } else {
                    Err("it runs".to_owned())
                }
            });
            finished.map(|()| stats.join().expect("the plugin doesn't panic"))
        })?;
        let traffic: serde_json::Value = serde_json::from_str(&out).map_err(|_| format!("{out}{err}"))?;
        let refused = traffic
            .pointer("/routes/0/clientErrors")
            .and_then(serde_json::Value::as_f64);
        if refused.is_some_and(|rate| rate > 0.0) {
            Ok(())
        } else {
            Err(format!("stats counts no denial: {out}"))
        }
    }

    /// Sends requests until a whole series fails, and returns its length.
    fn send_until_all_fail(&self) -> Result<usize, String> {
        let mut requests = REQUESTS;
        poll("an outage", || {
            if self.send(requests) == 0 {
                return Ok(requests);
            }
            // The old listener serves until the new one is ready. Mixed results take a longer series to outweigh.
            requests = 4 * REQUESTS;
            Err("requests succeed".to_owned())
        })
    }

    /// Sends the case's request `times` times, and returns how many succeeded.
    pub(crate) fn send(&self, times: usize) -> usize {
        let mut succeeded = 0;
        for _ in 0..times {
            if self.runtime.block_on(send_request(&self.case, &self.authority)).is_ok() {
                succeeded += 1;
            }
        }
        self.last_request.set(Instant::now());
        succeeded
    }

    /// Sends no request before the Gateway has reached `goal`: those that fail until then would be a true finding.
    pub(crate) fn wait_until_request_succeeds(&self, goal: &str) -> Result<(), String> {
        self.wait_for_gateway(goal)?;
        poll(&self.case.head.request, || {
            self.runtime.block_on(send_request(&self.case, &self.authority))
        })
    }

    /// Waits until the Gateway has reached `goal` with the last edit.
    fn wait_for_gateway(&self, goal: &str) -> Result<(), String> {
        plugin::wait_for(&self.host, &["gateway/edge", "-n", "infra", "--for", goal])
            .map_err(|error| format!("{error:#}"))
    }

    fn explain(&self) -> Result<(Exit, Report), String> {
        commands::explain(&self.case, &self.agent(), "")
    }

    /// The flag that selects the agent.
    pub(crate) fn agent(&self) -> [&str; 2] {
        ["--agent", &self.api]
    }
}

/// The end of the agent's log.
pub(crate) fn log_tail(agent: &StandaloneAgent) -> String {
    let log = agent.log();
    // Requests fill it, one a line.
    let lines: Vec<&str> = log.lines().filter(|line| !line.contains("\"response_code\"")).collect();
    lines
        .get(lines.len().saturating_sub(20)..)
        .unwrap_or_default()
        .join("\n")
}

/// How many of the Route's requests `report` counts as not served.
fn failed_requests(report: &Report) -> u64 {
    let counts = report.layers.iter().flat_map(|layer| &layer.stages);
    let of_route = counts.filter(|counts| counts.listener.is_empty());
    of_route.map(|counts| counts.total - counts.passed).sum()
}

/// Sends the case's request once.
async fn send_request(case: &MistakeCase, authority: &TestCa) -> Result<(), String> {
    match send_to_url(&case.head.request, |url| case.request_for(url), authority).await? {
        Some(answer) if answer.status >= 400 => Err(format!("answers {} {}", answer.status, answer.body)),
        _ => Ok(()),
    }
}

/// Sends the request that `request_for` makes of the host and path of `url`. The echo of a datagram is `None`.
pub(crate) async fn send_to_url(
    url: &str,
    request_for: impl Fn(&str) -> TestRequest,
    authority: &TestCa,
) -> Result<Option<TestResponse>, String> {
    let (scheme, rest) = url.split_once("://").ok_or("it has no scheme")?;
    let (place, path) = rest.split_once('/').ok_or("it has no path")?;
    let (host, port) = place.rsplit_once(':').ok_or("it has no port")?;
    let port: u16 = port.parse().map_err(|_| "its port is no number")?;
    let ask = request_for(&format!("{host}/{path}"));
    let answer = match scheme {
        "http" | "tcp" => ask.send(port).await,
        "https" => ask.over_tls(port, authority.client_config()).await,
        "udp" => {
            return udp_round_trip(port)
                .await
                .map(|()| None)
                .map_err(|error| error.to_string());
        }
        _ => return Err(format!("the test has no client for {scheme}")),
    };
    answer.map(Some).map_err(|error| format!("{error:#}"))
}

/// Sends a datagram and waits a moment for the same back.
async fn udp_round_trip(port: u16) -> std::io::Result<()> {
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.connect(("127.0.0.1", port)).await?;
    socket.send(b"anybody there?").await?;
    tokio::time::timeout(Duration::from_secs(2), socket.recv(&mut [0; 64])).await??;
    Ok(())
}

/// [`wait::blocking`], for errors that are text of several lines.
pub(crate) fn poll<T>(what: &str, mut attempt: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    wait::blocking(WAIT_TIMEOUT, what, || attempt().map_err(anyhow::Error::msg)).map_err(|error| error.to_string())
}
