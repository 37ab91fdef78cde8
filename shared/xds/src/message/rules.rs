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
static TABLE: LazyLock<Table> = LazyLock::new(|| Table::read(&TEXT));

const ANY: &str = "google.protobuf.Any";

/// The rules of all messages.
#[derive(Debug, Default)]
struct Table {
    /// The index of each message in `messages`.
    places: FxHashMap<&'static str, usize>,
    /// Each message's lines, and its fields sorted by number, parsed on first use. Most are never used.
    messages: Vec<(&'static str, OnceLock<Box<[Field]>>)>,
}

/// The rules of one field.
#[derive(Debug)]
struct Field {
    number: u32,
    name: &'static str,
    /// Whether the rules are skipped if the field is absent.
    optional: bool,
    is_list: bool,
    /// Whether it also needs checks of the field as a whole (presence, count, uniqueness), besides those of each value.
    is_judged_whole: bool,
    holds: Holds,
    rules: Box<[Rule]>,
}

/// The type of a field. A wrapper (`UInt32Value`) counts as the type it wraps.
#[derive(Clone, Copy, Debug)]
enum Holds {
    /// Text or bytes.
    Text,
    /// An unsigned integer, a bool or an enum.
    Whole,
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
    Free,
}

#[derive(Debug)]
enum Rule {
    Needed,
    /// One of the fields with these numbers must be set.
    One(Vec<u32>),
    Fewest(usize),
    Most(usize),
    Distinct,
    OrEmpty,
    Shortest(usize),
    Longest(usize),
    MostBytes(usize),
    HeaderName {
        strict: bool,
    },
    HeaderValue {
        strict: bool,
    },
    Begins(&'static str),
    Ends(&'static str),
    Fits(&'static str, OnceLock<Option<Regex>>),
    Above(f64),
    AtLeast(f64),
    Below(f64),
    AtMost(f64),
    In(Vec<&'static str>),
    NotIn(Vec<&'static str>),
}

/// A value in wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wire<'w> {
    Number(u64),
    Bytes(&'w [u8]),
}

/// The first rule violation in an encoded message of this type: the field path and what is wrong with it.
pub(crate) fn fault(message: &str, encoded: &[u8]) -> Option<String> {
    if message == ANY {
        return packed(encoded);
    }
    in_message(TABLE.fields(*TABLE.places.get(message)?)?, encoded)
}

/// Like `fault`, for a message inside an `Any`.
fn packed(any: &[u8]) -> Option<String> {
    let part = |wanted| match values(any).find(|(number, _)| *number == wanted) {
        Some((_, Wire::Bytes(bytes))) => bytes,
        _ => &[],
    };
    let url = std::str::from_utf8(part(1)).ok()?;
    fault(url.rsplit('/').next()?, part(2))
}

/// Like `fault`, for a message with these fields. Nearly all messages are valid, so that case has to be fast.
fn in_message(fields: &[Field], encoded: &[u8]) -> Option<String> {
    let mut there = 0_u128;
    for (number, value) in values(encoded) {
        let Ok(place) = fields.binary_search_by_key(&number, |field| field.number) else { continue };
        there |= mark(place);
        let Some(field) = fields.get(place) else { continue };
        if let Some(wrong) = field.holds.fault(&field.rules, value) {
            let dot = if matches!(field.holds, Holds::Message(_) | Holds::Any) { "." } else { " " };
            return Some(format!("{}{dot}{wrong}", field.place(encoded, value)));
        }
    }
    fields.iter().enumerate().filter(|(_, field)| field.is_judged_whole).find_map(|(place, field)| {
        let wrong = field.as_a_whole(encoded, there & mark(place) != 0)?;
        Some(format!("{} {wrong}", field.name))
    })
}

/// The presence bit of the field at this index.
fn mark(place: usize) -> u128 {
    u32::try_from(place).ok().and_then(|place| 1_u128.checked_shl(place)).unwrap_or_default()
}

impl Field {
    /// The field's name, with the index of `value` if it is repeated.
    fn place(&self, encoded: &[u8], value: Wire<'_>) -> String {
        if !self.is_list {
            return self.name.to_owned();
        }
        let mut all = values(encoded).filter(|(number, _)| *number == self.number);
        format!("{}[{}]", self.name, all.position(|(_, other)| other == value).unwrap_or_default())
    }

    /// Checks the field as a whole: its presence, and the number and uniqueness of its values.
    fn as_a_whole(&self, encoded: &[u8], is_there: bool) -> Option<String> {
        let Self { number, name: _, optional, is_list, is_judged_whole: _, holds, rules } = self;
        let all = || values(encoded).filter(|(at, _)| at == number).map(|(_, value)| value);
        let wrong = rules.iter().find_map(|rule| match rule {
            Rule::Needed if !is_there => Some("is missing".to_owned()),
            Rule::One(fields) if !values(encoded).any(|(at, _)| fields.contains(&at)) => Some("is missing".to_owned()),
            Rule::Fewest(fewest) if all().count() < *fewest => {
                Some(format!("has too few items: the minimum is {fewest}"))
            }
            Rule::Most(most) if is_there && encoded.len() > *most && all().count() > *most => {
                Some(format!("has too many items: the maximum is {most}"))
            }
            Rule::Distinct if is_there && all().collect::<BTreeSet<_>>().len() < all().count() => {
                Some("has duplicate items".to_owned())
            }
            _ => None,
        });
        let absent = || if is_there || *is_list || *optional { None } else { holds.fault(rules, holds.nothing()?) };
        wrong.or_else(absent)
    }
}

impl Holds {
    /// The default value of an absent field without explicit presence.
    const fn nothing(self) -> Option<Wire<'static>> {
        match self {
            Self::Text => Some(Wire::Bytes(&[])),
            Self::Whole | Self::Signed | Self::Double | Self::Float => Some(Wire::Number(0)),
            Self::Duration | Self::Message(_) | Self::Any | Self::Free => None,
        }
    }

    fn fault(self, rules: &[Rule], value: Wire<'_>) -> Option<String> {
        match (self, value) {
            (Self::Message(place), Wire::Bytes(encoded)) => in_message(TABLE.fields(place)?, encoded),
            (Self::Any, Wire::Bytes(encoded)) => packed(encoded),
            (Self::Free, _) => None,
            (Self::Text, Wire::Bytes(text)) => of_text(rules, text),
            (Self::Duration, Wire::Bytes(duration)) => of_number(rules, nanoseconds(duration)),
            (_, Wire::Bytes(wrapper)) => {
                let inner = values(wrapper).find(|(number, _)| *number == 1).map(|(_, value)| value);
                self.fault(rules, inner.or(self.nothing())?)
            }
            (Self::Signed, Wire::Number(value)) => of_number(rules, float(value.cast_signed())),
            (Self::Double, Wire::Number(value)) => of_number(rules, f64::from_bits(value)),
            (Self::Float, Wire::Number(value)) => {
                of_number(rules, f64::from(f32::from_bits(u32::try_from(value).unwrap_or_default())))
            }
            (_, Wire::Number(value)) => of_number(rules, float(value.try_into().unwrap_or(i64::MAX))),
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
        Some((_, Wire::Number(value))) => float(value.cast_signed()),
        _ => 0.0,
    };
    part(1).mul_add(1e9, part(2))
}

fn of_text(rules: &[Rule], bytes: &[u8]) -> Option<String> {
    if rules.is_empty() || bytes.is_empty() && rules.iter().any(|rule| matches!(rule, Rule::OrEmpty)) {
        return None;
    }
    let text = LazyCell::new(|| String::from_utf8_lossy(bytes));
    let length = || text.chars().count();
    let has = |bad: fn(char) -> bool| text.contains(bad);
    rules.iter().find_map(|rule| {
        let wrong = match rule {
            Rule::Shortest(_) if bytes.is_empty() => "is empty".to_owned(),
            Rule::Shortest(shortest) if *shortest > 1 && length() < *shortest => {
                format!("is shorter than {shortest} characters")
            }
            Rule::Longest(longest) if length() > *longest => format!("is longer than {longest} characters"),
            Rule::MostBytes(most) if bytes.len() > *most => format!("is longer than {most} bytes"),
            Rule::HeaderName { strict: true } if !is_header_name(&text) => "is not a valid header name".to_owned(),
            Rule::HeaderName { .. } | Rule::HeaderValue { .. } if has(|c| matches!(c, '\0' | '\r' | '\n')) => {
                "has a line break".to_owned()
            }
            Rule::HeaderValue { strict: true } if has(|c| c.is_ascii_control() && c != '\t') => {
                "has a control character".to_owned()
            }
            Rule::Begins(prefix) if !text.starts_with(prefix) => format!("doesn't begin with {prefix}"),
            Rule::Ends(suffix) if !text.ends_with(suffix) => format!("doesn't end with {suffix}"),
            Rule::Fits(pattern, compiled) => {
                let fits =
                    compiled.get_or_init(|| Regex::new(pattern).ok()).as_ref().is_none_or(|it| it.is_match(&text));
                if fits {
                    return None;
                }
                format!("doesn't match {pattern}")
            }
            Rule::In(known) if !known.contains(&&**text) => format!("is not one of {}", known.join(", ")),
            Rule::NotIn(bad) if bad.contains(&&**text) => format!("can't be {:?}", *text),
            _ => return None,
        };
        Some(wrong)
    })
}

/// A token, which may begin with a colon.
fn is_header_name(text: &str) -> bool {
    let name = text.strip_prefix(':').unwrap_or(text);
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+,-.^_|~`".contains(&byte))
}

fn of_number(rules: &[Rule], value: f64) -> Option<String> {
    if value == 0.0 && rules.iter().any(|rule| matches!(rule, Rule::OrEmpty)) {
        return None;
    }
    let is = |known: &[&str]| known.iter().any(|it| it.parse() == Ok(value));
    rules.iter().find_map(|rule| {
        let wrong = match rule {
            Rule::Above(bound) if value <= *bound => format!("isn't above {bound}"),
            Rule::AtLeast(bound) if value < *bound => format!("is below {bound}"),
            Rule::Below(bound) if value >= *bound => format!("isn't below {bound}"),
            Rule::AtMost(bound) if value > *bound => format!("is above {bound}"),
            Rule::In(known) if !is(known) => "has a value that Envoy does not define".to_owned(),
            Rule::NotIn(bad) if is(bad) => "has a value that is not allowed here".to_owned(),
            _ => return None,
        };
        Some(wrong)
    })
}

/// The fields of an encoded message, each with its number. Stops at malformed input.
fn values(mut rest: &[u8]) -> impl Iterator<Item = (u32, Wire<'_>)> {
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (number, kind) = decode_key(&mut rest).ok()?;
        let mut take = |length: usize| {
            let (taken, behind) = rest.split_at_checked(length)?;
            rest = behind;
            Some(taken)
        };
        let value = match kind {
            WireType::Varint => Wire::Number(decode_varint(&mut rest).ok()?),
            WireType::SixtyFourBit => Wire::Number(u64::from_le_bytes(take(8)?.try_into().ok()?)),
            WireType::ThirtyTwoBit => Wire::Number(u32::from_le_bytes(take(4)?.try_into().ok()?).into()),
            WireType::LengthDelimited => {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                let (taken, behind) = rest.split_at_checked(length)?;
                rest = behind;
                Wire::Bytes(taken)
            }
            WireType::StartGroup | WireType::EndGroup => return None,
        };
        Some((number, value))
    })
}

impl Table {
    fn read(text: &'static str) -> Self {
        let (mut table, mut start) = (Self::default(), 0);
        let ends = text.match_indices('\n').map(|(at, _)| at + 1).chain([text.len()]);
        for end in ends.filter(|end| text.as_bytes().get(*end) != Some(&b' ')) {
            if let Some((name, lines)) = text.get(start..end).and_then(|message| message.split_once('\n')) {
                table.places.insert(name, table.messages.len());
                table.messages.push((lines, OnceLock::new()));
            }
            start = end;
        }
        table
    }

    /// The fields of the message at this index.
    fn fields(&self, place: usize) -> Option<&[Field]> {
        let (lines, fields) = self.messages.get(place)?;
        Some(fields.get_or_init(|| {
            let mut read: Box<[Field]> =
                lines.lines().filter_map(|line| field(line.trim_start(), &self.places)).collect();
            read.sort_by_key(|field| field.number);
            read
        }))
    }
}

/// Parses a field's line; `None` if it isn't understood, which a test catches.
fn field(line: &'static str, places: &FxHashMap<&'static str, usize>) -> Option<Field> {
    let mut words = line.splitn(4, ' ');
    let (number, name, holds) = (words.next()?.parse().ok()?, words.next()?, words.next()?);
    let (optional, holds) = holds.strip_prefix('?').map_or((false, holds), |rest| (true, rest));
    let (is_list, holds) = holds.strip_prefix("[]").map_or((false, holds), |rest| (true, rest));
    let holds = match holds {
        "text" => Holds::Text,
        "whole" => Holds::Whole,
        "signed" => Holds::Signed,
        "double" => Holds::Double,
        "float" => Holds::Float,
        "duration" => Holds::Duration,
        message => match message.strip_prefix('.')? {
            ANY => Holds::Any,
            name => places.get(name).map_or(Holds::Free, |place| Holds::Message(*place)),
        },
    };
    // A pattern may contain spaces, so it comes last.
    let rules = words.next().unwrap_or_default();
    let (rules, pattern) = rules.split_once("pattern=").map_or((rules, None), |(rules, it)| (rules, Some(it)));
    let pattern = pattern.map(|pattern| Some(Rule::Fits(pattern, OnceLock::new())));
    let rules = rules.split_ascii_whitespace().map(rule).chain(pattern).collect::<Option<_>>()?;
    let field = Field { number, name, optional, is_list, is_judged_whole: true, holds, rules };
    let counts = field.rules.iter().any(|rule| matches!(rule, Rule::Most(_) | Rule::Distinct));
    Some(Field { is_judged_whole: counts || field.as_a_whole(&[], false).is_some(), ..field })
}

fn rule(word: &'static str) -> Option<Rule> {
    let (name, value) = word.split_once('=').unwrap_or((word, ""));
    let size = || value.parse().ok();
    let bound = || value.parse().ok();
    Some(match name {
        "needed" => Rule::Needed,
        "one" => Rule::One(value.split('|').map(|number| number.parse().ok()).collect::<Option<_>>()?),
        "fewest" => Rule::Fewest(size()?),
        "most" => Rule::Most(size()?),
        "distinct" => Rule::Distinct,
        "or_empty" => Rule::OrEmpty,
        "min_len" => Rule::Shortest(size()?),
        "max_len" => Rule::Longest(size()?),
        "max_bytes" => Rule::MostBytes(size()?),
        "header_name" => Rule::HeaderName { strict: false },
        "header_name_strictly" => Rule::HeaderName { strict: true },
        "header_value" => Rule::HeaderValue { strict: false },
        "header_value_strictly" => Rule::HeaderValue { strict: true },
        "prefix" => Rule::Begins(value),
        "suffix" => Rule::Ends(value),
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

    fn judged<M: Message + Name>(message: &M) -> Option<String> {
        fault(&M::full_name(), &message.encode_to_vec())
    }

    fn route(header: &str) -> Route {
        let header = HeaderValue { key: header.to_owned(), ..HeaderValue::default() };
        Route {
            r#match: Some(RouteMatch {
                path_specifier: Some(route_match::PathSpecifier::Prefix("/".to_owned())),
                ..RouteMatch::default()
            }),
            action: Some(route::Action::Route(RouteAction {
                cluster_specifier: Some(route_action::ClusterSpecifier::Cluster("a".to_owned())),
                ..RouteAction::default()
            })),
            response_headers_to_add: vec![HeaderValueOption { header: Some(header), ..HeaderValueOption::default() }],
            ..Route::default()
        }
    }

    #[test]
    fn every_line_of_the_table_is_understood() {
        for line in TEXT.lines().filter_map(|line| line.strip_prefix(' ')) {
            assert!(field(line, &TABLE.places).is_some(), "{line}");
        }
        assert!(TABLE.messages.len() > 500, "the table is there");
        assert!(
            (0..).map_while(|place| TABLE.fields(place)).all(|fields| fields.len() <= 128),
            "each field has a mark"
        );
        let patterns = (0..).map_while(|place| TABLE.fields(place)).flatten().flat_map(|field| &field.rules);
        let patterns = patterns.filter_map(|rule| if let Rule::Fits(pattern, _) = rule { Some(pattern) } else { None });
        for pattern in patterns {
            assert!(Regex::new(pattern).is_ok(), "{pattern}");
        }
    }

    #[test]
    fn a_fault_is_named_by_its_field_at_any_depth() {
        assert_eq!(judged(&route("x-a")), None);
        let wrong = "response_headers_to_add[0].header.key";
        assert_eq!(judged(&route("")), Some(format!("{wrong} is empty")));
        assert_eq!(judged(&route("a\nb")), Some(format!("{wrong} has a line break")));
        let host = |domains: &[&str], names: &[&str]| VirtualHost {
            name: "a".to_owned(),
            domains: domains.iter().map(|&it| it.to_owned()).collect(),
            routes: names.iter().copied().map(route).collect(),
            ..VirtualHost::default()
        };
        assert_eq!(judged(&host(&[], &["x"])), Some("domains has too few items: the minimum is 1".to_owned()));
        assert_eq!(judged(&pack(&host(&["*"], &["x", ""]))), Some(format!("routes[1].{wrong} is empty")));
        let for_all = Route { r#match: None, ..route("x") };
        assert_eq!(judged(&for_all), Some("match is missing".to_owned()));
    }
}
