//! Decides which Events to emit, and on which objects. Pure: callers pass in the time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::api::envoy_proxy::EnvoyProxy;
use gateway_shared::api::gateway_api::gateway::Gateway;
use gateway_shared::api::kinds::{KindNames, ObjectKind};
use gateway_shared::api::kubernetes::metadata::{Object, ObjectKey};
use gateway_shared::api::raw_object::{RawId, split_extension_key};
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::evidence::RateLimitFacts;
use gateway_shared::reports::facts::provenance::configures_global_rate_limit;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::layers::nack::culprit;
use gateway_shared::status::live::LiveFleets;
use gateway_shared::translate::status::places::PolicyAncestors;
use gateway_shared::translate::status::unenforced::unenforced_policies;
use gateway_shared::xds::table::ResourceType;
use k8s_openapi::api::core::v1::ObjectReference;

use crate::translation::unprotected::UnprotectedRoute;
use crate::xds::ledger::NodeDelivery;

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
pub(super) fn of_objects(outcome: &PipelineOutput) -> BTreeSet<EventCause> {
    let found = unenforced_policies(&outcome.resources, &outcome.translation).into_iter();
    found
        .map(|(object, text)| EventCause::NotEnforced {
            object,
            text: text.into(),
        })
        .collect()
}

/// The fleets whose proxies don't start. Only the leader reports them.
pub(super) fn of_rollouts(live: &LiveFleets) -> impl Iterator<Item = EventCause> {
    live.iter().filter_map(|(key, fleet)| {
        let failure = fleet.rollout.as_ref()?;
        let is_stuck = failure.stuck.is_some();
        let text = failure.to_string().into();
        Some(EventCause::Rollout {
            ir_key: Arc::clone(key),
            is_stuck,
            text,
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
    let places = PolicyAncestors {
        resources: &outcome.resources,
        translation: &outcome.translation,
    };
    let written = outcome.resources.raw_objects().iter();
    let limiting = written.filter(|object| configures_global_rate_limit(object) && !places.of(object).is_empty());
    limiting
        .map(|object| EventCause::NotEnforced {
            object: object.id.clone(),
            text: Arc::clone(&text),
        })
        .collect()
}

/// Rejected and held back configuration. The latter are the same on every replica, so only the leader
/// (`is_leader`) reports them.
pub(super) fn delivery_problems(
    nodes: &[NodeDelivery],
    outcome: &PipelineOutput,
    is_leader: bool,
) -> BTreeSet<EventCause> {
    let mut complaints = BTreeSet::new();
    for node in nodes {
        for (kind, delivery) in &node.types {
            let Some(rejection) = &delivery.rejected else { continue };
            let complaint = |resource, text: &str| EventCause::Rejected {
                ir_key: Arc::clone(&node.node.ir_key),
                kind: *kind,
                resource,
                text: text.into(),
            };
            if rejection.resources.is_empty() {
                complaints.insert(complaint(None, &rejection.text));
            }
            let each = rejection.resources.iter();
            complaints.extend(each.map(|it| complaint(Some(Arc::clone(&it.name)), &it.text)));
        }
    }
    for (key, snapshot) in outcome.snapshots.iter().filter(|_| is_leader) {
        if let Some(text) = snapshot.stale_reason() {
            complaints.insert(EventCause::HeldBack {
                ir_key: Arc::clone(key),
                text: text.into(),
            });
        }
    }
    complaints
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
        let regarding = reference(id.kind.object_kind().names(), &id.key, uid.as_deref());
        Self {
            regarding,
            reason: "AuthenticationRemoved",
            note: truncate_note(message.clone()),
        }
    }
}

impl EventCause {
    /// The Events for this problem: on the object that caused it, if that can be proven, else on the fleet's
    /// Gateways.
    pub(super) fn events(&self, outcome: &PipelineOutput) -> Vec<PendingEvent> {
        let (ir_key, reason, note) = match self {
            Self::Rejected {
                ir_key,
                kind,
                resource,
                text,
            } => {
                let what = match resource {
                    Some(name) => format!("{kind:?} {name}"),
                    None => format!("resources of type {kind:?}"),
                };
                let note = format!(
                    "The Envoy proxies of {ir_key} rejected {what} and keep their previous configuration: {text}"
                );
                (ir_key, "ConfigurationRejected", note)
            }
            Self::HeldBack { ir_key, text } => {
                let note =
                    format!("The new configuration can't be served; still serving the previous configuration: {text}");
                (ir_key, "ConfigurationHeldBack", note)
            }
            Self::Rollout { ir_key, is_stuck, text } => {
                let reason = if *is_stuck {
                    "ProxyRolloutStuck"
                } else {
                    "ProxyStartFailed"
                };
                let note = truncate_note(format!("The Envoy proxies of {ir_key}: {text}"));
                let objects = gateways(outcome, ir_key)
                    .into_iter()
                    .chain(envoy_proxy(outcome, ir_key));
                return objects
                    .map(|regarding| PendingEvent {
                        regarding,
                        reason,
                        note: note.clone(),
                    })
                    .collect();
            }
            Self::NotEnforced { object, text } => {
                let found = outcome.resources.raw_objects().with_id(object);
                let uid = found.and_then(|found| found.metadata.uid.as_deref());
                let mut regarding = reference(object.kind.names(), &object.key, uid);
                if let Some((_, kind, name)) = split_extension_key(&object.key) {
                    // An object of an extension server kind carries its own API version and kind.
                    let version = found.and_then(|found| found.spec.get("apiVersion")?.as_str());
                    regarding.api_version = version.map(str::to_owned);
                    (regarding.kind, regarding.name) = (Some(kind.to_owned()), Some(name.to_owned()));
                }
                return vec![PendingEvent {
                    regarding,
                    reason: "NotEnforced",
                    note: truncate_note(text.to_string()),
                }];
            }
        };
        let note = truncate_note(note);
        let cause = match self {
            Self::Rejected { text, .. } => cause(outcome, ir_key, text),
            Self::HeldBack { .. } | Self::Rollout { .. } | Self::NotEnforced { .. } => None,
        };
        let regarding = cause.map_or_else(|| gateways(outcome, ir_key), |cause| vec![cause]);
        regarding
            .into_iter()
            .map(|regarding| PendingEvent {
                regarding,
                reason,
                note: note.clone(),
            })
            .collect()
    }
}

/// The object that Envoy's error message is proven to quote.
fn cause(outcome: &PipelineOutput, ir_key: &str, text: &str) -> Option<ObjectReference> {
    let sources = Sources::default();
    let context = ExplainContext::new(outcome, &sources, None);
    let culprit = culprit(&context, ir_key, text).filter(|culprit| culprit.proven)?;
    let kind = ObjectKind::named(&culprit.object.kind)?.names();
    let key = ObjectKey::new(&culprit.object.namespace, &culprit.object.name);
    let uid = outcome
        .resources
        .metadata(kind.kind, &key)
        .and_then(|metadata| metadata.uid.as_deref());
    Some(reference(kind, &key, uid))
}

/// The EnvoyProxy of a fleet: that of its Gateway, or else of its class.
fn envoy_proxy(outcome: &PipelineOutput, ir_key: &str) -> Option<ObjectReference> {
    let fleet = outcome.translation.fleets.get(ir_key)?;
    let own = fleet
        .gateways
        .iter()
        .find_map(|it| outcome.resources.envoy_proxies().get(it.own_envoy_proxy.as_ref()?));
    let proxy = own.or_else(|| outcome.translation.classes.get(&fleet.class)?.envoy_proxy.as_ref())?;
    Some(reference(
        EnvoyProxy::ROW.names(),
        &proxy.key(),
        proxy.metadata.uid.as_deref(),
    ))
}

fn gateways(outcome: &PipelineOutput, ir_key: &str) -> Vec<ObjectReference> {
    let fleet = outcome.translation.fleets.get(ir_key);
    let gateways = fleet
        .into_iter()
        .flat_map(|fleet| &fleet.gateways)
        .map(|context| &context.gateway);
    gateways
        .map(|gateway| reference(Gateway::ROW.names(), &gateway.key(), gateway.metadata.uid.as_deref()))
        .collect()
}

fn reference(of: KindNames, key: &ObjectKey, uid: Option<&str>) -> ObjectReference {
    ObjectReference {
        api_version: Some(of.api_version()),
        kind: Some(of.kind.to_owned()),
        namespace: Some(key.namespace.to_string()),
        name: Some(key.name.to_string()),
        uid: uid.map(str::to_owned),
        ..ObjectReference::default()
    }
}

fn truncate_note(mut note: String) -> String {
    if note.len() > NOTE_LIMIT {
        let end = (0..=NOTE_LIMIT)
            .rev()
            .find(|end| note.is_char_boundary(*end))
            .unwrap_or(0);
        note.truncate(end);
        note.push('…');
    }
    note
}

/// Deduplicates and rate-limits problems.
#[derive(Debug, Default)]
pub(super) struct EventThrottle {
    /// When each problem was last reported, and when it was last observed.
    reported: BTreeMap<EventCause, (Instant, Instant)>,
    window: Option<(Instant, usize)>,
}

impl EventThrottle {
    /// The `complaints` that are due to be reported at `now`. Those over the rate limit are left for a later call.
    pub(super) fn take_due(&mut self, complaints: BTreeSet<EventCause>, now: Instant) -> Vec<EventCause> {
        let mut fresh = Vec::new();
        for complaint in complaints {
            if let Some((reported_at, last)) = self.reported.get_mut(&complaint)
                && now.duration_since(*reported_at) < REPEAT_INTERVAL
            {
                *last = now;
            } else if self.within_rate_limit(now) {
                self.reported.insert(complaint.clone(), (now, now));
                fresh.push(complaint);
            }
        }
        self.reported
            .retain(|_, (_, last)| now.duration_since(*last) < RESOLVED_RETENTION);
        fresh
    }

    fn within_rate_limit(&mut self, now: Instant) -> bool {
        let (start, count) = self
            .window
            .filter(|(start, _)| now.duration_since(*start) < WINDOW)
            .unwrap_or((now, 0));
        self.window = Some((start, count + 1));
        count < EVENTS_PER_WINDOW
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::config::Config;
    use gateway_shared::pipeline;
    use gateway_shared::resources::decode;

    use super::*;

    fn held_back(text: &str) -> EventCause {
        EventCause::HeldBack {
            ir_key: "infra/edge".into(),
            text: text.into(),
        }
    }

    fn all(texts: &[&str]) -> BTreeSet<EventCause> {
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
        let notices: Vec<PendingEvent> = of_objects(&outcome).iter().flat_map(|it| it.events(&outcome)).collect();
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
        assert_eq!(throttle.take_due(all(&["a"]), start), [held_back("a")]);
        let mut times = 0;
        for minute in 1..=100 {
            times += throttle
                .take_due(all(&["a"]), start + Duration::from_mins(minute))
                .len();
        }
        assert_eq!(times, 2);
    }

    #[test]
    fn recurring_problem_is_reported_again_only_after_ten_minutes_away() {
        let mut throttle = EventThrottle::default();
        let start = Instant::now();
        throttle.take_due(all(&["a"]), start);
        throttle.take_due(all(&[]), start + Duration::from_mins(1));
        assert!(
            throttle
                .take_due(all(&["a"]), start + Duration::from_mins(2))
                .is_empty()
        );
        throttle.take_due(all(&[]), start + Duration::from_mins(13));
        assert_eq!(throttle.take_due(all(&["a"]), start + Duration::from_mins(14)).len(), 1);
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
