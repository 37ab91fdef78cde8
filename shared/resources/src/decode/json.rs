//! Decodes the JSON of one object, as returned by an API server, into a typed object.
//!
//! The API server has validated it against a schema, so nothing is corrected here: any mismatch is a fault.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Object;
use gateway_api::kubernetes::secret::Secret;
use gateway_api::raw_object::{Document, RawKind, RawObject};
use gateway_api::unknown_fields::UnknownFields;
use gateway_documents::reading::{ReadError, read, read_with_unknown_fields};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::typed::{reword_serde_error, with_values};

/// Why an object can't be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectDecodeError {
    /// The field at fault, such as `spec.rules[1].matches[0]`; empty for the object as a whole.
    pub path: String,
    /// What is wrong with it.
    pub message: String,
}

/// Generates the decoder for objects from an API server.
macro_rules! reader {
    (built { $($kind:ident: $($type:ident)::+ => $table:ident, $names:expr;)+ }
     raw { $($raw:ident: $($checked:ident)::+, $raw_names:expr;)+ }) => {
        /// Reads one object of `kind`. `apiVersion` and `kind` are optional and ignored, except in objects for
        /// extension servers.
        ///
        /// # Errors
        /// When a field is missing or its value doesn't fit its type. Messages never quote values of a Secret.
        pub fn object(kind: ObjectKind, value: &Value) -> Result<AnyObject, ObjectDecodeError> {
            let object = match kind {
                $(ObjectKind::$kind => with_unknown_fields::<gateway_api::$($type)::+>(kind, value),)+
                $(ObjectKind::$raw => {
                    read::<Document>(value).map(|document| document.into_object(RawKind::$raw).into())
                })+
                ObjectKind::Extension => {
                    let object = RawObject::for_extension(value.clone()).ok_or_else(|| ObjectDecodeError {
                        path: "apiVersion".to_owned(),
                        message: "the object has no kind".to_owned(),
                    })?;
                    Ok(object.into())
                }
            };
            object.map_err(|misfit| decode_error(&misfit, kind.names().kind))
        }
    };
}
gateway_api::with_kinds!(reader);

/// Reads a `T` of `kind`, and records the fields that it doesn't have.
fn with_unknown_fields<T: DeserializeOwned + Into<AnyObject>>(
    kind: ObjectKind,
    value: &Value,
) -> Result<AnyObject, ReadError> {
    if !UnknownFields::are_tracked(kind) {
        return read::<T>(value).map(Into::into);
    }
    let (object, unknown) = read_with_unknown_fields::<T>(value);
    Ok(object?.into().with_unknown_fields(with_values(value, &unknown)))
}

/// What is wrong with an object that can't be read.
fn decode_error(error: &ReadError, kind: &str) -> ObjectDecodeError {
    let path = error.path().to_string();
    let mut message = reword_serde_error(error.message());
    without_values(kind, &path, &mut message);
    ObjectDecodeError { path, message }
}

/// Replaces a message about a Secret's values with one that doesn't quote them.
pub(super) fn without_values(kind: &str, path: &str, message: &mut String) {
    if kind == Secret::KIND && (path.starts_with("data") || path.starts_with("stringData")) {
        "must be a string: base64 under data, plain under stringData".clone_into(message);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn decode_error_has_field_path_and_expected_type() {
        let route = json!({
            "apiVersion": "gateway.networking.k8s.io/v1",
            "kind": "HTTPRoute",
            "metadata": {"namespace": "shop", "name": "cart"},
            "spec": {"rules": [{}, {"backendRefs": [{"name": "cart", "port": "eighty"}]}]},
        });
        let ObjectDecodeError { path, message } = object(ObjectKind::HttpRoute, &route).unwrap_err();
        assert_eq!(path, "spec.rules[1].backendRefs[0].port");
        assert!(
            message.starts_with("must be an integer in the allowed range, not"),
            "{message}"
        );
    }

    #[test]
    fn valid_route_decodes_with_key_and_spec() {
        let route = json!({"metadata": {"namespace": "shop", "name": "cart"}, "spec": {"hostnames": ["a.example"]}});
        let object = object(ObjectKind::HttpRoute, &route).unwrap();
        assert_eq!(object.key().to_string(), "shop/cart");
        let AnyObject::HttpRoute(route) = object else {
            panic!("another kind")
        };
        assert_eq!(route.spec.hostnames, ["a.example"]);
    }

    #[test]
    fn decode_error_does_not_quote_secret_values() {
        let secret = json!({"metadata": {"name": "s"}, "data": {"password": 12_345}});
        let ObjectDecodeError { path, message } = object(ObjectKind::Secret, &secret).unwrap_err();
        assert_eq!(path, "data.password");
        assert!(!message.contains("12345"), "{message}");
    }
}
