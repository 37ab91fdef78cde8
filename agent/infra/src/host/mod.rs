//! Fleets on this host (standalone): runs and supervises one Envoy for each IR key.
//!
//! Each Envoy is the child of a [`guard`], a separate process that survives when the agent is killed. An agent that
//! starts on the same state directory adopts the running Envoys; if none starts, the guard drains its Envoy and exits.

mod drain;
pub mod envoy_binary;
mod envoy_log;
mod fleet;
pub mod guard;
pub mod guard_protocol;
mod instance;
pub mod launch;
mod log_file;
pub mod plan;
pub mod proxy;
mod steering;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tracing::{error, info, warn};

use self::envoy_binary::EnvoyBinary;
pub use self::fleet::FleetStatus;
use self::guard_protocol::{GuardCommand, GuardConnection};
pub use self::instance::InstanceStatus;
use self::launch::{InstanceDir, Launch};
pub use self::proxy::HostProxy;
use gateway_agent_support::program::private_files::private_folder;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::program::waiting::send_if_changed;

/// The hidden subcommand that runs this program as a guard.
pub const GUARD_MODE: &str = "envoy-guard";
/// Where and how Envoys run here.
#[derive(Clone, Debug)]
pub struct HostConfig {
    /// The directory of their files; one agent at a time uses it.
    pub state_dir: PathBuf,
    /// The Envoy program.
    pub envoy: EnvoyBinary,
    /// Our own program, to run guards with.
    pub guard_program: PathBuf,
    /// How long an Envoy keeps running without an agent.
    pub grace: Duration,
}

/// The fleets that should run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DesiredFleets {
    /// Every fleet whose Envoy could be planned.
    pub proxies: Vec<HostProxy>,
    /// Fleets that can't be planned now (invalid is not absent): their running Envoys are left as they are.
    pub unknown: BTreeSet<String>,
    /// Whether all input was read. While part of it can't be read, no fleet is taken down.
    pub complete: bool,
}

impl DesiredFleets {
    /// Whether the fleet `ir_key` is desired, or may be.
    fn may_include(&self, ir_key: &str) -> bool {
        let Self {
            proxies,
            unknown,
            complete,
        } = self;
        !complete || unknown.contains(ir_key) || proxies.iter().any(|proxy| proxy.ir_key == ir_key)
    }
}

/// The running fleets, by IR key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostStatus {
    /// The instances of each fleet.
    pub fleets: BTreeMap<String, FleetStatus>,
}

/// A handle on the Envoys of this host.
#[derive(Debug)]
pub struct Host {
    envoy_version: Option<EnvoyVersion>,
    desired: watch::Sender<Option<DesiredFleets>>,
    status: watch::Receiver<HostStatus>,
    stop: mpsc::Sender<()>,
    task: JoinHandle<()>,
}

impl Host {
    /// Locks the state directory and starts supervising its Envoys. Nothing is started or stopped before the first
    /// [`Host::apply`].
    ///
    /// # Errors
    /// When the state directory can't be used or another agent uses it.
    pub fn start(config: HostConfig) -> anyhow::Result<Self> {
        let path = &config.state_dir;
        std::fs::create_dir_all(path)
            .with_context(|| format!("can't create the state directory {}", path.display()))?;
        // An EnvoyProxy's bootstrap may hold credentials, and Envoy's admin interface exposes everything.
        private_folder(&path.join("fleets"))?;
        let lock = lock_state_dir(path)?;

        let (desired, desired_seen) = watch::channel(None);
        let (status_sender, status) = watch::channel(HostStatus::default());
        let (stop, stopped) = mpsc::channel(1);
        let envoy_version = EnvoyVersion::parse(&config.envoy.version);
        let task = spawn(async move {
            HostReconciler::new(config, status_sender)
                .run(desired_seen, stopped)
                .await;
            drop(lock);
        });
        Ok(Self {
            envoy_version,
            desired,
            status,
            stop,
            task,
        })
    }

    /// The version of the Envoy binary.
    pub const fn envoy_version(&self) -> Option<EnvoyVersion> {
        self.envoy_version
    }

    /// Makes the host run these fleets and no others. Returns at once; the latest wins.
    pub fn apply(&self, desired: DesiredFleets) {
        send_if_changed(&self.desired, Some(desired));
    }

    /// A watch of the running fleets.
    pub fn status(&self) -> watch::Receiver<HostStatus> {
        self.status.clone()
    }

