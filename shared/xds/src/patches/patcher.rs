//! Applies one patch at a time to a table, and can take it back.
//!
//! Each patch sees the validated result of the one before it. A resource with several patches stays in its JSON form
//! between them, and only the [parts](super::parts) that a patch changes are validated.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::merge::patch::{Allowance, apply_at_pointers, no_match_fault};
use gateway_ir::patch::{JsonPatchOp, JsonPatchOperation};
use serde_json::{Map, Value};

use super::dependence::MissedElements;
use super::locations::{is_action_of_exception, is_unfit, why_missing, with_missing_parent};
use super::name_index::NameIndex;
use super::parts::{OuterChange, Part, changed_parts, long_lists};
use super::selection::{self, has_nested_lists};
use crate::message::json::{FieldNaming, decode_part, encode_part, from_json, to_named_json};
use crate::message::rules;
use crate::table::{Resource, ResourceType, XdsResources};

/// Reasons of the condition `Programmed`.
const INVALID: &str = "Invalid";
const RESOURCE_NOT_FOUND: &str = "ResourceNotFound";

/// The type and the name of a resource.
pub(super) type ResourceKey = (ResourceType, String);

/// The resources that stay in their JSON form, each with the index of the last policy that patches it.
pub(super) type SharedTargets = BTreeMap<ResourceKey, usize>;

/// A table while patches are applied to it.
pub(super) struct Patcher {
    /// It lacks the edits that are in `documents`.
    pub(super) table: XdsResources,
    /// `None` if the whole resource is validated after each edit.
    shared_targets: Option<SharedTargets>,
    documents: BTreeMap<ResourceKey, Document>,
    /// What the current policy has done to the documents, in order.
    undo_log: Vec<DocumentChange>,
    pub(super) names: BTreeSet<ResourceKey>,
    /// Whether a document turned out to be invalid when it was encoded.
    pub(super) has_invalid_resource: bool,
}

/// The JSON form of a resource.
struct Document {
    json: Value,
    /// Whether the resource kept Envoy's rules. If not, only Envoy can tell whether a patch breaks another one.
    was_valid: bool,
    /// Whether it has, or has had, another field with the name of a long list.
    has_nested_lists: bool,
    /// It is made when a patch selects by name.
    name_index: Option<NameIndex>,
    is_edited: bool,
}

enum DocumentChange {
    /// The resource was replaced in the table, and had this document until then.
    Replaced(ResourceKey, Option<Document>),
    Edited {
        key: ResourceKey,
        was_edited: bool,
        /// Each changed part, as it was before.
        originals: Vec<(Part, Option<Value>)>,
    },
}

/// A state of the current policy to which a [`Patcher`] can return.
pub(super) struct Checkpoint {
    /// It shares all unchanged resources.
    table: XdsResources,
    changes: usize,
}

/// What became of a valid patch.
#[derive(Default)]
pub(super) struct PatchEffect {
    /// Whether it was applied at some location.
    pub(super) is_applied: bool,
    /// The first location that had nothing for it.
    pub(super) miss: Option<Diagnostic>,
    /// The pointers of all such locations. The empty one is the whole resource.
    pub(super) missed_pointers: Vec<String>,
}

impl PatchEffect {
    const APPLIED: Self = Self {
        is_applied: true,
        miss: None,
        missed_pointers: Vec::new(),
    };

    pub(super) fn missed(fault: Diagnostic) -> Self {
        Self {
            is_applied: false,
            miss: Some(fault),
            missed_pointers: vec![String::new()],
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.is_applied |= other.is_applied;
        self.miss = self.miss.take().or(other.miss);
        self.missed_pointers.extend(other.missed_pointers);
    }

    fn miss_at(&mut self, operation: &JsonPatchOperation, pointer: &str, why: &str) {
        let message = || format!("{} at \"{pointer:.200}\" failed: {why}", operation.op.as_str());
        self.miss.get_or_insert_with(|| invalid("operation", message()));
        self.missed_pointers.push(pointer.to_owned());
    }
}

/// Why an edit has failed.
enum EditFault {
    /// The operation can't be carried out, or exceeds a limit.
    Operation(Diagnostic),
    /// The resource is invalid afterwards.
    Result(Diagnostic),
}

impl Patcher {
    pub(super) fn new(table: &XdsResources, shared_targets: Option<SharedTargets>) -> Self {
        Self {
            table: table.clone(),
            shared_targets,
            documents: BTreeMap::new(),
            undo_log: Vec::new(),
            names: BTreeSet::new(),
            has_invalid_resource: false,
        }
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            table: self.table.clone(),
            changes: self.undo_log.len(),
        }
    }

