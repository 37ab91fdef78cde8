//! What a tree shows about objects that its manifests lack: a script installs more, or the next commit deletes them.

use std::path::Path;
use std::sync::Arc;

use crate::input::{self, SourceFile};
use crate::tree::content::Content;
use crate::tree::document::Document;
use crate::tree::files::Files;
use crate::tree::render::tool;
use crate::tree::revision::git;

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

/// For how many deleted files Git is asked.
const MAX_DELETED_FILES: usize = 100;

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
    if files.is_git_work_tree() {
        // Without Git or a commit, nothing is known to be deleted.
        content.deleted = deleted_objects(files).unwrap_or_default();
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

/// The Services and Gateways in the files whose deletion is staged.
fn deleted_objects(files: &Files) -> Option<Vec<Document>> {
    let mut list = git(&files.root);
    list.args([
        "diff-index",
        "--cached",
        "--name-only",
        "--diff-filter=D",
        "-z",
        "HEAD",
        "--",
    ]);
    let names = String::from_utf8(tool::run(&mut list, &files.budget).ok()?).ok()?;

    let mut objects = Vec::new();
    let manifests = names
        .split('\0')
        .filter(|name| input::has_manifest_extension(Path::new(name)));
    for name in manifests.take(MAX_DELETED_FILES) {
        let mut show = git(&files.root);
        show.args(["cat-file", "blob", &format!("HEAD:{name}")]);
        let text = input::decode_text(&tool::run(&mut show, &files.budget).ok()?).ok()?;
        let file = Arc::new(SourceFile {
            name: name.to_owned(),
            path: None,
            text,
        });
        objects.extend(Document::split_file(&file));
    }
    objects.retain(|document| document.is_gateway() || document.is("", "Service"));
    Some(objects)
}
