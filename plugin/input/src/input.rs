//! Lists directories, reads files and decodes their text, for everything that `-f` names.
//!
//! `Reader::read_all` reads plain manifests, and fails on the first file that it can't read. A tree uses the same functions,
//! but applies ignore files and skips such a file.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use gateway_documents::yaml::{FILE_BYTES, Limit};
use gateway_resources::decode;

use crate::exit::{Exit, Failure};

/// A file that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceFile {
    /// Its name in messages.
    pub name: String,
    /// Its path; `None` for stdin.
    pub path: Option<PathBuf>,
    /// Its contents.
    pub text: String,
}

/// Why a file or directory can't be read.
#[derive(Debug)]
pub enum ReadError {
    /// The system refused.
    Io(io::Error),
    /// The file exceeds [`FILE_BYTES`].
    TooLarge,
    /// The file is binary, or has an unknown encoding.
    NotText {
        /// The line of the first invalid byte.
        line: usize,
        /// What is wrong there.
        why: String,
    },
}

impl ReadError {
    /// The failure of a command that needs the file `name`.
    pub fn into_failure(self, name: impl fmt::Display) -> Failure {
        match self {
            Self::NotText { line, why } => bad_input(format!("{name}:{line}: {why}")),
            other => bad_input(format!("{name}: {other}")),
        }
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => match error.kind() {
                io::ErrorKind::NotFound => f.write_str("no such file or directory"),
                io::ErrorKind::PermissionDenied => f.write_str("permission denied"),
                _ => write!(f, "can't be read: {error}"),
            },
            Self::TooLarge => write!(f, "{}", Limit::FileBytes),
            Self::NotText { line: _, why } => f.write_str(why),
        }
    }
}

/// Reads files, and stdin where `-` asks for it.
pub struct Reader<'a> {
    stdin: &'a mut dyn Read,
    stdin_used: bool,
    /// Warnings about how the files were read. They are printed when the command ends, also if it fails.
    pub warnings: BTreeSet<String>,
}

impl<'a> Reader<'a> {
    /// A reader whose `-` is `stdin`.
    pub fn new(stdin: &'a mut dyn Read) -> Self {
        Self {
            stdin,
            stdin_used: false,
            warnings: BTreeSet::new(),
        }
    }

    /// Reads all `paths`: files in the order given, and those in a folder sorted by path.
    ///
    /// # Errors
    /// When a file can't be read or isn't text, or a folder holds no manifests.
    pub fn read_all(&mut self, paths: &[PathBuf]) -> Result<Vec<SourceFile>, Failure> {
        let mut files = Vec::new();
        for path in paths {
            if names_directory(path) {
                for manifest in manifests_below(path)? {
                    files.push(self.file(&manifest)?);
                }
            } else {
                files.push(self.file(path)?);
            }
        }
        Ok(files)
    }

    /// One file, or stdin for `-`.
    ///
    /// # Errors
    /// When it can't be read or holds no text.
    pub fn file(&mut self, path: &Path) -> Result<SourceFile, Failure> {
        if names_stdin(path) {
            return self.stdin();
        }
        let name = path.display().to_string();
        let text = read_bytes(path)
            .and_then(|bytes| decode_text(&bytes))
            .map_err(|error| error.into_failure(&name))?;
        Ok(SourceFile {
            name,
            path: Some(path.to_path_buf()),
            text,
        })
    }

    fn stdin(&mut self) -> Result<SourceFile, Failure> {
        if self.stdin_used {
            return Err(Failure::usage("stdin can be read only once, but `-` is given twice"));
        }
        self.stdin_used = true;

        let name = "stdin".to_owned();
        let text = read_to_limit(&mut *self.stdin)
            .and_then(|bytes| decode_text(&bytes))
            .map_err(|error| error.into_failure(&name))?;
        Ok(SourceFile { name, path: None, text })
    }
}

fn names_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Whether `path`, a value of `-f`, names a directory.
pub fn names_directory(path: &Path) -> bool {
    !names_stdin(path) && path.is_dir()
}

/// Whether `path` is named like a manifest.
pub fn has_manifest_extension(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| decode::has_manifest_extension(&name.to_string_lossy()))
}

/// The absolute path of `path`, which the user named, without links.
pub fn canonical_path(path: &Path) -> Result<PathBuf, Failure> {
    path.canonicalize()
        .map_err(|error| ReadError::Io(error).into_failure(path.display()))
}

/// The bytes of the file `path`.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, ReadError> {
    let file = std::fs::File::open(path)?;
    // This only saves reading a large file. `read_to_limit` also limits one whose size is unknown.
    if let Ok(metadata) = file.metadata() {
        check_size(metadata.len())?;
    }
    read_to_limit(file)
}

fn read_to_limit(source: impl Read) -> Result<Vec<u8>, ReadError> {
    let mut bytes = Vec::new();
    source.take(FILE_BYTES + 1).read_to_end(&mut bytes)?;
    check_size(bytes.len() as u64)?;
    Ok(bytes)
}

