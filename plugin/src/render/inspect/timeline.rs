//! Renders a timeline: sparklines of the traffic, and the changes and incidents in order.

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::escape::one_line;
use gateway_findings::words::age;
use gateway_inspect::timeline::{Incident, IncidentKind, Timeline, TrafficStep};
use gateway_inspect::traffic::{Latency, Unit};

use crate::render::journey::duration;
use crate::render::style::{Mark, Style, Tone};
use crate::render::text::{width, wrap};
use crate::render::{time_of_day, time_with_seconds};

/// The columns before a sparkline.
const LABEL_WIDTH: usize = 14;

/// The columns after it.
const SUMMARY_WIDTH: usize = 26;

/// The most changes and incidents that are listed without `-o wide`.
const MAX_ENTRIES: usize = 30;

/// How many steps fit into a line.
pub fn steps_for(style: &Style) -> u32 {
    let columns = style.width.saturating_sub(LABEL_WIDTH + SUMMARY_WIDTH).max(12);
    u32::try_from(columns).unwrap_or(u32::MAX)
}

/// One character for each value, scaled to the highest. Only zero gets the lowest, and an unknown value is a space.
pub fn sparkline(values: &[Option<f64>], style: &Style) -> String {
    let levels = if style.unicode {
        ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█']
    } else {
        ['_', '.', ':', '-', '=', '+', '*', '#']
    };
    let highest = values.iter().flatten().copied().fold(f64::MIN_POSITIVE, f64::max);
    let mut line = String::new();
    for value in values {
        let level = value.and_then(|value| levels.get((value / highest * 7.0).ceil() as usize));
        line.push(level.copied().unwrap_or(' '));
    }
    line
}

/// What `timeline` lacks, one sentence each.
pub fn notes(timeline: &Timeline) -> Vec<String> {
    let mut notes = Vec::new();
    // The first step may begin a little more than an hour ago.
    let known_seconds = seconds_between(timeline.complete_since, timeline.to);
    if timeline.complete_since > timeline.from && known_seconds < 3599 {
        let start = time_with_seconds(timeline.complete_since);
        notes.push(if timeline.counted_from() < timeline.complete_since {
            format!("the history is incomplete before {start}: requests may be missing")
        } else {
            format!("the history begins at {start}: earlier requests are unknown")
        });
    }
    for gap in &timeline.gaps {
        notes.push(format!("requests may be missing: {gap}"));
    }
    for hidden in &timeline.hidden {
        notes.push(format!("not shown: {hidden}"));
    }
    notes
}

fn seconds_between(from: Timestamp, to: Timestamp) -> u64 {
    u64::try_from(to.unix_seconds() - from.unix_seconds()).unwrap_or(0)
}

/// `timeline` as text. With `wide`, it lists every change and incident.
pub fn timeline(timeline: &Timeline, style: &Style, wide: bool) -> String {
    let title = format!(
        "timeline from {} to {}, in steps of {}",
        time_with_seconds(timeline.from),
        time_with_seconds(timeline.to),
        age(timeline.step_seconds)
    );
    let mut text = String::new();
    for line in wrap(&title, style.width) {
        text.push_str(&format_line!("{}", style.paint(Tone::Strong, &line)));
    }

    if timeline.total.totals.requests == 0 {
        text.push_str("  no requests\n");
    } else {
        text.push_str(&charts(timeline, style));
    }
    text.push('\n');
    text.push_str(&entries(timeline, style, wide));

    for note in notes(timeline) {
        text.push_str(&indented("  ", &note, style));
    }
    text
}

