//! What ingress-nginx does with a request.

use super::reply::{Kept, Reply};
use super::servers::{Endpoint, Location, Server, Servers, Target, wildcard_of};
use crate::annotations::address_lists::admits;
use crate::annotations::canary::{Canary, HeaderValue};
use crate::annotations::snippets::SnippetPath;
use crate::controller::Controller;
use crate::proof::outcome::{KnownDifference, Outcome, Prediction, Protections, TestRequest};

/// The server that takes `host`.
pub(crate) fn server_of<'s, 'a>(servers: &'s Servers<'a>, host: &str) -> Option<&'s Server<'a>> {
    servers
        .get(host)
        .or_else(|| servers.get(&wildcard_of(host)?))
        .or_else(|| servers.get(""))
}

pub(crate) fn predict(servers: &Servers<'_>, controller: &Controller, request: &TestRequest) -> Prediction {
    let Some(server) = server_of(servers, &request.host) else {
        return Outcome::Status { status: 404 }.into();
    };
    if let Some((_, endpoint)) = server.passthrough().filter(|_| request.is_secure) {
        return Outcome::Passthrough {
            backend: name(endpoint),
        }
        .into();
    }
    let (raw_path, _) = request.path_and_query();
    let Some(path) = normalize(raw_path) else {
        return Outcome::Status { status: 400 }.into();
    };
    if let Some((_, reply)) = server.reply().or_else(|| server.app_root().filter(|_| path == "/")) {
        return respond(&reply, request);
    }
    match choose(server, &path) {
        Some(Chosen::Location(location)) => at_location(server, location, controller, request, &path),
        Some(Chosen::Reply(reply)) => respond(&reply, request),
        None => Outcome::Status { status: 404 }.into(),
    }
}

/// Decodes all escapes, merges slashes and resolves dot segments; `None` if the path is invalid.
fn normalize(path: &str) -> Option<String> {
    let mut parts = path.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    let decoded = String::from_utf8_lossy(&bytes);
    let mut segments = Vec::new();
    for segment in decoded.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()?),
            name => segments.push(name),
        }
    }
    let is_directory = matches!(decoded.rsplit('/').next(), Some("" | "." | "..")) && !segments.is_empty();
    Some(format!(
        "/{}{}",
        segments.join("/"),
        if is_directory { "/" } else { "" }
    ))
}

enum Chosen<'s, 'a> {
    Location(&'s Location<'a>),
    Reply(Reply),
}

/// nginx takes an exact location, else the first matching expression, else the longest prefix.
fn choose<'s, 'a>(server: &'s Server<'a>, path: &str) -> Option<Chosen<'s, 'a>> {
    let of_snippet = || server.snippet().into_iter().flat_map(|(_, snippet)| &snippet.locations);
    let reply = |(_, reply): &(SnippetPath, Reply)| Chosen::Reply(reply.clone());
    let plain = || server.locations.iter().filter(|it| it.regex.is_none());
    let matches = |it: &&Location<'_>| it.regex.as_ref().is_some_and(|regex| regex.is_match(path.as_bytes()));
    // A Prefix path without a final slash is two locations: the exact path, and the prefix with a slash.
    // Outside regex mode, only a closed location has an expression. It takes the paths that begin like the original.
    let is_closed = server.locations.iter().any(|it| matches(&it));
    let is_exactly =
        |it: &&Location<'_>| it.path == path && (server.is_exact_match(it) || (!path.ends_with('/') && !is_closed));
    let with_slash = || {
        let (_, location) = server.slash_redirects().find(|(bare, _)| *bare == path)?;
        Reply::redirect(301, &location.path, Kept::Query).map(Chosen::Reply)
    };
    let longest = || {
        let prefix = |it: &Location<'_>| {
            if it.path.ends_with('/') {
                it.path.clone()
            } else {
                format!("{}/", it.path)
            }
        };
        // Of `/a` and `/a/`, which have the same prefix, the second is earlier in the order, and wins.
        let own = plain()
            .rev()
            .filter(|it| !it.is_exact)
            .map(|it| (prefix(it), Chosen::Location(it)));
        let beginnings = of_snippet().filter_map(|entry| match &entry.0 {
            SnippetPath::Beginning(beginning) => Some((beginning.clone(), reply(entry))),
            SnippetPath::Exact(_) | SnippetPath::Regex { .. } => None,
        });
        own.chain(beginnings)
            .filter(|(prefix, _)| path.starts_with(prefix))
            .max_by_key(|(prefix, _)| prefix.len())
    };
    (of_snippet()
        .find(|(it, _)| matches!(it, SnippetPath::Exact(exact) if exact == path))
        .map(reply))
    .or_else(|| plain().find(is_exactly).map(Chosen::Location))
    .or_else(with_slash)
    .or_else(|| of_snippet().find(|(it, _)| it.is_regex_for(path)).map(reply))
    .or_else(|| server.locations.iter().find(matches).map(Chosen::Location))
    .or_else(|| longest().map(|(_, chosen)| chosen))
}

