//! Finds when an object was last written, from its `managedFields` or its file's modification time, and whether its
//! status has caught up.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_history::journal::{Journal, milliseconds};
use gateway_agent_provider::LoadedObjects;
use gateway_agent_provider::kube::{StatusCache, api_resource};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::generations::ObservedGenerations;
use gateway_documents::reading::read;
use gateway_errors::error_text;
use gateway_evidence::live::KindAndKey;
use gateway_findings::query::ExplainKind;
use gateway_pipeline::PipelineOutput;
use gateway_translate::status::object::{HeldFleets, Statuses};
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::DynamicObject;
use kube::{Api, Client};

/// The timeout for the API server. It is short because the write time is optional in a response.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a status may lag behind a change before it counts as stale.
const STATUS_LAG_LIMIT: Duration = Duration::from_secs(5);

/// The source of objects' write times.
#[derive(Clone)]
pub enum WriteTimeSource {
    /// The objects' files.
    Files,
    /// The API server.
    Cluster {
        /// Its client.
        client: Client,
        /// The API version in which each kind is read.
        seen: StatusCache,
    },
}

impl std::fmt::Debug for WriteTimeSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Files => "Files",
            Self::Cluster { .. } => "Cluster",
        })
    }
}

impl WriteTimeSource {
    /// The `objects` whose status in the cluster should have caught up with their generation by now but hasn't, each
    /// with its `observedGeneration`.
    pub fn stale(
        &self,
        outcome: &PipelineOutput,
        journal: &Journal,
        objects: &[(ExplainKind, ObjectKey)],
    ) -> BTreeMap<KindAndKey, Option<i64>> {
        let Self::Cluster { client: _, seen } = self else {
            return BTreeMap::new();
        };
        let PipelineOutput {
            resources,
            config,
            translation,
            snapshots: _,
        } = outcome;
        let held = HeldFleets::new();
        let served = outcome.xds_build_report();
        let statuses = Statuses {
            resources,
            config,
            translation,
            live: None,
            held: &held,
            served: &served,
        };
        let settled = milliseconds(SystemTime::now() - STATUS_LAG_LIMIT);
        let mut stale = BTreeMap::new();
        for (kind, key) in objects {
            let Some(metadata) = resources.metadata(kind.kind(), key) else {
                continue;
            };
            let Some(stored) = seen.get(kind.kind(), key) else {
                continue;
            };
            let generation = Some(metadata.generation);
            let observed = stored.observed_by(&config.controller_name);
            if observed >= generation || has_changed_since(journal, *kind, key, settled) {
                continue;
            }
            // We write no status for objects that aren't ours.
            if generation_in_our_status(&statuses, *kind, key) == generation {
                stale.insert((kind.kind().to_owned(), key.clone()), observed);
            }
        }
        stale
    }

    /// When what `loaded` holds under this key was written, in milliseconds since 1970, if that can be found out.
    pub async fn write_time(&self, loaded: &LoadedObjects, kind: ExplainKind, key: &ObjectKey) -> Option<u64> {
        let found = match self {
            Self::Files => {
                let origin = loaded.origins.get(&(kind.kind(), key.clone()))?;
                file_write_time(&origin.file).await
            }
            Self::Cluster { client, seen } => object_write_time(client, seen.version(kind.kind())?, kind, key).await,
        };
        // Without the time, a response starts at the moment when the agent saw the change.
        found.unwrap_or_else(|error| {
            let why = error_text(&*error);
            tracing::debug!(kind = kind.kind(), %key, "can't find out when the object was written: {why}");
            None
        })
    }
}

/// Whether the agent saw a change of the object after `time`, in milliseconds since 1970.
fn has_changed_since(journal: &Journal, kind: ExplainKind, key: &ObjectKey, time: u64) -> bool {
    let (_, newest_first) = journal.history(kind, key, &[], Instant::now());
    newest_first.first().is_some_and(|change| change.seen > time)
}

/// The `observedGeneration` in the status that the agent writes for an object, if it writes one.
fn generation_in_our_status(statuses: &Statuses<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<i64> {
    let subject = StatusSubject::new(StatusSubjectKind::named(kind.kind())?, key.clone());
    let status = statuses.of(&subject)?;
    // The agent has just built this status, so it has the expected form.
    let generations = read::<ObservedGenerations>(&status).ok()?;
    generations.by(&statuses.config.controller_name)
}

async fn file_write_time(path: &str) -> anyhow::Result<Option<u64>> {
    let modified = tokio::fs::metadata(path).await?.modified()?;
    Ok(Some(milliseconds(modified)))
}

/// The last write of an object according to the API server, which serves its kind in `version`.
async fn object_write_time(
    client: &Client,
    version: &str,
    kind: ExplainKind,
    key: &ObjectKey,
) -> anyhow::Result<Option<u64>> {
    let resource = api_resource(kind.group(), version, kind.kind(), kind.plural());
    let api: Api<DynamicObject> = if kind.is_namespaced() {
        Api::namespaced_with(client.clone(), &key.namespace, &resource)
    } else {
        Api::all_with(client.clone(), &resource)
    };
    let object = tokio::time::timeout(LOOKUP_TIMEOUT, api.get_metadata(&key.name)).await??;
    Ok(last_write_time(&object.metadata.managed_fields.unwrap_or_default()))
}

/// The time of the last write that wasn't to a subresource such as the status.
fn last_write_time(entries: &[ManagedFieldsEntry]) -> Option<u64> {
    let authors = entries
        .iter()
        .filter(|entry| entry.subresource.as_deref().unwrap_or_default().is_empty());
    let latest = authors
        .filter_map(|entry| entry.time.as_ref())
        .map(|time| time.0.as_millisecond())
        .max();
    latest.and_then(|milliseconds| u64::try_from(milliseconds).ok())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn write_time_ignores_status_subresource_updates() {
        let entries = json!([
            {"manager": "kubectl", "time": "2026-01-31T12:00:00Z"},
            {"manager": "kubectl", "time": "2026-01-31T12:00:05Z"},
            {"manager": "envoy-gateway", "subresource": "status", "time": "2026-01-31T12:00:09Z"},
        ]);
        let entries: Vec<ManagedFieldsEntry> = serde_json::from_value(entries).unwrap();
        assert_eq!(last_write_time(&entries), Some(1_769_860_805_000));
    }
}
