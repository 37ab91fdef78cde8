//! Findings for requests that fail at a backend: its own errors, connections, protocols and health.

use gateway_api::raw_object::RawKind;
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_resources::ServiceOwner;
use gateway_translate::decision::RouteKind;
use serde_json::{Value, json};

use super::cause::Cause;
use super::rule::{RuleBackend, ServedRule, addresses};
use super::{backend_tls, stages};
use crate::reports::facts::requests::{EndpointProbe, OutcomeGroup};
use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::findings::{self as catalogue, FindingType};
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::shell::ShellCommand;
use crate::reports::words::list;

/// The backend's object, or the Route if the requests failed at several backends.
fn backend_finding(
    definition: FindingType,
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    does: &str,
) -> Finding {
    match backend {
        Some(backend) => definition.found(backend.object.clone(), format!("{} {does}", backend.object)),
        None => definition
            .found(rule.subject(), format!("a backend {does}"))
            .at(rule.path("backendRefs")),
    }
}

/// What the agent found at one of the endpoints.
pub(super) fn probe<'f>(
    context: &ExplainContext<'f>,
    endpoints: impl IntoIterator<Item = impl AsRef<str>>,
) -> Option<&'f EndpointProbe> {
    endpoints
        .into_iter()
        .find_map(|address| context.live?.probes.get(address.as_ref()))
}

/// The pods of the Service `backend` that have one of these addresses.
pub(super) fn pods(context: &ExplainContext<'_>, backend: &ReportedObject, endpoints: &[String]) -> Vec<String> {
    let key = backend.object_key();
    let slices = context.outcome.resources.slices_of(ServiceOwner::Service, &key);
    let hosts: Vec<&str> = endpoints
        .iter()
        .filter_map(|it| Some(it.rsplit_once(':')?.0.trim_matches(['[', ']'])))
        .collect();
    let meant = slices.into_iter().flat_map(|slice| &slice.endpoints);
    let meant =
        meant.filter(|it| backend.kind == "Service" && it.addresses.iter().any(|it| hosts.contains(&it.as_str())));
    meant.filter_map(|it| it.target_ref.as_ref()?.name.clone()).collect()
}

/// Adds the pods behind `responses`, and how to read their log.
fn with_log(finding: Finding, context: &ExplainContext<'_>, responses: &OutcomeGroup) -> Finding {
    let pods = pods(context, &finding.object, &responses.endpoints);
    let Some(pod) = pods.first() else {
        return finding.fix("read the application's log");
    };
    let logs = ShellCommand::new("kubectl logs")
        .argument(pod)
        .namespace(&finding.object.namespace);
    let fix = format!("read the application's log: {logs}");
    finding.fact("pods", list(&pods, "and")).fix(fix)
}

