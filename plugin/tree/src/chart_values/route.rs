//! Makes the manifest of an approximate Route from one block of values.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::{items_at, string_at};
use gateway_preview::report::SUPPRESS;
use serde_json::{Map, Value, json};

use super::blocks::{HOST_KEYS, ParentInValues, ValuesBlock, entries, is_set};
use super::names::{full_name, is_generic, likely_names, with_suffix};
use super::neighbors::Neighbors;
use super::services::{port_number, shown_services};
use super::templates::{has_template, resolve};
use crate::content::Release;
use crate::document::{ROUTE_KINDS, child_path, field_or_null, first_non_empty};

/// How the hostname begins that stands for one that the values don't show.
const UNKNOWN_HOST: &str = "unknown-host";

/// The port of a backend that the values don't show.
const ASSUMED_PORT: u64 = 80;

/// The fields of a rule that charts copy.
const RULE_FIELDS: [&str; 3] = ["matches", "filters", "timeouts"];

/// A Route while it is made.
pub(super) struct RouteDraft<'a> {
    release: &'a Release,
    neighbors: &'a Neighbors,
    /// The settings of the Route, or the `spec` of its manifest.
    settings: &'a Value,
    /// The path of `settings` in the values.
    path: String,
    pub(super) kind: &'static str,
    pub(super) key: ObjectKey,
    metadata: Value,
    parents: Vec<Value>,
    pub(super) hostnames: Vec<String>,
    rules: Vec<Value>,
    /// Fields of the Route, each with the path of the value that it is from.
    pub(super) sources: Vec<(String, String)>,
    /// The fields that the values don't show.
    pub(super) assumed_fields: Vec<String>,
    /// Whether the chart copies the rules, and adds none.
    pub(super) has_verbatim_rules: bool,
    /// Whether a rule has no match only because the values give none.
    pub(super) has_default_match: bool,
    /// Whether it matches the same requests as the chart's Route, as far as the values show.
    pub(super) has_known_matches: bool,
    /// Why the chart may not attach it in this way.
    pub(super) doubt: Option<&'static str>,
}

/// The kind that `block` names, in a field or in its path.
fn kind_of(block: &ValuesBlock) -> &'static str {
    let path = block.path.to_lowercase();
    let in_field = ROUTE_KINDS
        .into_iter()
        .find(|kind| *kind == string_at(&block.fields, "/kind"));
    let in_path = ROUTE_KINDS
        .into_iter()
        .rfind(|kind| path.contains(&kind.to_lowercase()));
    in_field.or(in_path).unwrap_or("HTTPRoute")
}

/// The labels in `metadata` that need no template, and the annotation that suppresses findings.
fn copied_metadata(metadata: &Value, release: &Release) -> Value {
    let mut labels = Map::new();
    labels.insert("app.kubernetes.io/instance".to_owned(), release.name.as_str().into());
    for (name, value) in field_or_null(metadata, "labels").as_object().into_iter().flatten() {
        if value.as_str().is_some_and(|text| !has_template(text)) {
            labels.insert(name.clone(), value.clone());
        }
    }
    match field_or_null(metadata, "annotations").get(SUPPRESS) {
        Some(codes) => json!({"labels": labels, "annotations": {SUPPRESS: codes}}),
        None => json!({"labels": labels}),
    }
}

/// The matches for `path` or `paths` in `rule`; `None` if they have an unknown form.
fn path_matches(rule: &Value) -> Option<Vec<Value>> {
    let mut matches = Vec::new();
    for holder in [rule, field_or_null(rule, "host")] {
        for key in ["path", "paths", "pathPrefix"] {
            for (_, entry) in entries(field_or_null(holder, key), "") {
                let value = first_non_empty([
                    string_at(entry, ""),
                    string_at(entry, "/path"),
                    string_at(entry, "/value"),
                ]);
                let written_type = first_non_empty([
                    string_at(entry, "/pathType"),
                    string_at(entry, "/type"),
                    string_at(holder, "/pathType"),
                ]);
                if !value.starts_with('/') {
                    return None;
                }
                let path_type = match written_type {
                    "Exact" | "RegularExpression" => written_type,
                    _ => "PathPrefix",
                };
                matches.push(json!({"path": {"type": path_type, "value": value}}));
            }
        }
    }
    Some(matches)
}

