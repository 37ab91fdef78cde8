//! Says whose connections a change will close, and which Gateways it leaves without filter slots.

use std::collections::BTreeSet;

use gateway_api::kubernetes::metadata::Object as _;
use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue::{DRAINS_CONNECTIONS, ENDS_FILTER_SLOTS};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::Finding;
use gateway_findings::words::{count, list};
use gateway_pipeline::drains::{GatewayDrain, predicted};
use gateway_reports::facts::ExplainContext;
use gateway_xds::filter_slots::NoSlots;

/// The most Routes that a finding names.
const NAMED_ROUTES: usize = 5;

/// How connections end.
#[derive(Clone, Copy)]
enum Closing {
    ListenerDrains,
    ProcessorIsReplaced,
}

/// A finding for each Gateway that loses connections, and for each that loses its slots.
pub(crate) fn findings(current: &ExplainContext<'_>, proposed: &ExplainContext<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (ir_key, closings) in predicted(current.outcome, proposed.outcome) {
        for drain in closings.drains {
            findings.push(finding(proposed, drain, Closing::ListenerDrains));
        }
        for cut in closings.cuts {
            findings.push(finding(proposed, cut, Closing::ProcessorIsReplaced));
        }
        if current.is_of_agent()
            && current.outcome.try_slot_inputs(&ir_key).is_ok()
            && let Err(cause) = proposed.outcome.try_slot_inputs(&ir_key)
        {
            findings.extend(ended_slots(proposed, &ir_key, cause));
        }
    }
    findings
}

/// The findings for the fleet `ir_key`, which loses its slots. They are on the policy if that is the `cause`, because its
/// author may not be allowed to get the Gateways.
fn ended_slots(context: &ExplainContext<'_>, ir_key: &str, cause: NoSlots) -> Vec<Finding> {
    let translation = &context.outcome.translation;
    let (Some(fleet), Some(ir)) = (translation.fleets.get(ir_key), translation.xds.get(ir_key)) else {
        return Vec::new();
    };
    if ir.http.is_empty() || translation.keeps_current_config(ir_key) {
        return Vec::new();
    }
    let cause = cause.naming(|policy| context.may_name_object(&context.subject("EnvoyPatchPolicy", policy)));
    let text = format!(
        "the Gateway loses its filter slots, because {cause}. From then on, most edits of a policy drain a listener"
    );

    let mut findings = Vec::new();
    if let NoSlots::Patch {
        policy: Some(policy),
        index,
    } = &cause
    {
        let finding = ENDS_FILTER_SLOTS.finding(context.subject("EnvoyPatchPolicy", policy), text);
        findings.push(finding.at(format!("spec.jsonPatches[{index}]")).fix(cause.remedy()));
    } else {
        for member in &fleet.gateways {
            let gateway = context.subject_of(ExplainKind::Gateway, &member.gateway.key());
            findings.push(ENDS_FILTER_SLOTS.finding(gateway, text.clone()).fix(cause.remedy()));
        }
    }
    findings
}

fn finding(context: &ExplainContext<'_>, drain: GatewayDrain, closing: Closing) -> Finding {
    let GatewayDrain {
        gateway,
        listeners,
        routes,
    } = drain;
    let routes: BTreeSet<_> = routes.iter().filter_map(|name| RuleId::route(name)).collect();
    let subjects = routes
        .iter()
        .map(|route| context.subject_of(ExplainKind::Route(route.kind), &route.key));
    let named: Vec<_> = subjects
        .filter(|route| context.may_name_object(route))
        .take(NAMED_ROUTES)
        .collect();
    let mut whose: Vec<String> = named.iter().map(ToString::to_string).collect();
    if routes.len() > named.len() {
        whose.push(count(routes.len() - named.len(), "other Route"));
    }

    let noun = if listeners.len() == 1 { "listener" } else { "listeners" };
    let whose = whose.join(", ");
    let (cause, fix) = match closing {
        Closing::ListenerDrains => (
            format!(
                "Envoy will drain {noun} {}, which closes the open connections of {whose}",
                list(&listeners, "and")
            ),
            DRAINS_CONNECTIONS.fix,
        ),
        Closing::ProcessorIsReplaced => (
            format!(
                "Envoy will replace or remove the cluster of an external processor with streamed bodies, which cuts the \
                 open streams of {whose}"
            ),
            "Apply the change at a time when clients can reconnect.",
        ),
    };
    // The finding of an object that the caller may not get is removed.
    let mut object = context.subject_of(ExplainKind::Gateway, &gateway);
    if !context.may_name_object(&object)
        && let Some(own_route) = named.into_iter().next()
    {
        object = own_route;
    }
    DRAINS_CONNECTIONS.finding(object, cause).fix(fix)
}
