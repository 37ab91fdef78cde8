//! Finds and reads the kubeconfig, and applies the flags that override it.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gateway_errors::error_text;
use gateway_plugin_input::exit::{Exit, Failure};
use hyper::Uri;
use kube::Config;
use kube::config::{AuthInfo, Context, KubeConfigOptions, Kubeconfig, KubeconfigError};
use secrecy::ExposeSecret as _;

use super::errors::unusable;
use super::http::{proxy_for, set_user_agent};
use super::stored_user::StoredUser;
use crate::args::connection::ConnectionFlags;

/// The longest wait for the first byte of a connection to the API server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a cluster is configured: by flags, by a kubeconfig in a default location, or by running in a pod.
pub fn is_configured(connection: &ConnectionFlags) -> bool {
    connection.names_a_cluster() || KubeconfigLocations::from_environment().has_any()
}

/// What the user calls the selected cluster: the value of `--cluster`, or else the context. `None` without a kubeconfig.
///
/// # Errors
/// When the kubeconfig can't be read.
pub fn display_name(connection: &ConnectionFlags) -> Result<Option<String>, Failure> {
    if let Some(name) = connection.cluster.as_ref().or(connection.context.as_ref()) {
        return Ok(Some(name.clone()));
    }
    let files = match &connection.kubeconfig {
        Some(path) => vec![path.clone()],
        None => KubeconfigLocations::from_environment().files(),
    };
    let (kubeconfig, _) = read_and_merge(&files)?;
    Ok(kubeconfig.current_context)
}

/// Where a kubeconfig may be when no flag names one.
#[derive(Clone, Debug, Default)]
pub(super) struct KubeconfigLocations {
    /// `KUBECONFIG`: a list of files.
    variable: Option<OsString>,
    /// `~/.kube/config`.
    home: Option<PathBuf>,
    /// Whether we run in a pod with a service account.
    in_pod: bool,
}

impl KubeconfigLocations {
    pub(super) fn from_environment() -> Self {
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

/// The configuration of the client: that of the kubeconfig or of the pod, with the flags applied. Also
/// returns where its user is stored.
pub(super) async fn configuration(
    connection: &ConnectionFlags,
    places: &KubeconfigLocations,
) -> Result<(Config, Option<StoredUser>), Failure> {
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
    let (mut config, stored_user) = if !files.is_empty() {
        let options = KubeConfigOptions {
            context: context.clone(),
            cluster: cluster.clone(),
            user: user.clone(),
        };
        configuration_from_files(&files, &options).await?
    } else if places.in_pod {
        (
            Config::incluster().map_err(|error| unusable(&error_text(&error)))?,
            None,
        )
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
    set_user_agent(&mut config);
    Ok((config, stored_user))
}

/// The configuration that `options` select in the kubeconfig `files`.
async fn configuration_from_files(
    files: &[PathBuf],
    options: &KubeConfigOptions,
) -> Result<(Config, Option<StoredUser>), Failure> {
    let (kubeconfig, users) = read_and_merge(files)?;
    let context_user = selected_context(&kubeconfig, options).and_then(|context| context.user.as_ref());
    let user_name = options.user.as_ref().or(context_user);
    let stored_user = users.into_iter().find(|user| Some(&user.name) == user_name);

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
    Ok((config, stored_user))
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
    entry.cluster.as_ref()?.proxy_url.clone()
}

/// The cluster that `--cluster` names, or else that of the selected context.
fn selected_cluster_name<'a>(kubeconfig: &'a Kubeconfig, options: &'a KubeConfigOptions) -> Option<&'a str> {
    if let Some(name) = &options.cluster {
        return Some(name);
    }
    Some(&selected_context(kubeconfig, options)?.cluster)
}

/// The context that `--context` names, or else the current one.
fn selected_context<'a>(kubeconfig: &'a Kubeconfig, options: &KubeConfigOptions) -> Option<&'a Context> {
    let context_name = options.context.as_ref().or(kubeconfig.current_context.as_ref())?;
    let entry = kubeconfig
        .contexts
        .iter()
        .find(|context| context.name == *context_name)?;
    entry.context.as_ref()
}

/// Merges the files into one kubeconfig, and lists their users in order. The first file to set a value wins.
fn read_and_merge(files: &[PathBuf]) -> Result<(Kubeconfig, Vec<StoredUser>), Failure> {
    let mut merged = Kubeconfig::default();
    let mut users = Vec::new();
    for path in files {
        let next = Kubeconfig::read_from(path).map_err(|error| unreadable(path, &error))?;
        for user in &next.auth_infos {
            users.push(StoredUser {
                file: path.clone(),
                name: user.name.clone(),
            });
        }
        merged = merged.merge(next).map_err(|error| unreadable(path, &error))?;
    }
    unset_empty_fields(&mut merged);
    Ok((merged, users))
}

/// kubectl takes an empty string for an absent field, and kube takes it for a value.
fn unset_empty_fields(kubeconfig: &mut Kubeconfig) {
    let mut texts = Vec::new();
    let mut paths = Vec::new();
    for user in kubeconfig
        .auth_infos
        .iter_mut()
        .filter_map(|entry| entry.auth_info.as_mut())
    {
        texts.extend([
            &mut user.username,
            &mut user.client_certificate_data,
            &mut user.impersonate,
            &mut user.impersonate_uid,
        ]);
        paths.extend([&mut user.token_file, &mut user.client_certificate, &mut user.client_key]);
        for secret in [&mut user.token, &mut user.client_key_data] {
            secret.take_if(|secret| secret.expose_secret().is_empty());
        }
    }
    for cluster in kubeconfig
        .clusters
        .iter_mut()
        .filter_map(|entry| entry.cluster.as_mut())
    {
        texts.extend([
            &mut cluster.certificate_authority_data,
            &mut cluster.proxy_url,
            &mut cluster.tls_server_name,
        ]);
        paths.push(&mut cluster.certificate_authority);
    }
    for context in kubeconfig
        .contexts
        .iter_mut()
        .filter_map(|entry| entry.context.as_mut())
    {
        texts.extend([&mut context.namespace, &mut context.user]);
    }

    for text in texts {
        text.take_if(|text| text.is_empty());
    }
    // kube has already joined each relative path to the folder of its kubeconfig.
    for path in paths {
        path.take_if(|path| path.is_empty() || path.ends_with(std::path::is_separator));
    }
}

fn unreadable(path: &Path, error: &KubeconfigError) -> Failure {
    Failure::new(
        Exit::BadInput,
        format!("the kubeconfig {} can't be read: {}", path.display(), error_text(error)),
    )
}

fn no_kubeconfig_error(places: &KubeconfigLocations) -> Failure {
    let looked = match &places.variable {
        Some(list) => format!("KUBECONFIG is set to {}, which doesn't exist", list.to_string_lossy()),
        None => "~/.kube/config doesn't exist, and KUBECONFIG is not set".to_owned(),
    };
    Failure::usage(format!("no kubeconfig: {looked}")).hint("pass one: --kubeconfig FILE")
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
        other => unusable(&error_text(other)),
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
            Ok((
                Config {
                    cluster_url,
                    default_namespace,
                    auth_info,
                    ..
                },
                _,
            )) => {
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
}
