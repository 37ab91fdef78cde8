//! What HTTPS clients share: trusted CAs and client certificates.

pub mod clock_skew;

use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};

use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// Which server certificates are accepted.
#[derive(Clone, Debug)]
pub enum Trust {
    /// Certificates from these CAs that match the server name.
    Authorities(RootCertStore),
    /// Any certificate. It is only reported, not verified.
    AnyCertificate,
}

/// A client certificate and its key, in PEM.
#[derive(Clone, Copy, Debug)]
pub struct ClientIdentity<'p> {
    /// The certificate, followed by its intermediates.
    pub certificate: &'p [u8],
    /// Its key.
    pub key: &'p [u8],
}

/// The algorithms of all TLS connections of both programs.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but its replacement would add a second, large C library"
)]
pub fn crypto_provider() -> CryptoProvider {
    ring::default_provider()
}

/// A client configuration with the ALPN `protocols` in order of preference; no ALPN if there are none.
///
/// # Errors
/// Why the identity can't be used.
pub fn client(trust: Trust, identity: Option<ClientIdentity<'_>>, protocols: &[&[u8]]) -> Result<ClientConfig, String> {
    let message = |error: Error| error.to_string();
    let provider = Arc::new(crypto_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder.with_safe_default_protocol_versions().map_err(message)?;
    let builder = match trust {
        Trust::Authorities(trusted) => builder.with_root_certificates(trusted),
        Trust::AnyCertificate => builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate(provider))),
    };
    let mut config = match identity {
        None => builder.with_no_client_auth(),
        Some(ClientIdentity { certificate, key }) => {
            let chain = certificates(certificate)?;
            // The parser's message could quote the key.
            let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "no PEM private key found")?;
            builder.with_client_auth_cert(chain, key).map_err(message)?
        }
    };
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(config)
}

/// The authorities in a PEM file.
///
/// # Errors
/// When there are none, or one can't be used.
pub fn authorities(pem: &[u8]) -> Result<RootCertStore, String> {
    let mut trusted = RootCertStore::empty();
    for authority in certificates(pem)? {
        trusted.add(authority).map_err(|error| error.to_string())?;
    }
    Ok(trusted)
}

/// The certificates in a PEM file.
///
/// # Errors
/// When there are none, or the file is invalid.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if found.is_empty() => Err("no PEM certificate found".to_owned()),
        Ok(found) => Ok(found),
        // The parser's message could quote a key in the same file.
        Err(_) => Err("invalid PEM: a block is malformed; check its line breaks".to_owned()),
    }
}

/// Accepts any certificate, as long as the server proves that it has the key.
#[derive(Debug)]
struct AcceptAnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

/// A connection of any transport, for use as a trait object.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for S {}
