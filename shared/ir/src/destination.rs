//! Where traffic goes: destinations, their settings, endpoints and shared clusters.

use std::sync::Arc;

use gateway_api::backend::tls::TlsVersion;
use gateway_api::envoy_proxy::IpFamily;
use serde::{Deserialize, Serialize};

use crate::listener::client_settings::Http1Settings;
use crate::metadata::ResourceMetadata;
use crate::route::credential_injection::CredentialInjection;
use crate::route::header::AddHeader;
use crate::route::url_rewrite::UrlRewrite;
use crate::serialization::absence::{empty_as_none, is_default};
use crate::tls::TlsUpstreamConfig;
use crate::traffic::ClusterTrafficFeatures;
use crate::traffic::load_balancer::PreferLocalZone;

/// Where a route's traffic goes, one setting for each backend reference.
#[apply(ir_struct!)]
pub struct RouteDestination {
    /// Its name, also used as the cluster name.
    pub name: Arc<str>,
    /// The name used in its statistics.
    pub stat_name: Option<Arc<str>>,
    /// Backends with their endpoints.
    pub settings: Vec<DestinationSetting>,
    /// Backends in clusters shared with other routes.
    pub backend_cluster_refs: Vec<BackendClusterRef>,
    /// The object it was made from.
    pub metadata: Option<Arc<ResourceMetadata>>,
}

/// A cluster that several routes share.
#[apply(ir_struct!)]
pub struct BackendCluster {
    /// Its name; references use it.
    pub name: Arc<str>,
    /// The name used in its statistics.
    pub stat_name: Option<Arc<str>>,
    /// The backend with its endpoints.
    pub setting: Option<DestinationSetting>,
    /// The object it was made from.
    pub metadata: Option<Arc<ResourceMetadata>>,
    /// Traffic policy settings for the cluster.
    pub traffic: Option<ClusterTrafficFeatures>,
    /// Whether upstream connections use the client's HTTP version.
    pub use_client_protocol: Option<bool>,
}

impl BackendCluster {
    /// Whether `name` is that of a shared cluster, such as `service/shop/cart/80/http`.
    pub fn is_name(name: &str) -> bool {
        let mut parts = name.split('/');
        matches!(parts.next(), Some("service" | "serviceimport" | "backend")) && parts.nth(2).is_some()
    }
}

/// A reference to a shared cluster.
#[apply(ir_struct!)]
pub struct BackendClusterRef {
    /// The cluster's name.
    pub name: Arc<str>,
    /// Whether a policy on the backend enables HTTP/3 for the cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub http3: bool,
    /// Its share of the traffic.
    pub weight: Option<u32>,
}

/// One backend of a destination.
#[apply(ir_struct!)]
pub struct DestinationSetting {
    /// Its name, also used as the cluster name when each backend has its own cluster.
    pub name: Arc<str>,
    /// Whether the upstream is resolved from the request's host.
    #[serde(skip_serializing_if = "is_default")]
    pub is_dynamic_resolver: bool,
    /// Whether an extension server makes the cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub is_custom_backend: bool,
    /// Its share of the traffic.
    pub weight: Option<u32>,
    /// Its priority; 0 is the highest.
    pub priority: Option<u32>,
    /// The protocol of its endpoints; if not set, HTTP or TCP, depending on the route.
    #[serde(deserialize_with = "empty_as_none")]
    pub protocol: Option<AppProtocol>,
    /// Whether HTTP/1.1 is used although the route could do HTTP/2.
    #[serde(rename = "forceHTTP1Upstream", skip_serializing_if = "is_default")]
    pub force_http1_upstream: bool,
    /// Its endpoints.
    pub endpoints: Vec<DestinationEndpoint>,
    /// What kind of addresses the endpoints have.
    pub address_type: Option<DestinationAddressType>,
    /// Their IP family.
    pub ip_family: Option<IpFamily>,
    /// Upstream TLS settings.
    pub tls: Option<Box<TlsUpstreamConfig>>,
    /// Changes to requests and responses for this backend only.
    pub filters: Option<Box<DestinationFilters>>,
    /// Prefer endpoints in the proxy's zone.
    pub prefer_local: Option<Box<PreferLocalZone>>,
    /// The object it was made from.
    pub metadata: Option<Arc<ResourceMetadata>>,
    /// Whether the reference is broken (answered with 500), as opposed to having no endpoints (503).
    #[serde(skip_serializing_if = "is_default")]
    pub invalid: bool,
}

