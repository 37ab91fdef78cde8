//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

pub use crate::*;

#[deprecated]
#[doc(hidden)]
pub type Outcome = PipelineOutput;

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
