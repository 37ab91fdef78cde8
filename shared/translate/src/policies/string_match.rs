//! Translates the string and path matches of policies to the IR. Paths match the whole `:path`, including the query.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::http_route::PathMatchType;
use gateway_api::security_policy::authorization::PathMatch;
use gateway_api::string_match::{StringMatch as MatchSpec, StringMatchType};
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::values::RegularExpression;
use gateway_ir::values::regular_expression::path_expression;

use crate::policies::attachment::spec::INVALID;

/// Translates a string match; `name` names the matched item, if needed. The default type is exact.
///
/// # Errors
/// A regular expression that Envoy would reject; the path is relative to the match.
pub(super) fn string_match(name: &str, spec: &MatchSpec) -> Result<StringMatch, Diagnostic> {
    let MatchSpec { r#type, value } = spec;
    let mut translated = StringMatch {
        name: name.to_owned(),
        ..StringMatch::default()
    };
    match r#type {
        None | Some(StringMatchType::Exact) => translated.exact = Some(value.clone()),
        Some(StringMatchType::Prefix) => translated.prefix = Some(value.clone()),
        Some(StringMatchType::Suffix) => translated.suffix = Some(value.clone()),
        Some(StringMatchType::RegularExpression) => translated.safe_regex = Some(regular_expression(value)?),
    }
    Ok(translated)
}

/// The regular expression in the field `value` of a match.
///
/// # Errors
/// Envoy would reject it. The fault suggests a correction if there is an obvious one.
pub(super) fn regular_expression(value: &str) -> Result<RegularExpression, Diagnostic> {
    RegularExpression::new(value).map_err(|message| {
        let suggestion = RegularExpression::suggest_correction(value).map(String::from);
        Diagnostic::new(FieldPath::field("value"), INVALID, message).with_suggestion(suggestion)
    })
}

/// Translates the matches in the list `field`; invalid ones are passed to `report`.
pub(super) fn string_matches(
    field: &'static str,
    name: &str,
    specs: &[MatchSpec],
    mut report: impl FnMut(Diagnostic),
) -> Vec<StringMatch> {
    let mut matches = Vec::new();
    for (index, spec) in specs.iter().enumerate() {
        match string_match(name, spec) {
            Ok(translated) => matches.push(translated),
            Err(fault) => report(fault.within_item(field, index)),
        }
    }
    matches
}

/// Translates a path match.
///
/// # Errors
/// A message, if Envoy wouldn't accept the expression.
pub(super) fn path_match(spec: &PathMatch) -> Result<StringMatch, String> {
    let PathMatch { r#type, value, invert } = spec;
    let mut translated = StringMatch {
        invert: *invert,
        ..StringMatch::default()
    };
    match r#type {
        Some(PathMatchType::Exact) => translated.exact = Some(value.clone()),
        Some(PathMatchType::RegularExpression) => translated.safe_regex = Some(RegularExpression::new(value.as_str())?),
        Some(PathMatchType::PathPrefix) | None if value == "/" => translated.prefix = Some(value.clone()),
        Some(PathMatchType::PathPrefix) | None => {
            // A prefix matches only whole segments, which needs a regular expression.
            let expression = path_expression(value, true);
            translated.safe_regex = Some(RegularExpression::new(expression)?);
        }
        Some(PathMatchType::Other(name)) => return Err(format!("{name:?} is not a supported path match type")),
    }
    Ok(translated)
}

/// A matcher for a CORS or CSRF origin, in which `*` matches anything.
pub(crate) fn origin_match(origin: &str) -> StringMatch {
    if origin.contains('*') {
        StringMatch {
            safe_regex: Some(RegularExpression::from_wildcard(origin)),
            ..StringMatch::default()
        }
    } else {
        StringMatch {
            exact: Some(origin.to_owned()),
            ..StringMatch::default()
        }
    }
}
