//! What a proxy reads from a resource: what else it has to request, and whether it is valid.

use std::collections::BTreeMap;
use std::sync::Arc;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::{TransportSocket, transport_socket};
use envoy_types::pb::envoy::config::listener::v3::{Listener, filter};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3 as tls;
use envoy_types::pb::envoy::service::discovery::v3 as discovery;
use gateway_xds::filter_slots::SLOT_TYPE_URL;
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::ResourceType;
use hcm::http_connection_manager::RouteSpecifier;
use prost::{DecodeError, Message as _, Name as _};
use tls::common_tls_context::ValidationContextType;

/// A resource with this text in a field is rejected with its whole response.
pub(crate) const UNDECODABLE: &str = "reject-on-decoding";
/// A resource with this text in a field is rejected. The other clusters or listeners of its response are applied.
pub(crate) const UNLOADABLE: &str = "reject-on-loading";

/// A type that a proxy subscribes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Cluster,
    Endpoints,
    Listener,
    Slot,
    Route,
    Secret,
}

impl Kind {
    pub(crate) const ALL: [Self; 6] = [
        Self::Cluster,
        Self::Endpoints,
        Self::Listener,
        Self::Slot,
        Self::Route,
        Self::Secret,
    ];

    pub(crate) fn from_type_url(url: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.type_url() == url)
    }

    pub(crate) const fn type_url(self) -> &'static str {
        match self {
            Self::Cluster => ResourceType::Cluster.type_url(),
            Self::Endpoints => ResourceType::Endpoints.type_url(),
            Self::Listener => ResourceType::Listener.type_url(),
            Self::Slot => SLOT_TYPE_URL,
            Self::Route => ResourceType::Route.type_url(),
            Self::Secret => ResourceType::Secret.type_url(),
        }
    }

    pub(crate) const fn is_wildcard(self) -> bool {
        matches!(self, Self::Cluster | Self::Listener)
    }
}

/// One version of a resource, as it was received.
#[derive(Debug, Default)]
pub(crate) struct Received {
    pub(crate) name: Arc<str>,
    pub(crate) version: String,
    pub(crate) body: Vec<u8>,
    /// What a cluster or listener subscribes to, and waits for.
    pub(crate) needs: Vec<(Kind, Arc<str>)>,
    pub(super) has_health_check: bool,
    /// Only the preload listener has them. They never come.
    pub(crate) has_scoped_routes: bool,
    pub(super) is_undecodable: bool,
    pub(super) is_unloadable: bool,
}

/// The resources that proxies have received. They share them, so that each is read only once.
#[derive(Debug, Default)]
pub(crate) struct Library {
    by_name_and_version: BTreeMap<(Kind, String, String), Vec<Arc<Received>>>,
}

impl Library {
    pub(super) fn read(&mut self, kind: Kind, sent: &discovery::Resource) -> Arc<Received> {
        let body = sent.resource.as_ref().map_or(&[][..], |packed| &packed.value);
        let key = (kind, sent.name.clone(), sent.version.clone());
        let candidates = self.by_name_and_version.entry(key).or_default();
        if let Some(known) = candidates.iter().find(|known| known.body == body) {
            return Arc::clone(known);
        }

        let mut received = Received {
            name: sent.name.as_str().into(),
            version: sent.version.clone(),
            body: body.to_vec(),
            is_unloadable: may_mention(body, UNLOADABLE),
            ..Received::default()
        };
        let decoded = match kind {
            Kind::Cluster => received.read_cluster(body),
            Kind::Listener => received.read_listener(body),
            Kind::Endpoints | Kind::Slot | Kind::Route | Kind::Secret => Ok(()),
        };
        received.is_undecodable = decoded.is_err() || may_mention(body, UNDECODABLE);
        let received = Arc::new(received);
        candidates.push(Arc::clone(&received));
        received
    }
}

impl Received {
    fn read_cluster(&mut self, body: &[u8]) -> Result<(), DecodeError> {
        let cluster = Cluster::decode(body)?;
        self.has_health_check = !cluster.health_checks.is_empty();
        if let Some(eds) = cluster.eds_cluster_config {
            let name = if eds.service_name.is_empty() {
                cluster.name
            } else {
                eds.service_name
            };
            self.needs.push((Kind::Endpoints, name.into()));
        }
        let matched = cluster.transport_socket_matches.into_iter();
        for socket in matched
            .filter_map(|entry| entry.transport_socket)
            .chain(cluster.transport_socket)
        {
            self.read_socket(socket)?;
        }
        Ok(())
    }

    fn read_listener(&mut self, body: &[u8]) -> Result<(), DecodeError> {
        let listener = Listener::decode(body)?;
        for chain in listener.filter_chains.into_iter().chain(listener.default_filter_chain) {
            if let Some(socket) = chain.transport_socket {
                self.read_socket(socket)?;
            }
            for network_filter in chain.filters {
                if let Some(filter::ConfigType::TypedConfig(config)) = network_filter.config_type
                    && config.type_url == hcm::HttpConnectionManager::type_url()
                {
                    self.read_manager(hcm::HttpConnectionManager::decode(&*config.value)?);
                }
            }
        }
        Ok(())
    }

    fn read_manager(&mut self, manager: hcm::HttpConnectionManager) {
        match manager.route_specifier {
            Some(RouteSpecifier::Rds(rds)) => self.needs.push((Kind::Route, rds.route_config_name.into())),
            Some(RouteSpecifier::ScopedRoutes(_)) => self.has_scoped_routes = true,
            Some(RouteSpecifier::RouteConfig(_)) | None => {}
        }
        for filter in manager.http_filters {
            if let Some(hcm::http_filter::ConfigType::ConfigDiscovery(_)) = filter.config_type {
                self.needs.push((Kind::Slot, filter.name.into()));
            }
        }
    }

    fn read_socket(&mut self, socket: TransportSocket) -> Result<(), DecodeError> {
        let Some(transport_socket::ConfigType::TypedConfig(config)) = socket.config_type else {
            return Ok(());
        };
        let context = if config.type_url == tls::UpstreamTlsContext::type_url() {
            tls::UpstreamTlsContext::decode(&*config.value)?.common_tls_context
        } else if config.type_url == tls::DownstreamTlsContext::type_url() {
            tls::DownstreamTlsContext::decode(&*config.value)?.common_tls_context
        } else {
            None
        };
        let Some(context) = context else { return Ok(()) };

        let authority = match context.validation_context_type {
            Some(ValidationContextType::ValidationContextSdsSecretConfig(secret)) => Some(secret),
            Some(ValidationContextType::CombinedValidationContext(both)) => both.validation_context_sds_secret_config,
            _ => None,
        };
        for secret in context.tls_certificate_sds_secret_configs.into_iter().chain(authority) {
            if secret.sds_config.is_some() {
                self.needs.push((Kind::Secret, secret.name.into()));
            }
        }
        Ok(())
    }
}
