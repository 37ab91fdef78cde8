//! The configuration of the rate limit service, derived from each translation.

use std::sync::Arc;

use envoy_types::pb::google::protobuf::Any;
use gateway_shared::translate::translate::Translation;
use gateway_shared::xds::rate_limit_service;
use tokio::sync::watch;
use xxhash_rust::xxh3::Xxh3;

use crate::program::waiting::changed;
use crate::translation::LatestTranslation;

/// The limits to enforce. Equal configurations have equal versions on all agents.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimitConfiguration {
    /// Its version.
    pub version: String,
    /// A resource for each domain.
    pub domains: Vec<Any>,
}

impl RateLimitConfiguration {
    /// The combined configuration of all fleets.
    pub fn of(translation: &Translation) -> Self {
        let domains = rate_limit_service::configurations(translation.xds.values().flat_map(|fleet| &fleet.http));
        let mut hash = Xxh3::new();
        domains.iter().for_each(|domain| hash.update(&domain.value));
        Self { version: format!("{:016x}", hash.digest()), domains }
    }
}

/// The current configuration, for the server; `None` until all objects have been loaded once.
pub type ConfigurationWatch = watch::Receiver<Option<Arc<RateLimitConfiguration>>>;

/// Publishes the configuration whenever a translation changes it.
pub async fn follow(mut latest: LatestTranslation, sender: watch::Sender<Option<Arc<RateLimitConfiguration>>>) {
    latest.mark_changed();
    loop {
        changed(&mut latest).await;
        let translated = latest.borrow_and_update().clone();
        // An incomplete load would remove the limits of objects that haven't been read yet.
        let Some(translated) = translated.filter(|translated| translated.loaded.complete) else { continue };
        let configuration = RateLimitConfiguration::of(&translated.outcome.translation);
        sender.send_if_modified(|before| {
            let differs = before.as_deref() != Some(&configuration);
            if differs {
                *before = Some(Arc::new(configuration));
            }
            differs
        });
    }
}
