//! The endpoints of a cluster: grouped by backend with its weight, or by zone.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_ir::destination::{DestinationEndpoint, DestinationSetting};
use gateway_ir::traffic::health_check::HealthCheck;
use gateway_ir::traffic::load_balancer::{LoadBalancer, WeightedZoneConfig};

use super::source::RequestHost;
use crate::message::address::{pipe, socket};
use crate::message::encode::{encode, put_field};
use crate::message::metadata::{MetadataOwner, with_metadata};
use crate::message::pb::core::socket_address::Protocol;
use crate::message::pb::core::{self, HealthStatus};
use crate::message::pb::endpoint::endpoint::HealthCheckConfig;
use crate::message::pb::endpoint::lb_endpoint::HostIdentifier;
use crate::message::pb::endpoint::{Endpoint, LbEndpoint, LocalityLbEndpoints};
use crate::message::values::{string_value, structure, uint32};
use crate::problem::BuildError;

/// Field numbers of `ClusterLoadAssignment`.
const CLUSTER_NAME: u32 = 1;
pub(crate) const ENDPOINTS: u32 = 2;

/// The encoded assignment of the cluster `name`.
pub(crate) fn load_assignment(
    name: &str,
    settings: &[DestinationSetting],
    health_check: Option<&HealthCheck>,
    load_balancer: Option<&LoadBalancer>,
    request_host: RequestHost<'_>,
) -> Result<Vec<u8>, BuildError> {
    let weighted_zones: &[WeightedZoneConfig] = match load_balancer {
        Some(balancer) => &balancer.weighted_zones,
        None => &[],
    };
    let prefers_local_zone = load_balancer.is_some_and(|balancer| balancer.prefer_local.is_some());

    let mut assignment = Vec::with_capacity(512);
    put_field(&mut assignment, CLUSTER_NAME, name.as_bytes());
    for (index, setting) in settings.iter().enumerate() {
        let has_tls = setting.tls.is_some();
        let marker = has_tls.then(|| transport_socket_marker(&transport_socket_name(name, index)));
        let own_rewrite = setting
            .filters
            .as_ref()
            .and_then(|filters| filters.url_rewrite.as_deref());
        let request_host = request_host.after(own_rewrite);
        let build_endpoint = |source: &DestinationEndpoint| {
            let checked_as = health_check.and_then(|check| health_check_config(check, source, request_host));
            lb_endpoint(source, marker.clone(), checked_as)
        };

        let groups_by_zone = !weighted_zones.is_empty() || prefers_local_zone || setting.prefer_local.is_some();
        if groups_by_zone {
            for locality in zone_localities(setting, weighted_zones, build_endpoint)? {
                put_locality(&mut assignment, &locality, setting);
            }
        } else {
            put_locality(&mut assignment, &backend_locality(setting, build_endpoint)?, setting);
        }
    }
    assignment.shrink_to_fit();
    Ok(assignment)
}

/// Appends `locality`, with the metadata of its backend, to an encoded assignment.
fn put_locality(assignment: &mut Vec<u8>, locality: &LocalityLbEndpoints, backend: &DestinationSetting) {
    let encoded = with_metadata(encode(locality), MetadataOwner::Locality, backend.metadata.as_deref());
    put_field(assignment, ENDPOINTS, &encoded);
}

/// The name that ties endpoints of one setting to the transport socket with its TLS options.
pub(super) fn transport_socket_name(cluster: &str, setting: usize) -> String {
    format!("{cluster}/tls/{setting}")
}

/// The endpoint metadata that selects the transport socket with this `name`.
fn transport_socket_marker(name: &str) -> core::Metadata {
    let criteria = structure([("name", string_value(name))]);
    core::Metadata {
        filter_metadata: [("envoy.transport_socket_match".to_owned(), criteria)].into(),
        ..core::Metadata::default()
    }
}

/// One locality for the backend; its weight is the locality's.
pub(crate) fn backend_locality(
    setting: &DestinationSetting,
    build_endpoint: impl Fn(&DestinationEndpoint) -> Result<LbEndpoint, BuildError>,
) -> Result<LocalityLbEndpoints, BuildError> {
    Ok(LocalityLbEndpoints {
        locality: Some(core::Locality {
            region: setting.name.to_string(),
            ..core::Locality::default()
        }),
        lb_endpoints: setting.endpoints.iter().map(build_endpoint).collect::<Result<_, _>>()?,
        load_balancing_weight: Some(uint32(locality_weight(setting.weight.unwrap_or(1))?)),
        priority: setting.priority.unwrap_or_default(),
        ..LocalityLbEndpoints::default()
    })
}

