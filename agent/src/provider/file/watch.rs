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

use super::Loaded;
use super::last_valid::Memory;
use super::scan::{self, Stamp, folders, whole};
use super::scans::{Scanned, Scans};
use super::store::Store;
use crate::program::waiting::sleep_until;

/// How long events are batched before the files are scanned.
const GATHER: Duration = Duration::from_millis(3);
/// How long after its last write a file that is open for writing is skipped. Most writers close the file, which causes
/// an event; this timeout is for those that don't.
const WRITING: Duration = Duration::from_secs(5);
/// How long a file is skipped at most, even if writes continue.
const WRITING_LIMIT: Duration = Duration::from_secs(30);
/// The interval of full rescans, for file systems without events and for symlinks to unwatched places.
const RESCAN: Duration = Duration::from_secs(2);

/// Watches until `stop`.
pub(super) async fn run(
    paths: Vec<PathBuf>,
    known: Vec<GroupVersionKind>,
    memory: Memory,
    scans: Scans,
    out: watch::Sender<Option<Arc<Loaded>>>,
    stop: CancellationToken,
) {
    // Unbounded: events are small and drained at once, and their rate is limited by how fast files can be written.
    let (sender, mut events) = mpsc::unbounded_channel();
    let mut watcher = Watcher::new(sender);
    let mut scanner = Scanner::new(&paths, known.clone(), memory.clone());
    let mut writing = Writing::default();
    let mut touched = BTreeSet::new();
    let mut rescan = tokio::time::interval(RESCAN);
    rescan.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut requests, mut answered) = (scans.requests(), 0);
    loop {
        let next = writing.next_deadline().into_iter().chain(scanner.look_again_at).min();
        tokio::select! {
            () = stop.cancelled() => return,
            Some(event) = events.recv() => {
                note(event, &mut touched, &mut writing);
                tokio::time::sleep(GATHER).await;
                while let Ok(event) = events.try_recv() {
                    note(event, &mut touched, &mut writing);
                }
            }
            () = sleep_until(next) => {}
            _ = rescan.tick() => watcher.watch(&paths),
            Ok(()) = requests.changed() => {}
        }
        let requested = *requests.borrow_and_update();
        if requested > answered {
            while let Ok(event) = events.try_recv() {
                note(event, &mut touched, &mut writing);
            }
            // Two edits in quick succession may leave the same size and time.
            scanner.stamps.clear();
        }
        writing.settle(Instant::now());
        let leave_alone = writing.paths();
        let now = std::mem::take(&mut touched);
        // A skipped file is scanned once its write is finished.
        touched.extend(now.intersection(&leave_alone).cloned());
        let result = tokio::task::spawn_blocking(move || {
            let news = scanner.look(&now, &leave_alone);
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
                scanner = Scanner::new(&paths, known.clone(), memory.clone());
            }
        }
    }
}

/// Whether an event may indicate a change. Reads cause events too, and rescanning on those would loop forever.
fn is_news(kind: EventKind) -> bool {
    !matches!(kind, EventKind::Access(access) if access != AccessKind::Close(AccessMode::Write))
}

/// Records which files an event is about, and whether they are still being written.
fn note(event: notify::Event, touched: &mut BTreeSet<PathBuf>, writing: &mut Writing) {
    let now = Instant::now();
    for path in event.paths {
        match event.kind {
            EventKind::Modify(ModifyKind::Data(_) | ModifyKind::Any) => writing.begun(&path, now),
            EventKind::Access(AccessKind::Close(AccessMode::Write)) | EventKind::Remove(_) => writing.over(&path),
            // A file created by a link or a rename is complete; one that was just opened for writing is still empty.
            EventKind::Create(_) if std::fs::metadata(&path).is_ok_and(|file| file.len() == 0) => {
                writing.begun(&path, now);
            }
            _ => {}
        }
        touched.insert(path);
    }
}

/// The files that are being written: reading one now would give half of it.
#[derive(Debug, Default)]
struct Writing(BTreeMap<PathBuf, (Instant, Instant)>);

impl Writing {
    fn begun(&mut self, path: &Path, now: Instant) {
        self.0.entry(path.to_owned()).or_insert((now, now)).1 = now;
    }

    fn over(&mut self, path: &Path) {
        self.0.remove(path);
    }

