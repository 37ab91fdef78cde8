//! Translates the path matches of policies to the IR, where they match the whole `:path`, including the query.

use crate::api::gateway_api::http_route::PathMatchType;
use crate::api::security_policy::authorization::PathMatch;
use crate::ir::route::string_match::StringMatch;
use crate::values::RegularExpression;
use crate::values::regular_expression::of_path;

/// Translates a path match.
///
/// # Errors
/// A message, if Envoy wouldn't accept the expression.
pub(super) fn path_match(written: &PathMatch, strict: bool) -> Result<StringMatch, String> {
    let PathMatch { r#type, value, invert } = written;
    let made = StringMatch { invert: *invert, ..StringMatch::default() };
    Ok(match r#type {
        Some(PathMatchType::Exact) => StringMatch { exact: Some(value.clone()), ..made },
        Some(PathMatchType::RegularExpression) => {
            StringMatch { safe_regex: Some(RegularExpression::new(value.as_str())?), ..made }
        }
        Some(PathMatchType::PathPrefix) | None if value == "/" => StringMatch { prefix: Some(value.clone()), ..made },
        Some(PathMatchType::PathPrefix) | None => {
            let expression = of_path(value, true, strict);
            StringMatch { safe_regex: Some(RegularExpression::new(expression)?), ..made }
        }
        Some(PathMatchType::Other(name)) => return Err(format!("{name:?} is no way to compare paths")),
    })
}
