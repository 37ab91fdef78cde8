//! nginx's regular expressions, which match a part of the path, while Envoy's match all of it.

/// The expression that matches the whole of each path in which `pattern` matches a part. It has the same groups.
pub(crate) fn whole(pattern: &str) -> String {
    let end = if pattern.ends_with(".*") && !pattern.ends_with("\\.*") {
        ""
    } else {
        ".*"
    };
    match pattern.strip_prefix('^') {
        _ if has_alternatives(pattern) => format!(".*?(?:{pattern}).*"),
        Some(anchored) => format!("{anchored}{end}"),
        None => format!(".*{pattern}{end}"),
    }
}

/// Whether `pattern` has a `|` outside all groups.
fn has_alternatives(pattern: &str) -> bool {
    let parsed = regex_syntax::ast::parse::Parser::new().parse(pattern);
    parsed.map_or(pattern.contains('|'), |ast| {
        matches!(ast, regex_syntax::ast::Ast::Alternation(_))
    })
}

/// The text that every path begins with that `pattern` matches from its start, in lower case.
pub(crate) fn literal_beginning(pattern: &str) -> String {
    let is_literal = |it: &char| it.is_ascii_alphanumeric() || "/_-".contains(*it);
    let mut beginning: String = pattern.chars().take_while(is_literal).take(200).collect();
    if has_alternatives(pattern) {
        beginning.clear();
    } else if pattern
        .chars()
        .nth(beginning.len())
        .is_some_and(|next| "?*{".contains(next))
    {
        beginning.pop();
    }
    beginning.to_ascii_lowercase()
}
