//! Merges Ingresses into one server for each host, as the controller does.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use gateway_ir::values::regular_expression::RegularExpression;
use regex::bytes::Regex;

use super::patterns::{fits_cel, literal_beginning};
use super::reply::{Kept, Reply};
use super::servers::{Location, Server, Servers, Source, Target, wildcard_of};
use super::url::{is_hostname, is_plain_path};
use crate::annotations::ConfiguredIngress;
use crate::annotations::canary::Canary;
use crate::ingress::{Backend, Path, Rule, Tls};
use crate::input::Input;
use crate::input::services::ResolvedPort;
use crate::summary::Summary;

/// The subject of notes about paths.
const PATHS: &str = "spec.rules[].http.paths";

/// Merges `ingresses`, which are in the controller's order.
pub(crate) fn merge<'a>(ingresses: &'a [ConfiguredIngress<'a>], input: &Input, summary: &mut Summary) -> Servers<'a> {
    let (canaries, main): (Vec<_>, Vec<_>) = ingresses.iter().partition(|source| source.settings.canary.is_some());
    let mut merger = Merger { input, summary };
    let mut servers = Servers::new();

    for source in main.iter().filter(|source| source.ingress.rules.is_empty()) {
        merger.add_default_backend(&mut servers, source);
    }
    for source in &main {
        for rule in &source.ingress.rules {
            merger.add_rule(&mut servers, source, rule);
        }
    }
    for (host, server) in &mut servers {
        merger.complete(host, server);
    }
    inherit_certificates(&mut servers);

    for source in canaries.into_iter().filter(|source| !source.is_dropped) {
        merger.add_canary(&mut servers, source);
    }
    add_aliases(&mut servers);
    merger.close_hosts_behind_aliases(&mut servers);
    for source in main.into_iter().filter(|source| source.settings.redirects.from_www) {
        for Rule { host, paths: _ } in &source.ingress.rules {
            merger.add_www_redirect(&mut servers, source, host);
        }
    }
    servers
}

struct Merger<'m> {
    input: &'m Input,
    summary: &'m mut Summary,
}

