//! Decides which Events to emit, and on which objects. Pure: callers pass in the time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_xds::ledger::NodeDelivery;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kinds::{KindNames, ObjectKind};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::raw_object::{RawId, split_extension_key};
use gateway_api::status::live::LiveFleets;
use gateway_evidence::live::RateLimitFacts;
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::provenance::configures_global_rate_limit;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::unenforced::unenforced_policies;
use gateway_xds::table::ResourceType;
use k8s_openapi::api::core::v1::ObjectReference;

use crate::drains::ListenerDrain;
use crate::unprotected::UnprotectedRoute;

/// The longest note of an Event, in bytes (the API's limit is 1024).
const NOTE_LIMIT: usize = 1000;
/// How often an Event is repeated while its problem lasts. Events are kept for an hour.
const REPEAT_INTERVAL: Duration = Duration::from_mins(50);
/// How long a resolved problem is remembered, so that a flapping one isn't reported each time.
const RESOLVED_RETENTION: Duration = Duration::from_mins(10);
/// The maximum number of problems reported in one [`WINDOW`].
const EVENTS_PER_WINDOW: usize = 20;
const WINDOW: Duration = Duration::from_mins(1);

/// A problem to report as an Event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EventCause {
    /// A proxy rejected what it was sent.
    Rejected {
        ir_key: Arc<str>,
        kind: ResourceType,
        /// The resource; `None` when Envoy didn't name one.
        resource: Option<Arc<str>>,
        /// Envoy's error message.
        text: Arc<str>,
    },
    /// An object is quarantined.
    Quarantined {
        kind: ObjectKind,
        key: ObjectKey,
        /// The reason, with Envoy's error message.
        text: Arc<str>,
    },
    /// The newer configuration isn't served at all.
    HeldBack {
        ir_key: Arc<str>,
        /// What is wrong with it.
        text: Arc<str>,
    },
    /// An object isn't enforced as written.
    NotEnforced {
        object: RawId,
        /// Which part of it isn't.
        text: Arc<str>,
    },
    /// Proxies don't start.
    Rollout {
        ir_key: Arc<str>,
        /// Whether proxies of an earlier template still serve.
        is_stuck: bool,
        /// The cause.
        text: Arc<str>,
    },
}

/// The problems that depend only on the translation. Only the leader reports them.
pub(super) fn policy_problems(outcome: &PipelineOutput) -> BTreeSet<EventCause> {
    let mut problems = BTreeSet::new();
    for (object, text) in unenforced_policies(&outcome.resources, &outcome.translation) {
        problems.insert(EventCause::NotEnforced {
            object,
            text: text.into(),
        });
    }
    problems
}

/// The fleets whose proxies don't start. Only the leader reports them.
pub(super) fn rollout_problems(live: &LiveFleets) -> impl Iterator<Item = EventCause> {
    live.iter().filter_map(|(key, fleet)| {
        let failure = fleet.rollout.as_ref()?;
        Some(EventCause::Rollout {
            ir_key: Arc::clone(key),
            is_stuck: failure.stuck.is_some(),
            text: failure.to_string().into(),
        })
    })
}

/// Problems of our policies whose global rate limits aren't enforced, because no rate limit service is connected.
pub(super) fn unenforced_rate_limits(outcome: &PipelineOutput, facts: &RateLimitFacts) -> BTreeSet<EventCause> {
    let consequence = if facts.fail_closed {
        "fail with status 500"
    } else {
        "are not rate limited"
    };
    let text: Arc<str> =
        format!("spec.rateLimit.global: no rate limit service is connected, so requests {consequence}").into();
    let ancestors = PolicyAncestors {
        resources: &outcome.resources,
        translation: &outcome.translation,
    };

    let mut problems = BTreeSet::new();
    for policy in outcome.resources.raw_objects().iter() {
        // A policy without ancestors applies to none of our Gateways.
        if configures_global_rate_limit(policy) && !ancestors.of(policy).is_empty() {
            problems.insert(EventCause::NotEnforced {
                object: policy.id.clone(),
                text: Arc::clone(&text),
            });
        }
    }
    problems
}

