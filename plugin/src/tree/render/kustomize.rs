//! Builds kustomizations with kustomize.
//!
//! Kustomize doesn't get the tree. Each kustomization is written again to a temporary directory, from a list of allowed
//! fields, with copies of the files that it names. So it can't read outside the tree, fetch a remote base or run a
//! plugin. The copies also carry the location of each object.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use gateway_shared::reports::findings::BUILD_FAILS;
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use gateway_shared::reports::words::list;
use gateway_shared::resources::decode;
use serde_json::{Map, Value, json};

use super::allowed::{self, Reference};
use super::ambiguous::first_ambiguity;
use super::helm::Charts;
use super::sandbox::NetworkAccess;
use super::tool::{self, ToolError};
use crate::input::SourceFile;
use crate::tree::budget::{FILE_BYTES, RenderBudget, VALUE_BYTES, value_bytes};
use crate::tree::content::{Chart, Content, Release, merge_values};
use crate::tree::document::{Document, first_set, items, parse, parse_within, text};
use crate::tree::files::{Files, Unreadable};

/// The annotation with the index of an object's source.
const ORIGIN: &str = "kubectl-gateway.io/origin";

/// The fields that list files and directories with objects.
pub(crate) const RESOURCE_FIELDS: [&str; 3] = ["/resources", "/bases", "/components"];

/// How deeply kustomizations may be nested.
const MAX_DEPTH: usize = 64;

/// A kustomization in the temporary directory.
#[derive(Clone, Default)]
pub(crate) struct KustomizeJob {
    directory: PathBuf,
    /// The file that a failure is reported at.
    file: Option<Arc<SourceFile>>,
    /// The objects of its sources are in `unchecked`, and files that only the decoder can report on in `documents`.
    content: Content,
    /// Its patches, the outermost first.
    patches: Vec<Arc<SourceFile>>,
    /// Whether objects were left out, so that a failure may not be the kustomization's.
    is_partial: bool,
    /// The files and directories that it names, and that don't exist.
    missing: Vec<String>,
    /// The names of the ConfigMaps and Secrets that it generates.
    generated: BTreeSet<String>,
    /// The network is allowed only if it has a remote base to download.
    network: NetworkAccess,
    /// Why kustomize isn't run: it, or one of its bases, has a field that isn't allowed.
    refusal: Option<String>,
}

/// Why kustomize may not get a directory of the tree itself.
pub(crate) enum Violation {
    NoKustomization,
    /// It needs a download from this URL.
    Remote(String),
    /// It leaves the tree, or has a part that isn't allowed.
    NotAllowed(String),
}

/// Writes kustomizations to the temporary directory.
pub(crate) struct Stage<'t> {
    files: &'t Files,
    charts: &'t Charts<'t>,
    root: &'t Path,
    /// Whether remote bases are passed on to kustomize.
    may_download: bool,
    /// Whether the copy is only made to [check](Self::check) the original.
    is_check: bool,
    /// The source of each object, by its [`ORIGIN`].
    origins: Vec<Document>,
    staged: BTreeMap<PathBuf, KustomizeJob>,
    /// The directories that are being written, the outermost first.
    open: Vec<PathBuf>,
    /// The directory of the tree for each temporary one.
    sources: Vec<(PathBuf, String)>,
}

/// Runs `kubectl kustomize`, or `kustomize build` where there is no kubectl.
pub(crate) fn build(directory: &Path, network: NetworkAccess, budget: &RenderBudget) -> Result<String, ToolError> {
    let run = |program, verb| tool::render(Command::new(program).arg(verb).arg(directory), network, budget);
    match run("kubectl", "kustomize") {
        Err(ToolError::NotInstalled) => run("kustomize", "build"),
        other => other,
    }
}

/// Whether `reference` is a URL that kustomize may download.
pub(crate) fn is_remote(reference: &str) -> bool {
    Reference::of(reference) == Reference::Remote
}

fn pick(value: &Value, fields: &[&str]) -> Map<String, Value> {
    fields
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), value.get(name)?.clone())))
        .collect()
}

