//! UDP listeners, each on a socket of its own.

use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::udp::{UdpListener, UdpRoute};
use gateway_ir::security::authorization::Authorization;

use super::tcp::{TcpContext, hashes_source_ip};
use super::{listener_address, listener_name};
use crate::cluster::destination::{needs_own_cluster, single_cluster_name};
use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::cluster::{add_cluster, empty};
use crate::http_filters::security::authorization::allowed_udp_clients;
use crate::message::encode::pack;
use crate::message::pb::cncf::r#type::matcher::v3::{Matcher, matcher};
use crate::message::pb::core::socket_address::Protocol;
use crate::message::pb::extensions::filters::udp::udp_proxy::v3::{Route, UdpProxyConfig, udp_proxy_config};
use crate::message::pb::listener::{Listener, ListenerFilter, listener_filter};
use crate::message::predicate::action;
use crate::options::XdsBuildOptions;
use crate::problem::{BuildError, XdsProblem};
use crate::table::ResourceType;
use crate::table::resources::ResourceCollector;
use crate::telemetry::access_log::{AccessLogSite, access_logs};

/// Adds the listener, its cluster and endpoints.
pub(crate) fn add_udp(
    source: &UdpListener,
    context: &TcpContext<'_>,
    options: &XdsBuildOptions,
    resources: &mut ResourceCollector,
    problems: &mut Vec<XdsProblem>,
) {
    let cluster_name = if let Some(route) = &source.route
        && let Some(destination) = route.destination.as_deref()
    {
        if needs_own_cluster(destination)
            && let Err(invalid) = add_cluster(&cluster_source(route, destination, context), resources)
        {
            problems.push(invalid.into_problem(&route.name));
        }
        single_cluster_name(destination).to_string()
    } else {
        resources.cluster(&empty::cluster(empty::NAME));
        empty::NAME.to_owned()
    };

    match listener(source, cluster_name, context, options) {
        Ok(listener) => resources.add(ResourceType::Listener, &listener.name, &listener),
        Err(invalid) => problems.push(invalid.into_problem(&source.core.name)),
    }
}

fn cluster_source<'a>(
    route: &'a UdpRoute,
    destination: &'a RouteDestination,
    context: &TcpContext<'a>,
) -> ClusterSource<'a> {
    // The cluster's metadata is the destination's; UDP has no options but these.
    let UdpRoute {
        name: _,
        destination: _,
        authorization: _,
        load_balancer,
        dns,
    } = route;
    ClusterSource {
        traffic: ClusterTraffic {
            load_balancer: load_balancer.as_ref(),
            dns: dns.as_ref(),
            ..ClusterTraffic::default()
        },
        metrics: context.metrics,
        is_route_destination: true,
        ..ClusterSource::for_destination(destination)
    }
}

/// The matcher that sends datagrams to `cluster`, if `authorization` allows their sender.
fn route_matcher(cluster: String, authorization: Option<&Authorization>) -> Result<Matcher, BuildError> {
    let forward = action("route", pack(&Route { cluster }));
    let Some(authorization) = authorization else {
        return Ok(Matcher {
            on_no_match: Some(Box::new(forward)),
            ..Matcher::default()
        });
    };

    let mut matchers = Vec::new();
    for is_allowed in allowed_udp_clients(authorization)? {
        matchers.push(matcher::matcher_list::FieldMatcher {
            predicate: Some(is_allowed),
            on_match: Some(forward.clone()),
        });
    }
    Ok(Matcher {
        matcher_type: Some(matcher::MatcherType::MatcherList(matcher::MatcherList { matchers })),
        // Envoy drops a datagram that matches nothing.
        on_no_match: None,
    })
}

fn listener(
    source: &UdpListener,
    cluster: String,
    context: &TcpContext<'_>,
    options: &XdsBuildOptions,
) -> Result<Listener, BuildError> {
    let route = source.route.as_ref();
    let matcher = route_matcher(cluster, route.and_then(|route| route.authorization.as_ref()))?;
    let mut proxy = UdpProxyConfig {
        stat_prefix: "service".to_owned(),
        access_log: access_logs(context.access_log, AccessLogSite::Route)?,
        route_specifier: Some(udp_proxy_config::RouteSpecifier::Matcher(matcher)),
        ..UdpProxyConfig::default()
    };
    if hashes_source_ip(route.and_then(|route| route.load_balancer.as_ref())) {
        proxy.hash_policies.push(udp_proxy_config::HashPolicy {
            policy_specifier: Some(udp_proxy_config::hash_policy::PolicySpecifier::SourceIp(true)),
        });
    }

    Ok(Listener {
        name: listener_name(&source.core, Protocol::Udp, options),
        access_log: access_logs(context.access_log, AccessLogSite::Listener)?,
        address: Some(listener_address(&source.core, Protocol::Udp)?),
        listener_filters: vec![ListenerFilter {
            name: "envoy.filters.udp_listener.udp_proxy".to_owned(),
            config_type: Some(listener_filter::ConfigType::TypedConfig(pack(&proxy))),
            ..ListenerFilter::default()
        }],
        ..Listener::default()
    })
}