/// The configuration that this replica's proxies have rejected.
pub(super) fn rejections(nodes: &[NodeDelivery]) -> BTreeSet<EventCause> {
    let mut problems = BTreeSet::new();
    for node in nodes {
        for (kind, delivery) in &node.types {
            let Some(rejection) = &delivery.rejected else { continue };
            let problem = |resource, text: &str| EventCause::Rejected {
                ir_key: Arc::clone(&node.node.ir_key),
                kind: *kind,
                resource,
                text: text.into(),
            };
            if rejection.resources.is_empty() {
                problems.insert(problem(None, &rejection.text));
            }
            for resource in &rejection.resources {
                problems.insert(problem(Some(Arc::clone(&resource.name)), &resource.text));
            }
        }
    }
    problems
}

/// The fleets whose new configuration is held back. They are the same on every replica, so only the leader reports
/// them.
pub(super) fn held_back_fleets(outcome: &PipelineOutput) -> impl Iterator<Item = EventCause> {
    outcome.snapshots.iter().filter_map(|(key, snapshot)| {
        let reason = snapshot.stale_reason()?;
        Some(EventCause::HeldBack {
            ir_key: Arc::clone(key),
            text: reason.into(),
        })
    })
}

/// The objects that are marked as rejected by Envoy. Only the leader reports them.
pub(super) fn quarantined_objects(translated: &PublishedTranslation) -> BTreeSet<EventCause> {
    let mut problems = BTreeSet::new();
    for (_, object) in translated.outcome.resources.fleet_versions() {
        if let Some(rejection) = &object.metadata().refused {
            problems.insert(EventCause::Quarantined {
                kind: object.row(),
                key: object.key(),
                text: rejection.message.as_str().into(),
            });
        }
    }
    problems
}

/// An Event to emit on one object.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct PendingEvent {
    pub(super) regarding: ObjectReference,
    pub(super) reason: &'static str,
    pub(super) note: String,
}

impl PendingEvent {
    /// The Event on a route that stopped requiring authentication.
    pub(super) fn unprotected(route: &UnprotectedRoute) -> Self {
        let UnprotectedRoute { id, uid, message } = route;
        Self::on_route(id, uid.as_deref(), "AuthenticationRemoved", message.clone())
    }

    /// The Event on a Gateway of `outcome` that drains.
    pub(super) fn drain(drain: ListenerDrain, outcome: &PipelineOutput) -> Self {
        let metadata = outcome.resources.metadata("Gateway", &drain.gateway);
        let uid = metadata.and_then(|metadata| metadata.uid.as_deref());
        Self {
            regarding: reference(Gateway::ROW.names(), &drain.gateway, uid),
            reason: "ListenerDrained",
            note: truncate_note(drain.note),
        }
    }

    /// An Event on the route `id`.
    pub(super) fn on_route(id: &RouteId, uid: Option<&str>, reason: &'static str, note: String) -> Self {
        Self {
            regarding: reference(id.kind.object_kind().names(), &id.key, uid),
            reason,
            note: truncate_note(note),
        }
    }
}

impl EventCause {
    /// The Events for this problem, one for each object that it is reported on.
    pub(super) fn events(&self, outcome: &PipelineOutput) -> Vec<PendingEvent> {
        let note = truncate_note(self.note());
        let mut events = Vec::new();
        for regarding in self.objects(outcome) {
            events.push(PendingEvent {
                regarding,
                reason: self.reason(),
                note: note.clone(),
            });
        }
        events
    }

    const fn reason(&self) -> &'static str {
        match self {
            Self::Rejected { .. } | Self::Quarantined { .. } => "ConfigurationRejected",
            Self::HeldBack { .. } => "ConfigurationHeldBack",
            Self::NotEnforced { .. } => "NotEnforced",
            Self::Rollout { is_stuck: true, .. } => "ProxyRolloutStuck",
            Self::Rollout { is_stuck: false, .. } => "ProxyStartFailed",
        }
    }

    fn note(&self) -> String {
        match self {
            Self::Rejected {
                ir_key,
                kind,
                resource,
                text,
            } => {
                let what = match resource {
                    Some(name) => format!("{} {name}", kind.label()),
                    None => format!("resources of type {}", kind.label()),
                };
                format!("The Envoy proxies of {ir_key} rejected {what} and keep their previous configuration: {text}")
            }
            Self::Quarantined { text, .. } => {
                format!("The object is quarantined until it changes, because it was {text}")
            }
            Self::HeldBack { text, .. } => {
                format!(
                    "The new configuration can't be served; proxies that have a previous configuration keep it: {text}"
                )
            }
            Self::NotEnforced { text, .. } => text.to_string(),
            Self::Rollout { ir_key, text, .. } => format!("The Envoy proxies of {ir_key}: {text}"),
        }
    }

    /// The objects that it is reported on: the one that caused it, if that is known, else the fleet's Gateways.
    fn objects(&self, outcome: &PipelineOutput) -> Vec<ObjectReference> {
        match self {
            Self::Rejected { ir_key, .. } | Self::HeldBack { ir_key, .. } => gateways(outcome, ir_key),
            Self::Quarantined { kind, key, text: _ } => {
                let metadata = outcome.resources.metadata(kind.names().kind, key);
                vec![reference(
                    kind.names(),
                    key,
                    metadata.and_then(|metadata| metadata.uid.as_deref()),
                )]
            }
            Self::NotEnforced { object, .. } => vec![policy_reference(outcome, object)],
            Self::Rollout { ir_key, .. } => {
                let mut objects = gateways(outcome, ir_key);
                if let Some(envoy_proxy) = envoy_proxy(outcome, ir_key) {
                    objects.push(envoy_proxy);
                }
                objects
            }
        }
    }
}

