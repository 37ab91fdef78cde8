//! One reading of a cluster: its configuration and objects, and their translation.

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::install::CONFIG_MAP;
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::direct::reading::UnlistedKind;
use gateway_shared::reports::direct::translation::translate_cluster;
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::evidence::LiveEvidence;
use gateway_shared::reports::facts::sources::Sources;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::cluster_objects::{self, ClusterObjects, ReadScope};
use crate::offline::{self, Configuration};

/// A cluster as the user may read it.
pub(super) struct TranslatedCluster {
    /// The control plane's configuration, or the defaults if it is unread.
    pub(super) configuration: Configuration,
    pub(super) stored: ClusterObjects,
    pub(super) outcome: PipelineOutput,
    pub(super) sources: Sources,
}

impl TranslatedCluster {
    /// Reads and translates what the control plane in `namespace` does, and what `manifests` refer to.
    pub(super) async fn read(
        cluster: &Cluster,
        namespace: &str,
        mut wanted: ReadScope,
        manifests: &[(ObjectKind, Value)],
    ) -> Self {
        let read = match cluster_objects::configuration(cluster, namespace).await {
            Ok(found) => {
                found.ok_or_else(|| format!("there is no configuration in ConfigMap {namespace}/{CONFIG_MAP}"))
            }
            Err(failure) => Err(failure.short_reason()),
        };
        let unread = read.as_ref().err().cloned();
        let mut configuration = read.unwrap_or_default();
        namespace.clone_into(&mut configuration.settings.controller_namespace);
        configuration.settings.input_lacks_control_plane = true;

        wanted
            .objects
            .extend(ReadScope::by_configuration(&configuration).objects);
        manifests
            .iter()
            .for_each(|manifest| wanted.add_references(manifest, ObjectKind::ALL));
        let mut stored = ClusterObjects::read(cluster, wanted).await;
        stored.unread.configuration = unread;
        if !configuration.settings.extension_kinds().is_empty() {
            let why = "only an agent reads the objects of extension servers".to_owned();
            stored.unread.lists.insert(
                ObjectKind::Extension,
                UnlistedKind {
                    why,
                    ..UnlistedKind::default()
                },
            );
        }
        let (outcome, sources) = translate_cluster(
            &stored.objects,
            manifests,
            stored.unread.clone(),
            &configuration.settings,
            offline::now(),
        );
        Self {
            configuration,
            stored,
            outcome,
            sources,
        }
    }

    pub(super) const fn context<'a>(&'a self, live: Option<&'a LiveEvidence>) -> ExplainContext<'a> {
        ExplainContext::new(&self.outcome, &self.sources, live)
    }
}
