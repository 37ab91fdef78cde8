//! The guard: a small separate process that supervises one Envoy, so that Envoy survives a killed agent without being
//! orphaned.
//!
//! It restarts Envoy when Envoy exits on its own. It drains and stops Envoy on the agent's command, on SIGTERM, or when
//! no agent has held a lease for the grace period.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::Context as _;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::program::waiting::{Backoff, sleep_until};
use gateway_envoy_process::exit::ProxyExit;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Child;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{broadcast, mpsc, watch};

use super::drain::drain;
use super::guard_protocol::{EnvoyState, GuardCommand, GuardEvent, Phase, receive, send};
use super::launch::{InstanceDir, Launch};
use super::log_file::LogFile;
use crate::admin_client::AdminAddress;

/// How many Envoy log lines are buffered for a slow agent; older ones are only in the log file.
const LINES_KEPT: usize = 1024;
/// How many of Envoy's exits are kept.
const EXITS_KEPT: usize = 100;
/// How long Envoy has to end after SIGTERM.
const TERM_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the guard of the instance in `directory` until its Envoy has been stopped for good.
///
/// # Errors
/// When the instance already has a guard, or its files can't be used.
pub fn run(directory: &Path) -> anyhow::Result<()> {
    // Start a new session, so that neither the terminal's Ctrl-C nor signals to the agent's process group reach us.
    if let Err(error) = rustix::process::setsid() {
        eprintln!("guard: setsid failed ({error}); the guard will exit when the agent's terminal closes");
    }
    // Socket paths have a length limit, and paths relative to the instance's directory are short.
    std::env::set_current_dir(directory)
        .with_context(|| format!("can't change to the directory {}", directory.display()))?;
    let dir = InstanceDir::at(std::path::PathBuf::from("."));
    let lock = lock_instance(&dir, directory)?;

    let text = std::fs::read(dir.launch()).with_context(|| format!("can't read {}", dir.launch().display()))?;
    let launch: Launch = serde_json::from_slice(&text).context("invalid launch file")?;
    std::fs::write(dir.bootstrap(), &launch.bootstrap).context("can't write the bootstrap file")?;

    // Use only the main thread: the kernel kills Envoy when the thread that spawned it exits.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(Guard::new(dir.clone(), launch)?.run());
    // If this fails, the next guard removes the socket.
    drop(std::fs::remove_file(dir.socket()));
    drop(lock);
    outcome
}

/// Takes the instance's lock, and writes our process id into the lock file. `directory` names it in the error.
fn lock_instance(dir: &InstanceDir, directory: &Path) -> anyhow::Result<File> {
    let mut lock = File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(dir.lock())?;
    lock.try_lock()
        .map_err(|error| anyhow::anyhow!("another guard process already uses {}: {error}", directory.display()))?;
    lock.set_len(0)?;
    writeln!(lock, "{}", std::process::id())?;
    Ok(lock)
}

/// A line of Envoy's output.
#[derive(Clone, Debug)]
struct OutputLine {
    is_stderr: bool,
    text: String,
}

/// Why Envoy has to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StopReason {
    Asked,
    Terminated,
    Abandoned,
}

impl StopReason {
    const fn description(self) -> &'static str {
        match self {
            Self::Asked => "requested by the agent",
            Self::Terminated => "SIGTERM received",
            Self::Abandoned => "no agent is connected",
        }
    }
}

struct Guard {
    dir: InstanceDir,
    launch: Arc<Launch>,
    state: watch::Sender<EnvoyState>,
    /// Envoy's output, for the connected agents. Sending fails while there is none; the log file has every line.
    lines: broadcast::Sender<OutputLine>,
    log: Arc<LogFile>,
}

impl Guard {
    fn new(dir: InstanceDir, launch: Launch) -> anyhow::Result<Self> {
        let log = LogFile::open(dir.envoy_log()).context("can't open Envoy's log file")?;
        Ok(Self {
            dir,
            launch: Arc::new(launch),
            state: watch::channel(EnvoyState::default()).0,
            lines: broadcast::channel(LINES_KEPT).0,
            log: Arc::new(log),
        })
    }

