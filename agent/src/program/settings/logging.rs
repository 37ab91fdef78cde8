//! The log level and format in the configuration file.

use gateway_api::envoy_gateway::telemetry::LogLevel;
use gateway_api::envoy_gateway::{EnvoyGateway, EnvoyGatewayLogEncoder};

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
const fn agent_level(level: &LogLevel) -> &'static str {
    match level {
        LogLevel::Critical => LogLevel::Error.as_str(),
        level => level.as_str(),
    }
}

/// The log level of the configuration, as a filter.
pub(super) fn log_level(config: &EnvoyGateway) -> String {
    let level_of = |component: &str| config.logging.as_ref()?.level.get(component).map(agent_level);
    let mut filter = level_of("default").unwrap_or("info").to_owned();
    for (component, modules) in COMPONENTS {
        let Some(level) = level_of(component) else { continue };
        for module in *modules {
            filter.push_str(&format!(",{module}={level}"));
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
