//! Runs a kubeconfig's exec credential plugin once, and again only when its credentials expire. kube would run it
//! several times for each client.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;

use crate::exit::{Exit, Failure};

/// Credentials are used at least this long, whatever expiry they name.
const SHORTEST_USE: Duration = Duration::from_secs(10);

/// The credentials of each plugin that has run, with the time to renew them at.
static CACHE: Mutex<BTreeMap<String, (Credentials, Option<SystemTime>)>> = Mutex::new(BTreeMap::new());

/// The `status` of an ExecCredential.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Credentials {
    pub(crate) token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<Time>,
}

/// Replaces the exec plugin of `user` with its credentials. Returns the plugin if they are a token, which may have to be
/// renewed.
pub(crate) fn resolve(user: &mut AuthInfo) -> Result<Option<ExecConfig>, Failure> {
    let has_other =
        user.token.is_some() || user.token_file.is_some() || user.auth_provider.is_some() || user.username.is_some();
    let Some(plugin) = user.exec.take().filter(|_| !has_other) else {
        return Ok(None);
    };
    let Credentials {
        token,
        client_certificate_data,
        client_key_data,
        expiration_timestamp: _,
    } = current(&plugin)?;
    if let (Some(certificate), Some(key)) = (client_certificate_data, client_key_data) {
        (user.client_certificate, user.client_key) = (None, None);
        user.client_certificate_data = Some(STANDARD.encode(certificate));
        user.client_key_data = Some(STANDARD.encode(key).into());
    }
    user.token = token.map(Into::into);
    Ok(user.token.is_some().then_some(plugin))
}

/// The plugin's cached credentials, or new ones if those have expired.
pub(crate) fn current(plugin: &ExecConfig) -> Result<Credentials, Failure> {
    let key = json!([plugin, plugin.cluster]).to_string();
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((credentials, _)) = cache
        .get(&key)
        .filter(|(_, end)| end.is_none_or(|end| SystemTime::now() < end))
    {
        return Ok(credentials.clone());
    }
    let credentials = run(plugin).map_err(|why| {
        let command = plugin.command.as_deref().unwrap_or_default();
        let failure = Failure::new(
            Exit::BadInput,
            format!("the kubeconfig's credential plugin `{command}` {why}"),
        );
        plugin
            .install_hint
            .iter()
            .fold(failure, |failure, hint| failure.hint(hint.trim()))
    })?;
    let end = credentials.expiration_timestamp.as_ref().map(|Time(time)| {
        let named = UNIX_EPOCH + Duration::from_secs(time.as_second().try_into().unwrap_or_default());
        named.max(SystemTime::now() + SHORTEST_USE)
    });
    cache.insert(key, (credentials.clone(), end));
    Ok(credentials)
}

fn run(plugin: &ExecConfig) -> Result<Credentials, String> {
    #[derive(Deserialize)]
    struct ExecCredential {
        status: Credentials,
    }
    let interactive = plugin.interactive_mode != Some(ExecInteractiveMode::Never) && std::io::stdin().is_terminal();
    let spec = match plugin.cluster.as_ref().filter(|_| plugin.provide_cluster_info) {
        Some(cluster) => json!({"interactive": interactive, "cluster": cluster}),
        None => json!({"interactive": interactive}),
    };
    let info = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec});
    let output = Command::new(plugin.command.as_deref().unwrap_or_default())
        .args(plugin.args.iter().flatten())
        .envs(
            plugin
                .env
                .iter()
                .flatten()
                .filter_map(|variable| variable.get("name").zip(variable.get("value"))),
        )
        .env("KUBERNETES_EXEC_INFO", info.to_string())
        .stdin(if interactive { Stdio::inherit() } else { Stdio::null() })
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| format!("can't be started: {error}"))?;
    if !output.status.success() {
        return Err(format!("failed with {}", output.status));
    }
    // The parser's message could quote a secret.
    let read = gateway_shared::yaml::file::<ExecCredential>(&String::from_utf8_lossy(&output.stdout));
    read.map(|credential| credential.status)
        .map_err(|_| "printed no valid ExecCredential".to_owned())
}
