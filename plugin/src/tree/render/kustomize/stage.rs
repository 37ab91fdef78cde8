//! Writes the copy of a kustomization, and of its bases, to the temporary directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_shared::reports::report::Severity;
use serde_json::{Value, json};

use super::data_generators::{DataKind, copy_generators};
use super::job::{KustomizeJob, ORIGIN};
use super::original::{Original, pick_fields};
use super::patches::{inline_patches, inline_replacements};
use crate::tree::budget::FILE_BYTES;
use crate::tree::content::merge_values;
use crate::tree::document::{Document, items_at, string_at, strings_at};
use crate::tree::files::{Files, ParsedFile, Unreadable};
use crate::tree::render::allowed::{self, Reference};
use crate::tree::render::ambiguous::first_ambiguity;
use crate::tree::render::sandbox::NetworkAccess;

/// How deeply kustomizations may be nested.
const MAX_DEPTH: usize = 64;

/// Why copies are written: for kustomize to build them, or to check their originals. It has the steps that differ.
pub(crate) trait Purpose {
    /// Handles the kustomization file `name`, which can't be read.
    fn note_unreadable(&self, name: &str, why: &Unreadable, job: &mut KustomizeJob);

    /// Handles the file `name`, which has `what`: YAML that kustomize may read differently.
    fn note_ambiguity(&self, name: &str, what: &str, job: &mut KustomizeJob);

