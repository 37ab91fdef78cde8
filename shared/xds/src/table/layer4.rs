//! Brings the cached resources of TCP routes and UDP listeners up to date.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use gateway_ir::xds::Xds;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::cache::{BuiltResources, Layer4State, XdsBuildCache};
use super::changes::ContributionChanges;
use super::resources::ResourceCollector;
use crate::listener::tcp::{TcpContext, add_tcp_resources};
use crate::listener::udp::add_udp;
use crate::options::XdsBuildOptions;
use crate::problem::XdsProblem;

/// Rebuilds what has changed. Without `same_inputs`, a fleet-wide setting has changed, so that is everything.
pub(crate) fn update_layer4(
    ir: &Xds,
    options: &XdsBuildOptions,
    same_inputs: bool,
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) {
    let context = TcpContext::new(ir, options);

    let mut tcp_routes = Vec::new();
    for listener in &ir.tcp {
        for route in &listener.routes {
            tcp_routes.push((FxBuildHasher.hash_one((&listener.core.name, &route.name)), route));
        }
    }
    update_states(
        &mut cache.tcp_routes,
        tcp_routes,
        same_inputs,
        changes,
        |route, resources, problems| {
            add_tcp_resources(route, &context, resources, problems);
        },
    );

    let mut udp_listeners = Vec::new();
    for listener in &ir.udp {
        udp_listeners.push((FxBuildHasher.hash_one(&listener.core.name), listener));
    }
    update_states(
        &mut cache.udp_listeners,
        udp_listeners,
        same_inputs,
        changes,
        |listener, resources, problems| {
            add_udp(listener, &context, options, resources, problems);
        },
    );
}

/// Makes `states` those of `sources`, each of which comes with its key. `add` builds one.
fn update_states<S: Clone + PartialEq>(
    states: &mut Vec<Layer4State<S>>,
    sources: Vec<(u64, &S)>,
    same_inputs: bool,
    changes: &mut ContributionChanges,
    add: impl Fn(&S, &mut ResourceCollector, &mut Vec<XdsProblem>),
) {
    let mut previous = FxHashMap::default();
    previous.reserve(states.len());
    for state in states.drain(..) {
        if let Some(namesake) = previous.insert(state.key, state) {
            changes.removed.extend(namesake.built.contributions);
        }
    }

    for (key, source) in sources {
        match previous.remove(&key) {
            Some(state) if same_inputs && *state.source == *source => states.push(state),
            outdated => {
                let mut resources = ResourceCollector::default();
                let mut problems = Vec::new();
                add(source, &mut resources, &mut problems);

                let built = BuiltResources::new(resources, problems);
                changes.replace(outdated.map(|state| state.built).unwrap_or_default(), &built);
                let source = Arc::new(source.clone());
                states.push(Layer4State { key, source, built });
            }
        }
    }

    for deleted in previous.into_values() {
        changes.removed.extend(deleted.built.contributions);
    }
}
