//! Runs kustomize and Helm, several at once.

use std::process::{Command, Stdio};
use std::sync::Mutex;

use gateway_shared::resources::decode;

/// Why a tool printed no manifests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ToolError {
    /// It isn't in the PATH.
    NotInstalled,
    /// It failed with this message.
    Failed(String),
}

/// Runs `command`, and returns its output.
pub(crate) fn run(command: &mut Command) -> Result<String, ToolError> {
    let output = command.stdin(Stdio::null()).output().map_err(|_| ToolError::NotInstalled)?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        // Some versions of kubectl print the error as a log line.
        let logged = message
            .split_once(" err=\"")
            .map(|(_, error)| error.trim_end().trim_end_matches('"').replace("\\\"", "\""));
        let block = message.split_once(" err=<").map(|(_, error)| error.trim_end().trim_end_matches('>').to_owned());
        let message = logged.or(block).map_or(message, Into::into);
        let lines = message.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with("# Warning"));
        let message = match lines.collect::<Vec<_>>().as_slice() {
            // The cause follows the configuration that kustomize quotes.
            [first, second, _, _, .., last] => format!("{first} {second} … {last}"),
            all => all.join(" "),
        };
        return Err(ToolError::Failed(message.trim_start_matches("error: ").trim_start_matches("Error: ").to_owned()));
    }
    decode::text(&output.stdout).map(Into::into).map_err(|(_, why)| ToolError::Failed(why))
}

/// The results of `work` for each of `jobs`, in their order, computed on all cores.
pub(crate) fn in_parallel<J: Sync, R: Send>(jobs: &[J], work: impl Fn(&J) -> R + Sync) -> Vec<R> {
    let (queue, results) = (Mutex::new(jobs.iter().enumerate()), Mutex::new(Vec::new()));
    let worker = || {
        while let Some((index, job)) = queue.lock().ok().and_then(|mut queue| queue.next()) {
            let result = work(job);
            results.lock().into_iter().zip([result]).for_each(|(mut results, result)| results.push((index, result)));
        }
    };
    let threads =
        if jobs.len() > 1 { std::thread::available_parallelism().map_or(1, usize::from).min(jobs.len()) } else { 1 };
    std::thread::scope(|scope| {
        (1..threads).for_each(|_| drop(scope.spawn(worker)));
        worker();
    });
    let mut results = results.into_inner().unwrap_or_default();
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
