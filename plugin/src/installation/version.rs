//! Parses and compares the versions in labels and annotations.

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_parse_and_sort_in_semver_order() {
        assert_eq!(version("v1.34.1+k3s1"), Some(Version(1, 34, 1, true)));
        assert_eq!(version("1.34"), Some(Version(1, 34, 0, true)));
        assert!(version("v1.6.0-rc.1") < version("v1.6.0"));
        assert!(version("v1.10.0") > version("v1.9.9"));
        assert_eq!(version("latest"), None);
    }
}