    async fn run(self) -> anyhow::Result<()> {
        // Remove the socket a killed guard may have left; holding the lock proves that no other guard runs.
        drop(std::fs::remove_file(self.dir.socket()));
        let listener = UnixListener::bind(self.dir.socket()).context("can't listen on the guard's socket")?;
        let (leases, lease_count) = watch::channel(0_usize);
        let (commands, stop_commands) = mpsc::channel(1);
        let serving = spawn(serve(
            listener,
            Arc::new(leases),
            commands,
            self.state.subscribe(),
            self.lines.clone(),
        ));
        let mut stop_reasons = StopReasons {
            commands: stop_commands,
            terminate: signal(SignalKind::terminate())?,
            lease_count,
            grace: Duration::from_millis(self.launch.grace_ms),
            alone_since: None,
        };

        let reason = self.supervise(&mut stop_reasons).await;

        self.log.line(&format!("guard: stopped ({})", reason.description()));
        self.state.send_modify(|state| {
            state.phase = Phase::Stopped;
            state.pid = None;
            state.admin = None;
        });
        // Give connected agents time to read the final state.
        tokio::time::sleep(Duration::from_millis(20)).await;
        serving.abort();
        Ok(())
    }

    /// Keeps Envoy running until there is a reason to stop, and returns that reason.
    async fn supervise(&self, stop_reasons: &mut StopReasons) -> StopReason {
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));
        loop {
            let started = Instant::now();
            if let Some(reason) = self.run_envoy(stop_reasons).await {
                return reason;
            }

            if started.elapsed() > Duration::from_secs(60) {
                backoff.reset();
            }
            tokio::select! {
                () = tokio::time::sleep(backoff.next_delay()) => {}
                reason = stop_reasons.next() => return reason,
            }
            self.state
                .send_modify(|state| state.restarts = state.restarts.saturating_add(1));
        }
    }

    /// Runs Envoy once. Returns why it was stopped, or `None` if it failed to start or exited on its own.
    async fn run_envoy(&self, stop_reasons: &mut StopReasons) -> Option<StopReason> {
        let mut child = match self.start() {
            Ok(child) => child,
            Err(error) => {
                self.record_exit(format!("can't start Envoy: {error:#}"), None);
                return None;
            }
        };

        let address_reader = spawn(publish_admin_address(self.dir.clone(), self.state.clone()));
        tokio::select! {
            status = child.wait() => {
                address_reader.abort();
                let reason = describe_exit(status);
                self.record_exit(format!("Envoy exited unexpectedly: {reason}"), Some(reason));
                None
            }
            reason = stop_reasons.next() => {
                address_reader.abort();
                self.stop(&mut child, reason).await;
                Some(reason)
            }
        }
    }

    /// Records that Envoy exited for a `reason`, or failed to start.
    fn record_exit(&self, why: String, reason: Option<String>) {
        self.log.line(&format!("guard: {why}"));
        drop(self.lines.send(OutputLine {
            is_stderr: true,
            text: why.clone(),
        }));
        self.state.send_modify(|state| {
            let mut exits = std::mem::take(&mut state.exits);
            // An Envoy that never started had no connections to lose.
            if let Some(reason) = reason
                && state.phase == Phase::Running
            {
                // This fails only for a clock that is set before 1970.
                let now = UNIX_EPOCH.elapsed().unwrap_or_default();
                let at = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
                exits.push(ProxyExit { at, reason });
                if exits.len() > EXITS_KEPT {
                    exits.remove(0);
                }
            }
            *state = EnvoyState {
                exits,
                phase: Phase::BackingOff,
                pid: None,
                admin: None,
                restarts: state.restarts,
                last_exit: Some(why),
            };
        });
    }

    /// Starts Envoy, and the tasks that copy its output.
    fn start(&self) -> anyhow::Result<Child> {
        // The file exists only if an Envoy has run here before.
        drop(std::fs::remove_file(self.dir.admin_address()));
        let mut child = tokio::process::Command::from(self.envoy_command()?)
            .kill_on_drop(true)
            .spawn()?;
        let pid = child.id();
        self.log
            .line(&format!("guard: Envoy started, process {}", pid.unwrap_or_default()));

        if let Some(stdout) = child.stdout.take() {
            spawn(relay(stdout, false, Arc::clone(&self.log), self.lines.clone()));
        }
        if let Some(stderr) = child.stderr.take() {
            spawn(relay(stderr, true, Arc::clone(&self.log), self.lines.clone()));
        }

        self.state.send_modify(|state| {
            state.phase = Phase::Starting;
            state.pid = pid;
            state.admin = None;
        });
        Ok(child)
    }

    /// The command that runs Envoy through [`exec_envoy`].
    fn envoy_command(&self) -> std::io::Result<std::process::Command> {
        let mut command = std::process::Command::new(std::env::current_exe()?);
        command
            .arg(gateway_agent_support::program::EXEC_MODE)
            .arg(std::process::id().to_string())
            .arg(&self.launch.envoy)
            .arg("--config-path")
            .arg(self.dir.bootstrap())
            .arg("--admin-address-path")
            .arg(self.dir.admin_address())
            .arg("--use-dynamic-base-id")
            .args(&self.launch.arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        Ok(command)
    }

    /// Stops Envoy: drains its connections, then sends SIGTERM, then SIGKILL.
    async fn stop(&self, child: &mut Child, reason: StopReason) {
        self.log
            .line(&format!("guard: stopping Envoy ({})", reason.description()));
        self.state.send_modify(|state| state.phase = Phase::Draining);
        let admin = self.state.borrow().admin.clone();
        if let Some(address) = admin {
            let limit = Duration::from_millis(self.launch.drain_timeout_ms);
            tokio::select! {
                _ = child.wait() => return,
                () = drain(address, limit) => {}
            }
        }
        send_sigterm(child);
        if tokio::time::timeout(TERM_TIMEOUT, child.wait()).await.is_err() {
            self.log.line("guard: Envoy did not exit after SIGTERM; killing it");
            // If this fails, the kernel kills Envoy when the guard exits.
            drop(child.kill().await);
        }
    }
}

