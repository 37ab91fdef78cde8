//! The table from the cause of an outcome to its problem. The counts decide elsewhere whether there is one.

pub(super) mod authorization;
pub(super) mod authorizer;
mod backend_responses;
pub(super) mod credentials;
pub(super) mod denial;
pub(super) mod details;
mod exhaustion;
mod extensions;
pub(crate) mod login_cookies;
mod logins;
mod processors;
pub(super) mod tokens;
pub(super) mod upgrades;
mod waits;

use gateway_api::raw_object::RawKind;
use gateway_evidence::cause::Cause;
use gateway_evidence::live::{AdminFacts, EndpointFailure};
use gateway_evidence::requests::{MIN_STREAK, OutcomeGroup, RequestOutcome, RuleRequests};
use gateway_findings::catalogue;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::decision::ParentDecision;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_xds::request_log::RequestLogLine;

use self::details::Detail;
pub(super) use self::exhaustion::proxy_exhausted;
pub(super) use self::logins::login_loop;
use super::down::{all_admin_facts, endpoint_total, in_cluster, is_down};
use super::listeners::request_headers;
use super::rule::{RuleBackend, ServedRule};
use super::{backend_tls, backends, limits, refusals, services};
use crate::facts::ExplainContext;
use crate::layers::endpoints::dead_endpoints;

