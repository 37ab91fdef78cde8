//! One reading of a cluster: its configuration and objects, and their translation.

use gateway_api::kinds::ObjectKind;
use gateway_documents::pointer::string_at;
use gateway_evidence::live::LiveEvidence;
use gateway_install::CONFIG_MAP;
use gateway_offline::cluster::translation::translate_cluster_with_flags;
use gateway_offline::other_controllers::{self, OtherControllers};
use gateway_pipeline::PipelineOutput;
use gateway_plugin_input::decoding::Configuration;
use gateway_reports::direct::reading::{ObjectId, UnlistedKind};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::cluster_objects::{self, ClusterObjects, ReadScope};
use crate::offline;

/// A cluster as the user may read it.
pub(super) struct TranslatedCluster {
    /// The control plane's configuration, or the defaults if it is unread.
    pub(super) configuration: Configuration,
    pub(super) stored: ClusterObjects,
    pub(super) outcome: PipelineOutput,
    pub(super) sources: Sources,
    pub(super) others: OtherControllers,
    /// Whether the configuration is unread, and all classes are other controllers', so that no answer depends on it.
    pub(super) needs_no_configuration: bool,
}

impl TranslatedCluster {
    /// Reads and translates what the control plane in `namespace` does, and what `manifests` refer to.
    pub(super) async fn read(
        cluster: &Cluster,
        namespace: &str,
        mut wanted: ReadScope,
        manifests: &[(ObjectKind, Value)],
    ) -> Self {
        let (mut configuration, why_unread) = match read_configuration(cluster, namespace).await {
            Ok(configuration) => (configuration, None),
            Err(why) => (Configuration::default(), Some(why)),
        };
        namespace.clone_into(&mut configuration.settings.controller_namespace);
        configuration.settings.input_lacks_control_plane = true;

        wanted
            .objects
            .extend(ReadScope::by_configuration(&configuration).objects);
        for manifest in manifests {
            wanted.add_references(manifest, ObjectKind::ALL);
        }

        let mut stored = ClusterObjects::read(cluster, wanted).await;
        stored.unread.configuration = why_unread;
        if !configuration.settings.extension_kinds().is_empty() {
            let unlisted = UnlistedKind {
                why: "only an agent reads the objects of extension servers".to_owned(),
                ..UnlistedKind::default()
            };
            stored.unread.lists.insert(ObjectKind::Extension, unlisted);
        }

        let (outcome, sources) = translate_cluster_with_flags(
            &stored.objects,
            manifests,
            stored.unread.clone(),
            &configuration.settings,
            Some(configuration.runtime_flags()),
            offline::now(),
        );
        Self {
            needs_no_configuration: stored.unread.configuration.is_some()
                && has_only_other_classes(&outcome, manifests),
            configuration,
            stored,
            outcome,
            sources,
            others: OtherControllers::default(),
        }
    }

    /// Also judges the objects of other controllers. Those of the classes `named` can have errors.
    pub(super) fn with_other_controllers(mut self, named: &[String]) -> Self {
        if self.needs_no_configuration
            && let Some(reading) = &mut self.sources.cluster
        {
            reading.unread.configuration = None;
        }
        let others = other_controllers::in_cluster(&self.context(None), &self.stored.objects, named);
        self.others = others;
        self
    }

    /// Whether the controller has written a status for the current generation of `object`.
    pub(super) fn has_current_status(&self, object: &ObjectId) -> bool {
        let reading = self.sources.cluster.as_ref();
        let parts = reading.and_then(|reading| reading.statuses.get(object));
        parts.is_some_and(|parts| !parts.is_empty())
    }

    pub(super) fn context<'a>(&'a self, live: Option<&'a LiveEvidence>) -> ExplainContext<'a> {
        ExplainContext::new(&self.outcome, &self.sources, live).with_other_controllers(&self.others)
    }
}

/// The configuration of the control plane in `namespace`, or why it is unknown.
async fn read_configuration(cluster: &Cluster, namespace: &str) -> Result<Configuration, String> {
    match cluster_objects::configuration(cluster, namespace).await {
        Ok(Some(configuration)) => Ok(configuration),
        Ok(None) => Err(format!(
            "there is no configuration in ConfigMap {namespace}/{CONFIG_MAP}"
        )),
        Err(failure) => Err(failure.short_reason()),
    }
}

/// Whether the cluster and `manifests` have classes, and none can be meant for Envoy Gateway or the agent.
fn has_only_other_classes(outcome: &PipelineOutput, manifests: &[(ObjectKind, Value)]) -> bool {
    let mut controllers: Vec<&str> = Vec::new();
    for class in outcome.resources.gateway_classes().iter() {
        controllers.push(&class.spec.controller_name);
    }
    for (kind, manifest) in manifests {
        if *kind == ObjectKind::GatewayClass {
            controllers.push(string_at(manifest, "/spec/controllerName"));
        }
    }
    !controllers.is_empty() && !controllers.iter().any(|controller| controller.contains("envoy"))
}
