//! Translates one Route within its limits, or refuses it.

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{ObjectMeta, Timestamp};
use gateway_resources::Resources;

use crate::budget::cost::Cost;
use crate::budget::limits::{LimitScope, Limits};
use crate::budget::meter::Meter;
use crate::budget::refusal::{self, Overrun};
use crate::budget::stand_in::{self, StandInBudget};
use crate::budget::sums::{Claim, Usage};
use crate::decision::{RouteFragment, RouteKind};
use crate::engine::assembly::RouteId;
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::parent::{Parent, ParentKind};
use crate::routes::http::request_route;
use crate::routes::rules::route_fault::RuleFault;
use crate::routes::tcp::tcp_route;
use crate::routes::tls::tls_route;
use crate::routes::udp::udp_route;

/// A translated Route.
pub(crate) struct Admission {
    pub(crate) fragment: RouteFragment,
    /// Those of its faults that fail no request.
    pub(crate) tolerated_faults: Vec<RuleFault>,
    pub(crate) claim: Claim,
    /// The cost of what is served: the Route, or its stand-in.
    pub(crate) cost: Cost,
}

/// When a Route was created, and the lowest limits of its GatewayClasses; `None` if it doesn't exist.
pub(crate) fn age_and_limits(
    view: &TrackedResources<'_>,
    resources: &Resources,
    id: &RouteId,
) -> Option<(Option<Timestamp>, Limits)> {
    let (metadata, parents) = metadata_and_parents(resources, id)?;
    let of_parents = parents
        .iter()
        .filter_map(|parent| parent_gateway(view, parent, &id.key.namespace))
        .map(|context| view.limits(&context.gateway));
    let lowest = of_parents.reduce(|limits, other| limits.combine(other, u64::min));
    Some((metadata.creation_timestamp, lowest.unwrap_or_else(|| Limits::of(None))))
}

pub(crate) fn metadata_and_parents<'r>(
    resources: &'r Resources,
    id: &RouteId,
) -> Option<(&'r ObjectMeta, &'r [ParentReference])> {
    macro_rules! look_up {
        ($routes:ident) => {{
            let route = resources.$routes().get(&id.key)?;
            Some((&route.metadata, &route.spec.parent_refs))
        }};
    }
    match id.kind {
        RouteKind::Http => look_up!(http_routes),
        RouteKind::Grpc => look_up!(grpc_routes),
        RouteKind::Tls => look_up!(tls_routes),
        RouteKind::Tcp => look_up!(tcp_routes),
        RouteKind::Udp => look_up!(udp_routes),
    }
}

/// The Gateway of ours that a parentRef in `namespace` names, directly or through a ListenerSet.
pub(crate) fn parent_gateway<'a>(
    view: &TrackedResources<'a>,
    reference: &ParentReference,
    namespace: &str,
) -> Option<&'a GatewayContext> {
    let parent = Parent::from_reference(reference, namespace)?;
    let gateway = match parent.kind {
        ParentKind::Gateway => parent.key,
        ParentKind::ListenerSet => view.listener_set(&parent.key)?.gateway()?,
    };
    Some(view.attachment(&gateway)?)
}

/// Translates a Route whose namespace has this `room` left; `None` if it doesn't exist.
pub(crate) fn admit(
    view: &TrackedResources<'_>,
    resources: &Resources,
    id: &RouteId,
    room: Usage,
) -> Option<Admission> {
    let (_, limits) = age_and_limits(view, resources, id)?;
    let (mut fragment, meter) = metered(view, resources, id, Meter::new(limits, Some(room.served)))?;
    let tolerated_faults = view.take_tolerated_faults();
    let cost = meter.total();

    let mut claim = Claim::default();
    let usage = Usage {
        served: meter.namespace_share(),
        stand_ins: Cost::ZERO,
    };
    let (scope, quantity) = if let Some(quantity) = cost.excess(limits.route) {
        (LimitScope::Route, quantity)
    } else if let Err(quantity) = claim.request(usage, room) {
        (LimitScope::Namespace, quantity)
    } else {
        return Some(Admission {
            fragment,
            tolerated_faults,
            claim,
            cost,
        });
    };

    // The decisions must not depend on how many parents had room.
    if meter.has_expanded() {
        (fragment, _) = metered(view, resources, id, Meter::new(limits, None))?;
    }
    let overrun = Overrun {
        scope,
        quantity,
        cost,
        limits,
    };
    refusal::record(resources, &mut fragment, overrun, &meter.largest_source(quantity));

    let budget = StandInBudget {
        limits,
        room,
        claim: &mut claim,
    };
    let cost = match id.kind {
        RouteKind::Http => stand_in::close_requests(view, resources.http_routes().get(&id.key)?, &mut fragment, budget),
        RouteKind::Grpc => stand_in::close_requests(view, resources.grpc_routes().get(&id.key)?, &mut fragment, budget),
        RouteKind::Tls | RouteKind::Tcp | RouteKind::Udp => stand_in::close_connections(&mut fragment),
    };
    Some(Admission {
        fragment,
        tolerated_faults,
        claim,
        cost,
    })
}

/// Translates a Route with `meter`. The fragment must not be served unless the meter is within its limits.
fn metered(
    view: &TrackedResources<'_>,
    resources: &Resources,
    id: &RouteId,
    meter: Meter,
) -> Option<(RouteFragment, Meter)> {
    let RouteId { kind, key } = id;
    *view.meter() = meter;
    let fragment = match kind {
        RouteKind::Http => request_route(view, *kind, resources.http_routes().get(key)?),
        RouteKind::Grpc => request_route(view, *kind, resources.grpc_routes().get(key)?),
        RouteKind::Tls => tls_route(view, resources.tls_routes().get(key)?),
        RouteKind::Tcp => tcp_route(view, resources.tcp_routes().get(key)?),
        RouteKind::Udp => udp_route(view, resources.udp_routes().get(key)?),
    };
    Some((fragment, std::mem::replace(&mut view.meter(), Meter::unlimited())))
}
