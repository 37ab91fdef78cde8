//! Turns the recent requests and the proxies' endpoint health into findings, once for a whole response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::raw_object::RawKind;
use gateway_ir::destination::DestinationSetting;
use gateway_translate::decision::RouteKind;
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::request_log::RequestLogLine;

use super::cause::{Cause, CauseEffect};
use super::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use super::layer4::{tcp, udp};
use super::listeners::request_headers;
use super::rule::{RuleBackend, ServedRule};
use super::{backend_tls, backends, endpoints, history, limits, refusals, scripts, services, stages};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{AdminFacts, EndpointFailure};
use crate::reports::facts::localities::panic_threshold_in;
use crate::reports::facts::provenance::clusters;
use crate::reports::facts::requests::{
    ClientSet, MIN_STREAK, OutcomeGroup, RequestOutcome, RuleId, RuleRequests, TrafficHealth,
};
use crate::reports::facts::traffic::{RuleFinding, RuleFindings};
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::layers::endpoints::failing_endpoints;
use crate::reports::report::{Finding, Severity};

/// The findings about the traffic of all queried Routes.
pub(crate) fn rule_findings<'f>(context: &'f ExplainContext<'_>) -> &'f RuleFindings {
    context.symptoms.get_or_init(|| {
        let mut all = RuleFindings::new();
        from_requests(context, &mut all);
        from_datagrams(context, &mut all);
        from_endpoints(context, &mut all);
        all
    })
}

/// The recent requests of the rules of a Route in one fleet.
pub(crate) fn requests_of<'f>(
    context: &ExplainContext<'f>,
    ir_key: &Arc<str>,
    route: &RouteId,
) -> impl Iterator<Item = (&'f RuleId, &'f RuleRequests)> + use<'f> {
    let first = RuleId {
        ir_key: Arc::clone(ir_key),
        rule: RuleId::of_route(route.kind.kind(), &route.key).into(),
    };
    let after = context
        .live
        .and_then(|live| live.requests.as_ref())
        .map(|all| all.range(first.clone()..));
    after
        .into_iter()
        .flatten()
        .take_while(move |(id, _)| id.ir_key == first.ir_key && id.rule.starts_with(&*first.rule))
}

fn from_requests(context: &ExplainContext<'_>, all: &mut RuleFindings) {
    for (id, requests) in context
        .live
        .and_then(|live| live.requests.as_ref())
        .into_iter()
        .flatten()
    {
        let Some(route) = RuleId::route(&id.rule) else { continue };
        let found = match context.outcome.translation.routes.get(&route) {
            Some(fragment) if !route.kind.is_http() => tcp::rule_findings(context, fragment, &id.ir_key, requests),
            _ => of_rule(context, id, &route, requests).unwrap_or_default(),
        };
        found
            .into_iter()
            .for_each(|rule_finding| add(all, route.clone(), rule_finding));
    }
}

fn from_datagrams(context: &ExplainContext<'_>, all: &mut RuleFindings) {
    for ir_key in context.live.into_iter().flat_map(|live| live.fleets.keys()) {
        let listeners = context
            .outcome
            .translation
            .xds
            .get(ir_key)
            .into_iter()
            .flat_map(|xds| &xds.udp);
        for id in listeners
            .filter_map(|it| RuleId::route(&it.route.as_ref()?.name))
            .filter(|it| it.kind == RouteKind::Udp)
        {
            let symptom = context
                .outcome
                .translation
                .routes
                .get(&id)
                .and_then(|route| udp::rule_finding(context, route, ir_key));
            symptom.into_iter().for_each(|symptom| add(all, id.clone(), symptom));
        }
    }
}

