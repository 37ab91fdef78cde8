//! Wires up the agent's in-cluster parts: watches, leader election, the fleet reconciler and the status writer.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use gateway_agent_controller::leader::{self, Election};
use gateway_agent_controller::status_writer::StatusWriter;
use gateway_agent_controller::translation::LatestTranslation;
use gateway_agent_diagnosis::drains::ListenerDrains;
use gateway_agent_diagnosis::events::EventWriter;
use gateway_agent_diagnosis::evidence::rate_limits::RateLimitStatus;
use gateway_agent_diagnosis::unprotected::UnprotectedRoutes;
use gateway_agent_infra::kube::Reconciler;
use gateway_agent_infra::remote::status::{RemoteStatus, with_results};
use gateway_agent_provider::kube::{StatusCache, WatchSettings};
use gateway_agent_support::cluster::watching::READ_TIMEOUT;
use gateway_agent_support::http_headers::AGENT_USER_AGENT;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_xds::ledger::Ledger;
use gateway_api::config::Config;
use gateway_api::duration;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::provider::LeaderElection;
use gateway_api::status::live::LiveFleets;
use gateway_errors::error_text;
use gateway_infra as infra;
use hyper::header::{HeaderValue, USER_AGENT};
use kube::Client;
use kube::client::{Body, ClientBuilder};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::BoxError;
use tower::layer::layer_fn;
use tower::util::{MapFutureLayer, MapRequestLayer};

use crate::cluster::metrics::ClientMetrics;

mod consistent_reads;
mod metrics;
mod throttling;

/// The Lease replicas share, as Envoy Gateway names it: an agent and an Envoy Gateway never lead at the same time.
const LEASE: &str = "5b9825d2.gateway.envoyproxy.io";

/// The connect timeout for the API server. It is short so that a recovered server is noticed within seconds, even if an
/// attempt hangs.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout for the API server's response headers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings of an agent in a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterSettings {
    /// The configuration file.
    pub file: Arc<EnvoyGateway>,
    /// The namespace the control plane runs in.
    pub controller_namespace: String,
    /// The cluster's DNS domain.
    pub dns_domain: String,
    /// Whether the cluster's Services are IPv6 by default.
    pub ipv6_cluster: bool,
    /// The image our own container runs, which shutdown managers run too.
    pub image: String,
    /// The names of that image's pull Secrets.
    pub pull_secrets: Vec<String>,
    /// The name of our pod.
    pub pod: String,
}

/// Handles to the running in-cluster components.
#[derive(Clone)]
pub struct ClusterHandles {
    /// The API server.
    pub client: Client,
    /// Whether we lead.
    pub is_leader: watch::Receiver<bool>,
    /// The observed state of running fleets; `None` until all kinds of their objects have been listed once.
    pub live: watch::Receiver<Option<Arc<LiveFleets>>>,
    /// What the watches record about objects, besides the input of translation.
    pub status_cache: StatusCache,
}

/// The inputs of the components that act on the latest translation.
#[derive(Clone, Debug)]
pub struct ClusterInputs {
    /// The translation's configuration.
    pub config: Arc<Config>,
    /// The latest translation.
    pub latest: LatestTranslation,
    /// What was delivered to proxies.
    pub ledger: Ledger,
    /// The state of the rate limit service; `None` if there is none.
    pub rate_limits: Option<RateLimitStatus>,
    /// The results of the remote infrastructure provider; `None` if the agent runs the proxies.
    pub remote: Option<RemoteStatus>,
    /// The routes that stopped requiring authentication.
    pub unprotected: UnprotectedRoutes,
    /// The listeners that began to drain.
    pub drains: ListenerDrains,
}

impl ClusterSettings {
    /// A client for a Job, from the in-cluster configuration or the kubeconfig. It repeats a throttled request.
    ///
    /// # Errors
    /// When there is neither.
    pub async fn client() -> anyhow::Result<Client> {
        Ok(throttling::retrying(Self::measured_client(&Metrics::default()).await?))
    }

    /// A client for the running agent. It repeats no request, and counts them in `metrics`.
    ///
    /// # Errors
    /// When no API server is configured.
    pub async fn measured_client(metrics: &Metrics) -> anyhow::Result<Client> {
        let config = kube::Config::infer()
            .await
            .map_err(|error| anyhow::anyhow!(error_text(&error)))
            .context(
                "no Kubernetes API server is configured: run in a pod with a service account, or set KUBECONFIG",
            )?;
        connect(config, RESPONSE_TIMEOUT, metrics)
            .map_err(|error| anyhow::anyhow!(error_text(&error)))
            .context("can't create the Kubernetes client")
    }

