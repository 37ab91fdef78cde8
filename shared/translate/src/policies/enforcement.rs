//! The known fields of policies that protect traffic. An unknown field comes from a newer CRD in the cluster and may
//! restrict access, so the policy's targets fail closed and this is reported.

use std::fmt;

use gateway_api::backend_traffic_policy::BackendTrafficPolicySpec;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::backend_tls_policy::BackendTlsPolicySpec;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind, RawObject};
use gateway_api::security_policy::SecurityPolicySpec;
use gateway_documents::field_pattern::set_fields;
use gateway_documents::reading::field_names;
use serde_json::Value;

/// What a policy protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailClosedScope {
    /// Every route.
    Routes,
    /// HTTP routes. Non-HTTP routes only if the policy is attached to them.
    HttpRoutes,
    /// Backends.
    Backends,
}

/// The fields below `spec` that are enforced: those of the kind's type. Translation destructures these types without
/// `..`, so none of their fields can be forgotten.
fn known_fields(kind: RawKind) -> Option<&'static [&'static str]> {
    match kind {
        RawKind::SecurityPolicy => Some(field_names::<SecurityPolicySpec>()),
        RawKind::BackendTrafficPolicy => Some(field_names::<BackendTrafficPolicySpec>()),
        RawKind::BackendTlsPolicy => Some(field_names::<BackendTlsPolicySpec>()),
        _ => None,
    }
}

/// The fields of a policy that this version doesn't know.
pub fn unknown_fields(policy: &RawObject) -> Vec<String> {
    let Some(known) = known_fields(policy.id.kind) else {
        return Vec::new();
    };
    let Some(spec) = policy.spec.as_object() else {
        return Vec::new();
    };
    let unknown = spec.keys().filter(|field| !known.contains(&field.as_str()));
    unknown.map(|field| format!("spec.{field}")).collect()
}

/// Fields below `spec` that have no effect in Envoy Gateway either. Statuses match Envoy Gateway's, so only `explain`
/// reports them. A path has no list indexes.
pub const IGNORED_FIELDS: &[(RawKind, &[&str])] = &[
    (RawKind::ClientTrafficPolicy, &["connection.socketBufferLimit"]),
    (
        RawKind::BackendTrafficPolicy,
        &[
            "connection.socketBufferLimit",
            "loadBalancer.dynamicModule",
            "rateLimit.local.rules.cost",
            "rateLimit.local.rules.shared",
            "rateLimit.local.rules.limit.fromMetadata",
            "responseOverride.redirect.path.replacePrefixMatch",
        ],
    ),
    (
        RawKind::SecurityPolicy,
        &[
            "extAuth.grpc.backendSettings.connection.socketBufferLimit",
            "extAuth.grpc.backendSettings.loadBalancer.dynamicModule",
            "extAuth.http.backendSettings.connection.socketBufferLimit",
            "extAuth.http.backendSettings.loadBalancer.dynamicModule",
            "jwt.providers.remoteJWKS.backendSettings.connection.socketBufferLimit",
            "jwt.providers.remoteJWKS.backendSettings.loadBalancer.dynamicModule",
            "oidc.provider.backendSettings.connection.socketBufferLimit",
            "oidc.provider.backendSettings.loadBalancer.dynamicModule",
        ],
    ),
    (
        RawKind::EnvoyExtensionPolicy,
        &[
            "backends.backendSettings.connection.socketBufferLimit",
            "extProc.backendSettings.connection.socketBufferLimit",
            "extProc.backendSettings.loadBalancer.dynamicModule",
        ],
    ),
    // Each implementation defines options under its own domain, and we define none.
    (RawKind::BackendTlsPolicy, &["options"]),
];

/// The fields without effect that a policy sets.
pub fn ignored_fields(policy: &RawObject) -> impl Iterator<Item = String> {
    let mut paths = Vec::new();
    for field in ignored_fields_of_kind(policy.id.kind) {
        for path in set_fields(&policy.spec, field) {
            paths.push(format!("spec.{path}"));
        }
    }
    paths.extend(without_codec(policy));
    paths.extend(unselected_rate_limit(policy));
    paths.into_iter()
}

