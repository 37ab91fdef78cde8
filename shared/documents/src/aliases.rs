//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::field_path;

#[doc(hidden)]
impl field_path::Cursor<'_> {
    #[deprecated]
    pub fn beside(self, name: &str) -> field_path::FieldPath {
        self.sibling_path(name)
    }
}
