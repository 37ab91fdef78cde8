//! Estimates the cost of any IR value with a serializer that only counts, so that a new field counts by itself.

use std::borrow::Cow;
use std::fmt::Error;

use gateway_ir::values::regular_expression::program_size;
use serde::ser::{self, Serialize};
use serde_json::Value;

use crate::budget::cost::Cost;

/// The bytes of a number or an enum value.
const SCALAR_BYTES: u64 = 2;
/// The bytes of the messages around a string.
const STRING_BYTES: u64 = 16;
/// The same in an authorization rule, where each string becomes a matcher with type URLs.
const MATCHER_BYTES: u64 = 192;
/// What Envoy spends on any regular expression, in instructions.
const PROGRAM_OVERHEAD: u64 = 30;

/// The cost of one IR value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Measured {
    /// What each Envoy route with this value costs.
    pub(crate) per_route: Cost,
    /// What each listener costs, however many routes have the value.
    pub(crate) per_listener: Cost,
    /// The serialized name of its most costly field.
    pub(crate) largest_field: Cow<'static, str>,
}

/// Measures `value`, without copying its strings.
pub(crate) fn measure(value: &impl Serialize) -> Measured {
    let mut counter = Counter {
        string_bytes: STRING_BYTES,
        ..Counter::default()
    };
    // The counter never fails, and neither does the IR.
    let _ = value.serialize(&mut counter);
    counter.measured
}

#[derive(Default)]
struct Counter {
    measured: Measured,
    largest_weight: u64,
    depth: usize,
    string_bytes: u64,
    is_in_regex: bool,
}

type Counted = Result<(), Error>;

impl Counter {
    fn add(&mut self, cost: Cost) -> Counted {
        self.measured.per_route = self.measured.per_route.plus(cost);
        Ok(())
    }

    /// Counts a field of a struct. The exceptions are the fields that xDS doesn't copy into each route as they are.
    fn field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Counted {
        let outer_string_bytes = self.string_bytes;
        match name {
            // A Service that scales up must not refuse its Route. TLS is charged where a backend is resolved.
            "endpoints" | "tls" => return Ok(()),
            "protoDescriptorBin" => {
                self.measured.per_listener = self.measured.per_listener.plus(measure(&value).per_route);
                return Ok(());
            }
            "authorization" => self.string_bytes = MATCHER_BYTES,
            "clientCIDRs" => self.string_bytes = STRING_BYTES,
            _ => {}
        }
        self.member(value, || Cow::Borrowed(name))?;
        self.string_bytes = outer_string_bytes;
        Ok(())
    }

    /// Counts a member of a struct or map, and notes the largest at the top level.
    fn member<T: Serialize + ?Sized>(&mut self, value: &T, name: impl FnOnce() -> Cow<'static, str>) -> Counted {
        let before = self.measured.per_route;
        self.depth += 1;
        value.serialize(&mut *self)?;
        self.depth -= 1;

        let weight = self.measured.per_route.minus(before).weight();
        if self.depth == 0 && weight > self.largest_weight {
            self.largest_weight = weight;
            self.measured.largest_field = name();
        }
        Ok(())
    }
}

macro_rules! scalars {
    ($($method:ident($($argument:ty),*)),*) => {$(
        fn $method(self, $(_: $argument),*) -> Counted {
            self.add(Cost::of_bytes(SCALAR_BYTES))
        }
    )*};
}

macro_rules! containers {
    ($($container:ident = $method:ident($($argument:ty),*)),*) => {$(
        type $container = Self;

        fn $method(self, $(_: $argument),*) -> Result<Self, Error> {
            self.add(Cost::of_bytes(SCALAR_BYTES))?;
            Ok(self)
        }
    )*};
}

impl ser::Serializer for &mut Counter {
    type Ok = ();
    type Error = Error;

    scalars! {
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64),
        serialize_f32(f32), serialize_f64(f64), serialize_bool(bool), serialize_char(char),
        serialize_none(), serialize_unit(), serialize_unit_struct(&'static str),
        serialize_unit_variant(&'static str, u32, &'static str)
    }

    containers! {
        SerializeSeq = serialize_seq(Option<usize>),
        SerializeMap = serialize_map(Option<usize>),
        SerializeTuple = serialize_tuple(usize),
        SerializeStruct = serialize_struct(&'static str, usize),
        SerializeTupleStruct = serialize_tuple_struct(&'static str, usize),
        SerializeTupleVariant = serialize_tuple_variant(&'static str, u32, &'static str, usize),
        SerializeStructVariant = serialize_struct_variant(&'static str, u32, &'static str, usize)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_str(self, text: &str) -> Counted {
        if std::mem::take(&mut self.is_in_regex) {
            let regex = program_size(text).saturating_add(PROGRAM_OVERHEAD);
            self.add(Cost { bytes: 0, regex })?;
        }
        self.serialize_bytes(text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Counted {
        self.add(Cost::of_bytes(self.string_bytes.saturating_add(bytes.len() as u64)))
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Counted {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Counted {
        self.is_in_regex = name == "RegularExpression";
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        value: &T,
    ) -> Counted {
        value.serialize(self)
    }
}

macro_rules! lists {
    ($($list:ident::$method:ident),*) => {$(
        impl ser::$list for &mut Counter {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
                value.serialize(&mut **self)
            }

            fn end(self) -> Counted {
                Ok(())
            }
        }
    )*};
}

lists! {
    SerializeSeq::serialize_element, SerializeTuple::serialize_element,
    SerializeTupleStruct::serialize_field, SerializeTupleVariant::serialize_field
}

macro_rules! structs {
    ($($kind:ident),*) => {$(
        impl ser::$kind for &mut Counter {
            type Ok = ();
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Counted {
                self.field(name, value)
            }

            fn end(self) -> Counted {
                Ok(())
            }
        }
    )*};
}

structs!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for &mut Counter {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Counted {
        key.serialize(&mut **self)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Counted {
        value.serialize(&mut **self)
    }

    // A struct with a flattened field is serialized as a map.
    fn serialize_entry<K: Serialize + ?Sized, V: Serialize + ?Sized>(&mut self, key: &K, value: &V) -> Counted {
        key.serialize(&mut **self)?;
        self.member(value, || match serde_json::to_value(key) {
            Ok(Value::String(name)) => Cow::Owned(name),
            _ => Cow::default(),
        })
    }

    fn end(self) -> Counted {
        Ok(())
    }
}
