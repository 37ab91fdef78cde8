//! Triggers file scans: on debounced file system events, and periodically in case an event was missed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::api::envoy_gateway::extension::GroupVersionKind;
use gateway_shared::resources::Resources;
use notify::event::{AccessKind, AccessMode, EventKind, ModifyKind};
use notify::{RecommendedWatcher, RecursiveMode, Watcher as _};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::LoadedObjects;
use super::last_valid::LastValidFiles;
use super::scan::{self, FileStamp, absolute_path, folders};
use super::scans::{ScanRequests, ScanResult};
use super::store::FileStore;
use crate::program::clock::Clock;

/// How long events are batched before the files are scanned.
const BATCH_DELAY: Duration = Duration::from_millis(3);
/// How long after its last write a file that is open for writing is skipped. Most writers close the file, which causes
/// an event; this timeout is for those that don't.
const WRITE_IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a file is skipped at most, even if writes continue.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval of full rescans, for file systems without events and for symlinks to unwatched places.
const RESCAN_INTERVAL: Duration = Duration::from_secs(2);

/// Watches until `stop`. `clock` times removals and open writes. Event batches and full rescans use real time.
pub(super) async fn run(
    paths: Vec<PathBuf>,
    extension_kinds: Vec<GroupVersionKind>,
    last_valid: LastValidFiles,
    scans: ScanRequests,
    out: watch::Sender<Option<Arc<LoadedObjects>>>,
    clock: Clock,
    stop: CancellationToken,
) {
    // Unbounded: events are small and drained at once, and their rate is limited by how fast files can be written.
    let (sender, mut events) = mpsc::unbounded_channel();
    let mut watcher = Watcher::new(sender);
    let mut scanner = Scanner::new(&paths, extension_kinds.clone(), last_valid.clone(), clock.clone());
    let mut writing = OpenWrites::default();
    let mut touched = BTreeSet::new();
    let mut rescan = tokio::time::interval(RESCAN_INTERVAL);
    rescan.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut requests = scans.requests();
    let mut answered = 0;
    loop {
        let next = writing.next_deadline().into_iter().chain(scanner.rescan_at).min();
        tokio::select! {
            () = stop.cancelled() => return,
            Some(event) = events.recv() => {
                record_event(event, &mut touched, &mut writing, clock.now());
                tokio::time::sleep(BATCH_DELAY).await;
                while let Ok(event) = events.try_recv() {
                    record_event(event, &mut touched, &mut writing, clock.now());
                }
            }
            () = clock.sleep_until(next.unwrap_or_else(|| clock.now())), if next.is_some() => {}
            _ = rescan.tick() => watcher.watch(&paths),
            Ok(()) = requests.changed() => {}
        }
        let requested = *requests.borrow_and_update();
        if requested > answered {
            while let Ok(event) = events.try_recv() {
                record_event(event, &mut touched, &mut writing, clock.now());
            }
            // Two edits in quick succession may leave the same size and time.
            scanner.stamps.clear();
        }
        writing.expire(clock.now());
        let being_written = writing.paths();
        let now = std::mem::take(&mut touched);
        // A skipped file is scanned once its write is finished.
        touched.extend(now.intersection(&being_written).cloned());
        let result = tokio::task::spawn_blocking(move || {
            let news = scanner.scan(&now, &being_written);
            (scanner, news)
        })
        .await;
        match result {
            Ok((back, news)) => {
                scanner = back;
                if let Some(loaded) = news {
                    report(out.borrow().as_deref(), &loaded);
                    out.send_replace(Some(Arc::new(loaded)));
                }
                if requested > answered {
                    answered = requested;
                    scans.finish(requested, scanner.result(out.borrow().clone()));
                }
            }
            Err(error) => {
                warn!(%error, "internal error while reading the files; reloading all files");
                scanner = Scanner::new(&paths, extension_kinds.clone(), last_valid.clone(), clock.clone());
            }
        }
    }
}

/// Whether an event may indicate a change. Reads cause events too, and rescanning on those would loop forever.
fn may_be_change(kind: EventKind) -> bool {
    !matches!(kind, EventKind::Access(access) if access != AccessKind::Close(AccessMode::Write))
}

