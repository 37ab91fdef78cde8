//! The steps for a copy that kustomize builds. It gets no plugin, and the plugin renders its charts.

use std::path::PathBuf;

use gateway_documents::pointer::{items_at, strings_at};
use serde_json::json;

use super::helm_charts;
use super::job::KustomizeJob;
use super::original::Original;
use super::patches::inline_transformer_files;
use super::stage::{Purpose, Stage};
use crate::document::Document;
use crate::files::{Files, Unreadable};
use crate::render::allowed::{self, PLUGINS_ARE_NOT_RUN, Reference};
use crate::render::helm::ChartRenderer;

/// The copies are written for kustomize to build them.
pub(crate) struct BuildCopy<'t> {
    pub(crate) charts: &'t ChartRenderer<'t>,
}

impl Purpose for BuildCopy<'_> {
    fn note_unreadable(&self, name: &str, why: &Unreadable, job: &mut KustomizeJob) {
        match why {
            Unreadable::Outside => job.leave_out(name, why),
            // It isn't marked as left out, so that `-k` still reports the error of kustomize itself.
            Unreadable::Invalid(_) | Unreadable::Missing => {
                job.content.leave_unchecked(name, why);
                job.note_gap(name);
            }
            Unreadable::Excluded => {}
        }
    }

    /// The copy is written from what the plugin has read, so it is safe, but it may differ from the original.
    fn note_ambiguity(&self, name: &str, what: &str, job: &mut KustomizeJob) {
        let gap = format!("{name} has {what}, which kustomize may read differently");
        job.gap.get_or_insert(gap.into());
    }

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
            let release = helm_charts::release(original, entry, declaration);
            release.spend_copy(budget);

            let helm = self.charts.prepare(release);
            let output = helm.run(original.files.renderer, budget);
            job.is_partial |= !output.is_rendered();
            let mut content = self.charts.finish(helm, output);
            job.is_partial |= content.documents.iter().any(|document| document.partial.is_some());
            // Kustomize can't build the original either, since it isn't allowed to run Helm.
            content.has_unread_parts |= !content.findings.is_empty();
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
            let allowed = configuration.and_then(|mut written| {
                inline_transformer_files(original, &mut written, job);
                allowed::transformer(&written)
            });
            match allowed {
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