    pub(super) fn roll_back(&mut self, Checkpoint { table, changes }: Checkpoint) {
        self.table = table;
        for change in self.undo_log.split_off(changes).into_iter().rev() {
            match change {
                DocumentChange::Replaced(key, Some(document)) => drop(self.documents.insert(key, document)),
                DocumentChange::Replaced(key, None) => drop(self.documents.remove(&key)),
                DocumentChange::Edited {
                    key,
                    was_edited,
                    originals,
                } => {
                    let Some(document) = self.documents.get_mut(&key) else {
                        continue;
                    };
                    document.is_edited = was_edited;
                    for (part, original) in originals {
                        document.restore(key.0, &part, original);
                    }
                }
            }
        }
    }

    /// Applies a valid `operation` at each location of the resource `key` that has something for it, and isn't in an
    /// element that is `unsafe_to_patch`.
    ///
    /// # Errors
    /// If the patch is invalid. The policy must then be rolled back.
    pub(super) fn apply_patch(
        &mut self,
        key: &ResourceKey,
        operation: &JsonPatchOperation,
        unsafe_to_patch: &MissedElements,
        allowance: &mut Allowance,
    ) -> Result<PatchEffect, Diagnostic> {
        let (kind, name) = key;
        let has_no_path = operation.is_path_empty() && operation.is_json_path_empty();
        if let Some(value) = &operation.value
            && operation.op == JsonPatchOp::Add
            && has_no_path
        {
            self.store(*kind, value.clone(), None, true)?;
            return Ok(PatchEffect::APPLIED);
        }

        self.names.insert(key.clone());
        if self.table.of(*kind).get(name).is_none() {
            return Ok(PatchEffect::missed(not_found(*kind, name)));
        }
        let document = self.document(key)?;
        let mut pointers = document.pointers(*kind, operation).map_err(in_operation)?;
        pointers.retain(|pointer| !is_action_of_exception(&document.json, pointer));
        if pointers.is_empty() {
            return Ok(PatchEffect::missed(in_operation(no_match_fault(operation))));
        }

        let mut effect = PatchEffect::default();
        pointers.retain(|pointer| {
            if unsafe_to_patch.contain(pointer) {
                effect.miss_at(operation, pointer, "an earlier patch is skipped there");
                return false;
            }
            let Some(why) = why_missing(&document.json, operation, pointer) else {
                return true;
            };
            effect.miss_at(operation, pointer, why);
            false
        });
        if !pointers.is_empty() {
            effect.add(self.apply_where_valid(key, operation, &pointers, allowance)?);
        }
        Ok(effect)
    }

    /// Applies `operation` at those `pointers` where its result is valid. The patch is invalid if there is none, unless the
    /// content of a location is the cause.
    fn apply_where_valid(
        &mut self,
        key: &ResourceKey,
        operation: &JsonPatchOperation,
        pointers: &[String],
        allowance: &mut Allowance,
    ) -> Result<PatchEffect, Diagnostic> {
        let start = self.checkpoint();
        let mut remaining = allowance.clone();
        let fault = match self.edit(key, operation, pointers, &mut remaining) {
            Ok(()) => {
                *allowance = remaining;
                return Ok(PatchEffect::APPLIED);
            }
            Err(EditFault::Operation(fault)) => return Err(in_operation(fault)),
            Err(EditFault::Result(fault)) => fault,
        };
        self.roll_back(start);

        let mut effect = PatchEffect::default();
        let mut is_unfit_somewhere = false;
        for pointer in pointers {
            let start = self.checkpoint();
            match self.edit(key, operation, std::slice::from_ref(pointer), allowance) {
                Ok(()) => effect.is_applied = true,
                Err(EditFault::Operation(fault)) => return Err(in_operation(fault)),
                Err(EditFault::Result(fault)) => {
                    self.roll_back(start);
                    let json = &self.document(key)?.json;
                    is_unfit_somewhere = is_unfit_somewhere || is_unfit(key.0, json, operation, pointer);
                    effect.miss_at(operation, pointer, &with_missing_parent(fault, json, pointer).message);
                }
            }
        }
        if effect.is_applied || is_unfit_somewhere {
            Ok(effect)
        } else {
            let pointer = pointers.first().map_or("", String::as_str);
            Err(with_missing_parent(fault, &self.document(key)?.json, pointer))
        }
    }