impl<'a> RouteDraft<'a> {
    /// The Route of `block`, without parents, hostnames and rules. `namespace` is that of the release.
    pub(super) fn new(release: &'a Release, block: &'a ValuesBlock, namespace: &str, neighbors: &'a Neighbors) -> Self {
        let fields = &block.fields;
        let (settings, path) = match fields.get("spec") {
            Some(spec) if fields.get("apiVersion").is_some() => (spec, child_path(&block.path, "spec")),
            _ => (fields, block.path.clone()),
        };
        let is_manifest = path != block.path;
        // Beside `gatewayName` or `name`, a `namespace` may be that of the Gateway.
        let has_parent_refs = fields.get("parentRefs").is_some();
        let own_namespace = first_non_empty([
            string_at(fields, "/metadata/namespace"),
            string_at(fields, "/namespaceOverride"),
            if has_parent_refs {
                string_at(fields, "/namespace")
            } else {
                ""
            },
        ]);
        let mut doubt = None;
        let mut namespace = first_non_empty([
            own_namespace,
            string_at(&release.values, "/namespaceOverride"),
            namespace,
        ]);
        if has_template(namespace) {
            namespace = first_non_empty([&release.namespace, "default"]);
            doubt = Some("a template sets its namespace");
        }
        if fields.get("enabled").is_some_and(Value::is_string) {
            doubt = Some("a template or variable enables it");
        }

        let kind = kind_of(block);
        let mut names = likely_names(release, &block.path, fields, block.siblings);
        names.retain(|name| !has_template(name));
        if names.is_empty() {
            names.push(release.name.clone());
        }
        Self {
            release,
            neighbors,
            settings,
            sources: vec![(String::new(), block.path.clone()), ("spec".to_owned(), path.clone())],
            path,
            kind,
            key: ObjectKey::new(namespace, &neighbors.choose_name(kind, namespace, &names)),
            metadata: copied_metadata(fields.get("metadata").unwrap_or(fields), release),
            parents: Vec::new(),
            hostnames: Vec::new(),
            rules: Vec::new(),
            assumed_fields: Vec::new(),
            has_verbatim_rules: is_manifest || is_generic(release),
            has_default_match: false,
            has_known_matches: true,
            doubt,
        }
    }

    /// Adds those `parents` that need no template. Returns whether there is one.
    pub(super) fn add_parents(&mut self, parents: &[ParentInValues]) -> bool {
        for parent in parents {
            let mut written = parent.reference.clone();
            resolve(&mut written, self.release);
            if has_template(&written.to_string()) {
                continue;
            }
            let mut reference = Map::new();
            for key in ["group", "kind", "name", "namespace", "sectionName"] {
                // The group of a Service, which is the parent in a mesh, is empty.
                if let Some(value) = written.get(key)
                    && (is_set(value) || (key == "group" && string_at(&written, "/kind") == "Service"))
                {
                    reference.insert(key.to_owned(), value.clone());
                }
            }
            if let Some(port) = written.get("port").and_then(port_number) {
                reference.insert("port".to_owned(), port.into());
            }
            if !parent.is_verbatim {
                self.complete_parent(&mut reference);
            }
            let field = format!("spec.parentRefs[{}]", self.parents.len());
            self.sources.push((field, parent.path.clone()));
            self.parents.push(reference.into());
        }
        !self.parents.is_empty()
    }

    /// Completes a parent that the chart builds from several values, where it may have defaults.
    fn complete_parent(&mut self, reference: &mut Map<String, Value>) {
        if !self.path.to_lowercase().contains("route") {
            self.doubt = Some("the chart may use these values for something else");
        }
        if reference.contains_key("namespace") {
            return;
        }
        let name = reference.get("name").and_then(Value::as_str).unwrap_or_default();
        if let Some(namespace) = self.neighbors.namespace_of_gateway(name) {
            reference.insert("namespace".to_owned(), namespace.into());
        }
        self.doubt = Some("the chart chooses the namespace of its Gateway");
    }

