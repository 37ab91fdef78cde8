//! The objects of an installation in the cluster: read, applied, replaced, deleted.

use gateway_api::kinds::{KindNames, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::reading::read;
use gateway_install::changes::changes;
use gateway_install::{InstallKind, InstallObject, MANAGER};
use gateway_plugin_input::exit::{Exit, Failure};
use kube::api::{Api, ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams};
use kube::{Client, Resource};
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;

use super::objects::key_of;
use crate::cluster::Cluster;

/// The maximum number of concurrent requests.
pub(crate) const MAX_CONCURRENT_REQUESTS: usize = 16;

/// The number of objects in one page of a list.
const PAGE: u32 = 500;

/// The objects of one kind, in a namespace or of the whole cluster.
pub fn api(cluster: &Cluster, kind: InstallKind, namespace: Option<&str>) -> Api<DynamicObject> {
    let resource = ApiResource {
        group: kind.group().to_owned(),
        version: kind.version().to_owned(),
        api_version: kind.api_version(),
        kind: kind.kind().to_owned(),
        plural: kind.plural().to_owned(),
    };
    cluster.objects(&resource, namespace.unwrap_or_default())
}

/// One object, if it is there.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn get(
    cluster: &Cluster,
    kind: InstallKind,
    namespace: Option<&str>,
    name: &str,
) -> Result<Option<Value>, Failure> {
    let what = format!("get {} {name}", kind.kind());
    let api = api(cluster, kind, namespace);
    let found = cluster.request(&what, none_if_not_found(api.get(name))).await?;
    Ok(found.map(|object| document(&object)))
}

/// The result of a request for one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookup<T> {
    /// It exists.
    Found(T),
    /// It doesn't exist.
    Absent,
    /// The user may not get it, so it may exist.
    Forbidden,
}

impl<T> Lookup<T> {
    /// The look-up that a request ended in.
    ///
    /// # Errors
    /// When the request failed for another reason than a missing permission.
    pub fn from_result(result: Result<Option<T>, Failure>) -> Result<Self, Failure> {
        match result {
            Ok(Some(found)) => Ok(Self::Found(found)),
            Ok(None) => Ok(Self::Absent),
            Err(failure) if failure.is_forbidden() => Ok(Self::Forbidden),
            Err(failure) => Err(failure),
        }
    }

    /// The same look-up, with a reference to the object.
    pub const fn as_ref(&self) -> Lookup<&T> {
        match self {
            Self::Found(found) => Lookup::Found(found),
            Self::Absent => Lookup::Absent,
            Self::Forbidden => Lookup::Forbidden,
        }
    }
}

/// Like [`get`], for a caller that can continue without the permission.
///
/// # Errors
/// When the API server doesn't answer, or fails.
pub async fn lookup(
    cluster: &Cluster,
    kind: InstallKind,
    namespace: Option<&str>,
    name: &str,
) -> Result<Lookup<Value>, Failure> {
    Lookup::from_result(get(cluster, kind, namespace, name).await)
}

/// The objects of a kind with these labels, everywhere; none where the API server doesn't know the kind.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn list(cluster: &Cluster, kind: InstallKind, labels: &str) -> Result<Vec<Value>, Failure> {
    let api = api(cluster, kind, None);
    let params = ListParams::default().labels(labels);
    let what = format!("list {}", kind.plural());
    match cluster.request(&what, none_if_not_found(api.list(&params))).await? {
        Some(found) => Ok(found.items.iter().map(document).collect()),
        None => Ok(Vec::new()),
    }
}

/// The objects of a kind that the agent reads, in the best version that the API server serves; none if it doesn't know
/// the kind. An empty `namespace` means all namespaces.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn objects(cluster: &Cluster, kind: ObjectKind, namespace: &str) -> Result<Vec<Value>, Failure> {
    let what = format!("list {}", kind.names().plural);
    for version in kind.names().versions {
        let api = cluster.objects(&resource(kind, version), namespace);
        let mut params = ListParams::default().limit(PAGE);
        let Some(mut page) = cluster.request(&what, none_if_not_found(api.list(&params))).await? else {
            continue;
        };

        let mut found = Vec::new();
        loop {
            found.extend(page.items.iter().map(document));
            let Some(token) = page.metadata.continue_.filter(|token| !token.is_empty()) else {
                return Ok(found);
            };
            params = params.continue_token(&token);
            page = cluster.request(&what, api.list(&params)).await?;
        }
    }
    Ok(Vec::new())
}

