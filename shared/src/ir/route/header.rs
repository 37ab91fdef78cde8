//! Headers to add.

use crate::ir::form::absence::null_as_default;
use crate::values::SubstitutionFormat;
use serde::{Deserialize, Serialize};

/// A header to add to a request or response.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AddHeader {
    /// Its name.
    #[serde(default)]
    pub name: String,
    /// Its values.
    #[serde(default, deserialize_with = "null_as_default")]
    pub value: Vec<SubstitutionFormat>,
    /// Whether the values are appended to existing ones instead of replacing them.
    #[serde(default)]
    pub append: bool,
    /// Whether the header is left alone when it is there already.
    #[serde(default)]
    pub add_if_absent: bool,
}
