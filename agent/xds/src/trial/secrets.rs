//! Puts secrets into the TLS settings of a trial. Envoy validates TLS settings only once it has their secrets.

use envoy_types::pb::envoy::config::core::v3::data_source::Specifier;
use envoy_types::pb::envoy::config::core::v3::transport_socket::ConfigType;
use envoy_types::pb::envoy::config::core::v3::{DataSource, TransportSocket};
use envoy_types::pb::envoy::extensions::transport_sockets::proxy_protocol::v3::ProxyProtocolUpstreamTransport;
use envoy_types::pb::envoy::extensions::transport_sockets::quic::v3::{QuicDownstreamTransport, QuicUpstreamTransport};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::common_tls_context::ValidationContextType;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::{
    CertificateValidationContext, CommonTlsContext, DownstreamTlsContext, SdsSecretConfig, Secret, TlsCertificate,
    UpstreamTlsContext, secret,
};
use envoy_types::pb::google::protobuf::Any;
use gateway_xds::message::encode::pack;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use prost::{Message, Name};

/// Replaces the references of `socket` to the secrets of `table` with their content.
pub(super) fn inline(socket: &mut TransportSocket, table: &XdsResources) {
    let Some(ConfigType::TypedConfig(config)) = &mut socket.config_type else {
        return;
    };
    edit(config, |tls: &mut DownstreamTlsContext| {
        inline_in_context(tls.common_tls_context.as_mut(), table);
    });
    edit(config, |quic: &mut QuicDownstreamTransport| {
        if let Some(tls) = &mut quic.downstream_tls_context {
            inline_in_context(tls.common_tls_context.as_mut(), table);
        }
    });
    edit(config, |tls: &mut UpstreamTlsContext| {
        inline_in_context(tls.common_tls_context.as_mut(), table);
    });
    edit(config, |quic: &mut QuicUpstreamTransport| {
        if let Some(tls) = &mut quic.upstream_tls_context {
            inline_in_context(tls.common_tls_context.as_mut(), table);
        }
    });
    edit(config, |wrapper: &mut ProxyProtocolUpstreamTransport| {
        if let Some(inner) = &mut wrapper.transport_socket {
            inline(inner, table);
        }
    });
}

/// Default TLS settings for a listener with `secret`, if that is a certificate.
pub(super) fn serving(secret: &Resource) -> Option<TransportSocket> {
    let secret::Type::TlsCertificate(certificate) = decode(secret)? else {
        return None;
    };
    let common = CommonTlsContext {
        tls_certificates: vec![certificate],
        ..CommonTlsContext::default()
    };
    Some(tls_socket(pack(&DownstreamTlsContext {
        common_tls_context: Some(common),
        ..DownstreamTlsContext::default()
    })))
}

/// Default TLS settings for a cluster that trusts the CA certificates in `pem`.
pub(super) fn trusting(pem: &str) -> TransportSocket {
    let validation = CertificateValidationContext {
        trusted_ca: Some(inline_bytes(pem.as_bytes())),
        ..CertificateValidationContext::default()
    };
    let common = CommonTlsContext {
        validation_context_type: Some(ValidationContextType::ValidationContext(validation)),
        ..CommonTlsContext::default()
    };
    tls_socket(pack(&UpstreamTlsContext {
        common_tls_context: Some(common),
        ..UpstreamTlsContext::default()
    }))
}

fn tls_socket(config: Any) -> TransportSocket {
    TransportSocket {
        name: "envoy.transport_sockets.tls".to_owned(),
        config_type: Some(ConfigType::TypedConfig(config)),
    }
}

/// Applies `change` to `config`, if that is an `M`.
fn edit<M: Message + Name + Default>(config: &mut Any, change: impl FnOnce(&mut M)) {
    if config.type_url == M::type_url()
        && let Ok(mut message) = M::decode(config.value.as_slice())
    {
        change(&mut message);
        *config = pack(&message);
    }
}

fn inline_in_context(context: Option<&mut CommonTlsContext>, table: &XdsResources) {
    let Some(context) = context else { return };

    // Envoy takes either references or inline certificates.
    let references = context.tls_certificate_sds_secret_configs.iter();
    let certificates: Option<Vec<_>> = references.map(|reference| certificate(reference, table)).collect();
    if let Some(certificates) = certificates {
        context.tls_certificates.extend(certificates);
        context.tls_certificate_sds_secret_configs.clear();
    }

    if let Some(validation) = inline_validation(context, table) {
        context.validation_context_type = Some(ValidationContextType::ValidationContext(validation));
    }
}

/// The validation settings of `context` with their secret, if `table` has that.
fn inline_validation(context: &CommonTlsContext, table: &XdsResources) -> Option<CertificateValidationContext> {
    match context.validation_context_type.as_ref()? {
        ValidationContextType::ValidationContextSdsSecretConfig(reference) => validation(reference, table),
        ValidationContextType::CombinedValidationContext(combined) => {
            let from_secret = validation(combined.validation_context_sds_secret_config.as_ref()?, table)?;
            let mut merged = combined.default_validation_context.clone().unwrap_or_default();
            merged.merge(from_secret.encode_to_vec().as_slice()).ok()?;
            Some(merged)
        }
        _ => None,
    }
}

/// The certificate that Envoy reads from the secret of `reference`. It is empty if a patch has changed the secret's type.
fn certificate(reference: &SdsSecretConfig, table: &XdsResources) -> Option<TlsCertificate> {
    let mut certificate = match decode(table.of(ResourceType::Secret).get(&reference.name)?) {
        Some(secret::Type::TlsCertificate(certificate)) => certificate,
        _ => TlsCertificate::default(),
    };
    // Envoy rejects a secret without content, but skips such an inline certificate.
    if certificate.certificate_chain.is_none() && certificate.pkcs12.is_none() {
        certificate.certificate_chain = Some(inline_bytes(&[]));
    }
    Some(certificate)
}

fn validation(reference: &SdsSecretConfig, table: &XdsResources) -> Option<CertificateValidationContext> {
    match decode(table.of(ResourceType::Secret).get(&reference.name)?) {
        Some(secret::Type::ValidationContext(validation)) => Some(validation),
        _ => Some(CertificateValidationContext::default()),
    }
}

fn inline_bytes(bytes: &[u8]) -> DataSource {
    DataSource {
        specifier: Some(Specifier::InlineBytes(bytes.to_vec())),
        ..DataSource::default()
    }
}

fn decode(secret: &Resource) -> Option<secret::Type> {
    // The agent encoded it, so it decodes.
    Secret::decode(secret.body.as_ref()).ok()?.r#type
}
