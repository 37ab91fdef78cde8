//! Parses and compares the versions in labels and annotations.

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

/// The Gateway API CRDs need Kubernetes 1.30 (admission policies, lists of validation rules).
pub const OLDEST_KUBERNETES: Version = Version(1, 30, 0, false);

/// Major, minor, patch, and whether it is a release: `1.2.3-rc.1` comes before `1.2.3`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u64, pub u64, pub u64, pub bool);

/// Reads `v1.2.3`, `1.34.1+k3s1`, `v1.6.0-rc.1`, `1.34`.
pub fn version(text: &str) -> Option<Version> {
    let text = text.trim().trim_start_matches('v');
    let without_build = text.split('+').next()?;
    let (numbers, is_release) = match without_build.split_once('-') {
        Some((numbers, _prerelease)) => (numbers, false),
        None => (without_build, true),
    };

    let mut parts = numbers.split('.');
    let major = parts.next()?.parse().ok()?;
    let minor = parts.next().unwrap_or("0").parse().ok()?;
    let patch = parts.next().unwrap_or("0").parse().ok()?;
    Some(Version(major, minor, patch, is_release))
}

/// The place of one of our builds in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BuildOrder {
    /// The release that it is, or that it follows.
    pub release: Version,
    /// The time of its commit in seconds since 1970, unless it is that release.
    pub commit_time: Option<u64>,
}

/// Reads `v0.1.0`, or `v0.1.1-dev.TIME.gHASH`, which is a commit after it.
pub fn build_order(text: &str) -> Option<BuildOrder> {
    let named @ Version(major, minor, patch, _) = version(text)?;
    let commit = text.split_once("-dev.").and_then(|(_, commit)| commit.split_once(".g"));
    let commit_time = commit.and_then(|(time, _hash)| time.parse().ok());
    let release = match commit_time {
        Some(_) => Version(major, minor, patch.saturating_sub(1), true),
        None => named,
    };
    Some(BuildOrder { release, commit_time })
}

/// Whether two builds are, or follow, the same release.
pub fn share_release(first: &str, second: &str) -> bool {
    build_order(first)
        .zip(build_order(second))
        .is_some_and(|(first, second)| first.release == second.release)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_are_ordered_by_release_and_then_by_commit_time() {
        let builds = [
            "v0.1.0",
            "v0.1.1-dev.99.gffffffff",
            "v0.1.1-dev.100.g00000000",
            "v0.1.1-rc.1",
            "v0.1.1",
        ];
        assert!(
            builds
                .map(|build| build_order(build).unwrap())
                .is_sorted_by(|earlier, later| earlier < later)
        );
        assert_eq!(
            build_order("v0.1.1-dev.7.gaaaaaaaa"),
            build_order("v0.1.1-dev.7.gbbbbbbbb")
        );
        // The plugin of v0.1.0 compares in this way.
        assert!(version(builds[1]) > version(builds[0]));
    }

    #[test]
    fn versions_parse_and_sort_in_semver_order() {
        assert_eq!(version("v1.34.1+k3s1"), Some(Version(1, 34, 1, true)));
        assert_eq!(version("1.34"), Some(Version(1, 34, 0, true)));
        assert!(version("v1.6.0-rc.1") < version("v1.6.0"));
        assert!(version("v1.10.0") > version("v1.9.9"));
        assert_eq!(version("latest"), None);
    }
}