/// The findings for the requests of one rule. The counts decide whether there is one, and how severe it is.
fn of_rule(
    context: &ExplainContext<'_>,
    id: &RuleId,
    route: &RouteId,
    requests: &RuleRequests,
) -> Option<Vec<RuleFinding>> {
    let ir_key = &id.ir_key;
    let admins = context.admin_facts(&id.ir_key);
    let whole = ServedRule::named(context, ir_key, &id.rule, None)?;
    let requests = &*history::with_counters(requests, &clusters(whole.ir).collect::<Vec<_>>(), &admins);
    let warning = |finding, backend| RuleFinding {
        ir_key: Arc::clone(ir_key),
        rule: whole.index,
        backend,
        status: None,
        stops_rule: false,
        finding,
    };
    let mut found = Vec::new();
    found.extend(
        requests
            .outage
            .iter()
            .map(|it| warning(history::not_recovered(whole.subject(), "request", it), None)),
    );
    if requests.total() == 0 {
        return Some(found);
    }
    found.extend(
        endpoints::finding(&whole, requests, &admins).map(|(it, backend)| warning(it, backend.map(|it| it.object))),
    );
    found.extend(scripts::finding(&whole, ir_key, requests, &admins).map(|it| warning(it, None)));

    let health = requests.health();
    let judged = |it: &RuleRequests| it.answered() + it.failed();
    let others = || {
        requests_of(context, ir_key, route)
            .filter(|(other, _)| *other != id)
            .map(|(_, it)| it)
    };
    let failing = judged(requests)
        + others()
            .filter(|it| it.health() == TrafficHealth::Failing)
            .map(judged)
            .sum::<u64>();
    let is_broken = health == TrafficHealth::Failing
        && is_at_least_percent(
            failing,
            judged(requests) + others().map(judged).sum::<u64>(),
            NEARLY_ALL_PERCENT,
        );
    let is_alone = others().all(|it| it.succeeded == 0);
    let outcomes = requests
        .by_count()
        .into_iter()
        .filter(|it| it.cause().effect() != CauseEffect::Neutral);
    for (rank, responses) in outcomes.enumerate() {
        let rule = ServedRule::named(context, ir_key, &responses.route, None).unwrap_or(whole);
        let cause = responses.cause();
        let backend = rule
            .backend(responses)
            .filter(|_| cause.is_of_backend() || cause == Cause::PreflightRefused);
        let proof = proven_backend_failure(&rule, backend.as_ref(), responses, &admins);
        let is_last = requests.streak.length > 0 && !requests.streak.succeeded;
        let stops_rule = (health == TrafficHealth::Failing && responses.failed)
            || (proof.is_some() && is_last && rule.settings().len() == 1);
        let is_total = if responses.failed { is_broken } else { stops_rule };
        // A rule that only rejects requests is common beside others that serve.
        let is_meant = cause == Cause::DirectResponse && !is_alone;
        let is_reported = !is_meant && is_reported(requests, responses, rank);
        let finding =
            proof.or_else(|| is_reported.then(|| finding_for_outcome(&rule, backend.as_ref(), responses, requests)));
        let Some(mut finding) = finding else { continue };
        finding.severity = match finding.severity {
            Severity::Error if is_total => Severity::Error,
            _ if is_of_few_clients(requests, responses) => Severity::Info,
            _ => Severity::Warning,
        };
        let finding = with_requests(finding, &rule, requests, responses);
        let finding = backend
            .iter()
            .fold(finding, |finding, backend| with_weight(finding, &rule, backend));
        let service = services::of(rule.ir)
            .into_iter()
            .find(|service| service.cause == Some(cause));
        let backend = backend
            .map(|it| it.object)
            .or_else(|| Some(service.as_ref()?.backend(&rule)?.object));
        found.push(RuleFinding {
            status: Some(responses.outcome.status),
            stops_rule,
            ..warning(finding, backend)
        });
    }
    Some(found)
}

/// Whether the counts call for a finding about `responses`, which are the outcome with this `rank` by frequency.
fn is_reported(requests: &RuleRequests, responses: &OutcomeGroup, rank: usize) -> bool {
    let of = |cause| {
        requests
            .others
            .iter()
            .filter(|it| it.cause() == cause)
            .map(|it| it.count)
            .sum::<u64>()
    };
    let is_main = requests.serves_none() && (rank == 0 || responses.count >= requests.scaled(MIN_STREAK as u64));
    match responses.cause() {
        cause if cause.is_failure() => requests.health() != TrafficHealth::Fine || (is_main && rank == 0),
        // Other requests to the same rule succeed without an upgrade.
        cause @ (Cause::NotUpgraded | Cause::UpgradeRefused) => {
            is_main
                || (of(cause) >= requests.scaled(MIN_STREAK as u64)
                    && is_at_least_percent(of(cause), requests.total(), NOTABLE_PERCENT)
                    && !requests.has_recovered())
        }
        // Only browsers send these, so other clients' successes don't count.
        Cause::PreflightRefused => {
            let refused = of(Cause::PreflightRefused);
            let allowed = of(Cause::Preflight);
            is_main
                || (refused >= requests.scaled(MIN_STREAK as u64)
                    && is_at_least_percent(refused, refused + allowed, NEARLY_ALL_PERCENT))
        }
        // A limit affects only the large or slow requests, so a small share matters.
        Cause::RequestBody | Cause::RequestHeaders | Cause::ClientGaveUp => {
            is_at_least_percent(responses.count, requests.total(), NOTABLE_PERCENT) && !requests.has_recovered()
        }
        _ => is_main,
    }
}

