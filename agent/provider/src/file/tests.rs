//! Tests of the file provider with real files and a manual clock.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gateway_agent_support::program::clock::ManualClock;
use gateway_agent_support::program::test_waiting::{completed, until};
use gateway_api::kubernetes::metadata::ObjectKey;
use tokio::sync::watch::{Receiver, channel};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::store::REMOVAL_DELAY;
use super::watch::{self, Scanner, Watcher};
use super::{LastValidFiles, LoadedObjects, ScanRequests};

/// The whole provider, with the operating system's file watcher.
struct RunningProvider {
    loaded: Receiver<Option<Arc<LoadedObjects>>>,
    scans: ScanRequests,
    time: ManualClock,
    _stop: DropGuard,
}

async fn start_provider(path: &Path) -> RunningProvider {
    start_with_last_valid(path, LastValidFiles::default()).await
}

async fn start_with_last_valid(path: &Path, memory: LastValidFiles) -> RunningProvider {
    let stop = CancellationToken::new();
    let scans = ScanRequests::default();
    let time = ManualClock::default();
    let (sender, mut loaded) = channel(None);
    let paths = vec![path.to_owned()];
    tokio::spawn(watch::run(
        paths,
        Vec::new(),
        memory,
        scans.clone(),
        sender,
        time.clock(),
        stop.clone(),
    ));
    loaded.wait_for(Option::is_some).await.unwrap();
    RunningProvider {
        loaded,
        scans,
        time,
        _stop: stop.drop_guard(),
    }
}

/// The provider without its watcher: the test decides when a scan happens.
struct ScannedFiles {
    scanner: Scanner,
    time: ManualClock,
    loaded: Arc<LoadedObjects>,
}

impl ScannedFiles {
    fn new(path: &Path) -> Self {
        let time = ManualClock::default();
        let mut scanner = Scanner::new(&[path.to_owned()], Vec::new(), LastValidFiles::default(), time.clock());
        let loaded = scanner.scan(&BTreeSet::new(), &BTreeSet::new()).unwrap();
        Self {
            scanner,
            time,
            loaded: Arc::new(loaded),
        }
    }

    /// The objects after a scan.
    fn scan(&mut self) -> Arc<LoadedObjects> {
        if let Some(loaded) = self.scanner.scan(&BTreeSet::new(), &BTreeSet::new()) {
            self.loaded = Arc::new(loaded);
        }
        Arc::clone(&self.loaded)
    }

    /// The objects after a scan now and another one `duration` later.
    fn after(&mut self, duration: Duration) -> Arc<LoadedObjects> {
        self.scan();
        self.time.advance(duration);
        self.scan()
    }
}

fn namespace(name: &str) -> String {
    format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n---\n")
}

fn names(loaded: &LoadedObjects) -> Vec<String> {
    loaded
        .resources
        .namespaces()
        .iter()
        .map(|namespace| namespace.metadata.name.clone())
        .collect()
}

impl RunningProvider {
    /// Stops watching, and waits until no scan is under way any more.
    async fn end(self) {
        let Self {
            mut loaded,
            _stop: stop,
            ..
        } = self;
        drop(stop);
        while loaded.changed().await.is_ok() {}
    }

    /// Waits until the Namespaces are exactly these. The removal delay passes after each set that differs.
    async fn wait_for(&mut self, wanted: &[&str]) -> Arc<LoadedObjects> {
        loop {
            let now = self.loaded.borrow_and_update().clone().unwrap();
            if names(&now) == wanted {
                return now;
            }
            self.time.advance(REMOVAL_DELAY);
            let what = format!(
                "{wanted:?} instead of {:?} with the errors {:?}",
                names(&now),
                now.errors
            );
            completed(&what, self.loaded.changed()).await.unwrap();
        }
    }

