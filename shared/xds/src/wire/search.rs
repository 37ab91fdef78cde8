//! Finds what can read the metadata, or the name of a cluster, in an encoded part of a resource.
//!
//! The search reads bytes, not fields, so it covers every field that takes a format string or CEL, and an extension
//! counts as a reader until it is listed here. Text that only looks like a reader costs performance, and breaks nothing.

use std::sync::LazyLock;

use regex::bytes::Regex;

use super::reader::MetadataAccess;
use crate::http_filters::security::authorizer_response::CONNECTION_FILTER;
use crate::message::metadata::NAMESPACE;

const TYPE_URL_PREFIX: &str = "type.googleapis.com/";

/// The extensions that read the metadata only if a format string, a CEL expression or a field tells them to. Each entry
/// is the beginning of a message name, without `envoy.extensions.`.
const NON_READERS: &[&str] = &[
    "access_loggers.file.",
    "access_loggers.filters.",
    "access_loggers.open_telemetry.",
    "clusters.dns.",
    "clusters.dynamic_forward_proxy.",
    "common.matching.",
    "compression.",
    "envoy.config.rbac.",
    "envoy.config.route.v3.FilterConfig",
    "envoy.config.trace.",
    "envoy.type.",
    "filters.common.matcher.",
    "filters.http.admission_control.",
    "filters.http.alternate_protocols_cache.",
    "filters.http.api_key_auth.",
    "filters.http.bandwidth_limit.",
    "filters.http.basic_auth.",
    "filters.http.buffer.",
    "filters.http.compressor.",
    "filters.http.cors.",
    "filters.http.credential_injector.",
    "filters.http.csrf.",
    "filters.http.custom_response.",
    "filters.http.dynamic_forward_proxy.",
    "filters.http.ext_authz.",
    "filters.http.fault.",
    "filters.http.geoip.",
    "filters.http.grpc_json_transcoder.",
    "filters.http.grpc_stats.",
    "filters.http.grpc_web.",
    "filters.http.header_mutation.",
    "filters.http.header_to_metadata.",
    "filters.http.health_check.",
    "filters.http.jwt_authn.",
    "filters.http.local_ratelimit.",
    "filters.http.oauth2.",
    "filters.http.ratelimit.",
    "filters.http.rbac.",
    "filters.http.router.",
    "filters.http.set_filter_state.",
    "filters.http.stateful_session.",
    "filters.http.upstream_codec.",
    "filters.listener.proxy_protocol.",
    "filters.listener.tls_inspector.",
    "filters.network.connection_limit.",
    "filters.network.http_connection_manager.",
    "filters.network.rbac.",
    "filters.network.sni_dynamic_forward_proxy.",
    "filters.network.tcp_proxy.",
    "filters.udp.udp_proxy.",
    "formatter.req_without_query.",
    "geoip_providers.maxmind.",
    "google.protobuf.StringValue",
    "health_check.event_sinks.file.",
    "http.custom_response.",
    "http.early_header_mutation.header_mutation.",
    "http.header_formatters.preserve_case.",
    "http.injected_credentials.generic.",
    "http.original_ip_detection.",
    "http.stateful_session.",
    "load_balancing_policies.client_side_weighted_round_robin.",
    "load_balancing_policies.cluster_provided.",
    "load_balancing_policies.least_request.",
    "load_balancing_policies.maglev.",
    "load_balancing_policies.override_host.",
    "load_balancing_policies.random.",
    "load_balancing_policies.round_robin.",
    "load_balancing_policies.wrr_locality.",
    "matching.common_inputs.network.",
    "matching.input_matchers.ip.",
    "matching.input_matchers.metadata.",
    "request_id.uuid.",
    "retry.host.previous_hosts.",
    "retry.priority.previous_priorities.",
    "tracers.opentelemetry.resource_detectors.",
    "tracers.opentelemetry.samplers.",
    "transport_sockets.proxy_protocol.",
    "transport_sockets.quic.",
    "transport_sockets.raw_buffer.",
    "transport_sockets.tls.",
    "upstreams.http.v3.",
    "xds.type.matcher.",
];

/// The command operators that read the metadata of a request, which isn't ours.
const DYNAMIC_COMMANDS: [&[u8]; 2] = [b"%DYNAMIC_METADATA", b"%METADATA(DYNAMIC:"];

/// What reads the metadata of routes or listeners, and never that of a cluster.
const ROUTE_READERS: &str = r"%METADATA\((?:ROUTE|VIRTUAL_HOST|LISTENER)|xds(?:\.|\x12.)(?:route|virtual_host|listener)_|\xaa\x01.envoy-gateway|type\.googleapis\.com/envoy\.extensions\.filters\.http\.lua\.";