    /// Starts the components that write to the cluster: leader election, Events, the fleet reconciler and the status
    /// writer.
    pub fn start(
        &self,
        client: Client,
        inputs: ClusterInputs,
        metrics: &Metrics,
        tasks: &Tasks,
        stop: &CancellationToken,
    ) -> ClusterHandles {
        let is_leader = leader::start(client.clone(), self.election(), metrics, tasks, stop.clone());
        let ClusterInputs {
            config,
            latest,
            ledger,
            rate_limits,
            remote,
            unprotected,
            drains,
        } = inputs;
        let reconciler = Reconciler {
            client: client.clone(),
            settings: self.infra(),
            pull_secrets: self.pull_secrets.clone(),
            is_leader: is_leader.clone(),
            latest: latest.clone(),
            metrics: metrics.clone(),
        };
        let live = reconciler.start(tasks, stop.clone());
        let live = match remote {
            Some(remote) => with_results(live, remote, tasks),
            None => live,
        };
        let events = EventWriter {
            client: client.clone(),
            controller: config.controller_name.clone(),
            pod: self.pod.clone(),
            is_leader: is_leader.clone(),
            latest: latest.clone(),
            ledger,
            live: live.clone(),
            rate_limits,
            unprotected,
            drains,
        };
        tasks.spawn_essential("telling Events", events.run(stop.clone()));
        let status_cache = StatusCache::default();
        let writer = StatusWriter {
            client: client.clone(),
            is_leader: is_leader.clone(),
            config,
            latest,
            live: live.clone(),
            status_cache: status_cache.clone(),
            metrics: metrics.clone(),
        };
        tasks.spawn_essential("status writer", writer.run(stop.clone()));

        ClusterHandles {
            client,
            is_leader,
            live,
            status_cache,
        }
    }

    /// What is watched.
    pub fn watch(&self) -> WatchSettings {
        WatchSettings {
            file: Arc::clone(&self.file),
            controller_namespace: self.controller_namespace.clone(),
        }
    }

    /// The settings for rendering fleet objects.
    pub fn infra(&self) -> infra::settings::InfraSettings {
        infra::settings::InfraSettings {
            file: Arc::clone(&self.file),
            controller_namespace: self.controller_namespace.clone(),
            dns_domain: self.dns_domain.clone(),
            ipv6_cluster: self.ipv6_cluster,
            shutdown_manager_image: self.image.clone(),
            ca_certificate: None,
        }
    }

    /// Validates the leader election periods as client-go does, so that two replicas can't write at once: a leader must
    /// give up before its lease can be taken, and must have time to retry first.
    ///
    /// # Errors
    /// When the periods in the configuration file are inconsistent.
    pub fn check_election(&self) -> anyhow::Result<()> {
        let Election {
            lease_duration,
            renew_deadline,
            retry_period,
            disabled,
            ..
        } = self.election();
        if disabled {
            return Ok(());
        }
        // A Lease stores its duration in whole seconds.
        if Duration::from_secs(lease_duration.as_secs()) <= renew_deadline {
            bail!(
                "provider.kubernetes.leaderElection: leaseDuration {lease_duration:?} must be longer than \
                 renewDeadline {renew_deadline:?} in whole seconds, or two replicas could write at the same time. \
                 Increase leaseDuration (default 15s) or decrease renewDeadline (default 10s)"
            );
        }
        if renew_deadline <= retry_period.saturating_mul(6) / 5 {
            bail!(
                "provider.kubernetes.leaderElection: renewDeadline {renew_deadline:?} must be longer than 1.2 times \
                 retryPeriod {retry_period:?}, or the leader steps down after one failed renewal. Increase \
                 renewDeadline (default 10s) or decrease retryPeriod (default 2s)"
            );
        }
        Ok(())
    }

    /// How the leader is chosen. The defaults are those of Envoy Gateway.
    fn election(&self) -> Election {
        let configured = self.file.leader_election().cloned().unwrap_or_default();
        let LeaderElection {
            lease_duration,
            renew_deadline,
            retry_period,
            disable,
        } = configured;
        Election {
            namespace: self.controller_namespace.clone(),
            lease: LEASE.to_owned(),
            identity: format!("{}_{}", self.pod, std::process::id()),
            lease_duration: positive(lease_duration).unwrap_or(Duration::from_secs(15)),
            renew_deadline: positive(renew_deadline).unwrap_or(Duration::from_secs(10)),
            retry_period: positive(retry_period).unwrap_or(Duration::from_secs(2)),
            disabled: disable == Some(true),
        }
    }
}

