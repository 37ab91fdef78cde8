//! A rule's cluster is named after the rule, but its settings can differ between the listeners of one fleet. Each further
//! set of settings gets a cluster of its own, so that the order of listeners doesn't decide which settings apply.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::client_settings::Http1Settings;
use gateway_ir::listener::tcp::TcpRoute;
use gateway_ir::listener::udp::UdpRoute;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::ClusterTrafficFeatures;

use crate::decision::{Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome};
use crate::fleets::fleet::ListenerContext;

/// What a cluster depends on besides its destination.
#[derive(PartialEq)]
#[expect(clippy::large_enum_variant, reason = "only a few exist at a time")]
enum ClusterSettingsKey {
    Http {
        traffic: ClusterTrafficFeatures,
        use_client_protocol: bool,
        http1: Http1Settings,
    },
    /// The route with only its cluster settings, and whether it is closed.
    Tcp(TcpRoute, bool),
    Udp(UdpRoute, bool),
}

/// One cluster: its fleet, its destination under the usual name, its settings, and the listener it is named after unless it is the first.
struct ClusterVariant {
    ir_key: Arc<str>,
    destination: Arc<RouteDestination>,
    settings: ClusterSettingsKey,
    listener: Option<Arc<str>>,
}

/// Renames the clusters of a route whose settings at one listener differ from those at an earlier one.
pub(super) fn separate<'l>(
    parents: &mut [ParentDecision],
    context: impl Fn(&ObjectKey, &str) -> Option<&'l ListenerContext>,
) {
    if parents
        .iter()
        .flat_map(ParentDecision::listeners)
        .filter(|listener| listener.is_attached())
        .nth(1)
        .is_none()
    {
        return;
    }
    let mut variants: Vec<ClusterVariant> = Vec::new();
    for parent in parents {
        let ParentOutcome::Ours {
            ir_key,
            gateway,
            listeners,
            ..
        } = &mut parent.outcome
        else {
            continue;
        };
        for ListenerDecision { ir_name, outcome, .. } in listeners {
            let ListenerOutcome::Attached { routes, layer4, .. } = outcome else {
                continue;
            };
            let mut renamed = |destination: Option<&Arc<RouteDestination>>, settings: ClusterSettingsKey| {
                let destination =
                    destination.filter(|it| it.backend_cluster_refs.is_empty() || !it.settings.is_empty())?;
                let others = || {
                    variants
                        .iter()
                        .filter(|it| it.ir_key == *ir_key && it.destination.name == destination.name)
                };
                if let Some(known) =
                    others().find(|it| it.settings == settings && has_same_endpoints(&it.destination, destination))
                {
                    return Some(renamed_for_listener(destination, known.listener.as_ref()?));
                }
                let listener = others().next().map(|_| Arc::clone(ir_name));
                let variant_destination = listener
                    .as_ref()
                    .map(|listener| renamed_for_listener(destination, listener));
                variants.push(ClusterVariant {
                    ir_key: Arc::clone(ir_key),
                    destination: Arc::clone(destination),
                    settings,
                    listener,
                });
                variant_destination
            };
            let http1 = context(gateway, ir_name).and_then(|listener| listener.http1.as_ref());
            for route in routes {
                if let Some(destination) = renamed(route.destination.as_ref(), http_settings(route, http1)) {
                    Arc::make_mut(route).destination = Some(destination);
                }
            }
            match layer4 {
                Some(Layer4Route::Tcp(route)) => {
                    if let Some(destination) = renamed(route.destination.as_ref(), tcp_settings(route)) {
                        Arc::make_mut(route).destination = Some(destination);
                    }
                }
                Some(Layer4Route::Udp(route)) => {
                    let bare = UdpRoute {
                        destination: None,
                        authorization: None,
                        ..UdpRoute::clone(route)
                    };
                    let settings = ClusterSettingsKey::Udp(bare, is_closed(route.destination.as_deref()));
                    if let Some(destination) = renamed(route.destination.as_ref(), settings) {
                        Arc::make_mut(route).destination = Some(destination);
                    }
                }
                None => {}
            }
        }
    }
}

/// `routingType` can give a rule other endpoints at each listener.
fn has_same_endpoints(one: &RouteDestination, other: &RouteDestination) -> bool {
    let of_other = other.settings.iter().map(|setting| &setting.endpoints);
    one.settings.iter().map(|setting| &setting.endpoints).eq(of_other)
}

fn http_settings(route: &HttpRoute, http1: Option<&Http1Settings>) -> ClusterSettingsKey {
    let Http1Settings {
        enable_trailers,
        preserve_header_case,
        http10,
        ..
    } = http1.cloned().unwrap_or_default();
    ClusterSettingsKey::Http {
        traffic: route
            .traffic
            .as_ref()
            .map(|traffic| traffic.cluster.clone())
            .unwrap_or_default(),
        use_client_protocol: route.use_client_protocol.unwrap_or_default(),
        http1: Http1Settings {
            enable_trailers,
            preserve_header_case,
            http10,
            ..Http1Settings::default()
        },
    }
}

fn tcp_settings(route: &TcpRoute) -> ClusterSettingsKey {
    let bare = TcpRoute {
        destination: None,
        tls: None,
        metadata: None,
        authorization: None,
        stat_name: None,
        ..route.clone()
    };
    ClusterSettingsKey::Tcp(bare, is_closed(route.destination.as_deref()))
}

fn is_closed(destination: Option<&RouteDestination>) -> bool {
    destination.is_none_or(|destination| destination.settings.is_empty())
}

fn renamed_for_listener(destination: &RouteDestination, listener: &str) -> Arc<RouteDestination> {
    let renamed = |name: &str| Arc::from(format!("{name}/listener/{listener}"));
    let mut variant_destination = RouteDestination {
        name: renamed(&destination.name),
        ..destination.clone()
    };
    variant_destination
        .settings
        .iter_mut()
        .for_each(|setting| setting.name = renamed(&setting.name));
    Arc::new(variant_destination)
}
