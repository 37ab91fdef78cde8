//! The reason an object is rejected.

/// Why an object is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Path of the offending field from the object's root: `spec.targetRefs[0].kind`. Empty if unknown.
    pub path: String,
    /// What is wrong, and what to do.
    pub message: String,
}