impl Merger<'_> {
    /// The oldest Ingress that has only a default backend serves all unknown hosts, even if a rule without a host has `/`.
    fn add_default_backend<'a>(&mut self, servers: &mut Servers<'a>, source: Source<'a>) {
        let Some(backend) = &source.ingress.default_backend else {
            return self
                .summary
                .notes_for(&source.ingress.key)
                .not_needed("spec", "it has no rules and no default backend");
        };
        let root = Location::root(source, self.target(source, backend));
        let server = servers.entry(String::new()).or_insert_with(Server::new);
        match server.locations.first_mut() {
            Some(earlier) => self.resolve_path_conflict("", earlier, source),
            None => {
                server.sources.push(source);
                server.locations.push(root);
            }
        }
    }

    fn add_rule<'a>(&mut self, servers: &mut Servers<'a>, source: Source<'a>, rule: &Rule) {
        let Rule { host, paths } = rule;
        let key = &source.ingress.key;
        if !host.is_empty() && !is_hostname(host) {
            let why = format!("{host:?} isn't a valid hostname; correct it, or substitute its variables");
            self.summary.notes_for(key).not_converted("spec.rules[].host", &why);
            return;
        }

        let server = servers.entry(host.clone()).or_insert_with(Server::new);
        if server.sources.last().is_none_or(|last| last.ingress.key != *key) {
            server.sources.push(source);
        }

        let locations: Vec<_> = paths.iter().map(|path| self.location(source, path)).collect();
        for location in locations {
            let earlier = server
                .locations
                .iter_mut()
                .find(|other| other.path == location.path && other.is_exact == location.is_exact);
            match earlier {
                Some(earlier) => self.resolve_path_conflict(host, earlier, source),
                None => server.locations.push(location),
            }
        }
    }

    /// Notes that the Ingress `loser` has the same path as `winner`, which came first.
    fn resolve_path_conflict(&mut self, host: &str, winner: &mut Location<'_>, loser: Source<'_>) {
        let winner_key = &winner.source.ingress.key;
        let why = format!("Ingress {winner_key} has {host}{} first", winner.path);
        let notes = self.summary.notes_for(&loser.ingress.key);

        let is_order_known = loser.ingress.created.is_some()
            || *winner_key == loser.ingress.key
            || (winner.source.ingress.rules.is_empty() && !loser.ingress.rules.is_empty());
        if is_order_known {
            notes.not_needed(PATHS, &why);
            return;
        }

        notes.not_converted(PATHS, &format!("{why}, unless this one is older; remove one of them"));
        // If the protected Ingress is the older one, the other must not serve the path.
        if loser.is_protected() {
            winner.target = Target::Unusable;
            notes.closed(PATHS, "");
        }
    }

    fn location<'a>(&mut self, source: Source<'a>, path: &Path) -> Location<'a> {
        let Path {
            path,
            is_exact,
            backend,
        } = path;
        Location {
            source,
            path: path.clone(),
            is_exact: *is_exact,
            regex: None,
            target: self.target(source, backend),
            canary: None,
        }
    }

    fn target(&mut self, source: Source<'_>, backend: &Backend) -> Target {
        match self.endpoint(source, backend) {
            Some(endpoint) => Target::Service(endpoint),
            None => Target::Unconverted,
        }
    }

    /// The port of the Service that `backend` names. If it is unknown, the Ingress gets a note.
    fn endpoint(&mut self, source: Source<'_>, backend: &Backend) -> Option<ResolvedPort> {
        let endpoint = match self.input.resolve(backend) {
            Ok(endpoint) => endpoint,
            Err(why) => {
                self.note_unknown_backend(source, &why);
                return None;
            }
        };
        if !self.input.services.contains_key(&endpoint.service) {
            let unknown = "the input lacks some; a route returns 500 if its Service is missing, or has the Ingress's number only \
                           as a targetPort";
            self.summary.input.approximated("Services", unknown);
        }
        if endpoint.external_name.is_some() && source.controller.refuses_external_names {
            self.note_unknown_backend(
                source,
                "ingress-nginx responds with 503, because of --disable-svc-external-name",
            );
            return None;
        }
        let is_http2 = matches!(endpoint.app_protocol.as_deref(), Some("kubernetes.io/h2c" | "grpc"));
        if is_http2 && !source.settings.traffic.contains_key("useClientProtocol") {
            let difference = "Envoy follows appProtocol of the Service, so the backend gets HTTP/2";
            self.summary
                .notes_for(&source.ingress.key)
                .approximated("backend", difference);
        }
        Some(endpoint)
    }

    fn note_unknown_backend(&mut self, source: Source<'_>, why: &str) {
        let settings = &source.settings;
        let never_forwards =
            settings.snippet.reply.is_some() || settings.redirects.fixed.is_some() || settings.rewrites.reply.is_some();
        if never_forwards {
            return;
        }

        let notes = self.summary.notes_for(&source.ingress.key);
        if settings.canary.is_some() {
            notes.not_converted("backend", why);
        } else {
            notes.closed("backend", why);
        }
    }

    /// Adds the root, and decides the mode, the order and the certificate.
    fn complete(&mut self, host: &str, server: &mut Server<'_>) {
        self.add_root(host, server);

        let is_regex = server
            .locations
            .iter()
            .any(|location| location.source.settings.rewrites.uses_regex || location.rewrite_target().is_some());
        server.is_regex = is_regex;
        server.locations.sort_by_cached_key(|location| {
            Reverse((
                location.path.len(),
                location.path.clone(),
                location.comes_before_twin(is_regex),
            ))
        });
        if is_regex {
            self.check_twin_expressions(server);
        }
        server
            .locations
            .retain_mut(|location| self.check_path(location, is_regex));

        for location in &mut server.locations {
            self.check_rewrite(location);
        }
        server.finish();

        self.choose_certificate(host, server);
        for setting in [HostSetting::ServerSnippet, HostSetting::ClientCa, HostSetting::Aliases] {
            self.check_host_setting(server, setting);
        }
        self.check_backend_tls(server);
        self.check_twin_prefixes(server);
        self.note_passthrough(host, server);
    }

    /// Gives a host without the prefix `/` the default backend of its oldest Ingress.
    fn add_root(&mut self, host: &str, server: &mut Server<'_>) {
        let Some(&oldest) = server.sources.first() else { return };
        if server
            .locations
            .iter()
            .any(|location| location.path == "/" && !location.is_exact)
        {
            return;
        }
        let mut target = match &oldest.ingress.default_backend {
            Some(backend) if !host.is_empty() => self.target(oldest, backend),
            _ => Target::NotFound,
        };
        if target == Target::NotFound && host.is_empty() {
            // This root has no Ingress in nginx, so no annotation applies to it.
            return;
        }
        let has_default_backend = server
            .sources
            .iter()
            .any(|source| source.ingress.default_backend.is_some());
        if oldest.ingress.created.is_none() && server.sources.len() > 1 && has_default_backend {
            let why = format!(
                "the oldest Ingress of {host} gets the paths that no rule has, and the ages are unknown; add a path /"
            );
            let notes = self.summary.notes_for(&oldest.ingress.key);
            notes.not_converted(PATHS, &why);
            if target != Target::NotFound && server.sources.iter().skip(1).any(|source| source.is_protected()) {
                notes.closed(PATHS, "");
                target = Target::Unusable;
            }
        }
        if target == Target::NotFound && (oldest.is_protected() || oldest.settings.cors.is_some()) {
            let difference = "a path that no rule has gets 404 at once; ingress-nginx first applies the checks and CORS of \
                              the host's oldest Ingress";
            self.summary
                .notes_for(&oldest.ingress.key)
                .approximated(PATHS, difference);
        }
        server.locations.push(Location::root(oldest, target));
    }

    /// Compiles the path of `location`. Returns whether the location is kept.
    fn check_path(&mut self, location: &mut Location<'_>, is_regex: bool) -> bool {
        let path = &location.path;
        let why = if is_regex {
            match compile_path(path) {
                Ok(regex) => {
                    location.regex = Some(regex);
                    return true;
                }
                Err(why) => format!("Envoy's RE2 rejects the path {path}: {why}; rewrite it"),
            }
        } else if is_plain_path(path) {
            return true;
        } else {
            format!("{path} isn't a plain path, and the host isn't in regex mode; correct it, or set use-regex")
        };

        let notes = self.summary.notes_for(&location.source.ingress.key);
        if !is_regex && !location.source.is_protected() {
            notes.not_converted(PATHS, &why);
            return false;
        }

        // Without this location its requests would reach another one, which may lack its protection.
        notes.closed(PATHS, &why);
        location.path = format!("{}.*", literal_beginning(&location.path));
        location.regex = compile_path(&location.path).ok();
        location.target = Target::Unusable;
        true
    }

    fn check_rewrite(&mut self, location: &mut Location<'_>) {
        if location.rewrite_target() == Some(&location.path) {
            let difference = "a path that only begins with the same letters is rewritten too";
            self.summary
                .notes_for(&location.source.ingress.key)
                .approximated("rewrite-target", difference);
        }
        if matches!(location.reply(), Some(Reply::RedirectByPattern { .. })) && !fits_cel(&location.path) {
            let why = "the path is too complex for a redirect with its groups; use ReplacePrefixMatch of a RequestRedirect filter";
            self.summary
                .notes_for(&location.source.ingress.key)
                .closed("rewrite-target", why);
            location.target = Target::Unusable;
        }
    }

    /// Takes the certificate from the oldest Ingress that has `spec.tls`.
    fn choose_certificate(&mut self, host: &str, server: &mut Server<'_>) {
        let Some(&source) = server.sources.iter().find(|source| !source.ingress.tls.is_empty()) else {
            return;
        };
        server.has_tls = true;
        if host.is_empty() {
            return;
        }

        let entries = &source.ingress.tls;
        if let Some(entry) = entry_for_host(entries, host) {
            server.certificate = entry.secret.clone().map(|secret| (source, secret));
        } else if let Some(secret) = entries.iter().find_map(|entry| entry.secret.as_ref()) {
            server.certificate = Some((source, secret.clone()));
            let assumption = "no entry lists a host, so the certificate of the first one is assumed to cover it";
            self.summary
                .notes_for(&source.ingress.key)
                .approximated("spec.tls", assumption);
        }

        if let Some((_, secret)) = &server.certificate
            && let Some(why) = self.input.check_tls_secret(secret, &mut self.summary.input)
        {
            self.summary
                .notes_for(&source.ingress.key)
                .not_converted("spec.tls", &why);
        }
    }

    /// In regex mode, an Exact and a Prefix path with the same text match the same requests.
    fn check_twin_expressions(&mut self, server: &mut Server<'_>) {
        for twins in server.locations.chunk_by_mut(|a, b| a.path == b.path) {
            let [first, second] = twins else { continue };
            let is_one_ingress = first.source.ingress.key == second.source.ingress.key;
            if first.path == "/" || (is_one_ingress && first.target == second.target) {
                continue;
            }
            let why = format!(
                "in regex mode, the Exact and the Prefix path {} compete for the same requests; remove one",
                first.path
            );
            let is_protected = !is_one_ingress && (first.source.is_protected() || second.source.is_protected());
            for location in [first, second] {
                let notes = self.summary.notes_for(&location.source.ingress.key);
                notes.not_converted(PATHS, &why);
                if is_protected {
                    notes.closed(PATHS, "");
                    location.target = Target::Unusable;
                }
            }
        }
    }

    /// The prefixes `/a` and `/a/` both become the location `/a/`.
    fn check_twin_prefixes(&mut self, server: &Server<'_>) {
        for location in &server.locations {
            if !server.is_regex && !location.is_exact && server.is_exact_match(location) {
                let why = format!(
                    "nginx rejects a host with both prefixes {0} and {0}/; remove one",
                    location.path
                );
                self.summary
                    .notes_for(&location.source.ingress.key)
                    .not_converted(PATHS, &why);
            }
        }
    }

    /// nginx applies the `proxy-ssl-*` settings of one Ingress to the other backends of the host too.
    fn check_backend_tls(&mut self, server: &mut Server<'_>) {
        let has_secret = |source: Source<'_>| source.ingress.annotation("proxy-ssl-secret").is_some();
        let Some(owner) = server.sources.iter().find(|source| has_secret(source)) else {
            return;
        };
        for location in &mut server.locations {
            if location.source.settings.upstream.tls.is_some() && !has_secret(location.source) {
                let why = format!(
                    "the proxy-ssl-* annotations of Ingress {} apply to the whole host; copy them",
                    owner.ingress.key
                );
                self.summary
                    .notes_for(&location.source.ingress.key)
                    .closed("backend-protocol", &why);
                location.target = Target::Unconverted;
            }
        }
    }

    /// Notes the values of `setting` that lose to that of an older Ingress. If the ages are unknown and the loser
    /// restricts access, the host is closed.
    fn check_host_setting(&mut self, server: &mut Server<'_>, setting: HostSetting) {
        let name = setting.annotation();
        let mut values = server
            .sources
            .iter()
            .filter_map(|source| Some((*source, setting.value(source)?)));
        let Some((winner, used_value)) = values.next() else {
            return;
        };
        let winner = &winner.ingress.key;

        for (loser, _) in values.filter(|(_, value)| *value != used_value) {
            let notes = self.summary.notes_for(&loser.ingress.key);
            if loser.ingress.created.is_some() {
                notes.approximated(
                    name,
                    &format!("it has no effect on a host of the older Ingress {winner}"),
                );
                continue;
            }

            let why =
                format!("Ingress {winner} has another one for the host, and the older one counts; keep one of them");
            if setting.may_restrict(loser) {
                notes.closed(name, &why);
                server.closed_by = Some(loser);
            } else {
                notes.not_converted(name, &why);
            }
        }
    }

    fn note_passthrough(&mut self, host: &str, server: &Server<'_>) {
        for source in server
            .sources
            .iter()
            .filter(|source| source.settings.passes_tls_through)
        {
            if host.is_empty() || host.starts_with('*') || server.passthrough().is_none() {
                let notes = self.summary.notes_for(&source.ingress.key);
                let closest = "it needs a fixed host with the path / and no protection, so TLS may be terminated; a \
                               TLSRoute passes it through";
                notes.not_converted("ssl-passthrough", closest);
            }
        }
    }

    /// Attaches each path of a canary Ingress to the Service of the main location with that path.
    fn add_canary<'a>(&mut self, servers: &mut Servers<'a>, source: Source<'a>) {
        let Some(canary) = &source.settings.canary else { return };
        for Rule { host, paths } in &source.ingress.rules {
            if source.ingress.annotation("auth-tls-secret").is_some()
                && let Some(server) = servers.get_mut(host)
                && server.required_certificates().is_none()
            {
                let why = "client certificates of a canary apply to the whole host; move them to the main Ingress";
                self.summary
                    .notes_for(&source.ingress.key)
                    .closed("auth-tls-secret", why);
                server.closed_by = Some(source);
            }
            for path in paths {
                let Some(main) = main_target(servers, host, path) else {
                    let why = format!(
                        "no main Ingress has {host}{}; add it to the input, or delete the canary",
                        path.path
                    );
                    self.summary
                        .notes_for(&source.ingress.key)
                        .not_converted("canary", &why);
                    continue;
                };
                if let Some(endpoint) = self.endpoint(source, &path.backend)
                    && matches!(main, Target::Service(_))
                {
                    self.close_main_paths_to_canary(servers, source, &endpoint);
                    self.attach_canary(servers, &main, source, canary, &endpoint);
                }
            }
        }
    }

    /// The oldest Ingress that names a Service decides whether it is a canary. Then no main path leads to it.
    fn close_main_paths_to_canary(&mut self, servers: &mut Servers<'_>, canary: Source<'_>, endpoint: &ResolvedPort) {
        for location in servers.values_mut().flat_map(|server| &mut server.locations) {
            if !matches!(&location.target, Target::Service(main) if main == endpoint) {
                continue;
            }
            let main = location.source.ingress;
            let why = format!(
                "Service {} is both a canary and a main backend, and only the older use counts; keep one",
                endpoint.service
            );
            self.summary
                .notes_for(&canary.ingress.key)
                .not_converted("canary", &why);
            if main.created.is_none() || main.created >= canary.ingress.created {
                self.summary.notes_for(&main.key).closed("backend", &why);
                location.target = Target::Unconverted;
            }
        }
    }

    /// Closes the wildcards, and the rules without a host, whose requests an alias takes in nginx and can't take here.
    fn close_hosts_behind_aliases(&mut self, servers: &mut Servers<'_>) {
        let wildcard_aliases: Vec<String> = servers
            .iter()
            .filter(|(_, server)| server.is_alias)
            .filter_map(|(name, _)| Some(name.strip_prefix('*')?.to_owned()))
            .collect();
        let has_lost_protection = servers.values().any(|server| {
            server.sources.iter().any(|source| source.settings.aliases.has_others)
                && server
                    .sources
                    .iter()
                    .any(|source| source.is_protected() || source.server_snippet_may_restrict())
        });

        for (host, server) in servers.iter_mut().filter(|(_, server)| !server.is_alias) {
            let is_wildcard = host.starts_with('*');
            let is_behind_alias = is_wildcard && wildcard_aliases.iter().any(|suffix| host.ends_with(suffix));
            if (is_behind_alias || (has_lost_protection && (is_wildcard || host.is_empty())))
                && let Some(&source) = server.sources.first()
            {
                let why = "server-alias of another Ingress takes some of its requests in nginx; list the names there";
                self.summary
                    .notes_for(&source.ingress.key)
                    .closed("spec.rules[].host", why);
                server.closed_by = Some(source);
            }
        }
    }

    /// Gives the canary to all locations, of any host, whose target is `main` and that have none yet.
    fn attach_canary<'a>(
        &mut self,
        servers: &mut Servers<'a>,
        main: &Target,
        source: Source<'a>,
        canary: &'a Canary,
        endpoint: &ResolvedPort,
    ) {
        let splits_by_weight = (1..canary.total).contains(&canary.weight);
        let locations = servers.values_mut().flat_map(|server| &mut server.locations);
        for location in locations.filter(|location| location.target == *main) {
            if splits_by_weight && location.source.ingress.annotation("affinity") == Some("cookie") {
                let closest = "a session can alternate between the versions; select the canary by a header or a cookie";
                self.summary
                    .notes_for(&source.ingress.key)
                    .not_converted("canary-weight", closest);
            }
            location.canary.get_or_insert_with(|| (canary, endpoint.clone()));
        }
    }

    /// Redirects `host` with or without `www.` to `host`.
    fn add_www_redirect<'a>(&mut self, servers: &mut Servers<'a>, source: Source<'a>, host: &str) {
        let Some(server) = servers.get(host) else { return };
        if host.is_empty() || host.starts_with('*') {
            return;
        }
        let other_name = match host.strip_prefix("www.") {
            Some(domain) => domain.to_owned(),
            None => format!("www.{host}"),
        };
        let scheme = if server.has_tls { "https" } else { "http" };

        let difference =
            "the redirect has no port, and uses HTTPS if the host has a certificate, whatever the request's scheme";
        self.summary
            .notes_for(&source.ingress.key)
            .approximated("from-to-www-redirect", difference);

        let mut redirecting = Server::new();
        redirecting.sources = vec![source];
        redirecting.has_tls = server.has_tls;
        redirecting.certificate = server.certificate.clone();
        redirecting.only_reply = Reply::redirect(
            source.controller.redirect_status,
            &format!("{scheme}://{host}"),
            Kept::PathAndQuery,
        );
        servers.entry(other_name).or_insert(redirecting);
    }
}