/// One object of a kind that the agent reads, in the best version that the API server serves, if it exists.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn object(cluster: &Cluster, kind: ObjectKind, key: &ObjectKey) -> Result<Option<Value>, Failure> {
    let what = format!("get {} {key}", kind.names().kind);
    for version in kind.names().versions {
        let api = cluster.objects(&resource(kind, version), &key.namespace);
        if let Some(found) = cluster.request(&what, none_if_not_found(api.get(&key.name))).await? {
            return Ok(Some(document(&found)));
        }
    }
    Ok(None)
}

fn resource(kind: ObjectKind, version: &str) -> ApiResource {
    let KindNames {
        group, kind, plural, ..
    } = kind.names();
    let api_version = if group.is_empty() {
        version.to_owned()
    } else {
        format!("{group}/{version}")
    };
    ApiResource {
        group: group.to_owned(),
        version: version.to_owned(),
        api_version,
        kind: kind.to_owned(),
        plural: plural.to_owned(),
    }
}

/// Turns a forbidden list into `None`. That means unknown, not absent: the caller or the permissions check reports it.
///
/// # Errors
/// When the read fails for another reason.
pub fn none_if_forbidden<T>(result: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match result {
        Ok(result) => Ok(Some(result)),
        Err(failure) if failure.is_forbidden() => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Turns a 404 into `None`: either the object doesn't exist or, if the body isn't a Status, the kind doesn't.
pub(super) async fn none_if_not_found<T>(
    result: impl Future<Output = Result<T, kube::Error>>,
) -> Result<Option<T>, kube::Error> {
    match result.await {
        Ok(result) => Ok(Some(result)),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        Err(error) => Err(error),
    }
}

/// One object of a built-in Kubernetes type. It is fetched as untyped JSON, so that these types share one deserializer.
///
/// # Errors
/// When the API server doesn't answer or refuses, or the object can't be read.
pub async fn get_typed<T: Resource<DynamicType = ()> + DeserializeOwned>(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<T, kube::Error> {
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<T>(&()));
    typed(&api.get(name).await?)
}

/// The objects of such a type with these labels.
///
/// # Errors
/// As with [`get_typed`].
pub async fn list_typed<T: Resource<DynamicType = ()> + DeserializeOwned>(
    client: &Client,
    namespace: &str,
    labels: &str,
) -> Result<Vec<T>, kube::Error> {
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<T>(&()));
    let list = api.list(&ListParams::default().labels(labels)).await?;
    list.items.iter().map(typed).collect()
}

fn typed<T: DeserializeOwned>(object: &DynamicObject) -> Result<T, kube::Error> {
    read(&document(object)).map_err(|misfit| kube::Error::SerdeError(serde_json::Error::custom(misfit)))
}

/// The outcome of applying an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplyResult {
    /// It is new.
    Created,
    /// It was changed.
    Changed,
    /// It was already up to date.
    Unchanged,
}

/// Applies an object with server-side apply. `before` is its previous live version, and `dry` makes it a dry run.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn apply(
    cluster: &Cluster,
    object: &InstallObject,
    before: Option<&Value>,
    dry: bool,
) -> Result<(ApplyResult, Value), Failure> {
    let params = PatchParams {
        dry_run: dry,
        ..PatchParams::apply(MANAGER).force()
    };
    let what = format!("apply {}", object.title());
    let api = api(cluster, object.kind, object.namespace.as_deref());
    let patch = Patch::Apply(&object.content);
    let response = cluster.request(&what, api.patch(&object.name, &params, &patch)).await?;

    let after = document(&response);
    let applied = match before {
        None => ApplyResult::Created,
        // Others may have written its status meanwhile.
        Some(before) if changes(before, &after).is_empty() => ApplyResult::Unchanged,
        Some(_) => ApplyResult::Changed,
    };
    Ok((applied, after))
}

/// The API server's response to a dry run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DryRunResponse {
    /// The object as it would be stored.
    Accepted(Value),
    /// The request failed.
    Rejected {
        /// The HTTP status.
        code: u16,
        /// The API server's message.
        message: String,
    },
}

/// Sends `request`, which is a dry run.
///
/// # Errors
/// When the API server doesn't answer.
pub(super) async fn dry_run(
    cluster: &Cluster,
    request: impl Future<Output = Result<DynamicObject, kube::Error>>,
) -> Result<DryRunResponse, Failure> {
    let response = async {
        match request.await {
            Ok(object) => Ok(DryRunResponse::Accepted(document(&object))),
            Err(kube::Error::Api(status)) => Ok(DryRunResponse::Rejected {
                code: status.code,
                message: status.message,
            }),
            Err(error) => Err(error),
        }
    };
    cluster.request("send a dry run", response).await
}

