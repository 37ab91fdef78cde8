//! Stores the certificates in a cluster: Secrets with Envoy Gateway's names and labels, a ConfigMap that publishes the
//! CA, and the webhook's `caBundle`.

use std::collections::BTreeMap;

use anyhow::Context as _;
use gateway_agent_support::tls::generate::{CertificateOwner, random_secret};
use gateway_agent_support::tls::server_config::TlsFiles;
use gateway_api::names::OIDC_HMAC_SECRET;
use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::MutatingWebhookConfiguration;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt as _};

use super::plan::ExistingCertificates;

/// The Secret that signs OIDC's cookies.
const OIDC_SECRET: &str = OIDC_HMAC_SECRET;
/// Its key.
const OIDC_KEY: &str = "hmac-secret";
/// The ConfigMap with our CA, with which `kubectl gateway` verifies the agent.
pub const CA_CONFIG_MAP: &str = "envoy-gateway-ca";
/// The key of the CA bundle, in Secrets and in the ConfigMap.
pub const CA_KEY: &str = "ca.crt";
/// The prefix of the webhook configuration's name; the namespace follows.
const WEBHOOK: &str = "envoy-gateway-topology-injector";
/// The maximum number of attempts for a write that hits conflicts.
const MAX_ATTEMPTS: usize = 5;

/// The namespace of a control plane.
#[derive(Clone)]
pub struct CertificateSecrets {
    /// The API server.
    pub client: Client,
    /// The namespace.
    pub namespace: String,
}

/// The result of patching the webhook's `caBundle`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookPatch {
    /// There is none.
    Absent,
    /// It already had our CA.
    Unchanged,
    /// It was updated with our CA.
    Patched,
}

impl CertificateSecrets {
    /// Reads the existing Secrets.
    ///
    /// # Errors
    /// When a request to the API server fails.
    pub async fn read(&self) -> anyhow::Result<ExistingCertificates> {
        let mut existing = ExistingCertificates::default();
        for holder in CertificateOwner::ALL {
            if let Some(secret) = self.secret(holder.secret()).await? {
                existing.certificates.insert(holder, material(&secret));
            }
        }
        existing.oidc = self.secret(OIDC_SECRET).await?.is_some();
        Ok(existing)
    }

    /// Writes one certificate.
    ///
    /// # Errors
    /// When the API server rejects the write, or every attempt conflicts.
    pub async fn write(&self, holder: CertificateOwner, material: &TlsFiles) -> anyhow::Result<()> {
        let TlsFiles {
            certificate,
            key,
            authorities,
        } = material;
        let data = [("tls.crt", certificate), ("tls.key", key), (CA_KEY, authorities)];
        let data = data.map(|(name, value)| (name.to_owned(), ByteString(value.clone())));
        self.put(holder.secret(), "kubernetes.io/tls", data.into()).await
    }

    /// Makes the secret for OIDC.
    ///
    /// # Errors
    /// When the API server refuses.
    pub async fn write_oidc(&self) -> anyhow::Result<()> {
        let data = [(OIDC_KEY.to_owned(), ByteString(random_secret()?))];
        self.put(OIDC_SECRET, "Opaque", data.into()).await
    }

    /// Publishes the control plane's CA bundle in a ConfigMap, so that clients can verify it. Returns whether the
    /// ConfigMap changed.
    ///
    /// # Errors
    /// When the API server rejects the write, or every attempt conflicts.
    pub async fn publish_ca(&self) -> anyhow::Result<bool> {
        let Some(authorities) = self.ca_bundle().await? else {
            return Ok(false);
        };
        let text = String::from_utf8(authorities).context("ca.crt in the Secret envoy-gateway is not valid UTF-8")?;
        let data = BTreeMap::from([(CA_KEY.to_owned(), text)]);
        let maps: Api<ConfigMap> = Api::namespaced(self.client.clone(), &self.namespace);
        let context = || format!("can't write the ConfigMap {}/{CA_CONFIG_MAP}", self.namespace);
        for _ in 0..MAX_ATTEMPTS {
            let written = match maps.get_opt(CA_CONFIG_MAP).await.with_context(context)? {
                Some(map) if map.data.as_ref() == Some(&data) => return Ok(false),
                Some(map) => {
                    let map = ConfigMap {
                        data: Some(data.clone()),
                        ..map
                    };
                    maps.replace(CA_CONFIG_MAP, &PostParams::default(), &map).await
                }
                None => {
                    let map = ConfigMap {
                        metadata: self.metadata(CA_CONFIG_MAP),
                        data: Some(data.clone()),
                        ..ConfigMap::default()
                    };
                    maps.create(&PostParams::default(), &map).await
                }
            };
            match written {
                Ok(_) => return Ok(true),
                Err(error) if is_conflict(&error) => {}
                Err(error) => return Err(error).with_context(context),
            }
        }
        anyhow::bail!("{}: too many conflicting updates", context())
    }

