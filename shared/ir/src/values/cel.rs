//! Checks the syntax of CEL expressions and of their literal patterns, and whether Envoy 1.39 has the functions they call.

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedEntryExpr, IdedExpr, LiteralValue};
use cel::parser::PrattParser;
use cel::parser::pratt_parser::{Lexer, TokenKind};

use super::re2;

/// Envoy's limit on the nesting of brackets and of operations. Code that walks a checked expression can rely on it.
const MAX_DEPTH: u16 = 32;
/// The most operators in a chain such as `a.b + c[0]`. A longer one is deeper than [`MAX_DEPTH`] in practice.
const MAX_CHAIN: u16 = 8 * MAX_DEPTH;
/// Envoy's limit on the length, in characters.
const MAX_LENGTH: usize = 100_000;
/// The available functions: name, argument counts as a global function, and argument counts as a method. Comprehensions
/// (`exists`, `map`, …) are disabled.
const FUNCTIONS: [(&str, &[usize], &[usize]); 27] = [
    ("size", &[1], &[0]),
    ("contains", &[2], &[1]),
    ("startsWith", &[2], &[1]),
    ("endsWith", &[2], &[1]),
    ("matches", &[2], &[1]),
    ("int", &[1], &[]),
    ("uint", &[1], &[]),
    ("double", &[1], &[]),
    ("bytes", &[1], &[]),
    ("bool", &[1], &[]),
    ("timestamp", &[1], &[]),
    ("duration", &[1], &[]),
    ("type", &[1], &[]),
    ("dyn", &[1], &[]),
    ("getDate", &[], &[0, 1]),
    ("getFullYear", &[], &[0, 1]),
    ("getMonth", &[], &[0, 1]),
    ("getDayOfYear", &[], &[0, 1]),
    ("getDayOfMonth", &[], &[0, 1]),
    ("getDayOfWeek", &[], &[0, 1]),
    ("getHours", &[], &[0, 1]),
    ("getMinutes", &[], &[0, 1]),
    ("getSeconds", &[], &[0, 1]),
    ("getMilliseconds", &[], &[0, 1]),
    ("re.extract", &[3], &[]),
    ("re.capture", &[2], &[]),
    ("re.captureN", &[2], &[]),
];

/// Checks an expression.
///
/// # Errors
/// What Envoy would reject in it.
pub fn check(expression: &str) -> Result<(), String> {
    parse(expression).map(drop)
}

/// The syntax tree of an expression that Envoy accepts.
///
/// # Errors
/// What Envoy would reject in it.
pub fn parse(expression: &str) -> Result<IdedExpr, String> {
    if expression.chars().count() > MAX_LENGTH {
        return Err(format!("it is longer than {MAX_LENGTH} characters"));
    }
    check_nesting(expression)?;

    let parser = PrattParser::new()
        .enable_optional_syntax(true)
        .enable_ident_escape_syntax(true);
    let tree = parser
        .parse(expression)
        .map_err(|failure| match failure.errors.first() {
            Some(error) => format!("{} (line {}, column {})", error.msg, error.pos.0, error.pos.1),
            None => String::new(),
        })?;
    check_unary_operators(expression)?;
    walk(&tree, MAX_DEPTH)?;
    Ok(tree)
}

fn too_deep() -> String {
    format!("it has more than {MAX_DEPTH} nested operations")
}

/// How deep a token is in its expression.
#[derive(Clone, Copy, Default)]
struct Nesting {
    /// The number of open brackets and conditionals.
    depth: u16,
    /// The length of the operator chains around the token.
    chain: u16,
}

/// Rejects deep nesting from the tokens alone, because the parser and its tree recurse.
fn check_nesting(expression: &str) -> Result<(), String> {
    let mut nesting = Nesting::default();
    // The nesting just inside each open bracket.
    let mut brackets: Vec<Nesting> = Vec::new();
    let mut lexer = Lexer::new(expression);
    loop {
        let kind = lexer.lex().kind;
        let at_bracket = brackets.last().copied().unwrap_or_default();
        match (kind, kind.as_str()) {
            (TokenKind::TokEnd, _) => return Ok(()),
            (TokenKind::TokWhitespace | TokenKind::TokComment | TokenKind::TokIdent, _) => {}
            (_, "(" | "[" | "{") => {
                nesting.depth += 1;
                nesting.chain += 1;
                brackets.push(nesting);
            }
            (_, ")" | "]" | "}") => {
                if let Some(inside) = brackets.pop() {
                    nesting.depth = inside.depth - 1;
                    nesting.chain = inside.chain;
                }
            }
            (_, ",") => nesting = at_bracket,
            // A chain of these becomes a balanced tree.
            (_, "&&" | "||") => nesting.chain = at_bracket.chain,
            (_, "?") => nesting.depth += 1,
            _ => nesting.chain += 1,
        }
        if nesting.depth > MAX_DEPTH || nesting.chain > MAX_CHAIN {
            return Err(too_deep());
        }
    }
}

