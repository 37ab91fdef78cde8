//! The templates of a chart: which of them have Routes, and which value turns those on.

use std::collections::BTreeSet;
use std::path::Path;

use gateway_documents::pointer::string_at;
use serde_json::Value;

use super::download::paths_in;
use crate::document::{ROUTE_KINDS, field_name, walk};

/// The templates of one chart that can yield objects.
#[derive(Default)]
pub(super) struct Templates {
    chart_name: String,
    all: Vec<Template>,
}

struct Template {
    /// Its path in the chart, such as `templates/route.yaml`.
    path: String,
    /// Its text before the kind of its first Route; `None` if it has no Route.
    before_route: Option<String>,
}

impl Templates {
    /// Reads the copy of a chart in `directory`.
    pub(super) fn read(directory: &Path, chart_name: &str) -> Self {
        let mut all = Vec::new();
        let mut unvisited = vec!["templates".to_owned()];
        while let Some(parent) = unvisited.pop() {
            for file in paths_in(&directory.join(&parent)) {
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                let path = format!("{parent}/{name}");
                if file.is_dir() {
                    unvisited.push(path);
                } else if !name.starts_with(['_', '.']) {
                    let text = std::fs::read_to_string(&file).unwrap_or_default();
                    let before_route = if name == "NOTES.txt" { None } else { before_route(&text) };
                    all.push(Template { path, before_route });
                }
            }
        }
        Self {
            chart_name: chart_name.to_owned(),
            all,
        }
    }

    /// The paths of the templates that have a Route.
    pub(super) fn routes(&self) -> impl Iterator<Item = &str> {
        let routes = self.all.iter().filter(|template| template.before_route.is_some());
        routes.map(|template| template.path.as_str())
    }

    /// Helm's name for the template at `path`.
    fn source(&self, path: &str) -> String {
        format!("{}/{path}", self.chart_name)
    }

    /// The path of the first template that Helm's `message` names.
    pub(super) fn named_in(&self, message: &str) -> Option<&str> {
        let paths = self.all.iter().map(|template| template.path.as_str());
        let named = paths.filter_map(|path| Some((message.find(&format!("{}:", self.source(path)))?, path)));
        named.min().map(|(_, path)| path)
    }

    /// For each template with a Route, the assignments that turn it on, and that `values` lack.
    pub(super) fn switches(&self, values: &Value) -> Vec<String> {
        let off = switches_that_are_off(values);
        let mut switches = BTreeSet::new();
        for text in self.all.iter().filter_map(|template| template.before_route.as_deref()) {
            let mut fitting: Vec<&Switch> = off.iter().filter(|switch| switch.is_named_in(text)).collect();
            if fitting.is_empty() {
                fitting = off.iter().filter(|switch| switch.is_route_used_in(text)).collect();
            }
            // The first condition usually encloses the whole template.
            let first_condition = text.lines().find(|line| line.contains("{{") && line.contains("if "));
            let first_condition = first_condition.unwrap_or_default();
            if let Some(assignment) = required_text(first_condition, values) {
                switches.insert(assignment);
                continue;
            }
            if fitting.len() > 1 {
                fitting.retain(|switch| switch.is_named_in(first_condition));
            }
            if let [only] = fitting.as_slice() {
                switches.insert(format!("{}=true", only.path));
                switches.extend(only.missing_parent(values));
            }
        }
        switches.into_iter().collect()
    }
}

/// The assignment `a.b=text` for a `condition` that is only `if eq .Values.a.b "text"`, unless `values` have that.
fn required_text(condition: &str, values: &Value) -> Option<String> {
    let words: Vec<&str> = condition
        .trim_matches(['{', '}', '-', ' '])
        .split_whitespace()
        .collect();
    let ["if", "eq", field, literal] = words.as_slice() else {
        return None;
    };
    let path = field.strip_prefix(".Values.")?;
    let text = literal.strip_prefix('"')?.strip_suffix('"')?;
    let is_set = string_at(values, &format!("/{}", path.replace('.', "/"))) == text;
    (is_plain(path) && is_plain(text) && !is_set).then(|| format!("{path}={text}"))
}

/// Whether no character of `text` has a meaning in `--set`, except the dot.
fn is_plain(text: &str) -> bool {
    text.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

fn before_route(text: &str) -> Option<String> {
    let mut before = String::new();
    for line in text.lines() {
        if line.starts_with("kind:") && ROUTE_KINDS.iter().any(|kind| line.contains(kind)) {
            return Some(before);
        }
        before.push_str(line);
        before.push('\n');
    }
    None
}

/// A value such as `route.enabled`.
struct Switch {
    path: String,
    /// Whether `parentRefs` is beside it.
    is_of_route: bool,
}

impl Switch {
    fn is_named_in(&self, text: &str) -> bool {
        text.contains(&format!(".Values.{}", self.path))
    }

    /// The assignment of a parent, if the `parentRefs` beside it are empty. Many charts refuse a Route without one.
    fn missing_parent(&self, values: &Value) -> Option<String> {
        let (section, _) = self.path.rsplit_once('.')?;
        let parents = values.pointer(&format!("/{}/parentRefs", section.replace('.', "/")))?;
        let is_empty = parents.as_array().is_some_and(Vec::is_empty);
        is_empty.then(|| format!("{section}.parentRefs[0].name=gateway"))
    }

    /// Whether it belongs to a Route in a section that `text` reads, such as with `range .Values.route`.
    fn is_route_used_in(&self, text: &str) -> bool {
        let mut sections = self.path.match_indices('.').filter_map(|(end, _)| self.path.get(..end));
        self.is_of_route && sections.any(|section| text.contains(&format!(".Values.{section} ")))
    }
}

fn switches_that_are_off(values: &Value) -> Vec<Switch> {
    let mut sections_with_parents = BTreeSet::new();
    let mut paths = Vec::new();
    walk(values, "", &mut |path, value| {
        if value.get("parentRefs").is_some() {
            sections_with_parents.insert(path.to_owned());
        }
        if is_plain(path) && *value == Value::Bool(false) && matches!(field_name(path), "enabled" | "enable" | "create")
        {
            paths.push(path.to_owned());
        }
    });

    let mut switches = Vec::new();
    for path in paths {
        let section = path.rsplit_once('.').map_or("", |(section, _)| section);
        let is_of_route = sections_with_parents.contains(section);
        switches.push(Switch { path, is_of_route });
    }
    switches
}
