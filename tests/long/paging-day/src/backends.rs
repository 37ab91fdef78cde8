//! The responses of the backends, and the faults that are injected into them.

use std::ops::Range;

use fastrand::Rng;

use crate::clients::{ONE_A_MINUTE, Request, TEN_A_MINUTE, log_normal};
use crate::score::Score;

/// The Routes that share one Service.
pub(crate) const SHARED: Range<usize> = 60..100;
pub(crate) const MIN_ROUTES: usize = SHARED.end;
/// How many pages each Route has.
const PAGES: u8 = 20;
const STRAY_ERRORS: f64 = 0.001;
/// For how long after its first success a Route may still have a warning.
const AFTERMATH_SECONDS: u64 = 5 * 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    RefusesAll,
    FailsAll,
    FailsAFifth,
    LosesHalfItsPaths,
    Slow,
}

impl FaultKind {
    pub(crate) const fn is_outage(self) -> bool {
        matches!(self, Self::RefusesAll | Self::FailsAll)
    }
}

#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    routes: Range<usize>,
    seconds: Range<u64>,
    pub(crate) pages: u32,
    pub(crate) has_warned: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Response {
    pub(crate) request: Request,
    /// `None` if the backend refused the connection.
    pub(crate) status: Option<u16>,
    pub(crate) milliseconds: u64,
    /// One of three.
    pub(crate) endpoint: usize,
    /// The page of its Route that was requested, unless the request was for one that never existed.
    pub(crate) page: u8,
}

struct Backend {
    /// Its median latency.
    milliseconds: f64,
    /// The index of the last fault that one of its requests met.
    fault: Option<usize>,
    /// When the first request after that fault succeeded.
    recovered: Option<u64>,
}

pub(crate) struct Backends {
    by_route: Vec<Backend>,
    /// The planned ones, and then those of harmful changes.
    faults: Vec<Fault>,
    planned: usize,
    pages: Rng,
}

impl Backends {
    /// Plans a fault for every quarter of an hour within `seconds`.
    pub(crate) fn new(rng: &mut Rng, routes: usize, seconds: u64) -> Self {
        let mut backends = Self {
            by_route: Vec::new(),
            faults: Vec::new(),
            planned: 0,
            pages: rng.clone(),
        };
        for _ in 0..routes {
            backends.by_route.push(Backend {
                milliseconds: 30.0 * log_normal(rng, 1.0),
                fault: None,
                recovered: None,
            });
        }
        let only = |route: usize| route..route + 1;
        let plan = [
            (FaultKind::FailsAll, only(TEN_A_MINUTE), 8),
            (FaultKind::RefusesAll, SHARED, 8),
            (FaultKind::FailsAFifth, only(15), 8),
            (FaultKind::FailsAll, only(ONE_A_MINUTE), 14),
            (FaultKind::Slow, only(17), 8),
            (FaultKind::RefusesAll, only(10), 8),
            (FaultKind::LosesHalfItsPaths, only(11), 8),
        ];
        for (quarter, (kind, failing, minutes)) in (1..seconds / 900).zip(plan.into_iter().cycle()) {
            let start = 900 * quarter + rng.u64(..60);
            backends.inject(kind, failing, start..start + 60 * minutes);
            backends.planned += 1;
        }
        backends
    }

    pub(crate) fn inject(&mut self, kind: FaultKind, routes: Range<usize>, seconds: Range<u64>) {
        self.faults.push(Fault {
            kind,
            routes,
            seconds,
            pages: 0,
            has_warned: false,
        });
    }

    pub(crate) fn respond(&mut self, rng: &mut Rng, request: Request, second: u64) -> Response {
        let mut response = Response {
            request,
            status: Some(404),
            milliseconds: 0,
            endpoint: rng.usize(..3),
            page: self.pages.u8(..PAGES),
        };
        let Some((route, backend)) = request
            .route
            .and_then(|route| Some((route, self.by_route.get_mut(route)?)))
        else {
            return response;
        };
        response.status = Some(if rng.f64() < STRAY_ERRORS { 500 } else { request.status });
        response.milliseconds = (backend.milliseconds * request.effort * log_normal(rng, 0.6)) as u64;

        let mut faults = self.faults.iter().enumerate();
        let Some((index, fault)) =
            faults.find(|(_, fault)| fault.seconds.contains(&second) && fault.routes.contains(&route))
        else {
            if response.status != Some(500) {
                backend.recovered.get_or_insert(second);
            }
            return response;
        };
        backend.fault = Some(index);
        backend.recovered = None;
        match fault.kind {
            FaultKind::RefusesAll => (response.status, response.milliseconds) = (None, 1),
            FaultKind::FailsAll => response.status = Some(500),
            FaultKind::FailsAFifth if rng.f64() < 0.2 => response.status = Some(500),
            // The pages of the lower half are lost.
            FaultKind::LosesHalfItsPaths if rng.bool() => {
                response.page /= 2;
                response.status = Some(404);
            }
            FaultKind::LosesHalfItsPaths => response.page = (PAGES + response.page) / 2,
            FaultKind::Slow => response.milliseconds = 5 * response.milliseconds + 500,
            FaultKind::FailsAFifth => {}
        }
        response
    }

    /// The fault that justifies an alarm on `route` at `second`.
    pub(crate) fn fault_of(&mut self, route: usize, second: u64) -> Option<&mut Fault> {
        let backend = self.by_route.get(route)?;
        if backend
            .recovered
            .is_some_and(|recovered| recovered + AFTERMATH_SECONDS < second)
        {
            return None;
        }
        self.faults.get_mut(backend.fault?)
    }

    /// Counts the planned faults that were reported.
    pub(crate) fn score(&self, score: &mut Score) {
        for fault in self.faults.iter().take(self.planned) {
            let (ratio, is_reported) = if fault.kind.is_outage() {
                (&mut score.paged_once, fault.pages == 1)
            } else {
                (&mut score.warned, fault.has_warned)
            };
            ratio.add(is_reported);
            if !is_reported {
                println!("missed: {fault:?}");
            }
        }
    }
}
