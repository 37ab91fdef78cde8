//! Every served xDS resource is validated against Envoy's field rules. Only a few files construct resources, and each
//! of them validates what it constructs.

use std::collections::BTreeSet;

use crate::conventions::{pure_folders, root, sources, without_unit_tests};

/// The files that construct resources, each with the reason why its resources are valid.
const VALIDATING_FILES: &[(&str, &str)] = &[
    (
        "shared/xds/src/table/resources.rs",
        "each resource is validated when it is added",
    ),
    (
        "shared/xds/src/translate.rs",
        "a route configuration consists of routes that were validated in their fragments",
    ),
    (
        "shared/xds/src/message/json.rs",
        "patches are validated when they are applied, and bootstraps by Envoy",
    ),
    (
        "shared/xds/src/extension_hooks/responses.rs",
        "extension server responses are validated first",
    ),
    (
        "shared/xds/src/extension_hooks/routes.rs",
        "each part of the route configuration was validated",
    ),
    (
        "shared/xds/src/extension_hooks/route_names.rs",
        "validated routes only get other names",
    ),
    (
        "shared/xds/src/served_endpoints.rs",
        "a load assignment is validated after it has got other endpoints",
    ),
    (
        "shared/xds/src/filter_hash.rs",
        "a validated listener only gets another route configuration name",
    ),
    (
        "shared/xds/src/wire/mod.rs",
        "a validated resource only loses its metadata, which no rule requires",
    ),
    (
        "shared/xds/src/wire/kept_names.rs",
        "a validated listener only gets the names that a proxy has for it",
    ),
    (
        "shared/xds/src/filter_slots/listeners.rs",
        "a validated listener gets slots and standing settings, and loses filters",
    ),
    (
        "shared/xds/src/filter_slots/renewal.rs",
        "a validated listener only gets other names for its routes and slots",
    ),
    (
        "shared/preview/src/resource_changes.rs",
        "parts of two route configurations are compared, and never served",
    ),
];

#[test]
fn xds_resources_are_constructed_only_in_files_that_validate_them() {
    let mut found = BTreeSet::new();
    for (path, text) in pure_folders().into_iter().flat_map(sources) {
        if without_unit_tests(&text).contains("Resource::new(") {
            found.insert(path.strip_prefix(root()).unwrap_or(&path).display().to_string());
        }
    }
    let makers: Vec<&str> = found.iter().map(String::as_str).collect();
    let mut known: Vec<&str> = VALIDATING_FILES.iter().map(|(path, _)| *path).collect();
    known.sort_unstable();
    assert_eq!(
        makers, known,
        "validate new resources with `xds/message/rules.rs`, and list the file here"
    );
}
