//! The sidecar in an Envoy pod that delays pod termination until Envoy's connections are drained.
//!
//! Two processes share the container. The manager answers the Envoy container's `preStop` hook once the drain is over;
//! the drain itself is run by this container's `preStop` hook. They communicate through a file. The image has no shell
//! and little else.

use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use clap::Args as ClapArgs;
use gateway_agent_support::program::sockets;
use gateway_agent_support::serving::http::{self, HttpListener};
use gateway_api::duration;
use gateway_envoy_process::stats::{self, StatType};
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use crate::admin_client::{AdminAddress, AdminClient, AdminError, pause_after_query};

/// The manager's port, the same as in Envoy Gateway.
const PORT: u16 = 19_002;
/// Where Envoy's admin interface listens in its pod: the second with `ipFamily: IPv6`.
const ADMIN: [SocketAddr; 2] = [
    SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 19_000),
    SocketAddr::new(IpAddr::V6(Ipv6Addr::LOCALHOST), 19_000),
];
/// How long Envoy may take to answer.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to check whether the drain is over.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The file that marks the drain as over, and the directories it may be in: which is writable depends on the image.
const READY_FILE: &str = "shutdown-ready";
const FOLDERS: [&str; 2] = ["/tmp", "/dev/shm"];
/// The gauges of open connections and UDP sessions, as a URL-encoded regex.
const OPEN_CONNECTIONS: &str = "listener%5C..*%5C.downstream_cx_active%7Cudp%5C..*%5C.downstream_sess_active";
/// Stat name parts to exclude from the client connection count: the admin, readiness and stats listeners, and
/// per-worker counts.
const NOT_CLIENTS: [&str; 4] = ["admin", "19001", "19003", "worker"];

/// How the manager runs.
#[derive(Clone, Debug, ClapArgs)]
pub struct ManagerArgs {
    /// Maximum time to delay pod termination. Set it above the drain timeout of `shutdown` and below the pod's
    /// terminationGracePeriodSeconds.
    #[arg(long, value_name = "DURATION", default_value = "610s", value_parser = duration::from_flag)]
    pub ready_timeout: Duration,
}

/// How a drain runs.
#[derive(Clone, Debug, ClapArgs)]
pub struct ShutdownArgs {
    /// How long health checks keep succeeding after the listeners start to drain.
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = duration::from_flag)]
    pub health_check_failure_delay: Duration,

    /// Maximum time to wait for open connections. Set it below the pod's terminationGracePeriodSeconds.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = duration::from_flag)]
    pub drain_timeout: Duration,

    /// Minimum drain time, so that load balancers can stop sending traffic to this pod.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration::from_flag)]
    pub min_drain_duration: Duration,

    /// End the drain when at most this many connections are open.
    #[arg(long, value_name = "NUMBER", default_value = "0")]
    pub exit_at_connections: u64,
}

/// Runs the manager until SIGTERM or SIGINT.
///
/// # Errors
/// When it can't listen.
pub fn manage(args: &ManagerArgs) -> anyhow::Result<()> {
    runtime()?.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let listener = listen().await?;
        let timeout = args.ready_timeout;
        let router = Router::new()
            .route("/healthz", get(|| async {}))
            .route("/shutdown/ready", get(move || ready(timeout)));
        log_line(&format!("shutdown manager listening on port {PORT}"));
        let signaled = async move {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            log_line("received a stop signal: finishing open requests");
        };
        http::serve(HttpListener::Plain(listener), router, signaled).await?;
        Ok(())
    })
}

/// Drains this pod's Envoy and notifies the manager.
///
/// # Errors
/// When the marker file for the manager can't be written.
pub fn shut_down(args: &ShutdownArgs) -> anyhow::Result<()> {
    runtime()?.block_on(async {
        let envoy = AdminClient::new(AdminAddress::Port(admin_address().await), ADMIN_TIMEOUT);
        drain(args, envoy).await;
        mark_ready()
    })
}

/// The address on which Envoy's admin interface accepts connections.
async fn admin_address() -> SocketAddr {
    let connected = TcpStream::connect(&ADMIN[..]).await;
    // If neither does, the drain's requests log the error.
    connected.and_then(|stream| stream.peer_addr()).unwrap_or(ADMIN[0])
}

/// Both programs do next to nothing: one thread is plenty.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

async fn listen() -> anyhow::Result<TcpListener> {
    sockets::listen(SocketAddr::new(sockets::ANY, PORT))
        .await
        .with_context(|| format!("the shutdown manager can't listen on port {PORT}"))
}

