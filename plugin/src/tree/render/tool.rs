//! Runs kustomize, Helm and Git within the budget of the render, several at once.

use std::io::{ErrorKind, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::time::{Duration, Instant};

use gateway_shared::resources::decode;

use super::sandbox::{self, NetworkAccess};
use crate::tree::budget::{MAX_TOOL_MEMORY, MAX_TOOL_OUTPUT, RenderBudget, RenderLimit};

/// How often the time and the memory of a running tool are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The length to which a tool's error message is cut, in characters.
const MAX_MESSAGE: usize = 4000;

/// Why a tool printed no manifests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ToolError {
    /// It isn't in the PATH.
    NotInstalled,
    /// It failed with this message.
    Failed(String),
}

/// A part of what a tool printed.
enum Printed {
    Output(Vec<u8>),
    Error(Vec<u8>),
}

/// Runs the program and the arguments of `command`, which is kustomize or Helm. Returns its output.
pub(crate) fn render(command: &Command, network: NetworkAccess, budget: &RenderBudget) -> Result<String, ToolError> {
    let restricted = || {
        let mut restricted = Command::new(command.get_program());
        sandbox::restrict_environment(&mut restricted, network);
        restricted
    };
    let isolated = || {
        let mut isolated = restricted();
        sandbox::deny_sockets(&mut isolated);
        isolated
    };
    let output = match network {
        NetworkAccess::Allowed => run(restricted().args(command.get_args()), budget),
        NetworkAccess::Blocked => match run(isolated().args(command.get_args()), budget) {
            // A snap package can't start with the filter, and a kernel can refuse it. No file of the tree affects this test.
            Err(ToolError::Failed(message)) if run(isolated().arg("help"), budget).is_err() => {
                match run(restricted().arg("help"), budget) {
                    Ok(_) => {
                        budget.note_unconfined(command.get_program().display().to_string());
                        run(restricted().args(command.get_args()), budget)
                    }
                    Err(ToolError::NotInstalled) => Err(ToolError::NotInstalled),
                    Err(ToolError::Failed(_)) => Err(ToolError::Failed(message)),
                }
            }
            output => output,
        },
    };
    decode::text(&output?)
        .map(Into::into)
        .map_err(|(_, why)| ToolError::Failed(why))
}

/// Runs `command`, and returns its output. It is killed as soon as `budget` is spent.
pub(crate) fn run(command: &mut Command, budget: &RenderBudget) -> Result<Vec<u8>, ToolError> {
    within(budget)?;
    let started = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let mut child = started.map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::PermissionDenied => ToolError::NotInstalled,
        _ => ToolError::Failed(format!("it can't be started: {error}")),
    })?;
    let mut output = Vec::new();
    let mut errors = Vec::new();
    match watch(&mut child, &mut output, &mut errors, budget) {
        Ok(status) if status.success() => Ok(output),
        Ok(_) => Err(ToolError::Failed(message_in(&errors))),
        Err(error) => {
            // Both fail only if it has ended already.
            let _ = child.kill();
            let _ = child.wait();
            Err(error)
        }
    }
}

fn within(budget: &RenderBudget) -> Result<(), ToolError> {
    match budget.exceeded() {
        Some(limit) => Err(ToolError::Failed(limit.to_string())),
        None => Ok(()),
    }
}

/// Collects what `child` prints, until it ends or `budget` is spent.
fn watch(
    child: &mut Child,
    output: &mut Vec<u8>,
    errors: &mut Vec<u8>,
    budget: &RenderBudget,
) -> Result<ExitStatus, ToolError> {
    let failed = |error: std::io::Error| ToolError::Failed(error.to_string());
    let (sender, receiver) = mpsc::sync_channel(4);
    if let (Some(stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) {
        forward(stdout, Printed::Output, sender.clone()).map_err(failed)?;
        forward(stderr, Printed::Error, sender.clone()).map_err(failed)?;
    }
    drop(sender);
    let mut measured = Instant::now();
    loop {
        let before = output.len() + errors.len();
        match receiver.recv_timeout(CHECK_INTERVAL) {
            Ok(Printed::Output(bytes)) => output.extend(bytes),
            Ok(Printed::Error(bytes)) => errors.extend(bytes),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => match child.try_wait().map_err(failed)? {
                Some(status) => return Ok(status),
                None => std::thread::sleep(Duration::from_millis(1)),
            },
        }
        let printed = output.len() + errors.len();
        budget.spend_bytes(printed - before);
        if printed > MAX_TOOL_OUTPUT {
            budget.exceed(RenderLimit::ToolOutput);
        }
        if measured.elapsed() >= CHECK_INTERVAL {
            measured = Instant::now();
            if resident_bytes(child).is_some_and(|bytes| bytes > MAX_TOOL_MEMORY) {
                budget.exceed(RenderLimit::ToolMemory);
            }
        }
        within(budget)?;
    }
}

/// Sends all of `stream` from a new thread. Nothing waits for that, since a tool's child can keep the stream open.
fn forward(
    mut stream: impl Read + Send + 'static,
    wrap: fn(Vec<u8>) -> Printed,
    sender: SyncSender<Printed>,
) -> std::io::Result<()> {
    let work = move || {
        loop {
            let mut bytes = Vec::new();
            let result = stream.by_ref().take(64 << 10).read_to_end(&mut bytes);
            if bytes.is_empty() || sender.send(wrap(bytes)).is_err() || result.is_err() {
                return;
            }
        }
    };
    std::thread::Builder::new().spawn(work).map(drop)
}

/// The resident memory of `child`; `None` on a system without `/proc`.
fn resident_bytes(child: &Child) -> Option<usize> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: usize = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes.saturating_mul(1024))
}

