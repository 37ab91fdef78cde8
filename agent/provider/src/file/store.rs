//! The objects of each file, and their merged set.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_api::any_object::AnyObject;
use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_resources::Resources;
use gateway_resources::decode::{self, DecodedFile, DecodedObject, ManifestFinding};
use imbl::OrdMap;

use crate::{LoadedObjects, ObjectIdentity, Origin};

/// How long an object must be missing from its file, or the file itself, before the object is removed. This allows for
/// a second write, or for a file that is deleted and recreated.
pub(super) const REMOVAL_DELAY: Duration = Duration::from_secs(1);

/// The objects of all files. Unchanged objects keep their allocation, so that translation can compare them by pointer.
#[derive(Debug)]
pub(super) struct FileStore {
    files: BTreeMap<PathBuf, FileState>,
    /// The files that define each object, in order of precedence: a file that has it now before one that only had it,
    /// then the last by path, as if they were applied in turn.
    definers: BTreeMap<ObjectIdentity, Vec<Definer>>,
    /// The objects that several files define.
    contested: BTreeSet<ObjectIdentity>,
    resources: Resources,
    origins: OrdMap<ObjectIdentity, Origin>,
    /// The kinds of objects for extension servers.
    extension_kinds: Vec<GroupVersionKind>,
    /// When the first file was read. Just after that, a file that is being written may still lack objects an earlier
    /// agent had.
    began: Instant,
    /// How often an object of the merged set was added or changed.
    edits: u64,
}

/// Whether the object is no longer in the file.
type IsStale = bool;

/// A file that defines an object. Nearly all objects have one, so they are kept in a sorted list and not in a tree.
type Definer = (IsStale, Reverse<Arc<Path>>);

/// The result of reading one file.
#[derive(Debug, Default)]
struct FileState {
    /// The hash of the file's content; `None` if it couldn't be read.
    content: Option<u128>,
    objects: BTreeMap<ObjectIdentity, FileObject>,
    errors: Vec<ManifestFinding>,
    warnings: Vec<ManifestFinding>,
    /// Whether the file was ever read without an error.
    was_valid: bool,
    /// Whether the file is no longer there, and since when.
    gone: Option<Instant>,
}

/// One object of a file.
#[derive(Clone, Debug)]
struct FileObject {
    object: AnyObject,
    line: usize,
    presence: Presence,
    /// The validation errors with which a cluster would reject it.
    validation_errors: Vec<ManifestFinding>,
}

/// Whether an object is still in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    /// The file has it.
    Present,
    /// The file is valid and has been without the object since this time.
    Removed(Instant),
    /// The file is broken or empty, so the object's last version is kept.
    LastValid,
}

/// What one version of a file contains.
struct FileContent {
    objects: BTreeMap<ObjectIdentity, FileObject>,
    errors: Vec<ManifestFinding>,
    warnings: Vec<ManifestFinding>,
}

impl FileObject {
    /// A copy with another presence.
    fn with_presence(&self, presence: Presence) -> Self {
        Self {
            presence,
            ..self.clone()
        }
    }

    /// Whether the merged set is the same with either of the two.
    fn is_equivalent(&self, other: &Self) -> bool {
        self.presence == other.presence && self.line == other.line && self.object == other.object
    }
    const fn is_stale(&self) -> IsStale {
        !matches!(self.presence, Presence::Present)
    }

    fn removal_due(&self) -> Option<Instant> {
        match self.presence {
            Presence::Removed(since) => since.checked_add(REMOVAL_DELAY),
            Presence::Present | Presence::LastValid => None,
        }
    }
}

impl FileStore {
    /// An empty one.
    pub(super) fn new(extension_kinds: Vec<GroupVersionKind>, now: Instant) -> Self {
        Self {
            files: BTreeMap::new(),
            definers: BTreeMap::new(),
            contested: BTreeSet::new(),
            resources: Resources::default(),
            origins: OrdMap::new(),
            extension_kinds,
            began: now,
            edits: 0,
        }
    }

