//! What Envoy does with the traffic of one host, read from its resources.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use gateway_api::config::Config;
use gateway_pipeline::{self as pipeline, Cache};
use gateway_resources::Resources;
use gateway_xds::message::json::to_json;
use gateway_xds::table::{ResourceType, XdsResources};
use serde_json::{Value, json};

/// Filters that are enabled for all routes, but do nothing without a route's own config.
const IDLE_BY_DEFAULT: [&str; 7] = [
    "cors",
    "csrf",
    "fault",
    "jwt_authn",
    "local_ratelimit",
    "pre_auth_rbac",
    "rbac",
];
/// Filters that do nothing while they have no settings at all.
const IDLE_IF_EMPTY: [&str; 2] = ["custom_response", "oauth2"];
/// Filters whose config is replaced as a whole by that of a route.
const REPLACED_BY_ROUTE: [&str; 4] = ["api_key_auth", "basic_auth", "buffer", "stateful_session"];
/// The filter that only counts gRPC calls.
const COUNTER: &str = "grpc_stats";
/// The filters that refuse only a Host which is malformed, or which another listener has.
const HOST_CHECKS: [&str; 2] = ["malformed_host", "misdirected"];
/// The guard of recomputed routes, which a neighbor's script adds. The names of its recorders begin with its own.
const GUARD: &str = "envoy.filters.http.recomputed_route";

/// Where a proxy listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Socket {
    pub(crate) port: u32,
    pub(crate) is_udp: bool,
}

/// The resources of the Gateway's proxies, by name.
pub(crate) struct Proxy {
    listeners: BTreeMap<String, Value>,
    routes: BTreeMap<String, Value>,
    clusters: BTreeMap<String, Value>,
    endpoints: BTreeMap<String, Value>,
    secrets: BTreeMap<String, Value>,
}

impl Proxy {
    pub(crate) fn from_resources(resources: &Resources) -> Self {
        let config = Config {
            backend_enabled: true,
            lua_enabled: true,
            ..Config::default()
        };
        let output = pipeline::run(resources, &config, &mut Cache::default());
        Self::of(&output.snapshots["shop/edge"].table)
    }

    pub(crate) fn of(table: &XdsResources) -> Self {
        Self {
            listeners: by_name(table, ResourceType::Listener),
            routes: by_name(table, ResourceType::Route),
            clusters: by_name(table, ResourceType::Cluster),
            endpoints: by_name(table, ResourceType::Endpoints),
            secrets: by_name(table, ResourceType::Secret),
        }
    }

    /// Everything that applies to traffic for `host`, as lines that can be compared.
    pub(crate) fn behavior(&self, host: &str) -> BTreeSet<String> {
        let mut lines = BTreeSet::new();
        for (listener, proxy) in self.tcp_proxies(host) {
            self.describe(&format!("{listener} TCP proxy"), proxy, &mut lines);
        }
        for (listener, manager, virtual_host) in self.virtual_hosts(host) {
            self.describe_host(listener, manager, virtual_host, &mut lines);
        }
        lines
    }

    /// Whether a Route of `namespace` gets the traffic for `host` at `socket`.
    pub(crate) fn serves(&self, socket: Socket, host: &str, namespace: &str) -> bool {
        let Some(listener) = self.listener_at(socket) else {
            return false;
        };
        let user = match chain_for(listener, host) {
            None if listener.get("filterChains").is_some() => return false,
            None => listener,
            Some(chain) => match self.virtual_host_for(terminal_filter(chain), host) {
                Some(virtual_host) => &virtual_host["routes"],
                None if terminal_filter(chain).get("rds").is_some() => return false,
                None => chain,
            },
        };
        strings(user)
            .iter()
            .any(|name| name.contains(&format!("route/{namespace}/")))
    }

    /// Like [`Self::behavior`] for one socket, with its own settings and the filter chain that Envoy selects.
    pub(crate) fn behavior_at(&self, socket: Socket, host: &str) -> BTreeSet<String> {
        let mut lines = BTreeSet::new();
        let Some(listener) = self.listener_at(socket) else {
            return lines;
        };
        let parts = [
            "name",
            "address",
            "listenerFilters",
            "filterChains",
            "defaultFilterChain",
        ];
        self.describe("listener", &without(listener, &parts), &mut lines);
        for filter in list(&listener["listenerFilters"]) {
            // Without settings, the inspector only finds the server name.
            let has_settings = without(&filter["typedConfig"], &["@type"]) != json!({});
            if filter["name"] != "envoy.filters.listener.tls_inspector" || has_settings {
                self.describe("listener filter", filter, &mut lines);
            }
        }
        let Some(chain) = chain_for(listener, host) else {
            return lines;
        };
        self.describe("chain", &without(chain, &["name", "filters"]), &mut lines);
        let manager = terminal_filter(chain);
        for (position, filter) in list(&chain["filters"]).iter().enumerate() {
            match self.virtual_host_for(manager, host) {
                Some(virtual_host) if filter["typedConfig"] == *manager => {
                    self.describe_host("", manager, virtual_host, &mut lines);
                }
                _ => self.describe(&format!("network filter {position}"), filter, &mut lines),
            }
        }
        if let Some(name) = manager["rds"]["routeConfigName"].as_str() {
            // The size is that of the largest response, and limits nothing.
            let parts = ["name", "virtualHosts", "maxDirectResponseBodySizeBytes"];
            self.describe("route configuration", &without(&self.routes[name], &parts), &mut lines);
        }
        lines
    }

