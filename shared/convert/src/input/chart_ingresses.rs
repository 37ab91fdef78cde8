//! Guesses the Ingresses of a chart that was not rendered, from the keys that charts commonly have in their values.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use serde_json::Value;

use super::releases::ChartRelease;
use crate::ingress::{Backend, Ingress, Path, Rule};
use crate::nginx::url::is_hostname;
use crate::syntax::{is_one_of, texts_by_name};

const HOST_KEYS: &str = "host hosts hostname hostName hostnames domain extraHosts";
const PATH_KEYS: &str = "path paths extraPaths http";
const CLASS_KEYS: &str = "className ingressClassName ingressClass";

/// Keys whose hosts and paths are not those of a rule.
const OTHER_KEYS: &str = "tls extraTls metadata backend service";

/// Where a chart has annotations for all its Ingresses.
const SHARED_ANNOTATIONS: [&str; 2] = ["/commonAnnotations", "/global/ingress/annotations"];

/// An Ingress as far as the values show it. It has no backends.
#[derive(Clone, Debug)]
pub(crate) struct ChartIngress {
    /// The release, and the path in its values.
    pub(crate) origin: String,
    /// It has a rule for each known host.
    pub(crate) ingress: Ingress,
    pub(crate) has_unknown_host: bool,
    pub(crate) has_unknown_path: bool,
}

/// What a mapping in the values says about an Ingress, together with the mappings around it.
#[derive(Clone, Default)]
struct Description {
    annotations: BTreeMap<String, String>,
    class: Option<String>,
    hosts: Vec<String>,
    paths: Vec<Path>,
}

/// The Ingresses that the values of `releases` turn on.
pub(crate) fn guess(releases: &[ChartRelease]) -> Vec<ChartIngress> {
    let mut ingresses = Vec::new();
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for release in releases {
        let mut shared = Description::default();
        for annotations in SHARED_ANNOTATIONS
            .iter()
            .filter_map(|pointer| release.values.pointer(pointer))
        {
            shared.add_annotations(annotations);
        }
        for (path, values) in release.ingress_values() {
            let mut descriptions = Vec::new();
            describe(values, false, &shared, &mut descriptions);
            for description in descriptions {
                let count = counts.entry(&release.namespace).or_default();
                *count += 1;
                let key = ObjectKey::new(&release.namespace, &format!("unrendered-chart-{count}"));
                ingresses.push(description.into_ingress(key, format!("{}: {path}", release.origin)));
            }
        }
    }
    ingresses
}

/// Adds a description for each mapping in `value` that has hosts. `is_host` says whether `value` is below a key for hosts.
fn describe(value: &Value, is_host: bool, outer: &Description, found: &mut Vec<Description>) {
    if let Value::Array(items) = value {
        for item in items {
            describe(item, is_host, outer, found);
        }
    }
    let Value::Object(fields) = value else { return };
    if fields.get("enabled") == Some(&Value::Bool(false)) {
        return;
    }

    let mut own = outer.clone();
    let mut hosts = Vec::new();
    let mut paths = Vec::new();
    let mut children = Vec::new();
    if let Some(annotations) = value.pointer("/metadata/annotations") {
        own.add_annotations(annotations);
    }
    for (key, child) in fields {
        if key.to_ascii_lowercase().ends_with("annotations") {
            own.add_annotations(child);
        } else if is_one_of(key, CLASS_KEYS) {
            own.class = child.as_str().filter(|class| is_hostname(class)).map(str::to_owned);
        } else if is_one_of(key, PATH_KEYS) {
            add_paths(child, string_at(value, "/pathType"), &mut paths);
        } else if is_one_of(key, HOST_KEYS) || (is_host && key == "name") {
            hosts.extend(texts(child));
            children.push((child, true));
        } else if is_host && key.contains('.') {
            hosts.push(key.clone());
            add_paths(child, "", &mut paths);
        } else if !is_one_of(key, OTHER_KEYS) {
            children.push((child, false));
        }
    }
    if !paths.is_empty() {
        // Extra paths come on top of the chart's default.
        if !fields
            .keys()
            .any(|key| key != "extraPaths" && is_one_of(key, PATH_KEYS))
        {
            paths.push(path_of("/", ""));
        }
        own.paths = paths;
    }
    let has_hosts = !hosts.is_empty();
    if has_hosts {
        own.hosts = hosts;
    }

    let count_before = found.len();
    for (child, is_host) in children {
        describe(child, is_host, &own, found);
    }
    let adds_anything = own.annotations != outer.annotations || own.paths != outer.paths;
    if has_hosts || (adds_anything && found.len() == count_before) {
        found.push(own);
    }
}

/// `value` if it is a text, or the texts in its list. Empty ones are left out.
fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) if !text.is_empty() => vec![text.clone()],
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

fn add_paths(value: &Value, path_type: &str, paths: &mut Vec<Path>) {
    match value {
        Value::String(path) => paths.push(path_of(path, path_type)),
        Value::Array(items) => {
            for item in items {
                add_paths(item, path_type, paths);
            }
        }
        Value::Object(fields) => match fields.get("path").or_else(|| fields.get("paths")) {
            Some(inner) => add_paths(inner, string_at(value, "/pathType"), paths),
            None => paths.push(path_of("/", "")),
        },
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn path_of(path: &str, path_type: &str) -> Path {
    Path {
        path: if path.is_empty() { "/" } else { path }.to_owned(),
        is_exact: path_type == "Exact",
        backend: Backend::Unsupported,
    }
}

impl Description {
    /// Some charts take the annotations as a template, with one on each line.
    fn add_annotations(&mut self, annotations: &Value) {
        self.annotations.extend(texts_by_name(annotations, ""));
        let unquoted = |text: &str| text.trim().trim_matches(['"', '\'']).to_owned();
        for line in annotations.as_str().unwrap_or_default().lines() {
            if let Some((name, value)) = line.split_once(':') {
                self.annotations.insert(unquoted(name), unquoted(value));
            }
        }
    }

    fn into_ingress(self, key: ObjectKey, origin: String) -> ChartIngress {
        let mut has_unknown_host = self.hosts.is_empty();
        let mut has_unknown_path = false;
        let mut rules = Vec::new();
        for text in &self.hosts {
            // Some charts take `HOST/PATH`.
            let (host, path) = text.split_at(text.find('/').unwrap_or(text.len()));
            let host = host.to_ascii_lowercase();
            if !is_hostname(&host) {
                has_unknown_host = true;
                continue;
            }
            let mut paths = self.paths.clone();
            if paths.is_empty() || !path.is_empty() {
                paths.push(path_of(path, ""));
            }
            if paths.iter().any(|entry| is_unknown(&entry.path)) {
                has_unknown_path = true;
                paths = vec![path_of("/", "")];
            }
            rules.push(Rule { host, paths });
        }

        let ingress = Ingress {
            application: key.name.to_string(),
            key,
            created: None,
            class_name: self.class,
            annotations: self.annotations,
            default_backend: None,
            tls: Vec::new(),
            rules,
        };
        ChartIngress {
            origin,
            ingress,
            has_unknown_host,
            has_unknown_path,
        }
    }
}

/// Whether a template or a variable completes `path`.
fn is_unknown(path: &str) -> bool {
    !path.starts_with('/') || path.contains("{{") || path.contains("${")
}
