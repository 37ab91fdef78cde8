//! Turns the recent requests and the proxies' endpoint health into findings, once for a whole response.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::raw_object::RawKind;
use gateway_evidence::cause::Cause;
use gateway_evidence::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use gateway_evidence::live::AdminFacts;
use gateway_evidence::requests::{
    ClientSet, MIN_STREAK, OutcomeGroup, RequestOutcome, RuleId, RuleRequests, TrafficHealth,
};
use gateway_findings::catalogue;
use gateway_findings::fix::Fix;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_ir::destination::DestinationSetting;
use gateway_translate::decision::{RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::request_log::RequestLogLine;
use serde_json::Value;

use super::layer4::{tcp, udp};
use super::listeners::request_headers;
use super::rule::{RuleBackend, ServedRule};
use super::{backend_tls, backends, endpoints, history, limits, refusals, scripts, services, stages};
use crate::facts::ExplainContext;
use crate::facts::localities::panic_threshold_in;
use crate::facts::provenance::clusters;
use crate::facts::traffic::{RuleFinding, RuleFindings};
use crate::layers::endpoints::dead_endpoints;

/// The findings about the traffic of all queried Routes.
pub fn rule_findings<'f>(context: &'f ExplainContext<'_>) -> &'f RuleFindings {
    context.symptoms.get_or_init(|| {
        let mut findings = RuleFindings::new();
        add_request_findings(context, &mut findings);
        add_datagram_findings(context, &mut findings);
        add_endpoint_findings(context, &mut findings);
        findings
    })
}

/// The recent requests of the rules of a Route in one fleet.
pub(crate) fn requests_of<'f>(
    context: &ExplainContext<'f>,
    ir_key: &Arc<str>,
    route: &RouteId,
) -> impl Iterator<Item = (&'f RuleId, &'f RuleRequests)> + use<'f> {
    // The IDs of a Route's rules have a common prefix, so they are adjacent in the map.
    let prefix = RuleId {
        ir_key: Arc::clone(ir_key),
        rule: RuleId::of_route(route.kind.kind(), &route.key).into(),
    };
    let recent = context.live.and_then(|live| live.requests.as_ref());
    let from_prefix = recent.map(|recent| recent.range(&prefix..)).unwrap_or_default();
    from_prefix.take_while(move |(id, _)| id.ir_key == prefix.ir_key && id.rule.starts_with(&*prefix.rule))
}

/// The indexes of the rules of `route` in one fleet whose sampled log shows too little for a verdict.
pub(crate) fn rules_with_unknown_health(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    route: &RouteId,
) -> Vec<usize> {
    let mut rules = Vec::new();
    for (id, requests) in requests_of(context, ir_key, route) {
        if requests.health() != TrafficHealth::Unknown {
            continue;
        }
        if !route.kind.is_http() {
            // A TCP or TLS Route has a single rule.
            rules.push(0);
        } else if let Some(rule) = ServedRule::from_envoy_name(context, ir_key, &id.rule, None) {
            // Envoy's counters may show what the log doesn't.
            let corrected = history::with_counters(requests, &rule, &context.admin_facts(ir_key));
            if corrected.health() == TrafficHealth::Unknown {
                rules.push(rule.index);
            }
        }
    }
    rules
}

/// Adds the findings from the request log.
fn add_request_findings(context: &ExplainContext<'_>, findings: &mut RuleFindings) {
    let Some(recent) = context.live.and_then(|live| live.requests.as_ref()) else {
        return;
    };
    for (id, requests) in recent {
        let Some(route) = RuleId::route(&id.rule) else { continue };
        let found = match context.outcome.translation.routes.get(&route) {
            Some(fragment) if !route.kind.is_http() => tcp::rule_findings(context, fragment, &id.ir_key, requests),
            _ => http_rule_findings(context, id, &route, requests),
        };
        for rule_finding in found {
            add(findings, route.clone(), rule_finding);
        }
    }
}

