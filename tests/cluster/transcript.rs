//! Runs every command of `docs/troubleshooting/executed-transcript.md`, and checks that it prints the lines on the
//! page.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use tokio::process::Command;

use crate::cluster::Cluster;

const PAGE: &str = include_str!("../../docs/troubleshooting/executed-transcript.md");

/// Matches any text, for values that differ between clusters.
const WILDCARD: char = '…';

/// A command of the page, and the lines it promises.
#[derive(Debug, Default, PartialEq, Eq)]
struct Step<'p> {
    command: &'p str,
    expected: Vec<&'p str>,
}

/// A Gateway and its Route are broken at each layer in turn. The plugin finds each error, and its fix works.
pub(crate) async fn troubleshooting_transcript_matches_real_output(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    cluster.deploy_serving_route("night").await?;
    for Step { command, expected } in steps(PAGE) {
        let printed = Command::new("sh")
            .args(["-c", command])
            .env("LANG", "C.UTF-8")
            .output()
            .await
            .context("run sh")?;
        let text = format!(
            "{}{}",
            String::from_utf8_lossy(&printed.stdout),
            String::from_utf8_lossy(&printed.stderr)
        );
        println!("$ {command}\n{text}");
        for line in expected {
            ensure!(
                text.lines().any(|printed| line_matches(line, printed)),
                "`{command}` doesn't say `{line}`:\n{text}"
            );
        }
    }
    cluster.delete_namespace("night").await
}

/// The commands in the page's `console` blocks.
fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    let mut is_terminal = false;
    for line in page.lines() {
        match (line.strip_prefix("```"), line.strip_prefix("$ ")) {
            (Some(language), _) => is_terminal = language == "console",
            (None, Some(command)) if is_terminal => steps.push(Step {
                command,
                expected: Vec::new(),
            }),
            (None, _) if is_terminal && !line.trim().is_empty() => {
                if steps.is_empty() {
                    steps.push(Step::default());
                }
                if let Some(step) = steps.last_mut() {
                    step.expected.push(line);
                }
            }
            _ => {}
        }
    }
    steps
}

/// Whether `printed` matches `expected`, ignoring the number of spaces.
fn line_matches(expected: &str, printed: &str) -> bool {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let printed = words(printed);
    let parts = expected.split(WILDCARD).map(words).collect::<Vec<_>>();
    let mut rest = printed.as_str();
    for (index, part) in parts.iter().enumerate() {
        let Some(at) = rest.find(part.as_str()).filter(|at| index > 0 || *at == 0) else {
            return false;
        };
        rest = rest.get(at + part.len()..).unwrap_or_default();
    }
    parts.last().is_some_and(String::is_empty) || rest.is_empty()
}