    fn listener_at(&self, socket: Socket) -> Option<&Value> {
        self.listeners.values().find(|listener| {
            let address = &listener["address"]["socketAddress"];
            address["portValue"] == socket.port && (address["protocol"] == "UDP") == socket.is_udp
        })
    }

    /// The virtual host that the connection manager `manager` selects.
    fn virtual_host_for(&self, manager: &Value, host: &str) -> Option<&Value> {
        let routes = &self.routes[manager["rds"]["routeConfigName"].as_str()?];
        closest(
            list(&routes["virtualHosts"]),
            host,
            |virtual_host| &virtual_host["domains"],
        )
    }

    /// Adds the lines for a connection manager, a virtual host, its routes, and the filters that those use.
    fn describe_host(&self, listener: &str, manager: &Value, virtual_host: &Value, lines: &mut BTreeSet<String>) {
        let mut settings = without(manager, &["httpFilters", "rds"]);
        // It repeats the filter for late headers, which is described. With filter slots, it doesn't depend on any route.
        if settings["localReplyConfig"]
            .to_string()
            .contains("late_response_headers")
        {
            settings = without(&settings, &["localReplyConfig"]);
        }
        self.describe(&format!("{listener} manager"), &settings, lines);
        self.describe(
            &format!("{listener} host"),
            &without(virtual_host, &["routes", PER_FILTER]),
            lines,
        );
        for (index, route) in list(&virtual_host["routes"]).iter().enumerate() {
            let place = format!("{listener} route {index}");
            self.describe(&place, &without(route, &[PER_FILTER]), lines);
            assert_guard_admits_own_requests(manager, route);
            let active = list(&manager["httpFilters"])
                .iter()
                .filter_map(|filter| active_filter(filter, virtual_host, route));
            for (position, filter) in active.enumerate() {
                self.describe(&format!("{place} filter {position}"), &filter, lines);
            }
        }
    }

    /// The share of the traffic for `host` that each kind of upstream connection gets.
    pub(crate) fn shares(&self, host: &str) -> BTreeMap<String, f64> {
        let action = match self.virtual_hosts(host).first() {
            Some(&(_, _, virtual_host)) => &virtual_host["routes"][0]["route"],
            None => self.tcp_proxies(host).first().expect("a listener serves the host").1,
        };
        let single = [json!({"name": action["cluster"], "weight": 1})];
        let targets = if action["cluster"].is_string() {
            &single
        } else {
            list(&action["weightedClusters"]["clusters"])
        };
        let total: f64 = targets.iter().map(|target| number(&target["weight"])).sum();
        let mut shares = BTreeMap::new();
        for target in targets {
            let name = target["name"].as_str().expect("a cluster has a name");
            for (endpoint, share) in self.endpoint_shares(name) {
                let connection = json!([self.connection(name, endpoint), target["requestHeadersToAdd"]]);
                *shares.entry(connection.to_string()).or_default() += share * number(&target["weight"]) / total;
            }
        }
        shares
    }

    /// The endpoints that Envoy keeps, with their shares. From EDS, it keeps only the first with each address.
    fn endpoint_shares(&self, cluster: &str) -> Vec<(&Value, f64)> {
        let eds = self.endpoints.get(cluster);
        let assignment = eds.unwrap_or_else(|| &self.clusters[cluster]["loadAssignment"]);
        let mut seen = BTreeSet::new();
        let mut localities = Vec::new();
        for locality in list(&assignment["endpoints"]) {
            let all = list(&locality["lbEndpoints"]).iter();
            let kept: Vec<_> = all
                .filter(|endpoint| seen.insert(endpoint["endpoint"]["address"].to_string()) || eds.is_none())
                .collect();
            if !kept.is_empty() {
                localities.push((number(&locality["loadBalancingWeight"]), kept));
            }
        }
        let total: f64 = localities.iter().map(|(weight, _)| weight).sum();
        let mut shares = Vec::new();
        for (weight, kept) in localities {
            let share = weight / total / kept.len() as f64;
            shares.extend(kept.into_iter().map(|endpoint| (endpoint, share)));
        }
        shares
    }

