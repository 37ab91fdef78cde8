//! Records what became of each file and object that the loader reached.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::{items_at, string_at};
use gateway_plugin_input::input::SourceFile;
use serde_json::Value;

use super::mentions::Subject;
use super::reason::Reason;
use super::search::{Inventory, canonical, key_of};
use crate::cluster::TreeCluster;
use crate::content::Content;
use crate::document::{Document, first_non_empty};
use crate::expected::Expected;

/// Where an object is defined. It is the same in every cluster that deploys the object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) file: PathBuf,
    line: usize,
    pub(super) subject: Subject,
}

/// How a chart of the tree was rendered. Of several releases, the greatest value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ChartUse {
    Deployed,
    Failed,
    /// It was rendered with its defaults, or with a part of its values.
    Guessed,
}

/// The Routes of one cluster that were checked.
#[derive(Debug, Default)]
pub(super) struct CheckedRoutes {
    /// How many each place defines.
    pub(super) exact: BTreeMap<Place, usize>,
    pub(super) approximate: BTreeMap<Place, usize>,
    /// Those of both whose parents are all assumed, or belong to a service mesh.
    pub(super) without_gateway: BTreeMap<Place, usize>,
}

/// What the loader did.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// By the name of the cluster.
    pub(super) routes: BTreeMap<String, CheckedRoutes>,
    /// The places that were checked in any cluster.
    pub(super) checked: BTreeSet<Place>,
    /// The places that the loader reached, each with the reason that applies unless it was checked.
    pub(super) reached: BTreeMap<Place, Reason>,
    /// The files that gave a checked object or an error.
    pub(super) sources: BTreeSet<PathBuf>,
    /// The files that are accounted for as a whole: templates that gave a checked object, and the inputs of releases.
    pub(super) rendered: BTreeSet<PathBuf>,
    /// The patches and declarations that were applied to objects.
    pub(super) inputs: BTreeSet<PathBuf>,
    /// The inputs of Routes and policies that the real tool may render differently, each with the reason.
    pub(super) partial_inputs: BTreeMap<PathBuf, Arc<str>>,
    /// The files and directories that a tool got.
    pub(super) used: BTreeSet<PathBuf>,
    pub(super) charts: BTreeMap<PathBuf, ChartUse>,
    /// The subjects of checked objects that a named template or a dependency of a chart made.
    pub(super) included: BTreeSet<Subject>,
    pub(super) remote: BTreeSet<String>,
    pub(super) is_gitops: bool,
    /// The key of each file, by its name.
    keys: BTreeMap<String, PathBuf>,
}

/// The Routes, policies and Gateways among `documents`.
fn subjects(documents: &[Document]) -> impl Iterator<Item = (Subject, &Document)> {
    let ours = documents.iter().filter(|document| document.is_of_gateway());
    ours.filter_map(|document| Some((Subject::of_kind(&document.kind)?, document)))
}

/// Whether each parent of `route`, which is in `namespace`, is a Service or a Gateway that is only `expected`.
fn lacks_gateway(route: &Document, namespace: &str, expected: &Expected) -> bool {
    let is_assumed_or_service = |parent: &Value| {
        let namespace = first_non_empty([string_at(parent, "/namespace"), namespace]);
        let key = ObjectKey::new(namespace, string_at(parent, "/name"));
        string_at(parent, "/kind") == "Service" || expected.has_stand_in(ObjectKind::Gateway, &key)
    };
    let object = route.read_value();
    let parents = items_at(&object, "/spec/parentRefs");
    !parents.is_empty() && parents.iter().all(is_assumed_or_service)
}

impl Outcome {
    fn key(&mut self, file: &SourceFile) -> PathBuf {
        if let Some(known) = self.keys.get(&file.name) {
            return known.clone();
        }
        let key = key_of(file);
        self.keys.insert(file.name.clone(), key.clone());
        key
    }

    fn place(&mut self, subject: Subject, document: &Document) -> Place {
        Place {
            file: self.key(&document.file),
            line: document.line,
            subject,
        }
    }

    /// Records `content` before it is sorted into clusters, and adds the files of its objects to `inventory`.
    pub(crate) fn add_part(&mut self, content: &Content, inventory: &mut Inventory) {
        for (subject, document) in subjects(&content.unchecked) {
            // A Gateway is also there if it is outside the named directory.
            let is_searched = inventory.files.contains_key(&self.key(&document.file));
            if subject != Subject::Gateway || is_searched {
                self.reach(subject, document, Reason::BuildFails, inventory);
            }
        }
        for (subject, document) in subjects(&content.documents) {
            self.reach(subject, document, Reason::Unplaced, inventory);
        }
    }

    fn reach(&mut self, subject: Subject, document: &Document, reason: Reason, inventory: &mut Inventory) {
        let place = self.place(subject, document);
        if !inventory.files.contains_key(&place.file) {
            inventory.add_file(&document.file);
        }
        self.reached.insert(place, reason);
    }

