//! Problems for OIDC logins that the provider rejects, or that loop.

use std::sync::Arc;

use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_evidence::cause::Cause;
use gateway_evidence::history::{Interval, TrafficCounts, add_intervals};
use gateway_evidence::login_failure::LoginFailure;
use gateway_evidence::requests::{MIN_STREAK, RequestOutcome, RuleId, RuleRequests, WINDOW_SECONDS};
use gateway_findings::catalogue::{ALL_DENIED, LOGIN_LOOP, SERVICE_UNAVAILABLE};
use gateway_findings::problem::Problem;

use crate::traffic::rule::{ServedRule, Setting};

/// The fewest logins that can show a loop. A browser follows about 20 redirects, which are 6 logins.
const MIN_LOGINS: u64 = 5;

/// The problem for logins with this `outcome`, if the provider has said what it rejects.
pub(super) fn failed_login(rule: &ServedRule<'_>, outcome: &RequestOutcome) -> Option<Problem> {
    let failure = LoginFailure::of(&outcome.details)?;
    let object = rule.setting(SecurityPolicy, "spec.oidc")?.object;
    let (definition, what, field, fix) = match failure {
        LoginFailure::ClientRejected => (
            SERVICE_UNAVAILABLE,
            "the client ID or the client secret",
            "clientSecret",
            "put the client's current secret into the Secret that `spec.oidc.clientSecret` names, and check the client \
             ID; secrets expire at some providers",
        ),
        LoginFailure::ScopeRejected => (
            ALL_DENIED,
            "the scopes",
            "scopes",
            "correct `spec.oidc.scopes`, or allow them for the client at the provider",
        ),
        LoginFailure::CodeRejected => (
            ALL_DENIED,
            "the authorization codes",
            "redirectURL",
            "if real users can't log in, compare `spec.oidc.redirectURL` with the client's settings at the provider, \
             and read the provider's log",
        ),
        LoginFailure::NoToken | LoginFailure::NoSession | LoginFailure::Other => return None,
    };
    let cause = format!("the OIDC provider of {object} rejects {what}");
    Some(
        definition
            .problem(object, cause)
            .at(format!("spec.oidc.{field}"))
            .fix(fix),
    )
}

/// The steps of logins, and the requests that follow them.
#[derive(Clone, Copy, Default)]
struct LoginCounts {
    /// The redirects to the provider.
    started: u64,
    /// The callbacks that completed a login.
    completed: u64,
    /// How many of those the log has.
    logged: u64,
    /// The requests that got past the OIDC filter.
    passed: u64,
}

impl LoginCounts {
    fn add(&mut self, counts: &TrafficCounts) {
        self.passed += counts.succeeded.estimated;
        for (outcome, count) in &counts.others {
            match outcome.cause {
                Cause::Anonymous => self.started += count.estimated,
                Cause::Login => {
                    self.completed += count.estimated;
                    self.logged += count.logged;
                }
                Cause::SessionRedirect => {}
                _ => self.passed += count.estimated,
            }
        }
    }

    /// In a loop, a new login follows each callback. Otherwise a request with the session does.
    const fn is_loop(self) -> bool {
        self.logged >= MIN_LOGINS && self.started * 2 >= self.completed && self.passed * 2 < self.completed
    }
}

/// The counts of the longest run of the latest `intervals` that shows a loop.
fn looping(intervals: &[Interval]) -> Option<LoginCounts> {
    let mut counts = LoginCounts::default();
    let mut found = None;
    for interval in intervals.iter().rev() {
        counts.add(&interval.counts);
        if counts.is_loop() {
            found = Some(counts);
        }
    }
    found
}

/// The recent intervals of the rules with OIDC in the Route of `rule`. One of them may get the callbacks of all.
fn recent_intervals(rule: &ServedRule<'_>, ir_key: &Arc<str>) -> Option<Vec<Interval>> {
    let history = rule.context.live?.history.as_ref()?;
    let mut names = Vec::new();
    for sibling in ServedRule::in_fleet(rule.context, rule.route, ir_key) {
        let name = RuleId::prefix(&sibling.ir.name);
        if sibling
            .ir
            .security
            .as_ref()
            .is_some_and(|security| security.oidc.is_some())
            && !names.contains(&name)
        {
            names.push(name);
        }
    }

    let mut intervals = Vec::new();
    for name in names {
        let id = RuleId {
            ir_key: Arc::clone(ir_key),
            rule: name.into(),
        };
        if let Some(recorded) = history.rules.get(&id) {
            intervals.extend(recorded.intervals());
        }
    }
    intervals.retain(|interval| interval.end() + WINDOW_SECONDS > history.now / 1000);
    Some(add_intervals(&intervals))
}

/// The problem for `rule`, which has these recent `requests`, if clients log in again and again without getting further.
pub(in crate::traffic) fn login_loop(
    rule: &ServedRule<'_>,
    ir_key: &Arc<str>,
    requests: &RuleRequests,
) -> Option<Problem> {
    let oidc = rule.ir.security.as_ref()?.oidc.as_ref()?;
    let has_recovered = requests.streak.succeeded && requests.streak.length >= MIN_STREAK as u64;
    if has_recovered || !requests.others.iter().any(|group| group.cause() == Cause::Anonymous) {
        return None;
    }
    let LoginCounts { completed, passed, .. } = looping(&recent_intervals(rule, ir_key)?)?;
    let Setting { object, path, value: _ } = rule.setting(SecurityPolicy, "spec.oidc")?;

    let passed = if passed == 0 {
        "no".to_owned()
    } else {
        format!("only {passed}")
    };
    let cause = format!(
        "OIDC logins loop, because clients don't return their session cookies: {completed} recent logins completed, and \
         {passed} requests had a session"
    );
    let size_fix = if oidc.token_cookie_chunking {
        "make the provider issue smaller tokens, if they are too large even for the split cookies of \
         `OIDCTokenCookieChunking`"
    } else {
        "browsers drop cookies above 4,096 bytes: enable the runtime flag `OIDCTokenCookieChunking`, which needs Envoy \
         1.40, or make the provider issue smaller tokens"
    };
    let problem = LOGIN_LOOP.problem(object, cause).at(path).fix(size_fix);
    Some(
        problem.fix("check that `cookieDomain` and `redirectURL` fit the Route's hostname, and that clients use HTTPS"),
    )
}

#[cfg(test)]
mod tests {
    use gateway_evidence::history::{OutcomeKey, SampledCount};

    use super::*;

    /// An interval with these numbers of redirects to the provider, callbacks and successes.
    fn interval([started, completed, succeeded]: [u64; 3]) -> Interval {
        let exactly = |number| SampledCount {
            estimated: number,
            logged: number,
        };
        let mut interval = Interval::default();
        interval.counts.succeeded = exactly(succeeded);
        for (cause, number) in [(Cause::Anonymous, started), (Cause::Login, completed)] {
            interval
                .counts
                .others
                .insert(OutcomeKey { cause, status: 302 }, exactly(number));
        }
        interval
    }

    #[test]
    fn logins_loop_only_if_new_logins_follow_them_instead_of_requests() {
        for (counts, loops) in [
            (vec![[51, 50, 0]], true),
            (vec![[9, 9, 900], [7, 6, 0]], true),
            (vec![[50, 50, 50]], false),
            (vec![[500, 4, 0]], false),
            (vec![[0, 50, 0]], false),
        ] {
            let intervals: Vec<Interval> = counts.iter().copied().map(interval).collect();
            assert_eq!(looping(&intervals).is_some(), loops, "{counts:?}");
        }
    }
}
