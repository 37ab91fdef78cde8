//! The configuration of the rate limit service, and which translations change it.

use std::collections::BTreeSet;
use std::sync::Arc;

use envoy_types::pb::google::protobuf::Any;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::rate_limit::GlobalRateLimit;
use gateway_translate::decision::{ListenerDecision, ParentDecision, RouteFragment};
use gateway_translate::translate::Translation;
use gateway_xds::rate_limit_service::{DescriptorLimits, DescriptorPath, encode_domains};
use imbl::ordmap::DiffItem;
use tokio::sync::watch;
use xxhash_rust::xxh3::Xxh3;

/// Identifies a rule, whatever its limit. It is the same on all agents.
pub type RateLimitRuleId = u64;

/// The rules of one configuration.
pub type RateLimitRuleIds = BTreeSet<RateLimitRuleId>;

/// The limits to enforce. Equal configurations have equal versions on all agents.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimitConfiguration {
    /// Its version.
    pub version: String,
    /// A resource for each domain.
    pub domains: Vec<Any>,
    /// The rules in those.
    pub rules: Arc<RateLimitRuleIds>,
}

impl RateLimitConfiguration {
    /// The configuration with `limits`.
    pub fn new(limits: &DescriptorLimits) -> Self {
        let domains = encode_domains(limits);
        let mut hash = Xxh3::new();
        for domain in &domains {
            hash.update(&domain.value);
        }
        Self {
            version: format!("{:016x}", hash.digest()),
            domains,
            rules: Arc::new(limits.keys().map(rule_id).collect()),
        }
    }
}

/// The ID of the rule at `path`.
pub(super) fn rule_id(path: &DescriptorPath) -> RateLimitRuleId {
    let mut hash = Xxh3::new();
    hash.update(path.domain.as_bytes());
    for (key, value) in &path.entries {
        for text in [key.as_str(), value.as_deref().unwrap_or_default()] {
            hash.update(b"\0");
            hash.update(text.as_bytes());
        }
    }
    hash.digest()
}

/// Whether the two translations may have different configurations. It takes time in proportion to their difference.
pub(super) fn limits_may_differ(before: &Translation, after: &Translation) -> bool {
    if !has_same_listeners(before, after) {
        return true;
    }
    before.routes.diff(&after.routes).any(|item| match item {
        DiffItem::Add(_, route) | DiffItem::Remove(_, route) => global_limits(route).next().is_some(),
        DiffItem::Update {
            old: (_, old),
            new: (_, new),
        } => global_limits(old).ne(global_limits(new)),
    })
}

/// Whether all fleets have the same listeners in both translations, compared by pointer.
fn has_same_listeners(before: &Translation, after: &Translation) -> bool {
    let mut pairs = before.fleets.values().zip(after.fleets.values());
    before.fleets.len() == after.fleets.len() && pairs.all(|(old, new)| Arc::ptr_eq(&old.frame, &new.frame))
}

/// A global rate limit, with the names of its listener and its IR route.
#[derive(PartialEq)]
struct RouteLimit<'r> {
    listener: &'r str,
    route: &'r str,
    limit: &'r GlobalRateLimit,
}

impl<'r> RouteLimit<'r> {
    fn find(listener: &'r ListenerDecision, route: &'r HttpRoute) -> Option<Self> {
        let rate_limit = route.traffic.as_ref()?.rate_limit.as_ref()?;
        Some(Self {
            listener: &listener.ir_name,
            route: &route.name,
            limit: rate_limit.global.as_ref()?,
        })
    }
}

/// The global rate limits of a route, on all its listeners.
fn global_limits(route: &RouteFragment) -> impl Iterator<Item = RouteLimit<'_>> {
    let attachments = route.parents.iter().flat_map(ParentDecision::attachments);
    attachments
        .flat_map(|(listener, _, routes)| routes.iter().filter_map(move |route| RouteLimit::find(listener, route)))
}

