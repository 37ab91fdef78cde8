//! The admin interface of the Envoy that a standalone agent runs.

use std::path::Path;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

/// Connects to the one Envoy of the state directory `state`.
async fn connect(state: &Path) -> anyhow::Result<UnixStream> {
    for fleet in std::fs::read_dir(state.join("fleets"))? {
        for instance in std::fs::read_dir(fleet?.path())? {
            if let Ok(stream) = UnixStream::connect(instance?.path().join("admin.sock")).await {
                return Ok(stream);
            }
        }
    }
    anyhow::bail!("no Envoy runs in {}", state.display())
}

/// The process ID of the Envoy.
///
/// # Errors
/// When none runs.
pub async fn process_id(state: &Path) -> anyhow::Result<i32> {
    connect(state)
        .await?
        .peer_cred()?
        .pid()
        .context("the socket has no process")
}

/// The value of the counter or gauge `name`; 0 if Envoy hasn't created it.
///
/// # Errors
/// When no Envoy responds.
pub async fn stat(state: &Path, name: &str) -> anyhow::Result<u64> {
    let stats = get(state, &format!("/stats?filter={name}")).await?;
    let value = stats
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    Ok(value.unwrap_or("0").parse()?)
}

/// The body of the response to a request for `path`, with the sizes of its chunks on lines of their own.
///
/// # Errors
/// When no Envoy responds.
pub async fn get(state: &Path, path: &str) -> anyhow::Result<String> {
    let mut stream = connect(state).await?;
    let mut response = Vec::new();
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nhost: admin\r\n\r\n").as_bytes())
        .await?;
    while !response.ends_with(b"\r\n0\r\n\r\n") {
        anyhow::ensure!(stream.read_buf(&mut response).await? > 0, "Envoy closed the connection");
    }
    let response = String::from_utf8(response)?;
    let (_head, body) = response.split_once("\r\n\r\n").context("no body")?;
    Ok(body.to_owned())
}
