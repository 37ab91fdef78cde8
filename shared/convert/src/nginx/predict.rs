//! What ingress-nginx does with a request.

use super::reply::{Kept, Reply};
use super::servers::{Location, Server, Servers, Target, answers_health_checks, wildcard_of, wildcards_above};
use super::url::Url;
use crate::annotations::address_lists::admits;
use crate::annotations::canary::{Canary, HeaderValue};
use crate::annotations::snippets::SnippetPath;
use crate::controller::NginxController;
use crate::input::services::ResolvedPort;
use crate::proof::outcome::{KnownDifference, Outcome, Prediction, Protections, ServerName, TestRequest};

/// The server that has `host` as a name.
fn named_server<'s, 'a>(servers: &'s Servers<'a>, host: &str) -> Option<&'s Server<'a>> {
    let mut wildcards = wildcards_above(host, servers).into_iter();
    let is_match =
        |(name, server): &(&str, &Server<'_>)| server.is_alias || wildcard_of(host).as_deref() == Some(*name);
    servers.get(host).or_else(|| Some(wildcards.find(is_match)?.1))
}

pub(crate) fn predict(servers: &Servers<'_>, controller: &NginxController, request: &TestRequest) -> Prediction {
    let named = named_server(servers, &request.host);
    if named.is_none() && request.target == controller.health_path && answers_health_checks(servers, controller) {
        return Outcome::Status { status: 200 }.into();
    }
    let Some(server) = named.or(servers.get("")) else {
        return Outcome::Status { status: 404 }.into();
    };
    if request.is_secure
        && named.is_some()
        && request.server_name == ServerName::Host
        && let Some((_, endpoint)) = server.passthrough()
    {
        let backend = backend_name(endpoint);
        return Outcome::Passthrough { backend }.into();
    }
    // The certificate is requested by the server name, so nginx refuses a connection with another one.
    if request.server_name != ServerName::Host && server.required_certificates().is_some() {
        return Outcome::Status { status: 421 }.into();
    }

    let (raw_path, _) = request.path_and_query();
    let Some(path) = normalize(raw_path) else {
        return Outcome::Status { status: 400 }.into();
    };
    if let Some((_, reply)) = server.reply() {
        return respond(&reply, request);
    }
    if path == "/"
        && let Some((_, reply)) = server.app_root()
    {
        return respond(&reply, request);
    }

    match choose(server, &path) {
        Some(Chosen::Location(location)) => at_location(server, location, controller, request, &path),
        Some(Chosen::Reply(reply)) => respond(&reply, request),
        None => Outcome::Status { status: 404 }.into(),
    }
}

/// Decodes all escapes, merges slashes and resolves dot segments; `None` if the path is invalid.
pub(crate) fn normalize(path: &str) -> Option<String> {
    let decoded = percent_decode(path)?;
    let mut segments = Vec::new();
    for segment in decoded.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()?),
            name => segments.push(name),
        }
    }

    let mut normalized = format!("/{}", segments.join("/"));
    let is_directory = matches!(decoded.rsplit('/').next(), Some("" | "." | ".."));
    if is_directory && !segments.is_empty() {
        normalized.push('/');
    }
    Some(normalized)
}

