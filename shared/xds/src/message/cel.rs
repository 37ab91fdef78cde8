//! CEL expressions in the parsed form that Envoy's matchers want.

use std::collections::HashMap;

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedEntryExpr, IdedExpr, LiteralValue, operators};
use cel::parser::pratt_parser::{Lexer, TokenKind};
use prost::{Message, Name};

use super::pb::cel::constant::ConstantKind;
use super::pb::cel::expr::create_struct::Entry;
use super::pb::cel::expr::create_struct::entry::KeyKind;
use super::pb::cel::expr::{Call, CreateList, CreateStruct, ExprKind, Ident, Select};
use super::pb::cel::{Constant, Expr as EnvoyExpr, ParsedExpr, SourceInfo};
use super::pb::cncf::r#type::v3::CelExpression;
use super::pb::wkt::NullValue;

/// The `CelMatcher` message, which `envoy-types` lacks.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct CelMatcher {
    /// The expression.
    #[prost(message, optional, tag = "1")]
    pub(crate) expr_match: Option<CelExpression>,
}

impl Name for CelMatcher {
    const NAME: &'static str = "CelMatcher";
    const PACKAGE: &'static str = "xds.type.matcher.v3";

    fn type_url() -> String {
        format!("type.googleapis.com/{}", Self::full_name())
    }
}

/// The matcher input with request and response attributes; also missing from `envoy-types`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct HttpAttributesCelMatchInput {}

impl Name for HttpAttributesCelMatchInput {
    const NAME: &'static str = "HttpAttributesCelMatchInput";
    const PACKAGE: &'static str = "xds.type.matcher.v3";

    fn type_url() -> String {
        format!("type.googleapis.com/{}", Self::full_name())
    }
}

/// The matcher for `expression`.
///
/// # Errors
/// A message that explains why Envoy's matchers don't accept the expression.
pub(crate) fn cel_matcher(expression: &str) -> Result<CelMatcher, String> {
    let cel_expr_parsed = Some(parsed(expression)?);
    Ok(CelMatcher {
        expr_match: Some(CelExpression {
            cel_expr_parsed,
            ..CelExpression::default()
        }),
    })
}

/// Parses `expression`, with the source position of each node, as Envoy Gateway's parser does.
fn parsed(expression: &str) -> Result<ParsedExpr, String> {
    let tree = gateway_ir::values::cel::parse(expression)?;
    let mut places = TokenPositions::new(expression);
    let expr = places.expression(&tree)?;
    Ok(ParsedExpr {
        expr: Some(expr),
        source_info: Some(SourceInfo {
            location: "<input>".to_owned(),
            line_offsets: line_offsets(expression),
            positions: places.positions,
            ..SourceInfo::default()
        }),
    })
}

/// Where each line ends, in characters from the beginning.
fn line_offsets(expression: &str) -> Vec<i32> {
    let mut offset = 0;
    expression
        .split('\n')
        .map(|line| {
            offset += number(line.chars().count() + 1);
            offset
        })
        .collect()
}

fn number(value: usize) -> i32 {
    i32::try_from(value).unwrap_or(i32::MAX)
}

/// Walks the syntax tree in source order to find the token of each node.
struct TokenPositions {
    /// Kinds of tokens and where they begin, in characters; the next one last.
    tokens: Vec<(TokenKind, i32)>,
    positions: HashMap<i64, i32>,
}

impl TokenPositions {
    fn new(expression: &str) -> Self {
        let mut lexer = Lexer::new(expression);
        let mut tokens = Vec::new();
        loop {
            let token = lexer.lex();
            match token.kind {
                TokenKind::TokEnd | TokenKind::TokError => break,
                TokenKind::TokWhitespace | TokenKind::TokComment => {}
                kind => {
                    let before = expression.get(..token.start).unwrap_or_default();
                    tokens.push((kind, number(before.chars().count())));
                }
            }
        }
        tokens.reverse();
        Self {
            tokens,
            positions: HashMap::new(),
        }
    }

    /// Records the position of the next token of this kind as that of the node `id`.
    fn record_position(&mut self, id: u64, is: impl Fn(TokenKind) -> bool) -> i64 {
        let id = id.cast_signed();
        while let Some((kind, place)) = self.tokens.pop() {
            if is(kind) {
                self.positions.insert(id, place);
                break;
            }
        }
        id
    }