/// The current configuration, for the server; `None` before the first.
pub type ConfigurationWatch = watch::Receiver<Option<Arc<RateLimitConfiguration>>>;

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;
    use gateway_xds::rate_limit_service::descriptor_limits;
    use proptest::prelude::*;

    use super::*;

    const SETTINGS: &str = "\
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
rateLimit: {backend: {type: Redis, redis: {url: 'redis:6379'}}}";
    const BASE: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.0.0.1, ports: [{port: 80}]}";

    /// One of three values for each of the listener, the endpoint, two routes and two policies.
    type State = [u8; 6];

    fn manifests([listener, endpoint, limited, other, route_limit, gateway_limit]: State) -> String {
        let route = |name: &str, value: u8| {
            format!(
                "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: shop}}\n\
                 spec: {{parentRefs: [{{name: edge}}], hostnames: [{name}{value}.example], \
                 rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]}}"
            )
        };
        let policy = |kind: &str, name: &str, requests: u8| {
            format!(
                "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
                 metadata: {{name: {name}, namespace: shop}}\n\
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: {kind}, name: {name}}}], \
                 rateLimit: {{global: {{rules: [{{limit: {{requests: {requests}, unit: Second}}}}]}}}}}}"
            )
        };
        let documents = [
            Some(BASE.to_owned()),
            Some(format!(
                "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: edge, namespace: shop}}\n\
                 spec: {{gatewayClassName: eg, listeners: [{{name: http{listener}, port: 80, protocol: HTTP}}]}}"
            )),
            Some(format!(
                "apiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\n\
                 metadata: {{name: cart, namespace: shop, labels: {{kubernetes.io/service-name: cart}}}}\n\
                 addressType: IPv4\nports: [{{port: 80}}]\nendpoints: [{{addresses: [10.1.0.1{endpoint}]}}]"
            )),
            (limited > 0).then(|| route("limited", limited)),
            (other > 0).then(|| route("other", other)),
            (route_limit > 0).then(|| policy("HTTPRoute", "limited", route_limit)),
            (gateway_limit > 0).then(|| policy("Gateway", "edge", gateway_limit)),
        ];
        documents.into_iter().flatten().collect::<Vec<_>>().join("\n---\n")
    }

    /// Whether the change is taken to affect the limits, and whether it does.
    fn predicted_and_actual(before: State, after: State) -> (bool, bool) {
        let settings = Config::new(&decode::config("test", SETTINGS).unwrap().config);
        let config = Config {
            input_lacks_control_plane: true,
            ..settings
        };
        let mut cache = pipeline::Cache::default();
        let [before, after] = [before, after].map(|state| {
            let objects = decode::manifests("test", &manifests(state)).objects;
            pipeline::run(
                &objects.into_iter().map(|found| found.object).collect(),
                &config,
                &mut cache,
            )
            .translation
        });
        let limits = |translation: &Translation| descriptor_limits(translation.xds.values().flat_map(|ir| &ir.http));
        (limits_may_differ(&before, &after), limits(&before) != limits(&after))
    }

    #[test]
    fn endpoints_and_unlimited_routes_do_not_rebuild_the_configuration() {
        assert_eq!(
            predicted_and_actual([0, 0, 1, 1, 1, 0], [0, 1, 1, 2, 1, 0]),
            (false, false)
        );
        assert_eq!(
            predicted_and_actual([0, 0, 1, 1, 1, 0], [0, 0, 1, 1, 2, 0]),
            (true, true)
        );
    }

    proptest! {
        #[test]
        fn change_that_alters_the_configuration_is_never_skipped(
            before in proptest::array::uniform6(0..3_u8),
            (index, value) in (0..6_usize, 0..3_u8),
        ) {
            let mut after = before;
            *after.get_mut(index).unwrap() = value;
            prop_assert_ne!(predicted_and_actual(before, after), (false, true));
        }
    }
}
