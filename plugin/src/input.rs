//! Input files: reads what `-f` names in full, keeping the names so that errors can give file and line.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

use gateway_shared::resources::decode;
use gateway_shared::yaml::{FILE_BYTES, Limit};

use crate::exit::{Exit, Failure};

/// The extensions a folder is searched for, as kubectl does.
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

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

/// Reads files, and stdin where `-` asks for it.
pub struct Reader<'a> {
    stdin: &'a mut dyn Read,
    stdin_used: bool,
    /// Warnings about how the files were read. They are printed when the command ends, also if it fails.
    pub(crate) warnings: BTreeSet<String>,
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
    pub fn all(&mut self, paths: &[PathBuf]) -> Result<Vec<SourceFile>, Failure> {
        let mut files = Vec::new();
        for path in paths {
            if path.as_os_str() == "-" {
                files.push(self.stdin()?);
            } else if path.is_dir() {
                let before = files.len();
                for path in manifests_below(path)? {
                    files.push(self.file(&path)?);
                }
                if files.len() == before {
                    return Err(bad_input(format!(
                        "{}: no *.yaml, *.yml or *.json file in this directory",
                        path.display()
                    )));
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
        if path.as_os_str() == "-" {
            return self.stdin();
        }
        let name = path.display().to_string();
        let file = std::fs::File::open(path).map_err(|error| unreadable(path, &error))?;
        within_limit(&name, file.metadata().map_or(0, |metadata| metadata.len()))?;
        Ok(SourceFile {
            path: Some(path.to_path_buf()),
            ..read(name, file)?
        })
    }

    fn stdin(&mut self) -> Result<SourceFile, Failure> {
        if std::mem::replace(&mut self.stdin_used, true) {
            return Err(Failure::usage("stdin can be read only once, but `-` is given twice"));
        }
        read("stdin".to_owned(), &mut *self.stdin)
    }
}

/// Reads all of `source`, which has to be text.
fn read(name: String, source: impl Read) -> Result<SourceFile, Failure> {
    let mut bytes = Vec::new();
    let read = source.take(FILE_BYTES + 1).read_to_end(&mut bytes);
    read.map_err(|error| bad_input(format!("{name}: {}", describe_io_error(&error))))?;
    within_limit(&name, bytes.len() as u64)?;
    match decode::text(&bytes) {
        Ok(text) => Ok(SourceFile {
            name,
            path: None,
            text: text.into_owned(),
        }),
        Err((line, why)) => Err(bad_input(format!("{name}:{line}: {why}"))),
    }
}

/// Refuses a file that is too large.
pub(crate) fn within_limit(name: &str, bytes: u64) -> Result<(), Failure> {
    if bytes > FILE_BYTES {
        Err(bad_input(format!("{name}: {}", Limit::FileBytes)))
    } else {
        Ok(())
    }
}

/// The manifests in `folder` and below, sorted by path. Hidden files are skipped, since editors create them. Symlinks
/// to folders aren't followed, which avoids cycles.
fn manifests_below(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    let mut open = vec![folder.to_path_buf()];
    while let Some(folder) = open.pop() {
        let fault = |error: &std::io::Error| unreadable(&folder, error);
        for entry in std::fs::read_dir(&folder).map_err(|error| fault(&error))? {
            let entry = entry.map_err(|error| fault(&error))?;
            let path = entry.path();
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            }
            if entry.file_type().map_err(|error| fault(&error))?.is_dir() {
                open.push(path);
            } else if has_manifest_extension(&path) {
                // Opening a named pipe would block.
                if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
                    return Err(bad_input(format!("{}: it isn't a regular file", path.display())));
                }
                found.push(path);
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Whether `path` is named like a manifest.
pub(crate) fn has_manifest_extension(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| EXTENSIONS.iter().any(|it| extension == *it))
}

/// The bytes of the file `path`, or why they can't be read.
pub(crate) fn bytes_of(path: &Path) -> Result<Vec<u8>, String> {
    match path.metadata() {
        Ok(metadata) if metadata.len() > FILE_BYTES => Err(Limit::FileBytes.to_string()),
        _ => std::fs::read(path).map_err(|error| describe_io_error(&error)),
    }
}

/// The failure for a file or directory that can't be read.
pub(crate) fn unreadable(path: &Path, error: &std::io::Error) -> Failure {
    bad_input(format!("{}: {}", path.display(), describe_io_error(error)))
}

/// Why a file can't be read, without the OS error number.
fn describe_io_error(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound => "no such file or directory".to_owned(),
        std::io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        _ => format!("can't be read: {error}"),
    }
}

/// A fault of an input file.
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
        std::fs::write(at("z.yaml"), "z: 1\n").unwrap();
        std::fs::write(at("b/a.json"), "{}").unwrap();
        std::fs::write(at("README.md"), "not a manifest").unwrap();
        std::fs::write(at(".z.yaml"), "half of a manif").unwrap();
        let mut none = std::io::empty();
        let mut reader = Reader::new(&mut none);
        let files = reader.all(&[folder.path().to_path_buf()]).unwrap();
        let names: Vec<_> = files.iter().map(|file| file.name.clone()).collect();
        assert_eq!(
            names,
            [at("b/a.json").display().to_string(), at("z.yaml").display().to_string()]
        );

        std::fs::write(at("binary"), b"a\nb\0c").unwrap();
        assert!(message(reader.all(&[at("binary")])).contains("binary:2: this is a binary file"));
        std::fs::write(at("latin1"), b"name: caf\xe9").unwrap();
        assert!(message(reader.all(&[at("latin1")])).contains("latin1:1: the text is not UTF-8"));
        assert!(message(reader.all(&[at("nowhere")])).ends_with("no such file or directory"));
        std::fs::create_dir(at("empty")).unwrap();
        assert!(message(reader.all(&[at("empty")])).contains("no *.yaml"));
    }

    #[test]
    fn stdin_given_twice_is_rejected() {
        let mut stdin = &b"a: 1"[..];
        let mut reader = Reader::new(&mut stdin);
        let twice = reader.all(&[PathBuf::from("-"), PathBuf::from("-")]);
        assert!(message(twice).contains("only once"));
    }
}
