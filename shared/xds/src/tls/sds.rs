//! Secrets on external SDS servers: the reference, and the server's cluster.

use gateway_api::names::hash;
use gateway_ir::tls::{SdsConfig, TlsCaCertificate, TlsCertificate};

use super::super::problem::BuildError;
use crate::message::address::pipe;
use crate::message::pb::cluster::{Cluster, cluster};
use crate::message::pb::core::api_config_source::ApiType;
use crate::message::pb::core::config_source::ConfigSourceSpecifier;
use crate::message::pb::core::{ApiConfigSource, ConfigSource, Http2ProtocolOptions};
use crate::message::pb::endpoint::lb_endpoint::HostIdentifier;
use crate::message::pb::endpoint::{ClusterLoadAssignment, Endpoint, LbEndpoint, LocalityLbEndpoints};
use crate::message::pb::tls::SdsSecretConfig;
use crate::message::values::{ads, cluster_grpc_service, seconds};

/// How much of the address is kept readable in the cluster's name.
const READABLE_LENGTH: usize = 48;
const CONNECT_SECONDS: i64 = 10;

/// A reference to the secret `name`, or to the secret on an external SDS server.
pub(crate) fn secret_reference(name: &str, external: Option<&SdsConfig>) -> SdsSecretConfig {
    let Some(external) = external else {
        return SdsSecretConfig {
            name: name.to_owned(),
            sds_config: Some(ads()),
        };
    };
    let server = ApiConfigSource {
        api_type: ApiType::Grpc.into(),
        grpc_services: vec![cluster_grpc_service(&cluster_name(&external.url()), "")],
        ..ApiConfigSource::default()
    };
    SdsSecretConfig {
        name: external.secret_name.clone(),
        sds_config: Some(ConfigSource {
            config_source_specifier: Some(ConfigSourceSpecifier::ApiConfigSource(server)),
            ..ConfigSource::default()
        }),
    }
}

/// A reference to the secret of each certificate.
pub(crate) fn certificate_references(certificates: &[TlsCertificate]) -> Vec<SdsSecretConfig> {
    certificates
        .iter()
        .map(|certificate| secret_reference(&certificate.name, certificate.sds.as_ref()))
        .collect()
}

/// The URLs of the SDS servers that provide these certificates and this CA.
pub(crate) fn servers<'a>(
    certificates: &'a [TlsCertificate],
    ca: Option<&'a TlsCaCertificate>,
) -> impl Iterator<Item = String> + 'a {
    certificates
        .iter()
        .filter_map(|certificate| certificate.sds.as_ref())
        .chain(ca.and_then(|ca| ca.sds.as_ref()))
        .map(SdsConfig::url)
        .filter(|url| !url.is_empty())
}

/// The cluster of the server at `url`, a Unix domain socket.
pub(crate) fn server_cluster(url: &str) -> Result<Cluster, BuildError> {
    let name = cluster_name(url);
    let endpoint = LbEndpoint {
        host_identifier: Some(HostIdentifier::Endpoint(Endpoint {
            address: Some(pipe(url.strip_prefix("unix://").unwrap_or(url))?),
            ..Endpoint::default()
        })),
        ..LbEndpoint::default()
    };

    #[expect(deprecated, reason = "the contents are Envoy Gateway's, which people patch")]
    Ok(Cluster {
        name: name.clone(),
        cluster_discovery_type: Some(cluster::ClusterDiscoveryType::Type(
            cluster::DiscoveryType::Static.into(),
        )),
        load_assignment: Some(ClusterLoadAssignment {
            cluster_name: name,
            endpoints: vec![LocalityLbEndpoints {
                lb_endpoints: vec![endpoint],
                ..LocalityLbEndpoints::default()
            }],
            ..ClusterLoadAssignment::default()
        }),
        connect_timeout: Some(seconds(CONNECT_SECONDS)),
        http2_protocol_options: Some(Http2ProtocolOptions::default()),
        ..Cluster::default()
    })
}

/// A readable name that is still unique: the end is a hash of the whole address.
fn cluster_name(url: &str) -> String {
    let address = url.strip_prefix("unix://").unwrap_or(url);
    let suffix = hash(address.as_bytes(), 16);
    let flat = address.replace('/', "_");
    let mut readable = flat.trim_matches('_').to_owned();
    while readable.len() > READABLE_LENGTH {
        readable.pop();
    }
    if readable.is_empty() {
        format!("sds_{suffix}")
    } else {
        format!("sds_{readable}_{suffix}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sds_cluster_name_is_the_socket_path_plus_a_hash() {
        let name = cluster_name("unix:///var/run/secrets/workload-spiffe-uds/socket");
        assert!(
            name.starts_with("sds_var_run_secrets_workload-spiffe-uds_socket_"),
            "{name}"
        );
        assert_eq!(name.len(), "sds_var_run_secrets_workload-spiffe-uds_socket_".len() + 32);
        assert_eq!(name, cluster_name("/var/run/secrets/workload-spiffe-uds/socket"));
    }
}
