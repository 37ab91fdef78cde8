//! Where encoded resources have names and metadata, so that they can be searched and copied without being decoded.
//!
//! The tables need only list what translation writes. A name in any other field counts as read, and so it stays as it is.

use FieldContent::{
    AccessLog, Any, ChoosesCluster, ClientChecks, Cluster, ConnectionManager, Endpoints, EnvoyGrpc, FilterKey,
    HttpFilter, Items, KeyFetch, Label, Message, Metadata, Oidc, Proxy, ReadsCluster, RouteConfig, Secret, Tracing,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::message::decode::{contents, fields};

/// The fields of a message that matter: the number, the name in Envoy's API, and the content.
pub(super) type Shape = &'static [(u32, &'static str, FieldContent)];

/// The messages that an `Any` is known to hold, each by its name without `envoy.`.
pub(super) type KnownTypes = &'static [(&'static str, FieldContent)];

/// What a field holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum FieldContent {
    Message(Shape),
    /// Virtual hosts or routes: there are many, and few of them change.
    Items(Shape),
    /// A filter chain or a listener filter, which may forward connections or datagrams.
    Proxy(Shape),
    ConnectionManager,
    HttpFilter,
    /// The client of a gRPC service.
    EnvoyGrpc,
    /// An `OAuth2Config`.
    Oidc,
    /// The `CombinedCertificateValidationContext` of a filter chain.
    ClientChecks,
    /// A `JwksAsyncFetch`.
    KeyFetch,
    AccessLog,
    Tracing,
    Any(KnownTypes),
    Metadata,
    /// A `ClusterLoadAssignment`.
    Endpoints,
    /// The name of a cluster.
    Cluster(ClusterRole),
    /// An `SdsSecretConfig`.
    Secret,
    /// The name of a route configuration.
    RouteConfig,
    /// The name of the HTTP filter that a route configures.
    FilterKey,
    /// Text that refers to nothing, even if it equals a name.
    Label,
    /// A setting that passes the cluster's name on.
    ReadsCluster,
    /// A setting that selects any cluster by its name.
    ChoosesCluster,
}

/// What a cluster is referred to for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterRole {
    /// The requests of a route.
    Requests,
    /// The connections of a TCP proxy.
    Connections,
    Datagrams,
    /// The calls of a filter, or mirrored requests.
    Calls,
    /// Calls whose spans are named after the cluster.
    TracedCalls,
    /// A value in metadata, which is only a reference if it names the backend of an extension.
    ExtensionBackend,
}

/// The numbers of a message's `name`, and of the `value` of an `Any` or a map entry.
pub(super) const NAME: u32 = 1;
pub(super) const VALUE: u32 = 2;

/// Field numbers of `Listener`, and that of `FilterChain.name`.
const ADDRESS: u32 = 2;
pub(super) const FILTER_CHAINS: u32 = 3;
pub(super) const LISTENER_FILTERS: u32 = 9;
pub(super) const DEFAULT_CHAIN: u32 = 25;
pub(super) const CHAIN_NAME: u32 = 7;
/// The field number of `FilterChain.transport_socket`.
pub(super) const CHAIN_SOCKET: u32 = 6;
/// Its `address`, `udp_listener_config` and `enable_reuse_port`.
const SOCKET_FIELDS: [u32; 3] = [ADDRESS, 18, 29];

pub(super) const LISTENER: Shape = &[
    (NAME, "name", Label),
    (FILTER_CHAINS, "filter_chains", Proxy(FILTER_CHAIN)),
    (LISTENER_FILTERS, "listener_filters", Proxy(LISTENER_FILTER)),
    (22, "access_log", AccessLog),
    (DEFAULT_CHAIN, "default_filter_chain", Proxy(FILTER_CHAIN)),
];

