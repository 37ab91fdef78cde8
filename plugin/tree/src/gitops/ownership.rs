//! Decides which of the sources that Flux and Argo CD objects name are the repository that is being read.
//!
//! A Git remote and Flux's bootstrap source identify it, if some of their paths exist. Without either, the source with
//! the most existing paths does. The other sources are judged by their URLs and paths.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::files::Files;

/// With this many paths that exist only for it, a source is this repository under another URL, such as a mirror.
const PATHS_OF_MIRROR: usize = 3;

/// A path that a Flux or Argo CD object names.
pub(crate) struct DeclaredPath {
    /// The name or URL of the repository that it is in.
    pub(crate) source: String,
    pub(crate) path: String,
    /// The file that names it.
    pub(crate) file: PathBuf,
}

/// What the files say about one source of Flux.
#[derive(Default)]
pub(super) struct NamedSource {
    pub(super) urls: BTreeSet<String>,
    /// Whether Flux was bootstrapped from it.
    pub(super) is_bootstrap: bool,
    /// Whether it is an artifact, which may have been made of any directory.
    pub(super) is_artifact: bool,
    /// Its paths, each with the file that names it.
    pub(super) paths: Vec<(String, PathBuf)>,
}

/// Whether a source is this repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ownership {
    Own,
    /// Only some of its paths suggest that.
    Guessed,
    /// No source has a path that exists.
    Undecided,
    Other,
}

/// What is known about one source.
#[derive(Default)]
struct Evidence {
    /// The [identities](identity) of its URLs.
    urls: BTreeSet<String>,
    is_bootstrap: bool,
    /// The directory that its paths begin at, if that isn't the repository's top.
    base: Option<PathBuf>,
    existing: BTreeSet<PathBuf>,
    missing: BTreeSet<String>,
    /// The files that name its paths.
    referrers: BTreeSet<PathBuf>,
}

/// The sources of one tree.
pub(super) struct Sources {
    /// The directory that paths begin at.
    pub(super) base: PathBuf,
    /// By the [`identity`] of the source.
    evidence: BTreeMap<String, Evidence>,
    /// The sources that identify this repository.
    anchors: BTreeSet<String>,
    /// The identities of their URLs, and of the Git remotes.
    own_urls: BTreeSet<String>,
    /// Their paths.
    own_paths: BTreeSet<PathBuf>,
}

/// Whether `path` names the top of a repository, which exists in every repository.
pub(super) fn is_top(path: &str) -> bool {
    path.trim_matches(['.', '/']).is_empty()
}

/// The part of a repository's URL that is the same for HTTPS and SSH: `NAME/OWNER`.
fn identity(source: &str) -> String {
    let url = source.trim_end_matches('/').trim_end_matches(".git");
    let parts: Vec<&str> = url.rsplit(['/', ':']).take(2).collect();
    parts.join("/").to_lowercase()
}

/// The identity of `source`, if that is a URL without variables.
fn url_identity(source: &str) -> Option<String> {
    let identity = identity(source);
    (identity.contains('/') && !identity.contains(['$', '{', '}'])).then_some(identity)
}

/// Whether two of these URLs differ at most in their owner and host, as those of a fork do.
fn have_same_name(first: &BTreeSet<String>, second: &BTreeSet<String>) -> bool {
    let names: BTreeSet<_> = first.iter().map(|url| url.split('/').next()).collect();
    second.iter().any(|url| names.contains(&url.split('/').next()))
}

fn existing_path(files: &Files, base: &Path, path: &str) -> Option<PathBuf> {
    if is_top(path) {
        return None;
    }
    files.resolve(base, path.trim_start_matches('/')).ok()
}

/// The directory at or above the named one in which most of `paths` exist.
fn likely_top(files: &Files, paths: &[&str]) -> PathBuf {
    let mut top = files.directory.as_path();
    let mut most = 1;
    let ancestors = files.directory.ancestors();
    for candidate in ancestors.take_while(|ancestor| ancestor.starts_with(&files.root)) {
        let existing = paths.iter().filter_map(|path| existing_path(files, candidate, path));
        let count = existing.count();
        // In a tie, the higher directory wins.
        if count >= most {
            top = candidate;
            most = count;
        }
    }
    top.to_path_buf()
}

/// The directory below or above `top` that the paths of `source` begin at. It is a parent of the files that name them.
fn other_base(files: &Files, top: &Path, source: &NamedSource) -> Option<PathBuf> {
    let paths_at_top = source
        .paths
        .iter()
        .filter_map(|(path, _)| existing_path(files, top, path));
    let count_at_top = paths_at_top.count();
    if count_at_top == source.paths.len() || (count_at_top > 0 && !source.is_artifact) {
        return None;
    }

    let mut counts: BTreeMap<&Path, usize> = BTreeMap::new();
    for (path, file) in &source.paths {
        for parent in file.ancestors().skip(1) {
            if parent.starts_with(&files.root) && existing_path(files, parent, path).is_some() {
                *counts.entry(parent).or_default() += 1;
            }
        }
    }
    let (base, count) = counts.into_iter().rev().max_by_key(|(_, count)| *count)?;
    (count > count_at_top).then(|| base.to_path_buf())
}

impl Evidence {
    fn add_path(&mut self, files: &Files, top: &Path, path: &str, referrer: &Path) {
        self.referrers.insert(referrer.to_path_buf());
        if let Some(found) = existing_path(files, self.base.as_deref().unwrap_or(top), path) {
            self.existing.insert(found);
        } else if !is_top(path) {
            self.missing.insert(path.to_owned());
        }
    }

    /// Whether none of its paths exists, although it has some.
    fn is_absent(&self) -> bool {
        self.existing.is_empty() && !self.missing.is_empty()
    }
}

