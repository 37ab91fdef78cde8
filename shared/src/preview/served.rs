//! What proxies would be sent otherwise, resource by resource. Nobody is shown what is secret in it.

use std::collections::BTreeSet;
use std::sync::Arc;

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

/// The fields in which two versions of a resource differ.
fn fields(kind: ResourceType, older: &Resource, newer: &Resource) -> Vec<Field> {
    if kind == ResourceType::Secret {
        return Vec::new();
    }
    let shown = |resource| {
        let mut document = to_json(kind, resource).unwrap_or_default();
        redaction::translated(&mut document);
        document
    };
    changes::changes(&shown(older), &shown(newer)).into_iter().map(Field::from).collect()
}
