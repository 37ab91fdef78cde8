//! Translates one UDPRoute into its fragment.

use std::sync::Arc;

use gateway_api::gateway_api::udp_route::{UdpRoute, UdpRouteSpec};
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::listener::udp::UdpRoute as IrRoute;

use crate::decision::{Layer4Route, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::ListenerContext;
use crate::metadata::resource_metadata;
use crate::routes::fragment::{RouteInput, fragment};
use crate::routes::layer4;

/// Translates a route into its decisions and IR. It must have exactly one rule to be accepted.
pub fn udp_route(view: &TrackedResources<'_>, route: &Arc<UdpRoute>) -> RouteFragment {
    let key = route.key();
    let UdpRouteSpec {
        parent_refs,
        use_default_gateways: _,
        rules,
    } = &route.spec;
    let names: Vec<Option<&str>> = rules.iter().map(|rule| rule.name.as_deref()).collect();
    let input = RouteInput {
        kind: RouteKind::Udp,
        key: &key,
        metadata: &route.metadata,
        parents: parent_refs,
        hostnames: &[],
        rules: &names,
    };

    let rule_name = rules.first().and_then(|rule| rule.name.clone());
    let metadata = Arc::new(resource_metadata(&**route, rule_name));
    let backend_refs = || rules.iter().map(|rule| rule.backend_refs.as_slice());
    let make_route = |_listener: &ListenerContext, _hostnames: &[String], destination| {
        Some(Layer4Route::Udp(Arc::new(IrRoute {
            name: layer4::route_name(RouteKind::Udp, &key),
            destination: Some(destination),
            ..IrRoute::default()
        })))
    };
    fragment(
        view,
        &input,
        |scope| layer4::forwarding(scope, backend_refs(), &metadata),
        |forwarding, gateway, listeners| {
            layer4::build_listener_routes(&route.metadata, gateway, listeners, forwarding, make_route)
        },
    )
}
