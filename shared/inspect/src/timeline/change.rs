//! Finds in the history when the change that a caller waited for began, and when it was complete.

use gateway_evidence::history::{EventKind, HistoryEvent};

/// How long before the wait the change may have ended, in milliseconds.
const MAX_AGE: u64 = 120_000;

/// Events that are at most this many milliseconds apart are one change, as those of one `kubectl apply` are.
const APPLY_PAUSE: u64 = 5_000;

/// The same for the steps of a rollout, each of which waits for a pod.
const ROLLOUT_PAUSE: u64 = 60_000;

/// The longest change, in milliseconds. Endpoints that keep changing have no beginning.
const MAX_LENGTH: u64 = 600_000;

/// How many milliseconds before the wait a change is assumed that the agent doesn't see, such as a restart in place.
const UNSEEN_CHANGE_AGE: u64 = 10_000;

/// The length of the shortest interval of the history, in seconds.
pub(super) const INTERVAL_SECONDS: u64 = 5;

/// The change that separates the traffic before from the traffic after.
pub(super) struct Change<'h> {
    /// Its first event; `None` if the agent saw none.
    pub(super) first_event: Option<&'h HistoryEvent>,
    /// When the earlier traffic ends, in seconds since 1970.
    pub(super) before_until: u64,
    /// When the events before it happened that may be steps of a slow rollout, in seconds since 1970, the latest first.
    pub(super) earlier_steps: Vec<u64>,
    /// When the observed traffic begins, in seconds since 1970.
    pub(super) after_from: u64,
}

/// Whether `event` may be a step of a rollout. A user writes the endpoints of a Backend.
fn is_rollout_step(event: &HistoryEvent) -> bool {
    matches!(event.detail.kind(), EventKind::Endpoints { .. }) && event.object.kind != "Backend"
}

/// Whether `earlier` belongs to the same change as `later`.
fn is_same_change(earlier: &HistoryEvent, later: &HistoryEvent) -> bool {
    let pause = later.at.saturating_sub(earlier.at);
    let is_creation = matches!(earlier.detail.kind(), EventKind::Created { .. });
    pause <= APPLY_PAUSE || (pause <= ROLLOUT_PAUSE && is_rollout_step(later) && !is_creation)
}

impl<'h> Change<'h> {
    /// The change among `events`, which are the oldest first, for an observation that `began` after the caller had
    /// `waited`. Both are in milliseconds.
    pub(super) fn find(events: &[&'h HistoryEvent], began: u64, waited: u64) -> Self {
        let wait_began = began.saturating_sub(waited);
        let mut first_event: Option<&HistoryEvent> = None;
        for &event in events.iter().rev() {
            if event.at > began || event.detail.kind().is_of_proxies() {
                continue;
            }
            let belongs = match first_event {
                None => event.at + MAX_AGE >= wait_began,
                Some(later) => is_same_change(event, later) && event.at + MAX_LENGTH >= wait_began,
            };
            if !belongs && event.at < wait_began {
                break;
            }
            first_event = Some(event);
        }

        let change_began = first_event.map_or(wait_began.saturating_sub(UNSEEN_CHANGE_AGE), |event| event.at);
        let mut earlier_steps = Vec::new();
        for event in events.iter().rev() {
            let kind = event.detail.kind();
            let is_step = !kind.is_of_proxies() && !matches!(kind, EventKind::Created { .. });
            if is_step && event.at < change_began && event.at + MAX_LENGTH >= change_began {
                earlier_steps.push(event.at / 1000);
            }
        }
        earlier_steps.dedup();
        Self {
            first_event,
            earlier_steps,
            before_until: change_began / 1000,
            // The interval in which the wait ended may have requests that the previous version served.
            after_from: began.div_ceil(INTERVAL_SECONDS * 1000) * INTERVAL_SECONDS,
        }
    }
}
