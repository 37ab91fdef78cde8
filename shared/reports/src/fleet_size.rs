//! What decides the cost of a fleet's proxies: its profile, routes and clusters, and the memory that it has.

use std::collections::BTreeSet;

use gateway_api::envoy_proxy::profile::{ProfileChoice, ProxyProfile};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_infra::memory::{ContainerMemory, envoy_memory};
use gateway_ir::destination::RouteDestination;
use gateway_ir::xds::Xds;
use gateway_pipeline::PipelineOutput;
use gateway_xds::table::ResourceType;

/// The size of one fleet's configuration, and the memory of its proxies.
#[apply(output_struct!)]
pub struct FleetSize {
    /// The Gateways it serves, by `namespace/name`.
    #[serde_with(skip_apply)]
    pub gateways: Vec<String>,
    /// Whether it has the profile `LeanStatistics` or `Lean`.
    pub lean: bool,
    /// Whether an annotation on its EnvoyProxy chooses the profile.
    pub profile_annotated: bool,
    /// The number of its Envoy routes: one for each match of a rule and hostname.
    pub routes: u64,
    /// The number of its clusters.
    pub clusters: u64,
    /// How many clusters it would have less, at most, if routes shared one for each backend.
    pub duplicate_clusters: u64,
    /// The worker threads of a proxy, if its EnvoyProxy sets `concurrency`.
    pub workers: Option<u64>,
    /// The memory request of the Envoy container, if it has one.
    pub memory_request_bytes: Option<u64>,
    /// The memory limit of the Envoy container, if it has one.
    pub memory_limit_bytes: Option<u64>,
    /// Why the request and the limit are unknown, if they are.
    pub why_memory_unknown: Option<String>,
}

/// The size of the fleet `ir_key`; `None` if it has no configuration.
pub(crate) fn fleet_size(output: &PipelineOutput, ir_key: &str, gateways: &[ObjectKey]) -> Option<FleetSize> {
    let fleet = output.translation.fleets.get(ir_key)?;
    let proxy = fleet.infra.proxy.as_ref()?;
    let destinations = route_destinations(output.translation.xds.get(ir_key)?);
    let table = &output.snapshots.get(ir_key)?.table;

    let envoy_proxy = proxy.config.as_deref();
    let concurrency = envoy_proxy.and_then(|envoy_proxy| envoy_proxy.spec.concurrency);
    let class = output.translation.classes.get(&fleet.class);
    let merges_gateways = class.is_some_and(|class| class.merge_gateways);
    let memory = envoy_memory(&fleet.infra, &output.config);
    let why_memory_unknown = memory.as_ref().err().map(ToString::to_string);
    let ContainerMemory { request, limit } = memory.unwrap_or_default();

    Some(FleetSize {
        gateways: gateways.iter().map(ToString::to_string).collect(),
        lean: proxy.profile == ProxyProfile::Lean,
        profile_annotated: envoy_proxy.and_then(ProfileChoice::annotated).is_some(),
        routes: number(destinations.len()),
        clusters: number(table.of(ResourceType::Cluster).len()),
        duplicate_clusters: if merges_gateways {
            0
        } else {
            duplicate_clusters(&destinations)
        },
        workers: concurrency.and_then(|workers| u64::try_from(workers).ok()),
        memory_request_bytes: request,
        memory_limit_bytes: limit,
        why_memory_unknown,
    })
}

/// The destination of each route; `None` for a route that has none.
fn route_destinations(xds: &Xds) -> Vec<Option<&RouteDestination>> {
    let mut destinations = Vec::new();
    for listener in &xds.http {
        destinations.extend(listener.routes.iter().map(|route| route.destination.as_deref()));
    }
    for listener in &xds.tcp {
        destinations.extend(listener.routes.iter().map(|route| route.destination.as_deref()));
    }
    for listener in &xds.udp {
        destinations.extend(listener.route.iter().map(|route| route.destination.as_deref()));
    }
    destinations
}

/// How many more rules have a cluster of their own than there are backends in those clusters.
fn duplicate_clusters(destinations: &[Option<&RouteDestination>]) -> u64 {
    let mut rules = BTreeSet::new();
    let mut backends = BTreeSet::new();
    for destination in destinations.iter().flatten() {
        for setting in &destination.settings {
            if let Some(backend) = &setting.metadata {
                rules.insert(&destination.name);
                backends.insert((&backend.kind, &backend.namespace, &backend.name, &backend.section_name));
            }
        }
    }
    number(rules.len().saturating_sub(backends.len()))
}