    /// Waits for a set that `is_wanted`, without moving the clock.
    async fn published(&mut self, what: &str, is_wanted: impl Fn(&LoadedObjects) -> bool) -> Arc<LoadedObjects> {
        let wanted = self.loaded.wait_for(|loaded| loaded.as_deref().is_some_and(&is_wanted));
        completed(what, wanted).await.unwrap().clone().unwrap()
    }

    /// Whether a scan that begins now skips a file that is being written.
    async fn scan_skips_a_file(&self) -> bool {
        self.scans
            .scan()
            .await
            .is_err_and(|why| why.ends_with("is still being written"))
    }
}

fn replace(path: &Path, content: &str) {
    let new = path.with_extension("new");
    std::fs::write(&new, content).unwrap();
    std::fs::rename(new, path).unwrap();
}

#[tokio::test]
async fn created_changed_renamed_and_deleted_files_update_the_objects() {
    let folder = tempfile::tempdir().unwrap();
    let mut watched = start_provider(folder.path()).await;
    let file = folder.path().join("a.yaml");
    std::fs::write(&file, namespace("one")).unwrap();
    watched.wait_for(&["one"]).await;
    std::fs::write(&file, namespace("two")).unwrap();
    watched.wait_for(&["two"]).await;
    replace(&file, &namespace("three"));
    watched.wait_for(&["three"]).await;
    std::fs::write(
        folder.path().join("b.json"),
        r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"json"}}"#,
    )
    .unwrap();
    watched.wait_for(&["json", "three"]).await;
    std::fs::rename(&file, folder.path().join("c.yaml")).unwrap();
    watched.wait_for(&["json", "three"]).await;
    std::fs::remove_file(folder.path().join("c.yaml")).unwrap();
    watched.wait_for(&["json"]).await;
    std::fs::write(folder.path().join(".hidden.yaml"), namespace("hidden")).unwrap();
    std::fs::write(folder.path().join("z.YAML"), namespace("z")).unwrap();
    watched.wait_for(&["json", "z"]).await;
}

#[tokio::test]
async fn config_map_volume_symlink_swap_is_detected() {
    let folder = tempfile::tempdir().unwrap();
    let version = |name: &str, content: &str| {
        let directory = folder.path().join(name);
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("gateway.yaml"), content).unwrap();
        std::os::unix::fs::symlink(name, folder.path().join("..data_tmp")).unwrap();
        std::fs::rename(folder.path().join("..data_tmp"), folder.path().join("..data")).unwrap();
    };
    version("..1", &namespace("old"));
    std::os::unix::fs::symlink("..data/gateway.yaml", folder.path().join("gateway.yaml")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    watched.wait_for(&["old"]).await;
    version("..2", &namespace("new"));
    watched.wait_for(&["new"]).await;
}

#[tokio::test]
async fn a_broken_file_keeps_its_last_good_objects_and_no_others() {
    let folder = tempfile::tempdir().unwrap();
    let a = folder.path().join("a.yaml");
    let b = folder.path().join("b.yaml");
    std::fs::write(&a, namespace("a1") + &namespace("a2")).unwrap();
    std::fs::write(&b, namespace("b")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    watched.wait_for(&["a1", "a2", "b"]).await;

    replace(&a, "kind: [");
    replace(&b, &namespace("b2"));
    let loaded = watched.wait_for(&["a1", "a2", "b2"]).await;
    let errors: Vec<String> = loaded.errors.iter().map(ToString::to_string).collect();
    assert!(
        errors
            .iter()
            .any(|error| error.starts_with(&format!("{}:", a.display()))),
        "{errors:?}"
    );
    assert!(
        loaded.origins.len() == 3 && loaded.warnings.is_empty(),
        "{:?}",
        loaded.warnings
    );

    replace(&a, &namespace("a1"));
    let loaded = watched.wait_for(&["a1", "b2"]).await;
    assert!(loaded.errors.is_empty());
}

#[test]
fn load_is_incomplete_while_a_file_has_never_been_valid() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("a.yaml"), "kind: [").unwrap();
    std::fs::write(folder.path().join("b.yaml"), namespace("b")).unwrap();
    let loaded = ScannedFiles::new(folder.path()).after(2 * REMOVAL_DELAY);
    assert_eq!(names(&loaded), ["b"]);
    assert!(!loaded.complete);
}

