//! Keeps the names of xDS resources out of the names of metrics, also if they have a hash or a dot.
//!
//! Envoy runs the expression of a tag only on statistics with its first word. Clusters have the most statistics, so they
//! get stat names without dots in the place of a tag.

use serde_json::{Value, json};

use super::edit::{Fields, field, message, set_default};

/// Lets a tag replace Envoy's own of that name. Envoy 1.39 has added it.
const ALLOW_OVERRIDES: &str = "allow_default_tag_overrides";

/// The statistics of filter slots, and of the listener that requests routes in advance.
const OMITTED_PREFIXES: [&str; 3] = [
    "extension_config_discovery.http_filter.slot_",
    "http.envoy-gateway-preload.",
    "listener.envoy-gateway-preload.",
];

/// Tags for what changes with an edit. An old and a new resource differ in them, so their series stay apart.
const HASH_TAGS: [(&str, &str); 4] = [
    ("name_hash", r"^http\.[^.]+\.rds\.[^~]+(~+([~0-9a-f]+))\.\w+$"),
    ("name_hash", r"^sds\..+(~~([0-9a-f]{12}))\."),
    ("name_hash", r"^listener\..+\.ssl\.certificate\..+(~~([0-9a-f]{12}))\."),
    // An inclusion list may keep the statistics of slots.
    (
        "filter_slot",
        r"^extension_config_discovery\.http_filter\.((slot_\w+)\.)",
    ),
];

/// Envoy's own tags, with values that end before the hash and not at the first dot.
const PLAIN_NAME_TAGS: [(&str, &str); 7] = [
    (
        "envoy.rds_route_config",
        r"^http\.[^.]+\.rds\.(([\w./-]+)(?:~[~0-9a-f]+)?\.)\w+$",
    ),
    ("envoy.xds_resource_name", r"^sds\.((.+?)(?:~~[0-9a-f]{12})?\.)\w+$"),
    (
        "envoy.tls_certificate",
        r"^listener\..+?\.ssl\.certificate\.((.+?)(?:~~[0-9a-f]{12})?\.)\w+$",
    ),
    (
        "envoy.tls_certificate",
        r"^cluster\.[^.]+\.ssl\.certificate\.((.+)\.)\w+$",
    ),
    ("envoy.virtual_host", r"^vhost\.((.+)\.)(?:vcluster|route)\."),
    ("envoy.virtual_cluster", r"^vhost\..+\.vcluster\.(([^.]+)\.)\w+$"),
    ("envoy.route", r"^vhost\..+\.route\.(([^.]+)\.)[^/]+$"),
];

/// Edits the stats configuration `stats`, for an Envoy that may be too old to have [`ALLOW_OVERRIDES`].
pub(super) fn keep_stable(stats: &mut Fields, has_tag_overrides: bool) {
    omit_statistics(stats, OMITTED_PREFIXES.map(|prefix| json!({ "prefix": prefix })));
    if has_tag_overrides && can_replace_default_tags(stats) {
        set_default(stats, ALLOW_OVERRIDES, json!(true));
        add_tags(stats, &PLAIN_NAME_TAGS);
    }
    add_tags(stats, &HASH_TAGS);
}

/// Omits the statistics of the agent's script in the clusters of authorization services. Envoy 1.39 repeats the name of
/// the cluster in them, where no tag finds it.
pub(super) fn omit_cluster_scripts(stats: &mut Fields) {
    omit_statistics(stats, [json!({ "contains": "lua.connection_headers." })]);
}

/// Adds `omitted` to the exclusion list, unless the matcher is of another kind.
fn omit_statistics(stats: &mut Fields, omitted: impl IntoIterator<Item = Value>) {
    let Some(matcher) = message(stats, "stats_matcher") else {
        return;
    };
    if !matcher.is_empty() && field(matcher, "exclusion_list").is_none() {
        return;
    }
    if let Some(list) = message(matcher, "exclusion_list")
        && let Value::Array(patterns) = set_default(list, "patterns", json!([]))
    {
        patterns.extend(omitted);
    }
}

/// Whether Envoy's own tags are in use, and replacing some of them changes the meaning of no tag of the user.
fn can_replace_default_tags(stats: &Fields) -> bool {
    let is_off = |name: &str| field(stats, name) == Some(&json!(false));
    let tags = field(stats, "stats_tags").and_then(Value::as_array);
    let mut names = tags
        .into_iter()
        .flatten()
        .filter_map(|tag| field(tag.as_object()?, "tag_name")?.as_str());
    !is_off("use_all_default_tags") && !is_off(ALLOW_OVERRIDES) && !names.any(|name| name.starts_with("envoy."))
}

fn add_tags(stats: &mut Fields, added: &[(&str, &str)]) {
    if let Value::Array(tags) = set_default(stats, "stats_tags", json!([])) {
        for (name, regex) in added {
            tags.push(json!({ "regex": regex, "tag_name": name }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(stats: Value, has_tag_overrides: bool) -> Value {
        let mut stats: Fields = serde_json::from_value(stats).unwrap();
        keep_stable(&mut stats, has_tag_overrides);
        Value::Object(stats)
    }

    fn tag_count(stats: &Value) -> usize {
        stats["stats_tags"].as_array().unwrap().len()
    }

    #[test]
    fn slots_are_omitted_without_a_matcher_and_with_an_exclusion_list_in_either_spelling() {
        let slots = json!({"prefix": "extension_config_discovery.http_filter.slot_"});
        let default = edited(json!({}), true);
        assert_eq!(default["stats_matcher"]["exclusion_list"]["patterns"][0], slots);

        let own = json!({"statsMatcher": {"exclusionList": {"patterns": [{"prefix": "tcp."}]}}});
        let stats = edited(own, true);
        let patterns = &stats["statsMatcher"]["exclusionList"]["patterns"];
        assert_eq!([&patterns[0], &patterns[1]], [&json!({"prefix": "tcp."}), &slots]);
        assert_eq!(stats.get("stats_matcher"), None);
    }

    #[test]
    fn matcher_of_another_kind_is_unchanged() {
        for matcher in [
            json!({"inclusion_list": {"patterns": [{"suffix": "update_success"}]}}),
            json!({"reject_all": true}),
        ] {
            assert_eq!(
                edited(json!({"stats_matcher": matcher}), true)["stats_matcher"],
                matcher
            );
        }
    }

    #[test]
    fn default_tags_are_replaced_only_if_envoy_can_and_the_user_has_not_configured_them() {
        let default = edited(json!({}), true);
        assert_eq!((tag_count(&default), &default[ALLOW_OVERRIDES]), (11, &json!(true)));

        let own_tag = json!({"tagName": "envoy.cluster_name", "regex": "(a)"});
        for (stats, has_tag_overrides, tags) in [
            (json!({}), false, 4),
            (json!({"use_all_default_tags": false}), true, 4),
            (json!({"allowDefaultTagOverrides": false}), true, 4),
            (json!({"stats_tags": [own_tag]}), true, 5),
        ] {
            let stats = edited(stats, has_tag_overrides);
            assert_eq!((tag_count(&stats), stats.get(ALLOW_OVERRIDES)), (tags, None), "{stats}");
        }
    }
}
