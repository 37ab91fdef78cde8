//! Connects to a cluster's agent with only a kubeconfig: a tunnel through the API server, carrying TLS that terminates
//! in the agent.
//!
//! The tunnel uses the API server's proxy for the agent's Service, which is open to every user who may query the agent,
//! and falls back to a port-forward to its pods. Kubernetes lists a replica as ready for some seconds after it dies or
//! hangs, so the first attempt that completes the TLS handshake is used. The agent's certificate is verified against the
//! CA in the ConfigMap [`CA_CONFIG_MAP`].
//! Only then does the user authenticate: with the kubeconfig's client certificate, whose key stays here,
//! or with its token.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_shared::install::{AUTHORITY_CONFIG_MAP, AUTHORITY_KEY};
use gateway_shared::reports::shell::ShellCommand;
use hyper::header::{AUTHORIZATION, CONNECTION, HeaderValue, UPGRADE};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::client::{Body, ConfigExt as _};
use kube::{Api, Config};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::ResolvesClientCert;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tonic::metadata::{MetadataMap, MetadataValue};
use tower::{Layer as _, ServiceExt as _};

use crate::cluster::{Cluster, error_chain, failure_from_kube_error};
use crate::exit::{Exit, Failure};
use crate::installation::live::list_typed;
use crate::installation::objects::{API_PORT_NAME, CONTROL_PLANE_SELECTOR};

/// The agent's Service, its port, and the name in its certificate.
const SERVICE: &str = "envoy-gateway";
/// The name of the API's port in the Service, and its number in the pod.
const PORT: (&str, u16) = (API_PORT_NAME, 19010);
/// The protocol the agent upgrades an HTTP connection to.
const PROTOCOL: &str = "gateway-agent";
/// The ConfigMap with the agent's CA certificate, and the data key it is under.
const CA_CONFIG_MAP: (&str, &str) = (AUTHORITY_CONFIG_MAP, AUTHORITY_KEY);

/// How long the Service proxy is tried alone.
const HEAD_START: Duration = Duration::from_millis(1500);
/// The time between further attempts through the Service proxy, while none of them gets a response.
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(300);
/// How often the Service proxy is tried. The API server chooses a replica at random each time.
const MAX_ATTEMPTS: usize = 16;
/// How long connecting may take without `--request-timeout`.
const LONGEST_ATTEMPT: Duration = Duration::from_mins(1);

/// The hint for credentials that the API server accepts and the agent doesn't.
pub(crate) const USE_AGENT_TOKEN: &str =
    "pass a token that the cluster issued: --agent-token \"$(kubectl create token SERVICE_ACCOUNT)\"";

/// A bidirectional byte stream.
pub trait Bidirectional: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Bidirectional for S {}

/// A TLS connection that terminates in the agent.
pub type Tunnel = TlsStream<Box<dyn Bidirectional>>;

/// Why an attempt to connect failed.
#[derive(Debug)]
enum AttemptError {
    /// The API server won't connect to any replica.
    Refused(String),
    /// This replica didn't take the connection, or closed it. Another one may work.
    Lost(String),
    /// The peer isn't the agent, or its certificate is invalid.
    Untrusted(String),
}

type Attempt<T = Tunnel> = Result<T, AttemptError>;

/// A tunnel to the agent in `namespace`, and the metadata that identifies the caller in each request.
///
/// # Errors
/// When there is no agent, it can't be reached, or the peer isn't the agent.
pub async fn open(cluster: &Cluster, namespace: &str) -> Result<(Tunnel, MetadataMap), Failure> {
    let ca_pem = read_ca(cluster, namespace).await?;
    let certificate = if cluster.agent_token.is_some() {
        None
    } else {
        client_certificate(&cluster.config)?
    };
    let mut config = cluster.config.clone();
    if let Some(token) = &cluster.agent_token {
        let user = &mut config.auth_info;
        (user.token, user.auth_provider, user.username) = (Some(token.clone().into()), None, None);
    }
    let identity = identity(&config, certificate.is_some()).await?;
    let tunnel = connect(cluster, namespace, &connector(&ca_pem, certificate)?).await?;
    Ok((tunnel, identity))
}