/// One address traffic goes to.
#[apply(ir_struct!)]
pub struct DestinationEndpoint {
    /// Its hostname, for TLS and Host rewrites.
    pub hostname: Option<String>,
    /// IP address or domain name; empty for a socket.
    pub host: String,
    /// Its port; 0 for a socket.
    pub port: u32,
    /// The path of a Unix domain socket.
    pub path: Option<String>,
    /// Whether it is draining and gets no new requests.
    #[serde(skip_serializing_if = "is_default")]
    pub draining: bool,
    /// The zone it is in.
    pub zone: Option<String>,
}

/// How much of a destination's weight is usable.
#[apply(ir_struct!)]
pub struct BackendWeights {
    /// Weight of usable backends.
    pub valid: u32,
    /// Weight of broken references, answered with 500.
    pub invalid: u32,
    /// Weight of backends without endpoints, answered with 503.
    pub no_endpoints: u32,
}

/// Changes to requests and responses for one backend.
#[apply(ir_struct!)]
pub struct DestinationFilters {
    /// Headers to add or set on requests.
    pub add_request_headers: Vec<AddHeader>,
    /// Headers to remove from requests.
    pub remove_request_headers: Vec<String>,
    /// Headers to add or set on responses.
    pub add_response_headers: Vec<AddHeader>,
    /// Headers to remove from responses.
    pub remove_response_headers: Vec<String>,
    /// A credential to add to requests.
    pub credential_injection: Option<Box<CredentialInjection>>,
    /// Host and path rewrites.
    pub url_rewrite: Option<Box<UrlRewrite>>,
    /// Authorization services, which are called in order after those of the route.
    pub external_auth: Vec<ExternalAuth>,
}

/// An authorization service that must allow each request.
#[apply(ir_struct!)]
pub struct ExternalAuth {
    /// The service. Its name is part of the filter's name, and ends with the filter's position in the rule.
    pub destination: RouteDestination,
    /// The service's host and port.
    pub authority: String,
    /// Settings of an HTTP service; without them, it uses gRPC.
    pub http: Option<HttpExternalAuth>,
    /// Request headers sent to it. If empty, a gRPC service gets all, and an HTTP service only Envoy's minimum.
    pub request_headers: Vec<String>,
    /// The largest request body, in bytes, if the body is sent to it.
    pub max_body_bytes: Option<u32>,
}

/// Settings of an HTTP authorization service.
#[apply(ir_struct!)]
pub struct HttpExternalAuth {
    /// A prefix for the request's path: empty, or with a leading and no trailing `/`.
    pub path_prefix: String,
    /// Headers of its response to forward upstream. If empty, all but the control headers, or none with the runtime flag
    /// `ExternalAuthListedHeadersOnly`.
    pub response_headers: Vec<String>,
}

/// The application protocol of an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AppProtocol {
    /// gRPC.
    #[serde(rename = "GRPC")]
    Grpc,
    /// gRPC-Web.
    #[serde(rename = "GRPC-Web")]
    GrpcWeb,
    /// HTTP/1.1.
    #[serde(rename = "HTTP")]
    Http,
    /// HTTP/2.
    #[serde(rename = "HTTP2")]
    Http2,
    /// HTTP with TLS.
    #[serde(rename = "HTTPS")]
    Https,
    /// TCP.
    #[serde(rename = "TCP")]
    Tcp,
    /// UDP.
    #[serde(rename = "UDP")]
    Udp,
}

impl AppProtocol {
    /// Its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Grpc => "GRPC",
            Self::GrpcWeb => "GRPC-Web",
            Self::Http => "HTTP",
            Self::Http2 => "HTTP2",
            Self::Https => "HTTPS",
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
        }
    }

    /// The transport protocol, as written in a Service port.
    pub const fn transport(self) -> &'static str {
        match self {
            Self::Udp => "UDP",
            Self::Grpc | Self::GrpcWeb | Self::Http | Self::Http2 | Self::Https | Self::Tcp => "TCP",
        }
    }
}

/// What kind of addresses a group of endpoints has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DestinationAddressType {
    /// IP addresses.
    #[serde(rename = "IP")]
    Ip,
    /// Domain names.
    #[serde(rename = "FQDN")]
    Fqdn,
    /// Domain names and others.
    Mixed,
    /// Unix domain sockets.
    #[serde(rename = "UDS")]
    Uds,
    /// IP addresses and sockets.
    #[serde(rename = "STATIC")]
    Static,
}

impl BackendWeights {
    /// Weight that can't be served.
    pub fn unavailable(&self) -> u32 {
        self.invalid.saturating_add(self.no_endpoints)
    }

    /// Adds `weight` to the valid, invalid or no-endpoints total, depending on `setting`. `None` counts as 0.
    pub fn add(&mut self, setting: &DestinationSetting, weight: Option<u32>) {
        let sum = if setting.invalid {
            &mut self.invalid
        } else if setting.is_usable() {
            &mut self.valid
        } else {
            &mut self.no_endpoints
        };
        *sum = sum.saturating_add(weight.unwrap_or(0));
    }
}

