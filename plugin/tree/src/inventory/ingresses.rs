//! Finds the files that may have an Ingress, and that the loader didn't read for a conversion.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::format::Format;
use super::reason::Reason;
use super::search::{Inventory, SearchedFile, canonical};
use crate::files::Files;

/// The files and charts that a tree was rendered from, by canonical path.
pub(crate) struct ReadFiles {
    paths: BTreeSet<PathBuf>,
    /// The directory of each chart that has a release, with the reason if all its releases may lack objects.
    charts: BTreeMap<PathBuf, Option<String>>,
}

impl ReadFiles {
    pub(crate) fn new(paths: BTreeSet<&PathBuf>, charts: BTreeMap<&PathBuf, Option<String>>) -> Self {
        Self {
            paths: paths.into_iter().map(|path| canonical(path)).collect(),
            charts: charts.into_iter().map(|(path, why)| (canonical(path), why)).collect(),
        }
    }

    /// Why the Ingresses of `file` at `path` are missing; `None` if it has none, or they are known not to be deployed.
    fn why_unread(&self, path: &Path, file: &SearchedFile) -> Option<String> {
        if self.paths.contains(path) {
            return None;
        }
        match &file.obstacle {
            Some(Reason::Hidden | Reason::Excluded | Reason::OffInReleases) => return None,
            Some(reason) if file.is_unknown() => return Some(reason.to_string()),
            Some(reason) if file.has_ingress => return Some(format!("{reason}; if it is deployed, add it with -f")),
            Some(_) => return None,
            None => {}
        }
        if !file.has_ingress && file.format != Format::Helmfile {
            return None;
        }

        if let Some(chart) = path.ancestors().find_map(|parent| self.charts.get(parent)) {
            let why = chart.as_ref()?;
            return Some(format!("this template gave no Ingress, but {why}"));
        }
        let reason = match file.format {
            Format::Manifest if path.ancestors().any(Files::is_chart) => {
                let why = "nothing in the files installs its chart; pass the chart with -f and its values with \
                           --values, or skip it with --exclude";
                return Some(why.to_owned());
            }
            Format::Manifest => {
                let why = "nothing in the files deploys its Ingress; add it with -f, or skip it with --exclude";
                return Some(why.to_owned());
            }
            Format::Helmfile => Reason::Helmfile,
            Format::Jsonnet => Reason::Jsonnet,
            Format::Terraform => Reason::Terraform,
            Format::Cue => Reason::Cue,
            Format::Template => Reason::Template,
            Format::Program | Format::Other => return None,
        };
        Some(format!(
            "{reason}; add the rendered objects with -f, and skip it with --exclude"
        ))
    }
}

impl Inventory {
    /// The reason and the name of each file that may have an Ingress, and isn't among those that were `read`.
    pub(crate) fn unread_ingresses(&self, read: &ReadFiles) -> Vec<(String, &str)> {
        let mut unread = Vec::new();
        for (path, file) in &self.files {
            // Stdin is known by its name, and is always read.
            if path.is_absolute()
                && let Some(why) = read.why_unread(path, file)
            {
                unread.push((why, file.name.as_str()));
            }
        }
        unread
    }
}
