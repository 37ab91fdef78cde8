//! The on-disk cache of Wasm modules by SHA-256, with an index from request to module. It survives restarts, so a
//! restarted agent doesn't need the sources to be up. Modules that haven't been used for a while are evicted when space
//! is needed.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use gateway_agent_support::program::private_files::{private_folder, replace};
use gateway_resources::externals::WasmModule;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use super::http::hexadecimal;

/// The maximum total size of the modules, in bytes, as in Envoy Gateway.
const CAPACITY: u64 = 1024 * 1024 * 1024;
/// A module used within this time isn't evicted. Needed modules are looked up, and so touched, every half hour.
const IN_USE: Duration = Duration::from_hours(1);

/// An index entry that is unused for this long is removed.
const INDEX_RETENTION: Duration = Duration::from_hours(30 * 24);

/// The subfolder of the index.
const INDEX_FOLDER: &str = "answers";

/// A folder of modules. Several agents may use the same one.
#[derive(Clone, Debug)]
pub(super) struct ModuleStore {
    folder: PathBuf,
    capacity: u64,
}

/// A cached module.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CachedModule {
    /// Its SHA-256.
    pub(super) sha256: String,
    /// The SHA-256 of the image it came from.
    pub(super) image_sha256: Option<String>,
}

impl From<CachedModule> for WasmModule {
    fn from(CachedModule { sha256, image_sha256 }: CachedModule) -> Self {
        Self {
            url: None,
            sha256,
            image_sha256,
            is_checked: true,
        }
    }
}

/// A module's file. The least recently used one sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ModuleFile {
    last_used: SystemTime,
    length: u64,
    path: PathBuf,
}

impl ModuleStore {
    /// Opens the store in `folder`, creating the folder if it is missing.
    ///
    /// # Errors
    /// When the folder can't be created or read.
    pub(super) fn open(folder: &Path) -> anyhow::Result<Self> {
        private_folder(&folder.join(INDEX_FOLDER))?;
        private_folder(folder)?;
        let store = Self {
            folder: folder.to_owned(),
            capacity: CAPACITY,
        };
        store.prune_index()?;
        Ok(store)
    }

    /// The file of a module.
    pub(super) fn file(&self, sha256: &str) -> PathBuf {
        self.folder.join(format!("{sha256}.wasm"))
    }

    /// The module for `key`, if it is still cached. Marks it as used. One that can't be read is downloaded again.
    pub(super) fn find(&self, key: &str) -> Option<CachedModule> {
        let index_entry = self.folder.join(INDEX_FOLDER).join(key);
        let json = fs::read(&index_entry).ok()?;
        let cached: CachedModule = serde_json::from_slice(&json).ok()?;
        for path in [self.file(&cached.sha256), index_entry] {
            let file = File::options().append(true).open(path).ok()?;
            // If its modification time can't be set, it may be evicted earlier but is still usable.
            let _ = file.set_modified(SystemTime::now());
        }
        Some(cached)
    }

    /// The module that this agent has downloaded for `key`, or else the one that it has copied from another replica.
    pub(super) fn find_last_good(&self, key: &str) -> Option<CachedModule> {
        self.find(key).or_else(|| self.find(&copy_key(key)))
    }

    /// Records that `cached` is another replica's module for `key`. It is used until this agent has downloaded its own.
    ///
    /// # Errors
    /// When it can't be written.
    pub(super) fn index_copy(&self, key: &str, cached: &CachedModule) -> anyhow::Result<()> {
        self.index(&copy_key(key), cached)
    }

    /// Records in the index that `cached` is the module for `key`.
    ///
    /// # Errors
    /// When it can't be written.
    pub(super) fn index(&self, key: &str, cached: &CachedModule) -> anyhow::Result<()> {
        replace(&self.folder.join(INDEX_FOLDER), key, &serde_json::to_vec(cached)?)
    }

    /// A temporary file for a download in progress. It is deleted on drop.
    ///
    /// # Errors
    /// When it can't be created.
    pub(super) fn temporary_file(&self) -> io::Result<NamedTempFile> {
        NamedTempFile::new_in(&self.folder)
    }

    /// Stores a complete module, and returns its SHA-256.
    ///
    /// # Errors
    /// When there is no room for it, or it can't be written.
    pub(super) fn insert(&self, mut module: NamedTempFile) -> io::Result<String> {
        module.flush()?;
        let mut digest = Digest(Context::new(&SHA256));
        let length = io::copy(&mut module.reopen()?, &mut digest)?;
        let sha256 = hexadecimal(digest.0.finish().as_ref());
        self.make_room(length)?;
        self.prune_index()?;
        module.persist(self.file(&sha256))?;
        Ok(sha256)
    }

