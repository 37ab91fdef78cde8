//! Merges Ingresses into one server for each host, as the controller does.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::values::regular_expression::RegularExpression;
use regex::bytes::Regex;

use super::patterns::literal_beginning;
use super::reply::{Kept, Reply};
use super::url::{is_hostname, is_plain_path};
use crate::annotations::address_lists::AddressRule;
use crate::annotations::canary::Canary;
use crate::annotations::client_certificates::ClientCertificates;
use crate::annotations::reader::Closure;
use crate::annotations::snippets::Snippet;
use crate::annotations::{ConfiguredIngress, Settings};
use crate::ingress::{Backend, Path};
use crate::input::Input;
use crate::summary::Summary;

/// The paths that are exempt from the TLS redirect and from authentication.
const ACME_CHALLENGE: &str = "/.well-known/acme-challenge";

pub(crate) type Source<'a> = &'a ConfiguredIngress<'a>;

/// The servers by host. The one for all other hosts has the empty name.
pub(crate) type Servers<'a> = BTreeMap<String, Server<'a>>;

#[derive(Clone, Debug)]
pub(crate) struct Server<'a> {
    /// The Ingresses that name the host, the oldest first.
    pub(crate) sources: Vec<Source<'a>>,
    /// In nginx's order: the longest path first.
    pub(crate) locations: Vec<Location<'a>>,
    /// Whether every path is a regular expression.
    pub(crate) is_regex: bool,
    /// Whether it has a certificate, which may be the default one.
    pub(crate) has_tls: bool,
    /// The Secret of its certificate, and the Ingress that names it.
    pub(crate) certificate: Option<(Source<'a>, ObjectKey)>,
    /// The response to all requests, if the host only redirects to its name with or without `www.`, or is closed.
    only_reply: Option<Reply>,
}

#[derive(Clone, Debug)]
pub(crate) struct Location<'a> {
    pub(crate) source: Source<'a>,
    pub(crate) path: String,
    pub(crate) is_exact: bool,
    /// The path as an expression, in regex mode.
    pub(crate) regex: Option<Regex>,
    pub(crate) target: Target,
    pub(crate) canary: Option<(&'a Canary, Endpoint)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Service(Endpoint),
    /// The controller's default backend, which returns 404.
    NotFound,
    /// The path or its backend can't be converted.
    Unconverted,
}

/// A port of a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) service: ObjectKey,
    pub(crate) port: u16,
    /// The name that a Service of type ExternalName points to.
    pub(crate) external_name: Option<String>,
}

impl<'a> Server<'a> {
    fn new() -> Self {
        Self {
            sources: Vec::new(),
            locations: Vec::new(),
            is_regex: false,
            has_tls: false,
            certificate: None,
            only_reply: None,
        }
    }

    /// The value of a setting that applies to the whole host: that of the oldest Ingress that has it.
    fn first<T>(&self, setting: impl Fn(Source<'a>) -> Option<T>) -> Option<(Source<'a>, T)> {
        self.sources.iter().find_map(|source| Some((*source, setting(source)?)))
    }

    pub(crate) fn snippet(&self) -> Option<(Source<'a>, &'a Snippet)> {
        // Each has the ConfigMap's snippet, followed by its own.
        let own = self.first(|it| {
            it.ingress
                .annotation("server-snippet")
                .and(it.settings.server_snippet.as_ref())
        });
        own.or_else(|| self.first(|it| it.settings.server_snippet.as_ref()))
    }

    pub(crate) fn client_certificates(&self) -> Option<(Source<'a>, &'a ClientCertificates)> {
        self.first(|it| it.settings.client_certificates.as_ref())
    }

    /// The response to exactly `/`.
    pub(crate) fn app_root(&self) -> Option<(Source<'a>, Reply)> {
        self.first(|it| Reply::redirect(302, it.settings.redirects.app_root.as_ref()?, Kept::Nothing))
    }

    /// The response to all requests.
    pub(crate) fn reply(&self) -> Option<(Source<'a>, Reply)> {
        let closed = self.first(|it| (it.closure == Closure::Hosts).then_some(Reply::Closed));
        let of_snippet = || {
            self.snippet()
                .and_then(|(source, snippet)| Some((source, snippet.reply.clone()?)))
        };
        closed
            .or_else(|| self.first(|_| self.only_reply.clone()))
            .or_else(of_snippet)
    }

    /// The backend that gets the host's TLS connections. Passthrough would bypass any protection, so none may exist.
    pub(crate) fn passthrough(&self) -> Option<(Source<'a>, &Endpoint)> {
        let root = self
            .locations
            .iter()
            .find(|it| it.path == "/" && it.source.settings.passes_tls_through)?;
        let Target::Service(endpoint) = &root.target else {
            return None;
        };
        let is_protected = |it: &Source<'_>| {
            it.is_protected() || it.settings.server_snippet.as_ref().is_some_and(Snippet::may_restrict)
        };
        (!self.sources.iter().any(is_protected)).then_some((root.source, endpoint))
    }

