//! Adds the objects of one cluster to the input of a conversion, and notes those that may differ in the cluster.

use std::collections::BTreeSet;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_convert::input::Input;
use gateway_documents::pointer::string_at;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_resources::decode;
use serde_json::Value;

use super::gaps::{InputGaps, may_matter, names_controller};
use crate::content::Content;
use crate::document::{Document, field_name, first_non_empty, walk};

/// The kinds that a conversion reads, besides lists.
const KINDS: [&str; 8] = [
    "Ingress",
    "IngressClass",
    "Service",
    "Secret",
    "ConfigMap",
    "Deployment",
    "DaemonSet",
    "Namespace",
];

/// The fields in which an object of the controller has its name.
const NAMING_FIELDS: [&str; 3] = ["/metadata/name", "/metadata/labels", "/spec/template/spec/containers"];

/// Adds the documents of `content` to `input`. `namespace` is the value of `--namespace`.
pub(super) fn add(
    content: &Content,
    namespace: Option<&str>,
    input: &mut Input,
    gaps: &mut InputGaps,
) -> Result<(), Failure> {
    let mut backends = BTreeSet::new();
    let mut uncertain = Vec::new();
    for document in &content.documents {
        let is_read = KINDS.contains(&document.kind.as_str()) || document.kind.ends_with("List");
        if !is_read && !document.is_named && !may_matter(document) {
            continue;
        }
        let Some(mut object) = object_of(document, gaps)? else {
            continue;
        };
        if !is_read {
            if document.is_encrypted() && document.is_of_gitops() {
                gaps.add(document.name_and_location(), "encrypted");
            }
            continue;
        }

        // The loader has chosen a namespace for the objects of a chart that nothing deploys.
        if document.has_assumed_namespace {
            match (namespace, object.pointer_mut("/metadata/namespace")) {
                (Some(namespace), Some(field)) => *field = namespace.into(),
                (None, _) if document.has_ingress() => {
                    gaps.add(name_of(document), "the files set no namespace; pass -n NAMESPACE");
                }
                _ => {}
            }
        }
        if document.has_ingress() {
            add_backend_names(&object, &mut backends);
        }
        if document.is_encrypted() || document.partial.is_some() || !document.unknown_fields.is_empty() {
            uncertain.push(document);
        }
        if !has_unknown_contents(document) {
            let added = input.add(object, namespace.unwrap_or("default"));
            added.map_err(|fault| invalid(document, format!("{}: {fault}", document.location(""))))?;
        }
    }

    let config_maps = input.referenced_config_maps();
    for document in uncertain {
        let object_namespace = first_non_empty([document.namespace(), namespace.unwrap_or("default")]);
        let key = ObjectKey::new(object_namespace, document.name());
        let is_referenced = document.kind == "ConfigMap" && config_maps.contains(&key);
        if document.has_ingress() || document.kind == "IngressClass" || is_referenced || is_of_controller(document) {
            note_doubts(document, gaps);
        } else if document.kind == "Service" && backends.contains(document.name()) {
            note_variables(document, &["spec.ports", "spec.externalName", "spec.type"], gaps);
        }
    }
    Ok(())
}

/// The value of `document`; `None` if it isn't YAML, and isn't an error either.
fn object_of(document: &Document, gaps: &mut InputGaps) -> Result<Option<Value>, Failure> {
    if let Some(rendered) = &document.rendered {
        return Ok(Some(Value::clone(rendered)));
    }
    let parsed = decode::plain(&document.file.name, document.source_text());
    if !document.is_named && document.is_template() && (parsed.is_err() || document.has_ingress()) {
        if may_matter(document) {
            let why = "a template that belongs to no chart; render it, and add the result with -f";
            gaps.add(&document.file.name, why);
        }
        return Ok(None);
    }

    let mut finding = match parsed {
        Ok(object) => return Ok(Some(object)),
        Err(finding) => finding,
    };
    finding.line += document.line.saturating_sub(1);
    if document.is_named || document.has_ingress() {
        return Err(invalid(document, finding.to_string()));
    }
    if may_matter(document) {
        gaps.add(format!("{}:{}", finding.file, finding.line), finding.message);
    }
    Ok(None)
}

/// Whether the values of `document` would mislead a conversion. It treats such a Secret as missing.
fn has_unknown_contents(document: &Document) -> bool {
    document.is_encrypted() || (document.kind == "Secret" && !document.unknown_fields.is_empty())
}

fn invalid(document: &Document, message: String) -> Failure {
    let mut failure = Failure::new(Exit::BadInput, message);
    if let Some((_, variable)) = document.unknown_fields.first() {
        failure = failure.hint(format!("it has a variable without a value: --var {variable}=VALUE"));
    }
    if !document.is_named {
        failure = failure.hint("if the file isn't deployed, skip it: --exclude PATTERN");
    }
    failure
}

/// Adds the names of the Services that `ingress` sends requests to.
fn add_backend_names(ingress: &Value, names: &mut BTreeSet<String>) {
    walk(ingress, "", &mut |path, value| {
        if field_name(path) == "service" {
            names.insert(string_at(value, "/name").to_owned());
        }
    });
}

/// Whether `document` looks like the ConfigMap, Service or workload of ingress-nginx.
fn is_of_controller(document: &Document) -> bool {
    let object = document.read_value();
    let mut fields = NAMING_FIELDS.iter().filter_map(|pointer| object.pointer(pointer));
    document.kind != "Secret" && fields.any(|field| names_controller(&field.to_string()))
}

/// `Ingress shop/cart`, or the location of a list.
fn name_of(document: &Document) -> String {
    if document.name().is_empty() {
        document.location("")
    } else {
        document.reported().to_string()
    }
}

/// Notes why `document` may be another object in the cluster.
fn note_doubts(document: &Document, gaps: &mut InputGaps) {
    if document.is_encrypted() {
        let why = "encrypted, or made from a file that can't be read; convert a decrypted copy, or the cluster";
        gaps.add(name_of(document), why);
        return;
    }
    if let Some(why) = &document.partial {
        gaps.add(name_of(document), format!("may differ in the cluster, because {why}"));
    }
    note_variables(document, &[""], gaps);
}

/// Notes the variables without a value in those fields of `document` whose path starts with one of `prefixes`.
fn note_variables(document: &Document, prefixes: &[&str], gaps: &mut InputGaps) {
    for (path, variable) in &document.unknown_fields {
        if prefixes.iter().any(|prefix| path.starts_with(prefix)) {
            gaps.add_variable(name_of(document), variable);
        }
    }
}
