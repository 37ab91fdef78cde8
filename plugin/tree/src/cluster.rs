//! Decodes the objects of one cluster of a tree, each with its place in the source files.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::KindAndKey;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_offline::revisions::Revision;
use gateway_reports::facts::sources::{Sources, file_findings, weaken};
use gateway_resources::decode::{self, DecodedFile, DecodedObject, ManifestFinding};
use serde_json::Value;

use super::budget::RenderBudget;
use super::chart_values::changes::ChartValues;
use super::chart_values::objects::add_approximate;
use super::clusters::ClusterContent;
use super::configuration::{self, FoundConfiguration};
use super::content::Content;
use super::document::{Document, walk};
pub use super::expected::assumptions::Assumptions;
use super::expected::assumptions::Cause;
use super::expected::templates::{Templates, unknown_hostnames};
use super::expected::{self, Expected};
use super::gitops::argo::{UNKNOWN_PARAMETER, has_unknown_parameter};
use super::variables::placeholder;
use gateway_plugin_input::decoding::{Configuration, with_default_namespace};
use gateway_plugin_input::exit::Failure;
use gateway_plugin_input::input::SourceFile;

/// For how many documents a syntax error is reported with all its line numbers.
const MAX_SYNTAX_ERRORS: usize = 100;

/// The objects of one cluster.
#[derive(Default)]
pub struct TreeCluster {
    /// Its name; empty if the tree has only this one.
    pub name: String,
    /// Every object, in order. Of duplicates the last one wins, as when they are applied in turn. Translation takes them.
    pub objects: Vec<DecodedObject>,
    /// Their locations, what could not be read, and what is unknown.
    pub sources: Sources,
    /// The document of each object.
    pub documents: BTreeMap<KindAndKey, Document>,
    /// The files with a document that has an error or isn't read.
    pub invalid_files: Vec<Arc<SourceFile>>,
    /// The configuration that its objects are translated with.
    pub configuration: Configuration,
    /// What is wrong with the configuration's object.
    pub configuration_warnings: Vec<ManifestFinding>,
    /// The objects that something will create.
    pub expected: Expected,
    /// What the values of unrendered charts have for routing.
    pub chart_values: ChartValues,
    /// The findings about the tree itself.
    pub findings: Vec<Finding>,
    /// All that was assumed.
    pub assumptions: Assumptions,
    /// The assumptions that a checked object rests on, one sentence for each cause.
    pub assumed: Vec<String>,
    /// The part of `assumed` that is about variables and partial results. A running cluster doesn't replace it.
    pub assumed_variables: Vec<String>,
    /// What wasn't checked and why, one sentence each.
    pub not_checked: Vec<String>,
    /// Why the objects of other kinds are ignored.
    pub ignored: Vec<ManifestFinding>,
    /// The classes that `--gateway-class` names.
    pub gateway_classes: Vec<String>,
}

/// Whether the object exists, but its contents can't be known.
fn is_opaque(document: &Document) -> bool {
    let holds_data = document.is("", "Secret") || document.is("", "ConfigMap");
    holds_data && (document.is_encrypted() || !document.unknown_fields.is_empty() || expected::is_replica(document))
}

/// Whether a field of `document` that translation reads depends on the variable `name`, which has no value.
fn uses_variable(document: &Document, name: &str) -> bool {
    let mut fields = document.unknown_fields.iter();
    if fields.any(|(path, variable)| variable == name && !path.starts_with("metadata.annotations")) {
        return true;
    }
    // Helm doesn't report in which fields a value ends up.
    let spec = document.rendered.as_ref().and_then(|value| value.get("spec"));
    document.is_generated && spec.is_some_and(|spec| spec.to_string().contains(&placeholder(name)))
}

/// Whether the findings about `document` are reported even if no Gateway, Route or policy refers to it.
fn is_always_reported(document: &Document) -> bool {
    let has_gateway_kind =
        ObjectKind::named(&document.kind).is_some_and(|kind| kind.names().group.starts_with("gateway."));
    let is_list_of_them = document.kind == "List" && document.source_text().contains("gateway.networking.k8s.io/");
    document.is_named
        || document.is_of_gateway()
        || has_gateway_kind
        || is_list_of_them
        || has_misspelled_kind(document)
        || is_certainly_broken(document)
}