#[tokio::test]
async fn duplicate_object_uses_the_last_file_and_falls_back_to_the_other() {
    let folder = tempfile::tempdir().unwrap();
    // A name with " copy" sorts before the original name.
    let copy = folder.path().join("routes copy.yaml");
    let file = folder.path().join("routes.yaml");
    std::fs::write(&file, namespace("same")).unwrap();
    std::fs::write(&copy, namespace("same")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    let loaded = watched.wait_for(&["same"]).await;
    let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
    assert!(
        warnings
            .iter()
            .any(|warning| warning.contains("copy.yaml:1") && warning.contains("routes.yaml:1, which")),
        "{warnings:?}"
    );
    std::fs::remove_file(&file).unwrap();
    std::fs::write(folder.path().join("c.yaml"), namespace("other")).unwrap();
    let loaded = watched.wait_for(&["other", "same"]).await;
    assert!(loaded.warnings.is_empty());
}

#[tokio::test]
async fn unchanged_object_keeps_its_arc_when_its_file_changes() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    std::fs::write(&file, namespace("a") + &namespace("b")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    let before = watched.wait_for(&["a", "b"]).await;
    replace(&file, &(namespace("a") + &namespace("b") + &namespace("c")));
    let after = watched.wait_for(&["a", "b", "c"]).await;
    for (old, new) in before
        .resources
        .namespaces()
        .iter()
        .zip(after.resources.namespaces().iter())
    {
        assert!(Arc::ptr_eq(old, new));
    }
}

#[tokio::test]
async fn a_file_is_not_read_while_it_is_being_written() {
    use std::io::Write as _;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    std::fs::write(&path, namespace("a") + &namespace("b")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    watched.wait_for(&["a", "b"]).await;
    let mut file = std::fs::File::create(&path).unwrap();
    until("the watcher reports the write", async || {
        watched.scan_skips_a_file().await
    })
    .await;
    for name in ["a", "b"] {
        // Each write is a complete document, so only the open file shows that more follows.
        file.write_all(namespace(name).as_bytes()).unwrap();
        file.flush().unwrap();
        assert!(watched.scan_skips_a_file().await);
        watched.time.advance(REMOVAL_DELAY);
        assert!(watched.scan_skips_a_file().await);
        assert_eq!(names(watched.loaded.borrow().as_ref().unwrap()), ["a", "b"]);
    }
    file.write_all(namespace("c").as_bytes()).unwrap();
    drop(file);
    watched.wait_for(&["a", "b", "c"]).await;
}

#[tokio::test]
async fn a_path_that_is_not_there_yet_is_waited_for() {
    let folder = tempfile::tempdir().unwrap();
    let path: PathBuf = folder.path().join("later");
    let mut watched = start_provider(&path).await;
    watched.wait_for(&[]).await;
    std::fs::create_dir(&path).unwrap();
    std::fs::write(path.join("a.yaml"), namespace("a")).unwrap();
    watched.wait_for(&["a"]).await;
}

#[test]
fn objects_are_kept_while_their_folder_is_moved_away() {
    let above = tempfile::tempdir().unwrap();
    let folder = above.path().join("objects");
    let aside = above.path().join("aside");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("a.yaml"), namespace("a")).unwrap();
    for path in [folder.clone(), folder.join("a.yaml")] {
        let mut files = ScannedFiles::new(&path);
        assert_eq!(names(&files.scan()), ["a"]);
        std::fs::rename(&folder, &aside).unwrap();
        let loaded = files.after(2 * REMOVAL_DELAY);
        assert_eq!(names(&loaded), ["a"]);
        assert_eq!(loaded.errors.is_empty(), path != folder, "{:?}", loaded.errors);
        std::fs::rename(&aside, &folder).unwrap();
        std::fs::write(folder.join("a.yaml"), namespace("b")).unwrap();
        let loaded = files.after(REMOVAL_DELAY);
        assert_eq!(names(&loaded), ["b"]);
        assert!(path != folder || loaded.errors.is_empty(), "{:?}", loaded.errors);
        std::fs::write(folder.join("a.yaml"), namespace("a")).unwrap();
    }
}

#[tokio::test]
async fn write_burst_publishes_intermediate_states_and_the_last() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    std::fs::write(&file, namespace("n")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    watched.wait_for(&["n"]).await;
    let mut round = 0;
    until("a state is published while the writes continue", async || {
        round += 1;
        replace(&file, &namespace(&format!("n{round}")));
        round >= 200 && watched.loaded.has_changed().unwrap()
    })
    .await;
    watched.wait_for(&[&format!("n{round}")]).await;
}

/// `(sleep 2; cat objects) > a.yaml`, and a writer that opens its file twice.
#[test]
fn emptied_file_keeps_its_objects_and_reports_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    std::fs::write(&path, namespace("a") + &namespace("b")).unwrap();
    let mut files = ScannedFiles::new(folder.path());
    std::fs::write(&path, "").unwrap();
    let loaded = files.after(2 * REMOVAL_DELAY);
    assert_eq!(names(&loaded), ["a", "b"]);
    let errors: Vec<String> = loaded.errors.iter().map(ToString::to_string).collect();
    assert!(
        errors
            .iter()
            .any(|error| error.contains("a.yaml:1: the file no longer contains any objects")),
        "{errors:?}"
    );
    std::fs::write(&path, namespace("a")).unwrap();
    // A file that was just modified is reread by every scan. This one is reread only because a removal is due.
    std::fs::File::open(&path)
        .unwrap()
        .set_modified(SystemTime::UNIX_EPOCH)
        .unwrap();
    assert_eq!(
        names(&files.after(REMOVAL_DELAY / 2)),
        ["a", "b"],
        "the writer may not have finished"
    );
    let loaded = files.after(REMOVAL_DELAY / 2);
    assert_eq!(names(&loaded), ["a"]);
    assert!(loaded.errors.is_empty());
    std::fs::remove_file(&path).unwrap();
    assert_eq!(names(&files.after(REMOVAL_DELAY)), [""; 0]);
}

