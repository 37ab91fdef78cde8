//! Certificates whose validity starts in the future, because their issuer's clock is ahead of ours.

use std::sync::Arc;
use std::time::Duration;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_translate::secrets::starts_too_late;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

/// When all certificates of a chain are valid, in Unix seconds.
struct ValidityPeriod {
    start: i64,
    end: i64,
}

impl ValidityPeriod {
    /// Certificates that can't be parsed are skipped: verifying or loading the chain reports them.
    fn of<'c>(chain: impl IntoIterator<Item = &'c [u8]>) -> Self {
        let mut start = i64::MIN;
        let mut end = i64::MAX;
        for der in chain {
            if let Ok((_, certificate)) = x509_parser::parse_x509_certificate(der) {
                start = start.max(certificate.validity().not_before.timestamp());
                end = end.min(certificate.validity().not_after.timestamp());
            }
        }
        Self { start, end }
    }

    fn of_pem(pem: &[u8]) -> Self {
        let chain: Vec<CertificateDer<'_>> = CertificateDer::pem_slice_iter(pem).map_while(Result::ok).collect();
        Self::of(chain.iter().map(AsRef::as_ref))
    }
}

/// The current time, in Unix seconds.
pub fn now() -> i64 {
    UnixTime::now().as_secs().cast_signed()
}

/// The time at which to verify a chain: `now`, or its start if clock skew explains that this is later.
pub fn verification_time(leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>], now: UnixTime) -> UnixTime {
    let mut chain: Vec<&[u8]> = vec![leaf.as_ref()];
    for intermediate in intermediates {
        chain.push(intermediate.as_ref());
    }
    let start = ValidityPeriod::of(chain).start;
    let seconds = now.as_secs().cast_signed();
    if start <= seconds || starts_too_late(start, seconds) {
        return now;
    }
    UnixTime::since_unix_epoch(Duration::from_secs(start.unsigned_abs()))
}

/// The error for a chain in PEM that starts later than clock skew explains.
pub fn too_early(pem: &[u8], now: i64) -> Option<String> {
    let start = ValidityPeriod::of_pem(pem).start;
    if !starts_too_late(start, now) {
        return None;
    }
    let start = Timestamp::from_unix_seconds(start)?;
    Some(format!(
        "it isn't valid before {start}; check the clocks of its issuer and of this node"
    ))
}

/// Whether the validity of a chain in PEM has started.
pub fn has_started(pem: &[u8]) -> bool {
    ValidityPeriod::of_pem(pem).start <= now()
}

/// Whether the agent keeps serving its `current` chain, because clients would reject the `next` one as not yet valid.
pub fn must_wait(current: &[u8], next: &[u8]) -> bool {
    !has_started(next) && has_started(current) && now() <= ValidityPeriod::of_pem(current).end
}

/// Verifies client certificates at their [`verification_time`].
#[derive(Debug)]
pub struct SkewTolerantVerifier(pub Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for SkewTolerantVerifier {
    fn offer_client_auth(&self) -> bool {
        self.0.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.0.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let time = verification_time(end_entity, intermediates, now);
        self.0.verify_client_cert(end_entity, intermediates, time)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