/// The cause of a failure in what a tool printed to stderr.
fn message_in(errors: &[u8]) -> String {
    let message = String::from_utf8_lossy(errors);
    // Some versions of kubectl print the error as a log line.
    let logged = message
        .split_once(" err=\"")
        .map(|(_, error)| error.trim_end().trim_end_matches('"').replace("\\\"", "\""));
    let block = message
        .split_once(" err=<")
        .map(|(_, error)| error.trim_end().trim_end_matches('>').to_owned());
    let message = logged.or(block).map_or(message, Into::into);
    let mut lines = message
        .lines()
        .map(str::trim)
        .filter(|it| !it.is_empty() && !it.starts_with("# Warning"));
    let start: Vec<&str> = lines.by_ref().take(4).collect();
    let message = match (start.as_slice(), lines.next_back()) {
        // The cause follows the configuration that kustomize quotes.
        ([first, second, ..], Some(last)) => format!("{first} {second} … {last}"),
        (all, _) => all.join(" "),
    };
    message
        .trim_start_matches("error: ")
        .trim_start_matches("Error: ")
        .chars()
        .take(MAX_MESSAGE)
        .collect()
}

/// The results of `work` for each of `jobs`, in their order, computed on all cores.
pub(crate) fn in_parallel<J: Sync, R: Send>(jobs: &[J], work: impl Fn(&J) -> R + Sync) -> Vec<R> {
    let queue = Mutex::new(jobs.iter().enumerate());
    let results = Mutex::new(Vec::new());
    let worker = || {
        while let Some((index, job)) = queue.lock().ok().and_then(|mut queue| queue.next()) {
            let result = work(job);
            if let Ok(mut results) = results.lock() {
                results.push((index, result));
            }
        }
    };
    let threads = if jobs.len() > 1 {
        std::thread::available_parallelism()
            .map_or(1, usize::from)
            .min(jobs.len())
    } else {
        1
    };
    std::thread::scope(|scope| {
        (1..threads).for_each(|_| drop(scope.spawn(worker)));
        worker();
    });
    let mut results = results.into_inner().unwrap_or_default();
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::tree::budget::TIME;

    /// The output of a tool with this Bash `script`, and the warnings about its run.
    fn render_with(script: &str) -> (Result<String, ToolError>, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let tool = directory.path().join("tool");
        // A child writes the file. A descriptor of ours could be inherited by another thread's fork, and then the
        // kernel would refuse to run the file (ETXTBSY).
        let content = format!("#!/usr/bin/env bash\n{script}\n");
        let written = Command::new("sh")
            .args(["-c", r#"printf %s "$0" > "$1""#, &content])
            .arg(&tool)
            .status();
        assert!(written.unwrap().success());
        std::fs::set_permissions(&tool, std::fs::Permissions::from_mode(0o700)).unwrap();
        let budget = RenderBudget::new(TIME);
        let output = render(Command::new(tool).arg("build"), NetworkAccess::Blocked, &budget);
        (output, budget.warnings())
    }

    #[test]
    fn tool_that_cannot_start_with_the_filter_runs_without_it_and_gets_a_warning() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = server.local_addr().unwrap().port();
        let (output, warnings) = render_with(&format!(": <> /dev/tcp/127.0.0.1/{port} && echo built"));
        assert_eq!(output, Ok("built\n".to_owned()));
        assert!(
            matches!(&warnings[..], [only] if only.contains("tool ran without the filter")),
            "{warnings:?}"
        );
    }

    #[test]
    fn tool_that_starts_with_the_filter_gets_no_warning() {
        assert_eq!(render_with("echo built"), (Ok("built\n".to_owned()), Vec::new()));
        let failed = Err(ToolError::Failed("wrong".to_owned()));
        assert_eq!(
            render_with("[ $1 = help ] || { echo wrong >&2; exit 1; }"),
            (failed, Vec::new())
        );
    }
}
