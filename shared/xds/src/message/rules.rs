//! Envoy's field validation rules (`validate.rules`). Envoy rejects a whole resource over one violation, so everything
//! is validated here before it is served, and the code that builds messages needn't check them.
//!
//! `tests/integration/envoy_descriptors` generates the table from the `envoy-types` package. An unindented line names a
//! message; each indented line below it describes a field: number, name, type, rules.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::{LazyLock, OnceLock};

use prost::encoding::{WireType, decode_key, decode_varint};
use regex::Regex;
use rustc_hash::FxHashMap;

use super::descriptors;

static TEXT: LazyLock<String> = LazyLock::new(descriptors::rules);
static TABLE: LazyLock<RuleTable> = LazyLock::new(|| RuleTable::parse(&TEXT));

const ANY: &str = "google.protobuf.Any";

/// The rules of all messages.
#[derive(Debug, Default)]
struct RuleTable {
    /// The index of each message in `messages`.
    indexes: FxHashMap<&'static str, usize>,
    /// Each message's lines, and its fields sorted by number, parsed on first use. Most are never used.
    messages: Vec<(&'static str, OnceLock<Box<[FieldRules]>>)>,
}

/// The rules of one field.
#[derive(Debug)]
struct FieldRules {
    number: u32,
    name: &'static str,
    /// Whether the rules are skipped if the field is absent.
    optional: bool,
    is_list: bool,
    /// Whether it also needs checks of the field as a whole (presence, count, uniqueness), besides those of each value.
    has_field_level_rules: bool,
    field_type: FieldType,
    rules: Box<[Rule]>,
}

/// The type of a field. A wrapper (`UInt32Value`) counts as the type it wraps.
#[derive(Clone, Copy, Debug)]
enum FieldType {
    /// Text or bytes.
    Text,
    /// An unsigned integer, a bool or an enum.
    Unsigned,
    Signed,
    Double,
    Float,
    /// A duration, as its nanoseconds.
    Duration,
    /// The message at this index in the table.
    Message(usize),
    /// A message of any type.
    Any,
    /// A message that has no rules.
    Unchecked,
}

#[derive(Debug)]
enum Rule {
    Required,
    /// One of the fields with these numbers must be set.
    OneOf(Vec<u32>),
    MinItems(usize),
    MaxItems(usize),
    Unique,
    IgnoreEmpty,
    MinLen(usize),
    MaxLen(usize),
    MaxBytes(usize),
    HeaderName {
        strict: bool,
    },
    HeaderValue {
        strict: bool,
    },
    Prefix(&'static str),
    Suffix(&'static str),
    Pattern(&'static str, OnceLock<Option<Regex>>),
    Above(f64),
    AtLeast(f64),
    Below(f64),
    AtMost(f64),
    In(Vec<&'static str>),
    NotIn(Vec<&'static str>),
}

/// A value in wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WireValue<'w> {
    Number(u64),
    Bytes(&'w [u8]),
}

/// The first rule violation in an encoded message of this type: the field path and what is wrong with it.
pub(crate) fn violation(message: &str, encoded: &[u8]) -> Option<String> {
    if message == ANY {
        return any_violation(encoded);
    }
    message_violation(TABLE.fields(*TABLE.indexes.get(message)?)?, encoded)
}

/// Like `violation`, for a message inside an `Any`.
fn any_violation(any: &[u8]) -> Option<String> {
    let part = |wanted| match values(any).find(|(number, _)| *number == wanted) {
        Some((_, WireValue::Bytes(bytes))) => bytes,
        _ => &[],
    };
    let url = std::str::from_utf8(part(1)).ok()?;
    violation(url.rsplit('/').next()?, part(2))
}

/// Like `violation`, for a message with these fields. Nearly all messages are valid, so that case has to be fast.
fn message_violation(fields: &[FieldRules], encoded: &[u8]) -> Option<String> {
    let mut present = 0_u128;
    for (number, value) in values(encoded) {
        let Ok(index) = fields.binary_search_by_key(&number, |field| field.number) else {
            continue;
        };
        present |= presence_bit(index);
        let Some(field) = fields.get(index) else { continue };
        if let Some(wrong) = field.field_type.value_violation(&field.rules, value) {
            let dot = if matches!(field.field_type, FieldType::Message(_) | FieldType::Any) {
                "."
            } else {
                " "
            };
            return Some(format!("{}{dot}{wrong}", field.path_segment(encoded, value)));
        }
    }
    fields
        .iter()
        .enumerate()
        .filter(|(_, field)| field.has_field_level_rules)
        .find_map(|(index, field)| {
            let wrong = field.field_level_violation(encoded, present & presence_bit(index) != 0)?;
            Some(format!("{} {wrong}", field.name))
        })
}

/// The presence bit of the field at this index.
fn presence_bit(index: usize) -> u128 {
    u32::try_from(index)
        .ok()
        .and_then(|index| 1_u128.checked_shl(index))
        .unwrap_or_default()
}

impl FieldRules {
    /// The field's name, with the index of `value` if it is repeated.
    fn path_segment(&self, encoded: &[u8], value: WireValue<'_>) -> String {
        if !self.is_list {
            return self.name.to_owned();
        }
        let mut all = values(encoded).filter(|(number, _)| *number == self.number);
        format!(
            "{}[{}]",
            self.name,
            all.position(|(_, other)| other == value).unwrap_or_default()
        )
    }

    /// Checks the field as a whole: its presence, and the number and uniqueness of its values.
    fn field_level_violation(&self, encoded: &[u8], is_present: bool) -> Option<String> {
        let Self {
            number,
            name: _,
            optional,
            is_list,
            has_field_level_rules: _,
            field_type,
            rules,
        } = self;
        let all = || values(encoded).filter(|(at, _)| at == number).map(|(_, value)| value);
        let wrong = rules.iter().find_map(|rule| match rule {
            Rule::Required if !is_present => Some("is missing".to_owned()),
            Rule::OneOf(fields) if !values(encoded).any(|(at, _)| fields.contains(&at)) => {
                Some("is missing".to_owned())
            }
            Rule::MinItems(fewest) if all().count() < *fewest => {
                Some(format!("has too few items: the minimum is {fewest}"))
            }
            Rule::MaxItems(most) if is_present && encoded.len() > *most && all().count() > *most => {
                Some(format!("has too many items: the maximum is {most}"))
            }
            Rule::Unique if is_present && all().collect::<BTreeSet<_>>().len() < all().count() => {
                Some("has duplicate items".to_owned())
            }
            _ => None,
        });
        let absent = || {
            if is_present || *is_list || *optional {
                None
            } else {
                field_type.value_violation(rules, field_type.default_value()?)
            }
        };
        wrong.or_else(absent)
    }
}

impl FieldType {
    /// The default value of an absent field without explicit presence.
    const fn default_value(self) -> Option<WireValue<'static>> {
        match self {
            Self::Text => Some(WireValue::Bytes(&[])),
            Self::Unsigned | Self::Signed | Self::Double | Self::Float => Some(WireValue::Number(0)),
            Self::Duration | Self::Message(_) | Self::Any | Self::Unchecked => None,
        }
    }

    fn value_violation(self, rules: &[Rule], value: WireValue<'_>) -> Option<String> {
        match (self, value) {
            (Self::Message(index), WireValue::Bytes(encoded)) => message_violation(TABLE.fields(index)?, encoded),
            (Self::Any, WireValue::Bytes(encoded)) => any_violation(encoded),
            (Self::Unchecked, _) => None,
            (Self::Text, WireValue::Bytes(text)) => text_violation(rules, text),
            (Self::Duration, WireValue::Bytes(duration)) => number_violation(rules, nanoseconds(duration)),
            (_, WireValue::Bytes(wrapper)) => {
                let inner = values(wrapper).find(|(number, _)| *number == 1).map(|(_, value)| value);
                self.value_violation(rules, inner.or(self.default_value())?)
            }
            (Self::Signed, WireValue::Number(value)) => number_violation(rules, float(value.cast_signed())),
            (Self::Double, WireValue::Number(value)) => number_violation(rules, f64::from_bits(value)),
            (Self::Float, WireValue::Number(value)) => number_violation(
                rules,
                f64::from(f32::from_bits(u32::try_from(value).unwrap_or_default())),
            ),
            (_, WireValue::Number(value)) => number_violation(rules, float(value.try_into().unwrap_or(i64::MAX))),
        }
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "bounds are small, and far beyond them nothing depends on the last digits"
)]
const fn float(value: i64) -> f64 {
    value as f64
}

fn nanoseconds(duration: &[u8]) -> f64 {
    let part = |wanted| match values(duration).find(|(number, _)| *number == wanted) {
        Some((_, WireValue::Number(value))) => float(value.cast_signed()),
        _ => 0.0,
    };
    part(1).mul_add(1e9, part(2))
}

fn text_violation(rules: &[Rule], bytes: &[u8]) -> Option<String> {
    if rules.is_empty() || bytes.is_empty() && rules.iter().any(|rule| matches!(rule, Rule::IgnoreEmpty)) {
        return None;
    }
    let text = LazyCell::new(|| String::from_utf8_lossy(bytes));
    let length = || text.chars().count();
    let has = |bad: fn(char) -> bool| text.contains(bad);
    rules.iter().find_map(|rule| {
        let wrong = match rule {
            Rule::MinLen(_) if bytes.is_empty() => "is empty".to_owned(),
            Rule::MinLen(shortest) if *shortest > 1 && length() < *shortest => {
                format!("is shorter than {shortest} characters")
            }
            Rule::MaxLen(longest) if length() > *longest => format!("is longer than {longest} characters"),
            Rule::MaxBytes(most) if bytes.len() > *most => format!("is longer than {most} bytes"),
            Rule::HeaderName { strict: true } if !is_header_name(&text) => "is not a valid header name".to_owned(),
            Rule::HeaderName { .. } | Rule::HeaderValue { .. } if has(|c| matches!(c, '\0' | '\r' | '\n')) => {
                "has a line break".to_owned()
            }
            Rule::HeaderValue { strict: true } if has(|c| c.is_ascii_control() && c != '\t') => {
                "has a control character".to_owned()
            }
            Rule::Prefix(prefix) if !text.starts_with(prefix) => format!("doesn't begin with {prefix}"),
            Rule::Suffix(suffix) if !text.ends_with(suffix) => format!("doesn't end with {suffix}"),
            Rule::Pattern(pattern, compiled) => {
                let fits = compiled
                    .get_or_init(|| Regex::new(pattern).ok())
                    .as_ref()
                    .is_none_or(|it| it.is_match(&text));
                if fits {
                    return None;
                }
                format!("doesn't match {pattern}")
            }
            Rule::In(allowed) if !allowed.contains(&&**text) => format!("is not one of {}", allowed.join(", ")),
            Rule::NotIn(bad) if bad.contains(&&**text) => format!("can't be {:?}", *text),
            _ => return None,
        };
        Some(wrong)
    })
}

/// A token, which may begin with a colon.
fn is_header_name(text: &str) -> bool {
    let name = text.strip_prefix(':').unwrap_or(text);
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+,-.^_|~`".contains(&byte))
}

fn number_violation(rules: &[Rule], value: f64) -> Option<String> {
    if value == 0.0 && rules.iter().any(|rule| matches!(rule, Rule::IgnoreEmpty)) {
        return None;
    }
    let is = |allowed: &[&str]| allowed.iter().any(|it| it.parse() == Ok(value));
    rules.iter().find_map(|rule| {
        let wrong = match rule {
            Rule::Above(bound) if value <= *bound => format!("isn't above {bound}"),
            Rule::AtLeast(bound) if value < *bound => format!("is below {bound}"),
            Rule::Below(bound) if value >= *bound => format!("isn't below {bound}"),
            Rule::AtMost(bound) if value > *bound => format!("is above {bound}"),
            Rule::In(allowed) if !is(allowed) => "has a value that Envoy does not define".to_owned(),
            Rule::NotIn(bad) if is(bad) => "has a value that is not allowed here".to_owned(),
            _ => return None,
        };
        Some(wrong)
    })
}

/// The fields of an encoded message, each with its number. Stops at malformed input.
fn values(mut rest: &[u8]) -> impl Iterator<Item = (u32, WireValue<'_>)> {
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (number, kind) = decode_key(&mut rest).ok()?;
        let mut take = |length: usize| {
            let (taken, remainder) = rest.split_at_checked(length)?;
            rest = remainder;
            Some(taken)
        };
        let value = match kind {
            WireType::Varint => WireValue::Number(decode_varint(&mut rest).ok()?),
            WireType::SixtyFourBit => WireValue::Number(u64::from_le_bytes(take(8)?.try_into().ok()?)),
            WireType::ThirtyTwoBit => WireValue::Number(u32::from_le_bytes(take(4)?.try_into().ok()?).into()),
            WireType::LengthDelimited => {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                let (taken, remainder) = rest.split_at_checked(length)?;
                rest = remainder;
                WireValue::Bytes(taken)
            }
            WireType::StartGroup | WireType::EndGroup => return None,
        };
        Some((number, value))
    })
}

impl RuleTable {
    fn parse(text: &'static str) -> Self {
        let mut table = Self::default();
        let mut start = 0;
        let ends = text.match_indices('\n').map(|(at, _)| at + 1).chain([text.len()]);
        for end in ends.filter(|end| text.as_bytes().get(*end) != Some(&b' ')) {
            if let Some((name, lines)) = text.get(start..end).and_then(|message| message.split_once('\n')) {
                table.indexes.insert(name, table.messages.len());
                table.messages.push((lines, OnceLock::new()));
            }
            start = end;
        }
        table
    }

    /// The fields of the message at this index.
    fn fields(&self, index: usize) -> Option<&[FieldRules]> {
        let (lines, fields) = self.messages.get(index)?;
        Some(fields.get_or_init(|| {
            let mut read: Box<[FieldRules]> = lines
                .lines()
                .filter_map(|line| parse_field(line.trim_start(), &self.indexes))
                .collect();
            read.sort_by_key(|field| field.number);
            read
        }))
    }
}

/// Parses a field's line; `None` if it isn't understood, which a test catches.
fn parse_field(line: &'static str, indexes: &FxHashMap<&'static str, usize>) -> Option<FieldRules> {
    let mut words = line.splitn(4, ' ');
    let number = words.next()?.parse().ok()?;
    let name = words.next()?;
    let field_type = words.next()?;
    let (optional, field_type) = field_type
        .strip_prefix('?')
        .map_or((false, field_type), |rest| (true, rest));
    let (is_list, field_type) = field_type
        .strip_prefix("[]")
        .map_or((false, field_type), |rest| (true, rest));
    let field_type = match field_type {
        "text" => FieldType::Text,
        "whole" => FieldType::Unsigned,
        "signed" => FieldType::Signed,
        "double" => FieldType::Double,
        "float" => FieldType::Float,
        "duration" => FieldType::Duration,
        message => match message.strip_prefix('.')? {
            ANY => FieldType::Any,
            name => indexes
                .get(name)
                .map_or(FieldType::Unchecked, |index| FieldType::Message(*index)),
        },
    };
    // A pattern may contain spaces, so it comes last.
    let rules = words.next().unwrap_or_default();
    let (rules, pattern) = rules
        .split_once("pattern=")
        .map_or((rules, None), |(rules, it)| (rules, Some(it)));
    let pattern = pattern.map(|pattern| Some(Rule::Pattern(pattern, OnceLock::new())));
    let rules = rules
        .split_ascii_whitespace()
        .map(parse_rule)
        .chain(pattern)
        .collect::<Option<_>>()?;
    let field = FieldRules {
        number,
        name,
        optional,
        is_list,
        has_field_level_rules: true,
        field_type,
        rules,
    };
    let counts = field
        .rules
        .iter()
        .any(|rule| matches!(rule, Rule::MaxItems(_) | Rule::Unique));
    Some(FieldRules {
        has_field_level_rules: counts || field.field_level_violation(&[], false).is_some(),
        ..field
    })
}

fn parse_rule(word: &'static str) -> Option<Rule> {
    let (name, value) = word.split_once('=').unwrap_or((word, ""));
    let size = || value.parse().ok();
    let bound = || value.parse().ok();
    Some(match name {
        "needed" => Rule::Required,
        "one" => Rule::OneOf(
            value
                .split('|')
                .map(|number| number.parse().ok())
                .collect::<Option<_>>()?,
        ),
        "fewest" => Rule::MinItems(size()?),
        "most" => Rule::MaxItems(size()?),
        "distinct" => Rule::Unique,
        "or_empty" => Rule::IgnoreEmpty,
        "min_len" => Rule::MinLen(size()?),
        "max_len" => Rule::MaxLen(size()?),
        "max_bytes" => Rule::MaxBytes(size()?),
        "header_name" => Rule::HeaderName { strict: false },
        "header_name_strictly" => Rule::HeaderName { strict: true },
        "header_value" => Rule::HeaderValue { strict: false },
        "header_value_strictly" => Rule::HeaderValue { strict: true },
        "prefix" => Rule::Prefix(value),
        "suffix" => Rule::Suffix(value),
        "gt" => Rule::Above(bound()?),
        "gte" => Rule::AtLeast(bound()?),
        "lt" => Rule::Below(bound()?),
        "lte" => Rule::AtMost(bound()?),
        "const" | "in" => Rule::In(value.split('|').collect()),
        "not_in" => Rule::NotIn(value.split('|').collect()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::core::v3::{HeaderValue, HeaderValueOption};
    use envoy_types::pb::envoy::config::route::v3::{
        Route, RouteAction, RouteMatch, VirtualHost, route, route_action, route_match,
    };
    use prost::{Message, Name};

    use super::*;
    use crate::message::encode::pack;

    fn violation_of<M: Message + Name>(message: &M) -> Option<String> {
        violation(&M::full_name(), &message.encode_to_vec())
    }

    fn route(header: &str) -> Route {
        let header = HeaderValue {
            key: header.to_owned(),
            ..HeaderValue::default()
        };
        Route {
            r#match: Some(RouteMatch {
                path_specifier: Some(route_match::PathSpecifier::Prefix("/".to_owned())),
                ..RouteMatch::default()
            }),
            action: Some(route::Action::Route(RouteAction {
                cluster_specifier: Some(route_action::ClusterSpecifier::Cluster("a".to_owned())),
                ..RouteAction::default()
            })),
            response_headers_to_add: vec![HeaderValueOption {
                header: Some(header),
                ..HeaderValueOption::default()
            }],
            ..Route::default()
        }
    }

    #[test]
    fn every_line_of_the_validation_rule_table_parses() {
        for line in TEXT.lines().filter_map(|line| line.strip_prefix(' ')) {
            assert!(parse_field(line, &TABLE.indexes).is_some(), "{line}");
        }
        assert!(TABLE.messages.len() > 500, "the table is there");
        assert!(
            (0..)
                .map_while(|index| TABLE.fields(index))
                .all(|fields| fields.len() <= 128),
            "each field has a mark"
        );
        let patterns = (0..)
            .map_while(|index| TABLE.fields(index))
            .flatten()
            .flat_map(|field| &field.rules);
        let patterns = patterns.filter_map(|rule| {
            if let Rule::Pattern(pattern, _) = rule {
                Some(pattern)
            } else {
                None
            }
        });
        for pattern in patterns {
            assert!(Regex::new(pattern).is_ok(), "{pattern}");
        }
    }

    #[test]
    fn rule_violation_names_its_field_path_at_any_depth() {
        assert_eq!(violation_of(&route("x-a")), None);
        let wrong = "response_headers_to_add[0].header.key";
        assert_eq!(violation_of(&route("")), Some(format!("{wrong} is empty")));
        assert_eq!(violation_of(&route("a\nb")), Some(format!("{wrong} has a line break")));
        let host = |domains: &[&str], names: &[&str]| VirtualHost {
            name: "a".to_owned(),
            domains: domains.iter().map(|&it| it.to_owned()).collect(),
            routes: names.iter().copied().map(route).collect(),
            ..VirtualHost::default()
        };
        assert_eq!(
            violation_of(&host(&[], &["x"])),
            Some("domains has too few items: the minimum is 1".to_owned())
        );
        assert_eq!(
            violation_of(&pack(&host(&["*"], &["x", ""]))),
            Some(format!("routes[1].{wrong} is empty"))
        );
        let for_all = Route {
            r#match: None,
            ..route("x")
        };
        assert_eq!(violation_of(&for_all), Some("match is missing".to_owned()));
    }
}
