//! The telemetry of a fleet's proxies: `EnvoyProxy.spec.telemetry`.

mod access_log;
mod collector;
pub(super) mod health_check_log;
pub(super) mod invalid;
mod metrics;
mod tracing;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::{EnvoyProxy, ProxyTelemetry};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_ir::infra::ResolvedMetricSink;
use gateway_ir::telemetry::access_log::AccessLog;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::telemetry::tracing::Tracing;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::values::{SubstitutionFormat, substitution_format};

use self::collector::Collectors;
use super::engine::view::TrackedResources;
use super::fleets::envoy_proxy::INVALID_PARAMETERS;
use super::fleets::fleet_gateway::FleetGateway;

/// The translated telemetry, without its invalid settings.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct FleetTelemetry {
    pub(super) access_log: Option<AccessLog>,
    pub(super) tracing: Option<Tracing>,
    pub(super) metrics: Option<Metrics>,
    pub(super) metric_sinks: Vec<ResolvedMetricSink>,
    pub(super) health_check_log: Option<ProxyHealthCheckLog>,
    /// Why the Gateway isn't accepted, with the path in the Gateway. Its origin is in the effective EnvoyProxy.
    pub(super) fault: Option<Diagnostic>,
}

/// Reads the telemetry of a Gateway's EnvoyProxy; `merged` says whether the Gateway shares its fleet with others.
pub(super) fn translate(view: &TrackedResources<'_>, member: &FleetGateway, merged: bool) -> FleetTelemetry {
    let Some(proxy) = member.envoy_proxy.as_deref() else {
        return FleetTelemetry {
            access_log: Some(access_log::default()),
            ..FleetTelemetry::default()
        };
    };

    let mut observability = FleetTelemetry::default();
    let Err(fault) = fill(view, member, proxy, merged, &mut observability) else {
        return observability;
    };

    let path = FieldPath::field("parametersRef")
        .within("infrastructure")
        .within("spec");
    let fault = fault.within("telemetry").within("spec");
    let message = format!("the EnvoyProxy's telemetry can't be used: {fault}");
    let of_gateway = Diagnostic::new(path, INVALID_PARAMETERS, message);
    FleetTelemetry {
        fault: Some(of_gateway.with_origin(EnvoyProxy::KIND, &proxy.key(), fault.path)),
        ..valid_settings(view, member, proxy.clone(), merged)
    }
}

/// Translates the telemetry again after each fault, without the setting that has it.
fn valid_settings(
    view: &TrackedResources<'_>,
    member: &FleetGateway,
    mut proxy: EnvoyProxy,
    merged: bool,
) -> FleetTelemetry {
    loop {
        let mut observability = FleetTelemetry::default();
        let Err(fault) = fill(view, member, &proxy, merged, &mut observability) else {
            return observability;
        };
        let before = proxy.spec.telemetry.clone();
        invalid::remove(&mut proxy.spec, &fault.path.to_string());
        if proxy.spec.telemetry == before {
            return observability;
        }
    }
}

/// The first fault in the telemetry of a Gateway's EnvoyProxy, with its path in the EnvoyProxy.
pub(super) fn fault(view: &TrackedResources<'_>, member: &FleetGateway, merged: bool) -> Option<Diagnostic> {
    let proxy = member.envoy_proxy.as_deref()?;
    let fault = fill(view, member, proxy, merged, &mut FleetTelemetry::default()).err()?;
    Some(fault.within("telemetry").within("spec"))
}

/// Validates a format string; the fault's path is relative to the string.
fn checked_format(text: &str) -> Result<(), Diagnostic> {
    substitution_format::check_log_format(text).map_err(|fault| unusable(text, &fault))
}

/// Validates the headers sent to a collector; the fault's path starts with `headers`.
fn checked_headers(headers: &[HttpHeader]) -> Result<(), Diagnostic> {
    for (index, header) in headers.iter().enumerate() {
        if let Err(fault) = SubstitutionFormat::new(header.value.as_str()) {
            return Err(unusable(&header.value, &fault)
                .within("value")
                .within_item("headers", index));
        }
    }
    Ok(())
}

fn unusable(text: &str, fault: &str) -> Diagnostic {
    Diagnostic::new(
        FieldPath::root(),
        INVALID_PARAMETERS,
        format!("{text:?} can't be used: {fault}"),
    )
}

