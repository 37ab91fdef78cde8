//! The labels that tie a fleet's objects to its Gateway or class.

use std::collections::BTreeMap;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::isolation::{foreign_label, is_foreign_label};
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::names::{
    MAX_LABEL_LENGTH, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, label_value,
};

use super::classes::ClassDecision;

/// The labels by which a fleet's objects are found.
pub(super) fn owner_labels(class: &ClassDecision, gateway: &Gateway) -> BTreeMap<String, String> {
    owner_names(class, gateway)
        .into_iter()
        .map(|(key, name)| (key, label_value(&name)))
        .collect()
}

/// The names that are too long for their labels, under the same keys.
pub(super) fn owner_annotations(class: &ClassDecision, gateway: &Gateway) -> BTreeMap<String, String> {
    let mut names = owner_names(class, gateway);
    names.retain(|_, name| name.len() > MAX_LABEL_LENGTH);
    names
}

fn owner_names(class: &ClassDecision, gateway: &Gateway) -> BTreeMap<String, String> {
    let key = gateway.key();
    if class.merge_gateways {
        [(OWNING_GATEWAY_CLASS.to_owned(), class.name.to_string())].into()
    } else {
        [
            (OWNING_GATEWAY_NAMESPACE.to_owned(), key.namespace.to_string()),
            (OWNING_GATEWAY_NAME.to_owned(), key.name.to_string()),
        ]
        .into()
    }
}

/// The first label of `spec.infrastructure` that would put the Gateway's pods behind another Service. The fleet is
/// rendered without such labels.
pub(super) fn fault(class: &ClassDecision, gateway: &Gateway) -> Option<Diagnostic> {
    let infrastructure = gateway.spec.infrastructure.as_ref()?;
    let fleet_labels = owner_labels(class, gateway);
    for (key, value) in &infrastructure.labels {
        // The fleet's own values replace those with the same key.
        if !fleet_labels.contains_key(key) && is_foreign_label(&fleet_labels, key, value) {
            let fault = foreign_label(key, value);
            return Some(fault.within("labels").within("infrastructure").within("spec"));
        }
    }
    None
}
