//! Decides which call to the provider is due. No IO: it receives translations and the results of calls.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use gateway_agent_support::program::waiting::Backoff;
use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_ir::infra::Infra;
use gateway_translate::translate::Translation;
use tracing::{info, warn};

use super::request;
use super::status::RemoteResults;

/// The initial and maximum backoff after a failed call.
const RETRY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(15));

/// How long a call may be open before its fleet is reported as unconfirmed.
const GRACE: Duration = Duration::from_secs(10);

/// How long a replica that doesn't lead remembers a deleted fleet, in case the leader fails before it deletes it.
const DELETION_RETENTION: Duration = Duration::from_mins(10);

/// The methods of the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    UpdateProxies,
    DeleteProxies,
    UpdateRateLimit,
    DeleteRateLimit,
}

impl Method {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::UpdateProxies => "CreateOrUpdateProxyInfra",
            Self::DeleteProxies => "DeleteProxyInfra",
            Self::UpdateRateLimit => "CreateOrUpdateRateLimitInfra",
            Self::DeleteRateLimit => "DeleteRateLimitInfra",
        }
    }
}

/// The IR key of a fleet; `None` for the rate limit service.
type CallTarget = Option<Arc<str>>;

/// One call.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) target: CallTarget,
    pub(super) method: Method,
    pub(super) request: Bytes,
    /// The trace of the change that caused it.
    pub(super) trace: SpanScope,
}

/// The state of one target.
#[derive(Debug)]
struct TargetState {
    /// The call that brings the provider up to date; `None` for a fleet that has only been seen invalid.
    method: Option<Method>,
    request: Bytes,
    /// The IR that `request` was made from.
    source: Option<Arc<Infra>>,
    trace: SpanScope,
    /// When the call became necessary.
    since: Instant,
    /// When to call; `None` once the provider has confirmed.
    due: Option<Instant>,
    backoff: Backoff,
    result: Option<Result<(), String>>,
}

impl TargetState {
    fn new(request: Bytes, now: Instant) -> Self {
        Self {
            method: None,
            request,
            source: None,
            trace: SpanScope::default(),
            since: now,
            due: None,
            backoff: Backoff::new(RETRY.0, RETRY.1),
            result: None,
        }
    }

    /// Makes a call due at once, also during a backoff: the change may be the fix.
    fn schedule(&mut self, method: Method, trace: &SpanScope, now: Instant) {
        if self.method != Some(method) {
            self.result = None;
        }
        if self.due.is_none() || self.result.is_none() {
            self.since = now;
        }
        self.method = Some(method);
        self.trace = trace.clone();
        self.due = Some(self.due.map_or(now, |due| due.min(now)));
        self.backoff.reset();
    }

    /// When the grace period of its open call ends, if that is after `now`.
    fn grace_until(&self, now: Instant) -> Option<Instant> {
        let until = self.since + GRACE;
        (self.due.is_some() && until > now).then_some(until)
    }

    /// The result to report. The confirmation of an older request applies only during the grace period.
    fn current_result(&self, now: Instant) -> Option<&Result<(), String>> {
        let is_overdue = self.due.is_some() && self.grace_until(now).is_none();
        match &self.result {
            Some(Ok(())) if is_overdue => None,
            result => result.as_ref(),
        }
    }
}

/// What the provider should run, and what it has confirmed.
#[derive(Debug)]
pub(super) struct ProviderState {
    entries: BTreeMap<CallTarget, TargetState>,
}

impl ProviderState {
    /// A state without fleets. `rate_limit` is whether the provider has to run a rate limit service.
    pub(super) fn new(rate_limit: bool, now: Instant) -> Self {
        let mut entry = TargetState::new(Bytes::new(), now);
        let method = if rate_limit {
            Method::UpdateRateLimit
        } else {
            Method::DeleteRateLimit
        };
        entry.schedule(method, &SpanScope::default(), now);
        Self {
            entries: [(None, entry)].into(),
        }
    }

    /// Applies a translation. `complete` is whether it was made from all input: otherwise nothing is deleted.
    pub(super) fn on_translation(
        &mut self,
        translation: &Translation,
        complete: bool,
        trace: &SpanScope,
        now: Instant,
    ) {
        self.schedule_updates(translation, trace, now);
        if complete {
            self.schedule_deletions(translation, trace, now);
        }
    }

