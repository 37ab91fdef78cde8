//! Compares the files that mention a Route or a policy with what the loader checked.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::format::Format;
use super::mentions::{Holder, Mention, Subject};
use super::outcome::{ChartUse, Outcome};
use super::reason::Reason;
use super::search::{Inventory, SearchedFile};

/// What wasn't checked of one file.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) reason: Reason,
    /// An estimate of its Routes.
    pub(super) routes: usize,
    /// Whether it may have a Route or a Gateway, and not only policies.
    pub(super) may_route: bool,
}

impl Entry {
    fn new(reason: Reason, subjects: &[Subject]) -> Self {
        Self {
            reason,
            routes: subjects.iter().filter(|subject| **subject == Subject::Route).count(),
            may_route: subjects.iter().any(|subject| *subject != Subject::Policy),
        }
    }

    /// The entry for those `mentions` that aren't patches.
    fn of_mentions<'m>(reason: Reason, mentions: impl IntoIterator<Item = &'m Mention>) -> Self {
        let objects = mentions
            .into_iter()
            .filter(|mention| mention.holder != Holder::Kustomization);
        Self::new(reason, &objects.map(|mention| mention.subject).collect::<Vec<_>>())
    }
}

/// The entry for each file of `inventory` that has something unchecked.
pub(super) fn unchecked_files(inventory: &Inventory, outcome: &Outcome) -> BTreeMap<PathBuf, Entry> {
    let mut dropped: BTreeMap<&Path, (&Reason, Vec<Subject>)> = BTreeMap::new();
    for (place, reason) in &outcome.reached {
        if !outcome.checked.contains(place) {
            let (_, subjects) = dropped.entry(&place.file).or_insert((reason, Vec::new()));
            subjects.push(place.subject);
        }
    }
    let mut helmfile_directories = BTreeSet::new();
    let mut charts_with_templates = BTreeSet::new();
    for (path, file) in &inventory.files {
        if file.format == Format::Helmfile && file.obstacle.is_none() {
            helmfile_directories.extend(path.ancestors().skip(1).find(|parent| !parent.ends_with("helmfile.d")));
        }
        charts_with_templates.extend(chart_of_template(path, file));
    }
    let reconciler = Reconciler {
        outcome,
        has_failed_build: dropped.values().any(|(reason, _)| **reason == Reason::BuildFails),
        helmfile_directories,
        charts_with_templates,
    };

    let mut entries = BTreeMap::new();
    for (path, file) in &inventory.files {
        let entry = match dropped.get(path.as_path()) {
            Some((Reason::Undecoded, subjects)) if outcome.chart_use(path) == Some(ChartUse::Guessed) => {
                Some(Entry::new(Reason::InvalidByDefault, subjects))
            }
            Some((reason, subjects)) => Some(Entry::new((*reason).clone(), subjects)),
            None => reconciler.entry(path, file),
        };
        if let Some(entry) = entry {
            entries.insert(path.clone(), reconciler.with_helmfile(path, file, entry));
        }
    }
    entries
}

/// The chart that `file` at `path` is a template of.
fn chart_of_template<'f>(path: &Path, file: &'f SearchedFile) -> Option<&'f Path> {
    let chart = file.chart.as_deref()?;
    path.starts_with(chart.join("templates")).then_some(chart)
}

struct Reconciler<'r> {
    outcome: &'r Outcome,
    has_failed_build: bool,
    helmfile_directories: BTreeSet<&'r Path>,
    /// The charts that have a template with a mention.
    charts_with_templates: BTreeSet<&'r Path>,
}

