//! Runs every command of `docs/troubleshooting/executed-transcript.md`, and checks that it prints the lines on the
//! page.

use std::sync::Arc;

use anyhow::Context as _;
use gateway_tests::transcript::steps;
use tokio::process::Command;

use crate::cluster::Cluster;

const PAGE: &str = include_str!("../../../docs/troubleshooting/executed-transcript.md");

/// A Gateway and its Route are broken at each layer in turn. The plugin finds each error, and its fix works.
pub(crate) async fn troubleshooting_transcript_matches_real_output(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    cluster.deploy_serving_route("night").await?;
    for step in steps(PAGE) {
        let command = step.command;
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
        step.check(&text)?;
    }
    cluster.delete_namespace("night").await
}
