//! nginx's server for one host, and its locations.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use regex::bytes::Regex;

use super::reply::{Kept, Reply};
use crate::annotations::ConfiguredIngress;
use crate::annotations::address_lists::AddressRule;
use crate::annotations::canary::Canary;
use crate::annotations::client_certificates::ClientCertificates;
use crate::annotations::reader::Closure;
use crate::annotations::snippets::{Snippet, SnippetPath};
use crate::controller::NginxController;
use crate::input::services::ResolvedPort;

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
    /// Whether the name is an alias. A wildcard there covers any number of labels.
    pub(crate) is_alias: bool,
    /// The server snippet that applies, and its Ingress.
    pub(crate) snippet: Option<(Source<'a>, &'a Snippet)>,
    certificate_settings: Option<&'a ClientCertificates>,
    /// The Ingress that closes the whole host.
    pub(super) closed_by: Option<Source<'a>>,
    /// The paths of its locations that aren't exact.
    prefixes: BTreeSet<String>,
    /// The paths without a final slash that nginx redirects, and the indexes of the locations with one.
    slash_redirects: BTreeMap<String, usize>,
    /// The response to all requests, if the host only redirects to its name with or without `www.`.
    pub(super) only_reply: Option<Reply>,
}

#[derive(Clone, Debug)]
pub(crate) struct Location<'a> {
    pub(crate) source: Source<'a>,
    pub(crate) path: String,
    pub(crate) is_exact: bool,
    /// The path as an expression, in regex mode.
    pub(crate) regex: Option<Regex>,
    pub(crate) target: Target,
    pub(crate) canary: Option<(&'a Canary, ResolvedPort)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Service(ResolvedPort),
    /// The controller's default backend, which returns 404.
    NotFound,
    /// The backend can't be converted.
    Unconverted,
    /// The path can't be converted, or another Ingress may have it.
    Unusable,
}

impl<'a> Server<'a> {
    pub(super) fn new() -> Self {
        Self {
            sources: Vec::new(),
            locations: Vec::new(),
            is_regex: false,
            has_tls: false,
            certificate: None,
            is_alias: false,
            snippet: None,
            certificate_settings: None,
            closed_by: None,
            prefixes: BTreeSet::new(),
            slash_redirects: BTreeMap::new(),
            only_reply: None,
        }
    }

    /// Derives what applies to the whole host from its final sources and locations.
    pub(super) fn finish(&mut self) {
        // Each has its own snippet together with the ConfigMap's.
        let from_annotation = self.first(|source| {
            source
                .ingress
                .annotation("server-snippet")
                .filter(|text| !text.trim().is_empty())?;
            source.settings.server_snippet.as_ref()
        });
        self.snippet = from_annotation.or_else(|| self.first(|source| source.settings.server_snippet.as_ref()));
        self.closed_by = self
            .sources
            .iter()
            .copied()
            .find(|source| source.closure == Closure::Hosts);

        // The ages may be unknown, so an Ingress that requires certificates takes precedence over one that doesn't.
        let settings = self
            .sources
            .iter()
            .filter_map(|source| source.settings.client_certificates.as_ref());
        self.certificate_settings = settings.min_by_key(|certificates| !certificates.is_required);

        let prefixes = self.locations.iter().filter(|location| !location.is_exact);
        self.prefixes = prefixes.map(|location| location.path.clone()).collect();
        if self.is_regex {
            return;
        }
        let paths: BTreeSet<&str> = self.locations.iter().map(|location| location.path.as_str()).collect();
        for (index, location) in self.locations.iter().enumerate() {
            if let Some(bare) = location.path.strip_suffix('/')
                && !bare.is_empty()
                && !paths.contains(bare)
            {
                self.slash_redirects.entry(bare.to_owned()).or_insert(index);
            }
        }
    }

