//! The kinds and names of the objects that a document refers to, before it is decoded.

use std::collections::BTreeSet;

use gateway_resources::reference_finder::{Reference, ReferenceMatching};
use serde_json::Value;

use crate::document::Document;

/// The kind and the name of an object. Its namespace may still be unknown.
pub(crate) type KindAndName = (String, String);

/// How a reference identifies `document`.
pub fn kind_and_name(document: &Document) -> KindAndName {
    (document.kind.clone(), document.name().to_owned())
}

/// The objects that a Gateway, Route or policy, or the values of a release, refer to.
pub fn references(value: &Value) -> BTreeSet<KindAndName> {
    let mut found = BTreeSet::new();
    for reference in Reference::all_in(value, "", ReferenceMatching::ByField) {
        // A class comes with its controller, and doesn't show which files belong together.
        if !reference.value.is_string() {
            found.insert((reference.kind.to_owned(), reference.name.to_owned()));
        }
    }
    found
}
