//! The agent's side of one Envoy instance: finds or starts its guard, holds the lease, reads its events and stops it.

use std::fs::File;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::program::waiting::{Backoff, sleep_until};
use tokio::process::Child;
use tokio::sync::watch;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::drain::drain_replaced;
use super::envoy_log::EnvoyLog;
use super::guard_protocol::{EnvoyState, GuardCommand, GuardConnection, GuardEvent, Phase};
use super::launch::{InstanceDir, Launch};
use crate::admin_client::AdminClient;

/// How long a guard has to answer on its socket after its start.
const GUARD_START_TIMEOUT: Duration = Duration::from_secs(5);

/// The status of one instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstanceStatus {
    /// The state reported by its guard.
    pub state: EnvoyState,
    /// Whether Envoy reports that it is ready for traffic.
    pub ready: bool,
    /// Where its worker threads answer readiness probes, once it has been ready.
    pub readiness_address: Option<SocketAddr>,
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
        match adopt_or_start(&guard_program, &dir, &launch).await {
            Ok(lease) => {
                backoff.reset();
                // An earlier agent ended in the middle of a replacement.
                if dir.replaced().exists() {
                    stop.cancel();
                }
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
    // If this fails, the next agent removes the directory.
    drop(std::fs::remove_dir_all(dir.path()));
}

/// Takes the lease of the instance's guard, and starts the guard first if none listens.
async fn adopt_or_start(guard_program: &Path, dir: &InstanceDir, launch: &Launch) -> anyhow::Result<GuardConnection> {
    if let Ok(lease) = GuardConnection::connect(&dir.socket()).await {
        info!(ir_key = %launch.ir_key, dir = %dir.path().display(), "adopting a running Envoy process");
        return Ok(lease);
    }

    write_launch_file(dir, launch)?;
    let mut guard = spawn_guard(guard_program, dir)?;
    let lease = connect_to_new_guard(&mut guard, dir).await?;
    info!(ir_key = %launch.ir_key, dir = %dir.path().display(), "Envoy process started");
    // The lease detects the guard's exit; this wait only reaps the process, to avoid a zombie.
    spawn(async move { guard.wait().await });
    Ok(lease)
}

/// Creates the instance's directory, and writes the launch file atomically.
fn write_launch_file(dir: &InstanceDir, launch: &Launch) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir.path()).with_context(|| format!("can't create {}", dir.path().display()))?;
    // The file exists only if a replaced Envoy has ended here without an agent.
    drop(std::fs::remove_file(dir.replaced()));
    let unfinished = dir.launch().with_extension("new");
    std::fs::write(&unfinished, serde_json::to_vec_pretty(launch)?)
        .and_then(|()| std::fs::rename(&unfinished, dir.launch()))
        .with_context(|| format!("can't write {}", dir.launch().display()))
}

/// Starts a guard process, with its output in the guard's log file.
fn spawn_guard(program: &Path, dir: &InstanceDir) -> anyhow::Result<Child> {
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
    tokio::process::Command::from(command)
        .spawn()
        .with_context(|| format!("can't start the guard process {}", program.display()))
}

