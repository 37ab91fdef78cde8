//! A schema's validation rules, in the Common Expression Language (CEL) that an API server evaluates.

use std::collections::{HashMap, HashSet};
use std::hash::Hash as _;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

use cel::common::types::{CelBool, CelInt, CelString};
use cel::common::value::Val;
use cel::parser::{Expression, PrattParser};
use cel::{Context, Env, ExecutionError, extensions};
use gateway_api::duration::Duration;
use regex::Regex;
use serde_json::Value;
use xxhash_rust::xxh3::Xxh3;

use super::pattern::compile_regex;

/// The rules for one value.
#[derive(Debug)]
pub(super) struct CelRules {
    pub(super) all: Vec<CelRule>,
    /// A cache of the hashes of values that passed. A file is reread on every edit, and thousands of routes have the
    /// same parent.
    passed: Mutex<HashSet<u128>>,
}

/// The size at which the cache is cleared.
const MAX_CACHED: usize = 1 << 16;

impl CelRules {
    pub(super) fn new(rules: Option<&Value>) -> Self {
        let rules = rules.and_then(Value::as_array).into_iter().flatten();
        Self {
            all: rules.filter_map(CelRule::new).collect(),
            passed: Mutex::default(),
        }
    }

    /// The messages of the rules that `value` breaks. `to_cel` converts it to a CEL value, and is called at most once.
    pub(super) fn violations<'v, F>(&self, value: &Value, to_cel: F) -> Vec<String>
    where
        F: FnOnce() -> Box<dyn Val + 'v>,
    {
        if self.all.is_empty() {
            return Vec::new();
        }

        let mut hasher = Xxh3::new();
        value.hash(&mut hasher);
        let hash = hasher.digest128();
        if self.has_passed(hash) {
            return Vec::new();
        }

        let mut context = Context::with_env(Arc::clone(&ENVIRONMENT));
        context.add_variable_as_val("self", to_cel());
        let broken: Vec<String> = self.all.iter().filter_map(|rule| rule.violation(&context)).collect();
        if broken.is_empty() {
            self.remember_as_passed(hash);
        }
        broken
    }

    fn has_passed(&self, hash: u128) -> bool {
        let passed = self.passed.lock().unwrap_or_else(PoisonError::into_inner);
        passed.contains(&hash)
    }

    fn remember_as_passed(&self, hash: u128) {
        let mut passed = self.passed.lock().unwrap_or_else(PoisonError::into_inner);
        if passed.len() >= MAX_CACHED {
            passed.clear();
        }
        passed.insert(hash);
    }
}

/// A rule and its error message.
#[derive(Debug)]
pub(super) struct CelRule {
    pub(super) text: String,
    message: String,
    /// Parsed on first use.
    parsed: OnceLock<Option<Expression>>,
}

impl CelRule {
    /// Reads a rule. Transition rules (`oldSelf`) are skipped, since they don't apply to a new object.
    fn new(rule: &Value) -> Option<Self> {
        let text = rule.get("rule")?.as_str()?.trim();
        if text.contains("oldSelf") {
            return None;
        }
        let message = rule.get("message").and_then(Value::as_str).unwrap_or(text);
        Some(Self {
            text: text.to_owned(),
            message: message.to_owned(),
            parsed: OnceLock::new(),
        })
    }

    /// The parsed rule; `None` if it doesn't parse, which a test rules out.
    pub(super) fn parsed(&self) -> Option<&Expression> {
        self.parsed
            .get_or_init(|| PrattParser::new().parse(&self.text).ok())
            .as_ref()
    }

    /// The error message, if the rule is broken.
    fn violation(&self, context: &Context<'_, '_>) -> Option<String> {
        let Some(parsed) = self.parsed() else {
            return Some(format!("can't be validated against the rule {}", self.text));
        };
        match cel::Value::resolve_val(parsed, context) {
            Ok(result) if result.downcast_ref::<CelBool>().is_some_and(|holds| *holds.inner()) => None,
            // An evaluation error, such as a missing field, breaks the rule, as in a cluster.
            Ok(_) | Err(_) => Some(self.message.clone()),
        }
    }
}

/// The functions available to rules: CEL's standard ones, and the Kubernetes extensions that our schemas use.
static ENVIRONMENT: LazyLock<Arc<Env>> = LazyLock::new(|| {
    let mut env = Env::stdlib();
    // These only fail on a duplicate name, a bug in this list; a test uses every function.
    let _ = env.add_extension(extensions::strings);
    let _ = cel::add_overload!(env, fn duration: (CelString) -> Result<CelInt>);
    let _ = cel::add_overload!(env, fn is_ip: (CelString) -> CelBool, name = "isIP");
    let _ = cel::add_member_overload!(env, fn matches: (CelString, CelString) -> Result<CelBool>);
    Arc::new(env)
});

/// A duration as nanoseconds, since rules only compare durations.
fn duration(text: &CelString<'_>) -> Result<CelInt, ExecutionError> {
    let duration: Duration = text
        .inner()
        .parse()
        .map_err(|fault| ExecutionError::function_error("duration", fault))?;
    Ok(CelInt::from(duration.as_nanos()))
}

fn is_ip(text: &CelString<'_>) -> CelBool {
    CelBool::from(text.inner().parse::<IpAddr>().is_ok())
}

/// Whether a string matches a regular expression. Rules have few of them, so each is compiled once and cached.
fn matches(text: &CelString<'_>, pattern: &CelString<'_>) -> Result<CelBool, ExecutionError> {
    static COMPILED: Mutex<Option<HashMap<String, Regex>>> = Mutex::new(None);
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    let compiled = compiled.get_or_insert_default();
    if let Some(known) = compiled.get(pattern.inner()) {
        return Ok(CelBool::from(known.is_match(text.inner())));
    }
    let new = compile_regex(pattern.inner())
        .ok_or_else(|| ExecutionError::function_error("matches", "invalid regular expression"))?;
    let result = new.is_match(text.inner());
    compiled.insert(pattern.inner().to_owned(), new);
    Ok(CelBool::from(result))
}
