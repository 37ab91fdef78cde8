//! A parser of RE2 syntax: validates an expression, estimates its program size, and translates it to Rust's regex
//! syntax.
//!
//! The two syntaxes differ: each has forms that the other rejects or interprets differently.

use std::fmt::Write as _;

use super::unicode_groups;

/// The maximum count of one repetition, and of the product of nested ones.
const MAX_REPETITION: u64 = 1_000;
/// The maximum program size in Envoy, in steps (RE2 instructions). It has 8 MB, a step takes 16 bytes, and some are
/// overhead.
const MAX_STEPS: u64 = 500_000;

/// Translates `expression` to a Rust byte regex, if RE2 accepts it.
///
/// # Errors
/// A message on what is wrong with it.
pub(super) fn to_rust_syntax(expression: &str) -> Result<String, String> {
    let rust = String::with_capacity(2 * expression.len());
    Re2Parser {
        rest: expression,
        group: Group::default(),
        outer_groups: Vec::new(),
        rust,
        part_end: 0,
    }
    .read()
}

/// A part that a repetition can follow.
#[derive(Clone, Copy, Debug)]
struct Part {
    /// An upper bound on its steps.
    steps: u64,
    /// The product of its nested repetition counts.
    repeats: u64,
}

/// The contents of a group, as far as they are parsed.
#[derive(Clone, Copy, Debug, Default)]
struct Group {
    /// The steps of everything but the last part.
    steps: u64,
    repeats: u64,
    /// The last part; `None` after `(` or `|`.
    last: Option<Part>,
    /// Whether matching is case-insensitive.
    ignores_case: bool,
}

impl Group {
    fn push(&mut self, part: Part) {
        self.close();
        self.last = Some(part);
    }

    /// Ends the last part, so that no repetition can apply to it.
    fn close(&mut self) {
        if let Some(Part { steps, repeats }) = self.last.take() {
            self.steps = self.steps.saturating_add(steps);
            self.repeats = self.repeats.max(repeats);
        }
    }
}

struct Re2Parser<'e> {
    rest: &'e str,
    group: Group,
    outer_groups: Vec<Group>,
    /// The translation so far.
    rust: String,
    /// Where the last part ends in `rust`. A repetition is inserted there, even if flags follow.
    part_end: usize,
}

