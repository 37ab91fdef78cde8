//! The sources, artifacts, ConfigMaps and Secrets that the files of a repository define for Flux, as they are written.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use gateway_documents::pointer::{items_at, string_at};
use serde_json::{Value, json};

use super::artifacts::{SourcePath, copied_from};
use super::ignores::SourceIgnores;
use super::installation::{FluxInstallation, KEYWORDS, instance_settings};
use super::nearest::nearest;
use crate::document::{Document, field_or_null, first_non_empty};
use crate::files::Files;
use crate::gitops::ownership::NamedSource;

/// The name of the source that `flux bootstrap` and a FluxInstance create.
const BOOTSTRAP_NAME: &str = "flux-system";

/// Documents by their kind and name, such as `GitRepository flux-system`.
type Index = BTreeMap<String, Vec<Document>>;

/// What a repository defines for Flux.
#[derive(Default)]
pub(crate) struct FluxCatalog {
    /// The sources. An ArtifactGenerator stands for each ExternalArtifact that it makes.
    definitions: Index,
    /// The FluxInstances and their values, by the source that their `sync` creates.
    instances: Index,
    /// The URLs and paths of each source, by its kind and name.
    pub(crate) named: BTreeMap<String, NamedSource>,
    pub(crate) installation: FluxInstallation,
    pub(crate) ignores: SourceIgnores,
    data_objects: OnceCell<Index>,
}

/// The `sourceRef` of a Kustomization. One that gets it from a patch most likely gets the bootstrap source.
pub(crate) fn source_reference(kustomization: &Document) -> &Value {
    static BOOTSTRAP: LazyLock<Value> = LazyLock::new(|| json!({"kind": "GitRepository", "name": BOOTSTRAP_NAME}));
    kustomization.value().pointer("/spec/sourceRef").unwrap_or(&BOOTSTRAP)
}

/// Whether a Kustomization is only a patch for another one, since it names nothing to deploy.
pub(crate) fn is_patch(kustomization: &Document) -> bool {
    let spec = field_or_null(kustomization.value(), "spec");
    spec.get("sourceRef").is_none() && spec.get("path").is_none()
}

/// The reference to a source and the path in it, if `document` is a Kustomization or a HelmRelease of a directory.
fn declared_path(document: &Document) -> Option<(&Value, &str)> {
    if document.is("kustomize.toolkit.fluxcd.io", "Kustomization") {
        return (!is_patch(document)).then(|| (source_reference(document), document.string_at("/spec/path")));
    }
    let spec = match document.kind.as_str() {
        "HelmRelease" => document.value().pointer("/spec/chart/spec")?,
        "HelmChart" => field_or_null(document.value(), "spec"),
        _ => return None,
    };
    let reference = spec.get("sourceRef")?;
    (string_at(reference, "/kind") != "HelmRepository").then(|| (reference, string_at(spec, "/chart")))
}

