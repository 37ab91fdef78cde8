//! What a problem rests on.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

/// Something that was read to find a problem. If the source doesn't have it right, the problem may be untrue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProblemLookup {
    /// The problem's own field.
    OwnField,
    /// Another object as a whole.
    Object(ObjectKind, ObjectKey),
    /// The object that a reference names, or that there is none.
    Referent(ObjectKind, ObjectKey),
    /// All objects of a kind in a namespace, or in all if that is empty.
    List(ObjectKind, String),
    /// The matches of another Route.
    Matches(ObjectKind, ObjectKey),
    /// A hostname of any object.
    Hostname(String),
    /// The Routes of all namespaces.
    AllRoutes,
    /// All objects that a policy can select.
    AllTargets,
    /// The control plane's configuration.
    Configuration,
}
