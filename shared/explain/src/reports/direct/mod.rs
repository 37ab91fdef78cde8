//! Answers without an agent, from the objects that the caller may read in a cluster.
//!
//! The objects are translated as files are. Three things differ. What couldn't be read makes findings unknown
//! (`uncertainty`). The statuses that the running controller wrote take precedence over ours (`reconcile`). And proxies
//! are judged by the names of what they have, because their versions are another controller's (`presence`).

mod dependencies;
mod detached;
pub mod presence;
pub mod preview;
pub mod reading;
pub(super) mod reconcile;
mod stand_ins;
#[cfg(test)]
mod tests;
pub mod translation;
mod uncertainty;
