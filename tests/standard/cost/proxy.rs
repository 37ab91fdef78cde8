//! A proxy at the other end of an xDS stream. It ACKs everything and decodes nothing, so only the agent's work counts.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use gateway_agent_xds::cache::SnapshotWatch;
use gateway_agent_xds::protocol::delta::on_request;
use gateway_agent_xds::protocol::response::framing::ResponseChunks;
use gateway_agent_xds::protocol::stream::{StreamOptions, XdsStream, XdsVariant};
use gateway_xds::table::{ResourceType, XdsResourceChange, XdsResources};

/// Follows the snapshots, and adds the bytes that it is sent to `received`.
pub(crate) async fn follow(mut follower: SnapshotWatch, received: Arc<AtomicUsize>) {
    let variant = XdsVariant::Delta;
    let mut stream = XdsStream::new(StreamOptions {
        variant,
        ordered: true,
        hold_limit: Duration::from_secs(15),
    });
    stream.supports_slots = true;
    let mut table = Arc::new(XdsResources::default());
    while follower.changed().await.is_ok() {
        let Some(snapshot) = follower.borrow_and_update().clone() else {
            continue;
        };
        let old = std::mem::replace(&mut table, Arc::clone(&snapshot.table));
        stream.on_snapshot(snapshot);
        for kind in ResourceType::ALL {
            let mut request = DeltaDiscoveryRequest::default();
            for change in old.of(kind).changes(table.of(kind)) {
                if kind.is_wildcard_by_default() {
                    continue;
                }
                match change {
                    XdsResourceChange::Updated(resource) if old.of(kind).get(&resource.name).is_some() => {}
                    XdsResourceChange::Updated(resource) => {
                        request.resource_names_subscribe.push(resource.name.to_string())
                    }
                    XdsResourceChange::Removed(name) => request.resource_names_unsubscribe.push(name.to_string()),
                }
            }
            on_request(&mut stream, kind, &request, Instant::now());
        }
        loop {
            // All that can be sent goes out before any ACK, so that routes have to wait for their clusters.
            let pushes: Vec<_> = std::iter::from_fn(|| stream.poll(Instant::now())).collect();
            if pushes.is_empty() {
                break;
            }
            for push in pushes {
                let ack = DeltaDiscoveryRequest {
                    response_nonce: push.nonce.clone(),
                    ..Default::default()
                };
                on_request(&mut stream, push.kind, &ack, Instant::now());
                received.fetch_add(
                    ResponseChunks::for_push(push, variant)
                        .unwrap()
                        .map(|chunk| chunk.len())
                        .sum(),
                    Ordering::Relaxed,
                );
            }
        }
        assert!(stream.is_quiet());
    }
}
