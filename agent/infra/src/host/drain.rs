//! Takes the traffic off an Envoy: hands its ports over to its replacement, and waits for its connections to end.

use std::time::{Duration, Instant};

use futures::future::join_all;
use gateway_envoy_process::stats::{StatType, text_path};
use tracing::warn;

use super::steering::ConnectionSteering;
use crate::admin_client::{AdminAddress, AdminClient, pause_after_query};

/// How long Envoy may take to respond.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the TCP handshakes that an outdated Envoy has begun may take.
const HANDSHAKE_TIME: Duration = Duration::from_secs(1);
/// How long Envoy may take to close its ports.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the ports and the connection count are polled.
const POLL: Duration = Duration::from_millis(100);

/// Closes Envoy's ports, and leaves its connections open.
const CLOSE_PORTS: &str = "/drain_listeners";
/// Makes Envoy ask HTTP clients to close their connections.
const START_DRAIN: &str = "/drain_listeners?graceful&skip_exit";
/// The gauges of open connections, including those in a listener filter, as a URL-encoded regex. The server's own total
/// won't do: Envoy updates it only every few seconds.
const OPEN_CONNECTIONS: &str = "listener%5C..*%5C.downstream_cx_active%7Clistener%5C..*%5C.downstream_pre_cx_active";

/// Closes the ports of the `outdated` Envoys, after their new connections have been steered to the process `successor`.
pub(super) async fn hand_over_ports(outdated: Vec<AdminAddress>, successor: u32) {
    let steering = ConnectionSteering::to(successor).unwrap_or_else(|error| {
        warn!(
            %error,
            "can't steer connections to the new Envoy; set the sysctl net.ipv4.tcp_migrate_req=1, or connections \
             that arrive while the old Envoy closes its ports are reset"
        );
        ConnectionSteering::default()
    });
    if steering.is_needed() {
        tokio::time::sleep(HANDSHAKE_TIME).await;
    }

    join_all(outdated.into_iter().map(close_ports)).await;
    let deadline = Instant::now() + CLOSE_TIMEOUT;
    while steering.is_needed() && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
    }
}

async fn close_ports(address: AdminAddress) {
    if let Err(error) = AdminClient::new(address, CLOSE_TIMEOUT).post(CLOSE_PORTS).await {
        warn!(%error, "can't close the ports of an outdated Envoy process");
    }
}

/// Drains an Envoy that has a replacement, for at most `limit`. Its health check keeps succeeding, because a load
/// balancer would otherwise take the replacement out too.
pub(super) async fn drain_replaced(address: AdminAddress, limit: Duration) {
    let admin = AdminClient::new(address, ADMIN_TIMEOUT);
    // The ports are still open if the hand-over was interrupted.
    for path in [CLOSE_PORTS, START_DRAIN] {
        if let Err(error) = admin.post(path).await {
            warn!(%error, "can't drain an outdated Envoy process");
        }
    }
    wait_until_idle(&admin, limit).await;
}

/// Fails Envoy's health check and drains it, for at most `limit`. It accepts connections until it stops.
pub(super) async fn drain(address: AdminAddress, limit: Duration) {
    let admin = AdminClient::new(address, ADMIN_TIMEOUT);
    for path in ["/healthcheck/fail", START_DRAIN] {
        // An Envoy that doesn't respond can't be drained.
        if admin.post(path).await.is_err() {
            return;
        }
    }
    wait_until_idle(&admin, limit).await;
}

/// Waits until Envoy is known to have no connections, for at most `limit`. The caller notices if Envoy exits.
async fn wait_until_idle(admin: &AdminClient, limit: Duration) {
    let started = Instant::now();
    while started.elapsed() < limit {
        let asked = Instant::now();
        if let Ok((_, gauges)) = admin.get(&text_path(StatType::Gauges, OPEN_CONNECTIONS)).await
            && is_idle(&String::from_utf8_lossy(&gauges))
        {
            return;
        }
        let pause = pause_after_query(asked.elapsed()).max(POLL);
        tokio::time::sleep(pause.min(limit.saturating_sub(started.elapsed()))).await;
    }
}

/// Whether the `gauges` show that no client is connected. They are empty only if a stats matcher hides them, since the
/// query itself is a connection of the admin listener.
fn is_idle(gauges: &str) -> bool {
    let mut of_clients = gauges.lines().filter(|line| !line.starts_with("listener.admin."));
    !gauges.is_empty() && of_clients.all(|line| line.ends_with(": 0"))
}

#[cfg(test)]
mod tests {
    use gateway_agent_support::program::test_waiting::completed;
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// Reads one request and responds with `body`. Without one, it closes the connection instead.
    async fn respond(listener: &TcpListener, body: Option<&str>) {
        let (stream, _) = listener.accept().await.unwrap();
        let (read, mut write) = stream.into_split();
        let mut lines = BufReader::new(read).lines();
        while !lines.next_line().await.unwrap().unwrap().is_empty() {}
        if let Some(body) = body {
            let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            write.write_all(response.as_bytes()).await.unwrap();
        }
    }

    #[tokio::test]
    async fn drain_continues_while_the_connection_count_is_unknown() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = AdminAddress::Port(listener.local_addr().unwrap());
        let envoy = async {
            for body in [
                Some("OK\n"),
                Some("OK\n"),
                None,
                Some(""),
                Some("listener.0.0.0.0_80.downstream_cx_active: 10\n"),
                Some("listener.0.0.0.0_80.downstream_cx_active: 0\nlistener.admin.downstream_cx_active: 1\n"),
            ] {
                respond(&listener, body).await;
            }
        };
        let exchange = async { tokio::join!(drain(address, Duration::from_mins(10)), envoy) };
        completed("a drain that lasts until no connection is open", exchange).await;
    }
}
