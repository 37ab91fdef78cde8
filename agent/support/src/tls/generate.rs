//! Generates certificates with a temporary CA. The CA's key is discarded after signing and never stored.

use std::time::{Duration, SystemTime};

use gateway_api::names::{CONTROL_PLANE, PROXY_SECRET, RATE_LIMIT_SECRET};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    SerialNumber, date_time_ymd,
};

/// How long everything is valid, as in Envoy Gateway: five years.
const VALID_FOR: Duration = Duration::from_hours(24 * 365 * 5);

/// How far certificates are backdated, to allow for clock skew.
const BACKDATE_BY: Duration = Duration::from_hours(24);

/// The OID of the `serialNumber` attribute, which distinguishes CAs of the same name.
const SERIAL_NUMBER: &[u64] = &[2, 5, 4, 5];

/// The common name of the CA, and the primary name of the server certificate.
pub const SERVICE: &str = CONTROL_PLANE;

/// The component that a certificate is issued to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateOwner {
    /// The control plane.
    Server,
    /// The proxies.
    Proxy,
    /// The rate limit service.
    RateLimit,
}

impl CertificateOwner {
    /// All holders, starting with the server, which the others trust.
    pub const ALL: [Self; 3] = [Self::Server, Self::Proxy, Self::RateLimit];

    /// The name of the Secret with the holder's certificate, as in Envoy Gateway.
    pub const fn secret(self) -> &'static str {
        match self {
            Self::Server => SERVICE,
            Self::Proxy => PROXY_SECRET,
            Self::RateLimit => RATE_LIMIT_SECRET,
        }
    }

    const fn common_name(self) -> &'static str {
        match self {
            Self::Server => SERVICE,
            Self::Proxy | Self::RateLimit => "*",
        }
    }
}

/// Where the control plane is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlPlaneLocation {
    /// The namespace of the control plane.
    pub namespace: String,
    /// The cluster's DNS domain.
    pub dns_domain: String,
    /// Whether the control plane runs on this host, and so also has the name `localhost`.
    pub local: bool,
}

impl ControlPlaneLocation {
    /// The DNS names of `holder`.
    pub fn names(&self, holder: CertificateOwner) -> Vec<String> {
        let Self {
            namespace,
            dns_domain,
            local,
        } = self;
        let mut names = match holder {
            CertificateOwner::Server => vec![
                SERVICE.to_owned(),
                format!("{SERVICE}.{namespace}"),
                format!("{SERVICE}.{namespace}.svc"),
                format!("{SERVICE}.{namespace}.svc.{dns_domain}"),
            ],
            CertificateOwner::Proxy | CertificateOwner::RateLimit => vec![format!("*.{namespace}")],
        };
        if *local {
            names.push("localhost".to_owned());
        }
        names
    }
}

/// A certificate and its key, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct CertificatePair {
    /// The certificate.
    pub certificate: String,
    /// The key.
    pub key: String,
}

impl std::fmt::Debug for CertificatePair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CertificatePair")
            .field("certificate", &self.certificate)
            .finish_non_exhaustive()
    }
}

/// A new CA and the certificates it signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeneratedCertificates {
    /// The CA certificate, in PEM.
    pub ca_certificate: String,
    /// The certificate of the control plane.
    pub server: CertificatePair,
    /// The certificate of proxies.
    pub proxy: CertificatePair,
    /// The certificate of the rate limit service.
    pub rate_limit: CertificatePair,
}

impl GeneratedCertificates {
    /// Generates the CA and all certificates, valid from `now`.
    ///
    /// # Errors
    /// When a name is invalid in a certificate, or the random number generator fails.
    pub fn generate(place: &ControlPlaneLocation, now: SystemTime) -> anyhow::Result<Self> {
        let authority = generate_ca(now)?;
        let pair = |holder| issue_certificate(place, holder, now, &authority.issuer);
        Ok(Self {
            server: pair(CertificateOwner::Server)?,
            proxy: pair(CertificateOwner::Proxy)?,
            rate_limit: pair(CertificateOwner::RateLimit)?,
            ca_certificate: authority.certificate,
        })
    }

    /// The certificate and key of `holder`.
    pub const fn pair(&self, holder: CertificateOwner) -> &CertificatePair {
        match holder {
            CertificateOwner::Server => &self.server,
            CertificateOwner::Proxy => &self.proxy,
            CertificateOwner::RateLimit => &self.rate_limit,
        }
    }
}

/// A secret of 32 random bytes.
///
/// # Errors
/// When there is no randomness.
pub fn random_secret() -> anyhow::Result<Vec<u8>> {
    let mut secret = vec![0; 32];
    random(&mut secret)?;
    Ok(secret)
}

struct GeneratedCa {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

fn generate_ca(now: SystemTime) -> anyhow::Result<GeneratedCa> {
    let (serial, serial_in_decimal) = serial()?;
    let mut params = params(SERVICE, now)?;
    params
        .distinguished_name
        .push(DnType::CustomDnType(SERIAL_NUMBER.to_vec()), serial_in_decimal);
    params.serial_number = Some(serial);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::KeyCertSign,
    ];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = params.self_signed(&key)?.pem();
    Ok(GeneratedCa {
        certificate,
        issuer: Issuer::new(params, key),
    })
}

fn issue_certificate(
    place: &ControlPlaneLocation,
    holder: CertificateOwner,
    now: SystemTime,
    issuer: &Issuer<'_, KeyPair>,
) -> anyhow::Result<CertificatePair> {
    let mut params = params(holder.common_name(), now)?;
    params.subject_alt_names = CertificateParams::new(place.names(holder))?.subject_alt_names;
    params.serial_number = Some(serial()?.0);
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::ContentCommitment,
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::DataEncipherment,
    ];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = params.signed_by(&key, issuer)?.pem();
    Ok(CertificatePair {
        certificate,
        key: key.serialize_pem(),
    })
}

/// The parameters common to all certificates.
fn params(common_name: &str, now: SystemTime) -> anyhow::Result<CertificateParams> {
    let now = now.duration_since(SystemTime::UNIX_EPOCH)?;
    let epoch = date_time_ymd(1970, 1, 1);
    let mut params = CertificateParams::default();
    params.not_before = epoch + now.saturating_sub(BACKDATE_BY);
    params.not_after = epoch + now + VALID_FOR;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

/// A random serial number, and its decimal form.
fn serial() -> anyhow::Result<(SerialNumber, String)> {
    let mut bytes = [0; 8];
    random(&mut bytes)?;
    // Positive, and never zero.
    let number = u64::from_be_bytes(bytes) >> 1 | 1;
    Ok((SerialNumber::from(number), number.to_string()))
}

fn random(bytes: &mut [u8]) -> anyhow::Result<()> {
    gateway_tls_client::crypto_provider()
        .secure_random
        .fill(bytes)
        .map_err(|_| anyhow::anyhow!("can't get random numbers from the operating system"))
}