/// Adds the aliases of each host: those of its oldest Ingress that has any.
fn add_aliases(servers: &mut Servers<'_>) {
    let mut aliases = Vec::new();
    for (host, server) in servers.iter() {
        let first = server
            .sources
            .iter()
            .find(|source| source.settings.aliases.has_others || !source.settings.aliases.names.is_empty());
        if let Some(source) = first
            && !host.is_empty()
        {
            for name in &source.settings.aliases.names {
                let mut alias = server.clone();
                alias.is_alias = true;
                aliases.push((name.clone(), alias));
            }
        }
    }
    for (name, alias) in aliases {
        servers.entry(name).or_insert(alias);
    }
}

/// An annotation that applies to a whole host, so that the Ingresses of one host can conflict.
#[derive(Clone, Copy)]
enum HostSetting {
    ServerSnippet,
    ClientCa,
    Aliases,
}

impl HostSetting {
    const fn annotation(self) -> &'static str {
        match self {
            Self::ServerSnippet => "server-snippet",
            Self::ClientCa => "auth-tls-secret",
            Self::Aliases => "server-alias",
        }
    }

    /// Its value in `source`, in a form that can be compared.
    fn value(self, source: Source<'_>) -> Option<String> {
        let text = source.ingress.annotation(self.annotation())?;
        match self {
            Self::ServerSnippet | Self::Aliases => Some(text.trim().to_owned()).filter(|text| !text.is_empty()),
            Self::ClientCa => {
                let certificates = source.settings.client_certificates.as_ref()?;
                Some(format!(
                    "{} {} {}",
                    certificates.secret, certificates.depth, certificates.is_required
                ))
            }
        }
    }

    fn may_restrict(self, source: Source<'_>) -> bool {
        match self {
            Self::ServerSnippet => source.server_snippet_may_restrict(),
            Self::ClientCa => true,
            Self::Aliases => false,
        }
    }
}