impl Re2Parser<'_> {
    fn take(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn read(mut self) -> Result<String, String> {
        let mut after_repetition = false;
        while let Some(next) = self.next() {
            let repetition = match next {
                '*' => Some((0, None)),
                '+' => Some((1, None)),
                '?' => Some((0, Some(1))),
                '{' => self.counted_repetition(),
                _ => None,
            };
            if let Some((min, max)) = repetition {
                let most_written = max.map(|max| max.to_string()).unwrap_or_default();
                let lazy = if self.take("?") { "?" } else { "" };
                self.rust
                    .insert_str(self.part_end, &format!("{{{min},{most_written}}}{lazy}"));
                if after_repetition {
                    return Err("a repetition follows a repetition: put the first one in parentheses".to_owned());
                }
                self.repeat(min, max)?;
                after_repetition = true;
                continue;
            }
            after_repetition = false;
            match next {
                '(' => self.open_group()?,
                ')' => self.end_group()?,
                '|' => {
                    self.rust.push('|');
                    self.group.close();
                    self.group.steps = self.group.steps.saturating_add(1);
                }
                '^' | '$' => self.write(1, next),
                '.' => self.write(8, next),
                '[' => self.class()?,
                '\\' => self.escape()?,
                other => self.literal(other.into()),
            }
        }
        if !self.outer_groups.is_empty() {
            return Err("a closing ) is missing".to_owned());
        }
        self.group.close();
        if self.group.steps > MAX_STEPS {
            return Err("it is too large for Envoy: use fewer repetitions".to_owned());
        }
        Ok(self.rust)
    }

    fn write(&mut self, steps: u64, text: impl std::fmt::Display) {
        // Writing to a String never fails.
        let _ = write!(self.rust, "{text}");
        self.part_end = self.rust.len();
        self.push(steps);
    }

    fn push(&mut self, steps: u64) {
        self.group.push(Part { steps, repeats: 1 });
    }

    fn literal(&mut self, character: u32) {
        let steps = steps_of(character, self.group.ignores_case);
        self.write(steps, Character(character));
    }

    /// Parses a counted repetition after `{`: `2}`, `2,}` or `2,5}`. Otherwise the brace is a literal.
    fn counted_repetition(&mut self) -> Option<(u64, Option<u64>)> {
        let (inside, rest) = self.rest.split_once('}')?;
        let (min, max) = match inside.split_once(',') {
            None => (count(inside)?, Some(count(inside)?)),
            Some((min, "")) => (count(min)?, None),
            Some((min, max)) => (count(min)?, Some(count(max)?)),
        };
        self.rest = rest;
        Some((min, max))
    }

    fn repeat(&mut self, min: u64, max: Option<u64>) -> Result<(), String> {
        let too_often = || format!("a repetition count must not exceed {MAX_REPETITION}, including nested repetitions");
        if min.max(max.unwrap_or(0)) > MAX_REPETITION {
            return Err(too_often());
        }
        if max.is_some_and(|max| max < min) {
            return Err("the minimum of a repetition must not exceed its maximum".to_owned());
        }
        let Some(Part { steps, repeats }) = self.group.last else {
            return Err("there is nothing to repeat before a repetition".to_owned());
        };
        let times = max.unwrap_or(min);
        let repeats = repeats.saturating_mul(times.max(1));
        if repeats > MAX_REPETITION && times >= 2 {
            return Err(too_often());
        }
        // Each optional copy takes one more step for the branch.
        let copies = times.max(1).saturating_mul(steps.saturating_add(1)).saturating_add(1);
        self.group.last = Some(Part { steps: copies, repeats });
        Ok(())
    }

    /// Parses a group or flags after `(`.
    fn open_group(&mut self) -> Result<(), String> {
        let mut inside = Group {
            ignores_case: self.group.ignores_case,
            repeats: 1,
            ..Group::default()
        };
        self.rust.push('(');
        if self.take("?") {
            let named = self.take("P<")
                || (self.rest.starts_with('<')
                    && !self.rest.starts_with("<=")
                    && !self.rest.starts_with("<!")
                    && self.take("<"));
            if named {
                let (name, rest) = self
                    .rest
                    .split_once('>')
                    .ok_or("a group name is not closed: write (?P<name>…)")?;
                if name.is_empty() || !name.chars().all(|it| it == '_' || it.is_alphanumeric()) {
                    return Err(format!("{name:?} is not a valid group name: use letters, digits and _"));
                }
                self.rest = rest;
            } else {
                let before = self.rest;
                let follows = self.flags(&mut inside)?;
                // Rust has the same flags.
                let flags = before.strip_suffix(self.rest).unwrap_or_default();
                let _ = write!(self.rust, "?{flags}");
                if !follows {
                    self.group.ignores_case = inside.ignores_case;
                    return Ok(());
                }
            }
        }
        self.outer_groups.push(std::mem::replace(&mut self.group, inside));
        Ok(())
    }

    /// Parses the flags after `(?`; returns whether a group follows.
    fn flags(&mut self, group: &mut Group) -> Result<bool, String> {
        let mut off = false;
        let mut any = false;
        loop {
            let next = self.next();
            match next {
                Some('i') => group.ignores_case = !off,
                Some('m' | 's' | 'U') => {}
                Some('-') if !off => {
                    (off, any) = (true, false);
                    continue;
                }
                Some(end @ (':' | ')')) if any || !off => return Ok(end == ':'),
                Some(other) => {
                    return Err(format!(
                        "(?{other} is not supported by RE2, which has the flags i, m, s and U, and (?P<name>…)"
                    ));
                }
                None => return Err("a closing ) is missing".to_owned()),
            }
            any = true;
        }
    }

    fn end_group(&mut self) -> Result<(), String> {
        let around = self.outer_groups.pop().ok_or("a ) has no matching (")?;
        self.rust.push(')');
        self.part_end = self.rust.len();
        let mut inside = std::mem::replace(&mut self.group, around);
        inside.close();
        self.group.push(Part {
            steps: inside.steps.saturating_add(2),
            repeats: inside.repeats.max(1),
        });
        Ok(())
    }

    /// Parses an escape outside a class.
    fn escape(&mut self) -> Result<(), String> {
        if self.take("Q") {
            let (text, rest) = self.rest.split_once("\\E").unwrap_or((self.rest, ""));
            self.rest = rest;
            text.chars().for_each(|character| self.literal(character.into()));
            return Ok(());
        }
        // Word boundaries are ASCII-only, and `\C` is any byte.
        let others = [
            ("b", r"(?-u:\b)"),
            ("B", r"(?-u:\B)"),
            ("A", r"\A"),
            ("z", r"\z"),
            ("C", "(?s-u:.)"),
        ];
        for (escape, rust) in others {
            if self.take(escape) {
                self.write(1, rust);
                return Ok(());
            }
        }
        if let Some((steps, class)) = self.escaped_class()? {
            self.write(steps, class);
            return Ok(());
        }
        let character = self.escaped_character()?;
        self.literal(character);
        Ok(())
    }

    /// Parses an escaped class such as `\d` or `\p{Greek}`; returns its steps and its Rust form.
    fn escaped_class(&mut self) -> Result<Option<(u64, String)>, String> {
        match self.peek() {
            Some(letter @ ('d' | 's' | 'w' | 'D' | 'S' | 'W')) => {
                self.next();
                let members = match letter.to_ascii_lowercase() {
                    'd' => "0-9",
                    's' => r"\t\n\f\r\x20",
                    _ => "0-9A-Za-z_",
                };
                let (steps, not) = if letter.is_ascii_lowercase() {
                    (4, "")
                } else {
                    (12, "^")
                };
                Ok(Some((steps, format!("[{not}{members}]"))))
            }
            Some(letter @ ('p' | 'P')) => {
                self.next();
                let name = if self.take("{") {
                    let (name, rest) = self
                        .rest
                        .split_once('}')
                        .ok_or("a class such as \\p{Greek} is not closed")?;
                    self.rest = rest;
                    name
                } else {
                    let before = self.rest;
                    self.next();
                    before.strip_suffix(self.rest).unwrap_or_default()
                };
                let (bare, negated) = name.strip_prefix('^').map_or((name, false), |bare| (bare, true));
                let letter = if (letter == 'P') == negated { 'p' } else { 'P' };
                let known = unicode_groups::steps(bare);
                known
                    .map(|steps| Some((steps, format!("\\{letter}{{{bare}}}"))))
                    .ok_or_else(|| {
                        format!(
                            "RE2 has no class {name:?}: it supports general categories such as Lu, and scripts such as \
                         Greek"
                        )
                    })
            }
            _ => Ok(None),
        }
    }

    /// Parses an escaped character; returns its code point.
    fn escaped_character(&mut self) -> Result<u32, String> {
        let Some(next) = self.next() else {
            return Err("it ends with a backslash".to_owned());
        };
        let unknown = || format!("\\{next} is not a valid RE2 escape sequence");
        match next {
            'a' => Ok(0x07),
            'f' => Ok(0x0c),
            'n' => Ok(0x0a),
            'r' => Ok(0x0d),
            't' => Ok(0x09),
            'v' => Ok(0x0b),
            'x' => {
                let digits = if self.take("{") {
                    let (digits, rest) = self.rest.split_once('}').ok_or_else(unknown)?;
                    self.rest = rest;
                    digits
                } else {
                    let (digits, rest) = self.rest.split_at_checked(2).ok_or_else(unknown)?;
                    self.rest = rest;
                    digits
                };
                let digits = digits
                    .bytes()
                    .all(|digit| digit.is_ascii_hexdigit())
                    .then_some(digits)
                    .ok_or_else(unknown)?;
                u32::from_str_radix(digits, 16)
                    .ok()
                    .filter(|code| *code <= 0x10_FFFF)
                    .ok_or_else(unknown)
            }
            '0'..='7' => {
                let octal = |it: Option<char>| it.and_then(|it| it.to_digit(8));
                // A single digit would be a backreference, which RE2 doesn't support.
                if next != '0' && octal(self.peek()).is_none() {
                    return Err(format!("\\{next} is a backreference, which RE2 does not support"));
                }
                let mut code = octal(Some(next)).unwrap_or_default();
                for _ in 0..2 {
                    let Some(digit) = octal(self.peek()) else { break };
                    code = code * 8 + digit;
                    self.next();
                }
                Ok(code)
            }
            other if other.is_ascii() && !other.is_ascii_alphanumeric() => Ok(other.into()),
            _ => Err(unknown()),
        }
    }

    /// Parses a character class after `[`.
    fn class(&mut self) -> Result<(), String> {
        let mut steps: u64 = if self.take("^") { 10 } else { 1 };
        self.rust.push_str(if steps == 10 { "[^" } else { "[" });
        let mut first = true;
        loop {
            if !first && self.take("]") {
                self.write(steps, ']');
                return Ok(());
            }
            first = false;
            if self.rest.starts_with("[:")
                && let Some((name, rest)) = self
                    .rest
                    .split_once(":]")
                    .map(|(name, rest)| (name.trim_start_matches("[:"), rest))
            {
                if !POSIX_CLASSES.contains(&name.strip_prefix('^').unwrap_or(name)) {
                    return Err(format!(
                        "there is no class [:{name}:]; use one of {}",
                        POSIX_CLASSES.join(", ")
                    ));
                }
                self.rest = rest;
                steps = steps.saturating_add(10);
                let _ = write!(self.rust, "[:{name}:]");
                continue;
            }
            if let Some(after) = self.rest.strip_prefix('\\') {
                let before = std::mem::replace(&mut self.rest, after);
                match self.escaped_class()? {
                    Some((more, class)) => {
                        steps = steps.saturating_add(more);
                        self.rust.push_str(&class);
                        continue;
                    }
                    None => self.rest = before,
                }
            }
            let from = self.class_member()?;
            let to = if self.rest.starts_with('-') && !self.rest.starts_with("-]") && self.rest.len() > 1 {
                self.take("-");
                self.class_member()?
            } else {
                from
            };
            if to < from {
                return Err("a character range is reversed".to_owned());
            }
            let _ = write!(self.rust, "{}-{}", Character(from), Character(to));
            steps = steps.saturating_add(if to < 0x80 && !self.group.ignores_case { 1 } else { 34 });
        }
    }

    /// One character of a class.
    fn class_member(&mut self) -> Result<u32, String> {
        match self.next() {
            Some('\\') => self.escaped_character(),
            Some(other) => Ok(other.into()),
            None => Err("a closing ] is missing".to_owned()),
        }
    }
}

/// A code point, displayed as a literal in Rust's regex syntax.
struct Character(u32);

impl std::fmt::Display for Character {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match char::from_u32(self.0) {
            Some(plain) if plain.is_ascii_alphanumeric() => write!(f, "{plain}"),
            Some(other) => write!(f, "\\x{{{:X}}}", u32::from(other)),
            // A surrogate, which occurs in no valid text.
            None => write!(f, "\\x{{FFFFF}}"),
        }
    }
}

const POSIX_CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "word",
    "xdigit",
];

/// Parses a repetition count. A leading 0 makes it invalid, and the brace a literal.
fn count(digits: &str) -> Option<u64> {
    let number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    let plain = digits.len() == 1 || !digits.starts_with('0');
    // RE2 reads at most nine digits.
    (number && plain && digits.len() <= 9)
        .then(|| digits.parse().ok())
        .flatten()
}

/// The steps of one character, including its other cases if matching is case-insensitive.
fn steps_of(character: u32, ignores_case: bool) -> u64 {
    match char::from_u32(character) {
        Some('k' | 'K' | 's' | 'S') if ignores_case => 4,
        Some(other) if other.is_ascii() => 1,
        _ if ignores_case => 12,
        _ => 4,
    }
}
