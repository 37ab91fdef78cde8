//! Writes a Git revision of a tree to a temporary directory. Git runs no filter or hook for that.

use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::path::{Component, Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use tempfile::TempDir;

use super::budget::{RenderBudget, TIME_WITH_DOWNLOADS};
use super::files::{self, Files};
use super::render::tool::{self, ToolError};
use crate::exit::{Exit, Failure};
use crate::input::{self, ReadError};

/// A larger file is written as empty, unless it is a manifest or a chart archive. No ConfigMap can hold it.
const MAX_OTHER_FILE_BYTES: u64 = 16 << 20;

/// The size of all files of a revision. A few objects of Git can stand for any number of files.
const MAX_REVISION_BYTES: u64 = 4 << 30;

/// The mode of a symbolic link.
const LINK_MODE: &str = "120000";

/// One revision of a repository.
pub(crate) struct Checkout {
    directory: TempDir,
    /// The top of the work tree.
    repository: PathBuf,
}

/// Why a revision can't be written.
enum CheckoutError {
    /// Git lacks the contents of the file with this name.
    MissingObject(String),
    /// The manifest or chart archive with this name is too large to read.
    TooLarge(String),
    Failed(io::Error),
}

impl From<io::Error> for CheckoutError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

impl CheckoutError {
    fn into_failure(self, revision: &str) -> Failure {
        match self {
            Self::MissingObject(name) => {
                let message = format!("{revision} can't be compared: Git lacks its version of {name}");
                Failure::new(Exit::Undetermined, message)
                    .hint("a partial clone lacks the files of other revisions: clone without --filter")
            }
            Self::TooLarge(name) => {
                let message = format!("{revision} can't be compared: {name}: {}", ReadError::TooLarge);
                Failure::new(Exit::Undetermined, message)
            }
            Self::Failed(error) => Failure::new(Exit::BadInput, format!("{revision} can't be read: {error}")),
        }
    }
}

impl Checkout {
    /// `revision` of the repository that `path` is in; `None` if there is no such repository or revision.
    pub(crate) fn create(path: &Path, revision: &str) -> Result<Option<Self>, Failure> {
        // Stdin, and a path that doesn't exist, stand for the current directory. Reading such a path reports it.
        let path = path.canonicalize().unwrap_or_default();
        let Some(repository) = files::git_work_tree(&path) else {
            return Ok(None);
        };

        let budget = RenderBudget::new(TIME_WITH_DOWNLOADS);
        let Some(tree) = find_tree(repository, revision, &budget)? else {
            return Ok(None);
        };
        let directory = write_tree(repository, &tree, &budget).map_err(|error| error.into_failure(revision))?;
        Ok(Some(Self {
            directory,
            repository: repository.to_path_buf(),
        }))
    }

    /// The top of the revision.
    pub(crate) fn root(&self) -> PathBuf {
        let path = self.directory.path();
        // The directory exists as long as `self`, so it has a canonical path.
        path.canonicalize().unwrap_or_else(|_| path.to_path_buf())
    }

    /// The place of `path` of the work tree in the revision; `None` if it isn't there.
    pub(crate) fn place_of(&self, path: &Path) -> Option<PathBuf> {
        let in_work_tree = path.canonicalize().ok()?;
        let relative = in_work_tree.strip_prefix(&self.repository).ok()?;
        let root = self.root();
        let place = root.join(relative).canonicalize().ok()?;
        // A link in the revision may lead out of it.
        place.starts_with(&root).then_some(place)
    }
}

/// A Git command for `repository` that starts no file system monitor and fetches nothing.
fn git(repository: &Path) -> Command {
    let mut command = Command::new("git");
    command
        .arg("-C")
        .arg(repository)
        .args(["-c", "core.fsmonitor=false"])
        .env("GIT_NO_LAZY_FETCH", "1");
    command
}

/// The ID of the tree of `revision`; `None` if there is no such revision.
fn find_tree(repository: &Path, revision: &str, budget: &RenderBudget) -> Result<Option<String>, Failure> {
    let name = format!("{revision}^{{tree}}");
    let mut command = git(repository);
    command.args(["rev-parse", "--verify", "--quiet", "--end-of-options", &name]);
    match tool::run(&mut command, budget) {
        Ok(id) => Ok(Some(String::from_utf8_lossy(&id).trim().to_owned())),
        // With `--quiet`, Git prints nothing for an unknown revision.
        Err(ToolError::Failed(message)) if message.is_empty() => Ok(None),
        Err(ToolError::Failed(message)) => Err(Failure::new(Exit::BadInput, format!("git fails: {message}"))),
        Err(ToolError::NotInstalled) => Err(Failure::new(Exit::BadInput, "a revision needs git in the PATH")),
    }
}

/// Writes the files of `tree` to a new temporary directory.
fn write_tree(repository: &Path, tree: &str, budget: &RenderBudget) -> Result<TempDir, CheckoutError> {
    let directory = files::private_directory()?;
    let listing = list_tree(repository, tree, budget)?;

    let mut blobs = BlobReader::start(repository)?;
    let written = write_entries(&listing, directory.path(), &mut blobs, budget);
    blobs.stop()?;
    written?;
    Ok(directory)
}

/// The output of `git ls-tree` for all files of `tree`. A NUL ends each entry.
fn list_tree(repository: &Path, tree: &str, budget: &RenderBudget) -> io::Result<String> {
    let listing = match tool::run(git(repository).args(["ls-tree", "-r", "-z", tree]), budget) {
        Ok(listing) => listing,
        Err(ToolError::Failed(message)) => return Err(io::Error::other(message)),
        Err(ToolError::NotInstalled) => return Err(io::ErrorKind::NotFound.into()),
    };
    budget.spend_objects(listing.split(|byte| *byte == 0).count());
    Ok(String::from_utf8_lossy(&listing).into_owned())
}

/// A file or link of a revision.
struct TreeEntry<'l> {
    /// Its path from the top of the repository.
    name: &'l str,
    /// The ID of its contents.
    object: &'l str,
    is_link: bool,
}

