//! Decodes the objects of one cluster of a tree, each with its place in the source files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::facts::sources::{KindAndKey, Sources};
use gateway_shared::reports::findings::UNDEFINED_VARIABLE;
use gateway_shared::reports::report::{Finding, ReportedObject};
use gateway_shared::reports::words::list;
use gateway_shared::resources::decode::{self, DecodedFile, DecodedObject, ManifestFinding};
use serde_json::Value;

use super::clusters::ClusterContent;
use super::configuration::{self, FoundConfiguration};
use super::content::{Content, MissingVariable};
use super::document::Document;
use super::expected::{self, Expected};
use super::variables::placeholder;
use crate::exit::Failure;
use crate::input::SourceFile;
use crate::offline::{Configuration, with_default_namespace};

/// For how many documents a syntax error is reported with all its line numbers.
const MAX_SYNTAX_ERRORS: usize = 100;

/// The objects of one cluster.
#[derive(Clone, Default)]
pub(crate) struct TreeCluster {
    /// Its name; empty if the tree has only this one.
    pub(crate) name: String,
    /// Every object, in order. Of duplicates the last one wins, as when they are applied in turn.
    pub(crate) objects: Vec<DecodedObject>,
    /// Their locations, what could not be read, and what is unknown.
    pub(crate) sources: Sources,
    /// The document of each object.
    pub(crate) documents: BTreeMap<KindAndKey, Document>,
    /// Every place that defines an object.
    places: BTreeSet<(KindAndKey, String)>,
    /// The files with a document that has an error or isn't read.
    pub(crate) invalid_files: Vec<Arc<SourceFile>>,
    pub(crate) configuration: Configuration,
    /// What is wrong with the configuration's object.
    pub(crate) configuration_warnings: Vec<ManifestFinding>,
    /// The objects that something will create.
    pub(crate) expected: Expected,
    /// The findings about the tree itself.
    pub(crate) findings: Vec<Finding>,
    /// What was assumed, one sentence each.
    pub(crate) assumed: Vec<String>,
    /// The part of `assumed` that is about variables.
    pub(crate) assumed_variables: Vec<String>,
    /// What wasn't checked and why, one sentence each.
    pub(crate) not_checked: Vec<String>,
    /// Why the objects of other kinds are ignored.
    pub(crate) ignored: Vec<ManifestFinding>,
}

fn identity(object: &AnyObject) -> KindAndKey {
    (object.kind().to_owned(), object.key())
}

/// Whether the object exists, but its contents can't be known.
fn is_opaque(document: &Document) -> bool {
    let holds_data = document.is("", "Secret") || document.is("", "ConfigMap");
    holds_data && (document.is_encrypted() || !document.unknown_fields.is_empty() || expected::is_replica(document))
}

/// The text that the decoder gets for `document`.
fn decoder_text(document: &Document) -> std::borrow::Cow<'_, str> {
    if document.rendered.is_none() && !document.is_encrypted() {
        return document.source_text().into();
    }
    let mut value = document.value().clone();
    value
        .as_object_mut()
        .into_iter()
        .for_each(|fields| drop(fields.shift_remove("sops")));
    // Kustomize gives a namespace to every kind that it doesn't know, and the API server ignores that.
    if document.known_kind().is_some_and(|kind| !kind.names().namespaced) {
        value
            .get_mut("metadata")
            .and_then(Value::as_object_mut)
            .into_iter()
            .for_each(|it| drop(it.shift_remove("namespace")));
    }
    value.to_string().into()
}

/// Moves the findings of `decoded`, whose lines count from the start of its text, to the files of `document`.
fn locate(decoded: &mut DecodedFile, document: &Document, is_verbatim: bool) {
    let DecodedFile {
        objects,
        configurations: _,
        warnings,
        errors,
        foreign,
    } = decoded;
    let refused = objects.iter_mut().flat_map(|it| &mut it.refused);
    for finding in warnings
        .iter_mut()
        .chain(errors)
        .chain(refused)
        .chain(foreign.iter_mut().map(|(_, it)| it))
    {
        let (file, line) = match is_verbatim {
            true => (
                document.file.name.as_str(),
                document.line + finding.line.saturating_sub(1),
            ),
            false => document.file_and_line(&finding.path),
        };
        (finding.file, finding.line) = (file.to_owned(), line);
    }
}

