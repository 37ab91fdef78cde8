//! Texts that a regular expression matches.

use regex_syntax::hir::{Class, ClassUnicode, Hir, HirKind};

/// The characters that are tried for a class, in order.
const PREFERRED: &str = "xa0A-_./";

const MAX_LENGTH: usize = 300;

/// A shortest text for the first alternatives of `pattern`, and a longer one for its last. Assertions are ignored, so
/// they may not match.
pub(super) fn matching(pattern: &str) -> Vec<String> {
    let Ok(hir) = regex_syntax::parse(pattern) else {
        return Vec::new();
    };
    let mut examples = Vec::new();
    for is_longer in [false, true] {
        let mut text = String::new();
        if append(&hir, is_longer, &mut text).is_some() {
            examples.push(text.replace("//", "/x/"));
        }
    }
    examples
}

/// Appends an example of `hir` to `text`; `None` if there is none, or the text gets too long.
fn append(hir: &Hir, is_longer: bool, text: &mut String) -> Option<()> {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => text.push_str(str::from_utf8(&literal.0).ok()?),
        HirKind::Class(Class::Unicode(class)) => text.push(example_character(class)?),
        HirKind::Class(Class::Bytes(class)) => text.push(class.iter().next()?.start().into()),
        HirKind::Repetition(repetition) => {
            let at_least_once = is_longer && repetition.max != Some(0);
            let times = repetition.min.max(u32::from(at_least_once));
            for _ in 0..times {
                append(&repetition.sub, is_longer, text)?;
            }
        }
        HirKind::Capture(capture) => append(&capture.sub, is_longer, text)?,
        HirKind::Concat(parts) => {
            for part in parts {
                append(part, is_longer, text)?;
            }
        }
        HirKind::Alternation(options) => append(choose_alternative(options, is_longer)?, is_longer, text)?,
    }
    (text.len() <= MAX_LENGTH).then_some(())
}

fn example_character(class: &ClassUnicode) -> Option<char> {
    let is_member = |c: &char| class.iter().any(|range| (range.start()..=range.end()).contains(c));
    match PREFERRED.chars().find(is_member) {
        Some(preferred) => Some(preferred),
        None => Some(class.iter().next()?.start()),
    }
}

fn choose_alternative(options: &[Hir], is_longer: bool) -> Option<&Hir> {
    if !is_longer {
        return options.first();
    }
    // An assertion is avoided: `(/|$)(.*)` continues only after its first alternative.
    let is_text = |option: &&Hir| !matches!(option.kind(), HirKind::Look(_));
    options.iter().rfind(is_text).or(options.last())
}