/// The attributes below `xds` that contain no metadata of a route or cluster.
const PLAIN_ATTRIBUTES: &str = "cluster_name|filter_chain_name|listener_direction|node|route_name|virtual_host_name";

/// The beginnings of the attributes below `xds` other than the cluster's name.
const NAMELESS_ATTRIBUTES: &str = "cluster_metadata|filter_chain_|listener_|node|route_|upstream_host_|virtual_host_";

/// A test checks that the patterns compile.
static PATTERNS: LazyLock<Result<Patterns, regex::Error>> = LazyLock::new(Patterns::new);

struct Patterns {
    /// The first field of an `Any`: its key, its length and the type URL.
    type_url: Regex,
    /// A command operator for metadata, or a `COALESCE` whose JSON may name one.
    command: Regex,
    /// The namespace in `ExtAuthz.route_metadata_context_namespaces`, or as the key of a `MetadataKey`.
    namespace: Regex,
    /// The ways to write CEL: in a format string, in a log filter, and parsed in a matcher.
    cel: Regex,
    /// `xds`, with what follows if that makes it harmless. In parsed CEL, a key and a length replace the dot.
    xds: Regex,
    /// The same, for the cluster's name.
    nameless_xds: Regex,
    /// The cluster's name as a command operator, as an attribute that an extension asks for, or in a gRPC access log.
    cluster_name: Regex,
    route_reader: Regex,
}

impl Patterns {
    fn new() -> Result<Self, regex::Error> {
        let on_bytes = |pattern: &str| Regex::new(&format!("(?s-u){pattern}"));
        let xds = |harmless: &str| on_bytes(&format!(r"xds(?:\w|\.type\.|(?:\.|\x12.)(?:{harmless}))?"));
        Ok(Self {
            type_url: on_bytes(r"\n..?type\.googleapis\.com/[\w.]+")?,
            command: on_bytes(r"%[A-Z_]*METADATA(?:\(DYNAMIC:)?|%COALESCE\([^\n]*(?:METADATA|CEL|\\u)")?,
            namespace: on_bytes(&format!(r"\xaa\x01.{NAMESPACE}|\n.{NAMESPACE}\x12.\n"))?,
            cel: on_bytes(r"CEL\(|ExpressionFilter|CelMatcher")?,
            xds: xds(PLAIN_ATTRIBUTES)?,
            nameless_xds: xds(NAMELESS_ATTRIBUTES)?,
            route_reader: on_bytes(ROUTE_READERS)?,
            cluster_name: on_bytes(r"UPSTREAM_CLUSTER_RAW|xds\.cluster_name|\.access_loggers\.grpc\.v3\.")?,
        })
    }

    /// The message name of the first extension in `encoded` that may read metadata.
    fn reading_extension(&self, encoded: &[u8]) -> Option<String> {
        for found in self.type_url.find_iter(encoded) {
            let field = String::from_utf8_lossy(found.as_bytes());
            let (_, message) = field.split_once(TYPE_URL_PREFIX).unwrap_or_default();
            let short_name = message.strip_prefix("envoy.extensions.").unwrap_or(message);
            let is_listed = NON_READERS.iter().any(|prefix| short_name.starts_with(prefix));
            if !is_listed && !is_connection_filter(encoded, found.start()) {
                return Some(message.to_owned());
            }
        }
        None
    }

    fn has_reading_command(&self, encoded: &[u8]) -> bool {
        let mut commands = self.command.find_iter(encoded);
        commands.any(|command| !DYNAMIC_COMMANDS.contains(&command.as_bytes()))
    }

    /// An expression can compute the name of an attribute, so every other use of `xds` counts.
    fn has_reading_cel(&self, xds: &Regex, encoded: &[u8]) -> bool {
        self.cel.is_match(encoded) && xds.find_iter(encoded).any(|found| found.as_bytes() == b"xds")
    }
}

/// Whether the `Any` at `start` is the config of the agent's own script for authorization services, which reads one header.
fn is_connection_filter(encoded: &[u8], start: usize) -> bool {
    // The key and the length of `HttpFilter.typed_config` are between the filter's name and its config.
    const BETWEEN: usize = 3;
    let before = encoded.get(..start.saturating_sub(BETWEEN)).unwrap_or_default();
    before.ends_with(CONNECTION_FILTER.as_bytes())
}

/// How `encoded`, which is one or more whole fields, can read the metadata. `None` if it can't.
pub(super) fn metadata_access(encoded: &[u8]) -> Option<MetadataAccess> {
    let Ok(patterns) = &*PATTERNS else {
        return Some(MetadataAccess::FormatString);
    };
    if let Some(message) = patterns.reading_extension(encoded) {
        Some(MetadataAccess::Extension(message))
    } else if patterns.has_reading_command(encoded) {
        Some(MetadataAccess::FormatString)
    } else if patterns.has_reading_cel(&patterns.xds, encoded) {
        Some(MetadataAccess::Cel)
    } else if patterns.namespace.is_match(encoded) {
        Some(MetadataAccess::Namespace)
    } else {
        None
    }
}

