//! The xDS server's transports: Unix socket, plain TCP, and TLS with or without client certificates.

use std::path::PathBuf;

use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::tls::incoming::{incoming, open};
use gateway_agent_support::tls::server_config::{ClientCertPolicy, TlsFiles, TlsFilesError, load_and_watch_observed};
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::watch;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;

use super::metrics::XdsMetrics;
use super::service::XdsServer;

/// The task's name, for the message when it ends early.
const SERVER: &str = "the xDS server";

/// How the xDS server is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transport {
    /// In plain text, by Envoys on this machine.
    Plain,
    /// Encrypted, with the certificate in a directory.
    Tls {
        /// The directory with `tls.crt`, `tls.key` and `ca.crt`.
        certificates: PathBuf,
        /// How proxies authenticate.
        proxies: ProxyCredentials,
    },
}

impl Transport {
    /// How proxies authenticate; `None` if they don't.
    pub const fn proxies(&self) -> Option<ProxyCredentials> {
        match self {
            Self::Plain => None,
            Self::Tls {
                certificates: _,
                proxies,
            } => Some(*proxies),
        }
    }
}

/// How a proxy authenticates on a TLS connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProxyCredentials {
    /// With a client certificate signed by our CA.
    ClientCertificate,
    /// With the token of its service account, on each stream.
    ServiceAccountToken,
}

/// Serves Envoys of this host over a socket until `stop`.
pub fn serve_socket(server: XdsServer, listener: UnixListener, tasks: &Tasks, stop: &CancellationToken) {
    let connections = UnixListenerStream::new(listener);
    let ended = stop.clone().cancelled_owned();
    tasks.spawn_essential(SERVER, async move {
        report(server.serve_connections(connections, ended).await)
    });
}

/// Serves until `stop`.
///
/// # Errors
/// When the certificates can't be used as they are now.
pub fn serve(
    server: XdsServer,
    listener: TcpListener,
    transport: Transport,
    metrics: XdsMetrics,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> Result<(), TlsFilesError> {
    let ended = stop.clone();
    match transport {
        Transport::Plain => {
            tasks.spawn_essential(SERVER, async move {
                report(server.serve(listener, ended.cancelled_owned()).await)
            });
        }
        Transport::Tls { certificates, proxies } => {
            let client_certificates = match proxies {
                ProxyCredentials::ClientCertificate => ClientCertPolicy::Required,
                ProxyCredentials::ServiceAccountToken => ClientCertPolicy::NotRequested,
            };
            // The policy never changes, so the sender isn't kept.
            let (_, client_certificates) = watch::channel(client_certificates);
            let certificate_metrics = metrics.certificates.clone();
            let on_load = move |loaded: Option<&TlsFiles>| certificate_metrics.loaded(loaded);
            let (current, refresh) =
                load_and_watch_observed(certificates, client_certificates, Clock::System, stop.clone(), on_load)?;
            tasks.spawn_essential("certificate reloader", refresh);

            let on_failed_handshake = move || metrics.handshake_failed();
            let connections = incoming(listener, open(current), on_failed_handshake, stop.clone());
            let serving = async move { report(server.serve_connections(connections, ended.cancelled_owned()).await) };
            tasks.spawn_essential(SERVER, serving);
        }
    }
    Ok(())
}

fn report(served: Result<(), tonic::transport::Error>) {
    if let Err(error) = served {
        tracing::error!(%error, "the xDS server failed");
    }
}
