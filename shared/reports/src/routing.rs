//! An object as its clients see it: its hostnames and URLs, and the backends behind them.

use std::collections::BTreeSet;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kinds::ObjectKind;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Fact, ReportedObject};
use gateway_findings::words::{self, count, list};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::fleets::fleet::GatewayContext;
use serde_json::Value;

use crate::facts::{ExplainContext, items_at, value_at};

/// The hostnames and backends of an object at one parent.
#[apply(output_struct!)]
#[derive(Default)]
pub struct HostnamesAndBackends {
    /// The hostnames that a Route is attached for, or else those that it lists. For a Gateway or ListenerSet, those of
    /// its listeners. `*` is every hostname.
    pub hostnames: Vec<String>,
    /// The backends of a Route: `cart:8080` for a Service in its namespace, `pay/cart:8080` or `Backend legacy`.
    pub backends: Vec<String>,
}

impl HostnamesAndBackends {
    /// That of the status row of `object` at `parent`; `None` if its kind has none.
    pub(crate) fn of(context: &ExplainContext<'_>, object: &ReportedObject, parent: &str) -> Option<Self> {
        if let Some(route) = translated_route(context, object) {
            return Some(Self::of_route(context, route, parent));
        }
        if !matches!(
            ExplainKind::parse(&object.kind)?,
            ExplainKind::Gateway | ExplainKind::ListenerSet
        ) {
            return None;
        }
        let stored = context.outcome.resources.get(&object.kind, &object.object_key())?;
        let manifest = stored.manifest().ok()?;
        let mut routing = Self::default();
        for listener in items_at(&manifest, "spec.listeners") {
            if !matches!(text_at(listener, "protocol"), Some("TCP" | "UDP")) {
                add_new(&mut routing.hostnames, text_at(listener, "hostname").unwrap_or("*"));
            }
        }
        Some(routing)
    }

    fn of_route(context: &ExplainContext<'_>, route: &RouteFragment, parent_name: &str) -> Self {
        let mut hostnames = BTreeSet::new();
        for parent in &route.parents {
            if !matches!(route.kind, RouteKind::Tcp | RouteKind::Udp)
                && words::parent(&parent.parent, &route.key.namespace) == parent_name
                && known_gateway(context, parent).is_some()
            {
                hostnames.extend(parent.attachments().flat_map(|(_, attached, _)| attached).cloned());
            }
        }
        let manifest = context.route_manifest(route.kind, &route.key);
        if hostnames.is_empty() {
            let written = items_at(&manifest, "spec.hostnames").iter().filter_map(Value::as_str);
            hostnames.extend(written.map(str::to_owned));
        }

        let mut backends = Vec::new();
        for rule in known_rules(context, route, &manifest) {
            for reference in items_at(rule, "backendRefs") {
                add_new(&mut backends, &backend_name(reference, &route.key.namespace));
            }
        }
        Self {
            hostnames: Vec::from_iter(hostnames),
            backends,
        }
    }

    /// Adds what the same object has in another cluster.
    pub(crate) fn merge(&mut self, Self { hostnames, backends }: &Self) {
        for hostname in hostnames {
            add_new(&mut self.hostnames, hostname);
        }
        for backend in backends {
            add_new(&mut self.backends, backend);
        }
    }
}

/// `https://shop.example.com/cart -> cart:8080`, for each rule of `object` if it is a Route.
pub(crate) fn url_facts(context: &ExplainContext<'_>, object: &ReportedObject) -> Vec<Fact> {
    let Some(route) = translated_route(context, object) else {
        return Vec::new();
    };
    let origins = origins(context, route);
    if origins.is_empty() {
        return Vec::new();
    }

    let manifest = context.route_manifest(route.kind, &route.key);
    let mut facts = Vec::new();
    for rule in known_rules(context, route, &manifest) {
        let mut paths: Vec<String> = items_at(rule, "matches").iter().map(path_and_conditions).collect();
        if paths.is_empty() {
            paths.push(if route.kind.is_http() { "/" } else { "" }.to_owned());
        }
        let mut urls = Vec::new();
        for origin in &origins {
            urls.extend(paths.iter().map(|path| format!("{origin}{path}")));
        }
        let destination = destination(rule, &route.key.namespace);
        facts.push(Fact::new("URL", format!("{} -> {destination}", list(urls, "and"))));
    }
    facts
}

fn translated_route<'c>(context: &ExplainContext<'c>, object: &ReportedObject) -> Option<&'c RouteFragment> {
    let id = RouteId {
        kind: ExplainKind::parse(&object.kind)?.route()?,
        key: object.object_key(),
    };
    let route: &RouteFragment = context.outcome.translation.routes.get(&id)?;
    Some(route)
}

/// The Gateway of `parent`, if it is ours and its listeners aren't assumed.
fn known_gateway<'c>(context: &ExplainContext<'c>, parent: &ParentDecision) -> Option<&'c GatewayContext> {
    let ParentOutcome::Ours { gateway, .. } = &parent.outcome else {
        return None;
    };
    if context.is_stand_in(ObjectKind::Gateway, gateway) {
        return None;
    }
    context.gateway(gateway).map(AsRef::as_ref)
}

