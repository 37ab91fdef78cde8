//! The version of this build.

use std::sync::OnceLock;

static BUILD_VERSION: OnceLock<&str> = OnceLock::new();

/// Sets the version, which only `main.rs` is compiled with.
pub fn set_build_version(version: &'static str) {
    BUILD_VERSION.get_or_init(|| version);
}

/// The version of this build, or that of the package where the program runs as a library.
pub fn build_version() -> &'static str {
    BUILD_VERSION.get().copied().unwrap_or(env!("CARGO_PKG_VERSION"))
}