/// Adds the findings from the counters of UDPRoutes.
fn add_datagram_findings(context: &ExplainContext<'_>, findings: &mut RuleFindings) {
    let Some(live) = context.live else { return };
    let translation = &context.outcome.translation;
    for ir_key in live.fleets.keys() {
        let Some(ir) = translation.xds.get(ir_key) else {
            continue;
        };
        for ir_route in ir.udp.iter().filter_map(|listener| listener.route.as_ref()) {
            if let Some(id) = RuleId::route(&ir_route.name)
                && id.kind == RouteKind::Udp
                && let Some(route) = translation.routes.get(&id)
                && let Some(rule_finding) = udp::rule_finding(context, route, ir_key)
            {
                add(findings, id, rule_finding);
            }
        }
    }
}

/// The findings for the requests of one HTTP or gRPC rule. The counts decide whether there is one, and how severe it
/// is.
fn http_rule_findings(
    context: &ExplainContext<'_>,
    id: &RuleId,
    route: &RouteId,
    logged: &RuleRequests,
) -> Vec<RuleFinding> {
    let Some(rule) = ServedRule::from_envoy_name(context, &id.ir_key, &id.rule, None) else {
        return Vec::new();
    };
    let admins = context.admin_facts(&id.ir_key);
    let requests = history::with_counters(logged, &rule, &admins);
    let other_rules = requests_of(context, &id.ir_key, route).filter(|(other, _)| *other != id);
    let traffic = RuleTraffic {
        rule,
        ir_key: &id.ir_key,
        requests: &requests,
        other_rules: other_rules.map(|(_, requests)| requests).collect(),
        admins: &admins,
    };
    traffic.findings()
}

/// The evidence on the recent requests of one rule in one fleet.
struct RuleTraffic<'a> {
    rule: ServedRule<'a>,
    ir_key: &'a Arc<str>,
    requests: &'a RuleRequests,
    /// The requests of the Route's other rules.
    other_rules: Vec<&'a RuleRequests>,
    admins: &'a [&'a AdminFacts],
}

