//! Finds the files that differ between two revisions in a way that their comparison can't show.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_preview::report::UncomparedFiles;

use super::FileCoverage;
use super::format::Format;
use super::outcome::ChartUse;
use super::reason::Reason;
use super::reconcile::Entry;
use super::search::SearchedFile;
use crate::revision::{GapKind, RevisionGap};

/// What the files are compared with.
pub enum ComparedWith {
    /// Another directory.
    Directory,
    /// A Git revision, and what its copy lacks.
    Revision(Vec<RevisionGap>),
}

/// One file in one revision.
#[derive(Clone, Copy)]
struct Version<'l> {
    inventory: &'l FileCoverage,
    path: &'l Path,
    file: &'l SearchedFile,
}

/// Why a change wasn't compared, and whether it may be to a Route or a policy.
type Doubt = (String, bool);

/// The changes from `old` to `new` that weren't compared. Those that may be to Routes or policies come first.
pub fn uncompared(old: &FileCoverage, new: &FileCoverage, earlier: &ComparedWith) -> Vec<UncomparedFiles> {
    let old_files = versions(old, earlier);
    let new_files = versions(new, earlier);
    let mut groups: BTreeMap<Doubt, BTreeSet<String>> = BTreeMap::new();

    let keys: BTreeSet<&PathBuf> = old_files.keys().chain(new_files.keys()).copied().collect();
    for key in keys {
        let before = old_files.get(key).copied();
        let after = new_files.get(key).copied();
        if let Some(doubt) = doubt_about_change(before, after) {
            let name = after.map_or_else(|| key.display().to_string(), |after| after.file.name.clone());
            groups.entry(doubt).or_default().insert(name);
        }
    }

    if let ComparedWith::Revision(gaps) = earlier {
        for gap in gaps {
            let mut searched = old_files.get(&gap.path).into_iter().chain(new_files.get(&gap.path));
            if searched.any(|version| version.may_have_objects()) || old.depends_on(gap) || new.depends_on(gap) {
                let name = gap.path.display().to_string();
                groups.entry((gap.kind.to_string(), true)).or_default().insert(name);
            }
        }
    }

    let changed_remote = old.outcome.remote.symmetric_difference(&new.outcome.remote);
    for url in changed_remote {
        groups
            .entry(("not in this tree".to_owned(), false))
            .or_default()
            .insert(url.clone());
    }

    let mut uncompared = Vec::new();
    for ((reason, may_have_routes), files) in groups {
        uncompared.push(UncomparedFiles {
            reason,
            may_have_routes,
            files: Vec::from_iter(files),
        });
    }
    uncompared.sort_by_key(|group| !group.may_have_routes);
    uncompared
}

/// The files of `inventory`, by a path that is the same in the other revision.
fn versions<'l>(inventory: &'l FileCoverage, earlier: &ComparedWith) -> BTreeMap<&'l PathBuf, Version<'l>> {
    let mut versions = BTreeMap::new();
    for (path, file) in &inventory.inventory.files {
        let key = match (earlier, &file.from_directory) {
            (ComparedWith::Directory, Some(from_directory)) => from_directory,
            _ => &file.from_root,
        };
        versions.insert(key, Version { inventory, path, file });
    }
    versions
}

/// The doubt about a file that is `before` in one revision and `after` in the next.
fn doubt_about_change(before: Option<Version<'_>>, after: Option<Version<'_>>) -> Option<Doubt> {
    match (before, after) {
        (Some(before), Some(after)) if before.file.digest == after.file.digest => None,
        // No revision has such a file. The commits of a submodule are compared when the revision is written.
        (None, Some(only)) | (Some(only), None) if only.is_local() => None,
        _ => {
            let doubts = before.into_iter().chain(after).filter_map(Version::doubt);
            doubts.max_by_key(|(_, may_have_routes)| *may_have_routes)
        }
    }
}

impl Version<'_> {
    /// Whether it says more about this copy of the repository than about its revision.
    fn is_local(self) -> bool {
        let is_unsearched_directory = self.file.is_unknown() && !self.file.format.is_for_objects();
        self.file.obstacle == Some(Reason::Ignored) || is_unsearched_directory
    }

    /// Whether another version of it may have objects that the loader reads or lists.
    fn may_have_objects(self) -> bool {
        match self.file.obstacle {
            Some(Reason::Excluded) => false,
            Some(Reason::Hidden | Reason::Ignored) => !self.file.mentions.is_empty(),
            _ => self.file.format.is_for_objects() || !self.file.mentions.is_empty(),
        }
    }

    /// Why a change of it isn't understood.
    fn doubt(self) -> Option<Doubt> {
        let Self { inventory, path, file } = self;
        if let Some(Entry { reason, .. }) = inventory.entries.get(path) {
            let is_known_to_be_harmless =
                *reason == Reason::Excluded || (file.mentions.is_empty() && !file.is_unknown());
            return (*reason != Reason::OffInReleases).then(|| (reason.to_string(), !is_known_to_be_harmless));
        }
        if file.obstacle.is_some() {
            return None;
        }
        if let Some(doubt) = self.doubt_as_input() {
            return Some(doubt);
        }
        if inventory.outcome.chart_use(path) == Some(ChartUse::Failed) {
            return Some((Reason::ChartFails.to_string(), !file.mentions.is_empty()));
        }
        if file.has_foreign_policy {
            return Some(("the policies of other controllers aren't judged".to_owned(), false));
        }
        let why = inventory.outcome.partial_inputs.get(path)?;
        Some((why.to_string(), false))
    }

    /// The doubt if it may be an input of a file that wasn't checked.
    fn doubt_as_input(self) -> Option<Doubt> {
        let Self { inventory, path, file } = self;
        if inventory.outcome.sources.contains(path) {
            return None;
        }
        let name = path.file_name()?.to_string_lossy();
        let mut doubt = None;
        for (other, entry) in inventory
            .unchecked()
            .filter(|(_, entry)| entry.reason.may_be_deployed())
        {
            let is_imported = other.imports.contains(&*name);
            // The values of a helmfile's releases have a mention themselves if they matter.
            if is_imported && other.format != Format::Helmfile {
                return Some((entry.reason.to_string(), true));
            }
            let is_same_language = other.format == file.format && file.format.is_configuration_language();
            let is_build = entry.reason == Reason::BuildFails && name.starts_with("kustomization.");
            if is_imported || is_same_language || is_build {
                doubt = Some((entry.reason.to_string(), false));
            }
        }
        doubt
    }
}

impl FileCoverage {
    /// Whether the loader would have read what `gap` lacks.
    fn depends_on(&self, gap: &RevisionGap) -> bool {
        let inventory = &self.inventory;
        let is_searched = inventory
            .directories
            .iter()
            .any(|directory| gap.path.starts_with(inventory.relative(directory)));
        if is_searched && gap.kind == GapKind::Submodule {
            return true;
        }
        let is_unseen_manifest = !is_searched && Format::of(&gap.path).is_some_and(Format::is_for_objects);
        let mut read = self
            .outcome
            .used
            .iter()
            .chain(&self.outcome.inputs)
            .chain(&self.outcome.sources);
        read.any(|path| {
            let path = inventory.relative(path);
            let is_beside = gap.path.starts_with(&path) || gap.path.parent() == path.parent();
            path.starts_with(&gap.path) || (is_unseen_manifest && is_beside)
        })
    }
}