/// A configured period, unless it is unset, zero or negative.
fn positive(period: Option<duration::Duration>) -> Option<Duration> {
    let nanos = u64::try_from(period?.as_nanos()).ok()?;
    (nanos > 0).then_some(Duration::from_nanos(nanos))
}

/// A client with a timeout on every request, since the API server may vanish without closing the connection. It never
/// retries: callers choose their own backoff and error reporting. It honors `Retry-After`, and its lists are
/// consistent reads.
fn connect(mut config: kube::Config, limit: Duration, metrics: &Metrics) -> kube::Result<Client> {
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    config.reset_reader_on_write = true;
    config.default_retry = false;
    config
        .headers
        .push((USER_AGENT, HeaderValue::from_static(AGENT_USER_AGENT)));
    let limited = MapFutureLayer::new(move |response| with_timeout(limit, response));
    let requests = ClientMetrics::new(metrics, &config.cluster_url);
    let measured = layer_fn(move |service| requests.wrap(service));
    let consistent = MapRequestLayer::new(consistent_reads::most_recent::<Body>);
    let client = ClientBuilder::try_from(config)?
        .with_layer(&consistent)
        .with_layer(&limited)
        .with_layer(&measured)
        .build();
    Ok(throttling::honoring_retry_after(client, Clock::System))
}

async fn with_timeout<T>(limit: Duration, response: impl Future<Output = Result<T, BoxError>>) -> Result<T, BoxError> {
    let response = tokio::time::timeout(limit, response).await;
    response.unwrap_or_else(|_| Err(format!("no response within {} s", limit.as_secs_f32()).into()))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::StreamExt as _;
    use gateway_agent_support::cluster::watching;
    use gateway_agent_support::program::test_waiting::completed;
    use k8s_openapi::api::core::v1::Service;

    use super::*;

    #[tokio::test]
    async fn streaming_and_paginated_lists_request_the_most_recent_state() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let (sender, mut queries) = tokio::sync::mpsc::unbounded_channel();
        let record = move |uri: hyper::Uri, headers: hyper::HeaderMap| {
            sender
                .send((uri.query().unwrap_or_default().to_owned(), headers))
                .unwrap();
            std::future::pending::<()>()
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(record)).into_future());
        let client = connect(kube::Config::new(url), RESPONSE_TIMEOUT, &Metrics::default()).unwrap();
        for (config, streams) in [
            (watching::config().streaming_lists(), true),
            (watching::config(), false),
        ] {
            let services = kube::Api::<Service>::all(client.clone());
            let watch = tokio::spawn(watching::follow(services, config, Clock::System).count());
            let (query, headers) = queries.recv().await.unwrap();
            assert_eq!(headers[USER_AGENT], AGENT_USER_AGENT);
            watch.abort();
            assert_eq!(query.contains("sendInitialEvents=true"), streams, "{query}");
            assert!(!query.contains("resourceVersion="), "{query}");
        }
    }

    #[tokio::test]
    async fn request_to_unresponsive_api_server_times_out_and_is_counted() {
        let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", mute.local_addr().unwrap()).parse().unwrap();
        let metrics = Metrics::default();
        let client = connect(kube::Config::new(url), Duration::from_millis(50), &metrics).unwrap();
        let error = completed("the request", client.apiserver_version())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("no response within 0.05 s"), "{error}");
        let host = mute.local_addr().unwrap();
        let text = metrics.encode();
        let line = format!(r#"rest_client_requests_total{{code="<error>",host="{host}",method="GET"}} 1"#);
        assert!(text.contains(&line), "{text}");
    }

    #[tokio::test]
    async fn api_server_503_is_returned_without_retry_and_is_counted() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap();
        let metrics = Metrics::default();
        let url = format!("http://{host}").parse().unwrap();
        let asked = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&asked);
        let refuse = move || {
            count.fetch_add(1, Ordering::Relaxed);
            std::future::ready(axum::http::StatusCode::SERVICE_UNAVAILABLE)
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(refuse)).into_future());
        let client = connect(kube::Config::new(url), RESPONSE_TIMEOUT, &metrics).unwrap();
        let error = client.apiserver_version().await.unwrap_err();
        assert!(
            matches!(&error, kube::Error::Api(status) if status.code == 503),
            "{error}"
        );
        assert_eq!(asked.load(Ordering::Relaxed), 1);
        let text = metrics.encode();
        for line in [
            format!(r#"rest_client_requests_total{{code="503",host="{host}",method="GET"}} 1"#),
            format!(r#"rest_client_request_duration_seconds_count{{host="{host}",verb="GET"}} 1"#),
        ] {
            assert!(text.contains(&line), "{line} is not in\n{text}");
        }
    }
}
