//! Translates the clusters of a tree for the commands that answer from files, and runs a command on each.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_shared::assumed;
use gateway_shared::pipeline::{self, PipelineOutput};
use gateway_shared::preview::with_assumed_fetches;
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::report::Severity;
use gateway_shared::resources::Resources;
use gateway_shared::resources::externals::Externals;

use super::cluster::TreeCluster;
use super::{Tree, TreeRequest};
use crate::args::source::{FileFlags, TreeFlags};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::offline::{self, Configuration};
use crate::render::preview::coverage::skipped;
use crate::render::printer::Printer;
use crate::render::style::Tone;

/// The files that a command is asked about, and the settings for them.
pub(crate) struct TreeInput<'a> {
    pub(crate) files: &'a FileFlags,
    flags: &'a TreeFlags,
    /// The namespace of objects that have none.
    pub(crate) namespace: Option<&'a str>,
    configuration: Option<Configuration>,
    externals: Option<Arc<Externals>>,
    /// Whether what the agent would fetch is assumed to exist, without `--externals`. Otherwise it is unknown.
    pub(crate) assumes_fetches: bool,
}

/// One cluster of a tree, as its agent would translate it.
pub(crate) struct TranslatedCluster {
    pub(crate) cluster: TreeCluster,
    pub(crate) outcome: PipelineOutput,
    /// Whether its Services were given endpoints.
    has_assumed_pods: bool,
}

impl<'a> TreeInput<'a> {
    /// Reads the files of `--config` and `--externals`.
    pub(crate) fn new(
        files: &'a FileFlags,
        flags: &'a TreeFlags,
        namespace: Option<&'a str>,
        reader: &mut Reader<'_>,
        printer: &mut Printer<'_>,
    ) -> Result<Self, Failure> {
        let configuration = files
            .config
            .as_deref()
            .map(|path| offline::named_configuration(path, reader, printer))
            .transpose()?;
        let externals = files
            .externals
            .as_deref()
            .map(|path| offline::externals(path, reader))
            .transpose()?;
        Ok(Self {
            files,
            flags,
            namespace,
            configuration,
            externals,
            assumes_fetches: false,
        })
    }

    /// Reads `files`, which are a copy of the tree below `root` if that is given.
    pub(crate) fn read_from(
        &self,
        files: &FileFlags,
        root: Option<&Path>,
        reader: &mut Reader<'_>,
    ) -> Result<Tree, Failure> {
        let flags = self.flags;
        let namespace = self.namespace;
        let configuration = self.configuration.as_ref();
        Tree::read(
            TreeRequest {
                files,
                flags,
                namespace,
                configuration,
                root,
                edited: &BTreeMap::new(),
            },
            reader,
        )
    }

    /// Reads the tree with the texts `edited`, by canonical path, instead of those on disk.
    pub(super) fn read_edited(
        &self,
        edited: &BTreeMap<PathBuf, String>,
        reader: &mut Reader<'_>,
    ) -> Result<Tree, Failure> {
        let files = self.files;
        let flags = self.flags;
        let namespace = self.namespace;
        let configuration = self.configuration.as_ref();
        Tree::read(
            TreeRequest {
                files,
                flags,
                namespace,
                configuration,
                root: None,
                edited,
            },
            reader,
        )
    }

    /// Reads the tree. It has to have an object, or something that says why not.
    pub(crate) fn read(&self, reader: &mut Reader<'_>) -> Result<Tree, Failure> {
        let tree = self.read_from(self.files, None, reader)?;
        let is_empty = |it: &TreeCluster| it.objects.is_empty() && it.not_checked.is_empty() && it.findings.is_empty();
        match tree.clusters.first().filter(|_| tree.clusters.iter().all(is_empty)) {
            Some(TreeCluster { sources, ignored, .. }) => {
                let findings = [&sources.faults, &sources.warnings, ignored]
                    .into_iter()
                    .find(|it| !it.is_empty());
                Err(offline::input_error(findings.map_or(&[], Vec::as_slice)))
            }
            None => Ok(tree),
        }
    }

