//! Every field of an API type is read by the product, or is listed here with the way its user learns that it is ignored.
//!
//! The check compares names, so it misses an unread field whose name other code also uses. `policy_fields` and
//! `fields_with_effect` check the `gateway.envoyproxy.io` kinds by their effect.

use std::collections::BTreeSet;

use super::{code_lines, is_identifier, product_folders, sources};

const CONFIG_WARNING: &str = "a warning when the configuration is read: decode/ignored_settings.rs";
const POLICY_FINDING: &str = "EGX-2208: policies/enforcement.rs";

/// The fields that no code reads from their type.
const UNREAD: &[(&str, &str)] = &[
    ("cache_sync_period", CONFIG_WARNING),
    ("data_home", CONFIG_WARNING),
    ("enable_dump_config", CONFIG_WARNING),
    ("enable_pprof", CONFIG_WARNING),
    ("runtime_dir", CONFIG_WARNING),
    ("lb_policy_name", POLICY_FINDING),
    ("socket_buffer_limit", POLICY_FINDING),
    ("target_refs", "not ignored: targets are read from the policy's JSON"),
    (
        "target_selectors",
        "not ignored: targets are read from the policy's JSON",
    ),
];

/// The name of the public field that `line` declares.
fn declared_field(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("    pub ")?.split_once(": ")?;
    let name = name.trim_start_matches("r#");
    name.chars().all(is_identifier).then_some(name)
}

/// The identifiers in `text`, except where a field is declared or bound to `_`.
fn used_names(text: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for line in code_lines(text) {
        if declared_field(line).is_some() {
            continue;
        }
        for part in line.split_inclusive(": _") {
            let part = match part.strip_suffix(": _") {
                Some(up_to_field) => up_to_field.trim_end_matches(is_identifier),
                None => part,
            };
            names.extend(part.split(|sign| !is_identifier(sign)));
        }
    }
    names
}

#[test]
fn every_api_field_is_read_or_listed_as_ignored() {
    let product: Vec<_> = product_folders().into_iter().flat_map(sources).collect();
    let mut used = BTreeSet::new();
    for (path, text) in &product {
        if !path.ends_with("tests.rs") {
            used.extend(used_names(text));
        }
    }

    let api = sources("shared/api/src");
    let mut declared = BTreeSet::new();
    for (path, text) in &api {
        // The other fields of Services, EndpointSlices and other core kinds are for Kubernetes itself.
        let is_core_kind = path.parent().is_some_and(|folder| folder.ends_with("kubernetes"));
        if !is_core_kind {
            declared.extend(code_lines(text).filter_map(declared_field));
        }
    }

    let listed: BTreeSet<&str> = UNREAD.iter().map(|(name, _)| *name).collect();
    let silent: Vec<&&str> = declared
        .difference(&used)
        .filter(|name| !listed.contains(**name))
        .collect();
    assert!(
        silent.is_empty(),
        "no code reads {silent:?}: use them, or report them to the user and add them to UNREAD"
    );
    let stale: Vec<&&str> = listed.difference(&declared).collect();
    assert!(
        stale.is_empty(),
        "the API types have no {stale:?}: remove them from UNREAD"
    );
}

#[test]
fn field_that_is_only_declared_or_bound_to_underscore_counts_as_unread() {
    let text = "    pub first: u8,\n// first\nlet Spec { first: _, second } = spec;\nother.third\n";
    assert_eq!(
        code_lines(text).filter_map(declared_field).collect::<Vec<_>>(),
        ["first"]
    );
    let used: BTreeSet<&str> = used_names(text).into_iter().collect();
    assert_eq!(
        ["first", "second", "third"].map(|name| used.contains(name)),
        [false, true, true]
    );
}
