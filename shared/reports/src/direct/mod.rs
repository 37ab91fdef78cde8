//! How reports differ without an agent, when they come from the objects that the caller may read in a cluster.
//!
//! `gateway-offline` translates them as files. Three things differ. What couldn't be read makes problems unknown
//! (`gaps`). The statuses that the running controller wrote take precedence over ours (`reconcile`). And proxies
//! are judged by the names of what they have, because their versions are another controller's (`presence`).

mod detached;
pub mod presence;
pub mod reading;
pub(crate) mod reconcile;