/// The documents of the file `path`, which is outside the named directory, if it may say something about Flux.
fn documents_about_flux(files: &Files, path: &Path) -> Vec<Document> {
    let bytes = files.bytes(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    if KEYWORDS.iter().any(|word| text.contains(word)) {
        files.documents(path)
    } else {
        Vec::new()
    }
}

impl FluxCatalog {
    /// Reads the listed files and, if they use Flux, the rest of their repository.
    pub(crate) fn read(files: &Files) -> Self {
        let mut catalog = Self::default();
        let is_of_flux = |document: &Document| document.group().ends_with("toolkit.fluxcd.io");
        let listed = || files.listed.iter().flat_map(|path| files.documents(path));
        if !listed().any(|document| is_of_flux(&document)) {
            return catalog;
        }

        for document in listed() {
            catalog.add_definition(&document);
        }
        if files.is_repository() && files.directory != files.root {
            for path in files.manifests_below(&files.root) {
                if !path.starts_with(&files.directory) {
                    for document in documents_about_flux(files, &path) {
                        catalog.add_definition(&document);
                    }
                }
            }
        }
        for document in listed().filter(is_of_flux) {
            catalog.add_paths(&document);
        }
        catalog
    }

    fn add_definition(&mut self, document: &Document) {
        if document.kind == "CustomResourceDefinition" {
            return;
        }
        self.installation.read(document);

        if document.group() == "source.toolkit.fluxcd.io" {
            let url = document.string_at("/spec/url").to_owned();
            self.source_entry(&document.kind, document.name()).urls.insert(url);
            let key = format!("{} {}", document.kind, document.name());
            self.definitions.entry(key).or_default().push(document.clone());
        } else if document.is("source.extensions.fluxcd.io", "ArtifactGenerator") {
            for artifact in items_at(document.value(), "/spec/artifacts") {
                let key = format!("ExternalArtifact {}", string_at(artifact, "/name"));
                self.definitions.entry(key).or_default().push(document.clone());
            }
        } else if let Some(sync) = instance_settings(document).and_then(|settings| settings.get("sync")) {
            let kind = first_non_empty([string_at(sync, "/kind"), "GitRepository"]);
            let name = first_non_empty([string_at(sync, "/name"), BOOTSTRAP_NAME]);
            let instances = self.instances.entry(format!("{kind} {name}")).or_default();
            instances.push(document.clone());
            let source = self.source_entry(kind, name);
            source.urls.insert(string_at(sync, "/url").to_owned());
            source.is_bootstrap = true;
        }
    }

    fn add_paths(&mut self, document: &Document) {
        let Some((reference, path)) = declared_path(document) else {
            return;
        };
        for place in self.places(reference, path, document) {
            let file = document.file.path.clone().unwrap_or_default();
            self.source_entry(&place.kind, &place.name)
                .paths
                .push((place.path, file));
        }
    }

    fn source_entry(&mut self, kind: &str, name: &str) -> &mut NamedSource {
        self.named
            .entry(format!("{kind} {name}"))
            .or_insert_with(|| NamedSource {
                is_bootstrap: name == BOOTSTRAP_NAME,
                is_artifact: kind != "GitRepository",
                ..NamedSource::default()
            })
    }

    /// The definitions of `source` that are nearest to `referrer`.
    pub(crate) fn definitions_of(&self, source: &str, referrer: &Document) -> Vec<&Document> {
        nearest(self.definitions.get(source).into_iter().flatten(), referrer)
    }

    /// The `sync.ref` of each FluxInstance that creates `source` and is nearest to `referrer`.
    pub(crate) fn synced_refs_of(&self, source: &str, referrer: &Document) -> Vec<&str> {
        let instances = nearest(self.instances.get(source).into_iter().flatten(), referrer);
        let settings = instances.into_iter().filter_map(instance_settings);
        settings.map(|settings| string_at(settings, "/sync/ref")).collect()
    }

    /// Where `path` of the source in `reference` may be. An ArtifactGenerator can copy it from other sources.
    pub(crate) fn places(&self, reference: &Value, path: &str, referrer: &Document) -> Vec<SourcePath> {
        let place = SourcePath::new(reference, path);
        let definitions = self.definitions_of(&place.source(), referrer);
        let mut places = Vec::new();
        for generator in definitions
            .iter()
            .filter(|document| document.kind == "ArtifactGenerator")
        {
            places.extend(copied_from(generator, &place.name, path));
        }
        if places.is_empty() { vec![place] } else { places }
    }

    /// The ConfigMaps or Secrets with this name in the listed files.
    pub(crate) fn data_objects(&self, files: &Files, kind: &str, name: &str) -> &[Document] {
        let index = self.data_objects.get_or_init(|| {
            let mut index = Index::new();
            for document in files.listed.iter().flat_map(|path| files.documents(path)) {
                if matches!(document.kind.as_str(), "ConfigMap" | "Secret") {
                    let key = format!("{} {}", document.kind, document.name());
                    index.entry(key).or_default().push(document);
                }
            }
            index
        });
        index.get(&format!("{kind} {name}")).map_or(&[], Vec::as_slice)
    }
}
