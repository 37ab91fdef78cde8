//! Sorts the entry points of a tree into clusters.
//!
//! Two entry points that define the same object can't be in one cluster. The directories in which their paths part, such
//! as `staging` and `production`, then name clusters everywhere in the tree. So do the directories in `clusters/`, and the
//! destinations of Argo CD. What has no such name in its path belongs to every cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_shared::reports::words::list;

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
    /// The steps of its path. A file has its name only if it deploys more, since two plain files may repeat an object.
    fn steps(&self) -> Vec<String> {
        let path = match (self.is_file, self.content.is_gitops) {
            (true, false) => self.path.parent().map(Path::to_path_buf).unwrap_or_default(),
            (true, true) => self.path.with_extension(""),
            (false, _) => self.path.clone(),
        };
        path.iter().map(|step| step.to_string_lossy().into_owned()).collect()
    }
}

/// Whether two definitions of one object can't both be meant for one cluster.
fn differ(a: &Document, b: &Document) -> bool {
    a.value() != b.value() || (a.kind == "Gateway" && a.file.name != b.file.name)
}

/// For each name, the names that exclude it, with an object that both define.
type Rivals = BTreeMap<String, BTreeMap<String, Option<String>>>;

fn rivals(parts: &[Part], steps: &[Vec<String>], budget: &RenderBudget) -> Rivals {
    let mut rivals = Rivals::new();
    let mut add = |a: &String, b: &String, object: Option<String>| {
        if a == b || budget.is_spent() {
            return;
        }
        for (name, other) in [(a, b), (b, a)] {
            rivals
                .entry(name.clone())
                .or_default()
                .entry(other.clone())
                .or_insert_with(|| {
                    budget.spend_bytes(VALUE_BYTES + other.len() + object.as_ref().map_or(0, String::len));
                    object.clone()
                });
        }
    };
    let in_clusters = steps
        .iter()
        .zip(parts)
        .filter(|(_, part)| part.content.is_gitops || part.content.has_gateway());
    let conventional: BTreeSet<&String> = in_clusters
        .filter_map(|(steps, _)| steps.iter().skip_while(|it| *it != "clusters").nth(1))
        .collect();
    conventional
        .iter()
        .for_each(|a| conventional.iter().for_each(|b| add(a, b, None)));

    let mut definitions: BTreeMap<_, Vec<(&Vec<String>, &Document)>> = BTreeMap::new();
    for (part, steps) in parts
        .iter()
        .zip(steps)
        .filter(|_| steps.iter().any(|it| Some(it) != steps.first()))
    {
        for document in part
            .content
            .documents
            .iter()
            .filter(|it| it.is_of_gateway() || it.is("", "Service"))
        {
            let identity = (&part.destination, &document.kind, document.namespace(), document.name());
            definitions.entry(identity).or_default().push((steps, document));
        }
    }
    for all in definitions.values() {
        for (index, (steps, document)) in all.iter().enumerate() {
            if budget.is_spent() {
                break;
            }
            for (other_steps, _) in all.iter().take(index).filter(|(_, other)| differ(document, other)) {
                if let Some((a, b)) = steps.iter().zip(*other_steps).find(|(a, b)| a != b) {
                    add(a, b, Some(document.reported().to_string()));
                }
            }
        }
    }
    rivals
}

/// The names that are in the cluster `name`: itself, and the most similar one of each other set of alternatives.
fn companions<'r>(name: &'r String, rivals: &'r Rivals) -> BTreeSet<&'r String> {
    let shared_start = |other: &String| name.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let mut others: Vec<&String> = rivals.keys().collect();
    others.sort_by_key(|other| std::cmp::Reverse(shared_start(other)));
    let mut chosen = BTreeSet::from([name]);
    for other in others {
        if rivals
            .get(other)
            .is_some_and(|excluded| chosen.iter().all(|it| !excluded.contains_key(*it)))
        {
            chosen.insert(other);
        }
    }
    chosen
}

/// Spends what it costs to copy `content` to one more cluster, and to decode it there.
fn spend_for_cluster(content: &Content, budget: &RenderBudget) {
    content.spend_copy(budget);
    for document in content
        .documents
        .iter()
        .filter(|it| it.known_kind().is_some() || it.kind.ends_with("List"))
    {
        budget.spend_bytes(document.parsed_bytes());
    }
}

/// The clusters of `parts`. There is at least one, unless `budget` is spent.
pub(super) fn clusters(parts: &[Part], budget: &RenderBudget) -> Vec<ClusterContent> {
    let steps: Vec<Vec<String>> = parts.iter().map(Part::steps).collect();
    let rivals = rivals(parts, &steps, budget);
    let has_routing = |part: &&Part| part.content.documents.iter().any(Document::is_of_gateway);
    let mut destinations: BTreeSet<&str> = parts
        .iter()
        .filter(has_routing)
        .map(|it| it.destination.as_str())
        .collect();
    if destinations.is_empty() {
        destinations.insert("");
    }
    let unnamed = String::new();
    let mut clusters = Vec::new();
    let mut seen = BTreeSet::new();
    for name in rivals.keys().chain(rivals.is_empty().then_some(&unnamed)) {
        let chosen = companions(name, &rivals);
        // A path can have several alternatives, as `clusters/edge/overlays/staging` has.
        let is_in = |steps: &Vec<String>| {
            steps
                .iter()
                .filter(|it| rivals.contains_key(*it))
                .all(|it| chosen.contains(it))
        };
        for destination in &destinations {
            if budget.is_spent() {
                return clusters;
            }
            let is_member = |(part, steps): (&Part, _)| {
                is_in(steps) && (part.destination == *destination || part.content.documents.is_empty())
            };
            let members: Vec<bool> = parts.iter().zip(&steps).map(is_member).collect();
            budget.spend_bytes(members.len());
            if !seen.insert(members.clone()) {
                continue;
            }
            let mut content = Content::default();
            for (part, _) in parts.iter().zip(members).filter(|(_, is_member)| *is_member) {
                // Rendering has paid for one cluster.
                if !clusters.is_empty() {
                    spend_for_cluster(&part.content, budget);
                }
                content.extend(part.content.clone());
            }
            let place = if destination.is_empty() {
                OWN_DESTINATION
            } else {
                destination
            };
            let names = [name.as_str(), if destinations.len() > 1 { place } else { "" }];
            let guessed = rivals
                .get(name)
                .into_iter()
                .flatten()
                .find_map(|(_, object)| object.as_ref());
            let assumed = guessed.map(|object| {
                let all: BTreeSet<_> = rivals
                    .get(name)
                    .into_iter()
                    .flat_map(BTreeMap::keys)
                    .chain([name])
                    .collect();
                format!(
                    "{} are separate clusters, since more than one defines {object}",
                    list(all, "and")
                )
            });
            clusters.push(ClusterContent {
                name: names.join("/").trim_matches('/').to_owned(),
                content,
                assumed,
            });
        }
    }
    clusters
}