/// `path` with all escapes decoded; `None` if one is invalid.
fn percent_decode(path: &str) -> Option<String> {
    let mut parts = path.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

enum Chosen<'s, 'a> {
    Location(&'s Location<'a>),
    Reply(Reply),
}

/// nginx takes an exact location, else the first matching expression, else the longest prefix.
fn choose<'s, 'a>(server: &'s Server<'a>, path: &str) -> Option<Chosen<'s, 'a>> {
    exact_match(server, path)
        .or_else(|| first_regex_match(server, path))
        .or_else(|| longest_prefix_match(server, path))
}

fn exact_match<'s, 'a>(server: &'s Server<'a>, path: &str) -> Option<Chosen<'s, 'a>> {
    for (snippet_path, reply) in server.snippet_locations() {
        if matches!(snippet_path, SnippetPath::Exact(exact) if exact == path) {
            return Some(Chosen::Reply(reply.clone()));
        }
    }

    // Outside regex mode, only a closed location has an expression. It takes the paths that begin like the original.
    let is_closed = !server.is_regex && server.locations.iter().any(|location| regex_matches(location, path));
    // A Prefix path without a final slash is two locations: the exact path, and the prefix with a slash.
    let prefix_is_also_exact = !path.ends_with('/') && !is_closed;
    for location in &server.locations {
        let has_this_path = location.regex.is_none() && location.path == path;
        if has_this_path && (prefix_is_also_exact || server.is_exact_match(location)) {
            return Some(Chosen::Location(location));
        }
    }

    let (_, with_slash) = server.slash_redirects().find(|(bare, _)| *bare == path)?;
    Some(Chosen::Reply(with_slash.slash_redirect()))
}

fn first_regex_match<'s, 'a>(server: &'s Server<'a>, path: &str) -> Option<Chosen<'s, 'a>> {
    for (snippet_path, reply) in server.snippet_locations() {
        if snippet_path.is_regex_for(path) {
            return Some(Chosen::Reply(reply.clone()));
        }
    }
    let location = server.locations.iter().find(|location| regex_matches(location, path))?;
    Some(Chosen::Location(location))
}

fn regex_matches(location: &Location<'_>, path: &str) -> bool {
    location
        .regex
        .as_ref()
        .is_some_and(|regex| regex.is_match(path.as_bytes()))
}

fn longest_prefix_match<'s, 'a>(server: &'s Server<'a>, path: &str) -> Option<Chosen<'s, 'a>> {
    // Among equally long prefixes, the last candidate wins. `/a` and `/a/` have the same prefix, and nginx takes `/a/`.
    // That is the earlier location, so the locations are added in reverse.
    let mut candidates = Vec::new();
    for location in server.locations.iter().rev() {
        if location.regex.is_some() || location.is_exact {
            continue;
        }
        if !path.starts_with(&location.path) {
            continue;
        }
        let mut prefix = location.path.clone();
        if !prefix.ends_with('/') {
            prefix.push('/');
        }
        candidates.push((prefix, Chosen::Location(location)));
    }
    for (snippet_path, reply) in server.snippet_locations() {
        if let SnippetPath::Beginning(prefix) = snippet_path {
            candidates.push((prefix.clone(), Chosen::Reply(reply.clone())));
        }
    }

    candidates.retain(|(prefix, _)| path.starts_with(prefix));
    let (_, chosen) = candidates.into_iter().max_by_key(|(prefix, _)| prefix.len())?;
    Some(chosen)
}

/// What `location` does with `request`, whose normalized path is `path`.
fn at_location<'a>(
    server: &Server<'a>,
    location: &Location<'a>,
    controller: &NginxController,
    request: &TestRequest,
    path: &str,
) -> Prediction {
    let (raw_path, query) = request.path_and_query();
    let normalization = (raw_path != path).then_some(KnownDifference::NormalizedPath);
    match location.reply() {
        Some(Reply::RedirectByPattern { url: _ }) => {
            let location = format!("{}{query}", rewrite(location, path).unwrap_or_default());
            return Outcome::Redirect { status: 302, location }.into();
        }
        Some(reply) => return respond(&reply, request),
        None => {}
    }

    if !request.is_secure && server.redirects_to_tls(location) {
        let mut redirect = redirect_to_tls(location, controller, request);
        redirect.known_difference = normalization.or(redirect.known_difference);
        return redirect;
    }

    let Target::Service(main) = &location.target else {
        return Outcome::Status { status: 404 }.into();
    };
    let settings = &location.source.settings;
    let authenticates = location.authenticates();
    if !admits(&server.addresses(location), request.client()) {
        let asks_for_password = authenticates && settings.basic_auth.is_some();
        return Prediction {
            outcome: Outcome::Status { status: 403 },
            known_difference: asks_for_password.then_some(KnownDifference::OrderOfChecks),
        };
    }
    if authenticates && settings.basic_auth.is_some() {
        return Outcome::Status { status: 401 }.into();
    }

    let sent_path = match rewrite(location, path) {
        Some(rewritten) => format!("{rewritten}{query}"),
        None => request.target.clone(),
    };
    let outcome = Outcome::Forward {
        backends: backend_names(location, main, request),
        path: sent_path,
        protections: Protections {
            forward_auth: authenticates && settings.forward_auth.is_some(),
            client_certificate: request.is_secure && server.required_certificates().is_some(),
        },
    };
    Prediction {
        outcome,
        known_difference: normalization,
    }
}

/// The redirect to HTTPS. Unlike Envoy, ingress-nginx drops a final slash by default.
fn redirect_to_tls(location: &Location<'_>, controller: &NginxController, request: &TestRequest) -> Prediction {
    let keeps_slash = location.source.settings.redirects.keeps_trailing_slash;
    let (target, known_difference) = match request.target.strip_suffix('/') {
        Some(bare) if !bare.is_empty() && !keeps_slash => (bare, Some(KnownDifference::TrailingSlash)),
        _ => (request.target.as_str(), None),
    };
    let outcome = Outcome::Redirect {
        status: controller.redirect_status,
        location: format!("https://{}{target}", request.host),
    };
    Prediction {
        outcome,
        known_difference,
    }
}