    /// Adds the hostnames in the values, or else ones that stand for the unknown.
    pub(super) fn add_hostnames(&mut self) {
        if matches!(self.kind, "TCPRoute" | "UDPRoute") {
            return;
        }
        let mut has_unknown = false;
        for key in HOST_KEYS {
            for (path, entry) in entries(field_or_null(self.settings, key), &child_path(&self.path, key)) {
                let hostname = first_non_empty(["", "/host", "/name", "/hostname"].map(|key| string_at(entry, key)));
                if hostname.is_empty() || has_template(hostname) {
                    has_unknown = true;
                } else if !self.hostnames.iter().any(|other| other == hostname) {
                    self.sources
                        .push((format!("spec.hostnames[{}]", self.hostnames.len()), path));
                    self.hostnames.push(hostname.to_owned());
                }
                if entry.get("paths").is_some() {
                    self.has_known_matches = false;
                }
            }
            if !self.hostnames.is_empty() {
                break;
            }
        }

        // Without hostnames, a chart may take one from its defaults or from another value.
        if self.hostnames.is_empty() && (has_unknown || !self.has_verbatim_rules) {
            self.hostnames = self.placeholder_hostnames();
            self.assumed_fields.push("spec.hostnames".to_owned());
            self.has_known_matches = false;
        }
    }

    /// Hostnames that fit the listeners of the parents, and no other Route.
    fn placeholder_hostnames(&self) -> Vec<String> {
        let label: String = format!("{UNKNOWN_HOST}-{}", self.key.name).chars().take(63).collect();
        let label = label.trim_end_matches(['-', '.']);

        let mut hostnames = Vec::new();
        for parent in &self.parents {
            let kind = first_non_empty([string_at(parent, "/kind"), "Gateway"]);
            let namespace = first_non_empty([string_at(parent, "/namespace"), &self.key.namespace]);
            let id = (kind.to_owned(), ObjectKey::new(namespace, string_at(parent, "/name")));
            let section = string_at(parent, "/sectionName");
            let listeners = self.neighbors.listeners.get(&id).into_iter().flatten();
            let patterns = listeners
                .filter(|listener| section.is_empty() || string_at(listener, "/name") == section)
                .map(|listener| string_at(listener, "/hostname"));
            // A listener with an exact hostname is the last choice, since it may be that of another Route.
            let hostname = match patterns.min_by_key(|pattern| !pattern.is_empty() && !pattern.starts_with('*')) {
                Some(pattern) if !pattern.is_empty() && !has_template(pattern) => pattern.replace('*', label),
                _ => format!("{label}.invalid"),
            };
            if !hostnames.contains(&hostname) {
                hostnames.push(hostname);
            }
        }
        hostnames
    }

    /// Adds the rules in the values, or else the one rule that a chart makes of the Route's settings.
    pub(super) fn add_rules(&mut self) {
        let settings = self.settings;
        if items_at(settings, "/rules").is_empty() {
            self.add_rule(settings, self.path.clone());
        }
        for key in ["rules", "additionalRules", "extraRules"] {
            for (path, rule) in entries(field_or_null(settings, key), &child_path(&self.path, key)) {
                self.add_rule(rule, path);
            }
        }
        if has_template(&Value::from(self.rules.clone()).to_string()) {
            self.assume_rules();
        }
    }

    /// Replaces the rules with one that sends every request to an assumed backend.
    pub(super) fn assume_rules(&mut self) {
        self.sources.retain(|(field, _)| !field.starts_with("spec.rules"));
        self.rules.clear();
        self.add_rule(&Value::Null, self.path.clone());
        self.assumed_fields.push("spec.rules".to_owned());
        self.has_known_matches = false;
    }

    fn add_rule(&mut self, written: &Value, path: String) {
        let field = format!("spec.rules[{}]", self.rules.len());
        let mut rule = Map::new();
        if matches!(self.kind, "HTTPRoute" | "GRPCRoute") {
            self.copy_http_fields(written, &mut rule);
        }

        // The chart names the rule that it makes, and a policy may know that name.
        let name = if path == self.path {
            let id = (self.kind.to_owned(), self.key.clone());
            self.neighbors.targets.get(&id).map_or("", String::as_str)
        } else {
            string_at(written, "/name")
        };
        if !name.is_empty() {
            rule.insert("name".to_owned(), name.into());
        }

        let filters = rule.get("filters").and_then(Value::as_array).into_iter().flatten();
        let filter_types: Vec<&str> = filters.map(|filter| string_at(filter, "/type")).collect();
        let mut backends = items_at(written, "/backendRefs");
        if filter_types.contains(&"RequestRedirect") {
            backends = &[];
        } else if backends.is_empty() {
            backends = &[Value::Null];
        }
        let mut references = Vec::new();
        for (index, backend) in backends.iter().enumerate() {
            references.push(self.backend(backend, format!("{field}.backendRefs[{index}]")));
        }
        rule.insert("backendRefs".to_owned(), references.into());

        self.sources.push((field, path));
        self.rules.push(rule.into());
    }

