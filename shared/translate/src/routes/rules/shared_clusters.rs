//! `mergeBackends` and the lean profile: routes of one Gateway that refer to the same backend share its cluster, provided
//! they need the same cluster settings. The profile shares only where requests are handled as in a rule's own cluster.

use std::sync::Arc;

use gateway_api::envoy_proxy::MergeBackendsConfig;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_api::kubernetes::service_import::ServiceImport;
use gateway_api::raw_object::RawKind;
use gateway_ir::destination::{BackendCluster, BackendClusterRef, DestinationSetting, RouteDestination};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::mirror::MirrorPolicy;
use gateway_ir::stat_name::without_dots;
use serde_json::Value;

use crate::backends::BackendTarget;
use crate::backends::references::kind;
use crate::fleets::expected_cluster::{ExpectedCluster, expected_cluster};
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::policies::attachment::applied::AppliedPolicy;
use crate::policies::attachment::{grpc_health_check, of_backend, own_cluster};
use crate::routes::scope::RouteScope;

/// A rule's destination when its clusters are shared.
#[derive(Clone, Debug, PartialEq)]
pub struct SharedDestination {
    /// The destination, which refers to the shared clusters.
    pub destination: Arc<RouteDestination>,
    /// The clusters, as this rule would make them.
    pub clusters: Vec<Arc<BackendCluster>>,
}

/// The name of the shared cluster for the backend `target`; `None` if the rule needs its own cluster.
pub fn name(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>, setting: &DestinationSetting) -> Option<Arc<str>> {
    let gateway = scope.gateway?;
    let selector = match &gateway.merge_backends {
        Some(MergeBackendsConfig { selector }) => selector.as_ref(),
        None if is_shared_by_profile(scope, gateway, setting) => None,
        None => return None,
    };

    let gets_traffic = !setting.invalid && setting.weight != Some(0) && !setting.endpoints.is_empty();
    if !gets_traffic || setting.is_dynamic_resolver || setting.is_custom_backend || !target.filters.is_empty() {
        return None;
    }
    // Shared clusters use the Gateway's routing type, so a rule that overrides it can't share.
    if scope.overrides_routing_type() {
        return None;
    }

    let kind = kind(target);
    let key = ObjectKey::new(target.namespace.unwrap_or(&scope.route.namespace), target.name);
    if let Some(selector) = selector
        && !labels(scope, kind, &key).is_some_and(|labels| selector.matches(labels))
    {
        return None;
    }

    let protocol = setting
        .protocol
        .map(|protocol| format!("/{}", protocol.as_str()))
        .unwrap_or_default();
    let port = target.port.unwrap_or(0);
    Some(format!("{kind}/{key}/{port}{protocol}").to_lowercase().into())
}

/// Whether the lean profile lets the route share the cluster of the backend with this `setting`.
fn is_shared_by_profile(scope: &RouteScope<'_, '_>, gateway: &GatewayContext, setting: &DestinationSetting) -> bool {
    let Some(sharing) = &gateway.lean_sharing else {
        return false;
    };
    // A GRPCRoute would get a cluster of the same name that doesn't force HTTP/1.1.
    let is_ambiguous = setting.force_http1_upstream && setting.speaks_http2();
    // The listener names the cluster of a TCP, TLS or UDP route, so it would drain when a policy ends the sharing.
    scope.kind.is_http() && !sharing.except.contains(scope.route) && !is_ambiguous
}

/// The labels of the backend `key`; `None` if it doesn't exist.
fn labels<'a>(scope: &RouteScope<'_, 'a>, kind: &str, key: &ObjectKey) -> Option<&'a Labels> {
    let metadata = match kind {
        Service::KIND => &scope.view.service(key)?.metadata,
        ServiceImport::KIND => &scope.view.service_import(key)?.metadata,
        _ => &scope.view.backend(key)?.metadata,
    };
    Some(&metadata.labels)
}

/// Whether the backends of one rule must stay in one cluster: for failover, consistent hashing or session persistence.
/// The lean profile always keeps them there, so that retries and unhealthy endpoints move requests between them.
pub fn need_single_cluster(
    scope: &RouteScope<'_, '_>,
    settings: &[DestinationSetting],
    has_session_persistence: bool,
) -> bool {
    if has_session_persistence || settings.iter().any(|setting| setting.priority.is_some()) {
        return true;
    }
    let Some(context) = scope.gateway else {
        return false;
    };
    if context.lean_sharing.is_some() {
        return true;
    }
    if !context
        .traffic
        .as_ref()
        .is_some_and(|traffic| is_hashed(&traffic.policy.spec))
    {
        return false;
    }
    let conventions = scope
        .view
        .conventions(Some(&context.gateway), context.envoy_proxy.as_deref());
    !conventions.hashed_backends_merge
}

