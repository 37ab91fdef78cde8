//! Translates one TLSRoute, which routes connections by SNI, into its fragment.

use std::sync::Arc;

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::tls_route::{TlsRoute, TlsRouteSpec};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::tcp::{TcpRoute, Tls, TlsInspectorConfig};
use gateway_ir::metadata::ResourceMetadata;

use crate::decision::{Layer4Route, ListenerDecision, RouteFault, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::metadata::resource_metadata;
use crate::routes::fragment::{RouteInput, TranslatedRules, fragment};
use crate::routes::layer4::{self, Forwarding};
use crate::routes::reason;

/// Where the connections of a route go.
struct TlsForwarding {
    forwarding: Forwarding,
    /// Whether a backend is resolved from the SNI (a dynamic resolver), which only works with TLS passthrough.
    by_server_name: bool,
}

/// Translates a route into its decisions and IR. Its rules have no matches, so their backends are combined.
pub fn tls_route(view: &TrackedResources<'_>, route: &Arc<TlsRoute>) -> RouteFragment {
    let key = route.key();
    let TlsRouteSpec {
        parent_refs,
        use_default_gateways: _,
        hostnames,
        rules,
    } = &route.spec;
    let names: Vec<Option<&str>> = rules.iter().map(|rule| rule.name.as_deref()).collect();
    let input = RouteInput {
        kind: RouteKind::Tls,
        key: &key,
        metadata: &route.metadata,
        parents: parent_refs,
        hostnames,
        rules: &names,
    };

    let metadata = Arc::new(resource_metadata(&**route, None));
    let backend_refs = || rules.iter().map(|rule| rule.backend_refs.as_slice());
    fragment(
        view,
        &input,
        |scope| check_dynamic_resolver(layer4::forwarding(scope, backend_refs(), &metadata)),
        |forwarding, gateway, listeners| place_on_listeners(&input, &metadata, forwarding, gateway, listeners),
    )
}

/// Builds the IR route for each listener that the route is attached to, and returns the fault that prevents one.
fn place_on_listeners(
    route: &RouteInput<'_>,
    metadata: &Arc<ResourceMetadata>,
    tls_forwarding: &TlsForwarding,
    gateway: Option<&GatewayContext>,
    listeners: &mut [ListenerDecision],
) -> Option<RouteFault> {
    let TlsForwarding {
        forwarding,
        by_server_name,
    } = tls_forwarding;
    let mut listener_fault = None;
    let make_route = |listener: &ListenerContext, hostnames: &[String], destination| {
        if *by_server_name && listener.terminates_tls() {
            listener_fault = Some(not_on_a_terminating_listener(&listener.listener.name));
            return None;
        }
        Some(ir_route(route.key, metadata, hostnames, destination))
    };
    let route_fault = layer4::build_listener_routes(route.metadata, gateway, listeners, forwarding, make_route);
    route_fault.or(listener_fault)
}

/// The IR of the route `key`, for connections with one of `hostnames` as their SNI.
fn ir_route(
    key: &ObjectKey,
    metadata: &Arc<ResourceMetadata>,
    hostnames: &[String],
    destination: Arc<RouteDestination>,
) -> Layer4Route {
    let inspector = TlsInspectorConfig {
        snis: hostnames.to_vec(),
    };
    Layer4Route::Tcp(Arc::new(TcpRoute {
        name: layer4::route_name(RouteKind::Tls, key),
        tls: Some(Tls {
            inspector: Some(inspector),
            terminate: None,
        }),
        destination: Some(destination),
        metadata: Some(Arc::clone(metadata)),
        ..TcpRoute::default()
    }))
}

/// A dynamic resolver must be the only backend; otherwise no backend is used.
fn check_dynamic_resolver(rules: TranslatedRules<Forwarding>) -> TranslatedRules<TlsForwarding> {
    let TranslatedRules {
        pieces: mut forwarding,
        mut faults,
        dropped,
    } = rules;
    let destination = &mut forwarding.destination;
    let by_server_name = destination.settings.iter().any(|setting| setting.is_dynamic_resolver);
    if by_server_name && destination.settings.len() > 1 {
        let message = "a dynamic resolver must be the only backend of a TLSRoute: move it to a separate route";
        let path = FieldPath::field("rules").within("spec");
        faults.push(RouteFault::reference(path, reason::INVALID_BACKEND_REF, message));
        Arc::make_mut(destination).settings.clear();
    }
    TranslatedRules {
        pieces: TlsForwarding {
            forwarding,
            by_server_name,
        },
        faults,
        dropped,
    }
}

fn not_on_a_terminating_listener(listener: &str) -> RouteFault {
    let message = format!(
        "a dynamic resolver needs the SNI of a passthrough connection, but listener {listener} terminates TLS: \
         attach to a listener with tls.mode Passthrough"
    );
    RouteFault::reference(
        FieldPath::field("rules").within("spec"),
        reason::UNSUPPORTED_VALUE,
        message,
    )
}
