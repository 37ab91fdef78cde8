//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

pub mod reading {
    pub use crate::reading::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::read_with_unknown_fields as read_noting;
}

#[doc(hidden)]
impl field_path::Cursor<'_> {
    #[deprecated]
    pub fn beside(self, name: &str) -> field_path::FieldPath {
        self.sibling_path(name)
    }
}
