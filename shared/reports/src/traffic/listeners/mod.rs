//! What arrives at each listener, and the problems for traffic that reaches no Route.

mod handshakes;
pub(crate) mod index;
pub mod request_headers;

use gateway_evidence::requests::WINDOW_SECONDS;
use gateway_findings::problem::Referent;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_evidence::cause::Cause;
use gateway_evidence::health::{NEARLY_ALL_PERCENT, is_at_least_percent};
use gateway_evidence::history::{EventKind, HistoryEvent, Interval, add_intervals};
use gateway_evidence::judge::TrafficJudge;
use gateway_evidence::questions::{OutcomeConcern, OutcomeSymptom, Series, is_fixed};
use gateway_evidence::requests::{ListenerId, ListenerScope, MIN_STREAK, OutcomeGroup, RuleId, RuleRequests};
use gateway_findings::catalogue::{NO_ROUTE_MATCHES, NO_SUCCESS};
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::xds::Xds;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::parent::ParentKind;

use self::handshakes::{GatewayListener, listener_names};
use super::questions::budget;
use super::questions::earlier_configuration::BlamedRequests;
use super::stages::REMARKABLE_PERCENT;
use super::{causes, events, example, history, stages};
use crate::facts::ExplainContext;
use crate::facts::traffic::ListenerTraffic;
use crate::indexes::values::PortListeners;

/// How long after the deletion of a Route its requests may begin to match none, in milliseconds.
const AFTER_DELETION: u64 = 60_000;

/// The traffic of the listeners that share a filter chain, or a port.
#[derive(Default)]
struct ListenerCounts<'f> {
    listeners: Vec<&'f CoreListenerDetails>,
    connections: Arrivals,
    requests: Arrivals,
}

/// The connections or the requests at some listeners.
#[derive(Clone, Default)]
struct Arrivals {
    recent: RuleRequests,
    /// Their past; empty without a history.
    intervals: Vec<Interval>,
    judge: TrafficJudge,
}

impl Arrivals {
    /// Each recent outcome that needs a problem, the most frequent first.
    fn concerns(&self, context: &ExplainContext<'_>) -> Vec<(&OutcomeGroup, OutcomeConcern)> {
        let history = context.live.and_then(|live| live.history.as_ref());
        let series = Series::new(&self.intervals, history.map_or(0, |history| history.now / 1000));
        let mut concerns = Vec::new();
        for group in self.recent.judged_outcomes() {
            // Envoy's own error before a Route is chosen has no rule that would report it.
            let concern = if group.failed && self.recent.has_notable_failures() {
                Some(OutcomeConcern::TURNS_AWAY)
            } else {
                self.judge.outcome(group, &self.recent, &[series])
            };
            if let Some(concern) = concern
                && !concern.spares_usual_clients
            {
                concerns.push((group, concern));
            }
        }
        concerns
    }
}

/// The counts of each group of listeners, by their fleet and their IR names.
type CountsByListeners<'f> = BTreeMap<(&'f Arc<str>, Vec<&'f str>), ListenerCounts<'f>>;

/// The traffic of every listener that has had any.
fn all_traffic<'f>(context: &'f ExplainContext<'_>) -> &'f [ListenerTraffic] {
    context.listener_traffic.get_or_init(|| {
        let groups = count_by_listeners(context);
        let counts: Vec<&ListenerCounts<'_>> = groups.values().collect();
        let mut by_listener: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
        for (position, (ir_key, names)) in groups.keys().enumerate() {
            for name in names {
                by_listener.entry((&***ir_key, *name)).or_default().push(position);
            }
        }

        let mut traffic = Vec::new();
        for ((ir_key, names), own_counts) in &groups {
            let mut sharing: BTreeSet<usize> = BTreeSet::new();
            for name in names {
                sharing.extend(by_listener.get(&(&***ir_key, *name)).into_iter().flatten());
            }
            let successes = successes_of(sharing.into_iter().filter_map(|position| counts.get(position).copied()));
            traffic.extend(evaluate(context, ir_key, own_counts, successes));
        }
        traffic
    })
}