const FILTER_CHAIN: Shape = &[
    (3, "filters", Message(&[(4, "typed_config", Any(NETWORK_FILTERS))])),
    (
        CHAIN_SOCKET,
        "transport_socket",
        Message(&[(3, "typed_config", Any(CLIENT_SOCKETS))]),
    ),
    (CHAIN_NAME, "name", Label),
];

const CLIENT_SOCKETS: KnownTypes = &[
    ("extensions.transport_sockets.tls.v3.DownstreamTlsContext", CLIENT_TLS),
    (
        "extensions.transport_sockets.quic.v3.QuicDownstreamTransport",
        Message(&[(1, "downstream_tls_context", CLIENT_TLS)]),
    ),
];
const CLIENT_TLS: FieldContent = Message(&[(1, "common_tls_context", Message(CLIENT_VALIDATION))]);
const CLIENT_VALIDATION: Shape = &[
    (7, "validation_context_sds_secret_config", Secret),
    (8, "combined_validation_context", ClientChecks),
];
/// The field number of `default_validation_context`: what a filter chain checks besides its CA.
pub(super) const OWN_CHECKS: u32 = 1;
pub(super) const CLIENT_CHECKS: Shape = &[(2, "validation_context_sds_secret_config", Secret)];

/// The field number of `Secret.validation_context`, and those of its `CertificateValidationContext`.
pub(super) const VALIDATION_CONTEXT: u32 = 4;
pub(super) const TRUSTED_CA: u32 = 1;
pub(super) const CRL: u32 = 7;
pub(super) const ACCEPTS_UNTRUSTED: u32 = 10;

const NETWORK_FILTERS: KnownTypes = &[
    (
        "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
        ConnectionManager,
    ),
    ("extensions.filters.network.tcp_proxy.v3.TcpProxy", Message(TCP_PROXY)),
];

const TCP_PROXY: Shape = &[
    (1, "stat_prefix", Label),
    (2, "cluster", Cluster(ClusterRole::Connections)),
    (10, "weighted_clusters", Message(&[(1, "clusters", TCP_CLUSTER_WEIGHT)])),
];
const TCP_CLUSTER_WEIGHT: FieldContent = Message(&[(1, "name", Cluster(ClusterRole::Connections))]);

const LISTENER_FILTER: Shape = &[(3, "typed_config", Any(UDP_PROXY))];
const UDP_PROXY: KnownTypes = &[(
    "extensions.filters.udp.udp_proxy.v3.UdpProxyConfig",
    Message(&[(9, "matcher", Message(UDP_MATCHER))]),
)];
const UDP_MATCHER: Shape = &[
    (1, "matcher_list", Message(UDP_MATCHER_LIST)),
    (3, "on_no_match", UDP_ON_MATCH),
];
const UDP_MATCHER_LIST: Shape = &[(1, "matchers", Message(&[(2, "on_match", UDP_ON_MATCH)]))];
const UDP_ON_MATCH: FieldContent = Message(&[(2, "action", Message(&[(2, "typed_config", Any(UDP_ROUTE))]))]);
const UDP_ROUTE: KnownTypes = &[(
    "extensions.filters.udp.udp_proxy.v3.Route",
    Message(&[(1, "cluster", Cluster(ClusterRole::Datagrams))]),
)];

pub(super) const HTTP_FILTERS: u32 = 5;
pub(super) const CONNECTION_MANAGER: Shape = &[
    (3, "rds", Message(&[(2, "route_config_name", RouteConfig)])),
    (4, "route_config", Message(&[(2, "virtual_hosts", INLINE_HOST)])),
    (HTTP_FILTERS, "http_filters", HttpFilter),
    (7, "tracing", Tracing),
    (13, "access_log", AccessLog),
];

/// Routes inside a listener aren't rewritten, so the clusters that they name keep their names.
const INLINE_HOST: FieldContent = Message(&[(3, "routes", Message(&[(2, "route", INLINE_ACTION)]))]);
const INLINE_ACTION: FieldContent = Message(&[
    (2, "cluster_header", ChoosesCluster),
    (37, "cluster_specifier_plugin", ChoosesCluster),
    (39, "inline_cluster_specifier_plugin", ChoosesCluster),
]);

