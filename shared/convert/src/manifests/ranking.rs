//! The path matches of a server, written so that Gateway API's precedence gives nginx's order.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use gateway_ir::values::regular_expression::quoted;
use regex_syntax::hir::{Class, ClassUnicode, HirKind};
use serde_json::{Value, json};

use crate::annotations::snippets::SnippetPath;
use crate::nginx::patterns::{literal_beginning, whole, with_escapes};
use crate::nginx::reply::Reply;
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
#[derive(Clone)]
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

    let mut ranked = Vec::new();
    if let Some(guard) = escape_guard(server) {
        ranked.push(guard);
    }
    if let Some((source, reply)) = server.app_root() {
        ranked.push((PathMatch::Exact("/".to_owned()), Handler::Reply(source, reply)));
    }
    ranked.extend(snippet_matches(server));
    for (bare, location) in server.slash_redirects() {
        ranked.push((
            PathMatch::Exact(bare.to_owned()),
            Handler::Reply(location.source, location.slash_redirect()),
        ));
    }
    for location in &server.locations {
        ranked.push((location_match(server, location), Handler::Location(location)));
    }
    if let Some(handler) = handler_of_exact_root(&ranked) {
        // Envoy merges the slashes of every path but this one.
        ranked.insert(0, (PathMatch::Regex("//+".to_owned()), handler));
    }

    let mut distinct: Vec<(PathMatch, Handler<'s, 'a>)> = Vec::new();
    for (path, handler) in ranked {
        if !distinct.iter().any(|(earlier, _)| *earlier == path) {
            distinct.push((path, handler));
        }
    }
    pad(&mut distinct);
    distinct
}

/// What handles the path `/`, if that isn't the prefix for all paths.
fn handler_of_exact_root<'s, 'a>(ranked: &[(PathMatch, Handler<'s, 'a>)]) -> Option<Handler<'s, 'a>> {
    let (_, handler) = ranked.iter().find(|(path, handler)| match (path, handler) {
        (PathMatch::Exact(path), _) => path == "/",
        (PathMatch::Regex(_), Handler::Location(location)) => location
            .regex
            .as_ref()
            .is_some_and(|regex| regex.is_match(b"/") && !regex.is_match(b"//")),
        (PathMatch::Regex(_) | PathMatch::Prefix(_), _) => false,
    })?;
    Some(handler.clone())
}

/// The matches for the `location` blocks of the server snippet, and for the exact paths that rank above them.
fn snippet_matches<'s, 'a>(server: &'s Server<'a>) -> Vec<(PathMatch, Handler<'s, 'a>)> {
    let mut matches = Vec::new();
    let Some((source, snippet)) = server.snippet else {
        return matches;
    };

    // Expressions keep their order. Prefixes follow, the longest first.
    let mut blocks: Vec<_> = snippet.locations.iter().collect();
    blocks.sort_by_key(|(path, _)| match path {
        SnippetPath::Beginning(prefix) => Some(Reverse(prefix.len())),
        SnippetPath::Exact(_) | SnippetPath::Regex { .. } => None,
    });
    for (path, reply) in blocks {
        if let Some(path) = snippet_match(path, server.is_regex) {
            matches.push((path, Handler::Reply(source, reply.clone())));
        }
    }

    // nginx also has an exact location for each prefix without a final slash, and that ranks above expressions.
    for location in &server.locations {
        let has_exact_location = location.regex.is_none() && !location.path.ends_with('/');
        if has_exact_location
            && snippet
                .locations
                .iter()
                .any(|(path, _)| path.is_regex_for(&location.path))
        {
            matches.push((PathMatch::Exact(location.path.clone()), Handler::Location(location)));
        }
    }
    matches
}

fn location_match(server: &Server<'_>, location: &Location<'_>) -> PathMatch {
    let path = &location.path;
    match &location.regex {
        // A prefix ranks below all expressions, as the root does in nginx.
        Some(_) if path == "/" => PathMatch::root(),
        Some(_) if location.source.is_protected() => {
            PathMatch::Regex(format!("(?i){}", whole(&format!("^{}", with_escapes(path)))))
        }
        Some(_) => PathMatch::Regex(format!("(?i){}", whole(&format!("^{path}")))),
        None if server.is_exact_match(location) => PathMatch::Exact(path.clone()),
        None => PathMatch::Prefix(path.clone()),
    }
}

fn snippet_match(path: &SnippetPath, is_regex: bool) -> Option<PathMatch> {
    match path {
        SnippetPath::Exact(path) => Some(PathMatch::Exact(path.clone())),
        // The root's expression matches every path first.
        SnippetPath::Beginning(_) if is_regex => None,
        SnippetPath::Beginning(path) => Some(PathMatch::Regex(format!("{}.*", quoted(path)))),
        SnippetPath::Regex {
            pattern,
            ignores_case,
            compiled: _,
        } => {
            let flags = if *ignores_case { "(?i)" } else { "" };
            Some(PathMatch::Regex(format!("{flags}{}", whole(pattern))))
        }
    }
}

/// An expression that already has its final length.
struct Padded<'m, 's, 'a> {
    /// The literal text that its paths begin with.
    beginning: String,
    length: usize,
    handler: &'m Handler<'s, 'a>,
}