/// The reference to a policy, or to an object of an extension server's kind.
fn policy_reference(outcome: &PipelineOutput, id: &RawId) -> ObjectReference {
    let object = outcome.resources.raw_objects().with_id(id);
    let uid = object.and_then(|object| object.metadata.uid.as_deref());
    let mut regarding = reference(id.kind.names(), &id.key, uid);

    // An object of an extension server kind carries its own API version and kind.
    if let Some((_, kind, name)) = split_extension_key(&id.key) {
        let version = object.and_then(|object| object.spec.get("apiVersion")?.as_str());
        regarding.api_version = version.map(str::to_owned);
        regarding.kind = Some(kind.to_owned());
        regarding.name = Some(name.to_owned());
    }
    regarding
}

/// The EnvoyProxy of a fleet: that of its Gateway, or else of its class.
fn envoy_proxy(outcome: &PipelineOutput, ir_key: &str) -> Option<ObjectReference> {
    let fleet = outcome.translation.fleets.get(ir_key)?;
    let envoy_proxies = outcome.resources.envoy_proxies();
    let named_by_gateway = fleet
        .gateways
        .iter()
        .find_map(|gateway| envoy_proxies.get(gateway.own_envoy_proxy.as_ref()?));
    let proxy = match named_by_gateway {
        Some(proxy) => proxy,
        None => outcome.translation.classes.get(&fleet.class)?.envoy_proxy.as_ref()?,
    };
    Some(reference(
        EnvoyProxy::ROW.names(),
        &proxy.key(),
        proxy.metadata.uid.as_deref(),
    ))
}

fn gateways(outcome: &PipelineOutput, ir_key: &str) -> Vec<ObjectReference> {
    let Some(fleet) = outcome.translation.fleets.get(ir_key) else {
        return Vec::new();
    };
    let gateways = fleet.gateways.iter().map(|context| &context.gateway);
    gateways
        .map(|gateway| reference(Gateway::ROW.names(), &gateway.key(), gateway.metadata.uid.as_deref()))
        .collect()
}

fn reference(names: KindNames, key: &ObjectKey, uid: Option<&str>) -> ObjectReference {
    ObjectReference {
        api_version: Some(names.api_version()),
        kind: Some(names.kind.to_owned()),
        namespace: Some(key.namespace.to_string()),
        name: Some(key.name.to_string()),
        uid: uid.map(str::to_owned),
        ..ObjectReference::default()
    }
}

fn truncate_note(mut note: String) -> String {
    if note.len() > NOTE_LIMIT {
        note.truncate(note.floor_char_boundary(NOTE_LIMIT));
        note.push('…');
    }
    note
}

/// Deduplicates and rate-limits problems.
#[derive(Debug, Default)]
pub(super) struct EventThrottle {
    reported: BTreeMap<EventCause, Reported>,
    /// When the current [`WINDOW`] began.
    window_start: Option<Instant>,
    /// How many problems were due in it.
    due_in_window: usize,
}

/// When a problem was last reported, and when it was last observed.
#[derive(Debug)]
struct Reported {
    at: Instant,
    last_seen: Instant,
}

