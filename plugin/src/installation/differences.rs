//! Finds the objects in the cluster that the agent would serve differently than they are served now, before anything is
//! changed.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_api::names::FLEET_LABELS;
use gateway_api::raw_object::RawKind;
use gateway_install::{InstallKind, InstallOptions};
use gateway_offline::cluster::translation::decode_cluster_objects;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::Failure;
use gateway_reports::direct::reading::UnreadObjects;
use gateway_translate::status::differences::{Difference, difference, takeover_differences};
use serde_json::Value;

use super::downgrades;
use super::facts::behavior::{BehaviorNotice, notices};
use super::live::{list, none_if_forbidden};
use crate::cluster::Cluster;
use crate::cluster_objects::{ClusterObjects, ReadScope};
use crate::offline;

/// What was found.
#[derive(Clone, Debug, Default)]
pub struct Differences {
    /// The objects that would fail closed or be partly ignored.
    pub found: Vec<Difference>,
    /// The Gateways whose proxies would get an older Envoy, or no updates.
    pub downgrades: Vec<Difference>,
    /// The features in use whose traffic differs on purpose from Envoy Gateway's.
    pub notices: Vec<BehaviorNotice>,
    /// The kinds (plurals) that may not be listed.
    pub unlisted: Vec<&'static str>,
    /// For each object that was left out of the comparison, why it can't be parsed.
    pub unparsed: Vec<String>,
}

/// The configuration of an agent with these `options`.
pub(crate) fn configuration(options: &InstallOptions) -> Configuration {
    let mut config = Config::new(&options.config.file);
    config.controller_namespace.clone_from(&options.namespace);
    options.values.cluster_domain().clone_into(&mut config.dns_domain);
    Configuration {
        file: Arc::clone(&options.config.file),
        settings: config,
    }
}

/// Reads every object that an agent with this `configuration` would read.
pub(crate) async fn read_objects(cluster: &Cluster, configuration: &Configuration) -> ClusterObjects {
    let wanted =
        ReadScope::by_configuration(configuration).with_own_secrets(&configuration.settings.controller_namespace);
    ClusterObjects::read(cluster, wanted).await
}

/// Checks the `stored` objects for an agent with this `configuration`.
///
/// # Errors
/// When the API server can't be queried.
pub(crate) async fn compare(
    cluster: &Cluster,
    stored: &ClusterObjects,
    configuration: &Configuration,
) -> Result<Differences, Failure> {
    let ClusterObjects {
        objects,
        unread,
        failure,
        ..
    } = stored;
    if let Some(failure) = failure {
        return Err(failure.clone());
    }

    let is_serving = objects.iter().any(|(kind, _)| *kind == ObjectKind::Gateway);
    let mut differences = Differences {
        found: differences_of_single_objects(objects, &configuration.settings.controller_name),
        notices: notices(objects),
        unlisted: unread_kinds(unread, is_serving),
        ..Differences::default()
    };

    // In a translation, objects that can't be read would look as if they were missing.
    if is_serving && differences.unlisted.is_empty() {
        let mut undecoded = UnreadObjects::default();
        let (mut resources, statuses) = decode_cluster_objects(objects, offline::now(), &mut undecoded);
        resources.set_runtime_flags(configuration.runtime_flags());
        differences.unparsed = undecoded.failed().map(|(_, why)| why.clone()).collect();

        let running = differences.list_proxies(cluster).await?;
        differences.downgrades = downgrades::find(&running, &resources, configuration);
        differences.add(takeover_differences(resources, &statuses, &configuration.settings));
    }

    // Objects that fail closed come first.
    differences
        .found
        .sort_by(|a, b| b.closes.cmp(&a.closes).then_with(|| a.object.cmp(&b.object)));
    Ok(differences)
}

fn raw_kind(kind: ObjectKind) -> Option<RawKind> {
    RawKind::ALL.iter().copied().find(|raw| raw.row() == kind)
}

/// The differences that an object shows by itself, without a translation.
fn differences_of_single_objects(objects: &[(ObjectKind, Value)], controller_name: &str) -> Vec<Difference> {
    objects
        .iter()
        .filter_map(|(kind, object)| difference(raw_kind(*kind)?, object, controller_name))
        .collect()
}

/// The plural names of the kinds that matter and weren't read in full. `is_serving`: the cluster has a Gateway.
fn unread_kinds(unread: &UnreadObjects, is_serving: bool) -> Vec<&'static str> {
    let mut kinds: BTreeSet<ObjectKind> = unread.lists.keys().copied().collect();
    kinds.extend(unread.failed().map(|((kind, _), _)| *kind));

    let mut plurals = Vec::new();
    for kind in kinds {
        // Without a Gateway nothing is served, so the other kinds don't matter.
        let matters = is_serving || kind == ObjectKind::Gateway || raw_kind(kind).is_some();
        let plural = kind.names().plural;
        if matters && !plural.is_empty() {
            plurals.push(plural);
        }
    }
    plurals
}

impl Differences {
    /// Adds the differences of objects that have none yet.
    fn add(&mut self, mut more: Vec<Difference>) {
        more.retain(|new| !self.found.iter().any(|known| known.object == new.object));
        self.found.extend(more);
    }

    /// Lists the Deployments and DaemonSets of proxies. If that is forbidden, records the kind.
    pub(super) async fn list_proxies(&mut self, cluster: &Cluster) -> Result<Vec<Value>, Failure> {
        let labels = FLEET_LABELS.map(|(key, value)| format!("{key}={value}")).join(",");
        let mut found = Vec::new();
        for kind in [InstallKind::Deployment, InstallKind::DaemonSet] {
            match none_if_forbidden(list(cluster, kind, &labels).await)? {
                Some(workloads) => found.extend(workloads),
                None => self.unlisted.push(kind.plural()),
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::installation::fake_cluster::cluster;

    #[tokio::test]
    async fn object_that_cannot_be_parsed_is_recorded_as_left_out() {
        let object = |kind: ObjectKind, name: &str, spec: Value| {
            let names = kind.names();
            let metadata = json!({"namespace": "shop", "name": name});
            (
                kind,
                json!({"apiVersion": names.api_version(), "kind": names.kind, "metadata": metadata, "spec": spec}),
            )
        };
        let mut stored = ClusterObjects::default();
        stored.objects.extend([
            object(
                ObjectKind::Gateway,
                "edge",
                json!({"gatewayClassName": "eg", "listeners": []}),
            ),
            object(ObjectKind::HttpRoute, "home", json!({"rules": 5})),
        ]);

        let (cluster, _) = cluster(Vec::new());
        let unparsed = compare(&cluster, &stored, &Configuration::default())
            .await
            .unwrap()
            .unparsed;
        assert!(
            unparsed.len() == 1 && unparsed[0].ends_with("of HTTPRoute shop/home"),
            "{unparsed:?}"
        );
    }
}
