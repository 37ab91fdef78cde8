//! Findings for requests that run into a limit: timeouts, circuit breakers, sizes, and the denials of policies.

use gateway_api::duration::Duration;
use gateway_api::kubernetes::quantity::Quantity;
use gateway_api::raw_object::RawKind::{
    self, BackendTrafficPolicy, ClientTrafficPolicy, EnvoyExtensionPolicy, SecurityPolicy,
};
use gateway_ir::route::grpc_json_transcoder::GrpcJsonTranscoder;
use gateway_translate::decision::RouteKind;

use super::cause::Cause;
use super::refusals::filter_setting;
use super::rule::{ServedRule, Setting};
use crate::reports::facts::requests::{OutcomeGroup, RequestOutcome};
use crate::reports::findings as catalogue;
use crate::reports::fix::{self, Fix};
use crate::reports::report::Finding;
use crate::reports::words::list;

/// Envoy's default request timeout, in seconds.
const REQUEST_TIMEOUT: i64 = 15;
/// Envoy's default for each limit of a circuit breaker.
const CIRCUIT_BREAKER: u64 = 1024;
/// The default of `bodyToExtAuth.maxRequestBytes`.
const EXT_AUTH_BODY: u64 = 32_768;

/// The field of a ClientTrafficPolicy that limits what Envoy buffers of a body.
const BUFFER: &str = "spec.connection.bufferLimit";
/// The field of a BackendTrafficPolicy that replaces that limit, also for responses.
const ROUTE_BUFFER: &str = "spec.requestBuffer.limit";

/// The first advice for requests over a limit. Any client can send one, so raising the limit never comes first.
pub(super) const MAY_BE_INTENDED: &str =
    "this may be intended: the limit protects the gateway, and any client can exceed it";
/// The condition for raising such a limit.
pub(super) const ONLY_IF_NEEDED: &str = "only if your own clients need that";

/// The first of these fields that a policy of the rule sets.
fn first_setting(rule: &ServedRule<'_>, fields: &[(RawKind, &str)]) -> Option<Setting> {
    fields.iter().find_map(|(kind, path)| rule.setting(*kind, path))
}

fn duration(setting: &Setting) -> Option<Duration> {
    setting.value.as_str()?.parse().ok()
}

/// A longer timeout than `seconds`, as manifests write it.
fn longer_timeout(seconds: i64) -> String {
    format!("{}s", seconds.saturating_mul(2).clamp(REQUEST_TIMEOUT, 99_999))
}

