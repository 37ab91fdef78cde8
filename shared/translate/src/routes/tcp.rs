//! Translates one TCPRoute into its fragment.

use std::sync::Arc;

use gateway_api::gateway_api::tcp_route::{TcpRoute, TcpRouteSpec};
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::listener::tcp::{TcpRoute as IrRoute, Tls, TlsInspectorConfig};

use crate::decision::{Layer4Route, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::metadata::resource_metadata;
use crate::routes::fragment::{RouteInput, fragment};
use crate::routes::layer4;

/// Translates a route into its decisions and IR. It must have exactly one rule to be accepted.
pub fn tcp_route(view: &TrackedResources<'_>, route: &Arc<TcpRoute>) -> RouteFragment {
    let key = route.key();
    let TcpRouteSpec {
        parent_refs,
        use_default_gateways: _,
        rules,
    } = &route.spec;
    let names: Vec<Option<&str>> = rules.iter().map(|rule| rule.name.as_deref()).collect();
    let input = RouteInput {
        kind: RouteKind::Tcp,
        key: &key,
        metadata: &route.metadata,
        parents: parent_refs,
        hostnames: &[],
        rules: &names,
    };
    let rule_name = rules.first().and_then(|rule| rule.name.clone());
    let of_rule = Arc::new(resource_metadata(&**route, rule_name));
    let of_route = Arc::new(resource_metadata(&**route, None));
    let backend_refs = || rules.iter().map(|rule| rule.backend_refs.as_slice());
    fragment(
        view,
        &input,
        |scope| layer4::forwarding(scope, backend_refs(), &of_rule),
        |forwarding, gateway, listeners| {
            layer4::build_listener_routes(
                &route.metadata,
                gateway,
                listeners,
                forwarding,
                |listener, _, destination| {
                    // A listener that terminates TLS matches on SNI, so that it doesn't take connections meant for other
                    // listeners.
                    let snis = listener.listener.hostname.clone().filter(|_| listener.terminates_tls());
                    Some(Layer4Route::Tcp(Arc::new(IrRoute {
                        name: layer4::route_name(RouteKind::Tcp, &key),
                        tls: snis.map(|name| Tls {
                            inspector: Some(TlsInspectorConfig { snis: vec![name] }),
                            terminate: None,
                        }),
                        destination: Some(destination),
                        metadata: Some(Arc::clone(&of_route)),
                        ..IrRoute::default()
                    })))
                },
            )
        },
    )
}
