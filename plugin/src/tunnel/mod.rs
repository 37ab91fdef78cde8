//! Connects to a cluster's agent with only a kubeconfig: a tunnel through the API server, carrying TLS that terminates
//! in the agent.
//!
//! The tunnel uses the API server's proxy for the agent's Service, which is open to every user who may query the agent,
//! and falls back to a port-forward to its pods. Kubernetes lists a replica as ready for some seconds after it dies or
//! hangs, so the first attempt that completes the TLS handshake is used. The agent's certificate is verified against the
//! CA in the ConfigMap [`AUTHORITY_CONFIG_MAP`].
//! Only then does the user authenticate: with the kubeconfig's client certificate, whose key stays here,
//! or with its token.

pub(crate) mod attempts;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::stream::FuturesUnordered;
use gateway_errors::error_text;
use gateway_findings::shell::ShellCommand;
use gateway_install::{API_PORT, AUTHORITY_CONFIG_MAP, AUTHORITY_KEY, InstallKind, NAME, TUNNEL_PORT};
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use gateway_tls_client::ByteStream;
use hyper::header::{AUTHORIZATION, CONNECTION, HeaderValue, RETRY_AFTER, UPGRADE};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::client::{Body, ConfigExt as _, UpgradeConnectionError};
use kube::{Api, Config};
use tokio::io::AsyncBufReadExt as _;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::ResolvesClientCert;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tonic::metadata::{AsciiMetadataValue, MetadataMap};
use tower::{Layer as _, ServiceExt as _};

use self::attempts::{Attempt, AttemptError, first_success, race, repeat};
use crate::cluster::{Cluster, failure_from_kube_error};
use crate::installation::facts::manager::AgentManager;
use crate::installation::live::{Lookup, list_typed, lookup};
use crate::installation::objects::{API_PORT_NAME, CONTROL_PLANE_SELECTOR, is_from_helm_chart, is_ours};

/// The agent's Service, its port, and the name in its certificate.
const SERVICE: &str = "envoy-gateway";
/// The name of the Service's port [`TUNNEL_PORT`].
const TUNNEL_PORT_NAME: &str = "tunnel";
/// The Role that lets users connect to the agent.
pub(crate) const QUERY_ROLE: &str = "envoy-gateway-ask";
/// The protocol the agent upgrades an HTTP connection to.
const PROTOCOL: &str = "gateway-agent";

/// How long the Service proxy is tried alone.
const HEAD_START: Duration = Duration::from_millis(1500);
/// How long the Service's first port is tried alone.
const PORT_HEAD_START: Duration = Duration::from_millis(150);
/// The time between further attempts through the Service proxy, while none of them gets a response.
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(300);
/// How long connecting may take without `--request-timeout`.
const LONGEST_ATTEMPT: Duration = Duration::from_mins(1);

/// A TLS connection that terminates in the agent.
pub type Tunnel = TlsStream<Box<dyn ByteStream>>;

/// A tunnel to the agent in `namespace`, and the metadata that identifies the caller in each request.
///
/// # Errors
/// When there is no agent, it can't be reached, it rejects the client certificate, or the peer isn't the agent.
pub async fn open(cluster: &Cluster, namespace: &str) -> Result<(Tunnel, MetadataMap), Failure> {
    let ca_pem = read_ca(cluster, namespace).await?;
    let mut config = cluster.config.clone();
    let certificate = match &cluster.agent_token {
        // This token replaces all credentials of the kubeconfig.
        Some(token) => {
            config.auth_info.token = Some(token.clone().into());
            config.auth_info.auth_provider = None;
            config.auth_info.username = None;
            None
        }
        None => match &cluster.credentials_failure {
            Some(failure) => return Err(failure.clone()),
            None => client_certificate(&config)?,
        },
    };
    let has_certificate = certificate.is_some();
    let identity = identity(&config, has_certificate).await?;

    let mut tunnel = connect(cluster, namespace, &connector(&ca_pem, certificate)?).await?;
    if has_certificate && is_certificate_rejected(&mut tunnel).await {
        let failure = Failure::new(
            Exit::Undetermined,
            "the cluster's CA didn't sign your client certificate",
        );
        return Err(failure.caused_by(FailureCause::NotAuthenticated));
    }
    Ok((tunnel, identity))
}

/// Waits for the agent's first message: its HTTP/2 settings, or an alert. In TLS 1.3, the client's handshake ends before
/// the server has checked its certificate, and a request would often see only a closed connection.
async fn is_certificate_rejected(tunnel: &mut Tunnel) -> bool {
    let Err(error) = tunnel.fill_buf().await else {
        return false;
    };
    let cause = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<tokio_rustls::rustls::Error>());
    matches!(cause, Some(tokio_rustls::rustls::Error::AlertReceived(_)))
}