/// A connection to the agent through the Service proxy or, if that fails or is slow, through a port-forward.
async fn connect(cluster: &Cluster, namespace: &str, tls: &TlsConnector) -> Result<Tunnel, Failure> {
    // Both ways end before `--request-timeout` does, so that their causes can be reported.
    let limit = cluster
        .request_timeout
        .map_or(LONGEST_ATTEMPT, |limit| limit.mul_f32(0.7));
    let head_start = HEAD_START.min(limit / 4);
    let (failed, has_failed) = oneshot::channel::<()>();
    let mut proxy = pin!(async {
        let _failed = failed;
        let attempt = || async { encrypt(by_proxy(cluster, namespace).await?, tls).await };
        timeout(limit, repeat(attempt, head_start, ATTEMPT_INTERVAL))
            .await
            .unwrap_or_else(|_| {
                Err(AttemptError::Lost(format!(
                    "no response; the agent may hang, or a firewall or NetworkPolicy may block the API server from \
                 reaching port {}",
                    PORT.1
                )))
            })
    });
    let mut forward = pin!(async {
        let forward = async {
            drop(timeout(head_start, has_failed).await);
            by_port_forward(cluster, namespace, tls).await
        };
        timeout(limit, forward)
            .await
            .unwrap_or_else(|_| Err(AttemptError::Lost("no response".to_owned())))
    });
    let by_proxy_and_forward = tokio::select! {
        first = &mut proxy => match tunnel_or_cause(first)? {
            Ok(tunnel) => Ok(tunnel),
            Err(first) => tunnel_or_cause(forward.await)?.map_err(|second| (first, second)),
        },
        second = &mut forward => match tunnel_or_cause(second)? {
            Ok(tunnel) => Ok(tunnel),
            Err(second) => tunnel_or_cause(proxy.await)?.map_err(|first| (first, second)),
        },
    };
    by_proxy_and_forward.map_err(|(first, second)| unreachable(namespace, &first, &second))
}

/// The tunnel, or why there is none. Fails if another way isn't worth trying.
fn tunnel_or_cause(attempt: Attempt) -> Result<Result<Tunnel, String>, Failure> {
    match attempt {
        Ok(tunnel) => Ok(Ok(tunnel)),
        Err(AttemptError::Refused(why) | AttemptError::Lost(why)) => Ok(Err(why)),
        Err(AttemptError::Untrusted(why)) => Err(untrusted(&why)),
    }
}

/// Starts another attempt whenever one is lost or slow. A slow one keeps running. The first is slow after
/// `head_start`, and those after it are slow after `interval`.
async fn repeat<T, A: Future<Output = Attempt<T>>>(
    mut attempt: impl FnMut() -> A,
    head_start: Duration,
    interval: Duration,
) -> Attempt<T> {
    let mut running = FuturesUnordered::from_iter([attempt()]);
    let mut pause = head_start;
    for _ in 1..MAX_ATTEMPTS {
        match timeout(pause, running.next()).await {
            Ok(Some(Err(AttemptError::Lost(_))) | None) => {}
            Ok(Some(Err(refusal @ AttemptError::Refused(_)))) => return first_success(running, refusal).await,
            Ok(Some(result)) => return result,
            Err(_) => pause = interval,
        }
        running.push(attempt());
    }
    first_success(running, AttemptError::Lost("no response".to_owned())).await
}

/// The first of the `running` attempts that succeeds, or else the last error, which is `error` if none is running.
async fn first_success<T>(
    mut running: FuturesUnordered<impl Future<Output = Attempt<T>>>,
    mut error: AttemptError,
) -> Attempt<T> {
    while let Some(result) = running.next().await {
        match result {
            Ok(_) | Err(AttemptError::Untrusted(_)) => return result,
            Err(last) => error = last,
        }
    }
    Err(error)
}

fn lost(error: impl std::error::Error) -> AttemptError {
    AttemptError::Lost(error_chain(&error))
}

