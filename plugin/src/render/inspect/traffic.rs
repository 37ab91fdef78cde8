//! Renders traffic stats: one line per Gateway, Route or backend, with a sparkline.

use std::collections::BTreeMap;

use comfy_table::Cell;
use gateway_shared::inspect::traffic::{Flow, Latency, Traffic, TrafficPoint, Unit, share};

use super::resources::unresponsive_lines;
use crate::render::journey::duration;
use crate::render::status::mark;
use crate::render::style::Style;
use crate::render::table::{state, table as rows};

/// The traffic count of each place per equal time step, oldest first.
#[derive(Debug, Default)]
pub struct History(BTreeMap<TrafficPoint, Vec<u64>>);

impl History {
    /// Builds the history from the steps of a window.
    pub fn of(steps: &[Traffic]) -> Self {
        let mut history: BTreeMap<TrafficPoint, Vec<u64>> = BTreeMap::new();
        for (index, step) in steps.iter().enumerate() {
            for flow in step.flows() {
                let counts = history
                    .entry(flow.place.clone())
                    .or_insert_with(|| vec![0; steps.len()]);
                if let Some(count) = counts.get_mut(index) {
                    *count = flow.count;
                }
            }
        }
        Self(history)
    }
}

/// The stats as a table: Gateways, Routes, then backends, each with errors first. Proxies that didn't respond are
/// listed below.
pub fn table(traffic: &Traffic, history: &History, style: &Style, wide: bool) -> String {
    let mut lines = Vec::new();
    for section in [&traffic.gateways, &traffic.routes, &traffic.backends] {
        let mut flows: Vec<&Flow> = section.iter().collect();
        // The sort is stable, so rows otherwise keep their order by place between refreshes.
        flows.sort_by_key(|flow| (flow.why.is_none(), flow.errors == 0));
        lines.extend(flows.iter().map(|flow| cells(flow, history, style, wide)));
    }

    let mut text = String::new();
    if !lines.is_empty() {
        text = rows(header(wide), lines, style, wide);
    }
    let problems = problem_lines(traffic);
    if !problems.is_empty() {
        text.push('\n');
        text.push_str(&problems.concat());
    }
    text + &unresponsive_lines(&traffic.unknown, style)
}

fn header(wide: bool) -> Vec<&'static str> {
    if wide {
        vec![
            "OBJECT", "STATE", "COUNT", "RATE", "ERRORS", "4XX", "P50", "P90", "P99", "TREND",
        ]
    } else {
        vec!["OBJECT", "STATE", "RATE", "ERRORS", "P50", "P99", "TREND"]
    }
}

/// A line for each object whose traffic has a problem.
fn problem_lines(traffic: &Traffic) -> Vec<String> {
    let mut lines = Vec::new();
    for flow in traffic.flows() {
        if let Some(why) = &flow.why {
            lines.push(format_line!("{}: {why}", flow.place.object));
        }
    }
    // A Gateway has one flow for each port.
    lines.dedup();
    lines
}

fn cells(flow: &Flow, history: &History, style: &Style, wide: bool) -> Vec<Cell> {
    let Flow {
        place,
        unit,
        count,
        per_second,
        client_errors,
        errors,
        latency,
        state: verdict,
        why: _,
    } = flow;
    let object = Cell::new(place);
    let verdict = match *verdict {
        Some(verdict) => state(mark(verdict), verdict.name(), style),
        None => Cell::new(""),
    };
    let rate = rate_cell(*per_second, unit);
    let errors = match (*count, *errors) {
        (0, 0) => Cell::new("idle"),
        (_, 0) => Cell::new("none"),
        (count, errors) => Cell::new(share(errors, count)),
    };
    let [p50, p90, p99] = latency_cells(latency.as_ref());
    let trend = match history.0.get(place) {
        Some(counts) => Cell::new(sparkline(counts, style)),
        None => Cell::new(""),
    };
    if !wide {
        return vec![object, verdict, rate, errors, p50, p99, trend];
    }

    let client_errors = match *client_errors {
        0 => Cell::new(""),
        client_errors => Cell::new(share(client_errors, *count)),
    };
    let count = Cell::new(count);
    vec![
        object,
        verdict,
        count,
        rate,
        errors,
        client_errors,
        p50,
        p90,
        p99,
        trend,
    ]
}

/// `12/s`, `0.4 conn/s`.
fn rate_cell(per_second: f64, unit: &Unit) -> Cell {
    let unit = match unit {
        Unit::Requests => "",
        Unit::Connections => " conn",
        Unit::Datagrams => " dgram",
    };
    Cell::new(format!("{}{unit}/s", decimal(per_second)))
}

