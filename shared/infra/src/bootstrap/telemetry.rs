//! Converts a fleet's IP family and metrics settings to bootstrap options.

use std::collections::BTreeSet;

use gateway_api::envoy_proxy::metrics::{ProxyMetrics, ProxyOpenTelemetrySink, ProxyPrometheusProvider};
use gateway_api::envoy_proxy::{EnvoyProxySpec, IpFamily as ApiIpFamily};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_api::string_match::StringMatchType;
use gateway_ir::infra::{ProxyInfra, ResolvedMetricSink};
use gateway_ir::tls::TlsUpstreamConfig;
use gateway_ir::traffic::compression::Compression;

use super::options::{BootstrapOptions, IpFamily, MetricSink, MetricSinkTls, StatsMatcher};

/// `options` with the fleet's settings that apply to an Envoy on this host.
pub fn with_standalone_settings(
    options: BootstrapOptions,
    fleet: &ProxyInfra,
    spec: &EnvoyProxySpec,
) -> BootstrapOptions {
    let metrics = spec.telemetry.as_ref().and_then(|telemetry| telemetry.metrics.as_ref());
    BootstrapOptions {
        ip_family: ip_family(spec),
        stats_matcher: metrics.and_then(stats_matcher),
        sinks: sinks(fleet),
        ..options
    }
}

/// The IP family of the admin interface and the stats listener.
pub fn ip_family(spec: &EnvoyProxySpec) -> IpFamily {
    match spec.ip_family {
        Some(ApiIpFamily::Ipv6) => IpFamily::V6,
        Some(ApiIpFamily::DualStack | ApiIpFamily::PreferDualStack) => IpFamily::Dual,
        Some(ApiIpFamily::Ipv4) | None => IpFamily::V4,
    }
}

/// How the Prometheus response is compressed.
pub fn compression(prometheus: &ProxyPrometheusProvider) -> Option<Compression> {
    prometheus.compression.as_ref().map(Compression::algorithm_of)
}

/// The stats matcher; `None`, which keeps all stats, if no matches are configured.
pub fn stats_matcher(metrics: &ProxyMetrics) -> Option<StatsMatcher> {
    let mut matcher = StatsMatcher::default();
    for pattern in &metrics.matches {
        let list = match pattern.r#type {
            None | Some(StringMatchType::Exact) => &mut matcher.exact,
            Some(StringMatchType::Prefix) => &mut matcher.prefix,
            Some(StringMatchType::Suffix) => &mut matcher.suffix,
            Some(StringMatchType::RegularExpression) => &mut matcher.regex,
        };
        list.push(pattern.value.clone());
    }
    (!metrics.matches.is_empty()).then_some(matcher)
}

/// The fleet's metric sinks: the ones translation resolved to endpoints, or else the ones in the EnvoyProxy.
pub fn sinks(proxy: &ProxyInfra) -> Vec<MetricSink> {
    let resolved: Vec<MetricSink> = proxy.resolved_metric_sinks.iter().filter_map(resolved_sink).collect();
    let metrics = proxy
        .config
        .as_ref()
        .and_then(|config| config.spec.telemetry.as_ref()?.metrics.as_ref());
    match metrics {
        Some(metrics) if resolved.is_empty() => configured_sinks(metrics),
        Some(_) => resolved,
        None => Vec::new(),
    }
}

/// Envoy aggregates stats before it sends them, so only the first endpoint is used.
fn resolved_sink(sink: &ResolvedMetricSink) -> Option<MetricSink> {
    let ResolvedMetricSink {
        destination,
        authority,
        headers,
        resource_attributes,
        prefix,
        report_counters_as_deltas,
        report_histograms_as_deltas,
    } = sink;
    let setting = destination.settings.first()?;
    let endpoint = setting.endpoints.first()?;
    Some(MetricSink {
        address: endpoint.host.clone(),
        port: endpoint.port,
        authority: (!authority.is_empty()).then(|| authority.clone()),
        report_counters_as_deltas: *report_counters_as_deltas,
        report_histograms_as_deltas: *report_histograms_as_deltas,
        headers: headers.iter().map(header).collect(),
        resource_attributes: resource_attributes.clone(),
        prefix: prefix.clone(),
        tls: setting.tls.as_deref().map(sink_tls),
    })
}

fn sink_tls(tls: &TlsUpstreamConfig) -> MetricSinkTls {
    let ca = tls
        .tls
        .ca_certificate
        .as_ref()
        .map(|ca| ca.certificate.as_slice().to_vec());
    MetricSinkTls {
        sni: tls.sni.clone().filter(|name| !name.is_empty()),
        use_system_trust_store: tls.use_system_trust_store,
        ca_certificate: ca.filter(|certificate| !certificate.is_empty()),
    }
}

/// The OpenTelemetry sinks of an EnvoyProxy. Of several with the same address and port, only the first is used.
fn configured_sinks(metrics: &ProxyMetrics) -> Vec<MetricSink> {
    let mut seen = BTreeSet::new();
    let mut sinks = Vec::new();
    for configured in &metrics.sinks {
        if let Some(open_telemetry) = &configured.open_telemetry
            && let Some(sink) = configured_sink(open_telemetry)
            && seen.insert((sink.address.clone(), sink.port))
        {
            sinks.push(sink);
        }
    }
    sinks
}

fn configured_sink(sink: &ProxyOpenTelemetrySink) -> Option<MetricSink> {
    let (address, port) = match sink.backend_refs.first() {
        Some(backend) => {
            let host = match backend.namespace.as_deref().filter(|namespace| !namespace.is_empty()) {
                Some(namespace) => format!("{}.{namespace}.svc", backend.name),
                None => backend.name.clone(),
            };
            (host, backend.port?)
        }
        None => (sink.host.clone()?, sink.port.unwrap_or(4317)),
    };
    Some(MetricSink {
        address,
        port: u32::try_from(port).ok()?,
        authority: None,
        report_counters_as_deltas: sink.report_counters_as_deltas == Some(true),
        report_histograms_as_deltas: sink.report_histograms_as_deltas == Some(true),
        headers: sink.headers.iter().map(header).collect(),
        resource_attributes: std::collections::BTreeMap::new(),
        prefix: sink.prefix.clone(),
        tls: None,
    })
}

fn header(header: &HttpHeader) -> (String, String) {
    (header.name.clone(), header.value.clone())
}