fn is_hashed(spec: &Value) -> bool {
    spec.pointer("/loadBalancer/type").and_then(Value::as_str) == Some("ConsistentHash")
}

/// The destination, with each setting that has an entry in `names` replaced by a reference to that shared cluster.
pub fn shared(
    scope: &RouteScope<'_, '_>,
    destination: &RouteDestination,
    names: &[Option<Arc<str>>],
) -> Option<SharedDestination> {
    if names.iter().all(Option::is_none) {
        return None;
    }

    let mut rewritten = RouteDestination {
        settings: Vec::new(),
        ..destination.clone()
    };
    let mut clusters: Vec<Arc<BackendCluster>> = Vec::new();
    for (setting, name) in destination.settings.iter().zip(names) {
        let Some(name) = name else {
            rewritten.settings.push(setting.clone());
            continue;
        };
        if !clusters.iter().any(|cluster| cluster.name == *name) {
            clusters.push(Arc::new(shared_cluster(scope, name, setting)));
        }
        let uses_http3 = clusters
            .iter()
            .any(|cluster| cluster.name == *name && uses_http3(cluster));
        rewritten.backend_cluster_refs.push(BackendClusterRef {
            name: Arc::clone(name),
            http3: uses_http3,
            weight: setting.weight,
        });
    }
    Some(SharedDestination {
        destination: Arc::new(rewritten),
        clusters,
    })
}

/// For each mirror whose backend has a policy: a cluster with the settings that the backend's shared cluster has. It is
/// named after the mirror's setting, and is no other's, so that copies use up no limit of real requests.
pub(super) fn of_mirrors(scope: &RouteScope<'_, '_>, mirrors: &[MirrorPolicy]) -> Vec<Arc<BackendCluster>> {
    let mut clusters = Vec::new();
    for setting in mirrors.iter().flat_map(|mirror| &mirror.destination.settings) {
        let Some(backend) = setting.metadata.as_deref() else {
            continue;
        };
        let target = BackendTarget {
            group: None,
            kind: Some(&backend.kind),
            name: &backend.name,
            namespace: Some(&backend.namespace),
            port: None,
            weight: None,
            filters: &[],
        };
        if name(scope, &target, setting).is_none() {
            continue;
        }
        let cluster = shared_cluster(scope, &setting.name, setting);
        if cluster.traffic.is_some() {
            clusters.push(Arc::new(BackendCluster {
                stat_name: None,
                ..cluster
            }));
        }
    }
    clusters
}

/// Sends `mirror` to its cluster from [`of_mirrors`], if that is among `clusters`.
pub(in crate::routes) fn use_for_mirror(clusters: &[Arc<BackendCluster>], mirror: &mut MirrorPolicy) {
    let Some(setting) = mirror.destination.settings.first() else {
        return;
    };
    if let Some(cluster) = clusters.iter().find(|cluster| cluster.name == setting.name) {
        let reference = BackendClusterRef {
            name: Arc::clone(&cluster.name),
            http3: uses_http3(cluster),
            weight: setting.weight,
        };
        mirror.destination = Arc::new(RouteDestination {
            name: Arc::clone(&cluster.name),
            backend_cluster_refs: vec![reference],
            ..RouteDestination::default()
        });
    }
}

/// The shared cluster `name` for a backend, with the policy on that backend applied.
fn shared_cluster(scope: &RouteScope<'_, '_>, name: &Arc<str>, setting: &DestinationSetting) -> BackendCluster {
    let mut cluster = BackendCluster {
        name: Arc::clone(name),
        stat_name: stat_name(scope, setting),
        metadata: setting.metadata.clone(),
        // The weight belongs to each reference, not to the shared cluster.
        setting: Some(DestinationSetting {
            name: Arc::clone(name),
            weight: None,
            ..setting.clone()
        }),
        traffic: None,
        use_client_protocol: None,
    };
    if let Some(gateway) = scope.gateway {
        of_backend::apply_to_cluster(scope.view, gateway, &mut cluster);
    }
    cluster
}