/// Rejects `!-a` and `-!a`, which the parser takes and CEL's grammar doesn't. The sign of a number is no operator.
fn check_unary_operators(expression: &str) -> Result<(), String> {
    use TokenKind::{TokExclamation, TokFloat, TokInt, TokMinus};

    let mut lexer = Lexer::new(expression);
    // The last two tokens, each only if it is a unary operator.
    let mut operators = [None; 2];
    let mut follows_operand = false;
    loop {
        let kind = lexer.lex().kind;
        match kind {
            TokenKind::TokEnd => return Ok(()),
            TokenKind::TokWhitespace | TokenKind::TokComment => continue,
            _ => {}
        }
        let is_mixed = match operators {
            [Some(TokExclamation), Some(TokMinus)] => !matches!(kind, TokInt | TokFloat),
            [_, Some(TokMinus)] => kind == TokExclamation,
            _ => false,
        };
        if is_mixed {
            return Err("`!` and `-` before one operand need parentheses, as in `!(-a)`".to_owned());
        }
        let is_unary = matches!(kind, TokExclamation | TokMinus) && !follows_operand;
        let [_, last] = operators;
        operators = [last, is_unary.then_some(kind)];
        follows_operand = ends_operand(kind);
    }
}

/// Whether a token of this `kind` is a constant.
pub const fn is_literal(kind: TokenKind) -> bool {
    matches!(
        kind,
        TokenKind::TokInt
            | TokenKind::TokUint
            | TokenKind::TokFloat
            | TokenKind::TokString
            | TokenKind::TokBytes
            | TokenKind::TokTrue
            | TokenKind::TokFalse
            | TokenKind::TokNull
    )
}

const fn ends_operand(kind: TokenKind) -> bool {
    use TokenKind::{TokIdent, TokReservedWord, TokRightBrace, TokRightBracket, TokRightParen};

    is_literal(kind)
        || matches!(
            kind,
            TokIdent | TokReservedWord | TokRightParen | TokRightBracket | TokRightBrace
        )
}

/// Checks the calls in `tree`, and that it has at most `levels`.
fn walk(tree: &IdedExpr, levels: u16) -> Result<(), String> {
    let below = levels.checked_sub(1).ok_or_else(too_deep)?;
    match &tree.expr {
        Expr::Call(call) if is_available(call) => check_pattern(call)?,
        Expr::Call(call) => {
            let name = &call.func_name;
            let count = call.args.len();
            return Err(format!("Envoy has no function {name} that takes {count} arguments"));
        }
        Expr::Comprehension(_) | Expr::Unspecified => {
            return Err("Envoy doesn't support comprehensions such as exists and map".to_owned());
        }
        Expr::Ident(_) | Expr::Literal(_) | Expr::Select(_) | Expr::List(_) | Expr::Map(_) | Expr::Struct(_) => {}
    }

    for child in children(tree) {
        walk(child, below)?;
    }
    Ok(())
}

/// The operands of `tree`. A comprehension has none, since Envoy rejects it.
pub(super) fn children(tree: &IdedExpr) -> Vec<&IdedExpr> {
    match &tree.expr {
        Expr::Ident(_) | Expr::Literal(_) | Expr::Comprehension(_) | Expr::Unspecified => Vec::new(),
        Expr::Select(select) => vec![&select.operand],
        Expr::List(list) => list.elements.iter().collect(),
        Expr::Map(map) => map.entries.iter().flat_map(operands).collect(),
        Expr::Struct(message) => message.entries.iter().flat_map(operands).collect(),
        Expr::Call(call) => call.target.as_deref().into_iter().chain(&call.args).collect(),
    }
}

/// Checks the regular expression of an available function, if it takes one and gets a literal. With an invalid one, Envoy
/// rejects `matches`, and the `re` functions fail for every request.
fn check_pattern(call: &CallExpr) -> Result<(), String> {
    let name = call.func_name.trim_start_matches('.');
    let argument = match name.trim_start_matches("re.") {
        "matches" => call.args.last(),
        "extract" | "capture" | "captureN" => call.args.get(1),
        _ => None,
    };
    let Some(Expr::Literal(LiteralValue::String(literal))) = argument.map(|argument| &argument.expr) else {
        return Ok(());
    };
    let pattern = literal.inner();
    match re2::to_rust_syntax(pattern) {
        Ok(_) => Ok(()),
        Err(fault) => Err(format!(
            "the pattern {pattern:?} of {name} is not a valid regular expression: {fault}"
        )),
    }
}

fn operands(entry: &IdedEntryExpr) -> Vec<&IdedExpr> {
    match &entry.expr {
        EntryExpr::MapEntry(pair) => vec![&pair.key, &pair.value],
        EntryExpr::StructField(field) => vec![&field.value],
    }
}