impl<'l> TreeEntry<'l> {
    /// Parses `MODE TYPE OBJECT\tNAME`; `None` for a submodule, and for a name that leads up or into `.git`.
    fn parse(text: &'l str) -> Option<Self> {
        let (head, name) = text.split_once('\t')?;
        let words: Vec<&str> = head.split(' ').collect();
        let &[mode, "blob", object] = words.as_slice() else {
            return None;
        };
        let is_plain = |step: Component<'_>| matches!(step, Component::Normal(step) if step != ".git");
        if !Path::new(name).components().all(is_plain) {
            return None;
        }
        Some(Self {
            name,
            object,
            is_link: mode == LINK_MODE,
        })
    }

    /// Whether it is named like a manifest, a kustomization or a chart archive.
    fn may_have_objects(&self) -> bool {
        let path = Path::new(self.name);
        input::has_manifest_extension(path) || Files::is_kustomization(path) || self.name.ends_with(".tgz")
    }
}

/// Writes the files and links of `listing` to the directory `target`.
fn write_entries(
    listing: &str,
    target: &Path,
    blobs: &mut BlobReader,
    budget: &RenderBudget,
) -> Result<(), CheckoutError> {
    let mut links = Vec::new();
    let mut total_bytes = 0;
    for entry in listing.split('\0').filter_map(TreeEntry::parse) {
        check_limits(total_bytes, budget)?;
        let bytes = read_contents(&entry, blobs)?;
        total_bytes += bytes.len() as u64;

        let path = target.join(entry.name);
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent)?;
        }
        if entry.is_link {
            budget.spend_bytes(bytes.len());
            links.push((String::from_utf8_lossy(&bytes).into_owned(), path));
        } else {
            std::fs::write(path, bytes)?;
        }
    }
    check_limits(total_bytes, budget)?;

    // Links come last, so that nothing is written through one.
    #[cfg(unix)]
    for (link_target, path) in links {
        std::os::unix::fs::symlink(link_target, path)?;
    }
    Ok(())
}

