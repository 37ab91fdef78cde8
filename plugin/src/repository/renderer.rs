//! The renderer of trees: the installed kustomize and Helm, in a sandbox.

use std::process::Command;

use gateway_plugin_input::input;
use gateway_tree::budget::RenderBudget;
use gateway_tree::render::tool::{NetworkAccess, ToolError, run};

use crate::repository::sandbox;

/// Runs the program and the arguments of `command`, which is kustomize or Helm. Returns its output.
pub(crate) fn render(command: &Command, network: NetworkAccess, budget: &RenderBudget) -> Result<String, ToolError> {
    let output = match network {
        NetworkAccess::Allowed => run(restricted(command, network).args(command.get_args()), budget)?,
        NetworkAccess::Blocked => run_without_network(command, budget)?,
    };
    input::decode_text(&output).map_err(|error| ToolError::Failed(error.to_string()))
}

/// The program of `command`, without its arguments, in the environment for `network`.
fn restricted(command: &Command, network: NetworkAccess) -> Command {
    let mut restricted = Command::new(command.get_program());
    sandbox::restrict_environment(&mut restricted, network);
    restricted
}

/// Runs `command` with the seccomp filter. If its program can't start with the filter at all, it runs without it.
fn run_without_network(command: &Command, budget: &RenderBudget) -> Result<Vec<u8>, ToolError> {
    let unfiltered = || restricted(command, NetworkAccess::Blocked);
    let filtered = || {
        let mut filtered = unfiltered();
        sandbox::deny_sockets(&mut filtered);
        filtered
    };
    let failure = match run(filtered().args(command.get_args()), budget) {
        Err(failure @ ToolError::Failed(_)) => failure,
        other => return other,
    };

    // A snap package can't start with the filter, and a kernel can refuse it. `help` shows whether that is the cause,
    // and no file of the tree affects its result.
    if run(filtered().arg("help"), budget).is_ok() {
        return Err(failure);
    }
    match run(unfiltered().arg("help"), budget) {
        Ok(_) => {
            budget.note_unconfined(command.get_program().display().to_string());
            run(unfiltered().args(command.get_args()), budget)
        }
        Err(ToolError::NotInstalled) => Err(ToolError::NotInstalled),
        Err(ToolError::Failed(_)) => Err(failure),
    }
}

#[cfg(test)]
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use gateway_tree::budget::TIME;
    use gateway_tree::render::tool::in_parallel;

    use super::*;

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
    fn parallel_tools_with_the_filter_all_finish_and_keep_their_order() {
        let budget = RenderBudget::new(TIME);
        let lines: Vec<String> = (0..20).map(|number| format!("{number}\n")).collect();
        let outputs = in_parallel(&lines, |line| {
            render(Command::new("printf").arg(line), NetworkAccess::Blocked, &budget).unwrap()
        });
        assert_eq!(outputs, lines);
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
