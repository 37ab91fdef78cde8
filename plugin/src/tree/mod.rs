//! Reads manifests as their deployment tool does: through kustomize, Helm, Flux and Argo CD, and one cluster at a time.
//!
//! `entry_points` finds what is deployed first, `deploy` renders it, and `clusters` sorts the results. `cluster` decodes
//! the objects of one cluster, and `expected` adds those that something in the tree will create.

mod budget;
pub(crate) mod cluster;
mod clusters;
mod configuration;
mod content;
mod deploy;
pub(crate) mod document;
mod entry_points;
mod expected;
mod files;
pub(crate) mod fixes;
mod gitops;
mod ignores;
pub(crate) mod manifests;
mod render;
pub(crate) mod revision;
pub(crate) mod translation;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_shared::resources::decode;
use gateway_shared::yaml::Budget;
use serde_json::Value;

use self::budget::RenderBudget;
use self::cluster::TreeCluster;
use self::clusters::Part;
use self::content::Content;
use self::deploy::Deployer;
use self::document::Document;
use self::files::Files;
use self::gitops::source::{Repository, Source, Target};
use self::render::helm::Charts;
use self::render::kustomize::Stage;
use self::variables::Variables;
use crate::args::source::{FileFlags, TreeFlags};
use crate::exit::{Exit, Failure};
use crate::input::{Reader, SourceFile};
use crate::offline::Configuration;

/// What to read.
#[derive(Clone, Copy)]
pub(crate) struct TreeRequest<'a> {
    pub(crate) files: &'a FileFlags,
    pub(crate) flags: &'a TreeFlags,
    /// The namespace of objects that have none.
    pub(crate) namespace: Option<&'a str>,
    /// The configuration from `--config`.
    pub(crate) configuration: Option<&'a Configuration>,
    /// The directory that references may not leave, if the files are a copy.
    pub(crate) root: Option<&'a Path>,
    /// Texts to read instead of the files on disk, by canonical path.
    pub(crate) edited: &'a BTreeMap<PathBuf, String>,
}

/// The result of reading.
pub(crate) struct Tree {
    /// Its clusters; at least one.
    pub(crate) clusters: Vec<TreeCluster>,
    /// The files in directories that are no Kubernetes manifests, or can't be read.
    pub(crate) skipped: Vec<String>,
    /// The input from stdin.
    pub(crate) piped: Option<Arc<SourceFile>>,
}

impl Tree {
    /// Reads what `request` names.
    pub(crate) fn read(request: TreeRequest<'_>, reader: &mut Reader<'_>) -> Result<Self, Failure> {
        let budget = Arc::new(RenderBudget::of_flags(
            request.flags.render_timeout,
            request.flags.download,
        ));
        let tree = Self::read_within(request, &budget, reader);
        reader.warnings.extend(budget.warnings());
        tree
    }

    fn read_within(
        request: TreeRequest<'_>,
        budget: &Arc<RenderBudget>,
        reader: &mut Reader<'_>,
    ) -> Result<Self, Failure> {
        let TreeRequest {
            files,
            flags,
            namespace,
            configuration,
            root: _,
            edited,
        } = request;
        let values = flags
            .var
            .iter()
            .map(|(name, value)| (name.clone(), Some(value.clone())))
            .collect();
        let mut loader = Loader {
            request,
            variables: Variables {
                values,
                ..Variables::default()
            },
            parts: Vec::new(),
            skipped: Vec::new(),
            budget: Arc::clone(budget),
        };
        let mut piped = None;
        let mut aliases = Budget::of_files();
        for path in &files.filename {
            if path.is_dir() && path.as_os_str() != "-" {
                loader.add_directory(path)?;
            } else {
                let mut file = reader.file(path)?;
                let target = file.path.as_ref().and_then(|it| it.canonicalize().ok());
                if let Some(text) = target.and_then(|it| edited.get(&it)) {
                    text.clone_into(&mut file.text);
                }
                let file = Arc::new(file);
                loader.add_file(&file, &mut aliases);
                piped = piped.or(Some(file).filter(|it| it.path.is_none()));
            }
        }
        files
            .kustomize
            .iter()
            .try_for_each(|path| loader.add_kustomization(path))?;
        let contents = clusters::clusters(&loader.parts, &loader.budget);
        loader.budget.check()?;
        let mut clusters = Vec::new();
        for content in contents {
            loader.budget.check()?;
            clusters.push(TreeCluster::decode(content, files.as_stored, namespace, configuration)?);
        }
        Ok(Self {
            clusters,
            skipped: loader.skipped,
            piped,
        })
    }

