//! The HTTPRoute rules of one server.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::values::regular_expression::quoted;
use serde_json::{Value, json};

use super::backends;
use super::objects::{Kind, Objects, suffixed, without_empty};
use super::ranking::{self, Handler, PathMatch};
use super::route_policies::{self, RoutePolicies};
use crate::annotations::canary::{Canary, HeaderValue};
use crate::annotations::snippets::HeaderChanges;
use crate::controller::Controller;
use crate::nginx::patterns::whole;
use crate::nginx::reply::{RedirectParts, Reply};
use crate::nginx::servers::{Endpoint, Location, Server, Source, Target};
use crate::nginx::variables;
use crate::summary::Summary;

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
    /// `filters` and `backendRefs`.
    pub(super) action: Value,
}

pub(super) struct RuleWriter<'w> {
    pub(super) controller: &'w Controller,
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
                    Some(reply) => rules.push(self.reply(location.source, &path, reply)),
                    None => rules.extend(self.location(server, location, &path, is_only)),
                },
            }
        }
        rules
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
        let trusts_header = self.controller.trusts_forwarded_headers && server.client_certificates().is_none();
        let schemes = if redirects && !trusts_header {
            Schemes::Https
        } else {
            Schemes::Both
        };
        let mut rules = match &location.target {
            Target::Service(main) => {
                let policies = route_policies::of(server, location, self.objects, self.summary);
                let filters = self.filters(server, location);
                let rule = |(header, backends): (Option<Value>, Vec<Value>)| Rule {
                    source,
                    purpose: Purpose::Forward,
                    schemes,
                    policies: policies.clone(),
                    matched: matched(path, header),
                    action: without_empty(json!({"filters": filters, "backendRefs": backends})),
                };
                self.backends(location, main).into_iter().map(rule).collect()
            }
            // Without any rule, the requests of the host would go to the rules of a wildcard.
            Target::NotFound | Target::Unconverted if is_only => {
                vec![Rule {
                    schemes,
                    ..self.reply(source, path, &Reply::status(404))
                }]
            }
            Target::NotFound | Target::Unconverted => Vec::new(),
        };
        if redirects {
            rules.push(Rule {
                source,
                purpose: Purpose::RedirectToTls,
                schemes: Schemes::Http,
                policies: RoutePolicies::default(),
                matched: matched(
                    path,
                    trusts_header.then(|| json!({"name": "X-Forwarded-Proto", "value": "http"})),
                ),
                action: redirect_to_tls(self.controller),
            });
        }
        rules
    }

    /// The backends of a location, by the header match that selects them.
    fn backends(&mut self, location: &Location<'_>, main: &Endpoint) -> Vec<(Option<Value>, Vec<Value>)> {
        let source = &location.source.ingress.key;
        let tls = location.source.settings.upstream.tls.as_ref();
        let mut reference =
            |endpoint| backends::reference(Kind::HttpRoute, source, endpoint, tls, self.objects, self.summary);
        let main = reference(main);
        let Some((
            Canary {
                header,
                cookie,
                weight,
                total,
            },
            endpoint,
        )) = &location.canary
        else {
            return vec![(None, vec![main.into()])];
        };
        let canary = reference(endpoint);
        let exact = |name: &str, value: &str| json!({"name": name, "value": value});
        let regex = |name: &str, value: String| json!({"type": "RegularExpression", "name": name, "value": value});
        let mut selected = match header {
            Some((name, HeaderValue::AlwaysOrNever)) => {
                vec![(exact(name, "always"), &canary), (exact(name, "never"), &main)]
            }
            Some((name, HeaderValue::Exact(value))) => vec![(exact(name, value), &canary)],
            Some((name, HeaderValue::Pattern(pattern))) => vec![(regex(name, whole(pattern.as_str())), &canary)],
            None => Vec::new(),
        };
        for (name, (value, backend)) in cookie
            .iter()
            .flat_map(|name| [(name, ("always", &canary)), (name, ("never", &main))])
        {
            selected.push((
                regex("Cookie", format!(r"(.*;\s*)?{}={value}(;.*)?", quoted(name))),
                backend,
            ));
        }
        let shares = [(&main, total.saturating_sub(*weight)), (&canary, *weight)]
            .into_iter()
            .filter(|(_, share)| *share > 0);
        let weighted = shares.map(|(backend, share)| {
            let mut backend = backend.clone();
            backend.extend((share != *total).then(|| ("weight".to_owned(), share.into())));
            backend.into()
        });
        let by_header = selected
            .into_iter()
            .map(|(header, backend)| (Some(header), vec![backend.clone().into()]));
        by_header.chain([(None, weighted.collect())]).collect()
    }

    fn filters(&mut self, server: &Server<'_>, location: &Location<'_>) -> Vec<Value> {
        let source = &location.source.ingress.key;
        let settings = &location.source.settings;
        let target = location.rewrite_target();
        let mut request = settings.snippet.request.clone();
        let prefix = settings
            .rewrites
            .forwarded_prefix
            .as_deref()
            .filter(|_| target.is_some());
        request
            .set
            .extend(prefix.map(|prefix| ("X-Forwarded-Prefix".to_owned(), prefix.to_owned())));
        request
            .remove
            .extend(settings.basic_auth.iter().map(|_| "Authorization".to_owned()));
        let mut response = settings.snippet.response.clone();
        if let Some((_, of_server)) = server.snippet() {
            let HeaderChanges { set, add, remove } = of_server.response.clone();
            response.set.extend(set);
            // nginx inherits `add_header` only where there is none.
            let inherits = response.add.is_empty();
            response.add.extend(add.into_iter().filter(|_| inherits));
            response.remove.extend(remove);
        }
        let mut filters = Vec::new();
        filters.extend(
            header_modifier(request).map(|it| json!({"type": "RequestHeaderModifier", "requestHeaderModifier": it})),
        );
        filters.extend(
            header_modifier(response).map(|it| json!({"type": "ResponseHeaderModifier", "responseHeaderModifier": it})),
        );
        let fixed = target
            .filter(|it| !it.contains('$'))
            .map(|path| json!({"type": "ReplaceFullPath", "replaceFullPath": path}));
        if fixed.is_some() || settings.rewrites.host.is_some() {
            let rewrite = without_empty(json!({"hostname": settings.rewrites.host, "path": fixed}));
            filters.push(json!({"type": "URLRewrite", "urlRewrite": rewrite}));
        }
        if let Some((target, regex)) = target.filter(|it| it.contains('$')).zip(location.regex.as_ref()) {
            let pattern = format!("(?i)^{}", whole(&format!("^{}", location.path)));
            let replacement = json!({"pattern": pattern, "substitution": substitution(target, regex.captures_len())});
            let spec = json!({"urlRewrite": {"path": {"type": "ReplaceRegexMatch", "replaceRegexMatch": replacement}}});
            filters.push(self.extension(source, "rewrite", spec));
        }
        filters
    }

    fn reply<'a>(&mut self, source: Source<'a>, path: &PathMatch, reply: &Reply) -> Rule<'a> {
        let key = &source.ingress.key;
        let filter = match (reply, reply.filter_parts()) {
            (Reply::Redirect { status, .. }, Some(RedirectParts { origin, path })) => {
                let redirect = json!({
                    "scheme": origin.as_ref().map(|it| if it.is_secure { "https" } else { "http" }),
                    "hostname": origin.as_ref().map(|it| &it.host),
                    "port": origin.as_ref().and_then(|it| it.port),
                    "path": path.map(|path| json!({"type": "ReplaceFullPath", "replaceFullPath": path})),
                    "statusCode": status,
                });
                json!({"type": "RequestRedirect", "requestRedirect": without_empty(redirect)})
            }
            (Reply::Redirect { status, url, kept: _ }, None) => {
                let header = json!({"set": [{"name": "Location", "value": variables::literal(url)}]});
                self.extension(
                    key,
                    "redirect",
                    json!({"directResponse": {"statusCode": status, "header": header}}),
                )
            }
            (
                Reply::Respond {
                    status,
                    body,
                    content_type,
                },
                _,
            ) => {
                let body = body.as_ref().map(|body| json!({"type": "Inline", "inline": body}));
                let response = without_empty(json!({"statusCode": status, "contentType": content_type, "body": body}));
                self.extension(key, &status.to_string(), json!({"directResponse": response}))
            }
            (Reply::Closed, _) => self.extension(key, "closed", json!({"directResponse": {"statusCode": 500}})),
        };
        Rule {
            source,
            purpose: if *reply == Reply::Closed {
                Purpose::Closed
            } else {
                Purpose::Reply
            },
            schemes: Schemes::Both,
            policies: RoutePolicies::default(),
            matched: matched(path, None),
            action: json!({"filters": [filter]}),
        }
    }

    /// Adds an HTTPRouteFilter, and returns the filter that refers to it.
    fn extension(&mut self, source: &ObjectKey, suffix: &str, spec: Value) -> Value {
        let name = self
            .objects
            .add(Kind::HttpRouteFilter, &suffixed(source, suffix), Some(source), spec);
        json!({"type": "ExtensionRef", "extensionRef": Kind::HttpRouteFilter.reference(&name)})
    }
}

