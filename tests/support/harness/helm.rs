//! The real Helm, and the chart that it runs.

use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use crate::tools;

/// The folder of the chart.
pub fn chart() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../agent/chart"))
}

/// A command for Helm 4: the one in `HELM_BINARY`, else the one that `hack/tools.py` installs.
pub fn command() -> Command {
    static BINARY: LazyLock<String> = LazyLock::new(|| tools::path_of("helm"));
    Command::new(&*BINARY)
}
