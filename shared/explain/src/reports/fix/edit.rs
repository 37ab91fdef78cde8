//! Edits the text of a manifest with minimal changes, preserving comments, order and layout.
//!
//! The result is parsed again and compared with the patched object, so text that can't be edited this way is rejected,
//! never corrupted.

use std::ops::Range;

use gateway_documents::yaml::Budget;
use gateway_ir::merge;
use gateway_ir::patch::{JsonPatchOp, JsonPatchOperation};
use gateway_resources::decode::documents;
use granit_parser::{Event, Options, Parser};
use serde_json::Value;

use super::{Patch, flow_yaml, steps};
use crate::reports::subject::ReportedObject;

/// Applies `patch` to its object in `text`; `None` if the text doesn't contain the object. With duplicates the last one
/// wins, as when they are applied in order.
///
/// # Errors
/// When the text can't be edited.
pub fn patched(text: &str, patch: &Patch) -> Result<Option<String>, String> {
    let found = documents(text).into_iter().rev().find_map(|document| {
        let value = parse_document(document.text)?;
        let place = object_pointer(&value, (&patch.kind, &patch.namespace, &patch.name))?;
        Some((document, value, place))
    });
    let Some((document, mut value, place)) = found else {
        return Ok(None);
    };
    let mut changed = document.text.to_owned();
    for operation in &patch.operations {
        let steps = operation.path.as_deref().unwrap_or_default().split('/').skip(1);
        let steps = steps.map(|step| step.replace("~1", "/").replace("~0", "~"));
        let steps: Vec<String> = place.split('/').skip(1).map(str::to_owned).chain(steps).collect();
        changed = apply_operation(&changed, &steps, operation).ok_or("its YAML style can't be edited automatically")?;
    }
    let object = value.pointer_mut(&place).ok_or("the object has moved in the file")?;
    merge::patch::apply(object, &patch.operations, "").map_err(|fault| fault.message)?;
    if parse_document(&changed).as_ref() != Some(&value) {
        return Err("its YAML style can't be edited automatically".to_owned());
    }
    let before = text.get(..document.start);
    let after = text.get(document.start + document.text.len()..);
    Ok(Some(
        [before.unwrap_or_default(), &changed, after.unwrap_or_default()].concat(),
    ))
}

/// Appends an object to the text.
///
/// # Errors
/// When the object can't be appended.
pub fn with_object(text: &str, manifest: &Value) -> Result<String, String> {
    if text.trim_start().starts_with(['{', '[']) {
        return Err("a second object can't be added to a JSON file".to_owned());
    }
    let object = serde_yaml::to_string(manifest).map_err(|error| error.to_string())?;
    let newline = if text.is_empty() || text.ends_with('\n') {
        ""
    } else {
        "\n"
    };
    Ok(format!("{text}{newline}---\n{object}"))
}

/// The 1-based line in `text` of the field at `path` of `object`, or of its closest existing parent. With duplicate
/// objects the last one wins.
pub fn line_of(text: &str, object: &ReportedObject, path: &str) -> Option<usize> {
    let ReportedObject {
        kind,
        namespace,
        name,
        generation: _,
        origin: _,
    } = object;
    let (document, place) = documents(text).into_iter().rev().find_map(|document| {
        let place = object_pointer(&parse_document(document.text)?, (kind, namespace, name))?;
        Some((document, place))
    })?;
    let root = YamlNode::of(document.text)?;
    let mut node = &root;
    let mut at = root.place.start;
    for step in place.split('/').skip(1).chain(steps(path)) {
        let next = match &node.content {
            Content::Mapping(fields) => fields
                .iter()
                .find(|field| field.name == step)
                .map(|it| (&it.value, it.start)),
            Content::Sequence(items) => step
                .parse::<usize>()
                .ok()
                .and_then(|index| items.get(index))
                .map(|item| (item, item.place.start)),
            Content::Scalar => None,
        };
        let Some(next) = next else { break };
        (node, at) = next;
    }
    Some(1 + text.get(..document.start + at)?.matches('\n').count())
}

/// Parses a JSON or YAML document.
fn parse_document(text: &str) -> Option<Value> {
    Budget::of_files().admit(&[text]).ok()?;
    serde_json::from_str(text).or_else(|_| serde_yaml::from_str(text)).ok()
}

