//! The real Helm, and the chart that it runs.

use std::path::PathBuf;
use std::process::Command;

/// The folder of the chart.
pub fn chart() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../agent/chart"))
}

/// A command for Helm 4: the one in `HELM_BINARY`, else the one that `hack/get-helm.sh` finds or installs.
pub fn command() -> Command {
    static BINARY: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../hack/get-helm.sh");
        let found = Command::new(script).output().expect("hack/get-helm.sh runs");
        assert!(
            found.status.success(),
            "hack/get-helm.sh: {}",
            String::from_utf8_lossy(&found.stderr)
        );
        String::from_utf8_lossy(&found.stdout).trim().to_owned()
    });
    Command::new(&*BINARY)
}
