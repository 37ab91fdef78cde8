//! Finds requests that would get a different response, by testing the matches of the Routes whose configuration
//! changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::string_match::StringMatch;
use gateway_translate::decision::{ParentOutcome, RouteFragment};

use super::report::{PreviewOutcome, RequestChange};
use crate::reports::facts::ExplainContext;
use crate::reports::report::ReportedObject;
use crate::trace::filters::owner::kind_of;
use crate::trace::predict;
use crate::trace::report::Trace;
use crate::trace::request::Request;

/// The maximum number of test requests: each is traced twice through all routes of its host.
const MAX_TEST_REQUESTS: usize = 200;

/// The filters that authenticate clients.
const AUTHENTICATION_FILTERS: [&str; 6] = [
    "api_key_auth",
    "basic_auth",
    "ext_authz",
    "external_auth",
    "jwt_authn",
    "oauth2",
];

/// The requests whose response differs, and how many were skipped.
pub(super) fn changes(current: &ExplainContext<'_>, proposed: &ExplainContext<'_>) -> (Vec<RequestChange>, usize) {
    let mut test_requests = TestRequests::default();
    let before = &current.outcome.translation;
    let after = &proposed.outcome.translation;
    let is_same = |a: &Arc<RouteFragment>, b: &Arc<RouteFragment>| Arc::ptr_eq(a, b) || a == b;
    // Changed Routes come first, then Routes that may be affected by listener changes.
    for (id, route) in &after.routes {
        let older = before.routes.get(id);
        if older.is_none_or(|older| !is_same(older, route)) {
            older
                .into_iter()
                .for_each(|older| test_requests.add_route(current, older));
            test_requests.add_route(proposed, route);
        }
    }
    let gone = before.routes.iter().filter(|(id, _)| !after.routes.contains_key(*id));
    gone.for_each(|(_, gone)| test_requests.add_route(current, gone));
    let changed: BTreeSet<&Arc<str>> = after
        .fleets
        .iter()
        .filter(|(key, fleet)| before.fleets.get(*key).is_none_or(|older| older.frame != fleet.frame))
        .map(|(key, _)| key)
        .collect();
    let is_on_changed = |route: &RouteFragment| {
        let mut fleets = route.parents.iter().filter_map(|parent| match &parent.outcome {
            ParentOutcome::Ours { ir_key, .. } => Some(ir_key),
            _ => None,
        });
        fleets.any(|ir_key| changed.contains(ir_key))
    };
    after
        .routes
        .values()
        .filter(|route| is_on_changed(route))
        .for_each(|route| test_requests.add_route(proposed, route));
    let TestRequests {
        requests,
        seen: _,
        untried,
    } = test_requests;
    let tried = requests
        .into_iter()
        .filter_map(|(gateway, request, route)| trace_before_and_after(current, proposed, &gateway, request, route));
    (tried.collect(), untried)
}

/// Traces one request before and after; `None` if the outcome is the same.
fn trace_before_and_after(
    current: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
    gateway: &ObjectKey,
    request: Request,
    route: ReportedObject,
) -> Option<RequestChange> {
    let follow = |context: &ExplainContext<'_>| predict(context, &request, Some(gateway)).ok();
    let older = follow(current)?;
    let newer = follow(proposed)?;
    let before = PreviewOutcome::of(&older, &newer);
    let after = PreviewOutcome::of(&newer, &older);
    let gateway = proposed.subject("Gateway", gateway);
    let loses = |kinds: &[&str]| {
        let has = |trace: &Trace| trace.filters.iter().any(|it| kinds.contains(&kind_of(&it.filter)));
        has(&older) && !has(&newer)
    };
    let opens = newer.sent.is_some() && (loses(&AUTHENTICATION_FILTERS) || loses(&["rbac"]));
    let made_from = Some(route);
    let cluster = String::new();
    (before != after).then_some(RequestChange {
        request,
        made_from,
        gateway,
        cluster,
        before,
        after,
        opens,
    })
}

impl PreviewOutcome {
    /// The outcome of `trace`, with the steps in which it differs from `other`.
    fn of(trace: &Trace, other: &Trace) -> Self {
        let winner = trace.winner();
        let route = winner.and_then(|route| route.object.clone()).map(|route| {
            // It is the same Route in every generation.
            ReportedObject {
                generation: None,
                ..route
            }
        });
        let known = processing_steps(other);
        let differs = processing_steps(trace)
            .into_iter()
            .filter(|step| !known.contains(step) && !trace.answer.text.ends_with(step))
            .collect();
        let rule = winner.and_then(|route| route.rule);
        Self {
            route,
            rule,
            answer: trace.answer.text.clone(),
            good: trace.succeeds(),
            differs,
        }
    }
}

