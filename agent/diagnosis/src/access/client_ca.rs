//! The API server's client CA, which it publishes for extension API servers.

use std::sync::Arc;
use std::time::Duration;

use gateway_agent_support::program::waiting::send_if_changed;
use gateway_agent_support::tls::server_config::{ClientCertPolicy, certificates};
use gateway_errors::error_text;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The ConfigMap with the CA, and its namespace.
const CONFIG_MAP: &str = "extension-apiserver-authentication";
const NAMESPACE: &str = "kube-system";

/// The CA's key in the ConfigMap.
const KEY: &str = "client-ca-file";

/// The poll interval.
const POLL_INTERVAL: Duration = Duration::from_mins(1);

/// Polls the CA until `stop`. No client certificates are requested until it has been read, which RBAC may forbid.
pub fn follow(
    client: Client,
    stop: CancellationToken,
) -> (
    watch::Receiver<ClientCertPolicy>,
    impl Future<Output = ()> + Send + 'static,
) {
    let (sender, policy) = watch::channel(ClientCertPolicy::NotRequested);
    (policy, poll(client, sender, stop))
}

/// Publishes the policy whenever it changes. While the CA can't be read, the last policy stays.
async fn poll(client: Client, sender: watch::Sender<ClientCertPolicy>, stop: CancellationToken) {
    let maps: Api<ConfigMap> = Api::namespaced(client, NAMESPACE);
    let mut is_failure_logged = false;
    loop {
        match read_policy(&maps).await {
            Ok(policy) => {
                send_if_changed(&sender, policy);
                is_failure_logged = false;
            }
            Err(_) if is_failure_logged => {}
            Err(why) => {
                is_failure_logged = true;
                tracing::info!(
                    "can't authenticate `kubectl gateway` users by client certificate: can't use the ConfigMap \
                     {NAMESPACE}/{CONFIG_MAP}: {why}"
                );
            }
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
    }
}

/// The policy that accepts client certificates from the CA in the ConfigMap.
async fn read_policy(maps: &Api<ConfigMap>) -> Result<ClientCertPolicy, String> {
    let map = match maps.get(CONFIG_MAP).await {
        Ok(map) => map,
        Err(error) => return Err(error_text(&error)),
    };
    let Some(pem) = map.data.unwrap_or_default().remove(KEY) else {
        return Err(format!("key {KEY} is missing"));
    };
    let authorities = certificates(pem.as_bytes()).map_err(|why| format!("{KEY}: {why}"))?;
    Ok(ClientCertPolicy::Optional(Arc::new(authorities)))
}
