//! Keeps the compiled regular expressions of traces between requests, until the requests pause.

use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_support::program::tasks;
use gateway_ir::values::regular_expression::cache::ExpressionCache;
use tokio::sync::Mutex;

/// The estimated memory of all kept expressions. It suffices for about 1,000 ordinary ones.
const MAX_BYTES: usize = 32 << 20;

/// How long the expressions are kept after the last trace.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The compiled expressions of recent traces. They are found by their text, so they are valid for every translation.
#[derive(Clone, Debug, Default)]
pub struct KeptExpressions(Arc<Mutex<Option<Kept>>>);

#[derive(Debug)]
struct Kept {
    cache: ExpressionCache,
    last_used: Instant,
}

impl KeptExpressions {
    /// Puts the kept expressions into `borrower` while `trace` runs. If another trace has them, this one runs without.
    pub(super) fn lend<T>(&self, borrower: &ExpressionCache, trace: impl FnOnce() -> T) -> T {
        let Ok(mut slot) = self.0.try_lock() else {
            return trace();
        };
        let cache = match slot.take() {
            Some(kept) => kept.cache,
            None => {
                tasks::spawn(self.clone().drop_when_idle(IDLE_TIMEOUT));
                ExpressionCache::with_limit(MAX_BYTES)
            }
        };

        cache.swap(borrower);
        let result = trace();
        cache.swap(borrower);
        *slot = Some(Kept {
            cache,
            last_used: Instant::now(),
        });
        result
    }

    /// Drops the expressions once no trace has used them for `timeout`.
    async fn drop_when_idle(self, timeout: Duration) {
        let mut remaining = timeout;
        loop {
            tokio::time::sleep(remaining).await;
            let mut slot = self.0.lock().await;
            let idle = slot.as_ref().map_or(timeout, |kept| kept.last_used.elapsed());
            remaining = timeout.saturating_sub(idle);
            if remaining.is_zero() {
                *slot = None;
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Weak;

    use super::*;

    /// Compiles an expression as the trace of one request does, and returns a reference that doesn't keep it.
    fn trace(kept: &KeptExpressions) -> Weak<dyn Send + Sync> {
        let of_request = ExpressionCache::new();
        let compiled = kept.lend(&of_request, || {
            of_request.begin_request();
            of_request.compiled("/a/.*")
        });
        let compiled: Arc<dyn Send + Sync> = compiled.unwrap();
        Arc::downgrade(&compiled)
    }

    fn is_kept(expression: &Weak<dyn Send + Sync>) -> bool {
        expression.strong_count() > 0
    }

    #[tokio::test]
    async fn expression_is_kept_from_the_second_request_until_the_requests_pause() {
        let kept = KeptExpressions::default();
        let of_first_request = trace(&kept);
        assert!(!is_kept(&of_first_request));

        let of_second_request = trace(&kept);
        let of_third_request = trace(&kept);
        assert!(of_third_request.ptr_eq(&of_second_request), "it was compiled again");
        assert_eq!(of_second_request.strong_count(), 1, "only the cache may hold it");

        kept.clone().drop_when_idle(Duration::from_millis(1)).await;
        assert!(!is_kept(&of_second_request));
    }

    #[tokio::test]
    async fn trace_during_another_runs_and_keeps_nothing() {
        let kept = KeptExpressions::default();
        trace(&kept);
        let concurrent = kept.lend(&ExpressionCache::new(), || trace(&kept));
        assert!(!is_kept(&concurrent));
    }
}
