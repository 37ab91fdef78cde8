//! The one budget of bytes, objects and time for reading and rendering a tree.
//!
//! Every step that can multiply its input spends from it. Once a limit is exceeded, all steps stop early, and
//! [`RenderBudget::check`] refuses the whole tree. A partial result is never shown.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use gateway_plugin_input::exit::{Exit, Failure};
use serde_json::Value;

/// The bytes of all files, copies, tool output and parsed values together.
const MAX_BYTES: usize = 512 << 20;

/// The number of objects. Each copy of an object counts.
const MAX_OBJECTS: usize = 500_000;

/// The output of one run of a tool.
pub(crate) const MAX_TOOL_OUTPUT: usize = 128 << 20;

/// The resident memory of one run of a tool.
pub(crate) const MAX_TOOL_MEMORY: usize = 1 << 30;

/// The time limit without `--download`.
pub const TIME: Duration = Duration::from_secs(120);

/// The time limit with `--download`.
pub(crate) const TIME_WITH_DOWNLOADS: Duration = Duration::from_secs(600);

/// The memory of one parsed value or map entry, without its text.
pub(crate) const VALUE_BYTES: usize = 100;

/// What a file or directory costs, without its contents.
pub(crate) const FILE_BYTES: usize = 4096;

/// The limit that a tree exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RenderLimit {
    Bytes,
    Objects,
    Time(Duration),
    ToolOutput,
    ToolMemory,
    /// A chart that depends on itself has no end.
    ChartCycle,
}

impl fmt::Display for RenderLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes => write!(f, "rendering needs more than the limit of {} MiB", MAX_BYTES >> 20),
            Self::Objects => write!(f, "rendering makes more than the limit of {MAX_OBJECTS} objects"),
            Self::Time(time) => write!(f, "rendering takes longer than the limit of {time:?}"),
            Self::ToolOutput => write!(f, "a tool prints more than the limit of {} MiB", MAX_TOOL_OUTPUT >> 20),
            Self::ToolMemory => write!(
                f,
                "a tool uses more memory than the limit of {} MiB",
                MAX_TOOL_MEMORY >> 20
            ),
            Self::ChartCycle => write!(f, "a chart depends on itself"),
        }
    }
}

/// What reading one tree has used. The threads that run tools share it.
#[derive(Debug)]
pub struct RenderBudget {
    bytes: AtomicUsize,
    objects: AtomicUsize,
    time: Duration,
    /// When the time was first checked. Waiting for stdin comes before that.
    start: OnceLock<Instant>,
    /// The first limit that was exceeded.
    exceeded: OnceLock<RenderLimit>,
    /// The entry point or directory that was being read then.
    place: OnceLock<String>,
    /// The tools that ran without the seccomp filter.
    unconfined: Mutex<BTreeSet<String>>,
}

/// Adds `amount` to `counter`, and returns whether the sum is above `limit`.
fn add(counter: &AtomicUsize, amount: usize, limit: usize) -> bool {
    amount > limit || counter.fetch_add(amount, Ordering::Relaxed).saturating_add(amount) > limit
}

impl RenderBudget {
    /// An unspent budget, with this much `time`.
    pub const fn new(time: Duration) -> Self {
        Self {
            bytes: AtomicUsize::new(0),
            objects: AtomicUsize::new(0),
            time,
            start: OnceLock::new(),
            exceeded: OnceLock::new(),
            place: OnceLock::new(),
            unconfined: Mutex::new(BTreeSet::new()),
        }
    }

    /// The budget for the flags `--render-timeout` and `--download`.
    pub(crate) fn from_flags(render_timeout: Option<Duration>, download: bool) -> Self {
        match render_timeout {
            Some(time) => Self::new(time),
            None if download => Self::new(TIME_WITH_DOWNLOADS),
            None => Self::new(TIME),
        }
    }

    /// Records that `tool` ran without the seccomp filter.
    pub fn note_unconfined(&self, tool: String) {
        self.unconfined
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(tool);
    }

    /// One warning for each tool that ran without the seccomp filter.
    pub fn warnings(&self) -> Vec<String> {
        let tools = self.unconfined.lock().unwrap_or_else(PoisonError::into_inner);
        let why = "because it can't start with the filter on this system";
        tools
            .iter()
            .map(|tool| format!("{tool} ran without the filter that blocks the network, {why}"))
            .collect()
    }

    pub(crate) fn spend_bytes(&self, bytes: usize) {
        if add(&self.bytes, bytes, MAX_BYTES) {
            self.exceed(RenderLimit::Bytes);
        }
    }

    pub(crate) fn spend_objects(&self, objects: usize) {
        if add(&self.objects, objects, MAX_OBJECTS) {
            self.exceed(RenderLimit::Objects);
        }
    }

    /// Spends the memory of one copy of `value`.
    pub(crate) fn spend_value(&self, value: &Value) {
        self.spend_bytes(value_bytes(value));
    }

    /// Requires that `bytes` are left, without spending them.
    pub(crate) fn require_bytes(&self, bytes: usize) {
        if self.bytes.load(Ordering::Relaxed).saturating_add(bytes) > MAX_BYTES {
            self.exceed(RenderLimit::Bytes);
        }
    }

    pub(crate) fn exceed(&self, limit: RenderLimit) {
        self.exceeded.get_or_init(|| limit);
    }

    /// The first limit that was exceeded.
    pub(crate) fn exceeded(&self) -> Option<RenderLimit> {
        if self.start.get_or_init(Instant::now).elapsed() > self.time {
            self.exceed(RenderLimit::Time(self.time));
        }
        self.exceeded.get().copied()
    }

    /// Whether a limit is exceeded, so that all work has to stop.
    pub(crate) fn is_spent(&self) -> bool {
        self.exceeded().is_some()
    }

    /// Names `place` in the refusal, if a limit is exceeded and no other place is named yet.
    pub(crate) fn blame(&self, place: &str) {
        if self.is_spent() {
            self.place.get_or_init(|| place.to_owned());
        }
    }

    /// Refuses the tree if a limit is exceeded.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        let Some(limit) = self.exceeded() else { return Ok(()) };
        let message = match self.place.get() {
            Some(place) => format!("{place}: {limit}"),
            None => limit.to_string(),
        };
        let failure = Failure::new(Exit::BadInput, message)
            .hint("look for a base, variable or template that multiplies its input")
            .hint("to check a part of the files, pass the directory of one cluster, or --exclude PATTERN");
        if matches!(limit, RenderLimit::Time(_)) {
            return Err(failure.hint("to allow more time, pass --render-timeout DURATION"));
        }
        Err(failure)
    }
}

/// An estimate of the memory of `value`.
pub(crate) fn value_bytes(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(value_bytes).sum(),
        Value::Object(fields) => fields.iter().map(|(name, field)| name.len() + value_bytes(field)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    VALUE_BYTES + inner
}

/// An estimate of the memory of the YAML or JSON `text` after it is parsed, without aliases.
pub(crate) fn parsed_bytes(text: &str) -> usize {
    let values = text
        .bytes()
        .filter(|byte| matches!(byte, b'\n' | b'\r' | b',' | b'[' | b'{'))
        .count();
    text.len().saturating_add(values.saturating_mul(VALUE_BYTES))
}