/// The JSON pointer to the object with this kind, namespace and name in `value`: its root, or a list item.
fn object_pointer(value: &Value, object: (&str, &str, &str)) -> Option<String> {
    let (kind, namespace, name) = object;
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
    if text("/kind") == Some(kind)
        && text("/metadata/name") == Some(name)
        && (namespace.is_empty() || text("/metadata/namespace").unwrap_or("default") == namespace)
    {
        return Some(String::new());
    }
    let items = value.get("items").and_then(Value::as_array)?;
    let within = |(index, item)| Some(format!("/items/{index}{}", object_pointer(item, object)?));
    items.iter().enumerate().rev().find_map(within)
}

/// Applies one operation at the path `steps` to the text.
fn apply_operation(text: &str, steps: &[String], operation: &JsonPatchOperation) -> Option<String> {
    let root = YamlNode::of(text)?;
    let source = TextEditor {
        text,
        is_json: text.trim_start().starts_with(['{', '[']),
    };
    match (&operation.op, &operation.value) {
        (JsonPatchOp::Add | JsonPatchOp::Replace, Some(value)) => source.set(&root, steps, value),
        (JsonPatchOp::Remove, None) => source.remove(&root, steps),
        _ => None,
    }
}

/// A value in a document, with its byte range.
struct YamlNode {
    place: Range<usize>,
    is_flow: bool,
    content: Content,
}

enum Content {
    Scalar,
    Mapping(Vec<YamlField>),
    Sequence(Vec<YamlNode>),
}

struct YamlField {
    name: String,
    /// Where its name begins.
    start: usize,
    /// The offset just after the colon.
    colon: usize,
    value: YamlNode,
}

type Events<'t> = dyn Iterator<Item = (Event<'t>, Range<usize>)> + 't;

impl YamlNode {
    /// The tree of a document.
    fn of(text: &str) -> Option<Self> {
        let mut options = Options::default();
        options.set_emit_comments(false);
        let mut events = Parser::new_from_str_with_options(text, options)
            .map_while(Result::ok)
            .filter_map(|(event, span)| Some((event, span.byte_range()?)));
        let (first, place) = events.by_ref().find(|(event, _)| {
            matches!(
                event,
                Event::MappingStart(..) | Event::SequenceStart(..) | Event::Scalar(..)
            )
        })?;
        Self::read(text, &first, place, &mut events)
    }

    fn read(text: &str, event: &Event<'_>, place: Range<usize>, events: &mut Events<'_>) -> Option<Self> {
        let is_flow = text.get(place.start..)?.starts_with(['{', '[']);
        let start = place.start;
        // The parser's span for a closing bracket can extend past the end of the line.
        let closed = |place: Range<usize>| Some(start + text.get(start..place.end)?.rfind(['}', ']'])? + 1);
        let node = |end: usize, content| {
            Some(Self {
                place: start..end,
                is_flow,
                content,
            })
        };
        match event {
            Event::Scalar(..) | Event::Alias(..) => {
                let written = text.get(place)?;
                node(start + written.trim_end().len(), Content::Scalar)
            }
            Event::SequenceStart(..) => {
                let mut items = Vec::new();
                loop {
                    let (event, place) = events.next()?;
                    if matches!(event, Event::SequenceEnd) {
                        let end = items.last().map_or(start, |item: &Self| item.place.end);
                        return node(if is_flow { closed(place)? } else { end }, Content::Sequence(items));
                    }
                    items.push(Self::read(text, &event, place, events)?);
                }
            }
            Event::MappingStart(..) => {
                let mut fields = Vec::new();
                loop {
                    let (event, place) = events.next()?;
                    let name = match event {
                        Event::MappingEnd => {
                            let end = fields.last().map_or(start, |field: &YamlField| field.value.place.end);
                            return node(if is_flow { closed(place)? } else { end }, Content::Mapping(fields));
                        }
                        Event::Scalar(name, ..) => name.into_owned(),
                        _ => return None,
                    };
                    let colon = place.end + text.get(place.end..)?.find(':')? + 1;
                    let (event, value) = events.next()?;
                    let mut value = Self::read(text, &event, value, events)?;
                    if value.place.is_empty() {
                        // The value is empty, so the parser's span points at the next token.
                        value.place = colon..colon;
                    }
                    fields.push(YamlField {
                        name,
                        start: place.start,
                        colon,
                        value,
                    });
                }
            }
            _ => None,
        }
    }
}