#[test]
fn briefly_missing_or_unreadable_file_keeps_its_objects() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    let aside = folder.path().join("a.yaml~");
    std::fs::write(&path, namespace("a")).unwrap();
    std::fs::write(folder.path().join("b.yaml"), namespace("b")).unwrap();
    let mut files = ScannedFiles::new(folder.path());
    // Editors rename the file, then write a new one.
    std::fs::rename(&path, &aside).unwrap();
    assert_eq!(names(&files.after(REMOVAL_DELAY / 3)), ["a", "b"]);
    std::fs::write(&path, namespace("a") + &namespace("c")).unwrap();
    assert_eq!(names(&files.scan()), ["a", "b", "c"]);
    // An unreadable file is not treated as empty.
    std::fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink("a.yaml", &path).unwrap();
    let loaded = files.after(2 * REMOVAL_DELAY);
    assert_eq!(names(&loaded), ["a", "b", "c"]);
    assert!(
        loaded
            .errors
            .iter()
            .any(|error| error.message.contains("can't read the file")),
        "{:?}",
        loaded.errors
    );
}

#[test]
fn object_moved_to_another_file_takes_effect_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let a = folder.path().join("a.yaml");
    let b = folder.path().join("b.yaml");
    let labelled =
        |label: &str| format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: n, labels: {{l: {label}}}}}\n");
    std::fs::write(&a, labelled("old")).unwrap();
    let mut files = ScannedFiles::new(folder.path());
    std::fs::remove_file(&a).unwrap();
    std::fs::write(&b, labelled("new")).unwrap();
    let loaded = files.scan();
    assert_eq!(names(&loaded), ["n"]);
    let labels = loaded
        .resources
        .namespaces()
        .iter()
        .next()
        .unwrap()
        .metadata
        .labels
        .clone();
    assert_eq!(labels.get("l").map(AsRef::as_ref), Some("new"));
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
}

