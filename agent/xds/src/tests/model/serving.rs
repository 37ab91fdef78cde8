//! The first invariant: each route that a proxy may serve finds its cluster, its secrets and its own filters.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use envoy_types::pb::envoy::config::listener::v3::FilterChain;
use envoy_types::pb::envoy::config::route::v3::RouteConfiguration;
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::route_action::ClusterSpecifier;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_filter::ConfigType;
use gateway_xds::PlainName;
use memchr::memmem::find_iter;
use prost::Message as _;

use crate::fake_envoy::proxy::resource::{Kind, Received};
use crate::fake_envoy::proxy::state::Proxy;
use crate::protocol::filter_chain::{encoded_chains, manager_with_rds};
use crate::protocol::references::mentioned;

/// A broken invariant.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) what: &'static str,
    pub(super) details: String,
}

pub(super) fn fault<T>(what: &'static str, details: String) -> Result<T, Fault> {
    Err(Fault { what, details })
}

struct Manager {
    route_config: String,
    /// The place of each HTTP filter, and its content unless it is a slot.
    filters: BTreeMap<String, (usize, Option<Rc<Filter>>)>,
}

struct Route {
    labels: Vec<String>,
    cluster: String,
    enabled_filters: Vec<String>,
}

struct Filter {
    labels: Vec<String>,
    clusters: Vec<Arc<str>>,
}

/// What was read from resources, by their addresses. The library keeps them alive.
type ReadCache<T> = BTreeMap<*const Received, Rc<T>>;

#[derive(Default)]
pub(super) struct ServingCheck {
    managers: ReadCache<Manager>,
    routes: ReadCache<Vec<Route>>,
    filters: ReadCache<Filter>,
}

impl ServingCheck {
    /// `is_overdue` says whether the server has stopped waiting for a cluster.
    pub(super) fn check(&mut self, proxy: &Proxy, is_overdue: &dyn Fn(&str) -> bool) -> Result<(), Fault> {
        // Every version has the HTTP port, so nothing justifies a second name for it.
        let mut http_names = BTreeSet::new();
        for listener in proxy.listeners.serving() {
            check_secrets(proxy, listener)?;
            let manager = read(&mut self.managers, listener, read_manager);
            if listener.name.ends_with("/http") {
                http_names.extend([&*listener.name, PlainName::of(&manager.route_config).as_str()].map(str::to_owned));
            }
            if http_names.len() > 1 {
                return fault("a port drains for its name", format!("{http_names:?}"));
            }
            let Some(route_config) = proxy.accepted(Kind::Route, &manager.route_config) else {
                return fault("a listener lacks its routes", manager.route_config.clone());
            };
            for route in read(&mut self.routes, route_config, read_routes).iter() {
                check_cluster(proxy, &route.cluster, is_overdue)?;
                let filters = self.filters_of(proxy, &manager, route)?;
                if !filters.iter().flat_map(|filter| &filter.labels).eq(&route.labels) {
                    let found: Vec<_> = filters.iter().map(|filter| &filter.labels).collect();
                    let details = format!("{} needs {:?}, and has {found:?}", route_config.name, route.labels);
                    return fault("a route has other filters than its own", details);
                }
                for cluster in filters.iter().flat_map(|filter| &filter.clusters) {
                    check_cluster(proxy, cluster, is_overdue)?;
                }
            }
        }
        Ok(())
    }

    /// The filters that run for `route`, in their order.
    fn filters_of(&mut self, proxy: &Proxy, manager: &Manager, route: &Route) -> Result<Vec<Rc<Filter>>, Fault> {
        let mut filters = Vec::new();
        for name in &route.enabled_filters {
            let Some((place, content)) = manager.filters.get(name) else {
                return fault("a route names a filter that its listener lacks", name.clone());
            };
            if let Some(filter) = content {
                filters.push((*place, Rc::clone(filter)));
            } else if let Some(slot) = proxy.accepted(Kind::Slot, name) {
                filters.push((*place, read(&mut self.filters, slot, read_filter)));
            } else {
                return fault("a route names a slot without a filter", name.clone());
            }
        }
        filters.sort_by_key(|(place, _)| *place);
        Ok(filters.into_iter().map(|(_, filter)| filter).collect())
    }
}

fn check_cluster(proxy: &Proxy, name: &str, is_overdue: &dyn Fn(&str) -> bool) -> Result<(), Fault> {
    if let Some(cluster) = proxy.clusters.active.get(name) {
        return check_secrets(proxy, cluster);
    }
    // A limit in docs/operating/changes.md: the routes of a new cluster get 503 while it takes
    // more than 15 s to warm.
    if proxy.clusters.warming.contains_key(name) {
        return if is_overdue(name) {
            Ok(())
        } else {
            fault("a route's cluster is still warming", name.to_owned())
        };
    }
    fault("a route lacks its cluster", name.to_owned())
}

fn check_secrets(proxy: &Proxy, user: &Received) -> Result<(), Fault> {
    for (kind, name) in &user.needs {
        if *kind == Kind::Secret && proxy.accepted(Kind::Secret, name).is_none() {
            return fault("a secret is missing", format!("{name} of {}", user.name));
        }
    }
    Ok(())
}

fn read<T>(cache: &mut ReadCache<T>, resource: &Arc<Received>, reader: fn(&[u8]) -> T) -> Rc<T> {
    let entry = cache.entry(Arc::as_ptr(resource));
    Rc::clone(entry.or_insert_with(|| Rc::new(reader(&resource.body))))
}

fn read_manager(listener: &[u8]) -> Manager {
    let chain = FilterChain::decode(encoded_chains(listener).next().unwrap()).unwrap();
    let (manager, route_config) = manager_with_rds(&chain).unwrap();
    let mut filters = BTreeMap::new();
    for (place, filter) in manager.http_filters.into_iter().enumerate() {
        let content = match filter.config_type.unwrap() {
            ConfigType::TypedConfig(config) => Some(Rc::new(read_filter(&config.value))),
            ConfigType::ConfigDiscovery(_) => None,
        };
        filters.insert(filter.name, (place, content));
    }
    Manager { route_config, filters }
}

fn read_routes(route_config: &[u8]) -> Vec<Route> {
    let mut routes = Vec::new();
    let hosts = RouteConfiguration::decode(route_config).unwrap().virtual_hosts;
    for route in hosts.into_iter().flat_map(|host| host.routes) {
        let Some(Action::Route(action)) = route.action else {
            panic!("{} forwards nothing", route.name);
        };
        let Some(ClusterSpecifier::Cluster(cluster)) = action.cluster_specifier else {
            panic!("{} names no cluster", route.name);
        };
        routes.push(Route {
            labels: labels(route.name.as_bytes()),
            cluster,
            enabled_filters: route.typed_per_filter_config.into_keys().collect(),
        });
    }
    routes
}

fn read_filter(config: &[u8]) -> Filter {
    Filter {
        labels: labels(config),
        clusters: mentioned(config, |text| text.starts_with("securitypolicy/").then(|| text.into())),
    }
}

fn labels(bytes: &[u8]) -> Vec<String> {
    let mut labels = Vec::new();
    for start in find_iter(bytes, "own:") {
        let label = bytes[start..].split(|byte| *byte == b';').next().unwrap();
        labels.push(String::from_utf8_lossy(label).into_owned());
    }
    labels
}
