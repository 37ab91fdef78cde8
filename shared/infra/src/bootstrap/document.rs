//! A JSON builder, and helpers shared by several parts of the bootstrap.

use serde_json::{Value, json};

/// A JSON object under construction, in the order of its fields.
#[derive(Default)]
pub(super) struct JsonObject(serde_json::Map<String, Value>);

impl JsonObject {
    /// Sets a field.
    pub(super) fn set(&mut self, name: &str, value: Value) {
        self.0.insert(name.to_owned(), value);
    }

    /// Sets a field if there is a value.
    pub(super) fn set_some(&mut self, name: &str, value: Option<Value>) {
        if let Some(value) = value {
            self.set(name, value);
        }
    }
}

impl From<JsonObject> for Value {
    fn from(document: JsonObject) -> Self {
        Self::Object(document.0)
    }
}

/// An address with a port.
pub(super) fn socket_address(address: &str, port: u32) -> Value {
    json!({ "socket_address": { "address": address, "port_value": port } })
}

/// Protocol options of an HTTP/2 cluster.
pub(super) fn http2(options: Value, filters: Option<Value>) -> Value {
    let mut protocol = JsonObject::default();
    protocol.set(
        "@type",
        json!("type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions"),
    );
    protocol.set("explicit_http_config", json!({ "http2_protocol_options": options }));
    protocol.set_some("http_filters", filters);
    json!({ "envoy.extensions.upstreams.http.v3.HttpProtocolOptions": Value::from(protocol) })
}
