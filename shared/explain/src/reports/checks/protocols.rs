//! Settings that break a protocol that the configuration asks for: gRPC, WebSockets, other upgrades, and trailers.

use gateway_api::envoy_extension_policy::ext_proc::ExtProcBodyProcessingMode;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, ClientTrafficPolicy, EnvoyExtensionPolicy};
use gateway_ir::destination::DestinationSetting;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::traffic::TrafficFeatures;
use gateway_ir::xds::Xds;

use crate::reports::findings::UNREACHABLE_SETTING;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

const LIMIT_ONLY: &str = "set `requestBuffer.mode: LimitOnly` for this Route";

pub(super) fn findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let forwards = rule.ir.direct_response.is_none() && rule.ir.redirect.is_none();
    let Some(xds) = rule.context.outcome.translation.xds.get(ir_key).filter(|_| forwards) else {
        return Vec::new();
    };
    let Some(listener) = xds.http.iter().find(|it| *it.core.name == *rule.listener.ir_name) else {
        return Vec::new();
    };
    let mut findings: Vec<Finding> = grpc_over_http1(rule, xds, listener).into_iter().collect();
    if let Some(traffic) = rule.ir.traffic.as_deref() {
        findings.extend(refused_websockets(rule, traffic).or_else(|| dropped_trailers(rule, traffic, listener)));
        findings.extend(unauthorized_upgrades(rule, traffic));
    }
    findings.extend(processed_upgrades(rule, ir_key));
    findings
}

/// A finding at the field `path` of the rule's BackendTrafficPolicy.
fn at_policy(rule: &ServedRule<'_>, path: &str, cause: impl Into<String>, fix: &str) -> Option<Finding> {
    let setting = rule.setting(BackendTrafficPolicy, path)?;
    Some(
        UNREACHABLE_SETTING
            .found(setting.object, cause.into())
            .at(setting.path)
            .fix(fix.to_owned()),
    )
}

fn has_backend(rule: &ServedRule<'_>, is_it: impl Fn(&DestinationSetting) -> bool) -> bool {
    rule.settings()
        .into_iter()
        .any(|(_, setting)| !setting.invalid && is_it(setting))
}

/// gRPC needs HTTP/2, so the converted requests of HTTP/1 clients fail in a cluster that uses the client's version.
fn grpc_over_http1(rule: &ServedRule<'_>, xds: &Xds, listener: &HttpListener) -> Option<Finding> {
    let has_web = listener
        .grpc
        .as_ref()
        .is_some_and(|it| it.enable_grpc_web == Some(true));
    let transcodes = rule.ir.grpc_json_transcoder.is_some();
    let offered = listener.tls.as_ref().and_then(|tls| tls.alpn_protocols.as_ref());
    let is_http2_only = offered.is_some_and(|it| !it.is_empty() && it.iter().all(|name| name == "h2"));
    if !(has_web || transcodes) || is_http2_only || !has_backend(rule, DestinationSetting::speaks_http2) {
        return None;
    }
    let mut shared = rule
        .ir
        .destination
        .iter()
        .flat_map(|destination| &destination.backend_cluster_refs);
    let follows_client = rule.ir.follows_client_protocol()
        || shared.any(|to| {
            xds.backend_clusters
                .iter()
                .any(|it| it.name == to.name && it.use_client_protocol == Some(true))
        });
    if !follows_client {
        return None;
    }
    // A GRPCRoute has gRPC-Web by default, which doesn't show that any client uses it.
    let what = match transcodes {
        true => "transcoded",
        false => rule
            .setting(ClientTrafficPolicy, "spec.grpc.enableWeb")
            .map(|_| "gRPC-Web")?,
    };
    let cause = format!("{what} requests of HTTP/1 clients reach the backend as HTTP/1.1, but gRPC needs HTTP/2");
    at_policy(
        rule,
        "spec.useClientProtocol",
        cause,
        "set `useClientProtocol: false` for this Route",
    )
}