impl RuleTraffic<'_> {
    fn findings(&self) -> Vec<RuleFinding> {
        let Self {
            rule,
            ir_key,
            requests,
            other_rules: _,
            admins,
        } = self;
        let mut findings = Vec::new();
        if let Some(outage) = &requests.outage {
            findings.push(self.rule_finding(history::not_recovered(rule.subject(), "request", outage), None));
        }
        if requests.total() == 0 {
            return findings;
        }

        if let Some((finding, backend)) = endpoints::finding(rule, requests, admins) {
            findings.push(self.rule_finding(finding, backend.map(|backend| backend.object)));
        }
        if let Some(finding) = scripts::finding(rule, ir_key, requests, admins) {
            findings.push(self.rule_finding(finding, None));
        }
        for (rank, responses) in requests.judged_outcomes().enumerate() {
            findings.extend(self.outcome_finding(responses, rank));
        }
        findings
    }

    /// `finding` as one that has no response status and doesn't stop the rule.
    fn rule_finding(&self, finding: Finding, backend: Option<ReportedObject>) -> RuleFinding {
        RuleFinding {
            ir_key: Arc::clone(self.ir_key),
            rule: self.rule.index,
            backend,
            status: None,
            stops_rule: false,
            finding,
        }
    }

    /// The finding for `responses`, which are the outcome with this `rank` by frequency.
    fn outcome_finding(&self, responses: &OutcomeGroup, rank: usize) -> Option<RuleFinding> {
        let requests = self.requests;
        let cause = responses.cause();
        // The Envoy route of the responses shows their listener, whose policies may differ from those of others.
        let rule =
            ServedRule::from_envoy_name(self.rule.context, self.ir_key, &responses.route, None).unwrap_or(self.rule);
        let is_from_backend = cause.is_of_backend() || cause == Cause::PreflightRefused;
        let backend = if is_from_backend { rule.backend(responses) } else { None };

        let proof = proven_backend_failure(&rule, backend.as_ref(), responses, self.admins);
        let stops_rule = self.stops_rule(&rule, responses, proof.is_some());
        let mut finding = match proof {
            Some(finding) => finding,
            None if self.calls_for_finding(responses, rank) => {
                finding_for_outcome(&rule, backend.as_ref(), responses, requests)
            }
            None => return None,
        };
        finding.severity = self.severity(finding.severity, responses, stops_rule);
        finding = with_requests(finding, &rule, requests, responses);
        if let Some(backend) = &backend {
            finding = with_weight(finding, &rule, backend);
        }

        let blamed = match backend {
            Some(backend) => Some(backend.object),
            None => service_backend(&rule, cause),
        };
        Some(RuleFinding {
            status: Some(responses.outcome.status),
            stops_rule,
            ..self.rule_finding(finding, blamed)
        })
    }

    fn calls_for_finding(&self, responses: &OutcomeGroup, rank: usize) -> bool {
        // A rule that only rejects requests is common beside others that serve.
        let is_intended =
            responses.cause() == Cause::DirectResponse && self.other_rules.iter().any(|other| other.succeeded > 0);
        !is_intended && is_reported(self.requests, responses, rank)
    }

    /// Whether nearly all requests to `rule` fail with `responses`. `is_proven` means that other evidence shows that
    /// their backend fails.
    fn stops_rule(&self, rule: &ServedRule<'_>, responses: &OutcomeGroup, is_proven: bool) -> bool {
        if responses.failed && self.requests.health() == TrafficHealth::Failing {
            return true;
        }
        let streak = self.requests.streak;
        let is_ongoing = streak.length > 0 && !streak.succeeded;
        is_proven && is_ongoing && rule.settings().len() == 1
    }

    /// The severity of the finding for `responses`, whose type has the severity `highest`.
    fn severity(&self, highest: Severity, responses: &OutcomeGroup, stops_rule: bool) -> Severity {
        let is_outage = if responses.failed {
            self.breaks_route()
        } else {
            stops_rule
        };
        if is_outage && highest == Severity::Error {
            Severity::Error
        } else if is_of_few_clients(self.requests, responses) {
            Severity::Info
        } else {
            Severity::Warning
        }
    }

    /// Whether the rule is failing, and the failing rules get nearly all requests of the Route.
    fn breaks_route(&self) -> bool {
        if self.requests.health() != TrafficHealth::Failing {
            return false;
        }
        let mut failing = 0;
        let mut total = 0;
        for requests in self.other_rules.iter().chain([&self.requests]) {
            let judged = requests.answered() + requests.failed();
            total += judged;
            if requests.health() == TrafficHealth::Failing {
                failing += judged;
            }
        }
        is_at_least_percent(failing, total, NEARLY_ALL_PERCENT)
    }
}

/// The Service or Backend behind the service of `rule` that makes requests fail with `cause`.
fn service_backend(rule: &ServedRule<'_>, cause: Cause) -> Option<ReportedObject> {
    let services = services::for_route(rule.ir);
    let service = services.iter().find(|service| service.cause == Some(cause))?;
    Some(service.backend(rule)?.object)
}

/// Whether the counts call for a finding about `responses`, which are the outcome with this `rank` by frequency.
fn is_reported(requests: &RuleRequests, responses: &OutcomeGroup, rank: usize) -> bool {
    let min_count = requests.scaled(MIN_STREAK as u64);
    // Hardly any request succeeds, and this outcome is one of the main reasons.
    let is_main = requests.serves_none() && (rank == 0 || responses.count >= min_count);
    let is_notable =
        |count: u64| is_at_least_percent(count, requests.total(), NOTABLE_PERCENT) && !requests.has_recovered();

    match responses.cause() {
        cause if cause.is_failure() => requests.has_notable_failures() || (is_main && rank == 0),
        // Other requests to the same rule succeed without an upgrade.
        cause @ (Cause::NotUpgraded | Cause::UpgradeRefused) => {
            let failed_upgrades = count_with_cause(requests, cause);
            is_main || (failed_upgrades >= min_count && is_notable(failed_upgrades))
        }
        // Only browsers send these, so other clients' successes don't count.
        Cause::PreflightRefused => {
            let refused = count_with_cause(requests, Cause::PreflightRefused);
            let allowed = count_with_cause(requests, Cause::Preflight);
            is_main || (refused >= min_count && is_at_least_percent(refused, refused + allowed, NEARLY_ALL_PERCENT))
        }
        // A limit affects only the large or slow requests, so a small share matters.
        Cause::RequestBody | Cause::RequestHeaders | Cause::ClientGaveUp => is_notable(responses.count),
        _ => is_main,
    }
}

