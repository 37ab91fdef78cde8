//! Ordered header mutations.

use gateway_api::client_traffic_policy::header_mutation::{
    HeaderMutation as Spec, HeaderWrite as WriteSpec, HeaderWriteAction as Action,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_api::string_match::{StringMatch as MatchSpec, StringMatchType};
use gateway_ir::listener::header_mutation::{HeaderMutation, HeaderWrite, WriteAction};
use gateway_ir::route::string_match::StringMatch;

use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::string_match;
use crate::routes::filters::header_modifier::{MessageKind, name_fault};
use crate::routes::header_value::{header_value, suggestion};

/// Translates one entry of `mutations`.
///
/// # Errors
/// The first invalid field; its path is relative to the entry.
pub(super) fn mutation(kind: MessageKind, spec: &Spec) -> Result<HeaderMutation, Diagnostic> {
    let Spec {
        write,
        remove,
        remove_on_match,
    } = spec;
    match (write, remove, remove_on_match) {
        (Some(spec), None, None) => header_write(kind, spec)
            .map(HeaderMutation::Write)
            .map_err(|fault| fault.within("write")),
        (None, Some(name), None) => mutable_header_name("remove", name).map(HeaderMutation::Remove),
        (None, None, Some(spec)) => ignoring_case(spec)
            .map(HeaderMutation::RemoveOnMatch)
            .map_err(|fault| fault.within("removeOnMatch")),
        _ => Err(Diagnostic::new(
            FieldPath::root(),
            INVALID,
            "set exactly one of write, remove and removeOnMatch",
        )),
    }
}

/// The header name in `field`, if a mutation may change that header.
fn mutable_header_name(field: &str, name: &str) -> Result<String, Diagnostic> {
    match name_fault(name) {
        Some(message) => Err(Diagnostic::new(FieldPath::field(field), INVALID, message)),
        None => Ok(name.to_owned()),
    }
}

fn header_write(kind: MessageKind, spec: &WriteSpec) -> Result<HeaderWrite, Diagnostic> {
    if let Some(message) = kind.write_fault(&spec.header) {
        return Err(Diagnostic::new(FieldPath::field("name"), INVALID, message).within("header"));
    }
    let WriteSpec {
        header: HttpHeader { name, value },
        action,
        keep_empty_value,
    } = spec;
    let invalid =
        |message| Diagnostic::new(FieldPath::field("value"), INVALID, message).with_suggestion(suggestion(value));
    Ok(HeaderWrite {
        name: mutable_header_name("name", name).map_err(|fault| fault.within("header"))?,
        value: header_value(name, value).map_err(|message| invalid(message).within("header"))?,
        action: match action.unwrap_or(Action::Add) {
            Action::Add | Action::Append => WriteAction::Add,
            Action::Set | Action::Overwrite => WriteAction::Set,
            Action::AddIfAbsent => WriteAction::AddIfAbsent,
            Action::SetIfExists | Action::OverwriteIfExists => WriteAction::SetIfExists,
        },
        keep_empty_value: *keep_empty_value == Some(true),
    })
}

/// Envoy matches lower-case names, and rejects `ignore_case` beside a regular expression.
fn ignoring_case(spec: &MatchSpec) -> Result<StringMatch, Diagnostic> {
    // An error quotes the value as it was written.
    string_match("", spec)?;
    let MatchSpec { r#type, value } = spec;
    let is_expression = *r#type == Some(StringMatchType::RegularExpression);
    let value = if is_expression {
        format!("(?i){value}")
    } else {
        value.to_ascii_lowercase()
    };
    string_match("", &MatchSpec { r#type: *r#type, value })
}
