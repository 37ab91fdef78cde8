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

/// Only Secrets may be unreadable: without one of the other kinds, a protection could be missed.
pub(super) fn read(
    connection: &ConnectionFlags,
    config: Option<&ObjectKey>,
    printer: &mut Printer<'_>,
) -> Result<Input, Failure> {
    block_on(async {
        let cluster = Cluster::connect(connection).await?;
        let mut input = Input::default();
        let all = ListParams::default();
        for resource in [
            ApiResource::erase::<Ingress>(&()),
            ApiResource::erase::<IngressClass>(&()),
            ApiResource::erase::<Service>(&()),
        ] {
            let listed = cluster
                .request(
                    &format!("list {}", resource.plural),
                    cluster.objects(&resource, "").list(&all),
                )
                .await?;
            listed
                .items
                .into_iter()
                .try_for_each(|object| add(&mut input, &resource, object))?;
        }
        let config_maps = ApiResource::erase::<ConfigMap>(&());
        let configs = match config {
            Some(named) => vec![named.clone()],
            None => {
                let api = cluster.objects(&config_maps, "");
                let listed = cluster.request("list configmaps", api.list_metadata(&all)).await;
                let listed = listed
                    .map_err(|it| it.hint("name the controller's ConfigMap: --controller-config NAMESPACE/NAME"))?;
                let metadata = listed.items.into_iter().map(|it| it.metadata);
                let key = |it: kube::api::ObjectMeta| {
                    let (namespace, name) = it.namespace.zip(it.name)?;
                    is_controller_config(&name, it.labels.as_ref()).then(|| ObjectKey::new(&namespace, &name))
                };
                metadata.filter_map(key).collect()
            }
        };
        for key in configs {
            add_named(&cluster, &config_maps, &key, &mut input).await?;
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
    found.into_iter().try_for_each(|object| add(input, resource, object))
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