#[test]
fn edit_that_removes_an_object_applies_as_a_whole_and_a_mere_removal_delays_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    replace(&path, &namespace("old"));
    let mut files = ScannedFiles::new(folder.path());
    replace(&path, &namespace("renamed"));
    assert_eq!(names(&files.after(REMOVAL_DELAY / 2)), ["old"]);
    assert_eq!(names(&files.after(REMOVAL_DELAY / 2)), ["renamed"]);

    std::fs::remove_file(&path).unwrap();
    files.after(REMOVAL_DELAY / 2);
    replace(&folder.path().join("b.yaml"), &namespace("other"));
    assert_eq!(names(&files.scan()), ["other", "renamed"]);
}

#[test]
fn object_with_mistyped_kind_keeps_its_previous_version() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    std::fs::write(&path, namespace("a") + &namespace("b")).unwrap();
    let mut files = ScannedFiles::new(folder.path());
    replace(
        &path,
        &(namespace("a").replace("Namespace", "Namespice") + &namespace("b")),
    );
    assert_eq!(names(&files.after(2 * REMOVAL_DELAY)), ["a", "b"]);
    replace(
        &path,
        &(namespace("a") + &namespace("b")).replace("Namespace", "NameSpace"),
    );
    let loaded = files.after(2 * REMOVAL_DELAY);
    assert_eq!(names(&loaded), ["a", "b"]);
    let refused: Vec<_> = loaded.errors.iter().map(|error| error.object.as_deref()).collect();
    assert_eq!(
        refused,
        [Some("NameSpace a"), Some("NameSpace b")],
        "the file isn't empty"
    );
}

/// A typing error in a timeout is no reason to close every route of a Gateway.
#[tokio::test]
async fn policy_that_fails_validation_keeps_its_previous_version() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    let policy = |name: &str, timeout: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: ClientTrafficPolicy\nmetadata: {{name: {name}}}\n\
             spec:\n  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]\n  \
             timeout: {{http: {{{timeout}}}}}\n---\n"
        )
    };
    let good = policy("old", "requestReceivedTimeout: 30s");
    std::fs::write(&path, namespace("a") + &good).unwrap();
    let mut watched = start_provider(folder.path()).await;
    let spec = |loaded: &LoadedObjects, name: &str| {
        let policies = loaded.resources.raw_objects();
        let found = policies
            .iter()
            .find(|policy| *policy.id.key.name == *name)
            .map(|policy| policy.spec.to_string());
        found.unwrap_or_default()
    };
    let loaded = watched.wait_for(&["a"]).await;
    let before = spec(&loaded, "old");
    // While the file has an error, no other object of it is removed.
    for (name, there, mistake) in [
        ("b", &["a", "b"][..], "requestReceivedTimeout: 30"),
        ("c", &["a", "b", "c"][..], "requestRecievedTimeout: 30s"),
    ] {
        replace(
            &path,
            &(namespace(name) + &policy("old", mistake) + &policy("new", mistake)),
        );
        let loaded = watched.wait_for(there).await;
        assert_eq!(spec(&loaded, "old"), before);
        assert_eq!(loaded.errors.len(), 1, "{:?}", loaded.errors);
        assert!(!spec(&loaded, "new").is_empty(), "nobody knows what it may protect");
    }
    replace(&path, &(namespace("d") + &policy("old", "requestReceivedTimeout: 7s")));
    let loaded = watched.wait_for(&["d"]).await;
    assert!(
        spec(&loaded, "old").contains("7s") && loaded.errors.is_empty(),
        "{:?}",
        loaded.errors
    );
}

