//! Copies Envoy's output to the agent's log, at the level Envoy logged it.

use tracing::{Level, debug, error, info, warn};

/// The output of one Envoy process.
#[derive(Debug, Default)]
pub(super) struct EnvoyLog {
    /// The level of the last message on stderr, which its continuation lines keep.
    level: Option<Level>,
}

impl EnvoyLog {
    /// Logs one line of stderr or stdout.
    pub(super) fn relay(&mut self, ir_key: &str, is_stderr: bool, line: &str) {
        match self.level_of(is_stderr, line) {
            Level::ERROR => error!(target: "envoy", ir_key, "{line}"),
            Level::WARN => warn!(target: "envoy", ir_key, "{line}"),
            Level::INFO => info!(target: "envoy", ir_key, "{line}"),
            _ => debug!(target: "envoy", ir_key, "{line}"),
        }
    }

    /// Logs the guard's notice that it skipped lines.
    pub(super) fn relay_skip_notice(&mut self, ir_key: &str, notice: &str) {
        // The next line may continue a message that was skipped.
        self.level = Some(Level::DEBUG);
        warn!(target: "envoy", ir_key, "{notice}");
    }

    fn level_of(&mut self, is_stderr: bool, line: &str) -> Level {
        if let Some(level) = level_in_line(line) {
            if is_stderr {
                self.level = Some(level);
            }
            return level;
        }
        if is_header(line) {
            // A crash dump has request headers too, below a `critical` line.
            Level::DEBUG
        } else if !is_stderr {
            // An access log entry.
            Level::INFO
        } else {
            // Before Envoy's first message, a line is a startup error.
            self.level.unwrap_or(Level::WARN)
        }
    }
}

/// The level in the first line of a message: `[time][thread][level][component] [file:line] text`.
fn level_in_line(line: &str) -> Option<Level> {
    match line.strip_prefix('[')?.split("][").nth(2)? {
        "critical" | "error" => Some(Level::ERROR),
        "warning" => Some(Level::WARN),
        "info" => Some(Level::INFO),
        "debug" | "trace" => Some(Level::DEBUG),
        _ => None,
    }
}

/// Whether the line is a header as Envoy prints it: `'name', 'value'`.
fn is_header(line: &str) -> bool {
    line.trim_start().starts_with('\'') && line.contains("', '")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_continuation_line_has_the_level_of_its_first_line() {
        let mut log = EnvoyLog::default();
        for (is_stderr, line, level) in [
            (true, "'x-key', 'from a message that began earlier'", Level::DEBUG),
            (true, "PARSE ERROR: Argument: --nope", Level::WARN),
            (
                true,
                "[12:00][7][debug][http] [a.cc:1] request headers complete:",
                Level::DEBUG,
            ),
            (true, "'x-key', 'hush'", Level::DEBUG),
            (false, r#"{"response_code":200}"#, Level::INFO),
            (true, "", Level::DEBUG),
            (true, "[a][b][c] body", Level::DEBUG),
            (true, "[12:00][7][info][main] [a.cc:1] runtime: layers:", Level::INFO),
            (true, "  - name: base", Level::INFO),
            (true, "[12:00][7][warning][config] [a.cc:1] rejected:", Level::WARN),
            (true, "the reason", Level::WARN),
            (
                true,
                "[12:00][7][critical][backtrace] [a.cc:1] Caught Segmentation fault",
                Level::ERROR,
            ),
            (true, "  request_headers_:", Level::ERROR),
            (true, "    'x-key', 'hush'", Level::DEBUG),
        ] {
            assert_eq!(log.level_of(is_stderr, line), level, "{line}");
        }
    }

    #[test]
    fn a_continuation_line_after_skipped_lines_is_logged_at_debug() {
        let mut log = EnvoyLog::default();
        assert_eq!(
            log.level_of(true, "[12:00][7][warning][config] [a.cc:1] rejected:"),
            Level::WARN
        );
        log.relay_skip_notice("infra/edge", "any wording");
        assert_eq!(log.level_of(true, "the rest of a skipped message"), Level::DEBUG);
    }
}
