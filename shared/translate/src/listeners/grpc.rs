//! The gRPC filters that a GRPCRoute enables on its listener, unless a policy sets them.

use std::collections::BTreeSet;

use gateway_ir::listener::client_settings::GrpcSettings;
use gateway_ir::listener::http::HttpListener;

/// Enables the gRPC filters on the listeners with a GRPCRoute. gRPC-Web changes requests, so the other routes of their
/// filter chains are exempt from it. Call it after the listeners have their routes.
pub(crate) fn enable_filters(listeners: &mut [HttpListener], has_grpc_route: impl Fn(&str) -> bool) {
    // Plain HTTP listeners on one port share a filter chain.
    let plain_ports_with_grpc: BTreeSet<u32> = listeners
        .iter()
        .filter(|listener| listener.tls.is_none() && has_grpc_route(&listener.core.name))
        .map(|listener| listener.core.port)
        .collect();

    for listener in listeners {
        let serves_grpc = has_grpc_route(&listener.core.name);
        let shares_chain = listener.tls.is_none() && plain_ports_with_grpc.contains(&listener.core.port);
        let is_set_by_policy = listener
            .grpc
            .as_ref()
            .is_some_and(|grpc| grpc.enable_grpc_web.is_some());
        if (serves_grpc || shares_chain) && !is_set_by_policy {
            listener.grpc_web_for_grpc_routes_only = listener.routes.iter().any(|route| !route.is_http2);
        }

        if serves_grpc {
            let GrpcSettings {
                enable_grpc_web,
                enable_grpc_stats,
            } = listener.grpc.get_or_insert_default();
            enable_grpc_web.get_or_insert(true);
            enable_grpc_stats.get_or_insert(true);
        }
    }
}
