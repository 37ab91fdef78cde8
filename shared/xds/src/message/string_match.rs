//! String matchers.

use gateway_ir::route::string_match::StringMatch;
use gateway_ir::values::RegularExpression;

use super::pb::matcher;

/// Envoy's string matcher; it has no pattern if `source` sets no comparison.
pub(crate) fn string_matcher(source: &StringMatch) -> matcher::StringMatcher {
    use matcher::string_matcher::MatchPattern;
    let pattern = if let Some(exact) = &source.exact {
        Some(MatchPattern::Exact(exact.clone()))
    } else if let Some(prefix) = &source.prefix {
        Some(MatchPattern::Prefix(prefix.clone()))
    } else if let Some(suffix) = &source.suffix {
        Some(MatchPattern::Suffix(suffix.clone()))
    } else {
        source
            .safe_regex
            .as_ref()
            .map(|pattern| MatchPattern::SafeRegex(regex(pattern)))
    };
    matcher::StringMatcher {
        match_pattern: pattern,
        ..matcher::StringMatcher::default()
    }
}

/// An exact matcher for `value`.
pub(crate) fn exact(value: &str) -> matcher::StringMatcher {
    matcher::StringMatcher {
        match_pattern: Some(matcher::string_matcher::MatchPattern::Exact(value.to_owned())),
        ..matcher::StringMatcher::default()
    }
}

/// Envoy's matcher for a regular expression.
pub(crate) fn regex(pattern: &RegularExpression) -> matcher::RegexMatcher {
    trusted_regex(pattern.as_str())
}

/// Like `regex`, for a pattern built here, in which any user input is escaped.
pub(crate) fn trusted_regex(pattern: &str) -> matcher::RegexMatcher {
    matcher::RegexMatcher {
        regex: pattern.to_owned(),
        ..matcher::RegexMatcher::default()
    }
}

/// An expression and what replaces its match.
pub(crate) fn substitution(pattern: matcher::RegexMatcher, substitution: &str) -> matcher::RegexMatchAndSubstitute {
    matcher::RegexMatchAndSubstitute {
        pattern: Some(pattern),
        substitution: substitution.to_owned(),
    }
}

/// Matches the header `names`, ignoring case; `None` if there are none.
pub(crate) fn header_names(names: &[String]) -> Option<matcher::ListStringMatcher> {
    if names.is_empty() {
        return None;
    }
    let patterns = names.iter().map(|name| matcher::StringMatcher {
        ignore_case: true,
        ..exact(name)
    });
    Some(matcher::ListStringMatcher {
        patterns: patterns.collect(),
    })
}
