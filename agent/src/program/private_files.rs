//! Local files that hold secrets and are readable only by our own user.

use std::fs::{DirBuilder, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use anyhow::Context as _;

/// Creates a directory with mode 0700, or sets that mode on an existing one.
///
/// # Errors
/// When it can't be created, or another user owns it.
pub(crate) fn private_folder(path: &Path) -> anyhow::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .and_then(|()| std::fs::set_permissions(path, Permissions::from_mode(0o700)))
        .with_context(|| format!("can't make the folder {} for nobody but us", path.display()))
}

/// Atomically replaces `folder/name` with `content`: readers see either the old file or the new one.
///
/// # Errors
/// When it can't be written.
pub(crate) fn replace(folder: &Path, name: &str, content: &[u8]) -> anyhow::Result<()> {
    let file = folder.join(name);
    let write = || -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let new = folder.join(format!(".{name}.new"));
        drop(std::fs::remove_file(&new));
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?.write_all(content)?;
        std::fs::rename(&new, &file)
    };
    write().with_context(|| format!("can't write {}", file.display()))
}
