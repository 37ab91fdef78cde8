//! TCP and TLS listeners: a filter chain for each route, on a socket that HTTP listeners of the port may share.

use std::sync::Arc;

use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::tcp::{TcpListener, TcpRoute};
use gateway_ir::telemetry::access_log::AccessLog;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::tls::TlsConfig;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::traffic::load_balancer::LoadBalancer;

use super::filter_chain::{connection_limit, network_filter};
use super::{add_chain_for_names, inspect_tls, port_of};
use crate::cluster::destination::{needs_own_cluster, single_cluster_name};
use crate::cluster::dns::dns_cache_config;
use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::cluster::{add_cluster, empty};
use crate::http_filters::security::authorization::tcp_rbac_matcher;
use crate::message::pb::extensions::filters::network::rbac::v3::Rbac;
use crate::message::pb::extensions::filters::network::sni_dynamic_forward_proxy::v3::{FilterConfig, filter_config};
use crate::message::pb::extensions::filters::network::tcp_proxy::v3::{TcpProxy, tcp_proxy};
use crate::message::pb::listener::{Filter, FilterChain, Listener};
use crate::message::pb::matcher::StringMatcher;
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::rbac::{Permission, Policy, Principal, Rbac as Rules, permission, principal, rbac};
use crate::message::pb::types::{HashPolicy, hash_policy};
use crate::message::string_match::trusted_regex;
use crate::message::values::duration;
use crate::problem::{BuildError, XdsProblem};
use crate::table::resources::ResourceCollector;
use crate::telemetry::access_log::{AccessLogSite, access_logs};
use crate::tls::downstream::{alpn, downstream_socket};
use crate::tls::{sds, secrets};

/// The upstream port for SNI-based dynamic forwarding: SNI carries no port, so the default for TLS is used.
const PASSTHROUGH_PORT: u32 = 443;
/// Server names that mean the proxy itself.
const LOOPBACK_NAMES: &str =
    r"(?i)^(localhost|localhost\.localdomain|ip6-localhost|ip6-loopback|127\.0\.0\.1|::1|\[::1\])\.?$";

/// The fleet-wide settings that TCP listeners need.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TcpContext<'a> {
    pub(crate) access_log: Option<&'a AccessLog>,
    pub(crate) metrics: Option<&'a Metrics>,
    pub(crate) health_check_log: Option<&'a ProxyHealthCheckLog>,
    pub(crate) dynamic_resolver_protection: bool,
}

/// Adds the filter chains of `source` to the shared Envoy listener. Envoy rejects a listener without chains, so a
/// listener without routes gets a chain to an empty cluster. Envoy also rejects two chains with the same match, so that
/// chain is left out if there already is a catch-all one.
pub(super) fn add_tcp_chains(
    listener: &mut Listener,
    source: &TcpListener,
    context: &TcpContext<'_>,
    problems: &mut Vec<XdsProblem>,
) {
    if source.routes.is_empty() {
        if listener
            .filter_chains
            .iter()
            .any(|chain| chain.filter_chain_match.is_none())
        {
            return;
        }
        let empty = TcpRoute {
            name: empty::NAME.to_owned(),
            destination: Some(Arc::new(RouteDestination {
                name: empty::NAME.into(),
                ..RouteDestination::default()
            })),
            ..TcpRoute::default()
        };
        record_problem(add_chain(listener, source, &empty, context), &empty.name, problems);
        return;
    }
    for route in &source.routes {
        record_problem(add_chain(listener, source, route, context), &route.name, problems);
    }
}

/// Adds the clusters and secrets of `source`.
pub(crate) fn add_tcp_resources(
    source: &TcpListener,
    context: &TcpContext<'_>,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    if source.routes.is_empty() {
        resources.cluster(&empty::cluster(empty::NAME));
    }
    for route in &source.routes {
        let Some(destination) = route.destination.as_deref() else {
            continue;
        };
        if needs_own_cluster(destination) {
            record_problem(
                add_cluster(&cluster_source(route, destination, context), resources),
                &route.name,
                problems,
            );
        }
        let Some(terminating) = route.tls.as_ref().and_then(|tls| tls.terminate.as_ref()) else {
            continue;
        };
        add_terminating_secrets(terminating, resources);
        for url in sds::servers(&terminating.certificates, terminating.ca_certificate.as_ref()) {
            record_problem(
                sds::server_cluster(&url).map(|cluster| resources.cluster(&cluster)),
                &route.name,
                problems,
            );
        }
    }
}

fn record_problem(result: Result<(), BuildError>, object: &str, problems: &mut Vec<XdsProblem>) {
    problems.extend(result.err().map(|invalid| invalid.into_problem(object)));
}

fn add_terminating_secrets(tls: &TlsConfig, resources: &mut ResourceCollector) {
    for certificate in tls.client_certificates.iter().chain(&tls.certificates) {
        resources.optional_secret(secrets::certificate(certificate));
    }
    if let Some(ca) = &tls.ca_certificate {
        resources.optional_secret(secrets::ca_certificate(ca, tls.crl.as_ref()));
    }
}

