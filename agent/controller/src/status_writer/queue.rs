//! The work queue for status updates, without IO or clock. An object is queued once, requeued if it was pushed while in
//! progress, and delayed after a failure or a recent write. The whole queue pauses while the API server is unavailable.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

use gateway_agent_support::program::waiting::Backoff;
use gateway_translate::status::subjects::StatusSubject;

/// The initial backoff of an object that failed.
const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
/// The maximum backoff of an object that failed.
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// The initial pause of the whole queue when the API server is overloaded or unreachable.
const INITIAL_PAUSE: Duration = Duration::from_millis(200);
/// The maximum pause, short so that the queue catches up soon after the API server recovers.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The initial cooldown after a write, so that a Gateway whose routes arrive one by one isn't written for each.
const INITIAL_COOLDOWN: Duration = Duration::from_millis(100);
/// The maximum cooldown of an object that keeps changing. Its last status is this late.
const MAX_COOLDOWN: Duration = Duration::from_millis(250);
/// The number of cooldown entries at which expired ones are pruned.
const COOLDOWN_PRUNE_THRESHOLD: usize = 256;

/// The result of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteResult {
    /// The status was already up to date.
    UpToDate,
    /// The status was written.
    Written,
    /// This object failed; others are not affected.
    Failed,
    /// The API server is overloaded or unreachable: the whole queue pauses.
    ServerUnavailable,
}

/// The objects whose status has to be checked.
#[derive(Debug)]
pub(super) struct StatusQueue {
    ready: VecDeque<StatusSubject>,
    /// What is in `ready`.
    queued: HashSet<StatusSubject>,
    /// The objects in progress, and whether each was pushed again meanwhile.
    running: HashMap<StatusSubject, Requeue>,
    /// Queued objects in backoff or cooldown.
    waiting: WaitingSubjects,
    cooldowns: HashMap<StatusSubject, Cooldown>,
    backoffs: HashMap<StatusSubject, Backoff>,
    paused_until: Option<Instant>,
    pause: Backoff,
    /// The objects whose latest attempt failed.
    failing: HashSet<StatusSubject>,
    /// How often an object became ready since the last [`StatusQueue::report`].
    added: u64,
}

/// Objects with the time of their next attempt, by object and by time.
#[derive(Debug, Default)]
struct WaitingSubjects {
    until: HashMap<StatusSubject, Instant>,
    by_time: BTreeSet<(Instant, StatusSubject)>,
}

impl WaitingSubjects {
    fn insert(&mut self, subject: StatusSubject, until: Instant) {
        self.remove(&subject);
        self.by_time.insert((until, subject.clone()));
        self.until.insert(subject, until);
    }

    fn remove(&mut self, subject: &StatusSubject) {
        if let Some((subject, until)) = self.until.remove_entry(subject) {
            self.by_time.remove(&(until, subject));
        }
    }

    fn contains(&self, subject: &StatusSubject) -> bool {
        self.until.contains_key(subject)
    }

    fn earliest(&self) -> Option<Instant> {
        self.by_time.first().map(|(until, _)| *until)
    }

    /// Takes out an object whose time has come at `now`.
    fn pop_due(&mut self, now: Instant) -> Option<StatusSubject> {
        if self.earliest()? > now {
            return None;
        }
        let (_, subject) = self.by_time.pop_first()?;
        self.until.remove(&subject);
        Some(subject)
    }
}

/// The state of the queue, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct QueueStats {
    /// How often an object became ready since the last report.
    pub(super) added: u64,
    /// The objects that are ready, in backoff or in cooldown.
    pub(super) depth: usize,
    /// The objects whose latest attempt failed.
    pub(super) failing: usize,
}

/// Whether an object was pushed again while in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Requeue {
    /// It wasn't.
    No,
    /// It was.
    Again,
    /// It was, because its desired status changed.
    Changed,
}

/// The cooldown of an object after a write.
#[derive(Clone, Copy, Debug)]
struct Cooldown {
    until: Instant,
    length: Duration,
}

