//! Collects the objects of the output, and gives each a name of its own.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use crate::input::crds::CrdFeatures;

/// The longest name before a number is appended.
const MAX_NAME: usize = 240;

/// One object of the output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The lines of its comment: where it comes from, and what to know about it.
    pub comments: Vec<String>,
    /// The object.
    pub object: Value,
    /// The namespace and name of the application whose Ingresses it comes from; `None` if it is shared.
    pub application: Option<ObjectKey>,
    /// The Ingresses that need it; empty for the objects of a Gateway.
    pub(crate) sources: BTreeSet<ObjectKey>,
    /// For a Backend, the Service that it stands for: `namespace/name:port`.
    pub(crate) stands_for: Option<String>,
}

/// The kinds of the output, in the order in which they are applied: a route comes after what protects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    GatewayClass,
    EnvoyProxy,
    Gateway,
    ReferenceGrant,
    Secret,
    ConfigMap,
    ClientTrafficPolicy,
    ListenerSet,
    Backend,
    HttpRouteFilter,
    SecurityPolicy,
    EnvoyExtensionPolicy,
    BackendTrafficPolicy,
    HttpRoute,
    TlsRoute,
}

impl Kind {
    /// The group, version and name.
    const fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::GatewayClass => (GATEWAY_API, "v1", "GatewayClass"),
            Self::EnvoyProxy => (ENVOY_GATEWAY, "v1alpha1", "EnvoyProxy"),
            Self::ConfigMap => ("", "v1", "ConfigMap"),
            Self::EnvoyExtensionPolicy => (ENVOY_GATEWAY, "v1alpha1", "EnvoyExtensionPolicy"),
            Self::Gateway => (GATEWAY_API, "v1", "Gateway"),
            Self::ReferenceGrant => (GATEWAY_API, "v1beta1", "ReferenceGrant"),
            Self::Secret => ("", "v1", "Secret"),
            Self::ClientTrafficPolicy => (ENVOY_GATEWAY, "v1alpha1", "ClientTrafficPolicy"),
            Self::ListenerSet => (GATEWAY_API, "v1", "ListenerSet"),
            Self::Backend => (ENVOY_GATEWAY, "v1alpha1", "Backend"),
            Self::HttpRouteFilter => (ENVOY_GATEWAY, "v1alpha1", "HTTPRouteFilter"),
            Self::SecurityPolicy => (ENVOY_GATEWAY, "v1alpha1", "SecurityPolicy"),
            Self::BackendTrafficPolicy => (ENVOY_GATEWAY, "v1alpha1", "BackendTrafficPolicy"),
            Self::HttpRoute => (GATEWAY_API, "v1", "HTTPRoute"),
            Self::TlsRoute => (GATEWAY_API, "v1", "TLSRoute"),
        }
    }

    /// The top-level field with the content of an object.
    const fn content_field(self) -> &'static str {
        match self {
            Self::Secret | Self::ConfigMap => "data",
            _ => "spec",
        }
    }

    /// The whole object of this kind with `spec` as its content.
    fn object(self, key: &ObjectKey, spec: &Value, crds: CrdFeatures) -> Value {
        let (group, mut version, kind) = self.names();
        if self == Self::TlsRoute
            && let Some(served) = crds.tls_route_version
        {
            version = served;
        }
        let api_version = match group {
            "" => version.to_owned(),
            group => format!("{group}/{version}"),
        };
        let metadata = match &*key.namespace {
            "" => json!({"name": &*key.name}),
            namespace => json!({"name": &*key.name, "namespace": namespace}),
        };
        let field = self.content_field();
        json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, field: spec})
    }

    /// A reference to an object of this kind in the referrer's namespace.
    pub(crate) fn reference(self, name: &str) -> Value {
        let (group, _, kind) = self.names();
        json!({"group": group, "kind": kind, "name": name})
    }
}

#[derive(Debug)]
pub(crate) struct Objects {
    manifests: BTreeMap<(Kind, ObjectKey), Manifest>,
    /// The application of each Ingress. Only an Ingress's own routes get its name.
    applications: BTreeMap<ObjectKey, ObjectKey>,
    /// What the objects may use.
    pub(super) crds: CrdFeatures,
}

impl Objects {
    pub(crate) const fn new(applications: BTreeMap<ObjectKey, ObjectKey>, crds: CrdFeatures) -> Self {
        Self {
            manifests: BTreeMap::new(),
            applications,
            crds,
        }
    }

