//! Flux Kustomizations and HelmReleases.

use std::sync::Arc;

use base64::Engine as _;
use serde_json::{Map, Value, json};

use super::source::{Repository, Source, Target, Unfollowed};
use crate::tree::budget::RenderBudget;
use crate::tree::content::{Chart, Content, Release, Unrendered, merge_values, set_value};
use crate::tree::document::{Document, first_set, items, parse_within, text};
use crate::tree::files::Files;
use crate::tree::variables::Variables;

/// Whether `document` is a Flux Kustomization.
pub(crate) fn is_kustomization(document: &Document) -> bool {
    document.is("kustomize.toolkit.fluxcd.io", "Kustomization")
}

/// Whether `document` is a HelmRelease.
pub(crate) fn is_release(document: &Document) -> bool {
    document.is("helm.toolkit.fluxcd.io", "HelmRelease")
}

/// The source and the path of a Kustomization.
pub(crate) fn path(document: &Document) -> (String, String) {
    let source = format!(
        "{} {}",
        document.text("/spec/sourceRef/kind"),
        document.text("/spec/sourceRef/name")
    );
    (source, document.text("/spec/path").to_owned())
}

/// What a Kustomization deploys.
pub(crate) fn source(document: &Document, repository: &Repository<'_>) -> Result<Source, Unfollowed> {
    let (name, path) = path(document);
    let path = repository.find(&name, &path)?;
    let spec = document.value().get("spec").unwrap_or(&Value::Null);
    let names = [
        ("targetNamespace", "namespace"),
        ("namePrefix", "namePrefix"),
        ("nameSuffix", "nameSuffix"),
    ];
    let names = names
        .into_iter()
        .chain(["components", "patches"].map(|name| (name, name)));
    let mut added: Map<_, _> = names
        .filter_map(|(own, name)| Some((name.to_owned(), spec.get(own)?.clone())))
        .collect();
    added.extend(
        spec.pointer("/commonMetadata/labels")
            .map(|pairs| ("labels".to_owned(), json!([{"pairs": pairs}]))),
    );
    let target = Target::Directory {
        resources: repository.resources_below(&path),
        path,
        added: added.into(),
    };
    Ok(Source {
        declaration: Some(document.clone()),
        ..Source::plain(target)
    })
}

/// The entries of a ConfigMap or Secret. A value is `None` if it is encrypted, or has a variable itself.
fn entries(document: &Document) -> impl Iterator<Item = (&String, Option<String>)> {
    let is_encrypted = document.is_encrypted();
    ["data", "stringData"].into_iter().flat_map(move |field| {
        let all = document
            .value()
            .get(field)
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        all.map(move |(key, value)| {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let decoded = || String::from_utf8(base64::engine::general_purpose::STANDARD.decode(&value).ok()?).ok();
            let is_unknown = is_encrypted
                || document
                    .unknown_fields
                    .iter()
                    .any(|(path, _)| *path == format!("{field}.{key}") && !value.contains('\n'));
            let value = if document.kind == "Secret" && field == "data" {
                decoded()
            } else {
                Some(value.clone())
            };
            (key, value.filter(|_| !is_unknown))
        })
    })
}

/// The variables of a Kustomization. `find` looks up a ConfigMap or Secret by kind, namespace and name.
pub(crate) fn variables(document: &Document, find: impl Fn(&str, &str, &str) -> Option<Document>) -> Option<Variables> {
    let post_build = document.value().pointer("/spec/postBuild")?;
    let mut variables = Variables {
        is_post_build: true,
        is_complete: true,
        ..Variables::default()
    };
    for reference in items(post_build, "/substituteFrom") {
        match find(text(reference, "/kind"), document.namespace(), text(reference, "/name")) {
            Some(found) => {
                variables.is_complete &= entries(&found).next().is_some();
                variables
                    .values
                    .extend(entries(&found).map(|(name, value)| (name.clone(), value)));
            }
            None => variables.is_complete = false,
        }
    }
    for (name, value) in post_build
        .get("substitute")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        let is_unknown = document
            .unknown_fields
            .iter()
            .any(|(path, _)| *path == format!("spec.postBuild.substitute.{name}"));
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        variables.values.insert(name.clone(), (!is_unknown).then_some(value));
    }
    Some(variables)
}