fn uses_http3(cluster: &BackendCluster) -> bool {
    cluster.traffic.as_ref().is_some_and(|traffic| traffic.http3.is_some())
}

/// `namespace/name` of the backend, if the EnvoyProxy sets `clusterStatName`. Its pattern describes a rule, and a shared
/// cluster belongs to none.
fn stat_name(scope: &RouteScope<'_, '_>, setting: &DestinationSetting) -> Option<Arc<str>> {
    let metrics = scope.envoy_proxy()?.telemetry.as_ref()?.metrics.as_ref()?;
    if metrics.cluster_stat_name.as_ref()?.is_empty() {
        return None;
    }
    let backend = setting.metadata.as_ref()?;
    Some(format!("{}/{}", backend.namespace, without_dots(&backend.name)).into())
}

/// Whether a rule with these effective policies needs cluster settings that differ from the Gateway's.
pub fn needs_own_clusters(listener: &ListenerContext, policies: &[Arc<AppliedPolicy>]) -> bool {
    if listener.shapes_clusters {
        return true;
    }
    for applied in policies {
        if grpc_health_check::refusal(applied).is_some() {
            return true;
        }
        let has_cluster_settings = applied.policy.kind == RawKind::BackendTrafficPolicy && applied.shapes_clusters;
        let is_inherited = listener
            .above
            .iter()
            .any(|inherited| inherited.policy.id == applied.policy);
        if has_cluster_settings && !is_inherited {
            return true;
        }
    }
    false
}

/// Whether the authorization rules of these policies would stop matching in the shared clusters of `mergeBackends`.
pub(crate) fn is_authorized_by_own_cluster(policies: &[Arc<AppliedPolicy>]) -> bool {
    policies
        .iter()
        .any(|applied| expected_cluster(&applied.authorization_expressions()) == ExpectedCluster::Own)
}

/// Whether a rule with these IR routes and effective policies would act differently in the lean profile's shared cluster.
pub(crate) fn differs_from_lean_cluster(
    gateway: &GatewayContext,
    listener: &ListenerContext,
    routes: &[HttpRoute],
    policies: &[Arc<AppliedPolicy>],
) -> bool {
    own_cluster::sharing_obstacle(gateway, listener, routes, policies).is_some()
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_resources::{Resources, decode};

    use crate::translate::{Translation, TranslationCache, translate};

    const EDGE: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: merging, namespace: shop}
