//! Parses Envoy's `/clusters` output. It uses the text format, which Envoy writes three times as fast as JSON, and
//! parses it as a stream: 5,000 clusters are 15 MB.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use gateway_xds::UsualName;
use gateway_xds::table::ResourcesOfType;

use super::load::{ClusterLoad, MIN_WAITING};
use crate::live::{EndpointCount, EndpointFailure, FailingEndpoint, RegionHealth};
use crate::traffic_counts::Counts;

/// What one Envoy counted for one endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EndpointCounters {
    /// Attempts to connect that failed.
    pub refused: u64,
    /// Connections that are open.
    pub open: u64,
    /// Requests that were sent on a connection.
    pub requests: u64,
    /// Requests that were answered, and not with a status of 500 or more.
    pub good: u64,
    /// Requests that got a status of 500 or more, timed out, or got no response.
    pub bad: u64,
}

impl EndpointCounters {
    /// What is wrong with the endpoint, as far as one sample shows.
    pub const fn failure(self) -> Option<EndpointFailure> {
        if self.refused > 0 && self.requests == 0 {
            Some(EndpointFailure::Refuses {
                attempts: self.refused,
                seconds: None,
            })
        } else if self.refused > 0 && self.open == 0 {
            Some(EndpointFailure::MayRefuse { attempts: self.refused })
        } else if self.bad > 0 && self.good == 0 {
            Some(EndpointFailure::Fails { requests: self.bad })
        } else {
            None
        }
    }
}

/// `/clusters`.
#[derive(Default)]
pub struct ClusterStatuses {
    clusters: Vec<ClusterStatus>,
    /// The positions in `clusters`, by name. Computed on first use.
    positions: OnceLock<BTreeMap<String, Vec<usize>>>,
}

#[derive(Default)]
struct ClusterStatus {
    name: String,
    /// Its name in `/stats`.
    stat_name: String,
    added_via_api: bool,
    /// The circuit breaker's limit on connections.
    max_connections: u64,
    hosts: Vec<HostStatus>,
}

#[derive(Default)]
struct HostStatus {
    address: String,
    region: String,
    counts: EndpointCounters,
    /// The requests that haven't ended.
    in_flight: u64,
    /// Whether Envoy prefers other endpoints.
    is_standby: bool,
    /// Whether EDS reports it as healthy.
    is_ready: bool,
    /// The health flags that Envoy's own checks set, as text.
    failed: Vec<String>,
}

impl ClusterStatuses {
    /// Parses a line: `CLUSTER::FIELD::VALUE` or `CLUSTER::ADDRESS::FIELD::VALUE`.
    pub fn read(&mut self, line: &str) {
        if let Some(cluster) = self.clusters.last_mut()
            && let Some(rest) = line
                .strip_prefix(cluster.name.as_str())
                .and_then(|rest| rest.strip_prefix("::"))
        {
            cluster.read(rest);
        } else if let Some((name, stat_name)) = line.split_once("::observability_name::") {
            self.positions = OnceLock::new();
            self.clusters.push(ClusterStatus {
                name: name.to_owned(),
                stat_name: stat_name.replace(':', "_"),
                ..ClusterStatus::default()
            });
        }
    }

    /// Gives the clusters their usual names, and leaves out those that only drain. `sent` are the clusters as the proxy
    /// is to have them. If it lacks one, its busiest cluster with the same usual name serves instead.
    #[must_use]
    pub fn serving(mut self, sent: &ResourcesOfType) -> Self {
        self.clusters.sort_by_cached_key(|cluster| {
            let is_replaced = sent.get(&cluster.name).is_none();
            (
                is_replaced,
                std::cmp::Reverse((cluster.in_flight(), cluster.successes())),
            )
        });
        let mut seen = BTreeSet::new();
        self.clusters.retain_mut(|cluster| {
            let is_removed = sent.has_no_successor(&cluster.name);
            cluster.name.truncate(UsualName::of(&cluster.name).as_str().len());
            !is_removed && seen.insert(cluster.name.clone())
        });
        self.positions = OnceLock::new();
        self
    }

    /// How many endpoints each cluster has.
    pub fn endpoint_counts(&self) -> BTreeMap<String, EndpointCount> {
        self.clusters
            .iter()
            .map(|cluster| (cluster.name.clone(), cluster.endpoint_count()))
            .collect()
    }

    /// The addresses of each cluster's healthy endpoints.
    pub(super) fn healthy_addresses(&self) -> BTreeMap<String, Vec<String>> {
        self.clusters
            .iter()
            .map(|cluster| (cluster.name.clone(), cluster.healthy_addresses()))
            .collect()
    }

