//! The placeholders that stand for variables without a value.

use gateway_resources::decode;
use serde_json::{Value, json};

use crate::document::field_name;

/// The text that stands for the variable `name`. It is a valid name, and a valid hostname if one is likely meant.
pub(crate) fn placeholder(name: &str) -> String {
    let label = name.to_lowercase().replace('_', "-");
    let is_host = ["domain", "host", "fqdn", "zone", "url"]
        .iter()
        .any(|word| label.contains(word));
    if is_host {
        format!("{}.invalid", label.trim_matches('-'))
    } else {
        format!("var-{}", label.trim_matches('-'))
    }
}

/// The placeholder for `name` in the field at `path`, whose text is `written`.
pub(super) fn placeholder_at(name: &str, path: &str, written: &str) -> String {
    if path.to_lowercase().contains("cidr") {
        let prefix_length = if written.contains('/') { "" } else { "/32" };
        return placeholder_address(name) + prefix_length;
    }

    let field = field_name(path).to_lowercase();
    let is_gateway_address = field == "value" && path.starts_with("spec.addresses");
    if is_gateway_address || matches!(field.as_str(), "address" | "loadbalancerip" | "clusterip") {
        return placeholder_address(name);
    }

    let is_url = ["issuer", "uri", "url", "endpoint"]
        .iter()
        .any(|ending| field.ends_with(ending));
    if is_url && written.starts_with("${") {
        return format!("https://{}", placeholder(name));
    }
    placeholder(name)
}

/// An address in the range for documentation. It comes from a hash of `name`, so that two variables rarely get the same.
fn placeholder_address(name: &str) -> String {
    let mut hash: u32 = 0;
    for byte in name.bytes() {
        hash = (hash * 31 + u32::from(byte)) % 251;
    }
    format!("192.0.2.{}", hash + 2)
}

/// Gives the `fields` of `manifest` placeholders of the type that their schema requires. It tries one candidate after
/// the other in the fields that are still rejected.
pub(crate) fn fit_types(manifest: &mut Value, fields: &[(String, String)]) {
    let candidates = [
        json!(1),
        json!(true),
        json!("1s"),
        json!("var.invalid"),
        json!("var"),
        json!("192.0.2.2"),
        json!("192.0.2.0/24"),
        json!("https://var.invalid"),
        json!("/var"),
    ];
    for candidate in candidates {
        let mut rejected = rejected_paths(manifest);
        rejected.retain(|path| fields.iter().any(|(field, _)| field == path));
        if rejected.is_empty() {
            return;
        }
        for path in rejected {
            let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
            if let Some(value) = manifest.pointer_mut(&pointer) {
                candidate.clone_into(value);
            }
        }
    }
}

/// The paths of the fields of `manifest` that an API server would reject.
pub(super) fn rejected_paths(manifest: &Value) -> Vec<String> {
    let decoded = decode::applied("", &manifest.to_string());
    let refusals = decoded.objects.iter().flat_map(|object| &object.refused);
    let errors = decoded.errors.iter().chain(refusals);
    errors.map(|error| error.path.clone()).collect()
}
