//! Texts that a regular expression matches.

use regex_syntax::hir::{Class, Hir, HirKind};

/// The characters that are tried for a class, in order.
const PREFERRED: &str = "xa0A-_./";

const MAX_LENGTH: usize = 300;

/// A shortest text for the first alternatives of `pattern`, and a longer one for its last. Assertions are ignored, so
/// they may not match.
pub(super) fn matching(pattern: &str) -> Vec<String> {
    let Ok(hir) = regex_syntax::parse(pattern) else {
        return Vec::new();
    };
    let example = |is_longer| {
        let mut text = String::new();
        append(&hir, is_longer, &mut text).map(|()| text.replace("//", "/x/"))
    };
    [false, true].into_iter().filter_map(example).collect()
}

fn append(hir: &Hir, is_longer: bool, text: &mut String) -> Option<()> {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => text.push_str(str::from_utf8(&literal.0).ok()?),
        HirKind::Class(Class::Unicode(class)) => {
            let is_member = |it: &char| class.iter().any(|range| (range.start()..=range.end()).contains(it));
            text.push(
                PREFERRED
                    .chars()
                    .find(is_member)
                    .or_else(|| Some(class.iter().next()?.start()))?,
            );
        }
        HirKind::Class(Class::Bytes(class)) => text.push(class.iter().next()?.start().into()),
        HirKind::Repetition(repetition) => {
            let times = repetition.min.max(u32::from(is_longer && repetition.max != Some(0)));
            (0..times).try_for_each(|_| append(&repetition.sub, is_longer, text))?;
        }
        HirKind::Capture(capture) => append(&capture.sub, is_longer, text)?,
        HirKind::Concat(parts) => parts.iter().try_for_each(|part| append(part, is_longer, text))?,
        HirKind::Alternation(options) => {
            // `(/|$)(.*)` continues only after its first alternative.
            let is_text = |it: &&Hir| !matches!(it.kind(), HirKind::Look(_));
            append(
                if is_longer {
                    options.iter().rfind(is_text).or(options.last())
                } else {
                    options.first()
                }?,
                is_longer,
                text,
            )?;
        }
    }
    (text.len() <= MAX_LENGTH).then_some(())
}
