//! Lists the files and detects which may have changed since they were read.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use gateway_resources::decode;

/// A file modified this shortly before it was read may change again without its mtime changing.
const MTIME_RESOLUTION: Duration = Duration::from_millis(50);

/// The file metadata used to detect a change without reading the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileStamp {
    device: u64,
    inode: u64,
    length: u64,
    seconds: i64,
    nanoseconds: i64,
    /// The file had only just been modified: read it again next time.
    is_recent: bool,
}

impl FileStamp {
    /// The stamp of a path that can't be inspected: it counts as present, and is reread on every scan.
    const UNREADABLE: Self = Self {
        device: 0,
        inode: 0,
        length: 0,
        seconds: 0,
        nanoseconds: 0,
        is_recent: true,
    };

    /// The stamp of the file behind `path`, through symbolic links; `None` when there is none.
    fn read(path: &Path) -> Option<Self> {
        let metadata = match std::fs::metadata(path) {
            Ok(metadata) => metadata,
            Err(error) if is_absence(&error) => return None,
            Err(_) => return Some(Self::UNREADABLE),
        };
        if !metadata.is_file() {
            return None;
        }
        Some(Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            length: metadata.len(),
            seconds: metadata.mtime(),
            nanoseconds: metadata.mtime_nsec(),
            is_recent: metadata.modified().is_ok_and(is_recent),
        })
    }

    /// Whether a file with this stamp, seen before as `earlier`, has to be read again.
    pub(super) fn differs(&self, earlier: &Self) -> bool {
        if earlier.is_recent {
            return true;
        }
        let current = Self {
            is_recent: false,
            ..*self
        };
        current != *earlier
    }
}

/// Whether a file with this modification time may change again without getting another one.
fn is_recent(modified: SystemTime) -> bool {
    match modified.elapsed() {
        Ok(age) => age < MTIME_RESOLUTION,
        // The time is in the future.
        Err(_) => true,
    }
}

/// What was found under some paths.
#[derive(Debug, Default)]
pub(super) struct FileListing {
    /// Every file that counts, with its stamp.
    pub(super) files: BTreeMap<PathBuf, FileStamp>,
    /// Directories that are unreadable or missing, so their content is unknown.
    pub(super) unreadable: BTreeSet<PathBuf>,
    /// Paths that don't exist.
    pub(super) absent: BTreeSet<PathBuf>,
}

impl FileListing {
    /// Whether `path`, which was not found, is gone, as far as can be told.
    pub(super) fn is_gone(&self, path: &Path) -> bool {
        !self.files.contains_key(path) && path.parent().is_none_or(|folder| !self.unreadable.contains(folder))
    }

    /// Adds what is at a configured path: the files of a directory, one file, or why there is neither.
    fn add_path(&mut self, path: &Path) {
        match directory_entries(path) {
            Ok(entries) => {
                for entry in entries {
                    if is_watched_file(&entry) {
                        self.add_file(entry);
                    }
                }
            }
            Err(error) if error.kind() == ErrorKind::NotADirectory => self.add_file(path.to_owned()),
            Err(error) if is_absence(&error) && is_manifest(path) => {
                // A removed file counts as deleted; a missing directory may only be moved or unmounted.
                self.absent.insert(path.to_owned());
                if let Some(folder) = path.parent()
                    && is_missing(folder)
                {
                    self.unreadable.insert(folder.to_owned());
                }
            }
            Err(error) => {
                if is_absence(&error) {
                    self.absent.insert(path.to_owned());
                }
                self.unreadable.insert(path.to_owned());
                // Reading it will report the error.
                self.files.insert(path.to_owned(), FileStamp::UNREADABLE);
            }
        }
    }

    fn add_file(&mut self, path: PathBuf) {
        if let Some(stamp) = FileStamp::read(&path) {
            self.files.insert(path, stamp);
        }
    }
}

/// Looks for files under `paths`.
pub(super) fn list_files(paths: &[PathBuf]) -> FileListing {
    let mut found = FileListing::default();
    for path in paths {
        found.add_path(path);
    }
    found
}

fn directory_entries(directory: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        paths.push(entry?.path());
    }
    Ok(paths)
}

/// Whether an error means that the path doesn't exist.
fn is_absence(error: &std::io::Error) -> bool {
    error.kind() == ErrorKind::NotFound
}

/// Whether a directory is missing. The parent of a bare file name is the working directory.
fn is_missing(folder: &Path) -> bool {
    !folder.as_os_str().is_empty() && std::fs::metadata(folder).is_err_and(|error| is_absence(&error))
}

/// Whether a file in a watched directory is read: it has a manifest extension and isn't hidden or an editor's backup.
pub(super) fn is_watched_file(path: &Path) -> bool {
    let hidden = path
        .file_name()
        .and_then(|name| name.to_str())
        .is_none_or(|name| name.starts_with('.'));
    !hidden && is_manifest(path)
}

fn is_manifest(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| decode::has_manifest_extension(&name.to_string_lossy()))
}

/// The directories to watch for changes to `paths`, each with its current device and inode.
pub(super) fn folders(paths: &[PathBuf]) -> BTreeMap<PathBuf, (u64, u64)> {
    let mut candidates = Vec::new();
    for path in paths {
        // The parent directory gets the event when the path itself is replaced.
        match path.parent() {
            Some(parent) if parent.as_os_str().is_empty() => candidates.push(Path::new(".")),
            Some(parent) => candidates.push(parent),
            None => {}
        }
        if path.is_dir() {
            candidates.push(path.as_path());
        }
    }

    let mut folders = BTreeMap::new();
    for folder in candidates {
        // A directory that can't be inspected can't be watched. The periodic scan covers it.
        if let Ok(metadata) = std::fs::metadata(folder) {
            folders.insert(folder.to_owned(), (metadata.dev(), metadata.ino()));
        }
    }
    folders
}

/// The absolute path, as used in events. Configured paths may be relative, and stay relative in messages.
pub(super) fn absolute_path(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