/// The rules in the `manifest` of `route`; none if they are guessed from the values of a chart.
fn known_rules<'m>(context: &ExplainContext<'_>, route: &RouteFragment, manifest: &'m Value) -> &'m [Value] {
    let id = (route.kind.kind().to_owned(), route.key.clone());
    if context.sources.unknowns.approximate.contains_key(&id) {
        return &[];
    }
    items_at(manifest, "spec.rules")
}

/// The scheme, host and port for each listener and hostname of `route`.
fn origins(context: &ExplainContext<'_>, route: &RouteFragment) -> BTreeSet<String> {
    let mut origins = BTreeSet::new();
    for parent in &route.parents {
        let Some(gateway) = known_gateway(context, parent) else {
            continue;
        };
        for (decision, hostnames, _) in parent.attachments() {
            if let Some(own) = context.listener(gateway, &decision.ir_name) {
                origins.extend(
                    hostnames
                        .iter()
                        .map(|host| origin(&own.listener.protocol, host, decision.port)),
                );
            }
        }
    }
    origins
}

fn origin(protocol: &ProtocolType, host: &str, port: i32) -> String {
    let scheme = protocol.as_str().to_lowercase();
    match (protocol, port) {
        (ProtocolType::Http, 80) | (ProtocolType::Https, 443) => format!("{scheme}://{host}"),
        _ => format!("{scheme}://{host}:{port}"),
    }
}

/// `/cart (exact, POST, 1 header)`. The values of headers and parameters may be secret.
fn path_and_conditions(entry: &Value) -> String {
    let path = match (text_at(entry, "method.service"), text_at(entry, "method.method")) {
        (None, None) => text_at(entry, "path.value").unwrap_or("/").to_owned(),
        (service, method) => format!("/{}/{}", service.unwrap_or("*"), method.unwrap_or("*")),
    };
    let mut conditions = Vec::new();
    let shown_path = match (text_at(entry, "path.type"), text_at(entry, "method.type")) {
        (Some("RegularExpression"), _) | (_, Some("RegularExpression")) => {
            conditions.push(format!("path ~ {path}"));
            String::new()
        }
        (Some("Exact"), _) => {
            conditions.push("exact".to_owned());
            path
        }
        _ => path,
    };
    conditions.extend(text_at(entry, "method").map(str::to_owned));
    for (field, noun) in [("headers", "header"), ("queryParams", "parameter")] {
        if let number @ 1.. = items_at(entry, field).len() {
            conditions.push(count(number, noun));
        }
    }
    if conditions.is_empty() {
        shown_path
    } else {
        format!("{shown_path} ({})", conditions.join(", "))
    }
}

/// Where a rule of a Route in `namespace` sends its traffic.
fn destination(rule: &Value, namespace: &str) -> String {
    let mut filters = items_at(rule, "filters").iter();
    if filters.any(|filter| filter.get("requestRedirect").is_some()) {
        return "a redirect".to_owned();
    }
    let references = items_at(rule, "backendRefs");
    let mut backends = Vec::new();
    for reference in references {
        let name = backend_name(reference, namespace);
        let weight = reference.get("weight").and_then(Value::as_i64).unwrap_or(1);
        if references.len() > 1 || weight == 0 {
            backends.push(format!("{name} (weight {weight})"));
        } else {
            backends.push(name);
        }
    }
    if backends.is_empty() {
        "no backend".to_owned()
    } else {
        list(backends, "and")
    }
}

fn backend_name(reference: &Value, route_namespace: &str) -> String {
    let mut name = text_at(reference, "name").unwrap_or_default().to_owned();
    if let Some(namespace) = text_at(reference, "namespace").filter(|namespace| *namespace != route_namespace) {
        name = format!("{namespace}/{name}");
    }
    if let Some(port) = reference.get("port").and_then(Value::as_i64) {
        name = format!("{name}:{port}");
    }
    match text_at(reference, "kind") {
        None | Some("Service") => name,
        Some(kind) => format!("{kind} {name}"),
    }
}

fn text_at<'v>(value: &'v Value, path: &str) -> Option<&'v str> {
    value_at(value, path)?.as_str()
}

fn add_new(names: &mut Vec<String>, name: &str) {
    if names.iter().all(|known| known != name) {
        names.push(name.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn match_is_a_path_with_its_conditions_and_without_header_values() {
        let exact = json!({"type": "Exact", "value": "/pay"});
        for (entry, want) in [
            (json!({"path": exact, "method": "POST"}), "/pay (exact, POST)"),
            (json!({"headers": [{"name": "key", "value": "secret"}]}), "/ (1 header)"),
            (
                json!({"path": {"type": "RegularExpression", "value": ".*js"}}),
                " (path ~ .*js)",
            ),
            (
                json!({"method": {"type": "Exact", "service": "shop.Cart"}}),
                "/shop.Cart/*",
            ),
        ] {
            assert_eq!(path_and_conditions(&entry), want);
        }
    }

    #[test]
    fn destination_has_weights_and_only_unusual_kinds_and_namespaces() {
        let rule = json!({"backendRefs": [
            {"kind": "Service", "namespace": "shop", "name": "cart", "port": 80, "weight": 9},
            {"kind": "Backend", "namespace": "old", "name": "cart"},
        ]});
        assert_eq!(
            destination(&rule, "shop"),
            "cart:80 (weight 9) and Backend old/cart (weight 1)"
        );
    }
}
