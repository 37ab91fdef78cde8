//! TLS versions, ciphers and other parameters, for both downstream and upstream.

use gateway_api::backend::tls::TlsVersion;
use gateway_ir::tls::TlsConfig;

use crate::message::pb::tls::TlsParameters;
use crate::message::pb::tls::tls_parameters::TlsProtocol;

/// The parameters a configuration sets, if any.
pub(crate) fn parameters(source: &TlsConfig) -> Option<TlsParameters> {
    let has_parameters = source.min_version.is_some()
        || source.max_version.is_some()
        || !source.ciphers.is_empty()
        || !source.ecdh_curves.is_empty()
        || !source.signature_algorithms.is_empty();
    if !has_parameters {
        return None;
    }
    Some(TlsParameters {
        tls_minimum_protocol_version: protocol(source.min_version.as_ref()).into(),
        tls_maximum_protocol_version: protocol(source.max_version.as_ref()).into(),
        cipher_suites: source.ciphers.clone(),
        ecdh_curves: source.ecdh_curves.clone(),
        signature_algorithms: source.signature_algorithms.clone(),
        ..TlsParameters::default()
    })
}

const fn protocol(version: Option<&TlsVersion>) -> TlsProtocol {
    match version {
        None | Some(TlsVersion::Auto | TlsVersion::Other(_)) => TlsProtocol::TlsAuto,
        Some(TlsVersion::V1_0) => TlsProtocol::TlSv10,
        Some(TlsVersion::V1_1) => TlsProtocol::TlSv11,
        Some(TlsVersion::V1_2) => TlsProtocol::TlSv12,
        Some(TlsVersion::V1_3) => TlsProtocol::TlSv13,
    }
}
