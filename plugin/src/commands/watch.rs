//! `--watch`: repeats a query.

use std::time::Duration;

use gateway_plugin_input::exit::{CommandResult, Failure};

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
    let mut is_disconnected = false;
    loop {
        std::thread::sleep(POLL_INTERVAL);
        match query() {
            Ok(answer) => {
                if is_disconnected {
                    printer.note("reconnected to the agent");
                }
                is_disconnected = false;
                show(&last, &answer, printer)?;
                last = answer;
            }
            Err(failure) => {
                if !is_disconnected {
                    printer.warning(&format!("{failure}; the output may be stale, retrying"));
                }
                is_disconnected = true;
            }
        }
    }
}
