//! Collects the variables of a Kustomization's `spec.postBuild`.

use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

use super::data::{data_entries, is_replicated, may_have_other_entries};
use crate::content::Content;
use crate::document::{Document, unquoted};
use crate::gitops::flux_sources::nearest::nearest;
use crate::gitops::source::Repository;
use crate::variables::{SubstitutionMode, Variables, VariablesRead};

/// The variables of one source, and what is uncertain or wrong about them.
#[derive(Default)]
pub(crate) struct PostBuild {
    pub(crate) variables: Variables,
    /// Why the values may be others.
    pub(crate) partial: Vec<String>,
    /// Why Flux refuses the variables, each reason with the path of the Kustomization's field.
    pub(super) failures: Vec<(String, String)>,
    /// The required ConfigMaps that the files have only in another namespace, each with its reference's path.
    pub(super) misplaced: Vec<(String, Document)>,
}

/// Where ConfigMaps and Secrets are looked for, from the most to the least certain place.
struct Lookup<'a> {
    kustomization: &'a Document,
    deployed: Option<&'a Content>,
    /// What is rendered together with the Kustomization's path. Its variables aren't replaced yet.
    rendered: &'a [Content],
    repository: &'a Repository<'a>,
}

impl Lookup<'_> {
    fn in_any_namespace(&self, kind: &str, name: &str) -> Option<&Document> {
        let mut contents = self.deployed.into_iter().chain(self.rendered);
        contents.find_map(|content| content.find(kind, "", name))
    }
}

fn is_variable_name(name: &str) -> bool {
    let has_only_word_characters = name
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    has_only_word_characters && name.starts_with(|first: char| !first.is_ascii_digit())
}

impl PostBuild {
    /// Reads the variables of `kustomization`. Their ConfigMap may be `deployed` already, `rendered` beside it, or only be
    /// in the files.
    pub(crate) fn read(
        kustomization: &Document,
        deployed: Option<&Content>,
        rendered: &[Content],
        repository: &Repository<'_>,
    ) -> Self {
        let lookup = Lookup {
            kustomization,
            deployed,
            rendered,
            repository,
        };
        let mut post_build = Self::default();
        post_build.variables.completeness = VariablesRead::Complete;

        let mut has_required_object = false;
        let references = items_at(kustomization.value(), "/spec/postBuild/substituteFrom");
        for (index, reference) in references.iter().enumerate() {
            if repository.files.budget.is_spent() {
                break;
            }
            has_required_object |= reference.get("optional") != Some(&Value::Bool(true));
            post_build.add_reference(reference, &format!("spec.postBuild.substituteFrom[{index}]"), &lookup);
        }
        post_build.add_inline(kustomization);

        // Without any variable, Flux substitutes nothing, not even defaults.
        let variables = &mut post_build.variables;
        let is_always_on = kustomization.string_at("/spec/postBuild/substituteStrategy") == "Always";
        variables.mode = if is_always_on || has_required_object || !variables.values.is_empty() {
            SubstitutionMode::On
        } else if references.is_empty() {
            SubstitutionMode::Off
        } else {
            SubstitutionMode::Unknown
        };
        post_build
    }

    /// Adds the variables of the object that `reference`, the field at `path`, names.
    fn add_reference(&mut self, reference: &Value, path: &str, lookup: &Lookup<'_>) {
        let kind = string_at(reference, "/kind");
        let name = string_at(reference, "/name");
        let namespace = lookup.kustomization.namespace();
        if let Some(object) = lookup.deployed.and_then(|content| content.find(kind, namespace, name)) {
            self.add_object(object, path, true);
            return;
        }
        let mut beside = lookup.rendered.iter();
        if let Some(object) = beside.find_map(|content| content.find(kind, namespace, name)) {
            self.add_object(object, path, false);
            return;
        }

        // Nothing shows that the object in a file is the one in the cluster.
        self.variables.completeness = VariablesRead::Incomplete;
        let written = lookup.repository.flux.data_objects(lookup.repository.files, kind, name);
        let is_usable = |object: &&Document| {
            namespace.is_empty()
                || object.namespace().is_empty()
                || object.namespace() == namespace
                || is_replicated(object)
        };
        let usable: Vec<&Document> = written.iter().filter(is_usable).collect();
        if let [object] = nearest(usable.iter().copied(), lookup.kustomization).as_slice() {
            self.add_object(object, path, false);
            self.failures.retain(|(failed_path, _)| failed_path != path);
            if usable.len() > 1 && !object.is_encrypted() {
                self.partial
                    .push(format!("several files define {kind} {name}, and the nearest is used"));
            }
        } else if usable.is_empty()
            && kind == "ConfigMap"
            && reference.get("optional") != Some(&Value::Bool(true))
            && let Some(object) = lookup.in_any_namespace(kind, name)
            && !is_replicated(object)
        {
            self.misplaced.push((path.to_owned(), object.clone()));
        }
    }

    /// Adds the entries of `object`. `is_substituted` is whether its own variables are replaced.
    fn add_object(&mut self, object: &Document, path: &str, is_substituted: bool) {
        let completeness = if may_have_other_entries(object) {
            VariablesRead::Incomplete
        } else if object.is_encrypted() {
            VariablesRead::Names
        } else {
            VariablesRead::Complete
        };
        self.variables.completeness = self.variables.completeness.min(completeness);

        for (name, value) in data_entries(object) {
            let value = value.filter(|text| is_substituted || !text.contains("${"));
            self.define(name, value, path);
        }
    }

    fn add_inline(&mut self, kustomization: &Document) {
        let Some(Value::Object(inline)) = kustomization.value().pointer("/spec/postBuild/substitute") else {
            return;
        };
        for (name, written) in inline {
            let path = format!("spec.postBuild.substitute.{name}");
            if kustomization.is_unknown_field(&path) || written.is_null() {
                self.define(name, None, &path);
                continue;
            }
            if !written.is_string() {
                let why = format!("the value of the variable {name} isn't a string");
                self.failures.push((path.clone(), why));
            }
            self.define(name, Some(unquoted(written)), &path);
        }
    }

    fn define(&mut self, name: &str, value: Option<String>, path: &str) {
        if !is_variable_name(name) && !name.contains("${") {
            self.failures
                .push((path.to_owned(), format!("`{name}` is no valid name for a variable")));
        }
        let without_line_breaks = value.map(|text| text.replace('\n', ""));
        self.variables.values.insert(name.to_owned(), without_line_breaks);
    }
}