    /// Schedules an update for each fleet whose request has changed.
    fn schedule_updates(&mut self, translation: &Translation, trace: &SpanScope, now: Instant) {
        for (key, infra) in translation.infra() {
            let Some(fleet) = &infra.proxy else { continue };
            let entry = self.entries.entry(Some(Arc::clone(key)));
            let entry = entry.or_insert_with(|| TargetState::new(request::encode(fleet), now));
            if entry.source.as_ref().is_some_and(|source| Arc::ptr_eq(source, infra)) {
                continue;
            }
            // A fleet that is invalid or has no listener keeps its proxies as they are.
            if translation.keeps_current_config(key) || fleet.listeners.is_empty() || !infra.validate().is_empty() {
                continue;
            }

            entry.source = Some(Arc::clone(infra));
            let request = request::encode(fleet);
            if entry.method != Some(Method::UpdateProxies) || entry.request != request {
                entry.request = request;
                entry.schedule(Method::UpdateProxies, trace, now);
            }
        }
    }

    /// Schedules a deletion for each fleet that the translation neither has nor keeps.
    fn schedule_deletions(&mut self, translation: &Translation, trace: &SpanScope, now: Instant) {
        for (target, entry) in &mut self.entries {
            let Some(key) = target.as_deref() else { continue };
            let is_gone = !translation.fleets.contains_key(key) && !translation.keeps_current_config(key);
            if is_gone && entry.method != Some(Method::DeleteProxies) {
                entry.source = None;
                entry.schedule(Method::DeleteProxies, trace, now);
            }
        }
    }

    /// Forgets the fleets that were deleted long ago, on a replica that doesn't lead.
    pub(super) fn forget_old_deletions(&mut self, now: Instant) {
        self.entries
            .retain(|_, entry| entry.method != Some(Method::DeleteProxies) || now < entry.since + DELETION_RETENTION);
    }

    /// Makes all calls due on becoming leader: it is unknown what the previous leader has sent.
    pub(super) fn on_leadership(&mut self, now: Instant) {
        for entry in self.entries.values_mut() {
            entry.result = None;
            if let Some(method) = entry.method {
                entry.schedule(method, &SpanScope::default(), now);
            }
        }
    }

    /// The call that has been due the longest. The caller must report its result to [`ProviderState::done`].
    pub(super) fn next(&self, now: Instant) -> Option<Call> {
        let due = self
            .entries
            .iter()
            .filter(|(_, entry)| entry.due.is_some_and(|due| due <= now));
        let (target, entry) = due.min_by_key(|(_, entry)| entry.due)?;
        Some(Call {
            target: target.clone(),
            method: entry.method?,
            request: entry.request.clone(),
            trace: entry.trace.clone(),
        })
    }

    /// Records the result of a call, and logs it unless it repeats the last failure.
    pub(super) fn done(&mut self, call: Call, result: Result<(), String>, now: Instant) {
        let Call {
            target,
            method,
            request,
            trace: _,
        } = call;
        let Some(entry) = self.entries.get_mut(&target) else {
            return;
        };
        let ir_key = target.as_deref();
        match &result {
            Ok(()) => info!(ir_key, "the remote infrastructure provider confirmed {}", method.name()),
            Err(error) if entry.result.as_ref() != Some(&result) => warn!(ir_key, "{error}; retrying"),
            Err(_) => {}
        }
        // If the fleet changed during the call, the next call is due at once.
        let is_current = entry.method == Some(method) && entry.request == request;
        entry.due = match (is_current, &result) {
            (false, _) => Some(now),
            (true, Ok(())) => None,
            (true, Err(_)) => Some(now + entry.backoff.next_delay()),
        };
        if entry.method == Some(method) {
            entry.result = Some(result);
        }
        if entry.due.is_none() && method == Method::DeleteProxies {
            self.entries.remove(&target);
        }
    }

    /// Whether every call has had a result, or has used up its grace period.
    pub(super) fn is_settled(&self, now: Instant) -> bool {
        self.entries
            .values()
            .all(|entry| entry.result.is_some() || entry.grace_until(now).is_none())
    }

    /// The provider's last result for each fleet that it has answered for.
    pub(super) fn results(&self, now: Instant) -> RemoteResults {
        let mut results = RemoteResults::new();
        for (target, entry) in &self.entries {
            if let Some(key) = target
                && let Some(result) = entry.current_result(now)
            {
                results.insert(Arc::clone(key), result.clone());
            }
        }
        results
    }