fn strings<'v>(value: &'v Value, pointer: &str) -> impl Iterator<Item = &'v str> + use<'v> {
    items(value, pointer).iter().filter_map(Value::as_str)
}

impl<'t> Stage<'t> {
    pub(crate) fn new(files: &'t Files, charts: &'t Charts<'t>, root: &'t Path, may_download: bool) -> Self {
        let (origins, staged, open, sources) = Default::default();
        Self {
            files,
            charts,
            root,
            may_download,
            is_check: false,
            origins,
            staged,
            open,
            sources,
        }
    }

    /// Checks that a copy of the kustomization in `directory` would leave nothing out. Runs no tool.
    pub(crate) fn check(mut self, directory: &Path) -> Result<(), Violation> {
        if self.files.kustomization_in(directory).is_none() {
            return Err(Violation::NoKustomization);
        }
        self.is_check = true;
        let KustomizeJob { content, refusal, .. } = self.prepare(directory, &[], &Value::Null);
        if let Some((why, what)) = content.not_checked.first() {
            return Err(Violation::NotAllowed(format!("{what}: {why}")));
        }
        if let Some(why) = refusal {
            return Err(Violation::NotAllowed(why));
        }
        if content.has_unread_parts {
            return Err(Violation::NotAllowed("validators aren't run".to_owned()));
        }
        if let Some(error) = content
            .findings
            .iter()
            .find(|finding| finding.severity == Severity::Error)
        {
            return Err(Violation::NotAllowed(format!("{}: {}", error.object.name, error.cause)));
        }
        match content.remote.first() {
            Some(url) => Err(Violation::Remote(url.clone())),
            None => Ok(()),
        }
    }

    /// Prepares `directory`, with the fields that Flux or Argo CD add to its kustomization. If it has none, one is made
    /// that lists `resources`.
    pub(crate) fn prepare(&mut self, directory: &Path, resources: &[PathBuf], added: &Value) -> KustomizeJob {
        let path = self.files.kustomization_in(directory);
        let file = path.as_ref().and_then(|path| self.files.read(path).ok());
        let written = file.as_ref().and_then(|file| file.documents.first());
        let mut kustomization = written.map_or_else(
            || json!({"resources": resources.iter().map(|it| it.to_string_lossy()).collect::<Vec<_>>()}),
            |it| it.value().clone(),
        );
        for (field, value) in added.as_object().into_iter().flatten() {
            let all = [items(&kustomization, &format!("/{field}")), items(value, "")].concat();
            merge_values(
                &mut kustomization,
                &json!({field: if value.is_array() { all.into() } else { value.clone() }}),
            );
        }
        let mut job = KustomizeJob {
            directory: self.root.join(format!("kustomization-{}-", self.sources.len())),
            file: file.as_ref().map(|it| Arc::clone(&it.source)),
            ..KustomizeJob::default()
        };
        self.sources.push((job.directory.clone(), self.files.name(directory)));
        if let Some(path) = &path
            && let Err(why) = self.files.read(path)
            && (why == Unreadable::Outside || self.is_check)
        {
            job.leave_out(&self.files.name(path), &why);
        }
        job.content
            .used
            .extend(path.into_iter().chain([directory.to_path_buf()]));
        job.patches.extend(job.file.clone());
        if written.is_some_and(|it| !it.value().is_object()) {
            job.problem(Severity::Error, "the kustomization isn't a YAML mapping".to_owned(), "");
        }
        Self::note_unread_fields(&kustomization, &mut job);
        if let Some(file) = &file {
            self.note_ambiguity(&file.source.name, &file.source.text, &mut job);
        }
        self.files.budget.spend_bytes(FILE_BYTES);
        self.files.budget.spend_value(&kustomization);
        self.open.push(directory.to_path_buf());
        let written = self.write(directory, &kustomization, written, &mut job);
        self.open.pop();
        if let Some(first) = job.missing.first().cloned() {
            let verb = if job.missing.len() == 1 { "doesn't" } else { "don't" };
            job.problem(
                Severity::Warning,
                format!("{} {verb} exist", list(&job.missing, "and")),
                &first,
            );
        }
        if let Err(error) = written {
            job.content
                .leave_unchecked(self.files.name(directory), format!("the copy failed: {error}"));
        }
        job
    }

