//! Deserializes a JSON value into a type, reporting the path of the field that doesn't fit.
//!
//! Decode manifests with this deserializer: serde's code for a type is instantiated once per deserializer, and there are
//! hundreds of types.

use std::cell::RefCell;
use std::fmt;

use serde::de::value::{BorrowedStrDeserializer, MapAccessDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, Expected, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::forward_to_deserialize_any;
use serde_json::{Map, Value};

use crate::field_path::{Cursor, FieldPath};

/// A deserialization error.
#[derive(Debug)]
pub struct ReadError(Box<ReadErrorDetails>);

#[derive(Debug)]
struct ReadErrorDetails {
    kind: ReadErrorKind,
    message: String,
    /// The path of the field; `None` until a caller that knows it sets it.
    path: Option<FieldPath>,
}

/// The cause of a [`ReadError`], for callers that can correct it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadErrorKind {
    /// The field takes a string, but has a value of another type.
    ExpectedString,
    /// The mapping lacks this required field.
    MissingField(&'static str),
    /// Any other cause.
    Other,
}

impl ReadError {
    fn new(kind: ReadErrorKind, message: String) -> Self {
        Self(Box::new(ReadErrorDetails {
            kind,
            message,
            path: None,
        }))
    }

    /// The cause.
    pub fn kind(&self) -> ReadErrorKind {
        self.0.kind
    }

    /// serde's error message.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The path of the invalid field.
    pub fn path(&self) -> FieldPath {
        self.0.path.clone().unwrap_or_default()
    }

    #[cold]
    fn at(mut self, cursor: Cursor<'_>) -> Self {
        self.0.path.get_or_insert_with(|| cursor.path());
        self
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path();
        if path.is_root() {
            f.write_str(self.message())
        } else {
            write!(f, "{path}: {}", self.message())
        }
    }
}

impl std::error::Error for ReadError {}

impl serde::de::Error for ReadError {
    #[cold]
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(ReadErrorKind::Other, message.to_string())
    }

    #[cold]
    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        // serde identifies the expected type only by its description.
        let expected = expected.to_string();
        let kind = if expected.starts_with("a string") {
            ReadErrorKind::ExpectedString
        } else {
            ReadErrorKind::Other
        };
        match found {
            Unexpected::Unit => Self::new(kind, format!("invalid type: null, expected {expected}")),
            _ => Self::new(kind, format!("invalid type: {found}, expected {expected}")),
        }
    }

    #[cold]
    fn missing_field(field: &'static str) -> Self {
        Self::new(ReadErrorKind::MissingField(field), format!("missing field `{field}`"))
    }
}

/// Deserializes a `T`, ignoring unknown fields.
///
/// # Errors
/// When a field is missing or has a value that doesn't fit its type.
pub fn read<T: DeserializeOwned>(value: &Value) -> Result<T, ReadError> {
    T::deserialize(ValueDeserializer {
        value,
        cursor: Cursor::Root,
        unknown: None,
    })
}

/// Deserializes a `T`, and also returns the paths of unknown fields.
pub fn read_with_unknown_fields<T: DeserializeOwned>(value: &Value) -> (Result<T, ReadError>, Vec<FieldPath>) {
    let unknown = RefCell::default();
    let result = T::deserialize(ValueDeserializer {
        value,
        cursor: Cursor::Root,
        unknown: Some(&unknown),
    });
    (result, unknown.into_inner())
}

/// The names of the fields of the struct `T`, as they are written in manifests. Empty for other types.
pub fn field_names<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut names: &[&str] = &[];
    drop(T::deserialize(FieldNameRecorder(&mut names)));
    names
}

/// A deserializer that records which fields a struct asks for, and has no value for it.
struct FieldNameRecorder<'n>(&'n mut &'static [&'static str]);

impl<'de> Deserializer<'de> for FieldNameRecorder<'_> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, ReadError> {
        Err(serde::de::Error::custom(""))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        *self.0 = fields;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

/// Collects the paths of unknown fields.
type UnknownFieldSink<'p> = Option<&'p RefCell<Vec<FieldPath>>>;

/// A value that is being read.
#[derive(Clone, Copy)]
struct ValueDeserializer<'de, 'p> {
    value: &'de Value,
    cursor: Cursor<'p>,
    unknown: UnknownFieldSink<'p>,
}

impl ValueDeserializer<'_, '_> {
    #[cold]
    fn invalid_type(self, expected: &dyn Expected) -> ReadError {
        let found = match self.value {
            Value::Null => Unexpected::Unit,
            Value::Bool(flag) => Unexpected::Bool(*flag),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(number), _) => Unexpected::Unsigned(number),
                (None, Some(number)) => Unexpected::Signed(number),
                (None, None) => Unexpected::Float(number.as_f64().unwrap_or_default()),
            },
            Value::String(text) => Unexpected::Str(text),
            Value::Array(_) => Unexpected::Seq,
            Value::Object(_) => Unexpected::Map,
        };
        serde::de::Error::invalid_type(found, expected)
    }
}

