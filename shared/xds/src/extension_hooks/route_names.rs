//! Unique route names for the translation hook.
//!
//! The routes of the backends of one rule have the same name. A server that indexes routes by name would configure its
//! filters for only one of the custom backends.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use gateway_ir::xds::Xds;

use super::clusters::http_routes;
use crate::message::edit::map_field;
use crate::table::route_configuration::ROUTE_NAME;
use crate::table::virtual_hosts::{ROUTES, VIRTUAL_HOSTS};
use crate::table::{Resource, ResourceType, XdsResources};

/// What stands between a route's name and its number.
const SEPARATOR: &str = "/share/";

/// Runs `hook` on `table`, while the routes that split requests with a custom backend are numbered.
pub(super) fn with_unique_names(ir: &Xds, table: &mut XdsResources, hook: impl FnOnce(&mut XdsResources)) {
    let split_routes = http_routes(ir).filter(|route| route.splits_with_custom_backend());
    let mut counts: BTreeMap<&str, usize> = split_routes.map(|route| (&*route.name, 0)).collect();
    if counts.is_empty() {
        return hook(table);
    }

    rename_routes(table, |name| {
        let count = counts.get_mut(name)?;
        *count += 1;
        Some(format!("{name}{SEPARATOR}{count}"))
    });
    hook(table);
    rename_routes(table, |name| {
        let (original, _number) = name.rsplit_once(SEPARATOR)?;
        counts.contains_key(original).then(|| original.to_owned())
    });
}

/// Renames the routes for which `new_name` returns a name.
fn rename_routes(table: &mut XdsResources, mut new_name: impl FnMut(&str) -> Option<String>) {
    let mut in_name = |name: Bytes| {
        let replacement = new_name(&String::from_utf8_lossy(&name));
        replacement.map_or(name, Bytes::from)
    };
    let mut in_route = |route: Bytes| Bytes::from(map_field(&route, ROUTE_NAME, &mut in_name));
    let mut in_host = |host: Bytes| Bytes::from(map_field(&host, ROUTES, &mut in_route));

    let configurations = table.of_mut(ResourceType::Route);
    for original in configurations.clone().iter() {
        let body = map_field(&original.body, VIRTUAL_HOSTS, &mut in_host);
        configurations.insert(Arc::new(Resource::new(Arc::clone(&original.name), body)));
    }
}
