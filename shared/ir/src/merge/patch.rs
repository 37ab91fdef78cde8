//! JSON patches: the operations of RFC 6902, extended with JSON paths (RFC 9535), applied one by one.
//!
//! As in Envoy Gateway, an operation with a JSON path is applied at every location the path selects, and `add` creates
//! missing parent objects and lists.

use std::borrow::Cow;
use std::sync::OnceLock;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use json_patch::PatchOperation;
use regex::Regex;
use serde_json::{Map, Value};
use serde_json_path::JsonPath;

pub use super::limits::Allowance;
use crate::patch::{JsonPatchOp, JsonPatchOperation};

/// The reason of every fault found here.
const INVALID: &str = "Invalid";

/// Applies `operations` to a bootstrap or a manifest, in order.
///
/// # Errors
/// The fault of the first operation that fails; `document` must then be discarded. The path begins at its index in
/// `list`.
pub fn apply(document: &mut Value, operations: &[JsonPatchOperation], list: &str) -> Result<(), Diagnostic> {
    let mut allowance = Allowance::OBJECT;
    operations.iter().enumerate().try_for_each(|(index, operation)| {
        apply_one(document, operation, &mut allowance).map_err(|fault| fault.within_item(list, index))
    })
}

/// Applies one operation to `document`, and deducts what it adds from `allowance`.
///
/// # Errors
/// When it fails; `document` must then be discarded. The path begins at the operation.
pub fn apply_one(
    document: &mut Value,
    operation: &JsonPatchOperation,
    allowance: &mut Allowance,
) -> Result<(), Diagnostic> {
    if let Some(fault) = operation.validate() {
        return Err(fault);
    }
    let mut pointers = selected_pointers(document, operation)?;
    if operation.op == JsonPatchOp::Remove {
        // Last first, because removing a list item shifts the later ones.
        pointers.reverse();
    }
    for place in pointers {
        let pointer = joined(&place, operation.path.as_deref().unwrap_or_default());
        let fault = |reason: &dyn std::fmt::Display| {
            let message = format!("{} at \"{pointer:.200}\" failed: {reason}", operation.op.as_str());
            Diagnostic::new(FieldPath::root(), INVALID, message)
        };
        let one = serde_json::from_value::<PatchOperation>(operation_at(operation, &pointer))
            .map_err(|error| fault(&error))?;
        let source = operation.from.as_deref().and_then(|from| document.pointer(from));
        for value in source.into_iter().chain(&operation.value) {
            allowance.charge_value(value, &pointer).map_err(|wrong| fault(&wrong))?;
        }
        if operation.op == JsonPatchOp::Add {
            create_parents(document, &pointer, allowance).map_err(|wrong| fault(&wrong))?;
        }
        json_patch::patch(document, std::slice::from_ref(&one)).map_err(|error| fault(&error.kind))?;
    }
    Ok(())
}

/// The locations that the operation's `path` is relative to, as JSON pointers.
fn selected_pointers(document: &Value, operation: &JsonPatchOperation) -> Result<Vec<String>, Diagnostic> {
    let Some(json_path) = operation.json_path.as_deref().filter(|path| !path.is_empty()) else {
        return Ok(vec![String::new()]);
    };
    let fault = |message: String| Diagnostic::new(FieldPath::field("jsonPath"), INVALID, message);
    let rooted = match json_path.chars().next() {
        Some('$') => json_path.to_owned(),
        Some('.' | '[') => format!("${json_path}"),
        _ => format!("$.{json_path}"),
    };
    if rooted == "$" {
        return Err(fault("`$` selects the whole document; select a part of it".to_owned()));
    }
    let rooted = to_standard_json_path(&rooted);
    super::limits::check_path(&rooted).map_err(fault)?;
    let path =
        JsonPath::parse(&rooted).map_err(|error| fault(format!("{json_path:?} is not a valid JSONPath: {error}")))?;
    let found = path.query_located(document);
    let found: Vec<String> = found.locations().map(|place| place.to_json_pointer()).collect();
    if found.is_empty() {
        let message = format!(
            "{json_path:?} matches nothing; to add a field, select its parent here and set the new field in path"
        );
        return Err(fault(message));
    }
    Ok(found)
}

