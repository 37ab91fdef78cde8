//! CEL expressions in the parsed form that Envoy's matchers want.

use std::collections::HashMap;

use cel::common::ast::{
    CallExpr, EntryExpr, Expr, IdedEntryExpr, IdedExpr, ListExpr, LiteralValue, MapExpr, SelectExpr, operators,
};
use cel::parser::pratt_parser::{Lexer, TokenKind};
use gateway_ir::values::cel::is_literal;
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
    let mut tokens = TokenPositions::new(expression);
    let expr = tokens.expression(&tree)?;
    Ok(ParsedExpr {
        expr: Some(expr),
        source_info: Some(SourceInfo {
            location: "<input>".to_owned(),
            line_offsets: line_offsets(expression),
            positions: tokens.positions,
            ..SourceInfo::default()
        }),
    })
}

/// Where each line ends, in characters from the beginning.
fn line_offsets(expression: &str) -> Vec<i32> {
    let mut offsets = Vec::new();
    let mut offset = 0;
    for line in expression.split('\n') {
        offset += saturating_i32(line.chars().count() + 1);
        offsets.push(offset);
    }
    offsets
}

fn saturating_i32(value: usize) -> i32 {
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
                    tokens.push((kind, saturating_i32(before.chars().count())));
                }
            }
        }
        tokens.reverse();
        Self {
            tokens,
            positions: HashMap::new(),
        }
    }

    /// Skips to the next token that `is_wanted`, and records its position as that of the node `id`.
    fn record_position(&mut self, id: u64, is_wanted: impl Fn(TokenKind) -> bool) {
        while let Some((kind, position)) = self.tokens.pop() {
            if is_wanted(kind) {
                self.positions.insert(id.cast_signed(), position);
                break;
            }
        }
    }

    /// Converts a node and its children, and records their positions.
    fn expression(&mut self, tree: &IdedExpr) -> Result<EnvoyExpr, String> {
        let id = tree.id;
        let kind = match &tree.expr {
            Expr::Ident(name) => {
                self.record_position(id, |kind| kind == TokenKind::TokIdent);
                ExprKind::IdentExpr(Ident { name: name.clone() })
            }
            Expr::Literal(value) => ExprKind::ConstExpr(self.literal(id, value)),
            Expr::Select(select) => ExprKind::SelectExpr(self.select(id, select)?.into()),
            Expr::Call(call) => ExprKind::CallExpr(self.call(id, call)?.into()),
            Expr::List(list) => ExprKind::ListExpr(self.list(id, list)?),
            Expr::Map(map) => ExprKind::StructExpr(self.map(id, map)?),
            Expr::Struct(_) | Expr::Comprehension(_) | Expr::Unspecified => {
                return Err(
                    "it uses message construction or a comprehension, which Envoy does not support here".to_owned(),
                );
            }
        };
        Ok(EnvoyExpr {
            id: id.cast_signed(),
            expr_kind: Some(kind),
        })
    }

    fn expressions(&mut self, trees: &[IdedExpr]) -> Result<Vec<EnvoyExpr>, String> {
        trees.iter().map(|tree| self.expression(tree)).collect()
    }

    /// A negative number's position is that of its minus sign.
    fn literal(&mut self, id: u64, value: &LiteralValue) -> Constant {
        let is_negative = match value {
            LiteralValue::Int(value) => *value.inner() < 0,
            LiteralValue::Double(value) => value.inner().is_sign_negative(),
            _ => false,
        };
        self.record_position(id, |kind| {
            is_literal(kind) || (is_negative && kind == TokenKind::TokMinus)
        });
        Constant {
            constant_kind: Some(constant(value)),
        }
    }

    fn select(&mut self, id: u64, select: &SelectExpr) -> Result<Select, String> {
        let operand = self.expression(&select.operand)?;
        self.record_position(id, |kind| kind == TokenKind::TokDot);
        // Skip the field's name, which has no node.
        self.tokens.pop();
        Ok(Select {
            operand: Some(operand.into()),
            field: select.field.clone(),
            test_only: select.test,
        })
    }

    fn list(&mut self, id: u64, list: &ListExpr) -> Result<CreateList, String> {
        self.record_position(id, |kind| kind == TokenKind::TokLeftBracket);
        Ok(CreateList {
            elements: self.expressions(&list.elements)?,
            optional_indices: list.optional_indices.iter().copied().map(saturating_i32).collect(),
        })
    }

    fn map(&mut self, id: u64, map: &MapExpr) -> Result<CreateStruct, String> {
        self.record_position(id, |kind| kind == TokenKind::TokLeftBrace);
        let mut entries = Vec::with_capacity(map.entries.len());
        for entry in &map.entries {
            entries.push(self.entry(entry)?);
        }
        Ok(CreateStruct {
            entries,
            ..CreateStruct::default()
        })
    }

    /// A call's position is that of its operator, or of the parenthesis before its arguments.
    fn call(&mut self, id: u64, call: &CallExpr) -> Result<Call, String> {
        let CallExpr {
            func_name,
            target,
            args,
        } = call;
        let target = match target {
            Some(target) => Some(Box::new(self.expression(target)?)),
            None => None,
        };

        let args = match operator_token(func_name) {
            Some(operator) if target.is_none() => self.operands(id, operator, args)?,
            _ => {
                self.record_position(id, |kind| kind == TokenKind::TokLeftParen);
                self.expressions(args)?
            }
        };
        Ok(Call {
            target,
            function: func_name.clone(),
            args,
        })
    }

    /// Converts the operands of `operator`, and records its position as that of the node `id`.
    fn operands(&mut self, id: u64, operator: &str, operands: &[IdedExpr]) -> Result<Vec<EnvoyExpr>, String> {
        // A unary operator precedes its operand; all others follow their first operand.
        let count_before = if operands.len() > 1 { 1 } else { 0 };
        let (before, after) = operands.split_at(count_before);

        let mut converted = self.expressions(before)?;
        self.record_position(id, |kind| kind.as_str() == operator);
        converted.extend(self.expressions(after)?);
        Ok(converted)
    }

    fn entry(&mut self, entry: &IdedEntryExpr) -> Result<Entry, String> {
        let EntryExpr::MapEntry(pair) = &entry.expr else {
            return Err("it uses message construction, which Envoy does not support here".to_owned());
        };
        let key = self.expression(&pair.key)?;
        self.record_position(entry.id, |kind| kind == TokenKind::TokColon);
        let value = self.expression(&pair.value)?;
        Ok(Entry {
            id: entry.id.cast_signed(),
            value: Some(value),
            optional_entry: pair.optional,
            key_kind: Some(KeyKind::MapKey(key)),
        })
    }
}

/// The token of the operator that the parser calls `function`, such as `==` for `_==_`. `None` for a real function.
fn operator_token(function: &str) -> Option<&str> {
    match function {
        operators::IN => Some("in"),
        operators::INDEX => Some("["),
        operators::CONDITIONAL => Some("?"),
        _ => {
            let token = function.trim_matches('_');
            if token.starts_with(char::is_alphanumeric) {
                None
            } else {
                Some(token)
            }
        }
    }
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
