//! How far patches may go. Whoever may write an EnvoyProxy may write them, and a few lines can ask for more memory, stack or time than
//! there is.

use serde_json::Value;

/// So many objects and lists may be inside each other; Envoy reads no more messages than that inside each other.
const DEPTH: usize = 100;
/// About what one value takes in memory beside its text, in bytes.
const VALUE: usize = 100;

/// So many bytes a JSON path may have.
const PATH_LENGTH: usize = 4096;
/// So many brackets it may have inside each other: each multiplies the time to read it.
const PATH_DEPTH: usize = 6;
/// So often it may search all levels (`..`).
const DESCENTS: usize = 2;
/// So often it may find the same place (`[0, 0]`).
const REPEATS: usize = 64;

/// How much patches may still add to documents, in bytes of memory.
#[derive(Debug)]
pub struct Allowance(usize);

impl Allowance {
    /// For a bootstrap or a manifest: Kubernetes stores no object that is much larger.
    pub const OBJECT: Self = Self(2 << 20);
    /// For all that a fleet is served: enough to add a filter's settings to each of 20,000 routes.
    pub const FLEET: Self = Self(128 << 20);

    /// Takes what it costs to put `value` at `pointer`.
    pub(super) fn put(&mut self, value: &Value, pointer: &str) -> Result<(), String> {
        self.take(pointer.len())?;
        self.put_below(value, pointer.matches('/').count())
    }

    /// Takes what so many empty values cost.
    pub(super) fn fill(&mut self, values: usize) -> Result<(), String> {
        self.take(values.saturating_mul(VALUE))
    }

    fn put_below(&mut self, value: &Value, depth: usize) -> Result<(), String> {
        if depth > DEPTH {
            return Err(format!("more than {DEPTH} objects and lists would be inside each other"));
        }
        self.fill(1)?;
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
            Value::String(text) => self.take(text.len()),
            Value::Array(items) => items.iter().try_for_each(|item| self.put_below(item, depth + 1)),
            Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
                self.take(name.len())?;
                self.put_below(field, depth + 1)
            }),
        }
    }

    fn take(&mut self, bytes: usize) -> Result<(), String> {
        self.0 = self.0.checked_sub(bytes).ok_or("the patches together add too much")?;
        Ok(())
    }
}

/// Checks that a JSON path can be read and followed in about the time of a walk through the document.
pub(super) fn check_path(path: &str) -> Result<(), String> {
    if path.len() > PATH_LENGTH {
        return Err(format!("is longer than {PATH_LENGTH} bytes"));
    }
    let bare = without_strings(path);
    if bare.matches("..").count() > DESCENTS {
        return Err(format!("has `..` more than {DESCENTS} times; name the fields in between"));
    }
    if bare.matches('$').count() > 1 {
        return Err("has `$` in a filter; compare with a value, or with a field below `@`".to_owned());
    }
    // For each bracket that is open, how many parts it has so far.
    let (mut open, mut repeats) = (Vec::new(), 1_usize);
    for character in bare.chars() {
        match character {
            '[' | '(' if open.len() == PATH_DEPTH => {
                return Err(format!("has more than {PATH_DEPTH} brackets inside each other"));
            }
            '[' | '(' => open.push(1),
            ',' => open.last_mut().into_iter().for_each(|parts| *parts += 1),
            ']' => repeats = repeats.saturating_mul(open.pop().unwrap_or(1)),
            ')' => drop(open.pop()),
            _ => {}
        }
    }
    if repeats > REPEATS { Err(format!("names more than {REPEATS} alternatives; use `*` or a filter")) } else { Ok(()) }
}

/// A path without what stands in quotes.
fn without_strings(path: &str) -> String {
    let (mut bare, mut quote, mut characters) = (String::new(), None, path.chars());
    while let Some(character) = characters.next() {
        match (quote, character) {
            (None, '"' | '\'') => quote = Some(character),
            (None, _) => bare.push(character),
            (Some(_), '\\') => drop(characters.next()),
            (Some(_), _) => quote = quote.filter(|quote| *quote != character),
        }
    }
    bare
}
