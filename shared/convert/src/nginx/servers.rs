//! nginx's server for one host, and its locations.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use regex::bytes::Regex;

use super::reply::{Kept, Reply};
use crate::annotations::ConfiguredIngress;
use crate::annotations::address_lists::AddressRule;
use crate::annotations::canary::Canary;
use crate::annotations::client_certificates::ClientCertificates;
use crate::annotations::reader::Closure;
use crate::annotations::snippets::{Snippet, SnippetPath};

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
    pub(super) fn new() -> Self {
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
        let from_annotation = self.first(|source| {
            source.ingress.annotation("server-snippet")?;
            source.settings.server_snippet.as_ref()
        });
        from_annotation.or_else(|| self.first(|source| source.settings.server_snippet.as_ref()))
    }

    /// The `location` blocks of the server snippet.
    pub(crate) fn snippet_locations(&self) -> &'a [(SnippetPath, Reply)] {
        match self.snippet() {
            Some((_, snippet)) => &snippet.locations,
            None => &[],
        }
    }

    pub(crate) fn client_certificates(&self) -> Option<(Source<'a>, &'a ClientCertificates)> {
        self.first(|source| source.settings.client_certificates.as_ref())
    }

    /// The response to exactly `/`.
    pub(crate) fn app_root(&self) -> Option<(Source<'a>, Reply)> {
        self.first(|source| Reply::redirect(302, source.settings.redirects.app_root.as_ref()?, Kept::Nothing))
    }

    /// The response to all requests.
    pub(crate) fn reply(&self) -> Option<(Source<'a>, Reply)> {
        if let Some(source) = self.sources.iter().find(|source| source.closure == Closure::Hosts) {
            return Some((*source, Reply::Closed));
        }
        if let Some(reply) = &self.only_reply {
            return Some((*self.sources.first()?, reply.clone()));
        }
        let (source, snippet) = self.snippet()?;
        Some((source, snippet.reply.clone()?))
    }

    /// The backend that gets the host's TLS connections. Passthrough would bypass any protection, so none may exist.
    pub(crate) fn passthrough(&self) -> Option<(Source<'a>, &Endpoint)> {
        let root = self
            .locations
            .iter()
            .find(|location| location.path == "/" && location.source.settings.passes_tls_through)?;
        let Target::Service(endpoint) = &root.target else {
            return None;
        };
        let is_protected = |source: &Source<'_>| source.is_protected() || source.server_snippet_may_restrict();
        if self.sources.iter().any(is_protected) {
            return None;
        }
        Some((root.source, endpoint))
    }

    /// The address rules for `location`. It inherits the server's only if it has none.
    pub(crate) fn addresses(&self, location: &Location<'a>) -> Vec<AddressRule> {
        let settings = &location.source.settings;
        let rules = match self.snippet() {
            Some((_, snippet)) if settings.addresses.is_empty() => &snippet.addresses,
            _ => &settings.addresses,
        };
        settings.blocked.iter().chain(rules).cloned().collect()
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
                .any(|other| !other.is_exact && other.path.strip_suffix('/') == Some(&location.path))
    }

    /// The paths without a final slash that nginx redirects to a location with one.
    pub(crate) fn slash_redirects(&self) -> Vec<(&str, &Location<'a>)> {
        let mut redirects = Vec::new();
        if self.is_regex {
            return redirects;
        }
        for location in &self.locations {
            if let Some(bare) = location.path.strip_suffix('/')
                && !bare.is_empty()
                && !self.locations.iter().any(|other| other.path == bare)
            {
                redirects.push((bare, location));
            }
        }
        redirects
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
    match host.split_once('.')? {
        ("*", _) => None,
        (_, domain) => Some(format!("*.{domain}")),
    }
}

/// Whether a wildcard covers `host` for Envoy, where it can stand for several labels.
pub(crate) fn is_below_wildcard(host: &str, servers: &Servers<'_>) -> bool {
    let mut rest = host;
    while let Some((_, domain)) = rest.split_once('.') {
        let wildcard = format!("*.{domain}");
        if wildcard != host && servers.contains_key(&wildcard) {
            return true;
        }
        rest = domain;
    }
    false
}
