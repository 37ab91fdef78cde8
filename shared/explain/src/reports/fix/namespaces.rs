//! Fixes that allow one more namespace to attach to a listener or a Gateway, and no other one.

use gateway_api::kubernetes::label_selector::{LabelSelector, LabelSelectorOperator};
use gateway_api::kubernetes::namespace::Namespace;
use serde_json::{Value, json};

use super::{Fix, append, label};
use crate::reports::report::ReportedObject;

/// A selector for the namespaces with these names.
pub(crate) fn by_name(names: &[&str]) -> Value {
    json!({"matchExpressions": [{"key": Namespace::NAME_LABEL, "operator": "In", "values": names}]})
}

/// The fixes that make `selector`, at `path`.selector of `owner`, select the `namespace` of `what`, such as a Route.
pub(crate) fn select(
    owner: &ReportedObject,
    path: &str,
    selector: &LabelSelector,
    namespace: &ReportedObject,
    what: &str,
) -> Vec<Fix> {
    let LabelSelector {
        match_labels,
        match_expressions,
    } = selector;
    let name = namespace.name.as_str();
    let named = match_labels.get(Namespace::NAME_LABEL);
    let listed = match_expressions.iter().find(|it| it.key == Namespace::NAME_LABEL);
    if named.is_none() && listed.is_none() {
        if !match_expressions.is_empty() {
            return vec![format!("label namespace {name} so that it matches `{path}.selector` of {owner}").into()];
        }
        return vec![Fix::patch(
            namespace,
            match_labels.iter().map(|(key, value)| label(key, value)).collect(),
        )];
    }
    // The API server owns the name label, so relabeling the namespace can't help.
    let mut fixes = Vec::new();
    if match_labels.len() + match_expressions.len() == 1 {
        if let Some(other) = named {
            fixes.push(Fix::set(
                owner,
                &format!("{path}.selector"),
                by_name(&[other.as_str(), name]),
            ));
        } else if listed.is_some_and(|it| it.operator == LabelSelectorOperator::In) {
            fixes.push(Fix::patch(
                owner,
                vec![append(&format!("{path}.selector.matchExpressions[0].values"), name)],
            ));
        }
    }
    fixes.push(format!("move the {what} to an allowed namespace, or change `{path}` in {owner}").into());
    fixes
}