/// The entries of [`IGNORED_FIELDS`] for one kind.
fn ignored_fields_of_kind(kind: RawKind) -> impl Iterator<Item = &'static str> {
    let entries = IGNORED_FIELDS.iter().filter(move |(listed, _)| *listed == kind);
    entries.flat_map(|(_, fields)| *fields).copied()
}

/// The rate limit of a BackendTrafficPolicy that its `rateLimit.type` doesn't select.
fn unselected_rate_limit(policy: &RawObject) -> Option<String> {
    let limits = policy.spec.get("rateLimit")?;
    let other = match limits.get("type")?.as_str()? {
        "Global" => "local",
        "Local" => "global",
        _ => return None,
    };
    limits.get(other).map(|_| format!("spec.rateLimit.{other}"))
}

/// The compressors of a BackendTrafficPolicy that lack the field of their type, such as `gzip: {}`.
fn without_codec(policy: &RawObject) -> Vec<String> {
    let Some(compressors) = policy.spec.get("compressor").and_then(Value::as_array) else {
        return Vec::new();
    };
    let mut paths = Vec::new();
    for (index, compressor) in compressors.iter().enumerate() {
        if let Some(codec) = compressor.get("type").and_then(Value::as_str)
            && compressor.get(codec.to_ascii_lowercase()).is_none()
        {
            paths.push(format!("spec.compressor[{index}]"));
        }
    }
    paths
}

/// A message explaining why a policy isn't enforced as written; `None` if it is.
pub fn not_enforced(policy: &RawObject) -> Option<String> {
    let unknown = unknown_fields(policy);
    if unknown.is_empty() {
        return None;
    }
    let consequence = match widest_scope(policy.id.kind) {
        FailClosedScope::Routes | FailClosedScope::HttpRoutes => "the affected routes return 500",
        FailClosedScope::Backends => "no traffic is sent to the affected backends",
    };
    Some(format!(
        "{}: unknown to this version, so {consequence}",
        unknown.join(", ")
    ))
}

/// The widest scope that a policy of `kind` can cover.
const fn widest_scope(kind: RawKind) -> FailClosedScope {
    match kind {
        RawKind::BackendTlsPolicy => FailClosedScope::Backends,
        _ => FailClosedScope::Routes,
    }
}

/// The object with a setting that isn't enforced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailClosedOwner {
    /// A policy, which closes its targets.
    Policy(RawId),
    /// A Gateway or ListenerSet, which closes the routes of its listeners.
    Parent(ObjectKind, ObjectKey),
}

impl FailClosedOwner {
    /// The policy, if it is one.
    pub const fn policy(&self) -> Option<&RawId> {
        match self {
            Self::Policy(policy) => Some(policy),
            Self::Parent(..) => None,
        }
    }
}

impl fmt::Display for FailClosedOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Policy(policy) => policy.fmt(f),
            Self::Parent(kind, key) => write!(f, "{} {key}", kind.names().kind),
        }
    }
}

/// A setting that isn't enforced and so closes what it covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailClosedCause {
    /// The object that has it.
    pub by: FailClosedOwner,
    /// Its field: `spec.jwt`.
    pub field: String,
    /// What is closed.
    pub covered: FailClosedScope,
    /// The fault; `None` if the field is unknown.
    pub fault: Option<Box<Diagnostic>>,
}

impl FailClosedCause {
    /// The cause for a fault of a policy.
    pub fn because_of(policy: &RawId, covered: FailClosedScope, fault: &Diagnostic) -> Self {
        let field = fault.path.to_string();
        Self {
            by: FailClosedOwner::Policy(policy.clone()),
            field,
            covered,
            fault: Some(Box::new(fault.clone())),
        }
    }
}

impl fmt::Display for FailClosedCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.fault {
            Some(fault) if self.field.is_empty() => write!(f, "{} can't be enforced: {}", self.by, fault.message),
            Some(fault) => write!(f, "{} can't be enforced: {}: {}", self.by, self.field, fault.message),
            None => write!(f, "{} sets {}, which is unknown to this version", self.by, self.field),
        }
    }
}

