//! Writes the copy of a kustomization, and of its bases, to the temporary directory.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_documents::pointer::{items_at, string_at, strings_at};
use gateway_findings::report::Severity;
use serde_json::{Value, json};

use super::data_generators::{DataKind, copy_generators};
use super::job::KustomizeJob;
use super::original::{Original, pick_fields};
use super::patches::{copy_patches, inline_replacements};
use crate::budget::FILE_BYTES;
use crate::content::merge_values;
use crate::document::{Document, field_name};
use crate::files::{Files, ParsedFile, Unreadable};
use crate::render::allowed::{self, Reference, UnknownField};
use crate::render::ambiguous::first_ambiguity;
use crate::render::go_yaml;
use crate::render::tool::NetworkAccess;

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
    pub(super) root: &'t Path,
    /// Whether remote bases are passed on to kustomize.
    may_download: bool,
    /// The source of each file `object-INDEX.yaml`, with the number of the kustomization that lists it.
    pub(super) origins: Vec<(Document, usize)>,
    /// The copy of each base.
    staged: BTreeMap<PathBuf, KustomizeJob>,
    /// The directories that are being written, the outermost first.
    open: Vec<PathBuf>,
    /// Each temporary directory, with the name of the tree's directory that it is a copy of.
    pub(super) copies: Vec<(PathBuf, String)>,
    /// Whether the tree is built without kustomize's load restrictor, once that is known.
    pub(super) lifts_load_restrictor: OnceCell<bool>,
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
            lifts_load_restrictor: OnceCell::new(),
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
            Some(document) => go_yaml::parse(document.source_text(), &files.budget).unwrap_or_default(),
            None => kustomization_with(resources),
        };
        if !fields.is_object() {
            job.report(Severity::Error, "the kustomization isn't a YAML mapping".to_owned(), "");
            fields = json!({});
        }
        leave_out_unknown_fields(&mut fields, &mut job);
        add_fields(&mut fields, added);
        self.note_unread_parts(&fields, file.as_ref().map_or(&[], |file| &file.documents), &mut job);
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

        let is_certain = job
            .missing
            .iter()
            .any(|reference| original.is_missing_everywhere(reference));
        job.report_missing(if is_certain { Severity::Error } else { Severity::Warning });
        job.spread_gap();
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
        let number = self.copies.len();
        self.copies.push((copy.clone(), self.files.name(directory)));

        let mut job = KustomizeJob {
            directory: copy,
            number,
            is_named: directory == self.files.directory,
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

    /// Notes what may make kustomize read more than the plugin has: validators and ambiguous YAML.
    fn note_unread_parts(&self, fields: &Value, documents: &[Document], job: &mut KustomizeJob) {
        if !items_at(fields, "/validators").is_empty() {
            job.content.has_unread_parts = true;
        }
        let Some(file) = job.file.clone() else { return };

        let has_repeated_key = documents.iter().any(|document| document.source().is_none());
        if let Some(what) = first_ambiguity(&file.text).or(has_repeated_key.then_some("a repeated key")) {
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

        // Directories stay references. Each object of a file, a generator or a chart gets a file.
        let mut documents = Vec::new();
        let mut resources = self.add_resources(original, "/resources", &mut documents, job);
        resources.extend(self.add_resources(original, "/bases", &mut documents, job));
        let components = self.add_components(original, &mut documents, job);
        for reference in strings_at(original.fields, "/generators") {
            documents.extend(purpose.generate(self, original, reference, job));
        }
        documents.extend(purpose.render_charts(original, job));
        resources.extend(self.write_objects(&documents, job)?);
        job.content.unchecked.extend(documents);

        let mut copy = pick_fields(original.fields, &allowed::plain_fields());
        for kind in [DataKind::ConfigMap, DataKind::Secret] {
            let note_outside = |reference: &str, job: &mut KustomizeJob| purpose.note_data_file_outside(reference, job);
            let generators = copy_generators(original, kind, &note_outside, job)?;
            copy.insert(kind.field().to_owned(), generators.into());
        }
        copy.insert("resources".to_owned(), resources.into());
        copy.insert("components".to_owned(), components.into());
        for field in ["configurations", "crds"] {
            copy.insert(field.to_owned(), copy_listed_files(original, field, job)?.into());
        }
        if let Some(schema) = self.copy_schema(original, job)? {
            copy.insert("openapi".to_owned(), schema);
        }
        // The original's `managedByLabel` would name this machine's build of kustomize, which may be no valid label.
        copy.insert("buildMetadata".to_owned(), json!(["originAnnotations"]));
        copy.insert("transformers".to_owned(), self.copy_transformers(original, job)?.into());
        copy.extend(copy_patches(original, job)?);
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

    /// Like [`Self::add_resources`] for `components`. What a component lacks affects all objects of `job`.
    fn add_components(
        &mut self,
        original: &Original<'_>,
        documents: &mut Vec<Document>,
        job: &mut KustomizeJob,
    ) -> Vec<String> {
        let mut references = Vec::new();
        for reference in strings_at(original.fields, "/components") {
            let Some(copy) = self.add_resource(original, reference, documents, job) else {
                job.note_gap(reference);
                continue;
            };
            references.push(copy);
            if let Ok(path) = original.resolve(reference)
                && let Some(component) = self.staged.get(&self.purpose.base_directory(path))
                && job.gap.is_none()
            {
                job.gap.clone_from(&component.gap);
            }
        }
        references
    }

    /// The field `openapi` for the copy; `None` if the original has none, or its schema can't be read.
    fn copy_schema(&self, original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<Option<Value>> {
        let Some(schema) = original.fields.get("openapi") else {
            return Ok(None);
        };
        let mut copy = pick_fields(schema, &["version"]);
        let reference = string_at(schema, "/path");
        if reference.is_empty() {
            return Ok(Some(Value::Object(copy)));
        }

        let path = match self.purpose.classify(original, reference) {
            Reference::Remote if self.may_download => {
                job.network = NetworkAccess::Allowed;
                reference.to_owned()
            }
            Reference::Remote => {
                job.reject(reference, "it is remote; to fetch it, pass --download");
                return Ok(None);
            }
            Reference::Path | Reference::Refused => match original.read_file(reference, job) {
                Some(file) => job.add_file(reference, &file.text)?,
                None => return Ok(None),
            },
        };
        copy.insert("path".to_owned(), path.into());
        Ok(Some(Value::Object(copy)))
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
                self.add_objects(original, &path, documents, job);
                None
            }
            Err(why) => {
                job.leave_out(reference, &why);
                None
            }
        }
    }

    /// Adds the documents of the file `path` to `documents`, also those that kustomize will refuse. A broken object of
    /// a kind that the plugin reads goes to the decoder instead, and so does what another tool may complete first.
    fn add_objects(&self, original: &Original<'_>, path: &Path, documents: &mut Vec<Document>, job: &mut KustomizeJob) {
        for document in self.files.documents(path) {
            self.files.budget.spend_objects(1);
            if is_kustomize_object(&document) || (original.document.is_some() && is_for_kustomize_to_judge(&document)) {
                documents.push(document);
            } else {
                job.is_partial = true;
                if document.is_template() {
                    job.note_gap(&format!("the template {}", document.file.name));
                }
                job.content.documents.push(document);
            }
        }
    }

    /// Copies the base in the directory `path`, unless it has a copy already. Returns the reference to that copy.
    fn add_base(&mut self, path: PathBuf, reference: &str, job: &mut KustomizeJob) -> Option<String> {
        let path = self.purpose.base_directory(path);
        if self.open.contains(&path) || self.open.len() > MAX_DEPTH || self.files.kustomization_in(&path).is_none() {
            job.reject(reference, "it has no kustomization, or includes itself");
            self.note_unbuildable_base(&path, reference, job);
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

    /// Notes the mistake in the base at `path`, which can't be copied. An empty directory may be a Git submodule.
    fn note_unbuildable_base(&self, path: &Path, reference: &str, job: &mut KustomizeJob) {
        let manifests = self.files.manifests_below(path);
        let cause = if self.open.iter().any(|open| open == path) {
            "includes itself"
        } else if !manifests.is_empty() && self.files.kustomization_in(path).is_none() {
            "has no kustomization"
        } else {
            return;
        };
        job.note_mistake(format!("the directory {reference} {cause}"), reference, None);
        let mut documents = manifests.iter().flat_map(|file| self.files.documents(file));
        job.names_unbuilt_routing |= documents.any(|document| affects_routing(&document));
    }

    /// Writes a file for each transformer that may run, and returns their names.
    fn copy_transformers(&self, original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<Vec<String>> {
        let mut names = Vec::new();
        for reference in strings_at(original.fields, "/transformers") {
            if let Some(text) = self.purpose.transformer(original, reference, job) {
                // Kustomize takes an inline text that it can't decode for a path or a URL, so each gets a file.
                names.push(job.add_file(reference.lines().next().unwrap_or_default(), text)?);
            }
        }
        Ok(names)
    }

    /// Writes a file for each of `documents`, and returns their names.
    fn write_objects(&mut self, documents: &[Document], job: &KustomizeJob) -> std::io::Result<Vec<String>> {
        let budget = &self.files.budget;
        let mut names = Vec::new();
        for document in documents {
            let text = match &document.rendered {
                Some(object) => format!("---\n{object}\n"),
                None => document.source_text().to_owned(),
            };
            budget.spend_bytes(FILE_BYTES + text.len());
            if budget.is_spent() {
                break;
            }
            let name = format!("object-{}.yaml", self.origins.len());
            std::fs::write(job.directory.join(&name), text)?;
            self.origins.push((document.clone(), job.number));
            names.push(name);
        }
        Ok(names)
    }
}

/// Removes the fields that are unknown or have the wrong type, since they could name a file or a URL.
fn leave_out_unknown_fields(fields: &mut Value, job: &mut KustomizeJob) {
    for UnknownField { path, sample } in allowed::take_unknown_fields(fields) {
        job.reject(&format!("`{path}`"), "the field is unknown or has the wrong type");
        job.note_mistake(
            format!("kustomize refuses `{path}`"),
            &format!("{}:", field_name(&path)),
            Some(sample),
        );
    }
    if !items_at(fields, "/helmChartInflationGenerator").is_empty() {
        job.reject(
            "`helmChartInflationGenerator`",
            "its charts aren't rendered; use `helmCharts`",
        );
    }
}

/// Whether `document` is a Gateway, Route or policy, or may deploy one.
pub(super) fn affects_routing(document: &Document) -> bool {
    document.is_of_gateway() || document.group().ends_with("fluxcd.io") || document.group() == "argoproj.io"
}

/// Whether only kustomize can report on `document`, which is no valid object.
fn is_for_kustomize_to_judge(document: &Document) -> bool {
    let is_for_decoder = document.is_named || document.known_kind().is_some() || affects_routing(document);
    let text = document.source_text();
    !is_for_decoder && !document.is_template() && !text.contains("ENC[") && !text.contains("${")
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

/// Copies the files in the list `field`, and returns their new names.
fn copy_listed_files(original: &Original<'_>, field: &str, job: &mut KustomizeJob) -> std::io::Result<Vec<String>> {
    let mut names = Vec::new();
    for reference in strings_at(original.fields, &format!("/{field}")) {
        if let Some(file) = original.read_file(reference, job) {
            names.push(job.add_file(reference, &file.text)?);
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
