//! Summarizes the contents of an Envoy resource in terms of its source objects. Private keys are never included.

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::{ClusterDiscoveryType, DiscoveryType};
use envoy_types::pb::envoy::config::core::v3::data_source::Specifier;
use envoy_types::pb::envoy::config::core::v3::{DataSource, HealthStatus};
use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::config::listener::v3::{FilterChain, Listener};
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::route_action::ClusterSpecifier;
use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::Secret;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::secret::Type;
use gateway_xds::plain_name;
use gateway_xds::table::{Resource, ResourceType};
use prost::Message as _;

use crate::reports::certificate::{Certificate, in_pem};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::index::{route_configurations, tcp_clusters, udp_clusters};
use crate::reports::facts::localities::object_in_metadata;
use crate::reports::facts::provenance::source_object;
use crate::reports::report::ReportedObject;
use crate::trace::backend::{address, format_address};
use crate::trace::matching::describe_match;

/// One element of a resource: a filter chain, a route, an endpoint or a certificate.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "Part"))]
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
    let mut parts = match kind {
        ResourceType::Listener => Listener::decode(body).map(|it| of_listener(&it)).unwrap_or_default(),
        ResourceType::Route => RouteConfiguration::decode(body)
            .map(|it| of_routes(&it))
            .unwrap_or_default(),
        ResourceType::Cluster => Cluster::decode(body)
            .map(|it| vec![of_cluster(&it)])
            .unwrap_or_default(),
        ResourceType::Endpoints => ClusterLoadAssignment::decode(body)
            .map(|it| of_endpoints(&it))
            .unwrap_or_default(),
        ResourceType::Secret => Secret::decode(body).map(|it| of_secret(&it)).unwrap_or_default(),
        ResourceType::Runtime => Vec::new(),
    };
    for part in parts.iter_mut().filter(|part| !part.name.is_empty()) {
        part.object = source_object(context, &part.name).map(|(object, _)| object);
    }
    parts
}

fn of_listener(listener: &Listener) -> Vec<ResourcePart> {
    let address = listener.address.as_ref().and_then(format_address).unwrap_or_default();
    let chain = |chain: &FilterChain| {
        let routes: Vec<String> = route_configurations(chain)
            .map(|name| plain_name(&name).to_owned())
            .collect();
        let protocol = match (routes.is_empty(), chain.transport_socket.is_some()) {
            (false, true) => "HTTPS",
            (false, false) => "HTTP",
            (true, true) => "TLS",
            (true, false) => "TCP",
        };
        let names = chain
            .filter_chain_match
            .as_ref()
            .map(|it| it.server_names.join(","))
            .unwrap_or_default();
        let leads_to = if routes.is_empty() {
            chain.filters.iter().flat_map(tcp_clusters).collect()
        } else {
            routes
        };
        let what = format!("{address} {protocol} {names}").trim_end().to_owned();
        ResourcePart {
            name: chain.name.clone(),
            what,
            leads_to,
            ..ResourcePart::default()
        }
    };
    let chains: Vec<ResourcePart> = listener
        .filter_chains
        .iter()
        .chain(&listener.default_filter_chain)
        .map(chain)
        .collect();
    if !chains.is_empty() {
        return chains;
    }
    let filters = listener
        .listener_filters
        .iter()
        .filter_map(|filter| match &filter.config_type {
            Some(envoy_types::pb::envoy::config::listener::v3::listener_filter::ConfigType::TypedConfig(it)) => {
                Some(it)
            }
            _ => None,
        });
    vec![ResourcePart {
        what: format!("{address} UDP"),
        leads_to: filters.filter_map(udp_clusters).collect(),
        ..ResourcePart::default()
    }]
}

