//! Finds the programs that the scripts in `hack/` install.

use std::process::Command;

/// The path that `hack/get-NAME.sh` prints.
///
/// # Panics
/// When the script can't find or install the program.
pub fn path_of(name: &str) -> String {
    let script = format!("{}/../hack/get-{name}.sh", env!("CARGO_MANIFEST_DIR"));
    let found = Command::new(script).output().expect("the script runs");
    assert!(
        found.status.success(),
        "hack/get-{name}.sh: {}",
        String::from_utf8_lossy(&found.stderr)
    );
    String::from_utf8_lossy(&found.stdout).trim().to_owned()
}
