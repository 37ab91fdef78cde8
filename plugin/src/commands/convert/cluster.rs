//! Reads the Ingresses of a cluster, and what they depend on.

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::convert::input::{Input, is_controller_config};
use k8s_openapi::api::core::v1::{ConfigMap, Secret, Service};
use k8s_openapi::api::networking::v1::{Ingress, IngressClass};
use kube::api::{ApiResource, DynamicObject, ListParams, TypeMeta};

use crate::args::connection::ConnectionFlags;
use crate::cluster::{Cluster, block_on};
use crate::exit::{Exit, Failure};
use crate::render::printer::Printer;

/// Reads the input of a conversion. `config` is the controller's ConfigMap, if the user named it.
///
/// Only Secrets may be unreadable: without one of the other kinds, a protection could be missed.
pub(super) fn read(
    connection: &ConnectionFlags,
    config: Option<&ObjectKey>,
    printer: &mut Printer<'_>,
) -> Result<Input, Failure> {
    block_on(async {
        let cluster = Cluster::connect(connection).await?;
        let mut input = Input::default();
        add_all(&cluster, &ApiResource::erase::<Ingress>(&()), &mut input).await?;
        add_all(&cluster, &ApiResource::erase::<IngressClass>(&()), &mut input).await?;
        add_all(&cluster, &ApiResource::erase::<Service>(&()), &mut input).await?;

        let config_keys = match config {
            Some(key) => vec![key.clone()],
            None => find_controller_configs(&cluster).await?,
        };
        for key in config_keys {
            add_named(&cluster, &ApiResource::erase::<ConfigMap>(&()), &key, &mut input).await?;
        }

        for key in input.referenced_secrets() {
            match add_named(&cluster, &ApiResource::erase::<Secret>(&()), &key, &mut input).await {
                Err(failure) if failure.is_forbidden() => printer.warning(&failure.short_reason()),
                other => other?,
            }
        }
        Ok(input)
    })
}

/// Adds the objects of `resource` in all namespaces.
async fn add_all(cluster: &Cluster, resource: &ApiResource, input: &mut Input) -> Result<(), Failure> {
    let api = cluster.objects(resource, "");
    let what = format!("list {}", resource.plural);
    let list = cluster.request(&what, api.list(&ListParams::default())).await?;
    for object in list.items {
        add(input, resource, object)?;
    }
    Ok(())
}

/// The ConfigMaps that have the name and labels of a controller's configuration.
async fn find_controller_configs(cluster: &Cluster) -> Result<Vec<ObjectKey>, Failure> {
    let api = cluster.objects(&ApiResource::erase::<ConfigMap>(&()), "");
    let list = cluster
        .request("list configmaps", api.list_metadata(&ListParams::default()))
        .await
        .map_err(|failure| failure.hint("name the controller's ConfigMap: --controller-config NAMESPACE/NAME"))?;

    let mut keys = Vec::new();
    for config_map in list.items {
        let metadata = config_map.metadata;
        if let (Some(namespace), Some(name)) = (&metadata.namespace, &metadata.name)
            && is_controller_config(name, metadata.labels.as_ref())
        {
            keys.push(ObjectKey::new(namespace, name));
        }
    }
    Ok(keys)
}

/// Adds the object `key`, if it exists.
async fn add_named(
    cluster: &Cluster,
    resource: &ApiResource,
    key: &ObjectKey,
    input: &mut Input,
) -> Result<(), Failure> {
    let api = cluster.objects(resource, &key.namespace);
    let found = cluster
        .request(&format!("get {} {key}", resource.kind), api.get_opt(&key.name))
        .await?;
    match found {
        Some(object) => add(input, resource, object),
        None => Ok(()),
    }
}

fn add(input: &mut Input, resource: &ApiResource, mut object: DynamicObject) -> Result<(), Failure> {
    object.types = Some(TypeMeta {
        api_version: resource.api_version.clone(),
        kind: resource.kind.clone(),
    });
    let added = serde_json::to_value(object)
        .map_err(|error| error.to_string())
        .and_then(|object| input.add(object, ""));
    added.map_err(|fault| Failure::new(Exit::Undetermined, fault))
}
