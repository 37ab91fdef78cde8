//! One port for all connections from the API server, since the firewalls of managed clusters allow few.
//!
//! The API server speaks TLS to the webhook, and HTTP when it opens a tunnel to the API. Each connection is passed on
//! unchanged, so those servers authenticate it as on their own ports.

use std::io;
use std::net::SocketAddr;

use futures::StreamExt as _;
use gateway_agent_diagnosis::access::tunnel::TLS_HANDSHAKE;
use gateway_agent_support::program::sockets;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::tls::incoming::incoming;
use tokio::io::{AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// The servers of this process that share the port.
#[derive(Clone, Copy)]
pub(super) struct LocalServers {
    pub(super) api: SocketAddr,
    /// `None` if it is disabled.
    pub(super) webhook: Option<SocketAddr>,
}

/// Listens on `address`, if it is free. With `hostNetwork` and on Fargate, the kubelet has the default port.
pub(super) async fn listen(address: Option<SocketAddr>) -> Option<TcpListener> {
    let address = address?;
    match sockets::listen(address).await {
        Ok(listener) => Some(listener),
        Err(error) => {
            tracing::warn!(
                %address,
                %error,
                "can't listen on the tunnel port, so the API server has to reach the ports of the API and the webhook; \
                 set another address with --tunnel-address"
            );
            None
        }
    }
}

/// Accepts connections until `stop`.
pub(super) async fn serve(listener: TcpListener, servers: LocalServers, stop: CancellationToken) {
    let open = move |client: TcpStream, _| async move {
        let server = connect_to_server(&client, servers)
            .await
            .map_err(|error| error.to_string())?;
        Ok((client, server))
    };
    let mut connections = incoming(listener, open, || {}, stop.clone());
    while let Some(Ok((client, server))) = stop.run_until_cancelled(connections.next()).await.flatten() {
        spawn(relay(client, server));
    }
}

async fn connect_to_server(client: &TcpStream, servers: LocalServers) -> io::Result<TcpStream> {
    let mut first = [0];
    client.peek(&mut first).await?;
    let address = match servers.webhook {
        Some(webhook) if first == [TLS_HANDSHAKE] => webhook,
        Some(_) | None => servers.api,
    };
    let server = TcpStream::connect(address).await?;
    server.set_nodelay(true)?;
    Ok(server)
}

/// Copies in both directions until the server closes, so that its timeouts also end the client's connection.
async fn relay(mut client: TcpStream, mut server: TcpStream) -> io::Result<u64> {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        // After an error, the server's last bytes are still passed on. They may be a TLS alert.
        let _ = copy(&mut from_client, &mut to_server).await;
        let _ = to_server.shutdown().await;
        std::future::pending().await
    };
    tokio::select! {
        copied = copy(&mut from_server, &mut to_client) => copied,
        never = requests => never,
    }
}

#[cfg(test)]
mod tests {
    use gateway_agent_support::program::test_waiting::completed;
    use tokio::io::AsyncReadExt as _;

    use super::*;

    async fn loopback_listener() -> TcpListener {
        TcpListener::bind("127.0.0.1:0").await.unwrap()
    }

    #[tokio::test]
    async fn tls_reaches_the_webhook_and_http_reaches_the_api_beside_a_silent_client() {
        let api = loopback_listener().await;
        let webhook = loopback_listener().await;
        let shared = loopback_listener().await;
        let address = shared.local_addr().unwrap();
        let servers = LocalServers {
            api: api.local_addr().unwrap(),
            webhook: webhook.local_addr().ok(),
        };
        spawn(serve(shared, servers, CancellationToken::new()));

        let _silent = TcpStream::connect(address).await.unwrap();
        for (first, listener) in [(TLS_HANDSHAKE, webhook), (b'G', api)] {
            let mut client = TcpStream::connect(address).await.unwrap();
            client.write_u8(first).await.unwrap();
            let (mut server, _) = completed("the connection", listener.accept()).await.unwrap();
            assert_eq!(server.read_u8().await.unwrap(), first);
            server.write_all(b"reply").await.unwrap();
            drop(server);
            let mut reply = String::new();
            completed("the reply", client.read_to_string(&mut reply)).await.unwrap();
            assert_eq!(reply, "reply");
        }
    }

    #[tokio::test]
    async fn port_in_use_is_left_out_without_an_error() {
        let kubelet = loopback_listener().await;
        assert!(listen(kubelet.local_addr().ok()).await.is_none());
    }
}
