//! Sends a real request through proxies, and collects each one's response and access log line.

mod chain;
mod client;
mod forwarded;
mod http;

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::trace::live::access_log::{AccessLog, AccessLogEntry};
use gateway_shared::trace::live::{LiveProbe, LiveTarget, ProbeResult, Reply};
use gateway_shared::trace::report::{Response, ServedChain};
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};
use tokio::time::{Instant, timeout_at};

pub use self::client::ProbeClient;
use super::EvidenceSources;
use super::proxy::{ProxyConnection, ReachableProxy};

/// How long to wait for the access log line after a flush.
const LOG_TIMEOUT: Duration = Duration::from_secs(2);
const LOG_POLL: Duration = Duration::from_millis(100);
/// How many times the log is polled between flushes.
const POLLS_PER_FLUSH: usize = 5;

/// How many proxies of a fleet a request is sent through at most.
const MAX_PROXIES: usize = 8;

/// The most that is read of a log for one request, in bytes.
const LOG_BYTES: u64 = 4 * 1024 * 1024;

impl EvidenceSources {
    /// Sends the request of `client` through one proxy that serves `target`, or through `all`.
    ///
    /// # Errors
    /// Why there is no proxy to send it through.
    pub async fn send(
        &self,
        outcome: &PipelineOutput,
        target: &LiveTarget,
        client: &ProbeClient<'_>,
        all: bool,
    ) -> Result<Vec<ProbeResult>, String> {
        if self.pods.is_some() && matches!(target.probe, LiveProbe::Datagram(_)) {
            return Err("the agent reaches proxy pods by port forwarding, which doesn't carry UDP".to_owned());
        }
        let mut proxies = self.reachable(outcome, &target.ir_key).await?;
        proxies.truncate(if all { MAX_PROXIES } else { 1 });
        let probes = proxies.into_iter().map(|(name, proxy)| async move {
            let _room = self.permits.acquire().await;
            probe_proxy(name, proxy, target, client).await
        });
        Ok(futures::future::join_all(probes).await)
    }
}

/// What a probe has done before it succeeds or fails.
#[derive(Default)]
struct Progress {
    /// What identifies the request in the access log: its user agent and source addresses.
    marks: Vec<String>,
    chain: Option<ServedChain>,
    has_sent_request: bool,
}

/// The result of one probe through one proxy.
async fn probe_proxy(
    name: String,
    proxy: ReachableProxy<'_>,
    target: &LiveTarget,
    client: &ProbeClient<'_>,
) -> ProbeResult {
    let mut progress = Progress::default();
    let before = proxy.log_length().await;
    let answer = probe(&proxy, target, client, &mut progress)
        .await
        .unwrap_or_else(|failure| failure);
    let Progress {
        marks,
        chain,
        has_sent_request,
    } = progress;
    let has_request = has_sent_request && !matches!(answer, Reply::Alert(_));
    let log = match &target.log {
        _ if !has_request => None,
        Ok(log) if log.path == "/dev/stdout" || log.path == "/dev/stderr" => {
            Some(proxy.line(log, before, &marks).await)
        }
        Ok(log) => Some(Err(format!("the proxy writes its access log to the file {}", log.path))),
        Err(why) => Some(Err(why.clone())),
    };
    ProbeResult {
        proxy: name,
        answer,
        chain,
        log,
    }
}

