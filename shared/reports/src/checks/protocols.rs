//! Settings that break a protocol that the configuration asks for: gRPC, WebSockets, other upgrades, and trailers.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use gateway_api::envoy_extension_policy::ext_proc::ExtProcBodyProcessingMode;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, ClientTrafficPolicy, EnvoyExtensionPolicy};
use gateway_findings::catalogue::UNREACHABLE_SETTING;
use gateway_findings::problem::Problem;
use gateway_ir::destination::DestinationSetting;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::traffic::TrafficFeatures;
use gateway_ir::xds::Xds;

use super::paths::forwards;
use crate::traffic::BlockedUpgrade;
use crate::traffic::rule::ServedRule;

const LIMIT_ONLY: &str = "set `requestBuffer.mode: LimitOnly` for this Route";

/// The problems for the protocols of a rule that forwards requests.
pub(super) fn problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    if !forwards(rule.ir) {
        return Vec::new();
    }
    let Some(xds) = rule.context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let Some(listener) = rule.context.http_listener(ir_key, &rule.listener.ir_name) else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    problems.extend(grpc_over_http1(rule, ir_key, xds, listener));
    if let Some(traffic) = rule.ir.traffic.as_deref() {
        match refused_websockets(rule, traffic) {
            Some(problem) => problems.push(problem),
            None => problems.extend(dropped_trailers(rule, traffic, listener)),
        }
        problems.extend(unauthorized_upgrades(rule, traffic));
    }
    if expects_upgrades(rule) {
        problems.extend(buffered_upgrades(rule).or_else(|| processed_upgrades(rule, ir_key)));
    }
    problems
}

/// A problem at the field `path` of the rule's BackendTrafficPolicy.
fn at_policy(rule: &ServedRule<'_>, path: &str, cause: impl Into<String>, fix: &str) -> Option<Problem> {
    let setting = rule.setting(BackendTrafficPolicy, path)?;
    Some(
        UNREACHABLE_SETTING
            .problem(setting.object, cause.into())
            .at(setting.path)
            .fix(fix.to_owned()),
    )
}

/// Whether a valid backend of `rule` meets `condition`.
fn has_backend(rule: &ServedRule<'_>, condition: impl Fn(&DestinationSetting) -> bool) -> bool {
    rule.settings()
        .into_iter()
        .any(|(_, setting)| !setting.invalid && condition(setting))
}

fn has_websocket_backend(rule: &ServedRule<'_>) -> bool {
    has_backend(rule, |backend| backend.force_http1_upstream)
}

/// gRPC needs HTTP/2, so the converted requests of HTTP/1 clients fail in a cluster that uses the client's version.
fn grpc_over_http1(rule: &ServedRule<'_>, ir_key: &str, xds: &Xds, listener: &HttpListener) -> Option<Problem> {
    let has_grpc_web = listener
        .grpc
        .as_ref()
        .is_some_and(|grpc| grpc.enable_grpc_web == Some(true));
    let transcodes = rule.ir.grpc_json_transcoder.is_some();
    let converts_to_grpc = has_grpc_web || transcodes;
    if !converts_to_grpc || offers_only_http2(listener) {
        return None;
    }
    if !has_backend(rule, DestinationSetting::speaks_http2) || !uses_client_protocol(rule, ir_key, xds) {
        return None;
    }

    // A GRPCRoute has gRPC-Web by default, which doesn't show that any client uses it.
    let requests = if transcodes {
        "transcoded"
    } else if rule.setting(ClientTrafficPolicy, "spec.grpc.enableWeb").is_some() {
        "gRPC-Web"
    } else {
        return None;
    };
    let cause = format!("{requests} requests of HTTP/1 clients reach the backend as HTTP/1.1, but gRPC needs HTTP/2");
    let fix = "set `useClientProtocol: false` for this Route";
    at_policy(rule, "spec.useClientProtocol", cause, fix)
}

fn offers_only_http2(listener: &HttpListener) -> bool {
    let Some(offered) = listener.tls.as_ref().and_then(|tls| tls.alpn_protocols.as_ref()) else {
        return false;
    };
    !offered.is_empty() && offered.iter().all(|protocol| protocol == "h2")
}

/// Whether the rule's own cluster, or one that it shares, uses the HTTP version of the client.
fn uses_client_protocol(rule: &ServedRule<'_>, ir_key: &str, xds: &Xds) -> bool {
    if rule.ir.follows_client_protocol() {
        return true;
    }
    let Some(destination) = &rule.ir.destination else {
        return false;
    };
    let following: Rc<BTreeSet<Arc<str>>> = rule.context.indexes.client_protocol_clusters.get(ir_key, || {
        let shared = xds.backend_clusters.iter();
        let following = shared.filter(|cluster| cluster.use_client_protocol == Some(true));
        following.map(|cluster| Arc::clone(&cluster.name)).collect()
    });
    let mut references = destination.backend_cluster_refs.iter();
    references.any(|reference| following.contains(&reference.name))
}

