//! The fields in an object's `spec` that this version doesn't know.
//!
//! An API server only stores fields that its CRDs define, so such a field comes from another version of the API. It may
//! restrict access, as listener filters do in Gateway API 1.7, so what it covers fails closed unless it is known to be
//! harmless.

use serde_json::Value;

use crate::kinds::{ENVOY_GATEWAY, GATEWAY_API, ObjectKind};

/// Fields that tune how requests reach a backend. No field below them can let in a request that should be refused.
const HARMLESS: [&str; 4] = [
    "spec.rules[].sessionPersistence",
    "spec.rules[].retry",
    "spec.rules[].timeouts",
    // Gateway API 1.2 and 1.3: the client certificate for backends.
    "spec.backendTLS",
];

/// Fields of other Gateway API versions that restrict access.
const RESTRICTING: [&str; 3] = [
    "spec.listeners[].filters",
    "spec.listeners[].tls.frontendValidation",
    "spec.addresses[].routability",
];

/// The unknown fields of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnknownFields(Box<[UnknownField]>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct UnknownField {
    /// Such as `spec.listeners[0].filters`.
    path: String,
    is_harmless: bool,
}

impl UnknownFields {
    /// Whether objects of `kind` can have any. Kubernetes' own kinds can't: we read only a part of them.
    pub fn are_tracked(kind: ObjectKind) -> bool {
        [GATEWAY_API, ENVOY_GATEWAY].contains(&kind.names().group)
    }

    /// The fields at `paths` that are in the `spec` of an object of `kind`.
    pub fn new(kind: ObjectKind, paths: impl IntoIterator<Item = String>) -> Self {
        if !Self::are_tracked(kind) {
            return Self::default();
        }
        // These configure how proxies run, not which requests they accept.
        let is_infrastructure = matches!(kind, ObjectKind::GatewayClass | ObjectKind::EnvoyProxy);
        let mut fields = Vec::new();
        for path in paths {
            if path.starts_with("spec.") {
                let is_harmless = is_infrastructure || is_below(&path, &HARMLESS);
                fields.push(UnknownField { path, is_harmless });
            }
        }
        Self(fields.into_boxed_slice())
    }

    /// The paths of all of them.
    pub fn all(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|field| field.path.as_str())
    }

    /// The paths of the fields that are ignored.
    pub fn harmless(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(|field| field.is_harmless)
            .map(|field| field.path.as_str())
    }

    /// The path of the first field that makes the object, or a part of it, fail closed.
    pub fn first(&self) -> Option<&str> {
        self.failing_closed().next()
    }

    /// The path of the first field that makes `spec.LIST[index]` fail closed: a field in that item or outside the list.
    /// Without an index, only the latter.
    pub fn covering(&self, list: &str, index: Option<usize>) -> Option<&str> {
        self.failing_closed().find(|path| match written_index(path, list) {
            Some(written) => written.parse().ok() == index,
            None => true,
        })
    }

    /// The paths of the fields that aren't harmless.
    pub fn failing_closed(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(|field| !field.is_harmless)
            .map(|field| field.path.as_str())
    }

    /// Writes a placeholder for each field into `manifest`, so that the object still fails closed when it is read back.
    pub(crate) fn write_placeholders(&self, manifest: &mut Value) {
        for (parent, name) in self.all().filter_map(|path| path.rsplit_once('.')) {
            if let Some(Value::Object(fields)) = manifest.pointer_mut(&pointer(parent)) {
                fields.insert(name.to_owned(), "(unknown field)".into());
            }
        }
    }
}

/// The JSON pointer to the field at `path`.
pub fn pointer(path: &str) -> String {
    format!("/{}", path.replace(['.', '['], "/").replace(']', ""))
}

/// Whether `value` contains an ExternalAuth filter or a Gateway's client validation. An unknown field with such a value,
/// like the `filters` of a TCPRoute, restricts access too.
pub fn holds_protection(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(name, value)| {
            (matches!(name.as_str(), "externalAuth" | "frontend") && value.is_object()) || holds_protection(value)
        }),
        Value::Array(items) => items.iter().any(holds_protection),
        _ => false,
    }
}

/// Whether the field at `path` is known to restrict access. In a hand-written file, only these fail closed: other
/// unknown fields there are typing errors, which are reported and pruned.
pub fn is_restricting(path: &str) -> bool {
    is_below(path, &RESTRICTING)
}

/// The message for an unknown field, with its `consequence`.
pub fn message(consequence: &str) -> String {
    format!(
        "the field is unknown to this version and may restrict access, so {consequence}; upgrade the agent or remove \
         the field"
    )
}

/// The `3` of a `path` that begins with `spec.LIST[3]`; `None` for a path outside that list.
fn written_index<'p>(path: &'p str, list: &str) -> Option<&'p str> {
    let after_list = path.strip_prefix("spec.")?.strip_prefix(list)?;
    let (index, _) = after_list.strip_prefix('[')?.split_once(']')?;
    Some(index)
}

/// Whether `path` is one of `fields` or lies below one, whatever its list indices are.
fn is_below(path: &str, fields: &[&str]) -> bool {
    let path = without_indices(path);
    let mut remainders = fields.iter().filter_map(|field| path.strip_prefix(field));
    remainders.any(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// `path` with empty brackets: `spec.rules[2].retry` becomes `spec.rules[].retry`.
fn without_indices(path: &str) -> String {
    let mut general = String::new();
    for part in path.split('[') {
        match part.split_once(']') {
            Some((_, rest)) => {
                general.push_str("[]");
                general.push_str(rest);
            }
            None => general.push_str(part),
        }
    }
    general
}
