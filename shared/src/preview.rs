//! The released paths below `preview`.

pub use crate::released::preview::{preview, preview_with};
pub use gateway_preview::with_assumed_fetches;

pub mod access {
    pub use gateway_preview::access::{AccessChange, AccessEffect, Protection, changes};
}

pub mod report {
    pub use crate::released::preview::{Preview, PreviewFinding};
    pub use gateway_api::names::SUPPRESS;
    pub use gateway_preview::report::{
        AppliedObject, ChangeKind, CheckedCluster, Coverage, FieldChange, FindingState, IN_CLUSTER, Migration,
        PreviewOutcome, RequestChange, ResourceChange, StatusChange, Suppression, UncheckedFiles, UncomparedFiles,
    };

    #[doc(hidden)]
    pub use crate::released::names::preview_report::{Applied, Change, Ending, Field, Judged};
}

pub mod revisions {
    pub use crate::released::preview::{compare, compare_with_flags};
    pub use gateway_offline::revisions::Revision;
}

pub mod same_mistake {
    pub use crate::released::preview::join;
    pub use gateway_preview::same_mistake::ALSO;
}
