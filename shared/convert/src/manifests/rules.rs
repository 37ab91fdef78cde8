//! The HTTPRoute rules of one server.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::values::regular_expression::quoted;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, suffixed, without_empty};
use super::ranking::{self, Handler, PathMatch};
use super::route_policies::{self, RoutePolicies};
use super::{backends, headers};
use crate::annotations::canary::{Canary, HeaderValue};
use crate::controller::NginxController;
use crate::input::services::ResolvedPort;
use crate::nginx::patterns::{substitution, whole};
use crate::nginx::reply::{Kept, RedirectParts, Reply};
use crate::nginx::servers::{Location, Server, Source, Target};
use crate::nginx::variables;
use crate::summary::Summary;

// Format strings for the parts of a request that a redirect keeps.
const HOST_WITHOUT_PORT: &str = r"%CEL(re.extract(request.host, r'^(.*?)(:[0-9]+)?$', r'\1'))%";
const PATH_AND_QUERY: &str = "%REQ(:PATH)%";
const QUERY: &str = r"%CEL(re.extract(request.path, r'^[^?]*(.*)', r'\1'))%";

/// The listeners that a rule belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Schemes {
    Https,
    Both,
    Http,
}

/// What a rule is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Forward,
    Reply,
    Closed,
    RedirectToTls,
}

/// A rule with one match.
#[derive(Clone, Debug)]
pub(super) struct Rule<'a> {
    pub(super) source: Source<'a>,
    pub(super) purpose: Purpose,
    pub(super) schemes: Schemes,
    pub(super) policies: RoutePolicies,
    pub(super) matched: Value,
    /// `filters` and `backendRefs`. A redirect to HTTPS gets them last, because most hosts share one.
    pub(super) action: Value,
}

/// The backends for the requests that have a header, or for all others.
struct BackendChoice {
    header: Option<Value>,
    backends: Vec<Value>,
}

pub(super) struct RuleWriter<'w> {
    pub(super) host: &'w str,
    /// Whether the host's routes match a Host that belongs to another listener.
    pub(super) covers_other_listener: bool,
    pub(super) controller: &'w NginxController,
    pub(super) objects: &'w mut Objects,
    pub(super) summary: &'w mut Summary,
}

