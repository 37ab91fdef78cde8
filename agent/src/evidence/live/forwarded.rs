//! Probes TCP, TLS and UDP routes. A silent backend may be healthy, so the proxy's counters say whether it was reached.

use std::net::Ipv4Addr;
use std::time::Duration;

use gateway_shared::inspect::admin::responses::stat_value;
use gateway_shared::trace::live::Reply;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout};

use super::client::failure;
use crate::evidence::name_filter::by_name;
use crate::evidence::proxy::ReachableProxy;
use crate::program::sockets::ByteStream;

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
    before: u64,
}

impl<'p> Counter<'p> {
    /// The counter of the connections that were established for clients, in the cluster with this statistics prefix.
    pub(super) async fn for_connections(proxy: &'p ReachableProxy<'p>, cluster: &str) -> Option<Self> {
        Self::new(proxy, format!("{cluster}.upstream_rq_total")).await
    }

    async fn new(proxy: &'p ReachableProxy<'p>, name: String) -> Option<Self> {
        Some(Self {
            before: Self::read(proxy, &name).await?,
            proxy,
            name,
        })
    }

    /// Its value; 0 if Envoy hasn't created it yet.
    async fn read(proxy: &ReachableProxy<'_>, name: &str) -> Option<u64> {
        let mut value = 0;
        let read_line = |line: &str| {
            if let Some(found) = stat_value(line, name) {
                value = found;
            }
        };
        let path = by_name("/stats?usedonly&filter=", std::iter::once(name));
        let query = async { proxy.admin().await?.lines(&path, read_line).await };
        timeout(ADMIN_TIMEOUT, query).await.ok()?.ok()?;
        Some(value)
    }

    async fn has_risen(&self) -> bool {
        Self::read(self.proxy, &self.name)
            .await
            .is_some_and(|now| now > self.before)
    }
}

/// Holds a connection open, without sending, until it is known whether the backend has accepted it.
pub(super) async fn connection(
    mut stream: Box<dyn ByteStream>,
    established: Option<Counter<'_>>,
    deadline: Instant,
) -> Reply {
    let closed = "the connection closed without data";
    loop {
        match timeout(DATA_TIMEOUT, stream.read(&mut [0; 1024])).await {
            Ok(Ok(0)) => return Reply::Closed(closed.to_owned()),
            Ok(Ok(_)) => return Reply::Reached("connected, and the backend sent data".to_owned()),
            Ok(Err(error)) => return failure(closed, &error),
            Err(_) => {}
        }
        match &established {
            Some(counter) if counter.has_risen().await => {
                close(&mut stream).await;
                return Reply::Reached("the backend accepted the connection; no data was sent".to_owned());
            }
            Some(_) if Instant::now() + DATA_TIMEOUT < deadline => {}
            _ => {
                let why = "the proxy accepted the connection, and its statistics show no connection to the backend";
                return Reply::Inconclusive(why.to_owned());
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
    Ok(match refusals {
        Some(counter) if counter.has_risen().await => Reply::Closed("the backend refused the datagram".to_owned()),
        _ => Reply::Inconclusive(
            "no reply came; a healthy server also ignores a datagram that it can't parse".to_owned(),
        ),
    })
}
