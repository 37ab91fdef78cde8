//! Upstream responses to replace.

use crate::api::backend_traffic_policy::response_override::ResponseOverrideSource;
use crate::ir::form::absence::empty_as_none;
use crate::ir::route::custom_response::CustomResponse;
use crate::ir::route::redirect::Redirect;
use crate::ir::route::string_match::StringMatch;
use serde::Deserialize;
use serde::Serialize;

/// Upstream responses to replace.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResponseOverride {
    /// Unique name, used in the filter name.
    #[serde(default)]
    pub name: String,
    /// Rules; the first that matches wins.
    pub rules: Vec<ResponseOverrideRule>,
}

/// One kind of response to replace.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResponseOverrideRule {
    /// Unique name.
    #[serde(default)]
    pub name: String,
    /// The responses to replace.
    #[serde(default)]
    pub r#match: CustomResponseMatch,
    /// The response to send instead.
    pub response: Option<CustomResponse>,
    /// Where to redirect instead.
    pub redirect: Option<Redirect>,
    /// Which responses it applies to: the upstream's or Envoy's own; both if not set.
    #[serde(deserialize_with = "empty_as_none")]
    pub source: Option<ResponseOverrideSource>,
}

/// What responses to replace.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CustomResponseMatch {
    /// With one of these statuses.
    pub status_codes: Vec<StatusCodeMatch>,
    /// With all these headers.
    pub response_headers: Vec<StringMatch>,
}

/// A status or a range of them.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StatusCodeMatch {
    /// This one.
    pub value: Option<u16>,
    /// This range.
    pub range: Option<StatusCodeRange>,
}

/// A range of statuses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusCodeRange {
    /// The first.
    #[serde(default)]
    pub start: u16,
    /// The last, included.
    #[serde(default)]
    pub end: u16,
}
