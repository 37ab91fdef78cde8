//! Ordered changes to the headers of all requests or responses of a listener.

use serde::{Deserialize, Serialize};

use crate::route::string_match::StringMatch;
use crate::serialization::absence::is_default;
use crate::values::SubstitutionFormat;

/// One change to the headers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HeaderMutation {
    /// Adds or replaces a header.
    Write(HeaderWrite),
    /// Removes the header of this name.
    Remove(String),
    /// Removes the headers whose lower-case names match.
    RemoveOnMatch(StringMatch),
}

/// A header to add or replace.
#[apply(ir_struct!)]
pub struct HeaderWrite {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: SubstitutionFormat,
    /// What happens to existing values.
    pub action: WriteAction,
    /// Whether it is written if the value expands to nothing.
    #[serde(skip_serializing_if = "is_default")]
    pub keep_empty_value: bool,
}

/// How a value is combined with the existing values of its header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteAction {
    /// It is added to them.
    #[default]
    Add,
    /// It replaces them.
    Set,
    /// It is written only if there are none.
    AddIfAbsent,
    /// It replaces them, and isn't written if there are none.
    SetIfExists,
}
