//! Previews a tree without a cluster: on its own, or against another revision of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::preview::report::{FindingState, Preview, PreviewFinding, SUPPRESS, Suppression};
use gateway_shared::preview::revisions::{Revision, compare};
use gateway_shared::preview::same_mistake;
use gateway_shared::reports::facts::sources::{Sources, file_findings};
use gateway_shared::reports::report::{Finding, ReportedObject};
use gateway_shared::resources::decode::ManifestFinding;

use crate::args::source::FileFlags;
use crate::exit::{Exit, Failure};
use crate::input::Reader;
use crate::offline;
use crate::tree::Tree;
use crate::tree::cluster::TreeCluster;
use crate::tree::revision::Checkout;
use crate::tree::translation::TreeInput;

/// The objects of `cluster` that an API server would accept, and the findings about its files.
pub(super) fn admit(cluster: &TreeCluster) -> (Vec<AnyObject>, Vec<Finding>) {
    let Sources { faults, warnings, .. } = &cluster.sources;
    let refusals = || cluster.objects.iter().flat_map(|it| &it.refused);
    let is_refusal = |warning: &&ManifestFinding| {
        refusals().any(|it| (it.line, &it.path, &it.file) == (warning.line, &warning.path, &warning.file))
    };
    let sources = Sources {
        faults: faults.iter().chain(refusals()).cloned().collect(),
        warnings: warnings.iter().filter(|it| !is_refusal(it)).cloned().collect(),
        ..Sources::default()
    };
    let mut of_tree = cluster.findings.clone();
    of_tree
        .iter_mut()
        .filter(|it| it.object.origin.is_none())
        .for_each(|it| cluster.locate(it));
    let accepted = cluster.objects.iter().filter(|it| it.refused.is_empty());
    (
        accepted.map(|it| it.object.clone()).collect(),
        [file_findings(&sources), of_tree].concat(),
    )
}

/// Adds to `preview` the locations of the objects of `cluster`, the `findings` about its files, and what wasn't checked.
pub(super) fn complete(preview: &mut Preview, cluster: &TreeCluster, findings: Vec<Finding>) {
    let locate = |object: &mut ReportedObject| {
        object.origin = cluster
            .sources
            .origins
            .get(&(object.kind.clone(), ObjectKey::new(&object.namespace, &object.name)))
            .cloned();
    };
    preview
        .objects
        .iter_mut()
        .for_each(|applied| locate(&mut applied.object));
    preview
        .statuses
        .iter_mut()
        .for_each(|change| locate(&mut change.object));
    for PreviewFinding { finding, .. } in &mut preview.findings {
        finding.object.origin = None;
        cluster.locate(finding);
    }
    preview.add(findings);
    for PreviewFinding {
        state: _,
        suppressed,
        finding,
    } in &mut preview.findings
    {
        let codes = cluster
            .document_of(&finding.object)
            .and_then(|it| it.value().get("metadata")?.get("annotations")?.get(SUPPRESS)?.as_str());
        let is_named = codes.is_some_and(|codes| {
            codes
                .split(',')
                .any(|code| code.trim().eq_ignore_ascii_case(&finding.code))
        });
        *suppressed = suppressed.or(is_named.then_some(Suppression::Annotation));
    }
    preview.findings = same_mistake::join(std::mem::take(&mut preview.findings));
    preview.assumed.extend(cluster.assumed.iter().cloned());
    preview.not_checked.extend(cluster.not_checked.iter().cloned());
}

fn revision(cluster: &TreeCluster) -> (Revision, Vec<Finding>) {
    let (objects, findings) = admit(cluster);
    let mut unknowns = cluster.sources.unknowns.clone();
    // The error in the file is the one finding for all that refers to its object.
    for (object, path) in &cluster.expected.to_invalid {
        unknowns
            .fields
            .entry(object.clone())
            .or_default()
            .push((path.clone(), "its file has an error".to_owned()));
    }
    let stand_ins = cluster.expected.stand_ins.clone();
    let config = cluster.configuration.settings.clone();
    (
        Revision {
            objects,
            stand_ins,
            unknowns,
            config,
        },
        findings,
    )
}

/// The other revision of the tree, if `place` is a directory or a Git revision.
pub(super) fn earlier_tree(
    place: &str,
    input: &TreeInput<'_>,
    reader: &mut Reader<'_>,
) -> Result<Option<Tree>, Failure> {
    let FileFlags {
        filename, kustomize, ..
    } = input.files;
    let mut read = |filename, kustomize, root: Option<&Path>| {
        input
            .read_from(
                &FileFlags {
                    filename,
                    kustomize,
                    ..input.files.clone()
                },
                root,
                reader,
            )
            .map(Some)
    };
    let directory = PathBuf::from(place);
    match (directory.is_dir(), kustomize) {
        (true, Some(_)) => return read(Vec::new(), Some(directory), None),
        (true, None) => return read(vec![directory], None, None),
        (false, _) if directory.exists() => return Ok(None),
        (false, _) => {}
    }
    let first = filename.iter().chain(kustomize).next();
    let Some(checkout) = first.map(|path| Checkout::of(path, place)).transpose()?.flatten() else {
        let message = format!("{place} is no file, directory or Git revision");
        return Err(Failure::new(Exit::BadInput, message)
            .hint("a shallow clone lacks other revisions: fetch the one to compare with"));
    };
    let in_revision = |path: &PathBuf| checkout.place_of(path);
    let tree = read(
        filename.iter().filter_map(in_revision).collect(),
        kustomize.as_ref().and_then(in_revision),
        Some(&checkout.root()),
    );
    tree.map_err(|failure| Failure::new(Exit::BadInput, format!("at {place}: {failure}")))
}

/// The preview of all clusters of `tree`, compared with those of `earlier`.
pub(super) fn preview(tree: &Tree, earlier: Option<&Tree>, files: &FileFlags) -> Preview {
    let now = files.at.or_else(offline::now);
    let old = earlier.map_or(&[][..], |it| &it.clusters);
    // A tree's only cluster has no name.
    let is_same = |a: &TreeCluster, b: &TreeCluster| a.name == b.name || a.name.is_empty() || b.name.is_empty();
    let kept = tree
        .clusters
        .iter()
        .map(|new| (old.iter().find(|old| is_same(old, new)), Some(new)));
    let gone = old
        .iter()
        .filter(|old| !tree.clusters.iter().any(|new| is_same(old, new)))
        .map(|old| (Some(old), None));
    let mut previews = Vec::new();
    for (old, new) in kept.chain(gone) {
        let name = new.or(old).map_or("", |it| it.name.as_str());
        let [(before, known), (after, findings)] = [old, new].map(|it| it.map(revision).unwrap_or_default());
        let mut preview = compare(name, &before, &after, now);
        new.into_iter()
            .for_each(|cluster| complete(&mut preview, cluster, findings.clone()));
        // The other revision's files are in another place, so findings about files are compared without that.
        let gist = |it: &Finding| {
            (
                it.code.clone(),
                Some(it.object.key()).filter(|_| it.object.kind != "File"),
                it.path.clone(),
                it.cause.clone(),
            )
        };
        let known: BTreeSet<_> = known.iter().map(gist).collect();
        preview
            .findings
            .iter_mut()
            .filter(|it| known.contains(&gist(&it.finding)))
            .for_each(|it| it.state = FindingState::Unchanged);
        previews.push((name, preview));
    }
    Preview {
        skipped: tree.skipped.clone(),
        ..Preview::of_clusters(previews)
    }
}
