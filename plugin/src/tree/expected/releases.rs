//! What can be said about the objects of a chart that wasn't rendered, from its name and its values.

use std::collections::BTreeMap;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::findings::{NO_SUCH_GATEWAY, NO_SUCH_SECTION};
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use gateway_shared::reports::words::list;
use serde_json::Value;

use crate::tree::content::{Content, Release, Unrendered};
use crate::tree::document::{child_path, field_name, first_set, text, walk};

impl Release {
    /// Whether it may create objects in `namespace` that weren't checked.
    pub(super) fn is_open_in(&self, namespace: &str) -> bool {
        self.unrendered.is_some() && (self.namespace.is_empty() || self.namespace == namespace)
    }

    /// Whether its values have `name` as a string.
    pub(super) fn mentions(&self, name: &str) -> bool {
        let mut found = false;
        walk(&self.values, "", &mut |_, value| found |= value.as_str() == Some(name));
        found
    }

    /// Whether a chart would call one of its objects `name`: after the release, the chart, or a part in its values.
    pub(super) fn may_name(&self, name: &str) -> bool {
        let mut found =
            is_named_after(name, &self.name) || is_named_after(name, &self.chart.name) || self.mentions(name);
        // The chart `x-cluster` or `x-operator` names its parts `x-…`.
        found |= self
            .name
            .split_once('-')
            .zip(name.split_once('-'))
            .is_some_and(|(own, other)| own.0 == other.0 && !is_misspelling(name, &self.name));
        walk(&self.values, "", &mut |path, value| {
            let is_override = field_name(path).to_lowercase().ends_with("nameoverride");
            found |= is_override && value.as_str().is_some_and(|it| is_named_after(name, it));
            found |= !path.contains('.') && value.is_object() && name.split('-').next() == Some(path);
        });
        found
    }

    /// The parentRefs in its values, each with its path, except those below `enabled: false`.
    fn parents(&self) -> Vec<(String, &Value)> {
        fn collect<'v>(value: &'v Value, path: &str, found: &mut Vec<(String, &'v Value)>) {
            let children: Vec<(String, &Value)> = match value {
                Value::Object(fields) if fields.get("enabled") == Some(&Value::Bool(false)) => return,
                Value::Object(_) if field_name(path) == "parentRefs" => return found.push((path.to_owned(), value)),
                Value::Object(fields) => fields.iter().map(|(name, it)| (child_path(path, name), it)).collect(),
                Value::Array(items) => items
                    .iter()
                    .enumerate()
                    .map(|(at, it)| (format!("{path}[{at}]"), it))
                    .collect(),
                _ => return,
            };
            children
                .into_iter()
                .for_each(|(path, child)| collect(child, &path, found));
        }
        let mut found = Vec::new();
        collect(&self.values, "", &mut found);
        found
    }

    /// Whether it would create Routes that weren't checked.
    pub(super) fn has_unchecked_routes(&self) -> bool {
        self.unrendered.is_some() && !self.parents().is_empty()
    }

    fn label(&self) -> String {
        format!(
            "{} {}",
            self.declaration.kind.replace("Kustomization", "release"),
            [&*self.namespace, &self.name].join("/").trim_matches('/')
        )
    }
}

/// Whether `name` is nearly `other`.
pub(super) fn is_misspelling(name: &str, other: &str) -> bool {
    name != other && !gateway_shared::similar::similar(name, [other]).is_empty()
}

/// Whether `name` is `word`, or has it between hyphens.
pub(super) fn is_named_after(name: &str, word: &str) -> bool {
    !word.is_empty() && format!("-{name}-").contains(&format!("-{word}-"))
}

