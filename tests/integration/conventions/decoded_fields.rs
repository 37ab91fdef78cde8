//! Every field of an API type is read by the product, or is listed here with the way its user learns that it is ignored.
//!
//! The check compares names, so it misses an unread field whose name other code also uses. `policy_fields` and
//! `fields_with_effect` check the `gateway.envoyproxy.io` kinds by their effect.

use std::collections::BTreeSet;

use super::{product_folders, sources};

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

/// The lines of a file, without comments and unit tests.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.lines().filter(|line| !line.trim_start().starts_with("//"))
}

/// The name of the public field that `line` declares.
fn declared_field(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("    pub ")?.split_once(": ")?;
    let name = name.trim_start_matches("r#");
    name.chars().all(is_identifier).then_some(name)
}

fn is_identifier(sign: char) -> bool {
    sign.is_ascii_alphanumeric() || sign == '_'
}

/// The identifiers in `text`, except where a field is declared or bound to `_`.
fn used_names(text: &str) -> impl Iterator<Item = &str> {
    code_lines(text)
        .filter(|line| declared_field(line).is_none())
        .flat_map(|line| {
            let mut parts: Vec<&str> = line.split(": _").collect();
            let last = parts.pop();
            let parts = parts
                .into_iter()
                .map(|part| part.trim_end_matches(is_identifier))
                .chain(last);
            parts.flat_map(|part| part.split(|sign| !is_identifier(sign)))
        })
}

#[test]
fn every_api_field_is_read_or_listed_as_ignored() {
    let product: Vec<_> = product_folders().into_iter().flat_map(sources).collect();
    let product = product.iter().filter(|(path, _)| !path.ends_with("tests.rs"));
    let used: BTreeSet<&str> = product.flat_map(|(_, text)| used_names(text)).collect();
    let api = sources("shared/api/src");
    // The other fields of Services, EndpointSlices and other core kinds are for Kubernetes itself.
    let api = api
        .iter()
        .filter(|(path, _)| !path.parent().is_some_and(|folder| folder.ends_with("kubernetes")));
    let declared: BTreeSet<&str> = api
        .flat_map(|(_, text)| code_lines(text).filter_map(declared_field))
        .collect();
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
    let used: BTreeSet<&str> = used_names(text).collect();
    assert_eq!(
        ["first", "second", "third"].map(|name| used.contains(name)),
        [false, true, true]
    );
}