fn check_limits(total_bytes: u64, budget: &RenderBudget) -> io::Result<()> {
    if total_bytes > MAX_REVISION_BYTES {
        let limit = MAX_REVISION_BYTES >> 30;
        let message = format!("its files are larger than the limit of {limit} GiB");
        return Err(io::Error::other(message));
    }
    match budget.exceeded() {
        Some(limit) => Err(io::Error::other(limit.to_string())),
        None => Ok(()),
    }
}

/// The contents to write for `entry`.
fn read_contents(entry: &TreeEntry<'_>, blobs: &mut BlobReader) -> Result<Vec<u8>, CheckoutError> {
    let Some(size) = blobs.request(entry.object)? else {
        return Err(CheckoutError::MissingObject(entry.name.to_owned()));
    };
    if entry.may_have_objects() && input::check_size(size).is_err() {
        return Err(CheckoutError::TooLarge(entry.name.to_owned()));
    }

    let mut bytes = Vec::new();
    if entry.may_have_objects() || size <= MAX_OTHER_FILE_BYTES {
        blobs.copy_contents(size, &mut bytes)?;
    } else {
        blobs.copy_contents(size, &mut io::sink())?;
    }
    Ok(bytes)
}

/// A running `git cat-file --batch`, which prints one object for each ID that it gets.
struct BlobReader {
    process: Child,
    requests: ChildStdin,
    responses: BufReader<ChildStdout>,
}

impl BlobReader {
    fn start(repository: &Path) -> io::Result<Self> {
        let mut process = git(repository)
            .args(["cat-file", "--batch"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let (Some(requests), Some(responses)) = (process.stdin.take(), process.stdout.take()) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        Ok(Self {
            process,
            requests,
            responses: BufReader::new(responses),
        })
    }

    /// Asks for `object`, and returns its size. Its contents have to be copied next. `None` if Git lacks it.
    fn request(&mut self, object: &str) -> io::Result<Option<u64>> {
        writeln!(self.requests, "{object}")?;
        // The header is `OBJECT TYPE SIZE` or `OBJECT missing`. In a partial clone, Git may exit instead.
        let mut header = String::new();
        self.responses.read_line(&mut header)?;
        Ok(header.split_whitespace().nth(2).and_then(|size| size.parse().ok()))
    }

    /// Copies the `size` bytes of the requested object to `target`.
    fn copy_contents(&mut self, size: u64, target: &mut dyn Write) -> io::Result<()> {
        io::copy(&mut self.responses.by_ref().take(size), target)?;
        // A line break follows. If the contents were cut short, this fails.
        self.responses.read_exact(&mut [0])
    }

    /// Ends Git. Its exit status adds nothing, since every response was checked.
    fn stop(self) -> io::Result<()> {
        let Self {
            mut process,
            requests,
            responses,
        } = self;
        drop(requests);
        drop(responses);
        process.wait()?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_manifest_of_a_revision_is_written_whole_and_another_large_file_as_empty() {
        let repository = tempfile::tempdir().unwrap();
        let size = MAX_OTHER_FILE_BYTES + 1;
        for name in ["all.yaml", "video.mp4"] {
            let file = std::fs::File::create(repository.path().join(name)).unwrap();
            file.set_len(size).unwrap();
        }
        for command in [
            "init -q",
            "add .",
            "-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first",
        ] {
            let status = git(repository.path()).args(command.split(' ')).status();
            assert!(status.unwrap().success(), "git {command}");
        }

        let checkout = Checkout::create(repository.path(), "HEAD").unwrap().unwrap();
        let size_of_file = |name: &str| checkout.root().join(name).metadata().unwrap().len();
        assert_eq!(size_of_file("all.yaml"), size);
        assert_eq!(size_of_file("video.mp4"), 0);
    }
}