/// Makes each expression longer than the later ones that may match the same path and handle it differently.
fn pad(matches: &mut [(PathMatch, Handler<'_, '_>)]) {
    let mut later: Vec<Padded<'_, '_, '_>> = Vec::new();
    for (path, handler) in matches.iter_mut().rev() {
        let PathMatch::Regex(expression) = path else { continue };
        let beginning = literal_beginning(expression.trim_start_matches("(?i)"));

        let mut longest_rival = 0;
        for other in &later {
            let may_overlap = other.beginning.starts_with(&beginning) || beginning.starts_with(&other.beginning);
            if may_overlap && !handles_alike(handler, other.handler) {
                longest_rival = longest_rival.max(other.length);
            }
        }
        while expression.len() <= longest_rival {
            expression.push_str(PADDING);
        }

        later.push(Padded {
            beginning,
            length: expression.len(),
            handler,
        });
    }
}

/// Whether it makes no difference which of the two gets a request.
fn handles_alike(a: &Handler<'_, '_>, b: &Handler<'_, '_>) -> bool {
    let Handler::Location(a) = a else { return false };
    let Handler::Location(b) = b else { return false };
    let is_plain =
        |location: &Location<'_>| location.source.settings.rewrites.target.is_none() && !location.has_exemption();
    a.source.ingress.key == b.source.ingress.key && a.target == b.target && is_plain(a) && is_plain(b)
}

/// A match that rejects the escapes of the punctuation in protected paths. nginx decodes them before it matches, and
/// Envoy doesn't, so `/%40admin` would bypass the rule for `/@admin`.
fn escape_guard<'s, 'a>(server: &Server<'a>) -> Option<(PathMatch, Handler<'s, 'a>)> {
    // The bytes in all protected paths, and the first Ingress that has such a path.
    let mut bytes = BTreeSet::new();
    let mut source = None;
    for location in server
        .locations
        .iter()
        .filter(|location| location.source.is_protected())
    {
        if location.regex.is_some() {
            collect_pattern_literals(&location.path, &mut bytes);
        } else {
            bytes.extend(location.path.bytes());
        }
        source = source.or(Some(location.source));
    }
    if let Some((owner, snippet)) = server.snippet {
        for (path, _) in snippet.locations.iter().filter(|(_, reply)| reply.denies()) {
            match path {
                SnippetPath::Exact(path) | SnippetPath::Beginning(path) => bytes.extend(path.bytes()),
                SnippetPath::Regex {
                    pattern,
                    ignores_case: _,
                    compiled: _,
                } => collect_pattern_literals(pattern, &mut bytes),
            }
            source = source.or(Some(owner));
        }
    }

    if source.is_some() {
        collect_bytes_that_end_a_match(server, &mut bytes);
    }

    bytes.retain(|byte| !byte.is_ascii_alphanumeric() && !b"/-._~".contains(byte));
    if bytes.is_empty() {
        return None;
    }
    let codes: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let path = PathMatch::Regex(format!("(?i).*%({}).*", codes.join("|")));
    Some((path, Handler::Reply(source?, Reply::status(400))))
}

/// Adds the bytes at which an expression of `server` stops in nginx, while it goes on over their escapes.
fn collect_bytes_that_end_a_match(server: &Server<'_>, bytes: &mut BTreeSet<u8>) {
    // `.` stops at a line feed, and `$` also matches before one.
    let is_anchored = |pattern: &str| pattern.contains('$');
    for (path, _) in server.snippet_locations() {
        if matches!(path, SnippetPath::Regex { pattern, .. } if is_anchored(pattern)) {
            bytes.insert(b'\n');
        }
    }
    for location in server.locations.iter().filter(|location| location.regex.is_some()) {
        if is_anchored(&location.path) {
            bytes.insert(b'\n');
        }
        if !location.source.is_protected()
            && let Ok(hir) = regex_syntax::parse(&location.path)
        {
            collect_excluded(hir.kind(), bytes);
        }
    }
}

/// Adds the bytes that a class lacks although it has `%`.
fn collect_excluded(kind: &HirKind, bytes: &mut BTreeSet<u8>) {
    if let HirKind::Class(Class::Unicode(class)) = kind
        && has_byte(class, b'%')
    {
        bytes.extend((b' '..=b'~').filter(|byte| !has_byte(class, *byte)));
    }
    for sub in kind.subs() {
        collect_excluded(sub.kind(), bytes);
    }
}

fn has_byte(class: &ClassUnicode, byte: u8) -> bool {
    class
        .iter()
        .any(|range| (range.start()..=range.end()).contains(&char::from(byte)))
}

/// Adds the bytes that `pattern` matches only if they aren't escaped.
fn collect_pattern_literals(pattern: &str, bytes: &mut BTreeSet<u8>) {
    if let Ok(hir) = regex_syntax::parse(pattern) {
        collect_literals(hir.kind(), bytes);
    }
}

fn collect_literals(kind: &HirKind, bytes: &mut BTreeSet<u8>) {
    match kind {
        HirKind::Literal(literal) => bytes.extend(literal.0.iter()),
        HirKind::Class(Class::Unicode(class)) => {
            // A class with `%` matches the escape itself.
            if !has_byte(class, b'%') {
                bytes.extend((b' '..=b'~').filter(|byte| has_byte(class, *byte)));
            }
        }
        other => {
            for sub in other.subs() {
                collect_literals(sub.kind(), bytes);
            }
        }
    }
}
