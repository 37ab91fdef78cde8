//! Which namespaces' objects count when the configuration has a namespace selector.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_shared::api::envoy_proxy::EnvoyProxy;
use gateway_shared::api::gateway_api::gateway_class::GatewayClass;
use gateway_shared::api::kubernetes::label_selector::LabelSelector;
use gateway_shared::api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_shared::api::kubernetes::namespace::Namespace;
use gateway_shared::resources::Resources;

use super::registry::INFRASTRUCTURE;

/// The namespace selector and the namespaces it selects.
#[derive(Debug)]
pub(super) struct NamespaceSelection {
    selector: LabelSelector,
    controller_namespace: Arc<str>,
    selected: BTreeSet<Arc<str>>,
    /// The namespaces of the EnvoyProxies that GatewayClasses name.
    of_classes: BTreeSet<Arc<str>>,
}

impl NamespaceSelection {
    pub(super) fn new(selector: LabelSelector, controller_namespace: &str) -> Self {
        let controller_namespace = controller_namespace.into();
        Self {
            selector,
            controller_namespace,
            selected: BTreeSet::new(),
            of_classes: BTreeSet::new(),
        }
    }

    /// Whether objects of `kind` in `namespace` count.
    pub(super) fn selects(&self, kind: &str, namespace: &str) -> bool {
        let is_needed = *namespace == *self.controller_namespace || self.of_classes.contains(namespace);
        namespace.is_empty() || self.selected.contains(namespace) || (is_needed && INFRASTRUCTURE.contains(&kind))
    }

    /// Follows a change of the object `key` in `resources`. Returns the namespaces whose selection has changed.
    pub(super) fn update(&mut self, kind: &str, key: &ObjectKey, resources: &Resources) -> Vec<Arc<str>> {
        if kind == Namespace::KIND {
            let labels = resources
                .namespaces()
                .get(key)
                .map(|namespace| &namespace.metadata().labels);
            let changed = if labels.is_some_and(|labels| self.selector.matches(labels)) {
                self.selected.insert(Arc::clone(&key.name))
            } else {
                self.selected.remove(&key.name)
            };
            return changed.then(|| Arc::clone(&key.name)).into_iter().collect();
        }
        if kind != GatewayClass::KIND {
            return Vec::new();
        }
        let references = resources
            .gateway_classes()
            .iter()
            .filter_map(|class| class.spec.parameters_ref.as_ref());
        let named = references
            .filter(|it| it.kind == EnvoyProxy::KIND)
            .filter_map(|it| it.namespace.as_deref());
        let before = std::mem::replace(&mut self.of_classes, named.map(Arc::from).collect());
        before.symmetric_difference(&self.of_classes).cloned().collect()
    }
}
