//! One YAML document of a tree: where it is written, and what it became when it was rendered.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::reports::fix::edit;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::resources::decode;
use serde_json::Value;

use super::budget::{RenderBudget, parsed_bytes, value_bytes};
use crate::input::SourceFile;

/// One document. Clones share their content.
#[derive(Clone, Debug)]
pub(crate) struct Document {
    /// The file that it is written in. For the output of a remote chart, that is the file of the release.
    pub(crate) file: Arc<SourceFile>,
    /// The line on which its text begins, from 1.
    pub(crate) line: usize,
    pub(super) range: Range<usize>,
    /// Its `apiVersion`; empty if it has none.
    pub(crate) api_version: String,
    /// Its `kind`; empty if it has none.
    pub(crate) kind: String,
    pub(super) parsed: Arc<OnceLock<Option<Value>>>,
    /// What kustomize, Helm or variables made of it; `None` if it is applied as it is written.
    pub(crate) rendered: Option<Arc<Value>>,
    /// Whether a template or a generator made it, so that its text isn't the object.
    pub(crate) is_generated: bool,
    /// The patches and values files that may have set its fields.
    pub(crate) inputs: Arc<[Arc<SourceFile>]>,
    /// The fields that depend on a variable without a value, each with that variable.
    pub(crate) unknown_fields: Vec<(String, String)>,
    /// Whether its file was named on the command line, so that it has to be a manifest.
    pub(crate) is_named: bool,
}

/// The string at `pointer` in `value`; empty if there is none.
pub(crate) fn text<'v>(value: &'v Value, pointer: &str) -> &'v str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The items of the list at `pointer` in `value`.
pub(crate) fn items<'v>(value: &'v Value, pointer: &str) -> &'v [Value] {
    value
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// The first of `texts` that isn't empty.
pub(crate) fn first_set<const N: usize>(texts: [&str; N]) -> &str {
    texts.into_iter().find(|it| !it.is_empty()).unwrap_or_default()
}

/// Calls `visit` with each value in `value` and its field path, parents first.
pub(crate) fn walk<'v>(value: &'v Value, path: &str, visit: &mut impl FnMut(&str, &'v Value)) {
    visit(path, value);
    match value {
        Value::Object(fields) => fields
            .iter()
            .for_each(|(name, field)| walk(field, &child_path(path, name), visit)),
        Value::Array(all) => all
            .iter()
            .enumerate()
            .for_each(|(at, item)| walk(item, &format!("{path}[{at}]"), visit)),
        _ => {}
    }
}

/// The path of the field `name` in `path`.
pub(crate) fn child_path(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}

/// The name of the last field in `path`, without its index.
pub(crate) fn field_name(path: &str) -> &str {
    path.rsplit('.')
        .next()
        .and_then(|it| it.split('[').next())
        .unwrap_or_default()
}

/// The value at the field path `path`.
pub(crate) fn value_at<'v>(value: &'v Value, path: &str) -> Option<&'v Value> {
    let mut steps = path
        .split(['.', '['])
        .map(|step| step.trim_end_matches(']'))
        .filter(|step| !step.is_empty());
    steps.try_fold(value, |value, step| {
        value.get(step).or_else(|| value.get(step.parse::<usize>().ok()?))
    })
}

/// Parses one document of JSON or YAML.
pub(crate) fn parse(text: &str) -> Option<Value> {
    let text = text.trim_start_matches('\u{feff}');
    if let Some(value) = text
        .trim_start()
        .starts_with('{')
        .then(|| serde_json::from_str(text).ok())
        .flatten()
    {
        return Some(value);
    }
    let mut value: serde_yaml::Value = gateway_shared::yaml::file(text).ok()?;
    value.apply_merge().ok()?;
    serde_json::to_value(value).ok()
}

/// Like [`parse`], for a text that rendering made. The result is spent from `budget`.
pub(crate) fn parse_within(text: &str, budget: &RenderBudget) -> Option<Value> {
    budget.require_bytes(parsed_bytes(text));
    if budget.is_spent() {
        return None;
    }
    let value = parse(text)?;
    budget.spend_value(&value);
    Some(value)
}

/// The value of a field at the top of a block mapping, found without parsing.
fn top_level<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let value = text
        .trim_start_matches('\u{feff}')
        .lines()
        .find_map(|it| it.strip_prefix(field)?.strip_prefix(':'))?;
    let value = value.split(" #").next()?.trim().trim_matches(['"', '\'']);
    Some(value).filter(|it| !it.is_empty() && !it.contains([' ', '*', '&']))
}

