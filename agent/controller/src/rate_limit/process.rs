//! Runs the rate limit service as a process on this host, next to the Envoys that call it.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use gateway_agent_support::program::EXEC_MODE;
use gateway_agent_support::program::waiting::{Backoff, changed};
use gateway_api::envoy_gateway::rate_limit::EnvoyGatewayRateLimit;
use gateway_infra::rate_limit::{PORT, environment};
use tokio::process::{Child, Command};
use tracing::{info, warn};

use super::secrets::RedisSecrets;
use crate::translation::LatestTranslation;

/// The binary's name on PATH.
const NAME: &str = "ratelimit";

/// The program: the one that was named, or the first `ratelimit` on `search_path`.
///
/// # Errors
/// When there is none.
pub fn find(named: Option<&Path>, search_path: Option<&OsStr>) -> anyhow::Result<PathBuf> {
    let program = match named {
        Some(named) => Some(named.to_owned()),
        None => search_path.and_then(find_on_path),
    };
    let Some(program) = program.filter(|program| program.is_file()) else {
        anyhow::bail!(
            "rateLimit is configured, but the rate limit service binary was not found: build it with `go install \
             github.com/envoyproxy/ratelimit/src/service_cmd@latest` and pass its path with --rate-limit-binary or \
             RATELIMIT_BINARY, or put it on PATH as `{NAME}`"
        );
    };
    Ok(std::path::absolute(program)?)
}

fn find_on_path(search_path: &OsStr) -> Option<PathBuf> {
    std::env::split_paths(search_path)
        .map(|directory| directory.join(NAME))
        .find(|program| program.is_file())
}

/// The service as it runs here.
#[derive(Clone, Debug)]
pub struct RateLimitProcess {
    /// The program.
    pub path: PathBuf,
    /// The agent's own binary, which launches the service so that it exits with the agent.
    pub agent_binary: PathBuf,
    /// Its section of the configuration file.
    pub service: EnvoyGatewayRateLimit,
    /// Where its limits are served.
    pub control_plane: SocketAddr,
    /// Where its log goes.
    pub log: PathBuf,
    /// The namespace of Secrets that the configuration names.
    pub namespace: String,
    /// A folder of ours for the files it reads.
    pub files: PathBuf,
}

/// Why the service stopped running.
enum Ended {
    Exited(ExitStatus),
    /// It was killed, to be started with the new values.
    SecretChanged,
}

impl RateLimitProcess {
    /// Keeps the service running until the future is dropped, configured from the Secrets in `latest`.
    pub async fn supervise(self, mut latest: LatestTranslation) {
        let mut backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
        loop {
            let secrets = self.wait_for_secrets(&mut latest, None).await;
            let started = std::time::Instant::now();
            let why = match self.run_once(&secrets, &mut latest).await {
                Ok(Ended::SecretChanged) => continue,
                Ok(Ended::Exited(status)) => status.to_string(),
                Err(error) => format!("{error:#}"),
            };

            if started.elapsed() > Duration::from_mins(1) {
                backoff.reset();
            }
            let delay = backoff.next_delay();
            warn!(log = %self.log.display(), "the rate limit service exited ({why}); restarting in {delay:?}");
            tokio::time::sleep(delay).await;
        }
    }

    /// Runs the service until it exits, or until its Secrets differ from `secrets`.
    async fn run_once(&self, secrets: &RedisSecrets, latest: &mut LatestTranslation) -> anyhow::Result<Ended> {
        let mut child = self.start(secrets)?;
        tokio::select! {
            status = child.wait() => Ok(Ended::Exited(status?)),
            _ = self.wait_for_secrets(latest, Some(secrets)) => {
                info!("restarting the rate limit service because a Secret changed");
                // Killing our own child fails only if it has already exited.
                drop(child.kill().await);
                Ok(Ended::SecretChanged)
            }
        }
    }

    /// Waits until the Secrets exist and their values differ from `known`, and returns those values.
    async fn wait_for_secrets(&self, latest: &mut LatestTranslation, known: Option<&RedisSecrets>) -> RedisSecrets {
        let mut logged_error = None;
        loop {
            let translated = latest.borrow_and_update().clone();
            let secrets = translated
                .map(|translated| RedisSecrets::read(&self.service, &translated.outcome.resources, &self.namespace));
            match secrets {
                Some(Ok(found)) if known != Some(&found) => return found,
                Some(Err(why)) if known.is_none() && logged_error.as_ref() != Some(&why) => {
                    warn!("can't start the rate limit service yet: {why}");
                    logged_error = Some(why);
                }
                // A running service keeps its current values, also if a Secret is deleted.
                _ => {}
            }
            changed(latest).await;
        }
    }

    fn start(&self, secrets: &RedisSecrets) -> anyhow::Result<Child> {
        let log = std::fs::File::options().create(true).append(true).open(&self.log)?;
        let here = "127.0.0.1";
        let child = Command::new(&self.agent_binary)
            .arg(EXEC_MODE)
            .arg(std::process::id().to_string())
            .arg(&self.path)
            .envs(environment::common_variables(
                &self.service,
                &self.control_plane.to_string(),
            ))
            .envs(secrets.variables(&self.files)?)
            .envs([("GRPC_HOST", here), ("HOST", here), ("DEBUG_HOST", here)])
            // Nothing uses its health and debug ports here, so any free ports will do.
            .envs([
                ("GRPC_PORT", PORT.to_string()),
                ("PORT", "0".to_owned()),
                ("DEBUG_PORT", "0".to_owned()),
            ])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        info!(pid = child.id(), "rate limit service started");
        Ok(child)
    }
}