fn has_misspelled_kind(document: &Document) -> bool {
    document.is_manifest() && document.partial.is_none() && decode::is_misspelled_kind(document.group(), &document.kind)
}

/// Whether `document` is a manifest that can't be parsed, at which kubectl, Flux and Argo CD stop. That is uncertain if
/// it may not be deployed, or if a tool may complete it first.
fn is_certainly_broken(document: &Document) -> bool {
    let has_placeholder = || {
        ["{{", "{%", "<%", "${"]
            .iter()
            .any(|start| document.source_text().contains(start))
    };
    document.is_broken_manifest() && (document.is_of_gitops() || (document.partial.is_none() && !has_placeholder()))
}

/// Why the invalid field of `finding` may be valid in the cluster.
fn why_invalid_is_uncertain(document: &Document, finding: &ManifestFinding) -> Option<String> {
    if document.is_unparsable() || document.encoding_error.is_some() {
        return None;
    }
    if let Some(why) = &document.partial {
        return Some(why.to_string());
    }
    // A rule about several fields is reported at their parent.
    let is_below = |path: &str| {
        path.strip_prefix(&finding.path)
            .is_some_and(|rest| rest.starts_with(['.', '[']))
    };
    let (path, _) = document.unknown_fields.iter().find(|(path, _)| is_below(path))?;
    Some(format!("{path} has a variable without a value"))
}

/// Whether the field at `path` of `document` is unset or empty, as a chart's default often is on purpose.
fn is_blank(document: &Document, path: &str) -> bool {
    let mut has_value = false;
    walk(document.value(), "", &mut |other, value| {
        if other == path {
            has_value = !value.is_null() && value != "" && !value.as_array().is_some_and(Vec::is_empty);
        }
    });
    !has_value
}

/// Prepares the `documents` of a cluster for decoding. `has_namespace` is whether the user passed `--namespace`.
fn mark_guesses(documents: &mut [Document], has_namespace: bool) -> Templates {
    // Of two definitions the last one wins, and a partial one must not hide one that is known.
    documents.sort_by_key(|document| document.partial.is_none());

    let mut templates = Templates::default();
    for document in documents {
        templates.replace_in(document);
        let is_namespaced = document.known_kind().is_some_and(|kind| kind.names().namespaced);
        if !is_namespaced {
            document.has_assumed_namespace = false;
        } else if document.namespace().is_empty() {
            document.has_assumed_namespace = !has_namespace && !document.is_named;
        }
    }
    templates
}

/// Whether `later` gets a warning for defining the object of `earlier` again. `is_known_place` is whether the object
/// was read from the file and line of `later` before.
fn is_reported_duplicate(earlier: &Document, later: &Document, is_known_place: bool) -> bool {
    if earlier.partial.is_some() || later.partial.is_some() {
        return false;
    }
    if later.is_named {
        return true;
    }
    let is_changed_service = later.is("", "Service") && earlier.read_value() != later.read_value();
    if !later.is_of_gateway() && !is_changed_service {
        return false;
    }
    if !is_known_place {
        return true;
    }
    // Two Applications may deploy one file. That matters only if they render it differently.
    earlier.location("") == later.location("") && earlier.read_value().get("spec") != later.read_value().get("spec")
}

/// The text that the decoder gets for `document`. It is borrowed if it is the text of the file.
fn decoder_text(document: &Document) -> Cow<'_, str> {
    if document.rendered.is_none() && !document.is_encrypted() {
        return document.source_text().into();
    }

    let mut value = document.value().clone();
    if let Value::Object(fields) = &mut value {
        fields.shift_remove("sops");
    }
    // Kustomize gives a namespace to every kind that it doesn't know, and the API server ignores that.
    let is_cluster_scoped = document.known_kind().is_some_and(|kind| !kind.names().namespaced);
    if is_cluster_scoped && let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.shift_remove("namespace");
    }
    value.to_string().into()
}

