//! Simulates the traffic of an installation on a fake clock. The agent's own request log, judge, gate and gauges get it,
//! and their alarms are compared with the faults that were injected.

mod access_log;
mod agent;
mod alarms;
mod backends;
mod clients;
mod gates;
mod proxy_log;
mod score;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::ensure;
use clap::Parser;
use fastrand::Rng;

use crate::access_log::AccessLog;
use crate::agent::SimulatedAgent;
use crate::alarms::OnCall;
use crate::backends::{Backends, MIN_ROUTES};
use crate::clients::Clients;
use crate::gates::Gates;
use crate::proxy_log::ProxyLog;
use crate::score::Score;

/// The time between two rounds of the judge, each with a `status` query.
const ROUND_SECONDS: u64 = 60;
/// How often the endpoints of one Service change.
const ROLLOUT_SECONDS: usize = 12 * 3600;

#[derive(Debug, Parser)]
#[command(about)]
struct Args {
    /// Decides all random numbers.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The simulated time.
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(u64).range(1..=1000))]
    hours: u64,
    /// The number of HTTPRoutes.
    #[arg(long, default_value_t = 1000)]
    routes: usize,
    /// The visitors' requests a second, on average over a day.
    #[arg(long, default_value_t = 150)]
    rate: u32,
    /// Takes the visitors' arrival times and statuses from this file in Common Log Format.
    #[arg(long)]
    access_log: Option<PathBuf>,
}

fn simulate(args: &Args) -> anyhow::Result<Score> {
    ensure!(args.routes >= MIN_ROUTES, "--routes must be at least {MIN_ROUTES}");
    let seconds = args.hours * 3600;
    let rng = &mut Rng::with_seed(args.seed);
    let log = args.access_log.as_deref().map(AccessLog::read).transpose()?;
    let mut clients = Clients::new(rng, args.routes, f64::from(args.rate), log);
    let mut backends = Backends::new(rng, args.routes, seconds);
    let mut agent = SimulatedAgent::new(args.routes);
    let mut proxy_log = ProxyLog::default();
    let mut on_call = OnCall::new();
    let mut gates = Gates::default();
    let mut score = Score::default();

    // The history has the last 50 minutes of the run.
    let counted_from = seconds - 50 * 60;
    let mut sent = vec![0; args.routes];
    for second in 0..seconds {
        let mut responses = Vec::new();
        for request in clients.requests(rng, second) {
            if second >= counted_from
                && let Some(count) = request.route.and_then(|route| sent.get_mut(route))
            {
                *count += 1;
            }
            responses.push(backends.respond(rng, request, second));
        }
        score.requests += responses.len();
        agent.record(second, &responses);
        proxy_log.record(second, &responses);

        let now = second + 1;
        if rng.usize(..ROLLOUT_SECONDS) < args.routes {
            agent.note_rollout(rng.usize(..args.routes), now);
        }
        gates.advance(now, &mut agent, &proxy_log, &mut backends, &mut score)?;
        if now % ROUND_SECONDS == 0 {
            on_call.check(now, &agent, &mut backends, &mut score);
        }
    }

    backends.score(&mut score);
    for (route, count) in sent.into_iter().enumerate() {
        let counted = agent.count(route, counted_from, seconds);
        score.true_counts.add(50 * counted.abs_diff(count) <= count);
    }
    Ok(score)
}

fn main() -> anyhow::Result<ExitCode> {
    let score = simulate(&Args::parse())?;
    println!("{score}");
    Ok(if score.meets_targets() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hour_of_a_small_installation_meets_the_targets() {
        let score = simulate(&Args::parse_from(["", "--hours=1", "--routes=100", "--rate=25"])).unwrap();
        assert!(score.meets_targets(), "{score}");
    }
}
