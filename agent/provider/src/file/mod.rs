//! The file provider: watches files and directories, and publishes a new set of objects on every change.
//!
//! A file that can't be read or parsed keeps its last valid objects, and its errors are reported.

mod last_valid;
mod scan;
mod scans;
mod store;
mod watch;
mod whole_edit;

use std::path::PathBuf;
use std::sync::Arc;

use gateway_api::envoy_gateway::extension::GroupVersionKind;
pub use last_valid::LastValidFiles;
pub use scans::ScanRequests;
use tokio::sync::watch::{Receiver, channel};
use tokio_util::sync::CancellationToken;

use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::Tasks;

use crate::LoadedObjects;

/// Watches `paths` as one of `tasks`, until `stop`. Publishes the first value once the files have been read, then one
/// per change.
///
/// In a directory, files ending in `.yaml`, `.yml` and `.json` are read; subdirectories and hidden files are not. A
/// path that doesn't exist yet is waited for. `last_valid` provides the last valid content of a file that is broken at
/// startup. `extension_kinds` lists the kinds of extension servers. `scans` requests a scan at any time.
pub fn start(
    paths: Vec<PathBuf>,
    extension_kinds: Vec<GroupVersionKind>,
    last_valid: LastValidFiles,
    scans: ScanRequests,
    tasks: &Tasks,
    stop: CancellationToken,
) -> Receiver<Option<Arc<LoadedObjects>>> {
    let (sender, receiver) = channel(None);
    let watching = watch::run(paths, extension_kinds, last_valid, scans, sender, Clock::System, stop);
    tasks.spawn_essential("file watcher", watching);
    receiver
}

#[cfg(test)]
mod tests;
