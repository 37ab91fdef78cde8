//! Builds a Kubernetes client from a kubeconfig and the flags that override it.

mod credentials;
mod document;
mod errors;
mod exec_plugin;
mod http;
mod impersonation;
mod kubeconfig;
mod kuberc;
mod merged;
mod oidc;
mod runtime;
mod stored_user;

use std::time::Duration;

use gateway_findings::query::ExplainKind;
use gateway_plugin_input::exit::{Exit, Failure};
use hyper::header::AUTHORIZATION;
use hyper::{Request, StatusCode};
use kube::api::{ApiResource, DynamicObject};
use kube::client::Body;
use kube::{Api, Client, Config};

use self::credentials::RenewableToken;
use self::errors::client_build_error;
pub use self::errors::failure_from_kube_error;
use self::http::http_client;
pub use self::http::{PLUGIN_USER_AGENT, proxy_for, web_client_config};
use self::kubeconfig::{KubeconfigLocations, configuration};
pub use self::kubeconfig::{display_name, is_configured};
pub use self::runtime::block_on;
use crate::args::connection::ConnectionFlags;

/// A cluster, as one user sees it.
#[derive(Clone)]
pub struct Cluster {
    /// The API server client.
    pub client: Client,
    /// The same without retries, for a request that has a fallback.
    pub without_retries: Client,
    /// The token to show the agent instead of the credentials in `config`.
    pub agent_token: Option<String>,
    /// Why the kubeconfig's credentials can't be read. An API server without TLS gets none, so only the agent needs them.
    pub credentials_failure: Option<Failure>,
    /// The connection settings and credentials.
    pub config: Config,
    /// The namespace the context names, or `default`.
    pub namespace: String,
    /// The timeout of one request; `None` for no timeout.
    pub request_timeout: Option<Duration>,
}

impl Cluster {
    /// Builds the client from the kubeconfig and the flags, without sending a request. Call it inside [`block_on`].
    ///
    /// # Errors
    /// When there is no kubeconfig, or it can't be used.
    pub async fn connect(connection: &ConnectionFlags) -> Result<Self, Failure> {
        let (mut config, stored_user) = configuration(connection, &KubeconfigLocations::from_environment())?;
        let (token, credentials_failure) = match credentials::resolve(&mut config.auth_info, stored_user) {
            Ok(token) => (token, None),
            Err(failure) if has_tls(&config) => return Err(failure),
            Err(failure) => (None, Some(failure)),
        };
        let agent_token = connection.agent_token().map(str::to_owned);
        if let Some(agent_token) = &agent_token {
            credentials::bearer_header(agent_token)?;
        }

        let mut config_without_retries = config.clone();
        config_without_retries.default_retry = false;

        let request_timeout = if connection.request_timeout.is_zero() {
            None
        } else {
            Some(connection.request_timeout)
        };
        Ok(Self {
            client: build_client(config.clone(), token.clone())?,
            without_retries: build_client(config_without_retries, token)?,
            agent_token,
            credentials_failure,
            namespace: config.default_namespace.clone(),
            config,
            request_timeout,
        })
    }

    /// Awaits one API server request, within `--request-timeout`.
    ///
    /// # Errors
    /// When the API server returns an error (see [`failure_from_kube_error`]), or times out.
    pub async fn request<T>(
        &self,
        what: &str,
        future: impl Future<Output = Result<T, kube::Error>>,
    ) -> Result<T, Failure> {
        let result = match self.request_timeout {
            None => future.await,
            Some(limit) => tokio::time::timeout(limit, future).await.map_err(|_| {
                Failure::new(
                    Exit::TimedOut,
                    format!("the API server didn't respond within {limit:?}: {what}"),
                )
                .hint("increase the timeout: --request-timeout=1m")
            })?,
        };
        result.map_err(|error| failure_from_kube_error(what, &error))
    }

    /// Discovers the API resource for `kind`, in the server's preferred version. This takes several requests.
    ///
    /// # Errors
    /// When the server doesn't serve the kind, or the requests fail.
    pub async fn resource(&self, kind: ExplainKind) -> Result<ApiResource, Failure> {
        let group = kube::discovery::group(&self.client, kind.group());
        let group = self
            .request(&format!("discover the API for {}", kind.kind()), group)
            .await?;
        let (resource, _) = group.recommended_kind(kind.kind()).ok_or_else(|| {
            Failure::new(
                Exit::Undetermined,
                format!("this cluster has no {}.{}", kind.plural(), kind.group()),
            )
            .hint("its CRD isn't installed")
        })?;
        Ok(resource)
    }

    /// The objects of `resource`: those of `namespace` or, where that is empty, of the whole cluster.
    pub fn objects(&self, resource: &ApiResource, namespace: &str) -> Api<DynamicObject> {
        if namespace.is_empty() {
            Api::all_with(self.client.clone(), resource)
        } else {
            Api::namespaced_with(self.client.clone(), namespace, resource)
        }
    }
}

fn has_tls(config: &Config) -> bool {
    config.cluster_url.scheme_str() == Some("https")
}

/// A client that sends `token`, if there is one, and otherwise the credentials of `config`.
fn build_client(mut config: Config, mut token: Option<RenewableToken>) -> Result<Client, Failure> {
    // Like kubectl, it sends no credentials without TLS. The agent still gets them, through its own TLS connection.
    if !has_tls(&config) {
        token = None;
        config.auth_info.token = None;
        config.auth_info.username = None;
        config.auth_info.auth_provider = None;
    }
    if token.is_some() {
        config.auth_info.token = None;
    }

    let namespace = config.default_namespace.clone();
    let client = http_client(config).map_err(|error| client_build_error(&error))?;
    let authorized = tower::service_fn(move |mut request: Request<Body>| {
        if let Some(token) = &token {
            request.headers_mut().insert(AUTHORIZATION, token.header());
        }
        let client = client.clone();
        async move {
            let response = client.send(request).await?;
            if response.status() == StatusCode::UNAUTHORIZED {
                exec_plugin::expire_credentials();
            }
            Ok::<_, kube::Error>(response)
        }
    });
    Ok(Client::new(authorized, namespace))
}
