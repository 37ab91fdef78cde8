//! The namespaces from which a listener allows routes (`allowedRoutes.namespaces`) and a Gateway allows ListenerSets.

use gateway_api::kubernetes::label_selector::LabelSelector;

use crate::engine::view::TrackedResources;
use crate::fleets::fleet::AllowedNamespaces;

/// Whether a parent in namespace `own` allows objects from `namespace`. Labels are looked up only for a selector.
pub fn allows_namespace(view: &TrackedResources<'_>, allowed: &AllowedNamespaces, own: &str, namespace: &str) -> bool {
    let labels = match allowed {
        AllowedNamespaces::Selector(_) => view.namespace_labels(namespace),
        AllowedNamespaces::All | AllowedNamespaces::Same | AllowedNamespaces::None => None,
    };
    allowed.allow(own, namespace, labels.as_deref())
}

/// The `allowedRoutes.namespaces` setting as text.
pub fn describe(allowed: &AllowedNamespaces) -> String {
    match allowed {
        AllowedNamespaces::All => "All".to_owned(),
        AllowedNamespaces::Same => "Same".to_owned(),
        AllowedNamespaces::None => "None".to_owned(),
        AllowedNamespaces::Selector(selector) => format_selector(selector),
    }
}

/// A selector in `kubectl get -l` syntax.
fn format_selector(selector: &LabelSelector) -> String {
    let LabelSelector {
        match_labels,
        match_expressions,
    } = selector;

    let mut terms = Vec::new();
    for (key, value) in match_labels {
        terms.push(format!("{key}={value}"));
    }
    for requirement in match_expressions {
        let key = &requirement.key;
        let term = match requirement.operator.as_str() {
            "Exists" => key.clone(),
            "DoesNotExist" => format!("!{key}"),
            operator => format!("{key} {} ({})", operator.to_lowercase(), requirement.values.join(",")),
        };
        terms.push(term);
    }
    terms.join(",")
}
