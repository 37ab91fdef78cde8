//! `docs/troubleshooting/executed-transcript.md` is played through as it stands there: every command is run, and every line it promises has to come.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use tokio::process::Command;

use crate::cluster::Cluster;

const PAGE: &str = include_str!("../../docs/troubleshooting/executed-transcript.md");

/// Stands for whatever differs from cluster to cluster.
const WHATEVER: char = '…';

/// A command of the page, and the lines it promises.
#[derive(Debug, Default, PartialEq, Eq)]
struct Step<'p> {
    command: &'p str,
    promised: Vec<&'p str>,
}

/// A Gateway and its Route are broken at each layer in turn; the answers find it, and what they advise mends it.
pub(crate) async fn a_night(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    cluster.serving("night").await?;
    for Step { command, promised } in steps(PAGE) {
        let said = Command::new("sh").args(["-c", command]).env("LANG", "C.UTF-8").output().await.context("run sh")?;
        let text = format!("{}{}", String::from_utf8_lossy(&said.stdout), String::from_utf8_lossy(&said.stderr));
        println!("$ {command}\n{text}");
        for line in promised {
            ensure!(text.lines().any(|said| fits(line, said)), "`{command}` doesn't say `{line}`:\n{text}");
        }
    }
    cluster.forget("night").await
}

/// What stands in the blocks of a terminal.
fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    let mut is_terminal = false;
    for line in page.lines() {
        match (line.strip_prefix("```"), line.strip_prefix("$ ")) {
            (Some(language), _) => is_terminal = language == "console",
            (None, Some(command)) if is_terminal => steps.push(Step { command, promised: Vec::new() }),
            (None, _) if is_terminal && !line.trim().is_empty() => {
                steps.extend(steps.is_empty().then(Step::default));
                steps.last_mut().into_iter().for_each(|step| step.promised.push(line));
            }
            _ => {}
        }
    }
    steps
}

/// Whether `said` is what `promised` says, however many spaces columns are apart.
fn fits(promised: &str, said: &str) -> bool {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (said, parts) = (words(said), promised.split(WHATEVER).map(words).collect::<Vec<_>>());
    let mut rest = said.as_str();
    for (index, part) in parts.iter().enumerate() {
        let Some(at) = rest.find(part.as_str()).filter(|at| index > 0 || *at == 0) else { return false };
        rest = rest.get(at + part.len()..).unwrap_or_default();
    }
    parts.last().is_some_and(String::is_empty) || rest.is_empty()
}