/// Groups the logged connections and requests by the listeners that they were meant for.
fn count_by_listeners<'f>(context: &ExplainContext<'f>) -> CountsByListeners<'f> {
    let mut groups = CountsByListeners::new();
    let Some(recent) = context.live.and_then(|live| live.requests.as_ref()) else {
        return groups;
    };
    for (id, logged) in recent.iter().filter(|(_, logged)| logged.total() > 0) {
        let Some(xds) = context.outcome.translation.xds.get(&id.ir_key) else {
            continue;
        };
        let Some(listener) = logged_listener(&id.rule) else {
            continue;
        };
        let listeners = ir_listeners(context, &id.ir_key, xds, listener);
        let names = listeners.iter().map(|core| core.name.as_str()).collect();

        let counts = groups.entry((&id.ir_key, names)).or_default();
        counts.listeners = listeners;
        let arrivals = if listener.counts_connections {
            &mut counts.connections
        } else {
            &mut counts.requests
        };
        arrivals.recent.merge(logged.clone());
        let history = context.live.and_then(|live| live.history.as_ref());
        if let Some(recorded) = history.and_then(|history| history.rules.get(id)) {
            arrivals.intervals = add_intervals(arrivals.intervals.iter().chain(&recorded.intervals()));
        }
        arrivals.judge = budget::judge(context, history, id, &[], &arrivals.intervals);
    }
    groups
}

/// The listener that the counts with this `name` belong to; `None` if they are those of a rule.
fn logged_listener(name: &str) -> Option<ListenerId<'_>> {
    if name.is_empty() {
        // An outdated Envoy doesn't log the port.
        return Some(ListenerId {
            counts_connections: false,
            port: 0,
            scope: ListenerScope::NoChain,
        });
    }
    ListenerId::parse(name)
}

/// The IR names of the listeners whose last step before a Route the counts `id` show. For HTTP, that is a request.
pub(crate) fn before_routes(context: &ExplainContext<'_>, id: &RuleId) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    if let Some(logged) = logged_listener(&id.rule)
        && let Some(xds) = context.outcome.translation.xds.get(&id.ir_key)
    {
        for listener in ir_listeners(context, &id.ir_key, xds, logged) {
            let is_http = context.http_listener_position(&id.ir_key, &listener.name).is_some();
            if is_http != logged.counts_connections {
                names.insert(listener.name.clone());
            }
        }
    }
    names
}

/// What has got past some listeners.
#[derive(Clone, Copy, Default)]
struct Successes {
    accepted_connections: u64,
    routed_requests: u64,
}

/// The successes of all `groups`, which share a listener.
fn successes_of<'g>(groups: impl Iterator<Item = &'g ListenerCounts<'g>>) -> Successes {
    let mut successes = Successes::default();
    for counts in groups {
        successes.accepted_connections += counts.connections.recent.succeeded;
        successes.routed_requests += counts.requests.recent.succeeded;
    }
    successes
}

/// The listeners of `xds`, which is the IR of the fleet `ir_key`, by port. Port 0 has all HTTP listeners.
fn listeners_by_port(context: &ExplainContext<'_>, ir_key: &str, xds: &Xds) -> Rc<BTreeMap<u32, PortListeners>> {
    context.indexes.listeners_by_port.get(ir_key, || {
        let mut by_port: BTreeMap<u32, PortListeners> = BTreeMap::new();
        for (position, listener) in xds.http.iter().enumerate() {
            for port in BTreeSet::from([0, listener.core.port]) {
                let on_port = by_port.entry(port).or_default();
                on_port.http.push(position);
                if listener.tls.is_none() {
                    on_port.plain_http.push(position);
                }
            }
            by_port.entry(listener.core.port).or_default().requires_proxy_header |=
                ProxyProtocolSettings::is_required(listener.proxy_protocol.as_ref());
        }
        for (position, listener) in xds.tcp.iter().enumerate() {
            let on_port = by_port.entry(listener.core.port).or_default();
            on_port.tcp.push(position);
            on_port.requires_proxy_header |= ProxyProtocolSettings::is_required(listener.proxy_protocol.as_ref());
            for route in &listener.routes {
                on_port
                    .tcp_by_route
                    .entry(route.name.clone())
                    .or_default()
                    .push(position);
            }
        }
        by_port
    })
}