pub(super) fn timeout(rule: &ServedRule<'_>, cause: Cause, outcome: &RequestOutcome) -> Finding {
    const REQUEST: &str = "spec.timeout.http.requestTimeout";
    const IDLE: &str = "spec.timeout.http.streamIdleTimeout";
    let own = |field: &str| rule.field(&format!("timeouts.{field}"));
    let (name, setting) = match cause {
        Cause::PerTryTimeout => {
            let of_rule = own("backendRequest").filter(|_| rule.ir.retry.is_some());
            (
                "per-try timeout",
                of_rule.or_else(|| rule.setting(BackendTrafficPolicy, "spec.retry.perRetry.timeout")),
            )
        }
        Cause::IdleTimeout => (
            "stream idle timeout",
            first_setting(rule, &[(BackendTrafficPolicy, IDLE), (ClientTrafficPolicy, IDLE)]),
        ),
        Cause::StreamDuration => {
            let of_clients = (ClientTrafficPolicy, "spec.connection.connectionLimit.maxStreamDuration");
            (
                "maximum stream duration",
                first_setting(
                    rule,
                    &[
                        (BackendTrafficPolicy, "spec.timeout.http.maxStreamDuration"),
                        of_clients,
                    ],
                ),
            )
        }
        _ => {
            let of_rule = [own("backendRequest"), own("request")]
                .into_iter()
                .flatten()
                .find(|it| duration(it) == rule.ir.timeout);
            (
                "request timeout",
                of_rule.or_else(|| rule.setting(BackendTrafficPolicy, REQUEST)),
            )
        }
    };
    // No longer timeout is enough for a stream of unknown length.
    let is_stream = outcome.is_cut() && cause != Cause::IdleTimeout;
    let slow = match (is_stream, outcome.is_cut()) {
        (true, _) => "make the backend end its streams sooner",
        (_, true) => "make the backend send heartbeats",
        _ => "find out why the backend is slow",
    };
    let found = |object, value: &str| {
        let cause = match outcome.is_cut() {
            true => format!("the backend responds, and the {name} of {value} cuts the stream in progress"),
            false => format!("the backend doesn't respond within the {name} of {value}"),
        };
        catalogue::TIMEOUT.found(object, cause)
    };
    let raised = |seconds: i64| {
        if is_stream {
            "0s".to_owned()
        } else {
            longer_timeout(seconds)
        }
    };
    if let Some(setting) = setting {
        let fix = Fix::set(
            &setting.object,
            &setting.path,
            raised(duration(&setting).map_or(0, Duration::as_secs)),
        );
        return found(setting.object.clone(), &setting.text())
            .at(setting.path)
            .fix(fix)
            .fix(slow);
    }
    if cause == Cause::IdleTimeout {
        return found(rule.subject(), "5m (the default)")
            .fix(rule.set_in_policy(IDLE, "1h".into()))
            .fix(slow);
    }
    let (seconds, origin) = match rule.ir.request_timeout() {
        Some(derived) => (derived.as_secs(), "the time for all tries"),
        None => (REQUEST_TIMEOUT, "the default"),
    };
    let path = rule.path("timeouts.request");
    let value = raised(seconds.max(REQUEST_TIMEOUT * 2));
    let finding = found(rule.subject(), &format!("{seconds}s ({origin})"));
    let manifest = rule.context.route_manifest(rule.route.kind, &rule.route.key);
    match rule.route.kind {
        RouteKind::Http => finding
            .fix(Fix::set_within(&rule.subject(), &manifest, &path, value))
            .at(path)
            .fix(slow),
        _ => finding.fix(rule.set_in_policy(REQUEST, value.into())).fix(slow),
    }
}

pub(super) fn client_gave_up(rule: &ServedRule<'_>) -> Finding {
    let finding = catalogue::TIMEOUT.found(rule.subject(), "clients disconnect while they wait for the backend");
    finding.fix("find out why the backend is slow, or raise the clients' own timeout")
}

pub(super) fn overflow(rule: &ServedRule<'_>) -> Finding {
    let fields = [
        "maxParallelRequests",
        "maxPendingRequests",
        "maxConnections",
        "perEndpoint.maxConnections",
    ];
    let mut limits: Vec<Setting> = fields
        .iter()
        .filter_map(|it| rule.setting(BackendTrafficPolicy, &format!("spec.circuitBreaker.{it}")))
        .collect();
    limits.sort_by_key(|limit| limit.value.as_u64());
    let found = |object, limit: String| {
        catalogue::CIRCUIT_BREAKER.found(object, format!("the circuit breaker is open: {limit}"))
    };
    let Some(lowest) = limits.first() else {
        let raised = fields
            .iter()
            .take(3)
            .map(|field| ((*field).to_owned(), (4 * CIRCUIT_BREAKER).into()));
        let fix = rule.set_in_policy("spec.circuitBreaker", serde_json::Value::Object(raised.collect()));
        return found(
            rule.subject(),
            format!("more than {CIRCUIT_BREAKER} requests (the default) are open at once"),
        )
        .fix(fix);
    };
    let values = limits.iter().map(|it| {
        format!(
            "{} is {}",
            it.path.trim_start_matches("spec.circuitBreaker."),
            it.text()
        )
    });
    let raise = |it: &Setting| {
        fix::set(
            &it.path,
            it.value
                .as_u64()
                .unwrap_or_default()
                .saturating_mul(2)
                .max(CIRCUIT_BREAKER),
        )
    };
    let patch = Fix::patch(
        &lowest.object,
        limits
            .iter()
            .filter(|it| it.object == lowest.object)
            .map(raise)
            .collect(),
    );
    found(lowest.object.clone(), list(values, "and"))
        .at(&lowest.path)
        .fix(patch)
        .fix("scale the backend, so that requests end sooner")
}

