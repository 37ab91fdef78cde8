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
