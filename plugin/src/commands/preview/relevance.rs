//! Keeps those changes out of a comparison of two revisions that can't affect routing.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_preview::report::{ChangeKind, Preview};
use gateway_tree::cluster::TreeCluster;
use gateway_tree::document::Document;

/// Parts of the names of Helm's functions that give another result each time.
const RANDOM_FUNCTIONS: [&str; 9] = [
    "randAlpha",
    "randAscii",
    "randBytes",
    "randNumeric",
    "uuidv4",
    "htpasswd",
    "genPrivateKey",
    "genCA",
    "SignedCert",
];

/// Removes the changes of objects that no Gateway, Route or policy refers to in either revision.
pub(super) fn drop_unrelated_changes(preview: &mut Preview, old: Option<&TreeCluster>, new: Option<&TreeCluster>) {
    let clusters: Vec<&TreeCluster> = old.into_iter().chain(new).collect();
    let mut namespaces = BTreeSet::new();
    for cluster in &clusters {
        let routing = cluster
            .documents
            .iter()
            .filter(|(_, document)| document.is_of_gateway());
        namespaces.extend(routing.map(|((_, key), _)| &*key.namespace));
    }

    let changes_proxies = !preview.resources.is_empty();
    preview.objects.retain(|applied| {
        let object = &applied.object;
        let id = (object.kind.clone(), ObjectKey::new(&object.namespace, &object.name));
        match object.kind.as_str() {
            _ if applied.change == ChangeKind::Unchanged => true,
            "Secret" | "ConfigMap" | "Service" => {
                clusters.iter().any(|cluster| cluster.expected.referenced.contains(&id))
            }
            "Namespace" => namespaces.contains(object.name.as_str()),
            "EndpointSlice" => changes_proxies,
            _ => true,
        }
    });
}

/// Replaces each Secret of `before` by that of `after` if a chart makes both at random, from the same files.
pub(super) fn equalize_random_secrets(
    before: &mut [AnyObject],
    after: &[AnyObject],
    old: &TreeCluster,
    new: &TreeCluster,
) {
    for object in before
        .iter_mut()
        .filter(|object| matches!(object, AnyObject::Secret(_)))
    {
        let id = (object.kind().to_owned(), object.key());
        if let Some(old_document) = old.documents.get(&id)
            && let Some(new_document) = new.documents.get(&id)
            && is_random_from_same_files(old_document, new_document)
            && let Some(newer) = after
                .iter()
                .rfind(|other| other.row() == object.row() && other.key() == object.key())
        {
            *object = newer.clone();
        }
    }
}

fn is_random_from_same_files(old: &Document, new: &Document) -> bool {
    let is_random = RANDOM_FUNCTIONS.iter().any(|function| new.file.text.contains(function));
    let old_inputs = old.inputs.iter().map(|file| &file.text);
    let has_same_files = old.file.text == new.file.text && old_inputs.eq(new.inputs.iter().map(|file| &file.text));
    old.is_generated && new.is_generated && has_same_files && is_random
}