/// Moves the findings of `decoded`, whose lines count from the start of its text, to the files of `document`.
fn move_findings(decoded: &mut DecodedFile, document: &Document, is_verbatim: bool) {
    let DecodedFile {
        objects,
        configurations: _,
        warnings,
        errors,
        foreign,
    } = decoded;
    let refusals = objects.iter_mut().flat_map(|object| &mut object.refused);
    let ignored = foreign.iter_mut().map(|(_, finding)| finding);
    for finding in warnings.iter_mut().chain(errors).chain(refusals).chain(ignored) {
        if is_verbatim {
            finding.file.clone_from(&document.file.name);
            finding.line = document.line + finding.line.saturating_sub(1);
        } else {
            let (file, line) = document.file_and_line(&finding.path);
            file.clone_into(&mut finding.file);
            finding.line = line;
        }
    }
}

/// Keeps the first of each finding that repeats, as it does for a file that is deployed twice.
fn remove_repeats(findings: &mut Vec<ManifestFinding>) {
    let mut seen = BTreeSet::new();
    findings.retain(|finding| seen.insert(finding.to_string()));
}

/// One sentence for each reason, with all that wasn't checked for it.
fn not_checked_sentences(not_checked: &BTreeSet<(String, String)>) -> Vec<String> {
    let groups = by_reason(not_checked).into_iter();
    groups.map(|(why, subjects)| format!("{subjects}: {why}")).collect()
}

/// Each reason of `entries`, with the list of all that it applies to.
fn by_reason(entries: &BTreeSet<(String, String)>) -> Vec<(&str, String)> {
    let mut subjects: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (why, what) in entries {
        subjects.entry(why).or_default().push(what);
    }
    subjects
        .into_iter()
        .map(|(why, subjects)| (why, list(subjects, "and")))
        .collect()
}

/// The settings for decoding the documents of one cluster, and what that has set aside.
struct Decoding<'a> {
    as_stored: bool,
    /// The namespace of objects that have none.
    namespace: Option<&'a str>,
    extension_kinds: Vec<GroupVersionKind>,
    /// The places of the definitions that a later one of their object has replaced.
    replaced_places: BTreeSet<(KindAndKey, String)>,
    /// How many documents had a syntax error.
    syntax_errors: usize,
    /// The errors that matter only if a Gateway, Route or policy refers to their object.
    incidental_errors: Vec<ManifestFinding>,
    /// The warnings that matter only then.
    incidental_warnings: Vec<ManifestFinding>,
    /// The files and objects that aren't checked, each with the reason.
    unchecked: Vec<(String, String)>,
    /// The objects that are invalid as the plugin has them, and may be valid in the cluster.
    uncertain: Vec<Document>,
}