/// Whether a policy turns away a few clients, and at least as many others are served.
fn is_of_few_clients(requests: &RuleRequests, responses: &OutcomeGroup) -> bool {
    let denied = requests
        .others
        .iter()
        .fold(ClientSet::default(), |all, it| ClientSet(all.0 | it.clients.0));
    matches!(responses.cause(), Cause::Denied | Cause::RateLimited)
        && (1..=requests.clients.without(denied).count()).contains(&denied.count())
}

/// The finding for responses that look as if a client caused them, if other evidence shows that the backend fails.
fn proven_backend_failure(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    admins: &[&AdminFacts],
) -> Option<Finding> {
    match responses.cause() {
        Cause::BadRequest => backends::expects_tls(rule, backend?, responses)
            .or_else(|| backends::rejects_proxy_header(rule, backend?, responses)),
        // Envoy logs only the new status, and counts the backend's.
        Cause::Replaced if admins.iter().any(|admin| is_down(admin, &responses.outcome.cluster)) => {
            Some(backends::hidden_errors(rule, backend, responses))
        }
        _ => None,
    }
}

/// The finding for one request that didn't succeed.
pub(crate) fn of_request(rule: &ServedRule<'_>, line: &RequestLogLine<'_>) -> Option<Finding> {
    let cause = Cause::of(line)?;
    let endpoints = (!line.endpoint.is_empty())
        .then(|| line.endpoint.to_owned())
        .into_iter()
        .collect();
    let outcome = RequestOutcome::of(line, cause);
    let failed = cause.is_failure();
    let responses = OutcomeGroup {
        outcome,
        failed,
        count: 1,
        endpoints,
        ..OutcomeGroup::default()
    };
    let backend = rule.backend(&responses).filter(|_| cause.is_of_backend());
    match cause {
        Cause::Denied | Cause::RateLimited => refusals::denied(rule, cause, &responses.outcome),
        _ if failed || matches!(cause, Cause::RequestBody | Cause::RequestHeaders | Cause::ClientGaveUp) => Some(
            finding_for_outcome(rule, backend.as_ref(), &responses, &RuleRequests::default()),
        ),
        // One such response may be what the client asked for.
        _ => proven_backend_failure(rule, backend.as_ref(), &responses, &[]),
    }
}

/// Adds `rule_finding`, unless its rule has one with the same code at the same object.
fn add(all: &mut RuleFindings, route: RouteId, rule_finding: RuleFinding) {
    let known = all.entry(route).or_default();
    let identity = |it: &RuleFinding| {
        (
            Arc::clone(&it.ir_key),
            it.rule,
            it.finding.code.clone(),
            it.finding.object.clone(),
        )
    };
    if known.iter().all(|other| identity(other) != identity(&rule_finding)) {
        known.push(rule_finding);
    }
}