impl Document {
    /// The documents of `file`.
    pub(crate) fn all(file: &Arc<SourceFile>) -> Vec<Self> {
        let each = decode::documents(&file.text).into_iter().map(|found| {
            let mut document = Self::at(file, found.line, found.start..found.start + found.text.len());
            let header = match (top_level(found.text, "apiVersion"), top_level(found.text, "kind")) {
                (Some(api_version), Some(kind)) => [api_version, kind],
                _ if !found.text.contains("apiVersion") && !found.text.contains("kind") => ["", ""],
                (api_version, kind) => match document.source() {
                    Some(value) => [text(value, "/apiVersion"), text(value, "/kind")],
                    None => [api_version.unwrap_or_default(), kind.unwrap_or_default()],
                },
            };
            [document.api_version, document.kind] = header.map(str::to_owned);
            document
        });
        each.collect()
    }

    /// All of `file` as one document, which isn't parsed.
    pub(crate) fn unparsed(file: &Arc<SourceFile>) -> Self {
        Self {
            parsed: Arc::new(None.into()),
            ..Self::at(file, 1, 0..file.text.len())
        }
    }

    fn at(file: &Arc<SourceFile>, line: usize, range: Range<usize>) -> Self {
        Self {
            file: Arc::clone(file),
            line,
            range,
            api_version: String::new(),
            kind: String::new(),
            parsed: Arc::default(),
            rendered: None,
            is_generated: false,
            inputs: Arc::default(),
            unknown_fields: Vec::new(),
            is_named: false,
        }
    }

    /// The object `value`, which a template or generator at `line` of `file` made.
    pub(crate) fn generated(file: &Arc<SourceFile>, line: usize, value: Value) -> Self {
        Self {
            is_generated: true,
            ..Self::at(file, line, 0..0)
        }
        .with_value(value)
    }

    /// The same document, rendered as `value`.
    pub(crate) fn with_value(self, value: Value) -> Self {
        let [api_version, kind] = ["/apiVersion", "/kind"].map(|pointer| text(&value, pointer).to_owned());
        Self {
            api_version,
            kind,
            rendered: Some(Arc::new(value)),
            ..self
        }
    }

    /// Its text in its file.
    pub(crate) fn source_text(&self) -> &str {
        self.file.text.get(self.range.clone()).unwrap_or_default()
    }

    /// The document as it is written; `None` if that isn't YAML, or it is generated.
    pub(crate) fn source(&self) -> Option<&Value> {
        self.parsed
            .get_or_init(|| parse(self.source_text()).filter(|_| !self.is_generated))
            .as_ref()
    }

    /// The document as it is applied; null if it isn't YAML.
    pub(crate) fn value(&self) -> &Value {
        self.rendered
            .as_deref()
            .or_else(|| self.source())
            .unwrap_or(&Value::Null)
    }

    /// An estimate of the memory of [`Self::value`].
    pub(crate) fn parsed_bytes(&self) -> usize {
        if self.rendered.is_some() || self.may_have_aliases() {
            value_bytes(self.value())
        } else {
            parsed_bytes(self.source_text())
        }
    }

    /// Whether its value can be much larger than its text.
    pub(crate) fn may_have_aliases(&self) -> bool {
        self.source_text().contains('&') && self.source_text().contains('*')
    }

    /// The string at `pointer`; empty if there is none.
    pub(crate) fn text(&self, pointer: &str) -> &str {
        text(self.value(), pointer)
    }

    pub(crate) fn name(&self) -> &str {
        self.text("/metadata/name")
    }

    pub(crate) fn namespace(&self) -> &str {
        self.text("/metadata/namespace")
    }

    /// Its API group.
    pub(crate) fn group(&self) -> &str {
        self.api_version.rsplit_once('/').map_or("", |(group, _)| group)
    }

    /// Whether it is of this API group and kind.
    pub(crate) fn is(&self, group: &str, kind: &str) -> bool {
        self.kind == kind && self.group() == group
    }

    /// Whether it has the fields of a Kubernetes object. SOPS can encrypt even those.
    pub(crate) fn is_manifest(&self) -> bool {
        !self.api_version.is_empty() && !self.kind.is_empty() && !self.kind.starts_with("ENC[")
    }

    /// Whether it is, or is meant to be, of the Gateway API or of Envoy Gateway.
    pub(crate) fn is_of_gateway(&self) -> bool {
        let is_ours = |group: &str| group.starts_with("gateway.networking.") || group == "gateway.envoyproxy.io";
        is_ours(self.group())
            || (self.api_version.is_empty()
                && ObjectKind::named(&self.kind).is_some_and(|it| is_ours(it.names().group)))
    }

    /// Its kind, if translation reads that.
    pub(crate) fn known_kind(&self) -> Option<ObjectKind> {
        ObjectKind::named(&self.kind).filter(|kind| kind.names().group == self.group())
    }

    /// Whether SOPS has encrypted its values.
    pub(crate) fn is_encrypted(&self) -> bool {
        (self.rendered.is_some() || self.source_text().contains("sops")) && self.value().get("sops").is_some()
    }

    /// Whether its text has Go or Jinja template actions, and isn't an object as it is.
    pub(crate) fn is_template(&self) -> bool {
        let has_action = |line: &str| {
            let mut starts = ["{{", "{%"].into_iter().filter_map(|start| line.split_once(start));
            starts.any(|(before, _)| !before.contains(['"', '\'', '#']))
        };
        self.rendered.is_none() && self.source_text().lines().any(has_action)
    }

