//! Checks the durations in the configuration file.

use std::time::Duration;

use anyhow::{bail, ensure};
use gateway_api::duration;
use gateway_api::envoy_gateway::{Debounce, EnvoyGateway};

/// Validates that a duration of the configuration, if set, is greater than zero.
pub fn positive(time: Option<duration::Duration>, field: &str) -> anyhow::Result<Option<Duration>> {
    let Some(time) = time else { return Ok(None) };
    match u64::try_from(time.as_nanos()) {
        Ok(nanos) if nanos > 0 => Ok(Some(Duration::from_nanos(nanos))),
        _ => bail!("{field} must be greater than zero"),
    }
}

/// When a batch of changes ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batching {
    /// This long after its last change.
    pub after: Duration,
    /// This long after its first change, at the latest.
    pub max: Duration,
}

/// The `debounce` of `file`, with its defaults.
pub fn debounce(file: &EnvoyGateway) -> anyhow::Result<Option<Batching>> {
    let Some(Debounce { after, max }) = &file.debounce else {
        return Ok(None);
    };
    let after = positive(*after, "debounce.after")?.unwrap_or(Duration::from_millis(100));
    let max = positive(*max, "debounce.max")?.unwrap_or(Duration::from_secs(10));
    ensure!(
        max >= after,
        "debounce.max {max:?} must be at least debounce.after {after:?}"
    );
    Ok(Some(Batching { after, max }))
}
