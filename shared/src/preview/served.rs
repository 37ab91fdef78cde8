//! What proxies would be sent otherwise, resource by resource. Nobody is shown what is secret in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use envoy_types::pb::envoy::config::route::v3::RouteConfiguration;
use prost::Message as _;

use super::report::{Change, Field, ResourceChange};
use crate::install::changes;
use crate::pipeline::Outcome;
use crate::redaction;
use crate::xds::message::json::to_json;
use crate::xds::table::{Change as Difference, Resource, ResourceType, Table};

/// The resources that differ, by fleet.
pub(super) fn changes(was: &Outcome, will: &Outcome) -> Vec<ResourceChange> {
    let fleets: BTreeSet<&Arc<str>> = was.snapshots.keys().chain(will.snapshots.keys()).collect();
    let mut found = Vec::new();
    for fleet in fleets {
        let table = |outcome: &Outcome| outcome.snapshots.get(fleet).map(|snapshot| Table::clone(&snapshot.table));
        let (before, after) = (table(was).unwrap_or_default(), table(will).unwrap_or_default());
        for kind in ResourceType::ALL {
            for difference in before.of(kind).changes(after.of(kind)) {
                let (name, change, fields) = match difference {
                    Difference::Removed(name) => (name, Change::Removed, Vec::new()),
                    Difference::Updated(newer) => match before.of(kind).get(&newer.name) {
                        Some(older) => (&newer.name, Change::Changed, fields(kind, older, newer)),
                        None => (&newer.name, Change::Created, Vec::new()),
                    },
                };
                let (fleet, r#type, name) = (fleet.to_string(), kind.label().to_owned(), name.to_string());
                found.push(ResourceChange { fleet, r#type, name, change, fields });
            }
        }
    }
    found
}

/// Two versions of a route configuration without the virtual hosts that are the same in both: thousands of them take seconds to
/// write as JSON. One stays, so that both still have a list.
fn without_equal_hosts(older: &Resource, newer: &Resource) -> Option<[Resource; 2]> {
    let decoded = |resource: &Resource| RouteConfiguration::decode(resource.body.as_ref()).ok();
    let (was, will) = (decoded(older)?, decoded(newer)?);
    let known: BTreeMap<_, _> = was.virtual_hosts.iter().map(|host| (&host.name, host)).collect();
    let equal = will.virtual_hosts.iter().filter(|host| known.get(&host.name) == Some(host));
    let equal: BTreeSet<String> = equal.skip(1).map(|host| host.name.clone()).collect();
    Some([was, will].map(|mut version| {
        version.virtual_hosts.retain(|host| !equal.contains(&host.name));
        Resource::new(Arc::clone(&newer.name), version.encode_to_vec())
    }))
}

/// The fields in which two versions of a resource differ.
fn fields(kind: ResourceType, older: &Resource, newer: &Resource) -> Vec<Field> {
    if kind == ResourceType::Secret {
        return Vec::new();
    }
    let narrowed = (kind == ResourceType::Route).then(|| without_equal_hosts(older, newer)).flatten();
    let [older, newer] = narrowed.as_ref().map_or([older, newer], |both| both.each_ref());
    let shown = |resource| {
        let mut document = to_json(kind, resource).unwrap_or_default();
        redaction::translated(&mut document);
        document
    };
    changes::changes(&shown(older), &shown(newer)).into_iter().map(Field::from).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::xds::message::json::from_json;

    #[test]
    fn hosts_that_change_or_come_are_told_among_those_that_stay() {
        let of = |hosts: &[(&str, &str)]| {
            let hosts: Vec<_> = hosts.iter().map(|(name, domain)| json!({"name": name, "domains": [domain]})).collect();
            from_json(ResourceType::Route, &json!({"name": "r", "virtualHosts": hosts})).unwrap()
        };
        let older = of(&[("a", "a"), ("b", "b")]);
        let paths =
            |newer| fields(ResourceType::Route, &older, &newer).into_iter().map(|it| it.path).collect::<Vec<_>>();
        assert_eq!(paths(of(&[("a", "a"), ("b", "x")])), ["virtualHosts[b].domains"]);
        assert_eq!(paths(of(&[("a", "a"), ("b", "b"), ("c", "c")])), ["virtualHosts[c]"]);
    }
}
