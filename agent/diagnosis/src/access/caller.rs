//! The Kubernetes identity of an API caller.

/// An authenticated Kubernetes user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Caller {
    /// The user name.
    pub user: String,
    /// Distinguishes this user from an earlier one of the same name; may be empty.
    pub uid: String,
    /// The groups.
    pub groups: Vec<String>,
    /// Extra attributes for authorizers.
    pub extra: Vec<(String, Vec<String>)>,
}