/// A backend has a WebSocket application protocol, and the route doesn't allow that upgrade.
fn refused_websockets(rule: &ServedRule<'_>, traffic: &TrafficFeatures) -> Option<Problem> {
    // Without `httpUpgrade`, WebSockets are allowed unless requests are buffered.
    let uses_default_upgrades = traffic.http_upgrade.is_empty();
    let allows_websockets = if uses_default_upgrades {
        !traffic.buffers_requests()
    } else {
        traffic.has_connect_upgrade() || traffic.http_upgrade.iter().any(|upgrade| is_websocket(&upgrade.r#type))
    };
    if allows_websockets || !has_websocket_backend(rule) {
        return None;
    }

    let effect = "a backend has a WebSocket application protocol, but WebSocket handshakes get 403";
    if uses_default_upgrades {
        let cause = format!("{effect}: Envoy buffers whole requests");
        at_policy(rule, "spec.requestBuffer", cause, LIMIT_ONLY)
    } else {
        let cause = format!("{effect}: `httpUpgrade` doesn't list websocket");
        at_policy(
            rule,
            "spec.httpUpgrade",
            cause,
            "add `type: websocket` to `httpUpgrade`",
        )
    }
}

/// The buffer filter sets Content-Length, and HTTP/1.1 has trailers only in a chunked body.
fn dropped_trailers(rule: &ServedRule<'_>, traffic: &TrafficFeatures, listener: &HttpListener) -> Option<Problem> {
    let http1 = match &traffic.cluster.http1 {
        Some(of_cluster) => of_cluster,
        None if listener.http1_for_clients_only => return None,
        None => listener.http1.as_ref()?,
    };
    if !http1.enable_trailers || !traffic.buffers_requests() || !has_backend(rule, |backend| !backend.speaks_http2()) {
        return None;
    }
    let cause = "request trailers don't reach an HTTP/1.1 backend despite `http1.enableTrailers`: Envoy sends a \
                 buffered request with Content-Length";
    at_policy(rule, "spec.requestBuffer", cause, LIMIT_ONLY)
}

/// Upgrades that external authorization can't decide. It waits for the end of the body except for WebSockets, and
/// calls an HTTP service with the request's method.
fn unauthorized_upgrades(rule: &ServedRule<'_>, traffic: &TrafficFeatures) -> Option<Problem> {
    let upgrade = traffic
        .http_upgrade
        .iter()
        .find(|upgrade| !is_websocket(&upgrade.r#type))?;
    let policy_auth = rule
        .ir
        .security
        .as_ref()
        .and_then(|security| security.ext_auth.as_deref());

    let uses_http_service = policy_auth.is_some_and(|auth| auth.http.is_some())
        || rule.ir.all_external_auth().any(|filter| filter.http.is_some());
    if uses_http_service && traffic.has_connect_upgrade() {
        let cause = "CONNECT requests can't be authorized: Envoy calls the HTTP authorization service with the method \
                     CONNECT, and that call fails";
        let fix = "use a gRPC authorization service for this Route, and don't send it the body";
        return at_policy(rule, "spec.httpUpgrade", cause, fix);
    }

    let body_field = if policy_auth.is_some_and(|auth| auth.body_to_ext_auth.is_some()) {
        "extAuth.bodyToExtAuth"
    } else if rule
        .ir
        .all_external_auth()
        .any(|filter| filter.max_body_bytes.is_some())
    {
        "forwardBody"
    } else {
        return None;
    };
    let cause = format!(
        "{} upgrades get no response: with `{body_field}`, Envoy waits for the end of the request body",
        upgrade.r#type
    );
    let fix = format!("remove `{body_field}`, or move the upgrade to a rule without it");
    at_policy(rule, "spec.httpUpgrade", cause, &fix)
}

/// Whether the configuration shows that clients of `rule` ask for upgrades.
fn expects_upgrades(rule: &ServedRule<'_>) -> bool {
    let traffic = rule.ir.traffic.as_ref();
    traffic.is_some_and(|traffic| !traffic.http_upgrade.is_empty()) || has_websocket_backend(rule)
}

/// An upgrade gets no response if an external processor waits for a whole body.
fn buffered_upgrades(rule: &ServedRule<'_>) -> Option<Problem> {
    let blocked = BlockedUpgrade::find(rule)?;
    blocked.is_certain.then(|| blocked.into_problem(UNREACHABLE_SETTING))
}

/// With Envoy 1.39, an upgrade gets no response if its request body is streamed to an external processor.
fn processed_upgrades(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let processors = &rule.ir.envoy_extensions.as_ref()?.ext_procs;
    let is_streamed = processors
        .iter()
        .any(|processor| processor.request_body_processing_mode == Some(ExtProcBodyProcessingMode::Streamed));
    if !is_streamed || rule.context.envoy_version(ir_key) > EnvoyVersion::OLDEST {
        return None;
    }

    let setting = rule.setting(EnvoyExtensionPolicy, "spec.extProc")?;
    let cause = "with Envoy 1.39, upgrades get no response if `processingMode.request.body` is Streamed";
    let fix = "use Envoy 1.40, or move the upgrade to a rule without the processor";
    Some(
        UNREACHABLE_SETTING
            .problem(setting.object, cause)
            .at(setting.path)
            .fix(fix),
    )
}

fn is_websocket(upgrade: &str) -> bool {
    upgrade.eq_ignore_ascii_case("websocket")
}
