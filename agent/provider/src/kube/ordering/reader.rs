//! Lists the metadata of policies or of their targets, for the changes that are held.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use gateway_agent_support::program::tasks::spawn;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_errors::error_text;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::ListParams;
use kube::core::PartialObjectMeta;
use kube::{Api, Client};
use tokio::sync::mpsc;
use tracing::warn;

use super::state::{Condition, ListRequest, Listing, Revision};
use crate::ObjectIdentity;
use crate::kube::registry::WATCHED;
use crate::kube::source::WatchScope;
use crate::kube::status_cache::StatusCache;
use crate::kube::store::StoreEvent;
use crate::kube::untyped::UntypedObject;

/// How much longer each further attempt waits.
const DELAY_STEP: Duration = Duration::from_millis(25);

/// The longest wait before an attempt.
const MAX_DELAY: Duration = Duration::from_millis(500);

/// The attempt at which the hold is logged, after about five seconds.
const WARN_AT_ATTEMPT: u32 = 20;

/// Fetches lists and sends them to the store.
pub(crate) struct ListReader {
    pub(crate) client: Client,
    /// Knows the version in which each kind is watched.
    pub(crate) status_cache: StatusCache,
    /// The store's event channel; weak, so that it closes when the watches end.
    pub(in crate::kube) events: mpsc::WeakSender<StoreEvent>,
}

impl ListReader {
    /// Starts listing `scopes`. The store gets an event even on failure, and then retries.
    pub(in crate::kube) fn read(&self, request: ListRequest, scopes: Vec<WatchScope>) {
        let client = self.client.clone();
        let status_cache = self.status_cache.clone();
        let events = self.events.clone();
        let ListRequest {
            condition,
            kinds: _,
            attempt,
        } = request;
        spawn(async move {
            tokio::time::sleep(DELAY_STEP.saturating_mul(attempt).min(MAX_DELAY)).await;
            let listing = listing(&client, &status_cache, &condition, &scopes).await;
            if attempt == WARN_AT_ATTEMPT {
                log_hold(&condition, listing.as_ref().err());
            }
            // The store retries after a failure. The channel is closed only while the agent stops.
            if let Some(events) = events.upgrade() {
                drop(events.send(StoreEvent::Compared(condition, listing.ok())).await);
            }
        });
    }
}

fn log_hold(condition: &Condition, error: Option<&kube::Error>) {
    let error = error.map(|error| error_text(error));
    match condition {
        Condition::PoliciesKnown => {
            warn!(
                error,
                "not serving new routes and Gateways until the agent has all policies that may protect them"
            );
        }
        Condition::TargetsExist(namespace) => warn!(
            error,
            namespace = &**namespace,
            "keeping deleted or retargeted policies until the agent has seen which of their targets are deleted"
        ),
    }
}

async fn listing(
    client: &Client,
    status_cache: &StatusCache,
    condition: &Condition,
    scopes: &[WatchScope],
) -> kube::Result<Listing> {
    let lists = try_join_all(scopes.iter().map(|scope| list(client, status_cache, scope))).await?;
    let namespace_is_terminating = match condition {
        Condition::PoliciesKnown => false,
        Condition::TargetsExist(namespace) => {
            let found = Api::<Namespace>::all(client.clone()).get_opt(namespace).await?;
            found.is_none_or(|found| found.metadata.deletion_timestamp.is_some())
        }
    };
    Ok(Listing {
        objects: lists.into_iter().flatten().collect(),
        namespace_is_terminating,
    })
}

async fn list(
    client: &Client,
    status_cache: &StatusCache,
    scope: &WatchScope,
) -> kube::Result<Vec<(ObjectIdentity, Revision)>> {
    let watched = WATCHED.iter().find(|watched| watched.kind == scope.kind);
    let (Some(watched), Some(version)) = (watched, status_cache.version(scope.kind)) else {
        return Ok(Vec::new());
    };
    let api = watched.api::<PartialObjectMeta<UntypedObject>>(client, version, scope);
    let items = match api.list(&ListParams::default()).await {
        Ok(list) => list.items,
        // A watched namespace was deleted, and the agent's RBAC permissions with it. That must not block the others.
        Err(kube::Error::Api(status)) if status.code == 403 && scope.namespace.is_some() => Vec::new(),
        Err(error) => return Err(error),
    };
    let mut revisions = Vec::new();
    for item in items {
        let metadata = item.metadata;
        let (Some(namespace), Some(name)) = (metadata.namespace, metadata.name) else {
            continue;
        };
        let key = ObjectKey {
            namespace: Arc::from(namespace),
            name: Arc::from(name),
        };
        let revision = Revision {
            uid: metadata.uid.unwrap_or_default().into(),
            generation: metadata.generation.unwrap_or_default(),
        };
        revisions.push(((scope.kind, key), revision));
    }
    Ok(revisions)
}
