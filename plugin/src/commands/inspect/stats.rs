//! `stats`: requests, errors and latencies by Gateway, Route, backend, endpoint or path.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use gateway_api::kinds::is_route_kind;
use gateway_evidence::history::HISTORY_SECONDS;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::age;
use gateway_inspect::access_log::{AccessLogReader, LogSelection, SEARCHED_TAIL, by_path};
use gateway_inspect::timeline::{RowKind, Timeline};
use gateway_inspect::traffic::{Sample, Traffic};
use gateway_inspect::trends::{self, Trends};
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_proto::v1::{LogsRequest, Target};
use gateway_reports::status::StatusRow;

use super::{as_words, logs, single_target};
use crate::args::inspect::stats::{Breakdown, Stats};
use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::ScopeFlags;
use crate::args::source::AgentFlags;
use crate::args::syntax::objects::ALL_TYPES;
use crate::client::QueryClient;
use crate::commands::status::{matching_rows, verdicts};
use crate::commands::watch::watch;
use crate::render::inspect::traffic::{path_table, screen_lines, screen_table, table};
use crate::render::printer::Printer;
use crate::render::style::{Style, Tone, screen_height};
use crate::render::time_with_seconds;

/// How often proxies are sampled. Each sample is one point in the charts.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// With many series, the time between two samples for each of them. A busy Route has two, one of them for its backend.
const INTERVAL_PER_SERIES: Duration = Duration::from_micros(500);

/// For how long `--watch` shows the same verdicts.
const VERDICT_INTERVAL: Duration = Duration::from_secs(5);

/// The control sequence that clears a terminal and moves the cursor to its top.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// How many points a chart has at most.
const POINTS: u32 = 12;

/// The lines of a screen that the command and the next prompt take.
const PROMPT_LINES: usize = 2;

/// The default for `--since` with `--by`, and on a terminal.
const DEFAULT_HISTORY: Duration = Duration::from_mins(5);

/// The default for `--for`.
const DEFAULT_PERIOD: Duration = Duration::from_secs(5);

/// If more than this many Routes had traffic in that period, its history replaces a measurement. Envoy applies no
/// configuration while it reads their statistics.
const MOST_MEASURED_ROUTES: usize = 1_000;
const RECENT_HISTORY: Duration = Duration::from_mins(1);

const MANY_ROUTES_NOTE: &str = "many Routes have traffic, so these figures are from the history, which has no UDP \
                                traffic and no requests in flight; use --for 5s to measure";

/// The figures of one period.
struct Figures {
    traffic: Traffic,
    trends: Trends,
    /// How many log lines were read for `--by path`.
    log_lines: usize,
    /// What to say about the period on stderr.
    note: Option<String>,
}

impl Figures {
    fn new(traffic: Traffic, trends: Trends) -> Self {
        Self {
            traffic,
            trends,
            log_lines: 0,
            note: None,
        }
    }
}