/// The table from cause to finding. For a cause without a row, it says where the requests stopped.
fn finding_for_outcome(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Finding {
    let finding = by_cause(rule, backend, responses, requests).unwrap_or_else(|| match responses.failed {
        true => limits::envoy_error(rule, &responses.outcome),
        false => refusals::no_success(rule, backend, responses),
    });
    limits::with_abandoned_retry(finding, rule, responses)
}

fn by_cause(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Option<Finding> {
    let cause = responses.cause();
    let outcome = &responses.outcome;
    let endpoints = |cluster: &str| {
        admins(rule.context)
            .find_map(|(_, admin)| admin.endpoints.get(cluster))
            .map(|it| it.total)
    };
    if let Some(finding) = backends::routing_loop(rule).filter(|_| cause.is_failure()) {
        return Some(finding);
    }
    Some(match cause {
        Cause::Application | Cause::GrpcError => backends::application_error(rule, backend, responses),
        Cause::Connect => backends::connect_failure(rule, backend, responses),
        Cause::Reset => backend
            .and_then(|backend| {
                backend_tls::lacks_certificate(rule, backend, backends::probe(rule.context, &responses.endpoints)?)
            })
            .unwrap_or_else(|| backends::reset(rule, backend, responses, requests.succeeded > 0)),
        Cause::Tls => {
            let certificate =
                backends::probe(rule.context, &responses.endpoints).and_then(|it| it.certificate.as_ref());
            backend_tls::handshake_failure(rule, backend, responses, certificate)
        }
        Cause::NoHealthyUpstream => {
            backends::unhealthy(rule, &in_cluster(rule, &outcome.cluster), endpoints(&outcome.cluster))
        }
        Cause::RouteTimeout | Cause::PerTryTimeout | Cause::IdleTimeout | Cause::StreamDuration => {
            limits::timeout(rule, cause, outcome)
        }
        Cause::ClientGaveUp => limits::client_gave_up(rule),
        Cause::Overflow => limits::overflow(rule),
        Cause::RequestBody | Cause::Response => limits::too_large(rule, cause, outcome),
        Cause::RequestHeaders if outcome.details.contains("header") => {
            let gateways = rule
                .context
                .outcome
                .translation
                .fleets
                .values()
                .flat_map(|fleet| &fleet.gateways);
            let listeners =
                gateways.filter_map(|gateway| Some((&**gateway, gateway.listener(&rule.listener.ir_name)?)));
            request_headers::too_large(rule.context, listeners, outcome)?
        }
        // A filter responds with 431.
        Cause::RequestHeaders => return None,
        Cause::ExtProc if outcome.details.contains("timeout") => services::slow_processor(rule)?,
        Cause::Jwks | Cause::ExtAuth | Cause::ExtProc | Cause::Oidc => {
            let mut candidates: Vec<_> = services::of(rule.ir)
                .into_iter()
                .filter(|it| it.cause == Some(cause))
                .collect();
            // Of several providers or processors, the one whose endpoints fail is the likeliest.
            candidates.sort_by_key(|it| !admins(rule.context).any(|(_, admin)| is_down(admin, &it.cluster)));
            match candidates.first() {
                Some(service) => service.unavailable(rule, endpoints(&service.cluster) == Some(0)),
                None => limits::envoy_error(rule, outcome),
            }
        }
        Cause::RateLimitService => {
            let definition = catalogue::NOBODY_COUNTS;
            let policy = RawKind::BackendTrafficPolicy;
            let limit = rule.setting(policy, "spec.rateLimit.global")?;
            let cause = "the rate limit service or its Redis is unavailable, and `rateLimit.failClosed` is set";
            definition.found(limit.object, cause).at(limit.path).fix(definition.fix)
        }
        Cause::Anonymous | Cause::Denied | Cause::RateLimited => refusals::denied(rule, cause, outcome)?,
        Cause::PreflightRefused => refusals::preflight(rule, backend, outcome),
        _ => return None,
    })
}

/// Adds how many requests had the outcome, since when, and what changed before.
fn with_requests(
    finding: Finding,
    rule: &ServedRule<'_>,
    requests: &RuleRequests,
    responses: &OutcomeGroup,
) -> Finding {
    let rules = rule.route.parents.first().map_or(1, |parent| parent.rules);
    let of_rule = if rules > 1 {
        format!(" to spec.rules[{}]", rule.index)
    } else {
        String::new()
    };
    let share = stages::describe_share("request", requests, responses);
    let got = stages::describe_response(responses);
    let mut finding = Finding {
        cause: format!("{}; {share}{of_rule} got {got}", finding.cause),
        ..finding
    };
    if matches!(responses.cause(), Cause::Denied | Cause::RateLimited) && responses.clients.count() > 0 {
        let denied = responses.clients.count();
        let served = requests.clients.without(responses.clients).count();
        let addresses = if denied == 1 {
            "1 address".to_owned()
        } else {
            format!("at least {denied} addresses")
        };
        let others = if served == 0 {
            "no other is served"
        } else {
            "others are served"
        };
        finding = finding.fact("clients", format!("{addresses}, and {others}"));
    }
    history::with_last_change(
        stages::with_evidence(finding, responses),
        rule.context,
        responses,
        || rule.objects(),
    )
}

/// If `backend` is one of several, names its backendRef and weight, and offers to take it out of the rotation.
fn with_weight(finding: Finding, rule: &ServedRule<'_>, backend: &RuleBackend<'_>) -> Finding {
    let references = rule
        .field("backendRefs")
        .and_then(|it| it.value.as_array().cloned())
        .unwrap_or_default();
    let weight = |it: &serde_json::Value| it.get("weight").and_then(serde_json::Value::as_u64).unwrap_or(1);
    let port = backend
        .setting
        .metadata
        .as_ref()
        .map(|it| it.section_name.as_str())
        .unwrap_or_default();
    let is_it = |it: &serde_json::Value| {
        it.get("name").is_some_and(|name| *name == *backend.object.name)
            && it
                .get("port")
                .is_none_or(|it| port.is_empty() || it.as_u64() == port.parse().ok())
    };
    let total: u64 = references.iter().map(weight).sum();
    let found = references
        .iter()
        .enumerate()
        .find(|(_, it)| is_it(it) && weight(it) < total);
    let Some((index, reference)) = found else {
        return finding;
    };
    let path = rule.path(&format!("backendRefs[{index}]"));
    let cause = format!(
        "{}; it is {path}, with weight {} of {total}",
        finding.cause,
        weight(reference)
    );
    let drain = Fix::set(&rule.subject(), &format!("{path}.weight"), 0).with("until the backend works");
    Finding { cause, ..finding }.fix(drain)
}

/// The admin data of the proxies that responded, by fleet.
fn admins<'f>(context: &ExplainContext<'f>) -> impl Iterator<Item = (&'f Arc<str>, &'f AdminFacts)> + use<'f> {
    let keys = context.live.into_iter().flat_map(|live| live.fleets.keys());
    keys.flat_map(|ir_key| {
        context
            .admin_facts(ir_key)
            .into_iter()
            .map(move |admin| (ir_key, admin))
    })
    .collect::<Vec<_>>()
    .into_iter()
}

