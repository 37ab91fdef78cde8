//! The released paths below `preview`.

pub use gateway_offline::revisions;
pub use gateway_preview::{access, preview, preview_with, same_mistake, with_assumed_fetches};

pub mod report {
    pub use gateway_preview::report::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Applied = AppliedObject;
    #[deprecated]
    #[doc(hidden)]
    pub use self::ChangeKind as Change;
    #[deprecated]
    #[doc(hidden)]
    pub type Ending = PreviewOutcome;
    #[deprecated]
    #[doc(hidden)]
    pub type Field = FieldChange;
    #[deprecated]
    #[doc(hidden)]
    pub type Judged = PreviewFinding;
}
