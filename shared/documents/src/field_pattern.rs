//! Finds the fields of a JSON document by a path without list indexes.

use serde_json::Value;

/// The paths of the fields of `document` that are set and match `pattern`. `rules.cost` matches `rules[0].cost` and
/// `rules[1].cost`. A field that is `null` or `false` isn't set.
pub fn set_fields(document: &Value, pattern: &str) -> Vec<String> {
    let mut found = Vec::new();
    collect(document, &pattern.split('.').collect::<Vec<_>>(), "", &mut found);
    found
}

fn collect(value: &Value, pattern: &[&str], path: &str, found: &mut Vec<String>) {
    match (value, pattern) {
        (Value::Null | Value::Bool(false), _) => {}
        (_, []) => found.push(path.trim_start_matches('.').to_owned()),
        (Value::Array(items), _) => {
            for (index, item) in items.iter().enumerate() {
                collect(item, pattern, &format!("{path}[{index}]"), found);
            }
        }
        (_, [name, rest @ ..]) => {
            if let Some(field) = value.get(*name) {
                collect(field, rest, &format!("{path}.{name}"), found);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pattern_matches_set_fields_in_every_list_item() {
        let document = json!({"rules": [{"cost": 1}, {}, {"cost": false}, {"cost": null}, {"cost": [2]}]});
        assert_eq!(set_fields(&document, "rules.cost"), ["rules[0].cost", "rules[4].cost"]);
        assert_eq!(set_fields(&document, "rules"), ["rules"]);
        assert_eq!(set_fields(&document, "rules.cost.unit"), [""; 0]);
    }
}
