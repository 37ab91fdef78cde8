//! Maps what kustomize prints for a copy back to the files of the tree.

use std::sync::Arc;

use gateway_documents::pointer::string_at;
use gateway_plugin_input::input::SourceFile;
use serde_json::{Value, json};

use super::job::{KustomizeJob, UNKNOWN_CONTENTS};
use super::stage::Stage;
use crate::content::{Content, merge_values};
use crate::document::Document;
use crate::render::tool::ToolError;

/// The patches and values files that may have set the fields of an object.
type Inputs = Arc<[Arc<SourceFile>]>;

/// The annotation in which kustomize names the file of an object.
const ORIGIN: &str = "config.kubernetes.io/origin";

/// Removes the annotation `name` from `object`, and returns it.
fn take_annotation(object: &mut Value, name: &str) -> Option<Value> {
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    let annotations = metadata.get_mut("annotations")?.as_object_mut()?;
    let annotation = annotations.shift_remove(name)?;
    if annotations.is_empty() {
        metadata.shift_remove("annotations");
    }
    Some(annotation)
}

/// The index in the name of the file that `origin` names; `None` for a generator or a remote base.
fn index_in(origin: &Value) -> Option<usize> {
    let path = origin.as_str()?.trim_end().strip_prefix("path: ")?;
    let name = path.rsplit(['/', '\\']).next()?;
    name.strip_prefix("object-")?.strip_suffix(".yaml")?.parse().ok()
}

impl Stage<'_> {
    /// The objects in the `output` of `job`. `declaration` is the object that added to its kustomization.
    pub(crate) fn finish(
        &self,
        mut job: KustomizeJob,
        output: Result<Vec<Value>, ToolError>,
        declaration: Option<&Document>,
    ) -> Content {
        let budget = &self.files.budget;
        if budget.is_spent() {
            return Content::default();
        }
        let declaration_file = declaration.map(|document| Arc::clone(&document.file));
        if job.file.is_none() {
            job.file.clone_from(&declaration_file);
        }
        let findings = self.findings_of_original(&mut job, declaration);
        job.content.findings.extend(findings);
        let objects = match output {
            Ok(objects) => objects,
            Err(error) => {
                self.note_failure(&mut job, error);
                return job.content;
            }
        };

        // The output replaces the objects of the sources.
        job.content.unchecked.clear();
        let patches = std::mem::take(&mut job.patches);
        let inputs: Inputs = declaration_file.into_iter().chain(patches).collect();
        for object in objects {
            if budget.is_spent() {
                break;
            }
            if let Some(mut document) = self.document_for(object, &job) {
                document.inputs = self.joined_inputs(&inputs, &document.inputs);
                job.content.documents.push(document);
            }
        }
        job.content
    }

    /// `object` with the location of its source. One that a generator made is located at the kustomization.
    fn document_for(&self, mut object: Value, job: &KustomizeJob) -> Option<Document> {
        if take_annotation(&mut object, UNKNOWN_CONTENTS).is_some() {
            // This marks it as encrypted, so that it exists but its contents aren't checked.
            merge_values(&mut object, &json!({"sops": {}}));
        }
        let source = match take_annotation(&mut object, ORIGIN).as_ref().and_then(index_in) {
            Some(index) => self.origins.get(index),
            None => self.only_source_like(&object, job),
        };
        let (mut document, number) = match source {
            Some((source, number)) => (source.clone().with_value(object), *number),
            None => (Document::generated(job.file.as_ref()?, 1, object), job.number),
        };
        if document.partial.is_none() {
            document.partial = job.members.get(&number).cloned().flatten();
        }
        Some(document)
    }

    /// The one source in `job` with the kind and name of `object`. A patch that replaces all annotations removes
    /// [`ORIGIN`] too.
    fn only_source_like(&self, object: &Value, job: &KustomizeJob) -> Option<&(Document, usize)> {
        let kind = string_at(object, "/kind");
        if matches!(kind, "ConfigMap" | "Secret") {
            return None;
        }
        let mut alike = self.origins.iter().filter(|(source, number)| {
            source.kind == kind
                && job.members.contains_key(number)
                && source.name() == string_at(object, "/metadata/name")
        });
        let first = alike.next()?;
        if alike.next().is_some() { None } else { Some(first) }
    }

    /// The `patches` of a kustomization, followed by the `earlier` inputs of one of its objects.
    fn joined_inputs(&self, patches: &Inputs, earlier: &Inputs) -> Inputs {
        if earlier.is_empty() {
            return Arc::clone(patches);
        }
        let bytes = size_of_val(&**patches) + size_of_val(&**earlier);
        self.files.budget.spend_bytes(bytes);
        patches.iter().chain(earlier.iter()).cloned().collect()
    }
}
