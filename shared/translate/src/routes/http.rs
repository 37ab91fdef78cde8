//! Translates one HTTPRoute or GRPCRoute into its fragment.

use std::sync::Arc;

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::kubernetes::metadata::Object;

use crate::decision::{ListenerOutcome, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::routes::fan_out::{FanOut, ListenerRulePolicies};
use crate::routes::filters::backend_priority;
use crate::routes::fragment::{RouteInput, fragment};
use crate::routes::matches::RequestMatch;
use crate::routes::rules::{rule_of, rules, shared_clusters};

/// Translates a route into its decisions and IR.
pub fn request_route<M: RequestMatch>(
    view: &TrackedResources<'_>,
    kind: RouteKind,
    route: &Arc<RequestRoute<M>>,
) -> RouteFragment
where
    RequestRoute<M>: Object,
{
    let names: Vec<Option<&str>> = route.spec.rules.iter().map(|rule| rule.name.as_deref()).collect();
    let input = RouteInput {
        kind,
        key: &route.key(),
        metadata: &route.metadata,
        parents: &route.spec.parent_refs,
        hostnames: &route.spec.hostnames,
        rules: &names,
    };
    let mut translated = fragment(
        view,
        &input,
        |scope| rules(scope, route),
        |translated, gateway, listeners| {
            let mut fan_out = FanOut::new(translated);
            for decision in listeners {
                let context = gateway.and_then(|gateway| gateway.listener(&decision.ir_name));
                let is_apart = |rule: usize| {
                    let policies = decision.policies.get(rule).map(Vec::as_slice).unwrap_or_default();
                    context.is_some_and(|context| shared_clusters::needs_own_clusters(context, policies))
                };
                let sharing = translated
                    .iter()
                    .enumerate()
                    .filter_map(|(rule, it)| Some((rule, it.shared.as_ref()?)));
                let (apart, sharing): (Vec<_>, Vec<_>) = sharing.partition(|(rule, _)| is_apart(*rule));
                let policies = ListenerRulePolicies {
                    closed: decision.closed.iter().map(|closed| closed.rule).collect(),
                    counting: &decision.policies,
                    apart: apart.into_iter().map(|(rule, _)| rule).collect(),
                };
                let ListenerOutcome::Attached {
                    hostnames,
                    listener_ready,
                    routes,
                    layer4: _,
                } = &mut decision.outcome
                else {
                    continue;
                };
                let built = fan_out.on(hostnames, decision.port, policies);
                if *listener_ready {
                    *routes = built;
                    decision.clusters = sharing
                        .into_iter()
                        .flat_map(|(_, shared)| shared.clusters.clone())
                        .collect();
                } else {
                    decision.has_unserved_protection =
                        built.iter().any(|route| route.is_protected() || route.may_be_closed());
                }
            }
            None
        },
    );
    for parent in &mut translated.parents {
        let routes = parent.attachments().flat_map(|(_, _, routes)| routes).map(Arc::as_ref);
        let found = backend_priority::ineffective(view, &translated.key.namespace, &route.spec.rules, routes, rule_of);
        parent.ineffective_priorities = found;
    }
    translated
}
