//! What can be said about the objects of a chart that wasn't rendered, from its name and its values.

use std::collections::BTreeMap;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::findings::{FindingType, NO_SUCH_GATEWAY, NO_SUCH_SECTION};
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use gateway_shared::reports::words::list;
use serde_json::Value;

use crate::tree::content::{Content, Release, Unrendered};
use crate::tree::document::{child_path, field_name, first_non_empty, string_at, walk};

/// A parentRef in the values of a release.
struct ParentInValues<'v> {
    /// Its field path in the values.
    path: String,
    reference: &'v Value,
}

impl Release {
    /// Whether it may create objects in `namespace` that weren't checked.
    pub(super) fn is_unrendered_in(&self, namespace: &str) -> bool {
        self.unrendered.is_some() && (self.namespace.is_empty() || self.namespace == namespace)
    }

    /// Whether its values have `name` as a string.
    pub(super) fn mentions(&self, name: &str) -> bool {
        self.has_value(|_, value| value.as_str() == Some(name))
    }

    /// Whether `matches` holds for any of its values, at any depth. It gets the field path and the value.
    fn has_value(&self, matches: impl Fn(&str, &Value) -> bool) -> bool {
        let mut found = false;
        walk(&self.values, "", &mut |path, value| {
            found = found || matches(path, value);
        });
        found
    }

    /// Whether a chart would call one of its objects `name`: after the release, the chart, or a part in its values.
    pub(super) fn may_name(&self, name: &str) -> bool {
        if is_named_after(name, &self.name) || is_named_after(name, &self.chart.name) || self.mentions(name) {
            return true;
        }

        // The chart `x-cluster` or `x-operator` names its parts `x-…`.
        let first_word = name.split_once('-').map_or(name, |(word, _)| word);
        let starts_like_release =
            name.contains('-') && self.name.split_once('-').is_some_and(|(word, _)| word == first_word);
        if starts_like_release && !is_misspelling(name, &self.name) {
            return true;
        }

        self.has_value(|path, value| {
            let is_name_override = field_name(path).to_lowercase().ends_with("nameoverride");
            let overrides_name = is_name_override && value.as_str().is_some_and(|word| is_named_after(name, word));
            // A section at the top of the values, such as `redis`, is often a part of the chart.
            let is_section = !path.contains('.') && value.is_object() && path == first_word;
            overrides_name || is_section
        })
    }

    /// The parentRefs in its values, except those below `enabled: false`.
    fn parents(&self) -> Vec<ParentInValues<'_>> {
        let mut parents = Vec::new();
        collect_parents(&self.values, "", &mut parents);
        parents
    }

    /// Whether it would create Routes that weren't checked.
    pub(super) fn has_unchecked_routes(&self) -> bool {
        self.unrendered.is_some() && !self.parents().is_empty()
    }

    /// `HelmRelease shop/cart`.
    fn label(&self) -> String {
        let kind = self.declaration.kind.replace("Kustomization", "release");
        let key = format!("{}/{}", self.namespace, self.name);
        format!("{kind} {}", key.trim_matches('/')).trim_start().to_owned()
    }
}

fn collect_parents<'v>(value: &'v Value, path: &str, parents: &mut Vec<ParentInValues<'v>>) {
    match value {
        Value::Object(fields) if fields.get("enabled") == Some(&Value::Bool(false)) => {}
        Value::Object(_) if field_name(path) == "parentRefs" => parents.push(ParentInValues {
            path: path.to_owned(),
            reference: value,
        }),
        Value::Object(fields) => {
            for (name, field) in fields {
                collect_parents(field, &child_path(path, name), parents);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_parents(item, &format!("{path}[{index}]"), parents);
            }
        }
        _ => {}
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
    let mut labels_by_reason: BTreeMap<&Unrendered, Vec<String>> = BTreeMap::new();
    for release in &content.releases {
        let Some(why) = &release.unrendered else { continue };
        // A remote chart matters only if it has Routes.
        if *why != Unrendered::Remote || release.has_unchecked_routes() {
            labels_by_reason.entry(why).or_default().push(release.label());
        }
    }

    let mut sentences = Vec::new();
    for (why, labels) in labels_by_reason {
        let names = list(labels, "and");
        sentences.push(match why {
            Unrendered::Failed(why) => format!("{names}: {why}"),
            Unrendered::Remote => format!(
                "the Routes of {names}: the values have parentRefs, but the chart is remote; to render it, pass \
                 --download or --chart-dir DIR"
            ),
        });
    }
    if !content.remote.is_empty() {
        sentences.push(format!("{}: not in this tree", list(&content.remote, "and")));
    }
    sentences
}

