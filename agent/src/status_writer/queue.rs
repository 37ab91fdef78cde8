//! The work queue for status updates, without IO or clock. An object is queued once, requeued if it was pushed while in
//! progress, and delayed after a failure or a recent write. The whole queue pauses while the API server is unavailable.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

use gateway_shared::translate::status::subjects::Subject;

use crate::program::waiting::Backoff;

/// The initial backoff of an object that failed.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// The maximum backoff of an object that failed.
const LONGEST_WAIT: Duration = Duration::from_secs(60);
/// The initial pause of the whole queue when the API server is overloaded or unreachable.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The maximum pause, short so that the queue catches up soon after the API server recovers.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// The initial cooldown after a write, so that a Gateway whose routes arrive one by one isn't written for each.
const FIRST_REST: Duration = Duration::from_millis(100);
/// The maximum cooldown of an object that keeps changing.
const LONGEST_REST: Duration = Duration::from_secs(1);
/// The number of cooldown entries at which expired ones are pruned.
const KEPT_RESTS: usize = 256;

/// The result of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The status was already up to date.
    Settled,
    /// The status was written.
    RawObject,
    /// This object failed; others may go on.
    Failed,
    /// The API server is overloaded or unreachable: the whole queue pauses.
    ServerTrouble,
}

/// The objects whose status has to be checked.
#[derive(Debug)]
pub(super) struct Queue {
    ready: VecDeque<Subject>,
    /// What is in `ready`.
    queued: HashSet<Subject>,
    /// The objects in progress, and whether each was pushed again meanwhile.
    running: HashMap<Subject, Asked>,
    /// Queued objects in backoff or cooldown, with the time of their next attempt.
    waiting: HashMap<Subject, Instant>,
    rests: HashMap<Subject, Rest>,
    backoffs: HashMap<Subject, Backoff>,
    paused_until: Option<Instant>,
    pause: Backoff,
    /// The objects whose latest attempt failed.
    failing: HashSet<Subject>,
    /// How often an object became ready since the last [`Queue::report`].
    added: u64,
}

/// The state of the queue, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Report {
    /// How often an object became ready since the last report.
    pub(super) added: u64,
    /// The objects that are ready, in backoff or in cooldown.
    pub(super) depth: usize,
    /// The objects whose latest attempt failed.
    pub(super) failing: usize,
}

/// Whether an object was pushed again while in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Asked {
    /// It wasn't.
    Not,
    /// It was.
    Again,
    /// It was, because its desired status changed.
    Anew,
}

/// The cooldown of an object after a write.
#[derive(Clone, Copy, Debug)]
struct Rest {
    until: Instant,
    length: Duration,
}

impl Default for Queue {
    fn default() -> Self {
        Self {
            ready: VecDeque::new(),
            queued: HashSet::new(),
            running: HashMap::new(),
            waiting: HashMap::new(),
            rests: HashMap::new(),
            backoffs: HashMap::new(),
            paused_until: None,
            pause: Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
            failing: HashSet::new(),
            added: 0,
        }
    }
}

impl Queue {
    /// Queues an object. One in backoff or cooldown keeps waiting.
    pub(super) fn push(&mut self, subject: Subject) {
        if let Some(asked) = self.running.get_mut(&subject) {
            *asked = Asked::Again.max(*asked);
        } else if !self.waiting.contains_key(&subject) && self.queued.insert(subject.clone()) {
            self.ready.push_back(subject);
            self.added = self.added.saturating_add(1);
        }
    }

    /// Queues an object whose desired status changed. Its backoff is cleared, since earlier failures no longer apply.
    pub(super) fn push_anew(&mut self, subject: Subject) {
        if let Some(asked) = self.running.get_mut(&subject) {
            *asked = Asked::Anew;
            return;
        }
        self.backoffs.remove(&subject);
        self.waiting.remove(&subject);
        self.push(subject);
    }

    /// Takes the next object that may be worked on at `now`.
    pub(super) fn next(&mut self, now: Instant) -> Option<Subject> {
        if self.paused_until.is_some_and(|until| until > now) {
            return None;
        }
        self.paused_until = None;
        let due: Vec<Subject> =
            self.waiting.iter().filter(|(_, until)| **until <= now).map(|(subject, _)| subject.clone()).collect();
        for subject in due {
            self.waiting.remove(&subject);
            self.push(subject);
        }
        loop {
            let subject = self.ready.pop_front()?;
            self.queued.remove(&subject);
            match self.rests.get(&subject).filter(|rest| rest.until > now) {
                Some(rest) => drop(self.waiting.insert(subject, rest.until)),
                None => {
                    self.running.insert(subject.clone(), Asked::Not);
                    return Some(subject);
                }
            }
        }
    }

