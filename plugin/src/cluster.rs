//! Builds a Kubernetes client from a kubeconfig and the flags that override it.

use std::error::Error;
use std::ffi::OsString;
use std::future::Future;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::time::Duration;

use gateway_findings::query::ExplainKind;
use gateway_ir::values::http_proxy::HttpProxies;
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Request, Uri};
use hyper_util::client::legacy;
use kube::api::{ApiResource, DynamicObject};
use kube::client::{AuthError, Body, ClientBuilder};
use kube::config::{AuthInfo, ExecConfig, KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Api, Client, Config};
use tokio_rustls::rustls::{self, CertificateError};
use tower::util::MapRequestLayer;

use crate::args::connection::ConnectionFlags;
use crate::credentials;

/// The longest wait for the first byte of a connection to the API server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster, as one user sees it.
#[derive(Clone)]
pub struct Cluster {
    /// The API server client.
    pub client: Client,
    /// The same without retries, for a request that has a fallback.
    pub without_retries: Client,
    /// The token to show the agent instead of the credentials in `config`.
    pub agent_token: Option<String>,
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
        let mut config = configuration(connection, &KubeconfigLocations::from_environment()).await?;
        let plugin = credentials::resolve(&mut config.auth_info)?;

        let mut config_without_retries = config.clone();
        config_without_retries.default_retry = false;

