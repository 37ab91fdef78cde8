//! Diffs the resources served to proxies. Secret values are never shown.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_install::changes;
use gateway_pipeline::PipelineOutput;
use gateway_redaction as redaction;
use gateway_xds::message::json::to_json;
use gateway_xds::table::route_configuration::{hosts, with_hosts};
use gateway_xds::table::{Resource, ResourceType, XdsResourceChange as Difference, XdsResources};
use rustc_hash::FxHashSet;
use serde_json::Value;

use crate::report::{ChangeKind, FieldChange, ResourceChange};

/// The most bytes of two versions that are compared by field. Their JSON takes some thirty times as much memory.
const LARGEST_COMPARISON: usize = 4 << 20;

/// The resources that differ, by fleet.
pub fn changes(current: &PipelineOutput, proposed: &PipelineOutput) -> Vec<ResourceChange> {
    let fleets: BTreeSet<&Arc<str>> = current.snapshots.keys().chain(proposed.snapshots.keys()).collect();
    let mut changes = Vec::new();
    for fleet in fleets {
        let before = served_resources(current, fleet);
        let after = served_resources(proposed, fleet);
        for kind in ResourceType::ALL {
            for difference in before.of(kind).changes(after.of(kind)) {
                changes.push(describe_difference(fleet, kind, &before, &difference));
            }
        }
    }
    changes
}

/// The resources of `fleet`; none if it doesn't exist in `output`.
fn served_resources(output: &PipelineOutput, fleet: &str) -> XdsResources {
    match output.snapshots.get(fleet) {
        Some(snapshot) => XdsResources::clone(&snapshot.table),
        None => XdsResources::default(),
    }
}

fn describe_difference(
    fleet: &str,
    kind: ResourceType,
    before: &XdsResources,
    difference: &Difference<'_>,
) -> ResourceChange {
    let resource_change = |name: &str, change, fields| ResourceChange {
        fleet: fleet.to_owned(),
        r#type: kind.label().to_owned(),
        name: name.to_owned(),
        change,
        fields,
    };
    match difference {
        Difference::Removed(name) => resource_change(name, ChangeKind::Removed, Vec::new()),
        Difference::Updated(newer) => match before.of(kind).get(&newer.name) {
            Some(older) => resource_change(&newer.name, ChangeKind::Changed, fields(kind, older, newer)),
            None => resource_change(&newer.name, ChangeKind::Created, Vec::new()),
        },
    }
}

/// Strips the virtual hosts that two versions of a route configuration share, since serializing thousands of them to
/// JSON takes seconds. One is kept, so that both still have a list.
fn without_equal_hosts(older: &Resource, newer: &Resource) -> [Resource; 2] {
    let known: FxHashSet<_> = hosts(&older.body).collect();
    let equal: FxHashSet<_> = hosts(&newer.body).filter(|host| known.contains(host)).skip(1).collect();
    [older, newer].map(|resource| {
        let body = with_hosts(&resource.body, |host| !equal.contains(&host));
        Resource::new(Arc::clone(&resource.name), body)
    })
}

/// The fields in which two versions of a resource differ.
fn fields(kind: ResourceType, older: &Resource, newer: &Resource) -> Vec<FieldChange> {
    let size = |resource: &Resource| Some(format!("{} bytes", resource.body.len()));
    let only_sizes = || FieldChange {
        path: "(too large to compare by field)".to_owned(),
        before: size(older),
        after: size(newer),
    };
    let compare = |older: &Resource, newer: &Resource| {
        if older.body.len() + newer.body.len() > LARGEST_COMPARISON {
            return vec![only_sizes()];
        }
        let changes = changes::changes(&redacted_json(kind, older), &redacted_json(kind, newer));
        changes.into_iter().map(FieldChange::from).collect()
    };
    match kind {
        ResourceType::Secret => Vec::new(),
        ResourceType::Route => {
            let [older, newer] = without_equal_hosts(older, newer);
            compare(&older, &newer)
        }
        _ => compare(older, newer),
    }
}

fn redacted_json(kind: ResourceType, resource: &Resource) -> Value {
    let mut document = to_json(kind, resource).unwrap_or_default();
    redaction::redact_secret_data(&mut document);
    document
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
                .map(|field| field.path)
                .collect::<Vec<_>>()
        };
        assert_eq!(paths(of(&[("a", "a"), ("b", "x")])), ["virtualHosts[b].domains"]);
        assert_eq!(paths(of(&[("a", "a"), ("b", "b"), ("c", "c")])), ["virtualHosts[c]"]);
    }
}
