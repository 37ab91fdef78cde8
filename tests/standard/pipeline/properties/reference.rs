//! The golden cases and upstream's CRDs, which are not in the repository. `make score` runs the tests that need them.

use std::path::{Path, PathBuf};

/// A folder, given relative to the one in the environment variable `CORPUS`.
pub(crate) fn folder(relative: &str) -> PathBuf {
    let corpus = std::env::var_os("CORPUS").unwrap_or_default();
    let path = Path::new(&corpus).join(relative);
    assert!(
        !corpus.is_empty() && path.is_dir(),
        "there is no {}; run `make score CORPUS=DIR`",
        path.display()
    );
    path
}
