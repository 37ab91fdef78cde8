//! Invariants of every xDS snapshot. Envoy accepts some violations without a NACK, and then requests fail.

use std::collections::BTreeSet;
use std::net::IpAddr;

use gateway_shared::xds::message::json::to_json;
use gateway_shared::xds::table::{ResourceType, XdsResources};
use serde_json::Value;

/// Clusters that are never served over xDS: those of the bootstrap, and the placeholder for invalid backends, whose
/// absence makes Envoy respond with 500.
const IMPLICIT_CLUSTERS: [&str; 4] = ["xds_cluster", "wasm_cluster", "prometheus_stats", "invalid-backend-cluster"];

/// What is wrong with `table`, one sentence each.
pub fn violations(table: &XdsResources) -> Vec<String> {
    let of = |kind: ResourceType| -> Vec<(String, Value)> {
        let resources = table.of(kind).iter();
        resources.map(|it| (it.name.to_string(), to_json(kind, it).unwrap_or(Value::Null))).collect()
    };
    let (listeners, routes, clusters) =
        (of(ResourceType::Listener), of(ResourceType::Route), of(ResourceType::Cluster));
    let mut wrong = Vec::new();
    for (name, routes) in &routes {
        let hosts = routes["virtualHosts"].as_array().into_iter().flatten();
        let domains = hosts.flat_map(|host| host["domains"].as_array().into_iter().flatten());
        wrong.extend(
            duplicates(domains).map(|domain| format!("route configuration {name} has the domain {domain} twice")),
        );
    }
    for (name, listener) in &listeners {
        let chains = || listener["filterChains"].as_array().into_iter().flatten();
        let matches = chains().map(|chain| &chain["filterChainMatch"]);
        wrong.extend(duplicates(matches).map(|it| format!("listener {name} has two filter chains for {it}")));
        let is_udp = listener.pointer("/address/socketAddress/protocol").is_some_and(|protocol| protocol == "UDP");
        if is_udp && chains().next().is_some() && listener.pointer("/udpListenerConfig/quicOptions").is_none() {
            wrong.push(format!("listener {name} takes datagrams and has filters for connections"));
        }
    }
    let there: BTreeSet<&str> = clusters.iter().map(|(name, _)| name.as_str()).chain(IMPLICIT_CLUSTERS).collect();
    let secrets: BTreeSet<String> = table.of(ResourceType::Secret).iter().map(|it| it.name.to_string()).collect();
    for (name, resource) in listeners.iter().chain(&routes).chain(&clusters) {
        let mut found = References::default();
        found.collect(resource);
        let missing = found.clusters.iter().filter(|cluster| !there.contains(cluster.as_str()));
        wrong.extend(missing.map(|cluster| format!("{name} refers to cluster {cluster}, which isn't there")));
        let missing = found.secrets.difference(&secrets);
        wrong.extend(missing.map(|secret| format!("{name} refers to secret {secret}, which isn't there")));
    }
    wrong.extend(unknown_jwt_requirements(&listeners, &routes));
    let is_static = |cluster: &Value| matches!(cluster["type"].as_str(), None | Some("STATIC"));
    // Clusters of types that extensions bring say so elsewhere; the one for names is among them.
    let addresses = clusters.iter().filter(|(_, it)| is_static(it) && it.get("clusterType").is_none());
    for (name, resource) in addresses.chain(&of(ResourceType::Endpoints)) {
        let mut names = Vec::new();
        host_names(resource, &mut names);
        wrong.extend(names.into_iter().map(|host| format!("{name} has the host name {host} where only addresses go")));
    }
    wrong
}

/// The values that come more than once.
fn duplicates<'v>(values: impl Iterator<Item = &'v Value>) -> impl Iterator<Item = String> {
    let mut seen = BTreeSet::new();
    values.map(Value::to_string).filter(move |value| !seen.insert(value.clone()))
}

/// What a resource refers to by name.
#[derive(Default)]
struct References {
    clusters: BTreeSet<String>,
    secrets: BTreeSet<String>,
}

