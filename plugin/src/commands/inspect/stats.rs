//! `stats`: requests, errors and latencies by Gateway, Route and backend.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use gateway_shared::inspect::traffic::{Sample, Traffic};
use gateway_shared::proto::v1::Target;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::StatusRow;

use super::target;
use crate::args::inspect::stats::Stats;
use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::ScopeFlags;
use crate::args::source::AgentFlags;
use crate::client::QueryClient;
use crate::commands::status::{objects, verdicts};
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::inspect::traffic::{History, table};
use crate::render::printer::Printer;

/// How often proxies are sampled. Each sample is one point in the charts.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// For how long `--watch` shows the same verdicts.
const VERDICT_INTERVAL: Duration = Duration::from_secs(5);

/// How many points a chart has at most.
const POINTS: usize = 12;

/// Samples traffic for one period or, with `--watch`, until stdout is closed.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(args: &Stats, printer: &mut Printer<'_>) -> CommandResult {
    let Stats {
        object,
        scope,
        period,
        watch,
        agent,
        output,
    } = args;
    let client = QueryClient::new(agent)?;
    if scope.all_namespaces && !object.is_empty() {
        let failure = Failure::usage("-A can't be used with an object name");
        return Err(failure.hint("set its namespace with -n, or omit the object"));
    }
    let within = scope.namespace.as_deref();
    let target = target(object, within.unwrap_or_else(|| client.namespace()))?;
    let within = within.filter(|_| target.is_none());
    let anywhere = ScopeFlags {
        all_namespaces: scope.namespace.is_none(),
        ..scope.clone()
    };
    let labelled = (!scope.selector.is_empty())
        .then(|| objects(&[], &anywhere, &client))
        .transpose()?;
    let labelled: Option<BTreeSet<String>> =
        labelled.map(|rows| rows.iter().map(|row| row.object.to_string()).collect());
    let is_in_scope = |object: &ReportedObject| {
        within.is_none_or(|namespace| object.namespace == namespace)
            && labelled.as_ref().is_none_or(|all| all.contains(&object.to_string()))
    };
    if let Some(recorded) = client.bundle() {
        if target.is_some() && objects(object, scope, &client)?.is_empty() {
            return Err(Failure::new(
                Exit::Undetermined,
                format!("there is no {}", object.join(" ")),
            ));
        }
        let mut traffic = recorded.traffic()?;
        retain_in_scope(&mut traffic, target.as_ref(), is_in_scope);
        return print(&traffic, &[], *output, false, printer);
    }
    // A window spans several samples, so that it includes latencies, which Envoy merges every five seconds.
    let every = SAMPLE_INTERVAL.max(*period / u32::try_from(POINTS).unwrap_or(u32::MAX));
    let looks = usize::try_from(period.as_millis().div_ceil(every.as_millis()))
        .unwrap_or(usize::MAX)
        .max(1);
    let mut samples: VecDeque<Sample> = VecDeque::new();
    let mut exit = None;
    let mut judged = None;
    if !watch && printer.style.table_width.is_some() {
        printer.note(&format!("measuring for {} s …", period.as_secs().max(1)));
    }
    client.agent()?.traffic(target.as_ref(), every, |sample| {
        // If a proxy responds slightly later than the others, restart the window so that it covers all of them.
        if samples.len() == 1
            && samples
                .front()
                .is_some_and(|first| first.counting() < sample.counting())
        {
            samples.clear();
        }
        samples.push_back(sample);
        if samples.len() > looks + 1 {
            samples.pop_front();
        }
        let is_whole = samples.len() > looks;
        if samples.len() < 2 || !(is_whole || *watch) {
            return Ok(ControlFlow::Continue(()));
        }
        let (Some(first), Some(last)) = (samples.front(), samples.back()) else {
            return Ok(ControlFlow::Continue(()));
        };
        let mut traffic = Traffic::between(first, last);
        let (at, rows) = match judged
            .take()
            .filter(|(at, _): &(Instant, _)| at.elapsed() < VERDICT_INTERVAL)
        {
            Some(known) => known,
            None => (
                Instant::now(),
                query_verdicts_on_thread(object, if target.is_some() { scope } else { &anywhere }, agent)?,
            ),
        };
        traffic.add_states(&rows);
        judged = Some((at, rows));
        retain_in_scope(&mut traffic, None, is_in_scope);
        let steps = samples
            .iter()
            .zip(samples.iter().skip(1))
            .map(|(before, after)| Traffic::between(before, after));
        exit = Some(print(&traffic, &steps.collect::<Vec<_>>(), *output, *watch, printer)?);
        Ok(if *watch {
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

/// The live verdicts. They are queried on another thread, because this one runs the stream of samples.
fn query_verdicts_on_thread(
    object: &[String],
    scope: &ScopeFlags,
    agent: &AgentFlags,
) -> Result<Vec<StatusRow>, Failure> {
    let queried = std::thread::scope(|threads| {
        threads
            .spawn(|| verdicts(object, scope, &QueryClient::new(agent)?))
            .join()
    });
    queried.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Keeps only the flows of `target` and of objects in scope.
fn retain_in_scope(traffic: &mut Traffic, target: Option<&Target>, is_in_scope: impl Fn(&ReportedObject) -> bool) {
    let is_meant = |object: &ReportedObject| {
        target.is_none_or(|target| {
            target.kind == object.kind
                && target.namespace == object.namespace
                && target.name.as_ref().is_none_or(|name| *name == object.name)
        }) && is_in_scope(object)
    };
    for flows in [&mut traffic.gateways, &mut traffic.routes, &mut traffic.backends] {
        flows.retain(|flow| is_meant(&flow.place.object));
    }
}

/// Prints one window, whose charts are made of `steps`.
fn print(
    traffic: &Traffic,
    steps: &[Traffic],
    output: Format,
    again: bool,
    printer: &mut Printer<'_>,
) -> Result<Exit, Failure> {
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => {
            let text = table(traffic, &History::of(steps), &style, output == Format::Wide);
            // On a terminal each window replaces the previous one. Other outputs get them all.
            if again && style.table_width.is_some() {
                printer.unescaped("\x1b[H\x1b[2J")?;
            }
            printer.data(&text)?;
            traffic
                .hidden
                .iter()
                .for_each(|what| printer.note(&format!("not shown: {what}")));
            if traffic.flows().next().is_none() && traffic.unknown.is_empty() {
                printer
                    .note("no request was sent to a backend yet; Envoy's local replies are counted under the Gateway");
            }
        }
        Format::Json => printer.document(DocumentFormat::Json, traffic)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, traffic)?,
        Format::Name => printer.names(traffic.flows().map(|flow| &flow.place.object))?,
    }
    let nobody_counts =
        traffic.flows().all(|flow| flow.count == 0) && traffic.milliseconds == 0 && !traffic.unknown.is_empty();
    Ok(if nobody_counts {
        Exit::Undetermined
    } else {
        Exit::Success
    })
}
