//! Which namespaces' objects count when the configuration has a namespace selector.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::namespace::Namespace;
use gateway_resources::Resources;

use super::registry::INFRASTRUCTURE;

/// The namespace selector and the namespaces it selects.
#[derive(Debug)]
pub(super) struct NamespaceSelection {
    selector: LabelSelector,
    controller_namespace: Arc<str>,
    selected: BTreeSet<Arc<str>>,
    /// The namespaces of the EnvoyProxies that GatewayClasses name.
    class_parameter_namespaces: BTreeSet<Arc<str>>,
}

impl NamespaceSelection {
    pub(super) fn new(selector: LabelSelector, controller_namespace: &str) -> Self {
        let controller_namespace = controller_namespace.into();
        Self {
            selector,
            controller_namespace,
            selected: BTreeSet::new(),
            class_parameter_namespaces: BTreeSet::new(),
        }
    }

    /// Whether objects of `kind` in `namespace` count.
    pub(super) fn selects(&self, kind: &str, namespace: &str) -> bool {
        let is_needed = *namespace == *self.controller_namespace || self.class_parameter_namespaces.contains(namespace);
        namespace.is_empty() || self.selected.contains(namespace) || (is_needed && INFRASTRUCTURE.contains(&kind))
    }

    /// Follows a change of the object `key` in `resources`. Returns the namespaces whose selection has changed.
    pub(super) fn update(&mut self, kind: &str, key: &ObjectKey, resources: &Resources) -> Vec<Arc<str>> {
        if kind == Namespace::KIND {
            self.update_namespace(key, resources)
        } else if kind == GatewayClass::KIND {
            self.update_class_parameters(resources)
        } else {
            Vec::new()
        }
    }

    /// Matches the Namespace `key` against the selector. Returns its name if the result has changed.
    fn update_namespace(&mut self, key: &ObjectKey, resources: &Resources) -> Vec<Arc<str>> {
        let namespace = resources.namespaces().get(key);
        let is_selected = namespace.is_some_and(|namespace| self.selector.matches(&namespace.metadata().labels));
        let changed = if is_selected {
            self.selected.insert(Arc::clone(&key.name))
        } else {
            self.selected.remove(&key.name)
        };
        if changed {
            vec![Arc::clone(&key.name)]
        } else {
            Vec::new()
        }
    }

    /// Collects the namespaces of the EnvoyProxies that GatewayClasses name. Returns those that were added or removed.
    fn update_class_parameters(&mut self, resources: &Resources) -> Vec<Arc<str>> {
        let mut namespaces = BTreeSet::new();
        for class in resources.gateway_classes().iter() {
            if let Some(parameters) = &class.spec.parameters_ref
                && parameters.kind == EnvoyProxy::KIND
                && let Some(namespace) = parameters.namespace.as_deref()
            {
                namespaces.insert(Arc::from(namespace));
            }
        }
        let before = std::mem::replace(&mut self.class_parameter_namespaces, namespaces);
        before
            .symmetric_difference(&self.class_parameter_namespaces)
            .cloned()
            .collect()
    }
}