pub(super) const FILTER_DISABLED: u32 = 7;
pub(super) const HTTP_FILTER: Shape = &[
    (NAME, "name", Label),
    (4, "typed_config", Any(FILTER_CONFIGS)),
    (FILTER_DISABLED, "disabled", Label),
];

const FILTER_CONFIGS: KnownTypes = &[
    ("extensions.filters.http.ext_authz.v3.ExtAuthz", Message(EXT_AUTH)),
    (
        "extensions.filters.http.ext_proc.v3.ExternalProcessor",
        Message(&[(1, "grpc_service", GRPC_SERVICE), (8, "stat_prefix", Label)]),
    ),
    (
        "extensions.filters.http.jwt_authn.v3.JwtAuthentication",
        Message(&[(1, "providers", Message(&[(VALUE, "value", JWT_PROVIDER)]))]),
    ),
    (
        "extensions.filters.http.oauth2.v3.OAuth2PerRoute",
        Message(&[(1, "config", Oidc)]),
    ),
    (
        "extensions.filters.http.credential_injector.v3.CredentialInjector",
        Message(&[(3, "credential", Message(&[(2, "typed_config", Any(CREDENTIAL))]))]),
    ),
];

const CALLED_CLUSTER: FieldContent = Cluster(ClusterRole::Calls);
const GRPC_SERVICE: FieldContent = Message(&[(1, "envoy_grpc", EnvoyGrpc)]);
pub(super) const AUTHORITY: u32 = 2;
pub(super) const ENVOY_GRPC: Shape = &[(1, "cluster_name", CALLED_CLUSTER), (AUTHORITY, "authority", Label)];
const HTTP_URI: FieldContent = Message(&[(2, "cluster", CALLED_CLUSTER)]);
const AUTHORIZER_URI: FieldContent = Message(&[(2, "cluster", Cluster(ClusterRole::TracedCalls))]);

const EXT_AUTH: Shape = &[
    (1, "grpc_service", GRPC_SERVICE),
    (3, "http_service", Message(&[(1, "server_uri", AUTHORIZER_URI)])),
    (13, "stat_prefix", Label),
];
const JWT_PROVIDER: FieldContent = Message(&[(3, "remote_jwks", Message(REMOTE_JWKS))]);
const REMOTE_JWKS: Shape = &[(1, "http_uri", HTTP_URI), (3, "async_fetch", KeyFetch)];
/// The paths from an `OAuth2Config` to the URL of its token endpoint, and to its client ID.
pub(super) const OIDC_CLIENT: [[u32; 2]; 2] = [[1, 1], [3, 1]];
pub(super) const OIDC: Shape = &[
    (1, "token_endpoint", HTTP_URI),
    (3, "credentials", Message(&[(2, "token_secret", Secret)])),
];
const CREDENTIAL: KnownTypes = &[(
    "extensions.http.injected_credentials.generic.v3.Generic",
    Message(&[(1, "credential", Secret)]),
)];

pub(super) const ROUTE_CONFIGURATION: Shape = &[
    (NAME, "name", Label),
    (2, "virtual_hosts", Items(VIRTUAL_HOST)),
    (16, "typed_per_filter_config", PER_FILTER_CONFIG),
];

const VIRTUAL_HOST: Shape = &[
    (NAME, "name", Label),
    (2, "domains", Label),
    (3, "routes", Items(ROUTE)),
    (6, "rate_limits", RATE_LIMIT),
    (15, "typed_per_filter_config", PER_FILTER_CONFIG),
    (24, "metadata", Metadata),
];

