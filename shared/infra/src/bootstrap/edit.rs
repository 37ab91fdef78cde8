//! Edits a bootstrap that already has its overrides, which are written for the bootstrap of Envoy Gateway.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::bootstrap::BootstrapType;
use gateway_documents::yaml;
use serde_json::{Map, Value, json};

use super::metrics::stats_tags;

/// The fields of a message.
pub(super) type Fields = Map<String, Value>;

/// The fields of a fleet's bootstrap `text`. `None` if the fleet's `spec` replaces the bootstrap, or it can't be read.
pub(super) fn editable(text: &str, spec: &EnvoyProxySpec) -> Option<Fields> {
    if let Some(overrides) = &spec.bootstrap
        && matches!(overrides.r#type, None | Some(BootstrapType::Replace))
    {
        return None;
    }
    yaml::embedded(text).ok()
}

/// The spelling in which `fields` has the field `name`: that one, or camel case. Envoy rejects a message with both.
fn spelling(fields: &Fields, name: &str) -> String {
    let mut words = name.split('_');
    let mut camel_case = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        camel_case.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        camel_case.extend(letters);
    }
    if fields.contains_key(&camel_case) {
        camel_case
    } else {
        name.to_owned()
    }
}

/// The field `name`, in either spelling.
pub(super) fn field<'f>(fields: &'f Fields, name: &str) -> Option<&'f Value> {
    fields.get(&spelling(fields, name))
}

/// Sets the field `name`, unless it is set in either spelling.
pub(super) fn set_default<'f>(fields: &'f mut Fields, name: &str, value: Value) -> &'f mut Value {
    let key = spelling(fields, name);
    fields.entry(key).or_insert(value)
}

/// The message in the field `name`, which is added if it is absent.
pub(super) fn message<'f>(fields: &'f mut Fields, name: &str) -> Option<&'f mut Fields> {
    set_default(fields, name, json!({})).as_object_mut()
}

/// Removes the `unwanted` ones of our tags from a stats configuration. Tags that an override has added stay. If an
/// override has changed or removed one of ours, the list is the user's, and all stay.
pub(super) fn remove_tags(stats: &mut Fields, unwanted: &[Value]) {
    let Some(Value::Array(tags)) = stats.get_mut("stats_tags") else {
        return;
    };
    if !stats_tags().iter().all(|ours| tags.contains(ours)) {
        return;
    }

    for tag in unwanted {
        if let Some(position) = tags.iter().position(|other| other == tag) {
            tags.remove(position);
        }
    }
}