    /// The document of `key`, which is made if there is none.
    fn document(&mut self, key: &ResourceKey) -> Result<&mut Document, Diagnostic> {
        match self.documents.entry(key.clone()) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => Ok(entry.insert(Document::of(key, &self.table)?)),
        }
    }

    /// Applies `operation` at all `pointers` in the resource `key`.
    fn edit(
        &mut self,
        key: &ResourceKey,
        operation: &JsonPatchOperation,
        pointers: &[String],
        allowance: &mut Allowance,
    ) -> Result<(), EditFault> {
        let kind = key.0;
        let edits_parts = self.shared_targets.is_some() && !long_lists(kind).is_empty();
        let document = match self.documents.entry(key.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Document::of(key, &self.table).map_err(EditFault::Result)?),
        };
        let parts = match changed_parts(kind, &document.json, &operation.op, pointers) {
            Some(parts) if edits_parts && document.was_valid => parts,
            _ => {
                let mut json = document.json.clone();
                let checks_rules = document.was_valid;
                apply_at_pointers(&mut json, operation, pointers, allowance).map_err(EditFault::Operation)?;
                return self
                    .store(kind, json, Some(&key.1), checks_rules)
                    .map_err(EditFault::Result);
            }
        };

        let originals = parts.iter().map(|part| (part.clone(), part.original(&document.json)));
        self.undo_log.push(DocumentChange::Edited {
            key: key.clone(),
            was_edited: document.is_edited,
            originals: originals.collect(),
        });
        document.is_edited = true;
        apply_at_pointers(&mut document.json, operation, pointers, allowance).map_err(EditFault::Operation)?;
        for part in &parts {
            validate_part(key, part, document, &self.table).map_err(EditFault::Result)?;
        }
        Ok(())
    }

    /// Validates a whole resource, and puts it into the table. It replaces `old_name`, if that is given.
    fn store(
        &mut self,
        kind: ResourceType,
        mut json: Value,
        old_name: Option<&str>,
        checks_rules: bool,
    ) -> Result<(), Diagnostic> {
        limit_wait_for_missing_secrets(&mut json, &self.table);
        let resource = validated_resource(kind, &json, checks_rules)?;

        for name in old_name.into_iter().chain([&*resource.name]) {
            let key = (kind, name.to_owned());
            // An unedited document can be made again.
            let document = self.documents.remove(&key).filter(|document| document.is_edited);
            self.names.insert(key.clone());
            self.undo_log.push(DocumentChange::Replaced(key, document));
            self.table.of_mut(kind).remove(name);
        }
        self.table.of_mut(kind).insert(Arc::new(resource));
        Ok(())
    }

    /// Moves the documents into the table that no policy after the one at `index` names.
    pub(super) fn end_policy(&mut self, index: usize) {
        self.undo_log.clear();
        let last_policy = |key: &ResourceKey| self.shared_targets.as_ref()?.get(key).copied();
        let finished = self
            .documents
            .extract_if(.., |key, _| last_policy(key).is_none_or(|last| last <= index));
        for ((kind, _), mut document) in finished.filter(|(_, document)| document.is_edited) {
            limit_wait_for_missing_secrets(&mut document.json, &self.table);
            match validated_resource(kind, &document.json, true) {
                Ok(resource) => self.table.of_mut(kind).insert(Arc::new(resource)),
                Err(_) => self.has_invalid_resource = true,
            }
        }
    }
}

impl Document {
    fn of((kind, name): &ResourceKey, table: &XdsResources) -> Result<Self, Diagnostic> {
        let json = target_json(*kind, name, table)?;
        let resource = table.of(*kind).get(name);
        Ok(Self {
            has_nested_lists: has_nested_lists(*kind, &json, long_lists(*kind)),
            json,
            was_valid: resource.is_some_and(|resource| rules::violation(kind.message(), &resource.body).is_none()),
            name_index: None,
            is_edited: false,
        })
    }

    /// The locations that `operation` selects.
    fn pointers(&mut self, kind: ResourceType, operation: &JsonPatchOperation) -> Result<Vec<String>, Diagnostic> {
        selection::pointers(kind, &self.json, self.has_nested_lists, &mut self.name_index, operation)
    }

    /// Takes back the change of `part`, which may have failed.
    fn restore(&mut self, kind: ResourceType, part: &Part, original: Option<Value>) {
        match part.outer_change() {
            Some((_, OuterChange::Insertion | OuterChange::Removal)) => self.name_index = None,
            Some((_, OuterChange::Edit)) | None => self.index_names(kind, part, original.as_ref()),
        }
        part.restore(&mut self.json, original);
    }

