//! UDP listeners, each on a socket of its own.

use gateway_ir::listener::udp::{UdpListener, UdpRoute};

use super::tcp::TcpContext;
use super::{listener_address, listener_name};
use crate::cluster::destination::{needs_own_cluster, single_cluster_name};
use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::cluster::{add_cluster, empty};
use crate::http_filters::security::authorization::allowed_udp_clients;
use crate::message::encode::pack;
use crate::message::pb::cncf::core::v3::TypedExtensionConfig;
use crate::message::pb::cncf::r#type::matcher::v3::{Matcher, matcher};
use crate::message::pb::core::socket_address::Protocol;
use crate::message::pb::extensions::filters::udp::udp_proxy::v3::{Route, UdpProxyConfig, udp_proxy_config};
use crate::message::pb::listener::{Listener, ListenerFilter, listener_filter};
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
    let target = match source
        .route
        .as_ref()
        .and_then(|route| route.destination.as_deref().map(|to| (route, to)))
    {
        Some((route, destination)) => {
            // The cluster's metadata is the destination's; UDP has no options but these.
            let UdpRoute {
                name,
                destination: _,
                authorization: _,
                load_balancer,
                dns,
            } = route;
            let cluster = ClusterSource {
                traffic: ClusterTraffic {
                    load_balancer: load_balancer.as_ref(),
                    dns: dns.as_ref(),
                    ..ClusterTraffic::default()
                },
                metrics: context.metrics,
                is_route_destination: true,
                ..ClusterSource::of(destination)
            };
            if needs_own_cluster(destination)
                && let Err(invalid) = add_cluster(&cluster, resources)
            {
                problems.push(invalid.into_problem(name));
            }
            single_cluster_name(destination).to_string()
        }
        None => {
            resources.cluster(&empty::cluster(empty::NAME));
            empty::NAME.to_owned()
        }
    };
    match listener(source, target, context, options) {
        Ok(listener) => resources.add(ResourceType::Listener, &listener.name, &listener),
        Err(invalid) => problems.push(invalid.into_problem(&source.core.name)),
    }
}

fn listener(
    source: &UdpListener,
    cluster: String,
    context: &TcpContext<'_>,
    options: &XdsBuildOptions,
) -> Result<Listener, BuildError> {
    use udp_proxy_config::RouteSpecifier;
    let action = TypedExtensionConfig {
        name: "route".to_owned(),
        typed_config: Some(pack(&Route { cluster })),
    };
    let forward = matcher::OnMatch {
        on_match: Some(matcher::on_match::OnMatch::Action(action)),
        ..matcher::OnMatch::default()
    };
    let matcher = match source.route.as_ref().and_then(|route| route.authorization.as_ref()) {
        None => Matcher {
            on_no_match: Some(Box::new(forward)),
            ..Matcher::default()
        },
        // Envoy drops a datagram that matches nothing.
        Some(rules) => {
            let entry = |predicate| matcher::matcher_list::FieldMatcher {
                predicate: Some(predicate),
                on_match: Some(forward.clone()),
            };
            let matchers = allowed_udp_clients(rules)?.into_iter().map(entry).collect();
            Matcher {
                matcher_type: Some(matcher::MatcherType::MatcherList(matcher::MatcherList { matchers })),
                on_no_match: None,
            }
        }
    };
    let hash = source
        .route
        .as_ref()
        .and_then(|route| route.load_balancer.as_ref()?.consistent_hash.as_ref());
    let by_address = udp_proxy_config::HashPolicy {
        policy_specifier: Some(udp_proxy_config::hash_policy::PolicySpecifier::SourceIp(true)),
    };
    let proxy = UdpProxyConfig {
        hash_policies: hash
            .filter(|hash| hash.source_ip == Some(true))
            .map(|_| by_address)
            .into_iter()
            .collect(),
        stat_prefix: "service".to_owned(),
        access_log: access_logs(context.access_log, AccessLogSite::Route)?,
        route_specifier: Some(RouteSpecifier::Matcher(matcher)),
        ..UdpProxyConfig::default()
    };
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
