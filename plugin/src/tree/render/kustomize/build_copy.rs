//! The steps for a copy that kustomize builds. It gets no plugin, and the plugin renders its charts.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};

use super::job::KustomizeJob;
use super::original::Original;
use super::stage::{Purpose, Stage};
use crate::tree::content::{Chart, Release, merge_values};
use crate::tree::document::{Document, first_non_empty, items_at, string_at, strings_at};
use crate::tree::files::{Files, Unreadable};
use crate::tree::render::allowed::{self, PLUGINS_ARE_NOT_RUN, Reference};
use crate::tree::render::helm::Charts;

/// The copies are written for kustomize to build them.
pub(crate) struct BuildCopy<'t> {
    pub(crate) charts: &'t Charts<'t>,
}

impl Purpose for BuildCopy<'_> {
    fn note_unreadable(&self, name: &str, why: &Unreadable, job: &mut KustomizeJob) {
        match why {
            Unreadable::Outside => job.leave_out(name, why),
            // It isn't marked as left out, so that `-k` still reports the error of kustomize itself.
            Unreadable::Invalid(_) | Unreadable::Missing => job.content.leave_unchecked(name, why),
            Unreadable::Excluded => {}
        }
    }

    /// The copy is written from what the plugin has read, so it has no ambiguity.
    fn note_ambiguity(&self, _name: &str, _what: &str, _job: &mut KustomizeJob) {}

    fn classify(&self, _original: &Original<'_>, reference: &str) -> Reference {
        Reference::classify(reference)
    }

    fn base_directory(&self, path: PathBuf) -> PathBuf {
        path
    }

    /// A generator is a plugin, which isn't run. The Secrets of KSOPS are added all the same, since their names can be read.
    fn generate(
        &self,
        stage: &mut Stage<'_>,
        original: &Original<'_>,
        reference: &str,
        job: &mut KustomizeJob,
    ) -> Vec<Document> {
        job.content.has_unread_parts = true;
        let mut configurations = Vec::new();
        // An entry that is inline or can't be read has no configuration here, and is rejected below.
        if let Ok(path) = original.resolve(reference) {
            configurations = original.files.documents(&path);
            job.content.used.insert(path);
        }
        if configurations.is_empty() || !configurations.iter().all(is_ksops) {
            job.reject(reference, PLUGINS_ARE_NOT_RUN);
        }

        let mut documents = Vec::new();
        for configuration in configurations.iter().filter(|configuration| is_ksops(configuration)) {
            for file in strings_at(configuration.value(), "/files") {
                stage.add_resource(original, file, &mut documents, job);
            }
            documents.extend(ksops_secrets(configuration, original.files));
        }
        documents
    }

    fn render_charts(&self, original: &Original<'_>, job: &mut KustomizeJob) -> Vec<Document> {
        let budget = &original.files.budget;
        let mut documents = Vec::new();
        let Some(declaration) = original.document else {
            return documents;
        };
        for entry in items_at(original.fields, "/helmCharts") {
            if budget.is_spent() {
                break;
            }
            let release = release(original, entry, declaration);
            release.spend_copy(budget);

            let helm = self.charts.prepare(release);
            let output = helm.run(budget);
            job.is_partial |= output.is_err();
            let mut content = self.charts.finish(helm, output);
            documents.append(&mut content.documents);
            job.content.extend(content);
        }
        documents
    }

    /// The file isn't copied, and its ConfigMap or Secret has unknown contents.
    fn note_data_file_outside(&self, _reference: &str, _job: &mut KustomizeJob) {}

    /// The copy gets an entry only if all its transformers are built in and have only allowed fields.
    fn transformer(&self, original: &Original<'_>, reference: &str, job: &mut KustomizeJob) -> Option<String> {
        let entry = original.read_plugin_entry(reference, job)?;
        let mut copy = String::new();
        for configuration in entry.configurations(&original.files.budget) {
            match configuration.and_then(|written| allowed::transformer(&written)) {
                Ok(transformer) => copy.push_str(&format!("---\n{transformer}\n")),
                Err(why) => {
                    job.reject(entry.name, why);
                    return None;
                }
            }
        }
        Some(copy)
    }
}

fn is_ksops(configuration: &Document) -> bool {
    configuration.kind == "ksops"
}

/// An encrypted Secret for each entry of `secretFrom` in a `configuration` of KSOPS.
fn ksops_secrets(configuration: &Document, files: &Files) -> Vec<Document> {
    let entries = items_at(configuration.value(), "/secretFrom");
    files.budget.spend_objects(entries.len());
    files.budget.spend_value(configuration.value());

    let mut secrets = Vec::new();
    for metadata in entries.iter().filter_map(|entry| entry.get("metadata")) {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "sops": {}});
        secrets.push(Document::generated(&configuration.file, configuration.line, secret));
    }
    secrets
}

/// The release of one `entry` of `helmCharts` in the kustomization `declaration`.
fn release(original: &Original<'_>, entry: &Value, declaration: &Document) -> Release {
    let chart = chart(original, entry);
    let namespace = first_non_empty([string_at(entry, "/namespace"), string_at(original.fields, "/namespace")]);
    let mut release = Release {
        name: first_non_empty([string_at(entry, "/releaseName"), &chart.name]).to_owned(),
        namespace: namespace.to_owned(),
        chart,
        values: json!({}),
        inputs: Vec::new(),
        unread_values: Vec::new(),
        declaration: declaration.clone(),
        unrendered: None,
    };

    let values_file = string_at(entry, "/valuesFile");
    if !values_file.is_empty() {
        add_values_file(original, values_file, &mut release);
    }
    for reference in strings_at(entry, "/additionalValuesFiles") {
        add_values_file(original, reference, &mut release);
    }
    if let Some(inline @ Value::Object(_)) = entry.get("valuesInline") {
        merge_values(&mut release.values, inline);
    }
    release.inputs.push(Arc::clone(&declaration.file));
    release
}

/// The chart of one `entry` of `helmCharts`. It has a directory if it is in the kustomization's chart home.
fn chart(original: &Original<'_>, entry: &Value) -> Chart {
    let name = string_at(entry, "/name");
    let version = string_at(entry, "/version");
    let home = first_non_empty([string_at(original.fields, "/helmGlobals/chartHome"), "charts"]);
    let candidates = [format!("{home}/{name}-{version}/{name}"), format!("{home}/{name}")];
    let directory = candidates
        .iter()
        .filter_map(|candidate| original.resolve(candidate).ok())
        .find(|directory| Files::is_chart(directory));
    Chart {
        name: name.to_owned(),
        version: version.to_owned(),
        repository: string_at(entry, "/repo").to_owned(),
        directory,
    }
}

fn add_values_file(original: &Original<'_>, reference: &str, release: &mut Release) {
    let files = original.files;
    let file = match original.resolve(reference).and_then(|path| files.read(&path)) {
        Ok(file) => file,
        Err(why) => {
            release.note_unread_values(reference, &why);
            return;
        }
    };
    for document in &file.documents {
        if !files.budget.is_spent() && document.value().is_object() {
            merge_values(&mut release.values, document.value());
        }
    }
    release.inputs.push(Arc::clone(&file.source));
}
