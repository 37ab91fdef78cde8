//! Parts of the IR that couldn't be translated. They are reported in status, logs and exit codes, and never cause a
//! panic.

use std::fmt;
use std::sync::Arc;

/// One part of the IR that couldn't be translated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct XdsProblem {
    /// The IR name of the listener, route or cluster.
    pub object: Arc<str>,
    /// The feature's name in the IR (`retry`, `security.jwt`).
    pub feature: &'static str,
    /// A human-readable description of the error and its consequence.
    pub message: String,
}

impl fmt::Display for XdsProblem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}: {}", self.object, self.feature, self.message)
    }
}

/// An error in building part of Envoy's configuration. The caller adds the object it belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BuildError {
    /// The feature's name in the IR.
    pub(super) feature: &'static str,
    /// A human-readable description of the error.
    pub(super) message: String,
}

impl BuildError {
    pub(super) fn new(feature: &'static str, message: impl Into<String>) -> Self {
        Self {
            feature,
            message: message.into(),
        }
    }

    /// Turns it into a problem of the named object.
    pub(super) fn into_problem(self, object: &str) -> XdsProblem {
        XdsProblem {
            object: object.into(),
            feature: self.feature,
            message: self.message,
        }
    }
}