/// `path` as nginx matches it in regex mode: from the start, and ignoring case.
fn compile_path(path: &str) -> Result<Regex, String> {
    let expression = RegularExpression::new(format!("(?i)^{path}"))?;
    let fits = path.len() <= 900 && RegularExpression::new(path).is_ok();
    match expression.compiled() {
        Some(regex) if fits => Ok(regex),
        _ => Err("it is too large".to_owned()),
    }
}

/// The entry of `spec.tls` that lists `host`, or else its wildcard.
fn entry_for_host<'t>(entries: &'t [Tls], host: &str) -> Option<&'t Tls> {
    let listing = |name: &str| {
        entries
            .iter()
            .find(|entry| entry.hosts.iter().any(|listed| listed == name))
    };
    listing(host).or_else(|| listing(&wildcard_of(host)?))
}

/// Gives a host without a certificate that of the wildcard above it.
fn inherit_certificates(servers: &mut Servers<'_>) {
    let wildcard_certificates: BTreeMap<_, _> = servers
        .iter()
        .filter(|(host, server)| host.starts_with('*') && server.has_tls)
        .map(|(host, server)| (host.clone(), server.certificate.clone()))
        .collect();

    for (host, server) in servers {
        if server.certificate.is_none()
            && let Some(wildcard) = wildcard_of(host)
            && let Some(certificate) = wildcard_certificates.get(&wildcard)
        {
            server.has_tls = true;
            server.certificate = certificate.clone();
        }
    }
}

/// The target of the location that a canary with `path` on `host` belongs to.
fn main_target(servers: &Servers<'_>, host: &str, path: &Path) -> Option<Target> {
    let location = servers
        .get(host)?
        .locations
        .iter()
        .find(|location| location.path == path.path && location.is_exact == path.is_exact)?;
    match &location.target {
        Target::NotFound => None,
        target => Some(target.clone()),
    }
}