impl RouteDestination {
    /// How much of the settings' weight is usable. Shared clusters aren't counted: their settings are stored elsewhere.
    pub fn backend_weights(&self) -> BackendWeights {
        let mut weights = BackendWeights::default();
        for setting in &self.settings {
            weights.add(setting, setting.weight);
        }
        weights
    }

    /// Whether the settings are too different to share one cluster.
    pub fn needs_cluster_per_setting(&self) -> bool {
        self.has_mixed_endpoints()
            || (self.settings.len() > 1 && self.has_custom_backend())
            || self.has_filters_in_settings()
            || (self.settings.len() > 1 && self.has_prefer_local_zone())
            || self.has_mixed_upstream_protocols()
            || self.has_mixed_auto_sni()
            || self.has_mixed_request_sni()
    }

    /// Whether domain names are mixed with other address types. IP addresses and sockets don't count as mixed.
    pub fn has_mixed_endpoints(&self) -> bool {
        let types = || self.settings.iter().filter_map(|setting| setting.address_type);
        let has_mixed_setting = types().any(|kind| kind == DestinationAddressType::Mixed);
        let has_names = types().any(|kind| kind == DestinationAddressType::Fqdn);
        has_mixed_setting || (has_names && types().any(|kind| kind != DestinationAddressType::Fqdn))
    }

    /// Whether an extension server makes the cluster of a backend.
    pub fn has_custom_backend(&self) -> bool {
        self.settings.iter().any(|setting| setting.is_custom_backend)
    }

    /// Whether a backend has filters of its own.
    pub fn has_filters_in_settings(&self) -> bool {
        self.settings.iter().any(|setting| setting.filters.is_some())
    }

    /// Whether a backend prefers the proxy's zone.
    pub fn has_prefer_local_zone(&self) -> bool {
        self.settings.iter().any(|setting| setting.prefer_local.is_some())
    }

    /// Whether some backends need HTTP/1.1 and others HTTP/2.
    pub fn has_mixed_upstream_protocols(&self) -> bool {
        if self.settings.iter().any(DestinationSetting::speaks_http2) {
            return self.settings.iter().any(|setting| setting.force_http1_upstream)
                || self.settings_with_endpoints().any(|setting| !setting.speaks_http2());
        }

        // One backend that can't negotiate makes the whole cluster use HTTP/1.1.
        let one_negotiates_http2 = self
            .settings_with_endpoints()
            .any(|setting| setting.can_use_http2() && setting.alpn_protocols().is_some());
        one_negotiates_http2 && self.settings_with_endpoints().any(|setting| !setting.can_use_http2())
    }

    fn settings_with_endpoints(&self) -> impl Iterator<Item = &DestinationSetting> {
        self.settings.iter().filter(|setting| !setting.endpoints.is_empty())
    }

    /// Whether some backends, but not all, take the server name from the request's host. Envoy does that for a whole
    /// cluster or not at all, and without a server name it accepts a certificate for any name.
    pub fn has_mixed_request_sni(&self) -> bool {
        self.settings_with_endpoints()
            .any(DestinationSetting::takes_sni_from_request)
            && !self
                .settings_with_endpoints()
                .all(DestinationSetting::takes_sni_from_request)
    }

    /// Whether some backends, but not all, take the server name from the endpoint's hostname.
    pub fn has_mixed_auto_sni(&self) -> bool {
        let with_tls = self.settings.iter().filter_map(|setting| setting.tls.as_ref());
        let automatic = with_tls.filter(|tls| tls.auto_sni_from_endpoint_hostname).count();
        automatic > 0 && automatic != self.settings.len()
    }

    /// Whether the upstream is resolved from each request's host.
    pub fn is_dynamic_resolver(&self) -> bool {
        matches!(self.settings.as_slice(), [setting] if setting.is_dynamic_resolver)
    }
}

impl DestinationSetting {
    /// Whether Envoy can send requests to the backend: it has endpoints, or needs none.
    pub fn is_usable(&self) -> bool {
        !self.endpoints.is_empty() || self.is_custom_backend || self.is_dynamic_resolver
    }