    /// The health of each region, for the clusters that have an unhealthy endpoint or a standby.
    pub(super) fn region_health(&self) -> BTreeMap<String, BTreeMap<String, RegionHealth>> {
        let mut by_cluster = BTreeMap::new();
        for cluster in &self.clusters {
            if cluster.hosts.iter().any(|host| host.is_standby || !host.is_healthy()) {
                by_cluster.insert(cluster.name.clone(), cluster.region_health());
            }
        }
        by_cluster
    }

    /// The requests in flight, for the dynamic clusters that have any or are at their limit on connections.
    pub(super) fn loads(&self) -> BTreeMap<String, ClusterLoad> {
        let mut loads = BTreeMap::new();
        for cluster in &self.clusters {
            if cluster.added_via_api && (cluster.in_flight() > 0 || cluster.may_be_stuck()) {
                loads.insert(cluster.name.clone(), cluster.load());
            }
        }
        loads
    }

    /// The dynamic clusters whose requests may hang or queue, each with its name in `/stats`, the busiest first.
    pub fn suspects(&self) -> Vec<(&str, &str)> {
        let mut suspects: Vec<&ClusterStatus> = self.clusters.iter().collect();
        suspects.retain(|cluster| cluster.added_via_api && cluster.may_be_stuck());
        suspects.sort_by_cached_key(|cluster| std::cmp::Reverse(cluster.in_flight()));
        suspects
            .into_iter()
            .map(|cluster| (cluster.name.as_str(), cluster.stat_name.as_str()))
            .collect()
    }

    /// How many requests the cluster `name` got.
    pub fn requests(&self, name: &str) -> Option<u64> {
        let cluster = self.named(name).next()?;
        Some(cluster.hosts.iter().map(|host| host.counts.requests).sum())
    }

    /// How many requests the endpoints of each cluster answered without an error.
    pub fn successes(&self) -> impl Iterator<Item = (&str, u64)> {
        self.clusters
            .iter()
            .map(|cluster| (cluster.name.as_str(), cluster.successes()))
    }

    /// Makes the clusters of the bootstrap count as dynamic if their endpoints are `sent`, as those of the local cluster are.
    #[doc(hidden)]
    #[must_use]
    pub fn with_bootstrap_clusters(mut self, sent: &ResourcesOfType) -> Self {
        for cluster in &mut self.clusters {
            cluster.added_via_api |= sent.get(&cluster.name).is_some();
        }
        self
    }

    /// The endpoints of dynamic clusters as Envoy sees them, by cluster: region, address and, for those that get no
    /// requests, the reason.
    pub fn endpoints(self) -> BTreeMap<String, Vec<(String, String, String)>> {
        let mut by_cluster = BTreeMap::new();
        for cluster in self.clusters.into_iter().filter(|cluster| cluster.added_via_api) {
            let mut endpoints = Vec::with_capacity(cluster.hosts.len());
            for host in cluster.hosts {
                let reason = host.why_unhealthy();
                endpoints.push((host.region, host.address, reason));
            }
            by_cluster.insert(cluster.name, endpoints);
        }
        by_cluster
    }

    /// Request counts for the endpoints of `clusters`, by their EDS locality region.
    pub fn regions(&self, clusters: &BTreeSet<String>) -> BTreeMap<String, BTreeMap<String, Counts>> {
        self.clusters
            .iter()
            .filter(|cluster| clusters.contains(&cluster.name))
            .map(|cluster| (cluster.name.clone(), cluster.counts_by_region()))
            .collect()
    }

    /// The endpoints that are failing although EDS reports them as healthy, by cluster. `diagnose` diagnoses one from its
    /// cluster, address and counters.
    pub fn failing_endpoints(
        &self,
        mut diagnose: impl FnMut(&str, &str, EndpointCounters) -> Option<EndpointFailure>,
    ) -> Vec<FailingEndpoint> {
        let mut failing = Vec::new();
        for cluster in &self.clusters {
            for host in cluster.hosts.iter().filter(|host| host.is_ready) {
                if let Some(what) = diagnose(&cluster.name, &host.address, host.counts) {
                    failing.push(FailingEndpoint {
                        cluster: cluster.name.clone(),
                        address: host.address.clone(),
                        used: host.is_healthy(),
                        what,
                    });
                }
            }
        }
        failing.sort_by(|a, b| a.cluster.cmp(&b.cluster));
        failing
    }

    /// The addresses of the endpoints of the cluster `name`.
    pub fn addresses(&self, name: &str) -> impl Iterator<Item = &str> {
        self.named(name)
            .flat_map(|cluster| &cluster.hosts)
            .map(|host| host.address.as_str())
    }

