//! The backends of a cluster: their objects, their endpoints, and whether those can take requests.

use std::collections::{BTreeMap, BTreeSet};

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::address::Address;
use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
use envoy_types::pb::envoy::config::core::v3::{Address as Socket, HealthStatus, Metadata};
use envoy_types::pb::envoy::config::endpoint::v3::lb_endpoint::HostIdentifier;
use envoy_types::pb::envoy::config::endpoint::v3::{ClusterLoadAssignment, LbEndpoint, LocalityLbEndpoints};
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use super::report::TracedBackend;
use crate::assumed::ASSUMED_ADDRESS;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{AdminFacts, EndpointFailure, FailingEndpoint, MaybeKnown};
use crate::reports::facts::localities::{object_in_metadata, panic_threshold};
use crate::reports::layers::endpoints::{describe_failure, failing_endpoints};

/// The backends behind the cluster `name`, which gets `percent` of the requests. With `use_counters`, Envoy's counters of
/// failures decide whether they work.
pub(super) fn backends(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    name: &str,
    percent: u32,
    use_counters: bool,
) -> Vec<TracedBackend> {
    let bare = TracedBackend {
        name: name.to_owned(),
        cluster: name.to_owned(),
        percent,
        endpoints: Vec::new(),
        trouble: None,
        panic_mode: false,
        notes: Vec::new(),
    };
    let cluster = table.of(ResourceType::Cluster).get(name);
    let Some(cluster) = cluster.and_then(|resource| Cluster::decode(resource.body.as_ref()).ok()) else {
        return vec![TracedBackend {
            trouble: Some("its backend doesn't exist or can't be used".to_owned()),
            ..bare
        }];
    };
    let sent = table.of(ResourceType::Endpoints).get(name);
    let sent = sent.and_then(|resource| ClusterLoadAssignment::decode(resource.body.as_ref()).ok());
    let threshold = panic_threshold(&cluster);
    let uses_eds = cluster.load_assignment.is_none();
    let Some(assignment) = cluster.load_assignment.or(sent) else {
        // The cluster resolves its endpoints at request time.
        return vec![bare];
    };
    let localities = &assignment.endpoints;
    let mut all = localities.iter().flat_map(|locality| &locality.lb_endpoints).peekable();
    let panics = threshold > 0.0 && all.peek().is_some() && !all.any(gets_requests);
    let endpoints = |locality: &LocalityLbEndpoints| {
        locality
            .lb_endpoints
            .iter()
            .filter(|it| panics || gets_requests(it))
            .filter_map(address)
            .collect::<Vec<_>>()
    };
    // Group by object, since each zone may be its own locality. An object without endpoints leaves its share to the
    // others.
    let mut found: Vec<(String, u32, Vec<String>)> = Vec::new();
    // Only the first priority with endpoints gets requests while those are healthy.
    let first = localities
        .iter()
        .filter(|it| !endpoints(it).is_empty())
        .map(|it| it.priority)
        .min();
    for locality in localities {
        let name = locality
            .metadata
            .as_ref()
            .and_then(backend_name)
            .unwrap_or_else(|| name.to_owned());
        let endpoints = endpoints(locality);
        let weight = if panics {
            // Envoy ignores priorities and the weights of localities.
            let weights = locality
                .lb_endpoints
                .iter()
                .map(|it| it.load_balancing_weight.map_or(1, |it| it.value));
            weights.fold(0, u32::saturating_add)
        } else if endpoints.is_empty() || Some(locality.priority) != first {
            0
        } else {
            locality.load_balancing_weight.map_or(1, |it| it.value)
        };
        match found.iter_mut().find(|(known, ..)| *known == name) {
            Some((_, weights, all)) => {
                *weights = weights.saturating_add(weight);
                all.extend(endpoints);
            }
            None => found.push((name, weight, endpoints)),
        }
    }
    let total: u32 = found.iter().map(|(_, weight, _)| weight).sum();
    let addresses = found.iter().flat_map(|(.., endpoints)| endpoints);
    // From EDS, Envoy keeps one endpoint for each address.
    let count = if uses_eds {
        addresses.collect::<BTreeSet<_>>().len()
    } else {
        addresses.count()
    };
    let admins = admins(context, ir_key);
    let trouble = match count {
        0 => Some("no endpoint is ready".to_owned()),
        _ => all_refuse_message(&admins, name, count).filter(|_| use_counters),
    };
    // If every request fails, notes on single endpoints add nothing.
    let seen = if trouble.is_none() {
        let has_fallback = localities
            .iter()
            .any(|it| !endpoints(it).is_empty() && Some(it.priority) != first);
        EndpointObservations::new(&admins, name, count, threshold, has_fallback)
    } else {
        EndpointObservations::default()
    };
    let unready = "no endpoint is ready, so Envoy is in panic mode and sends to the unready endpoints anyway; \
                   `healthCheck.panicThreshold: 0` in a BackendTrafficPolicy turns this off";
    let seen = if panics {
        EndpointObservations {
            unhealthy: Some(unready.to_owned()),
            ..seen
        }
    } else {
        seen
    };
    let seen = if use_counters {
        seen
    } else {
        EndpointObservations {
            failing: BTreeMap::new(),
            ..seen
        }
    };
    if found.is_empty() {
        return vec![TracedBackend { trouble, ..bare }];
    }
    let backend = |(name, weight, endpoints): (String, u32, Vec<String>)| {
        let percent = percent.saturating_mul(weight).checked_div(total).unwrap_or(percent);
        let notes = seen.notes_for(&endpoints);
        let endpoints = endpoints
            .into_iter()
            .filter(|it| it.split(':').next() != Some(ASSUMED_ADDRESS) || context.live.is_some())
            .collect();
        TracedBackend {
            name,
            percent,
            endpoints,
            trouble: trouble.clone(),
            panic_mode: panics,
            notes,
            ..bare.clone()
        }
    };
    found.into_iter().map(backend).collect()
}

