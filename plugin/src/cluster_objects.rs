//! Reads the objects that a control plane translates from the API server, with the user's own permissions.
//!
//! A kind that may not be listed in all namespaces is listed in the user's namespaces and in those that objects refer
//! to. What is still missing is requested by name, as Secrets and ConfigMaps always are.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_install::{CONFIG_KEY, CONFIG_MAP, SECRETS};
use gateway_offline::cluster::translation::key_of;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_reports::direct::reading::{ObjectId, UnlistedKind, UnreadObjects};
use gateway_resources::references::{referenced_by_manifest, referenced_by_value};
use serde_json::{Map, Value};

use crate::cluster::Cluster;
use crate::installation::live::{self, MAX_CONCURRENT_REQUESTS};
use crate::installation::objects::detect_behavior;
use crate::offline;

/// What to read beside the lists and the objects that they refer to.
#[derive(Debug, Default)]
pub(crate) struct ReadScope {
    /// The namespaces in which the user may have permissions.
    pub(crate) namespaces: BTreeSet<String>,
    /// Single objects.
    pub(crate) objects: BTreeSet<ObjectId>,
}

impl ReadScope {
    /// The Secrets and ConfigMaps that `configuration` refers to.
    pub(crate) fn by_configuration(Configuration { file, settings }: &Configuration) -> Self {
        let document = settings.with_extras(file);
        let namespace = &settings.controller_namespace;
        let mut scope = Self::default();
        for kind in ObjectKind::with(Capability::ReadByReference) {
            for key in referenced_by_value(&document, namespace, kind) {
                scope.objects.insert((kind, key));
            }
        }
        scope
    }

    /// Adds the Secrets of the control plane in `namespace`.
    pub(crate) fn with_own_secrets(mut self, namespace: &str) -> Self {
        self.objects
            .extend(SECRETS.map(|name| (ObjectKind::Secret, ObjectKey::new(namespace, name))));
        self
    }

    /// Adds what `object` refers to, among `kinds`.
    pub(crate) fn add_references(&mut self, (object_kind, object): &(ObjectKind, Value), kinds: &[ObjectKind]) {
        if !object_kind.names().group.starts_with("gateway.") {
            return;
        }
        let object_namespace = key_of(object).namespace;

        for &kind in kinds {
            for key in referenced_by_manifest(*object_kind, object, kind) {
                if !kind.names().namespaced {
                    self.objects.insert((kind, ObjectKey::cluster(&key.name)));
                    continue;
                }
                if !key.namespace.is_empty() && key.namespace != object_namespace {
                    self.namespaces.insert(key.namespace.to_string());
                }
                self.objects.insert((kind, key));
            }
        }

        if let Some(class) = object.pointer("/spec/gatewayClassName").and_then(Value::as_str) {
            self.objects
                .insert((ObjectKind::GatewayClass, ObjectKey::cluster(class)));
        }
        // Listeners select namespaces by their labels.
        if !object_namespace.is_empty() {
            self.objects
                .insert((ObjectKind::Namespace, ObjectKey::cluster(&object_namespace)));
        }
    }
}

/// The objects of a cluster.
#[derive(Debug, Default)]
pub(crate) struct ClusterObjects {
    /// Their manifests, with statuses.
    pub(crate) objects: Vec<(ObjectKind, Value)>,
    /// What could not be read.
    pub(crate) unread: UnreadObjects,
    /// The first request that failed for another reason than a missing permission.
    pub(crate) failure: Option<Failure>,
    ids: BTreeSet<ObjectId>,
}

impl ClusterObjects {
    /// Reads all that the user may. Nothing fails: what can't be read is recorded.
    pub(crate) async fn read(cluster: &Cluster, mut wanted: ReadScope) -> Self {
        let mut stored = Self::default();
        let (read_by_name, listed): (Vec<ObjectKind>, Vec<ObjectKind>) = ObjectKind::ALL
            .iter()
            .partition(|kind| kind.has(Capability::ReadByReference));
        let forbidden = stored.list_in_all_namespaces(cluster, &listed).await;
        let followed_kinds = if forbidden.is_empty() {
            read_by_name.as_slice()
        } else {
            ObjectKind::ALL
        };

        // Each round can find objects that refer to further namespaces and objects.
        let mut tried_namespaces = BTreeSet::new();
        let mut followed_count = 0;
        loop {
            for object in stored.objects.iter().skip(followed_count) {
                wanted.add_references(object, followed_kinds);
            }
            followed_count = stored.objects.len();

            let new_namespaces: Vec<String> = wanted.namespaces.difference(&tried_namespaces).cloned().collect();
            if !new_namespaces.is_empty() {
                stored.list_in_namespaces(cluster, &forbidden, &new_namespaces).await;
                tried_namespaces.extend(new_namespaces);
                continue;
            }

            let mut missing = Vec::new();
            for id @ (kind, _) in &wanted.objects {
                if stored.lacks(id) && (read_by_name.contains(kind) || forbidden.contains(kind)) {
                    missing.push(id.clone());
                }
            }
            if missing.is_empty() {
                return stored;
            }
            stored.get_by_name(cluster, &missing).await;
        }
    }