/// The IR listeners that the traffic of `id` was meant for. Port 0 stands for any port.
fn ir_listeners<'f>(
    context: &ExplainContext<'_>,
    ir_key: &str,
    xds: &'f Xds,
    id: ListenerId<'_>,
) -> Vec<&'f CoreListenerDetails> {
    let by_port = listeners_by_port(context, ir_key, xds);
    let Some(on_port) = by_port.get(&u32::from(id.port)) else {
        return Vec::new();
    };
    let mut http: BTreeSet<usize> = on_port.plain_http.iter().copied().collect();
    let mut tcp: BTreeSet<usize> = BTreeSet::new();
    match id.scope {
        ListenerScope::NoChain => {
            http.extend(&on_port.http);
            tcp.extend(&on_port.tcp);
        }
        ListenerScope::Chain(name) => {
            let named = context.http_listener_position(ir_key, name);
            http.extend(named.filter(|position| on_port.http.binary_search(position).is_ok()));
            tcp.extend(on_port.tcp_by_route.get(name).into_iter().flatten());
        }
        ListenerScope::Routed => {}
    }

    let http = http
        .into_iter()
        .filter_map(|position| Some(&xds.http.get(position)?.core));
    let tcp = tcp
        .into_iter()
        .filter_map(|position| Some(&xds.tcp.get(position)?.core));
    http.chain(tcp).collect()
}

/// Judges `counts`. `successes` include those of other counts that may be meant for one of its listeners.
fn evaluate(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    counts: &ListenerCounts<'_>,
    successes: Successes,
) -> Option<ListenerTraffic> {
    let of_gateways = counts
        .listeners
        .iter()
        .filter_map(|core| context.listener_in_fleet(ir_key, &core.name));
    let listeners: Vec<GatewayListener<'_>> = of_gateways.collect();
    let first = counts.listeners.first()?;
    let xds = context.outcome.translation.xds.get(ir_key)?;
    let connections = Arrivals {
        recent: with_proxy_headers(context, ir_key, first, &counts.connections.recent),
        intervals: counts.connections.intervals.clone(),
        judge: counts.connections.judge.clone(),
    };

    let judged = JudgedListeners {
        context,
        ir_key,
        listeners: &listeners,
    };
    let mut problems = judged.connection_problems(&connections, successes);
    problems.extend(judged.request_problems(&counts.requests));
    problems.dedup_by(|a, b| a.code == b.code && a.path == b.path);
    for remark in judged.remarks(&connections.recent, &counts.requests.recent, successes) {
        if problems
            .iter()
            .all(|known| known.code != remark.code || known.path != remark.path)
        {
            problems.push(remark);
        }
    }

    let names = listener_names(&listeners);
    let mut distributions = Vec::new();
    distributions.extend(stages::distribution(&names, "connection", &connections.recent));
    distributions.extend(stages::distribution(&names, "request", &counts.requests.recent));

    Some(ListenerTraffic {
        ir_key: Arc::clone(ir_key),
        listeners: listeners
            .iter()
            .map(|(_, listener)| Arc::clone(&listener.ir_name))
            .collect(),
        parents: parents_of(context, &listeners),
        envoy_names: envoy_names(context, ir_key, xds, first)?,
        reaches_routes: successes.routed_requests > 0,
        distributions,
        problems,
    })
}

/// The Gateway of each listener, and the Gateway or ListenerSet that declares it.
fn parents_of(context: &ExplainContext<'_>, listeners: &[GatewayListener<'_>]) -> Vec<ReportedObject> {
    let mut parents = Vec::new();
    for (gateway, listener) in listeners {
        parents.push(context.subject("Gateway", &gateway.gateway.key()));
        parents.push(context.subject(listener.parent.kind.kind(), &listener.parent.key));
    }
    parents
}

/// The names that the Envoy listener on the port of `listener` may have, in either naming scheme.
fn envoy_names(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    xds: &Xds,
    listener: &CoreListenerDetails,
) -> Option<Rc<BTreeSet<String>>> {
    let whole_port = ListenerId {
        counts_connections: true,
        port: u16::try_from(listener.port).ok()?,
        scope: ListenerScope::NoChain,
    };
    let key = (Arc::clone(ir_key), listener.port, listener.external_port);
    Some(context.indexes.envoy_listener_names.get(&key, || {
        let on_port = ir_listeners(context, ir_key, xds, whole_port);
        let mut names: BTreeSet<String> = on_port.iter().map(|core| core.name.clone()).collect();
        names.insert(format!("tcp-{}", listener.external_port));
        names
    }))
}