impl Cooldown {
    /// Whether it is still running, or ended less than its own length ago.
    fn is_recent(&self, now: Instant) -> bool {
        now < self.until + self.length
    }
}

impl Default for StatusQueue {
    fn default() -> Self {
        Self {
            ready: VecDeque::new(),
            queued: HashSet::new(),
            running: HashMap::new(),
            waiting: WaitingSubjects::default(),
            cooldowns: HashMap::new(),
            backoffs: HashMap::new(),
            paused_until: None,
            pause: Backoff::new(INITIAL_PAUSE, MAX_PAUSE),
            failing: HashSet::new(),
            added: 0,
        }
    }
}

impl StatusQueue {
    /// Queues an object. One in backoff or cooldown keeps waiting.
    pub(super) fn push(&mut self, subject: StatusSubject) {
        if let Some(requeue) = self.running.get_mut(&subject) {
            *requeue = Requeue::Again.max(*requeue);
        } else if !self.waiting.contains(&subject) && self.queued.insert(subject.clone()) {
            self.ready.push_back(subject);
            self.added = self.added.saturating_add(1);
        }
    }

    /// Queues an object whose desired status changed. Its backoff is cleared, since earlier failures no longer apply.
    pub(super) fn push_changed(&mut self, subject: StatusSubject) {
        if let Some(requeue) = self.running.get_mut(&subject) {
            *requeue = Requeue::Changed;
            return;
        }
        self.backoffs.remove(&subject);
        self.waiting.remove(&subject);
        self.push(subject);
    }

    /// Takes the next object that may be worked on at `now`.
    pub(super) fn next(&mut self, now: Instant) -> Option<StatusSubject> {
        if self.paused_until.is_some_and(|until| until > now) {
            return None;
        }
        self.paused_until = None;
        self.push_due(now);

        while let Some(subject) = self.ready.pop_front() {
            self.queued.remove(&subject);
            if let Some(cooldown) = self.cooldowns.get(&subject)
                && cooldown.until > now
            {
                self.waiting.insert(subject, cooldown.until);
                continue;
            }
            self.running.insert(subject.clone(), Requeue::No);
            return Some(subject);
        }
        None
    }

    /// Makes the objects ready whose backoff or cooldown has ended.
    fn push_due(&mut self, now: Instant) {
        while let Some(subject) = self.waiting.pop_due(now) {
            self.push(subject);
        }
    }

    /// Records at `now` the result for a dequeued object.
    pub(super) fn done(&mut self, subject: StatusSubject, result: WriteResult, now: Instant) {
        let requeue = self.running.remove(&subject).unwrap_or(Requeue::No);
        if matches!(result, WriteResult::Failed | WriteResult::ServerUnavailable) {
            self.failing.insert(subject.clone());
        } else {
            self.failing.remove(&subject);
        }

        match result {
            WriteResult::UpToDate | WriteResult::Written => {
                self.backoffs.remove(&subject);
                self.pause.reset();
                if result == WriteResult::Written {
                    self.start_cooldown(subject.clone(), now);
                }
                if requeue != Requeue::No {
                    self.push(subject);
                }
            }
            WriteResult::Failed if requeue == Requeue::Changed => self.push_changed(subject),
            WriteResult::Failed => self.start_backoff(subject, now),
            WriteResult::ServerUnavailable => {
                // Requests in flight fail together; that counts as one failure.
                if self.paused_until.is_none_or(|until| until <= now) {
                    self.paused_until = Some(now + self.pause.next_delay());
                }
                self.push(subject);
            }
        }
    }