    /// Whether the object may exist, and was neither listed nor requested.
    pub(crate) fn lacks(&self, id: &ObjectId) -> bool {
        let (kind, key) = id;
        let is_unlisted = kind.has(Capability::ReadByReference) || self.unread.list(*kind, &key.namespace).is_some();
        let is_requested = self.ids.contains(id) || self.unread.objects.contains_key(id);
        // References are found by their shape, so the name may be that of a header or a filter.
        is_unlisted && !is_requested && is_object_name(&key.name)
    }

    /// Lists `kinds` in all namespaces. Returns those that the user may not list.
    async fn list_in_all_namespaces(&mut self, cluster: &Cluster, kinds: &[ObjectKind]) -> Vec<ObjectKind> {
        let mut forbidden = Vec::new();
        for (&kind, answer) in concurrently(kinds, |kind| live::objects(cluster, *kind, "")).await {
            match answer {
                Ok(objects) => self.add(kind, objects),
                Err(failure) => {
                    if failure.is_forbidden() {
                        forbidden.push(kind);
                    }
                    let unlisted = UnlistedKind {
                        why: failure.short_reason(),
                        except: BTreeSet::new(),
                    };
                    self.unread.lists.insert(kind, unlisted);
                    self.record_failure(failure);
                }
            }
        }
        forbidden
    }

    /// Lists the namespaced ones among `kinds` in each of `namespaces`. Where that fails, the kind stays unlisted.
    async fn list_in_namespaces(&mut self, cluster: &Cluster, kinds: &[ObjectKind], namespaces: &[String]) {
        let mut lists = Vec::new();
        for &kind in kinds.iter().filter(|kind| kind.names().namespaced) {
            for namespace in namespaces {
                lists.push((kind, namespace.as_str()));
            }
        }

        let answers = concurrently(&lists, |&(kind, namespace)| live::objects(cluster, kind, namespace)).await;
        for (&(kind, namespace), answer) in answers {
            match answer {
                Ok(objects) => {
                    self.add(kind, objects);
                    let unlisted = self.unread.lists.entry(kind).or_default();
                    unlisted.except.insert(namespace.to_owned());
                }
                Err(failure) => self.record_failure(failure),
            }
        }
    }

    /// Requests each of `ids`, and records whether that gave an answer.
    async fn get_by_name(&mut self, cluster: &Cluster, ids: &[ObjectId]) {
        for (id @ (kind, _), answer) in concurrently(ids, |(kind, key)| live::object(cluster, *kind, key)).await {
            match answer {
                Ok(found) => {
                    self.add(*kind, found);
                    self.unread.objects.insert(id.clone(), None);
                }
                Err(failure) => {
                    self.unread.objects.insert(id.clone(), Some(failure.short_reason()));
                    self.record_failure(failure);
                }
            }
        }
    }

    fn add(&mut self, kind: ObjectKind, objects: impl IntoIterator<Item = Value>) {
        for object in objects {
            let is_new = self.ids.insert((kind, key_of(&object)));
            if is_new {
                self.objects.push((kind, with_version_and_kind(kind, object)));
            }
        }
    }

    /// Keeps `failure` if it is the first that isn't a missing permission.
    fn record_failure(&mut self, failure: Failure) {
        if self.failure.is_none() && !failure.is_forbidden() {
            self.failure = Some(failure);
        }
    }
}

/// Whether an object can have this name.
fn is_object_name(name: &str) -> bool {
    let is_allowed = |character| matches!(character, 'a'..='z' | '0'..='9' | '-' | '.' | ':');
    name.starts_with(char::is_alphanumeric) && name.chars().all(is_allowed)
}

/// Each of `inputs` with its answer.
pub(crate) async fn concurrently<'q, Q, F: Future>(
    inputs: &'q [Q],
    request: impl Fn(&'q Q) -> F,
) -> Vec<(&'q Q, F::Output)> {
    let results: Vec<F::Output> = futures::stream::iter(inputs)
        .map(request)
        .buffered(MAX_CONCURRENT_REQUESTS)
        .collect()
        .await;
    inputs.iter().zip(results).collect()
}

/// Adds `apiVersion` and `kind`, which list items lack.
fn with_version_and_kind(kind: ObjectKind, object: Value) -> Value {
    let names = kind.names();
    let mut manifest = Map::new();
    manifest.insert("apiVersion".to_owned(), names.api_version().into());
    manifest.insert("kind".to_owned(), names.kind.into());
    if let Value::Object(fields) = object {
        for (name, value) in fields {
            manifest.entry(name).or_insert(value);
        }
    }
    Value::Object(manifest)
}

