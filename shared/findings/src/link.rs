//! The links between the parts of an answer. Code follows these, and never reads the sentences beside them.

use crate::subject::ReportedObject;

/// What identifies a finding, whatever its words.
#[apply(output_struct!)]
pub struct FindingId {
    /// The finding's code.
    pub code: String,
    /// The object to change.
    pub object: ReportedObject,
    /// The field of that object.
    pub path: Option<String>,
}

impl FindingId {
    /// The ID of the finding with `code` at `path` of `object`, in any generation.
    pub fn new(code: String, object: &ReportedObject, path: Option<String>) -> Self {
        let object = ReportedObject {
            generation: None,
            origin: None,
            ..object.clone()
        };
        Self { code, object, path }
    }
}

/// A finding that a row, a node or an incident states.
#[apply(output_struct!)]
pub struct StatedCause {
    /// The finding; absent if an older agent doesn't say which.
    pub finding: Option<FindingId>,
    /// Its cause, in one sentence.
    pub text: String,
}

/// The hostnames of a Route that a listener doesn't take.
#[apply(output_struct!)]
pub struct HostnameMismatch {
    /// The Route's hostnames.
    pub route: Vec<String>,
    /// The hostnames that a fix gives the Route instead.
    pub suggested: Vec<String>,
}

/// That one fleet is served without an object, or a part of it, because its proxies reject that.
#[apply(output_struct!)]
pub struct FleetQuarantine {
    /// The fleet's IR key; absent if an older agent quarantined the object for all fleets.
    pub fleet: Option<String>,
    /// The rejected field; absent for the whole object.
    pub path: Option<String>,
    /// Envoy's error.
    pub message: String,
}