/// Converts Envoy Gateway's `@.name =~ "a.*"` to the standard `search(@.name, "a.*")`.
fn to_standard_json_path(path: &str) -> Cow<'_, str> {
    static MATCHES: OnceLock<Option<Regex>> = OnceLock::new();
    let matches = MATCHES.get_or_init(|| Regex::new(r#"(@[^\s=~!<>&|()]*)\s*=~\s*("[^"]*"|'[^']*')"#).ok());
    matches.as_ref().map_or(Cow::Borrowed(path), |matches| {
        matches.replace_all(path, "search($1, $2)")
    })
}

/// Appends the relative pointer `below` to `pointer`.
fn joined(pointer: &str, below: &str) -> String {
    if pointer.is_empty() || below.is_empty() {
        return format!("{pointer}{below}");
    }
    format!(
        "{}/{}",
        pointer.trim_end_matches('/'),
        below.strip_prefix('/').unwrap_or(below)
    )
}

/// The operation at one location, in the form of RFC 6902.
fn operation_at(operation: &JsonPatchOperation, pointer: &str) -> Value {
    let JsonPatchOperation {
        op,
        path: _,
        json_path: _,
        from,
        value,
    } = operation;
    let mut fields = Map::new();
    fields.insert("op".to_owned(), Value::from(op.as_str()));
    fields.insert("path".to_owned(), Value::from(pointer));
    fields.extend(
        from.as_ref()
            .map(|from| ("from".to_owned(), Value::from(from.as_str()))),
    );
    fields.extend(value.as_ref().map(|value| ("value".to_owned(), value.clone())));
    Value::Object(fields)
}

/// Creates the missing parents of `pointer`: a list where the next segment is a number or `-`, otherwise an object.
fn create_parents(document: &mut Value, pointer: &str, allowance: &mut Allowance) -> Result<(), String> {
    let steps: Vec<String> = pointer
        .split('/')
        .skip(1)
        .map(|step| step.replace("~1", "/").replace("~0", "~"))
        .collect();
    let mut place = document;
    for (step, next) in steps.iter().zip(steps.iter().skip(1)) {
        let Some(child) = child(place, step) else { break };
        if child.is_null() {
            allowance.charge_empty_values(next.parse().unwrap_or(1).max(1))?;
            *child = match next.parse() {
                Ok(index) => Value::Array(vec![Value::Null; index]),
                Err(_) if next == "-" => Value::Array(Vec::new()),
                Err(_) => Value::Object(Map::new()),
            };
        }
        place = child;
    }
    Ok(())
}

/// The child at `step`, inserted as `null` if it is a missing field or the next list item; `None` if it can't exist.
fn child<'a>(place: &'a mut Value, step: &str) -> Option<&'a mut Value> {
    match place {
        Value::Object(fields) => Some(fields.entry(step).or_insert(Value::Null)),
        Value::Array(items) => {
            let index = if step == "-" { items.len() } else { step.parse().ok()? };
            if index == items.len() {
                items.push(Value::Null);
            }
            items.get_mut(index)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn patched(mut document: Value, operations: Value) -> (Value, Vec<String>) {
        let operations: Vec<JsonPatchOperation> = serde_json::from_value(operations).unwrap();
        let faults = apply(&mut document, &operations, "patches");
        (document, faults.err().iter().map(ToString::to_string).collect())
    }

    #[test]
    fn json_path_patch_applies_at_every_match_and_fails_without_one() {
        let document = json!({ "clusters": [{ "name": "a" }, { "name": "b" }, { "name": "c" }] });
        let operations = json!([{ "op": "add", "jsonPath": "$.clusters[?(@.name != 'b')]", "path": "x", "value": 1 }]);
        let want = json!({ "clusters": [{ "name": "a", "x": 1 }, { "name": "b" }, { "name": "c", "x": 1 }] });
        assert_eq!(patched(document.clone(), operations), (want, vec![]));
        let operations = json!([{ "op": "remove", "jsonPath": "$.clusters[?(@.name =~ '[ab]')]" }]);
        assert_eq!(
            patched(document.clone(), operations).0["clusters"],
            json!([{ "name": "c" }])
        );
        let (_, faults) = patched(document, json!([{ "op": "remove", "jsonPath": "..nope" }]));
        assert!(
            faults
                .iter()
                .all(|fault| fault.starts_with(r#"patches[0].jsonPath: "..nope" matches nothing"#))
                && faults.len() == 1
        );
    }

    #[test]
    fn add_operation_creates_missing_parents() {
        let operations = json!([{ "op": "add", "path": "/a/b~1c/0/d", "value": 1 }]);
        assert_eq!(
            patched(json!({}), operations),
            (json!({ "a": { "b/c": [{ "d": 1 }] } }), vec![])
        );
        let (document, faults) = patched(
            json!({ "a": 1 }),
            json!([{ "op": "add", "path": "/b/c/5", "value": 1 }]),
        );
        assert_eq!(
            (document, faults.len()),
            (json!({ "a": 1, "b": { "c": [null, null, null, null, null, 1] } }), 0)
        );
        let (document, faults) = patched(json!({ "a": 1 }), json!([{ "op": "add", "path": "/a/c", "value": 1 }]));
        assert_eq!((document, faults.len()), (json!({ "a": 1 }), 1));
    }

    #[test]
    fn error_names_the_first_failing_operation() {
        let operations = json!([
            { "op": "add", "path": "/b", "value": 2 },
            { "op": "add", "path": "/b" },
            { "op": "replace", "path": "/nope", "value": 1 },
        ]);
        let (_, faults) = patched(json!({ "a": 1 }), operations);
        assert!(faults[0].starts_with("patches[1].value:"), "{faults:?}");
    }

    #[test]
    fn patch_that_exceeds_size_depth_or_json_path_limits_is_rejected() {
        let add = |path: &str| json!([{ "op": "add", "path": path, "value": 1 }]);
        let remove = |path: &str| json!([{ "op": "remove", "jsonPath": path }]);
        let doubling = (0..40).map(|at| json!({ "op": "copy", "from": "/a", "path": format!("/a/x{at}") }));
        let sinking = (0..200).map(|_| json!({ "op": "copy", "from": "/a", "path": "/a/x" }));
        for (operations, wanted) in [
            (add("/x/99999999999"), "exceed the size limit"),
            (doubling.collect(), "exceed the size limit"),
            (sinking.collect(), "levels deep"),
            (add(&"/x".repeat(100_000)), "levels deep"),
            (remove(&format!("{}.a{}", "[?@".repeat(30), "]".repeat(30))), "brackets"),
            (remove(&"[*,*,*,*]".repeat(12)), "alternatives"),
            (remove("..*..*..*"), "`..`"),
            (remove("[?$[?$[?$.a]]]"), "`$`"),
            (remove(r"[?@.name == '\'$((((((((......']"), "matches nothing"),
        ] {
            let (_, faults) = patched(json!({ "a": {} }), operations);
            assert!(faults[0].contains(wanted), "{faults:?}, not {wanted}");
        }
    }
}