/// The sparklines, and below them where the changes are.
fn charts(timeline: &Timeline, style: &Style) -> String {
    let totals = &timeline.total.totals;
    let steps = &timeline.total.steps;
    let line_of = |value: fn(&TrafficStep) -> Option<f64>| {
        let values: Vec<Option<f64>> = steps.iter().map(|step| step.as_ref().and_then(value)).collect();
        sparkline(&values, style)
    };
    let peak = |value: fn(&TrafficStep) -> Option<u64>| steps.iter().flatten().filter_map(value).max().unwrap_or(0);
    let about = if totals.estimated { "about " } else { "" };

    let has_requests = timeline.rows.iter().any(|row| row.unit == Unit::Requests);
    let rate = totals.requests as f64 / timeline.seconds.max(1) as f64;
    let mut text = chart(
        if has_requests { "requests" } else { "connections" },
        &line_of(|step| Some(step.per_second())),
        &format!("{about}{}, {rate:.1}/s", totals.requests),
        style,
    );

    let mut failures = line_of(|step| Some(step.failures as f64 / step.seconds.max(1) as f64));
    if totals.failures > 0 {
        failures = style.paint(Tone::Bad, &failures);
    }
    let is_incomplete = !timeline.gaps.is_empty() || timeline.counted_from() < timeline.complete_since;
    let failed = if totals.failures == 0 && is_incomplete {
        "none recorded".to_owned()
    } else {
        share_of(totals.failures, totals.requests)
    };
    text.push_str(&chart("failures", &failures, &failed, style));
    if totals.unserved > 0 {
        let unserved = line_of(|step| Some(step.unserved as f64 / step.seconds.max(1) as f64));
        text.push_str(&chart(
            "refused",
            &unserved,
            &share_of(totals.unserved, totals.requests),
            style,
        ));
    }

    if let Some(Latency { p50, p90: _, p99 }) = totals.latency {
        let summary = format!(
            "{}, at most {}",
            duration(p50),
            duration(peak(|step| step.p50).max(p50))
        );
        text.push_str(&chart(
            "median",
            &line_of(|step| Some(step.p50? as f64)),
            &summary,
            style,
        ));
        let summary = format!(
            "{}, at most {}",
            duration(p99),
            duration(peak(|step| step.p99).max(p99))
        );
        text.push_str(&chart("p99", &line_of(|step| Some(step.p99? as f64)), &summary, style));
    }
    if !timeline.events.is_empty() {
        text.push_str(&chart("changes", &change_marks(timeline), "", style));
    }
    text
}

/// `26 (2.1 %)`, or `none`.
fn share_of(part: u64, whole: u64) -> String {
    if part == 0 {
        return "none".to_owned();
    }
    format!("{part} ({})", gateway_inspect::traffic::share(part, whole))
}

/// One sparkline. Its summary moves to the next line on a narrow terminal.
fn chart(label: &str, sparkline: &str, summary: &str, style: &Style) -> String {
    let line = format!("  {label:12}{sparkline}");
    if width(&line) + 2 + width(summary) <= style.width {
        return format_line!("{}", format!("{line}  {summary}").trim_end());
    }
    format_line!("{line}") + &format_line!("{:LABEL_WIDTH$}{summary}", "")
}

/// A `^` for each step that has a change.
fn change_marks(timeline: &Timeline) -> String {
    let mut marks = vec![' '; timeline.total.steps.len()];
    for event in &timeline.events {
        let step = seconds_between(timeline.from, event.at) / timeline.step_seconds.max(1);
        if let Some(mark) = usize::try_from(step).ok().and_then(|step| marks.get_mut(step)) {
            *mark = '^';
        }
    }
    marks.into_iter().collect()
}

/// A change or an incident.
struct Entry {
    at: Timestamp,
    mark: Mark,
    text: String,
}

/// The changes and the incidents, the oldest first.
fn entries(timeline: &Timeline, style: &Style, wide: bool) -> String {
    let mut entries = Vec::new();
    for event in &timeline.events {
        entries.push(Entry {
            at: event.at,
            mark: Mark::NotReached,
            text: one_line(&event.text).to_string(),
        });
    }
    for incident in &timeline.incidents {
        entries.push(incident_entry(timeline, incident));
    }
    // The sort is stable, so a change comes before the incident that begins with it.
    entries.sort_by_key(|entry| entry.at);

    let mut text = String::new();
    let skipped = if wide {
        0
    } else {
        entries.len().saturating_sub(MAX_ENTRIES)
    };
    if skipped > 0 {
        text.push_str(&format_line!("  {skipped} earlier entries: use -o wide"));
    }
    for Entry { at, mark, text: words } in entries.iter().skip(skipped) {
        let start = format!("  {}  {} ", time_with_seconds(*at), style.painted_sign(*mark));
        text.push_str(&indented(&start, words, style));
    }

    if entries.is_empty() {
        text.push_str("  no change, and no incident\n");
    }
    let omitted = timeline.omitted_events + timeline.omitted_incidents;
    if omitted > 0 {
        let note = format!("{omitted} more changes and incidents: ask for a shorter period, or for one Route");
        text.push_str(&indented("  ", &note, style));
    }
    text
}

