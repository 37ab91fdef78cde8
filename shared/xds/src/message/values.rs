//! Small protobuf values: wrappers, durations, percentages, extension configurations, structs.

use gateway_api::duration::Duration;
use gateway_api::gateway_api::fraction::Fraction;
use prost::{Message, Name};

use super::encode::pack;
use super::pb::{core, types, wkt};
use crate::message::pb::core::config_source::ConfigSourceSpecifier;
use crate::message::pb::core::{AggregatedConfigSource, ApiVersion, ConfigSource};

pub(crate) const fn uint32(value: u32) -> wkt::UInt32Value {
    wkt::UInt32Value { value }
}

pub(crate) const fn boolean(value: bool) -> wkt::BoolValue {
    wkt::BoolValue { value }
}

pub(crate) const fn duration(value: Duration) -> wkt::Duration {
    wkt::Duration {
        seconds: value.as_secs(),
        nanos: value.subsec_nanos(),
    }
}

pub(crate) const fn seconds(seconds: i64) -> wkt::Duration {
    wkt::Duration { seconds, nanos: 0 }
}

pub(crate) fn percent(value: impl Into<f64>) -> types::Percent {
    types::Percent { value: value.into() }
}

/// An extension by name with its packed configuration.
pub(crate) fn extension<M: Message + Name>(name: &str, config: &M) -> core::TypedExtensionConfig {
    core::TypedExtensionConfig {
        name: name.to_owned(),
        typed_config: Some(pack(config)),
    }
}

pub(crate) fn string_value(value: &str) -> wkt::Value {
    wkt::Value {
        kind: Some(wkt::value::Kind::StringValue(value.to_owned())),
    }
}

pub(crate) fn structure<'a>(fields: impl IntoIterator<Item = (&'a str, wkt::Value)>) -> wkt::Struct {
    wkt::Struct {
        fields: fields.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
    }
}

pub(crate) fn inline_bytes(bytes: &[u8]) -> core::DataSource {
    core::DataSource {
        specifier: Some(core::data_source::Specifier::InlineBytes(bytes.to_vec())),
        ..core::DataSource::default()
    }
}

/// A JSON document as a string; empty for `None`.
pub(crate) fn json_text(document: Option<&serde_json::Value>) -> wkt::StringValue {
    wkt::StringValue {
        value: document.map(ToString::to_string).unwrap_or_default(),
    }
}

/// A JSON object as a `Struct`; `None` if the document isn't an object.
pub(crate) fn json_object(document: &serde_json::Value) -> Option<wkt::Struct> {
    let fields = document
        .as_object()?
        .iter()
        .map(|(key, value)| (key.clone(), json_value(value)))
        .collect();
    Some(wkt::Struct { fields })
}

fn json_value(document: &serde_json::Value) -> wkt::Value {
    use serde_json::Value;
    use wkt::value::Kind;
    let kind = match document {
        Value::Null => Kind::NullValue(wkt::NullValue::NullValue.into()),
        Value::Bool(value) => Kind::BoolValue(*value),
        Value::Number(value) => Kind::NumberValue(value.as_f64().unwrap_or_default()),
        Value::String(value) => Kind::StringValue(value.clone()),
        Value::Array(values) => Kind::ListValue(wkt::ListValue {
            values: values.iter().map(json_value).collect(),
        }),
        Value::Object(_) => Kind::StructValue(json_object(document).unwrap_or_default()),
    };
    wkt::Value { kind: Some(kind) }
}

/// A percentage in millionths, truncated as Envoy Gateway does (`FromFloat32`).
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "float to integer casts saturate, and cutting off is what is wanted"
)]
pub(crate) fn millionths(percent: f32) -> types::FractionalPercent {
    types::FractionalPercent {
        numerator: (percent * 10_000.0) as u32,
        denominator: types::fractional_percent::DenominatorType::Million.into(),
    }
}

/// A fraction with the denominator 100.
pub(crate) fn hundredths(numerator: u32) -> types::FractionalPercent {
    types::FractionalPercent {
        numerator,
        denominator: types::fractional_percent::DenominatorType::Hundred.into(),
    }
}

/// A fraction in the finest of Envoy's denominators that holds it exactly, else in millionths.
pub(crate) fn fraction(value: &Fraction) -> types::FractionalPercent {
    use types::fractional_percent::DenominatorType as Denominator;
    let numerator = i64::from(value.numerator);
    let denominator = i64::from(value.denominator.unwrap_or(100));
    let (numerator, denominator) = match denominator {
        100 => (numerator, Denominator::Hundred),
        1_000 => (numerator * 10, Denominator::TenThousand),
        10_000 => (numerator, Denominator::TenThousand),
        100_000 => (numerator * 10, Denominator::Million),
        1_000_000 => (numerator, Denominator::Million),
        other => (
            (numerator * 1_000_000).checked_div(other).unwrap_or(0),
            Denominator::Million,
        ),
    };
    types::FractionalPercent {
        numerator: u32::try_from(numerator).unwrap_or(0),
        denominator: denominator.into(),
    }
}

/// The ADS config source, without an initial fetch timeout.
pub(crate) fn ads() -> ConfigSource {
    ConfigSource {
        initial_fetch_timeout: Some(seconds(0)),
        ..ads_with_default_wait()
    }
}

/// The ADS config source, with Envoy's default initial fetch timeout.
pub(crate) fn ads_with_default_wait() -> ConfigSource {
    ConfigSource {
        resource_api_version: ApiVersion::V3.into(),
        config_source_specifier: Some(ConfigSourceSpecifier::Ads(AggregatedConfigSource {})),
        ..ConfigSource::default()
    }
}

/// A gRPC service that Envoy calls through `cluster`. An empty `authority` means the cluster's name.
pub(crate) fn cluster_grpc_service(cluster: &str, authority: &str) -> core::GrpcService {
    use core::grpc_service::{EnvoyGrpc, TargetSpecifier};
    let target = EnvoyGrpc {
        cluster_name: cluster.to_owned(),
        authority: authority.to_owned(),
        ..EnvoyGrpc::default()
    };
    core::GrpcService {
        target_specifier: Some(TargetSpecifier::EnvoyGrpc(target)),
        ..core::GrpcService::default()
    }
}

/// A transport socket by name with its packed configuration.
pub(crate) fn packed_socket<M: Message + Name>(name: &str, config: &M) -> core::TransportSocket {
    let config_type = Some(core::transport_socket::ConfigType::TypedConfig(pack(config)));
    core::TransportSocket {
        name: name.to_owned(),
        config_type,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fraction_is_scaled_to_a_denominator_that_envoy_supports() {
        let of = |numerator, denominator| {
            let result = fraction(&Fraction { numerator, denominator });
            (result.numerator, result.denominator)
        };
        assert_eq!(of(5, None), (5, 0));
        assert_eq!(of(5, Some(1_000)), (50, 1));
        assert_eq!(of(1, Some(3)), (333_333, 2));
        assert_eq!(of(1, Some(0)), (0, 2));
    }

    #[test]
    fn a_percentage_becomes_millionths() {
        assert_eq!(millionths(99.5).numerator, 995_000);
    }
}
