//! Argo CD Applications.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use globset::Glob;
use serde_json::{Map, Value, json};

use super::application_set;
use super::source::{Repository, Source, Target, Unfollowed};
use crate::tree::content::{Chart, Release, merge_values, set_value};
use crate::tree::document::{Document, first_set, items, parse_within, text, walk};
use crate::tree::files::Files;

/// Whether `document` is an Application or an ApplicationSet.
pub(crate) fn is_application(document: &Document) -> bool {
    document.group() == "argoproj.io" && matches!(document.kind.as_str(), "Application" | "ApplicationSet")
}

/// The repositories and paths that `document` names, as far as they have no pattern.
pub(crate) fn paths(document: &Document) -> Vec<(String, String)> {
    let mut found = Vec::new();
    walk(document.value(), "", &mut |_, value| {
        let patterns = items(value, "/directories").iter().chain(items(value, "/files"));
        for path in patterns
            .chain([value])
            .map(|it| text(it, "/path"))
            .filter(|_| value.get("repoURL").is_some())
        {
            let fixed = path
                .split('/')
                .take_while(|step| !step.contains(['*', '{']))
                .collect::<Vec<_>>()
                .join("/");
            found.push((text(value, "/repoURL").to_owned(), fixed));
        }
    });
    found
}

/// What an Application or ApplicationSet deploys.
pub(crate) fn sources(document: &Document, repository: &Repository<'_>) -> Vec<Result<Source, Unfollowed>> {
    let applications = match document.kind.as_str() {
        "ApplicationSet" => application_set::applications(document.value(), repository),
        _ => vec![Ok(document.value().clone())],
    };
    let each = applications.into_iter().flat_map(|application| match application {
        Ok(application) => of_application(document, &application, repository),
        Err(why) => vec![Err(why)],
    });
    each.collect()
}

fn of_application(
    document: &Document,
    application: &Value,
    repository: &Repository<'_>,
) -> Vec<Result<Source, Unfollowed>> {
    let several = items(application, "/spec/sources").iter();
    let all = several
        .chain(application.pointer("/spec/source"))
        .filter(|it| it.get("chart").or(it.get("path")).is_some());
    let namespace = text(application, "/spec/destination/namespace");
    let destination = first_set([
        text(application, "/spec/destination/name"),
        text(application, "/spec/destination/server"),
    ]);
    let is_own =
        destination == "in-cluster" || destination.contains("kubernetes.default") || destination.contains("{{");
    let budget = &repository.files.budget;
    let each = all.take_while(|_| !budget.is_spent()).map(|source| {
        budget.spend_objects(1);
        budget.spend_bytes(size_of::<Source>() + namespace.len() + destination.len());
        let [name, version, url] = ["/chart", "/targetRevision", "/repoURL"].map(|it| text(source, it).to_owned());
        let chart = |chart| Target::Chart(Box::new(release(document, application, source, chart, repository)));
        let target = match url.strip_prefix("oci://").and_then(|it| it.rsplit_once('/')) {
            _ if !name.is_empty() => chart(Chart {
                name,
                version,
                repository: url,
                directory: None,
            }),
            Some((registry, name)) => chart(Chart {
                name: name.to_owned(),
                version,
                repository: registry.to_owned(),
                directory: None,
            }),
            None => match repository.find(&url, text(source, "/path")) {
                Err(Unfollowed::Remote(_)) if source.get("helm").is_some() => {
                    let name = text(source, "/path")
                        .trim_end_matches('/')
                        .rsplit('/')
                        .next()
                        .unwrap_or_default()
                        .to_owned();
                    chart(Chart {
                        name,
                        version,
                        ..Chart::default()
                    })
                }
                Ok(path) if Files::is_chart(&path) && repository.files.kustomization_in(&path).is_none() => {
                    let name = path.file_name().unwrap_or_default().display().to_string();
                    chart(Chart {
                        name,
                        directory: Some(path),
                        ..Chart::default()
                    })
                }
                path => directory(source, path?, repository),
            },
        };
        Ok(Source {
            target,
            namespace: (!namespace.contains("{{")).then(|| namespace.to_owned()),
            declaration: Some(document.clone()),
            destination: if is_own {
                ""
            } else {
                destination.trim_start_matches("https://")
            }
            .to_owned(),
        })
    });
    each.collect()
}