    fn expression(&mut self, tree: &IdedExpr) -> Result<EnvoyExpr, String> {
        let (id, kind) = match &tree.expr {
            Expr::Ident(name) => {
                let id = self.record_position(tree.id, |kind| kind == TokenKind::TokIdent);
                (id, ExprKind::IdentExpr(Ident { name: name.clone() }))
            }
            Expr::Literal(value) => {
                let negative = match value {
                    LiteralValue::Int(value) => *value.inner() < 0,
                    LiteralValue::Double(value) => value.inner().is_sign_negative(),
                    _ => false,
                };
                let id = self.record_position(tree.id, |kind| match kind {
                    TokenKind::TokMinus => negative,
                    kind => is_literal(kind),
                });
                (
                    id,
                    ExprKind::ConstExpr(Constant {
                        constant_kind: Some(constant(value)),
                    }),
                )
            }
            Expr::Select(select) => {
                let operand = self.expression(&select.operand)?;
                let id = self.record_position(tree.id, |kind| kind == TokenKind::TokDot);
                self.tokens.pop();
                let select = Select {
                    operand: Some(operand.into()),
                    field: select.field.clone(),
                    test_only: select.test,
                };
                (id, ExprKind::SelectExpr(select.into()))
            }
            Expr::Call(call) => {
                let (id, call) = self.call(tree.id, call)?;
                (id, ExprKind::CallExpr(call.into()))
            }
            Expr::List(list) => {
                let id = self.record_position(tree.id, |kind| kind == TokenKind::TokLeftBracket);
                let optional_indices = list.optional_indices.iter().copied().map(number).collect();
                (
                    id,
                    ExprKind::ListExpr(CreateList {
                        elements: self.all(&list.elements)?,
                        optional_indices,
                    }),
                )
            }
            Expr::Map(map) => {
                let id = self.record_position(tree.id, |kind| kind == TokenKind::TokLeftBrace);
                let entries = map
                    .entries
                    .iter()
                    .map(|entry| self.entry(entry))
                    .collect::<Result<_, _>>()?;
                (
                    id,
                    ExprKind::StructExpr(CreateStruct {
                        entries,
                        ..CreateStruct::default()
                    }),
                )
            }
            Expr::Struct(_) | Expr::Comprehension(_) | Expr::Unspecified => {
                return Err(
                    "it uses message construction or a comprehension, which Envoy does not support here".to_owned(),
                );
            }
        };
        Ok(EnvoyExpr {
            id,
            expr_kind: Some(kind),
        })
    }

    fn all(&mut self, trees: &[IdedExpr]) -> Result<Vec<EnvoyExpr>, String> {
        trees.iter().map(|tree| self.expression(tree)).collect()
    }

    /// A call's position is that of its operator, or of the parenthesis before its arguments.
    fn call(&mut self, id: u64, call: &CallExpr) -> Result<(i64, Call), String> {
        let CallExpr {
            func_name,
            target,
            args,
        } = call;
        let function = func_name.clone();
        if let Some(target) = target {
            let target = self.expression(target)?;
            let id = self.record_position(id, |kind| kind == TokenKind::TokLeftParen);
            return Ok((
                id,
                Call {
                    target: Some(target.into()),
                    function,
                    args: self.all(args)?,
                },
            ));
        }
        let operator = match func_name.as_str() {
            operators::IN => "in",
            operators::INDEX => "[",
            operators::CONDITIONAL => "?",
            name => name.trim_matches('_'),
        };
        if operator.starts_with(char::is_alphanumeric) && func_name != operators::IN {
            let id = self.record_position(id, |kind| kind == TokenKind::TokLeftParen);
            return Ok((
                id,
                Call {
                    target: None,
                    function,
                    args: self.all(args)?,
                },
            ));
        }
        // A unary operator precedes its operand; all others follow their first operand.
        let (before, after) = args.split_at(usize::from(args.len() > 1));
        let mut args = self.all(before)?;
        let id = self.record_position(id, |kind| kind.as_str() == operator);
        args.extend(self.all(after)?);
        Ok((
            id,
            Call {
                target: None,
                function,
                args,
            },
        ))
    }

    fn entry(&mut self, entry: &IdedEntryExpr) -> Result<Entry, String> {
        let EntryExpr::MapEntry(pair) = &entry.expr else {
            return Err("it uses message construction, which Envoy does not support here".to_owned());
        };
        let key = self.expression(&pair.key)?;
        let id = self.record_position(entry.id, |kind| kind == TokenKind::TokColon);
        let value = Some(self.expression(&pair.value)?);
        Ok(Entry {
            id,
            value,
            optional_entry: pair.optional,
            key_kind: Some(KeyKind::MapKey(key)),
        })
    }
}

const fn is_literal(kind: TokenKind) -> bool {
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

fn constant(value: &LiteralValue) -> ConstantKind {
    match value {
        LiteralValue::Boolean(value) => ConstantKind::BoolValue(*value.inner()),
        LiteralValue::Bytes(value) => ConstantKind::BytesValue(value.inner().to_vec()),
        LiteralValue::Double(value) => ConstantKind::DoubleValue(*value.inner()),
        LiteralValue::Int(value) => ConstantKind::Int64Value(*value.inner()),
        LiteralValue::Null => ConstantKind::NullValue(NullValue::NullValue.into()),
        LiteralValue::String(value) => ConstantKind::StringValue(value.inner().to_owned()),
        LiteralValue::UInt(value) => ConstantKind::Uint64Value(*value.inner()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text at the position of each node, in the order of the node IDs.
    fn text_at_positions(expression: &str) -> Vec<String> {
        let Ok(ParsedExpr {
            source_info: Some(info),
            ..
        }) = parsed(expression)
        else {
            return Vec::new();
        };
        let mut places: Vec<_> = info.positions.into_iter().collect();
        places.sort_unstable();
        let at = |place: i32| {
            expression
                .chars()
                .skip(usize::try_from(place).unwrap_or_default())
                .take(2)
                .collect()
        };
        places.into_iter().map(|(_, place)| at(place)).collect()
    }

    #[test]
    fn cel_node_positions_point_at_their_tokens() {
        let found = text_at_positions(r#"request.headers["ä-a"] == "1" && (source.port > -2)"#);
        assert_eq!(
            found,
            ["re", ".h", "[\"", "\"ä", "==", "\"1", "so", ".p", "> ", "-2", "&&"]
        );
        assert_eq!(
            text_at_positions("!a.matches(b) || size([1]) in c"),
            ["!a", "a.", "(b", "b)", "([", "[1", "1]", "in", "c", "||"]
        );
    }

    #[test]
    fn invalid_cel_and_comprehensions_are_rejected() {
        assert!(parsed("a ==").is_err());
        assert!(parsed("[1].exists(x, x == 1)").is_err());
    }
}