#[tokio::test]
async fn load_is_incomplete_until_files_settle_after_start() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    std::fs::write(&path, "").unwrap();
    let mut watched = start_provider(folder.path()).await;
    assert!(!watched.wait_for(&[]).await.complete);
    std::fs::write(&path, namespace("a")).unwrap();
    let loaded = watched.published("the object", |loaded| names(loaded) == ["a"]).await;
    assert!(!loaded.complete, "there may be more to come");
    watched.time.advance(REMOVAL_DELAY);
    watched.published("a complete set", |loaded| loaded.complete).await;
}

/// Otherwise each scan would trigger the next one.
#[tokio::test]
async fn reading_manifests_and_writing_other_files_triggers_no_watch_event() {
    let above = tempfile::tempdir().unwrap();
    let folder = above.path().join("objects");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("a.yaml"), namespace("a")).unwrap();
    let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
    let mut watcher = Watcher::new(std::slice::from_ref(&folder), sender);
    watcher.watch(std::slice::from_ref(&folder));
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 1);
    std::fs::read(folder.join("a.yaml")).unwrap();
    for log in [above.path().join("requests.json"), folder.join("requests.log")] {
        std::fs::write(log, "a line").unwrap();
    }
    // Events arrive in order, so one for those would come first.
    std::fs::write(folder.join("b.yaml"), namespace("b")).unwrap();
    let first = completed("an event", events.recv()).await.unwrap();
    assert_eq!(first.paths, [folder.join("b.yaml")], "{first:?}");
}

#[test]
fn relative_path_is_made_absolute_as_in_watch_events() {
    assert_eq!(
        super::scan::absolute_path(Path::new("./a.yaml")),
        std::env::current_dir().unwrap().join("a.yaml")
    );
}

#[tokio::test]
async fn file_that_is_invalid_at_start_uses_its_last_valid_copy() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.yaml");
    let other = folder.path().join("b.yaml");
    let memory = LastValidFiles::new(folder.path().join("state"));
    replace(&path, &(namespace("a") + &namespace("b")));
    replace(&other, &namespace("c"));
    let mut first = start_with_last_valid(folder.path(), memory.clone()).await;
    first.wait_for(&["a", "b", "c"]).await;
    first.end().await;
    replace(&path, "kind: {");
    replace(&other, &namespace("d"));
    let mut second = start_with_last_valid(folder.path(), memory.clone()).await;
    let loaded = second.wait_for(&["a", "b", "d"]).await;
    assert_eq!(loaded.errors.len(), 1);
    let earlier = loaded.earlier.as_ref().unwrap();
    assert!(earlier.get("Namespace", &ObjectKey::new("", "c")).is_some() && earlier.len() == 3);
    second.end().await;
    replace(&path, &namespace("b"));
    start_with_last_valid(folder.path(), memory)
        .await
        .wait_for(&["b", "d"])
        .await;
}

#[tokio::test]
async fn a_file_that_exceeds_a_limit_keeps_its_previous_objects() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    std::fs::write(&file, namespace("one")).unwrap();
    let mut watched = start_provider(folder.path()).await;
    let mut refused_with = async |limit: &str| {
        let is_refused = |loaded: &LoadedObjects| loaded.errors.iter().any(|error| error.message.contains(limit));
        let loaded = watched.published(limit, is_refused).await;
        assert_eq!(names(&loaded), ["one"]);
    };
    replace(
        &file,
        &format!(
            "{}a: &a {}\nb: [{}]",
            namespace("two"),
            "x".repeat(100_000),
            "*a,".repeat(2000)
        ),
    );
    refused_with("aliases expand to more than the limit of 128 MiB").await;
    std::fs::File::options()
        .write(true)
        .open(&file)
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    refused_with("larger than the limit of 128 MiB").await;
}