pub(super) fn matched(path: &PathMatch, header: Option<Value>) -> Value {
    without_empty(json!({"path": path.to_json(), "headers": Vec::from_iter(header)}))
}

pub(super) fn redirect_to_tls(controller: &Controller) -> Value {
    let redirect = json!({"scheme": "https", "statusCode": controller.redirect_status});
    json!({"filters": [{"type": "RequestRedirect", "requestRedirect": redirect}]})
}

/// `target` with RE2's references to groups. nginx treats a group that doesn't exist as empty.
fn substitution(target: &str, groups: usize) -> String {
    let mut parts = target.split('$');
    let mut substitution = parts.next().unwrap_or_default().to_owned();
    for (digit, rest) in parts.filter_map(|part| part.split_at_checked(1)) {
        if digit.parse().is_ok_and(|group: usize| group < groups) {
            substitution.extend(["\\", digit]);
        }
        substitution.push_str(rest);
    }
    if substitution.is_empty() {
        "/".to_owned()
    } else {
        substitution
    }
}

/// The filter for `changes`. A name may occur only once in each list, so added values are joined.
fn header_modifier(HeaderChanges { set, add, mut remove }: HeaderChanges) -> Option<Value> {
    let merged = |pairs: Vec<(String, String)>, joins: bool| {
        let mut merged: Vec<(String, String)> = Vec::new();
        for (name, value) in pairs {
            match merged
                .iter_mut()
                .find(|(earlier, _)| earlier.eq_ignore_ascii_case(&name))
            {
                Some((_, earlier)) => *earlier = if joins { format!("{earlier}, {value}") } else { value },
                None => merged.push((name, value)),
            }
        }
        merged
            .into_iter()
            .map(|(name, value)| json!({"name": name, "value": value}))
            .collect::<Vec<_>>()
    };
    remove.sort_by_key(|name| name.to_ascii_lowercase());
    remove.dedup_by_key(|name| name.to_ascii_lowercase());
    let modifier = without_empty(json!({"set": merged(set, false), "add": merged(add, true), "remove": remove}));
    Some(modifier).filter(|it| it.as_object().is_some_and(|fields| !fields.is_empty()))
}
