//! One step of a run. A failed run prints its steps, so that it can become a test that no change of the generator alters.

use super::fleet::Version;
use super::trials::TrialKind;

/// For a step that reads all messages on their way.
pub(super) const ALL: usize = 1_000_000;

/// Each calls the method of `World` with its name. Times are in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Publish(Version),
    SendTrial(TrialKind),
    ReadResponses(usize),
    ReadRequests(usize),
    CatchUp,
    RunFor(u64),
    Stall(u64),
    Reconnect,
}