fn count_with_cause(requests: &RuleRequests, cause: Cause) -> u64 {
    requests
        .others
        .iter()
        .filter(|group| group.cause() == cause)
        .map(|group| group.count)
        .sum()
}

/// Whether a policy turns away a few clients, and at least as many others are served.
fn is_of_few_clients(requests: &RuleRequests, responses: &OutcomeGroup) -> bool {
    if !matches!(responses.cause(), Cause::Denied | Cause::RateLimited) {
        return false;
    }
    let mut unserved = ClientSet::default();
    for group in &requests.others {
        unserved.0 |= group.clients.0;
    }
    let served = requests.clients.without(unserved);
    unserved.count() > 0 && unserved.count() <= served.count()
}

/// The finding for responses that look as if a client caused them, if other evidence shows that the backend fails.
fn proven_backend_failure(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    admins: &[&AdminFacts],
) -> Option<Finding> {
    match responses.cause() {
        Cause::BadRequest => {
            let backend = backend?;
            backends::expects_tls(rule, backend, responses)
                .or_else(|| backends::rejects_proxy_header(rule, backend, responses))
        }
        // Envoy logs only the new status, and counts the backend's.
        Cause::Replaced if admins.iter().any(|admin| is_down(admin, &responses.outcome.cluster)) => {
            Some(backends::hidden_errors(rule, backend, responses))
        }
        _ => None,
    }
}

/// The finding for one request that didn't succeed.
pub fn finding_for_request(rule: &ServedRule<'_>, line: &RequestLogLine<'_>) -> Option<Finding> {
    let cause = Cause::of(line)?;
    let mut responses = OutcomeGroup {
        outcome: RequestOutcome::of(line, cause),
        failed: cause.is_failure(),
        count: 1,
        ..OutcomeGroup::default()
    };
    if !line.endpoint.is_empty() {
        responses.endpoints.push(line.endpoint.to_owned());
    }
    let backend = if cause.is_of_backend() {
        rule.backend(&responses)
    } else {
        None
    };

    let hit_a_limit = matches!(cause, Cause::RequestBody | Cause::RequestHeaders | Cause::ClientGaveUp);
    if matches!(cause, Cause::Denied | Cause::RateLimited) {
        refusals::denied(rule, cause, &responses.outcome)
    } else if cause.is_failure() || hit_a_limit {
        Some(finding_for_outcome(
            rule,
            backend.as_ref(),
            &responses,
            &RuleRequests::default(),
        ))
    } else {
        // One such response may be what the client asked for.
        proven_backend_failure(rule, backend.as_ref(), &responses, &[])
    }
}

/// Adds `rule_finding`, unless its rule has one with the same code at the same object.
fn add(findings: &mut RuleFindings, route: RouteId, rule_finding: RuleFinding) {
    let known = findings.entry(route).or_default();
    let is_known = known.iter().any(|other| {
        other.ir_key == rule_finding.ir_key
            && other.rule == rule_finding.rule
            && other.finding.code == rule_finding.finding.code
            && other.finding.object == rule_finding.finding.object
    });
    if !is_known {
        known.push(rule_finding);
    }
}

