//! Envoy's string matchers.

use envoy_types::pb::envoy::r#type::matcher::v3::string_matcher::MatchPattern;
use envoy_types::pb::envoy::r#type::matcher::v3::{RegexMatchAndSubstitute, StringMatcher};
use gateway_ir::values::RegularExpression;
use regex::bytes::Regex;

/// Whether `value` matches; `None` if that can't be evaluated outside Envoy.
pub(super) fn string_matches(matcher: &StringMatcher, value: &str) -> Option<bool> {
    let StringMatcher {
        ignore_case,
        match_pattern,
    } = matcher;
    let fold = |text: &str| {
        if *ignore_case {
            text.to_ascii_lowercase()
        } else {
            text.to_owned()
        }
    };
    let folded = fold(value);
    Some(match match_pattern.as_ref()? {
        MatchPattern::Exact(text) => folded == fold(text),
        MatchPattern::Prefix(text) => folded.starts_with(&fold(text)),
        MatchPattern::Suffix(text) => folded.ends_with(&fold(text)),
        MatchPattern::Contains(text) => folded.contains(&fold(text)),
        MatchPattern::SafeRegex(expression) => regex_matches(&expression.regex, value)?,
        MatchPattern::Custom(_) => return None,
    })
}

/// Whether the whole of `value` matches a regular expression of RE2.
pub(super) fn regex_matches(expression: &str, value: &str) -> Option<bool> {
    let whole = RegularExpression::new(format!(r"\A(?:{expression})\z"))
        .ok()?
        .compiled()?;
    Some(whole.is_match(value.as_bytes()))
}

/// `text` with every match replaced as RE2 does it: `\1` stands for the first group.
pub(super) fn regex_replace(substitution: &RegexMatchAndSubstitute, text: &str) -> Option<String> {
    let expression: Regex = RegularExpression::new(substitution.pattern.as_ref()?.regex.clone())
        .ok()?
        .compiled()?;
    let with = &substitution.substitution;
    let new = expression.replace_all(text.as_bytes(), |found: &regex::bytes::Captures<'_>| {
        let mut new = Vec::new();
        let mut rest = with.chars();
        while let Some(next) = rest.next() {
            let after = if next == '\\' { rest.next() } else { None };
            match after {
                Some(digit) if digit.is_ascii_digit() => {
                    let group = digit.to_digit(10).and_then(|digit| found.get(digit as usize));
                    new.extend_from_slice(group.map(|group| group.as_bytes()).unwrap_or_default());
                }
                Some(other) => new.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes()),
                None => new.extend_from_slice(next.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
        new
    });
    String::from_utf8(new.into_owned()).ok()
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::r#type::matcher::v3::RegexMatcher;

    use super::*;

    #[test]
    fn regex_must_match_the_whole_value() {
        assert_eq!(regex_matches("/a|/ab", "/ab"), Some(true));
        assert_eq!(regex_matches("/a", "/ab"), Some(false));
        assert_eq!(regex_matches(r"/\d+", "/٣"), Some(false), "digits are ASCII's");
    }

    #[test]
    fn regex_substitution_expands_capture_groups() {
        let regex = |regex: &str| {
            Some(RegexMatcher {
                regex: regex.to_owned(),
                ..RegexMatcher::default()
            })
        };
        let substitution = RegexMatchAndSubstitute {
            pattern: regex("^/v1/(.*)$"),
            substitution: r"/\1/\\x".to_owned(),
        };
        assert_eq!(regex_replace(&substitution, "/v1/cart").as_deref(), Some(r"/cart/\x"));
        assert_eq!(regex_replace(&substitution, "/v2").as_deref(), Some("/v2"));
    }
}
