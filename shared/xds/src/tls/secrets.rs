//! Secrets that the agent itself serves. Those of SDS servers and extension servers aren't included.

use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::security::oidc::Oidc;
use gateway_ir::tls::{TlsCaCertificate, TlsCertificate, TlsCrl};

use crate::message::pb::core::DataSource;
use crate::message::pb::core::data_source::Specifier;
use crate::message::pb::tls::{
    CertificateValidationContext, GenericSecret, Secret, TlsCertificate as EnvoyCertificate, secret,
};
use crate::message::values::inline_bytes;

/// The path of the system CA bundle in the proxy image.
const SYSTEM_CA_PATH: &str = "/etc/ssl/certs/ca-certificates.crt";

/// A certificate with its key.
pub(crate) fn certificate(source: &TlsCertificate) -> Option<Secret> {
    let TlsCertificate {
        name,
        sds,
        certificate,
        private_key,
        ocsp_staple,
        extension,
    } = source;
    if sds.is_some() || extension.is_some() {
        return None;
    }

    let mut content = EnvoyCertificate {
        certificate_chain: Some(inline_bytes(certificate.as_slice())),
        private_key: Some(inline_bytes(private_key.as_slice())),
        ..EnvoyCertificate::default()
    };
    if !ocsp_staple.is_empty() {
        content.ocsp_staple = Some(inline_bytes(ocsp_staple.as_slice()));
    }
    Some(Secret {
        name: name.clone(),
        r#type: Some(secret::Type::TlsCertificate(content)),
    })
}

/// A CA, with its revocation list.
pub(crate) fn ca_certificate(source: &TlsCaCertificate, crl: Option<&TlsCrl>) -> Option<Secret> {
    let TlsCaCertificate { name, certificate, sds } = source;
    if sds.is_some() {
        return None;
    }
    let context = CertificateValidationContext {
        trusted_ca: Some(inline_bytes(certificate.as_slice())),
        crl: crl.map(|crl| inline_bytes(crl.data.as_slice())),
        only_verify_leaf_cert_crl: crl.is_some_and(|crl| crl.only_verify_leaf_certificate),
        ..CertificateValidationContext::default()
    };
    Some(validation(name, context))
}

/// A secret with this name for the system CA bundle.
pub(crate) fn system_ca_bundle(name: &str) -> Secret {
    validation(name, system_trust())
}

/// A validation context that trusts the system CA bundle.
pub(crate) fn system_trust() -> CertificateValidationContext {
    CertificateValidationContext {
        trusted_ca: Some(DataSource {
            specifier: Some(Specifier::Filename(SYSTEM_CA_PATH.to_owned())),
            ..DataSource::default()
        }),
        ..CertificateValidationContext::default()
    }
}

/// The name of the secret with an injected credential.
pub(crate) fn credential_name(source: &CredentialInjection) -> String {
    format!("credential_injector/credential/{}", source.name)
}

/// An injected credential.
pub(crate) fn credential(source: &CredentialInjection) -> Secret {
    generic(credential_name(source), source.credential.as_slice())
}

/// How the names of an OIDC filter's secrets begin.
pub const OIDC_SECRET_PREFIX: &str = "oauth2/";

/// The name of an OIDC filter's client secret.
pub(crate) fn oidc_client_secret_name(source: &Oidc) -> String {
    format!("{OIDC_SECRET_PREFIX}client_secret/{}", source.name)
}

/// The name of the secret that signs an OIDC filter's cookies.
pub(crate) fn oidc_hmac_secret_name(source: &Oidc) -> String {
    format!("{OIDC_SECRET_PREFIX}hmac_secret/{}", source.name)
}

/// Both secrets of an OIDC filter.
pub(crate) fn oidc_secrets(source: &Oidc) -> [Secret; 2] {
    [
        generic(oidc_client_secret_name(source), source.client_secret.as_slice()),
        generic(oidc_hmac_secret_name(source), source.hmac_secret.as_slice()),
    ]
}

fn generic(name: String, content: &[u8]) -> Secret {
    let secret = GenericSecret {
        secret: Some(inline_bytes(content)),
        ..GenericSecret::default()
    };
    Secret {
        name,
        r#type: Some(secret::Type::GenericSecret(secret)),
    }
}

fn validation(name: &str, context: CertificateValidationContext) -> Secret {
    Secret {
        name: name.to_owned(),
        r#type: Some(secret::Type::ValidationContext(context)),
    }
}
