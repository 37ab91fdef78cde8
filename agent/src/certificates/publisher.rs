//! Keeps the published CA equal to `ca.crt` of the agent's Secret, whoever writes that. Only the leader does.
//!
//! The kubelet updates mounted Secrets late, and pod by pod. So a new CA is published at once, and a CA that left the
//! Secret stays until the pods have had time to load their new certificate. `certgen` never finds its writes undone: a
//! CA that it removed isn't added again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use futures::StreamExt as _;
use gateway_agent_support::cluster::watching;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::tls::generate::CertificateOwner;
use gateway_agent_support::tls::server_config::{TlsFiles, certificates};
use gateway_errors::error_text;
use gateway_tls_client::clock_skew;
use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::MutatingWebhookConfiguration;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams, PostParams};
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt as _};
use serde_json::json;
use tokio::sync::watch;

use super::inspect::to_pem;
use super::secrets::{CA_CONFIG_MAP, CA_KEY, CertificateSecrets, is_conflict, set_ca_bundle};

/// How often the bundles are compared while the Secret doesn't change.
const INTERVAL: Duration = Duration::from_secs(30);

/// How long the kubelet may take to update a mounted Secret. `certgen` waits as long between its steps.
const SETTLE: Duration = Duration::from_secs(150);

/// Publishes the CA of the control plane.
pub(crate) struct CaPublisher {
    /// The control plane's namespace.
    pub(crate) secrets: CertificateSecrets,
    /// Where the agent's Secret is mounted.
    pub(crate) directory: PathBuf,
    /// Whether the topology webhook is enabled.
    pub(crate) has_webhook: bool,
}

/// The Secret's `ca.crt`, and since when it has had this value.
struct SeenCa {
    pem: Vec<u8>,
    since: Instant,
}

/// Logs the failures of one recurring write, each only once.
#[derive(Default)]
struct FailureLog(Option<String>);

impl FailureLog {
    fn record(&mut self, result: anyhow::Result<()>, consequence: &str) {
        let Err(error) = result else {
            self.0 = None;
            return;
        };
        // The object changed after it was read. The next round compares it again.
        if error.downcast_ref::<kube::Error>().is_some_and(is_conflict) {
            return;
        }
        let message = error_text(&*error);
        if self.0.as_ref() != Some(&message) {
            tracing::warn!("{message}; if the agent's CA changes, {consequence}");
            self.0 = Some(message);
        }
    }
}

impl CaPublisher {
    /// Runs until it is dropped.
    pub(crate) async fn run(self, mut is_leader: watch::Receiver<bool>) {
        let CertificateSecrets { client, namespace } = &self.secrets;
        let secrets: Api<DynamicObject> =
            Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<Secret>(&()));
        let by_name = watching::config().fields(&format!("metadata.name={}", CertificateOwner::Server.secret()));
        // The watch only saves waiting for the next round, which reports a Secret that can't be read.
        let events = watching::follow(secrets, by_name, Clock::System);
        let changes = events.filter(|event| std::future::ready(matches!(event, Ok(Event::Apply(_) | Event::InitDone))));
        let mut changes = pin!(changes);