/// A tunnel without credentials, which is enough to get the agent's version.
pub(crate) async fn open_anonymous(cluster: &Cluster, namespace: &str) -> Result<Tunnel, Failure> {
    let ca_pem = read_ca(cluster, namespace).await?;
    connect(cluster, namespace, &connector(&ca_pem, None)?).await
}

/// Connects as a user without `pods/portforward` does, who may use the ports for which `is_allowed` is true.
///
/// # Errors
/// When the agent's CA can't be read.
pub(crate) async fn probe_service(
    cluster: &Cluster,
    namespace: &str,
    is_allowed: &(dyn Fn(&str) -> bool + Sync),
) -> Result<Attempt<()>, Failure> {
    let tls = connector(&read_ca(cluster, namespace).await?, None)?;
    Ok(by_service(cluster, namespace, &tls, is_allowed).await.map(drop))
}

/// How long each way may take. It ends before `--request-timeout` does, so that its cause can be reported.
fn time_limit(cluster: &Cluster) -> Duration {
    match cluster.request_timeout {
        Some(request_timeout) => request_timeout.mul_f32(0.7),
        None => LONGEST_ATTEMPT,
    }
}

fn head_start(cluster: &Cluster) -> Duration {
    HEAD_START.min(time_limit(cluster) / 4)
}

/// A connection to the agent through the Service proxy or, if that fails or is slow, through a port-forward.
async fn connect(cluster: &Cluster, namespace: &str, tls: &TlsConnector) -> Result<Tunnel, Failure> {
    // Both limits start now.
    let limited_forward = timeout(time_limit(cluster), Box::pin(by_port_forward(cluster, namespace, tls)));
    let forward = async {
        limited_forward
            .await
            .unwrap_or_else(|_| Err(AttemptError::Lost("no response".to_owned())))
    };
    let proxy = Box::pin(by_service(cluster, namespace, tls, &|_| true));
    match race(proxy, head_start(cluster), forward).await {
        Ok(tunnel) => Ok(tunnel),
        Err((AttemptError::Untrusted(why), _) | (_, AttemptError::Untrusted(why))) => Err(untrusted(&why)),
        Err((proxy_cause, forward_cause)) => Err(unreachable(namespace, &proxy_cause, &forward_cause)),
    }
}

/// Tries both ports of the Service until a replica completes the TLS handshake. Managed clusters often block `api`.
/// An earlier agent has no `tunnel`, and neither has one that shares its network with a kubelet.
async fn by_service(
    cluster: &Cluster,
    namespace: &str,
    tls: &TlsConnector,
    is_allowed: &(dyn Fn(&str) -> bool + Sync),
) -> Attempt<Tunnel> {
    let not_before = &Mutex::new(Instant::now());
    let by_port = |port: &'static str| async move {
        let target = format!("{SERVICE}:{port}");
        if !is_allowed(&target) {
            return Err(AttemptError::Refused(format!(
                "the Role {QUERY_ROLE} doesn't allow services/proxy for {target}"
            )));
        }
        let attempt = || async { encrypt(by_proxy(cluster, namespace, &target, not_before).await?, tls).await };
        repeat(attempt, head_start(cluster), ATTEMPT_INTERVAL).await
    };
    let both_ports = race(by_port(TUNNEL_PORT_NAME), PORT_HEAD_START, by_port(API_PORT_NAME));
    match timeout(time_limit(cluster), both_ports).await {
        Ok(result) => result.map_err(|(of_tunnel, of_api)| of_tunnel.closer(of_api)),
        Err(_) => Err(AttemptError::Lost(format!(
            "no response; the agent may hang, or a firewall or NetworkPolicy may block the API server from \
             reaching ports {TUNNEL_PORT} and {API_PORT}"
        ))),
    }
}

fn lost(error: impl std::error::Error + 'static) -> AttemptError {
    AttemptError::Lost(error_text(&error))
}

/// The error of a request to the API server. `what` describes the request, such as `list pods`.
pub(crate) fn request_error(what: &str, error: kube::Error) -> AttemptError {
    let is_forbidden = match &error {
        kube::Error::Api(status) => status.code == 403,
        kube::Error::UpgradeConnection(UpgradeConnectionError::ProtocolSwitch(status)) => {
            *status == StatusCode::FORBIDDEN
        }
        _ => false,
    };
    if is_forbidden {
        AttemptError::Forbidden(format!("you may not {what}"))
    } else {
        lost(error)
    }
}

