//! What a tree shows about objects that its manifests lack: a script installs more, or the next commit deletes them.

use std::io;
use std::path::Path;
use std::sync::Arc;

use gateway_plugin_input::input::{self, SourceFile};

use crate::content::Content;
use crate::document::Document;
use crate::files::Files;
use crate::render::tool;
use crate::revision::{BlobReader, git};

/// The commands and resources with which scripts, instructions and other tools install objects.
const INSTALLING: [&str; 14] = [
    "helm install",
    "helm upgrade",
    "helm_release",
    "helmfile",
    "istioctl install",
    "kubectl apply -f http",
    "kubectl apply -k http",
    "kubectl create ",
    "kubectl expose",
    "kubectl_manifest",
    "kubernetes.core.",
    "kubernetes_manifest",
    "kubernetes_secret",
    "kubernetes_service",
];

/// Notes in `content` what installs more objects than `files` have, and what the next commit deletes.
pub(crate) fn note(files: &Files, content: &mut Content) {
    for path in files.below(&files.directory) {
        let is_page = path.extension().is_some_and(|extension| extension == "md");
        let found = if is_page {
            &mut content.instructions
        } else {
            &mut content.installer
        };
        if found.is_none() && installs_objects(files, &path) {
            *found = Some(files.name(&path));
        }
    }
    if files.is_git_work_tree()
        && let Err(error) = add_deleted_objects(files, content)
    {
        content.leave_unchecked("the staged deletions", error);
    }
}

/// Whether the file `path` is of another deployment tool, or has commands that install objects.
fn installs_objects(files: &Files, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    let is_named = |starts: &[&str]| starts.iter().any(|start| name.starts_with(start));
    if is_named(&["helmfile", "pulumi.", "skaffold.", "tiltfile"]) {
        return true;
    }

    let may_have_commands = is_named(&["makefile", "justfile", "taskfile", "playbook"])
        || matches!(extension, "sh" | "bash" | "ps1" | "mk" | "just" | "md" | "tf");
    let may_have_objects = matches!(extension, "jsonnet" | "libsonnet" | "cue");
    if !may_have_commands && !may_have_objects {
        return false;
    }
    // A file that can't be read shows nothing, so the findings stay errors.
    let bytes = files.bytes(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    INSTALLING.iter().any(|words| text.contains(words)) || (may_have_objects && text.contains("apiVersion"))
}

/// Adds the Services and Gateways in the files whose deletion is staged to `content`.
fn add_deleted_objects(files: &Files, content: &mut Content) -> io::Result<()> {
    let manifests = deleted_manifests(files);
    if manifests.is_empty() {
        return Ok(());
    }

    let mut blobs = BlobReader::start(&files.root)?;
    for DeletedManifest { name, object } in manifests {
        // A spent budget refuses the whole tree.
        if files.budget.is_spent() {
            break;
        }
        match blobs.read_text(&object) {
            Ok(text) => {
                files.budget.spend_bytes(text.len());
                let mut documents = Document::split_file(&Arc::new(SourceFile { name, path: None, text }));
                documents.retain(|document| document.is_gateway() || document.is("", "Service"));
                content.deleted.extend(documents);
            }
            Err(error) => content.leave_unchecked(format!("the staged deletion of {name}"), error),
        }
    }
    blobs.stop()
}

/// A manifest whose deletion is staged.
struct DeletedManifest {
    /// Its path from the top of the repository.
    name: String,
    /// The ID of its contents in Git.
    object: String,
}

fn deleted_manifests(files: &Files) -> Vec<DeletedManifest> {
    let mut list = git(&files.root);
    list.args(["diff-index", "--cached", "--raw", "--diff-filter=D", "-z", "HEAD", "--"]);
    // Without Git or a commit, nothing is known to be deleted.
    let output = tool::run(&mut list, &files.budget).unwrap_or_default();
    let listing = String::from_utf8_lossy(&output);

    // Each name follows a header `:OLD_MODE NEW_MODE OLD_OBJECT NEW_OBJECT D`.
    let mut manifests = Vec::new();
    let mut fields = listing.split('\0');
    while let Some(header) = fields.next()
        && let Some(name) = fields.next()
    {
        if let Some(object) = header.split(' ').nth(2)
            && input::has_manifest_extension(Path::new(name))
        {
            manifests.push(DeletedManifest {
                name: name.to_owned(),
                object: object.to_owned(),
            });
        }
    }
    manifests
}