    /// Notes the fields of `kustomization` that kustomize doesn't get.
    fn note_unread_fields(kustomization: &Value, job: &mut KustomizeJob) {
        job.content.has_unread_parts |= !items(kustomization, "/validators").is_empty();
        let (Some(fields), Some(file)) = (kustomization.as_object(), &job.file) else {
            return;
        };
        for name in fields.keys().filter(|name| !allowed::is_kustomization_field(name)) {
            job.content.has_unread_parts = true;
            job.content
                .leave_unchecked(format!("`{name}` of {}", file.name), "the field is unknown");
        }
    }

    /// Keeps kustomize from getting the original of `text` if it may read that differently.
    fn note_ambiguity(&self, name: &str, text: &str, job: &mut KustomizeJob) {
        let Some(what) = first_ambiguity(text) else { return };
        job.content.has_unread_parts = true;
        if self.is_check {
            job.content.leave_unchecked(
                name.to_owned(),
                format!("it has {what}, which kustomize may read differently"),
            );
        }
    }

    fn write(
        &mut self,
        base: &Path,
        source: &Value,
        written: Option<&Document>,
        job: &mut KustomizeJob,
    ) -> std::io::Result<()> {
        let budget = &*self.files.budget;
        std::fs::create_dir_all(&job.directory)?;
        let mut result = pick(source, &allowed::plain_fields());
        let mut documents = Vec::new();
        let mut resources = Vec::new();
        let mut components = Vec::new();
        for pointer in RESOURCE_FIELDS {
            let own = if pointer == "/components" {
                &mut components
            } else {
                &mut resources
            };
            own.extend(strings(source, pointer).filter_map(|it| self.resource(base, it, &mut documents, job)));
        }
        for reference in strings(source, "/generators") {
            if self.is_check {
                self.check_built_in(base, reference, job);
            } else {
                self.generator(base, reference, &mut documents, job);
            }
        }
        for (chart, written) in items(source, "/helmCharts")
            .iter()
            .filter_map(|chart| Some((chart, written?)))
        {
            // Kustomize itself refuses charts.
            if budget.is_spent() || self.is_check {
                break;
            }
            let release = self.release(base, source, chart, written);
            release.spend_copy(budget);
            let helm = self.charts.prepare(release);
            let output = helm.run(budget);
            job.is_partial |= output.is_err();
            let mut content = self.charts.finish(helm, output);
            documents.append(&mut content.documents);
            job.content.extend(content);
        }
        resources.push(job.add_file(self.annotated(&documents))?);
        job.content.unchecked.extend(documents);
        for field in ["configMapGenerator", "secretGenerator"] {
            let entries = items(source, &format!("/{field}"))
                .iter()
                .map(|it| self.data_generator(base, field, it, job));
            result.insert(field.to_owned(), entries.collect::<std::io::Result<_>>()?);
        }
        let configurations: Vec<_> = strings(source, "/configurations")
            .filter_map(|it| self.file(base, it, job))
            .collect();
        let configurations = configurations
            .iter()
            .map(|it| job.add_file(&it.text))
            .collect::<Result<Vec<_>, _>>()?;
        let mut transformers = Vec::new();
        for reference in strings(source, "/transformers") {
            if self.is_check {
                self.check_built_in(base, reference, job);
            } else if let Some(copy) = self.transformer(base, reference, job) {
                // Kustomize takes an inline text that it can't decode for a path or a URL, so each gets a file.
                transformers.push(job.add_file(copy)?);
            }
        }
        let lists = json!({
            "resources": resources,
            "components": components,
            "configurations": configurations,
            "transformers": transformers,
            "patches": self.patches(base, source, job),
            "replacements": self.replacements(base, source, job),
        });
        result.extend(lists.as_object().cloned().unwrap_or_default());
        // Like the objects of a chart, its release is in the namespace of the outermost kustomization.
        for release in job
            .content
            .releases
            .iter_mut()
            .filter(|_| !text(source, "/namespace").is_empty())
        {
            budget.spend_bytes(text(source, "/namespace").len());
            text(source, "/namespace").clone_into(&mut release.namespace);
        }
        let result = Value::Object(result);
        if let Some(path) = allowed::unknown_in_copy(&result) {
            job.refusal = Some(format!(
                "`{path}` in {} is unknown or has the wrong type",
                self.files.name(base)
            ));
            return Ok(());
        }
        std::fs::write(job.directory.join("kustomization.yaml"), result.to_string())
    }

