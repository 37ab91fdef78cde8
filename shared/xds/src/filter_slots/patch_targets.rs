//! Decides whether a patch can write to a field that slots can't follow.
//!
//! Only the patch is read, and not what it finds in today's resources. Otherwise a new Route could end a fleet's slots.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use gateway_ir::patch::{JsonPatchConfig, JsonPatchOp};
use serde_json::Value;

use super::kinds::slot_filter_types;
use super::path_steps::{Step, json_path_steps, pointer_steps};
use crate::message::json::message_descriptor;
use crate::table::ResourceType;

/// The parts of a resource on the way to its HTTP filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Listener,
    Chains,
    Chain,
    NetworkFilters,
    NetworkFilter,
    Manager,
    Rds,
    Upgrades,
    Upgrade,
    /// A listener with slots gets one if it has none.
    LocalReplies,
    RouteConfig,
    Hosts,
    Host,
    Routes,
    Route,
    Action,
    Weights,
    WeightedClusters,
    WeightedCluster,
    Metadata,
    Namespaces,
    /// A field that lists, names or configures HTTP filters, or anything inside it.
    Filters,
}

/// How a part is reached from the one that holds it.
#[derive(Clone, Copy, Debug)]
enum Link {
    Field(&'static str),
    Item,
    /// A key that is the name of an HTTP filter.
    FilterName,
}

const LINKS: &[(Part, Link, Part)] = &[
    (Part::Listener, Link::Field("filter_chains"), Part::Chains),
    (Part::Listener, Link::Field("default_filter_chain"), Part::Chain),
    (Part::Chains, Link::Item, Part::Chain),
    (Part::Chain, Link::Field("filters"), Part::NetworkFilters),
    (Part::NetworkFilters, Link::Item, Part::NetworkFilter),
    (Part::NetworkFilter, Link::Field("typed_config"), Part::Manager),
    // The content of a `TypedStruct`.
    (Part::Manager, Link::Field("value"), Part::Manager),
    (Part::Manager, Link::Field("http_filters"), Part::Filters),
    (Part::Manager, Link::Field("local_reply_config"), Part::LocalReplies),
    // A route configuration is written for the slots of one list of filters.
    (Part::Manager, Link::Field("scoped_routes"), Part::Filters),
    (Part::Manager, Link::Field("rds"), Part::Rds),
    (Part::Rds, Link::Field("route_config_name"), Part::Filters),
    (Part::Manager, Link::Field("upgrade_configs"), Part::Upgrades),
    (Part::Upgrades, Link::Item, Part::Upgrade),
    (Part::Upgrade, Link::Field("filters"), Part::Filters),
    (Part::RouteConfig, Link::Field("virtual_hosts"), Part::Hosts),
    (Part::RouteConfig, PER_FILTER_CONFIG, Part::Filters),
    (Part::RouteConfig, Link::Field("metadata"), Part::Metadata),
    (Part::Hosts, Link::Item, Part::Host),
    (Part::Host, Link::Field("routes"), Part::Routes),
    (Part::Host, PER_FILTER_CONFIG, Part::Filters),
    (Part::Host, Link::Field("metadata"), Part::Metadata),
    // The filters that read these fields are disabled on routes without a config of their own.
    (Part::Host, Link::Field("cors"), Part::Filters),
    (Part::Host, Link::Field("rate_limits"), Part::Filters),
    (Part::Action, Link::Field("cors"), Part::Filters),
    (Part::Action, Link::Field("rate_limits"), Part::Filters),
    (Part::Action, Link::Field("include_vh_rate_limits"), Part::Filters),
    (Part::Routes, Link::Item, Part::Route),
    (Part::Route, Link::Field("route"), Part::Action),
    (Part::Route, PER_FILTER_CONFIG, Part::Filters),
    (Part::Route, Link::Field("metadata"), Part::Metadata),
    (Part::Action, Link::Field("weighted_clusters"), Part::Weights),
    (Part::Weights, Link::Field("clusters"), Part::WeightedClusters),
    (Part::WeightedClusters, Link::Item, Part::WeightedCluster),
    (Part::WeightedCluster, PER_FILTER_CONFIG, Part::Filters),
    // A Lua script reads the metadata under the name of its filter.
    (Part::Metadata, Link::Field("filter_metadata"), Part::Namespaces),
    (Part::Namespaces, Link::FilterName, Part::Filters),
];

const PER_FILTER_CONFIG: Link = Link::Field("typed_per_filter_config");

/// Whether `patch` can add, change, configure or name an HTTP filter. In doubt, it can.
pub(super) fn may_touch_filters(patch: &JsonPatchConfig) -> bool {
    let root = match ResourceType::from_type_url(&patch.r#type) {
        Some(ResourceType::Listener) => Part::Listener,
        Some(ResourceType::Route) => Part::RouteConfig,
        _ => return false,
    };
    let operation = &patch.operation;
    if operation.op == JsonPatchOp::Test {
        return false;
    }
    let Some(mut steps) = json_path_steps(operation.json_path.as_deref().unwrap_or_default()) else {
        return true;
    };
    steps.extend(pointer_steps(operation.path.as_deref().unwrap_or_default()));
    let targets = parts_at(root, &steps);
    if targets.contains(&Part::Filters) {
        return true;
    }

    if let Some(value) = &operation.value {
        return targets.iter().any(|target| has_filters(*target, value));
    }
    let Some(from) = &operation.from else {
        return targets.contains(&Part::LocalReplies);
    };
    let sources = parts_at(root, &pointer_steps(from));
    // Slots follow a route or a filter chain that only gets another position.
    if operation.op == JsonPatchOp::Move && sources == targets {
        return false;
    }
    let takes_filters = operation.op == JsonPatchOp::Move && !sources.is_empty();
    takes_filters || !targets.is_empty()
}

/// The parts that `steps` can lead to. Empty if they all lead away from the filters.
fn parts_at(root: Part, steps: &[Step<'_>]) -> BTreeSet<Part> {
    let mut parts = BTreeSet::from([root]);
    for step in steps {
        let mut stays_in_filters = parts.contains(&Part::Filters);
        if step.is_at_any_depth {
            add_descendants(&mut parts);
            stays_in_filters |= parts.contains(&Part::Filters) && step.name.is_none_or(is_field_of_a_filter);
        }
        parts = parts.iter().flat_map(|part| children(*part, step.name)).collect();
        if stays_in_filters {
            parts.insert(Part::Filters);
        }
    }
    parts
}

fn add_descendants(parts: &mut BTreeSet<Part>) {
    let mut pending: Vec<Part> = parts.iter().copied().collect();
    while let Some(part) = pending.pop() {
        for child in children(part, None) {
            if parts.insert(child) {
                pending.push(child);
            }
        }
    }
}

/// The parts that `parent` holds under `name`, or under any name.
fn children(parent: Part, name: Option<&str>) -> impl Iterator<Item = Part> {
    let links = LINKS.iter().filter(move |(holder, _, _)| *holder == parent);
    let taken = links.filter(move |(_, link, _)| name.is_none_or(|name| link.has_name(name)));
    taken.map(|(_, _, child)| *child)
}

impl Link {
    fn has_name(self, name: &str) -> bool {
        match self {
            Self::Field(field) => in_any_case(field) == in_any_case(name),
            Self::Item => name == "-" || name.parse::<usize>().is_ok(),
            Self::FilterName => name.starts_with("envoy.filters.http."),
        }
    }
}

/// The same text for `http_filters` and `httpFilters`.
fn in_any_case(field: &str) -> String {
    field.replace('_', "").to_ascii_lowercase()
}

/// Whether `value`, written as this `part`, has a field about filters.
fn has_filters(part: Part, value: &Value) -> bool {
    match value {
        _ if part == Part::Filters => true,
        Value::Array(items) => children(part, Some("-")).any(|child| items.iter().any(|item| has_filters(child, item))),
        Value::Object(fields) => {
            // A connection manager with its routes inside gets no slots, and shares nothing with those that do.
            if part == Part::Manager && fields.keys().any(|name| Link::Field("route_config").has_name(name)) {
                return false;
            }
            let mut fields = fields.iter();
            fields.any(|(name, field)| children(part, Some(name)).any(|child| has_filters(child, field)))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Whether `..NAME` can select something inside a filter that a slot takes, or inside a route's config for it.
fn is_field_of_a_filter(name: &str) -> bool {
    static FIELDS: LazyLock<Option<BTreeSet<String>>> = LazyLock::new(fields_of_filters);
    let is_field = name.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '_');
    !is_field || FIELDS.as_ref().is_none_or(|fields| fields.contains(&in_any_case(name)))
}

/// `None` if the descriptors lack a message. Any name then counts as such a field.
fn fields_of_filters() -> Option<BTreeSet<String>> {
    let mut pending = vec![
        message_descriptor("envoy.extensions.filters.network.http_connection_manager.v3.HttpFilter").ok()?,
        message_descriptor("envoy.config.route.v3.FilterConfig").ok()?,
    ];
    for filter in slot_filter_types() {
        // The config for a route is in the file of its filter.
        pending.extend(message_descriptor(&filter).ok()?.parent_file().messages());
    }

    let mut visited = BTreeSet::new();
    let mut names = BTreeSet::new();
    while let Some(message) = pending.pop() {
        if visited.insert(message.full_name().to_owned()) {
            for field in message.fields() {
                names.insert(in_any_case(field.name()));
                pending.extend(field.kind().as_message().cloned());
            }
        }
    }
    Some(names)
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    const MANAGER: &str = "/default_filter_chain/filters/0/typed_config";
    const ROUTE: &str = "/virtual_hosts/0/routes/1";

    fn add(path: &str, value: &Value) -> Value {
        json!({"op": "add", "path": path, "value": value})
    }

    fn add_at(json_path: &str, path: &str) -> Value {
        json!({"op": "add", "jsonPath": json_path, "path": path, "value": "cors"})
    }

    fn chain(manager: &Value) -> Value {
        json!({"filters": [{"typedConfig": manager}]})
    }

    fn assert_touches(kind: ResourceType, expected: bool, operations: &[Value]) {
        for operation in operations {
            let patch = json!({"type": kind.type_url(), "name": "cors", "operation": operation});
            let patch = reading::read(&patch).unwrap();
            assert_eq!(may_touch_filters(&patch), expected, "{operation}");
        }
    }

    #[test]
    fn route_patch_with_the_words_of_filters_in_other_places_touches_none() {
        let header = json!([{"header": {"key": "cors", "value": "typed_per_filter_config"}}]);
        let metadata = json!({"filter_metadata": {"mine": {"cors": 1, "rate_limits": 2}}});
        let operations = [
            add("/response_headers_to_add", &header),
            add(&format!("{ROUTE}/metadata"), &metadata),
            add(&format!("{ROUTE}/metadata/filter_metadata/cors/cors"), &json!(1)),
            add(ROUTE, &json!({"name": "cors", "route": {"cluster": "ratelimits"}})),
            add("", &json!({"name": "own", "virtual_hosts": [{"name": "cors"}]})),
            add_at("..routes[?(@.name =~ 'cors].*')]", "route/timeout"),
            add_at("$.virtual_hosts[*]['routes'][0:2].route", "/timeout"),
            add_at("virtual_hosts.*", "name"),
            add_at("$..host_rewrite_literal", ""),
            json!({"op": "remove", "path": ROUTE}),
            json!({"op": "move", "from": ROUTE, "path": "/virtual_hosts/0/routes/0"}),
            json!({"op": "copy", "from": "/name", "path": format!("{ROUTE}/name")}),
            json!({"op": "test", "path": format!("{ROUTE}/typed_per_filter_config"), "value": {}}),
        ];
        assert_touches(ResourceType::Route, false, &operations);
    }

    #[test]
    fn route_patch_that_can_reach_the_config_of_a_filter_touches_it() {
        let operations = [
            add("/typed_per_filter_config/mine", &json!({})),
            add("/virtualHosts/0/rateLimits/-", &json!({})),
            add(ROUTE, &json!({"route": {"cors": {}}})),
            add("", &json!({"virtualHosts": [{"typedPerFilterConfig": {}}]})),
            add_at(
                "..virtual_hosts[0]",
                "metadata/filter_metadata/envoy.filters.http.lua~10/a",
            ),
            add_at(
                "..routes[*].route.weighted_clusters.clusters[0]",
                "typed_per_filter_config/a",
            ),
            add_at("..routes[*].*", "a"),
            add_at("..routes[*]['name','typed_per_filter_config']", "a"),
            add_at(r"..routes[*].route['c\u006frs']", "a"),
            add_at("$..token_bucket", "max_tokens"),
            add_at("$..[?(@.name == 'a')]", "name"),
            add_at("$.virtual_hosts[", "name"),
            json!({"op": "copy", "from": ROUTE, "path": "/virtual_hosts/1/routes/0"}),
            json!({"op": "move", "from": format!("{ROUTE}/route/cors"), "path": "/a"}),
        ];
        assert_touches(ResourceType::Route, true, &operations);
    }

    #[test]
    fn listener_patch_beside_the_filters_or_with_its_own_routes_touches_none() {
        let own = chain(&json!({"route_config": {}, "http_filters": [{"name": "envoy.filters.http.cors"}]}));
        let format = json!("%DYNAMIC_METADATA(envoy.filters.http.rbac)% http_filters");
        let operations = [
            add(&format!("{MANAGER}/access_log/0/typed_config/format"), &format),
            add(&format!("{MANAGER}/local_reply_config"), &json!({"mappers": []})),
            add(&format!("{MANAGER}/upgrade_configs/-"), &json!({"upgrade_type": "a"})),
            add("", &json!({"name": "own", "filter_chains": [own]})),
            add_at("$..filter_chains[*].filters[0].typed_config", "server_name"),
            add_at("$..use_remote_address", ""),
        ];
        assert_touches(ResourceType::Listener, false, &operations);
        assert_touches(ResourceType::Cluster, false, &[add("/http_filters", &json!([]))]);
    }

    #[test]
    fn listener_patch_that_can_reach_the_filters_or_their_routes_touches_them() {
        let shared = chain(&json!({"rds": {"routeConfigName": "a"}}));
        let operations = [
            add(&format!("{MANAGER}/http_filters/0"), &json!({})),
            add(&format!("{MANAGER}/upgrade_configs"), &json!([{"filters": []}])),
            add("", &json!({"name": "own", "filterChains": [shared]})),
            add_at("$..http_filters[0]", "disabled"),
            add_at("$..typed_config", "stat_prefix"),
            json!({"op": "remove", "path": format!("{MANAGER}/local_reply_config")}),
        ];
        assert_touches(ResourceType::Listener, true, &operations);
    }
}
