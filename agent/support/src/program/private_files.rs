//! Local files and Unix sockets that carry secrets, and that only our own user can open.

use std::fs::{DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tokio::net::{UnixListener, UnixStream};

/// Creates a directory with mode 0700, or sets that mode on an existing one.
///
/// # Errors
/// When it can't be created, or another user owns it.
pub fn private_folder(path: &Path) -> anyhow::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .and_then(|()| std::fs::set_permissions(path, Permissions::from_mode(0o700)))
        .with_context(|| format!("can't create the private directory {}", path.display()))
}

/// Atomically replaces `folder/name` with `content`: readers see either the old file or the new one.
///
/// # Errors
/// When it can't be written.
pub fn replace(folder: &Path, name: &str, content: &[u8]) -> anyhow::Result<()> {
    write_and_rename(folder, name, content).with_context(|| format!("can't write {}", folder.join(name).display()))
}

fn write_and_rename(folder: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;

    // An interrupted write may have left this file. If it can't be removed, creating it reports that.
    let temporary = folder.join(format!(".{name}.new"));
    let _ = std::fs::remove_file(&temporary);
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary)?;
    file.write_all(content)?;

    std::fs::rename(&temporary, folder.join(name))
}

/// Listens on `path`, in a private directory. A socket left by an earlier agent is removed, so the caller must hold the
/// state directory's lock.
///
/// # Errors
/// When the directory or the socket can't be created.
pub fn listen(path: &Path) -> anyhow::Result<UnixListener> {
    if let Some(folder) = path.parent() {
        private_folder(folder)?;
    }
    // If an old socket can't be removed, binding reports that.
    let _ = std::fs::remove_file(path);
    let bound = short_socket_path(path).and_then(|(short, _folder)| UnixListener::bind(short));
    let listener = bound.with_context(|| format!("can't listen on the socket {}", path.display()))?;
    std::fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// Connects to the socket at `path`.
///
/// # Errors
/// When nothing listens there.
pub async fn connect(path: &Path) -> io::Result<UnixStream> {
    let (short, _folder) = short_socket_path(path)?;
    UnixStream::connect(short).await
}

/// A short path to the same socket, through a descriptor of its directory that must stay open: socket paths are limited
/// to 107 bytes.
fn short_socket_path(path: &Path) -> io::Result<(PathBuf, File)> {
    let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(io::Error::from(io::ErrorKind::InvalidFilename));
    };
    let folder = File::open(folder)?;
    let short = Path::new("/proc/self/fd")
        .join(folder.as_raw_fd().to_string())
        .join(name);
    Ok((short, folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn socket_is_private_and_works_with_a_long_path() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path().join("a-long-name-".repeat(10));
        let path = folder.join("xds.sock");
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        // The second round finds the stale socket file of the first.
        for _ in 0..2 {
            let listener = listen(&path).unwrap();
            assert_eq!((mode(&folder), mode(&path)), (0o700, 0o600));
            connect(&path).await.unwrap();
            drop(listener);
            assert!(connect(&path).await.is_err());
        }
    }
}