    /// Keeps only the cluster `name`, if one is given.
    pub(crate) fn select(mut self, name: Option<&str>) -> Result<Self, Failure> {
        let names: Vec<String> = self.clusters.iter().map(|it| it.name.clone()).collect();
        let Some(name) = name.filter(|_| names.len() > 1) else {
            return Ok(self);
        };
        let is_exact = names.iter().any(|it| it == name);
        self.clusters
            .retain(|it| it.name == name || (!is_exact && it.name.split('/').any(|part| part == name)));
        match self.clusters.is_empty() {
            true => Err(Failure::usage(format!("the files have no cluster {name}"))
                .hint(format!("they have {}", names.join(", ")))),
            false => Ok(self),
        }
    }
}

struct Loader<'a> {
    request: TreeRequest<'a>,
    /// The variables from `--var`.
    variables: Variables,
    parts: Vec<Part>,
    skipped: Vec<String>,
    budget: Arc<RenderBudget>,
}

impl Loader<'_> {
    fn open(&self, path: &Path) -> Result<Files, Failure> {
        let TreeRequest {
            flags, root, edited, ..
        } = self.request;
        let files = Files::open(path, root, &flags.exclude, edited, &self.budget)?;
        self.check_budget(path)?;
        Ok(files)
    }

    /// Refuses the tree if reading `path` has exceeded a limit.
    fn check_budget(&self, path: &Path) -> Result<(), Failure> {
        self.budget.blame(&path.display().to_string());
        self.budget.check()
    }

    /// Adds a file that is named directly. Its paths aren't followed, since it is no tree.
    fn add_file(&mut self, file: &Arc<SourceFile>, aliases: &mut Budget) {
        let texts: Vec<&str> = decode::documents(&file.text)
            .iter()
            .map(|document| document.text)
            .collect();
        // The decoder says what is wrong with a file that is empty or too large.
        let documents = if texts.is_empty() || aliases.admit(&texts).is_err() {
            vec![Document::unparsed(file)]
        } else {
            Document::all(file)
        };
        let mut content = Content::default();
        for document in documents {
            let document = Document {
                is_named: true,
                ..document
            };
            let document = if self.request.files.as_stored {
                document
            } else {
                self.variables.substitute(document, &mut content, &self.budget)
            };
            if deploy::is_declaration(&document) {
                content.leave_unchecked(document.reported(), "to follow paths, pass the directory of the tree");
            }
            content.documents.push(document);
        }
        let releases = content.documents.iter().filter(|it| gitops::flux::is_release(it));
        content.releases = releases
            .map(|it| gitops::flux::unrendered_release(it, &content, &self.budget))
            .collect();
        self.parts.push(Part {
            path: PathBuf::new(),
            is_file: true,
            destination: String::new(),
            content,
        });
    }

    fn add_directory(&mut self, path: &Path) -> Result<(), Failure> {
        let files = self.open(path)?;
        if files.listed.is_empty() && self.request.root.is_none() {
            return Err(Failure::new(
                Exit::BadInput,
                format!("{}: no *.yaml, *.yml or *.json file in this directory", path.display()),
            ));
        }
        let mut parts = self.with_deployer(&files, |deployer| Ok(entry_points::render(deployer)))?;
        // The Gateways of one application's directory are elsewhere in its repository.
        if files.directory != files.root
            && !parts.iter().any(|it| it.content.has_gateway())
            && files.root.join(".git").exists()
        {
            let all = files
                .manifests_below(&files.root)
                .into_iter()
                .filter(|path| !path.starts_with(&files.directory));
            let gateways = all
                .flat_map(|path| files.documents(&path))
                .filter(|it| it.kind == "Gateway" && it.is_of_gateway());
            parts
                .last_mut()
                .into_iter()
                .zip([gateways])
                .for_each(|(part, gateways)| part.content.unchecked.extend(gateways));
        }
        // A patch or a values file is used, but has no object.
        let used: BTreeSet<&PathBuf> = parts.iter().flat_map(|it| &it.content.used).collect();
        let documents = parts.iter().flat_map(|it| &it.content.documents);
        let applied: BTreeSet<&PathBuf> = documents.filter_map(|it| it.file.path.as_ref()).collect();
        let is_skipped = |path: &&PathBuf| {
            let documents = files.documents(path);
            let is_input = used.contains(path) && !applied.contains(path) && !documents.is_empty();
            !documents
                .iter()
                .any(|it| it.is_manifest() || it.is_of_gateway() || it.is_named)
                && !is_input
                && !Files::is_kustomization(path)
                && !path.ancestors().any(Files::is_chart)
        };
        self.skipped
            .extend(files.listed.iter().filter(is_skipped).map(|path| files.name(path)));
        self.parts.extend(parts);
        self.check_budget(path)
    }

    /// Adds the kustomization of `-k`. Without Git, it may have a base outside its own directory, as with kubectl.
    fn add_kustomization(&mut self, path: &Path) -> Result<(), Failure> {
        let files = self.open(path)?;
        let deployed = self.with_deployer(&files, |deployer| {
            let target = Target::Directory {
                path: files.directory.clone(),
                resources: Vec::new(),
                added: Value::Null,
            };
            let alone = deployer
                .render(&[Source::plain(target.clone())])
                .pop()
                .unwrap_or_default();
            let fails = !alone.findings.is_empty() || (alone.documents.is_empty() && alone.releases.is_empty());
            let is_in_repository = self.request.root.is_some() || files.root.join(".git").exists();
            let needs_original = if alone.leaves_tree {
                !is_in_repository
            } else {
                fails && !alone.has_unread_parts
            };
            let target = match (needs_original && alone.remote.is_empty()).then(|| self.build_in_place(&files, path)) {
                Some(Ok(output)) => Target::Documents(Document::all(&Arc::new(output))),
                Some(Err(failure)) if fails => return Err(failure),
                Some(Err(_)) | None => target,
            };
            Ok(deployer.deploy(Source::plain(target)))
        });
        self.check_budget(path)?;
        let part = |(destination, content)| Part {
            path: PathBuf::new(),
            is_file: false,
            destination,
            content,
        };
        self.parts.extend(deployed?.into_iter().map(part));
        Ok(())
    }

    /// The output of kustomize for the directory `written` itself, instead of for a copy.
    fn build_in_place(&self, files: &Files, written: &Path) -> Result<SourceFile, Failure> {
        let output = manifests::build_in_place(&files.directory, written, self.request.flags.download, &self.budget)?;
        self.budget.spend_bytes(budget::parsed_bytes(&output.text));
        self.budget.check()?;
        Ok(output)
    }

    fn with_deployer<T>(
        &self,
        files: &Files,
        work: impl FnOnce(&mut Deployer<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let TreeFlags {
            var: _,
            exclude: _,
            chart_dir,
            download,
            render_timeout: _,
        } = self.request.flags;
        let (_temporary, root) = files::stage_directory()?;
        let repository = Repository::new(files, &entry_points::declared_paths(files));
        let charts = Charts::new(files, &root, chart_dir, *download);
        let stage = Stage::new(files, &charts, &root, *download);
        work(&mut Deployer {
            repository: &repository,
            charts: &charts,
            stage,
            variables: &self.variables,
            built: BTreeMap::new(),
        })
    }
}