/// The CA that signed the agent's certificate.
async fn read_ca(cluster: &Cluster, namespace: &str) -> Result<String, Failure> {
    let maps: Api<ConfigMap> = Api::namespaced(cluster.client.clone(), namespace);
    let found = maps.get_opt(AUTHORITY_CONFIG_MAP).await;
    let map = found.map_err(|error| unreadable_ca_error(cluster, namespace, &error))?;
    if let Some(ca_pem) = map.and_then(|map| map.data?.remove(AUTHORITY_KEY)) {
        return Ok(ca_pem);
    }

    let deployment = lookup(cluster, InstallKind::Deployment, Some(namespace), NAME).await?;
    let may_have_agent = match &deployment {
        Lookup::Found(deployment) => is_ours(deployment) || is_from_helm_chart(deployment),
        Lookup::Absent => false,
        Lookup::Forbidden => true,
    };
    if may_have_agent {
        let message = format!(
            "the agent's CA isn't published: the ConfigMap {namespace}/{AUTHORITY_CONFIG_MAP} is missing, or has no \
             {AUTHORITY_KEY}"
        );
        let reapply = AgentManager::of(deployment.as_ref()).reapply();
        return Err(Failure::new(Exit::Undetermined, message).hint(format!("recreate it: {reapply}")));
    }
    let message = format!("no agent is installed in namespace {namespace}");
    Err(Failure::new(Exit::Undetermined, message)
        .hint("install it: kubectl gateway install")
        .hint("or pass its namespace: --control-plane-namespace NAMESPACE")
        .hint("or read manifests without an agent: -f manifests/"))
}

fn unreadable_ca_error(cluster: &Cluster, namespace: &str, error: &kube::Error) -> Failure {
    let what = format!("read the ConfigMap {AUTHORITY_CONFIG_MAP} in namespace {namespace}");
    let failure = failure_from_kube_error(&what, error);
    // With impersonation, the refusal may be of the impersonation itself, so the hint about the agent's Role is
    // left out.
    if matches!(error, kube::Error::Api(_)) && cluster.config.auth_info.impersonate.is_none() {
        with_rbac_hint(failure, namespace)
    } else {
        failure
    }
}

fn with_rbac_hint(failure: Failure, namespace: &str) -> Failure {
    failure.hint(format!(
        "the Role {QUERY_ROLE} in namespace {namespace} lets users query the agent; ask an administrator \
         whether that Role exists and is bound to you"
    ))
}

/// A tunnel through the API server's proxy of `target`, which is `SERVICE:PORT`. All attempts share `not_before`, the
/// end of the last `Retry-After`.
async fn by_proxy(
    cluster: &Cluster,
    namespace: &str,
    target: &str,
    not_before: &Mutex<Instant>,
) -> Attempt<Box<dyn ByteStream>> {
    let due = *not_before.lock().unwrap_or_else(PoisonError::into_inner);
    sleep_until(due).await;

    let url = format!("/api/v1/namespaces/{namespace}/services/{target}/proxy/tunnel");
    let request = Request::get(url)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, PROTOCOL)
        .body(Body::empty())
        .map_err(|error| AttemptError::Refused(error.to_string()))?;
    let response = cluster.without_retries.send(request).await.map_err(lost)?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        if let Some(wait) = requested_wait(&response) {
            *not_before.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now() + wait;
            return Err(AttemptError::Lost(format!("status {}", response.status())));
        }
        return Err(proxy_error(response).await);
    }
    let upgraded = hyper::upgrade::on(response).await.map_err(lost)?;
    Ok(Box::new(TokioIo::new(upgraded)))
}

/// The wait in `Retry-After`. Like kubectl, it reads only seconds.
fn requested_wait(response: &Response<Body>) -> Option<Duration> {
    let seconds: u32 = response.headers().get(RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds.into()))
}

/// The error for a response of the Service proxy that isn't an upgrade.
async fn proxy_error(response: Response<Body>) -> AttemptError {
    let status = response.status();
    let why = match status_message(response.into_body()).await {
        Some(message) => message,
        None => format!("status {status}"),
    };

    // The API server has the same status for a Service without endpoints as for an endpoint that refuses.
    let is_of_one_replica = status.is_server_error() && !why.starts_with("no endpoints available");
    if status == StatusCode::FORBIDDEN {
        AttemptError::Forbidden(why)
    } else if is_of_one_replica {
        AttemptError::Lost(why)
    } else {
        AttemptError::Refused(why)
    }
}