fn gets_requests(endpoint: &LbEndpoint) -> bool {
    matches!(
        endpoint.health_status(),
        HealthStatus::Unknown | HealthStatus::Healthy | HealthStatus::Degraded
    )
}

/// Where an endpoint listens.
pub(crate) fn address(endpoint: &LbEndpoint) -> Option<String> {
    let HostIdentifier::Endpoint(endpoint) = endpoint.host_identifier.as_ref()? else {
        return None;
    };
    format_address(endpoint.address.as_ref()?)
}

/// `10.1.0.4:8080`, or the path of a socket.
pub(crate) fn format_address(address: &Socket) -> Option<String> {
    match address.address.as_ref()? {
        Address::SocketAddress(socket) => match socket.port_specifier.as_ref()? {
            PortSpecifier::PortValue(port) if socket.address.contains(':') => {
                Some(format!("[{}]:{port}", socket.address))
            }
            PortSpecifier::PortValue(port) => Some(format!("{}:{port}", socket.address)),
            PortSpecifier::NamedPort(port) => Some(format!("{}:{port}", socket.address)),
        },
        Address::Pipe(pipe) => Some(pipe.path.clone()),
        Address::EnvoyInternalAddress(_) => None,
    }
}

/// `Service shop/cart:80`.
fn backend_name(metadata: &Metadata) -> Option<String> {
    let (object, port) = object_in_metadata(metadata)?;
    Some(format!(
        "{object}{}",
        port.map(|port| format!(":{port}")).unwrap_or_default()
    ))
}

