//! The real Flux CLI.

use std::process::Command;

/// A command for Flux, without a cluster: the one in `FLUX_BINARY`, else the one that `hack/get-flux.sh` installs.
pub fn command() -> Command {
    static BINARY: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../hack/get-flux.sh");
        let found = Command::new(script).output().expect("hack/get-flux.sh runs");
        assert!(
            found.status.success(),
            "hack/get-flux.sh: {}",
            String::from_utf8_lossy(&found.stderr)
        );
        String::from_utf8_lossy(&found.stdout).trim().to_owned()
    });
    let mut command = Command::new(&*BINARY);
    command.env_clear().env("KUBECONFIG", "/dev/null");
    command
}
