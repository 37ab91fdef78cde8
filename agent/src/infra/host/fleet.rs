//! One fleet on this host: its desired Envoy, and older ones that run until it is ready (make before break).

use std::collections::BTreeMap;
use std::path::PathBuf;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::info;

use super::instance::{self, InstanceStatus};
use super::launch::{InstanceDir, Launch};
use crate::program::tasks::spawn;
use crate::program::waiting::send_if_changed;

/// The instances of a fleet, by digest.
pub type FleetStatus = BTreeMap<String, InstanceStatus>;

/// Reconciles a fleet with `desired` until that is `None` or its sender is dropped; returns when no Envoy is left. The
/// `first` instance may already be running, and is leased even if a different one is desired by now.
pub(super) async fn run(
    state_dir: PathBuf,
    guard_program: PathBuf,
    first: Launch,
    mut desired: watch::Receiver<Option<Launch>>,
    status: watch::Sender<FleetStatus>,
) {
    let mut running: BTreeMap<String, (CancellationToken, watch::Receiver<InstanceStatus>)> = BTreeMap::new();
    let mut tasks: JoinSet<String> = JoinSet::new();
    let (changes, mut changed) = watch::channel(());
    let mut open = true;
    let mut first = Some(first);
    loop {
        let wanted = if open {
            desired.borrow_and_update().clone()
        } else {
            None
        };
        let wanted_digest = wanted.as_ref().map(Launch::digest);
        for launch in first.take().into_iter().chain(wanted) {
            let digest = launch.digest();
            // Wait for a draining instance with the same digest to exit: two can't share a directory.
            if running.contains_key(&digest) {
                continue;
            }
            let stop = CancellationToken::new();
            let (sender, receiver) = watch::channel(InstanceStatus::default());
            running.insert(digest.clone(), (stop.clone(), receiver.clone()));
            let dir = InstanceDir::of(&state_dir, &launch.ir_key, &digest);
            let program = guard_program.clone();
            tasks.spawn(async move {
                instance::run(program, dir, launch, sender, stop).await;
                digest
            });
            spawn(notify(receiver, changes.clone()));
        }
        // The desired instance takes over once it is ready; until then the older ones keep running.
        let successor_ready = match &wanted_digest {
            Some(digest) => running.get(digest).is_some_and(|(_, status)| status.borrow().ready),
            None => true,
        };
        if successor_ready {
            for (digest, (stop, _)) in &running {
                if Some(digest) != wanted_digest.as_ref() && !stop.is_cancelled() {
                    info!(instance = %digest, "draining an outdated Envoy process");
                    stop.cancel();
                }
            }
        }
        let now: FleetStatus = running
            .iter()
            .map(|(digest, (_, status))| (digest.clone(), status.borrow().clone()))
            .collect();
        send_if_changed(&status, now);
        if wanted_digest.is_none() && running.is_empty() {
            return;
        }
        tokio::select! {
            result = desired.changed(), if open => open = result.is_ok(),
            _ = changed.changed() => {}
            Some(ended) = tasks.join_next() => {
                if let Ok(digest) = ended {
                    running.remove(&digest);
                }
            }
        }
    }
}

/// Forwards status change notifications until the instance is gone.
async fn notify(mut status: watch::Receiver<InstanceStatus>, changes: watch::Sender<()>) {
    while status.changed().await.is_ok() {
        changes.send_replace(());
    }
}