/// The admin interface data of a fleet's proxies, for the ones that were queried.
fn admins<'a>(context: &ExplainContext<'a>, ir_key: &str) -> Vec<&'a AdminFacts> {
    let Ok(MaybeKnown::Is(proxies)) = context.fleet(ir_key).map(|fleet| &fleet.proxies) else {
        return Vec::new();
    };
    let queried = proxies.iter().filter_map(|proxy| match &proxy.admin {
        Some(MaybeKnown::Is(admin)) => Some(admin),
        _ => None,
    });
    queried.collect()
}

/// A message if a proxy reports that all endpoints refuse connections.
fn all_refuse_message(admins: &[&AdminFacts], cluster: &str, endpoints: usize) -> Option<String> {
    admins.iter().find_map(|admin| {
        let failed = failing_endpoints(admin, cluster).filter_map(|it| match it.what {
            EndpointFailure::Refuses { attempts, seconds: _ } => Some(attempts),
            _ => None,
        });
        let failed: Vec<u64> = failed.collect();
        let attempts: u64 = failed.iter().sum();
        let last = if attempts == 1 {
            "the last attempt".to_owned()
        } else {
            format!("the last {attempts} attempts")
        };
        (failed.len() >= endpoints).then(|| format!("no endpoint accepts connections: {last} failed"))
    })
}

/// The proxies' recent observations of a cluster in which some endpoints take requests.
#[derive(Default)]
struct EndpointObservations<'a> {
    /// The failing endpoints, by address.
    failing: BTreeMap<&'a str, &'a FailingEndpoint>,
    /// A message if not all endpoints are healthy.
    unhealthy: Option<String>,
}