/// Whether `encoded` can read the metadata of a request's cluster or endpoints.
pub(super) fn reads_cluster_metadata(encoded: &[u8]) -> bool {
    let Ok(patterns) = &*PATTERNS else { return true };
    metadata_access(&patterns.route_reader.replace_all(encoded, b" ")).is_some()
}

/// Whether `encoded` can read the real name of a request's cluster.
pub(super) fn reads_cluster_name(encoded: &[u8]) -> bool {
    let Ok(patterns) = &*PATTERNS else { return true };
    patterns.cluster_name.is_match(encoded) || patterns.has_reading_cel(&patterns.nameless_xds, encoded)
}

/// Whether `encoded` has an extension that may do anything with its configuration, such as a script.
pub(super) fn has_unlisted_extension(encoded: &[u8]) -> bool {
    let Ok(patterns) = &*PATTERNS else { return true };
    patterns.reading_extension(encoded).is_some()
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::message::pb::metadata::{MetadataKey, metadata_key};
    use crate::message::pb::wkt::Any;
    use crate::message::predicate::cel_predicate;

    #[test]
    fn patterns_compile() {
        assert_eq!(PATTERNS.as_ref().err(), None);
    }

    #[test]
    fn format_string_is_a_reader_unless_it_reads_only_dynamic_metadata() {
        for reader in [
            "%METADATA(ROUTE:envoy-gateway:resources)%",
            "%METADATA(VIRTUAL_HOST:envoy-gateway)%",
            "%DYNAMIC_METADATA(a:b)%%CLUSTER_METADATA(envoy-gateway)%",
            r#"%UPSTREAM_METADATA(["envoy-gateway","resources"])%"#,
            r#"%COALESCE({"operators":[{"command":"METADATA","param":"ROUTE:envoy-gateway"}]})%"#,
            r#"%COALESCE({"operators":[{"command":"\u004dETADATA","param":"ROUTE:envoy-gateway"}]})%"#,
            r#"%COALESCE({"operators":[{"command":"CEL","param":"xds.route_metadata"}]})%"#,
        ] {
            let access = metadata_access(reader.as_bytes());
            assert_eq!(access, Some(MetadataAccess::FormatString), "{reader}");
        }
        for plain in [
            "%DYNAMIC_METADATA(a:b)% %METADATA(DYNAMIC:a:b)%",
            r#"%COALESCE({"operators":["PROTOCOL"]})%"#,
            "/METADATA",
            "xds.example.com",
            r#"{"@type": "type.googleapis.com/google.rpc.ErrorInfo"}"#,
        ] {
            assert_eq!(metadata_access(plain.as_bytes()), None, "{plain}");
        }
    }

    #[test]
    fn cel_as_text_or_parsed_is_a_reader_if_it_can_reach_metadata() {
        for (expression, expected) in [
            (
                "size(xds.route_metadata.filter_metadata) > 0",
                Some(MetadataAccess::Cel),
            ),
            ("xds['cluster_' + 'metadata'] != null", Some(MetadataAccess::Cel)),
            ("xds.route_name == 'a' || 'b' in xds", Some(MetadataAccess::Cel)),
            ("[xds][0].route_metadata != null", Some(MetadataAccess::Cel)),
            ("xds.route_name == xds.cluster_name", None),
            ("size(metadata.filter_metadata) > 0", None),
        ] {
            let parsed = cel_predicate(expression).unwrap().encode_to_vec();
            assert_eq!(metadata_access(&parsed), expected, "{expression}");
            let format = format!("%TYPED_CEL({expression})%");
            assert_eq!(metadata_access(format.as_bytes()), expected, "{format}");
        }
    }

    #[test]
    fn unlisted_extension_is_a_reader() {
        for message in ["envoy.extensions.filters.http.new.v3.New".to_owned(), "a".repeat(200)] {
            let config = Any {
                type_url: format!("{TYPE_URL_PREFIX}{message}"),
                value: Vec::new(),
            };
            let access = metadata_access(&config.encode_to_vec());
            assert_eq!(access, Some(MetadataAccess::Extension(message)));
        }
    }

    #[test]
    fn metadata_key_is_a_reader_only_in_our_namespace() {
        for (namespace, expected) in [(NAMESPACE, Some(MetadataAccess::Namespace)), ("limits", None)] {
            let segment = Some(metadata_key::path_segment::Segment::Key("resources".to_owned()));
            let key = MetadataKey {
                key: namespace.to_owned(),
                path: vec![metadata_key::PathSegment { segment }],
            };
            assert_eq!(metadata_access(&key.encode_to_vec()), expected);
        }
    }
}
