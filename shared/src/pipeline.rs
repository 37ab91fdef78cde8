//! `gateway-pipeline`, with the earlier names of renamed items.

pub use gateway_pipeline::*;

#[expect(hidden_glob_reexports, reason = "not released")]
mod drains {}
#[expect(hidden_glob_reexports, reason = "not released")]
mod endpoints {}

#[doc(hidden)]
pub use crate::pipeline as aliases;

#[deprecated]
#[doc(hidden)]
pub type Outcome = PipelineOutput;