/// Translates each part in turn, up to the first fault.
fn fill(
    view: &TrackedResources<'_>,
    member: &FleetGateway,
    proxy: &EnvoyProxy,
    merged: bool,
    observability: &mut FleetTelemetry,
) -> Result<(), Diagnostic> {
    let empty = ProxyTelemetry::default();
    let telemetry = proxy.spec.telemetry.as_ref().unwrap_or(&empty);
    let ProxyTelemetry {
        access_log,
        tracing,
        metrics,
        request_id: _,
        health_check_log,
    } = telemetry;
    let collectors = Collectors::new(view, member, proxy);
    observability.access_log = access_log::translate(&collectors, access_log.as_ref())?;
    if let Some(tracing) = tracing {
        let name = tracing::service_name(&member.gateway, merged);
        observability.tracing = Some(tracing::translate(&collectors, tracing, name)?);
    }
    if let Some(metrics) = metrics {
        observability.metric_sinks = metrics::sinks(&collectors, metrics)?;
        observability.metrics = Some(metrics::translate(metrics));
    }
    observability.health_check_log = health_check_log.as_ref().map(health_check_log::translate);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::kubernetes::endpoint_slice::EndpointSlice;
    use gateway_api::kubernetes::service::Service;
    use gateway_ir::destination::AppProtocol;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::test_json::read_json;

    fn translated(telemetry: &str, objects: Vec<AnyObject>) -> FleetTelemetry {
        let proxy = format!(r#"{{"metadata":{{"name":"p","namespace":"infra"}},"spec":{{"telemetry":{telemetry}}}}}"#);
        let gateway = r#"{"metadata":{"name":"edge","namespace":"infra"},"spec":{"gatewayClassName":"eg"}}"#;
        let member = FleetGateway {
            gateway: Arc::new(read_json(gateway).unwrap()),
            envoy_proxy: Some(Arc::new(read_json(&proxy).unwrap())),
            own_envoy_proxy: None,
            own_faults: Vec::new(),
            warnings: Vec::new(),
            failed: None,
            rejected: None,
            misses_its_envoy_proxy: false,
            merge_backends: None,
        };
        let resources: Resources = objects.into_iter().collect();
        let attachments = Attachments::default();
        let config = Config::default();
        translate(
            &TrackedResources::new(&resources, &attachments, &config),
            &member,
            false,
        )
    }

    fn collector() -> Vec<AnyObject> {
        let service =
            r#"{"metadata":{"name":"otel","namespace":"infra"},"spec":{"ports":[{"name":"grpc","port":4317}]}}"#;
        let slice = r#"{"metadata":{"name":"otel-1","namespace":"infra","labels":{"kubernetes.io/service-name":"otel"}},
            "addressType":"IPv4","ports":[{"name":"grpc","port":4317,"protocol":"TCP"}],
            "endpoints":[{"addresses":["10.0.0.1"]}]}"#;
        vec![
            read_json::<Service>(service).unwrap().into(),
            read_json::<EndpointSlice>(slice).unwrap().into(),
        ]
    }

    #[test]
    fn access_log_defaults_to_json_on_stdout_unless_disabled() {
        let log = translated("{}", vec![]).access_log.unwrap();
        assert_eq!(log.json[0].path, "/dev/stdout");
        assert_eq!(translated(r#"{"accessLog":{"disable":true}}"#, vec![]).access_log, None);
    }

    #[test]
    fn tracing_backend_ref_uses_service_dns_name_as_authority() {
        let telemetry =
            r#"{"tracing":{"provider":{"type":"OpenTelemetry","backendRefs":[{"name":"otel","port":4317}]}}}"#;
        let tracing = translated(telemetry, collector()).tracing.unwrap();
        assert_eq!(
            (tracing.authority.as_str(), tracing.service_name.as_str()),
            ("otel.infra.svc", "edge.infra")
        );
        let setting = &tracing.destination.settings[0];
        assert_eq!(
            (&*setting.name, setting.endpoints[0].host.as_str()),
            ("tracing/backend/-1", "10.0.0.1")
        );
    }

    #[test]
    fn tracing_protocol_ignores_app_protocol_of_collector_service() {
        for (app_protocol, provider, expected) in [
            ("kubernetes.io/ws", "OpenTelemetry", AppProtocol::Grpc),
            ("kubernetes.io/h2c", "Datadog", AppProtocol::Tcp),
            ("kubernetes.io/ws", "Datadog", AppProtocol::Tcp),
        ] {
            let telemetry = format!(
                r#"{{"tracing":{{"provider":{{"type":"{provider}","backendRefs":[{{"name":"otel","port":4317}}]}}}}}}"#
            );
            let mut objects = collector();
            let port = format!(r#"{{"name":"grpc","port":4317,"appProtocol":"{app_protocol}"}}"#);
            let service =
                format!(r#"{{"metadata":{{"name":"otel","namespace":"infra"}},"spec":{{"ports":[{port}]}}}}"#);
            objects[0] = read_json::<Service>(&service).unwrap().into();
            let tracing = translated(&telemetry, objects).tracing.unwrap();
            let setting = &tracing.destination.settings[0];
            assert_eq!(
                (setting.protocol, setting.force_http1_upstream),
                (Some(expected), false),
                "{provider}"
            );
        }
    }

    #[test]
    fn tracing_provider_host_is_used_as_authority() {
        let telemetry = r#"{"tracing":{"provider":{"type":"OpenTelemetry","host":"otel.example.com","port":4318}}}"#;
        let tracing = translated(telemetry, vec![]).tracing.unwrap();
        let endpoint = &tracing.destination.settings[0].endpoints[0];
        assert_eq!((tracing.authority.as_str(), endpoint.port), ("otel.example.com", 4318));
    }

    #[test]
    fn missing_metrics_collector_is_reported_and_access_log_is_kept() {
        let telemetry = r#"{"metrics":{"sinks":[{"type":"OpenTelemetry","openTelemetry":{"backendRefs":[{"name":"none","port":1}]}}]}}"#;
        let observability = translated(telemetry, vec![]);
        let fault = observability.fault.unwrap();
        assert_eq!(
            (fault.reason, fault.path.to_string().as_str()),
            (INVALID_PARAMETERS, "spec.infrastructure.parametersRef")
        );
        let place = "spec.telemetry.metrics.sinks[0].openTelemetry.backendRefs[0]";
        assert!(
            fault.message.contains(place) && fault.message.contains("infra/none"),
            "{}",
            fault.message
        );
        assert!(observability.access_log.is_some() && observability.metric_sinks.is_empty());
    }

    #[test]
    fn invalid_telemetry_format_string_is_reported_with_its_path() {
        let otel = r#""type":"OpenTelemetry","host":"otel.example.com""#;
        for (telemetry, place) in [
            (
                r#"{"accessLog":{"settings":[{"format":{"type":"Text","text":"100%"}}]}}"#.to_owned(),
                "accessLog.settings[0].format.text",
            ),
            (
                r#"{"accessLog":{"settings":[{"format":{"type":"JSON","json":{"a":"%NOPE%"}}}]}}"#.to_owned(),
                "accessLog.settings[0].format.json.a",
            ),
            (
                format!(
                    r#"{{"tracing":{{"provider":{{{otel},"openTelemetry":{{"headers":[{{"name":"a","value":"5%"}}]}}}}}}}}"#
                ),
                "tracing.provider.openTelemetry.headers[0].value",
            ),
            (format!(r#"{{"tracing":{{"tags":{{"a":"5%"}},"provider":{{{otel}}}}}}}"#), "tracing.tags.a"),
            (
                format!(r#"{{"tracing":{{"spanName":{{"client":"5%","server":"s"}},"provider":{{{otel}}}}}}}"#),
                "tracing.spanName.client",
            ),
            (
                r#"{"metrics":{"sinks":[{"type":"OpenTelemetry","openTelemetry":{"host":"a","headers":[{"name":"a","value":"5%"}]}}]}}"#.to_owned(),
                "metrics.sinks[0].openTelemetry.headers[0].value",
            ),
        ] {
            let fault = translated(&telemetry, vec![]).fault.unwrap();
            assert!(fault.message.contains(place), "{place}: {}", fault.message);
        }
    }

    #[test]
    fn access_log_match_with_invalid_cel_is_reported_and_dropped() {
        let telemetry = r#"{"accessLog":{"settings":[{"matches":["response.code >= 400",")+"]}]}}"#;
        let observability = translated(telemetry, vec![]);
        assert_eq!(
            observability.access_log.unwrap().json[0].cel_matches,
            ["response.code >= 400"]
        );
        assert!(
            observability
                .fault
                .unwrap()
                .message
                .contains("accessLog.settings[0].matches[1]")
        );
    }
}
