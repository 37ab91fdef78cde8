//! The layers of the one rule and the one listener that a traced request passes.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::{ParentOutcome, RouteFragment};

use super::facts::requests::RuleId;
use super::facts::{ExplainContext, provenance};
use super::findings::ROUTES_FAIL;
use super::layers::warming;
use super::report::{Layer, LayerName};
use super::subjects::{listener, route, rule};

/// The layers of the rule `index` of a Route, as if the Route were attached to one listener of the fleet `ir_key` only.
/// That is the listener with the IR name `listener`, if the Route is attached to it.
pub(crate) fn of_rule(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    index: usize,
    ir_key: &str,
    listener: &str,
) -> Vec<Layer> {
    let at = |is_meant: &dyn Fn(&str) -> bool| {
        route.parents.iter().find_map(|parent| {
            let mut parent = parent.clone();
            let ParentOutcome::Ours {
                ir_key: key, listeners, ..
            } = &mut parent.outcome
            else {
                return None;
            };
            listeners.retain(|it| **key == *ir_key && it.is_attached() && is_meant(&it.ir_name));
            (!listeners.is_empty()).then_some(parent)
        })
    };
    let Some(parent) = at(&|name| name == listener).or_else(|| at(&|_| true)) else {
        return Vec::new();
    };
    let mut whole = route::layers(context, route, &[&parent]);
    let has_several_rules = route.kind.is_http() && parent.rules > 1;
    if !has_several_rules {
        return whole;
    }
    whole.retain(|layer| layer.name != LayerName::Warming);
    let mut layers = rule::layers(context, route, std::slice::from_ref(&parent), &whole, index);
    let mut generated = provenance::of_route(context, &[&parent]);
    let own = provenance::of_rule(route, index);
    for (ir_key, generated) in &mut generated {
        let own = own.get(ir_key);
        generated
            .routes
            .retain(|name| RuleId::parse(name).is_some_and(|(_, rule)| rule == index));
        generated
            .clusters
            .retain(|name| own.is_some_and(|own| own.clusters.contains(name)));
        generated.counted &= own.is_some_and(|own| own.counted);
    }
    layers.push(warming::layer(
        context,
        &context.subject(route.kind.kind(), &route.key),
        &generated,
    ));
    layers
}

/// The layers of the listener of `gateway` with the IR name `name`, without the findings about its Routes.
pub(crate) fn of_listener(context: &ExplainContext<'_>, gateway: &ObjectKey, name: &str) -> Vec<Layer> {
    let gateway = context.outcome.translation.gateway(gateway);
    let layers = gateway.and_then(|gateway| Some(listener::layers(context, gateway, gateway.listener(name)?)));
    let mut layers = layers.unwrap_or_default();
    layers
        .iter_mut()
        .for_each(|layer| layer.findings.retain(|finding| finding.code != ROUTES_FAIL.code()));
    layers
}