/// The configuration in the ConfigMap of the control plane in `namespace`, if there is one.
///
/// # Errors
/// When it can't be read or is invalid.
pub(crate) async fn configuration(cluster: &Cluster, namespace: &str) -> Result<Option<Configuration>, Failure> {
    let key = ObjectKey::new(namespace, CONFIG_MAP);
    let Some(config_map) = live::object(cluster, ObjectKind::ConfigMap, &key).await? else {
        return Ok(None);
    };
    let Some(text) = config_map.get("data").and_then(|data| data.get(CONFIG_KEY)?.as_str()) else {
        return Ok(None);
    };

    // The parser's reason is left out, because it may quote secrets in the text.
    let invalid = |_| {
        Failure::new(
            Exit::BadInput,
            format!("ConfigMap {namespace}/{CONFIG_MAP} has no valid configuration"),
        )
    };
    let mut configuration = offline::configuration_in(CONFIG_KEY, text).map_err(invalid)?;
    namespace.clone_into(&mut configuration.settings.controller_namespace);

    // Envoy Gateway's own configuration has no `behavior`.
    if let Some(behavior) = configuration.file.behavior.or_else(|| detect_behavior(&config_map)) {
        Arc::make_mut(&mut configuration.file).behavior = Some(behavior);
        configuration.settings.behavior = behavior;
    }
    Ok(Some(configuration))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use serde_json::json;

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    fn object(namespace: &str, name: &str, spec: Value) -> Value {
        json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec})
    }

    /// A user who may list HTTPRoutes in `shop`, where they are served in an older version only and in two pages, and
    /// get the Gateway `infra/edge`.
    #[tokio::test]
    async fn forbidden_lists_fall_back_to_namespaces_and_to_single_objects() {
        let paths = Arc::new(Mutex::new(Vec::new()));
        let notes = Arc::clone(&paths);
        let cluster = with_handler(move |request| {
            let path = request.uri().path();
            let query = request.uri().query().unwrap_or_default();
            notes.lock().unwrap().push(path.to_owned());
            let page = |name: &str, more: &str| {
                let parents = json!({"parentRefs": [{"kind": "Gateway", "namespace": "infra", "name": "edge"}]});
                let list = json!({"apiVersion": "v1", "kind": "List", "metadata": {"continue": more}, "items": [object("shop", name, parents)]});
                response(200, list.to_string())
            };
            let listener = json!({"name": "s", "tls": {"certificateRefs": [{"kind": "Secret", "name": "tls"}, {"name": "No/Name"}]}});
            let gateway = object(
                "infra",
                "edge",
                json!({"gatewayClassName": "eg", "listeners": [listener]}),
            );
            let forbidden = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": "no", "code": 403});
            match path
                .strip_prefix("/apis/gateway.networking.k8s.io/")
                .unwrap_or_default()
            {
                "v1/namespaces/shop/httproutes" => response(404, "404 page not found"),
                "v1beta1/namespaces/shop/httproutes" if query.contains("continue=next") => page("second", ""),
                "v1beta1/namespaces/shop/httproutes" => page("first", "next"),
                "v1/namespaces/infra/gateways/edge" => response(200, gateway.to_string()),
                _ => response(403, forbidden.to_string()),
            }
        });
        let stored = ClusterObjects::read(
            &cluster,
            ReadScope {
                namespaces: ["shop".to_owned()].into(),
                ..ReadScope::default()
            },
        )
        .await;
        let read: Vec<String> = stored
            .objects
            .iter()
            .map(|(_, object)| format!("{} {}", object["kind"], key_of(object)))
            .collect();
        assert_eq!(
            read,
            [
                r#""HTTPRoute" shop/first"#,
                r#""HTTPRoute" shop/second"#,
                r#""Gateway" infra/edge"#
            ]
        );
        assert!(stored.failure.is_none(), "{:?}", stored.failure);
        let why = |kind, namespace, name| stored.unread.object(kind, &ObjectKey::new(namespace, name));
        assert_eq!(why(ObjectKind::HttpRoute, "shop", "absent"), None);
        assert_eq!(
            why(ObjectKind::HttpRoute, "bank", "a").unwrap(),
            "you may not list httproutes in namespace bank"
        );
        assert_eq!(
            why(ObjectKind::Secret, "infra", "tls").unwrap(),
            "you may not get Secret infra/tls"
        );
        assert_eq!(
            why(ObjectKind::GatewayClass, "", "eg").unwrap(),
            "you may not get GatewayClass eg"
        );
        let secrets: Vec<String> = paths
            .lock()
            .unwrap()
            .iter()
            .filter(|path| path.contains("secrets"))
            .cloned()
            .collect();
        assert_eq!(secrets, ["/api/v1/namespaces/infra/secrets/tls"]);
    }

    #[tokio::test]
    async fn absent_crds_yield_no_objects_but_server_error_is_a_failure() {
        let absent = ClusterObjects::read(
            &with_handler(|_| response(404, "404 page not found")),
            ReadScope::default(),
        )
        .await;
        assert!(absent.objects.is_empty() && absent.unread == UnreadObjects::default() && absent.failure.is_none());
        let failing =
            ClusterObjects::read(&with_handler(|_| response(500, "out of order")), ReadScope::default()).await;
        assert!(failing.failure.is_some() && failing.unread.list(ObjectKind::HttpRoute, "shop").is_some());
    }
}
