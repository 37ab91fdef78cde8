//! One fleet on this host: its desired Envoy, and older ones that run until it is ready (make before break).

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::program::waiting::send_if_changed;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use super::drain::hand_over_ports;
use super::instance::{self, InstanceStatus};
use super::launch::{InstanceDir, Launch};

/// The instances of a fleet, by digest.
pub type FleetStatus = BTreeMap<String, InstanceStatus>;

/// Reconciles a fleet with `desired` until that is `None` or its sender is dropped; returns when no Envoy is left. The
/// `first` instances may already be running, and are leased even if a different one is desired by now.
pub(super) async fn run(
    state_dir: PathBuf,
    guard_program: PathBuf,
    first: Vec<Launch>,
    mut desired: watch::Receiver<Option<Launch>>,
    status: watch::Sender<FleetStatus>,
) {
    let (changes, mut changed) = watch::channel(());
    let mut instances = Instances {
        state_dir,
        guard_program,
        running: BTreeMap::new(),
        tasks: JoinSet::new(),
        changes,
    };
    for launch in first {
        instances.start(launch);
    }

    let mut has_sender = true;
    loop {
        let wanted = if has_sender {
            desired.borrow_and_update().clone()
        } else {
            None
        };
        let wanted_digest = wanted.as_ref().map(Launch::digest);
        if let Some(launch) = wanted {
            instances.start(launch);
        }
        instances.drain_outdated(wanted_digest.as_ref()).await;

        send_if_changed(&status, instances.status());
        if wanted_digest.is_none() && instances.running.is_empty() {
            return;
        }

        tokio::select! {
            result = desired.changed(), if has_sender => has_sender = result.is_ok(),
            _ = changed.changed() => {}
            Some(ended) = instances.tasks.join_next() => match ended {
                Ok(digest) => drop(instances.running.remove(&digest)),
                Err(error) => error!(%error, "internal error while supervising an Envoy process"),
            },
        }
    }
}

/// The Envoy instances of one fleet.
struct Instances {
    state_dir: PathBuf,
    guard_program: PathBuf,
    /// The instances that haven't exited, by digest.
    running: BTreeMap<String, RunningInstance>,
    /// Their tasks. Each returns the digest of its instance.
    tasks: JoinSet<String>,
    /// Notified when the status of an instance changes.
    changes: watch::Sender<()>,
}

/// The channels to and from one instance's task.
struct RunningInstance {
    dir: InstanceDir,
    stop: CancellationToken,
    status: watch::Receiver<InstanceStatus>,
}

impl Instances {
    /// Starts the instance for `launch`, unless it exists. One that is draining has to exit first, because two
    /// instances can't share a directory.
    fn start(&mut self, launch: Launch) {
        let digest = launch.digest();
        if self.running.contains_key(&digest) {
            return;
        }

        let stop = CancellationToken::new();
        let (status_sender, status) = watch::channel(InstanceStatus::default());
        let dir = InstanceDir::new(&self.state_dir, &launch.ir_key, &digest);
        let running = RunningInstance {
            dir: dir.clone(),
            stop: stop.clone(),
            status: status.clone(),
        };
        self.running.insert(digest.clone(), running);

        let guard_program = self.guard_program.clone();
        self.tasks.spawn(async move {
            instance::run(guard_program, dir, launch, status_sender, stop).await;
            digest
        });
        spawn(forward_changes(status, self.changes.clone()));
    }

    /// Drains all instances but the wanted one. They keep running until that one is ready.
    async fn drain_outdated(&self, wanted_digest: Option<&String>) {
        let mut outdated = Vec::new();
        for (digest, instance) in &self.running {
            if Some(digest) != wanted_digest && !instance.stop.is_cancelled() {
                outdated.push((digest, instance));
            }
        }
        if outdated.is_empty() {
            return;
        }

        if let Some(digest) = wanted_digest {
            let Some(successor) = self.ready_process(digest) else {
                return;
            };
            let mut admins = Vec::new();
            for (_, instance) in &outdated {
                // An Envoy without an admin interface has no ports yet.
                let Some(admin) = instance.status.borrow().state.admin.clone() else {
                    continue;
                };
                match std::fs::write(instance.dir.replaced(), "") {
                    Ok(()) => admins.push(admin),
                    Err(error) => {
                        warn!(%error, "can't mark an Envoy process as replaced; it keeps its ports until it stops")
                    }
                }
            }
            hand_over_ports(admins, successor).await;
        }
        for (digest, instance) in outdated {
            info!(instance = %digest, "draining an outdated Envoy process");
            instance.stop.cancel();
        }
    }

    /// The process of an instance that is ready and isn't stopping.
    fn ready_process(&self, digest: &str) -> Option<u32> {
        let instance = self.running.get(digest)?;
        let status = instance.status.borrow();
        if !status.ready || instance.stop.is_cancelled() {
            return None;
        }
        status.state.pid
    }

    fn status(&self) -> FleetStatus {
        self.running
            .iter()
            .map(|(digest, instance)| (digest.clone(), instance.status.borrow().clone()))
            .collect()
    }
}

/// Notifies `changes` of each change of `status`, until the sender of `status` is dropped.
pub(super) async fn forward_changes<T>(mut status: watch::Receiver<T>, changes: watch::Sender<()>) {
    while status.changed().await.is_ok() {
        changes.send_replace(());
    }
}
