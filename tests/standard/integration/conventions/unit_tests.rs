//! A library with `test = false` has no unit tests, because Cargo would skip them without a warning.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::conventions::{root, sources};

/// The starts of the attributes that only a unit test needs.
const TEST_ATTRIBUTES: [&str; 4] = ["#[test]", "#[tokio::test", "#[cfg(test)]", "#[cfg_attr(test,"];

/// The source folders of the workspace's libraries that have `test = false`.
fn folders_without_unit_tests() -> Vec<String> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--offline", "--no-deps", "--format-version=1"])
        .current_dir(root())
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("cargo prints JSON");

    let mut folders = Vec::new();
    for package in metadata["packages"].as_array().expect("the workspace has packages") {
        for target in package["targets"].as_array().expect("a package has targets") {
            if target["kind"][0] == "lib" && target["test"] == false {
                let file = Path::new(target["src_path"].as_str().expect("a target has a source file"));
                folders.push(file.parent().expect("a file is in a folder").display().to_string());
            }
        }
    }
    folders
}

#[test]
fn library_that_cargo_does_not_test_has_no_unit_tests() {
    let folders = folders_without_unit_tests();
    assert!(
        !folders.is_empty(),
        "no library has `test = false`: the test looks in the wrong place"
    );

    let mut broken = Vec::new();
    for (path, text) in folders.iter().flat_map(sources) {
        for (index, line) in text.lines().enumerate() {
            if TEST_ATTRIBUTES.iter().any(|start| line.trim_start().starts_with(start)) {
                broken.push(format!("{}:{}", path.display(), index + 1));
            }
        }
    }
    assert!(
        broken.is_empty(),
        "these tests never run, because Cargo.toml has `test = false` under [lib]; move them to an integration test:\n{}",
        broken.join("\n")
    );
}