/// The processing steps of a request.
fn processing_steps(trace: &Trace) -> Vec<String> {
    let shared = trace.backends.iter().filter(|backend| backend.percent < 100);
    let shares = shared.map(|backend| format!("{} % goes to {}", backend.percent, backend.name));
    let filters = trace.filters.iter().map(|filter| filter.does.clone());
    filters.chain(trace.changes.iter().cloned()).chain(shares).collect()
}

/// The requests to try.
#[derive(Default)]
struct TestRequests {
    requests: Vec<(ObjectKey, Request, ReportedObject)>,
    seen: BTreeSet<String>,
    untried: usize,
}

impl TestRequests {
    /// Adds one request for each match of `route`, as translated in `context`.
    fn add_route(&mut self, context: &ExplainContext<'_>, route: &RouteFragment) {
        let subject = context.subject(route.kind.kind(), &route.key);
        for parent in &route.parents {
            let ParentOutcome::Ours { gateway, .. } = &parent.outcome else {
                continue;
            };
            let Some(gateway_context) = context.outcome.translation.gateway(gateway) else {
                continue;
            };
            for (listener, _, routes) in parent.attachments() {
                let protocol = gateway_context
                    .listener(&listener.ir_name)
                    .map(|gateway_context| &gateway_context.listener.protocol);
                let scheme = if protocol == Some(&ProtocolType::Https) {
                    "https"
                } else {
                    "http"
                };
                for route in routes {
                    match matching_request(route, scheme, listener.port) {
                        Some(request) => self.add(gateway, request, &subject),
                        None => self.untried = self.untried.saturating_add(1),
                    }
                }
            }
        }
    }

    fn add(&mut self, gateway: &ObjectKey, request: Request, route: &ReportedObject) {
        if !self.seen.insert(format!("{gateway} {request} {:?}", request.headers)) {
            return;
        }
        if self.requests.len() < MAX_TEST_REQUESTS {
            self.requests.push((gateway.clone(), request, route.clone()));
        } else {
            self.untried = self.untried.saturating_add(1);
        }
    }
}

/// A request that `route` matches; `None` if a match is a regular expression.
fn matching_request(route: &HttpRoute, scheme: &str, port: i32) -> Option<Request> {
    let host = match route.hostname.strip_prefix("*.") {
        Some(domain) => format!("any.{domain}"),
        None if &*route.hostname == "*" => "any.example.com".to_owned(),
        None => route.hostname.to_string(),
    };
    let path = route.path_match.as_ref().map_or(Some("/"), matching_value)?;
    let mut method = if route.is_http2 { "POST" } else { "GET" };
    let mut headers = Vec::new();
    for header in route.header_matches.iter().filter(|header| header.invert != Some(true)) {
        match header.name.as_str() {
            ":method" => method = matching_value(header)?,
            name => headers.push(format!("{name}: {}", matching_value(header)?)),
        }
    }
    let cookies = route
        .cookie_matches
        .iter()
        .map(|cookie| Some(format!("{}={}", cookie.name, matching_value(cookie)?)));
    let cookies: Vec<String> = cookies.collect::<Option<_>>()?;
    headers.extend((!cookies.is_empty()).then(|| format!("cookie: {}", cookies.join("; "))));
    let query = route
        .query_param_matches
        .iter()
        .map(|query| Some(format!("{}={}", query.name, matching_value(query)?)));
    let query: Vec<String> = query.collect::<Option<_>>()?;
    let query = if query.is_empty() {
        String::new()
    } else {
        format!("?{}", query.join("&"))
    };
    Request::parse(
        method,
        &format!("{scheme}://{host}:{port}{path}{query}"),
        &headers,
        None,
    )
    .ok()
}

/// A string that satisfies the match; `None` for a regular expression.
fn matching_value(wanted: &StringMatch) -> Option<&str> {
    let StringMatch {
        name: _,
        exact,
        prefix,
        suffix,
        safe_regex: _,
        distinct: _,
        invert: _,
    } = wanted;
    exact.as_deref().or(prefix.as_deref()).or(suffix.as_deref())
}
