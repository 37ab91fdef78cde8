//! YAML that kustomize may read differently from the plugin.
//!
//! A copy is written from what the plugin has read, so this matters only where kustomize gets the original files.

use granit_parser::{Event, Parser};

/// What kustomize may read differently in `text`, if anything.
pub(super) fn first_ambiguity(text: &str) -> Option<&'static str> {
    // They end a line, and so a comment, in YAML 1.1 but not in 1.2.
    if text.contains(['\u{85}', '\u{2028}', '\u{2029}']) {
        return Some("a Unicode line break");
    }
    let mut is_first_key = false;
    for result in Parser::new_from_str(text) {
        let Ok((event, _)) = result else {
            return Some("invalid YAML");
        };
        if event.tag().is_some_and(|tag| !tag.is_yaml_core_schema_tag("str")) {
            return Some("a YAML tag");
        }
        // In kustomize, a merge overwrites the fields before it.
        if !is_first_key && matches!(event.scalar(), Some(("<<", _))) {
            return Some("a merge key `<<` that isn't the first key of its mapping");
        }
        if event.is_node() || matches!(event, Event::MappingEnd { .. }) {
            is_first_key = matches!(event, Event::MappingStart { .. });
        }
    }
    None
}