/// The chart of a HelmRelease. Its source is among the objects of `content`.
fn chart(document: &Document, content: &Content, repository: Option<&Repository<'_>>) -> Chart {
    let spec = document.value().pointer("/spec/chart/spec").unwrap_or(&Value::Null);
    let reference = document
        .value()
        .pointer("/spec/chartRef")
        .or_else(|| spec.get("sourceRef"))
        .unwrap_or(&Value::Null);
    let kind = text(reference, "/kind");
    let name = text(reference, "/name");
    let source = content.find(
        kind,
        first_set([text(reference, "/namespace"), document.namespace()]),
        name,
    );
    let of_source = |pointer| source.map(|it| it.text(pointer)).unwrap_or_default();
    let (repository_url, chart, version) = match (kind, of_source("/spec/url").rsplit_once('/')) {
        ("OCIRepository", Some((registry, chart))) => (
            registry,
            chart,
            first_set([of_source("/spec/ref/tag"), of_source("/spec/ref/semver")]),
        ),
        ("HelmRepository", _) => (of_source("/spec/url"), text(spec, "/chart"), text(spec, "/version")),
        _ => ("", first_set([text(spec, "/chart"), name]), ""),
    };
    let directory = repository
        .filter(|_| kind == "GitRepository")
        .and_then(|it| it.find(&format!("{kind} {name}"), chart).ok());
    Chart {
        name: chart
            .trim_end_matches('/')
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_owned(),
        version: version.to_owned(),
        repository: repository_url.to_owned(),
        directory: directory.filter(|it| Files::is_chart(it)),
    }
}

/// What a HelmRelease deploys. The objects with its chart's source and its values are in `content`.
pub(crate) fn release(document: &Document, content: &Content, repository: &Repository<'_>) -> Source {
    let chart = chart(document, content, Some(repository));
    let files = repository.files;
    let paths = items(document.value(), "/spec/chart/spec/valuesFiles")
        .iter()
        .filter_map(Value::as_str);
    let paths = paths
        .filter(|_| chart.directory.is_some())
        .filter_map(|it| files.resolve(&repository.base, it).ok());
    let mut values_files = Vec::new();
    for path in paths {
        let documents = files.documents(&path);
        files.budget.spend_objects(documents.len());
        values_files.extend(documents);
    }
    let release = with_values(document, chart, values_files, content, &files.budget);
    Source {
        declaration: Some(document.clone()),
        ..Source::plain(Target::Chart(Box::new(release)))
    }
}

/// The release of a HelmRelease that is in no tree, so that its chart isn't looked for.
pub(crate) fn unrendered_release(document: &Document, content: &Content, budget: &RenderBudget) -> Release {
    let release = with_values(document, chart(document, content, None), Vec::new(), content, budget);
    Release {
        unrendered: Some(Unrendered::Remote),
        ..release
    }
}

fn with_values(
    document: &Document,
    chart: Chart,
    values_files: Vec<Document>,
    content: &Content,
    budget: &RenderBudget,
) -> Release {
    let mut values = json!({});
    let mut inputs = vec![Arc::clone(&document.file)];
    for found in values_files
        .into_iter()
        .filter(|it| !budget.is_spent() && it.value().is_object())
    {
        merge_values(&mut values, found.value());
        inputs.push(found.file);
    }
    for reference in items(document.value(), "/spec/valuesFrom") {
        if budget.is_spent() {
            break;
        }
        let Some(found) = content.find(text(reference, "/kind"), document.namespace(), text(reference, "/name")) else {
            continue;
        };
        let key = first_set([text(reference, "/valuesKey"), "values.yaml"]);
        let Some((_, Some(value))) = entries(found).find(|(name, _)| *name == key) else {
            continue;
        };
        match text(reference, "/targetPath") {
            "" => {
                if let Some(more) = parse_within(&value, budget).filter(Value::is_object) {
                    merge_values(&mut values, &more);
                }
            }
            path => set_value(&mut values, path, value.into(), budget),
        }
        inputs.push(Arc::clone(&found.file));
    }
    document
        .value()
        .pointer("/spec/values")
        .into_iter()
        .filter(|it| it.is_object())
        .for_each(|it| merge_values(&mut values, it));
    let target = document.text("/spec/targetNamespace");
    let default_name = if target.is_empty() {
        document.name().to_owned()
    } else {
        format!("{target}-{}", document.name())
    };
    let release = Release {
        name: first_set([document.text("/spec/releaseName"), &default_name]).to_owned(),
        namespace: first_set([target, document.namespace()]).to_owned(),
        chart,
        values,
        inputs,
        declaration: document.clone(),
        unrendered: None,
    };
    release.spend_copy(budget);
    release
}
