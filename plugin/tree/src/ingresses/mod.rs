//! Reads a tree for `convert`: the objects and unrendered releases of the one cluster whose Ingresses are converted.

mod gaps;
mod objects;
mod releases;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use gateway_convert::input::Input;

pub(crate) use self::gaps::InputGaps;
use super::budget::RenderBudget;
use super::clusters::{ClusterContent, DeployedPart, sort_into_clusters};
use super::content::Content;
use super::inventory::ReadFiles;
use super::loader::{Loader, TreeRequest};
use super::{configuration, manifests, possible_names};
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_plugin_input::flags::KustomizeFlags;
use gateway_plugin_input::input::{self, Reader};

/// What a conversion reads from files or from a cluster.
#[derive(Default)]
pub struct ConversionInput {
    /// The objects to convert.
    pub input: Input,
    /// What may have or change an Ingress or the controller's settings, and wasn't read as it is deployed.
    pub gaps: InputGaps,
    /// The configuration of the control plane, if one was found.
    pub configuration: Option<Configuration>,
}

/// Reads what `request` names. `cluster` is the value of `--cluster`.
pub fn read(
    request: TreeRequest<'_>,
    cluster: Option<&str>,
    reader: &mut Reader<'_>,
) -> Result<ConversionInput, Failure> {
    let flags = request.flags;
    let budget = Arc::new(RenderBudget::from_flags(flags.render_timeout, flags.download));
    let result = read_within(request, cluster, &budget, reader);
    reader.warnings.extend(budget.warnings());
    result
}

fn read_within(
    request: TreeRequest<'_>,
    cluster: Option<&str>,
    budget: &Arc<RenderBudget>,
    reader: &mut Reader<'_>,
) -> Result<ConversionInput, Failure> {
    let mut loader = load(request, budget, reader)?;
    let mut result = ConversionInput::default();
    for (why, file) in loader.inventory.unread_ingresses(&read_files(&loader.parts)) {
        result.gaps.add(file, why);
    }
    for part in &mut loader.parts {
        gaps::drop_irrelevant_notes(&mut part.content);
    }

    let clusters = sort_into_clusters(&loader.parts, budget);
    budget.check()?;
    let content = select(clusters, cluster, &possible_names(request.files, &loader.parts))?;

    objects::add(&content, request.namespace, &mut result.input, &mut result.gaps)?;
    result.gaps.add_notes_of(&content);
    let namespace = request.namespace.unwrap_or("default");
    for release in content.releases.iter().chain(&releases::others(&content, budget)) {
        if release.unrendered.is_some() {
            let chart_release = releases::for_conversion(release, namespace, budget);
            result.input.add_release(chart_release);
        } else {
            releases::note_doubts(release, &mut result.gaps);
        }
    }
    budget.check()?;

    if request.configuration.is_none() {
        result.configuration = configuration::find_written(&content)?;
    }
    Ok(result)
}

fn load<'a>(
    request: TreeRequest<'a>,
    budget: &Arc<RenderBudget>,
    reader: &mut Reader<'_>,
) -> Result<Loader<'a>, Failure> {
    let mut loader = Loader::new(request, budget);
    loader.is_for_ingresses = true;
    for path in &request.files.filename {
        loader.add_path(path, reader)?;
        if !input::names_directory(path)
            && let Some(part) = loader.parts.last_mut()
        {
            releases::follow_applications_of_file(&mut part.content, budget);
        }
    }

    match &request.files.kustomize {
        Some(path) if path.exists() => loader.add_kustomization(path)?,
        // It may be a URL, which is no tree.
        Some(_) => {
            for output in manifests::read(
                request.files,
                &KustomizeFlags::from(request.flags),
                request.renderer,
                reader,
            )? {
                loader.add_file(&Arc::new(output));
            }
        }
        None => {}
    }
    Ok(loader)
}

/// The files and charts that `parts` were made from.
fn read_files(parts: &[DeployedPart]) -> ReadFiles {
    let mut paths: BTreeSet<&PathBuf> = BTreeSet::new();
    let mut charts: BTreeMap<&PathBuf, Option<String>> = BTreeMap::new();
    for DeployedPart { content, .. } in parts {
        paths.extend(&content.used);
        for document in &content.documents {
            paths.extend(&document.file.path);
        }
        for release in &content.releases {
            let Some(directory) = &release.chart.directory else {
                continue;
            };
            match releases::why_incomplete(release) {
                None => {
                    charts.insert(directory, None);
                }
                Some(why) => {
                    charts.entry(directory).or_insert(Some(why));
                }
            }
        }
    }
    ReadFiles::new(paths, charts)
}

/// The content of the cluster `name`, or else of the only one with Ingresses.
fn select(
    mut clusters: Vec<ClusterContent>,
    name: Option<&str>,
    possible_names: &BTreeSet<String>,
) -> Result<Content, Failure> {
    let names_of = |clusters: &[ClusterContent]| {
        let names: Vec<&str> = clusters.iter().map(|cluster| cluster.name.as_str()).collect();
        names.join(", ")
    };
    if let Some(name) = name {
        let no_such_cluster = Failure::usage(format!("the files have no cluster {name}"));
        if let [only] = clusters.as_slice() {
            if only.name != name && !name.split('/').all(|step| possible_names.contains(step)) {
                return Err(no_such_cluster.hint("they have only one cluster, which needs no --cluster"));
            }
        } else {
            let hint = format!("they have {}", names_of(&clusters));
            let has_whole_name = clusters.iter().any(|cluster| cluster.name == name);
            let has_step = |cluster: &ClusterContent| cluster.name.split('/').any(|step| step == name);
            clusters.retain(|cluster| cluster.name == name || (!has_whole_name && has_step(cluster)));
            if clusters.is_empty() {
                return Err(no_such_cluster.hint(hint));
            }
        }
    }

    if clusters.iter().any(|cluster| cluster.content.has_ingress()) {
        clusters.retain(|cluster| cluster.content.has_ingress());
    } else {
        clusters.truncate(1);
    }
    if clusters.len() > 1 {
        let message = format!("the files have Ingresses for several clusters: {}", names_of(&clusters));
        let mut failure = Failure::new(Exit::BadInput, message);
        if let Some(reason) = clusters.iter().flat_map(|cluster| &cluster.assumed).next() {
            failure = failure.hint(reason);
        }
        return Err(failure.hint("convert one at a time: --cluster NAME"));
    }
    Ok(clusters.pop().map(|cluster| cluster.content).unwrap_or_default())
}
