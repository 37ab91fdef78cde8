//! Attributes Envoy's statistics, which are by cluster and port, to Kubernetes objects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use super::traffic::{Counts, Series, TrafficPoint, Unit};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::localities::{Locality, localities};
use crate::reports::facts::provenance::source_object;
use crate::reports::report::ReportedObject;

/// The statistics of one Envoy, by Envoy's own names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvoyStats {
    /// Requests, by cluster stat name.
    pub requests: BTreeMap<String, Counts>,
    /// Connections, by cluster stat name.
    pub connections: BTreeMap<String, Counts>,
    /// Datagrams, by cluster stat name.
    pub datagrams: BTreeMap<String, Counts>,
    /// By the listener's stat prefix: `http-80`.
    pub listeners: BTreeMap<String, Counts>,
    /// By cluster, then by the region of the endpoints' locality.
    pub regions: BTreeMap<String, BTreeMap<String, Counts>>,
}

/// The clusters of a snapshot, by stat name. An EnvoyProxy can override stat names, so several clusters may share one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterStatNames {
    clusters: BTreeMap<String, Vec<Arc<str>>>,
    /// Whether any cluster has an `alt_stat_name`.
    pub chosen: bool,
}

impl ClusterStatNames {
    /// The names of the clusters of `table`.
    pub fn of(table: &XdsResources) -> Self {
        let mut names = Self::default();
        for resource in table.of(ResourceType::Cluster).iter() {
            let other = Cluster::decode(resource.body.as_ref())
                .map(|it| it.alt_stat_name)
                .unwrap_or_default();
            names.chosen |= !other.is_empty();
            let name = if other.is_empty() {
                resource.name.to_string()
            } else {
                other
            };
            // Envoy replaces colons in stat names.
            names
                .clusters
                .entry(name.replace(':', "_"))
                .or_default()
                .push(Arc::clone(&resource.name));
        }
        names
    }

    /// The clusters whose statistics in `stats` are ambiguous, because several backends share them.
    pub fn shared(&self, table: &XdsResources, stats: &EnvoyStats) -> BTreeSet<String> {
        let used = stats
            .requests
            .keys()
            .chain(stats.connections.keys())
            .filter_map(|name| self.clusters.get(name));
        let several = used.filter(|clusters| {
            let by_region = backends(table, clusters);
            by_region.values().collect::<BTreeSet<_>>().len() > 1
        });
        several.flatten().map(ToString::to_string).collect()
    }

    /// Converts `stats` to series for the fleet `ir_key`, whose resources are `table`.
    pub fn series(
        &self,
        context: &ExplainContext<'_>,
        ir_key: &str,
        table: &XdsResources,
        stats: &EnvoyStats,
    ) -> Vec<Series> {
        let EnvoyStats {
            requests,
            connections,
            datagrams,
            listeners,
            regions,
        } = stats;
        let mut found: BTreeMap<(TrafficPoint, Option<ReportedObject>), Counts> = BTreeMap::new();
        let mut add = |place: TrafficPoint, route: Option<ReportedObject>, counts: &Counts| {
            found.entry((place, route)).or_default().add(counts);
        };
        for (name, counts) in listeners {
            for place in gateway_ports(context, ir_key, name) {
                add(place, None, counts);
            }
        }
        let units = [
            (Unit::Requests, requests),
            (Unit::Connections, connections),
            (Unit::Datagrams, datagrams),
        ];
        let all = units
            .iter()
            .flat_map(|(unit, stats)| stats.iter().map(move |(name, counts)| (unit, name, counts)));
        for (unit, name, counts) in all {
            let Some(clusters) = self.clusters.get(name) else {
                continue;
            };
            let routes: BTreeSet<Option<ReportedObject>> =
                clusters.iter().map(|name| route_of_cluster(context, name)).collect();
            let route = if routes.len() == 1 {
                routes.into_iter().next().flatten()
            } else {
                None
            };
            // Use only the Route's own unit: the connections that carry requests are counted too.
            if *unit != route.as_ref().map_or(Unit::Requests, Unit::of) {
                continue;
            }
            if let Some(route) = &route {
                add(
                    TrafficPoint {
                        object: route.clone(),
                        port: None,
                    },
                    None,
                    counts,
                );
            }
            let by_region = backends(table, clusters);
            let places: BTreeSet<&TrafficPoint> = by_region.values().collect();
            if let (Some(only), 1) = (places.first(), places.len()) {
                add(TrafficPoint::clone(only), route, counts);
                continue;
            }
            for cluster in clusters {
                for (region, counts) in regions.get(&**cluster).into_iter().flatten() {
                    if let Some(place) = by_region.get(&(Arc::clone(cluster), region.clone())) {
                        add(place.clone(), route.clone(), counts);
                    }
                }
            }
        }
        found
            .into_iter()
            .map(|((place, route), counts)| Series { place, route, counts })
            .collect()
    }
}