/// The rewrite target of `location`, with the groups that its expression finds in `path`.
fn rewrite(location: &Location<'_>, path: &str) -> Option<String> {
    let groups = location.regex.as_ref()?.captures(path.as_bytes())?;
    let mut parts = location.rewrite_target()?.split('$');
    let mut rewritten = parts.next()?.to_owned();
    for part in parts {
        let (digit, rest) = part.split_at_checked(1)?;
        if let Some(group) = groups.get(digit.parse().ok()?) {
            rewritten.push_str(&String::from_utf8_lossy(group.as_bytes()));
        }
        rewritten.push_str(rest);
    }
    Some(rewritten)
}

/// The sorted names of the backends that may get `request`.
fn backend_names(location: &Location<'_>, main: &ResolvedPort, request: &TestRequest) -> Vec<String> {
    let endpoints = match &location.canary {
        Some((canary, endpoint)) => canary_backends(canary, endpoint, main, request),
        None => vec![main],
    };
    let mut names: Vec<String> = endpoints.into_iter().map(backend_name).collect();
    names.sort();
    names.dedup();
    names
}

/// The backends that may get `request`: the header decides, then the cookie, then the weight.
fn canary_backends<'e>(
    canary: &Canary,
    alternative: &'e ResolvedPort,
    main: &'e ResolvedPort,
    request: &TestRequest,
) -> Vec<&'e ResolvedPort> {
    match selected_by_header(canary, request).or_else(|| selected_by_cookie(canary, request)) {
        Some(true) => vec![alternative],
        None if canary.weight == canary.total => vec![alternative],
        None if canary.weight > 0 => vec![main, alternative],
        Some(false) | None => vec![main],
    }
}

/// Whether a header of `request` selects the canary; `None` if none decides.
fn selected_by_header(canary: &Canary, request: &TestRequest) -> Option<bool> {
    let (name, wanted) = canary.header.as_ref()?;
    let value = request.headers.get(name)?;
    match wanted {
        HeaderValue::AlwaysOrNever => always_or_never(value),
        HeaderValue::Exact(wanted) => (value == wanted).then_some(true),
        HeaderValue::Pattern { pattern: _, compiled } => compiled.as_ref()?.is_match(value.as_bytes()).then_some(true),
    }
}

/// Whether a cookie of `request` selects the canary; `None` if none decides.
fn selected_by_cookie(canary: &Canary, request: &TestRequest) -> Option<bool> {
    let wanted = canary.cookie.as_deref()?;
    for cookie in request.headers.get("cookie")?.split(';') {
        if let Some((name, value)) = cookie.trim().split_once('=')
            && name.eq_ignore_ascii_case(wanted)
        {
            return always_or_never(value);
        }
    }
    None
}

fn always_or_never(value: &str) -> Option<bool> {
    match value {
        "always" => Some(true),
        "never" => Some(false),
        _ => None,
    }
}

fn respond(reply: &Reply, request: &TestRequest) -> Prediction {
    let (status, url, kept) = match reply {
        // Only a location has the expression for a pattern.
        Reply::Closed | Reply::RedirectByPattern { url: _ } => return Outcome::Closed.into(),
        Reply::Respond { status, .. } => return Outcome::Status { status: *status }.into(),
        Reply::Redirect { status, url, kept } => (*status, url, kept),
    };

    let (path, query) = request.path_and_query();
    let known_difference = if *kept == Kept::PathAndQuery && normalize(path).as_deref() != Some(path) {
        Some(KnownDifference::NormalizedPath)
    } else if reply.adds_query() && !query.is_empty() {
        Some(KnownDifference::QueryInRedirect)
    } else {
        None
    };
    let location = redirect_location(url, *kept, request);
    Prediction {
        outcome: Outcome::Redirect { status, location },
        known_difference,
    }
}

/// The absolute URL that a redirect to `url` sends `request` to.
fn redirect_location(url: &str, kept: Kept, request: &TestRequest) -> String {
    let mut location = if url.starts_with('/') {
        format!("{}{url}", request.origin())
    } else {
        url.to_owned()
    };
    let lacks_path = Url::parse(&location).is_some_and(|url| url.rest.is_empty());
    if lacks_path && kept != Kept::PathAndQuery {
        location.push('/');
    }

    let (_, query) = request.path_and_query();
    match kept {
        Kept::Nothing => {}
        Kept::Query => location.push_str(query),
        Kept::PathAndQuery => location.push_str(&request.target),
    }
    location
}

fn backend_name(endpoint: &ResolvedPort) -> String {
    format!("{}:{}", endpoint.service, endpoint.port)
}
