//! Previews the effect of manifests in a separate translation that isn't served, for callers who may apply them.

use std::fmt;
use std::sync::Arc;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::config::Config;
use gateway_shared::preview::preview_with;
use gateway_shared::preview::report::Preview;
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::resources::decode;
use kube::Client;
use serde_json::Value;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::access::{Requester, previewing, suggestions};
use crate::provider::kube::unread_secrets;
use crate::translation::{PublishedTranslation, SharedCache};

/// Makes previews, one at a time: each may need a full translation.
#[derive(Clone)]
pub struct Previewer {
    config: Arc<Config>,
    cache: SharedCache,
    /// Fetches Secrets that no object refers to yet; `None` outside a cluster.
    client: Option<Client>,
    permits: Arc<Semaphore>,
}

impl fmt::Debug for Previewer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Previews").finish_non_exhaustive()
    }
}

impl Previewer {
    /// Previews of an agent that translates with `config` and `cache`.
    pub fn new(config: Arc<Config>, cache: SharedCache, client: Option<Client>) -> Self {
        Self {
            config,
            cache,
            client,
            permits: Arc::new(Semaphore::new(1)),
        }
    }

    /// The effect of applying `objects` (each in JSON), redacted for `requester`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` when one can't be decoded, `PERMISSION_DENIED` when the requester may not apply one.
    pub async fn preview(
        &self,
        translated: &PublishedTranslation,
        objects: &[Vec<u8>],
        requester: &Requester,
    ) -> Result<Preview, Status> {
        let objects = objects
            .iter()
            .map(|object| read(object))
            .collect::<Result<Vec<_>, _>>()?;
        previewing::may_apply(&objects, requester).await?;
        let questions = objects.iter().filter_map(|object| {
            Some(ExplainQuery {
                kind: ExplainKind::of(object.row())?,
                key: object.key(),
                all: true,
            })
        });
        let nameable = suggestions::nameable(requester, &questions.collect::<Vec<_>>()).await?;
        let mut before = translated.outcome.resources.clone();
        if let Some(client) = &self.client {
            unread_secrets(client, &objects, &before)
                .await
                .into_iter()
                .for_each(|secret| before.insert(secret));
        }
        let _room = self
            .permits
            .acquire()
            .await
            .map_err(|_| Status::unavailable("the agent is stopping"))?;
        let config = Arc::clone(&self.config);
        let cache = self.cache.clone();
        let made =
            tokio::task::spawn_blocking(move || preview_with(cache.copy(), &before, &objects, &config, &nameable))
                .await;
        let made =
            made.map_err(|broken| Status::internal(format!("internal error while handling the request: {broken}")))?;
        previewing::redact(made, requester).await
    }
}

/// Decodes one object.
fn read(json: &[u8]) -> Result<AnyObject, Status> {
    let wrong = |why: &dyn fmt::Display| Status::invalid_argument(format!("can't parse an object: {why}"));
    let object: Value = serde_json::from_slice(json).map_err(|error| wrong(&error))?;
    let name = object.get("kind").and_then(Value::as_str).unwrap_or_default();
    let kind = ObjectKind::named(name).ok_or_else(|| wrong(&format!("unsupported kind {name:?}")))?;
    decode::object(kind, &object).map_err(|fault| wrong(&format!("{name}: {}: {}", fault.path, fault.message)))
}