    /// Leaves every Envoy running under its guard for the next agent; returns when the state directory is unlocked.
    pub async fn detach(self) {
        let Self {
            envoy_version: _,
            desired,
            status: _,
            stop,
            task,
        } = self;
        drop((desired, stop));
        // An error is a panic of the task, which the panic hook has printed.
        drop(task.await);
    }

    /// Drains and stops every Envoy; returns when all are gone.
    pub async fn shut_down(self) {
        // An error means that the task has ended already.
        let _ = self.stop.send(()).await;
        drop(self.task.await);
    }
}

/// Locks the state directory against other agents, until the returned file is dropped.
fn lock_state_dir(path: &Path) -> anyhow::Result<File> {
    let lock = File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(path.join("agent.lock"))?;
    lock.try_lock().map_err(|error| {
        anyhow::anyhow!(
            "another gateway-agent uses the state directory {} ({error}): stop it, or pass another directory \
             with --state-dir",
            path.display()
        )
    })?;
    Ok(lock)
}

/// Whether an instance's guard is alive, detected by the lock it holds while it runs.
fn has_guard(dir: &InstanceDir) -> bool {
    // The file is missing if no guard has started.
    File::open(dir.lock()).is_ok_and(|lock| matches!(lock.try_lock(), Err(TryLockError::WouldBlock)))
}

/// The channels to and from one fleet's task.
struct FleetHandle {
    desired: watch::Sender<Option<Launch>>,
    status: watch::Receiver<FleetStatus>,
}

struct HostReconciler {
    config: HostConfig,
    status: watch::Sender<HostStatus>,
    fleets: BTreeMap<String, FleetHandle>,
    /// The tasks of the fleets. Each returns the IR key of its fleet.
    tasks: JoinSet<String>,
    /// Whether instances left by an earlier agent still have to be cleaned up.
    has_strays: bool,
    /// Whether the first reconcile is still to come.
    is_first_reconcile: bool,
    /// Notified when the status of a fleet changes.
    changes: watch::Sender<()>,
}

impl HostReconciler {
    fn new(config: HostConfig, status: watch::Sender<HostStatus>) -> Self {
        Self {
            config,
            status,
            fleets: BTreeMap::new(),
            tasks: JoinSet::new(),
            has_strays: true,
            is_first_reconcile: true,
            changes: watch::channel(()).0,
        }
    }

    async fn run(mut self, mut desired: watch::Receiver<Option<DesiredFleets>>, mut stopped: mpsc::Receiver<()>) {
        let mut changed = self.changes.subscribe();
        loop {
            tokio::select! {
                request = stopped.recv() => match request {
                    Some(()) => return self.shut_down().await,
                    None => return self.detach(),
                },
                result = desired.changed() => {
                    if result.is_err() {
                        return self.detach();
                    }
                    let latest = desired.borrow_and_update().clone();
                    if let Some(latest) = latest {
                        self.reconcile(&latest);
                    }
                }
                _ = changed.changed() => {}
                Some(ended) = self.tasks.join_next() => {
                    match ended {
                        Ok(key) => drop(self.fleets.remove(&key)),
                        Err(error) => error!(%error, "internal error while supervising the Envoy of a Gateway"),
                    }
                    // A fleet may have become desired again while its last Envoy was stopping.
                    let latest = desired.borrow().clone();
                    if let Some(latest) = latest {
                        self.reconcile(&latest);
                    }
                }
            }
            self.publish();
        }
    }

    /// Stops every Envoy, and returns when all have exited.
    async fn shut_down(mut self) {
        for fleet in self.fleets.values() {
            fleet.desired.send_replace(None);
        }
        while let Some(ended) = self.tasks.join_next().await {
            match ended {
                Ok(key) => info!(ir_key = %key, "Envoy stopped"),
                Err(error) => error!(%error, "internal error while stopping the Envoy of a Gateway"),
            }
        }
        if self.has_strays {
            stop_strays(&self.config.state_dir, &BTreeSet::new()).await;
        }
    }

    /// The handle was dropped without a stop request: the Envoys are left to their guards, as after a kill.
    fn detach(mut self) {
        // Abort before the fleet handles are dropped, which would make these tasks stop their Envoys.
        self.tasks.abort_all();
    }

