//! Bodies of responses that the proxy generates itself: inline, or in a ConfigMap in the referrer's namespace.

use gateway_api::backend_traffic_policy::response_override::{CustomResponseBody, ResponseValueType};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::kubernetes::config_map::ConfigMap;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::serialization::bytes::Bytes;
use gateway_ir::values::substitution_format::check_body_format;

use crate::engine::view::TrackedResources;

/// The key of a ConfigMap that holds a body.
const KEY: &str = "response.body";

/// The body, if any. A ConfigMap holds it under `response.body`, or else under its first key. `namespace` is the
/// referrer's.
///
/// # Errors
/// With this `reason`, when the ConfigMap is missing or empty, or when the body isn't a valid format string: Envoy
/// substitutes command operators such as `%RESPONSE_CODE%`. The path is relative to the body.
pub(super) fn response_body(
    view: &TrackedResources<'_>,
    namespace: &str,
    body: &CustomResponseBody,
    reason: &'static str,
) -> Result<Option<Bytes>, Diagnostic> {
    let CustomResponseBody {
        r#type,
        inline,
        value_ref,
    } = body;
    let readable = |body: &[u8]| check_body_format(&String::from_utf8_lossy(body));
    let reference = match (r#type, value_ref) {
        (Some(ResponseValueType::ValueRef), Some(reference)) => reference,
        _ => {
            let Some(text) = inline else { return Ok(None) };
            let body = text.clone().into_bytes();
            let unreadable = |fault| Diagnostic::new(FieldPath::field("inline"), reason, format!("the body {fault}"));
            return readable(&body).map(|()| Some(Bytes::from(body))).map_err(unreadable);
        }
    };
    let key = ObjectKey::new(namespace, &reference.name);
    let fault = |message: String| Diagnostic::new(FieldPath::field("name").within("valueRef"), reason, message);
    let Some(map) = view.config_map(&key) else {
        return Err(fault(format!("there is no ConfigMap {key} for the response body")));
    };
    let in_map = |message| fault(message).with_origin(ConfigMap::KIND, &key, FieldPath::root());
    let body = map
        .data
        .get(KEY)
        .or_else(|| map.data.values().next())
        .map(|text| text.clone().into_bytes())
        .or_else(|| map.binary_data.values().next().map(|bytes| bytes.0.clone()))
        .ok_or_else(|| in_map(format!("ConfigMap {key} is empty: put the body under the key {KEY}")))?;
    readable(&body).map_err(|fault| in_map(format!("the body in ConfigMap {key} {fault}")))?;
    Ok(Some(Bytes::from(body)))
}