/// The message of the Kubernetes Status in `body`. `None` if the body can't be read or is something else.
async fn status_message(body: Body) -> Option<String> {
    let bytes = body.collect_bytes().await.ok()?;
    let status: serde_json::Value = serde_json::from_slice(&bytes).ok()?;
    Some(status.get("message")?.as_str()?.to_owned())
}

/// A tunnel through a forwarded port of the first ready pod that responds.
async fn by_port_forward(cluster: &Cluster, namespace: &str, tls: &TlsConnector) -> Attempt<Tunnel> {
    let pods: Vec<Pod> = list_typed(&cluster.client, namespace, CONTROL_PLANE_SELECTOR)
        .await
        .map_err(|error| request_error(&format!("list pods in namespace {namespace}"), error))?;
    let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);

    let attempts = FuturesUnordered::new();
    for pod in &pods {
        if is_ready(pod)
            && let Some(name) = &pod.metadata.name
        {
            attempts.push(forward_to_pod(&api, name, tls));
        }
    }

    let none_is_ready = match pods.len() {
        0 => "the agent has no pods".to_owned(),
        count => format!("none of its {count} pods is ready"),
    };
    first_success(attempts, AttemptError::Refused(none_is_ready)).await
}

/// A tunnel through a forwarded port of the pod `name`.
async fn forward_to_pod(api: &Api<Pod>, name: &str, tls: &TlsConnector) -> Attempt<Tunnel> {
    let stream = api
        .portforward(name, &[API_PORT])
        .await
        .map_err(|error| request_error(&format!("port-forward to pod {name}"), error))?
        .take_stream(API_PORT);
    let stream = stream.ok_or_else(|| AttemptError::Lost("the port wasn't forwarded".to_owned()))?;
    encrypt(Box::new(stream), tls).await
}

/// Whether a pod is ready and not being deleted.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    let conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let mut ready = conditions.filter(|condition| condition.type_ == "Ready");
    pod.metadata.deletion_timestamp.is_none() && ready.any(|condition| condition.status == "True")
}

fn unreachable(namespace: &str, by_proxy: &AttemptError, by_port_forward: &AttemptError) -> Failure {
    let failure = Failure::new(
        Exit::Undetermined,
        format!("the agent in namespace {namespace} can't be reached"),
    )
    .hint(format!("through its Service: {}", by_proxy.reason()))
    .hint(format!("through its pod: {}", by_port_forward.reason()));
    let check = ShellCommand::new("kubectl gateway check").option("--control-plane-namespace", namespace);
    match (by_proxy, by_port_forward) {
        (AttemptError::Forbidden(_), _) => with_rbac_hint(failure, namespace),
        (_, AttemptError::Forbidden(_)) => failure.hint(format!("ask a cluster administrator to run: {check}")),
        _ => failure.hint(format!("find the cause: {check}")),
    }
}

/// The client certificate of the kubeconfig, if it has one (or its exec plugin gives one).
fn client_certificate(config: &Config) -> Result<Option<Arc<dyn ResolvesClientCert>>, Failure> {
    let tls = config.rustls_client_config().map_err(|error| {
        let message = format!(
            "the credentials of the kubeconfig can't be used: {}",
            error_text(&error)
        );
        Failure::new(Exit::BadInput, message)
    })?;
    let resolver = tls.client_auth_cert_resolver;
    Ok(resolver.has_certs().then_some(resolver))
}

/// The caller's identity: the token, unless there is a client certificate, and the impersonation headers.
async fn identity(config: &Config, has_certificate: bool) -> Result<MetadataMap, Failure> {
    let mut metadata = MetadataMap::new();
    if !has_certificate && let Some(header) = authorization(config).await? {
        let token = header.to_str().map_err(|_| not_plain_text("the token"))?;
        let mut value = metadata_value(token, "the token")?;
        value.set_sensitive(true);
        metadata.insert("authorization", value);
    }

    if let Some(user) = &config.auth_info.impersonate {
        metadata.insert("impersonate-user", metadata_value(user, user)?);
        for group in config.auth_info.impersonate_groups.iter().flatten() {
            metadata.append("impersonate-group", metadata_value(group, group)?);
        }
    }
    Ok(metadata)
}

/// `text` as a value of gRPC metadata. An error message calls it `what`.
fn metadata_value(text: &str, what: &str) -> Result<AsciiMetadataValue, Failure> {
    text.parse().map_err(|_| not_plain_text(what))
}

fn not_plain_text(what: &str) -> Failure {
    Failure::new(Exit::BadInput, format!("{what} can't be sent: it is not plain text"))
}

