//! `gateway-agent certgen`: generates, validates and rotates the control plane's certificates without dropping a
//! stream.
//!
//! [`generate`] generates them, [`inspect`] validates the existing ones, [`plan`] decides what to write in which
//! order, and [`secrets`] and [`folder`] write it. In the running agent, `publisher` keeps the published CA current.

pub mod folder;
pub mod inspect;
pub mod plan;
pub(crate) mod publisher;
pub mod secrets;

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use gateway_agent_support::tls::generate::{CertificateOwner, ControlPlaneLocation, GeneratedCertificates};
use gateway_api::config::DEFAULT_CONTROLLER_NAMESPACE;
use gateway_errors::error_text;

use self::folder::CertificateFolder;
use self::plan::{CertgenPlan, CertgenStep, CertificateFinding, CertificateState, ExistingCertificates};
use self::secrets::{CertificateSecrets, WebhookPatch};
use crate::cluster::ClusterSettings;
use crate::program::args::Certgen;
use crate::program::settings::ProcessEnvironment;

/// Where certificates are kept.
enum CertificateStore {
    Cluster(CertificateSecrets),
    Folder(CertificateFolder),
}

/// Generates missing certificates, replaces existing ones with `--overwrite`, and reports problems with the rest.
///
/// # Errors
/// When a read or write fails, or an unusable certificate is left in place. In the latter case everything else has been
/// written.
pub async fn run(args: &Certgen, environment: &ProcessEnvironment) -> anyhow::Result<()> {
    let Certgen {
        local,
        config_home,
        overwrite,
        disable_topology_injector,
        settle,
    } = args;
    let place = control_plane_location(environment, *local);
    let store = if *local {
        let path = config_home_of(config_home.as_ref(), environment)?.join("certs");
        CertificateStore::Folder(CertificateFolder { path })
    } else {
        let client = ClusterSettings::client().await?;
        CertificateStore::Cluster(CertificateSecrets {
            client,
            namespace: place.namespace.clone(),
        })
    };

    let now = SystemTime::now();
    let existing = store.read(*overwrite).await?;
    let fresh = GeneratedCertificates::generate(&place, now)?;
    let CertgenPlan {
        steps,
        make_oidc,
        findings,
    } = plan::plan(&existing, &fresh, *overwrite, now);
    for CertificateFinding { holder, state, text } in &findings {
        let sign = if *state == CertificateState::Good { "·" } else { "‼" };
        print_line(&format!("{sign} {}: {text}", store.name(*holder)));
    }

    if make_oidc {
        store.write_oidc().await?;
        print_line("✓ OIDC HMAC secret created");
    }
    run_steps(&store, steps, *settle, *disable_topology_injector).await?;
    // Even if nothing was written now: the ConfigMap or the webhook may have lost the CA since an earlier run.
    store.publish_ca(*disable_topology_injector).await?;

    let mut unusable = Vec::new();
    for CertificateFinding { holder, state, text } in &findings {
        if *state == CertificateState::Unusable {
            unusable.push(format!("{}: {text}", store.name(*holder)));
        }
    }
    ensure!(unusable.is_empty(), "{}", unusable.join("; "));
    Ok(())
}

fn control_plane_location(environment: &ProcessEnvironment, local: bool) -> ControlPlaneLocation {
    let namespace = environment.namespace.as_deref().unwrap_or(DEFAULT_CONTROLLER_NAMESPACE);
    let dns_domain = environment.dns_domain.as_deref().unwrap_or("cluster.local");
    ControlPlaneLocation {
        namespace: namespace.to_owned(),
        dns_domain: dns_domain.to_owned(),
        local,
    }
}

/// Writes the certificates of each step and publishes their CA. It waits for `settle` between the steps.
async fn run_steps(
    store: &CertificateStore,
    steps: Vec<CertgenStep>,
    settle: Duration,
    skip_webhook: bool,
) -> anyhow::Result<()> {
    for (index, CertgenStep { message, writes }) in steps.into_iter().enumerate() {
        if index > 0 {
            print_line(&format!("… waiting {} s for the change to propagate", settle.as_secs()));
            tokio::time::sleep(settle).await;
        }
        for (holder, material) in writes {
            store.write(holder, &material).await?;
        }
        store.publish_ca(skip_webhook).await?;
        print_line(&format!("✓ {message}"));
    }
    Ok(())
}

fn print_line(line: &str) {
    println!("{}", gateway_findings::escape::one_line(line));
}

