//! `logs`: the proxy logs for a Gateway or a Route, or their failed requests.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use futures::stream::{BoxStream, select_all};
use futures::{AsyncBufReadExt as _, StreamExt as _};
use gateway_api::kinds::is_route_kind;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_evidence::login_failure::line_without_quotes;
use gateway_findings::escape::one_line;
use gateway_findings::shell::ShellCommand;
use gateway_inspect::access_log::{AccessLogReader, AccessLogRequest, AccessLogSetup, LogSelection, SEARCHED_TAIL};
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_proto::v1::logs_response::What;
use gateway_proto::v1::{LogLines, LogsRequest, Pods, Target};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::LogParams;

use super::read_lines::{OVERLAP, ReadLines};
use super::{require_visible_proxies, single_target};
use crate::args::connection::ConnectionFlags;
use crate::args::inspect::logs::Logs;
use crate::client::{AgentLocation, QueryClient};
use crate::cluster::{self, Cluster, failure_from_kube_error};
use crate::installation::live::list_typed;
use crate::offline::now;
use crate::render::inspect::requests::{failures_summary, request_line};
use crate::render::printer::Printer;
use crate::render::style::Style;
use crate::render::text::width;

/// The default for `--tail` without a filter.
const DEFAULT_TAIL: u32 = 100;

/// The name of the proxy container.
const ENVOY: &str = "envoy";

/// An event from reading logs.
pub(in crate::commands) enum LogEvent {
    /// The number of proxies that lines will come from.
    Sources(usize),
    /// The access logs of a fleet. It comes before the fleet's lines.
    Setup(AccessLogSetup),
    Lines(LogLines),
    /// Why one of several logs can't be read, or was cut short.
    Unread(String),
}

/// Prints the proxy logs.
///
/// # Errors
/// When an argument is invalid, the agent doesn't respond, or reading the pods' logs is forbidden.
pub fn run(args: &Logs, printer: &mut Printer<'_>) -> CommandResult {
    let Logs {
        object,
        namespace,
        follow,
        failed,
        since,
        tail,
        agent,
    } = args;
    let client = QueryClient::new(agent)?.or_cluster_if_installed(agent, namespace.namespace.as_deref(), printer)?;
    let target = single_target(object, &namespace.into(), &client)?;

    let wanted = selection(&client, target.as_ref(), *since);
    let is_filtered = *failed || wanted.route.is_some() || since.is_some();
    let (read_lines, kept_matches) = match *tail {
        Some(matches @ 1..) if is_filtered => (matches.max(SEARCHED_TAIL), usize::try_from(matches).ok()),
        Some(lines) => (lines, None),
        None if is_filtered => (SEARCHED_TAIL, None),
        None => (DEFAULT_TAIL, None),
    };
    let search = LogSearch {
        client: &client,
        connection: &agent.connection,
        request: LogsRequest {
            target,
            tail: read_lines.into(),
            follow: *follow,
        },
        since: *since,
        kept_matches,
    };
    if *failed {
        print_failed(&search, wanted, printer)
    } else {
        print_lines(&search, &wanted, printer)
    }
}

/// One run of the command.
struct LogSearch<'a> {
    client: &'a QueryClient<'a>,
    connection: &'a ConnectionFlags,
    request: LogsRequest,
    since: Option<Duration>,
    /// How many of the matches that are already logged are printed; `None` for all.
    kept_matches: Option<usize>,
}

impl LogSearch<'_> {
    /// Whether matches are printed as they are read, from the first one.
    const fn is_streamed(&self) -> bool {
        self.request.follow && self.kept_matches.is_none()
    }

    /// Reads the logs up to the present or, if it [is streamed](Self::is_streamed), without end.
    fn read(&self, mut each: impl FnMut(LogEvent) -> Result<(), Failure>) -> Result<ReadLines, Failure> {
        let request = LogsRequest {
            follow: self.is_streamed(),
            ..self.request.clone()
        };
        let mut seen = ReadLines::default();
        read(self.client, self.connection, request, self.since, |event| {
            if let LogEvent::Lines(log) = &event {
                seen.add(log);
            }
            each(event)
        })?;
        Ok(seen)
    }

    /// With `--follow`, continues after the lines that were `seen`.
    fn follow(
        &self,
        mut seen: ReadLines,
        mut each: impl FnMut(LogEvent) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if !self.request.follow || self.is_streamed() {
            return Ok(());
        }
        let request = LogsRequest {
            tail: OVERLAP as u64,
            ..self.request.clone()
        };
        read(self.client, self.connection, request, self.since, |mut event| {
            if let LogEvent::Lines(log) = &mut event {
                seen.remove_from(log);
            }
            each(event)
        })
    }

    /// Drops all but the last of `matches`, as `--tail` asks.
    fn keep_last<T>(&self, matches: &mut Vec<T>) {
        let excess = matches.len().saturating_sub(self.kept_matches.unwrap_or(usize::MAX));
        matches.drain(..excess);
    }
}

