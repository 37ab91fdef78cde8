//! What the annotations of one Ingress ask for. Each file reads one group of them.

pub(crate) mod address_lists;
pub(crate) mod basic_auth;
pub(crate) mod canary;
pub(crate) mod client_certificates;
mod cors;
mod custom_headers;
pub(crate) mod forward_auth;
mod limits;
pub(crate) mod reader;
pub(crate) mod redirects;
pub(crate) mod remaining;
pub(crate) mod rewrites;
pub(crate) mod snippets;
pub(crate) mod upstream;
mod validation;

use serde_json::{Map, Value};

use self::address_lists::AddressRule;
use self::basic_auth::BasicAuth;
use self::canary::Canary;
use self::client_certificates::ClientCertificates;
use self::forward_auth::ForwardAuth;
use self::reader::{Annotations, Closure};
use self::redirects::{Redirects, ServerAliases};
use self::rewrites::Rewrites;
use self::snippets::Snippet;
use self::upstream::Upstream;
use crate::controller::NginxController;
use crate::ingress::Ingress;
use crate::input::Input;
use crate::options::Options;
use crate::summary::Notes;

/// The beginnings of the annotations that redirect or rewrite.
const ROUTING: &str = "app-root force-ssl-redirect from-to-www-redirect permanent-redirect rewrite-target ssl-redirect \
    temporal-redirect use-regex";

/// An Ingress with the meaning of its annotations.
#[derive(Debug)]
pub(crate) struct ConfiguredIngress<'a> {
    pub(crate) ingress: &'a Ingress,
    pub(crate) controller: &'a NginxController,
    pub(crate) settings: Settings,
    /// Whether ingress-nginx ignores it. It then has no settings, and affects no other Ingress.
    pub(crate) is_dropped: bool,
    /// What returns 500, because a protection can't be converted.
    pub(crate) closure: Closure,
}

#[derive(Debug, Default)]
pub(crate) struct Settings {
    pub(crate) canary: Option<Canary>,
    pub(crate) redirects: Redirects,
    pub(crate) rewrites: Rewrites,
    pub(crate) blocked: Option<AddressRule>,
    /// The first rule that matches a client decides. Without one, the client is allowed.
    pub(crate) addresses: Vec<AddressRule>,
    pub(crate) basic_auth: Option<BasicAuth>,
    pub(crate) forward_auth: Option<ForwardAuth>,
    pub(crate) client_certificates: Option<ClientCertificates>,
    /// `cors` of a SecurityPolicy.
    pub(crate) cors: Option<Value>,
    /// Fields of a BackendTrafficPolicy.
    pub(crate) traffic: Map<String, Value>,
    pub(crate) upstream: Upstream,
    /// What applies to each of its paths.
    pub(crate) snippet: Snippet,
    /// What applies to each of its hosts.
    pub(crate) server_snippet: Option<Snippet>,
    pub(crate) aliases: ServerAliases,
    pub(crate) passes_tls_through: bool,
}

impl<'a> ConfiguredIngress<'a> {
    pub(crate) fn read(
        ingress: &'a Ingress,
        input: &Input,
        controller: &'a NginxController,
        options: &Options,
    ) -> (Self, Notes) {
        let mut annotations = Annotations::new(ingress, controller, options.allow_unprotected.contains(&ingress.key));
        let is_dropped = validation::check(&mut annotations) && !annotations.may_be_unprotected;
        let mut settings = match canary::read(&mut annotations) {
            Some(canary) => Settings {
                canary: Some(canary),
                ..Settings::default()
            },
            None => settings(&mut annotations, input, options),
        };
        remaining::note(&mut annotations, settings.canary.is_some());

        let (notes, mut closure) = annotations.finish();
        if is_dropped {
            // An earlier version may still protect the whole host.
            if settings.client_certificates.is_some()
                || settings.server_snippet.as_ref().is_some_and(Snippet::may_restrict)
            {
                closure = Closure::Hosts;
            }
            settings = Settings {
                canary: settings.canary,
                ..Settings::default()
            };
        }
        let configured = Self {
            ingress,
            controller,
            settings,
            is_dropped,
            closure,
        };
        (configured, notes)
    }

    /// Whether its server snippet can keep a request from the backends.
    pub(crate) fn server_snippet_may_restrict(&self) -> bool {
        self.settings.server_snippet.as_ref().is_some_and(Snippet::may_restrict)
    }

    /// Whether it has a protection, converted or not.
    pub(crate) fn is_protected(&self) -> bool {
        let Settings {
            blocked,
            addresses,
            basic_auth,
            forward_auth,
            client_certificates,
            snippet,
            ..
        } = &self.settings;
        let authenticates = basic_auth.is_some()
            || forward_auth.is_some()
            || client_certificates
                .as_ref()
                .is_some_and(|certificates| certificates.is_required);
        authenticates
            || blocked.is_some()
            || !addresses.is_empty()
            || snippet.reply.is_some()
            || self.closure != Closure::Nothing
    }
}

