//! What happened to the recent requests and connections of each rule and listener. `health.rs` judges them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_translate::decision::RouteKind;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::routes::rules::rule_of;
use gateway_xds::request_log::RequestLogLine;
use serde::{Deserialize, Serialize};

use crate::cause::{Cause, CauseEffect};
use crate::certificate::Certificate;
use crate::login_failure::without_quotes;
use crate::traffic_counts::Counts;

/// For how long a request is recent.
pub const WINDOW_SECONDS: u64 = 30;

/// The number of requests in a row that can show that a rule has begun to fail, or has recovered.
pub const MIN_STREAK: usize = 5;

/// The requests of each rule that has had any.
pub type RecentRequests = BTreeMap<RuleId, RuleRequests>;

/// One rule of a Route in one fleet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleId {
    /// The fleet.
    pub ir_key: Arc<str>,
    /// What the names of the rule's Envoy routes begin with: `httproute/shop/cart/rule/0`. A TCP or TLS route has
    /// [`RuleId::of_route`], and a listener [`ListenerId::name`]. It is empty for the fleet as a whole.
    pub rule: Arc<str>,
}

impl RuleId {
    /// The part of the name of an Envoy route that names its rule.
    pub fn prefix(route: &str) -> &str {
        // The prefix has five parts: `kind/namespace/name/rule/index`.
        match route.match_indices('/').nth(4) {
            Some((end, _)) => route.get(..end).unwrap_or(route),
            None => route,
        }
    }

    /// The Route and the index of the rule that `name`, of an Envoy route or cluster, belongs to.
    pub fn parse(name: &str) -> Option<(RouteId, usize)> {
        Some((Self::route(name)?, rule_of(name)?))
    }

    /// The Route that `name`, of an Envoy route, cluster or filter chain, belongs to.
    pub fn route(name: &str) -> Option<RouteId> {
        let mut steps = name.split('/');
        let kind = steps.next()?;
        let kind = RouteKind::ALL
            .into_iter()
            .find(|known| known.kind().eq_ignore_ascii_case(kind))?;
        Some(RouteId {
            kind,
            key: ObjectKey::new(steps.next()?, steps.next()?),
        })
    }

    /// What the names of all rules of a Route begin with.
    pub fn of_route(kind: &str, key: &ObjectKey) -> String {
        format!("{}/{key}/", kind.to_ascii_lowercase())
    }
}

/// The rules that a query is about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestScope {
    /// Their fleets.
    pub fleets: BTreeSet<Arc<str>>,
    /// Their Routes, as [`RuleId::of_route`] gives them; `None` for all.
    pub routes: Option<BTreeSet<String>>,
}

/// The connections or the requests at one filter chain of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListenerId<'n> {
    /// Whether connections are counted, and not requests.
    pub counts_connections: bool,
    /// The port that Envoy listens on.
    pub port: u16,
    /// What is counted at that port.
    pub scope: ListenerScope<'n>,
}

/// What a [`ListenerId`] counts at its port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListenerScope<'n> {
    /// The traffic of this filter chain.
    Chain(&'n str),
    /// The traffic that got no filter chain.
    NoChain,
    /// The requests of all filter chains that reached a rule and didn't succeed.
    Routed,
}

impl<'n> ListenerScope<'n> {
    /// The form of [`Self::Routed`] in a name. Histories store it, so it never changes.
    pub const ROUTED: &'static str = "(routed)";

    /// The scope with this `name`: that of a filter chain, which is empty for none, or [`Self::ROUTED`].
    pub fn named(name: &'n str) -> Self {
        match name {
            "" => Self::NoChain,
            Self::ROUTED => Self::Routed,
            chain => Self::Chain(chain),
        }
    }

    /// The reverse of [`Self::named`].
    pub const fn name(self) -> &'n str {
        match self {
            Self::Chain(chain) => chain,
            Self::NoChain => "",
            Self::Routed => Self::ROUTED,
        }
    }
}

impl<'n> ListenerId<'n> {
    /// What every name begins with, and no name of a rule.
    pub const PREFIX: &'static str = ":";

    /// The ID of [`ListenerScope::Routed`] at the same port.
    #[must_use]
    pub const fn routed(self) -> Self {
        Self {
            scope: ListenerScope::Routed,
            ..self
        }
    }

