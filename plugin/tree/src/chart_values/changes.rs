//! Keeps the values of unrendered releases that matter for routing, and compares those of two revisions.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use gateway_evidence::live::KindAndKey;
use gateway_findings::report::ReportedObject;
use gateway_preview::report::{AppliedObject, ChangeKind, FieldChange};
use gateway_reports::facts::sources::ApproximateRoute;
use serde_json::Value;

use super::blocks::ValuesBlock;
use crate::content::Release;
use crate::document::{child_path, unquoted, walk};

/// The values that decide about the names and ports of the objects of a chart.
const NAMES_AND_PORTS: [&str; 5] = [
    "/service",
    "/nameOverride",
    "/fullnameOverride",
    "/global/nameOverride",
    "/global/fullnameOverride",
];

/// Words in the keys of a block that matter for routing. Its other values aren't shown, since they may be credentials.
const ROUTING_WORDS: [&str; 18] = [
    "backend",
    "class",
    "enabled",
    "filter",
    "gatewayref",
    "host",
    "kind",
    "label",
    "listener",
    "match",
    "name",
    "parent",
    "path",
    "redirect",
    "rule",
    "spec",
    "suffix",
    "timeout",
];

/// What the values of the unrendered releases of one cluster have for routing.
#[derive(Default)]
pub struct ChartValues {
    /// What is assumed of each approximate Route.
    pub(crate) routes: BTreeMap<KindAndKey, ApproximateRoute>,
    /// How many blocks of values describe a Route, and gave none.
    pub(crate) unread_routes: usize,
    /// The files whose values were searched.
    pub(crate) files: BTreeSet<PathBuf>,
    /// The values that matter, by the namespace and name of the release, and the name of the chart.
    releases: BTreeMap<[String; 3], ReleaseValues>,
    /// Whether a chart or a dependency isn't in the tree. Otherwise Helm has all charts, and fails on them.
    pub(crate) lacks_chart: bool,
}

struct ReleaseValues {
    /// The object that declares the release.
    object: ReportedObject,
    /// Each string, number and boolean, by its path.
    values: BTreeMap<String, String>,
    /// The other settings of its Routes, by their paths. They are compared, but not shown.
    hidden: BTreeMap<String, Value>,
}

impl ChartValues {
    /// Records the `blocks` of `release`, and what else its Routes depend on.
    pub(super) fn record(&mut self, release: &Release, blocks: &[ValuesBlock]) {
        let mut values = BTreeMap::new();
        let mut hidden = BTreeMap::new();
        for block in blocks {
            let path = child_path("values", &block.path);
            let Value::Object(fields) = &block.fields else {
                add_scalars(&block.fields, &path, &mut values);
                continue;
            };
            for (name, field) in fields {
                let key = name.to_lowercase();
                if ROUTING_WORDS.iter().any(|word| key.contains(word))
                    || matches!(name.as_str(), "gateway" | "metadata")
                {
                    add_scalars(field, &child_path(&path, name), &mut values);
                } else if block.is_route() && name != "annotations" {
                    hidden.insert(child_path(&path, name), field.clone());
                }
            }
        }
        for pointer in NAMES_AND_PORTS {
            let Some(value) = release.values.pointer(pointer) else {
                continue;
            };
            let mut scalars = BTreeMap::new();
            add_scalars(value, &format!("values{}", pointer.replace('/', ".")), &mut scalars);
            scalars.retain(|path, _| !path.contains(".annotations.") && !path.contains(".labels."));
            values.append(&mut scalars);
        }
        values.insert("chart.version".to_owned(), release.chart.version.clone());

        let mut object = release.declaration.reported();
        // A kustomization or a chart has no name as an object, and an ApplicationSet has several releases.
        if !matches!(object.kind.as_str(), "HelmRelease" | "Application") {
            "Release".clone_into(&mut object.kind);
            object.namespace.clone_from(&release.namespace);
            object.name.clone_from(&release.name);
        }
        let id = [&release.namespace, &release.name, &release.chart.name].map(String::clone);
        self.releases.insert(id, ReleaseValues { object, values, hidden });
    }
}

fn add_scalars(value: &Value, path: &str, scalars: &mut BTreeMap<String, String>) {
    walk(value, path, &mut |path, value| {
        if !value.is_object() && !value.is_array() && !value.is_null() {
            scalars.insert(path.to_owned(), unquoted(value));
        }
    });
}

/// The releases whose values for routing differ between `old` and `new`.
pub fn changed_releases(old: Option<&ChartValues>, new: Option<&ChartValues>) -> Vec<AppliedObject> {
    let none = ChartValues::default();
    let old = old.unwrap_or(&none);
    let new = new.unwrap_or(&none);
    let ids: BTreeSet<&[String; 3]> = old.releases.keys().chain(new.releases.keys()).collect();
    let mut changes = Vec::new();
    for id in ids {
        let before = old.releases.get(id);
        let after = new.releases.get(id);
        let Some(release) = after.or(before) else { continue };

        // A release without such values may exist in the other revision too, so it is listed as changed.
        let fields = changed_fields(before, after);
        if !fields.is_empty() {
            changes.push(AppliedObject {
                object: release.object.clone(),
                change: ChangeKind::Changed,
                fields,
            });
        }
    }
    changes
}

fn changed_fields(before: Option<&ReleaseValues>, after: Option<&ReleaseValues>) -> Vec<FieldChange> {
    let (Some(before), Some(after)) = (before, after) else {
        let state = |release: Option<&ReleaseValues>| release.map(|_| "routing settings".to_owned());
        return vec![FieldChange {
            path: "values".to_owned(),
            before: state(before),
            after: state(after),
        }];
    };

    let paths: BTreeSet<&String> = before.values.keys().chain(after.values.keys()).collect();
    let mut fields = Vec::new();
    for path in paths {
        if before.values.get(path) != after.values.get(path) {
            fields.push(FieldChange {
                path: path.clone(),
                before: before.values.get(path).cloned(),
                after: after.values.get(path).cloned(),
            });
        }
    }

    let paths: BTreeSet<&String> = before.hidden.keys().chain(after.hidden.keys()).collect();
    for path in paths {
        if before.hidden.get(path) != after.hidden.get(path) {
            fields.push(FieldChange {
                path: path.clone(),
                before: before.hidden.get(path).map(|_| "a value".to_owned()),
                after: after.hidden.get(path).map(|_| "another value".to_owned()),
            });
        }
    }
    fields
}