    /// Forgets files with no recent write, or that have been written to for too long.
    fn settle(&mut self, now: Instant) {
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
    (last + WRITING).min(first + WRITING_LIMIT)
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
            if let Some(event) = event.ok().filter(|event| is_news(event.kind)) {
                drop(events.send(event));
            }
        });
        if let Err(error) = &made {
            warn!(%error, "file change notifications are unavailable; polling every {} s", RESCAN.as_secs());
        }
        Self { notify: made.ok(), watched: BTreeMap::new() }
    }

    /// Watches the directories of `paths`, and renews the watch of any directory that was replaced.
    pub(super) fn watch(&mut self, paths: &[PathBuf]) {
        let Some(notify) = &mut self.notify else { return };
        let folders = folders(paths);
        for gone in self.watched.keys().filter(|folder| folders.get(*folder) != self.watched.get(*folder)) {
            // The watch ended with its folder, or will now.
            drop(notify.unwatch(&whole(gone)));
        }
        self.watched.retain(|folder, identity| folders.get(folder) == Some(identity));
        for (folder, identity) in folders {
            if self.watched.contains_key(&folder) {
                continue;
            }
            match notify.watch(&whole(&folder), RecursiveMode::NonRecursive) {
                Ok(()) => drop(self.watched.insert(folder, identity)),
                Err(error) => {
                    warn!(folder = %folder.display(), %error, "can't watch the directory; polling every {} s", RESCAN.as_secs())
                }
            }
        }
    }
}

/// The files as they were seen last.
struct Scanner {
    paths: Vec<PathBuf>,
    /// The configured paths that have not existed so far.
    awaited: BTreeSet<PathBuf>,
    store: Store,
    memory: Memory,
    stamps: BTreeMap<PathBuf, Stamp>,
    /// The objects an earlier agent read, kept until the current set is complete.
    earlier: Option<Arc<Resources>>,
    /// Whether the last published set was complete.
    complete: Option<bool>,
    /// When the next rescan is due, even without an event.
    look_again_at: Option<Instant>,
    /// A file that the last scan skipped because it is being written.
    skipped: Option<PathBuf>,
}

impl Scanner {
    fn new(paths: &[PathBuf], known: Vec<GroupVersionKind>, memory: Memory) -> Self {
        Self {
            memory,
            paths: paths.to_vec(),
            awaited: paths.iter().cloned().collect(),
            store: Store::new(known, Instant::now()),
            stamps: BTreeMap::new(),
            earlier: None,
            complete: None,
            look_again_at: None,
            skipped: None,
        }
    }

    /// The `loaded` objects, if the last scan left nothing for later.
    fn result(&self, loaded: Option<Arc<Loaded>>) -> Scanned {
        if let Some(path) = &self.skipped {
            return Err(format!("{} is still being written", path.display()));
        }
        let loaded = loaded.filter(|_| self.look_again_at.is_none());
        loaded.ok_or_else(|| "the agent is waiting a moment for further changes of the files".to_owned())
    }

    /// Reads the files that may have changed, except those in `leave_alone`. Returns the new set if anything changed,
    /// and always on the first call.
    fn look(&mut self, touched: &BTreeSet<PathBuf>, leave_alone: &BTreeSet<PathBuf>) -> Option<Loaded> {
        let mut news = false;
        let found = scan::look(&self.paths);
        let now = Instant::now();
        self.awaited.retain(|path| found.absent.contains(path));
        let gone: Vec<PathBuf> = self
            .store
            .paths()
            .filter(|path| found.is_gone(path) && !leave_alone.contains(&whole(path)))
            .cloned()
            .collect();
        for path in gone {
            news |= self.store.gone(&path, now);
            self.memory.forget(&path);
            self.stamps.remove(&path);
        }
        let mut files: Vec<_> = found.files.into_iter().collect();
        self.skipped = files.iter().map(|(path, _)| path).find(|path| leave_alone.contains(&whole(path))).cloned();
        files.retain(|(path, stamp)| {
            let name = whole(path);
            let same = self.stamps.get(path).is_some_and(|earlier| !stamp.differs(earlier));
            !leave_alone.contains(&name) && (!same || touched.contains(&name) || self.store.is_due(path, now))
        });
        for (path, _) in &files {
            if !self.store.knows(path)
                && let Some(earlier) = self.memory.recall(path)
            {
                self.store.recall(path, &earlier, now);
            }
        }
        if self.complete.is_none() && !self.store.resources().is_empty() {
            self.earlier = Some(Arc::new(self.store.resources().clone()));
        }
        for (path, stamp) in files {
            let content = crate::program::input_file::read(&path);
            let differs = self.store.read(&path, content.as_deref().map_err(ToString::to_string), now);
            if differs && let Some(content) = content.ok().filter(|_| self.store.is_whole(&path)) {
                self.memory.keep(&path, &content);
            }
            news |= differs;
            self.stamps.insert(path, stamp);
        }
        self.look_again_at = self.store.look_again_at(now);
        // A path that doesn't exist yet may hold objects that an earlier agent read.
        let complete = self.awaited.is_empty() && self.store.is_complete(now);
        news |= self.complete.replace(complete) != Some(complete);
        if complete {
            self.earlier = None;
        }
        news.then(|| Loaded { earlier: self.earlier.clone(), ..self.store.loaded(complete) })
    }
}

/// Logs new errors and warnings about the files.
fn report(before: Option<&Loaded>, now: &Loaded) {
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