    /// The files that are known.
    pub(super) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.files.keys()
    }

    /// Whether the set is complete: no object that these files once held can be missing.
    pub(super) fn is_complete(&self, now: Instant) -> bool {
        self.began.checked_add(REMOVAL_DELAY).is_none_or(|at| at <= now)
            && self.files.values().all(|file| file.was_valid)
    }

    /// When the next rescan is due, even without an event.
    pub(super) fn rescan_at(&self, now: Instant) -> Option<Instant> {
        let start = self.began.checked_add(REMOVAL_DELAY);
        // An overdue file was skipped because it is being written.
        self.files
            .values()
            .filter_map(FileState::rescan_at)
            .chain(start)
            .filter(|at| *at > now)
            .min()
    }

    /// How often an object of the merged set was added or changed.
    pub(super) const fn edits(&self) -> u64 {
        self.edits
    }

    /// When the last of the objects that have left all files is removed.
    pub(super) fn last_removal(&self) -> Option<Instant> {
        let objects = self.files.values().flat_map(|file| &file.objects);
        let stale = objects.filter(|(_, entry)| entry.is_stale());
        stale
            .filter_map(|(identity, _)| self.effective_definition(identity)?.1.removal_due())
            .max()
    }

    /// Whether the file at `path` is due for a reread even though it looks unchanged.
    pub(super) fn is_due(&self, path: &Path, now: Instant) -> bool {
        self.files
            .get(path)
            .and_then(FileState::rescan_at)
            .is_some_and(|at| at <= now)
    }

    /// Whether the file at `path` was ever read.
    pub(super) fn knows(&self, path: &Path) -> bool {
        self.files.contains_key(path)
    }

    /// Whether the file at `path` is valid and all its objects are used as written.
    pub(super) fn is_valid(&self, path: &Path) -> bool {
        let Some(file) = self.files.get(path) else {
            return false;
        };
        let is_as_written =
            |entry: &FileObject| entry.presence != Presence::LastValid && entry.validation_errors.is_empty();
        file.errors.is_empty() && file.objects.values().all(is_as_written)
    }

    /// Loads what an earlier agent read from `path`, before the file is first read. Objects that the file no longer has
    /// are then removed at once, unless it is broken or empty.
    pub(super) fn load_last_valid(&mut self, path: &Path, earlier: &[u8], now: Instant) {
        let mut objects = FileContent::new(path, self.decode(path, earlier)).objects;
        let removed_at = now.checked_sub(REMOVAL_DELAY).unwrap_or(now);
        for entry in objects.values_mut() {
            entry.presence = Presence::Removed(removed_at);
        }
        let file = FileState {
            objects,
            was_valid: true,
            ..FileState::default()
        };
        self.replace(path, &BTreeMap::new(), file);
    }

    fn decode(&self, path: &Path, bytes: &[u8]) -> DecodedFile {
        decode::bytes(&path.display().to_string(), bytes).with_extension_kinds(&self.extension_kinds)
    }

    /// Records the current content of `path`, or its read error. Returns whether anything changed.
    pub(super) fn read(&mut self, path: &Path, content: Result<&[u8], String>, now: Instant) -> bool {
        let known = self.files.get(path);
        match content {
            Ok(bytes) => {
                let hash = xxhash_rust::xxh3::xxh3_128(bytes);
                if known.is_some_and(|file| file.content == Some(hash)) {
                    return self.remove_expired(path, now);
                }
                let decoded = self.decode(path, bytes);
                let is_blank = bytes.trim_ascii().is_empty();
                self.update(path, decoded, Some(hash), is_blank, now);
            }
            Err(error) => {
                let decoded = unreadable(path.display().to_string(), error);
                if known.is_some_and(|file| file.content.is_none() && file.errors == decoded.errors) {
                    return self.remove_expired(path, now);
                }
                self.update(path, decoded, None, false, now);
            }
        }
        true
    }

    /// Stores a new version of the file at `path`. `hash` is `None` if it couldn't be read.
    fn update(&mut self, path: &Path, decoded: DecodedFile, hash: Option<u128>, is_blank: bool, now: Instant) {
        let old = self.files.remove(path).unwrap_or_default();
        let mut content = FileContent::new(path, decoded);
        if content.is_empty() && !old.objects.is_empty() {
            content.errors.push(empty_file_error(path));
        }
        let was_valid = old.was_valid || (content.errors.is_empty() && !is_blank);
        content.reuse_previous_versions(&old.objects);
        content.keep_missing_objects(&old.objects, now);

        let FileContent {
            objects,
            errors,
            warnings,
        } = content;
        let file = FileState {
            content: hash,
            objects,
            errors,
            warnings,
            was_valid,
            gone: None,
        };
        self.replace(path, &old.objects, file);
        self.remove_expired(path, now);
    }

    /// Records that there is no file at `path`. Returns whether anything changed.
    pub(super) fn file_removed(&mut self, path: &Path, now: Instant) -> bool {
        let Some(old) = self.files.remove(path) else {
            return false;
        };
        let since = old.gone.unwrap_or(now);
        if since.checked_add(REMOVAL_DELAY).is_none_or(|at| at <= now) {
            self.replace(path, &old.objects, FileState::default());
            self.files.remove(path);
            return true;
        }
        // The file may come back, so its objects stay until the delay is over.
        let mut objects = BTreeMap::new();
        for (identity, entry) in &old.objects {
            objects.insert(identity.clone(), entry.with_presence(Presence::Removed(since)));
        }
        let file = FileState {
            objects,
            was_valid: true,
            gone: Some(since),
            ..FileState::default()
        };
        self.replace(path, &old.objects, file);
        old.gone.is_none()
    }

    /// Removes the objects that have been missing from a file for long enough, after a reread confirmed it.
    fn remove_expired(&mut self, path: &Path, now: Instant) -> bool {
        if !self.is_due(path, now) {
            return false;
        }
        let Some(mut file) = self.files.remove(path) else {
            return false;
        };
        let old = file.objects.clone();
        file.objects
            .retain(|_, entry| entry.removal_due().is_none_or(|at| at > now));
        self.replace(path, &old, file);
        true
    }

    /// Replaces the entry for `path` with `file`, and updates the merged set.
    fn replace(&mut self, path: &Path, old: &BTreeMap<ObjectIdentity, FileObject>, file: FileState) {
        let changed = self.update_definers(path, old, &file.objects);
        self.files.insert(path.to_owned(), file);

        // The origins of a file's objects share its name.
        let name: Arc<str> = path.display().to_string().into();
        for identity in changed {
            self.merge_object(identity, path, &name);
        }
    }

    /// Updates `definers` for a file whose objects change from `old` to `new`. Returns the objects that differ.
    fn update_definers(
        &mut self,
        path: &Path,
        old: &BTreeMap<ObjectIdentity, FileObject>,
        new: &BTreeMap<ObjectIdentity, FileObject>,
    ) -> BTreeSet<ObjectIdentity> {
        let mut changed = BTreeSet::new();
        for (identity, before) in old {
            if new.get(identity).is_some_and(|after| after.is_equivalent(before)) {
                continue;
            }
            if let Some(definers) = self.definers.get_mut(identity) {
                definers.retain(|(_, Reverse(definer))| **definer != *path);
            }
            changed.insert(identity.clone());
        }

        let shared_path: Arc<Path> = path.into();
        for (identity, entry) in new {
            if old.contains_key(identity) && !changed.contains(identity) {
                continue;
            }
            let definer = (entry.is_stale(), Reverse(Arc::clone(&shared_path)));
            let definers = self
                .definers
                .entry(identity.clone())
                .or_insert_with(|| Vec::with_capacity(1));
            if let Err(position) = definers.binary_search(&definer) {
                definers.insert(position, definer);
            }
            changed.insert(identity.clone());
        }
        changed
    }

    /// Puts the definition that takes precedence into the merged set, or removes the object if there is none.
    /// `changed_name` is the name of the file at `changed_path`.
    fn merge_object(&mut self, identity: ObjectIdentity, changed_path: &Path, changed_name: &Arc<str>) {
        if self.definers.get(&identity).is_some_and(|definers| definers.len() > 1) {
            self.contested.insert(identity.clone());
        } else {
            self.contested.remove(&identity);
        }

        let Some((path, entry)) = self.effective_definition(&identity) else {
            let (kind, key) = &identity;
            self.resources.remove_key(kind, key);
            self.origins.remove(&identity);
            self.definers.remove(&identity);
            return;
        };
        let file = if path == changed_path {
            Arc::clone(changed_name)
        } else {
            path.display().to_string().into()
        };
        let origin = Origin {
            file,
            line: entry.line,
            is_kept: entry.presence == Presence::LastValid,
        };
        let object = entry.object.clone();
        let (kind, key) = &identity;
        if self.resources.get(kind, key).as_ref() != Some(&object) {
            self.edits += 1;
        }
        self.resources.insert(object);
        self.origins.insert(identity, origin);
    }

    /// The file that takes precedence for an object, and the object in it.
    fn effective_definition(&self, identity: &ObjectIdentity) -> Option<(&Path, &FileObject)> {
        let (_, Reverse(path)) = self.definers.get(identity)?.first()?;
        let path: &Path = path;
        Some((path, self.definition(path, identity)?))
    }

    fn definition(&self, path: &Path, identity: &ObjectIdentity) -> Option<&FileObject> {
        self.files.get(path)?.objects.get(identity)
    }

    /// The objects, as they are now.
    pub(super) const fn resources(&self) -> &Resources {
        &self.resources
    }

    /// The current objects, with their origins, errors and warnings.
    pub(super) fn loaded(&self, complete: bool) -> LoadedObjects {
        let mut errors = Vec::new();
        let mut warnings = Vec::new();
        for file in self.files.values() {
            errors.extend_from_slice(&file.errors);
            warnings.extend_from_slice(&file.warnings);
        }
        for identity in &self.contested {
            self.warn_about_duplicates(identity, &mut warnings);
        }

        LoadedObjects {
            resources: Arc::new(self.resources.clone()),
            origins: self.origins.clone(),
            managers: OrdMap::new(),
            errors: errors.into(),
            warnings: warnings.into(),
            earlier: None,
            complete,
        }
    }

    /// Adds a warning for each file that has the object and doesn't take precedence.
    fn warn_about_duplicates(&self, identity: &ObjectIdentity, warnings: &mut Vec<ManifestFinding>) {
        let (Some(origin), Some(definers)) = (self.origins.get(identity), self.definers.get(identity)) else {
            return;
        };
        let place = format!("{}:{}", origin.file, origin.line);
        for (is_stale, Reverse(path)) in definers.iter().skip(1) {
            if !is_stale && let Some(entry) = self.definition(path, identity) {
                warnings.push(overruled(path, entry.line, identity, &place));
            }
        }
    }
}

