//! One JSON patch operation.

use serde_json::Value;

/// One JSON Patch operation (RFC 6902), extended with JSONPath.
#[apply(crd_struct!)]
pub struct JsonPatchOperation {
    /// The operation: `add` inserts `value`, `replace` overwrites the target with it, `remove` deletes the target, and
    /// `move` and `copy` take the value at `from`. `test` changes nothing, and reports an error if the target differs
    /// from `value`.
    #[schemars(extend("enum" = ["add", "remove", "replace", "move", "copy", "test"]))]
    pub op: String,
    /// The target, as a JSON pointer such as `/filters/0/name`. Escape a `/` in a name as `~1`. With `jsonPath`, it is
    /// relative to each match.
    pub path: Option<String>,
    /// The targets, as a JSONPath such as `$.filters[?(@.name == 'a')]`. It must match something: to add a new field,
    /// select its parent here and name the field in `path`.
    pub json_path: Option<String>,
    /// Where `move` and `copy` take the value from, as a JSON pointer. Not for other operations.
    pub from: Option<String>,
    /// The value for `add`, `replace` and `test`. Not for other operations.
    pub value: Option<Value>,
}