    /// The file that `reference` names. If it can't be read, `job` says why.
    fn file(&self, base: &Path, reference: &str, job: &mut KustomizeJob) -> Option<Arc<SourceFile>> {
        let file = self
            .files
            .resolve(base, reference)
            .and_then(|path| self.files.read(&path));
        let source = file.map_err(|why| job.leave_out(reference, &why)).ok()?.source.clone();
        job.content.used.extend(source.path.clone());
        // Each reference makes a copy.
        self.files.budget.spend_bytes(VALUE_BYTES + source.text.len());
        (!self.files.budget.is_spent()).then_some(source)
    }

    /// Adds the objects of a file to `documents`, or returns the reference to the copy of a directory.
    fn resource(
        &mut self,
        base: &Path,
        reference: &str,
        documents: &mut Vec<Document>,
        job: &mut KustomizeJob,
    ) -> Option<String> {
        let budget = &*self.files.budget;
        match Reference::of(reference) {
            _ if budget.is_spent() => return None,
            Reference::Path => {}
            // Kustomize reads a local path for a URL that it can't parse.
            Reference::Remote if self.is_check && base.join(reference).exists() => {}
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
                job.leave_out(reference, &Unreadable::Invalid(why.to_owned()));
                return None;
            }
        }
        let path = self
            .files
            .resolve(base, reference)
            .map_err(|why| job.leave_out(reference, &why))
            .ok()?;
        if !path.is_dir() {
            self.file(base, reference, job)?;
            for document in self.files.documents(&path) {
                budget.spend_objects(1);
                if document.is_manifest()
                    && (document.kind == "CustomResourceDefinition"
                        || !document.name().is_empty()
                        || document.kind.ends_with("List"))
                {
                    documents.push(document);
                } else {
                    job.is_partial = true;
                    job.content.documents.push(document);
                }
            }
            return None;
        }
        // In the original, the references of a linked directory start at the link's target.
        let path = if self.is_check {
            path.canonicalize().unwrap_or(path)
        } else {
            path
        };
        if self.open.contains(&path) || self.open.len() > MAX_DEPTH || self.files.kustomization_in(&path).is_none() {
            job.leave_out(
                reference,
                &Unreadable::Invalid("it has no kustomization, or includes itself".to_owned()),
            );
            return None;
        }
        let inner = self
            .staged
            .get(&path)
            .cloned()
            .unwrap_or_else(|| self.prepare(&path, &[], &Value::Null));
        inner.content.spend_copy(budget);
        // Kustomize builds a base again for each reference, also one without objects.
        budget.spend_objects(inner.patches.len());
        budget.spend_bytes(inner.generated.iter().map(|name| VALUE_BYTES + name.len()).sum());
        if budget.is_spent() {
            return None;
        }
        self.staged.entry(path).or_insert_with(|| inner.clone());
        if inner.network == NetworkAccess::Allowed {
            job.network = NetworkAccess::Allowed;
        }
        job.refusal = job.refusal.take().or(inner.refusal);
        job.content.extend(inner.content);
        job.patches.extend(inner.patches);
        job.generated.extend(inner.generated);
        job.is_partial |= inner.is_partial;
        Some(format!("../{}", inner.directory.file_name()?.display()))
    }

    /// A generator is a plugin, which isn't run. The files of KSOPS are Secrets whose names can be read.
    fn generator(&mut self, base: &Path, reference: &str, documents: &mut Vec<Document>, job: &mut KustomizeJob) {
        let path = self.files.resolve(base, reference).ok();
        let configurations = path.as_ref().map(|path| self.files.documents(path)).unwrap_or_default();
        job.content.used.extend(path);
        job.content.has_unread_parts = true;
        if configurations.is_empty() || configurations.iter().any(|it| it.kind != "ksops") {
            job.leave_out(reference, &Unreadable::Invalid("plugins aren't run".to_owned()));
        }
        for configuration in configurations.iter().filter(|it| it.kind == "ksops") {
            strings(configuration.value(), "/files").for_each(|it| drop(self.resource(base, it, documents, job)));
            self.files
                .budget
                .spend_objects(items(configuration.value(), "/secretFrom").len());
            self.files.budget.spend_value(configuration.value());
            let secrets = items(configuration.value(), "/secretFrom")
                .iter()
                .filter_map(|it| it.get("metadata"));
            let secrets = secrets.map(|it| json!({"apiVersion": "v1", "kind": "Secret", "metadata": it, "sops": {}}));
            documents
                .extend(secrets.map(|secret| Document::generated(&configuration.file, configuration.line, secret)));
        }
    }

    /// The text of the transformers in `reference`, if they are built in and have only allowed fields.
    fn transformer(&self, base: &Path, reference: &str, job: &mut KustomizeJob) -> Option<String> {
        let written = if reference.contains('\n') {
            reference.to_owned()
        } else {
            self.file(base, reference, job)?.text.clone()
        };
        let mut copy = String::new();
        for document in decode::documents(&written) {
            let parsed = parse_within(document.text, &self.files.budget).ok_or_else(|| "it isn't YAML".to_owned());
            match parsed.and_then(|it| allowed::transformer(&it)) {
                Ok(transformer) => copy.push_str(&format!("---\n{transformer}\n")),
                Err(why) => {
                    job.leave_out(reference.lines().next().unwrap_or_default(), &Unreadable::Invalid(why));
                    return None;
                }
            }
        }
        Some(copy)
    }

    /// Checks that the generators or transformers in `reference` are built in, and name only files of the tree.
    fn check_built_in(&self, base: &Path, reference: &str, job: &mut KustomizeJob) {
        let written = if reference.contains('\n') {
            reference.to_owned()
        } else {
            let Some(file) = self.file(base, reference, job) else {
                return;
            };
            file.text.clone()
        };
        let name = reference.lines().next().unwrap_or_default();
        self.note_ambiguity(name, &written, job);
        for document in decode::documents(&written) {
            let parsed = parse_within(document.text, &self.files.budget).ok_or_else(|| "it isn't YAML".to_owned());
            let paths = match parsed.and_then(allowed::files_of_built_in) {
                Ok(paths) => paths,
                Err(why) => return job.leave_out(name, &Unreadable::Invalid(why)),
            };
            for path in paths {
                if let Err(why) = self.files.resolve(base, &path) {
                    job.leave_out(name, &Unreadable::Invalid(format!("it names {path}: {why}")));
                }
            }
        }
    }

    /// All patches, inline.
    fn patches(&self, base: &Path, source: &Value, job: &mut KustomizeJob) -> Vec<Value> {
        let legacy = strings(source, "/patchesStrategicMerge").chain(strings(source, "/patches"));
        let legacy: Vec<_> = legacy
            .map(|it| {
                if it.contains('\n') {
                    json!({"patch": it})
                } else {
                    json!({"path": it})
                }
            })
            .collect();
        let mut all = Vec::new();
        for entry in legacy
            .iter()
            .chain(items(source, "/patches"))
            .chain(items(source, "/patchesJson6902"))
        {
            let file = entry
                .get("path")
                .and_then(Value::as_str)
                .and_then(|path| self.file(base, path, job));
            let patch = file.as_ref().map_or(text(entry, "/patch"), |file| &file.text);
            for document in decode::documents(patch) {
                // Each document gets a copy of the entry's target.
                self.files
                    .budget
                    .spend_bytes(VALUE_BYTES + entry.get("target").map_or(0, value_bytes));
                self.files
                    .budget
                    .spend_bytes(entry.get("options").map_or(0, value_bytes));
                if self.files.budget.is_spent() {
                    return all;
                }
                let mut inline = pick(entry, &["target", "options"]);
                // Without a target, kustomize fails if the object is one of those that were left out.
                if let Some(value) = (job.is_partial && !inline.contains_key("target"))
                    .then(|| parse(document.text))
                    .flatten()
                {
                    inline.insert(
                        "target".to_owned(),
                        json!({"kind": text(&value, "/kind"), "name": text(&value, "/metadata/name")}),
                    );
                }
                inline.insert("patch".to_owned(), document.text.into());
                all.push(Value::Object(inline));
            }
            job.patches.splice(0..0, file);
        }
        all
    }

    /// All replacements, inline.
    fn replacements(&self, base: &Path, source: &Value, job: &mut KustomizeJob) -> Vec<Value> {
        let each = items(source, "/replacements").iter().flat_map(|entry| {
            let file = entry
                .get("path")
                .and_then(Value::as_str)
                .map(|path| parse_within(&self.file(base, path, job)?.text, &self.files.budget));
            match file {
                Some(Some(Value::Array(several))) => several,
                Some(one) => one.into_iter().collect(),
                None => vec![entry.clone()],
            }
        });
        each.map(|it| Value::Object(pick(&it, &["source", "sourceValue", "targets"])))
            .collect()
    }

    /// A ConfigMap or Secret generator. Git often ignores the files of a Secret, so its contents may be unknown.
    fn data_generator(
        &self,
        base: &Path,
        field: &str,
        entry: &Value,
        job: &mut KustomizeJob,
    ) -> std::io::Result<Value> {
        let mut result = pick(entry, &allowed::plain_generator_fields());
        let mut files = Vec::new();
        let mut envs = Vec::new();
        let of_envs = strings(entry, "/envs")
            .chain(entry.get("env").and_then(Value::as_str))
            .map(|it| (None, it));
        let of_files = strings(entry, "/files").map(|it| {
            let (key, reference) = it.split_once('=').unwrap_or((it.rsplit('/').next().unwrap_or(it), it));
            (Some(key), reference)
        });
        let mut is_known = true;
        for (key, reference) in of_files.chain(of_envs) {
            let path = self.files.resolve(base, reference);
            if self.is_check && path == Err(Unreadable::Outside) {
                job.leave_out(reference, &Unreadable::Outside);
            }
            job.content.used.extend(path.clone());
            self.files.budget.spend_bytes(FILE_BYTES);
            let bytes = path.and_then(|path| self.files.bytes(&path)).ok();
            let bytes = bytes.filter(|it| !it.starts_with(b"\0GITCRYPT") && !it.windows(8).any(|it| it == b"ENC[AES2"));
            match (bytes, key) {
                (Some(bytes), Some(key)) => files.push(format!("{key}={}", job.add_file(&bytes)?)),
                (Some(bytes), None) => envs.push(job.add_file(&bytes)?),
                (None, _) => is_known = false,
            }
        }
        let name = text(entry, "/name");
        let kind = if field == "secretGenerator" {
            "Secret"
        } else {
            "ConfigMap"
        };
        let exists = !job.generated.insert(name.to_owned())
            || job
                .content
                .unchecked
                .iter()
                .any(|it| it.kind == kind && it.name() == name);
        // The object that it would merge with may be one of those that were left out.
        if job.is_partial && !exists {
            result.shift_remove("behavior");
        }
        result.extend([("files".to_owned(), files.into()), ("envs".to_owned(), envs.into())]);
        let mut result = Value::Object(result);
        if !is_known {
            merge_values(
                &mut result,
                &json!({"options": {"annotations": {ORIGIN: format!("unknown {kind}")}}}),
            );
        }
        Ok(result)
    }

    /// The release of one entry of `helmCharts`.
    fn release(&self, base: &Path, source: &Value, entry: &Value, written: &Document) -> Release {
        let [name, version, repository] = ["/name", "/version", "/repo"].map(|it| text(entry, it).to_owned());
        let home = first_set([text(source, "/helmGlobals/chartHome"), "charts"]);
        let places = [format!("{home}/{name}-{version}/{name}"), format!("{home}/{name}")];
        let directory = places
            .iter()
            .filter_map(|it| self.files.resolve(base, it).ok())
            .find(|it| Files::is_chart(it));
        let files = [text(entry, "/valuesFile")]
            .into_iter()
            .chain(strings(entry, "/additionalValuesFiles"));
        let files: Vec<_> = files
            .filter_map(|it| self.files.read(&self.files.resolve(base, it).ok()?).ok())
            .collect();
        let mut values = json!({});
        let all = files
            .iter()
            .flat_map(|it| &it.documents)
            .map(Document::value)
            .chain(entry.get("valuesInline"));
        for more in all.filter(|more| more.is_object()) {
            if self.files.budget.is_spent() {
                break;
            }
            merge_values(&mut values, more);
        }
        Release {
            name: first_set([text(entry, "/releaseName"), &name]).to_owned(),
            namespace: first_set([text(entry, "/namespace"), text(source, "/namespace")]).to_owned(),
            chart: Chart {
                name,
                version,
                repository,
                directory,
            },
            values,
            inputs: files
                .iter()
                .map(|it| Arc::clone(&it.source))
                .chain([Arc::clone(&written.file)])
                .collect(),
            declaration: written.clone(),
            unrendered: None,
        }
    }

    /// The text of `documents`, each with its [`ORIGIN`].
    fn annotated(&mut self, documents: &[Document]) -> String {
        let mut text = String::new();
        for document in documents.iter().filter(|it| it.kind != "CustomResourceDefinition") {
            if self.files.budget.is_spent() {
                break;
            }
            let listed = document
                .value()
                .get("items")
                .and_then(Value::as_array)
                .filter(|_| document.kind.ends_with("List"));
            for mut object in listed.cloned().unwrap_or_else(|| vec![document.value().clone()]) {
                merge_values(
                    &mut object,
                    &json!({"metadata": {"annotations": {ORIGIN: self.origins.len().to_string()}}}),
                );
                self.origins.push(document.clone());
                let copy = format!("---\n{object}\n");
                self.files.budget.spend_bytes(size_of::<Document>() + copy.len());
                text.push_str(&copy);
            }
        }
        text
    }

    /// The objects in the `output` of `job`. `declaration` is the object that added to its kustomization.
    pub(crate) fn finish(
        &self,
        job: KustomizeJob,
        output: Result<Vec<Value>, ToolError>,
        declaration: Option<&Document>,
    ) -> Content {
        let mut job = KustomizeJob {
            file: job.file.or_else(|| declaration.map(|it| Arc::clone(&it.file))),
            ..job
        };
        let objects = match output {
            _ if self.files.budget.is_spent() => return Content::default(),
            Ok(objects) => objects,
            Err(error) => return self.failure(job, error),
        };
        job.content.unchecked.clear();
        let inputs: Arc<[_]> = declaration
            .map(|it| Arc::clone(&it.file))
            .into_iter()
            .chain(job.patches)
            .collect();
        for mut object in objects {
            if self.files.budget.is_spent() {
                break;
            }
            let annotations = object
                .pointer_mut("/metadata/annotations")
                .and_then(Value::as_object_mut);
            let origin = annotations.and_then(|it| it.shift_remove(ORIGIN)).unwrap_or_default();
            let source = origin.as_str().map(str::parse::<usize>);
            if matches!(source, Some(Err(_))) {
                merge_values(&mut object, &json!({"sops": {}}));
            }
            let document = match (source.and_then(|index| self.origins.get(index.ok()?)), &job.file) {
                (Some(source), _) => source.clone().with_value(object),
                (None, Some(file)) => Document::generated(file, 1, object),
                (None, None) => continue,
            };
            let inputs = if document.inputs.is_empty() {
                Arc::clone(&inputs)
            } else {
                self.files
                    .budget
                    .spend_bytes(size_of_val(&*inputs) + size_of_val(&*document.inputs));
                [&*inputs, &*document.inputs].concat().into()
            };
            job.content.documents.push(Document { inputs, ..document });
        }
        job.content
    }

    fn failure(&self, mut job: KustomizeJob, error: ToolError) -> Content {
        let name = job.file.as_ref().map(|it| it.name.clone()).unwrap_or_default();
        let matters = job
            .content
            .unchecked
            .iter()
            .any(|it| it.is_of_gateway() || it.group().ends_with("fluxcd.io") || it.group() == "argoproj.io");
        let why = match error {
            ToolError::NotInstalled => "neither kubectl nor kustomize is in the PATH".to_owned(),
            ToolError::Failed(message) => {
                let in_tree = self.sources.iter().fold(message, |message, (staged, name)| {
                    let own = staged.file_name().unwrap_or_default().display().to_string();
                    message
                        .replace(&staged.display().to_string(), name)
                        .replace(&format!("../{own}"), name)
                });
                format!("kustomize fails: {in_tree}")
            }
        };
        if matters && !job.is_partial {
            job.problem(Severity::Error, why, "");
            job.content.leave_unchecked(name, "kustomize fails");
        } else {
            job.content.leave_unchecked(name, why);
        }
        job.content
    }
}

