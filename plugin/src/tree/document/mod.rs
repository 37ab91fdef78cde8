//! One YAML document of a tree: where it is written, and what it became when it was rendered.

mod fields;
mod location;

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::resources::decode;
use serde_json::Value;

pub(crate) use self::fields::{
    child_path, field_name, field_or_null, first_non_empty, items_at, parse, parse_within, string_at, strings_at,
    unquoted, walk,
};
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

/// The value of a field at the top of a block mapping, found without parsing.
fn top_level<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let mut lines = text.trim_start_matches('\u{feff}').lines();
    let after_key = lines.find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    let without_comment = after_key.split(" #").next()?;
    let value = without_comment.trim().trim_matches(['"', '\'']);

    // An alias, an anchor or several words need the parser.
    if value.is_empty() || value.contains([' ', '*', '&']) {
        return None;
    }
    Some(value)
}

/// Whether `line` has a Go or Jinja template action outside of quotes and comments.
fn has_template_action(line: &str) -> bool {
    let mut actions = ["{{", "{%"].into_iter().filter_map(|start| line.split_once(start));
    actions.any(|(before, _)| !before.contains(['"', '\'', '#']))
}

/// Whether `group` is an API group of the Gateway API or of Envoy Gateway.
fn is_gateway_group(group: &str) -> bool {
    group.starts_with("gateway.networking.") || group == "gateway.envoyproxy.io"
}

impl Document {
    /// The documents of `file`.
    pub(crate) fn split_file(file: &Arc<SourceFile>) -> Vec<Self> {
        let mut documents = Vec::new();
        for found in decode::documents(&file.text) {
            let mut document = Self::at(file, found.line, found.start..found.start + found.text.len());
            [document.api_version, document.kind] = document.written_type().map(str::to_owned);
            documents.push(document);
        }
        documents
    }

    /// The `apiVersion` and `kind` in its text. The text is parsed only if its lines don't show both.
    fn written_type(&self) -> [&str; 2] {
        let text = self.source_text();
        let api_version = top_level(text, "apiVersion");
        let kind = top_level(text, "kind");
        if let Some(api_version) = api_version
            && let Some(kind) = kind
        {
            return [api_version, kind];
        }
        if !text.contains("apiVersion") && !text.contains("kind") {
            return ["", ""];
        }
        match self.source() {
            Some(value) => [string_at(value, "/apiVersion"), string_at(value, "/kind")],
            None => [api_version.unwrap_or_default(), kind.unwrap_or_default()],
        }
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
        Self {
            api_version: string_at(&value, "/apiVersion").to_owned(),
            kind: string_at(&value, "/kind").to_owned(),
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
        if self.is_generated {
            return None;
        }
        self.parsed.get_or_init(|| parse(self.source_text())).as_ref()
    }

    /// The document as it is applied; null if it isn't YAML.
    pub(crate) fn value(&self) -> &Value {
        match self.rendered.as_deref() {
            Some(rendered) => rendered,
            None => self.source().unwrap_or(&Value::Null),
        }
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
    pub(crate) fn string_at(&self, pointer: &str) -> &str {
        string_at(self.value(), pointer)
    }

    pub(crate) fn name(&self) -> &str {
        self.string_at("/metadata/name")
    }

    pub(crate) fn namespace(&self) -> &str {
        self.string_at("/metadata/namespace")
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
        if self.api_version.is_empty() {
            ObjectKind::named(&self.kind).is_some_and(|kind| is_gateway_group(kind.names().group))
        } else {
            is_gateway_group(self.group())
        }
    }

    /// Whether it is a Gateway of the Gateway API.
    pub(crate) fn is_gateway(&self) -> bool {
        self.kind == "Gateway" && self.is_of_gateway()
    }

    /// Whether it is, or is meant to be, an object to apply.
    pub(crate) fn is_applicable(&self) -> bool {
        self.is_manifest() || self.is_of_gateway()
    }

    /// Whether the field at `path` depends on a variable without a value.
    pub(crate) fn is_unknown_field(&self, path: &str) -> bool {
        self.unknown_fields.iter().any(|(unknown, _)| unknown == path)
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
        self.rendered.is_none() && self.source_text().lines().any(has_template_action)
    }

    /// The same object, in `namespace` unless it has one.
    pub(crate) fn with_default_namespace(self, namespace: &str, budget: &RenderBudget) -> Self {
        if namespace.is_empty() || self.kind == "CustomResourceDefinition" || !self.namespace().is_empty() {
            return self;
        }
        // If no other document shares the rendered value, the copy replaces it and needs no more memory.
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
}
