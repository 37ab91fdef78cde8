//! A text that passes the limits on YAML is cheap to parse. Its size is within the limits, and deep nesting
//! never reaches the parser.

#![no_main]

use gateway_documents::yaml;
use gateway_fuzz::sometimes_enlarged;
use serde::Deserialize as _;
use serde_yaml::Value;

/// The character that stands for more brackets than may be nested.
const DEEP: char = '§';

/// The number of values in `value`, and the bytes of its strings.
fn size(value: &Value) -> (usize, usize) {
    let add = |sum: (usize, usize), value| {
        let (values, bytes) = size(value);
        (sum.0 + values, sum.1 + bytes)
    };
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => (1, 0),
        Value::String(text) => (1, text.len()),
        Value::Sequence(items) => items.iter().fold((1, 0), add),
        Value::Mapping(fields) => fields.iter().flat_map(|(key, value)| [key, value]).fold((1, 0), add),
        Value::Tagged(tagged) => size(&tagged.value),
    }
}

libfuzzer_sys::fuzz_target!(|input: &str| {
    if let Ok(value) = yaml::embedded::<Value>(&sometimes_enlarged(input, 5000)) {
        let (values, bytes) = size(&value);
        assert!(
            values <= 200_000 && bytes <= 4 << 20,
            "{values} values and {bytes} bytes passed the limits"
        );
    }
    if !input.contains(DEEP) {
        return;
    }
    // The depth is only checked in a text with thousands of brackets. Most are in a comment, where they cost little.
    let text = format!(
        "{}\n#{}",
        input.replacen(DEEP, &format!("{}\n", "[".repeat(200)), 1),
        "[".repeat(2000)
    );
    let Ok(mut documents) = yaml::documents(&text) else {
        return;
    };
    if let Some(error) = documents.find_map(|document| Value::deserialize(document).err()) {
        assert!(
            !error.to_string().starts_with("recursion limit exceeded"),
            "deep nesting reached the parser"
        );
    }
});