    fn reconcile(&mut self, desired: &DesiredFleets) {
        let DesiredFleets {
            proxies,
            unknown,
            complete,
        } = desired;
        if self.is_first_reconcile {
            self.is_first_reconcile = false;
            self.adopt_running(desired);
        }

        let mut wanted = BTreeSet::new();
        for proxy in proxies {
            wanted.insert(proxy.ir_key.as_str());
            let launch = proxy.launch(&self.config.envoy, self.config.grace);
            self.set_desired(&proxy.ir_key, launch);
        }
        if !complete {
            return;
        }

        // Stop the fleets that are certainly not wanted.
        for (key, fleet) in &self.fleets {
            if !wanted.contains(key.as_str()) && !unknown.contains(key) {
                send_if_changed(&fleet.desired, None);
            }
        }
        if self.has_strays {
            self.has_strays = false;
            let state_dir = self.config.state_dir.clone();
            let keep = self.fleets.keys().chain(unknown).cloned().collect();
            spawn(async move { stop_strays(&state_dir, &keep).await });
        }
    }

    /// Adopts the Envoys of an earlier agent unchanged, unless they are certainly no longer desired: without a lease
    /// their guards would stop them.
    fn adopt_running(&mut self, desired: &DesiredFleets) {
        let mut running: BTreeMap<String, Vec<Launch>> = BTreeMap::new();
        for dir in InstanceDir::list(&self.config.state_dir) {
            if !has_guard(&dir) {
                continue;
            }
            let launch = match dir.read_launch() {
                Ok(launch) => launch,
                Err(error) => {
                    warn!(dir = %dir.path().display(), %error, "can't adopt a running Envoy process: can't read its launch file");
                    continue;
                }
            };
            if desired.may_include(&launch.ir_key) {
                let launches = running.entry(launch.ir_key.clone()).or_default();
                let position = if dir.replaced().exists() { 0 } else { launches.len() };
                launches.insert(position, launch);
            }
        }
        for (ir_key, launches) in running {
            self.start_fleet(&ir_key, launches);
        }
    }

    /// Passes `launch` to the fleet's task, and starts that task if it doesn't run.
    fn set_desired(&mut self, ir_key: &str, launch: Launch) {
        if let Some(fleet) = self.fleets.get(ir_key)
            && !fleet.desired.is_closed()
        {
            send_if_changed(&fleet.desired, Some(launch));
            return;
        }
        self.start_fleet(ir_key, vec![launch]);
    }

    /// Starts the task of a fleet with an instance for each of the `launches`. The last one is the desired one.
    fn start_fleet(&mut self, ir_key: &str, launches: Vec<Launch>) {
        let (desired, desired_seen) = watch::channel(launches.last().cloned());
        let (sender, status) = watch::channel(FleetStatus::new());
        let state_dir = self.config.state_dir.clone();
        let program = self.config.guard_program.clone();
        let key = ir_key.to_owned();
        self.tasks.spawn(async move {
            fleet::run(state_dir, program, launches, desired_seen, sender).await;
            key
        });
        spawn(fleet::forward_changes(status.clone(), self.changes.clone()));
        self.fleets.insert(ir_key.to_owned(), FleetHandle { desired, status });
    }

    fn publish(&self) {
        let fleets = self
            .fleets
            .iter()
            .map(|(key, fleet)| (key.clone(), fleet.status.borrow().clone()))
            .collect();
        send_if_changed(&self.status, HostStatus { fleets });
    }
}

/// Stops Envoys that an earlier agent left behind and that belong to no fleet of `keep`.
async fn stop_strays(state_dir: &Path, keep: &BTreeSet<String>) {
    for dir in InstanceDir::list(state_dir) {
        // An Envoy with an unreadable launch file was not adopted, so it is a stray.
        let key = dir.read_launch().ok().map(|launch| launch.ir_key);
        if key.as_ref().is_some_and(|key| keep.contains(key)) {
            continue;
        }

        match GuardConnection::connect(&dir.socket()).await {
            Ok(mut lease) => {
                info!(
                    ir_key = key,
                    "stopping an Envoy process left by a previous agent: no Gateway needs it"
                );
                // Sending fails only if the guard has exited, which also ends its events.
                drop(lease.send(GuardCommand::Stop).await);
                while lease.next().await.is_some() {}
            }
            Err(_) => info!(dir = %dir.path().display(), "cleaning up after an Envoy process that has exited"),
        }
        // If this fails, the next agent tries again.
        drop(std::fs::remove_dir_all(dir.path()));
    }
}
