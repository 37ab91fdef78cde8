//! Reads a manifest or configuration file, within the limit on file size.

use std::io::{Error, Read as _};
use std::path::Path;

use gateway_shared::yaml::{FILE_BYTES, Limit};

/// The content of `path`.
///
/// # Errors
/// When it can't be read or exceeds the limit. A regular file that is too large isn't read at all.
pub(crate) fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let within = |size: u64| {
        if size > FILE_BYTES {
            Err(Error::other(Limit::FileBytes.to_string()))
        } else {
            Ok(())
        }
    };
    let file = std::fs::File::open(path)?;
    within(file.metadata()?.len())?;
    let mut content = Vec::new();
    file.take(FILE_BYTES + 1).read_to_end(&mut content)?;
    within(content.len() as u64)?;
    Ok(content)
}