    /// Sets the topology webhook's `caBundle` to our CA, so that the API server trusts it.
    ///
    /// # Errors
    /// When the API server rejects the write, or every attempt conflicts.
    pub async fn patch_webhook(&self) -> anyhow::Result<WebhookPatch> {
        let name = self.webhook_name();
        let context = || format!("can't update the CA bundle of the MutatingWebhookConfiguration {name}");
        let webhooks: Api<MutatingWebhookConfiguration> = Api::all(self.client.clone());
        for _ in 0..MAX_ATTEMPTS {
            let Some(mut found) = webhooks.get_opt(&name).await.with_context(context)? else {
                return Ok(WebhookPatch::Absent);
            };
            let Some(authorities) = self.ca_bundle().await? else {
                return Ok(WebhookPatch::Unchanged);
            };
            if !set_ca_bundle(&mut found, &ByteString(authorities)) {
                return Ok(WebhookPatch::Unchanged);
            }
            match webhooks.replace(&name, &PostParams::default(), &found).await {
                Ok(_) => return Ok(WebhookPatch::Patched),
                Err(error) if is_conflict(&error) => {}
                Err(error) => return Err(error).with_context(context),
            }
        }
        anyhow::bail!("{}: too many conflicting updates", context())
    }

    /// The name of the topology webhook's configuration.
    pub(super) fn webhook_name(&self) -> String {
        format!("{WEBHOOK}.{}", self.namespace)
    }

    /// `ca.crt` of the control plane's Secret.
    pub(super) async fn ca_bundle(&self) -> anyhow::Result<Option<Vec<u8>>> {
        let secret = self.secret(CertificateOwner::Server.secret()).await?;
        Ok(secret
            .map(|secret| material(&secret).authorities)
            .filter(|authorities| !authorities.is_empty()))
    }

    async fn secret(&self, name: &str) -> anyhow::Result<Option<Secret>> {
        self.secrets()
            .get_opt(name)
            .await
            .with_context(|| format!("can't read the Secret {}/{name}", self.namespace))
    }

    /// Creates a Secret, or replaces the `data` of the existing one. Metadata that others added is kept.
    async fn put(&self, name: &str, kind: &str, data: BTreeMap<String, ByteString>) -> anyhow::Result<()> {
        let context = || format!("can't write the Secret {}/{name}", self.namespace);
        for _ in 0..MAX_ATTEMPTS {
            let written = match self.secret(name).await? {
                Some(mut secret) => {
                    secret.labels_mut().extend(labels());
                    secret.data = Some(data.clone());
                    self.secrets().replace(name, &PostParams::default(), &secret).await
                }
                None => {
                    let secret = Secret {
                        metadata: self.metadata(name),
                        type_: Some(kind.to_owned()),
                        data: Some(data.clone()),
                        ..Secret::default()
                    };
                    self.secrets().create(&PostParams::default(), &secret).await
                }
            };
            match written {
                Ok(_) => return Ok(()),
                Err(error) if is_conflict(&error) => {}
                Err(error) => return Err(error).with_context(context),
            }
        }
        anyhow::bail!("{}: too many conflicting updates", context())
    }

    fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(super) fn metadata(&self, name: &str) -> ObjectMeta {
        ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some(self.namespace.clone()),
            labels: Some(labels()),
            ..ObjectMeta::default()
        }
    }
}

/// Whether a write failed because the object changed after it was read, so that another attempt may succeed.
pub(super) fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

/// Sets the CA bundle of each webhook in `configuration`. Returns whether any had another one.
pub(super) fn set_ca_bundle(configuration: &mut MutatingWebhookConfiguration, authorities: &ByteString) -> bool {
    let mut changed = false;
    for webhook in configuration.webhooks.iter_mut().flatten() {
        if webhook.client_config.ca_bundle.as_ref() != Some(authorities) {
            webhook.client_config.ca_bundle = Some(authorities.clone());
            changed = true;
        }
    }
    changed
}

/// The labels of what `certgen` makes, as Envoy Gateway sets them.
fn labels() -> BTreeMap<String, String> {
    BTreeMap::from([("control-plane".to_owned(), "envoy-gateway".to_owned())])
}

/// A Secret's data as certificate files; missing keys are empty.
fn material(secret: &Secret) -> TlsFiles {
    let value = |key: &str| {
        let data = secret.data.as_ref().and_then(|data| data.get(key));
        data.map(|bytes| bytes.0.clone()).unwrap_or_default()
    };
    TlsFiles {
        certificate: value("tls.crt"),
        key: value("tls.key"),
        authorities: value(CA_KEY),
    }
}