impl Decoding<'_> {
    /// Whether `document` has to be an object, or has a kind that translation may read.
    fn wants(&self, document: &Document) -> bool {
        let mut extension_kinds = self.extension_kinds.iter();
        let is_extension = extension_kinds.any(|kind| document.is(&kind.group, &kind.kind));
        let is_read = ObjectKind::named(&document.kind).is_some() || document.kind.ends_with("List") || is_extension;
        let is_read = document.is_manifest() && is_read;
        document.is_named
            || document.is_of_gateway()
            || is_read
            || has_misspelled_kind(document)
            || is_certainly_broken(document)
    }

    /// `decoded` with the locations of `document`; `None` if the document can't be checked. `text` is what was decoded,
    /// and `is_verbatim` if it is the text of the file.
    fn locate(
        &mut self,
        document: &Document,
        text: &str,
        is_verbatim: bool,
        mut decoded: DecodedFile,
    ) -> Option<DecodedFile> {
        if let Some((line, why)) = document.encoding_error.as_deref() {
            let error = ManifestFinding {
                file: document.file.name.clone(),
                line: *line,
                document: 0,
                object: decoded.objects.first().map(|_| document.reported().to_string()),
                path: String::new(),
                message: why.clone(),
                instead: None,
            };
            return Some(DecodedFile {
                errors: vec![error],
                ..DecodedFile::default()
            });
        }
        if !decoded.errors.is_empty() && !document.is_named && document.is_template() {
            if document.is_of_gateway() || document.is_of_gitops() {
                let why = "a template that belongs to no chart".to_owned();
                self.unchecked.push((document.file.name.clone(), why));
            }
            return None;
        }
        if !is_verbatim && text.contains("ENC[AES") {
            self.unchecked
                .push((document.name_and_location(), "encrypted".to_owned()));
            return None;
        }

        // The message of a syntax error may contain a line number. To correct that too, the text is decoded again,
        // after as many empty lines as precede it in its file.
        let has_syntax_error = decoded.errors.iter().any(|error| error.object.is_none());
        if is_verbatim && document.line > 1 && has_syntax_error {
            self.syntax_errors += 1;
            if self.syntax_errors <= MAX_SYNTAX_ERRORS {
                let padded = "\n".repeat(document.line - 1) + text;
                let file = std::iter::once((document.file.name.as_str(), padded.as_str()));
                return Some(decode::files(file, self.as_stored).pop().unwrap_or(decoded));
            }
        }
        move_findings(&mut decoded, document, is_verbatim);
        Some(decoded)
    }

    /// Lists those `errors` as not checked that are about a field with the placeholder of a variable.
    fn set_aside_placeholder_errors(&mut self, document: &Document, errors: &mut Vec<ManifestFinding>) {
        for error in errors.extract_if(.., |error| document.is_unknown_field(&error.path)) {
            let object = format!("{} ({})", document.reported(), error.location());
            let why = format!("{} needs the value of a variable", error.path);
            self.uncertain.push(document.clone());
            self.unchecked.push((object, why));
        }
    }
}

impl TreeCluster {
    /// Decodes `content`. `named` is the configuration from `--config`.
    pub(crate) fn decode(
        content: ClusterContent,
        as_stored: bool,
        namespace: Option<&str>,
        named: Option<&Configuration>,
        budget: &RenderBudget,
    ) -> Result<Self, Failure> {
        let ClusterContent {
            name,
            mut content,
            assumed,
        } = content;
        let mut cluster = Self {
            name,
            assumed: Vec::from_iter(assumed),
            ..Self::default()
        };
        cluster.set_configuration(named, &content)?;

        let mut templates = Templates::default();
        if !as_stored {
            cluster.chart_values = add_approximate(&mut content, namespace, budget);
            templates = mark_guesses(&mut content.documents, namespace.is_some());
            let opaque = content.documents.extract_if(.., |document| is_opaque(document));
            content.unchecked.extend(opaque);
        }
        let mut decoding = Decoding {
            as_stored,
            namespace,
            extension_kinds: cluster.configuration.settings.extension_kinds(),
            replaced_places: BTreeSet::new(),
            syntax_errors: 0,
            incidental_errors: Vec::new(),
            incidental_warnings: Vec::new(),
            unchecked: Vec::new(),
            uncertain: Vec::new(),
        };
        cluster.add_documents(&content.documents, &mut decoding);
        for patch in content.surroundings.iter().flat_map(|found| &found.listener_patches) {
            decoding
                .unchecked
                .push((patch.clone(), "a patch that no kustomization applies".to_owned()));
        }
        for (what, why) in decoding.unchecked {
            content.leave_unchecked(what, why);
        }
        content.unchecked.extend(decoding.uncertain);
        cluster.gateway_classes.clone_from(&content.gateway_classes);

        if !as_stored {
            let settings = &cluster.configuration.settings;
            cluster.expected = expected::find(
                &mut cluster.objects,
                &cluster.documents,
                &cluster.sources.faults,
                &content,
                settings,
            );
        }
        if named.is_none() {
            cluster.doubt_disabled_lua(&content);
        }
        let errors = cluster.about_referenced_objects(decoding.incidental_errors);
        cluster.sources.faults.extend(errors);
        let warnings = cluster.about_referenced_objects(decoding.incidental_warnings);
        cluster.sources.warnings.extend(warnings);

        cluster.add_notes(&content, templates);
        Ok(cluster)
    }