/// The text being edited.
struct TextEditor<'t> {
    text: &'t str,
    is_json: bool,
}

impl TextEditor<'_> {
    /// The text with the range `place` replaced by `new`.
    fn splice(&self, place: Range<usize>, new: &str) -> Option<String> {
        Some([self.text.get(..place.start)?, new, self.text.get(place.end..)?].concat())
    }

    fn value(&self, value: &Value) -> String {
        if self.is_json {
            value.to_string()
        } else {
            flow_yaml(value)
        }
    }

    /// `name: value`.
    fn field(&self, name: &str, value: &Value) -> String {
        let whole = self.value(&Value::Object([(name.to_owned(), value.clone())].into_iter().collect()));
        whole
            .trim_start_matches('{')
            .strip_suffix('}')
            .unwrap_or_default()
            .to_owned()
    }

    /// The end of the line that `at` is on, before its line break.
    fn line_end(&self, at: usize) -> usize {
        let rest = self.text.get(at..).unwrap_or_default();
        at + rest.split('\n').next().unwrap_or_default().trim_end_matches('\r').len()
    }

    /// A line break, followed by indentation to the column of `at`.
    fn new_line(&self, at: usize) -> String {
        let before = self.text.get(..at).unwrap_or_default();
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count();
        let newline = if self.text.contains("\r\n") { "\r\n" } else { "\n" };
        format!("{newline}{}", " ".repeat(column))
    }

    /// Sets the value at `steps` below `root`, creating missing parents.
    fn set(&self, root: &YamlNode, steps: &[String], value: &Value) -> Option<String> {
        let mut node = root;
        let mut around: Option<&YamlField> = None;
        for (depth, step) in steps.iter().enumerate() {
            let rest = steps.get(depth + 1..)?;
            match &node.content {
                Content::Mapping(fields) => match fields.iter().find(|field| field.name == *step) {
                    Some(field) => (node, around) = (&field.value, Some(field)),
                    None => return self.add_field(node, fields, step, &nest_in_path(rest, value)),
                },
                Content::Sequence(items) => match step.parse::<usize>().ok().and_then(|index| items.get(index)) {
                    Some(item) => (node, around) = (item, None),
                    None => return self.add_item(node, items, &nest_in_path(rest, value)),
                },
                Content::Scalar if node.place.is_empty() => {
                    return self.replace(node, around, &nest_in_path(steps.get(depth..)?, value));
                }
                Content::Scalar => return None,
            }
        }
        self.replace(node, around, value)
    }

    /// Replaces `node`, which is the value of the field `around` or a list item, with `value`.
    fn replace(&self, node: &YamlNode, around: Option<&YamlField>, value: &Value) -> Option<String> {
        let new = self.value(value);
        match around {
            Some(field) if node.place.is_empty() || self.text.get(field.colon..node.place.start)?.contains('\n') => {
                self.splice(field.colon..node.place.end, &format!(" {new}"))
            }
            _ => self.splice(node.place.clone(), &new),
        }
    }

    fn add_field(&self, node: &YamlNode, fields: &[YamlField], name: &str, value: &Value) -> Option<String> {
        let new = self.field(name, value);
        match (fields.first(), fields.last()) {
            (Some(_), Some(last)) if node.is_flow => {
                self.splice(last.value.place.end..last.value.place.end, &format!(", {new}"))
            }
            (Some(first), Some(last)) => {
                let end = self.line_end(last.value.place.end);
                self.splice(end..end, &format!("{}{new}", self.new_line(first.start)))
            }
            _ => self.splice(node.place.clone(), &format!("{{{new}}}")),
        }
    }

    fn add_item(&self, node: &YamlNode, items: &[YamlNode], value: &Value) -> Option<String> {
        let new = self.value(value);
        match (items.first(), items.last()) {
            (Some(_), Some(last)) if node.is_flow => self.splice(last.place.end..last.place.end, &format!(", {new}")),
            (Some(first), Some(last)) => {
                let end = self.line_end(last.place.end);
                self.splice(end..end, &format!("{}- {new}", self.new_line(self.dash(first)?)))
            }
            _ => self.splice(node.place.clone(), &format!("[{new}]")),
        }
    }

    /// The offset of the dash before a list item.
    fn dash(&self, item: &YamlNode) -> Option<usize> {
        let before = self.text.get(..item.place.start)?.trim_end();
        before.ends_with('-').then(|| before.len() - 1)
    }

    /// Removes the value at `steps` below `root`.
    fn remove(&self, root: &YamlNode, steps: &[String]) -> Option<String> {
        let (last, way) = steps.split_last()?;
        let mut node = root;
        for step in way {
            node = match &node.content {
                Content::Mapping(fields) => &fields.iter().find(|field| field.name == *step)?.value,
                Content::Sequence(items) => items.get(step.parse::<usize>().ok()?)?,
                Content::Scalar => return None,
            };
        }
        let (parts, index, nothing) = match &node.content {
            Content::Mapping(fields) => {
                let parts: Vec<_> = fields.iter().map(|field| field.start..field.value.place.end).collect();
                (
                    parts,
                    fields.iter().position(|field| field.name == *last)?,
                    Value::Object(serde_json::Map::new()),
                )
            }
            Content::Sequence(items) => {
                let start = |item: &YamlNode| {
                    if node.is_flow {
                        Some(item.place.start)
                    } else {
                        self.dash(item)
                    }
                };
                let parts = items
                    .iter()
                    .map(|item| Some(start(item)?..item.place.end))
                    .collect::<Option<Vec<_>>>()?;
                (parts, last.parse().ok()?, Value::Array(Vec::new()))
            }
            Content::Scalar => return None,
        };
        let part = parts.get(index)?;
        let before = index.checked_sub(1).and_then(|index| parts.get(index));
        match (before, parts.get(index + 1)) {
            (None, None) => self.set(root, way, &nothing),
            (None, Some(next)) if node.is_flow => self.splice(part.start..next.start, ""),
            (Some(before), _) if node.is_flow => self.splice(before.end..part.end, ""),
            (_, Some(_)) => {
                let end = self.line_end(part.end);
                let rest = self.text.get(end..)?;
                self.splice(part.start..end + rest.len() - rest.trim_start().len(), "")
            }
            (Some(before), None) => self.splice(self.line_end(before.end)..self.line_end(part.end), ""),
        }
    }
}

