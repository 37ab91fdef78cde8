//! The program: its modes, its signals, and how it ends.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail};
use gateway_agent_infra::host::{GUARD_MODE, guard};
use gateway_agent_infra::shutdown_manager;
use gateway_agent_support::program::{EXEC_MODE, input_file};
use gateway_errors::error_text;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing::{info, warn};

use crate::certificates;
use crate::lifecycle::Agent;
use crate::program::args::{Args, Cli, Command};
use crate::program::logging;
use crate::program::settings::{ProcessEnvironment, Settings};

/// How often the configuration file is looked at.
const CONFIG_POLL: Duration = Duration::from_secs(1);

/// Runs the program: the agent, or under a hidden subcommand a guard of one Envoy.
pub fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let outcome = match arguments.as_slice() {
        [mode, directory] if mode == OsStr::new(GUARD_MODE) => guard::run(Path::new(directory)),
        [mode, guard, program, rest @ ..] if mode == OsStr::new(EXEC_MODE) => {
            // An invalid id counts as 0, which `exec_envoy` rejects.
            let guard = guard.to_str().and_then(|pid| pid.parse().ok()).unwrap_or_default();
            Err(guard::exec_envoy(guard, Path::new(program), rest))
        }
        _ => run_command(Cli::read()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", error_text(&*error));
            ExitCode::FAILURE
        }
    }
}

/// Does what the command line asks for.
fn run_command(cli: Cli) -> anyhow::Result<()> {
    let Cli { command, agent } = cli;
    match command {
        Some(Command::Server(args)) => run_agent(&args),
        Some(Command::Certgen(args)) => {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(certificates::run(&args, &ProcessEnvironment::of_process()))
        }
        Some(Command::ShutdownManager(args)) => shutdown_manager::manage(&args),
        Some(Command::Shutdown(args)) => shutdown_manager::shut_down(&args),
        None => match agent {
            Some(args) => run_agent(&args),
            None => bail!("a configuration file is required: pass it with --config"),
        },
    }
}

/// Runs the agent until a stop signal or a failure.
fn run_agent(args: &Args) -> anyhow::Result<()> {
    let environment = ProcessEnvironment::of_process();
    let settings = Settings::read(args, &environment)?;
    let log_level = logging::start(&settings.log_level, settings.log_format).map_err(anyhow::Error::msg)?;
    // Resolved now, before an upgrade can replace the binary.
    let program = std::env::current_exe().context("can't find the path of the agent binary")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let mut signals = Signals::new(&args.config)?;
        let agent = Agent::start(settings, program.clone(), log_level).await?;
        let read_settings = || Settings::read(args, &environment);
        let agent = serve_until_stopped(agent, read_settings, &program, &mut signals).await?;
        tokio::select! {
            () = agent.shut_down() => info!("agent stopped"),
            event = signals.stop() => warn!("{event} received again: exiting immediately; the guard processes keep draining Envoy"),
        }
        Ok(())
    });
    // Dropping the runtime would wait for every DNS lookup that still hangs.
    runtime.shutdown_timeout(Duration::from_secs(1));
    ended
}

/// Handles signals and reloads until a stop signal, then returns the agent for shutdown.
async fn serve_until_stopped(
    mut agent: Agent,
    read_settings: impl Fn() -> anyhow::Result<Settings>,
    program: &Path,
    signals: &mut Signals,
) -> anyhow::Result<Agent> {
    loop {
        let event = tokio::select! {
            why = agent.run_until_failure() => RuntimeEvent::Broken(why),
            event = signals.next() => event,
        };
        match event {
            RuntimeEvent::Reload => match read_settings() {
                Ok(newer) => agent = agent.reload(newer, program.to_owned()).await?,
                Err(error) => warn!("{error:#}; keeping the previous configuration"),
            },
            RuntimeEvent::Stop(why) => {
                info!("{why}: draining");
                return Ok(agent);
            }
            // A partly failed agent would look healthy and do harm. Exit, so that the supervisor restarts it; the
            // Envoys keep running meanwhile.
            RuntimeEvent::Broken(why) => {
                agent.detach().await;
                bail!("{why}. The agent is exiting. Restart it: its Envoy proxies keep serving for a while");
            }
        }
    }
}

enum RuntimeEvent {
    Reload,
    Broken(String),
    Stop(&'static str),
}

/// The sources of external events: signals, and changes to the configuration file.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    config: ConfigFile,
}