/// Prints the traffic of one period or, with `--watch`, of each until stdout is closed.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(args: &Stats, printer: &mut Printer<'_>) -> CommandResult {
    let Stats {
        object,
        scope,
        period,
        since,
        by,
        watch: is_watching,
        agent,
        output: _,
    } = args;
    let client = QueryClient::new(agent)?;
    if scope.all_namespaces && object.iter().any(|word| word != ALL_TYPES) {
        let failure = Failure::usage("-A can't be used with an object name");
        return Err(failure.hint("set its namespace with -n, or omit the object"));
    }
    let target = single_target(object, scope, &client)?;
    if *by == Some(Breakdown::Path) {
        check_path_flags(args)?;
        let client = client.or_cluster_if_installed(agent, scope.namespace.as_deref(), printer)?;
        return show(args, || count_paths(args, &client, target.as_ref()), printer);
    }

    let filter = FlowFilter::new(scope, target.is_some(), &client)?;
    if since.is_some() || by.is_some() {
        if client.bundle().is_some() {
            let failure = Failure::usage("a support bundle has no history of traffic");
            return Err(failure.hint("remove --since and --by for the traffic that it measured, or use --by path"));
        }
        return show(args, || read_history(args, &client, target.as_ref(), &filter), printer);
    }

    let Some(bundle) = client.bundle() else {
        let may_use_history = target.is_none() && period.is_none() && !is_watching;
        if may_use_history && let Some(figures) = read_many_routes(args, &client, &filter)? {
            let exit = print(&figures, args, false, printer)?;
            // A table is followed by its notes.
            if !matches!(args.output, Format::Table | Format::Wide) {
                printer.note(MANY_ROUTES_NOTE);
            }
            return Ok(exit);
        }
        if period.is_none() && is_for_reader(args, printer) && has_history(&client, target.as_ref())? {
            return show(args, || read_history(args, &client, target.as_ref(), &filter), printer);
        }
        return measure(args, &client, target.as_ref(), &filter, printer);
    };

    if target.is_some() && matching_rows(&as_words(target.as_ref()), scope, &client)?.is_empty() {
        let message = format!("there is no {}", object.join(" "));
        return Err(Failure::new(Exit::Undetermined, message));
    }
    let mut traffic = bundle.traffic()?;
    if let Some(target) = &target {
        retain_flows(&mut traffic, |object| is_target(object, target));
    }
    retain_flows(&mut traffic, |object| filter.matches(object));
    print(&Figures::new(traffic, Trends::default()), args, false, printer)
}

/// Whether the output is a table that is read on a terminal, and not by a script.
fn is_for_reader(args: &Stats, printer: &Printer<'_>) -> bool {
    printer.is_terminal && printer.style.headers && matches!(args.output, Format::Table | Format::Wide)
}

/// Whether the history can replace a measurement. It has no rows without the request log, and never has UDP traffic.
fn has_history(client: &QueryClient<'_>, target: Option<&Target>) -> Result<bool, Failure> {
    if target.is_some_and(|target| target.kind == "UDPRoute") {
        return Ok(false);
    }
    match client.agent()?.totals(DEFAULT_HISTORY, RowKind::Route) {
        Ok(totals) => Ok(totals.is_some_and(|totals| !totals.rows.is_empty())),
        // The measurement reports a permission that it lacks too.
        Err(failure) if failure.is_denied() => Ok(false),
        Err(failure) => Err(failure),
    }
}

/// Prints the result of `query` once or, with `--watch`, again and again.
fn show(args: &Stats, query: impl Fn() -> Result<Figures, Failure>, printer: &mut Printer<'_>) -> CommandResult {
    let first = query()?;
    let exit = print(&first, args, args.watch, printer)?;
    if !args.watch {
        return Ok(exit);
    }
    let print_next = |_: &Figures, next: &Figures, printer: &mut Printer<'_>| {
        print(next, args, true, printer)?;
        Ok(())
    };
    watch(first, query, print_next, printer)
}

/// The rows of the history that `--by` asks for.
const fn row_kind(by: Option<Breakdown>) -> Option<RowKind> {
    match by {
        Some(Breakdown::Route) => Some(RowKind::Route),
        Some(Breakdown::Backend) => Some(RowKind::Backend),
        Some(Breakdown::Endpoint) => Some(RowKind::Endpoint),
        Some(Breakdown::Path) | None => None,
    }
}

