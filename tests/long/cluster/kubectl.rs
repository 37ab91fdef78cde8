//! Runs kubectl.

use std::io::ErrorKind;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

/// kubectl with a kubeconfig: the cluster administrator's, or another one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Kubectl {
    kubeconfig: Option<std::path::PathBuf>,
}

/// The result of a kubectl command.
#[derive(Clone, Debug)]
pub(crate) struct KubectlOutput {
    /// Its exit code.
    pub(crate) code: i32,
    /// On stdout.
    pub(crate) out: String,
    /// On stderr.
    pub(crate) err: String,
}

impl Kubectl {
    /// With another kubeconfig than the administrator's.
    pub(crate) const fn with_kubeconfig(kubeconfig: std::path::PathBuf) -> Self {
        Self {
            kubeconfig: Some(kubeconfig),
        }
    }

    /// Runs it, and returns its output and exit code.
    pub(crate) async fn output(&self, words: &[&str]) -> anyhow::Result<KubectlOutput> {
        self.output_with_stdin(words, "").await
    }

    /// Starts it; it ends when it is dropped.
    pub(crate) fn start(&self, words: &[&str]) -> anyhow::Result<Child> {
        let mut command = Command::new("kubectl");
        command
            .args(words)
            .kill_on_drop(true)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        if let Some(kubeconfig) = &self.kubeconfig {
            command.env("KUBECONFIG", kubeconfig);
        }
        command.spawn().context("start kubectl")
    }

    /// Runs it with `stdin`, and returns its output and exit code.
    pub(crate) async fn output_with_stdin(&self, words: &[&str], stdin: &str) -> anyhow::Result<KubectlOutput> {
        let mut child = self.start(words)?;
        if let Some(mut input) = child.stdin.take() {
            // Where kubectl ends before it has read everything, it says why.
            match input.write_all(stdin.as_bytes()).await {
                Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                    return Err(error).context("write kubectl's stdin");
                }
                _ => {}
            }
        }
        let output = child.wait_with_output().await.context("run kubectl")?;
        Ok(KubectlOutput {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    /// Runs it, and returns its stdout. Fails unless it exits with 0.
    pub(crate) async fn run(&self, words: &[&str]) -> anyhow::Result<String> {
        let printed = self.output(words).await?;
        ensure!(
            printed.code == 0,
            "kubectl {} exited with {}: {}{}",
            words.join(" "),
            printed.code,
            printed.out,
            printed.err
        );
        Ok(printed.out)
    }

    /// An object, or a list, as JSON.
    pub(crate) async fn get(&self, words: &[&str]) -> anyhow::Result<Value> {
        let mut all = vec!["get"];
        all.extend(words);
        all.extend(["-o", "json"]);
        serde_json::from_str(&self.run(&all).await?).context("kubectl printed no JSON")
    }

    /// The items of a list.
    pub(crate) async fn list(&self, words: &[&str]) -> anyhow::Result<Vec<Value>> {
        let mut list = self.get(words).await?;
        Ok(list
            .get_mut("items")
            .and_then(Value::as_array_mut)
            .map(std::mem::take)
            .unwrap_or_default())
    }

    /// Applies documents.
    pub(crate) async fn apply(&self, documents: &[&str]) -> anyhow::Result<()> {
        // kubectl reads the whole input as JSON if it starts with a brace.
        let input = format!("---\n{}", documents.join("\n---\n"));
        let printed = self.output_with_stdin(&["apply", "-f", "-"], &input).await?;
        ensure!(
            printed.code == 0,
            "kubectl apply exited with {}: {}",
            printed.code,
            printed.err
        );
        Ok(())
    }
}
