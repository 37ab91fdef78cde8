//! The workloads that an agent with new settings would run, and which running proxies that replaces.

use gateway_api::kinds::ObjectKind;
use gateway_documents::pointer::string_at;
use gateway_infra::object::{FIELD_MANAGER, InfraKind, InfraObject};
use gateway_infra::rate_limit;
use gateway_infra::render::render_for_cluster;
use gateway_infra::settings::InfraSettings;
use gateway_install::changes::changes;
use gateway_install::{InstallKind, InstallObject, InstallOptions, InstallStep, NAME};
use gateway_offline::cluster::translation::decode_cluster_objects;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::Failure;
use gateway_reports::direct::reading::UnreadObjects;
use gateway_translate::translate::{TranslationCache, translate};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::installation::differences::configuration;
use crate::installation::facts::ClusterState;
use crate::installation::live::{self, DryRunResponse, Lookup, MAX_CONCURRENT_REQUESTS};
use crate::offline;

/// Renders workloads as the agent of an installation would.
pub(crate) struct WorkloadPlanner {
    configuration: Configuration,
    settings: InfraSettings,
    pull_secrets: Vec<String>,
}

impl WorkloadPlanner {
    pub(crate) fn new(options: &InstallOptions, facts: &ClusterState) -> Self {
        let mut configuration = configuration(options);
        // The agent's Service has the cluster's default IP family.
        let service = facts.existing_in(&options.namespace, InstallKind::Service, NAME);
        configuration.settings.ipv6_cluster =
            service.is_some_and(|service| string_at(service, "/spec/ipFamilies/0") == "IPv6");
        Self {
            settings: InfraSettings {
                shutdown_manager_image: options.values.image(),
                ..configuration.infra()
            },
            configuration,
            pull_secrets: options.values.pull_secret_names(),
        }
    }

    /// The Deployments and DaemonSets for the Gateways among `objects`, without those that the agent leaves as they are.
    pub(crate) fn proxies(&self, objects: &[(ObjectKind, Value)]) -> Vec<InstallObject> {
        // The comparison of what is served reports the objects that can't be decoded or rendered.
        let (mut resources, _) = decode_cluster_objects(objects, offline::now(), &mut UnreadObjects::default());
        resources.set_runtime_flags(self.configuration.runtime_flags());
        let translation = translate(
            &resources,
            &self.configuration.settings,
            &mut TranslationCache::default(),
        );

        let mut workloads = Vec::new();
        for fleet in translation.fleets.values() {
            let has_listeners = fleet
                .infra
                .proxy
                .as_ref()
                .is_some_and(|proxy| !proxy.listeners.is_empty());
            if has_listeners
                && !fleet.keeps_current_config()
                && !self.settings.file.infra_is_remote()
                && let Ok(rendered) = render_for_cluster(&fleet.infra, &self.settings, &self.pull_secrets)
            {
                workloads.extend(rendered.into_iter().filter_map(as_workload));
            }
        }
        workloads
    }

    /// The workloads of a first Gateway without an EnvoyProxy, and of the rate limit service if it is configured.
    pub(crate) fn examples(&self) -> Vec<InstallObject> {
        let api_version = InstallKind::GatewayClass.api_version();
        let class = json!({
            "apiVersion": api_version,
            "kind": "GatewayClass",
            "metadata": { "name": "example" },
            "spec": { "controllerName": self.settings.file.controller_name() },
        });
        let gateway = json!({
            "apiVersion": api_version,
            "kind": "Gateway",
            "metadata": { "name": "example", "namespace": self.settings.controller_namespace },
            "spec": { "gatewayClassName": "example", "listeners": [{ "name": "http", "port": 80, "protocol": "HTTP" }] },
        });
        let mut workloads = self.proxies(&[(ObjectKind::GatewayClass, class), (ObjectKind::Gateway, gateway)]);
        // The agent reports invalid settings of the rate limit service when it starts.
        if let Ok(rendered) = rate_limit::render(&self.settings) {
            workloads.extend(rendered.into_iter().filter_map(as_workload));
        }
        workloads
    }
}

fn as_workload(object: InfraObject) -> Option<InstallObject> {
    let kind = match object.kind {
        InfraKind::Deployment => InstallKind::Deployment,
        InfraKind::DaemonSet => InstallKind::DaemonSet,
        _ => return None,
    };
    Some(InstallObject::new(InstallStep::Agent, kind, object.content))
}

/// What an upgrade does to the proxies.
#[derive(Debug, Default)]
pub(crate) struct RolloutForecast {
    pub(crate) replaced: Vec<ReplacedWorkload>,
    /// The names of the workloads that don't exist yet.
    pub(crate) created: Vec<String>,
    /// Why the forecast is incomplete, if it is.
    pub(crate) unknown: Option<String>,
}

/// A workload whose pod template changes.
#[derive(Debug)]
pub(crate) struct ReplacedWorkload {
    /// The workload as it runs now.
    pub(crate) before: InstallObject,
    /// The paths in the template that change.
    pub(crate) fields: Vec<String>,
}

/// The template of a workload's pods.
pub(crate) fn pod_template(workload: &Value) -> &Value {
    workload.pointer("/spec/template").unwrap_or(&Value::Null)
}

impl RolloutForecast {
    /// Applies the `planned` workloads as dry runs of the agent's field manager, so that defaults and the fields of other
    /// managers are no difference.
    pub(crate) async fn gather(cluster: &Cluster, planned: &[InstallObject]) -> Result<Self, Failure> {
        let mut forecast = Self::default();
        for batch in planned.chunks(MAX_CONCURRENT_REQUESTS) {
            let requests = batch.iter().map(|workload| Self::of_workload(cluster, workload));
            for Self {
                replaced,
                created,
                unknown,
            } in futures::future::try_join_all(requests).await?
            {
                forecast.replaced.extend(replaced);
                forecast.created.extend(created);
                forecast.unknown = forecast.unknown.or(unknown);
            }
        }
        Ok(forecast)
    }

    async fn of_workload(cluster: &Cluster, planned: &InstallObject) -> Result<Self, Failure> {
        let mut forecast = Self::default();
        match live::lookup(cluster, planned.kind, planned.namespace.as_deref(), &planned.name).await? {
            Lookup::Absent => forecast.created.push(planned.qualified_name()),
            Lookup::Forbidden => forecast.unknown = Some(format!("you may not get {}", planned.qualified_name())),
            Lookup::Found(running) => {
                match live::dry_run_apply(cluster, planned.kind, &planned.content, FIELD_MANAGER).await? {
                    DryRunResponse::Rejected { code: _, message } => forecast.unknown = Some(message),
                    DryRunResponse::Accepted(after) if pod_template(&after) == pod_template(&running) => {}
                    DryRunResponse::Accepted(after) => {
                        let changed = changes(pod_template(&running), pod_template(&after));
                        forecast.replaced.push(ReplacedWorkload {
                            fields: changed.into_iter().map(|change| change.path).collect(),
                            before: InstallObject::new(planned.step, planned.kind, running),
                        });
                    }
                }
            }
        }
        Ok(forecast)
    }
}
