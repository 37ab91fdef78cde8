//! The parameters of a bootstrap.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use gateway_api::names::HOST_XDS_SOCKET;
use gateway_ir::traffic::compression::Compression;

/// The port of the Envoy admin interface inside a proxy container.
pub(crate) const ADMIN_PORT: u16 = 19000;
/// The port a proxy container serves Prometheus statistics on.
pub(crate) const STATS_PORT: u16 = 19001;
/// The port a proxy container answers readiness probes on.
pub(crate) const READY_PORT: u16 = 19003;
/// The path of readiness probes.
pub(crate) const READY_PATH: &str = "/ready";
/// The port of the xDS server.
pub(crate) const XDS_PORT: u16 = 18000;

/// The IP family of an Envoy's admin interface and stats listener.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IpFamily {
    /// IPv4 only.
    #[default]
    V4,
    /// IPv6 only.
    V6,
    /// IPv6 addresses that take IPv4 connections too.
    Dual,
}

/// Where an Envoy's admin interface listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminListener {
    /// On this port of loopback.
    Port(u16),
    /// On this port of `127.0.0.1`, whatever the IP family.
    Ipv4Port(u16),
    /// On a Unix socket that only the Envoy's user can open.
    Socket {
        /// Its path, as the Envoy sees it.
        path: String,
    },
}

/// How an Envoy and the xDS server authenticate each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum XdsTransport {
    /// No encryption: for a server on the loopback interface of the same host.
    Plaintext,
    /// No encryption, over a Unix socket that other users can't open. Host and port are ignored.
    Socket {
        /// Its path, as the Envoy sees it.
        path: String,
    },
    /// Mutual TLS; both files are SDS documents on disk, re-read when they change.
    MutualTls {
        /// SDS document with the client certificate.
        certificate_path: String,
        /// SDS document with the certificate authority of the server.
        trusted_ca_path: String,
    },
    /// Server-side TLS, and a service account token in each request (GatewayNamespaceMode).
    ServiceAccountToken {
        /// SDS document with the certificate authority of the server.
        trusted_ca_path: String,
        /// SDS document with the token.
        token_path: String,
    },
}

impl XdsTransport {
    /// Mutual TLS with the files a proxy container has.
    pub fn in_container() -> Self {
        Self::MutualTls {
            certificate_path: "/sds/xds-certificate.json".to_owned(),
            trusted_ca_path: "/sds/xds-trusted-ca.json".to_owned(),
        }
    }
}

/// The listener that serves statistics to Prometheus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prometheus {
    /// The port it listens on.
    pub port: u16,
    /// How responses are compressed, if the client accepts it.
    pub compression: Option<Compression>,
}

/// An OpenTelemetry collector statistics are sent to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricSink {
    /// Its host name or address.
    pub address: String,
    /// Its port.
    pub port: u32,
    /// The `:authority` of requests, when it isn't the cluster's name.
    pub authority: Option<String>,
    /// Whether counters are sent as deltas.
    pub report_counters_as_deltas: bool,
    /// Whether histograms are sent as deltas.
    pub report_histograms_as_deltas: bool,
    /// Headers sent with every export.
    pub headers: Vec<(String, String)>,
    /// Attributes of the resource the statistics are about.
    pub resource_attributes: BTreeMap<String, String>,
    /// The prefix of the statistics' names.
    pub prefix: Option<String>,
    /// TLS towards the collector.
    pub tls: Option<MetricSinkTls>,
}

/// TLS towards a [`MetricSink`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricSinkTls {
    /// Server name sent in the handshake.
    pub sni: Option<String>,
    /// Whether the system's certificate authorities are trusted.
    pub use_system_trust_store: bool,
    /// The CA certificate to trust (PEM); takes precedence over the system trust store.
    pub ca_certificate: Option<Vec<u8>>,
}

/// Which statistics an Envoy keeps; an empty matcher keeps all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatsMatcher {
    /// Exact names.
    pub exact: Vec<String>,
    /// Name prefixes.
    pub prefix: Vec<String>,
    /// Name suffixes.
    pub suffix: Vec<String>,
    /// RE2 expressions that match whole names.
    pub regex: Vec<String>,
}