/// Typed methods call only the matching visitor method, so that the others aren't instantiated for every type.
impl<'de> Deserializer<'de> for ValueDeserializer<'de, '_> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let Self { value, cursor, unknown } = self;
        match value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(*flag),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(number), _) => visitor.visit_u64(number),
                (None, Some(number)) => visitor.visit_i64(number),
                (None, None) => visitor.visit_f64(number.as_f64().unwrap_or_default()),
            },
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Array(items) => visitor.visit_seq(Items::new(items, &cursor, unknown)),
            Value::Object(fields) => visitor.visit_map(Fields::new(fields, &cursor, unknown)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.value.is_null() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        match self.value {
            Value::String(text) => visitor.visit_enum(BorrowedStrDeserializer::new(text)),
            Value::Object(fields) => {
                let fields = Fields::new(fields, &self.cursor, self.unknown);
                visitor.visit_enum(MapAccessDeserializer::new(fields))
            }
            _ => Err(self.invalid_type(&"a string")),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if let Some(unknown) = self.unknown {
            unknown.borrow_mut().push(self.cursor.path());
        }
        visitor.visit_unit()
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.value {
            Value::String(text) => visitor.visit_borrowed_str(text),
            _ => Err(self.invalid_type(&visitor)),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.value {
            Value::Bool(flag) => visitor.visit_bool(*flag),
            _ => Err(self.invalid_type(&visitor)),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let Self { value, cursor, unknown } = self;
        match value {
            Value::Array(items) => visitor.visit_seq(Items::new(items, &cursor, unknown)),
            // Go programs write `null` for an empty list.
            Value::Null => visitor.visit_seq(Items::new(&[], &cursor, unknown)),
            _ => Err(self.invalid_type(&visitor)),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.value {
            Value::Object(fields) => visitor.visit_map(Fields::new(fields, &self.cursor, self.unknown)),
            _ => Err(self.invalid_type(&visitor)),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.deserialize_map(visitor)
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct identifier
    }
}

/// The items of a list that is being read.
struct Items<'de, 'p> {
    items: std::slice::Iter<'de, Value>,
    next: usize,
    cursor: &'p Cursor<'p>,
    unknown: UnknownFieldSink<'p>,
}

impl<'de, 'p> Items<'de, 'p> {
    fn new(items: &'de [Value], cursor: &'p Cursor<'p>, unknown: UnknownFieldSink<'p>) -> Self {
        Self {
            items: items.iter(),
            next: 0,
            cursor,
            unknown,
        }
    }
}

impl<'de> SeqAccess<'de> for Items<'de, '_> {
    type Error = ReadError;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, ReadError> {
        let Some(value) = self.items.next() else {
            return Ok(None);
        };
        let cursor = Cursor::Item(self.cursor, self.next);
        self.next += 1;

        let item = ValueDeserializer {
            value,
            cursor,
            unknown: self.unknown,
        };
        seed.deserialize(item).map(Some).map_err(|error| error.at(cursor))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.items.len())
    }
}

/// The fields of a mapping that is being read.
struct Fields<'de, 'p> {
    fields: serde_json::map::Iter<'de>,
    /// The field whose name was read last.
    field: Option<(&'de str, &'de Value)>,
    cursor: &'p Cursor<'p>,
    unknown: UnknownFieldSink<'p>,
}

impl<'de, 'p> Fields<'de, 'p> {
    fn new(fields: &'de Map<String, Value>, cursor: &'p Cursor<'p>, unknown: UnknownFieldSink<'p>) -> Self {
        Self {
            fields: fields.iter(),
            field: None,
            cursor,
            unknown,
        }
    }
}

impl<'de> MapAccess<'de> for Fields<'de, '_> {
    type Error = ReadError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, ReadError> {
        let Some((name, value)) = self.fields.next() else {
            return Ok(None);
        };
        self.field = Some((name, value));
        let key = seed.deserialize(BorrowedStrDeserializer::new(name));
        key.map(Some)
            .map_err(|error: ReadError| error.at(Cursor::Field(self.cursor, name)))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, ReadError> {
        let (name, value) = self.field.take().unwrap_or(("", &Value::Null));
        let cursor = Cursor::Field(self.cursor, name);
        let field = ValueDeserializer {
            value,
            cursor,
            unknown: self.unknown,
        };
        seed.deserialize(field).map_err(|error| error.at(cursor))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.fields.len())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn error_kind_tells_a_non_string_from_a_missing_field() {
        let kind = |value| read::<std::ops::Range<String>>(&value).unwrap_err().kind();
        assert_eq!(kind(json!({"start": 1, "end": "b"})), ReadErrorKind::ExpectedString);
        assert_eq!(kind(json!({"start": "a"})), ReadErrorKind::MissingField("end"));
        assert_eq!(kind(json!("a")), ReadErrorKind::Other);
    }

    #[test]
    fn null_deserializes_as_empty_list() {
        assert_eq!(read::<Vec<String>>(&json!(null)).ok(), Some(Vec::new()));
        assert!(read::<Vec<String>>(&json!("a")).is_err());
    }
}