/// The sources that identify this repository. `remotes` are the identities of its Git remotes.
fn find_anchors(evidence: &BTreeMap<String, Evidence>, remotes: &BTreeSet<String>) -> BTreeSet<String> {
    let is_remote = |source: &Evidence| !source.urls.is_disjoint(remotes) && !source.is_absent();
    let has_remote = evidence
        .values()
        .any(|source| is_remote(source) && !source.existing.is_empty());
    let most = evidence.values().map(|source| source.existing.len()).max();

    let mut identified = BTreeSet::new();
    let mut likeliest = BTreeSet::new();
    for (key, source) in evidence {
        let is_elsewhere = has_remote && !source.urls.is_empty() && !have_same_name(&source.urls, remotes);
        let is_bootstrap = source.is_bootstrap && !source.is_absent() && !is_elsewhere;
        if is_bootstrap || (is_remote(source) && !source.existing.is_empty()) {
            identified.insert(key.clone());
        }
        if !source.existing.is_empty() && Some(source.existing.len()) == most {
            likeliest.insert(key.clone());
        }
    }
    if identified.is_empty() { likeliest } else { identified }
}

impl Sources {
    /// Judges the sources of Argo CD's `paths`, and Flux's `named` sources.
    pub(super) fn new(files: &Files, paths: &[DeclaredPath], named: &BTreeMap<String, NamedSource>) -> Self {
        let mut all_paths: Vec<&str> = paths.iter().map(|declared| declared.path.as_str()).collect();
        for source in named.values() {
            all_paths.extend(source.paths.iter().map(|(path, _)| path.as_str()));
        }
        let base = likely_top(files, &all_paths);

        let mut evidence: BTreeMap<String, Evidence> = BTreeMap::new();
        for DeclaredPath { source, path, file } in paths {
            let entry = evidence.entry(identity(source)).or_default();
            entry.urls.extend(url_identity(source));
            entry.add_path(files, &base, path, file);
        }
        for (name, source) in named {
            let entry = evidence.entry(identity(name)).or_default();
            entry
                .urls
                .extend(source.urls.iter().filter_map(|url| url_identity(url)));
            entry.is_bootstrap = source.is_bootstrap && !source.paths.is_empty();
            entry.base = other_base(files, &base, source);
            for (path, file) in &source.paths {
                entry.add_path(files, &base, path, file);
            }
        }

        let mut own_urls = files.remotes().iter().filter_map(|url| url_identity(url)).collect();
        let anchors = find_anchors(&evidence, &own_urls);
        let mut own_paths = BTreeSet::new();
        for anchor in anchors.iter().filter_map(|key| evidence.get(key)) {
            own_urls.extend(anchor.urls.iter().cloned());
            own_paths.extend(anchor.existing.iter().cloned());
        }
        Self {
            base,
            evidence,
            anchors,
            own_urls,
            own_paths,
        }
    }

    /// Whether most paths of the sources that identify this repository exist.
    pub(super) fn is_confirmed(&self) -> bool {
        let anchors = self.anchors.iter().filter_map(|key| self.evidence.get(key));
        self.own_paths.len() > anchors.map(|anchor| anchor.missing.len()).sum()
    }

    /// The directory that the paths of `source` begin at.
    pub(super) fn base_of(&self, source: &str) -> &Path {
        let evidence = self.evidence.get(&identity(source));
        evidence.and_then(|source| source.base.as_deref()).unwrap_or(&self.base)
    }

    /// Whether a path that the files write for `source` exists, and so shows where its paths begin.
    pub(super) fn has_known_base(&self, source: &str) -> bool {
        let evidence = self.evidence.get(&identity(source));
        evidence.is_some_and(|source| !source.existing.is_empty())
    }

    /// Whether `directory` has an object that deploys from an anchor, as the entry directory of a cluster does.
    fn has_referrer_of_anchor(&self, directory: &Path) -> bool {
        let anchors = self.anchors.iter().filter_map(|key| self.evidence.get(key));
        let mut referrers = anchors.flat_map(|anchor| &anchor.referrers);
        referrers.any(|file| file.starts_with(directory))
    }

    /// Whether `source`, a URL or the kind and name of a Flux source, is this repository.
    pub(super) fn ownership(&self, source: &str) -> Ownership {
        let key = identity(source);
        let evidence = self.evidence.get(&key);
        let urls = match evidence {
            Some(evidence) => evidence.urls.clone(),
            None => BTreeSet::from_iter(url_identity(source)),
        };
        if self.anchors.contains(&key) || !urls.is_disjoint(&self.own_urls) {
            return Ownership::Own;
        }

        let urls_differ = !urls.is_empty() && !self.own_urls.is_empty();
        let has_other_url = urls_differ && !have_same_name(&urls, &self.own_urls);
        if let Some(evidence) = evidence
            && !self.anchors.is_empty()
        {
            // A path that an anchor deploys too is no sign, since many repositories have `./apps`.
            let mut paths = evidence.existing.difference(&self.own_paths);
            let count = paths.clone().count();
            if count >= PATHS_OF_MIRROR && count > evidence.missing.len() {
                return Ownership::Own;
            }
            // Nor is the entry directory, which a second repository with the same layout has too.
            if paths.all(|path| urls_differ && self.has_referrer_of_anchor(path)) {
                return Ownership::Other;
            }
        }
        if self.anchors.is_empty() && !has_other_url {
            Ownership::Undecided
        } else if has_other_url && (evidence.is_some() || !self.anchors.is_empty()) {
            Ownership::Other
        } else {
            Ownership::Guessed
        }
    }
}