    /// The address rules for `location`. It inherits the server's only if it has none.
    pub(crate) fn addresses(&self, location: &Location<'a>) -> Vec<AddressRule> {
        let Settings {
            addresses: own,
            blocked,
            ..
        } = &location.source.settings;
        let rules = self
            .snippet()
            .filter(|_| own.is_empty())
            .map_or(own, |(_, snippet)| &snippet.addresses);
        blocked.iter().chain(rules).cloned().collect()
    }

    /// Whether plain HTTP requests for `location` are redirected.
    pub(crate) fn redirects_to_tls(&self, location: &Location<'_>) -> bool {
        let redirects = &location.source.settings.redirects;
        let is_asked = redirects.forces_tls || (redirects.to_tls && self.has_tls);
        (is_asked || self.client_certificates().is_some()) && !location.is_acme_challenge()
    }

    /// Whether `location` takes only its own path. The prefix `/a/` takes the rest of the prefix `/a`.
    pub(crate) fn is_exact_match(&self, location: &Location<'_>) -> bool {
        location.is_exact
            || self
                .locations
                .iter()
                .any(|it| !it.is_exact && it.path.strip_suffix('/') == Some(&location.path))
    }

    /// The paths without a final slash that nginx redirects to a location with one.
    pub(crate) fn slash_redirects(&self) -> impl Iterator<Item = (&str, &Location<'a>)> {
        let with_slash = self.locations.iter().filter(|_| !self.is_regex);
        let bare = with_slash.filter_map(|it| Some((it.path.strip_suffix('/').filter(|it| !it.is_empty())?, it)));
        bare.filter(|(path, _)| !self.locations.iter().any(|it| it.path == *path))
    }
}

impl Location<'_> {
    pub(crate) fn is_acme_challenge(&self) -> bool {
        self.path.starts_with(ACME_CHALLENGE)
    }

    /// The response that comes before the TLS redirect and all checks.
    pub(crate) fn reply(&self) -> Option<&Reply> {
        let settings = &self.source.settings;
        if self.source.closure != Closure::Nothing && self.target != Target::NotFound {
            return Some(&Reply::Closed);
        }
        let by_rewrite = || {
            settings
                .rewrites
                .reply
                .as_ref()
                .filter(|_| self.rewrite_target().is_some())
        };
        let reply = settings
            .snippet
            .reply
            .as_ref()
            .or(settings.redirects.fixed.as_ref())
            .or_else(by_rewrite);
        reply.or((self.target == Target::Unconverted).then_some(&Reply::Closed))
    }

    /// What replaces the path. A target that equals the location's path has no effect.
    pub(crate) fn rewrite_target(&self) -> Option<&str> {
        self.source
            .settings
            .rewrites
            .target
            .as_deref()
            .filter(|target| *target != self.path)
    }
}

/// The wildcard that covers `host` for nginx.
pub(crate) fn wildcard_of(host: &str) -> Option<String> {
    host.split_once('.')
        .filter(|(first, _)| *first != "*")
        .map(|(_, rest)| format!("*.{rest}"))
}

/// Whether a wildcard covers `host` for Envoy, where it can stand for several labels.
pub(crate) fn is_below_wildcard(host: &str, servers: &Servers<'_>) -> bool {
    let mut wildcards = host
        .match_indices('.')
        .filter_map(|(dot, _)| Some(format!("*{}", host.get(dot..)?)));
    wildcards.any(|wildcard| wildcard != host && servers.contains_key(&wildcard))
}

