//! The files that Flux leaves out of a source: by default, by `.sourceignore`, and by the source's `spec.ignore`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::files::Files;

/// The memory of one compiled pattern, for each byte of its text.
const PATTERN_BYTES: usize = 1000;

/// The directories and YAML files that Flux leaves out by default.
const IGNORED_NAMES: [&str; 12] = [
    ".github",
    ".circleci",
    ".travis.yml",
    ".gitlab-ci.yml",
    "appveyor.yml",
    ".drone.yml",
    "cloudbuild.yaml",
    "codeship-services.yml",
    "codeship-steps.yml",
    ".goreleaser.yml",
    ".sops.yaml",
    ".flux.yaml",
];

/// One matcher for each line. Unlike in Git, the last line that matches a file or any of its parents decides.
type Patterns = Rc<[Gitignore]>;

/// The ignore rules of one tree.
#[derive(Default)]
pub(crate) struct SourceIgnores {
    /// The `.sourceignore` of each directory.
    of_directories: RefCell<BTreeMap<PathBuf, Patterns>>,
    /// Each `spec.ignore`, by the top of its source and its text.
    of_sources: RefCell<BTreeMap<(PathBuf, String), Patterns>>,
}

fn compile(files: &Files, directory: &Path, text: &str) -> Patterns {
    files.budget.spend_bytes(text.len().saturating_mul(PATTERN_BYTES));
    let mut patterns = Vec::new();
    for line in text.lines() {
        if files.budget.is_spent() {
            break;
        }
        let mut builder = GitignoreBuilder::new(directory);
        // An invalid pattern matches nothing.
        if builder.add_line(None, line).is_ok() {
            patterns.extend(builder.build());
        }
    }
    patterns.into()
}

impl SourceIgnores {
    /// Whether the source with the top `base` and the `spec.ignore` of `rules` lacks `path`.
    pub(crate) fn is_ignored(&self, files: &Files, base: &Path, rules: &str, path: &Path) -> bool {
        let Ok(below) = path.strip_prefix(base) else {
            return false;
        };
        if below.iter().any(|step| IGNORED_NAMES.iter().any(|name| step == *name)) {
            return true;
        }

        // The rules of the source take precedence, and then those of the innermost directory.
        let mut all = vec![self.of_source(files, base, rules)];
        for directory in path.ancestors().skip(1).take_while(|parent| parent.starts_with(base)) {
            all.push(self.of_directory(files, directory));
        }
        for pattern in all.iter().flat_map(|patterns| patterns.iter().rev()) {
            let found = pattern.matched_path_or_any_parents(path, false);
            if !found.is_none() {
                return found.is_ignore();
            }
        }
        false
    }

    fn of_source(&self, files: &Files, base: &Path, rules: &str) -> Patterns {
        let mut known = self.of_sources.borrow_mut();
        let entry = known.entry((base.to_path_buf(), rules.to_owned()));
        Rc::clone(entry.or_insert_with(|| compile(files, base, rules)))
    }

    /// A file that can't be read has no patterns, so more is checked, not less.
    fn of_directory(&self, files: &Files, directory: &Path) -> Patterns {
        let read = || {
            let bytes = files.bytes(&directory.join(".sourceignore")).unwrap_or_default();
            compile(files, directory, &String::from_utf8_lossy(&bytes))
        };
        let mut known = self.of_directories.borrow_mut();
        Rc::clone(known.entry(directory.to_path_buf()).or_insert_with(read))
    }
}