impl TreeCluster {
    /// Decodes `content`. `named` is the configuration from `--config`.
    pub(super) fn decode(
        content: ClusterContent,
        as_stored: bool,
        namespace: Option<&str>,
        named: Option<&Configuration>,
    ) -> Result<Self, Failure> {
        let ClusterContent {
            name,
            mut content,
            assumed,
        } = content;
        let found = match named {
            Some(named) => FoundConfiguration {
                configuration: named.clone(),
                ..FoundConfiguration::default()
            },
            None => configuration::find(&content)?,
        };
        let mut cluster = Self {
            name,
            configuration: found.configuration,
            configuration_warnings: found.warnings,
            assumed: assumed.into_iter().chain(found.assumed).collect(),
            ..Self::default()
        };
        cluster.configuration.settings.input_lacks_control_plane = true;
        content
            .unchecked
            .extend(content.documents.extract_if(.., |it| !as_stored && is_opaque(it)));
        let incidental = cluster.add_objects(&mut content, as_stored, namespace);
        if !as_stored {
            cluster.expected = expected::find(
                &mut cluster.objects,
                &cluster.sources.faults,
                &content,
                &cluster.configuration.settings,
            );
        }
        let is_referenced = |it: &ManifestFinding| {
            cluster
                .expected
                .referenced
                .iter()
                .any(|(kind, key)| it.is_about(kind, key))
        };
        cluster
            .sources
            .faults
            .extend(incidental.errors.into_iter().filter(is_referenced));
        cluster
            .sources
            .warnings
            .extend(incidental.warnings.into_iter().filter(is_referenced));
        cluster.sources.unknowns = std::mem::take(&mut cluster.expected.unknowns);
        cluster.add_variables(&content.variables);
        cluster
            .findings
            .extend(content.findings.iter().chain(&cluster.expected.findings).cloned());
        cluster.assumed.extend(cluster.assumed_variables.clone());
        cluster.assumed.append(&mut cluster.expected.assumed);
        cluster.not_checked.extend(expected::releases::not_checked(&content));
        let mut by_reason: BTreeMap<String, Vec<String>> = BTreeMap::new();
        content
            .not_checked
            .into_iter()
            .for_each(|(why, what)| by_reason.entry(why).or_default().push(what));
        cluster.not_checked.extend(
            by_reason
                .into_iter()
                .map(|(why, all)| format!("{}: {why}", list(all, "and"))),
        );
        Ok(cluster)
    }

    /// Adds the objects of `content`. Returns the findings that only matter if a Gateway or Route uses their object.
    fn add_objects(&mut self, content: &mut Content, as_stored: bool, namespace: Option<&str>) -> DecodedFile {
        let kinds = self.configuration.settings.extension_kinds();
        let is_decoded = |it: &&Document| {
            let is_extension = kinds.iter().any(|kind| it.is(&kind.group, &kind.kind));
            let is_used = ObjectKind::named(&it.kind).is_some() || it.kind.ends_with("List") || is_extension;
            it.is_named || it.is_of_gateway() || (it.is_manifest() && is_used)
        };
        let documents: Vec<&Document> = content.documents.iter().filter(is_decoded).collect();
        let texts: Vec<_> = documents.iter().map(|it| decoder_text(it)).collect();
        let all = decode::files(
            documents
                .iter()
                .zip(&texts)
                .map(|(it, text)| (it.file.name.as_str(), &**text)),
            as_stored,
        );
        let mut incidental = DecodedFile::default();
        let mut unchecked = Vec::new();
        let mut syntax_errors = 0;
        for ((document, text), mut decoded) in documents.into_iter().zip(&texts).zip(all) {
            let is_verbatim = matches!(text, std::borrow::Cow::Borrowed(_));
            if !decoded.errors.is_empty() && !document.is_named && document.is_template() {
                let why = "a template that belongs to no chart".to_owned();
                unchecked.extend(document.is_of_gateway().then(|| (document.file.name.clone(), why)));
                continue;
            }
            if !is_verbatim && text.contains("ENC[AES") {
                unchecked.push((
                    format!("{} ({})", document.reported(), document.location("")),
                    "encrypted".to_owned(),
                ));
                continue;
            }
            let has_syntax_error =
                is_verbatim && document.line > 1 && decoded.errors.iter().any(|it| it.object.is_none());
            syntax_errors += usize::from(has_syntax_error);
            if has_syntax_error && syntax_errors <= MAX_SYNTAX_ERRORS {
                // Such a message may have a line number of its own.
                let padded = "\n".repeat(document.line - 1) + text;
                decoded = decode::files([(document.file.name.as_str(), padded.as_str())].into_iter(), as_stored)
                    .pop()
                    .unwrap_or(decoded);
            } else {
                locate(&mut decoded, document, is_verbatim);
            }
            let DecodedFile {
                objects,
                configurations: _,
                warnings,
                mut errors,
                foreign,
            } = decoded.with_extension_kinds(&kinds);
            for error in errors.extract_if(.., |it| {
                document.unknown_fields.iter().any(|(path, _)| *path == it.path)
            }) {
                let why = format!("{} needs the value of a variable", error.path);
                unchecked.push((format!("{} ({})", document.reported(), error.location()), why));
            }
            self.invalid_files
                .extend((objects.is_empty() && !document.is_generated).then(|| Arc::clone(&document.file)));
            let is_ours = ObjectKind::named(&document.kind).is_some_and(|it| it.names().group.starts_with("gateway."));
            if document.is_named || document.is_of_gateway() || is_ours {
                self.sources.warnings.extend(warnings);
                self.sources.faults.extend(errors);
            } else {
                incidental.warnings.extend(warnings);
                if document.is("", "Service") {
                    &mut self.sources.faults
                } else {
                    &mut incidental.errors
                }
                .extend(errors);
            }
            self.ignored.extend(foreign.into_iter().map(|(_, finding)| finding));
            objects
                .into_iter()
                .for_each(|object| self.add_object(object, document, namespace));
        }
        unchecked
            .into_iter()
            .for_each(|(what, why)| content.leave_unchecked(what, why));
        for findings in [&mut self.sources.faults, &mut self.sources.warnings] {
            let mut seen = BTreeSet::new();
            findings.retain(|it| seen.insert(it.to_string()));
        }
        incidental
    }

