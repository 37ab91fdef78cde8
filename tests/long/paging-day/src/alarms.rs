//! Reads `status` and the gauges, as an engineer on call and Prometheus would.

use std::collections::BTreeMap;

use gateway_agent_diagnosis::paging::{JudgedRound, TrafficAlarms};
use gateway_agent_support::metrics::Metrics;
use gateway_findings::catalogue::ROUTES_FAIL;
use gateway_reports::filter::Filter;
use gateway_reports::status::{ObjectState, StatusRow, status};

use crate::agent::{SimulatedAgent, route_number};
use crate::backends::Backends;
use crate::score::Score;

/// For how long a series has to exist for `GatewayRouteFailing`, and for `GatewayRouteDegraded`.
const PAGE_SECONDS: u64 = 3 * 60;
const WARNING_SECONDS: u64 = 5 * 60;

pub(crate) struct OnCall {
    metrics: Metrics,
    alarms: TrafficAlarms,
    /// Since when each series of the alerts' gauge exists, by its labels.
    series: BTreeMap<String, u64>,
}

impl OnCall {
    pub(crate) fn new() -> Self {
        let metrics = Metrics::default();
        Self {
            alarms: TrafficAlarms::new(&metrics),
            metrics,
            series: BTreeMap::new(),
        }
    }

    /// Runs a round of the judge and a query at the second `now`.
    pub(crate) fn check(&mut self, now: u64, agent: &SimulatedAgent, backends: &mut Backends, score: &mut Score) {
        let rows = agent.query(now, None, |context, _history| {
            self.alarms
                .update(&JudgedRound::of(context), context.outcome, agent.instant(now));
            status(context, &Filter::default()).items
        });
        score.false_queries.add(has_false_warning(&rows, now, backends));
        self.evaluate_alerts(now, backends, score);
    }

    fn evaluate_alerts(&mut self, now: u64, backends: &mut Backends, score: &mut Score) {
        let earlier = std::mem::take(&mut self.series);
        for line in self.metrics.encode().lines() {
            let Some((labels, _value)) = line
                .strip_prefix("gateway_traffic_incident_routes{")
                .and_then(|rest| rest.split_once('}'))
            else {
                continue;
            };
            let since = earlier.get(labels).copied().unwrap_or(now);
            self.series.insert(labels.to_owned(), since);

            let is_page = labels.contains(r#"level="error""#);
            if now - since != if is_page { PAGE_SECONDS } else { WARNING_SECONDS } {
                continue;
            }
            let route = labels.split(['"', '/']).find_map(route_number);
            match (route.and_then(|route| backends.fault_of(route, now)), is_page) {
                (Some(fault), true) if fault.kind.is_outage() => {
                    fault.pages += 1;
                    if fault.pages > 1 {
                        println!("{now} s: another page for {fault:?}: {labels}");
                    }
                }
                (Some(_), false) => {}
                (_, true) => {
                    println!("{now} s: false page: {labels}");
                    score.false_pages += 1;
                }
                (None, false) => {
                    println!("{now} s: false alert: {labels}");
                    score.false_warning_alerts += 1;
                }
            }
        }
    }
}

/// Whether one of `rows` is not serving without a fault. The faults of the others count as reported.
fn has_false_warning(rows: &[StatusRow], now: u64, backends: &mut Backends) -> bool {
    let mut found = false;
    for row in rows {
        // That finding repeats those of the Routes.
        if row.state == ObjectState::Serving || row.code == Some(ROUTES_FAIL.code()) {
            continue;
        }
        if let Some(fault) = route_number(&row.object.name).and_then(|route| backends.fault_of(route, now)) {
            fault.has_warned = true;
        } else {
            println!("{now} s: false {}: {}: {}", row.state.name(), row.object, row.why);
            found = true;
        }
    }
    found
}