/// The CA that signed the agent's certificate.
async fn read_ca(cluster: &Cluster, namespace: &str) -> Result<String, Failure> {
    let maps: Api<ConfigMap> = Api::namespaced(cluster.client.clone(), namespace);
    let what = format!("read the ConfigMap {} in namespace {namespace}", CA_CONFIG_MAP.0);
    match maps.get_opt(CA_CONFIG_MAP.0).await {
        Ok(Some(map)) => map.data.unwrap_or_default().remove(CA_CONFIG_MAP.1).ok_or_else(|| {
            Failure::new(
                Exit::Undetermined,
                format!(
                    "the ConfigMap {namespace}/{} has no {}",
                    CA_CONFIG_MAP.0, CA_CONFIG_MAP.1
                ),
            )
            .hint("recreate it: kubectl gateway upgrade")
        }),
        Ok(None) => Err(Failure::new(
            Exit::Undetermined,
            format!("no agent is installed in namespace {namespace}"),
        )
        .hint("install it: kubectl gateway install")
        .hint("or pass its namespace: --control-plane-namespace NAMESPACE")
        .hint("or read manifests without an agent: -f manifests/")),
        // With impersonation, the refusal may be of the impersonation itself, so the hint about the agent's Role is
        // left out.
        Err(error @ kube::Error::Api(_)) if cluster.config.auth_info.impersonate.is_none() => {
            Err(with_rbac_hint(failure_from_kube_error(&what, &error), namespace))
        }
        Err(error) => Err(failure_from_kube_error(&what, &error)),
    }
}

fn with_rbac_hint(failure: Failure, namespace: &str) -> Failure {
    failure.hint(format!(
        "`kubectl gateway install` lets every user query the agent (Role envoy-gateway-ask in namespace \
         {namespace}); ask an administrator whether that Role exists"
    ))
}

/// A tunnel through the API server's proxy of the Service.
async fn by_proxy(cluster: &Cluster, namespace: &str) -> Attempt<Box<dyn Bidirectional>> {
    let url = format!(
        "/api/v1/namespaces/{namespace}/services/{SERVICE}:{}/proxy/tunnel",
        PORT.0
    );
    let request = Request::get(url)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, PROTOCOL)
        .body(Body::empty())
        .map_err(|error| AttemptError::Refused(error.to_string()))?;
    let answer = cluster.without_retries.send(request).await.map_err(lost)?;
    let status = answer.status();
    if status != StatusCode::SWITCHING_PROTOCOLS {
        let text = answer.into_body().collect_bytes().await.unwrap_or_default();
        let body: Option<serde_json::Value> = serde_json::from_slice(&text).ok();
        let message = body.as_ref().and_then(|body| body.get("message")?.as_str());
        let why = message.map_or_else(|| format!("status {status}"), str::to_owned);
        // The API server has the same status for a Service without endpoints as for an endpoint that refuses.
        let is_of_replica = status.is_server_error() && !why.starts_with("no endpoints available");
        return Err(if is_of_replica {
            AttemptError::Lost(why)
        } else {
            AttemptError::Refused(why)
        });
    }
    let upgraded = hyper::upgrade::on(answer).await.map_err(lost)?;
    Ok(Box::new(TokioIo::new(upgraded)))
}

/// A tunnel through a forwarded port of the first ready pod that responds.
async fn by_port_forward(cluster: &Cluster, namespace: &str, tls: &TlsConnector) -> Attempt {
    let found: Vec<Pod> = list_typed(&cluster.client, namespace, CONTROL_PLANE_SELECTOR)
        .await
        .map_err(lost)?;
    let pods: &Api<Pod> = &Api::namespaced(cluster.client.clone(), namespace);
    let ready = found
        .iter()
        .filter(|pod| is_ready(pod))
        .filter_map(|pod| pod.metadata.name.as_deref());
    let attempts = ready.map(|name| async move {
        let stream = pods
            .portforward(name, &[PORT.1])
            .await
            .map_err(lost)?
            .take_stream(PORT.1);
        let stream = stream.ok_or_else(|| AttemptError::Lost("the port wasn't forwarded".to_owned()))?;
        encrypt(Box::new(stream), tls).await
    });
    let none_is_ready = match found.len() {
        0 => "the agent has no pods".to_owned(),
        some => format!("none of its {some} pods is ready"),
    };
    first_success(attempts.collect(), AttemptError::Refused(none_is_ready)).await
}

/// Whether a pod is ready and not being deleted.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    let conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let mut ready = conditions.filter(|condition| condition.type_ == "Ready");
    pod.metadata.deletion_timestamp.is_none() && ready.any(|condition| condition.status == "True")
}

