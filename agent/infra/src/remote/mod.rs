//! Fleets that a remote infrastructure provider runs: sends it every change of their infrastructure IR over gRPC.
//!
//! Every replica tracks the fleets; only the leader calls. It makes one call at a time, as providers written for Envoy
//! Gateway may expect.

mod request;
mod state;
pub mod status;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation};
use gateway_agent_support::grpc_client::connection::{GrpcClient, TlsSecrets, error_message};
use gateway_agent_support::grpc_client::remote_provider::RemoteSettings;
use gateway_agent_support::grpc_client::settings::ServerSettings;
use gateway_agent_support::program::waiting::{changed, send_if_changed, sleep_until};
use tokio::sync::watch;
use tonic::Code;

use self::state::{Call, Method, ProviderState};
use self::status::RemoteResults;

/// The gRPC service that providers implement.
const SERVICE: &str = "envoygateway.remoteinfra.EnvoyGatewayRemoteInfrastructureProvider";

/// The timeout of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_mins(1);

/// The client for the provider, or why there is none.
struct Connection {
    /// The TLS Secrets that it was made from.
    secrets: TlsSecrets,
    client: Result<GrpcClient, String>,
}

impl Connection {
    fn new(server: &ServerSettings, secrets: TlsSecrets) -> Self {
        let client = match GrpcClient::new(server, &secrets) {
            Ok(client) => Ok(client.with_time_limit(ATTEMPT_TIMEOUT)),
            Err(error) => Err(format!("{error:#}")),
        };
        Self { secrets, client }
    }
}

/// Calls the provider while this replica is the leader, and publishes the results, until the future is dropped.
pub async fn run(
    RemoteSettings { server, rate_limit }: RemoteSettings,
    mut latest: LatestTranslation,
    mut leadership: watch::Receiver<bool>,
    publish: watch::Sender<Option<Arc<RemoteResults>>>,
) {
    let mut state = ProviderState::new(rate_limit, Instant::now());
    // `None` until the first translation, which has the TLS Secrets.
    let mut connection: Option<Connection> = None;
    let mut in_flight = FuturesUnordered::new();
    let mut was_leader = *leadership.borrow();
    latest.mark_changed();
    loop {
        let now = Instant::now();
        let is_leader = *leadership.borrow_and_update();
        if !was_leader {
            state.forget_old_deletions(now);
            if is_leader {
                state.on_leadership(now);
            }
        }
        was_leader = is_leader;

        let mut wake_at = None;
        if is_leader && let Some(connection) = &connection {
            if in_flight.is_empty()
                && let Some(call) = state.next(now)
            {
                in_flight.push(call_provider(call, connection.client.clone()));
            }
            publish_results(&state, &publish, now);
            wake_at = state.wake_at(in_flight.is_empty(), now);
        } else {
            // Cancel the call in flight: another leader may already be at work.
            in_flight.clear();
            send_if_changed(&publish, None);
        }

        tokio::select! {
            () = changed(&mut latest) => {
                let translated = latest.borrow_and_update().clone();
                if let Some(translated) = translated {
                    on_translation(&translated, &server, &mut state, &mut connection);
                }
            }
            () = changed(&mut leadership) => {}
            Some((call, result)) = in_flight.next() => state.done(call, result, Instant::now()),
            () = sleep_until(wake_at) => {}
        }
    }
}

/// Publishes the results. A new leader does so only once its first calls have settled.
fn publish_results(state: &ProviderState, publish: &watch::Sender<Option<Arc<RemoteResults>>>, now: Instant) {
    let has_published = publish.borrow().is_some();
    if has_published || state.is_settled(now) {
        send_if_changed(publish, Some(Arc::new(state.results(now))));
    }
}

/// Passes a translation to `state`, and replaces the connection if its TLS Secrets have changed.
fn on_translation(
    translated: &PublishedTranslation,
    server: &ServerSettings,
    state: &mut ProviderState,
    connection: &mut Option<Connection>,
) {
    let PublishedTranslation {
        outcome,
        loaded,
        at: _,
        trace,
    } = translated;
    state.on_translation(&outcome.translation, loaded.complete, trace, Instant::now());

    let secrets = TlsSecrets::of(server, &outcome.resources);
    if connection.as_ref().is_none_or(|current| current.secrets != secrets) {
        *connection = Some(Connection::new(server, secrets));
    }
}

/// Makes one call, with the retries of `service.retry`.
async fn call_provider(call: Call, client: Result<GrpcClient, String>) -> (Call, Result<(), String>) {
    let Call {
        target,
        method,
        request,
        trace,
    } = &call;
    let mut span = trace.span("infrastructure.remote", Instant::now());
    span.set_string("rpc.method", method.name());
    span.set_string("gateway.fleet", target.as_deref().unwrap_or_default());
    span.set_count("gateway.request.bytes", request.len());
    let result = match client {
        Ok(client) => match client.call(SERVICE, method.name(), request.clone()).await {
            Ok(_) => Ok(()),
            Err(status) if is_nothing_to_delete(*method, status.code()) => Ok(()),
            Err(status) => Err(error_message(&status, "method")),
        },
        Err(error) => Err(error),
    };

    let name = method.name();
    let result = result.map_err(|error| format!("{name} failed at the remote infrastructure provider: {error}"));
    if let Err(error) = &result {
        span.fail(error);
    }
    (call, result)
}

/// Whether the error `code` of a deletion means that the provider doesn't run what it should delete.
const fn is_nothing_to_delete(method: Method, code: Code) -> bool {
    matches!(
        (method, code),
        (Method::DeleteProxies | Method::DeleteRateLimit, Code::NotFound)
            | (Method::DeleteRateLimit, Code::Unimplemented)
    )
}
