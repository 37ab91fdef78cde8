//! Lists a directory without the files that Git ignores. As in Git, an ignore file that is a link isn't read.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_plugin_input::input::{self, DirectoryEntry, ReadError};
use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::budget::RenderBudget;

/// The memory of compiled patterns, for each byte of their text.
const PATTERN_BYTES: usize = 200;

/// The ignore files that apply in a directory, the outermost first.
type Rules = Vec<Arc<Gitignore>>;

/// Lists one directory.
pub(crate) type Listing = fn(&Path) -> Result<Vec<DirectoryEntry>, ReadError>;

/// The ignore files of one tree.
#[derive(Default)]
pub(crate) struct Ignores {
    /// The patterns in each file that was read.
    read: RefCell<BTreeMap<PathBuf, Arc<Gitignore>>>,
}

/// Whether `name` in `directory` is a regular file, and no step to it is a link.
pub(crate) fn is_plain_file(directory: &Path, name: &str) -> bool {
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
    /// The files in `directory` and below that `list` finds and Git doesn't ignore, sorted. `root` is the top of the tree.
    pub(crate) fn files_below(
        &self,
        directory: &Path,
        root: &Path,
        list: Listing,
        budget: &RenderBudget,
    ) -> Vec<PathBuf> {
        if directory.is_file() {
            return vec![directory.to_path_buf()];
        }

        let mut found = Vec::new();
        let mut unvisited = vec![(directory.to_path_buf(), self.rules_above(directory, root, budget))];
        while let Some((directory, mut rules)) = unvisited.pop() {
            self.enter(&directory, &mut rules, budget);
            // The inventory reports a directory that can't be listed.
            for DirectoryEntry { path, is_directory } in list(&directory).unwrap_or_default() {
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

    /// Whether Git ignores `path`, or a directory between it and `start`.
    pub(crate) fn matches(&self, path: &Path, start: &Path, root: &Path, budget: &RenderBudget) -> bool {
        let Ok(below) = path.strip_prefix(start) else {
            return false;
        };
        let mut rules = self.rules_above(start, root, budget);
        let mut current = start.to_path_buf();
        for step in below {
            self.enter(&current, &mut rules, budget);
            current.push(step);
            if is_ignored(&rules, &current, current != path || current.is_dir()) {
                return true;
            }
        }
        false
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
    pub(crate) fn patterns(&self, directory: &Path, name: &str, budget: &RenderBudget) -> Option<Arc<Gitignore>> {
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