/// Applies `content` as a dry run of the field manager `manager`.
///
/// # Errors
/// When the API server doesn't answer.
pub(super) async fn dry_run_apply(
    cluster: &Cluster,
    kind: InstallKind,
    content: &Value,
    manager: &str,
) -> Result<DryRunResponse, Failure> {
    let (_, namespace, name) = key_of(kind, content);
    let api = api(cluster, kind, namespace.as_deref());
    let params = PatchParams::apply(manager).force().dry_run();
    dry_run(cluster, api.patch(&name, &params, &Patch::Apply(content))).await
}

/// Restores an object and its field managers, overwriting any later changes.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn restore(cluster: &Cluster, object: &InstallObject) -> Result<(), Failure> {
    let api = api(cluster, object.kind, object.namespace.as_deref());
    let what = format!("restore {}", object.title());

    let mut content: DynamicObject = serde_json::from_value(object.content.clone())
        .map_err(|error| Failure::new(Exit::Undetermined, format!("{} can't be read: {error}", object.title())))?;
    content.metadata.uid = None;
    content.metadata.creation_timestamp = None;
    content.metadata.generation = None;
    cluster
        .request(&what, replace_or_create(&api, &object.name, &mut content))
        .await?;

    // The write made the plugin the manager of each field that it changed, which `helm upgrade` would meet as a conflict.
    if let Some(managers) = content.metadata.managed_fields
        && !managers.is_empty()
    {
        let patch = Patch::Merge(serde_json::json!({ "metadata": { "managedFields": managers } }));
        cluster
            .request(&what, api.patch(&object.name, &PatchParams::default(), &patch))
            .await?;
    }
    Ok(())
}

/// Writes `content` over the current version of the object `name`, or creates it.
async fn replace_or_create(
    api: &Api<DynamicObject>,
    name: &str,
    content: &mut DynamicObject,
) -> Result<(), kube::Error> {
    let params = PostParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PostParams::default()
    };
    let mut retries = 0;
    loop {
        let written = match api.get_opt(name).await? {
            Some(existing) => {
                content.metadata.resource_version = existing.metadata.resource_version;
                api.replace(name, &params, content).await
            }
            None => {
                content.metadata.resource_version = None;
                api.create(&params, content).await
            }
        };
        match written {
            Ok(_) => return Ok(()),
            // Retry on a conflict with another writer, such as the controller that updates its status.
            Err(kube::Error::Api(status)) if status.code == 409 && retries < CONFLICT_RETRIES => retries += 1,
            Err(error) => return Err(error),
        }
    }
}

/// How often a write is retried after a conflict.
const CONFLICT_RETRIES: usize = 10;

/// Deletes an object, and its dependents in the background. Returns whether it existed.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn delete(
    cluster: &Cluster,
    kind: InstallKind,
    namespace: Option<&str>,
    name: &str,
) -> Result<bool, Failure> {
    let api = api(cluster, kind, namespace);
    let params = DeleteParams::background();
    let what = format!("delete {} {name}", kind.kind());
    let deleted = cluster
        .request(&what, none_if_not_found(api.delete(name, &params)))
        .await?;
    Ok(deleted.is_some())
}

/// An object as a document. Encoding can't fail, because the object was decoded from JSON.
fn document(object: &DynamicObject) -> Value {
    serde_json::to_value(object).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    #[tokio::test]
    async fn restore_retries_after_write_conflict() {
        let written = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&written);
        let cluster = with_handler(move |request| {
            let conflict = request.method() == "PUT" && count.fetch_add(1, Ordering::Relaxed) < 2;
            let (code, body) = if conflict {
                (
                    409,
                    r#"{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","code":409}"#,
                )
            } else {
                (
                    200,
                    r#"{"kind":"Service","apiVersion":"v1","metadata":{"name":"a","resourceVersion":"7"}}"#,
                )
            };
            response(code, body)
        });
        let object = InstallObject::new(
            gateway_install::InstallStep::Agent,
            InstallKind::Service,
            serde_json::json!({ "metadata": { "name": "a", "namespace": "gw", "resourceVersion": "1" } }),
        );
        restore(&cluster, &object).await.unwrap();
        assert_eq!(written.load(Ordering::Relaxed), 3);
    }

    #[tokio::test]
    async fn kind_unknown_to_api_server_has_no_objects() {
        let unknown = with_handler(|_| response(404, "404 page not found\n"));
        assert_eq!(
            list(&unknown, InstallKind::GatewayClass, "").await.unwrap(),
            Vec::<Value>::new()
        );
        assert_eq!(
            get(&unknown, InstallKind::GatewayClass, None, "eg").await.unwrap(),
            None
        );
        assert!(!delete(&unknown, InstallKind::GatewayClass, None, "eg").await.unwrap());
        list(
            &with_handler(|_| response(500, "out of order")),
            InstallKind::GatewayClass,
            "",
        )
        .await
        .unwrap_err();
    }
}
