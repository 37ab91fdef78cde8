//! What reading a part of a tree yields: objects, and everything that could not be checked.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use gateway_shared::reports::report::{Finding, ReportedObject};
use serde_json::Value;

use super::budget::{RenderBudget, VALUE_BYTES};
use super::document::Document;
use super::files::Unreadable;
use crate::input::SourceFile;

/// What reading a part of a tree yields.
#[derive(Clone, Debug, Default)]
pub(crate) struct Content {
    /// The objects that would be applied.
    pub(crate) documents: Vec<Document>,
    /// Objects that may be applied too, but aren't checked. They can create what others refer to.
    pub(crate) unchecked: Vec<Document>,
    /// The Helm releases.
    pub(crate) releases: Vec<Release>,
    /// The remote bases and repositories that weren't read.
    pub(crate) remote: BTreeSet<String>,
    /// What else wasn't checked: the reason, and the file or object.
    pub(crate) not_checked: BTreeSet<(String, String)>,
    /// What a deployment tool would fail on.
    pub(crate) findings: Vec<Finding>,
    /// The variables without a value, by name.
    pub(crate) variables: BTreeMap<String, MissingVariable>,
    /// The files and directories that were used.
    pub(crate) used: BTreeSet<PathBuf>,
    /// Whether Flux or Argo CD deploys any of it.
    pub(crate) is_gitops: bool,
    /// Whether an ApplicationSet or a variable decides about paths that are therefore unknown.
    pub(crate) has_unknown_paths: bool,
    /// Whether a kustomization names something outside the tree.
    pub(crate) leaves_tree: bool,
    /// Whether a kustomization has a part whose references the plugin doesn't check, such as a plugin or a validator.
    pub(crate) has_unread_parts: bool,
}

impl Content {
    /// Adds `other`.
    pub(crate) fn extend(&mut self, other: Self) {
        let Self {
            documents,
            unchecked,
            releases,
            remote,
            not_checked,
            findings,
            variables,
            used,
            is_gitops,
            has_unknown_paths,
            leaves_tree,
            has_unread_parts,
        } = other;
        self.documents.extend(documents);
        self.unchecked.extend(unchecked);
        self.releases.extend(releases);
        self.remote.extend(remote);
        self.not_checked.extend(not_checked);
        self.findings.extend(findings);
        for (name, variable) in variables {
            self.variables.entry(name).or_insert(variable);
        }
        self.used.extend(used);
        self.is_gitops |= is_gitops;
        self.has_unknown_paths |= has_unknown_paths;
        self.leaves_tree |= leaves_tree;
        self.has_unread_parts |= has_unread_parts;
    }

    /// Spends what a copy of it costs. Copies of a document share its value.
    pub(crate) fn spend_copy(&self, budget: &RenderBudget) {
        budget.spend_objects(self.documents.len() + self.unchecked.len() + self.releases.len() + self.findings.len());
        for document in self.documents.iter().chain(&self.unchecked) {
            budget.spend_bytes(size_of::<Document>() + document.api_version.len() + document.kind.len());
            for (path, variable) in &document.unknown_fields {
                budget.spend_bytes(VALUE_BYTES + path.len() + variable.len());
            }
        }
        for release in &self.releases {
            release.spend_copy(budget);
        }
        for finding in &self.findings {
            budget.spend_bytes(size_of::<Finding>() + finding.cause.len());
        }
        for (why, what) in &self.not_checked {
            budget.spend_bytes(VALUE_BYTES + why.len() + what.len());
        }
        for url in &self.remote {
            budget.spend_bytes(VALUE_BYTES + url.len());
        }
        for path in &self.used {
            budget.spend_bytes(VALUE_BYTES + path.as_os_str().len());
        }
    }

    /// Notes that `what` wasn't checked.
    pub(crate) fn leave_unchecked(&mut self, what: impl ToString, why: impl ToString) {
        self.not_checked.insert((why.to_string(), what.to_string()));
    }

    /// Whether it has a Gateway.
    pub(crate) fn has_gateway(&self) -> bool {
        self.documents.iter().any(Document::is_gateway)
    }

    /// The last object of this kind, name and namespace. One without a namespace may be in any.
    pub(crate) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<&Document> {
        self.documents.iter().rev().find(|document| {
            document.kind == kind
                && document.name() == name
                && (namespace.is_empty() || document.namespace().is_empty() || document.namespace() == namespace)
        })
    }
}