    /// Uses the configuration from `--config`, or else the one in `content`.
    fn set_configuration(&mut self, named: Option<&Configuration>, content: &Content) -> Result<(), Failure> {
        if let Some(named) = named {
            self.configuration = named.clone();
        } else {
            let FoundConfiguration {
                configuration,
                warnings,
                assumed,
            } = configuration::find(content)?;
            self.configuration = configuration;
            self.configuration_warnings = warnings;
            self.assumed.extend(assumed);
        }
        self.configuration.settings.input_lacks_control_plane = true;
        Ok(())
    }

    /// Decodes those of `documents` that translation may read, and adds their objects and findings.
    fn add_documents(&mut self, documents: &[Document], decoding: &mut Decoding<'_>) {
        let documents: Vec<&Document> = documents.iter().filter(|document| decoding.wants(document)).collect();
        let texts: Vec<Cow<'_, str>> = documents.iter().map(|document| decoder_text(document)).collect();
        let names = documents.iter().map(|document| document.file.name.as_str());
        let results = decode::files(names.zip(texts.iter().map(|text| &**text)), decoding.as_stored);

        for ((document, text), decoded) in documents.iter().zip(&texts).zip(results) {
            let is_verbatim = matches!(text, Cow::Borrowed(_));
            if let Some(decoded) = decoding.locate(document, text, is_verbatim, decoded) {
                self.add_decoded(document, decoded, decoding);
            }
        }
        remove_repeats(&mut self.sources.faults);
        remove_repeats(&mut self.sources.warnings);
    }

    fn add_decoded(&mut self, document: &Document, decoded: DecodedFile, decoding: &mut Decoding<'_>) {
        let DecodedFile {
            mut objects,
            configurations: _,
            mut warnings,
            mut errors,
            foreign,
        } = decoded.with_extension_kinds(&decoding.extension_kinds);
        decoding.set_aside_placeholder_errors(document, &mut errors);
        self.set_aside_uncertain_errors(document, &mut errors, decoding);
        for object in &mut objects {
            // Each refusal is also among the warnings.
            object.refused.retain(|refusal| {
                !document.is_unknown_field(&refusal.path) && why_invalid_is_uncertain(document, refusal).is_none()
            });
        }
        for warning in &mut warnings {
            if let Some(why) = why_invalid_is_uncertain(document, warning) {
                warning.message = format!("{} (uncertain, because {why})", warning.message);
            }
        }

        if is_always_reported(document) {
            self.sources.warnings.extend(warnings);
            self.sources.faults.extend(errors);
        } else if document.is("", "Service") {
            decoding.incidental_warnings.extend(warnings);
            self.sources.faults.extend(errors);
        } else {
            decoding.incidental_warnings.extend(warnings);
            decoding.incidental_errors.extend(errors);
        }
        self.ignored.extend(foreign.into_iter().map(|(_, finding)| finding));

        if objects.is_empty() && !document.is_generated && document.partial.is_none() {
            self.invalid_files.push(Arc::clone(&document.file));
        }
        for object in objects {
            self.add_object(object, document, decoding);
        }
    }

    /// Lists `document` as not checked for those `errors` that it may not have in the cluster. Unless the field is only
    /// blank, each becomes a warning.
    fn set_aside_uncertain_errors(
        &mut self,
        document: &Document,
        errors: &mut Vec<ManifestFinding>,
        decoding: &mut Decoding<'_>,
    ) {
        let mut first_reason = None;
        for error in std::mem::take(errors) {
            let Some(why) = why_invalid_is_uncertain(document, &error) else {
                errors.push(error);
                continue;
            };
            first_reason.get_or_insert_with(|| format!("{}: {}, but {why}", error.path, error.message));
            if document.is_of_gateway() && !is_blank(document, &error.path) {
                let sources = Sources {
                    faults: vec![error],
                    ..Sources::default()
                };
                for mut finding in file_findings(&sources) {
                    weaken(&mut finding, &why);
                    self.findings.push(finding);
                }
            }
        }

        let Some(why) = first_reason else { return };
        decoding.uncertain.push(document.clone());
        if document.is_of_gateway() {
            decoding.unchecked.push((document.name_and_location(), why));
        }
    }

