//! Decides whether a trace through files is undetermined, because it rests on a partial result or an assumption.

use gateway_documents::pointer::strings_at;
use gateway_findings::report::ReportedObject;
use gateway_reports::facts::ExplainContext;
use gateway_trace::report::{ExpectedResponse, Trace};

/// Removes from `trace` what follows an approximate Route, since its backend is assumed.
pub(super) fn end_at_approximate_route(context: &ExplainContext<'_>, trace: &mut Trace) {
    let route = trace.winner().and_then(|winner| winner.object.as_ref());
    let Some(route) = route.and_then(|route| context.sources.unknowns.approximation_of(route)) else {
        return;
    };
    trace.unknown = Some(route.reason.clone());
    if trace.succeeds() && !trace.backends.is_empty() {
        trace.backends.clear();
        trace.sent = None;
        trace.answer = ExpectedResponse::without_status("the backend and its response are unknown");
    }
}

/// Why the cluster may respond otherwise than `trace` says.
pub(super) fn why_undetermined(context: &ExplainContext<'_>, trace: &Trace) -> Option<String> {
    let unknowns = &context.sources.unknowns;
    let route = trace.winner().and_then(|winner| winner.object.as_ref());

    let host = &trace.request.host().to_lowercase();
    let is_placeholder = unknowns
        .placeholders
        .iter()
        .any(|placeholder| host.contains(placeholder));
    if !is_placeholder
        && !route.is_some_and(|route| lists_host(context, route, host))
        && let Some(pattern) = unknowns.hostnames.iter().find(|pattern| matches(pattern, host))
    {
        return Some(format!(
            "the hostname {pattern} has a variable without a value, and may match this request; set it with --var"
        ));
    }

    if trace.succeeds() {
        return None;
    }
    if let Some(route) = route.and_then(|route| unknowns.approximation_of(route)) {
        return Some(format!(
            "the request may succeed in the cluster, because {}",
            route.reason
        ));
    }
    if let Some(route) = route {
        let why = unknowns
            .why_failure_is_uncertain(route)
            .or_else(|| why_policy_may_differ(context, trace, route))?;
        return Some(format!("the request may succeed in the cluster, because {why}"));
    }
    for ((kind, key), doubts) in &unknowns.doubts {
        let mut of_attachment = doubts
            .iter()
            .filter(|doubt| doubt.field.is_empty() || doubt.field.contains("parentRef"));
        if (kind.ends_with("Route") || kind == "Gateway" || kind == "ListenerSet")
            && let Some(doubt) = of_attachment.find(|doubt| doubt.types.is_empty())
        {
            return Some(format!("{kind} {key} may match this request, because {}", doubt.why));
        }
    }
    None
}

/// Why a policy beside `route` or its Gateway may not fail closed in the cluster, if the request gets that response.
fn why_policy_may_differ<'c>(context: &ExplainContext<'c>, trace: &Trace, route: &ReportedObject) -> Option<&'c str> {
    if trace.answer.status != Some(500) {
        return None;
    }
    for ((kind, key), doubts) in &context.sources.unknowns.doubts {
        let mut targets = std::iter::once(route).chain(&trace.gateway);
        if kind.ends_with("Policy")
            && targets.any(|target| *target.namespace == *key.namespace)
            && let Some(doubt) = doubts.iter().find(|doubt| doubt.types.is_empty())
        {
            return Some(&doubt.why);
        }
    }
    None
}

/// Whether `route` has exactly `host` among its hostnames.
fn lists_host(context: &ExplainContext<'_>, route: &ReportedObject, host: &str) -> bool {
    let object = context.outcome.resources.get(&route.kind, &route.object_key());
    let Some(Ok(manifest)) = object.map(|object| object.manifest()) else {
        return false;
    };
    strings_at(&manifest, "/spec/hostnames").any(|hostname| hostname == host)
}

/// Whether `host` matches `pattern`, in which each `*` stands for any text.
fn matches(pattern: &str, host: &str) -> bool {
    let mut parts = pattern.split('*');
    let first = parts.next().unwrap_or_default();
    let last = parts.next_back().unwrap_or_default();
    let Some(mut rest) = host.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else {
            return false;
        };
        rest = after;
    }
    true
}