    fn add_object(&mut self, mut decoded: DecodedObject, document: &Document, namespace: Option<&str>) {
        if let Some(moved) = namespace.and_then(|namespace| with_default_namespace(&decoded.object, namespace)) {
            decoded.object = moved;
        }
        let id = identity(&decoded.object);
        let place = document.location("");
        if let Some(earlier) = self.documents.insert(id.clone(), document.clone()) {
            let (file, line) = earlier.file_and_line("");
            let is_harmless = !document.is_named
                && !document.is_of_gateway()
                && (!document.is("", "Service") || earlier.value() == document.value());
            // Two Applications may deploy one file.
            let is_repeated = !self.places.insert((id.clone(), place.clone()))
                && (earlier.location("") != place || earlier.value().get("spec") == document.value().get("spec"));
            if !is_harmless && (document.is_named || !is_repeated) {
                let object = format!("{} {}", id.0, id.1);
                self.sources.warnings.push(ManifestFinding::duplicate_definition(
                    file.to_owned(),
                    line,
                    object,
                    &place,
                ));
            }
        }
        self.places.insert((id.clone(), place.clone()));
        self.sources.origins.insert(id, place);
        self.objects.push(decoded);
    }

    fn add_variables(&mut self, variables: &BTreeMap<String, MissingVariable>) {
        for (
            name,
            MissingVariable {
                object,
                path,
                is_undefined,
            },
        ) in variables
        {
            if *is_undefined {
                let cause = format!("the variable {name} has no value, so Flux replaces it with nothing");
                let fix = "define it in `spec.postBuild` of the Kustomization, or set it with --var";
                self.findings
                    .push(UNDEFINED_VARIABLE.found(object.clone(), cause).at(path).fix(fix));
            } else {
                self.assumed_variables.push(format!(
                    "the variable {name} is `{}`, since its value can't be read; set it with --var",
                    placeholder(name)
                ));
            }
            self.sources.unknowns.placeholders.insert(placeholder(name));
        }
        for (id, document) in self.documents.iter().filter(|(_, it)| !it.unknown_fields.is_empty()) {
            let fields = document
                .unknown_fields
                .iter()
                .map(|(path, name)| (path.clone(), format!("the variable {name} has no value")));
            self.sources
                .unknowns
                .fields
                .entry(id.clone())
                .or_default()
                .extend(fields);
        }
    }

    /// The document of `object`.
    pub(crate) fn document_of(&self, object: &ReportedObject) -> Option<&Document> {
        self.documents
            .get(&(object.kind.clone(), ObjectKey::new(&object.namespace, &object.name)))
    }

    /// Points `finding` at the line of its field.
    pub(crate) fn locate(&self, finding: &mut Finding) {
        if let Some(document) = self.document_of(&finding.object) {
            finding.object.origin = Some(document.location(finding.path.as_deref().unwrap_or_default()));
        }
    }
}
