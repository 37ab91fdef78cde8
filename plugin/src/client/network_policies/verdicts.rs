//! Adds blocks to reports, status rows and traces, unless traffic that succeeds contradicts them.

use gateway_findings::catalogue::{
    ENDPOINT_FAILS, FindingType, NO_CONNECTION, NO_HEALTHY_ENDPOINT, NO_REPLY, REQUESTS_HANG, REQUESTS_QUEUE, TIMEOUT,
    has_code,
};
use gateway_findings::report::{Finding, Layer, LayerName, Report, ReportedObject, Severity};
use gateway_reports::status::{ObjectState, StatusRow};
use gateway_trace::report::{LiveResult, Rating, Trace};
use gateway_trace::request::Protocol;

use super::blocks::{BlockedHop, TrafficBlock};
use super::objects::Transport;

/// The findings that a blocked backend causes.
const SYMPTOMS: [FindingType; 7] = [
    NO_CONNECTION,
    NO_HEALTHY_ENDPOINT,
    ENDPOINT_FAILS,
    TIMEOUT,
    REQUESTS_HANG,
    REQUESTS_QUEUE,
    NO_REPLY,
];

/// How many recent successes show that clients reach a listener. Fewer may be live traces, which bypass the policies.
const MIN_CLIENT_SUCCESSES: u64 = 10;

/// Whether the recent traffic in `report`, which is that of the witness of `block`, has passed it.
pub(super) fn has_passed(block: &TrafficBlock, report: &Report) -> bool {
    let mut counts = report.layers.iter().flat_map(|layer| &layer.stages);
    match &block.hop {
        BlockedHop::Listener { names, .. } => counts.any(|counts| {
            let mut listeners = counts.listener.split([' ', ',']);
            counts.passed >= MIN_CLIENT_SUCCESSES && listeners.any(|listener| names.iter().any(|name| name == listener))
        }),
        BlockedHop::Backend { .. } => counts.any(|counts| counts.listener.is_empty() && counts.passed > 0),
        // If these requests fail at their backends, the Gateway has a finding for its Routes.
        BlockedHop::AllBackends => counts.any(|counts| counts.passed >= MIN_CLIENT_SUCCESSES),
    }
}

/// Adds `blocks` to the traffic layer of `subject`.
pub(super) fn add_to_layer(layer: &mut Layer, subject: &ReportedObject, blocks: &[TrafficBlock]) {
    for block in blocks {
        if block.is_contradicted {
            let mut note = block.denial.finding.clone().fact("but", "recent traffic succeeds");
            note.severity = Severity::Info;
            add_once(&mut layer.findings, note);
            continue;
        }
        let summary = layer.findings.iter().position(|finding| finding.cause == layer.summary);
        add_to_findings(&mut layer.findings, subject, block);
        if let Some(finding) = summary.and_then(|index| layer.findings.get(index)) {
            layer.summary.clone_from(&finding.cause);
        }
    }
    layer.findings.sort_by_key(|finding| finding.severity);
}

/// Names `block` in those `findings` of `subject` that it explains, or else adds its own finding.
fn add_to_findings(findings: &mut Vec<Finding>, subject: &ReportedObject, block: &TrafficBlock) {
    let denial = &block.denial.finding;
    let mut is_named = false;
    for finding in findings.iter_mut() {
        if !explains(block, subject, finding) {
            continue;
        }
        is_named = true;
        if !finding.cause.contains(&denial.cause) {
            finding.cause = format!("{}; {}", finding.cause, denial.cause);
            finding.fix.splice(0..0, denial.fix.clone());
        }
    }
    if !is_named {
        add_once(findings, denial.clone());
    }
}

fn add_once(findings: &mut Vec<Finding>, finding: Finding) {
    if !findings.iter().any(|other| other.cause.contains(&finding.cause)) {
        findings.push(finding);
    }
}

/// Whether `finding` of `route` says that connections to the backend of `block` fail.
fn explains(block: &TrafficBlock, route: &ReportedObject, finding: &Finding) -> bool {
    let BlockedHop::Backend { rule, object } = &block.hop else {
        return false;
    };
    let is_on = |other: &ReportedObject| finding.object.kind == other.kind && finding.object.key() == other.key();
    let rule_path = format!("spec.rules[{rule}]");
    let is_on_rule = is_on(route) && finding.path.as_ref().is_some_and(|path| path.starts_with(&rule_path));
    has_code(finding, &SYMPTOMS) && finding.severity != Severity::Info && (is_on(object) || is_on_rule)
}