impl FileState {
    /// When to reread the file in order to remove missing objects.
    fn rescan_at(&self) -> Option<Instant> {
        let gone = self.gone.and_then(|since| since.checked_add(REMOVAL_DELAY));
        self.objects
            .values()
            .filter_map(FileObject::removal_due)
            .chain(gone)
            .min()
    }
}

impl FileContent {
    /// The content of the file at `path`. If it defines an object twice, the last definition applies.
    fn new(path: &Path, decoded: DecodedFile) -> Self {
        // The agent's own configuration is the one it was started with.
        let DecodedFile {
            objects: decoded_objects,
            configurations: _,
            mut warnings,
            errors,
            foreign: _,
        } = decoded;

        let mut objects = BTreeMap::new();
        for decoded in decoded_objects {
            let DecodedObject {
                object,
                line,
                document: _,
                refused: validation_errors,
            } = decoded;
            let identity = (object.kind(), object.key());
            let entry = FileObject {
                object,
                line,
                presence: Presence::Present,
                validation_errors,
            };
            if let Some(earlier) = objects.insert(identity.clone(), entry) {
                let place = format!("{}:{line}", path.display());
                warnings.push(overruled(path, earlier.line, &identity, &place));
            }
        }
        Self {
            objects,
            errors,
            warnings,
        }
    }