    /// Delays an object that failed, for longer after each failure.
    fn start_backoff(&mut self, subject: StatusSubject, now: Instant) {
        let backoff = self
            .backoffs
            .entry(subject.clone())
            .or_insert_with(|| Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF));
        self.waiting.insert(subject, now + backoff.next_delay());
    }

    /// Starts an object's cooldown, a longer one if the previous one has only just ended.
    fn start_cooldown(&mut self, subject: StatusSubject, now: Instant) {
        let length = match self.cooldowns.get(&subject) {
            Some(last) if last.is_recent(now) => last.length.saturating_mul(2).min(MAX_COOLDOWN),
            _ => INITIAL_COOLDOWN,
        };
        if self.cooldowns.len() >= COOLDOWN_PRUNE_THRESHOLD {
            self.cooldowns.retain(|_, cooldown| cooldown.is_recent(now));
        }
        self.cooldowns.insert(
            subject,
            Cooldown {
                until: now + length,
                length,
            },
        );
    }

    /// The current state, and the additions since the last call.
    pub(super) fn report(&mut self) -> QueueStats {
        let depth = self.ready.len().saturating_add(self.waiting.until.len());
        QueueStats {
            added: std::mem::take(&mut self.added),
            depth,
            failing: self.failing.len(),
        }
    }

    /// When the next backoff, cooldown or pause ends.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let waiting = self.waiting.earliest();
        match self.paused_until {
            Some(paused) if !self.ready.is_empty() => Some(paused),
            Some(paused) => waiting.map(|waiting| waiting.max(paused)),
            None => waiting,
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::kubernetes::metadata::ObjectKey;
    use gateway_translate::status::subjects::StatusSubjectKind;

    use super::*;

    fn subject(name: &str) -> StatusSubject {
        StatusSubject::new(StatusSubjectKind::Gateway, ObjectKey::new("infra", name))
    }

    fn pushed(names: &[&str]) -> StatusQueue {
        let mut queue = StatusQueue::default();
        for name in names {
            queue.push(subject(name));
        }
        queue
    }

    #[test]
    fn queue_is_first_in_first_out_without_duplicates() {
        let now = Instant::now();
        let mut queue = pushed(&["a", "b", "a"]);
        assert_eq!(queue.next(now), Some(subject("a")));
        assert_eq!(queue.next(now), Some(subject("b")));
        assert_eq!(queue.next(now), None);
    }

    #[test]
    fn object_pushed_while_in_progress_is_requeued_once_afterwards() {
        let now = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(now);
        queue.push(subject("a"));
        queue.push(subject("a"));
        assert_eq!(queue.next(now), None);
        queue.done(subject("a"), WriteResult::UpToDate, now);
        assert_eq!(queue.next(now), Some(subject("a")));
        queue.done(subject("a"), WriteResult::UpToDate, now);
        assert_eq!((queue.next(now), queue.wake_at()), (None, None));
    }

    #[test]
    fn failing_object_backs_off_without_blocking_others() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b"]);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Failed, start);
        queue.push(subject("a"));
        assert_eq!(queue.next(start), Some(subject("b")));
        assert_eq!(queue.next(start + INITIAL_BACKOFF / 2), None);
        let second = queue.wake_at().unwrap();
        assert_eq!(second, start + INITIAL_BACKOFF);
        assert_eq!(queue.next(second), Some(subject("a")));
        queue.done(subject("a"), WriteResult::Failed, second);
        assert_eq!(queue.wake_at(), Some(second + 2 * INITIAL_BACKOFF));
        let third = second + 2 * INITIAL_BACKOFF;
        queue.next(third);
        queue.done(subject("a"), WriteResult::UpToDate, third);
        assert_eq!(queue.wake_at(), None);
    }

    #[test]
    fn an_object_is_reported_as_failing_until_an_attempt_succeeds() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b", "a"]);
        assert_eq!(
            queue.report(),
            QueueStats {
                added: 2,
                depth: 2,
                failing: 0
            }
        );
        queue.next(start);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Failed, start);
        queue.done(subject("b"), WriteResult::ServerUnavailable, start);
        queue.push_changed(subject("a"));
        assert_eq!(
            queue.report(),
            QueueStats {
                added: 2,
                depth: 2,
                failing: 2
            }
        );
        let later = start + INITIAL_PAUSE;
        while let Some(subject) = queue.next(later) {
            queue.done(subject, WriteResult::Written, later);
        }
        assert_eq!(queue.report(), QueueStats::default());
    }

    #[test]
    fn unavailable_api_server_pauses_the_whole_queue_with_backoff() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b", "c"]);
        queue.next(start);
        queue.next(start);
        queue.done(subject("a"), WriteResult::ServerUnavailable, start);
        queue.done(subject("b"), WriteResult::ServerUnavailable, start);
        assert_eq!(queue.next(start), None);
        assert_eq!(
            queue.wake_at(),
            Some(start + INITIAL_PAUSE),
            "two failures at once are one trouble"
        );
        let later = start + INITIAL_PAUSE;
        let order: Vec<_> = std::iter::from_fn(|| queue.next(later)).collect();
        assert_eq!(order, [subject("c"), subject("a"), subject("b")]);
        queue.done(subject("c"), WriteResult::ServerUnavailable, later);
        assert_eq!(queue.wake_at(), Some(later + 2 * INITIAL_PAUSE));
    }

    #[test]
    fn retry_that_is_due_during_a_pause_waits_for_its_end() {
        let start = Instant::now();
        let mut queue = pushed(&["a", "b"]);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Failed, start);
        let due = start + INITIAL_BACKOFF;
        queue.next(due - INITIAL_PAUSE / 2);
        queue.done(subject("b"), WriteResult::ServerUnavailable, due - INITIAL_PAUSE / 2);
        let over = due + INITIAL_PAUSE / 2;
        assert_eq!((queue.next(due), queue.wake_at()), (None, Some(over)));
        let order: Vec<_> = std::iter::from_fn(|| queue.next(over)).collect();
        assert_eq!(order, [subject("b"), subject("a")]);
    }

    #[test]
    fn changed_desired_status_clears_the_backoff() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Failed, start);
        queue.push_changed(subject("a"));
        assert_eq!(queue.next(start), Some(subject("a")));
        queue.push_changed(subject("a"));
        queue.push(subject("a"));
        queue.done(subject("a"), WriteResult::Failed, start);
        assert_eq!(
            queue.next(start),
            Some(subject("a")),
            "it was corrected while it was written"
        );
        queue.done(subject("a"), WriteResult::Failed, start);
        assert_eq!(
            queue.wake_at(),
            Some(start + INITIAL_BACKOFF),
            "it fails for the first time as it is now"
        );
    }

    #[test]
    fn changed_desired_status_does_not_skip_the_cooldown() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Written, start);
        queue.push_changed(subject("a"));
        assert_eq!(
            (queue.next(start), queue.wake_at()),
            (None, Some(start + INITIAL_COOLDOWN))
        );
    }

    #[test]
    fn cooldown_doubles_with_each_write_and_resets_when_idle() {
        let start = Instant::now();
        let mut queue = pushed(&["a"]);
        queue.next(start);
        queue.done(subject("a"), WriteResult::Written, start);
        let mut now = start;
        for cooldown in [INITIAL_COOLDOWN, 2 * INITIAL_COOLDOWN, MAX_COOLDOWN] {
            queue.push(subject("a"));
            assert_eq!(queue.next(now), None);
            queue.push(subject("a"));
            assert_eq!(queue.wake_at(), Some(now + cooldown));
            now += cooldown;
            assert_eq!(queue.next(now), Some(subject("a")));
            queue.done(subject("a"), WriteResult::Written, now);
        }
        // After a quiet period, the cooldown is the initial one again.
        now += 10 * MAX_COOLDOWN;
        queue.push(subject("a"));
        assert_eq!(queue.next(now), Some(subject("a")));
        queue.done(subject("a"), WriteResult::Written, now);
        queue.push(subject("a"));
        assert_eq!((queue.next(now), queue.wake_at()), (None, Some(now + INITIAL_COOLDOWN)));
    }
}
