//! The released paths below `pipeline`.

pub use gateway_pipeline::{Cache, HeldBack, PipelineOutput, Snapshot, run, run_for_proxies};

#[doc(hidden)]
pub use crate::released::names::pipeline::{Outcome, aliases};
