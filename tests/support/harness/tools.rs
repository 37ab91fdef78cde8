//! Finds the programs of the table in `hack/toolbox/table.py`.

use std::process::Command;

/// The path in `variable`, which `make test` sets, else the one that `hack/tools.py get NAME` prints.
///
/// # Errors
/// When the script can't find or install the program.
pub fn find(name: &str, variable: &str) -> anyhow::Result<String> {
    if let Ok(path) = std::env::var(variable)
        && !path.is_empty()
    {
        return Ok(path);
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../hack/tools.py");
    let found = Command::new(script).args(["get", name]).output()?;
    anyhow::ensure!(
        found.status.success(),
        "hack/tools.py get {name}: {}",
        String::from_utf8_lossy(&found.stderr)
    );
    Ok(String::from_utf8_lossy(&found.stdout).trim().to_owned())
}

/// [`find`] with the variable `NAME_BINARY`, for a test.
///
/// # Panics
/// When there is no such program.
pub fn path_of(name: &str) -> String {
    let variable = format!("{}_BINARY", name.to_uppercase().replace('-', "_"));
    find(name, &variable).unwrap_or_else(|error| panic!("{error}"))
}
