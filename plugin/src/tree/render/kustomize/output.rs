//! Maps what kustomize prints for a copy back to the files of the tree.

use std::sync::Arc;

use gateway_shared::reports::report::Severity;
use serde_json::{Value, json};

use super::job::{KustomizeJob, ORIGIN};
use super::stage::Stage;
use crate::input::SourceFile;
use crate::tree::content::{Content, merge_values};
use crate::tree::document::Document;
use crate::tree::render::tool::ToolError;

/// The patches and values files that may have set the fields of an object.
type Inputs = Arc<[Arc<SourceFile>]>;

/// What the annotation [`ORIGIN`] says about an object.
enum Origin {
    /// The index of its source.
    Source(usize),
    /// A generator made it.
    Generated,
    /// A generator made it without some of its files.
    UnknownContents,
}

/// Removes the annotation [`ORIGIN`] from `object`.
fn take_origin(object: &mut Value) -> Origin {
    let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") else {
        return Origin::Generated;
    };
    let Some(Value::String(origin)) = annotations.shift_remove(ORIGIN) else {
        return Origin::Generated;
    };
    match origin.parse() {
        Ok(index) => Origin::Source(index),
        Err(_) => Origin::UnknownContents,
    }
}

/// Whether `document` is a Gateway, Route or policy, or may deploy one.
fn affects_routing(document: &Document) -> bool {
    document.is_of_gateway() || document.group().ends_with("fluxcd.io") || document.group() == "argoproj.io"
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
        let objects = match output {
            Ok(objects) => objects,
            Err(error) => return self.content_of_failure(job, error),
        };

        // The output replaces the objects of the sources.
        job.content.unchecked.clear();
        let inputs: Inputs = declaration_file.into_iter().chain(job.patches).collect();
        for object in objects {
            if budget.is_spent() {
                break;
            }
            if let Some(mut document) = self.document_for(object, job.file.as_ref()) {
                document.inputs = self.joined_inputs(&inputs, &document.inputs);
                job.content.documents.push(document);
            }
        }
        job.content
    }

    /// `object` with the location of its source. One that a generator made is located at `kustomization`.
    fn document_for(&self, mut object: Value, kustomization: Option<&Arc<SourceFile>>) -> Option<Document> {
        match take_origin(&mut object) {
            Origin::Source(index) => {
                if let Some(source) = self.origins.get(index) {
                    return Some(source.clone().with_value(object));
                }
            }
            // This marks it as encrypted, so that it exists but its contents aren't checked.
            Origin::UnknownContents => merge_values(&mut object, &json!({"sops": {}})),
            Origin::Generated => {}
        }
        Some(Document::generated(kustomization?, 1, object))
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

    /// The content of a `job` that kustomize can't build. Its objects stay unchecked.
    fn content_of_failure(&self, mut job: KustomizeJob, error: ToolError) -> Content {
        let name = job.file.as_ref().map(|file| file.name.clone()).unwrap_or_default();
        let why = match error {
            ToolError::NotInstalled => "neither kubectl nor kustomize is in the PATH".to_owned(),
            ToolError::Failed(message) => format!("kustomize fails: {}", self.with_tree_paths(message)),
        };

        // If the copy lacks objects, the original may well build.
        if !job.is_partial && job.content.unchecked.iter().any(affects_routing) {
            job.report(Severity::Error, why, "");
            job.content.leave_unchecked(name, "kustomize fails");
        } else {
            job.content.leave_unchecked(name, why);
        }
        job.content
    }

    /// `message` with the name of each temporary directory replaced by that of its original.
    fn with_tree_paths(&self, mut message: String) -> String {
        for (copy, name) in &self.copies {
            let absolute = copy.display().to_string();
            let relative = format!("../{}", copy.file_name().unwrap_or_default().display());
            message = message.replace(&absolute, name).replace(&relative, name);
        }
        message
    }
}
