//! The requests of visitors, API clients, batch jobs and scanners.

use std::f64::consts::TAU;
use std::ops::Range;

use fastrand::Rng;

use crate::access_log::AccessLog;

/// The Route with ten requests a minute, at every time of day.
pub(crate) const TEN_A_MINUTE: usize = 41;
/// The Route with one request a minute.
pub(crate) const ONE_A_MINUTE: usize = 44;
/// The mean number of requests of a visit.
const VISIT: f64 = 5.0;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// `None` for a host that no Route has.
    pub(crate) route: Option<usize>,
    pub(crate) client: u8,
    /// What a healthy backend responds with.
    pub(crate) status: u16,
    /// How many times longer than usual it takes. The requests of a visit share that.
    pub(crate) effort: f64,
}

/// A factor around 1 whose logarithm has a normal distribution with this `deviation`.
pub(crate) fn log_normal(rng: &mut Rng, deviation: f64) -> f64 {
    let normal = (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (TAU * rng.f64()).cos();
    (deviation * normal).exp()
}

/// How many independent events happen if `mean` are expected.
fn poisson(rng: &mut Rng, mean: f64) -> u32 {
    let mut count = 0;
    let mut time = -(1.0 - rng.f64()).ln();
    while time < mean {
        count += 1;
        time -= (1.0 - rng.f64()).ln();
    }
    count
}

/// Five requests a second for a part of each period.
struct BatchJob {
    period: u64,
    offset: u64,
    seconds: u64,
    effort: f64,
}

struct RouteClients {
    /// Requests a second.
    rate: f64,
    batch: Option<BatchJob>,
    /// Where its copy of the access log begins.
    log_offset: u64,
}

#[derive(Clone, Copy)]
enum ScanTarget {
    Route(usize),
    EachRouteInTurn,
    UnknownHost,
}

struct Scan {
    target: ScanTarget,
    seconds: Range<u64>,
    rate: f64,
    status: u16,
}

pub(crate) struct Clients {
    routes: Vec<RouteClients>,
    scans: Vec<Scan>,
    log: Option<AccessLog>,
}

impl Clients {
    /// The `rate` is divided among the `routes` by Zipf's law. Every tenth Route has hardly any visitor.
    pub(crate) fn new(rng: &mut Rng, routes: usize, rate: f64, log: Option<AccessLog>) -> Self {
        let all_weights: f64 = (1..=routes).map(|rank| 1.0 / rank as f64).sum();
        let mut clients = Self {
            routes: Vec::new(),
            scans: Vec::new(),
            log,
        };
        for route in 0..routes {
            let popularity = if route % 10 == 9 { 0.01 } else { 1.0 };
            let batch = (route % 23 == 13).then(|| BatchJob {
                period: 300 * rng.u64(1..=12),
                offset: rng.u64(..3600),
                seconds: rng.u64(30..=180),
                effort: if rng.bool() { 8.0 } else { 1.0 },
            });
            clients.routes.push(RouteClients {
                rate: popularity * rate / all_weights / (route + 1) as f64,
                batch,
                log_offset: rng.u64(..1 << 30),
            });
        }
        clients
    }

    /// The requests of one second.
    pub(crate) fn requests(&mut self, rng: &mut Rng, second: u64) -> Vec<Request> {
        let time_of_day = 1.0 + 0.7 * (TAU * second as f64 / 86_400.0).sin();
        let mut requests = Vec::new();
        for (route, clients) in self.routes.iter().enumerate() {
            match (route, &self.log) {
                (TEN_A_MINUTE, _) => add_visits(rng, route, 10.0 / 60.0, &mut requests),
                (ONE_A_MINUTE, _) => add_visits(rng, route, 1.0 / 60.0, &mut requests),
                (_, Some(log)) => add_from_log(log, route, clients, second, &mut requests),
                (_, None) => add_visits(rng, route, clients.rate * time_of_day, &mut requests),
            }
            if let Some(job) = &clients.batch
                && (second + job.offset) % job.period < job.seconds
            {
                requests.extend(
                    [Request {
                        route: Some(route),
                        client: 250,
                        status: 200,
                        effort: job.effort,
                    }; 5],
                );
            }
        }
        self.add_scans(rng, second, &mut requests);

        // Behind a CDN, all clients of a Route have one address.
        for request in &mut requests {
            if request.route.is_none_or(|route| route % 2 == 1) {
                request.client = 0;
            }
        }
        requests
    }

    /// A scan begins every two minutes on average, and takes up to three.
    fn add_scans(&mut self, rng: &mut Rng, second: u64, requests: &mut Vec<Request>) {
        let routes = self.routes.len();
        self.scans.retain(|scan| scan.seconds.contains(&second));
        if rng.u32(..120) == 0 {
            let target = match rng.u32(..5) {
                0 => ScanTarget::EachRouteInTurn,
                1 => ScanTarget::UnknownHost,
                2 => ScanTarget::Route(rng.usize(..routes / 10)),
                _ => ScanTarget::Route(rng.usize(..routes)),
            };
            self.scans.push(Scan {
                target,
                seconds: second..second + rng.u64(10..=180),
                rate: f64::from(rng.u32(1..=15)),
                status: rng.choice([400, 403, 404, 404]).unwrap_or(404),
            });
        }
        for scan in &self.scans {
            let route = match scan.target {
                ScanTarget::Route(route) => Some(route),
                ScanTarget::EachRouteInTurn => Some(second as usize % routes),
                ScanTarget::UnknownHost => None,
            };
            for _ in 0..poisson(rng, scan.rate) {
                requests.push(Request {
                    route,
                    client: 251,
                    status: scan.status,
                    effort: 0.2,
                });
            }
        }
    }
}

/// Every fourth Route is an API with independent requests. The others have visits of 1 to 9. 1.5 % get 404.
fn add_visits(rng: &mut Rng, route: usize, rate: f64, requests: &mut Vec<Request>) {
    let (visits, most) = if route.is_multiple_of(4) {
        (rate, 1)
    } else {
        (rate / VISIT, 9)
    };
    for _ in 0..poisson(rng, visits) {
        let client = rng.u8(..250);
        let effort = log_normal(rng, 0.4);
        for _ in 0..rng.u32(1..=most) {
            let status = if rng.f64() < 0.015 { 404 } else { 200 };
            requests.push(Request {
                route: Some(route),
                client,
                status,
                effort,
            });
        }
    }
}

/// A quiet Route gets some of the log's clients, and a busy one several shifted copies of it.
fn add_from_log(log: &AccessLog, route: usize, clients: &RouteClients, second: u64, requests: &mut Vec<Request>) {
    let mut copies = clients.rate / log.rate;
    let mut time = second + clients.log_offset;
    while copies > 0.0 {
        for logged in log.at(time) {
            if (logged.client + route as f64 * 0.618).fract() < copies {
                requests.push(Request {
                    route: Some(route),
                    client: (250.0 * logged.client) as u8,
                    status: logged.status,
                    effort: 1.0,
                });
            }
        }
        copies -= 1.0;
        time += 7_919;
    }
}