/// The parameters of a bootstrap.
#[derive(Clone, Debug, PartialEq)]
pub struct BootstrapOptions {
    /// Host name or address of the xDS server.
    pub xds_host: String,
    /// Port of the xDS server.
    pub xds_port: u16,
    /// The maximum backoff for reconnecting to the xDS server. Envoy waits a random time below it. `None` is Envoy's
    /// default of 30 seconds, as in Envoy Gateway.
    pub reconnect_seconds: Option<u32>,
    /// How the connection to the xDS server is secured.
    pub transport: XdsTransport,
    /// Where the admin interface listens.
    pub admin: AdminListener,
    /// Family of the addresses of the admin interface and the statistics listener.
    pub ip_family: IpFamily,
    /// The listener for Prometheus, unless it is switched off.
    pub prometheus: Option<Prometheus>,
    /// Collectors that statistics are sent to.
    pub sinks: Vec<MetricSink>,
    /// Which statistics are kept.
    pub stats_matcher: Option<StatsMatcher>,
    /// The cluster of this fleet's own endpoints, for zone-aware routing; `None` where there is no topology.
    pub local_cluster: Option<String>,
    /// The zone this Envoy is in: a value, or a reference to an environment variable that the container runtime
    /// expands.
    pub zone: Option<String>,
    /// Heap limit for the overload manager, in bytes.
    pub max_heap_bytes: Option<u64>,
    /// Whether the JWT filter removes the headers of `claimToHeaders` only from requests that it verifies. Envoy 1.39
    /// always does, and logs an error if it is given the runtime guard.
    pub claim_headers_guard: bool,
}

impl BootstrapOptions {
    /// The options of a proxy container that belongs to the fleet `service_cluster`.
    pub fn in_container(xds_host: impl Into<String>, service_cluster: impl Into<String>) -> Self {
        Self {
            xds_host: xds_host.into(),
            xds_port: XDS_PORT,
            reconnect_seconds: Some(3),
            transport: XdsTransport::in_container(),
            admin: AdminListener::Port(ADMIN_PORT),
            ip_family: IpFamily::V4,
            prometheus: Some(Prometheus {
                port: STATS_PORT,
                compression: None,
            }),
            sinks: Vec::new(),
            stats_matcher: None,
            local_cluster: Some(service_cluster.into()),
            zone: Some("$(ENVOY_SERVICE_ZONE)".to_owned()),
            max_heap_bytes: None,
            claim_headers_guard: false,
        }
    }

    /// The options of an Envoy that a standalone agent runs. The xDS server listens on `xds`, or else on the socket in
    /// the state directory. Envoy reaches that from its own directory, `STATE/fleets/KEY/ID`, because a socket path is
    /// limited to 107 bytes.
    pub fn for_standalone_agent(xds: Option<SocketAddr>) -> Self {
        match xds {
            Some(SocketAddr::V4(xds)) if xds.ip().is_unspecified() => Self::standalone("127.0.0.1", xds.port()),
            Some(SocketAddr::V6(xds)) if xds.ip().is_unspecified() => Self::standalone("::1", xds.port()),
            Some(xds) => Self::standalone(xds.ip().to_string(), xds.port()),
            None => Self {
                transport: XdsTransport::Socket {
                    path: format!("../../../{HOST_XDS_SOCKET}"),
                },
                ..Self::standalone("", 0)
            },
        }
    }

    /// The options of an Envoy on this host, whose xDS server listens on loopback.
    ///
    /// As in Envoy Gateway's host mode, there is no Prometheus listener (the ports of several Envoys would collide) and
    /// no local cluster (it would only delay the start). The admin interface is a socket in the Envoy's working
    /// directory, restricted to its user.
    pub fn standalone(xds_host: impl Into<String>, xds_port: u16) -> Self {
        Self {
            xds_host: xds_host.into(),
            xds_port,
            reconnect_seconds: Some(1),
            transport: XdsTransport::Plaintext,
            admin: AdminListener::Socket {
                path: "admin.sock".to_owned(),
            },
            ip_family: IpFamily::V4,
            prometheus: None,
            sinks: Vec::new(),
            stats_matcher: None,
            local_cluster: None,
            zone: None,
            max_heap_bytes: None,
            claim_headers_guard: false,
        }
    }
}
