//! Translates the string and path matches of policies to the IR. Paths match the whole `:path`, including the query.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::http_route::PathMatchType;
use gateway_api::security_policy::authorization::PathMatch;
use gateway_api::string_match::{StringMatch as RawObject, StringMatchType};
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::values::RegularExpression;
use gateway_ir::values::regular_expression::of_path;

use crate::policies::attachment::spec::INVALID;

/// Translates a string match; `name` names the matched item, if needed. The default type is exact.
///
/// # Errors
/// A regular expression that Envoy would reject; the path is relative to the match.
pub(super) fn string_match(name: &str, spec: &RawObject) -> Result<StringMatch, Diagnostic> {
    let RawObject { r#type, value } = spec;
    let text = || Some(value.clone());
    let translated = StringMatch {
        name: name.to_owned(),
        ..StringMatch::default()
    };
    Ok(match r#type {
        None | Some(StringMatchType::Exact) => StringMatch {
            exact: text(),
            ..translated
        },
        Some(StringMatchType::Prefix) => StringMatch {
            prefix: text(),
            ..translated
        },
        Some(StringMatchType::Suffix) => StringMatch {
            suffix: text(),
            ..translated
        },
        Some(StringMatchType::RegularExpression) => {
            let expression = RegularExpression::new(value.as_str()).map_err(|fault| {
                let suggestion = RegularExpression::suggest_correction(value).map(String::from);
                Diagnostic::new(FieldPath::field("value"), INVALID, fault).with_suggestion(suggestion)
            })?;
            StringMatch {
                safe_regex: Some(expression),
                ..translated
            }
        }
    })
}

/// Translates the matches in the list `field`; invalid ones are reported to `refused`.
pub(super) fn string_matches(
    field: &'static str,
    name: &str,
    spec: &[RawObject],
    mut refused: impl FnMut(Diagnostic),
) -> Vec<StringMatch> {
    let translated = spec.iter().enumerate().filter_map(|(index, it)| {
        string_match(name, it)
            .map_err(|fault| refused(fault.within_item(field, index)))
            .ok()
    });
    translated.collect()
}

/// Translates a path match.
///
/// # Errors
/// A message, if Envoy wouldn't accept the expression.
pub(super) fn path_match(spec: &PathMatch) -> Result<StringMatch, String> {
    let PathMatch { r#type, value, invert } = spec;
    let translated = StringMatch {
        invert: *invert,
        ..StringMatch::default()
    };
    Ok(match r#type {
        Some(PathMatchType::Exact) => StringMatch {
            exact: Some(value.clone()),
            ..translated
        },
        Some(PathMatchType::RegularExpression) => StringMatch {
            safe_regex: Some(RegularExpression::new(value.as_str())?),
            ..translated
        },
        Some(PathMatchType::PathPrefix) | None if value == "/" => StringMatch {
            prefix: Some(value.clone()),
            ..translated
        },
        Some(PathMatchType::PathPrefix) | None => {
            let expression = of_path(value, true);
            StringMatch {
                safe_regex: Some(RegularExpression::new(expression)?),
                ..translated
            }
        }
        Some(PathMatchType::Other(name)) => return Err(format!("{name:?} is not a supported path match type")),
    })
}

/// A matcher for a CORS or CSRF origin, in which `*` matches anything.
pub(crate) fn origin_match(origin: &str) -> StringMatch {
    if origin.contains('*') {
        StringMatch {
            safe_regex: Some(RegularExpression::of_wildcard(origin)),
            ..StringMatch::default()
        }
    } else {
        StringMatch {
            exact: Some(origin.to_owned()),
            ..StringMatch::default()
        }
    }
}