/// Whether no endpoint of `cluster` works, according to its health and its counters.
fn is_down(admin: &AdminFacts, cluster: &str) -> bool {
    let dead =
        failing_endpoints(admin, cluster).filter(|it| it.used && !matches!(it.what, EndpointFailure::MayRefuse { .. }));
    admin
        .endpoints
        .get(cluster)
        .is_some_and(|count| count.healthy <= dead.count())
}

/// The backends of `rule` that are in `cluster`.
fn in_cluster<'f>(rule: &ServedRule<'f>, cluster: &str) -> Vec<&'f DestinationSetting> {
    let all = rule.settings();
    let has_own = all.iter().any(|(name, _)| ***name == *cluster);
    all.into_iter()
        .filter(|(name, _)| !has_own || ***name == *cluster)
        .map(|(_, setting)| setting)
        .collect()
}

/// The rules that use a cluster that is down at some proxy, each with its fleet.
fn rules_with_down_clusters<'f>(
    context: &'f ExplainContext<'f>,
) -> Vec<(&'f Arc<str>, &'f AdminFacts, ServedRule<'f>)> {
    let mut found = Vec::new();
    for (ir_key, admin) in admins(context) {
        let down: BTreeSet<&str> = admin
            .endpoints
            .keys()
            .map(String::as_str)
            .filter(|name| *name != gateway_xds::EMPTY_CLUSTER && is_down(admin, name))
            .collect();
        let routes = &context.outcome.translation.routes;
        // A cluster that isn't named after a Route may be used by any.
        let named: Option<BTreeMap<RouteId, usize>> = down.iter().map(|name| RuleId::parse(name)).collect();
        let candidates: Vec<_> = match &named {
            Some(named) => named.keys().filter_map(|id| routes.get(id)).collect(),
            None => routes.values().collect(),
        };
        let rules = candidates
            .into_iter()
            .flat_map(|route| ServedRule::all(context, route, ir_key));
        let uses = |rule: &ServedRule<'_>| {
            clusters(rule.ir)
                .chain(services::of(rule.ir).into_iter().map(|it| it.cluster))
                .any(|it| down.contains(it.as_str()))
        };
        found.extend(rules.filter(uses).map(|rule| (ir_key, admin, rule)));
    }
    found
}