impl RuleWriter<'_> {
    pub(super) fn rules<'a>(&mut self, server: &Server<'a>) -> Vec<Rule<'a>> {
        let mut rules = Vec::new();
        let matches = ranking::matches(server);
        let is_only = matches.len() == 1;
        for (path, handler) in matches {
            match handler {
                Handler::Reply(source, reply) => rules.push(self.reply(source, &path, &reply)),
                Handler::Location(location) => match location.reply() {
                    Some(reply) => rules.push(self.location_reply(server, location, &path, &reply)),
                    None => rules.extend(self.location(server, location, &path, is_only)),
                },
            }
        }
        rules
    }

    /// The rule for a location that responds itself.
    fn location_reply<'a>(
        &mut self,
        server: &Server<'a>,
        location: &Location<'a>,
        path: &PathMatch,
        reply: &Reply,
    ) -> Rule<'a> {
        let source = &location.source.ingress.key;
        let filter = match reply {
            Reply::Closed => return self.reply(location.source, path, reply),
            Reply::RedirectByPattern { url } => {
                self.redirect_with_location(source, 302, &location_format(location, url))
            }
            Reply::Redirect { .. } | Reply::Respond { .. } => self.reply_filter(source, reply),
        };
        let mut filters = Vec::from_iter(headers::response_filter(server, location));
        filters.push(filter);
        reply_rule(location.source, Purpose::Reply, path, &filters)
    }

    fn location<'a>(
        &mut self,
        server: &Server<'a>,
        location: &Location<'a>,
        path: &PathMatch,
        is_only: bool,
    ) -> Vec<Rule<'a>> {
        let source = location.source;
        let redirects = server.redirects_to_tls(location);
        // Behind a load balancer that terminates TLS, requests arrive over HTTP with X-Forwarded-Proto: https.
        let trusts_header =
            self.controller.client_address.has_forwarded_scheme() && server.required_certificates().is_none();
        let schemes = if redirects && !trusts_header {
            Schemes::Https
        } else {
            Schemes::Both
        };

        let mut rules = match &location.target {
            Target::Service(main) => self.forwarding_rules(server, location, main, path, schemes),
            // Without any rule, the requests of the host would go to the rules of a wildcard.
            Target::NotFound | Target::Unconverted | Target::Unusable if is_only => {
                let not_found = self.reply(source, path, &Reply::status(404));
                vec![Rule { schemes, ..not_found }]
            }
            Target::NotFound | Target::Unconverted | Target::Unusable => Vec::new(),
        };

        if redirects {
            let header = trusts_header.then(|| exact_header("X-Forwarded-Proto", "http"));
            rules.push(Rule {
                source,
                purpose: Purpose::RedirectToTls,
                schemes: Schemes::Http,
                policies: RoutePolicies::default(),
                matched: matched(path, header),
                action: Value::Null,
            });
        }
        rules
    }

    /// The rules that send the requests of `location` to the backend `main`, or to its canary.
    fn forwarding_rules<'a>(
        &mut self,
        server: &Server<'a>,
        location: &Location<'a>,
        main: &ResolvedPort,
        path: &PathMatch,
        schemes: Schemes,
    ) -> Vec<Rule<'a>> {
        let policies = route_policies::for_location(
            self.host,
            self.covers_other_listener,
            server,
            location,
            self.objects,
            self.summary,
        );
        let filters = self.filters(server, location);
        let mut rules = Vec::new();
        for BackendChoice { header, backends } in self.backends(location, main) {
            rules.push(Rule {
                source: location.source,
                purpose: Purpose::Forward,
                schemes,
                policies: policies.clone(),
                matched: matched(path, header),
                action: without_empty(json!({"filters": filters, "backendRefs": backends})),
            });
        }
        rules
    }

    /// The backends of a location, by the header match that selects them.
    fn backends(&mut self, location: &Location<'_>, main: &ResolvedPort) -> Vec<BackendChoice> {
        let source = &location.source.ingress.key;
        let tls = location.source.settings.upstream.tls.as_ref();
        let main = backends::reference(Kind::HttpRoute, source, main, tls, self.objects, self.summary);
        let Some((canary, endpoint)) = &location.canary else {
            return vec![BackendChoice {
                header: None,
                backends: vec![main.into()],
            }];
        };
        let alternative = backends::reference(Kind::HttpRoute, source, endpoint, tls, self.objects, self.summary);
        canary_choices(canary, &main, &alternative)
    }

    fn filters(&mut self, server: &Server<'_>, location: &Location<'_>) -> Vec<Value> {
        let mut filters = headers::filters(server, location);
        if let Some(rewrite) = url_rewrite(location) {
            filters.push(json!({"type": "URLRewrite", "urlRewrite": rewrite}));
        }
        if let Some(spec) = regex_rewrite(location) {
            filters.push(self.extension(&location.source.ingress.key, "rewrite", spec));
        }
        filters
    }

    fn reply<'a>(&mut self, source: Source<'a>, path: &PathMatch, reply: &Reply) -> Rule<'a> {
        let filter = self.reply_filter(&source.ingress.key, reply);
        let purpose = match reply {
            Reply::Closed | Reply::RedirectByPattern { .. } => Purpose::Closed,
            Reply::Redirect { .. } | Reply::Respond { .. } => Purpose::Reply,
        };
        reply_rule(source, purpose, path, &[filter])
    }

    /// The filter that responds with `reply`: a RequestRedirect if possible, or else a direct response.
    fn reply_filter(&mut self, source: &ObjectKey, reply: &Reply) -> Value {
        match reply {
            Reply::Redirect { status, url, kept } => {
                if let Some(parts) = reply.filter_parts()
                    && self.objects.crds.has_redirect_status(*status)
                {
                    return redirect_filter(*status, parts);
                }
                let of_request = match kept {
                    Kept::Nothing => "",
                    Kept::Query => QUERY,
                    Kept::PathAndQuery => PATH_AND_QUERY,
                };
                self.redirect_with_location(source, *status, &(variables::literal(url) + of_request))
            }
            Reply::Respond {
                status,
                body,
                content_type,
            } => {
                let body = body.as_ref().map(|body| json!({"type": "Inline", "inline": body}));
                let response = without_empty(json!({"statusCode": status, "contentType": content_type, "body": body}));
                self.extension(source, &status.to_string(), json!({"directResponse": response}))
            }
            // Only a location has the expression for a pattern.
            Reply::Closed | Reply::RedirectByPattern { url: _ } => {
                self.extension(source, "closed", json!({"directResponse": {"statusCode": 500}}))
            }
        }
    }

    /// The filter for a direct response whose Location is the format string `location`.
    fn redirect_with_location(&mut self, source: &ObjectKey, status: u16, location: &str) -> Value {
        self.extension(source, "redirect", direct_redirect(status, location))
    }

    /// Adds an HTTPRouteFilter, and returns the filter that refers to it.
    fn extension(&mut self, source: &ObjectKey, suffix: &str, spec: Value) -> Value {
        self.objects.add_filter(&suffixed(source, suffix), Some(source), spec)
    }
}

fn reply_rule<'a>(source: Source<'a>, purpose: Purpose, path: &PathMatch, filters: &[Value]) -> Rule<'a> {
    Rule {
        source,
        purpose,
        schemes: Schemes::Both,
        policies: RoutePolicies::default(),
        matched: matched(path, None),
        action: json!({"filters": filters}),
    }
}

/// The format string for `url` with the groups of the path of `location`, and with the request's query.
fn location_format(location: &Location<'_>, url: &str) -> String {
    let groups = location.regex.as_ref().map_or(0, |regex| regex.captures_len());
    // Envoy's parser would take these characters for the end of the text or of the command.
    let pattern = location
        .path
        .replace('\'', r"\x27")
        .replace('%', r"\x25")
        .replace(' ', r"\x20");
    let url = substitution(url, groups);
    format!("%CEL(re.extract(request.url_path, r'(?i)^{pattern}', r'{url}'))%{QUERY}")
}

