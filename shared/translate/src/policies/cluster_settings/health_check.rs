//! Active and passive health checks of backends.

use std::collections::BTreeSet;

use gateway_api::backend::health_check::{
    ActiveHealthCheck as ActiveSpec, ActiveHealthCheckPayload as PayloadSpec, ActiveHealthCheckPayloadType,
    ActiveHealthCheckerType, GrpcActiveHealthChecker as GrpcSpec, HealthCheck as Spec,
    HealthCheckOverrides as OverridesSpec, HttpActiveHealthChecker as HttpSpec, HttpHealthCheckProtocol,
    PassiveHealthCheck as PassiveSpec, TcpActiveHealthChecker as TcpSpec,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::duration::Duration;
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::envoy_version::EnvoyFeature;
use gateway_ir::destination::DestinationSetting;
use gateway_ir::traffic::health_check::{
    ActiveHealthCheck, GrpcHealthChecker, HealthCheck, HealthCheckOverrides, HealthCheckPayload, HttpHealthChecker,
    OutlierDetection, TcpHealthChecker,
};

use crate::policies::attachment::spec::INVALID;
use crate::policies::setting_fault::FaultEffect::LeaveOut;
use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};
use crate::telemetry::health_check_log;

/// The methods with which Envoy can check health.
const METHODS: [&str; 8] = ["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "TRACE", "PATCH"];

/// The default expected status of a healthy backend.
const OK: u16 = 200;

pub(super) fn health_check(spec: &Spec, faults: &mut FaultCollector) -> HealthCheck {
    let Spec {
        active,
        passive,
        panic_threshold,
    } = spec;
    faults.check_range(LeaveOut, &["healthCheck", "panicThreshold"], *panic_threshold, 0..=100);
    HealthCheck {
        active: active.as_ref().map(|spec| self::active(spec, faults)),
        passive: passive.as_ref().map(|spec| self::passive(spec, faults)),
        panic_threshold: *panic_threshold,
    }
}

/// Completes the protocol of an HTTP check from the fleet's conventions.
pub(in crate::policies) fn choose_protocol(check: &mut HealthCheck, conventions: impl FnOnce() -> Conventions) {
    let Some(http) = check.active.as_mut().and_then(|active| active.http.as_mut()) else {
        return;
    };
    let conventions = conventions();
    if http.protocol.is_none() && conventions.health_checks_follow_backend {
        http.protocol = Some(HttpHealthCheckProtocol::Auto);
    }
    let is_auto = http.protocol == Some(HttpHealthCheckProtocol::Auto);
    http.may_negotiate = is_auto && conventions.envoy.has(EnvoyFeature::NegotiatedHealthChecks);
}

/// The field that selects a gRPC check, relative to the cluster settings.
pub(in crate::policies) fn grpc_check_path() -> FieldPath {
    FieldPath::field("type").within("active").within("healthCheck")
}

/// The fault of a gRPC check for a `backend` that gets HTTP/1.1; `None` for a server that is given by its URL.
pub(in crate::policies) fn grpc_check_fault(backend: Option<&DestinationSetting>) -> Diagnostic {
    let name = match backend.and_then(|backend| backend.metadata.as_deref()) {
        Some(object) => format!("{} {}/{}", object.kind, object.namespace, object.name),
        None => "the backend".to_owned(),
    };
    let message = format!(
        "a gRPC health check needs HTTP/2, but Envoy uses HTTP/1.1 for {name}: set appProtocol: kubernetes.io/h2c on \
         the Service's port or appProtocols: [gateway.envoyproxy.io/h2c] on the Backend, or use a check of type HTTP \
         or TCP"
    );
    Diagnostic::new(grpc_check_path(), INVALID, message)
}

fn passive(spec: &PassiveSpec, faults: &mut FaultCollector) -> OutlierDetection {
    let PassiveSpec {
        split_external_local_origin_errors,
        interval,
        consecutive_local_origin_failures,
        consecutive_gateway_errors,
        consecutive5_xx_errors,
        base_ejection_time,
        max_ejection_percent,
        failure_percentage_threshold,
        always_eject_one_endpoint,
    } = spec;
    let path = |field| ["healthCheck", "passive", field];
    if interval.is_some_and(|interval| interval <= Duration::ZERO) {
        let fault = SettingFault::new(LeaveOut, field_path(&path("interval")), "must be longer than 0s");
        // The CRD's default differs from Envoy's.
        faults.push(fault.with_default("3s"));
    }
    faults.check_positive(LeaveOut, &path("baseEjectionTime"), *base_ejection_time);
    let max_ejection_percent = faults.check_u32(
        LeaveOut,
        &path("maxEjectionPercent"),
        max_ejection_percent.map(i64::from),
    );
    faults.check_range(LeaveOut, &path("maxEjectionPercent"), max_ejection_percent, 0..=100);
    faults.check_range(
        LeaveOut,
        &path("failurePercentageThreshold"),
        *failure_percentage_threshold,
        0..=100,
    );
    OutlierDetection {
        interval: *interval,
        split_external_local_origin_errors: *split_external_local_origin_errors,
        consecutive_local_origin_failures: *consecutive_local_origin_failures,
        consecutive_gateway_errors: *consecutive_gateway_errors,
        consecutive_5xx_errors: *consecutive5_xx_errors,
        base_ejection_time: *base_ejection_time,
        max_ejection_percent,
        failure_percentage_threshold: *failure_percentage_threshold,
        always_eject_one_endpoint: *always_eject_one_endpoint,
    }
}

fn active(spec: &ActiveSpec, faults: &mut FaultCollector) -> ActiveHealthCheck {
    let ActiveSpec {
        timeout,
        interval,
        initial_jitter,
        unhealthy_threshold,
        healthy_threshold,
        disable_connection_reuse,
        r#type,
        http,
        tcp,
        grpc,
        overrides,
        health_check_log,
    } = spec;
    let path = |field| ["healthCheck", "active", field];
    faults.check_positive(LeaveOut, &path("timeout"), *timeout);
    faults.check_positive(LeaveOut, &path("interval"), *interval);
    let mut check = ActiveHealthCheck {
        timeout: *timeout,
        interval: *interval,
        initial_jitter: *initial_jitter,
        unhealthy_threshold: *unhealthy_threshold,
        healthy_threshold: *healthy_threshold,
        disable_connection_reuse: *disable_connection_reuse,
        http: None,
        tcp: None,
        grpc: None,
        overrides: overrides.as_ref().map(|spec| port_override(spec, faults)),
        backend_health_check_log: health_check_log.as_ref().map(health_check_log::translate),
    };

    // Only the checker of the type is used. That of gRPC needs no settings.
    match r#type {
        ActiveHealthCheckerType::Http => check.http = http.as_ref().map(http_checker),
        ActiveHealthCheckerType::Tcp => check.tcp = tcp.as_ref().map(tcp_checker),
        ActiveHealthCheckerType::Grpc => check.grpc = Some(grpc_checker(grpc.as_ref())),
    }
    if check.http.is_none() && check.tcp.is_none() && check.grpc.is_none() {
        let kind = r#type.as_str();
        let message = format!("a check of type {kind} requires the field {}", kind.to_lowercase());
        faults.leave_out(&["healthCheck", "active"], message);
    }
    if let Some(method) = check.http.as_ref().and_then(|http| http.method.as_deref())
        && !method.is_empty()
        && !METHODS.contains(&method)
    {
        let path = ["healthCheck", "active", "http", "method"];
        faults.leave_out(
            &path,
            format!(
                "Envoy can't check health with {method}; use one of {}",
                METHODS.join(", ")
            ),
        );
    }
    check
}