/// The traffic in the agent's history. Gateways and Routes are always included, since they have the verdicts.
fn read_history(
    args: &Stats,
    client: &QueryClient<'_>,
    target: Option<&Target>,
    filter: &FlowFilter<'_>,
) -> Result<Figures, Failure> {
    let wanted_seconds = args.since.unwrap_or(DEFAULT_HISTORY).as_secs();
    // A history that is shorter than the period gets all points of the charts.
    let start = client.agent()?.timeline(
        target,
        Duration::from_secs(wanted_seconds.clamp(1, HISTORY_SECONDS)),
        RowKind::Route,
        0,
    )?;
    let kept_seconds = start.seconds;
    let period = Duration::from_secs(wanted_seconds.min(kept_seconds).clamp(1, HISTORY_SECONDS));
    let mut kinds = vec![RowKind::Route, row_kind(args.by).unwrap_or(RowKind::Backend)];
    kinds.dedup();

    let mut timelines = Vec::new();
    let mut trends = Trends::default();
    for kind in kinds {
        let mut timeline = client.agent()?.timeline(target, period, kind, POINTS)?;
        if args.by.is_none() && kind == RowKind::Backend {
            keep_backends(&mut timeline);
        }
        trends.add_timeline(&timeline);
        timelines.push(timeline);
    }

    let mut traffic = trends::totals(&timelines);
    let rows = VerdictCache::new(args, target).query()?;
    traffic.add_states(&rows);
    retain_flows(&mut traffic, |object| filter.matches(object));
    if target.is_none() && args.object.is_empty() && args.scope.selector.is_empty() {
        traffic.mark_deleted();
    }

    let mut figures = Figures::new(traffic, trends);
    if start.counted_from() < start.complete_since {
        let time = time_with_seconds(start.complete_since);
        figures.note = Some(format!(
            "the history is incomplete before {time}: requests may be missing"
        ));
    } else if args.since.is_some() && kept_seconds < wanted_seconds {
        figures.note = Some(format!(
            "the history reaches back only {}; the agent keeps at most one hour",
            age(kept_seconds)
        ));
    } else if args.since.is_none() && args.by.is_none() && rows.iter().any(|row| row.object.kind == "UDPRoute") {
        figures.note = Some("the history has no UDP traffic; --for 5s measures it".to_owned());
    }
    Ok(figures)
}

/// Removes the rows for requests that reached no backend, which the Route's own row includes.
fn keep_backends(timeline: &mut Timeline) {
    timeline.rows.retain(|row| !is_route_kind(&row.object.kind));
}

/// The recent history of all objects, if it [replaces a measurement](replaces_measurement).
fn read_many_routes(
    args: &Stats,
    client: &QueryClient<'_>,
    filter: &FlowFilter<'_>,
) -> Result<Option<Figures>, Failure> {
    let agent = client.agent()?;
    let Some(routes) = agent
        .totals(RECENT_HISTORY, RowKind::Route)?
        .filter(replaces_measurement)
    else {
        return Ok(None);
    };
    let Some(mut backends) = agent.totals(RECENT_HISTORY, RowKind::Backend)? else {
        return Ok(None);
    };
    keep_backends(&mut backends);

    let mut traffic = trends::totals(&[routes, backends]);
    traffic.add_states(&VerdictCache::new(args, None).query()?);
    retain_flows(&mut traffic, |object| filter.matches(object));
    Ok(Some(Figures {
        note: Some(MANY_ROUTES_NOTE.to_owned()),
        ..Figures::new(traffic, Trends::default())
    }))
}

/// Whether `totals` has many Routes, and all their requests.
fn replaces_measurement(totals: &Timeline) -> bool {
    let routes = totals.rows.iter().filter(|row| is_route_kind(&row.object.kind));
    let is_complete =
        totals.gaps.is_empty() && totals.omitted_rows == 0 && totals.counted_from() >= totals.complete_since;
    is_complete && routes.count() > MOST_MEASURED_ROUTES
}

/// Log lines have no labels, and a path is no object.
fn check_path_flags(args: &Stats) -> Result<(), Failure> {
    if args.output == Format::Name {
        return Err(Failure::usage("-o name can't be used with --by path"));
    }
    if !args.scope.selector.is_empty() {
        return Err(Failure::usage("-l can't be used with --by path").hint("name a Gateway or a Route"));
    }
    Ok(())
}