    fn add_object(&mut self, mut decoded: DecodedObject, document: &Document, decoding: &mut Decoding<'_>) {
        if let Some(namespace) = decoding.namespace
            && let Some(moved) = with_default_namespace(&decoded.object, namespace)
        {
            decoded.object = moved;
        }
        let id = (decoded.object.kind().to_owned(), decoded.object.key());
        let place = document.location("");

        let mut is_known_place = false;
        if let Some(replaced) = self.sources.origins.insert(id.clone(), place.clone()) {
            decoding.replaced_places.insert((id.clone(), replaced));
            is_known_place = decoding.replaced_places.contains(&(id.clone(), place.clone()));
        }
        if let Some(earlier) = self.documents.insert(id.clone(), document.clone())
            && is_reported_duplicate(&earlier, document, is_known_place)
        {
            let (kind, key) = &id;
            let (file, line) = earlier.file_and_line("");
            let warning = ManifestFinding::duplicate_definition(file.to_owned(), line, format!("{kind} {key}"), &place);
            self.sources.warnings.push(warning);
        }

        self.objects.push(decoded);
    }

    /// Makes warnings of the findings that Lua is disabled, if that rests on the default of a chart.
    fn doubt_disabled_lua(&mut self, content: &Content) {
        let Some(why) = configuration::why_lua_may_be_enabled(content) else {
            return;
        };
        for (id, document) in &self.documents {
            if document.kind == "EnvoyExtensionPolicy" && document.value().pointer("/spec/lua").is_some() {
                self.expected.unknowns.add_doubt(id, "spec.lua", &[], &why);
            }
        }
    }

    /// Those of `findings` whose object a Gateway, Route or policy refers to.
    fn about_referenced_objects(&self, mut findings: Vec<ManifestFinding>) -> Vec<ManifestFinding> {
        let referenced = &self.expected.referenced;
        findings.retain(|finding| referenced.iter().any(|(kind, key)| finding.is_about(kind, key)));
        findings
    }

    /// Adds the findings about the tree, and what is unknown, assumed or not checked.
    fn add_notes(&mut self, content: &Content, templates: Templates) {
        self.assumptions = std::mem::take(&mut self.expected.assumed);
        self.add_assumptions(content, &templates);
        self.assumed = self.assumptions.relevant(&[]);
        self.assumed_variables = self.assumptions.about_rendering().relevant(&[]);

        let mut unknowns = std::mem::take(&mut self.expected.unknowns);
        unknowns.approximate = self.chart_values.routes.clone();
        unknowns
            .placeholders
            .extend(content.variables.keys().map(|name| placeholder(name)));
        unknowns.placeholders.extend(templates.placeholders);
        if has_unknown_parameter(content) {
            unknowns.placeholders.insert(UNKNOWN_PARAMETER.to_owned());
        }
        self.sources.unknowns = unknowns;
        self.mark_fields_with_placeholders();

        self.findings.extend_from_slice(&content.findings);
        self.findings.extend_from_slice(&self.expected.findings);
        self.not_checked.extend(expected::releases::not_checked(content));
        self.not_checked.extend(not_checked_sentences(&content.not_checked));
    }

