//! The backends that get each injected credential. They decide when its secret gets another name on the wire.
//!
//! They are read from the objects. The IR leaves out a backend without endpoints, and endpoints must rename nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_resources::Resources;
use gateway_translate::decision::{ListenerDecision, ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// By HTTPRouteFilter: the header of its credential, and each backend that gets it.
pub(crate) type Recipients = BTreeMap<ObjectKey, BTreeSet<String>>;

/// The objects of one run, and the decisions about their routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct RouteInputs {
    pub(crate) resources: Resources,
    pub(crate) routes: OrdMap<RouteId, Arc<RouteFragment>>,
}

/// The recipients in each fleet. Only the Routes that are attached to a fleet count for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecipientIndex {
    /// The HTTPRouteFilters that inject a credential.
    filters: BTreeSet<ObjectKey>,
    /// Only the Routes that use one of those.
    by_route: BTreeMap<RouteId, RouteRecipients>,
    /// By IR key.
    by_fleet: BTreeMap<Arc<str>, Arc<Recipients>>,
}

#[derive(Clone, Debug, PartialEq)]
struct RouteRecipients {
    recipients: Recipients,
    fleets: Vec<Arc<str>>,
}

impl RecipientIndex {
    pub(crate) fn of_fleet(&self, ir_key: &str) -> Option<&Arc<Recipients>> {
        self.by_fleet.get(ir_key)
    }

    /// Changes from the recipients of `old` to those of `new`. Returns whether any Route has others.
    pub(crate) fn update(&mut self, old: &RouteInputs, new: &RouteInputs) -> bool {
        let mut concerned = BTreeSet::new();
        if !self.filters.is_empty() {
            concerned = changed_routes(old, new);
        }
        if old
            .resources
            .backends()
            .changes(new.resources.backends())
            .next()
            .is_some()
        {
            concerned.extend(self.by_route.keys().cloned());
        }
        for namespace in self.update_filters(&old.resources, &new.resources) {
            for route in new.resources.http_routes().in_namespace(&namespace) {
                concerned.insert(route_id(RouteKind::Http, route.key()));
            }
            for route in new.resources.grpc_routes().in_namespace(&namespace) {
                concerned.insert(route_id(RouteKind::Grpc, route.key()));
            }
        }

        let mut has_changed = false;
        for id in concerned {
            let found = RouteRecipients::find(&id, new);
            has_changed |= self.by_route.remove(&id) != found;
            if let Some(found) = found {
                self.by_route.insert(id, found);
            }
        }
        if has_changed {
            self.collect_fleets();
        }
        has_changed
    }

    /// Returns the namespaces in which a filter has changed that injects a credential, or did.
    fn update_filters(&mut self, old: &Resources, new: &Resources) -> BTreeSet<Arc<str>> {
        let mut namespaces = BTreeSet::new();
        for change in old.http_route_filters().changes(new.http_route_filters()) {
            let injected = self.filters.remove(change.key);
            let injects = change
                .new
                .is_some_and(|filter| filter.spec.credential_injection.is_some());
            if injects {
                self.filters.insert(change.key.clone());
            }
            if injected || injects {
                namespaces.insert(Arc::clone(&change.key.namespace));
            }
        }
        namespaces
    }

    fn collect_fleets(&mut self) {
        self.by_fleet.clear();
        for RouteRecipients { recipients, fleets } in self.by_route.values() {
            for ir_key in fleets {
                let of_fleet = Arc::make_mut(self.by_fleet.entry(Arc::clone(ir_key)).or_default());
                for (filter, backends) in recipients {
                    of_fleet.entry(filter.clone()).or_default().extend(backends.clone());
                }
            }
        }
    }
}

impl RouteRecipients {
    /// `None` if the Route injects no credential.
    fn find(id: &RouteId, inputs: &RouteInputs) -> Option<Self> {
        let resources = &inputs.resources;
        let namespace = &id.key.namespace;
        let recipients = match id.kind {
            RouteKind::Http => of_route(namespace, resources.http_routes().get(&id.key)?, resources),
            RouteKind::Grpc => of_route(namespace, resources.grpc_routes().get(&id.key)?, resources),
            RouteKind::Tls | RouteKind::Tcp | RouteKind::Udp => return None,
        };
        if recipients.is_empty() {
            return None;
        }
        let fleets = attached_fleets(inputs.routes.get(id)?);
        Some(Self { recipients, fleets })
    }
}

/// The Routes that were edited, or about which something else was decided.
fn changed_routes(old: &RouteInputs, new: &RouteInputs) -> BTreeSet<RouteId> {
    let mut routes = BTreeSet::new();
    for change in old.resources.http_routes().changes(new.resources.http_routes()) {
        routes.insert(route_id(RouteKind::Http, change.key.clone()));
    }
    for change in old.resources.grpc_routes().changes(new.resources.grpc_routes()) {
        routes.insert(route_id(RouteKind::Grpc, change.key.clone()));
    }
    for item in old.routes.diff(&new.routes) {
        let (DiffItem::Add(id, _) | DiffItem::Remove(id, _) | DiffItem::Update { new: (id, _), .. }) = item;
        routes.insert(id.clone());
    }
    routes
}

const fn route_id(kind: RouteKind, key: ObjectKey) -> RouteId {
    RouteId { kind, key }
}

fn attached_fleets(fragment: &RouteFragment) -> Vec<Arc<str>> {
    let mut ir_keys = Vec::new();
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
