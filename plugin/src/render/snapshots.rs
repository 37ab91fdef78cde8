//! Snapshot tests of whole outputs: each file has the plain output, then the coloured one. `BLESS=1` writes them.

use std::path::Path;

use super::escape::output;
use super::style::Style;
use super::text::width;

/// A terminal of 80 columns.
const TERMINAL: Style = Style {
    color: false,
    unicode: true,
    width: 80,
    table_width: Some(80),
    headers: true,
};

/// Compares the output of `draw` for a terminal of 80 columns with the file `snapshots/NAME.txt`.
///
/// # Panics
/// When it differs, or a line is wider than that.
pub(crate) fn check(name: &str, draw: impl Fn(&Style) -> String) {
    let plain = draw(&TERMINAL);
    assert!(
        plain.lines().all(|line| width(line) <= 80),
        "{name} is too wide:\n{plain}"
    );
    check_wide(name, draw);
}

/// Like `check`, for `-o wide` output, which has no width limit.
///
/// # Panics
/// When it differs.
pub(crate) fn check_wide(name: &str, draw: impl Fn(&Style) -> String) {
    let plain = draw(&TERMINAL);
    let painted = output(&draw(&Style {
        color: true,
        ..TERMINAL
    }));
    assert_eq!(
        plain.lines().count(),
        painted.lines().count(),
        "{name} breaks elsewhere in colour:\n{painted}"
    );
    assert_matches_file(
        name,
        &format!("{plain}\n--- in colour\n\n{}", painted.replace('\x1b', "␛")),
    );
}

/// Compares the `-o json` and `-o yaml` output of `value` with the file `snapshots/documents/NAME.txt`. They have no
/// colour and no width limit.
///
/// # Panics
/// When it differs.
pub(crate) fn documents(name: &str, value: &impl serde::Serialize) {
    let json = serde_json::to_string_pretty(value).unwrap();
    let yaml = super::yaml::yaml(value).unwrap();
    assert_matches_file(&format!("documents/{name}"), &format!("{json}\n---\n{yaml}"));
}

fn assert_matches_file(name: &str, both: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("snapshots")
        .join(format!("{name}.txt"));
    gateway_bless::assert_snapshot(path, both);
}
