//! Cheap matches for a stand-in. Each matches at least the requests of the matches that it replaces.

use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::values::RegularExpression;
use gateway_ir::values::regular_expression::{literal_prefix, program_size, quoted};

use crate::routes::rules::RuleRoutes;

/// An expression with at most this many instructions is kept.
const CHEAP_PROGRAM: u64 = 100;
/// How many characters of a prefix are kept.
const LONGEST_PREFIX: usize = 64;
/// The longest path match that the Gateway API allows.
const LONGEST_PATH: usize = 1024;

/// How all values begin that a match accepts.
#[derive(Default)]
struct Beginning {
    text: String,
    ignores_case: bool,
}

impl Beginning {
    fn of(condition: &StringMatch) -> Self {
        let mut ignores_case = false;
        let text = if let Some(expression) = &condition.safe_regex {
            let after_flag = expression.as_str().strip_prefix("(?i)");
            ignores_case = after_flag.is_some();
            literal_prefix(after_flag.unwrap_or(expression.as_str()))
        } else if let Some(prefix) = &condition.prefix {
            prefix.trim_end_matches('/')
        } else {
            condition.exact.as_deref().unwrap_or_default()
        };
        Self {
            text: text.chars().take(LONGEST_PREFIX).collect(),
            ignores_case,
        }
    }

    fn in_common(self, other: Self) -> Self {
        let pairs = self.text.chars().zip(other.text.chars());
        Self {
            text: pairs.map_while(|(one, other)| (one == other).then_some(one)).collect(),
            ignores_case: self.ignores_case || other.ignores_case,
        }
    }

    /// An expression for all values that begin so. The length of a path expression is its precedence, so a group name,
    /// which costs nothing, pads it to `length`.
    fn expression(&self, length: usize) -> Option<RegularExpression> {
        let flag = if self.ignores_case { "(?i)" } else { "" };
        let start = format!("{flag}{}(?P<x", quoted(&self.text));
        let end = r">\C*)";
        let padding = "_".repeat(length.saturating_sub(start.len() + end.len()));
        RegularExpression::new(format!("{start}{padding}{end}")).ok()
    }
}

/// Replaces each costly regular expression with one for its literal beginning.
pub(super) fn replace_costly_expressions(rules: &mut [RuleRoutes]) {
    for route in rules.iter_mut().flat_map(|rule| &mut rule.routes) {
        if let Some(path) = &mut route.path_match {
            replace_if_costly(path, length_to_outrank(path));
        }
        let lists = [
            &mut route.header_matches,
            &mut route.query_param_matches,
            &mut route.cookie_matches,
        ];
        for condition in lists.into_iter().flatten() {
            replace_if_costly(condition, 0);
        }
    }
}

fn replace_if_costly(condition: &mut StringMatch, length: usize) {
    if let Some(expression) = &condition.safe_regex
        && program_size(expression.as_str()) > CHEAP_PROGRAM
    {
        condition.safe_regex = Beginning::of(condition).expression(length);
    }
}

/// The length that an expression needs to precede the other expressions that `path` precedes.
fn length_to_outrank(path: &StringMatch) -> usize {
    match &path.safe_regex {
        Some(expression) => expression.as_str().len(),
        None if path.exact.is_some() => LONGEST_PATH,
        None => 0,
    }
}

/// One route for the beginning that the paths of all `rules` have in common.
pub(super) fn single_match(rules: &[RuleRoutes]) -> Vec<RuleRoutes> {
    let routes = || rules.iter().flat_map(|rule| &rule.routes);
    let Some(first) = routes().next() else {
        return Vec::new();
    };
    let beginnings = routes().map(|route| route.path_match.as_ref().map(Beginning::of).unwrap_or_default());
    let beginning = beginnings.reduce(Beginning::in_common).unwrap_or_default();
    let length = routes()
        .flat_map(|route| &route.path_match)
        .map(length_to_outrank)
        .max();

    let route = HttpRoute {
        path_match: Some(StringMatch {
            // One more character makes up for the conditions that are dropped.
            safe_regex: beginning.expression(length.unwrap_or(0) + 1),
            ..StringMatch::default()
        }),
        header_matches: Vec::new(),
        query_param_matches: Vec::new(),
        cookie_matches: Vec::new(),
        ..first.clone()
    };
    vec![RuleRoutes {
        routes: vec![route],
        shared: None,
    }]
}
