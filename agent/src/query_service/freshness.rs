//! Finds out whether the latest translation has the objects as they are now, in the API server or in the files.
//! `kubectl gateway wait` needs that: otherwise it could confirm the configuration from before a change.

use std::sync::Arc;
use std::time::Duration;

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::facts::{ExplainContext, concern};
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::reports::resolve;
use kube::Client;

use crate::provider::file::ScanRequests;
use crate::provider::kube::{StatusCache, first_outdated};
use crate::translation::{LatestTranslation, PublishedTranslation};

/// How long a query waits for the files to be read, and then for their translation.
const SCAN_TIMEOUT: Duration = Duration::from_secs(2);

/// Where the current objects are.
#[derive(Clone)]
pub enum FreshnessCheck {
    /// In files.
    Files(ScanRequests),
    /// In the API server. The cache has the version in which each kind is watched.
    Cluster(Client, StatusCache),
}

impl std::fmt::Debug for FreshnessCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Files(_) => "Files",
            Self::Cluster(..) => "Cluster",
        })
    }
}

impl FreshnessCheck {
    /// Why the `latest` translation lacks a change that was made before this call; `None` if it and all later ones have
    /// them. In a cluster, that covers the objects of `questions`, and the Secrets and ConfigMaps that they refer to.
    pub async fn lag_reason(&self, latest: &LatestTranslation, questions: &[ExplainQuery]) -> Option<String> {
        match self {
            Self::Files(scans) => await_file_translation(scans, latest.clone()).await.err(),
            Self::Cluster(client, status_cache) => {
                let Some(translated) = latest.borrow().clone() else {
                    return Some("the agent has not finished its first translation".to_owned());
                };
                let objects = in_use(&translated, questions)
                    .into_iter()
                    .map(|(kind, key)| (kind.row(), key));
                first_outdated(client, status_cache, &translated.loaded.resources, objects.collect()).await
            }
        }
    }
}

async fn await_file_translation(scans: &ScanRequests, mut latest: LatestTranslation) -> Result<(), String> {
    let loaded = tokio::time::timeout(SCAN_TIMEOUT, scans.scan()).await;
    let loaded = loaded.unwrap_or_else(|_| Err("the agent is still reading the files".to_owned()))?;
    let has_them =
        |latest: &Option<Arc<PublishedTranslation>>| latest.as_ref().is_some_and(|it| Arc::ptr_eq(&it.loaded, &loaded));
    let is_translated = tokio::time::timeout(SCAN_TIMEOUT, latest.wait_for(has_them))
        .await
        .is_ok_and(|it| it.is_ok());
    if is_translated {
        Ok(())
    } else {
        Err("the agent is still translating the files".to_owned())
    }
}

/// The objects of `questions`, without Secrets, Services and the like that nothing uses: the agent may not read those.
fn in_use(translated: &PublishedTranslation, questions: &[ExplainQuery]) -> Vec<(ExplainKind, ObjectKey)> {
    let sources = Sources::default();
    let context = ExplainContext::new(&translated.outcome, &sources, None);
    let objects = questions
        .iter()
        .map(|question| (question.kind, resolve(&context, question.kind, &question.key)));
    objects
        .filter(|object| object.0.is_listed() || !concern::of_objects(&context, [object.clone()]).is_empty())
        .collect()
}
