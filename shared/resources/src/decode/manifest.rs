//! Decodes the documents of one manifest, object by object.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{AdmissionError, Object as _};
use gateway_api::kubernetes::secret::Secret;
use gateway_api::raw_object::RawObject;
use gateway_api::unknown_fields;
use gateway_documents::yaml::Budget;
use serde_yaml::{Mapping, Value};

use super::config::{self, FoundConfig};
use super::decoded::{DecodedFile, DecodedObject};
use super::documents::YamlDocument;
use super::finding::ManifestFinding;
use super::json::{self, ObjectDecodeError};
use super::kinds::{self, KindSupport, TypoLikelihood, UnsupportedKind};
use super::lines::{self, LineIndex};
use super::salvage;
use super::source::{ManifestSource, not_json, template_line};
use super::typed::{CAPITALIZED, FieldMismatch, UNKNOWN_FIELD, UNKNOWN_FIELD_FAILS_CLOSED, UNQUOTED};
use crate::schema::{AdmissionResult, CrdSchema, FieldError, Suggestion};

/// The consequence of an invalid policy for its targets.
const TARGETS_FAIL_CLOSED: &str = "until it is corrected, the object's targets fail closed";

/// The consequence of an invalid policy whose targets can't be determined.
const PROTECTS_NOTHING: &str = "until it is corrected, the object protects nothing: its targets can't be determined";

/// The message for a policy field that is null.
const EMPTY_FIELD: &str = "is empty, so it has no effect; set a value or remove it";

/// The message for a document with `{{ … }}` that can't be read.
const HELM_TEMPLATE: &str =
    "this is a Helm template; render it first: helm template CHART | kubectl gateway analyze -f -";

/// Where the objects come from.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum ManifestForm {
    /// Written by hand.
    Applied,
    /// Stored by an API server.
    Stored,
}

pub(super) fn manifest(source: &str, text: &str, form: ManifestForm, budget: &mut Budget) -> DecodedFile {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut decoder = FileDecoder {
        source: ManifestSource { file: source },
        form,
        decoded: DecodedFile::default(),
    };
    let documents = match decoder.source.documents(text, budget) {
        Ok(documents) => documents,
        Err(finding) => {
            return DecodedFile {
                errors: vec![finding],
                ..DecodedFile::default()
            };
        }
    };
    if documents.is_empty() {
        let message = "the file contains no objects".to_owned();
        decoder
            .decoded
            .warnings
            .push(decoder.source.finding(1, 0, None, "", message));
    }
    for document in &documents {
        let earlier_errors = decoder.decoded.errors.len();
        match decoder.source.parse(document) {
            Ok(value) => decoder.document(document, value),
            Err(finding) => {
                if let Some(policy) = salvage::policy(document.text, &finding) {
                    let line = first_line(document);
                    let refused = vec![finding.clone()];
                    let object = DecodedObject {
                        object: policy.into(),
                        line,
                        document: document.index,
                        refused,
                    };
                    decoder.decoded.objects.push(object);
                }
                decoder.decoded.errors.push(finding);
            }
        }
        if let Some(first) = decoder.decoded.errors.get_mut(earlier_errors)
            && let Some(line) = template_line(document.text)
        {
            (first.line, first.message, first.instead) = (document.line + line - 1, HELM_TEMPLATE.to_owned(), None);
            decoder.decoded.errors.truncate(earlier_errors + 1);
        }
    }
    decoder.decoded
}

/// A file being read.
struct FileDecoder<'a> {
    source: ManifestSource<'a>,
    form: ManifestForm,
    decoded: DecodedFile,
}

/// The location of the object being read.
struct ObjectLocation<'a> {
    document: &'a YamlDocument<'a>,
    /// Path to the object inside its document: empty, or `items[3]`.
    path: String,
    /// The document's line index, built on first use.
    lines: &'a mut Option<LineIndex>,
}

impl ObjectLocation<'_> {
    fn line(&mut self, path: &str) -> usize {
        let document = self.document;
        self.lines
            .get_or_insert_with(|| LineIndex::of(document.text, document.line))
            .line(path)
    }

    /// Makes a path inside the object relative to the document.
    fn within(&self, path: &str) -> String {
        if path.is_empty() {
            self.path.clone()
        } else {
            lines::join(&self.path, path)
        }
    }
}

