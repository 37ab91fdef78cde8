//! The log file of one Envoy. It is rotated when it grows large, and one old file is kept.

use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Mutex;

/// The size at which a log file is rotated to `NAME.1`, in bytes.
const LIMIT: u64 = 10 * 1024 * 1024;

/// A best-effort log file: lines that can't be written are dropped.
#[derive(Debug)]
pub(super) struct LogFile {
    path: PathBuf,
    open: Mutex<OpenFile>,
}

#[derive(Debug)]
struct OpenFile {
    file: File,
    /// Its approximate size, in bytes.
    size: u64,
}

impl LogFile {
    /// Opens the file at `path`, and creates it if need be.
    pub(super) fn open(path: PathBuf) -> std::io::Result<Self> {
        let file = File::options().create(true).append(true).open(&path)?;
        let size = file.metadata()?.len();
        Ok(Self {
            path,
            open: Mutex::new(OpenFile { file, size }),
        })
    }

    /// Appends a line.
    pub(super) fn line(&self, line: &str) {
        let Ok(mut open) = self.open.lock() else { return };
        // This is the guard's log, so there is nowhere to report that it can't be rotated or written.
        if open.size > LIMIT {
            drop(std::fs::rename(&self.path, self.path.with_extension("log.1")));
            if let Ok(file) = File::options().create(true).append(true).open(&self.path) {
                *open = OpenFile { file, size: 0 };
            }
        }
        open.size = open.size.saturating_add(u64::try_from(line.len()).unwrap_or(u64::MAX));
        drop(writeln!(open.file, "{line}"));
    }
}