    /// The value of a setting that applies to the whole host: that of the oldest Ingress that has it.
    fn first<T>(&self, setting: impl Fn(Source<'a>) -> Option<T>) -> Option<(Source<'a>, T)> {
        self.sources.iter().find_map(|source| Some((*source, setting(source)?)))
    }

    /// The `location` blocks of the server snippet.
    pub(crate) fn snippet_locations(&self) -> &'a [(SnippetPath, Reply)] {
        match self.snippet {
            Some((_, snippet)) => &snippet.locations,
            None => &[],
        }
    }

    pub(crate) const fn client_certificates(&self) -> Option<&'a ClientCertificates> {
        self.certificate_settings
    }

    /// The settings for client certificates, if every client needs one.
    pub(crate) fn required_certificates(&self) -> Option<&'a ClientCertificates> {
        self.certificate_settings
            .filter(|certificates| certificates.is_required)
    }

    /// Whether every request that `location` forwards has a verified certificate.
    pub(crate) fn verifies_clients_of(&self, location: &Location<'_>) -> bool {
        self.required_certificates().is_some() && self.redirects_to_tls(location)
    }

    /// The response to exactly `/`. The first location that has one decides.
    pub(crate) fn app_root(&self) -> Option<(Source<'a>, Reply)> {
        self.locations.iter().find_map(|location| {
            let path = location.source.settings.redirects.app_root.as_ref()?;
            Some((location.source, Reply::redirect(302, path, Kept::Nothing)?))
        })
    }

    /// The response to all requests.
    pub(crate) fn reply(&self) -> Option<(Source<'a>, Reply)> {
        if let Some(source) = self.closed_by {
            return Some((source, Reply::Closed));
        }
        if let Some(reply) = &self.only_reply {
            return Some((*self.sources.first()?, reply.clone()));
        }
        let (source, snippet) = self.snippet?;
        Some((source, snippet.reply.clone()?))
    }

    /// The backend that gets the host's TLS connections. Passthrough would bypass any protection, so none may exist.
    pub(crate) fn passthrough(&self) -> Option<(Source<'a>, &ResolvedPort)> {
        let root = self
            .locations
            .iter()
            .find(|location| location.path == "/" && location.source.settings.passes_tls_through)?;
        let Target::Service(endpoint) = &root.target else {
            return None;
        };
        let is_protected = |source: &Source<'_>| source.is_protected() || source.server_snippet_may_restrict();
        if self.closed_by.is_some() || self.sources.iter().any(is_protected) {
            return None;
        }
        Some((root.source, endpoint))
    }

    /// The address rules for `location`. It inherits the server's only if it has none.
    pub(crate) fn addresses(&self, location: &Location<'a>) -> Vec<AddressRule> {
        let settings = &location.source.settings;
        let rules = match self.snippet {
            Some((_, snippet)) if settings.addresses.is_empty() => &snippet.addresses,
            _ => &settings.addresses,
        };
        settings.blocked.iter().chain(rules).cloned().collect()
    }

    /// Whether plain HTTP requests for `location` are redirected.
    pub(crate) fn redirects_to_tls(&self, location: &Location<'_>) -> bool {
        let redirects = &location.source.settings.redirects;
        let is_asked = redirects.forces_tls || (redirects.to_tls && self.has_tls);
        let is_exempt = location.is_below(&location.source.controller.paths_without_tls_redirect);
        (is_asked || self.required_certificates().is_some()) && !is_exempt
    }

    /// Whether `location` takes only its own path. The prefix `/a/` takes the rest of the prefix `/a`.
    pub(crate) fn is_exact_match(&self, location: &Location<'_>) -> bool {
        location.is_exact || self.prefixes.contains(&format!("{}/", location.path))
    }

    /// The paths without a final slash that nginx redirects to a location with one.
    pub(crate) fn slash_redirects(&self) -> impl Iterator<Item = (&str, &Location<'a>)> {
        let redirects = self.slash_redirects.iter();
        redirects.filter_map(|(bare, index)| Some((bare.as_str(), self.locations.get(*index)?)))
    }
}

impl<'a> Location<'a> {
    /// The prefix `/`.
    pub(super) fn root(source: Source<'a>, target: Target) -> Self {
        Self {
            source,
            path: "/".to_owned(),
            is_exact: false,
            regex: None,
            target,
            canary: None,
        }
    }

