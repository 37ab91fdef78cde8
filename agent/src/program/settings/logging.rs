//! The log level and format in the configuration file.

use gateway_shared::api::envoy_gateway::telemetry::LogLevel;
use gateway_shared::api::envoy_gateway::{EnvoyGateway, EnvoyGatewayLogEncoder};

use crate::program::args::LogFormat;

/// Maps the log components of Envoy Gateway's configuration to our modules.
const COMPONENTS: &[(&str, &[&str])] = &[
    ("provider", &["gateway_agent::provider", "files"]),
    ("gateway-api", &["gateway_agent::translation"]),
    ("xds", &["gateway_agent::xds"]),
    ("xds-server", &["gateway_agent::xds"]),
    ("xds-translator", &["gateway_agent::translation"]),
    ("infrastructure", &["gateway_agent::infra", "envoy"]),
];

/// Maps a level to the agent's own log levels, which have none above `error`.
const fn of_agent(level: &LogLevel) -> &'static str {
    match level {
        LogLevel::Critical => LogLevel::Error.as_str(),
        level => level.as_str(),
    }
}

/// The log level of the configuration, as a filter.
pub(super) fn log_level(config: &EnvoyGateway) -> String {
    let levels = config.logging.as_ref().map(|logging| &logging.level);
    let mut filter = levels
        .and_then(|levels| levels.get("default"))
        .map_or("info", of_agent)
        .to_owned();
    for (component, modules) in COMPONENTS {
        if let Some(level) = levels.and_then(|levels| levels.get(*component)) {
            for module in *modules {
                filter.push_str(&format!(",{module}={}", of_agent(level)));
            }
        }
    }
    filter
}

pub(super) fn log_format(config: &EnvoyGateway) -> LogFormat {
    match config.logging.as_ref().and_then(|logging| logging.encoder) {
        Some(EnvoyGatewayLogEncoder::Json) => LogFormat::Json,
        Some(EnvoyGatewayLogEncoder::Text) | None => LogFormat::Text,
    }
}
