//! The real Flux CLI.

use std::process::Command;
use std::sync::LazyLock;

use crate::tools;

/// A command for Flux, without a cluster: the one in `FLUX_BINARY`, else the one that `hack/tools.py` installs.
pub fn command() -> Command {
    static BINARY: LazyLock<String> = LazyLock::new(|| tools::path_of("flux"));
    let mut command = Command::new(&*BINARY);
    command.env_clear().env("KUBECONFIG", "/dev/null");
    command
}