    /// How many modules there are, for a gauge. It is 0 if the folder can't be read, which `insert` reports.
    pub(super) fn count(&self) -> usize {
        self.modules().map(|modules| modules.len()).unwrap_or_default()
    }

    /// The modules, least recently used first.
    fn modules(&self) -> io::Result<Vec<ModuleFile>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            // Another agent may have taken it away meanwhile.
            let Ok(metadata) = path.metadata() else { continue };
            if path.extension().is_some_and(|extension| extension == "wasm") {
                found.push(ModuleFile {
                    last_used: metadata.modified()?,
                    length: metadata.len(),
                    path,
                });
            }
        }
        found.sort();
        Ok(found)
    }

    /// Removes the index entries that have been unused for too long.
    fn prune_index(&self) -> io::Result<()> {
        for entry in fs::read_dir(self.folder.join(INDEX_FOLDER))? {
            let entry = entry?;
            // Another agent may remove the entry at any time, so neither step has to succeed.
            let last_used = entry.metadata().and_then(|metadata| metadata.modified());
            if last_used.is_ok_and(|time| is_older_than(time, INDEX_RETENTION)) {
                let _ = fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    /// Evicts the least recently used modules until there is room for `length` more bytes.
    fn make_room(&self, length: u64) -> io::Result<()> {
        let modules = self.modules()?;
        let mut taken: u64 = modules.iter().map(|module| module.length).sum();
        for module in modules {
            if taken.saturating_add(length) <= self.capacity {
                break;
            }
            if is_older_than(module.last_used, IN_USE) {
                fs::remove_file(module.path)?;
                taken = taken.saturating_sub(module.length);
            }
        }
        if taken.saturating_add(length) <= self.capacity {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "the Wasm cache is full: modules in use take {} of {} MiB",
            taken >> 20,
            self.capacity >> 20
        )))
    }
}

fn copy_key(key: &str) -> String {
    format!("copy-{key}")
}

/// A key for a request that consists of `parts`.
pub(super) fn fingerprint_of(parts: &[&[u8]]) -> String {
    // Each part follows its length, so that different parts can't add up to the same bytes.
    let mut digest = Context::new(&SHA256);
    for part in parts {
        digest.update(&part.len().to_be_bytes());
        digest.update(part);
    }
    hexadecimal(digest.finish().as_ref())
}

/// Whether more than `age` has passed since `time`. A time in the future isn't old.
fn is_older_than(time: SystemTime, age: Duration) -> bool {
    time.elapsed().is_ok_and(|elapsed| elapsed > age)
}

/// Adapts a hasher to `io::Write`.
struct Digest(Context);

impl io::Write for Digest {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keep(store: &ModuleStore, content: &str) -> io::Result<String> {
        let mut module = store.temporary_file()?;
        module.write_all(content.as_bytes())?;
        store.insert(module)
    }

    #[test]
    fn cached_module_is_found_by_key_until_its_file_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let store = ModuleStore::open(folder.path()).unwrap();
        let sha256 = keep(&store, "abc").unwrap();
        assert_eq!(
            sha256,
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
        );
        let cached = CachedModule {
            sha256: sha256.clone(),
            image_sha256: None,
        };
        assert_eq!(store.find("q"), None);
        store.index("q", &cached).unwrap();
        assert_eq!(ModuleStore::open(folder.path()).unwrap().find("q"), Some(cached));
        fs::remove_file(store.file(&sha256)).unwrap();
        assert_eq!((store.find("q"), store.count()), (None, 0));
    }

    #[test]
    fn full_module_cache_evicts_only_unused_modules() {
        let folder = tempfile::tempdir().unwrap();
        let store = ModuleStore {
            capacity: 8,
            ..ModuleStore::open(folder.path()).unwrap()
        };
        let old = keep(&store, "old!").unwrap();
        let new = keep(&store, "new!").unwrap();
        assert!(keep(&store, "more").unwrap_err().to_string().contains("modules in use"));
        let long_ago = SystemTime::now() - 2 * IN_USE;
        File::options()
            .append(true)
            .open(store.file(&old))
            .unwrap()
            .set_modified(long_ago)
            .unwrap();
        keep(&store, "more").unwrap();
        assert!(!store.file(&old).exists() && store.file(&new).exists());
        assert_eq!(store.count(), 2);
    }
}
