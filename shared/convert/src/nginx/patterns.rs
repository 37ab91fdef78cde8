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
    match regex_syntax::ast::parse::Parser::new().parse(pattern) {
        Ok(ast) => matches!(ast, regex_syntax::ast::Ast::Alternation(_)),
        Err(_) => pattern.contains('|'),
    }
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