/// Connects and sends the probe.
async fn probe(
    proxy: &ReachableProxy<'_>,
    target: &LiveTarget,
    client: &ProbeClient<'_>,
    Progress {
        marks,
        chain,
        has_sent_request,
    }: &mut Progress,
) -> Result<Reply, Reply> {
    let deadline = Instant::now() + client.timeout;
    let late = |what: &str| Reply::Failed(format!("{what} within {} s", client.timeout.as_secs()));
    let connections = match &target.probe {
        LiveProbe::Datagram(cluster) => return forwarded::datagram(proxy, target.port, cluster).await,
        LiveProbe::Connection(cluster) => forwarded::Counter::of_connections(proxy, cluster).await,
        LiveProbe::Request | LiveProbe::Handshake => None,
    };
    let open = timeout_at(deadline, proxy.open(target.port))
        .await
        .map_err(|_| late("no connection to the proxy"))?;
    let ProxyConnection {
        mut stream,
        address,
        forwarding: _forwarding,
    } = open.map_err(Reply::Failed)?;
    marks.extend(address);
    if client.request.proxy_header {
        marks.push(client.send_proxy_header(&mut stream).await?);
    }
    if client.request.secure {
        let handshake = timeout_at(deadline, client.handshake(stream, target)).await;
        (stream, *chain) = handshake.map_err(|_| late("the TLS handshake didn't complete"))??;
    }
    match &target.probe {
        LiveProbe::Request => {
            let mark = unique_user_agent();
            marks.push(mark.clone());
            *has_sent_request = true;
            let response = http::exchange(stream, client.request, target.uses_http2, &mark, deadline)
                .await?
                .ok_or_else(|| late("no response"))?;
            let certificate = chain.as_ref().map(|chain| chain.certificate.clone());
            Ok(Reply::Response(Response {
                certificate,
                ..response
            }))
        }
        LiveProbe::Handshake => Ok(forwarded::after_handshake(stream).await),
        LiveProbe::Connection(_) | LiveProbe::Datagram(_) => {
            Ok(forwarded::connection(stream, connections, deadline).await)
        }
    }
}

/// A unique user agent, which identifies the request in the access log.
fn unique_user_agent() -> String {
    static SENT: AtomicU64 = AtomicU64::new(0);
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default()
        .as_nanos();
    format!("gateway-trace/{now:x}-{}", SENT.fetch_add(1, Ordering::Relaxed))
}

impl ReachableProxy<'_> {
    /// The current length of the log file; 0 for a pod.
    async fn log_length(&self) -> u64 {
        match self {
            Self::Local { log, .. } => tokio::fs::metadata(log).await.map_or(0, |file| file.len()),
            Self::Pod { .. } => 0,
        }
    }

    /// The line of the access log for the request with one of `marks`.
    async fn line(&self, log: &AccessLog, before: u64, marks: &[String]) -> Result<AccessLogEntry, String> {
        let search = async {
            loop {
                // Envoy buffers lines for up to ten seconds. Reopening the logs flushes them.
                self.flush_logs().await?;
                for _ in 0..POLLS_PER_FLUSH {
                    tokio::time::sleep(LOG_POLL).await;
                    if let Some(entry) = log.find(&self.lines(before).await?, marks) {
                        return Ok::<AccessLogEntry, String>(entry);
                    }
                }
            }
        };
        match tokio::time::timeout(LOG_TIMEOUT, search).await {
            Ok(Ok(entry)) => Ok(entry),
            Ok(Err(why)) => Err(format!("can't read the access log: {why}")),
            Err(_) => Err("the access log has no entry for the request: a filter may exclude it".to_owned()),
        }
    }

    async fn flush_logs(&self) -> Result<(), String> {
        self.admin().await?.post("/reopen_logs").await.map(drop)
    }

    /// What was logged since `before`.
    async fn lines(&self, before: u64) -> Result<String, String> {
        match self {
            Self::Local { log, .. } => {
                let read = async {
                    let mut file = tokio::fs::File::open(log).await?;
                    // A file that has shrunk was rotated, so read from the start.
                    let from = if file.metadata().await?.len() < before {
                        0
                    } else {
                        before
                    };
                    file.seek(std::io::SeekFrom::Start(from)).await?;
                    let mut bytes = Vec::new();
                    file.take(LOG_BYTES).read_to_end(&mut bytes).await?;
                    Ok(String::from_utf8_lossy(&bytes).into_owned())
                };
                read.await
                    .map_err(|error: std::io::Error| format!("{}: {error}", log.display()))
            }
            Self::Pod { pods, pod } => pods.last_lines(pod).await,
        }
    }
}