fn port_override(spec: &OverridesSpec, faults: &mut FaultCollector) -> HealthCheckOverrides {
    let OverridesSpec { port } = spec;
    let port = port.and_then(|port| u16::try_from(port).ok()).unwrap_or(0);
    if port == 0 {
        let overrides = field_path(&["healthCheck", "active", "overrides"]);
        let path = overrides.clone().child("port");
        let message = "must be a port from 1 to 65535";
        faults.push(SettingFault::leaving_out(vec![path.clone(), overrides], path, message));
    }
    HealthCheckOverrides { port: port.into() }
}

fn tcp_checker(spec: &TcpSpec) -> TcpHealthChecker {
    let TcpSpec { send, receive } = spec;
    TcpHealthChecker {
        send: send.as_ref().map(payload),
        receive: receive.as_ref().map(payload),
    }
}

fn grpc_checker(spec: Option<&GrpcSpec>) -> GrpcHealthChecker {
    let GrpcSpec { service, hostname } = spec.cloned().unwrap_or_default();
    GrpcHealthChecker {
        service,
        authority: hostname,
    }
}

fn http_checker(spec: &HttpSpec) -> HttpHealthChecker {
    let HttpSpec {
        hostname,
        path,
        method,
        protocol,
        expected_statuses,
        retriable_statuses,
        expected_response,
        request_body,
    } = spec;
    let mut expected = statuses(expected_statuses);
    if expected.is_empty() {
        expected.push(OK);
    }
    HttpHealthChecker {
        host: hostname.clone().unwrap_or_default(),
        path: path.clone(),
        method: method.as_ref().map(|method| method.to_uppercase()),
        protocol: *protocol,
        may_negotiate: false,
        expected_statuses: expected,
        retriable_statuses: statuses(retriable_statuses),
        expected_response: expected_response.as_ref().map(payload),
        request_body: request_body.as_ref().map(payload),
    }
}

/// The status codes, sorted and deduplicated.
fn statuses(written: &[i64]) -> Vec<u16> {
    let set: BTreeSet<u16> = written
        .iter()
        .filter_map(|status| u16::try_from(*status).ok())
        .collect();
    set.into_iter().collect()
}

fn payload(spec: &PayloadSpec) -> HealthCheckPayload {
    let PayloadSpec { r#type, text, binary } = spec;
    match r#type {
        ActiveHealthCheckPayloadType::Text => HealthCheckPayload {
            text: text.clone(),
            ..HealthCheckPayload::default()
        },
        ActiveHealthCheckPayloadType::Binary => HealthCheckPayload {
            text: None,
            binary: binary.as_ref().map(|bytes| bytes.0.clone().into()).unwrap_or_default(),
        },
    }
}
