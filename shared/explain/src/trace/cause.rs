//! The verdict, cause and fix of a request: what `explain` finds for the rule and the listener that the request meets.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::engine::assembly::RouteId;

use super::report::{ExpectedResponse, Trace};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::traffic::RuleFinding;
use crate::reports::findings::{LISTENER_WARMING, NO_HEALTHY_ENDPOINT, NOT_RECOVERED, USELESS_REDIRECT};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity, Verdict};
use crate::reports::traced_layers;
use crate::reports::traffic::findings::rule_findings;
use crate::reports::traffic::rule::ServedRule;

/// `trace` with the cause and the fixes of `finding`.
pub(super) fn with_cause(finding: &Finding, trace: Trace) -> Trace {
    Trace {
        cause: Some(format!("{} ({})", finding.cause, finding.code)),
        fix: finding.fix.clone(),
        ..trace
    }
}

/// Whether `finding` may be about the rule with this index.
fn is_about_rule(finding: &Finding, route: &str, index: usize) -> bool {
    let own = format!("spec.rules[{index}]");
    let field = finding
        .path
        .as_deref()
        .filter(|path| finding.object.kind == route && path.starts_with("spec.rules["));
    field.is_none_or(|path| path.starts_with(&own))
}

/// Whether `finding` says that Envoy has no endpoint, while it uses the unready ones in panic mode.
fn is_overruled(finding: &Finding, trace: &Trace) -> bool {
    finding.code == NO_HEALTHY_ENDPOINT.code()
        && !trace.backends.is_empty()
        && trace.backends.iter().all(|it| it.panic_mode)
}

fn key(object: &ReportedObject) -> ObjectKey {
    object.object_key()
}

/// The Gateway of `trace`, and the IR name of its listener.
fn listener(trace: &Trace) -> Option<(ObjectKey, String)> {
    let gateway = key(trace.gateway.as_ref()?);
    let name = format!("{gateway}/{}", trace.listener);
    Some((gateway, name))
}

/// The layers of the rule that takes the request; none if no Route does.
fn rule_layers(context: &ExplainContext<'_>, trace: &Trace) -> Option<Vec<Layer>> {
    let winner = trace.winner()?;
    let object = winner.object.as_ref()?;
    let index = winner.rule.unwrap_or_default();
    let id = RouteId {
        kind: ExplainKind::parse(&object.kind)?.route()?,
        key: key(object),
    };
    let route = context.outcome.translation.routes.get(&id)?;
    let mut layers = traced_layers::of_rule(context, route, index, &trace.fleet, &listener(trace)?.1);
    layers.iter_mut().for_each(|layer| {
        layer
            .findings
            .retain(|it| is_about_rule(it, &object.kind, index) && !is_overruled(it, trace))
    });
    Some(layers)
}

/// The first error, with its layer.
fn first_error(layers: &[Layer]) -> Option<(LayerName, &Finding)> {
    let mut findings = layers
        .iter()
        .flat_map(|layer| layer.findings.iter().map(|finding| (layer.name, finding)));
    findings.find(|(_, finding)| finding.severity == Severity::Error)
}

/// Adds the cause for a request that the configuration makes fail.
pub(super) fn of_configuration(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    match first_error(&rule_layers(context, &trace).unwrap_or_default()) {
        Some((_, finding)) => with_cause(finding, trace),
        None => Trace {
            cause: Some(trace.answer.text.clone()),
            ..trace
        },
    }
}

/// Adds the verdict and the findings that `explain` has for the rule and the listener.
pub(super) fn with_verdict(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let (mut trace, layers) = with_findings(context, trace);
    // Without an agent, `direct` says how far the translation describes the proxies.
    if context.cluster_read().is_some() {
        return trace;
    }
    let Some((layer, error)) = first_error(&layers) else {
        let unknown = layers
            .iter()
            .find(|layer| layer.verdict == Verdict::Unknown)
            .filter(|_| context.live.is_some());
        trace.unknown = unknown
            .filter(|_| trace.succeeds())
            .map(|layer| layer.reason().to_owned());
        return trace;
    };
    let without_status = |text: &str| ExpectedResponse {
        status: None,
        text: text.to_owned(),
        location: None,
    };
    match layer {
        _ if error.code == LISTENER_WARMING.code() => {
            (trace.answer, trace.sent) = (without_status("no connection"), None)
        }
        // An invalid listener is the reason why there is no route or no connection.
        LayerName::Attachment | LayerName::Ir if trace.winner().is_none() => {}
        _ if !trace.succeeds() => return trace,
        LayerName::Attachment | LayerName::Ir => {}
        LayerName::Snapshot | LayerName::Delivery => {
            trace.answer.text.push_str(", once the proxies have this configuration")
        }
        LayerName::Warming if trace.answer.status.is_none() => trace.answer = without_status("a failure is expected"),
        LayerName::Warming => {}
    }
    with_cause(error, trace)
}

