//! Parses a YAML or JSON document into a tree that has the byte range of each value.

use std::ops::Range;

use granit_parser::{Event, Options, Parser};

/// A value in a document, with its byte range.
pub(crate) struct YamlNode {
    pub(crate) place: Range<usize>,
    /// Whether it is written in braces or brackets.
    pub(crate) is_flow: bool,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    Scalar,
    Mapping(Vec<YamlField>),
    Sequence(Vec<YamlNode>),
}

pub(crate) struct YamlField {
    pub(crate) name: String,
    /// Where its name begins.
    pub(crate) start: usize,
    /// The offset just after the colon.
    pub(crate) colon: usize,
    pub(crate) value: YamlNode,
}

/// The parser's events, each with its byte range.
type Events<'t> = dyn Iterator<Item = (Event<'t>, Range<usize>)> + 't;

impl YamlNode {
    /// The tree of a document.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut options = Options::default();
        options.set_emit_comments(false);
        let mut events = Parser::new_from_str_with_options(text, options)
            .map_while(Result::ok)
            .filter_map(|(event, span)| Some((event, span.byte_range()?)));

        // Skip the events that start the stream and the document.
        let (first, place) = events.by_ref().find(|(event, _)| {
            matches!(
                event,
                Event::MappingStart { .. } | Event::SequenceStart { .. } | Event::Scalar { .. }
            )
        })?;
        read_node(text, &first, place, &mut events)
    }

    /// The field `name`, if this is a mapping that has it.
    pub(crate) fn field(&self, name: &str) -> Option<&YamlField> {
        let Content::Mapping(fields) = &self.content else {
            return None;
        };
        fields.iter().find(|field| field.name == name)
    }

    /// The item whose index is `step`, if this is a list that has it.
    pub(crate) fn item(&self, step: &str) -> Option<&Self> {
        let Content::Sequence(items) = &self.content else {
            return None;
        };
        items.get(step.parse::<usize>().ok()?)
    }

    /// The value at the path `steps` below this one.
    pub(crate) fn descendant(&self, steps: &[String]) -> Option<&Self> {
        let mut node = self;
        for step in steps {
            node = match node.field(step) {
                Some(field) => &field.value,
                None => node.item(step)?,
            };
        }
        Some(node)
    }
}

/// Reads the value that begins with `event`, which is at `place`.
fn read_node(text: &str, event: &Event<'_>, place: Range<usize>, events: &mut Events<'_>) -> Option<YamlNode> {
    let start = place.start;
    let mut is_flow = text.get(start..)?.starts_with(['{', '[']);

    let (content, end) = match event {
        Event::Scalar { .. } | Event::Alias { .. } => (Content::Scalar, start + text.get(place)?.trim_end().len()),
        Event::SequenceStart { .. } => {
            let (items, closed_at) = read_items(text, events)?;
            // A block list without indentation starts at its first item, which may have brackets.
            is_flow &= items.first().is_none_or(|item| item.place.start > start);
            let end = if is_flow {
                end_of_closing_bracket(text, start..closed_at)?
            } else {
                items.last().map_or(start, |item| item.place.end)
            };
            (Content::Sequence(items), end)
        }
        Event::MappingStart { .. } => {
            let (fields, closed_at) = read_fields(text, events)?;
            let end = if is_flow {
                end_of_closing_bracket(text, start..closed_at)?
            } else {
                fields.last().map_or(start, |field| field.value.place.end)
            };
            (Content::Mapping(fields), end)
        }
        _ => return None,
    };
    Some(YamlNode {
        place: start..end,
        is_flow,
        content,
    })
}

/// Reads the items of a list. Also returns where the event that closes it ends.
fn read_items(text: &str, events: &mut Events<'_>) -> Option<(Vec<YamlNode>, usize)> {
    let mut items = Vec::new();
    loop {
        let (event, place) = events.next()?;
        if matches!(event, Event::SequenceEnd { .. }) {
            return Some((items, place.end));
        }
        items.push(read_node(text, &event, place, events)?);
    }
}

/// Reads the fields of a mapping. Also returns where the event that closes it ends.
fn read_fields(text: &str, events: &mut Events<'_>) -> Option<(Vec<YamlField>, usize)> {
    let mut fields = Vec::new();
    loop {
        let (event, name_place) = events.next()?;
        let name = match event {
            Event::MappingEnd { .. } => return Some((fields, name_place.end)),
            Event::Scalar { value: name, .. } => name.into_owned(),
            _ => return None,
        };
        let colon = name_place.end + text.get(name_place.end..)?.find(':')? + 1;

        let (event, value_place) = events.next()?;
        let mut value = read_node(text, &event, value_place, events)?;
        if value.place.is_empty() {
            // The value is empty, so the parser's span points at the next token.
            value.place = colon..colon;
        }
        fields.push(YamlField {
            name,
            start: name_place.start,
            colon,
            value,
        });
    }
}

/// The offset just after the last closing bracket in `range`. The parser's span for that bracket can extend past the end
/// of the line.
fn end_of_closing_bracket(text: &str, range: Range<usize>) -> Option<usize> {
    let start = range.start;
    Some(start + text.get(range)?.rfind(['}', ']'])? + 1)
}