        let mut seen = None;
        let mut config_map_log = FailureLog::default();
        let mut webhook_log = FailureLog::default();
        loop {
            let leads = *is_leader.borrow_and_update();
            if leads {
                let written = self.update_config_map(&mut seen).await;
                config_map_log.record(written, "`kubectl gateway` can't verify the agent");
                if self.has_webhook {
                    let written = self.update_webhook(&mut seen).await;
                    webhook_log.record(written, "new proxies don't get their zone");
                }
            } else {
                seen = None;
            }

            tokio::select! {
                () = tokio::time::sleep(INTERVAL) => {}
                Some(_) = changes.next() => {}
                Ok(()) = is_leader.changed() => {}
            }
        }
    }

    async fn update_config_map(&self, seen: &mut Option<SeenCa>) -> anyhow::Result<()> {
        let CertificateSecrets { client, namespace } = &self.secrets;
        let maps: Api<ConfigMap> = Api::namespaced(client.clone(), namespace);
        let context = || format!("can't update the ConfigMap {namespace}/{CA_CONFIG_MAP}");
        let found = maps.get_opt(CA_CONFIG_MAP).await.with_context(context)?;
        let mut published = "";
        if let Some(map) = &found {
            // Another controller, such as trust-manager, writes it.
            if map
                .owner_references()
                .iter()
                .any(|owner| owner.controller == Some(true))
            {
                return Ok(());
            }
            if let Some(pem) = map.data.as_ref().and_then(|data| data.get(CA_KEY)) {
                published = pem;
            }
        }
        let Some(bundle) = self.replacement(published.as_bytes(), seen).await? else {
            return Ok(());
        };

        let data = BTreeMap::from([(CA_KEY.to_owned(), bundle)]);
        if let Some(map) = found {
            let patch = json!({"metadata": {"resourceVersion": map.resource_version()}, "data": data});
            let patched = maps
                .patch(CA_CONFIG_MAP, &PatchParams::default(), &Patch::Merge(patch))
                .await;
            patched.with_context(context)?;
        } else {
            let map = ConfigMap {
                metadata: self.secrets.metadata(CA_CONFIG_MAP),
                data: Some(data),
                ..ConfigMap::default()
            };
            maps.create(&PostParams::default(), &map).await.with_context(context)?;
        }
        tracing::info!("CA certificate published in the ConfigMap {CA_CONFIG_MAP}");
        Ok(())
    }

    async fn update_webhook(&self, seen: &mut Option<SeenCa>) -> anyhow::Result<()> {
        let webhooks: Api<MutatingWebhookConfiguration> = Api::all(self.secrets.client.clone());
        let name = self.secrets.webhook_name();
        let context = || format!("can't update the CA bundle of the MutatingWebhookConfiguration {name}");
        let Some(mut found) = webhooks.get_opt(&name).await.with_context(context)? else {
            return Ok(());
        };
        if found.annotations().keys().any(|annotation| is_injection(annotation)) {
            return Ok(());
        }

        let first = found.webhooks.iter().flatten().next();
        let published = first.and_then(|webhook| webhook.client_config.ca_bundle.clone());
        let Some(bundle) = self.replacement(&published.unwrap_or_default().0, seen).await? else {
            return Ok(());
        };
        if set_ca_bundle(&mut found, &ByteString(bundle.into_bytes())) {
            let replaced = webhooks.replace(&name, &PostParams::default(), &found).await;
            replaced.with_context(context)?;
            tracing::info!("CA bundle of the topology webhook updated");
        }
        Ok(())
    }

    /// The bundle that has to replace `published`, if any. The Secret is read after the bundle, and the write is
    /// conditional, so that nothing newer is ever overwritten.
    async fn replacement(&self, published: &[u8], seen: &mut Option<SeenCa>) -> anyhow::Result<Option<String>> {
        let Some(pem) = self.secrets.ca_bundle().await? else {
            return Ok(None);
        };
        let current = match seen.take() {
            Some(earlier) if earlier.pem == pem => earlier,
            _ => SeenCa {
                pem,
                since: Instant::now(),
            },
        };
        let current = seen.insert(current);
        let is_settled = current.since.elapsed() >= SETTLE && self.is_served(&current.pem).await;
        next_bundle(published, &current.pem, is_settled)
            .map_err(|why| anyhow!("ca.crt in the Secret {}: {why}", CertificateOwner::Server.secret()))
    }

    /// Whether this pod serves the files that came with `authorities`. The TLS servers report unreadable files.
    async fn is_served(&self, authorities: &[u8]) -> bool {
        let directory = self.directory.clone();
        match tokio::task::spawn_blocking(move || TlsFiles::read(&directory)).await {
            Ok(Ok(files)) => files.authorities == authorities && clock_skew::has_started(&files.certificate),
            Ok(Err(_)) | Err(_) => false,
        }
    }
}

/// Whether the annotation `name` asks cert-manager's cainjector or OpenShift to set a webhook's CA bundle.
fn is_injection(name: &str) -> bool {
    name.starts_with("cert-manager.io/inject-") || name == "service.beta.openshift.io/inject-cabundle"
}

/// The bundle that has to replace `published` if the Secret has the CAs `wanted`. Until the change `is_settled`, it keeps
/// the other CAs of `published`.
fn next_bundle(published: &[u8], wanted: &[u8], is_settled: bool) -> Result<Option<String>, String> {
    let wanted_cas = certificates(wanted)?;
    let mut bundle = String::from_utf8_lossy(wanted).into_owned();
    if published == bundle.as_bytes() {
        return Ok(None);
    }
    if is_settled {
        return Ok(Some(bundle));
    }

    // A bundle that can't be parsed has nothing to keep.
    let published_cas = certificates(published).unwrap_or_default();
    if wanted_cas.iter().all(|authority| published_cas.contains(authority)) {
        return Ok(None);
    }
    for authority in &published_cas {
        if !wanted_cas.contains(authority) {
            if !bundle.ends_with('\n') {
                bundle.push('\n');
            }
            bundle.push_str(&to_pem(authority));
        }
    }
    Ok(Some(bundle))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ca() -> String {
        let generated = rcgen::generate_simple_self_signed(["ca.example".to_owned()]).unwrap();
        to_pem(generated.cert.der())
    }

    fn next(published: &str, wanted: &str, is_settled: bool) -> Option<String> {
        next_bundle(published.as_bytes(), wanted.as_bytes(), is_settled).unwrap()
    }

    #[test]
    fn new_ca_is_published_at_once_and_the_old_one_stays_until_settled() {
        let old = ca();
        let new = ca();
        let both = format!("{new}{old}");
        assert_eq!(next(&old, &new, false), Some(both.clone()));
        assert_eq!(next(&old, new.trim_end(), false), Some(both.clone()));
        assert_eq!(next(&both, &new, false), None);
        assert_eq!(next(&both, &new, true), Some(new.clone()));
        assert_eq!(next(&new, &new, true), None);
    }

    #[test]
    fn steps_of_a_certgen_rotation_are_never_undone() {
        let old = ca();
        let new = ca();
        let both = format!("{new}{old}");
        // certgen writes the Secret, and then publishes the same bundle.
        assert_eq!(next(&old, &both, false), Some(both.clone()));
        for bundle in [&both, &new] {
            assert_eq!(next(bundle, bundle, false), None);
        }
    }

    #[test]
    fn invalid_published_bundle_is_replaced_and_invalid_secret_is_not_published() {
        let valid = ca();
        assert_eq!(next("", &valid, false), Some(valid.clone()));
        next_bundle(valid.as_bytes(), b"no certificate", true).unwrap_err();
    }
}