fn number(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;

    use super::*;

    /// The size of a fleet with three rules for one Service, and an EnvoyProxy with these annotations and this spec.
    fn size(annotations: &str, spec: &str) -> FleetSize {
        let manifests = gateway_fixtures::with_class(&format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: edge, namespace: shop, annotations: {annotations}}}
spec: {spec}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: shop}}
spec:
  gatewayClassName: eg
  infrastructure: {{parametersRef: {{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}}}
  listeners: [{{name: http, protocol: HTTP, port: 80}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: web, namespace: shop}}
spec:
  parentRefs: [{{name: edge}}]
  rules:
  - {{matches: [{{path: {{value: /a}}}}], backendRefs: [{{name: web, port: 80}}]}}
  - {{matches: [{{path: {{value: /b}}}}], backendRefs: [{{name: web, port: 80}}]}}
  - {{matches: [{{path: {{value: /c}}}}], backendRefs: [{{name: web, port: 80}}]}}
---
apiVersion: v1
kind: Service
metadata: {{name: web, namespace: shop}}
spec: {{clusterIP: 10.0.0.1, ports: [{{name: http, port: 80}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: web, namespace: shop, labels: {{kubernetes.io/service-name: web}}}}
addressType: IPv4
ports: [{{name: http, port: 8080, protocol: TCP}}]
endpoints: [{{addresses: [10.1.0.1]}}]
"
        ));
        let output = gateway_fixtures::translate(decode::manifests("manifests.yaml", &manifests));
        fleet_size(&output, "shop/edge", &[ObjectKey::new("shop", "edge")]).unwrap()
    }

    #[test]
    fn duplicate_clusters_are_those_that_the_lean_profile_saves() {
        let compatible = size("{}", "{}");
        let lean = size("{kubectl-gateway.io/proxy-profile: Lean}", "{}");
        assert!(!compatible.lean && !compatible.profile_annotated, "{compatible:?}");
        assert!(lean.lean && lean.profile_annotated, "{lean:?}");
        assert_eq!((compatible.routes, compatible.duplicate_clusters), (3, 2));
        assert_eq!((lean.clusters, lean.duplicate_clusters), (compatible.clusters - 2, 0));
    }

    #[test]
    fn memory_with_an_unreadable_quantity_is_unknown() {
        let deployment = "{container: {resources: {requests: {memory: 8Ei}, limits: {memory: 1Gi}}}}";
        let spec = format!("{{provider: {{type: Kubernetes, kubernetes: {{envoyDeployment: {deployment}}}}}}}");
        let size = size("{}", &spec);
        assert_eq!((size.memory_request_bytes, size.memory_limit_bytes), (None, None));
        let why = size.why_memory_unknown.unwrap();
        assert!(
            why.starts_with("resources.requests.memory") && why.contains("8Ei"),
            "{why}"
        );
    }

    #[test]
    fn memory_of_pods_without_an_envoy_container_is_unknown() {
        let pods = "{spec: {containers: [{name: proxy, image: envoy}]}}";
        let deployment = format!("{{patch: {{type: JSONMerge, value: {{spec: {{template: {pods}}}}}}}}}");
        let spec = format!("{{provider: {{type: Kubernetes, kubernetes: {{envoyDeployment: {deployment}}}}}}}");
        let why = size("{}", &spec).why_memory_unknown;
        assert_eq!(why.as_deref(), Some("its pods have no container named envoy"));
    }

    #[test]
    fn memory_is_that_of_the_rendered_container() {
        let memory = |deployment: &str| {
            let spec = format!("{{provider: {{type: Kubernetes, kubernetes: {{envoyDeployment: {deployment}}}}}}}");
            let size = size("{}", &spec);
            assert_eq!(size.why_memory_unknown, None);
            (size.memory_request_bytes, size.memory_limit_bytes)
        };
        assert_eq!(memory("{}"), (Some(512 << 20), None));
        assert_eq!(
            memory("{container: {resources: {limits: {memory: 1Gi}}}}"),
            (Some(1 << 30), Some(1 << 30))
        );
        let containers = "[{name: envoy, resources: {requests: {memory: 64Mi}}}]";
        let patched = format!("{{patch: {{value: {{spec: {{template: {{spec: {{containers: {containers}}}}}}}}}}}}}");
        assert_eq!(memory(&patched), (Some(64 << 20), None));
    }
}