/// The key for OIDC cookies of a standalone agent: the one from `certgen --local`, else one that is generated once in
/// the state directory.
pub fn standalone_oidc_key(state: Option<&std::path::Path>) -> Option<Vec<u8>> {
    // Without an accessible configuration directory, there is no key from `certgen`.
    if let Ok(home) = config_home_of(None, &ProcessEnvironment::of_process())
        && home.is_dir()
    {
        let certgen_folder = CertificateFolder {
            path: home.join("certs"),
        };
        match certgen_folder.read_oidc() {
            Ok(Some(key)) => return Some(key),
            Ok(None) => {}
            Err(error) => tracing::warn!("can't use the OIDC HMAC secret from `certgen --local`: {error:#}"),
        }
    }

    let state_folder = CertificateFolder {
        path: state?.to_owned(),
    };
    state_folder.read_or_generate_oidc().unwrap_or_else(|error| {
        tracing::warn!("can't use the OIDC HMAC secret in the state directory: {error:#}");
        None
    })
}

fn config_home_of(flag: Option<&PathBuf>, environment: &ProcessEnvironment) -> anyhow::Result<PathBuf> {
    if let Some(directory) = flag {
        return Ok(directory.clone());
    }
    let home = environment
        .home
        .as_ref()
        .context("HOME is not set: pass a directory with --config-home")?;
    Ok(home.join(".config/envoy-gateway"))
}

impl CertificateStore {
    async fn read(&self, overwrite: bool) -> anyhow::Result<ExistingCertificates> {
        match self {
            Self::Cluster(cluster) => cluster.read().await,
            Self::Folder(folder) => folder.read(overwrite),
        }
    }

    async fn write(
        &self,
        holder: CertificateOwner,
        material: &gateway_agent_support::tls::server_config::TlsFiles,
    ) -> anyhow::Result<()> {
        match self {
            Self::Cluster(cluster) => cluster.write(holder, material).await,
            Self::Folder(folder) => folder.write(holder, material),
        }
    }

    async fn write_oidc(&self) -> anyhow::Result<()> {
        match self {
            Self::Cluster(cluster) => cluster.write_oidc().await,
            Self::Folder(folder) => folder.write_oidc(),
        }
    }

    /// Publishes the CA for clients that don't read the Secrets: in a ConfigMap and in the webhook configuration.
    async fn publish_ca(&self, skip_webhook: bool) -> anyhow::Result<()> {
        let Self::Cluster(cluster) = self else { return Ok(()) };
        match cluster.publish_ca().await {
            Ok(true) => print_line(&format!(
                "✓ CA certificate published in the ConfigMap {}",
                secrets::CA_CONFIG_MAP
            )),
            Ok(false) => {}
            // Envoys don't need the ConfigMap, so missing RBAC for it must not block their certificates.
            Err(error) => print_line(&format!(
                "‼ {}; `kubectl gateway` can't verify the agent's certificate",
                error_text(&*error)
            )),
        }
        if !skip_webhook && cluster.patch_webhook().await? == WebhookPatch::Patched {
            print_line("✓ CA bundle of the topology webhook updated");
        }
        Ok(())
    }

    fn name(&self, holder: CertificateOwner) -> String {
        match self {
            Self::Cluster(cluster) => format!("Secret {}/{}", cluster.namespace, holder.secret()),
            Self::Folder(folder) => folder.path.join(holder.secret()).display().to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn certgen_creates_missing_certificates_then_fails_on_invalid_one() {
        let directory = tempfile::tempdir().unwrap();
        let asked = |overwrite| Certgen {
            local: true,
            config_home: Some(directory.path().to_owned()),
            overwrite,
            disable_topology_injector: true,
            settle: Duration::ZERO,
        };
        let environment = ProcessEnvironment::default();
        run(&asked(false), &environment).await.unwrap();
        let certs = directory.path().join("certs");
        std::fs::write(certs.join("envoy/tls.key"), "none").unwrap();
        std::fs::remove_dir_all(certs.join("envoy-rate-limit")).unwrap();
        let error = run(&asked(false), &environment).await.unwrap_err().to_string();
        assert!(
            error.contains("certs/envoy: tls.key") && error.contains("replace it with --overwrite"),
            "{error}"
        );
        assert!(certs.join("envoy-rate-limit/tls.crt").exists());
        run(&asked(true), &environment).await.unwrap();
        run(&asked(false), &environment).await.unwrap();
    }
}
