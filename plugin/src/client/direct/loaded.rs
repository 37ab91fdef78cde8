//! One reading of a cluster: its configuration and objects, and their translation.

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::install::CONFIG_MAP;
use gateway_shared::pipeline::Outcome;
use gateway_shared::reports::direct::reading::Unlisted;
use gateway_shared::reports::direct::translation::translated;
use gateway_shared::reports::facts::Facts;
use gateway_shared::reports::facts::evidence::LiveEvidence;
use gateway_shared::reports::facts::sources::Sources;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::offline::{self, Configuration};
use crate::stored::{self, Stored, Wanted};

/// A cluster as the user may read it.
pub(super) struct Loaded {
    /// The control plane's configuration, or the defaults if it is unread.
    pub(super) configuration: Configuration,
    pub(super) stored: Stored,
    pub(super) outcome: Outcome,
    pub(super) sources: Sources,
}

impl Loaded {
    /// Reads and translates what the control plane in `namespace` does, and what `manifests` refer to.
    pub(super) async fn read(
        cluster: &Cluster,
        namespace: &str,
        mut wanted: Wanted,
        manifests: &[(ObjectKind, Value)],
    ) -> Self {
        let read = match stored::configuration(cluster, namespace).await {
            Ok(found) => {
                found.ok_or_else(|| format!("there is no configuration in ConfigMap {namespace}/{CONFIG_MAP}"))
            }
            Err(failure) => Err(stored::in_brief(&failure)),
        };
        let unread = read.as_ref().err().cloned();
        let mut configuration = read.unwrap_or_default();
        namespace.clone_into(&mut configuration.settings.controller_namespace);
        configuration.settings.input_lacks_control_plane = true;

        wanted.objects.extend(Wanted::by_configuration(&configuration).objects);
        manifests.iter().for_each(|manifest| wanted.follow(manifest, ObjectKind::ALL));
        let mut stored = Stored::read(cluster, wanted).await;
        stored.unread.configuration = unread;
        if !configuration.settings.extension_kinds().is_empty() {
            let why = "only an agent reads the objects of extension servers".to_owned();
            stored.unread.lists.insert(ObjectKind::Extension, Unlisted { why, ..Unlisted::default() });
        }
        let (outcome, sources) =
            translated(&stored.objects, manifests, stored.unread.clone(), &configuration.settings, offline::now());
        Self { configuration, stored, outcome, sources }
    }

    pub(super) const fn facts<'a>(&'a self, live: Option<&'a LiveEvidence>) -> Facts<'a> {
        Facts::new(&self.outcome, &self.sources, live)
    }
}
