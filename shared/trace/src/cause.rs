//! The verdict, cause and fix of a request: what `explain` finds for the rule and the listener that the request meets.

use std::sync::Arc;

use gateway_api::backend_traffic_policy::response_override::ResponseOverrideSource;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{LISTENER_WARMING, NO_HEALTHY_ENDPOINT, NOT_RECOVERED, USELESS_REDIRECT};
use gateway_findings::columns::RequestEffect;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, LayerName, Severity, Verdict};
use gateway_ir::traffic::TrafficFeatures;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::traffic::RuleProblem;
use gateway_reports::subjects::rule::is_of_rule;
use gateway_reports::traced_layers;
use gateway_reports::traffic::problems::rule_problems;
use gateway_reports::traffic::rule::ServedRule;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::policies::attachment::applied::PolicySettings;

use crate::report::{ExpectedResponse, Trace, TracedBackend};

/// `trace` with the cause and the fixes of `problem`.
pub(crate) fn with_cause(problem: &Problem, mut trace: Trace) -> Trace {
    trace.decide_by(&Finding::from(problem.clone()));
    trace
}

/// Whether `problem` says that the Gateway's Service doesn't lead to the listener.
fn keeps_clients_out(problem: &Problem) -> bool {
    problem.is_error() && problem.columns().means(RequestEffect::ClientsKeptOut)
}

/// Whether `problem` says that Envoy has no endpoint, while it uses the unready ones in panic mode.
fn is_overruled(problem: &Problem, trace: &Trace) -> bool {
    problem.code == NO_HEALTHY_ENDPOINT
        && !trace.backends.is_empty()
        && trace.backends.iter().all(|backend| backend.panic_mode)
}

/// The Gateway of `trace`, and the IR name of its listener.
fn listener(trace: &Trace) -> Option<(ObjectKey, String)> {
    let gateway = trace.gateway.as_ref()?.object_key();
    let name = format!("{gateway}/{}", trace.listener);
    Some((gateway, name))
}

/// The layers of the rule that takes the request, whatever they rest on; none if no Route does.
pub(crate) fn rule_results(context: &ExplainContext<'_>, trace: &Trace) -> Option<Vec<LayerResult>> {
    let winner = trace.winner()?;
    let object = winner.object.as_ref()?;
    let index = winner.rule.unwrap_or_default();
    let id = RouteId {
        kind: ExplainKind::parse(&object.kind)?.route()?,
        key: object.object_key(),
    };
    let route = context.outcome.translation.routes.get(&id)?;
    let (_, listener_name) = listener(trace)?;

    let mut layers = traced_layers::of_rule(context, route, index, &trace.fleet, &listener_name);
    for layer in &mut layers {
        layer
            .problems
            .retain(|problem| is_of_rule(problem, object, index) && !is_overruled(problem, trace));
        for problem in &mut layer.problems {
            problem.severity = problem.traffic_severity();
        }
    }
    Some(layers)
}

/// The layers of that rule, with what their source adds and leaves unknown.
fn rule_layers(context: &ExplainContext<'_>, trace: &Trace) -> Option<Vec<LayerResult>> {
    let route = trace.winner()?.object.as_ref()?;
    Some(traced_layers::with_source(
        context,
        route,
        rule_results(context, trace)?,
    ))
}

/// The first error, with its layer.
fn first_error(layers: &[LayerResult]) -> Option<(LayerName, &Problem)> {
    for layer in layers {
        if let Some(error) = layer.problems.iter().find(|problem| problem.is_error()) {
            return Some((layer.name, error));
        }
    }
    None
}

/// Adds the cause for a request that the configuration makes fail.
pub(crate) fn with_configuration_cause(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    match first_error(&rule_results(context, &trace).unwrap_or_default()) {
        Some((_, error)) => with_cause(error, trace),
        None => Trace {
            cause: Some(trace.answer.text.clone()),
            decided_by: None,
            ..trace
        },
    }
}

/// Says why a request without a Route doesn't get the 404 page of a `responseOverride`, if there is one.
pub(crate) fn with_unused_error_page(context: &ExplainContext<'_>, mut trace: Trace) -> Trace {
    if trace.winner().is_some() || trace.answer.status != Some(404) {
        return trace;
    }
    if traffic_settings_nearby(context, &trace)
        .into_iter()
        .any(overrides_not_found)
        && let Some(cause) = &mut trace.cause
    {
        cause.push_str("; the 404 is empty, because `responseOverride` needs a matching Route");
        let route = match trace.host.as_deref() {
            None | Some("*") => "a Route without hostnames".to_owned(),
            Some(domain) => format!("a Route for {domain}"),
        };
        let fix =
            format!("to serve the error page, add a rule for `/` to {route}, with a `directResponse` of status 404");
        trace.fix.push(fix.into());
    }
    trace
}

