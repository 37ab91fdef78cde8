//! Translates one TCPRoute into its fragment.

use std::sync::Arc;

use gateway_api::gateway_api::tcp_route::{TcpRoute, TcpRouteSpec};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::tcp::{TcpRoute as IrRoute, Tls, TlsInspectorConfig};
use gateway_ir::metadata::ResourceMetadata;

use crate::decision::{Layer4Route, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::ListenerContext;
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
    let rule_metadata = Arc::new(resource_metadata(&**route, rule_name));
    let route_metadata = Arc::new(resource_metadata(&**route, None));
    let backend_refs = || rules.iter().map(|rule| rule.backend_refs.as_slice());
    let make_route = |listener: &ListenerContext, _hostnames: &[String], destination| {
        Some(ir_route(&key, &route_metadata, listener, destination))
    };
    fragment(
        view,
        &input,
        |scope| layer4::forwarding(scope, backend_refs(), &rule_metadata),
        |forwarding, gateway, listeners| {
            layer4::build_listener_routes(&route.metadata, gateway, listeners, forwarding, make_route)
        },
    )
}

/// The IR of the route `key` on one listener.
fn ir_route(
    key: &ObjectKey,
    metadata: &Arc<ResourceMetadata>,
    listener: &ListenerContext,
    destination: Arc<RouteDestination>,
) -> Layer4Route {
    // A listener that terminates TLS matches on SNI, so that it doesn't take connections meant for other listeners.
    let tls = match &listener.listener.hostname {
        Some(hostname) if listener.terminates_tls() => Some(Tls {
            inspector: Some(TlsInspectorConfig {
                snis: vec![hostname.clone()],
            }),
            terminate: None,
        }),
        _ => None,
    };
    Layer4Route::Tcp(Arc::new(IrRoute {
        name: layer4::route_name(RouteKind::Tcp, key),
        tls,
        destination: Some(destination),
        metadata: Some(Arc::clone(metadata)),
        ..IrRoute::default()
    }))
}