/// The 50th, 90th and 99th percentile; empty if none was measured.
fn latency_cells(latency: Option<&Latency>) -> [Cell; 3] {
    match latency {
        Some(latency) => [latency.p50, latency.p90, latency.p99].map(|time| Cell::new(milliseconds(time))),
        None => ["", "", ""].map(Cell::new),
    }
}

/// `12`, `0.4`.
fn decimal(value: f64) -> String {
    if value >= 10.0 || value == 0.0 {
        format!("{value:.0}")
    } else {
        format!("{value:.1}")
    }
}

/// `76 ms`, `1.2 s`.
fn milliseconds(time: u64) -> String {
    if time == 0 { "< 1 ms".to_owned() } else { duration(time) }
}

/// A sparkline: one bar per count, scaled to the highest.
fn sparkline(counts: &[u64], style: &Style) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    const PLAIN: [char; 8] = ['_', '.', ',', '-', '=', '+', '*', '#'];
    let bars = if style.unicode { BARS } else { PLAIN };
    let highest = counts.iter().copied().max().unwrap_or_default();
    let mut line = String::new();
    for count in counts {
        // Rounding up keeps a small count from looking like zero.
        let height = count.saturating_mul(7).div_ceil(highest.max(1));
        let bar = usize::try_from(height).ok().and_then(|height| bars.get(height));
        line.push(bar.copied().unwrap_or(' '));
    }
    line
}

#[cfg(test)]
mod tests {
    use gateway_shared::inspect::traffic::UnresponsiveProxy;
    use gateway_shared::reports::report::ReportedObject;
    use gateway_shared::reports::status::ObjectState;

    use super::*;
    use crate::render::snapshots::{check, check_wide, documents};

    fn flow(kind: &str, namespace: &str, name: &str, port: Option<&str>, [count, errors]: [u64; 2]) -> Flow {
        let kind_is_judged = kind != "Service";
        let kind = kind.to_owned();
        let namespace = namespace.to_owned();
        let name = name.to_owned();
        let object = ReportedObject {
            kind,
            namespace,
            name,
            generation: None,
            origin: None,
        };
        Flow {
            place: TrafficPoint {
                object,
                port: port.map(str::to_owned),
            },
            unit: Unit::Requests,
            count,
            per_second: count as f64 / 5.0,
            client_errors: count / 4,
            errors,
            latency: (count > 0).then_some(Latency {
                p50: 4,
                p90: 76,
                p99: 1_280,
            }),
            state: (kind_is_judged).then_some(if errors == 0 {
                ObjectState::Serving
            } else {
                ObjectState::Warning
            }),
            why: (kind_is_judged && errors > 0).then(|| "12 % of recent requests got 500 (EGX-5108)".to_owned()),
        }
    }

    fn traffic() -> Traffic {
        let dns = Flow {
            unit: Unit::Datagrams,
            latency: None,
            client_errors: 0,
            ..flow("UDPRoute", "shop", "dns", None, [12, 0])
        };
        Traffic {
            milliseconds: 5_000,
            gateways: vec![flow("Gateway", "infra", "edge", Some("443"), [612, 12])],
            routes: vec![
                flow("HTTPRoute", "shop", "cart", None, [500, 0]),
                flow("HTTPRoute", "shop", "checkout", None, [100, 12]),
                flow("HTTPRoute", "shop", "old", None, [0, 0]),
                dns,
            ],
            backends: vec![flow("Service", "shop", "cart", Some("80"), [500, 0])],
            ..Traffic::default()
        }
    }

    #[test]
    fn stats_output_matches_snapshots() {
        let steps = [1, 5, 0, 9, 3].map(|count| {
            let mut step = traffic();
            for flow in step.routes.iter_mut().chain(&mut step.gateways) {
                flow.count *= count;
            }
            step
        });
        let history = History::of(&steps);
        check("stats", |style| table(&traffic(), &history, style, false));
        documents("stats", &traffic());
        check_wide("stats-wide", |style| table(&traffic(), &history, style, true));
        let why = "its Envoy didn't answer within 4 s".to_owned();
        let silent = Traffic {
            unknown: vec![UnresponsiveProxy {
                proxy: "edge-1".to_owned(),
                why,
            }],
            ..Traffic::default()
        };
        check("stats-unknown", |style| table(&silent, &history, style, false));
    }

    #[test]
    fn small_rates_latencies_and_counts_are_not_shown_as_zero() {
        assert_eq!(
            [share(1, 100_000), share(21, 1_000), share(5, 0)],
            ["< 0.1 %", "2.1 %", "100.0 %"]
        );
        assert_eq!(
            [milliseconds(0), milliseconds(76), milliseconds(1_280)],
            ["< 1 ms", "76 ms", "1.2 s"]
        );
        let plain = Style {
            color: false,
            unicode: false,
            width: 80,
            table_width: None,
        };
        assert_eq!(sparkline(&[0, 1, 100], &plain), "_.#");
    }
}
