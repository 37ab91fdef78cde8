//! The listener that answers readiness probes of the proxy.

use gateway_api::envoy_proxy::IpFamily;
use gateway_ir::listener::ReadyListener;

use super::filter_chain::network_filter;
use crate::http_filters::{health_check, router};
use crate::message::address::socket;
use crate::message::pb::core::socket_address::Protocol;
use crate::message::pb::hcm::HttpConnectionManager;
use crate::message::pb::hcm::http_connection_manager::RouteSpecifier;
use crate::message::pb::listener::{FilterChain, Listener};
use crate::message::pb::route::{
    DirectResponseAction, Route, RouteConfiguration, RouteMatch, VirtualHost, route, route_match,
};
use crate::options::XdsBuildOptions;
use crate::problem::BuildError;

const ROUTE: &str = "ready_route";
/// The path that readiness probes request.
const PATH: &str = "/ready";

/// The readiness listener. The health check filter responds, so the route is never reached.
///
/// Fleets that share a host each get an ephemeral port: on a shared port, a probe could be answered by the wrong Envoy.
pub(crate) fn ready_listener(source: &ReadyListener, options: &XdsBuildOptions) -> Result<Listener, BuildError> {
    let ReadyListener {
        ip_family,
        address,
        port,
        path: _,
    } = source;
    let bound_port = if options.shares_host { 0 } else { *port };
    let ipv4_compat = matches!(ip_family, IpFamily::Ipv6 | IpFamily::DualStack);
    let manager = network_filter("envoy.filters.network.http_connection_manager", &connection_manager());
    Ok(Listener {
        name: format!("envoy-gateway-proxy-ready-{address}-{port}"),
        address: Some(socket(Protocol::Tcp, address, bound_port, ipv4_compat)?),
        filter_chains: vec![FilterChain {
            filters: vec![manager],
            ..FilterChain::default()
        }],
        bypass_overload_manager: true,
        ..Listener::default()
    })
}

/// The connection manager that answers on [`PATH`], and returns 500 on any other path.
fn connection_manager() -> HttpConnectionManager {
    let unreachable = Route {
        r#match: Some(RouteMatch {
            path_specifier: Some(route_match::PathSpecifier::Prefix("/".to_owned())),
            ..RouteMatch::default()
        }),
        action: Some(route::Action::DirectResponse(DirectResponseAction {
            status: 500,
            ..DirectResponseAction::default()
        })),
        ..Route::default()
    };
    HttpConnectionManager {
        stat_prefix: "eg-ready-http".to_owned(),
        route_specifier: Some(RouteSpecifier::RouteConfig(RouteConfiguration {
            name: ROUTE.to_owned(),
            virtual_hosts: vec![VirtualHost {
                name: ROUTE.to_owned(),
                domains: vec!["*".to_owned()],
                routes: vec![unreachable],
                ..VirtualHost::default()
            }],
            ..RouteConfiguration::default()
        })),
        http_filters: vec![health_check::filter(PATH), router::filter(false, Vec::new())],
        ..HttpConnectionManager::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::pb::core::address::Address::SocketAddress;
    use crate::message::pb::core::socket_address::PortSpecifier;

    #[test]
    fn readiness_listener_uses_an_ephemeral_port_in_standalone_mode() {
        let source = ReadyListener {
            ip_family: IpFamily::Ipv4,
            address: "0.0.0.0".to_owned(),
            port: 19003,
            path: PATH.to_owned(),
        };
        for (shares_host, port) in [(false, 19003), (true, 0)] {
            let listener = ready_listener(
                &source,
                &XdsBuildOptions {
                    shares_host,
                    ..XdsBuildOptions::default()
                },
            )
            .ok()
            .unwrap();
            let Some(SocketAddress(socket)) = listener.address.and_then(|address| address.address) else {
                panic!("no socket")
            };
            assert_eq!(socket.port_specifier, Some(PortSpecifier::PortValue(port)));
        }
    }
}
