//! Fleet resources that belong to no HTTP route: the readiness listener, TCP and UDP, log and trace collectors, the
//! proxies' own cluster and certificate.

use gateway_ir::destination::BackendCluster;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::traffic::load_balancer::{LeastRequest, LoadBalancer, PreferLocalZone};
use gateway_ir::xds::{GlobalResources, Xds};

use super::cluster::add_cluster;
use super::cluster::dns::ip_family;
use super::cluster::source::{ClusterSource, ClusterTraffic};
use super::listener::ready::ready_listener;
use super::listener::tcp::{TcpContext, add_tcp_resources};
use super::listener::udp::add_udp;
use super::options::XdsBuildOptions;
use super::problem::{BuildError, XdsProblem};
use super::table::ResourceType;
use super::table::resources::ResourceCollector;
use super::telemetry::access_log::log_clusters;
use super::telemetry::tracing::collector_cluster;
use super::tls::secrets;

/// Adds everything but HTTP and the shared clusters.
pub(super) fn add_global(
    ir: &Xds,
    options: &XdsBuildOptions,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    let context = TcpContext {
        access_log: ir.access_log.as_ref(),
        metrics: ir.metrics.as_ref(),
        health_check_log: ir.health_check_log.as_ref(),
        dynamic_resolver_protection: options.dynamic_resolver_protection,
    };
    if let Some(source) = &ir.ready_listener {
        match ready_listener(source, options) {
            Ok(listener) => resources.add(ResourceType::Listener, &listener.name, &listener),
            Err(invalid) => problems.push(invalid.into_problem("readyListener")),
        }
    }
    for listener in &ir.tcp {
        add_tcp_resources(listener, &context, resources, problems);
    }
    for listener in &ir.udp {
        add_udp(listener, &context, options, resources, problems);
    }
    let mut note = |object: &str, result: Result<(), BuildError>| {
        problems.extend(result.err().map(|invalid| invalid.into_problem(object)));
    };
    if let Some(log) = &ir.access_log {
        for cluster in log_clusters(log, context.metrics, context.health_check_log) {
            note(cluster.name, add_cluster(&cluster, resources));
        }
    }
    if let Some(tracing) = &ir.tracing {
        let cluster = collector_cluster(tracing, context.metrics, context.health_check_log);
        note(cluster.name, add_cluster(&cluster, resources));
    }
    if let Some(GlobalResources {
        envoy_client_certificate,
        proxy_service_cluster,
        rate_limit_endpoints: _,
        rate_limit_traffic: _,
    }) = &ir.global_resources
    {
        if let Some(destination) = proxy_service_cluster {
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
                ..ClusterSource::of(destination)
            };
            note(cluster.name, add_cluster(&cluster, resources));
        }
        resources.optional_secret(envoy_client_certificate.as_ref().and_then(secrets::certificate));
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
    add_cluster(
        &ClusterSource {
            traffic: ClusterTraffic::of(traffic.as_ref()),
            metrics,
            health_check_log,
            use_client_protocol: use_client_protocol.unwrap_or_default(),
            ip_family: ip_family(settings),
            metadata: metadata.as_deref(),
            stat_name: stat_name.as_deref(),
            ..ClusterSource::new(name, settings)
        },
        resources,
    )
}
