//! The headers that a filter or a ClientTrafficPolicy writes, as its manifest has them.

use serde_json::Value;

use crate::facts::items_at;

/// One header that is added or set.
pub(crate) struct WrittenHeader<'m> {
    /// The path of its value.
    pub(crate) path: String,
    pub(crate) name: &'m str,
    pub(crate) value: &'m str,
}

/// The headers that `modifier`, the field at `path`, writes.
pub(crate) fn written_headers<'m>(modifier: &'m Value, path: &str) -> Vec<WrittenHeader<'m>> {
    let mut headers = Vec::new();
    for list in ["mutations", "set", "add", "addIfAbsent"] {
        for (index, entry) in items_at(modifier, list).iter().enumerate() {
            let (header, field) = match entry.pointer("/write/header") {
                Some(header) => (header, "write.header.value"),
                None => (entry, "value"),
            };
            if let (Some(Value::String(name)), Some(Value::String(value))) = (header.get("name"), header.get("value")) {
                headers.push(WrittenHeader {
                    path: format!("{path}.{list}[{index}].{field}"),
                    name,
                    value,
                });
            }
        }
    }
    headers
}