/// A backend has a WebSocket application protocol, and the route doesn't allow that upgrade.
fn refused_websockets(rule: &ServedRule<'_>, traffic: &TrafficFeatures) -> Option<Finding> {
    let (path, why, fix) = match traffic.http_upgrade.as_slice() {
        [] if traffic.buffers_requests() => ("spec.requestBuffer", "Envoy buffers whole requests", LIMIT_ONLY),
        [] => return None,
        all if traffic.has_connect_upgrade() || all.iter().any(|it| is_websocket(&it.r#type)) => return None,
        _ => (
            "spec.httpUpgrade",
            "`httpUpgrade` doesn't list websocket",
            "add `type: websocket` to `httpUpgrade`",
        ),
    };
    if !has_backend(rule, |it| it.force_http1_upstream) {
        return None;
    }
    let cause = format!("a backend has a WebSocket application protocol, but WebSocket handshakes get 403: {why}");
    at_policy(rule, path, cause, fix)
}

/// The buffer filter sets Content-Length, and HTTP/1.1 has trailers only in a chunked body.
fn dropped_trailers(rule: &ServedRule<'_>, traffic: &TrafficFeatures, listener: &HttpListener) -> Option<Finding> {
    let of_listener = listener.http1.as_ref().filter(|_| !listener.http1_for_clients_only);
    let has_trailers = traffic.cluster.http1.as_ref().or(of_listener)?.enable_trailers;
    if !(has_trailers && traffic.buffers_requests() && has_backend(rule, |it| !it.speaks_http2())) {
        return None;
    }
    let cause = "request trailers don't reach an HTTP/1.1 backend despite `http1.enableTrailers`: Envoy sends a \
                 buffered request with Content-Length";
    at_policy(rule, "spec.requestBuffer", cause, LIMIT_ONLY)
}

/// Upgrades that external authorization can't decide. It waits for the end of the body except for WebSockets, and
/// calls an HTTP service with the request's method.
fn unauthorized_upgrades(rule: &ServedRule<'_>, traffic: &TrafficFeatures) -> Option<Finding> {
    let upgrade = &traffic.http_upgrade.iter().find(|it| !is_websocket(&it.r#type))?.r#type;
    let of_policy = rule.ir.security.as_ref().and_then(|it| it.ext_auth.as_deref());
    let filters = || rule.ir.all_external_auth();
    let uses_http = of_policy.is_some_and(|it| it.http.is_some()) || filters().any(|it| it.http.is_some());
    let body_field = match of_policy.is_some_and(|it| it.body_to_ext_auth.is_some()) {
        true => Some("extAuth.bodyToExtAuth"),
        false => filters().any(|it| it.max_body_bytes.is_some()).then_some("forwardBody"),
    };
    let (cause, fix) = if uses_http && traffic.has_connect_upgrade() {
        let cause = "CONNECT requests can't be authorized: Envoy calls the HTTP authorization service with the method \
                     CONNECT, and that call fails";
        (
            cause.to_owned(),
            "use a gRPC authorization service for this Route, and don't send it the body".to_owned(),
        )
    } else {
        let field = body_field?;
        (
            format!("{upgrade} upgrades get no response: with `{field}`, Envoy waits for the end of the request body"),
            format!("remove `{field}`, or move the upgrade to a rule without it"),
        )
    };
    at_policy(rule, "spec.httpUpgrade", cause, &fix)
}

/// With Envoy 1.39, an upgrade gets no response if its request body is streamed to an external processor.
fn processed_upgrades(rule: &ServedRule<'_>, ir_key: &str) -> Option<Finding> {
    let mut processors = rule.ir.envoy_extensions.as_ref()?.ext_procs.iter();
    let is_streamed = processors.any(|it| it.request_body_processing_mode == Some(ExtProcBodyProcessingMode::Streamed));
    let upgrades = rule.ir.traffic.as_ref().is_some_and(|it| !it.http_upgrade.is_empty())
        || has_backend(rule, |it| it.force_http1_upstream);
    if !is_streamed || !upgrades || rule.context.outcome.envoy_version(ir_key) > EnvoyVersion::OLDEST {
        return None;
    }
    let setting = rule.setting(EnvoyExtensionPolicy, "spec.extProc")?;
    let cause = "with Envoy 1.39, upgrades get no response if `processingMode.request.body` is Streamed";
    let fix = "use Envoy 1.40, or move the upgrade to a rule without the processor";
    Some(
        UNREACHABLE_SETTING
            .found(setting.object, cause)
            .at(setting.path)
            .fix(fix),
    )
}

fn is_websocket(upgrade: &str) -> bool {
    upgrade.eq_ignore_ascii_case("websocket")
}
