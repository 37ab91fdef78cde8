//! Reads the objects that a control plane translates from the API server, with the user's own permissions.
//!
//! A kind that may not be listed in all namespaces is listed in the user's namespaces and in those that objects refer
//! to. What is still missing is requested by name, as Secrets and ConfigMaps always are.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::install::{CONFIG_KEY, CONFIG_MAP, SECRETS};
use gateway_shared::reports::direct::reading::{ObjectId, UnlistedKind, UnreadObjects};
use gateway_shared::reports::direct::translation::key_of;
use gateway_shared::resources::references::{referenced_by_manifest, referenced_by_value};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::exit::{Exit, Failure};
use crate::installation::live::{self, MAX_CONCURRENT_REQUESTS};
use crate::installation::objects::detect_behavior;
use crate::offline::{self, Configuration};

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
        let named = |kind| {
            referenced_by_value(&document, namespace, kind)
                .into_iter()
                .map(move |key| (kind, key))
        };
        Self {
            objects: ObjectKind::with(Capability::ReadByReference).flat_map(named).collect(),
            ..Self::default()
        }
    }

    /// Adds the Secrets of the control plane in `namespace`.
    pub(crate) fn with_own_secrets(mut self, namespace: &str) -> Self {
        self.objects
            .extend(SECRETS.map(|name| (ObjectKind::Secret, ObjectKey::new(namespace, name))));
        self
    }

    /// Adds what `object` refers to, among `kinds`.
    pub(crate) fn add_references(&mut self, (of, object): &(ObjectKind, Value), kinds: &[ObjectKind]) {
        if !of.names().group.starts_with("gateway.") {
            return;
        }
        let own = key_of(object).namespace;
        for kind in kinds {
            for key in referenced_by_manifest(*of, object, *kind) {
                let key = if kind.names().namespaced {
                    key
                } else {
                    ObjectKey::cluster(&key.name)
                };
                self.namespaces
                    .extend(Some(key.namespace.to_string()).filter(|it| !it.is_empty() && **it != *own));
                self.objects.insert((*kind, key));
            }
        }
        let class = object.pointer("/spec/gatewayClassName").and_then(Value::as_str);
        self.objects
            .extend(class.map(|name| (ObjectKind::GatewayClass, ObjectKey::cluster(name))));
        // Listeners select namespaces by their labels.
        self.objects
            .extend((!own.is_empty()).then(|| (ObjectKind::Namespace, ObjectKey::cluster(&own))));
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
        let (by_name, listed): (Vec<ObjectKind>, Vec<ObjectKind>) = ObjectKind::ALL
            .iter()
            .partition(|kind| kind.has(Capability::ReadByReference));
        let mut forbidden = Vec::new();
        for (kind, answer) in concurrently(&listed, |kind| live::objects(cluster, *kind, "")).await {
            match answer {
                Ok(objects) => stored.add(*kind, objects),
                Err(failure) => {
                    forbidden.extend(failure.is_forbidden().then_some(*kind));
                    let unlisted = UnlistedKind {
                        why: stored.record_failure(failure),
                        except: BTreeSet::new(),
                    };
                    stored.unread.lists.insert(*kind, unlisted);
                }
            }
        }
        let followed = if forbidden.is_empty() {
            by_name.as_slice()
        } else {
            ObjectKind::ALL
        };
        let mut tried = BTreeSet::new();
        let mut seen = 0;
        loop {
            stored
                .objects
                .iter()
                .skip(seen)
                .for_each(|object| wanted.add_references(object, followed));
            seen = stored.objects.len();
            let untried: Vec<String> = wanted.namespaces.difference(&tried).cloned().collect();
            if !untried.is_empty() {
                stored.list_in(cluster, &forbidden, &untried).await;
                tried.extend(untried);
                continue;
            }
            let may_help = |id: &&ObjectId| stored.lacks(id) && (by_name.contains(&id.0) || forbidden.contains(&id.0));
            let open: Vec<ObjectId> = wanted.objects.iter().filter(may_help).cloned().collect();
            if open.is_empty() {
                return stored;
            }
            for (id, answer) in concurrently(&open, |(kind, key)| live::object(cluster, *kind, key)).await {
                let why = answer
                    .map(|found| stored.add(id.0, found))
                    .err()
                    .map(|failure| stored.record_failure(failure));
                stored.unread.objects.insert(id.clone(), why);
            }
        }
    }

    /// Whether the object may exist, and was neither listed nor requested.
    pub(crate) fn lacks(&self, id: &ObjectId) -> bool {
        let (kind, key) = id;
        let is_unlisted = kind.has(Capability::ReadByReference) || self.unread.list(*kind, &key.namespace).is_some();
        // References are found by their shape, so the name may be that of a header or a filter.
        let is_a_name = key.name.starts_with(char::is_alphanumeric)
            && key
                .name
                .chars()
                .all(|it| matches!(it, 'a'..='z' | '0'..='9' | '-' | '.' | ':'));
        is_unlisted && is_a_name && !self.ids.contains(id) && !self.unread.objects.contains_key(id)
    }

    async fn list_in(&mut self, cluster: &Cluster, kinds: &[ObjectKind], namespaces: &[String]) {
        let kinds = kinds.iter().filter(|kind| kind.names().namespaced);
        let places: Vec<_> = kinds
            .flat_map(|kind| namespaces.iter().map(move |it| (*kind, it)))
            .collect();
        for ((kind, namespace), answer) in concurrently(&places, |(kind, it)| live::objects(cluster, *kind, it)).await {
            match answer {
                Ok(objects) => {
                    self.add(*kind, objects);
                    self.unread
                        .lists
                        .entry(*kind)
                        .or_default()
                        .except
                        .insert((*namespace).clone());
                }
                Err(failure) => drop(self.record_failure(failure)),
            }
        }
    }

    fn add(&mut self, kind: ObjectKind, objects: impl IntoIterator<Item = Value>) {
        let new = objects
            .into_iter()
            .filter(|object| self.ids.insert((kind, key_of(object))));
        self.objects.extend(new.map(|object| (kind, typed(kind, object))));
    }

    /// Records `failure`, and returns it in a few words.
    fn record_failure(&mut self, failure: Failure) -> String {
        let why = failure.short_reason();
        self.failure = self
            .failure
            .take()
            .or(Some(failure).filter(|failure| !failure.is_forbidden()));
        why
    }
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
fn typed(kind: ObjectKind, object: Value) -> Value {
    let names = kind.names();
    let mut named = json!({"apiVersion": names.api_version(), "kind": names.kind});
    if let (Some(named), Value::Object(fields)) = (named.as_object_mut(), object) {
        named.extend(
            fields
                .into_iter()
                .filter(|(name, _)| name != "apiVersion" && name != "kind"),
        );
    }
    named
}