    /// Adds an object with `spec` under the name `wanted`, or with a number if another one has that name. An equal object
    /// is reused. Returns the name.
    pub(crate) fn add(&mut self, kind: Kind, wanted: &ObjectKey, source: Option<&ObjectKey>, spec: Value) -> String {
        let key = self.free_key(kind, wanted, source, &spec);
        let application = source.and_then(|source| self.applications.get(source));
        let manifest = self.manifests.entry((kind, key.clone())).or_insert_with(|| Manifest {
            comments: Vec::from_iter(source.map(|source| format!("From Ingress {source}"))),
            object: kind.object(&key, &spec, self.crds),
            application: application.cloned(),
            sources: BTreeSet::new(),
            stands_for: None,
        });
        manifest.sources.extend(source.cloned());
        if manifest.application.as_ref() != application {
            manifest.application = None;
        }
        key.name.to_string()
    }

    /// The first of `wanted`, `wanted-2`, `wanted-3` and so on that is unused or already has `spec`.
    fn free_key(&self, kind: Kind, wanted: &ObjectKey, source: Option<&ObjectKey>, spec: &Value) -> ObjectKey {
        let base: String = wanted.name.chars().take(MAX_NAME).collect();
        let base = base.trim_end_matches(['.', '-']);

        let mut key = ObjectKey::new(&wanted.namespace, base);
        let mut number = 1_u64;
        while !self.is_free(kind, &key, source, spec) {
            number += 1;
            key = ObjectKey::new(&wanted.namespace, &format!("{base}-{number}"));
        }
        key
    }

    fn is_free(&self, kind: Kind, key: &ObjectKey, source: Option<&ObjectKey>, spec: &Value) -> bool {
        if let Some(manifest) = self.manifests.get(&(kind, key.clone())) {
            return manifest.object.get(kind.content_field()) == Some(spec);
        }
        let is_name_of_other_ingress = self.applications.contains_key(key) && source != Some(key);
        kind != Kind::HttpRoute || !is_name_of_other_ingress
    }

    /// Adds a line to the comment of an object that was added.
    pub(crate) fn add_comment(&mut self, kind: Kind, namespace: &str, name: &str, line: String) {
        self.edit(kind, namespace, name, |manifest| manifest.comments.push(line));
    }

    /// Makes an object that was added a shared one, however many applications use it today.
    pub(crate) fn share(&mut self, kind: Kind, namespace: &str, name: &str, comment: &str) {
        self.edit(kind, namespace, name, |manifest| {
            manifest.application = None;
            manifest.comments = vec![comment.to_owned()];
        });
    }

    /// Changes an object that was added.
    pub(crate) fn edit(&mut self, kind: Kind, namespace: &str, name: &str, edit: impl FnOnce(&mut Manifest)) {
        if let Some(manifest) = self.manifests.get_mut(&(kind, ObjectKey::new(namespace, name))) {
            edit(manifest);
        }
    }

    /// Adds an HTTPRouteFilter, and returns the filter of a rule that refers to it.
    pub(super) fn add_filter(&mut self, wanted: &ObjectKey, source: Option<&ObjectKey>, spec: Value) -> Value {
        let name = self.add(Kind::HttpRouteFilter, wanted, source, spec);
        json!({"type": "ExtensionRef", "extensionRef": Kind::HttpRouteFilter.reference(&name)})
    }

    /// A reference to the Service or Secret `target` from the object `referrer` of the kind `from`, with a ReferenceGrant
    /// if their namespaces differ.
    pub(crate) fn refer(
        &mut self,
        from: Kind,
        referrer: &ObjectKey,
        source: Option<&ObjectKey>,
        target_kind: &str,
        target: &ObjectKey,
    ) -> Map<String, Value> {
        let mut reference = Map::from_iter([("name".to_owned(), (*target.name).into())]);
        if referrer.namespace != target.namespace {
            let (group, _, kind) = from.names();
            let spec = json!({
                "from": [{"group": group, "kind": kind, "namespace": &*referrer.namespace}],
                "to": [{"group": "", "kind": target_kind, "name": &*target.name}],
            });
            self.add(
                Kind::ReferenceGrant,
                &suffixed(target, &format!("for-{}", referrer.namespace)),
                source,
                spec,
            );
            reference.insert("namespace".to_owned(), (*target.namespace).into());
        }
        reference
    }

    /// The shared objects, and then those of each application.
    pub(crate) fn into_manifests(self) -> Vec<Manifest> {
        let mut manifests: Vec<Manifest> = self.manifests.into_values().collect();
        manifests.sort_by(|a, b| a.application.cmp(&b.application));
        manifests
    }
}

/// The key of a further object of `ingress`.
pub(crate) fn suffixed(ingress: &ObjectKey, suffix: &str) -> ObjectKey {
    ObjectKey::new(&ingress.namespace, &format!("{}-{suffix}", ingress.name))
}

/// `fields` as an object, without those that are null or empty lists.
pub(crate) fn without_empty(fields: Value) -> Value {
    let Value::Object(mut fields) = fields else {
        return fields;
    };
    fields.retain(|_, value| !value.is_null() && value.as_array().is_none_or(|list| !list.is_empty()));
    fields.into()
}