    fn named(&self, name: &str) -> impl Iterator<Item = &ClusterStatus> {
        let by_name = self.positions.get_or_init(|| {
            let mut by_name: BTreeMap<String, Vec<usize>> = BTreeMap::new();
            for (position, cluster) in self.clusters.iter().enumerate() {
                by_name.entry(cluster.name.clone()).or_default().push(position);
            }
            by_name
        });
        let positions = by_name.get(name).into_iter().flatten();
        positions.filter_map(|position| self.clusters.get(*position))
    }
}

impl ClusterStatus {
    fn endpoint_count(&self) -> EndpointCount {
        EndpointCount {
            healthy: self.hosts.iter().filter(|host| host.is_healthy()).count(),
            total: self.hosts.len(),
        }
    }

    fn healthy_addresses(&self) -> Vec<String> {
        self.hosts
            .iter()
            .filter(|host| host.is_healthy())
            .map(|host| host.address.clone())
            .collect()
    }

    fn region_health(&self) -> BTreeMap<String, RegionHealth> {
        let mut regions: BTreeMap<String, RegionHealth> = BTreeMap::new();
        for host in &self.hosts {
            let region = regions.entry(host.region.clone()).or_default();
            region.endpoints.total += 1;
            region.endpoints.healthy += usize::from(host.is_healthy());
            region.is_standby |= host.is_standby;
        }
        regions
    }

    fn in_flight(&self) -> u64 {
        self.hosts.iter().map(|host| host.in_flight).sum()
    }

    /// Whether several requests are open, or its connections are all busy or at their limit.
    fn may_be_stuck(&self) -> bool {
        let connections: u64 = self.hosts.iter().map(|host| host.counts.open).sum();
        let in_flight = self.in_flight();
        let is_at_limit = self.max_connections > 0 && connections >= self.max_connections;
        is_at_limit || in_flight >= connections.clamp(1, MIN_WAITING)
    }

    fn load(&self) -> ClusterLoad {
        let mut endpoints: BTreeMap<String, u64> = BTreeMap::new();
        for host in self.hosts.iter().filter(|host| host.in_flight > 0) {
            *endpoints.entry(host.address.clone()).or_default() += host.in_flight;
        }
        ClusterLoad {
            in_flight: self.in_flight(),
            endpoints,
            max_connections: self.max_connections,
            ..ClusterLoad::default()
        }
    }

    fn successes(&self) -> u64 {
        self.hosts.iter().map(|host| host.counts.good).sum()
    }

    fn counts_by_region(&self) -> BTreeMap<String, Counts> {
        let mut regions: BTreeMap<String, Counts> = BTreeMap::new();
        for host in &self.hosts {
            let EndpointCounters {
                refused,
                open: _,
                requests,
                good: _,
                bad,
            } = host.counts;
            // A request whose connection failed is only counted in `refused`.
            let counts = Counts {
                total: requests.saturating_add(refused),
                failed: bad.saturating_add(refused),
                ..Counts::default()
            };
            regions.entry(host.region.clone()).or_default().add(&counts);
        }
        regions
    }

    /// Parses a line after `CLUSTER::`.
    fn read(&mut self, line: &str) {
        self.added_via_api |= line == "added_via_api::true";
        let Some((address, rest)) = split_field(line) else {
            return;
        };
        let Some((field, value)) = split_field(rest) else {
            return;
        };
        if address == "default_priority" && field == "max_connections" {
            self.max_connections = value.parse().unwrap_or_default();
        }
        // This field starts a new host. The address can't be used for that: two backends may share an endpoint.
        if field == "cx_active" {
            self.hosts.push(HostStatus {
                address: address.to_owned(),
                ..HostStatus::default()
            });
        }
        if let Some(host) = self.hosts.last_mut() {
            host.read(field, value);
        }
    }
}

impl HostStatus {
    fn read(&mut self, field: &str, value: &str) {
        let add = |count: &mut u64| *count = count.saturating_add(value.parse().unwrap_or_default());
        match field {
            "cx_connect_fail" => add(&mut self.counts.refused),
            "cx_active" => add(&mut self.counts.open),
            "rq_active" => add(&mut self.in_flight),
            "priority" => self.is_standby = value != "0",
            "rq_total" => add(&mut self.counts.requests),
            "rq_success" => add(&mut self.counts.good),
            "rq_error" | "rq_timeout" => add(&mut self.counts.bad),
            "region" => value.clone_into(&mut self.region),
            "health_flags" => self.read_health_flags(value),
            _ => {}
        }
    }

