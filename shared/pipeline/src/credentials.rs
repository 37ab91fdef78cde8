//! The backends that get each injected credential. They decide when its secret gets another name on the wire.
//!
//! They are read from the objects. The IR leaves out a backend without endpoints, and endpoints must rename nothing.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_resources::Resources;

/// By HTTPRouteFilter: the header of its credential, and each backend that gets it.
pub(crate) type Recipients = BTreeMap<ObjectKey, BTreeSet<String>>;

pub(crate) fn recipients(resources: &Resources) -> Recipients {
    let mut recipients = Recipients::new();
    for filter in resources.http_route_filters().iter() {
        if let Some(injection) = &filter.spec.credential_injection {
            recipients.insert(filter.key(), injection.header.iter().cloned().collect());
        }
    }

    let namespaces: BTreeSet<_> = recipients.keys().map(|filter| filter.namespace.clone()).collect();
    for namespace in namespaces {
        for route in resources.http_routes().in_namespace(&namespace) {
            add_backends(&namespace, route, resources, &mut recipients);
        }
        for route in resources.grpc_routes().in_namespace(&namespace) {
            add_backends(&namespace, route, resources, &mut recipients);
        }
    }
    recipients
}

fn add_backends<M>(namespace: &str, route: &RequestRoute<M>, resources: &Resources, recipients: &mut Recipients) {
    let mut add = |filters: &[HttpRouteRuleFilter], backend: Reference<'_>| {
        for reference in filters.iter().filter_map(|filter| filter.extension_ref.as_ref()) {
            if let Some(backends) = recipients.get_mut(&ObjectKey::new(namespace, &reference.name)) {
                backends.insert(backend.identity(namespace, resources));
            }
        }
    };
    for rule in &route.spec.rules {
        for backend in &rule.backend_refs {
            let reference = Reference {
                kind: backend.kind.as_deref(),
                namespace: backend.namespace.as_deref(),
                name: &backend.name,
                port: backend.port,
            };
            add(&rule.filters, reference);
            add(&backend.filters, reference);
        }
        for mirror in rule.filters.iter().filter_map(|filter| filter.request_mirror.as_ref()) {
            let reference = Reference {
                kind: mirror.backend_ref.kind.as_deref(),
                namespace: mirror.backend_ref.namespace.as_deref(),
                name: &mirror.backend_ref.name,
                port: mirror.backend_ref.port,
            };
            add(&rule.filters, reference);
        }
    }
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
