//! Lists a directory without the files that Git ignores. As in Git, an ignore file that is a link isn't read.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::budget::RenderBudget;
use crate::input::{self, DirectoryEntry};

/// The memory of compiled patterns, for each byte of their text.
const PATTERN_BYTES: usize = 200;

/// The ignore files that apply in a directory, the outermost first.
type Rules = Vec<Arc<Gitignore>>;

/// The ignore files of one tree.
#[derive(Default)]
pub(super) struct Ignores {
    /// The patterns in each file that was read.
    read: RefCell<BTreeMap<PathBuf, Arc<Gitignore>>>,
    /// The directories that couldn't be listed, each with the reason.
    unlisted: RefCell<BTreeMap<PathBuf, String>>,
}

/// Whether `name` in `directory` is a regular file, and no step to it is a link.
fn is_plain_file(directory: &Path, name: &str) -> bool {
    let mut path = directory.to_path_buf();
    for step in name.split('/') {
        path.push(step);
        if path.is_symlink() {
            return false;
        }
    }
    path.is_file()
}

fn is_ignored(rules: &Rules, path: &Path, is_directory: bool) -> bool {
    for patterns in rules.iter().rev() {
        let found = patterns.matched(path, is_directory);
        if !found.is_none() {
            return found.is_ignore();
        }
    }
    false
}

impl Ignores {
    /// The files in `directory` and below that aren't hidden or ignored, sorted. `root` is the top of the tree.
    pub(super) fn files_below(&self, directory: &Path, root: &Path, budget: &RenderBudget) -> Vec<PathBuf> {
        if directory.is_file() {
            return vec![directory.to_path_buf()];
        }

        let mut found = Vec::new();
        let mut unvisited = vec![(directory.to_path_buf(), self.rules_above(directory, root, budget))];
        while let Some((directory, mut rules)) = unvisited.pop() {
            self.enter(&directory, &mut rules, budget);
            for DirectoryEntry { path, is_directory } in self.entries(directory) {
                if budget.is_spent() {
                    return Vec::new();
                }
                if is_ignored(&rules, &path, is_directory) {
                    continue;
                }
                if is_directory {
                    unvisited.push((path, rules.clone()));
                } else if path.is_file() {
                    found.push(path);
                }
            }
        }
        found.sort();
        found
    }

    /// The entries of `directory`. If it can't be listed, that is recorded.
    fn entries(&self, directory: PathBuf) -> Vec<DirectoryEntry> {
        match input::visible_entries(&directory) {
            Ok(entries) => entries,
            Err(error) => {
                self.unlisted.borrow_mut().insert(directory, error.to_string());
                Vec::new()
            }
        }
    }

    /// The directories that couldn't be listed so far, each with the reason.
    pub(super) fn unlisted_directories(&self) -> BTreeMap<PathBuf, String> {
        self.unlisted.borrow().clone()
    }

    /// The ignore files in the parents of `directory`, up to `root`.
    fn rules_above(&self, directory: &Path, root: &Path, budget: &RenderBudget) -> Rules {
        let mut rules = Rules::new();
        // Without a repository, the .gitignore of some parent directory has nothing to do with the tree.
        if !root.join(".git").exists() {
            return rules;
        }
        let ancestors = directory.ancestors().skip(1);
        let parents: Vec<&Path> = ancestors.take_while(|parent| parent.starts_with(root)).collect();
        for parent in parents.into_iter().rev() {
            self.enter(parent, &mut rules, budget);
        }
        rules
    }

    /// Adds the ignore files of `directory` to `rules`. A nested repository has only its own.
    fn enter(&self, directory: &Path, rules: &mut Rules, budget: &RenderBudget) {
        if directory.join(".git").exists() {
            rules.clear();
            rules.extend(self.patterns(directory, ".git/info/exclude", budget));
        }
        rules.extend(self.patterns(directory, ".gitignore", budget));
    }

    /// The patterns in the file `name` of `directory`. A file that can't be read has none, so more is checked, not less.
    pub(super) fn patterns(&self, directory: &Path, name: &str, budget: &RenderBudget) -> Option<Arc<Gitignore>> {
        let path = directory.join(name);
        if let Some(known) = self.read.borrow().get(&path) {
            return Some(Arc::clone(known));
        }
        if !is_plain_file(directory, name) {
            return None;
        }

        let bytes = input::read_bytes(&path).ok()?;
        budget.spend_bytes(bytes.len().saturating_mul(PATTERN_BYTES));
        if budget.is_spent() {
            return None;
        }

        let mut builder = GitignoreBuilder::new(directory);
        for line in String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').lines() {
            // An invalid pattern matches nothing.
            let _ = builder.add_line(None, line);
        }
        let patterns = Arc::new(builder.build().ok()?);
        self.read.borrow_mut().insert(path, Arc::clone(&patterns));
        Some(patterns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::budget::TIME;

    #[test]
    fn directory_that_cannot_be_listed_is_recorded_with_the_reason() {
        let root = tempfile::tempdir().unwrap();
        let gone = root.path().join("gone");
        let ignores = Ignores::default();
        let found = ignores.files_below(&gone, root.path(), &RenderBudget::new(TIME));
        assert!(found.is_empty(), "{found:?}");
        let expected = BTreeMap::from([(gone, "no such file or directory".to_owned())]);
        assert_eq!(ignores.unlisted_directories(), expected);
    }
}