    /// When a grace period ends or, if no call is in flight, the next one is due.
    pub(super) fn wake_at(&self, is_idle: bool, now: Instant) -> Option<Instant> {
        let grace_ends = self.entries.values().filter_map(|entry| entry.grace_until(now));
        if !is_idle {
            return grace_ends.min();
        }
        let due_times = self.entries.values().filter_map(|entry| entry.due);
        grace_ends.chain(due_times).min()
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway_class::GatewayClass;
    use gateway_documents::reading;
    use gateway_pipeline as pipeline;
    use serde_json::json;

    use super::*;

    /// Applies a translation of the Gateway `n/g` on `port`, or of no Gateway.
    fn translate(state: &mut ProviderState, port: Option<u16>, complete: bool, now: Instant) {
        let class = json!({"metadata": {"name": "eg"}, "spec": {"controllerName": CONTROLLER_NAME}});
        let mut objects: Vec<AnyObject> = vec![reading::read::<GatewayClass>(&class).unwrap().into()];
        if let Some(port) = port {
            let gateway = json!({"metadata": {"name": "g", "namespace": "n"}, "spec": {
                "gatewayClassName": "eg", "listeners": [{"name": "http", "port": port, "protocol": "HTTP"}],
            }});
            objects.push(reading::read::<Gateway>(&gateway).unwrap().into());
        }
        let resources = objects.into_iter().collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        state.on_translation(&outcome.translation, complete, &SpanScope::default(), now);
    }

    /// Confirms every call that is due, and returns their methods.
    fn confirm(state: &mut ProviderState, now: Instant) -> Vec<Method> {
        let mut methods = Vec::new();
        while let Some(call) = state.next(now) {
            methods.push(call.method);
            state.done(call, Ok(()), now);
        }
        methods
    }

    /// A state in which the provider runs `n/g` on port 80.
    fn running(now: Instant) -> ProviderState {
        let mut state = ProviderState::new(true, now);
        translate(&mut state, Some(80), true, now);
        assert!(!state.is_settled(now));
        assert_eq!(
            confirm(&mut state, now),
            [Method::UpdateRateLimit, Method::UpdateProxies]
        );
        assert!(state.is_settled(now));
        state
    }

    #[test]
    fn only_a_change_causes_a_call_and_incomplete_input_deletes_nothing() {
        let now = Instant::now();
        let mut state = running(now);
        let mut after = |port, complete| {
            translate(&mut state, port, complete, now);
            confirm(&mut state, now)
        };
        assert_eq!(after(Some(80), true), []);
        assert_eq!(after(Some(81), true), [Method::UpdateProxies]);
        assert_eq!(after(None, false), []);
        assert_eq!(after(None, true), [Method::DeleteProxies]);
        assert_eq!(after(None, true), []);
        assert_eq!(after(Some(81), true), [Method::UpdateProxies]);
    }

    #[test]
    fn a_failed_call_is_reported_and_retried_with_backoff() {
        let mut now = Instant::now();
        let mut state = running(now);
        translate(&mut state, Some(81), true, now);
        for wait in [RETRY.0, RETRY.0 * 2] {
            state.done(state.next(now).unwrap(), Err("no quota".to_owned()), now);
            assert!(state.next(now).is_none());
            assert_eq!(state.wake_at(true, now), Some(now + wait));
            assert_eq!(state.results(now).get("n/g"), Some(&Err("no quota".to_owned())));
            now += wait;
        }
        assert_eq!(confirm(&mut state, now), [Method::UpdateProxies]);
        assert_eq!(state.results(now).get("n/g"), Some(&Ok(())));
    }

    #[test]
    fn a_change_during_a_call_is_sent_after_it_and_is_unconfirmed_if_that_takes_long() {
        let now = Instant::now();
        let mut state = running(now);
        translate(&mut state, Some(81), true, now);
        let first = state.next(now).unwrap();
        translate(&mut state, Some(82), true, now);
        state.done(first.clone(), Ok(()), now);
        assert_ne!(state.next(now).unwrap().request, first.request);
        assert_eq!(state.results(now).get("n/g"), Some(&Ok(())));
        assert_eq!(state.results(now + GRACE).get("n/g"), None);
    }

    #[test]
    fn a_new_leader_repeats_all_calls_and_recent_deletions() {
        let now = Instant::now();
        let mut state = running(now);
        state.on_leadership(now);
        assert_eq!(
            confirm(&mut state, now),
            [Method::UpdateRateLimit, Method::UpdateProxies]
        );
        for (later, deletes) in [(Duration::from_secs(15), true), (DELETION_RETENTION, false)] {
            let mut state = running(now);
            translate(&mut state, None, true, now);
            state.forget_old_deletions(now + later);
            state.on_leadership(now + later);
            assert_eq!(
                confirm(&mut state, now + later).contains(&Method::DeleteProxies),
                deletes
            );
        }
    }
}
