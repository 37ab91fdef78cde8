//! Reads the fields of an encoded message without knowing its type. Each reader stops at malformed input.

use std::ops::Range;

use prost::encoding::{WireType, decode_key, decode_varint, encode_varint};

/// A value in wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WireValue<'w> {
    /// A varint, or a number of fixed length.
    Number(u64),
    /// A text, bytes or a message.
    Bytes(&'w [u8]),
}

/// Where one field is in an encoded message.
#[derive(Debug)]
pub(crate) struct EncodedField {
    pub(crate) number: u32,
    /// Tag, length and content.
    pub(crate) whole: Range<usize>,
    /// The content of a length-delimited field.
    pub(crate) content: Option<Range<usize>>,
}

impl EncodedField {
    /// The content of a length-delimited field of `message`.
    pub(crate) fn content_in<'m>(&self, message: &'m [u8]) -> Option<&'m [u8]> {
        message.get(self.content.clone()?)
    }
}

/// The values of an encoded message, each with the number of its field.
pub fn values(mut rest: &[u8]) -> impl Iterator<Item = (u32, WireValue<'_>)> {
    std::iter::from_fn(move || read_field(&mut rest))
}

/// Whether `bytes` is a well-formed sequence of fields.
pub fn is_message(bytes: &[u8]) -> bool {
    fields(bytes).last().map_or(0, |field| field.whole.end) == bytes.len()
}

/// Whether `message` may have a field that is exactly `name`, at any depth. This only searches bytes, which is cheap.
pub fn may_mention(message: &[u8], name: &str) -> bool {
    let mut field = Vec::with_capacity(name.len() + 2);
    encode_varint(name.len() as u64, &mut field);
    field.extend_from_slice(name.as_bytes());
    memchr::memmem::find(message, &field).is_some()
}

/// The contents of the fields of `message` with this `number`.
pub fn contents(message: &[u8], number: u32) -> impl Iterator<Item = &[u8]> {
    let numbered = fields(message).filter(move |field| field.number == number);
    numbered.filter_map(|field| field.content_in(message))
}

/// A copy of `message` without the fields that have one of these `numbers`.
pub fn without_fields(message: &[u8], numbers: &[u32]) -> Vec<u8> {
    let mut copy = Vec::new();
    for field in fields(message).filter(|field| !numbers.contains(&field.number)) {
        copy.extend_from_slice(message.get(field.whole).unwrap_or_default());
    }
    copy
}

/// The fields of an encoded message, one after the other.
pub(crate) fn fields(message: &[u8]) -> impl Iterator<Item = EncodedField> {
    let mut position = 0;
    std::iter::from_fn(move || {
        let field = next_field(message, position)?;
        position = field.whole.end;
        Some(field)
    })
}

/// The field that begins at `start`.
pub(super) fn next_field(message: &[u8], start: usize) -> Option<EncodedField> {
    let mut rest = message.get(start..)?;
    let (number, value) = read_field(&mut rest)?;
    let end = message.len() - rest.len();
    let content = match value {
        WireValue::Number(_) => None,
        WireValue::Bytes(content) => Some(end - content.len()..end),
    };
    Some(EncodedField {
        number,
        whole: start..end,
        content,
    })
}

/// Reads the first field of `rest`, and advances `rest` past it.
fn read_field<'w>(rest: &mut &'w [u8]) -> Option<(u32, WireValue<'w>)> {
    if rest.is_empty() {
        return None;
    }
    let (number, wire_type) = decode_key(rest).ok()?;
    let value = match wire_type {
        WireType::Varint => WireValue::Number(decode_varint(rest).ok()?),
        WireType::SixtyFourBit => {
            let bytes = rest.split_off(..8)?.try_into().ok()?;
            WireValue::Number(u64::from_le_bytes(bytes))
        }
        WireType::ThirtyTwoBit => {
            let bytes = rest.split_off(..4)?.try_into().ok()?;
            WireValue::Number(u32::from_le_bytes(bytes).into())
        }
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(rest).ok()?).ok()?;
            WireValue::Bytes(rest.split_off(..length)?)
        }
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    Some((number, value))
}