/// The finding for `responses`. For a cause without a finding of its own, it says where the requests stopped.
fn finding_for_outcome(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Finding {
    let finding = match by_cause(rule, backend, responses, requests) {
        Some(finding) => finding,
        None if responses.failed => limits::envoy_error(rule, &responses.outcome),
        None => refusals::no_success(rule, backend, responses),
    };
    limits::with_abandoned_retry(finding, rule, responses)
}

/// The table from cause to finding.
fn by_cause(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Option<Finding> {
    let cause = responses.cause();
    let outcome = &responses.outcome;
    if cause.is_failure()
        && let Some(finding) = backends::routing_loop(rule)
    {
        return Some(finding);
    }

    let probe = backends::probe(rule.context, &responses.endpoints);
    Some(match cause {
        Cause::Application | Cause::GrpcError => backends::application_error(rule, backend, responses),
        Cause::Connect => backends::connect_failure(rule, backend, responses),
        Cause::Reset => {
            if let (Some(backend), Some(probe)) = (backend, probe)
                && let Some(finding) = backend_tls::lacks_certificate(rule, backend, probe)
            {
                return Some(finding);
            }
            backends::reset(rule, backend, responses, requests.succeeded > 0)
        }
        Cause::Tls => {
            let certificate = probe.and_then(|probe| probe.certificate.as_ref());
            backend_tls::handshake_failure(rule, backend, responses, certificate)
        }
        Cause::NoHealthyUpstream => {
            let endpoints = endpoint_total(rule.context, &outcome.cluster);
            backends::unhealthy(rule, &in_cluster(rule, &outcome.cluster), endpoints)
        }
        Cause::RouteTimeout | Cause::PerTryTimeout | Cause::IdleTimeout | Cause::StreamDuration => {
            limits::timeout(rule, cause, outcome)
        }
        Cause::ClientGaveUp => limits::client_gave_up(rule),
        Cause::Overflow => limits::overflow(rule),
        Cause::RequestBody | Cause::Response => limits::too_large(rule, cause, outcome),
        Cause::RequestHeaders if outcome.details.contains("header") => headers_too_large(rule, outcome)?,
        // A filter responds with 431.
        Cause::RequestHeaders => return None,
        Cause::ExtProc if outcome.details.contains("timeout") => services::slow_processor(rule)?,
        Cause::Jwks | Cause::ExtAuth | Cause::ExtProc | Cause::Oidc => {
            unavailable_service(rule, cause).unwrap_or_else(|| limits::envoy_error(rule, outcome))
        }
        Cause::RateLimitService => unavailable_rate_limit_service(rule)?,
        Cause::Anonymous | Cause::Denied | Cause::RateLimited => refusals::denied(rule, cause, outcome)?,
        Cause::PreflightRefused => refusals::preflight(rule, backend, outcome),
        _ => return None,
    })
}

/// The finding for request headers over the limit of the rule's listener.
fn headers_too_large(rule: &ServedRule<'_>, outcome: &RequestOutcome) -> Option<Finding> {
    let fleets = rule.context.outcome.translation.fleets.values();
    let gateways = fleets.flat_map(|fleet| &fleet.gateways);
    let listeners = gateways.filter_map(|gateway| Some((&**gateway, gateway.listener(&rule.listener.ir_name)?)));
    request_headers::too_large(rule.context, listeners, outcome)
}

/// The finding for the service of `rule` that makes requests fail with `cause`.
fn unavailable_service(rule: &ServedRule<'_>, cause: Cause) -> Option<Finding> {
    let mut candidates = services::for_route(rule.ir);
    candidates.retain(|service| service.cause == Some(cause));

    // Of several providers or processors, the one whose endpoints fail is the likeliest.
    let admins = all_admin_facts(rule.context);
    let down = candidates
        .iter()
        .find(|service| admins.iter().any(|(_, admin)| is_down(admin, &service.cluster)));
    let service = down.or(candidates.first())?;
    let is_unresolved = endpoint_total(rule.context, &service.cluster) == Some(0);
    Some(service.unavailable(rule, is_unresolved))
}

fn unavailable_rate_limit_service(rule: &ServedRule<'_>) -> Option<Finding> {
    let definition = catalogue::NOBODY_COUNTS;
    let limit = rule.setting(RawKind::BackendTrafficPolicy, "spec.rateLimit.global")?;
    let cause = "the rate limit service or its Redis is unavailable, and `rateLimit.failClosed` is set";
    Some(definition.found(limit.object, cause).at(limit.path).fix(definition.fix))
}

/// How many endpoints `cluster` has at the first proxy that has it.
fn endpoint_total(context: &ExplainContext<'_>, cluster: &str) -> Option<usize> {
    let count = all_admin_facts(context)
        .into_iter()
        .find_map(|(_, admin)| admin.endpoints.get(cluster))?;
    Some(count.total)
}

/// Adds how many requests had the outcome, since when, and what changed before.
fn with_requests(
    mut finding: Finding,
    rule: &ServedRule<'_>,
    requests: &RuleRequests,
    responses: &OutcomeGroup,
) -> Finding {
    let mut share = stages::describe_share("request", requests, responses);
    let has_several_rules = rule.route.parents.first().is_some_and(|parent| parent.rules > 1);
    if has_several_rules {
        share = format!("{share} to spec.rules[{}]", rule.index);
    }
    finding.cause = format!(
        "{}; {share} got {}",
        finding.cause,
        stages::describe_response(responses)
    );

    if matches!(responses.cause(), Cause::Denied | Cause::RateLimited) && responses.clients.count() > 0 {
        finding = finding.fact("clients", describe_denied_clients(requests, responses));
    }
    let finding = stages::with_evidence(finding, responses);
    history::with_last_change(finding, rule.context, responses, || rule.objects())
}

/// `1 address, and others are served`.
fn describe_denied_clients(requests: &RuleRequests, denials: &OutcomeGroup) -> String {
    let addresses = match denials.clients.count() {
        1 => "1 address".to_owned(),
        number => format!("at least {number} addresses"),
    };
    let others = match requests.clients.without(denials.clients).count() {
        0 => "no other is served",
        _ => "others are served",
    };
    format!("{addresses}, and {others}")
}

/// If `backend` is one of several, names its backendRef and weight, and offers to take it out of the rotation.
fn with_weight(mut finding: Finding, rule: &ServedRule<'_>, backend: &RuleBackend<'_>) -> Finding {
    let Some(Value::Array(references)) = rule.field("backendRefs").map(|setting| setting.value) else {
        return finding;
    };
    let weight_of = |reference: &Value| reference.get("weight").and_then(Value::as_u64).unwrap_or(1);
    let total: u64 = references.iter().map(weight_of).sum();

    for (index, reference) in references.iter().enumerate() {
        let weight = weight_of(reference);
        if backend.is_named_by(reference) && weight < total {
            let path = rule.path(&format!("backendRefs[{index}]"));
            finding.cause = format!("{}; it is {path}, with weight {weight} of {total}", finding.cause);
            let drain = Fix::set(&rule.subject(), &format!("{path}.weight"), 0).with("until the backend works");
            return finding.fix(drain);
        }
    }
    finding
}

/// The admin data of the proxies that responded, each with its fleet.
fn all_admin_facts<'f>(context: &ExplainContext<'f>) -> Vec<(&'f Arc<str>, &'f AdminFacts)> {
    let Some(live) = context.live else {
        return Vec::new();
    };
    let mut admins = Vec::new();
    for ir_key in live.fleets.keys() {
        for admin in context.admin_facts(ir_key) {
            admins.push((ir_key, admin));
        }
    }
    admins
}

/// Whether no endpoint of `cluster` works, according to its health and its counters.
fn is_down(admin: &AdminFacts, cluster: &str) -> bool {
    let count = admin.endpoints.get(cluster);
    count.is_some_and(|count| count.healthy <= dead_endpoints(admin, cluster).count())
}

/// The backends of `rule` that are in `cluster`.
fn in_cluster<'f>(rule: &ServedRule<'f>, cluster: &str) -> Vec<&'f DestinationSetting> {
    let mut settings = rule.settings();
    // Either a backend has this cluster to itself, or all backends share it.
    if settings.iter().any(|(name, _)| ***name == *cluster) {
        settings.retain(|(name, _)| ***name == *cluster);
    }
    settings.into_iter().map(|(_, setting)| setting).collect()
}