    /// Whether the file has no objects, not even invalid or ignored ones.
    fn is_empty(&self) -> bool {
        let has_ignored_object = self
            .warnings
            .iter()
            .any(|warning| warning.ignored_object_name().is_some());
        self.objects.is_empty() && self.errors.is_empty() && !has_ignored_object
    }

    /// Uses the `old` version of each object that is unchanged, or that has become invalid.
    fn reuse_previous_versions(&mut self, old: &BTreeMap<ObjectIdentity, FileObject>) {
        for (identity, entry) in &mut self.objects {
            let Some(before) = old.get(identity) else {
                continue;
            };
            let has_become_invalid = before.validation_errors.is_empty() && !entry.validation_errors.is_empty();
            if has_become_invalid {
                // As in a cluster, an invalid update leaves the previous object in place. Its validation errors are
                // reported as errors of the file instead of as warnings.
                let mut rejections = std::mem::take(&mut entry.validation_errors);
                self.warnings.retain(|warning| !mentions_field(&rejections, warning));
                rejections.retain(|rejection| !self.errors.contains(rejection));
                self.errors.append(&mut rejections);
                *entry = before.with_presence(Presence::LastValid);
            } else if before.object == entry.object {
                // An unchanged object keeps its allocation.
                entry.object = before.object.clone();
            }
        }
    }