/// One locality per zone, sorted by name, for zone-aware routing.
pub(crate) fn zone_localities(
    setting: &DestinationSetting,
    weights: &[WeightedZoneConfig],
    build_endpoint: impl Fn(&DestinationEndpoint) -> Result<LbEndpoint, BuildError>,
) -> Result<Vec<LocalityLbEndpoints>, BuildError> {
    let mut zones: BTreeMap<&str, Vec<LbEndpoint>> = BTreeMap::new();
    for endpoint in &setting.endpoints {
        let zone = endpoint.zone.as_deref().unwrap_or_default();
        zones.entry(zone).or_default().push(build_endpoint(endpoint)?);
    }

    let mut localities = Vec::with_capacity(zones.len());
    for (zone, lb_endpoints) in zones {
        localities.push(LocalityLbEndpoints {
            locality: Some(core::Locality {
                zone: zone.to_owned(),
                ..core::Locality::default()
            }),
            lb_endpoints,
            load_balancing_weight: zone_weight(zone, weights).map(uint32),
            priority: setting.priority.unwrap_or_default(),
            ..LocalityLbEndpoints::default()
        });
    }
    Ok(localities)
}

/// The weight of `zone`, if zones have `weights` at all. A zone that isn't listed has weight 1.
fn zone_weight(zone: &str, weights: &[WeightedZoneConfig]) -> Option<u32> {
    if weights.is_empty() {
        return None;
    }
    match weights.iter().rfind(|listed| listed.zone == zone) {
        None => Some(1),
        // Envoy treats a zone without a weight as weight 0: it gets no traffic.
        Some(listed) if listed.weight == 0 => None,
        Some(listed) => Some(listed.weight),
    }
}

fn locality_weight(weight: u32) -> Result<u32, BuildError> {
    if weight == 0 {
        return Err(BuildError::new(
            "weight",
            "a backend with weight 0 can't be an endpoint of a cluster",
        ));
    }
    Ok(weight)
}

pub(crate) fn lb_endpoint(
    source: &DestinationEndpoint,
    marker: Option<core::Metadata>,
    health_check_config: Option<HealthCheckConfig>,
) -> Result<LbEndpoint, BuildError> {
    let address = match &source.path {
        Some(path) => pipe(path)?,
        None => socket(Protocol::Tcp, &source.host, source.port, false)?,
    };
    let health_status = if source.draining {
        HealthStatus::Draining
    } else {
        HealthStatus::Unknown
    };
    // Envoy's default is the name that it resolves. A trailing dot is only for DNS, and no TLS server name may have one.
    let has_default_hostname = source.hostname.is_none() && !source.host.ends_with('.');
    let hostname = if has_default_hostname { "" } else { hostname_of(source) };
    Ok(LbEndpoint {
        metadata: marker,
        host_identifier: Some(HostIdentifier::Endpoint(Endpoint {
            hostname: hostname.to_owned(),
            address: Some(address),
            health_check_config,
            ..Endpoint::default()
        })),
        load_balancing_weight: Some(uint32(1)),
        health_status: health_status.into(),
    })
}

/// The endpoint's `hostname`, or else its DNS name, without a trailing dot. It is empty if there is neither.
fn hostname_of(source: &DestinationEndpoint) -> &str {
    let name = match &source.hostname {
        Some(hostname) => hostname,
        None if source.path.is_none() && source.host.parse::<IpAddr>().is_err() => source.host.as_str(),
        None => "",
    };
    name.trim_end_matches('.')
}

/// The host with which an endpoint is checked: its `hostname`, or else for a DNS name the Host of its requests. It is empty
/// for the cluster's default.
fn checked_host<'a>(source: &'a DestinationEndpoint, request_host: RequestHost<'a>) -> &'a str {
    let own = hostname_of(source);
    if source.hostname.is_some() || own.is_empty() {
        return own;
    }
    match request_host {
        RequestHost::OfRoute => "",
        RequestHost::Rewritten(name) => name,
        RequestHost::Varying => own,
    }
}

