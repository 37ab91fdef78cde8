//! Measures a text with its aliases expanded. It uses the parser that reads the text afterwards, so both resolve each
//! alias to the same anchor.

use std::collections::HashSet;
use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess as _, Visitor};

use super::{Error, Limit, Size};

/// Adds the expanded size of `text` to `used`, if it has aliases.
pub(super) fn charge(text: &str, used: &mut Size, limit: Size) -> Result<(), Error> {
    if !may_have_aliases(text) {
        return Ok(());
    }
    let mut meter = Meter {
        used: *used,
        limit,
        bytes_per_number: longest_run_of_digits(text),
    };
    let measured = meter.measure_documents(text);

    if meter.used.bytes > limit.bytes {
        return Err(Limit::ExpandedBytes(limit.bytes).into());
    }
    if meter.used.values > limit.values {
        return Err(Limit::ExpandedValues(limit.values).into());
    }
    if let Err(error) = &measured
        && error.to_string().starts_with("repetition limit")
    {
        return Err(Limit::Repetitions.into());
    }

    // A text that exceeds a limit is never parsed, so it isn't charged. One with a syntax error is.
    *used = meter.used;
    measured.map_err(Error::Syntax)
}

/// The length of the longest sequence of digits in `text`.
fn longest_run_of_digits(text: &str) -> usize {
    let runs = text.split(|character: char| !character.is_ascii_digit());
    runs.map(str::len).max().unwrap_or_default()
}

/// Counts the values of JSON until there are more than `limit`, and returns whether all of `text` was JSON.
pub(super) fn count_json_values(text: &str, limit: u64) -> (u64, bool) {
    let mut meter = Meter {
        used: Size { bytes: 0, values: 0 },
        limit: Size {
            bytes: u64::MAX,
            values: limit,
        },
        bytes_per_number: 0,
    };
    let mut json = serde_json::Deserializer::from_str(text);
    let is_json = meter.deserialize(&mut json).and_then(|()| json.end()).is_ok();
    (meter.used.values, is_json)
}

/// Whether some name follows both a `&` and a `*`.
fn may_have_aliases(text: &str) -> bool {
    let mut anchors = HashSet::new();
    for name in names_after('&', text) {
        anchors.insert(name);
        // Measuring is cheaper than remembering any number of names.
        if anchors.len() > 10_000 {
            return true;
        }
    }
    !anchors.is_empty() && names_after('*', text).any(|name| anchors.contains(name))
}

/// The names in `text` that directly follow the character `mark`.
fn names_after(mark: char, text: &str) -> impl Iterator<Item = &str> {
    let ends_name = |character: char| !(character.is_ascii_alphanumeric() || "-_".contains(character));
    text.split(mark)
        .skip(1)
        .filter_map(move |rest| rest.split(ends_name).next())
        .filter(|name| !name.is_empty())
}

/// Visits every value, keeps none, and fails once it has seen too much.
struct Meter {
    used: Size,
    limit: Size,
    /// The bytes that a number is charged: a visitor doesn't see how long it was written.
    bytes_per_number: usize,
}

impl Meter {
    /// Visits each YAML document of `text`, up to the first error.
    fn measure_documents(&mut self, text: &str) -> Result<(), serde_yaml::Error> {
        for document in serde_yaml::Deserializer::from_str(text) {
            self.deserialize(document)?;
        }
        Ok(())
    }

    /// Counts one value of this many bytes.
    fn add<E: de::Error>(&mut self, bytes: usize) -> Result<(), E> {
        self.used = Size {
            bytes: self.used.bytes.saturating_add(bytes as u64),
            values: self.used.values + 1,
        };
        let fits = self.used.bytes <= self.limit.bytes && self.used.values <= self.limit.values;
        if fits { Ok(()) } else { Err(E::custom("too large")) }
    }
}

impl<'de> DeserializeSeed<'de> for &mut Meter {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

/// Generates the visitor's methods for numbers and booleans.
macro_rules! numbers {
    ($($method:ident: $type:ty),+) => {
        $(fn $method<E: de::Error>(self, _: $type) -> Result<(), E> {
            self.add(self.bytes_per_number)
        })+
    };
}

impl<'de> Visitor<'de> for &mut Meter {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    numbers!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_i128: i128, visit_u128: u128, visit_f64: f64);

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        self.add(text.len())
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.add(0)
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        self.add(0)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        self.add(0)?;
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        self.add(0)?;
        while fields.next_key_seed(&mut *self)?.is_some() {
            fields.next_value_seed(&mut *self)?;
        }
        Ok(())
    }

    /// A value with a `!tag`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        let ((), value) = tagged.variant_seed(&mut *self)?;
        value.newtype_variant_seed(self)
    }
}
