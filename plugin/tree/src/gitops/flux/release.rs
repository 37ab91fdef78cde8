//! What a HelmRelease tells Helm to render.

use std::sync::Arc;

use gateway_documents::pointer::{items_at, string_at, strings_at};
use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::report::Finding;
use serde_json::Value;

use super::data::{data_entries, may_have_other_entries};
use super::fields::{RELEASE_FIELDS, SOURCE_FIELDS, unused_field_reasons};
use super::kustomization::names_main_branch;
use super::place::Place;
use crate::budget::RenderBudget;
use crate::content::{Chart, Content, HelmFlag, Release, Unrendered};
use crate::document::{Document, field_or_null, first_non_empty};
use crate::files::{Files, Unreadable};
use crate::gitops::source::{Repository, Source, Target, has_unknown_file, last_step, missing_values_finding};

/// The longest name that Helm accepts for a release.
const MAX_NAME_LENGTH: usize = 53;

/// How much of a longer name Flux keeps. A hash follows.
const SHORTENED_NAME_LENGTH: usize = 40;

/// The kinds on which the patch of a post-renderer has no effect on routing.
const WORKLOAD_KINDS: [&str; 5] = ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"];

/// Whether `document` is a HelmRelease.
pub(crate) fn is_release(document: &Document) -> bool {
    document.is("helm.toolkit.fluxcd.io", "HelmRelease")
}

/// What a HelmRelease deploys, and what Flux fails on. The objects with its chart's source and values are in `content`.
pub(crate) fn release(document: &Document, content: &Content, repository: &Repository<'_>) -> (Source, Vec<Finding>) {
    let reader = ReleaseReader {
        document,
        content,
        budget: &repository.files.budget,
    };
    let (release, findings) = reader.read(Some(repository));
    let source = Source {
        declaration: Some(document.clone()),
        ..Source::plain(Target::Chart(Box::new(release)))
    };
    (source, findings)
}

/// The release of a HelmRelease that is in no tree, so that its chart isn't looked for.
pub(crate) fn unrendered_release(document: &Document, content: &Content, budget: &RenderBudget) -> Release {
    let reader = ReleaseReader {
        document,
        content,
        budget,
    };
    let (mut release, _) = reader.read(None);
    release.unrendered = Some(Unrendered::Remote);
    release
}

/// Reads one HelmRelease.
struct ReleaseReader<'a> {
    document: &'a Document,
    content: &'a Content,
    budget: &'a RenderBudget,
}

fn published_chart(repository: &str, name: &str, version: &str) -> Chart {
    Chart {
        name: last_step(name).to_owned(),
        version: version.to_owned(),
        repository: repository.to_owned(),
        ..Chart::default()
    }
}

fn is_true(value: &Value, field: &str) -> bool {
    value.get(field) == Some(&Value::Bool(true))
}

impl<'a> ReleaseReader<'a> {
    fn read(&self, repository: Option<&Repository<'_>>) -> (Release, Vec<Finding>) {
        let mut release = self.without_chart();
        let mut findings = self.add_chart(&mut release, repository);
        findings.extend(self.add_values(&mut release));
        self.add_doubts(&mut release);
        release.spend_copy(self.budget);
        (release, findings)
    }

    fn without_chart(&self) -> Release {
        let document = self.document;
        let target_namespace = document.string_at("/spec/targetNamespace");
        let default_name = if target_namespace.is_empty() {
            document.name().to_owned()
        } else {
            format!("{target_namespace}-{}", document.name())
        };
        let name = first_non_empty([document.string_at("/spec/releaseName"), &default_name]);
        let namespace = first_non_empty([target_namespace, document.namespace()]);

        let mut release = Release::new(name, namespace, Chart::default(), document);
        if name.len() > MAX_NAME_LENGTH {
            release.name = name.chars().take(SHORTENED_NAME_LENGTH).collect::<String>() + "-hash";
            release
                .partial
                .push("Flux replaces the end of its long name with a hash".to_owned());
        }
        release
    }

