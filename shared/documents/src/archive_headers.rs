//! The limit on the headers of one entry in a tar archive. The `tar` crate reads a long name, PAX records and the map of
//! a sparse file into memory, whatever their size.

use std::cell::Cell;
use std::io::{self, Read};

/// The most bytes of headers that one entry may have.
const MAX_HEADER_BYTES: usize = 1 << 20;

/// Limits how much of a stream is read while an archive finds its next entry.
#[derive(Debug, Default)]
pub struct HeaderLimit {
    /// The bytes that may still be read; `None` in the content of an entry.
    left: Cell<Option<usize>>,
}

impl HeaderLimit {
    /// The stream to open the archive with.
    pub fn stream(&self, stream: impl Read) -> impl Read {
        LimitedStream { stream, limit: self }
    }

    /// The `entries` of an archive on [`Self::stream`]. Read each to its end: what remains counts as the next one's headers.
    pub fn entries<I: Iterator>(&self, mut entries: I) -> impl Iterator<Item = I::Item> {
        std::iter::from_fn(move || {
            self.left.set(Some(MAX_HEADER_BYTES));
            let entry = entries.next();
            self.left.set(None);
            entry
        })
    }
}

struct LimitedStream<'l, R> {
    stream: R,
    limit: &'l HeaderLimit,
}

impl<R: Read> Read for LimitedStream<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.limit.left.get();
        if left == Some(0) {
            let most = MAX_HEADER_BYTES >> 20;
            return Err(io::Error::other(format!(
                "the headers of a file are larger than the limit of {most} MiB"
            )));
        }
        let allowed = left.map_or(u64::MAX, |left| left as u64);
        let read = self.stream.by_ref().take(allowed).read(buffer)?;
        self.limit.left.set(left.map(|left| left.saturating_sub(read)));
        Ok(read)
    }
}
