//! Keeps compiled regular expressions for a series of requests, within a limit on their memory.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};

use super::{LARGEST_PROGRAM, RegularExpression};
use crate::values::re2;

/// The estimated memory of all kept expressions. It suffices for about 4,000 ordinary ones.
const MAX_BYTES: usize = 128 << 20;

/// The size limit that is tried first. An expression doesn't tell its size, so the limit that it fits is the estimate.
const SMALLEST_PROGRAM: usize = 8 << 10;

/// An expression has a program and a cache of states for each direction, each within its size limit.
const PARTS: usize = 4;

/// The compiled expressions that a series of requests has met.
///
/// Nothing is kept during the first request, since most series have only that one.
#[derive(Debug)]
pub struct ExpressionCache {
    entries: RefCell<BTreeMap<String, Entry>>,
    /// The number of the current request, from 1.
    request: Cell<u64>,
    /// What is left of the limit.
    free_bytes: Cell<usize>,
    /// Whether an expression of the current request didn't fit.
    is_full: Cell<bool>,
}

#[derive(Debug)]
struct Entry {
    /// `None` if the expression is invalid or too large.
    compiled: Option<Arc<Regex>>,
    bytes: usize,
    last_request: u64,
}

impl Default for ExpressionCache {
    fn default() -> Self {
        Self::new()
    }
}

impl ExpressionCache {
    /// An empty cache.
    pub const fn new() -> Self {
        Self::with_limit(MAX_BYTES)
    }

    /// An empty cache whose expressions take at most about `bytes` of memory.
    pub const fn with_limit(bytes: usize) -> Self {
        Self {
            entries: RefCell::new(BTreeMap::new()),
            request: Cell::new(0),
            free_bytes: Cell::new(bytes),
            is_full: Cell::new(false),
        }
    }

    /// Exchanges the expressions, the limit and the count of requests with `other`, which must be another cache.
    pub fn swap(&self, other: &Self) {
        self.entries.swap(&other.entries);
        self.request.swap(&other.request);
        self.free_bytes.swap(&other.free_bytes);
        self.is_full.swap(&other.is_full);
    }

    /// Begins the next request. If the last one lacked room, the expressions that it didn't use are dropped. Those that
    /// it used stay, or a host with more expressions than fit would never find one.
    pub fn begin_request(&self) {
        let last_request = self.request.get();
        self.request.set(last_request + 1);
        if !self.is_full.take() {
            return;
        }
        self.entries.borrow_mut().retain(|_, entry| {
            let is_used = entry.last_request == last_request;
            if !is_used {
                self.free_bytes.set(self.free_bytes.get() + entry.bytes);
            }
            is_used
        });
    }

    /// The RE2 `expression`, compiled; `None` if it is invalid, or too large to compile here.
    pub fn compiled(&self, expression: &str) -> Option<Arc<Regex>> {
        let request = self.request.get();
        if request <= 1 {
            return RegularExpression::new(expression).ok()?.compiled().map(Arc::new);
        }
        let mut entries = self.entries.borrow_mut();
        if let Some(entry) = entries.get_mut(expression) {
            entry.last_request = request;
            return entry.compiled.clone();
        }

        let (compiled, program_bytes) = match compile_in_least_memory(expression) {
            Some((compiled, limit)) => (Some(Arc::new(compiled)), limit * PARTS),
            None => (None, 0),
        };
        let bytes = size_of::<(String, Entry)>() + expression.len() + program_bytes;
        match self.free_bytes.get().checked_sub(bytes) {
            Some(free_bytes) => {
                self.free_bytes.set(free_bytes);
                let entry = Entry {
                    compiled: compiled.clone(),
                    bytes,
                    last_request: request,
                };
                entries.insert(expression.to_owned(), entry);
            }
            None => self.is_full.set(true),
        }
        compiled
    }
}

/// The compiled `expression`, and the lowest size limit that it fits.
fn compile_in_least_memory(expression: &str) -> Option<(Regex, usize)> {
    let valid = RegularExpression::new(expression).ok()?;
    let mut builder = RegexBuilder::new(&re2::to_rust_syntax(valid.as_str()).ok()?);
    let mut limit = SMALLEST_PROGRAM;
    loop {
        match builder.size_limit(limit).dfa_size_limit(limit).build() {
            Ok(compiled) => return Some((compiled, limit)),
            Err(regex::Error::CompiledTooBig(_)) if limit < LARGEST_PROGRAM => limit = LARGEST_PROGRAM.min(limit * 4),
            Err(_) => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cache in its second request, with room for two small expressions.
    fn cache_for_two() -> ExpressionCache {
        let cache = ExpressionCache::with_limit(2 * SMALLEST_PROGRAM * PARTS + 1000);
        cache.begin_request();
        cache.begin_request();
        cache
    }

    fn is_kept(cache: &ExpressionCache, expression: &str) -> bool {
        Arc::ptr_eq(
            &cache.compiled(expression).unwrap(),
            &cache.compiled(expression).unwrap(),
        )
    }

    #[test]
    fn expression_is_kept_from_the_second_request_on() {
        let cache = ExpressionCache::new();
        cache.begin_request();
        assert!(!is_kept(&cache, "/a/.*"));

        cache.begin_request();
        let second = cache.compiled("/a/.*").unwrap();
        cache.begin_request();
        assert!(Arc::ptr_eq(&second, &cache.compiled("/a/.*").unwrap()));
    }

    #[test]
    fn full_cache_keeps_what_requests_use_and_replaces_the_rest() {
        let cache = cache_for_two();
        for _ in 0..2 {
            assert_eq!(
                ["a+", "b+", "c+"].map(|text| is_kept(&cache, text)),
                [true, true, false]
            );
            cache.begin_request();
        }

        assert_eq!(["b+", "c+"].map(|text| is_kept(&cache, text)), [true, false]);
        cache.begin_request();
        assert_eq!(
            ["c+", "b+", "a+"].map(|text| is_kept(&cache, text)),
            [true, true, false]
        );
    }

    #[test]
    fn expression_larger_than_the_limit_matches_and_is_not_kept() {
        let cache = cache_for_two();
        assert!(cache.compiled(r"\pL{3}").unwrap().is_match("aßα".as_bytes()));
        assert!(!is_kept(&cache, r"\pL{3}"));
    }

    #[test]
    fn invalid_expression_has_no_result() {
        let cache = cache_for_two();
        for invalid in ["", "a(", "(?x)a", "a("] {
            assert!(cache.compiled(invalid).is_none(), "{invalid}");
        }
    }
}