impl FileDecoder<'_> {
    fn document(&mut self, document: &YamlDocument<'_>, value: Value) {
        let mut lines = None;
        self.object(
            ObjectLocation {
                document,
                path: String::new(),
                lines: &mut lines,
            },
            value,
            None,
        );
    }

    fn finding(
        &self,
        location: &mut ObjectLocation<'_>,
        object: Option<String>,
        path: &str,
        message: String,
    ) -> ManifestFinding {
        let path = location.within(path);
        let line = location.line(&path);
        self.source
            .finding(line, location.document.index, object, &path, message)
    }

    fn error(&mut self, location: &mut ObjectLocation<'_>, object: Option<String>, path: &str, message: String) {
        self.decoded.errors.push(self.finding(location, object, path, message));
    }

    fn warning(&mut self, location: &mut ObjectLocation<'_>, object: Option<String>, path: &str, message: String) {
        self.decoded
            .warnings
            .push(self.finding(location, object, path, message));
    }

    /// Reads one object. Items of a typed list may omit `apiVersion` and `kind`, and then use `inherited`.
    fn object(&mut self, mut location: ObjectLocation<'_>, value: Value, inherited: Option<(&str, &str)>) {
        let Value::Mapping(mut map) = value else {
            let message = "expected a Kubernetes object with apiVersion, kind and metadata".to_owned();
            return self.error(&mut location, None, "", message);
        };
        let mut take = |key: &str| match map.remove(key) {
            Some(Value::String(text)) => Ok(text),
            Some(_) => Err(format!("{key} must be a string")),
            None => Err(format!(
                "the field {key} is missing; every object needs apiVersion and kind"
            )),
        };
        let (api_version, kind) = match (take("apiVersion"), take("kind"), inherited) {
            (Ok(api_version), Ok(kind), _) => (api_version, kind),
            (_, _, Some((api_version, kind))) => (api_version.to_owned(), kind.to_owned()),
            (Err(message), ..) | (_, Err(message), _) => return self.error(&mut location, None, "", message),
        };
        if let Some(item_kind) = kind.strip_suffix("List")
            && matches!(map.get("items"), Some(Value::Sequence(_) | Value::Null))
        {
            let inherited = (!item_kind.is_empty()).then_some((api_version.as_str(), item_kind));
            return self.list(location, map, inherited);
        }
        let identity = Some(identity_of(&kind, &map));
        let known = match kinds::classify(&api_version, &kind) {
            KindSupport::Supported(kind) => kind,
            KindSupport::Configuration => return self.configuration(&mut location, map),
            KindSupport::Unsupported(other) => {
                return self.unsupported_kind(location, identity, [api_version, kind], map, other);
            }
        };
        if matches!(known, ObjectKind::Secret | ObjectKind::ConfigMap) {
            unwrap_base64(map.get_mut(if known == ObjectKind::Secret {
                "data"
            } else {
                "binaryData"
            }));
        }
        let object = match serde_json::to_value(Value::Mapping(map)) {
            Ok(object) => object,
            Err(error) => return self.error(&mut location, identity, "", not_json(&error)),
        };
        if self.form == ManifestForm::Applied && kinds::is_policy(known) {
            return self.admit_policy(&mut location, identity, &api_version, known, object);
        }
        if self.form == ManifestForm::Applied
            && known != Secret::ROW
            && let Some(schema) = CrdSchema::of(&api_version, &kind)
        {
            let object = self.admit_object(&mut location, identity.as_ref(), &schema, known, object);
            return self.keep(&mut location, identity, object, Vec::new());
        }
        let mut typed = kinds::read(known, object);
        typed.result = typed
            .result
            .map(|object| object.with_unknown_fields(typed.unknown_with_values));
        let is_raw = matches!(typed.result, Ok(AnyObject::Raw(_)));
        let mut refused = Vec::new();
        for path in &typed.unknown {
            let fails_closed = typed
                .result
                .as_ref()
                .is_ok_and(|it| it.metadata().unknown_fields.failing_closed().any(|it| it == path));
            let unknown = if is_raw || fails_closed {
                UNKNOWN_FIELD_FAILS_CLOSED
            } else {
                UNKNOWN_FIELD
            };
            let finding = self.finding(&mut location, identity.clone(), path, unknown.to_owned());
            refused.extend(is_raw.then(|| finding.clone()));
            self.decoded.warnings.push(finding);
        }
        if let Some(FieldMismatch { path, message, .. }) = typed.tolerated_error {
            refused.push(self.finding(&mut location, identity.clone(), &path, message.clone()));
            let message = format!("{message}; {TARGETS_FAIL_CLOSED}");
            self.warning(&mut location, identity.clone(), &path, message);
        }
        for path in &typed.unquoted {
            self.warning(&mut location, identity.clone(), path, UNQUOTED.to_owned());
        }
        for path in &typed.capitalized {
            self.warning(&mut location, identity.clone(), path, CAPITALIZED.to_owned());
        }
        match typed.result {
            Ok(object) => self.keep(&mut location, identity, Some(object), refused),
            Err(mistake) => self.error(&mut location, identity, &mistake.path, mistake.message),
        }
    }

    /// Reports an object of a kind that isn't read, and keeps it aside for extension servers.
    fn unsupported_kind(
        &mut self,
        mut location: ObjectLocation<'_>,
        identity: Option<String>,
        [api_version, kind]: [String; 2],
        map: Mapping,
        other: UnsupportedKind,
    ) {
        let UnsupportedKind {
            typo,
            message,
            suggestion,
        } = other;
        let finding = ManifestFinding {
            instead: suggestion.map(Box::new),
            ..self.finding(&mut location, identity, "", message)
        };
        let object = [("apiVersion", api_version), ("kind", kind)].map(|(key, value)| (key.into(), value.into()));
        let object = object.into_iter().chain(map).collect::<Mapping>();
        if let Some(object) = serde_json::to_value(object).ok().and_then(RawObject::for_extension) {
            let line = first_line(location.document);
            let document = location.document.index;
            let object = DecodedObject {
                object: object.into(),
                line,
                document,
                refused: Vec::new(),
            };
            self.decoded.foreign.push((object, finding.clone()));
        }
        match (typo, self.form) {
            (TypoLikelihood::None, _) => {}
            (TypoLikelihood::Certain, ManifestForm::Applied) => self.decoded.errors.push(finding),
            // An object read back from a cluster may just have a newer version.
            (TypoLikelihood::Certain | TypoLikelihood::Possible, _) => self.decoded.warnings.push(finding),
        }
    }

    /// Converts an object to what a cluster would store, and reports the cluster's warnings and errors. `None` if the
    /// cluster would reject it.
    fn admit_object(
        &mut self,
        location: &mut ObjectLocation<'_>,
        identity: Option<&String>,
        schema: &CrdSchema,
        kind: ObjectKind,
        mut object: serde_json::Value,
    ) -> Option<AnyObject> {
        let AdmissionResult { mut unknown, faults } = schema.admit(&mut object);
        let mut restricting = Vec::new();
        for field in unknown
            .iter_mut()
            .filter(|field| unknown_fields::is_restricting(&field.path))
        {
            restricting.push(field.path.clone());
            (field.message, field.instead) = (unknown_fields::message("the affected routes return 500"), None);
        }
        let refused = !faults.is_empty();
        let mut to_finding = |FieldError { path, message, instead }| {
            let finding = self.finding(location, identity.cloned(), &path, message);
            ManifestFinding {
                instead: instead.map(Box::new),
                ..finding
            }
        };
        let (warnings, errors): (Vec<_>, Vec<_>) = (
            unknown.into_iter().map(&mut to_finding).collect(),
            faults.into_iter().map(&mut to_finding).collect(),
        );
        self.decoded.warnings.extend(warnings);
        self.decoded.errors.extend(errors);
        if refused {
            return None;
        }
        match json::object(kind, &object) {
            Ok(object) => Some(object.with_unknown_fields(restricting)),
            Err(ObjectDecodeError { path, message }) => {
                self.error(location, identity.cloned(), &path, message);
                None
            }
        }
    }

    /// Converts a policy to what a cluster would store. A policy that the cluster would reject is kept with the
    /// reasons, so that its targets fail closed.
    fn admit_policy(
        &mut self,
        location: &mut ObjectLocation<'_>,
        identity: Option<String>,
        api_version: &str,
        kind: ObjectKind,
        mut object: serde_json::Value,
    ) {
        let ours = kind.names().api_version();
        let known = CrdSchema::of(api_version, kind.names().kind);
        let version = known.is_none().then(|| FieldError {
            path: "apiVersion".to_owned(),
            message: format!("this kind is not served in {api_version}; use {ours}"),
            instead: Some(Suggestion {
                path: "apiVersion".to_owned(),
                value: ours.clone().into(),
            }),
        });
        let Some(schema) = known.or_else(|| CrdSchema::of(&ours, kind.names().kind)) else {
            return self.error(location, identity, "", format!("no CRD is known for {ours}"));
        };
        for field in empty_fields(&object) {
            self.warning(location, identity.clone(), &field, EMPTY_FIELD.to_owned());
        }
        let AdmissionResult { unknown, faults } =
            schema.admit_with_consequence(&mut object, "the setting can't be applied");
        let policy = match json::object(kind, &object) {
            Ok(AnyObject::Raw(policy)) => policy,
            Ok(other) => return self.keep(location, identity, Some(other), Vec::new()),
            Err(ObjectDecodeError { path, message }) => return self.error(location, identity, &path, message),
        };
        let errors: Vec<FieldError> = version.into_iter().chain(unknown).chain(faults).collect();
        let refusals = errors.iter().map(
            |FieldError {
                 path,
                 message,
                 instead: _,
             }| AdmissionError {
                path: path.clone(),
                message: message.clone(),
            },
        );
        let policy = Arc::unwrap_or_clone(policy).with_admission_errors(refusals.collect());
        let consequence = if policy.targets.is_empty() {
            PROTECTS_NOTHING
        } else {
            TARGETS_FAIL_CLOSED
        };
        let refused = errors.into_iter().map(|FieldError { path, message, instead }| {
            let finding = self.finding(location, identity.clone(), &path, message);
            ManifestFinding {
                instead: instead.map(Box::new),
                ..finding
            }
        });
        let refused: Vec<ManifestFinding> = refused.collect();
        let warnings = refused.iter().cloned();
        let warnings = warnings.map(|it| ManifestFinding {
            message: format!("{}; {consequence}", it.message),
            ..it
        });
        self.decoded.warnings.extend(warnings);
        self.keep(location, identity, Some(policy.into()), refused);
    }

    /// Keeps an object that could be read.
    fn keep(
        &mut self,
        location: &mut ObjectLocation<'_>,
        identity: Option<String>,
        object: Option<AnyObject>,
        refused: Vec<ManifestFinding>,
    ) {
        match object {
            None => {}
            Some(object) if object.metadata().name.is_empty() => {
                self.error(
                    location,
                    identity,
                    "metadata",
                    "the object has no name; set metadata.name".to_owned(),
                );
            }
            Some(object) => {
                let line = first_line(location.document);
                self.decoded.objects.push(DecodedObject {
                    object,
                    line,
                    document: location.document.index,
                    refused,
                });
            }
        }
    }

    /// Reads a configuration of the control plane.
    fn configuration(&mut self, location: &mut ObjectLocation<'_>, map: Mapping) {
        let document = location.document;
        let lines = &*location
            .lines
            .get_or_insert_with(|| LineIndex::of(document.text, document.line));
        let source = self.source;
        let within = location.path.as_str();
        let read = config::read(Value::Mapping(map), &|path, message| {
            let path = if path.is_empty() {
                within.to_owned()
            } else {
                lines::join(within, path)
            };
            source.finding(
                lines.line(&path),
                document.index,
                Some(config::KIND.to_owned()),
                &path,
                message,
            )
        });
        self.decoded.configurations.push(FoundConfig {
            line: first_line(document),
            read,
        });
    }

    fn list(&mut self, location: ObjectLocation<'_>, mut map: Mapping, inherited: Option<(&str, &str)>) {
        let Some(Value::Sequence(items)) = map.remove("items") else {
            return;
        };
        let ObjectLocation { document, path, lines } = location;
        for (index, item) in items.into_iter().enumerate() {
            let path = format!("{}[{index}]", lines::join(&path, "items"));
            self.object(
                ObjectLocation {
                    document,
                    path,
                    lines: &mut *lines,
                },
                item,
                inherited,
            );
        }
    }
}