impl References {
    /// Collects, at any depth, clusters that something is sent to, and secrets that come over the same stream.
    fn collect(&mut self, value: &Value) {
        match value {
            Value::Object(members) => {
                let text = |name: &str| members.get(name).and_then(Value::as_str).map(str::to_owned);
                self.clusters.extend(text("cluster").into_iter().chain(text("clusterName")));
                let weighted = value.pointer("/weightedClusters/clusters").and_then(Value::as_array);
                let weighted = weighted.into_iter().flatten().filter_map(|it| it["name"].as_str());
                self.clusters.extend(weighted.map(str::to_owned));
                if members.get("sdsConfig").is_some_and(|source| source.get("ads").is_some()) {
                    self.secrets.extend(text("name"));
                }
                // What people write into metadata and texts refers to nothing.
                let others = members.iter().filter(|(name, _)| !matches!(name.as_str(), "metadata" | "filterMetadata"));
                others.for_each(|(_, member)| self.collect(member));
            }
            Value::Array(items) => items.iter().for_each(|item| self.collect(item)),
            _ => {}
        }
    }
}

/// Routes that ask for a token requirement which the filter of their listener doesn't know.
fn unknown_jwt_requirements(listeners: &[(String, Value)], routes: &[(String, Value)]) -> Vec<String> {
    let mut wrong = Vec::new();
    for (name, configuration) in routes {
        let mut wanted = BTreeSet::new();
        values_of(configuration, "requirementName", &mut |it| wanted.extend(it.as_str().map(str::to_owned)));
        let takes = |listener: &Value| {
            let mut takes = false;
            values_of(listener, "routeConfigName", &mut |it| takes |= it == name.as_str());
            takes
        };
        for (listener, resource) in listeners.iter().filter(|(_, listener)| !wanted.is_empty() && takes(listener)) {
            let mut known = BTreeSet::new();
            values_of(resource, "requirementMap", &mut |map| {
                known.extend(map.as_object().into_iter().flatten().map(|(name, _)| name.clone()));
            });
            let missing = wanted.difference(&known);
            wrong.extend(missing.map(|it| format!("{name} wants the requirement {it}, which {listener} doesn't know")));
        }
    }
    wrong
}

/// Calls `with` for the value of every member `name`, at any depth.
fn values_of(value: &Value, name: &str, with: &mut impl FnMut(&Value)) {
    match value {
        Value::Object(members) => members.iter().for_each(|(member, value)| {
            if member == name {
                with(value);
            }
            values_of(value, name, with);
        }),
        Value::Array(items) => items.iter().for_each(|item| values_of(item, name, with)),
        _ => {}
    }
}

/// The addresses of endpoints that are none.
fn host_names(resource: &Value, found: &mut Vec<String>) {
    values_of(resource, "socketAddress", &mut |socket| {
        let address = socket["address"].as_str().unwrap_or_default();
        if address.parse::<IpAddr>().is_err() {
            found.push(address.to_owned());
        }
    });
}

#[cfg(test)]
mod tests {
    use gateway_shared::config::Config;
    use gateway_shared::pipeline;
    use gateway_shared::resources::decode;

    use super::*;
    use crate::manifests::{GATEWAY, http_route, service};

    #[test]
    fn reference_to_removed_cluster_is_a_violation() {
        let route = http_route("cart", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
        let manifests = [GATEWAY, &service("shop", "cart", &[("10.0.0.1", 80)]), &route].join("\n---\n");
        let resources = decode::applied("f", &manifests).objects.into_iter().map(|found| found.object).collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let mut table = XdsResources::clone(&outcome.snapshots["infra/edge"].table);
        assert_eq!(violations(&table), [] as [&str; 0]);
        let cluster = "httproute/shop/cart/rule/0";
        table.of_mut(ResourceType::Cluster).remove(cluster);
        let routes = &table.of(ResourceType::Route).iter().next().unwrap().name;
        assert_eq!(violations(&table), [format!("{routes} refers to cluster {cluster}, which isn't there")]);
    }
}
