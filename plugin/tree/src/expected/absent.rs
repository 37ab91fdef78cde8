//! Decides whether a part of the tree that is unread or partial might create an object that the files lack.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::words::list;

use super::releases::is_named_after;
use crate::content::Content;
use crate::document::Document;

/// Why the cluster may have the object `key`, worded to follow "because". `None` if it is certainly missing.
/// `has_near_name` is whether the files have an object that is likely meant.
pub(super) fn possible_source(
    content: &Content,
    kind: ObjectKind,
    key: &ObjectKey,
    has_near_name: bool,
) -> Option<String> {
    let mut of_kind = content
        .documents
        .iter()
        .filter(|document| document.known_kind() == Some(kind));
    if let Some(why) = of_kind.find_map(|document| why_it_may_be(document, key)) {
        return Some(why);
    }

    // Other tools install Services and Secrets of any name, but a near name of another kind shows a mistake.
    let is_often_elsewhere = matches!(kind, ObjectKind::Service | ObjectKind::Secret | ObjectKind::ConfigMap);
    if has_near_name && !is_often_elsewhere {
        return None;
    }
    if kind == ObjectKind::Secret && content.is_gitops {
        return Some("Secrets are often created outside the repository".to_owned());
    }
    if let Some(why) = unread_in_namespace(content, kind, key).or_else(|| unread_anywhere(content)) {
        return Some(why);
    }

    // Nearly every README installs something, so that doesn't excuse a near name.
    let page = content.instructions.as_ref()?;
    (!has_near_name).then(|| format!("{page} installs objects by hand"))
}

/// Why `document` may be the object `key` in the cluster.
fn why_it_may_be(document: &Document, key: &ObjectKey) -> Option<String> {
    let has_name = *document.name() == *key.name;
    let has_namespace = is_in(document, &key.namespace);
    if has_name && document.has_uncertain_namespace() {
        return Some(format!("the namespace of {} {} is assumed", document.kind, key.name));
    }
    if has_namespace && document.is_unknown_field("metadata.name") {
        return Some(format!(
            "the name of {} has a variable without a value",
            document.reported()
        ));
    }
    let why = document.partial.as_ref()?;
    (has_name || has_namespace).then(|| why_it_may_differ(document, why))
}

/// The reason for a finding about another object that rests on the partial `document`.
pub(super) fn why_it_may_differ(document: &Document, why: &str) -> String {
    format!("{} {} may differ: {why}", document.kind, document.name())
}

/// Whether `document` is, or may be, in `namespace`.
pub(super) fn is_in(document: &Document, namespace: &str) -> bool {
    document.namespace() == namespace || document.namespace().is_empty() || document.has_uncertain_namespace()
}

/// What may create the object `key`, or more objects in its namespace.
fn unread_in_namespace(content: &Content, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
    let namespace = &*key.namespace;
    // A chart whose values show no Gateway can only have one by default, and names that after itself.
    let mut releases = content.releases.iter().filter(|release| {
        kind != ObjectKind::Gateway
            || is_named_after(&key.name, &release.name)
            || is_named_after(&key.name, &release.chart.name)
    });
    if let Some(release) = releases.find(|release| release.is_unrendered_in(namespace)) {
        return Some(format!("the chart of release {} wasn't rendered", release.name));
    }

    let is_whole_source = |document: &&Document| !document.is_approximate && is_in(document, namespace);
    let mut partial = content.documents.iter().filter(|document| document.partial.is_some());
    let why = partial.find(is_whole_source)?.partial.as_ref()?;
    Some(format!("namespace {namespace} may have more objects: {why}"))
}

/// What may create more objects in any namespace.
pub(super) fn unread_anywhere(content: &Content) -> Option<String> {
    if !content.remote.is_empty() {
        return Some(format!("the plugin didn't read {}", list(&content.remote, "and")));
    }
    if content.has_unknown_paths {
        return Some("some paths that Flux or Argo CD deploys are unknown".to_owned());
    }
    let installer = content.installer.as_ref()?;
    Some(format!("{installer} installs objects too"))
}

/// Whether the files have the pods that the Service `key` is named after, and therefore should have the Service too.
pub(super) fn has_workload(content: &Content, key: &ObjectKey) -> bool {
    content.documents.iter().any(|document| {
        matches!(
            document.kind.as_str(),
            "Deployment" | "StatefulSet" | "DaemonSet" | "Rollout"
        ) && is_in(document, &key.namespace)
            && is_named_after(&key.name, document.name())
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
