//! Resolves the type names that users type to the custom kinds of extension servers.
//!
//! Internally these are all one kind, and an object's key holds the real kind (`Mark.example.com/red`). The key holds
//! the user's input (`marks/red`) until the registered kinds are known.

use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind;
use gateway_documents::similar::similar;

use super::question::{ExplainKind, ExplainQuery};

/// The kind used to query extension resources.
pub const EXTENSION: ExplainKind = ExplainKind::Raw(RawKind::Extension);

/// Parses `word` into a kind and an object name. An unknown kind is assumed to belong to an extension server; a name
/// that ends with `/` then means every object of that kind.
pub fn parse_type_and_name(word: &str, name: Option<&str>) -> (ExplainKind, Option<String>) {
    match ExplainKind::parse(word) {
        Some(kind) => (kind, name.map(str::to_owned)),
        None => (EXTENSION, Some(format!("{word}/{}", name.unwrap_or_default()))),
    }
}

/// The inverse of [`parse_type_and_name`]: the type and name as the user typed them.
pub fn as_typed(kind: ExplainKind, name: Option<&str>) -> (&str, Option<&str>) {
    let apart = name.filter(|_| kind == EXTENSION).and_then(|name| name.split_once('/'));
    apart.map_or((kind.kind(), name), |(word, name)| {
        (word, Some(name).filter(|name| !name.is_empty()))
    })
}

/// Whether the object name `name` matches the query `query`.
pub(super) fn name_matches(query: &str, name: &str) -> bool {
    query == name || query.ends_with('/') && name.starts_with(query)
}

/// Resolves the user's input against `kinds` to the name in the object's key.
pub(super) fn resolve_extension_name(typed: &str, kinds: &[GroupVersionKind]) -> Result<String, String> {
    let (word, name) = typed.split_once('/').unwrap_or((typed, ""));
    let found = kinds.iter().find(|kind| kind_matches(kind, word));
    found
        .map(
            |GroupVersionKind {
                 group,
                 version: _,
                 kind,
             }| format!("{kind}.{group}/{name}"),
        )
        .ok_or_else(|| {
            let ours = ExplainKind::every().map(|kind| kind.kind().to_lowercase());
            let all: Vec<String> = ours.chain(kinds.iter().map(|kind| kind.kind.to_lowercase())).collect();
            let near = similar(&word.to_lowercase(), all.iter().map(String::as_str));
            let near = near
                .first()
                .map(|near| format!("; did you mean {near}?"))
                .unwrap_or_default();
            format!("unknown resource type `{word}`; use one of {}{near}", all.join(", "))
        })
}

/// Whether `word` is the kind or its plural in any case, with or without `.version` and `.group`.
fn kind_matches(kind: &GroupVersionKind, word: &str) -> bool {
    let word = word.to_ascii_lowercase();
    let (bare, place) = word
        .split_once('.')
        .map_or((word.as_str(), None), |(bare, place)| (bare, Some(place)));
    let is_of = |place: &str| place == kind.group || place == format!("{}.{}", kind.version, kind.group);
    (bare == kind.kind.to_ascii_lowercase() || bare == kind.plural()) && place.is_none_or(is_of)
}

/// Whether the input `query` refers to `name` of this kind, or to the whole kind, ignoring the group.
pub fn query_matches(query: &str, kind: &str, name: &str) -> bool {
    let Some((word, query)) = query.split_once('/') else {
        return false;
    };
    let kind = GroupVersionKind {
        kind: kind.to_owned(),
        ..GroupVersionKind::default()
    };
    (query.is_empty() || query == name) && kind_matches(&kind, word.split('.').next().unwrap_or_default())
}

impl ExplainQuery {
    /// Resolves an extension type in the question against the extension servers' `kinds`.
    ///
    /// # Errors
    /// When the type is unknown; the message lists the valid ones.
    pub fn resolve_extension_kind(self, kinds: &[GroupVersionKind]) -> Result<Self, String> {
        if self.kind != EXTENSION {
            return Ok(self);
        }
        let name = resolve_extension_name(&self.key.name, kinds)?;
        Ok(Self {
            key: ObjectKey::new(&self.key.namespace, &name),
            ..self
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds() -> Vec<GroupVersionKind> {
        [
            ("example.com", "WidgetPolicy"),
            ("example.com", "Mark"),
            ("example.org", "Mark"),
        ]
        .map(|(group, kind)| GroupVersionKind {
            group: group.into(),
            version: "v1".into(),
            kind: kind.into(),
        })
        .into()
    }

    #[test]
    fn extension_kinds_resolve_by_kind_plural_group_and_version() {
        for (typed, wanted) in [
            ("widgetpolicy/x", "WidgetPolicy.example.com/x"),
            ("WidgetPolicies/x", "WidgetPolicy.example.com/x"),
            ("widgetpolicies.example.com/x", "WidgetPolicy.example.com/x"),
            ("widgetpolicies.v1.example.com/", "WidgetPolicy.example.com/"),
            ("mark/x", "Mark.example.com/x"),
            ("mark.example.org/x", "Mark.example.org/x"),
            ("Mark.example.org/x", "Mark.example.org/x"),
        ] {
            assert_eq!(
                resolve_extension_name(typed, &kinds()).as_deref(),
                Ok(wanted),
                "{typed}"
            );
        }
        for (typed, meant) in [
            ("pod/x", ""),
            ("mark.example.net/x", "; did you mean mark?"),
            ("marks.v2.example.com/x", "; did you mean mark?"),
            ("wigetpolicy/x", "; did you mean widgetpolicy?"),
            ("htproute/x", "; did you mean httproute?"),
        ] {
            let error = resolve_extension_name(typed, &kinds()).unwrap_err();
            assert!(error.contains("unknown resource type"), "{error}");
            assert_eq!(
                error.rsplit("widgetpolicy, mark, mark").next(),
                Some(meant),
                "{typed}: {error}"
            );
        }
    }

    #[test]
    fn unknown_type_is_queried_as_an_extension_kind_as_typed() {
        let gateway = parse_type_and_name("gtw", Some("edge"));
        assert_eq!(as_typed(gateway.0, gateway.1.as_deref()), ("Gateway", Some("edge")));
        for name in [Some("red"), None] {
            let (kind, of) = parse_type_and_name("marks", name);
            assert_eq!((kind, as_typed(kind, of.as_deref())), (EXTENSION, ("marks", name)));
        }
        assert!(query_matches("marks.example.com/red", "Mark", "red") && !query_matches("marks/red", "Widget", "red"));
        assert!(
            name_matches("Mark.example.com/", "Mark.example.com/red")
                && !name_matches("Mark.example.com/r", "Mark.example.com/red")
        );
    }
}