    /// Its name in a [`RuleId`].
    pub fn name(&self) -> String {
        let unit = if self.counts_connections {
            "connections"
        } else {
            "requests"
        };
        format!("{}{} {unit} {}", Self::PREFIX, self.port, self.scope.name())
    }

    /// Reads a [`Self::name`].
    pub fn parse(name: &'n str) -> Option<Self> {
        let mut parts = name.strip_prefix(Self::PREFIX)?.splitn(3, ' ');
        let port = parts.next()?.parse().ok()?;
        let unit = parts.next()?;
        let scope = ListenerScope::named(parts.next()?);
        Some(Self {
            counts_connections: unit == "connections",
            port,
            scope,
        })
    }
}

/// The recent requests of one rule, or the connections of a TCP or TLS route or of a listener. Times are milliseconds
/// before the query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleRequests {
    /// How many recent requests succeeded.
    pub succeeded: u64,
    /// The other recent requests.
    pub others: Vec<OutcomeGroup>,
    /// When the last request succeeded or got an [`CauseEffect::Answer`], even if that isn't recent.
    pub last_success: Option<u64>,
    /// When the last few requests failed, the latest first, even if they aren't recent.
    pub last_failures: Vec<u64>,
    /// How many requests have succeeded or got an [`CauseEffect::Answer`] since the last failure.
    pub successes_in_a_row: u64,
    /// How many requests Envoy has rejected without counting them in the statistics of a cluster. It only grows.
    pub rejected: u64,
    /// How many requests have failed without a 5xx in Envoy's statistics. It only grows.
    pub failed_below_400: u64,
    /// How many requests Envoy has answered itself, such as redirects, apart from the `rejected` ones. It only grows.
    pub local_replies: u64,
    /// The rule's part of the statistics of each shared cluster, by the cluster's name. They only grow.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub shared_clusters: BTreeMap<String, Counts>,
    /// How many requests have failed since `last_success`, even if they aren't recent.
    pub failures_since_success: u64,
    /// The latest requests, all of which succeeded or all of which didn't.
    pub streak: Streak,
    /// The clients of the requests that succeeded.
    pub clients: ClientSet,
    /// 0 or 1 if the fleet's log is complete. It is higher if the agent has lately refused entries, or got a sample from
    /// a proxy that an earlier release configured.
    pub sampling: u64,
    /// The same. An agent replica of an earlier release sets it for a sample of failures and 4xx.
    pub error_sampling: u64,
    /// How many recent requests got a response from the backend only after a retry.
    pub retried: u64,
    /// The attempts at the endpoints that have failed lately.
    pub endpoints: Vec<EndpointAttempts>,
    /// The most frequent of the last failures, if no request has succeeded since, and none of them is recent.
    pub outage: Option<OutcomeGroup>,
    /// When the configuration or the endpoints last changed, if it had requests before. Those are still counted.
    pub restarted: Option<u64>,
}

/// Consecutive requests with the same result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Streak {
    /// Whether they succeeded.
    pub succeeded: bool,
    /// How many there are.
    pub length: u64,
    /// When the last one ended.
    pub last: u64,
}

/// A set of client addresses as one bit for each hash value. It tells a few clients from many, and has no address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSet(pub u64);

impl ClientSet {
    /// How many clients there are at least.
    pub const fn count(self) -> u32 {
        self.0.count_ones()
    }

    /// The requests that are not among `others`.
    #[must_use]
    pub const fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }
}

/// The recent attempts at one endpoint, from its first failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointAttempts {
    /// Its address, with the port.
    pub address: String,
    /// How many failed.
    pub failed: u64,
    /// How many didn't.
    pub succeeded: u64,
    /// When the first one failed.
    pub first: u64,
}

/// Recent requests that had the same outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OutcomeGroup {
    /// The outcome.
    pub outcome: RequestOutcome,
    /// Whether they count as failures. A request that a policy denies doesn't.
    pub failed: bool,
    /// How many there were.
    pub count: u64,
    /// When the last one ended.
    pub last: u64,
    /// The name of the Envoy route of one of them.
    pub route: String,
    /// Some of the endpoints that they were sent to.
    pub endpoints: Vec<String>,
    /// When they began, even if that isn't recent.
    pub first: u64,
    /// Their clients.
    pub clients: ClientSet,
}

