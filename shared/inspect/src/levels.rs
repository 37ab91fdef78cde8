//! The log levels of proxies, by Envoy logger.

use std::collections::BTreeMap;

use gateway_findings::report::API_VERSION;
use gateway_infra::LogLevels;
use serde::{Deserialize, Serialize};

use crate::traffic::UnresponsiveProxy;

/// Envoy's log levels, most verbose first.
pub const LEVELS: [&str; 7] = ["trace", "debug", "info", "warning", "error", "critical", "off"];

/// The log levels of some proxies.
#[apply(output_struct!)]
pub struct LogLevelList {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `LogLevelList`.
    pub kind: String,
    /// One for each proxy.
    #[serde_with(skip_apply)]
    pub items: Vec<ProxyLevels>,
    /// Proxies that didn't respond.
    pub unknown: Vec<UnresponsiveProxy>,
}

/// The log levels of one proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ProxyLevels {
    /// Its name.
    pub proxy: String,
    /// The level set in its EnvoyProxy, or the default.
    pub configured: String,
    /// The loggers whose level differs from the configured one, with their current level.
    pub others: BTreeMap<String, String>,
    /// Seconds until these are reset; absent if no reset is scheduled.
    pub resets_in_seconds: Option<u64>,
}

impl LogLevelList {
    /// A list of these.
    pub fn new(items: Vec<ProxyLevels>, unknown: Vec<UnresponsiveProxy>) -> Self {
        Self {
            api_version: API_VERSION.to_owned(),
            kind: "LogLevelList".to_owned(),
            items,
            unknown,
        }
    }
}

/// The Envoy admin requests that set `levels`. The level for all loggers, under the empty name, is set first.
///
/// # Errors
/// When a level or logger name is invalid.
pub fn requests(levels: &BTreeMap<String, String>) -> Result<Vec<String>, String> {
    let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    for (name, level) in levels {
        if !LEVELS.contains(&level.as_str()) {
            return Err(format!("invalid log level `{level}`; use one of {}", LEVELS.join(", ")));
        }
        if !is_name(name) {
            return Err(format!(
                "invalid Envoy logger `{name}`; examples are http, router and upstream"
            ));
        }
    }

    let mut paths = Vec::new();
    if let Some(level) = levels.get("") {
        paths.push(format!("/logging?level={level}"));
    }
    let single_loggers: Vec<String> = levels
        .iter()
        .filter(|(name, _)| !name.is_empty())
        .map(|(name, level)| format!("{name}:{level}"))
        .collect();
    if !single_loggers.is_empty() {
        paths.push(format!("/logging?paths={}", single_loggers.join(",")));
    }
    Ok(paths)
}

/// The levels that are configured, as [`requests`] takes them.
pub fn configured(levels: &LogLevels) -> BTreeMap<String, String> {
    let LogLevels { default, components } = levels;
    let mut by_logger = BTreeMap::from([(String::new(), admin_spelling(default))]);
    for (name, level) in components.split(',').filter_map(|pair| pair.split_once(':')) {
        by_logger.insert(name.to_owned(), admin_spelling(level));
    }
    by_logger
}

/// `level` as Envoy's admin interface spells it.
fn admin_spelling(level: &str) -> String {
    match level {
        "warn" => "warning".to_owned(),
        other => other.to_owned(),
    }
}

/// The loggers whose level differs from `configured`, parsed from Envoy's response to `/logging`.
pub fn overridden_loggers(answer: &str, configured: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut overridden = BTreeMap::new();
    for line in answer.lines() {
        // Each logger has an indented line: `  http: debug`.
        let Some((name, level)) = line.strip_prefix("  ").and_then(|line| line.split_once(": ")) else {
            continue;
        };
        let level = level.trim();
        let wanted = configured.get(name).or_else(|| configured.get(""));
        if wanted.is_none_or(|wanted| wanted != level) {
            overridden.insert(name.to_owned(), level.to_owned());
        }
    }
    overridden
}

#[cfg(test)]
mod tests {
    use super::*;

    fn levels(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(name, level)| ((*name).to_owned(), (*level).to_owned()))
            .collect()
    }

    #[test]
    fn global_log_level_is_set_before_single_loggers() {
        let paths = requests(&levels(&[("http", "debug"), ("", "info"), ("router", "off")])).unwrap();
        assert_eq!(paths, ["/logging?level=info", "/logging?paths=http:debug,router:off"]);
        assert!(
            requests(&levels(&[("http", "loud")]))
                .unwrap_err()
                .contains("trace, debug")
        );
        assert!(
            requests(&levels(&[("http&x", "info")]))
                .unwrap_err()
                .contains("invalid Envoy logger")
        );
    }

    #[test]
    fn loggers_at_their_configured_level_are_not_listed() {
        let configured = configured(&LogLevels {
            default: "warning".to_owned(),
            components: "misc:error".to_owned(),
        });
        let answer = "active loggers:\n  admin: warning\n  http: debug\n  misc: error\n  pool: error\n";
        assert_eq!(
            overridden_loggers(answer, &configured),
            levels(&[("http", "debug"), ("pool", "error")])
        );
    }
}
