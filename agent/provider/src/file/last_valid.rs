//! The last valid content of each file, saved in the state directory, so that an agent that starts with a broken file
//! can use what an earlier agent read from it.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use gateway_agent_support::program::private_files::replace;
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64;

use super::scan::absolute_path;

/// The saved copies. They include Secrets, and are as private as the rest of the state directory.
#[derive(Clone, Debug, Default)]
pub struct LastValidFiles {
    folder: Option<PathBuf>,
}

impl LastValidFiles {
    /// Keeps the copies in `folder`.
    pub const fn new(folder: PathBuf) -> Self {
        Self { folder: Some(folder) }
    }

    /// The last valid content of `path`.
    pub(super) fn load(&self, path: &Path) -> Option<Vec<u8>> {
        match std::fs::read(self.folder.as_ref()?.join(name(path))) {
            Ok(content) => Some(content),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                warn!(path = %path.display(), %error, "can't read the last valid copy of the file; the agent can't fall back to it");
                None
            }
        }
    }

    /// Saves the content of `path`.
    pub(super) fn save(&self, path: &Path, content: &[u8]) {
        let Some(folder) = &self.folder else { return };
        if let Err(error) = replace(folder, &name(path), content) {
            warn!(path = %path.display(), %error, "can't save the last valid copy of the file; a restarted agent can't fall back to it");
        }
    }

    /// Deletes the copy of a file that is gone.
    pub(super) fn remove(&self, path: &Path) {
        if let Some(folder) = &self.folder
            && let Err(error) = std::fs::remove_file(folder.join(name(path)))
            && error.kind() != ErrorKind::NotFound
        {
            warn!(path = %path.display(), %error, "can't delete the saved copy of the removed file from the state directory");
        }
    }
}

fn name(path: &Path) -> String {
    format!("{:016x}", xxh3_64(absolute_path(path).as_os_str().as_encoded_bytes()))
}
