//! The files of one tree. Every read of a tree is made here, and none leaves it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::resources::decode;
use gateway_shared::yaml::Budget;
use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::budget::{RenderBudget, VALUE_BYTES, parsed_bytes};
use super::document::Document;
use super::ignores::Ignores;
use crate::exit::{Exit, Failure};
use crate::input::{self, SourceFile};

/// The names of a kustomization's file.
const KUSTOMIZATION_FILES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// A file that was read.
#[derive(Debug)]
pub(super) struct ParsedFile {
    pub(super) source: Arc<SourceFile>,
    pub(super) documents: Vec<Document>,
}

/// Why a file has no text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Unreadable {
    Missing,
    Outside,
    Excluded,
    /// It is binary or encrypted, exceeds a limit, or can't be opened.
    Invalid(String),
}

impl std::fmt::Display for Unreadable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Missing => f.write_str("it doesn't exist"),
            Self::Outside => f.write_str("it is outside the tree"),
            Self::Excluded => f.write_str("--exclude matches it"),
            Self::Invalid(why) => f.write_str(why),
        }
    }
}

/// One tree. All its paths are absolute, and have no `..`.
pub(super) struct Files {
    /// The directory that the user named.
    pub(super) directory: PathBuf,
    /// That directory as the user wrote it.
    written: PathBuf,
    /// The directory that references may not leave.
    pub(super) root: PathBuf,
    excluded: Gitignore,
    /// The YAML and JSON files in `directory` that aren't hidden, ignored or excluded.
    pub(super) listed: BTreeSet<PathBuf>,
    read: RefCell<BTreeMap<PathBuf, Result<Arc<ParsedFile>, Unreadable>>>,
    /// Texts to read instead of the files on disk, by canonical path.
    edited: BTreeMap<PathBuf, String>,
    ignores: Ignores,
    /// What the aliases in all files may still expand to.
    aliases: RefCell<Budget>,
    pub(super) budget: Arc<RenderBudget>,
}

/// `path` without `.` and `..`, as far as its text allows.
pub(super) fn normalized(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if result.file_name().is_some() => drop(result.pop()),
            Component::ParentDir if result.has_root() => {}
            other => result.push(other),
        }
    }
    result
}

/// The tree that `directory` is in: its Git work tree, or else the current directory if `written` leads down from that.
pub(super) fn root_of(directory: &Path, written: &Path) -> PathBuf {
    let current = std::env::current_dir().and_then(|it| it.canonicalize()).ok();
    let current = current.filter(|current| written.is_relative() && directory.starts_with(current));
    let repository = directory.ancestors().find(|it| it.join(".git").exists());
    repository
        .map(Path::to_path_buf)
        .or(current)
        .unwrap_or_else(|| directory.to_path_buf())
}