impl Signals {
    fn new(config: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
            config: ConfigFile::new(config),
        })
    }

    async fn next(&mut self) -> RuntimeEvent {
        loop {
            tokio::select! {
                _ = self.terminate.recv() => return RuntimeEvent::Stop("SIGTERM"),
                _ = self.interrupt.recv() => return RuntimeEvent::Stop("SIGINT"),
                _ = self.hangup.recv() => return RuntimeEvent::Reload,
                () = tokio::time::sleep(CONFIG_POLL) => {
                    let content = read_config(self.config.path.clone()).await;
                    if self.config.has_changed(content) {
                        return RuntimeEvent::Reload;
                    }
                }
            }
        }
    }

    async fn stop(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// The content of the configuration file; `None` if it can't be read. It may be missing while it is replaced, so the
/// current settings stay. A reload with SIGHUP reports the error.
async fn read_config(path: PathBuf) -> Option<Vec<u8>> {
    match tokio::task::spawn_blocking(move || input_file::read(&path)).await {
        Ok(Ok(content)) => Some(content),
        Ok(Err(_)) | Err(_) => None,
    }
}

/// Detects changes to the configuration file.
struct ConfigFile {
    path: PathBuf,
    /// The content that the last reload was started for.
    used: Option<Vec<u8>>,
    /// Its content at the last poll.
    last: Option<Vec<u8>>,
}

impl ConfigFile {
    fn new(path: &Path) -> Self {
        // If this fails, the first readable content counts as a change.
        let used = input_file::read(path).ok();
        Self {
            path: path.to_owned(),
            last: used.clone(),
            used,
        }
    }

    /// Whether the content `now` is new. It must be non-empty and the same in two polls in a row, so that a
    /// half-written file is ignored.
    fn has_changed(&mut self, now: Option<Vec<u8>>) -> bool {
        let Some(now) = now.filter(|now| !now.trim_ascii().is_empty()) else {
            return false;
        };
        let settled = self.last.as_ref() == Some(&now);
        let is_new = settled && self.used.as_ref() != Some(&now);
        if is_new {
            self.used = Some(now.clone());
        }
        self.last = Some(now);
        is_new
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use gateway_agent_support::program::test_waiting::completed;

    use super::*;
    use crate::program::logging::LogLevel;

    #[test]
    fn configuration_change_counts_only_after_two_equal_polls() {
        let mut file = ConfigFile {
            path: PathBuf::new(),
            used: Some(b"old".to_vec()),
            last: Some(b"old".to_vec()),
        };
        let mut look = |now: &str| file.has_changed(Some(now.as_bytes().to_vec()));
        let looks = ["old", "", "ne", "new", "new", "new", "", "new"].map(&mut look);
        assert_eq!(looks, [false, false, false, false, true, false, false, false]);
        assert!(!file.has_changed(None));
    }

    const CONFIG: &str = "kind: EnvoyGateway
provider: {type: Custom, custom: {resource: {type: File, file: {paths: [PATH]}}}}
";

    fn settings(text: &str, directory: &Path) -> anyhow::Result<Settings> {
        let config = directory.join("config.yaml");
        std::fs::write(
            &config,
            text.replace("PATH", &directory.join("objects").display().to_string()),
        )?;
        let nowhere = ["xds", "api", "admin", "metrics"].map(|what| format!("--{what}-address=127.0.0.1:0"));
        let words = ["gateway-agent".to_owned(), format!("--config={}", config.display())];
        let args = Cli::parse_from(words.into_iter().chain(nowhere))
            .agent
            .context("no arguments")?;
        Settings::read(&args, &ProcessEnvironment::default())
    }

    #[tokio::test]
    async fn agent_exits_with_the_reason_when_an_essential_task_panics() {
        let directory = tempfile::tempdir().unwrap();
        let settings = || settings(CONFIG, directory.path());
        let agent = Agent::start(settings().unwrap(), "/nonexistent".into(), LogLevel::unconnected())
            .await
            .unwrap();
        agent
            .tasks()
            .spawn_essential("translation", async { panic!("a fault of ours") });
        let mut signals = Signals::new(&directory.path().join("config.yaml")).unwrap();
        let lived = serve_until_stopped(agent, settings, Path::new("/nonexistent"), &mut signals);
        let lived = completed("the agent's exit", lived).await;
        let error = lived.err().expect("it ends well").to_string();
        assert!(
            error.starts_with("task `translation` failed: ") && error.contains("a fault of ours"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn reload_restarts_only_if_needed_and_rolls_back_on_failure() {
        let directory = tempfile::tempdir().unwrap();
        let read = |text: &str| settings(text, directory.path()).unwrap();
        let agent = Agent::start(read(CONFIG), "/nonexistent".into(), LogLevel::unconnected())
            .await
            .unwrap();
        let before = agent.addresses;
        let louder = read(&format!("{CONFIG}logging: {{level: {{default: debug}}}}\n"));
        let agent = agent.reload(louder, "/nonexistent".into()).await.unwrap();
        assert_eq!(agent.addresses, before, "the same agent");

        let agent = agent.reload(
            read(&format!("{CONFIG}extensionApis: {{enableBackend: true}}\n")),
            "/nonexistent".into(),
        );
        let agent = agent.await.unwrap();
        assert_ne!(agent.addresses, before, "another one");

        // The new address is in use, so the previous settings are restored.
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let mut unusable = read(CONFIG);
        unusable.xds_address = taken.local_addr().ok();
        let agent = agent.reload(unusable, "/nonexistent".into()).await.unwrap();
        assert_ne!(agent.addresses.xds, taken.local_addr().ok());
        agent.detach().await;
    }
}
