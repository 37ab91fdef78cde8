//! Reads a manifest or configuration file, within the limit on file size.

use std::io::{Error, Read as _};
use std::path::Path;

use gateway_documents::yaml::{FILE_BYTES, Limit};

/// The content of `path`.
///
/// # Errors
/// When it can't be read or exceeds the limit. A regular file that is too large isn't read at all.
pub fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let file = std::fs::File::open(path)?;
    check_size(file.metadata()?.len())?;

    // A pipe has no length, and a file may have grown.
    let mut content = Vec::new();
    file.take(FILE_BYTES + 1).read_to_end(&mut content)?;
    check_size(content.len() as u64)?;
    Ok(content)
}

fn check_size(bytes: u64) -> std::io::Result<()> {
    if bytes > FILE_BYTES {
        return Err(Error::other(Limit::FileBytes.to_string()));
    }
    Ok(())
}
