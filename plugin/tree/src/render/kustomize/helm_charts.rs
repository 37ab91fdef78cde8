//! The release that an entry of `helmCharts` declares.

use gateway_documents::pointer::{string_at, strings_at};
use serde_json::Value;

use super::original::Original;
use crate::content::{Chart, HelmFlag, Release};
use crate::document::{Document, field_or_null, first_non_empty, unused_fields};
use crate::files::Files;

/// The fields of an entry that are used, and those that don't change its Gateways, Routes and policies.
const KNOWN_FIELDS: [&str; 16] = [
    "name",
    "version",
    "repo",
    "releaseName",
    "namespace",
    "valuesFile",
    "valuesInline",
    "valuesMerge",
    "additionalValuesFiles",
    "apiVersions",
    "kubeVersion",
    "skipHooks",
    "skipTests",
    "includeCRDs",
    "debug",
    "devel",
];

/// The release of one `entry` of `helmCharts` in the kustomization `declaration`.
pub(super) fn release(original: &Original<'_>, entry: &Value, declaration: &Document) -> Release {
    let budget = &original.files.budget;
    // Without a name, kustomize leaves the choice to `helm template`.
    let name = first_non_empty([string_at(entry, "/releaseName"), "release-name"]);
    let namespace = first_non_empty([string_at(entry, "/namespace"), string_at(original.fields, "/namespace")]);
    let mut release = Release::new(name, namespace, chart(original, entry), declaration);
    for field in unused_fields(entry, &KNOWN_FIELDS) {
        release
            .partial
            .push(format!("`{field}` of its entry in `helmCharts` isn't applied"));
    }

    add_main_values(original, entry, &mut release);
    for reference in strings_at(entry, "/additionalValuesFiles") {
        add_values_file(original, reference, &mut release);
    }
    for version in strings_at(entry, "/apiVersions") {
        release.add_flag(HelmFlag::ApiVersion(version.to_owned()), budget);
    }
    if let Some(Value::String(version)) = entry.get("kubeVersion") {
        release.add_flag(HelmFlag::KubeVersion(version.clone()), budget);
    }
    if entry.get("skipHooks") == Some(&Value::Bool(true)) {
        release.add_flag(HelmFlag::NoHooks, budget);
    }
    release
}

/// Adds `valuesFile` and `valuesInline`, in the order that `valuesMerge` gives them.
fn add_main_values(original: &Original<'_>, entry: &Value, release: &mut Release) {
    let files = original.files;
    let inline = field_or_null(entry, "valuesInline");
    let has_inline = inline.as_object().is_some_and(|values| !values.is_empty());
    let reference = string_at(entry, "/valuesFile");

    match string_at(entry, "/valuesMerge") {
        "replace" if has_inline => release.add_values(inline, &files.budget),
        "merge" if has_inline => {
            release.add_values(inline, &files.budget);
            if !reference.is_empty() {
                add_values_file(original, reference, release);
                return;
            }
            let defaults = release.chart.directory.as_ref().map(|chart| chart.join("values.yaml"));
            if defaults.is_none_or(|path| release.add_values_file(files, &path).is_err()) {
                let why = "`valuesMerge: merge` isn't applied to the default values of its chart";
                release.partial.push(why.to_owned());
            }
        }
        _ => {
            if !reference.is_empty() {
                add_values_file(original, reference, release);
            }
            release.add_values(inline, &files.budget);
        }
    }
}

fn add_values_file(original: &Original<'_>, reference: &str, release: &mut Release) {
    let path = original.resolve(reference);
    if let Err(why) = path.and_then(|path| release.add_values_file(original.files, &path)) {
        release.note_unread_values(reference, &why);
    }
}

/// The chart of one `entry` of `helmCharts`. It has a directory if it is in the kustomization's chart home.
fn chart(original: &Original<'_>, entry: &Value) -> Chart {
    let name = string_at(entry, "/name");
    let version = string_at(entry, "/version");
    let home = first_non_empty([string_at(original.fields, "/helmGlobals/chartHome"), "charts"]);
    let candidates = [format!("{home}/{name}-{version}/{name}"), format!("{home}/{name}")];
    let directory = candidates
        .iter()
        .filter_map(|candidate| original.resolve(candidate).ok())
        .find(|directory| Files::is_chart(directory));
    Chart {
        name: name.to_owned(),
        version: version.to_owned(),
        repository: string_at(entry, "/repo").to_owned(),
        directory,
    }
}