fn bytes(limit: &Setting) -> Option<u64> {
    limit
        .value
        .as_u64()
        .or_else(|| Quantity(limit.value.as_str()?.to_owned()).value()?.try_into().ok())
}

/// The limit for a body that is sent to the external authorization service.
fn ext_auth_body(rule: &ServedRule<'_>) -> Option<Setting> {
    const BODY: &str = "spec.extAuth.bodyToExtAuth";
    let path = format!("{BODY}.maxRequestBytes");
    let set = rule.setting(SecurityPolicy, &path);
    set.or_else(|| {
        Some(Setting {
            path,
            value: EXT_AUTH_BODY.into(),
            ..rule.setting(SecurityPolicy, BODY)?
        })
    })
}

/// How much of a body Envoy buffers if no policy sets a limit.
fn default_buffer(rule: &ServedRule<'_>) -> String {
    match rule.ir.grpc_json_transcoder {
        Some(_) => format!(
            "{}Mi (the default with a transcoder)",
            GrpcJsonTranscoder::BUFFER_LIMIT >> 20
        ),
        None => "32Ki (the default)".to_owned(),
    }
}

fn raise_default_buffer(rule: &ServedRule<'_>) -> Fix {
    let limit = if rule.ir.grpc_json_transcoder.is_some() {
        "16Mi"
    } else {
        "1Mi"
    };
    rule.set_in_policy(
        "spec.requestBuffer",
        serde_json::json!({"limit": limit, "mode": "LimitOnly"}),
    )
}

/// Adds to `finding` that Envoy didn't retry `responses`, because it keeps a body only up to the buffer limit.
pub(super) fn with_abandoned_retry(finding: Finding, rule: &ServedRule<'_>, responses: &OutcomeGroup) -> Finding {
    let Some(retry) = rule.ir.effective_retry().filter(|retry| retry.retries() > 0) else {
        return finding;
    };
    let RequestOutcome {
        status, flags, details, ..
    } = &responses.outcome;
    // Envoy sets a flag when the retries are used up, or a circuit breaker stops them.
    let is_stopped = flags.split(',').any(|flag| matches!(flag, "URX" | "UO"));
    let is_retriable = details == "via_upstream" && retry.is_triggered_by_status(*status);
    let is_abandoned = (is_retriable && !is_stopped) || details == "request_payload_exceeded_retry_buffer_limit";
    // A body that Envoy buffers in full can always be sent again.
    if !is_abandoned || rule.ir.traffic.as_ref().is_some_and(|it| it.buffers_requests()) {
        return finding;
    }
    let (limit, fix) = match first_setting(
        rule,
        &[(BackendTrafficPolicy, ROUTE_BUFFER), (ClientTrafficPolicy, BUFFER)],
    ) {
        Some(it) => (
            it.text(),
            format!("raise `{}` of {} to retry larger bodies", it.path, it.object).into(),
        ),
        None => (
            default_buffer(rule),
            raise_default_buffer(rule).with("to retry larger bodies"),
        ),
    };
    let cause = format!(
        "{}; Envoy gave up the retry, as it does for a request body over {limit}",
        finding.cause
    );
    Finding { cause, ..finding }.fix(fix)
}