/// The kubeconfig's bearer token, whether inline, from a file or from an exec plugin.
async fn authorization(config: &Config) -> Result<Option<HeaderValue>, Failure> {
    let failed = |why: String| {
        Failure::new(
            Exit::Undetermined,
            format!("the kubeconfig's user can't be authenticated: {why}"),
        )
    };
    let Some(layer) = config.auth_layer().map_err(|error| failed(error_text(&error)))? else {
        return Ok(None);
    };
    // kube reveals the header only by adding it to a request. This service sends nothing, and responds with the header.
    let echo_header = tower::service_fn(|request: Request<Body>| {
        let header = request.headers().get(AUTHORIZATION).cloned();
        std::future::ready(Ok::<_, tower::BoxError>(Response::new(header)))
    });
    let response = layer.layer(echo_header).oneshot(Request::new(Body::empty())).await;
    let header = response.map_err(|error| failed(error_text(&*error)))?.into_body();

    // A password is never sent to the agent.
    Ok(header.filter(|header| header.to_str().is_ok_and(|header| header.starts_with("Bearer "))))
}

fn untrusted(why: &str) -> Failure {
    Failure::new(
        Exit::Undetermined,
        format!("TLS handshake with the agent failed (wrong server or invalid certificate): {why}"),
    )
    .hint("your credentials were not sent")
    .hint("a cluster administrator can check the certificates: kubectl gateway check")
}

/// The TLS settings that trust only the agent's CA.
fn connector(ca_pem: &str, certificate: Option<Arc<dyn ResolvesClientCert>>) -> Result<TlsConnector, Failure> {
    let mut roots = RootCertStore::empty();
    // An invalid CA certificate isn't trusted, so the handshake fails and reports it.
    let ca_certificates = CertificateDer::pem_slice_iter(ca_pem.as_bytes()).filter_map(Result::ok);
    roots.add_parsable_certificates(ca_certificates);

    let builder = ClientConfig::builder_with_provider(Arc::new(gateway_tls_client::crypto_provider()))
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
async fn encrypt(stream: Box<dyn ByteStream>, tls: &TlsConnector) -> Attempt<Tunnel> {
    let name = ServerName::try_from(SERVICE).map_err(|error| AttemptError::Untrusted(error.to_string()))?;
    tls.connect(name, stream).await.map_err(|error| {
        let cause = error.get_ref();
        let is_tls_error = cause.is_some_and(|cause| cause.is::<tokio_rustls::rustls::Error>());
        if is_tls_error {
            AttemptError::Untrusted(error_text(&error))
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
    use crate::installation::fake_cluster;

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

    #[tokio::test]
    async fn tunnel_without_readable_credentials_fails_with_their_error() {
        let authority = serde_json::json!({"metadata": {}, "data": {AUTHORITY_KEY: ""}});
        let mut cluster = fake_cluster::with_handler(move |_| fake_cluster::response(200, authority.to_string()));
        cluster.credentials_failure = Some(Failure::new(Exit::Undetermined, "the token file is missing"));
        let failure = open(&cluster, "gateway").await.err().unwrap();
        assert!(
            format!("{failure:?}").contains("the token file is missing"),
            "{failure:?}"
        );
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
    async fn alert_after_the_handshake_is_a_rejection_and_data_is_left_unread() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        use tokio_rustls::rustls::ServerConfig;
        use tokio_rustls::rustls::pki_types::PrivateKeyDer;
        use tokio_rustls::rustls::server::WebPkiClientVerifier;

        let agent = rcgen::generate_simple_self_signed([SERVICE.to_owned()]).unwrap();
        let roots = gateway_tls_client::authorities(agent.cert.pem().as_bytes()).unwrap();
        let provider = Arc::new(gateway_tls_client::crypto_provider());
        let strict = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
            .build()
            .unwrap();
        for (verifier, is_rejected) in [(strict, true), (WebPkiClientVerifier::no_client_auth(), false)] {
            let key = PrivateKeyDer::Pkcs8(agent.signing_key.serialize_der().into());
            let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_safe_default_protocol_versions()
                .unwrap()
                .with_client_cert_verifier(verifier);
            let server = builder.with_single_cert(vec![agent.cert.der().clone()], key).unwrap();
            let (ours, theirs) = tokio::io::duplex(1 << 16);
            let accepting = tokio_rustls::TlsAcceptor::from(Arc::new(server)).accept(theirs);
            tokio::spawn(async { accepting.await?.write_u8(7).await });

            let tls = connector(&agent.cert.pem(), None).unwrap();
            let mut tunnel = encrypt(Box::new(ours), &tls).await.unwrap();
            assert_eq!(is_certificate_rejected(&mut tunnel).await, is_rejected);
            assert_eq!(tunnel.read_u8().await.ok(), (!is_rejected).then_some(7));
        }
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