/// The requests in the proxies' access logs, by path.
fn count_paths(args: &Stats, client: &QueryClient<'_>, target: Option<&Target>) -> Result<Figures, Failure> {
    let mut reader = AccessLogReader::new(LogSelection {
        needs_paths: true,
        // With an object, `-n` only locates it.
        namespace: if target.is_none() {
            args.scope.namespace_or(None)
        } else {
            None
        },
        ..logs::selection(client, target, args.since)
    });
    let request = LogsRequest {
        target: target.cloned(),
        tail: u64::from(SEARCHED_TAIL),
        follow: false,
    };
    let mut requests = Vec::new();
    logs::read(client, &args.agent.connection, request, args.since, |event| {
        requests.append(&mut logs::requests_in(event, &mut reader));
        Ok(())
    })?;

    let coverage = reader.coverage();
    let mut traffic = Traffic::empty();
    traffic.from = coverage.first;
    traffic.to = coverage.last;
    if let Some((first, last)) = coverage.first.zip(coverage.last) {
        traffic.milliseconds = last.unix_milliseconds().abs_diff(first.unix_milliseconds());
    }
    // A rate over less than a second would mean nothing.
    traffic.paths = by_path(&requests, traffic.milliseconds.max(1000));
    traffic.gaps = reader.gaps().to_vec();
    traffic.gaps.extend(reader.unparsed_gap());
    Ok(Figures {
        log_lines: coverage.lines,
        ..Figures::new(traffic, Trends::default())
    })
}

/// Streams samples from the agent. Prints the first full window or, with `--watch`, the window after each sample.
fn measure(
    args: &Stats,
    client: &QueryClient<'_>,
    target: Option<&Target>,
    filter: &FlowFilter<'_>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let period = args.period.unwrap_or(DEFAULT_PERIOD);
    let mut window = SampleWindow::new(period);
    let mut verdicts = VerdictCache::new(args, target);
    if !args.watch && printer.style.table_width.is_some() {
        printer.note(&format!("measuring for {} s …", period.as_secs().max(1)));
    }

    let mut exit = None;
    let mut add_sample = |window: &mut SampleWindow, sample: Sample| -> Result<ControlFlow<()>, Failure> {
        window.push(sample);
        if !args.watch && !window.is_full() {
            return Ok(ControlFlow::Continue(()));
        }
        let Some(mut traffic) = window.total() else {
            return Ok(ControlFlow::Continue(()));
        };

        traffic.add_states(verdicts.current()?);
        retain_flows(&mut traffic, |object| filter.matches(object));
        let figures = Figures::new(traffic, Trends::of_windows(window.steps().iter()));
        exit = Some(print(&figures, args, args.watch, printer)?);
        Ok(if args.watch {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        })
    };

    // The first sample shows how large they are. If it is large, a second stream gets the others less often.
    let mut is_slowed = false;
    client.agent()?.traffic(target, window.interval, |sample| {
        if window.samples.is_empty() && window.slow_down_for(sample.most_series()) {
            is_slowed = true;
            window.push(sample);
            return Ok(ControlFlow::Break(()));
        }
        add_sample(&mut window, sample)
    })?;
    if is_slowed {
        std::thread::sleep(window.interval);
        client
            .agent()?
            .traffic(target, window.interval, |sample| add_sample(&mut window, sample))?;
    }

    exit.ok_or_else(|| {
        Failure::new(
            Exit::Undetermined,
            "the agent closed the stream before the measurement ended",
        )
    })
}

/// The latest samples. They span several intervals, so that they include latencies, which Envoy merges every five
/// seconds.
struct SampleWindow {
    samples: VecDeque<Sample>,
    /// The time between two samples.
    interval: Duration,
    /// How many intervals a full window has. It has one more sample.
    intervals: usize,
}

impl SampleWindow {
    /// An empty window that covers `period` once it is full.
    fn new(period: Duration) -> Self {
        let interval = SAMPLE_INTERVAL.max(period / POINTS);
        let intervals = period.as_millis().div_ceil(interval.as_millis());
        Self {
            samples: VecDeque::new(),
            interval,
            intervals: usize::try_from(intervals).unwrap_or(usize::MAX).max(1),
        }
    }

