//! Finds the directories that can't be in one cluster, such as `overlays/staging` and `overlays/production`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_findings::words::list;
use serde_json::Value;

use super::part::{DeployedPart, steps};
use crate::budget::{RenderBudget, VALUE_BYTES};
use crate::document::{Document, first_non_empty};

/// The directories in `clusters/` that are no clusters.
const SHARED_DIRECTORIES: [&str; 4] = ["_base", "base", "common", "shared"];

/// Why two directories exclude each other.
#[derive(Clone)]
struct Rivalry {
    /// The object that both define; `None` if they are in `clusters/`.
    object: Option<String>,
    /// Whether they have the same layout, as the environments of one system have.
    are_environments: bool,
}

/// The directories that exclude each other. None is below one that it excludes.
#[derive(Default)]
pub(super) struct Rivals {
    by_directory: BTreeMap<PathBuf, BTreeMap<PathBuf, Rivalry>>,
}

/// The contested directories that are in one cluster.
pub(super) struct Selection<'r> {
    /// The directory that identifies the cluster; empty if the tree has no rivals.
    pub(super) directory: &'r Path,
    chosen: BTreeSet<&'r Path>,
}

/// One definition of an object.
struct Definition<'p> {
    part: &'p DeployedPart,
    document: &'p Document,
}

impl Definition<'_> {
    /// Whether both are copies in different files that can't be meant for one cluster, even if they are equal.
    fn is_alternative_copy(&self, other: &Self) -> bool {
        let is_often_repeated = matches!(
            self.document.kind.as_str(),
            "GatewayClass" | "ReferenceGrant" | "Service"
        );
        let are_plain_files = self.part.is_plain_file() && other.part.is_plain_file();
        self.document.file.name != other.document.file.name
            && (self.document.kind == "Gateway" || !(is_often_repeated || are_plain_files))
    }
}

/// The definitions of each Gateway, Route, policy and Service.
fn definitions_by_object(parts: &[DeployedPart]) -> Vec<Vec<Definition<'_>>> {
    let mut definitions: BTreeMap<[&str; 4], Vec<Definition<'_>>> = BTreeMap::new();
    for part in parts {
        for document in &part.content.documents {
            if part.content.identifies_cluster(document) && !document.name().is_empty() {
                let namespace = first_non_empty([document.namespace(), "default"]);
                let id = [part.destination.as_str(), &document.kind, namespace, document.name()];
                definitions.entry(id).or_default().push(Definition { part, document });
            }
        }
    }
    definitions.into_values().collect()
}

fn last_step(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The directories at which two paths part; `None` if one is below the other.
fn parting_directories<'p>(first: &'p Path, second: &'p Path) -> Option<(&'p Path, &'p Path)> {
    let outermost_apart = |path: &'p Path, other: &Path| {
        let apart = path.ancestors().take_while(|ancestor| !other.starts_with(ancestor));
        apart.last()
    };
    Some((outermost_apart(first, second)?, outermost_apart(second, first)?))
}

impl Rivals {
    pub(super) fn find(parts: &[DeployedPart], budget: &RenderBudget) -> Self {
        let mut rivals = Self::default();
        rivals.add_cluster_directories(parts, budget);

        let places: BTreeSet<PathBuf> = parts.iter().map(DeployedPart::place).collect();
        if places.len() > 1 {
            for definitions in definitions_by_object(parts) {
                rivals.add_conflicts(&definitions, budget);
            }
        }
        rivals
    }