    fn copy_http_fields(&mut self, written: &Value, rule: &mut Map<String, Value>) {
        for key in RULE_FIELDS {
            if let Some(value) = written.get(key).filter(|value| is_set(value)) {
                rule.insert(key.to_owned(), value.clone());
            }
        }
        if written.get("httpsRedirect") == Some(&Value::Bool(true)) {
            let redirect =
                json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https", "statusCode": 301}});
            rule.insert("filters".to_owned(), json!([redirect]));
        }
        if rule.contains_key("matches") {
            return;
        }
        match path_matches(written) {
            Some(matches) if matches.is_empty() => self.has_default_match |= !self.has_verbatim_rules,
            Some(matches) => {
                rule.insert("matches".to_owned(), matches.into());
            }
            None => self.has_known_matches = false,
        }
    }

    /// The backendRef at `field` for `written`, with an assumed name and port where that has none.
    fn backend(&mut self, written: &Value, field: String) -> Value {
        let mut reference = Map::new();
        for key in ["group", "kind", "name", "namespace", "port", "weight"] {
            if let Some(value) = written.get(key).filter(|value| is_set(value)) {
                reference.insert(key.to_owned(), value.clone());
            }
        }
        if !matches!(string_at(written, "/kind"), "" | "Service") {
            return reference.into();
        }

        let services = shown_services(self.release);
        let identifier = string_at(written, "/identifier");
        let identified = services.iter().find(|service| service.identifier == identifier);
        let mut name = string_at(written, "/name").to_owned();
        let mut port = written.get("port").and_then(port_number);
        if name.is_empty() && !identifier.is_empty() && is_generic(self.release) {
            name = match identified.and_then(|service| service.names.first()) {
                Some(name) => name.clone(),
                None => with_suffix(&full_name(self.release), identifier),
            };
        }
        let has_assumed_name = name.is_empty() || has_template(&name);
        if has_assumed_name {
            let shown_name = services.first().and_then(|service| service.names.first());
            name = shown_name.cloned().unwrap_or_else(|| full_name(self.release));
            if has_template(&name) {
                name.clone_from(&self.release.name);
            }
            port = None;
        }
        if port.is_none() {
            self.assumed_fields.push(if has_assumed_name {
                field
            } else {
                format!("{field}.port")
            });
        }

        let namespace = first_non_empty([string_at(written, "/namespace"), &self.key.namespace]);
        let port_in_files = self.neighbors.services.get(&ObjectKey::new(namespace, &name));
        let shown = services.iter().find(|service| service.names.contains(&name));
        let port_in_values = shown.and_then(|service| service.ports.first().copied());
        let port = port.or(port_in_files.copied().flatten()).or(port_in_values);
        reference.insert("name".to_owned(), name.into());
        reference.insert("port".to_owned(), port.unwrap_or(ASSUMED_PORT).into());
        reference.into()
    }

    pub(super) fn manifest(&self) -> Value {
        let mut metadata = self.metadata.clone();
        if let Value::Object(fields) = &mut metadata {
            fields.insert("name".to_owned(), (*self.key.name).into());
            fields.insert("namespace".to_owned(), (*self.key.namespace).into());
        }
        let mut spec = Map::new();
        spec.insert("parentRefs".to_owned(), self.parents.clone().into());
        if !self.hostnames.is_empty() {
            spec.insert("hostnames".to_owned(), self.hostnames.clone().into());
        }
        spec.insert("rules".to_owned(), self.rules.clone().into());
        json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": self.kind, "metadata": metadata, "spec": spec})
    }
}