fn settings(annotations: &mut Annotations<'_>, input: &Input, options: &Options) -> Settings {
    if annotations.ingress.rules.is_empty() {
        for name in ROUTING.split_whitespace() {
            annotations.ignore(
                name,
                "ingress-nginx neither redirects nor rewrites for an Ingress without rules",
            );
        }
        if annotations.ingress.annotation("server-snippet").is_some() {
            annotations.notes.approximated(
                "server-snippet",
                "it applies, although ingress-nginx ignores it without rules",
            );
        }
    }

    let mut traffic = Map::new();
    let (mut snippet, server_snippet) = snippets::read(annotations);
    snippet.response.set.extend(custom_headers::read(annotations, input));
    let settings = Settings {
        canary: None,
        redirects: redirects::read(annotations),
        rewrites: rewrites::read(annotations),
        blocked: address_lists::blocked(annotations),
        addresses: address_lists::read(annotations, &snippet.addresses),
        basic_auth: basic_auth::read(annotations, input),
        forward_auth: forward_auth::read(annotations, input, options.is_lua_enabled),
        client_certificates: client_certificates::read(annotations, input),
        cors: cors::read(annotations),
        upstream: upstream::read(annotations, input, &mut traffic),
        snippet,
        server_snippet,
        aliases: redirects::aliases(annotations),
        passes_tls_through: passes_tls_through(annotations) && can_pass_tls_through(annotations, input),
        traffic: Map::new(),
    };
    note_satisfy(annotations, &settings);
    note_order(annotations, &settings);
    limits::read(annotations, &mut traffic);
    Settings { traffic, ..settings }
}

fn passes_tls_through(annotations: &mut Annotations<'_>) -> bool {
    const NAME: &str = "ssl-passthrough";
    if !annotations.flag(NAME, false) {
        return false;
    }
    let controller = annotations.controller;
    if !controller.has_known_flags {
        let assumption = "this assumes that the controller has --enable-ssl-passthrough; add its Deployment or its chart's \
                          values to the input";
        annotations.notes.not_converted(NAME, assumption);
        return true;
    }
    if !controller.passes_tls_through {
        annotations
            .notes
            .not_needed(NAME, "the controller runs without --enable-ssl-passthrough");
    }
    controller.passes_tls_through
}

/// Whether the CRDs have TLSRoutes. If not, the hosts are closed, because their backend may check client certificates.
fn can_pass_tls_through(annotations: &mut Annotations<'_>, input: &Input) -> bool {
    if input.crds.features().tls_route_version.is_some() {
        return true;
    }
    let why = "it needs a TLSRoute, which the standard channel of Gateway API has since 1.5";
    annotations.close_scope(Closure::Hosts, "ssl-passthrough", why);
    false
}

/// `satisfy: any` admits a request that passes one of several checks. Envoy requires all of them.
fn note_satisfy(annotations: &mut Annotations<'_>, settings: &Settings) {
    let checks = usize::from(!settings.addresses.is_empty())
        + usize::from(settings.basic_auth.is_some())
        + usize::from(settings.forward_auth.is_some());
    if annotations.take("satisfy") == Some("any") && checks > 1 {
        let closest = "a request has to pass all checks; give the trusted clients a hostname of their own";
        annotations.notes.not_converted("satisfy", closest);
    }
}

/// Envoy authenticates before it checks addresses, and the script of forward authentication comes after basic authentication.
fn note_order(annotations: &mut Annotations<'_>, settings: &Settings) {
    let server_addresses = settings.server_snippet.iter().flat_map(|snippet| &snippet.addresses);
    let has_addresses = settings
        .addresses
        .iter()
        .chain(&settings.blocked)
        .chain(server_addresses)
        .next()
        .is_some();
    if has_addresses && (settings.basic_auth.is_some() || settings.forward_auth.is_some()) {
        let difference = "a client that an address list refuses is first asked to authenticate";
        annotations.notes.approximated("order of checks", difference);
    }
    if settings.basic_auth.is_some()
        && settings
            .forward_auth
            .as_ref()
            .is_some_and(|auth| auth.sign_in.is_some())
    {
        let difference = "a wrong or missing password gets 401, and not the redirect to the sign-in page";
        annotations.notes.approximated("order of checks", difference);
    }
    let copies_headers = settings
        .forward_auth
        .as_ref()
        .is_some_and(|auth| !auth.response_headers.is_empty());
    if copies_headers
        && settings
            .snippet
            .request
            .set
            .iter()
            .any(|(_, value)| value.contains("%REQ("))
    {
        let difference = "a variable for a request header has the value of the authentication service, if that sets it";
        annotations.notes.approximated("configuration-snippet", difference);
    }
}
