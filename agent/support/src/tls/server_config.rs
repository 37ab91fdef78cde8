//! Builds the server TLS configuration from certificate, key and CA files, and reloads it when they change.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub use gateway_tls_client::certificates;
use tokio::sync::watch;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};
use tokio_util::sync::CancellationToken;

use gateway_tls_client::clock_skew::{self, SkewTolerantVerifier};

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
            // The parser's message could quote the key.
            .map_err(|_| unusable("tls.key", "no PEM private key found".to_owned()))?;
        let provider = Arc::new(gateway_tls_client::crypto_provider());
        let verifier = client_verifier(policy, authorities, &provider).map_err(|why| unusable("ca.crt", why))?;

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

/// The verifier of client certificates for `policy`. `own_authorities` is our `ca.crt`.
fn client_verifier(
    policy: &ClientCertPolicy,
    own_authorities: &[u8],
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, String> {
    let trusting = |authorities: &[CertificateDer<'static>]| {
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots(authorities)), Arc::clone(provider))
    };
    let builder = match policy {
        ClientCertPolicy::NotRequested => return Ok(WebPkiClientVerifier::no_client_auth()),
        ClientCertPolicy::Required => trusting(&certificates(own_authorities)?),
        ClientCertPolicy::Optional(authorities) => trusting(authorities).allow_unauthenticated(),
    };
    let verifier = builder.build().map_err(|error| error.to_string())?;
    Ok(Arc::new(SkewTolerantVerifier(verifier)))
}

/// When the first of the certificates in a PEM file expires, in Unix seconds; `None` if none can be read.
pub fn first_expiry(pem: &[u8]) -> Option<i64> {
    first_overdue(pem, 0)
}

/// When the renewal of one of the certificates in a PEM file is first overdue, in Unix seconds; `None` if none can be
/// read. Issuers renew a certificate when a third of its lifetime is left, so it is overdue in its last fifth, but at
/// most `max_days` before it expires.
pub fn first_overdue(pem: &[u8], max_days: i64) -> Option<i64> {
    let overdue = |der: CertificateDer<'_>| {
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
        let start = certificate.validity().not_before.timestamp();
        let end = certificate.validity().not_after.timestamp();
        let last_fifth = (end - start).max(0) / 5;
        Some(end - last_fifth.min(max_days * 24 * 3600))
    };
    CertificateDer::pem_slice_iter(pem)
        .map_while(Result::ok)
        .filter_map(overdue)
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
pub fn load_and_watch_observed(
    directory: PathBuf,
    policy: watch::Receiver<ClientCertPolicy>,
    clock: Clock,
    stop: CancellationToken,
    observe: impl Fn(Option<&TlsFiles>) + Send + 'static,
) -> Result<(ServerConfigWatch, impl Future<Output = ()> + Send + 'static), TlsFilesError> {
    let initial_policy = policy.borrow().clone();
    let files = TlsFiles::read(&directory)?;
    let (sender, current) = watch::channel(Arc::new(files.server(&directory, &initial_policy)?));
    observe(Some(&files));

    let mut loaded = LoadedConfig {
        directory,
        files,
        policy: initial_policy,
        sender,
    };
    let refresh = async move {
        let mut last_error = String::new();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = clock.sleep(POLL_INTERVAL) => {}
            }
            let current_policy = policy.borrow().clone();
            match loaded.reload_if_changed(current_policy).await {
                Ok(is_reloaded) => {
                    last_error.clear();
                    if is_reloaded {
                        observe(Some(&loaded.files));
                    }
                }
                Err(error) => {
                    observe(None);
                    if error.to_string() != last_error {
                        tracing::warn!("{error}; still using the previous certificates");
                        last_error = error.to_string();
                    }
                }
            }
        }
    };
    Ok((current, refresh))
}

/// What the current server configuration was made from, and where it is published.
struct LoadedConfig {
    directory: PathBuf,
    files: TlsFiles,
    policy: ClientCertPolicy,
    sender: watch::Sender<Arc<ServerConfig>>,
}

impl LoadedConfig {
    /// Reads the files, and publishes a new configuration if they or `policy` have changed. Returns whether it did.
    async fn reload_if_changed(&mut self, policy: ClientCertPolicy) -> Result<bool, TlsFilesError> {
        let directory = self.directory.clone();
        // The task only fails while the runtime shuts down.
        let Ok(files) = tokio::task::spawn_blocking(move || TlsFiles::read(&directory)).await else {
            return Ok(false);
        };
        let mut files = files?;
        if files != self.files && clock_skew::must_wait(&self.files.certificate, &files.certificate) {
            if let Some(why) = clock_skew::too_early(&files.certificate, clock_skew::now()) {
                return Err(TlsFilesError::Unusable {
                    directory: self.directory.clone(),
                    file: "tls.crt",
                    why,
                });
            }
            files = self.files.clone();
        }
        if files == self.files && policy == self.policy {
            return Ok(false);
        }

        let config = files.server(&self.directory, &policy)?;
        tracing::info!(directory = %self.directory.display(), "certificates reloaded");
        self.sender.send_replace(Arc::new(config));
        self.files = files;
        self.policy = policy;
        Ok(true)
    }
}
