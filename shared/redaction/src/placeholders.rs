//! The placeholders of a support bundle, and the record of which values they replace.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::REDACTED;

/// Values shorter than this are not searched for in messages: they would match ordinary words.
const MIN_SEARCHED_LENGTH: usize = 6;

/// The values that were redacted from one bundle, and the words that were kept. Equal values get the same placeholder,
/// so that routes conflict and match as they did. A placeholder's number says nothing about its value.
#[derive(Default)]
pub struct Placeholders {
    numbers: HashMap<String, usize>,
    /// The shapes of the redacted values, by their longest word.
    shapes: HashMap<String, BTreeSet<ValueShape>>,
    /// The words of redacted values that aren't ordinary words. A message may quote a value in part, or escaped.
    unusual: HashSet<String>,
    /// The words of everything that is kept, in lower case.
    kept: HashSet<String>,
}

/// Where a redacted value lies around its longest word.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ValueShape {
    /// The offset of that word in the value.
    word_offset: usize,
    length: usize,
}

/// A part of a text, and the placeholder for it.
struct Replacement {
    start: usize,
    end: usize,
    placeholder: String,
}

impl Placeholders {
    /// The placeholder for `value`.
    pub(crate) fn assign(&mut self, value: &str) -> String {
        if value == REDACTED {
            return REDACTED.to_owned();
        }
        if let Some(known) = self.lookup(value) {
            return known;
        }
        let number = self.numbers.len() + 1;
        self.numbers.insert(value.to_owned(), number);
        self.remember_words(value);
        format!("{REDACTED}-{number}")
    }

    /// Records the words by which [`Self::replace_in`] finds `value`.
    fn remember_words(&mut self, value: &str) {
        if value.len() >= MIN_SEARCHED_LENGTH
            && let Some((word_offset, longest)) = words(value).max_by_key(|(_, word)| word.len())
        {
            let shape = ValueShape {
                word_offset,
                length: value.len(),
            };
            self.shapes.entry(longest.to_owned()).or_default().insert(shape);
        }
        for (_, word) in words(value) {
            if is_unusual(word) {
                self.unusual.insert(word.to_owned());
            }
        }
    }

    /// The placeholder for `value`, if it was redacted.
    pub(crate) fn lookup(&self, value: &str) -> Option<String> {
        self.numbers.get(value).map(|number| format!("{REDACTED}-{number}"))
    }

    /// Records that `text` is in the bundle in clear.
    pub(crate) fn keep(&mut self, text: &str) {
        self.kept.extend(words(text).map(|(_, word)| word.to_ascii_lowercase()));
    }

    /// Whether `word` is in the bundle in clear.
    pub(crate) fn is_kept(&self, word: &str) -> bool {
        self.kept.contains(&word.to_ascii_lowercase())
    }

    /// `text` without the redacted values. A value that is also a name, such as `production`, stays.
    pub(crate) fn replace_in(&self, text: &str) -> String {
        let mut replaced = String::new();
        // The text before this offset is in `replaced`.
        let mut done = 0;
        for (at, word) in words(text) {
            if at < done {
                continue;
            }
            let whole_value = self.find_value_around(text, at, word, done);
            if let Some(found) = whole_value.or_else(|| self.find_part_of_value(at, word)) {
                replaced.push_str(text.get(done..found.start).unwrap_or_default());
                replaced.push_str(&found.placeholder);
                done = found.end;
            }
        }
        replaced + text.get(done..).unwrap_or_default()
    }

    /// A redacted value in `text` whose longest word is `word`, at the offset `at`. It doesn't start before `earliest`.
    fn find_value_around(&self, text: &str, at: usize, word: &str, earliest: usize) -> Option<Replacement> {
        for shape in self.shapes.get(word)?.iter().rev() {
            if let Some(start) = at.checked_sub(shape.word_offset)
                && start >= earliest
                && let Some(value) = text.get(start..start + shape.length)
                && let Some(placeholder) = self.lookup(value)
                && words(value).any(|(_, word)| !self.is_kept(word))
            {
                return Some(Replacement {
                    start,
                    end: start + shape.length,
                    placeholder,
                });
            }
        }
        None
    }

    /// `word`, at the offset `at`, if it is an unusual word that only redacted values have.
    fn find_part_of_value(&self, at: usize, word: &str) -> Option<Replacement> {
        if !self.unusual.contains(word) || self.is_kept(word) {
            return None;
        }
        Some(Replacement {
            start: at,
            end: at + word.len(),
            placeholder: REDACTED.to_owned(),
        })
    }
}

/// Whether `text` is a numbered placeholder.
pub fn is_placeholder(text: &str) -> bool {
    let number = text.strip_prefix(REDACTED).and_then(|rest| rest.strip_prefix('-'));
    number.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

/// `text` with `redacted` for each `redacted-7`.
pub(crate) fn without_numbers(text: &str) -> String {
    let mut parts = text.split("redacted-");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        result.push_str(REDACTED);
        result.push_str(part.trim_start_matches(|sign: char| sign.is_ascii_digit()));
    }
    result
}

/// The runs of letters and digits in `text`, with their offsets.
pub(crate) fn words(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_separator = |sign: char| !sign.is_alphanumeric();
    let mut next_offset = 0;
    let parts = text.split_inclusive(is_separator).map(move |part| {
        let offset = next_offset;
        next_offset += part.len();
        (offset, part.trim_end_matches(is_separator))
    });
    parts.filter(|(_, word)| !word.is_empty())
}

/// Whether `word` is too long or too mixed to be an ordinary word.
fn is_unusual(word: &str) -> bool {
    let is_mixed = word.chars().skip(1).any(|sign| !sign.is_lowercase());
    word.len() >= MIN_SEARCHED_LENGTH && (is_mixed || word.len() >= 16)
}