fn cluster_source<'a>(
    route: &'a TcpRoute,
    destination: &'a RouteDestination,
    context: &TcpContext<'a>,
) -> ClusterSource<'a> {
    // `preconnect` duplicates `backend_connection.preconnect`.
    let TcpRoute {
        name: _,
        stat_name: _,
        tls: _,
        destination: _,
        tcp_keepalive,
        load_balancer,
        timeout,
        circuit_breaker,
        health_check,
        proxy_protocol,
        metadata: _,
        backend_connection,
        preconnect: _,
        dns,
        authorization: _,
    } = route;
    ClusterSource {
        traffic: ClusterTraffic {
            load_balancer: load_balancer.as_ref(),
            proxy_protocol: proxy_protocol.as_ref(),
            health_check: health_check.as_ref(),
            circuit_breaker: circuit_breaker.as_ref(),
            timeout: timeout.as_ref(),
            tcp_keepalive: tcp_keepalive.as_ref(),
            backend_connection: backend_connection.as_ref(),
            dns: dns.as_ref(),
            ..ClusterTraffic::default()
        },
        metrics: context.metrics,
        health_check_log: context.health_check_log,
        is_route_destination: true,
        dynamic_resolver_protection: context.dynamic_resolver_protection,
        ..ClusterSource::of(destination)
    }
}

fn add_chain(
    listener: &mut Listener,
    source: &TcpListener,
    route: &TcpRoute,
    context: &TcpContext<'_>,
) -> Result<(), BuildError> {
    let Some(destination) = route.destination.as_deref() else {
        return Err(BuildError::new("destination", "the route has no destination"));
    };
    let inspector = route.tls.as_ref().and_then(|tls| tls.inspector.as_ref());
    let terminate = route.tls.as_ref().and_then(|tls| tls.terminate.as_ref());
    let stat_prefix = match &route.stat_name {
        Some(name) if !name.is_empty() => name.clone(),
        _ => {
            let kind = match (terminate, inspector) {
                (Some(_), _) => "tls-terminate",
                (None, Some(_)) => "tls-passthrough",
                (None, None) => "tcp",
            };
            format!("{kind}-{}", port_of(listener))
        }
    };
    let by_server_name = destination.is_dynamic_resolver() && inspector.is_some() && terminate.is_none();
    let mut filters: Vec<Filter> = Vec::new();
    filters.extend(connection_limit(&stat_prefix, source.connection.as_ref()));
    if by_server_name {
        filters.push(deny_loopback(&stat_prefix));
        filters.push(resolve_server_name(route, context.dynamic_resolver_protection));
    }
    if let Some(authorization) = &route.authorization {
        let matcher = Some(tcp_rbac_matcher(authorization)?);
        let rules = Rbac {
            stat_prefix: stat_prefix.clone(),
            matcher,
            ..Rbac::default()
        };
        filters.push(network_filter("envoy.filters.network.rbac", &rules));
    }
    let timeout = source.timeout.as_ref().and_then(|timeout| timeout.tcp.as_ref());
    filters.push(network_filter(
        "envoy.filters.network.tcp_proxy",
        &TcpProxy {
            access_log: access_logs(context.access_log, AccessLogSite::Route)?,
            stat_prefix,
            cluster_specifier: Some(tcp_proxy::ClusterSpecifier::Cluster(
                single_cluster_name(destination).to_string(),
            )),
            hash_policy: hash_policy_of(route.load_balancer.as_ref()),
            idle_timeout: timeout.and_then(|timeout| timeout.idle_timeout).map(duration),
            ..TcpProxy::default()
        },
    ));
    let chain = FilterChain {
        name: route.name.clone(),
        filters,
        transport_socket: terminate.map(|tls| downstream_socket(tls, alpn(tls))),
        transport_socket_connect_timeout: timeout.and_then(|timeout| timeout.tls_handshake_timeout).map(duration),
        ..FilterChain::default()
    };
    let names = inspector.map_or(&[][..], |inspector| &inspector.snis);
    let fingerprints = source.tls.as_ref().map_or(&[][..], |tls| &tls.fingerprints);
    add_chain_for_names(listener, chain, names, fingerprints);
    if by_server_name {
        inspect_tls(listener, &[]);
    }
    Ok(())
}

/// Only the client's address can be hashed before anything is read.
fn hash_policy_of(balancer: Option<&LoadBalancer>) -> Vec<HashPolicy> {
    let by_source = balancer
        .and_then(|balancer| balancer.consistent_hash.as_ref())
        .and_then(|hash| hash.source_ip)
        .unwrap_or_default();
    let policy = HashPolicy {
        policy_specifier: Some(hash_policy::PolicySpecifier::SourceIp(hash_policy::SourceIp {})),
    };
    by_source.then_some(policy).into_iter().collect()
}

/// The filter that resolves the SNI. It shares the DNS cache of the route's cluster, which has no IP family for TCP
/// routes.
fn resolve_server_name(route: &TcpRoute, protected: bool) -> Filter {
    network_filter(
        "envoy.filters.network.sni_dynamic_forward_proxy",
        &FilterConfig {
            dns_cache_config: Some(dns_cache_config(None, route.dns.as_ref(), protected)),
            port_specifier: Some(filter_config::PortSpecifier::PortValue(PASSTHROUGH_PORT)),
            ..FilterConfig::default()
        },
    )
}

fn deny_loopback(stat_prefix: &str) -> Filter {
    let names = StringMatcher {
        match_pattern: Some(MatchPattern::SafeRegex(trusted_regex(LOOPBACK_NAMES))),
        ..StringMatcher::default()
    };
    let policy = Policy {
        permissions: vec![Permission {
            rule: Some(permission::Rule::RequestedServerName(names)),
        }],
        principals: vec![Principal {
            identifier: Some(principal::Identifier::Any(true)),
        }],
        ..Policy::default()
    };
    network_filter(
        "envoy.filters.network.rbac",
        &Rbac {
            stat_prefix: stat_prefix.to_owned(),
            rules: Some(Rules {
                action: rbac::Action::Deny.into(),
                policies: [("deny-loopback-sni".to_owned(), policy)].into(),
                ..Rules::default()
            }),
            ..Rbac::default()
        },
    )
}
