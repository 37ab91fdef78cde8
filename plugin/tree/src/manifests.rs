//! Reads `-f` or `-k` for the commands that take manifests exactly as they are, such as `translate`.
//!
//! Their objects have to be those of `kubectl kustomize`, so kustomize builds the directory itself. Before that, a copy
//! is made to check the rules of a tree. What a tree would list as not checked is refused here.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use gateway_findings::shell::ShellCommand;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_plugin_input::flags::{FileFlags, KustomizeFlags};
use gateway_plugin_input::input::{self, Reader, SourceFile};

use super::budget::RenderBudget;
use super::files::{self, Files};
use super::render::kustomize::{self, Violation};
use super::render::tool::ToolError;
use crate::render::tool::{NetworkAccess, Renderer};

/// Reads what `-f` or `-k` names.
pub fn read(
    files: &FileFlags,
    flags: &KustomizeFlags,
    renderer: Renderer,
    reader: &mut Reader<'_>,
) -> Result<Vec<SourceFile>, Failure> {
    let Some(written) = &files.kustomize else {
        return reader.read_all(&files.filename);
    };
    let budget = Arc::new(RenderBudget::from_flags(flags.render_timeout, flags.download));
    let output = build(written, flags.download, renderer, &budget);
    reader.warnings.extend(budget.warnings());
    // An exceeded limit takes precedence, since it makes the build fail too.
    budget.blame(&written.display().to_string());
    budget.check()?;

    let output = output?;
    input::check_size(output.text.len() as u64).map_err(|error| error.into_failure(&output.name))?;
    Ok(vec![output])
}

fn build(
    written: &Path,
    download: bool,
    renderer: Renderer,
    budget: &Arc<RenderBudget>,
) -> Result<SourceFile, Failure> {
    if !written.exists() && kustomize::is_remote(&written.to_string_lossy()) {
        if !download {
            return Err(refusal(written, Violation::Remote(written.display().to_string())));
        }
        return build_in_place(written, written, download, renderer, budget);
    }
    let directory = input::canonical_path(written)?;
    // Without Git, a base may be anywhere, as with kubectl.
    let file_system_root = directory.ancestors().last();
    let root = files::git_work_tree(&directory).or(file_system_root);
    let files = Files::open(written, root, &[], &BTreeMap::new(), renderer, budget)?;
    let (_temporary, stage) = files::stage_directory()?;
    kustomize::check_original(&files, &stage, download).map_err(|violation| refusal(written, violation))?;
    build_in_place(&directory, written, download, renderer, budget)
}

fn refusal(written: &Path, violation: Violation) -> Failure {
    let failure = |why: String| Failure::new(Exit::BadInput, format!("kustomize {}: {why}", written.display()));
    match violation {
        Violation::NoKustomization => failure("the directory has no kustomization".to_owned()),
        Violation::Remote(url) => failure(format!("{url} is remote")).hint("to fetch it, pass --download"),
        Violation::NotAllowed(why) => {
            let command = ShellCommand::new("kubectl kustomize").argument(&written.to_string_lossy());
            failure(why).hint(format!(
                "if you trust the files, build them yourself: {command} | kubectl gateway … -f -"
            ))
        }
    }
}

/// The output of kustomize for `directory` itself, instead of for a copy. `written` is its name in messages.
pub(crate) fn build_in_place(
    directory: &Path,
    written: &Path,
    download: bool,
    renderer: Renderer,
    budget: &RenderBudget,
) -> Result<SourceFile, Failure> {
    let name = format!("kustomize {}", written.display());
    let network = if download {
        NetworkAccess::Allowed
    } else {
        NetworkAccess::Blocked
    };
    match kustomize::build(directory, network, renderer, budget) {
        Ok(text) => Ok(SourceFile { name, path: None, text }),
        Err(ToolError::NotInstalled) => Err(Failure::new(
            Exit::BadInput,
            "-k needs kubectl or kustomize in the PATH",
        )),
        Err(ToolError::Failed(message)) => {
            let failure = Failure::new(Exit::BadInput, format!("{name}: {message}"));
            match network {
                NetworkAccess::Allowed => Err(failure),
                NetworkAccess::Blocked => Err(failure.hint("if the kustomization names a URL, pass --download")),
            }
        }
    }
}