/// Prints the lines that are `wanted`. Only on a terminal, a request is shortened to one line of the screen.
fn print_lines(search: &LogSearch<'_>, wanted: &LogSelection, printer: &mut Printer<'_>) -> CommandResult {
    let mut lines = MatchingLines::new(&printer.style);
    let seen = search.read(|event| {
        lines.add(event, wanted, printer);
        if search.kept_matches.is_none() {
            lines.print(printer)?;
        }
        Ok(())
    })?;
    lines.unprinted.sort_by_key(|(at, _)| *at);
    search.keep_last(&mut lines.unprinted);
    lines.print(printer)?;
    search.follow(seen, |event| {
        lines.add(event, wanted, printer);
        lines.print(printer)
    })?;

    if lines.printed == 0 {
        printer.note(if wanted.route.is_some() {
            "no recent log line mentions the Route: it had no recent requests, or the access log format \
             lacks %ROUTE_NAME%"
        } else {
            "nothing was logged"
        });
    }
    Ok(Exit::Success)
}

/// Prints the failed requests, the oldest first, or with `--follow` as they arrive.
fn print_failed(search: &LogSearch<'_>, wanted: LogSelection, printer: &mut Printer<'_>) -> CommandResult {
    let mut reader = AccessLogReader::new(wanted);
    let mut warnings = GapWarnings::default();
    let mut unprinted = Vec::new();
    let mut failed = 0;
    let mut failures_in = |event: LogEvent, reader: &mut AccessLogReader| {
        let mut requests = requests_in(event, reader);
        requests.retain(AccessLogRequest::has_failed);
        failed += requests.len();
        requests
    };
    let seen = search.read(|event| {
        unprinted.extend(failures_in(event, &mut reader));
        if search.is_streamed() {
            warnings.print_new(&reader, printer);
            print_requests(&mut unprinted, printer)?;
        }
        Ok(())
    })?;

    unprinted.sort_by_key(|request| request.at);
    search.keep_last(&mut unprinted);
    print_requests(&mut unprinted, printer)?;
    warnings.print_new(&reader, printer);
    search.follow(seen, |event| {
        print_requests(&mut failures_in(event, &mut reader), printer)?;
        warnings.print_new(&reader, printer);
        Ok(())
    })?;
    printer.note(&failures_summary(failed, reader.coverage(), warnings.is_any()));
    Ok(if failed == 0 && warnings.is_any() {
        Exit::Undetermined
    } else {
        Exit::Success
    })
}

/// Prints `requests`, and removes them.
fn print_requests(requests: &mut Vec<AccessLogRequest>, printer: &mut Printer<'_>) -> Result<(), Failure> {
    for request in requests.drain(..) {
        printer.data(&request_line(&request, &printer.style))?;
    }
    Ok(())
}

/// Which gaps of a reader were printed.
#[derive(Default)]
struct GapWarnings {
    gaps: usize,
    has_unparsed: bool,
}

impl GapWarnings {
    fn print_new(&mut self, reader: &AccessLogReader, printer: &mut Printer<'_>) {
        for gap in reader.gaps().iter().skip(self.gaps) {
            printer.warning(gap);
        }
        self.gaps = reader.gaps().len();
        if !self.has_unparsed
            && let Some(gap) = reader.unparsed_gap()
        {
            printer.warning(&gap);
            self.has_unparsed = true;
        }
    }

    const fn is_any(&self) -> bool {
        self.gaps > 0 || self.has_unparsed
    }
}

/// Passes `event` to `reader`, and returns the selected requests in it.
pub(super) fn requests_in(event: LogEvent, reader: &mut AccessLogReader) -> Vec<AccessLogRequest> {
    match event {
        LogEvent::Lines(log) => return log.lines.iter().filter_map(|line| reader.read(line)).collect(),
        LogEvent::Setup(setup) => reader.add_setup(&setup),
        LogEvent::Unread(why) => reader.add_gap(why),
        LogEvent::Sources(0) => reader.add_gap("no proxy is running, so there is no log to read".to_owned()),
        LogEvent::Sources(_) => {}
    }
    Vec::new()
}