impl KustomizeJob {
    /// Writes a file for this kustomization, and returns its name.
    fn add_file(&self, bytes: impl AsRef<[u8]>) -> std::io::Result<String> {
        let name = format!("file-{}.yaml", self.directory.read_dir()?.count());
        std::fs::write(self.directory.join(&name), bytes).map(|()| name)
    }

    /// Reports `cause` at the line of the kustomization that has `reference`.
    fn problem(&mut self, severity: Severity, cause: String, reference: &str) {
        let Some(file) = &self.file else { return };
        let line = 1 + file
            .text
            .lines()
            .position(|it| it.contains(reference))
            .unwrap_or_default();
        let kind = "File".to_owned();
        let origin = Some(format!("{}:{line}", file.name));
        let object = ReportedObject {
            kind,
            namespace: String::new(),
            name: file.name.clone(),
            generation: None,
            origin,
        };
        self.content.findings.push(Finding {
            severity,
            ..BUILD_FAILS.found(object, cause).fix(BUILD_FAILS.fix)
        });
    }

    fn leave_out(&mut self, reference: &str, why: &Unreadable) {
        self.is_partial = true;
        self.content.leaves_tree |= *why == Unreadable::Outside;
        self.content.has_unread_parts |= matches!(why, Unreadable::Invalid(_) | Unreadable::Excluded);
        let name = self
            .file
            .as_ref()
            .map_or_else(String::new, |it| format!(" of {}", it.name));
        match why {
            Unreadable::Excluded => {}
            Unreadable::Missing => self.missing.push(reference.to_owned()),
            _ => self.content.leave_unchecked(format!("{reference}{name}"), why),
        }
    }

    /// Runs kustomize, and returns the objects that it prints.
    pub(crate) fn run(&self, budget: &RenderBudget) -> Result<Vec<Value>, ToolError> {
        if let Some(refusal) = &self.refusal {
            return Err(ToolError::Failed(refusal.clone()));
        }
        let output = build(&self.directory, self.network, budget)?;
        let documents = decode::documents(&output);
        budget.spend_objects(documents.len());
        Ok(documents
            .iter()
            .filter_map(|document| parse_within(document.text, budget))
            .collect())
    }
}