/// The endpoint's health check overrides: its host, unless the check sets one, and a different port.
fn health_check_config(
    check: &HealthCheck,
    source: &DestinationEndpoint,
    request_host: RequestHost<'_>,
) -> Option<HealthCheckConfig> {
    let active = check.active.as_ref()?;
    let sets_http_host = active
        .http
        .as_ref()
        .is_some_and(|http| !http.host.is_empty() && http.host != "*");
    let sets_grpc_authority = active.grpc.as_ref().is_some_and(|grpc| grpc.authority.is_some());
    let needs_no_host = active.tcp.is_some() && source.hostname.is_none();
    let hostname = if sets_http_host || sets_grpc_authority || needs_no_host {
        ""
    } else {
        checked_host(source, request_host)
    };
    let port = active.overrides.as_ref().map(|overrides| overrides.port);

    if hostname.is_empty() && port.is_none() {
        return None;
    }
    Some(HealthCheckConfig {
        hostname: hostname.to_owned(),
        port_value: port.unwrap_or_default(),
        ..HealthCheckConfig::default()
    })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::message::pb::endpoint::ClusterLoadAssignment;

    fn endpoint(host: &str, zone: &str) -> DestinationEndpoint {
        DestinationEndpoint {
            host: host.to_owned(),
            port: 80,
            zone: Some(zone.to_owned()),
            ..DestinationEndpoint::default()
        }
    }

    fn setting(endpoints: Vec<DestinationEndpoint>) -> DestinationSetting {
        DestinationSetting {
            name: "s".into(),
            weight: Some(3),
            endpoints,
            ..DestinationSetting::default()
        }
    }

    #[test]
    fn dns_name_keeps_its_trailing_dot_only_in_the_address() {
        for (host, hostname, checked) in [
            ("app.internal", "", "app.internal"),
            ("app.internal.", "app.internal", "app.internal"),
            ("10.0.0.1", "", ""),
        ] {
            let source = endpoint(host, "z");
            let made = lb_endpoint(&source, None, None).unwrap();
            let Some(HostIdentifier::Endpoint(made)) = made.host_identifier else {
                panic!("no endpoint")
            };
            assert_eq!(made.address, socket(Protocol::Tcp, host, 80, false).ok());
            assert_eq!(made.hostname, hostname);
            assert_eq!(checked_host(&source, RequestHost::Varying), checked);
        }
    }

    #[test]
    fn backend_weight_becomes_the_locality_weight() {
        let made = load_assignment(
            "c",
            &[setting(vec![endpoint("1.1.1.1", "z")])],
            None,
            None,
            RequestHost::Varying,
        )
        .unwrap();
        let made = ClusterLoadAssignment::decode(made.as_slice()).unwrap();
        let locality = made.endpoints.first().unwrap();
        assert_eq!(locality.load_balancing_weight.unwrap().value, 3);
        assert_eq!(locality.locality.as_ref().unwrap().region, "s");
    }

    #[test]
    fn weighted_zones_become_sorted_localities_with_their_weights() {
        let weight = |zone: &str, weight| WeightedZoneConfig {
            zone: zone.to_owned(),
            weight,
        };
        let balancer = LoadBalancer {
            weighted_zones: vec![weight("b", 7), weight("c", 0)],
            ..LoadBalancer::default()
        };
        let settings = [setting(vec![
            endpoint("1.1.1.3", "c"),
            endpoint("1.1.1.1", "b"),
            endpoint("1.1.1.2", "a"),
        ])];
        let made = load_assignment("c", &settings, None, Some(&balancer), RequestHost::Varying).unwrap();
        let made = ClusterLoadAssignment::decode(made.as_slice()).unwrap();
        let zones: Vec<(String, Option<u32>)> = made
            .endpoints
            .into_iter()
            .map(|one| {
                (
                    one.locality.unwrap().zone,
                    one.load_balancing_weight.map(|weight| weight.value),
                )
            })
            .collect();
        assert_eq!(
            zones,
            [
                ("a".to_owned(), Some(1)),
                ("b".to_owned(), Some(7)),
                ("c".to_owned(), None)
            ]
        );
    }

    #[test]
    fn endpoint_with_an_empty_host_is_rejected() {
        assert!(
            load_assignment(
                "c",
                &[setting(vec![endpoint("", "a")])],
                None,
                None,
                RequestHost::Varying
            )
            .is_err()
        );
    }
}
