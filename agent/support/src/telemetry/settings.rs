//! The OpenTelemetry settings of the configuration file, validated at startup.

use std::net::Ipv6Addr;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use gateway_api::envoy_gateway::telemetry::{
    EnvoyGatewayMetricSink, EnvoyGatewayOpenTelemetrySink, EnvoyGatewayTraceSink, EnvoyGatewayTraces,
};
use gateway_api::envoy_gateway::{EnvoyGateway, EnvoyGatewayTelemetry};
use gateway_api::gateway_api::fraction::Fraction;

use crate::program::durations::positive;

/// The defaults of the OpenTelemetry specification.
const METRICS_INTERVAL: Duration = Duration::from_mins(1);
const TRACES_INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(30);

/// What the agent exports.
#[derive(Clone, Debug, PartialEq)]
pub struct TelemetrySettings {
    /// The collectors of metrics.
    pub metric_sinks: Vec<Sink>,
    /// `None` if traces are disabled.
    pub traces: Option<TraceSettings>,
    /// The name of our pod or host.
    pub instance: String,
}

/// Which traces are exported, and where.
#[derive(Clone, Debug, PartialEq)]
pub struct TraceSettings {
    /// The collector.
    pub sink: Sink,
    /// The fraction of traces that is recorded, from 0 to 1.
    pub sampling_rate: f64,
}

/// One collector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sink {
    /// Its DNS name or IP address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Its protocol.
    pub protocol: Protocol,
    /// The time between exports.
    pub interval: Duration,
    /// The timeout of one export.
    pub timeout: Duration,
}

/// An OTLP transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// OTLP/gRPC.
    Grpc,
    /// OTLP/HTTP with protobuf bodies.
    Http,
}

impl TelemetrySettings {
    /// The settings in `file`, for the agent named `instance`.
    ///
    /// # Errors
    /// When a field is invalid, with its path.
    pub fn new(file: &EnvoyGateway, instance: &str) -> anyhow::Result<Self> {
        let EnvoyGatewayTelemetry { metrics, traces } = file.telemetry.clone().unwrap_or_default();

        let mut metric_sinks = Vec::new();
        if let Some(metrics) = &metrics {
            for (index, sink) in metrics.sinks.iter().enumerate() {
                let EnvoyGatewayMetricSink {
                    r#type: _,
                    open_telemetry,
                } = sink;
                let path = format!("telemetry.metrics.sinks[{index}].openTelemetry");
                metric_sinks.push(Sink::new(open_telemetry.as_ref(), &path, METRICS_INTERVAL)?);
            }
        }

        Ok(Self {
            metric_sinks,
            traces: traces.map(TraceSettings::new).transpose()?,
            instance: instance.to_owned(),
        })
    }
}

impl TraceSettings {
    fn new(EnvoyGatewayTraces { sink, sampling_rate }: EnvoyGatewayTraces) -> anyhow::Result<Self> {
        let open_telemetry = match sink {
            Some(EnvoyGatewayTraceSink {
                r#type: _,
                open_telemetry,
            }) => open_telemetry,
            None => None,
        };
        let sink = Sink::new(
            open_telemetry.as_ref(),
            "telemetry.traces.sink.openTelemetry",
            TRACES_INTERVAL,
        )?;
        let sampling_rate = match sampling_rate {
            Some(fraction) => checked_sampling_rate(fraction)?,
            None => 1.0,
        };
        Ok(Self { sink, sampling_rate })
    }
}

/// The fraction as a number from 0 to 1.
fn checked_sampling_rate(Fraction { numerator, denominator }: Fraction) -> anyhow::Result<f64> {
    let denominator = denominator.unwrap_or(100);
    ensure!(
        denominator > 0,
        "telemetry.traces.samplingRate.denominator {denominator} must be greater than zero"
    );
    ensure!(
        (0..=denominator).contains(&numerator),
        "telemetry.traces.samplingRate.numerator {numerator} must be between 0 and the denominator, {denominator}"
    );
    Ok(f64::from(numerator) / f64::from(denominator))
}

/// Whether `host` is a DNS name, an IPv4 address or an IPv6 address.
fn is_host(host: &str) -> bool {
    let is_name_character = |character: char| character.is_ascii_alphanumeric() || "-._".contains(character);
    let is_name_or_ipv4 = !host.is_empty() && host.chars().all(is_name_character);
    is_name_or_ipv4 || host.parse::<Ipv6Addr>().is_ok()
}

