//! Sorts the entry points of a tree into clusters.
//!
//! Two entry points that define the same object can't be in one cluster. The directories in which their paths part, such
//! as `staging` and `production`, then name clusters everywhere in the tree. So do the directories in `clusters/`, and the
//! destinations of Argo CD. What has no such name in its path belongs to every cluster.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_shared::reports::words::list;
use serde_json::Value;

use super::budget::{RenderBudget, VALUE_BYTES};
use super::content::Content;
use super::document::Document;

/// What one entry point deploys to one destination.
#[derive(Debug)]
pub(super) struct Part {
    /// The entry point, below the directory that the user named.
    pub(super) path: PathBuf,
    pub(super) is_file: bool,
    /// The cluster that Argo CD deploys it to; empty for its own.
    pub(super) destination: String,
    pub(super) content: Content,
}

/// The objects that are applied together.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterContent {
    /// Its name; empty if the tree has only this one.
    pub(crate) name: String,
    pub(crate) content: Content,
    /// Why it is a cluster of its own, if that is a guess.
    pub(crate) assumed: Option<String>,
}

/// The name of the cluster that Argo CD runs in.
const OWN_DESTINATION: &str = "in-cluster";

impl Part {
    /// A part without a path, which therefore belongs to every cluster of its destination.
    pub(super) fn for_every_cluster(content: Content) -> Self {
        Self {
            path: PathBuf::new(),
            is_file: true,
            destination: String::new(),
            content,
        }
    }
    /// The names that its cluster could have: the steps of its path, and its destination.
    pub(super) fn possible_cluster_names(&self) -> Vec<String> {
        let mut names = self.steps();
        names.push(cluster_name("", &self.destination, true));
        names
    }

    /// The steps of its path that can name a cluster. A file's name is one only if Flux or Argo CD deploys from it, since
    /// two plain files of one cluster may repeat an object.
    fn steps(&self) -> Vec<String> {
        let path = match (self.is_file, self.content.is_gitops) {
            (true, false) => self.path.parent().map(Path::to_path_buf).unwrap_or_default(),
            (true, true) => self.path.with_extension(""),
            (false, _) => self.path.clone(),
        };
        path.iter().map(|step| step.to_string_lossy().into_owned()).collect()
    }
}

/// A part, and the [steps](Part::steps) of its path.
struct PlacedPart<'p> {
    part: &'p Part,
    steps: Vec<String>,
}

/// The clusters of `parts`. There is at least one, unless `budget` is spent.
pub(super) fn sort_into_clusters(parts: &[Part], budget: &RenderBudget) -> Vec<ClusterContent> {
    let destinations = destinations(parts);
    let mut placed_parts = Vec::new();
    for part in parts {
        let steps = part.steps();
        placed_parts.push(PlacedPart { part, steps });
    }
    let rivals = Rivals::find(&placed_parts, budget);

    let mut clusters = Vec::new();
    let mut seen_memberships = BTreeSet::new();
    for name in rivals.cluster_names() {
        let companions = rivals.companions(name);
        for &destination in &destinations {
            if budget.is_spent() {
                return clusters;
            }
            let membership: Vec<bool> = placed_parts
                .iter()
                .map(|placed| rivals.allows(&placed.steps, &companions) && is_for_destination(placed.part, destination))
                .collect();
            budget.spend_bytes(membership.len());
            // Two names with the same parts are one cluster.
            if !seen_memberships.insert(membership.clone()) {
                continue;
            }

            let content = joined_content(parts, &membership, clusters.is_empty(), budget);
            clusters.push(ClusterContent {
                name: cluster_name(name, destination, destinations.len() > 1),
                content,
                assumed: rivals.assumption(name),
            });
        }
    }
    clusters
}

/// The destinations that get a Gateway, Route or policy. There is at least one.
fn destinations(parts: &[Part]) -> BTreeSet<&str> {
    let mut destinations = BTreeSet::new();
    for part in parts {
        if part.content.documents.iter().any(Document::is_of_gateway) {
            destinations.insert(part.destination.as_str());
        }
    }
    if destinations.is_empty() {
        destinations.insert("");
    }
    destinations
}

/// A part without objects has only notes, which apply to every destination.
fn is_for_destination(part: &Part, destination: &str) -> bool {
    part.destination == destination || part.content.documents.is_empty()
}

/// `staging`, `east` or `staging/east`.
fn cluster_name(directory: &str, destination: &str, has_several_destinations: bool) -> String {
    let destination = match destination {
        _ if !has_several_destinations => "",
        "" => OWN_DESTINATION,
        other => other,
    };
    format!("{directory}/{destination}").trim_matches('/').to_owned()
}

/// The content of those `parts` whose entry in `membership` is true.
fn joined_content(parts: &[Part], membership: &[bool], is_first_cluster: bool, budget: &RenderBudget) -> Content {
    let mut content = Content::default();
    for (part, &is_member) in parts.iter().zip(membership) {
        if !is_member {
            continue;
        }
        // Rendering has paid for the first cluster.
        if !is_first_cluster {
            spend_for_cluster(&part.content, budget);
        }
        content.extend(part.content.clone());
    }
    content
}

/// Spends what it costs to copy `content` to one more cluster, and to decode it there.
fn spend_for_cluster(content: &Content, budget: &RenderBudget) {
    content.spend_copy(budget);
    for document in &content.documents {
        if document.known_kind().is_some() || document.kind.ends_with("List") {
            budget.spend_bytes(document.parsed_bytes());
        }
    }
}

/// One definition of an object, in the part with these steps.
struct Definition<'p> {
    steps: &'p [String],
    document: &'p Document,
}

