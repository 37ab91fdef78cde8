//! The filter that returns 421 to an HTTP/2 request for the host of another listener.

use envoy_types::pb::envoy::config::route::v3::Route;
use gateway_ir::xds::Xds;
use gateway_xds::{MISDIRECTED_ROUTE, is_misdirected_over_http2};

use super::FilterContext;
use super::effect::{FilterEffect, Refusal};
use crate::request::Request;

/// Whether the filter refuses `request`, which matched `route` at the listener with the IR name `listener`.
/// Like a browser and like a live trace, the client uses HTTP/2 if the listener offers it.
pub(crate) fn refuses(xds: &Xds, listener: &str, request: &Request, route: Option<&Route>) -> bool {
    if request.sni().eq_ignore_ascii_case(request.host()) {
        return false;
    }
    let Some(listener) = xds.http.iter().find(|http| http.core.name == listener) else {
        return false;
    };
    let Some(tls) = &listener.tls else {
        return false;
    };
    let offered = tls.alpn_protocols.as_ref();
    let offers_http2 = offered.is_none_or(|protocols| protocols.iter().any(|protocol| protocol == "h2"));
    if !offers_http2 {
        return false;
    }
    let has_misdirected_route = route.is_some_and(|route| route.name == MISDIRECTED_ROUTE);
    is_misdirected_over_http2(listener, &xds.http, request.host(), has_misdirected_route)
}

pub(super) fn effects(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    if !context.input.is_misdirected {
        return Vec::new();
    }
    let host = context.input.request.host();
    let refusal = Refusal {
        cause: format!(
            "the connection uses this listener, which is not the one for {host}; certificates on its port overlap, so \
             HTTP/2 and HTTP/3 requests get 421"
        ),
        fix: "make the client send that host as its server name (--tls-sni), or serve both names on one listener"
            .to_owned(),
    };
    vec![FilterEffect {
        refusal: Some(refusal),
        ..FilterEffect::local_reply(421, "rejects an HTTP/2 request for the host of another listener")
    }]
}
