//! `--watch`: repeats a query.

use std::time::Duration;

use crate::exit::{CommandResult, Failure};
use crate::render::printer::Printer;

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Polls `query` and passes each response to `show` with the previous one, starting with `last`, until stdout is closed.
/// Keeps retrying while the agent doesn't respond, such as during a restart.
pub(super) fn watch<T>(
    mut last: T,
    query: impl Fn() -> Result<T, Failure>,
    show: impl Fn(&T, &T, &mut Printer<'_>) -> Result<(), Failure>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let mut is_silent = false;
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let answer = query();
        match (&answer, std::mem::replace(&mut is_silent, answer.is_err())) {
            (Err(failure), false) => printer.warning(&format!("{failure}; the output may be stale, retrying")),
            (Ok(_), true) => printer.note("reconnected to the agent"),
            _ => {}
        }
        if let Ok(answer) = answer {
            show(&last, &answer, printer)?;
            last = answer;
        }
    }
}
