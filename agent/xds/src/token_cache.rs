//! The results of recent TokenReviews, including those that are still running.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// The maximum number of tokens. An entry takes about 500 bytes.
const CAPACITY: usize = 32_768;

/// The longest time for which any caller uses a result.
pub(crate) const LONGEST_USE: Duration = Duration::from_mins(5);

/// The result of one review; `None` while it runs.
pub(crate) type Pending<T, E> = watch::Receiver<Option<Result<T, E>>>;

/// The latest review of each token, by the token's SHA-256 hash.
#[derive(Debug)]
pub(crate) struct TokenCache<T, E> {
    reviews: HashMap<Vec<u8>, Review<T, E>>,
    swept_at: Option<Instant>,
}

#[derive(Debug)]
struct Review<T, E> {
    started: Instant,
    result: Pending<T, E>,
}

impl<T, E> Review<T, E> {
    /// Whether it is still running, or its result is younger than its `lifetime`.
    fn is_usable(&self, now: Instant, lifetime: impl FnOnce(&Result<T, E>) -> Duration) -> bool {
        // The channel is closed once the review's task has ended.
        let is_running = self.result.has_changed().is_ok();
        match &*self.result.borrow() {
            Some(result) => now.duration_since(self.started) < lifetime(result),
            None => is_running,
        }
    }

    fn is_accepted(&self) -> bool {
        matches!(*self.result.borrow(), Some(Ok(_)))
    }
}

impl<T, E> Default for TokenCache<T, E> {
    fn default() -> Self {
        Self {
            reviews: HashMap::new(),
            swept_at: None,
        }
    }
}

impl<T, E> TokenCache<T, E> {
    /// The review of `token` that is running, or whose result is younger than its `lifetime`. Otherwise `start` begins
    /// one.
    pub(crate) fn review(
        &mut self,
        token: &str,
        now: Instant,
        lifetime: impl FnOnce(&Result<T, E>) -> Duration,
        start: impl FnOnce() -> Pending<T, E>,
    ) -> Pending<T, E> {
        let key = ring::digest::digest(&ring::digest::SHA256, token.as_bytes());
        if let Some(review) = self.reviews.get(key.as_ref())
            && review.is_usable(now, lifetime)
        {
            return review.result.clone();
        }

        self.make_room(now);
        let result = start();
        let review = Review {
            started: now,
            result: result.clone(),
        };
        self.reviews.insert(key.as_ref().to_vec(), review);
        result
    }

    /// Drops expired entries. A full cache drops a quarter: first the tokens that weren't accepted, which any client
    /// can send, and then the oldest.
    fn make_room(&mut self, now: Instant) {
        if self.swept_at.is_none_or(|at| now.duration_since(at) >= LONGEST_USE) {
            self.swept_at = Some(now);
            self.reviews
                .retain(|_, review| now.duration_since(review.started) < LONGEST_USE);
        }
        if self.reviews.len() >= CAPACITY {
            let mut reviews: Vec<_> = self.reviews.drain().collect();
            reviews.sort_by_cached_key(|(_, review)| (review.is_accepted(), review.started));
            self.reviews.extend(reviews.into_iter().skip(CAPACITY / 4));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether looking up `token` starts a review.
    fn starts_review(cache: &mut TokenCache<(), ()>, token: &str, now: Instant) -> bool {
        let mut started = false;
        let start = || {
            started = true;
            watch::channel(Some(if token.starts_with("good") { Ok(()) } else { Err(()) })).1
        };
        cache.review(token, now, |_| LONGEST_USE, start);
        started
    }

    #[test]
    fn a_result_is_used_until_its_lifetime_ends() {
        let mut cache = TokenCache::default();
        let now = Instant::now();
        let times = [now, now + LONGEST_USE / 2, now + LONGEST_USE];
        assert_eq!(
            times.map(|time| starts_review(&mut cache, "good", time)),
            [true, false, true]
        );
    }

    #[test]
    fn a_full_cache_keeps_accepted_tokens_and_takes_new_ones() {
        let mut cache = TokenCache::default();
        let now = Instant::now();
        assert!(starts_review(&mut cache, "good-old", now));
        let later = now + Duration::from_secs(1);
        for index in 0..2 * CAPACITY {
            starts_review(&mut cache, &index.to_string(), later);
        }
        assert!(cache.reviews.len() <= CAPACITY);
        let tokens = ["good-old", "good-new", "good-new"];
        assert_eq!(
            tokens.map(|token| starts_review(&mut cache, token, later)),
            [false, true, false]
        );
    }
}
