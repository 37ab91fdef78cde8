//! Writes the manifests to a directory. It replaces only the unedited files of an earlier run, and deletes none.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_convert::manifests::objects::Manifest;
use gateway_findings::words::count;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_plugin_input::input::{self, DirectoryEntry, ReadError};
use serde_json::{Value, json};

use super::names::{is_dns_label, is_label_value};
use crate::render::convert::manifests::manifests;
use crate::render::yaml::from_json;

const SHARED: &str = "shared.yaml";
const SECRETS: &str = "secrets.yaml";
const KUSTOMIZATION: &str = "kustomization.yaml";

/// How the first line of each file starts. The checksum of the other lines follows.
const MARKER: &str = "# Written by `kubectl gateway convert`, which replaces this file unless it is edited. Checksum: ";

/// What a path has before it is written.
#[derive(PartialEq, Eq)]
enum ExistingFile {
    Absent,
    Unedited,
    Edited,
    Foreign,
}

/// Writes `objects` to `directory`, and returns the sentences for the summary.
pub(super) fn write(directory: &Path, objects: &[Manifest]) -> Result<Vec<String>, Failure> {
    let files = file_texts(objects)?;
    require_no_conflict(directory, &files)?;
    let stale = stale_files(directory, &files)?;
    for (name, text) in &files {
        let path = directory.join(name);
        replace(&path, text, name == SECRETS)
            .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", path.display())))?;
    }

    let mut sentences = vec![format!(
        "Wrote {} to {}",
        count(files.len(), "file"),
        directory.display()
    )];
    if files.contains_key(SECRETS) {
        sentences.push(format!(
            "{} has password hashes, so {KUSTOMIZATION} doesn't list it. Keep it out of Git, and apply it yourself",
            directory.join(SECRETS).display()
        ));
    }
    if !stale.is_empty() {
        let names: Vec<String> = stale.iter().map(|path| path.display().to_string()).collect();
        sentences.push(format!(
            "From an earlier run, and not in {KUSTOMIZATION}: {}. If their Ingresses are gone, delete these files \
             and their objects. Otherwise complete the input before you apply",
            names.join(", ")
        ));
    }
    Ok(sentences)
}

/// The text of each file without its first line, by its path in the directory.
fn file_texts(objects: &[Manifest]) -> Result<BTreeMap<String, String>, Failure> {
    let applications: BTreeSet<&ObjectKey> = objects
        .iter()
        .filter_map(|manifest| manifest.application.as_ref())
        .collect();
    let mut groups: BTreeMap<String, Vec<&Manifest>> = BTreeMap::new();
    for manifest in objects {
        let is_secret = manifest.object.get("kind").and_then(Value::as_str) == Some("Secret");
        let name = match &manifest.application {
            _ if is_secret => SECRETS.to_owned(),
            Some(application) => file_of(application, &applications)?,
            None => SHARED.to_owned(),
        };
        groups.entry(name).or_default().push(manifest);
    }

    let mut resources: Vec<&String> = groups.keys().filter(|name| *name != SECRETS).collect();
    resources.sort_by_key(|name| *name != SHARED);
    let kustomization =
        json!({"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": resources});
    let kustomization = from_json(&kustomization)
        .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode {KUSTOMIZATION}: {error}")))?;

    let mut files = BTreeMap::from([(KUSTOMIZATION.to_owned(), kustomization)]);
    for (name, group) in groups {
        files.insert(name, manifests(group)?);
    }
    Ok(files)
}

/// `NAMESPACE/NAME.yaml` for one of `all` applications. The names and labels that Kubernetes accepts can't leave the
/// directory, or be those of its other files.
fn file_of(application: &ObjectKey, all: &BTreeSet<&ObjectKey>) -> Result<String, Failure> {
    let namespace = &*application.namespace;
    let name = &*application.name;
    if !is_dns_label(namespace) || !is_label_value(name) {
        let message = format!("application {application}: its namespace or name is invalid, so it can't name a file");
        let hint = "correct the namespace, name or application label of its Ingresses";
        return Err(Failure::new(Exit::BadInput, message).hint(hint));
    }

    // On macOS and Windows, names that differ only in case are one file. No name has a `+`.
    let differs_in_case = |other: &&ObjectKey| {
        *other != application && other.namespace == application.namespace && other.name.eq_ignore_ascii_case(name)
    };
    if name.contains(|letter: char| letter.is_ascii_uppercase()) && all.iter().any(differs_in_case) {
        let mut checksum = flate2::Crc::new();
        checksum.update(name.as_bytes());
        return Ok(format!("{namespace}/{name}+{:08x}.yaml", checksum.sum()));
    }
    Ok(format!("{namespace}/{name}.yaml"))
}