    /// The same object, in `namespace` unless it has one.
    pub(crate) fn with_default_namespace(self, namespace: &str, budget: &RenderBudget) -> Self {
        if namespace.is_empty() || self.kind == "CustomResourceDefinition" || !self.namespace().is_empty() {
            return self;
        }
        // A value that only this document has is replaced, so its copy needs no more memory.
        if self.rendered.as_ref().is_none_or(|value| Arc::strong_count(value) > 1) {
            budget.spend_value(self.value());
        }
        budget.spend_bytes(namespace.len());
        if budget.is_spent() {
            return self;
        }
        let mut value = self.value().clone();
        let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) else {
            return self;
        };
        metadata.insert("namespace".to_owned(), namespace.into());
        self.with_value(value)
    }

    /// The object as reports name it.
    pub(crate) fn reported(&self) -> ReportedObject {
        let kind = self.kind.clone();
        let namespace = self.namespace().to_owned();
        let name = self.name().to_owned();
        ReportedObject {
            kind,
            namespace,
            name,
            generation: None,
            origin: Some(self.location("")),
        }
    }

    /// The object as its file names it, before kustomize changed its name or namespace.
    pub(crate) fn as_written(&self) -> Option<ReportedObject> {
        let source = self.source()?;
        Some(ReportedObject {
            kind: text(source, "/kind").to_owned(),
            namespace: first_set([text(source, "/metadata/namespace"), "default"]).to_owned(),
            name: text(source, "/metadata/name").to_owned(),
            generation: None,
            origin: None,
        })
    }

    /// `file:line` of the field at `path`, or of the object if that is empty.
    pub(crate) fn location(&self, path: &str) -> String {
        let (file, line) = self.file_and_line(path);
        format!("{file}:{line}")
    }

    /// Where the field at `path` is set. That is a patch or a values file if one has the value and the source hasn't.
    pub(crate) fn file_and_line(&self, path: &str) -> (&str, usize) {
        if let Some(found) = self.line_in_inputs(path) {
            return found;
        }
        if self.is_generated {
            return (&self.file.name, self.line_in_template(path));
        }
        let skipped = self
            .source_text()
            .lines()
            .take_while(|it| it.trim().is_empty() || it.trim().starts_with('#'));
        let of_field = (!path.is_empty()).then(|| self.as_written()).flatten();
        let of_field = of_field.and_then(|object| edit::line_of(self.source_text(), &object, path));
        (
            &self.file.name,
            self.line + of_field.map_or_else(|| skipped.count(), |line| line - 1),
        )
    }

    /// The line of the template that most likely writes the field at `path`: that of each of its keys in turn.
    fn line_in_template(&self, path: &str) -> usize {
        let lines = self
            .file
            .text
            .lines()
            .zip(1..)
            .skip(self.line)
            .take_while(|(line, _)| !line.starts_with("---"));
        path.split('.')
            .filter_map(|step| step.split('[').next())
            .fold(self.line, |from, key| {
                let has_key = |line: &str| {
                    line.trim_start_matches([' ', '-'])
                        .split_once(':')
                        .is_some_and(|it| it.0 == key)
                };
                lines
                    .clone()
                    .find(|(line, number)| *number > from && has_key(line))
                    .map_or(from, |(_, number)| number)
            })
    }

    fn line_in_inputs(&self, path: &str) -> Option<(&str, usize)> {
        let value = value_at(self.rendered.as_deref().filter(|_| !path.is_empty())?, path)?;
        let mut changed = Vec::new();
        walk(value, path, &mut |path, value| {
            let written = self.source().and_then(|source| value_at(source, path));
            let is_variable = written.and_then(Value::as_str).is_some_and(|it| it.contains("${"));
            if written != Some(value) && !is_variable && (value.is_string() || value.is_number()) {
                changed.push((
                    field_name(path).to_owned(),
                    value.as_str().map_or_else(|| value.to_string(), Into::into),
                ));
            }
        });
        // The name of a reference says most about it.
        changed.sort_by_key(|(field, _)| field != "name");
        changed.iter().find_map(|(field, value)| {
            let sets = |line: &str, field: &str| {
                let mut words = line
                    .split('#')
                    .next()
                    .unwrap_or_default()
                    .split([' ', ',', '"', '\'', '[', ']', '{', '}'])
                    .filter(|it| !it.is_empty());
                let is_item = field == "-" && line.trim_start().starts_with('-') && !line.contains(": ");
                (is_item || words.any(|word| word.strip_suffix(':') == Some(field) || (word == field && field != "-")))
                    && words.any(|it| it == value)
            };
            [field.as_str(), "value", "-"].into_iter().find_map(|field| {
                self.inputs.iter().find_map(|file| {
                    Some((
                        file.name.as_str(),
                        1 + file.text.lines().position(|line| sets(line, field))?,
                    ))
                })
            })
        })
    }
}
