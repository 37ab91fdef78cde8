//! The agent's side of one Envoy instance: finds or starts its guard, holds the lease, reads its events and stops it.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::envoy_log::EnvoyLog;
use super::guard_protocol::{EnvoyState, GuardCommand, GuardConnection, GuardEvent, Phase};
use super::launch::{InstanceDir, Launch};
use crate::infra::admin_client::AdminClient;
use crate::program::tasks::spawn;
use crate::program::waiting::Backoff;

/// How long a guard has to answer on its socket after its start.
const GUARD_START_TIMEOUT: Duration = Duration::from_secs(5);

/// The status of one instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstanceStatus {
    /// The state reported by its guard.
    pub state: EnvoyState,
    /// Whether Envoy reports that it is ready for traffic.
    pub ready: bool,
    /// Why it can't be run, if it can't.
    pub problem: Option<String>,
    /// Envoy's log file.
    pub log: PathBuf,
}

/// Runs one instance until `stop`, then drains it; returns when it is gone.
///
/// An Envoy that an earlier agent left behind is taken over as it is.
pub(super) async fn run(
    guard_program: PathBuf,
    dir: InstanceDir,
    launch: Launch,
    status: watch::Sender<InstanceStatus>,
    stop: CancellationToken,
) {
    status.send_modify(|status| status.log = dir.envoy_log());
    let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));
    while !stop.is_cancelled() {
        let lease = match GuardConnection::connect(&dir.socket()).await {
            Ok(lease) => {
                info!(ir_key = %launch.ir_key, dir = %dir.path().display(), "adopting a running Envoy process");
                Ok(lease)
            }
            Err(_) => start(&guard_program, &dir, &launch).await,
        };
        match lease {
            Ok(lease) => {
                backoff.reset();
                hold(lease, &dir, &launch, &status, &stop).await;
                if !stop.is_cancelled() {
                    warn!(ir_key = %launch.ir_key, "Envoy's guard process exited; starting a new one");
                }
            }
            Err(error) => {
                let problem = format!("{error:#}");
                warn!(ir_key = %launch.ir_key, problem, "can't run Envoy");
                status.send_modify(|status| status.problem = Some(problem));
            }
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = tokio::time::sleep(backoff.next_delay()) => {}
        }
    }
    drop(std::fs::remove_dir_all(dir.path()));
}

/// Starts a guard and takes its lease.
async fn start(program: &std::path::Path, dir: &InstanceDir, launch: &Launch) -> anyhow::Result<GuardConnection> {
    std::fs::create_dir_all(dir.path()).with_context(|| format!("can't create {}", dir.path().display()))?;
    let unfinished = dir.launch().with_extension("new");
    std::fs::write(&unfinished, serde_json::to_vec_pretty(launch)?)
        .and_then(|()| std::fs::rename(&unfinished, dir.launch()))
        .with_context(|| format!("can't write {}", dir.launch().display()))?;
    let log = File::options().create(true).append(true).open(dir.guard_log())?;
    let mut command = std::process::Command::new(program);
    command
        .arg(super::GUARD_MODE)
        .arg(dir.path())
        .stdin(Stdio::null())
        .stdout(Stdio::from(log.try_clone()?))
        .stderr(Stdio::from(log))
        // Use a separate process group: Ctrl-C on a terminal is for the agent, which then drains its Envoys.
        .process_group(0);
    let mut child = tokio::process::Command::from(command)
        .spawn()
        .with_context(|| format!("can't start the guard process {}", program.display()))?;
    let deadline = tokio::time::Instant::now() + GUARD_START_TIMEOUT;
    loop {
        if let Ok(lease) = GuardConnection::connect(&dir.socket()).await {
            info!(ir_key = %launch.ir_key, dir = %dir.path().display(), "Envoy process started");
            // The lease detects the guard's exit; this wait only reaps the process, to avoid a zombie.
            spawn(async move { child.wait().await });
            return Ok(lease);
        }
        if let Some(status) = child.try_wait()? {
            let output = std::fs::read_to_string(dir.guard_log()).unwrap_or_default();
            let last = output.lines().last().unwrap_or("no output");
            anyhow::bail!("the guard process exited immediately ({status}): {last}");
        }
        if tokio::time::Instant::now() > deadline {
            drop(child.kill().await);
            anyhow::bail!(
                "the guard process did not respond within {} s",
                GUARD_START_TIMEOUT.as_secs()
            );
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Holds the lease until the guard exits. Sends it the stop command once `stop` is cancelled.
async fn hold(
    mut lease: GuardConnection,
    dir: &InstanceDir,
    launch: &Launch,
    status: &watch::Sender<InstanceStatus>,
    stop: &CancellationToken,
) {
    let mut stop_sent_at = None;
    let mut log = EnvoyLog::default();
    // The guard's own timeouts are shorter; this one covers a guard that hangs.
    let stop_timeout = Duration::from_millis(launch.drain_timeout_ms) + Duration::from_secs(15);
    let mut polling = tokio::time::interval(Duration::from_millis(100));
    polling.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            event = lease.next() => match event {
                Some(GuardEvent::Log { skipped: true, line, .. }) => log.relay_skip_notice(&launch.ir_key, &line),
                Some(GuardEvent::Log { error, line, .. }) => log.relay(&launch.ir_key, error, &line),
                Some(GuardEvent::State(state)) => {
                    if state.phase == Phase::BackingOff {
                        log = EnvoyLog::default();
                    }
                    record_state(&launch.ir_key, state, status);
                }
                None => {
                    status.send_modify(|status| {
                        status.state = EnvoyState { phase: Phase::Stopped, ..EnvoyState::default() };
                        status.ready = false;
                    });
                    return;
                }
            },
            () = stop.cancelled(), if stop_sent_at.is_none() => {
                stop_sent_at = Some(tokio::time::Instant::now());
                if lease.send(GuardCommand::Stop).await.is_err() {
                    return;
                }
            }
            () = tokio::time::sleep_until(stop_sent_at.unwrap_or_else(tokio::time::Instant::now) + stop_timeout), if stop_sent_at.is_some() => {
                warn!(ir_key = %launch.ir_key, "the guard process did not stop Envoy in time; killing it");
                kill(dir);
                return;
            }
            _ = polling.tick(), if stop_sent_at.is_none() => {
                let admin = status.borrow().state.admin.clone();
                let ready = match admin {
                    Some(address) =>
                        AdminClient::new(address, Duration::from_secs(1)).ready().await.unwrap_or(false),
                    None => false,
                };
                if ready && !status.borrow().ready {
                    info!(ir_key = %launch.ir_key, "Envoy is ready");
                    polling = tokio::time::interval(Duration::from_secs(2));
                    polling.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
                }
                status.send_if_modified(|status| std::mem::replace(&mut status.ready, ready) != ready);
            }
        }
    }
}

/// Kills the guard of this instance, and with it its Envoy.
fn kill(dir: &InstanceDir) {
    let pid = std::fs::read_to_string(dir.lock())
        .ok()
        .and_then(|text| text.trim().parse().ok());
    if let Some(pid) = pid.and_then(rustix::process::Pid::from_raw) {
        let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
    }
}

fn record_state(ir_key: &str, state: EnvoyState, status: &watch::Sender<InstanceStatus>) {
    match (state.phase, &state.last_exit) {
        (Phase::BackingOff, Some(why)) => warn!(ir_key, restarts = state.restarts, "{why}"),
        (phase, _) => debug!(ir_key, ?phase, pid = state.pid, "Envoy"),
    }
    status.send_modify(|status| {
        status.ready &= state.phase == Phase::Running;
        status.state = state;
        status.problem = None;
    });
}