    /// Records at `now` the result for a dequeued object.
    pub(super) fn done(&mut self, subject: Subject, end: End, now: Instant) {
        let asked = self.running.remove(&subject).unwrap_or(Asked::Not);
        match end {
            End::Settled | End::RawObject => self.failing.remove(&subject),
            End::Failed | End::ServerTrouble => self.failing.insert(subject.clone()),
        };
        match end {
            End::Settled | End::RawObject => {
                self.backoffs.remove(&subject);
                self.pause.reset();
                if end == End::RawObject {
                    self.rest(subject.clone(), now);
                }
                if asked != Asked::Not {
                    self.push(subject);
                }
            }
            End::Failed if asked == Asked::Anew => self.push_anew(subject),
            End::Failed => {
                let backoff = self.backoffs.entry(subject.clone());
                let wait = backoff.or_insert_with(|| Backoff::new(FIRST_WAIT, LONGEST_WAIT)).next_delay();
                self.waiting.insert(subject, now + wait);
            }
            End::ServerTrouble => {
                // Requests in flight fail together; that counts as one failure.
                if self.paused_until.is_none_or(|until| until <= now) {
                    self.paused_until = Some(now + self.pause.next_delay());
                }
                self.push(subject);
            }
        }
    }

    /// Starts an object's cooldown, a longer one if the previous one has only just ended.
    fn rest(&mut self, subject: Subject, now: Instant) {
        let fresh = |rest: &Rest| now < rest.until + rest.length;
        let length = match self.rests.get(&subject).filter(|rest| fresh(rest)) {
            Some(last) => last.length.saturating_mul(2).min(LONGEST_REST),
            None => FIRST_REST,
        };
        if self.rests.len() >= KEPT_RESTS {
            self.rests.retain(|_, rest| fresh(rest));
        }
        self.rests.insert(subject, Rest { until: now + length, length });
    }

    /// The current state, and the additions since the last call.
    pub(super) fn report(&mut self) -> Report {
        let depth = self.ready.len().saturating_add(self.waiting.len());
        Report { added: std::mem::take(&mut self.added), depth, failing: self.failing.len() }
    }

    /// When the next backoff, cooldown or pause ends.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let waiting = self.waiting.values().min().copied();
        match self.paused_until {
            Some(paused) if !self.ready.is_empty() => Some(paused),
            Some(paused) => waiting.map(|waiting| waiting.max(paused)),
            None => waiting,
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::api::kubernetes::metadata::ObjectKey;
    use gateway_shared::translate::status::subjects::SubjectKind;

    use super::*;

    fn subject(name: &str) -> Subject {
        Subject::new(SubjectKind::Gateway, ObjectKey::new("infra", name))
    }

    fn pushed(names: &[&str]) -> Queue {
        let mut queue = Queue::default();
        names.iter().for_each(|name| queue.push(subject(name)));
        queue
    }

    #[test]
    fn each_object_is_taken_once_in_the_order_it_was_asked_for() {
        let now = Instant::now();
        let mut queue = pushed(&["a", "b", "a"]);
        assert_eq!(queue.next(now), Some(subject("a")));
        assert_eq!(queue.next(now), Some(subject("b")));
        assert_eq!(queue.next(now), None);
    }

    #[test]
    fn what_is_asked_for_while_it_runs_runs_again_and_never_twice_at_once() {
        let now = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(now);
        queue.push(subject("a"));
        queue.push(subject("a"));
        assert_eq!(queue.next(now), None);
        queue.done(subject("a"), End::Settled, now);
        assert_eq!(queue.next(now), Some(subject("a")));
        queue.done(subject("a"), End::Settled, now);
        assert_eq!((queue.next(now), queue.wake_at()), (None, None));
    }

    #[test]
    fn an_object_that_fails_waits_longer_each_time_and_holds_up_nobody() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b"]);
        queue.next(start);
        queue.done(subject("a"), End::Failed, start);
        queue.push(subject("a"));
        assert_eq!(queue.next(start), Some(subject("b")));
        assert_eq!(queue.next(start + FIRST_WAIT / 2), None);
        let second = queue.wake_at().unwrap();
        assert_eq!(second, start + FIRST_WAIT);
        assert_eq!(queue.next(second), Some(subject("a")));
        queue.done(subject("a"), End::Failed, second);
        assert_eq!(queue.wake_at(), Some(second + 2 * FIRST_WAIT));
        let third = second + 2 * FIRST_WAIT;
        queue.next(third);
        queue.done(subject("a"), End::Settled, third);
        assert_eq!(queue.wake_at(), None);
    }