    /// Adds the `old` objects that this version lacks. They are marked as removed, unless an error or an ignored
    /// document may hide them.
    fn keep_missing_objects(&mut self, old: &BTreeMap<ObjectIdentity, FileObject>, now: Instant) {
        for (identity, before) in old {
            if self.objects.contains_key(identity) {
                continue;
            }
            let (_, key) = identity;
            let may_be_hidden =
                !self.errors.is_empty() || self.warnings.iter().any(|warning| warning.ignores_object(key));
            let presence = match before.presence {
                _ if may_be_hidden => Presence::LastValid,
                Presence::Removed(since) => Presence::Removed(since),
                Presence::Present | Presence::LastValid => Presence::Removed(now),
            };
            self.objects.insert(identity.clone(), before.with_presence(presence));
        }
    }
}

/// Whether one of `findings` is about the same field of the same object as `other`.
fn mentions_field(findings: &[ManifestFinding], other: &ManifestFinding) -> bool {
    findings
        .iter()
        .any(|finding| finding.object == other.object && finding.path == other.path)
}

/// The error for a file that had objects and now has none.
fn empty_file_error(path: &Path) -> ManifestFinding {
    let message = "the file no longer contains any objects; delete the file to remove them".to_owned();
    let file = path.display().to_string();
    ManifestFinding {
        file,
        line: 1,
        document: 0,
        object: None,
        path: String::new(),
        message,
        instead: None,
    }
}

/// The warning for an object at `line` of `path` that is overridden by the definition at `place`.
fn overruled(path: &Path, line: usize, (kind, key): &ObjectIdentity, place: &str) -> ManifestFinding {
    ManifestFinding::duplicate_definition(path.display().to_string(), line, format!("{kind} {key}"), place)
}

fn unreadable(file: String, error: String) -> DecodedFile {
    let message = format!("can't read the file: {error}");
    let finding = ManifestFinding {
        file,
        line: 1,
        document: 0,
        object: None,
        path: String::new(),
        message,
        instead: None,
    };
    DecodedFile {
        errors: vec![finding],
        ..DecodedFile::default()
    }
}