    /// Adds the assumptions of rendering, each with whether a Gateway, Route or policy rests on it.
    fn add_assumptions(&mut self, content: &Content, templates: &Templates) {
        let assumptions = &mut self.assumptions;
        let referenced = &self.expected.referenced;
        let mut routing_objects: BTreeSet<(&str, &str)> = referenced
            .iter()
            .map(|(kind, key)| (kind.as_str(), &*key.name))
            .collect();
        let mut routing_documents = Vec::new();
        for (id, document) in &self.documents {
            let (kind, key) = id;
            if document.is_of_gateway() || referenced.contains(id) {
                routing_objects.insert((kind, &key.name));
                routing_documents.push(document);
            }
            if document.has_assumed_namespace && document.is_of_gateway() {
                assumptions.add(
                    Cause::Namespace(key.namespace.to_string()),
                    format!("{kind} {}", key.name),
                    true,
                );
            }
        }

        for sentence in self.assumed.drain(..) {
            assumptions.add(Cause::General(sentence), String::new(), true);
        }
        if has_unknown_parameter(content) {
            let sentence = format!("a parameter whose value only Argo CD knows is `{UNKNOWN_PARAMETER}`");
            assumptions.add(Cause::General(sentence), String::new(), true);
        }
        for (kind, key) in self.chart_values.routes.keys() {
            assumptions.add(
                Cause::Approximate(self.chart_values.step_to_render()),
                format!("{kind} {key}"),
                true,
            );
        }
        for (name, variable) in &content.variables {
            if !variable.is_reported {
                let is_used = routing_documents.iter().any(|document| uses_variable(document, name));
                assumptions.add(Cause::Variable, name.clone(), is_used);
            }
        }
        for expression in &templates.expressions {
            assumptions.add(Cause::Template, format!("`{expression}`"), true);
        }
        for (why, source) in &content.partial {
            let mut objects = content.partial_objects.get(source).into_iter().flatten();
            let is_used = objects.any(|(kind, name)| {
                kind.names().group.starts_with("gateway.")
                    || routing_objects.contains(&(kind.names().kind, name.as_str()))
            });
            assumptions.add(Cause::Partial(why.clone()), source.clone(), is_used);
        }
    }

    /// Marks the fields that depend on a variable without a value as unknown.
    fn mark_fields_with_placeholders(&mut self) {
        for (id, document) in &self.documents {
            let hostnames = unknown_hostnames(document, &self.sources.unknowns.placeholders);
            self.sources.unknowns.hostnames.extend(hostnames);
            for (path, variable) in &document.unknown_fields {
                let fields = self.sources.unknowns.fields.entry(id.clone()).or_default();
                fields.push((path.clone(), format!("the variable {variable} has no value")));
            }
        }
    }

    /// Whether it has no object, and nothing that explains why.
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty() && self.not_checked.is_empty() && self.findings.is_empty()
    }

    /// The document of `object`.
    pub fn document_of(&self, object: &ReportedObject) -> Option<&Document> {
        self.documents
            .get(&(object.kind.clone(), ObjectKey::new(&object.namespace, &object.name)))
    }

    /// Makes `finding`, which a running cluster's objects gave, a warning if its own object is partial.
    pub fn weaken_if_partial(&self, finding: &mut Finding) {
        if let Some(why) = self
            .document_of(&finding.object)
            .and_then(|document| document.partial.as_ref())
        {
            weaken(finding, why);
        }
    }

    /// Removes from its `revision` and its `findings` what was guessed about the objects that the files had `earlier`.
    /// Those are known to be deleted.
    pub fn drop_guesses_about_deleted(&self, earlier: &Self, revision: &mut Revision, findings: &mut Vec<Finding>) {
        for (id, references) in &self.expected.guessed {
            let (kind, key) = id;
            let is_object = |object: &AnyObject| object.kind() == kind && object.key() == *key;
            let had_stand_in = ObjectKind::named(kind).is_some_and(|kind| earlier.expected.has_stand_in(kind, key));
            let was_expected = had_stand_in && !earlier.expected.guessed.contains_key(id);
            if !was_expected && !earlier.documents.contains_key(id) {
                continue;
            }
            revision.stand_ins.retain(|object| !is_object(object));
            for (referrer, path) in references {
                if let Some(doubts) = revision.unknowns.doubts.get_mut(referrer) {
                    doubts.retain(|doubt| doubt.field != *path);
                }
                let (_, referrer_key) = referrer;
                let name_path = format!("{path}.name");
                findings.retain(|finding| {
                    finding.severity == Severity::Error
                        || finding.object.object_key() != *referrer_key
                        || finding.path.as_ref() != Some(&name_path)
                });
            }
        }
    }

    /// Points `finding` at the line of its field.
    pub fn locate(&self, finding: &mut Finding) {
        if let Some(document) = self.document_of(&finding.object) {
            finding.object.origin = Some(document.location(finding.path.as_deref().unwrap_or_default()));
        }
    }
}
