//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

use crate::direct::reading::ClusterRead;
use crate::facts::ExplainContext;
use crate::facts::visibility::VisibleObjects;

#[doc(hidden)]
impl<'a> ExplainContext<'a> {
    #[deprecated]
    pub fn naming(self, nameable: VisibleObjects) -> Self {
        self.with_visibility(nameable)
    }

    #[deprecated]
    pub const fn reading(&self) -> Option<&'a ClusterRead> {
        self.cluster_read()
    }

    #[deprecated]
    pub fn unread(&self, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
        self.why_unread(kind, key)
    }
}