/// The clusters of a rule's own backends that have no healthy endpoint, each with its number of endpoints.
fn unhealthy_clusters(admin: &AdminFacts, rule: &ServedRule<'_>) -> Vec<(String, usize)> {
    let own = clusters(rule.ir).filter(|name| rule.ir.mirrors.iter().all(|mirror| *mirror.destination.name != **name));
    let counted = own.filter_map(|name| admin.endpoints.get(&name).map(|count| (name, *count)));
    // A dynamic resolver has no endpoints until a request names a host.
    counted
        .filter(|(_, count)| count.healthy == 0 && !rule.ir.is_dynamic_resolver())
        .map(|(name, count)| (name, count.total))
        .collect()
}

/// The backends that have no healthy endpoint, with their rule.
pub(super) fn without_healthy_endpoints<'f>(
    context: &'f ExplainContext<'f>,
) -> Vec<(ServedRule<'f>, Vec<&'f DestinationSetting>)> {
    let each = |(_, admin, rule)| {
        unhealthy_clusters(admin, &rule)
            .into_iter()
            .map(move |(name, _)| (rule, in_cluster(&rule, &name)))
    };
    rules_with_down_clusters(context).into_iter().flat_map(each).collect()
}

/// The findings that need no request: backends without a healthy endpoint, and services that are down.
fn from_endpoints(context: &ExplainContext<'_>, all: &mut RuleFindings) {
    for (ir_key, admin, rule) in rules_with_down_clusters(context) {
        let route = RouteId {
            kind: rule.route.kind,
            key: rule.route.key.clone(),
        };
        let id = RuleId {
            ir_key: Arc::clone(ir_key),
            rule: RuleId::prefix(&rule.ir.name).into(),
        };
        let requests = context
            .live
            .and_then(|live| live.requests.as_ref()?.get(&id))
            .filter(|it| it.total() > 0);
        // With few healthy endpoints Envoy uses all of them, and it caches a JWKS, so requests may still succeed.
        let succeeds = requests.is_some_and(|it| it.answered() > 0 && it.health() != TrafficHealth::Failing);
        let mut note = |finding: Finding, backend, may_pass: bool| {
            let severity = if may_pass || succeeds {
                Severity::Warning
            } else {
                finding.severity
            };
            let finding = Finding { severity, ..finding };
            let stops_rule = severity == Severity::Error;
            add(
                all,
                route.clone(),
                RuleFinding {
                    ir_key: Arc::clone(ir_key),
                    rule: rule.index,
                    backend,
                    status: None,
                    stops_rule,
                    finding,
                },
            );
        };
        for (cluster, endpoints) in unhealthy_clusters(admin, &rule) {
            let settings = in_cluster(&rule, &cluster);
            let backend = settings
                .first()
                .and_then(|it| RuleBackend::of(context, it))
                .map(|it| it.object);
            let threshold = context
                .table(ir_key)
                .ok()
                .and_then(|table| panic_threshold_in(table, &cluster));
            let panics = endpoints > 0 && threshold.is_none_or(|it| it > 0.0);
            let finding = backends::unhealthy(&rule, &settings, Some(endpoints));
            let finding = if panics {
                finding.fact(
                    "panic mode",
                    "Envoy sends requests to the unhealthy endpoints anyway, unless `healthCheck.panicThreshold` is 0",
                )
            } else {
                finding
            };
            note(finding, backend, panics || settings.len() < rule.settings().len());
        }
        for service in services::of(rule.ir)
            .into_iter()
            .filter(|service| is_down(admin, &service.cluster))
        {
            let count = admin.endpoints.get(&service.cluster).copied().unwrap_or_default();
            // Counters only change with requests, apart from those of a JWKS, which Envoy fetches in the background.
            let is_current = count.healthy == 0
                || requests.is_some()
                || service.cause == Some(Cause::Jwks)
                || !context.has_request_log(ir_key);
            if is_current {
                let may_pass = matches!(service.cause, None | Some(Cause::Jwks | Cause::Oidc));
                note(
                    service.unavailable(&rule, count.total == 0),
                    service.backend(&rule).map(|it| it.object),
                    may_pass,
                );
            }
        }
    }
}