/// Sends SIGTERM to `child`, unless it has exited.
fn send_sigterm(child: &Child) {
    if let Some(id) = child.id()
        && let Some(pid) = rustix::process::Pid::from_raw(id.cast_signed())
    {
        // If this fails, SIGKILL follows.
        let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
    }
}

/// The events that make the guard stop Envoy.
struct StopReasons {
    commands: mpsc::Receiver<GuardCommand>,
    terminate: Signal,
    lease_count: watch::Receiver<usize>,
    grace: Duration,
    /// Since when no agent has held a lease.
    alone_since: Option<Instant>,
}

impl StopReasons {
    /// Waits for the first reason to stop.
    async fn next(&mut self) -> StopReason {
        loop {
            let leases = *self.lease_count.borrow_and_update();
            if leases > 0 {
                self.alone_since = None;
            } else if self.alone_since.is_none() {
                self.alone_since = Some(Instant::now());
            }
            let abandoned_at = self.alone_since.map(|since| since + self.grace);

            tokio::select! {
                Some(GuardCommand::Stop) = self.commands.recv() => return StopReason::Asked,
                _ = self.terminate.recv() => return StopReason::Terminated,
                Ok(()) = self.lease_count.changed() => {}
                () = sleep_until(abandoned_at) => return StopReason::Abandoned,
            }
        }
    }
}

