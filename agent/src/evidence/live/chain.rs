//! Verifies the certificate chain that a live trace was served, as a client would.

use std::net::IpAddr;
use std::sync::LazyLock;

use gateway_shared::reports::certificate::certificate;
use gateway_shared::reports::report::Verdict;
use gateway_shared::trace::report::ServedChain;
use gateway_shared::trace::request::Request;
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::tls::client::authorities;
use crate::tls::server_config::certificates;

/// The CAs that the agent's system trusts.
static SYSTEM_CAS: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut trusted = RootCertStore::empty();
    trusted.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    trusted
});

/// What a chain is verified against.
pub(super) enum ChainVerifier {
    /// Nothing.
    Insecure,
    /// The system's CAs. Clients may trust others too, so an unknown issuer is no failure.
    Public,
    /// The user's CAs, and their certificates.
    Given(RootCertStore, Vec<CertificateDer<'static>>),
}

impl ChainVerifier {
    /// The verifier for the CAs in the PEM file `ca`, which may be empty.
    pub(super) fn new(ca: &[u8], insecure: bool) -> Result<Self, String> {
        Ok(match ca {
            _ if insecure => Self::Insecure,
            [] => Self::Public,
            ca => Self::Given(authorities(ca)?, certificates(ca)?),
        })
    }

    /// Describes and verifies `chain`; `None` if it is empty or can't be parsed.
    pub(super) fn verify(&self, chain: &[CertificateDer<'_>], request: &Request) -> Option<ServedChain> {
        let (leaf, intermediates) = chain.split_first()?;
        let shown = certificate(leaf)?;
        let (verdict, reason) = match self {
            Self::Insecure => (Verdict::Unknown, "--insecure is set".to_owned()),
            _ => self
                .wrong_name(leaf, &shown.names, request)
                .or_else(|| wrong_time(leaf, "it"))
                .or_else(|| self.issuer(leaf, intermediates))?,
        };
        let names = if shown.names.is_empty() {
            "no name".to_owned()
        } else {
            shown.names.join(", ")
        };
        let certificate = format!("for {names}, issued by {}, expires {}", shown.issuer, shown.not_after);
        Some(ServedChain {
            certificate,
            verdict,
            reason,
        })
    }

    fn wrong_name(&self, leaf: &CertificateDer<'_>, names: &[String], request: &Request) -> Option<(Verdict, String)> {
        let wanted = request.certified_name();
        let parsed = ParsedCertificate::try_from(leaf)
            .ok()
            .zip(ServerName::try_from(wanted).ok());
        // `names` has the common name of a certificate without alternative names, which curl accepts.
        if parsed.is_some_and(|(leaf, name)| verify_server_name(&leaf, &name).is_ok())
            || names.iter().any(|name| name.eq_ignore_ascii_case(wanted))
        {
            return None;
        }
        // A load balancer that connects to an address rarely verifies it.
        let is_excused = wanted.parse::<IpAddr>().is_ok() && matches!(self, Self::Public);
        Some((
            if is_excused { Verdict::Unknown } else { Verdict::No },
            format!("it isn't valid for {wanted}"),
        ))
    }

    fn issuer(&self, leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) -> Option<(Verdict, String)> {
        let (trusted, whose) = match self {
            Self::Given(_, given) if given.iter().any(|it| it.as_ref() == leaf.as_ref()) => {
                return Some((Verdict::Yes, "it is in --cacert".to_owned()));
            }
            Self::Given(trusted, _) => (trusted, "a CA in --cacert"),
            Self::Public | Self::Insecure => (&*SYSTEM_CAS, "a public CA"),
        };
        let algorithms = ring::default_provider().signature_verification_algorithms.all;
        let verified = ParsedCertificate::try_from(leaf).and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, trusted, intermediates, UnixTime::now(), algorithms)
        });
        let Err(error) = verified else {
            return Some((Verdict::Yes, format!("its chain leads to {whose}")));
        };
        if let Some(expired) = intermediates
            .iter()
            .find_map(|it| wrong_time(it, "an intermediate certificate"))
        {
            return Some(expired);
        }
        let (_, last) = X509Certificate::from_der(intermediates.last().unwrap_or(leaf)).ok()?;
        let issuer = last.issuer();
        let reason = match error {
            _ if issuer == last.subject() => format!("its chain ends at the self-signed {issuer}, which isn't {whose}"),
            Error::InvalidCertificate(CertificateError::UnknownIssuer) => format!(
                "its chain ends at the issuer {issuer}, which isn't {whose}, so an intermediate certificate may be missing"
            ),
            other => other.to_string(),
        };
        Some(match self {
            Self::Given(..) => (Verdict::No, reason),
            Self::Public | Self::Insecure => (Verdict::Unknown, format!("{reason}; pass --cacert to verify it")),
        })
    }
}

/// The verdict for a certificate outside its validity period.
fn wrong_time(der: &CertificateDer<'_>, what: &str) -> Option<(Verdict, String)> {
    let (_, parsed) = X509Certificate::from_der(der).ok()?;
    let shown = certificate(der)?;
    let reason = || format!("{what} is only valid from {} to {}", shown.not_before, shown.not_after);
    (!parsed.validity().is_valid()).then(|| (Verdict::No, reason()))
}