    fn index_names(&mut self, kind: ResourceType, part: &Part, content: Option<&Value>) {
        if let Some(index) = &mut self.name_index {
            index.follow(kind, part, content);
        }
    }
}

/// Checks one changed `part` of a `document`, and gives it the form that it has in a decoded resource.
fn validate_part(
    (kind, name): &ResourceKey,
    part: &Part,
    document: &mut Document,
    table: &XdsResources,
) -> Result<(), Diagnostic> {
    let Some(mut content) = part.result(&document.json) else {
        document.index_names(*kind, part, None);
        return Ok(());
    };
    let message = part.message(*kind);
    let malformed = |reason: String| invalid("operation", format!("{} {name}: {reason}", kind.label()));

    limit_wait_for_missing_secrets(&mut content, table);
    let encoded = encode_part(message, &content).map_err(malformed)?;
    if let Some(wrong) = rules::violation(message, &encoded) {
        return Err(not_accepted(*kind, &format!("{}{wrong}", part.path_prefix())));
    }
    let decoded = decode_part(message, &encoded).map_err(malformed)?;
    document.has_nested_lists |= has_nested_lists(*kind, &decoded, part.long_lists(*kind));
    document.index_names(*kind, part, Some(&decoded));
    part.set(&mut document.json, decoded);
    Ok(())
}

/// The resource that a patch changes, as JSON.
pub(super) fn target_json(kind: ResourceType, name: &str, table: &XdsResources) -> Result<Value, Diagnostic> {
    let resource = table.of(kind).get(name).ok_or_else(|| not_found(kind, name))?;
    if is_reserved(kind, name) {
        let message = format!("{name} is reserved for the shared system CA bundle and can't be patched");
        return Err(invalid("name", message));
    }
    to_named_json(kind, resource, FieldNaming::Proto).map_err(|error| invalid("name", error.message))
}

fn not_found(kind: ResourceType, name: &str) -> Diagnostic {
    let message = format!("the xDS configuration has no {} {name:?}", kind.label());
    Diagnostic::new(FieldPath::field("name"), RESOURCE_NOT_FOUND, message)
}

/// Encodes the result of a patch, and checks that it can be served.
fn validated_resource(kind: ResourceType, json: &Value, checks_rules: bool) -> Result<Resource, Diagnostic> {
    let resource = from_json(kind, json).map_err(|error| invalid("operation", error.message))?;
    if checks_rules && let Some(wrong) = rules::violation(kind.message(), &resource.body) {
        return Err(not_accepted(kind, &wrong));
    }
    if is_reserved(kind, &resource.name) {
        let message = format!("the name {} is reserved for the shared system CA bundle", resource.name);
        return Err(invalid("operation", message));
    }
    Ok(resource)
}

/// The error for a result that violates one of Envoy's rules.
fn not_accepted(kind: ResourceType, wrong: &str) -> Diagnostic {
    let message = format!("Envoy does not accept the {}, whose {wrong}", kind.label());
    invalid("operation", message)
}

fn in_operation(fault: Diagnostic) -> Diagnostic {
    fault.within("operation")
}

fn is_reserved(kind: ResourceType, name: &str) -> bool {
    kind == ResourceType::Secret && name == SYSTEM_TRUST_STORE
}

/// An error in this field of a patch.
pub(super) fn invalid(field: &'static str, message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::field(field), INVALID, message)
}

/// Gives each reference in `json` to a secret that `table` lacks Envoy's default wait of 15 s. An unlimited wait would
/// keep a starting proxy from opening any port. Afterwards, what needs the secret fails closed.
fn limit_wait_for_missing_secrets(json: &mut Value, table: &XdsResources) {
    match json {
        Value::Object(fields) => {
            let name = fields.get("name").and_then(Value::as_str);
            if name.is_some_and(|name| table.of(ResourceType::Secret).get(name).is_none())
                && let Some(Value::Object(source)) = fields.get_mut("sds_config")
                && is_ads_with_unlimited_wait(source)
            {
                source.shift_remove("initial_fetch_timeout");
            }
            for field in fields.values_mut() {
                limit_wait_for_missing_secrets(field, table);
            }
        }
        Value::Array(items) => {
            for item in items {
                limit_wait_for_missing_secrets(item, table);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn is_ads_with_unlimited_wait(config_source: &Map<String, Value>) -> bool {
    let timeout = config_source.get("initial_fetch_timeout");
    config_source.contains_key("ads") && timeout.is_some_and(|timeout| timeout == "0s")
}