/// Merges `ingresses`, which are in the controller's order.
pub(crate) fn merge<'a>(ingresses: &'a [ConfiguredIngress<'a>], input: &Input, summary: &mut Summary) -> Servers<'a> {
    let mut merger = Merger {
        servers: Servers::new(),
        input,
        summary,
    };
    let (canaries, main): (Vec<_>, Vec<_>) = ingresses.iter().partition(|it| it.settings.canary.is_some());
    main.iter().for_each(|source| merger.add(source));
    let mut servers = std::mem::take(&mut merger.servers);
    servers
        .iter_mut()
        .for_each(|(host, server)| merger.complete(host, server));
    merger.servers = servers;
    merger.inherit_certificates();
    canaries.iter().for_each(|source| merger.add_canary(source));
    main.iter().for_each(|source| merger.add_further_names(source));
    merger.servers
}

struct Merger<'a, 'm> {
    servers: Servers<'a>,
    input: &'m Input,
    summary: &'m mut Summary,
}

impl<'a> Merger<'a, '_> {
    fn add(&mut self, source: Source<'a>) {
        let ingress = source.ingress;
        if ingress.rules.is_empty() {
            let is_first = !self
                .servers
                .get("")
                .is_some_and(|it| it.sources.iter().any(|it| it.ingress.rules.is_empty()));
            match ingress.default_backend {
                Some(_) if is_first => self
                    .servers
                    .entry(String::new())
                    .or_insert_with(Server::new)
                    .sources
                    .insert(0, source),
                _ => self
                    .summary
                    .of(&ingress.key)
                    .not_needed("spec", "it has no rules, and isn't the oldest default backend"),
            }
        }
        for rule in &ingress.rules {
            if !rule.host.is_empty() && !is_hostname(&rule.host) {
                let why = format!(
                    "{:?} isn't a valid hostname; correct it, or substitute its variables",
                    rule.host
                );
                self.summary.of(&ingress.key).not_converted("spec.rules[].host", &why);
                continue;
            }
            let locations: Vec<_> = rule.paths.iter().map(|path| self.location(source, path)).collect();
            let server = self.servers.entry(rule.host.clone()).or_insert_with(Server::new);
            if !server.sources.iter().any(|it| it.ingress.key == ingress.key) {
                server.sources.push(source);
            }
            for location in locations {
                match server
                    .locations
                    .iter_mut()
                    .find(|it| it.path == location.path && it.is_exact == location.is_exact)
                {
                    None => server.locations.push(location),
                    Some(first) => {
                        let why = format!(
                            "Ingress {} has {}{} first",
                            first.source.ingress.key, rule.host, first.path
                        );
                        let notes = self.summary.of(&ingress.key);
                        let subject = "spec.rules[].http.paths";
                        let is_guess = ingress.created.is_none() && first.source.ingress.key != ingress.key;
                        match is_guess {
                            true => notes.not_converted(
                                subject,
                                &format!("{why}, unless this one is older; remove one of them"),
                            ),
                            false => notes.not_needed(subject, &why),
                        }
                        // If the protected Ingress is the older one, the other must not serve the path.
                        if is_guess && source.is_protected() {
                            first.target = Target::Unconverted;
                            notes.closed(subject, "");
                        }
                    }
                }
            }
        }
    }

    fn location(
        &mut self,
        source: Source<'a>,
        Path {
            path,
            is_exact,
            backend,
        }: &Path,
    ) -> Location<'a> {
        let target = self
            .endpoint(source, backend)
            .map_or(Target::Unconverted, Target::Service);
        Location {
            source,
            path: path.clone(),
            is_exact: *is_exact,
            regex: None,
            target,
            canary: None,
        }
    }

    fn endpoint(&mut self, source: Source<'a>, backend: &Backend) -> Option<Endpoint> {
        let resolved = self.input.resolve(backend);
        let settings = &source.settings;
        let is_used =
            settings.snippet.reply.is_none() && settings.redirects.fixed.is_none() && settings.rewrites.reply.is_none();
        let why = match backend {
            _ if resolved.is_some() || !is_used => None,
            Backend::Named(service, port) => Some(format!(
                "the number of port {port} of Service {service} is unknown; add the Service to the input"
            )),
            _ => Some("only a Service with a port is supported".to_owned()),
        };
        let notes = self.summary.of(&source.ingress.key);
        why.iter().for_each(|why| {
            if settings.canary.is_some() {
                notes.not_converted("backend", why)
            } else {
                notes.closed("backend", why)
            }
        });
        resolved.map(|(service, port)| Endpoint {
            external_name: self.input.external_name(&service),
            service,
            port,
        })
    }

    /// Adds the root, and decides the mode, the order and the certificate.
    fn complete(&mut self, host: &str, server: &mut Server<'a>) {
        let Some(&oldest) = server.sources.first() else { return };
        if !server.locations.iter().any(|it| it.path == "/" && !it.is_exact) {
            let backend = oldest.ingress.default_backend.as_ref();
            let target = backend.map_or(Target::NotFound, |it| {
                self.endpoint(oldest, it).map_or(Target::Unconverted, Target::Service)
            });
            server.locations.push(Location {
                source: oldest,
                path: "/".to_owned(),
                is_exact: false,
                regex: None,
                target,
                canary: None,
            });
        }
        server.is_regex = server
            .locations
            .iter()
            .any(|it| it.source.settings.rewrites.uses_regex || it.rewrite_target().is_some());
        server
            .locations
            .sort_by_key(|it| Reverse((it.path.len(), it.path.clone(), it.is_exact)));
        let is_regex = server.is_regex;
        server
            .locations
            .retain_mut(|location| self.check_path(location, is_regex));
        self.choose_certificate(host, server);
        self.check_host_settings(server);
        for source in server.sources.iter().filter(|it| it.settings.passes_tls_through) {
            let notes = self.summary.of(&source.ingress.key);
            match server.passthrough().filter(|_| !host.is_empty()) {
                Some(_) => notes.approximated("ssl-passthrough", "this assumes that the controller has --enable-ssl-passthrough"),
                None => notes.not_converted(
                    "ssl-passthrough",
                    "it needs a host with the path / and no protection, so TLS is terminated; a TLSRoute passes it through",
                ),
            }
        }
    }

    /// Notes the settings for the whole host that lose to those of an older Ingress. If the ages are unknown and the
    /// loser restricts access, the host is closed.
    fn check_host_settings(&mut self, server: &mut Server<'a>) {
        for name in ["server-snippet", "auth-tls-secret"] {
            let value = |it: Source<'a>| {
                let text = it.ingress.annotation(name)?;
                Some(if name == "server-snippet" {
                    text.trim().to_owned()
                } else {
                    it.ingress.reference(text)?.to_string()
                })
            };
            let mut values = server.sources.iter().filter_map(|it| Some((*it, value(it)?)));
            let Some((winner, used)) = values.next() else { continue };
            for (loser, _) in values.filter(|(_, value)| *value != used) {
                let notes = self.summary.of(&loser.ingress.key);
                let other = &winner.ingress.key;
                let restricts = name != "server-snippet"
                    || loser
                        .settings
                        .server_snippet
                        .as_ref()
                        .is_some_and(Snippet::may_restrict);
                let guess =
                    format!("Ingress {other} has another one for the host, and the older one counts; keep one of them");
                match (loser.ingress.created, restricts) {
                    (Some(_), _) => notes.approximated(
                        name,
                        &format!("it has no effect on a host of the older Ingress {other}"),
                    ),
                    (None, false) => notes.not_converted(name, &guess),
                    (None, true) => {
                        notes.closed(name, &guess);
                        server.only_reply = Some(Reply::Closed);
                    }
                }
            }
        }
    }

    /// Compiles the path of `location`. Returns whether the location is kept.
    fn check_path(&mut self, location: &mut Location<'a>, is_regex: bool) -> bool {
        let compile = |path: &str| {
            let expression = RegularExpression::new(format!("(?i)^{path}"))?;
            let fits = path.len() <= 900 && RegularExpression::new(path).is_ok();
            expression
                .compiled()
                .filter(|_| fits)
                .ok_or_else(|| "it is too large".to_owned())
        };
        let why = match is_regex.then(|| compile(&location.path)) {
            Some(Ok(regex)) => {
                location.regex = Some(regex);
                return true;
            }
            None if is_plain_path(&location.path) => return true,
            Some(Err(why)) => format!("Envoy's RE2 rejects the path {}: {why}; rewrite it", location.path),
            None => format!(
                "{} isn't a plain path, and the host isn't in regex mode; correct it, or set use-regex",
                location.path
            ),
        };
        // Without this location its requests would reach another one, which may lack its protection.
        let is_closed = is_regex || location.source.is_protected();
        let notes = self.summary.of(&location.source.ingress.key);
        if is_closed {
            notes.closed("spec.rules[].http.paths", &why);
            location.path = format!("{}.*", literal_beginning(&location.path));
            location.regex = compile(&location.path).ok();
            location.target = Target::Unconverted;
        } else {
            notes.not_converted("spec.rules[].http.paths", &why);
        }
        is_closed
    }

    fn choose_certificate(&mut self, host: &str, server: &mut Server<'a>) {
        let Some(&source) = server.sources.iter().find(|it| !it.ingress.tls.is_empty()) else {
            return;
        };
        let entries = &source.ingress.tls;
        let wildcard = wildcard_of(host);
        let listing = |name: &str| entries.iter().find(|entry| entry.hosts.iter().any(|it| it == name));
        let listed = listing(host).or_else(|| listing(wildcard.as_deref()?));
        let entry = listed.or_else(|| entries.iter().find(|entry| entry.secret.is_some()));
        server.has_tls = true;
        server.certificate = entry
            .and_then(|it| it.secret.clone())
            .filter(|_| !host.is_empty())
            .map(|it| (source, it));
        if let (None, Some((_, secret))) = (listed, &server.certificate) {
            let assumption =
                format!("no entry lists {host}; the certificate in Secret {secret} is assumed to cover it");
            self.summary
                .of(&source.ingress.key)
                .approximated("spec.tls", &assumption);
        }
    }

    /// Gives a host without a certificate that of the wildcard above it.
    fn inherit_certificates(&mut self) {
        let wildcards = self
            .servers
            .iter()
            .filter(|(host, server)| host.starts_with('*') && server.has_tls);
        let wildcards: BTreeMap<_, _> = wildcards
            .map(|(host, server)| (host.clone(), server.certificate.clone()))
            .collect();
        for (host, server) in self
            .servers
            .iter_mut()
            .filter(|(_, server)| server.certificate.is_none())
        {
            if let Some(certificate) = wildcard_of(host).and_then(|wildcard| wildcards.get(&wildcard)) {
                (server.has_tls, server.certificate) = (true, certificate.clone());
            }
        }
    }

    /// Attaches a canary to the Service of the main location, and so to all locations of that Service.
    fn add_canary(&mut self, source: Source<'a>) {
        let Some(canary) = &source.settings.canary else { return };
        for (host, path) in source
            .ingress
            .rules
            .iter()
            .flat_map(|rule| rule.paths.iter().map(|path| (&rule.host, path)))
        {
            let mut locations = self.servers.get(host).into_iter().flat_map(|server| &server.locations);
            let main = locations.find(|it| it.path == path.path && it.is_exact == path.is_exact);
            let Some(main) = main.map(|it| it.target.clone()).filter(|it| *it != Target::NotFound) else {
                let why = format!(
                    "no main Ingress has {host}{}; add it to the input, or delete the canary",
                    path.path
                );
                self.summary.of(&source.ingress.key).not_converted("canary", &why);
                continue;
            };
            let Some(endpoint) = self.endpoint(source, &path.backend) else {
                continue;
            };
            let all = self.servers.values_mut().flat_map(|server| &mut server.locations);
            for location in all.filter(|it| it.target == main && it.target != Target::Unconverted) {
                if location.source.ingress.annotation("affinity") == Some("cookie")
                    && (1..canary.total).contains(&canary.weight)
                {
                    let closest =
                        "a session can alternate between the versions; select the canary by a header or a cookie";
                    self.summary
                        .of(&source.ingress.key)
                        .not_converted("canary-weight", closest);
                }
                location.canary.get_or_insert_with(|| (canary, endpoint.clone()));
            }
        }
    }

    /// Adds the aliases of the Ingress's hosts, and the names with or without `www.`.
    fn add_further_names(&mut self, source: Source<'a>) {
        for host in source
            .ingress
            .rules
            .iter()
            .map(|rule| &rule.host)
            .filter(|host| !host.is_empty())
        {
            let Some(server) = self.servers.get(host).cloned() else {
                continue;
            };
            for alias in &source.settings.aliases {
                self.servers.entry(alias.clone()).or_insert_with(|| server.clone());
            }
            if source.settings.redirects.from_www && !host.starts_with('*') {
                let other = host
                    .strip_prefix("www.")
                    .map_or_else(|| format!("www.{host}"), str::to_owned);
                let scheme = if server.has_tls { "https" } else { "http" };
                let redirect = Reply::redirect(308, &format!("{scheme}://{host}"), Kept::PathAndQuery);
                let difference =
                    format!("the redirect always goes to {scheme}://{host}, whatever the request's scheme");
                self.summary
                    .of(&source.ingress.key)
                    .approximated("from-to-www-redirect", &difference);
                let redirecting = Server {
                    sources: vec![source],
                    locations: Vec::new(),
                    only_reply: redirect,
                    ..server
                };
                self.servers.entry(other).or_insert(redirecting);
            }
        }
    }
}