    /// Why it can't be reached over HTTP/3; `None` if it can.
    pub fn http3_obstacle(&self) -> Option<&'static str> {
        let Some(tls) = self.tls.as_ref().map(|upstream| &upstream.tls) else {
            return Some("it has no TLS");
        };
        if self.force_http1_upstream {
            return Some("its application protocol is WebSocket");
        }
        if self.is_dynamic_resolver {
            return Some("it is a dynamic resolver");
        }
        if self.endpoints.iter().any(|endpoint| endpoint.path.is_some()) {
            return Some("it has a Unix socket");
        }
        if !tls.client_certificates.is_empty() {
            return Some("its TLS settings have a client certificate");
        }
        if matches!(
            tls.max_version,
            Some(TlsVersion::V1_0 | TlsVersion::V1_1 | TlsVersion::V1_2)
        ) {
            return Some("its maximum TLS version is below 1.3");
        }
        None
    }

    /// Whether it uses TLS without a server name of its own.
    pub fn takes_sni_from_request(&self) -> bool {
        self.tls
            .as_ref()
            .is_some_and(|tls| tls.sni.is_none() && !tls.auto_sni_from_endpoint_hostname)
    }

    /// Whether it speaks HTTP/2, or can negotiate it with ALPN.
    pub fn can_use_http2(&self) -> bool {
        let offers_h2 = self
            .alpn_protocols()
            .is_none_or(|offered| offered.iter().any(|name| name == "h2"));
        !self.force_http1_upstream && (self.speaks_http2() || (self.tls.is_some() && offers_h2))
    }

    /// The ALPN protocols that its TLS settings list.
    fn alpn_protocols(&self) -> Option<&[String]> {
        self.tls.as_ref()?.tls.alpn_protocols.as_deref()
    }

    /// Whether its endpoints speak HTTP/2.
    pub fn speaks_http2(&self) -> bool {
        matches!(self.protocol, Some(AppProtocol::Http2 | AppProtocol::Grpc))
    }
}

/// The first backend of `destination` that gets HTTP/1.1 in a route's own cluster, so that Envoy would reject a gRPC
/// check there. `listener` are the listener's HTTP/1 settings, if they also apply to backends.
pub fn grpc_check_obstacle<'d>(
    destination: &'d RouteDestination,
    listener: Option<&Http1Settings>,
) -> Option<&'d DestinationSetting> {
    // With these settings of the listener, Envoy doesn't negotiate the version.
    let prefers_http1 =
        listener.is_some_and(|http1| http1.enable_trailers || http1.preserve_header_case || http1.http10.is_some());
    destination.settings.iter().find(|setting| {
        let is_used = !setting.endpoints.is_empty() || setting.is_dynamic_resolver;
        let gets_http1 = !setting.can_use_http2() || (prefers_http1 && !setting.speaks_http2());
        is_used && gets_http1
    })
}

impl DestinationEndpoint {
    /// An endpoint at a host and port.
    pub fn at(host: impl Into<String>, port: u32) -> Self {
        Self {
            host: host.into(),
            port,
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(kind: DestinationAddressType) -> DestinationSetting {
        DestinationSetting {
            address_type: Some(kind),
            ..DestinationSetting::default()
        }
    }

    #[test]
    fn endpoints_are_mixed_only_if_fqdn_is_combined_with_another_type() {
        let mixed = |kinds: &[DestinationAddressType]| {
            let settings = kinds.iter().map(|kind| setting(*kind)).collect();
            RouteDestination {
                settings,
                ..RouteDestination::default()
            }
            .has_mixed_endpoints()
        };
        assert!(!mixed(&[DestinationAddressType::Ip, DestinationAddressType::Uds]));
        assert!(!mixed(&[DestinationAddressType::Fqdn, DestinationAddressType::Fqdn]));
        assert!(mixed(&[DestinationAddressType::Fqdn, DestinationAddressType::Ip]));
        assert!(mixed(&[DestinationAddressType::Mixed]));
    }

    #[test]
    fn backend_weights_are_split_into_valid_invalid_and_no_endpoints() {
        let serving = DestinationSetting {
            weight: Some(3),
            endpoints: vec![DestinationEndpoint::at("10.0.0.1", 80)],
            ..DestinationSetting::default()
        };
        let broken = DestinationSetting {
            weight: Some(2),
            invalid: true,
            ..DestinationSetting::default()
        };
        let idle = DestinationSetting {
            weight: Some(1),
            ..DestinationSetting::default()
        };
        let destination = RouteDestination {
            settings: vec![serving, broken, idle],
            ..RouteDestination::default()
        };
        let weights = destination.backend_weights();
        assert_eq!((weights.valid, weights.invalid, weights.no_endpoints), (3, 2, 1));
        assert_eq!(weights.unavailable(), 3);
    }

    #[test]
    fn destination_with_one_endpoint_takes_at_most_700_bytes() {
        let size = size_of::<RouteDestination>() + size_of::<DestinationSetting>() + size_of::<DestinationEndpoint>();
        assert!(size <= 700, "{size} bytes");
    }
}
