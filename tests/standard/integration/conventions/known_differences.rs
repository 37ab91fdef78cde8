//! Every intended difference from the golden cases has a documented reason.

use std::fs;

use serde::Deserialize;

use super::root;

#[derive(Deserialize)]
struct Entry {
    why: String,
}

/// The text of all pages in `docs/compat/`.
fn compatibility_pages() -> String {
    let mut pages = String::new();
    for entry in fs::read_dir(root().join("docs/compat")).expect("docs/compat can be listed") {
        let path = entry.expect("docs/compat can be listed").path();
        if path.extension().is_some_and(|extension| extension == "md") {
            pages.push_str(&fs::read_to_string(&path).expect("a page is text"));
        }
    }
    pages
}

#[test]
fn every_known_golden_difference_has_a_documented_reason() {
    let known = fs::read_to_string(root().join("tests/long/golden/known.yaml")).unwrap();
    let entries: Vec<Entry> = serde_yaml::from_str(&known).unwrap();
    let pages = compatibility_pages();

    let has_reason = |why: &&str| match why.strip_prefix("compat: ") {
        Some(row) => pages.contains(&format!("\n| {row}")),
        None => why.starts_with("no cluster stores this input: "),
    };
    let without: Vec<&str> = entries
        .iter()
        .map(|entry| entry.why.as_str())
        .filter(|why| !has_reason(why))
        .collect();
    assert!(
        !entries.is_empty() && without.is_empty(),
        "no row of a page in docs/compat/ begins with {without:#?}"
    );
}