/// Records which files an event is about, and whether they are still being written.
fn record_event(event: notify::Event, touched: &mut BTreeSet<PathBuf>, writing: &mut OpenWrites, now: Instant) {
    for path in event.paths {
        match event.kind {
            EventKind::Modify(ModifyKind::Data(_) | ModifyKind::Any) => writing.start(&path, now),
            EventKind::Access(AccessKind::Close(AccessMode::Write)) | EventKind::Remove(_) => writing.finish(&path),
            // A file created by a link or a rename is complete; one that was just opened for writing is still empty.
            EventKind::Create(_) if std::fs::metadata(&path).is_ok_and(|file| file.len() == 0) => {
                writing.start(&path, now);
            }
            _ => {}
        }
        touched.insert(path);
    }
}

/// The files that are being written: reading one now would give half of it.
#[derive(Debug, Default)]
struct OpenWrites(BTreeMap<PathBuf, (Instant, Instant)>);

impl OpenWrites {
    fn start(&mut self, path: &Path, now: Instant) {
        self.0.entry(path.to_owned()).or_insert((now, now)).1 = now;
    }

    fn finish(&mut self, path: &Path) {
        self.0.remove(path);
    }

    /// Forgets files with no recent write, or that have been written to for too long.
    fn expire(&mut self, now: Instant) {
        self.0.retain(|_, (first, last)| now < deadline(*first, *last));
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.0.values().map(|(first, last)| deadline(*first, *last)).min()
    }

    fn paths(&self) -> BTreeSet<PathBuf> {
        self.0.keys().cloned().collect()
    }
}

fn deadline(first: Instant, last: Instant) -> Instant {
    (last + WRITE_IDLE_TIMEOUT).min(first + WRITE_TIMEOUT)
}

/// The operating system's events, for as many of the folders as it can watch.
pub(super) struct Watcher {
    notify: Option<RecommendedWatcher>,
    watched: BTreeMap<PathBuf, (u64, u64)>,
}

impl Watcher {
    pub(super) fn new(events: mpsc::UnboundedSender<notify::Event>) -> Self {
        let made = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
            // A queue overflow event has no path; the next full rescan covers it.
            if let Some(event) = event.ok().filter(|event| may_be_change(event.kind)) {
                drop(events.send(event));
            }
        });
        if let Err(error) = &made {
            warn!(%error, "file change notifications are unavailable; polling every {} s", RESCAN_INTERVAL.as_secs());
        }
        Self {
            notify: made.ok(),
            watched: BTreeMap::new(),
        }
    }

    /// Watches the directories of `paths`, and renews the watch of any directory that was replaced.
    pub(super) fn watch(&mut self, paths: &[PathBuf]) {
        let Some(notify) = &mut self.notify else { return };
        let folders = folders(paths);
        for gone in self
            .watched
            .keys()
            .filter(|folder| folders.get(*folder) != self.watched.get(*folder))
        {
            // The watch ended with its folder, or will now.
            drop(notify.unwatch(&absolute_path(gone)));
        }
        self.watched
            .retain(|folder, identity| folders.get(folder) == Some(identity));
        for (folder, identity) in folders {
            if self.watched.contains_key(&folder) {
                continue;
            }
            match notify.watch(&absolute_path(&folder), RecursiveMode::NonRecursive) {
                Ok(()) => drop(self.watched.insert(folder, identity)),
                Err(error) => {
                    warn!(folder = %folder.display(), %error, "can't watch the directory; polling every {} s", RESCAN_INTERVAL.as_secs())
                }
            }
        }
    }
}

/// The files as they were seen last.
pub(super) struct Scanner {
    clock: Clock,
    paths: Vec<PathBuf>,
    /// The configured paths that have not existed so far.
    awaited: BTreeSet<PathBuf>,
    store: FileStore,
    last_valid: LastValidFiles,
    stamps: BTreeMap<PathBuf, FileStamp>,
    /// The objects an earlier agent read, kept until the current set is complete.
    earlier: Option<Arc<Resources>>,
    /// Whether the last published set was complete.
    complete: Option<bool>,
    /// When the next rescan is due, even without an event.
    rescan_at: Option<Instant>,
    /// A file that the last scan skipped because it is being written.
    skipped: Option<PathBuf>,
}

