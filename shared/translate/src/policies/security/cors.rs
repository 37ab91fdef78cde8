//! Which other origins may use a route.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::security_policy::Cors as Spec;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::security::cors::Cors;
use gateway_ir::values::RegularExpression;

use super::invalid;
use crate::policies::string_match::origin_match;

/// Cross-origin rules.
pub(super) fn cors(spec: &Spec) -> Result<Cors, Diagnostic> {
    let Spec {
        allow_origins,
        allow_origin_regexes,
        allow_methods,
        allow_headers,
        expose_headers,
        max_age,
        allow_credentials,
    } = spec;
    let mut origins: Vec<StringMatch> = allow_origins.iter().map(|origin| origin_match(origin)).collect();
    for (index, pattern) in allow_origin_regexes.iter().enumerate() {
        origins.push(expression(pattern).map_err(|fault| fault.within_item("allowOriginRegexes", index))?);
    }

    Ok(Cors {
        allow_origins: origins,
        allow_methods: allow_methods.clone(),
        allow_headers: allow_headers.clone(),
        expose_headers: expose_headers.clone(),
        max_age: *max_age,
        allow_credentials: allow_credentials.unwrap_or_default(),
    })
}

/// A matcher for origins. Envoy allows every origin if a matcher accepts the text `*`.
fn expression(text: &str) -> Result<StringMatch, Diagnostic> {
    let expression = RegularExpression::new(text)
        .map_err(|error| invalid(format!("{text:?} is not a valid regular expression: {error}")))?;
    match expression.matches_whole("*") {
        Some(false) => Ok(StringMatch {
            safe_regex: Some(expression),
            ..StringMatch::default()
        }),
        Some(true) => Err(invalid(format!(
            "{text:?} matches the text \"*\", so Envoy would allow every origin; start it with the scheme, such as https://"
        ))),
        None => Err(invalid("the regular expression is too large; split it into several")),
    }
}
