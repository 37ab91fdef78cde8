//! Lists the pods and Events of one unfinished workload.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use gateway_api::status::rollout::RolloutFailure;
use gateway_documents::reading::ReadError;
use gateway_errors::error_text;
use gateway_infra::rollout::{Observation, decode_event, decode_pod};
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client, Resource};
use serde_json::Value;
use tracing::debug;

use crate::kube::fleet_status::Unfinished;

/// The timeout for one list.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// A workload to look up.
#[derive(Debug)]
pub(in crate::kube) struct Lookup {
    /// The IR key of its fleet.
    pub(super) fleet: Arc<str>,
    pub(super) workload: Unfinished,
    pub(super) unfinished_for: Duration,
}

/// What a lookup found.
#[derive(Debug)]
pub(in crate::kube) struct LookupResult {
    pub(super) lookup: Lookup,
    pub(super) failure: Option<RolloutFailure>,
    /// Whether all its lists succeeded. If not, `failure` may lack the cause.
    pub(super) is_complete: bool,
}

impl Lookup {
    /// Reads why the workload doesn't finish.
    pub(in crate::kube) async fn run(self, client: Client) -> LookupResult {
        let Unfinished {
            namespace,
            uid,
            generation: _,
            progress,
        } = &self.workload;

        let selected = ListParams::default().labels(progress.selector());
        let pods = list::<Pod>(client.clone(), namespace, &selected, decode_pod).await;
        let pods = pods.map_err(|why| format!("the agent can't list the pods in namespace {namespace}: {why}"));
        let mut is_complete = pods.is_ok();
        let observed = Observation {
            pods: pods.as_deref().map_err(String::as_str),
            events: &[],
            seconds: self.unfinished_for.as_secs().cast_signed(),
            // This fails only for a clock that is set before 1970.
            now: UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed(),
        };

        let mut events = Vec::new();
        if let Some(uid) = progress.needs_events(uid, &observed) {
            let about = ListParams::default().fields(&format!("involvedObject.uid={uid},type=Warning"));
            match list::<Event>(client, namespace, &about, decode_event).await {
                Ok(listed) => events = listed,
                // Without Events, the pod is reported later, as one that doesn't start.
                Err(error) => {
                    debug!(ir_key = %self.fleet, error, "can't list the Events of proxies that don't start");
                    is_complete = false;
                }
            }
        }

        let failure = progress.failure(&Observation {
            events: &events,
            ..observed
        });
        LookupResult {
            lookup: self,
            failure,
            is_complete,
        }
    }
}

async fn list<K: Resource<DynamicType = ()>>(
    client: Client,
    namespace: &str,
    wanted: &ListParams,
    decode: fn(&Value) -> Result<K, ReadError>,
) -> Result<Vec<K>, String> {
    let api = Api::namespaced_with(client, namespace, &ApiResource::erase::<K>(&()));
    let mut objects = Vec::new();
    for object in list_untyped(&api, wanted).await? {
        let value = serde_json::to_value(object).map_err(|error| error.to_string())?;
        objects.push(decode(&value).map_err(|error| error.to_string())?);
    }
    Ok(objects)
}

async fn list_untyped(api: &Api<DynamicObject>, wanted: &ListParams) -> Result<Vec<DynamicObject>, String> {
    match tokio::time::timeout(LIST_TIMEOUT, api.list(wanted)).await {
        Ok(Ok(list)) => Ok(list.items),
        Ok(Err(error)) => Err(error_text(&error)),
        Err(_) => Err(format!(
            "the API server did not respond within {} s",
            LIST_TIMEOUT.as_secs()
        )),
    }
}