    #[test]
    fn an_object_is_reported_as_failing_until_an_attempt_succeeds() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b", "a"]);
        assert_eq!(queue.report(), Report { added: 2, depth: 2, failing: 0 });
        queue.next(start);
        queue.next(start);
        queue.done(subject("a"), End::Failed, start);
        queue.done(subject("b"), End::ServerTrouble, start);
        queue.push_anew(subject("a"));
        assert_eq!(queue.report(), Report { added: 2, depth: 2, failing: 2 });
        let later = start + FIRST_PAUSE;
        while let Some(subject) = queue.next(later) {
            queue.done(subject, End::RawObject, later);
        }
        assert_eq!(queue.report(), Report::default());
    }

    #[test]
    fn a_server_in_trouble_is_left_alone_for_a_while() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b", "c"]);
        queue.next(start);
        queue.next(start);
        queue.done(subject("a"), End::ServerTrouble, start);
        queue.done(subject("b"), End::ServerTrouble, start);
        assert_eq!(queue.next(start), None);
        assert_eq!(queue.wake_at(), Some(start + FIRST_PAUSE), "two failures at once are one trouble");
        let later = start + FIRST_PAUSE;
        let order: Vec<_> = std::iter::from_fn(|| queue.next(later)).collect();
        assert_eq!(order, [subject("c"), subject("a"), subject("b")]);
        queue.done(subject("c"), End::ServerTrouble, later);
        assert_eq!(queue.wake_at(), Some(later + 2 * FIRST_PAUSE));
    }

    #[test]
    fn nothing_that_is_due_wakes_anybody_during_a_pause() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b"]);
        queue.next(start);
        queue.done(subject("a"), End::Failed, start);
        let due = start + FIRST_WAIT;
        queue.next(due - FIRST_PAUSE / 2);
        queue.done(subject("b"), End::ServerTrouble, due - FIRST_PAUSE / 2);
        let over = due + FIRST_PAUSE / 2;
        assert_eq!((queue.next(due), queue.wake_at()), (None, Some(over)));
        let order: Vec<_> = std::iter::from_fn(|| queue.next(over)).collect();
        assert_eq!(order, [subject("b"), subject("a")]);
    }

    #[test]
    fn an_object_that_failed_and_of_which_something_else_is_to_be_said_does_not_wait() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), End::Failed, start);
        queue.push_anew(subject("a"));
        assert_eq!(queue.next(start), Some(subject("a")));
        queue.push_anew(subject("a"));
        queue.push(subject("a"));
        queue.done(subject("a"), End::Failed, start);
        assert_eq!(queue.next(start), Some(subject("a")), "it was corrected while it was written");
        queue.done(subject("a"), End::Failed, start);
        assert_eq!(queue.wake_at(), Some(start + FIRST_WAIT), "it fails for the first time as it is now");
    }

    #[test]
    fn what_was_just_written_rests_though_something_else_is_to_be_said() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), End::RawObject, start);
        queue.push_anew(subject("a"));
        assert_eq!((queue.next(start), queue.wake_at()), (None, Some(start + FIRST_REST)));
    }

    #[test]
    fn what_was_just_written_rests_and_is_written_again_with_all_that_came_meanwhile() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), End::RawObject, start);
        let mut now = start;
        for rest in [FIRST_REST, 2 * FIRST_REST, 4 * FIRST_REST] {
            queue.push(subject("a"));
            assert_eq!(queue.next(now), None);
            queue.push(subject("a"));
            assert_eq!(queue.wake_at(), Some(now + rest));
            now += rest;
            assert_eq!(queue.next(now), Some(subject("a")));
            queue.done(subject("a"), End::RawObject, now);
        }
        // One that was quiet for long starts anew.
        now += 10 * LONGEST_REST;
        queue.push(subject("a"));
        assert_eq!(queue.next(now), Some(subject("a")));
        queue.done(subject("a"), End::RawObject, now);
        queue.push(subject("a"));
        assert_eq!((queue.next(now), queue.wake_at()), (None, Some(now + FIRST_REST)));
    }
}
