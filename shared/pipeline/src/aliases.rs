//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::{PipelineOutput, Snapshot, XdsBuildReport};

#[doc(hidden)]
impl PipelineOutput {
    #[deprecated]
    pub fn patched(&self) -> impl Iterator<Item = &gateway_ir::patch::PatchResult> {
        self.patch_results()
    }

    #[deprecated]
    pub fn served(&self) -> XdsBuildReport {
        self.xds_build_report()
    }
}

#[doc(hidden)]
impl Snapshot {
    #[deprecated]
    pub fn why_older(&self) -> Option<String> {
        self.stale_reason()
    }
}
