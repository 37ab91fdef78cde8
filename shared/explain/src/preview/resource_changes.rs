//! Diffs the resources served to proxies. Secret values are never shown.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_install::changes;
use gateway_xds::message::json::to_json;
use gateway_xds::table::route_configuration::{hosts, with_hosts};
use gateway_xds::table::{Resource, ResourceType, XdsResourceChange as Difference, XdsResources};
use rustc_hash::FxHashSet;

use super::report::{ChangeKind, FieldChange, ResourceChange};
use crate::redaction;
use gateway_pipeline::PipelineOutput;

/// The resources that differ, by fleet.
pub(super) fn changes(current: &PipelineOutput, proposed: &PipelineOutput) -> Vec<ResourceChange> {
    let fleets: BTreeSet<&Arc<str>> = current.snapshots.keys().chain(proposed.snapshots.keys()).collect();
    let mut found = Vec::new();
    for fleet in fleets {
        let table = |outcome: &PipelineOutput| {
            outcome
                .snapshots
                .get(fleet)
                .map(|snapshot| XdsResources::clone(&snapshot.table))
        };
        let before = table(current).unwrap_or_default();
        let after = table(proposed).unwrap_or_default();
        for kind in ResourceType::ALL {
            for difference in before.of(kind).changes(after.of(kind)) {
                let (name, change, fields) = match difference {
                    Difference::Removed(name) => (name, ChangeKind::Removed, Vec::new()),
                    Difference::Updated(newer) => match before.of(kind).get(&newer.name) {
                        Some(older) => (&newer.name, ChangeKind::Changed, fields(kind, older, newer)),
                        None => (&newer.name, ChangeKind::Created, Vec::new()),
                    },
                };
                let (fleet, r#type, name) = (fleet.to_string(), kind.label().to_owned(), name.to_string());
                found.push(ResourceChange {
                    fleet,
                    r#type,
                    name,
                    change,
                    fields,
                });
            }
        }
    }
    found
}

/// Strips the virtual hosts that two versions of a route configuration share, since serializing thousands of them to
/// JSON takes seconds. One is kept, so that both still have a list.
fn without_equal_hosts(older: &Resource, newer: &Resource) -> [Resource; 2] {
    let known: FxHashSet<_> = hosts(&older.body).collect();
    let equal: FxHashSet<_> = hosts(&newer.body).filter(|host| known.contains(host)).skip(1).collect();
    [older, newer].map(|it| {
        Resource::new(
            Arc::clone(&it.name),
            with_hosts(&it.body, |host| !equal.contains(&host)),
        )
    })
}

/// The fields in which two versions of a resource differ.
fn fields(kind: ResourceType, older: &Resource, newer: &Resource) -> Vec<FieldChange> {
    if kind == ResourceType::Secret {
        return Vec::new();
    }
    let narrowed = (kind == ResourceType::Route).then(|| without_equal_hosts(older, newer));
    let [older, newer] = narrowed.as_ref().map_or([older, newer], |both| both.each_ref());
    let shown = |resource| {
        let mut document = to_json(kind, resource).unwrap_or_default();
        redaction::redact_secret_data(&mut document);
        document
    };
    changes::changes(&shown(older), &shown(newer))
        .into_iter()
        .map(FieldChange::from)
        .collect()
}

#[cfg(test)]
mod tests {
    use gateway_xds::message::json::from_json;
    use serde_json::json;

    use super::*;

    #[test]
    fn route_diff_lists_only_changed_and_new_virtual_hosts() {
        let of = |hosts: &[(&str, &str)]| {
            let hosts: Vec<_> = hosts
                .iter()
                .map(|(name, domain)| json!({"name": name, "domains": [domain]}))
                .collect();
            from_json(ResourceType::Route, &json!({"name": "r", "virtualHosts": hosts})).unwrap()
        };
        let older = of(&[("a", "a"), ("b", "b")]);
        let paths = |newer| {
            fields(ResourceType::Route, &older, &newer)
                .into_iter()
                .map(|it| it.path)
                .collect::<Vec<_>>()
        };
        assert_eq!(paths(of(&[("a", "a"), ("b", "x")])), ["virtualHosts[b].domains"]);
        assert_eq!(paths(of(&[("a", "a"), ("b", "b"), ("c", "c")])), ["virtualHosts[c]"]);
    }
}
