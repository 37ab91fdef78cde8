//! The CA bundles of an installation: those in its Secrets, and the published copies.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::names::{PROXY_SECRET, RATE_LIMIT_SECRET};
use gateway_documents::pointer::optional_string_at;
use gateway_evidence::certificate::in_pem;
use gateway_install::{AUTHORITY_CONFIG_MAP, InstallKind, NAME};
use gateway_plugin_input::exit::Failure;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::installation::live;

/// The CAs in one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaBundle {
    /// Their fingerprints. Empty if the object has no CA that can be parsed.
    pub fingerprints: Vec<String>,
    /// The cert-manager object that the CAs come from: a Secret's Certificate, or what a webhook is injected from.
    pub cert_manager_source: Option<String>,
}

/// A bundle; `None` if its object doesn't exist. The error says why it couldn't be read.
pub type CaLookup = Result<Option<CaBundle>, String>;

/// The CA bundles of an installation.
#[derive(Clone, Debug)]
pub struct InstalledAuthorities {
    /// Those of the Secrets with certificates, by name.
    pub secrets: BTreeMap<&'static str, CaLookup>,
    /// That of the ConfigMap with which the plugin verifies the agent.
    pub config_map: CaLookup,
    /// That of the topology webhook.
    pub webhook: CaLookup,
}

impl InstalledAuthorities {
    /// Reads the bundles of the installation in `namespace`.
    pub async fn gather(cluster: &Cluster, namespace: &str) -> Self {
        let mut secrets = BTreeMap::new();
        for name in [NAME, PROXY_SECRET, RATE_LIMIT_SECRET] {
            let secret = live::get(cluster, InstallKind::Secret, Some(namespace), name).await;
            secrets.insert(name, lookup(secret, of_secret));
        }
        let config_map = live::get(cluster, InstallKind::ConfigMap, Some(namespace), AUTHORITY_CONFIG_MAP).await;
        let kind = InstallKind::MutatingWebhookConfiguration;
        let webhook = live::get(cluster, kind, None, &webhook_name(namespace)).await;
        Self {
            secrets,
            config_map: lookup(config_map, of_config_map),
            webhook: lookup(webhook, of_webhook),
        }
    }
}

/// The name of the topology webhook of the installation in `namespace`.
pub fn webhook_name(namespace: &str) -> String {
    format!("envoy-gateway-topology-injector.{namespace}")
}

fn lookup(answer: Result<Option<Value>, Failure>, read: fn(&Value) -> CaBundle) -> CaLookup {
    match answer {
        Ok(object) => Ok(object.as_ref().map(read)),
        Err(failure) => Err(failure.short_reason()),
    }
}

fn of_secret(secret: &Value) -> CaBundle {
    let certificate = optional_string_at(secret, "/metadata/annotations/cert-manager.io~1certificate-name");
    CaBundle {
        fingerprints: fingerprints(&decoded_at(secret, "/data/ca.crt")),
        cert_manager_source: certificate.map(str::to_owned),
    }
}

fn of_config_map(config_map: &Value) -> CaBundle {
    CaBundle {
        fingerprints: fingerprints(
            optional_string_at(config_map, "/data/ca.crt")
                .unwrap_or_default()
                .as_bytes(),
        ),
        cert_manager_source: None,
    }
}

fn of_webhook(webhook: &Value) -> CaBundle {
    let certificate = optional_string_at(webhook, "/metadata/annotations/cert-manager.io~1inject-ca-from");
    let secret = optional_string_at(webhook, "/metadata/annotations/cert-manager.io~1inject-ca-from-secret");
    CaBundle {
        fingerprints: fingerprints(&decoded_at(webhook, "/webhooks/0/clientConfig/caBundle")),
        cert_manager_source: certificate.or(secret).map(str::to_owned),
    }
}

/// The bytes at `pointer`; empty if there are none. The API server returns only valid base64.
fn decoded_at(object: &Value, pointer: &str) -> Vec<u8> {
    let encoded = optional_string_at(object, pointer).unwrap_or_default();
    STANDARD.decode(encoded).unwrap_or_default()
}

fn fingerprints(pem: &[u8]) -> Vec<String> {
    let certificates = in_pem(pem).into_iter();
    certificates.map(|certificate| certificate.fingerprint).collect()
}
