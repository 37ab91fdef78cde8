//! `stats`: requests, errors and latencies by Gateway, Route and backend.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use gateway_shared::inspect::traffic::{Sample, Traffic};
use gateway_shared::proto::v1::Target;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::StatusRow;

use super::single_target;
use crate::args::inspect::stats::Stats;
use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::ScopeFlags;
use crate::args::source::AgentFlags;
use crate::client::QueryClient;
use crate::commands::status::{matching_rows, verdicts};
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::inspect::traffic::{History, table};
use crate::render::printer::Printer;

/// How often proxies are sampled. Each sample is one point in the charts.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// For how long `--watch` shows the same verdicts.
const VERDICT_INTERVAL: Duration = Duration::from_secs(5);

/// The control sequence that clears a terminal and moves the cursor to its top.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// How many points a chart has at most.
const POINTS: u32 = 12;

/// Samples traffic for one period or, with `--watch`, until stdout is closed.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(args: &Stats, printer: &mut Printer<'_>) -> CommandResult {
    let Stats {
        object,
        scope,
        period: _,
        watch: _,
        agent,
        output,
    } = args;
    let client = QueryClient::new(agent)?;
    if scope.all_namespaces && !object.is_empty() {
        let failure = Failure::usage("-A can't be used with an object name");
        return Err(failure.hint("set its namespace with -n, or omit the object"));
    }
    let namespace = scope.namespace.as_deref().unwrap_or_else(|| client.namespace());
    let target = single_target(object, namespace)?;
    let filter = FlowFilter::new(scope, target.is_some(), &client)?;

    let Some(bundle) = client.bundle() else {
        return measure(args, &client, target.as_ref(), &filter, printer);
    };

    if target.is_some() && matching_rows(object, scope, &client)?.is_empty() {
        let message = format!("there is no {}", object.join(" "));
        return Err(Failure::new(Exit::Undetermined, message));
    }
    let mut traffic = bundle.traffic()?;
    if let Some(target) = &target {
        retain_flows(&mut traffic, |object| is_target(object, target));
    }
    retain_flows(&mut traffic, |object| filter.matches(object));
    print(&traffic, &[], *output, false, printer)
}

/// Streams samples from the agent. Prints the first full window or, with `--watch`, the window after each sample.
fn measure(
    args: &Stats,
    client: &QueryClient<'_>,
    target: Option<&Target>,
    filter: &FlowFilter<'_>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut window = SampleWindow::new(args.period);
    let mut verdicts = VerdictCache::new(args);
    if !args.watch && printer.style.table_width.is_some() {
        printer.note(&format!("measuring for {} s …", args.period.as_secs().max(1)));
    }

    let mut exit = None;
    client.agent()?.traffic(target, window.interval, |sample| {
        window.push(sample);
        if !args.watch && !window.is_full() {
            return Ok(ControlFlow::Continue(()));
        }
        let Some(mut traffic) = window.total() else {
            return Ok(ControlFlow::Continue(()));
        };

        traffic.add_states(verdicts.current()?);
        retain_flows(&mut traffic, |object| filter.matches(object));
        exit = Some(print(&traffic, &window.steps(), args.output, args.watch, printer)?);
        Ok(if args.watch {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        })
    })?;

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
    object: &'a [String],
    scope: ScopeFlags,
    agent: &'a AgentFlags,
    rows: Vec<StatusRow>,
    queried_at: Option<Instant>,
}

impl<'a> VerdictCache<'a> {
    fn new(args: &'a Stats) -> Self {
        let scope = if args.object.is_empty() {
            all_namespaces_by_default(&args.scope)
        } else {
            args.scope.clone()
        };
        Self {
            object: &args.object,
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
        let query = || verdicts(self.object, &self.scope, &QueryClient::new(self.agent)?);
        let result = std::thread::scope(|threads| threads.spawn(query).join());
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// `scope`, with all namespaces instead of the context's if there is no `-n`.
fn all_namespaces_by_default(scope: &ScopeFlags) -> ScopeFlags {
    ScopeFlags {
        all_namespaces: scope.namespace.is_none(),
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
        let namespace = if has_target { None } else { scope.namespace.as_deref() };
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
    for flows in [&mut traffic.gateways, &mut traffic.routes, &mut traffic.backends] {
        flows.retain(|flow| is_wanted(&flow.place.object));
    }
}

/// Prints one window, whose charts are made of `steps`.
fn print(
    traffic: &Traffic,
    steps: &[Traffic],
    output: Format,
    is_watching: bool,
    printer: &mut Printer<'_>,
) -> Result<Exit, Failure> {
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => {
            let text = table(traffic, &History::of(steps), &style, output == Format::Wide);
            // On a terminal each window replaces the previous one. Other outputs get them all.
            if is_watching && style.table_width.is_some() {
                printer.unescaped(CLEAR_SCREEN)?;
            }
            printer.data(&text)?;

            for what in &traffic.hidden {
                printer.note(&format!("not shown: {what}"));
            }
            if traffic.flows().next().is_none() && traffic.unknown.is_empty() {
                printer
                    .note("no request was sent to a backend yet; Envoy's local replies are counted under the Gateway");
            }
        }
        Format::Json => printer.document(DocumentFormat::Json, traffic)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, traffic)?,
        Format::Name => printer.names(traffic.flows().map(|flow| &flow.place.object))?,
    }

    let no_proxy_was_measured =
        traffic.flows().all(|flow| flow.count == 0) && traffic.milliseconds == 0 && !traffic.unknown.is_empty();
    Ok(if no_proxy_was_measured {
        Exit::Undetermined
    } else {
        Exit::Success
    })
}