        let request_timeout = if connection.request_timeout.is_zero() {
            None
        } else {
            Some(connection.request_timeout)
        };
        Ok(Self {
            client: build_client(config.clone(), plugin.clone())?,
            without_retries: build_client(config_without_retries, plugin)?,
            agent_token: connection.agent_token.clone(),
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

/// A client that takes its token from `plugin`, if there is one, and otherwise its credentials from `config`.
fn build_client(mut config: Config, plugin: Option<ExecConfig>) -> Result<Client, Failure> {
    if plugin.is_some() {
        config.auth_info.token = None;
    }
    let authorize = MapRequestLayer::new(move |mut request: Request<Body>| {
        if let Some(plugin) = &plugin
            && let Some(header) = authorization_header(plugin)
        {
            request.headers_mut().insert(AUTHORIZATION, header);
        }
        request
    });

    let builder = ClientBuilder::try_from(config).map_err(|error| client_build_error(&error))?;
    Ok(builder.with_layer(&authorize).build())
}

/// The `Authorization` header with the current token of a credential plugin.
fn authorization_header(plugin: &ExecConfig) -> Option<HeaderValue> {
    let token = credentials::token(plugin)?;
    // The API server couldn't accept a token that isn't valid in a header either.
    let mut header = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
    header.set_sensitive(true);
    Some(header)
}

/// The failure for a configuration that kube can't build a client from.
fn client_build_error(error: &kube::Error) -> Failure {
    let why = error_chain(error);
    if !why.contains("UnsupportedCertVersion") {
        return unusable(&why);
    }
    unusable("its client certificate is an X.509 version 1 certificate, and only version 3 is supported")
        .hint("use a token instead: --token \"$(kubectl create token SERVICE_ACCOUNT)\"")
        .hint("or have a new certificate issued through a CertificateSigningRequest")
}

/// The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select for `url`.
///
/// # Errors
/// When the proxy's URL is invalid.
pub fn proxy_for(url: &Uri) -> Result<Option<Uri>, Failure> {
    let proxies = HttpProxies::from_variables(|name| std::env::var(name).ok());
    let proxy = proxies.select(
        url.scheme_str().unwrap_or_default(),
        url.host().unwrap_or_default(),
        url.port_u16(),
    );
    let invalid = |error| {
        Failure::new(
            Exit::BadInput,
            format!("HTTPS_PROXY or HTTP_PROXY is not a URL: {error}"),
        )
    };
    proxy.map(str::parse::<Uri>).transpose().map_err(invalid)
}

/// Whether a cluster is configured: by flags, by a kubeconfig in a default location, or by running in a pod.
pub fn is_configured(connection: &ConnectionFlags) -> bool {
    connection.names_a_cluster() || KubeconfigLocations::from_environment().has_any()
}

/// Runs `work`, which talks to a cluster, on a new runtime.
///
/// # Errors
/// When the runtime can't be started, or `work` fails.
pub fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let mut outcome = None;
    run(pin!(async { outcome = Some(work.await) }))?;
    outcome.unwrap_or_else(|| {
        Err(Failure::new(
            Exit::Undetermined,
            "internal error: the command ended without a result",
        ))
    })
}

/// Runs `work` to completion. Not generic, because a copy for each future type costs half a megabyte.
fn run(work: Pin<&mut dyn Future<Output = ()>>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let no_network = |error| Failure::new(Exit::Undetermined, format!("can't start the I/O runtime: {error}"));
    runtime.map_err(no_network)?.block_on(work);
    Ok(())
}

/// Turns a failed API server request into a failure. `what` describes the request, such as `list pods in default`.
pub fn failure_from_kube_error(what: &str, error: &kube::Error) -> Failure {
    match error {
        kube::Error::Api(status) if status.code == 401 => Failure::new(
            Exit::Undetermined,
            format!("the API server can't authenticate you: {}", status.message),
        )
        .hint("log in again, or choose another user: --context, --user"),
        kube::Error::Api(status) if status.code == 403 => Failure::forbidden(what, &status.message),
        kube::Error::Api(status) => {
            let failure = Failure::new(Exit::Undetermined, format!("can't {what}: {}", status.message));
            if status.code == 404 {
                failure.caused_by(FailureCause::NotFound)
            } else {
                failure
            }
        }
        other => Failure::new(
            Exit::Undetermined,
            format!("the API server can't be reached: {}", error_chain(other)),
        )
        .hint("check the cluster with `kubectl config get-contexts`, or choose another one with --context"),
    }
}

/// An error and its causes on one line, without repetitions. Use it instead of `Display`, which prints Rust's debug
/// format for the errors of kube, tonic and rustls.
pub fn error_chain(error: &(dyn Error + 'static)) -> String {
    if let Some(text) = library_error_text(error) {
        return text;
    }
    let text = match error.downcast_ref::<tonic::Status>() {
        Some(status) if status.message().is_empty() => status.code().description().to_owned(),
        Some(status) => status.message().to_owned(),
        None => error.to_string(),
    };
    let Some(cause) = error.source() else {
        return text;
    };

    // Many errors quote their cause.
    let quoted = cause.to_string();
    if text.contains(&quoted) {
        text.replacen(&quoted, &error_chain(cause), 1)
    } else {
        format!("{text}: {}", error_chain(cause))
    }
}

/// The text of an error whose own text is of no use; `None` for any other.
fn library_error_text(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(wrapper) = error.downcast_ref::<std::io::Error>() {
        return Some(error_chain(wrapper.get_ref()?));
    }
    if let Some(rustls::Error::InvalidCertificate(fault)) = error.downcast_ref::<rustls::Error>() {
        return certificate_fault_text(fault);
    }
    if let Some(AuthError::AuthExecRun { out, .. }) = error.downcast_ref::<AuthError>() {
        let stderr = String::from_utf8_lossy(&out.stderr);
        return Some(format!(
            "the credential plugin failed ({}): {}",
            out.status,
            stderr.trim()
        ));
    }
    if error.is::<legacy::Error>() {
        return Some(error_chain(error.source()?));
    }
    match error.downcast_ref::<kube::Error>()? {
        kube::Error::Api(status) if status.message.is_empty() => {
            Some(format!("the API server returned status {}", status.code))
        }
        kube::Error::Api(status) => Some(status.message.clone()),
        kube::Error::Service(_) | kube::Error::HyperError(_) => Some(error_chain(error.source()?)),
        _ => None,
    }
}

fn certificate_fault_text(fault: &CertificateError) -> Option<String> {
    match fault {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            Some("the server's certificate is signed by an untrusted CA".to_owned())
        }
        CertificateError::NotValidForNameContext { expected, .. } => Some(format!(
            "the server's certificate is not valid for {}",
            expected.to_str()
        )),
        CertificateError::Other(reason) => Some(format!("the certificate is invalid: {reason}")),
        _ => None,
    }
}

/// Where a kubeconfig may be when no flag names one.
#[derive(Clone, Debug, Default)]
struct KubeconfigLocations {
    /// `KUBECONFIG`: a list of files.
    variable: Option<OsString>,
    /// `~/.kube/config`.
    home: Option<PathBuf>,
    /// Whether we run in a pod with a service account.
    in_pod: bool,
}

impl KubeconfigLocations {
    fn from_environment() -> Self {
        let home = std::env::home_dir().map(|home| home.join(".kube").join("config"));
        Self {
            variable: std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()),
            home,
            in_pod: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
        }
    }

    /// The files that exist. Like kubectl, skips entries of `KUBECONFIG` that don't.
    fn files(&self) -> Vec<PathBuf> {
        match &self.variable {
            Some(list) => std::env::split_paths(list).filter(|path| path.is_file()).collect(),
            None => self.home.iter().filter(|path| path.is_file()).cloned().collect(),
        }
    }

    fn has_any(&self) -> bool {
        self.in_pod || !self.files().is_empty()
    }
}

/// The configuration of the client: that of the kubeconfig or of the pod, with the flags applied.
async fn configuration(connection: &ConnectionFlags, places: &KubeconfigLocations) -> Result<Config, Failure> {
    let ConnectionFlags {
        kubeconfig,
        context,
        cluster,
        user,
        token,
        agent_token: _,
        as_user,
        as_group,
        request_timeout: _,
    } = connection;

    let files = match kubeconfig {
        Some(path) => vec![path.clone()],
        None => places.files(),
    };
    let mut config = if !files.is_empty() {
        let options = KubeConfigOptions {
            context: context.clone(),
            cluster: cluster.clone(),
            user: user.clone(),
        };
        configuration_from_files(&files, &options).await?
    } else if places.in_pod {
        Config::incluster().map_err(|error| unusable(&error_chain(&error)))?
    } else {
        return Err(no_kubeconfig_error(places));
    };

    if let Some(token) = token {
        replace_credentials(&mut config.auth_info, token);
    }
    if let Some(as_user) = as_user {
        config.auth_info.impersonate = Some(as_user.clone());
        config.auth_info.impersonate_groups = if as_group.is_empty() {
            None
        } else {
            Some(as_group.clone())
        };
    }
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    Ok(config)
}

/// The configuration that `options` select in the kubeconfig `files`.
async fn configuration_from_files(files: &[PathBuf], options: &KubeConfigOptions) -> Result<Config, Failure> {
    let kubeconfig = read_and_merge(files)?;
    let context_names: Vec<String> = kubeconfig.contexts.iter().map(|context| context.name.clone()).collect();
    let configured_proxy = proxy_url(&kubeconfig, options);
    let mut config = Config::from_custom_kubeconfig(kubeconfig, options)
        .await
        .map_err(|error| kubeconfig_error(&error, &context_names))?;

    // The proxy is chosen here, because kube matches `NO_PROXY` against the proxy's URL instead of the server's.
    config.proxy_url = match configured_proxy {
        Some(url) => {
            let url = url.parse::<Uri>();
            Some(url.map_err(|error| unusable(&format!("proxy-url is not a URL: {error}")))?)
        }
        None => proxy_for(&config.cluster_url)?,
    };
    Ok(config)
}

/// Replaces all credentials of `user` with `token`. Its impersonation settings are kept.
fn replace_credentials(user: &mut AuthInfo, token: &str) {
    let replaced = std::mem::take(user);
    user.token = Some(token.to_owned().into());
    user.impersonate = replaced.impersonate;
    user.impersonate_groups = replaced.impersonate_groups;
}

/// The `proxy-url` of the cluster that `options` select.
fn proxy_url(kubeconfig: &Kubeconfig, options: &KubeConfigOptions) -> Option<String> {
    let name = selected_cluster_name(kubeconfig, options)?;
    let entry = kubeconfig.clusters.iter().find(|cluster| cluster.name == name)?;
    let url = entry.cluster.as_ref()?.proxy_url.clone();
    url.filter(|url| !url.is_empty())
}

/// The cluster that `--cluster` names, or else that of the selected context.
fn selected_cluster_name<'a>(kubeconfig: &'a Kubeconfig, options: &'a KubeConfigOptions) -> Option<&'a str> {
    if let Some(name) = &options.cluster {
        return Some(name);
    }
    let context_name = options.context.as_ref().or(kubeconfig.current_context.as_ref())?;
    let entry = kubeconfig
        .contexts
        .iter()
        .find(|context| context.name == *context_name)?;
    Some(&entry.context.as_ref()?.cluster)
}

/// Merges the files into one kubeconfig. The first file to set a value wins.
fn read_and_merge(files: &[PathBuf]) -> Result<Kubeconfig, Failure> {
    let mut merged = Kubeconfig::default();
    for path in files {
        let next = Kubeconfig::read_from(path).map_err(|error| unreadable(path, &error))?;
        merged = merged.merge(next).map_err(|error| unreadable(path, &error))?;
    }
    Ok(merged)
}

fn unreadable(path: &Path, error: &KubeconfigError) -> Failure {
    Failure::new(
        Exit::BadInput,
        format!(
            "the kubeconfig {} can't be read: {}",
            path.display(),
            error_chain(error)
        ),
    )
}

fn unusable(why: &str) -> Failure {
    Failure::new(Exit::BadInput, format!("the kubeconfig can't be used: {why}"))
}

fn no_kubeconfig_error(places: &KubeconfigLocations) -> Failure {
    let looked = match &places.variable {
        Some(list) => format!("KUBECONFIG is set to {}, which doesn't exist", list.to_string_lossy()),
        None => "~/.kube/config doesn't exist, and KUBECONFIG is not set".to_owned(),
    };
    Failure::usage(format!("no kubeconfig: {looked}"))
        .hint("pass one: --kubeconfig FILE")
        .hint("or read manifests without a cluster: -f manifests/")
}

fn kubeconfig_error(error: &KubeconfigError, context_names: &[String]) -> Failure {
    let available_contexts = if context_names.is_empty() {
        "the kubeconfig has no contexts".to_owned()
    } else {
        format!("available contexts: {}", context_names.join(", "))
    };
    match error {
        KubeconfigError::CurrentContextNotSet => Failure::usage("the kubeconfig has no current context")
            .hint(available_contexts)
            .hint("choose: --context"),
        KubeconfigError::LoadContext(name) => {
            Failure::usage(format!("the kubeconfig has no context `{name}`")).hint(available_contexts)
        }
        KubeconfigError::LoadClusterOfContext(name) => {
            Failure::usage(format!("the kubeconfig has no cluster `{name}`"))
        }
        other => unusable(&error_chain(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO_CONTEXTS: &str = "
apiVersion: v1
kind: Config
current-context: one
clusters: [{name: c, cluster: {server: 'https://one.example'}}, {name: d, cluster: {server: 'https://two.example'}}]
users: [{name: u, user: {token: t}}]
contexts:
- {name: one, context: {cluster: c, user: u, namespace: shop}}
- {name: two, context: {cluster: d, user: u}}
";

    fn places(text: &str) -> (tempfile::TempDir, KubeconfigLocations) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config");
        std::fs::write(&path, text).unwrap();
        let list = std::env::join_paths([folder.path().join("absent"), path]).unwrap();
        (
            folder,
            KubeconfigLocations {
                variable: Some(list),
                home: None,
                in_pod: false,
            },
        )
    }

    async fn describe_config(connection: &ConnectionFlags, places: &KubeconfigLocations) -> String {
        match configuration(connection, places).await {
            Ok(Config {
                cluster_url,
                default_namespace,
                auth_info,
                ..
            }) => {
                format!("{cluster_url} {default_namespace} {:?}", auth_info.impersonate)
            }
            Err(Failure::Message { message, hints, .. }) => format!("{message}; {}", hints.join("; ")),
            Err(other) => other.to_string(),
        }
    }

    #[tokio::test]
    async fn flags_override_current_context_and_missing_kubeconfigs_are_skipped() {
        let (_folder, places) = places(TWO_CONTEXTS);
        let plain = ConnectionFlags::default();
        assert_eq!(describe_config(&plain, &places).await, "https://one.example/ shop None");
        let other = ConnectionFlags {
            context: Some("two".into()),
            as_user: Some("eve".into()),
            ..ConnectionFlags::default()
        };
        assert_eq!(
            describe_config(&other, &places).await,
            "https://two.example/ default Some(\"eve\")"
        );
        let cluster = ConnectionFlags {
            cluster: Some("d".into()),
            ..ConnectionFlags::default()
        };
        assert_eq!(
            describe_config(&cluster, &places).await,
            "https://two.example/ shop None"
        );
    }

    #[tokio::test]
    async fn unknown_context_lists_contexts_and_missing_kubeconfig_is_reported() {
        let (_folder, places) = places(TWO_CONTEXTS);
        let wrong = ConnectionFlags {
            context: Some("three".into()),
            ..ConnectionFlags::default()
        };
        let message = describe_config(&wrong, &places).await;
        assert!(
            message.contains("no context `three`") && message.contains("one, two"),
            "{message}"
        );
        let nowhere = configuration(&ConnectionFlags::default(), &KubeconfigLocations::default())
            .await
            .unwrap_err();
        assert!(nowhere.to_string().contains("no kubeconfig"), "{nowhere}");
    }

    #[test]
    fn only_status_403_is_forbidden_whatever_the_message() {
        let failure = |code: u16| {
            let status = serde_json::json!({"metadata": {}, "status": "Failure", "message": "no: never", "code": code});
            failure_from_kube_error("list pods", &kube::Error::Api(serde_json::from_value(status).unwrap()))
        };
        let forbidden = failure(403).hint("ask an administrator");
        assert!(forbidden.is_forbidden());
        assert_eq!(forbidden.to_string(), "you may not list pods: no: never");
        assert_eq!(forbidden.short_reason(), "you may not list pods");
        assert!(!failure(500).is_forbidden() && !Failure::usage("you may not do that").is_forbidden());
        assert_eq!(failure(500).short_reason(), "can't list pods: no: never");
    }

    #[test]
    fn errors_of_kube_and_tonic_are_worded_without_their_debug_format() {
        let status = kube::core::Status::failure("pods is forbidden", "Forbidden").with_code(403);
        let mut wrapper = tonic::Status::unknown("transport error");
        wrapper.set_source(std::sync::Arc::new(kube::Error::Api(status.boxed())));
        assert_eq!(error_chain(&wrapper), "transport error: pods is forbidden");

        let untrusted = std::io::Error::other(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer));
        assert_eq!(
            error_chain(&kube::Error::Service(Box::new(untrusted))),
            "the server's certificate is signed by an untrusted CA"
        );
    }
}