    /// Covers the same period with fewer samples, if each has many `series`. Returns whether it does.
    fn slow_down_for(&mut self, series: u32) -> bool {
        let intervals = u32::try_from(self.intervals).unwrap_or(u32::MAX);
        let period = self.interval.saturating_mul(intervals);
        let shortest = INTERVAL_PER_SERIES.saturating_mul(series);
        let fitting = period.as_micros() / shortest.as_micros().max(1);
        let fewer = u32::try_from(fitting).unwrap_or(u32::MAX).max(1);
        if fewer >= intervals {
            return false;
        }
        self.interval = period / fewer;
        self.intervals = fewer as usize;
        true
    }

    fn push(&mut self, sample: Sample) {
        // If a proxy responds slightly later than the others, restart the window so that it covers all of them.
        if self.samples.len() == 1
            && let Some(first) = self.samples.front()
            && first.counting() < sample.counting()
        {
            self.samples.clear();
        }

        self.samples.push_back(sample);
        if self.samples.len() > self.intervals + 1 {
            self.samples.pop_front();
        }
    }

    fn is_full(&self) -> bool {
        self.samples.len() > self.intervals
    }

    /// The traffic between the first sample and the last. `None` until there are two.
    fn total(&self) -> Option<Traffic> {
        if self.samples.len() < 2 {
            return None;
        }
        Some(Traffic::between(self.samples.front()?, self.samples.back()?))
    }

    /// The traffic of each interval.
    fn steps(&self) -> Vec<Traffic> {
        let pairs = self.samples.iter().zip(self.samples.iter().skip(1));
        pairs.map(|(before, after)| Traffic::between(before, after)).collect()
    }
}

/// The live verdicts of the selected objects. They are queried at most once in each [`VERDICT_INTERVAL`].
struct VerdictCache<'a> {
    object: Vec<String>,
    /// The Gateway that `object` names, as `namespace/name`.
    gateway: Option<String>,
    scope: ScopeFlags,
    agent: &'a AgentFlags,
    rows: Vec<StatusRow>,
    queried_at: Option<Instant>,
}

impl<'a> VerdictCache<'a> {
    fn new(args: &'a Stats, target: Option<&Target>) -> Self {
        let gateway = target.filter(|target| target.kind == "Gateway");
        let scope = if args.object.is_empty() {
            all_namespaces_by_default(&args.scope)
        } else {
            args.scope.clone()
        };
        Self {
            object: as_words(target),
            gateway: gateway.map(|gateway| format!("{}/{}", gateway.namespace, gateway.name())),
            scope,
            agent: &args.agent,
            rows: Vec::new(),
            queried_at: None,
        }
    }

    fn current(&mut self) -> Result<&[StatusRow], Failure> {
        if self.queried_at.is_none_or(|time| time.elapsed() >= VERDICT_INTERVAL) {
            self.queried_at = Some(Instant::now());
            self.rows = self.query()?;
        }
        Ok(&self.rows)
    }

    /// A query starts a Tokio runtime, and this thread is already inside the one that streams the samples. Runtimes
    /// can't be nested, so it waits for another thread to make the query.
    fn query(&self) -> Result<Vec<StatusRow>, Failure> {
        let result = std::thread::scope(|threads| threads.spawn(|| self.query_on_this_thread()).join());
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// The rows of the selected objects, and of the Routes of a selected Gateway.
    fn query_on_this_thread(&self) -> Result<Vec<StatusRow>, Failure> {
        let client = QueryClient::new(self.agent)?;
        let mut rows = verdicts(&self.object, &self.scope, &client)?;
        if let Some(gateway) = &self.gateway {
            let everywhere = ScopeFlags {
                namespace: None,
                all_namespaces: true,
                ..self.scope.clone()
            };
            let mut routes = verdicts(&[], &everywhere, &client)?;
            // A parent may end with a listener and a port.
            routes.retain(|row| row.parent.split(':').next() == Some(gateway.as_str()));
            rows.append(&mut routes);
        }
        Ok(rows)
    }
}

/// `scope`, with all namespaces instead of the context's if there is no `-n`.
fn all_namespaces_by_default(scope: &ScopeFlags) -> ScopeFlags {
    ScopeFlags {
        all_namespaces: scope.namespace_or(None).is_none(),
        ..scope.clone()
    }
}

/// The objects whose traffic `-n` and `-l` select.
struct FlowFilter<'a> {
    namespace: Option<&'a str>,
    /// The objects that match the label selector, if there is one.
    labelled: Option<BTreeSet<String>>,
}