/// Answers once the drain is over.
async fn ready(timeout: Duration) -> StatusCode {
    log_line("Envoy is terminating: waiting for its connections to drain");
    let waited = tokio::time::timeout(timeout, async {
        while !ready_files().any(|file| file.exists()) {
            sleep(POLL_INTERVAL).await;
        }
    });
    if waited.await.is_ok() {
        log_line("drain complete: Envoy can stop");
        StatusCode::OK
    } else {
        log_line("timed out waiting for the drain: Envoy stops anyway");
        StatusCode::INTERNAL_SERVER_ERROR
    }
}

fn ready_files() -> impl Iterator<Item = PathBuf> {
    FOLDERS.into_iter().map(|folder| Path::new(folder).join(READY_FILE))
}

fn mark_ready() -> anyhow::Result<()> {
    let made = ready_files().any(|file| std::fs::write(file, "").is_ok());
    anyhow::ensure!(
        made,
        "the drain is complete, but the marker file can't be written in {}",
        FOLDERS.join(" or ")
    );
    Ok(())
}

/// The state machine of a drain. The caller passes in the elapsed time.
#[derive(Debug)]
struct Drain<'a> {
    args: &'a ShutdownArgs,
    /// Whether health checks have been made to fail.
    failing: bool,
    /// How long after the start the connections are counted next.
    next_count: Duration,
}

/// What to do next about a drain.
#[derive(Debug, PartialEq, Eq)]
enum DrainStep {
    /// Make health checks fail; Envoy drains its listeners then too.
    FailHealthChecks,
    /// Check again later.
    Wait,
    /// It is over.
    Done(&'static str),
}

impl<'a> Drain<'a> {
    /// A drain that starts. No count can end it before its minimum time, so none is due until then.
    const fn new(args: &'a ShutdownArgs) -> Self {
        Self {
            args,
            failing: false,
            next_count: args.min_drain_duration,
        }
    }

    /// Whether the connections are to be counted at `elapsed` after the start.
    fn is_count_due(&self, elapsed: Duration) -> bool {
        elapsed >= self.next_count
    }

    /// Records a count that lasted from `began` to `ended` after the start.
    fn record_count(&mut self, began: Duration, ended: Duration) {
        self.next_count = ended + pause_after_query(ended.saturating_sub(began));
    }

