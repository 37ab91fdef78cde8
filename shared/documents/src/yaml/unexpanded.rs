//! Checks the size and depth of a text as it is written, with a streaming parser that keeps nothing. It is the parser
//! inside `serde_yaml`: any other one reads some texts differently, and those would escape the limits.

use libyaml::{Encoding, Event, ParserBuilder};

use super::{FILE_BYTES, Limit, MAX_BRACKETS, MAX_DEPTH, expanded};

/// The characters that end a line in YAML 1.1.
const LINE_ENDS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// The steps that a text may cost the parser without a check of its depth.
const MAX_STEPS: u64 = 20_000_000;

/// Checks that `documents` have at most `max_values` values together. Most texts need no parsing for that.
pub(super) fn check(documents: &[&str], max_values: u64) -> Result<(), (usize, Limit)> {
    let bytes: u64 = documents.iter().map(|text| text.len() as u64).sum();
    if bytes > FILE_BYTES {
        return Err((0, Limit::FileBytes));
    }

    let possible_values: u64 = documents.iter().map(|text| max_possible_values(text)).sum();
    let may_exceed = possible_values > max_values;

    let mut total = 0;
    for (index, text) in documents.iter().enumerate() {
        if has_tag_directive(text) {
            return Err((index, Limit::TagDirective));
        }
        if may_exceed || may_be_slow(text) {
            total += count_values(text, max_values - total).map_err(|limit| (index, limit))?;
        }
        if total > max_values {
            return Err((index, Limit::Values(max_values)));
        }
    }
    Ok(())
}

/// Whether deep nesting could make `text` slow to parse: each value costs a step for each open bracket.
fn may_be_slow(text: &str) -> bool {
    let brackets = count_brackets(text);
    brackets > MAX_BRACKETS || (brackets > MAX_DEPTH && brackets as u64 * max_possible_values(text) > MAX_STEPS)
}

/// The number of opening brackets, in strings too.
pub(super) fn count_brackets(text: &str) -> usize {
    text.bytes().filter(|byte| matches!(byte, b'[' | b'{')).count()
}

/// An upper bound of the values in `text`: each one needs an indicator, and an indicator makes at most three.
fn max_possible_values(text: &str) -> u64 {
    let indicators = text
        .bytes()
        .filter(|byte| matches!(byte, b',' | b':' | b'-' | b'?' | b'[' | b'{'))
        .count();
    1 + 3 * indicators as u64
}

fn has_tag_directive(text: &str) -> bool {
    let starts_line = |before: &str| before.trim_start_matches('\u{feff}').is_empty() || before.ends_with(LINE_ENDS);
    text.contains("%TAG")
        && text
            .match_indices("%TAG")
            .any(|(at, _)| text.get(..at).is_some_and(starts_line))
}

/// Counts the values up to the first syntax error, and stops once there are more than `max_values`.
fn count_values(text: &str, max_values: u64) -> Result<u64, Limit> {
    let (as_json, is_json) = expanded::count_json_values(text, max_values);
    if is_json || as_json > max_values {
        return Ok(as_json);
    }
    let Ok(builder) = ParserBuilder::new(text.as_bytes()) else {
        return Ok(as_json);
    };
    let parser = builder.encoding(Encoding::Utf8).finish();

    let mut count = 0;
    let mut depth = 0_usize;
    for event in parser.into_iter().map_while(Result::ok) {
        match event {
            Event::MappingStart { .. } | Event::SequenceStart { .. } => {
                count += 1;
                depth += 1;
            }
            Event::MappingEnd | Event::SequenceEnd => depth = depth.saturating_sub(1),
            Event::Scalar { .. } | Event::Alias { .. } => count += 1,
            _ => {}
        }
        if depth > MAX_DEPTH {
            return Err(Limit::Depth);
        }
        if count > max_values {
            break;
        }
    }
    Ok(count.max(as_json))
}
