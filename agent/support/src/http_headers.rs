//! The headers that all HTTP clients of the agent send or honor.

use std::time::{Duration, SystemTime};

use hyper::header::{HeaderMap, RETRY_AFTER};

/// The `User-Agent` of the agent. Audit logs record it, and some firewalls block requests without one.
pub const AGENT_USER_AGENT: &str = concat!("gateway-agent/", env!("CARGO_PKG_VERSION"));

/// The wait that `Retry-After` asks for, in seconds or as a date. Without a usable one, our own backoff applies.
pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = httpdate::parse_http_date(value).ok()?;
    date.duration_since(SystemTime::now()).ok()
}
