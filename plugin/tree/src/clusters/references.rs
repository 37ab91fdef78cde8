//! The kinds and names of the objects that a document refers to, before it is decoded.

use std::collections::BTreeSet;

use gateway_documents::pointer::string_at;
use serde_json::Value;

use crate::document::{Document, field_name, first_non_empty, walk};

/// The kind and the name of an object. Its namespace may still be unknown.
pub(crate) type KindAndName = (String, String);

/// How a reference identifies `document`.
pub fn kind_and_name(document: &Document) -> KindAndName {
    (document.kind.clone(), document.name().to_owned())
}

/// The objects that a Gateway, Route or policy, or the values of a release, refer to.
pub fn references(value: &Value) -> BTreeSet<KindAndName> {
    let mut found = BTreeSet::new();
    walk(value, "", &mut |path, value| {
        let field = field_name(path);
        let name = string_at(value, "/name");
        if name.is_empty() || !(field.ends_with("Ref") || field.ends_with("Refs")) {
            return;
        }
        let default_kind = match field {
            "parentRef" | "parentRefs" => "Gateway",
            "backendRef" | "backendRefs" => "Service",
            _ => "Secret",
        };
        let kind = first_non_empty([string_at(value, "/kind"), default_kind]);
        found.insert((kind.to_owned(), name.to_owned()));
    });
    found
}