/// A rule at one proxy of a fleet.
struct RuleAtProxy<'f> {
    rule: ServedRule<'f>,
    ir_key: &'f Arc<str>,
    admin: &'f AdminFacts,
}

/// The rules that use a cluster that is down, once for each proxy where it is.
fn rules_with_down_clusters<'f>(context: &'f ExplainContext<'f>) -> Vec<RuleAtProxy<'f>> {
    let mut found = Vec::new();
    for (ir_key, admin) in all_admin_facts(context) {
        let down: BTreeSet<&str> = admin
            .endpoints
            .keys()
            .map(String::as_str)
            .filter(|name| *name != gateway_xds::EMPTY_CLUSTER && is_down(admin, name))
            .collect();
        for route in possible_users(context, &down) {
            for rule in ServedRule::in_fleet(context, route, ir_key) {
                if uses_any(&rule, &down) {
                    found.push(RuleAtProxy { rule, ir_key, admin });
                }
            }
        }
    }
    found
}

/// The Routes that may use one of `clusters`.
fn possible_users<'f>(context: &ExplainContext<'f>, clusters: &BTreeSet<&str>) -> Vec<&'f RouteFragment> {
    let routes = &context.outcome.translation.routes;
    let mut ids = BTreeSet::new();
    for cluster in clusters {
        let Some((id, _)) = RuleId::parse(cluster) else {
            // A cluster that isn't named after a Route may be used by any.
            return routes.values().map(Arc::as_ref).collect();
        };
        ids.insert(id);
    }
    ids.iter().filter_map(|id| routes.get(id)).map(Arc::as_ref).collect()
}

