//! Decides when a Route starts and stops having a problem, and which changes to announce. Callers pass in the time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gateway_findings::report::Severity;
use gateway_translate::engine::assembly::RouteId;

use super::causes::CauseGroups;
use super::problems::{JudgedRound, Problem};

/// How long a Route must be better before that counts. A problem that comes and goes is therefore one problem.
const RECOVERY: Duration = Duration::from_mins(1);
/// How long an error must have been a warning before that counts. It is shorter than the `for` of the alert.
const LOWER_LEVEL: Duration = Duration::from_mins(2);
/// How often a problem that lasts is announced again. Events are kept for an hour.
const REPEAT_INTERVAL: Duration = Duration::from_mins(50);
/// The most announcements in one [`WINDOW`]. The others wait.
const ANNOUNCEMENTS_PER_WINDOW: usize = 20;
const WINDOW: Duration = Duration::from_mins(1);

/// A change of one Route.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Announcement {
    pub(super) route: RouteId,
    /// `None` if it has recovered.
    pub(super) problem: Option<Problem>,
}

/// The Routes that have a problem, or had one lately.
#[derive(Debug, Default)]
pub(super) struct PagingState {
    routes: BTreeMap<RouteId, RouteState>,
    /// When the announcements of the last [`WINDOW`] were made.
    announced_at: Vec<Instant>,
    /// The Routes with an error.
    pub(super) failing: CauseGroups,
    /// The Routes with an error or a warning, so that a change of level changes no group.
    pub(super) degraded: CauseGroups,
}

#[derive(Debug, Default)]
struct RouteState {
    /// The problem that counts.
    problem: Option<Problem>,
    /// Whether the previous round found a problem.
    was_found: bool,
    /// When a round last found `problem`, or could not exclude it.
    confirmed: Option<Instant>,
    /// The severity that was last announced, and when; `None` after a recovery.
    announced: Option<(Severity, Instant)>,
    /// Whether the last announcement couldn't be written.
    is_unwritten: bool,
}

impl RouteState {
    /// An error counts at once, a warning in the second round in a row, and an improvement after [`RECOVERY`].
    fn update(&mut self, found: Option<&Problem>, has_gaps: bool, now: Instant) {
        let was_found = std::mem::replace(&mut self.was_found, found.is_some());
        let Some(current) = &self.problem else {
            self.problem = found
                .filter(|found| was_found || found.severity == Severity::Error)
                .cloned();
            self.confirmed = Some(now);
            return;
        };

        let delay = if found.is_some() { LOWER_LEVEL } else { RECOVERY };
        let is_overdue = self
            .confirmed
            .is_none_or(|confirmed| now.saturating_duration_since(confirmed) > delay);
        let is_as_bad = found.is_some_and(|found| found.severity <= current.severity);
        // Only a success ends an outage, and no change.
        if found.is_some_and(|found| found.awaits_request) || (has_gaps && !is_as_bad) {
            self.confirmed = Some(now);
        } else if is_as_bad || is_overdue {
            self.problem = found.cloned();
            self.confirmed = Some(now);
        }
    }

    fn severity(&self) -> Option<Severity> {
        self.problem.as_ref().map(|problem| problem.severity)
    }

    fn has_changed(&self) -> bool {
        self.is_unwritten || self.severity() != self.announced.map(|(severity, _)| severity)
    }

    fn is_due_again(&self, now: Instant) -> bool {
        self.announced
            .is_some_and(|(_, at)| now.saturating_duration_since(at) >= REPEAT_INTERVAL)
    }
}

impl PagingState {
    /// Takes in a round. Routes for which `exists` is false are forgotten.
    pub(super) fn update(&mut self, round: &JudgedRound, exists: impl Fn(&RouteId) -> bool, now: Instant) {
        for route in round.problems.keys() {
            self.routes.entry(route.clone()).or_default();
        }
        self.routes.retain(|route, state| {
            let has_gaps = round.has_gaps || round.unknown.contains(route);
            state.update(round.problems.get(route), has_gaps, now);
            exists(route) && (state.was_found || state.problem.is_some() || state.has_changed())
        });

        let problems = self
            .routes
            .iter()
            .filter_map(|(route, state)| Some((route, state.problem.as_ref()?)));
        self.failing.update(
            problems
                .clone()
                .filter(|(_, problem)| problem.severity == Severity::Error),
        );
        self.degraded.update(problems);
    }