/// One cause for each unknown field of a policy.
pub fn unknown_field_causes(policy: &RawObject) -> Vec<FailClosedCause> {
    let covered = widest_scope(policy.id.kind);
    let closing = |field| FailClosedCause {
        by: FailClosedOwner::Policy(policy.id.clone()),
        field,
        covered,
        fault: None,
    };
    unknown_fields(policy).into_iter().map(closing).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use gateway_api::raw_object::Document;
    use gateway_resources::crds;
    use serde::Deserialize as _;
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_security_policy_field_fails_closed() {
        let spec = json!({"cors": {}, "jwt": {}, "mergeType": "x", "newAuth": false});
        let policy = Document::deserialize(json!({"metadata": {"name": "p"}, "spec": spec})).unwrap();
        let closings = unknown_field_causes(&policy.into_object(RawKind::SecurityPolicy));
        let fields: Vec<_> = closings
            .iter()
            .map(|cause| (cause.field.as_str(), cause.covered))
            .collect();
        assert_eq!(fields, [("spec.newAuth", FailClosedScope::Routes)]);
    }

    #[test]
    fn compressor_without_its_codec_field_is_listed_as_ignored() {
        let compressors = json!([{"type": "Gzip"}, {"type": "Brotli", "brotli": {}}]);
        let policy = json!({"metadata": {"name": "p"}, "spec": {"compressor": compressors}});
        let policy = Document::deserialize(policy)
            .unwrap()
            .into_object(RawKind::BackendTrafficPolicy);
        assert_eq!(ignored_fields(&policy).collect::<Vec<_>>(), ["spec.compressor[0]"]);
    }

    fn ignored_paths(kind: RawKind, spec: &Value) -> Vec<String> {
        let policy = Document::deserialize(json!({"metadata": {"name": "p"}, "spec": spec}))
            .unwrap()
            .into_object(kind);
        ignored_fields(&policy).collect()
    }

    #[test]
    fn global_only_fields_are_listed_as_ignored_in_local_rate_limits() {
        let rules = json!({"rules": [{"shared": false}, {"shared": true, "cost": {}}]});
        let paths = |limit: Value| ignored_paths(RawKind::BackendTrafficPolicy, &json!({"rateLimit": limit}));
        let expected = [
            "spec.rateLimit.local.rules[1].cost",
            "spec.rateLimit.local.rules[1].shared",
        ];
        assert_eq!(paths(json!({"local": rules, "global": rules})), expected);
        assert_eq!(
            paths(json!({"type": "Global", "local": {}, "global": rules})),
            ["spec.rateLimit.local"]
        );
    }

    #[test]
    fn socket_buffer_limit_in_backend_settings_is_listed_as_ignored() {
        let service = json!({"backendSettings": {"connection": {"socketBufferLimit": "1Ki"}}});
        assert_eq!(
            ignored_paths(RawKind::EnvoyExtensionPolicy, &json!({"extProc": [{}, service]})),
            ["spec.extProc[1].backendSettings.connection.socketBufferLimit"]
        );
    }

    #[test]
    fn every_ignored_policy_field_exists_in_the_crd_schema() {
        for (kind, paths) in IGNORED_FIELDS
            .iter()
            .filter(|(kind, _)| *kind != RawKind::BackendTlsPolicy)
        {
            let schema = crds::schema_of(kind.names().kind).unwrap();
            for path in *paths {
                let mut field = &schema["properties"]["spec"];
                for name in path.split('.') {
                    field = &field.get("items").unwrap_or(field)["properties"][name];
                }
                assert!(field.is_object(), "{kind:?} has no {path}");
            }
        }
    }

    #[test]
    fn known_policy_fields_equal_those_of_the_crd_schema() {
        for (kind, known) in RawKind::ALL
            .iter()
            .filter_map(|kind| Some((kind, known_fields(*kind)?)))
        {
            // The other definition is the Gateway API's.
            let Some(schema) = crds::schema_of(kind.names().kind) else {
                assert_eq!(*kind, RawKind::BackendTlsPolicy);
                assert_eq!(known, ["targetRefs", "validation", "options"]);
                continue;
            };
            let fields = schema["properties"]["spec"]["properties"].as_object().unwrap();
            let fields: BTreeSet<&str> = fields.keys().map(String::as_str).collect();
            assert_eq!(
                known.iter().copied().collect::<BTreeSet<_>>(),
                fields,
                "{}",
                kind.names().kind
            );
        }
    }
}
