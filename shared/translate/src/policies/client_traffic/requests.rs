//! Request settings of an HTTP listener other than headers: client IP detection, paths, protocol versions.

use std::ops::RangeInclusive;

use gateway_api::client_traffic_policy::requests::ForwardProtoConfig;
use gateway_api::client_traffic_policy::{
    ClientTrafficPolicySpec, Http1Settings as Http1Spec, Http3Settings as Http3Spec, Http10Settings as Http10Spec,
    PathSettings as PathSpec, SchemeHeaderTransform,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::listener::client_connection::ClientConnection;
use gateway_ir::listener::client_settings::{Http1Settings, Http3Settings, Http10Settings};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::values::{AddressRange, address_range};

use crate::policies::attachment::spec::INVALID;
use crate::policies::cluster_settings::{FaultCollector, http2};
use crate::policies::string_match::string_matches;

const PORTS: RangeInclusive<u32> = 1..=65_535;

/// Applies the request settings to a listener.
pub(super) fn apply(
    spec: &ClientTrafficPolicySpec,
    connection: Option<&ClientConnection>,
    listener: &mut HttpListener,
    faults: &mut Vec<Diagnostic>,
) {
    listener.client_ip_detection.clone_from(&spec.client_ip_detection);
    let trusted = spec
        .client_ip_detection
        .iter()
        .flat_map(|it| &it.x_forwarded_for)
        .flat_map(|it| &it.trusted_cidrs);
    for (index, range) in trusted
        .enumerate()
        .filter(|(_, range)| AddressRange::read(range).is_none())
    {
        let fault = Diagnostic::new(
            FieldPath::root(),
            INVALID,
            format!("{range:?} {}", address_range::INVALID_CIDR_MESSAGE),
        );
        let fault = fault
            .within_item("trustedCIDRs", index)
            .within("xForwardedFor")
            .within("clientIPDetection");
        faults.push(fault.within("spec"));
    }
    listener.forward_proto_config = spec
        .proxy_protocol
        .as_ref()
        .and_then(|it| it.forward_proto_config.clone());
    if let Some(config) = &listener.forward_proto_config {
        check_forward_proto(config, &mut FaultCollector(faults));
    }
    listener.health_check.clone_from(&spec.health_check);
    listener.match_backend_scheme = spec.scheme == Some(SchemeHeaderTransform::MatchBackend);
    if let Some(PathSpec {
        escaped_slashes_action,
        disable_merge_slashes,
    }) = &spec.path
    {
        listener.path.merge_slashes = *disable_merge_slashes != Some(true);
        listener.path.escaped_slashes_action = escaped_slashes_action.or(listener.path.escaped_slashes_action);
    }
    if let Some(grpc) = &spec.grpc {
        listener.grpc.get_or_insert_default().enable_grpc_web = grpc.enable_web;
    }
    listener.http1 = spec
        .http1
        .as_ref()
        .map(|http1| self::http1(http1, connection, &listener.hostnames, faults));
    let mut found = Vec::new();
    listener.http2 = spec.http2.as_ref().and_then(|it| http2(it, &mut found));
    faults.extend(found.into_iter().map(|fault| fault.within("spec")));
}

fn check_forward_proto(config: &ForwardProtoConfig, faults: &mut FaultCollector<'_>) {
    const PATH: [&str; 3] = ["spec", "proxyProtocol", "forwardProtoConfig"];
    let ForwardProtoConfig {
        https_destination_ports: https,
        http_destination_ports: http,
    } = config;
    if https.is_empty() && http.is_empty() {
        faults.reject(&PATH, "set httpsDestinationPorts, httpDestinationPorts or both");
    }
    for port in https.iter().chain(http) {
        faults.check_range(&PATH, Some(*port), PORTS);
    }
    if let Some(port) = https.iter().find(|port| http.contains(port)) {
        faults.reject(&PATH, format!("port {port} is in both lists: remove it from one"));
    }
}

/// The HTTP/3 settings of a listener that can serve it.
pub(super) fn http3(spec: &Http3Spec, faults: &mut Vec<Diagnostic>) -> Http3Settings {
    let Http3Spec { advertised_port } = spec;
    FaultCollector(faults).check_range(&["spec", "http3", "advertisedPort"], *advertised_port, PORTS);
    Http3Settings {
        advertised_port: advertised_port.filter(|port| PORTS.contains(port)),
    }
}

fn http1(
    spec: &Http1Spec,
    connection: Option<&ClientConnection>,
    hostnames: &[String],
    faults: &mut Vec<Diagnostic>,
) -> Http1Settings {
    let Http1Spec {
        enable_trailers,
        preserve_header_case,
        http10,
        disable_safe_max_connection_duration,
        ignored_upgrade_types,
    } = spec;
    let has_duration = connection
        .and_then(|it| it.limit.as_ref()?.max_connection_duration)
        .is_some();
    let at = |fault: Diagnostic| fault.within("http1").within("spec");
    let ignored_upgrade_types = string_matches("ignoredUpgradeTypes", "", ignored_upgrade_types, |fault| {
        faults.push(at(fault))
    });
    let http10 = http10.as_ref().map(|Http10Spec { use_default_host }| {
        let is_wanted = *use_default_host == Some(true);
        let default_host = hostnames
            .iter()
            .find(|hostname| is_wanted && !hostname.contains('*'))
            .cloned();
        Http10Settings {
            host_from_routes: is_wanted && default_host.is_none(),
            default_host,
        }
    });
    Http1Settings {
        enable_trailers: *enable_trailers == Some(true),
        preserve_header_case: *preserve_header_case == Some(true),
        http10,
        disable_safe_max_connection_duration: has_duration && *disable_safe_max_connection_duration == Some(true),
        ignored_upgrade_types,
    }
}