impl Reconciler<'_> {
    /// What wasn't checked of `file`, of which the loader dropped no object.
    fn entry(&self, path: &Path, file: &SearchedFile) -> Option<Entry> {
        let outcome = self.outcome;
        if let Some(reason) = &file.obstacle
            && file.is_unknown()
        {
            let mut entry = Entry::of_mentions(reason.clone(), &file.mentions);
            entry.may_route |= file.format.is_for_objects();
            return Some(entry);
        }
        if file.mentions.is_empty() {
            // Beside Flux or Argo CD, helmfile only installs those.
            let deploys = file.format == Format::Helmfile && file.obstacle.is_none() && !outcome.is_gitops;
            return deploys.then(|| Entry::new(Reason::Helmfile, &[]));
        }

        let is_used = outcome.used.contains(path) || outcome.inputs.contains(path);
        if outcome.rendered.contains(path) {
            None
        } else if is_used || outcome.sources.contains(path) {
            self.entry_of_used(path, file)
        } else if file.obstacle == Some(Reason::OffInReleases) {
            Some(Entry::new(Reason::OffInReleases, &[]))
        } else if let Some(obstacle) = &file.obstacle {
            Some(Entry::of_mentions(obstacle.clone(), &file.mentions))
        } else if chart_of_template(path, file).is_some() {
            self.entry_of_template(path, file)
        } else if file.chart.is_some() && file.name.ends_with("_test.yaml") {
            // A unit test of the chart.
            None
        } else {
            Some(self.entry_of_unused(file))
        }
    }

    /// What wasn't checked of a `file` that a tool got.
    fn entry_of_used(&self, path: &Path, file: &SearchedFile) -> Option<Entry> {
        let is_input = self.outcome.inputs.contains(path);
        let held_by = |holder: Holder| -> Vec<&Mention> {
            file.mentions
                .iter()
                .filter(|mention| mention.holder == holder)
                .collect()
        };
        let in_objects = held_by(Holder::Object);
        let in_releases = held_by(Holder::Release);
        let is_unapplied_patch = !is_input && !self.outcome.sources.contains(path) && !held_by(Holder::File).is_empty();

        if !in_objects.is_empty() {
            Some(Entry::of_mentions(Reason::InsideObject, in_objects))
        } else if !in_releases.is_empty() && !is_input {
            Some(Entry::of_mentions(Reason::UnfollowedRelease, in_releases))
        } else if is_unapplied_patch && self.has_failed_build {
            Some(Entry::new(Reason::BuildFails, &[]))
        } else {
            None
        }
    }

    /// The entry for a chart's template that gave no checked object.
    fn entry_of_template(&self, path: &Path, file: &SearchedFile) -> Option<Entry> {
        let subjects: BTreeSet<Subject> = file.mentions.iter().map(|mention| mention.subject).collect();
        let has_named_templates = path
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(b"_"));
        if has_named_templates && !subjects.is_disjoint(&self.outcome.included) {
            return None;
        }
        let subjects = Vec::from_iter(subjects);
        Some(match self.outcome.chart_use(path) {
            Some(ChartUse::Deployed) => Entry::new(Reason::OffInReleases, &[]),
            Some(ChartUse::Failed) => Entry::new(Reason::ChartFails, &subjects),
            Some(ChartUse::Guessed) => Entry::new(Reason::OffByDefault, &subjects),
            None => Entry::new(Reason::NotDeployed, &subjects),
        })
    }

    /// The entry for a `file` that no tool got.
    fn entry_of_unused(&self, file: &SearchedFile) -> Entry {
        let has_only_values = file.mentions.iter().all(|mention| mention.holder == Holder::Values);
        let is_named_values = file
            .from_root
            .file_name()
            .is_some_and(|name| name.to_string_lossy().contains("values"));
        let reason = match file.format {
            Format::Manifest if has_only_values || is_named_values => Reason::UnusedValues,
            Format::Manifest => Reason::NotDeployed,
            Format::Helmfile => Reason::Helmfile,
            Format::Jsonnet => Reason::Jsonnet,
            Format::Terraform => Reason::Terraform,
            Format::Cue => Reason::Cue,
            Format::Template => Reason::Template,
            Format::Program => Reason::Program,
            Format::Other => Reason::OtherFormat,
        };
        let mut entry = Entry::of_mentions(reason, &file.mentions);
        // The templates of the chart stand for these Routes.
        if file
            .chart
            .as_deref()
            .is_some_and(|chart| self.charts_with_templates.contains(chart))
        {
            entry.routes = 0;
        }
        entry
    }

    /// `entry` with helmfile as its reason, if that is likely to render `file`.
    fn with_helmfile(&self, path: &Path, file: &SearchedFile, mut entry: Entry) -> Entry {
        let is_input = match entry.reason {
            Reason::OffByDefault | Reason::InvalidByDefault | Reason::ChartFails | Reason::UnusedValues => true,
            Reason::Undecoded => file.chart.is_some(),
            Reason::Template => path.extension().is_some_and(|extension| extension == "gotmpl"),
            _ => false,
        };
        let is_near = path
            .ancestors()
            .any(|parent| self.helmfile_directories.contains(parent));
        if is_input && (is_near || (!self.helmfile_directories.is_empty() && !self.outcome.is_gitops)) {
            entry.reason = Reason::Helmfile;
        }
        entry
    }
}