fn unreachable(namespace: &str, by_proxy: &str, by_port_forward: &str) -> Failure {
    let failure = Failure::new(
        Exit::Undetermined,
        format!("the agent in namespace {namespace} can't be reached"),
    )
    .hint(format!("through its Service: {by_proxy}"))
    .hint(format!("through its pod: {by_port_forward}"));
    if by_proxy.contains("forbidden") {
        return with_rbac_hint(failure, namespace);
    }
    let pods = ShellCommand::new("kubectl get pods")
        .namespace(namespace)
        .words("-l")
        .words(CONTROL_PLANE_SELECTOR);
    failure.hint(format!("check its pods: {pods}"))
}

/// The client certificate of the kubeconfig, if it has one (or its exec plugin gives one).
fn client_certificate(config: &Config) -> Result<Option<Arc<dyn ResolvesClientCert>>, Failure> {
    let made = config.rustls_client_config().map_err(|error| {
        Failure::new(
            Exit::BadInput,
            format!(
                "the credentials of the kubeconfig can't be used: {}",
                error_chain(&error)
            ),
        )
    })?;
    Ok(Some(made.client_auth_cert_resolver).filter(|resolver| resolver.has_certs()))
}

/// The caller's identity: the token, unless there is a client certificate, and the impersonation headers.
async fn identity(config: &Config, has_certificate: bool) -> Result<MetadataMap, Failure> {
    let mut metadata = MetadataMap::new();
    let unreadable = |what: &str| Failure::new(Exit::BadInput, format!("{what} can't be sent: it is not plain text"));
    if !has_certificate && let Some(token) = authorization(config).await? {
        let token = token
            .to_str()
            .ok()
            .and_then(|token| token.parse::<MetadataValue<_>>().ok());
        let mut value = token.ok_or_else(|| unreadable("the token"))?;
        value.set_sensitive(true);
        metadata.insert("authorization", value);
    }
    let plain = |text: &String| -> Result<MetadataValue<_>, Failure> { text.parse().map_err(|_| unreadable(text)) };
    if let Some(user) = &config.auth_info.impersonate {
        metadata.insert("impersonate-user", plain(user)?);
        for group in config.auth_info.impersonate_groups.iter().flatten() {
            metadata.append("impersonate-group", plain(group)?);
        }
    }
    Ok(metadata)
}

/// The kubeconfig's bearer token, whether inline, from a file or from an exec plugin.
async fn authorization(config: &Config) -> Result<Option<HeaderValue>, Failure> {
    let failed = |why: String| {
        Failure::new(
            Exit::Undetermined,
            format!("the kubeconfig's user can't be authenticated: {why}"),
        )
    };
    let Some(layer) = config.auth_layer().map_err(|error| failed(error_chain(&error)))? else {
        return Ok(None);
    };
    let read = tower::service_fn(|request: Request<Body>| {
        let header = request.headers().get(AUTHORIZATION).cloned();
        std::future::ready(Ok::<_, tower::BoxError>(Response::new(header)))
    });
    let answer = layer.layer(read).oneshot(Request::new(Body::empty())).await;
    let header = answer.map_err(|error| failed(error.to_string()))?.into_body();
    Ok(header.filter(|header| header.to_str().is_ok_and(|header| header.starts_with("Bearer "))))
}

fn untrusted(why: &str) -> Failure {
    Failure::new(
        Exit::Undetermined,
        format!("TLS handshake with the agent failed (wrong server or invalid certificate): {why}"),
    )
    .hint("your credentials were not sent")
    .hint("check the certificates: kubectl gateway upgrade creates missing ones")
}