/// The first line for `text`. It doesn't depend on the kind of line break, which Git may change.
fn first_line(text: &str) -> String {
    let mut checksum = flate2::Crc::new();
    for line in text.lines() {
        checksum.update(line.as_bytes());
        checksum.update(b"\n");
    }
    format!("{MARKER}{:08x}", checksum.sum())
}

fn examine(path: &Path) -> Result<ExistingFile, Failure> {
    let unreadable = |error: ReadError| error.into_failure(path.display());
    match path.symlink_metadata() {
        Ok(metadata) if metadata.is_file() => {}
        Ok(_) => return Ok(ExistingFile::Foreign),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(ExistingFile::Absent),
        Err(error) => return Err(unreadable(error.into())),
    }

    let bytes = input::read_bytes(path).map_err(unreadable)?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(match text.split_once('\n') {
        Some((first, rest)) if first.trim_end() == first_line(rest) => ExistingFile::Unedited,
        _ if text.starts_with(MARKER) => ExistingFile::Edited,
        _ => ExistingFile::Foreign,
    })
}

/// Fails if writing `files` would lose something in `directory`, or follow a link out of it.
fn require_no_conflict(directory: &Path, files: &BTreeMap<String, String>) -> Result<(), Failure> {
    let mut conflicts = BTreeMap::new();
    for name in files.keys() {
        if let Some((namespace, _)) = name.split_once('/') {
            let parent = directory.join(namespace);
            // Any error is reported for the file in it.
            if parent.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir()) {
                conflicts.insert(parent, "is a file or a link, and not a directory");
                continue;
            }
        }
        let path = directory.join(name);
        let why = match examine(&path)? {
            ExistingFile::Absent | ExistingFile::Unedited => continue,
            ExistingFile::Edited => "was edited after convert wrote it",
            ExistingFile::Foreign => "wasn't written by convert",
        };
        conflicts.insert(path, why);
    }
    if conflicts.is_empty() {
        return Ok(());
    }

    let message = format!(
        "nothing was written, because {} has conflicting files",
        directory.display()
    );
    let mut failure = Failure::new(Exit::BadInput, message);
    for (path, why) in conflicts {
        failure = failure.hint(format!("{} {why}", path.display()));
    }
    Err(failure.hint("move or delete them, or choose another --output-dir"))
}

/// The files of an earlier run in `directory` that aren't among `files`.
fn stale_files(directory: &Path, files: &BTreeMap<String, String>) -> Result<Vec<PathBuf>, Failure> {
    if !directory.exists() {
        return Ok(Vec::new());
    }
    let entries = |path: &Path| input::visible_entries(path).map_err(|error| error.into_failure(path.display()));
    let mut candidates = Vec::new();
    for DirectoryEntry { path, is_directory } in entries(directory)? {
        if is_directory {
            candidates.extend(entries(&path)?.into_iter().map(|entry| entry.path));
        } else {
            candidates.push(path);
        }
    }

    let mut stale = Vec::new();
    for path in candidates {
        let relative = path.strip_prefix(directory).unwrap_or(&path);
        let name = relative.to_string_lossy().replace('\\', "/");
        if name.ends_with(".yaml") && !files.contains_key(&name) && examine(&path)? != ExistingFile::Foreign {
            stale.push(path);
        }
    }
    stale.sort();
    Ok(stale)
}

/// Replaces `path` in one step with `text` and its first line. Only its owner can read a file that `is_secret`.
fn replace(path: &Path, text: &str, is_secret: bool) -> io::Result<()> {
    let parent = path.parent().unwrap_or(path);
    std::fs::create_dir_all(parent)?;
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    {
        let mode = if is_secret { 0o600 } else { 0o666 };
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
    }
    #[cfg(not(unix))]
    let _ = (is_secret, &mut builder);

    let mut file = builder.tempfile_in(parent)?;
    file.write_all(format!("{}\n{text}", first_line(text)).as_bytes())?;
    file.persist(path)?;
    Ok(())
}
