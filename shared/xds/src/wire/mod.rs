//! What proxies are sent: a fleet's table without the `envoy-gateway` metadata, unless something can read that.
//!
//! The metadata is most of Envoy's work on a route configuration. Only the resources that changed since the previous
//! table are searched and stripped.

pub(crate) mod reader;
mod search;
mod strip;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use gateway_ir::xds::Xds;
use reader::MetadataReader;
use search::metadata_access;
use strip::{EarlierMessage, FoundReader, MessageShape, StrippedMessage, strip};

use crate::cluster::destination::single_cluster_name;
use crate::filter_hash::plain_name;
use crate::table::{Resource, ResourceType, XdsResourceChange, XdsResources};

/// The most readers that are listed. One policy can add a reader to thousands of clusters.
const MAX_READERS: usize = 10;

/// What the proxies of one fleet get.
#[derive(Clone, Debug, Default)]
pub struct WireXds {
    /// The resources without the metadata, or the table itself if there is a reader.
    pub resources: Arc<XdsResources>,
    /// The first reader in each resource that has one, up to a limit.
    pub readers: Arc<[MetadataReader]>,
}

/// What is kept from one table of a fleet to the next. An empty one gives the same result, only slower.
#[derive(Clone, Debug, Default)]
pub struct WireCache {
    /// The previous table, and the result for it.
    table: Arc<XdsResources>,
    result: WireXds,
    /// The previous table without the metadata. It is only complete if there are no `readers`.
    stripped: XdsResources,
    /// The route configurations, by plain name: those that differ only in their filter hash share a body.
    route_configs: BTreeMap<String, StrippedRouteConfig>,
    /// The first reader of each resource that has one.
    readers: BTreeMap<(ResourceType, Arc<str>), FoundReader>,
}

#[derive(Clone, Debug)]
struct StrippedRouteConfig {
    source: Arc<Resource>,
    stripped: Resource,
    reader: Option<FoundReader>,
}

impl WireCache {
    /// What proxies get of `table`, which was made from `ir` without patches and extension servers.
    pub fn update(&mut self, table: &Arc<XdsResources>, ir: &Xds) -> WireXds {
        if Arc::ptr_eq(&self.table, table) {
            return self.result.clone();
        }
        let previous = std::mem::replace(&mut self.table, Arc::clone(table));
        for kind in ResourceType::ALL {
            for change in previous.of(kind).changes(table.of(kind)) {
                match change {
                    XdsResourceChange::Updated(resource) => self.insert(kind, resource),
                    XdsResourceChange::Removed(name) => self.remove(kind, name),
                }
            }
        }
        self.forget_deleted_route_configs(table);

        let readers = self.listed_readers();
        let resources = if readers.is_empty() {
            Arc::new(with_udp_clusters_of(table, ir, self.stripped.clone()))
        } else {
            Arc::clone(table)
        };
        self.result = WireXds { resources, readers };
        self.result.clone()
    }

    fn insert(&mut self, kind: ResourceType, resource: &Arc<Resource>) {
        let (stripped, reader) = match kind {
            ResourceType::Cluster => strip_resource(resource, MessageShape::Cluster),
            ResourceType::Endpoints => strip_resource(resource, MessageShape::LoadAssignment),
            ResourceType::Route => self.strip_route_config(resource),
            ResourceType::Listener => {
                let reader = metadata_access(&resource.body).map(|access| FoundReader { access, route: None });
                (Arc::clone(resource), reader)
            }
            ResourceType::Secret | ResourceType::Runtime => (Arc::clone(resource), None),
        };
        self.stripped.of_mut(kind).insert(stripped);

        let key = (kind, Arc::clone(&resource.name));
        match reader {
            Some(reader) => self.readers.insert(key, reader),
            None => self.readers.remove(&key),
        };
    }

    fn remove(&mut self, kind: ResourceType, name: &Arc<str>) {
        self.stripped.of_mut(kind).remove(name);
        self.readers.remove(&(kind, Arc::clone(name)));
    }

    /// Like [`strip_resource`], but reuses the result for the previous version of the route configuration.
    fn strip_route_config(&mut self, resource: &Arc<Resource>) -> (Arc<Resource>, Option<FoundReader>) {
        let name = plain_name(&resource.name);
        let config = match self.route_configs.remove(name) {
            Some(previous) if previous.source.version == resource.version => previous,
            previous => StrippedRouteConfig::new(resource, previous.as_ref()),
        };
        let stripped = Resource {
            name: Arc::clone(&resource.name),
            ..config.stripped.clone()
        };
        let reader = config.reader.clone();
        self.route_configs.insert(name.to_owned(), config);
        (Arc::new(stripped), reader)
    }

    fn forget_deleted_route_configs(&mut self, table: &XdsResources) {
        let mut previous = std::mem::take(&mut self.route_configs);
        for resource in table.of(ResourceType::Route).iter() {
            self.route_configs
                .extend(previous.remove_entry(plain_name(&resource.name)));
        }
    }

    fn listed_readers(&self) -> Arc<[MetadataReader]> {
        let mut readers = Vec::new();
        for ((kind, name), FoundReader { access, route }) in self.readers.iter().take(MAX_READERS) {
            readers.push(MetadataReader::Resource {
                kind: *kind,
                name: Arc::clone(name),
                route: route.clone(),
                access: access.clone(),
            });
        }
        readers.into()
    }
}

impl StrippedRouteConfig {
    fn new(source: &Arc<Resource>, previous: Option<&Self>) -> Self {
        let earlier = previous.map(|previous| EarlierMessage {
            source: &previous.source.body,
            stripped: &previous.stripped.body,
        });
        let StrippedMessage { body, reader } = strip(
            &source.body,
            MessageShape::RouteConfiguration,
            earlier.unwrap_or_default(),
        );
        Self {
            source: Arc::clone(source),
            stripped: Resource::new(Arc::clone(&source.name), body.into_boxed_slice()),
            reader,
        }
    }
}

/// `resource` without the metadata, and its first reader.
fn strip_resource(resource: &Arc<Resource>, shape: MessageShape) -> (Arc<Resource>, Option<FoundReader>) {
    let StrippedMessage { body, reader } = strip(&resource.body, shape, EarlierMessage::default());
    if reader.is_some() || body.len() == resource.body.len() {
        return (Arc::clone(resource), reader);
    }
    // A copy, because shrinking a small allocation rarely frees anything.
    let stripped = Resource::new(Arc::clone(&resource.name), Bytes::copy_from_slice(&body));
    (Arc::new(stripped), None)
}

/// `stripped`, with the clusters of UDP routes and their endpoints as `table` has them. Envoy ends the UDP sessions of a
/// cluster that it replaces, so a new reader must not change them.
fn with_udp_clusters_of(table: &XdsResources, ir: &Xds, mut stripped: XdsResources) -> XdsResources {
    let routes = ir.udp.iter().filter_map(|listener| listener.route.as_ref());
    for destination in routes.filter_map(|route| route.destination.as_deref()) {
        let name = single_cluster_name(destination);
        for kind in [ResourceType::Cluster, ResourceType::Endpoints] {
            if let Some(resource) = table.of(kind).get(&name) {
                stripped.of_mut(kind).insert(Arc::clone(resource));
            }
        }
    }
    stripped
}
