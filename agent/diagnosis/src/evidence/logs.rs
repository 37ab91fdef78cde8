//! Proxy logs: reads the files of proxies on this host. For proxies in a cluster, returns which pods to fetch logs
//! from.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use gateway_agent_infra::admin_client::{AdminAddress, AdminClient};
use gateway_agent_support::program::clock::Clock;
use gateway_api::names::{OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_pipeline::PipelineOutput;
use gateway_proto::v1::{LogLines, Pods};
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};

use super::EvidenceSources;
use super::proxy::ReachableProxy;

/// The poll interval of a log. Each poll flushes Envoy's logs, which it otherwise buffers for ten seconds.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The timeout of a flush request.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait after a flush for the lines to reach the file.
const FLUSH_DELAY: Duration = Duration::from_millis(200);

/// The most that is read of a log at once, in bytes.
const MAX_READ_BYTES: u64 = 16 * 1024 * 1024;

/// The log of a proxy on this host, and how far it has been read.
pub struct ProxyLogReader {
    proxy: String,
    admin: AdminClient,
    path: PathBuf,
    position: u64,
    clock: Clock,
}

impl EvidenceSources {
    /// The pods of a fleet; `None` where its proxies run on this host.
    pub fn pods_of(&self, outcome: &PipelineOutput, ir_key: &str) -> Option<Pods> {
        let namespace = self.pods.as_ref()?.namespace_of(outcome, ir_key)?;
        let (_, infra) = outcome.translation.infra().find(|(key, _)| ***key == *ir_key)?;
        let labels: &BTreeMap<String, String> = &infra.proxy.as_ref()?.metadata.as_ref()?.labels;
        let owner = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_CLASS];
        let selector = owner
            .iter()
            .filter_map(|name| Some(format!("{name}={}", labels.get(*name)?)));
        Some(Pods {
            namespace,
            selector: selector.collect::<Vec<_>>().join(","),
        })
    }

    /// The logs of a fleet on this host.
    ///
    /// # Errors
    /// Why there are none.
    pub async fn log_files(&self, outcome: &PipelineOutput, ir_key: &Arc<str>) -> Result<Vec<ProxyLogReader>, String> {
        let mut readers = Vec::new();
        for (name, proxy) in self.reachable(outcome, ir_key).await?.found {
            if let ReachableProxy::Local { admin, log } = proxy {
                readers.push(ProxyLogReader::new(name, admin, log));
            }
        }
        Ok(readers)
    }
}

impl ProxyLogReader {
    pub(super) fn new(proxy: String, admin: AdminAddress, path: PathBuf) -> Self {
        Self {
            proxy,
            admin: AdminClient::new(admin, FLUSH_TIMEOUT),
            path,
            position: 0,
            clock: Clock::System,
        }
    }

    /// Streams the last `tail` lines and, with `follow`, new lines as they are written.
    pub fn read(self, tail: usize, follow: bool) -> impl Stream<Item = Result<LogLines, String>> + Send {
        let first_read = stream::once(self.read_tail(tail));
        first_read.flat_map(move |(reader, first_lines)| {
            let later_batches = if follow { usize::MAX } else { 0 };
            stream::iter([first_lines]).chain(reader.follow().take(later_batches))
        })
    }

    /// Reads the last `tail` lines. It also returns the reader, which continues after them.
    async fn read_tail(mut self, tail: usize) -> (Self, Result<LogLines, String>) {
        let mut result = self.read_new_lines().await;
        if let Ok(batch) = &mut result {
            let excess = batch.lines.len().saturating_sub(tail);
            batch.lines.drain(..excess);
        }
        (self, result)
    }

    /// Polls the log without end, and yields new lines and errors.
    fn follow(self) -> impl Stream<Item = Result<LogLines, String>> + Send {
        stream::unfold(self, |mut reader| async move {
            loop {
                reader.clock.sleep(POLL_INTERVAL).await;
                match reader.read_new_lines().await {
                    Ok(batch) if batch.lines.is_empty() => {}
                    result => return Some((result, reader)),
                }
            }
        })
    }

    /// Flushes Envoy's log, and returns the complete lines written since the last read.
    async fn read_new_lines(&mut self) -> Result<LogLines, String> {
        // If the flush fails, a later read gets the buffered lines.
        if self.admin.post("/reopen_logs").await.is_ok() {
            self.clock.sleep(FLUSH_DELAY).await;
        }
        match self.read_from_position().await {
            Ok(lines) => Ok(LogLines {
                proxy: self.proxy.clone(),
                lines,
            }),
            Err(error) => Err(format!("can't read {}: {error}", self.path.display())),
        }
    }

    /// Reads the complete lines after `position`, and moves it past them.
    async fn read_from_position(&mut self) -> std::io::Result<Vec<String>> {
        let mut file = tokio::fs::File::open(&self.path).await?;
        let length = file.metadata().await?.len();
        // A file that has shrunk was rotated, so read from the start.
        let first_unread = if length < self.position { 0 } else { self.position };
        let start = first_unread.max(length.saturating_sub(MAX_READ_BYTES));

        let mut bytes = Vec::new();
        file.seek(std::io::SeekFrom::Start(start)).await?;
        file.take(MAX_READ_BYTES).read_to_end(&mut bytes).await?;

        let end_of_last_line = bytes
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |index| index + 1);
        bytes.truncate(end_of_last_line);
        self.position = start + end_of_last_line as u64;
        // A read that skips the start of the file begins within a line.
        let partial_lines = usize::from(start > first_unread);
        let text = String::from_utf8_lossy(&bytes);
        Ok(text.lines().skip(partial_lines).map(str::to_owned).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use gateway_agent_support::program::clock::ManualClock;
    use gateway_agent_support::program::test_waiting::completed;

    use super::*;

    #[tokio::test]
    async fn log_reader_sends_the_tail_then_only_complete_lines() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("envoy.log");
        std::fs::write(&path, "a\nb\nc\nhalf").unwrap();
        let nowhere = AdminAddress::Socket(folder.path().join("admin.sock"));
        let time = ManualClock::default();
        let log = ProxyLogReader {
            clock: time.clock(),
            ..ProxyLogReader::new("edge".to_owned(), nowhere, path.clone())
        };
        let mut lines = Box::pin(log.read(2, true));
        assert_eq!(lines.next().await.unwrap().unwrap().lines, ["b", "c"]);
        let mut file = std::fs::File::options().append(true).open(&path).unwrap();
        file.write_all(b" a line\n").unwrap();
        let next = completed("the next lines", time.skip_sleeps_during(lines.next())).await;
        assert_eq!(next.unwrap().unwrap().lines, ["half a line"]);
    }
}
