//! The path matches of a server, written so that Gateway API's precedence gives nginx's order.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use gateway_ir::values::regular_expression::quoted;
use regex_syntax::hir::{Class, HirKind};
use serde_json::{Value, json};

use crate::annotations::snippets::SnippetPath;
use crate::nginx::patterns::{literal_beginning, whole};
use crate::nginx::reply::{Kept, Reply};
use crate::nginx::servers::{Location, Server, Source};

/// An empty group, which only makes an expression longer.
const PADDING: &str = "(?:)";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PathMatch {
    Exact(String),
    Prefix(String),
    Regex(String),
}

/// What handles the requests of a match.
pub(super) enum Handler<'s, 'a> {
    Location(&'s Location<'a>),
    Reply(Source<'a>, Reply),
}

impl PathMatch {
    pub(super) fn root() -> Self {
        Self::Prefix("/".to_owned())
    }

    pub(super) fn to_json(&self) -> Value {
        let (kind, value) = match self {
            Self::Exact(path) => ("Exact", path),
            Self::Prefix(path) => ("PathPrefix", path),
            Self::Regex(expression) => ("RegularExpression", expression),
        };
        json!({"type": kind, "value": value})
    }
}

/// The matches of `server`. Of two expressions that can match the same path, the earlier one is longer.
pub(super) fn matches<'s, 'a>(server: &'s Server<'a>) -> Vec<(PathMatch, Handler<'s, 'a>)> {
    if let Some((source, reply)) = server.reply() {
        return vec![(PathMatch::root(), Handler::Reply(source, reply))];
    }
    let mut all = Vec::from_iter(escape_guard(server));
    all.extend(
        server
            .app_root()
            .map(|(source, reply)| (PathMatch::Exact("/".to_owned()), Handler::Reply(source, reply))),
    );
    if let Some((source, snippet)) = server.snippet() {
        let of_location = |(path, reply): &(SnippetPath, Reply)| {
            Some((
                of_snippet(path, server.is_regex)?,
                Handler::Reply(source, reply.clone()),
            ))
        };
        let mut locations: Vec<_> = snippet.locations.iter().collect();
        // Expressions keep their order. Prefixes follow, the longest first.
        locations.sort_by_key(|(path, _)| {
            if let SnippetPath::Beginning(it) = path {
                Some(Reverse(it.len()))
            } else {
                None
            }
        });
        all.extend(locations.into_iter().filter_map(of_location));
        // nginx also has an exact location for each prefix without a final slash, and that ranks above expressions.
        let is_hidden = |it: &&Location<'_>| {
            it.regex.is_none()
                && !it.path.ends_with('/')
                && snippet.locations.iter().any(|(path, _)| path.is_regex_for(&it.path))
        };
        all.extend(
            server
                .locations
                .iter()
                .filter(is_hidden)
                .map(|it| (PathMatch::Exact(it.path.clone()), Handler::Location(it))),
        );
    }
    for (bare, location) in server.slash_redirects() {
        let reply = Reply::redirect(301, &location.path, Kept::Query).unwrap_or(Reply::Closed);
        all.push((
            PathMatch::Exact(bare.to_owned()),
            Handler::Reply(location.source, reply),
        ));
    }
    all.extend(
        server
            .locations
            .iter()
            .map(|location| (of_location(server, location), Handler::Location(location))),
    );
    let mut distinct: Vec<(PathMatch, Handler<'s, 'a>)> = Vec::new();
    for (path, handler) in all {
        if !distinct.iter().any(|(earlier, _)| *earlier == path) {
            distinct.push((path, handler));
        }
    }
    pad(&mut distinct);
    distinct
}

fn of_location(server: &Server<'_>, location: &Location<'_>) -> PathMatch {
    let path = &location.path;
    match &location.regex {
        // A prefix ranks below all expressions, as the root does in nginx.
        Some(_) if path == "/" => PathMatch::root(),
        Some(_) => PathMatch::Regex(format!("(?i){}", whole(&format!("^{path}")))),
        None if server.is_exact_match(location) => PathMatch::Exact(path.clone()),
        None => PathMatch::Prefix(path.clone()),
    }
}

