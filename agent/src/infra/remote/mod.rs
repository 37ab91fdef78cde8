//! Fleets that a remote infrastructure provider runs: sends it every change of their infrastructure IR over gRPC.
//!
//! Every replica tracks the fleets; only the leader calls. It makes one call at a time, as providers written for Envoy
//! Gateway may expect.

mod request;
pub mod settings;
mod state;
pub mod status;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::watch;
use tonic::Code;

use self::settings::RemoteSettings;
use self::state::{Call, Method, ProviderState};
use self::status::RemoteResults;
use crate::extension_servers::connection::{GrpcClient, TlsSecrets, error_message};
use crate::program::waiting::{changed, sleep_until};
use crate::translation::{LatestTranslation, PublishedTranslation};

/// The gRPC service that providers implement.
const SERVICE: &str = "envoygateway.remoteinfra.EnvoyGatewayRemoteInfrastructureProvider";

/// The timeout of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_mins(1);

/// Calls the provider while this replica `leadership`, and publishes the results, until the future is dropped.
pub async fn run(
    RemoteSettings { server, rate_limit }: RemoteSettings,
    mut latest: LatestTranslation,
    mut leadership: watch::Receiver<bool>,
    publish: watch::Sender<Option<Arc<RemoteResults>>>,
) {
    let mut state = ProviderState::new(rate_limit, Instant::now());
    // `None` until the first translation, which has the TLS Secrets.
    let mut client: Option<(TlsSecrets, Result<GrpcClient, String>)> = None;
    let mut in_flight = FuturesUnordered::new();
    let mut was_leader = *leadership.borrow();
    latest.mark_changed();
    loop {
        let now = Instant::now();
        let is_leader = *leadership.borrow_and_update();
        if !std::mem::replace(&mut was_leader, is_leader) {
            state.forget_old_deletions(now);
            if is_leader {
                state.on_leadership(now);
            }
        }
        let connection = client.as_ref().filter(|_| is_leader).map(|(_, connection)| connection);
        match connection {
            // Cancel the call in flight: another leader may already be at work.
            None => in_flight.clear(),
            Some(connection) if in_flight.is_empty() => {
                in_flight.extend(state.next(now).map(|call| call_provider(call, connection.clone())));
            }
            Some(_) => {}
        }
        let is_calling = connection.is_some();
        publish.send_if_modified(|shown| {
            let is_known = is_calling && (shown.is_some() || state.is_settled(now));
            let results = is_known.then(|| Arc::new(state.results(now)));
            std::mem::replace(shown, results) != *shown
        });
        let wake_at = state.wake_at(in_flight.is_empty(), now).filter(|_| is_calling);
        tokio::select! {
            () = changed(&mut latest) => {
                let translated = latest.borrow_and_update().clone();
                if let Some(PublishedTranslation { outcome, loaded, at: _, trace }) = translated.as_deref() {
                    state.on_translation(&outcome.translation, loaded.complete, trace, Instant::now());
                    let secrets = TlsSecrets::of(&server, &outcome.resources);
                    if client.as_ref().is_none_or(|(used, _)| *used != secrets) {
                        let connection = GrpcClient::new(&server, &secrets).map_err(|error| format!("{error:#}"));
                        client = Some((secrets, connection.map(|it| it.with_time_limit(ATTEMPT_TIMEOUT))));
                    }
                }
            }
            () = changed(&mut leadership) => {}
            Some((call, result)) = in_flight.next() => state.done(call, result, Instant::now()),
            () = sleep_until(wake_at) => {}
        }
    }
}

/// Makes one call, with the retries of `service.retry`.
async fn call_provider(call: Call, connection: Result<GrpcClient, String>) -> (Call, Result<(), String>) {
    let Call {
        target,
        method,
        request,
        trace,
    } = &call;
    let mut span = trace.span("infrastructure.remote", Instant::now());
    span.text("rpc.method", method.name());
    span.text("gateway.fleet", target.as_deref().unwrap_or_default());
    span.count("gateway.request.bytes", request.len());
    let result = match connection {
        Ok(connection) => match connection.call(SERVICE, method.name(), request.clone()).await {
            Ok(_) => Ok(()),
            Err(status) => match (method, status.code()) {
                // There is nothing to delete.
                (Method::DeleteProxies | Method::DeleteRateLimit, Code::NotFound)
                | (Method::DeleteRateLimit, Code::Unimplemented) => Ok(()),
                _ => Err(error_message(&status, "method")),
            },
        },
        Err(error) => Err(error),
    };
    let failed = |error: String| {
        format!(
            "{} failed at the remote infrastructure provider: {error}",
            method.name()
        )
    };
    let result = result.map_err(failed).inspect_err(|error| span.fail(error));
    (call, result)
}
