//! Builds the server TLS configuration from certificate, key and CA files, and reloads it when they change.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};
use tokio_util::sync::CancellationToken;

use crate::program::clock::Clock;

/// How often the files are looked at. The kubelet swaps all of them at once, minutes after the Secret changed.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The ALPN protocols: HTTP/2 for gRPC, and HTTP/1.1 because the API server offers nothing else when it calls a
/// webhook.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The current server configuration. Each handshake uses the latest.
pub type ServerConfigWatch = watch::Receiver<Arc<ServerConfig>>;

/// The files of one directory, as a Secret of type `kubernetes.io/tls` is mounted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// `tls.crt`: our certificate, followed by its intermediates.
    pub certificate: Vec<u8>,
    /// `tls.key`: its key.
    pub key: Vec<u8>,
    /// `ca.crt`: the authorities that are trusted.
    pub authorities: Vec<u8>,
}

/// The client certificate policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientCertPolicy {
    /// No client certificate is requested. Callers authenticate in another way, or not at all.
    NotRequested,
    /// A client certificate is required, signed by a CA in our `ca.crt`.
    Required,
    /// A client certificate is optional. If there is one, it must be signed by one of these CAs.
    Optional(Arc<Vec<CertificateDer<'static>>>),
}

/// Why TLS can't be served with some files.
#[derive(Debug, thiserror::Error)]
pub enum TlsFilesError {
    /// A file can't be read.
    #[error("can't read {}: {cause}", file.display())]
    Unreadable {
        /// Which one.
        file: PathBuf,
        /// Why.
        cause: io::Error,
    },
    /// The content of a file is wrong.
    #[error("{file} in {} is invalid: {why}", directory.display())]
    Unusable {
        /// The directory.
        directory: PathBuf,
        /// `tls.crt`, `tls.key` or `ca.crt`.
        file: &'static str,
        /// What is wrong with it.
        why: String,
    },
}

impl TlsFiles {
    /// Reads the files of `directory`.
    ///
    /// # Errors
    /// When one can't be read.
    pub fn read(directory: &Path) -> Result<Self, TlsFilesError> {
        let file = |name: &str| {
            let file = directory.join(name);
            std::fs::read(&file).map_err(|cause| TlsFilesError::Unreadable { file, cause })
        };
        Ok(Self {
            certificate: file("tls.crt")?,
            key: file("tls.key")?,
            authorities: file("ca.crt")?,
        })
    }

    /// The server configuration with this certificate and the client policy `policy`: TLS 1.3, HTTP/2 preferred.
    ///
    /// # Errors
    /// When a file's content is invalid, or the key doesn't match the certificate.
    pub fn server(&self, directory: &Path, policy: &ClientCertPolicy) -> Result<ServerConfig, TlsFilesError> {
        let Self {
            certificate,
            key,
            authorities,
        } = self;
        let unusable = |file, why: String| TlsFilesError::Unusable {
            directory: directory.to_path_buf(),
            file,
            why,
        };
        let chain = certificates(certificate).map_err(|why| unusable("tls.crt", why))?;
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|error| unusable("tls.key", format!("no PEM private key found ({error})")))?;
        let provider = Arc::new(ring::default_provider());
        let verifier = match policy {
            ClientCertPolicy::NotRequested => WebPkiClientVerifier::no_client_auth(),
            ClientCertPolicy::Required => {
                let trusted = certificates(authorities).map_err(|why| unusable("ca.crt", why))?;
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots(&trusted)), Arc::clone(&provider))
                    .build()
                    .map_err(|error| unusable("ca.crt", error.to_string()))?
            }
            ClientCertPolicy::Optional(trusted) => {
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots(trusted)), Arc::clone(&provider))
                    .allow_unauthenticated()
                    .build()
                    .map_err(|error| unusable("ca.crt", error.to_string()))?
            }
        };
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| unusable("tls.crt", error.to_string()))?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, key)
            .map_err(|error| unusable("tls.key", format!("it does not match tls.crt ({error})")))?;
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
        Ok(config)
    }
}

/// The certificates in a PEM file.
///
/// # Errors
/// When there are none, or one is broken.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if found.is_empty() => Err("no PEM certificate found".to_owned()),
        Ok(found) => Ok(found),
        Err(error) => Err(format!("invalid PEM ({error})")),
    }
}

/// When the first of the certificates in a PEM file expires, in Unix seconds; `None` if none can be read.
pub(crate) fn first_expiry(pem: &[u8]) -> Option<i64> {
    let expiry = |der: CertificateDer<'_>| {
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
        Some(certificate.validity().not_after.timestamp())
    };
    CertificateDer::pem_slice_iter(pem)
        .map_while(Result::ok)
        .filter_map(expiry)
        .min()
}

/// The CAs as a rustls root store. CAs that can't be parsed are skipped, so they trust no one; errors are reported
/// where the verifier is built.
fn roots(authorities: &[CertificateDer<'static>]) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().cloned());
    roots
}

/// Loads the files of `directory` now. The returned future reloads them whenever they or `policy` change, until `stop`.
/// If new files are unusable, the previous configuration stays.
///
/// # Errors
/// When they can't be used now.
pub fn load_and_watch(
    directory: PathBuf,
    policy: watch::Receiver<ClientCertPolicy>,
    stop: CancellationToken,
) -> Result<(ServerConfigWatch, impl Future<Output = ()> + Send + 'static), TlsFilesError> {
    load_and_watch_observed(directory, policy, Clock::System, stop, |_| {})
}

/// Like [`load_and_watch`]. Calls `observe` with the files whenever they take effect, and with `None` when a reload
/// fails.
pub(crate) fn load_and_watch_observed(
    directory: PathBuf,
    policy: watch::Receiver<ClientCertPolicy>,
    clock: Clock,
    stop: CancellationToken,
    observe: impl Fn(Option<&TlsFiles>) + Send + 'static,
) -> Result<(ServerConfigWatch, impl Future<Output = ()> + Send + 'static), TlsFilesError> {
    let current_policy = policy.borrow().clone();
    let material = TlsFiles::read(&directory)?;
    let (fresh, current) = watch::channel(Arc::new(material.server(&directory, &current_policy)?));
    observe(Some(&material));
    let refresh = async move {
        let mut used = (material, current_policy);
        let mut last_error = String::new();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = clock.sleep(POLL_INTERVAL) => {}
            }
            let from = directory.clone();
            let current_policy = policy.borrow().clone();
            let Ok(read) = tokio::task::spawn_blocking(move || TlsFiles::read(&from)).await else {
                continue;
            };
            let newer = match read {
                Ok(material) if (&material, &current_policy) == (&used.0, &used.1) => {
                    last_error.clear();
                    continue;
                }
                Ok(material) => material
                    .server(&directory, &current_policy)
                    .map(|config| (config, material)),
                Err(error) => Err(error),
            };
            observe(newer.as_ref().ok().map(|(_, material)| material));
            match newer {
                Ok((config, material)) => {
                    tracing::info!(directory = %directory.display(), "certificates reloaded");
                    fresh.send_replace(Arc::new(config));
                    used = (material, current_policy);
                    last_error.clear();
                }
                Err(error) if error.to_string() != last_error => {
                    tracing::warn!("{error}; still using the previous certificates");
                    last_error = error.to_string();
                }
                Err(_) => {}
            }
        }
    };
    Ok((current, refresh))
}