    /// The directories in a `clusters/` exclude each other.
    fn add_cluster_directories(&mut self, parts: &[DeployedPart], budget: &RenderBudget) {
        let is_cluster = |path: &&Path| {
            path.parent().is_some_and(|parent| parent.ends_with("clusters"))
                && !SHARED_DIRECTORIES.contains(&last_step(path).as_str())
        };
        let mut directories = BTreeSet::new();
        for part in parts {
            if part.content.is_gitops || part.content.has_gateway() {
                directories.extend(
                    part.place()
                        .ancestors()
                        .filter(is_cluster)
                        .last()
                        .map(Path::to_path_buf),
                );
            }
        }

        let rivalry = Rivalry {
            object: None,
            are_environments: true,
        };
        for first in &directories {
            for second in &directories {
                if last_step(first) != last_step(second) {
                    self.add_pair(first, second, &rivalry, budget);
                }
            }
        }
    }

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
                if value != *earlier_value || definition.is_alternative_copy(earlier) {
                    self.add_conflict(definition, earlier, budget);
                }
            }
            earlier_values.push(value);
        }
    }

    /// Separates two definitions of one object. The whole directories at which their paths part exclude each other if
    /// they have the same layout, or each has the Gateway. Otherwise only the two entry points do.
    fn add_conflict(&mut self, first: &Definition<'_>, second: &Definition<'_>, budget: &RenderBudget) {
        let mut rivalry = Rivalry {
            object: Some(first.document.reported().to_string()),
            are_environments: false,
        };
        let places = [first.part.place(), second.part.place()];
        let [first_place, second_place] = &places;
        let Some((first_top, second_top)) = parting_directories(first_place, second_place) else {
            if !first.part.is_plain_file() || !second.part.is_plain_file() {
                self.add_pair(&first.part.path, &second.part.path, &rivalry, budget);
            }
            return;
        };

        let is_same_layout = first_place.strip_prefix(first_top) == second_place.strip_prefix(second_top);
        rivalry.are_environments = is_same_layout && first.part.is_file == second.part.is_file;
        if is_same_layout || first.document.is_gateway() || self.excludes(first_top, second_top) {
            self.add_pair(first_top, second_top, &rivalry, budget);
        } else {
            self.add_pair(first_place, second_place, &rivalry, budget);
        }
    }

    fn add_pair(&mut self, first: &Path, second: &Path, rivalry: &Rivalry, budget: &RenderBudget) {
        if first.starts_with(second) || second.starts_with(first) || budget.is_spent() {
            return;
        }
        for (directory, rival) in [(first, second), (second, first)] {
            let excluded = self.by_directory.entry(directory.to_path_buf()).or_default();
            if let Some(known) = excluded.get_mut(rival) {
                known.are_environments |= rivalry.are_environments;
            } else {
                let object_bytes = rivalry.object.as_ref().map_or(0, String::len);
                budget.spend_bytes(VALUE_BYTES + rival.as_os_str().len() + object_bytes);
                excluded.insert(rival.to_path_buf(), rivalry.clone());
            }
        }
    }

    fn excludes(&self, first: &Path, second: &Path) -> bool {
        self.by_directory
            .get(first)
            .is_some_and(|rivals| rivals.contains_key(second))
    }

    /// `path` and the directories above it, as far as they have rivals. The innermost comes first.
    fn contested(&self, path: &Path) -> Vec<&Path> {
        let known = path
            .ancestors()
            .filter_map(|ancestor| self.by_directory.get_key_value(ancestor));
        known.map(|(directory, _)| directory.as_path()).collect()
    }

    /// The contested paths that `part` is in.
    fn contested_by(&self, part: &DeployedPart) -> Vec<&Path> {
        let mut contested = self.contested(&part.path);
        if part.is_file && !part.is_plain_file() {
            contested.extend(self.contested(&part.place()));
        }
        contested
    }

    /// Whether `part` is in no contested directory.
    pub(super) fn is_shared(&self, part: &DeployedPart) -> bool {
        self.contested_by(part).is_empty()
    }

    /// One selection for each cluster. Each contested directory is in at least one, and so is each of `parts`.
    pub(super) fn selections(&self, parts: &[DeployedPart], budget: &RenderBudget) -> Vec<Selection<'_>> {
        // A directory with contested ones below it is in each of their clusters.
        let mut outer = BTreeSet::new();
        for directory in self.by_directory.keys() {
            outer.extend(self.contested(directory).into_iter().skip(1));
        }
        let mut with_gateway = BTreeSet::new();
        for part in parts.iter().filter(|part| part.content.has_gateway()) {
            with_gateway.extend(self.contested_by(part));
        }
        let mut seeds: Vec<&Path> = self.by_directory.keys().map(PathBuf::as_path).collect();
        seeds.sort_by_key(|seed| (outer.contains(seed), !with_gateway.contains(seed)));

        let mut spare = self.guessed_directories(parts);
        let mut selections = Vec::new();
        let mut covered = BTreeSet::new();
        for seed in seeds {
            if !covered.contains(seed) && !budget.is_spent() {
                let mut selection = self.select(seed);
                // Guesses that don't conflict share a cluster, so that there are few.
                if spare.contains(seed) {
                    for directory in &spare {
                        self.add_unless_excluded(directory, &mut selection.chosen);
                    }
                }
                spare.retain(|directory| !selection.chosen.contains(directory));
                covered.extend(selection.chosen.iter().copied());
                selections.push(selection);
            }
        }
        if selections.is_empty() {
            selections.push(self.select(Path::new("")));
        }

        // Entry points with rivals of their own can lie in directories that are never chosen together.
        for part in parts {
            if !budget.is_spent()
                && !selections.iter().any(|selection| self.allows(selection, part))
                && let Some(&directory) = self.contested_by(part).first()
            {
                let mut selection = self.select(directory);
                selection.chosen.extend(self.contested_by(part));
                selections.push(selection);
            }
        }
        selections
    }

    /// The contested directories whose Gateways, Routes, policies and Services are all partial.
    fn guessed_directories(&self, parts: &[DeployedPart]) -> BTreeSet<&Path> {
        let mut guessed: BTreeSet<&Path> = self.by_directory.keys().map(PathBuf::as_path).collect();
        for part in parts {
            let is_certain =
                |document: &Document| document.partial.is_none() && part.content.identifies_cluster(document);
            if part.content.is_gitops || part.content.documents.iter().any(is_certain) {
                for directory in self.contested_by(part) {
                    guessed.remove(directory);
                }
            }
        }
        guessed
    }

    /// Adds `directory` and the contested ones above it to `chosen`, unless one of these has a rival there.
    fn add_unless_excluded<'r>(&'r self, directory: &Path, chosen: &mut BTreeSet<&'r Path>) {
        let needed = self.contested(directory);
        let is_excluded = |directory: &&Path| chosen.iter().any(|member| self.excludes(member, directory));
        if !needed.iter().any(is_excluded) {
            chosen.extend(needed);
        }
    }

    /// `seed`, and the directories elsewhere that are for the same environment: those with the same name, or else with
    /// a name such as `prod` for `prod-eu`.
    fn select<'r>(&'r self, seed: &'r Path) -> Selection<'r> {
        let mut chosen: BTreeSet<&Path> = self.contested(seed).into_iter().collect();
        let own_names: Vec<String> = chosen.iter().map(|directory| last_step(directory)).collect();

        let mut equal = Vec::new();
        let mut similar = Vec::new();
        for directory in self.by_directory.keys() {
            let name = last_step(directory);
            if own_names.contains(&name) {
                equal.push(directory);
            } else if own_names
                .iter()
                .any(|own| own.starts_with(&name) || name.starts_with(own))
            {
                similar.push(directory);
            }
        }
        for candidate in equal.into_iter().chain(similar) {
            self.add_unless_excluded(candidate, &mut chosen);
        }
        Selection {
            directory: seed,

            chosen,
        }
    }

    /// Whether `part` is in the cluster of `selection`. A shared part is, unless it has a directory for another
    /// environment in its path, as `monitoring/production` has.
    pub(super) fn allows(&self, selection: &Selection<'_>, part: &DeployedPart) -> bool {
        let contested = self.contested_by(part);
        if !contested.is_empty() {
            return contested.iter().all(|directory| selection.chosen.contains(directory));
        }
        let steps = steps(&part.place());
        let is_chosen = |step: &String| selection.chosen.iter().any(|directory| directory.ends_with(step));
        if steps.iter().any(is_chosen) {
            return true;
        }
        let mut environments = self.other_environments(selection);
        !environments.any(|environment| steps.contains(&last_step(environment)))
    }

    /// The directories that are other environments than those of `selection`.
    fn other_environments<'s>(&'s self, selection: &'s Selection<'_>) -> impl Iterator<Item = &'s Path> {
        let rivals = self.contested(selection.directory).into_iter();
        let rivals = rivals
            .filter_map(|directory| self.by_directory.get(directory))
            .flatten();
        rivals
            .filter(|(_, rivalry)| rivalry.are_environments)
            .map(|(rival, _)| rival.as_path())
    }

    /// Whether `part` is in a directory for another environment than `selection`, and so certainly not in its cluster.
    pub(super) fn is_of_other_environment(&self, selection: &Selection<'_>, part: &DeployedPart) -> bool {
        let contested = self.contested_by(part).into_iter();
        let mut rivals = contested
            .filter_map(|directory| self.by_directory.get(directory))
            .flatten();
        rivals.any(|(rival, rivalry)| rivalry.are_environments && selection.chosen.contains(rival.as_path()))
    }

    /// The name of the cluster at `directory`: the last steps of the contested directories that it is in.
    pub(super) fn name(&self, directory: &Path) -> String {
        let names: Vec<String> = self.contested(directory).into_iter().rev().map(last_step).collect();
        names.join("/")
    }

    /// Why `directory` is a cluster of its own, if that is concluded from an object and not from `clusters/`.
    pub(super) fn assumption(&self, directory: &Path) -> Option<String> {
        let excluded = self.by_directory.get(directory)?;
        let object = excluded.values().find_map(|rivalry| rivalry.object.as_ref())?;
        let directories: BTreeSet<&Path> = excluded.keys().map(PathBuf::as_path).chain([directory]).collect();
        let names: Vec<String> = directories.iter().map(|path| path.display().to_string()).collect();
        Some(format!(
            "{} are separate clusters, since more than one defines {object}",
            list(&names, "and")
        ))
    }
}
