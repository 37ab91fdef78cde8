//! Where the proxies log active health check events.

use gateway_api::envoy_proxy::health_check_log::{self as api, ProxyHealthCheckLogEventType};
use gateway_ir::traffic::health_check::{FileEnvoyProxyHealthCheckLog, ProxyHealthCheckLog};

/// The default log path.
const STDOUT: &str = "/dev/stdout";

/// Translates the settings: all events are logged unless `matches` selects some. Without the `always_log` flags, Envoy
/// logs only transitions.
pub(crate) fn translate(log: &api::ProxyHealthCheckLog) -> ProxyHealthCheckLog {
    let api::ProxyHealthCheckLog { sinks, matches } = log;
    let mut file_sinks = Vec::new();
    for sink in sinks {
        if let Some(file) = &sink.file {
            let path = file.path.clone();
            file_sinks.push(FileEnvoyProxyHealthCheckLog { path });
        }
    }
    if sinks.is_empty() {
        let path = STDOUT.to_owned();
        file_sinks.push(FileEnvoyProxyHealthCheckLog { path });
    }

    let is_logged = |event| matches.is_empty() || matches.contains(&event);
    ProxyHealthCheckLog {
        file_sinks,
        always_log_health_check_failures: is_logged(ProxyHealthCheckLogEventType::Failure),
        always_log_health_check_success: is_logged(ProxyHealthCheckLogEventType::Success),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_json::read_json;

    fn read(json: &str) -> (bool, bool, Vec<String>) {
        let log = translate(&read_json(json).unwrap());
        let files = log.file_sinks.into_iter().map(|file| file.path).collect();
        (
            log.always_log_health_check_failures,
            log.always_log_health_check_success,
            files,
        )
    }

    #[test]
    fn health_check_log_defaults_to_all_events_on_stdout() {
        assert_eq!(read("{}"), (true, true, vec![STDOUT.to_owned()]));
    }

    #[test]
    fn health_check_log_transition_match_sets_no_always_log_flag() {
        let json = r#"{"matches":["HealthyTransition","Failure"],"sinks":[{"type":"File","file":{"path":"/log"}}]}"#;
        assert_eq!(read(json), (true, false, vec!["/log".to_owned()]));
    }
}
