//! What a seed combines: backends, the noise of their healthy period, and the fault that follows it.

use std::time::Duration;

use gateway_tests::rng::SeededRng;
use gateway_tests::traffic::client::Protocol;
use gateway_tests::traffic::server::Reply;

/// How long a slow response takes.
const SLOW: Duration = Duration::from_millis(1500);

/// An intermittent fault is there for the first part of each cycle.
const CYCLE_SECONDS: u64 = 8;
const OUTAGE_SECONDS: u64 = 2;

/// What a healthy backend has always done.
#[derive(Clone, Copy, Debug)]
enum Noise {
    None,
    /// One request in four gets 404.
    NotFound,
    /// One request in five takes 200 ms.
    CacheMisses,
}

/// What goes wrong after the healthy period.
#[derive(Clone, Debug)]
pub(super) enum Fault {
    None,
    /// One request in `one_in` gets `reply`.
    Partial {
        one_in: usize,
        reply: Reply,
    },
    /// One request in `one_in` is slow.
    Slow {
        one_in: usize,
    },
    /// All requests get `reply` at the start of each cycle.
    Intermittent {
        reply: Reply,
    },
}

/// One seed.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) protocol: Protocol,
    /// How many endpoints the main backend has.
    pub(super) endpoints: usize,
    /// Whether a second backend, with one endpoint, gets a fifth of the requests.
    pub(super) has_canary: bool,
    noise: Noise,
    pub(super) fault: Fault,
    /// Whether only the last endpoint has the fault. That is the canary's, if there is one.
    pub(super) is_at_one_endpoint: bool,
}

fn pick<T: Clone>(dice: &mut SeededRng, choices: &[T]) -> T {
    dice.pick(choices).expect("there is a choice").clone()
}

impl Plan {
    pub(super) fn new(seed: u64) -> Self {
        // Without the factor, neighboring seeds would start with similar numbers.
        let dice = &mut SeededRng::new(seed.wrapping_mul(0xd134_2543_de82_ef95));
        let failures = [Reply::Status(500), Reply::Status(503), Reply::Close];
        // Any five seeds in a row have each kind of fault.
        let fault = match seed % 5 {
            0 => Fault::None,
            1 => Fault::Partial {
                one_in: pick(dice, &[2, 3, 5]),
                reply: pick(dice, &failures),
            },
            2 => Fault::Slow {
                one_in: pick(dice, &[1, 2]),
            },
            3 => Fault::Intermittent {
                reply: pick(dice, &failures),
            },
            _ => Fault::Partial {
                one_in: pick(dice, &[1, 2]),
                reply: Reply::Status(pick(dice, &[400, 403, 429])),
            },
        };
        Self {
            protocol: pick(dice, &[Protocol::Http1, Protocol::Http2]),
            endpoints: pick(dice, &[1, 2, 3]),
            has_canary: pick(dice, &[false, true]),
            noise: pick(dice, &[Noise::None, Noise::NotFound, Noise::CacheMisses]),
            fault,
            is_at_one_endpoint: pick(dice, &[false, true]),
        }
    }

    /// The reply of a healthy endpoint that has had `earlier` requests.
    pub(super) fn healthy_reply(&self, earlier: usize) -> Reply {
        match self.noise {
            Noise::NotFound if earlier % 4 == 3 => Reply::Status(404),
            Noise::CacheMisses if earlier % 5 == 4 => Reply::Slow(Duration::from_millis(200)),
            Noise::None | Noise::NotFound | Noise::CacheMisses => Reply::Success,
        }
    }

    /// The reply of an endpoint that has had the fault for the time `elapsed`.
    pub(super) fn faulty_reply(&self, earlier: usize, elapsed: Duration) -> Reply {
        match &self.fault {
            Fault::Partial { one_in, reply } if earlier.is_multiple_of(*one_in) => reply.clone(),
            Fault::Slow { one_in } if earlier.is_multiple_of(*one_in) => Reply::Slow(SLOW),
            Fault::Intermittent { reply } if elapsed.as_secs() % CYCLE_SECONDS < OUTAGE_SECONDS => reply.clone(),
            _ => self.healthy_reply(earlier),
        }
    }
}