fn directory(source: &Value, path: PathBuf, repository: &Repository<'_>) -> Target {
    if repository.files.kustomization_in(&path).is_some() {
        let fields = [
            "namespace",
            "namePrefix",
            "nameSuffix",
            "commonLabels",
            "components",
            "patches",
        ]
        .into_iter();
        let added = fields.filter_map(|name| Some((name.to_owned(), source.get("kustomize")?.get(name)?.clone())));
        return Target::Directory {
            path,
            resources: Vec::new(),
            added: added.collect::<Map<_, _>>().into(),
        };
    }
    let pattern = |name| {
        Some(
            Glob::new(
                source
                    .get("directory")?
                    .get(name)?
                    .as_str()
                    .filter(|it| !it.is_empty())?,
            )
            .ok()?
            .compile_matcher(),
        )
    };
    let include = pattern("include");
    let exclude = pattern("exclude");
    let is_recursive = source.pointer("/directory/recurse") == Some(&Value::Bool(true));
    let is_wanted = |relative: &Path| {
        (is_recursive || relative.components().count() == 1)
            && include.as_ref().is_none_or(|it| it.is_match(relative))
            && !exclude.as_ref().is_some_and(|it| it.is_match(relative))
    };
    let mut resources = repository.files.manifests_below(&path);
    resources.retain(|file| file.strip_prefix(&path).is_ok_and(is_wanted) && !Files::is_kustomization(file));
    Target::Directory {
        path,
        resources,
        added: Value::Null,
    }
}

fn release(
    document: &Document,
    application: &Value,
    source: &Value,
    chart: Chart,
    repository: &Repository<'_>,
) -> Release {
    let files = repository.files;
    let helm = source.get("helm").unwrap_or(&Value::Null);
    let mut values = json!({});
    let mut inputs = vec![Arc::clone(&document.file)];
    for reference in items(helm, "/valueFiles").iter().filter_map(Value::as_str) {
        // `$NAME/` and `/` begin at the top of a repository.
        let path = match (reference.split_once('/'), &chart.directory) {
            (Some((first, rest)), _) if first.is_empty() || first.starts_with('$') => {
                files.resolve(&repository.base, rest)
            }
            (_, Some(directory)) => files.resolve(directory, reference),
            (_, None) => continue,
        };
        for found in path
            .iter()
            .flat_map(|path| files.documents(path))
            .filter(|it| it.value().is_object())
        {
            merge_values(&mut values, found.value());
            files.budget.spend_objects(1);
            inputs.insert(0, found.file);
        }
    }
    let inline = helm
        .get("valuesObject")
        .cloned()
        .or_else(|| parse_within(text(helm, "/values"), &files.budget));
    inline
        .filter(Value::is_object)
        .iter()
        .for_each(|more| merge_values(&mut values, more));
    for parameter in items(helm, "/parameters") {
        let written = text(parameter, "/value");
        let typed = parse_within(written, &files.budget)
            .filter(|it| (it.is_boolean() || it.is_i64()) && parameter.get("forceString").is_none());
        set_value(
            &mut values,
            text(parameter, "/name"),
            typed.unwrap_or_else(|| written.into()),
            &files.budget,
        );
    }
    let release = Release {
        name: first_set([text(helm, "/releaseName"), text(application, "/metadata/name")]).to_owned(),
        namespace: Some(first_set([
            text(helm, "/namespace"),
            text(application, "/spec/destination/namespace"),
        ]))
        .filter(|it| !it.contains("{{"))
        .unwrap_or_default()
        .to_owned(),
        chart,
        values,
        inputs,
        declaration: document.clone(),
        unrendered: None,
    };
    release.spend_copy(&files.budget);
    release
}
