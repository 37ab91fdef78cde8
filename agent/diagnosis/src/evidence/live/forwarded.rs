//! Probes TCP, TLS and UDP routes. A silent backend may be healthy, so the proxy's counters say whether it was reached.

use std::net::Ipv4Addr;
use std::time::Duration;

use gateway_envoy_process::responses::stat_value;
use gateway_envoy_process::stats::{self, StatType};
use gateway_probe::client::failure;
use gateway_tls_client::ByteStream;
use gateway_trace::live::Reply;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout};

use crate::evidence::name_filter::any_of;
use crate::evidence::proxy::ReachableProxy;

/// How long to wait for data, or for the end of a connection.
const DATA_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait for an alert after a handshake. With TLS 1.3, a server rejects a client only then.
const ALERT_TIMEOUT: Duration = Duration::from_millis(300);

/// How long to wait for a proxy's admin interface.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The payload of a UDP probe. Envoy drops empty datagrams.
const DATAGRAM: &[u8] = b"\n";

/// One counter of a proxy, and its value before the probe.
pub(super) struct Counter<'p> {
    proxy: &'p ReachableProxy<'p>,
    name: String,
    /// The value, or why it couldn't be read.
    before: Result<u64, String>,
}

impl<'p> Counter<'p> {
    /// The counter of the connections that were established for clients, in the cluster with this statistics prefix.
    pub(super) async fn for_connections(proxy: &'p ReachableProxy<'p>, cluster: &str) -> Self {
        Self::new(proxy, format!("{cluster}.upstream_rq_total")).await
    }

    async fn new(proxy: &'p ReachableProxy<'p>, name: String) -> Self {
        let before = Self::read(proxy, &name).await;
        Self { proxy, name, before }
    }

    /// Its value; 0 if Envoy hasn't created it yet.
    async fn read(proxy: &ReachableProxy<'_>, name: &str) -> Result<u64, String> {
        let mut value = 0;
        let read_line = |line: &str| {
            if let Some(found) = stat_value(line, name) {
                value = found;
            }
        };
        let path = stats::text_path(StatType::Counters, &any_of(std::iter::once(name)));
        let query = async { proxy.admin().await?.lines(&path, read_line).await };
        let timed_out = |_| format!("Envoy did not respond within {} s", ADMIN_TIMEOUT.as_secs());
        timeout(ADMIN_TIMEOUT, query).await.map_err(timed_out)??;
        Ok(value)
    }

    async fn has_risen(&self) -> Result<bool, String> {
        let before = self.before.clone()?;
        Ok(Self::read(self.proxy, &self.name).await? > before)
    }
}

/// Holds a connection open, without sending, until it is known whether the backend has accepted it.
pub(super) async fn connection(mut stream: Box<dyn ByteStream>, established: Counter<'_>, deadline: Instant) -> Reply {
    let closed = "the connection closed without data";
    loop {
        match timeout(DATA_TIMEOUT, stream.read(&mut [0; 1024])).await {
            Ok(Ok(0)) => return Reply::Closed(closed.to_owned()),
            Ok(Ok(_)) => return Reply::Reached("connected, and the backend sent data".to_owned()),
            Ok(Err(error)) => return failure(closed, &error),
            Err(_no_data_yet) => {}
        }

        // The counter is read again until the deadline, unless there is no earlier value to compare it with.
        let may_retry = established.before.is_ok();
        match established.has_risen().await {
            Ok(true) => {
                close(&mut stream).await;
                return Reply::Reached("the backend accepted the connection; no data was sent".to_owned());
            }
            _ if may_retry && Instant::now() + DATA_TIMEOUT < deadline => {}
            Ok(false) => {
                let why = "the proxy accepted the connection, and its statistics show no connection to the backend";
                return Reply::Inconclusive(why.to_owned());
            }
            Err(why) => {
                return Reply::Inconclusive(format!(
                    "the proxy accepted the connection, and the agent can't read its statistics: {why}"
                ));
            }
        }
    }
}

/// The result of a TLS handshake that the backend has completed.
pub(super) async fn after_handshake(mut stream: Box<dyn ByteStream>) -> Reply {
    if let Ok(Err(error)) = timeout(ALERT_TIMEOUT, stream.read(&mut [0; 1024])).await
        && let alert @ Reply::Alert(_) = failure("TLS handshake failed", &error)
    {
        return alert;
    }
    close(&mut stream).await;
    Reply::Reached("the backend completed the TLS handshake; no data was sent".to_owned())
}

/// Ends the connection of a probe. Its result is already known, so an error doesn't matter.
async fn close(stream: &mut Box<dyn ByteStream>) {
    let _ = timeout(ALERT_TIMEOUT, stream.shutdown()).await;
}

/// Sends one datagram to `port` of a proxy on this host.
pub(super) async fn datagram(proxy: &ReachableProxy<'_>, port: u16, cluster: &str) -> Result<Reply, Reply> {
    let refusals = Counter::new(proxy, format!("{cluster}.udp.sess_rx_errors")).await;
    let exchange = async {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        socket.connect((Ipv4Addr::LOCALHOST, port)).await?;
        socket.send(DATAGRAM).await?;
        socket.recv(&mut [0; 1024]).await
    };
    if let Ok(received) = timeout(DATA_TIMEOUT, exchange).await {
        received.map_err(|error| Reply::Failed(format!("can't send to local UDP port {port}: {error}")))?;
        return Ok(Reply::Reached("the backend replied to a datagram".to_owned()));
    }
    Ok(match refusals.has_risen().await {
        Ok(true) => Reply::Closed("the backend refused the datagram".to_owned()),
        Ok(false) => Reply::Inconclusive(
            "no reply came; a healthy server also ignores a datagram that it can't parse".to_owned(),
        ),
        Err(why) => Reply::Inconclusive(format!(
            "no reply came, and the agent can't read the proxy's statistics: {why}"
        )),
    })
}

#[cfg(test)]
mod tests {
    use gateway_agent_infra::admin_client::AdminAddress;

    use super::*;

    #[tokio::test]
    async fn silent_connection_with_unreadable_statistics_is_reported_as_such() {
        let folder = tempfile::tempdir().unwrap();
        let proxy = ReachableProxy::Local {
            admin: AdminAddress::Socket(folder.path().join("admin.sock")),
            log: folder.path().join("envoy.log"),
        };
        let counter = Counter::for_connections(&proxy, "cluster.cart").await;
        let (stream, _silent_peer) = tokio::io::duplex(64);

        let Reply::Inconclusive(why) = connection(Box::new(stream), counter, Instant::now()).await else {
            panic!("the probe has a result");
        };
        assert!(why.contains("can't read its statistics: can't connect to"), "{why}");
    }
}