/// The settings of the BackendTrafficPolicies on the listener of `trace`, and on the routes of its host.
fn traffic_settings_nearby<'c>(context: &ExplainContext<'c>, trace: &Trace) -> Vec<&'c TrafficFeatures> {
    let translation = &context.outcome.translation;
    let mut settings = Vec::new();
    let Some((key, ir_name)) = listener(trace) else {
        return settings;
    };
    if let Some(entry) = translation.gateway(&key).and_then(|gateway| gateway.listener(&ir_name)) {
        for inherited in &entry.above {
            if let Some(PolicySettings::Traffic(traffic)) = &inherited.applied.effect {
                settings.push(traffic.features());
            }
        }
    }
    if let Some(xds) = translation.xds.get(trace.fleet.as_str())
        && let Some(http) = xds.http.iter().find(|http| http.core.name == ir_name)
    {
        let of_host = http
            .routes
            .iter()
            .filter(|route| trace.host.as_deref() == Some(&*route.hostname));
        settings.extend(of_host.filter_map(|route| route.traffic.as_deref()));
    }
    settings
}

/// Whether `traffic` replaces a 404 that Envoy generates.
fn overrides_not_found(traffic: &TrafficFeatures) -> bool {
    let rules = traffic.response_override.iter().flat_map(|overrides| &overrides.rules);
    let local = rules.filter(|rule| !matches!(rule.source, Some(ResponseOverrideSource::Backend)));
    local
        .flat_map(|rule| &rule.r#match.status_codes)
        .any(|status| match &status.range {
            Some(range) => (range.start..=range.end).contains(&404),
            None => status.value == Some(404),
        })
}

/// Adds the verdict and the findings that `explain` has for the rule and the listener.
pub(crate) fn with_verdict(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let problems = TracedProblems::of(context, &trace);
    let mut trace = problems.add_to(trace);
    // Without an agent, `gateway-offline` says how far the translation describes the proxies.
    if context.cluster_read().is_some() {
        return trace;
    }
    // No request gets as far as another error.
    if let Some(error) = problems.unreachable_listener() {
        return without_connection(error, trace);
    }
    if let Some((layer, error)) = first_error(&problems.layers) {
        return with_error(trace, layer, error);
    }

    if !trace.succeeds() {
        trace.unknown = None;
    } else if context.live.is_some()
        && !trace.has_undetermined_route()
        && let Some(layer) = problems.layers.iter().find(|layer| layer.verdict == Verdict::Unknown)
    {
        trace.unknown = Some(layer.summary.clone());
    }
    trace
}

/// `trace` for a listener that accepts no connection because of `error`.
fn without_connection(error: &Problem, mut trace: Trace) -> Trace {
    trace.answer = ExpectedResponse::without_status("no connection");
    trace.sent = None;
    with_cause(error, trace)
}

/// Makes `error`, which was found in `layer`, the cause, unless the request already fails for another reason.
fn with_error(mut trace: Trace, layer: LayerName, error: &Problem) -> Trace {
    if error.code == LISTENER_WARMING {
        return without_connection(error, trace);
    }

    // The error may be one of a route that doesn't take the request.
    if trace.has_undetermined_route() {
        return trace;
    }

    // An invalid listener is the reason why there is no route or no connection.
    let is_invalid_listener = matches!(layer, LayerName::Attachment | LayerName::Ir) && trace.winner().is_none();
    if !trace.succeeds() && !is_invalid_listener {
        return trace;
    }

    match layer {
        LayerName::Snapshot | LayerName::Delivery => {
            trace.answer.text.push_str(", once the proxies have this configuration");
        }
        LayerName::Warming if trace.answer.status.is_none() => {
            trace.answer = ExpectedResponse::without_status("a failure is expected");
        }
        LayerName::Attachment | LayerName::Ir | LayerName::Warming => {}
    }
    with_cause(error, trace)
}

/// Adds the findings for a request that was just sent and succeeded. That disproves an error, or reduces it to a warning.
/// The request didn't pass the Service, so an error there stays.
pub(crate) fn after_success(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let mut problems = TracedProblems::of(context, &trace);
    let disproved: Vec<&Problem> = problems
        .layers
        .iter()
        .filter(|layer| layer.name == LayerName::Warming)
        .flat_map(|layer| &layer.problems)
        .filter(|problem| problem.is_error() || problem.code == NOT_RECOVERED)
        .filter(|problem| !keeps_clients_out(problem))
        .collect();

    for listed in [&mut problems.of_rule, &mut problems.of_listener] {
        listed.retain(|problem| !disproved.contains(&problem));
        for problem in listed {
            if !keeps_clients_out(problem) {
                problem.severity = Severity::Warning;
            }
        }
    }
    let trace = problems.add_to(trace);
    match problems.unreachable_listener() {
        Some(error) => without_connection(error, trace),
        None => trace,
    }
}

/// What `explain` has for the rule and the listener of a trace.
struct TracedProblems {
    of_rule: Vec<Problem>,
    /// The listener's problems that the rule doesn't have.
    of_listener: Vec<Problem>,
    /// The layers that decide the verdict: those of the rule, or else of the listener.
    layers: Vec<LayerResult>,
}

impl TracedProblems {
    fn of(context: &ExplainContext<'_>, trace: &Trace) -> Self {
        let listener_layers = match listener(trace) {
            Some((gateway, name)) => traced_layers::of_listener(context, &gateway, &name),
            None => Vec::new(),
        };
        let rule_layers = rule_layers(context, trace);

        let mut of_rule: Vec<Problem> = Vec::new();
        for problem in rule_layers.iter().flatten().flat_map(|layer| &layer.problems) {
            // Each proxy may report the same problem.
            let is_listed = of_rule
                .iter()
                .any(|other| problem.repeats(other) && problem.doubt == other.doubt);
            if (problem.severity != Severity::Info || problem.acknowledged.is_some()) && !is_listed {
                of_rule.push(problem.clone());
            }
        }

        let mut of_listener: Vec<Problem> = Vec::new();
        for problem in listener_layers.iter().flat_map(|layer| &layer.problems) {
            // An error of the listener that affects the rule is among the rule's problems.
            let is_relevant = problem.severity == Severity::Warning
                || (problem.is_error() && rule_layers.is_none())
                || keeps_clients_out(problem);
            let is_listed = of_rule.iter().any(|other| other.code == problem.code)
                || of_listener.iter().any(|other| problem.repeats(other));
            if is_relevant && !is_listed {
                of_listener.push(problem.clone());
            }
        }
        Self {
            of_rule,
            of_listener,
            layers: rule_layers.unwrap_or(listener_layers),
        }
    }

    fn unreachable_listener(&self) -> Option<&Problem> {
        let mut listed = self.of_rule.iter().chain(&self.of_listener);
        listed.find(|problem| keeps_clients_out(problem))
    }

    /// `trace` with these problems as its findings.
    fn add_to(&self, trace: Trace) -> Trace {
        Trace {
            findings: self.of_rule.iter().cloned().map(Finding::from).collect(),
            listener_findings: self.of_listener.iter().cloned().map(Finding::from).collect(),
            ..trace
        }
    }
}

/// Adds the cause for a request whose redirects don't end.
pub(crate) fn with_redirect_loop_cause(context: &ExplainContext<'_>, why: &str, trace: Trace) -> Trace {
    let layers = rule_results(context, &trace).unwrap_or_default();
    let mut problems = layers.iter().flat_map(|layer| &layer.problems);
    if let Some(problem) = problems.find(|problem| problem.code == USELESS_REDIRECT) {
        return with_cause(problem, trace);
    }
    Trace {
        cause: Some(format!("the redirect loops: {why} ({})", USELESS_REDIRECT.code())),
        decided_by: None,
        fix: vec!["narrow the match of a rule that redirects, or change its target".into()],
        ..trace
    }
}

/// Adds what recent requests and the health of endpoints show about a request that is forwarded.
pub(crate) fn with_traffic_findings(ir_key: &Arc<str>, rule: &ServedRule<'_>, mut trace: Trace) -> Trace {
    let route = RouteId {
        kind: rule.route.kind,
        key: rule.route.key.clone(),
    };
    let Some(route_findings) = rule_problems(rule.context).get(&route) else {
        return trace;
    };
    let findings: Vec<&RuleProblem> = route_findings
        .iter()
        .filter(|found| found.ir_key == *ir_key && found.rule == rule.index && found.problem.acknowledged.is_none())
        .filter(|found| found.status.is_some() || !is_overruled(&found.problem, &trace))
        .collect();

    if let Some(stopping) = findings.iter().find(|found| found.stops_rule) {
        return with_stopped_rule(stopping, trace);
    }
    for found in findings {
        add_backend_note(found, &mut trace.backends);
    }
    trace
}

/// Whether `found` names the object of `backend`.
fn is_about_backend(found: &RuleProblem, backend: &TracedBackend) -> bool {
    let Some(object) = &found.backend else {
        return false;
    };
    backend.name.split(':').next() == Some(object.to_string().as_str())
}

/// Adds `found` to the notes of the backends that it names, or of all if it names none of them.
fn add_backend_note(found: &RuleProblem, backends: &mut [TracedBackend]) {
    let names_a_backend = backends.iter().any(|backend| is_about_backend(found, backend));
    for backend in backends {
        if !names_a_backend || is_about_backend(found, backend) {
            let note = format!("{} ({})", found.problem.cause, found.problem.code.code());
            backend.notes.push(note);
        }
    }
}

/// `trace` with the answer and the cause of `stopping`, a finding that makes the rule's requests fail.
fn with_stopped_rule(stopping: &RuleProblem, mut trace: Trace) -> Trace {
    for backend in &mut trace.backends {
        if is_about_backend(stopping, backend) {
            backend.trouble = Some("requests fail".to_owned());
        }
    }

    let has_failing_backend = trace.backends.iter().any(|backend| backend.trouble.is_some());
    let (status, text) = match stopping.status {
        Some(0) => (None, "no response, based on recent requests".to_owned()),
        Some(200) if trace.request.is_grpc() => (Some(200), "a gRPC error, based on recent requests".to_owned()),
        Some(status) => (Some(status.into()), format!("{status}, based on recent requests")),
        None if has_failing_backend => (Some(503), "503 from Envoy: no healthy upstream".to_owned()),
        None => (None, "an error from Envoy".to_owned()),
    };
    trace.answer.status = status;
    trace.answer.text = text;
    with_cause(&stopping.problem, trace)
}
