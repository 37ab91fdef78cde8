//! Serves the API for `kubectl gateway`: on a host over a Unix socket or in plaintext, in a cluster over TLS to
//! authenticated callers.

mod delegation;
mod dump;
pub mod explain_service;
pub mod freshness;
pub(crate) mod history;
mod inspect_service;
pub mod kept_expressions;
pub mod limits;
pub(crate) mod logged_requests;
mod object_status;
pub mod preview;
mod preview_limits;
mod trace_request;

use std::path::PathBuf;

use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::serving::grpc;
use gateway_agent_support::tls::incoming::incoming;
use gateway_agent_support::tls::server_config::{ClientCertPolicy, TlsFilesError, load_and_watch};
use kube::Client;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::watch;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;

use crate::access::{client_ca, tunnel};
use crate::dashboard::pages;
use crate::evidence::levels::LogLevelOverrides;
use explain_service::ExplainService;
use inspect_service::InspectService;
use limits::limit_request;

/// Serves the agent's own user over a Unix socket until `stop`.
pub fn serve_socket(service: ExplainService, listener: UnixListener, tasks: &Tasks, stop: &CancellationToken) {
    let connections = UnixListenerStream::new(listener);
    let ended = stop.clone().cancelled_owned();
    let server = Server::builder().add_routes(routes(service, tasks, stop));
    tasks.spawn(async move { report(grpc::serve(server, connections, ended).await) });
}

/// Serves until `stop`.
///
/// # Errors
/// When the certificates can't be used as they are now.
pub fn serve(
    service: ExplainService,
    listener: TcpListener,
    certificates: Option<PathBuf>,
    client: Option<Client>,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> Result<(), TlsFilesError> {
    let ended = stop.clone().cancelled_owned();
    let server = Server::builder().add_routes(routes(service, tasks, stop));
    let Some(directory) = certificates else {
        let connections = TcpIncoming::from(listener).with_nodelay(Some(true));
        tasks.spawn(async move { report(grpc::serve(server, connections, ended).await) });
        return Ok(());
    };
    let client_cert_policy = match client {
        Some(client) => {
            let (policy, follow) = client_ca::follow(client, stop.clone());
            tasks.spawn(follow);
            policy
        }
        None => watch::channel(ClientCertPolicy::NotRequested).1,
    };
    let (current, refresh) = load_and_watch(directory, client_cert_policy, stop.clone())?;
    tasks.spawn(refresh);
    let open = move |stream, address| tunnel::open(stream, address, current.clone());
    let connections = incoming(listener, open, || {}, stop.clone());
    tasks.spawn(async move { report(grpc::serve(server, connections, ended).await) });
    Ok(())
}

/// The API's routes: the gRPC services for `kubectl gateway`, and the dashboard pages that a browser gets through it.
fn routes(service: ExplainService, tasks: &Tasks, stop: &CancellationToken) -> Routes {
    let overrides = LogLevelOverrides::new(TaskTracker::clone(tasks), stop.clone());
    let inspect = InspectService {
        explain_service: service.clone(),
        overrides,
    }
    .into_server();
    let services = Routes::new(service.clone().into_server())
        .add_service(inspect)
        .into_axum_router();
    let within_limits = axum::middleware::from_fn_with_state(service.limits.clone(), limit_request);
    services.merge(pages(service)).layer(within_limits).into()
}

fn report(served: Result<(), tonic::transport::Error>) {
    if let Err(error) = served {
        tracing::error!(%error, "the agent's API failed");
    }
}
