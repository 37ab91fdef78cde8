//! Lua scripts.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::forward_auth::ForwardAuthScript;

/// A Lua script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lua {
    /// Unique name, used in the filter name.
    #[serde(rename = "Name", default, alias = "name")]
    pub name: String,
    /// The source.
    #[serde(rename = "Code", default, skip_serializing_if = "Option::is_none", alias = "code")]
    pub code: Option<String>,
    /// An object the script can read.
    #[serde(
        rename = "FilterContext",
        default,
        skip_serializing_if = "Option::is_none",
        alias = "filterContext"
    )]
    pub filter_context: Option<Value>,
    /// If set, routes carry the script and share the VM with this ID. Otherwise the listener carries it.
    #[serde(rename = "SharedVMID", default, skip_serializing_if = "Option::is_none")]
    pub shared_vm_id: Option<String>,
}

impl Lua {
    /// Whether it is the script for forward authentication.
    pub fn is_forward_auth(&self) -> bool {
        self.code.as_deref().and_then(ForwardAuthScript::recognize).is_some()
    }
}