fn at_location<'a>(
    server: &Server<'a>,
    location: &Location<'a>,
    controller: &Controller,
    request: &TestRequest,
    path: &str,
) -> Prediction {
    let settings = &location.source.settings;
    if let Some(reply) = location.reply() {
        return respond(reply, request);
    }
    let (raw_path, query) = request.path_and_query();
    let normalization = (raw_path != path).then_some(KnownDifference::NormalizedPath);
    if !request.is_secure && server.redirects_to_tls(location) {
        let without_slash = request
            .target
            .strip_suffix('/')
            .filter(|it| !it.is_empty() && !settings.redirects.keeps_trailing_slash);
        let location = format!("https://{}{}", request.host, without_slash.unwrap_or(&request.target));
        let outcome = Outcome::Redirect {
            status: controller.redirect_status,
            location,
        };
        let known_difference = normalization.or(without_slash.map(|_| KnownDifference::TrailingSlash));
        return Prediction {
            outcome,
            known_difference,
        };
    }
    let Target::Service(main) = &location.target else {
        return Outcome::Status { status: 404 }.into();
    };
    if !admits(&server.addresses(location), request.client()) {
        return Outcome::Status { status: 403 }.into();
    }
    let authenticates = !location.is_acme_challenge();
    if authenticates && settings.basic_auth.is_some() {
        return Outcome::Status { status: 401 }.into();
    }
    let protections = Protections {
        forward_auth: authenticates && settings.forward_auth.is_some(),
        client_certificate: request.is_secure && server.client_certificates().is_some(),
    };
    let mut backends = match &location.canary {
        Some((canary, endpoint)) => canary_backends(canary, endpoint, main, request)
            .into_iter()
            .map(name)
            .collect(),
        None => vec![name(main)],
    };
    backends.sort();
    backends.dedup();
    let sent = rewrite(location, path).map_or_else(|| request.target.clone(), |path| format!("{path}{query}"));
    Prediction {
        outcome: Outcome::Forward {
            backends,
            path: sent,
            protections,
        },
        known_difference: normalization,
    }
}

fn rewrite(location: &Location<'_>, path: &str) -> Option<String> {
    let groups = location.regex.as_ref()?.captures(path.as_bytes())?;
    let mut parts = location.rewrite_target()?.split('$');
    let mut rewritten = parts.next()?.to_owned();
    for part in parts {
        let (digit, rest) = part.split_at_checked(1)?;
        rewritten.extend(
            groups
                .get(digit.parse().ok()?)
                .map(|group| String::from_utf8_lossy(group.as_bytes())),
        );
        rewritten.push_str(rest);
    }
    Some(rewritten)
}

/// The backends that may get `request`: the header decides, then the cookie, then the weight.
fn canary_backends<'e>(
    canary: &Canary,
    other: &'e Endpoint,
    main: &'e Endpoint,
    request: &TestRequest,
) -> Vec<&'e Endpoint> {
    let always_or_never = |value: &str| (value == "always" || value == "never").then_some(value == "always");
    let by_header = canary.header.as_ref().and_then(|(name, wanted)| {
        let value = request.headers.get(name)?;
        match wanted {
            HeaderValue::AlwaysOrNever => always_or_never(value),
            HeaderValue::Exact(wanted) => (value == wanted).then_some(true),
            HeaderValue::Pattern(pattern) => pattern.compiled()?.is_match(value.as_bytes()).then_some(true),
        }
    });
    let by_cookie = || {
        let mut cookies = request
            .headers
            .get("cookie")?
            .split(';')
            .filter_map(|it| it.trim().split_once('='));
        always_or_never(cookies.find(|(name, _)| canary.cookie.as_deref() == Some(name))?.1)
    };
    match by_header.or_else(by_cookie) {
        Some(true) => vec![other],
        None if canary.weight == canary.total => vec![other],
        None if canary.weight > 0 => vec![main, other],
        Some(false) | None => vec![main],
    }
}

fn respond(reply: &Reply, request: &TestRequest) -> Prediction {
    let (status, url, kept) = match reply {
        Reply::Closed => return Outcome::Closed.into(),
        Reply::Respond { status, .. } => return Outcome::Status { status: *status }.into(),
        Reply::Redirect { status, url, kept } => (*status, url, kept),
    };
    let (path, query) = request.path_and_query();
    let mut location = if url.starts_with('/') {
        format!("{}{url}", request.origin())
    } else {
        url.clone()
    };
    if *kept != Kept::PathAndQuery && super::url::Url::parse(&location).is_some_and(|url| url.rest.is_empty()) {
        location.push('/');
    }
    location.push_str(match kept {
        Kept::Nothing => "",
        Kept::Query => query,
        Kept::PathAndQuery => &request.target,
    });
    let known_difference = match kept {
        Kept::PathAndQuery if normalize(path).as_deref() != Some(path) => Some(KnownDifference::NormalizedPath),
        _ => (reply.adds_query() && !query.is_empty()).then_some(KnownDifference::QueryInRedirect),
    };
    Prediction {
        outcome: Outcome::Redirect { status, location },
        known_difference,
    }
}

fn name(
    Endpoint {
        service,
        port,
        external_name: _,
    }: &Endpoint,
) -> String {
    format!("{service}:{port}")
}