/// Adds the findings for a request that was just sent and succeeded. That disproves an error, or reduces it to a warning.
pub(super) fn after_success(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let (mut trace, layers) = with_findings(context, trace);
    let of_traffic = layers
        .iter()
        .filter(|layer| layer.name == LayerName::Warming)
        .flat_map(|layer| &layer.findings);
    let disproved: Vec<&Finding> = of_traffic
        .filter(|it| it.severity == Severity::Error || it.code == NOT_RECOVERED.code())
        .collect();
    for findings in [&mut trace.findings, &mut trace.listener_findings] {
        findings.retain(|finding| !disproved.contains(&finding));
        findings
            .iter_mut()
            .for_each(|finding| finding.severity = Severity::Warning);
    }
    trace
}

/// `trace` with its findings, and the layers that decide its verdict: those of the rule, or else of the listener.
fn with_findings(context: &ExplainContext<'_>, mut trace: Trace) -> (Trace, Vec<Layer>) {
    let of_listener = listener(&trace).map(|(gateway, name)| traced_layers::of_listener(context, &gateway, &name));
    let of_rule = rule_layers(context, &trace);
    let of_listener = of_listener.unwrap_or_default();
    let mut seen = Vec::new();
    for finding in of_rule.iter().flatten().flat_map(|layer| &layer.findings) {
        // Each proxy may report the same.
        if finding.severity != Severity::Info && !seen.contains(&(&finding.code, &finding.cause)) {
            seen.push((&finding.code, &finding.cause));
            trace.findings.push(finding.clone());
        }
    }
    for finding in of_listener.iter().flat_map(|layer| &layer.findings) {
        // An error of the listener that affects the rule is among the rule's findings.
        let counts =
            finding.severity == Severity::Warning || (finding.severity == Severity::Error && of_rule.is_none());
        if counts && seen.iter().all(|(code, _)| **code != finding.code) {
            seen.push((&finding.code, &finding.cause));
            trace.listener_findings.push(finding.clone());
        }
    }
    (trace, of_rule.unwrap_or(of_listener))
}

/// Adds the cause for a request whose redirects don't end.
pub(super) fn of_redirect_loop(context: &ExplainContext<'_>, cause: &str, trace: Trace) -> Trace {
    let mut findings = rule_layers(context, &trace)
        .into_iter()
        .flatten()
        .flat_map(|layer| layer.findings);
    match findings.find(|finding| finding.code == USELESS_REDIRECT.code()) {
        Some(finding) => with_cause(&finding, trace),
        None => {
            let cause = Some(format!("the redirect loops: {cause} ({})", USELESS_REDIRECT.code()));
            Trace {
                cause,
                fix: vec!["narrow the match of a rule that redirects, or change its target".into()],
                ..trace
            }
        }
    }
}

/// Adds what recent requests and the health of endpoints show about a request that is forwarded.
pub(super) fn of_traffic(ir_key: &Arc<str>, rule: &ServedRule<'_>, mut trace: Trace) -> Trace {
    let route = RouteId {
        kind: rule.route.kind,
        key: rule.route.key.clone(),
    };
    let all = rule_findings(rule.context).get(&route).into_iter().flatten();
    let own = all.filter(|it| it.ir_key == *ir_key && it.rule == rule.index);
    let own: Vec<&RuleFinding> = own
        .filter(|it| it.status.is_some() || !is_overruled(&it.finding, &trace))
        .collect();
    let stopping = own.iter().find(|it| it.stops_rule);
    for rule_finding in stopping.map_or(own.as_slice(), std::slice::from_ref) {
        let name = rule_finding.backend.as_ref().map(ToString::to_string);
        let is_it = |backend: &str| {
            name.as_ref()
                .is_some_and(|name| backend.split(':').next() == Some(name))
        };
        let has_own = trace.backends.iter().any(|it| is_it(&it.name));
        for backend in trace.backends.iter_mut().filter(|it| is_it(&it.name) || !has_own) {
            if !rule_finding.stops_rule {
                backend.notes.push(format!(
                    "{} ({})",
                    rule_finding.finding.cause, rule_finding.finding.code
                ));
            } else if has_own {
                backend.trouble = Some("requests fail".to_owned());
            }
        }
    }
    let Some(RuleFinding { status, finding, .. }) = stopping else {
        return trace;
    };
    (trace.answer.status, trace.answer.text) = match (*status, &trace.backends) {
        (Some(0), _) => (None, "no response, based on recent requests".to_owned()),
        (Some(status), _) => (Some(status.into()), format!("{status}, based on recent requests")),
        (None, backends) if backends.iter().any(|it| it.trouble.is_some()) => {
            (Some(503), "503 from Envoy: no healthy upstream".to_owned())
        }
        (None, _) => (None, "an error from Envoy".to_owned()),
    };
    with_cause(finding, trace)
}