/// The sentences on releases and remote sources that weren't checked.
pub(crate) fn not_checked(content: &Content) -> Vec<String> {
    let mut by_reason: BTreeMap<&Unrendered, Vec<&Release>> = BTreeMap::new();
    for release in &content.releases {
        let matters = |why: &&Unrendered| release.has_unchecked_routes() || **why != Unrendered::Remote;
        release
            .unrendered
            .iter()
            .filter(matters)
            .for_each(|why| by_reason.entry(why).or_default().push(release));
    }
    let of_releases = by_reason.into_iter().map(|(why, releases)| {
        let names = list(releases.iter().map(|it| it.label().trim_start().to_owned()), "and");
        match why {
            Unrendered::Failed(why) => format!("{names}: {why}"),
            Unrendered::Remote => format!(
                "the Routes of {names}: the values have parentRefs, but the chart is remote; to render it, pass --download or --chart-dir DIR"
            ),
        }
    });
    let of_remote = (!content.remote.is_empty()).then(|| format!("{}: not in this tree", list(&content.remote, "and")));
    of_releases.chain(of_remote).collect()
}

/// The warnings for parentRefs in the values of unrendered `releases` that name none of the `gateways`, or of their listeners.
pub(super) fn wrong_parents(releases: &[Release], gateways: &BTreeMap<ObjectKey, &AnyObject>) -> Vec<Finding> {
    let unrendered = releases
        .iter()
        .filter(|it| it.unrendered.is_some() && !gateways.is_empty());
    let all = unrendered.flat_map(|release| {
        release
            .parents()
            .into_iter()
            .map(move |(path, parent)| (release, path, parent))
    });
    let each = all.filter_map(|(release, path, parent)| {
        let name = text(parent, "/name");
        let section = text(parent, "/sectionName");
        let key = ObjectKey::new(first_set([text(parent, "/namespace"), &release.namespace]), name);
        let is_literal = !key.namespace.is_empty() && !name.is_empty() && !parent.to_string().contains("{{");
        let has_variable = release
            .declaration
            .unknown_fields
            .iter()
            .any(|(field, _)| field.contains(&path));
        let is_charted = releases
            .iter()
            .any(|it| it.is_open_in(&key.namespace) && it.parents().is_empty() && it.mentions(name));
        if !is_literal || has_variable || first_set([text(parent, "/kind"), "Gateway"]) != "Gateway" {
            return None;
        }
        let (kind, field, value, cause, known) = match gateways.get(&key) {
            None if is_charted => return None,
            None => {
                let is_moved = gateways.keys().any(|it| it.name == key.name) && parent.get("namespace").is_some();
                let (field, value) = if is_moved {
                    ("namespace", &*key.namespace)
                } else {
                    ("name", name)
                };
                (
                    NO_SUCH_GATEWAY,
                    field,
                    value,
                    format!("there is no Gateway {key}"),
                    list(gateways.keys().map(ToString::to_string), "or"),
                )
            }
            Some(AnyObject::Gateway(gateway))
                if !section.is_empty() && gateway.spec.listeners.iter().all(|it| it.name != section) =>
            {
                let names = list(gateway.spec.listeners.iter().map(|it| &it.name), "or");
                (
                    NO_SUCH_SECTION,
                    "sectionName",
                    section,
                    format!("Gateway {key} has no listener {section}"),
                    names,
                )
            }
            Some(_) => return None,
        };
        let object = ReportedObject {
            origin: Some(location(release, &path, field, value)),
            ..release.declaration.reported()
        };
        let finding = kind.found(
            object,
            format!("{cause}, which the values of release {} name as a parent", release.name),
        );
        Some(Finding {
            severity: Severity::Warning,
            ..finding.fix(format!("correct `{path}` in the values: use {known}"))
        })
    });
    each.collect()
}

/// Where `field` of the parentRef at `path` in the values of `release` has `value`.
fn location(release: &Release, path: &str, field: &str, value: &str) -> String {
    let own = format!("spec.values.{path}.{field}");
    if release.declaration.value().pointer("/spec/values").is_some() {
        return release.declaration.location(&own);
    }
    let sets = |line: &str| {
        line.split_once(&format!("{field}:"))
            .is_some_and(|(_, rest)| rest.contains(value))
    };
    let found = release
        .inputs
        .iter()
        .find_map(|file| Some(format!("{}:{}", file.name, 1 + file.text.lines().position(sets)?)));
    found.unwrap_or_else(|| release.declaration.location(""))
}
