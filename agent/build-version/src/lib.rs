//! The version of a build, from the commit that it is made of.
//!
//! Only `main.rs` calls the macro, so a new commit recompiles that file alone. A build script would also recompile its
//! package's library, and every test that uses it.

use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::TokenStream;

/// Describes the commit where Git can't, as in an image build. Its value has [`COMMIT_FORMAT`].
const COMMIT_VARIABLE: &str = "GATEWAY_COMMIT";

/// Set by `make release`.
const RELEASE_VARIABLE: &str = "GATEWAY_RELEASED_IMAGE";

/// The commit's time, its hash, and the names that point to it.
const COMMIT_FORMAT: &str = "--format=%ct %H %D";

/// The file into which `git archive` writes the same.
const ARCHIVED_COMMIT: &str = "agent/build-version/archived-commit.txt";

/// Expands to the version of this build: `"0.1.0"` for a release, and `"0.1.1-dev.TIME.gHASH"` for a commit after it.
#[proc_macro]
pub fn build_version(_: TokenStream) -> TokenStream {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    // Both binaries' packages are directly below the root.
    let root = PathBuf::from(variable("CARGO_MANIFEST_DIR").unwrap_or_default()).join("..");
    let (found, inputs) = read_commit(&root);
    let commit = variable(COMMIT_VARIABLE).unwrap_or(found);

    let release = env!("CARGO_PKG_VERSION");
    let version = match development_version(release, &commit) {
        Some(version) if variable(RELEASE_VARIABLE).is_none() => version,
        _ => release.to_owned(),
    };

    // These constants are not in the binary. They make Cargo compile the caller again when an input changes.
    let mut code = String::new();
    for name in [COMMIT_VARIABLE, RELEASE_VARIABLE] {
        code += &format!("const _: Option<&str> = option_env!({name:?});");
    }
    for file in inputs {
        if file.is_file()
            && let Some(path) = file.to_str()
        {
            code += &format!("const _: &[u8] = include_bytes!({path:?});");
        }
    }
    // An empty expansion fails the caller's compilation.
    format!("{{ {code} {version:?} }}").parse().unwrap_or_default()
}

/// The description of the commit in `root`, which may be empty, and the files that change with it.
fn read_commit(root: &Path) -> (String, Vec<PathBuf>) {
    // An archive may be unpacked inside another repository.
    if !root.join(".git").exists() {
        let file = root.join(ARCHIVED_COMMIT);
        return (std::fs::read_to_string(&file).unwrap_or_default(), vec![file]);
    }

    let mut names = vec![
        "HEAD".to_owned(),
        "logs/HEAD".to_owned(),
        "reftable/tables.list".to_owned(),
    ];
    names.extend(git(root, &["symbolic-ref", "--quiet", "HEAD"]));
    let mut inputs = Vec::new();
    for name in names {
        inputs.extend(git(root, &["rev-parse", "--git-path", &name]).map(|path| root.join(path)));
    }
    let commit = git(
        root,
        &["log", "-1", "--no-show-signature", "--decorate=short", COMMIT_FORMAT],
    );
    (commit.unwrap_or_default(), inputs)
}

/// What Git prints, if it is installed and succeeds.
fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("-C").arg(root).args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

/// A version between `release` and the next one. `None` if `commit` is unknown or is that release, and for a prerelease.
fn development_version(release: &str, commit: &str) -> Option<String> {
    let mut fields = commit.trim().splitn(3, ' ');
    let time: u64 = fields.next()?.parse().ok()?;
    let hash = fields.next()?.get(..8)?;
    let tag = format!("tag: v{release}");
    let is_tagged = fields.next().unwrap_or_default().split(", ").any(|name| name == tag);
    if is_tagged || release.contains('-') {
        return None;
    }
    let (major_and_minor, patch) = release.rsplit_once('.')?;
    let next_patch = patch.parse::<u64>().ok()? + 1;
    Some(format!("{major_and_minor}.{next_patch}-dev.{time}.g{hash}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commit_after_a_release_is_a_prerelease_of_the_next_patch() {
        for names in ["", " HEAD -> main", " tag: v0.1.0-rc.1\n"] {
            let version = development_version("0.1.0", &format!("1798748416 65c5b711aa{names}"));
            assert_eq!(version.as_deref(), Some("0.1.1-dev.1798748416.g65c5b711"));
        }
    }

    #[test]
    fn tagged_or_unknown_commit_has_no_development_version() {
        for commit in ["1 65c5b711aa HEAD, tag: v0.1.0, main", "", "%ct %H %D"] {
            assert_eq!(development_version("0.1.0", commit), None, "{commit}");
        }
    }
}
