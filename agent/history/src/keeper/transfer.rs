//! The form in which the history leaves an agent, for another replica or for a file: lines of JSON, so that neither side
//! needs a second copy of it. A part counts only once its last line has arrived.

use std::borrow::Cow;
use std::io::{self, Write};

use gateway_evidence::history::{FORMAT, HistoryEvent};
use serde::{Deserialize, Serialize};

use super::inherited::{InheritedPart, InheritedTraffic};
use crate::request_log::replica_history::ReplicaHistory;

/// The most bytes of all inherited parts together, as they were transferred.
pub(super) const MAX_BYTES: usize = 128 << 20;

/// One line.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum TransferLine<'p> {
    /// A part begins whose intervals have this format.
    Begin(u32),
    Traffic(Cow<'p, InheritedTraffic>),
    Change(Cow<'p, HistoryEvent>),
    /// The part ends, with its summary.
    End(Box<ReplicaHistory>),
}

impl TransferLine<'_> {
    pub(super) fn write(&self, mut output: &mut dyn Write) -> io::Result<()> {
        serde_json::to_writer(&mut output, self)?;
        output.write_all(b"\n")
    }
}

/// Writes the lines of a part that follow its traffic.
pub(super) fn write_end(changes: &[HistoryEvent], summary: ReplicaHistory, output: &mut dyn Write) -> io::Result<()> {
    for event in changes {
        TransferLine::Change(Cow::Borrowed(event)).write(output)?;
    }
    TransferLine::End(Box::new(summary)).write(output)
}

/// Collects the lines of one sender.
#[derive(Debug, Default)]
pub(super) struct PartReader {
    unfinished: Option<InheritedPart>,
}

impl PartReader {
    /// Reads a line, and returns the part that it ends. An error discards the part.
    pub(super) fn read(&mut self, line: &str) -> io::Result<Option<InheritedPart>> {
        let unfinished = self.unfinished.take();
        let mut part = match (serde_json::from_str(line)?, unfinished) {
            (TransferLine::Begin(FORMAT), _) => InheritedPart::default(),
            (TransferLine::Begin(format), _) => {
                return Err(io::Error::other(format!(
                    "it has format {format}, and this agent reads format {FORMAT}"
                )));
            }
            (_, None) => return Err(io::Error::other("its beginning is missing")),
            (TransferLine::Traffic(traffic), Some(mut part)) => {
                part.traffic.push(traffic.into_owned());
                part
            }
            (TransferLine::Change(event), Some(mut part)) => {
                part.changes.push(event.into_owned());
                part
            }
            (TransferLine::End(summary), Some(mut part)) => {
                part.summary = *summary;
                part.bytes += line.len();
                return Ok(Some(part));
            }
        };
        part.bytes += line.len();
        if part.bytes > MAX_BYTES {
            return Err(io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
        }
        self.unfinished = Some(part);
        Ok(None)
    }

    /// Whether a part has begun and not ended.
    pub(super) const fn is_within_part(&self) -> bool {
        self.unfinished.is_some()
    }
}

#[cfg(test)]
mod tests {
    use gateway_evidence::history::{EventDetail, EventKind};

    use super::*;

    /// Lines as the agent of commit 2005699e writes them.
    const STORED: &str = r#"{"Begin":1}
{"Change":{"at":1,"object":{"kind":"Gateway","namespace":"shop","name":"edge"},"detail":{"ProxyRestarted":{"proxy":"","reason":"listener web"}},"fleets":["shop/edge"],"routes":["httproute/shop/cart/"]}}
{"Change":{"at":2,"object":{"kind":"Gateway","namespace":"shop","name":"edge"},"detail":{"ProxyRestarted":{"proxy":"*","reason":"1 2 3"}},"fleets":["shop/edge"],"routes":null}}
{"Change":{"at":3,"object":{"kind":"Gateway","namespace":"shop","name":"edge"},"detail":{"ProxyRestarted":{"proxy":"envoy-a","reason":"signal 9"}},"fleets":["shop/edge"],"routes":null}}
{"End":{"format":1,"replica":"","departures":{},"silence":null,"started":0,"now":4,"rules":[],"changes":[],"restarts":[],"run":null,"ended":4,"refusals":{},"proxies":{},"inherited":[]}}"#;

    #[test]
    fn history_of_an_earlier_agent_keeps_its_drain_scaling_and_restart() {
        let mut reader = PartReader::default();
        let part = STORED.lines().find_map(|line| reader.read(line).unwrap()).unwrap();
        let kinds: Vec<_> = part.changes.iter().map(|event| event.detail.kind()).collect();
        let expected = [
            EventKind::Drain {
                listeners: "listener web",
            },
            EventKind::Scaling {
                added: 1,
                removed: 2,
                ready: 3,
            },
            EventKind::Restart {
                proxy: "envoy-a",
                reason: "signal 9",
            },
        ];
        assert_eq!(kinds, expected);
    }

    #[test]
    fn drain_scaling_and_restart_are_written_as_an_earlier_agent_reads_them() {
        for detail in [
            EventDetail::drain("listener web".to_owned()),
            EventDetail::proxies(1, 2, 3),
            EventDetail::restart("envoy-a".to_owned(), "signal 9".to_owned()),
        ] {
            let written = serde_json::to_string(&detail).unwrap();
            assert!(STORED.contains(&format!(r#""detail":{written},"#)), "{written}");
        }
    }
}