/// Removes the line breaks from base64 values, as Kubernetes does.
fn unwrap_base64(values: Option<&mut Value>) {
    for value in values
        .and_then(Value::as_mapping_mut)
        .into_iter()
        .flat_map(Mapping::values_mut)
    {
        if let Value::String(text) = value {
            text.retain(|character| !matches!(character, '\n' | '\r'));
        }
    }
}

/// The `spec` fields that are `null`, which is how YAML reads a key without a value.
fn empty_fields(object: &serde_json::Value) -> Vec<String> {
    let fields = object
        .get("spec")
        .and_then(serde_json::Value::as_object)
        .into_iter()
        .flatten();
    fields
        .filter(|(_, value)| value.is_null())
        .map(|(name, _)| format!("spec.{name}"))
        .collect()
}

/// The object's identity, such as `HTTPRoute shop/checkout`, as far as it is known.
fn identity_of(kind: &str, map: &Mapping) -> String {
    let metadata = map.get("metadata");
    let text = |key: &str| metadata.and_then(|metadata| metadata.get(key)).and_then(Value::as_str);
    match (text("namespace"), text("name")) {
        (Some(namespace), Some(name)) => format!("{kind} {namespace}/{name}"),
        (None, Some(name)) => format!("{kind} {name}"),
        (_, None) => kind.to_owned(),
    }
}

/// The line of the first content of a document.
fn first_line(document: &YamlDocument<'_>) -> usize {
    let skipped = document.text.lines().take_while(|line| {
        let line = line.trim_start();
        line.is_empty() || line.starts_with('#')
    });
    document.line + skipped.count()
}