    /// Whether no Route has a problem, is suspected of one, or has an announcement to come.
    pub(super) fn is_empty(&self) -> bool {
        self.routes.is_empty()
    }

    /// Notes that the announcement of `route` wasn't written. The next round announces the state that it has then.
    pub(super) fn announce_again(&mut self, route: &RouteId) {
        if let Some(state) = self.routes.get_mut(route) {
            state.is_unwritten = true;
        }
    }

    /// The problems that count.
    pub(super) fn problems(&self) -> impl Iterator<Item = (&RouteId, &Problem)> {
        self.routes
            .iter()
            .filter_map(|(route, state)| Some((route, state.problem.as_ref()?)))
    }

    /// What to announce now, as far as the limit allows: changes before repetitions, and errors before warnings.
    pub(super) fn take_announcements(&mut self, now: Instant) -> Vec<Announcement> {
        self.announced_at
            .retain(|at| now.saturating_duration_since(*at) < WINDOW);
        let mut due: Vec<(&RouteId, &mut RouteState)> = self.routes.iter_mut().collect();
        due.retain(|(_, state)| state.has_changed() || state.is_due_again(now));
        due.sort_by_key(|(_, state)| (!state.has_changed(), state.severity().unwrap_or(Severity::Info)));
        due.truncate(ANNOUNCEMENTS_PER_WINDOW.saturating_sub(self.announced_at.len()));

        let mut announcements = Vec::new();
        for (route, state) in due {
            state.announced = state.severity().map(|severity| (severity, now));
            state.is_unwritten = false;
            self.announced_at.push(now);
            announcements.push(Announcement {
                route: route.clone(),
                problem: state.problem.clone(),
            });
        }
        announcements
    }
}

#[cfg(test)]
pub(super) mod tests {
    use gateway_api::kubernetes::metadata::ObjectKey;
    use gateway_translate::decision::RouteKind;

    use super::*;

    const ERROR: Option<Severity> = Some(Severity::Error);
    const WARNING: Option<Severity> = Some(Severity::Warning);

    /// A round in which `count` Routes have a problem of this `severity`.
    pub(in crate::paging) fn round(count: usize, severity: Option<Severity>) -> JudgedRound {
        let mut round = JudgedRound::default();
        let Some(severity) = severity else { return round };
        for index in 0..count {
            let route = RouteId {
                kind: RouteKind::Http,
                key: ObjectKey::new("shop", &format!("route-{index}")),
            };
            let problem = Problem {
                severity,
                code: "EGX-5108".to_owned(),
                cause: "the backend responds with 500".to_owned(),
                culprit: "Service shop/db".to_owned(),
                awaits_request: false,
                fleets: ["shop/edge".into()].into(),
            };
            round.problems.insert(route, problem);
        }
        round
    }

    /// The second and the severity of each announcement, for `rounds` that are 10 s apart.
    fn announced(rounds: impl IntoIterator<Item = JudgedRound>) -> Vec<(u64, Option<Severity>)> {
        announced_despite(&[], rounds)
    }

    /// Like [`announced`], but the writes at the seconds `failures` fail, and are left out.
    fn announced_despite(
        failures: &[u64],
        rounds: impl IntoIterator<Item = JudgedRound>,
    ) -> Vec<(u64, Option<Severity>)> {
        let start = Instant::now();
        let mut state = PagingState::default();
        let mut announced = Vec::new();
        for (second, round) in (0..).step_by(10).zip(rounds) {
            let now = start + Duration::from_secs(second);
            state.update(&round, |_route| true, now);
            for announcement in state.take_announcements(now) {
                if failures.contains(&second) {
                    state.announce_again(&announcement.route);
                } else {
                    announced.push((second, announcement.problem.map(|problem| problem.severity)));
                }
            }
        }
        announced
    }