/// The configuration in the ConfigMap of the control plane in `namespace`, if there is one.
///
/// # Errors
/// When it can't be read or is invalid.
pub(crate) async fn configuration(cluster: &Cluster, namespace: &str) -> Result<Option<Configuration>, Failure> {
    let map = live::object(cluster, ObjectKind::ConfigMap, &ObjectKey::new(namespace, CONFIG_MAP)).await?;
    let Some(text) = map.as_ref().and_then(|map| map.get("data")?.get(CONFIG_KEY)?.as_str()) else {
        return Ok(None);
    };
    // The reason may quote the text.
    let invalid = |_| {
        Failure::new(
            Exit::BadInput,
            format!("ConfigMap {namespace}/{CONFIG_MAP} has no valid configuration"),
        )
    };
    let mut configuration = offline::configuration_in(CONFIG_KEY, text).map_err(invalid)?;
    namespace.clone_into(&mut configuration.settings.controller_namespace);
    // Envoy Gateway's own configuration has no `behavior`.
    if let Some(behavior) = configuration.file.behavior.or_else(|| detect_behavior(map.as_ref()?)) {
        Arc::make_mut(&mut configuration.file).behavior = Some(behavior);
        configuration.settings.behavior = behavior;
    }
    Ok(Some(configuration))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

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
            .map(|(_, it)| format!("{} {}", it["kind"], key_of(it)))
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
            .filter(|it| it.contains("secrets"))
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
