//! The route kinds a listener allows.

use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::gateway_api::gateway::tls::TlsModeType;

use crate::decision::RouteKind;
use crate::fleets::fleet::ListenerContext;

/// The API group of the route kinds.
pub const ROUTE_GROUP: &str = "gateway.networking.k8s.io";

/// The kinds of route that can be served on the listener's protocol; `None` when the protocol can't be served at all.
pub fn supported_route_kinds(listener: &Listener) -> Option<&'static [&'static str]> {
    let passthrough = listener
        .tls
        .as_ref()
        .is_some_and(|tls| tls.mode == Some(TlsModeType::Passthrough));
    match listener.protocol {
        ProtocolType::Http | ProtocolType::Https => Some(&["HTTPRoute", "GRPCRoute"]),
        ProtocolType::Tls if passthrough => Some(&["TLSRoute"]),
        ProtocolType::Tls => Some(&["TCPRoute", "TLSRoute"]),
        ProtocolType::Tcp => Some(&["TCPRoute"]),
        ProtocolType::Udp => Some(&["UDPRoute"]),
        ProtocolType::Other(_) => None,
    }
}

/// Whether the listener allows routes of `kind`. An empty group means the Gateway API group.
pub fn allows_kind(listener: &ListenerContext, kind: RouteKind) -> bool {
    listener
        .supported_kinds
        .iter()
        .any(|allowed| allowed.kind == kind.kind() && (allowed.group.is_empty() || allowed.group == ROUTE_GROUP))
}

/// The names of the kinds the listener allows, for messages.
pub fn names(listener: &ListenerContext) -> Vec<String> {
    listener
        .supported_kinds
        .iter()
        .map(|allowed| allowed.kind.clone())
        .collect()
}