/// Refuses a file that is too large.
pub fn check_size(bytes: u64) -> Result<(), ReadError> {
    if bytes > FILE_BYTES {
        return Err(ReadError::TooLarge);
    }
    Ok(())
}

/// The text in `bytes`, which are UTF-8 or UTF-16.
pub fn decode_text(bytes: &[u8]) -> Result<String, ReadError> {
    match decode::text(bytes) {
        Ok(text) => Ok(text.into_owned()),
        Err((line, why)) => Err(ReadError::NotText { line, why }),
    }
}

/// A file, link or directory in a directory.
pub struct DirectoryEntry {
    /// The directory's path, joined with its name.
    pub path: PathBuf,
    /// False for a link to a directory. A search doesn't follow those, which avoids cycles.
    pub is_directory: bool,
}

/// The entries of `directory`, in any order. Hidden ones are skipped, since editors create them.
pub fn visible_entries(directory: &Path) -> Result<Vec<DirectoryEntry>, ReadError> {
    entries_where(directory, |name| !name.starts_with(b"."))
}

/// Like [`visible_entries`], and with all hidden entries but `.git`.
pub fn entries_without_git(directory: &Path) -> Result<Vec<DirectoryEntry>, ReadError> {
    entries_where(directory, |name| !name.eq_ignore_ascii_case(b".git"))
}

fn entries_where(directory: &Path, is_wanted: fn(&[u8]) -> bool) -> Result<Vec<DirectoryEntry>, ReadError> {
    let mut entries = Vec::new();
    for entry in directory.read_dir()? {
        let entry = entry?;
        if is_wanted(entry.file_name().as_encoded_bytes()) {
            entries.push(DirectoryEntry {
                path: entry.path(),
                is_directory: entry.file_type()?.is_dir(),
            });
        }
    }
    Ok(entries)
}

/// The manifests in `directory` and below, sorted by path. There has to be one.
fn manifests_below(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    let mut unvisited = vec![directory.to_path_buf()];
    while let Some(current) = unvisited.pop() {
        let entries = visible_entries(&current).map_err(|error| error.into_failure(current.display()))?;
        for DirectoryEntry { path, is_directory } in entries {
            if is_directory {
                unvisited.push(path);
            } else if has_manifest_extension(&path) {
                // Opening a named pipe would block. Any other error is reported when the file is read.
                if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
                    return Err(bad_input(format!("{}: it isn't a regular file", path.display())));
                }
                found.push(path);
            }
        }
    }

    if found.is_empty() {
        return Err(no_manifests_in(directory));
    }
    found.sort();
    Ok(found)
}

/// The failure for a `directory` without a manifest.
pub fn no_manifests_in(directory: &Path) -> Failure {
    let name = directory.display();
    bad_input(format!("{name}: no *.yaml, *.yml or *.json file in this directory"))
}

/// An error in an input file.
fn bad_input(message: String) -> Failure {
    Failure::new(Exit::BadInput, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(result: Result<Vec<SourceFile>, Failure>) -> String {
        match result {
            Ok(files) => format!("read {}", files.len()),
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn directories_are_read_sorted_and_errors_name_file_and_line() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::create_dir(at("b")).unwrap();
        std::fs::write(at("z.YAML"), "z: 1\n").unwrap();
        std::fs::write(at("b/a.json"), "{}").unwrap();
        std::fs::write(at("README.md"), "not a manifest").unwrap();
        std::fs::write(at(".z.yaml"), "half of a manif").unwrap();
        let mut none = io::empty();
        let mut reader = Reader::new(&mut none);
        let files = reader.read_all(&[folder.path().to_path_buf()]).unwrap();
        let names: Vec<_> = files.iter().map(|file| file.name.clone()).collect();
        assert_eq!(
            names,
            [at("b/a.json").display().to_string(), at("z.YAML").display().to_string()]
        );

        std::fs::write(at("binary"), b"a\nb\0c").unwrap();
        assert!(message(reader.read_all(&[at("binary")])).contains("binary:2: this is a binary file"));
        std::fs::write(at("latin1"), b"name: caf\xe9").unwrap();
        assert!(message(reader.read_all(&[at("latin1")])).contains("latin1:1: the text is not UTF-8"));
        assert!(message(reader.read_all(&[at("nowhere")])).ends_with("no such file or directory"));
        std::fs::create_dir(at("empty")).unwrap();
        assert!(message(reader.read_all(&[at("empty")])).contains("no *.yaml"));
    }

    #[test]
    fn stdin_given_twice_is_rejected() {
        let mut stdin = &b"a: 1"[..];
        let mut reader = Reader::new(&mut stdin);
        let twice = reader.read_all(&[PathBuf::from("-"), PathBuf::from("-")]);
        assert!(message(twice).contains("only once"));
    }
}