const ROUTE: Shape = &[
    (1, "match", Label),
    (2, "route", Message(ROUTE_ACTION)),
    (4, "metadata", Metadata),
    (13, "typed_per_filter_config", PER_FILTER_CONFIG),
    (14, "name", Label),
    (19, "stat_prefix", Label),
];

const ROUTE_ACTION: Shape = &[
    (1, "cluster", Cluster(ClusterRole::Requests)),
    (2, "cluster_header", ChoosesCluster),
    (3, "weighted_clusters", Message(&[(1, "clusters", CLUSTER_WEIGHT)])),
    (13, "rate_limits", RATE_LIMIT),
    (30, "request_mirror_policies", MIRROR),
    (37, "cluster_specifier_plugin", ChoosesCluster),
    (39, "inline_cluster_specifier_plugin", ChoosesCluster),
];

const CLUSTER_WEIGHT: FieldContent = Message(&[
    (NAME, "name", Cluster(ClusterRole::Requests)),
    (10, "typed_per_filter_config", PER_FILTER_CONFIG),
    (12, "cluster_header", ChoosesCluster),
]);
const MIRROR: FieldContent = Message(&[(1, "cluster", CALLED_CLUSTER), (5, "cluster_header", ChoosesCluster)]);
const PER_FILTER_CONFIG: FieldContent = Message(&[(1, "key", FilterKey), (VALUE, "value", Any(FILTER_CONFIGS))]);
const RATE_LIMIT: FieldContent = Message(&[(3, "actions", Message(RATE_LIMIT_ACTION))]);
const RATE_LIMIT_ACTION: Shape = &[(2, "destination_cluster", ReadsCluster), (5, "generic_key", Label)];

pub(super) const METADATA: Shape = &[(1, "filter_metadata", Message(&[(VALUE, "value", METADATA_STRUCT)]))];
const METADATA_STRUCT: FieldContent = Message(&[(1, "fields", Message(&[(VALUE, "value", METADATA_VALUE)]))]);
const METADATA_VALUE: FieldContent = Message(&[(3, "string_value", Cluster(ClusterRole::ExtensionBackend))]);

/// Field numbers of `Cluster`.
pub(super) const EDS_CONFIG: u32 = 3;
pub(super) const HEALTH_CHECKS: u32 = 8;
pub(super) const STAT_NAME: u32 = 28;
/// The field number of `EdsClusterConfig.service_name`.
pub(super) const SERVICE_NAME: u32 = 2;

pub(super) const CLUSTER: Shape = &[
    (NAME, "name", Label),
    (EDS_CONFIG, "eds_cluster_config", Label),
    (HEALTH_CHECKS, "health_checks", Message(HEALTH_CHECK)),
    (25, "metadata", Metadata),
    (STAT_NAME, "alt_stat_name", Label),
    (33, "load_assignment", Endpoints),
    (36, "typed_extension_protocol_options", PROTOCOL_OPTIONS),
    (43, "transport_socket_matches", Message(SOCKET_MATCH)),
];

const HEALTH_CHECK: Shape = &[(17, "event_log_path", ReadsCluster), (25, "event_logger", ReadsCluster)];
const PROTOCOL_OPTIONS: FieldContent = Message(&[(VALUE, "value", Any(HTTP_OPTIONS))]);
const HTTP_OPTIONS: KnownTypes = &[(
    "extensions.upstreams.http.v3.HttpProtocolOptions",
    Message(&[(5, "auto_config", Label), (6, "http_filters", Message(HTTP_FILTER))]),
)];

const SOCKET_MATCH: Shape = &[(NAME, "name", Label), (2, "match", Label)];

/// Field numbers of `LocalityLbEndpoints`.
pub(super) const LB_ENDPOINTS: u32 = 2;
pub(super) const PRIORITY: u32 = 5;
pub(super) const LOCALITY_METADATA: u32 = 9;

pub(super) const LOCALITY: Shape = &[
    (LB_ENDPOINTS, "lb_endpoints", Label),
    (PRIORITY, "priority", Label),
    (LOCALITY_METADATA, "metadata", Metadata),
];