/// `connections`, with those that lacked a required PROXY header separated from those that sent nothing. Envoy logs
/// both alike.
fn with_proxy_headers(
    context: &ExplainContext<'_>,
    ir_key: &str,
    core: &CoreListenerDetails,
    connections: &RuleRequests,
) -> RuleRequests {
    let mut connections = connections.clone();
    let xds = context.outcome.translation.xds.get(ir_key);
    if !xds.is_some_and(|xds| requires_proxy_header(context, ir_key, xds, core.port)) {
        return connections;
    }
    let admins = context.admin_facts(ir_key);
    let missing_headers: u64 = admins.iter().map(|admin| admin.counters.missing_proxy_headers).sum();

    for group in &mut connections.others {
        // Only a connection without a header gets no filter chain.
        let has_no_chain = group.cause() == Cause::Silent && group.route.is_empty();
        let counters_agree = missing_headers >= group.count.min(MIN_STREAK as u64);
        if !has_no_chain || !counters_agree {
            continue;
        }
        group.outcome.cause = Some(Cause::NoProxyHeader);
        // These count in the verdict, so they end an earlier run of successes. The times are ages.
        if connections.streak.succeeded && connections.streak.last > group.last {
            connections.streak.length = 0;
        }
    }
    connections
}

/// Whether a listener on `port` rejects connections without a PROXY header.
fn requires_proxy_header(context: &ExplainContext<'_>, ir_key: &str, xds: &Xds, port: u32) -> bool {
    let by_port = listeners_by_port(context, ir_key, xds);
    by_port.get(&port).is_some_and(|on_port| on_port.requires_proxy_header)
}

/// Listeners whose traffic is judged together.
struct JudgedListeners<'a> {
    context: &'a ExplainContext<'a>,
    ir_key: &'a Arc<str>,
    listeners: &'a [GatewayListener<'a>],
}

