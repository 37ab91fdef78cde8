//! No source has the forms that save a line and cost the reader, and that Clippy has no lint for.

use crate::conventions::{SOURCE_FOLDERS, is_generated, is_identifier, sources};

/// A form that no source may have.
struct BannedForm {
    /// What it begins with.
    start: &'static str,
    /// Whether the text after `start` completes it.
    is_completed_by: fn(&str) -> bool,
    /// What to write instead.
    advice: &'static str,
}

const BANNED_FORMS: [BannedForm; 3] = [
    BannedForm {
        start: ".filter(",
        is_completed_by: |rest| rest.trim_start().starts_with("|_|"),
        advice: "this filter ignores its value: write `if`, or return early",
    },
    BannedForm {
        start: ".zip(",
        is_completed_by: |rest| rest.trim_start().starts_with('['),
        advice: "instead of zipping with an array, write `if let`, or a `for` loop over pairs",
    },
    BannedForm {
        start: "let (",
        is_completed_by: binds_names_to_tuple,
        advice: "write one `let` for each name",
    },
];

/// Whether `rest`, the text after `let (`, is like `a, b) = (x, y);`.
fn binds_names_to_tuple(rest: &str) -> bool {
    let Some((names, rest)) = rest.split_once(')') else {
        return false;
    };
    let are_plain_names = names
        .chars()
        .all(|sign| is_identifier(sign) || sign == ',' || sign.is_whitespace());
    if !are_plain_names {
        return false;
    }

    // A type may stand between the names and the value.
    let Some((before_value, value)) = rest.split_once('=') else {
        return false;
    };
    !before_value.contains(';') && is_one_parenthesis(value.trim_start())
}

/// Whether `value` begins with a parenthesis, and its statement ends where that closes.
fn is_one_parenthesis(value: &str) -> bool {
    if !value.starts_with('(') {
        return false;
    }
    let mut depth = 0;
    let mut signs = value.chars();
    for sign in signs.by_ref() {
        match sign {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            break;
        }
    }
    signs.next() == Some(';')
}

/// The line number of each banned form in `text`, with the advice for it.
fn banned_forms_in(text: &str) -> Vec<(usize, &'static str)> {
    let mut found = Vec::new();
    for form in &BANNED_FORMS {
        for (position, start) in text.match_indices(form.start) {
            let (before, rest) = text.split_at(position + start.len());
            if (form.is_completed_by)(rest) {
                found.push((before.lines().count(), form.advice));
            }
        }
    }
    found
}

#[test]
fn no_source_has_a_form_that_hides_an_if_or_a_let() {
    let mut broken = Vec::new();
    for (path, text) in SOURCE_FOLDERS.into_iter().flat_map(sources) {
        // This file has examples of them.
        if is_generated(&path) || path.ends_with("conventions/plain_rust.rs") {
            continue;
        }
        for (line, advice) in banned_forms_in(&text) {
            broken.push(format!("{}:{line}: {advice}", path.display()));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn banned_forms_are_found_across_lines_and_similar_forms_are_not() {
    for banned in [
        "name.filter(|_| is_shown)",
        "name.filter(\n|_| is_shown)",
        "name.iter().zip([why])",
        "let (a, mut b) = (x, f(y));",
        "let (a, b): (u8, u8) =\n(\nx,\ny,\n);",
    ] {
        assert_eq!(banned_forms_in(banned).len(), 1, "{banned}");
    }
    for allowed in [
        "names.filter(|name| is_shown(name))",
        "names.zip(values)",
        "let (a, b) = pair;",
        "let (a, b) = (x + y).halves();",
        "let (Some(a), Some(b)) = (x, y) else { return };",
    ] {
        assert!(banned_forms_in(allowed).is_empty(), "{allowed}");
    }
}
