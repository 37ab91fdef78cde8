//! Compares a checked-in file with what a test made. With `BLESS=1`, it writes the file instead.
//!
//! The crate has no dependencies, so that the generators of the lowest crates build nothing more for it.

use std::fs;
use std::path::Path;

/// Whether the tests should write their files.
pub fn is_requested() -> bool {
    std::env::var_os("BLESS").is_some()
}

/// Asserts that the generated file at `path` holds `expected`.
#[track_caller]
pub fn assert_generated(path: impl AsRef<Path>, expected: &str) {
    assert_file(path.as_ref(), expected, "run `make generate`");
}

/// Asserts that the snapshot at `path` holds `output`.
#[track_caller]
pub fn assert_snapshot(path: impl AsRef<Path>, output: &str) {
    assert_file(path.as_ref(), output, &format!("BLESS=1 writes this:\n{output}"));
}

#[track_caller]
fn assert_file(path: &Path, expected: &str, advice: &str) {
    let name = path.display();
    match fs::read_to_string(path) {
        // A current file isn't written, because Cargo would rebuild the crates that embed it.
        Ok(text) if text == expected => {}
        _ if is_requested() => {
            if let Err(error) = fs::write(path, expected) {
                panic!("{name} can't be written: {error}");
            }
        }
        Ok(_) => panic!("{name} is out of date; {advice}"),
        Err(error) => panic!("{name} can't be read: {error}; {advice}"),
    }
}
