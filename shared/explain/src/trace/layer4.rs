//! Traces a connection or a datagram through a TCP, TLS or UDP route.

use gateway_ir::security::authorization::Authorization;
use gateway_xds::table::XdsResources;

use super::entry_point::EntryPoint;
use super::report::{RouteCandidate, Trace};
use super::request::Protocol;
use super::{backend, cause, filters};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::provenance::source_object;

/// The IR name and the authorization rules of the route behind the filter chain `chain`, or behind a UDP listener.
fn route<'f>(
    context: &ExplainContext<'f>,
    entry: &EntryPoint,
    chain: &str,
    is_udp: bool,
) -> Option<(&'f str, Option<&'f Authorization>)> {
    let ir = context.outcome.translation.xds.get(&entry.ir_key)?;
    if is_udp {
        let route = ir
            .udp
            .iter()
            .filter(|it| it.core.port == entry.port)
            .find_map(|it| it.route.as_ref())?;
        return Some((&route.name, route.authorization.as_ref()));
    }
    let mut routes = ir
        .tcp
        .iter()
        .filter(|it| it.core.port == entry.port)
        .flat_map(|it| &it.routes);
    routes
        .find(|route| route.name == chain)
        .map(|route| (route.name.as_str(), route.authorization.as_ref()))
}

/// The trace of traffic that the filter chain `chain` forwards to `clusters`.
pub(super) fn forwarded(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    entry: &EntryPoint,
    (chain, clusters): (&str, &[String]),
    terminates_tls: bool,
    mut trace: Trace,
) -> Trace {
    let is_udp = trace.request.protocol == Protocol::Udp;
    let lost = if is_udp {
        "the datagram is dropped"
    } else {
        "the connection is closed"
    };
    let Some((name, authorization)) = route(context, entry, chain, is_udp) else {
        trace
            .fix
            .push("attach a Route to the listener, with the Gateway in its `parentRefs`".into());
        let cause = format!("the listener on port {} has no Route", trace.request.port);
        return trace.without_answer(lost, cause);
    };
    let matches = match (is_udp, trace.request.sni()) {
        (true, _) => "every datagram".to_owned(),
        (false, name) if !name.is_empty() && chain.starts_with("tlsroute/") => format!("server name {name}"),
        (false, _) => "every connection".to_owned(),
    };
    let object = source_object(context, name).map(|(object, _)| object);
    let why = String::new();
    trace.considered.push(RouteCandidate {
        object,
        rule: None,
        matches,
        taken: true,
        fits: true,
        unsure: false,
        why,
    });
    if trace.request.secure {
        let tls = if terminates_tls {
            "terminates TLS"
        } else {
            "passes TLS through to the backend"
        };
        trace.changes.push(tls.to_owned());
    }
    if let Some(authorization) = authorization {
        let (treatment, is_denied) = filters::of_connection(authorization, &trace.request);
        trace.filters.push(treatment);
        if is_denied {
            return trace.without_answer(lost, "a SecurityPolicy denies the client's address".to_owned());
        }
    }
    let percent = u32::try_from(100 / clusters.len().max(1)).unwrap_or_default();
    let of_cluster = |name: &String| backend::backends(context, &entry.ir_key, table, name, percent, false);
    trace.backends = clusters.iter().flat_map(of_cluster).collect();
    if trace.backends.iter().all(|backend| backend.trouble.is_some()) {
        let trouble = trace.backends.iter().find_map(|backend| backend.trouble.as_deref());
        trace.answer.text = format!("{lost}: {}", trouble.unwrap_or("the Route has no backend"));
        return cause::of_configuration(context, trace);
    }
    let names: Vec<&str> = trace.backends.iter().map(|backend| backend.name.as_str()).collect();
    let what = if is_udp { "the datagram" } else { "the connection" };
    trace.answer.text = format!("{what} is forwarded to {}", names.join(" or "));
    trace
}
