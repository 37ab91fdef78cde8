//! Fleet resources that belong to no route: the readiness listener, log and trace collectors, the proxies' own cluster
//! and certificate.

use gateway_ir::destination::{BackendCluster, RouteDestination};
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::traffic::load_balancer::{LeastRequest, LoadBalancer, PreferLocalZone};
use gateway_ir::xds::{GlobalResources, Xds};

use super::cluster::dns::ip_family;
use super::cluster::source::{ClusterSource, ClusterTraffic};
use super::cluster::{add_cluster, empty};
use super::listener::ready::ready_listener;
use super::options::XdsBuildOptions;
use super::problem::{BuildError, XdsProblem};
use super::table::ResourceType;
use super::table::resources::ResourceCollector;
use super::telemetry::access_log::log_clusters;
use super::telemetry::tracing::collector_cluster;
use super::tls::secrets;

/// Adds the resources that belong to no listener or route, except the shared clusters.
pub(super) fn add_global(
    ir: &Xds,
    options: &XdsBuildOptions,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    if let Some(source) = &ir.ready_listener {
        match ready_listener(source, options) {
            Ok(listener) => resources.add(ResourceType::Listener, &listener.name, &listener),
            Err(invalid) => problems.push(invalid.into_problem("readyListener")),
        }
    }

    if needs_empty_cluster(ir) {
        resources.cluster(&empty::cluster(empty::NAME));
    }

    let metrics = ir.metrics.as_ref();
    let health_check_log = ir.health_check_log.as_ref();
    if let Some(log) = &ir.access_log {
        for cluster in log_clusters(log, metrics, health_check_log) {
            add_cluster_or_report(&cluster, resources, problems);
        }
    }
    if let Some(tracing) = &ir.tracing {
        let cluster = collector_cluster(tracing, metrics, health_check_log);
        add_cluster_or_report(&cluster, resources, problems);
    }

    if let Some(global) = &ir.global_resources {
        let GlobalResources {
            envoy_client_certificate,
            proxy_service_cluster,
            rate_limit_endpoints: _,
            rate_limit_traffic: _,
        } = global;
        if let Some(destination) = proxy_service_cluster {
            add_proxy_service_cluster(destination, resources, problems);
        }
        resources.optional_secret(envoy_client_certificate.as_ref().and_then(secrets::certificate));
    }
}

/// Whether a TCP listener has no routes, and so forwards to the empty cluster.
pub(super) fn needs_empty_cluster(ir: &Xds) -> bool {
    ir.tcp.iter().any(|listener| listener.routes.is_empty())
}

/// Adds the cluster of the fleet's own proxies.
fn add_proxy_service_cluster(
    destination: &RouteDestination,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    // Envoy compares endpoint zones with those of its own fleet; one member is enough.
    let balancer = LoadBalancer {
        least_request: Some(LeastRequest::default()),
        prefer_local: Some(PreferLocalZone {
            min_endpoints_threshold: Some(1),
            ..PreferLocalZone::default()
        }),
        ..LoadBalancer::default()
    };
    let cluster = ClusterSource {
        traffic: ClusterTraffic {
            load_balancer: Some(&balancer),
            ..ClusterTraffic::default()
        },
        ..ClusterSource::for_destination(destination)
    };
    add_cluster_or_report(&cluster, resources, problems);
}

/// Adds `cluster`, or reports a problem under its name.
fn add_cluster_or_report(
    cluster: &ClusterSource<'_>,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    if let Err(invalid) = add_cluster(cluster, resources) {
        problems.push(invalid.into_problem(cluster.name));
    }
}

/// Adds a cluster that several routes share, with its endpoints and secrets.
pub(super) fn add_shared_cluster(
    source: &BackendCluster,
    metrics: Option<&Metrics>,
    health_check_log: Option<&ProxyHealthCheckLog>,
    resources: &mut ResourceCollector,
) -> Result<(), BuildError> {
    let BackendCluster {
        name,
        stat_name,
        setting,
        metadata,
        traffic,
        use_client_protocol,
    } = source;
    let Some(setting) = setting else {
        return Err(BuildError::new("backendClusters", "the shared cluster has no backend"));
    };

    let settings = std::slice::from_ref(setting);
    let cluster = ClusterSource {
        traffic: ClusterTraffic::from_policy(traffic.as_ref()),
        metrics,
        health_check_log,
        use_client_protocol: use_client_protocol.unwrap_or_default(),
        ip_family: ip_family(settings),
        metadata: metadata.as_deref(),
        stat_name: stat_name.as_deref(),
        ..ClusterSource::new(name, settings)
    };
    add_cluster(&cluster, resources)
}