/// How a request ended, as Envoy logs it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequestOutcome {
    /// The response status; 0 if there was no response.
    pub status: u16,
    /// The response flags.
    pub flags: String,
    /// The response code details.
    pub details: String,
    /// The transport failure reason.
    pub reason: String,
    /// The cluster.
    pub cluster: String,
    /// The gRPC status.
    pub grpc_status: Option<u8>,
    /// Whether the request asked for an upgrade.
    pub is_upgrade: bool,
    /// Whether a successful response had begun, and no byte of its body came.
    pub lacks_body: bool,
    /// The cause; an agent replica of an earlier release sends none.
    pub cause: Option<Cause>,
}

impl RequestOutcome {
    /// The outcome of `line`.
    pub fn of(line: &RequestLogLine<'_>, cause: Cause) -> Self {
        Self {
            status: line.status,
            flags: line.flags.to_owned(),
            details: without_quotes(line.details),
            reason: line.reason.to_owned(),
            cluster: line.cluster.to_owned(),
            grpc_status: line.grpc_status,
            is_upgrade: line.is_upgrade,
            lacks_body: line.status == 200 && line.sent == Some(0),
            cause: Some(cause),
        }
    }

    /// Whether the client got the start of a response, and not its end.
    pub const fn is_cut(&self) -> bool {
        matches!(self.status, 1..300) && self.grpc_status.is_none()
    }
}

impl OutcomeGroup {
    /// Why they didn't succeed.
    pub fn cause(&self) -> Cause {
        let outcome = &self.outcome;
        if let Some(cause) = outcome.cause {
            return cause;
        }
        // An agent replica of an earlier release sends no cause, so derive it from the logged fields.
        let line = RequestLogLine {
            status: outcome.status,
            flags: &outcome.flags,
            details: &outcome.details,
            reason: &outcome.reason,
            route: &self.route,
            ..RequestLogLine::default()
        };
        Cause::of(&line).unwrap_or(Cause::Unknown)
    }
}

/// A recent change of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectChange {
    /// The object's kind.
    pub kind: ExplainKind,
    /// The object.
    pub key: ObjectKey,
    /// When the agent translated it, in milliseconds before the query.
    pub age: u64,
}

/// What the agent found when it connected to a failing endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointProbe {
    /// The endpoint's certificate, if it speaks TLS.
    pub certificate: Option<Certificate>,
    /// Whether it closes a TLS connection that has no client certificate.
    pub wants_certificate: bool,
    /// Whether it speaks HTTP/2 without TLS.
    pub h2c: bool,
    /// Whether it speaks HTTP/1 without TLS.
    pub http1: bool,
    /// The result of the health check, such as `status 404`, if one was asked for.
    pub health: Option<String>,
}

/// The verdict on a rule's recent requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficHealth {
    /// They succeed, or there are none.
    Fine,
    /// A notable share fails.
    Degraded,
    /// Nearly all fail.
    Failing,
    /// The log has too few entries to show what share of the requests fails.
    Unknown,
}

impl RuleRequests {
    /// How many recent requests failed.
    pub fn failed(&self) -> u64 {
        self.others
            .iter()
            .filter(|group| group.failed)
            .map(|group| group.count)
            .sum()
    }

    /// How many recent requests there were.
    pub fn total(&self) -> u64 {
        self.succeeded + self.others.iter().map(|group| group.count).sum::<u64>()
    }

    /// How many recent requests had an outcome with `effect`.
    pub fn with_effect(&self, effect: CauseEffect) -> u64 {
        self.others
            .iter()
            .filter(|group| group.cause().effect() == effect)
            .map(|group| group.count)
            .sum()
    }

    /// The outcomes other than success, the most frequent first.
    pub fn by_count(&self) -> Vec<&OutcomeGroup> {
        let mut outcomes: Vec<&OutcomeGroup> = self.others.iter().collect();
        outcomes.sort_by_key(|group| (std::cmp::Reverse(group.count), group.last));
        outcomes
    }

    /// How many of the last requests failed in a row, as far as that is recorded.
    pub fn failures_in_a_row(&self) -> u64 {
        self.failures_after_last_success().min(self.failed())
    }

