//! The names that a chart most likely gives its objects, by the conventions of `helm create` and of app-template.

use gateway_documents::pointer::string_at;
use serde_json::Value;

use crate::content::Release;
use crate::document::{field_name, first_non_empty};

/// The first major version of app-template that appends an identifier only if there are several objects of a kind.
const FIRST_WITH_KNOWN_NAMES: u32 = 4;

/// Whether `name` is `word`, or has it between hyphens.
pub(crate) fn is_named_after(name: &str, word: &str) -> bool {
    !word.is_empty() && format!("-{name}-").contains(&format!("-{word}-"))
}

/// Whether the chart has no objects of its own, and makes exactly those that the values describe.
pub(super) fn is_generic(release: &Release) -> bool {
    release.chart.name == "app-template"
}

/// Whether the chart's names are known, so that another name is a mistake.
pub(crate) fn has_known_names(release: &Release) -> bool {
    let version = release.chart.version.trim_start_matches(['v', '^', '~', '>', '=', ' ']);
    let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
    is_generic(release) && major.is_some_and(|major| major >= FIRST_WITH_KNOWN_NAMES)
}

/// The name that the names of the chart's objects begin with.
pub(super) fn full_name(release: &Release) -> String {
    let values = &release.values;
    let setting = |key: &str| {
        first_non_empty([
            string_at(values, &format!("/global/{key}")),
            string_at(values, &format!("/{key}")),
        ])
    };
    if !setting("fullnameOverride").is_empty() {
        return setting("fullnameOverride").to_owned();
    }

    let default_name = if is_generic(release) {
        &release.name
    } else {
        &release.chart.name
    };
    let name = first_non_empty([setting("nameOverride"), default_name]);
    if release.name.replace('-', "").contains(&name.replace('-', "")) {
        release.name.clone()
    } else {
        format!("{}-{name}", release.name)
    }
}

/// `name` with `-suffix`, unless it ends with that.
pub(super) fn with_suffix(name: &str, suffix: &str) -> String {
    if suffix.is_empty() || name == suffix || name.ends_with(&format!("-{suffix}")) {
        name.to_owned()
    } else {
        format!("{name}-{suffix}")
    }
}

/// The component and the identifier in the path of a block: `server` and `main` for `server.route.main`.
fn component_and_identifier(path: &str) -> (String, String) {
    let mut component = Vec::new();
    let mut identifier = "";
    let mut is_below_kind = false;
    for key in path.split('.').map(field_name) {
        let word = key.to_lowercase();
        let is_kind = word.ends_with("route") || word.ends_with("routes") || word.starts_with("gateway");
        if is_kind || matches!(key, "service" | "rawResources" | "ingress" | "expose") {
            is_below_kind = true;
        } else if matches!(key, "spec" | "manifest" | "global") {
            continue;
        } else if is_below_kind {
            identifier = key;
        } else {
            component.push(key);
        }
    }
    (component.join("-"), identifier.to_owned())
}

/// The names that the object of `block` may have, the most likely first. The block is at `path`, and one of `siblings`.
pub(crate) fn likely_names(release: &Release, path: &str, block: &Value, siblings: usize) -> Vec<String> {
    let setting = |key: &str| block.get(key).and_then(Value::as_str).unwrap_or_default();
    let own_name = first_non_empty([
        string_at(block, "/metadata/name"),
        setting("forceRename"),
        setting("fullnameOverride"),
    ]);
    if !own_name.is_empty() {
        return vec![own_name.to_owned()];
    }

    let (component, identifier) = component_and_identifier(path);
    let full_name = full_name(release);
    let mut base = full_name.clone();
    for word in component.split('-') {
        if !is_named_after(&base, word) {
            base = with_suffix(&base, word);
        }
    }
    if !setting("prefix").is_empty() && is_generic(release) && setting("prefix") != base {
        base = format!("{}-{base}", setting("prefix"));
    }
    let always_appends = release.values.pointer("/global/alwaysAppendIdentifierToResourceName");
    let is_primary = siblings <= 1 || (identifier == "main" && !has_known_names(release));
    let likely = if is_primary && always_appends != Some(&Value::Bool(true)) {
        base.clone()
    } else {
        with_suffix(&base, &identifier)
    };

    let mut names = vec![with_suffix(&likely, setting("suffix"))];
    if !has_known_names(release) {
        for start in [
            &base,
            &with_suffix(&full_name, &component),
            &with_suffix(&release.name, &component),
            &full_name,
        ] {
            for suffix in [
                "",
                &identifier,
                setting("name"),
                setting("nameOverride"),
                "route",
                "httproute",
            ] {
                names.push(with_suffix(start, suffix));
            }
        }
        names.extend([identifier, setting("name").to_owned()]);
    }
    names.retain(|name| !name.is_empty());
    names.iter().map(|name| name.to_lowercase()).collect()
}