    /// Records the `content` of one cluster. Returns its Routes, policies and Gateways, for [`Self::add_cluster`].
    pub(crate) fn add_content(&mut self, content: &Content) -> Vec<Document> {
        self.is_gitops |= content.is_gitops;
        self.remote.extend(content.remote.iter().cloned());
        for path in &content.used {
            if !self.used.contains(path) {
                self.used.insert(canonical(path));
            }
        }

        for release in &content.releases {
            let is_rendered = release.unrendered.is_none();
            for file in release.inputs.iter().chain([&release.declaration.file]) {
                let key = self.key(file);
                if is_rendered {
                    self.rendered.insert(key.clone());
                }
                self.inputs.insert(key);
            }
            if let Some(directory) = &release.chart.directory {
                let is_complete = release.partial.is_empty() && release.unread_values.is_empty();
                let chart_use = if !is_rendered {
                    ChartUse::Failed
                } else if is_complete && release.declaration.is_manifest() {
                    ChartUse::Deployed
                } else {
                    ChartUse::Guessed
                };
                let known = self.charts.entry(canonical(directory)).or_insert(chart_use);
                *known = chart_use.max(*known);
            }
        }

        let mut seen_lists = BTreeSet::new();
        for document in &content.documents {
            if document.is_named {
                let key = self.key(&document.file);
                self.used.insert(key);
            }
            // The objects of one build share their list of inputs.
            if seen_lists.insert(document.inputs.as_ptr()) {
                for file in document.inputs.iter() {
                    let key = self.key(file);
                    self.inputs.insert(key);
                }
            }
        }
        subjects(&content.documents)
            .map(|(_, document)| document.clone())
            .collect()
    }

    /// Records which of the `deployed` documents `cluster` has checked.
    pub(crate) fn add_cluster(&mut self, cluster: &TreeCluster, deployed: &[Document]) {
        self.rendered
            .extend(cluster.chart_values.files.iter().map(|path| canonical(path)));

        let mut routes = CheckedRoutes::default();
        let mut decoded = BTreeMap::new();
        let mut stand_ins = cluster.expected.stand_ins.iter();
        let assumes_gateway = stand_ins.any(|object| object.row() == ObjectKind::Gateway);
        for ((kind, key), document) in &cluster.documents {
            if let Some(subject) = Subject::of_kind(kind) {
                self.add_checked(subject, document, &mut routes);
                // Most Routes needn't be parsed again.
                let may_have_service_parent =
                    || !document.is_written_as_list() && document.source_text().contains("Service");
                let may_lack_gateway = assumes_gateway || document.rendered.is_some() || may_have_service_parent();
                if subject == Subject::Route
                    && may_lack_gateway
                    && lacks_gateway(document, &key.namespace, &cluster.expected)
                {
                    *routes.without_gateway.entry(self.place(subject, document)).or_default() += 1;
                }
                decoded.insert((kind.as_str(), document.namespace(), document.name()), document);
            }
        }

        let invalid_files: BTreeSet<&str> = cluster.sources.faults.iter().map(|fault| fault.file.as_str()).collect();
        for file in &cluster.invalid_files {
            if invalid_files.contains(file.name.as_str()) {
                let key = self.key(file);
                self.sources.insert(key);
            }
        }

        for (subject, document) in subjects(deployed) {
            let place = self.place(subject, document);
            let has_error = |file: &Arc<SourceFile>| invalid_files.contains(file.name.as_str());
            match decoded.get(&(document.kind.as_str(), document.namespace(), document.name())) {
                Some(winner) if self.place(subject, winner) == place => {}
                Some(winner) if winner.read_value() == document.read_value() => {
                    self.sources.insert(place.file.clone());
                    self.checked.insert(place);
                }
                Some(_) => {
                    self.reached.insert(place, Reason::Replaced);
                }
                None if has_error(&document.file) || document.inputs.iter().any(has_error) => {
                    self.add_checked(subject, document, &mut routes);
                }
                None => {
                    self.reached.insert(place, Reason::Undecoded);
                }
            }
        }
        self.routes.insert(cluster.name.clone(), routes);
    }

    fn add_checked(&mut self, subject: Subject, document: &Document, routes: &mut CheckedRoutes) {
        let place = self.place(subject, document);
        self.sources.insert(place.file.clone());
        if document.is_generated {
            self.rendered.insert(place.file.clone());
            if !document.is_approximate && !document.file.text.contains(&format!("kind: {}", document.kind)) {
                self.included.insert(subject);
            }
        }
        if let Some(why) = &document.partial
            && !document.is_approximate
        {
            for file in document.inputs.iter() {
                let key = self.key(file);
                self.partial_inputs.insert(key, Arc::clone(why));
            }
        }

        if subject == Subject::Route {
            let counts = if document.is_approximate {
                &mut routes.approximate
            } else {
                &mut routes.exact
            };
            *counts.entry(place.clone()).or_default() += 1;
        }
        self.checked.insert(place);
    }

    /// How the innermost chart above `path` that has a release was rendered.
    pub(super) fn chart_use(&self, path: &Path) -> Option<ChartUse> {
        path.ancestors().find_map(|parent| self.charts.get(parent).copied())
    }
}
