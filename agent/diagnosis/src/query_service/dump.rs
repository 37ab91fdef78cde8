//! Streams the resources that fleets are served, as JSON.

use std::sync::Arc;

use futures::stream::BoxStream;
use futures::{StreamExt as _, stream};
use gateway_agent_xds::cache::SnapshotCache;
use gateway_proto::v1::DumpedResource;
use gateway_xds::message::json::to_json;
use gateway_xds::table::{Resource, ResourceType};
use tonic::Status;

use super::limits::QueryLimits;

/// How many resources are encoded at once.
const BATCH: usize = 256;

/// A resource, with its fleet and its type.
type ServedResource = (Arc<str>, ResourceType, Arc<Resource>);

/// The resources of these `kinds` in the fleets with these `keys`. Each is encoded only when the stream gets near it.
pub(super) fn resources(
    cache: &SnapshotCache,
    keys: &[Arc<str>],
    kinds: &[ResourceType],
    limits: &QueryLimits,
) -> BoxStream<'static, Result<DumpedResource, Status>> {
    let mut served: Vec<ServedResource> = Vec::new();
    for ir_key in keys {
        // The fleet may have been removed meanwhile.
        let Some(snapshot) = cache.get(ir_key) else { continue };
        for &kind in kinds {
            for resource in snapshot.annotated().of(kind).iter() {
                served.push((Arc::clone(ir_key), kind, Arc::clone(resource)));
            }
        }
    }

    let mut batches = Vec::new();
    for batch in served.chunks(BATCH) {
        batches.push(limits.run(encode_all(batch.to_vec())));
    }
    let encoded = stream::iter(batches).buffered(1);
    let flatten = |batch: Result<Vec<_>, Status>| stream::iter(batch.unwrap_or_else(|status| vec![Err(status)]));
    encoded.flat_map(flatten).boxed()
}

async fn encode_all(batch: Vec<ServedResource>) -> Result<Vec<Result<DumpedResource, Status>>, Status> {
    Ok(batch.iter().map(encode).collect())
}

fn encode((ir_key, kind, resource): &ServedResource) -> Result<DumpedResource, Status> {
    let document = to_json(*kind, resource).map_err(|error| Status::internal(error.to_string()))?;
    Ok(DumpedResource {
        ir_key: ir_key.to_string(),
        type_url: kind.type_url().to_owned(),
        name: resource.name.to_string(),
        version: resource.version_info(),
        json: serde_json::to_vec(&document).map_err(|error| Status::internal(error.to_string()))?,
    })
}