/// Waits for Envoy to write its admin address file, and adds the address to `state`.
async fn publish_admin_address(dir: InstanceDir, state: watch::Sender<EnvoyState>) {
    loop {
        if let Some(address) = read_admin_address(&dir) {
            state.send_modify(|state| {
                state.phase = Phase::Running;
                state.admin = Some(address);
            });
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The address in Envoy's admin address file; `None` while the file is missing or empty.
fn read_admin_address(dir: &InstanceDir) -> Option<AdminAddress> {
    let content = std::fs::read_to_string(dir.admin_address()).ok()?;
    let content = content.trim();
    match content.parse() {
        Ok(address) => Some(AdminAddress::Port(address)),
        // A socket path is relative to our working directory. An empty path has no absolute form.
        Err(_) => std::path::absolute(content).ok().map(AdminAddress::Socket),
    }
}

/// Copies Envoy's output to its log file and to connected agents, until the pipe closes.
async fn relay<R: AsyncRead + Unpin>(
    from: R,
    is_stderr: bool,
    log: Arc<LogFile>,
    lines: broadcast::Sender<OutputLine>,
) {
    let mut reader = BufReader::new(from);
    let mut bytes = Vec::new();
    while matches!(reader.read_until(b'\n', &mut bytes).await, Ok(1..)) {
        let text = String::from_utf8_lossy(&bytes).trim_end().to_owned();
        log.line(&text);
        // This fails only while no agent is connected.
        drop(lines.send(OutputLine { is_stderr, text }));
        bytes.clear();
    }
}

/// Accepts connections from agents. Each open connection counts as a lease.
async fn serve(
    listener: UnixListener,
    leases: Arc<watch::Sender<usize>>,
    commands: mpsc::Sender<GuardCommand>,
    state: watch::Receiver<EnvoyState>,
    lines: broadcast::Sender<OutputLine>,
) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // The cause is temporary, such as a lack of file descriptors.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        leases.send_modify(|count| *count = count.saturating_add(1));
        let leases = Arc::clone(&leases);
        let commands = commands.clone();
        let state = state.clone();
        let lines = lines.subscribe();
        spawn(async move {
            serve_agent(stream, commands, state, lines).await;
            leases.send_modify(|count| *count = count.saturating_sub(1));
        });
    }
}

/// Sends one agent the state and Envoy's output, and passes its commands on, until it disconnects.
async fn serve_agent(
    stream: UnixStream,
    commands: mpsc::Sender<GuardCommand>,
    mut state: watch::Receiver<EnvoyState>,
    mut lines: broadcast::Receiver<OutputLine>,
) {
    let (read, mut write) = stream.into_split();
    let mut incoming = BufReader::new(read).lines();
    state.mark_changed();
    loop {
        let event = tokio::select! {
            command = receive::<GuardCommand>(&mut incoming) => match command {
                Some(command) => {
                    // This fails only if Envoy has been stopped already.
                    let _ = commands.send(command).await;
                    continue;
                }
                None => return,
            },
            changed = state.changed() => match changed {
                Ok(()) => GuardEvent::State(state.borrow_and_update().clone()),
                Err(_) => return,
            },
            line = lines.recv() => match line {
                Ok(OutputLine { is_stderr, text }) => GuardEvent::Log { error: is_stderr, line: text, skipped: false },
                Err(broadcast::error::RecvError::Lagged(missed)) => skip_notice(missed),
                Err(broadcast::error::RecvError::Closed) => return,
            },
        };
        if send(&mut write, &event).await.is_err() {
            return;
        }
    }
}

/// The event that tells an agent that it has `missed` lines.
fn skip_notice(missed: u64) -> GuardEvent {
    GuardEvent::Log {
        error: true,
        line: format!("{missed} Envoy log lines skipped because they arrived too fast; see Envoy's log file"),
        skipped: true,
    }
}

/// Describes how a process exited.
fn describe_exit(status: std::io::Result<ExitStatus>) -> String {
    match status {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => format!("exit code {code}"),
            (None, Some(signal)) => format!("signal {signal}"),
            (None, None) => status.to_string(),
        },
        Err(error) => error.to_string(),
    }
}

/// Execs Envoy, after setting the parent-death signal so that the kernel kills it when the guard exits.
///
/// # Errors
/// Whenever it returns: Envoy was not started.
pub fn exec_envoy(guard: u32, program: &Path, arguments: &[std::ffi::OsString]) -> anyhow::Error {
    if let Err(error) = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL)) {
        return anyhow::anyhow!("can't set Envoy's parent-death signal: {error}");
    }
    // The guard may have exited before the parent-death signal was set.
    let parent = rustix::process::getppid().map(|pid| pid.as_raw_nonzero().get());
    if parent.and_then(|pid| u32::try_from(pid).ok()) != Some(guard) {
        return anyhow::anyhow!("the guard process {guard} has exited");
    }
    let error = std::process::Command::new(program).args(arguments).exec();
    anyhow::anyhow!("can't run {}: {error}", program.display())
}