/// The Route that a cluster is named after, without its generation, since counters continue across edits.
fn route_of_cluster(context: &ExplainContext<'_>, cluster: &str) -> Option<ReportedObject> {
    let (object, _) = source_object(context, cluster)?;
    Some(ReportedObject {
        generation: None,
        origin: None,
        ..object
    })
    .filter(|object| object.kind.ends_with("Route"))
}

/// The backends of `clusters`, by cluster and region.
pub fn backends(table: &XdsResources, clusters: &[Arc<str>]) -> BTreeMap<(Arc<str>, String), TrafficPoint> {
    let of = |name: &Arc<str>| {
        let name = Arc::clone(name);
        localities(table, &name).into_iter().map(
            move |Locality {
                      region,
                      object,
                      port,
                      endpoints: _,
                  }| { ((Arc::clone(&name), region), TrafficPoint { object, port }) },
        )
    };
    clusters.iter().flat_map(of).collect()
}

/// The Gateways, with their client-facing port, whose stat prefix is `name`. Merged Gateways share their ports, and so
/// their statistics.
fn gateway_ports(context: &ExplainContext<'_>, ir_key: &str, name: &str) -> BTreeSet<TrafficPoint> {
    let translation = &context.outcome.translation;
    let (Some(fleet), Some(ir)) = (translation.fleets.get(ir_key), translation.xds.get(ir_key)) else {
        return BTreeSet::new();
    };
    let matching = ir.http.iter().filter(|listener| {
        let scheme = if listener.tls.is_some() { "https" } else { "http" };
        let port = listener.core.port;
        let external = listener.core.external_port;
        name == format!("{scheme}-{port}") || name == format!("{scheme}-{external}")
    });
    let matching: BTreeSet<&str> = matching.map(|listener| listener.core.name.as_str()).collect();
    let listeners = fleet
        .gateways
        .iter()
        .flat_map(|gateway| gateway.listeners.iter().map(move |it| (gateway, it)));
    let places = listeners
        .filter(|(_, listener)| matching.contains(&*listener.ir_name))
        .map(|(gateway_context, listener)| TrafficPoint {
            object: ReportedObject {
                generation: None,
                origin: None,
                ..context.subject("Gateway", &gateway_context.gateway.key())
            },
            port: Some(listener.listener.port.to_string()),
        });
    places.collect()
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;

    use super::*;
    use crate::fixtures::{translate, with_class};
    use crate::reports::facts::sources::Sources;

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{name: cart, port: 80}, {name: stock, port: 80}]}, {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, port: 80}]}]
";

    /// A Service of `shop` with one endpoint.
    fn service(name: &str, address: &str) -> String {
        format!(
            "---
apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: shop}}
spec: {{clusterIP: 10.96.0.1, ports: [{{name: http, port: 80, protocol: TCP}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: {name}-1, namespace: shop, labels: {{kubernetes.io/service-name: {name}}}}}
addressType: IPv4
ports: [{{name: http, port: 8080, protocol: TCP}}]
endpoints: [{{addresses: [{address}], conditions: {{ready: true}}}}]
"
        )
    }

    fn counts(total: u64) -> Counts {
        Counts {
            total,
            ..Counts::default()
        }
    }

    #[test]
    fn envoy_stats_are_attributed_to_gateways_routes_and_backends() {
        let manifests = MANIFESTS.to_owned() + &service("cart", "10.1.0.1") + &service("stock", "10.1.0.2");
        let outcome = translate(decode::applied("test", &with_class(&manifests)));
        let table = &outcome.snapshots["shop/edge"].table;
        let both = "httproute/shop/checkout/rule/0";
        let one = "httproute/shop/checkout/rule/1";
        let mut stats = EnvoyStats {
            requests: [(both.to_owned(), counts(10)), (one.to_owned(), counts(5))].into(),
            // The connections that carry these requests are ignored.
            connections: [(both.to_owned(), counts(4))].into(),
            listeners: [
                ("http-10080".to_owned(), counts(17)),
                ("https-10080".to_owned(), counts(99)),
            ]
            .into(),
            ..EnvoyStats::default()
        };
        let names = ClusterStatNames::of(table);
        assert!(!names.chosen);
        // A cluster with two backends needs the statistics of its endpoints.
        assert_eq!(names.shared(table, &stats), [both.to_owned()].into());
        let regions = [
            (format!("{both}/backend/0"), counts(7)),
            (format!("{both}/backend/1"), counts(3)),
        ];
        stats.regions = [(both.to_owned(), regions.into())].into();
        let sources = Sources::default();
        let series = names.series(
            &ExplainContext::new(&outcome, &sources, None),
            "shop/edge",
            table,
            &stats,
        );
        let lines: Vec<String> = series
            .iter()
            .map(|it| format!("{} {}", it.place, it.counts.total))
            .collect();
        let want = [
            "Gateway shop/edge:80 17",
            "HTTPRoute shop/checkout 15",
            "Service shop/cart:80 12",
            "Service shop/stock:80 3",
        ];
        assert_eq!(lines, want);
    }
}
