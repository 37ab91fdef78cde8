//! Writes a Git revision of a tree to a temporary directory. Git runs no filter or hook for that.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::budget::{RenderBudget, TIME_WITH_DOWNLOADS};
use super::render::tool::{self, ToolError};
use crate::exit::{Exit, Failure};

/// Larger files are left out: no manifest or chart is that large.
const MAX_FILE_BYTES: u64 = 16 << 20;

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

impl Checkout {
    /// `revision` of the repository that `path` is in; `None` if there is no such repository or revision.
    pub(crate) fn create(path: &Path, revision: &str) -> Result<Option<Self>, Failure> {
        let path = path.canonicalize().unwrap_or_default();
        let Some(repository) = super::files::git_work_tree(&path) else {
            return Ok(None);
        };
        let git = || {
            let mut command = Command::new("git");
            command
                .arg("-C")
                .arg(repository)
                .args(["-c", "core.fsmonitor=false"])
                .env("GIT_NO_LAZY_FETCH", "1");
            command
        };
        let budget = RenderBudget::new(TIME_WITH_DOWNLOADS);
        let name = format!("{revision}^{{tree}}");
        let tree = match tool::run(
            git().args(["rev-parse", "--verify", "--quiet", "--end-of-options", &name]),
            &budget,
        ) {
            Ok(tree) => String::from_utf8_lossy(&tree).into_owned(),
            Err(ToolError::Failed(message)) if message.is_empty() => return Ok(None),
            Err(ToolError::Failed(message)) => {
                return Err(Failure::new(Exit::BadInput, format!("git fails: {message}")));
            }
            Err(ToolError::NotInstalled) => {
                return Err(Failure::new(Exit::BadInput, "a revision needs git in the PATH"));
            }
        };
        let written = super::files::private_directory()
            .and_then(|directory| write_tree(git, tree.trim(), directory.path(), &budget).map(|()| directory));
        let directory =
            written.map_err(|error| Failure::new(Exit::BadInput, format!("{revision} can't be read: {error}")))?;
        Ok(Some(Self {
            directory,
            repository: repository.to_path_buf(),
        }))
    }

    /// The top of the revision.
    pub(crate) fn root(&self) -> PathBuf {
        self.directory
            .path()
            .canonicalize()
            .unwrap_or_else(|_| self.directory.path().to_path_buf())
    }

    /// The place of `path` of the work tree in the revision; `None` if it isn't there.
    pub(crate) fn place_of(&self, path: &Path) -> Option<PathBuf> {
        let place = self
            .root()
            .join(path.canonicalize().ok()?.strip_prefix(&self.repository).ok()?);
        place.canonicalize().ok().filter(|it| it.starts_with(self.root()))
    }
}

fn write_tree(git: impl Fn() -> Command, tree: &str, target: &Path, budget: &RenderBudget) -> std::io::Result<()> {
    let listing = match tool::run(git().args(["ls-tree", "-r", "-z", tree]), budget) {
        Ok(listing) => listing,
        Err(ToolError::Failed(message)) => return Err(std::io::Error::other(message)),
        Err(ToolError::NotInstalled) => return Err(std::io::ErrorKind::NotFound.into()),
    };
    budget.spend_objects(listing.split(|byte| *byte == 0).count());
    let mut reader = git()
        .args(["cat-file", "--batch"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let (Some(mut requests), Some(responses)) = (reader.stdin.take(), reader.stdout.take()) else {
        return Ok(());
    };
    let mut responses = BufReader::new(responses);
    let mut links = Vec::new();
    let mut total = 0;
    let mut exceeded = None;
    for entry in String::from_utf8_lossy(&listing).split('\0') {
        exceeded = budget.exceeded().map(|limit| limit.to_string());
        if total > MAX_REVISION_BYTES {
            exceeded = Some(format!(
                "its files are larger than the limit of {} GiB",
                MAX_REVISION_BYTES >> 30
            ));
        }
        if exceeded.is_some() {
            break;
        }
        let Some((head, name)) = entry.split_once('\t') else {
            continue;
        };
        let [mode, "blob", object] = head.split(' ').collect::<Vec<_>>()[..] else {
            continue;
        };
        if !Path::new(name)
            .components()
            .all(|it| matches!(it, Component::Normal(step) if step != ".git"))
        {
            continue;
        }
        writeln!(requests, "{object}")?;
        let mut header = String::new();
        let mut bytes = Vec::new();
        responses.read_line(&mut header)?;
        // A partial clone lacks some objects.
        let Some(size) = header.split_whitespace().nth(2).and_then(|it| it.parse::<u64>().ok()) else {
            continue;
        };
        let kept = if size > MAX_FILE_BYTES { 0 } else { size };
        total += kept;
        responses.by_ref().take(kept).read_to_end(&mut bytes)?;
        std::io::copy(&mut responses.by_ref().take(size - kept + 1), &mut std::io::sink())?;
        let path = target.join(name);
        path.parent().map(std::fs::create_dir_all).transpose()?;
        match mode {
            LINK_MODE => {
                budget.spend_bytes(bytes.len());
                links.push((String::from_utf8_lossy(&bytes).into_owned(), path));
            }
            _ => std::fs::write(path, bytes)?,
        }
    }
    drop(requests);
    reader.wait()?;
    if let Some(limit) = exceeded {
        return Err(std::io::Error::other(limit));
    }
    // Links come last, so that nothing is written through one.
    #[cfg(unix)]
    links
        .into_iter()
        .try_for_each(|(to, path)| std::os::unix::fs::symlink(to, path))?;
    Ok(())
}
