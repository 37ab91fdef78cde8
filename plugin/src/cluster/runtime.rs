//! Runs asynchronous work from the plugin's synchronous code.

use std::pin::{Pin, pin};

use gateway_plugin_input::exit::{Exit, Failure};

/// Runs `work`, which talks to a cluster, on a new runtime.
///
/// # Errors
/// When the runtime can't be started, or `work` fails.
pub fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let mut outcome = None;
    run(pin!(async { outcome = Some(work.await) }))?;
    outcome.unwrap_or_else(|| {
        Err(Failure::new(
            Exit::Undetermined,
            "internal error: the command ended without a result",
        ))
    })
}

/// Runs `work` to completion. Not generic, because a copy for each future type costs half a megabyte.
fn run(work: Pin<&mut dyn Future<Output = ()>>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let no_network = |error| Failure::new(Exit::Undetermined, format!("can't start the I/O runtime: {error}"));
    runtime.map_err(no_network)?.block_on(work);
    Ok(())
}