/// The TLS settings that trust only the agent's CA.
fn connector(ca_pem: &str, certificate: Option<Arc<dyn ResolvesClientCert>>) -> Result<TlsConnector, Failure> {
    let mut roots = RootCertStore::empty();
    let known = CertificateDer::pem_slice_iter(ca_pem.as_bytes()).filter_map(Result::ok);
    roots.add_parsable_certificates(known);
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| untrusted(&error.to_string()))?
        .with_root_certificates(roots);
    let mut config = match certificate {
        Some(resolver) => builder.with_client_cert_resolver(resolver),
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Starts TLS to the agent, whose certificate is verified first.
async fn encrypt(stream: Box<dyn Bidirectional>, tls: &TlsConnector) -> Attempt {
    let name = ServerName::try_from(SERVICE).map_err(|error| AttemptError::Untrusted(error.to_string()))?;
    tls.connect(name, stream).await.map_err(|error| {
        if error
            .get_ref()
            .is_some_and(|cause| cause.is::<tokio_rustls::rustls::Error>())
        {
            AttemptError::Untrusted(error.to_string())
        } else {
            AttemptError::Lost(format!(
                "the connection closed before the agent responded ({})",
                error.kind()
            ))
        }
    })
}

#[cfg(test)]
mod tests {
    use kube::config::{KubeConfigOptions, Kubeconfig};

    use super::*;

    async fn config(user: &str) -> Config {
        let text = format!(
            "{{apiVersion: v1, kind: Config, current-context: c, clusters: [{{name: k, cluster: {{server: 'https://k'}}}}], \
             contexts: [{{name: c, context: {{cluster: k, user: u}}}}], users: [{{name: u, user: {user}}}]}}"
        );
        let kubeconfig = Kubeconfig::from_yaml(&text).unwrap();
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default())
            .await
            .unwrap()
    }

    async fn sent(user: &str, has_certificate: bool) -> Vec<String> {
        let metadata = identity(&config(user).await, has_certificate).await.unwrap();
        let mut lines: Vec<String> = metadata
            .into_headers()
            .iter()
            .map(|(k, v)| format!("{k}: {v:?}"))
            .collect();
        lines.sort();
        lines
    }

    #[tokio::test]
    async fn closed_connection_is_lost_and_only_a_tls_error_is_untrusted() {
        use tokio::io::AsyncWriteExt as _;
        let handshake = async |reply: &[u8]| {
            let (ours, mut theirs) = tokio::io::duplex(1 << 16);
            theirs.write_all(reply).await.unwrap();
            theirs.shutdown().await.unwrap();
            encrypt(Box::new(ours), &connector("", None).unwrap()).await.map(drop)
        };
        assert!(matches!(handshake(b"").await, Err(AttemptError::Lost(_))));
        assert!(matches!(
            handshake(b"HTTP/1.1 400 Bad Request").await,
            Err(AttemptError::Untrusted(_))
        ));
    }

    #[tokio::test]
    async fn attempt_is_repeated_after_a_lost_or_hanging_one_but_not_after_a_refusal() {
        let run = async |outcomes: &[&'static str]| {
            let mut started = 0;
            let attempt = || {
                let outcome = outcomes[started.min(outcomes.len() - 1)];
                started += 1;
                async move {
                    match outcome {
                        "hangs" => std::future::pending().await,
                        "lost" => Err(AttemptError::Lost(String::new())),
                        "refused" => Err(AttemptError::Refused(String::new())),
                        _ => Ok(()),
                    }
                }
            };
            let is_ok = repeat(attempt, Duration::ZERO, Duration::ZERO).await.is_ok();
            (is_ok, started)
        };
        assert_eq!(run(&["hangs", "lost", "hangs", "works"]).await, (true, 4));
        assert_eq!(run(&["refused", "works"]).await, (false, 1));
        assert_eq!(run(&["lost"]).await, (false, MAX_ATTEMPTS));
    }

    #[tokio::test]
    async fn bearer_token_is_sent_only_without_client_certificate() {
        assert_eq!(sent("{token: t}", false).await, ["authorization: Sensitive"]);
        assert_eq!(sent("{token: t}", true).await, [""; 0]);
        assert_eq!(
            sent("{username: u, password: p}", false).await,
            [""; 0],
            "a password is nobody else's business"
        );
        let exec = "{exec: {apiVersion: client.authentication.k8s.io/v1, command: sh, interactiveMode: Never, args: [-c, \
                    'echo \"{\\\"kind\\\":\\\"ExecCredential\\\",\\\"status\\\":{\\\"token\\\":\\\"x\\\"}}\"']}}";
        assert_eq!(sent(exec, false).await.len(), 1);
    }

    #[tokio::test]
    async fn impersonated_user_and_groups_are_sent_as_metadata() {
        let mut config = config("{}").await;
        config.auth_info.impersonate = Some("eve".to_owned());
        config.auth_info.impersonate_groups = Some(vec!["a".to_owned(), "b".to_owned()]);
        let metadata = identity(&config, true).await.unwrap();
        assert_eq!(metadata.get("impersonate-user").unwrap(), "eve");
        assert_eq!(metadata.get_all("impersonate-group").iter().count(), 2);
    }
}
