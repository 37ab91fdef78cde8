//! Repeats and overlaps attempts to connect, and chooses the result.

use std::pin::pin;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::timeout;

/// How often the Service proxy is tried. The API server chooses a replica at random each time.
const MAX_ATTEMPTS: usize = 16;

/// Why an attempt to connect failed.
#[derive(Clone, Debug)]
pub(crate) enum AttemptError {
    /// The user lacks an RBAC permission for this way.
    Forbidden(String),
    /// The API server won't connect to any replica.
    Refused(String),
    /// This replica didn't take the connection, or closed it. Another one may work.
    Lost(String),
    /// The peer isn't the agent, or its certificate is invalid.
    Untrusted(String),
}

impl AttemptError {
    /// Of the errors of two ways, that of the one that came closer to the agent.
    pub(super) fn closer(self, other: Self) -> Self {
        let progress = |error: &Self| match error {
            Self::Forbidden(_) => 0,
            Self::Refused(_) => 1,
            Self::Lost(_) => 2,
            Self::Untrusted(_) => 3,
        };
        std::cmp::max_by_key(self, other, progress)
    }

    pub(crate) fn reason(&self) -> &str {
        match self {
            Self::Forbidden(why) | Self::Refused(why) | Self::Lost(why) | Self::Untrusted(why) => why,
        }
    }
}

pub(crate) type Attempt<T> = Result<T, AttemptError>;

/// The first success of two ways, or the errors of both. `fallback` starts when `preferred` fails or has had its
/// `head_start`. An untrusted peer ends both ways.
pub(super) async fn race<T>(
    preferred: impl Future<Output = Attempt<T>>,
    head_start: Duration,
    fallback: impl Future<Output = Attempt<T>>,
) -> Result<T, (AttemptError, AttemptError)> {
    let mut preferred = pin!(preferred);
    let mut fallback = pin!(fallback);
    if let Ok(ended) = timeout(head_start, &mut preferred).await {
        return or_other(ended, fallback).await;
    }
    tokio::select! {
        ended = &mut preferred => or_other(ended, fallback).await,
        ended = &mut fallback => or_other(ended, preferred).await.map_err(|(second, first)| (first, second)),
    }
}

/// The success of the way that has `ended`, or else that of the `other`, or else their errors in this order.
async fn or_other<T>(
    ended: Attempt<T>,
    other: impl Future<Output = Attempt<T>>,
) -> Result<T, (AttemptError, AttemptError)> {
    match ended {
        Ok(success) => Ok(success),
        Err(untrusted @ AttemptError::Untrusted(_)) => Err((untrusted.clone(), untrusted)),
        Err(error) => other.await.map_err(|other_error| (error, other_error)),
    }
}

/// Starts another attempt whenever one is lost or slow. A slow one keeps running. The first is slow after
/// `head_start`, and those after it are slow after `interval`.
pub(super) async fn repeat<T, A: Future<Output = Attempt<T>>>(
    mut attempt: impl FnMut() -> A,
    head_start: Duration,
    interval: Duration,
) -> Attempt<T> {
    let mut running = FuturesUnordered::from_iter([attempt()]);
    let mut pause = head_start;
    for _ in 1..MAX_ATTEMPTS {
        match timeout(pause, running.next()).await {
            Err(_still_running) => pause = interval,
            Ok(None | Some(Err(AttemptError::Lost(_)))) => {}
            // A new attempt would be refused too, but a running one may still succeed.
            Ok(Some(Err(refusal @ (AttemptError::Forbidden(_) | AttemptError::Refused(_))))) => {
                return first_success(running, refusal).await;
            }
            Ok(Some(success_or_untrusted)) => return success_or_untrusted,
        }
        running.push(attempt());
    }
    first_success(running, AttemptError::Lost("no response".to_owned())).await
}

/// The first of the `running` attempts that succeeds, or else the last error, which is `error` if none is running.
pub(super) async fn first_success<T>(
    mut running: FuturesUnordered<impl Future<Output = Attempt<T>>>,
    mut error: AttemptError,
) -> Attempt<T> {
    while let Some(result) = running.next().await {
        match result {
            Ok(_) | Err(AttemptError::Untrusted(_)) => return result,
            Err(last) => error = last,
        }
    }
    Err(error)
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn attempt_is_repeated_after_a_lost_or_hanging_one_but_not_after_a_refusal() {
        let run = async |outcomes: &[&'static str]| {
            let mut started = 0;
            let attempt = || {
                let outcome = outcomes[started.min(outcomes.len() - 1)];
                started += 1;
                async move {
                    match outcome {
                        "hangs" => pending().await,
                        "lost" => Err(AttemptError::Lost(String::new())),
                        "refused" => Err(AttemptError::Refused(String::new())),
                        _ => Ok(()),
                    }
                }
            };
            let is_ok = repeat(attempt, Duration::ZERO, Duration::ZERO).await.is_ok();
            (is_ok, started)
        };
        assert_eq!(run(&["hangs", "lost", "hangs", "works"]).await, (true, 4));
        assert_eq!(run(&["refused", "works"]).await, (false, 1));
        assert_eq!(run(&["lost"]).await, (false, MAX_ATTEMPTS));
    }

    #[tokio::test]
    async fn fallback_is_used_after_a_refusal_or_silence_but_not_after_an_untrusted_peer() {
        let never = Duration::from_hours(1);
        let refused = ready(Err(AttemptError::Refused(String::new())));
        assert_eq!(race(refused, never, ready(Ok(2))).await.unwrap(), 2);
        assert_eq!(race(pending(), Duration::ZERO, ready(Ok(2))).await.unwrap(), 2);
        assert_eq!(race(ready(Ok(1)), never, ready(Ok(2))).await.unwrap(), 1);
        let untrusted = ready(Err(AttemptError::Untrusted(String::new())));
        assert!(race(untrusted, never, ready(Ok(2))).await.is_err());
    }
}