/// The warnings for parentRefs in the values of unrendered `releases` that name none of the `gateways`, or of their listeners.
pub(super) fn wrong_parents(releases: &[Release], gateways: &BTreeMap<ObjectKey, &AnyObject>) -> Vec<Finding> {
    let mut findings = Vec::new();
    if gateways.is_empty() {
        return findings;
    }
    for release in releases.iter().filter(|release| release.unrendered.is_some()) {
        for parent in release.parents() {
            let Some(key) = parent.gateway_key(release) else {
                continue;
            };
            let mistake = match gateways.get(&key) {
                Some(gateway) => missing_listener(parent.reference, &key, gateway),
                None if chart_may_create(&key, releases) => None,
                None => Some(missing_gateway(parent.reference, &key, gateways)),
            };
            if let Some(mistake) = mistake {
                findings.push(mistake.into_finding(release, &parent.path));
            }
        }
    }
    findings
}

impl ParentInValues<'_> {
    /// The Gateway that it names; `None` if it names another kind, or depends on a template or a variable.
    fn gateway_key(&self, release: &Release) -> Option<ObjectKey> {
        let Self { path, reference } = self;
        let kind = first_non_empty([string_at(reference, "/kind"), "Gateway"]);
        let namespace = first_non_empty([string_at(reference, "/namespace"), &release.namespace]);
        let name = string_at(reference, "/name");
        if kind != "Gateway" || namespace.is_empty() || name.is_empty() {
            return None;
        }

        let mut unknown_fields = release.declaration.unknown_fields.iter();
        let has_variable = unknown_fields.any(|(field, _)| field.contains(path));
        if has_variable || reference.to_string().contains("{{") {
            return None;
        }
        Some(ObjectKey::new(namespace, name))
    }
}

/// Whether an unrendered chart without Routes has the name of the Gateway `key` in its values.
fn chart_may_create(key: &ObjectKey, releases: &[Release]) -> bool {
    releases.iter().any(|release| {
        release.is_unrendered_in(&key.namespace) && release.parents().is_empty() && release.mentions(&key.name)
    })
}

/// What is wrong with a parentRef.
struct ParentMistake {
    finding_type: FindingType,
    /// The field of the parentRef that is wrong.
    field: &'static str,
    /// The value of that field.
    value: String,
    cause: String,
    /// The values that would be right.
    alternatives: String,
}

fn missing_gateway(reference: &Value, key: &ObjectKey, gateways: &BTreeMap<ObjectKey, &AnyObject>) -> ParentMistake {
    let name_exists = gateways.keys().any(|gateway| gateway.name == key.name);
    let (field, value) = if name_exists && reference.get("namespace").is_some() {
        ("namespace", &key.namespace)
    } else {
        ("name", &key.name)
    };
    ParentMistake {
        finding_type: NO_SUCH_GATEWAY,
        field,
        value: value.to_string(),
        cause: format!("there is no Gateway {key}"),
        alternatives: list(gateways.keys().map(ToString::to_string), "or"),
    }
}

/// The mistake if `reference` has a `sectionName` that `gateway` lacks.
fn missing_listener(reference: &Value, key: &ObjectKey, gateway: &AnyObject) -> Option<ParentMistake> {
    let AnyObject::Gateway(gateway) = gateway else {
        return None;
    };
    let listeners = &gateway.spec.listeners;
    let section = string_at(reference, "/sectionName");
    if section.is_empty() || listeners.iter().any(|listener| listener.name == section) {
        return None;
    }
    Some(ParentMistake {
        finding_type: NO_SUCH_SECTION,
        field: "sectionName",
        value: section.to_owned(),
        cause: format!("Gateway {key} has no listener {section}"),
        alternatives: list(listeners.iter().map(|listener| &listener.name), "or"),
    })
}

impl ParentMistake {
    /// The warning for the parentRef at `path` in the values of `release`.
    fn into_finding(self, release: &Release, path: &str) -> Finding {
        let Self {
            finding_type,
            field,
            value,
            cause,
            alternatives,
        } = self;
        let object = ReportedObject {
            origin: Some(location(release, path, field, &value)),
            ..release.declaration.reported()
        };
        let cause = format!("{cause}, which the values of release {} name as a parent", release.name);
        let finding = finding_type
            .found(object, cause)
            .fix(format!("correct `{path}` in the values: use {alternatives}"));
        Finding {
            severity: Severity::Warning,
            ..finding
        }
    }
}

/// Where `field` of the parentRef at `path` in the values of `release` has `value`.
fn location(release: &Release, path: &str, field: &str, value: &str) -> String {
    if release.declaration.value().pointer("/spec/values").is_some() {
        return release.declaration.location(&format!("spec.values.{path}.{field}"));
    }

    let key = format!("{field}:");
    let sets_value = |line: &str| line.split_once(&key).is_some_and(|(_, rest)| rest.contains(value));
    for file in &release.inputs {
        if let Some(index) = file.text.lines().position(sets_value) {
            return format!("{}:{}", file.name, index + 1);
        }
    }
    release.declaration.location("")
}
