//! The released paths below `reading`.

pub use gateway_documents::reading::*;

#[deprecated]
#[doc(hidden)]
pub use self::read_with_unknown_fields as read_noting;