    /// How Envoy connects to an endpoint. A TLS backend without ALPN settings may get either HTTP version.
    fn connection(&self, cluster: &str, endpoint: &Value) -> Value {
        let cluster = &self.clusters[cluster];
        let wanted = &endpoint["metadata"]["filterMetadata"]["envoy.transport_socket_match"];
        let matched = list(&cluster["transportSocketMatches"])
            .iter()
            .find(|socket_match| socket_match["match"] == *wanted);
        let tls = &matched.unwrap_or(cluster)["transportSocket"]["typedConfig"];
        let http = &cluster["typedExtensionProtocolOptions"]["envoy.extensions.upstreams.http.v3.HttpProtocolOptions"];
        let address = &endpoint["endpoint"]["address"]["socketAddress"];
        let is_name = address["address"]
            .as_str()
            .is_some_and(|host| host.parse::<IpAddr>().is_err());
        json!({
            "address": address,
            "dns": is_name.then_some(&cluster["clusterType"]),
            "tls": tls,
            "sniFromRequest": http["upstreamHttpProtocolOptions"]["autoSni"] == true,
            "http2": http["explicitHttpConfig"]["http2ProtocolOptions"].is_object(),
            "negotiates": tls["commonTlsContext"]["alpnProtocols"].is_array() && http["autoConfig"].is_object(),
        })
    }

    /// Adds a line for `value`, and lines for the clusters, endpoints and secrets that it names.
    fn describe(&self, place: &str, value: &Value, lines: &mut BTreeSet<String>) {
        if !lines.insert(format!("{place}: {}", without_variants(value))) {
            return;
        }
        for name in strings(value) {
            for (kind, all) in [
                ("cluster", &self.clusters),
                ("endpoints", &self.endpoints),
                ("secret", &self.secrets),
            ] {
                if let Some(resource) = all.get(name) {
                    self.describe(kind, resource, lines);
                }
            }
        }
    }

    /// The last network filter of each filter chain that takes `host`, with the name of its listener.
    fn terminal_filters(&self, host: &str) -> Vec<(&str, &Value)> {
        let mut found = Vec::new();
        for (name, listener) in &self.listeners {
            for chain in list(&listener["filterChains"])
                .iter()
                .chain(listener.get("defaultFilterChain"))
            {
                let names = list(&chain["filterChainMatch"]["serverNames"]);
                if names.is_empty() || names.iter().any(|name| name == host) {
                    found.extend(
                        list(&chain["filters"])
                            .last()
                            .map(|filter| (name.as_str(), &filter["typedConfig"])),
                    );
                }
            }
        }
        found
    }

    /// The TCP proxies that forward connections for `host`. A listener without Routes has one that forwards nothing.
    fn tcp_proxies(&self, host: &str) -> Vec<(&str, &Value)> {
        let mut filters = self.terminal_filters(host);
        filters.retain(|(_, config)| {
            config["cluster"]
                .as_str()
                .is_some_and(|cluster| cluster != gateway_xds::EMPTY_CLUSTER)
        });
        filters
    }

    /// The listener, the connection manager and the virtual host of each place that serves `host`.
    fn virtual_hosts(&self, host: &str) -> Vec<(&str, &Value, &Value)> {
        let mut found = Vec::new();
        for (listener, manager) in self.terminal_filters(host) {
            let Some(name) = manager["rds"]["routeConfigName"].as_str() else {
                continue;
            };
            for virtual_host in list(&self.routes[name]["virtualHosts"]) {
                if list(&virtual_host["domains"]).iter().any(|domain| domain == host) {
                    found.push((listener, manager, virtual_host));
                }
            }
        }
        found
    }
}

/// The filter chain that Envoy selects for the server name `host`.
fn chain_for<'l>(listener: &'l Value, host: &str) -> Option<&'l Value> {
    let chains = list(&listener["filterChains"]);
    closest(chains, host, |chain| &chain["filterChainMatch"]["serverNames"]).or(listener.get("defaultFilterChain"))
}

/// The item whose `names` match `host` most precisely. One without names matches every host.
fn closest<'i>(items: &'i [Value], host: &str, names: fn(&Value) -> &Value) -> Option<&'i Value> {
    let precision = |item: &Value| {
        let patterns = strings(names(item));
        let matches = |pattern: &&str| {
            pattern
                .strip_prefix('*')
                .map_or(*pattern == host, |end| host.ends_with(end))
        };
        let matching = patterns.iter().copied().filter(matches).map(str::len).max();
        matching.or(patterns.is_empty().then_some(0))
    };
    let found = items.iter().filter_map(|item| Some((precision(item)?, item)));
    found.max_by_key(|(precision, _)| *precision).map(|(_, item)| item)
}