impl Scanner {
    pub(super) fn new(
        paths: &[PathBuf],
        extension_kinds: Vec<GroupVersionKind>,
        last_valid: LastValidFiles,
        clock: Clock,
    ) -> Self {
        Self {
            last_valid,
            paths: paths.to_vec(),
            awaited: paths.iter().cloned().collect(),
            store: FileStore::new(extension_kinds, clock.now()),
            clock,
            stamps: BTreeMap::new(),
            earlier: None,
            complete: None,
            rescan_at: None,
            skipped: None,
        }
    }

    /// The `loaded` objects, if the last scan left nothing for later.
    fn result(&self, loaded: Option<Arc<LoadedObjects>>) -> ScanResult {
        if let Some(path) = &self.skipped {
            return Err(format!("{} is still being written", path.display()));
        }
        let loaded = loaded.filter(|_| self.rescan_at.is_none());
        loaded.ok_or_else(|| "the agent is waiting a moment for further changes of the files".to_owned())
    }

    /// Reads the files that may have changed, except those in `being_written`. Returns the new set if anything changed,
    /// and always on the first call.
    pub(super) fn scan(
        &mut self,
        touched: &BTreeSet<PathBuf>,
        being_written: &BTreeSet<PathBuf>,
    ) -> Option<LoadedObjects> {
        let mut has_changed = false;
        let found = scan::list_files(&self.paths);
        let now = self.clock.now();
        self.awaited.retain(|path| found.absent.contains(path));
        let gone: Vec<PathBuf> = self
            .store
            .paths()
            .filter(|path| found.is_gone(path) && !being_written.contains(&absolute_path(path)))
            .cloned()
            .collect();
        for path in gone {
            has_changed |= self.store.file_removed(&path, now);
            self.last_valid.remove(&path);
            self.stamps.remove(&path);
        }
        let mut files: Vec<_> = found.files.into_iter().collect();
        self.skipped = files
            .iter()
            .map(|(path, _)| path)
            .find(|path| being_written.contains(&absolute_path(path)))
            .cloned();
        files.retain(|(path, stamp)| {
            let name = absolute_path(path);
            let same = self.stamps.get(path).is_some_and(|earlier| !stamp.differs(earlier));
            !being_written.contains(&name) && (!same || touched.contains(&name) || self.store.is_due(path, now))
        });
        for (path, _) in &files {
            if !self.store.knows(path)
                && let Some(earlier) = self.last_valid.load(path)
            {
                self.store.load_last_valid(path, &earlier, now);
            }
        }
        if self.complete.is_none() && !self.store.resources().is_empty() {
            self.earlier = Some(Arc::new(self.store.resources().clone()));
        }
        for (path, stamp) in files {
            let content = crate::program::input_file::read(&path);
            let differs = self
                .store
                .read(&path, content.as_deref().map_err(ToString::to_string), now);
            if differs && let Some(content) = content.ok().filter(|_| self.store.is_valid(&path)) {
                self.last_valid.save(&path, &content);
            }
            has_changed |= differs;
            self.stamps.insert(path, stamp);
        }
        self.rescan_at = self.store.rescan_at(now);
        // A path that doesn't exist yet may hold objects that an earlier agent read.
        let complete = self.awaited.is_empty() && self.store.is_complete(now);
        has_changed |= self.complete.replace(complete) != Some(complete);
        if complete {
            self.earlier = None;
        }
        has_changed.then(|| LoadedObjects {
            earlier: self.earlier.clone(),
            ..self.store.loaded(complete)
        })
    }
}

/// Logs new errors and warnings about the files.
fn report(before: Option<&LoadedObjects>, now: &LoadedObjects) {
    for error in now.errors.iter() {
        if !before.is_some_and(|before| before.errors.contains(error)) {
            tracing::error!(target: "files", "{error}; keeping the file's last valid objects, if any");
        }
    }
    for warning in now.warnings.iter() {
        if !before.is_some_and(|before| before.warnings.contains(warning)) {
            warn!(target: "files", "{warning}");
        }
    }
    let objects = now.origins.len();
    info!(target: "files", objects, errors = now.errors.len(), "loaded the files");
}