impl EventThrottle {
    /// The `problems` that are due to be reported at `now`. Those over the rate limit are left for a later call.
    pub(super) fn take_due(&mut self, problems: BTreeSet<EventCause>, now: Instant) -> Vec<EventCause> {
        let mut due = Vec::new();
        for problem in problems {
            if let Some(reported) = self.reported.get_mut(&problem)
                && now.duration_since(reported.at) < REPEAT_INTERVAL
            {
                reported.last_seen = now;
            } else if self.within_rate_limit(now) {
                self.reported.insert(
                    problem.clone(),
                    Reported {
                        at: now,
                        last_seen: now,
                    },
                );
                due.push(problem);
            }
        }
        self.reported
            .retain(|_, reported| now.duration_since(reported.last_seen) < RESOLVED_RETENTION);
        due
    }

    /// Counts one more problem, and returns whether it may be reported.
    fn within_rate_limit(&mut self, now: Instant) -> bool {
        if self
            .window_start
            .is_none_or(|start| now.duration_since(start) >= WINDOW)
        {
            self.window_start = Some(now);
            self.due_in_window = 0;
        }
        self.due_in_window += 1;
        self.due_in_window <= EVENTS_PER_WINDOW
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;

    use super::*;

    fn held_back(text: &str) -> EventCause {
        EventCause::HeldBack {
            ir_key: "infra/edge".into(),
            text: text.into(),
        }
    }

    fn all_held_back(texts: &[&str]) -> BTreeSet<EventCause> {
        texts.iter().map(|text| held_back(text)).collect()
    }

    #[test]
    fn policy_that_fails_closed_gets_a_not_enforced_event() {
        const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{matches: [{path: {value: /}}]}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: keys, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  apiKeyAuth: {credentialRefs: [{name: partners}], extractFrom: [{headers: [x-api-key]}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: well, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  cors: {allowOrigins: [\"*\"]}
";
        let resources = decode::manifests("test", MANIFESTS)
            .objects
            .into_iter()
            .map(|found| found.object)
            .collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let notices: Vec<PendingEvent> = policy_problems(&outcome)
            .iter()
            .flat_map(|problem| problem.events(&outcome))
            .collect();
        let [
            PendingEvent {
                regarding,
                reason,
                note,
            },
        ] = notices.as_slice()
        else {
            panic!("{notices:?}")
        };
        assert_eq!(
            (regarding.kind.as_deref(), regarding.name.as_deref()),
            (Some("SecurityPolicy"), Some("keys"))
        );
        assert_eq!(*reason, "NotEnforced");
        let expected =
            "spec.apiKeyAuth.credentialRefs[0]: there is no Secret shop/partners; create it or correct the reference";
        assert_eq!(note, expected);
    }

    #[test]
    fn lasting_problem_is_repeated_every_50_minutes() {
        let mut throttle = EventThrottle::default();
        let start = Instant::now();
        assert_eq!(throttle.take_due(all_held_back(&["a"]), start), [held_back("a")]);
        let mut times = 0;
        for minute in 1..=100 {
            times += throttle
                .take_due(all_held_back(&["a"]), start + Duration::from_mins(minute))
                .len();
        }
        assert_eq!(times, 2);
    }

    #[test]
    fn recurring_problem_is_reported_again_only_after_ten_minutes_away() {
        let mut throttle = EventThrottle::default();
        let start = Instant::now();
        throttle.take_due(all_held_back(&["a"]), start);
        throttle.take_due(all_held_back(&[]), start + Duration::from_mins(1));
        assert!(
            throttle
                .take_due(all_held_back(&["a"]), start + Duration::from_mins(2))
                .is_empty()
        );
        throttle.take_due(all_held_back(&[]), start + Duration::from_mins(13));
        assert_eq!(
            throttle
                .take_due(all_held_back(&["a"]), start + Duration::from_mins(14))
                .len(),
            1
        );
    }

    #[test]
    fn events_over_the_rate_limit_wait_for_the_next_window() {
        let mut throttle = EventThrottle::default();
        let start = Instant::now();
        let many: Vec<String> = (0..30).map(|n| n.to_string()).collect();
        let many: BTreeSet<EventCause> = many.iter().map(|text| held_back(text)).collect();
        assert_eq!(throttle.take_due(many.clone(), start).len(), EVENTS_PER_WINDOW);
        assert_eq!(throttle.take_due(many.clone(), start + WINDOW / 2).len(), 0);
        assert_eq!(throttle.take_due(many, start + WINDOW).len(), 10);
    }

    #[test]
    fn a_long_note_is_cut_between_characters() {
        assert_eq!(truncate_note("ü".repeat(600)), format!("{}…", "ü".repeat(500)));
        assert_eq!(truncate_note("short".to_owned()), "short");
    }
}
