//! Retries.

use gateway_api::backend::retry::TriggerEnum;
use gateway_api::duration::Duration;

/// A retry policy.
#[apply(ir_struct!)]
pub struct Retry {
    /// The maximum number of retries.
    pub num_retries: Option<u32>,
    /// Attempts before moving on to the next priority.
    pub num_attempts_per_priority: Option<i32>,
    /// The conditions that trigger a retry.
    pub retry_on: Option<RetryOn>,
    /// Timeout and backoff of each attempt.
    pub per_retry: Option<PerRetryPolicy>,
}

impl Retry {
    /// The default of `num_retries`.
    const DEFAULT_RETRIES: u32 = 2;
    /// Envoy's default base interval of the backoff.
    const DEFAULT_BACK_OFF: Duration = Duration::from_millis(25);

    /// The maximum number of retries, with the default applied.
    pub fn retries(&self) -> u32 {
        self.num_retries.unwrap_or(Self::DEFAULT_RETRIES)
    }

    /// Whether a backend's response with `status` triggers a retry.
    pub fn is_triggered_by_status(&self, status: u16) -> bool {
        let Some(RetryOn {
            triggers,
            http_status_codes,
        }) = &self.retry_on
        else {
            return status == 503;
        };
        let has = |trigger| triggers.contains(&trigger);
        ((triggers.is_empty() || has(TriggerEnum::RetriableStatusCodes)) && http_status_codes.contains(&status))
            || (has(TriggerEnum::Error5xx) && (500..600).contains(&status))
            || (has(TriggerEnum::GatewayError) && (502..=504).contains(&status))
            || (has(TriggerEnum::Retriable4Xx) && status == 409)
    }

    /// The longest time that all tries and their backoffs can take, in whole seconds. It is zero if the per-try timeout
    /// is disabled, and `None` if there is none.
    pub fn total_time(&self) -> Option<Duration> {
        let PerRetryPolicy { timeout, back_off } = self.per_retry.as_ref()?;
        let timeout = timeout.as_ref()?.as_millis();
        if timeout == 0 {
            return Some(Duration::ZERO);
        }

        let retries = i64::from(self.retries());
        let base_interval = back_off.as_ref().and_then(|back_off| back_off.base_interval);
        let base_interval = base_interval.unwrap_or(Self::DEFAULT_BACK_OFF).as_millis();
        // Envoy waits up to 2^n - 1 base intervals before retry n, and by default at most 10.
        let intervals = match retries {
            0 | 1 => retries,
            2 => 4,
            _ => 11 + 10 * (retries - 3),
        };

        let trying = timeout.saturating_mul(retries + 1);
        let waiting = base_interval.saturating_mul(intervals);
        let seconds_rounded_up = trying.saturating_add(waiting).saturating_add(999) / 1000;
        Some(Duration::from_secs(seconds_rounded_up.min(i32::MAX.into())))
    }
}

/// The conditions that trigger a retry.
#[apply(ir_struct!)]
pub struct RetryOn {
    /// Kinds of failure.
    pub triggers: Vec<TriggerEnum>,
    /// Statuses.
    pub http_status_codes: Vec<u16>,
}

/// Timeout and backoff of each attempt.
#[apply(ir_struct!)]
pub struct PerRetryPolicy {
    /// The timeout of one attempt.
    pub timeout: Option<Duration>,
    /// The backoff between attempts.
    #[serde(alias = "backoff")]
    pub back_off: Option<BackOffPolicy>,
}

/// Exponential backoff.
#[apply(ir_struct!)]
pub struct BackOffPolicy {
    /// The first wait.
    pub base_interval: Option<Duration>,
    /// The longest wait.
    pub max_interval: Option<Duration>,
}
