//! The Helm releases of a conversion's input, also those that the loader doesn't follow: of k3s, and of single files.

use gateway_convert::input::ChartRelease;
use gateway_documents::pointer::{items_at, string_at, strings_at};
use gateway_resources::decode;
use serde_json::Value;

use super::gaps::{InputGaps, names_controller};
use crate::budget::RenderBudget;
use crate::content::{Chart, Content, HelmArgument, HelmFlag, Release, Unrendered};
use crate::deploy::is_declaration;
use crate::document::{Document, field_or_null, first_non_empty, unquoted};
use crate::render::go_yaml;

/// The API group of the HelmChart and HelmChartConfig of k3s and RKE2.
const K3S: &str = "helm.cattle.io";

/// The unrendered `release` as a conversion reads it. `namespace` is that of a release without one.
pub(super) fn for_conversion(release: &Release, namespace: &str, budget: &RenderBudget) -> ChartRelease {
    let mut unread_values = doubt_about_values(release);
    if unread_values.is_none() && has_invalid_values(release, budget) {
        unread_values = Some("some of its values are no valid YAML".to_owned());
    }
    if unread_values.is_none() && (release.chart.name.is_empty() || names_controller(&release.chart.name)) {
        unread_values = doubt_about_controller(release);
    }
    ChartRelease {
        origin: origin(release),
        chart: release.chart.name.clone(),
        namespace: first_non_empty([&release.namespace, namespace]).to_owned(),
        values: release.values.clone(),
        unread_values,
    }
}

/// `HelmRelease shop/cart`, or the file that declares `release`.
fn origin(release: &Release) -> String {
    let declaration = &release.declaration;
    if declaration.name().is_empty() && release.chart.name.is_empty() {
        declaration.file.name.clone()
    } else if declaration.name().is_empty() || matches!(declaration.kind.as_str(), "ApplicationSet" | "Kustomization") {
        format!("chart {} of {}", release.chart.name, declaration.file.name)
    } else {
        declaration.reported().to_string()
    }
}

/// Why `release` may have other values, with the flag that sets them if there is one.
fn doubt_about_values(release: &Release) -> Option<String> {
    let why = release.first_doubt()?;
    if release.is_undeployed() && release.arguments.is_empty() {
        return Some(format!("{why}; pass the values with --values FILE"));
    }
    Some(why)
}

fn has_invalid_values(release: &Release, budget: &RenderBudget) -> bool {
    for argument in &release.arguments {
        let HelmArgument::Values(text) = argument else { continue };
        for document in decode::documents(text) {
            if !matches!(
                go_yaml::parse(document.text, budget),
                Some(Value::Object(_) | Value::Null)
            ) {
                return true;
            }
        }
    }
    false
}

/// Why the controller's `release` may have other settings. For another chart, this can't hide an Ingress.
fn doubt_about_controller(release: &Release) -> Option<String> {
    if let Some(variable) = release.unknown_variables.first() {
        return Some(format!(
            "the variable {variable} has no value; pass --var {variable}=VALUE"
        ));
    }
    if !items_at(release.declaration.value(), "/spec/postRenderers").is_empty() {
        return Some("the plugin doesn't apply `spec.postRenderers` of a HelmRelease".to_owned());
    }
    None
}

/// Why `release` may lack objects of its chart, worded to follow "because".
pub(super) fn why_incomplete(release: &Release) -> Option<String> {
    match &release.unrendered {
        Some(Unrendered::Failed(why)) => Some(format!("the chart wasn't rendered: {why}")),
        Some(Unrendered::Remote | Unrendered::Rejected) => Some("the chart wasn't rendered".to_owned()),
        None => doubt_about_values(release),
    }
}

/// Notes that the rendered `release` may lack an Ingress or a setting. The templates of a chart in the tree are
/// searched instead, and an object that has a variable is noted itself.
pub(super) fn note_doubts(release: &Release, gaps: &mut InputGaps) {
    if !release.unknown_variables.is_empty() {
        return;
    }
    let mut doubt = None;
    if release.chart.directory.is_none() {
        doubt = release.first_doubt();
    }
    if doubt.is_none() && names_controller(&release.chart.name) {
        doubt = doubt_about_controller(release);
    }
    if let Some(why) = doubt {
        gaps.add(origin(release), format!("may differ in the cluster, because {why}"));
    }
}

/// The releases in `content` that the loader doesn't know: those of k3s, and the values files that the user named.
pub(super) fn others(content: &Content, budget: &RenderBudget) -> Vec<Release> {
    let mut releases = Vec::new();
    for document in &content.documents {
        if document.is(K3S, "HelmChart") {
            let mut release = k3s_release(document, budget);
            if let Some(config) = k3s_counterpart(document, "HelmChartConfig", content) {
                add_k3s_values(config, &mut release, budget);
            }
            add_k3s_settings(document, &mut release, budget);
            releases.push(release);
        } else if document.is(K3S, "HelmChartConfig") && k3s_counterpart(document, "HelmChart", content).is_none() {
            releases.push(k3s_release(document, budget));
        } else if is_values_file(document) {
            let mut release = unrendered("", "", "", document);
            release.add_values(document.value(), budget);
            add_variables(document, &mut release);
            releases.push(release);
        }
    }
    releases
}