/// A temporary directory that only this user can read, since the copies in it include Secrets.
pub(super) fn private_directory() -> std::io::Result<tempfile::TempDir> {
    let directory = tempfile::tempdir()?;
    #[cfg(unix)]
    std::fs::set_permissions(directory.path(), std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
    Ok(directory)
}

/// A [private directory](private_directory) for the copies that tools get, and its canonical path.
pub(super) fn stage_directory() -> Result<(tempfile::TempDir, PathBuf), Failure> {
    let failed = |error| {
        Failure::new(
            Exit::Undetermined,
            format!("a temporary directory can't be created: {error}"),
        )
    };
    let directory = private_directory().map_err(failed)?;
    let path = directory.path().canonicalize().map_err(failed)?;
    Ok((directory, path))
}

impl Files {
    /// Lists the directory `written`. `root` overrides the tree that it is in.
    pub(super) fn open(
        written: &Path,
        root: Option<&Path>,
        excludes: &[String],
        edited: &BTreeMap<PathBuf, String>,
        budget: &Arc<RenderBudget>,
    ) -> Result<Self, Failure> {
        let directory = written
            .canonicalize()
            .map_err(|error| input::unreadable(written, &error))?;
        let root = root.map_or_else(|| root_of(&directory, written), Path::to_path_buf);
        let invalid = |error: ignore::Error| Failure::new(Exit::Usage, format!("invalid --exclude: {error}"));
        let mut excluded = GitignoreBuilder::new(&directory);
        for pattern in excludes {
            let below = Path::new(pattern)
                .strip_prefix(written)
                .ok()
                .filter(|it| !it.as_os_str().is_empty());
            let below = below.map(|path| format!("/{}", path.display()));
            for line in below.iter().chain([pattern]) {
                excluded.add_line(None, line).map_err(invalid)?;
            }
        }
        let files = Self {
            directory,
            written: written.to_path_buf(),
            root,
            excluded: excluded.build().map_err(invalid)?,
            listed: BTreeSet::new(),
            read: RefCell::default(),
            edited: edited.clone(),
            ignores: Ignores::default(),
            aliases: Budget::of_files().into(),
            budget: Arc::clone(budget),
        };
        Ok(Self {
            listed: files.manifests_below(&files.directory).into_iter().collect(),
            ..files
        })
    }

    /// The files in `directory` and below, without those that are hidden, ignored by Git or excluded. Links to
    /// directories aren't followed.
    pub(super) fn below(&self, directory: &Path) -> Vec<PathBuf> {
        let mut found = self.ignores.files_below(directory, &self.root, &self.budget);
        found.retain(|path| !self.is_excluded(path));
        found
    }

    /// The YAML and JSON files among those [below](Self::below) `directory`.
    pub(super) fn manifests_below(&self, directory: &Path) -> Vec<PathBuf> {
        let is_wanted = |path: &PathBuf| input::has_manifest_extension(path) || Self::is_kustomization(path);
        let found: Vec<PathBuf> = self.below(directory).into_iter().filter(is_wanted).collect();
        self.budget
            .spend_bytes(found.iter().map(|path| VALUE_BYTES + path.as_os_str().len()).sum());
        found
    }

    fn is_excluded(&self, path: &Path) -> bool {
        path.starts_with(&self.directory)
            && self
                .excluded
                .matched_path_or_any_parents(path, path.is_dir())
                .is_ignore()
    }

    /// Whether the canonical path `target` is in the work tree. Git's own directory isn't, and may hold credentials.
    pub(super) fn contains(&self, target: &Path) -> bool {
        target
            .strip_prefix(&self.root)
            .is_ok_and(|rest| !rest.iter().any(|step| step.eq_ignore_ascii_case(".git")))
    }

    /// The path that `reference` in the directory `base` names.
    pub(super) fn resolve(&self, base: &Path, reference: &str) -> Result<PathBuf, Unreadable> {
        let path = normalized(&base.join(reference));
        if !path.starts_with(&self.root) {
            return Err(Unreadable::Outside);
        }
        match path.canonicalize() {
            Ok(target) if !self.contains(&target) => Err(Unreadable::Outside),
            Ok(_) if self.is_excluded(&path) => Err(Unreadable::Excluded),
            Ok(_) => Ok(path),
            Err(_) => Err(Unreadable::Missing),
        }
    }

    /// The name of `path` in messages: the way to it from the current directory.
    pub(super) fn name(&self, path: &Path) -> String {
        let up = self
            .directory
            .ancestors()
            .enumerate()
            .find_map(|(up, it)| Some((up, path.strip_prefix(it).ok()?)));
        let name = match up {
            Some((0, rest)) if rest.as_os_str().is_empty() => self.written.clone(),
            Some((0, rest)) => self.written.join(rest),
            Some((up, rest)) => normalized(&self.written.join("../".repeat(up)).join(rest)),
            None => path.to_path_buf(),
        };
        name.display().to_string()
    }

    /// The bytes of the file `path`.
    pub(super) fn bytes(&self, path: &Path) -> Result<Vec<u8>, Unreadable> {
        let path = self.resolve(path, "")?;
        // Opening a named pipe would block.
        if !path.is_file() {
            return Err(Unreadable::Invalid("it isn't a file".to_owned()));
        }
        self.within_budget()?;
        let bytes = match path.canonicalize().ok().and_then(|target| self.edited.get(&target)) {
            Some(text) => text.clone().into_bytes(),
            None => input::bytes_of(&path).map_err(Unreadable::Invalid)?,
        };
        self.budget.spend_bytes(bytes.len());
        Ok(bytes)
    }

    fn within_budget(&self) -> Result<(), Unreadable> {
        match self.budget.exceeded() {
            Some(limit) => Err(Unreadable::Invalid(limit.to_string())),
            None => Ok(()),
        }
    }

    /// The file `path`, split into documents.
    pub(super) fn read(&self, path: &Path) -> Result<Arc<ParsedFile>, Unreadable> {
        let mut read = self.read.borrow_mut();
        read.entry(path.to_path_buf())
            .or_insert_with(|| self.parse(path).map(Arc::new))
            .clone()
    }

    fn parse(&self, path: &Path) -> Result<ParsedFile, Unreadable> {
        let text = decode::text(&self.bytes(path)?)
            .map_err(|(_, why)| Unreadable::Invalid(why))?
            .into_owned();
        let source = Arc::new(SourceFile {
            name: self.name(path),
            path: Some(path.to_path_buf()),
            text,
        });
        let texts: Vec<&str> = decode::documents(&source.text)
            .iter()
            .map(|document| document.text)
            .collect();
        let mut kinds = source.text.lines().filter_map(|line| line.strip_prefix("kind:"));
        for text in &texts {
            // Definitions, and files without objects, are rarely parsed.
            let is_parsed = text.contains("apiVersion") && !text.contains("kind: CustomResourceDefinition");
            self.budget
                .spend_bytes(size_of::<Document>() + if is_parsed { parsed_bytes(text) } else { 0 });
        }
        self.within_budget()?;
        let documents = match self.aliases.borrow_mut().admit(&texts) {
            Ok(()) => Document::all(&source),
            // The decoder reports the limit as an error.
            Err(_) if kinds.any(|kind| ObjectKind::named(kind.trim()).is_some()) => {
                vec![Document {
                    is_named: true,
                    ..Document::unparsed(&source)
                }]
            }
            Err((_, limit)) => return Err(Unreadable::Invalid(limit.to_string())),
        };
        for document in documents
            .iter()
            .filter(|it| it.is_manifest() && it.kind != "CustomResourceDefinition")
        {
            if document.may_have_aliases() {
                self.budget.spend_value(document.value());
                self.within_budget()?;
            }
        }
        Ok(ParsedFile { documents, source })
    }

    /// The documents of the file `path`; none if it can't be read.
    pub(super) fn documents(&self, path: &Path) -> Vec<Document> {
        if self.budget.is_spent() {
            return Vec::new();
        }
        self.read(path).map(|file| file.documents.clone()).unwrap_or_default()
    }

    /// Whether `path` is the file of a kustomization.
    pub(super) fn is_kustomization(path: &Path) -> bool {
        path.file_name()
            .is_some_and(|name| KUSTOMIZATION_FILES.iter().any(|it| name == *it))
    }

    /// The file that makes `directory` a kustomization. A Flux Kustomization may have the same file name.
    pub(super) fn kustomization_in(&self, directory: &Path) -> Option<PathBuf> {
        let path = KUSTOMIZATION_FILES
            .iter()
            .map(|name| directory.join(name))
            .find(|path| path.is_file())?;
        let is_of_kustomize = |it: &Document| matches!(it.group(), "" | "kustomize.config.k8s.io");
        self.documents(&path).iter().all(is_of_kustomize).then_some(path)
    }

    /// Whether `directory` is a Helm chart.
    pub(super) fn is_chart(directory: &Path) -> bool {
        directory.join("Chart.yaml").is_file()
    }
}
