//! Every XdsIR and InfraIR of the corpus survives decoding and encoding.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::duration::Duration;
use gateway_documents::field_path::FieldPath;
use gateway_documents::reading::{ReadError, ReadErrorKind, read_with_unknown_fields};
use gateway_ir::infra::Infra;
use gateway_ir::xds::Xds;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_yaml::Value;

use crate::reference;

/// The documents named `file` in the cases of `kind`, except inputs that their case expects to be rejected.
fn documents(kind: &str, file: &str) -> Vec<(String, Value)> {
    let mut documents = Vec::new();
    for case in fs::read_dir(reference::folder(kind)).expect("the cases can be listed") {
        let case = case.expect("the cases can be listed");
        if file == "in.yaml" && is_refused(&case.path().join("want.yaml")) {
            continue;
        }
        let name = format!("{kind}/{}", case.file_name().to_string_lossy());
        let text = fs::read_to_string(case.path().join(file)).unwrap_or_else(|error| panic!("{name}/{file}: {error}"));
        let document: Value = serde_yaml::from_str(&text).unwrap_or_else(|error| panic!("{name}/{file}: {error}"));
        documents.push((name, document));
    }
    documents.sort_by(|a, b| a.0.cmp(&b.0));
    documents
}

/// Whether the case is about an input that is refused.
fn is_refused(want: &Path) -> bool {
    fs::read_to_string(want).is_ok_and(|text| text.starts_with("error: true"))
}

/// Null, false, the empty string and empty collections count as absent; durations compare by value, numbers as they are
/// written, bytes as base64, and names of fields without their case.
fn canonical(value: &Value) -> Option<Value> {
    match value {
        Value::Null | Value::Bool(false) => None,
        Value::String(text) if text.is_empty() => None,
        Value::String(text) => Some(match text.parse::<Duration>() {
            Ok(duration) => Value::String(duration.to_string()),
            Err(_) => value.clone(),
        }),
        Value::Number(number) => number.as_f64().map(|number| Value::String(number.to_string())),
        Value::Sequence(items) if items.is_empty() => None,
        Value::Sequence(items) if let Some(bytes) = bytes(items) => Some(Value::String(STANDARD.encode(bytes))),
        Value::Sequence(items) => Some(Value::Sequence(
            items
                .iter()
                .map(|item| canonical(item).unwrap_or(Value::Null))
                .collect(),
        )),
        Value::Mapping(fields) => {
            let fields: serde_yaml::Mapping = fields
                .iter()
                .filter_map(|(key, value)| Some((key.as_str()?.to_lowercase().into(), canonical(value)?)))
                .collect();
            (!fields.is_empty()).then_some(Value::Mapping(fields))
        }
        Value::Bool(true) | Value::Tagged(_) => Some(value.clone()),
    }
}

/// The items, when they are bytes.
fn bytes(items: &[Value]) -> Option<Vec<u8>> {
    items.iter().map(|item| u8::try_from(item.as_u64()?).ok()).collect()
}

/// Whether `got` is equivalent to an absent value: a zero, or the implied kind of an object.
fn is_implied(path: &str, got: &Value) -> bool {
    match got {
        Value::String(text) => text == "0" || path.ends_with(".config.apiversion") || path.ends_with(".config.kind"),
        Value::Mapping(fields) => fields.iter().all(|(key, value)| {
            let path = format!("{path}.{}", key.as_str().unwrap_or("?"));
            is_implied(&path, value)
        }),
        _ => false,
    }
}

/// Where two documents differ first.
fn difference(path: &str, want: Option<&Value>, got: Option<&Value>) -> Option<String> {
    match (want, got) {
        (Some(Value::Mapping(want)), Some(Value::Mapping(got))) => {
            let keys = want.keys().chain(got.keys().filter(|key| !want.contains_key(*key)));
            keys.filter_map(|key| {
                let path = format!("{path}.{}", key.as_str().unwrap_or("?"));
                difference(&path, want.get(key), got.get(key))
            })
            .next()
        }
        (Some(Value::Sequence(want)), Some(Value::Sequence(got))) if want.len() == got.len() => want
            .iter()
            .zip(got)
            .enumerate()
            .find_map(|(index, (want, got))| difference(&format!("{path}[{index}]"), Some(want), Some(got))),
        (want, got) if want == got => None,
        (None | Some(Value::Null), Some(got)) if is_implied(path, got) => None,
        (want, got) => Some(format!("{path}: {want:?} became {got:?}")),
    }
}

