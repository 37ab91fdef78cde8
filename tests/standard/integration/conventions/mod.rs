//! Conventions that the compiler doesn't check: pure crates, file headers and names, and links in the docs.

mod commands;
mod decoded_fields;
mod dependencies;
mod import_cycles;
mod known_differences;
mod lean_statistics;
mod links;
mod own_text;
mod packed_forms;
mod plain_rust;
mod stats_queries;
mod trace_verdict;
mod unit_tests;
mod validated_resources;

use std::fs;
use std::path::{Path, PathBuf};

/// What the pure core must not reach.
const IMPURE: &[&str] = &[
    "std::fs",
    "std::env::",
    "std::net::Tcp",
    "std::process",
    "std::time::SystemTime",
    "std::time::Instant",
    "tokio::",
];

/// Names that say nothing about what is inside.
const BANNED_NAMES: &[&str] = &["utils", "util", "helpers", "helper", "common", "misc"];

/// The folders that hold all Rust sources.
const SOURCE_FOLDERS: [&str; 4] = ["shared", "agent", "plugin", "tests"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The source folders of the crate in the folder `top`, and of those below it.
fn crate_folders(top: &str) -> Vec<String> {
    let mut folders = vec![format!("{top}/src")];
    for entry in fs::read_dir(root().join(top)).expect("a folder can be listed") {
        let name = entry.expect("a folder can be listed").file_name();
        let folder = format!("{top}/{}/src", name.display());
        if root().join(&folder).is_dir() {
            folders.push(folder);
        }
    }
    assert!(
        folders.len() > 2,
        "no crates under {top}: the test looks in the wrong place"
    );
    folders
}

/// The source folders of the pure crates.
fn pure_folders() -> Vec<String> {
    crate_folders("shared")
}

/// The source folders of everything that ships.
fn product_folders() -> Vec<String> {
    ["shared", "agent", "plugin"].map(crate_folders).concat()
}

/// The path and the text of each Rust file below `folder`.
fn sources(folder: impl AsRef<str>) -> Vec<(PathBuf, String)> {
    let folder = folder.as_ref();
    let mut found = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a source folder can be listed") {
            let path = entry.expect("a source folder can be listed").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).expect("a source file is text");
                found.push((path, text));
            }
        }
    }
    found.sort();
    assert!(
        !found.is_empty(),
        "no sources under {folder}: the test looks in the wrong place"
    );
    found
}

/// The text of a source file without the unit tests at its end.
fn without_unit_tests(text: &str) -> &str {
    match text.split_once("#[cfg(test)]\nmod tests {") {
        Some((code, _tests)) => code,
        None => text,
    }
}

/// The lines of a source file, without comments and unit tests.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    let lines = without_unit_tests(text).lines();
    lines.filter(|line| !line.trim_start().starts_with("//"))
}

/// Whether `make protos` writes the file.
fn is_generated(path: &Path) -> bool {
    path.parent()
        .is_some_and(|folder| folder.ends_with("proto/src/generated"))
}

fn is_identifier(sign: char) -> bool {
    sign.is_ascii_alphanumeric() || sign == '_'
}

#[test]
fn shared_crates_use_no_io_clock_or_environment() {
    let mut broken = Vec::new();
    for (path, text) in pure_folders().into_iter().flat_map(sources) {
        // Unit tests may read files.
        for line in code_lines(&text) {
            for reach in IMPURE.iter().filter(|reach| line.contains(**reach)) {
                broken.push(format!("{}: `{reach}`: shared/ is pure", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn only_tests_use_the_manual_clock_and_the_waits_that_panic() {
    let mut users = Vec::new();
    for (path, text) in sources("agent") {
        let is_test = path.ends_with("tests.rs") || path.parent().is_some_and(|folder| folder.ends_with("tests"));
        if !is_test && code_lines(&text).any(|line| line.contains("ManualClock") || line.contains("test_waiting::")) {
            users.push(path);
        }
    }
    assert_eq!(users, [root().join("agent/support/src/program/clock.rs")]);
}

#[test]
fn every_source_file_has_a_module_doc_and_a_specific_name() {
    let mut broken = Vec::new();
    for folder in SOURCE_FOLDERS {
        for (path, text) in sources(folder) {
            if !text.starts_with("//!") {
                broken.push(format!("{}: begins without a `//!` line", path.display()));
            }
            let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
            if BANNED_NAMES.contains(&stem) {
                broken.push(format!(
                    "{}: the name says nothing about what is inside",
                    path.display()
                ));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn product_code_has_no_allow_attributes() {
    let mut broken = Vec::new();
    for folder in product_folders() {
        for (path, text) in sources(folder) {
            if !is_generated(&path) && (text.contains("#[allow(") || text.contains("#![allow(")) {
                broken.push(format!("{}: use `#[expect(lint, reason = \"…\")]`", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
