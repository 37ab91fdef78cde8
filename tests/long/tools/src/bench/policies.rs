//! What policies cost: many in one place, many that share a backend, and one over many routes.
//!
//! Each at two sizes, the second twice the first: what grows faster than that is a fault.

use std::time::Duration;

use gateway_api::config::Config;
use gateway_ir::build_report::XdsBuildReport;
use gateway_pipeline::{Cache, PipelineOutput};
use gateway_resources::Resources;
use gateway_translate::status::object::{HeldFleets, Statuses, object_statuses};

use super::{cpu, endpoint_slice, median, millis, object, route, service, timed};

/// How often each change is made; the median is printed.
const ROUNDS: usize = 5;

/// The xDS results for a translation that isn't served.
static NOTHING_SERVED: XdsBuildReport = XdsBuildReport {
    patched: Vec::new(),
    refused: Vec::new(),
};

/// What there is beside the Gateway.
struct Row {
    what: &'static str,
    size: usize,
    /// How many policies there are at a size.
    policies: fn(usize) -> usize,
    /// One of them, by its number and what it says.
    policy: fn(usize, usize) -> String,
    /// How many routes there are at a size.
    routes: fn(usize) -> usize,
    /// Whether they all lead to the first Service.
    one_service: bool,
}

const ROWS: [Row; 5] = [
    Row {
        what: "policies on one Gateway",
        size: 1_000,
        policies: |size| size,
        policy: on_gateway,
        routes: |size| size,
        one_service: false,
    },
    Row {
        what: "policies that ask one Service",
        size: 10_000,
        policies: |size| size,
        policy: with_authorization,
        routes: |size| size,
        one_service: false,
    },
    Row {
        what: "policies on the Service of 100 routes",
        size: 1_000,
        policies: |size| size,
        policy: on_service,
        routes: |_| 100,
        one_service: true,
    },
    Row {
        what: "policies on one route",
        size: 1_000,
        policies: |size| size,
        policy: on_route,
        routes: |_| 1,
        one_service: false,
    },
    Row {
        what: "routes below one policy",
        size: 1_000,
        policies: |_| 1,
        policy: on_gateway,
        routes: |size| size,
        one_service: false,
    },
];

/// Prints the rows, all with this `size` where there is one.
pub(super) fn measure(size: Option<usize>) -> anyhow::Result<()> {
    println!(
        "\n{:>6}  {:<38}{:>11}  {:>11}  {:>11}  {:>11}  {:>11}  {:>11}",
        "", "", "cold", "statuses", "one changes", "its status", "unrelated", "its status"
    );
    for row in &ROWS {
        let size = size.unwrap_or(row.size);
        for size in [size, 2 * size] {
            measure_row(row, size)?;
        }
    }
    Ok(())
}

fn measure_row(row: &Row, size: usize) -> anyhow::Result<()> {
    let Row {
        what,
        size: _,
        policies,
        policy,
        routes,
        one_service,
    } = row;
    let mut objects = super::BASE_OBJECTS
        .into_iter()
        .map(object)
        .collect::<anyhow::Result<Vec<_>>>()?;
    for index in 0..routes(size) {
        let route = route(index, "v");
        let route = if *one_service {
            route.replace(&format!(r#""s{index}""#), r#""s0""#)
        } else {
            route
        };
        objects.extend([
            object(&route)?,
            object(&service(index))?,
            object(&endpoint_slice(index, 0))?,
        ]);
    }
    for index in 0..policies(size) {
        objects.push(object(&policy(index, 0))?);
    }
    let mut resources: Resources = objects.into_iter().collect();
    let config = Config::default();
    let mut cache = Cache::default();
    let (mut outcome, cold) = timed(&resources, &config, &mut cache)?;
    let started = cpu()?;
    drop(object_statuses(
        &resources,
        &config,
        &outcome.translation,
        None,
        &NOTHING_SERVED,
    ));
    let all = cpu()? - started;

    let mut times: [Vec<Duration>; 4] = Default::default();
    for round in 1..=ROUNDS {
        let [one, its_status, unrelated, no_status] = &mut times;
        let changes = [
            (policy(0, round), one, its_status),
            (on_nothing(round), unrelated, no_status),
        ];
        for (text, translation, status_times) in changes {
            resources.insert(object(&text)?);
            let (next, time) = timed(&resources, &config, &mut cache)?;
            translation.push(time);
            status_times.push(status_update_time(&config, &outcome, &next)?);
            outcome = next;
        }
    }
    print!("{size:>6}  {what:<38}{:>8.1} ms  {:>8.1} ms", millis(cold), millis(all));
    for column in &mut times {
        print!("  {:>8.2} ms", millis(median(column)));
    }
    println!();
    Ok(())
}

/// The CPU time to find the objects whose status may have changed, and to compute those statuses.
fn status_update_time(config: &Config, old: &PipelineOutput, new: &PipelineOutput) -> anyhow::Result<Duration> {
    let held = HeldFleets::new();
    let of = |outcome| statuses(config, &held, outcome);
    let started = cpu()?;
    let now = of(new);
    for subject in &now.changed_since(&of(old)) {
        drop(now.of(subject));
    }
    Ok(cpu()? - started)
}

fn statuses<'o>(config: &'o Config, held: &'o HeldFleets, outcome: &'o PipelineOutput) -> Statuses<'o> {
    let PipelineOutput {
        resources,
        translation,
        config: _,
        snapshots: _,
    } = outcome;
    Statuses {
        resources,
        config,
        translation,
        live: None,
        held,
        served: &NOTHING_SERVED,
    }
}

/// A request timeout for the whole Gateway. The first such policy takes precedence.
fn on_gateway(index: usize, value: usize) -> String {
    timeout_policy(index, "Gateway", "edge", value)
}

/// The same for the first route.
fn on_route(index: usize, value: usize) -> String {
    timeout_policy(index, "HTTPRoute", "r0", value)
}

fn timeout_policy(index: usize, target: &str, name: &str, value: usize) -> String {
    let asks = format!(r#""timeout":{{"http":{{"requestTimeout":"{}s"}}}}"#, value + 1);
    policy("BackendTrafficPolicy", index, target, name, &asks)
}

/// External authorization by the first Service, for the route with this number.
fn with_authorization(index: usize, value: usize) -> String {
    let asks = format!(r#""extAuth":{{"http":{{"backendRefs":[{{"name":"s0","port":3000}}],"path":"/{value}"}}}}"#);
    policy("SecurityPolicy", index, "HTTPRoute", &format!("r{index}"), &asks)
}

/// Limits the time of requests for a route that isn't there.
fn on_nothing(value: usize) -> String {
    on_gateway(usize::MAX, value).replace(r#""kind":"Gateway""#, r#""kind":"HTTPRoute""#)
}

fn policy(kind: &str, index: usize, target: &str, name: &str, asks: &str) -> String {
    format!(
        r#"{{"apiVersion":"gateway.envoyproxy.io/v1alpha1","kind":"{kind}","metadata":{{"name":"p{index}","namespace":"bench"}},"spec":{{"targetRefs":[{{"group":"gateway.networking.k8s.io","kind":"{target}","name":"{name}"}}],{asks}}}}}"#
    )
}

/// A BackendTLSPolicy for the first Service. The first such policy takes precedence.
fn on_service(index: usize, value: usize) -> String {
    format!(
        r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"BackendTLSPolicy","metadata":{{"name":"p{index}","namespace":"bench"}},"spec":{{"targetRefs":[{{"group":"","kind":"Service","name":"s0"}}],"validation":{{"hostname":"s{value}.example.com","wellKnownCACertificates":"System"}}}}}}"#
    )
}