/// One field of an encoded message.
#[derive(Clone, Copy, Debug)]
pub(super) struct ShapedField<'m> {
    pub(super) number: u32,
    /// Tag, length and content.
    pub(super) whole: &'m [u8],
    /// Empty unless the field is text or a message.
    pub(super) content: &'m [u8],
    /// `None` if the shape doesn't list it.
    pub(super) part: Option<FieldContent>,
}

/// The fields of `message`.
pub(super) fn shaped_fields(message: &[u8], shape: Shape) -> impl Iterator<Item = ShapedField<'_>> {
    fields(message).map(move |field| {
        let listed = shape.iter().find(|(number, _, _)| *number == field.number);
        ShapedField {
            number: field.number,
            content: field.content_in(message).unwrap_or_default(),
            whole: message.get(field.whole).unwrap_or_default(),
            part: listed.map(|(_, _, part)| *part),
        }
    })
}

/// The content of the first field at this `path` of field numbers.
pub(super) fn content_at<'m>(mut message: &'m [u8], path: &[u32]) -> Option<&'m [u8]> {
    for number in path {
        message = contents(message, *number).next()?;
    }
    Some(message)
}

/// A hash of the socket of an encoded `listener`. `None` if it has no address.
pub(super) fn socket(listener: &[u8]) -> Option<u64> {
    content_at(listener, &[ADDRESS])?;
    let mut hash = 0;
    for field in shaped_fields(listener, &[]) {
        if SOCKET_FIELDS.contains(&field.number) {
            hash = xxh3_64_with_seed(field.whole, hash);
        }
    }
    Some(hash)
}

/// The content of a field as text; empty if it is none.
pub(super) fn text(content: &[u8]) -> &str {
    str::from_utf8(content).unwrap_or_default()
}

/// What the value of an encoded `Any` is, if it has one of the `known` types.
pub(super) fn packed_part(any: &[u8], known: KnownTypes) -> Option<FieldContent> {
    let name = content_at(any, &[NAME])?.strip_prefix(b"type.googleapis.com/envoy.")?;
    let (_, part) = known.iter().find(|(known, _)| known.as_bytes() == name)?;
    Some(*part)
}

#[cfg(test)]
mod tests {
    use prost_reflect::MessageDescriptor;

    use super::*;
    use crate::message::json::message_descriptor;

    fn check(part: FieldContent, message: &MessageDescriptor) {
        let shape = match part {
            Message(shape) | Items(shape) | Proxy(shape) => shape,
            ConnectionManager => CONNECTION_MANAGER,
            HttpFilter => HTTP_FILTER,
            EnvoyGrpc => ENVOY_GRPC,
            Oidc => OIDC,
            ClientChecks => CLIENT_CHECKS,
            Metadata => METADATA,
            Any(known) => return check_types(known),
            _ => return,
        };
        let name_of = |number| message.get_field(number).map(|field| field.name().to_owned());
        for (number, name, part) in shape {
            assert_eq!(name_of(*number).as_deref(), Some(*name), "{}", message.name());
            if let Some(inner) = message.get_field(*number).unwrap().kind().as_message() {
                check(*part, inner);
            }
        }
    }

    fn check_types(known: KnownTypes) {
        for (name, part) in known {
            check(*part, &message_descriptor(&format!("envoy.{name}")).unwrap());
        }
    }

    #[test]
    fn shapes_have_the_field_numbers_of_envoys_api() {
        check_types(&[
            ("config.listener.v3.Listener", Message(LISTENER)),
            ("config.route.v3.RouteConfiguration", Message(ROUTE_CONFIGURATION)),
            ("config.cluster.v3.Cluster", Message(CLUSTER)),
            ("config.endpoint.v3.LocalityLbEndpoints", Message(LOCALITY)),
        ]);
    }
}