fn of_snippet(path: &SnippetPath, is_regex: bool) -> Option<PathMatch> {
    match path {
        SnippetPath::Exact(path) => Some(PathMatch::Exact(path.clone())),
        // The root's expression matches every path first.
        SnippetPath::Beginning(_) if is_regex => None,
        SnippetPath::Beginning(path) => Some(PathMatch::Regex(format!("{}.*", quoted(path)))),
        SnippetPath::Regex { pattern, ignores_case } => Some(PathMatch::Regex(format!(
            "{}{}",
            if *ignores_case { "(?i)" } else { "" },
            whole(pattern)
        ))),
    }
}

/// Makes each expression longer than the later ones that may match the same path and handle it differently.
fn pad(matches: &mut [(PathMatch, Handler<'_, '_>)]) {
    let mut later: Vec<(String, usize, &Handler<'_, '_>)> = Vec::new();
    for (path, handler) in matches.iter_mut().rev() {
        let PathMatch::Regex(expression) = path else { continue };
        let beginning = literal_beginning(expression.trim_start_matches("(?i)"));
        let competes = |(other, _, its): &&(String, usize, &Handler<'_, '_>)| {
            (other.starts_with(&beginning) || beginning.starts_with(other)) && !handles_alike(handler, its)
        };
        let longest = later
            .iter()
            .filter(competes)
            .map(|(_, length, _)| *length)
            .max()
            .unwrap_or(0);
        while expression.len() <= longest {
            expression.push_str(PADDING);
        }
        later.push((beginning, expression.len(), handler));
    }
}

fn handles_alike(a: &Handler<'_, '_>, b: &Handler<'_, '_>) -> bool {
    let (Handler::Location(a), Handler::Location(b)) = (a, b) else {
        return false;
    };
    let is_plain = |it: &Location<'_>| it.source.settings.rewrites.target.is_none() && !it.is_acme_challenge();
    a.source.ingress.key == b.source.ingress.key && a.target == b.target && is_plain(a) && is_plain(b)
}

/// A match that rejects the escapes of the punctuation in protected paths. nginx decodes them before it matches, and
/// Envoy doesn't, so `/%40admin` would bypass the rule for `/@admin`.
fn escape_guard<'s, 'a>(server: &Server<'a>) -> Option<(PathMatch, Handler<'s, 'a>)> {
    let mut literal = Vec::new();
    let mut patterns = Vec::new();
    let mut source = None;
    for location in server.locations.iter().filter(|it| it.source.is_protected()) {
        if location.regex.is_some() {
            &mut patterns
        } else {
            &mut literal
        }
        .push(location.path.as_str());
        source = source.or(Some(location.source));
    }
    if let Some((owner, snippet)) = server.snippet() {
        for (path, _) in snippet.locations.iter().filter(|(_, reply)| reply.denies()) {
            match path {
                SnippetPath::Exact(path) | SnippetPath::Beginning(path) => literal.push(path),
                SnippetPath::Regex {
                    pattern,
                    ignores_case: _,
                } => patterns.push(pattern),
            }
            source = source.or(Some(owner));
        }
    }
    let mut bytes: BTreeSet<u8> = literal.into_iter().flat_map(str::bytes).collect();
    for pattern in patterns {
        regex_syntax::parse(pattern)
            .iter()
            .for_each(|hir| collect_literals(hir.kind(), &mut bytes));
    }
    let codes = bytes
        .into_iter()
        .filter(|it| !it.is_ascii_alphanumeric() && !b"/-._~".contains(it))
        .map(|it| format!("{it:02x}"));
    let codes = Some(codes.collect::<Vec<_>>().join("|")).filter(|codes| !codes.is_empty())?;
    Some((
        PathMatch::Regex(format!("(?i).*%({codes}).*")),
        Handler::Reply(source?, Reply::status(400)),
    ))
}

fn collect_literals(kind: &HirKind, bytes: &mut BTreeSet<u8>) {
    match kind {
        HirKind::Literal(literal) => bytes.extend(literal.0.iter()),
        // A class with `%` matches the escape itself.
        HirKind::Class(Class::Unicode(class)) => {
            let has = |byte: &u8| {
                class
                    .iter()
                    .any(|range| (range.start()..=range.end()).contains(&char::from(*byte)))
            };
            bytes.extend((b' '..=b'~').filter(|byte| has(byte) && !has(&b'%')));
        }
        other => other.subs().iter().for_each(|sub| collect_literals(sub.kind(), bytes)),
    }
}