/// A variable without a value.
#[derive(Clone, Debug)]
pub(crate) struct MissingVariable {
    /// The first object that uses it.
    pub(crate) object: ReportedObject,
    /// The field that uses it.
    pub(crate) path: String,
    /// Whether Flux has no value either. Otherwise the value may be in a place that can't be read.
    pub(crate) is_undefined: bool,
}

/// One installation of a Helm chart.
#[derive(Clone, Debug)]
pub(crate) struct Release {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) chart: Chart,
    /// The values, merged from all their sources.
    pub(crate) values: Value,
    /// The files that the values are from.
    pub(crate) inputs: Vec<Arc<SourceFile>>,
    /// The values files that can't be read, each with the reason.
    pub(crate) unread_values: Vec<(String, String)>,
    /// The HelmRelease, Application, kustomization or chart that declares it.
    pub(crate) declaration: Document,
    /// Why its objects are unknown; `None` if it was rendered.
    pub(crate) unrendered: Option<Unrendered>,
}

impl Release {
    /// Spends what a copy of it costs.
    pub(crate) fn spend_copy(&self, budget: &RenderBudget) {
        let Chart {
            name,
            version,
            repository,
            directory: _,
        } = &self.chart;
        let texts = [&self.name, &self.namespace, name, version, repository].map(String::len);
        budget.spend_bytes(size_of::<Self>() + size_of_val(self.inputs.as_slice()) + texts.iter().sum::<usize>());
        budget.spend_value(&self.values);
        for (reference, why) in &self.unread_values {
            budget.spend_bytes(VALUE_BYTES + reference.len() + why.len());
        }
    }

    /// Notes that its values lack the file `reference`, unless the user has excluded that.
    pub(super) fn note_unread_values(&mut self, reference: &str, why: &Unreadable) {
        if *why != Unreadable::Excluded {
            self.unread_values.push((reference.to_owned(), why.to_string()));
        }
    }
}

/// Why a chart wasn't rendered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unrendered {
    /// It is remote, and there is no local copy.
    Remote,
    /// Helm is missing or fails.
    Failed(String),
}

/// Where a chart is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Chart {
    pub(crate) name: String,
    /// The version or range; empty for the latest.
    pub(crate) version: String,
    /// The URL of its repository; empty if that is unknown or the chart is local.
    pub(crate) repository: String,
    /// Its directory in the tree.
    pub(crate) directory: Option<PathBuf>,
}

/// Merges `over` into `values` as Helm does.
pub(crate) fn merge_values(values: &mut Value, over: &Value) {
    match (values, over) {
        (Value::Object(fields), Value::Object(more)) => {
            for (name, value) in more {
                merge_values(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (values, over) => over.clone_into(values),
    }
}

/// Sets `value` at `path` in `values`. The path has the form of `helm --set`: `a.b[0].c`.
pub(crate) fn set_value(values: &mut Value, path: &str, value: Value, budget: &RenderBudget) {
    const MAX_STEPS: usize = 64;
    budget.spend_value(&value);
    if budget.is_spent() {
        return;
    }

    // An escaped dot is part of a key. A NUL stands for it while the path is split.
    let path = path.replace("\\.", "\0");
    let steps = path.split(['.', '[']).filter(|step| !step.is_empty());
    let mut place = values;
    for step in steps.take(MAX_STEPS) {
        let next = match list_index(step) {
            Some(index) => make_item(place, index, budget),
            None => make_field(place, step.replace('\0', ".")),
        };
        let Some(next) = next else { return };
        place = next;
    }
    *place = value;
}

/// The index in a step such as `3]`. One that would make a very long list counts as a key.
fn list_index(step: &str) -> Option<usize> {
    const LONGEST_LIST: usize = 1000;
    let index: usize = step.strip_suffix(']')?.parse().ok()?;
    (index < LONGEST_LIST).then_some(index)
}

/// Makes `place` a list that has an item at `index`, and returns that item.
fn make_item<'v>(place: &'v mut Value, index: usize, budget: &RenderBudget) -> Option<&'v mut Value> {
    if !place.is_array() {
        *place = Value::Array(Vec::new());
    }
    let items = place.as_array_mut()?;
    if items.len() <= index {
        budget.spend_bytes((index + 1 - items.len()) * VALUE_BYTES);
        items.resize(index + 1, Value::Null);
    }
    items.get_mut(index)
}

/// Makes `place` a mapping that has the field `name`, and returns that field.
fn make_field(place: &mut Value, name: String) -> Option<&mut Value> {
    if !place.is_object() {
        *place = Value::Object(serde_json::Map::new());
    }
    Some(place.as_object_mut()?.entry(name).or_insert(Value::Null))
}