/// The latest requests of `target` in the access log.
pub(in crate::commands) fn requests_with_paths(
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    target: &Target,
) -> Result<Vec<AccessLogRequest>, Failure> {
    let mut reader = AccessLogReader::new(LogSelection {
        needs_paths: true,
        ..selection(client, Some(target), None)
    });
    let request = LogsRequest {
        target: Some(target.clone()),
        tail: u64::from(SEARCHED_TAIL),
        follow: false,
    };
    let mut requests = Vec::new();
    read(client, connection, request, None, |event| {
        requests.append(&mut requests_in(event, &mut reader));
        Ok(())
    })?;
    Ok(requests)
}

/// The lines that `target` and `--since` select.
pub(super) fn selection(client: &QueryClient<'_>, target: Option<&Target>, since: Option<Duration>) -> LogSelection {
    let route = target.filter(|target| is_route_kind(&target.kind));
    LogSelection {
        route: route.map(route_name_prefix),
        since: since.and_then(|since| earliest_time(client, since)),
        ..LogSelection::default()
    }
}

/// The time that `--since` reaches back to, in milliseconds since 1970. `None` if the plugin needn't filter by time.
fn earliest_time(client: &QueryClient<'_>, since: Duration) -> Option<i64> {
    // In a cluster, the API server filters by time.
    if matches!(client.location(), AgentLocation::Cluster { .. }) {
        return None;
    }
    let end = match client.bundle() {
        Some(bundle) => bundle.metadata.at,
        None => now()?,
    };
    // A duration that is too long for this includes every line.
    let milliseconds = i64::try_from(since.as_millis()).ok()?;
    Some(end.unix_milliseconds() - milliseconds)
}

/// The name prefix of a Route's Envoy resources.
fn route_name_prefix(route: &Target) -> String {
    let Target { kind, namespace, name } = route;
    format!(
        "{}/{namespace}/{}/",
        kind.to_lowercase(),
        name.as_deref().unwrap_or_default()
    )
}

/// The lines that a selection matches.
#[derive(Default)]
struct MatchingLines {
    /// Each with its time, in milliseconds since 1970.
    unprinted: Vec<(Option<i64>, String)>,
    printed: usize,
    /// The last time in the log of each proxy. A multi-line Envoy message has its timestamp on the first line.
    times: BTreeMap<String, Option<i64>>,
    /// Whether lines begin with the name of their proxy.
    prefix_proxy_name: bool,
    /// Parses the requests for a terminal; `None` if lines are printed as they are.
    reader: Option<AccessLogReader>,
}

impl MatchingLines {
    fn new(style: &Style) -> Self {
        Self {
            reader: style.table_width.map(|_| AccessLogReader::new(LogSelection::default())),
            ..Self::default()
        }
    }

    fn add(&mut self, event: LogEvent, wanted: &LogSelection, printer: &mut Printer<'_>) {
        match event {
            LogEvent::Sources(count) => self.prefix_proxy_name = count > 1,
            LogEvent::Lines(log) => self.add_lines(log, wanted, &printer.style),
            LogEvent::Unread(why) => printer.warning(&why),
            LogEvent::Setup(setup) => {
                if let Some(reader) = &mut self.reader {
                    reader.add_setup(&setup);
                }
            }
        }
    }

    fn add_lines(&mut self, LogLines { proxy, lines }: LogLines, wanted: &LogSelection, style: &Style) {
        let prefix = match proxy.rsplit_once('-') {
            _ if !self.prefix_proxy_name => String::new(),
            // The whole name of a pod would take half of the line.
            Some((_, random_suffix)) if self.reader.is_some() => format!("[{}] ", one_line(random_suffix)),
            _ => format!("[{proxy}] "),
        };
        let after_prefix = Style {
            table_width: style.table_width.map(|columns| columns.saturating_sub(width(&prefix))),
            ..*style
        };
        let at = self.times.entry(proxy).or_default();
        for line in lines {
            *at = time_of(&line).or(*at);
            if *at >= wanted.since && wanted.route.as_ref().is_none_or(|route| line.contains(route)) {
                let text = match self.reader.as_mut().and_then(|reader| reader.read(&line)) {
                    // A custom format may describe the request with other fields.
                    Some(request) if !request.path.is_empty() || request.is_connection || request.cause.is_some() => {
                        format!("{prefix}{}", request_line(&request, &after_prefix))
                    }
                    _ => format_line!("{prefix}{line}"),
                };
                self.unprinted.push((*at, text));
            }
        }
    }

