//! Starts the tasks for a configured rate limit service.

use std::path::Path;

use gateway_agent_controller::rate_limit::configuration::RateLimitRuleId;
use gateway_agent_controller::rate_limit::connections::{RateLimitConnections, RateLimitServices};
use gateway_agent_controller::rate_limit::process::{self, RateLimitProcess};
use gateway_agent_controller::rate_limit::publisher::RateLimitPublisher;
use gateway_agent_controller::rate_limit::{RateLimitSettings, confirmation, server};
use gateway_agent_controller::translation::LatestTranslation;
use gateway_agent_diagnosis::evidence::peers::Peers;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::Tasks;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::program::settings::Settings;

/// Serves the service's configuration, and runs the service if Envoys run on this host. `agent_binary` is the agent's
/// own binary. Returns the tracker of connected services, and the publisher that the translation has to call.
///
/// # Errors
/// When the certificates can't be used, or there is no program to run.
pub fn start(
    settings: &Settings,
    listener: TcpListener,
    latest: &LatestTranslation,
    agent_binary: &Path,
    peers: Option<Peers>,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> anyhow::Result<(RateLimitConnections, RateLimitPublisher)> {
    let connections = RateLimitConnections::new(Clock::System);
    let (sender, current) = watch::channel(None);
    let (awaited, arriving) = mpsc::unbounded_channel();
    let publisher = RateLimitPublisher::new(sender, awaited);
    let Some(RateLimitSettings {
        service,
        address: _,
        program,
    }) = &settings.rate_limit
    else {
        return Ok((connections, publisher));
    };
    let control_plane = listener.local_addr()?;

    let ask_peers = move |rules: Vec<RateLimitRuleId>| services_of_peers(peers.clone(), rules);
    tasks.spawn_endless(
        "rate limit rule confirmation",
        confirmation::run(arriving, connections.clone(), ask_peers, Clock::System),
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
    Ok((connections, publisher))
}

/// The services at the other replicas, and whether they have replied to `rules`.
async fn services_of_peers(peers: Option<Peers>, rules: Vec<RateLimitRuleId>) -> RateLimitServices {
    match peers {
        Some(peers) => peers.await_rate_limit_rules(rules).await,
        None => RateLimitServices::default(),
    }
}