    /// Parses `healthy`, or flags that each follow a slash: `/failed_active_hc/failed_outlier_check`.
    fn read_health_flags(&mut self, flags: &str) {
        self.is_ready = true;
        for flag in flags.split('/').skip(1) {
            match flag {
                "failed_eds_health" | "eds_status_draining" => self.is_ready = false,
                "degraded_eds_health" => {}
                check => self
                    .failed
                    .push(check.replace("_hc", " health check").replace('_', " ")),
            }
        }
    }

    /// Why Envoy sends no requests to it; empty if it does.
    fn why_unhealthy(&self) -> String {
        if self.failed.is_empty() && !self.is_ready {
            "not ready".to_owned()
        } else {
            self.failed.join(", ")
        }
    }

    /// Whether Envoy would send requests to it.
    const fn is_healthy(&self) -> bool {
        self.is_ready && self.failed.is_empty()
    }
}

/// Splits at the first `::` that isn't part of an IPv6 address.
fn split_field(text: &str) -> Option<(&str, &str)> {
    let bytes = text.as_bytes();
    let mut at = if bytes.first() == Some(&b'[') {
        text.find(']')?
    } else {
        0
    };
    while !matches!(bytes.get(at..)?, [b':', b':', ..]) {
        at += 1;
    }
    Some((text.get(..at)?, text.get(at + 2..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_is_a_suspect_if_several_requests_are_open_or_its_connections_are_used_up() {
        let mut statuses = ClusterStatuses::default();
        let clusters = [
            ("idle", 1024, 9, 0),
            ("light", 1024, 9, 2),
            ("full", 2, 2, 0),
            ("busy", 1024, 9, 8),
        ];
        for (name, limit, connections, requests) in clusters {
            for line in [
                format!("observability_name::{name}:80"),
                format!("default_priority::max_connections::{limit}"),
                "added_via_api::true".to_owned(),
                format!("10.0.0.1:80::cx_active::{connections}"),
                format!("10.0.0.1:80::rq_active::{requests}"),
            ] {
                statuses.read(&format!("{name}::{line}"));
            }
        }
        assert_eq!(statuses.suspects(), [("busy", "busy_80"), ("full", "full_80")]);
        assert_eq!(statuses.loads()["light"].in_flight, 2);
    }

    #[test]
    fn host_is_healthy_unless_eds_or_a_health_check_flags_it() {
        let hosts = [
            ("10.0.0.1:80", "healthy", ""),
            ("10.0.0.1:80", "/degraded_eds_health", ""),
            ("[fd00::1]:80", "/failed_eds_health", "not ready"),
            ("[::1]:80", "/eds_status_draining", "not ready"),
            (
                "/run/cart.sock",
                "/failed_active_hc/failed_outlier_check",
                "failed active health check, failed outlier check",
            ),
        ];
        let mut statuses = ClusterStatuses::default();
        for line in [
            "a::observability_name::a",
            "a::added_via_api::false",
            "ab::observability_name::x",
            "ab::added_via_api::true",
        ] {
            statuses.read(line);
        }
        for (address, flags, _) in hosts {
            for field in [
                "cx_active::0",
                "rq_total::2",
                &format!("health_flags::{flags}"),
                "region::r::1",
            ] {
                statuses.read(&format!("ab::{address}::{field}"));
            }
        }
        assert_eq!(statuses.endpoint_counts()["ab"], EndpointCount { healthy: 2, total: 5 });
        assert_eq!((statuses.requests("a"), statuses.requests("ab")), (Some(0), Some(10)));
        let expected = hosts.map(|(address, _, wrong)| ("r::1".to_owned(), address.to_owned(), wrong.to_owned()));
        assert_eq!(statuses.endpoints(), [("ab".to_owned(), expected.to_vec())].into());
    }

    #[test]
    fn cluster_of_the_bootstrap_has_endpoints_only_if_they_are_sent() {
        let mut statuses = ClusterStatuses::default();
        for name in ["shop/edge", "xds_cluster"] {
            statuses.read(&format!("{name}::observability_name::{name}"));
            statuses.read(&format!("{name}::added_via_api::false"));
        }
        let mut sent = ResourcesOfType::default();
        sent.insert(std::sync::Arc::new(gateway_xds::table::Resource::new(
            "shop/edge",
            "content",
        )));
        let endpoints = statuses.with_bootstrap_clusters(&sent).endpoints();
        assert_eq!(Vec::from_iter(endpoints.into_keys()), ["shop/edge"]);
    }
}