impl<'a> EndpointObservations<'a> {
    /// `endpoints` is the number of ready ones, since Envoy leaves the others out of the share that is healthy.
    fn new(admins: &[&'a AdminFacts], cluster: &'a str, endpoints: usize, threshold: f64, has_fallback: bool) -> Self {
        let found = admins
            .iter()
            .flat_map(|admin| failing_endpoints(admin, cluster))
            .map(|it| (it.address.as_str(), it));
        let healthy = admins
            .iter()
            .filter_map(|admin| admin.endpoints.get(cluster))
            .map(|count| count.healthy)
            .min();
        let unhealthy = healthy.filter(|healthy| *healthy < endpoints).map(|healthy| {
            let why = "based on health checks and earlier errors";
            // A healthy fallback prevents panic mode, and the count doesn't say which priority is healthy.
            let panics = healthy as f64 * 100.0 < threshold * endpoints as f64 && (healthy == 0 || !has_fallback);
            let panic = if panics {
                format!(
                    ", so Envoy is in panic mode and sends to all of them (`healthCheck.panicThreshold` is {threshold})"
                )
            } else {
                String::new()
            };
            format!("{healthy} of {endpoints} endpoints are healthy, {why}{panic}")
        });
        Self {
            failing: found.collect(),
            unhealthy,
        }
    }

    /// The notes for a backend with these endpoints.
    fn notes_for(&self, endpoints: &[String]) -> Vec<String> {
        let ailing = endpoints
            .iter()
            .filter_map(|address| self.failing.get(address.as_str()));
        ailing
            .map(|it| describe_failure(it))
            .chain(self.unhealthy.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use envoy_types::pb::envoy::config::core::v3::SocketAddress;
    use envoy_types::pb::envoy::config::endpoint::v3::Endpoint;
    use gateway_xds::table::Resource;

    use super::*;
    use crate::reports::facts::evidence::{EndpointCount, FleetEvidence, LiveEvidence, ProxyFacts};
    use crate::reports::facts::sources::Sources;
    use gateway_pipeline::PipelineOutput;

    /// The addresses of the cluster's endpoints.
    const ADDRESSES: [&str; 3] = ["10.1.0.1", "10.1.0.2", "fd00::3"];

    fn endpoint(address: &str) -> LbEndpoint {
        let socket = SocketAddress {
            address: address.to_owned(),
            port_specifier: Some(PortSpecifier::PortValue(80)),
            ..SocketAddress::default()
        };
        let address = Some(Socket {
            address: Some(Address::SocketAddress(socket)),
        });
        let endpoint = Endpoint {
            address,
            ..Endpoint::default()
        };
        LbEndpoint {
            host_identifier: Some(HostIdentifier::Endpoint(endpoint)),
            ..LbEndpoint::default()
        }
    }

    /// The backend `cart` when a proxy reports `healthy` endpoints and the `ailing` ones.
    fn traced_backend(healthy: usize, ailing: &[(&str, EndpointFailure)]) -> TracedBackend {
        let localities = LocalityLbEndpoints {
            lb_endpoints: ADDRESSES.into_iter().map(endpoint).collect(),
            ..LocalityLbEndpoints::default()
        };
        let assignment = ClusterLoadAssignment {
            endpoints: vec![localities],
            ..ClusterLoadAssignment::default()
        };
        let cluster = Cluster {
            load_assignment: Some(assignment),
            ..Cluster::default()
        };
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new("cart", cluster.encode_to_vec())));
        let ailing = ailing.iter().map(|(address, what)| FailingEndpoint {
            cluster: "cart".to_owned(),
            address: (*address).to_owned(),
            used: true,
            what: *what,
        });
        let admin = AdminFacts {
            endpoints: [("cart".to_owned(), EndpointCount { healthy, total: 3 })].into(),
            ailing: ailing.collect(),
            ..AdminFacts::default()
        };
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::unknown("nobody asked"),
            proxies: MaybeKnown::Is(vec![ProxyFacts {
                admin: Some(MaybeKnown::Is(admin)),
                ..ProxyFacts::default()
            }]),
            infra: MaybeKnown::unknown("nobody asked"),
        };
        let live = LiveEvidence {
            fleets: [(Arc::from("infra/edge"), fleet)].into(),
            ..LiveEvidence::default()
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        backends(
            &ExplainContext::new(&outcome, &sources, Some(&live)),
            "infra/edge",
            &table,
            "cart",
            100,
            true,
        )
        .remove(0)
    }

    #[test]
    fn some_failing_endpoints_add_notes_and_do_not_fail_the_backend() {
        let well = traced_backend(3, &[]);
        assert_eq!((well.trouble, well.notes), (None, Vec::new()));
        assert_eq!(well.endpoints, ["10.1.0.1:80", "10.1.0.2:80", "[fd00::3]:80"]);

        let refuses = EndpointFailure::Refuses {
            attempts: 12,
            seconds: Some(40),
        };
        let one = traced_backend(
            3,
            &[
                ("[fd00::3]:80", refuses),
                ("10.1.0.1:80", EndpointFailure::Fails { requests: 7 }),
            ],
        );
        let notes = [
            "10.1.0.1:80: all of its 7 requests failed",
            "[fd00::3]:80, for at least 40 s: 12 attempts failed, none succeeded",
        ];
        assert_eq!((one.trouble, one.notes), (None, notes.map(str::to_owned).to_vec()));

        let sick = traced_backend(1, &[]);
        let why = "1 of 3 endpoints are healthy, based on health checks and earlier errors, so Envoy is in panic mode \
                   and sends to all of them (`healthCheck.panicThreshold` is 50)";
        assert_eq!((sick.trouble, sick.notes), (None, vec![why.to_owned()]));
    }

    #[test]
    fn backend_fails_if_all_endpoints_refuse_connections() {
        let refuses = EndpointFailure::Refuses {
            attempts: 2,
            seconds: None,
        };
        let dead = traced_backend(
            3,
            &[
                ("10.1.0.1:80", refuses),
                ("10.1.0.2:80", refuses),
                ("[fd00::3]:80", refuses),
            ],
        );
        assert_eq!(
            dead.trouble.as_deref(),
            Some("no endpoint accepts connections: the last 6 attempts failed")
        );
        assert_eq!(dead.notes, Vec::<String>::new());
    }
}