pub(super) fn matched(path: &PathMatch, header: Option<Value>) -> Value {
    without_empty(json!({"path": path.to_json(), "headers": Vec::from_iter(header)}))
}

/// The action of a rule that redirects to HTTPS. `owner` is the Gateway, or the Ingress `source`.
pub(super) fn redirect_to_tls(
    controller: &NginxController,
    owner: &ObjectKey,
    source: Option<&ObjectKey>,
    objects: &mut Objects,
) -> Value {
    let status = controller.redirect_status;
    let filter = if objects.crds.has_redirect_status(status) {
        json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https", "statusCode": status}})
    } else {
        // With 301, clients would repeat a POST as a GET.
        let spec = direct_redirect(status, &format!("https://{HOST_WITHOUT_PORT}{PATH_AND_QUERY}"));
        objects.add_filter(&suffixed(owner, "to-https"), source, spec)
    };
    json!({"filters": [filter]})
}

/// The `spec` of an HTTPRouteFilter that redirects to the format string `location`.
fn direct_redirect(status: u16, location: &str) -> Value {
    json!({"directResponse": {"statusCode": status, "header": {"set": [{"name": "Location", "value": location}]}}})
}

fn redirect_filter(status: u16, RedirectParts { origin, path }: RedirectParts) -> Value {
    let redirect = json!({
        "scheme": origin.as_ref().map(|url| if url.is_secure { "https" } else { "http" }),
        "hostname": origin.as_ref().map(|url| &url.host),
        "port": origin.as_ref().and_then(|url| url.port),
        "path": path.map(|path| json!({"type": "ReplaceFullPath", "replaceFullPath": path})),
        "statusCode": status,
    });
    json!({"type": "RequestRedirect", "requestRedirect": without_empty(redirect)})
}

fn exact_header(name: &str, value: &str) -> Value {
    json!({"name": name, "value": value})
}

pub(super) fn regex_header(name: &str, expression: &str) -> Value {
    json!({"type": "RegularExpression", "name": name, "value": expression})
}

fn cookie_header(name: &str, value: &str) -> Value {
    regex_header("Cookie", &format!(r"(.*;\s*)?(?i:{})={value}(;.*)?", quoted(name)))
}

/// The choices between two backendRefs, in ingress-nginx's order: by the header, by the cookie, then by weight.
fn canary_choices(canary: &Canary, main: &Map<String, Value>, alternative: &Map<String, Value>) -> Vec<BackendChoice> {
    let Canary {
        header,
        cookie,
        weight,
        total,
    } = canary;
    let mut choices = Vec::new();
    let mut select = |header: Value, backend: &Map<String, Value>| {
        choices.push(BackendChoice {
            header: Some(header),
            backends: vec![backend.clone().into()],
        });
    };

    match header {
        Some((name, HeaderValue::AlwaysOrNever)) => {
            select(exact_header(name, "always"), alternative);
            select(exact_header(name, "never"), main);
        }
        Some((name, HeaderValue::Exact(value))) => select(exact_header(name, value), alternative),
        Some((name, HeaderValue::Pattern { pattern, compiled: _ })) => {
            select(regex_header(name, &whole(pattern.as_str())), alternative)
        }
        None => {}
    }
    if let Some(name) = cookie {
        select(cookie_header(name, "always"), alternative);
        select(cookie_header(name, "never"), main);
    }

    let mut weighted = Vec::new();
    for (backend, share) in [(main, total.saturating_sub(*weight)), (alternative, *weight)] {
        if share == 0 {
            continue;
        }
        let mut backend = backend.clone();
        if share != *total {
            backend.insert("weight".to_owned(), share.into());
        }
        weighted.push(backend.into());
    }
    choices.push(BackendChoice {
        header: None,
        backends: weighted,
    });
    choices
}

/// The `urlRewrite` for another Host, or for a rewrite target without groups.
fn url_rewrite(location: &Location<'_>) -> Option<Value> {
    let host = &location.source.settings.rewrites.host;
    let fixed_path = location.rewrite_target().filter(|target| !target.contains('$'));
    if host.is_none() && fixed_path.is_none() {
        return None;
    }
    let path = fixed_path.map(|path| json!({"type": "ReplaceFullPath", "replaceFullPath": path}));
    Some(without_empty(json!({"hostname": host, "path": path})))
}

/// The `spec` of the HTTPRouteFilter for a rewrite target with groups.
fn regex_rewrite(location: &Location<'_>) -> Option<Value> {
    let target = location.rewrite_target().filter(|target| target.contains('$'))?;
    let regex = location.regex.as_ref()?;
    let pattern = format!("(?i)^{}", whole(&format!("^{}", location.path)));
    let replacement = json!({"pattern": pattern, "substitution": substitution(target, regex.captures_len())});
    Some(json!({"urlRewrite": {"path": {"type": "ReplaceRegexMatch", "replaceRegexMatch": replacement}}}))
}