pub(super) fn too_large(rule: &ServedRule<'_>, cause: Cause, outcome: &RequestOutcome) -> Finding {
    let definition = catalogue::TOO_LARGE;
    if outcome.details.contains("header") {
        let finding = definition.found(
            rule.subject(),
            "the response headers are over Envoy's limit of 80 KiB (60 KiB for HTTP/2) or 100 headers",
        );
        return finding.fix("make the backend send smaller headers, such as fewer cookies");
    }
    let intended = (cause != Cause::Response).then_some(MAY_BE_INTENDED);
    // The lowest limit is reached first.
    let of_requests = [
        rule.setting(BackendTrafficPolicy, ROUTE_BUFFER),
        ext_auth_body(rule),
        filter_setting(rule, "externalAuth.forwardBody.maxSize"),
    ];
    let lowest = of_requests.into_iter().flatten().min_by_key(bytes);
    let (what, own) = match cause {
        Cause::Response => ("response", rule.setting(BackendTrafficPolicy, ROUTE_BUFFER)),
        _ => ("request", lowest),
    };
    let Some(limit) = own.or_else(|| rule.setting(ClientTrafficPolicy, BUFFER)) else {
        let finding = definition.found(
            rule.subject(),
            format!(
                "a filter buffers the {what} body, which is larger than {}",
                default_buffer(rule)
            ),
        );
        let condition = if intended.is_some() {
            ONLY_IF_NEEDED
        } else {
            "the limit also applies to responses"
        };
        return finding
            .fixes(intended.map(Fix::from))
            .fix(raise_default_buffer(rule).with(condition))
            .fix(format!("raise `{BUFFER}` in a ClientTrafficPolicy for the Gateway"));
    };
    // The log doesn't have the size, and a limit protects memory: suggest one step up.
    let mebibytes = bytes(&limit)
        .unwrap_or_default()
        .saturating_mul(4)
        .div_ceil(1 << 20)
        .clamp(1, 2047);
    let raised: serde_json::Value = if limit.value.is_number() {
        (mebibytes << 20).into()
    } else {
        format!("{mebibytes}Mi").into()
    };
    let finding = definition.found(
        limit.object.clone(),
        format!("the {what} body is larger than the limit of {}", limit.text()),
    );
    let raise = Fix::set(&limit.object, &limit.path, raised).with("or more");
    finding
        .fixes(intended.map(Fix::from))
        .fix(if intended.is_some() {
            raise.with(ONLY_IF_NEEDED)
        } else {
            raise
        })
        .at(limit.path)
}

pub(super) fn envoy_error(rule: &ServedRule<'_>, outcome: &RequestOutcome) -> Finding {
    let sources = [
        (
            "fault_filter",
            "fault injection aborts requests",
            BackendTrafficPolicy,
            "spec.faultInjection",
        ),
        (
            "admission_control",
            "admission control rejects requests after errors",
            BackendTrafficPolicy,
            "spec.admissionControl",
        ),
        (
            "lua",
            "a Lua script responds with an error",
            EnvoyExtensionPolicy,
            "spec.lua",
        ),
        (
            "wasm",
            "a Wasm module fails or isn't loaded",
            EnvoyExtensionPolicy,
            "spec.wasm",
        ),
    ];
    let mut known = sources.into_iter().filter(|(part, ..)| outcome.details.contains(part));
    let definition = catalogue::ENVOY_ERROR;
    match known.find_map(|(part, cause, kind, path)| Some((part, cause, rule.setting(kind, path)?))) {
        Some(("fault_filter", cause, it)) => definition
            .found(it.object.clone(), cause)
            .fix(Fix::remove(&it.object, &it.path))
            .at(it.path),
        Some((_, cause, it)) => definition
            .found(it.object, cause)
            .fix("read the proxy's log: kubectl gateway logs")
            .at(it.path),
        None => definition
            .found(rule.subject(), format!("Envoy itself responds: {}", outcome.details))
            .fix("read the proxy's log: kubectl gateway logs"),
    }
}
