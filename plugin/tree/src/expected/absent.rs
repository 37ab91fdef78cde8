//! What the files themselves show about an object that they lack.

use std::path::PathBuf;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

use super::releases::is_named_after;
use crate::content::{Content, Release};
use crate::document::Document;

/// The reason for a finding about another object that rests on the partial `document`.
pub(super) fn why_it_may_differ(document: &Document, why: &str) -> String {
    format!("{} {} may differ: {why}", document.kind, document.name())
}

/// Whether `document` is, or may be, in `namespace`.
pub(super) fn is_in(document: &Document, namespace: &str) -> bool {
    document.namespace() == namespace || document.namespace().is_empty() || document.has_uncertain_namespace()
}

/// Whether the files have the pods that the Service `key` is named after, and therefore should have the Service too.
pub(super) fn has_workload(content: &Content, key: &ObjectKey) -> bool {
    content.documents.iter().any(|document| {
        matches!(
            document.kind.as_str(),
            "Deployment" | "StatefulSet" | "DaemonSet" | "Rollout"
        ) && is_in(document, &key.namespace)
            && is_named_after(&key.name, document.name())
            && document.partial.is_none()
    })
}

/// Whether an object of `kind` is in a file that is broken, so that its name is unknown.
pub(super) fn has_broken(content: &Content, kind: ObjectKind) -> bool {
    let mut of_kind = content
        .documents
        .iter()
        .filter(|document| document.known_kind() == Some(kind));
    of_kind.any(|document| document.is_unparsable() && (document.is_named || !document.is_template()))
}

/// Whether the next commit deletes the object `key`.
pub(super) fn is_deleted(content: &Content, kind: ObjectKind, key: &ObjectKey) -> bool {
    content.deleted.iter().any(|document| {
        document.known_kind() == Some(kind) && *document.name() == *key.name && is_in(document, &key.namespace)
    })
}

/// The definitions of the object `key` in all files, deployed or not, each with the kustomization beside it.
pub(super) fn definitions<'c>(
    content: &'c Content,
    kind: ObjectKind,
    key: &'c ObjectKey,
) -> impl Iterator<Item = &'c (Document, Option<PathBuf>)> {
    let written = content.surroundings.iter().flat_map(|found| &found.written);
    written.filter(move |(document, _)| {
        document.known_kind() == Some(kind) && *document.name() == *key.name && is_in(document, &key.namespace)
    })
}

/// Whether a kustomization of the cluster leaves out a file beside it that has the object `key`.
pub(super) fn is_forgotten(content: &Content, kind: ObjectKind, key: &ObjectKey) -> bool {
    let is_used = |path: Option<&PathBuf>| path.is_some_and(|path| content.used.contains(path));
    definitions(content, kind, key)
        .any(|(document, kustomization)| is_used(kustomization.as_ref()) && !is_used(document.file.path.as_ref()))
}

/// Whether the Service `key` is named after a release in another namespace, and nothing is deployed to its own.
pub(super) fn has_release_elsewhere(content: &Content, key: &ObjectKey) -> bool {
    let namespace = &*key.namespace;
    let may_deploy_there = |release: &Release| release.namespace == namespace || release.mentions(namespace);
    let is_owner = |release: &Release| {
        !release.namespace.is_empty() && format!("{}-", key.name).starts_with(&format!("{}-", release.name))
    };
    content.releases.iter().any(is_owner)
        && !content.releases.iter().any(may_deploy_there)
        && !uses_namespace(content, namespace)
}

/// Whether the files have an object in `namespace`.
pub(super) fn uses_namespace(content: &Content, namespace: &str) -> bool {
    content
        .documents
        .iter()
        .any(|document| document.namespace() == namespace)
}