fn terminal_filter(chain: &Value) -> &Value {
    list(&chain["filters"])
        .last()
        .map_or(&Value::Null, |filter| &filter["typedConfig"])
}

const PER_FILTER: &str = "typedPerFilterConfig";

/// The config of `filter` for `route`, without its name; `None` if it has no effect there.
fn active_filter(filter: &Value, virtual_host: &Value, route: &Value) -> Option<Value> {
    let name = filter["name"].as_str().expect("a filter has a name");
    let kind = name
        .trim_start_matches("envoy.filters.http.")
        .split('/')
        .next()
        .unwrap_or_default();
    let own = route[PER_FILTER]
        .get(name)
        .or_else(|| virtual_host[PER_FILTER].get(name));
    let is_active = match own {
        Some(own) => own["disabled"] != true,
        None if IDLE_IF_EMPTY.contains(&kind) && without(&filter["typedConfig"], &["@type"]) == json!({}) => false,
        None => filter["disabled"] != true && !IDLE_BY_DEFAULT.contains(&kind),
    };
    // On a route that a patch adds, gRPC-Web only changes the encoding of its direct response.
    let is_patched_response = kind == "grpc_web" && route["name"].is_null() && route["directResponse"].is_object();
    if !is_active || is_patched_response || kind == COUNTER || HOST_CHECKS.contains(&kind) || name.starts_with(GUARD) {
        return None;
    }
    let shared = &filter["typedConfig"];
    let config = match own {
        Some(own) if kind == "jwt_authn" => jwt_requirement(shared, own),
        Some(_) if REPLACED_BY_ROUTE.contains(&kind) => Value::Null,
        _ => shared.clone(),
    };
    // A `FilterConfig` only switches the filter on.
    let own = own
        .filter(|own| kind != "jwt_authn" && own["@type"] != "type.googleapis.com/envoy.config.route.v3.FilterConfig");
    Some(json!([config, own]))
}

/// Asserts that a recorder of `manager` writes each fingerprint that `route` requires. The guard then has no effect on a
/// request that stays there.
fn assert_guard_admits_own_requests(manager: &Value, route: &Value) {
    let Some(policies) = route[PER_FILTER][GUARD]["rbac"]["rules"]["policies"].as_object() else {
        return;
    };
    for principal in policies.values().flat_map(|policy| list(&policy["principals"])) {
        let required = &principal["notId"]["filterState"];
        let recorder = required["key"].as_str().expect("it reads a state");
        let fingerprint = required["stringMatch"]["contains"].as_str().expect("it has a text");
        let state = &route[PER_FILTER][recorder]["onRequestHeaders"][0];
        let filters = list(&manager["httpFilters"]);
        assert!(filters.iter().any(|filter| filter["name"] == recorder), "{recorder}");
        assert_eq!(state["objectKey"], recorder);
        assert!(state["formatString"].to_string().contains(fingerprint), "{state}");
    }
}

/// The part of the JWT filter's config that a route selects. Each provider stands in the place of its name, which is a hash.
fn jwt_requirement(shared: &Value, own: &Value) -> Value {
    let requirement = &shared["requirementMap"][own["requirementName"].as_str().unwrap_or_default()];
    assert!(requirement.is_object(), "{own}");
    map_strings(requirement, &|text| {
        shared["providers"].get(text).cloned().unwrap_or_else(|| text.into())
    })
}

/// `value` with the plain name of each cluster for a URL. Such a cluster keeps that name in its statistics.
fn without_variants(value: &Value) -> Value {
    let plain = map_strings(value, &|text| text.split("~with-").next().into());
    if plain.get("altStatName").is_some_and(|name| *name == plain["name"]) {
        return without(&plain, &["altStatName"]);
    }
    plain
}

fn map_strings(value: &Value, map: &dyn Fn(&str) -> Value) -> Value {
    match value {
        Value::String(text) => map(text),
        Value::Array(items) => items.iter().map(|item| map_strings(item, map)).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| (name.clone(), map_strings(field, map)))
            .collect(),
        other => other.clone(),
    }
}

fn by_name(table: &XdsResources, kind: ResourceType) -> BTreeMap<String, Value> {
    table
        .of(kind)
        .iter()
        .map(|resource| {
            (
                resource.name.to_string(),
                to_json(kind, resource).expect("it can be decoded"),
            )
        })
        .collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn number(value: &Value) -> f64 {
    value.as_f64().expect("a weight is a number")
}

fn without(object: &Value, fields: &[&str]) -> Value {
    let mut object = object.as_object().expect("it is an object").clone();
    object.retain(|name, _| !fields.contains(&name.as_str()));
    object.into()
}

/// All strings in `value`.
fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::Object(fields) => fields.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}