impl<'a> FlowFilter<'a> {
    /// If the command `has_target`, `-n` only locates that object, whose traffic may involve other namespaces.
    fn new(scope: &'a ScopeFlags, has_target: bool, client: &QueryClient<'_>) -> Result<Self, Failure> {
        let namespace = if has_target || scope.all_namespaces {
            None
        } else {
            scope.namespace.as_deref()
        };
        let labelled = if scope.selector.is_empty() {
            None
        } else {
            let rows = matching_rows(&[], &all_namespaces_by_default(scope), client)?;
            Some(rows.iter().map(|row| row.object.to_string()).collect())
        };
        Ok(Self { namespace, labelled })
    }

    fn matches(&self, object: &ReportedObject) -> bool {
        let is_in_namespace = self.namespace.is_none_or(|namespace| object.namespace == namespace);
        let has_labels = self
            .labelled
            .as_ref()
            .is_none_or(|labelled| labelled.contains(&object.to_string()));
        is_in_namespace && has_labels
    }
}

fn is_target(object: &ReportedObject, target: &Target) -> bool {
    target.kind == object.kind
        && target.namespace == object.namespace
        && target.name.as_ref().is_none_or(|name| *name == object.name)
}

/// Keeps only the flows whose object `is_wanted`.
fn retain_flows(traffic: &mut Traffic, is_wanted: impl Fn(&ReportedObject) -> bool) {
    for flows in [
        &mut traffic.gateways,
        &mut traffic.routes,
        &mut traffic.backends,
        &mut traffic.endpoints,
    ] {
        flows.retain(|flow| is_wanted(&flow.place.object));
    }
}

/// Prints the figures of one period.
fn print(figures: &Figures, args: &Stats, is_watching: bool, printer: &mut Printer<'_>) -> Result<Exit, Failure> {
    let traffic = &figures.traffic;
    match args.output {
        Format::Table | Format::Wide => print_text(figures, args, is_watching, printer)?,
        Format::Json => printer.document(DocumentFormat::Json, traffic)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, traffic)?,
        Format::Name => printer.names(traffic.flows().map(|flow| &flow.place.object))?,
    }

    let has_no_traffic = traffic.paths.is_empty() && traffic.flows().all(|flow| flow.count == 0);
    let no_proxy_was_measured = traffic.milliseconds == 0 && !traffic.unknown.is_empty();
    Ok(
        if has_no_traffic && (no_proxy_was_measured || !traffic.gaps.is_empty()) {
            Exit::Undetermined
        } else {
            Exit::Success
        },
    )
}

/// Prints the table, and on stderr what it lacks. On a terminal, both together fit the screen, except with `-o wide`.
fn print_text(figures: &Figures, args: &Stats, is_watching: bool, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let Figures {
        traffic,
        trends,
        log_lines,
        note: _,
    } = figures;
    let style = printer.style;
    let wide = args.output == Format::Wide;
    let is_by_path = args.by == Some(Breakdown::Path);
    let notes = notes(figures, is_by_path, &style);

    let mut room = None;
    if is_for_reader(args, printer) && !wide {
        let taken = PROMPT_LINES + screen_lines(&notes.join("\n"), &style);
        room = Some(screen_height().saturating_sub(taken));
    }
    let text = match room {
        _ if is_by_path => path_table(traffic, *log_lines, &style, wide, room),
        Some(lines) => screen_table(traffic, trends, row_kind(args.by), &style, lines),
        None => table(traffic, trends, row_kind(args.by), &style, wide),
    };
    // On a terminal each window replaces the previous one. Other outputs get them all.
    if is_watching && style.table_width.is_some() {
        printer.unescaped(CLEAR_SCREEN)?;
    }
    print_table(&text, printer)?;
    for note in &notes {
        printer.note(note);
    }
    Ok(())
}