spec: {mergeBackends: {selector: {matchLabels: {tier: back}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: merging}}
  listeners: [{name: a, protocol: HTTP, port: 80}, {name: b, protocol: HTTP, port: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop, labels: {tier: back}}
spec: {ports: [{name: http, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.0.0.1]}]
"#;

    /// An HTTPRoute with one rule and these backendRefs.
    fn route(name: &str, refs: &str) -> String {
        format!(
            "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{parentRefs: [{{name: edge}}], rules: [{{matches: [{{path: {{value: /{name}}}}}], backendRefs: [{refs}]}}]}}\n"
        )
    }

    /// A BackendTrafficPolicy on this object with these settings.
    fn policy(target: &str, settings: &str) -> String {
        format!(
            "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
             metadata: {{name: p, namespace: shop}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {settings}}}\n"
        )
    }

    fn translated(more: &[String]) -> Translation {
        let decoded = decode::manifests("test.yaml", &format!("{EDGE}{}", more.concat()));
        assert_eq!(decoded.errors, []);
        let resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
        translate(&resources, &Config::default(), &mut TranslationCache::default())
    }

    /// The clusters that are shared, and for each route of the first listener those it refers to and its own backends.
    fn clusters(more: &[String]) -> (Vec<String>, Vec<(usize, usize)>) {
        let translation = translated(more);
        let xds = &translation.xds["shop/edge"];
        let names = xds
            .backend_clusters
            .iter()
            .map(|cluster| cluster.name.to_string())
            .collect();
        let destinations = xds.http[0].routes.iter().filter_map(|route| route.destination.as_ref());
        (
            names,
            destinations
                .map(|destination| (destination.backend_cluster_refs.len(), destination.settings.len()))
                .collect(),
        )
    }

    const CART: &str = "{name: cart, port: 80}";

    #[test]
    fn routes_to_one_backend_share_its_cluster() {
        let routes = [route("one", CART), route("two", CART)];
        assert_eq!(
            clusters(&routes),
            (vec!["service/shop/cart/80/http".to_owned()], vec![(1, 0), (1, 0)])
        );
        let unlabelled = EDGE.replace(", labels: {tier: back}", "");
        let service = unlabelled
            .split("---")
            .find(|document| document.contains("kind: Service"))
            .unwrap();
        let [one, two] = routes;
        assert_eq!(
            clusters(&[one, two, format!("---{service}")]),
            (vec![], vec![(0, 1), (0, 1)]),
            "by selector"
        );
    }

    #[test]
    fn route_or_listener_with_own_cluster_settings_gets_its_own_cluster() {
        let routes = || vec![route("one", CART), route("two", CART)];
        let with = |policy: String| clusters(&[routes(), vec![policy]].concat()).1;
        let timeout = "timeout: {tcp: {connectTimeout: 1s}}";
        assert_eq!(with(policy("kind: HTTPRoute, name: one", timeout)), [(0, 1), (1, 0)]);
        // An unmerged policy overrides the Gateway's settings, even if there are none.
        assert_eq!(
            with(policy("kind: HTTPRoute, name: one", "retry: {}")),
            [(0, 1), (1, 0)]
        );
        assert_eq!(
            with(policy("kind: HTTPRoute, name: one", "retry: {}, mergeType: JSONMerge")),
            [(1, 0), (1, 0)]
        );
        assert_eq!(
            with(policy(
                "kind: HTTPRoute, name: two",
                "routingType: Service, mergeType: JSONMerge"
            ))
            .len(),
            2
        );
        assert_eq!(
            with(policy("kind: Gateway, name: edge, sectionName: a", timeout)),
            [(0, 1), (0, 1)]
        );
        assert_eq!(
            with(policy("kind: Gateway, name: edge, sectionName: b", timeout)),
            [(1, 0), (1, 0)]
        );
    }

    #[test]
    fn gateway_policy_cluster_settings_apply_to_shared_clusters() {
        let timeout = "timeout: {tcp: {connectTimeout: 1s}, http: {requestTimeout: 2s, connectionIdleTimeout: 3s}}";
        let translation = translated(&[route("one", CART), policy("kind: Gateway, name: edge", timeout)]);
        let cluster = &translation.xds["shop/edge"].backend_clusters[0];
        let timeout = cluster.traffic.as_ref().unwrap().timeout.as_ref().unwrap();
        assert!(timeout.tcp.as_ref().unwrap().connect_timeout.is_some());
        let http = timeout.http.as_ref().unwrap();
        assert!(
            http.cluster.connection_idle_timeout.is_some() && http.request_timeout.is_none(),
            "requests have theirs"
        );
        assert_eq!(cluster.setting.as_ref().unwrap().weight, None);
    }

    const POLICY_SETTINGS: &[&str] = &[
        "retry: {}",
        "retry: {}, mergeType: JSONMerge",
        "timeout: {tcp: {connectTimeout: 1s}}, mergeType: JSONMerge",
        "routingType: Service, mergeType: JSONMerge",
        "useClientProtocol: true, mergeType: JSONMerge",
        "loadBalancer: {type: Random}",
    ];

    proptest::proptest! {
        /// A shared cluster equals the one that each of its routes would get alone, whichever route creates it.
        #[test]
        fn shared_clusters_with_the_same_name_have_the_same_settings(
            users in proptest::collection::vec((0..4, proptest::option::of(proptest::sample::select(POLICY_SETTINGS))), 2..5),
            above in proptest::sample::select(&["retry: {}", "circuitBreaker: {maxConnections: 7}"][..]),
        ) {
            let above = policy("kind: Gateway, name: edge", above);
            let users = users.iter().enumerate().map(|(index, (weight, setting_yaml))| {
                let own = setting_yaml.map(|setting_yaml| policy(&format!("kind: HTTPRoute, name: r{index}"), setting_yaml)).unwrap_or_default();
                route(&format!("r{index}"), &format!("{{name: cart, port: 80, weight: {weight}}}"))
                    + &own.replace("name: p,", &format!("name: p{index},"))
            });
            let shared = |users: String| translated(&[above.clone(), users]).xds["shop/edge"].backend_clusters.clone();
            let together = shared(users.clone().collect());
            for cluster in users.flat_map(shared) {
                let named_so: Vec<_> = together.iter().filter(|other| other.name == cluster.name).collect();
                proptest::prop_assert_eq!(named_so, [&cluster]);
            }
        }
    }
}