    /// Adds what another agent recorded about the same rule.
    pub fn merge(&mut self, other: Self) {
        let merged_successes_in_a_row = self.successes_in_a_row_with(&other);
        let merged_failures = self.failures_since(other.last_success) + other.failures_since(self.last_success);
        let Self {
            succeeded,
            others,
            last_success,
            last_failures,
            successes_in_a_row: _,
            rejected,
            failed_below_400,
            local_replies,
            shared_clusters,
            failures_since_success: _,
            streak,
            clients,
            sampling,
            error_sampling,
            retried,
            endpoints,
            outage,
            restarted,
        } = other;

        self.successes_in_a_row = merged_successes_in_a_row;
        self.succeeded += succeeded;
        self.rejected += rejected;
        self.failures_since_success = merged_failures;
        self.failed_below_400 += failed_below_400;
        self.retried += retried;
        self.local_replies += local_replies;
        for (cluster, counts) in shared_clusters {
            self.shared_clusters.entry(cluster).or_default().add(&counts);
        }
        self.restarted = self.restarted.into_iter().chain(restarted).min();
        self.clients.0 |= clients.0;
        self.sampling = self.sampling.max(sampling);
        self.error_sampling = self.error_sampling.max(error_sampling);
        self.last_success = match (self.last_success, last_success) {
            (Some(age), Some(other_age)) => Some(age.min(other_age)),
            (age, other_age) => age.or(other_age),
        };
        self.last_failures.extend(last_failures);
        self.last_failures.sort_unstable();
        self.streak.merge(streak);

        for group in others {
            self.add_outcome_group(group);
        }
        for attempts in endpoints {
            self.add_endpoint_attempts(attempts);
        }
        self.merge_outage(outage);
    }

    /// How many of `failures_since_success` are known to be later than the last success at another agent.
    fn failures_since(&self, other_success: Option<u64>) -> u64 {
        let Some(success) = other_success else {
            return self.failures_since_success;
        };
        if self.last_success.is_some_and(|own| own <= success) {
            return self.failures_since_success;
        }
        let listed = self.last_failures.iter().filter(|age| **age < success).count() as u64;
        let later_groups = self.others.iter().filter(|group| group.failed && group.first < success);
        let grouped: u64 = later_groups.map(|group| group.count).sum();
        listed.max(grouped).min(self.failures_since_success)
    }

    /// The successes since the last failure that either of two agents recorded.
    fn successes_in_a_row_with(&self, other: &Self) -> u64 {
        let (failed_last, failed_earlier) = if other.last_failure_age() < self.last_failure_age() {
            (other, self)
        } else {
            (self, other)
        };
        // The agent with the earlier failure doesn't know how many of its successes came after the later one.
        // Only its last success is certain.
        let has_later_success = failed_earlier
            .last_success
            .is_some_and(|age| age < failed_last.last_failure_age());
        failed_last.successes_in_a_row + u64::from(has_later_success)
    }

    /// How long ago the last request failed; the greatest age if none has.
    fn last_failure_age(&self) -> u64 {
        self.last_failures.first().copied().unwrap_or(u64::MAX)
    }

    fn add_outcome_group(&mut self, group: OutcomeGroup) {
        let Some(known) = self.others.iter_mut().find(|known| known.outcome == group.outcome) else {
            self.others.push(group);
            return;
        };
        known.count += group.count;
        known.last = known.last.min(group.last);
        known.first = known.first.max(group.first);
        known.clients.0 |= group.clients.0;
        known.endpoints.extend(group.endpoints);
        known.endpoints.sort_unstable();
        known.endpoints.dedup();
    }

    fn add_endpoint_attempts(&mut self, attempts: EndpointAttempts) {
        let Some(known) = self
            .endpoints
            .iter_mut()
            .find(|known| known.address == attempts.address)
        else {
            self.endpoints.push(attempts);
            return;
        };
        known.failed += attempts.failed;
        known.succeeded += attempts.succeeded;
        known.first = known.first.max(attempts.first);
    }

    /// Keeps the later of two outages, unless a request has succeeded since.
    fn merge_outage(&mut self, other: Option<OutcomeGroup>) {
        if let Some(other) = other
            && self.outage.as_ref().is_none_or(|outage| other.last < outage.last)
        {
            self.outage = Some(other);
        }
        if let Some(outage) = &self.outage
            && self.last_success.is_some_and(|success| success <= outage.last)
        {
            self.outage = None;
        }
    }
}

impl Streak {
    fn merge(&mut self, other: Self) {
        if self.succeeded == other.succeeded && self.length > 0 && other.length > 0 {
            self.length += other.length;
            self.last = self.last.min(other.last);
        } else if other.length > 0 && (self.length == 0 || other.last < self.last) {
            *self = other;
        }
    }
}
