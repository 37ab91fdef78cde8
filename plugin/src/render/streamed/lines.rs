//! A writer that passes text through a filter in batches of whole lines.

use std::io::{self, Write};

/// How much text is collected before its whole lines are written.
const BATCH: usize = 64 << 10;

pub(super) struct LineFilter<'o, F> {
    out: &'o mut dyn Write,
    filter: F,
    pending: Vec<u8>,
    /// The first error. Nothing is written after it.
    error: Option<io::Error>,
}

impl<'o, F: Fn(&str) -> Result<String, String>> LineFilter<'o, F> {
    pub(super) fn new(out: &'o mut dyn Write, filter: F) -> Self {
        Self {
            out,
            filter,
            pending: Vec::new(),
            error: None,
        }
    }

    /// Writes the rest, and ends its last line.
    pub(super) fn finish(mut self) -> io::Result<()> {
        if let Some(error) = self.error {
            return Err(error);
        }
        if self.pending.last().is_some_and(|byte| *byte != b'\n') {
            self.pending.push(b'\n');
        }
        self.write_pending()?;
        self.out.flush()
    }

    fn write_pending(&mut self) -> io::Result<()> {
        let text = (self.filter)(&String::from_utf8_lossy(&self.pending)).map_err(io::Error::other)?;
        self.pending.clear();
        self.out.write_all(text.as_bytes())
    }
}

impl<F: Fn(&str) -> Result<String, String>> Write for LineFilter<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Once the batch is full, it is written up to the last line break.
        let mut lines_length = 0;
        if self.pending.len() + bytes.len() >= BATCH
            && let Some(last_break) = bytes.iter().rposition(|byte| *byte == b'\n')
        {
            lines_length = last_break + 1;
        }
        let (lines, rest) = bytes.split_at(lines_length);
        if !lines.is_empty() && self.error.is_none() {
            self.pending.extend_from_slice(lines);
            self.error = self.write_pending().err();
        }
        if let Some(error) = &self.error {
            return Err(error.kind().into());
        }
        self.pending.extend_from_slice(rest);
        Ok(bytes.len())
    }

    /// A part of a line can't be filtered, so only [`LineFilter::finish`] writes everything.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
