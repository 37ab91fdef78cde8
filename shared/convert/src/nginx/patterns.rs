//! nginx's regular expressions, which match a part of the path, while Envoy's match all of it.

use regex_syntax::ast::parse::Parser;
use regex_syntax::ast::{Ast, RepetitionKind, Span};

/// The expression that matches the whole of each path in which `pattern` matches a part. It has the same groups.
pub(crate) fn whole(pattern: &str) -> String {
    let is_open = (pattern.ends_with(".*") && !pattern.ends_with("\\.*")) || pattern.ends_with("(.*)");
    let end = if is_open { "" } else { ".*" };
    match pattern.strip_prefix('^') {
        _ if has_alternatives(pattern) => format!(".*?(?:{pattern}).*"),
        Some(anchored) => format!("{anchored}{end}"),
        None => format!(".*{pattern}{end}"),
    }
}

/// Whether `pattern` has a `|` outside all groups.
fn has_alternatives(pattern: &str) -> bool {
    match Parser::new().parse(pattern) {
        Ok(ast) => matches!(ast, Ast::Alternation(_)),
        Err(_) => pattern.contains('|'),
    }
}

/// `pattern`, in which each `.` or negated class that stands for a counted character also matches an escape. nginx decodes a
/// path before it matches, and Envoy doesn't.
pub(crate) fn with_escapes(pattern: &str) -> String {
    let mut spans = Vec::new();
    if let Ok(ast) = Parser::new().parse(pattern) {
        find_counted_wildcards(&ast, &mut spans);
    }
    let mut widened = pattern.to_owned();
    for span in spans.into_iter().rev() {
        widened.insert(span.end.offset, ')');
        widened.insert_str(span.start.offset, "(?:%..|");
    }
    widened
}

fn find_counted_wildcards(ast: &Ast, spans: &mut Vec<Span>) {
    let parts = match ast {
        Ast::Dot(span) => return spans.push(**span),
        Ast::ClassBracketed(class) if class.negated => return spans.push(class.span),
        Ast::Repetition(repetition) => {
            // A run of any length matches the three characters of an escape too.
            let is_open = matches!(
                repetition.op.kind,
                RepetitionKind::ZeroOrMore | RepetitionKind::OneOrMore
            );
            if is_open && !matches!(*repetition.ast, Ast::Group(_)) {
                return;
            }
            std::slice::from_ref(&*repetition.ast)
        }
        Ast::Group(group) => std::slice::from_ref(&*group.ast),
        Ast::Alternation(alternation) => &alternation.asts,
        Ast::Concat(concat) => &concat.asts,
        _ => return,
    };
    for part in parts {
        find_counted_wildcards(part, spans);
    }
}

/// Whether a CEL function of Envoy accepts `pattern`, ignoring case. It allows RE2 programs of 100 instructions.
pub(super) fn fits_cel(pattern: &str) -> bool {
    // An upper estimate. What matches beyond ASCII takes several instructions, and `k` and `s` do if case is ignored.
    let mut instructions = 0;
    for character in pattern.chars() {
        instructions += match character {
            '{' => return false,
            '.' | '^' | '\\' => 12,
            '[' => 8,
            'k' | 'K' | 's' | 'S' => 5,
            _ => character.len_utf8(),
        };
    }
    instructions <= 90
}

/// The text that every path begins with that `pattern` matches from its start, in lower case.
pub(crate) fn literal_beginning(pattern: &str) -> String {
    if has_alternatives(pattern) {
        return String::new();
    }
    let is_literal = |c: &char| c.is_ascii_alphanumeric() || "/_-".contains(*c);
    let mut beginning: String = pattern.chars().take_while(is_literal).take(200).collect();

    // A quantifier can make the last character optional.
    let next = pattern.chars().nth(beginning.len());
    if matches!(next, Some('?' | '*' | '{')) {
        beginning.pop();
    }
    beginning.to_ascii_lowercase()
}

/// `target` with RE2's references to groups, of which a pattern has `groups`. nginx treats any other group as empty.
pub(crate) fn substitution(target: &str, groups: usize) -> String {
    let mut parts = target.split('$');
    let mut substitution = parts.next().unwrap_or_default().to_owned();
    for (digit, rest) in parts.filter_map(|part| part.split_at_checked(1)) {
        if digit.parse().is_ok_and(|group: usize| group < groups) {
            substitution.extend(["\\", digit]);
        }
        substitution.push_str(rest);
    }
    if substitution.is_empty() {
        "/".to_owned()
    } else {
        substitution
    }
}
