//! Predicates of Envoy's matchers, and their combinators.

use super::cel::{HttpAttributesCelMatchInput, cel_matcher};
use super::encode::pack;
use super::pb::cncf::core::v3::TypedExtensionConfig;
use super::pb::cncf::r#type::matcher::v3::matcher::matcher_list::Predicate;
use super::pb::cncf::r#type::matcher::v3::matcher::matcher_list::predicate::{
    MatchType, PredicateList, SinglePredicate, single_predicate,
};
use super::pb::cncf::r#type::matcher::v3::matcher::{OnMatch, on_match};
use super::pb::cncf::r#type::matcher::v3::string_matcher::MatchPattern;
use super::pb::cncf::r#type::matcher::v3::{RegexMatcher, StringMatcher, regex_matcher};
use super::pb::matcher::HttpRequestHeaderMatchInput;
use super::pb::wkt::Any;

/// The OR of the predicates; `None` if there are none.
pub(crate) fn any_of(predicates: Vec<Predicate>) -> Option<Predicate> {
    combine(predicates, |predicate| {
        MatchType::OrMatcher(PredicateList { predicate })
    })
}

/// The AND of the predicates; `None` if there are none.
pub(crate) fn all_of(predicates: Vec<Predicate>) -> Option<Predicate> {
    combine(predicates, |predicate| {
        MatchType::AndMatcher(PredicateList { predicate })
    })
}

fn combine(mut predicates: Vec<Predicate>, joined: impl Fn(Vec<Predicate>) -> MatchType) -> Option<Predicate> {
    if predicates.len() > 1 {
        Some(Predicate {
            match_type: Some(joined(predicates)),
        })
    } else {
        predicates.pop()
    }
}

/// The negation of a predicate.
pub(crate) fn not(predicate: Predicate) -> Predicate {
    Predicate {
        match_type: Some(MatchType::NotMatcher(Box::new(predicate))),
    }
}

/// Whether a CEL expression about the request is true. The error says why Envoy wouldn't accept it.
pub(crate) fn cel_predicate(expression: &str) -> Result<Predicate, String> {
    let matcher = single_predicate::Matcher::CustomMatch(extension("cel_matcher", pack(&cel_matcher(expression)?)));
    Ok(single("cel", pack(&HttpAttributesCelMatchInput {}), matcher))
}

/// Whether a header has this value.
pub(crate) fn header_is(name: &str, value: &str, ignore_case: bool) -> Predicate {
    header_matches(
        name,
        StringMatcher {
            ignore_case,
            match_pattern: Some(MatchPattern::Exact(value.to_owned())),
        },
    )
}

pub(crate) fn header_matches(name: &str, matcher: StringMatcher) -> Predicate {
    let input = pack(&HttpRequestHeaderMatchInput {
        header_name: name.to_owned(),
    });
    single("http_header", input, single_predicate::Matcher::ValueMatch(matcher))
}

/// A predicate that applies `matcher` to the input with this name and `config`.
pub(crate) fn single(input: &str, config: Any, matcher: single_predicate::Matcher) -> Predicate {
    let single = SinglePredicate {
        input: Some(extension(input, config)),
        matcher: Some(matcher),
    };
    Predicate {
        match_type: Some(MatchType::SinglePredicate(single)),
    }
}

pub(crate) fn extension(name: &str, config: Any) -> TypedExtensionConfig {
    TypedExtensionConfig {
        name: name.to_owned(),
        typed_config: Some(config),
    }
}

/// What a matcher does on a match: the action with this `name` and `config`.
pub(crate) fn action(name: &str, config: Any) -> OnMatch {
    OnMatch {
        on_match: Some(on_match::OnMatch::Action(extension(name, config))),
        ..OnMatch::default()
    }
}

/// The pattern that matches the RE2 expression `regex`.
pub(crate) fn regex_pattern(regex: String) -> MatchPattern {
    let engine_type = Some(regex_matcher::EngineType::GoogleRe2(regex_matcher::GoogleRe2 {}));
    MatchPattern::SafeRegex(RegexMatcher { regex, engine_type })
}

/// Whether a header matches the RE2 expression `regex`.
pub(crate) fn header_matches_regex(name: &str, regex: String) -> Predicate {
    header_matches(
        name,
        StringMatcher {
            match_pattern: Some(regex_pattern(regex)),
            ignore_case: false,
        },
    )
}
