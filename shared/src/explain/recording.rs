//! The metadata of a `kubectl gateway bundle` archive.

use crate::api::kubernetes::metadata::Timestamp;

/// What is in an archive, and what isn't.
#[apply(output_struct!)]
pub struct Recording {
    /// [`API_VERSION`](super::report::API_VERSION).
    pub api_version: String,
    /// `Recording`.
    pub kind: String,
    /// When it was made.
    pub at: Timestamp,
    /// The version of the program that made it.
    pub program: String,
    /// The default namespace at the time of recording.
    pub namespace: String,
    /// The namespace of the control plane.
    pub control_plane_namespace: String,
    /// Its files, by name.
    pub files: Vec<String>,
    /// What could not be read.
    pub missing: Vec<Missing>,
}

/// Something that could not be read.
#[apply(output_struct!)]
pub struct Missing {
    /// What it is.
    pub what: String,
    /// Why it isn't there.
    pub why: String,
}
