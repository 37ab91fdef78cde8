//! Collects the values and flags of a release for Helm, and merges them for the steps that read values without Helm.

use std::path::Path;
use std::sync::Arc;

use gateway_resources::decode;
use serde_json::{Value, json};

use crate::budget::{RenderBudget, VALUE_BYTES};
use crate::content::{Chart, HelmArgument, HelmFlag, Release, merge_values};
use crate::document::Document;
use crate::files::{Files, Unreadable};
use crate::render::go_yaml;

/// Linux refuses an argument of 128 KiB.
const LONGEST_FLAG: usize = 100_000;

impl Release {
    /// A release that `declaration` declares, with no values yet.
    pub(crate) fn new(name: &str, namespace: &str, chart: Chart, declaration: &Document) -> Self {
        Self {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            chart,
            arguments: Vec::new(),
            values: json!({}),
            inputs: vec![Arc::clone(&declaration.file)],
            unread_values: Vec::new(),
            partial: Vec::new(),
            declaration: declaration.clone(),
            unknown_variables: std::collections::BTreeSet::new(),
            unrendered: None,
        }
    }

    /// Whether nothing in the tree installs its chart, so that only the chart's own `Chart.yaml` declares it.
    pub(crate) fn is_undeployed(&self) -> bool {
        let path = self.declaration.file.path.as_ref();
        path.is_some_and(|path| path.ends_with("Chart.yaml"))
    }

    /// Adds the file `path` as `--values`.
    pub(crate) fn add_values_file(&mut self, files: &Files, path: &Path) -> Result<(), Unreadable> {
        let file = files.read(path)?;
        if file.source.text.contains("ENC[AES2") {
            self.partial
                .push(format!("the values file {} is encrypted", file.source.name));
        }
        self.add_values_text(&file.source.text, &files.budget);
        // A later file takes precedence, so it is searched first for the line of a value.
        self.inputs.insert(0, Arc::clone(&file.source));
        Ok(())
    }

    /// Adds the YAML `text` as `--values`.
    pub(crate) fn add_values_text(&mut self, text: &str, budget: &RenderBudget) {
        budget.spend_bytes(VALUE_BYTES + text.len());
        for document in decode::documents(text) {
            budget.spend_objects(1);
            if budget.is_spent() {
                return;
            }
            // Helm reports a text that isn't a YAML mapping.
            if let Some(values @ Value::Object(_)) = go_yaml::parse(document.text, budget) {
                merge_values(&mut self.values, &values);
            }
        }
        self.arguments.push(HelmArgument::Values(text.into()));
    }

    /// Adds `values` as `--values`, if they are an object.
    pub(crate) fn add_values(&mut self, values: &Value, budget: &RenderBudget) {
        budget.spend_value(values);
        if values.is_object() && !budget.is_spent() {
            merge_values(&mut self.values, values);
            self.arguments.push(HelmArgument::Values(values.to_string().into()));
        }
    }

    pub(crate) fn add_flag(&mut self, flag: HelmFlag, budget: &RenderBudget) {
        let text = flag.text();
        budget.spend_bytes(VALUE_BYTES + text.len());
        if text.len() > LONGEST_FLAG || text.contains('\0') {
            self.partial
                .push("one of its values can't be passed to Helm as a flag".to_owned());
            return;
        }

        match &flag {
            HelmFlag::Set(text) => self.assign_all(text, typed, budget),
            HelmFlag::SetString(text) => self.assign_all(text, |value| Value::from(value), budget),
            HelmFlag::SetLiteral(text) => {
                if let Some((path, value)) = text.split_once('=') {
                    set_value(&mut self.values, path, value.into(), budget);
                }
            }
            HelmFlag::ApiVersion(_) | HelmFlag::KubeVersion(_) | HelmFlag::NoHooks | HelmFlag::WithoutDefaults => {}
        }
        self.arguments.push(HelmArgument::Flag(flag));
    }

    /// Merges `a=1,b={x,y}` into the values. `read` makes the value of each text.
    fn assign_all(&mut self, text: &str, read: fn(&str) -> Value, budget: &RenderBudget) {
        let read_item = |item: &str| read(&item.replace("\\,", ","));
        for assignment in split_at_commas(text) {
            let Some((path, value)) = assignment.split_once('=') else {
                continue;
            };
            let value = match value.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
                Some(items) => split_at_commas(items).into_iter().map(read_item).collect(),
                None => read_item(value),
            };
            set_value(&mut self.values, path, value, budget);
        }
    }
}

/// The parts of `text` between the commas that are neither escaped nor in braces.
fn split_at_commas(text: &str) -> Vec<&str> {
    let mut is_in_braces = false;
    let mut previous = ' ';
    let is_separator = |character: char| {
        let is_escaped = std::mem::replace(&mut previous, character) == '\\';
        if matches!(character, '{' | '}') {
            is_in_braces = character == '{';
        }
        character == ',' && !is_escaped && !is_in_braces
    };
    text.split(is_separator).collect()
}

/// The value that `--set` makes of `text`.
fn typed(text: &str) -> Value {
    match serde_json::from_str::<Value>(&text.to_ascii_lowercase()) {
        Ok(value) if value.is_boolean() || value.is_null() || value.is_i64() => value,
        _ => text.into(),
    }
}

/// Sets `value` at `path` in `values`. The path has the form of `helm --set`: `a.b[0].c`.
fn set_value(values: &mut Value, path: &str, value: Value, budget: &RenderBudget) {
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
