//! The pull Secrets and NetworkPolicies of the namespaces in which an installation has pods.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::names::FLEET_LABELS;
use gateway_documents::pointer::{items_at, string_at};
use gateway_install::{InstallKind, InstallObject, InstallOptions};
use gateway_plugin_input::exit::Failure;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::proxies::pod_template;
use crate::client::network_policies::control_plane::{DeniedConnections, InstalledPods};
use crate::cluster::Cluster;
use crate::installation::differences::Differences;
use crate::installation::facts::health::ValueOrReason;
use crate::installation::live::{self, Lookup, MAX_CONCURRENT_REQUESTS};
use crate::installation::objects::{Key, key, key_of};

/// A namespace with the agent or with proxies.
#[derive(Debug)]
pub(crate) struct PodNamespace {
    pub(crate) name: String,
    /// The type of each pull Secret of the agent's image, by its name.
    pub(crate) pull_secrets: BTreeMap<String, Lookup<String>>,
    pub(crate) denied: ValueOrReason<DeniedConnections>,
}

/// Reads those namespaces.
pub(crate) struct NamespaceReader<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) options: &'a InstallOptions,
    pub(crate) objects: &'a [InstallObject],
    /// The proxies' workloads.
    pub(crate) proxies: &'a [Value],
    /// If `objects` are about to be applied, the objects that are then removed.
    pub(crate) stale: Option<&'a [Key]>,
}

impl NamespaceReader<'_> {
    pub(crate) async fn read(&self) -> Result<Vec<PodNamespace>, Failure> {
        let mut names = BTreeSet::from([self.options.namespace.as_str()]);
        if self.options.config.file.gateway_namespace_mode() {
            names.extend(self.proxies.iter().map(namespace_of));
        }
        let mut namespaces = Vec::new();
        for batch in Vec::from_iter(names).chunks(MAX_CONCURRENT_REQUESTS) {
            let reads = batch.iter().map(|name| self.read_one(name));
            namespaces.extend(futures::future::try_join_all(reads).await?);
        }
        Ok(namespaces)
    }

    async fn read_one(&self, namespace: &str) -> Result<PodNamespace, Failure> {
        let mut pull_secrets = BTreeMap::new();
        for name in self.options.values.pull_secret_names() {
            let secret = live::get(self.cluster, InstallKind::Secret, Some(namespace), &name).await;
            let secret_type = secret.map(|found| Some(string_at(&found?, "/type").to_owned()));
            pull_secrets.insert(name, Lookup::from_result(secret_type)?);
        }
        let denied = match self.policies(namespace).await {
            Ok(policies) => self.denied_in(namespace, &policies),
            Err(failure) => Err(failure.short_reason()),
        };
        Ok(PodNamespace {
            name: namespace.to_owned(),
            pull_secrets,
            denied,
        })
    }

    /// The NetworkPolicies that `namespace` has, or will have once the objects are applied.
    async fn policies(&self, namespace: &str) -> Result<Vec<Value>, Failure> {
        let kind = InstallKind::NetworkPolicy;
        let api = live::api(self.cluster, kind, Some(namespace));
        let listed = self
            .cluster
            .request("list networkpolicies", api.list(&ListParams::default()))
            .await?;
        let mut policies = BTreeMap::new();
        for item in &listed.items {
            let policy = json!(item);
            policies.insert(key_of(kind, &policy), policy);
        }

        if let Some(stale) = self.stale {
            policies.retain(|key, _| !stale.contains(key));
            for object in self.objects {
                if object.kind == kind && object.namespace.as_deref() == Some(namespace) {
                    policies.insert(key(object), object.content.clone());
                }
            }
        }
        Ok(policies.into_values().collect())
    }

    fn denied_in(&self, namespace: &str, policies: &[Value]) -> ValueOrReason<DeniedConnections> {
        let template_of = |kind| {
            let workload = self.objects.iter().find(|object| object.kind == kind)?;
            Some(pod_template(&workload.content))
        };
        let any_proxy = json!({ "metadata": { "labels": BTreeMap::from(FLEET_LABELS) } });
        let proxy = self.proxies.iter().find(|workload| namespace_of(workload) == namespace);
        let can_get_proxies = !self.options.config.file.gateway_namespace_mode();
        let pods = InstalledPods {
            control_plane: &self.options.namespace,
            agent: template_of(InstallKind::Deployment).unwrap_or(&Value::Null),
            certgen: self.stale.and(template_of(InstallKind::Job)),
            proxy: proxy.map(pod_template).or(can_get_proxies.then_some(&any_proxy)),
            webhook_port: self
                .options
                .config
                .topology_injector()
                .then(|| self.options.values.webhook_port()),
        };
        pods.denied_in(namespace, policies)
    }
}

fn namespace_of(workload: &Value) -> &str {
    string_at(workload, "/metadata/namespace")
}

/// The workloads of the proxies that run `image`. The check of the proxies says if the user may not see them all.
pub(crate) async fn proxies_with_image(cluster: &Cluster, image: &str) -> Result<Vec<Value>, Failure> {
    let mut workloads = Differences::default().list_proxies(cluster).await?;
    workloads.retain(|workload| {
        let containers = items_at(pod_template(workload), "/spec/containers");
        containers
            .iter()
            .any(|container| string_at(container, "/image") == image)
    });
    Ok(workloads)
}
