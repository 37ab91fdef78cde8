//! The API server's client CA, which it publishes for extension API servers.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::program::waiting::send_if_changed;
use crate::tls::server_config::{ClientCertPolicy, certificates};

/// The namespace and name of the ConfigMap with the CA.
const CONFIG_MAP: (&str, &str) = ("kube-system", "extension-apiserver-authentication");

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
    let follow = async move {
        let maps: Api<ConfigMap> = Api::namespaced(client, CONFIG_MAP.0);
        let mut is_logged = false;
        loop {
            match maps
                .get(CONFIG_MAP.1)
                .await
                .map_err(error_message)
                .and_then(client_cert_policy)
            {
                Ok(policy) => {
                    send_if_changed(&sender, policy);
                    is_logged = false;
                }
                Err(why) if !is_logged => {
                    is_logged = true;
                    tracing::info!(
                        "can't authenticate `kubectl gateway` users by client certificate: can't use the ConfigMap \
                         {}/{}: {why}",
                        CONFIG_MAP.0,
                        CONFIG_MAP.1
                    );
                }
                Err(_) => {}
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(POLL_INTERVAL) => {}
            }
        }
    };
    (policy, follow)
}

fn error_message(error: kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => other.to_string(),
    }
}

fn client_cert_policy(map: ConfigMap) -> Result<ClientCertPolicy, String> {
    let text = map
        .data
        .unwrap_or_default()
        .remove(KEY)
        .ok_or_else(|| format!("key {KEY} is missing"))?;
    Ok(ClientCertPolicy::Optional(Arc::new(
        certificates(text.as_bytes()).map_err(|why| format!("{KEY}: {why}"))?,
    )))
}