    /// The next step at `elapsed` after the start. `connections` is the number open, `None` if it is unknown.
    fn next(&mut self, elapsed: Duration, connections: Option<u64>) -> DrainStep {
        let args = self.args;
        if !self.failing && elapsed >= args.health_check_failure_delay {
            self.failing = true;
            return DrainStep::FailHealthChecks;
        }
        if elapsed > args.drain_timeout {
            return DrainStep::Done("drain timeout reached with connections still open");
        }
        let few = connections.is_some_and(|open| open <= args.exit_at_connections);
        if few && elapsed > args.min_drain_duration {
            DrainStep::Done("connections are drained")
        } else {
            DrainStep::Wait
        }
    }
}

async fn drain(args: &ShutdownArgs, envoy: AdminClient) {
    let started = Instant::now();
    log_line(&format!(
        "draining for at least {} s and at most {} s",
        args.min_drain_duration.as_secs(),
        args.drain_timeout.as_secs()
    ));
    if !args.health_check_failure_delay.is_zero() {
        post(&envoy, "/drain_listeners?graceful&skip_exit").await;
    }
    let mut drain = Drain::new(args);
    let mut last_message = String::new();
    loop {
        let mut open = None;
        let began = started.elapsed();
        if drain.is_count_due(began) {
            let count = connections(&envoy).await;
            drain.record_count(began, started.elapsed());
            let message = match count {
                Ok(Some(count)) => {
                    open = Some(count);
                    format!("{count} connections are open")
                }
                Ok(None) => "Envoy has no listener yet".to_owned(),
                Err(error) => error,
            };
            if message != last_message {
                log_line(&message);
                last_message = message;
            }
        }
        match drain.next(started.elapsed(), open) {
            DrainStep::FailHealthChecks => post(&envoy, "/healthcheck/fail").await,
            DrainStep::Wait => sleep(POLL_INTERVAL).await,
            DrainStep::Done(why) => return log_line(why),
        }
    }
}

async fn post(envoy: &AdminClient, path: &str) {
    match envoy.post(path).await {
        Ok((StatusCode::OK, _)) => {}
        Ok((status, _)) => log_line(&format!("Envoy responded to {path} with {status}")),
        Err(error) => log_line(&error.to_string()),
    }
}

/// The number of open client connections and UDP sessions; `None` if Envoy doesn't report it. An unreachable Envoy
/// counts as 0.
async fn connections(envoy: &AdminClient) -> Result<Option<u64>, String> {
    match envoy.json(&stats::json_path(StatType::Gauges, OPEN_CONNECTIONS)).await {
        Ok(stats) => Ok(client_connections(&stats)),
        Err(AdminError::Unreachable { .. }) => Ok(Some(0)),
        Err(error) => Err(error.to_string()),
    }
}

fn client_connections(stats: &Value) -> Option<u64> {
    let stats = stats.get("stats")?.as_array().filter(|stats| !stats.is_empty())?;
    let of_clients = stats.iter().filter(|stat| {
        let name = stat.get("name").and_then(Value::as_str).unwrap_or_default();
        !NOT_CLIENTS.iter().any(|part| name.contains(part))
    });
    Some(of_clients.filter_map(|stat| stat.get("value")?.as_u64()).sum())
}

/// Logs a message. A hook's output is discarded, so a hook writes to the manager's stdout instead.
fn log_line(message: &str) {
    let is_hook = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() && std::process::id() != 1;
    // There is nowhere to report a failed write.
    if is_hook && let Ok(mut manager_stdout) = std::fs::File::options().append(true).open("/proc/1/fd/1") {
        let _ = writeln!(manager_stdout, "{message}");
    } else {
        let _ = writeln!(std::io::stdout(), "{message}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn args(delay: u64) -> ShutdownArgs {
        ShutdownArgs {
            health_check_failure_delay: SECOND * u32::try_from(delay).unwrap(),
            drain_timeout: SECOND * 60,
            min_drain_duration: SECOND * 10,
            exit_at_connections: 2,
        }
    }

    #[test]
    fn drain_lasts_the_minimum_time_and_until_few_connections_or_timeout() {
        let args = args(0);
        let mut drain = Drain::new(&args);
        assert_eq!(drain.next(Duration::ZERO, Some(0)), DrainStep::FailHealthChecks);
        assert_eq!(drain.next(SECOND, Some(0)), DrainStep::Wait);
        assert_eq!(drain.next(SECOND * 11, Some(3)), DrainStep::Wait);
        assert_eq!(drain.next(SECOND * 11, None), DrainStep::Wait);
        assert_eq!(
            drain.next(SECOND * 12, Some(2)),
            DrainStep::Done("connections are drained")
        );
        assert!(matches!(drain.next(SECOND * 61, Some(9)), DrainStep::Done(_)));
    }

    #[test]
    fn health_checks_fail_only_after_the_configured_delay() {
        let args = args(5);
        let mut drain = Drain::new(&args);
        assert_eq!(drain.next(SECOND, Some(0)), DrainStep::Wait);
        assert_eq!(drain.next(SECOND * 5, Some(0)), DrainStep::FailHealthChecks);
        assert_eq!(drain.next(SECOND * 5, Some(0)), DrainStep::Wait);
    }

    #[test]
    fn connections_are_counted_only_after_the_minimum_time_and_less_often_if_that_is_slow() {
        let args = args(0);
        let mut drain = Drain::new(&args);
        assert!(!drain.is_count_due(SECOND * 9));
        assert!(drain.is_count_due(SECOND * 10));

        drain.record_count(SECOND * 10, SECOND * 10 + Duration::from_millis(1));
        assert!(drain.is_count_due(SECOND * 11));

        drain.record_count(SECOND * 11, SECOND * 11 + Duration::from_millis(80));
        assert!(!drain.is_count_due(SECOND * 12));
        assert!(drain.is_count_due(SECOND * 13));
    }

    #[test]
    fn connection_count_excludes_admin_probe_and_worker_stats() {
        let stats = serde_json::json!({"stats": [
            {"name": "listener.0.0.0.0_10080.downstream_cx_active", "value": 3},
            {"name": "listener.[__]_10443.downstream_cx_active", "value": 4},
            {"name": "listener.0.0.0.0_10080.worker_0.downstream_cx_active", "value": 3},
            {"name": "listener.admin.downstream_cx_active", "value": 1},
            {"name": "listener.0.0.0.0_19003.downstream_cx_active", "value": 1},
        ]});
        assert_eq!(client_connections(&stats), Some(7));
        assert_eq!(client_connections(&serde_json::json!({"stats": []})), None);
    }
}
