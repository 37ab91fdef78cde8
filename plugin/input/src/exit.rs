//! How a run ends: the exit codes, and failures with what to do about them.

use std::fmt;
use std::process::ExitCode;

use gateway_reports::status::ObjectState;

/// The exit codes, the same for every command and output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// All is well.
    Success,
    /// The command ran, and found a problem.
    Problem,
    /// The command could not determine the result.
    Undetermined,
    /// No answer came in time.
    TimedOut,
    /// The command line is wrong.
    Usage,
    /// An input file is wrong.
    BadInput,
}

impl Exit {
    /// The exit code for an object in this state. Files lack the state that only an agent has, so an unknown state
    /// matters only if the answer `is_live`.
    pub const fn for_state(state: ObjectState, is_live: bool) -> Self {
        match state {
            ObjectState::Broken => Self::Problem,
            ObjectState::Unknown if is_live => Self::Undetermined,
            ObjectState::Unknown
            | ObjectState::Warning
            | ObjectState::Valid
            | ObjectState::Serving
            | ObjectState::Unused
            | ObjectState::Foreign => Self::Success,
        }
    }

    /// The exit code for two results. A problem is certain, whatever else could not be determined.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Problem, Self::Undetermined) | (Self::Undetermined, Self::Problem) => Self::Problem,
            _ => self.max(other),
        }
    }

    /// The number the process ends with.
    pub const fn code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Problem => 1,
            Self::Undetermined => 3,
            Self::TimedOut => 4,
            Self::Usage => 64,
            Self::BadInput => 65,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// The hint for a request that the user may not make.
pub const ASK_FOR_PERMISSION: &str = "ask a cluster administrator for this RBAC permission, or to run the command";

/// Why a command gave up.
#[derive(Clone, Debug)]
pub enum Failure {
    /// Printed to stderr as `error: …`, followed by the hints. The process exits with `exit`.
    Message {
        /// The exit code.
        exit: Exit,
        /// What is wrong, and where.
        message: String,
        /// What to do next, one line each.
        hints: Vec<String>,
        /// The cause, if it is one that callers react to.
        cause: Option<FailureCause>,
    },
    /// The output was closed (broken pipe), so nothing more is printed.
    BrokenPipe,
}

/// The causes of a [`Failure`] that callers react to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailureCause {
    /// The API server denied this request, such as `list pods`, with 403.
    Forbidden(String),
    /// The API server responded with 404.
    NotFound,
    /// The agent runs, but doesn't accept the credentials that the API server accepts.
    NotAuthenticated,
    /// The agent denied the query, because the user lacks an RBAC permission.
    QueryDenied,
    /// The agent doesn't accept an argument of the query, such as a type that it doesn't know.
    QueryInvalid,
    /// The source was read, and has no such type or object.
    Absent,
}

impl Failure {
    /// A failure without hints.
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self::Message {
            exit,
            message: message.into(),
            hints: Vec::new(),
            cause: None,
        }
    }

    /// An error in the command line.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// An argument names a type or an object that the source doesn't have.
    pub fn absent(message: impl Into<String>) -> Self {
        Self::usage(message).caused_by(FailureCause::Absent)
    }

    /// The API server denied `request` for lack of an RBAC permission. `reason` is its message.
    pub fn forbidden(request: &str, reason: &str) -> Self {
        let message = format!("you may not {request}: {reason}");
        Self::Message {
            exit: Exit::Undetermined,
            message,
            hints: vec![ASK_FOR_PERMISSION.to_owned()],
            cause: Some(FailureCause::Forbidden(request.to_owned())),
        }
    }

    /// Sets the cause.
    #[must_use]
    pub fn caused_by(mut self, known: FailureCause) -> Self {
        if let Self::Message { cause, .. } = &mut self {
            *cause = Some(known);
        }
        self
    }

    /// The cause, if it is one that callers react to.
    pub const fn cause(&self) -> Option<&FailureCause> {
        match self {
            Self::Message { cause, .. } => cause.as_ref(),
            Self::BrokenPipe => None,
        }
    }

    /// Whether the command line is wrong.
    pub const fn is_usage_error(&self) -> bool {
        matches!(self, Self::Message { exit: Exit::Usage, .. })
    }

    /// Whether a request failed for lack of an RBAC permission.
    pub const fn is_forbidden(&self) -> bool {
        matches!(self.cause(), Some(FailureCause::Forbidden(_)))
    }

    /// Whether the API server or the agent denied a request for lack of an RBAC permission.
    pub const fn is_denied(&self) -> bool {
        matches!(
            self.cause(),
            Some(FailureCause::Forbidden(_) | FailureCause::QueryDenied)
        )
    }

    /// The message, without the API server's reason for a missing permission, which only repeats the request.
    pub fn short_reason(&self) -> String {
        match self {
            Self::Message {
                cause: Some(FailureCause::Forbidden(request)),
                ..
            } => format!("you may not {request}"),
            Self::Message { .. } | Self::BrokenPipe => self.to_string(),
        }
    }

    /// Adds a hint on what to do.
    #[must_use]
    pub fn hint(mut self, line: impl Into<String>) -> Self {
        if let Self::Message { hints, .. } = &mut self {
            hints.push(line.into());
        }
        self
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Message { message, .. } => f.write_str(message),
            Self::BrokenPipe => f.write_str("the output was closed (broken pipe)"),
        }
    }
}

/// `?` is only used on I/O errors from writing output. A broken pipe isn't an error, but anything else is.
impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        if error.kind() == std::io::ErrorKind::BrokenPipe {
            Self::BrokenPipe
        } else {
            Self::new(Exit::Undetermined, format!("the output could not be written: {error}"))
        }
    }
}

/// What a command returns.
pub type CommandResult = Result<Exit, Failure>;