impl Sink {
    fn new(sink: Option<&EnvoyGatewayOpenTelemetrySink>, path: &str, interval: Duration) -> anyhow::Result<Self> {
        let EnvoyGatewayOpenTelemetrySink {
            host,
            protocol,
            port,
            export_interval,
            export_timeout,
        } = sink.with_context(|| format!("{path} is missing: set the collector's host and protocol"))?;

        ensure!(
            is_host(host),
            "{path}.host {host:?} must be a DNS name or an IP address, without a scheme or port"
        );
        let (protocol, default_port) = match protocol.as_str() {
            "grpc" => (Protocol::Grpc, 4317),
            "http" => (Protocol::Http, 4318),
            other => bail!("{path}.protocol {other:?} is not supported: use grpc or http"),
        };
        let port = port.filter(|port| *port != 0).unwrap_or(default_port);
        let Ok(port) = u16::try_from(port) else {
            bail!("{path}.port {port} must be between 1 and 65535");
        };

        Ok(Self {
            host: host.clone(),
            port,
            protocol,
            interval: positive(*export_interval, &format!("{path}.exportInterval"))?.unwrap_or(interval),
            timeout: positive(*export_timeout, &format!("{path}.exportTimeout"))?.unwrap_or(TIMEOUT),
        })
    }

    /// `HOST:PORT`, as in a URL.
    pub(super) fn authority(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn read(telemetry: &Value) -> anyhow::Result<TelemetrySettings> {
        TelemetrySettings::new(&reading::read(&json!({"telemetry": telemetry})).unwrap(), "pod")
    }

    fn sink(fields: &Value) -> Value {
        let mut sink = json!({"host": "collector", "protocol": "grpc"});
        sink.as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        json!({"type": "OpenTelemetry", "openTelemetry": sink})
    }

    #[test]
    fn absent_fields_have_the_defaults_of_opentelemetry() {
        let http = json!({"host": "::1", "protocol": "http", "exportInterval": "2s", "exportTimeout": "1s"});
        let settings = read(&json!({
            "metrics": {"sinks": [sink(&json!({})), sink(&http)]},
            "traces": {"sink": sink(&json!({"port": 9})), "samplingRate": {"numerator": 25}},
        }));
        let TelemetrySettings {
            metric_sinks,
            traces,
            instance: _,
        } = settings.unwrap();
        let TraceSettings { sink, sampling_rate } = traces.unwrap();
        let shown = |sink: &Sink| {
            format!(
                "{:?} {} {:?} {:?}",
                sink.protocol,
                sink.authority(),
                sink.interval,
                sink.timeout
            )
        };
        let all: Vec<String> = metric_sinks.iter().chain([&sink]).map(shown).collect();
        assert_eq!(
            all,
            [
                "Grpc collector:4317 60s 30s",
                "Http [::1]:4318 2s 1s",
                "Grpc collector:9 5s 30s"
            ]
        );
        assert_eq!(sampling_rate, 0.25);
    }

    #[test]
    fn an_invalid_field_is_refused_with_its_path() {
        let second = |fields: Value| json!({"metrics": {"sinks": [sink(&json!({})), sink(&fields)]}});
        let sampled = |rate: Value| json!({"traces": {"sink": sink(&json!({})), "samplingRate": rate}});
        for (telemetry, start) in [
            (
                second(json!({"host": "http://a"})),
                "metrics.sinks[1].openTelemetry.host \"http://a\"",
            ),
            (second(json!({"host": ""})), "metrics.sinks[1].openTelemetry.host \"\""),
            (
                second(json!({"protocol": "udp"})),
                "metrics.sinks[1].openTelemetry.protocol \"udp\"",
            ),
            (
                second(json!({"port": 70000})),
                "metrics.sinks[1].openTelemetry.port 70000",
            ),
            (
                second(json!({"exportInterval": "0s"})),
                "metrics.sinks[1].openTelemetry.exportInterval",
            ),
            (
                second(json!({"exportTimeout": "0s"})),
                "metrics.sinks[1].openTelemetry.exportTimeout",
            ),
            (
                json!({"metrics": {"sinks": [{"type": "OpenTelemetry"}]}}),
                "metrics.sinks[0].openTelemetry is missing",
            ),
            (json!({"traces": {}}), "traces.sink.openTelemetry is missing"),
            (sampled(json!({"numerator": 101})), "traces.samplingRate.numerator 101"),
            (
                sampled(json!({"numerator": 0, "denominator": 0})),
                "traces.samplingRate.denominator 0",
            ),
        ] {
            let error = read(&telemetry).unwrap_err().to_string();
            assert!(error.starts_with(&format!("telemetry.{start}")), "{error}");
        }
    }
}
