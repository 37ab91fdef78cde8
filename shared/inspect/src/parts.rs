//! Summarizes the contents of an Envoy resource in terms of its source objects. Private keys are never included.

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::{ClusterDiscoveryType, DiscoveryType};
use envoy_types::pb::envoy::config::core::v3::data_source::Specifier;
use envoy_types::pb::envoy::config::core::v3::{DataSource, HealthStatus};
use envoy_types::pb::envoy::config::endpoint::v3::{ClusterLoadAssignment, LbEndpoint};
use envoy_types::pb::envoy::config::listener::v3::{FilterChain, Listener, listener_filter};
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::route_action::ClusterSpecifier;
use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::Secret;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::secret::Type;
use gateway_evidence::certificate::{Certificate, in_pem};
use gateway_findings::report::ReportedObject;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::index::{route_configurations, tcp_clusters, udp_clusters};
use gateway_reports::facts::provenance::source_object;
use gateway_reports::facts::socket_address::format_address;
use gateway_trace::backend::{address, backend_name};
use gateway_trace::matching::describe_match;
use gateway_xds::table::{Resource, ResourceType};
use gateway_xds::{PlainName, UsualName};
use prost::Message as _;

/// One element of a resource: a filter chain, a route, an endpoint or a certificate.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Part"))]
pub struct ResourcePart {
    /// Its name, if it has its own.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The object it is named after.
    pub object: Option<ReportedObject>,
    /// A description: an address, a route's match, or a certificate's names.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub what: String,
    /// Where it sends traffic: route configurations, clusters, or the object that an endpoint belongs to.
    pub leads_to: Vec<String>,
    /// The certificate's details, if it is one.
    pub certificate: Option<Certificate>,
}

/// The start of a leaf certificate's description.
const LEAF_CERTIFICATE: &str = "certificate";
/// What precedes the names in a certificate's description.
const BEFORE_NAMES: &str = " for ";

impl ResourcePart {
    /// The description; for a leaf certificate only its names.
    pub fn short_description(&self) -> &str {
        let names = self
            .what
            .strip_prefix(LEAF_CERTIFICATE)
            .and_then(|rest| rest.strip_prefix(BEFORE_NAMES));
        names.unwrap_or(&self.what)
    }
}

/// The parts of `resource`; empty if it can't be decoded.
pub fn parts(context: &ExplainContext<'_>, kind: ResourceType, resource: &Resource) -> Vec<ResourcePart> {
    let body = resource.body.as_ref();
    let decoded = match kind {
        ResourceType::Listener => Listener::decode(body).map(|listener| listener_parts(&listener)),
        ResourceType::Route => RouteConfiguration::decode(body).map(|routes| route_parts(&routes)),
        ResourceType::Cluster => Cluster::decode(body).map(|cluster| vec![cluster_part(&cluster)]),
        ResourceType::Endpoints => ClusterLoadAssignment::decode(body).map(|endpoints| endpoint_parts(&endpoints)),
        ResourceType::Secret => Secret::decode(body).map(|secret| secret_parts(&secret)),
        ResourceType::Runtime => Ok(Vec::new()),
    };

    let mut parts = decoded.unwrap_or_default();
    for name in parts.iter_mut().flat_map(|part| &mut part.leads_to) {
        name.truncate(UsualName::of(name).as_str().len());
    }
    for part in parts.iter_mut().filter(|part| !part.name.is_empty()) {
        part.object = source_object(context, &part.name).map(|(object, _)| object);
    }
    parts
}

/// One part for each filter chain. A UDP listener has none, and is one part itself.
fn listener_parts(listener: &Listener) -> Vec<ResourcePart> {
    let address = listener.address.as_ref().and_then(format_address).unwrap_or_default();
    let chains = listener.filter_chains.iter().chain(&listener.default_filter_chain);
    let parts: Vec<ResourcePart> = chains.map(|chain| filter_chain_part(&address, chain)).collect();
    if !parts.is_empty() {
        return parts;
    }

    let mut clusters = Vec::new();
    for filter in &listener.listener_filters {
        if let Some(listener_filter::ConfigType::TypedConfig(config)) = &filter.config_type
            && let Some(cluster) = udp_clusters(config)
        {
            clusters.push(cluster);
        }
    }
    vec![ResourcePart {
        what: format!("{address} UDP"),
        leads_to: clusters,
        ..ResourcePart::default()
    }]
}