/// The lines for stderr: what `figures` lack, and why there are none.
fn notes(figures: &Figures, is_by_path: bool, style: &Style) -> Vec<String> {
    let traffic = &figures.traffic;
    let mut notes = Vec::new();
    for what in &traffic.hidden {
        notes.push(format!("not shown: {what}"));
    }
    for gap in &traffic.gaps {
        notes.push(format!("{} {gap}", style.paint(Tone::Warning, "warning:")));
    }
    notes.extend(figures.note.clone());
    if !is_by_path && traffic.flows().next().is_none() && traffic.unknown.is_empty() {
        let why = if !traffic.hidden.is_empty() {
            "the objects that you may see had no traffic"
        } else if traffic.from.is_some() {
            "no request or connection ended in this period; the history has no UDP traffic"
        } else {
            "no request has arrived yet"
        };
        notes.push(why.to_owned());
    }
    notes
}

/// With `--no-headers`, stdout gets only the rows, and stderr the remarks after the empty line.
fn print_table(text: &str, printer: &mut Printer<'_>) -> Result<(), Failure> {
    if printer.style.headers {
        return printer.data(text);
    }
    let mut lines = text.split_inclusive('\n');
    let rows: String = lines.by_ref().take_while(|line| *line != "\n").collect();
    printer.data(&rows)?;
    for remark in lines {
        printer.note(remark.trim_end());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn totals(routes: usize) -> Timeline {
        let counts = json!({"requests": 1, "failures": 0, "unserved": 0, "estimated": false});
        let object = json!({"kind": "HTTPRoute", "namespace": "shop", "name": "cart"});
        let document = json!({
            "apiVersion": "", "kind": "Timeline", "by": "route", "seconds": 60, "stepSeconds": 60,
            "from": "2026-01-31T11:59:01Z", "completeSince": "2026-01-31T11:00:00Z", "to": "2026-01-31T12:00:00Z",
            "omittedRows": 0, "omittedEvents": 0, "omittedIncidents": 0, "total": {"totals": counts},
            "rows": vec![json!({"object": object, "unit": "requests", "totals": counts}); routes],
        });
        serde_json::from_value(document).unwrap()
    }

    #[test]
    fn history_replaces_a_measurement_only_if_it_has_many_routes_and_is_complete() {
        assert!(!replaces_measurement(&totals(MOST_MEASURED_ROUTES)));
        let many = totals(MOST_MEASURED_ROUTES + 1);
        assert!(replaces_measurement(&many));

        let without_replica = Timeline {
            gaps: vec!["agent replica b did not respond".to_owned()],
            ..many.clone()
        };
        let from_older_agent = Timeline {
            omitted_rows: 1,
            ..many.clone()
        };
        let after_loss = Timeline {
            complete_since: many.to,
            ..many
        };
        for incomplete in [without_replica, from_older_agent, after_loss] {
            assert!(!replaces_measurement(&incomplete));
        }
    }

    #[test]
    fn window_with_many_series_covers_its_period_with_fewer_samples() {
        // The period in seconds, the series, and the expected intervals with their length in milliseconds.
        for (seconds, series, intervals, milliseconds) in [
            (5, 0, 5, 1_000),
            (5, 2_000, 5, 1_000),
            (5, 4_000, 2, 2_500),
            (5, 10_000, 1, 5_000),
            (5, 80_000, 1, 5_000),
            (1, 10_000, 1, 1_000),
            (60, 10_000, 12, 5_000),
            (60, 40_000, 3, 20_000),
        ] {
            let mut window = SampleWindow::new(Duration::from_secs(seconds));
            let usual = window.intervals;
            assert_eq!(window.slow_down_for(series), intervals < usual, "{seconds} s, {series}");
            assert_eq!(window.intervals, intervals, "{seconds} s, {series}");
            assert_eq!(window.interval.as_millis(), milliseconds, "{seconds} s, {series}");
        }
    }
}
