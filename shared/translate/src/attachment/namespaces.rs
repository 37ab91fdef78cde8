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
fn format_selector(
    LabelSelector {
        match_labels,
        match_expressions,
    }: &LabelSelector,
) -> String {
    let labels = match_labels.iter().map(|(key, value)| format!("{key}={value}"));
    let expressions = match_expressions.iter().map(|requirement| {
        let key = &requirement.key;
        let operator = requirement.operator.as_str();
        match operator {
            "Exists" => key.clone(),
            "DoesNotExist" => format!("!{key}"),
            _ => format!("{key} {} ({})", operator.to_lowercase(), requirement.values.join(",")),
        }
    });
    labels.chain(expressions).collect::<Vec<_>>().join(",")
}
