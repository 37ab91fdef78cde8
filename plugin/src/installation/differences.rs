//! Finds the objects in the cluster that the agent would serve differently than they are served now, before anything is
//! changed.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::raw_object::RawKind;
use gateway_shared::config::Config;
use gateway_shared::install::{InstallKind, InstallOptions};
use gateway_shared::names::FLEET_LABELS;
use gateway_shared::reports::direct::reading::UnreadObjects;
use gateway_shared::reports::direct::translation::decode_cluster_objects;
use gateway_shared::translate::status::differences::{Difference, difference, takeover_differences};
use serde_json::Value;

use super::downgrades;
use super::facts::behavior::{BehaviorNotice, notices};
use super::live::{list, none_if_forbidden};
use crate::cluster::Cluster;
use crate::cluster_objects::{ClusterObjects, ReadScope};
use crate::exit::Failure;
use crate::offline::{self, Configuration};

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
}

/// Checks every object that an agent with these `options` would read.
///
/// # Errors
/// When the API server can't be queried.
pub async fn gather(cluster: &Cluster, options: &InstallOptions) -> Result<Differences, Failure> {
    let mut config = Config::new(&options.config.file);
    config.controller_namespace.clone_from(&options.namespace);
    let configuration = Configuration {
        file: Arc::clone(&options.config.file),
        settings: config,
    };
    let wanted = ReadScope::by_configuration(&configuration).with_own_secrets(&options.namespace);
    compare(cluster, &ClusterObjects::read(cluster, wanted).await, &configuration).await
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
    failure.clone().map_or(Ok(()), Err)?;
    let mut differences = Differences {
        notices: notices(objects),
        ..Differences::default()
    };
    let raw = |kind: ObjectKind| RawKind::ALL.iter().copied().find(|raw| raw.row() == kind);
    let alone =
        |(kind, value): &(ObjectKind, Value)| difference(raw(*kind)?, value, &configuration.settings.controller_name);
    differences.found.extend(objects.iter().filter_map(alone));
    // Without a Gateway nothing is served, so the other kinds don't matter.
    let is_serving = objects.iter().any(|(kind, _)| *kind == ObjectKind::Gateway);
    let kinds: BTreeSet<ObjectKind> = unread
        .lists
        .keys()
        .copied()
        .chain(unread.failed().map(|(id, _)| id.0))
        .collect();
    let matters = |kind: &ObjectKind| is_serving || *kind == ObjectKind::Gateway || raw(*kind).is_some();
    let named = kinds.into_iter().filter(matters).map(|kind| kind.names().plural);
    differences.unlisted = named.filter(|plural| !plural.is_empty()).collect();
    // Objects that can't be read would look as if they were missing.
    if is_serving && differences.unlisted.is_empty() {
        let (resources, before) = decode_cluster_objects(objects, offline::now(), &mut UnreadObjects::default());
        let running = differences.proxies(cluster).await?;
        differences.downgrades = downgrades::find(&running, &resources, configuration);
        differences.add(takeover_differences(resources, &before, &configuration.settings));
    }
    // Objects that fail closed come first.
    differences
        .found
        .sort_by(|a, b| (!a.closes, &a.object).cmp(&(!b.closes, &b.object)));
    Ok(differences)
}

impl Differences {
    /// Adds the differences of objects that have none yet.
    fn add(&mut self, more: Vec<Difference>) {
        let known = self.found.len();
        for difference in more {
            if !self.found.iter().take(known).any(|it| it.object == difference.object) {
                self.found.push(difference);
            }
        }
    }

    /// Lists the Deployments and DaemonSets of proxies. If that is forbidden, records the kind.
    async fn proxies(&mut self, cluster: &Cluster) -> Result<Vec<Value>, Failure> {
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