/// Whether one of the backends or services of `rule` is in one of the clusters `names`.
fn uses_any(rule: &ServedRule<'_>, names: &BTreeSet<&str>) -> bool {
    clusters(rule.ir).any(|cluster| names.contains(cluster.as_str()))
        || services::for_route(rule.ir)
            .iter()
            .any(|service| names.contains(service.cluster.as_str()))
}

/// The clusters of a rule's own backends that have no healthy endpoint, each with its number of endpoints.
fn unhealthy_clusters(admin: &AdminFacts, rule: &ServedRule<'_>) -> Vec<(String, usize)> {
    // A dynamic resolver has no endpoints until a request names a host.
    if rule.ir.is_dynamic_resolver() {
        return Vec::new();
    }
    let mut unhealthy = Vec::new();
    for cluster in clusters(rule.ir) {
        let is_mirror = rule
            .ir
            .mirrors
            .iter()
            .any(|mirror| *mirror.destination.name == *cluster);
        if !is_mirror
            && let Some(count) = admin.endpoints.get(&cluster)
            && count.healthy == 0
        {
            unhealthy.push((cluster, count.total));
        }
    }
    unhealthy
}

/// The backends that have no healthy endpoint, with their rule.
pub(super) fn without_healthy_endpoints<'f>(
    context: &'f ExplainContext<'f>,
) -> Vec<(ServedRule<'f>, Vec<&'f DestinationSetting>)> {
    let mut found = Vec::new();
    for RuleAtProxy { rule, ir_key: _, admin } in rules_with_down_clusters(context) {
        for (cluster, _) in unhealthy_clusters(admin, &rule) {
            found.push((rule, in_cluster(&rule, &cluster)));
        }
    }
    found
}

