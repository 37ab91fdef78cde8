//! The ExternalAuth filter of a rule or backendRef.

pub use crate::destination::{ExternalAuth, HttpExternalAuth};
