//! Structured logging, as text or JSON, with a level that can be changed at runtime.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Registry, reload};

use crate::program::args::LogFormat;
use crate::program::log_targets::with_current_targets;

/// A handle for reading and changing the log level. Clones share the level.
#[derive(Clone)]
pub struct LogLevel {
    filter: Option<reload::Handle<EnvFilter, Registry>>,
    level: Arc<Mutex<String>>,
}

impl fmt::Debug for LogLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LogLevel").field(&self.get()).finish()
    }
}

/// Starts logging to standard error.
///
/// # Errors
/// When `level` is invalid.
pub fn start(level: &str, format: LogFormat) -> Result<LogLevel, String> {
    let (filter, handle) = reload::Layer::new(parse(level)?);
    let registry = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let started = match format {
        LogFormat::Text => registry
            .with(lines.with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr())))
            .try_init(),
        LogFormat::Json => registry.with(lines.json().flatten_event(true)).try_init(),
    };
    started.map_err(|error| error.to_string())?;
    Ok(LogLevel {
        filter: Some(handle),
        level: Arc::new(Mutex::new(level.to_owned())),
    })
}

impl LogLevel {
    /// A handle that controls no logger, for an agent inside a test.
    pub fn unconnected() -> Self {
        Self {
            filter: None,
            level: Arc::new(Mutex::new("off".to_owned())),
        }
    }

    /// The level now.
    pub fn get(&self) -> String {
        self.level.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the level: `info`, or per module `info,gateway_agent::xds=debug`.
    ///
    /// # Errors
    /// When it is not a level.
    pub fn set(&self, level: &str) -> Result<(), String> {
        let filter = parse(level)?;
        if let Some(handle) = &self.filter {
            handle.reload(filter).map_err(|error| error.to_string())?;
        }
        level.clone_into(&mut self.level.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(())
    }
}

/// Silences the Kubernetes client, which logs every failed attempt, at various levels. The callers log the relevant
/// errors once. A log level can still enable these modules by name.
const SILENCED_LIBRARIES: &str = "kube_client=off,kube_runtime=off";

fn parse(level: &str) -> Result<EnvFilter, String> {
    let directives = with_current_targets(level);
    EnvFilter::builder()
        .parse(format!("{SILENCED_LIBRARIES},{directives}"))
        .map_err(|_| {
            format!(
                "`{level}` is not a log level: use error, warn, info, debug or trace, or per-module levels such as \
             info,gateway_agent::xds=debug"
            )
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_log_filter_keeps_the_current_one() {
        let level = LogLevel::unconnected();
        assert_eq!(level.set("info,gateway_agent::xds=debug"), Ok(()));
        assert!(level.set("gateway=loud").is_err());
        assert_eq!(level.get(), "info,gateway_agent::xds=debug");
    }

    /// Whether `filter` enables debug messages of the query service, the lifecycle and the xDS server.
    fn debug_enabled(filter: &str) -> [bool; 3] {
        let subscriber = tracing_subscriber::registry().with(parse(filter).unwrap());
        tracing::subscriber::with_default(subscriber, || {
            [
                tracing::enabled!(target: "gateway_agent_diagnosis::query_service::preview", tracing::Level::DEBUG),
                tracing::enabled!(target: "gateway_agent::lifecycle", tracing::Level::DEBUG),
                tracing::enabled!(target: "gateway_agent_xds", tracing::Level::DEBUG),
            ]
        })
    }

    #[test]
    fn filter_with_a_module_path_of_an_earlier_release_applies_to_the_renamed_module() {
        for (filter, enabled) in [
            ("info,gateway_agent::api=debug", [true, false, false]),
            ("info,gateway_agent::api::preview=debug", [true, false, false]),
            ("gateway_agent::agent", [false, true, false]),
            (
                "debug,gateway_agent::api=off,gateway_agent::agent=warn",
                [false, false, true],
            ),
            (
                "info,gateway_agent::query_service=debug,gateway_agent::lifecycle=debug",
                [true, true, false],
            ),
            ("info,gateway_agent::xds=debug", [false, false, true]),
            ("info,gateway_agent_xds=debug", [false, false, true]),
            ("gateway_agent=debug", [true, true, true]),
            ("gateway_agent::xds=warn,gateway_agent=debug", [true, true, false]),
            ("gateway_agent_diagnosis=warn,gateway_agent=debug", [false, true, true]),
            ("info,gateway_agent::agents=debug", [false, false, false]),
        ] {
            assert_eq!(debug_enabled(filter), enabled, "{filter}");
        }
    }
}