    /// Whether it is tried before a location with the same path and the other type. In regex mode, that is the older one,
    /// and the prefix `/` is the oldest of all.
    pub(super) fn comes_before_twin(&self, is_regex: bool) -> bool {
        if is_regex {
            self.path == "/" && !self.is_exact
        } else {
            self.is_exact
        }
    }

    fn is_below(&self, beginnings: &[String]) -> bool {
        beginnings.iter().any(|beginning| self.path.starts_with(beginning))
    }

    /// The response to its path without the final slash.
    pub(crate) fn slash_redirect(&self) -> Reply {
        match Reply::redirect(301, &self.path, Kept::Query) {
            Some(redirect) if !self.source.is_dropped => redirect,
            _ => Reply::Closed,
        }
    }

    /// Whether basic and forward authentication apply.
    pub(crate) fn authenticates(&self) -> bool {
        !self.is_below(&self.source.controller.paths_without_auth)
    }

    /// Whether it is exempt from authentication, or from the redirect to HTTPS.
    pub(crate) fn has_exemption(&self) -> bool {
        !self.authenticates() || self.is_below(&self.source.controller.paths_without_tls_redirect)
    }

    /// The response that comes before the TLS redirect and all checks.
    pub(crate) fn reply(&self) -> Option<Reply> {
        match self.written_reply()? {
            reply @ Reply::RedirectByPattern { url } => {
                Reply::redirect_with_same_path(&self.path, url).or_else(|| Some(reply.clone()))
            }
            reply => Some(reply.clone()),
        }
    }

    fn written_reply(&self) -> Option<&Reply> {
        let settings = &self.source.settings;
        if self.source.closure != Closure::Nothing && self.target != Target::NotFound {
            return Some(&Reply::Closed);
        }
        if self.target == Target::Unusable {
            return Some(&Reply::Closed);
        }
        if let Some(reply) = &settings.snippet.reply {
            return Some(reply);
        }
        if let Some(redirect) = &settings.redirects.fixed {
            return Some(redirect);
        }
        if let Some(reply) = &settings.rewrites.reply
            && self.rewrite_target().is_some()
        {
            return Some(reply);
        }
        (self.target == Target::Unconverted).then_some(&Reply::Closed)
    }

    /// What replaces the path. A target that equals the path has no effect, unless nginx also has the path with a slash.
    pub(crate) fn rewrite_target(&self) -> Option<&str> {
        self.source
            .settings
            .rewrites
            .target
            .as_deref()
            .filter(|target| *target != self.path || !(self.is_exact || target.ends_with('/')))
    }
}

/// The wildcard that covers `host` for nginx.
pub(crate) fn wildcard_of(host: &str) -> Option<String> {
    match host.split_once('.')? {
        ("*", _) => None,
        (_, domain) => Some(format!("*.{domain}")),
    }
}

/// The wildcards that cover `host` for Envoy, where one can stand for several labels. The nearest comes first.
pub(crate) fn wildcards_above<'s, 'a>(host: &str, servers: &'s Servers<'a>) -> Vec<(&'s str, &'s Server<'a>)> {
    let mut wildcards = Vec::new();
    let mut rest = host;
    while let Some((_, domain)) = rest.split_once('.') {
        if let Some((name, server)) = servers.get_key_value(&format!("*.{domain}"))
            && name != host
        {
            wildcards.push((name.as_str(), server));
        }
        rest = domain;
    }
    wildcards
}

/// Whether nginx itself responds to a health check for an unknown host. The rules without a host can take that path.
pub(crate) fn answers_health_checks(servers: &Servers<'_>, controller: &NginxController) -> bool {
    servers.get("").is_none_or(|server| {
        let has_path = server
            .locations
            .iter()
            .any(|location| location.path.starts_with(&controller.health_path));
        !has_path && !server.is_regex && server.reply().is_none() && server.snippet_locations().is_empty()
    })
}
