//! The log levels of proxies, by Envoy logger.

use std::collections::BTreeMap;

use gateway_infra::LogLevels;
use serde::{Deserialize, Serialize};

use super::traffic::UnresponsiveProxy;
use crate::reports::report::API_VERSION;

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
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
    let all = levels.get("").map(|level| format!("/logging?level={level}"));
    let some: Vec<String> = levels
        .iter()
        .filter(|(name, _)| !name.is_empty())
        .map(|(name, level)| format!("{name}:{level}"))
        .collect();
    let some = (!some.is_empty()).then(|| format!("/logging?paths={}", some.join(",")));
    Ok(all.into_iter().chain(some).collect())
}

/// The levels that are configured, as [`requests`] takes them.
pub fn configured(levels: &LogLevels) -> BTreeMap<String, String> {
    let LogLevels { default, components } = levels;
    let components = components.split(',').filter_map(|pair| pair.split_once(':'));
    let all = std::iter::once(("", default.as_str()));
    let word = |level: &str| if level == "warn" { "warning" } else { level }.to_owned();
    all.chain(components)
        .map(|(name, level)| (name.to_owned(), word(level)))
        .collect()
}

/// The loggers whose level differs from `configured`, parsed from Envoy's response to `/logging`.
pub fn overridden_loggers(answer: &str, configured: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let lines = answer
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split_once(": "));
    let differs = |(name, level): &(&str, &str)| {
        configured
            .get(*name)
            .or_else(|| configured.get(""))
            .is_none_or(|wanted| wanted != level.trim())
    };
    lines
        .filter(differs)
        .map(|(name, level)| (name.to_owned(), level.trim().to_owned()))
        .collect()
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
