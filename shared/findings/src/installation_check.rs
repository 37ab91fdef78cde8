//! The results of checking an installation, as data.

use crate::report::ReportedObject;

/// The results of checking an installation.
#[apply(output_struct!)]
pub struct InstallationCheck {
    /// [`API_VERSION`](super::report::API_VERSION).
    pub api_version: String,
    /// `InstallationCheck`.
    pub kind: String,
    /// The checks, ordered so that the first failed one may be the cause of the others.
    #[serde_with(skip_apply)]
    pub checks: Vec<CheckResult>,
    /// The objects that would not be served as they are now.
    #[serde_with(skip_apply)]
    pub differences: Vec<MigrationDifference>,
}

/// One check.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Checked"))]
pub struct CheckResult {
    /// The result.
    pub state: CheckResultState,
    /// What the check found.
    pub text: String,
    /// What to do about it.
    #[serde_with(skip_apply)]
    pub fix: Option<String>,
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schemas", schemars(rename = "CheckedState"))]
pub enum CheckResultState {
    /// As it should be.
    Good,
    /// It works, but not as it should, or only for now.
    Doubtful,
    /// It doesn't work.
    Bad,
    /// The result couldn't be determined.
    Unknown,
}

/// An object that would not be served as it is now.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Different"))]
pub struct MigrationDifference {
    /// The object.
    #[serde(flatten)]
    pub object: ReportedObject,
    /// Whether something fails closed because of it.
    pub closes: bool,
    /// Which part of it isn't applied.
    pub why: String,
}
