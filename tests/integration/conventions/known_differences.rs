//! Every intended difference from the golden cases has a documented reason.

use std::fs;

use serde::Deserialize;

use super::root;

#[derive(Deserialize)]
struct Entry {
    why: String,
}

#[test]
fn every_known_golden_difference_has_a_documented_reason() {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
    let entries: Vec<Entry> = serde_yaml::from_str(&read("tests/golden/known.yaml")).unwrap();
    let page = read("docs/compat.md");
    let has_reason = |why: &&str| match why.strip_prefix("compat: ") {
        Some(row) => page.contains(&format!("\n| {row}")),
        None => why.starts_with("no cluster stores this input: "),
    };
    let without: Vec<&str> = entries
        .iter()
        .map(|entry| entry.why.as_str())
        .filter(|why| !has_reason(why))
        .collect();
    assert!(
        !entries.is_empty() && without.is_empty(),
        "no row of docs/compat.md begins with {without:#?}"
    );
}