    /// The rounds of one Route: each severity, as often as the number beside it.
    fn phases(phases: &[(usize, Option<Severity>)]) -> Vec<JudgedRound> {
        let mut rounds = Vec::new();
        for (length, severity) in phases {
            rounds.extend((0..*length).map(|_| round(1, *severity)));
        }
        rounds
    }

    #[test]
    fn outage_is_announced_at_once_and_its_end_after_a_good_minute() {
        assert_eq!(announced(phases(&[(3, ERROR), (20, None)])), [(0, ERROR), (90, None)]);
    }

    #[test]
    fn outage_and_recovery_whose_writes_fail_are_announced_in_later_rounds() {
        let rounds = phases(&[(3, ERROR), (20, None)]);
        assert_eq!(announced_despite(&[0, 10, 90], rounds), [(20, ERROR), (100, None)]);
    }

    #[test]
    fn state_is_empty_only_without_a_suspected_problem() {
        let mut state = PagingState::default();
        state.update(&round(1, WARNING), |_route| true, Instant::now());
        assert!(!state.is_empty());
        state.update(&round(1, None), |_route| true, Instant::now());
        assert!(state.is_empty());
    }

    #[test]
    fn warning_is_announced_only_if_two_rounds_in_a_row_find_it() {
        assert_eq!(announced(phases(&[(1, WARNING), (1, None), (1, WARNING)])), []);
        assert_eq!(
            announced(phases(&[(2, WARNING), (1, ERROR)])),
            [(10, WARNING), (20, ERROR)]
        );
    }

    #[test]
    fn problem_that_comes_and_goes_is_announced_once() {
        let flapping = [(1, ERROR), (2, WARNING), (3, None)].repeat(20);
        assert_eq!(announced(phases(&flapping)), [(0, ERROR)]);
    }

    #[test]
    fn outage_stays_an_error_while_no_request_has_ended_since_a_change() {
        let mut rounds = phases(&[(1, ERROR), (30, WARNING)]);
        for problem in rounds.iter_mut().skip(1).flat_map(|round| round.problems.values_mut()) {
            problem.awaits_request = true;
        }
        assert_eq!(announced(rounds), [(0, ERROR)]);
        assert_eq!(
            announced(phases(&[(1, ERROR), (30, WARNING)])),
            [(0, ERROR), (130, WARNING)]
        );
    }

    #[test]
    fn lasting_problem_is_announced_again_before_its_event_expires() {
        assert_eq!(announced(phases(&[(360, ERROR)])), [(0, ERROR), (3000, ERROR)]);
    }

    #[test]
    fn route_does_not_recover_while_a_replica_is_missing() {
        let mut rounds = phases(&[(1, ERROR), (20, None)]);
        for round in &mut rounds {
            round.has_gaps = true;
        }
        assert_eq!(announced(rounds), [(0, ERROR)]);
    }

    #[test]
    fn route_does_not_recover_while_its_verdict_is_unknown() {
        let mut rounds = phases(&[(1, ERROR), (20, None)]);
        for unsure in rounds.iter_mut().take(11) {
            unsure.unknown = round(1, ERROR).problems.into_keys().collect();
        }
        assert_eq!(announced(rounds), [(0, ERROR), (170, None)]);
    }

    #[test]
    fn outage_of_many_routes_is_announced_at_twenty_routes_a_minute() {
        let announced = announced((0..20).map(|_| round(50, ERROR)));
        let at = |second| announced.iter().filter(|(at, _)| *at == second).count();
        assert_eq!([at(0), at(60), at(120), announced.len()], [20, 20, 10, 50]);
    }

    #[test]
    fn deleted_route_is_forgotten_without_an_announcement() {
        let now = Instant::now();
        let mut state = PagingState::default();
        state.update(&round(1, ERROR), |_route| true, now);
        assert_eq!(state.take_announcements(now).len(), 1);
        state.update(&round(1, ERROR), |_route| false, now);
        assert_eq!(state.problems().count(), 0);
        assert_eq!(state.take_announcements(now + 2 * RECOVERY), []);
    }
}