/// Whether `call` is an operator, or one of [`FUNCTIONS`].
fn is_available(call: &CallExpr) -> bool {
    let CallExpr {
        func_name,
        target,
        args,
    } = call;
    if is_operator(func_name) {
        return true;
    }

    let name = func_name.trim_start_matches('.');
    let target = target.as_deref().map(|target| &target.expr);
    FUNCTIONS
        .iter()
        .any(|(known, global_counts, method_counts)| match target {
            None => *known == name && global_counts.contains(&args.len()),
            // The parser reads the global function `re.extract` as a method of `re`.
            Some(Expr::Ident(namespace)) if *known == format!("{namespace}.{name}") => {
                global_counts.contains(&args.len())
            }
            Some(_) => *known == name && method_counts.contains(&args.len()),
        })
}

/// Whether `name` is the parser's name for an operator, such as `_+_` or `@in`.
fn is_operator(name: &str) -> bool {
    let has_symbol = name.contains(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    has_symbol && !name.trim_start_matches('.').starts_with(char::is_alphabetic)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_cel_expressions_are_accepted() {
        for expression in [
            "response.code >= 400",
            "'x-envoy-logged' in request.headers",
            "request.headers['x-a'].startsWith(\"b\") && !(response.code == 200 || connection.mtls)",
            "size(request.path) > 3 ? true : false",
            "1 in [1, 2.5, 0x1Fu, 3u, .5, 1e-3]",
            "re.extract(request.path, 'a', 'b') == timestamp('x').getHours('y')",
            "{'a': -1}.a == r'\\d' // why",
            "google.rpc.Status{code: 5}.code in [5]",
            "has(a.b.c) || has((a[0].b))",
            "!-1 || !!a || --a == a - !b || !(-a) || (a) - !b",
        ] {
            assert_eq!(check(expression), Ok(()), "{expression}");
        }
    }

    #[test]
    fn invalid_cel_is_rejected_and_syntax_error_has_its_position() {
        assert!(
            check("a\n b").unwrap_err().ends_with("(line 2, column 2)"),
            "{:?}",
            check("a\n b")
        );
        for expression in [
            ")++++",
            "a ==",
            "",
            "a &",
            "size(1",
            "'open",
            "a ? b",
            "while",
            "[1,,2]",
            "1a",
            "1.5a",
            "nope(1)",
            "request.path.split('/')",
            "'b'{'a': 1}",
            "has('b')",
            "has(a.b == 1)",
            "a.true",
            "a[0]{b: 1}",
            "a{'b': 1}",
            "size(1, 2)",
            "! -[1, 2]",
            "!-1u",
            "!--1",
            "-!a",
            "a - -!b",
            "[1].exists(n, n == 1)",
        ] {
            assert!(check(expression).is_err(), "{expression}");
        }
        assert!(check(&"(".repeat(10_000)).is_err());
    }

    #[test]
    fn literal_pattern_is_checked_in_every_function_that_takes_one() {
        for call in [
            "request.path.matches(PATTERN)",
            "matches(request.path, PATTERN)",
            ".matches(request.path, (PATTERN))",
            "re.extract(request.path, PATTERN, '*') == ''",
            "re.capture(request.path, PATTERN) == ''",
            "true || [size(re.captureN(request.path, PATTERN))][0] > 0",
        ] {
            for valid in ["''", r"r'(.*)\.php'", "request.host"] {
                assert_eq!(check(&call.replace("PATTERN", valid)), Ok(()), "{call} with {valid}");
            }
            for invalid in ["'*.php'", "'(?!a)'", r"r'(a)\1'", "'a{1001}'"] {
                let fault = check(&call.replace("PATTERN", invalid)).unwrap_err();
                assert!(fault.contains("is not a valid regular expression"), "{call}: {fault}");
            }
        }
        assert_eq!(
            check("'*'.matches('a') || matches('*', 'a') || a.contains('*')"),
            Ok(())
        );
    }

    /// The numbers are the largest that Envoy 1.39 takes.
    #[test]
    fn cel_nested_deeper_than_envoys_limit_is_rejected() {
        for (before, suffix, most) in [
            ("1+", "", 31),
            ("", ".a", 31),
            ("", "[0]", 31),
            ("a?b:", "", 31),
            ("[", "]", 31),
            ("(", ")", 32),
        ] {
            let passes = |times| check(&format!("{}a{}", before.repeat(times), suffix.repeat(times))).is_ok();
            assert_eq!(
                [most, most + 1, 2_000].map(passes),
                [true, false, false],
                "{before}a{suffix}"
            );
        }
        assert_eq!(check(&format!("{}index", "a.b == 1 && c || ".repeat(200))), Ok(()));
        assert_eq!(check(&format!("{}a", "a||".repeat(30_000))), Ok(()));
        for piece in ["a||b?c:", "!", "-", "a.b(", "{a:", "[a,", "(a)+", "a,+"] {
            assert!(check(&format!("{}a", piece.repeat(10_000))).is_err(), "{piece}");
        }
    }
}
