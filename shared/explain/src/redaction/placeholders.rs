//! The placeholders of a support bundle, and the record of which values they replace.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::REDACTED;

/// Values shorter than this are not searched for in messages: they would match ordinary words.
const MIN_SEARCHED_LENGTH: usize = 6;

/// The values that were redacted from one bundle, and the words that were kept. Equal values get the same placeholder,
/// so that routes conflict and match as they did. A placeholder's number says nothing about its value.
#[derive(Default)]
pub struct Placeholders {
    numbers: HashMap<String, usize>,
    /// By the longest word of a value: that word's offset in the value, and the value's length.
    shapes: HashMap<String, BTreeSet<(usize, usize)>>,
    /// The words of redacted values that aren't ordinary words. A message may quote a value in part, or escaped.
    unusual: HashSet<String>,
    /// The words of everything that is kept, in lower case.
    kept: HashSet<String>,
}

impl Placeholders {
    /// The placeholder for `value`.
    pub(super) fn assign(&mut self, value: &str) -> String {
        if value == REDACTED {
            return REDACTED.to_owned();
        }
        if let Some(known) = self.lookup(value) {
            return known;
        }
        let number = self.numbers.len() + 1;
        self.numbers.insert(value.to_owned(), number);
        if let Some((at, word)) = words(value)
            .max_by_key(|(_, word)| word.len())
            .filter(|_| value.len() >= MIN_SEARCHED_LENGTH)
        {
            self.shapes
                .entry(word.to_owned())
                .or_default()
                .insert((at, value.len()));
        }
        self.unusual.extend(
            words(value)
                .map(|(_, word)| word)
                .filter(|word| is_unusual(word))
                .map(str::to_owned),
        );
        format!("{REDACTED}-{number}")
    }

    /// The placeholder for `value`, if it was redacted.
    pub(super) fn lookup(&self, value: &str) -> Option<String> {
        self.numbers.get(value).map(|number| format!("{REDACTED}-{number}"))
    }

    /// Records that `text` is in the bundle in clear.
    pub(super) fn keep(&mut self, text: &str) {
        self.kept.extend(words(text).map(|(_, word)| word.to_ascii_lowercase()));
    }

    /// Whether `word` is in the bundle in clear.
    pub(super) fn is_kept(&self, word: &str) -> bool {
        self.kept.contains(&word.to_ascii_lowercase())
    }

    /// `text` without the redacted values. A value that is also a name, such as `production`, stays.
    pub(super) fn replace_in(&self, text: &str) -> String {
        let mut replaced = String::new();
        let mut done = 0;
        for (at, word) in words(text) {
            let whole = |&(offset, length): &(usize, usize)| {
                let start = at.checked_sub(offset).filter(|start| *start >= done)?;
                let value = text.get(start..start + length)?;
                let placeholder = self.lookup(value)?;
                words(value)
                    .any(|(_, word)| !self.is_kept(word))
                    .then_some((start, start + length, placeholder))
            };
            let part = || {
                let is_it = at >= done && self.unusual.contains(word) && !self.is_kept(word);
                is_it.then(|| (at, at + word.len(), REDACTED.to_owned()))
            };
            let found = self
                .shapes
                .get(word)
                .and_then(|shapes| shapes.iter().rev().find_map(whole))
                .or_else(part);
            if let Some((start, end, placeholder)) = found {
                replaced.extend([text.get(done..start).unwrap_or_default(), &placeholder]);
                done = end;
            }
        }
        replaced + text.get(done..).unwrap_or_default()
    }
}

/// Whether `text` is a numbered placeholder.
pub fn is_placeholder(text: &str) -> bool {
    let number = text.strip_prefix(REDACTED).and_then(|rest| rest.strip_prefix('-'));
    number.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

/// `text` with `redacted` for each `redacted-7`.
pub(super) fn without_numbers(text: &str) -> String {
    let mut parts = text.split("redacted-");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        text + REDACTED + part.trim_start_matches(|sign: char| sign.is_ascii_digit())
    })
}

/// The runs of letters and digits in `text`, with their offsets.
pub(super) fn words(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut next = 0;
    let all = text
        .split_inclusive(|sign: char| !sign.is_alphanumeric())
        .map(move |part| {
            let at = next;
            next += part.len();
            (at, part.trim_end_matches(|sign: char| !sign.is_alphanumeric()))
        });
    all.filter(|(_, word)| !word.is_empty())
}

fn is_unusual(word: &str) -> bool {
    let is_mixed = word.chars().skip(1).any(|sign| !sign.is_lowercase());
    word.len() >= MIN_SEARCHED_LENGTH && (is_mixed || word.len() >= 16)
}