impl JudgedListeners<'_> {
    /// The problems for `connections` that end at the listeners.
    fn connection_problems(&self, connections: &Arrivals, successes: Successes) -> Vec<Problem> {
        // A connection is only logged when it ends, so those that are open count by their requests.
        let unserved = connections.recent.unserved();
        let total = unserved + successes.accepted_connections + successes.routed_requests;

        let mut problems = Vec::new();
        for (group, concern) in connections.concerns(self.context) {
            let is_confirmed = !matches!(concern.symptom, OutcomeSymptom::NoSuccess)
                || is_at_least_percent(unserved, total, NEARLY_ALL_PERCENT);
            if is_confirmed && let Some(problem) = handshakes::problem(self.context, self.listeners, group.cause()) {
                problems.push(self.with_counts(problem, "connection", &connections.recent, group, &concern));
            }
        }
        problems
    }

    /// The problems for `requests` that reach no Route.
    fn request_problems(&self, requests: &Arrivals) -> Vec<Problem> {
        let mut concerns = requests.concerns(self.context);
        for group in &requests.recent.others {
            let is_known = concerns.iter().any(|(known, _)| known.key() == group.key());
            if !is_known && self.has_lost_its_route(group, &requests.recent) {
                concerns.push((group, OutcomeConcern::TURNS_AWAY));
            }
        }

        let mut problems = Vec::new();
        for (group, concern) in concerns {
            if let Some(problem) = self.unrouted(group, &concern) {
                let problem = self.with_counts(problem, "request", &requests.recent, group, &concern);
                problems.push(example::add_unrouted(problem, self.context, self.ir_key, group));
            }
        }
        problems
    }

    /// Why many `connections` end at the listeners, and why valid `requests` do, even if any client can cause that.
    fn remarks(&self, connections: &RuleRequests, requests: &RuleRequests, successes: Successes) -> Vec<Problem> {
        let passed = successes.accepted_connections + successes.routed_requests;
        let mut remarks = Vec::new();
        for group in connections.judged_outcomes() {
            // A browser opens connections that it never uses.
            let is_spare = group.cause() == Cause::NoRequest && passed > 0;
            if is_at_least_percent(group.count, connections.unserved() + passed, REMARKABLE_PERCENT)
                && !is_spare
                && !is_fixed(group, connections)
                && let Some(problem) = handshakes::problem(self.context, self.listeners, group.cause())
            {
                remarks.push(with_share(problem, "connection", connections, group));
            }
        }
        for group in requests.judged_outcomes() {
            let is_frequent = group.count >= MIN_STREAK as u64
                && is_at_least_percent(group.count, requests.total(), REMARKABLE_PERCENT);
            if (request_headers::is_due_to_setting(group) || (is_frequent && group.cause() == Cause::NoRoute))
                && !is_fixed(group, requests)
                && let Some(problem) = self.unrouted(group, &OutcomeConcern::TURNS_AWAY)
            {
                let problem = with_share(problem, "request", requests, group);
                remarks.push(example::add_unrouted(problem, self.context, self.ir_key, group));
            }
        }
        let as_remark = |problem: Problem| {
            problem.into_remark("these never reach a Route, and are no warning because any client can cause them")
        };
        remarks.into_iter().map(as_remark).collect()
    }

    /// Whether `group` began to match no Route when one was deleted. That matters however small its share is.
    fn has_lost_its_route(&self, group: &OutcomeGroup, requests: &RuleRequests) -> bool {
        let goes_on = group.count >= MIN_STREAK as u64 && !is_fixed(group, requests);
        let began = history::onset_of(self.context, group, None);
        group.cause() == Cause::NoRoute && goes_on && !self.routes_deleted_at(began).is_empty()
    }

    /// The problem for requests that Envoy rejects before it knows their Route.
    fn unrouted(&self, responses: &OutcomeGroup, concern: &OutcomeConcern) -> Option<Problem> {
        if let Some(problem) = causes::at_listener(self.context, self.listeners, responses) {
            return Some(problem);
        }
        let (_, listener) = self.listeners.first()?;
        let parent = self.context.subject(listener.parent.kind.kind(), &listener.parent.key);
        let name = listener_names(self.listeners);
        if responses.cause() != Cause::NoRoute {
            let cause = format!("Envoy ends requests to listener {name} before it chooses a Route");
            return Some(
                NO_SUCCESS
                    .problem(parent, cause)
                    .fix("`kubectl gateway logs --failed` shows the requests"),
            );
        }
        if responses.outcome.status == 421 {
            let cause = format!("requests to listener {name} have a protected Host that it must not serve");
            let fix = "make clients and load balancers send the Host as the server name (SNI) and without a trailing \
                       dot, or protect the listeners of the port alike";
            return Some(NO_ROUTE_MATCHES.problem(parent, cause).fix(fix));
        }

        let cause = format!("requests to listener {name} match no Route");
        let deleted = self.routes_deleted_at(history::onset_of(self.context, responses, concern.onset()));
        if deleted.is_empty() {
            let problem = NO_ROUTE_MATCHES.problem(parent, cause);
            return Some(
                self.with_rematched_route(problem, responses, concern)
                    .fix(NO_ROUTE_MATCHES.fix),
            );
        }
        let names = list(&deleted, "and");
        let problem = NO_ROUTE_MATCHES.problem(parent, format!("{cause} after the deletion of {names}"));
        Some(
            problem
                .fix(format!("restore {names}, if its clients still need it"))
                .fix(NO_ROUTE_MATCHES.fix),
        )
    }

    /// Adds to `problem` the Route whose hostnames, parents or matches changed when `responses` began.
    fn with_rematched_route(&self, problem: Problem, responses: &OutcomeGroup, concern: &OutcomeConcern) -> Problem {
        // The first of the recent requests is no beginning if there may be older ones.
        if concern.onset().is_none() && responses.first >= (WINDOW_SECONDS - 5) * 1000 {
            return problem;
        }
        let decides_matches = |field: &&String| {
            field.starts_with("spec.hostnames") || field.starts_with("spec.parentRefs") || field.contains(".matches")
        };
        let onset = history::onset_of(self.context, responses, concern.onset());
        for (route, HistoryEvent { object, detail, .. }) in self.route_events_at(onset).into_iter().rev() {
            if let EventKind::Changed { fields, manager: _ } = detail.kind()
                && let Some(field) = fields.iter().find(decides_matches)
                && self.context.may_name_object(object)
            {
                let changed = Problem {
                    cause: format!("{} after a change of `{field}` in {object}", problem.cause),
                    refers_to: Some(Referent::new(route.kind.kind(), &route.key)),
                    ..problem
                };
                return changed.fix(format!(
                    "undo that change of {object}, if its clients still need the old `{field}`"
                ));
            }
        }
        problem
    }

    /// The Routes that had requests, and were deleted around `onset`.
    fn routes_deleted_at(&self, onset: Option<u64>) -> Vec<String> {
        let mut names = Vec::new();
        for (route, HistoryEvent { object, detail, .. }) in self.route_events_at(onset) {
            if detail.kind() == EventKind::Deleted && self.context.outcome.translation.routes.get(&route).is_none() {
                names.push(if self.context.may_name_object(object) {
                    object.to_string()
                } else {
                    "a Route".to_owned()
                });
            }
        }
        names.dedup();
        names
    }

    /// What happened around `onset` to Routes that had requests.
    fn route_events_at(&self, onset: Option<u64>) -> Vec<(RouteId, &HistoryEvent)> {
        let (Some(history), Some(onset)) = (self.context.live.and_then(|live| live.history.as_ref()), onset) else {
            return Vec::new();
        };
        // An onset from the history is the start of an interval, and the event may be within it.
        let around = onset.saturating_sub(AFTER_DELETION)..=onset + history.interval_starting_at(onset).max(1_000);
        let mut found = Vec::new();
        for event in events::for_fleet(self.context, self.ir_key) {
            let Some(kind) = ExplainKind::parse(&event.object.kind).and_then(ExplainKind::route) else {
                continue;
            };
            let route = RouteId {
                kind,
                key: event.object.object_key(),
            };
            // A query for the Gateway has the history of all its Routes, and one for another Route has not.
            if around.contains(&event.at)
                && history::rules_of(Some(&history.rules), self.ir_key, &route)
                    .next()
                    .is_some()
            {
                found.push((route, event));
            }
        }
        found
    }

    /// `problem` as a warning, with how many of the connections or requests in `counts` are in `group`, and since when.
    fn with_counts(
        &self,
        mut problem: Problem,
        unit: &str,
        counts: &RuleRequests,
        group: &OutcomeGroup,
        concern: &OutcomeConcern,
    ) -> Problem {
        let context = self.context;
        problem.severity = Severity::Warning;
        let problem = history::with_earlier_share(with_share(problem, unit, counts, group), group, concern);

        let Some(onset) = history::onset_of(context, group, concern.onset()) else {
            return history::with_last_change(problem, context, group, || configuring_objects(context, self.listeners));
        };
        let changes = self.changes(group);
        let problem = events::with_onset(problem, context, &changes, onset);

        let history = context.live.and_then(|live| live.history.as_ref());
        let (Some(history), Some((_, listener))) = (history, self.listeners.first()) else {
            return problem;
        };
        let parent = context.subject(listener.parent.kind.kind(), &listener.parent.key);
        let blamed = BlamedRequests {
            owner: &parent,
            unit,
            group,
            last_success: counts.last_success,
            now: history.now,
        };
        blamed.judge(context, &changes, problem)
    }

    /// The changes that may matter to `group`: those of the whole fleet, and those of the listeners' own tenants.
    fn changes(&self, group: &OutcomeGroup) -> Vec<&HistoryEvent> {
        let mut tenants = BTreeSet::new();
        for (_, listener) in self.listeners {
            if listener.parent.kind == ParentKind::ListenerSet {
                tenants.insert(&*listener.parent.key.namespace);
            }
        }
        let mut changes = events::for_fleet(self.context, self.ir_key);
        changes.retain(|event| {
            let is_relevant = match ExplainKind::parse(&event.object.kind) {
                // A change of a Route only matters to requests that match none.
                Some(ExplainKind::Route(_)) => group.cause() == Cause::NoRoute,
                Some(
                    ExplainKind::ListenerSet
                    | ExplainKind::Raw(ClientTrafficPolicy)
                    | ExplainKind::Used(ObjectKind::Secret | ObjectKind::ConfigMap),
                ) => tenants.contains(event.object.namespace.as_str()),
                _ => false,
            };
            event.routes.is_none() || is_relevant
        });
        changes
    }
}

/// `problem` with how many of the connections or requests in `counts` are in `group`.
fn with_share(mut problem: Problem, unit: &str, counts: &RuleRequests, group: &OutcomeGroup) -> Problem {
    let share = stages::describe_share(unit, counts, group);
    problem.cause = format!("{}; {share} {}", problem.cause, stages::stop(group).outcome);
    stages::with_evidence(problem, group)
}

/// The objects that configure `listeners`, each with its kind.
fn configuring_objects(context: &ExplainContext<'_>, listeners: &[GatewayListener<'_>]) -> Vec<(String, ObjectKey)> {
    let mut objects = Vec::new();
    for &(gateway, listener) in listeners {
        if let Some(policy) = handshakes::policy(context, (gateway, listener)) {
            objects.push((ClientTrafficPolicy.names().kind.to_owned(), policy.id.key.clone()));
        }
        objects.push((listener.parent.kind.kind().to_owned(), listener.parent.key.clone()));
    }
    objects
}
