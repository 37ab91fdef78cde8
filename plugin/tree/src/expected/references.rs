//! The references that the reference finder gives, each with the object that has it.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::KindAndKey;
use gateway_resources::reference_finder::{self, ReferenceMatching};
use serde_json::Value;

/// One reference.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    /// The object that has it.
    pub(super) from: KindAndKey,
    /// Its field path.
    pub(super) path: String,
    /// The kind that it names.
    pub(super) kind: ObjectKind,
    /// The object that it names.
    pub(super) key: ObjectKey,
    /// Its fields.
    pub(super) value: Value,
}

/// The references of `object` to objects of known kinds.
pub(super) fn references_in(object: &AnyObject) -> Vec<Reference> {
    let mut references = Vec::new();
    if !object.group().starts_with("gateway.") {
        return references;
    }

    // A decoded object can always be encoded.
    let manifest = object.manifest().unwrap_or_default();
    let referrer = object.key();
    for found in reference_finder::Reference::all_of(object.row(), &manifest, ReferenceMatching::ByField) {
        let Some(kind) = ObjectKind::named(found.kind) else {
            continue;
        };
        references.push(Reference {
            from: (object.kind().to_owned(), referrer.clone()),
            kind,
            key: found.key(&referrer.namespace),
            value: found.value.clone(),
            path: found.path,
        });
    }
    references
}