/// Waits until `guard` listens on its socket, and takes its lease.
async fn connect_to_new_guard(guard: &mut Child, dir: &InstanceDir) -> anyhow::Result<GuardConnection> {
    let deadline = Instant::now() + GUARD_START_TIMEOUT;
    loop {
        if let Ok(lease) = GuardConnection::connect(&dir.socket()).await {
            return Ok(lease);
        }
        if let Some(status) = guard.try_wait()? {
            // The exit is reported even if the log can't be read.
            let output = std::fs::read_to_string(dir.guard_log()).unwrap_or_default();
            let last = output.lines().last().unwrap_or("no output");
            anyhow::bail!("the guard process exited immediately ({status}): {last}");
        }
        if Instant::now() > deadline {
            // A guard that survives this exits after its grace period.
            drop(guard.kill().await);
            anyhow::bail!(
                "the guard process did not respond within {} s",
                GUARD_START_TIMEOUT.as_secs()
            );
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Holds the lease until the guard exits. Sends it the stop command once `stop` is cancelled, and a replaced Envoy
/// has drained.
async fn hold(
    mut lease: GuardConnection,
    dir: &InstanceDir,
    launch: &Launch,
    status: &watch::Sender<InstanceStatus>,
    stop: &CancellationToken,
) {
    let ir_key = launch.ir_key.as_str();
    let mut log = EnvoyLog::default();
    let mut readiness_checks = ticks_every(Duration::from_millis(100));
    // The guard's own timeouts are shorter; this one covers a guard that hangs.
    let stop_timeout = Duration::from_millis(launch.drain_timeout_ms) + Duration::from_secs(15);
    // Set when the stop command is sent.
    let mut kill_at = None;
    let mut stopping = pin!(until_stop(dir, launch, status, stop));
    // Whether Envoy has had its drain time, and the guard need not wait again.
    let mut is_drained = false;
    loop {
        tokio::select! {
            event = lease.next() => match event {
                Some(event) => {
                    handle_event(ir_key, event, &mut log, status);
                    if is_drained && status.borrow().state.phase == Phase::Draining {
                        is_drained = false;
                        quit_envoy(status).await;
                    }
                }
                None => return record_guard_exit(status),
            },
            has_drained = &mut stopping, if kill_at.is_none() => {
                is_drained = has_drained;
                kill_at = Some(Instant::now() + stop_timeout);
                if lease.send(GuardCommand::Stop).await.is_err() {
                    // The guard has exited.
                    return;
                }
            }
            () = sleep_until(kill_at) => {
                warn!(ir_key = %launch.ir_key, "the guard process did not stop Envoy in time; killing it");
                // A guard that survives this stops its Envoy when the lease ends.
                drop(kill_guard(dir));
                return;
            }
            _ = readiness_checks.tick(), if !stop.is_cancelled() => {
                let ready = is_envoy_ready(status).await && !stop.is_cancelled();
                if ready && !status.borrow().ready {
                    info!(ir_key = %launch.ir_key, "Envoy is ready");
                    readiness_checks = ticks_every(Duration::from_secs(2));
                    let address = readiness_address(status).await;
                    status.send_modify(|status| status.readiness_address = address.or(status.readiness_address));
                }
                status.send_if_modified(|status| std::mem::replace(&mut status.ready, ready) != ready);
            }
        }
    }
}

/// Waits for `stop`, and then drains Envoy if it has been replaced. Returns whether it did.
///
/// The guard's drain is for an Envoy without a replacement. Also, a guard may be of an earlier release.
async fn until_stop(
    dir: &InstanceDir,
    launch: &Launch,
    status: &watch::Sender<InstanceStatus>,
    stop: &CancellationToken,
) -> bool {
    stop.cancelled().await;
    if !dir.replaced().exists() {
        return false;
    }
    status.send_modify(|status| status.ready = false);

    // An adopted guard has yet to report its state. Neither wait can fail, since `status` is the sender.
    let mut changes = status.subscribe();
    drop(changes.wait_for(|status| status.state != EnvoyState::default()).await);
    let Some(admin) = status.borrow().state.admin.clone() else {
        return false;
    };
    tokio::select! {
        () = drain_replaced(admin, Duration::from_millis(launch.drain_timeout_ms)) => true,
        _ = changes.wait_for(|status| status.state.phase != Phase::Running) => false,
    }
}

/// Makes Envoy exit. If that fails, its guard stops it.
async fn quit_envoy(status: &watch::Sender<InstanceStatus>) {
    let admin = status.borrow().state.admin.clone();
    if let Some(address) = admin {
        drop(
            AdminClient::new(address, Duration::from_secs(1))
                .post("/quitquitquit")
                .await,
        );
    }
}

/// An interval that doesn't catch up on missed ticks.
fn ticks_every(period: Duration) -> Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}

/// Logs a line of Envoy's output, or records a new state.
fn handle_event(ir_key: &str, event: GuardEvent, log: &mut EnvoyLog, status: &watch::Sender<InstanceStatus>) {
    match event {
        GuardEvent::Log { error, line, skipped } => {
            if skipped {
                log.relay_skip_notice(ir_key, &line);
            } else {
                log.relay(ir_key, error, &line);
            }
        }
        GuardEvent::State(state) => {
            if state.phase == Phase::BackingOff {
                // The next lines come from a new process.
                *log = EnvoyLog::default();
            }
            record_state(ir_key, state, status);
        }
    }
}

/// Whether Envoy reports that it is ready. One that doesn't respond is not.
async fn is_envoy_ready(status: &watch::Sender<InstanceStatus>) -> bool {
    let admin = status.borrow().state.admin.clone();
    let Some(address) = admin else {
        return false;
    };
    let client = AdminClient::new(address, Duration::from_secs(1));
    client.ready().await.unwrap_or(false)
}

/// The address of Envoy's readiness listener, whose port the system chooses; `None` if Envoy doesn't say.
async fn readiness_address(status: &watch::Sender<InstanceStatus>) -> Option<SocketAddr> {
    let admin = status.borrow().state.admin.clone()?;
    let (_, body) = AdminClient::new(admin, Duration::from_secs(1))
        .get("/listeners")
        .await
        .ok()?;
    String::from_utf8_lossy(&body).lines().find_map(readiness_address_in)
}

/// The loopback address in a `line` of `/listeners`, which is `NAME::ADDRESS`, if it is the readiness listener's.
fn readiness_address_in(line: &str) -> Option<SocketAddr> {
    let (_, port) = line.strip_prefix("envoy-gateway-proxy-ready-")?.rsplit_once(':')?;
    let port: u16 = port.parse().ok()?;
    if line.contains("::[") {
        Some((Ipv6Addr::LOCALHOST, port).into())
    } else {
        Some((Ipv4Addr::LOCALHOST, port).into())
    }
}

/// Kills the guard of this instance, and with it its Envoy.
fn kill_guard(dir: &InstanceDir) -> anyhow::Result<()> {
    let id = std::fs::read_to_string(dir.lock())?.trim().parse()?;
    let pid = rustix::process::Pid::from_raw(id).context("its lock file has no process id")?;
    rustix::process::kill_process(pid, rustix::process::Signal::KILL)?;
    Ok(())
}

fn record_guard_exit(status: &watch::Sender<InstanceStatus>) {
    status.send_modify(|status| {
        status.state = EnvoyState {
            phase: Phase::Stopped,
            ..EnvoyState::default()
        };
        status.ready = false;
    });
}

fn record_state(ir_key: &str, state: EnvoyState, status: &watch::Sender<InstanceStatus>) {
    match (state.phase, &state.last_exit) {
        (Phase::BackingOff, Some(why)) => warn!(ir_key, restarts = state.restarts, "{why}"),
        (phase, _) => debug!(ir_key, ?phase, pid = state.pid, "Envoy"),
    }
    status.send_modify(|status| {
        status.ready &= state.phase == Phase::Running;
        if state.pid != status.state.pid {
            status.readiness_address = None;
        }
        status.state = state;
        status.problem = None;
    });
}
