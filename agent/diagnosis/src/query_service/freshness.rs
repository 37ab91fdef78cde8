//! Finds out whether the latest translation has the objects as they are now, in the API server or in the files.
//! `kubectl gateway wait` needs that: otherwise it could confirm the configuration from before a change.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation};
use gateway_agent_provider::file::ScanRequests;
use gateway_agent_provider::kube::{StatusCache, first_outdated};
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainQuery;
use gateway_reports::facts::sources::Sources;
use gateway_reports::facts::{ExplainContext, evidence_scope as concern};
use gateway_reports::resolve;
use kube::Client;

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
                let objects = objects_to_check(&translated, questions);
                first_outdated(client, status_cache, &translated.loaded.resources, objects).await
            }
        }
    }
}

/// Has the files read again, and waits until the latest translation is the one of that result.
async fn await_file_translation(scans: &ScanRequests, mut latest: LatestTranslation) -> Result<(), String> {
    let Ok(scanned) = tokio::time::timeout(SCAN_TIMEOUT, scans.scan()).await else {
        return Err("the agent is still reading the files".to_owned());
    };
    let loaded = scanned?;

    let is_of_scan = |latest: &Option<Arc<PublishedTranslation>>| {
        latest
            .as_ref()
            .is_some_and(|translated| Arc::ptr_eq(&translated.loaded, &loaded))
    };
    match tokio::time::timeout(SCAN_TIMEOUT, latest.wait_for(is_of_scan)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) | Err(_) => Err("the agent is still translating the files".to_owned()),
    }
}

/// The objects of `questions`, without Secrets, Services and the like that nothing uses: the agent may not read those.
fn objects_to_check(
    translated: &PublishedTranslation,
    questions: &[ExplainQuery],
) -> BTreeSet<(ObjectKind, ObjectKey)> {
    let sources = Sources::default();
    let context = ExplainContext::new(&translated.outcome, &sources, None);
    let mut objects = BTreeSet::new();
    for question in questions {
        let kind = question.kind;
        let key = resolve(&context, kind, &question.key);
        if kind.is_listed() || !concern::of_objects(&context, [(kind, key.clone())]).is_empty() {
            objects.insert((kind.row(), key));
        }
    }
    objects
}