impl Definition<'_> {
    /// Whether both define a Gateway, in different files. Even equal ones can't both be meant for one cluster.
    fn is_copied_gateway(&self, other: &Self) -> bool {
        self.document.kind == "Gateway" && self.document.file.name != other.document.file.name
    }
}

/// The definitions of each Gateway, Route, policy and Service.
fn definitions_by_object<'p>(parts: &'p [PlacedPart<'_>]) -> Vec<Vec<Definition<'p>>> {
    let mut definitions: BTreeMap<[&str; 4], Vec<Definition<'p>>> = BTreeMap::new();
    for PlacedPart { part, steps } in parts {
        for document in &part.content.documents {
            if document.is_of_gateway() || document.is("", "Service") {
                let destination = part.destination.as_str();
                let id = [destination, &document.kind, document.namespace(), document.name()];
                definitions.entry(id).or_default().push(Definition { steps, document });
            }
        }
    }
    definitions.into_values().collect()
}

/// The directory names that can't be in one cluster, such as `staging` and `production`.
#[derive(Default)]
struct Rivals {
    /// For each name, the names that it excludes. Each has the object that both define, if that is the reason.
    by_name: BTreeMap<String, BTreeMap<String, Option<String>>>,
}

impl Rivals {
    fn find(parts: &[PlacedPart<'_>], budget: &RenderBudget) -> Self {
        let mut rivals = Self::default();
        rivals.add_cluster_directories(parts, budget);

        let paths: BTreeSet<&Vec<String>> = parts.iter().map(|placed| &placed.steps).collect();
        if paths.len() > 1 {
            for definitions in definitions_by_object(parts) {
                rivals.add_conflicts(&definitions, budget);
            }
        }
        rivals
    }

    /// The directories in `clusters/` exclude each other.
    fn add_cluster_directories(&mut self, parts: &[PlacedPart<'_>], budget: &RenderBudget) {
        let mut names = BTreeSet::new();
        for PlacedPart { part, steps } in parts {
            if (part.content.is_gitops || part.content.has_gateway())
                && let Some(name) = steps.iter().skip_while(|step| *step != "clusters").nth(1)
            {
                names.insert(name);
            }
        }
        for first in &names {
            for second in &names {
                self.add_pair(first, second, None, budget);
            }
        }
    }

    /// If two `definitions` of one object conflict, the first steps in which their paths differ exclude each other.
    fn add_conflicts(&mut self, definitions: &[Definition<'_>], budget: &RenderBudget) {
        if definitions.len() < 2 {
            return;
        }
        let mut earlier_values: Vec<Cow<'_, Value>> = Vec::new();
        for definition in definitions {
            if budget.is_spent() {
                return;
            }
            let value = definition.document.read_value();
            for (earlier, earlier_value) in definitions.iter().zip(&earlier_values) {
                let mut step_pairs = definition.steps.iter().zip(earlier.steps);
                if (value != *earlier_value || definition.is_copied_gateway(earlier))
                    && let Some((first, second)) = step_pairs.find(|(first, second)| first != second)
                {
                    let object = definition.document.reported().to_string();
                    self.add_pair(first, second, Some(&object), budget);
                }
            }
            earlier_values.push(value);
        }
    }

    fn add_pair(&mut self, first: &str, second: &str, object: Option<&str>, budget: &RenderBudget) {
        if first == second || budget.is_spent() {
            return;
        }
        for (name, rival) in [(first, second), (second, first)] {
            let excluded = self.by_name.entry(name.to_owned()).or_default();
            if !excluded.contains_key(rival) {
                budget.spend_bytes(VALUE_BYTES + rival.len() + object.map_or(0, str::len));
                excluded.insert(rival.to_owned(), object.map(str::to_owned));
            }
        }
    }

    /// The names that may each be a cluster; only the empty one if there are no rivals.
    fn cluster_names(&self) -> Vec<&str> {
        if self.by_name.is_empty() {
            return vec![""];
        }
        self.by_name.keys().map(String::as_str).collect()
    }

    /// The names that are in the cluster `name`: itself, and the most similar one of each other set of rivals.
    fn companions<'r>(&'r self, name: &'r str) -> BTreeSet<&'r str> {
        let shared_prefix = |other: &str| name.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
        let mut candidates: Vec<_> = self.by_name.iter().collect();
        candidates.sort_by_key(|(candidate, _)| std::cmp::Reverse(shared_prefix(candidate)));

        let mut chosen = BTreeSet::from([name]);
        for (candidate, excluded) in candidates {
            if !chosen.iter().any(|member| excluded.contains_key(*member)) {
                chosen.insert(candidate.as_str());
            }
        }
        chosen
    }

    /// Whether each of `steps` that has a rival is among `companions`. There can be several such steps, as in
    /// `clusters/edge/overlays/staging`.
    fn allows(&self, steps: &[String], companions: &BTreeSet<&str>) -> bool {
        let mut contested = steps.iter().filter(|step| self.by_name.contains_key(*step));
        contested.all(|step| companions.contains(step.as_str()))
    }

    /// Why `name` is a cluster of its own, if that is concluded from an object and not from `clusters/`.
    fn assumption(&self, name: &str) -> Option<String> {
        let excluded = self.by_name.get(name)?;
        let object = excluded.values().find_map(Option::as_ref)?;
        let mut names: BTreeSet<&str> = excluded.keys().map(String::as_str).collect();
        names.insert(name);
        let names = list(names, "and");
        Some(format!(
            "{names} are separate clusters, since more than one defines {object}"
        ))
    }
}