fn filter_chain_part(address: &str, chain: &FilterChain) -> ResourcePart {
    let routes: Vec<String> = route_configurations(chain)
        .map(|name| PlainName::of(&name).as_str().to_owned())
        .collect();
    let is_http = !routes.is_empty();
    let terminates_tls = chain.transport_socket.is_some();
    let protocol = match (is_http, terminates_tls) {
        (true, true) => "HTTPS",
        (true, false) => "HTTP",
        (false, true) => "TLS",
        (false, false) => "TCP",
    };
    let server_names = match &chain.filter_chain_match {
        Some(wanted) => wanted.server_names.join(","),
        None => String::new(),
    };

    let leads_to = if is_http {
        routes
    } else {
        chain.filters.iter().flat_map(tcp_clusters).collect()
    };
    ResourcePart {
        name: chain.name.clone(),
        what: format!("{address} {protocol} {server_names}").trim_end().to_owned(),
        leads_to,
        ..ResourcePart::default()
    }
}

fn route_parts(configuration: &RouteConfiguration) -> Vec<ResourcePart> {
    let mut parts = Vec::new();
    for host in &configuration.virtual_hosts {
        let domains = host.domains.join(",");
        for route in &host.routes {
            let matches = route.r#match.as_ref().map(describe_match).unwrap_or_default();
            parts.push(ResourcePart {
                name: route.name.clone(),
                what: format!("{domains} {matches}"),
                leads_to: destinations(route),
                ..ResourcePart::default()
            });
        }
    }
    parts
}

fn destinations(route: &Route) -> Vec<String> {
    match &route.action {
        Some(Action::Route(action)) => match &action.cluster_specifier {
            Some(ClusterSpecifier::Cluster(name)) => vec![name.clone()],
            Some(ClusterSpecifier::WeightedClusters(weighted)) => {
                weighted.clusters.iter().map(|cluster| cluster.name.clone()).collect()
            }
            _ => vec!["a cluster chosen per request".to_owned()],
        },
        Some(Action::Redirect(_)) => vec!["a redirect".to_owned()],
        Some(Action::DirectResponse(answer)) => vec![format!("status {}", answer.status)],
        _ => Vec::new(),
    }
}

fn cluster_part(cluster: &Cluster) -> ResourcePart {
    let endpoints = cluster.load_assignment.as_ref().map(endpoint_parts).unwrap_or_default();
    let mut leads_to: Vec<String> = endpoints.into_iter().flat_map(|part| part.leads_to).collect();
    leads_to.dedup();
    ResourcePart {
        what: format!("{}, {}", describe_discovery(cluster), describe_load_balancer(cluster)),
        leads_to,
        ..ResourcePart::default()
    }
}

/// How Envoy finds the endpoints of `cluster`.
fn describe_discovery(cluster: &Cluster) -> &'static str {
    match &cluster.cluster_discovery_type {
        Some(ClusterDiscoveryType::Type(number)) => match DiscoveryType::try_from(*number) {
            Ok(DiscoveryType::Eds) => "endpoints by EDS",
            Ok(DiscoveryType::StrictDns | DiscoveryType::LogicalDns) => "endpoints by DNS",
            _ => "fixed endpoints",
        },
        _ if cluster.load_assignment.is_some() => "endpoints by DNS",
        _ => "endpoints chosen per request",
    }
}

/// `least request`.
fn describe_load_balancer(cluster: &Cluster) -> String {
    // Envoy ignores `lb_policy` when `load_balancing_policy` is set.
    let name = if let Some(balancing) = &cluster.load_balancing_policy
        && let Some(policy) = balancing.policies.first()
        && let Some(extension) = &policy.typed_extension_config
    {
        extension.name.rsplit('.').next().unwrap_or_default()
    } else {
        cluster.lb_policy().as_str_name()
    };
    name.to_lowercase().replace('_', " ")
}