    /// Translates `cluster`, with the objects that it expects and with ready pods.
    pub(crate) fn translate(&self, mut cluster: TreeCluster) -> TranslatedCluster {
        let objects = || cluster.objects.iter().map(|it| &it.object);
        let mut resources: Resources = objects().cloned().collect();
        let settings = &cluster.configuration.settings;
        assumed::assume_oidc_hmac_secret(&mut resources, objects(), &settings.controller_namespace);
        let has_assumed_pods = assumed::assume_ready_endpoints(&mut resources) > 0;
        assumed::add_stand_ins(&mut resources, &cluster.expected.stand_ins);
        self.files
            .at
            .or_else(offline::now)
            .into_iter()
            .for_each(|time| resources.set_now(time));
        self.externals
            .iter()
            .for_each(|externals| resources.set_externals(Arc::clone(externals)));
        let translate = |resources: &Resources| pipeline::run(resources, settings, &mut pipeline::Cache::default());
        let outcome = translate(&resources);
        let answered = (self.assumes_fetches && self.externals.is_none())
            .then(|| with_assumed_fetches(&outcome, &mut cluster.assumed))
            .flatten();
        let outcome = answered.map_or(outcome, |answered| translate(&answered));
        TranslatedCluster {
            cluster,
            outcome,
            has_assumed_pods,
        }
    }

    /// Calls `run` for each cluster of `tree` that `is_relevant`, or for all if none is. Only output that `is_text` can
    /// have several.
    pub(crate) fn for_each(
        &self,
        tree: &Tree,
        is_text: bool,
        is_relevant: impl Fn(&TranslatedCluster) -> bool,
        printer: &mut Printer<'_>,
        mut run: impl FnMut(&TranslatedCluster, &mut Printer<'_>) -> CommandResult,
    ) -> CommandResult {
        let mut clusters: Vec<_> = tree.clusters.iter().map(|it| self.translate(it.clone())).collect();
        let is_several = clusters.len() > 1;
        if is_several && clusters.iter().any(&is_relevant) {
            clusters.retain(is_relevant);
        }
        if clusters.len() > 1 && !is_text {
            let names: Vec<&str> = clusters.iter().map(|it| it.cluster.name.as_str()).collect();
            let message = format!("the files have several clusters: {}", names.join(", "));
            return Err(Failure::usage(message).hint("choose one: --cluster NAME"));
        }
        skipped(&tree.skipped).iter().for_each(|line| printer.note(line));
        let mut exit = Exit::Success;
        for (index, translated) in clusters.iter().enumerate() {
            let heading = printer
                .style
                .paint(Tone::Strong, &format!("Cluster {}", translated.cluster.name));
            match (is_several, is_text) {
                (true, true) => printer.data(&format!("{}{heading}\n", if index > 0 { "\n" } else { "" }))?,
                (true, false) => printer.note(&heading),
                (false, _) => {}
            }
            translated.print_notes(printer);
            let result = run(translated, printer)?;
            let is_unbuilt = translated
                .cluster
                .findings
                .iter()
                .any(|it| it.severity == Severity::Error);
            let result = result.and(if is_unbuilt { Exit::Problem } else { Exit::Success });
            exit = exit.and(if translated.cluster.sources.faults.is_empty() {
                result
            } else {
                Exit::BadInput
            });
        }
        Ok(exit)
    }
}

/// `outcome` as it is once everything that the agent fetches has responded.
pub(super) fn assuming_fetches(outcome: PipelineOutput) -> PipelineOutput {
    match with_assumed_fetches(&outcome, &mut Vec::new()) {
        Some(answered) => pipeline::run(&answered, &outcome.config, &mut pipeline::Cache::default()),
        None => outcome,
    }
}

impl TranslatedCluster {
    /// The input of reports.
    pub(crate) const fn context(&self) -> ExplainContext<'_> {
        ExplainContext::new(&self.outcome, &self.cluster.sources, None)
    }

    /// Says on stderr what is wrong with the files, what was assumed, and what wasn't checked.
    fn print_notes(&self, printer: &mut Printer<'_>) {
        let TreeCluster {
            sources,
            configuration_warnings,
            findings,
            assumed,
            not_checked,
            ..
        } = &self.cluster;
        configuration_warnings
            .iter()
            .chain(&sources.warnings)
            .for_each(|warning| printer.warning(&warning.to_string()));
        sources
            .faults
            .iter()
            .for_each(|error| printer.error(&error.to_string(), &[]));
        for finding in findings {
            let place = finding
                .object
                .origin
                .clone()
                .unwrap_or_else(|| finding.object.to_string());
            printer.warning(&format!("{place}: {} ({})", finding.cause, finding.code));
        }
        if self.has_assumed_pods {
            printer.note(&format!("assumed: {}", assumed::READY_PODS));
        }
        assumed
            .iter()
            .for_each(|what| printer.note(&format!("assumed: {what}")));
        not_checked
            .iter()
            .for_each(|what| printer.note(&format!("not checked: {what}")));
    }
}
