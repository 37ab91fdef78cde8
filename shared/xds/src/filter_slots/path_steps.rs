//! Splits the JSON pointer or JSON path of a patch into steps, without a document to apply it to.

/// One step from a value to those inside it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step<'p> {
    /// The field or index. `None` if it can be any, as with a wildcard, a filter or several selectors.
    pub(super) name: Option<&'p str>,
    /// Whether it follows `..`.
    pub(super) is_at_any_depth: bool,
}

/// The steps of a pointer, which may lack its first `/`. Their escapes stay.
pub(super) fn pointer_steps(pointer: &str) -> Vec<Step<'_>> {
    let names = pointer.split('/').filter(|name| !name.is_empty());
    let steps = names.map(|name| Step {
        name: Some(name),
        is_at_any_depth: false,
    });
    steps.collect()
}

/// The steps of a JSON path, which may lack its `$`. `None` if it can't be read.
pub(super) fn json_path_steps(path: &str) -> Option<Vec<Step<'_>>> {
    let mut steps = Vec::new();
    let mut rest = path.strip_prefix('$').unwrap_or(path).trim();
    while !rest.is_empty() {
        let is_at_any_depth = rest.starts_with("..");
        rest = rest.trim_start_matches('.');
        let name;
        if let Some(inside) = rest.strip_prefix('[') {
            let (selectors, after) = split_at_closing_bracket(inside)?;
            name = only_name(selectors.trim());
            rest = after;
        } else {
            let (word, after) = rest.split_at_checked(rest.find(['.', '[']).unwrap_or(rest.len()))?;
            name = Some(word.trim()).filter(|word| *word != "*");
            rest = after;
        }
        steps.push(Step { name, is_at_any_depth });
        rest = rest.trim_start();
    }
    Some(steps)
}

/// What is before and after the `]` that closes a bracket just before `text`.
fn split_at_closing_bracket(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0_usize;
    let mut quote = None;
    let mut letters = text.char_indices();
    while let Some((position, letter)) = letters.next() {
        match (quote, letter) {
            (Some(_), '\\') => {
                letters.next();
            }
            (Some(opening), _) if opening == letter => quote = None,
            (None, '\'' | '"') => quote = Some(letter),
            (None, '[') => depth += 1,
            (None, ']') if depth == 0 => return Some((text.get(..position)?, text.get(position + 1..)?)),
            (None, ']') => depth -= 1,
            _ => {}
        }
    }
    None
}

/// The name in `selectors`, if they are one quoted name without escapes.
fn only_name(selectors: &str) -> Option<&str> {
    let name = selectors.strip_prefix(['\'', '"'])?.strip_suffix(['\'', '"'])?;
    (!name.contains(['\'', '"', '\\'])).then_some(name)
}