fn of_routes(configuration: &RouteConfiguration) -> Vec<ResourcePart> {
    let hosts = configuration.virtual_hosts.iter();
    let routes = hosts.flat_map(|host| host.routes.iter().map(move |route| (host.domains.join(","), route)));
    let part = |(domains, route): (String, &Route)| ResourcePart {
        name: route.name.clone(),
        what: format!(
            "{domains} {}",
            route.r#match.as_ref().map(describe_match).unwrap_or_default()
        ),
        leads_to: destinations(route),
        ..ResourcePart::default()
    };
    routes.map(part).collect()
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

fn of_cluster(cluster: &Cluster) -> ResourcePart {
    let found = match &cluster.cluster_discovery_type {
        Some(ClusterDiscoveryType::Type(number)) => match DiscoveryType::try_from(*number) {
            Ok(DiscoveryType::Eds) => "endpoints by EDS",
            Ok(DiscoveryType::StrictDns | DiscoveryType::LogicalDns) => "endpoints by DNS",
            _ => "fixed endpoints",
        },
        _ if cluster.load_assignment.is_some() => "endpoints by DNS",
        _ => "endpoints chosen per request",
    };
    // Envoy ignores `lb_policy` when `load_balancing_policy` is set.
    let policy = cluster
        .load_balancing_policy
        .as_ref()
        .and_then(|it| it.policies.first()?.typed_extension_config.as_ref());
    let balanced = policy
        .and_then(|policy| policy.name.rsplit('.').next())
        .unwrap_or(cluster.lb_policy().as_str_name());
    let balanced = balanced.to_lowercase().replace('_', " ");
    let known = cluster.load_assignment.as_ref().map(of_endpoints).unwrap_or_default();
    let mut leads_to: Vec<String> = known.into_iter().flat_map(|part| part.leads_to).collect();
    leads_to.dedup();
    ResourcePart {
        what: format!("{found}, {balanced}"),
        leads_to,
        ..ResourcePart::default()
    }
}

fn of_endpoints(assignment: &ClusterLoadAssignment) -> Vec<ResourcePart> {
    let localities = assignment.endpoints.iter().flat_map(|locality| {
        let named = locality.metadata.as_ref().and_then(object_in_metadata);
        let named = named.map(|(object, port)| match port {
            Some(port) => format!("{object}:{port}"),
            None => object.to_string(),
        });
        locality
            .lb_endpoints
            .iter()
            .map(move |endpoint| (named.clone(), endpoint))
    });
    let part = |(named, endpoint): (Option<String>, &_)| {
        let endpoint: &envoy_types::pb::envoy::config::endpoint::v3::LbEndpoint = endpoint;
        let health = match endpoint.health_status() {
            HealthStatus::Unknown | HealthStatus::Healthy => "",
            HealthStatus::Draining => " draining",
            _ => " not ready",
        };
        let what = format!("{}{health}", address(endpoint).unwrap_or_default());
        ResourcePart {
            what,
            leads_to: named.into_iter().collect(),
            ..ResourcePart::default()
        }
    };
    localities.map(part).collect()
}

fn of_secret(secret: &Secret) -> Vec<ResourcePart> {
    let (what, source) = match &secret.r#type {
        Some(Type::TlsCertificate(certificate)) => (LEAF_CERTIFICATE, certificate.certificate_chain.as_ref()),
        Some(Type::ValidationContext(validation)) => ("authority", validation.trusted_ca.as_ref()),
        Some(Type::SessionTicketKeys(_)) => ("session ticket keys", None),
        Some(Type::GenericSecret(_)) | None => ("a secret", None),
    };
    // List only the leaf of a certificate chain, but every CA certificate.
    let shown = if what == LEAF_CERTIFICATE { 1 } else { usize::MAX };
    let certificates: Vec<Certificate> = source.into_iter().flat_map(certificates).take(shown).collect();
    if certificates.is_empty() {
        return vec![ResourcePart {
            what: what.to_owned(),
            ..ResourcePart::default()
        }];
    }
    let part = |certificate: Certificate| {
        let names = certificate.names.join(",");
        let what = if names.is_empty() {
            what.to_owned()
        } else {
            format!("{what}{BEFORE_NAMES}{names}")
        };
        ResourcePart {
            what,
            certificate: Some(certificate),
            ..ResourcePart::default()
        }
    };
    certificates.into_iter().map(part).collect()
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
    use rcgen::{CertificateParams, KeyPair};

    use super::*;
    use crate::reports::facts::sources::Sources;
    use gateway_pipeline::PipelineOutput;

    #[test]
    fn secret_summary_has_the_certificate_and_no_private_key() {
        let key = KeyPair::generate().unwrap();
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
