//! The pipeline's cache, which the translation loop shares with those that translate other objects.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gateway_api::config::Config;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_resources::Resources;

/// The cache kept from one translation to the next. Previews start with a copy.
#[derive(Clone, Debug, Default)]
pub struct SharedCache(Arc<Mutex<pipeline::Cache>>);

impl SharedCache {
    /// A copy, once a translation that is under way has ended.
    pub fn copy(&self) -> pipeline::Cache {
        self.lock().clone()
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, pipeline::Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn translate(&self, resources: &Resources, config: &Config) -> PipelineOutput {
        let mut kept = self.lock();
        // A translation that panics leaves the cache empty.
        let mut cache = std::mem::take(&mut *kept);
        let outcome = pipeline::run_for_proxies(resources, config, &mut cache);
        *kept = cache;
        outcome
    }
}
