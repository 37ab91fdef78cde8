//! The backends that get each injected credential. They decide when its secret gets another name on the wire.
//!
//! They are read from the objects. The IR leaves out a backend without endpoints, and endpoints must rename nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_resources::Resources;
use gateway_translate::decision::{ListenerDecision, ParentOutcome, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::translate::Translation;

/// By HTTPRouteFilter: the header of its credential, and each backend that gets it.
pub(crate) type Recipients = BTreeMap<ObjectKey, BTreeSet<String>>;

/// The recipients in each fleet, by IR key. Only the Routes that are attached to a fleet count for it.
pub(crate) fn recipients(resources: &Resources, translation: &Translation) -> BTreeMap<Arc<str>, Recipients> {
    let mut namespaces = BTreeSet::new();
    for filter in resources.http_route_filters().iter() {
        if filter.spec.credential_injection.is_some() {
            namespaces.insert(filter.key().namespace);
        }
    }

    let mut by_fleet: BTreeMap<Arc<str>, Recipients> = BTreeMap::new();
    let mut add = |kind: RouteKind, key: ObjectKey, of_route: Recipients| {
        if of_route.is_empty() {
            return;
        }
        for ir_key in attached_fleets(translation, &RouteId { kind, key }) {
            let of_fleet = by_fleet.entry(ir_key).or_default();
            for (filter, backends) in &of_route {
                of_fleet.entry(filter.clone()).or_default().extend(backends.clone());
            }
        }
    };
    for namespace in namespaces {
        for route in resources.http_routes().in_namespace(&namespace) {
            add(RouteKind::Http, route.key(), of_route(&namespace, route, resources));
        }
        for route in resources.grpc_routes().in_namespace(&namespace) {
            add(RouteKind::Grpc, route.key(), of_route(&namespace, route, resources));
        }
    }
    by_fleet
}

fn attached_fleets(translation: &Translation, route: &RouteId) -> Vec<Arc<str>> {
    let mut ir_keys = Vec::new();
    let Some(fragment) = translation.routes.get(route) else {
        return ir_keys;
    };
    for parent in &fragment.parents {
        if let ParentOutcome::Ours { ir_key, listeners, .. } = &parent.outcome
            && listeners.iter().any(ListenerDecision::is_attached)
        {
            ir_keys.push(Arc::clone(ir_key));
        }
    }
    ir_keys
}

fn of_route<M>(namespace: &str, route: &RequestRoute<M>, resources: &Resources) -> Recipients {
    let mut recipients = Recipients::new();
    let mut add = |filters: &[HttpRouteRuleFilter], backend: Option<Reference<'_>>| {
        for reference in filters.iter().filter_map(|filter| filter.extension_ref.as_ref()) {
            let key = ObjectKey::new(namespace, &reference.name);
            if let Some(filter) = resources.http_route_filters().get(&key)
                && let Some(injection) = &filter.spec.credential_injection
            {
                let backends = recipients.entry(key).or_default();
                backends.extend(injection.header.clone());
                backends.extend(backend.map(|backend| backend.identity(namespace, resources)));
            }
        }
    };
    for rule in &route.spec.rules {
        // A rule without backends has the secret too.
        add(&rule.filters, None);
        for backend in &rule.backend_refs {
            let reference = Reference {
                kind: backend.kind.as_deref(),
                namespace: backend.namespace.as_deref(),
                name: &backend.name,
                port: backend.port,
            };
            add(&rule.filters, Some(reference));
            add(&backend.filters, Some(reference));
        }
        for mirror in rule.filters.iter().filter_map(|filter| filter.request_mirror.as_ref()) {
            let reference = Reference {
                kind: mirror.backend_ref.kind.as_deref(),
                namespace: mirror.backend_ref.namespace.as_deref(),
                name: &mirror.backend_ref.name,
                port: mirror.backend_ref.port,
            };
            add(&rule.filters, Some(reference));
        }
    }
    recipients
}

/// A reference to the backend of a rule or a mirror.
#[derive(Clone, Copy)]
struct Reference<'r> {
    kind: Option<&'r str>,
    namespace: Option<&'r str>,
    name: &'r str,
    port: Option<i32>,
}

impl Reference<'_> {
    /// The object and port, and the addresses that a user has written into a Backend.
    fn identity(self, own_namespace: &str, resources: &Resources) -> String {
        let kind = self.kind.unwrap_or("Service");
        let key = ObjectKey::new(self.namespace.unwrap_or(own_namespace), self.name);
        let mut identity = format!("{kind}/{key}:{}", self.port.unwrap_or_default());
        if kind == "Backend"
            && let Some(backend) = resources.backends().get(&key)
        {
            let addresses = serde_json::json!([backend.spec.endpoints, backend.spec.kubernetes_service]);
            identity.push_str(&addresses.to_string());
        }
        identity
    }
}