    fn print(&mut self, printer: &mut Printer<'_>) -> Result<(), Failure> {
        self.printed += self.unprinted.len();
        let text: String = self.unprinted.drain(..).map(|(_, line)| line).collect();
        if text.is_empty() { Ok(()) } else { printer.data(&text) }
    }
}

/// When a line was logged, in milliseconds since 1970: the `start_time` of an access log entry, or the timestamp that
/// starts Envoy's own lines.
fn time_of(line: &str) -> Option<i64> {
    let time = access_log_time(line).or_else(|| envoy_log_time(line))?;
    Some(time.unix_milliseconds())
}

/// The time in a line that has `"start_time":"2026-01-31T12:00:05.123Z"`.
fn access_log_time(line: &str) -> Option<Timestamp> {
    let (_, rest) = line.split_once("\"start_time\":\"")?;
    rest.split('"').next()?.parse().ok()
}

/// The time in a line that starts with `[2026-01-31 12:00:05.123]`.
fn envoy_log_time(line: &str) -> Option<Timestamp> {
    let (timestamp, _) = line.strip_prefix('[')?.split_once(']')?;
    let (day, time) = timestamp.split_once(' ')?;
    format!("{day}T{time}Z").parse().ok()
}

/// Passes the proxy logs to `each`. They come from an archive, from an agent on the proxies' host, or from the API
/// server.
pub(in crate::commands) fn read(
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    request: LogsRequest,
    since: Option<Duration>,
    mut each: impl FnMut(LogEvent) -> Result<(), Failure>,
) -> Result<(), Failure> {
    // Envoy logs the response of an OIDC provider that it can't use, with the tokens.
    let mut each = |mut event: LogEvent| {
        if let LogEvent::Lines(log) = &mut event {
            log.lines = log.lines.drain(..).map(line_without_quotes).collect();
        }
        each(event)
    };
    if let Some(bundle) = client.bundle()
        && !request.follow
    {
        let logs = bundle.logs(&request)?;
        each(LogEvent::Sources(logs.len()))?;
        for log in logs {
            each(LogEvent::Lines(log))?;
        }
        return Ok(());
    }

    // A number that is too large for the API server means no limit.
    let params = LogParams {
        container: Some(ENVOY.to_owned()),
        follow: request.follow,
        tail_lines: i64::try_from(request.tail).ok(),
        since_seconds: since.and_then(|since| i64::try_from(since.as_secs().max(1)).ok()),
        ..LogParams::default()
    };

    if let Some(direct) = client.direct() {
        let mut fleets = Vec::new();
        for (pods, setup) in direct.log_sources(request.target.as_ref())? {
            each(LogEvent::Setup(setup))?;
            fleets.push(pods);
        }
        return read_pod_logs(connection, &fleets, &params, &mut each);
    }

    // A standalone agent responds with the lines. One in a cluster names the pods to read them from.
    let target = request.target.clone();
    let mut pods = Vec::new();
    let mut has_files = false;
    client.agent()?.logs(request, |answer| {
        match answer {
            What::Pods(of_fleet) => pods.push(of_fleet),
            // A host rarely runs more than one proxy, so its lines need no name prefix.
            What::Lines(lines) => {
                has_files = true;
                each(LogEvent::Lines(lines))?;
            }
            What::AccessLogs(setup) => each(match serde_json::from_slice(&setup) {
                Ok(setup) => LogEvent::Setup(setup),
                Err(error) => LogEvent::Unread(format!("can't parse the agent's access log settings: {error}")),
            })?,
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if let Some(fleet) = pods.first() {
        let result = read_pod_logs(connection, &pods, &params, &mut each);
        return result.map_err(|failure| with_alternatives(failure, &fleet.namespace, target.as_ref()));
    }
    if has_files {
        return Ok(());
    }
    if target.is_none() {
        require_visible_proxies(client)?;
    }
    each(LogEvent::Sources(0))
}

/// If the user may not read the logs in `namespace`, says what to ask for, and what they can see of `target` instead.
fn with_alternatives(failure: Failure, namespace: &str, target: Option<&Target>) -> Failure {
    if !failure.is_forbidden() {
        return failure;
    }
    let mut failure = Failure::new(Exit::Undetermined, failure.short_reason()).hint(format!(
        "the logs are those of the proxy pods: ask a cluster administrator for `list` on pods and `get` on pods/log \
         in namespace {namespace}"
    ));
    if let Some(Target {
        kind,
        namespace,
        name: Some(name),
    }) = target
    {
        let command = |words: &'static str| ShellCommand::new(words).object(kind, name).namespace(namespace);
        failure = failure
            .hint(format!(
                "or see its requests and errors: {}",
                command("kubectl gateway stats").words("--since 1h")
            ))
            .hint(format!(
                "or see why requests fail: {}",
                command("kubectl gateway explain")
            ));
    }
    failure.hint("or see the log entry of one request: kubectl gateway trace URL --live")
}

/// Reads pod logs with the user's own permissions.
fn read_pod_logs(
    connection: &ConnectionFlags,
    fleets: &[Pods],
    params: &LogParams,
    each: &mut dyn FnMut(LogEvent) -> Result<(), Failure>,
) -> Result<(), Failure> {
    cluster::block_on(async {
        let cluster = Cluster::connect(connection).await?;
        let mut logs = PodLogs::default();
        for fleet in fleets {
            logs.open(&cluster, fleet, params).await?;
        }
        let PodLogs { streams, mut failures } = logs;

        // An unreadable log is reported, but is only a failure if no other log can be read.
        if streams.is_empty()
            && let Some(failure) = failures.pop()
        {
            return Err(failure);
        }
        for failure in &failures {
            each(LogEvent::Unread(failure.to_string()))?;
        }

        each(LogEvent::Sources(streams.len()))?;
        let mut events = select_all(streams);
        while let Some(event) = events.next().await {
            each(event)?;
        }
        Ok(())
    })
}

/// The logs of proxy pods.
#[derive(Default)]
struct PodLogs {
    /// The lines of each log that could be opened.
    streams: Vec<BoxStream<'static, LogEvent>>,
    /// Why the others couldn't.
    failures: Vec<Failure>,
}

impl PodLogs {
    /// Opens the log of each pod of `fleet`. Fails only if the pods can't be listed.
    async fn open(&mut self, cluster: &Cluster, fleet: &Pods, params: &LogParams) -> Result<(), Failure> {
        let Pods { namespace, selector } = fleet;
        let list = list_typed::<Pod>(&cluster.client, namespace, selector);
        let pods = cluster
            .request(&format!("list pods in namespace {namespace}"), list)
            .await?;

        let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
        for name in pods.into_iter().filter_map(|pod| pod.metadata.name) {
            match api.log_stream(&name, params).await {
                Ok(log) => {
                    let events = log.lines().map(move |line| event_for_line(&name, line));
                    self.streams.push(events.boxed());
                }
                Err(error) => {
                    let what = format!("read the log of pod {namespace}/{name}");
                    self.failures.push(failure_from_kube_error(&what, &error));
                }
            }
        }
        Ok(())
    }
}

fn event_for_line(pod: &str, line: std::io::Result<String>) -> LogEvent {
    match line {
        Ok(line) => LogEvent::Lines(LogLines {
            proxy: pod.to_owned(),
            lines: vec![line],
        }),
        Err(error) => LogEvent::Unread(format!("the log stream of pod {pod} was interrupted: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Color;
    use crate::render::style::Environment;

    #[test]
    fn request_is_one_short_line_on_a_terminal_and_unchanged_in_a_pipe() {
        let request = r#"{":authority":"shop.test","method":"GET","response_code":200,"x-envoy-origin-path":"/cart"}"#;
        let printed = |columns: Option<usize>| {
            let style = Style::resolve(
                Color::Never,
                &Environment {
                    columns,
                    ..Environment::default()
                },
            );
            let mut lines = MatchingLines {
                prefix_proxy_name: true,
                ..MatchingLines::new(&style)
            };
            let log = LogLines {
                proxy: "envoy-x2k".to_owned(),
                lines: vec![request.to_owned(), "other text".to_owned()],
            };
            lines.add_lines(log, &LogSelection::default(), &style);
            lines.unprinted.into_iter().map(|(_, line)| line).collect::<String>()
        };
        assert_eq!(printed(Some(80)), "[x2k] 200 GET shop.test/cart\n[x2k] other text\n");
        assert_eq!(
            printed(None),
            format!("[envoy-x2k] {request}\n[envoy-x2k] other text\n")
        );
    }

    #[test]
    fn timestamp_is_parsed_from_access_log_and_envoy_log_lines() {
        let times = [
            r#"{"method":"GET","start_time":"2026-01-31T12:00:05.123Z"}"#,
            "[2026-01-31 12:00:05.123][77][warning][config] [source/a.cc:1] words",
            "guard: Envoy started, process 7",
        ];
        assert_eq!(
            times.map(time_of),
            [Some(1_769_860_805_123), Some(1_769_860_805_123), None]
        );
    }
}
