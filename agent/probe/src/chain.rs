//! Verifies the certificate chain that a live trace was served, as a client would.

use std::net::IpAddr;
use std::sync::LazyLock;

use gateway_evidence::certificate::certificate;
use gateway_findings::report::Verdict;
use gateway_tls_client::{authorities, certificates, clock_skew};
use gateway_trace::report::ServedChain;
use gateway_trace::request::Request;
use gateway_translate::secrets::starts_too_late;
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The CAs that this system trusts.
static SYSTEM_CAS: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut trusted = RootCertStore::empty();
    trusted.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    trusted
});

/// What a chain is verified against.
pub(crate) enum ChainVerifier {
    /// Nothing.
    Insecure,
    /// The system's CAs. Clients may trust others too, so an unknown issuer is no failure.
    Public,
    /// The user's CAs, and their certificates.
    Given(RootCertStore, Vec<CertificateDer<'static>>),
}

impl ChainVerifier {
    /// The verifier for the CAs in the PEM file `ca`, which may be empty.
    pub(crate) fn new(ca: &[u8], insecure: bool) -> Result<Self, String> {
        if insecure {
            Ok(Self::Insecure)
        } else if ca.is_empty() {
            Ok(Self::Public)
        } else {
            Ok(Self::Given(authorities(ca)?, certificates(ca)?))
        }
    }

    /// Describes and verifies `chain`; `None` if it is empty or its first certificate can't be parsed.
    pub(crate) fn verify(&self, chain: &[CertificateDer<'_>], request: &Request) -> Option<ServedChain> {
        let (leaf, intermediates) = chain.split_first()?;
        let shown = certificate(leaf)?;
        let (verdict, reason) = if matches!(self, Self::Insecure) {
            (Verdict::Unknown, "--insecure is set".to_owned())
        } else if let Some(wrong_name) = self.wrong_name(leaf, &shown.names, request) {
            wrong_name
        } else if let Some(wrong_time) = wrong_time(leaf, "it") {
            wrong_time
        } else {
            self.verify_issuer(leaf, intermediates)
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

    /// The verdict for a certificate that isn't valid for the name in `request`.
    fn wrong_name(&self, leaf: &CertificateDer<'_>, names: &[String], request: &Request) -> Option<(Verdict, String)> {
        let wanted = request.certified_name();
        // `names` has the common name of a certificate without alternative names, which curl accepts.
        if is_valid_for(leaf, wanted) || names.iter().any(|name| name.eq_ignore_ascii_case(wanted)) {
            return None;
        }
        // A load balancer that connects to an address rarely verifies it.
        let is_excused = wanted.parse::<IpAddr>().is_ok() && matches!(self, Self::Public);
        let verdict = if is_excused { Verdict::Unknown } else { Verdict::No };
        Some((verdict, format!("it isn't valid for {wanted}")))
    }

    /// The verdict on whether the chain leads to a trusted CA.
    fn verify_issuer(&self, leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) -> (Verdict, String) {
        let (trusted, trusted_ca) = match self {
            Self::Given(_, given) if given.iter().any(|certificate| certificate.as_ref() == leaf.as_ref()) => {
                return (Verdict::Yes, "it is in --cacert".to_owned());
            }
            Self::Given(trusted, _) => (trusted, "a CA in --cacert"),
            Self::Public | Self::Insecure => (&*SYSTEM_CAS, "a public CA"),
        };

        let algorithms = gateway_tls_client::crypto_provider()
            .signature_verification_algorithms
            .all;
        let time = clock_skew::verification_time(leaf, intermediates, UnixTime::now());
        let verified = ParsedCertificate::try_from(leaf).and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, trusted, intermediates, time, algorithms)
        });
        let Err(error) = verified else {
            return (Verdict::Yes, format!("its chain leads to {trusted_ca}"));
        };

        for intermediate in intermediates {
            if let Some(expired) = wrong_time(intermediate, "an intermediate certificate") {
                return expired;
            }
        }
        let reason = why_untrusted(&error, intermediates.last().unwrap_or(leaf), trusted_ca);
        match self {
            Self::Given(..) => (Verdict::No, reason),
            Self::Public | Self::Insecure => (Verdict::Unknown, format!("{reason}; pass --cacert to verify it")),
        }
    }
}

/// Whether `leaf` has `name` among its alternative names. What can't be parsed matches nothing.
fn is_valid_for(leaf: &CertificateDer<'_>, name: &str) -> bool {
    let Ok(leaf) = ParsedCertificate::try_from(leaf) else {
        return false;
    };
    let Ok(name) = ServerName::try_from(name) else {
        return false;
    };
    verify_server_name(&leaf, &name).is_ok()
}

/// Explains the verification `error` of a chain that ends with `last`. `trusted_ca` describes where it had to lead.
fn why_untrusted(error: &Error, last: &CertificateDer<'_>, trusted_ca: &str) -> String {
    let Ok((_, last)) = X509Certificate::from_der(last) else {
        return format!("its chain doesn't lead to {trusted_ca}, and the last certificate in it can't be parsed");
    };
    let issuer = last.issuer();
    if issuer == last.subject() {
        format!("its chain ends at the self-signed {issuer}, which isn't {trusted_ca}")
    } else if matches!(error, Error::InvalidCertificate(CertificateError::UnknownIssuer)) {
        format!(
            "its chain ends at the issuer {issuer}, which isn't {trusted_ca}, so an intermediate certificate may be \
             missing"
        )
    } else {
        error.to_string()
    }
}

/// The verdict for a certificate outside its validity period. One that can't be parsed fails the issuer check instead.
fn wrong_time(der: &CertificateDer<'_>, what: &str) -> Option<(Verdict, String)> {
    let (_, parsed) = X509Certificate::from_der(der).ok()?;
    let now = clock_skew::now();
    let has_started = !starts_too_late(parsed.validity().not_before.timestamp(), now);
    if has_started && now <= parsed.validity().not_after.timestamp() {
        return None;
    }
    let shown = certificate(der)?;
    let reason = format!("{what} is only valid from {} to {}", shown.not_before, shown.not_after);
    Some((Verdict::No, reason))
}

#[cfg(test)]
mod tests {
    use rcgen::generate_simple_self_signed;

    use super::*;

    #[test]
    fn untrusted_chain_with_an_unparsable_intermediate_gets_a_verdict() {
        let self_signed = |name: &str| generate_simple_self_signed([name.to_owned()]).unwrap().cert;
        let verifier = ChainVerifier::new(self_signed("ca.example").pem().as_bytes(), false).unwrap();
        let chain = [
            self_signed("shop.example").der().clone(),
            CertificateDer::from(vec![1, 2, 3]),
        ];
        let request = Request::parse("GET", "https://shop.example/", &[], None).unwrap();

        let served = verifier.verify(&chain, &request).unwrap();
        assert_eq!(served.verdict, Verdict::No);
        assert!(served.reason.contains("can't be parsed"), "{}", served.reason);
    }
}
