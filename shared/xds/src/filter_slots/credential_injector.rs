//! Credential injection without a filter in the listener. No slot takes that filter, so the rule's clusters run it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use prost::Message as _;

use crate::cluster::protocol_options::{KEY, default_version};
use crate::cluster::upstream_codec;
use crate::http_filters::security::credential_injector;
use crate::message::decode::{contents, fields};
use crate::message::edit::encode_edited;
use crate::message::encode::{encode, pack, put_field, put_message};
use crate::message::pb::extensions::upstreams::http::v3::HttpProtocolOptions;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::wkt::Any;
use crate::table::slot_plan::SlotInputs;
use crate::table::{Resource, ResourceType, XdsResources};

/// The field number of `Cluster.typed_extension_protocol_options`, and those of its entries.
const PROTOCOL_OPTIONS: u32 = 36;
const ENTRY_KEY: u32 = 1;
const ENTRY_VALUE: u32 = 2;

/// By cluster, the filters that act the same there on all their routes.
pub(super) fn movable_credentials(ir: &Xds) -> BTreeMap<Arc<str>, HttpFilter> {
    let mut by_cluster = BTreeMap::new();
    let is_injector = |name: &str| name == credential_injector::KIND.name;
    for rule in &ir.filter_order {
        if is_injector(rule.name.as_str()) || rule.after.as_ref().is_some_and(|kind| is_injector(kind.as_str())) {
            return by_cluster;
        }
    }

    let mut unmovable = BTreeSet::new();
    for route in ir.http.iter().flat_map(|listener| listener.routes.iter()) {
        let Some(injection) = route.credential_injection.as_deref() else {
            continue;
        };
        let filter = HttpFilter {
            disabled: false,
            ..credential_injector::filter(injection)
        };
        if !can_inject_in_cluster(route, injection.header.as_deref().unwrap_or("authorization")) {
            unmovable.insert(filter.name.clone());
        }
        // A route without backends has no cluster, and needs no filter in the listener either.
        by_cluster.insert(Arc::clone(&route.name), filter.clone());
        let mirrors = route.mirrors.iter().map(|mirror| &*mirror.destination);
        for destination in route.destination.as_deref().into_iter().chain(mirrors) {
            for cluster in destination
                .settings
                .iter()
                .map(|setting| &setting.name)
                .chain([&destination.name])
            {
                by_cluster.insert(Arc::clone(cluster), filter.clone());
            }
        }
    }
    by_cluster.retain(|_, filter| !unmovable.contains(&filter.name));
    by_cluster
}

/// The clusters must be the rule's own. Their filters run after header modifiers, and the listener's before.
fn can_inject_in_cluster(route: &HttpRoute, header: &str) -> bool {
    let shares_cluster = route
        .destination
        .as_ref()
        .is_some_and(|destination| !destination.backend_cluster_refs.is_empty());
    let of_backends = route
        .backend_filters()
        .map(|(_, filters)| (&filters.add_request_headers, &filters.remove_request_headers));
    let mut modifiers = of_backends.chain([(&route.add_request_headers, &route.remove_request_headers)]);
    let changes_header = modifiers.any(|(added, removed)| {
        let mut names = added.iter().map(|added| &added.name).chain(removed);
        names.any(|name| name.eq_ignore_ascii_case(header))
    });
    !shares_cluster && !changes_header
}

/// `table` with the credentials of `inputs` in their clusters.
pub(crate) fn inject_in_clusters(table: &Arc<XdsResources>, inputs: &SlotInputs) -> Arc<XdsResources> {
    let mut result = Arc::clone(table);
    for (name, filter) in &inputs.credentials {
        if let Some(cluster) = table.of(ResourceType::Cluster).get(name) {
            let injecting = Resource::new(Arc::clone(name), with_first_filter(&cluster.body, filter));
            Arc::make_mut(&mut result)
                .of_mut(ResourceType::Cluster)
                .insert(Arc::new(injecting));
        }
    }
    result
}

fn with_first_filter(cluster: &[u8], filter: &HttpFilter) -> Vec<u8> {
    let mut packed = pack(&HttpProtocolOptions {
        upstream_protocol_options: Some(default_version()),
        ..HttpProtocolOptions::default()
    });
    let mut result = Vec::new();
    for field in fields(cluster) {
        let entry = field.content_in(cluster).unwrap_or_default();
        if field.number == PROTOCOL_OPTIONS
            && contents(entry, ENTRY_KEY).next() == Some(KEY.as_bytes())
            && let Some(Ok(own)) = contents(entry, ENTRY_VALUE).next().map(Any::decode)
        {
            packed = own;
        } else {
            result.extend_from_slice(cluster.get(field.whole).unwrap_or_default());
        }
    }

    // Every cluster of a table has been validated.
    let mut options = HttpProtocolOptions::decode(packed.value.as_slice()).unwrap_or_default();
    if options.http_filters.is_empty() {
        options.http_filters.push(upstream_codec());
    }
    options.http_filters.insert(0, filter.clone());
    packed.value = encode_edited(&packed.value, &options);
    put_message(&mut result, PROTOCOL_OPTIONS, |entry| {
        put_field(entry, ENTRY_KEY, KEY.as_bytes());
        put_field(entry, ENTRY_VALUE, &encode(&packed));
    });
    result
}
