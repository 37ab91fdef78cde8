//! The judge of traffic, and its budget for false alarms. Each file of `questions` adds one of its tests.

/// From this many Routes on, a scanner or a batch job is at work on one of them most of the time.
const MANY_ROUTES: usize = 10;
/// One Route in this many is assumed to have changed lately. Those have a budget of their own.
const ROUTES_PER_CHANGE: usize = 20;
/// A change of more Routes than this would make a scanner on any of them look like its effect.
const MAX_CHANGED_ROUTES: usize = 30;
/// How many seconds may lie between a change and the start of the interval in which its effect shows.
const CHANGE_SECONDS: u64 = 60;
/// For how many seconds after an edit its author may be the one who sends the requests.
const TRIAL_SECONDS: u64 = 10 * 60;

/// Judges the traffic of one rule or listener. The budget is that of the installation: with more Routes, chance has more
/// tries, so each alarm needs more evidence. All times are in seconds since 1970.
#[derive(Clone, Debug, Default)]
pub struct TrafficJudge {
    /// How many Routes share the budget.
    pub routes: usize,
    /// When the objects of the Route were edited, without the edits that concerned many Routes.
    pub edits: Vec<u64>,
    /// The same for changes of its endpoints, which are far more frequent.
    pub rollouts: Vec<u64>,
    /// From when on the history is complete.
    pub complete_since: u64,
    /// Whether the traffic may have begun before its first interval.
    pub has_unseen_past: bool,
    /// Whether a comparison ignores the outcomes of additional requests. The verdict judges them, since it knows their clients.
    pub ignores_extra_requests: bool,
}

impl TrafficJudge {
    /// The judge of a deploy gate for this many `observed` Routes, among the `installed` ones.
    pub fn of_gate(observed: usize, installed: usize) -> Self {
        Self {
            routes: observed,
            ignores_extra_requests: installed >= MANY_ROUTES,
            ..Self::default()
        }
    }

    /// Whether a change that concerned this many `routes` belongs in [`Self::edits`] or [`Self::rollouts`].
    pub const fn is_own_change(routes: usize) -> bool {
        routes <= MAX_CHANGED_ROUTES
    }

    pub(crate) const fn has_many_routes(&self) -> bool {
        self.routes >= MANY_ROUTES
    }

    /// Whether what began at `onset` came with an edit or a rollout.
    pub(crate) fn follows_change(&self, onset: u64) -> bool {
        is_near(&self.edits, onset) || is_near(&self.rollouts, onset)
    }

    /// The last edit, if its author may still be trying it out at `now`.
    pub(crate) fn edit_on_trial(&self, now: u64) -> Option<u64> {
        self.edits.last().copied().filter(|edit| edit + TRIAL_SECONDS > now)
    }

    /// Among how many Routes chance can produce what began at `onset`.
    pub(crate) fn tries(&self, onset: u64) -> f64 {
        let routes = if self.follows_change(onset) {
            self.routes / ROUTES_PER_CHANGE
        } else {
            self.routes
        };
        routes.max(1) as f64
    }

    /// Whether what began at `onset` is more likely the work of some client than a fault, until it lasts or does harm.
    pub(crate) fn suspects_clients(&self, onset: u64) -> bool {
        self.has_many_routes() && !is_near(&self.edits, onset)
    }
}

fn is_near(changes: &[u64], onset: u64) -> bool {
    changes.iter().any(|change| change.abs_diff(onset) <= CHANGE_SECONDS)
}