fn incident_entry(timeline: &Timeline, incident: &Incident) -> Entry {
    let Incident {
        from,
        to,
        interval_seconds,
        ongoing,
        kind,
        object,
        count: _,
        text,
        cause: _,
    } = incident;
    // An interval of the history has no order within it. A change in the first one is most likely the beginning.
    let is_coarse = *interval_seconds >= 60;
    let changes = || timeline.events.iter().map(|event| event.at);
    let mut at_start = changes().filter(|at| at >= from && seconds_between(*from, *at) < *interval_seconds);
    // A whole minute may also have the change that ended it.
    let beginning = if is_coarse {
        at_start.next()
    } else {
        at_start.next_back()
    };
    let at = beginning.unwrap_or(*from);
    let is_at_end =
        |change: &Timestamp| *change > at && change < to && seconds_between(*change, *to) <= *interval_seconds;
    let end = if *ongoing {
        *to
    } else {
        changes().rfind(is_at_end).unwrap_or(*to)
    };

    let length = age(seconds_between(at, end).max(1));
    let when = if *ongoing {
        format!("for {length} so far")
    } else if is_coarse {
        format!("between {} and {}", time_of_day(*from), time_of_day(*to))
    } else {
        format!("for about {length}")
    };
    let is_own = timeline
        .object
        .as_ref()
        .is_some_and(|own| own.to_string() == object.to_string());
    let (headline, details) = text.split_once('\n').unwrap_or((text, ""));
    let owner = if is_own { String::new() } else { format!("{object}: ") };
    Entry {
        at,
        mark: if *kind == IncidentKind::Failed {
            Mark::No
        } else {
            Mark::Warning
        },
        text: format!("{owner}{headline}, {when}\n{details}"),
    }
}

/// `text` after `start`, wrapped so that its lines are aligned.
fn indented(start: &str, text: &str, style: &Style) -> String {
    let indent = width(start);
    let mut lines = String::new();
    let wrapped = text
        .lines()
        .flat_map(|line| wrap(line, style.width.saturating_sub(indent)));
    for (index, line) in wrapped.enumerate() {
        if index == 0 {
            lines.push_str(&format_line!("{start}{line}"));
        } else {
            lines.push_str(&format_line!("{:indent$}{line}", ""));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ASCII: Style = Style {
        color: false,
        unicode: false,
        width: 80,
        table_width: None,
        headers: true,
    };

    /// A change of a Backend that causes failures, and is undone.
    fn undone_change() -> Timeline {
        let route = json!({"kind": "HTTPRoute", "namespace": "shop", "name": "cart"});
        let step = |failures: u64| json!({"seconds": 10, "requests": 20, "failures": failures, "unserved": 0, "p50": 4, "p99": 9});
        let series = json!({
            "totals": {"requests": 100, "failures": 26, "unserved": 0, "estimated": false, "latency": {"p50": 4, "p90": 8, "p99": 9}},
            "steps": [null, step(0), step(14), step(12), step(0), step(0)],
        });
        let change = |at: &str| json!({"at": at, "text": "Backend shop/app changed spec.endpoints[0].ip.port"});
        serde_json::from_value(json!({
            "apiVersion": "", "kind": "Timeline", "object": route, "by": "route", "seconds": 50, "stepSeconds": 10,
            "from": "2026-01-31T14:00:00Z", "to": "2026-01-31T14:01:00Z", "completeSince": "2026-01-31T14:00:10Z",
            "total": series,
            "rows": [{"object": route, "unit": "requests", "totals": series["totals"], "steps": series["steps"]}],
            "events": [change("2026-01-31T14:00:23Z"), change("2026-01-31T14:00:34Z")],
            "incidents": [{
                "from": "2026-01-31T14:00:20Z", "to": "2026-01-31T14:00:35Z", "intervalSeconds": 5, "ongoing": false, "kind": "failed",
                "object": route, "count": 26, "text": "26 of 30 requests got 500",
            }],
            "omittedRows": 0, "omittedEvents": 0, "omittedIncidents": 0,
        }))
        .unwrap()
    }

    #[test]
    fn timeline_lists_an_incident_between_the_change_and_its_undoing() {
        let expected = "\
timeline from 14:00:00 UTC to 14:01:00 UTC, in steps of 10 s
  requests     #####  100, 2.0/s
  failures     _#*__  26 (26.0 %)
  median       #####  4 ms, at most 4 ms
  p99          #####  9 ms, at most 9 ms
  changes       ^^

  14:00:23 UTC  - Backend shop/app changed spec.endpoints[0].ip.port
  14:00:23 UTC  x 26 of 30 requests got 500, for about 11 s
  14:00:34 UTC  - Backend shop/app changed spec.endpoints[0].ip.port
  the history begins at 14:00:10 UTC: earlier requests are unknown
";
        assert_eq!(timeline(&undone_change(), &ASCII, false), expected);
    }

    #[test]
    fn timeline_fits_the_narrowest_terminal() {
        let text = timeline(&undone_change(), &Style { width: 44, ..ASCII }, false);
        assert!(text.lines().all(|line| width(line) <= 44), "{text}");
    }

    #[test]
    fn sparkline_tells_unknown_from_zero_and_zero_from_little() {
        let style = Style { unicode: true, ..ASCII };
        assert_eq!(sparkline(&[None, Some(0.0), Some(0.1), Some(900.0)], &style), " ▁▂█");
        assert_eq!(sparkline(&[Some(0.0), Some(0.0)], &style), "▁▁");
    }
}