/// Adds the findings that need no request: backends without a healthy endpoint, and services that are down.
fn add_endpoint_findings(context: &ExplainContext<'_>, findings: &mut RuleFindings) {
    for affected in rules_with_down_clusters(context) {
        let route = RouteId {
            kind: affected.rule.route.kind,
            key: affected.rule.route.key.clone(),
        };
        for (cluster, endpoints) in unhealthy_clusters(affected.admin, &affected.rule) {
            add(
                findings,
                route.clone(),
                affected.unhealthy_backend_finding(&cluster, endpoints),
            );
        }
        for rule_finding in affected.down_service_findings() {
            add(findings, route.clone(), rule_finding);
        }
    }
}

impl RuleAtProxy<'_> {
    /// The finding for the backends in `cluster`, none of whose `endpoints` is healthy.
    fn unhealthy_backend_finding(&self, cluster: &str, endpoints: usize) -> RuleFinding {
        let context = self.rule.context;
        let settings = in_cluster(&self.rule, cluster);
        let mut finding = backends::unhealthy(&self.rule, &settings, Some(endpoints));

        let threshold = context
            .table(self.ir_key)
            .ok()
            .and_then(|table| panic_threshold_in(table, cluster));
        let is_in_panic_mode = endpoints > 0 && threshold.is_none_or(|threshold| threshold > 0.0);
        if is_in_panic_mode {
            let effect =
                "Envoy sends requests to the unhealthy endpoints anyway, unless `healthCheck.panicThreshold` is 0";
            finding = finding.fact("panic mode", effect);
        }

        let backend = settings
            .first()
            .and_then(|setting| RuleBackend::from_setting(context, setting));
        let has_other_backends = settings.len() < self.rule.settings().len();
        self.rule_finding(finding, backend, is_in_panic_mode || has_other_backends)
    }

    /// A finding for each service of the rule that is down.
    fn down_service_findings(&self) -> Vec<RuleFinding> {
        let mut findings = Vec::new();
        for service in services::for_route(self.rule.ir) {
            if !is_down(self.admin, &service.cluster) {
                continue;
            }
            let count = self.admin.endpoints.get(&service.cluster).copied().unwrap_or_default();
            // Counters only change with requests, apart from those of a JWKS, which Envoy fetches in the background.
            let is_current = count.healthy == 0
                || self.recent_requests().is_some()
                || service.cause == Some(Cause::Jwks)
                || !self.rule.context.has_request_log(self.ir_key);
            if is_current {
                let finding = service.unavailable(&self.rule, count.total == 0);
                let may_pass = matches!(service.cause, None | Some(Cause::Jwks | Cause::Oidc));
                findings.push(self.rule_finding(finding, service.backend(&self.rule), may_pass));
            }
        }
        findings
    }

    /// The rule's requests, if it has any recent ones.
    fn recent_requests(&self) -> Option<&RuleRequests> {
        let id = RuleId {
            ir_key: Arc::clone(self.ir_key),
            rule: RuleId::prefix(&self.rule.ir.name).into(),
        };
        let requests = self.rule.context.live?.requests.as_ref()?.get(&id)?;
        (requests.total() > 0).then_some(requests)
    }

    /// `finding` about `backend`. It is only a warning if requests `may_pass` nevertheless, or are seen to.
    fn rule_finding(&self, mut finding: Finding, backend: Option<RuleBackend<'_>>, may_pass: bool) -> RuleFinding {
        // With few healthy endpoints Envoy uses all of them, and it caches a JWKS, so requests may still succeed.
        let requests_succeed = self
            .recent_requests()
            .is_some_and(|requests| requests.answered() > 0 && requests.health() != TrafficHealth::Failing);
        if may_pass || requests_succeed {
            finding.severity = Severity::Warning;
        }
        RuleFinding {
            ir_key: Arc::clone(self.ir_key),
            rule: self.rule.index,
            backend: backend.map(|backend| backend.object),
            status: None,
            stops_rule: finding.severity == Severity::Error,
            finding,
        }
    }
}
