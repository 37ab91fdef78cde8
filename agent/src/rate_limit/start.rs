//! Starts the tasks for a configured rate limit service.

use std::path::Path;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::connections::RateLimitConnections;
use super::process::{self, RateLimitProcess};
use super::{RateLimitSettings, configuration, server};
use crate::program::settings::Settings;
use crate::program::tasks::Tasks;
use crate::translation::LatestTranslation;

/// Serves the service's configuration, and runs the service if Envoys run on this host. `agent_binary` is the agent's
/// own binary. Returns the tracker of connected services.
///
/// # Errors
/// When the certificates can't be used, or there is no program to run.
pub fn start(
    settings: &Settings,
    listener: TcpListener,
    latest: &LatestTranslation,
    agent_binary: &Path,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> anyhow::Result<RateLimitConnections> {
    let connections = RateLimitConnections::default();
    let Some(RateLimitSettings {
        service,
        address: _,
        program,
    }) = &settings.rate_limit
    else {
        return Ok(connections);
    };
    let control_plane = listener.local_addr()?;

    let (sender, current) = watch::channel(None);
    tasks.spawn_endless(
        "rate limit configuration builder",
        configuration::follow(latest.clone(), sender),
    );
    server::serve(
        current,
        connections.clone(),
        listener,
        settings.certificates.clone(),
        tasks,
        stop,
    )?;

    if let Some(host) = &settings.host {
        let process = RateLimitProcess {
            path: process::find(program.as_deref(), std::env::var_os("PATH").as_deref())?,
            agent_binary: agent_binary.to_owned(),
            service: service.clone(),
            control_plane,
            log: host.state_dir.join("ratelimit.log"),
            namespace: settings.translation.controller_namespace.clone(),
            files: host.state_dir.join("ratelimit"),
        };
        tasks.spawn_endless("rate limit service supervisor", process.supervise(latest.clone()));
    }
    Ok(connections)
}
