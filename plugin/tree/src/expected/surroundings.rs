//! What a tree shows about objects that its manifests lack: a script installs more, or the next commit deletes them.

use std::borrow::Cow;
use std::io;
use std::path::Path;
use std::sync::Arc;

use gateway_documents::pointer::string_at;
use gateway_plugin_input::input::{self, SourceFile};

use crate::content::installers::{Creates, Installer, Language};
use crate::content::{Content, Surroundings};
use crate::document::Document;
use crate::files::Files;
use crate::render::tool;
use crate::revision::{BlobReader, git};

/// Notes in `content` what installs more objects than `files` have, and what the next commit deletes.
pub(crate) fn note(files: &Files, content: &mut Content) {
    let mut surroundings = Surroundings::default();
    for path in files.below(&files.directory) {
        let Some(language) = Language::of(&file_name(&path).to_lowercase()) else {
            continue;
        };
        // A file that can't be read shows nothing, so the findings stay errors.
        let bytes = files.bytes(&path).unwrap_or_default();
        let creates = language.read(&String::from_utf8_lossy(&bytes));
        if !creates.is_empty() {
            surroundings.installers.push(installer(files, &path, creates));
        }
    }
    for path in &files.listed {
        for document in files.documents(path) {
            if document.is_gateway() || document.is("", "Service") {
                let kustomization = path.parent().and_then(|directory| files.kustomization_in(directory));
                surroundings.written.push((document, kustomization));
            } else if is_listener_patch(&document) && !is_for_kustomize(files, path) {
                let creates = vec![Creates::listeners(document.source_text())];
                surroundings.installers.push(installer(files, path, creates));
                surroundings.listener_patches.push(files.name(path));
            }
        }
    }
    content.surroundings.push(Arc::new(surroundings));

    if files.is_git_work_tree()
        && let Err(error) = add_deleted_objects(files, content)
    {
        content.leave_unchecked("the staged deletions", error);
    }
}

fn file_name(path: &Path) -> Cow<'_, str> {
    path.file_name().unwrap_or_default().to_string_lossy()
}

fn installer(files: &Files, path: &Path, creates: Vec<Creates>) -> Installer {
    let file = path
        .strip_prefix(&files.directory)
        .unwrap_or(path)
        .display()
        .to_string();
    Installer { file, creates }
}

/// Whether `document` is a JSON patch of the listeners of a Gateway.
fn is_listener_patch(document: &Document) -> bool {
    if !document.source_text().contains("/spec/listeners") {
        return false;
    }
    let mut operations = document.value().as_array().into_iter().flatten();
    operations.any(|operation| string_at(operation, "/path").starts_with("/spec/listeners"))
}

/// Whether a kustomization names the patch `path`, or is beside it and should name it.
fn is_for_kustomize(files: &Files, path: &Path) -> bool {
    let name = file_name(path);
    let mut kustomizations = files.listed.iter().filter(|other| Files::is_kustomization(other));
    kustomizations.any(|kustomization| {
        kustomization.parent() == path.parent()
            || files
                .read(kustomization)
                .is_ok_and(|file| file.source.text.contains(&*name))
    })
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