pub(super) fn application_error(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> Finding {
    let does = format!(
        "itself responds with {}; the gateway works",
        stages::status(&responses.outcome)
    );
    let definition = if responses.cause() == Cause::GrpcError {
        catalogue::GRPC_ERROR
    } else {
        catalogue::BACKEND_ERROR
    };
    with_log(
        backend_finding(definition, rule, backend, &does),
        rule.context,
        responses,
    )
}

/// The finding for a backend whose errors `responseOverride` turns into another status.
pub(super) fn hidden_errors(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> Finding {
    let does = "itself responds with 5xx, which `responseOverride` hides";
    with_log(
        backend_finding(catalogue::BACKEND_ERROR, rule, backend, does),
        rule.context,
        responses,
    )
}

pub(super) fn connect_failure(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> Finding {
    let finding = unreachable(
        rule.context,
        (rule.subject(), &rule.path("backendRefs")),
        backend,
        responses,
    );
    if !responses.outcome.details.contains("connection_timeout") {
        return finding;
    }
    let timeout = rule.setting(RawKind::BackendTrafficPolicy, "spec.timeout.tcp.connectTimeout");
    let timeout = timeout.map_or_else(
        || "10s, the default".to_owned(),
        |it| format!("{} in {} of {}", it.text(), it.path, it.object),
    );
    finding.fact("connect timeout", timeout)
}

/// The finding for a backend that Envoy gets no connection to. Without a single backend, it is at the `route`'s field.
pub(super) fn unreachable(
    context: &ExplainContext<'_>,
    (route, references): (ReportedObject, &str),
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> Finding {
    let at = list(&responses.endpoints, "and");
    let is_silent = responses.outcome.details.contains("connection_timeout");
    let is_refused = responses
        .outcome
        .reason
        .to_lowercase()
        .replace(' ', "_")
        .contains("connection_refused");
    let does = match (is_silent, is_refused) {
        (true, _) => "doesn't respond to connections",
        (_, true) => "refuses connections",
        _ => "can't be reached",
    };
    let definition = catalogue::NO_CONNECTION;
    let start = format!("start the application at {at}");
    let allow = format!("allow traffic from the Envoy proxies to {at} in NetworkPolicies and firewalls");
    let Some(backend) = backend else {
        let finding = definition
            .found(route, format!("a backend {does} at {at}"))
            .at(references);
        return finding.fix(if is_silent { allow } else { start });
    };
    let object = &backend.object;
    let finding = definition.found(object.clone(), format!("{object} {does} at {at}"));
    if let Some((path, name)) = dns_name(backend) {
        let finding = Finding {
            cause: format!("{}, which {name} resolves to in DNS", finding.cause),
            ..finding
        };
        return finding
            .at(path)
            .fix(format!("check the DNS record of {name}"))
            .fix(if is_silent { allow } else { start });
    }
    match backend.address_path() {
        _ if is_silent => finding.fix(allow),
        Some(path) => with_log(
            finding
                .fix(format!("{start}, or correct `{path}` of {object}"))
                .at(path),
            context,
            responses,
        ),
        None => finding.fix(start),
    }
}

/// The finding for a backend that expects TLS and gets plain HTTP.
pub(super) fn expects_tls(
    rule: &ServedRule<'_>,
    backend: &RuleBackend<'_>,
    responses: &OutcomeGroup,
) -> Option<Finding> {
    let certificate = probe(rule.context, &responses.endpoints)?
        .certificate
        .as_ref()
        .filter(|_| backend.setting.tls.is_none())?;
    let finding = backend_finding(
        catalogue::WRONG_PROTOCOL,
        rule,
        Some(backend),
        "speaks TLS, and Envoy sends it plain HTTP",
    );
    let finding = finding.fact(
        "certificate",
        format!(
            "for {}, issued by {}",
            list(&certificate.names, "and"),
            certificate.issuer
        ),
    );
    Some(finding.fix(backend_tls::create_policy_fix(rule.context, backend, certificate)))
}

/// The finding for a backend that speaks HTTP without the PROXY header that Envoy sends it.
pub(super) fn rejects_proxy_header(
    rule: &ServedRule<'_>,
    backend: &RuleBackend<'_>,
    responses: &OutcomeGroup,
) -> Option<Finding> {
    probe(rule.context, &responses.endpoints).filter(|it| it.http1)?;
    let setting = rule.setting(RawKind::BackendTrafficPolicy, "spec.proxyProtocol")?;
    let cause = format!(
        "Envoy sends a PROXY protocol header, and {} doesn't expect one",
        backend.object
    );
    let finding = catalogue::WRONG_PROTOCOL
        .found(setting.object.clone(), cause)
        .fix(Fix::remove(&setting.object, &setting.path));
    Some(finding.fix("enable the PROXY protocol in the backend").at(setting.path))
}

/// The finding for a backend whose endpoint is the listener that the rule is attached to.
pub(super) fn routing_loop(rule: &ServedRule<'_>) -> Option<Finding> {
    let fleets = rule
        .context
        .live?
        .fleets
        .keys()
        .filter_map(|ir_key| rule.context.infra(ir_key));
    let own: Vec<&String> = fleets.flat_map(|infra| &infra.addresses).collect();
    let is_own = |setting: &DestinationSetting| {
        setting
            .endpoints
            .iter()
            .any(|it| i32::try_from(it.port) == Ok(rule.listener.port) && own.iter().any(|own| ***own == *it.host))
    };
    // A rewritten request may be meant for another Route.
    let (_, setting) = rule
        .settings()
        .into_iter()
        .find(|(_, it)| is_own(it))
        .filter(|_| rule.ir.url_rewrite.is_none())?;
    let backend = RuleBackend::of(rule.context, setting)?;
    let finding = backend_finding(
        catalogue::ENVOY_ERROR,
        rule,
        Some(&backend),
        "leads back to the Gateway's own listener, so requests loop",
    );
    Some(finding.fix(format!("give {} the application's address and port", backend.object)))
}

/// The field that makes Envoy use HTTP/2 for a backend, and its value for that.
fn h2c(backend: &RuleBackend<'_>) -> Option<(String, Value)> {
    match backend.object.kind.as_str() {
        "Backend" => Some(("spec.appProtocols".to_owned(), json!(["gateway.envoyproxy.io/h2c"]))),
        _ => Some((
            format!("{}.appProtocol", backend.port_path()?),
            json!("kubernetes.io/h2c"),
        )),
    }
}

/// The fix for a backend that closes a reused connection just as Envoy sends a request on it.
fn retry_on_reset(rule: &ServedRule<'_>) -> Option<Fix> {
    let is_retried = rule.ir.retry.is_some() || rule.setting(RawKind::BackendTrafficPolicy, "spec.retry").is_some();
    let retry = json!({"numRetries": 2, "retryOn": {"triggers": ["reset"]}});
    (!is_retried).then(|| {
        rule.set_in_policy("spec.retry", retry)
            .with("if its requests are safe to repeat")
    })
}

/// The finding for a backend that resets requests. `is_partial` means that others succeed.
pub(super) fn reset(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    is_partial: bool,
) -> Finding {
    let sends_http2 =
        backend.is_some_and(|it| matches!(it.setting.protocol, Some(AppProtocol::Http2 | AppProtocol::Grpc)));
    let is_garbled = responses.outcome.flags.contains("UPE");
    let speaks_http = probe(rule.context, &responses.endpoints).is_some_and(|it| it.http1);
    let does = match (is_garbled, speaks_http) {
        _ if responses.outcome.is_cut() => "closes the connection before its response is complete",
        _ if responses.outcome.details.contains("remote_re") => "resets the stream without a response",
        (true, true) if sends_http2 => {
            "resets the HTTP/2 stream with a protocol error, or sends invalid response headers"
        }
        // Envoy logs the same for both.
        (true, true) => "sends response headers that are invalid, or over Envoy's limit of 80 KiB or 100 headers",
        (true, false) => "doesn't respond with valid HTTP",
        (false, _) => "closes the connection without a response",
    };
    let resets = with_log(
        backend_finding(catalogue::BACKEND_RESETS, rule, backend, does),
        rule.context,
        responses,
    );
    if is_partial && !is_garbled && !responses.outcome.is_cut() && !responses.outcome.is_upgrade {
        return resets.fixes(retry_on_reset(rule)).fix(
            "if it closes idle or long-used connections, set `timeout.http.connectionIdleTimeout` or \
             `circuitBreaker.maxRequestsPerConnection` of a BackendTrafficPolicy below its limits",
        );
    }
    let Some((backend, (path, value))) = backend.and_then(|it| Some((it, h2c(it)?))) else {
        return resets;
    };
    if let Some(finding) = expects_tls(rule, backend, responses) {
        return finding;
    }
    let wrong = |does: &str| backend_finding(catalogue::WRONG_PROTOCOL, rule, Some(backend), does);
    if responses.outcome.is_upgrade && sends_http2 && value_at(&backend.manifest, &path).is_some() {
        let does = format!("doesn't accept WebSockets over HTTP/2, which Envoy uses because of `{path}`");
        return wrong(&does).at(&path).fix(Fix::remove(&backend.object, &path));
    }
    let seen = probe(rule.context, &responses.endpoints).map(|it| (it.http1, it.h2c));
    match (seen, sends_http2) {
        _ if backend.setting.tls.is_some() => resets,
        (Some((false, true)), false) => wrong("speaks only HTTP/2 (h2c or gRPC), and Envoy sends it HTTP/1.1")
            .at(&path)
            .fix(Fix::set(&backend.object, &path, value)),
        (Some((true, false)), true) if rule.route.kind == RouteKind::Grpc => {
            wrong("speaks only HTTP/1.1, and a GRPCRoute needs HTTP/2")
                .fix("use the backend's gRPC port, or an HTTPRoute")
        }
        (Some((true, false)), true) if value_at(&backend.manifest, &path).is_some() => {
            wrong("speaks only HTTP/1.1, and Envoy sends it HTTP/2")
                .at(&path)
                .fix(Fix::remove(&backend.object, &path))
        }
        (Some((true, _)), false) | (_, true) => resets,
        // The agent can't reach the endpoint, or doesn't recognize its protocol.
        (_, false) => resets
            .fix(format!(
                "if it speaks TLS, add a BackendTLSPolicy for {}",
                backend.object
            ))
            .fix("if it expects the PROXY protocol, set `spec.proxyProtocol` in a BackendTrafficPolicy")
            .fix(
                Fix::set(&backend.object, &path, value)
                    .with("if it speaks HTTP/2 or gRPC")
                    .text,
            ),
    }
}

/// The finding for a backend without a healthy endpoint. `endpoints` is how many Envoy has, if that is known.
pub(super) fn unhealthy(rule: &ServedRule<'_>, settings: &[&DestinationSetting], endpoints: Option<usize>) -> Finding {
    let definition = catalogue::NO_HEALTHY_ENDPOINT;
    let health_check = |field: &str| rule.setting(RawKind::BackendTrafficPolicy, &format!("spec.healthCheck.{field}"));
    let active = health_check("active");
    let passive = health_check("passive");
    let is_checked = active.is_some() || passive.is_some();
    let backends: Vec<RuleBackend<'_>> = settings
        .iter()
        .filter_map(|it| RuleBackend::of(rule.context, it))
        .collect();
    if let Some(finding) = backends
        .iter()
        .find_map(unresolved)
        .filter(|_| endpoints.map_or(!is_checked, |it| it == 0))
    {
        return finding;
    }
    let names = list(backends.iter().map(|it| it.object.to_string()), "and");
    let mut listed = settings.iter().flat_map(|it| &it.endpoints).peekable();
    if listed.peek().is_some() && listed.all(|it| it.draining) {
        let finding = definition.found(rule.subject(), format!("no endpoint of {names} is ready"));
        return finding.fix(format!("check why no pod of {names} is ready"));
    }
    if let Some(active) = active {
        let result =
            probe(rule.context, settings.iter().flat_map(|it| addresses(it))).and_then(|it| it.health.as_ref());
        let result = result.map(|result| format!(": it gets {result}")).unwrap_or_default();
        let (check, path) = match health_check("active.http.path") {
            Some(path) => (format!("the health check of {}", path.text()), path.path),
            None => ("the active health check".to_owned(), active.path),
        };
        let host = health_check("active.http.hostname")
            .map(|it| format!(" or `hostname` ({})", it.text()))
            .unwrap_or_default();
        let fix = format!(
            "correct `{path}`{host} of {}, or make the application pass the check",
            active.object
        );
        return definition
            .found(
                active.object,
                format!("{check} fails at every endpoint of {names}{result}"),
            )
            .at(path)
            .fix(fix);
    }
    match passive {
        Some(passive) => definition
            .found(
                passive.object,
                format!("outlier detection has ejected every endpoint of {names} after errors"),
            )
            .fix("read the application's log; endpoints return after `baseEjectionTime`")
            .fix(format!(
                "lower `{}.maxEjectionPercent` to keep some endpoints in use",
                passive.path
            ))
            .at(passive.path),
        None if rule.ir.is_dynamic_resolver() => definition
            .found(
                rule.subject(),
                "the hosts of the requests don't resolve in DNS, or resolve to blocked addresses",
            )
            .fix("check the Host header of the requests"),
        None => definition
            .found(rule.subject(), format!("Envoy has no endpoint for {names}"))
            .fix(definition.fix),
    }
}

/// The first DNS name of a Backend, with its path.
fn dns_name<'b>(backend: &'b RuleBackend<'_>) -> Option<(String, &'b str)> {
    let endpoints = value_at(&backend.manifest, "spec.endpoints")?.as_array()?;
    let (index, name) = endpoints
        .iter()
        .enumerate()
        .find_map(|(index, it)| Some((index, it.pointer("/fqdn/hostname")?.as_str()?)))?;
    Some((format!("spec.endpoints[{index}].fqdn.hostname"), name))
}

/// The finding for a Backend whose DNS name doesn't resolve, if it has one.
pub(super) fn unresolved(backend: &RuleBackend<'_>) -> Option<Finding> {
    let object = &backend.object;
    let (path, name) = dns_name(backend)?;
    let finding = catalogue::NO_HEALTHY_ENDPOINT.found(
        object.clone(),
        format!("the DNS name {name} of {object} doesn't resolve"),
    );
    Some(
        finding
            .fix(format!(
                "correct `{path}`, or create the DNS record; use the full name of a Service"
            ))
            .at(path),
    )
}