/// Wraps `value` in the objects and lists along the path `steps`.
fn nest_in_path(steps: &[String], value: &Value) -> Value {
    steps.iter().rev().fold(value.clone(), |value, step| {
        if step == "-" || step.parse::<usize>().is_ok() {
            Value::Array(vec![value])
        } else {
            Value::Object([(step.clone(), value)].into_iter().collect())
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::reports::fix::{append, remove, set};

    const TEXT: &str = "\
# who serves
kind: Gateway
metadata: {name: edge, namespace: infra} # ours
spec:
  gatewayClassName: eg   # the class
  listeners:
  - name: http # plain

    port: 80
    protocol: HTTP
  # the second
  - {name: \"tls\", port: 443}
---
kind: HTTPRoute
metadata:
  name: größe
spec:
  hostnames:
  - a.example
  - b.example
  parentRefs:
  rules: []
";

    fn apply_patch(text: &str, kind: &str, name: &str, operations: Vec<JsonPatchOperation>) -> String {
        let patch = Patch {
            api_version: String::new(),
            kind: kind.to_owned(),
            namespace: String::new(),
            name: name.to_owned(),
            operations,
        };
        patched(text, &patch).unwrap().unwrap()
    }

    /// That doing `operation` to the object replaces `from` by `to` in the text, and nothing else.
    fn assert_edit(kind: &str, name: &str, operation: JsonPatchOperation, from: &str, to: &str) {
        assert_eq!(TEXT.matches(from).count(), 1, "{from:?}");
        assert_eq!(apply_patch(TEXT, kind, name, vec![operation]), TEXT.replace(from, to));
    }

    #[test]
    fn patch_edits_yaml_in_place_and_keeps_comments_and_layout() {
        let gateway = |operation, from, to| assert_edit("Gateway", "edge", operation, from, to);
        gateway(set("spec.gatewayClassName", "other"), ": eg ", ": other ");
        gateway(set("spec.listeners[0].port", 8080), "port: 80\n", "port: 8080\n");
        gateway(set("spec.listeners[1].port", 8443), "443", "8443");
        gateway(
            set("spec.listeners[1].hostname", "*.a"),
            "443}",
            "443, hostname: \"*.a\"}",
        );
        gateway(
            set("spec.listeners[0].allowedRoutes.namespaces", json!({"from": "All"})),
            "protocol: HTTP\n",
            "protocol: HTTP\n    allowedRoutes: {namespaces: {from: All}}\n",
        );
        gateway(
            append("spec.listeners", json!({"name": "x"})),
            "443}\n",
            "443}\n  - {name: x}\n",
        );
        gateway(
            remove("spec.listeners[1]"),
            "\n  # the second\n  - {name: \"tls\", port: 443}",
            "",
        );
        gateway(
            remove("spec.listeners[0].name"),
            "name: http # plain\n\n    port",
            "port",
        );
        gateway(remove("spec.listeners[1].name"), "{name: \"tls\", port", "{port");
        gateway(remove("spec.listeners[1].port"), ", port: 443", "");

        let route = |operation, from, to| assert_edit("HTTPRoute", "größe", operation, from, to);
        route(
            set("spec.parentRefs", json!([{"name": "edge"}])),
            "parentRefs:\n",
            "parentRefs: [{name: edge}]\n",
        );
        route(
            append("spec.parentRefs", json!({"name": "edge"})),
            "parentRefs:\n",
            "parentRefs: [{name: edge}]\n",
        );
        route(append("spec.rules", json!({})), "rules: []", "rules: [{}]");
        route(
            set("spec.hostnames", json!(["c"])),
            "hostnames:\n  - a.example\n  - b.example\n",
            "hostnames: [c]\n",
        );
        route(remove("spec.hostnames[0]"), "- a.example\n  - b", "- b");
    }

    #[test]
    fn line_of_finds_the_field_or_its_closest_existing_parent() {
        let line = |kind: &str, name: &str, path: &str| {
            let kind = kind.to_owned();
            let name = name.to_owned();
            line_of(
                TEXT,
                &ReportedObject {
                    kind,
                    namespace: String::new(),
                    name,
                    generation: None,
                    origin: None,
                },
                path,
            )
        };
        let at = |text: &str| TEXT.lines().position(|line| line.contains(text)).map(|index| index + 1);
        assert_eq!(line("Gateway", "edge", "spec.listeners[0].port"), at("port: 80"));
        assert_eq!(
            line("Gateway", "edge", "spec.listeners[0].allowedRoutes.kinds"),
            at("name: http")
        );
        assert_eq!(line("Gateway", "edge", "spec.listeners[1].port"), at("port: 443"));
        assert_eq!(line("HTTPRoute", "größe", "spec.hostnames[1]"), at("b.example"));
        assert_eq!(line("HTTPRoute", "other", "spec"), None);
    }

    #[test]
    fn field_is_added_after_a_nested_flow_mapping() {
        let text = "\
kind: Gateway
metadata: {name: edge}
spec:
  listeners:
  - {name: web, allowedRoutes: {namespaces: {from: All}}}
---
kind: Other
";
        let changed = apply_patch(
            text,
            "Gateway",
            "edge",
            vec![set("spec.allowedListeners.namespaces.from", "All")],
        );
        let added = "All}}}\n  allowedListeners: {namespaces: {from: All}}\n---";
        assert_eq!(changed, text.replace("All}}}\n---", added));
    }

    #[test]
    fn patch_edits_an_item_of_a_json_list() {
        let text = r#"{"kind": "List", "items": [{"kind": "A", "metadata": {"name": "a"}, "spec": {"x": [1]}}]}"#;
        let changed = apply_patch(text, "A", "a", vec![set("spec.y.z", true), remove("spec.x[0]")]);
        assert_eq!(changed, text.replace("[1]", r#"[], "y":{"z":true}"#));
    }

    #[test]
    fn patch_of_an_aliased_yaml_value_is_refused() {
        let text = "kind: A\nmetadata: {name: a}\nspec: &x {y: 1}\nother: *x\n";
        let patch = |name: &str| Patch {
            api_version: String::new(),
            kind: "A".to_owned(),
            namespace: String::new(),
            name: name.to_owned(),
            operations: vec![set("spec.y", 2)],
        };
        assert!(patched(text, &patch("a")).is_err());
        assert_eq!(patched(text, &patch("b")), Ok(None));
    }

    #[test]
    fn new_object_is_appended_to_yaml_and_refused_for_json() {
        assert_eq!(with_object("a: 1", &json!({"b": 2})).unwrap(), "a: 1\n---\nb: 2\n");
        assert!(with_object("{}", &json!({"b": 2})).is_err());
    }
}