/// The problem for `responses`. For a cause without a problem of its own, it says where the requests stopped.
pub(super) fn problem_for_outcome(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Problem {
    match specific_problem(rule, backend, responses, requests) {
        Some(problem) => problem,
        None => limits::with_abandoned_retry(refusals::no_success(rule, backend, responses), rule, responses),
    }
}

/// The problem for `responses`, if there is more to say than their status. A failure always has one.
pub(super) fn specific_problem(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Option<Problem> {
    let mut problem = match by_cause(rule, backend, responses, requests) {
        Some(problem) => problem,
        None if responses.failed => limits::envoy_error(rule, &responses.outcome),
        None => return None,
    };
    if problem.caused_by.is_none() {
        // Callers add the counts of one rule to the problem itself.
        problem.caused_by = Some(Box::new(problem.clone()));
    }
    Some(limits::with_abandoned_retry(problem, rule, responses))
}

fn by_cause(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    requests: &RuleRequests,
) -> Option<Problem> {
    let cause = responses.cause();
    let outcome = &responses.outcome;
    if cause.is_failure()
        && let Some(problem) = backends::routing_loop(rule)
    {
        return Some(problem);
    }
    if let Some(problem) = logins::failed_login(rule, outcome).or_else(|| extensions::refusal(rule, responses)) {
        return Some(problem);
    }
    if let Some(problem) = upgrades::hanging(rule, responses) {
        return Some(problem);
    }

    let probe = backends::probe(rule.context, &responses.endpoints);
    Some(match cause {
        Cause::Application | Cause::GrpcError => backends::application_error(rule, backend, responses),
        Cause::Connect => backends::connect_failure(rule, backend, responses),
        Cause::ProxyExhausted => proxy_exhausted(rule.subject(), responses),
        Cause::Reset => {
            if let (Some(backend), Some(probe)) = (backend, probe)
                && let Some(problem) = backend_tls::lacks_certificate(rule, backend, probe)
            {
                return Some(problem);
            }
            // Successes from before an outage don't show that a retry would help.
            let is_partial = requests.succeeded > 0 && requests.failures_in_a_row() < MIN_STREAK as u64;
            backends::reset(rule, backend, responses, is_partial)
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
            waits::blame(limits::timeout(rule, cause, outcome), rule, responses)
        }
        Cause::StalledStream => match Cause::timeout_in(&outcome.details) {
            Some(timeout) => limits::stalled_stream(rule, timeout, outcome),
            None if outcome.details.is_empty() => return None,
            None => backends::cut_long_response(rule, responses),
        },
        Cause::SlowClient => limits::stalled_upload(rule, outcome),
        Cause::ClientGaveUp => waits::blame(limits::client_gave_up(rule), rule, responses),
        Cause::Cancelled if !responses.endpoints.is_empty() => {
            waits::blame(limits::client_gave_up(rule), rule, responses)
        }
        Cause::Overflow => limits::overflow(rule, rule.backend(responses).as_ref()),
        Cause::RequestBody | Cause::Response => limits::too_large(rule, cause, outcome),
        Cause::RequestHeaders if outcome.status == 431 || Detail::Headers.is_in(outcome) => {
            headers_too_large(rule, outcome)?
        }
        Cause::ExtProc | Cause::Envoy if extensions::fails_at_added_processor(rule, responses) => {
            extensions::added_processor_failure(rule)
        }
        Cause::ExtProc => processors::failure(rule, &outcome.details).or_else(|| unavailable_service(rule, cause))?,
        Cause::ExtAuth if Detail::InvalidAuthResponse.is_in(outcome) => {
            let what = "sets headers or query parameters that Envoy rejects";
            services::one_of(rule, &services::with_cause(rule.ir, cause), what)?
                .fix("make the service send valid names and values, within Envoy's limits for headers")
        }
        Cause::Jwks | Cause::ExtAuth | Cause::Oidc => unavailable_service(rule, cause)?,
        Cause::RateLimitService => unavailable_rate_limit_service(rule)?,
        Cause::Anonymous | Cause::Denied => refusals::denied(rule, responses)?,
        Cause::RateLimited => refusals::rate_limited(rule, responses)?,
        Cause::PreflightRefused => refusals::preflight(rule, backend, outcome),
        Cause::ClientError | Cause::BadRequest | Cause::Redirect => {
            backend_responses::problem(rule, backend, responses, requests)?
        }
        _ => return None,
    })
}

/// The problem for responses that look as if a client caused them, if other evidence shows that the backend fails.
pub(super) fn proven_backend_failure(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    admins: &[&AdminFacts],
) -> Option<Problem> {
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

/// The Service or Backend behind the service of `rule` that makes `responses` fail. For a processor that an extension
/// server adds, it is the custom backend.
pub(super) fn service_backend(rule: &ServedRule<'_>, responses: &OutcomeGroup) -> Option<ReportedObject> {
    let cause = responses.cause();
    if extensions::fails_at_added_processor(rule, responses) {
        let backend = rule.backend(responses)?;
        return backend.setting.is_custom_backend.then_some(backend.object);
    }
    let candidates = services::with_cause(rule.ir, cause);
    // Envoy doesn't log which of several has failed.
    let [only] = candidates.as_slice() else {
        return None;
    };
    Some(only.backend(rule)?.object)
}

/// The problem for one request that didn't succeed.
pub fn problem_for_request(rule: &ServedRule<'_>, line: &RequestLogLine<'_>) -> Option<Problem> {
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

    let is_stopped_by_envoy = matches!(
        cause,
        Cause::Denied
            | Cause::RateLimited
            | Cause::Rejected
            | Cause::RequestBody
            | Cause::RequestHeaders
            | Cause::ClientGaveUp
            | Cause::StalledStream
    );
    if cause.is_failure() || is_stopped_by_envoy {
        specific_problem(rule, backend.as_ref(), &responses, &RuleRequests::default())
    } else {
        // One such response may be what the client asked for.
        proven_backend_failure(rule, backend.as_ref(), &responses, &[])
    }
}

/// The problem for requests that Envoy rejects at `listeners`, before it chooses a Route.
pub(super) fn at_listener(
    context: &ExplainContext<'_>,
    listeners: &[(&GatewayContext, &ListenerContext)],
    responses: &OutcomeGroup,
) -> Option<Problem> {
    match responses.cause() {
        Cause::RequestHeaders => request_headers::too_large(context, listeners.iter().copied(), &responses.outcome),
        Cause::Malformed | Cause::SlowClient => request_headers::rejected(context, listeners, &responses.outcome),
        _ => None,
    }
}

/// The problem for request headers over the limit of the rule's listener.
fn headers_too_large(rule: &ServedRule<'_>, outcome: &RequestOutcome) -> Option<Problem> {
    let mut fleets = rule.route.parents.iter().filter_map(ParentDecision::ir_key);
    let listener = fleets.find_map(|ir_key| rule.context.listener_in_fleet(ir_key, &rule.listener.ir_name));
    let listeners = listener.into_iter();
    request_headers::too_large(rule.context, listeners, outcome)
}

/// The problem for the service of `rule` that makes requests fail with `cause`.
fn unavailable_service(rule: &ServedRule<'_>, cause: Cause) -> Option<Problem> {
    let candidates = services::with_cause(rule.ir, cause);
    let admins = all_admin_facts(rule.context);
    let down = candidates
        .iter()
        .find(|service| admins.iter().any(|(_, admin)| is_down(admin, &service.cluster)));
    let service = match (down, candidates.as_slice()) {
        (Some(service), _) | (None, [service]) => service,
        (None, several) => {
            let problem = services::one_of(rule, several, "fails")?;
            return Some(problem.fix("check each of them from a proxy's network; Envoy doesn't log which one fails"));
        }
    };

    // Envoy logs one reason for all errors of an authorization service, but counts failed connections.
    if cause == Cause::ExtAuth
        && admins
            .iter()
            .any(|(_, admin)| fails_after_connecting(admin, &service.cluster))
    {
        let what = "accepts connections, but responds too late or with an error";
        let problem = services::one_of(rule, std::slice::from_ref(service), what)?;
        return Some(problem.fix(
            "read the service's log: if it is slow, raise `extAuth.timeout`; if it gets no request, correct the \
             port, the choice of `http` or `grpc`, or its BackendTLSPolicy",
        ));
    }
    let is_unresolved = endpoint_total(rule.context, &service.cluster) == Some(0);
    Some(service.unavailable(rule, is_unresolved))
}

/// Whether `cluster` has endpoints that don't work, and all of them accept connections.
fn fails_after_connecting(admin: &AdminFacts, cluster: &str) -> bool {
    let mut dead = dead_endpoints(admin, cluster).peekable();
    dead.peek().is_some() && dead.all(|endpoint| matches!(endpoint.what, EndpointFailure::Fails { .. }))
}

fn unavailable_rate_limit_service(rule: &ServedRule<'_>) -> Option<Problem> {
    let definition = catalogue::NOBODY_COUNTS;
    let limit = rule.setting(RawKind::BackendTrafficPolicy, "spec.rateLimit.global")?;
    let cause = "the rate limit service or its Redis is unavailable, and `rateLimit.failClosed` is set";
    Some(
        definition
            .problem(limit.object, cause)
            .at(limit.path)
            .fix(definition.fix),
    )
}

#[cfg(test)]
mod tests;
