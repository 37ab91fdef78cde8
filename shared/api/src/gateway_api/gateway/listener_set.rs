//! The ListenerSet kind: listeners added to a Gateway by a separate object.

#![expect(
    missing_docs,
    reason = "the fields carry the names of the API they mirror, whose reference says what each does"
)]

use crate::gateway_api::gateway::Gateway;
use crate::gateway_api::gateway::listener::{Listener, ListenerStatus};
use crate::gateway_api::references::ParentReference;
use crate::kubernetes::condition::Condition;
use crate::kubernetes::metadata::{Object, ObjectKey, ObjectMeta, object};

/// Additional listeners for a Gateway, defined in a separate object.
#[apply(api_struct!)]
pub struct ListenerSet {
    #[serde(default)]
    pub metadata: ObjectMeta,
    pub spec: ListenerSetSpec,
    pub status: Option<ListenerSetStatus>,
}

/// The `spec` of a ListenerSet.
#[apply(api_struct!)]
pub struct ListenerSetSpec {
    pub parent_ref: ParentReference,
    pub listeners: Vec<Listener>,
}

/// Status of a ListenerSet.
#[apply(api_struct!)]
pub struct ListenerSetStatus {
    pub conditions: Vec<Condition>,
    pub listeners: Vec<ListenerStatus>,
}

impl ListenerSet {
    /// The parent Gateway; `None` if the parent is of another kind.
    pub fn gateway(&self) -> Option<ObjectKey> {
        let parent = &self.spec.parent_ref;
        if parent.group() != Gateway::GROUP || parent.kind() != Gateway::KIND {
            return None;
        }
        let key = self.key();
        let namespace = parent.namespace.as_deref().unwrap_or(&key.namespace);
        Some(ObjectKey::new(namespace, &parent.name))
    }
}

object!(ListenerSet);
