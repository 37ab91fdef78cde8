//! What the translation loop reports as it goes. It reads nothing back, so no history can change what is served.

use std::sync::Arc;
use std::time::SystemTime;

use gateway_agent_provider::LoadedObjects;
use gateway_pipeline::{Cache, PipelineOutput};
use gateway_resources::Resources;
use gateway_xds::table::XdsResources;

/// Gets the steps of each translation, in this order.
pub trait TranslationObserver: std::fmt::Debug + Send + Sync {
    /// The `new` objects were translated. `seen` is when they arrived.
    fn changed(&self, old: &Resources, new: &Resources, seen: SystemTime, translated: SystemTime);

    /// A fleet is served `new` from now on, and was served `old` before.
    fn published(&self, ir_key: &Arc<str>, old: Option<&XdsResources>, new: &XdsResources, at: SystemTime);

    /// A fleet is gone.
    fn remove_fleet(&self, ir_key: &str);

    /// All snapshots of `after` are published. `cache` is as that translation left it.
    fn completed(&self, before: TranslatedObjects<'_>, after: TranslatedObjects<'_>, cache: &Cache);
}

/// The input and the result of one translation.
#[derive(Clone, Copy, Debug)]
pub struct TranslatedObjects<'t> {
    /// The objects as users wrote them, without the effects of the quarantine.
    pub loaded: &'t LoadedObjects,
    /// The result.
    pub outcome: &'t PipelineOutput,
}
