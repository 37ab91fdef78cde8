//! Evaluates a JSON path that selects routes, virtual hosts or filter chains by name, such as
//! `..routes[?(@.name == 'a')].route`. It only reads names.
//!
//! For each patch, the library would visit every value of the resource, and compile a regular expression for every name.

use std::sync::LazyLock;

use gateway_api::diagnostic::Diagnostic;
use gateway_ir::merge::patch::matching_pointers;
use gateway_ir::patch::{JsonPatchOp, JsonPatchOperation};
use regex::Regex;
use serde_json::Value;

use super::name_index::NameIndex;
use super::parts::{LongList, long_lists};
use crate::table::ResourceType;

/// The longest path that is evaluated here. It is within the limits of any JSON path.
const MAX_PATH_BYTES: usize = 1024;

/// A list, a filter, and plain steps below its matches.
const PATH: &str = r"(?x)^
    (?: (?<descent>\$?\.\.) | \$?\. | )
    (?<list>[a-z_]+ (?:\[\*\]\.[a-z_]+)?)
    \[\? (?<filter>.+?) \]
    (?<rest> (?: \.[A-Za-z_][A-Za-z0-9_]* | \[(?:0|[1-9][0-9]{0,5}|\*)\] )* )
    $";

/// A filter that compares the name with a text that has no escapes.
const FILTER: &str = r#"(?x)^
    (?: @\.name \x20? (?<operator>==|=~) | (?<function>match|search) \(@\.name, ) \x20?
    (?<text> '[\x20-~&&[^'"\\]]*' | "[\x20-~&&[^'"\\]]*" )
    (?<end>\)?)
    $"#;

/// A JSON path that begins by selecting the items of a long list by name.
struct Selection<'p> {
    /// The lists that lead to the items, the outermost first.
    lists: &'static [LongList],
    /// Whether it searches for the list at any depth.
    is_descent: bool,
    name: NameTest<'p>,
    /// The path below each item.
    rest: &'p str,
}

enum NameTest<'p> {
    Equals(&'p str),
    Matches(Regex),
}

/// Like [`matching_pointers`], for the `json` of a resource of this `kind`. With `has_nested_lists`, `..` may find other
/// lists than its long ones. The `name_index` of `json` is made if it is needed.
pub(super) fn pointers(
    kind: ResourceType,
    json: &Value,
    has_nested_lists: bool,
    name_index: &mut Option<NameIndex>,
    operation: &JsonPatchOperation,
) -> Result<Vec<String>, Diagnostic> {
    let selection = match Selection::parse(kind, operation.json_path.as_deref().unwrap_or_default()) {
        Some(selection) if !selection.is_descent || !has_nested_lists => selection,
        _ => return matching_pointers(json, operation),
    };

    let mut items = match selection.name {
        NameTest::Equals(name) => {
            let index = name_index.get_or_insert_with(|| NameIndex::of(kind, json));
            let positions = index.positions(name).iter().copied();
            selection.name.paths_at(json, selection.lists, positions)
        }
        NameTest::Matches(_) => selection.name.paths_in(json, selection.lists),
    };
    if operation.op == JsonPatchOp::Remove {
        items.reverse();
    }
    let mut at_item = operation.clone();
    let mut pointers = Vec::new();
    for item in items {
        at_item.json_path = Some(format!("${item}{}", selection.rest));
        pointers.extend(matching_pointers(json, &at_item)?);
    }
    Ok(pointers)
}

/// Whether `json` has a field that is named like a long list of `kind`, and is none of its `own` long lists.
pub(super) fn has_nested_lists(kind: ResourceType, json: &Value, own: &[LongList]) -> bool {
    match json {
        Value::Object(fields) => fields.iter().any(|(name, value)| match own.split_first() {
            Some((list, inner)) if name == list.field => has_nested_lists(kind, value, inner),
            _ => long_lists(kind).iter().any(|list| name == list.field) || has_nested_lists(kind, value, &[]),
        }),
        Value::Array(items) => items.iter().any(|item| has_nested_lists(kind, item, own)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

impl<'p> Selection<'p> {
    /// `None` if `path` has another form.
    fn parse(kind: ResourceType, path: &'p str) -> Option<Self> {
        static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(PATH).ok());
        if path.len() > MAX_PATH_BYTES {
            return None;
        }
        let found = PATTERN.as_ref()?.captures(path)?;
        let is_descent = found.name("descent").is_some();

        let written: Vec<&str> = found.name("list")?.as_str().split("[*].").collect();
        let all = long_lists(kind);
        let depth = all.iter().position(|list| written.last() == Some(&list.field))?;
        let lists = all.get(..=depth)?;
        let fields: Vec<&str> = lists.iter().map(|list| list.field).collect();
        let leads_to_list = fields == written || (is_descent && fields.ends_with(&written));
        if !leads_to_list {
            return None;
        }

        Some(Self {
            lists,
            is_descent,
            name: NameTest::parse(found.name("filter")?.as_str())?,
            rest: found.name("rest")?.as_str(),
        })
    }
}

impl<'p> NameTest<'p> {
    fn parse(filter: &'p str) -> Option<Self> {
        static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(FILTER).ok());
        let in_parentheses = filter.strip_prefix('(').and_then(|inner| inner.strip_suffix(')'));
        let found = PATTERN.as_ref()?.captures(in_parentheses.unwrap_or(filter))?;
        let test = found.name("operator").or(found.name("function"))?.as_str();
        let text = found.name("text")?.as_str().trim_matches(['\'', '"']);

        // These are the library's patterns. It finds no match for an invalid one.
        let pattern = match (test, found.name("end")?.as_str()) {
            ("==", "") => return Some(Self::Equals(text)),
            ("=~", "") | ("search", ")") => format!("(?R)({text})"),
            ("match", ")") => format!("(?R)^({text})$"),
            _ => return None,
        };
        Regex::new(&pattern).ok().map(Self::Matches)
    }

    /// The JSON path below `message` of each item of the last of `lists` whose name passes.
    fn paths_in(&self, message: &Value, lists: &[LongList]) -> Vec<String> {
        match lists.first() {
            Some(list) => self.paths_at(message, lists, 0..list.items_in(message).len()),
            None if self.passes(message) => vec![String::new()],
            None => Vec::new(),
        }
    }

    /// Like [`Self::paths_in`], for these `positions` in the first of `lists`.
    fn paths_at(&self, message: &Value, lists: &[LongList], positions: impl Iterator<Item = usize>) -> Vec<String> {
        let mut paths = Vec::new();
        let Some((list, inner_lists)) = lists.split_first() else {
            return paths;
        };
        let items = list.items_in(message);
        for position in positions {
            let Some(item) = items.get(position) else { continue };
            for inner in self.paths_in(item, inner_lists) {
                paths.push(format!(".{}[{position}]{inner}", list.field));
            }
        }
        paths
    }

    fn passes(&self, item: &Value) -> bool {
        let Some(name) = item.get("name").and_then(Value::as_str) else {
            return false;
        };
        match self {
            Self::Equals(wanted) => name == *wanted,
            Self::Matches(pattern) => pattern.is_match(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    const KIND: ResourceType = ResourceType::Route;

    #[test]
    fn selection_by_name_gives_the_pointers_and_errors_of_the_library() {
        let json = json!({"virtual_hosts": [
            {"name": "a", "routes": [{"name": "a0", "route": {"hash_policy": [{}, {}]}}, {}, {"name": "b0"}]},
            {"name": "a0"},
            {"name": "b", "routes": [{"name": "b0", "route": {"hash_policy": [{}]}}, {"name": "xa0"}]},
        ]});
        assert!(!has_nested_lists(KIND, &json, long_lists(KIND)));
        let by_name = [
            "..routes[?(@.name=='a0')]",
            "$..routes[?@.name == \"b0\"].route",
            "..routes[?(@.name=~\"a0\")]",
            "..routes[?match(@.name, '[ab]0')].route.hash_policy[*]",
            "..virtual_hosts[*].routes[?(search(@.name,'^.0'))].route.hash_policy[1]",
            "virtual_hosts[?(@.name == 'a0')]",
            "$.virtual_hosts[?(@.name == 'b')].routes[0]",
            ".virtual_hosts[*].routes[?(@.name == 'b0')]",
            "..routes[?(@.name == 'missing')]",
            "..routes[?(@.name == 'a0')].missing",
        ];
        let others = [
            "$.routes[?(@.name == 'a0')]",
            "$virtual_hosts[?(@.name == 'a')]",
            "..routes[*].routes[?(@.name == 'a0')]",
            "..routes[?(@.name == 'a0' || @.name == 'b0')]",
            "..routes[?(@.name == 'a0'))]",
            "..routes[?match(@.name, 'a0']",
            "..routes[?(@.name =~ '(')]",
            "..routes[?(@.name == 'a\\u0030')]",
            "..routes[?(@.name == 'a0')]..hash_policy",
        ];
        for path in by_name.into_iter().chain(others) {
            let is_by_name = Selection::parse(KIND, path).is_some();
            assert_eq!(is_by_name, by_name.contains(&path), "{path}");
            for operation in [
                json!({"op": "remove", "jsonPath": path}),
                json!({"op": "add", "jsonPath": path, "path": "field", "value": 1}),
            ] {
                let operation: JsonPatchOperation = reading::read(&operation).unwrap();
                let expected = matching_pointers(&json, &operation);
                assert_eq!(pointers(KIND, &json, false, &mut None, &operation), expected, "{path}");
            }
        }
    }
}
