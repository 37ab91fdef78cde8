//! Serves Wasm modules to proxies: over mutual TLS in a cluster, in plaintext to Envoys on this host. A module is
//! addressed by its checksum, which is known only to clients that have the module or are configured to run it.
//!
//! Other replicas look a checksum up by the fingerprint of the module's source, which covers its credentials.

use std::path::PathBuf;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::serving::http::{self, HttpListener};
use gateway_agent_support::tls::http::TlsListener;
use gateway_agent_support::tls::server_config::{ClientCertPolicy, TlsFilesError, load_and_watch};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::io::ReaderStream;
use tokio_util::sync::CancellationToken;
use tracing::{error, warn};

use super::store::ModuleStore;

/// The server's name in error messages.
const SERVER: &str = "the Wasm module server";

/// Serves until `stop`. With `certificates`, it uses TLS and requires a client certificate from our CA.
///
/// # Errors
/// When the certificates can't be used as they are now.
pub(super) fn serve(
    store: ModuleStore,
    listener: TcpListener,
    certificates: Option<PathBuf>,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> Result<(), TlsFilesError> {
    let router = Router::new()
        .route("/{file}", get(module))
        .route("/sources/{key}", get(module_of_source))
        .with_state(store);
    let ended = stop.clone().cancelled_owned();
    let Some(certificates) = certificates else {
        tasks.spawn_essential(SERVER, async move {
            report(http::serve(HttpListener::Plain(listener), router, ended).await)
        });
        return Ok(());
    };
    let (_, policy) = watch::channel(ClientCertPolicy::Required);
    let (current, refresh) = load_and_watch(certificates, policy, stop.clone())?;
    tasks.spawn_essential("certificate reloader", refresh);
    let stop = stop.clone();
    tasks.spawn_essential(SERVER, async move {
        report(match TlsListener::new(listener, current, &stop) {
            Ok(encrypted) => http::serve(HttpListener::Tls(encrypted), router, ended).await,
            Err(error) => Err(error),
        });
    });
    Ok(())
}

fn report(served: std::io::Result<()>) {
    if let Err(error) = served {
        error!(%error, "{SERVER} failed");
    }
}

async fn open_with_length(path: PathBuf) -> std::io::Result<(tokio::fs::File, u64)> {
    let file = tokio::fs::File::open(path).await?;
    let length = file.metadata().await?.len();
    Ok((file, length))
}

fn is_sha256(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Responds with 204 if there is no module, because 404 is what an earlier release responds with.
async fn module_of_source(State(store): State<ModuleStore>, Path(key): Path<String>) -> Response {
    if is_sha256(&key)
        && let Some(module) = store.find_last_good(&key)
        && let Ok(json) = serde_json::to_vec(&module)
    {
        return ([(header::CONTENT_TYPE, "application/json")], json).into_response();
    }
    StatusCode::NO_CONTENT.into_response()
}

async fn module(State(store): State<ModuleStore>, Path(file): Path<String>) -> Response {
    let sha256 = file.strip_suffix(".wasm").filter(|name| is_sha256(name));
    let Some(sha256) = sha256 else {
        return StatusCode::NOT_FOUND.into_response();
    };
    match open_with_length(store.file(sha256)).await {
        Ok((file, length)) => {
            let headers = [
                (header::CONTENT_TYPE, "application/wasm".to_owned()),
                (header::CONTENT_LENGTH, length.to_string()),
            ];
            (headers, Body::from_stream(ReaderStream::new(file))).into_response()
        }
        Err(error) => {
            warn!(sha256, %error, "a proxy requested a Wasm module that this replica does not have; the proxy will retry, possibly at \
                 another replica");
            StatusCode::NOT_FOUND.into_response()
        }
    }
}