/// The document without null fields; an empty document is an empty object.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Null => Value::Mapping(serde_yaml::Mapping::new()),
        Value::Sequence(items) => Value::Sequence(items.iter().map(without_nulls).collect()),
        Value::Mapping(fields) => {
            let fields = fields.iter().filter(|(_, value)| !value.is_null());
            Value::Mapping(fields.map(|(key, value)| (key.clone(), without_nulls(value))).collect())
        }
        _ => value.clone(),
    }
}

/// The decoded value and its unknown fields. As in YAML, a string field may hold a number without quotes.
fn decode<T: DeserializeOwned>(mut json: serde_json::Value) -> (Result<T, ReadError>, Vec<FieldPath>) {
    loop {
        let (decoded, unknown) = read_with_unknown_fields(&json);
        if let Err(error) = &decoded
            && error.kind() == ReadErrorKind::ExpectedString
            && let Some(field) = error.path().get_mut(&mut json)
            && field.is_number()
        {
            *field = field.to_string().into();
        } else {
            return (decoded, unknown);
        }
    }
}

/// What goes wrong when `document` is decoded as `T` and encoded again.
fn round_trip_error<T: Serialize + DeserializeOwned>(document: &Value) -> Option<String> {
    let json = match serde_json::to_value(without_nulls(document)) {
        Ok(json) => json,
        Err(error) => return Some(format!("not JSON: {error}")),
    };
    let (decoded, unknown) = decode::<T>(json);
    let decoded = match decoded {
        Ok(decoded) => decoded,
        Err(error) => return Some(format!("not decoded: {error}")),
    };
    let mut unknown: Vec<String> = unknown.iter().map(ToString::to_string).collect();
    unknown.retain(|path| !path.ends_with(".config.apiVersion") && !path.ends_with(".config.kind"));
    if !unknown.is_empty() {
        return Some(format!("unknown fields: {}", unknown.join(", ")));
    }
    let text = match serde_json::to_string(&decoded) {
        Ok(text) => text,
        Err(error) => return Some(format!("not encoded: {error}")),
    };
    let again: Value = match serde_yaml::from_str(&text) {
        Ok(again) => again,
        Err(error) => return Some(format!("encoded, not YAML: {error}")),
    };
    difference("", canonical(document).as_ref(), canonical(&again).as_ref())
}

/// Documents with a value that Envoy rejects, or with a misspelled field, each with its error.
const REFUSED: &[(&str, &str)] = &[
    ("xds/backend-tls-settings", "duplicate field `caCertificate`"),
    (
        "xds/client-ip-detection",
        "unknown fields: http[3].clientIPDetection.xForwardedFor.trustedCidrs",
    ),
    ("xds/cors", "there is nothing to repeat before a repetition"),
    ("xds/tcproute-mtls", "duplicate field `caCertificate`"),
];

/// Decodes and encodes each document and fails with all that went wrong.
fn assert_round_trips<T: Serialize + DeserializeOwned>(documents: &[(String, Value)]) {
    assert!(!documents.is_empty(), "the corpus holds none of these documents");
    let faults: Vec<String> = documents
        .iter()
        .filter_map(|(name, document)| {
            let fault = round_trip_error::<T>(document);
            match REFUSED.iter().find(|(refused, _)| refused == name) {
                Some((_, why)) if fault.as_ref().is_some_and(|fault| fault.contains(why)) => None,
                Some((_, why)) => Some(format!("{name}: should be refused with {why:?}, not {fault:?}")),
                None => fault.map(|fault| format!("{name}{fault}")),
            }
        })
        .collect();
    assert!(
        faults.is_empty(),
        "{} of {} documents:\n{}",
        faults.len(),
        documents.len(),
        faults.join("\n")
    );
}

/// The members of the map `field` of the documents.
fn members(documents: Vec<(String, Value)>, field: &str) -> Vec<(String, Value)> {
    let mut values = Vec::new();
    for (name, document) in documents {
        for (key, value) in document.get(field).and_then(Value::as_mapping).into_iter().flatten() {
            values.push((format!("{name} {}", key.as_str().unwrap_or("?")), value.clone()));
        }
    }
    values
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_xds_inputs_survive_a_round_trip() {
    assert_round_trips::<Xds>(&documents("xds", "in.yaml"));
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_infra_inputs_survive_a_round_trip() {
    assert_round_trips::<Infra>(&members(documents("infra", "in.yaml"), "infraIR"));
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_xds_ir_outputs_survive_a_round_trip() {
    assert_round_trips::<Xds>(&members(documents("translate", "want.yaml"), "xdsIR"));
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_infra_ir_outputs_survive_a_round_trip() {
    assert_round_trips::<Infra>(&members(documents("translate", "want.yaml"), "infraIR"));
}
