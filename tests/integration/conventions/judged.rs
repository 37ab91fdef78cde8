//! Nothing is served that wasn't held against the rules of Envoy's definitions: resources are made in few places, and each of
//! them judges what it makes.

use std::collections::BTreeSet;

use crate::conventions::{pure_folders, root, sources};

/// Who makes resources, and why nothing that Envoy would refuse gets past there.
const VALIDATING_FILES: &[(&str, &str)] = &[
    ("shared/xds/src/table/resources.rs", "each one is judged as it is added"),
    ("shared/xds/src/translate.rs", "a route configuration is a row of routes, each judged as its fragment is made"),
    ("shared/xds/src/message/json.rs", "patches are judged where they are applied, and bootstraps by Envoy"),
    (
        "shared/xds/src/extension_hooks/answers.rs",
        "what extension servers answer is judged before anything is made of it",
    ),
    ("shared/xds/src/extension_hooks/routes.rs", "the pieces of a route configuration were judged, whoever made them"),
    ("shared/xds/src/tied_routes.rs", "a listener that was judged is given a name to ask for"),
    ("shared/explain/src/preview/served.rs", "parts of two route configurations are compared, and never served"),
];

#[test]
fn xds_resources_are_constructed_only_in_files_that_validate_them() {
    let mut found = BTreeSet::new();
    for (path, text) in pure_folders().into_iter().flat_map(sources) {
        let production = text.split("#[cfg(test)]").next().unwrap_or_default();
        if production.contains("Resource::new(") {
            found.insert(path.strip_prefix(root()).unwrap_or(&path).display().to_string());
        }
    }
    let makers: Vec<&str> = found.iter().map(String::as_str).collect();
    let mut known: Vec<&str> = VALIDATING_FILES.iter().map(|(path, _)| *path).collect();
    known.sort_unstable();
    assert_eq!(makers, known, "whoever makes a resource holds it against `xds/message/rules.rs`, and says so here");
}