    /// The object that `reference` in `referrer` names.
    fn find(&self, reference: &Value, referrer: &Document) -> Option<&'a Document> {
        let namespace = first_non_empty([string_at(reference, "/namespace"), referrer.namespace()]);
        self.content
            .find(string_at(reference, "/kind"), namespace, string_at(reference, "/name"))
    }

    /// Sets the chart of `release`, and adds its values files. Returns what Flux fails on.
    fn add_chart(&self, release: &mut Release, repository: Option<&Repository<'_>>) -> Vec<Finding> {
        let mut referrer = self.document;
        let mut spec = referrer.value().pointer("/spec/chart/spec").unwrap_or(&Value::Null);
        let chart_reference = referrer.value().pointer("/spec/chartRef");
        let mut reference = chart_reference.unwrap_or_else(|| field_or_null(spec, "sourceRef"));
        if let Some(helm_chart) = self.find(reference, referrer).filter(|found| found.kind == "HelmChart") {
            release.partial.extend(unused_field_reasons(helm_chart, SOURCE_FIELDS));
            referrer = helm_chart;
            spec = field_or_null(helm_chart.value(), "spec");
            reference = field_or_null(spec, "sourceRef");
        }

        let kind = string_at(reference, "/kind");
        let source = self.find(reference, referrer).map_or(&Value::Null, Document::value);
        let url = string_at(source, "/spec/url");
        let path = string_at(spec, "/chart");
        release.chart = match url.rsplit_once('/') {
            Some((registry, name)) if kind == "OCIRepository" => {
                let version = first_non_empty([
                    string_at(source, "/spec/ref/semver"),
                    string_at(source, "/spec/ref/tag"),
                    string_at(source, "/spec/ref/digest"),
                ]);
                published_chart(registry, name, version)
            }
            _ if kind == "HelmRepository" => published_chart(url, path, string_at(spec, "/version")),
            _ => published_chart("", first_non_empty([path, string_at(reference, "/name")]), ""),
        };

        let mut findings = Vec::new();
        // A chart that isn't found in the tree counts as remote.
        if matches!(kind, "GitRepository" | "ExternalArtifact" | "Bucket")
            && let Some(repository) = repository
            && let Ok(place) = Place::find(reference, path, referrer, repository)
            && Files::is_chart(&place.directory)
        {
            let is_certain = place.partial.is_empty()
                && referrer.partial.is_none()
                && names_main_branch(reference, referrer, repository);
            for file in add_values_files(spec, &place, repository.files, release) {
                if is_certain && repository.certainly_lacks(&place.base, file) && !has_unknown_file(referrer) {
                    findings.push(missing_values_finding(referrer, file));
                }
            }
            release.chart.directory = Some(place.directory);
            release.partial.extend(place.partial);
        } else if strings_at(spec, "/valuesFiles").any(|file| file != "values.yaml") {
            release
                .partial
                .push("its `valuesFiles` are in a remote chart".to_owned());
        }
        findings
    }

    /// Adds `valuesFrom` and `values` to `release`, and returns what Flux fails on.
    fn add_values(&self, release: &mut Release) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (index, reference) in items_at(self.document.value(), "/spec/valuesFrom").iter().enumerate() {
            if self.budget.is_spent() {
                break;
            }
            if let Some(why) = self.add_values_from(reference, release) {
                findings.extend(self.failure(&why, &format!("spec.valuesFrom[{index}]")));
                release.partial.push(why);
            }
        }
        if let Some(inline @ Value::Object(_)) = self.document.value().pointer("/spec/values") {
            release.add_values(inline, self.budget);
        }
        findings
    }

    /// Adds the entry of the ConfigMap or Secret that `reference` names. Returns why Flux fails on it, if it does.
    fn add_values_from(&self, reference: &Value, release: &mut Release) -> Option<String> {
        let kind = string_at(reference, "/kind");
        let name = string_at(reference, "/name");
        let Some(object) = self.content.find(kind, self.document.namespace(), name) else {
            release.partial.push(format!(
                "the values of {kind} {name} are unknown: the files don't have it"
            ));
            return None;
        };

        let key = first_non_empty([string_at(reference, "/valuesKey"), "values.yaml"]);
        let is_whole = !may_have_other_entries(object) && !object.is_encrypted();
        match data_entries(object).get(key) {
            Some(Some(text)) => {
                self.add_entry(text, reference, release);
                release.inputs.push(Arc::clone(&object.file));
                let variables = object.unknown_fields.iter().map(|(_, variable)| variable.clone());
                release.unknown_variables.extend(variables);
            }
            None if is_whole && is_true(reference, "optional") => {}
            None if is_whole => return Some(format!("{kind} {name} has no key {key}")),
            _ if object.is_encrypted() => {
                release
                    .partial
                    .push(format!("the values of {kind} {name} are unknown: it is encrypted"));
            }
            _ => release.partial.push(format!("the values of {kind} {name} are unknown")),
        }
        None
    }

    /// Adds `text` as a values file, or as the value at the `targetPath` of `reference`.
    fn add_entry(&self, text: &str, reference: &Value, release: &mut Release) {
        let path = string_at(reference, "/targetPath");
        if path.is_empty() {
            release.add_values_text(text, self.budget);
            return;
        }

        // Whether Flux lets it override an inline value depends on the maps that it has merged before.
        let pointer = format!("/spec/values/{}", path.replace('.', "/"));
        let is_only_reference = items_at(self.document.value(), "/spec/valuesFrom").len() == 1;
        if self.document.value().pointer(&pointer).is_some() && !(is_only_reference && path.contains('.')) {
            release
                .partial
                .push(format!("`values` and a `targetPath` both set {path}"));
        }

        let quotes = ['"', '\''];
        let flag = if is_true(reference, "literal") {
            HelmFlag::SetLiteral(format!("{path}={text}"))
        } else if quotes
            .iter()
            .any(|quote| text.starts_with(*quote) && text.ends_with(*quote))
        {
            HelmFlag::SetString(format!("{path}={}", text.trim_matches(quotes)))
        } else {
            HelmFlag::Set(format!("{path}={text}"))
        };
        release.add_flag(flag, self.budget);
    }

    /// Adds to `release` why Flux may render other objects for the HelmRelease.
    fn add_doubts(&self, release: &mut Release) {
        let document = self.document;
        release.partial.extend(unused_field_reasons(document, RELEASE_FIELDS));
        for (path, variable) in &document.unknown_fields {
            if path.starts_with("spec.values.") {
                release.unknown_variables.insert(variable.clone());
            } else if path.starts_with("spec.") {
                release.partial.push(format!("the variable {variable} has no value"));
            }
        }

        let renderers = items_at(document.value(), "/spec/postRenderers").iter();
        let mut patches = renderers.flat_map(|renderer| items_at(renderer, "/kustomize/patches"));
        if patches.any(|patch| !WORKLOAD_KINDS.contains(&string_at(patch, "/target/kind"))) {
            release
                .partial
                .push("the plugin doesn't apply `spec.postRenderers` of a HelmRelease".to_owned());
        }
    }

    /// The error at the field `path`; `None` if Flux may not read the HelmRelease as it is.
    fn failure(&self, why: &str, path: &str) -> Option<Finding> {
        let document = self.document;
        let spec = field_or_null(document.value(), "spec");
        if document.partial.is_some()
            || document.is_unknown_field(&format!("{path}.valuesKey"))
            || is_true(spec, "suspend")
        {
            return None;
        }
        let object = document.reported_at(path);
        let finding = BUILD_FAILS.finding(object, format!("Flux fails on it, because {why}"));
        Some(finding.fix("correct `valuesKey`, add the key, or set `optional: true`"))
    }
}

/// Adds the `valuesFiles` of a chart's `spec` to `release`, in place of the chart's own values. Returns those that Flux
/// would miss.
fn add_values_files<'s>(spec: &'s Value, place: &Place, files: &Files, release: &mut Release) -> Vec<&'s str> {
    let mut missing = Vec::new();
    if !items_at(spec, "/valuesFiles").is_empty() {
        release.add_flag(HelmFlag::WithoutDefaults, &files.budget);
    }
    for reference in strings_at(spec, "/valuesFiles") {
        let path = files.resolve(&place.base, reference);
        match path.and_then(|path| release.add_values_file(files, &path)) {
            Ok(()) => {}
            Err(Unreadable::Missing) if is_true(spec, "ignoreMissingValuesFiles") => {}
            Err(why) => {
                release.note_unread_values(reference, &why);
                if why == Unreadable::Missing {
                    missing.push(reference);
                }
            }
        }
    }
    missing
}