fn is_values_file(document: &Document) -> bool {
    let has_values = || document.value().as_object().is_some_and(|values| !values.is_empty());
    document.is_named && document.kind.is_empty() && document.api_version.is_empty() && has_values()
}

fn unrendered(name: &str, namespace: &str, chart: &str, declaration: &Document) -> Release {
    let chart = Chart {
        name: chart.rsplit('/').next().unwrap_or(chart).to_owned(),
        ..Chart::default()
    };
    let mut release = Release::new(name, namespace, chart, declaration);
    release.unrendered = Some(Unrendered::Remote);
    release
}

/// Adds to `release` what is unknown about `document`, which has some of its values.
fn add_variables(document: &Document, release: &mut Release) {
    for (_, variable) in &document.unknown_fields {
        release.unknown_variables.insert(variable.clone());
    }
    if let Some(why) = &document.partial {
        release.partial.push(why.to_string());
    }
    if document.is_encrypted() {
        release.partial.push(format!("{} is encrypted", document.file.name));
    }
}

/// The object of `kind` that has the name of `document`.
fn k3s_counterpart<'c>(document: &Document, kind: &str, content: &'c Content) -> Option<&'c Document> {
    let found = content.find(kind, document.namespace(), document.name())?;
    if found.group() == K3S { Some(found) } else { None }
}

/// The release of a HelmChart. A HelmChartConfig alone configures the distribution's chart of the same name.
fn k3s_release(document: &Document, budget: &RenderBudget) -> Release {
    let chart = first_non_empty([document.string_at("/spec/chart"), document.name()]);
    let namespace = first_non_empty([document.string_at("/spec/targetNamespace"), document.namespace()]);
    let mut release = unrendered(document.name(), namespace, chart, document);
    add_k3s_values(document, &mut release, budget);
    release
}

fn add_k3s_values(document: &Document, release: &mut Release, budget: &RenderBudget) {
    let spec = field_or_null(document.value(), "spec");
    release.add_values_text(string_at(spec, "/valuesContent"), budget);
    release.add_values(field_or_null(spec, "values"), budget);
    if !items_at(spec, "/valuesSecrets").is_empty() {
        let why = "the plugin doesn't read `spec.valuesSecrets`";
        release.partial.push(why.to_owned());
    }
    add_variables(document, release);
}

/// Adds `spec.set` of a HelmChart, which takes precedence over all values.
fn add_k3s_settings(document: &Document, release: &mut Release, budget: &RenderBudget) {
    if let Some(Value::Object(settings)) = document.value().pointer("/spec/set") {
        for (path, value) in settings {
            release.add_flag(HelmFlag::Set(assignment(path, value)), budget);
        }
    }
}

/// `path=value` for `--set`. The commas of a value that is no list are escaped.
fn assignment(path: &str, value: &Value) -> String {
    let text = unquoted(value);
    if text.starts_with('{') && text.ends_with('}') {
        return format!("{path}={text}");
    }
    format!("{path}={}", text.replace("\\,", ",").replace(',', "\\,"))
}

/// Adds the charts of the Applications in the `content` of a file that the user named. Only the Flux and Argo CD
/// objects with other sources stay listed as not followed.
pub(super) fn follow_applications_of_file(content: &mut Content, budget: &RenderBudget) {
    let mut followed = Vec::new();
    for document in &content.documents {
        if !is_declaration(document) || document.kind != "Application" {
            continue;
        }
        let mut sources: Vec<&Value> = items_at(document.value(), "/spec/sources").iter().collect();
        if sources.is_empty() {
            sources.extend(document.value().pointer("/spec/source"));
        }
        for source in &sources {
            if !string_at(source, "/chart").is_empty() {
                content.releases.push(application_release(document, source, budget));
            }
        }
        if !sources.is_empty() && sources.iter().all(|source| string_at(source, "/path").is_empty()) {
            followed.push(document.reported().to_string());
        }
    }
    content.not_checked.retain(|(_, what)| !followed.contains(what));
}

/// The release of a `source` of `application`, without its files.
fn application_release(application: &Document, source: &Value, budget: &RenderBudget) -> Release {
    let namespace = application.string_at("/spec/destination/namespace");
    let mut release = unrendered(application.name(), namespace, string_at(source, "/chart"), application);
    let helm = field_or_null(source, "helm");
    match field_or_null(helm, "valuesObject") {
        Value::Null => release.add_values_text(string_at(helm, "/values"), budget),
        values => release.add_values(values, budget),
    }
    for parameter in items_at(helm, "/parameters") {
        let setting = assignment(string_at(parameter, "/name"), field_or_null(parameter, "value"));
        release.add_flag(HelmFlag::Set(setting), budget);
    }

    let has_values_file = strings_at(helm, "/valueFiles").any(|file| file != "values.yaml");
    if has_values_file || !items_at(helm, "/fileParameters").is_empty() {
        let why = "its values files weren't read; pass the directory of the tree";
        release.partial.push(why.to_owned());
    }
    add_variables(application, &mut release);
    release
}