/// Adds the first of `blocks` that concerns `row`, unless another problem decides its state.
pub(super) fn add_to_row(row: &mut StatusRow, blocks: &[TrafficBlock]) {
    let has_symptom = SYMPTOMS.iter().any(|symptom| row.code == Some(symptom.code()));
    for block in blocks {
        let finding = &block.denial.finding;
        let is_at_parent = block.parent.as_ref().is_none_or(|parent| *parent == row.parent);
        if !is_at_parent || block.is_contradicted || finding.severity == Severity::Info {
            continue;
        }
        if row.state == ObjectState::Serving {
            row.state = ObjectState::Warning;
            row.layer = Some(LayerName::Warming);
            row.why.clone_from(&finding.cause);
            row.code = Some(finding.code.clone());
            return;
        }
        if row.state == ObjectState::Unknown && row.code.is_none() {
            row.why = format!("{}; warning: {}", row.why, finding.cause);
            row.code = Some(finding.code.clone());
            return;
        }
        if has_symptom && matches!(block.hop, BlockedHop::Backend { .. }) {
            row.why = format!("{}; {}", row.why, finding.cause);
            return;
        }
    }
}

/// Adds those `blocks` of `subject` that the request of `trace` meets.
pub(super) fn add_to_trace(trace: &mut Trace, subject: &ReportedObject, blocks: &[TrafficBlock]) {
    let as_cause = |finding: &Finding| Some(format!("{} ({})", finding.cause, finding.code));
    for block in blocks {
        let has_passed = live_request_has_passed(trace, block).unwrap_or(block.is_contradicted);
        if !is_on_the_way(trace, block) || has_passed {
            continue;
        }
        if matches!(block.hop, BlockedHop::Listener { .. }) {
            add_once(&mut trace.listener_findings, block.denial.finding.clone());
            continue;
        }

        let cause = trace
            .findings
            .iter()
            .position(|finding| trace.cause == as_cause(finding));
        add_to_findings(&mut trace.findings, subject, block);
        if let Some(finding) = cause.and_then(|index| trace.findings.get(index)) {
            trace.cause = as_cause(finding);
            trace.fix.clone_from(&finding.fix);
        }
    }
}

fn is_on_the_way(trace: &Trace, block: &TrafficBlock) -> bool {
    let request = &trace.request;
    let is_at_gateway = trace
        .gateway
        .as_ref()
        .is_some_and(|gateway| gateway.object_key() == block.gateway);
    let is_at_hop = match &block.hop {
        BlockedHop::Listener { port, transport, .. } => {
            let is_same_transport = (*transport == Transport::Udp) == (request.protocol == Protocol::Udp);
            is_same_transport && i64::from(*port) == i64::from(request.port)
        }
        BlockedHop::Backend { rule, .. } => {
            !trace.backends.is_empty()
                && trace
                    .winner()
                    .is_some_and(|winner| winner.rule.unwrap_or_default() == *rule)
        }
        BlockedHop::AllBackends => false,
    };
    is_at_gateway && is_at_hop
}

/// Whether a live request has passed `block`; `None` if none has tested it.
fn live_request_has_passed(trace: &Trace, block: &TrafficBlock) -> Option<bool> {
    let is_tested = match block.hop {
        BlockedHop::Listener { .. } => trace.sent_to.is_some(),
        BlockedHop::Backend { .. } | BlockedHop::AllBackends => trace.backends.len() == 1 && block.denial.is_total,
    };
    if !is_tested || trace.live.is_empty() {
        return None;
    }
    let has_passed = |result: &LiveResult| match block.hop {
        BlockedHop::Listener { .. } => result.response.is_some() || result.connection.is_some(),
        BlockedHop::Backend { .. } | BlockedHop::AllBackends => is_from_backend(trace, result),
    };
    Some(trace.live.iter().any(has_passed))
}

fn is_from_backend(trace: &Trace, result: &LiveResult) -> bool {
    match result.log.as_ref().and_then(|log| log.details.as_deref()) {
        Some(details) => details == "via_upstream",
        None => result.rating(&trace.request) == Rating::Success,
    }
}