    /// What an entry of `resources`, `bases` or `components` names.
    fn classify(&self, original: &Original<'_>, reference: &str) -> Reference;

    /// The directory that the references of the base at `path` start at.
    fn base_directory(&self, path: PathBuf) -> PathBuf;

    /// Handles an entry of `generators`, and returns the objects that stand for its output.
    fn generate(
        &self,
        stage: &mut Stage<'_>,
        original: &Original<'_>,
        reference: &str,
        job: &mut KustomizeJob,
    ) -> Vec<Document>;

    /// The objects of `helmCharts`.
    fn render_charts(&self, original: &Original<'_>, job: &mut KustomizeJob) -> Vec<Document>;

    /// Handles the file `reference` of a ConfigMap or Secret generator, which is outside the tree.
    fn note_data_file_outside(&self, reference: &str, job: &mut KustomizeJob);

    /// Handles an entry of `transformers`, and returns its text if the copy gets it.
    fn transformer(&self, original: &Original<'_>, reference: &str, job: &mut KustomizeJob) -> Option<String>;
}

/// Writes kustomizations to the temporary directory.
pub(crate) struct Stage<'t> {
    pub(super) files: &'t Files,
    purpose: &'t dyn Purpose,
    root: &'t Path,
    /// Whether remote bases are passed on to kustomize.
    may_download: bool,
    /// The source of each object, by its [`ORIGIN`].
    pub(super) origins: Vec<Document>,
    /// The copy of each base.
    staged: BTreeMap<PathBuf, KustomizeJob>,
    /// The directories that are being written, the outermost first.
    open: Vec<PathBuf>,
    /// Each temporary directory, with the name of the tree's directory that it is a copy of.
    pub(super) copies: Vec<(PathBuf, String)>,
}

impl<'t> Stage<'t> {
    pub(crate) fn new(files: &'t Files, purpose: &'t dyn Purpose, root: &'t Path, may_download: bool) -> Self {
        Self {
            files,
            purpose,
            root,
            may_download,
            origins: Vec::new(),
            staged: BTreeMap::new(),
            open: Vec::new(),
            copies: Vec::new(),
        }
    }

    /// Prepares `directory`, with the fields that Flux or Argo CD add to its kustomization. If it has none, one is made
    /// that lists `resources`.
    pub(crate) fn prepare(&mut self, directory: &Path, resources: &[PathBuf], added: &Value) -> KustomizeJob {
        let files = self.files;
        let mut job = self.new_job(directory);
        let file = self.read_kustomization(directory, &mut job);
        let document = file.as_ref().and_then(|file| file.documents.first());

        let mut fields = match document {
            Some(document) => document.value().clone(),
            None => kustomization_with(resources),
        };
        if !fields.is_object() {
            job.report(Severity::Error, "the kustomization isn't a YAML mapping".to_owned(), "");
        }
        add_fields(&mut fields, added);
        self.note_unread_parts(&fields, &mut job);
        files.budget.spend_bytes(FILE_BYTES);
        files.budget.spend_value(&fields);

        let original = Original {
            files,
            directory,
            fields: &fields,
            document,
        };
        self.open.push(directory.to_path_buf());
        let result = self.write_copy(&original, &mut job);
        self.open.pop();

        job.report_missing();
        if let Err(error) = result {
            job.content
                .leave_unchecked(files.name(directory), format!("the copy failed: {error}"));
        }
        job
    }

    /// An empty job for `directory`, with a temporary directory of its own.
    fn new_job(&mut self, directory: &Path) -> KustomizeJob {
        // With the final dash, no name is the start of another, so each can be replaced in the messages of kustomize.
        let copy = self.root.join(format!("kustomization-{}-", self.copies.len()));
        self.copies.push((copy.clone(), self.files.name(directory)));

        let mut job = KustomizeJob {
            directory: copy,
            ..KustomizeJob::default()
        };
        job.content.used.insert(directory.to_path_buf());
        job
    }

    /// The kustomization file of `directory`, which becomes the file of `job`; `None` if none can be read.
    fn read_kustomization(&self, directory: &Path, job: &mut KustomizeJob) -> Option<Arc<ParsedFile>> {
        let path = self.files.kustomization_in(directory)?;
        job.content.used.insert(path.clone());
        match self.files.read(&path) {
            Ok(file) => {
                job.file = Some(Arc::clone(&file.source));
                job.patches.push(Arc::clone(&file.source));
                Some(file)
            }
            Err(why) => {
                self.purpose.note_unreadable(&self.files.name(&path), &why, job);
                None
            }
        }
    }

    /// Notes what may make kustomize read more than the plugin has: validators, unknown fields and ambiguous YAML.
    fn note_unread_parts(&self, fields: &Value, job: &mut KustomizeJob) {
        if !items_at(fields, "/validators").is_empty() {
            job.content.has_unread_parts = true;
        }
        let Some(file) = job.file.clone() else { return };

        if let Value::Object(fields) = fields {
            for name in fields.keys().filter(|name| !allowed::is_kustomization_field(name)) {
                job.content.has_unread_parts = true;
                job.content
                    .leave_unchecked(format!("`{name}` of {}", file.name), "the field is unknown");
            }
        }
        if let Some(what) = first_ambiguity(&file.text) {
            job.content.has_unread_parts = true;
            self.purpose.note_ambiguity(&file.name, what, job);
        }
    }

    /// Writes the copy of `original` to the directory of `job`.
    ///
    /// The order of the steps matters: generators and patches adapt to what earlier steps have left out.
    fn write_copy(&mut self, original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<()> {
        let purpose = self.purpose;
        std::fs::create_dir_all(&job.directory)?;

        // Directories stay references. The objects of all files, generators and charts go into one file.
        let mut documents = Vec::new();
        let mut resources = self.add_resources(original, "/resources", &mut documents, job);
        resources.extend(self.add_resources(original, "/bases", &mut documents, job));
        let components = self.add_resources(original, "/components", &mut documents, job);
        for reference in strings_at(original.fields, "/generators") {
            documents.extend(purpose.generate(self, original, reference, job));
        }
        documents.extend(purpose.render_charts(original, job));
        resources.push(job.add_file(self.annotated(&documents))?);
        job.content.unchecked.extend(documents);

        let mut copy = pick_fields(original.fields, &allowed::plain_fields());
        for kind in [DataKind::ConfigMap, DataKind::Secret] {
            let note_outside = |reference: &str, job: &mut KustomizeJob| purpose.note_data_file_outside(reference, job);
            let generators = copy_generators(original, kind, &note_outside, job)?;
            copy.insert(kind.field().to_owned(), generators.into());
        }
        copy.insert("resources".to_owned(), resources.into());
        copy.insert("components".to_owned(), components.into());
        copy.insert("configurations".to_owned(), copy_configurations(original, job)?.into());
        copy.insert("transformers".to_owned(), self.copy_transformers(original, job)?.into());
        copy.insert("patches".to_owned(), inline_patches(original, job).into());
        copy.insert("replacements".to_owned(), inline_replacements(original, job).into());
        move_releases(original, job);

        let copy = Value::Object(copy);
        if let Some(path) = allowed::unknown_in_copy(&copy) {
            let name = self.files.name(original.directory);
            job.refusal = Some(format!("`{path}` in {name} is unknown or has the wrong type"));
            return Ok(());
        }
        std::fs::write(job.directory.join("kustomization.yaml"), copy.to_string())
    }

    /// Calls [`Self::add_resource`] for each entry of the list at `pointer`, and returns that list for the copy.
    fn add_resources(
        &mut self,
        original: &Original<'_>,
        pointer: &str,
        documents: &mut Vec<Document>,
        job: &mut KustomizeJob,
    ) -> Vec<String> {
        let mut references = Vec::new();
        for reference in strings_at(original.fields, pointer) {
            references.extend(self.add_resource(original, reference, documents, job));
        }
        references
    }

    /// Adds the objects of the file `reference` to `documents`. For a directory or a URL, returns the copy's reference.
    pub(super) fn add_resource(
        &mut self,
        original: &Original<'_>,
        reference: &str,
        documents: &mut Vec<Document>,
        job: &mut KustomizeJob,
    ) -> Option<String> {
        if self.files.budget.is_spent() {
            return None;
        }
        match self.purpose.classify(original, reference) {
            Reference::Path => {}
            Reference::Remote if self.may_download => {
                job.network = NetworkAccess::Allowed;
                return Some(reference.to_owned());
            }
            Reference::Remote => {
                job.is_partial = true;
                job.content.remote.insert(reference.to_owned());
                return None;
            }
            Reference::Refused => {
                let why = "it is no plain HTTP, HTTPS or SSH URL, and could name a path outside the tree";
                job.reject(reference, why);
                return None;
            }
        }

        match original.resolve(reference) {
            Ok(path) if path.is_dir() => self.add_base(path, reference, job),
            Ok(path) => {
                original.read_file(reference, job)?;
                self.add_objects(&path, documents, job);
                None
            }
            Err(why) => {
                job.leave_out(reference, &why);
                None
            }
        }
    }

    /// Adds the objects of the file `path` to `documents`. What kustomize would refuse goes to the decoder instead.
    fn add_objects(&self, path: &Path, documents: &mut Vec<Document>, job: &mut KustomizeJob) {
        for document in self.files.documents(path) {
            self.files.budget.spend_objects(1);
            if is_kustomize_object(&document) {
                documents.push(document);
            } else {
                job.is_partial = true;
                job.content.documents.push(document);
            }
        }
    }

    /// Copies the base in the directory `path`, unless it has a copy already. Returns the reference to that copy.
    fn add_base(&mut self, path: PathBuf, reference: &str, job: &mut KustomizeJob) -> Option<String> {
        let path = self.purpose.base_directory(path);
        if self.open.contains(&path) || self.open.len() > MAX_DEPTH || self.files.kustomization_in(&path).is_none() {
            job.reject(reference, "it has no kustomization, or includes itself");
            return None;
        }

        let base = match self.staged.get(&path) {
            Some(base) => base.clone(),
            None => self.prepare(&path, &[], &Value::Null),
        };
        base.spend_as_base(&self.files.budget);
        if self.files.budget.is_spent() {
            return None;
        }
        self.staged.entry(path).or_insert_with(|| base.clone());

        let reference_to_copy = format!("../{}", base.directory.file_name()?.display());
        job.include(base);
        Some(reference_to_copy)
    }

    /// Writes a file for each transformer that may run, and returns their names.
    fn copy_transformers(&self, original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<Vec<String>> {
        let mut names = Vec::new();
        for reference in strings_at(original.fields, "/transformers") {
            if let Some(text) = self.purpose.transformer(original, reference, job) {
                // Kustomize takes an inline text that it can't decode for a path or a URL, so each gets a file.
                names.push(job.add_file(text)?);
            }
        }
        Ok(names)
    }

    /// The text of `documents` without the CRDs, each object with its [`ORIGIN`].
    fn annotated(&mut self, documents: &[Document]) -> String {
        let budget = &self.files.budget;
        let mut text = String::new();
        for document in documents {
            if budget.is_spent() {
                break;
            }
            if document.kind == "CustomResourceDefinition" {
                continue;
            }
            for mut object in objects_in(document) {
                let origin = self.origins.len().to_string();
                merge_values(&mut object, &json!({"metadata": {"annotations": {ORIGIN: origin}}}));
                self.origins.push(document.clone());

                let copy = format!("---\n{object}\n");
                budget.spend_bytes(size_of::<Document>() + copy.len());
                text.push_str(&copy);
            }
        }
        text
    }
}

/// The kustomization for a directory that has none.
fn kustomization_with(resources: &[PathBuf]) -> Value {
    let paths: Vec<_> = resources.iter().map(|path| path.to_string_lossy()).collect();
    json!({"resources": paths})
}

/// Adds the fields of Flux or Argo CD to `kustomization`. Lists are appended, and other values are merged.
fn add_fields(kustomization: &mut Value, added: &Value) {
    let Value::Object(added) = added else { return };
    for (name, value) in added {
        let value = match value {
            Value::Array(more) => {
                let mut items = items_at(kustomization, &format!("/{name}")).to_vec();
                items.extend_from_slice(more);
                Value::Array(items)
            }
            other => other.clone(),
        };
        merge_values(kustomization, &json!({name: value}));
    }
}

/// Whether kustomize accepts `document` as a resource. A CRD is large, so it isn't parsed for its name.
fn is_kustomize_object(document: &Document) -> bool {
    document.is_manifest()
        && (document.kind == "CustomResourceDefinition"
            || !document.name().is_empty()
            || document.kind.ends_with("List"))
}

/// The items of `document` if it is a list, or else its one object.
fn objects_in(document: &Document) -> Vec<Value> {
    let value = document.read_value();
    match value.get("items") {
        Some(Value::Array(items)) if document.kind.ends_with("List") => items.clone(),
        _ => vec![value.into_owned()],
    }
}

/// Copies the files of `configurations`, and returns their new names.
fn copy_configurations(original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<Vec<String>> {
    let mut names = Vec::new();
    for reference in strings_at(original.fields, "/configurations") {
        if let Some(file) = original.read_file(reference, job) {
            names.push(job.add_file(&file.text)?);
        }
    }
    Ok(names)
}

/// Moves the releases of `job` to the `namespace` of `original`. Like the objects of a chart, its release is in the
/// namespace of the outermost kustomization.
fn move_releases(original: &Original<'_>, job: &mut KustomizeJob) {
    let namespace = string_at(original.fields, "/namespace");
    if namespace.is_empty() {
        return;
    }
    for release in &mut job.content.releases {
        original.files.budget.spend_bytes(namespace.len());
        namespace.clone_into(&mut release.namespace);
    }
}
