//! The objects of each file, and their merged set.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::envoy_gateway::extension::GroupVersionKind;
use gateway_shared::resources::Resources;
use gateway_shared::resources::decode::{self, DecodedFile, DecodedObject, ManifestFinding};
use imbl::OrdMap;

use crate::provider::{LoadedObjects, ObjectIdentity, Origin};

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

impl FileObject {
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
        let is_whole = |file: &FileState| {
            file.errors.is_empty()
                && file
                    .objects
                    .values()
                    .all(|it| it.presence != Presence::LastValid && it.validation_errors.is_empty())
        };
        self.files.get(path).is_some_and(is_whole)
    }

    /// Loads what an earlier agent read from `path`, before the file is first read. Objects that the file no longer has
    /// are then removed at once, unless it is broken or empty.
    pub(super) fn load_last_valid(&mut self, path: &Path, earlier: &[u8], now: Instant) {
        let (mut objects, ..) = split_decoded(
            path,
            decode::bytes(&path.display().to_string(), earlier).with_extension_kinds(&self.extension_kinds),
        );
        let presence = Presence::Removed(now.checked_sub(REMOVAL_DELAY).unwrap_or(now));
        objects.values_mut().for_each(|entry| entry.presence = presence);
        self.replace(
            path,
            &BTreeMap::new(),
            FileState {
                objects,
                was_valid: true,
                ..FileState::default()
            },
        );
    }

    /// Records the current content of `path`, or its read error. Returns whether anything changed.
    pub(super) fn read(&mut self, path: &Path, content: Result<&[u8], String>, now: Instant) -> bool {
        let name = path.display().to_string();
        let (hash, blank, decoded) = match content {
            Ok(bytes) => {
                let hash = xxhash_rust::xxh3::xxh3_128(bytes);
                if self.files.get(path).is_some_and(|file| file.content == Some(hash)) {
                    return self.remove_expired(path, now);
                }
                (
                    Some(hash),
                    bytes.trim_ascii().is_empty(),
                    decode::bytes(&name, bytes).with_extension_kinds(&self.extension_kinds),
                )
            }
            Err(error) => {
                let decoded = unreadable(name, error);
                let is_known = |file: &FileState| file.content.is_none() && file.errors == decoded.errors;
                if self.files.get(path).is_some_and(is_known) {
                    return self.remove_expired(path, now);
                }
                (None, false, decoded)
            }
        };
        let old = self.files.remove(path).unwrap_or_default();
        let (mut new, mut errors, mut warnings) = split_decoded(path, decoded);
        let passes_over = warnings.iter().any(|it| it.ignored_object_name().is_some());
        if new.is_empty() && errors.is_empty() && !passes_over && !old.objects.is_empty() {
            errors.push(empty_file_error(path));
        }
        let was_valid = old.was_valid || (errors.is_empty() && !blank);
        for (identity, entry) in &mut new {
            // As in a cluster, an invalid update leaves the previous object in place.
            if let Some(before) = old
                .objects
                .get(identity)
                .filter(|it| it.validation_errors.is_empty() && !entry.validation_errors.is_empty())
            {
                warnings.retain(|it| {
                    !entry
                        .validation_errors
                        .iter()
                        .any(|why| (&why.object, &why.path) == (&it.object, &it.path))
                });
                entry.validation_errors.retain(|why| !errors.contains(why));
                errors.append(&mut entry.validation_errors);
                *entry = FileObject {
                    presence: Presence::LastValid,
                    ..before.clone()
                };
                continue;
            }
            // Equal content keeps the older value.
            if let Some(before) = old.objects.get(identity).filter(|before| before.object == entry.object) {
                entry.object = before.object.clone();
            }
        }
        for (identity, before) in &old.objects {
            let presence = match before.presence {
                _ if !errors.is_empty() || warnings.iter().any(|it| it.ignores_object(&identity.1)) => {
                    Presence::LastValid
                }
                Presence::Removed(since) => Presence::Removed(since),
                Presence::Present | Presence::LastValid => Presence::Removed(now),
            };
            new.entry(identity.clone()).or_insert_with(|| FileObject {
                presence,
                ..before.clone()
            });
        }
        let file = FileState {
            content: hash,
            objects: new,
            errors,
            warnings,
            was_valid,
            gone: None,
        };
        self.replace(path, &old.objects, file);
        self.remove_expired(path, now);
        true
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
        let left = |(identity, entry): (&ObjectIdentity, &FileObject)| {
            (
                identity.clone(),
                FileObject {
                    presence: Presence::Removed(since),
                    ..entry.clone()
                },
            )
        };
        let file = FileState {
            objects: old.objects.iter().map(left).collect(),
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
        let mut touched: BTreeSet<ObjectIdentity> = BTreeSet::new();
        let (shared_path, name): (Arc<Path>, Arc<str>) = (path.into(), path.display().to_string().into());
        for (identity, before) in old {
            let after = file.objects.get(identity);
            if after.is_none_or(|after| {
                (after.presence, after.line, &after.object) != (before.presence, before.line, &before.object)
            }) {
                if let Some(definers) = self.definers.get_mut(identity) {
                    definers.retain(|(_, Reverse(definer))| **definer != *path);
                }
                touched.insert(identity.clone());
            }
        }
        for (identity, entry) in &file.objects {
            if touched.contains(identity) || !old.contains_key(identity) {
                let definer = (entry.is_stale(), Reverse(Arc::clone(&shared_path)));
                let definers = self
                    .definers
                    .entry(identity.clone())
                    .or_insert_with(|| Vec::with_capacity(1));
                if let Err(at) = definers.binary_search(&definer) {
                    definers.insert(at, definer);
                }
                touched.insert(identity.clone());
            }
        }
        self.files.insert(path.to_owned(), file);
        for identity in touched {
            let definers = self.definers.get(&identity);
            if definers.is_some_and(|definers| definers.len() > 1) {
                self.contested.insert(identity.clone());
            } else {
                self.contested.remove(&identity);
            }
            let definer = definers.and_then(|definers| definers.first());
            match definer.and_then(|(_, Reverse(path))| Some((path, self.files.get(&**path)?.objects.get(&identity)?)))
            {
                Some((
                    path,
                    FileObject {
                        object,
                        line,
                        presence,
                        validation_errors: _,
                    },
                )) => {
                    self.resources.insert(object.clone());
                    let file = if *path == shared_path {
                        Arc::clone(&name)
                    } else {
                        path.display().to_string().into()
                    };
                    let is_kept = *presence == Presence::LastValid;
                    self.origins.insert(
                        identity,
                        Origin {
                            file,
                            line: *line,
                            is_kept,
                        },
                    );
                }
                None => {
                    self.resources.remove_key(identity.0, &identity.1);
                    self.origins.remove(&identity);
                    self.definers.remove(&identity);
                }
            }
        }
    }

    /// The objects, as they are now.
    pub(super) const fn resources(&self) -> &Resources {
        &self.resources
    }

    /// The current objects, with their origins, errors and warnings.
    pub(super) fn loaded(&self, complete: bool) -> LoadedObjects {
        let mut warnings: Vec<ManifestFinding> = self
            .files
            .values()
            .flat_map(|file| file.warnings.iter().cloned())
            .collect();
        for identity in &self.contested {
            let Some(Origin { file, line, is_kept: _ }) = self.origins.get(identity) else {
                continue;
            };
            let others = self.definers.get(identity).into_iter().flatten().skip(1);
            for (_, Reverse(path)) in others.filter(|(is_stale, _)| !is_stale) {
                let entry = self.files.get(&**path).and_then(|file| file.objects.get(identity));
                warnings.extend(entry.map(|entry| overruled(path, entry.line, identity, &format!("{file}:{line}"))));
            }
        }
        LoadedObjects {
            resources: Arc::new(self.resources.clone()),
            origins: self.origins.clone(),
            errors: self
                .files
                .values()
                .flat_map(|file| file.errors.iter().cloned())
                .collect(),
            warnings: warnings.into(),
            earlier: None,
            complete,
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

/// A file's objects, deduplicated, and its errors and warnings.
fn split_decoded(
    path: &Path,
    decoded: DecodedFile,
) -> (
    BTreeMap<ObjectIdentity, FileObject>,
    Vec<ManifestFinding>,
    Vec<ManifestFinding>,
) {
    // The agent's own configuration is the one it was started with.
    let DecodedFile {
        objects,
        configurations: _,
        mut warnings,
        errors,
        foreign: _,
    } = decoded;
    let mut found = BTreeMap::new();
    for DecodedObject {
        object,
        line,
        document: _,
        refused: validation_errors,
    } in objects
    {
        let identity = (object.kind(), object.key());
        let entry = FileObject {
            object,
            line,
            presence: Presence::Present,
            validation_errors,
        };
        if let Some(before) = found.insert(identity.clone(), entry) {
            warnings.push(overruled(
                path,
                before.line,
                &identity,
                &format!("{}:{line}", path.display()),
            ));
        }
    }
    (found, errors, warnings)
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