fn endpoint_parts(assignment: &ClusterLoadAssignment) -> Vec<ResourcePart> {
    let mut parts = Vec::new();
    for locality in &assignment.endpoints {
        let backend = locality.metadata.as_ref().and_then(backend_name);
        for endpoint in &locality.lb_endpoints {
            parts.push(ResourcePart {
                what: describe_endpoint(endpoint),
                leads_to: backend.as_slice().to_vec(),
                ..ResourcePart::default()
            });
        }
    }
    parts
}

/// The address, and the health if the endpoint isn't ready.
fn describe_endpoint(endpoint: &LbEndpoint) -> String {
    let health = match endpoint.health_status() {
        HealthStatus::Unknown | HealthStatus::Healthy => "",
        HealthStatus::Draining => " draining",
        _ => " not ready",
    };
    format!("{}{health}", address(endpoint).unwrap_or_default())
}

/// One part for each certificate, or one for the whole secret if it has none.
fn secret_parts(secret: &Secret) -> Vec<ResourcePart> {
    let (label, source) = match &secret.r#type {
        Some(Type::TlsCertificate(certificate)) => (LEAF_CERTIFICATE, certificate.certificate_chain.as_ref()),
        Some(Type::ValidationContext(validation)) => ("authority", validation.trusted_ca.as_ref()),
        Some(Type::SessionTicketKeys(_)) => ("session ticket keys", None),
        Some(Type::GenericSecret(_)) | None => ("a secret", None),
    };
    let mut certificates = source.map(certificates).unwrap_or_default();
    if certificates.is_empty() {
        return vec![ResourcePart {
            what: label.to_owned(),
            ..ResourcePart::default()
        }];
    }

    // List only the leaf of a certificate chain, but every CA certificate.
    if matches!(secret.r#type, Some(Type::TlsCertificate(_))) {
        certificates.truncate(1);
    }
    certificates
        .into_iter()
        .map(|certificate| certificate_part(label, certificate))
        .collect()
}

fn certificate_part(label: &str, certificate: Certificate) -> ResourcePart {
    let names = certificate.names.join(",");
    let what = if names.is_empty() {
        label.to_owned()
    } else {
        format!("{label}{BEFORE_NAMES}{names}")
    };
    ResourcePart {
        what,
        certificate: Some(certificate),
        ..ResourcePart::default()
    }
}

fn certificates(source: &DataSource) -> Vec<Certificate> {
    match &source.specifier {
        Some(Specifier::InlineBytes(bytes)) => in_pem(bytes),
        Some(Specifier::InlineString(text)) => in_pem(text.as_bytes()),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::TlsCertificate;
    use gateway_pipeline::PipelineOutput;
    use gateway_reports::facts::sources::Sources;
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn secret_summary_has_the_certificate_and_no_private_key() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let params = CertificateParams::new(vec!["shop.example.com".to_owned()]).unwrap();
        let certificate = params.self_signed(&key).unwrap();
        let inline = |text: String| {
            Some(DataSource {
                specifier: Some(Specifier::InlineString(text)),
                ..DataSource::default()
            })
        };
        let pair = TlsCertificate {
            certificate_chain: inline(certificate.pem()),
            private_key: inline(key.serialize_pem()),
            ..TlsCertificate::default()
        };
        let secret = Secret {
            name: "infra/cert".to_owned(),
            r#type: Some(Type::TlsCertificate(pair)),
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let resource = Resource::new("infra/cert", secret.encode_to_vec());
        let parts = parts(
            &ExplainContext::new(&outcome, &sources, None),
            ResourceType::Secret,
            &resource,
        );
        let details = parts[0].certificate.as_ref().unwrap();
        assert_eq!(
            (details.names.as_slice(), details.fingerprint.len()),
            (&["shop.example.com".to_owned()][..], 95)
        );
        assert!(!serde_json::to_string(&parts).unwrap().contains("PRIVATE"));
    }
}
