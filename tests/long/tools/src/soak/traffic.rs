//! Continuous requests to the routes that are never removed. Every response is checked.

use std::time::Instant;

use gateway_tests::client::{TestRequest, get, loopback};
use gateway_tests::load::{Load, RequestSource};
use gateway_tests::rng::SeededRng;

use super::objects::{PATHS, PERMANENT, services_of};

const CLIENTS: u64 = 4;

/// Starts the clients of the Envoy on `port`.
pub(super) fn start(port: u16) -> Load {
    Load::start_sources(loopback(port), (0..CLIENTS).map(RandomRoutes::new).collect())
}

/// Requests to random routes and paths. Only the Services that a route may have may respond.
struct RandomRoutes {
    rng: SeededRng,
    started: Instant,
    last_route: usize,
    last_url: String,
}

impl RandomRoutes {
    fn new(seed: u64) -> Self {
        Self {
            rng: SeededRng::new(seed),
            started: Instant::now(),
            last_route: 0,
            last_url: String::new(),
        }
    }
}

impl RequestSource for RandomRoutes {
    fn next_request(&mut self) -> TestRequest {
        self.last_route = self.rng.below(PERMANENT);
        let path = self.rng.pick(&PATHS).copied().unwrap_or("/");
        self.last_url = format!("r{}.example.com{path}", self.last_route);
        get(&self.last_url)
    }

    fn allows_backend(&self, backend: &str) -> bool {
        services_of(self.last_route)
            .iter()
            .any(|service| backend.starts_with(&format!("s{service}-")))
    }

    fn describe(&self, problem: String) -> String {
        format!("after {:.2?}, {}: {problem}", self.started.elapsed(), self.last_url)
    }
}
